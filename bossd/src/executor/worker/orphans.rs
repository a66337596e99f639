//! Ends what a program has left running. Its processes have a variable in their environment, also if
//! they have left its process group.

use std::path::Path;

use election::Span;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use super::pause;
use crate::clock;
use crate::executor::environs::Environs;

/// The processes that could not be ended.
#[derive(Debug)]
pub(in crate::executor) struct RemainingOrphans {
    /// They have the variable, and have survived SIGKILL.
    pub(in crate::executor) marked: Vec<i32>,
    /// The kernel does not show their environment.
    pub(super) unknown: Vec<i32>,
}

/// Kills all orphans that have this variable, and what they have started. `find` returns the present
/// orphans.
pub(in crate::executor) async fn end_orphans(
    mark: &str,
    value: &str,
    find: impl AsyncFn() -> Vec<i32>,
) -> RemainingOrphans {
    let mut environs = Environs::new(Path::new("/proc"), mark, Path::new(value));
    let give_up = clock::now().plus(KILL_WITHIN);
    let mut walks = 0;
    loop {
        let found = environs.search(find().await).await;
        let marked = found.having;
        let is_over = walks >= LEAST_WALKS && give_up.over_when_either(clock::now());
        // A process that is just being started has no environment yet.
        if (marked.is_empty() && !found.loading) || is_over {
            return RemainingOrphans { marked, unknown: environs.held().to_vec() };
        }
        for pid in marked {
            // An error means that it has ended.
            let _ = kill(Pid::from_raw(pid), Signal::SIGKILL);
        }
        pause(BETWEEN_WALKS).await;
        walks += 1;
    }
}

/// A killed process ends within this time, unless the kernel holds it.
pub(super) const KILL_WITHIN: Span = Span::from_millis(40);
/// Even without time left: the death of a process makes orphans of its children.
const LEAST_WALKS: u32 = 3;
/// Long enough for a killed process to end.
const BETWEEN_WALKS: Span = Span::from_millis(2);
