//! The packages under test, built by `packaging/build`.

use std::fs;
use std::path::{Path, PathBuf};

/// The paths of the packages.
#[derive(Debug, Clone)]
pub struct Packages {
    pub deb: PathBuf,
    /// A .deb with the same programs but a later version, another example configuration and another
    /// README of the hooks.
    pub newer_deb: PathBuf,
    /// A .deb of an older version, with its own programs.
    pub older_deb: PathBuf,
    /// `None` if only the .deb was built.
    pub rpm: Option<PathBuf>,
}

impl Packages {
    /// Finds the packages in the directory `BOSS_PACKAGES`, or else in the target directory.
    pub fn find() -> Result<Self, String> {
        let given = std::env::var_os("BOSS_PACKAGES").filter(|given| !given.is_empty());
        let directory =
            given.map_or_else(|| harness::target_directory().join("packages"), PathBuf::from);
        let (deb, others) = (one(&directory, "deb", ""), directory.join(FOR_TESTS));
        let (newer_deb, older_deb) = (one(&others, "deb", LATER), one(&others, "deb", OLDER));
        match (deb, newer_deb, older_deb) {
            (Some(deb), Some(newer_deb), Some(older_deb)) => {
                Ok(Self { deb, newer_deb, older_deb, rpm: one(&directory, "rpm", "") })
            }
            _ => Err(format!(
                "there are no packages in {}: packaging/check makes them, or packaging/build, with \
                 tests/systemd/later-package and tests/systemd/older-package after it; or \
                 BOSS_PACKAGES=DIR",
                directory.display()
            )),
        }
    }
}

/// Returns the file with this extension whose name contains `part`.
fn one(directory: &Path, kind: &str, part: &str) -> Option<PathBuf> {
    let found = fs::read_dir(directory).into_iter().flatten().flatten();
    let named = found.filter(|entry| entry.file_name().to_string_lossy().contains(part));
    let mut paths = named.map(|entry| entry.path());
    paths.find(|path| path.extension().is_some_and(|extension| extension == kind))
}

/// The directory and the names used by tests/systemd/later-package and tests/systemd/older-package.
const FOR_TESTS: &str = "for-tests";
const LATER: &str = "later";
const OLDER: &str = "_0.1.0_";
