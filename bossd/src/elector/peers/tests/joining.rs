//! New servers connect with the key of a token, over real TLS on the loopback interface. The
//! executor and the leader are functions here.

use std::sync::{Arc, Mutex};

use control::interface::{Done, Refusal, RefusalKind};
use control::joining::{
    JOIN, JOIN_PROTOCOL, JOINED, JoinReply, JoinRequest, Joined, TOKEN_REFUSED,
};
use control::model::Kind;
use control::token::{AuthorityId, Secret, Token};
use quinn::Endpoint;
use quinn::crypto::rustls::QuicClientConfig;
use rcgen::{CertificateParams, KeyPair, PKCS_ED25519};
use rustls_pki_types::{CertificateDer, PrivatePkcs8KeyDer};
use tokio::sync::{mpsc, watch};

use super::*;
use crate::clock::wall_s;
use crate::elector::control::Request;
use crate::elector::joining::Joining;
use crate::elector::joining::tokens::Tokens;
use crate::elector::orders::{ClusterCommand, MemberOrder};
use crate::elector::view::explain::tests::beta_follows_alpha;
use crate::ipc::tokens::{KnownToken, TokenOrder, TokenResult, TokenUse};
use crate::state::extensions;

/// Beta, which has one token for delta.
struct Bench {
    cluster: Cluster,
    _beta: Node,
    tokens: Tokens,
    token: Token,
    /// What the leader answers.
    leader: Arc<Mutex<Result<(), Refusal>>>,
    /// The members that were added.
    added: Arc<Mutex<Vec<MemberOrder>>>,
}

impl Bench {
    fn new() -> Self {
        let cluster = Cluster::of(&["alpha", "beta"]);
        let beta = Node::start(cluster.settings("beta"));
        let secret = Secret::new();
        let known = KnownToken {
            key: secret.public_key(),
            node: "delta".to_owned(),
            kind: Kind::Observer,
            until_s: wall_s() + 600,
            used: None,
        };
        let tokens = executor();
        tokens.told(vec![known]);
        let leader = Arc::new(Mutex::new(Ok(())));
        let added = Arc::<Mutex<Vec<_>>>::default();
        let (commands, mut orders) = mpsc::channel(4);
        let (answers, notes) = (Arc::clone(&leader), Arc::clone(&added));
        tokio::spawn(async move {
            while let Some(Request::Change(change)) = orders.recv().await {
                let answer = answers.lock().expect("whole").clone();
                if let (Ok(()), ClusterCommand::Member(order)) = (&answer, change.command) {
                    notes.lock().expect("whole").push(order);
                }
                let _ = change.reply.send(answer.map(|()| Done::default()));
            }
        });
        let (_, pictures) = watch::channel(Arc::new(beta_follows_alpha()));
        beta.peers.allow_joining(Joining::new(tokens.clone(), commands, pictures));
        let token = secret.for_authority(AuthorityId::of(b"any"));
        Self { cluster, _beta: beta, tokens, token, leader, added }
    }

    /// Changes the only token.
    fn change(&self, change: impl FnOnce(&mut KnownToken)) {
        let mut token = self.tokens.known()[0].clone();
        change(&mut token);
        self.tokens.told(vec![token]);
    }

    async fn join(&self, token: &Token, node: &str, server: &KeyPair) -> Result<Joined, String> {
        let to = self.cluster.address("beta");
        let connection = dial(to, token, &[JOIN_PROTOCOL]).await?;
        let shown = connection.peer_identity().expect("a certificate");
        let shown = shown.downcast::<Vec<CertificateDer<'static>>>().expect("a chain");
        assert_eq!(shown.last(), Some(&self.cluster.authority.certificate()), "the authority too");
        let request = CertificateParams::default().serialize_request(server).expect("a request");
        let request = JoinRequest {
            node: node.to_owned(),
            request: request.der().to_vec(),
            address: "10.0.0.4:26770".to_owned(),
            kind: Some(Kind::Witness),
            config: None,
            wall_s: wall_s(),
        };
        let exchange = async {
            let (mut send, mut receive) = connection.open_bi().await.ok()?;
            let frame = Frame::new(JOIN, extensions::to_bytes(&request)).to_stream().ok()?;
            send.write_all(&frame).await.ok()?;
            send.finish().ok()?;
            frame::read(&mut receive, MAX_FRAME).await.ok()?
        };
        let Some(frame) = within(exchange).await else {
            return Err(within(connection.closed()).await.to_string());
        };
        assert_eq!(frame.kind, JOINED);
        let (reply, _) = extensions::decode::<JoinReply>(&frame.body).expect("a reply");
        reply.outcome().map_err(|refusal| refusal.text)
    }
}

/// Signs everything, and notes the use of the only token.
fn executor() -> Tokens {
    let itself: Arc<Mutex<Option<Tokens>>> = Arc::default();
    let reached = Arc::clone(&itself);
    let tokens = Tokens::new(move |ask, order| {
        let tokens = reached.lock().expect("whole").clone().expect("it is there");
        let result = match order {
            TokenOrder::Sign { .. } => TokenResult::Signed {
                certificate: "certificate".to_owned(),
                authorities: "authorities".to_owned(),
            },
            TokenOrder::Use { server_key, .. } => {
                let mut token = tokens.known()[0].clone();
                token.used = Some(TokenUse { at_s: wall_s(), server_key });
                tokens.told(vec![token]);
                TokenResult::Done
            }
            other => panic!("{other:?}"),
        };
        tokens.answered(ask, Ok(result));
        true
    });
    *itself.lock().expect("whole") = Some(tokens.clone());
    tokens
}

/// Connects with the key of a token. Every certificate of the member is accepted.
async fn dial(
    to: SocketAddr,
    token: &Token,
    protocols: &[&[u8]],
) -> Result<quinn::Connection, String> {
    let key = PrivatePkcs8KeyDer::from(token.private_key());
    let pair = KeyPair::from_pkcs8_der_and_sign_algo(&key, &PKCS_ED25519).expect("a key");
    let mut params = CertificateParams::default();
    // The name of a member must not help.
    let name = control::identity::Identity::new("web", "alpha").expect("valid names");
    params.subject_alt_names = vec![
        rcgen::SanType::DnsName(name.dns_name().try_into().expect("ASCII")),
        rcgen::SanType::URI(name.uri().try_into().expect("ASCII")),
    ];
    let certificate = params.self_signed(&pair).expect("a certificate");
    let mut config = rustls::ClientConfig::builder_with_provider(crate::tls::provider())
        .with_protocol_versions(&[&rustls::version::TLS13])
        .expect("TLS 1.3")
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(anyone::Anyone))
        .with_client_auth_cert(vec![certificate.der().clone()], key.into())
        .expect("a pair");
    config.alpn_protocols = protocols.iter().map(|protocol| protocol.to_vec()).collect();
    let crypto = QuicClientConfig::try_from(config).expect("QUIC's cipher suite");
    let endpoint = Endpoint::client(free_address()).expect("a free port");
    let config = quinn::ClientConfig::new(Arc::new(crypto));
    let dialled = endpoint.connect_with(config, to, "beta.web.boss").expect("an address");
    within(dialled).await.map_err(|end| end.to_string())
}

mod anyone {
    //! Accepts the certificate of every member: `bossctl` tests that it pins the authority.

    use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
    use rustls::{DigitallySignedStruct, Error, SignatureScheme};
    use rustls_pki_types::{CertificateDer, ServerName, UnixTime};

    #[derive(Debug)]
    pub(super) struct Anyone;

    impl ServerCertVerifier for Anyone {
        fn verify_server_cert(
            &self,
            _end_entity: &CertificateDer<'_>,
            _intermediates: &[CertificateDer<'_>],
            _server_name: &ServerName<'_>,
            _ocsp_response: &[u8],
            _now: UnixTime,
        ) -> Result<ServerCertVerified, Error> {
            Ok(ServerCertVerified::assertion())
        }

        fn verify_tls12_signature(
            &self,
            _message: &[u8],
            _certificate: &CertificateDer<'_>,
            _signature: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            Ok(HandshakeSignatureValid::assertion())
        }

        fn verify_tls13_signature(
            &self,
            _message: &[u8],
            _certificate: &CertificateDer<'_>,
            _signature: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            Ok(HandshakeSignatureValid::assertion())
        }

        fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
            vec![SignatureScheme::ECDSA_NISTP256_SHA256]
        }
    }
}

fn server() -> KeyPair {
    authority::new_key().expect("a key")
}

#[tokio::test]
async fn a_new_server_is_added_once_and_gets_the_answer_again() {
    let bench = Bench::new();
    let delta = server();
    {
        let joined = bench.join(&bench.token, "delta", &delta).await.expect("it joins");
        assert_eq!((joined.certificate.as_str(), joined.kind), ("certificate", Kind::Witness));
        assert!(joined.config.contains("name = \"delta\"\naddress = \"10.0.0.4:26770\""));
        // The picture never has delta here, as after its removal.
        let why = bench.join(&bench.token, "delta", &delta).await.expect_err("it was removed");
        assert!(why.contains("was removed after"), "{why}");
    }
    let wanted = MemberOrder::Add {
        node: "delta".to_owned(),
        address: "10.0.0.4:26770".to_owned(),
        priority: 100,
        kind: Kind::Witness,
    };
    assert_eq!(*bench.added.lock().expect("whole"), [wanted]);
    let why = bench.join(&bench.token, "delta", &server()).await.expect_err("it works once");
    assert!(why.contains("the token was used on"), "{why}");
}

#[tokio::test]
async fn without_a_quorum_nothing_is_added_and_the_token_stays_valid() {
    let bench = Bench::new();
    let refusal = Refusal::new(RefusalKind::NoQuorum, "there is no leader");
    *bench.leader.lock().expect("whole") = Err(refusal);
    let why = bench.join(&bench.token, "delta", &server()).await.expect_err("no leader");
    assert_eq!(why, "there is no leader");
    assert_eq!(bench.tokens.known()[0].used, None);
    *bench.leader.lock().expect("whole") = Ok(());
    bench.join(&bench.token, "delta", &server()).await.expect("another server can use it");
}

#[tokio::test]
async fn unknown_expired_and_used_tokens_end_the_handshake_with_the_reason() {
    let bench = Bench::new();
    let unknown = Secret::new().for_authority(AuthorityId::of(b"any"));
    let why = bench.join(&unknown, "delta", &server()).await.expect_err("unknown");
    assert!(why.contains(TOKEN_REFUSED) && why.contains("it is not known here"), "{why}");
    bench.change(|token| token.until_s = wall_s());
    let why = bench.join(&bench.token, "delta", &server()).await.expect_err("expired");
    assert!(why.contains("it has expired"), "{why}");
    bench.change(|token| token.used = Some(TokenUse { at_s: 7, server_key: Vec::new() }));
    let why = bench.join(&bench.token, "delta", &server()).await.expect_err("used and expired");
    assert!(why.contains("delta has joined with it"), "{why}");
}

#[tokio::test]
async fn a_token_is_no_certificate_of_a_member() {
    let bench = Bench::new();
    let to = bench.cluster.address("beta");
    for protocols in [&[&b"boss"[..]][..], &[JOIN_PROTOCOL, b"boss"]] {
        let ended = match dial(to, &bench.token, protocols).await {
            Ok(connection) => within(connection.closed()).await.to_string(),
            Err(end) => end,
        };
        assert!(ended.contains("UnknownIssuer"), "{ended}");
    }
    // Members connect as before.
    let mut alpha = Node::start(bench.cluster.settings("alpha"));
    alpha.connected("beta").await;
    // Without any token, the protocol for joining does not exist.
    bench.tokens.told(Vec::new());
    let ended = dial(to, &bench.token, &[JOIN_PROTOCOL]).await.expect_err("no such protocol");
    assert!(ended.contains("protocol"), "{ended}");
}
