//! Control groups for each machine, in every hierarchy that systemd may use to track its services.
//! Two machines in one group would each treat the other's processes as their own.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use crate::machine::is_left;

/// A hierarchy of control groups.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Mount {
    /// The directory at which the hierarchy is mounted.
    pub(crate) at: PathBuf,
    /// Version 2: one hierarchy with every controller that no other hierarchy has.
    pub(crate) unified: bool,
    /// The controllers, as in /proc/PID/cgroup.
    controllers: String,
}

/// The groups of one machine. Dropping this removes them.
#[derive(Debug)]
pub(crate) struct Groups {
    paths: Vec<PathBuf>,
}

impl Groups {
    /// Creates the groups below those of this process.
    pub(crate) fn make(name: &str) -> Result<Self, String> {
        let own = fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
        let mountinfo = fs::read_to_string("/proc/self/mountinfo").unwrap_or_default();
        let mut paths = Vec::new();
        for mount in mounts(&mountinfo).iter().filter(|mount| mount.is_of_systemd()) {
            let Some(group) = own.lines().find_map(|line| group_in(line, &mount.controllers))
            else {
                continue;
            };
            let parent = mount.at.join(group.trim_start_matches('/'));
            sweep(&parent);
            let path = parent.join(name);
            fs::create_dir_all(&path).map_err(|error| format!("{}: {error}", path.display()))?;
            paths.push(path);
        }
        if paths.is_empty() {
            return Err("there are no control groups that systemd could use".to_owned());
        }
        Ok(Self { paths })
    }

    /// Returns the shell commands that move the shell into the groups.
    pub(crate) fn enter(&self) -> String {
        let enter = |path: &PathBuf| format!("echo $$ >'{}/cgroup.procs' && ", path.display());
        self.paths.iter().map(enter).collect()
    }
}

impl Drop for Groups {
    fn drop(&mut self) {
        for path in &self.paths {
            // Its processes have been killed, but the last of them may need a moment to end.
            for _ in 0..MOST_TRIES {
                if remove(path) {
                    break;
                }
                std::thread::sleep(BETWEEN_TRIES);
            }
        }
    }
}

/// Removes the groups of killed tests.
pub(crate) fn sweep(parent: &Path) {
    for entry in fs::read_dir(parent).into_iter().flatten().flatten() {
        if entry.file_name().to_str().is_some_and(is_left) {
            remove(&entry.path());
        }
    }
}

/// Removes a group after the groups below it. Returns whether it is gone.
pub(crate) fn remove(path: &Path) -> bool {
    for entry in fs::read_dir(path).into_iter().flatten().flatten() {
        if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
            remove(&entry.path());
        }
    }
    fs::remove_dir(path).is_ok() || !path.exists()
}

/// Returns the mounted hierarchies from /proc/PID/mountinfo.
pub(crate) fn mounts(mountinfo: &str) -> Vec<Mount> {
    mountinfo.lines().filter_map(mounted).collect()
}

fn mounted(line: &str) -> Option<Mount> {
    let (place, kind) = line.split_once(" - ")?;
    let at = PathBuf::from(place.split(' ').nth(4)?);
    let (kind, rest) = kind.split_once(' ')?;
    let options = rest.split_once(' ')?.1;
    let is_one = |option: &&str| {
        option.starts_with("name=")
            || !(option.contains('=') || NO_CONTROLLER.iter().any(|other| other == option))
    };
    let controllers: Vec<_> = options.split(',').filter(is_one).collect();
    match kind {
        "cgroup2" => Some(Mount { at, unified: true, controllers: String::new() }),
        "cgroup" => Some(Mount { at, unified: false, controllers: controllers.join(",") }),
        _ => None,
    }
}

impl Mount {
    /// Returns whether systemd can track its services in it.
    fn is_of_systemd(&self) -> bool {
        self.unified || self.controllers == "name=systemd"
    }

    /// Returns whether it is a hierarchy of version 1 with this controller.
    pub(crate) fn has(&self, controller: &str) -> bool {
        self.controllers.split(',').any(|has| has == controller)
    }
}

/// Returns the group in a line of /proc/PID/cgroup if the line is for these controllers.
pub(crate) fn group_in<'a>(line: &'a str, controllers: &str) -> Option<&'a str> {
    let (_, rest) = line.split_once(':')?;
    let (told, group) = rest.split_once(':')?;
    let is_it = told == controllers || told.split(',').any(|one| one == controllers);
    is_it.then_some(group)
}

/// Words that mountinfo lists among the controllers of a hierarchy.
const NO_CONTROLLER: [&str; 4] = ["rw", "ro", "xattr", "clone_children"];
const MOST_TRIES: u32 = 100;
const BETWEEN_TRIES: Duration = Duration::from_millis(20);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_trees_of_systemd_and_of_a_controller_are_told_from_the_others() {
        let one = |line: &str| mounted(line).expect("a tree of control groups");
        let unified = one("30 25 0:26 / /sys/fs/cgroup rw,nosuid - cgroup2 cgroup2 rw");
        assert_eq!(unified.at, Path::new("/sys/fs/cgroup"));
        assert!(unified.is_of_systemd() && unified.unified && !unified.has("memory"));
        let named =
            one("31 25 0:27 / /a rw - cgroup cgroup rw,xattr,release_agent=/b,name=systemd");
        assert!(named.is_of_systemd() && !named.unified);
        let memory = one("32 25 0:28 / /sys/fs/cgroup/memory rw - cgroup cgroup rw,memory");
        assert!(!memory.is_of_systemd() && memory.has("memory"));
        assert_eq!(mounted("24 1 259:1 / / rw - ext4 /dev/root rw"), None);
        assert_eq!(group_in("0::/user.slice", ""), Some("/user.slice"));
        assert_eq!(group_in("1:name=systemd:/a", "name=systemd"), Some("/a"));
        assert_eq!(group_in("4:memory:/", ""), None);
        assert_eq!(group_in("4:cpu,memory:/b", "memory"), Some("/b"));
    }
}
