//! keepalived from Debian: VRRP between three hosts. The master takes the shared address and runs
//! `notify_master`. Preemption is off, as boss has none by default. The delay of a backup depends
//! on its priority, so there is a contender with the default priority and one with the fastest.

use std::fmt::Write as _;
use std::fs;

use harness::judge::Line;
use harness::{boot_ns, until};
use network::{Lan, SHARED};
use nix::sys::signal::Signal;
use nix::unistd::Pid;

use super::daemons::{Daemons, last_event, signal};
use super::service::ILL;
use super::{Contender, Fault, HOSTS, Service, done, host_name};
use crate::proc::parent;

#[derive(Debug)]
pub struct Keepalived {
    daemons: Daemons,
    name: &'static str,
    advert: &'static str,
    highest: u8,
    service: Service,
    // When each host was last started.
    started: [u64; HOSTS],
}

impl Keepalived {
    /// Starts three hosts. `advert` is the interval between two adverts in seconds. The priorities
    /// go down from `highest`.
    pub fn start(name: &'static str, advert: &'static str, highest: u8, service: Service) -> Self {
        let daemons = Daemons::prepare(&[PROGRAM]);
        let mut all = Self { daemons, name, advert, highest, service, started: [0; HOSTS] };
        for host in 0..HOSTS {
            for file in service.files() {
                fs::write(all.daemons.at(host).join(file), "0\n").expect("our own directory");
            }
            fs::write(all.daemons.at(host).join("keepalived.conf"), all.config(host))
                .expect("our own directory");
            all.run(host);
        }
        all
    }

    fn config(&self, host: usize) -> String {
        let (node, log) = (host_name(host), self.daemons.log());
        let action = crate::beside("bench-action");
        let notify = |event: &str, what: &str| {
            format!("notify_{event} \"{} {} {node} {what}\"", action.display(), log.display())
        };
        let mut addresses = self.service.addresses();
        if addresses.is_empty() {
            // It cannot do without one.
            addresses.push(SHARED);
        }
        let lines = addresses.iter().map(|ip| format!("{ip}/24 dev eth0\n"));
        let addresses: String = lines.collect();
        let (checks, tracked) = self.checks(host);
        format!(
            "global_defs {{\n  router_id {node}\n  script_user root\n}}\n{checks}\
             vrrp_instance bench {{\n  version {}\n  state BACKUP\n  nopreempt\n  \
             interface eth0\n  virtual_router_id 77\n  priority {}\n  advert_int {}\n  \
             virtual_ipaddress {{\n{addresses}}}\n{tracked}  {}\n  {}\n  {}\n}}\n",
            self.version(),
            self.priority(host),
            self.advert,
            notify("master", "promote"),
            notify("backup", "follow"),
            notify("fault", "fault"),
        )
    }

    /// Returns the definitions of the checks, and the lines that make the instance use them.
    fn checks(&self, host: usize) -> (String, String) {
        let (mut checks, mut tracked) = (String::new(), String::new());
        for file in self.service.files() {
            let path = self.daemons.at(host).join(file);
            let at = path.display();
            let _ = writeln!(checks, "track_file {file} {{\n  file \"{at}\"\n  weight 0\n}}");
            let _ = writeln!(tracked, "  track_file {{\n    {file} weight 0\n  }}");
        }
        if self.service.checks_more() {
            checks += "vrrp_script program {\n  script \"/bin/true\"\n  interval 1\n}\n";
            tracked += "  track_script {\n    program\n  }\n  track_interface {\n    eth0\n  }\n";
        }
        (checks, tracked)
    }

    fn priority(&self, host: usize) -> u8 {
        self.highest - u8::try_from(host).expect("three hosts")
    }

    /// Returns the VRRP version: the default one, unless the interval needs the later one.
    fn version(&self) -> u8 {
        if self.advert.contains('.') { 3 } else { 2 }
    }

    fn run(&mut self, host: usize) {
        self.started[host] = boot_ns();
        let at = self.daemons.at(host);
        for file in ["pid", "vrrp.pid"] {
            // The previous process was killed. Until it is reaped it counts as running, so remove
            // its PID file.
            drop(fs::remove_file(at.join(file)));
        }
        let path = |name: &str| at.join(name).display().to_string();
        let mut arguments = ["--dont-fork", "--log-console", "--vrrp"].map(str::to_owned).to_vec();
        for (option, file) in
            [("--use-file", "keepalived.conf"), ("--pid", "pid"), ("--vrrp_pid", "vrrp.pid")]
        {
            arguments.extend([option.to_owned(), path(file)]);
        }
        self.daemons.start(host, &at.join("keepalived"), &arguments);
    }

    fn set_ill(&self, host: usize, text: &str) {
        fs::write(self.daemons.at(host).join(ILL), text).expect("our own directory");
    }

    /// Returns whether the last state in the log of a host is BACKUP.
    fn logs_backup(&self, host: usize) -> bool {
        let log = fs::read_to_string(self.daemons.at(host).join("log")).unwrap_or_default();
        log.rsplit_once("Entering ").is_some_and(|(_, state)| state.starts_with("BACKUP"))
    }

    /// Returns the main process and the VRRP process.
    fn pids(&self, host: usize) -> (Option<Pid>, Option<Pid>) {
        let all = self.daemons.running(host, "keepalived");
        let is_child = |pid: &&Pid| parent(**pid).is_some_and(|parent| all.contains(&parent));
        (all.iter().find(|pid| !is_child(pid)).copied(), all.iter().find(is_child).copied())
    }
}

impl Contender for Keepalived {
    fn name(&self) -> String {
        format!("keepalived {}{}", self.name, self.service.suffix())
    }

    fn configured(&self) -> String {
        format!(
            "keepalived of Debian, VRRP version {}, `advert_int {}`, all `state BACKUP` with `nopreempt`, priorities {}, \
             multicast{}, `notify_master` is the action",
            self.version(),
            self.advert,
            [0, 1, 2].map(|host| self.priority(host).to_string()).join(", "),
            match self.service {
                Service::None => ", one address",
                service => service.configured(),
            }
        )
    }

    fn settled(&mut self) -> usize {
        until(&format!("a master of {}", self.name()), || {
            let lines = self.lines();
            let event = |host: usize| {
                let line = last_event(&lines, host).filter(|it| it.at_ns > self.started[host])?;
                // keepalived does not wait for an action. If it was master only for a moment, the two
                // actions can run in the wrong order.
                let is_late = line.event == "promote" && self.logs_backup(host);
                Some(if is_late { "follow" } else { line.event.as_str() })
            };
            let events: Vec<_> = (0..HOSTS).map(event).collect();
            let master = events.iter().position(|event| *event == Some("promote"))?;
            let others = (0..HOSTS).filter(|host| *host != master);
            let whole = others.into_iter().all(|host| events[host] == Some("follow"));
            (whole && self.daemon(master).len() == 2).then_some(master)
        })
    }

    fn knows(&self, fault: Fault) -> bool {
        match fault {
            // No service manager cleans up after keepalived.
            Fault::CleanedUp => false,
            Fault::Ill => self.service != Service::None,
            _ => true,
        }
    }

    fn inflict(&mut self, fault: Fault, host: usize) {
        let (main, network) = self.pids(host);
        let (main, network) = (main.as_slice(), network.as_slice());
        match fault {
            Fault::HostLost => {
                done(self.daemons.lan.set_plug(host, false));
                self.daemons.kill_host(host);
            }
            Fault::AllKilled | Fault::CleanedUp => self.daemons.kill_host(host),
            Fault::NetworkKilled => signal(network, Signal::SIGKILL),
            Fault::MainKilled => signal(main, Signal::SIGKILL),
            Fault::Stopped => signal(main, Signal::SIGTERM),
            Fault::Unplugged => done(self.daemons.lan.set_plug(host, false)),
            Fault::Ill => self.set_ill(host, "1\n"),
        }
    }

    fn mend(&mut self, fault: Fault, host: usize) {
        match fault {
            Fault::Unplugged => return done(self.daemons.lan.set_plug(host, true)),
            Fault::Ill => return self.set_ill(host, "0\n"),
            _ => {}
        }
        if fault == Fault::Stopped {
            self.daemons.reap(host);
        }
        self.daemons.kill_host(host);
        // A killed process does not remove the address.
        done(self.daemons.lan.forget_shared(host));
        done(self.daemons.lan.set_plug(host, true));
        self.run(host);
    }

    fn lines(&self) -> Vec<Line> {
        self.daemons.lines()
    }

    fn lan(&self) -> &Lan {
        &self.daemons.lan
    }

    fn daemon(&self, host: usize) -> Vec<Pid> {
        self.daemons.running(host, "keepalived")
    }

    fn bears_tracing(&self) -> bool {
        self.name == "1 s"
    }

    fn plans(&self) -> bool {
        // keepalived has no command for a planned move; its master is stopped.
        false
    }

    fn hand_on(&mut self, _: usize) -> bool {
        false
    }
}

/// The path in Debian.
pub const PROGRAM: &str = "/usr/sbin/keepalived";
/// The default priority. A backup waits three intervals and (256 - priority) / 256 of another one,
/// and only the latter after a regular stop.
pub const USUAL: u8 = 100;
/// The highest priority; 255 is for the owner of the address.
pub const TOP: u8 = 254;
