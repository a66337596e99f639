//! A control group for each hook, below that of bossd's unit, if the service manager has delegated
//! it (`Delegate=yes`). Memory and processor time are then counted per hook, `systemd-cgls` shows
//! what it started, and all of it can be killed at once. Supports cgroup version 1, version 2 and
//! both together. Hooks run without groups as well. The kernel needs about ten milliseconds to move
//! a process, so urgent hooks do not wait for it.
#![allow(clippy::disallowed_methods, reason = "nothing here runs on the permit's loop")]

use std::fs;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use nix::unistd::{AccessFlags, access};
use tokio::sync::oneshot;
use tracing::{debug, info};

use super::cgroup::trees;

/// Where groups for hooks can be created: the unit's group in each hierarchy. Empty if there is
/// none.
#[derive(Debug, Clone, Default)]
pub struct HookGroups {
    units: Vec<PathBuf>,
}

/// The group of a hook. On drop it is removed if it is empty, which waits for the kernel.
#[derive(Debug)]
pub struct Group {
    directories: Vec<PathBuf>,
}

/// The group of this process's unit in one hierarchy.
#[derive(Debug, PartialEq, Eq)]
struct Tree {
    unit: PathBuf,
    /// The rest of this process's path.
    below: String,
    is_version_2: bool,
}

impl HookGroups {
    /// Finds and prepares the groups. Call it at the start, because it waits for the kernel, and
    /// under an older unit for the service manager. A clean-up does not wait for the service
    /// manager: it must demote in time, and its hooks can do without groups.
    pub fn of_unit(is_clean_up: bool) -> Self {
        // The path of any mount on this host may have another encoding.
        let read = |what: &str| {
            let bytes = fs::read(format!("/proc/self/{what}")).unwrap_or_default();
            String::from_utf8_lossy(&bytes).into_owned()
        };
        let trees = of_own_unit(&read("cgroup"), &read("mountinfo"));
        let Some(name) = trees.first().and_then(|tree| tree.unit.file_name()?.to_str()) else {
            // This process was not started as a unit.
            return Self::default();
        };
        // This process is below the unit's own group only if the service manager has delegated it.
        let is_below = trees.iter().any(|tree| tree.below == CONTROL || tree.below == DAEMON);
        if !is_below && is_clean_up {
            return Self::default();
        }
        if !is_below && let Err(why) = check_delegation(name) {
            info!("hooks do not get their own control groups: {why}");
            return Self::default();
        }
        let usable = trees.into_iter().filter(|tree| match tree.make_room() {
            Ok(()) => true,
            Err(error) => {
                let unit = tree.unit.display();
                info!("hooks do not get their own control groups below {unit}: {error}");
                false
            }
        });
        Self { units: usable.map(|tree| tree.unit).collect() }
    }

    /// Moves a process into the group of a hook. Returns `None` if that is not possible. This waits
    /// for the kernel.
    pub fn place(&self, hook: &str, pid: u32) -> Option<Group> {
        let name = name_of(hook);
        let mut group = Group { directories: Vec::new() };
        for unit in &self.units {
            let directory = unit.join(&name);
            match enter(&directory, pid) {
                Ok(()) => group.directories.push(directory),
                Err(error) => {
                    // The process may have ended.
                    debug!("{hook} is not in its control group {}: {error}", directory.display());
                    let _ = fs::remove_dir(&directory);
                }
            }
        }
        (!group.directories.is_empty()).then_some(group)
    }

    /// Returns whether hooks get no groups.
    pub fn is_empty(&self) -> bool {
        self.units.is_empty()
    }
}

impl Group {
    /// Returns a group whose files a test provides.
    #[cfg(test)]
    pub(super) fn at(directory: &Path) -> Self {
        Self { directories: vec![directory.to_owned()] }
    }

    /// Returns the processes in the group.
    pub fn members(&self) -> Vec<i32> {
        let list = self.directories.first().map(|group| fs::read_to_string(group.join(PROCESSES)));
        let list = list.and_then(Result::ok).unwrap_or_default();
        list.lines().filter_map(|pid| pid.parse().ok()).collect()
    }

    /// Kills all processes in the group at once, including those that are being forked, if the
    /// kernel supports it. Runs on a thread, because it may wait for the kernel. If this is dropped,
    /// a late thread kills nothing: the next hook may be in the group by then.
    pub async fn kill(&self) {
        let files: Vec<_> =
            self.directories.iter().map(|group| group.join("cgroup.kill")).collect();
        let (done, killing) = oneshot::channel();
        tokio::task::spawn_blocking(move || {
            for file in files {
                if let Ok(mut file) = fs::OpenOptions::new().write(true).open(file)
                    && !done.is_closed()
                {
                    let _ = file.write_all(b"1");
                }
            }
            let _ = done.send(());
        });
        let _ = killing.await;
    }
}

impl Drop for Group {
    fn drop(&mut self) {
        for directory in &self.directories {
            // The removal fails while a process still runs in the group.
            let _ = fs::remove_dir(directory);
        }
    }
}

impl Tree {
    /// Moves this process into a group of its own. In version 2, a group with controllers for its
    /// children cannot have processes itself.
    fn make_room(&self) -> io::Result<()> {
        access(&self.unit, AccessFlags::W_OK)?;
        if !self.is_version_2 {
            return Ok(());
        }
        if self.below.is_empty() {
            enter(&self.unit.join(DAEMON), std::process::id())?;
        }
        let controllers = fs::read_to_string(self.unit.join("cgroup.controllers"))?;
        for controller in controllers.split_whitespace() {
            // Enables each controller separately, since one that is not available must not prevent
            // the others.
            let _ = fs::write(self.unit.join("cgroup.subtree_control"), format!("+{controller}"));
        }
        Ok(())
    }
}

fn enter(directory: &Path, pid: u32) -> io::Result<()> {
    for last in [false, true] {
        match fs::create_dir(directory) {
            Err(error) if error.kind() != io::ErrorKind::AlreadyExists => return Err(error),
            _ => {}
        }
        match fs::write(directory.join(PROCESSES), pid.to_string()) {
            // The group was just removed because it was empty.
            Err(error) if error.kind() == io::ErrorKind::NotFound && !last => {}
            written => return written,
        }
    }
    Ok(())
}

/// Returns a name that collides with no group of a unit and no file of the kernel.
fn name_of(hook: &str) -> String {
    let end = (0..=hook.len().min(LONGEST)).rev().find(|end| hook.is_char_boundary(*end));
    format!("{}.hook", hook[..end.unwrap_or_default()].replace('\n', " "))
}

/// Returns the groups of this process's unit, if it is one of bossd's, from the kernel's files.
fn of_own_unit(groups: &str, mounts: &str) -> Vec<Tree> {
    let trees = trees(groups).filter_map(|(tree, path)| {
        let parts: Vec<&str> = path.split('/').collect();
        let unit = parts.iter().rposition(|part| is_bossd(part))?;
        let mount =
            mounts.lines().find_map(|line| Mount::of(line).filter(|mount| mount.shows(tree)))?;
        let unit_path = parts[..=unit].join("/");
        let inside = Path::new(&unit_path).strip_prefix(mount.root).ok()?;
        Some(Tree {
            unit: Path::new(mount.at).join(inside),
            below: parts[unit + 1..].join("/"),
            is_version_2: tree.is_empty(),
        })
    });
    trees.collect()
}

/// Returns whether this process belongs to a unit of bossd.
pub fn is_in_own_unit() -> bool {
    let groups = fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
    trees(&groups).any(|(_, path)| path.split('/').any(is_bossd))
}

fn is_bossd(part: &str) -> bool {
    let name = part.strip_prefix("bossd").and_then(|part| part.strip_suffix(".service"));
    name.is_some_and(|instance| instance.is_empty() || instance.starts_with('@'))
}

/// The mount of a hierarchy, parsed from a line of mountinfo.
struct Mount<'a> {
    root: &'a str,
    at: &'a str,
    kind: &'a str,
    options: &'a str,
}

impl<'a> Mount<'a> {
    fn of(line: &'a str) -> Option<Self> {
        let (place, what) = line.split_once(" - ")?;
        let mut place = place.split(' ').skip(3);
        let mut what = what.split(' ');
        let (root, at) = (place.next()?, place.next()?);
        Some(Self { root, at, kind: what.next()?, options: what.nth(1)? })
    }

    /// `tree` is the name of the hierarchy in /proc/PID/cgroup.
    fn shows(&self, tree: &str) -> bool {
        let has = |name: &str| self.options.split(',').any(|option| option == name);
        match self.kind {
            "cgroup2" => tree.is_empty(),
            "cgroup" => !tree.is_empty() && tree.split(',').all(has),
            _ => false,
        }
    }
}

/// Returns an error unless the service manager is known to have delegated the unit's groups. The
/// packaged unit says so itself, because systemd is often busy when bossd starts.
fn check_delegation(unit: &str) -> Result<(), String> {
    if std::env::var_os("BOSS_DELEGATE").is_some_and(|said| said == "yes") {
        return Ok(());
    }
    match ask_for_delegation(unit) {
        Some(true) => Ok(()),
        Some(false) => Err(format!("{unit} has no Delegate=yes")),
        None => Err(format!(
            "systemd has not answered whether {unit} has Delegate=yes. If it has, add \
             Environment=BOSS_DELEGATE=yes to it, and restart it"
        )),
    }
}

/// Returns whether the unit has `Delegate=yes`; `None` if the service manager does not say it in
/// time.
fn ask_for_delegation(unit: &str) -> Option<bool> {
    let mut ask = Command::new("systemctl");
    ask.args(["show", "--property=Delegate", "--", unit]);
    // Otherwise it could report its end to the service manager in bossd's name.
    ask.env_remove("NOTIFY_SOCKET");
    let ask = ask.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::null());
    let mut asked = ask.spawn().ok()?;
    let give_up = Instant::now() + PATIENCE;
    while matches!(asked.try_wait(), Ok(None)) && Instant::now() < give_up {
        std::thread::sleep(BETWEEN_LOOKS);
    }
    let _ = asked.kill();
    let said = asked.wait_with_output().map_or_default(|output| output.stdout);
    String::from_utf8_lossy(&said).trim().strip_prefix("Delegate=").map(|value| value == "yes")
}

/// systemd puts its own processes for a delegated unit into this group.
const CONTROL: &str = ".control";
/// The group of bossd itself in version 2.
const DAEMON: &str = "daemon";
const PROCESSES: &str = "cgroup.procs";
/// The kernel permits names of 255 bytes.
const LONGEST: usize = 200;
/// How long the start waits for a busy service manager.
const PATIENCE: Duration = Duration::from_secs(1);
const BETWEEN_LOOKS: Duration = Duration::from_millis(2);

#[cfg(test)]
mod tests {
    use super::*;

    const MOUNTS: &str = "\
24 1 0:22 / /sys rw - sysfs sysfs rw
25 24 0:23 / /sys/fs/cgroup/systemd rw,relatime shared:5 - cgroup cgroup rw,xattr,name=systemd
26 24 0:24 / /sys/fs/cgroup/cpu,cpuacct rw - cgroup cgroup rw,cpu,cpuacct
27 24 0:25 /machine /sys/fs/cgroup/memory rw - cgroup cgroup rw,memory
28 24 0:26 / /sys/fs/cgroup/unified rw - cgroup2 cgroup2 rw,nsdelegate
";

    fn found(groups: &str) -> Vec<(String, String, bool)> {
        let trees = of_own_unit(groups, MOUNTS).into_iter();
        trees.map(|tree| (tree.unit.display().to_string(), tree.below, tree.is_version_2)).collect()
    }

    #[test]
    fn the_groups_of_bossds_unit_are_found_in_every_tree_that_has_them() {
        let unit = "/system.slice/bossd.service";
        let groups = format!(
            "9:memory:/machine{unit}\n8:cpu,cpuacct:{unit}\n7:pids:/\n1:name=systemd:{unit}\n\
             0::{unit}/.control\n"
        );
        let group = |at: &str, below: &str, two| {
            (format!("/sys/fs/cgroup/{at}{unit}"), below.to_owned(), two)
        };
        let wanted = [
            group("memory", "", false),
            group("cpu,cpuacct", "", false),
            group("systemd", "", false),
            group("unified", ".control", true),
        ];
        assert_eq!(found(&groups), wanted);
        let instance = "0::/system.slice/system-bossd.slice/bossd@web.service/daemon\n";
        assert_eq!(found(instance)[0].1, "daemon");
        for other in ["0::/\n", "0::/user.slice/session-1.scope\n", "0::/x/bossd-x.service\n"] {
            assert_eq!(found(other), []);
        }
    }

    #[test]
    fn the_packaged_unit_says_that_it_is_delegated() {
        let unit = include_str!("../../../../packaging/systemd/bossd.service");
        for setting in ["Delegate=yes", "Environment=BOSS_DELEGATE=yes"] {
            assert!(unit.lines().any(|line| line == setting), "{setting}");
        }
    }

    #[test]
    fn a_group_has_the_name_of_its_hook_and_never_that_of_a_unit_or_of_a_file() {
        assert_eq!(name_of("10-address"), "10-address.hook");
        assert_eq!(name_of("x.service"), "x.service.hook");
        assert!(name_of(&"\u{e4}".repeat(127)).len() <= 255);
    }

    #[test]
    fn a_process_is_put_into_the_group_and_found_and_an_empty_group_goes() {
        // Any group works for this test.
        let at = ["/sys/fs/cgroup/unified", "/sys/fs/cgroup"].map(Path::new);
        let Some(at) = at.into_iter().find(|at| at.join("cgroup.subtree_control").exists()) else {
            println!("SKIPPED a_process_is_put_into_the_group: no control groups of version 2");
            return;
        };
        let unit = at.join(format!("boss-test-{}", std::process::id()));
        if let Err(error) = fs::create_dir(&unit) {
            println!("SKIPPED a_process_is_put_into_the_group: {error}");
            return;
        }
        let groups = HookGroups { units: vec![unit.clone()] };
        let mut child = Command::new("sleep").arg("60").spawn().expect("sleep");
        let group = groups.place("10-a", child.id()).expect("placed");
        assert_eq!(group.members(), [child.id().cast_signed()]);
        let directory = group.directories[0].clone();
        child.kill().expect("ours");
        child.wait().expect("ours");
        assert!(directory.exists());
        drop(group);
        assert!(!directory.exists());
        assert!(groups.place("10-a", child.id()).is_none(), "it has ended");
        fs::remove_dir(&unit).expect("nothing is left in it");
    }
}
