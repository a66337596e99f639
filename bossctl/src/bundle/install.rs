//! `bossctl install-bundle`: installs the files of a bundle with the right owners and modes, those of
//! all clusters or of none. All checks come before the first change, and all files are on the disk
//! ([`Staged`]) before the first one is put in place. If the process is killed, running the same
//! command again completes the installation.

use std::fs;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use control::identity::Identity;

use super::staged::{Staged, failed};
use super::{Bundle, BundleError, CERTIFICATE, CONFIG, HOOKS, NODE};
use crate::ca;

/// The result of an installation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Installed {
    /// The installed files.
    pub files: Vec<PathBuf>,
}

/// Installs a bundle below `to`. An existing file that differs is only replaced with `force`. An
/// unmodified copy of the example configuration is always replaced.
pub fn install(bundle: &Bundle, to: &Path, force: bool) -> Result<Installed, BundleError> {
    install_all(&[(bundle, to)], force)
}

/// Installs several bundles, each below its own directory.
pub fn install_all(bundles: &[(&Bundle, &Path)], force: bool) -> Result<Installed, BundleError> {
    if !force {
        for (bundle, to) in bundles {
            refuse_others(bundle, to)?;
        }
    }
    let staged = bundles.iter().map(|(bundle, to)| Staged::write(bundle, to));
    let staged = staged.collect::<Result<Vec<_>, _>>()?;
    let mut files = Vec::new();
    for bundle in staged {
        files.extend(bundle.put_in_place()?);
    }
    Ok(Installed { files })
}

/// Returns the node whose certificate is below `to`.
pub fn installed_node(to: &Path) -> Option<Identity> {
    ca::node_of(&fs::read_to_string(to.join(CERTIFICATE)).ok()?)
}

/// Returns the settings and hooks below `to` that the bundle does not have.
pub fn not_replaced(bundle: &Bundle, to: &Path) -> Vec<PathBuf> {
    let hooks = to.join(HOOKS).read_dir().into_iter().flatten().flatten();
    let mut found: Vec<_> = hooks.map(|entry| entry.path()).collect();
    found.sort();
    let ours: Vec<_> = bundle.files().into_iter().map(|(path, ..)| to.join(path)).collect();
    let all = [CONFIG, NODE].into_iter().map(|name| to.join(name)).chain(found);
    all.filter(|path| path.symlink_metadata().is_ok() && !ours.contains(path)).collect()
}

/// Returns an error if one of the files exists and differs.
fn refuse_others(bundle: &Bundle, to: &Path) -> Result<(), BundleError> {
    if let (Some(found), Some(wanted)) = (installed_node(to), ca::node_of(&bundle.certificate))
        && found.cluster() != wanted.cluster()
    {
        let (found, wanted) = (found.cluster().to_owned(), wanted.cluster().to_owned());
        return Err(BundleError::OtherCluster { path: to.to_owned(), found, wanted });
    }
    for (path, mode, content) in bundle.files() {
        let is_hook = path.starts_with(HOOKS);
        let is_config = path == CONFIG;
        let path = to.join(path);
        let found = match fs::read(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
            found => found.map_err(failed(&path))?,
        };
        // That would switch a hook on or off.
        let switches = is_hook && path.metadata().is_ok_and(|it| (it.mode() ^ mode) & 0o100 != 0);
        if found == content.as_bytes() && !switches || is_config && found == EXAMPLE.as_bytes() {
            continue;
        }
        let identity = ca::node_of(str::from_utf8(&found).unwrap_or_default());
        let whose = identity.map(|identity| format!(" (it is for {identity})"));
        return Err(BundleError::Exists { path, whose: whose.unwrap_or_default() });
    }
    Ok(())
}

/// The example configuration that the packages install.
pub(crate) const EXAMPLE: &str = include_str!("../../../etc/cluster.toml");
