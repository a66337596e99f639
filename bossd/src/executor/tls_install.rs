//! Replaces the certificate files of this server as a whole. The old files stay beside the new ones
//! until a reload has accepted those. If this process is killed in between, the next start puts the
//! old files back, unless the new ones are complete.

use std::fs::{self, File, OpenOptions, Permissions};
use std::io::{self, ErrorKind, Write as _};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt, PermissionsExt, fchown};
use std::path::{Path, PathBuf};

use rustls_pki_types::UnixTime;
use tracing::info;

use super::tls_files;
use crate::config::Config;
use crate::tls::{TlsFile, TlsMaterial};

/// The endings of the files that are not in use. An operator's own copies have other names.
const NEW: &str = ".boss-new";
const OLD: &str = ".boss-old";

/// Installed files that are not accepted yet.
pub(super) struct Installed {
    /// The real paths, without symbolic links. The certificate is the last one.
    files: Vec<PathBuf>,
}

/// Replaces the files in use by those that differ. After an error, the old files are in place.
pub(super) fn install(in_use: &TlsMaterial, new: &TlsMaterial) -> Result<Installed, String> {
    let pairs =
        [(&in_use.ca, &new.ca), (&in_use.key, &new.key), (&in_use.certificate, &new.certificate)];
    let changed: Vec<_> = pairs.into_iter().filter(|(old, new)| old.pem != new.pem).collect();
    let failed = |path: &Path, error: io::Error| format!("{}: {error}", path.display());
    let mut installed = Installed { files: Vec::new() };
    for (_, TlsFile { path, .. }) in &changed {
        let file = fs::canonicalize(path).map_err(|error| failed(path, error))?;
        if installed.files.contains(&file) {
            let path = file.display();
            return Err(format!("{path}: bossd cannot renew a certificate in the file of its key"));
        }
        installed.files.push(file);
    }
    for ((old, new), file) in changed.iter().zip(&installed.files) {
        if let Err(error) = stage(file, &old.pem, &new.pem) {
            // The files in use are untouched. What stays does no harm.
            let _ = installed.tidy_up();
            return Err(failed(file, error));
        }
    }
    let replaced = installed.each(|file| fs::rename(beside(file, NEW), file));
    if let Err(error) = replaced.and_then(|()| installed.sync()) {
        let back = installed.take_back().err();
        let back = back.map(|error| format!("; and the old files cannot be put back: {error}"));
        let back = back.unwrap_or_default();
        return Err(format!("the certificate files cannot be replaced: {error}{back}"));
    }
    Ok(installed)
}

/// Writes the new content beside a file, and links the old one, so that it stays.
fn stage(file: &Path, old: &[u8], new: &[u8]) -> io::Result<()> {
    if fs::read(file)? != old {
        return Err(io::Error::other("it was changed since: run `bossctl reload`"));
    }
    let like = fs::metadata(file)?;
    let (staged, kept) = (beside(file, NEW), beside(file, OLD));
    remove(&staged)?;
    remove(&kept)?;
    let mut written = OpenOptions::new().write(true).create_new(true).mode(0o600).open(&staged)?;
    let own = written.metadata()?;
    if (like.uid(), like.gid()) != (own.uid(), own.gid()) {
        fchown(&written, Some(like.uid()), Some(like.gid()))?;
    }
    written.set_permissions(Permissions::from_mode(like.mode() & 0o7777))?;
    written.write_all(new)?;
    written.sync_all()?;
    fs::hard_link(file, &kept)
}

impl Installed {
    /// Keeps the files that are in place, and removes the others. The old certificate comes first.
    /// Once it is gone, [`settle`] puts nothing back after a kill.
    pub(super) fn tidy_up(&self) -> io::Result<()> {
        self.files.iter().rev().try_for_each(|file| {
            remove(&beside(file, NEW))?;
            remove(&beside(file, OLD))
        })?;
        // Otherwise a start with a wrong clock could put the old files back after a loss of power.
        self.sync()
    }

    /// Puts the old files back.
    pub(super) fn take_back(&self) -> io::Result<()> {
        self.each(|file| {
            remove(&beside(file, NEW))?;
            match fs::rename(beside(file, OLD), file) {
                Err(error) if error.kind() != ErrorKind::NotFound => Err(error),
                // If both names are links to one file, rename leaves them as they are.
                _ => remove(&beside(file, OLD)),
            }
        })?;
        self.sync()
    }

    fn each(&self, work: impl Fn(&Path) -> io::Result<()>) -> io::Result<()> {
        self.files.iter().try_for_each(|file| work(file))
    }

    /// Writes the names to the disk.
    fn sync(&self) -> io::Result<()> {
        self.each(|file| File::open(file.parent().unwrap_or(Path::new("/")))?.sync_all())
    }
}

/// Finishes an installation that was interrupted, before the files are read at the start.
pub(super) fn settle(config: &Config) {
    let tls = &config.tls;
    let files = [&tls.ca, &tls.key, &tls.certificate].into_iter().filter_map(|path| {
        let file = fs::canonicalize(path).ok()?;
        let is_there = |ending| beside(&file, ending).exists();
        (is_there(OLD) || is_there(NEW)).then_some(file)
    });
    let left = Installed { files: files.collect() };
    if left.files.is_empty() {
        return;
    }
    let is_usable = || {
        tls_files::read(tls).is_ok_and(|found| {
            let node = config.node.name.as_str();
            found.check(&config.cluster.name, node, UnixTime::now()).is_ok()
        })
    };
    // Without an old certificate, the other old files would match nothing.
    let old = fs::canonicalize(&tls.certificate).map(|file| beside(&file, OLD));
    let stays = old.is_ok_and(|old| !old.exists()) || is_usable();
    let settled = if stays { left.tidy_up() } else { left.take_back() };
    let which = if stays { "present" } else { "previous" };
    match settled {
        Ok(()) => info!("a renewal was interrupted: the {which} certificate files are in use"),
        // What is wrong with the files follows when they are read.
        Err(error) => info!("a renewal was interrupted, and its files cannot be removed: {error}"),
    }
}

fn beside(file: &Path, ending: &str) -> PathBuf {
    let mut name = file.file_name().unwrap_or_default().to_owned();
    name.push(ending);
    file.with_file_name(name)
}

fn remove(file: &Path) -> io::Result<()> {
    match fs::remove_file(file) {
        Err(error) if error.kind() != ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests;
