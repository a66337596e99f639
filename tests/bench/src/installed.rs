//! boss as its users run it: the package on three booted hosts, with the bossd of this build. Under
//! systemd, bossd also feeds a watchdog, listens on the bus and watches units.

use std::fs;

use anyhow::anyhow;
use harness::Acting;
use nix::unistd::Pid;
use systemd::Site;

use crate::contender::{FOUR, HEALTH, Service, sections};
use crate::proc::running;

/// The name in `--contenders`.
pub const FAMILY: &str = "boss-installed";

pub struct Installed {
    site: Site,
    boss: Acting,
}

impl Installed {
    /// Boots the hosts, with four addresses and four checks, and waits for a boss.
    pub fn start() -> anyhow::Result<Self> {
        let (tree, packages) = systemd::obstacle().map_err(|why| anyhow!(why))?;
        let program = harness::bossd();
        let mut site = Site::configured(&tree, &packages);
        site.at_once(|machine| {
            // A copy for each host, so that they do not share its pages.
            fs::copy(&program, machine.path("/usr/sbin/bossd")).expect("our own disk");
            machine.done(&format!(
                "mkdir /etc/boss/{HEALTH} && cat >>/etc/boss/cluster.toml <<'END'\n{}END",
                sections(Service::Four)
            ));
        });
        let boss = site.start_all();
        Ok(Self { site, boss })
    }

    pub fn name() -> String {
        format!("boss lan, installed{FOUR}")
    }

    /// Describes the configuration for the results.
    pub fn configured() -> String {
        format!(
            "the package on three hosts in systemd-nspawn, with the bossd of this \
             build, `hold-off = \"1s\"`, one hook that writes down its calls{}. A container may grant \
             neither realtime priority nor locked memory",
            Service::Four.configured()
        )
    }

    pub fn boss(&self) -> usize {
        self.boss.index
    }

    pub fn followers(&self) -> Vec<usize> {
        self.site.others(self.boss())
    }

    /// Returns all processes of bossd on a host.
    pub fn daemon(&self, host: usize) -> Vec<Pid> {
        running(self.site.machine(host).processes(), "bossd")
    }

    /// Enables a service that runs on the boss. A follower then asks systemd about it again and again.
    pub fn add_unit(&self, host: usize) {
        self.site.machine(host).done(
            "set -f; printf '%s\\n' [Unit] PartOf=boss.target [Service] 'ExecStart=sleep infinity' \
             [Install] WantedBy=boss.target >/etc/systemd/system/job.service && systemctl enable job",
        );
    }

    /// Panics unless the first boss still acts, and no other host has acted beside it.
    pub fn judge(&self) {
        self.site.judge(Some(&self.boss));
    }
}
