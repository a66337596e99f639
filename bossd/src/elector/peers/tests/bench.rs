//! The test bench of the peer layer: authorities, and nodes in this process.

use std::net::SocketAddr;
use std::sync::Arc;

use election::{Profile, Span, Timing};
use quinn::crypto::rustls::QuicClientConfig;
use quinn::{Connection, Endpoint, RecvStream};
use tokio::sync::{mpsc, oneshot};

use super::super::hello::{self, HELLO, Hello, WELCOME};
use super::super::tls::Tls;
use super::super::{KeepAlive, PeerAddress, PeerEvent, PeerSettings, Peers, transport};
use crate::clock;
use crate::testing::free_address;
use crate::tls::authority::Authority;
use crate::tls::{ClusterKind, TlsMaterial, cluster_id, provider};

/// A cluster called web, with names, addresses and one authority.
pub(in super::super) struct Cluster {
    pub(in super::super) authority: Authority,
    members: Vec<(&'static str, SocketAddr)>,
}

impl Cluster {
    pub(in super::super) fn of(names: &[&'static str]) -> Self {
        let members = names.iter().map(|name| (*name, free_address())).collect();
        Self { authority: Authority::new(), members }
    }

    pub(in super::super) fn address(&self, name: &str) -> SocketAddr {
        self.members.iter().find(|(member, _)| *member == name).expect("a member").1
    }

    /// Returns valid settings for a node of this cluster.
    pub(in super::super) fn settings(&self, me: &str) -> PeerSettings {
        let member = |(name, address): &(&str, SocketAddr)| PeerAddress {
            name: (*name).to_owned(),
            address: address.to_string(),
            votes: true,
        };
        PeerSettings {
            cluster: "web".to_owned(),
            cluster_ids: vec![
                cluster_id(&self.authority.pem(), "web", ClusterKind::Real).expect("an authority"),
            ],
            shadow: false,
            me: me.to_owned(),
            incarnation: incarnation(me),
            listen: self.address(me),
            members: self.members.iter().map(member).collect(),
            founds: true,
            tls: self.authority.issue("web", me),
            reset_secret: [7; 32],
            keep_alive: keep_alive(),
            canonical: "[timing]\nprofile = lan\n".to_owned(),
            copy: None,
            unborn: false,
            look_ups: crate::elector::look_ups::tests::here(),
        }
    }
}

pub(in super::super) fn incarnation(name: &str) -> u128 {
    name.bytes().fold(1, |sum, byte| sum << 8 | u128::from(byte))
}

/// A node on the test's own runtime.
pub(in super::super) struct Node {
    pub(in super::super) peers: Peers,
    pub(in super::super) events: mpsc::Receiver<PeerEvent>,
}

impl Node {
    pub(in super::super) fn start(settings: PeerSettings) -> Self {
        let (sender, events) = mpsc::channel(64);
        Self { peers: Peers::start(settings, sender).expect("a sound start"), events }
    }

    pub(in super::super) async fn event(&mut self) -> PeerEvent {
        within(self.events.recv()).await.expect("the layer runs")
    }

    /// Waits until the peer is connected, and returns its incarnation.
    pub(in super::super) async fn connected(&mut self, to: &str) -> u128 {
        loop {
            match self.event().await {
                PeerEvent::Connected { peer, incarnation } if peer == to => return incarnation,
                PeerEvent::Refused { reason, .. } => panic!("refused: {reason}"),
                _ => {}
            }
        }
    }

    pub(in super::super) async fn lost(&mut self, whom: &str) -> String {
        loop {
            if let PeerEvent::Lost { peer, reason } = self.event().await
                && peer == whom
            {
                return reason;
            }
        }
    }

    /// Waits for a refusal that contains `words`. Fails if a peer connects in the meantime.
    pub(in super::super) async fn refused(&mut self, words: &str) -> PeerEvent {
        loop {
            match self.event().await {
                event @ PeerEvent::Refused { .. } => {
                    let PeerEvent::Refused { reason, .. } = &event else { unreachable!() };
                    if reason.contains(words) {
                        return event;
                    }
                    println!("also refused: {reason}");
                }
                PeerEvent::Connected { peer, .. } => panic!("{peer} was connected"),
                _ => {}
            }
        }
    }

    /// Returns the body of the next frame from `from`.
    pub(in super::super) async fn received(&mut self, from: &str) -> Vec<u8> {
        loop {
            match self.event().await {
                PeerEvent::Received { peer, frame, .. } if peer == from => return frame.body,
                PeerEvent::Lost { peer, reason } => panic!("lost {peer}: {reason}"),
                _ => {}
            }
        }
    }
}

/// A node on its own thread, which can be killed without closing its connections.
pub(in super::super) struct Process {
    kill: Option<oneshot::Sender<()>>,
    thread: Option<std::thread::JoinHandle<()>>,
}

impl Process {
    pub(in super::super) fn start(settings: PeerSettings) -> Self {
        let (kill, killed) = oneshot::channel();
        let thread = std::thread::spawn(move || {
            let runtime = tokio::runtime::Builder::new_current_thread()
                .enable_all()
                .build()
                .expect("a runtime");
            runtime.block_on(async {
                let mut node = Node::start(settings);
                let drain = async { while node.events.recv().await.is_some() {} };
                tokio::select! { _ = killed => {}, () = drain => {} }
            });
        });
        Self { kill: Some(kill), thread: Some(thread) }
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.kill.take().expect("once").send(());
        self.thread.take().expect("once").join().expect("the thread ends");
    }
}

/// A peer with a valid certificate that can send anything.
pub(in super::super) struct Raw {
    _endpoint: Endpoint,
    pub(in super::super) connection: Connection,
}

impl Raw {
    pub(in super::super) async fn dial(
        from: SocketAddr,
        material: &TlsMaterial,
        to: SocketAddr,
        server_name: &str,
    ) -> Self {
        let tls = Tls::new(material).expect("sound material");
        let server = transport::server(&tls, keep_alive());
        let (endpoint, _) = transport::bind(from, &[1; 32], server).expect("a free port");
        let dialled = endpoint.connect_with(transport::client(&tls, keep_alive()), to, server_name);
        let connection = within(dialled.expect("a good address")).await.expect("an answer");
        Self { _endpoint: endpoint, connection }
    }

    /// Dials with the right authority and without a certificate. Returns the error from the other
    /// side.
    pub(in super::super) async fn dial_without_certificate(
        authority: &Authority,
        to: SocketAddr,
    ) -> String {
        let mut roots = rustls::RootCertStore::empty();
        roots.add(authority.certificate()).expect("an authority");
        let mut config = rustls::ClientConfig::builder_with_provider(provider())
            .with_protocol_versions(&[&rustls::version::TLS13])
            .expect("TLS 1.3")
            .with_root_certificates(roots)
            .with_no_client_auth();
        config.alpn_protocols = vec![b"boss".to_vec()];
        let crypto = QuicClientConfig::try_from(config).expect("QUIC's cipher suite");
        let endpoint = Endpoint::client(free_address()).expect("a free port");
        let config = quinn::ClientConfig::new(Arc::new(crypto));
        let dialled = endpoint.connect_with(config, to, "alpha.web.boss").expect("an address");
        match within(dialled).await {
            Ok(connection) => within(connection.closed()).await.to_string(),
            Err(end) => end.to_string(),
        }
    }

    /// Sends Hello as `name` and returns the Welcome.
    pub(in super::super) async fn introduce(&self, settings: &PeerSettings, name: &str) -> Hello {
        self.introduce_with(settings, name, incarnation(name)).await
    }

    /// Like [`introduce`](Self::introduce), with another incarnation.
    pub(in super::super) async fn introduce_with(
        &self,
        settings: &PeerSettings,
        name: &str,
        incarnation: u128,
    ) -> Hello {
        let hello = Hello { incarnation, ..hello_of(settings, name) };
        within(hello::read(&mut self.say(&hello).await, WELCOME)).await.expect("a Welcome")
    }

    /// Sends a Hello and returns the stream for the answer.
    pub(in super::super) async fn say(&self, hello: &Hello) -> RecvStream {
        let (mut send, receive) = self.connection.open_bi().await.expect("a stream");
        hello::send(&mut send, HELLO, hello).await.expect("sent");
        receive
    }
}

/// Returns the Hello of a node of the first release with a committed cluster state.
pub(in super::super) fn hello_of(settings: &PeerSettings, name: &str) -> Hello {
    Hello {
        cluster_id: settings.cluster_ids[0],
        node: name.to_owned(),
        incarnation: incarnation(name),
        session: 5,
        connection: 6,
        lost: 0,
        features: 0,
        unborn: false,
        canonical: String::new(),
        extensions: Vec::new(),
    }
}

/// Returns the outcome of `future`. Fails after the deadline.
pub(in super::super) async fn within<T>(future: impl Future<Output = T>) -> T {
    tokio::select! {
        outcome = future => outcome,
        _ = clock::pause(DEADLINE) => panic!("nothing happened for {DEADLINE}"),
    }
}

/// Waits until `condition` is true.
pub(in super::super) async fn until(mut condition: impl FnMut() -> bool) {
    within(async {
        while !condition() {
            clock::pause(Span::from_millis(1)).await.expect("a timer");
        }
    })
    .await;
}

const DEADLINE: Span = Span::from_secs(20);

/// That of the default profile.
fn keep_alive() -> KeepAlive {
    KeepAlive::for_lease(Timing::of(Profile::Lan).lease)
}
