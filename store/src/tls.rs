//! The encryption of the connections to a store: the certificate of this client if it has one, and the
//! remedies if the two sides do not agree.

use std::io;
use std::sync::Arc;

use rustls::crypto::CryptoProvider;
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{AlertDescription, CertificateError, ClientConfig};
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use tokio_rustls::TlsConnector;
use x509_parser::parse_x509_certificate;

use crate::{Authorities, Expiry};

/// How to encrypt, and the name that the certificate must have.
#[derive(Clone)]
pub(crate) struct Tls {
    pub(crate) connector: TlsConnector,
    pub(crate) name: ServerName<'static>,
    has_certificate: bool,
}

/// The certificate that this client shows, with its key.
#[derive(Clone)]
pub(crate) struct ClientCertificate {
    key: Arc<CertifiedKey>,
    pub(crate) expiry: Option<Expiry>,
}

impl ClientCertificate {
    /// Reads the certificate, those of the authorities above it, and the key. No error shows the key.
    pub(crate) fn parse(pem: &str) -> Result<Self, String> {
        let is_encrypted = |line: &str| line.contains("ENCRYPTED") && line.contains([' ', ',']);
        if pem.lines().any(is_encrypted) {
            return Err("the key has a passphrase: remove it with `openssl pkey`".to_owned());
        }
        let damaged = |_| "the client certificate or its key is damaged: copy both again";
        let chain = CertificateDer::pem_slice_iter(pem.as_bytes()).collect::<Result<Vec<_>, _>>();
        let keys = PrivateKeyDer::pem_slice_iter(pem.as_bytes()).collect::<Result<Vec<_>, _>>();
        let (chain, mut keys) = (chain.map_err(damaged)?, keys.map_err(damaged)?);
        let own = chain.first().ok_or("the key has no client certificate beside it: add that")?;
        let key = keys.pop().ok_or("the client certificate has no key beside it: add that")?;
        if !keys.is_empty() {
            return Err("there are two keys: remove the old key and its certificates".to_owned());
        }
        let expiry = parse_x509_certificate(own).ok().and_then(|(_, own)| {
            let validity = own.validity();
            Expiry::of_certificate(validity.not_before.timestamp(), validity.not_after.timestamp())
        });
        match CertifiedKey::from_der(chain, key, &provider()) {
            Ok(certified) => Ok(Self { key: Arc::new(certified), expiry }),
            Err(rustls::Error::InconsistentKeys(_)) => {
                Err("the key is not that of the first certificate: put the client certificate \
                     before those of its authorities"
                    .to_owned())
            }
            Err(error) => Err(format!(
                "the client certificate cannot be used ({error}): it needs X.509 version 3, and a key \
                 of RSA with 2048 bits or more, P-256, P-384 or Ed25519"
            )),
        }
    }
}

#[expect(deprecated, reason = "ring is the only crypto provider")]
fn provider() -> CryptoProvider {
    rustls::crypto::ring::default_provider()
}

impl Tls {
    pub(crate) fn new(
        name: &str,
        authorities: &Authorities,
        own: Option<ClientCertificate>,
    ) -> Result<Self, String> {
        let config = ClientConfig::builder_with_provider(Arc::new(provider()))
            .with_protocol_versions(&[&rustls::version::TLS13, &rustls::version::TLS12])
            .map_err(|error| error.to_string())?
            .with_root_certificates(authorities.roots());
        let has_certificate = own.is_some();
        let mut config = match own {
            Some(own) => {
                config.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(own.key)))
            }
            None => config.with_no_client_auth(),
        };
        config.alpn_protocols = vec![b"http/1.1".to_vec()];
        let name = ServerName::try_from(name.to_owned())
            .map_err(|_| format!("{name} cannot be the name in a certificate"))?;
        Ok(Self { connector: TlsConnector::from(Arc::new(config)), name, has_certificate })
    }

    /// Returns the cause and the remedy if one side has refused the other. With TLS 1.3, a store refuses
    /// a client only after the handshake, in place of its first answer.
    pub(crate) fn refusal(&self, host: &str, error: &io::Error) -> Option<String> {
        use AlertDescription as Alert;
        Some(match error.get_ref()?.downcast_ref()? {
            rustls::Error::InvalidCertificate(why) => distrust(host, why, error),
            rustls::Error::AlertReceived(Alert::ProtocolVersion) => {
                format!("{host} supports neither TLS 1.2 nor 1.3: enable one there")
            }
            rustls::Error::AlertReceived(
                alert @ (Alert::BadCertificate
                | Alert::CertificateRequired
                | Alert::CertificateExpired
                | Alert::CertificateRevoked
                | Alert::CertificateUnknown
                | Alert::UnknownCA
                | Alert::UnsupportedCertificate),
            ) => {
                if self.has_certificate {
                    format!(
                        "{host} refuses the client certificate in the credentials ({alert:?}): is it \
                         still valid, for a client, and of an authority that the store trusts? {RELOAD}"
                    )
                } else {
                    format!(
                        "{host} asks for a client certificate: add one, with its key, to the file of \
                         [store] credentials. {RELOAD}"
                    )
                }
            }
            _ => return None,
        })
    }
}

/// bossd reads the files only at its start and at a reload, so the file on the disk may be right.
pub const RELOAD: &str = "A changed file needs `bossctl reload`, a systemd credential a restart";

fn distrust(host: &str, why: &CertificateError, error: &io::Error) -> String {
    match why {
        CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. } => {
            format!(
                "the certificate of {host} is for another name ({error}): use a name in the address \
                 that the certificate has"
            )
        }
        CertificateError::Expired | CertificateError::ExpiredContext { .. } => format!(
            "the certificate of {host} has expired: renew it there, and see that the clock of this \
             server is right"
        ),
        CertificateError::Other(why) if why.to_string().contains("CaUsedAsEndEntity") => format!(
            "{host} shows the certificate of an authority as its own: give it one with \
             basicConstraints CA:FALSE"
        ),
        _ => format!(
            "the certificate of {host} cannot be verified ({error}): name the certificate of its \
             authority in [store] ca (or --ca of a check), and see that the clock of this server is \
             right. {RELOAD}"
        ),
    }
}
