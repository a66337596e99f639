//! The search: stateright's breadth-first checker over [`Setup`].
//!
//! A state is identified by a 64-bit fingerprint. Among ten million states, the probability of a
//! collision is about one in four hundred thousand. Hosts that a step does not change are shared
//! between states, together with their fingerprints.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use stateright::{Checker, HasDiscoveries, Model, Property};

use crate::action::Action;
use crate::coverage::Mark;
use crate::effort::Effort;
use crate::setup::Setup;
use crate::state::State;

/// The property that fails when a promise of PROTOCOL.md 9 is broken.
const SAFE: &str = "never a second boss";

impl Model for Setup {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        vec![self.started()]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        if state.violation.is_none() && !self.stop.load(Ordering::Relaxed) {
            self.possible(state, actions);
        }
    }

    /// A panic is a broken invariant, and counts as a violation.
    fn next_state(&self, state: &State, action: Action) -> Option<State> {
        catch_unwind(AssertUnwindSafe(|| self.after(state, action))).unwrap_or_else(|panic| {
            let text = panic.downcast_ref::<String>().cloned();
            let text = text.or_else(|| panic.downcast_ref::<&str>().map(ToString::to_string));
            let text = format!("panic: {}", text.unwrap_or_default());
            Some(State { violation: Some(text.into()), ..state.clone() })
        })
    }

    fn properties(&self) -> Vec<Property<Self>> {
        let safe = Property::always(SAFE, |_, state: &State| state.violation.is_none());
        let sometimes = self.sometimes.iter().map(|mark| mark.property());
        std::iter::once(safe).chain(sometimes).collect()
    }

    fn within_boundary(&self, state: &State) -> bool {
        state.violation.is_some() || state.term().0 <= self.highest_term
    }
}

/// The result of a search.
pub(crate) struct Found {
    pub(crate) states: usize,
    /// The length of the longest path that was searched.
    pub(crate) depth: usize,
    /// Processor time.
    pub(crate) took: Duration,
    pub(crate) verdict: Verdict,
    /// Properties that should have been seen at least once, and were not.
    pub(crate) never: Vec<&'static str>,
}

pub(crate) enum Verdict {
    /// Every state within the world's budgets was searched.
    Exhaustive,
    /// The time limit was reached.
    Cut,
    /// A violation, with the steps that lead to it.
    Violation(String, Vec<Action>),
}

/// Searches until all states are known, a violation is found, or the processor time reaches the
/// limit. The limit does not end a search that has yet to see what its world is there for, so that
/// the verdict does not depend on the speed of the machine.
pub(crate) fn search(setup: &Setup, threads: usize, limit: Duration) -> Found {
    let stop = Arc::new(AtomicBool::new(false));
    let over = Arc::new(AtomicBool::new(false));
    let setup = Setup { stop: stop.clone(), ..setup.clone() };
    let effort = Effort::from_now();
    let clock = {
        let (stop, over, seen) = (stop.clone(), over.clone(), setup.seen.clone());
        let wanted = if setup.broken.is_none() { setup.sometimes } else { &[] };
        thread::spawn(move || {
            while !over.load(Ordering::Relaxed) {
                if effort.so_far() >= limit && wanted.iter().all(|mark| seen.has(*mark)) {
                    stop.store(true, Ordering::Relaxed);
                    return;
                }
                thread::park_timeout(Duration::from_millis(200));
            }
        })
    };
    let checker = setup.clone().checker().threads(threads);
    let checker = checker.finish_when(HasDiscoveries::AnyFailures).spawn_bfs().join();
    let took = effort.so_far();
    over.store(true, Ordering::Relaxed);
    clock.thread().unpark();
    let cut = stop.swap(false, Ordering::Relaxed);
    let verdict = match checker.discovery(SAFE) {
        Some(path) => {
            let text = path.last_state().violation.as_deref().unwrap_or_default().to_owned();
            Verdict::Violation(text, path.into_actions())
        }
        None if cut => Verdict::Cut,
        None => Verdict::Exhaustive,
    };
    let never = setup.sometimes.iter().filter(|mark| !setup.seen.has(**mark));
    Found {
        states: checker.unique_state_count(),
        depth: checker.max_depth(),
        took,
        verdict,
        never: never.map(|mark: &Mark| mark.text()).collect(),
    }
}
