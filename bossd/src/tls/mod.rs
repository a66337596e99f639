//! Keys and certificates: the files of a server, the identities in them, and the id of a cluster.
//! The executor reads the files, and the elector uses them.

#[cfg(test)]
pub(crate) mod authority;
pub mod error;
pub mod identity;
pub mod material;
pub mod renewal;
pub mod replacing;
pub mod signing;

use std::sync::Arc;

use rustls::crypto::CryptoProvider;

pub use error::TlsError;
pub use identity::{AuthorityId, ClusterKind, authority_id, cluster_id, cluster_ids, fingerprint};
pub use material::{CertFacts, MOST_AUTHORITIES, TlsFile, TlsMaterial, date, days};

/// The crypto provider, passed explicitly everywhere.
#[expect(deprecated, reason = "ring is the only crypto provider")]
pub fn provider() -> Arc<CryptoProvider> {
    Arc::new(rustls::crypto::ring::default_provider())
}
