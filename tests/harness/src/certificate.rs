//! Certificates that `bossctl ca` would not issue: from a cluster's own authority, but expired or
//! not yet valid.

use std::fs;
use std::path::Path;
use std::time::{Duration, SystemTime};

use control::identity::Identity;
use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa,
    Issuer, KeyPair, KeyUsagePurpose, SanType, date_time_ymd,
};

/// Writes `node.crt` and `node.key` for a node of the cluster `test` into a directory. They are
/// valid from and to the given times, in seconds from now.
pub fn issue_between(authority: &Path, node: &str, from: i64, to: i64, into: &Path) {
    let read = |name: &str| fs::read_to_string(authority.join(name)).expect("made");
    let key = KeyPair::from_pem(&read("ca.key")).expect("a key");
    let issuer = Issuer::from_ca_cert_pem(&read("ca.crt"), key).expect("an authority");
    let identity = Identity::new("test", node).expect("a name");
    let mut params = valid_between(from, to);
    params.distinguished_name.push(DnType::CommonName, node);
    params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    params.extended_key_usages =
        vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
    params.subject_alt_names = vec![
        SanType::DnsName(identity.dns_name().try_into().expect("ASCII")),
        SanType::URI(identity.uri().try_into().expect("ASCII")),
    ];
    let own = KeyPair::generate().expect("a key");
    let certificate = params.signed_by(&own, &issuer).expect("a certificate");
    fs::write(into.join("node.crt"), certificate.pem()).expect("ours");
    fs::write(into.join("node.key"), own.serialize_pem()).expect("ours");
}

/// Returns a `ca.crt` for this authority of the cluster `test` that ends at another time, in seconds from
/// now.
pub fn authority_until(authority: &Path, to: i64) -> String {
    let key = fs::read_to_string(authority.join("ca.key")).expect("made");
    let mut params = valid_between(to.min(0) - 86_400, to);
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.distinguished_name = DistinguishedName::new();
    params.distinguished_name.push(DnType::OrganizationName, "boss authority");
    params.distinguished_name.push(DnType::CommonName, "test");
    params.self_signed(&KeyPair::from_pem(&key).expect("a key")).expect("a certificate").pem()
}

fn valid_between(from: i64, to: i64) -> CertificateParams {
    let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).expect("after 1970");
    let at = |offset: i64| {
        let seconds = now.as_secs().checked_add_signed(offset).expect("a date");
        date_time_ymd(1970, 1, 1) + Duration::from_secs(seconds)
    };
    let mut params = CertificateParams::default();
    (params.not_before, params.not_after) = (at(from), at(to));
    params
}
