//! An imitation of systemd for the hosts of a site, which can be busy. Each host has one service,
//! which follows the boss by `boss.target`. bossd calls systemctl as on any host. That is a script
//! which hands the call to this process, because the services of systemd are no children of bossd.
//! Hosts with a real systemd are in `tests/systemd`.

use std::ffi::OsString;
use std::fs::{self, File, OpenOptions, Permissions};
use std::io::{self, BufRead, BufReader, Write};
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use harness::boot_ns;
use nix::libc::O_NONBLOCK;
use nix::sys::stat::Mode;
use nix::unistd::mkfifo;

use crate::site::Site;
use crate::sweep::{PREFIX, is_left};

/// Returns the command prefix for a bossd that finds this systemd, if it was started.
pub(crate) fn launcher() -> Vec<OsString> {
    ["sh", "-c", HOST, "sh"].map(OsString::from).to_vec()
}

/// The service managers of all hosts. Dropping this ends them and their services.
#[derive(Debug)]
pub(crate) struct ServiceManagers {
    managers: Vec<Manager>,
    services: Arc<Mutex<Services>>,
    /// The control group with a group for each service, by which bossd finds its processes.
    group: PathBuf,
}

impl ServiceManagers {
    /// Starts them, before bossd is started on a site whose options ask for them. Returns why that is
    /// not possible here.
    pub(crate) fn start(site: &Site) -> Result<Self, String> {
        // The mount points for [`HOST`].
        for directory in ["/run/systemd", "/usr/local/sbin"] {
            fs::create_dir_all(directory).map_err(|error| format!("{directory}: {error}"))?;
        }
        let services = Arc::new(Mutex::new(Services::new(site.size())));
        let mut all = Self { managers: Vec::new(), services, group: make_group()? };
        for host in 0..site.size() {
            all.add(site, host).map_err(|error| format!("host {host}: {error}"))?;
        }
        Ok(all)
    }

    fn add(&mut self, site: &Site, host: usize) -> io::Result<()> {
        let node = site.node(host);
        // These bossd are no units, so they read the name of their target here.
        fs::write(node.dir.join("run/target"), TARGET)?;
        let unit = format!("job-{}-{}.service", std::process::id(), node.name);
        let group = self.group.join(&unit);
        fs::create_dir(&group)?;
        let server = Server {
            host,
            unit,
            home: node.dir.join("systemd"),
            space: site.lan().host(host).name().to_owned(),
            group,
            busy_until_ns: Arc::default(),
            services: Arc::clone(&self.services),
        };
        self.managers.push(Manager::start(server)?);
        Ok(())
    }

    /// Keeps systemd on a host busy from now on: it answers nothing for this time.
    pub(crate) fn keep_busy(&self, host: usize, milliseconds: u64) {
        let until_ns = boot_ns() + milliseconds * 1_000_000;
        self.managers[host].busy_until_ns.store(until_ns, Ordering::Relaxed);
    }

    /// Ends the service of a host that has lost its power.
    pub(crate) fn power_off(&self, host: usize) {
        self.keep_busy(host, 0);
        lock(&self.services).stop_all(host);
    }

    /// Describes two services that ran at once, if there were any.
    pub(crate) fn double(&self) -> Option<String> {
        lock(&self.services).double.clone()
    }
}

impl Drop for ServiceManagers {
    fn drop(&mut self) {
        let hosts = self.managers.len();
        // None of them starts a service any more.
        self.managers.clear();
        (0..hosts).for_each(|host| lock(&self.services).stop_all(host));
        remove_group(&self.group);
    }
}

/// The service manager of one host. Dropping this ends its thread.
#[derive(Debug)]
struct Manager {
    /// The pipe on which the calls arrive.
    calls: File,
    busy_until_ns: Arc<AtomicU64>,
    thread: Option<JoinHandle<()>>,
}

impl Manager {
    /// Creates the home of a service manager, with its systemctl, and starts its thread.
    fn start(server: Server) -> io::Result<Self> {
        fs::create_dir(&server.home)?;
        let script = server.home.join("systemctl");
        fs::write(&script, SYSTEMCTL)?;
        fs::set_permissions(&script, Permissions::from_mode(0o755))?;
        fs::write(server.home.join("groups"), mounts_of_groups()?)?;
        let pipe = server.home.join("calls");
        mkfifo(pipe.as_path(), Mode::S_IRWXU)?;
        // Open for both, so that neither side waits for the other one.
        let calls = File::options().read(true).write(true).open(&pipe)?;
        let (reader, busy_until_ns) = (calls.try_clone()?, Arc::clone(&server.busy_until_ns));
        let named = thread::Builder::new().name("systemd".to_owned());
        let thread = Some(named.spawn(move || server.serve(reader))?);
        Ok(Self { calls, busy_until_ns, thread })
    }
}

impl Drop for Manager {
    fn drop(&mut self) {
        self.busy_until_ns.store(0, Ordering::Relaxed);
        // If this fails, so does the read of the thread.
        drop(writeln!(self.calls, "{END}"));
        if let Some(thread) = self.thread.take() {
            // A panic of the thread has already been printed.
            drop(thread.join());
        }
    }
}

/// The services of all hosts, of which at most one may run.
#[derive(Debug)]
struct Services {
    running: Vec<Option<Child>>,
    /// Whether the target of each host is active.
    reached: Vec<bool>,
    double: Option<String>,
}

impl Services {
    fn new(hosts: usize) -> Self {
        let running = (0..hosts).map(|_| None).collect();
        Self { running, reached: vec![false; hosts], double: None }
    }

    fn runs(&mut self, host: usize) -> bool {
        let child = self.running[host].as_mut();
        child.is_some_and(|child| matches!(child.try_wait(), Ok(None)))
    }

    /// Starts a host's service with this command, in this control group.
    fn start(&mut self, host: usize, command: &mut Command, group: &Path) -> io::Result<()> {
        self.reached[host] = true;
        if self.runs(host) {
            return Ok(());
        }
        let other = (0..self.running.len()).find(|other| *other != host && self.runs(*other));
        if let Some(other) = other {
            let text = format!("the service of host {host} started while that of host {other} ran");
            self.double.get_or_insert(text);
        }
        let child = command.spawn()?;
        let pid = child.id().to_string();
        self.running[host] = Some(child);
        fs::write(group.join(PROCESSES), pid)
    }

    fn stop(&mut self, host: usize) {
        if let Some(mut child) = self.running[host].take() {
            // bossd may have killed it.
            drop(child.kill());
            drop(child.wait());
        }
    }

    fn stop_all(&mut self, host: usize) {
        self.reached[host] = false;
        self.stop(host);
    }
}

/// The service manager of one host, on its thread.
#[derive(Debug)]
struct Server {
    host: usize,
    /// The name of its service. All hosts share one list of processes, also with those of another
    /// storm, so each has another name.
    unit: String,
    home: PathBuf,
    /// The network namespace of the host.
    space: String,
    group: PathBuf,
    busy_until_ns: Arc<AtomicU64>,
    services: Arc<Mutex<Services>>,
}

impl Server {
    /// Handles the calls in turn.
    fn serve(&self, calls: File) {
        for call in BufReader::new(calls).lines() {
            let Ok(call) = call else { return };
            while boot_ns() < self.busy_until_ns.load(Ordering::Relaxed) {
                thread::sleep(TURN);
            }
            let mut words = call.split(' ');
            let Some(caller) = words.next().filter(|caller| *caller != END) else { return };
            let answer = self.home.join(caller);
            // systemctl gives its order only when systemd answers. One that was killed until then has
            // given none, and its pipe has no reader.
            let caller = OpenOptions::new().write(true).custom_flags(O_NONBLOCK).open(&answer);
            if let Ok(mut caller) = caller {
                let text = self.handle(words.filter(|word| !word.starts_with("--")));
                drop(caller.write_all(text.as_bytes()));
            }
            drop(fs::remove_file(answer));
        }
    }

    /// Carries out a call without its options. Returns the output, and the exit status in the last
    /// line.
    fn handle<'w>(&self, mut words: impl Iterator<Item = &'w str>) -> String {
        let mut services = lock(&self.services);
        let mut text = String::new();
        match words.next() {
            Some("show") => text = words.map(|unit| self.show(&mut services, unit)).collect(),
            Some("start") => {
                let mut command = Command::new("ip");
                command.args(["netns", "exec", &self.space, "sleep", "1000000"]);
                command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
                if let Err(error) = services.start(self.host, &mut command, &self.group) {
                    return format!("{error}\nexit 1\n");
                }
            }
            Some("stop") => services.stop_all(self.host),
            Some("kill") => services.stop(self.host),
            _ => {}
        }
        text + "exit 0\n"
    }

    fn show(&self, services: &mut Services, unit: &str) -> String {
        let (is_active, more) = if unit == TARGET {
            (services.reached[self.host], format!("Wants={}\n", self.unit))
        } else {
            (unit == self.unit && services.runs(self.host), String::new())
        };
        let state = if is_active { "active" } else { "inactive" };
        format!("Id={unit}\nActiveState={state}\n{more}\n")
    }
}

fn lock(services: &Mutex<Services>) -> MutexGuard<'_, Services> {
    services.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Creates a control group for the services, and removes those of killed tests.
fn make_group() -> Result<PathBuf, String> {
    let places = ["/sys/fs/cgroup/systemd", "/sys/fs/cgroup/unified", "/sys/fs/cgroup"];
    let mut places = places.into_iter().map(Path::new);
    let place = places.find(|place| place.join(PROCESSES).exists());
    let place = place.ok_or("there are no control groups")?;
    for entry in fs::read_dir(place).into_iter().flatten().flatten() {
        if entry.file_name().to_str().is_some_and(is_left) {
            remove_group(&entry.path());
        }
    }
    let group = place.join(format!("{PREFIX}{}-storm.slice", std::process::id()));
    fs::create_dir(&group).map_err(|error| format!("{}: {error}", group.display()))?;
    Ok(group)
}

/// Returns the mounts of the control groups, in the format of fstab(5).
fn mounts_of_groups() -> io::Result<String> {
    let is_of_groups =
        |line: &&str| line.split(' ').nth(1).is_some_and(|at| at.starts_with("/sys/fs/cgroup"));
    Ok(fs::read_to_string("/proc/mounts")?.split_inclusive('\n').filter(is_of_groups).collect())
}

/// Removes a group and those in it, if their processes have ended.
fn remove_group(group: &Path) {
    for entry in fs::read_dir(group).into_iter().flatten().flatten() {
        // This fails for the kernel's files, which end with the group.
        drop(fs::remove_dir(entry.path()));
    }
    drop(fs::remove_dir(group));
}

const TARGET: &str = "boss.target";
/// The list of a control group's processes.
const PROCESSES: &str = "cgroup.procs";
/// The call that ends a service manager.
const END: &str = "end";
/// How often a busy service manager checks whether its time is over.
const TURN: Duration = Duration::from_millis(2);

/// Makes a host look as if systemd had booted it, with a unit that is linked to the target. The
/// mounts are seen only by what this starts, because `ip netns exec` has its own mount namespace.
/// That lacks the control groups. Without them, bossd would check each process of this machine.
const HOST: &str = "\
if test -e systemd/calls; then
    mount -t tmpfs none /run/systemd &&
        mkdir -p /run/systemd/system/boss.target.wants &&
        : >/run/systemd/system/boss.target.wants/job.service &&
        mount --bind systemd /usr/local/sbin || exit 1
    mount --all --fstab systemd/groups --options X-mount.mkdir
    export PATH=\"/usr/local/sbin:$PATH\"
fi
exec \"$@\"";

/// Hands a call to the service manager and prints its answer. It reads from its own pipe, which is
/// also open for writing, so that the pipe never ends.
const SYSTEMCTL: &str = r#"#!/bin/sh
at=${0%/*}
mkfifo "$at/$$" && exec 3<>"$at/$$" && echo "$$ $*" >"$at/calls" || exit 1
while read -r line <&3; do
    case $line in
    "exit "*) exit "${line#exit }" ;;
    *) echo "$line" ;;
    esac
done
"#;

#[cfg(test)]
mod tests {
    use bossctl::playground::directory::Directory;

    use super::*;

    #[test]
    fn a_service_that_starts_while_another_runs_is_noticed() {
        let at = Directory::create().expect("a directory");
        let start = |services: &mut Services, host| {
            let started = services.start(host, Command::new("sleep").arg("60"), at.path());
            started.expect("sleep");
        };
        let mut services = Services::new(2);
        start(&mut services, 0);
        assert!(services.runs(0));
        services.stop_all(0);
        start(&mut services, 1);
        assert_eq!(services.double, None);
        start(&mut services, 0);
        assert!(services.double.is_some());
        (0..2).for_each(|host| services.stop_all(host));
    }

    #[test]
    fn systemctl_is_answered_as_soon_as_the_service_manager_has_time() {
        let at = Directory::create().expect("a directory");
        let home = at.path().join("systemd");
        let server = Server {
            host: 0,
            unit: "job-alpha.service".to_owned(),
            home: home.clone(),
            space: String::new(),
            group: at.path().to_owned(),
            busy_until_ns: Arc::default(),
            services: Arc::new(Mutex::new(Services::new(1))),
        };
        let manager = Manager::start(server).expect("started");
        // A shell reads the script, because the kernel may refuse to execute a file that was just
        // written.
        let call = |words: &[&str]| {
            let output = Command::new("sh").arg(home.join("systemctl")).args(words).output();
            let output = output.expect("a shell");
            (output.status.code(), String::from_utf8_lossy(&output.stdout).into_owned())
        };
        let until_ns = boot_ns() + 100_000_000;
        manager.busy_until_ns.store(until_ns, Ordering::Relaxed);
        let words = ["--no-pager", "show", "--property=Id", "--", TARGET, "job-alpha.service"];
        let wanted = "Id=boss.target\nActiveState=inactive\nWants=job-alpha.service\n\n\
                      Id=job-alpha.service\nActiveState=inactive\n\n";
        assert_eq!(call(&words), (Some(0), wanted.to_owned()));
        assert!(boot_ns() >= until_ns, "it was busy");
        assert_eq!(call(&["stop", "--no-block", TARGET]), (Some(0), String::new()));
    }
}
