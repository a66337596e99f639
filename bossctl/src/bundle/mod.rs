//! A bundle: a single file with everything that a server needs to become a node. `bossctl ca issue
//! --bundle` creates it, `bossctl install-bundle` installs it. It is a tar archive of files below
//! /etc/boss, so it can be inspected, and installed without bossctl:
//!
//! ```text
//! tar -C /etc/boss -xpf alpha.bundle
//! ```
//!
//! If the server has several clusters, the files are below /etc, in a directory for each cluster:
//! `boss@web/tls/node.key`.

mod archive;
mod install;
mod staged;
mod tar;
mod trial;

use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;

pub use archive::{Archive, is_hook};
pub(crate) use install::EXAMPLE;
pub use install::{Installed, install, install_all, installed_node, not_replaced};
pub use staged::witness_of;
pub use trial::{is_no_member, refuse_wrong};

use crate::cluster_files::HookFile;

/// The files of one cluster for a server.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Bundle {
    /// The certificate of the authority, in PEM form.
    pub ca: String,
    /// The certificate of the node, in PEM form.
    pub certificate: String,
    /// The private key of the node, in PEM form.
    pub key: String,
    /// The cluster.toml, if the bundle contains one.
    pub config: Option<String>,
    /// The node.toml of the server, if the bundle contains one.
    pub node: Option<String>,
    /// The hooks by name.
    pub hooks: BTreeMap<String, HookFile>,
}

/// The reason why a bundle could not be read or installed.
#[derive(Debug, thiserror::Error)]
pub enum BundleError {
    #[error("cannot read {}: {source}", path.display())]
    Read { path: PathBuf, source: io::Error },
    /// The file is not a valid bundle.
    #[error(
        "{} is not a valid bundle: {why}; create a new one with `bossctl ca issue NODE --bundle \
         FILE`, and copy the complete file",
        path.display()
    )]
    NoBundle { path: PathBuf, why: String },
    /// A different file exists already.
    #[error(
        "{} already exists and differs from the bundle{whose}: nothing was installed. --force \
         replaces it",
        path.display()
    )]
    Exists {
        path: PathBuf,
        /// The node of an existing certificate, or an empty string.
        whose: String,
    },
    /// The directory has the certificate of another cluster.
    #[error(
        "{} belongs to the cluster {found}, and the bundle to {wanted}: nothing was installed. To run \
         both on this server, give the new one its own directory: `bossctl -i {wanted} install-bundle \
         FILE`. To replace {found}, take this server out of it, stop bossd, and move that directory \
         away: with --force, the hooks of {found} would stay and run for {wanted}",
        path.display()
    )]
    OtherCluster { path: PathBuf, found: String, wanted: String },
    #[error(
        "cannot write {}: {source}; run the command again as root and with enough disk space, or \
         choose another directory with --to. Each file is either unchanged or completely installed",
        path.display()
    )]
    Write { path: PathBuf, source: io::Error },
}

impl Bundle {
    /// Returns each file with its path in the directory of the cluster and its mode.
    fn files(&self) -> Vec<(String, u32, &str)> {
        let files = [
            (CA, PUBLIC, Some(&self.ca)),
            (CERTIFICATE, PUBLIC, Some(&self.certificate)),
            (KEY, SECRET, Some(&self.key)),
            (CONFIG, PUBLIC, self.config.as_ref()),
            (NODE, PUBLIC, self.node.as_ref()),
        ];
        let files = files.into_iter().filter_map(|(path, mode, text)| {
            text.map(|text| (path.to_owned(), mode, text.as_str()))
        });
        let hooks = self
            .hooks
            .iter()
            .map(|(name, hook)| (format!("{HOOKS}/{name}"), hook.mode(), hook.text.as_str()));
        files.chain(hooks).collect()
    }
}

// Implemented by hand, so that the key is never printed.
impl std::fmt::Debug for Bundle {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Bundle").field("config", &self.config).finish_non_exhaustive()
    }
}

const CA: &str = "tls/ca.crt";
const CERTIFICATE: &str = "tls/node.crt";
const KEY: &str = "tls/node.key";
const CONFIG: &str = "cluster.toml";
const NODE: &str = "node.toml";
/// The directory of the hooks.
const HOOKS: &str = "hooks.d";
const PUBLIC: u32 = 0o644;
const SECRET: u32 = 0o600;

#[cfg(test)]
mod tests;
