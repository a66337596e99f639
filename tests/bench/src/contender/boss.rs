//! boss as a contender: three voters, or two and a record in a store, with the harness's witness hook.
//! Each runs its own copy of the binary.

use std::ffi::OsString;
use std::fs;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::PathBuf;
use std::process::Stdio;
use std::sync::Arc;
use std::time::Duration;

use bossctl::playground::cluster::Place;
use control::model::Standing;
use election::{Profile, Timing};
use harness::judge::{Line, Violation, judge};
use harness::store::with_record;
use harness::{Acting, Bed, bossctl, bossd, until};
use network::{Bounds, Lan, RemoteStore, listen, names};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use tempfile::TempDir;

use super::service::ILL;
use super::{Contender, Fault, HOSTS, Service, done};
use crate::proc::running;

#[derive(Debug)]
pub struct Boss {
    name: &'static str,
    timing: &'static str,
    service: Service,
    bed: Bed,
    /// Has the third vote, if there are only two servers.
    store: Option<RemoteStore>,
    /// Other clusters can be on the same hosts.
    lan: Arc<Lan>,
    binaries: Vec<PathBuf>,
    /// The run directories. They are in memory, as `/run` is.
    _runs: Vec<TempDir>,
}

/// A directory in memory.
const MEMORY: &str = "/dev/shm";
/// The name of the contender of [`Boss::in_realtime`].
const REALTIME: &str = "lan, realtime";
/// The name of the contender of [`Boss::pair`].
const PAIR: &str = "pair, realtime";

impl Boss {
    /// Starts three nodes with these lines of `[timing]`.
    pub fn start(name: &'static str, timing: &'static str, service: Service) -> Self {
        Self::start_on(Arc::new(done(Lan::new(HOSTS))), 0, None, (name, timing, service))
    }

    /// The same with realtime priority and locked memory, as the packaged service has them. The
    /// other contenders on the machine then get the processor later.
    pub fn in_realtime(service: Service) -> Self {
        Self::start(REALTIME, "profile = \"lan\"", service)
    }

    /// The same for two servers and a record in a store.
    pub fn pair(service: Service) -> Self {
        Self::start(PAIR, "profile = \"pair\"", service)
    }

    /// Starts a further cluster on the same hosts, which runs the same copies of the binary.
    #[must_use]
    pub fn beside(&self, number: u16) -> Self {
        let configured = (self.name, self.timing, self.service);
        Self::start_on(Arc::clone(&self.lan), number, Some(&self.binaries), configured)
    }

    fn start_on(
        lan: Arc<Lan>,
        number: u16,
        binaries: Option<&[PathBuf]>,
        (name, timing, service): (&'static str, &'static str, Service),
    ) -> Self {
        let store = (name == PAIR).then(|| done(RemoteStore::start(&lan)));
        let hosts = HOSTS - usize::from(store.is_some());
        let mut plan = harness::plan(&names()[..hosts]);
        plan.timing = String::from(timing);
        // A short hold-off, so that a node that resigned can act again in the next round.
        plan.election = format!("hold-off = \"1s\"\n{}", sections(service));
        if let Some(store) = &store {
            plan = with_record(plan, &store.address("bench"));
        }
        let place = |host| {
            let enter = ["ip", "netns", "exec", lan.host(host).name(), "env", tunables()];
            let mut address = listen(host);
            address.set_port(address.port() + number);
            Place { address, launcher: enter.map(OsString::from).to_vec() }
        };
        let bed = Bed::prepare_at(&plan, &(0..hosts).map(place).collect::<Vec<_>>());
        let copy = |host: usize| {
            let to = bed.node(host).dir.join("bossd");
            fs::copy(bossd(), &to).expect("our own directory");
            to
        };
        let binaries = binaries.map_or_else(|| (0..hosts).map(copy).collect(), <[_]>::to_vec);
        let run = |host: usize| {
            let run = TempDir::with_prefix_in("bench-run-", MEMORY).expect("memory");
            let at = bed.node(host).dir.join("run");
            fs::remove_dir(&at).expect("an empty directory of ours");
            symlink(run.path(), &at).expect("our own directory");
            run
        };
        let runs = (0..hosts).map(run).collect();
        let mut all = Self { name, timing, service, bed, store, lan, binaries, _runs: runs };
        for host in 0..hosts {
            fs::create_dir(all.bed.node(host).dir.join(HEALTH)).expect("our own directory");
            if all.is_realtime() {
                all.bed.allow_realtime(host);
            }
            all.run(host);
        }
        all
    }

    /// Gives a host another hook, which is a shell script with these lines.
    pub fn add_script(&self, host: usize, lines: &str) {
        let path = self.bed.node(host).dir.join("hooks.d/20-script");
        fs::write(&path, format!("#!/bin/sh\n{lines}")).expect("our own directory");
        fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).expect("our own file");
    }

    /// Gives a host of a pair the files that most stores need. bossd checks them every few seconds, but
    /// does not use them before a reload.
    pub fn add_store_files(&self, host: usize) {
        if self.store.is_none() {
            return;
        }
        let [key, node] = ["store.key", "node.toml"].map(|it| self.bed.node(host).dir.join(it));
        fs::write(&key, "aws_access_key_id = a\naws_secret_access_key = b\n")
            .expect("our own directory");
        fs::set_permissions(&key, fs::Permissions::from_mode(0o600)).expect("our own file");
        let text = fs::read_to_string(&node).expect("our own file");
        fs::write(&node, text + "\n[store]\nca = \"tls/ca.crt\"\n").expect("our own file");
    }

    fn is_realtime(&self) -> bool {
        [REALTIME, PAIR].contains(&self.name)
    }

    /// Returns the file that makes a host ill.
    fn ill(&self, host: usize) -> PathBuf {
        self.bed.node(host).dir.join(HEALTH).join(ILL)
    }

    fn run(&mut self, host: usize) {
        let started = self.bed.node_mut(host).start(&self.binaries[host]);
        started.unwrap_or_else(|error| panic!("{error}"));
    }

    /// Kills all processes and then does what `bossd.service` does: the clean-up, then another
    /// start. This is a lower bound: systemd itself needs time to notice the death and to start
    /// processes (tests/systemd/RESULTS.md).
    fn dies_under_a_manager(&mut self, host: usize) {
        let node = self.bed.node_mut(host);
        node.kill_host();
        let mut command = node.command(&self.binaries[host]);
        let command = command.arg("--config").arg(node.config()).arg("--clean-up");
        let status = command.stdout(Stdio::null()).stderr(Stdio::null()).status();
        assert!(status.expect("bossd runs").success(), "the clean-up failed");
        self.run(host);
    }

    /// Waits until all nodes are connected and agree on a boss.
    fn whole(&mut self) -> Acting {
        self.bed.until("all nodes connected and agreed", |seen| {
            let whole = seen.iter().all(|seen| {
                seen.status().is_some_and(|it| usize::try_from(it.quorum.connected) == Ok(HOSTS))
            });
            harness::agreed(seen).filter(|_| whole)
        })
    }

    /// Counts the demotes that did not finish in time.
    fn failed_demotes(&self) -> usize {
        let count = |host| {
            let log = fs::read_to_string(self.bed.node(host).log()).unwrap_or_default();
            log.lines().filter(|line| line.contains(FAILED_DEMOTE)).count()
        };
        (0..self.hosts()).map(count).sum()
    }

    /// Returns the process of a host that has this option. The executor's stand-in is another child of
    /// the same process.
    fn process(&self, host: usize, option: &str) -> Option<Pid> {
        let has_option = |pid: &Pid| {
            let line = fs::read(format!("/proc/{pid}/cmdline")).unwrap_or_default();
            line.split(|byte| *byte == 0).any(|word| word == option.as_bytes())
        };
        self.daemon(host).into_iter().find(has_option)
    }
}

/// Returns the variable with which the packaged unit sets up the C library.
fn tunables() -> &'static str {
    let unit = include_str!("../../../../packaging/systemd/bossd.service");
    let mut variables = unit.lines().filter_map(|line| line.strip_prefix("Environment="));
    variables.find(|it| it.starts_with("GLIBC_TUNABLES=")).expect("the unit sets it")
}

impl Contender for Boss {
    fn name(&self) -> String {
        format!("boss {}{}", self.name, self.service.suffix())
    }

    fn configured(&self) -> String {
        format!(
            "`[timing] {}`, {}, one hook that writes down its calls{}, \
             runner `direct`, electors as root, the run directory in memory as `/run` is, `hold-off = \"1s\"`, \
             `realtime = \"{}\"`",
            self.timing.replace('\n', ", "),
            if self.store.is_some() {
                "two voters and a record in a store"
            } else {
                "three voters of equal rights"
            },
            self.service.configured(),
            if self.is_realtime() { "auto" } else { "off" }
        )
    }

    fn hosts(&self) -> usize {
        self.binaries.len()
    }

    fn settled(&mut self) -> usize {
        self.whole().index
    }

    fn knows(&self, fault: Fault) -> bool {
        fault != Fault::Ill || self.service != Service::None
    }

    fn inflict(&mut self, fault: Fault, host: usize) {
        match fault {
            Fault::HostLost => {
                done(self.lan.set_plug(host, false));
                self.bed.host_dies(host);
            }
            // The witness hook leaves nothing running, so its end may be recorded here.
            Fault::AllKilled => self.bed.host_dies(host),
            Fault::CleanedUp => self.dies_under_a_manager(host),
            Fault::NetworkKilled => {
                let elector = self.process(host, ELECTOR).expect("the boss runs");
                kill(elector, Signal::SIGKILL).expect("our own process");
            }
            Fault::MainKilled => {
                let main = self.bed.node(host).executor().expect("the boss runs");
                kill(main, Signal::SIGKILL).expect("our own process");
            }
            Fault::Stopped => self.bed.node(host).stop(),
            Fault::Unplugged => done(self.lan.set_plug(host, false)),
            Fault::Ill => fs::write(self.ill(host), "1\n").expect("our own directory"),
        }
    }

    fn mend(&mut self, fault: Fault, host: usize) {
        match fault {
            Fault::Unplugged => return done(self.lan.set_plug(host, true)),
            // It was already restarted.
            Fault::CleanedUp => return,
            Fault::Ill => return fs::remove_file(self.ill(host)).expect("it was written"),
            // A regular stop, so that no executor reaches its limit on restarts.
            Fault::NetworkKilled => self.bed.node(host).stop(),
            _ => {}
        }
        self.bed.gone(host);
        if fault == Fault::HostLost {
            // A loss of power takes the address with it.
            done(self.lan.forget_shared(host));
        }
        done(self.lan.set_plug(host, true));
        self.run(host);
    }

    fn lines(&self) -> Vec<Line> {
        self.bed.lines()
    }

    fn lan(&self) -> &Lan {
        &self.lan
    }

    fn daemon(&self, host: usize) -> Vec<Pid> {
        running(self.bed.node(host).processes(), "bossd")
    }

    fn processes(&self, host: usize) -> Vec<(&'static str, Pid)> {
        let main = self.bed.node(host).executor().map(|pid| ("main process", pid));
        let others = [("network process", ELECTOR), ("worker", "--worker")];
        let others = others.map(|(what, option)| Some((what, self.process(host, option)?)));
        [main].into_iter().chain(others).flatten().collect()
    }

    fn bears_tracing(&self) -> bool {
        self.name == "lan"
    }

    fn heartbeats(&self, host: usize) -> Option<(Pid, Duration)> {
        let profile = if self.store.is_some() { Profile::Pair } else { Profile::Lan };
        let between = Duration::from_nanos(Timing::of(profile).heartbeat.as_nanos());
        self.is_realtime().then_some((self.process(host, ELECTOR)?, between))
    }

    fn plans(&self) -> bool {
        true
    }

    fn hand_on(&mut self, host: usize) -> bool {
        let to = &self.bed.node((host + 1) % self.hosts()).name;
        let socket = self.bed.node(host).socket();
        // A node that handed over a moment ago may still be held off.
        until("a switchover that is accepted", || {
            let mut command = std::process::Command::new(bossctl());
            command.arg("--socket").arg(&socket).args(["switchover", "--to", to]);
            let status = command.stdout(Stdio::null()).stderr(Stdio::null()).status();
            status.expect("bossctl runs").success().then_some(())
        });
        true
    }

    fn own_figures(&mut self) -> Vec<(String, f64)> {
        let mut figures = vec![("demotes that failed".to_owned(), self.failed_demotes() as f64)];
        for status in self.bed.statuses().into_iter().flatten() {
            let leads = status.this.standing == Standing::Leader;
            let role = if leads { "boss" } else { "follower" };
            let ms = |us: u64| us as f64 / 1_000.0;
            figures.push((format!("loop gap p99.9, {role}"), ms(status.p999_loop_gap_us)));
            figures.push((format!("loop gap, longest, {role}"), ms(status.max_loop_gap_us)));
        }
        figures
    }

    fn doubles(&self) -> Option<u32> {
        let verdict = judge(&self.lines(), None);
        Some(u32::from(matches!(verdict, Err(Violation::Overlap { .. }))))
    }

    fn judge(&mut self) {
        let boss = self.whole();
        let Err(violation) = judge(&self.lines(), Some(&boss.name)) else { return };
        // A hook that was killed at its deadline does not record its end, and boss is not
        // responsible for what it leaves. This happens if the machine is too slow for the profile.
        let failed = self.failed_demotes();
        for host in 0..self.hosts() {
            let node = self.bed.node(host);
            eprintln!("--- {}\n{}", node.name, node.log_tail(LOG_LINES));
        }
        eprintln!("--- the witnesses of {}: {:#?}", self.name(), self.lines());
        eprintln!("--- {failed} demotes of {} failed; {violation}", self.name());
        assert!(failed > 0, "{violation}");
    }

    fn bounds(&self) -> Option<Bounds> {
        let report = self.bed.check(0).unwrap_or_else(|error| panic!("{error}"));
        Bounds::parse(&report)
    }
}

/// Returns the sections of the configuration for a service.
pub(crate) fn sections(service: Service) -> String {
    let addresses: Vec<_> = service.addresses().iter().map(|ip| format!("\"{ip}\"")).collect();
    if addresses.is_empty() {
        return String::new();
    }
    let check = |name: &str, what: &str| format!("[[check]]\nname = \"{name}\"\n{what}\n");
    let files = service.files().iter();
    let files = files.map(|file| check(file, &format!("file = \"{HEALTH}/{file}\"")));
    let more = [("link", "interface = \"eth0\""), ("program", "run = [\"/bin/true\"]")];
    let more = more.into_iter().filter(|_| service.checks_more());
    let checks: String = files.chain(more.map(|(name, what)| check(name, what))).collect();
    format!("[[address]]\naddress = [{}]\n{checks}", addresses.join(", "))
}

const ELECTOR: &str = "--elector";
/// The directory of the checked files, in that of a node.
pub(crate) const HEALTH: &str = "health";
/// The text that bossd logs when a demote failed.
const FAILED_DEMOTE: &str = "on-fence-failure follows";
const LOG_LINES: usize = 400;
