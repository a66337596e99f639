//! Decides to which members an observer connects, and when. It keeps connections to two of them, in the
//! order of [`super::super::choice`]. So it hears of a new boss at once although the host of one has
//! vanished, and replaces that connection without hurry. A thousand observers do not come at once.
//!
//! Pure: the caller provides the time and a random number.

use std::collections::BTreeMap;

use election::{Moment, Span};

use crate::elector::observers::choice::order;

/// The number of members to which an observer is attached.
const WANTED: usize = 2;
/// Within this time an observer without any connection tries the next member.
const HURRY: Span = Span::from_millis(250);
/// Within this time an observer replaces one of two connections.
const LEISURE: Span = Span::from_secs(5);
/// A member that was lost is not tried again for this time, if another one can replace it.
const AFTER_LOSS: Span = Span::from_secs(10);
/// The pause after the first attempt that failed. It doubles with each further one.
const AFTER_FAILURE: Span = Span::from_secs(1);
const MOST_DOUBLINGS: u32 = 4;
/// An observer without any connection tries a member that it cannot reach this often. That costs the member
/// nothing, unlike a handshake that ends with a refusal.
const WHILE_ALONE: Span = Span::from_secs(2);
/// After this time, and up to as long again, an observer looks whether a member is back that it prefers.
const RETURN: Span = Span::from_secs(60);
/// Members that know no leader for this time may be cut off from a majority. An election is shorter.
const WITHOUT_LEADER: Span = Span::from_secs(3);

#[derive(Debug)]
pub struct Places {
    me: String,
    /// The voters, the preferred one first.
    order: Vec<String>,
    /// The connections, and whether the member has accepted each.
    links: BTreeMap<String, bool>,
    rests: BTreeMap<String, Rest>,
    /// The connected members that know no leader, and since when.
    leaderless: BTreeMap<String, Moment>,
    /// No connection begins before.
    next: Moment,
    /// When to look for a better member.
    back: Moment,
}

/// A member that is not tried for a while.
#[derive(Debug)]
struct Rest {
    until: Moment,
    failures: u32,
    ending: Ending,
}

/// How a connection or an attempt has ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Ending {
    /// No program has accepted the connection.
    Unreachable,
    /// The observer looks for a member that knows a leader.
    NoLeader,
    Other,
}

impl Places {
    pub fn new(me: &str, now: Moment) -> Self {
        let (links, rests, leaderless) = (BTreeMap::new(), BTreeMap::new(), BTreeMap::new());
        Self {
            me: me.to_owned(),
            order: Vec::new(),
            links,
            rests,
            leaderless,
            next: now,
            back: now,
        }
    }

    /// Sets the members to use. The `spare` ones come after all `voters`. Returns the connections to other
    /// servers, which the caller has to end: such a server may not hear of the next boss.
    pub fn set_voters<'v>(
        &mut self,
        voters: impl IntoIterator<Item = &'v str>,
        spare: impl IntoIterator<Item = &'v str>,
    ) -> Vec<String> {
        let mut all = order(&self.me, voters);
        let spare: Vec<_> = spare.into_iter().filter(|name| !all.contains(name)).collect();
        all.extend(order(&self.me, spare));
        self.order = all.into_iter().map(str::to_owned).collect();
        self.rests.retain(|voter, _| self.order.contains(voter));
        self.links.keys().filter(|linked| !self.order.contains(linked)).cloned().collect()
    }

    /// Returns the member to connect to now, if there is one.
    pub fn due(&mut self, now: Moment, random: u64) -> Option<String> {
        let is_short = self.links.len() < WANTED.min(self.order.len());
        let voter = if is_short {
            if !self.next.over_when_either(now) {
                return None;
            }
            self.free(now, self.order.len())?
        } else {
            let all_work = self.links.len() <= WANTED && self.links.values().all(|works| *works);
            // A better member could replace the only one that knows a leader.
            if !all_work || !self.leaderless.is_empty() || !self.back.over_when_either(now) {
                return None;
            }
            self.back = now.plus(RETURN).plus(within(RETURN, random));
            let worst = self.order.iter().rposition(|voter| self.links.contains_key(voter))?;
            self.free(now, worst)?
        };
        self.links.insert(voter.clone(), false);
        // The second connection can wait.
        self.next = now.plus(within(LEISURE, random));
        Some(voter)
    }

    /// Handles that a member knows a leader, or that it does not.
    pub fn heard(&mut self, now: Moment, voter: &str, knows_leader: bool) {
        if knows_leader {
            self.leaderless.remove(voter);
        } else {
            self.leaderless.entry(voter.to_owned()).or_insert(now);
        }
    }

    /// Returns a member to give up for another one: no connected member knows a leader, and the other
    /// voters are enough to have one. That takes five voters.
    pub fn in_minority(&self, now: Moment) -> Option<String> {
        let waits = |voter: &String| {
            let since = self.leaderless.get(voter);
            since.is_some_and(|since| since.plus(WITHOUT_LEADER).over_when_either(now))
        };
        let others = self.order.len().saturating_sub(self.links.len());
        let may_be = self.links.len() == WANTED
            && self.links.keys().all(waits)
            && others > self.order.len() / 2
            && self.free(now, self.order.len()).is_some();
        self.working().last().filter(|_| may_be).cloned()
    }

    /// Returns the first of the best members that has no connection and does not rest. An observer that
    /// is alone takes them in turn, because the first ones may be silent for ever.
    fn free(&self, now: Moment, best: usize) -> Option<String> {
        let rests = |voter: &String| {
            self.rests.get(voter).is_some_and(|rest| !rest.until.over_when_either(now))
        };
        let free = self.order.iter().take(best).filter(|voter| !self.links.contains_key(*voter));
        let free_since = |voter: &&String| {
            self.rests.get(*voter).filter(|_| self.is_alone()).map(|rest| rest.until.boot)
        };
        free.filter(|voter| !rests(voter)).min_by_key(free_since).cloned()
    }

    /// Handles that a member has accepted this observer. Returns another one whose connection is not
    /// needed any more.
    pub fn attached(&mut self, now: Moment, voter: &str, random: u64) -> Option<String> {
        self.links.insert(voter.to_owned(), true);
        self.rests.remove(voter);
        self.back = now.plus(RETURN).plus(within(RETURN, random));
        if self.links.len() <= WANTED {
            return None;
        }
        let worst = self.order.iter().rfind(|voter| self.links.contains_key(*voter)).cloned()?;
        self.links.remove(&worst);
        self.leaderless.remove(&worst);
        Some(worst)
    }

    /// Handles the end of a connection, or a failed attempt.
    pub fn ended(&mut self, now: Moment, voter: &str, ending: Ending, random: u64) {
        let Some(has_worked) = self.links.remove(voter) else { return };
        self.leaderless.remove(voter);
        // The attempts during an outage say nothing about a member that is back.
        let is_back = |rest: &Rest| rest.ending == Ending::Unreachable && ending != rest.ending;
        let before = self.rests.get(voter).filter(|rest| !is_back(rest));
        let failures = before.map_or(0, |rest| rest.failures);
        let (pause, failures) = if ending == Ending::NoLeader {
            // Each of the others gets its turn before.
            (RETURN, 0)
        } else if has_worked {
            (AFTER_LOSS, 0)
        } else {
            (AFTER_FAILURE.times(1 << failures.min(MOST_DOUBLINGS)), failures.saturating_add(1))
        };
        let until = now.plus(pause).plus(within(pause, random));
        self.rests.insert(voter.to_owned(), Rest { until, failures, ending });
        let patience = if self.is_alone() { HURRY } else { LEISURE };
        let next = now.plus(within(patience, random));
        // A failed attempt is followed by another member, and not by a longer pause.
        self.next = if has_worked { next } else { self.next.earliest(next) };
        if self.is_alone() {
            self.end_rests(now, next);
        } else if self.links.len() < WANTED && self.free(now, self.order.len()).is_none() {
            self.await_return(voter, now.plus(AFTER_FAILURE).plus(within(AFTER_FAILURE, random)));
        }
    }

    /// No other member can take the free place, as in a pair. So one that was lost or cannot be
    /// reached is tried again `soon`: the loss of the remaining one would go unnoticed for many seconds.
    /// The one that has `ended` just now comes last.
    fn await_return(&mut self, ended: &str, soon: Moment) {
        let waiting = self.rests.iter_mut().filter(|(voter, rest)| {
            let was_lost = rest.ending == Ending::Other && rest.failures == 0;
            !self.links.contains_key(*voter) && (was_lost || rest.ending == Ending::Unreachable)
        });
        let first = waiting.min_by_key(|(voter, rest)| (*voter == ended, rest.until.boot));
        if let Some((_, rest)) = first {
            rest.until = rest.until.earliest(soon);
            self.next = self.next.earliest(soon);
        }
    }

    /// Without any connection, a member is worth another attempt soon, unless it has refused several.
    fn end_rests(&mut self, now: Moment, next: Moment) {
        let all_rest = self.free(now, self.order.len()).is_none();
        for rest in self.rests.values_mut() {
            if all_rest && rest.failures <= 1 {
                rest.until = rest.until.earliest(next.plus(AFTER_FAILURE));
            } else if rest.ending == Ending::Unreachable {
                rest.until = rest.until.earliest(next.plus(WHILE_ALONE));
            }
        }
    }

    /// Returns whether no member has accepted this observer.
    pub fn is_alone(&self) -> bool {
        !self.links.values().any(|works| *works)
    }

    /// Returns the members that have accepted this observer, the preferred one first.
    pub fn working(&self) -> impl Iterator<Item = &String> {
        self.order.iter().filter(|voter| self.links.get(*voter) == Some(&true))
    }
}

/// Returns a part of `most`.
fn within(most: Span, random: u64) -> Span {
    Span::from_nanos(random % most.as_nanos().max(1))
}

#[cfg(test)]
mod tests;
