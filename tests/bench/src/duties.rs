//! Measures what four virtual addresses and four checks cost an idle cluster: memory and processor
//! time, with and without them, for boss and keepalived in the same run. Then it counts the system calls
//! for a heartbeat. Memory is measured again after many failovers.

use std::time::Duration;

use harness::boot_ns;
use nix::unistd::Pid;

use crate::Figures;
use crate::contender::{Boss, Contender, Keepalived, Service, USUAL};
use crate::field::{Settings, pass, together};
use crate::idle::{change, megabytes};
use crate::installed::{self, Installed};
use crate::proc::{self, cpu_ns};
use crate::results::Part;
use crate::trace::Trace;

pub const PART: &str = "duties";
/// The name of the figure that counts them.
pub const FAILOVERS: &str = "failovers";

/// Runs this part, has `keep` save it, and returns the contenders, to be judged.
pub fn run(
    settings: &Settings,
    part: &mut Part,
    keep: impl FnOnce(&Part) -> anyhow::Result<()>,
) -> anyhow::Result<Vec<Box<dyn Contender>>> {
    // First, because hosts that boot would disturb the others.
    let booted = settings.has(installed::FAMILY).then(Installed::start).transpose()?;
    let mut all = start(settings);
    let mut watched = Vec::new();
    for contender in &mut all {
        let acting = contender.settled();
        let name = contender.name();
        part.enter(name.clone(), contender.configured());
        for (role, host) in [("boss", acting), ("follower", (acting + 1) % contender.hosts())] {
            watched.push((name.clone(), role, contender.daemon(host)));
        }
        let processes = contender.processes(acting).into_iter();
        watched.extend(processes.map(|(what, pid)| (name.clone(), what, vec![pid])));
    }
    if let Some(booted) = &booted {
        part.enter(Installed::name(), Installed::configured());
        for (role, host) in [("boss", booted.boss()), ("follower", booted.followers()[0])] {
            watched.push((Installed::name(), role, booted.daemon(host)));
        }
    }
    // What follows from the start is over long before the end.
    let count = |pids: &[Pid]| (boot_ns(), cpu_ns(pids), proc::wake_ups(pids));
    let first: Vec<_> = watched.iter().map(|(_, _, pids)| count(pids)).collect();
    let sizes = memory_over(settings.window, &watched);
    for (((name, what, pids), first), size) in watched.iter().zip(first).zip(sizes) {
        let last = count(pids);
        let elapsed_ns = (last.0 - first.0) as f64;
        part.add(name, &cpu(what), (last.1 - first.1) as f64 * 100.0 / elapsed_ns);
        // Threads that have ended meanwhile are not counted.
        let woken = last.2.saturating_sub(first.2) as f64;
        part.add(name, &wake_ups(what), woken * 1e9 / elapsed_ns);
        part.add(name, &memory(what), size);
    }
    for contender in &mut all {
        count_calls(settings, contender.as_mut(), part);
    }
    after_failovers(settings, &mut all, part);
    keep(part)?;
    if let Some(booted) = &booted {
        booted.judge();
    }
    Ok(all)
}

/// Processes of a contender: its name, what they are, and their numbers.
type Watched = (String, &'static str, Vec<Pid>);

/// Counts all system calls of the thread that has the heartbeats, and divides them by the number of
/// heartbeats. The boss sends one to each follower.
fn count_calls(settings: &Settings, contender: &mut dyn Contender, part: &mut Part) {
    let (acting, hosts) = (contender.settled(), contender.hosts());
    for (role, host, peers) in [("boss", acting, hosts - 1), ("follower", (acting + 1) % hosts, 1)]
    {
        let Some((thread, between)) = contender.heartbeats(host) else { return };
        let (trace, begun) = (Trace::of_thread(thread), boot_ns());
        pass(settings.window / 6);
        let rounds = Duration::from_nanos(boot_ns() - begun).div_duration_f64(between);
        let (name, count) = (contender.name(), trace.calls());
        assert!(count > 0, "strace has recorded no call of {name}");
        assert_eq!(contender.settled(), acting, "the boss of {name} has changed under strace");
        part.add(&name, &calls(role), count as f64 / rounds / peers as f64);
    }
}

/// Measures the memory at rest once more, when each host has been boss many times.
fn after_failovers(settings: &Settings, all: &mut [Box<dyn Contender>], part: &mut Part) {
    let made = together(all, |contender| {
        let count = change(contender, settings.failovers, settings.failovers_limit);
        vec![(FAILOVERS.to_owned(), f64::from(count))]
    });
    for (name, figures) in made {
        for (what, figure) in figures {
            part.add(&name, &what, figure);
        }
    }
    let mut watched = Vec::new();
    for contender in all {
        let acting = contender.settled();
        for host in 0..contender.hosts() {
            let role = if host == acting { "boss" } else { "follower" };
            watched.push((contender.name(), role, contender.daemon(host)));
        }
    }
    for ((name, role, _), size) in watched.iter().zip(memory_over(settings.window, &watched)) {
        part.add(name, &memory_later(role), size);
    }
}

/// Lets `time` pass, and returns the median of the memory of each, in megabytes. A single reading can
/// be far too low, because the kernel sometimes unmaps the locked code of a boss for a few seconds.
fn memory_over(time: Duration, watched: &[Watched]) -> Vec<f64> {
    const READINGS: u32 = 9;
    let mut all: Vec<_> = watched.iter().map(|_| Figures::default()).collect();
    for _ in 0..READINGS {
        pass(time / READINGS);
        for (readings, (_, _, pids)) in all.iter_mut().zip(watched) {
            readings.add(megabytes(pids));
        }
    }
    all.iter().map(Figures::median).collect()
}

fn start(settings: &Settings) -> Vec<Box<dyn Contender>> {
    let mut all: Vec<Box<dyn Contender>> = Vec::new();
    for service in [Service::None, Service::Four] {
        if settings.has("boss") {
            all.push(Box::new(Boss::start("lan", "profile = \"lan\"", service)));
        }
        if settings.has("keepalived") {
            all.push(Box::new(Keepalived::start("1 s", "1", USUAL, service)));
        }
    }
    if settings.has("boss") {
        all.push(Box::new(Boss::in_realtime(Service::Four)));
        all.push(Box::new(Boss::pair(Service::Four)));
    }
    all
}

/// Returns the name of a figure in megabytes.
pub fn memory(what: &str) -> String {
    format!("{what}, MB")
}

/// The same after the failovers.
pub fn memory_later(what: &str) -> String {
    memory(&format!("{what} after failovers"))
}

/// Returns the name of a figure in percent of a processor.
pub fn cpu(what: &str) -> String {
    format!("{what}, CPU")
}

/// Returns the name of a figure in wake-ups per second.
pub fn wake_ups(what: &str) -> String {
    format!("{what}, wake-ups")
}

/// Returns the name of a figure in system calls for a heartbeat.
pub fn calls(what: &str) -> String {
    format!("{what}, calls")
}
