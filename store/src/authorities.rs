//! The authorities that can sign the certificate of a store. Only their names, keys and constraints are
//! kept. The file with the list of a system has over 200 kB.

use std::sync::Arc;

use rustls::RootCertStore;
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, Der, TrustAnchor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::Place;

/// All copies, and all clients, share one list. It may be empty: only https needs an authority.
#[derive(Clone, Debug)]
pub struct Authorities(Arc<RootCertStore>);

impl Authorities {
    /// Leaves out what it cannot read: the lists of systems have certificates that rustls does not know.
    pub fn from_pem(pem: &[u8]) -> Self {
        let mut list = RootCertStore::empty();
        // A file may begin with a byte-order mark or lack its last line end, and `cat` joins such files.
        let pem = String::from_utf8_lossy(pem).replace("-----BEGIN ", "\n-----BEGIN ");
        list.add_parsable_certificates(CertificateDer::pem_slice_iter(pem.as_bytes()).flatten());
        Self(Arc::new(list))
    }

    /// Returns an error if a store at `place` needs an authority, and there is none.
    pub fn check(&self, place: &Place) -> Result<(), String> {
        if place.has_tls() && self.0.is_empty() {
            return Err("there is no certificate of an authority for https://: \
                        the file in [store] ca needs one in PEM format. Without that key, install \
                        ca-certificates"
                .to_owned());
        }
        Ok(())
    }

    pub(crate) fn roots(&self) -> Arc<RootCertStore> {
        Arc::clone(&self.0)
    }
}

impl Default for Authorities {
    fn default() -> Self {
        Self(Arc::new(RootCertStore::empty()))
    }
}

impl PartialEq for Authorities {
    fn eq(&self, other: &Self) -> bool {
        self.0.roots == other.0.roots
    }
}

impl Eq for Authorities {}

/// One authority on its way to another process.
#[derive(Serialize, Deserialize)]
struct AuthorityDoc<Bytes> {
    name: Bytes,
    key: Bytes,
    constraints: Option<Bytes>,
}

impl Serialize for Authorities {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.collect_seq(self.0.roots.iter().map(|root| AuthorityDoc {
            name: &*root.subject,
            key: &*root.subject_public_key_info,
            constraints: root.name_constraints.as_deref(),
        }))
    }
}

impl<'de> Deserialize<'de> for Authorities {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let root = |doc: AuthorityDoc<Vec<u8>>| TrustAnchor {
            subject: doc.name.into(),
            subject_public_key_info: doc.key.into(),
            name_constraints: doc.constraints.map(Der::from),
        };
        Ok(Self(Arc::new(Vec::deserialize(from)?.into_iter().map(root).collect())))
    }
}

#[cfg(test)]
mod tests {
    use rcgen::{CertificateParams, GeneralSubtree, KeyPair, NameConstraints};

    use super::*;

    fn certificate(only_for: Option<&str>) -> String {
        let mut params = CertificateParams::new(["ca.example".to_owned()]).unwrap();
        params.name_constraints = only_for.map(|domain| NameConstraints {
            permitted_subtrees: vec![GeneralSubtree::DnsName(domain.to_owned())],
            excluded_subtrees: Vec::new(),
        });
        params.self_signed(&KeyPair::generate().unwrap()).unwrap().pem()
    }

    #[test]
    fn another_process_gets_the_same_authorities_with_their_constraints() {
        let sent = certificate(None) + &certificate(Some("store.example"));
        let sent = Authorities::from_pem(sent.as_bytes());
        let got: Authorities = serde_json::from_slice(&serde_json::to_vec(&sent).unwrap()).unwrap();
        assert_eq!(got, sent);
        let limited: Vec<_> = got.0.roots.iter().map(|it| it.name_constraints.is_some()).collect();
        assert_eq!(limited, [false, true]);
    }

    #[test]
    fn lists_differ_by_their_keys_and_not_by_the_form_of_their_files() {
        let text = certificate(None);
        let list = Authorities::from_pem(text.as_bytes());
        let edited = format!("\u{feff}{text}# our own\n").replace('\n', "\r\n");
        assert_eq!(Authorities::from_pem(edited.as_bytes()), list);
        assert_ne!(Authorities::from_pem(certificate(None).as_bytes()), list);
    }

    #[test]
    fn files_that_were_joined_keep_all_their_authorities() {
        let (old, new) = (certificate(None), certificate(None));
        for joined in [format!("{old}\u{feff}{new}"), format!("{}{new}", old.trim_end())] {
            assert_eq!(Authorities::from_pem(joined.as_bytes()).0.len(), 2, "{joined}");
        }
    }
}
