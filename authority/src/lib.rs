//! The certificate authority of a cluster: reads its directory, and issues certificates for nodes.
//! `bossctl ca` uses it on an operator's machine, and bossd on the member that has the directory,
//! for servers that join and for members that renew their certificates. Nothing here writes files.
#![forbid(unsafe_code)]

mod error;

use std::fs;
use std::net::IpAddr;
use std::path::Path;
use std::time::{Duration, SystemTime};

use control::identity::{Identity, NameOf, check_name};
use control::token::AuthorityId;
use rcgen::{
    CertificateParams, CertificateSigningRequestParams, DnType, ExtendedKeyUsagePurpose, Issuer,
    KeyPair, KeyUsagePurpose, PKCS_ECDSA_P256_SHA256, PublicKeyData, SanType, SerialNumber,
    SigningKey, SubjectPublicKeyInfo, date_time_ymd,
};
use x509_parser::pem::Pem;
use x509_parser::prelude::{FromDer, X509Certificate};

pub use error::AuthorityError;

/// Makes a key for a node or an authority. It is P-256, as in every release. The default of rcgen is P-384,
/// which makes each handshake slower.
pub fn new_key() -> Result<KeyPair, rcgen::Error> {
    KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256)
}

/// The authority, as read from its directory.
pub struct Authority {
    pub cluster: String,
    pub pem: String,
    pub id: AuthorityId,
    issuer: Issuer<'static, KeyPair>,
}

impl Authority {
    /// Opens the authority that signs with this directory.
    pub fn open(dir: &Path) -> Result<Self, AuthorityError> {
        Self::open_files(&dir.join(CA_CERTIFICATE), &dir.join(CA_KEY))
    }

    /// Opens the authority with this certificate and this key, which are in the same directory.
    pub fn open_files(certificate: &Path, key: &Path) -> Result<Self, AuthorityError> {
        let unusable = |path: &Path, why: &str| AuthorityError::Unusable {
            path: path.to_path_buf(),
            why: why.to_owned(),
        };
        let pem = read(certificate)?;
        let key_pair = KeyPair::from_pem(&read(key)?)
            .map_err(|_| unusable(key, "it contains no readable key"))?;
        let der = read_certificates(certificate)?.swap_remove(0);
        let parsed = parse(certificate, &der)?;
        if *parsed.public_key().subject_public_key.data != *key_pair.public_key_raw() {
            let name = certificate.file_name().unwrap_or_default().to_string_lossy();
            let why = format!("it does not match the {name} in the same directory");
            return Err(unusable(key, &why));
        }
        if parsed.validity().not_after.timestamp() < now() {
            return Err(unusable(
                certificate,
                "it has expired; create a new authority in another directory",
            ));
        }
        let cluster = cluster_of(&parsed)
            .ok_or_else(|| unusable(certificate, "it was not created by `bossctl ca init`"))?;
        let id = AuthorityId::of(parsed.public_key().raw);
        let issuer = Issuer::from_ca_cert_pem(&pem, key_pair)?;
        Ok(Self { cluster, pem, id, issuer })
    }

    /// Issues a certificate with a new key.
    pub fn issue(
        &self,
        identity: &Identity,
        addresses: &[String],
    ) -> Result<(rcgen::Certificate, KeyPair), AuthorityError> {
        let key = new_key()?;
        Ok((self.certify(identity, addresses, &key)?, key))
    }

    /// Issues a certificate for an existing key, which [`requested_key`] has returned, in PEM form.
    pub fn certify_key(
        &self,
        identity: &Identity,
        addresses: &[String],
        key: &[u8],
    ) -> Result<String, AuthorityError> {
        Ok(self.certify(identity, addresses, &SubjectPublicKeyInfo::from_der(key)?)?.pem())
    }

    /// The same in place of a certificate that is valid from `begin`, in seconds since 1970. The new one
    /// begins no later, so that it stays valid when a clock that is ahead is set back.
    pub fn renew_key(
        &self,
        identity: &Identity,
        addresses: &[String],
        key: &[u8],
        begin: i64,
    ) -> Result<String, AuthorityError> {
        let params = dated_from(begin.min(now() - CLOCK_SKEW), NODE_YEARS);
        Ok(self.complete(params, identity, addresses, &SubjectPublicKeyInfo::from_der(key)?)?.pem())
    }

    /// Issues a certificate for an existing key.
    pub fn certify(
        &self,
        identity: &Identity,
        addresses: &[String],
        key: &impl PublicKeyData,
    ) -> Result<rcgen::Certificate, AuthorityError> {
        self.complete(dated(NODE_YEARS), identity, addresses, key)
    }

    /// Adds the names and the uses of a node to the dates, and signs them.
    fn complete(
        &self,
        mut params: CertificateParams,
        identity: &Identity,
        addresses: &[String],
        key: &impl PublicKeyData,
    ) -> Result<rcgen::Certificate, AuthorityError> {
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        // Each node is both a client and a server.
        params.extended_key_usages =
            vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
        params.use_authority_key_identifier_extension = true;
        params.distinguished_name.push(DnType::OrganizationName, NODE_ORGANISATION);
        params.distinguished_name.push(DnType::OrganizationalUnitName, identity.cluster());
        params.distinguished_name.push(DnType::CommonName, identity.node());
        params.subject_alt_names = vec![
            SanType::DnsName(identity.dns_name().try_into()?),
            SanType::URI(identity.uri().try_into()?),
        ];
        for address in addresses {
            params.subject_alt_names.push(further_name(address)?);
        }
        Ok(params.signed_by(key, &self.issuer)?)
    }

    /// Signs a message with the key of the authority. The message must begin with a context that
    /// separates it from everything else that this key signs.
    pub fn sign(&self, message: &[u8]) -> Result<Vec<u8>, AuthorityError> {
        Ok(self.issuer.key().sign(message)?)
    }
}

/// Returns the public key of a certificate request (PKCS#10, DER), as `SubjectPublicKeyInfo`. The
/// signature of the request proves that its sender has the private key. All other content is
/// ignored.
pub fn requested_key(request: &[u8]) -> Result<Vec<u8>, AuthorityError> {
    let request = CertificateSigningRequestParams::from_der(&request.into())?;
    Ok(request.public_key.subject_public_key_info())
}

fn further_name(address: &str) -> Result<SanType, AuthorityError> {
    if let Ok(ip) = address.parse::<IpAddr>() {
        return Ok(SanType::IpAddress(ip));
    }
    let is_host = !address.is_empty()
        && address.len() <= MAX_HOST
        && address.bytes().all(|b| b.is_ascii_alphanumeric() || matches!(b, b'-' | b'.'));
    if !is_host {
        return Err(AuthorityError::Address { address: address.to_owned() });
    }
    Ok(SanType::DnsName(address.try_into()?))
}

/// Sets the validity and a random serial number. By default, rcgen uses a validity from 1975 to
/// 4096 and derives the serial number from the key, so a renewed certificate would have the same
/// number as the old one.
pub fn dated(years: u64) -> CertificateParams {
    dated_from(now() - CLOCK_SKEW, years)
}

fn dated_from(begin: i64, years: u64) -> CertificateParams {
    let at = |seconds: i64| {
        date_time_ymd(1970, 1, 1) + Duration::from_secs(u64::try_from(seconds).unwrap_or(0))
    };
    let mut params = CertificateParams::default();
    params.distinguished_name = rcgen::DistinguishedName::new();
    params.serial_number = Some(SerialNumber::from_slice(&uuid::Uuid::new_v4().into_bytes()));
    params.not_before = at(begin);
    params.not_after = at(now()) + Duration::from_secs(years * YEAR);
    params
}

/// Returns the cluster of an authority that `bossctl ca init` has created.
pub fn cluster_of(certificate: &X509Certificate<'_>) -> Option<String> {
    let subject = certificate.subject();
    let ours = subject.iter_organization().any(|it| it.as_str() == Ok(CA_ORGANISATION));
    let name = subject.iter_common_name().next()?.as_str().ok()?;
    (ours && certificate.is_ca() && check_name(NameOf::Cluster, name).is_ok())
        .then(|| name.to_owned())
}

pub fn read(path: &Path) -> Result<String, AuthorityError> {
    fs::read_to_string(path)
        .map_err(|source| AuthorityError::Read { path: path.to_path_buf(), source })
}

/// Returns at least one certificate.
pub fn read_certificates(path: &Path) -> Result<Vec<Vec<u8>>, AuthorityError> {
    let found = certificates_in(&read(path)?);
    if found.is_empty() {
        return Err(AuthorityError::NoCertificate { path: path.to_path_buf() });
    }
    Ok(found)
}

/// Returns the certificates of a text in PEM form.
pub fn certificates_in(text: &str) -> Vec<Vec<u8>> {
    Pem::iter_from_buffer(text.as_bytes())
        .filter_map(Result::ok)
        .filter(|pem| pem.label == "CERTIFICATE")
        .map(|pem| pem.contents)
        .collect()
}

pub fn parse<'a>(path: &Path, der: &'a [u8]) -> Result<X509Certificate<'a>, AuthorityError> {
    X509Certificate::from_der(der)
        .map(|(_, parsed)| parsed)
        .map_err(|_| AuthorityError::NoCertificate { path: path.to_path_buf() })
}

/// The time on this host's clock, in seconds since 1970.
pub fn now() -> i64 {
    let since = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    i64::try_from(since.as_secs()).unwrap_or(i64::MAX)
}

/// The validity of a node's certificate: long enough to make renewals rare, short enough to limit
/// the use of a stolen key.
pub const NODE_YEARS: u64 = 2;
/// Certificates are valid from this many seconds in the past, for nodes with slow clocks.
pub const CLOCK_SKEW: i64 = 10 * 60;
/// In seconds.
pub const YEAR: u64 = 365 * 86_400;
const MAX_HOST: usize = 253;
/// The certificate of the authority that signs, and its key.
pub const CA_CERTIFICATE: &str = "ca.crt";
pub const CA_KEY: &str = "ca.key";
/// The authority that will replace it. A replacement begins when this certificate exists.
pub const NEXT_CERTIFICATE: &str = "ca.next.crt";
pub const NEXT_KEY: &str = "ca.next.key";
/// The authority that was replaced, while members still have certificates from it.
pub const PREVIOUS_CERTIFICATE: &str = "ca.previous.crt";
pub const PREVIOUS_KEY: &str = "ca.previous.key";
/// The same, while members still trust it.
pub const RETIRED_CERTIFICATE: &str = "ca.retired.crt";
/// The organisation that identifies our authorities. The common name is the name of the cluster.
pub const CA_ORGANISATION: &str = "boss authority";
const NODE_ORGANISATION: &str = "boss";
