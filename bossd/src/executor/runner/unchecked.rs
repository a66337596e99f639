//! Decides whether a demote counts that has run the unchecked copy of a hook, and logs why the disk
//! could not confirm it.

use std::mem;

use tracing::warn;

use super::hook_program::Compared;
use crate::hooks::plan::Call;
use crate::journal;

/// Judges the successes of one call, which may be repeated many times.
#[derive(Debug, Default)]
pub(super) struct UncheckedSuccesses {
    has_told_doubt: bool,
}

impl UncheckedSuccesses {
    /// Returns whether a success counts. `links` is the count from before the start of the copy.
    pub(super) fn counts(&mut self, call: &Call, compared: &Compared, links: u32) -> bool {
        let Some(kept) = &call.hook.kept else { return true };
        let error = match compared {
            Compared::Same => return true,
            // Even in doubt: a disk that is lost for good must not keep this node from letting go.
            Compared::SameButTarget(error) => {
                let link = call.hook.script().display();
                tell_unchecked(call, &format!("the target of {link} could not be read ({error})"));
                return true;
            }
            Compared::Different | Compared::SameButStaleLinks => return false,
            Compared::Unknown(error) => error.as_deref(),
        };
        // Both show a difference without the disk.
        if kept.is_in_doubt() || kept.links() != links {
            if !mem::replace(&mut self.has_told_doubt, true) {
                tell_doubt(call, &cause(call, error));
            }
            return false;
        }
        // Otherwise a disk that hangs would fail the demote.
        tell_unchecked(call, &cause(call, error));
        true
    }
}

/// Describes why there is no comparison.
fn cause(call: &Call, error: Option<&str>) -> String {
    let script = call.hook.script();
    let directory = script.parent().unwrap_or(script).display();
    match error {
        Some(error) => format!("the files around it could not be read ({error})"),
        None => format!("{directory} or the target of a link there could not be read in time"),
    }
}

fn tell_unchecked(call: &Call, cause: &str) {
    let hook = &call.hook.name;
    warn!(
        boss_transition = call.facts.transition,
        message_id = journal::COPY_UNCHECKED,
        boss_hook = hook,
        "the copy of {hook} has demoted, but {cause}: if the hook uses a file there or above, check \
         that its job has ended"
    );
}

fn tell_doubt(call: &Call, cause: &str) {
    let hook = &call.hook.name;
    warn!(
        boss_transition = call.facts.transition,
        message_id = journal::COPY_IN_DOUBT,
        boss_hook = hook,
        "the copy of {hook} may have missed a file, and {cause}: its success does not count, so it \
         is called again while there is time. Check that disk"
    );
}
