//! A server joins a member in this process, with real TLS on the loopback interface. The tests of
//! `bossd` check what a member accepts.

use std::fs;
use std::io;
use std::net::{Ipv4Addr, UdpSocket};
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::sync::{Arc, mpsc};
use std::thread::JoinHandle;

use ::authority::Authority;
use control::interface::{Refusal, RefusalKind};
use control::joining::{JOIN_PROTOCOL, JOINED, JoinReply, Joined};
use control::token::Secret;
use quinn::Endpoint;
use quinn::crypto::rustls::QuicServerConfig;
use rustls::pki_types::{CertificateDer, PrivatePkcs8KeyDer};

use super::*;

/// A member of the cluster web that answers requests, one after the other.
struct FakeMember {
    address: SocketAddr,
    requests: JoinHandle<Vec<JoinRequest>>,
}

impl FakeMember {
    /// Answers as often as there are refusals: `None` accepts the server.
    fn start(authority: PathBuf, refusals: Vec<Option<&'static str>>) -> Self {
        let (listens, told) = mpsc::channel();
        let requests = std::thread::spawn(move || {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
            runtime.expect("a runtime").block_on(async {
                let authority = Authority::open(&authority).expect("created");
                let any = SocketAddr::from((Ipv4Addr::LOCALHOST, 0));
                let endpoint = Endpoint::server(server(&authority), any).expect("a port");
                listens.send(endpoint.local_addr().expect("bound")).expect("awaited");
                let mut requests = Vec::new();
                for refusal in refusals {
                    // This fails if the client does not trust the certificate.
                    if let Ok(connection) = endpoint.accept().await.expect("a client").await {
                        requests.push(answer(&connection, &authority, refusal).await);
                    }
                }
                requests
            })
        });
        Self { address: told.recv().expect("it listens"), requests }
    }
}

fn server(authority: &Authority) -> quinn::ServerConfig {
    let identity = Identity::new("web", "alpha").expect("valid names");
    let (certificate, key) = authority.issue(&identity, &[]).expect("issued");
    let own = ::authority::certificates_in(&authority.pem).remove(0);
    let chain = vec![certificate.der().clone(), CertificateDer::from(own)];
    #[expect(deprecated, reason = "ring is the only crypto provider")]
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let mut config = rustls::ServerConfig::builder_with_provider(provider)
        .with_protocol_versions(&[&rustls::version::TLS13])
        .expect("TLS 1.3")
        .with_no_client_auth()
        .with_single_cert(chain, PrivatePkcs8KeyDer::from(key.serialize_der()).into())
        .expect("a pair");
    config.alpn_protocols = vec![JOIN_PROTOCOL.to_vec()];
    let crypto = QuicServerConfig::try_from(config).expect("QUIC's cipher suite");
    quinn::ServerConfig::with_crypto(Arc::new(crypto))
}

async fn answer(
    connection: &quinn::Connection,
    authority: &Authority,
    refusal: Option<&str>,
) -> JoinRequest {
    let (mut send, mut receive) = connection.accept_bi().await.expect("a stream");
    let bytes = receive.read_to_end(100_000).await.expect("a request");
    let request: JoinRequest = postcard::from_bytes(&bytes[8..]).expect("its body");
    let outcome = if let Some(text) = refusal {
        Err(Refusal::new(RefusalKind::TryAgain, text))
    } else {
        let key = ::authority::requested_key(&request.request).expect("it has the key");
        let identity = Identity::new("web", &request.node).expect("valid names");
        Ok(Joined {
            certificate: authority.certify_key(&identity, &[], &key).expect("issued"),
            authorities: authority.pem.clone(),
            config: "[cluster]\nname = \"web\"\n".to_owned(),
            address: request.address.clone(),
            kind: request.kind.unwrap_or(Kind::Observer),
        })
    };
    let body = postcard::to_vec(&JoinReply::new(outcome)).expect("plain data");
    let length = u32::try_from(4 + body.len()).expect("short");
    let header = [&length.to_be_bytes()[..], &JOINED.to_be_bytes(), &[1, 9]].concat();
    send.write_all(&[header, body].concat()).await.expect("it reads");
    send.finish().expect("once");
    let _ = send.stopped().await;
    request
}

/// The directories of the authority and of the new server, and a token.
struct NewServer {
    home: tempfile::TempDir,
    token: Token,
}

impl NewServer {
    fn new() -> Self {
        let home = tempfile::tempdir().expect("a directory");
        let authority = home.path().join("ca");
        ca::init(&authority, "web", &mut io::sink()).expect("created");
        let id = Authority::open(&authority).expect("created").id;
        Self { home, token: Secret::new().for_authority(id) }
    }

    fn dir(&self) -> PathBuf {
        self.home.path().join("boss")
    }

    fn member(&self, refusals: Vec<Option<&'static str>>) -> FakeMember {
        FakeMember::start(self.home.path().join("ca"), refusals)
    }

    fn join(&self, member: SocketAddr) -> Result<Outcome, JoinError> {
        join(&Wish {
            member: &member.to_string(),
            token: &self.token,
            name: "delta",
            name_differs: true,
            address: None,
            kind: Some(Kind::Witness),
            dir: &self.dir(),
        })
    }

    fn file(&self, name: &str) -> Option<String> {
        fs::read_to_string(self.dir().join(name)).ok()
    }
}

#[test]
fn a_refused_server_asks_again_with_the_same_key_and_then_has_all_files() {
    let newcomer = NewServer::new();
    let member = newcomer.member(vec![Some("no quorum"), None]);
    let refused = newcomer.join(member.address).expect_err("a refusal");
    assert!(matches!(&refused, JoinError::ByMember(refusal) if refusal.text == "no quorum"));
    assert_eq!(refused.exit(), crate::exit::Exit::TryAgain);
    assert_eq!(newcomer.file("tls/node.crt"), None);
    let key = newcomer.file(".join.key").expect("it is kept");

    let joined = newcomer.join(member.address).expect("it is accepted");
    let Outcome::Now { identity, kind, address, wanted, .. } = joined else { panic!("{joined:?}") };
    assert_eq!((identity.node(), kind, wanted), ("delta", Kind::Witness, None));
    assert_eq!(address, "127.0.0.1:26770");
    assert_eq!(newcomer.file("tls/node.key"), Some(key));
    assert_eq!(newcomer.file(".join.key"), None);
    let config = newcomer.file("cluster.toml").expect("installed");
    for part in ["name = \"web\"", "[node]\nname = \"delta\"", "key = \"tls/node.key\""] {
        assert!(config.contains(part), "{config}");
    }
    let mode =
        fs::metadata(newcomer.dir().join("tls/node.key")).expect("there").permissions().mode();
    assert_eq!(mode & 0o777, 0o600);

    // Nothing is asked any more.
    assert!(matches!(newcomer.join(member.address), Ok(Outcome::Before(_))));
    let requests = member.requests.join().expect("no panic");
    let keys = requests.iter().map(|it| ::authority::requested_key(&it.request).expect("a key"));
    let keys: Vec<_> = keys.collect();
    assert_eq!((keys.len(), &keys[0]), (2, &keys[1]), "the same key");
    assert_eq!(requests[1].config, None);
}

#[test]
fn a_member_sends_the_roles_but_nothing_that_runs_programs() {
    let config = "[cluster]\nname = \"web\"\n\n[[role]]\nname = \"green\"\nshare = \"1/3\"\n";
    assert!(is_cluster_wide(config));
    for section in ["[hooks]", "[[check]]", "[[task]]", "[keepalived]"] {
        assert!(!is_cluster_wide(&format!("{config}{section}\n")), "{section}");
    }
}

#[test]
fn a_member_cannot_hide_the_program_of_a_store() {
    let config = |address: &str| format!("[cluster]\n[[member]]\naddress = {address}\n");
    for (address, program) in
        [(r#""run:/bin/tie web""#, Some("/bin/tie web")), (r#""[::1]:7""#, None)]
    {
        assert!(is_cluster_wide(&config(address)), "{address}");
        assert_eq!(store_program(&config(address)).as_deref(), program);
    }
    for address in ["'run:/bin/tie web'", r#""\u0072un:/bin/tie web""#, r#" "run:/bin/tie web""#] {
        assert!(!is_cluster_wide(&config(address)), "{address}");
    }
}

#[test]
fn a_member_of_another_authority_gets_no_request() {
    let (newcomer, other) = (NewServer::new(), NewServer::new());
    let member = newcomer.member(vec![None]);
    let foreign = other.join(member.address).expect_err("another authority");
    assert!(matches!(foreign, JoinError::Foreign { .. }), "{foreign}");
    assert!(member.requests.join().expect("no panic").is_empty());
}

#[test]
fn a_closed_port_is_reported_at_once() {
    let newcomer = NewServer::new();
    // A socket that is connected elsewhere takes no datagram, and keeps other tests off the port.
    let socket = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).expect("a port");
    let address = socket.local_addr().expect("bound");
    socket.connect(address).expect("the loopback is up");
    let closed = newcomer.join(address).expect_err("nothing listens");
    assert!(matches!(closed, JoinError::Closed { .. }), "{closed}");
}

#[test]
fn other_certificates_and_an_own_configuration_are_never_overwritten() {
    let newcomer = NewServer::new();
    fs::create_dir_all(newcomer.dir()).expect("a directory");
    fs::write(newcomer.dir().join("cluster.toml"), "# mine\n").expect("writable");
    let member = newcomer.member(vec![None]);
    assert!(matches!(newcomer.join(member.address), Ok(Outcome::Now { .. })));
    let requests = member.requests.join().expect("no panic");
    assert_eq!(requests[0].config.as_deref(), Some("# mine\n"), "the member checks it");
    assert_eq!(newcomer.file("cluster.toml").as_deref(), Some("# mine\n"));

    let other = NewServer::new();
    let nowhere = SocketAddr::from((Ipv4Addr::LOCALHOST, 1));
    let installed = NewServer { home: newcomer.home, token: other.token };
    let refused = installed.join(nowhere).expect_err("it belongs to another authority");
    assert!(matches!(refused, JoinError::OtherCertificate { .. }), "{refused}");
    fs::remove_file(installed.dir().join("tls/node.crt")).expect("there");
    let refused = installed.join(nowhere).expect_err("its key is there");
    assert!(matches!(refused, JoinError::Exists { .. }), "{refused}");
}
