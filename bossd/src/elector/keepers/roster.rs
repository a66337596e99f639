//! Keeps the peer layer's list of members up to date (PROTOCOL.md 6).
//!
//! - A leader stays connected to a removed member until it has told it (M6). A member that was
//!   removed while it was away may not know the leader. Then a member that it knows tells it, after
//!   it has asked the leader.
//! - A node that was away does not know the members that were added since. If one of them leads, no
//!   other node could tell it. So it asks the members that it knows for their list, and accepts the
//!   members in a newer one. The election's core still decides what it believes.

use std::collections::BTreeMap;
use std::sync::Arc;

use election::{
    ClusterState, Envelope, Kind, Member, Members, Message, NodeId, Snapshot, Span, Version,
};
use tracing::{debug, info};

use crate::clock;
use crate::config::{Attach, is_own_copy};
use crate::elector::driver::Driver;
use crate::elector::peers::wire::{self, FrameSender, MemberList, kind};
use crate::elector::peers::{Frame, PeerAddress};
use crate::ipc::ToExecutor;

/// The nodes that this node can be connected to.
#[derive(Default)]
pub(crate) struct KnownNodes {
    /// The cluster state that the list was made from.
    state: Option<Arc<ClusterState>>,
    /// Removed members that this leader has not told yet.
    untold: BTreeMap<NodeId, PeerAddress>,
    /// The members in a newer cluster state than this node has, as another member reports them.
    newer: Option<(Version, Vec<PeerAddress>)>,
    /// The list must be made again although the cluster state is the same.
    is_outdated: bool,
    /// A node that is not in the list has tried to connect since the last change of the members.
    asks: bool,
    /// The version that removed nodes are told.
    notice: Option<Version>,
}

impl KnownNodes {
    /// Returns whether the peer layer has the right list.
    fn is_current(&self, state: &Arc<ClusterState>, leads: bool) -> bool {
        let is_same = self.state.as_ref().is_some_and(|known| Arc::ptr_eq(known, state));
        is_same && !self.is_outdated && (leads || self.untold.is_empty())
    }

    /// Takes over the members of a cluster state. `is_connected` says which nodes can be told that
    /// they were removed.
    fn take(
        &mut self,
        state: &Arc<ClusterState>,
        leads: bool,
        is_connected: impl Fn(&NodeId) -> bool,
    ) {
        self.is_outdated = false;
        let before = self.state.replace(Arc::clone(state));
        if let Some(before) = before.filter(|before| before.members != state.members) {
            self.asks = false;
            let known = servers(&before.members).filter(|(name, _)| is_connected(name));
            self.untold.extend(known.map(|(name, member)| (name.clone(), entry(name, member))));
        }
        self.untold.retain(|name, _| leads && state.members.find(name).is_none());
        self.newer.take_if(|(version, _)| *version <= state.version);
    }

    pub(super) fn members(&self) -> Vec<PeerAddress> {
        let state = self.state.iter().flat_map(|state| servers(&state.members));
        let mut all: BTreeMap<String, PeerAddress> = state
            .map(|(name, member)| (name.to_string(), entry(name, member)))
            .chain(self.untold.iter().map(|(name, member)| (name.to_string(), member.clone())))
            .collect();
        let newer = self.newer.iter().flat_map(|(_, members)| members);
        all.extend(newer.map(|member| (member.name.clone(), member.clone())));
        all.into_values().collect()
    }

    /// Handles a list from another member.
    fn learn(&mut self, version: Version, members: Vec<PeerAddress>) {
        let own = self.state.as_ref().map(|state| state.version);
        let newest = own.max(self.newer.as_ref().map(|(version, _)| *version));
        if Some(version) > newest {
            self.newer = Some((version, members));
            self.is_outdated = true;
        }
    }

    /// Accepts a node that may be in the version after this node's own, while no member can tell. It is
    /// accepted beside earlier callers and the members of a newer list, because those may never answer.
    fn admit(&mut self, own: Version, caller: PeerAddress) {
        let version = Version { index: own.index + 1, ..own };
        match &mut self.newer {
            Some((known, callers)) if *known >= version => {
                callers.retain(|it| it.name != caller.name);
                callers.push(caller);
                self.is_outdated = true;
            }
            _ => self.learn(version, vec![caller]),
        }
    }

    /// Handles that a node got the leader's cluster state, or was lost.
    pub(crate) fn told(&mut self, node: &NodeId) {
        self.is_outdated |= self.untold.remove(node).is_some();
    }
}

/// Returns the members that are no record in a store.
fn servers(members: &Members) -> impl Iterator<Item = (&NodeId, &Member)> {
    members.iter().filter(|(_, member)| !member.address.is_store())
}

fn entry(name: &NodeId, member: &Member) -> PeerAddress {
    let (name, address) = (name.to_string(), member.address.to_string());
    PeerAddress { name, address, votes: member.kind.votes() }
}

impl Driver {
    /// Tells the peer layer which nodes are members, and what removed nodes are to be told.
    pub(crate) fn keep_roster(&mut self, state: &Arc<ClusterState>) {
        let committed = self.node.committed();
        let leads = committed.is_some();
        if !self.roster.is_current(state, leads) {
            self.renew_roster(state, leads);
        }
        let is_committed = committed == Some(true) && !state.is_unborn();
        let notice = is_committed.then_some(state.version);
        if notice != self.roster.notice {
            self.roster.notice = notice;
            self.peers.set_notice(notice.map(|_| self.notice_of(state)));
        }
    }

    #[inline(never)]
    fn renew_roster(&mut self, state: &Arc<ClusterState>, leads: bool) {
        let links = self.peers.links();
        let before = self.roster.state.clone();
        self.roster.take(state, leads, |name| {
            links.iter().any(|link| link.connected && link.peer == name.as_str())
        });
        // An observer that is not a member has no connections of this kind.
        let follows = self.background.config().node.attach == Attach::Follows;
        let members = if follows { Vec::new() } else { self.roster.members() };
        self.peers.set_members(members);
        self.pass_on_addresses();
        let before = before.as_ref().map(|before| &before.members);
        if before != Some(&state.members) {
            self.background.set_members(before, &state.members);
            self.authorities.forget_removed(&state.members);
            let me = state.members.find(self.background.me());
            if !self.background.config().may_be_boss() {
                self.executor.send(ToExecutor::OwnKind(me.map_or(Kind::Observer, |me| me.kind)));
            }
        }
    }

    /// Returns what a removed node is told.
    fn notice_of(&self, state: &Arc<ClusterState>) -> Vec<u8> {
        let Snapshot { me, incarnation, .. } = self.node.snapshot(clock::now());
        let message = Message::Publish { state: Arc::clone(state) };
        let envelope = Envelope {
            cluster: self.background.cluster_id(),
            from: me,
            incarnation,
            term: state.version.term,
            message,
        };
        wire::encode(&envelope).body
    }

    /// M6: handles that the leader has committed this version. If this node has it too, it can tell
    /// the removed nodes that connect here.
    pub(crate) fn handle_committed(&self, version: Version) {
        let state = self.node.state();
        if state.version == version {
            self.peers.set_committed(self.notice_of(state));
        }
    }

    /// Returns whether a node is a member in this node's cluster state.
    pub(crate) fn is_member(&self, name: &str) -> bool {
        self.node.state().members.find(&NodeId::new(name)).is_some()
    }

    /// Handles a node with a committed cluster state that is not in the list.
    pub(crate) fn handle_unlisted(&mut self, name: String, address: String) {
        let state = Arc::clone(self.node.state());
        if state.is_unborn() {
            info!(
                "{name} belongs to this cluster, which has started, and is not in cluster.toml \
                 here: asking it for the members"
            );
        }
        if self.is_member(&name) {
            return;
        }
        self.roster.asks = true;
        let links = self.peers.links();
        let seen = self.node.snapshot(clock::now());
        if seen.leader.is_none() || seen.promise_left == Span::ZERO {
            // No known member leads, so perhaps none can tell. The core decides what it believes.
            self.wait_for_voters();
            self.roster.admit(state.version, PeerAddress { name, address, votes: true });
        }
        for link in links.iter().filter(|link| link.connected) {
            self.ask_for_members(&link.peer);
        }
    }

    /// Asks a member for its list, if a node was missing in that of this node.
    pub(crate) fn ask_for_members(&self, peer: &str) {
        if self.roster.asks || self.node.state().is_unborn() {
            drop(self.peers.send(peer, &Frame::new(kind::ASK_MEMBERS, Vec::new())));
        }
    }

    pub(crate) fn send_member_list(&self, peer: &str) {
        let state = self.node.state();
        if !state.is_unborn() {
            let is_committed = self.node.committed() == Some(true);
            let body = MemberList::of(state, is_committed).to_body();
            drop(self.peers.send(peer, &Frame::new(kind::MEMBER_LIST, body)));
        }
    }

    pub(crate) fn learn_members(&mut self, version: Version, members: Vec<PeerAddress>) {
        let me = self.background.me().as_str();
        if members.iter().any(|member| member.votes && member.name != me) {
            self.wait_for_voters();
        }
        self.roster.learn(version, members);
    }

    /// This has an effect only if this node could found a cluster alone. The leader of the other
    /// voters sends it the cluster state.
    fn wait_for_voters(&mut self) {
        self.node.wait_for_others(clock::now().plus(Span::from_secs(1 << 25)));
    }

    /// M6: hands the leader's cluster state to the core, which finds out that this node was removed.
    pub(crate) fn handle_removed(&mut self, leader: &str, state: Vec<u8>) {
        if is_own_copy(&self.node.state().members, self.background.me()) {
            // It was never a member. With a list that lacks it, it could not attach again.
            return;
        }
        let (cluster, node) = (self.background.cluster_id(), NodeId::new(leader));
        let sender = FrameSender { cluster, node, incarnation: election::Incarnation(0) };
        let mut envelope = match wire::decode_election(&Frame::new(kind::PUBLISH, state), sender) {
            Ok(envelope) => envelope,
            Err(error) => {
                debug!("{leader} sent an invalid cluster state: {error}");
                return;
            }
        };
        let Message::Publish { state } = &envelope.message else { return };
        // A leader counts in its own cluster state, with the incarnation that it has there.
        let known = state.members.find(&envelope.from).and_then(|member| member.incarnation);
        if let Some(incarnation) = known {
            envelope.incarnation = incarnation;
            self.node.handle_message(clock::now(), &envelope);
            self.notice_second_cluster(&envelope.from);
        }
    }

    /// M8: a member that has told this node that it is none leads or follows another cluster, if this node
    /// goes on as a member with a leader.
    fn notice_second_cluster(&mut self, member: &NodeId) {
        let Snapshot { me, state, leader, .. } = self.node.snapshot(clock::now());
        if leader.is_some() && state.members.find(&me).is_some() {
            self.background.found_second_cluster(member);
            self.pictured = None;
        }
    }
}

#[cfg(test)]
mod tests {
    use election::{Address, Policy, Profile, Term, Timing};

    use super::*;

    fn state(index: u64, names: &[&str]) -> Arc<ClusterState> {
        let address = Address::Ip(([10, 0, 0, 1], 26_770).into());
        let member =
            |name: &&str| (NodeId::new(name), Member::new(address.clone(), Kind::Voter, 0));
        let members = Members::new(names.iter().map(member)).expect("valid");
        let state = ClusterState::unborn(members, Timing::of(Profile::Lan), Policy::default());
        Arc::new(ClusterState { version: Version { term: Term(7), index }, ..state })
    }

    fn names(roster: &KnownNodes) -> Vec<String> {
        roster.members().into_iter().map(|member| member.name).collect()
    }

    #[test]
    fn a_leader_keeps_a_removed_member_until_it_is_told_and_a_follower_does_not() {
        let (before, after) = (state(1, &["alpha", "beta"]), state(2, &["alpha"]));
        let mut roster = KnownNodes::default();
        roster.take(&before, true, |_| true);
        roster.take(&after, true, |_| true);
        assert!(roster.is_current(&after, true));
        assert_eq!(names(&roster), ["alpha", "beta"]);
        assert!(!roster.is_current(&after, false), "another leader tells it");
        roster.told(&NodeId::new("beta"));
        assert!(!roster.is_current(&after, true));
        roster.take(&after, true, |_| true);
        assert_eq!(names(&roster), ["alpha"]);
        for (leads, is_connected) in [(false, true), (true, false)] {
            roster.take(&before, leads, |_| is_connected);
            roster.take(&after, leads, |_| is_connected);
            assert_eq!(names(&roster), ["alpha"]);
        }
    }

    #[test]
    fn no_node_connects_to_a_record_in_a_store() {
        let before = state(1, &["alpha", "beta"]);
        let address = Address::Store("s3:https://127.0.0.1:9/bucket/web".to_owned());
        let tie = (NodeId::new("tie"), Member::new(address, Kind::Witness, 0));
        let all = before.members.iter().map(|(name, member)| (name.clone(), member.clone()));
        let members = Members::new(all.chain([tie])).expect("valid");
        let with_store = Arc::new(ClusterState { members, ..(*before).clone() });
        let mut roster = KnownNodes::default();
        roster.take(&with_store, true, |_| true);
        assert_eq!(names(&roster), ["alpha", "beta"]);
        roster.take(&state(2, &["alpha", "beta"]), true, |_| true);
        assert_eq!(names(&roster), ["alpha", "beta"], "it needs not be told that it was removed");
    }

    #[test]
    fn members_of_a_newer_list_are_accepted_until_this_node_has_that_state() {
        let mut roster = KnownNodes::default();
        let old = state(2, &["alpha", "beta"]);
        roster.take(&old, false, |_| true);
        let list = |index, names: &[&str]| {
            MemberList::of(&state(index, names), false).read().expect("valid")
        };
        let (version, members) = list(1, &["alpha", "gamma"]);
        roster.learn(version, members);
        assert!(roster.is_current(&old, false), "it is older");
        let (version, members) = list(3, &["alpha", "delta"]);
        roster.learn(version, members);
        assert!(!roster.is_current(&old, false));
        roster.take(&old, false, |_| true);
        assert_eq!(names(&roster), ["alpha", "beta", "delta"]);
        let new = state(3, &["alpha", "delta"]);
        roster.take(&new, false, |_| true);
        assert_eq!(names(&roster), ["alpha", "delta"]);
        assert_eq!(roster.newer, None);
    }

    #[test]
    fn each_unknown_caller_is_accepted_until_a_newer_list_comes() {
        let mut roster = KnownNodes::default();
        let old = state(2, &["alpha"]);
        roster.take(&old, false, |_| true);
        for name in ["gamma", "delta", "gamma"] {
            let (name, address) = (name.to_owned(), "10.0.0.2:26770".to_owned());
            roster.admit(old.version, PeerAddress { name, address, votes: true });
            assert!(!roster.is_current(&old, false));
            roster.take(&old, false, |_| true);
        }
        assert_eq!(names(&roster), ["alpha", "delta", "gamma"]);
        let list = MemberList::of(&state(9, &["alpha", "delta"]), false);
        let (version, members) = list.read().expect("valid");
        roster.learn(version, members);
        assert_eq!(names(&roster), ["alpha", "delta"]);
        // All members of that list may be replaced before one of them sends its state.
        let (name, address) = ("zeta".to_owned(), "10.0.0.3:26770".to_owned());
        roster.admit(old.version, PeerAddress { name, address, votes: true });
        assert_eq!(names(&roster), ["alpha", "delta", "zeta"]);
    }
}
