//! `bossd --check-store`: tries out the store that has the third vote of two servers, and says whether
//! the timing of the cluster suits it. It needs no running daemon, and does not change the record.

mod report;
mod requests;
mod subject;

use std::io::{self, Write as _};
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use nix::unistd::geteuid;

use self::subject::CheckedStore;
use crate::args::StoreChecking;
use crate::{config, sysexits};

/// Checks the store of the configuration with cluster.toml at `path`, or the one that `how` names.
/// Returns the exit status.
pub fn run(path: &Path, how: &StoreChecking) -> u8 {
    let is_own = !how.is_without_configuration();
    if is_own {
        config::use_credentials_of_unit(path);
    }
    let lacks_rights =
        is_own && !geteuid().is_root() && path.metadata().is_ok_and(|file| file.uid() == 0);
    let refuse = |why: &str, status| {
        // A file that has failed here must not be installed.
        let is_new = how.credentials.is_some() || how.ca.is_some();
        let why = why.strip_suffix(store::RELOAD).filter(|_| is_new).unwrap_or(why);
        let advice = if lacks_rights { AS_ROOT } else { "" };
        let _ = writeln!(io::stderr(), "{}{advice}", why.trim_end());
        status
    };
    let subject = match CheckedStore::find(path, how) {
        Ok(subject) => subject,
        Err(why) => return refuse(&why, sysexits::CONFIG),
    };
    match subject.try_out() {
        Ok(findings) => {
            // A write error means that a pager was closed.
            let _ = io::stdout().write_all(subject.report(&findings).as_bytes());
            subject.exit_status(&findings)
        }
        Err(why) => refuse(&why, sysexits::UNFIT),
    }
}

const AS_ROOT: &str =
    "\nRun this check as root: you may lack the credentials or the rights of bossd.";
