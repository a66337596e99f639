//! Finds the unit of a process by the path of its control group, in every hierarchy. This needs no
//! mount points, and works even if the service manager has forgotten an inactive unit. Units of
//! another manager, such as a container's or a user's, are not mistaken for units of the same name
//! on this host. Where the groups are mounted, their [`directories`] tell which processes to check.
#![allow(clippy::disallowed_methods, reason = "nothing here runs on the permit's loop")]

mod directories;

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;
use std::time::{Duration, Instant};

use crate::proc_stat::{ids_in, read_whole};
use directories::Directories;

/// The control groups of this host's service manager.
#[derive(Debug, Clone)]
pub struct ManagerGroups {
    proc: PathBuf,
    /// For each hierarchy, the path below which the manager's groups are.
    roots: Vec<(String, String)>,
    mounts: PathBuf,
    /// The content of /proc/1/cgroup.
    of_manager: String,
    /// Only a search among many processes needs them.
    directories: OnceLock<Option<Directories>>,
}

impl ManagerGroups {
    /// Reads the files of the kernel.
    pub fn here() -> Self {
        Self::at(Path::new("/proc"), Path::new("/sys/fs/cgroup"))
    }

    /// Reads other directories with the same formats.
    pub fn at(proc: &Path, mounts: &Path) -> Self {
        let of_manager = fs::read_to_string(proc.join("1/cgroup")).unwrap_or_default();
        let roots = trees(&of_manager).map(|(tree, path)| (tree.into(), root_of(path).into()));
        let (proc, mounts, roots) = (proc.to_owned(), mounts.to_owned(), roots.collect());
        Self { proc, roots, mounts, of_manager, directories: OnceLock::new() }
    }

    /// Returns the processes of all units whose names are `wanted`, each with its unit. Those that
    /// are ending may be left out, but only if there are others.
    pub fn members(&self, wanted: impl Fn(&str) -> bool) -> Vec<(i32, String)> {
        let among = |pids: Vec<i32>| -> Vec<_> {
            pids.into_iter().filter_map(|pid| Some((pid, self.unit_of(pid, &wanted)?))).collect()
        };
        let (directories, begun) = (self.directories(), Instant::now());
        while let Some(Ok(listed)) = directories.map(|all| all.list(&wanted)) {
            let members = among(Vec::from_iter(listed.pids));
            if !members.is_empty() || !listed.is_populated {
                return members;
            }
            // Only processes that end are left, so this delays no kill.
            if begun.elapsed() >= TO_END {
                break;
            }
            std::thread::sleep(BETWEEN_LOOKS);
        }
        among(ids_in(&self.proc).collect())
    }

    /// Returns those of these processes that are in a unit whose name is `wanted`. Those that are ending may
    /// be left out, but only if there are others.
    pub fn among(&self, pids: &[i32], wanted: impl Fn(&str) -> bool) -> Vec<i32> {
        let directories = (pids.len() > FEW).then(|| self.directories()).flatten();
        let is_member = |pid: &i32| self.unit_of(*pid, &wanted).is_some();
        if let Some(Ok(listed)) = directories.map(|all| all.list(&wanted)) {
            let members = pids.iter().copied().filter(|pid| listed.pids.contains(pid));
            let members: Vec<_> = members.filter(is_member).collect();
            if !members.is_empty() || !listed.is_populated {
                return members;
            }
        }
        pids.iter().copied().filter(is_member).collect()
    }

    fn directories(&self) -> Option<&Directories> {
        self.directories.get_or_init(|| Directories::find(&self.mounts, &self.of_manager)).as_ref()
    }

    fn unit_of(&self, pid: i32, wanted: impl Fn(&str) -> bool) -> Option<String> {
        let groups = read_whole(self.proc.join(format!("{pid}/cgroup"))).ok()?;
        let groups = String::from_utf8_lossy(&groups);
        let paths = trees(&groups).filter_map(|(tree, path)| {
            let root = self.roots.iter().find(|(of, _)| of == tree);
            path.strip_prefix(root.map_or("", |(_, root)| root.as_str()))
        });
        // A service comes before the slices that contain it.
        let names = paths.flat_map(units).filter(|name| wanted(name));
        names.min_by_key(|name| is_slice(name)).map(str::to_owned)
    }
}

/// Returns whether a running process is in the control groups of this process's unit. Hooks and
/// clean-ups have their own groups below it. Without a service manager, the groups must be equal.
pub fn is_where_we_are(pid: i32) -> bool {
    let of = |pid: &str| {
        let groups = fs::read_to_string(format!("/proc/{pid}/cgroup")).ok()?;
        Some(
            trees(&groups)
                .map(|(tree, path)| (tree.to_owned(), unit_path(path).to_owned()))
                .collect(),
        )
    };
    let ours: Option<Vec<(String, String)>> = of("self");
    of(&pid.to_string()).is_some_and(|groups| ours == Some(groups))
}

/// Returns the path up to its last unit. Groups that a unit creates below its own have other names.
fn unit_path(path: &str) -> &str {
    let is_unit = |path: &str| {
        path.strip_suffix(".service").or_else(|| path.strip_suffix(".scope")).is_some()
    };
    let mut ends = path.match_indices('/').map(|(at, _)| at).chain([path.len()]).rev();
    ends.find(|end| is_unit(&path[..*end])).map_or(path, |end| &path[..end])
}

/// Parses /proc/PID/cgroup into the hierarchy and the path of each line.
pub(crate) fn trees(groups: &str) -> impl Iterator<Item = (&str, &str)> {
    groups.lines().filter_map(|line| {
        let mut parts = line.splitn(3, ':');
        let (_number, tree, path) = (parts.next()?, parts.next()?, parts.next()?);
        Some((tree, path))
    })
}

/// Returns the units of a path: the leading slices, and the first part that is not a slice. Any
/// groups below that belong to it, whatever their names.
fn units(path: &str) -> impl Iterator<Item = &str> {
    let mut ended = false;
    path.split('/').filter(|part| !part.is_empty()).map_while(move |part| {
        if ended {
            return None;
        }
        ended = !is_slice(part);
        Some(unit_of_group(part))
    })
}

fn is_slice(group: &str) -> bool {
    group.strip_suffix(".slice").is_some()
}

/// systemd adds an underscore if a name could be mistaken for a file of the kernel.
fn unit_of_group(group: &str) -> &str {
    group.strip_prefix('_').unwrap_or(group)
}

/// Returns the path below which the manager's groups are. `path` is the group of its own process.
fn root_of(path: &str) -> &str {
    path.strip_suffix("/init.scope").unwrap_or(path).trim_end_matches('/')
}

/// A look at this many processes takes about as long as one at the directories.
const FEW: usize = 100;
/// Most processes end much faster.
const TO_END: Duration = Duration::from_millis(10);
const BETWEEN_LOOKS: Duration = Duration::from_millis(1);

#[cfg(test)]
mod tests {
    use super::*;

    /// Creates process 1 and process 7 with these control groups.
    fn has(first: &str, groups: &str, unit: &str) -> bool {
        let home = tempfile::tempdir().expect("a directory");
        for (pid, text) in [("1", first), ("7", groups)] {
            fs::create_dir(home.path().join(pid)).expect("a directory");
            fs::write(home.path().join(pid).join("cgroup"), text).expect("writable");
        }
        let found = ManagerGroups::at(home.path(), home.path()).members(|name| name == unit);
        assert!(found.iter().all(|(pid, name)| *pid == 7 && name == unit), "{found:?}");
        !found.is_empty()
    }

    #[test]
    fn a_unit_is_found_in_either_tree_and_below_its_own_group() {
        let first = "0::/init.scope\n";
        assert!(has(first, "0::/system.slice/a.service\n", "a.service"));
        assert!(has(first, "0::/system.slice/system-a.slice/a@1.service/below\n", "a@1.service"));
        assert!(has(first, "0::/web.slice/a.service\n", "web.slice"));
        assert!(has(first, "0::/system.slice/_cpu.service\n", "cpu.service"));
        let both = "12:pids:/x\n1:name=systemd:/system.slice/a:b.service\n0::/x\n";
        let first = "12:pids:/\n1:name=systemd:/init.scope\n0::/init.scope\n";
        assert!(has(first, both, "a:b.service"));
        assert!(!has(first, both, "a.service"));
        assert!(!has(first, "", "a.service"));
    }

    #[test]
    fn a_unit_of_a_container_or_a_user_is_not_ours_and_ours_may_be_in_a_container() {
        let first = "0::/init.scope\n";
        let contained =
            "0::/machine.slice/systemd-nspawn@x.service/payload/system.slice/a.service\n";
        assert!(!has(first, contained, "a.service"));
        assert!(has(first, contained, "systemd-nspawn@x.service"));
        let user = "0::/user.slice/user-1.slice/user@1.service/app.slice/a.service\n";
        assert!(!has(first, user, "a.service"));
        let first = "0::/machine.slice/x.scope/init.scope\n";
        assert!(has(first, "0::/machine.slice/x.scope/system.slice/a.service\n", "a.service"));
    }

    #[test]
    fn other_processes_are_checked_only_if_the_groups_cannot_list_theirs() {
        let home = tempfile::tempdir().expect("a directory");
        let write = |file: &str, text: &str| {
            let path = home.path().join(file);
            fs::create_dir_all(path.parent().expect("below ours")).expect("a directory");
            fs::write(path, text).expect("writable");
        };
        write("proc/1/cgroup", "0::/init.scope\n");
        write("proc/7/cgroup", "0::/a.service\n");
        write("proc/8/cgroup", "0::/a.service\n");
        write("groups/init.scope/cgroup.procs", "1\n");
        write("groups/cgroup.procs", "");
        let groups = ManagerGroups::at(&home.path().join("proc"), &home.path().join("groups"));
        // Process 9 has ended since it was listed.
        let cases = [("7\n9\n", 1, &[7][..]), ("9\n", 1, &[7, 8]), ("", 1, &[7, 8]), ("", 0, &[])];
        for (listed, populated, wanted) in cases {
            write("groups/a.service/cgroup.events", &format!("populated {populated}\nfrozen 0\n"));
            write("groups/a.service/cgroup.procs", listed);
            let found = groups.members(|name| name == "a.service");
            let mut found: Vec<_> = found.into_iter().map(|(pid, _)| pid).collect();
            found.sort_unstable();
            assert_eq!(found, wanted);
            let is_wanted = |name: &str| name == "a.service";
            assert_eq!(groups.among(&Vec::from_iter(1..999), is_wanted), wanted);
            assert_eq!(groups.among(&[1, 8], is_wanted), [8], "a few are checked one by one");
        }
    }

    #[test]
    fn groups_below_the_group_of_a_unit_belong_to_the_unit() {
        let unit = "/system.slice/bossd.service";
        for below in ["", "/.control", "/daemon", "/10-a.hook", "/x.service.hook"] {
            assert_eq!(unit_path(&format!("{unit}{below}")), unit);
        }
        assert_eq!(unit_path("/a"), "/a");
    }
}
