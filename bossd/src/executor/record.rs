//! What this node has started since it became the boss, line by line in a file in the run
//! directory: the hooks that the promote calls, the virtual addresses, and the units that follow
//! the boss. If this daemon dies, a clean-up demotes all of it, whatever has changed since. The
//! hook for boss.target writes the units, and checks during the reign add to them. The files are
//! removed when nothing is active.

pub(super) mod demote_times;
pub(super) mod records;
pub(super) mod remembered;
pub(super) mod tasks;

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

use super::network::Placed;

#[derive(Debug, Clone)]
pub(super) struct Record {
    path: PathBuf,
    is_name: fn(&str) -> bool,
}

impl Record {
    /// The units that follow the boss.
    pub(super) fn of_followers(run_directory: &Path) -> Self {
        Self { path: run_directory.join("followers"), is_name: is_unit }
    }

    /// The hooks of the promote, by their paths, because a reload may have changed the directory
    /// since.
    pub(super) fn of_hooks(run_directory: &Path) -> Self {
        Self { path: run_directory.join("promoted"), is_name: |name| name.starts_with('/') }
    }

    /// The virtual addresses, each with its interface.
    pub(super) fn of_addresses(run_directory: &Path) -> Self {
        let is_name = |line: &str| line.parse::<Placed>().is_ok();
        Self { path: run_directory.join("addresses"), is_name }
    }

    /// The last role of this node, after its epoch. A second line has its fence window, before the unit.
    pub(super) fn of_role(run_directory: &Path) -> Self {
        let has_epoch = |line: &str| {
            line.split_once(' ').is_some_and(|(epoch, _)| epoch.parse::<u64>().is_ok())
        };
        Self { path: run_directory.join("role"), is_name: has_epoch }
    }

    /// The hook that runs, for any event.
    pub(super) fn of_running_hook(run_directory: &Path) -> Self {
        Self { path: run_directory.join("hook"), is_name: |_| true }
    }

    /// Returns all entries; `None` if there is no record or it has an invalid line.
    pub(super) fn known(&self) -> Option<Vec<String>> {
        let text = fs::read_to_string(&self.path).ok()?;
        text.lines().map(|line| (self.is_name)(line).then(|| line.to_owned())).collect()
    }

    /// Returns the valid entries; none if there is no record.
    pub(super) fn read(&self) -> Vec<String> {
        let text = fs::read_to_string(&self.path).unwrap_or_default();
        text.lines().filter(|line| (self.is_name)(line)).map(str::to_owned).collect()
    }

    /// Replaces the record. Without fsync: a reboot empties the run directory, and ends hooks and
    /// units anyway.
    pub(super) fn keep(&self, names: &[String]) -> io::Result<()> {
        let temporary = self.path.with_extension("new");
        let text = names.iter().fold(String::new(), |text, name| text + name + "\n");
        let in_words = |error| {
            let path = self.path.display();
            io::Error::other(format!("{path}: {error}: a clean-up could not know what to demote"))
        };
        fs::write(&temporary, text)
            .and_then(|()| fs::rename(&temporary, &self.path))
            .map_err(in_words)
    }

    /// Adds these entries to the record.
    pub(super) fn add(&self, names: &[String]) -> io::Result<()> {
        let _turn = ADDING.lock().unwrap_or_else(PoisonError::into_inner);
        let mut all = self.read();
        let known = all.len();
        all.extend(names.iter().cloned());
        all.sort();
        all.dedup();
        if all.len() == known { Ok(()) } else { self.keep(&all) }
    }

    /// Removes these entries from the record.
    pub(super) fn remove(&self, names: &[String]) -> io::Result<()> {
        let _turn = ADDING.lock().unwrap_or_else(PoisonError::into_inner);
        let Some(mut all) = self.known() else { return Ok(()) };
        all.retain(|name| !names.contains(name));
        self.keep(&all)
    }

    /// Removes the record when nothing is active any more.
    pub(super) fn forget(&self) -> io::Result<()> {
        match fs::remove_file(&self.path) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
            _ => Ok(()),
        }
    }
}

/// A promote and a reload may add addresses at the same time.
static ADDING: Mutex<()> = Mutex::new(());

/// Returns whether a name is safe to pass to systemctl as a unit.
fn is_unit(name: &str) -> bool {
    let is_odd = |char: char| char == '/' || char.is_whitespace();
    name.contains('.') && !name.starts_with('-') && !name.contains(is_odd)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn followers_are_recorded_until_forgotten_and_invalid_names_are_skipped() {
        let home = tempfile::tempdir().expect("a directory");
        let record = Record::of_followers(home.path());
        assert!(record.read().is_empty());
        record.forget().expect("a missing record is not an error");
        let units =
            |names: &[&str]| names.iter().map(|name| (*name).to_owned()).collect::<Vec<_>>();
        record.keep(&units(&["b.service", "-x.service", "a/b.service", ""])).expect("writable");
        assert_eq!(record.read(), ["b.service"]);
        record.add(&units(&["a.timer", "b.service"])).expect("writable");
        assert_eq!(record.read(), ["a.timer", "b.service"]);
        record.remove(&units(&["a.timer", "c.service"])).expect("writable");
        assert_eq!(record.read(), ["b.service"]);
        record.keep(&units(&["c.service"])).expect("writable");
        assert_eq!(record.read(), ["c.service"]);
        record.forget().expect("ours");
        assert!(record.read().is_empty());
    }

    #[test]
    fn addresses_are_recorded_with_their_interfaces() {
        let home = tempfile::tempdir().expect("a directory");
        let record = Record::of_addresses(home.path());
        let lines = ["192.0.2.10/32 eth0", "2001:db8::10/128 eth0", "eth0"].map(str::to_owned);
        record.keep(&lines).expect("writable");
        assert_eq!(record.read(), lines[..2]);
    }

    #[test]
    fn an_empty_record_of_hooks_differs_from_a_missing_one() {
        let home = tempfile::tempdir().expect("a directory");
        let record = Record::of_hooks(home.path());
        assert_eq!(record.known(), None);
        record.keep(&[]).expect("writable");
        assert_eq!(record.known(), Some(Vec::new()));
        let hooks = ["/h/10-a b".to_owned(), "/h/\u{e4}".to_owned()];
        record.keep(&hooks).expect("writable");
        assert_eq!(record.known(), Some(hooks.to_vec()));
        record.keep(&["10-a".to_owned()]).expect("writable");
        assert_eq!(record.known(), None, "of another version");
    }
}
