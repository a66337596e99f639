//! Turns the news of the members into events for the driver, as if the leader itself had sent them. So the
//! rest of this bossd needs not know that it is no member. Two members send the same news: the highest
//! term counts, then the latest.
//!
//! In its own copy of the cluster state, this node is an observer. It has the role that goes to all
//! `rest`, which has no number of places. All other roles need the leader's permission (PROTOCOL.md G4).

use std::collections::BTreeMap;

use election::{
    ClusterId, ClusterState, Envelope, Epoch, GivenRole, Incarnation, Members, Message, Moment,
    NodeId, RolePermit, Share, Span, Term, Version,
};

use crate::config::with_observer;
use crate::elector::observers::wire::{PassedOn, body, kind};
use crate::elector::peers::presence::PresenceReport;
use crate::elector::peers::wire::{self as members, FrameSender, decode_election, encode};
use crate::elector::peers::{Frame, PeerEvent};
use crate::state::SchemaError;
use crate::state::document::node;

/// The time between two heartbeats. There is one for each change, too.
const BEAT: Span = Span::from_secs(1);
/// How long the boss stays known without another heartbeat.
const LASTS: Span = Span::from_secs(3);
/// For this time after the loss of the last connection, the driver knows the members as they were.
const ALONE: Span = Span::from_secs(5);

/// What a member has sent since it has accepted this observer.
#[derive(Debug)]
struct MemberNews {
    incarnation: u128,
    /// The last heartbeat of its leader, with the number of that news.
    leader: Option<(u64, Envelope)>,
    /// Another member has known more of that leader, and this one has been silent since.
    is_outdated: bool,
    /// Its last report about the members, and when that came.
    presence: Option<(Moment, Vec<u8>)>,
}

impl MemberNews {
    /// Returns the last heartbeat of its leader, unless that is outdated.
    fn heartbeat(&self) -> Option<&(u64, Envelope)> {
        self.leader.as_ref().filter(|_| !self.is_outdated)
    }

    /// Returns its last report about the members, as if `member` had sent it `now`.
    fn view(&self, now: Moment, member: &str) -> Option<PeerEvent> {
        let (at, body) = self.presence.as_ref()?;
        // The driver complains about one that is not valid.
        let report = PresenceReport::of_body(body);
        let body = report.map_or_else(|_| body.clone(), |it| it.after(at.elapsed(now)).to_body());
        Some(received(member, self.incarnation, members::kind::PRESENCE, body))
    }
}

#[derive(Debug)]
pub struct Merged {
    me: NodeId,
    incarnation: Incarnation,
    cluster: ClusterId,
    state: ClusterState,
    /// A member has sent `state`. Others need not send it again.
    is_published: bool,
    /// The cluster has made this node a member.
    is_listed: bool,
    sources: BTreeMap<String, MemberNews>,
    /// The member whose view of the others counts.
    viewer: Option<String>,
    /// The loss of the last one, if no other has reported the connected members yet, and when the
    /// driver must know it.
    late: Option<(Moment, PeerEvent)>,
    /// The number of news about the leader.
    news: u64,
    /// The number of the last heartbeat.
    beats: u64,
    role: Option<GivenRole>,
    /// No role of this node has had a higher epoch.
    last: Epoch,
}

impl Merged {
    /// `state` is the cluster state that this node has on its disk.
    pub fn new(
        me: NodeId,
        incarnation: Incarnation,
        cluster: ClusterId,
        state: ClusterState,
    ) -> Self {
        let role = state.roles.given.get(&me).filter(|role| role.incarnation == incarnation);
        let role = role.cloned();
        let last = state.roles.last;
        Self {
            me,
            incarnation,
            cluster,
            state,
            is_published: false,
            is_listed: false,
            sources: BTreeMap::new(),
            viewer: None,
            late: None,
            news: 0,
            beats: 0,
            role,
            last,
        }
    }

    /// Returns the [`voters`] of the latest state.
    pub fn voters(&self) -> impl Iterator<Item = (&str, String)> {
        voters(&self.state.members)
    }

    /// Returns the term and the index of the state that a member has sent.
    pub fn has(&self) -> Option<(u64, u64)> {
        let Version { term, index } = self.state.version;
        self.is_published.then_some((term.0, index))
    }

    /// Returns whether members know a leader, but only of a term before that of this node's state. The
    /// driver ignores such a leader.
    pub fn is_ahead(&self) -> bool {
        self.leader_term().is_some_and(|term| term < self.state.version.term)
    }

    /// Returns whether the state is from a leader that a member knows now.
    pub fn is_current(&self) -> bool {
        self.is_published && self.leader_term() == Some(self.state.version.term)
    }

    fn leader_term(&self) -> Option<Term> {
        self.sources.values().filter_map(MemberNews::heartbeat).map(|(_, it)| it.term).max()
    }

    /// Returns whether the cluster has made this node a member. Then its connections have to end: the
    /// members refuse the next ones, and say what to do.
    pub fn is_listed(&self) -> bool {
        self.is_listed
    }

    /// Returns the time between two heartbeats. A right to a role has to be extended in time.
    pub fn every(&self) -> Span {
        match self.role {
            Some(_) => self.state.timing.lease.part(2).min(BEAT),
            None => BEAT,
        }
    }

    /// Handles that a member has accepted this observer.
    pub fn attached(&mut self, member: &str, incarnation: u128) -> PeerEvent {
        let source = MemberNews { incarnation, leader: None, is_outdated: false, presence: None };
        self.sources.insert(member.to_owned(), source);
        self.is_listed = false;
        self.late.take_if(|late| is_lost(&late.1, member));
        PeerEvent::Connected { peer: member.to_owned(), incarnation }
    }

    pub fn is_attached(&self, member: &str) -> bool {
        self.sources.contains_key(member)
    }

    /// Handles the end of a connection. Without the view of another member, all of them would count as
    /// lost, and the hooks would be called for that. So that view comes first, or is awaited for a while.
    pub fn lost(&mut self, now: Moment, member: &str, reason: String) -> Vec<PeerEvent> {
        if self.sources.remove(member).is_none() {
            return Vec::new();
        }
        let lost = PeerEvent::Lost { peer: member.to_owned(), reason };
        if self.viewer.as_deref() != Some(member) {
            return vec![lost];
        }
        let other = self.sources.iter().find_map(|(name, it)| Some((name, it.view(now, name)?)));
        let Some((name, view)) = other else {
            (self.viewer, self.late) = (None, Some((now.plus(ALONE), lost)));
            return Vec::new();
        };
        self.viewer = Some(name.clone());
        vec![view, lost]
    }

    /// Returns the loss of the last member if no other one has reported the connected members in
    /// time.
    pub fn overdue(&mut self, now: Moment) -> Option<PeerEvent> {
        self.late.take_if(|(until, _)| until.over_when_either(now)).map(|(_, lost)| lost)
    }

    /// Handles news of a member. If they are about the leader, a heartbeat is due.
    pub fn hear(
        &mut self,
        now: Moment,
        member: &str,
        frame: Frame,
    ) -> Result<Vec<PeerEvent>, SchemaError> {
        let had_viewer = frame.kind == kind::PRESENCE && self.has_viewer(member);
        let mut events = self.take(now, member, frame)?;
        let loses_viewer = had_viewer && !self.has_viewer(member);
        events.extend(self.better_view(now, member, loses_viewer));
        Ok(events)
    }

    /// Returns whether the last report of `member` says that it is not connected to `other`.
    fn lacks(&self, member: &str, other: &str) -> bool {
        let body = self.sources.get(member).and_then(|source| source.presence.as_ref());
        let report = body.and_then(|(_, body)| PresenceReport::of_body(body).ok());
        report.is_some_and(|report| report.absent.iter().any(|absence| absence.name == other))
    }

    /// Returns whether a member has reported a connection to the viewer. Only then can it lose it: its
    /// first report after a start lacks all others.
    fn has_viewer(&self, member: &str) -> bool {
        self.sources.get(member).is_some_and(|source| source.presence.is_some())
            && self.viewer.as_ref().is_some_and(|viewer| !self.lacks(member, viewer))
    }

    /// Lets the view of this member count if it knows a later leader than the present viewer: that one
    /// may be cut off from the others, or removed. The same holds if it `loses_viewer` just now, whose host
    /// may be lost, unless the viewer has reported the cut too. If both have, the view of the leader counts.
    /// Only a member that has just spoken is chosen, because one whose host is lost seems to know the leader
    /// for a while.
    fn better_view(&mut self, now: Moment, member: &str, loses_viewer: bool) -> Option<PeerEvent> {
        let name = self.viewer.as_ref()?;
        let (viewer, source) = (self.sources.get(name)?, self.sources.get(member)?);
        let term = |news: &MemberNews| news.leader.as_ref().map(|(_, leader)| leader.term);
        let has_same_leader = term(source).is_some() && term(source) == term(viewer);
        let leads =
            source.leader.as_ref().is_some_and(|(_, leader)| leader.from.as_str() == member);
        let is_better = term(source) > term(viewer)
            || (leads && has_same_leader && self.lacks(name, member) && self.lacks(member, name))
            || (loses_viewer && has_same_leader && !self.lacks(name, member));
        let view = is_better.then(|| source.view(now, member))??;
        self.viewer = Some(member.to_owned());
        Some(view)
    }

    fn take(
        &mut self,
        now: Moment,
        member: &str,
        frame: Frame,
    ) -> Result<Vec<PeerEvent>, SchemaError> {
        self.news += 1;
        let (cluster, news) = (self.cluster, self.news);
        let Some(source) = self.sources.get_mut(member) else { return Ok(Vec::new()) };
        source.is_outdated = false;
        match frame.kind {
            kind::LEADER => {
                source.leader = Some((news, passed_on(&frame, members::kind::HEARTBEAT, cluster)?));
            }
            kind::NO_LEADER => {
                if let Some(last) = source.leader.take() {
                    self.outdate(member, &last);
                }
            }
            kind::STATE => {
                let envelope = passed_on(&frame, members::kind::PUBLISH, cluster)?;
                return Ok(self.adopt(envelope).into_iter().collect());
            }
            kind::PRESENCE => {
                source.presence = Some((now, frame.body.clone()));
                if self.viewer.get_or_insert_with(|| member.to_owned()) == member {
                    let kind = members::kind::PRESENCE;
                    let view = received(member, source.incarnation, kind, frame.body);
                    let late = self.late.take().map(|(_, lost)| lost);
                    return Ok(std::iter::once(view).chain(late).collect());
                }
            }
            kind::SAID => {
                // The driver knows which messages it has already got from the other member.
                let kind = members::kind::SAY;
                return Ok(vec![received(member, source.incarnation, kind, frame.body)]);
            }
            kind::SIGHTS => {
                let kind = members::kind::SIGHTS;
                return Ok(vec![received(member, source.incarnation, kind, frame.body)]);
            }
            // A sign of life, or something that only a later version knows.
            _ => {}
        }
        Ok(Vec::new())
    }

    /// Handles that a member has lost the leader of its `last` heartbeat. What another one has said before
    /// must not bring back a boss that has ended, because the host of that one may be lost.
    fn outdate(&mut self, member: &str, (number, last): &(u64, Envelope)) {
        let has_led = last.from.as_str() == member;
        for other in self.sources.values_mut() {
            other.is_outdated |= other.leader.as_ref().is_some_and(|(earlier, theirs)| {
                theirs.term <= last.term && (has_led || (earlier < number && theirs != last))
            });
        }
    }

    /// Returns the state of the leader with this node as an observer, if it is newer.
    fn adopt(&mut self, mut envelope: Envelope) -> Option<PeerEvent> {
        let Message::Publish { state } = &envelope.message else { return None };
        if state.version < self.state.version
            || (state.version == self.state.version && self.is_published)
        {
            return None;
        }
        self.is_listed = state.members.find(&self.me).is_some();
        let members = with_observer(&state.members, &self.me, Some(self.incarnation))?;
        let mut own = ClusterState { members, ..ClusterState::clone(state) };
        self.role = self.role_in(state);
        own.roles.given.extend(self.role.iter().map(|role| (self.me.clone(), role.clone())));
        own.roles.last = own.roles.last.max(self.last);
        self.state = own.clone();
        envelope.message = Message::Publish { state: own.into() };
        self.is_published = true;
        Some(from_leader(&envelope))
    }

    /// Returns the role that this node has from now on. It keeps its epoch while the role is the same.
    fn role_in(&mut self, state: &ClusterState) -> Option<GivenRole> {
        if state.paused.is_some() {
            // Meanwhile no role moves, but one that is removed ends.
            let exists =
                |it: &GivenRole| state.policy.roles.iter().any(|rule| rule.name == it.role);
            return self.role.clone().filter(exists);
        }
        let rest = state.policy.roles.iter().find(|rule| rule.share == Share::Rest)?;
        if let Some(role) = self.role.as_ref().filter(|role| role.role == rest.name) {
            return Some(role.clone());
        }
        self.last =
            Epoch(self.last.max(state.roles.last).0.saturating_add(1).max(state.version.term.0));
        let (role, epoch, incarnation) = (rest.name.clone(), self.last, self.incarnation);
        Some(GivenRole { role, epoch, incarnation, ending: false })
    }

    /// Returns the next heartbeat of the leader, or `None` if no member knows one.
    pub fn beat(&mut self) -> Option<PeerEvent> {
        let leaders = self.sources.values().filter_map(MemberNews::heartbeat);
        let (_, envelope) = leaders.max_by_key(|(news, envelope)| (envelope.term, *news))?;
        let mut envelope = envelope.clone();
        self.beats += 1;
        if let Message::Heartbeat { seq, promise, permit, .. } = &mut envelope.message {
            *seq = self.beats;
            *promise = (*promise).max(LASTS);
            let lasts = self.state.timing.lease.times(2);
            *permit = self.role.as_ref().map(|role| RolePermit {
                epoch: role.epoch,
                answered: self.beats.saturating_sub(1),
                lasts,
                fence: Some(self.state.timing.fence),
            });
        }
        Some(from_leader(&envelope))
    }
}

/// Returns the servers with a vote, with their addresses. A record in a store is no server.
pub fn voters(members: &Members) -> impl Iterator<Item = (&str, String)> {
    let servers = members.iter().filter(|(_, member)| !member.address.is_store());
    let voters = servers.filter(|(_, member)| member.kind.votes());
    voters.map(|(name, member)| (name.as_str(), member.address.to_string()))
}

fn is_lost(event: &PeerEvent, member: &str) -> bool {
    matches!(event, PeerEvent::Lost { peer, .. } if peer == member)
}

/// Decodes a message of the leader, which must be of this kind.
fn passed_on(frame: &Frame, kind: u16, cluster: ClusterId) -> Result<Envelope, SchemaError> {
    let PassedOn { node: name, incarnation, body } = body(frame)?;
    let sender = FrameSender { cluster, node: node(&name)?, incarnation: Incarnation(incarnation) };
    decode_election(&Frame { kind, minor: frame.minor, body }, sender)
}

fn from_leader(envelope: &Envelope) -> PeerEvent {
    let (peer, incarnation) = (envelope.from.to_string(), envelope.incarnation.0);
    PeerEvent::Received { peer, incarnation, frame: encode(envelope) }
}

fn received(member: &str, incarnation: u128, kind: u16, body: Vec<u8>) -> PeerEvent {
    PeerEvent::Received { peer: member.to_owned(), incarnation, frame: Frame::new(kind, body) }
}

#[cfg(test)]
mod tests;
