//! The files of the new server. Its key is created once and kept, so that an interrupted `join` can
//! be repeated. The other files are installed together, like a bundle.

use std::fs::{self, DirBuilder, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use control::identity::Identity;
use control::interface::MAX_TEXT;
use control::joining::Joined;
use control::token::AuthorityId;
use rcgen::KeyPair;

use super::JoinError;
use super::pin::is_of;
use crate::bundle::{self, Bundle, EXAMPLE, Installed};
use crate::ca;
use crate::instances::{Daemon, Server};

/// The directory of the new server's configuration, usually `/etc/boss`.
pub(super) struct ConfigDir<'a> {
    pub(super) dir: &'a Path,
}

impl ConfigDir<'_> {
    /// Returns this server's identity if it has joined this cluster already. Refuses a server that
    /// has other certificates or an incomplete set of files.
    pub(super) fn joined_before(
        &self,
        name: &str,
        authority: AuthorityId,
    ) -> Result<Option<Identity>, JoinError> {
        let [ca, certificate, key] = TLS.map(|file| self.dir.join(file));
        let Some(text) = read(&certificate)? else {
            return match [ca, key].into_iter().find(|path| path.symlink_metadata().is_ok()) {
                Some(path) => Err(JoinError::Exists { path }),
                None => Ok(None),
            };
        };
        let Some(identity) = ca::node_of(&text) else {
            return Err(JoinError::Exists { path: certificate });
        };
        let trusted = authority::certificates_in(&read(&ca)?.unwrap_or_default());
        if identity.node() == name && trusted.iter().any(|shown| is_of(shown, authority)) {
            // The copy is still there if the last attempt was interrupted at its very end.
            self.remove_copy()?;
            return Ok(Some(identity));
        }
        let path = certificate.parent().unwrap_or(self.dir).to_owned();
        Err(JoinError::OtherCertificate { path, identity })
    }

    /// Returns the server's key: that of an interrupted attempt, or a new one.
    pub(super) fn key(&self) -> Result<KeyPair, JoinError> {
        let path = self.dir.join(KEY);
        if let Some(pem) = read(&path)? {
            return KeyPair::from_pem(&pem).map_err(|_| JoinError::Exists { path });
        }
        let failed = |source| JoinError::Write { path: path.clone(), source };
        DirBuilder::new().recursive(true).mode(0o755).create(self.dir).map_err(failed)?;
        let key = authority::new_key()?;
        write_whole(&path, key.serialize_pem().as_bytes()).map_err(failed)?;
        Ok(key)
    }

    /// Returns a cluster.toml that is to stay. The example of the package is replaced.
    pub(super) fn own_config(&self) -> Result<Option<String>, JoinError> {
        let path = self.dir.join("cluster.toml");
        let text = read(&path)?.filter(|text| text != EXAMPLE);
        // The member could not read it.
        if text.as_ref().is_some_and(|text| text.len() > MAX_TEXT) {
            return Err(JoinError::Exists { path });
        }
        Ok(text)
    }

    /// Installs all files, and removes the copy of the key. `further` are sections of this server.
    pub(super) fn install(
        &self,
        key: &KeyPair,
        joined: Joined,
        keeps_config: bool,
        further: &str,
    ) -> Result<Installed, JoinError> {
        let daemon = Server::this().with_files(self.dir);
        let head = match daemon.as_ref().and_then(Daemon::name) {
            Some(name) => HEAD.replace("/lib/boss/", &format!("/lib/boss@{name}/")),
            None => HEAD.to_owned(),
        };
        let config = format!("{head}{}{further}", joined.config);
        let bundle = Bundle {
            ca: joined.authorities,
            certificate: joined.certificate,
            key: key.serialize_pem(),
            config: (!keeps_config).then_some(config),
            ..Bundle::default()
        };
        // Nothing that an operator has made is overwritten: `joined_before` and `own_config` have
        // checked that.
        let installed = bundle::install(&bundle, self.dir, true)?;
        self.remove_copy()?;
        Ok(installed)
    }

    fn remove_copy(&self) -> Result<(), JoinError> {
        let path = self.dir.join(KEY);
        match fs::remove_file(&path) {
            Err(source) if source.kind() != io::ErrorKind::NotFound => {
                Err(JoinError::Write { path, source })
            }
            _ => Ok(()),
        }
    }
}

/// Returns `None` if there is no such file.
fn read(path: &Path) -> Result<Option<String>, JoinError> {
    match fs::read_to_string(path) {
        Ok(text) => Ok(Some(text)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(source) => Err(JoinError::Read { path: path.to_owned(), source }),
    }
}

/// Writes a file that only its owner can read, completely or not at all.
fn write_whole(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let temporary: PathBuf = path.with_extension("new");
    match fs::remove_file(&temporary) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
        _ => {}
    }
    let mut file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(&temporary)?;
    file.write_all(bytes)?;
    file.sync_all()?;
    fs::rename(&temporary, path)
}

/// The key before the server has its certificate.
const KEY: &str = ".join.key";
const TLS: [&str; 3] = ["tls/ca.crt", "tls/node.crt", "tls/node.key"];
/// The first lines of a cluster.toml that this command has written.
const HEAD: &str = "\
# Written by \"bossctl join\". The sections up to [election] are those of the cluster at that time.
# Before you use this file for \"bossctl apply\", take the present ones from
# /var/lib/boss/cluster.toml. Put settings for this server below them, or into node.toml.
# cluster.toml(5) describes all keys.

";
