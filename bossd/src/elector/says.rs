//! Messages of operators to all members (`bossctl say`): sends them, receives them, and gives them
//! to the log, the status and the `message` hooks of this node. They do not go through the
//! election, so they need no leader and no quorum. A member that is not there does not get them
//! later.
//!
//! Each process numbers its messages. The others take only a number above the last one, so that
//! each message counts at most once, in the order of its sender. Observers have no connections to
//! each other: an observer asks a member with a vote to pass its messages on.
// Other members decide what is handled here. A panic would end the elector.
#![cfg_attr(
    not(test),
    deny(clippy::expect_used, clippy::indexing_slicing, clippy::panic, clippy::unwrap_used)
)]

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use control::interface::{Done, Refusal, RefusalKind};
use control::message::{Message, check_text};
use election::{MOST_MEMBERS, Members, Moment, NodeId, Span};
use tracing::{info, warn};

use super::allowance::Allowance;
use super::control::SayRequest;
use super::driver::Driver;
use super::peers::wire::{Said, kind};
use super::peers::{Frame, Reach};
use crate::ipc::ToExecutor;
use crate::state::extensions::to_bytes;
use crate::{clock, journal};

/// The number of messages that a node can send at once.
const AT_ONCE: u32 = 10;
/// The time for each further one.
const BETWEEN: Span = Span::from_secs(1);
/// The number that a node accepts at once from another one. It is higher, because the network can
/// deliver delayed messages together with later ones.
const ACCEPTED_AT_ONCE: u32 = 2 * AT_ONCE;
/// The number of messages that status shows.
const SHOWN: usize = 10;
/// The number of processes of a member that are remembered. After a restart, a message of the
/// earlier process can still be on its way.
const SESSIONS: usize = 4;
/// The number of log lines at once about messages that are ignored, and the time for each further
/// one.
const IGNORED_LINES: u32 = 4;
const BETWEEN_IGNORED: Span = Span::from_secs(60);
/// The number of names in an answer. Of more members, only the first are named.
const NAMED: usize = 8;

/// What is remembered of messages, so that the next ones can be counted.
pub(super) struct Says {
    /// The random number of this process.
    session: u64,
    /// The number of its last message.
    number: u64,
    allowance: Allowance,
    heard: BTreeMap<String, SenderState>,
    ignored: Allowance,
}

/// The messages of another member.
struct SenderState {
    /// The last number of each of its processes.
    sessions: VecDeque<(u64, u64)>,
    allowance: Allowance,
}

impl Says {
    pub(super) fn new(session: u64, now: Moment) -> Self {
        Self {
            session,
            number: 0,
            allowance: Allowance::new(AT_ONCE, BETWEEN, now),
            heard: BTreeMap::new(),
            ignored: Allowance::new(IGNORED_LINES, BETWEEN_IGNORED, now),
        }
    }

    /// Returns the next message of this node, or `None` if it has sent too many.
    fn next(&mut self, now: Moment, me: &NodeId, text: String) -> Option<Said> {
        self.allowance.take(now)?;
        self.number += 1;
        let (session, number) = (self.session, self.number);
        Some(Said { from: me.to_string(), session, number, text, pass_on: false })
    }

    /// Counts a message of another member. Returns `None` if it does not count, because this node
    /// has already taken this or a later one, or because the member sends too many. Otherwise,
    /// returns how many were too many before it.
    fn hear(&mut self, now: Moment, said: &Said) -> Option<u64> {
        if self.heard.len() > MOST_MEMBERS {
            // Most of them are no longer members.
            self.heard.clear();
        }
        let heard = self.heard.entry(said.from.clone()).or_insert_with(|| SenderState {
            sessions: VecDeque::new(),
            allowance: Allowance::new(ACCEPTED_AT_ONCE, BETWEEN, now),
        });
        if heard.is_new(said) { heard.allowance.take(now) } else { None }
    }
}

impl SenderState {
    fn is_new(&mut self, said: &Said) -> bool {
        let known = self.sessions.iter_mut().find(|(session, _)| *session == said.session);
        if let Some((_, last)) = known {
            let is_new = said.number > *last;
            *last = said.number.max(*last);
            return is_new;
        }
        if self.sessions.len() >= SESSIONS {
            self.sessions.pop_front();
        }
        self.sessions.push_back((said.session, said.number));
        true
    }
}

impl Driver {
    /// Sends the message of an operator to all members that are there.
    #[inline(never)]
    pub(super) fn handle_say(&mut self, request: SayRequest) {
        let SayRequest { text, reply } = request;
        // A client that has given up was told to try again.
        if !reply.is_closed() {
            let _ = reply.send(self.say(text));
        }
    }

    fn say(&mut self, text: String) -> Result<Done, Refusal> {
        let (now, state, me) =
            (clock::now(), Arc::clone(self.node.state()), self.background.me().clone());
        if state.members.find(&me).is_none() {
            let text = format!("{me} is not a member of the cluster: send the message from one");
            return Err(Refusal::new(RefusalKind::Refused, text));
        }
        let Some(said) = self.says.next(now, &me, text) else {
            let text = format!("{me} has sent {AT_ONCE} messages at once: try again in a second");
            return Err(Refusal::new(RefusalKind::TryAgain, text));
        };
        let leader = self.node.snapshot(now).leader;
        let reach = |name: &NodeId| self.peers.reach(name.as_str(), kind::SAY);
        let route = Recipients::new(&state.members, &me, leader.as_ref(), reach);
        let frame = |pass_on| Frame::new(kind::SAY, to_bytes(&Said { pass_on, ..said.clone() }));
        let (plain, to_pass_on) = (frame(false), frame(true));
        for other in route.others.iter().filter(|other| other.reach == Reach::Ready) {
            let passes_on = route.passes_on == Some(other.name);
            let frame = if passes_on { &to_pass_on } else { &plain };
            drop(self.peers.send(other.name.as_str(), frame));
        }
        self.show_message(said);
        Ok(Done { text: route.text(&me), ..Done::default() })
    }

    /// Handles a message from another member.
    #[inline(never)]
    pub(super) fn handle_said(&mut self, peer: &str, said: Said) {
        let (now, state) = (clock::now(), Arc::clone(self.node.state()));
        if let Err(why) = check(peer, self.background.me(), &state.members, &said) {
            if let Some(missed) = self.says.ignored.take(now) {
                warn!(
                    message_id = journal::MESSAGE_IGNORED,
                    boss_peer = peer,
                    "a message from {peer} is ignored: {why} ({missed} more before it)"
                );
            }
            return;
        }
        let Some(missed) = self.says.hear(now, &said) else { return };
        if missed > 0 {
            let from = said.from.as_str();
            warn!(
                message_id = journal::MESSAGE_IGNORED,
                boss_peer = from,
                "{missed} messages from {from} are ignored: it has sent too many at once"
            );
        }
        if said.pass_on && said.from == peer {
            self.pass_on(&state.members, &said);
        }
        self.show_message(said);
    }

    /// Sends the message of an observer to the others, to which it has no connection.
    fn pass_on(&self, members: &Members, said: &Said) {
        let frame = Frame::new(kind::SAY, to_bytes(&Said { pass_on: false, ..said.clone() }));
        for (name, member) in members.iter() {
            let name = name.as_str();
            if !member.kind.votes()
                && name != said.from
                && self.peers.reach(name, kind::SAY) == Reach::Ready
            {
                drop(self.peers.send(name, &frame));
            }
        }
    }

    /// Gives a message to the log, the status and the hooks of this node.
    fn show_message(&mut self, said: Said) {
        self.background.note_said(&said);
        let Said { from, text, .. } = said;
        info!(message_id = journal::MESSAGE, "message from {from}: {text}");
        let message = Message { at_s: clock::wall_s(), from, text };
        // The rest of the channel is for the orders of the election.
        self.executor.send_if_idle(ToExecutor::Message(message.clone()));
        self.background.messages.insert(0, message);
        self.background.messages.truncate(SHOWN);
        self.pictured = None;
    }
}

/// Returns why a message does not count, or `Ok` if it does. A member can send its own messages,
/// and one with a vote also those of others, because it passes them on.
fn check(peer: &str, me: &NodeId, members: &Members, said: &Said) -> Result<(), String> {
    let (peer, from) = (NodeId::new(peer), NodeId::new(&said.from));
    if from != peer && (from == *me || !members.has_vote(&peer)) {
        return Err("it claims to be from another node".to_owned());
    }
    if members.find(&from).is_none() {
        return Err("it is from a node that is not a member".to_owned());
    }
    check_text(&said.text).map_err(|error| error.to_string())
}

/// The members that get a message of this node.
struct Recipients<'m> {
    /// All members to which this node should have a connection.
    others: Vec<Other<'m>>,
    /// The member that passes the message on to the rest.
    passes_on: Option<&'m NodeId>,
}

struct Other<'m> {
    name: &'m NodeId,
    votes: bool,
    reach: Reach,
}

impl<'m> Recipients<'m> {
    fn new(
        members: &'m Members,
        me: &NodeId,
        leader: Option<&NodeId>,
        reach: impl Fn(&NodeId) -> Reach,
    ) -> Self {
        let others = members.iter();
        let others = others.filter(|(name, member)| *name != me && !member.address.is_store());
        let mut others: Vec<_> = others
            .map(|(name, member)| Other { name, votes: member.kind.votes(), reach: reach(name) })
            .collect();
        if members.has_vote(me) {
            return Self { others, passes_on: None };
        }
        // The leader has a connection to most members.
        let able = others.iter().filter(|other| other.votes && other.reach == Reach::Ready);
        let passes_on = able.map(|other| other.name).max_by_key(|name| Some(*name) == leader);
        let all = others.len();
        if passes_on.is_some() {
            others.retain(|other| other.votes || other.reach != Reach::Away);
        }
        let has_far_ones = others.len() < all;
        Self { others, passes_on: passes_on.filter(|_| has_far_ones) }
    }

    /// Says which members have got the message.
    fn text(&self, me: &NodeId) -> String {
        if self.others.is_empty() {
            return format!("{me} is the only member, and has got it");
        }
        let with = |reach: Reach| -> Vec<&str> {
            let others = self.others.iter().filter(|other| other.reach == reach);
            others.map(|other| other.name.as_str()).collect()
        };
        let sent = with(Reach::Ready);
        let mut parts = vec![if sent.is_empty() {
            format!("only {me} has got it")
        } else {
            format!("sent to {}", list(&sent))
        }];
        for (reach, one, several) in [
            (Reach::Away, "is not connected", "are not connected"),
            (Reach::Old, "has an older version", "have an older version"),
            (Reach::Busy, "does not answer", "do not answer"),
        ] {
            let names = with(reach);
            if !names.is_empty() {
                let verb = if names.len() == 1 { one } else { several };
                parts.push(format!("{} {verb}", list(&names)));
            }
        }
        parts.extend(self.passes_on.map(|name| format!("{name} passes it on to other observers")));
        parts.join("; ")
    }
}

/// Returns the names as in "beta, gamma and delta".
fn list(names: &[&str]) -> String {
    let (first, last) = match names {
        [first @ .., last] if names.len() <= NAMED => (first, (*last).to_owned()),
        _ => {
            let (first, others) = names.split_at(names.len().min(NAMED - 1));
            (first, format!("{} others", others.len()))
        }
    };
    if first.is_empty() { last } else { format!("{} and {last}", first.join(", ")) }
}

#[cfg(test)]
mod tests;
