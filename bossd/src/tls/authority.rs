//! A certificate authority for tests.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::time::{Duration, SystemTime};

use control::identity::Identity;
use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, DnType, ExtendedKeyUsagePurpose, IsCa,
    KeyPair, KeyUsagePurpose, SanType, SigningKey, date_time_ymd,
};
use rustls_pki_types::CertificateDer;

use super::{TlsFile, TlsMaterial};

pub(crate) struct Authority(CertifiedIssuer<'static, KeyPair>);

impl Authority {
    pub(crate) fn new() -> Self {
        Self::beginning(-HOUR)
    }

    /// Valid from `from`, in seconds relative to now.
    pub(crate) fn beginning(from: i64) -> Self {
        let mut params = params(from, 24 * HOUR);
        params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign];
        params.distinguished_name.push(DnType::OrganizationName, ::authority::CA_ORGANISATION);
        params.distinguished_name.push(DnType::CommonName, "web");
        let key = ::authority::new_key().expect("a key");
        Self(CertifiedIssuer::self_signed(params, key).expect("an authority"))
    }

    /// Returns the files of a node whose certificate is from an intermediate authority, and older than
    /// the certificate of that authority.
    pub(crate) fn issue_by_renewed_intermediate(cluster: &str, node: &str) -> TlsMaterial {
        let authority = |from, name: &str| {
            let mut params = params(from, 24 * HOUR);
            params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
            params.distinguished_name.push(DnType::CommonName, name);
            params
        };
        let key = || ::authority::new_key().expect("a key");
        let root = CertifiedIssuer::self_signed(authority(-HOUR, "root"), key()).expect("a root");
        let middle = CertifiedIssuer::signed_by(authority(-HOUR / 2, "middle"), key(), &root);
        let middle = Self(middle.expect("an authority"));
        let mut files = middle.issue(cluster, node);
        files.certificate.pem.extend(middle.pem());
        files.ca.pem = root.pem().into_bytes();
        files
    }

    pub(crate) fn certificate(&self) -> CertificateDer<'static> {
        self.0.der().clone()
    }

    pub(crate) fn pem(&self) -> Vec<u8> {
        self.0.pem().into_bytes()
    }

    pub(crate) fn sign(&self, message: &[u8]) -> Vec<u8> {
        self.0.key().sign(message).expect("a signature")
    }

    /// Writes it to a directory, as `bossctl ca init` does.
    pub(crate) fn save(&self, directory: &Path) {
        fs::write(directory.join("ca.crt"), self.pem()).expect("a directory of the test");
        let key = directory.join("ca.key");
        fs::write(&key, self.0.key().serialize_pem()).expect("a directory of the test");
        fs::set_permissions(&key, fs::Permissions::from_mode(0o600)).expect("ours");
    }

    pub(crate) fn issue(&self, cluster: &str, node: &str) -> TlsMaterial {
        self.issue_between(cluster, node, -HOUR, HOUR)
    }

    /// Valid from `from` to `to`, in seconds relative to now.
    pub(crate) fn issue_between(
        &self,
        cluster: &str,
        node: &str,
        from: i64,
        to: i64,
    ) -> TlsMaterial {
        let name = Identity::new(cluster, node).expect("valid names");
        let mut params = params(from, to);
        params.distinguished_name.push(DnType::CommonName, node);
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages =
            vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
        params.subject_alt_names = vec![
            SanType::DnsName(name.dns_name().try_into().expect("ASCII")),
            SanType::URI(name.uri().try_into().expect("ASCII")),
        ];
        let key = ::authority::new_key().expect("a key");
        let certificate = params.signed_by(&key, &self.0).expect("a certificate");
        TlsMaterial {
            ca: file("ca.crt", self.pem()),
            certificate: file("node.crt", certificate.pem().into_bytes()),
            key: file("node.key", key.serialize_pem().into_bytes()),
        }
    }
}

fn params(from: i64, to: i64) -> CertificateParams {
    let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).expect("after 1970");
    let at = |offset: i64| {
        let seconds = now.as_secs().checked_add_signed(offset).expect("a date");
        date_time_ymd(1970, 1, 1) + Duration::from_secs(seconds)
    };
    let mut params = CertificateParams::default();
    (params.not_before, params.not_after) = (at(from), at(to));
    params
}

fn file(name: &str, pem: Vec<u8>) -> TlsFile {
    TlsFile { path: name.into(), pem }
}

pub(crate) const HOUR: i64 = 3_600;
