//! Notices an executor that stands still without a permit (PROTOCOL.md 4, "The executor freezes"). No timer
//! of the kernel ends it, and there may be no service manager. This node then only votes. If it was elected
//! already, the elector ends, because the cluster would wait for its promote for ever.

use election::{Command, Moment, Phase, Span};
use tracing::{error, info};

use crate::elector::driver::Driver;
use crate::ipc::BETWEEN_ALIVE;
use crate::{journal, sysexits};

/// The executor has stood still for at least four seconds by then.
const SILENCE: Span = BETWEEN_ALIVE.plus(Span::from_secs(5));
/// After a longer pause of this process, messages may wait to be read.
const STOOD_STILL: Span = Span::from_secs(1);

/// When the executor last said that it is alive.
#[derive(Debug, Default)]
pub(crate) struct ExecutorWatch {
    /// `None` until this elector serves.
    heard: Option<Moment>,
    looked: Moment,
}

impl ExecutorWatch {
    pub(crate) fn heard(&mut self, now: Moment) {
        (self.heard, self.looked) = (Some(now), now);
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
        let silence = self.executor_watch.silence(now);
        let is_silent = silence > SILENCE && !self.background.executor_gone;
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
        // By then the timer of the kernel has killed an executor that has read the permit.
        let timing = &self.node.state().timing;
        let is_over = is_silent && silence > SILENCE.plus(timing.lease).plus(timing.fence);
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
}
