//! What the executor tells its stand-in (X5). Each message replaces the one before. It goes through the
//! pipe between the two, so no disk delays it.

use std::io;
use std::os::fd::AsFd;

use election::{Epoch, Moment};
use nix::fcntl::{FcntlArg, OFlag, fcntl};
use nix::unistd::{read, write};

/// Without a message, the stand-in estimates the end of the fence window and searches all processes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Told {
    /// The last urgent demote. If the executor dies during it, the stand-in has only the rest of the window.
    pub fence_end: Option<FenceEnd>,
    /// Nothing of an earlier executor is active any more.
    pub has_rested: bool,
    pub activity: Activity,
}

/// What the executor has to give up, even if the run directory has no record of it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(in crate::executor) struct Activity {
    pub as_boss: bool,
    pub in_role: bool,
}

/// The urgent demote of `epoch` must be over at `end`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct FenceEnd {
    pub epoch: Epoch,
    pub end: Moment,
}

/// Makes reads or writes at this end of the pipe fail instead of waiting.
pub(super) fn never_wait(pipe: &impl AsFd) -> io::Result<()> {
    fcntl(pipe, FcntlArg::F_SETFL(OFlag::O_NONBLOCK))?;
    Ok(())
}

impl Told {
    /// Writes the whole message or nothing.
    pub(super) fn send(self, pipe: &impl AsFd) {
        let FenceEnd { epoch, end } = self.fence_end.unwrap_or_default();
        let Activity { as_boss, in_role } = self.activity;
        let flags = [self.has_rested, as_boss, in_role, self.fence_end.is_some()];
        let [has_rested, as_boss, in_role, has_end] = flags.map(u64::from);
        let numbers = [has_rested, as_boss, in_role, has_end, epoch.0, end.boot, end.raw]
            .map(u64::to_ne_bytes);
        let _ = write(pipe, numbers.as_flattened());
    }

    /// Reads the messages that have arrived, and keeps the last one. Returns whether more can come.
    pub(super) fn receive(&mut self, pipe: &impl AsFd) -> bool {
        let mut numbers = [[0; 8]; 7];
        loop {
            match read(pipe, numbers.as_flattened_mut()) {
                Ok(size) if size == size_of_val(&numbers) => {
                    let [has_rested, as_boss, in_role, has_end, epoch, boot, raw] =
                        numbers.map(u64::from_ne_bytes);
                    let end = FenceEnd { epoch: Epoch(epoch), end: Moment { boot, raw } };
                    self.fence_end = (has_end != 0).then_some(end);
                    self.has_rested = has_rested != 0;
                    self.activity = Activity { as_boss: as_boss != 0, in_role: in_role != 0 };
                }
                other => return other == Err(nix::Error::EAGAIN),
            }
        }
    }
}
