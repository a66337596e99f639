//! Notices an executor that stands still without a permit (PROTOCOL.md 4, "The executor freezes"). No timer
//! of the kernel ends it, and there may be no service manager. This node then only votes. If it was elected
//! already, the elector ends, because the cluster would wait for its promote or its demote for ever. It
//! keeps the lease while effects of the executor may be active.

use election::{Command, Epoch, Moment, Permit, Phase, Span};
use tracing::{error, info};

use crate::elector::driver::Driver;
use crate::elector::view::picture::ExecutorLife;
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
    /// The last permit as it was sent, and what has become of it.
    permit: Option<(Permit, Effects)>,
}

#[derive(Debug, Clone, Copy)]
enum Effects {
    NotBegun,
    Possible,
    Ended,
}

impl ExecutorWatch {
    pub(crate) fn heard(&mut self, now: Moment) {
        (self.heard, self.looked) = (Some(now), now);
    }

    pub(crate) fn sent(&mut self, permit: Permit) {
        self.permit = Some((permit, Effects::NotBegun));
    }

    pub(crate) fn has_read(&mut self, epoch: Epoch) {
        self.set(epoch, Effects::Possible);
    }

    pub(crate) fn has_ended(&mut self, epoch: Epoch) {
        self.set(epoch, Effects::Ended);
    }

    fn set(&mut self, epoch: Epoch, news: Effects) {
        if let Some((_, effects)) = self.permit.as_mut().filter(|(it, _)| it.epoch == epoch) {
            *effects = news;
        }
    }

    /// Returns whether effects of the last permit may be active.
    fn may_act(&self) -> bool {
        matches!(self.permit, Some((_, Effects::Possible)))
    }

    /// Returns whether the last permit has no effect, and can have none any more.
    fn is_harmless(&self, now: Moment) -> bool {
        self.permit.is_some_and(|(permit, effects)| match effects {
            // The executor would read it before its extensions, and refuse it as over (X1).
            Effects::NotBegun => permit.until.plus(permit.fence).over_when_both(now),
            Effects::Possible => false,
            Effects::Ended => true,
        })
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
        let life = match (is_silent, self.executor_watch.may_act()) {
            (false, _) => ExecutorLife::Answers,
            (true, false) => ExecutorLife::Silent,
            (true, true) => ExecutorLife::SilentAndActing,
        };
        if let Some(ready) = self.background.set_executor_life(life) {
            if is_silent {
                error!(
                    message_id = journal::EXECUTOR_HANGS,
                    "the executor has sent nothing for {SILENCE}: this node cannot become boss, and gets \
                     no role"
                );
            } else if !self.background.executor_gone {
                info!("the executor answers again");
            }
            let _ = self.node.handle_command(now, 0, Command::SetReady(ready.is_ok()));
            self.node.handle_executor_stalled(now, is_silent);
            self.pictured = None;
        }
        let is_over = is_silent && self.executor_watch.is_harmless(now);
        let leads = matches!(self.node.phase(), Phase::Promoting | Phase::Boss | Phase::Demoting);
        if is_over && leads {
            error!(
                message_id = journal::EXECUTOR_HANGS,
                "the executor stands still, and nothing of it is active: ending, so that another \
                 node can take over (exit 70)"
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
    fn a_permit_is_harmless_if_it_stays_unread_or_its_effects_have_ended() {
        let mut watch = ExecutorWatch::default();
        assert!(!watch.is_harmless(at(9_000)), "none was sent");
        watch.sent(Permit { epoch: Epoch(7), until: at(400), fence: Span::from_millis(800) });
        watch.has_read(Epoch(6));
        assert!(!watch.is_harmless(at(1_199)));
        assert!(watch.is_harmless(at(1_201)) && !watch.may_act());
        watch.has_read(Epoch(7));
        watch.has_ended(Epoch(6));
        assert!(!watch.is_harmless(at(9_000)) && watch.may_act());
        watch.has_ended(Epoch(7));
        assert!(watch.is_harmless(at(9_000)) && !watch.may_act());
    }
}
