//! `bossd --check`: reports what to expect of a configuration, and every problem that would keep
//! this server from working. It changes nothing and needs no running daemon.

mod own_addresses;

use std::fmt::Write as _;
use std::io::{self, Write as _};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use election::{ClusterId, Kind};

use crate::args::Checking;
use crate::config::{Clashes, Config, HooksConfig};
use crate::executor::followers::outlived;
use crate::executor::network;
use crate::executor::{store_files, tls_files};
use crate::hooks::report::{HooksReport, report};
use crate::hooks::{startable, trust};
use crate::state::directory::{self, Owner, StateDirError};
use crate::state::own_address::with_own_address;
use crate::state::settings_copy;
use crate::tls::{ClusterKind, cluster_ids};
use crate::{config, sys, sysexits};

/// Checks the configuration with cluster.toml at `path`. Returns the exit status.
pub fn run(path: &Path, how: &Checking) -> u8 {
    let host_name = config::host_name().unwrap_or_default();
    if !how.elsewhere {
        config::use_credentials_of_unit(path);
    }
    // Assume the permission to reboot: that of this shell says nothing about the unit or about
    // another server.
    let parsed = config::read_with(path, how.node_file.as_deref()).and_then(|sources| {
        let sources = with_own_address(sources, &host_name);
        let other = how.elsewhere.then(|| config::member_elsewhere(&sources, &host_name)).flatten();
        let name = other.as_deref().unwrap_or(&host_name);
        let config = config::parse_to_act(&sources, name, true)?;
        let clashes = if how.elsewhere {
            Clashes::default()
        } else {
            Clashes::of(&config, &sources, &host_name)
        };
        Ok((config, other, clashes))
    });
    let (config, other, clashes) = match parsed {
        Ok(parsed) => parsed,
        Err(error) => {
            print_error(&error.to_string());
            return sysexits::CONFIG;
        }
    };
    let present = (!how.elsewhere).then(|| settings_copy::present(&config)).flatten();
    let kind = config.kind_with(present.as_ref().and_then(|it| it.kind_of(&config.node.name)));
    let HooksReport { text, mut wrong } =
        if how.elsewhere { HooksReport::elsewhere(&config) } else { report(&config, kind) };
    let processes = (!how.elsewhere).then(sys::processes);
    let mut text = format!("{}{text}", config::report(&config, processes));
    // This is still in the section about hooks.
    if let Some((target, what)) = (!how.elsewhere).then(|| outlived(&config)).flatten() {
        let _ = writeln!(text, "  {target:<22} {what}");
    }
    if let Some(why) = config::lost_node_file(path).filter(|_| how.node_file.is_none()) {
        let _ = writeln!(text, "\nwarning\n  {why}");
    }
    if let Some(why) = (!how.elsewhere).then(|| unusable_fence(&config)).flatten() {
        let _ = writeln!(text, "\nwarning\n  [fence] would fail, so a failover would wait: {why}");
    }
    if let Some(why) = (!how.elsewhere).then(|| refused_state(&config)).flatten() {
        let _ = writeln!(text, "\nwarning\n  bossd would not start with the present state: {why}");
    }
    match tls_files::report(&config, how.elsewhere) {
        // Certificates on this machine belong to something else.
        _ if other.is_some() => {}
        Ok(certificate) => {
            let _ = writeln!(text, "\ncertificate\n  {:<22} {certificate}", config.node.name);
        }
        Err(why) => wrong.push(why),
    }
    text.extend(present.and_then(|present| config::present_members(&config, &present)));
    if !clashes.warnings.is_empty() {
        let warnings = clashes.warnings.join("\n  ");
        let _ = writeln!(text, "\nother clusters on this server\n  {warnings}");
    }
    wrong.extend(clashes.refused);
    wrong.extend(own_addresses::taken(&config));
    if !how.elsewhere {
        // The file of a witness may describe the job of the others.
        if kind != Kind::Witness {
            wrong.extend(network::check(&config));
        }
        let store = store_files::check(&config);
        if let Ok(Some(warning)) = &store {
            let _ = writeln!(text, "\nwarning\n  {warning}");
        }
        wrong.extend(store.and_then(|_| store_files::PresentStore::default().check(&config)).err());
    }
    if let Some(processes) = processes.filter(|_| kind == Kind::Voter) {
        let fence = config.cluster.state.timing.fence;
        match HooksConfig::check_processes(fence, processes) {
            Ok(()) => {}
            Err(too_many) if too_many.is_error => wrong.push(too_many.to_string()),
            Err(too_many) => {
                let _ = writeln!(text, "\nwarning\n  {too_many}");
            }
        }
    }
    text.insert_str(0, &verdict(&config.files, other.as_deref(), wrong.is_empty()));
    // A write error means that a pager was closed.
    let _ = io::stdout().write_all(text.as_bytes());
    if wrong.is_empty() {
        return sysexits::OK;
    }
    print_error(&wrong.join("\n"));
    sysexits::CONFIG
}

/// Returns why the program of `[fence]` cannot run. The cluster is safe without it.
fn unusable_fence(config: &Config) -> Option<String> {
    let program = Path::new(config.fence.as_ref()?.argv.first()?);
    if let Err(why) = trust::check(program) {
        return Some(why.to_string());
    }
    if !program.metadata().is_ok_and(|file| file.is_file() && file.mode() & 0o111 != 0) {
        return Some(format!("{0} is not an executable file; run chmod +x {0}", program.display()));
    }
    startable::check(program).err().map(|why| why.to_string())
}

/// Returns why the state of this server does not suit the configuration. This is no error of the files:
/// they may be a draft for a new cluster.
fn refused_state(config: &Config) -> Option<StateDirError> {
    let authorities = tls_files::read(&config.tls).ok().filter(|_| !config.node.shadow)?.ca.pem;
    let ids = cluster_ids(&authorities, &config.cluster.name, ClusterKind::Real).ok()?;
    let clusters: Vec<_> = ids.into_iter().map(ClusterId).collect();
    let owner =
        (!clusters.is_empty()).then(|| Owner { clusters, node: config.node.name.clone() })?;
    directory::refusal(&config.node.state_directory, &owner)
}

/// Returns the beginning of the report. `other` is the member that is checked in place of this machine.
fn verdict(files: &[PathBuf], other: Option<&str>, is_ready: bool) -> String {
    let other = other
        .map(|other| format!("This machine is not a member, so this is the check for {other}.\n"));
    let names: Vec<_> = files.iter().map(|file| file.display().to_string()).collect();
    let result = match (is_ready, files.len()) {
        (true, 1) => "is valid",
        (true, _) => "are valid",
        (false, _) => "can be read, but the check has failed. The errors follow this report",
    };
    format!("{}{} {result}.\n", other.unwrap_or_default(), names.join(" and "))
}

fn print_error(text: &str) {
    let _ = writeln!(io::stderr(), "{text}");
}
