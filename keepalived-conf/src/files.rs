//! Where the files come from: a disk, or a table in a test.

use std::fs::File;
use std::io::{self, Read as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

pub trait Files {
    /// Reads at most `most` bytes of a regular file.
    fn read(&self, path: &Path, most: u64) -> io::Result<Vec<u8>>;

    /// Returns the names in a directory, sorted by their bytes, as glob(3) does.
    fn names(&self, directory: &Path) -> io::Result<Vec<String>>;

    /// Returns whether any user may execute a file. keepalived does not include such files.
    fn is_executable(&self, _path: &Path) -> bool {
        false
    }
}

/// The files of this machine.
#[derive(Clone, Copy, Debug)]
pub struct Disk;

impl Files for Disk {
    fn read(&self, path: &Path, most: u64) -> io::Result<Vec<u8>> {
        // A pipe or a device would have no end.
        if !path.metadata()?.is_file() {
            return Err(io::Error::other("it is not a regular file"));
        }
        let mut bytes = Vec::new();
        File::open(path)?.take(most).read_to_end(&mut bytes)?;
        Ok(bytes)
    }

    fn names(&self, directory: &Path) -> io::Result<Vec<String>> {
        let mut names = Vec::new();
        for entry in directory.read_dir()? {
            names.extend(entry?.file_name().into_string());
        }
        names.sort();
        Ok(names)
    }

    fn is_executable(&self, path: &Path) -> bool {
        path.metadata().is_ok_and(|file| file.permissions().mode() & 0o111 != 0)
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn only_regular_files_are_read_and_only_their_beginning() {
        let home = tempfile::tempdir().expect("a directory");
        for name in ["b.conf", "a.conf"] {
            fs::write(home.path().join(name), "router_id a").expect("ours");
        }
        assert_eq!(Disk.names(home.path()).expect("names"), ["a.conf", "b.conf"]);
        assert_eq!(Disk.read(&home.path().join("a.conf"), 6).expect("a file"), b"router");
        assert!(Disk.read(home.path(), 6).is_err());
        assert!(Disk.read(Path::new("/dev/zero"), 6).is_err());
    }

    #[test]
    fn executable_files_are_told_from_others() {
        let home = tempfile::tempdir().expect("a directory");
        let path = home.path().join("a.conf");
        fs::write(&path, "router_id a").expect("ours");
        for (mode, is_executable) in [(0o644, false), (0o645, true)] {
            fs::set_permissions(&path, fs::Permissions::from_mode(mode)).expect("ours");
            assert_eq!(Disk.is_executable(&path), is_executable, "{mode:o}");
        }
    }
}
