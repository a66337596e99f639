//! A storm: random faults from a seed for some minutes, one after the other and sometimes
//! overlapping. [`fault`] lists the faults, [`inject`] inflicts them, [`account`] and [`report`]
//! compute the results. Whether two nodes acted at once is not decided by the status of bossd, but by
//! the log of the hooks, the shared address and the services that follow the boss.

mod account;
mod changes;
mod deck;
mod disks;
mod fault;
mod inject;
mod keep;
mod members;
mod names;
mod plan;
mod report;
mod settings;
mod store;
mod strikes;
mod surroundings;
mod trouble;

use std::process::Child;
use std::time::Duration;

use control::model::Status;
use harness::boot_ns;
use harness::judge::{Violation, judge};
use harness::{Acting, Seen, first_bossd};
use nix::sys::signal::Signal;

pub use account::{Account, Gap};
pub use fault::Fault;
pub use keep::keep;
pub use plan::Profile;
pub use report::Report;

use deck::Deck;
use disks::Disks;
use members::have_same_members;
use names::Names;

use crate::firewall::Firewall;
use crate::lan::SHARED6;
use crate::neighbours::Neighbours;
use crate::random::Random;
use crate::service_manager::ServiceManagers;
use crate::shared_address::Stretch;
use crate::site::{Options, Site, Target};
use crate::store::RemoteStore;

/// The settings of a storm.
#[derive(Clone, Copy, Debug)]
pub struct Forecast {
    pub minutes: u64,
    /// The seed of the faults.
    pub seed: u64,
    /// Number of hosts. Two have a record in a store.
    pub hosts: usize,
    pub profile: Profile,
}

impl Forecast {
    /// Returns the length of a storm with the profile `lan` that has time for as many faults.
    fn minutes_of_lan(self) -> u64 {
        self.minutes.div_ceil(self.profile.stretch())
    }
}

/// A running storm.
#[derive(Debug)]
pub struct Storm {
    /// systemd on all hosts, or why it cannot be imitated here.
    systemd: Result<ServiceManagers, String>,
    // Unmounted before the directory of the site is removed.
    disks: Disks,
    neighbours: Neighbours,
    /// With the record that is the third vote of two hosts.
    store: Option<RemoteStore>,
    site: Site,
    profile: Profile,
    names: Names,
    random: Random,
    account: Account,
    injected: Vec<Fault>,
    story: Vec<(u64, String)>,
    powered: Vec<bool>,
    cleaning: Vec<Option<Child>>,
    begun_ns: u64,
    failure: Option<String>,
    tell: bool,
    /// It is too short for all faults unless they are short too.
    hurries: bool,
}

impl Storm {
    /// Runs a storm to its end, or to the first violation.
    pub fn run(forecast: Forecast, tell: bool) -> (Report, Self) {
        let mut storm = Self::prepare(forecast, tell);
        let length_ns = forecast.minutes * MINUTE_NS;
        let mut deck = Deck::new(forecast.seed, forecast.hosts);
        let rounds = (forecast.minutes_of_lan() / ROUND_MINUTES).max(1);
        let each_ns = length_ns / (rounds * deck.kinds() as u64);
        storm.settle();
        for number in 1.. {
            if storm.failure.is_some() || boot_ns() >= storm.begun_ns + length_ns {
                break;
            }
            let (fault, random) = deck.draw();
            storm.random = random;
            // Some faults start before the previous one is healed.
            let is_healed = !storm.random.chance(INTO_THE_NEXT);
            let pause = storm.random.between(PAUSE_MS.0, PAUSE_MS.1);
            storm.inject(fault);
            if is_healed {
                storm.settle();
                // A storm that is late has no time for a pause.
                let due_ns = storm.begun_ns + number * each_ns;
                storm.pause(pause.min(due_ns.saturating_sub(boot_ns()) / 1_000_000));
            }
        }
        storm.settle();
        let report = storm.report(forecast);
        (report, storm)
    }

    fn prepare(forecast: Forecast, tell: bool) -> Self {
        if Fault::MixedVersions.fits(forecast.hosts) {
            // It may have to be built first.
            first_bossd();
        }
        let options = Options {
            stepped: Some(0),
            small_disks: true,
            service_manager: true,
            ..Options::default()
        };
        let mut site = Site::prepare(&plan::plan(forecast.hosts, forecast.profile), options);
        let names = Names::give(&site).unwrap_or_else(|why| panic!("{why}"));
        let disks = Disks::mount(&site).unwrap_or_else(|why| panic!("{why}"));
        let systemd = ServiceManagers::start(&site);
        let neighbours = Neighbours::watch(site.lan(), &[SHARED6.into()]);
        let neighbours = neighbours.unwrap_or_else(|why| panic!("{why}"));
        let remote = (forecast.hosts == 2).then(|| RemoteStore::start(site.lan()));
        let remote = remote.transpose().unwrap_or_else(|why| panic!("{why}"));
        site.start_all().unwrap_or_else(|error| panic!("{error}"));
        let mut storm = Self {
            systemd,
            disks,
            neighbours,
            store: remote,
            site,
            profile: forecast.profile,
            names,
            random: Random::new(forecast.seed),
            account: Account::default(),
            injected: Vec::new(),
            story: Vec::new(),
            powered: vec![true; forecast.hosts],
            cleaning: (0..forecast.hosts).map(|_| None).collect(),
            begun_ns: 0,
            failure: None,
            tell,
            hurries: forecast.minutes_of_lan() < ROUND_MINUTES,
        };
        storm.settle();
        storm.await_record();
        // The measured time begins with the first boss.
        storm.begun_ns = boot_ns();
        storm
    }

    /// Records an event.
    fn note(&mut self, text: impl Into<String>) {
        let text = text.into();
        if self.tell {
            let ms = boot_ns().saturating_sub(self.begun_ns) / 1_000_000;
            println!("{:>9.3} s  {text}", if self.begun_ns == 0 { 0.0 } else { ms as f64 / 1e3 });
        }
        self.story.push((boot_ns(), text));
    }

    /// Records that a fault starts which may end the boss.
    fn strike(&mut self, text: impl Into<String>) {
        self.note(text);
        self.account.strikes.push(boot_ns());
    }

    /// Lets a fault last. The time is that for the profile `lan`.
    fn pass(&mut self, milliseconds: u64) {
        self.pause(milliseconds * self.profile.stretch());
    }

    /// Sleeps, and meanwhile does the work of a service manager.
    fn pause(&mut self, milliseconds: u64) {
        let end_ns = boot_ns() + milliseconds * 1_000_000;
        while boot_ns() < end_ns {
            self.supervise();
            std::thread::sleep(TURN);
        }
    }

    /// Lets a fault last for a random time. A storm that hurries uses the shorter half of the range.
    fn pass_between(&mut self, from: u64, to: u64) {
        let to = if self.hurries { from.midpoint(to) } else { to };
        let milliseconds = self.random.between(from, to);
        self.pass(milliseconds);
    }

    /// Waits for a limited time until `found` returns something; meanwhile acts as [`Storm::pause`].
    fn wait<T>(
        &mut self,
        limit_ms: u64,
        mut found: impl FnMut(&mut Self) -> Option<T>,
    ) -> Option<T> {
        let end_ns = boot_ns() + limit_ms * 1_000_000;
        loop {
            if let Some(found) = found(self) {
                return Some(found);
            }
            if boot_ns() >= end_ns {
                return None;
            }
            self.supervise();
            std::thread::sleep(TURN);
        }
    }

    /// Restarts what has ended on hosts with power, after the clean-up.
    fn supervise(&mut self) {
        for host in 0..self.site.size() {
            if let Some(cleaning) = &mut self.cleaning[host] {
                match cleaning.try_wait() {
                    Ok(None) => continue,
                    Ok(Some(status)) if status.success() => {}
                    // The next start tries again what the clean-up could not do.
                    _ => self.note(format!("the clean-up of host {host} failed")),
                }
                self.cleaning[host] = None;
                if let Err(error) = self.site.start_node(host) {
                    self.fail(format!("bossd cannot be started: {error}"));
                }
            } else if self.powered[host]
                && !self.site.node_mut(host).is_running()
                && self.site.node(host).processes().is_empty()
            {
                self.note(format!("host {host}: bossd has ended; cleaned up, then started again"));
                self.cleaning[host] = Some(self.site.spawn_clean_up(host));
            }
        }
    }

    fn fail(&mut self, why: String) {
        self.note(format!("FAILED: {why}"));
        self.failure.get_or_insert(why);
    }

    fn power_off(&mut self, host: usize) {
        self.strike(format!("power off: host {host}"));
        self.powered[host] = false;
        if let Some(mut cleaning) = self.cleaning[host].take() {
            // It ends with the host's other processes; only its exit status is left to read.
            let _ = cleaning.kill();
            drop(cleaning.wait());
        }
        self.site.power_off(host);
        if let Ok(systemd) = &self.systemd {
            systemd.power_off(host);
        }
    }

    fn power_on(&mut self, host: usize) {
        self.note(format!("power on: host {host}"));
        self.powered[host] = true;
        self.site.power_on(host);
    }

    fn set_firewall(&mut self, firewall: Firewall, text: impl Into<String>) {
        self.strike(text);
        self.site.set_firewall(firewall);
        // The fault takes effect only now.
        self.account.strikes.push(boot_ns());
    }

    fn signal(&mut self, host: usize, target: Target, signal: Signal) {
        self.strike(format!("{signal} for {target:?} of host {host}"));
        self.site.signal(host, target, signal);
    }

    fn seen(&mut self) -> Vec<Seen> {
        let statuses = self.site.statuses();
        let seen = |(host, status): (usize, Option<Status>)| match status {
            Some(status) => Seen::Up(Box::new(status)),
            None if self.powered[host] => Seen::Silent,
            None => Seen::Down,
        };
        statuses.into_iter().enumerate().map(seen).collect()
    }

    /// Returns the node that reports to be boss, if there is one within a limited time.
    fn boss(&mut self) -> Option<Acting> {
        self.wait(BOSS_MS * self.profile.stretch(), |storm| harness::acting(&storm.seen()))
    }

    /// Undoes whatever a fault left, and waits until all nodes agree on a boss and on the members
    /// again.
    fn settle(&mut self) {
        self.heal();
        let agreed = self.wait(SETTLE_MS, |storm| {
            storm.restart_failed();
            let seen = storm.seen();
            let boss = harness::agreed(&seen).filter(|_| have_same_members(&seen))?;
            match storm.exclusive(&boss) {
                Ok(()) => Some(Ok(boss)),
                // The reported status is a moment old, and the hooks have moved on.
                Err(Verdict::NotYet) => None,
                Err(Verdict::Two(why)) => Some(Err(why)),
            }
        });
        match agreed {
            Some(Ok(boss)) => self.note(format!("boss: {} in epoch {}", boss.name, boss.epoch)),
            Some(Err(why)) => self.fail(why),
            None => self.fail(format!(
                "after {SETTLE_MS} ms, not all hosts agree on the members and on a boss whose hooks \
                 alone ran"
            )),
        }
    }

    fn heal(&mut self) {
        self.note("all is healed");
        self.site.set_weather(None);
        self.site.heal();
        self.site.step_clock(0);
        self.names.set_gone(false);
        self.heal_store();
        for host in 0..self.site.size() {
            if let Ok(systemd) = &self.systemd {
                systemd.keep_busy(host, 0);
            }
            self.disks.answer(&self.site, host);
            self.site.set_full(host, false);
            self.site.set_stray(host, false);
            self.site.set_ill(host, false);
            for event in ["promote", "demote"] {
                self.site.hold(host, event, false);
            }
            self.site.signal(host, Target::Both, Signal::SIGCONT);
            if !self.powered[host] {
                self.power_on(host);
            }
        }
        self.account.strikes.push(boot_ns());
    }

    /// Checks by the hooks, by the address and by the services that there were never two bosses at
    /// once.
    fn exclusive(&self, boss: &Acting) -> Result<(), Verdict> {
        let doubles = self.site.address().doubles().map_err(Verdict::Two)?;
        if let Some(double) = doubles.first() {
            return Err(Verdict::Two(format!("{} moments with two: {double}", doubles.len())));
        }
        if let Some(double) = self.neighbours.doubles().first() {
            return Err(Verdict::Two(format!("two hosts answered for an address: {double}")));
        }
        if let Some(double) = self.systemd.as_ref().ok().and_then(ServiceManagers::double) {
            return Err(Verdict::Two(double));
        }
        match judge(&self.site.lines(), Some(&boss.name)) {
            Ok(_) => Ok(()),
            Err(Violation::Open(_) | Violation::NoEffect(_)) => Err(Verdict::NotYet),
            Err(violation) => Err(Verdict::Two(violation.to_string())),
        }
    }

    fn report(&self, forecast: Forecast) -> Report {
        let whole = Stretch { from_ns: self.begun_ns, to_ns: boot_ns() };
        let account = Account { stalls: self.site.address().stalls(), ..self.account.clone() };
        Report::new(&report::Found {
            forecast,
            whole,
            account,
            injected: &self.injected,
            served: self.site.address().served().into_iter().map(|it| it.1).collect(),
            lines: self.site.lines(),
            doubles: self.site.address().doubles(),
            effort: self.site.address().effort(),
            bounds: self.site.bounds(),
            failure: self.failure.clone(),
        })
    }
}

/// Why the check for exactly one boss does not pass.
enum Verdict {
    NotYet,
    Two(String),
}

const MINUTE_NS: u64 = 60_000_000_000;
/// How long a storm needs for all faults, with the pauses.
const ROUND_MINUTES: u64 = 5;
/// Interval between two checks.
const TURN: Duration = Duration::from_millis(10);
/// Percentage of faults that start before the previous one is healed.
const INTO_THE_NEXT: u64 = 20;
/// Pause between two faults. Without it, the cluster would have no boss for most of the time.
const PAUSE_MS: (u64, u64) = (1_500, 4_500);
/// How long a fault that needs a boss waits for one.
const BOSS_MS: u64 = 4_000;
/// A healed cluster does not need a quarter of this.
const SETTLE_MS: u64 = 30_000;
