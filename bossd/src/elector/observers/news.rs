//! What the observers of a member are told. Each part is encoded once for all of them, from the latest
//! picture of this node. The election's thread has no part in it.

use std::collections::VecDeque;
use std::sync::Arc;

use control::model::{Level, Presence};
use election::{
    Address, Claim, ClusterId, Envelope, Message, Moment, NodeId, Phase, Snapshot, Span, Standing,
    Version,
};

use super::wire::{self, PassedOn, kind};
use crate::elector::peers::Frame;
use crate::elector::peers::health::HealthAlarm;
use crate::elector::peers::presence::{Absence, MOST_TROUBLES, PresenceReport, Youngest};
use crate::elector::peers::wire::{Said, encode};
use crate::elector::view::chronicle::Chronicle;
use crate::elector::view::picture::Picture;
use crate::state::extensions::to_bytes;

/// The shortest time between two cluster states, and between two reports about the members. A new boss
/// is told at once. So are other voters and their addresses: a moment later, one of them may be the boss,
/// or the present ones may all be gone.
const BETWEEN_TWO: Span = Span::from_secs(1);
/// The time between two signs of life.
pub const ALIVE: Span = Span::from_secs(5);
/// The messages that can wait for an observer that reads slowly.
const MOST_SAID: usize = 16;
/// The longest problem that is passed on, in characters.
const LONGEST_TEXT: usize = 1_000;

#[derive(Debug, Clone)]
struct NewsPart {
    /// The number of the bulletin in which it was new.
    since: u64,
    bytes: Arc<[u8]>,
}

/// All that an observer should know at one moment.
#[derive(Debug, Clone)]
pub struct Bulletin {
    /// Each bulletin has a higher number than the one before.
    pub number: u64,
    state: Option<(Version, NewsPart)>,
    leader: Option<NewsPart>,
    presence: Option<NewsPart>,
    /// What `presence` says, and when that was.
    report: Option<Arc<(Moment, PresenceReport)>>,
    said: VecDeque<NewsPart>,
    alive: Arc<[u8]>,
    chronicle: Option<Chronicle>,
}

impl Bulletin {
    /// Returns the times of the bosses for a new connection. They count back from `now`, so each gets a
    /// frame of its own. The first bulletin has none.
    pub fn sights(&self, now: Moment) -> Option<Arc<[u8]>> {
        encoded(&Frame::new(kind::SIGHTS, to_bytes(&self.chronicle.as_ref()?.sights(now))))
    }

    /// Returns the report about the members for a new connection. It may be hours old, and its times count
    /// back from `now` too.
    fn presence_at(&self, now: Moment) -> Option<Arc<[u8]>> {
        let (at, report) = self.report.as_deref()?;
        encoded(&Frame::new(kind::PRESENCE, report.clone().after(at.elapsed(now)).to_body()))
    }

    /// Returns the frames that an observer does not have yet, or a sign of life if there are none.
    /// `told` is the number of the last bulletin that it got on this connection. `has` is the version of
    /// the cluster state that it has from elsewhere.
    pub fn after(&self, now: Moment, told: Option<u64>, has: Option<(u64, u64)>) -> Vec<Arc<[u8]>> {
        if told == Some(self.number) {
            return Vec::new();
        }
        let is_known =
            |version: &Version| told.is_none() && has == Some((version.term.0, version.index));
        let state = self.state.iter().filter(|(version, _)| !is_known(version));
        // A message counts only while an observer is there.
        let said = self.said.iter().filter(|_| told.is_some());
        let presence = self.presence.iter().filter(|_| told.is_some());
        let parts = state.map(|(_, part)| part).chain(&self.leader).chain(presence);
        let new = parts.chain(said).filter(|part| part.since > told.unwrap_or(0));
        let mut frames: Vec<_> = new.map(|part| Arc::clone(&part.bytes)).collect();
        if told.is_none() {
            frames.extend(self.presence_at(now));
        }
        if frames.is_empty() {
            frames.push(Arc::clone(&self.alive));
        }
        frames
    }
}

/// Writes the bulletins.
pub struct Editor {
    last: Bulletin,
    at: Moment,
    state_at: Moment,
    /// The members with a vote in the last state.
    voters: Vec<(NodeId, Address)>,
    presence_at: Moment,
    /// What was last told about the members, without the times.
    presence: Option<PresenceReport>,
    /// The latest messages of the last picture.
    heard: Vec<(u64, u64)>,
}

impl Default for Editor {
    fn default() -> Self {
        let alive = encoded(&Frame::new(kind::ALIVE, Vec::new())).unwrap_or_default();
        let (state, leader, presence, report, chronicle) = (None, None, None, None, None);
        let said = VecDeque::new();
        let last = Bulletin { number: 0, state, leader, presence, report, said, alive, chronicle };
        let never = Moment::default();
        Self {
            last,
            at: never,
            state_at: never,
            voters: Vec::new(),
            presence_at: never,
            presence: None,
            heard: Vec::new(),
        }
    }
}

impl Editor {
    /// Returns the last bulletin. The first one is empty.
    pub fn last(&self) -> Bulletin {
        self.last.clone()
    }

    /// Returns a new bulletin if something has changed, or if a sign of life is due.
    pub fn edit(&mut self, now: Moment, picture: &Picture) -> Option<Bulletin> {
        let is_first = self.last.number == 0;
        let number = self.last.number + 1;
        let part = |frame: &Frame| encoded(frame).map(|bytes| NewsPart { since: number, bytes });
        let (cluster, snapshot) = (picture.background.cluster_id(), &picture.snapshot);
        let heartbeat = leader(cluster, snapshot);
        let mut has_changed = false;

        let version = snapshot.state.version;
        let known = self.last.state.as_ref().map(|(version, _)| *version);
        let voters = || {
            let voting = snapshot.state.members.iter().filter(|(_, member)| member.kind.votes());
            voting.map(|(name, member)| (name.clone(), member.address.clone())).collect::<Vec<_>>()
        };
        if let Some(heartbeat) = &heartbeat
            && known != Some(version)
            && !snapshot.state.is_unborn()
            // The disk of the leader may still refuse it, and an observer takes no version back.
            && snapshot.committed != Some(false)
            && (voters() != self.voters || self.state_at.plus(BETWEEN_TWO).over_when_either(now))
            && let Some(part) = part(&state(heartbeat, snapshot))
        {
            (self.last.state, self.state_at) = (Some((version, part)), now);
            self.voters = voters();
            has_changed = true;
        }

        let frame = heartbeat.map_or_else(
            || Frame::new(kind::NO_LEADER, Vec::new()),
            |heartbeat| passed_on(kind::LEADER, &heartbeat),
        );
        let leader = part(&frame);
        let is_same = |old: &NewsPart| leader.as_ref().is_some_and(|new| new.bytes == old.bytes);
        if !self.last.leader.as_ref().is_some_and(is_same) {
            self.last.leader = leader;
            has_changed = true;
        }

        let presence_is_due = self.presence_at.plus(BETWEEN_TWO).over_when_either(now);
        // Otherwise the moment without a boss in a switchover would last a second on each observer.
        let is_safe_again = picture.status().posture.level == Level::Safe
            && self.presence.as_ref().is_some_and(|told| told.verdict.is_some());
        // A server that was removed would report that all members are lost.
        if !picture.is_removed() && (is_first || presence_is_due || is_safe_again) {
            let report = presence(picture);
            let mut told = report.clone();
            for absence in &mut told.absent {
                absence.for_ms = None;
            }
            if self.presence.as_ref() != Some(&told) {
                self.last.presence = part(&Frame::new(kind::PRESENCE, report.to_body()));
                self.last.report = Some(Arc::new((now, report)));
                (self.presence, self.presence_at) = (Some(told), now);
                has_changed = true;
            }
        }

        let said = picture.background.said();
        let new = said.iter().rev().filter(|said| !self.heard.contains(&number_of(said)));
        let new: Vec<_> = new.filter(|_| !is_first).collect();
        for said in new {
            self.last.said.extend(part(&Frame::new(kind::SAID, to_bytes(said))));
            has_changed = true;
        }
        while self.last.said.len() > MOST_SAID {
            self.last.said.pop_front();
        }
        self.heard = said.iter().map(number_of).collect();

        if !has_changed && !self.at.plus(ALIVE).over_when_either(now) {
            return None;
        }
        (self.last.number, self.at) = (number, now);
        self.last.chronicle = Some(picture.chronicle().clone());
        Some(self.last.clone())
    }
}

fn number_of(said: &Said) -> (u64, u64) {
    (said.session, said.number)
}

/// Returns `None` for a frame that is too long, which no valid message is.
fn encoded(frame: &Frame) -> Option<Arc<[u8]>> {
    frame.to_stream().ok().map(Arc::from)
}

/// Returns a heartbeat of the leader that this node follows, or of this node if it leads. Its number and
/// its permit are for the receiver to set.
fn leader(cluster: ClusterId, snapshot: &Snapshot) -> Option<Envelope> {
    let from = snapshot.leader.clone()?;
    let leads = snapshot.standing == Standing::Leader;
    if !leads && (snapshot.promise_left == Span::ZERO || snapshot.leader_phase.is_none()) {
        // It has been silent for too long, or has only sent its state so far. A guess at its phase would
        // replace what the observers know from their other member.
        return None;
    }
    let incarnation = snapshot.state.members.find(&from)?.incarnation?;
    let (phase, epoch) = match (&snapshot.acting_leader, &snapshot.boss) {
        (Some((node, epoch, phase)), _) if *node == from => (*phase, Some(*epoch)),
        (_, Some((node, epoch))) if *node == from => (Phase::Boss, Some(*epoch)),
        // The same as its own heartbeats say while it promotes or demotes.
        _ => match &snapshot.state.claim {
            Claim::Held(held) if leads && held.node == from && snapshot.phase.has_permit() => {
                (snapshot.phase, Some(held.epoch))
            }
            _ if snapshot.is_leader_idle() => (Phase::Idle, None),
            _ => (Phase::Waiting, None),
        },
    };
    // The version would make each new state a new heartbeat.
    let (version, promise) = (Version::default(), snapshot.state.timing.promise());
    let message = Message::Heartbeat { seq: 0, version, promise, phase, epoch, permit: None };
    // An observer that took a term which nobody wins would ignore the winner of a lower one.
    let term = snapshot.won_term.unwrap_or(snapshot.term);
    Some(Envelope { cluster, from, incarnation, term, message })
}

fn state(heartbeat: &Envelope, snapshot: &Snapshot) -> Frame {
    let message = Message::Publish { state: Arc::clone(&snapshot.state) };
    // A state is of its leader's term.
    let term = snapshot.state.version.term;
    passed_on(kind::STATE, &Envelope { term, message, ..heartbeat.clone() })
}

fn passed_on(kind: u16, envelope: &Envelope) -> Frame {
    let (node, incarnation) = (envelope.from.to_string(), envelope.incarnation.0);
    wire::frame(kind, &PassedOn { node, incarnation, body: encode(envelope).body })
}

fn presence(picture: &Picture) -> PresenceReport {
    let status = picture.status();
    let absent = status.members.iter().filter(|it| it.presence != Some(Presence::Connected));
    let absent: Vec<_> = absent
        .map(|member| Absence {
            name: member.name.clone(),
            left: member.presence == Some(Presence::Left),
            for_ms: member.last_seen_ms,
        })
        .collect();
    let alarms = status.alarms.iter().take(MOST_TROUBLES).map(|alarm| {
        let text = alarm.text.chars().take(LONGEST_TEXT).collect();
        (status.node.clone(), HealthAlarm { is_unsafe: alarm.level == Level::Unsafe, text })
    });
    let troubles: Vec<_> = alarms.collect();
    let youngest = Youngest::of(&picture.snapshot.state.members);
    // Its reasons have times in them, and would be news every second.
    let verdict = Some(status.posture.level).filter(|level| *level != Level::Safe);
    // The history of the members is only known to them.
    PresenceReport { absent, changes: Vec::new(), troubles, verdict, youngest }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clock;
    use crate::elector::view::explain::tests::{background, snapshot};

    #[test]
    fn a_follower_tells_of_its_leader_only_after_a_heartbeat() {
        let mut snapshot = super::super::tests::picture(7).snapshot.clone();
        assert!(leader(ClusterId(1), &snapshot).is_some());
        (snapshot.boss, snapshot.acting_leader, snapshot.leader_phase) = (None, None, None);
        assert_eq!(leader(ClusterId(1), &snapshot), None);
    }

    /// Returns the view of alpha, which leads.
    fn of_leader() -> Snapshot {
        let follower = super::super::tests::picture(7).snapshot.clone();
        let (me, won_term) = (NodeId::new("alpha"), Some(follower.term));
        Snapshot { me, won_term, standing: Standing::Leader, committed: Some(true), ..follower }
    }

    #[test]
    fn a_leader_that_refreshes_tells_the_term_that_it_has_won() {
        let won = of_leader().term;
        let refreshing = Snapshot { term: won.next().next(), ..of_leader() };
        assert_eq!(leader(ClusterId(1), &refreshing).expect("it leads").term, won);
    }

    #[test]
    fn a_leader_passes_on_a_version_only_when_it_is_committed() {
        let mut editor = Editor::default();
        let mut has_state = |committed| {
            let (now, snapshot) = (clock::now(), Snapshot { committed, ..of_leader() });
            editor.edit(now, &background(Ok(())).paint(now, snapshot, Vec::new()));
            editor.last().state.is_some()
        };
        assert!(!has_state(Some(false)));
        assert!(has_state(Some(true)));
    }

    #[test]
    fn a_leader_tells_its_observers_that_it_promotes_or_demotes() {
        let mut snapshot = snapshot();
        let Claim::Held(held) = snapshot.state.claim.clone() else { panic!("alpha is the boss") };
        let members = snapshot.state.members.iter().map(|(name, member)| {
            let incarnation = Some(held.incarnation);
            (name.clone(), election::Member { incarnation, ..member.clone() })
        });
        let members = election::Members::new(members.collect::<Vec<_>>()).expect("valid");
        Arc::make_mut(&mut snapshot.state).members = members;
        (snapshot.me, snapshot.standing) = (held.node, Standing::Leader);
        (snapshot.boss, snapshot.acting_leader) = (None, None);
        for own in [Phase::Promoting, Phase::Demoting, Phase::Waiting, Phase::Idle] {
            snapshot.phase = own;
            let told = leader(ClusterId(1), &snapshot).expect("it leads").message;
            let Message::Heartbeat { phase, epoch, .. } = told else { panic!("{told:?}") };
            assert_eq!((phase, epoch), (own, own.has_permit().then_some(held.epoch)));
        }
    }
}
