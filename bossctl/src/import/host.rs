//! What an import reads on this machine. Only facts about a server that is this machine may come
//! from here, and the report says which ones did.

use std::cmp::Reverse;
use std::net::IpAddr;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use keepalived_conf::files::{Disk, Files};
use nix::ifaddrs::getifaddrs;
use nix::unistd::User;

use crate::instances::host_name;

pub trait Host {
    /// Returns the host name in the form of a member's name: its first label, in lower case.
    fn name(&self) -> String;

    /// Returns the addresses of an interface; none if there is no such interface.
    fn addresses(&self, interface: &str) -> Vec<IpAddr>;

    fn has_user(&self, name: &str) -> bool;

    /// Returns a script or program: the file at this path, or one with its name beside a file that
    /// is imported. `None` if it is missing or it cannot be read.
    fn file(&self, path: &Path) -> Option<HostFile>;
}

/// A script or program.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct HostFile {
    /// Where it was found.
    pub path: PathBuf,
    /// The first 64 KiB. A compiled program has unreadable characters.
    pub text: String,
    /// As chmod(1) shows it.
    pub mode: u32,
    /// The user id of its owner.
    pub owner: u32,
}

/// The machine on which the import runs. It need not be one of the imported servers.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Machine {
    /// One of the servers is this machine, so scripts are where keepalived has them. Otherwise only
    /// copies beside the imported files count.
    pub is_server: bool,
    /// The files that are imported.
    given: Vec<PathBuf>,
}

impl Machine {
    pub fn new(given: Vec<PathBuf>) -> Self {
        Self { is_server: false, given }
    }

    /// Finds the copy of a script beside an imported file: `check.sh`, or a file whose name ends
    /// with it, such as `web-check.sh`. If there are several, the one that begins like the imported
    /// file is meant.
    fn copy(&self, name: &str) -> Option<PathBuf> {
        self.given.iter().find_map(|given| {
            let directory = given.parent()?;
            let exact = directory.join(name);
            if exact.is_file() {
                return Some(exact);
            }
            let own = given.file_name()?.to_str()?;
            let is_current = directory.as_os_str().is_empty();
            let names = Disk.names(if is_current { Path::new(".") } else { directory }).ok()?;
            let copies = names.iter().filter(|copy| is_copy(copy, name));
            let mut copies: Vec<_> = copies.map(|copy| (common(copy, own), copy)).collect();
            copies.sort_by_key(|(common, _)| Reverse(*common));
            match copies[..] {
                [(_, only)] => Some(directory.join(only)),
                [(best, first), (next, _), ..] if best > next => Some(directory.join(first)),
                _ => None,
            }
        })
    }
}

impl Host for Machine {
    fn name(&self) -> String {
        host_name()
    }

    fn addresses(&self, interface: &str) -> Vec<IpAddr> {
        let all = getifaddrs().into_iter().flatten().filter(|it| it.interface_name == interface);
        let addresses = all.filter_map(|found| {
            let address = found.address?;
            let v4 = address.as_sockaddr_in().map(|v4| IpAddr::from(v4.ip()));
            v4.or_else(|| address.as_sockaddr_in6().map(|v6| v6.ip().into()))
        });
        addresses.collect()
    }

    fn has_user(&self, name: &str) -> bool {
        User::from_name(name).is_ok_and(|user| user.is_some())
    }

    fn file(&self, path: &Path) -> Option<HostFile> {
        if self.is_server
            && let Some(file) = read(path)
        {
            return Some(file);
        }
        let copy = self.copy(path.file_name()?.to_str()?)?;
        // Owner and mode of a copy say nothing about the script on the server.
        read(&copy).map(|file| HostFile { mode: USUAL_MODE, owner: 0, ..file })
    }
}

/// Returns whether `copy` is `name` with something before it: `web-check.sh` for `check.sh`.
fn is_copy(copy: &str, name: &str) -> bool {
    copy.strip_suffix(name).is_some_and(|before| before.ends_with(['-', '_', '.', ' ']))
}

/// Returns how many characters at the beginning are the same.
fn common(one: &str, other: &str) -> usize {
    one.chars().zip(other.chars()).take_while(|(one, other)| one == other).count()
}

fn read(path: &Path) -> Option<HostFile> {
    let text = Disk.read(path, LONGEST_SCRIPT).ok()?;
    let meta = path.metadata().ok()?;
    Some(HostFile {
        path: path.to_owned(),
        text: String::from_utf8_lossy(&text).into_owned(),
        mode: meta.mode() & 0o7777,
        owner: meta.uid(),
    })
}

/// Of a script that is longer, only the beginning is read.
const LONGEST_SCRIPT: u64 = 64 * 1024;
const USUAL_MODE: u32 = 0o755;

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn a_copy_of_a_script_is_found_beside_the_file_that_it_belongs_to() {
        let home = tempfile::tempdir().expect("a directory");
        for name in ["01-web.conf", "01-check.sh", "02-check.sh", "recheck.sh", "notify.sh"] {
            fs::write(home.path().join(name), name).expect("ours");
        }
        let found = |given: &str, script: &str| {
            let machine = Machine::new(vec![home.path().join(given)]);
            machine.file(Path::new(script)).map(|file| file.text)
        };
        let text = |name: &str| Some(name.to_owned());
        assert_eq!(found("01-web.conf", "/etc/keepalived/check.sh"), text("01-check.sh"));
        assert_eq!(found("02-db.conf", "/etc/keepalived/check.sh"), text("02-check.sh"));
        assert_eq!(found("01-web.conf", "/usr/local/bin/notify.sh"), text("notify.sh"));
        assert_eq!(found("web.conf", "/etc/keepalived/check.sh"), None, "it could be either");
        assert_eq!(found("01-web.conf", "/etc/keepalived/other.sh"), None);
        assert_eq!(found("01-web.conf", "/"), None);
    }

    #[test]
    fn scripts_in_their_own_place_count_only_if_this_machine_is_a_server() {
        let home = tempfile::tempdir().expect("a directory");
        let script = home.path().join("check.sh");
        fs::write(&script, "exit 0").expect("ours");
        let mut machine = Machine::new(vec!["/nonexistent/keepalived.conf".into()]);
        assert_eq!(machine.file(&script), None);
        machine.is_server = true;
        assert_eq!(machine.file(&script).map(|file| file.path), Some(script));
        assert_eq!(machine.file(home.path()), None, "a directory is no script");
    }

    #[test]
    fn the_loopback_interface_has_its_address_and_root_exists() {
        let machine = Machine::new(Vec::new());
        assert!(machine.addresses("lo").contains(&IpAddr::from([127, 0, 0, 1])));
        assert!(machine.addresses("no-such-if").is_empty());
        assert!(machine.has_user("root") && !machine.has_user("no such user"));
    }
}
