//! The end of the fence window of an urgent demote, which the executor tells its stand-in (X5). If the
//! executor dies during that demote, the stand-in has only the rest of the window. The message goes through
//! the pipe between the two, so no disk delays it.

use std::io;
use std::os::fd::AsFd;

use election::{Epoch, Moment};
use nix::fcntl::{FcntlArg, OFlag, fcntl};
use nix::unistd::{read, write};

/// The urgent demote of `epoch` must be over at `end`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::executor) struct FenceEnd {
    pub epoch: Epoch,
    pub end: Moment,
}

/// Makes reads or writes at this end of the pipe fail instead of waiting.
pub(super) fn never_wait(pipe: &impl AsFd) -> io::Result<()> {
    fcntl(pipe, FcntlArg::F_SETFL(OFlag::O_NONBLOCK))?;
    Ok(())
}

impl FenceEnd {
    /// Writes the whole message or nothing. Without it, the stand-in estimates the end.
    pub(super) fn send(self, pipe: &impl AsFd) {
        let numbers = [self.epoch.0, self.end.boot, self.end.raw].map(u64::to_ne_bytes);
        let _ = write(pipe, numbers.as_flattened());
    }

    /// Reads the messages that have arrived, and keeps the `last` one. Returns whether more can come.
    pub(super) fn receive(pipe: &impl AsFd, last: &mut Option<Self>) -> bool {
        let mut numbers = [[0; 8]; 3];
        loop {
            match read(pipe, numbers.as_flattened_mut()) {
                Ok(size) if size == size_of_val(&numbers) => {
                    let [epoch, boot, raw] = numbers.map(u64::from_ne_bytes);
                    *last = Some(Self { epoch: Epoch(epoch), end: Moment { boot, raw } });
                }
                other => return other == Err(nix::Error::EAGAIN),
            }
        }
    }
}
