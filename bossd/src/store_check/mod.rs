//! `bossd --check-store`: tries out the store that has the third vote of two servers, and says whether
//! the timing of the cluster suits it. It needs no running daemon, and writes only beside the record.

mod report;
mod requests;
mod subject;

use std::io::{self, Write as _};
use std::path::Path;

use self::subject::CheckedStore;
use crate::args::StoreChecking;
use crate::{config, sysexits};

/// Checks the store of the configuration with cluster.toml at `path`, or the one that `how` names.
/// Returns the exit status.
pub fn run(path: &Path, how: &StoreChecking) -> u8 {
    if how.credentials.is_none() && how.ca.is_none() {
        config::use_credentials_of_unit(path);
    }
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

fn refuse(why: &str, status: u8) -> u8 {
    let _ = writeln!(io::stderr(), "{}", why.trim_end());
    status
}
