//! A booted host: a container with systemd as its first process, a disk that survives reboots and
//! power losses, and a given network namespace. Commands run on it as root.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio, id};
use std::sync::atomic::{AtomicU32, Ordering};

use harness::until;
use network::command::run;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::cgroup::Groups;
use crate::tree::Tree;

/// A host. Dropping it removes it with its disk.
#[derive(Debug)]
pub struct Machine {
    name: String,
    label: String,
    space: String,
    shared: PathBuf,
    disk: PathBuf,
    running: Option<Running>,
}

#[derive(Debug)]
struct Running {
    /// `None` until its first process runs.
    leader: Option<Pid>,
    nspawn: Child,
    // Must be dropped after the processes in the groups.
    _groups: Groups,
}

/// The output and result of a command.
#[derive(Debug, Clone)]
pub struct Output {
    /// Whether the exit status is 0.
    pub success: bool,
    /// Standard output followed by standard error.
    pub text: String,
}

impl Machine {
    /// Creates the disk of a host with this name in a network namespace, without booting it. The
    /// directory `shared` is visible on the host as [`SHARED`].
    pub fn new(tree: &Tree, name: &str, space: &str, shared: &Path) -> Result<Self, String> {
        let label = format!("{PREFIX}{}-{}-{name}", id(), NEXT.fetch_add(1, Ordering::Relaxed));
        let disk = hosts().join(&label);
        let machine = Self {
            name: name.to_owned(),
            label: label.clone(),
            space: space.to_owned(),
            shared: shared.to_owned(),
            disk,
            running: None,
        };
        for part in ["upper", "work", "root"] {
            let path = machine.disk.join(part);
            fs::create_dir_all(&path).map_err(|error| format!("{}: {error}", path.display()))?;
        }
        let (at, lower) = (machine.disk.display(), tree.layers());
        let layers = format!("lowerdir={lower},upperdir={at}/upper,workdir={at}/work");
        // The next test finds the mount by the name of its device, if this test is killed.
        run("mount", &["-t", "overlay", &label, "-o", &layers, &format!("{at}/root")])?;
        Ok(machine)
    }

    /// Creates only a disk to install something on, without a network. It is never booted.
    pub fn disk(tree: &Tree, name: &str) -> Result<Self, String> {
        sweep_disks();
        Self::new(tree, name, "none", &hosts())
    }

    /// Ends a machine that was never booted. Returns the directory with the changes to its tree.
    pub(crate) fn into_layer(self) -> Result<PathBuf, String> {
        run("umount", &[self.root()])?;
        let layer = hosts().join(format!("{}-layer", self.label));
        fs::rename(self.disk.join("upper"), &layer)
            .map_err(|error| format!("{}: {error}", layer.display()))?;
        Ok(layer)
    }

    /// Returns the root of its disk for this process, whether the host runs or not.
    pub fn root(&self) -> PathBuf {
        self.disk.join("root")
    }

    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns whether it has power.
    pub fn is_on(&self) -> bool {
        self.running.as_ref().is_some_and(|running| running.leader.is_some())
    }

    /// Returns how this process reaches a path of the running host.
    pub fn path(&self, path: &str) -> PathBuf {
        PathBuf::from(format!("/proc/{}/root{path}", self.leader()))
    }

    /// Returns the outside process ids of all its processes.
    pub fn processes(&self) -> Vec<Pid> {
        processes(&self.space)
    }

    /// Returns the outside process id of a process with the id `pid` on the machine.
    pub fn outside(&self, pid: &str) -> String {
        let inside = |outside: &Pid| {
            let status = fs::read_to_string(format!("/proc/{outside}/status")).unwrap_or_default();
            let ids = status.lines().find_map(|line| line.strip_prefix("NSpid:"));
            ids.and_then(|ids| ids.split_whitespace().next_back()).map(str::to_owned)
        };
        let found = self.processes().into_iter().find(|it| inside(it).as_deref() == Some(pid));
        found.unwrap_or_else(|| panic!("{}: there is no process {pid}", self.name)).to_string()
    }

    fn leader(&self) -> Pid {
        let leader = self.running.as_ref().and_then(|running| running.leader);
        leader.unwrap_or_else(|| panic!("{} does not run", self.name))
    }

    /// Switches it on, and waits until its systemd has started everything.
    pub fn boot(&mut self) {
        assert!(self.running.is_none(), "{} runs", self.name);
        let groups = Groups::make(&self.label).unwrap_or_else(|why| panic!("{why}"));
        let log = File::create(self.disk.join("console")).expect("a file on our own disk");
        let enter = format!("{}exec systemd-nspawn \"$@\"", groups.enter());
        let nspawn = Command::new("sh")
            .args(["-c", &enter, "sh", "--quiet", "--boot", "--register=no", "--keep-unit"])
            .args(["--settings=no", "--link-journal=no", "--resolv-conf=off", "--timezone=off"])
            .arg(format!("--directory={}", self.disk.join("root").display()))
            // For hooks that move addresses: the network namespace belongs to the host.
            .arg("--capability=CAP_NET_ADMIN")
            .arg(format!("--machine={}", self.label))
            .arg(format!("--hostname={}", self.name))
            .arg(format!("--network-namespace-path=/run/netns/{}", self.space))
            .arg(format!("--bind={}:{SHARED}", self.shared.display()))
            .stdin(Stdio::null())
            .stdout(log.try_clone().expect("a second handle"))
            .stderr(log)
            .spawn()
            .expect("a shell");
        self.running = Some(Running { leader: None, nspawn, _groups: groups });
        self.booted();
    }

    /// Reboots it with its own systemd, and waits until it is up again.
    pub fn reboot(&mut self) {
        let ordered = self.run("systemctl reboot");
        assert!(ordered.success, "{}: {}", self.name, ordered.text);
        self.reboots();
    }

    /// Waits until it reboots, whatever the cause, and until it is up again.
    pub fn reboots(&mut self) {
        let name = self.name.clone();
        // systemd-nspawn ends at a reboot, so this code does the work of the firmware.
        until(&format!("{name} has shut down"), || {
            let ended = self.running.as_mut()?.nspawn.try_wait();
            ended.expect("our own child")
        });
        self.running.as_mut().expect("it was given power").leader = None;
        self.power_off();
        self.boot();
    }

    /// Waits for the first process, and until systemd has started everything.
    fn booted(&mut self) {
        let what = format!("{} has a first process", self.name);
        let leader = until(&what, || {
            let nspawn = &mut self.running.as_mut()?.nspawn;
            if let Ok(Some(status)) = nspawn.try_wait() {
                let console = fs::read_to_string(self.disk.join("console")).unwrap_or_default();
                panic!("systemd-nspawn ended with {status}: {console}");
            }
            first_process(&self.space)
        });
        self.running.as_mut().expect("it was given power").leader = Some(leader);
        until(&format!("{} has booted", self.name), || {
            // It waits until then, but fails as long as it cannot reach systemd.
            let state = self.run("systemctl is-system-running --wait").text;
            ["running", "degraded"].contains(&state.trim()).then_some(())
        });
    }

    /// Cuts its power: no process can do anything more.
    pub fn power_off(&mut self) {
        let Some(mut running) = self.running.take() else { return };
        match running.leader {
            // When the first process of the namespace ends, the kernel kills all others.
            Some(leader) => drop(kill(leader, Signal::SIGKILL)),
            None => drop(running.nspawn.kill()),
        }
        let _ = running.nspawn.wait();
        if !std::thread::panicking() {
            until(&format!("{} is dead", self.name), || {
                processes(&self.space).is_empty().then_some(())
            });
        }
    }

    /// Runs a shell command to its end.
    pub fn run(&self, line: &str) -> Output {
        // A command that hangs must not block the tests.
        let output = Command::new("timeout")
            .args(["--kill-after=5", COMMAND_LIMIT, "nsenter"])
            .args(["--target", &self.leader().to_string(), "--all", "--wd"])
            .args(["sh", "-c", line])
            .env_clear()
            .env("PATH", "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin")
            .env("DEBIAN_FRONTEND", "noninteractive")
            .env("SYSTEMD_PAGER", "")
            .stdin(Stdio::null())
            .output()
            .expect("timeout and nsenter can be run");
        let mut text = String::from_utf8_lossy(&output.stdout).into_owned();
        text.push_str(&String::from_utf8_lossy(&output.stderr));
        Output { success: output.status.success(), text }
    }

    /// Runs a shell command that must succeed, and returns its output.
    pub fn done(&self, line: &str) -> String {
        let output = self.run(line);
        assert!(output.success, "{}: {line}\n{}", self.name, output.text);
        output.text
    }

    /// Returns one property of a unit.
    pub fn property(&self, unit: &str, property: &str) -> String {
        let line = format!("systemctl show --value --property={property} {unit}");
        self.done(&line).trim().to_owned()
    }

    /// Returns the journal of bossd for this boot, including everything logged before this call.
    pub fn journal(&self) -> String {
        self.done(&format!("journalctl --sync && {JOURNAL}"))
    }

    /// Waits until the journal of bossd for this boot contains this text, and returns the line.
    pub fn logged(&self, text: &str) -> String {
        until(&format!("{text:?} in the journal of {}", self.name), || {
            self.done(JOURNAL).lines().find(|line| line.contains(text)).map(str::to_owned)
        })
    }
}

impl Drop for Machine {
    fn drop(&mut self) {
        if std::thread::panicking() && self.is_on() {
            let lines = self.run("journalctl --no-pager --lines=400 --output=short-monotonic");
            eprintln!("--- {}, the end of its journal:\n{}", self.name, lines.text);
        }
        self.power_off();
        let root = self.disk.join("root").display().to_string();
        drop(run("umount", &["--lazy", &root]));
        // systemd-nspawn leaves this directory behind if /run is on a disk.
        drop(fs::remove_dir(Path::new("/run/systemd/nspawn/propagate").join(&self.label)));
        drop(fs::remove_dir_all(&self.disk));
    }
}

/// Returns the first process of the container in this network namespace, by its outside process id.
fn first_process(space: &str) -> Option<Pid> {
    processes(space).into_iter().find(|pid| {
        let status = fs::read_to_string(format!("/proc/{pid}/status")).unwrap_or_default();
        let ids = status.lines().find_map(|line| line.strip_prefix("NSpid:"));
        ids.is_some_and(|ids| {
            let ids: Vec<_> = ids.split_whitespace().collect();
            ids.len() > 1 && ids.last() == Some(&"1")
        })
    })
}

fn processes(space: &str) -> Vec<Pid> {
    let inside = run("ip", &["netns", "pids", space]).unwrap_or_default();
    inside.lines().filter_map(|pid| pid.trim().parse().ok()).map(Pid::from_raw).collect()
}

/// Returns the directory with the disks of all machines.
pub(crate) fn hosts() -> PathBuf {
    harness::target_directory().join("systemd-hosts")
}

/// Removes the disks of killed tests. `network::sweep` has already removed their mounts and
/// processes, whose names have the same form.
pub(crate) fn sweep_disks() {
    for entry in fs::read_dir(hosts()).into_iter().flatten().flatten() {
        if entry.file_name().to_str().is_some_and(is_left) {
            drop(fs::remove_dir_all(entry.path()));
        }
    }
}

/// Returns whether a name is one of ours and its owner has ended.
pub(crate) fn is_left(name: &str) -> bool {
    let owner = name.strip_prefix(PREFIX).and_then(|rest| rest.split('-').next());
    let pid: Option<u32> = owner.and_then(|owner| owner.parse().ok());
    pid.is_some_and(|pid| !Path::new("/proc").join(pid.to_string()).exists())
}

/// The journal of bossd for this boot, including systemd's messages about it.
const JOURNAL: &str = "journalctl --boot --no-pager --output=cat --unit=bossd.service";
/// In seconds. No command needs a quarter of it.
const COMMAND_LIMIT: &str = "60";
/// The same prefix as in `network`, whose sweep removes mounts with such names.
pub(crate) const PREFIX: &str = "boss-net-";
/// The directory that all machines of a test share.
pub(crate) const SHARED: &str = "/mnt/shared";
static NEXT: AtomicU32 = AtomicU32::new(0);
