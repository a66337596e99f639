//! Ends this process if the loop that enforces the permit freezes (PROTOCOL.md 4, "The executor
//! dies"). The first means is a kernel timer ([`lifeline`]), the second the service manager's
//! watchdog, which is pinged only after a full turn of the loop.
//!
//! If the kernel provides no timer, only the watchdog is left. While this node is promoted, its
//! timeout is then so short that the timeout, the kill, the clean-up and urgent hooks fit into D.
//! During an urgent demote it is set to the end of D and not pinged.

mod lifeline;

use election::{Executor, Moment, Span, fence_reserve};
use sd_notify::NotifyState;

use lifeline::{FreezeLimit, Lifeline};

/// Both means, with their current settings.
#[derive(Debug)]
pub struct Watchdog {
    lifeline: Lifeline,
    /// The timeout of the unit; `None` if it has no watchdog.
    unit: Option<Span>,
    set: Setting,
    pinged: Moment,
}

/// The current setting of the service manager's watchdog.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Setting {
    /// The timeout of the unit, because nothing is in effect.
    Long,
    /// A short timeout, because effects are active.
    Short(Span),
    /// It expires at this end of D.
    UrgentDemote(Moment),
}

/// A notification to the service manager.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[must_use]
pub enum WatchdogMessage {
    /// Sets the timeout.
    Set(Span),
    /// A full turn of the loop is complete.
    Ping,
}

impl Watchdog {
    /// Reads the setting that the service manager gave to this process.
    pub fn of_unit(now: Moment) -> Self {
        let unit = sd_notify::watchdog_enabled().and_then(|unit| {
            let us = u64::try_from(unit.as_micros()).ok()?;
            (us > 0).then(|| Span::from_micros(us))
        });
        Self::new(Lifeline::new(), unit, now)
    }

    fn new(lifeline: Lifeline, unit: Option<Span>, now: Moment) -> Self {
        Self { lifeline, unit, set: Setting::Long, pinged: now }
    }

    /// Sets how long the loop may freeze, depending on what is in effect. Called in each turn of
    /// the loop, and before writes that may wait for a disk but are no longer safety-relevant.
    /// `role` is the end of the right to a role that may be active, and its fence window.
    pub fn hold(
        &mut self,
        now: Moment,
        machine: &Executor,
        is_clean_up: bool,
        role: Option<(Moment, Span)>,
    ) {
        let limit = FreezeLimit::of(now, machine, is_clean_up, role);
        self.lifeline.set(now, limit.or_else(|| FreezeLimit::of_role(now, machine, role)));
    }

    /// Returns whether the kernel timer is set.
    #[cfg(test)]
    pub(crate) fn would_kill(&self) -> bool {
        self.lifeline.is_set()
    }

    /// The timeout of the unit, if there is no kernel timer and the watchdog must be shortened.
    fn without_timer(&self) -> Option<Span> {
        self.unit.filter(|_| !self.lifeline.is_there())
    }

    /// Prepares for a promote with a D of `fence`. Called before the marker is written.
    pub fn act(&mut self, now: Moment, fence: Span) -> Option<WatchdogMessage> {
        let short = short(fence).min(self.without_timer()?);
        self.pinged = now;
        self.set = Setting::Short(short);
        Some(WatchdogMessage::Set(short))
    }

    /// Prepares for an urgent demote that must end by `limit`, the end of D. The timeout ends half of
    /// the reserve earlier, because the kill of this process takes part of the reserve.
    pub fn let_go(&mut self, now: Moment, limit: Moment, fence: Span) -> Option<WatchdogMessage> {
        self.without_timer()?;
        let left = limit.left_until_either(now).minus(fence_reserve(fence).part(2)).max(LEAST);
        self.set = Setting::UrgentDemote(now.plus(left));
        Some(WatchdogMessage::Set(left))
    }

    /// Prepares for an escalation that has until `end`. It ends by itself then; this handles one
    /// that does not.
    pub fn escalate(&mut self, now: Moment, end: Moment, fence: Span) -> Option<WatchdogMessage> {
        self.without_timer()?;
        let left = end.left_until_either(now).plus(fence_reserve(fence).part(2)).max(LEAST);
        self.set = Setting::UrgentDemote(now.plus(left));
        Some(WatchdogMessage::Set(left))
    }

    /// Resets the timeout, because nothing is in effect.
    pub fn rest(&mut self, now: Moment) -> Option<WatchdogMessage> {
        let unit = self.unit?;
        if std::mem::replace(&mut self.set, Setting::Long) == Setting::Long {
            return None;
        }
        self.pinged = now;
        Some(WatchdogMessage::Set(unit))
    }

    /// Returns a ping if one is due after a full turn of the loop.
    pub fn turn(&mut self, now: Moment) -> Option<WatchdogMessage> {
        if !self.ping_due()?.over_when_either(now) {
            return None;
        }
        self.pinged = now;
        Some(WatchdogMessage::Ping)
    }

    /// Returns the current setting again, because something has delayed the watchdog or the service
    /// manager may have missed it. The timeout is never extended.
    pub fn anew(&mut self, now: Moment) -> Option<WatchdogMessage> {
        let unit = self.unit?;
        let span = match self.set {
            Setting::Long => unit,
            Setting::Short(short) => short,
            // Never 0, which would disable the watchdog.
            Setting::UrgentDemote(until) => {
                return Some(WatchdogMessage::Set(until.left_until_either(now).max(AT_ONCE)));
            }
        };
        self.pinged = now;
        Some(WatchdogMessage::Set(span))
    }

    /// When the loop must turn next, for the next ping or to show that it is not frozen.
    pub fn due(&self) -> Option<Moment> {
        let (ping, turn) = (self.ping_due(), self.lifeline.turn());
        ping.into_iter().chain(turn).reduce(Moment::earliest)
    }

    fn ping_due(&self) -> Option<Moment> {
        let span = match self.set {
            Setting::Long => self.unit?,
            Setting::Short(short) => short,
            Setting::UrgentDemote(_) => return None,
        };
        Some(self.pinged.plus(span.part(PINGS)))
    }

    /// Returns whether the service manager has a watchdog for this process.
    pub fn is_there(&self) -> bool {
        self.unit.is_some()
    }

    /// Returns whether a freeze is detected early enough for a D of `fence`.
    pub fn covers(&self, fence: Span) -> bool {
        self.lifeline.is_there() || self.unit.is_some() && short(fence) <= fence.part(PARTS)
    }
}

impl WatchdogMessage {
    /// Sends the notification.
    pub fn say(self) {
        super::tell(self.state());
    }

    pub(super) fn state(self) -> NotifyState<'static> {
        match self {
            Self::Set(span) => {
                let us = span.as_nanos() / 1_000;
                NotifyState::WatchdogUsec(u32::try_from(us).unwrap_or(u32::MAX))
            }
            Self::Ping => NotifyState::Watchdog,
        }
    }
}

/// A freeze is detected after one third of D. The rest is for the kill, the clean-up and its hooks.
fn short(fence: Span) -> Span {
    fence.part(PARTS).max(LEAST)
}

const PARTS: u64 = 3;
/// Pings for each timeout, so that one late ping does not count as a freeze.
const PINGS: u64 = 3;
/// On a busy host a process can wait this long for the CPU. A shorter timeout would kill healthy
/// bosses.
const LEAST: Span = Span::from_millis(50);
const AT_ONCE: Span = Span::from_millis(1);

#[cfg(test)]
mod tests {
    use super::*;

    const UNIT: Span = Span::from_secs(10);
    const FENCE: Span = Span::from_millis(800);

    fn at(ms: u64) -> Moment {
        Moment::default().plus(Span::from_millis(ms))
    }

    /// Without a kernel timer.
    fn alone(unit: Option<Span>, now: Moment) -> Watchdog {
        Watchdog::new(Lifeline::none(), unit, now)
    }

    #[test]
    fn with_a_kernel_timer_the_watchdog_keeps_the_timeout_of_the_unit() {
        let mut watchdog = Watchdog::new(Lifeline::new(), Some(UNIT), at(0));
        assert_eq!(watchdog.act(at(100), FENCE), None);
        assert!(watchdog.covers(Span::from_millis(50)));
        assert_eq!(watchdog.turn(at(3_400)), Some(WatchdogMessage::Ping));
        assert_eq!(watchdog.let_go(at(3_500), at(4_300), FENCE), None);
        assert_eq!(watchdog.escalate(at(3_600), at(4_300), FENCE), None);
        assert_eq!(watchdog.rest(at(3_700)), None);
        assert_eq!(watchdog.due(), Some(at(3_400).plus(UNIT.part(3))));
    }

    #[test]
    fn without_a_watchdog_nothing_is_sent() {
        let mut watchdog = alone(None, at(0));
        assert_eq!(watchdog.act(at(0), FENCE), None);
        assert_eq!(watchdog.turn(at(60_000)), None);
        assert_eq!(watchdog.let_go(at(0), at(800), FENCE), None);
        assert_eq!(watchdog.rest(at(0)), None);
        assert_eq!(watchdog.due(), None);
        assert!(!watchdog.covers(FENCE));
    }

    #[test]
    fn the_watchdog_is_pinged_three_times_per_timeout() {
        let mut watchdog = alone(Some(UNIT), at(0));
        assert_eq!(watchdog.turn(at(3_000)), None);
        assert_eq!(watchdog.turn(at(3_400)), Some(WatchdogMessage::Ping));
        assert_eq!(watchdog.turn(at(3_500)), None);
        assert_eq!(watchdog.due(), Some(at(3_400).plus(UNIT.part(3))));
    }

    #[test]
    fn the_watchdog_of_a_boss_leaves_most_of_the_fence_window_to_the_clean_up() {
        let mut watchdog = alone(Some(UNIT), at(0));
        let Some(WatchdogMessage::Set(short)) = watchdog.act(at(100), FENCE) else { panic!("set") };
        assert!(short.times(2) < FENCE, "{short}");
        assert!(watchdog.covers(FENCE));
        assert_eq!(watchdog.turn(at(101)), None);
        let due = at(100).plus(short.part(3));
        assert_eq!(watchdog.due(), Some(due));
        assert_eq!(watchdog.turn(due), Some(WatchdogMessage::Ping));
        assert_eq!(watchdog.rest(at(500)), Some(WatchdogMessage::Set(UNIT)));
        assert_eq!(watchdog.rest(at(501)), None, "said once");
    }

    #[test]
    fn during_an_urgent_demote_the_watchdog_fires_within_the_fence_window() {
        let mut watchdog = alone(Some(UNIT), at(0));
        let _ = watchdog.act(at(0), FENCE);
        let word = watchdog.let_go(at(1_000), at(1_800), FENCE);
        assert_eq!(word, Some(WatchdogMessage::Set(Span::from_millis(775))));
        assert_eq!(watchdog.turn(at(1_700)), None);
        assert_eq!(watchdog.due(), None);
        // The escalation is not cut short, and not left without a limit.
        assert_eq!(watchdog.escalate(at(1_700), at(1_800), FENCE), Some(ms(125)));
        assert_eq!(watchdog.due(), None);
        assert_eq!(watchdog.rest(at(1_710)), Some(WatchdogMessage::Set(UNIT)));
        assert_eq!(watchdog.turn(at(9_000)), Some(WatchdogMessage::Ping));
    }

    #[test]
    fn a_delay_of_the_watchdog_is_followed_by_its_current_setting() {
        let mut watchdog = alone(Some(UNIT), at(0));
        assert_eq!(watchdog.anew(at(3_000)), Some(WatchdogMessage::Set(UNIT)));
        assert_eq!(watchdog.turn(at(3_400)), None, "that was a ping as well");
        let short = watchdog.act(at(4_000), FENCE);
        assert_eq!(watchdog.anew(at(4_050)), short);
        // At once: never later than the remaining time, and never disabled.
        assert_eq!(watchdog.let_go(at(5_000), at(5_800), FENCE), Some(ms(775)));
        assert_eq!(watchdog.anew(at(5_500)), Some(ms(275)));
        assert_eq!(watchdog.anew(at(5_900)), Some(ms(1)));
        assert_eq!(watchdog.due(), None);
        assert_eq!(alone(None, at(0)).anew(at(1)), None);
    }

    fn ms(ms: u64) -> WatchdogMessage {
        WatchdogMessage::Set(Span::from_millis(ms))
    }

    #[test]
    fn a_fence_window_too_short_for_the_watchdog_is_detected() {
        let mut watchdog = alone(Some(UNIT), at(0));
        let fast = Span::from_millis(50);
        assert!(!watchdog.covers(fast));
        assert_eq!(watchdog.act(at(0), fast), Some(WatchdogMessage::Set(LEAST)));
        // The timeout of the unit is never extended.
        let mut watchdog = alone(Some(Span::from_millis(100)), at(0));
        assert_eq!(watchdog.act(at(0), FENCE), Some(WatchdogMessage::Set(Span::from_millis(100))));
    }
}
