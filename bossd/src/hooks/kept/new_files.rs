//! Links the files that appear around the hooks after their promote, such as the pid file of a service that
//! starts slowly. A copy that misses one can succeed while its job still runs, and nothing shows that if a
//! disk hangs by then.

use std::collections::BTreeSet;
use std::fs::DirEntry;
use std::path::PathBuf;

use super::neighbours::{self, Links};
use crate::hooks::directory::Hook;

/// The run directory is in memory, and a directory can get new files without end.
const MOST: usize = 1_024;

/// The links for the hooks of one promote. This keeps no file open.
#[derive(Debug)]
pub(crate) struct NewFiles {
    /// Each hook with its copy.
    hooks: Vec<(PathBuf, PathBuf)>,
    links: Links,
}

impl NewFiles {
    /// Returns `None` if no hook has a copy. This waits for no disk.
    pub(crate) fn around(hooks: &[Hook]) -> Option<Self> {
        let links = hooks.iter().find_map(|hook| hook.kept.as_ref())?.memory.links.clone();
        let paths =
            |hook: &Hook| Some((hook.script().to_owned(), hook.kept.as_ref()?.copy.clone()?));
        let hooks: Vec<_> = hooks.iter().filter_map(paths).collect();
        (!hooks.is_empty()).then_some(Self { hooks, links })
    }

    /// Links each new file, and removes the link when the file is gone. This waits for the disk.
    pub(crate) fn link(&self) {
        let known = self.links.temporary().clone();
        self.links.remove_stale(known);
        let mut seen = BTreeSet::new();
        for (from, to) in self.hooks.iter().flat_map(|(hook, copy)| neighbours::places(hook, copy))
        {
            let has_room = self.links.temporary().len() < MOST;
            if has_room && seen.insert((from.clone(), to)) {
                let made = self.links.show_directory(&from, to, is_no_lock);
                self.links.temporary().extend(made);
            }
        }
    }
}

/// Scripts take locks with mkdir(1) and ln(1), which a link without a target would refuse. A write or
/// flock(1) follows such a link.
fn is_no_lock(entry: &DirEntry) -> bool {
    entry.file_type().is_ok_and(|kind| !kind.is_dir() && !kind.is_symlink())
}
