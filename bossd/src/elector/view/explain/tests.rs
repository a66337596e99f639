//! Tests the reasons for each standing of a node, and what would happen without the boss.

mod check_effects;

use std::sync::Arc;

use control::hooks::{Hooks, RunnerInUse};
use control::model::{Alarm, Level, Taken};
use election::{
    Address, Cause, Claim, ClusterId, ClusterState, Criterion, Drained, Epoch, Facts, HardState,
    Held, HistoryEntry, Incarnation, InitialState, Kind, Members, Node, Paused, PeerView, Policy,
    Profile, Term, Timing, Version, Wait,
};

use super::*;
use crate::config::{self, Source, Sources};
use crate::elector::view::picture::Background;
use crate::elector::view::posture::of_lost;
use crate::ipc::store::StoreFiles;
use crate::ipc::{HealthReport, StartUp};
use crate::tls::authority::Authority;

const EPOCH: u64 = 1_790_000_007;

/// The golden status with its snapshot: beta answers, and is held off; alpha is the boss; gamma is
/// a witness, drained and lost.
pub(crate) fn beta_follows_alpha() -> Picture {
    let hooks = include_str!("../../../../../control/tests/hooks.json");
    let hooks: Hooks = serde_json::from_str(hooks).expect("the golden document");
    let mut background = background(Err(hooks.why_not.expect("refused")));
    background.hooks.files = hooks.files;
    let mut picture = background.paint(Moment::default(), snapshot(), Vec::new());
    let golden = include_str!("../../../../../control/tests/status.json");
    let status: Status = serde_json::from_str(golden).expect("the golden document");
    // The status was created at moment zero of both clocks, which the tests use too.
    *picture.status_mut() = Status { age_ms: 0, taken: Taken::default(), ..status };
    picture
}

#[test]
fn a_boss_that_another_member_reports_is_explained_as_the_boss() {
    let mut picture = beta_follows_alpha();
    let status = picture.status_mut();
    let (node, by) = ("alpha".to_owned(), "gamma".to_owned());
    status.reported_boss = Some(control::model::ReportedBoss { node, epoch: EPOCH, by });
    status.boss = None;
    let told = explain(&picture, Moment::default(), "alpha").expect("a member");
    assert!(told.boss && told.verdict.ends_with("as gamma reports"), "{told:?}");
    assert!(told.if_lost.starts_with("if alpha died now"), "{told:?}");
}

/// What beta's driver knows at its start.
pub(crate) fn background(hooks_are_ready: Result<(), String>) -> Background {
    let text = "[cluster]\nname = \"web\"\n[[member]]\nname = \"beta\"\n\
                address = \"10.0.0.2:26770\"\n[node]\nname = \"beta\"\n";
    let cluster = Source { path: "cluster.toml".into(), text: text.to_owned() };
    let sources = Sources { cluster, node: None, directory: "/etc/boss".into(), own_address: None };
    let config = config::parse(&sources, "beta").expect("valid");
    let runner = RunnerInUse { runner: "direct".to_owned(), why: "a test".to_owned() };
    let start = StartUp {
        sources,
        reloaded: None,
        shadow: false,
        host_name: "beta".to_owned(),
        tls: Authority::new().issue("web", "beta"),
        last_epoch: 0,
        stuck: false,
        lacks_record: false,
        ready: hooks_are_ready,
        served: false,
        last_directory: None,
        demotes: Vec::new(),
        runner,
        executor_pid: 1,
        cleans_up: false,
        health: HealthReport::default(),
        role: None,
        settings_copy: None,
        store: Ok(StoreFiles::default()),
    };
    Background::new(&start, config, ClusterId(7))
}

fn state() -> ClusterState {
    let member = |address: Address, kind, priority, joined| election::Member {
        priority,
        ..election::Member::new(address, kind, joined)
    };
    let ip = |text: &str| Address::Ip(text.parse().expect("an address"));
    let name = Address::Host("gamma.example.org".to_owned(), 26_770);
    let mut gamma = member(name, Kind::Witness, 100, 2);
    gamma.drained = Some(Drained { until: None, reason: "new disk".to_owned() });
    let list = [
        ("alpha", member(ip("10.0.0.1:26770"), Kind::Voter, 200, 0)),
        ("beta", member(ip("10.0.0.2:26770"), Kind::Voter, 100, 1)),
        ("gamma", gamma),
    ];
    let members = Members::new(list.map(|(name, m)| (NodeId::new(name), m))).expect("valid");
    let timing = Timing::of(Profile::Lan);
    let mut state = ClusterState::unborn(members, timing, Policy::default());
    state.version = Version { term: Term(EPOCH), index: 12 };
    state.claim = Claim::Held(Held {
        node: NodeId::new("alpha"),
        incarnation: Incarnation(1),
        epoch: Epoch(EPOCH),
        fence: timing.fence,
        rho_ppm: timing.rho_ppm,
    });
    state.history = vec![HistoryEntry {
        epoch: Epoch(EPOCH),
        node: NodeId::new("alpha"),
        cause: Cause::Elected,
    }];
    state
}

/// Beta's view: alpha leads and is the boss.
pub(crate) fn snapshot() -> Snapshot {
    let alpha = NodeId::new("alpha");
    Snapshot {
        me: NodeId::new("beta"),
        incarnation: Incarnation(2),
        standing: election::Standing::Follower,
        leader: Some(alpha.clone()),
        boss: Some((alpha.clone(), Epoch(EPOCH))),
        acting_leader: None,
        leader_phase: Some(election::Phase::Boss),
        phase: election::Phase::Idle,
        term: Term(EPOCH),
        won_term: None,
        state: Arc::new(state()),
        released_claim: None,
        committed: None,
        lease_left: None,
        promise_left: Span::from_millis(381),
        gives_way_for: Span::ZERO,
        spares_disk: false,
        promise_to: Some(alpha.clone()),
        facts: Facts::default(),
        ineligible: Some(Ineligible::HeldOff(Span::from_secs(34))),
        waits_for: None,
        stuck: false,
        hold_offs: Vec::new(),
        limited: Vec::new(),
        peers: vec![PeerView {
            node: alpha,
            incarnation: None,
            connected: true,
            heard: None,
            facts: None,
            accepted: None,
            is_behind: false,
        }],
    }
}

/// Returns beta's part in the election after a restart with this cluster state.
pub(crate) fn restarted_node(state: ClusterState) -> Node {
    let start = InitialState {
        me: NodeId::new("beta"),
        incarnation: Incarnation(2),
        cluster: ClusterId(7),
        hard: HardState { term: state.version.term, ..HardState::unborn(state) },
        first_term: Term(1),
        last_epoch: Epoch(0),
        stuck: false,
        ready: true,
        seed: 1,
    };
    Node::start(crate::clock::now(), start)
}

/// The golden status with its snapshot, in service and with all voters connected.
fn all_well() -> Picture {
    let mut picture = beta_follows_alpha();
    let status = picture.status_mut();
    for member in &mut status.members {
        (member.connected, member.drained, member.held_off) = (true, None, None);
    }
    status.quorum.connected = 3;
    (status.this.eligible, status.this.why_not) = (true, None);
    picture.snapshot.ineligible = None;
    picture
}

/// Beta leads, but has not begun to act.
fn beta_leads(waits_for: Option<Wait>) -> Picture {
    let mut picture = all_well();
    let beta = NodeId::new("beta");
    let status = picture.status_mut();
    status.boss = None;
    status.this.lease_left_ms = Some(310);
    status.this.phase = Phase::Waiting;
    for member in &mut status.members {
        (member.leader, member.boss) = (member.name == "beta", false);
    }
    let snapshot = &mut picture.snapshot;
    (snapshot.standing, snapshot.leader, snapshot.boss) =
        (election::Standing::Leader, Some(beta), None);
    (snapshot.phase, snapshot.waits_for) = (election::Phase::Waiting, waits_for);
    picture
}

fn of(picture: &Picture, name: &str) -> Explanation {
    explain(picture, Moment::default(), name).expect("a member")
}

#[track_caller]
fn expect(found: &Explanation, about: About, rule: &str, holds: Option<bool>, text: &str) {
    let matching = found.grounds.iter().find(|ground| {
        ground.about == about
            && ground.rule.as_deref().unwrap_or_default() == rule
            && ground.holds == holds
            && ground.text.contains(text)
    });
    assert!(matching.is_some(), "no {about:?} {rule} {holds:?} {text:?} in {found:#?}");
}

#[test]
fn a_follower_is_explained_as_in_the_golden_document() {
    let golden = include_str!("../../../../../control/tests/explanation.json");
    let golden: Explanation = serde_json::from_str(golden).expect("the golden document");
    assert_eq!(of(&beta_follows_alpha(), "beta"), golden);
}

#[test]
fn there_is_no_explanation_for_an_unknown_node() {
    assert_eq!(explain(&all_well(), Moment::default(), "delta"), None);
}

#[test]
fn a_boss_meets_every_condition_of_its_explanation() {
    let mut picture = beta_leads(None);
    picture.status_mut().this.phase = Phase::Boss;
    picture.snapshot.phase = election::Phase::Boss;
    let boss = control::model::Boss {
        node: "beta".to_owned(),
        epoch: 8,
        address: String::new(),
        since_ms: None,
        phase: Phase::Boss,
    };
    picture.status_mut().boss = Some(boss);
    let found = of(&picture, "beta");
    assert!(found.boss);
    assert_eq!(found.verdict, "beta is the boss, epoch 8");
    assert!(found.grounds.iter().all(|ground| ground.holds == Some(true)), "{found:#?}");
    expect(&found, About::Lease, "L1", Some(true), "310 ms");
    expect(&found, About::Phase, "W1 to W5", Some(true), "epoch 8");
    expect(&found, About::Preference, "C1", Some(true), "failback = never");
    assert!(
        found.if_lost.starts_with("if beta died now, alpha would take over"),
        "{}",
        found.if_lost
    );
}

#[test]
fn a_leader_that_waits_is_told_for_which_rule() {
    type Case = (Wait, About, &'static str, &'static str);
    let window = Wait::FenceWindow(Span::from_millis(640));
    let cases: [Case; 6] = [
        (Wait::Commit, About::Commit, "W1", "no version of its own term"),
        (window, About::Window, "W2", "alpha has the claim, epoch 1790000007"),
        (Wait::Executor, About::Window, "W2", "its own executor"),
        (Wait::Claim, About::Claim, "W3", "not committed yet"),
        (Wait::Margin, About::Margin, "W4", "less than 80 ms"),
        (Wait::Spent, About::Phase, "R2", "its epoch cannot be used again"),
    ];
    for (wait, about, rule, text) in cases {
        let found = of(&beta_leads(Some(wait)), "beta");
        assert_eq!(found.verdict, "beta leads but is not the boss: there is no boss");
        expect(&found, about, rule, Some(false), text);
    }
    let found = of(&beta_leads(Some(window)), "beta");
    expect(&found, About::Window, "W2", Some(false), "640 ms left");
    expect(&found, About::Commit, "W1", Some(true), "committed");
    expect(&found, About::Margin, "W4", None, "checked after");
}

#[test]
fn the_explanation_of_a_leader_includes_a_pause_and_unusable_hooks() {
    let mut picture = beta_leads(Some(Wait::Paused));
    let paused = Paused { until: None, reason: "upgrade".to_owned() };
    Arc::make_mut(&mut picture.snapshot.state).paused = Some(paused);
    picture.snapshot.ineligible = Some(Ineligible::NotReady);
    picture.status_mut().this.why_not = Some("10-address is writable by others".to_owned());
    let found = of(&picture, "beta");
    expect(&found, About::Pause, "W5", Some(false), "paused (upgrade)");
    expect(&found, About::Eligibility, "W5", Some(false), "10-address is writable");
    assert!(found.if_lost.contains("the cluster is paused"), "{}", found.if_lost);
}

#[test]
fn the_explanation_of_another_node_has_only_what_is_known_here() {
    let picture = all_well();
    let found = of(&picture, "alpha");
    assert!(found.boss);
    assert_eq!((found.node.as_str(), found.asked.as_str()), ("alpha", "beta"));
    expect(&found, About::Eligibility, "W5", Some(true), "as far as beta knows");
    assert!(found.grounds.iter().all(|ground| ground.about != About::Lease), "{found:#?}");

    let found = of(&picture, "gamma");
    expect(&found, About::Eligibility, "W5", Some(false), "it is a witness");
    assert!(found.grounds.iter().all(|ground| ground.about != About::Preference));

    let mut picture = beta_leads(None);
    picture.status_mut().members[0].hooks_ok = Some(false);
    let found = of(&picture, "alpha");
    expect(&found, About::Eligibility, "W5", Some(false), "its hooks are not in order");
    let alarm = |level, text: &str| Alarm { level, text: text.to_owned() };
    picture.status_mut().alarms = vec![
        alarm(Level::Degraded, "gamma: its disk is full"),
        alarm(Level::Degraded, "alpha: 50-job is writable by others"),
    ];
    let found = of(&picture, "alpha");
    expect(&found, About::Eligibility, "W5", Some(false), "50-job is writable by others");
    picture.status_mut().members[0].hooks_ok = Some(true);
    picture.status_mut().members[0].vote_lost = Some("its disk is full".to_owned());
    let found = of(&picture, "alpha");
    expect(&found, About::Eligibility, "W5", Some(false), "its disk is full");
    assert!(!found.if_lost.contains("alpha"), "{}", found.if_lost);
}

#[test]
fn the_hooks_of_a_lost_member_are_no_reason() {
    let mut picture = beta_leads(None);
    let alpha = &mut picture.status_mut().members[0];
    (alpha.connected, alpha.hooks_ok) = (false, Some(false));
    let found = of(&picture, "alpha");
    assert!(found.grounds.iter().all(|ground| !ground.text.contains("its hooks")), "{found:#?}");
    expect(&found, About::Quorum, "", Some(false), "beta is not connected to it");
}

#[test]
fn the_role_of_a_node_is_explained_or_why_it_has_none() {
    let mut picture = all_well();
    let role = |picture: &Picture, name: &str| of(picture, name).role.unwrap_or_default();
    let alpha =
        "alpha has the role green, epoch 1790000007, because 1/3 of 2 members should have it";
    assert_eq!(role(&picture, "alpha"), alpha);
    assert_eq!(role(&picture, "gamma"), "gamma has no role: it is a witness");
    let status = picture.status_mut();
    status.members[2].kind = control::model::Kind::Voter;
    assert_eq!(role(&picture, "gamma"), "gamma has no role: each role has enough members");
    let status = picture.status_mut();
    (status.roles[1].wanted, status.paused) =
        (2, Some(control::model::Paused { reason: None, until_s: None }));
    assert!(role(&picture, "gamma").contains("while the cluster is paused"));
    let mut cut_off = all_well();
    let status = cut_off.status_mut();
    (status.members[0].leader, status.members[1].role) = (false, None);
    assert!(role(&cut_off, "beta").contains("only a leader gives roles"));
    let mut attached = all_well();
    let status = attached.status_mut();
    status.roles.retain(|role| role.share != "rest");
    status.members[2].address = crate::config::nowhere();
    assert!(role(&attached, "gamma").contains("an attached observer gets only a role with"));
    let status = picture.status_mut();
    status.roles.clear();
    assert_eq!(of(&picture, "gamma").role, None);

    let mut picture = all_well();
    let status = picture.status_mut();
    status.members.iter_mut().for_each(|member| member.leader = false);
    "gamma".clone_into(&mut status.node);
    assert_eq!(role(&picture, "alpha"), alpha, "it may know a leader");
    "alpha".clone_into(&mut picture.status_mut().node);
    assert!(role(&picture, "alpha").starts_with("alpha had the role green"));
}

#[test]
fn a_node_whose_demote_has_failed_cannot_be_boss_whichever_node_is_asked() {
    for name in ["alpha", "beta"] {
        let mut picture = beta_leads(None);
        expect(&of(&picture, name), About::Eligibility, "W5", Some(true), "it can be boss");
        let stuck = format!("{name}: its job may still be active");
        for text in [format!("{}{stuck}", of_lost(name)), stuck] {
            picture.status_mut().alarms = vec![Alarm { level: Level::Unsafe, text }];
            let found = of(&picture, name);
            expect(&found, About::Eligibility, "W2", Some(false), "its job may still be active");
            assert!(!found.if_lost.contains(&format!("{name} is the next")), "{}", found.if_lost);
        }
    }
}

#[test]
fn a_node_without_a_quorum_and_one_that_restarted_are_told_so() {
    let mut picture = all_well();
    (picture.snapshot.leader, picture.snapshot.boss) = (None, None);
    let status = picture.status_mut();
    status.quorum.connected = 1;
    status.boss = None;
    status.this.promise_to = None;
    for member in &mut status.members {
        member.connected = member.name == "beta";
        (member.leader, member.boss) = (false, false);
    }
    let found = of(&picture, "beta");
    expect(&found, About::Quorum, "L1", Some(false), "1 of 3 voters");
    expect(&found, About::Promise, "S1", Some(false), "before it restarted");
    expect(&found, About::Leader, "C1", Some(false), "no leader is known");
    assert!(found.if_lost.contains("no node could become boss: 1 of 3"), "{}", found.if_lost);
    // The reasons against it come first.
    let first = found.grounds.iter().position(|ground| ground.holds == Some(true));
    assert!(found.grounds[..first.expect("it is eligible")].iter().all(|g| g.holds != Some(true)));
}

#[test]
fn the_first_criterion_that_differs_decides() {
    let mut picture = all_well();
    let state = Arc::make_mut(&mut picture.snapshot.state);
    let level = state
        .members
        .iter()
        .map(|(name, member)| (name.clone(), election::Member { priority: 100, ..member.clone() }));
    state.members = Members::new(level.collect::<Vec<_>>()).expect("valid");
    for member in &mut picture.status_mut().members {
        (member.priority, member.effective_priority) = (100, None);
    }
    let found = of(&picture, "beta");
    expect(&found, About::Preference, "C1", Some(false), "by joining as number 1 against 2");
    state_prefers(&mut picture, &[Criterion::HighestAddress]);
    expect(&of(&picture, "beta"), About::Preference, "C1", Some(true), "(highest-address)");
    expect(
        &of(&picture, "alpha"),
        About::Preference,
        "C1",
        Some(true),
        "10.0.0.2 against 10.0.0.1",
    );
}

fn state_prefers(picture: &mut Picture, criteria: &[Criterion]) {
    Arc::make_mut(&mut picture.snapshot.state).policy.prefer = criteria.to_vec();
}

#[test]
fn an_old_picture_says_that_all_of_it_may_be_over() {
    let later = Moment::default().plus(Span::from_secs(6));
    let found = explain(&all_well(), later, "beta").expect("a member");
    assert_eq!(found.grounds[0].about, About::Picture);
    assert_eq!(found.age_ms, 6_000);
}
