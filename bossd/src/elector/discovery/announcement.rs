//! An announcement: a datagram that tells where a server can be reached, signed with the key of its
//! certificate. Any host can send one, so nothing in it counts before [`ReceivedAnnouncement::check`].

use std::net::SocketAddr;

use control::identity::Identity;
use election::Extensions;
use rustls::SignatureScheme;
use rustls::sign::CertifiedKey;
use rustls_pki_types::{CertificateDer, UnixTime};
use serde::{Deserialize, Serialize};
use webpki::EndEntityCert;

use crate::state::extensions::{decode, encode, from_bytes, to_bytes};
use crate::tls::{identity, material, provider};

/// Passes on every path without fragments, like the packets of QUIC.
pub(super) const LONGEST: usize = 1_200;

/// What a server says about itself. Its name is in its certificate. Later fields are extensions.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Announcement {
    /// The latest ids by which the sender knows its cluster, at most [`MOST_IDS`].
    pub(super) cluster_ids: Vec<u128>,
    pub(super) address: SocketAddr,
    /// The sender's wall clock, in milliseconds since 1970.
    pub(super) sent_ms: u64,
    pub(super) version: String,
    /// The sender has never had a cluster state, and has no vote in its own file.
    pub(super) can_join: bool,
}

/// The datagram after [`HEAD`].
#[derive(Debug, Serialize, Deserialize)]
struct Signed {
    /// The encoded [`Announcement`].
    content: Vec<u8>,
    /// The sender's certificate, followed by intermediates.
    chain: Vec<Vec<u8>>,
    /// The number of the signature's [`SignatureScheme`].
    scheme: u16,
    signature: Vec<u8>,
}

/// An announcement from the network.
#[derive(Debug)]
pub(super) struct ReceivedAnnouncement {
    pub(super) announcement: Announcement,
    /// The node that the certificate names. It is only a claim until the certificate is checked.
    pub(super) sender: Identity,
    signed: Signed,
}

impl Announcement {
    /// Signs the announcement and adds the certificate chain. Fails if the key cannot sign it, or
    /// if the datagram would be too long.
    pub(super) fn to_datagram(&self, key: &CertifiedKey) -> Result<Vec<u8>, String> {
        let content = encode(self, &Extensions::new());
        let signer = key.key.choose_scheme(SCHEMES);
        let signer = signer.ok_or("announcements cannot be signed with this kind of key")?;
        let signature = signer.sign(&to_be_signed(&content)).map_err(|error| error.to_string())?;
        let chain = key.cert.iter().map(|certificate| certificate.to_vec()).collect();
        let scheme = signer.scheme().into();
        let datagram = [HEAD, &to_bytes(&Signed { content, chain, scheme, signature })].concat();
        if datagram.len() > LONGEST {
            return Err(format!(
                "the certificate of this server is too long for an announcement, which would have \
                 {} bytes instead of {LONGEST}: issue one with `bossctl ca issue`, or use only dns",
                datagram.len()
            ));
        }
        Ok(datagram)
    }
}

impl ReceivedAnnouncement {
    /// Returns `None` if the datagram is not an announcement that this version can read.
    pub(super) fn parse(datagram: &[u8]) -> Option<Self> {
        let signed = datagram.strip_prefix(HEAD).filter(|_| datagram.len() <= LONGEST)?;
        let signed: Signed = from_bytes(signed).ok()?;
        let (announcement, _) = decode::<Announcement>(&signed.content).ok()?;
        let leaf = CertificateDer::from_slice(signed.chain.first()?);
        let sender = identity::of_certificate(&leaf).ok()?;
        Some(Self { announcement, sender, signed })
    }

    /// Checks that one of the authorities has issued the certificate, that it is valid now, and
    /// that its key has signed the announcement.
    pub(super) fn check(
        &self,
        authorities: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<(), String> {
        let chain: Vec<_> =
            self.signed.chain.iter().map(|it| CertificateDer::from_slice(it)).collect();
        let mut why = webpki::Error::UnknownIssuer;
        for authority in authorities {
            match material::issued(&chain, authority, now) {
                Ok(()) if self.signed.is_signed_by(&chain[0]) => return Ok(()),
                Ok(()) => return Err("its signature is invalid".to_owned()),
                Err(webpki::Error::UnknownIssuer) => {}
                Err(error) => why = error,
            }
        }
        Err(certificate_trouble(&why))
    }
}

impl Signed {
    /// Returns whether the key of this certificate has signed the content.
    fn is_signed_by(&self, certificate: &CertificateDer<'_>) -> bool {
        let Ok(certificate) = EndEntityCert::try_from(certificate) else { return false };
        let scheme = SignatureScheme::from(self.scheme);
        let known = provider().signature_verification_algorithms.mapping;
        let message = to_be_signed(&self.content);
        known
            .iter()
            .filter(|(known, _)| *known == scheme && SCHEMES.contains(known))
            .flat_map(|(_, algorithms)| algorithms.iter())
            .any(|algorithm| {
                certificate.verify_signature(*algorithm, &message, &self.signature).is_ok()
            })
    }
}

fn certificate_trouble(error: &webpki::Error) -> String {
    match error {
        webpki::Error::CertExpired { .. } => "its certificate has expired".to_owned(),
        webpki::Error::CertNotValidYet { .. } => {
            "its certificate is not valid yet: check the clocks \
                                                  of both servers (timedatectl)"
                .to_owned()
        }
        webpki::Error::UnknownIssuer | webpki::Error::InvalidSignatureForPublicKey => {
            "another authority issued its certificate".to_owned()
        }
        error => format!("its certificate cannot be used: {error}"),
    }
}

/// Returns the message for the signature. The prefix makes sure that the signature is useless for
/// anything else that the key signs.
fn to_be_signed(content: &[u8]) -> Vec<u8> {
    [SIGNED_FOR, content].concat()
}

/// Begins each announcement. Another format gets another number.
const HEAD: &[u8] = b"boss\x01";
const SIGNED_FOR: &[u8] = b"boss announcement 1\0";
/// The number of ids that fit, beside the longest names.
pub(super) const MOST_IDS: usize = 3;
/// One for each kind of key that a certificate can have.
const SCHEMES: &[SignatureScheme] = &[
    SignatureScheme::ECDSA_NISTP256_SHA256,
    SignatureScheme::ECDSA_NISTP384_SHA384,
    SignatureScheme::ED25519,
    SignatureScheme::RSA_PSS_SHA256,
];

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use crate::tls::TlsMaterial;
    use crate::tls::authority::{Authority, HOUR};

    pub(in crate::elector::discovery) fn announcement() -> Announcement {
        Announcement {
            cluster_ids: vec![7, u128::MAX, u128::MAX],
            address: "192.0.2.1:26770".parse().expect("an address"),
            sent_ms: 1_800_000_000_000,
            version: "0.1.0".to_owned(),
            can_join: false,
        }
    }

    pub(in crate::elector::discovery) fn datagram(
        announcement: &Announcement,
        tls: &TlsMaterial,
    ) -> Vec<u8> {
        let key = tls.check_key(&tls.parse().expect("readable")).expect("a pair");
        announcement.to_datagram(&key).expect("short enough")
    }

    #[test]
    fn an_announcement_of_a_server_of_the_cluster_is_accepted_unchanged() {
        let authority = Authority::new();
        let datagram = datagram(&announcement(), &authority.issue("web", "alpha"));
        let received = ReceivedAnnouncement::parse(&datagram).expect("readable");
        assert_eq!(received.announcement, announcement());
        assert_eq!(received.sender.node(), "alpha");
        let other = Authority::new().certificate();
        let authorities = [other.clone(), authority.certificate()];
        assert_eq!(received.check(&authorities, UnixTime::now()), Ok(()));
        let refusal = received.check(&[other], UnixTime::now()).expect_err("a stranger");
        assert!(refusal.contains("another authority"), "{refusal}");
    }

    #[test]
    fn an_announcement_with_the_longest_names_fits_into_a_datagram() {
        let name = "n".repeat(63);
        let tls = Authority::new().issue(&name, &name);
        let length = datagram(&announcement(), &tls).len();
        // The certificates of `bossctl ca issue` contain the name of the cluster twice more.
        assert!(length + 2 * 80 <= LONGEST, "{length}");
    }

    #[test]
    fn a_certificate_that_is_not_valid_now_proves_nothing() {
        let authority = Authority::new();
        for (from, to, why) in [(-HOUR, -10, "has expired"), (60, HOUR, "clocks of both servers")] {
            let tls = authority.issue_between("web", "alpha", from, to);
            let received =
                ReceivedAnnouncement::parse(&datagram(&announcement(), &tls)).expect("readable");
            let refusal = received.check(&[authority.certificate()], UnixTime::now());
            assert!(refusal.clone().is_err_and(|refusal| refusal.contains(why)), "{refusal:?}");
        }
    }

    #[test]
    fn no_changed_byte_is_accepted_and_none_does_harm() {
        let authority = Authority::new();
        let authorities = [authority.certificate()];
        let whole = datagram(&announcement(), &authority.issue("web", "alpha"));
        for at in 0..whole.len() {
            let mut changed = whole.clone();
            changed[at] ^= 1;
            let accepted = ReceivedAnnouncement::parse(&changed)
                .filter(|received| received.check(&authorities, UnixTime::now()).is_ok());
            assert!(accepted.is_none(), "byte {at}: {accepted:?}");
            assert!(ReceivedAnnouncement::parse(&whole[..at]).is_none(), "{at} bytes");
        }
        assert!(
            ReceivedAnnouncement::parse(&[whole, vec![0; LONGEST]].concat()).is_none(),
            "too long"
        );
    }
}
