//! Lists the processes of units from the directories of their control groups. This reads no file of
//! another process, so thousands of them hardly delay an urgent demote. After an error, the caller
//! checks each process.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader};
use std::path::{Path, PathBuf};

use nix::errno::Errno;

use super::{is_slice, root_of, trees, unit_of_group};

/// The directory that holds the service manager's groups, in each hierarchy.
#[derive(Debug, Clone)]
pub(super) struct Directories(Vec<PathBuf>);

/// What the groups of some units hold.
#[derive(Debug, Default)]
pub(super) struct Listed {
    pub(super) pids: BTreeSet<i32>,
    /// A group had a process after it was listed. A newer kernel does not list a process that has begun
    /// to end, but counts it until it has closed its files. Only version 2 of the groups tells this.
    pub(super) is_populated: bool,
}

impl Directories {
    /// `of_manager` is the content of /proc/1/cgroup. Returns `None` unless each hierarchy is mounted
    /// below `mounts` as systemd does it, and shows process 1 in its group.
    pub(super) fn find(mounts: &Path, of_manager: &str) -> Option<Self> {
        let find = |(tree, path): (&str, &str)| {
            let names: &[&str] = match tree {
                "" => &["", "unified"],
                _ => &[tree.strip_prefix("name=").unwrap_or(tree)],
            };
            let below = |name: &str, path: &str| mounts.join(name).join(path.trim_matches('/'));
            let name = names.iter().find(|name| has_manager(&below(name, path)))?;
            Some(below(name, root_of(path)))
        };
        let all: Vec<_> = trees(of_manager).map(find).collect::<Option<_>>()?;
        (!all.is_empty()).then_some(Self(all))
    }

    /// Lists the groups of the `wanted` units.
    pub(super) fn list(&self, wanted: &dyn Fn(&str) -> bool) -> io::Result<Listed> {
        let mut listed = Listed::default();
        for root in &self.0 {
            listed.add_slice(root, wanted)?;
            // A hierarchy that was unmounted meanwhile looks empty.
            fs::metadata(root.join(PROCESSES))?;
        }
        Ok(listed)
    }
}

impl Listed {
    fn add_slice(&mut self, slice: &Path, wanted: &dyn Fn(&str) -> bool) -> io::Result<()> {
        for group in groups_in(slice)? {
            let name = group.file_name().unwrap_or_default().to_string_lossy();
            if wanted(unit_of_group(&name)) {
                self.add_group(&group)?;
                self.is_populated |= read(&group.join("cgroup.events"))?.contains("populated 1");
            } else if is_slice(&name) {
                self.add_slice(&group, wanted)?;
            }
        }
        Ok(())
    }

    fn add_group(&mut self, group: &Path) -> io::Result<()> {
        for line in read(&group.join(PROCESSES))?.lines() {
            self.pids.insert(line.parse().map_err(io::Error::other)?);
        }
        groups_in(group)?.iter().try_for_each(|below| self.add_group(below))
    }
}

/// In version 1, this group may hold most processes of the host.
fn has_manager(group: &Path) -> bool {
    let Ok(file) = File::open(group.join(PROCESSES)) else { return false };
    BufReader::new(file).lines().map_while(Result::ok).any(|pid| pid == "1")
}

/// Reads the directory twice: the kernel may skip a group when its neighbour is removed.
fn groups_in(group: &Path) -> io::Result<BTreeSet<PathBuf>> {
    let mut groups = BTreeSet::new();
    let mut list = || {
        for entry in fs::read_dir(group)? {
            let entry = entry?;
            if entry.file_type()?.is_dir() {
                groups.insert(entry.path());
            }
        }
        Ok(())
    };
    list().and_then(|()| list()).or_else(empty_if_harmless)?;
    Ok(groups)
}

fn read(file: &Path) -> io::Result<String> {
    fs::read_to_string(file).or_else(empty_if_harmless)
}

/// Only an empty group can be removed. A group of threads refuses to list processes, and a group above
/// it lists them.
fn empty_if_harmless<T: Default>(error: io::Error) -> io::Result<T> {
    match error.raw_os_error().map(Errno::from_raw) {
        Some(Errno::ENOENT | Errno::ENODEV | Errno::EOPNOTSUPP) => Ok(T::default()),
        _ => Err(error),
    }
}

const PROCESSES: &str = "cgroup.procs";

#[cfg(test)]
mod tests {
    use tempfile::TempDir;

    use super::*;

    /// Creates groups, each with the list of its processes.
    fn mounted(groups: &[(&str, &str)]) -> TempDir {
        let mounts = tempfile::tempdir().expect("a directory");
        for (group, pids) in groups {
            fs::create_dir_all(mounts.path().join(group)).expect("ours");
            fs::write(mounts.path().join(group).join("cgroup.procs"), pids).expect("ours");
        }
        mounts
    }

    fn of(mounts: &TempDir, of_manager: &str, unit: &str) -> Option<Vec<i32>> {
        let directories = Directories::find(mounts.path(), of_manager)?;
        directories.list(&|name| name == unit).ok().map(|listed| Vec::from_iter(listed.pids))
    }

    const FIRST: &str = "0::/init.scope\n";

    #[test]
    fn a_unit_has_the_processes_of_its_group_and_of_those_below() {
        let mounts = mounted(&[
            ("", ""),
            ("init.scope", "1\n"),
            ("system.slice/system-a.slice/a@1.service", "7\n"),
            ("system.slice/system-a.slice/a@1.service/below/deep", "8\n9\n"),
            ("system.slice/_cpu.service", "10\n"),
            ("machine.slice/x.scope/system.slice/cpu.service", "11\n"),
            ("docker/4f1e", "12\n"),
        ]);
        assert_eq!(of(&mounts, FIRST, "a@1.service"), Some(vec![7, 8, 9]));
        assert_eq!(of(&mounts, FIRST, "system-a.slice"), Some(vec![7, 8, 9]));
        assert_eq!(of(&mounts, FIRST, "cpu.service"), Some(vec![10]), "not the container's");
        assert_eq!(of(&mounts, FIRST, "docker"), Some(vec![12]));
        assert_eq!(of(&mounts, FIRST, "gone.service"), Some(Vec::new()));
    }

    #[test]
    fn each_hierarchy_counts_and_must_show_the_service_manager() {
        let mounts = mounted(&[
            ("unified/x.scope", ""),
            ("unified/x.scope/init.scope", "1\n"),
            ("unified/x.scope/a.service", "7\n"),
            ("unified/a.service", "8\n"),
            ("systemd/x.scope", ""),
            ("systemd/x.scope/init.scope", "1\n"),
            ("cpu,cpuacct", "1\n2\n"),
            ("cpu,cpuacct/a.service", "7\n9\n"),
        ]);
        let first = "2:cpu,cpuacct:/\n1:name=systemd:/x.scope/init.scope\n0::/x.scope/init.scope\n";
        assert_eq!(of(&mounts, first, "a.service"), Some(vec![7, 9]));
        for other in ["", "0::/a.service\n", &format!("3:pids:/\n{first}")] {
            assert_eq!(of(&mounts, other, "a.service"), None, "{other}");
        }
    }

    #[test]
    fn there_is_no_answer_if_a_list_cannot_be_read_or_the_hierarchy_is_gone() {
        let mounts = mounted(&[("", "1\n"), ("a.service", "7\n"), ("b.service/cgroup.procs", "")]);
        let directories = Directories::find(mounts.path(), "0::/\n").expect("mounted");
        assert!(directories.list(&|name| name == "a.service").is_ok());
        assert!(directories.list(&|name| name == "b.service").is_err());
        drop(mounts);
        assert!(directories.list(&|name| name == "a.service").is_err());
    }
}
