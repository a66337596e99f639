//! Tests iterations of the loop with a real node, which has no connections.

mod order;
mod rest;
mod says;

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::os::unix::net::UnixStream;

use control::model::{Alarm, Presence};
use election::{
    Address, ClusterId, Command, Envelope, Epoch, ExecutorReport, GivenRole, Kind, Member, Members,
    Message, Phase, RoleName, RolePermit, Roles, Term,
};
use tempfile::TempDir;
use tokio::sync::oneshot;

use super::*;
use crate::elector::control::{Caller, ControlRequest};
use crate::elector::look_ups::tests::here;
use crate::elector::orders::ClusterCommand;
use crate::elector::orders::MemberWarnings;
use crate::elector::peers::health::{Health, HealthAlarm};
use crate::elector::peers::presence::{Absence, PresenceReport, RecordedChange};
use crate::elector::peers::wire::{self, Certificate, CertificateDetails, kind};
use crate::elector::peers::{Frame, KeepAlive, PeerSettings};
use crate::elector::view::explain::tests::{background, restarted_node, snapshot};
use crate::elector::view::reports::reports;
use crate::ipc::RoleOrder;
use crate::ipc::marker::MarkerFile;
use crate::ipc::store::StoreFiles;
use crate::state::directory::{Expect, Owner, StateDir};
use crate::testing::free_address;
use crate::tls::authority::Authority;
use crate::tls::authority_id;
use crate::tls::replacing::{Offer, Stage};

const CLUSTER: ClusterId = ClusterId(7);

/// Returns the driver of beta, which has just restarted, with its messages to the executor and its
/// state directory. Alpha has the claim. The incarnations of alpha, beta and gamma are 1, 2 and 3.
fn restarted_beta() -> (Driver, mpsc::Receiver<ToExecutor>, TempDir) {
    // Nothing answers there.
    restarted_beta_beside(free_address(), &Authority::new())
}

/// Returns the settings of a node without a list of members.
fn peer_settings(me: &str, listen: SocketAddr, authority: &Authority) -> PeerSettings {
    PeerSettings {
        cluster: "web".to_owned(),
        cluster_ids: vec![CLUSTER.0],
        shadow: false,
        me: me.to_owned(),
        incarnation: 2,
        listen,
        members: Vec::new(),
        founds: true,
        tls: authority.issue("web", me),
        reset_secret: [7; 32],
        keep_alive: KeepAlive::for_lease(Span::from_secs(1)),
        canonical: String::new(),
        copy: None,
        unborn: false,
        look_ups: here(),
    }
}

/// The same as [`restarted_beta`] with this address for all members.
fn restarted_beta_beside(
    others: SocketAddr,
    authority: &Authority,
) -> (Driver, mpsc::Receiver<ToExecutor>, TempDir) {
    let mut state = (*snapshot().state).clone();
    let address = Address::Ip(others);
    let members = state.members.iter().zip(1..).map(|((name, member), life)| {
        let (incarnation, address) = (Some(Incarnation(life)), address.clone());
        (name.clone(), Member { incarnation, address, ..member.clone() })
    });
    let members: Vec<_> = members.collect();
    state.members = Members::new(members).expect("valid");
    let background = background(Ok(()));
    let me = background.me().clone();
    let node = restarted_node(state);

    let directory = tempfile::tempdir().expect("a directory");
    let owner = Owner { clusters: vec![CLUSTER], node: me };
    let unborn = &background.config().cluster.state;
    let dir = StateDir::open(directory.path(), &owner, unborn, Expect::AnyLife).expect("empty");
    let (storage_sender, storage) = mpsc::unbounded_channel();
    let storage_thread = Storage::spawn(dir, storage_sender).expect("a thread");

    let settings = peer_settings("beta", (Ipv4Addr::LOCALHOST, 0).into(), authority);
    let discovery = Discovery::start(
        background.config(),
        &settings.tls,
        &settings.cluster_ids,
        settings.listen,
        here(),
    );
    let tls = watch::Sender::new(settings.tls.clone());
    let (peer_sender, peers) = mpsc::channel(1);
    let peer_layer = Peers::start(settings, peer_sender).expect("a free port");

    let (ours, theirs) = UnixStream::pair().expect("a pair");
    let (executor, _) = ipc::channel::<ToExecutor, ToElector>(ours).expect("a channel");
    let (_, messages) = ipc::channel::<ToElector, ToExecutor>(theirs).expect("a channel");

    let (pictures, latest) = watch::channel(Arc::new(background.first_picture(&node)));
    let history = crate::state::directory::HistoryFile::default();
    let (reports, _) = reports(latest, executor.clone(), history);
    let inputs = Inputs {
        peers,
        storage,
        operators: mpsc::channel(1).1,
        reloads: mpsc::channel(1).1,
        access: (watch::channel(Access::of_owners()).0, tokio::spawn(async {}).abort_handle()),
        host_name: "beta".to_owned(),
        look_ups: here(),
        reports,
        discovery,
        marker: MarkerFile::new(directory.path()).open(),
        parent: OpenParent::of(std::os::unix::process::parent_id()),
        acting: Arc::default(),
        tls,
        lost_state: None,
        own_copy: OwnCopy::default(),
        store: StoreMember::without_thread(background.config(), Ok(StoreFiles::default())),
    };
    let driver =
        Driver::new(node, peer_layer, storage_thread, executor, background, pictures, inputs);
    (driver.expect("a timer"), messages.into_queue(), directory)
}

#[tokio::test]
async fn a_standing_duty_acts_although_no_new_status_is_due() {
    let (mut driver, mut messages, _directory) = restarted_beta();
    driver.finish_iteration();
    driver.pictured = Some(clock::now().plus(Span::from_secs(3_600)));
    let pictures = driver.pictures.subscribe();
    driver.going_to_sleep = GoingToSleep::Acting { requested: false };
    driver.finish_iteration();
    assert!(!pictures.has_changed().expect("the driver exists"), "a status was due");
    drop(driver);
    let mut sent = Vec::new();
    while let Some(message) = messages.recv().await {
        sent.push(message);
    }
    assert!(sent.iter().any(|message| matches!(message, ToExecutor::MaySleep)), "{sent:?}");
}

#[tokio::test]
async fn the_loop_publishes_facts_and_leaves_the_status_to_the_control_thread() {
    let (mut driver, _messages, _directory) = restarted_beta();
    driver.pictured = None;
    driver.finish_iteration();
    driver.reports.news.notified().await;
    let picture = driver.pictures.borrow().clone();
    assert!(!picture.is_composed());
    assert_eq!(picture.status().node, "beta");
    assert!(picture.is_composed());
}

/// Lets beta win an election, until it waits for its promote hooks.
async fn win_election(driver: &mut Driver) {
    let begun = clock::now();
    while driver.node.phase() != Phase::Promoting {
        assert!(begun.elapsed(clock::now()) < Span::from_secs(20), "beta is not promoted");
        if driver.node.state().members.iter().count() > 1 {
            // This way it needs no other votes. It is refused until beta has asked for them.
            let alone = Command::FoundAnew { least: Term(0) };
            let _ = driver.node.handle_command(clock::now(), 0, alone);
        }
        driver.finish_iteration();
        while let Ok(event) = driver.storage_events.try_recv() {
            driver.handle_storage(event);
        }
        clock::pause(Span::from_millis(1)).await.expect("a timer");
        driver.node.handle_timeout(clock::now());
    }
}

#[tokio::test]
async fn a_node_whose_executor_demotes_by_itself_is_not_boss_for_others() {
    let (mut driver, _messages, _directory) = restarted_beta();
    win_election(&mut driver).await;
    let epoch = driver.node.last_permit();
    let mut shown_after = |message| {
        driver.handle_executor(message);
        driver.finish_iteration();
        (driver.acting.boss.epoch(clock::now), driver.node.phase())
    };
    let promoted = ToElector::Report(ExecutorReport::Promoted { epoch }.into());
    assert_eq!(shown_after(promoted), (Some(epoch), Phase::Boss));
    // It has noticed the end of its permit before it read the next extension.
    let demoting = ToElector::Demoting { epoch: epoch.0 };
    assert_eq!(shown_after(demoting), (None, Phase::Boss));
    // `bossctl assert` reads this.
    let now = clock::now();
    let picture = driver.background.paint(now, driver.node.snapshot(now), Vec::new());
    assert_eq!(picture.status().this.phase, control::model::Phase::Fencing);
}

#[tokio::test]
async fn a_role_lasts_for_others_as_long_as_the_executor_has_it_and_ends_before_the_node() {
    let (mut driver, mut messages, _directory) = restarted_beta();
    driver.node.take_roles(None);
    driver.finish_iteration();
    let before = driver.node.state().clone();
    let version = election::Version { index: before.version.index + 1, ..before.version };
    let (role, epoch, incarnation) = (RoleName::new("green"), Epoch(7), Incarnation(2));
    let entry = GivenRole { role, epoch, incarnation, ending: false };
    let given = BTreeMap::from([(NodeId::new("beta"), entry)]);
    let roles = Roles { given, last: epoch, ..Roles::default() };
    let promise = before.timing.promise();
    let hear = |driver: &mut Driver, message| {
        let (from, incarnation, term) = (NodeId::new("alpha"), Incarnation(1), version.term);
        let envelope = Envelope { cluster: CLUSTER, from, incarnation, term, message };
        driver.handle_frame("alpha", 1, &wire::encode(&envelope));
        driver.finish_iteration();
        driver.acting.role.epoch(clock::now)
    };
    let heartbeat = |seq: u64| {
        let (epoch, phase, lasts) = (None, Phase::Waiting, Span::from_secs(60));
        let fence = Some(Span::from_nanos(777));
        let permit = Some(RolePermit { epoch: Epoch(7), answered: seq - 1, lasts, fence });
        Message::Heartbeat { seq, version, promise, phase, epoch, permit }
    };
    let state = Arc::new(ClusterState { version, roles, ..(*before).clone() });
    assert_eq!(hear(&mut driver, Message::Publish { state }), None);
    let written = driver.storage_events.recv().await.expect("the state is written");
    driver.handle_storage(written);
    assert_eq!(hear(&mut driver, heartbeat(1)), None, "the leader has got no answer yet");
    assert_eq!(hear(&mut driver, heartbeat(2)), Some(epoch));

    // The executor has ended it by itself, and gets it again.
    driver.handle_executor(ToElector::RoleEnded { epoch: 7 });
    driver.finish_iteration();
    assert_eq!(driver.acting.role.epoch(clock::now), None);
    assert_eq!(hear(&mut driver, heartbeat(3)), Some(epoch));

    driver.handle_executor(ToElector::Leave);
    driver.finish_iteration();
    assert_eq!((driver.acting.role.epoch(clock::now), driver.end), (None, None));
    driver.handle_executor(ToElector::RoleEnded { epoch: 7 });
    driver.finish_iteration();
    assert_eq!(driver.end, Some(sysexits::OK));
    drop(driver);
    let mut orders = Vec::new();
    while let Some(message) = messages.recv().await {
        if let ToExecutor::Role(order) = message {
            orders.push(order);
        }
    }
    let taken =
        |order: &RoleOrder| matches!(order, RoleOrder::Take { epoch: 7, fence_ns: 777, .. });
    assert!(orders.len() == 3 && orders[..2].iter().all(taken), "{orders:?}");
    assert_eq!(orders[2], RoleOrder::Drop { epoch: 7 });
}

#[tokio::test]
async fn a_node_that_the_leader_calls_removed_adopts_that_and_says_what_to_do() {
    let (mut driver, _messages, _directory) = restarted_beta();
    driver.finish_iteration();
    let before = driver.node.state().clone();
    let others = before.members.iter().filter(|(name, _)| name.as_str() != "beta");
    let others = others.map(|(name, member)| (name.clone(), member.clone()));
    let version = election::Version { index: before.version.index + 1, ..before.version };
    let members = Members::new(others).expect("valid");
    let state = Arc::new(ClusterState { version, members, ..(*before).clone() });
    let envelope = Envelope {
        cluster: CLUSTER,
        from: NodeId::new("alpha"),
        incarnation: Incarnation(1),
        term: version.term,
        message: Message::Publish { state },
    };
    let state = wire::encode(&envelope).body;
    driver.handle_peer(PeerEvent::Removed { by: "alpha".to_owned(), state });
    driver.pictured = None;
    driver.finish_iteration();
    let picture = driver.pictures.borrow().clone();
    let posture = &picture.status().posture;
    assert!(posture.reasons[0].contains("bossctl member add beta ADDRESS"), "{posture:?}");
}

#[tokio::test]
async fn a_server_that_was_started_without_a_store_says_how_it_can_use_a_new_one() {
    let (mut driver, _messages, _directory) = restarted_beta();
    driver.finish_iteration();
    let before = driver.node.state().clone();
    let store = Address::Store("s3:https://127.0.0.1:9/bucket/web".to_owned());
    let tie = (NodeId::new("tie"), Member::new(store, Kind::Witness, 9));
    let all = before.members.iter().map(|(name, member)| (name.clone(), member.clone()));
    let members = Members::new(all.chain([tie])).expect("valid");
    let version = election::Version { index: before.version.index + 1, ..before.version };
    let envelope = Envelope {
        cluster: CLUSTER,
        from: NodeId::new("alpha"),
        incarnation: Incarnation(1),
        term: version.term,
        message: Message::Publish {
            state: Arc::new(ClusterState { version, members, ..(*before).clone() }),
        },
    };
    driver.handle_frame("alpha", 1, &wire::encode(&envelope));
    driver.pictured = None;
    driver.finish_iteration();
    let picture = driver.pictures.borrow().clone();
    let alarms = &picture.status().alarms;
    let is_told = |alarm: &Alarm| alarm.text.contains("add the section [store]");
    assert!(alarms.iter().any(is_told), "{alarms:?}");
}

#[tokio::test]
async fn a_cluster_is_not_founded_anew_beside_a_member_that_refuses_this_node() {
    let (address, authority) = (free_address(), Authority::new());
    let (sender, _events) = mpsc::channel(64);
    // Beta is not in the list of alpha.
    let _alpha = Peers::start(peer_settings("alpha", address, &authority), sender).expect("free");
    let (mut driver, _messages, _directory) = restarted_beta_beside(address, &authority);
    driver.finish_iteration();
    let begun = clock::now();
    while driver.peers.refusal().is_none() {
        assert!(begun.elapsed(clock::now()) < Span::from_secs(20), "alpha does not answer");
        clock::pause(Span::from_millis(1)).await.expect("a timer");
    }
    let (reply, mut answer) = oneshot::channel();
    let (command, by) = (ClusterCommand::FoundAnew, Caller { uid: 0, pid: None });
    let request = Request::Change(ControlRequest { command, by, reply });
    driver.forwards.take(request, &mut driver.node, &driver.peers, &MemberWarnings::default());
    let refusal = answer.try_recv().expect("answered").expect_err("alpha is running");
    assert!(refusal.text.starts_with("alpha refuses this node"), "{refusal}");
}

#[tokio::test]
async fn a_peer_that_this_node_does_not_know_as_a_member_yet_can_sign_certificates() {
    let (mut driver, _messages, _directory) = restarted_beta();
    let issuer = authority_id(&Authority::new().certificate()).expect("an authority");
    let offer = Some(Offer { issuer, stage: Stage::Steady });
    let details = CertificateDetails { renews: true, issuer, trusts: vec![issuer], offer };
    let report = Certificate { not_after_s: 0, details: Some(details) };
    assert!(!driver.background.renews());
    driver.handle_frame("delta", 4, &Frame::new(kind::CERTIFICATE, report.to_body()));
    assert!(driver.background.renews());
}

#[tokio::test]
async fn a_server_that_was_added_since_it_tried_to_connect_is_no_candidate() {
    let (mut driver, _messages, _directory) = restarted_beta();
    driver.finish_iteration();
    let mut candidates_after = |name: &str| {
        let (name, address) = (name.to_owned(), "192.0.2.1:26770".to_owned());
        driver.handle_peer(PeerEvent::Candidate {
            name,
            address,
            version: None,
            can_join: false,
            is_witness: false,
        });
        driver.pictured = None;
        driver.finish_iteration();
        driver.pictures.borrow().status().candidates.len()
    };
    assert_eq!(candidates_after("gamma"), 0, "it is a member");
    assert_eq!(candidates_after("delta"), 1);
}

#[tokio::test]
async fn an_alarm_of_a_lost_member_stays_until_the_node_accepts_that_its_host_is_off() {
    let (mut driver, _messages, _directory) = restarted_beta();
    let (alpha, text) = (NodeId::new("alpha"), "alpha: its effects may still be active");
    let alarms = vec![HealthAlarm { is_unsafe: true, text: text.to_owned() }];
    driver.background.set_health(alpha.clone(), Health { alarms, ..Health::default() });
    driver.background.lost(&alpha);
    let term = driver.node.term();
    let mut has_alarm_after = |confirmed: Term| {
        let (node, incarnation) = (alpha.clone(), Incarnation(1));
        let envelope = Envelope {
            cluster: CLUSTER,
            from: NodeId::new("gamma"),
            incarnation: Incarnation(3),
            term,
            message: Message::Confirmed { node, incarnation, term: confirmed },
        };
        driver.handle_frame("gamma", 3, &wire::encode(&envelope));
        driver.pictured = None;
        driver.finish_iteration();
        driver.pictures.borrow().status().alarms.iter().any(|alarm| alarm.text.contains(text))
    };
    assert!(has_alarm_after(Term(term.0 - 1)), "refused: alpha has led a later term since");
    assert!(!has_alarm_after(term), "accepted");
}

#[tokio::test]
async fn a_member_that_stops_in_order_has_left_and_the_leader_tells_what_this_node_has_not_seen() {
    let (mut driver, _messages, _directory) = restarted_beta();
    let presence = |driver: &mut Driver, member: &str| {
        driver.finish_iteration();
        let picture = driver.pictures.borrow().clone();
        let member = picture.status().member(member).expect("a member");
        (member.presence.expect("known"), member.last_seen_ms)
    };
    assert_eq!(presence(&mut driver, "gamma"), (Presence::Lost, None));
    driver.handle_frame("gamma", 3, &Frame::new(kind::LEAVING, Vec::new()));
    assert_eq!(presence(&mut driver, "gamma"), (Presence::Left, None));

    // Alpha was stopped before beta started, and gamma leads.
    let absence = Absence { name: "alpha".to_owned(), left: true, for_ms: Some(60_000) };
    let change = RecordedChange {
        id: (7, 0),
        ago_s: 60,
        member: "alpha".to_owned(),
        event: "left".to_owned(),
        text: "alpha left".to_owned(),
    };
    let (absent, changes) = (vec![absence], vec![change]);
    let report = PresenceReport { absent, changes, ..PresenceReport::default() };
    driver.background.learn_presence(NodeId::new("gamma"), report);
    driver.pictured = None;
    let (alpha, seen_ms) = presence(&mut driver, "alpha");
    assert_eq!((alpha, seen_ms.map(|ms| ms / 10_000)), (Presence::Left, Some(6)));
    assert_eq!(driver.pictures.borrow().history().members[0].text, "alpha left");
}
