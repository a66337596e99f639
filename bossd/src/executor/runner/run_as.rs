//! `bossd --run-as USER[:GROUP] SCRIPT ARGUMENTS...`: a hook that becomes another user and then the
//! script. If that is impossible, it says why, as a gate does.

use std::convert::Infallible;
use std::ffi::{OsStr, OsString};
use std::fs::File;
use std::io;
use std::os::fd::AsFd;
use std::os::unix::fs::{FileTypeExt, fchown};
use std::path::Path;

use nix::unistd::{Gid, Uid, setgid, setgroups, setuid};

use super::gate::{NOT_STARTED, REFUSAL, execute, explain};
use crate::account::{Account, Ids};
use crate::hooks::trust;

/// Returns the exit status if the script does not start.
#[inline(never)]
pub fn run(words: &[String]) -> u8 {
    let Err(why) = become_script(words);
    eprintln!("{REFUSAL}{}", why.replace('\n', " "));
    NOT_STARTED
}

fn become_script(words: &[String]) -> Result<Infallible, String> {
    let [account, command @ ..] = words else { return Err("it has no user".to_owned()) };
    let program = Path::new(command.first().ok_or("it has no script")?);
    let ids = Account::of(account).to_change().map_err(|why| why.to_string())?;
    if ids.is_none_or(Ids::has_own_rights) {
        // It has the rights of bossd, so no other user may be able to change it.
        trust::check(program).map_err(|why| why.to_string())?;
    }
    if let Some(Ids { uid, gid }) = ids {
        give_pipes(uid, gid);
        // In this order, because the last one takes the right to the others away.
        let changed = setgroups(&[]).and_then(|()| setgid(gid)).and_then(|()| setuid(uid));
        changed.map_err(|errno| format!("it cannot become {account}: {errno}"))?;
    }
    let words: Vec<&OsStr> = command.iter().map(OsStr::new).collect();
    let environment: Vec<(OsString, OsString)> = std::env::vars_os().collect();
    let error = execute(program, &words, &environment).unwrap_or_else(|error| error);
    Err(format!("{}: {}", program.display(), explain(&error)))
}

/// Many scripts open `/dev/stderr`, which is here a pipe that belongs to root.
fn give_pipes(uid: Uid, gid: Gid) {
    for stream in [io::stdin().as_fd(), io::stdout().as_fd(), io::stderr().as_fd()] {
        let file = stream.try_clone_to_owned().map(File::from);
        let meta = file.as_ref().ok().and_then(|file| file.metadata().ok());
        if meta.is_some_and(|meta| meta.file_type().is_fifo()) {
            // Without it, only such a line of the script fails.
            let _ = fchown(stream, Some(uid.as_raw()), Some(gid.as_raw()));
        }
    }
}
