//! Three machines on a network with boss installed from its package. Their hooks write to one log
//! that all of them share.

use std::fs::{self, OpenOptions};
use std::io::Write;
use std::path::PathBuf;
use std::process::id;
use std::sync::atomic::{AtomicU32, Ordering};
use std::thread;
use std::time::Duration;

use control::client::Client;
use control::model::Status;
use harness::judge::{Effect, HOST_DIED, judge, parse};
use harness::{Acting, Seen, agreed, boot_ns, until_seen};
use network::{Lan, address};

use crate::installed::with_package;
use crate::machine::{Machine, PREFIX, SHARED, hosts, sweep_disks};
use crate::packages::Packages;
use crate::tree::Tree;
use crate::turn::Turn;

/// The names of the machines.
pub const NAMES: [&str; 3] = ["alpha", "beta", "gamma"];
/// The names in a larger site.
const MOST_NAMES: [&str; 5] = ["alpha", "beta", "gamma", "delta", "epsilon"];

/// Everything that one test needs. The order of the fields is the order of removal.
#[derive(Debug)]
pub struct Site {
    machines: Vec<Machine>,
    /// Machines on which the test has stopped bossd.
    stopped: Vec<bool>,
    lan: Lan,
    shared: Shared,
    turn: Turn,
}

#[derive(Debug)]
struct Shared {
    path: PathBuf,
}

impl Site {
    /// Boots machines from a tree, with the packages in the shared directory.
    pub fn booted(tree: &Tree, packages: &Packages, count: usize) -> Self {
        let mut site = Self::switched_off(tree, packages, count);
        site.at_once(Machine::boot);
        site
    }

    /// As [`booted`](Self::booted), with up to five machines, which are still off.
    pub fn switched_off(tree: &Tree, packages: &Packages, count: usize) -> Self {
        let turn = Turn::beside_others();
        let lan = done(Lan::new(count));
        sweep_disks();
        let shared = Shared::make();
        for (from, to) in [
            (&packages.deb, PRESENT),
            (&packages.newer_deb, "boss-later.deb"),
            (&packages.older_deb, OLDER),
        ] {
            fs::copy(from, shared.path.join(to)).expect("a package that was found");
        }
        fs::copy(harness::witness(), shared.path.join("10-witness")).expect("it was built");
        let make =
            |host: usize| Machine::new(tree, MOST_NAMES[host], lan.host(host).name(), &shared.path);
        let machines = (0..count).map(|host| done(make(host))).collect();
        let stopped = vec![true; count];
        Self { machines, stopped, lan, shared, turn }
    }

    /// Boots three machines with the package installed and configured, including certificates and
    /// hooks.
    pub fn configured(tree: &Tree, packages: &Packages) -> Self {
        Self::configured_some(tree, packages, NAMES.len())
    }

    /// As [`configured`](Self::configured), with the older package.
    pub fn of_an_older_build(tree: &Tree, packages: &Packages) -> Self {
        let mut site = Self::booted(tree, packages, NAMES.len());
        site.at_once(|machine| drop(machine.done(&format!("dpkg --install {SHARED}/{OLDER}"))));
        site.configure();
        site
    }

    /// As [`configured`](Self::configured), with this number of machines.
    pub fn configured_some(tree: &Tree, packages: &Packages, count: usize) -> Self {
        let installed = done(with_package(tree, &packages.deb));
        let mut site = Self::booted(&installed, packages, count);
        site.configure();
        site
    }

    /// Gives all machines their configuration, certificates and hooks.
    fn configure(&mut self) {
        let count = self.machines.len();
        let first = &self.machines[0];
        first.done(&format!("bossctl ca init --dir {SHARED}/ca test"));
        let config = self.shared.path.join("cluster.toml");
        fs::write(config, configuration(count)).expect("our own file");
        for name in &NAMES[..count] {
            first.done(&format!(
                "bossctl ca issue --dir {SHARED}/ca --config {SHARED}/cluster.toml \
                 --bundle {SHARED}/{name}.bundle {name}"
            ));
        }
        self.at_once(|machine| {
            let name = machine.name();
            // The first release cannot replace a directory that belongs to the tree of all machines.
            machine.done(
                "! bossctl version | grep -q ' 0.1.0$' ||
                 { cp -a /etc/boss /etc/boss.own && rm -r /etc/boss && mv /etc/boss.own /etc/boss; }",
            );
            machine.done(&format!(
                "bossctl install-bundle {SHARED}/{name}.bundle &&
                 ln -s {SHARED}/witness.log /etc/boss/witness.log &&
                 install -m 0755 {SHARED}/10-witness /etc/boss/hooks.d/ &&
                 bossd --check"
            ));
        });
    }

    /// As [`configured`](Self::configured), with bossd started everywhere. Returns the boss as
    /// well.
    pub fn started(tree: &Tree, packages: &Packages) -> (Self, Acting) {
        let mut site = Self::configured(tree, packages);
        let boss = site.start_all();
        (site, boss)
    }

    /// Waits until no other test runs, and keeps others from running until the end of this one.
    /// Tests that wait for the same have machines, but do nothing with them. Call it after the
    /// preparation, which others do not disturb.
    pub fn alone(&mut self) {
        self.turn.alone();
    }

    /// Enables and starts bossd everywhere, and returns the boss.
    pub fn start_all(&mut self) -> Acting {
        self.at_once(|machine| drop(machine.done("systemctl enable --quiet --now bossd")));
        self.stopped.fill(false);
        self.boss()
    }

    /// Runs a closure for all machines at once.
    pub fn at_once(&mut self, what: impl Fn(&mut Machine) + Sync) {
        thread::scope(|scope| {
            let what = &what;
            let all: Vec<_> = self
                .machines
                .iter_mut()
                .map(|machine| scope.spawn(move || what(machine)))
                .collect();
            for one in all {
                if let Err(panic) = one.join() {
                    std::panic::resume_unwind(panic);
                }
            }
        });
    }

    pub fn machine(&self, host: usize) -> &Machine {
        &self.machines[host]
    }

    /// Returns the network, with a client beside the machines.
    pub fn lan(&self) -> &Lan {
        &self.lan
    }

    /// Returns all machines except one.
    pub fn others(&self, but: usize) -> Vec<usize> {
        (0..self.machines.len()).filter(|host| *host != but).collect()
    }

    /// Stops bossd on a machine.
    pub fn stop(&mut self, host: usize) {
        self.machines[host].done("systemctl stop bossd");
        self.stopped[host] = true;
    }

    /// Starts bossd again.
    pub fn start(&mut self, host: usize) {
        self.machines[host].done("systemctl start bossd");
        self.stopped[host] = false;
    }

    /// Starts bossd, which must fail, and returns the output of systemctl.
    pub fn fail_to_start(&mut self, host: usize) -> String {
        let output = self.machines[host].run("systemctl start bossd");
        assert!(!output.success, "it started: {}", output.text);
        self.stopped[host] = true;
        output.text
    }

    /// Stops waiting for answers of this machine's bossd, because it cannot start.
    pub fn count_out(&mut self, host: usize) {
        self.stopped[host] = true;
    }

    /// Waits for its answers again, after it was started in another way.
    pub fn count_in(&mut self, host: usize) {
        self.stopped[host] = false;
    }

    /// Cuts the power of a machine, and records that for the judge.
    pub fn power_off(&mut self, host: usize) {
        self.machines[host].power_off();
        let line = format!("{} {} {HOST_DIED} - end\n", boot_ns(), self.machines[host].name());
        let log = OpenOptions::new().create(true).append(true).open(self.witnessed());
        log.and_then(|mut log| log.write_all(line.as_bytes())).expect("our own log");
    }

    /// Restores its power. bossd is enabled on it.
    pub fn power_on(&mut self, host: usize) {
        self.machines[host].boot();
    }

    /// Cuts the power of a machine, and replaces it by a new one with an empty disk, which is off.
    pub fn replace(&mut self, host: usize, tree: &Tree) -> &mut Machine {
        self.power_off(host);
        self.stopped[host] = true;
        let space = self.lan.host(host).name();
        self.machines[host] = done(Machine::new(tree, MOST_NAMES[host], space, &self.shared.path));
        &mut self.machines[host]
    }

    /// Reboots a machine regularly.
    pub fn reboot(&mut self, host: usize) {
        self.machines[host].reboot();
    }

    /// Waits until a machine reboots that the test has not told to, and until it is up again.
    pub fn reboots_by_itself(&mut self, host: usize) {
        self.machines[host].reboots();
    }

    /// Waits until the statuses of all nodes match a condition.
    pub fn until<T>(&self, what: &str, found: impl FnMut(&[Seen]) -> Option<T>) -> T {
        until_seen(what, || self.seen(), found)
    }

    /// Waits for a boss that all running nodes agree on.
    pub fn boss(&self) -> Acting {
        self.until("a boss that all running nodes agree on", agreed)
    }

    /// Waits for a boss with a later epoch.
    pub fn boss_after(&self, before: &Acting) -> Acting {
        self.until(&format!("a boss after {before:?}"), |seen| {
            agreed(seen).filter(|acting| acting.epoch > before.epoch)
        })
    }

    /// Waits until all running nodes agree on this boss.
    pub fn agree_on(&self, boss: &Acting) {
        self.until(&format!("all agree on {boss:?}"), |seen| {
            agreed(seen).filter(|acting| acting == boss).map(drop)
        });
    }

    /// Checks that this boss did not wait for the fence window, because it knew that nothing was
    /// acting any more.
    pub fn nobody_waited(&self, boss: &Acting) {
        let line = self.machines[boss.index].logged(&format!("became boss, epoch {} ", boss.epoch));
        assert!(!line.contains("waited out"), "{line}");
    }

    /// Returns the current status of each node.
    pub fn seen(&self) -> Vec<Seen> {
        let one = |(machine, stopped): (&Machine, &bool)| {
            if *stopped || !machine.is_on() {
                return Seen::Down;
            }
            status(machine).map_or(Seen::Silent, |status| Seen::Up(Box::new(status)))
        };
        self.machines.iter().zip(&self.stopped).map(one).collect()
    }

    /// Judges what the hooks wrote. `acting` is the current boss.
    pub fn judge(&self, acting: Option<&Acting>) -> Vec<Effect> {
        let text = fs::read_to_string(self.witnessed()).unwrap_or_default();
        parse(&text)
            .and_then(|lines| judge(&lines, acting.map(|acting| acting.name.as_str())))
            .unwrap_or_else(|violation| panic!("{violation}\n{text}"))
    }

    /// Returns the log of the hooks of all machines.
    pub fn witnessed(&self) -> PathBuf {
        self.shared.path.join("witness.log")
    }
}

fn status(machine: &Machine) -> Option<Status> {
    let socket = machine.path("/run/boss/control.sock");
    let document = Client::connect(&socket, PATIENCE).ok()?.status().ok()?;
    serde_json::from_value(document).ok()
}

/// The configuration from the README, with short hold-offs, so that a test need not wait for them.
fn configuration(count: usize) -> String {
    let head = "[cluster]\nname = \"test\"\n[election]\nhold-off = \"1s\"\n".to_owned();
    NAMES[..count].iter().enumerate().fold(head, |text, (host, name)| {
        let address = address(host);
        format!("{text}[[member]]\nname = \"{name}\"\naddress = \"{address}:26770\"\n")
    })
}

impl Drop for Site {
    fn drop(&mut self) {
        // Faster than one after the other. After a failure, each machine first prints its journal.
        if !thread::panicking() {
            self.at_once(Machine::power_off);
        }
    }
}

impl Shared {
    fn make() -> Self {
        let number = NEXT.fetch_add(1, Ordering::Relaxed);
        let path = hosts().join(format!("{PREFIX}{}-shared-{number}", id()));
        fs::create_dir_all(&path).expect("a directory in our own target directory");
        Self { path }
    }
}

impl Drop for Shared {
    fn drop(&mut self) {
        if std::thread::panicking() {
            let witnessed = fs::read_to_string(self.path.join("witness.log")).unwrap_or_default();
            eprintln!("--- what the witnesses wrote:\n{witnessed}");
        }
        drop(fs::remove_dir_all(&self.path));
    }
}

fn done<T>(result: Result<T, String>) -> T {
    result.unwrap_or_else(|why| panic!("{why}"))
}

/// The package in the shared directory.
const PRESENT: &str = "boss.deb";
const OLDER: &str = "boss-older.deb";
/// A daemon that takes longer to answer counts as silent.
const PATIENCE: Duration = Duration::from_secs(1);
static NEXT: AtomicU32 = AtomicU32::new(0);
