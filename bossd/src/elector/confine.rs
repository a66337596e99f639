//! The elector's sandbox. Before the elector reads anything from the network, it gives up nearly all
//! its capabilities and the right to new privileges, all files outside its state directory, and all
//! system calls that it does not need ([`calls`]). An attacker who takes over this process gains
//! little. It keeps the files that it has opened before: its sockets, and the executor's marker, which
//! it can only read.
//!
//! The sandbox holds for the calling thread and the threads that it starts. An older kernel
//! supports only a part of it. The elector then continues with that part and logs what is missing.

mod calls;
#[cfg(test)]
mod tests;

use std::fmt::Display;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use landlock::{
    ABI, Access, AccessFs, AccessNet, BitFlags, LandlockStatus, PathBeneath, PathFd, Ruleset,
    RulesetAttr, RulesetCreatedAttr, RulesetStatus, Scope,
};
use nix::sys::prctl::set_no_new_privs;
use tracing::info;

use crate::sys;

/// What a sandboxed elector can reach.
#[derive(Debug, Clone, Copy)]
pub struct Reachable<'p> {
    /// The elector reads and writes the files in this directory.
    pub state: &'p Path,
    /// The elector will listen on a port that is reserved for root.
    pub root_port: bool,
    /// The elector will use realtime priority and lock its memory, and no service manager has set
    /// the limits for that.
    pub realtime: bool,
    /// The elector will connect to other hosts over TCP: to a store, or, as an observer that is not a
    /// member, to the members.
    pub tcp: bool,
}

/// Sandboxes this thread and all threads that it starts. Returns the restrictions that this kernel
/// does not support.
pub fn lock_in(reach: &Reachable<'_>) -> Vec<String> {
    let ports = if reach.root_port { sys::PORTS } else { 0 };
    let no_waits = if reach.realtime { sys::NO_WAITS } else { 0 };
    // The files of an elector that runs as root may be in the home directory of a user.
    let is_closed = |directory: &Path| {
        directory.metadata().is_ok_and(|meta| meta.uid() != 0 && meta.mode() & 0o001 == 0)
    };
    let directories = if reach.state.ancestors().any(is_closed) { sys::DIRECTORIES } else { 0 };
    let steps = [
        ("capabilities", sys::drop_capabilities(ports | no_waits | directories).map_err(text)),
        ("new privileges", set_no_new_privs().map_err(text)),
        ("files (landlock)", lock_files(reach)),
        ("system calls (seccomp)", calls::lock(reach.tcp)),
    ];
    let missing = steps.into_iter().filter_map(|(what, done)| Some((what, done.err()?)));
    missing.map(|(what, why)| format!("{what}: {why}")).collect()
}

/// Logs once whether the elector is sandboxed. `None` means that it is not, because no other
/// process would clean up after the executor.
pub(super) fn tell(missing: Option<&[String]>) {
    match missing {
        None => {
            info!("the elector is not sandboxed, because it must clean up if the executor dies");
        }
        Some([]) => info!("the elector is sandboxed: it can open only its state directory"),
        Some(missing) => info!(
            "the elector is sandboxed only in part. This system does not restrict: {}",
            missing.join("; ")
        ),
    }
}

/// Forbids files outside the reach, TCP except the connections that are needed, and signals to other
/// processes.
fn lock_files(reach: &Reachable<'_>) -> Result<(), String> {
    let own = AccessFs::ReadFile
        | AccessFs::ReadDir
        | AccessFs::WriteFile
        | AccessFs::Truncate
        | AccessFs::MakeReg
        | AccessFs::RemoveFile;
    // The addresses of a store and of the members can change, so each address and port is allowed.
    let tcp: BitFlags<AccessNet> =
        if reach.tcp { AccessNet::BindTcp.into() } else { AccessNet::from_all(KNOWN) };
    let rules = Ruleset::default()
        .handle_access(AccessFs::from_all(KNOWN))
        .and_then(|rules| rules.handle_access(tcp))
        .and_then(|rules| rules.scope(Scope::from_all(KNOWN)))
        .and_then(Ruleset::create);
    let state = PathBeneath::new(PathFd::new(reach.state).map_err(text)?, own);
    let rules = rules.map_err(text)?.add_rule(state).map_err(text)?;
    let status = rules.restrict_self().map_err(text)?;
    match (&status.ruleset, &status.landlock) {
        (RulesetStatus::FullyEnforced, _) => Ok(()),
        (RulesetStatus::PartiallyEnforced, LandlockStatus::Available { effective_abi, .. }) => {
            Err(format!("this kernel supports only a part of it ({effective_abi:?} of {KNOWN:?})"))
        }
        (_, LandlockStatus::NotEnabled) => {
            Err("it is switched off (lsm= on the kernel's command line)".to_owned())
        }
        _ => Err("this kernel does not have it; it came with Linux 5.13".to_owned()),
    }
}

fn text(error: impl Display) -> String {
    error.to_string()
}

/// The rules are written for Linux 6.12. A later kernel enforces the same rules, and an earlier one
/// enforces the part that it knows.
const KNOWN: ABI = ABI::V6;
