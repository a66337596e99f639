//! A breadth-first search of all states of a world. A state is known by a 64-bit fingerprint.

use std::collections::{HashSet, VecDeque};
use std::hash::{Hash, Hasher};
use std::mem::{Discriminant, discriminant};
use std::time::Duration;

use super::judge::Wrong;
use super::state::{Name, State};
use super::step::Action;
use super::worlds::World;
use crate::effort::Effort;

/// Limits the memory of a search to a few gigabytes.
const MOST_STATES: usize = 25_000_000;
/// After so many states, the search looks at the clock.
const ROUND: usize = 4096;

pub(super) struct Found {
    pub(super) states: usize,
    pub(super) took: Duration,
    pub(super) verdict: Verdict,
    /// The kinds of steps that were taken.
    pub(super) taken: HashSet<Discriminant<Action>>,
    /// In how many states a lease rests on the record alone.
    pub(super) by_record: usize,
}

pub(super) enum Verdict {
    Exhaustive,
    /// The limit of time or memory was reached.
    Cut,
    Violation(Wrong, Vec<Action>),
}

pub(super) fn search(world: &World, limit: Duration) -> Found {
    let effort = Effort::from_now();
    let actions = world.actions();
    let first = world.first();
    let mut known = HashSet::from([fingerprint(&first)]);
    // How each state was reached: from which one, and by which step. The first state has number 0.
    let mut steps: Vec<(usize, Action)> = Vec::new();
    let mut queue = VecDeque::from([(0, first)]);
    let (mut taken, mut by_record, mut searched) = (HashSet::new(), 0, 0_usize);
    let verdict = 'search: loop {
        let Some((number, state)) = queue.pop_front() else { break Verdict::Exhaustive };
        searched += 1;
        let is_late = || effort.so_far() >= limit;
        if steps.len() >= MOST_STATES || (searched.is_multiple_of(ROUND) && is_late()) {
            break Verdict::Cut;
        }
        for action in &actions {
            let Some(next) = world.after(&state, *action) else { continue };
            if !known.insert(fingerprint(&next)) {
                continue;
            }
            steps.push((number, *action));
            taken.insert(discriminant(action));
            by_record += usize::from(leads_by_record(&next));
            let stuck = || world.is_stuck(&next).then_some(Wrong::NoLeader);
            if let Some(wrong) = next.wrong.or_else(stuck) {
                break 'search Verdict::Violation(wrong, path(&steps));
            }
            queue.push_back((steps.len(), next));
        }
    };
    let took = effort.so_far();
    Found { states: known.len(), took, verdict, taken, by_record }
}

/// Returns the steps to the last state.
fn path(steps: &[(usize, Action)]) -> Vec<Action> {
    let mut path = Vec::new();
    let mut number = steps.len();
    while number > 0 {
        let (before, action) = steps[number - 1];
        path.push(action);
        number = before;
    }
    path.reverse();
    path
}

fn leads_by_record(state: &State) -> bool {
    Name::ALL.iter().any(|name| {
        let server = &state[*name];
        server.lease > 0 && server.by_other == 0 && server.by_record > 0
    })
}

/// Returns the same for a state and its mirror image.
fn fingerprint(state: &State) -> u64 {
    let of = |state: &State| {
        let mut hasher = Fnv(0xcbf2_9ce4_8422_2325);
        state.hash(&mut hasher);
        hasher.finish()
    };
    of(state).min(of(&state.mirrored()))
}

/// FNV-1a, which is several times faster for short fields than the standard hasher.
struct Fnv(u64);

impl Hasher for Fnv {
    fn write(&mut self, bytes: &[u8]) {
        for byte in bytes {
            self.0 = (self.0 ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3);
        }
    }

    /// The number of an enum's variant.
    fn write_isize(&mut self, number: isize) {
        self.write(&number.to_le_bytes()[..1]);
    }

    fn finish(&self) -> u64 {
        self.0
    }
}
