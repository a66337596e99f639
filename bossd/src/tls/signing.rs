//! Signs certificates for members, with the authority in a directory of this server (`[tls]
//! authority`). The executor of that server calls this.

use std::fs;
use std::io;
use std::net::IpAddr;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::slice;
use std::time::Duration;

use authority::{Authority, AuthorityError, CA_CERTIFICATE, CA_KEY};
use control::identity::{Identity, NameError};
use rustls_pki_types::{CertificateDer, UnixTime};
use x509_parser::prelude::GeneralName;

use super::identity::{self, IdentityError};
use super::material::{dates, issued};
use super::renewal::{NewCertificate, RenewalRequest, is_signed_by};
use super::{TlsError, TlsMaterial, replacing};

/// Issues a certificate for the member that has signed the request with its present certificate. The
/// connection has proved that it is `node`. The new certificate has the same names. `in_use` are the
/// files of this server.
pub fn sign(
    directory: &Path,
    asked: &RenewalRequest,
    (cluster, node): (&str, &str),
    in_use: &TlsMaterial,
) -> Result<NewCertificate, SigningError> {
    let identity = &Identity::new(cluster, node)?;
    let present = CertificateDer::from(asked.certificate.as_slice());
    prove(asked, &present, identity, &in_use.authorities()?)?;
    let signer = open(directory)?;
    let key = authority::requested_key(&asked.request)?;
    let (names, begin) = (further_names(&present, identity)?, dates(&present)?.not_before);
    let certificate = signer.renew_key(identity, &names, &key, begin)?;
    Ok(NewCertificate { certificate, authority: replacing::change(directory, &signer)? })
}

/// Checks that the member itself has made the request. The elector of this server names the
/// member, but it uses the network, and must not get certificates for other members.
fn prove(
    asked: &RenewalRequest,
    present: &CertificateDer<'_>,
    identity: &Identity,
    trusted: &[CertificateDer<'_>],
) -> Result<(), SigningError> {
    let shown = identity::of_certificate(present)?;
    if shown != *identity {
        return Err(SigningError::OtherName { shown, asks: identity.clone() });
    }
    // It may have expired since, because that does not end a connection.
    let begin = u64::try_from(dates(present)?.not_before).unwrap_or(0);
    let at = UnixTime::since_unix_epoch(Duration::from_secs(begin));
    let is_ours = |ca: &CertificateDer<'_>| issued(slice::from_ref(present), ca, at).is_ok();
    let message = RenewalRequest::message(&asked.request);
    if trusted.iter().any(is_ours) && is_signed_by(present, &message, &asked.signature) {
        Ok(())
    } else {
        Err(SigningError::Unproved { asks: identity.clone() })
    }
}

/// Opens the authority that signs with this directory.
pub(super) fn open(directory: &Path) -> Result<Authority, SigningError> {
    open_files(directory, CA_CERTIFICATE, CA_KEY)
}

/// Opens the authority with these files. Only the user of this process may be able to read its key.
pub(super) fn open_files(
    directory: &Path,
    certificate: &str,
    key: &str,
) -> Result<Authority, SigningError> {
    let key = directory.join(key);
    let authority = Authority::open_files(&directory.join(certificate), &key)?;
    let found = fs::metadata(&key).map_err(SigningError::io(&key))?;
    if found.mode() & 0o077 != 0 || found.uid() != nix::unistd::geteuid().as_raw() {
        let why = "only root may be able to read this key, because any machine that has it can \
                   join the cluster: run chown root and chmod 600 on it, and replace the authority \
                   if anyone may have read it";
        return Err(SigningError::Unusable { path: key, why });
    }
    Ok(authority)
}

/// Returns the addresses and host names that the operator has added to a certificate.
fn further_names(
    certificate: &CertificateDer<'_>,
    identity: &Identity,
) -> Result<Vec<String>, SigningError> {
    let parsed = identity::parse(certificate)?;
    let own = identity.dns_name();
    let names = parsed.subject_alternative_name().ok().flatten();
    let names = names.iter().flat_map(|names| &names.value.general_names);
    let further = names.filter_map(|name| match name {
        GeneralName::DNSName(dns) if *dns != own => Some((*dns).to_owned()),
        GeneralName::IPAddress(bytes) => address(bytes).map(|ip| ip.to_string()),
        _ => None,
    });
    Ok(further.collect())
}

fn address(bytes: &[u8]) -> Option<IpAddr> {
    let v4 = <[u8; 4]>::try_from(bytes).map(IpAddr::from);
    v4.or_else(|_| <[u8; 16]>::try_from(bytes).map(IpAddr::from)).ok()
}

/// Why a certificate is not signed. The member that asked shows the text, too.
#[derive(Debug, thiserror::Error)]
pub enum SigningError {
    #[error("{}: {source}", path.display())]
    Io { path: PathBuf, source: io::Error },
    /// The directory does not contain a usable authority.
    #[error("{}: {why}", path.display())]
    Unusable { path: PathBuf, why: &'static str },
    /// The authority that is to replace the present one could not sign.
    #[error(
        "the new authority cannot be used, so the old one stays: {0}. Correct that, or remove \
         ca.next.crt and ca.next.key and run `bossctl ca replace` again"
    )]
    Next(Box<SigningError>),
    /// The members would refuse certificates of this authority.
    #[error(
        "{}: ca.crt of this server does not contain this authority, so the members would refuse its \
         certificates: copy the present authority of the cluster there (bossctl(8), AUTHORITY)",
        path.display()
    )]
    NotTrusted { path: PathBuf },
    #[error("the certificate in use is for {shown}, but the request is from {asks}")]
    OtherName { shown: Identity, asks: Identity },
    #[error("the request is not signed with a certificate of {asks} from the cluster's authority")]
    Unproved { asks: Identity },
    #[error("the certificate in use: {0}")]
    Names(#[from] IdentityError),
    #[error(transparent)]
    Name(#[from] NameError),
    /// The files of this server are not valid.
    #[error(transparent)]
    Tls(#[from] TlsError),
    #[error(transparent)]
    Authority(#[from] AuthorityError),
}

impl SigningError {
    pub(super) fn io(path: &Path) -> impl FnOnce(io::Error) -> Self {
        let path = path.to_owned();
        move |source| Self::Io { path, source }
    }
}

#[cfg(test)]
mod tests;
