//! A kernel timer that sends SIGKILL to this process if the loop that enforces the permit freezes
//! after the end of the lease. It works without any running thread of this process and without the
//! service manager.

use std::time::Duration;

use election::{Executor, Moment, Span};
use nix::sys::signal::{SigEvent, SigevNotify, Signal};
use nix::sys::time::TimeSpec;
use nix::sys::timer::{Expiration, Timer, TimerSetTimeFlags};
use nix::time::ClockId;
use tracing::warn;

use crate::config::HooksConfig;
use crate::journal;

/// The timer and its setting.
#[derive(Debug)]
pub(super) struct Lifeline {
    /// `None` if the kernel provides no timer.
    timer: Option<Timer>,
    set: Option<FreezeLimit>,
}

/// How long the loop may freeze.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct FreezeLimit {
    /// The time at which this process is killed.
    end: Moment,
    /// The time by which the loop must turn to postpone the kill. `None` if the loop wakes in time
    /// anyway.
    turn: Option<Moment>,
}

impl Lifeline {
    /// Creates a timer that is not set. It uses CLOCK_MONOTONIC, which stops while the host sleeps.
    /// After a wake-up, a healthy process thus gets the chance to demote by itself.
    pub(super) fn new() -> Self {
        let kill = SigevNotify::SigevSignal { signal: Signal::SIGKILL, si_value: 0 };
        let timer = Timer::new(ClockId::CLOCK_MONOTONIC, SigEvent::new(kill));
        let timer = timer.inspect_err(|errno| {
            warn!(
                message_id = journal::SYSTEM_REFUSES,
                "timer_create: {errno}: only the service manager notices if this process freezes \
                 (see ulimit -i)"
            );
        });
        Self { timer: timer.ok(), set: None }
    }

    /// For tests without a timer.
    #[cfg(test)]
    pub(super) fn none() -> Self {
        Self { timer: None, set: None }
    }

    #[cfg(test)]
    pub(super) fn is_set(&self) -> bool {
        self.set.is_some()
    }

    /// Returns whether there is a timer.
    pub(super) fn is_there(&self) -> bool {
        self.timer.is_some()
    }

    /// Sets how long the loop may freeze, after each turn.
    pub(super) fn set(&mut self, now: Moment, limit: Option<FreezeLimit>) {
        let Some(timer) = &mut self.timer else { return };
        if self.set == limit {
            return;
        }
        self.set = limit;
        // Zero would disable the timer. A loop that is already late gets a last chance.
        let left = limit.map_or(Span::ZERO, |limit| limit.end.left_until_either(now).max(LEAST));
        let once = TimeSpec::from_duration(Duration::from_nanos(left.as_nanos()));
        if let Err(errno) = timer.set(Expiration::OneShot(once), TimerSetTimeFlags::empty()) {
            warn!(
                message_id = journal::SYSTEM_REFUSES,
                "timer_settime: {errno}: only the service manager notices if this process freezes"
            );
            self.timer = None;
        }
    }

    /// When the loop must turn next.
    pub(super) fn turn(&self) -> Option<Moment> {
        self.set.filter(|_| self.is_there())?.turn
    }
}

impl FreezeLimit {
    /// The limit for the current state of the permit machine. Returns `None` if nothing is in
    /// effect, or if killing this process would not help.
    ///
    /// A process with a valid lease is never killed, however busy the machine is. The end of the
    /// lease wakes the loop, and only after that can the loop be late. During a demote, each turn
    /// postpones the kill. A clean-up is the purpose of such a kill, so it has until the end of D.
    ///
    /// A role of the boss can have a shorter fence window than its claim (G4). The kill must suit both.
    pub(super) fn of(
        now: Moment,
        machine: &Executor,
        is_clean_up: bool,
        role: Option<(Moment, Span)>,
    ) -> Option<Self> {
        let permit = machine.permit().filter(|_| !machine.is_stuck())?;
        let fence = role.map_or(permit.fence, |(_, fence)| fence.min(permit.fence));
        let slack = HooksConfig::freeze_slack(fence);
        let Some(limit) = machine.emergency_end() else {
            return Some(Self { end: permit.until.plus(slack), turn: None });
        };
        let from = if is_clean_up { now.latest(limit) } else { now };
        Some(Self { end: from.plus(slack), turn: Some(now.plus(slack.part(TURNS))) })
    }

    /// The limit for a node that is not boss and has a role or gives one up. Its right lasts until then,
    /// and has this fence window. After that, each turn postpones the kill, as during a demote. A kill ends
    /// the tasks even after a failed demote.
    pub(super) fn of_role(
        now: Moment,
        machine: &Executor,
        role: Option<(Moment, Span)>,
    ) -> Option<Self> {
        let (until, fence) = role.filter(|_| machine.is_idle() || machine.is_stuck())?;
        let slack = HooksConfig::freeze_slack(fence);
        Some(if until.over_when_either(now) {
            Self { end: now.plus(slack), turn: Some(now.plus(slack.part(TURNS))) }
        } else {
            Self { end: until.plus(slack), turn: Some(until) }
        })
    }
}

/// Turns within the time after which a demoting process counts as frozen.
const TURNS: u64 = 4;
const LEAST: Span = Span::from_millis(1);

#[cfg(test)]
mod tests {
    use std::os::unix::process::ExitStatusExt;
    use std::process::Command;

    use election::{Epoch, Marker, Permit};

    use super::*;
    use crate::clock;

    const FENCE: Span = Span::from_millis(800);
    const GRACEFUL: Span = Span::from_secs(30);

    fn at(ms: u64) -> Moment {
        Moment::default().plus(Span::from_millis(ms))
    }

    fn acting() -> Executor {
        let nothing = Marker::Missing;
        let mut machine = Executor::start(at(0), nothing, None, FENCE, Span::ZERO, GRACEFUL);
        machine.handle_channel_opened();
        assert_eq!(FreezeLimit::of(at(0), &machine, false, None), None, "nothing is in effect");
        let permit = Permit { epoch: Epoch(7), until: at(1_000), fence: FENCE };
        machine.handle_permit(at(600), permit);
        machine.handle_promoted(at(610), true);
        machine
    }

    #[test]
    fn the_freeze_limit_of_a_boss_is_shortly_after_the_end_of_its_lease() {
        let mut machine = acting();
        let slack = HooksConfig::freeze_slack(FENCE);
        let limit = FreezeLimit { end: at(1_000).plus(slack), turn: None };
        assert_eq!(FreezeLimit::of(at(620), &machine, false, None), Some(limit));
        machine.handle_extend(at(700), Epoch(7), at(1_100));
        let limit = FreezeLimit { end: at(1_100).plus(slack), turn: None };
        assert_eq!(FreezeLimit::of(at(700), &machine, false, None), Some(limit));
    }

    #[test]
    fn a_process_that_demotes_must_keep_turning_and_a_clean_up_has_the_whole_window() {
        let mut machine = acting();
        let slack = HooksConfig::freeze_slack(FENCE);
        machine.handle_timeout(at(1_000));
        let turn = Some(at(1_003).plus(slack.part(TURNS)));
        let limit = |end: Moment| Some(FreezeLimit { end: end.plus(slack), turn });
        assert_eq!(FreezeLimit::of(at(1_003), &machine, false, None), limit(at(1_003)));
        assert_eq!(FreezeLimit::of(at(1_003), &machine, true, None), limit(at(1_800)));
        machine.handle_demoted(at(1_010), true);
        assert_eq!(FreezeLimit::of(at(1_010), &machine, false, None), None);
    }

    #[test]
    fn a_role_has_a_freeze_limit_while_nothing_of_the_boss_is_active() {
        let role = Some((at(1_000), FENCE));
        let nothing = Marker::Missing;
        let idle = Executor::start(at(0), nothing, None, FENCE, Span::ZERO, GRACEFUL);
        let slack = HooksConfig::freeze_slack(FENCE);
        let limit =
            |from: Moment, turn| Some(FreezeLimit { end: from.plus(slack), turn: Some(turn) });
        assert_eq!(FreezeLimit::of_role(at(620), &idle, role), limit(at(1_000), at(1_000)));
        let turn = at(1_100).plus(slack.part(TURNS));
        assert_eq!(FreezeLimit::of_role(at(1_100), &idle, role), limit(at(1_100), turn));
        assert_eq!(FreezeLimit::of_role(at(620), &idle, None), None);
        assert_eq!(FreezeLimit::of_role(at(620), &acting(), role), None);
    }

    #[test]
    fn a_frozen_boss_is_killed_in_time_for_the_shorter_of_its_two_fence_windows() {
        let end = |fence| {
            let role = Some((at(1_060), fence));
            FreezeLimit::of(at(620), &acting(), false, role).expect("it acts").end
        };
        assert_eq!(end(Span::from_millis(100)), at(1_025));
        assert_eq!(end(FENCE.times(2)), at(1_200));
    }

    #[test]
    fn a_process_whose_demote_failed_has_no_freeze_limit() {
        let mut machine = acting();
        machine.handle_timeout(at(1_000));
        machine.handle_demoted(at(1_760), false);
        machine.handle_escalated(at(1_760), false);
        assert!(machine.is_stuck());
        assert_eq!(FreezeLimit::of(at(1_770), &machine, false, None), None);
    }

    /// Runs this test again in another process, which stops itself.
    const STANDS_STILL: &str = "BOSS_TEST_STANDS_STILL";
    const LEFT: Span = Span::from_millis(300);

    #[test]
    fn a_process_that_stands_still_is_dead_when_its_time_is_over() {
        let own = "systemd::watchdog::lifeline::tests::\
                   a_process_that_stands_still_is_dead_when_its_time_is_over";
        if std::env::var_os(STANDS_STILL).is_some() {
            let (mut lifeline, now) = (Lifeline::new(), clock::now());
            lifeline.set(now, Some(FreezeLimit { end: now.plus(LEFT), turn: None }));
            // Postponed, as by a turn of the loop.
            lifeline.set(now, Some(FreezeLimit { end: now.plus(LEFT.times(2)), turn: None }));
            nix::sys::signal::raise(Signal::SIGSTOP).expect("this process");
            unreachable!("no process sends SIGCONT");
        }
        let begun = clock::now();
        let mut child = Command::new(std::env::current_exe().expect("this program"))
            .args([own, "--exact", "--nocapture"])
            .env(STANDS_STILL, "1")
            .spawn()
            .expect("this program again");
        let status = child.wait().expect("our child");
        assert_eq!(status.signal(), Some(Signal::SIGKILL as i32), "{status}");
        assert!(begun.elapsed(clock::now()) >= LEFT.times(2));
    }

    #[test]
    fn a_lifeline_without_a_limit_has_no_timer() {
        let (mut lifeline, now) = (Lifeline::new(), clock::now());
        lifeline.set(now, Some(FreezeLimit { end: now.plus(LEFT), turn: Some(now) }));
        assert_eq!(lifeline.turn(), Some(now));
        lifeline.set(now, None);
        assert_eq!(lifeline.turn(), None);
        let timer = lifeline.timer.as_ref().expect("there is one");
        assert!(timer.get().expect("ours").is_none());
    }
}
