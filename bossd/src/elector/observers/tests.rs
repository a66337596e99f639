//! Tests both sides over the loopback interface: beta follows alpha, and web-7 is attached to beta.

use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::sync::Arc;
use std::time::Duration;

use control::model::{Level, Presence};
use election::{
    Address, ClusterId, ClusterState, Epoch, Incarnation, Kind, Member, Members, Message, Phase,
    Snapshot, Span, Version,
};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::client::TlsStream;

use super::follow::link::introduce;
use super::wire::{AttachRequest, End, Report};
use super::*;
use crate::clock;
use crate::config::with_observer;
use crate::elector::look_ups::tests::here;
use crate::elector::peers::presence::{Absence, PresenceReport};
use crate::elector::peers::wire::{FrameSender, decode_election};
use crate::elector::peers::{Frame, MAX_FRAME};
use crate::elector::view::explain::tests::{background, snapshot};
use crate::tls::authority::Authority;

pub(super) const PATIENCE: Duration = Duration::from_secs(20);

/// A member that serves observers.
pub(super) struct Served {
    authority: Authority,
    address: SocketAddr,
    attached: Arc<Attached>,
    pub(super) pictures: watch::Sender<Option<Arc<Picture>>>,
    /// The files of both sides.
    files: Vec<watch::Sender<TlsMaterial>>,
}

/// The cluster as beta sees it, with alpha as the boss of this epoch.
pub(super) fn picture(epoch: u64) -> Arc<Picture> {
    picture_without(epoch, &["web-8"])
}

/// The same, after these servers were removed.
fn picture_without(epoch: u64, removed: &[&str]) -> Arc<Picture> {
    let mut state = (*snapshot().state).clone();
    let members = state.members.iter().zip(1_u16..).map(|((name, member), life)| {
        // An observer may try each voter.
        let address = Address::Ip((Ipv4Addr::LOCALHOST, life).into());
        let incarnation = Some(Incarnation(life.into()));
        (name.clone(), Member { incarnation, address, ..member.clone() })
    });
    let members: Vec<_> = members.collect();
    state.members = Members::new(members).expect("valid");
    state.removed = removed.iter().map(|name| NodeId::new(name)).collect();
    let snapshot = Snapshot {
        state: Arc::new(state),
        promise_left: Span::from_millis(300),
        boss: Some((NodeId::new("alpha"), Epoch(epoch))),
        acting_leader: Some((NodeId::new("alpha"), Epoch(epoch), Phase::Boss)),
        ..snapshot()
    };
    Arc::new(background(Ok(())).paint(clock::now(), snapshot, Vec::new()))
}

impl Served {
    /// Starts beta.
    pub(super) fn start() -> Self {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("the loopback is up");
        listener.set_nonblocking(true).expect("ours");
        let mut served = Self {
            authority: Authority::new(),
            address: listener.local_addr().expect("bound"),
            attached: Arc::default(),
            pictures: watch::Sender::new(None),
            files: Vec::new(),
        };
        let (own, attached) = (served.own("beta", 2), Arc::clone(&served.attached));
        tokio::spawn(relay::serve(listener, own, attached));
        served
    }

    fn own(&mut self, name: &str, incarnation: u128) -> Own {
        let files = watch::Sender::new(self.authority.issue("web", name));
        let tls = files.subscribe();
        self.files.push(files);
        Own {
            cluster: "web".to_owned(),
            cluster_ids: vec![7],
            kind: ClusterKind::Real,
            me: NodeId::new(name),
            incarnation: Incarnation(incarnation),
            tls,
            composed: self.pictures.subscribe(),
        }
    }

    /// Returns the state in the file of an observer, which knows only beta.
    fn file(&self, observer: &str) -> ClusterState {
        let beta = Member::new(Address::Ip(self.address), Kind::Voter, 0);
        let members = Members::new([(NodeId::new("beta"), beta)]).expect("valid");
        let members = with_observer(&members, &NodeId::new(observer), None).expect("no member");
        let known = (*snapshot().state).clone();
        ClusterState { members, version: Version::default(), ..known }
    }

    /// Returns web-7, and the events for its driver.
    pub(super) fn follower(
        &mut self,
        following: Arc<Following>,
    ) -> (Follower, mpsc::Receiver<PeerEvent>) {
        let (sender, events) = mpsc::channel(64);
        let state = Arc::new(self.file("web-7"));
        let listed = state.members.clone();
        let beginning = Beginning { state, listed, look_ups: here(), events: sender };
        (Follower::new(self.own("web-7", 9), beginning, following), events)
    }

    /// Introduces an observer, and returns how beta answers.
    async fn introduce(&mut self, name: &str) -> Result<(), End> {
        self.attach(name).await.map(drop)
    }

    /// Introduces an observer, and returns its connection.
    pub(super) async fn attach(&mut self, name: &str) -> Result<TlsStream<TcpStream>, End> {
        let own = self.own(name, 9);
        let material = own.tls.borrow().clone();
        let ids = own.ids(&material);
        let client = Arc::new(security::client(&material).expect("sound files"));
        let attach = AttachRequest { hello: own.hello(&ids), has: None, report: Report::default() };
        let attached = introduce(self.address, client, &own, &ids, "beta", &attach).await;
        attached.map(|(stream, _)| stream)
    }
}

/// Waits for the next message of the election, and returns it with its sender.
async fn message(events: &mut mpsc::Receiver<PeerEvent>) -> (String, Message) {
    loop {
        let event = timeout(PATIENCE, events.recv()).await.expect("in time").expect("it runs");
        let PeerEvent::Received { peer, incarnation, frame } = event else { continue };
        let (node, incarnation) = (NodeId::new(&peer), Incarnation(incarnation));
        let sender = FrameSender { cluster: ClusterId(7), node, incarnation };
        if let Ok(envelope) = decode_election(&frame, sender) {
            return (peer, envelope.message);
        }
    }
}

#[tokio::test]
async fn an_observer_hears_the_state_and_each_boss_as_from_the_leader() {
    let mut served = Served::start();
    served.pictures.send_replace(Some(picture(5)));
    let following = Arc::<Following>::default();
    let (follower, mut events) = served.follower(Arc::clone(&following));
    tokio::spawn(follower.run());

    let first = timeout(PATIENCE, events.recv()).await.expect("in time");
    assert_eq!(first, Some(PeerEvent::Connected { peer: "beta".to_owned(), incarnation: 2 }));
    let (from, Message::Publish { state }) = message(&mut events).await else { panic!("no state") };
    assert_eq!(from, "alpha");
    assert!(state.knows(&NodeId::new("web-7"), Incarnation(9)));
    for boss in [5, 6] {
        served.pictures.send_replace(Some(picture(boss)));
        loop {
            let (from, message) = message(&mut events).await;
            let Message::Heartbeat { phase, epoch, .. } = message else { continue };
            assert_eq!((from.as_str(), phase), ("alpha", Phase::Boss));
            if epoch == Some(Epoch(boss)) {
                break;
            }
        }
    }
    assert_eq!(following.alarm("web-7"), None);
    assert!(following.note().is_some_and(|note| note.contains("it is attached to beta")));
    // Each new picture also updates the list of observers.
    let is_told = async {
        while served.attached.told().list.names != ["web-7"] {
            served.pictures.send_replace(Some(picture(6)));
            clock::pause(Span::from_millis(5)).await.expect("a timer");
        }
    };
    timeout(PATIENCE, is_told).await.expect("it is in the list");
}

#[tokio::test]
async fn an_observer_that_has_stood_still_leaves_out_the_bosses_of_that_time() {
    let mut served = Served::start();
    served.pictures.send_replace(Some(picture(5)));
    let (follower, mut events) = served.follower(Arc::default());
    // It runs only during these calls.
    let mut follower = std::pin::pin!(follower.run());
    let mut epoch_after = async |known| loop {
        let (_, message) = tokio::select! {
            () = &mut follower => panic!("it has ended"),
            message = message(&mut events) => message,
        };
        match message {
            Message::Heartbeat { epoch: Some(Epoch(epoch)), .. } if epoch > known => break epoch,
            _ => {}
        }
    };
    assert_eq!(epoch_after(0).await, 5);
    let mut other = served.attach("web-9").await.expect("it is no member");
    for boss in 5..10 {
        served.pictures.send_replace(Some(picture(boss)));
        while wire::read(&mut other, MAX_FRAME).await.expect("news").kind != wire::kind::LEADER {}
    }
    // The last one may still be on its way.
    assert!(epoch_after(5).await >= 8);
}

#[tokio::test]
async fn a_member_a_removed_one_and_a_node_of_another_cluster_are_refused_with_the_reason() {
    let mut served = Served::start();
    served.pictures.send_replace(Some(picture(5)));
    served.introduce("web-7").await.expect("it is no member");
    let refused = served.introduce("gamma").await.expect_err("a member").to_string();
    assert!(refused.starts_with("gamma is a member of cluster web, but its own"), "{refused}");
    let refused = served.introduce("web-8").await.expect_err("it was removed").to_string();
    assert!(refused.starts_with("web-8 was removed from cluster web, so its"), "{refused}");
    served.authority = Authority::new();
    assert!(served.introduce("web-7").await.is_err(), "its certificate is from elsewhere");
}

#[tokio::test]
async fn an_observer_that_was_added_and_removed_as_a_member_loses_its_connection_at_once() {
    let mut served = Served::start();
    served.pictures.send_replace(Some(picture(5)));
    let mut connection = served.attach("web-7").await.expect("it is no member");
    served.pictures.send_replace(Some(picture_without(5, &["web-8", "web-7"])));
    let ended = async {
        loop {
            if let Err(end) = wire::read(&mut connection, MAX_FRAME).await {
                return end;
            }
        }
    };
    let end = timeout(PATIENCE, ended).await.expect("its connection ends");
    assert!(matches!(end, End::Io(_)), "{end}");
    let refused = served.introduce("web-7").await.expect_err("it was removed").to_string();
    assert!(refused.starts_with("web-7 was removed from cluster web, so its"), "{refused}");
}

#[test]
fn a_new_address_of_a_voter_is_told_at_once_because_it_may_be_the_next_boss() {
    let (mut editor, now, first) = (super::news::Editor::default(), clock::now(), picture(7));
    editor.edit(now, &first).expect("the first bulletin");
    let mut with = |index, address: Option<election::Address>| {
        let mut snapshot = first.snapshot.clone();
        let state = Arc::make_mut(&mut snapshot.state);
        state.version.index += index;
        let members = state.members.iter().map(|(name, member)| {
            let address = address.clone().filter(|_| name.as_str() == "beta");
            let address = address.unwrap_or_else(|| member.address.clone());
            (name.clone(), Member { address, ..member.clone() })
        });
        state.members = Members::new(members.collect::<Vec<_>>()).expect("valid");
        editor.edit(now, &background(Ok(())).paint(now, snapshot, Vec::new()))
    };
    assert!(with(1, None).is_none(), "other changes wait for a second");
    assert!(with(2, Some(election::Address::Ip(([192, 0, 2, 9], 26_770).into()))).is_some());
}

#[test]
fn the_end_of_a_problem_is_told_at_once_and_the_next_one_waits() {
    let (mut editor, now) = (super::news::Editor::default(), clock::now());
    let is_told = [Level::Degraded, Level::Safe, Level::Degraded, Level::Safe].map(|level| {
        let mut picture = Arc::into_inner(picture(7)).expect("it is new");
        picture.status_mut().posture.level = level;
        editor.edit(now, &picture).is_some()
    });
    assert_eq!(is_told, [true, true, false, false]);
}

#[test]
fn an_observer_that_comes_later_learns_for_how_long_a_member_has_been_lost() {
    let (now, mut picture) = (clock::now(), Arc::into_inner(picture(7)).expect("it is new"));
    let gamma = picture.status_mut().members.iter_mut().find(|it| it.name == "gamma");
    let gamma = gamma.expect("a member");
    (gamma.presence, gamma.last_seen_ms) = (Some(Presence::Lost), Some(500));
    let bulletin = super::news::Editor::default().edit(now, &picture).expect("the first one");
    let frames = bulletin.after(now.plus(Span::from_secs(3_600)), None, None);
    let frames = frames.iter().map(|bytes| Frame::from_datagram(&bytes[4..]).expect("a frame"));
    let frames: Vec<_> = frames.filter(|frame| frame.kind == wire::kind::PRESENCE).collect();
    let [frame] = &frames[..] else { panic!("one report") };
    let absent = PresenceReport::of_body(&frame.body).expect("valid").absent;
    let gamma = absent.iter().find(|it| it.name == "gamma").expect("it is lost");
    assert_eq!(gamma.for_ms, Some(3_600_500));
}

#[test]
fn a_voter_that_has_left_is_not_lost_when_the_observer_meets_it_first() {
    let (mut known, gamma) = (background(Ok(())), NodeId::new("gamma"));
    known.observers = Observers::new(Attach::Follows);
    let absent = vec![Absence { name: gamma.to_string(), left: true, for_ms: None }];
    known.learn_presence(NodeId::new("alpha"), PresenceReport { absent, ..Default::default() });
    known.connected(&gamma);
    let picture = known.paint(clock::now(), snapshot(), Vec::new());
    assert_eq!(picture.status().member("gamma").expect("a member").presence, Some(Presence::Left));
}

#[tokio::test]
async fn an_observer_notices_that_the_authority_of_a_connection_is_dropped() {
    let mut served = Served::start();
    let own = served.own("web-7", 9);
    let (old, new) = (own.tls.borrow().clone(), Authority::new().pem());
    let mut dropped = std::pin::pin!(own.drops_authority_of(&old));
    for (pem, is_dropped) in [([&*new, &old.ca.pem].concat(), false), (new, true)] {
        served.files.last().expect("of web-7").send_modify(|files| files.ca.pem = pem);
        assert_eq!(timeout(Duration::ZERO, &mut dropped).await.is_ok(), is_dropped);
    }
}
