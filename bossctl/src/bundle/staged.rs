//! The files of a bundle beside their target, on the same disk. Renames then put them in place: one
//! for each hook, node.toml and cluster.toml, and then one for the whole directory of the
//! certificates. If the process is killed, each of them is either old or new. That directory may
//! be a link, a mount point, or part of a container's image. Then each file of the certificates has a
//! rename of its own.

use std::fs::{self, DirBuilder, File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, MetadataExt, OpenOptionsExt, PermissionsExt, lchown};
use std::path::{Path, PathBuf};

use nix::errno::Errno;
use nix::fcntl::{AT_FDCWD, RenameFlags, renameat2};

use super::{Bundle, BundleError, HOOKS};

/// Complete files, which are removed unless they are put in place.
pub(super) struct Staged<'a> {
    to: &'a Path,
    /// Their present directory.
    at: PathBuf,
    /// `to` did not exist before.
    is_new: bool,
    /// The files by their paths below `to`.
    paths: Vec<String>,
}

impl<'a> Staged<'a> {
    /// Writes the files of a bundle for the directory `to`.
    pub(super) fn write(bundle: &Bundle, to: &'a Path) -> Result<Self, BundleError> {
        let files = bundle.files();
        let paths = files.iter().map(|(path, ..)| path.clone()).collect();
        let is_new = to.symlink_metadata().is_err();
        make_directory(to, 0o755)?;
        let staged = Self { to, at: to.join(STAGED), is_new, paths };
        let at = &staged.at;
        remove(at)?;
        for directory in [at.clone(), at.join(TLS), at.join(HOOKS)] {
            make_directory(&directory, 0o700)?;
        }
        staged.keep_others()?;
        for (path, mode, content) in &files {
            write(&at.join(path), content, *mode)?;
        }
        if witness_of(to).is_some() {
            staged.keep_owner()?;
        }
        sync(&at.join(TLS))?;
        Ok(staged)
    }

    /// Returns whether the directory of the certificates is elsewhere, so that it cannot be exchanged.
    fn tls_stays(&self) -> bool {
        let tls = self.to.join(TLS);
        let device = |path: &Path| path.metadata().map(|it| it.dev()).ok();
        tls.is_dir() && (tls.is_symlink() || device(&tls) != device(self.to))
    }

    /// Links the other files that an operator has beside the certificates, so that they stay in
    /// the directory with their owners.
    fn keep_others(&self) -> Result<(), BundleError> {
        let from = self.to.join(TLS);
        if self.tls_stays() {
            return Ok(());
        }
        let entries = match fs::read_dir(&from) {
            Ok(entries) => entries,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
            Err(error) => return Err(failed(&from)(error)),
        };
        for entry in entries {
            let path = entry.map_err(failed(&from))?.path();
            let below = path.strip_prefix(self.to).unwrap_or(&path);
            if self.paths.iter().any(|ours| below == Path::new(ours)) {
                continue;
            }
            let plain = fs::symlink_metadata(&path).is_ok_and(|it| it.is_file());
            if !plain {
                let what = "it is not a regular file; move it to another directory";
                return Err(failed(&path)(io::Error::other(what)));
            }
            let kept = self.at.join(below);
            let linked = fs::hard_link(&path, &kept).or_else(|_| fs::copy(&path, &kept).map(drop));
            linked.map_err(failed(&path))?;
        }
        Ok(())
    }

    /// Gives the certificates to the owner of those that they replace. A witness reads them without the
    /// rights of root.
    fn keep_owner(&self) -> Result<(), BundleError> {
        let Ok(old) = self.to.join(TLS).metadata() else { return Ok(()) };
        let give = |path: &Path| lchown(path, Some(old.uid()), Some(old.gid()));
        let tls = self.at.join(TLS);
        let files = fs::read_dir(&tls).and_then(|mut all| all.try_for_each(|it| give(&it?.path())));
        files.and_then(|()| give(&tls)).map_err(failed(&tls))
    }

    /// Puts all files in place, and returns their paths.
    pub(super) fn put_in_place(self) -> Result<Vec<PathBuf>, BundleError> {
        // A server that can be boss needs this directory, also without hooks.
        let hooks = self.to.join(HOOKS);
        make_directory(&hooks, 0o755)?;
        let (certificates, others): (Vec<&String>, Vec<&String>) =
            self.paths.iter().partition(|path| Path::new(path).starts_with(TLS));
        // The configuration is the last of them, because it may need the others.
        for path in others.iter().rev() {
            self.rename(path)?;
        }
        sync(&hooks)?;
        let (staged, tls) = (self.at.join(TLS), self.to.join(TLS));
        let one_by_one = || {
            certificates.iter().try_for_each(|path| self.rename(path))?;
            sync(&tls)
        };
        if self.tls_stays() {
            one_by_one()?;
        } else if tls.symlink_metadata().is_ok() {
            match renameat2(AT_FDCWD, &staged, AT_FDCWD, &tls, RenameFlags::RENAME_EXCHANGE) {
                // Overlayfs cannot rename a directory of a container's image, nor Linux a mount point.
                Err(Errno::EXDEV | Errno::EBUSY) => one_by_one()?,
                result => result.map_err(|errno| failed(&tls)(errno.into()))?,
            }
        } else {
            fs::rename(&staged, &tls).map_err(failed(&tls))?;
        }
        sync(self.to)?;
        // After the exchange, this directory contains the replaced files.
        remove(&self.at)?;
        Ok(self.paths.iter().map(|path| self.to.join(path)).collect())
    }

    fn rename(&self, path: &str) -> Result<(), BundleError> {
        let (staged, target) = (self.at.join(path), self.to.join(path));
        match fs::rename(&staged, &target) {
            Err(error) if error.kind() == io::ErrorKind::CrossesDevices => {
                replace_on_another_mount(&staged, &target)
            }
            renamed => renamed.map_err(failed(&target)),
        }
    }
}

/// Copies a file beside its target, with its mode and owner, and renames it.
fn replace_on_another_mount(staged: &Path, target: &Path) -> Result<(), BundleError> {
    let beside = target.with_file_name(STAGED);
    let (text, meta) = fs::read_to_string(staged)
        .and_then(|text| Ok((text, staged.metadata()?)))
        .map_err(failed(staged))?;
    // A process that was killed may have left it.
    drop(fs::remove_file(&beside));
    let replaced = write(&beside, &text, meta.mode() & 0o777).and_then(|()| {
        let given = lchown(&beside, Some(meta.uid()), Some(meta.gid()));
        given.and_then(|()| fs::rename(&beside, target)).map_err(failed(target))
    });
    replaced.inspect_err(|_| drop(fs::remove_file(&beside)))
}

impl Drop for Staged<'_> {
    fn drop(&mut self) {
        // After an error, no copy of the key is left.
        drop(remove(&self.at));
        if self.is_new {
            // This fails if there are files in it.
            drop(fs::remove_dir(self.to));
        }
    }
}

/// Returns the name of the instance of `bossd-witness@.service` that has its files in this directory.
pub fn witness_of(directory: &Path) -> Option<String> {
    let directory = directory.canonicalize().ok()?;
    Some(directory.strip_prefix(WITNESSES).ok()?.to_str()?.to_owned()).filter(|it| !it.is_empty())
}

/// Creates a directory with exactly this mode, whatever the umask is. It belongs to the current
/// user, which is root on a server.
fn make_directory(path: &Path, mode: u32) -> Result<(), BundleError> {
    match DirBuilder::new().mode(mode).create(path) {
        Ok(()) => {
            let permissions = fs::Permissions::from_mode(mode);
            fs::set_permissions(path, permissions).map_err(failed(path))
        }
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists && path.is_dir() => Ok(()),
        Err(error) => Err(failed(path)(error)),
    }
}

/// Writes a file and syncs it to disk.
fn write(path: &Path, content: &str, mode: u32) -> Result<(), BundleError> {
    let open = OpenOptions::new().write(true).create_new(true).mode(mode).open(path);
    let mut file = open.map_err(failed(path))?;
    file.set_permissions(fs::Permissions::from_mode(mode))
        .and_then(|()| file.write_all(content.as_bytes()))
        .and_then(|()| file.sync_all())
        .map_err(failed(path))
}

fn sync(directory: &Path) -> Result<(), BundleError> {
    File::open(directory).and_then(|directory| directory.sync_all()).map_err(failed(directory))
}

fn remove(path: &Path) -> Result<(), BundleError> {
    match fs::remove_dir_all(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(failed(path)(error)),
        _ => Ok(()),
    }
}

pub(super) fn failed(path: &Path) -> impl FnOnce(io::Error) -> BundleError {
    let path = path.to_owned();
    move |source| BundleError::Write { path, source }
}

/// The present directory of the files.
const STAGED: &str = ".bundle.new";
/// The directory of the certificates and the key.
const TLS: &str = "tls";
const WITNESSES: &str = "/etc/boss/witness";
