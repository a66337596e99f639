//! Errors about the state directory: which file is wrong, what is wrong with it, and a remedy.

use std::io;
use std::path::{Path, PathBuf};

use nix::errno::Errno;

use super::{PREVIOUS, was_refused};
use crate::state::state_file::StateFileError;

/// Why a state directory cannot be used. None of these errors changes anything in it.
#[derive(Debug, thiserror::Error)]
pub enum StateDirError {
    /// The system reports an error.
    #[error("{path}: {what}: {error}. {}", remedy_for(error))]
    Io {
        path: PathBuf,
        /// The operation that failed.
        what: &'static str,
        error: io::Error,
    },
    /// Another daemon uses the directory.
    #[error(
        "{path}: another bossd uses this state directory (pid {pid}). Two instances need two \
         directories ([node] state-directory). If it is an elector that outlived its executor, run \
         `bossd --clean-up`. If that fails, end the job yourself and run `bossd --clean-up --by-hand`. \
         Kill the process only after one of them has succeeded: it keeps other servers from becoming boss"
    )]
    InUse {
        path: PathBuf,
        /// The process id in the lock file.
        pid: String,
    },
    /// The state file is invalid.
    #[error(
        "{path}: {error}. This node does not vote, because it may have made promises that it \
         cannot read. {PREVIOUS} in the same directory, if it exists, may lack a vote and is not \
         used. {PUT_BACK}. Otherwise move the whole directory away: {}",
        VOTE_BACK
    )]
    Unusable { path: PathBuf, error: StateFileError },
    /// A newer version wrote the state file.
    #[error(
        "{path}: {error}. Or, if that version is not available, move the whole directory away: {}",
        VOTE_BACK
    )]
    Newer {
        path: PathBuf,
        /// Names the format.
        error: StateFileError,
    },
    /// The state file is missing, but the previous generation exists.
    #[error(
        "{path} is missing, but {PREVIOUS} in the same directory exists: the file was removed, or \
         a restore was incomplete. The previous generation may lack a vote, so it is not used. \
         {PUT_BACK}. Otherwise move the whole directory away: {}",
        VOTE_BACK
    )]
    Missing { path: PathBuf },
    /// The state file was replaced by an older generation.
    #[error(
        "{path}: has generation {found}, but {PREVIOUS} in the same directory has generation \
         {previous}: the file was replaced by an older one, from a backup or from {PREVIOUS}. It \
         may lack a vote, so it is not used. {PUT_BACK}. Otherwise move the whole \
         directory away: {}",
        VOTE_BACK
    )]
    Older {
        path: PathBuf,
        /// The generation of the state file.
        found: u64,
        /// That of the previous one.
        previous: u64,
    },
    /// Another user could have written it.
    #[error(
        "{path}: {problem}, so another user could change the promises of this node. Check that \
         this has not happened, then run: {remedy}"
    )]
    Open { path: PathBuf, problem: String, remedy: String },
    /// The state existed when this daemon started and is missing.
    #[error(
        "{path} has lost its state: it was removed while bossd was running, or an empty disk was \
         mounted over it. This node does not vote, because it may have made promises that are \
         lost. {PUT_BACK}. Otherwise start bossd again: {}",
        VOTE_BACK
    )]
    Vanished { path: PathBuf },
    /// It belongs to another cluster or another node.
    #[error(
        "{path}: belongs to {found}, but this node is {wanted}. Use another state directory \
         ([node] state-directory), or restore the right certificates and node name. If the \
         authority was replaced, put the old and the new one into ca.crt. If the old one is lost, or \
         this server has a new name on purpose, move the directory away. With another authority or \
         cluster name, that starts a new cluster: first stop bossd on all servers of the old one"
    )]
    Foreign {
        path: PathBuf,
        /// The owner in the state file.
        found: String,
        /// The cluster and name of this node.
        wanted: String,
    },
}

/// A backup may lack a vote, or the members that were added since.
const PUT_BACK: &str = "Put the original back if you still have it, but never a backup";
/// What happens without the old state (M5).
const VOTE_BACK: &str = "the node then starts with an empty one, and the other members give it its \
                         vote back when they have a quorum";

/// The remedy for an error of the system.
fn remedy_for(error: &io::Error) -> &'static str {
    match error.raw_os_error().map(Errno::from_raw) {
        Some(Errno::EACCES | Errno::EPERM | Errno::ENOENT | Errno::ENOTDIR) => {
            "The state directory must be writable by bossd's user ([node] state-directory, user)"
        }
        _ if was_refused(error) => {
            "Free space on the disk, or mount it writable: without its state this node cannot start"
        }
        _ => "Check the disk and the kernel log (dmesg): without its state this node cannot start",
    }
}

/// An error for the operation `what` on `path`.
pub(super) fn io_error(path: &Path, what: &'static str) -> impl FnOnce(io::Error) -> StateDirError {
    let path = path.to_owned();
    move |error| StateDirError::Io { path, what, error }
}
