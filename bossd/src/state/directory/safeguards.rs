//! Checks of a state directory beyond the checksum of its file: the state was not replaced by an
//! older generation, and no other user could have written it.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use nix::unistd::{Uid, User};

use super::error::{StateDirError, io_error};
use super::{PREVIOUS, STATE, TEMPORARY, parse};
use crate::state::state_file::Stored;

/// Checks that the previous generation is not newer than the state. Both can be equal only after a
/// crash between keeping the previous one and the rename, which leaves [`TEMPORARY`], or if both
/// are the same file. An unreadable previous generation proves nothing, because a full disk may
/// have truncated it.
pub(super) fn check_generation(directory: &Path, stored: &Stored) -> Result<(), StateDirError> {
    let path = directory.join(STATE);
    let Ok(file) = File::open(directory.join(PREVIOUS)) else { return Ok(()) };
    let same_file = fs::metadata(&path)
        .and_then(|state| Ok(state.ino() == file.metadata()?.ino()))
        .unwrap_or_default();
    let Ok(Ok(previous)) = parse(file) else { return Ok(()) };
    let (found, previous) = (stored.generation, previous.generation);
    let was_copied =
        previous == found && !same_file && directory.join(TEMPORARY).symlink_metadata().is_err();
    if previous > found || was_copied {
        return Err(StateDirError::Older { path, found, previous });
    }
    Ok(())
}

/// Checks that only this user can write the directory and the state. Otherwise the state is no
/// reliable record of this node's promises.
pub(super) fn check_permissions(directory: &Path) -> Result<(), StateDirError> {
    let me = Uid::effective();
    for (path, mode) in [(directory.to_owned(), 0o700), (directory.join(STATE), 0o600)] {
        let meta = match fs::metadata(&path) {
            Ok(meta) => meta,
            Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
            Err(error) => return Err(io_error(&path, "checking the owner")(error)),
        };
        let owner = Uid::from_raw(meta.uid());
        let shown = path.display();
        if owner != me {
            let problem =
                format!("belongs to {}, but bossd runs as {}", user_name(owner), user_name(me));
            let remedy = format!("chown -R {} {}", user_name(me), directory.display());
            return Err(StateDirError::Open { path, problem, remedy });
        }
        if meta.mode() & 0o022 != 0 {
            let problem = format!("has mode {:04o}", meta.mode() & 0o7777);
            let remedy = format!("chmod {mode:o} {shown}");
            return Err(StateDirError::Open { path, problem, remedy });
        }
    }
    Ok(())
}

/// The name of a user, or the id if it has none.
fn user_name(uid: Uid) -> String {
    let user = User::from_uid(uid).ok().flatten();
    user.map_or_else(|| uid.to_string(), |user| user.name)
}
