//! Composes the [`Status`] document: the boss, the quorum and the latest bosses. Its other parts are
//! in [`alarms`], [`member`] and [`this_node`].

mod alarms;
mod member;
mod this_node;

use control::hooks::HookFile;
use control::model::{self, Status};
use election::{
    Claim, ClusterId, Founding, MemberChanges, Moment, NodeId, Phase, RoleRule, Snapshot, Span,
};

use super::Background;
use crate::clock;
use crate::config::{canonical_of, differing_keys};
use crate::elector::peers::LinkStatus;
use crate::elector::peers::health::{Health, HealthAlarm};
use crate::elector::peers::presence::MOST_TROUBLES;
use crate::elector::view::chronicle::cause;
use crate::elector::view::versions::versions;
use crate::elector::view::votes::about_number;
use crate::elector::view::{posture, roles};
use crate::hooks::target::is_target;
use crate::ipc::transition_id;
use crate::tls::identity;

const VERSION: &str = env!("CARGO_PKG_VERSION");

/// If the boss changes in order, the next one acts within this time.
const MOVES: Span = Span::from_secs(5);
/// If the others have lost the boss too, they report that within this time.
const LOSS_REPORTED: Span = Span::from_millis(700);
/// The number of bosses in the status.
const HISTORY: usize = 10;

/// N11.
const GIVES_WAY: &str =
    "this server cannot be boss, and waits some seconds so that the other one can take over";

impl Background {
    /// Composes the document.
    pub(super) fn status(&self, now: Moment, snapshot: &Snapshot, links: &[LinkStatus]) -> Status {
        let (state, own_phase) = (&snapshot.state, self.own_phase(snapshot));
        let members: Vec<model::Member> = state
            .members
            .iter()
            .map(|(name, member)| self.member(now, name, member, snapshot, links))
            .collect();
        let voters = state.members.voting().count();
        let connected = members.iter().filter(|member| member.votes_now()).count();
        // A shadow has no tasks and no hooks, so it gets no role. A removed server hears from no member,
        // so it cannot count.
        let is_member = members.iter().any(|member| member.name == snapshot.me.as_str());
        let counts = is_member && !self.config.node.shadow;
        let rules: &[RoleRule] = if counts { &state.policy.roles } else { &[] };
        let shared_out = roles::shown(rules, &members, state.paused.is_some());
        let (follows, detached) = self.following(&state.members);
        let mut status = Status {
            cluster: self.config.cluster.name.clone(),
            cluster_id: cluster_id(self.cluster, state.founding),
            node: snapshot.me.to_string(),
            version: VERSION.to_owned(),
            pids: model::Pids { elector: std::process::id(), executor: Some(self.executor_pid) },
            age_ms: 0,
            taken: model::Taken { boot_ns: now.boot, raw_ns: now.raw },
            quorum: model::Quorum {
                voters: count(voters),
                needed: count(state.members.quorum()),
                connected: count(connected),
            },
            boss: boss(snapshot, own_phase, self.chronicle.acts_for(now)),
            reported_boss: self.reported_boss(now, snapshot, links),
            this: self.this_node(snapshot, &members),
            // A node without a quorum does not know what the others do.
            moving: connected >= state.members.quorum()
                && is_moving(snapshot, self.chronicle.without(now)),
            // The posture has the advice for two voters.
            notes: versions(&members, state.member_changes == MemberChanges::Frozen)
                .into_iter()
                .chain(about_number(count(voters)).filter(|_| voters > 2))
                .chain(self.member_log.new_disks(clock::wall_s(), &members))
                .chain(follows)
                .chain((snapshot.gives_way_for > Span::ZERO).then(|| GIVES_WAY.to_owned()))
                .collect(),
            members,
            candidates: self.candidates.shown(now),
            paused: state.paused.as_ref().map(|paused| model::Paused {
                reason: Some(paused.reason.clone()).filter(|reason| !reason.is_empty()),
                until_s: paused.until,
            }),
            stay: state.stay,
            roles: shared_out,
            timing: timing(snapshot),
            history: history(snapshot),
            posture: model::Posture { level: model::Level::Safe, reasons: Vec::new() },
            alarms: self.alarms(now, snapshot, links),
            max_loop_gap_us: self.gaps.max_us(),
            p999_loop_gap_us: self.gaps.p999_us(),
            file_differs: self.file_differs(snapshot),
            shadow: self.config.node.shadow,
            certificate: self.certificates.own(),
            discovery: self.discovery.clone(),
            addresses: self.addresses.all.clone(),
            messages: self.messages.clone(),
            observers: self.attached_observers(&state.members),
        };
        status.alarms.extend(detached);
        let own = self.address_alarms(now, snapshot);
        let own = own.iter().map(|alarm| (snapshot.me.as_str(), alarm.shown()));
        let reported: Vec<_> =
            own.chain(self.healths.alarms(now)).chain(self.new_to_store(snapshot)).collect();
        status.alarms.extend(reported.iter().map(|(_, alarm)| alarm.clone()));
        if snapshot.leader.is_some() {
            let short = self.short_roles.alarms(now, &state.timing, &status);
            status.alarms.extend(short);
        }
        // A detached observer would never hear that these have ended.
        if !state.members.has_vote(&snapshot.me) && posture::detached(&status).is_none() {
            let others = self.told_troubles.iter().filter(|(name, _)| name != snapshot.me.as_str());
            status.alarms.extend(others.map(|(_, alarm)| alarm.shown()));
        }
        posture::add_to_members(&mut status, reported);
        status.posture = posture::judge(&status);
        if let Some(alarm) = self.worse_verdict(&status) {
            status.alarms.push(alarm);
            status.posture = posture::judge(&status);
        }
        status
    }

    /// Returns the boss that a connected member follows, if this node is cut off from it.
    pub(super) fn reported_boss(
        &self,
        now: Moment,
        snapshot: &Snapshot,
        links: &[LinkStatus],
    ) -> Option<model::ReportedBoss> {
        if snapshot.leader.is_some() || boss(snapshot, snapshot.phase, None).is_some() {
            return None;
        }
        let reports = snapshot.state.members.iter().filter_map(|(by, _)| {
            let (epoch, node) = self.healths.of(by)?.boss.clone()?;
            Some(model::ReportedBoss { node, epoch, by: by.to_string() })
        });
        let latest = reports.max_by_key(|report| report.epoch)?;
        let link = links.iter().find(|link| link.peer == latest.node)?;
        let is_settled = self.chronicle.without(now).is_none_or(|it| it >= LOSS_REPORTED);
        let is_cut_off = !link.connected && link.since.elapsed(now) >= LOSS_REPORTED && is_settled;
        let is_current = snapshot.state.history.last().is_none_or(|it| it.epoch.0 <= latest.epoch);
        (is_cut_off && is_current).then_some(latest)
    }

    /// Returns the keys in which cluster.toml differs from the cluster.
    fn file_differs(&self, snapshot: &Snapshot) -> Vec<String> {
        let (state, me) = (&snapshot.state, &snapshot.me);
        if state.is_unborn() || state.members.find(me).is_none() {
            return Vec::new();
        }
        let mut keys = differing_keys(&self.file, &canonical_of(&self.config.cluster.name, state));
        // A new server is an observer in its own file. The cluster gives it its vote later, and the
        // file can stay.
        let kind = format!("member.{me}.kind");
        let observer = format!("{kind} = observer");
        if self.file.lines().any(|line| line == observer) {
            keys.retain(|key| *key != kind);
        }
        keys
    }

    /// Returns this node's health, as the other members should show it.
    pub(super) fn health(
        &self,
        now: Moment,
        status: &Status,
        snapshot: &Snapshot,
        links: &[LinkStatus],
    ) -> Health {
        let alarms = self.alarms(now, snapshot, links).into_iter();
        let alarms = alarms.map(|alarm| (alarm.level, alarm.text));
        let alarms = alarms.chain(posture::of_this_node(status)).chain(posture::in_use(status));
        let alarm = |(level, text)| HealthAlarm { is_unsafe: level == model::Level::Unsafe, text };
        Health {
            version: status.version.clone(),
            stores_votes: snapshot.facts.disk_ok,
            ready: self.readiness().is_ok(),
            hooks: self.hook_count(),
            promote_failed: self.promote_failed.clone(),
            alarms: alarms.map(alarm).collect(),
            followers: self.hooks.followers,
            since_s: self.since_s,
            checks: self.checks.to_vec(),
            addresses: self.address_alarms(now, snapshot),
            score: snapshot.facts.health.score,
            observers: self.told_observers(),
            has_address: !self.config.addresses.is_empty(),
            boss: snapshot.boss.as_ref().map(|(node, epoch)| (epoch.0, node.to_string())),
            voters: connected_voters(snapshot),
            ignores_store: snapshot.state.members.store().is_some() && self.store.is_none(),
        }
    }

    /// Returns the problems of the members without a vote, by name, for the leader to tell.
    pub(in crate::elector) fn troubles_without_vote(
        &self,
        status: &Status,
    ) -> Vec<(String, HealthAlarm)> {
        let ends = posture::ends(status);
        let mut troubles = Vec::new();
        for member in status.members.iter().filter(|member| !member.voter) {
            let health = self.healths.of(&NodeId::new(&member.name));
            let alarms = health.into_iter().flat_map(|health| health.alarms.iter().cloned());
            let ends = ends.iter().filter(|end| end.member.as_ref() == Some(&member.name));
            let ends = ends.map(|end| HealthAlarm { is_unsafe: false, text: end.text.clone() });
            troubles.extend(alarms.chain(ends).map(|alarm| (member.name.clone(), alarm)));
        }
        troubles.truncate(MOST_TROUBLES);
        troubles
    }

    /// Returns the number of hooks, without the one that starts the units that follow the boss.
    fn hook_count(&self) -> u32 {
        let runs = |file: &&HookFile| file.runs && !is_target(&file.hook);
        count(self.hooks.files.iter().filter(runs).count())
    }
}

/// Returns the id as it is shown. A cluster that was founded anew has another one.
fn cluster_id(id: ClusterId, founding: Option<Founding>) -> String {
    let id = founding
        .map_or(id, |Founding { term, by }| ClusterId(identity::of_founding(id.0, term.0, by.0)));
    format!("{id:?}")
}

/// Returns whether no boss acts only because the boss is changing. That takes no longer than a
/// voter's promise and the promote hooks. After [`MOVES`] `without` a boss, something is wrong.
fn is_moving(snapshot: &Snapshot, without: Option<Span>) -> bool {
    let state = &snapshot.state;
    let has_let_go = match &state.claim {
        // A voter knows no leader between its vote and the first heartbeat.
        Claim::None => true,
        // An observer keeps the name of a leader that is silent.
        Claim::Held(held) => {
            let is_heard = held.node == snapshot.me || snapshot.promise_left > Span::ZERO;
            snapshot.leader.as_ref() == Some(&held.node) && is_heard
        }
        Claim::Unknown => false,
    };
    let is_young = without.is_some_and(|without| without < MOVES);
    snapshot.boss.is_none() && state.paused.is_none() && has_let_go && is_young
}

fn boss(snapshot: &Snapshot, own_phase: Phase, since: Option<Span>) -> Option<model::Boss> {
    // A leader that is being promoted is shown as boss, so status says "promoting" and not "no
    // boss".
    let on_its_way = (snapshot.phase != Phase::Idle && snapshot.phase != Phase::Waiting)
        .then(|| snapshot.state.history.last())
        .flatten()
        .filter(|last| last.node == snapshot.me)
        .map(|last| (last.node.clone(), last.epoch));
    // The others show the phase that the leader reports, so that all members judge it alike.
    let leader = snapshot.acting_leader.as_ref();
    let other = leader.map(|(node, epoch, _)| (node.clone(), *epoch));
    let (node, epoch) = snapshot.boss.clone().or(other).or(on_its_way)?;
    let address = snapshot.state.members.find(&node).map(|m| m.address.to_string());
    let reported = match leader {
        Some((leader, _, reported)) if *leader == node => *reported,
        _ if node == snapshot.me => own_phase,
        _ => Phase::Boss,
    };
    Some(model::Boss {
        node: node.to_string(),
        epoch: epoch.0,
        address: address.unwrap_or_default(),
        since_ms: since.map(Span::as_millis),
        phase: phase(reported),
    })
}

fn phase(phase: Phase) -> model::Phase {
    match phase {
        Phase::Idle => model::Phase::Idle,
        Phase::Waiting => model::Phase::Waiting,
        Phase::Promoting => model::Phase::Promoting,
        Phase::Boss => model::Phase::Boss,
        Phase::Demoting => model::Phase::Demoting,
        Phase::Fencing => model::Phase::Fencing,
    }
}

fn timing(snapshot: &Snapshot) -> model::Timing {
    let timing = &snapshot.state.timing;
    model::Timing {
        profile: timing.profile.name().to_owned(),
        heartbeat_ms: timing.heartbeat.as_millis(),
        lease_ms: timing.lease.as_millis(),
        promise_ms: timing.promise().as_millis(),
        fence_ms: timing.fence.as_millis(),
        rho: f64::from(timing.rho_ppm) / 1e6,
    }
}

fn history(snapshot: &Snapshot) -> Vec<model::Transition> {
    let latest = snapshot.state.history.iter().rev().take(HISTORY);
    latest
        .map(|entry| model::Transition {
            epoch: entry.epoch.0,
            node: entry.node.to_string(),
            cause: cause(&snapshot.state, entry),
            transition: transition_id(entry.node.as_str(), entry.epoch.0, "promote"),
        })
        .collect()
}

fn count(number: usize) -> u32 {
    u32::try_from(number).unwrap_or(u32::MAX)
}

/// Returns the other servers with a vote that this node is connected to. Only voters need that of each
/// other, for `[fence]`.
fn connected_voters(snapshot: &Snapshot) -> Vec<String> {
    let members = &snapshot.state.members;
    let is_server = |node: &NodeId| members.store().is_none_or(|(store, _)| store != node);
    let connected = snapshot.peers.iter().filter(|peer| peer.connected).map(|peer| &peer.node);
    let voters = connected.filter(|node| members.has_vote(node) && is_server(node));
    voters.filter(|_| members.has_vote(&snapshot.me)).map(NodeId::to_string).collect()
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use election::{Kind, Member, Members};

    use super::*;
    use crate::elector::view::explain::tests::{background, snapshot};
    use crate::elector::view::picture::Picture;

    #[test]
    fn a_status_is_composed_later_from_the_facts_of_its_picture() {
        let mut background = background(Ok(()));
        let before = background.paint(Moment::default(), snapshot(), Vec::new());
        background.alarm = Some("its effects may still be active".to_owned());
        let after = background.paint(Moment::default(), snapshot(), Vec::new());
        let alarms = |picture: &Picture| -> Vec<String> {
            picture.status().alarms.iter().map(|alarm| alarm.text.clone()).collect()
        };
        assert_eq!(alarms(&after), ["beta: its effects may still be active"]);
        assert!(alarms(&before).is_empty());
        assert!(std::ptr::eq(after.status(), after.status()), "it is composed once");
        let (status, health) = (after.status(), after.health());
        assert_eq!(status.boss.as_ref().map(|boss| boss.node.as_str()), Some("alpha"));
        assert_eq!((status.quorum.voters, status.quorum.connected), (3, 1));
        assert!(health.ready && health.alarms[0].is_unsafe, "{health:?}");
    }

    #[test]
    fn a_member_without_a_vote_shows_the_problems_that_the_leader_tells_of_the_others() {
        let mut background = background(Ok(()));
        let trouble = |name: &str| {
            let text = format!("{name}: its disk is full");
            (name.to_owned(), HealthAlarm { is_unsafe: false, text })
        };
        background.told_troubles = vec![trouble("beta"), trouble("delta")];
        let mut snapshot = snapshot();
        let mut alarms = |snapshot: &Snapshot| -> Vec<String> {
            let picture = background.paint(Moment::default(), snapshot.clone(), Vec::new());
            picture.status().alarms.iter().map(|alarm| alarm.text.clone()).collect()
        };
        assert!(alarms(&snapshot).is_empty(), "beta has a vote, and is connected to all");
        let members = snapshot.state.members.iter().map(|(name, member)| {
            let kind = if *name == snapshot.me { Kind::Observer } else { member.kind };
            (name.clone(), Member { kind, ..member.clone() })
        });
        let members = Members::new(members.collect::<Vec<_>>()).expect("valid");
        Arc::make_mut(&mut snapshot.state).members = members;
        assert_eq!(alarms(&snapshot), ["delta: its disk is full"]);
        background.observers = crate::elector::observers::Observers::Follows(Arc::default());
        let picture = background.paint(Moment::default(), snapshot, Vec::new());
        let alarms = &picture.status().alarms;
        assert!(!alarms.iter().any(|alarm| alarm.text.contains("delta")), "{alarms:?}");
    }

    #[test]
    fn a_node_without_a_quorum_does_not_say_that_the_boss_moves() {
        let mut background = background(Ok(()));
        let mut snapshot = snapshot();
        background.paint(Moment::default(), snapshot.clone(), Vec::new());
        snapshot.boss = None;
        Arc::make_mut(&mut snapshot.state).claim = Claim::None;
        let picture = background.paint(Moment::default(), snapshot.clone(), Vec::new());
        assert!(is_moving(&snapshot, background.chronicle.without(Moment::default())));
        assert_eq!((picture.status().quorum.connected, picture.status().moving), (1, false));
    }

    #[test]
    fn the_boss_counts_as_moving_between_release_and_promote_for_a_limited_time() {
        let soon = Some(Span::from_millis(300));
        let mut snapshot = snapshot();
        assert!(!is_moving(&snapshot, soon), "alpha acts");
        snapshot.boss = None;
        assert!(is_moving(&snapshot, soon), "alpha is elected and has the claim");
        snapshot.promise_left = Span::ZERO;
        assert!(!is_moving(&snapshot, soon), "an observer has not heard of alpha for a while");
        snapshot.leader = None;
        assert!(!is_moving(&snapshot, soon), "alpha is lost and may still act");
        Arc::make_mut(&mut snapshot.state).claim = Claim::None;
        assert!(is_moving(&snapshot, soon), "alpha has released, and this node has just voted");
        // Without a quorum, it stays like this.
        assert!(!is_moving(&snapshot, Some(MOVES)));
        assert!(!is_moving(&snapshot, None), "it is unknown since when");
    }
}
