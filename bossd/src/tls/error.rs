//! Errors about keys and certificates. Each names the file and a remedy.

use std::path::PathBuf;

use super::identity::IdentityError;
use super::material::MOST_AUTHORITIES;

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum TlsError {
    #[error("{path}: contains no readable certificate in PEM format; copy it again from the files \
             that `bossctl ca issue` created", path = path.display())]
    NoCertificate { path: PathBuf },
    /// More authorities than a change of authority needs.
    #[error("{path}: contains {count} certificates, but can have at most {most} authorities; keep \
             only those that issued certificates still in use", path = path.display(), most = MOST_AUTHORITIES)]
    TooManyAuthorities { path: PathBuf, count: usize },
    /// The certificate cannot be an authority.
    #[error("{path}: is not a valid authority certificate ({why}); use the ca.crt that `bossctl ca \
             init` created", path = path.display())]
    Authority {
        path: PathBuf,
        /// The verifier's error.
        why: String,
    },
    /// None of the authorities belongs to this cluster.
    #[error("{path}: contains no authority of this cluster; to replace the authority, put the old \
             and the new one into ca.crt on every node and reload every node before you remove the \
             old one", path = path.display())]
    OtherAuthority { path: PathBuf },
    /// The file cannot be read.
    #[error("{path}: cannot be read: {why}; create certificates with `bossctl ca init` and \
             `bossctl ca issue`, and copy this node's three files there", path = path.display())]
    Unreadable {
        path: PathBuf,
        /// The system's error.
        why: String,
    },
    /// The disk failed.
    #[error("{path}: the disk fails to read it: {why}; check the disk and the kernel log (dmesg)", path = path.display())]
    OfTheDisk {
        path: PathBuf,
        /// The system's error.
        why: String,
    },
    /// Other users can read the key.
    #[error("{path}: every user of this host can read this key; run chmod 600 on it, and issue a \
             new key if anyone may have read it", path = path.display())]
    OpenKey { path: PathBuf },
    /// The file contains no key.
    #[error("{path}: contains no readable private key in PEM format; copy it again from the files \
             that `bossctl ca issue` created", path = path.display())]
    NoKey { path: PathBuf },
    /// Key and certificate do not belong together.
    #[error("{path}: is not the key of {certificate}; copy both from the same `bossctl ca issue`", path = path.display(), certificate = certificate.display())]
    OtherKey { path: PathBuf, certificate: PathBuf },
    /// The certificate is not signed by the authority, or not valid as client and server.
    #[error("{path}: is not a node certificate issued by the authority in {ca}: {why}", path = path.display(), ca = ca.display())]
    Chain {
        path: PathBuf,
        ca: PathBuf,
        /// The verifier's error.
        why: String,
    },
    /// The certificate names no node.
    #[error("{path}: {source}", path = path.display())]
    Name {
        path: PathBuf,
        /// What is wrong with its names.
        source: IdentityError,
    },
    /// The certificate names another node or cluster.
    #[error("{path}: is for {found}, but this is {expected}; issue one with `bossctl ca issue \
             {node}`, or correct the name in the configuration", path = path.display())]
    OtherName {
        path: PathBuf,
        /// The identity in the certificate.
        found: String,
        /// The identity of this node.
        expected: String,
        /// The name of this node.
        node: String,
    },
    #[error("{path}: is not valid before {from}, but the clock says {now}; check the clock of this \
             server (timedatectl)", path = path.display())]
    NotYetValid {
        path: PathBuf,
        /// The start of its validity.
        from: String,
        /// The current time.
        now: String,
    },
    #[error("{path}: expired on {on}; issue a new one with `bossctl ca renew NODE` (or check the clock of this server)", path = path.display())]
    Expired {
        path: PathBuf,
        /// The end of its validity.
        on: String,
    },
    /// The authority that issued the certificate has expired, so it can renew nothing.
    #[error("{path}: the authority of this node expired on {on}; replace it by hand, without step 2 \
             (bossctl(8), AUTHORITY), or check the clock of this server", path = path.display())]
    AuthorityExpired {
        path: PathBuf,
        /// The end of its validity.
        on: String,
    },
}

impl TlsError {
    /// Returns whether the disk failed. A retry may succeed then.
    pub const fn is_of_the_disk(&self) -> bool {
        matches!(self, Self::OfTheDisk { .. })
    }
}
