//! Keys and certificates of this node: what the files contain, and whether this node can use them.
//! [`TlsError`] describes the problems.

use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use control::identity::Identity;
use rustls::sign::CertifiedKey;
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, PrivateKeyDer, UnixTime};
use serde::{Deserialize, Serialize};
use webpki::{EndEntityCert, KeyUsage};

pub use super::error::TlsError;
use super::identity::{self, AuthorityId};
use super::provider;

/// The most authorities in `ca.crt`: two while one replaces the other, and some that were not
/// removed.
pub const MOST_AUTHORITIES: usize = 4;

/// A PEM file and its path, for error messages.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TlsFile {
    pub path: PathBuf,
    pub pem: Vec<u8>,
}

impl fmt::Debug for TlsFile {
    /// Omits the bytes, because one of the files is the key.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("TlsFile").field(&self.path).finish()
    }
}

/// The three files under `/etc/boss/tls`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TlsMaterial {
    /// `ca.crt`: the cluster's authority, or both authorities during a change.
    pub ca: TlsFile,
    /// `node.crt`: this node's certificate, followed by intermediates.
    pub certificate: TlsFile,
    /// `node.key`: the private key.
    pub key: TlsFile,
}

impl TlsMaterial {
    /// Checks that this node can use the files now: they belong together, name this node and this
    /// cluster, and are valid at this time.
    pub fn check(&self, cluster: &str, node: &str, now: UnixTime) -> Result<CertFacts, TlsError> {
        let parsed = self.parse()?;
        let in_time = self.authorities_in_time(&parsed, now)?;
        check_dates(&self.certificate, parsed.leaf(), now)?;
        let facts = self.facts_of(&parsed, now);
        if !in_time.iter().any(|ca| issued(&parsed.chain, ca, now).is_ok()) {
            // The authority that issued it may be in the file but expired.
            for ca in &parsed.ca {
                if issued(&parsed.chain, ca, now).is_ok() {
                    self.check_authority(ca, now)?;
                }
            }
            return Err(self.chain_error(&parsed, in_time[0], now));
        }
        self.check_key(&parsed)?;
        let facts = facts?;
        let identity = &facts.identity;
        if identity.node() != node || identity.cluster() != cluster {
            return Err(TlsError::OtherName {
                path: self.certificate.path.clone(),
                found: identity.to_string(),
                expected: format!("node {node} of cluster {cluster}"),
                node: node.to_owned(),
            });
        }
        Ok(facts)
    }

    /// The certificates in ca.crt.
    pub fn authorities(&self) -> Result<Vec<CertificateDer<'static>>, TlsError> {
        Ok(self.parse()?.ca)
    }

    /// The facts in the certificate, even if it has expired.
    pub fn facts(&self, now: UnixTime) -> Result<CertFacts, TlsError> {
        self.facts_of(&self.parse()?, now)
    }

    /// A hint for files that do not match if one of them is a credential of the unit, because
    /// systemd loads a renewed credential only at the start. `end` is the expiry of the certificate
    /// in use, in seconds since 1970.
    pub fn needs_restart(&self, end: Option<i64>) -> Option<String> {
        let directory = std::env::var_os("CREDENTIALS_DIRECTORY")?;
        self.needs_restart_for(Path::new(&directory), end)
    }

    fn needs_restart_for(&self, credentials: &Path, end: Option<i64>) -> Option<String> {
        let files = [&self.ca, &self.certificate, &self.key];
        let credential = files.into_iter().find(|file| file.path.starts_with(credentials))?;
        let before = end.map_or_default(|end| format!(" before {}", date(end)));
        Some(format!(
            "{} is a credential of the unit, which systemd loads only at the start: after a \
             renewal, put the new file into it (`systemd-creds encrypt`, if it is encrypted), and \
             restart bossd{before}, when the certificate in use expires",
            credential.path.display()
        ))
    }

    fn facts_of(&self, parsed: &Parsed, now: UnixTime) -> Result<CertFacts, TlsError> {
        let leaf = parsed.leaf();
        let of_certificate =
            |source| TlsError::Name { path: self.certificate.path.clone(), source };
        let of_ca = |source| TlsError::Name { path: self.ca.path.clone(), source };
        let dates = dates(leaf).map_err(of_certificate)?;
        let of_issuer = parsed.ca.iter().find(|ca| issued(&parsed.chain, ca, now).is_ok());
        let of_issuer = of_issuer.unwrap_or(&parsed.ca[0]);
        let authority = self::dates(of_issuer).map_err(of_ca)?;
        let trusts: Result<_, _> = parsed.ca.iter().map(identity::authority_id).collect();
        Ok(CertFacts {
            identity: identity::of_certificate(leaf).map_err(of_certificate)?,
            not_before: dates.not_before,
            not_after: dates.not_after,
            authority_not_before: authority.not_before,
            authority_not_after: authority.not_after,
            fingerprint: identity::fingerprint(leaf),
            authorities: parsed.ca.iter().map(identity::fingerprint).collect(),
            issuer: identity::authority_id(of_issuer).map_err(of_ca)?,
            trusts: trusts.map_err(of_ca)?,
        })
    }

    pub(crate) fn parse(&self) -> Result<Parsed, TlsError> {
        let ca = certificates(&self.ca)?;
        if ca.len() > MOST_AUTHORITIES {
            let (path, count) = (self.ca.path.clone(), ca.len());
            return Err(TlsError::TooManyAuthorities { path, count });
        }
        let chain = certificates(&self.certificate)?;
        let key = PrivateKeyDer::from_pem_slice(&self.key.pem)
            .map_err(|_| TlsError::NoKey { path: self.key.path.clone() })?;
        Ok(Parsed { ca, chain, key })
    }

    /// The authorities that are valid now, at least one. If none exists, returns the error for
    /// the first.
    fn authorities_in_time<'p>(
        &self,
        parsed: &'p Parsed,
        now: UnixTime,
    ) -> Result<Vec<&'p CertificateDer<'static>>, TlsError> {
        let mut found = Vec::new();
        let mut first = None;
        for ca in &parsed.ca {
            match self.check_authority(ca, now) {
                Ok(()) => found.push(ca),
                Err(error) => first = first.or(Some(error)),
            }
        }
        match first {
            Some(error) if found.is_empty() => Err(error),
            _ => Ok(found),
        }
    }

    fn check_authority(&self, ca: &CertificateDer<'_>, now: UnixTime) -> Result<(), TlsError> {
        check_dates(&self.ca, ca, now).map_err(|error| match error {
            TlsError::Expired { path, on } => TlsError::AuthorityExpired { path, on },
            other => other,
        })
    }

    fn chain_error(
        &self,
        parsed: &Parsed,
        ca: &CertificateDer<'static>,
        now: UnixTime,
    ) -> TlsError {
        let why = match issued(&parsed.chain, ca, now) {
            Ok(()) => "no authority in it is valid now".to_owned(),
            // The operator has probably copied a wrong file.
            Err(webpki::Error::UnknownIssuer | webpki::Error::InvalidSignatureForPublicKey) => {
                "another authority issued it: copy ca.crt and node.crt from the same `bossctl ca \
                 issue`"
                    .to_owned()
            }
            Err(error) => format!("{error}; issue it with `bossctl ca issue NODE`"),
        };
        let (path, ca) = (self.certificate.path.clone(), self.ca.path.clone());
        TlsError::Chain { path, ca, why }
    }

    pub(crate) fn check_key(&self, parsed: &Parsed) -> Result<Arc<CertifiedKey>, TlsError> {
        let key = parsed.key.clone_key();
        CertifiedKey::from_der(parsed.chain.clone(), key, &provider()).map(Arc::new).map_err(
            |error| match error {
                rustls::Error::InconsistentKeys(_) => TlsError::OtherKey {
                    path: self.key.path.clone(),
                    certificate: self.certificate.path.clone(),
                },
                _ => TlsError::NoKey { path: self.key.path.clone() },
            },
        )
    }
}

/// Checks that `ca` issued `chain`, for use as server and client, at the time `at`.
pub(crate) fn issued(
    chain: &[CertificateDer<'_>],
    ca: &CertificateDer<'_>,
    at: UnixTime,
) -> Result<(), webpki::Error> {
    let (leaf, intermediates) = chain.split_first().ok_or(webpki::Error::UnknownIssuer)?;
    let anchor = webpki::anchor_from_trusted_cert(ca)?;
    let leaf = EndEntityCert::try_from(leaf)?;
    let (algorithms, anchors) =
        (provider().signature_verification_algorithms.all, std::slice::from_ref(&anchor));
    for usage in [KeyUsage::server_auth(), KeyUsage::client_auth()] {
        leaf.verify_for_usage(algorithms, anchors, intermediates, at, usage, None, None)?;
    }
    Ok(())
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CertFacts {
    /// The node that it names.
    pub identity: Identity,
    /// Start of validity, in seconds since 1970.
    pub not_before: i64,
    /// End of validity, in seconds since 1970.
    pub not_after: i64,
    /// Start of validity of the authority that issued it.
    pub authority_not_before: i64,
    /// End of validity of the authority that issued it.
    pub authority_not_after: i64,
    /// Its SHA-256, as `bossctl ca show` prints it.
    pub fingerprint: String,
    /// The fingerprints of the authorities in ca.crt.
    pub authorities: Vec<String>,
    /// The authority that issued it.
    pub issuer: AuthorityId,
    /// The authorities in ca.crt.
    pub trusts: Vec<AuthorityId>,
}

impl CertFacts {
    /// When it or its authority expires, whichever is first. The node cannot start afterwards.
    pub fn usable_until(&self) -> i64 {
        self.not_after.min(self.authority_not_after)
    }

    /// Whole days until then, negative afterwards.
    pub fn days_left(&self, now: UnixTime) -> i64 {
        days(self.usable_until(), seconds(now))
    }

    /// Whether its authority expires first, so that a renewal does not help.
    pub fn outlasts_authority(&self) -> bool {
        self.authority_not_after < self.not_after
    }
}

/// Whole days from `now` to `end`, both in seconds since 1970; negative afterwards.
pub fn days(end: i64, now: i64) -> i64 {
    end.saturating_sub(now).div_euclid(86_400)
}

/// The parsed files, not yet checked.
pub(crate) struct Parsed {
    /// Never empty.
    pub(crate) ca: Vec<CertificateDer<'static>>,
    /// Never empty.
    chain: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
}

impl Parsed {
    pub(super) fn leaf(&self) -> &CertificateDer<'static> {
        &self.chain[0]
    }
}

fn certificates(file: &TlsFile) -> Result<Vec<CertificateDer<'static>>, TlsError> {
    let none = || TlsError::NoCertificate { path: file.path.clone() };
    let found: Vec<_> =
        CertificateDer::pem_slice_iter(&file.pem).collect::<Result<_, _>>().map_err(|_| none())?;
    if found.is_empty() { Err(none()) } else { Ok(found) }
}

/// Checks the dates here, because webpki ignores those of an authority.
fn check_dates(
    file: &TlsFile,
    certificate: &CertificateDer<'_>,
    now: UnixTime,
) -> Result<(), TlsError> {
    let path = || file.path.clone();
    let Dates { not_before, not_after } =
        dates(certificate).map_err(|source| TlsError::Name { path: path(), source })?;
    if seconds(now) < not_before {
        return Err(TlsError::NotYetValid {
            path: path(),
            from: date(not_before),
            now: date(seconds(now)),
        });
    }
    if seconds(now) > not_after {
        return Err(TlsError::Expired { path: path(), on: date(not_after) });
    }
    Ok(())
}

pub(crate) struct Dates {
    pub(crate) not_before: i64,
    not_after: i64,
}

pub(crate) fn dates(certificate: &CertificateDer<'_>) -> Result<Dates, identity::IdentityError> {
    let parsed = identity::parse(certificate)?;
    let validity = parsed.validity();
    let (not_before, not_after) = (validity.not_before.timestamp(), validity.not_after.timestamp());
    Ok(Dates { not_before, not_after })
}

fn seconds(now: UnixTime) -> i64 {
    i64::try_from(now.as_secs()).unwrap_or(i64::MAX)
}

/// Formats seconds since 1970 as a date.
pub fn date(seconds: i64) -> String {
    jiff::Timestamp::from_second(seconds).map_or_else(|_| seconds.to_string(), |at| at.to_string())
}

#[cfg(test)]
mod tests;
