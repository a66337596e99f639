//! Lists the children of a subreaper so that no daemon below it is missed.
//!
//! A daemon starts a copy of itself and ends. The copy joins the list only when that end is complete. So a
//! list that names an ended process may be out of date, and is read again.

use std::collections::BTreeSet;

use super::{Process, ProcessTree};

/// Returns the children of `parent` that are `wanted`, and the children of those that are exiting. They
/// were all living when the call began, or have been adopted since. A caller that finds one of them ended
/// has to ask again. Then it misses nothing below them.
///
/// The newest child is the first that `wanted` gets, right after the list was read.
pub(super) fn present_children(
    tree: &ProcessTree,
    parent: i32,
    wanted: impl Fn(&Process) -> bool,
) -> Vec<Process> {
    let (mut found, mut listed) = (Vec::new(), BTreeSet::new());
    for reading in 1.. {
        let (is_first, mut is_outdated) = (reading == 1, false);
        let newer = (!is_first).then(ProcessTree::look);
        let tree = newer.as_ref().unwrap_or(tree);
        let mut ahead = tree.ids_below(parent);
        let mut owners = vec![parent];
        while let Some(pid) = ahead.pop() {
            if !listed.insert(pid) {
                continue;
            }
            let Some(process) = Process::read(pid).filter(|it| owners.contains(&it.parent)) else {
                // Another thread has reaped it.
                is_outdated = true;
                continue;
            };
            if is_first && !process.lives {
                is_outdated = true;
            } else if wanted(&process) {
                found.push(process);
                if process.lives && process.is_exiting {
                    is_outdated |= is_first;
                    owners.push(pid);
                    ahead.extend(tree.ids_below(pid));
                }
            }
        }
        // A reading of all of /proc takes so long that it may always be out of date.
        if !is_outdated || (!is_first && matches!(tree, ProcessTree::All(_))) {
            break;
        }
    }
    found
}
