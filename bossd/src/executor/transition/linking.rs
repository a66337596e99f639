//! Links new files next to the copies of the hooks ([`NewFiles`]), while this node acts as boss. During a
//! demote, each new link would call a copy again. This has a thread of its own, so that a run directory that
//! hangs does not fail the check of the hooks.

use std::sync::Arc;

use election::{Moment, Span};

use super::Transitions;
use crate::executor::periodic_check::PeriodicCheck;
use crate::hooks::directory::Hook;
use crate::hooks::kept::new_files::NewFiles;

/// A copy can miss a file that is younger than this when a disk stops.
const EVERY: Span = Span::from_secs(1);

pub(super) struct Linking {
    files: Arc<NewFiles>,
    check: PeriodicCheck<()>,
}

impl Linking {
    /// Returns `None` if no hook has a copy. The promote makes the first links itself.
    pub(super) fn after_promote(now: Moment, hooks: &[Hook]) -> Option<Self> {
        let files = Arc::new(NewFiles::around(hooks)?);
        let mut check = PeriodicCheck::new("links", EVERY);
        check.put_off(now.plus(EVERY));
        Some(Self { files, check })
    }
}

impl Transitions {
    /// Looks for new files around the promoted hooks, if it is time.
    #[allow(clippy::disallowed_methods, reason = "the check is on a thread")]
    pub(crate) fn link_new_files(&self, now: Moment) {
        let Some(Linking { files, check }) = &mut *self.linking.borrow_mut() else { return };
        check.seen();
        if check.is_due(now) && self.acting(now).is_some() {
            let files = Arc::clone(files);
            check.start(now, move || {
                files.link();
                Some(())
            });
        }
    }
}
