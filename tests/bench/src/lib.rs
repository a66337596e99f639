//! Compares the cost of boss with that of keepalived and etcd. Each [`contender`] is broken and
//! repaired in the same ways. [`failover`], [`crowd`], [`client`], [`idle`], [`duties`], [`http`],
//! [`instances`], [`observers`] and [`unwanted`] measure them, [`results`] stores the figures, and [`table`]
//! writes the tables. This file has what they share: medians, times from the nodes' logs, and the cost of a durable write.
#![forbid(unsafe_code)]

#[cfg(target_arch = "x86_64")]
pub mod at_rest;
pub mod client;
pub mod contender;
pub mod crowd;
pub mod duties;
pub mod failover;
pub mod field;
pub mod http;
pub mod idle;
pub mod installed;
pub mod instances;
pub mod needs;
pub mod observers;
pub mod proc;
pub mod results;
pub mod table;
pub mod trace;
pub mod unwanted;
pub mod wanted;

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use jiff::Timestamp;
use nix::time::{ClockId, clock_gettime};

/// Milliseconds of several runs.
#[derive(Clone, Debug, Default)]
pub struct Figures(Vec<f64>);

impl Figures {
    /// Adds the figure of one run, in milliseconds.
    pub fn add(&mut self, ms: f64) {
        self.0.push(ms);
        self.0.sort_by(f64::total_cmp);
    }

    /// Returns the median; for an even number, the lower of the two in the middle.
    pub fn median(&self) -> f64 {
        self.0.get(self.0.len().saturating_sub(1) / 2).copied().unwrap_or(f64::NAN)
    }

    pub fn least(&self) -> f64 {
        self.0.first().copied().unwrap_or(f64::NAN)
    }

    pub fn most(&self) -> f64 {
        self.0.last().copied().unwrap_or(f64::NAN)
    }

    pub fn runs(&self) -> usize {
        self.0.len()
    }
}

/// The named steps of a failover in their order, with the time of each in every run.
#[derive(Clone, Debug, Default)]
pub struct Steps(Vec<(&'static str, Figures)>);

impl Steps {
    /// Adds one run: when each step ended after `from`, in nanoseconds and in order. A step without
    /// a time is left out.
    pub fn add(&mut self, from: u64, ends: &[(&'static str, Option<u64>)]) {
        let mut before = from;
        for (name, end) in ends {
            let Some(end) = *end else { continue };
            let took = milliseconds(before, end);
            before = end;
            let known = self.0.iter().position(|(known, _)| known == name);
            let place = known.unwrap_or_else(|| {
                self.0.push((name, Figures::default()));
                self.0.len() - 1
            });
            self.0[place].1.add(took);
        }
    }

    /// Prints a line for each step, with its median, minimum and maximum.
    pub fn print(&self) {
        for (name, figures) in &self.0 {
            let (median, least, most) = (figures.median(), figures.least(), figures.most());
            println!("    {name:<58} {median:>8.1} {least:>8.1} {most:>8.1}");
        }
    }
}

/// Returns the time from one moment to another in milliseconds; negative if `to` is earlier.
pub fn milliseconds(from: u64, to: u64) -> f64 {
    (i128::from(to) - i128::from(from)) as f64 / 1e6
}

/// Returns what to add to a wall-clock time to get the boot clock, in nanoseconds.
pub fn wall_to_boot() -> i128 {
    let read = |clock| {
        let time = clock_gettime(clock).expect("the clock exists");
        i128::from(time.tv_sec()) * 1_000_000_000 + i128::from(time.tv_nsec())
    };
    read(ClockId::CLOCK_BOOTTIME) - read(ClockId::CLOCK_REALTIME)
}

/// Returns when a line with this text was first logged at or after `after`, on the boot clock.
pub fn logged_at(log: &Path, text: &str, after: u64, offset: i128) -> Option<u64> {
    let log = fs::read_to_string(log).unwrap_or_default();
    let times = log.lines().filter(|line| line.contains(text)).filter_map(|line| {
        let stamp: Timestamp = line.split_whitespace().next()?.parse().ok()?;
        u64::try_from(stamp.as_nanosecond() + offset).ok()
    });
    times.filter(|at| *at >= after).min()
}

/// Measures a durable write as the state directory makes it: write, fsync, rename, fsync of the
/// directory. In milliseconds.
pub fn durable_write(directory: &Path, runs: usize) -> io::Result<Figures> {
    let mut figures = Figures::default();
    let (temporary, current) = (directory.join("bench.new"), directory.join("bench"));
    for _ in 0..runs {
        let begun = harness::boot_ns();
        let mut file = File::create(&temporary)?;
        file.write_all(&[b'x'; 2048])?;
        file.sync_all()?;
        fs::rename(&temporary, &current)?;
        File::open(directory)?.sync_all()?;
        figures.add(milliseconds(begun, harness::boot_ns()));
    }
    fs::remove_file(&current)?;
    Ok(figures)
}

/// Returns the path of another program of this package, in the directory of the running one.
pub fn beside(program: &str) -> PathBuf {
    let own = std::env::current_exe().expect("a program knows its own path");
    own.with_file_name(program)
}

/// Builds the programs that [`beside`] returns, as `cargo run` builds only one.
pub fn build_others() -> bool {
    let status = harness::cargo()
        .args(["build", "--quiet", "--locked", "--release", "-p", "bench", "--bins"])
        .current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/../.."))
        .status();
    status.is_ok_and(|status| status.success())
}

pub fn processors() -> usize {
    std::thread::available_parallelism().map_or(1, usize::from)
}
