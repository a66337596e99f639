//! Writes `bossd/at-rest.txt`, the list of the functions that bossd runs at rest. The linker puts them
//! together, so that a follower needs fewer pages. [`tracer`] finds them in running clusters, and
//! [`patterns`] turns their names into the list.

mod patterns;
mod tracer;

use std::fs;
use std::path::Path;
use std::process::Command;
use std::thread;
use std::time::Duration;

use anyhow::{Context, ensure};

use crate::contender::{Boss, Contender, Service};
use crate::field::pass;
use crate::idle::change;
use crate::installed::Installed;
use crate::proc::running;

/// A function of a program or a library.
#[derive(Clone, Debug)]
struct Function {
    /// From the beginning of the file in memory.
    address: u64,
    size: u64,
    /// As the linker knows it.
    name: String,
}

/// Functions by their places in the list of all, in the order for the linker.
#[derive(Debug, Default)]
struct Used {
    by_followers: Vec<usize>,
    /// Also what a follower runs only if it has units.
    by_the_boss: Vec<usize>,
}

pub fn write_list() -> anyhow::Result<()> {
    let all = functions(&harness::bossd(), &[])?;
    let mut used = Used::default();
    // This runs first, because it needs the most from the machine. In the list, the heartbeat is first.
    let installed = trace_installed(&all)?;
    trace(Boss::in_realtime(Service::Four), &all, &mut used)?;
    trace(Boss::pair(Service::Four), &all, &mut used)?;
    used.by_followers.extend(installed.by_followers);
    used.by_the_boss.splice(..0, installed.by_the_boss);
    used.by_followers.extend((0..all.len()).filter(|function| is_loop(&all[*function].name)));
    used.by_the_boss.retain(|function| !used.by_followers.contains(function));
    let [followers, boss] =
        [used.by_followers, used.by_the_boss].map(|used| patterns::select(&all, &used).join("\n"));
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../bossd/at-rest.txt");
    fs::write(path, format!("{HEAD}{followers}\n{ONLY_THE_BOSS}\n{boss}\n")).context(path)?;
    println!("bossd/at-rest.txt is written. Build bossd again.");
    Ok(())
}

/// Adds the functions that this cluster calls at rest.
fn trace(mut cluster: Boss, all: &[Function], used: &mut Used) -> anyhow::Result<()> {
    // A server with a history runs more code. The installed cluster has none.
    change(&mut cluster, FAILOVERS, FOR_FAILOVERS);
    let boss = cluster.settled();
    let follower = (boss + 1) % cluster.hosts();
    // Most hooks are scripts, whose first line is checked every second.
    cluster.add_script(follower, "");
    cluster.add_store_files(follower);
    pass(SETTLING);
    let processes: Vec<_> = (0..cluster.hosts()).flat_map(|host| cluster.daemon(host)).collect();
    let (of_boss, hooks) = (cluster.daemon(boss), cluster.lines().len());
    let mut calls = tracer::first_calls(&processes, all, WATCHING)?;
    ensure!(cluster.lines().len() == hooks, "the boss has changed: try again on an idle machine");
    // What the election runs for each heartbeat comes first, in the order of its calls.
    let named = (0..cluster.hosts()).flat_map(|host| cluster.processes(host));
    let elections = named.filter(|(what, _)| *what == "network process").map(|(_, pid)| pid);
    let elections: Vec<_> = elections.collect();
    ensure!(elections.len() == cluster.hosts(), "a server has ended while it was traced");
    calls.sort_by_key(|call| (!elections.contains(&call.thread), call.thread));
    for call in calls {
        let is_boss = of_boss.contains(&call.process);
        let list = if is_boss { &mut used.by_the_boss } else { &mut used.by_followers };
        list.push(call.function);
    }
    Ok(())
}

/// Returns the functions that followers call under systemd. The watchdog could kill a boss that is traced.
fn trace_installed(all: &[Function]) -> anyhow::Result<Used> {
    let cluster = Installed::start()?;
    let followers = cluster.followers();
    cluster.add_unit(followers[1]);
    pass(SETTLING);
    let [plain, with_unit] = [0, 1].map(|number| cluster.daemon(followers[number]));
    let processes = [plain.as_slice(), &with_unit].concat();
    // The end of the thread ends the tracing. Before that, the hosts cannot be switched off.
    let trace = || {
        let calls = tracer::first_calls(&processes, all, WATCHING)?;
        let left = running(processes.iter().copied(), "bossd");
        ensure!(left == processes, "a server has ended while it was traced");
        Ok(calls)
    };
    let calls = thread::scope(|scope| scope.spawn(trace).join()).expect("it does not panic")?;
    cluster.judge();
    let mut used = Used::default();
    for call in calls {
        let is_plain = plain.contains(&call.process);
        let list = if is_plain { &mut used.by_followers } else { &mut used.by_the_boss };
        list.push(call.function);
    }
    Ok(used)
}

/// Returns whether a function is the body of a thread that lasts. It was called before the tracer came.
fn is_loop(name: &str) -> bool {
    const THREADS: [&str; 7] = [
        "8blocking4pool",
        "7storage",
        "10state_json",
        "7control6server",
        "10job_thread",
        "7network",
        "5store6thread",
    ];
    const PROCESSES: [&str; 4] =
        ["5bossd8executor3run", "5bossd7elector3run", "6worker3run3run", "8stand_in3run"];
    let is_thread = name.contains("__rust_begin_short_backtrace");
    PROCESSES.iter().any(|main| name.ends_with(main))
        || is_thread && THREADS.iter().any(|module| name.contains(module))
}

/// Returns the functions of a file, sorted by their addresses.
fn functions(file: &Path, options: &[&str]) -> anyhow::Result<Vec<Function>> {
    let mut nm = Command::new("nm");
    let output = nm.args(["--numeric-sort", "--print-size"]).args(options).arg(file).output();
    let output = output.context("nm (package binutils)")?;
    let function = |line: &str| {
        let words: Vec<_> = line.split_whitespace().collect();
        let [address, size, "t" | "T" | "W", name] = words[..] else { return None };
        let number = |text| u64::from_str_radix(text, 16).ok();
        Some(Function { address: number(address)?, size: number(size)?, name: name.to_owned() })
    };
    let found: Vec<_> = String::from_utf8(output.stdout)?.lines().filter_map(function).collect();
    ensure!(!found.is_empty(), "{} has no names of functions", file.display());
    Ok(found)
}

const HEAD: &str = "\
# The functions that bossd runs at rest, for the linker (build.rs). Do not edit this file:
# `cargo run --release -p bench -- --at-rest` writes it. An outdated list only costs memory.
";
/// `bossd/build.rs` divides the list at this line.
const ONLY_THE_BOSS: &str = "[boss]";
/// More than the history keeps.
const FAILOVERS: u32 = 70;
const FOR_FAILOVERS: Duration = Duration::from_secs(180);
/// What follows from the start is over by then.
const SETTLING: Duration = Duration::from_secs(15);
/// Some work is done only once a minute.
const WATCHING: Duration = Duration::from_secs(100);
