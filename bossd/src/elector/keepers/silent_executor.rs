//! Notices an executor that stands still without a permit (PROTOCOL.md 4, "The executor freezes"). No timer
//! of the kernel ends it, and there may be no service manager. This node then only votes. If it was elected
//! already, the elector ends, because the cluster would wait for its promote for ever. It keeps the lease for
//! an executor that has read its permit, whose effects may be active.

use election::{Command, Epoch, Moment, Permit, Phase, Span};
use tracing::{error, info};

use crate::elector::driver::Driver;
use crate::ipc::BETWEEN_ALIVE;
use crate::{journal, sysexits};

/// The executor has stood still for at least four seconds by then.
const SILENCE: Span = BETWEEN_ALIVE.plus(Span::from_secs(5));
/// After a longer pause of this process, messages may wait to be read.
const STOOD_STILL: Span = Span::from_secs(1);

/// What the executor has said about itself.
#[derive(Debug, Default)]
pub(crate) struct ExecutorWatch {
    /// `None` until this elector serves.
    heard: Option<Moment>,
    looked: Moment,
    /// The last permit as it was sent, until the executor has read it.
    unread: Option<Permit>,
}

impl ExecutorWatch {
    pub(crate) fn heard(&mut self, now: Moment) {
        (self.heard, self.looked) = (Some(now), now);
    }

    pub(crate) fn sent(&mut self, permit: Permit) {
        self.unread = Some(permit);
    }

    pub(crate) fn has_read(&mut self, epoch: Epoch) {
        self.unread.take_if(|permit| permit.epoch == epoch);
    }

    /// Returns whether the last permit has had no effect and can have none. The executor would read it
    /// before its extensions, and refuse it as over (X1).
    fn has_missed_permit(&self, now: Moment) -> bool {
        self.unread.is_some_and(|permit| permit.until.plus(permit.fence).over_when_both(now))
    }

    /// Returns for how long this process has run without hearing it.
    fn silence(&mut self, now: Moment) -> Span {
        let pause = std::mem::replace(&mut self.looked, now).elapsed(now);
        let Some(heard) = &mut self.heard else { return Span::ZERO };
        if pause > STOOD_STILL {
            *heard = heard.plus(pause).earliest(now);
        }
        heard.elapsed(now)
    }
}

impl Driver {
    pub(super) fn watch_executor(&mut self, now: Moment) {
        let is_silent =
            self.executor_watch.silence(now) > SILENCE && !self.background.executor_gone;
        if let Some(ready) = self.background.set_executor_silent(is_silent) {
            if is_silent {
                error!(
                    message_id = journal::EXECUTOR_HANGS,
                    "the executor has sent nothing for {SILENCE}: this node cannot become boss"
                );
            } else if !self.background.executor_gone {
                info!("the executor answers again");
            }
            let _ = self.node.handle_command(now, 0, Command::SetReady(ready.is_ok()));
            self.pictured = None;
        }
        let is_over = is_silent && self.executor_watch.has_missed_permit(now);
        if is_over && matches!(self.node.phase(), Phase::Promoting | Phase::Demoting) {
            error!(
                message_id = journal::EXECUTOR_HANGS,
                "the executor has not read its permit: ending, so that another node can take over \
                 (exit 70)"
            );
            self.end = Some(sysexits::SOFTWARE);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(ms: u64) -> Moment {
        Moment::default().plus(Span::from_millis(ms))
    }

    #[test]
    fn a_pause_of_this_process_is_no_silence_of_the_executor() {
        let mut watch = ExecutorWatch::default();
        assert_eq!(watch.silence(at(500)), Span::ZERO, "it has not begun");
        watch.heard(at(1_000));
        assert_eq!(watch.silence(at(1_250)), Span::from_millis(250));
        assert_eq!(watch.silence(at(60_000)), Span::from_millis(250));
        assert_eq!(watch.silence(at(60_100)), Span::from_millis(350));
    }

    #[test]
    fn a_permit_is_missed_if_it_is_unread_a_fence_window_after_its_first_end() {
        let mut watch = ExecutorWatch::default();
        assert!(!watch.has_missed_permit(at(9_000)), "none was sent");
        watch.sent(Permit { epoch: Epoch(7), until: at(400), fence: Span::from_millis(800) });
        watch.has_read(Epoch(6));
        assert!(!watch.has_missed_permit(at(1_199)));
        assert!(watch.has_missed_permit(at(1_201)));
        watch.has_read(Epoch(7));
        assert!(!watch.has_missed_permit(at(9_000)));
    }
}
