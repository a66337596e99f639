//! Requests a new certificate, and puts the answer into the files of this node. The member that
//! holds the authority answers ([`super::signing`]). Requests are created and checked by the
//! executors. The electors, which use the network, only carry them.

use rcgen::CertificateParams;
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, UnixTime};
use serde::{Deserialize, Serialize};
use webpki::EndEntityCert;

use super::{TlsError, TlsMaterial, provider};

/// The body of a frame RENEW.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RenewalRequest {
    /// A certificate request (PKCS#10, DER) for a new key.
    pub request: Vec<u8>,
    /// The certificate in use (DER).
    pub certificate: Vec<u8>,
    /// The signature of the request by the key in use. Without it, an elector that was taken over
    /// could get certificates for other members.
    pub signature: Vec<u8>,
}

/// The body of a frame RENEWED: the certificate, or why it is refused.
pub type RenewalAnswer = Result<NewCertificate, String>;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewCertificate {
    /// In PEM form.
    pub certificate: String,
    /// How ca.crt changes, while the authority is replaced.
    pub authority: Option<AuthorityChange>,
}

/// A change of ca.crt.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuthorityChange {
    /// The certificate of an authority, in PEM form.
    pub certificate: String,
    /// Whether it replaces all others. Otherwise it is added.
    pub alone: bool,
    /// The signature of the other fields by an authority that the members trust.
    pub signature: Vec<u8>,
}

impl RenewalRequest {
    /// Returns the signed bytes. The context separates them from everything else that the key signs.
    pub(super) fn message(request: &[u8]) -> Vec<u8> {
        [b"boss renewal 1\0".as_slice(), request].concat()
    }
}

impl AuthorityChange {
    /// Returns the signed bytes.
    pub(super) fn message(certificate: &str, alone: bool) -> Vec<u8> {
        let how = [u8::from(alone)];
        [b"boss authority 1\0".as_slice(), &how, certificate.as_bytes()].concat()
    }
}

/// A private key whose certificate was requested, in PEM form.
pub struct NewKey(String);

impl TlsMaterial {
    /// Creates a key and the request for its certificate.
    pub fn request_renewal(&self) -> Result<(NewKey, RenewalRequest), RenewalError> {
        let parsed = self.parse()?;
        let in_use = self.check_key(&parsed)?;
        let key = ::authority::new_key()?;
        let request = CertificateParams::default().serialize_request(&key)?.der().to_vec();
        let schemes = provider().signature_verification_algorithms.supported_schemes();
        let signer = in_use.key.choose_scheme(&schemes).ok_or(RenewalError::Key)?;
        let signature =
            signer.sign(&RenewalRequest::message(&request)).map_err(|_| RenewalError::Key)?;
        let certificate = parsed.leaf().to_vec();
        Ok((NewKey(key.serialize_pem()), RenewalRequest { request, certificate, signature }))
    }

    /// Returns the files with the new key and certificate, after checking that this node can use
    /// them now.
    pub fn renewed(
        &self,
        key: &NewKey,
        new: &NewCertificate,
        (cluster, node): (&str, &str),
    ) -> Result<Self, RenewalError> {
        let mut files = self.clone();
        files.key.pem = key.0.clone().into_bytes();
        files.certificate.pem = new.certificate.clone().into_bytes();
        if let Some(change) = &new.authority {
            files.ca.pem = self.changed_authorities(change)?;
        }
        files.check(cluster, node, UnixTime::now())?;
        Ok(files)
    }

    /// Returns the new content of ca.crt, if an authority in the present one has signed the change.
    fn changed_authorities(&self, change: &AuthorityChange) -> Result<Vec<u8>, RenewalError> {
        let AuthorityChange { certificate: pem, alone, signature } = change;
        let known = self.parse()?.ca;
        let message = AuthorityChange::message(pem, *alone);
        if !known.iter().any(|authority| is_signed_by(authority, &message, signature)) {
            return Err(RenewalError::OtherAuthority);
        }
        // With a second one, a member would never trust the new authority alone.
        let mut all = CertificateDer::pem_slice_iter(pem.as_bytes());
        let (Some(Ok(new)), None) = (all.next(), all.next()) else {
            return Err(RenewalError::OtherAuthority);
        };
        match (*alone, known.contains(&new)) {
            (true, true) => Ok(pem.clone().into_bytes()),
            // Trust in the others ends only after the new one was trusted beside them.
            (true, false) => Err(RenewalError::OtherAuthority),
            (false, true) => Ok(self.ca.pem.clone()),
            // The file may not end with a newline.
            (false, false) => Ok([self.ca.pem.as_slice(), b"\n", pem.as_bytes()].concat()),
        }
    }
}

/// Returns whether the key of this certificate has signed the message.
pub(crate) fn is_signed_by(
    certificate: &CertificateDer<'_>,
    message: &[u8],
    signature: &[u8],
) -> bool {
    let Ok(signer) = EndEntityCert::try_from(certificate) else { return false };
    let algorithms = provider().signature_verification_algorithms.all;
    algorithms
        .iter()
        .any(|algorithm| signer.verify_signature(*algorithm, message, signature).is_ok())
}

#[derive(Debug, thiserror::Error)]
pub enum RenewalError {
    /// The files in use, or those with the new certificate, are not valid.
    #[error(transparent)]
    Tls(#[from] TlsError),
    #[error("a new key cannot be created: {0}")]
    Make(#[from] rcgen::Error),
    #[error(
        "the key in use cannot sign the request: create a new one with `bossctl ca renew NODE`"
    )]
    Key,
    #[error(
        "no authority in ca.crt has signed the change of ca.crt: replace the authority on this \
         server by hand (bossctl(8), AUTHORITY)"
    )]
    OtherAuthority,
}

#[cfg(test)]
mod tests;
