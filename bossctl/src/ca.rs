//! The certificate authority of a cluster: creates it, issues certificates for nodes, and writes the
//! files. The submodules contain the other subcommands of `bossctl ca`. This module only works on
//! files and never connects to the daemon. The crate [`authority`] signs.

mod error;
mod pack;
mod renew;
mod replace;
mod replacement;
mod several;
mod show;

use std::fs::{DirBuilder, File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use authority::{
    Authority, CA_CERTIFICATE, CA_KEY, CA_ORGANISATION, NODE_YEARS, cluster_of, dated, now, parse,
    read, read_certificates,
};
use control::identity::{Identity, NameOf, check_name};
use rcgen::{BasicConstraints, CertifiedIssuer, DnType, IsCa, KeyUsagePurpose};

use crate::instances::Server;
use crate::render;

pub use error::CaError;
pub use pack::{Content, check_bundle, is_for_key, issue_bundle, node_of};
pub use renew::{RenewKey, renew};
pub use replace::replace;
pub use several::{authority_in, init_all};
pub use show::show;

/// `bossctl ca init`: creates the authority of `cluster` in `dir`.
pub fn init(dir: &Path, cluster: &str, out: &mut dyn Write) -> Result<(), CaError> {
    check_name(NameOf::Cluster, cluster)?;
    let (certificate, key) = (dir.join(CA_CERTIFICATE), dir.join(CA_KEY));
    refuse_to_overwrite(&[&certificate, &key])?;
    let mut params = dated(CA_YEARS);
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    params.distinguished_name.push(DnType::OrganizationName, CA_ORGANISATION);
    params.distinguished_name.push(DnType::CommonName, cluster);
    let authority = CertifiedIssuer::self_signed(params, authority::new_key()?)?;
    make_directory(dir)?;
    write_new(&key, authority.key().serialize_pem().as_bytes(), SECRET)?;
    write_new(&certificate, authority.pem().as_bytes(), PUBLIC)?;
    say(
        out,
        &format!(
            "Created the authority of cluster {cluster}, valid for {CA_YEARS} years:\n  \
           {}   public: copy it to every node\n  \
           {}   secret: anyone who has it can join the cluster; keep it away from the nodes\n\
         Next: issue a certificate for each node:\n  \
           bossctl ca issue NODE --dir {}\n",
            certificate.display(),
            key.display(),
            dir.display(),
        ),
    )
}

/// The arguments of `bossctl ca issue`.
#[derive(Debug, Clone, Copy)]
pub struct Issue<'a> {
    pub node: &'a str,
    /// The directory of the authority.
    pub dir: &'a Path,
    /// The directory for the node's files. The default is `DIR/NODE`.
    pub to: Option<&'a Path>,
    /// Additional addresses or host names for the certificate. The daemon does not need them.
    pub addresses: &'a [String],
}

/// `bossctl ca issue`: creates the key and certificate of a node, and copies the authority's
/// certificate to the same directory.
pub fn issue(request: &Issue<'_>, out: &mut dyn Write) -> Result<(), CaError> {
    let Issue { node, dir, .. } = *request;
    let authority = Authority::open(dir)?;
    let identity = Identity::new(&authority.cluster, node)?;
    let to = request.to.map_or_else(|| dir.join(node), Path::to_path_buf);
    let files = NODE_FILES.map(|file| to.join(file));
    let [ca, certificate, key] = &files;
    refuse_to_overwrite(&[ca, certificate, key])?;
    let (made, made_key) = authority.issue(&identity, request.addresses)?;
    make_directory(&to)?;
    write_new(key, made_key.serialize_pem().as_bytes(), SECRET)?;
    write_new(certificate, made.pem().as_bytes(), PUBLIC)?;
    write_new(ca, authority.pem.as_bytes(), PUBLIC)?;
    say(
        out,
        &format!(
            "Issued a certificate for {identity}, valid for {NODE_YEARS} years, in {to}.\n\
         Next: copy the three files of {to} to {node}. There, as root, run\n  \
           install -d -m 0755 {at}\n  \
           install -m 0644 ca.crt node.crt {at}/\n  \
           install -m 0600 node.key {at}/\n\
         Then remove the copies, above all that of node.key.\n",
            to = to.display(),
            at = installed().display(),
        ),
    )
}

fn refuse_to_overwrite(paths: &[&Path]) -> Result<(), CaError> {
    match paths.iter().find(|path| path.symlink_metadata().is_ok()) {
        Some(path) => Err(CaError::Exists { path: path.to_path_buf() }),
        None => Ok(()),
    }
}

/// Creates a directory that only the current user can read, because it will contain a key.
fn make_directory(dir: &Path) -> Result<(), CaError> {
    DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(dir)
        .map_err(|source| CaError::Write { path: dir.to_path_buf(), source })
}

/// Writes a new file and syncs it to disk, so that a reported key is never lost.
fn write_new(path: &Path, bytes: &[u8], mode: u32) -> Result<(), CaError> {
    let failed = |source: io::Error| match source.kind() {
        io::ErrorKind::AlreadyExists => CaError::Exists { path: path.to_path_buf() },
        _ => CaError::Write { path: path.to_path_buf(), source },
    };
    let open = |mode| OpenOptions::new().write(true).create_new(true).mode(mode).open(path);
    let mut file: File = open(mode).map_err(failed)?;
    file.write_all(bytes).and_then(|()| file.sync_all()).map_err(failed)
}

fn say(out: &mut dyn Write, text: &str) -> Result<(), CaError> {
    let text = render::named(text);
    out.write_all(text.as_bytes()).map_err(|source| CaError::Output { source })
}

/// Returns the directory for the certificates on a server.
fn installed() -> PathBuf {
    Server::this().files(&render::subject()).join("tls")
}

/// The validity of an authority. Replacing it requires new certificates on all nodes.
pub const CA_YEARS: u64 = 10;
const NODE_CERTIFICATE: &str = "node.crt";
const NODE_FILES: [&str; 3] = [CA_CERTIFICATE, NODE_CERTIFICATE, "node.key"];
const PUBLIC: u32 = 0o644;
const SECRET: u32 = 0o600;

#[cfg(test)]
mod tests;
