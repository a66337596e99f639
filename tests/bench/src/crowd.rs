//! Measures what many other processes on a host add when the main process is killed. Before its first
//! demote hook, bossd searches them for what its hooks have left running. `bossd --check` uses the result.

use std::collections::BTreeSet;
use std::time::Duration;

use harness::{Crowd, Edge, boot_ns, until};

use crate::contender::{Boss, Contender, Fault, HOSTS, Keepalived, Service, USUAL};
use crate::field::{Settings, pass};
use crate::milliseconds;
use crate::results::Part;

pub const PART: &str = "crowd";
/// The other processes, by when they have started.
const CROWDS: [&str; 3] = [NONE, OLDER, YOUNGER];
const NONE: &str = "no others";
const OLDER: &str = "1000 older";
const YOUNGER: &str = "1000 younger";
const COUNT: usize = 1_000;

/// Returns the columns of the table.
pub fn columns() -> Vec<String> {
    [CROWDS.map(demote), CROWDS.map(next_action)].concat()
}

fn demote(crowd: &str) -> String {
    format!("demote, {crowd}")
}

fn next_action(crowd: &str) -> String {
    format!("next action, {crowd}")
}

/// Runs this part and returns the contenders, to be judged.
pub fn run(settings: &Settings, part: &mut Part) -> Vec<Box<dyn Contender>> {
    let mut all = contenders(settings);
    for contender in &mut all {
        part.enter(contender.name(), contender.configured());
    }
    for round in 1..=settings.runs {
        for contender in &mut all {
            kill_main(contender.as_mut(), |_| NONE, part);
            // Each has its own, because the first search in /proc is the slowest.
            let _crowd = Crowd::start(COUNT);
            let mut restarted = BTreeSet::new();
            let mut age = |host| if restarted.insert(host) { YOUNGER } else { OLDER };
            while kill_main(contender.as_mut(), &mut age, part) == YOUNGER {}
        }
        eprintln!("  crowd: round {round} of {}", settings.runs);
    }
    all
}

fn contenders(settings: &Settings) -> Vec<Box<dyn Contender>> {
    let mut all: Vec<Box<dyn Contender>> = Vec::new();
    if settings.has("boss") {
        all.push(Box::new(Boss::start("lan", LAN, Service::None)));
        for (name, timing) in [("lan, a daemon", LAN), ("lan, a daemon, a role", WITH_ROLE)] {
            let cluster = Boss::start(name, timing, Service::None);
            (0..HOSTS).for_each(|host| cluster.add_script(host, LEAVES_DAEMON));
            all.push(Box::new(cluster));
        }
    }
    if settings.has("keepalived") {
        all.push(Box::new(Keepalived::start("1 s", "1", USUAL, Service::None)));
    }
    for contender in &mut all {
        // The first boss may have acted before it had all hooks.
        kill_main(contender.as_mut(), |_| NONE, &mut Part::default());
    }
    all
}

/// Kills the main process of the host that acts, and repairs it. Returns what `crowd` says about that host.
fn kill_main(
    contender: &mut dyn Contender,
    crowd: impl FnOnce(usize) -> &'static str,
    part: &mut Part,
) -> &'static str {
    let (name, host) = (contender.name(), contender.settled());
    let crowd = crowd(host);
    pass(CALM);
    let begun = boot_ns();
    contender.inflict(Fault::MainKilled, host);
    // A look at the logs would take a processor away.
    pass(CALM);
    let acted = until(&format!("the next action of {name}"), || contender.acted_after(begun));
    part.add(&name, &next_action(crowd), milliseconds(begun, acted));
    let lines = contender.lines().into_iter().filter(|line| line.at_ns >= begun);
    let demotes = lines.filter(|line| line.event == "demote" && line.edge == Edge::Start);
    if let Some(first) = demotes.map(|line| line.at_ns).min() {
        part.add(&name, &demote(crowd), milliseconds(begun, first));
    }
    contender.mend(Fault::MainKilled, host);
    crowd
}

const LAN: &str = "profile = \"lan\"";
const WITH_ROLE: &str = "profile = \"lan\"\n[[role]]\nname = \"all\"\nshare = \"rest\"";
const LEAVES_DAEMON: &str = "[ \"$1\" != promote ] || setsid -f sleep 60 >/dev/null 2>&1\n";
/// The machine is at rest for this time before and after the kill.
const CALM: Duration = Duration::from_millis(300);
