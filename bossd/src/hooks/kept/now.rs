//! Detects how the file of a hook has changed since it was kept, and describes it for the operator.

use std::fs;
use std::io::{self, ErrorKind, Read};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use super::{Identity, Kept};

/// So many bytes are compared at a time.
pub(super) const PIECE: usize = 32 * 1024;

/// The present state of the file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Now {
    /// It is unchanged.
    Same,
    /// The kept file has another name in the same directory.
    Renamed(PathBuf),
    /// Another file has its name.
    Different,
    /// It is not executable any more.
    NotExecutable,
    /// There is no file with its name.
    Gone,
    /// The disk reports this error, so nothing is known.
    Unreadable(String),
}

/// Checks the file. This waits for the disk, because it reads the content, as a start would.
pub(super) fn look(path: &Path, kept: &Kept) -> Now {
    let found = path.metadata().and_then(|meta| Ok((is_kept(path, &meta, kept)?, meta)));
    match found {
        Ok((true, meta)) if may_start(&meta, kept) => Now::Same,
        Ok((true, _)) => Now::NotExecutable,
        Ok((false, _)) => renamed(path, kept).unwrap_or(Now::Different),
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => {
            renamed(path, kept).unwrap_or(Now::Gone)
        }
        Err(error) => renamed(path, kept).unwrap_or_else(|| Now::Unreadable(error.to_string())),
    }
}

impl Now {
    /// Returns the text for `status`. `has_copy` tells whether a demote works without the file even
    /// after the end of this process.
    pub(super) fn in_words(&self, path: &Path, has_copy: bool) -> Option<String> {
        let hook = path.display();
        let (what, remedy) = match self {
            Self::Same => return None,
            Self::Renamed(to) => {
                let to = to.file_name().unwrap_or_default().to_string_lossy();
                (format!("was renamed to {to}"), "Rename it back".to_owned())
            }
            Self::Different => ("was changed".to_owned(), "Undo that".to_owned()),
            Self::NotExecutable => {
                ("is not executable any more".to_owned(), format!("Make it so (chmod +x {hook})"))
            }
            Self::Gone => ("is not there any more".to_owned(), "Put it back".to_owned()),
            Self::Unreadable(error) => {
                (format!("has become unreadable ({error})"), "Check its path and disk".to_owned())
            }
        };
        let then = if has_copy || matches!(self, Self::Renamed(_)) {
            "its demote will call the version that was promoted"
        } else {
            "it could not be copied, so its demote will fail if bossd ends before"
        };
        Some(format!(
            "{hook} {what} since this node was promoted with it: {then}. {remedy}, or let another \
             node take over (bossctl resign)"
        ))
    }
}

/// Compares the content, because a package that is installed again brings the same content in a new
/// file. Fails if the file at `path` cannot be read.
fn is_kept(path: &Path, meta: &fs::Metadata, kept: &Kept) -> io::Result<bool> {
    if !meta.is_file() || meta.size() != kept.identity.size {
        return Ok(false);
    }
    let Some(copy) = &kept.copy else { return Ok(Identity::of(meta) == kept.identity) };
    has_same_content(path, copy, meta.size())
}

fn may_start(meta: &fs::Metadata, kept: &Kept) -> bool {
    kept.is_argument || meta.mode() & 0o111 != 0
}

/// Compares piece by piece, because the boss does this every second, and a hook can have megabytes. It
/// reads the whole hook, so that a difference hides no error of its disk.
fn has_same_content(hook: &Path, copy: &Path, size: u64) -> io::Result<bool> {
    let open = |path| fs::File::open(path).map(|file| file.take(size + 1));
    // The copy is dropped at the first difference.
    let (mut hook, mut copy) = (open(hook)?, open(copy).ok());
    let [mut now, mut before] = [PIECE; 2].map(Vec::with_capacity);
    loop {
        read_piece(&mut hook, &mut now)?;
        copy.take_if(|copy| read_piece(copy, &mut before).is_err() || before != now);
        if now.len() < PIECE {
            return Ok(copy.is_some());
        }
    }
}

fn read_piece(file: &mut impl Read, piece: &mut Vec<u8>) -> io::Result<usize> {
    piece.clear();
    file.take(PIECE as u64).read_to_end(piece)
}

/// Searches the directory for the same file under another name.
fn renamed(path: &Path, kept: &Kept) -> Option<Now> {
    let others = fs::read_dir(path.parent()?).ok()?;
    let mut others = others.filter_map(|entry| Some(entry.ok()?.path()));
    let to = others.find(|other| {
        let meta = other.metadata();
        other != path
            && meta.is_ok_and(|meta| {
                (meta.dev(), meta.ino()) == (kept.identity.device, kept.identity.inode)
                    && may_start(&meta, kept)
                    && is_kept(other, &meta, kept).unwrap_or(false)
            })
    })?;
    Some(Now::Renamed(to))
}
