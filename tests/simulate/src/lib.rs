//! Runs whole clusters of the real [`election::Node`] and [`election::Executor`] in simulated time.
//! The seed decides everything: members, timing, clocks, network, disks, hooks, operators and
//! faults. After a minute of faults, which an oracle outside the nodes watches, everything is
//! repaired, and a boss has to appear.
//!
//! The cluster itself is in the crate `world`. Reading order here: `simulation` (the state of one
//! world), `fault` and `inject` (what goes wrong), `environment`, `hooks`, `host`, `disk`,
//! `network`, `store`, `ill` (what the seed decides for the cluster), `oracle` (what must hold), `heal`,
//! `roles`, `apart` and `restore` (what must come back), `mutants` (what is broken on purpose).
#![forbid(unsafe_code)]

mod apart;
mod disk;
mod draw;
mod environment;
mod fault;
mod heal;
mod hooks;
mod host;
mod ill;
mod inject;
mod mutants;
mod network;
mod oracle;
mod random;
mod restore;
mod roles;
mod rules;
mod simulation;
mod store;
mod summary;

use std::panic::{AssertUnwindSafe, catch_unwind};

pub use fault::{Fault, Faults};
pub use mutants::{Broken, ShellMutant};
pub use store::pair;
pub use summary::Summary;

use random::Random;
use simulation::{Log, World};

const STREAM_FAULTS: u64 = 2_000;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Tell {
    Nothing,
    /// Prints line by line on stdout.
    Print,
    /// Keeps the story for [`Outcome::story`].
    Keep,
}

/// The result of one world.
#[derive(Debug)]
pub struct Outcome {
    pub seed: u64,
    /// The first violation, if there was one.
    pub violation: Option<String>,
    /// Everything that happened; empty without [`Tell::Keep`].
    pub story: String,
    pub summary: Summary,
}

/// The faults that `seed` draws.
pub fn faults_of(seed: u64) -> Faults {
    Faults::draw(seed, &mut Random::new(seed, STREAM_FAULTS))
}

/// Runs one world until its end or its first violation. A panic of a node is a violation as well.
pub fn run(seed: u64, faults: Faults, broken: Broken, tell: Tell) -> Outcome {
    let log = match tell {
        Tell::Nothing => Log::Silent,
        Tell::Print => Log::Print,
        Tell::Keep => Log::Keep(String::new()),
    };
    let mut world = World::new(seed, faults, broken, log);
    if let Err(panic) = catch_unwind(AssertUnwindSafe(|| world.run())) {
        let text = panic.downcast_ref::<String>().cloned();
        let text = text.or_else(|| panic.downcast_ref::<&str>().map(ToString::to_string));
        world.oracle.fail(format!("panic: {}", text.unwrap_or_default()));
    }
    if let Some(violation) = world.oracle.violation.clone() {
        world.say(None, || format!("VIOLATION {violation}"));
    }
    let summary = Summary::of(&world);
    let story = match world.log {
        Log::Keep(story) => story,
        Log::Silent | Log::Print => String::new(),
    };
    Outcome { seed, violation: world.oracle.violation, story, summary }
}

/// Removes every kind of fault that `seed` does not need in order to fail.
pub fn shrink(seed: u64, broken: Broken) -> Faults {
    let mut needed = faults_of(seed);
    loop {
        let before = needed;
        for fault in before.iter() {
            let fewer = needed.without(fault);
            if run(seed, fewer, broken, Tell::Nothing).violation.is_some() {
                needed = fewer;
            }
        }
        if needed == before {
            return needed;
        }
    }
}

/// The seeds in `seeds.txt`: one per line, `#` begins a comment.
pub fn regressions() -> Vec<u64> {
    let lines = include_str!("../seeds.txt").lines();
    let seeds = lines.map(|line| line.split('#').next().unwrap_or_default().trim());
    seeds.filter_map(|seed| seed.parse().ok()).collect()
}
