//! Members that change while the cluster runs (PROTOCOL.md 6, M1 to M6): which change is a safe
//! step, how a member with a new state directory gets its vote back, and how a node learns that it
//! was removed.

mod answers;

use crate::cluster_state::MemberChanges;
use crate::command::{Answer, Command, CommandError, MemberChange};
use crate::id::{Incarnation, NodeId};
use crate::members::{Address, Kind, Member, Members};
use crate::message::Message;
use crate::moment::Moment;
use crate::mutant::Mutant;
use crate::node::{Mode, Node};
use crate::note::Note;
use crate::publish::Draft;
use crate::quorum::acknowledged;
use crate::ready::Effect;
use crate::record::has_too_many_servers;

pub(crate) use answers::WaitingOrder;
use answers::needs_answers;

impl MemberChange {
    fn node(&self) -> &NodeId {
        match self {
            Self::Add { node, .. }
            | Self::Remove { node }
            | Self::SetKind { node, .. }
            | Self::SetAddress { node, .. } => node,
        }
    }

    /// Returns the member after the change, or `None` if it is removed.
    fn applied(&self, members: &Members) -> Result<Option<Member>, CommandError> {
        let present = |node: &NodeId| {
            let member = members.find(node).cloned();
            member.ok_or_else(|| CommandError::UnknownNode(node.clone()))
        };
        Ok(match self {
            Self::Add { node, .. } if members.find(node).is_some() => {
                return Err(CommandError::MembersStay(format!("{node} is a member already")));
            }
            Self::Add { priority, .. } if !(1..=254).contains(priority) => {
                let why = format!("priority {priority} is not between 1 and 254");
                return Err(CommandError::MembersStay(why));
            }
            Self::Add { address, priority, kind, at_s, .. } => {
                let youngest = members.iter().map(|(_, member)| member.joined).max();
                let joined = youngest.unwrap_or_default().saturating_add(1);
                let member = Member::new(address.clone(), Kind::Observer, joined);
                let returns_as = Some(*kind).filter(|kind| kind.votes());
                Some(Member { priority: *priority, returns_as, added_s: *at_s, ..member })
            }
            Self::Remove { node } => {
                present(node)?;
                None
            }
            Self::SetKind { node, kind } => {
                Some(Member { kind: *kind, returns_as: None, ..present(node)? })
            }
            Self::SetAddress { node, address } => {
                Some(Member { address: address.clone(), ..present(node)? })
            }
        })
    }
}

/// M1: counts the votes that only one of two lists has. Another
/// incarnation of a voter is another vote.
fn votes_apart(old: &Members, new: &Members) -> usize {
    votes_missing(old, new) + votes_missing(new, old)
}

/// Counts the votes of `from` that `to` does not have.
fn votes_missing(from: &Members, to: &Members) -> usize {
    from.voting().filter(|name| !to.has_vote(name) || !has_same_incarnation(from, to, name)).count()
}

/// Returns whether a member has the same incarnation in both lists. To bind the first one is no
/// change, because no other incarnation of the member ever counted.
pub(crate) fn has_same_incarnation(one: &Members, other: &Members, name: &NodeId) -> bool {
    let bound = |members: &Members| members.find(name).and_then(|member| member.incarnation);
    bound(one).zip(bound(other)).is_none_or(|(one, other)| one == other)
}

impl Node {
    /// M1 to M4: returns `members` with the change, or `None` if the change has to wait for a later
    /// version. `members` already has the other changes of the next version.
    pub(crate) fn list_after(
        &self,
        now: Moment,
        members: &Members,
        change: &MemberChange,
    ) -> Result<Option<Members>, CommandError> {
        let node = change.node();
        let member = change.applied(members)?;
        let present = members.find(node).map(|member| &member.address);
        if let Some(member) = &member
            && present != Some(&member.address)
            && let Some((other, _)) = members.iter().find(|(_, it)| it.address == member.address)
        {
            let why = format!("{other} has the address {} already", member.address);
            return Err(CommandError::MembersStay(why));
        }
        let before = members.find(node).map(|member| member.kind);
        let after = member.as_ref().map(|member| member.kind);
        if *node == self.me
            && after != before
            && after != Some(Kind::Voter)
            && !self.sabotage.is(Mutant::M4RemovesItself)
        {
            let why = format!(
                "{node} leads the cluster, and the leader keeps its vote. Hand over with \"bossctl \
                 switchover\", or stop bossd on {node}, then try again"
            );
            return Err(CommandError::MembersStay(why));
        }
        let (had_vote, votes) = (before.is_some_and(Kind::votes), after.is_some_and(Kind::votes));
        let asks = needs_answers(members.find(node), member.as_ref());
        let changed = members.with(node, member);
        let changed = changed.map_err(|error| CommandError::MembersStay(error.to_string()))?;
        if has_too_many_servers(&changed) && !has_too_many_servers(members) {
            let why = "a record in a store helps two servers with a vote, not more. Remove the record \
                       or a server first, or add this one as an observer";
            return Err(CommandError::MembersStay(why.to_owned()));
        }
        let loses_voter = before == Some(Kind::Voter) && after != before;
        let could_be_boss = |(name, member): (&NodeId, &Member)| {
            member.kind == Kind::Voter && self.is_answering(name, now)
        };
        if loses_voter && !changed.iter().any(could_be_boss) {
            let why =
                "no other voter answers, so no node could be boss. Bring another one back first";
            return Err(CommandError::MembersStay(why.to_owned()));
        }
        let moves = changed.find(node).is_some_and(|member| present != Some(&member.address));
        let moves_record = had_vote && moves && present.is_some_and(Address::is_store);
        if moves_record {
            // N9: the record at the new address has no vote at first.
            let others = changed.voting().filter(|it| *it != node && self.can_commit(it, now));
            if others.count() < changed.quorum() {
                let why = format!(
                    "{node} gets its vote at a new address only when both servers run and can write \
                     their state, so the cluster would stop. Bring the other server back first"
                );
                return Err(CommandError::MembersStay(why));
            }
        }
        // The record at the old address does not matter to the new one.
        let is_needed = |it: &NodeId| !(moves_record && it == node);
        let is_doubtful = |it: &NodeId| self.owes_answer(it) && self.is_answering(it, now);
        let waits = asks && changed.voting().any(|it| is_needed(it) && is_doubtful(it));
        if had_vote == votes {
            return Ok((!waits).then_some(changed));
        }
        if self.awaits_store(node, &changed, now) {
            return Ok(None);
        }
        if votes && let Some(why) = self.why_no_vote(node, now) {
            let why = format!("{node} cannot vote yet: {why} and try again");
            return Err(CommandError::MembersStay(why));
        }
        if !self.has_answers_of_quorum(&changed, now) {
            let gone = changed.voting().find_map(|it| Some((it, self.why_gone(it)?)));
            let silent = changed.voting().find(|it| !self.is_answering(it, now));
            let gone = gone.or(silent.map(|it| (it, "does not answer")));
            let gone = gone.map_or_default(|(name, why)| format!(" ({name} {why})"));
            let why = format!(
                "too few of the voters that it would have answer{gone}, so the cluster would stop. \
                 Bring the others back, or remove them first"
            );
            return Err(CommandError::MembersStay(why));
        }
        let ready = !waits && self.is_one_step(&changed) && (!votes || self.is_caught_up(node));
        Ok(ready.then_some(changed))
    }

    /// M1: returns whether the next version can have these members. The caller has checked that the
    /// present version is committed.
    fn is_one_step(&self, members: &Members) -> bool {
        let present = &self.hard.state.members;
        if votes_apart(present, members) > 1 {
            return false;
        }
        let Mode::Leader(leader) = &self.standing else { return false };
        let Some(lease) = leader.lease else { return true };
        // A quorum of the present voters must support the lease to its end. After a change it may
        // still rest on the voters before.
        let supported = acknowledged(present, |voter| {
            // V2: this node gives no vote while it has a lease.
            if *voter == self.me {
                Some(lease.until)
            } else {
                leader.progress.get(voter)?.supports_until
            }
        });
        supported.is_some_and(|until| until.latest(lease.until) == until)
            || self.sabotage.is(Mutant::M1KeepsOldLease)
    }

    /// M3: returns why `node` may not get a vote, or `None` if it holds a promise to this leader.
    fn why_no_vote(&self, node: &NodeId, now: Moment) -> Option<&'static str> {
        if self.sabotage.is(Mutant::M3TakesAnybody) {
            return None;
        }
        let progress = match &self.standing {
            Mode::Leader(leader) => leader.progress.get(node),
            _ => None,
        };
        // A server that is off may have its old directory again.
        if self.has_other_directory(node) && self.peers.get(node).is_some_and(|it| it.connected) {
            return Some(
                "it has a new state directory; let it be readmitted, or remove and add it,",
            );
        }
        let supports_until = progress.and_then(|progress| progress.supports_until);
        if supports_until.is_none_or(|until| until.over_when_either(now))
            || self.why_gone(node).is_some()
            || self.is_overdue(node, now)
        {
            return Some(if self.is_store(node) {
                "its store does not answer the leader; try `bossctl store check`"
            } else {
                "it does not answer the leader; start bossd there"
            });
        }
        let disk_ok = progress.is_some_and(|progress| progress.facts.disk_ok);
        (!disk_ok).then_some("its disk refuses writes; make room there")
    }

    /// M1: returns the changes of members that wait for a later version, oldest first.
    pub fn waiting_changes(&self) -> Vec<&MemberChange> {
        let Mode::Leader(leader) = &self.standing else { return Vec::new() };
        let changes = leader.commands.iter().filter_map(|(_, command)| match command {
            Command::Member(change) => Some(change),
            _ => None,
        });
        changes.collect()
    }

    /// Carries out an operator's change with the next version, refuses it, or leaves it for a later
    /// version.
    pub(crate) fn change_member(
        &mut self,
        next: &mut Draft,
        now: Moment,
        id: u64,
        change: MemberChange,
    ) {
        match self.list_after(now, &next.so_far().members, &change) {
            Ok(Some(members)) => {
                let next = next.change();
                next.members = members;
                if let MemberChange::Remove { node } = &change {
                    next.hold_offs.remove(node);
                }
                self.answer_when_committed(id);
            }
            Ok(None) => {
                if let Mode::Leader(leader) = &mut self.standing {
                    leader.commands.push_back((id, Command::Member(change)));
                }
            }
            Err(error) => {
                self.outbox.push(0, Effect::Answer { id, answer: Answer::Refused(error) });
            }
        }
    }

    /// M3, M5: takes the next step for a member that is to get a vote: a new one, or one whose state
    /// directory is new. It looks at every member, so it runs only after a heartbeat.
    pub(crate) fn readmit(&mut self, next: &mut Draft, now: Moment) {
        let Mode::Leader(leader) = &self.standing else { return };
        let has_sent = leader.sent.back().is_some_and(|heartbeat| heartbeat.sent == now);
        if !has_sent || next.so_far().member_changes == MemberChanges::Frozen {
            return;
        }
        let members = &next.so_far().members;
        let found = members.iter().find_map(|(name, member)| {
            let member = self.readmitted(name, member, now)?;
            let kind = member.kind;
            // This fails if the other members with a vote are witnesses.
            let changed = members.with(name, Some(member)).ok()?;
            let may = self.is_one_step(&changed) || self.sabotage.is(Mutant::M5KeepsVote);
            may.then(|| (name.clone(), kind, changed))
        });
        let Some((node, kind, changed)) = found else { return };
        let is_record = changed.find(&node).is_some_and(|member| member.address.is_store());
        next.change().members = changed;
        if kind.votes() {
            self.note(Note::Readmitted { node, kind });
        } else {
            self.note(Note::NewLife { node, is_record });
        }
    }

    /// M5: returns the member with its new incarnation and without a vote, then with the vote that
    /// it had.
    fn readmitted(&self, name: &NodeId, member: &Member, now: Moment) -> Option<Member> {
        if *name == self.me {
            return None;
        }
        if self.hard.state.member_changes == MemberChanges::Automatic
            && let Some(incarnation) = self.new_incarnation(name, member, now)
        {
            let votes = member.kind.votes();
            if votes && !self.has_answers_of_quorum(&self.hard.state.members, now) {
                return None;
            }
            let returns_as = if votes { Some(member.kind) } else { member.returns_as };
            let observer = Member {
                kind: Kind::Observer,
                incarnation: Some(incarnation),
                returns_as,
                ..member.clone()
            };
            if self.sabotage.is(Mutant::M5KeepsVote) {
                return Some(Member { kind: member.kind, returns_as: None, ..observer });
            }
            return Some(observer);
        }
        let kind = member.returns_as?;
        let ready = self.why_no_vote(name, now).is_none() && self.is_caught_up(name);
        ready.then(|| Member { kind, returns_as: None, ..member.clone() })
    }

    /// Returns the incarnation with which a member is connected, if it is not the bound one. As long
    /// as the bound one answers, another host has a copy of its certificate. One that the cluster has
    /// replaced before never gets a vote again by itself.
    fn new_incarnation(&self, name: &NodeId, member: &Member, now: Moment) -> Option<Incarnation> {
        let Mode::Leader(leader) = &self.standing else { return None };
        let peer = self.peers.get(name).filter(|peer| peer.connected)?;
        let other = member.incarnation.is_some_and(|bound| bound != peer.incarnation);
        let gets_vote = member.kind.votes() || member.returns_as.is_some();
        let replaced = &self.hard.state.replaced;
        if gets_vote && replaced.iter().any(|former| former.incarnation == peer.incarnation) {
            return None;
        }
        // A new leader has heard no member yet.
        let led = leader.elected_at.elapsed(now) >= self.hard.state.timing.lease;
        (other && led && self.is_unheard(name, now)).then_some(peer.incarnation)
    }

    /// Called after each new version of this leader. What another incarnation of a member has
    /// promised or stored does not count any more (M5).
    pub(crate) fn forget_other_incarnations(&mut self, before: &Members) {
        let members = &self.hard.state.members;
        if members == before {
            return;
        }
        let one_step = votes_apart(before, members) <= 1;
        assert!(one_step || self.sabotage.is_any(), "M1: more than one vote changes");
        if let Mode::Leader(leader) = &mut self.standing {
            leader.progress.retain(|name, _| {
                let (old, new) = (before.find(name), members.find(name));
                let old = old.and_then(|member| member.incarnation);
                new.is_some_and(|new| old.is_none() || old == new.incarnation)
            });
        }
    }

    /// M6: tells the observers, and all connected nodes that are no members. Called when a version
    /// is committed.
    pub(crate) fn send_state_to_non_voters(&mut self) {
        let members = &self.hard.state.members;
        let observers = members.iter().filter(|(_, member)| !member.kind.votes());
        let connected = self.peers.iter().filter(|(_, peer)| peer.connected);
        let outsiders = connected.filter(|(name, _)| members.find(name).is_none());
        let names = observers.map(|(name, _)| name).chain(outsiders.map(|(name, _)| name));
        let names: Vec<NodeId> = names.cloned().collect();
        for node in names {
            self.send_state(&node);
        }
    }

    /// M6: sends the leader's state to `node`. If it has no vote there, the state must be
    /// committed. Until then the list before may be the one that wins, and need this node's vote.
    pub(crate) fn send_state(&mut self, node: &NodeId) {
        let Mode::Leader(_) = self.standing else { return };
        let members = &self.hard.state.members;
        if members.find(node).is_none() && self.sabotage.is(Mutant::M6SaysNothing) {
            return;
        }
        if members.has_vote(node) || self.is_committed() || self.sabotage.is(Mutant::M6TellsEarly) {
            let state = self.hard.state.clone();
            self.send(node.clone(), Message::Publish { state });
        }
    }
}
