//! TLS between observers and members. Both sides have a certificate of the cluster, as members have.

use std::sync::Arc;

use control::identity::Identity;
use election::Span;
use rustls::client::Resumption;
use rustls::server::{NoServerSessionStorage, WebPkiClientVerifier};
use rustls::sign::SingleCertAndKey;
use rustls::{ClientConfig, CommonState, RootCertStore, ServerConfig};

use super::wire::End;
use crate::elector::seed;
use crate::tls::{TlsError, TlsMaterial, identity, provider};

/// The configuration of a member.
pub fn server(material: &TlsMaterial) -> Result<ServerConfig, TlsError> {
    let (roots, key) = parts(material)?;
    let verifier = WebPkiClientVerifier::builder_with_provider(roots, provider())
        .build()
        .map_err(|error| unusable(material, &error))?;
    let mut config = ServerConfig::builder_with_provider(provider())
        .with_protocol_versions(&[&rustls::version::TLS13])
        .map_err(|error| unusable(material, &error))?
        .with_client_cert_verifier(verifier)
        .with_cert_resolver(Arc::new(key));
    // With a resumed session, a certificate would not be checked again.
    config.session_storage = Arc::new(NoServerSessionStorage {});
    config.send_tls13_tickets = 0;
    config.alpn_protocols = vec![ALPN.to_vec()];
    Ok(config)
}

/// The configuration of an observer.
pub fn client(material: &TlsMaterial) -> Result<ClientConfig, TlsError> {
    let (roots, key) = parts(material)?;
    let mut config = ClientConfig::builder_with_provider(provider())
        .with_protocol_versions(&[&rustls::version::TLS13])
        .map_err(|error| unusable(material, &error))?
        .with_root_certificates(roots)
        .with_client_cert_resolver(Arc::new(key));
    config.resumption = Resumption::disabled();
    config.alpn_protocols = vec![ALPN.to_vec()];
    Ok(config)
}

fn parts(material: &TlsMaterial) -> Result<(Arc<RootCertStore>, SingleCertAndKey), TlsError> {
    let parsed = material.parse()?;
    let key = material.check_key(&parsed)?;
    let mut roots = RootCertStore::empty();
    for authority in &parsed.ca {
        roots.add(authority.clone()).map_err(|error| unusable(material, &error))?;
    }
    Ok((Arc::new(roots), SingleCertAndKey::from(key)))
}

fn unusable(material: &TlsMaterial, error: &dyn std::fmt::Display) -> TlsError {
    TlsError::Authority { path: material.ca.path.clone(), why: error.to_string() }
}

/// Returns the identity that the other side has proved.
pub fn certified(connection: &CommonState) -> Result<Identity, End> {
    let leaf = connection.peer_certificates().and_then(<[_]>::first);
    let leaf = leaf.ok_or_else(|| End::Refused("it showed no certificate".to_owned()))?;
    identity::of_certificate(leaf)
        .map_err(|error| End::Refused(format!("its certificate cannot be used: {error}")))
}

/// Returns how long a connection lasts after a change of the authorities. Not all end at once: an observer
/// should keep its other connection meanwhile.
pub(super) fn time_to_renew() -> Span {
    Span::from_nanos(seed() % RENEWS_WITHIN.as_nanos())
}

/// The manual promises a minute. A member notices the change and the end only with its signs of life.
const RENEWS_WITHIN: Span = Span::from_secs(48);
const ALPN: &[u8] = b"boss-observer";
