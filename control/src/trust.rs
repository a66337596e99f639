//! The rule for the files that bossd runs, and the directories above them: no other user may be able to
//! change them. `bossctl playground` applies it to the place for its hooks.

use std::fs::Metadata;
use std::os::unix::fs::MetadataExt;

/// How another user could change a file or directory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Opening {
    /// It belongs neither to root nor to the user of this process.
    Owner,
    Writable,
}

/// Returns how another user could change this entry of a directory.
///
/// A directory that everyone may write is accepted if it is sticky, as /tmp is. There only the owner of an
/// entry can replace it.
pub fn opening(meta: &Metadata) -> Option<Opening> {
    // The files of root need no system call.
    if meta.uid() != 0 && meta.uid() != nix::unistd::geteuid().as_raw() {
        return Some(Opening::Owner);
    }
    // The mode of a link means nothing: a link cannot be written, only replaced.
    let is_safe = meta.is_symlink() || (meta.is_dir() && meta.mode() & STICKY != 0);
    (!is_safe && others_may_write(meta)).then_some(Opening::Writable)
}

pub fn others_may_write(meta: &Metadata) -> bool {
    meta.mode() & 0o022 != 0
}

const STICKY: u32 = 0o1000;
