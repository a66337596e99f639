//! The tour: a series of steps that check the guarantees of a real cluster, each with a deadline.
//! It stops at the first step that fails, and prints its name and the state of the nodes.

use std::fmt::Write as _;
use std::io::Write;
use std::time::Duration;

use control::client::{ClientError, PATIENCE};
use control::interface::Switchover;
use control::model::{Phase, Status};

use super::cluster::Cluster;
use super::findings::{Acting, acting_after, agreed, host_loss_bound, judge};
use super::{PlaygroundError, boot_ms, say};
use crate::render::plain;
use crate::screen::interrupt::Interrupt;

/// The tour kills one node, and the others must still have a quorum.
pub(super) const LEAST_NODES: usize = 3;

/// Runs the tour. Returns `false` if a step fails.
pub(super) fn run(
    cluster: &mut Cluster,
    out: &mut dyn Write,
    interrupt: &Interrupt,
) -> Result<bool, PlaygroundError> {
    let mut tour = Tour::new(cluster, interrupt);
    let (begun, mut passed) = (boot_ms(), 0);
    for (name, step) in STEPS {
        let (step_begun, outcome) = (boot_ms(), step(&mut tour));
        let took = boot_ms() - step_begun;
        match outcome {
            Ok(what) => say(out, &format!("ok      {name:<11} {} [{took} ms]\n", plain(&what)))?,
            Err(why) => {
                say(out, &format!("FAILED  {name:<11} {} [{took} ms]\n", plain(&why)))?;
                if !interrupt.was_caught() {
                    say(out, &tour.evidence())?;
                }
                break;
            }
        }
        passed += 1;
    }
    let (all, took) = (STEPS.len(), boot_ms() - begun);
    let held = passed == all;
    let verdict = if held { "the tour succeeded" } else { "the tour failed" };
    let left = STEPS.get(passed).map_or(String::new(), |(name, _)| format!(", failed at {name}"));
    say(out, &format!("\n{verdict}: {passed} of {all} steps in {took} ms{left}\n"))?;
    if let (true, Some((failover, bound))) = (held, tour.failover) {
        say(
            out,
            &format!(
                "the failover took {failover} ms, including the promote hooks and the polling of \
                 this tour;\nwithout these, bossd --check promises that {bound}\n"
            ),
        )?;
    }
    Ok(held)
}

type Step = fn(&mut Tour<'_>) -> Result<String, String>;

/// The steps in order. Each step continues from the state that the previous one left.
const STEPS: [(&str, Step); 10] = [
    ("start", |tour| tour.start()),
    ("election", |tour| tour.election()),
    ("kill", |tour| tour.kill()),
    ("failover", |tour| tour.failover()),
    ("return", |tour| tour.come_back()),
    ("partition", |tour| tour.partition()),
    ("heal", |tour| tour.heal()),
    ("switchover", |tour| tour.switchover()),
    ("exclusive", |tour| tour.exclusive()),
    ("stop", |tour| tour.stop()),
];

struct Tour<'a> {
    cluster: &'a mut Cluster,
    interrupt: &'a Interrupt,
    /// The nodes that should be running. If one of them ends, it was stopped from outside.
    expected: Vec<bool>,
    boss: Option<Acting>,
    /// The node that is currently killed or isolated.
    lost: Option<usize>,
    killed_ms: u64,
    failover: Option<(u64, String)>,
}

impl<'a> Tour<'a> {
    fn new(cluster: &'a mut Cluster, interrupt: &'a Interrupt) -> Self {
        let expected = vec![false; cluster.size()];
        Self { cluster, interrupt, expected, boss: None, lost: None, killed_ms: 0, failover: None }
    }

    fn start(&mut self) -> Result<String, String> {
        let started = (0..self.cluster.size()).try_for_each(|index| self.start_node(index));
        started?;
        let count = self.cluster.size();
        self.until("a reply from all nodes", |statuses| {
            statuses.iter().all(Option::is_some).then_some(())
        })?;
        Ok(format!("{count} nodes run and reply"))
    }

    fn election(&mut self) -> Result<String, String> {
        let acting = self.until("a boss on which all nodes agree", agreed)?;
        self.boss = Some(acting);
        Ok(format!("{} became boss, epoch {}", self.name(acting.index), acting.epoch))
    }

    fn kill(&mut self) -> Result<String, String> {
        let boss = self.known_boss()?;
        self.expected[boss.index] = false;
        self.killed_ms = boot_ms();
        self.cluster.kill_host(boss.index);
        self.lost = Some(boss.index);
        Ok(format!("killed all processes of {}, as in a power failure", self.name(boss.index)))
    }

    fn failover(&mut self) -> Result<String, String> {
        let before = self.known_boss()?;
        let acting = self.until("another boss", |statuses| acting_after(statuses, before))?;
        // Polling adds only a few milliseconds.
        let took = boot_ms() - self.killed_ms;
        let said = self.cluster.check(acting.index).map_err(|error| error.to_string())?;
        let (phrase, bound_ms) = host_loss_bound(&said).ok_or(
            "bossd --check reports no bound for a lost host; do bossctl and bossd have the same \
             version?",
        )?;
        self.boss = Some(acting);
        self.failover = Some((took, phrase.clone()));
        let what = format!(
            "{} became boss, epoch {}, {took} ms after the kill; bossd --check says: {phrase}",
            self.name(acting.index),
            acting.epoch
        );
        let limit = bound_ms + HOOKS_AND_LOOKS_MS;
        if took > limit {
            Err(format!("{what}. That is too late: more than {limit} ms"))
        } else {
            Ok(what)
        }
    }

    fn come_back(&mut self) -> Result<String, String> {
        let (boss, back) = (self.known_boss()?, self.lost.take().ok_or("no node was killed")?);
        self.start_node(back)?;
        self.agree_on(boss)?;
        let (back, boss) = (self.name(back), self.name(boss.index));
        Ok(format!("{back} is back as a follower; {boss} stays boss"))
    }

    fn partition(&mut self) -> Result<String, String> {
        let before = self.known_boss()?;
        self.cluster.set_isolated(before.index, true);
        self.lost = Some(before.index);
        let what = "another boss, and the end of the demote on the isolated node";
        let acting = self.until(what, |statuses| {
            let old = statuses[before.index].as_ref()?;
            (old.this.phase == Phase::Idle).then(|| acting_after(statuses, before)).flatten()
        })?;
        self.boss = Some(acting);
        Ok(format!(
            "{} was isolated and demoted; {} became boss, epoch {}",
            self.name(before.index),
            self.name(acting.index),
            acting.epoch
        ))
    }

    fn heal(&mut self) -> Result<String, String> {
        let (boss, back) = (self.known_boss()?, self.lost.take().ok_or("no node was isolated")?);
        self.cluster.set_isolated(back, false);
        self.agree_on(boss)?;
        let (back, boss) = (self.name(back), self.name(boss.index));
        Ok(format!("{back} is connected again as a follower; {boss} stays boss"))
    }

    fn switchover(&mut self) -> Result<String, String> {
        let before = self.known_boss()?;
        let to = self.until("a node to switch over to", |statuses| {
            let boss = statuses[before.index].as_ref()?;
            // A node that is back follows the boss a moment before the boss has its answer.
            let has_answered = |name: &str| {
                let member = boss.member(name).filter(|member| member.connected);
                member.and_then(|it| it.last_seen_ms).is_some_and(|ago| ago < boss.timing.lease_ms)
            };
            let can = |status: &Status| {
                status.this.eligible
                    && status.this.phase == Phase::Idle
                    && has_answered(&status.node)
            };
            statuses.iter().position(|status| status.as_ref().is_some_and(can))
        })?;
        let to_name = self.name(to);
        let begun = boot_ms();
        let ask = Switchover { to: to_name.clone() };
        let client = self.cluster.node(before.index).client(PATIENCE);
        let done = client.and_then(|mut client| client.switchover(&ask));
        done.map_err(|error: ClientError| error.to_string())?;
        let acting =
            self.until(&format!("agreement of all nodes on {to_name} as boss"), |statuses| {
                agreed(statuses).filter(|acting| acting.index == to && acting.epoch > before.epoch)
            })?;
        self.boss = Some(acting);
        let (took, epoch) = (boot_ms() - begun, acting.epoch);
        Ok(format!(
            "{to_name} took over from {}, epoch {epoch}, in {took} ms",
            self.name(before.index)
        ))
    }

    fn exclusive(&mut self) -> Result<String, String> {
        let boss = self.known_boss()?;
        self.agree_on(boss)?;
        let log = self.cluster.hooks_log();
        let text = std::fs::read_to_string(&log)
            .map_err(|error| format!("cannot read {}: {error}", log.display()))?;
        let (promotes, acting) = judge(&text)?;
        let name = self.name(boss.index);
        if acting.as_deref() != Some(name.as_str()) {
            let acting = acting.unwrap_or_else(|| "no node".to_owned());
            return Err(format!("{name} is boss, but according to hooks.log {acting} is"));
        }
        Ok(format!("{promotes} promotes, never two bosses at once, with increasing epochs"))
    }

    fn stop(&mut self) -> Result<String, String> {
        for index in 0..self.cluster.size() {
            self.expected[index] = false;
            self.cluster.node(index).stop();
        }
        let deadline = boot_ms() + LIMIT_MS;
        for index in 0..self.cluster.size() {
            let name = self.name(index);
            while self.cluster.node_mut(index).is_running() {
                if boot_ms() > deadline {
                    return Err(format!("{name} did not end within {LIMIT_MS} ms after SIGTERM"));
                }
                std::thread::sleep(BETWEEN_LOOKS);
            }
            match self.cluster.node_mut(index).ended() {
                Some(status) if status.success() => {}
                Some(status) => return Err(format!("{name} ended with {status}")),
                None => return Err(format!("{name} ended with an unknown status")),
            }
        }
        Ok("all nodes stopped cleanly".to_owned())
    }

    fn start_node(&mut self, index: usize) -> Result<(), String> {
        self.expected[index] = true;
        self.cluster.start_node(index).map_err(|error| error.to_string())
    }

    fn agree_on(&mut self, boss: Acting) -> Result<(), String> {
        let what = format!("agreement of all nodes that {} stays boss", self.name(boss.index));
        self.until(&what, |statuses| (agreed(statuses)? == boss).then_some(()))
    }

    fn known_boss(&self) -> Result<Acting, String> {
        self.boss.ok_or_else(|| "there was no boss before".to_owned())
    }

    fn name(&self, index: usize) -> String {
        self.cluster.node(index).name.clone()
    }

    /// Polls until `found` returns a value. Fails if a node ends unexpectedly or the deadline
    /// passes.
    fn until<T>(
        &mut self,
        what: &str,
        found: impl Fn(&[Option<Status>]) -> Option<T>,
    ) -> Result<T, String> {
        let deadline = boot_ms() + LIMIT_MS;
        loop {
            let statuses = self.cluster.statuses();
            self.nobody_ended()?;
            if let Some(found) = found(&statuses) {
                return Ok(found);
            }
            if self.interrupt.was_caught() {
                return Err("interrupted".to_owned());
            }
            if boot_ms() > deadline {
                let silent = self.silent(&statuses);
                return Err(format!(
                    "timed out after {LIMIT_MS} ms while waiting for {what}{silent}"
                ));
            }
            std::thread::sleep(BETWEEN_LOOKS);
        }
    }

    fn nobody_ended(&mut self) -> Result<(), String> {
        for index in 0..self.cluster.size() {
            let node = self.cluster.node_mut(index);
            if self.expected[index] && !node.is_running() {
                let how = node.ended().map_or(String::new(), |status| format!(" ({status})"));
                return Err(format!("{} has ended{how} unexpectedly", node.name));
            }
        }
        Ok(())
    }

    fn silent(&self, statuses: &[Option<Status>]) -> String {
        let silent = (0..statuses.len()).filter(|i| self.expected[*i] && statuses[*i].is_none());
        let names: Vec<_> = silent.map(|index| self.name(index)).collect();
        if names.is_empty() {
            String::new()
        } else {
            format!("; no reply from {}", names.join(", "))
        }
    }

    /// Returns the status and the last log lines of each node, because the directory will be
    /// removed.
    fn evidence(&mut self) -> String {
        let mut text = String::new();
        for (index, status) in self.cluster.statuses().iter().enumerate() {
            let node = self.cluster.node(index);
            let now = status.as_ref().map_or("does not answer".to_owned(), |status| {
                let boss = status.boss.as_ref().map(|boss| boss.node.as_str());
                let this = &status.this;
                format!("{:?}, {:?}, boss {}", this.standing, this.phase, boss.unwrap_or("unknown"))
            });
            let _ = writeln!(text, "\n--- {}: {now}; the end of its log:", node.name);
            for line in node.log_tail(LOG_LINES).lines() {
                let _ = writeln!(text, "{}", plain(line));
            }
        }
        text
    }
}

/// Each step normally takes at most three seconds, even on a busy machine.
const LIMIT_MS: u64 = 20_000;
/// The margin on top of the bound of `bossd --check`. That bound excludes hooks and the polling of
/// the tour, and assumes that the nodes do not share one machine.
const HOOKS_AND_LOOKS_MS: u64 = 1_000;
const BETWEEN_LOOKS: Duration = Duration::from_millis(10);
const LOG_LINES: usize = 30;
