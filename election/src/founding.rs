//! M7: an operator founds the cluster anew on one node, because a majority of the votes is lost for
//! good. That node is the only member afterwards. The others are told like removed ones (M6).
//!
//! M8: nodes whose cluster state is lost or from a backup do not run another cluster beside the old one.

use std::sync::Arc;

use crate::cluster_state::{Claim, ClusterState, Founding};
use crate::command::{Answer, CommandError};
use crate::id::{Term, Version};
use crate::members::{Kind, Member, Members};
use crate::moment::Moment;
use crate::mutant::Mutant;
use crate::node::{Mode, Node};
use crate::note::Note;
use crate::ready::Effect;

/// The other members may have reached terms and versions that this node has not seen. More than this
/// many are not plausible, even if the wall clock is wrong.
const UNSEEN: u64 = 100_000;

/// M8: what a node knows of its cluster from outside of its state directory.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) struct Doubts {
    /// The cluster may have started, although this node has no cluster state.
    may_have_started: bool,
    /// This node has had this version, whose voters have replaced those in its cluster state.
    later: Option<Version>,
    /// The other servers have had time to connect at this moment.
    settled: Moment,
}

impl Node {
    /// M8: sets whether this node may help to found a cluster. That matters only while it has no
    /// cluster state. Call this with `false` after the start of a node that knows that its cluster has
    /// started.
    pub fn set_founds(&mut self, founds: bool) {
        self.doubts.may_have_started = !founds;
    }

    /// M8: sets a version that was on this node's disk, if the voters in its present state could elect a
    /// boss beside those of that version. Call this after the start, and when the cluster state changes.
    pub fn set_outdated(&mut self, later: Option<Version>) {
        self.doubts.later = later;
    }

    /// M8: sets the earliest moment at which an outdated node founds the cluster anew. It cannot ask the
    /// later voters for a sign of life, so they get time to connect.
    pub fn found_anew_after(&mut self, moment: Moment) {
        self.doubts.settled = moment;
    }

    /// M8: returns the version that this node has lost with a restored state directory.
    pub(crate) fn lost_version(&self) -> Option<Version> {
        self.doubts.later.filter(|later| *later > self.hard.state.version)
    }

    /// M8: returns whether this node does not campaign, and votes only for a newer cluster state.
    pub(crate) fn holds_back(&self) -> bool {
        let has_lost_state = self.doubts.may_have_started && self.hard.state.is_unborn();
        (has_lost_state || self.lost_version().is_some())
            && !self.sabotage.is(Mutant::M8FoundsAnother)
    }

    /// M7: replaces the cluster state by one in which this node is the only member. Its term is at
    /// least `least`. The command is answered when the state is on disk.
    pub(crate) fn found_anew(
        &mut self,
        now: Moment,
        id: u64,
        least: Term,
    ) -> Result<(), CommandError> {
        let member = self.may_found_anew(now)?;
        let me = Member {
            kind: Kind::Voter,
            incarnation: Some(self.incarnation),
            returns_as: None,
            ..member.clone()
        };
        let lost = self.lost_version().unwrap_or_default();
        let term = Term(self.proposed_term().max(lost.term).0.saturating_add(UNSEEN)).max(least);
        let before = &self.hard.state;
        let mut state = ClusterState {
            version: Version {
                term,
                index: before.version.index.max(lost.index).saturating_add(UNSEEN),
            },
            members: Members::new([(self.me.clone(), me)]).expect("one voter is a valid list"),
            stay: false,
            claim: self.unseen_claim(),
            founding: Some(Founding { term, by: self.incarnation }),
            ..(**before).clone()
        };
        state.remember_removed(&before.members);
        state.hold_offs.retain(|node, _| *node == self.me);
        for entry in state.roles.given.values_mut() {
            // G6: the operator promises that the others are off, but they may come back. This node
            // may have missed that another one got its place, with a higher epoch.
            entry.ending = true;
        }
        self.hard.state = Arc::new(state);
        self.hard.term = term;
        self.hard.voted_for = None;
        self.term_generation = self.outbox.changed();
        self.standing = Mode::Follower;
        self.leader = None;
        self.campaign.not_before = now;
        self.time_hold_offs(now);
        // The disk may refuse the state. Until it is written, nothing has been founded.
        let write = self.outbox.generation();
        self.outbox.push(write, Effect::Note(Note::FoundedAnew { term, is_member: true }));
        self.outbox.push(write, Effect::Answer { id, answer: Answer::Done });
        Ok(())
    }

    /// Returns the claim that the next boss has to respect. This node may have missed the latest one,
    /// so neither `None` nor its own claim proves that nothing is active elsewhere.
    fn unseen_claim(&self) -> Claim {
        match &self.hard.state.claim {
            _ if self.sabotage.is(Mutant::M7ForgetsClaims) => Claim::None,
            // If that boss has released, a later one may have followed.
            Claim::Held(held) if !self.is_mine(held) && !self.has_released(held) => {
                Claim::Held(held.clone())
            }
            Claim::Held(_) | Claim::None | Claim::Unknown => Claim::Unknown,
        }
    }

    /// Returns this node's entry in the member list, or why the cluster cannot be founded anew here.
    fn may_found_anew(&self, now: Moment) -> Result<&Member, CommandError> {
        let refused = |why: String| Err(CommandError::MembersStay(why));
        let (me, state) = (&self.me, &self.hard.state);
        if state.is_unborn() {
            let why = format!(
                "{me} has no state of a cluster that has started, so there is nothing to go on with"
            );
            return refused(why);
        }
        let Some(member) = state.members.find(me) else {
            return refused(format!("{me} is not a member of the cluster any more"));
        };
        if member.kind == Kind::Witness {
            let why = format!("{me} is a witness, which never becomes boss. Use a voter");
            return refused(why);
        }
        let is_outdated = self.lost_version().is_some();
        let is_alone = self.durable.state.members.iter().map(|(name, _)| name).eq([me]);
        if self.counts() && is_alone && !is_outdated {
            return refused(format!("{me} is the only member already, so nothing was done"));
        }
        if !self.sabotage.is(Mutant::M7FoundsBesideOthers) {
            if matches!(self.standing, Mode::Leader(_)) {
                return refused(format!(
                    "{me} leads the cluster. If it has just lost its quorum, wait until its lease is over"
                ));
            }
            // Its list may lack the later members.
            if is_outdated
                && let Some((peer, _)) = self
                    .peers
                    .iter()
                    .find(|(name, peer)| peer.connected && state.members.find(name).is_none())
            {
                return refused(format!(
                    "{me} is connected to {peer}, which may have a newer state. Use the command there, or \
                     switch off all other servers first"
                ));
            }
            let snapshot = self.snapshot(now);
            let mut others = state.members.iter().filter(|(name, _)| *name != me);
            let alive = others.find_map(|(name, it)| Some((it, snapshot.sign_of_life(name)?)));
            if let Some((other, why)) = alive {
                let remedy = "Bring the others back if you can. Otherwise switch off all other servers \
                              first, also those that this one does not reach";
                // The reason about a record has its own remedy.
                return refused(if other.address.is_store() {
                    why
                } else {
                    format!("{why}. {remedy}")
                });
            }
        }
        // A voter has to have asked the others for a quorum since it started or lost its leader. One whose
        // state directory is new or out of date never asks.
        let asked = if is_outdated {
            self.doubts.settled.over_when_both(now)
        } else {
            self.campaign.failures > 0 || !member.kind.votes() || !self.counts()
        };
        if self.promise.runs(now) || !asked {
            return Err(CommandError::TryAgain("this node is still looking for the others"));
        }
        if !self.executor.is_idle() {
            return Err(CommandError::TryAgain("the job may still be active on this node"));
        }
        if !self.facts.disk_ok {
            return Err(CommandError::TryAgain("the state directory refuses writes"));
        }
        Ok(member)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster_state::Policy;
    use crate::command::Command;
    use crate::hard_state::HardState;
    use crate::id::{ClusterId, Epoch, Incarnation, NodeId};
    use crate::members::Address;
    use crate::message::{Envelope, Message, VoteKind};
    use crate::moment::Span;
    use crate::node::InitialState;
    use crate::status::Standing;
    use crate::timing::{Profile, Timing};

    /// A state with these voters, which no leader has published.
    fn unborn(names: &[&str]) -> ClusterState {
        let voter = |(name, life): (&&str, u128)| {
            let member = Member::new(Address::Host((*name).to_owned(), 1), Kind::Voter, 0);
            (NodeId::new(name), Member { incarnation: Some(Incarnation(life)), ..member })
        };
        let members = Members::new(names.iter().zip(1..).map(voter)).expect("valid");
        ClusterState::unborn(members, Timing::of(Profile::Lan), Policy::default())
    }

    /// Starts alpha, the first voter.
    fn start(now: Moment, state: ClusterState) -> Node {
        let start = InitialState {
            me: NodeId::new("alpha"),
            incarnation: Incarnation(1),
            cluster: ClusterId(1),
            hard: HardState { term: state.version.term, ..HardState::unborn(state) },
            first_term: Term(1),
            last_epoch: Epoch(0),
            stuck: false,
            ready: true,
            seed: 1,
        };
        Node::start(now, start)
    }

    #[test]
    fn members_that_are_lost_for_good_count_as_removed() {
        let version = Version { term: Term(3), index: 5 };
        let state = ClusterState { version, claim: Claim::None, ..unborn(&["alpha", "beta"]) };
        let mut now = Moment::default();
        let mut node = start(now, state);
        // It asks beta for a vote in vain.
        for _ in 0..4 {
            now = now.plus(Span::from_secs(10));
            node.handle_timeout(now);
        }
        let anew = Command::FoundAnew { least: Term(9) };
        node.handle_command(now, 1, anew).expect("no other member shows a sign of life");
        assert_eq!(node.state().removed, [NodeId::new("beta")]);
    }

    /// All servers have lost their disks, and got the cluster state from the record in a store.
    #[test]
    fn a_voter_whose_state_directory_is_new_can_found_the_cluster_anew() {
        let version = Version { term: Term(3), index: 5 };
        // Alpha has incarnation 2 there.
        let state = ClusterState { version, claim: Claim::None, ..unborn(&["beta", "alpha"]) };
        let mut now = Moment::default();
        let mut node = start(now, state);
        now = now.plus(Span::from_secs(10));
        node.handle_timeout(now);
        let anew = Command::FoundAnew { least: Term(9) };
        node.handle_command(now, 1, anew).expect("it cannot ask for votes before");
        let alpha = node.state().members.find(&NodeId::new("alpha")).expect("the only member");
        assert_eq!(alpha.incarnation, Some(Incarnation(1)));
    }

    #[test]
    fn only_a_node_that_is_no_member_follows_voters_that_have_nothing_in_common_with_its_own() {
        let led_by = |leader: &str, term| {
            let mut state = unborn(&["alpha", leader]);
            let members = state.members.iter().map(|(name, member)| {
                let kind = if name.as_str() == leader { Kind::Voter } else { Kind::Observer };
                (name.clone(), Member { kind, ..member.clone() })
            });
            state.members = Members::new(members.collect::<Vec<_>>()).expect("valid");
            let version = Version { term: Term(term), index: 5 };
            ClusterState { version, claim: Claim::None, ..state }
        };
        let now = Moment::default();
        let mut node = start(now, led_by("beta", 3));
        let publish = Envelope {
            cluster: ClusterId(1),
            from: NodeId::new("delta"),
            incarnation: Incarnation(2),
            term: Term(8),
            message: Message::Publish { state: led_by("delta", 8).into() },
        };
        node.handle_message(now, &publish);
        assert_eq!(node.state().version.term, Term(3));
        node.follow_only();
        node.handle_message(now, &publish);
        assert_eq!(node.state().version.term, Term(8));
    }

    #[test]
    fn a_node_that_has_lost_its_state_campaigns_only_when_it_may_found_a_cluster() {
        let mut now = Moment::default();
        let mut node = start(now, unborn(&["alpha"]));
        let mut standing_later = |node: &mut Node| {
            now = now.plus(Span::from_secs(10));
            node.handle_timeout(now);
            node.standing()
        };
        node.set_founds(false);
        assert_eq!(standing_later(&mut node), Standing::Follower);
        node.set_founds(true);
        assert_ne!(standing_later(&mut node), Standing::Follower);
    }

    #[test]
    fn a_node_with_an_outdated_state_does_not_campaign_even_as_the_only_voter() {
        let version = Version { term: Term(3), index: 5 };
        let state = ClusterState { version, claim: Claim::None, ..unborn(&["alpha"]) };
        for is_outdated in [true, false] {
            let mut node = start(Moment::default(), state.clone());
            node.set_outdated(is_outdated.then_some(Version { index: 9, ..version }));
            node.handle_timeout(Moment::default().plus(Span::from_secs(10)));
            assert_eq!(node.standing() == Standing::Follower, is_outdated);
            assert_eq!(node.could_take_over(Moment::default()), !is_outdated);
        }
    }

    #[test]
    fn a_node_with_an_outdated_state_founds_above_what_it_has_lost_when_it_has_waited_for_others() {
        let version = Version { term: Term(3), index: 5 };
        let state = ClusterState { version, claim: Claim::None, ..unborn(&["alpha"]) };
        let mut node = start(Moment::default(), state);
        let lost = Version { term: Term(900_000), index: 800_000 };
        let after = |seconds| Moment::default().plus(Span::from_secs(seconds));
        node.set_outdated(Some(lost));
        node.found_anew_after(after(20));
        let anew = || Command::FoundAnew { least: Term(9) };
        node.handle_command(after(10), 1, anew()).expect_err("others may still connect");
        let beta = NodeId::new("beta");
        node.handle_connected(after(15), &beta, Incarnation(2));
        node.wait_for_others(after(1_000_000));
        let refused = node.handle_command(after(20), 2, anew()).expect_err("beta runs");
        assert!(refused.to_string().contains("is connected to beta"), "{refused}");
        node.handle_lost(after(21), &beta);
        node.handle_command(after(30), 3, anew()).expect("no other server is known");
        let founded = node.state().version;
        assert!(founded.term > lost.term && founded.index > lost.index, "{founded:?}");
        assert!(!node.holds_back());
    }

    /// A removed server can be newer than the backup.
    #[test]
    fn a_node_with_an_outdated_state_votes_only_for_what_it_would_have_voted_for_before() {
        let version = |index| Version { term: Term(3), index };
        let names = ["alpha", "beta", "gamma"];
        let state = ClusterState { version: version(5), claim: Claim::None, ..unborn(&names) };
        for (index, is_granted) in [(5, false), (8, false), (9, true)] {
            let mut node = start(Moment::default(), state.clone());
            node.set_outdated(Some(version(9)));
            let request = Envelope {
                cluster: ClusterId(1),
                from: NodeId::new("gamma"),
                incarnation: Incarnation(3),
                term: Term(4),
                message: Message::Vote { version: version(index), kind: VoteKind::Normal },
            };
            node.handle_message(Moment::default().plus(Span::from_secs(10)), &request);
            assert_eq!(node.hard.voted_for.is_some(), is_granted, "{index}");
        }
    }
}
