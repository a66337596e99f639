//! Everything that one test needs: hosts on a network, a real bossd on each, the watch over the
//! shared address, and the faults. It derefs to the harness's bed, with its waits and its judge.

use std::ffi::OsString;
use std::fs;
use std::ops::{Deref, DerefMut};
use std::process::{Child, ExitStatus, Stdio};

use bossctl::playground::cluster::{Place, Plan};
use harness::judge::Effect;
use harness::{Acting, Bed, bossd, until};
use nix::sys::signal::{Signal, kill};
use nix::unistd::{Pid, geteuid};

use crate::bounds::Bounds;
use crate::clock_step::{self, Step};
use crate::command::{run, run_all};
use crate::disk::Disk;
use crate::firewall::Firewall;
use crate::hooks;
use crate::lan::{Lan, address, listen, second_address};
use crate::relay::{Relay, Weather};
use crate::service_manager;
use crate::shared_address::SharedAddress;
use crate::term;

/// Optional parts of a site.
#[derive(Clone, Copy, Debug, Default)]
pub struct Options {
    /// The host whose wall clock can be changed.
    pub stepped: Option<usize>,
    /// Whether the state of each host is on a small disk.
    pub small_disks: bool,
    /// Whether the state and the run directory of each host are in memory, so that a slow disk does
    /// not count as time of a failover.
    pub in_memory: bool,
    /// Whether bossd finds an imitation of systemd ([`crate::service_manager`]) if there is one.
    pub service_manager: bool,
}

/// Which processes of a bossd.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Target {
    /// The process that talks to the network.
    Elector,
    /// The main process, which runs the hooks.
    Executor,
    Both,
}

/// Hosts, their bossd and the watch. The order of the fields is the order of removal.
#[derive(Debug)]
pub struct Site {
    address: SharedAddress,
    relay: Relay,
    disks: Vec<Disk>,
    step: Option<Step>,
    bed: Bed,
    lan: Lan,
    firewall: Firewall,
    weather: Option<Weather>,
}

/// Returns why a site cannot be created here, or `None` if it can.
pub fn obstacle() -> Option<String> {
    if !geteuid().is_root() {
        return Some("namespaces need root".to_owned());
    }
    for (program, package) in [("ip", "iproute2"), ("nft", "nftables")] {
        if let Err(error) = run(program, &["-V"]) {
            return Some(format!("{error} (package {package})"));
        }
    }
    Lan::new(1).err()
}

/// Plans voters with profile `lan`, whose hooks are the witness, the shared address and a gate.
pub fn plan(hosts: usize) -> Plan {
    let mut plan = harness::plan(&names()[..hosts]);
    // A short hold-off, so that a node that resigned can be boss again in the next step of a test.
    plan.election = String::from("hold-off = \"1s\"");
    for member in &mut plan.members {
        member.hooks.extend([hooks::address(), hooks::gate()]);
    }
    plan
}

/// Returns the names of the hosts in their order.
pub fn names() -> [&'static str; 6] {
    ["alpha", "beta", "gamma", "delta", "epsilon", "zeta"]
}

impl Site {
    /// Creates the site without starting bossd.
    pub fn prepare(plan: &Plan, options: Options) -> Self {
        let lan = done(Lan::new(plan.members.len()));
        let step = options.stepped.map(|host| (host, Step::none(lan.host(host).name())));
        let place = |host| {
            let step = step.as_ref().filter(|step| step.0 == host);
            place(&lan, host, options.service_manager, step)
        };
        let places: Vec<_> = (0..lan.size()).map(place).collect();
        let bed = Bed::prepare_at(plan, &places);
        for host in 0..lan.size() {
            // For the file of `hooks::health_check`.
            fs::create_dir(bed.node(host).dir.join("health")).expect("our own directory");
        }
        let mut disks = Vec::new();
        if options.small_disks {
            let mount = |host| done(Disk::mount(&bed.node(host).dir.join("state"), STATE));
            disks.extend((0..lan.size()).map(mount));
        }
        if options.in_memory {
            let at = |host| ["state", "run"].map(|part| bed.node(host).dir.join(part));
            disks.extend((0..lan.size()).flat_map(at).map(|at| done(Disk::in_memory(&at, RUN))));
        }
        let step = step.map(|(_, step)| step);
        let (address, relay) =
            (done(SharedAddress::watch(&lan)), done(Relay::start(&lan, RELAY_SEED)));
        let firewall = Firewall::open(lan.size());
        Self { address, relay, disks, step, bed, lan, firewall, weather: None }
    }

    /// Creates the site and starts all nodes.
    pub fn start(plan: &Plan, options: Options) -> Self {
        let mut site = Self::prepare(plan, options);
        site.start_all().unwrap_or_else(|error| panic!("{error}"));
        site
    }

    pub fn address(&self) -> &SharedAddress {
        &self.address
    }

    pub fn lan(&self) -> &Lan {
        &self.lan
    }

    /// Applies these firewall rules.
    pub fn set_firewall(&mut self, firewall: Firewall) {
        let firewall = firewall.with_detour(self.weather.is_some());
        let changed = (0..self.lan.size())
            .filter(|host| firewall.rules(*host) != self.firewall.rules(*host))
            .map(|host| {
                let space = self.lan.host(host).name();
                let words = ["netns", "exec", space, "nft", "-f", "-"];
                (words.map(str::to_owned).to_vec(), firewall.rules(host))
            });
        done(run_all("ip", &changed.collect::<Vec<_>>()));
        self.firewall = firewall;
    }

    /// Removes all loss.
    pub fn heal(&mut self) {
        self.set_firewall(Firewall::open(self.lan.size()));
    }

    /// Sends all datagrams through the relay with these settings, or directly again.
    pub fn set_weather(&mut self, weather: Option<Weather>) {
        self.weather = weather;
        self.relay.set(weather.unwrap_or_default());
        self.set_firewall(self.firewall.clone());
    }

    /// Returns how many datagrams passed the relay, how many were duplicated and how many
    /// overtaken.
    pub fn weathered(&self) -> (u64, u64, u64) {
        self.relay.counts()
    }

    /// Cuts the power of a host: its network and all processes end at once, and its memory is lost.
    pub fn power_off(&mut self, host: usize) {
        done(self.lan.set_plug(host, false));
        self.bed.host_dies(host);
        done(self.lan.forget_shared(host));
        done(self.lan.forget_shared6(host));
        for event in ["promote", "demote"] {
            self.hold(host, event, false);
        }
    }

    /// Restores the power of a host and starts bossd.
    pub fn power_on(&mut self, host: usize) {
        done(self.lan.set_plug(host, true));
        self.start_node(host).unwrap_or_else(|error| panic!("{error}"));
    }

    /// Gives a host without power its other address, or the usual one again. bossd listens there after
    /// its next start.
    pub fn set_moved(&self, host: usize, moved: bool) {
        let (usual, other) = (address(host), second_address(host));
        let (from, to) = if moved { (usual, other) } else { (other, usual) };
        let lines = format!("address del {from}/24 dev eth0\naddress add {to}/24 dev eth0\n");
        done(self.lan.host(host).ip(&lines));
        let file = self.node(host).dir.join("node.toml");
        let text = fs::read_to_string(&file).expect("our own file");
        let (from, to) = (format!("listen = \"{from}:"), format!("listen = \"{to}:"));
        assert!(text.contains(&from), "{from} is not in {text}");
        fs::write(&file, text.replace(&from, &to)).expect("our own file");
    }

    /// Sends a signal to processes of a bossd and returns them. Those that have ended are skipped.
    pub fn signal(&mut self, host: usize, target: Target, signal: Signal) -> Vec<Pid> {
        let (executor, elector) = (self.node(host).executor(), self.elector_of(host));
        let pids = match target {
            Target::Elector => [None, elector],
            Target::Executor => [executor, None],
            Target::Both => [executor, elector],
        };
        let pids: Vec<_> = pids.into_iter().flatten().collect();
        for pid in &pids {
            // The process has ended in between.
            let _ = kill(*pid, signal);
        }
        if signal == Signal::SIGKILL {
            self.ended(host, &pids);
        }
        pids
    }

    /// Waits until these processes of a host have ended.
    pub fn ended(&mut self, host: usize, pids: &[Pid]) {
        until("the end of processes", || {
            // A main process whose threads are still ending is not listed as a process any more,
            // but it still runs.
            let node = self.bed.node_mut(host);
            let runs = node.executor().is_some_and(|pid| pids.contains(&pid)) && node.is_running();
            let living = node.processes();
            (!runs && pids.iter().all(|pid| !living.contains(pid))).then_some(())
        });
    }

    /// Returns the elector of a host, even if it does not answer.
    pub fn elector_of(&self, host: usize) -> Option<Pid> {
        let is_elector = |pid: &Pid| {
            let line = std::fs::read(format!("/proc/{pid}/cmdline")).unwrap_or_default();
            line.split(|byte| *byte == 0).any(|word| word == b"--elector")
        };
        self.node(host).processes().into_iter().find(is_elector)
    }

    /// Starts `bossd --clean-up`, as a service manager does when the main process has ended.
    pub fn spawn_clean_up(&self, host: usize) -> Child {
        let node = self.node(host);
        let log = || fs::OpenOptions::new().create(true).append(true).open(node.log());
        let mut command = node.command(&bossd());
        command.arg("--clean-up").arg("--config").arg(node.config()).stdin(Stdio::null());
        let with_log = log().and_then(|out| Ok((out, log()?)));
        let (out, error) = with_log.expect("the node's own log");
        command.stdout(out).stderr(error).spawn().expect("bossd can be run")
    }

    /// Runs `bossd --clean-up` to its end.
    pub fn clean_up(&self, host: usize) -> ExitStatus {
        self.spawn_clean_up(host).wait().expect("our own child")
    }

    /// Restarts what has ended on a host, as a service manager would: first the clean-up, then
    /// bossd.
    pub fn revive(&mut self, host: usize) {
        if self.bed.node_mut(host).is_running() {
            return;
        }
        self.bed.gone(host);
        let cleaned = self.clean_up(host);
        assert!(cleaned.success(), "{} cannot be cleaned up: {cleaned}", self.node(host).name);
        self.start_node(host).unwrap_or_else(|error| panic!("{error}"));
    }

    /// Sets the wall clock of the host that was prepared for it, in seconds from the true time.
    pub fn step_clock(&self, seconds: i64) {
        self.step.as_ref().expect("a host whose clock can be stepped").set(seconds);
    }

    /// Fills the disk with a host's state, or frees space on it.
    pub fn set_full(&self, host: usize, full: bool) {
        if full {
            self.disks[host].fill().expect("our own disk");
        } else {
            self.disks[host].empty();
        }
    }

    /// Gives a stopped node a later term than the cluster has.
    pub fn raise_term(&self, host: usize, by: u64) {
        done(term::raise(&self.node(host).dir, by));
    }

    /// Returns the bounds of `bossd --check`.
    pub fn bounds(&self) -> Bounds {
        let report = self.check(0).unwrap_or_else(|error| panic!("{error}"));
        Bounds::parse(&report).unwrap_or_else(|| panic!("no bounds in {report}"))
    }

    /// Waits until this host answers the client.
    pub fn answered_by(&self, host: usize) {
        until(&format!("the shared address is answered by host {host}"), || {
            (self.address.answering() == Some(host)).then_some(())
        });
    }

    /// Checks both: the log of the witnesses, and that no two hosts ever held the address.
    pub fn judge(&self, acting: Option<&Acting>) -> Vec<Effect> {
        let effects = self.bed.judge(acting);
        let doubles = done(self.address.doubles());
        assert!(doubles.is_empty(), "two hosts had the shared address: {}", doubles[0]);
        let (questions, looks) = self.address.effort();
        assert!(questions > 0 && looks > 0, "the shared address was not watched");
        effects
    }
}

/// Returns where a host's bossd runs, and the command that starts it there.
fn place(lan: &Lan, host: usize, has_systemd: bool, step: Option<&(usize, Step)>) -> Place {
    let enter = ["ip", "netns", "exec", lan.host(host).name()];
    let mut launcher: Vec<OsString> = enter.map(OsString::from).to_vec();
    if has_systemd {
        launcher.extend(service_manager::launcher());
    }
    if let Some((_, step)) = step {
        launcher.extend(clock_step::launcher(step));
    }
    Place { address: listen(host), launcher }
}

fn done<T>(result: Result<T, String>) -> T {
    result.unwrap_or_else(|why| panic!("{why}"))
}

impl Deref for Site {
    type Target = Bed;

    fn deref(&self) -> &Bed {
        &self.bed
    }
}

impl DerefMut for Site {
    fn deref_mut(&mut self) -> &mut Bed {
        &mut self.bed
    }
}

/// Size of a disk in bytes: enough for some states with their predecessors, and for the file system
/// itself.
const STATE: u64 = 1 << 20;
/// Room for the copies of the hooks.
const RUN: u64 = 16 << 20;
/// A fixed seed, so that the relay behaves the same each time.
const RELAY_SEED: u64 = 1;
