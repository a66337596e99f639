//! A cluster of real daemons for one test: witness hooks, waits with a deadline, and the nodes'
//! logs if the test fails.

use std::fs::{self, OpenOptions};
use std::io::Write;
use std::ops::{Deref, DerefMut};
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::time::Duration;

use bossctl::playground::cluster::{Cluster, Hook, HookContent, MemberPlan, Place, Plan};
use bossctl::playground::{PlaygroundError, directory};
use control::client::Client;
use control::client::PATIENCE;
use control::model::{Phase, Status};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::clock::{boot_ms, boot_ns};
use crate::judge::{Effect, HOST_DIED, Line, judge, parse};
use crate::{BROKEN, Standstills, bossd, wait_for_turn, witness};

/// Plans voters of these names with profile `lan`. Each has a witness as its first hook: the
/// witness's promote starts before every other effect, and its demote ends after all of them.
pub fn plan(names: &[&str]) -> Plan {
    let hook = Hook { name: "10-witness".to_owned(), content: HookContent::Program(witness()) };
    let member = |name: &&str| MemberPlan { hooks: vec![hook.clone()], ..MemberPlan::voter(name) };
    Plan {
        cluster: "test".to_owned(),
        members: names.iter().map(member).collect(),
        timing: "profile = \"lan\"".to_owned(),
        election: "hold-off = \"5s\"".to_owned(),
        bossd: bossd(),
    }
}

/// A running cluster. It derefs to the [`Cluster`] of the playground.
#[derive(Debug)]
pub struct Bed {
    cluster: Cluster,
    log: PathBuf,
    standstills: Standstills,
}

/// The acting boss.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Acting {
    /// Its index in the plan.
    pub index: usize,
    pub name: String,
    pub epoch: u64,
}

impl Bed {
    /// Creates the cluster without starting any node.
    pub fn prepare(plan: &Plan) -> Self {
        wait_for_turn();
        directory::remove_leftovers();
        Self::of(Cluster::prepare(plan))
    }

    /// Creates the cluster with its nodes in these places, without starting any.
    pub fn prepare_at(plan: &Plan, places: &[Place]) -> Self {
        wait_for_turn();
        directory::remove_leftovers();
        Self::of(Cluster::prepare_at(plan, places))
    }

    fn of(cluster: Result<Cluster, PlaygroundError>) -> Self {
        let cluster = cluster.unwrap_or_else(|error| panic!("{error}"));
        let log = cluster.dir().join("witness.log");
        let bed = Self { cluster, log, standstills: Standstills::from_now() };
        bed.witness_into(&bed.log.clone());
        bed
    }

    /// Creates the cluster and starts all nodes.
    pub fn start(plan: &Plan) -> Self {
        let mut bed = Self::prepare(plan);
        bed.cluster.start_all().unwrap_or_else(|error| panic!("{error}"));
        bed
    }

    /// Gives a node the default of the product: realtime priority and locked memory, where the limits
    /// allow it. Call it before the node starts.
    pub fn allow_realtime(&self, index: usize) {
        let file = self.node(index).dir.join("node.toml");
        let text = fs::read_to_string(&file).expect("a node's own file");
        let auto = text.replace("realtime = \"off\"", "realtime = \"auto\"");
        assert_ne!(text, auto);
        fs::write(file, auto).expect("written");
    }

    /// Makes the witnesses of all nodes write to this log instead.
    pub fn witness_into(&self, log: &Path) {
        for index in 0..self.size() {
            let link = self.node(index).dir.join("witness.log");
            drop(fs::remove_file(&link));
            symlink(log, &link).expect("a link in our own directory");
        }
    }

    /// Waits for a boss that all running nodes agree on.
    pub fn boss(&mut self) -> Acting {
        self.until("a boss that all running nodes agree on", agreed)
    }

    /// Waits for a boss with a later epoch than `before` that all running nodes agree on.
    pub fn boss_after(&mut self, before: &Acting) -> Acting {
        self.until(&format!("a boss after {before:?}"), |statuses| {
            agreed(statuses).filter(|acting| acting.epoch > before.epoch)
        })
    }

    /// Waits until all running nodes agree on this boss.
    pub fn agree_on(&mut self, boss: &Acting) {
        self.until(&format!("all agree on {boss:?}"), |statuses| {
            agreed(statuses).filter(|acting| acting == boss)
        });
    }

    /// Waits until the statuses of all nodes match a condition.
    ///
    /// Use this where [`Bed::boss`] would wait in vain: a node that is disconnected or stopped is
    /// silent, or reports what it last knew.
    pub fn until<T>(&mut self, what: &str, mut found: impl FnMut(&[Seen]) -> Option<T>) -> T {
        poll(LONGEST_PAUSE, || found(&self.seen())).unwrap_or_else(|| self.give_up(what))
    }

    /// The same, with [`until_closely`].
    pub fn until_closely<T>(
        &mut self,
        what: &str,
        mut found: impl FnMut(&[Seen]) -> Option<T>,
    ) -> T {
        poll(BETWEEN_LOOKS, || found(&self.seen())).unwrap_or_else(|| self.give_up(what))
    }

    /// The same for work whose duration depends on the speed of the machine, as it keeps a processor
    /// busy.
    pub fn until_worked<T>(
        &mut self,
        what: &str,
        mut found: impl FnMut(&[Seen]) -> Option<T>,
    ) -> T {
        let found = (0..LIMITS_FOR_WORK).find_map(|_| poll(LONGEST_PAUSE, || found(&self.seen())));
        found.unwrap_or_else(|| self.give_up(&format!("{what} ({LIMITS_FOR_WORK} times)")))
    }

    /// Fails the test with the state and the last problems of each node. CI may show no more than this
    /// message.
    pub(crate) fn give_up(&mut self, what: &str) -> ! {
        let mut lines = vec![what.to_owned()];
        for (index, seen) in self.seen().iter().enumerate() {
            let node = self.node(index);
            lines.push(format!("{}: {}", node.name, state(seen)));
            let log = node.log_tail(LOG_LINES);
            let problems =
                log.lines().filter(|line| line.contains("WARN") || line.contains("ERROR"));
            let problems: Vec<_> = problems.map(|line| format!("    {line}")).collect();
            lines.extend_from_slice(&problems[problems.len().saturating_sub(LAST_PROBLEMS)..]);
        }
        in_vain(&lines.join("\n"))
    }

    pub(crate) fn seen(&mut self) -> Vec<Seen> {
        let statuses = self.cluster.statuses().into_iter().enumerate();
        let seen = statuses.map(|(index, status)| {
            if self.cluster.node_mut(index).is_running() {
                status.map_or(Seen::Silent, |it| Seen::Up(Box::new(it)))
            } else {
                Seen::Down
            }
        });
        seen.collect()
    }

    /// Waits until a node has ended with all of its processes.
    pub fn gone(&mut self, index: usize) -> Option<std::process::ExitStatus> {
        let name = self.node(index).name.clone();
        until(&format!("the end of {name}"), || {
            let node = self.cluster.node_mut(index);
            (!node.is_running() && node.processes().is_empty()).then(|| node.ended())
        })
    }

    /// Kills the whole host of a node, and records that for the judge.
    pub fn host_dies(&mut self, index: usize) {
        let since = self.cluster.node_mut(index).kill_host();
        // On a busy machine, the search for its processes can outlast the fence window.
        let ago = u64::try_from(since.elapsed().as_nanos()).expect("not long");
        let died_ns = boot_ns() - ago;
        assert!(self.node(index).processes().is_empty(), "something of the host outlived it");
        let line = format!("{} {} {HOST_DIED} - end\n", died_ns, self.node(index).name);
        let log = OpenOptions::new().create(true).append(true).open(&self.log);
        log.and_then(|mut log| log.write_all(line.as_bytes())).expect("our own log");
    }

    /// Waits for the status of a node. A single question gets no answer on a busy machine.
    pub fn status_of(&self, index: usize) -> Status {
        let node = self.node(index);
        until(&format!("the status of {}", node.name), || node.status().ok())
    }

    /// Waits until a node names its elector.
    pub fn elector_of(&self, index: usize) -> Pid {
        Pid::from_raw(self.status_of(index).pids.elector.cast_signed())
    }

    /// Kills the executor and the elector of a node, so that neither reacts to the other's end.
    pub fn kill_both(&self, index: usize) {
        let elector = self.elector_of(index);
        let executor = self.node(index).executor().expect("it runs");
        kill(executor, Signal::SIGSTOP).expect("our own child");
        kill(elector, Signal::SIGKILL).expect("it runs");
        kill(executor, Signal::SIGKILL).expect("our own child");
    }

    /// Connects to a node's control socket.
    pub fn client(&self, index: usize) -> Client {
        self.node(index).client(PATIENCE).unwrap_or_else(|error| panic!("{error}"))
    }

    /// Returns what the witnesses wrote.
    pub fn lines(&self) -> Vec<Line> {
        let text = fs::read_to_string(&self.log).unwrap_or_default();
        parse(&text).unwrap_or_else(|violation| panic!("{violation}"))
    }

    /// Judges what the witnesses wrote. `acting` is the current boss.
    pub fn judge(&self, acting: Option<&Acting>) -> Vec<Effect> {
        judge(&self.lines(), acting.map(|acting| acting.name.as_str()))
            .unwrap_or_else(|violation| panic!("{BROKEN}: {violation}"))
    }

    /// Waits until a node's log contains this text, and returns the line.
    pub fn logged(&self, index: usize, text: &str) -> String {
        let node = self.node(index);
        let found = poll(LONGEST_PAUSE, || {
            let log = fs::read(node.log()).unwrap_or_default();
            let log = String::from_utf8_lossy(&log);
            log.lines().find(|line| line.contains(text)).map(str::to_owned)
        });
        // CI may show no more than this message.
        found.unwrap_or_else(|| {
            in_vain(&format!("{text:?} in the log of {}\n{}", node.name, node.log_tail(LAST_LINES)))
        })
    }
}

/// The observed state of a node.
#[derive(Clone, Debug)]
pub enum Seen {
    /// It does not run.
    Down,
    /// It runs but does not answer.
    Silent,
    /// It answers with this status.
    Up(Box<Status>),
}

impl Seen {
    /// Returns its status if it answered.
    pub fn status(&self) -> Option<&Status> {
        match self {
            Self::Up(status) => Some(status),
            Self::Down | Self::Silent => None,
        }
    }

    /// Returns the phase that it reports.
    pub fn phase(&self) -> Option<Phase> {
        self.status().map(|status| status.this.phase)
    }
}

/// Returns the node that reports to be the acting boss.
pub fn acting(seen: &[Seen]) -> Option<Acting> {
    seen.iter().enumerate().find_map(|(index, seen)| {
        let status = seen.status()?;
        let boss = status.boss.as_ref().filter(|boss| boss.node == status.node)?;
        let acts = status.this.phase == Phase::Boss;
        acts.then(|| Acting { index, name: boss.node.clone(), epoch: boss.epoch })
    })
}

/// Returns the acting boss if all running nodes agree on it.
pub fn agreed(seen: &[Seen]) -> Option<Acting> {
    let acting = acting(seen)?;
    let agrees = |seen: &Seen| match seen {
        Seen::Down => true,
        Seen::Silent => false,
        Seen::Up(status) => status.boss.as_ref().is_some_and(|boss| {
            boss.node == acting.name && boss.epoch == acting.epoch && boss.phase == Phase::Boss
        }),
    };
    seen.iter().all(agrees).then_some(acting)
}

/// Polls until `found` returns something, and fails the test if that takes too long. The pauses grow
/// with the wait, because the questions would otherwise take half of the processor time of a test.
pub fn until<T>(what: &str, found: impl FnMut() -> Option<T>) -> T {
    poll(LONGEST_PAUSE, found).unwrap_or_else(|| in_vain(what))
}

/// The same with short pauses throughout, to see each renewal of a lease or its last moments.
pub fn until_closely<T>(what: &str, found: impl FnMut() -> Option<T>) -> T {
    poll(BETWEEN_LOOKS, found).unwrap_or_else(|| in_vain(what))
}

/// The same for a condition on the statuses that `look` returns. A failure shows the last ones, because
/// CI may show no more than its message.
pub fn until_seen<T>(
    what: &str,
    look: impl Fn() -> Vec<Seen>,
    mut found: impl FnMut(&[Seen]) -> Option<T>,
) -> T {
    poll(LONGEST_PAUSE, || found(&look())).unwrap_or_else(|| {
        let seen = look();
        let states = seen.iter().enumerate().map(|(host, it)| format!("\n{host}: {}", state(it)));
        in_vain(&format!("{what}{}", states.collect::<String>()))
    })
}

fn state(seen: &Seen) -> String {
    match seen {
        Seen::Down => "down".to_owned(),
        Seen::Silent => "silent".to_owned(),
        Seen::Up(status) => format!("{:?}, {:?}", status.this.phase, status.posture.reasons),
    }
}

pub(crate) fn in_vain(what: &str) -> ! {
    panic!("waited {LIMIT_MS} ms in vain for: {what}")
}

pub(crate) fn poll<T>(longest_pause: Duration, mut found: impl FnMut() -> Option<T>) -> Option<T> {
    let begun = boot_ms();
    loop {
        let found = found();
        let waited = boot_ms() - begun;
        if found.is_some() || waited >= LIMIT_MS {
            return found;
        }
        std::thread::sleep(Duration::from_millis(waited / 8).clamp(BETWEEN_LOOKS, longest_pause));
    }
}

impl Deref for Bed {
    type Target = Cluster;

    fn deref(&self) -> &Cluster {
        &self.cluster
    }
}

impl DerefMut for Bed {
    fn deref_mut(&mut self) -> &mut Cluster {
        &mut self.cluster
    }
}

impl Drop for Bed {
    fn drop(&mut self) {
        if !std::thread::panicking() {
            return;
        }
        // The directory is about to be removed; print the logs first.
        for index in 0..self.size() {
            let node = self.node(index);
            eprintln!("--- {}, the end of its log:\n{}", node.name, node.log_tail(LOG_LINES));
        }
        let witnessed = fs::read_to_string(&self.log).unwrap_or_default();
        eprintln!("--- what the witnesses wrote:\n{witnessed}");
        self.standstills.report(&witnessed);
        // The tasks of the tests write this, and a test looks for it only at its end.
        if fs::read_to_string(self.dir().join("task.log")).is_ok_and(|log| log.contains("twice")) {
            eprintln!("--- {BROKEN}: a task has run twice");
        }
    }
}

/// Nothing takes a quarter of this on an idle machine, but two tests share two processors.
const LIMIT_MS: u64 = 30_000;
const LIMITS_FOR_WORK: u32 = 6;
pub(crate) const BETWEEN_LOOKS: Duration = Duration::from_millis(10);
pub(crate) const LONGEST_PAUSE: Duration = Duration::from_millis(100);
const LOG_LINES: usize = 60;
const LAST_LINES: usize = 20;
const LAST_PROBLEMS: usize = 4;
