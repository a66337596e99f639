//! What is known about one virtual address: where it belongs, when it was set and restored, when
//! neighbours have to be told, and which other host answers for it.

use election::{Moment, Span};
use tracing::{info, warn};

use super::frame::Mac;
use crate::config::{AddressConfig, AddressOptions, VirtualIp};
use crate::journal;

#[derive(Debug)]
pub(super) struct BossAddress {
    pub(super) address: VirtualIp,
    /// The interface in the configuration; `None` for the one with this member's own address.
    pub(super) interface: Option<String>,
    pub(super) options: AddressOptions,
    /// The interface that gets the address; `None` if none was found.
    pub(super) place: Option<String>,
    /// bossd has set it since this node became boss.
    pub(super) was_set: bool,
    /// The kernel has removed it, because the interface was switched off.
    pub(super) went_down: bool,
    /// How often another program has removed it since this node became boss.
    pub(super) restored: u32,
    pub(super) pace: Pace,
    /// `None` while the address is not set.
    pub(super) rounds: Option<Rounds>,
    /// The neighbours have to be asked whether one of them has it.
    pub(super) asks: bool,
    pub(super) conflict: Option<Conflict>,
    pub(super) refusal: Option<KernelRefusal>,
}

/// Another host that answers for the address.
#[derive(Clone, Copy, Debug)]
pub(super) struct Conflict {
    pub(super) mac: Mac,
    /// When it was last heard.
    at: Moment,
}

/// Why the kernel has not set or removed an address, and when.
#[derive(Clone, Debug)]
pub(super) struct KernelRefusal {
    pub(super) why: String,
    at: Moment,
}

impl BossAddress {
    /// `address` is one of this section.
    pub(super) fn new(address: VirtualIp, section: &AddressConfig) -> Self {
        Self {
            address,
            interface: section.interface.clone(),
            options: section.options.clone(),
            place: None,
            was_set: false,
            went_down: false,
            restored: 0,
            pace: Pace::default(),
            rounds: None,
            asks: false,
            conflict: None,
            refusal: None,
        }
    }

    /// Handles the beginning of a reign.
    pub(super) fn begin(&mut self) {
        (self.was_set, self.went_down, self.refusal) = (false, false, None);
        (self.restored, self.pace) = (0, Pace::default());
    }

    /// Handles the end of a reign. From now on, another host is right to answer for the address.
    pub(super) fn end(&mut self) {
        (self.rounds, self.asks, self.conflict, self.refusal) = (None, false, None, None);
    }

    /// Returns whether it is time to set the address, after the kernel has refused it.
    pub(super) fn may_try(&self, now: Moment) -> bool {
        self.refusal.as_ref().is_none_or(|refusal| refusal.again().over_when_either(now))
    }

    /// Handles that the address is set on this interface: for the first time, or again.
    pub(super) fn set(&mut self, now: Moment, interface: &str) {
        let (is_again, went_down) = (self.was_set, self.went_down);
        (self.was_set, self.went_down, self.refusal) = (true, false, None);
        self.rounds = Some(Rounds::new(now));
        if !is_again || went_down {
            info!("{} is set on {interface}", self.address);
            return;
        }
        self.restored = self.restored.saturating_add(1);
        self.pace.restored(now);
        // Not each time, because another program may remove it many times a second.
        if self.restored.is_power_of_two() {
            warn!(
                message_id = journal::ADDRESS_RESTORED,
                "another program has removed {} from {interface}: it is set again (restored since \
                 this node became boss: {})",
                self.address,
                self.restored
            );
        }
    }

    /// Returns whether another program has removed it more than once, and not long ago.
    pub(super) fn is_removed_again(&self, now: Moment) -> bool {
        self.restored > 1 && !self.pace.begun.plus(REMEMBERED).over_when_either(now)
    }

    /// Handles the kernel's refusal to set the address.
    pub(super) fn refuse(&mut self, now: Moment, why: String) {
        self.refusal = Some(KernelRefusal::new(now, why));
    }

    /// Handles a host that answers for the address. If there are several, the first one is named.
    pub(super) fn claimed(&mut self, now: Moment, mac: Mac) {
        match &mut self.conflict {
            Some(conflict) if conflict.mac == mac => conflict.at = now,
            Some(_) => {}
            None => {
                self.conflict = Some(Conflict { mac, at: now });
                let ip = self.address.ip;
                warn!(
                    message_id = journal::ADDRESS_CONFLICT,
                    "another host also answers for {ip}: its hardware address is {mac}. Clients \
                     may reach the wrong server until it gives up the address"
                );
            }
        }
    }

    /// Forgets a host that has not answered any more.
    pub(super) fn forget_conflict(&mut self, now: Moment) {
        if self.conflict.take_if(|conflict| conflict.end().over_when_either(now)).is_some() {
            info!("no other host answers for {} any more", self.address.ip);
        }
    }

    /// Returns the times at which something has to be done for the address, even past ones.
    pub(super) fn wakes(&self) -> impl Iterator<Item = Moment> {
        let rounds = self.rounds.as_ref().map(Rounds::due);
        let conflict = self.conflict.as_ref().map(Conflict::end);
        let refusal = self.refusal.as_ref().map(KernelRefusal::again);
        let pace = [self.pace.again(), self.pace.calm()];
        [rounds, conflict, refusal].into_iter().flatten().chain(pace)
    }
}

impl Conflict {
    fn end(&self) -> Moment {
        self.at.plus(CONFLICT_LASTS)
    }
}

impl KernelRefusal {
    pub(super) fn new(now: Moment, why: String) -> Self {
        Self { why, at: now }
    }

    /// Returns when to try again.
    pub(super) fn again(&self) -> Moment {
        self.at.plus(SECOND)
    }
}

/// Limits how often an address is restored, in case another program removes it each time: at once,
/// but at most [`MOST`] times in a second. After such a second only once a second, until one has
/// passed without a removal.
#[derive(Debug, Default)]
pub(super) struct Pace {
    /// The first restore of the present second.
    begun: Moment,
    count: u32,
    is_slow: bool,
}

impl Pace {
    /// Returns whether the address can be restored now.
    pub(super) fn allows(&self, now: Moment) -> bool {
        let most = if self.is_slow { 1 } else { MOST };
        self.count < most || self.again().over_when_either(now)
    }

    /// Returns whether another program removes the address again and again.
    pub(super) fn is_slow(&self, now: Moment) -> bool {
        self.is_slow && !self.calm().over_when_either(now)
    }

    fn again(&self) -> Moment {
        self.begun.plus(SECOND)
    }

    fn calm(&self) -> Moment {
        self.begun.plus(SECOND.times(2))
    }

    fn restored(&mut self, now: Moment) {
        if self.count == 0 || self.again().over_when_either(now) {
            let goes_on = !self.calm().over_when_either(now);
            self.is_slow = goes_on && (self.is_slow || self.count >= MOST);
            (self.begun, self.count) = (now, 0);
        }
        self.count += 1;
    }
}

/// When neighbours are told which host has the address: five times at once, five times after five
/// seconds, and then every minute. A neighbour may miss some of it, for example because a switch
/// has just learned where this host is.
#[derive(Debug)]
pub(super) struct Rounds {
    since: Moment,
    /// How many were sent, or left out because the thread was late.
    sent: u32,
}

impl Rounds {
    pub(super) fn new(now: Moment) -> Self {
        Self { since: now, sent: 0 }
    }

    /// Returns whether neighbours have to be told now, and counts it.
    pub(super) fn take(&mut self, now: Moment) -> bool {
        let is_due = self.due().over_when_either(now);
        while self.due().over_when_either(now) {
            self.sent = self.sent.saturating_add(1);
        }
        is_due
    }

    /// Returns whether only the regular ones are left. With them, the neighbours are asked as well.
    pub(super) fn is_regular(&self) -> bool {
        self.sent > 2 * AT_ONCE
    }

    fn due(&self) -> Moment {
        let after = match self.sent {
            sent @ 0..AT_ONCE => BETWEEN.times(sent.into()),
            sent if sent < 2 * AT_ONCE => LATER.plus(BETWEEN.times((sent - AT_ONCE).into())),
            sent => REGULARLY.times((sent - 2 * AT_ONCE + 1).into()),
        };
        self.since.plus(after)
    }
}

const SECOND: Span = Span::from_secs(1);
/// For how long status tells what to do against removals. If the operator has done it, none follows.
const REMEMBERED: Span = Span::from_secs(24 * 3600);
/// An address is restored this many times in a second.
const MOST: u32 = 20;
const AT_ONCE: u32 = 5;
const BETWEEN: Span = Span::from_millis(20);
const LATER: Span = Span::from_secs(5);
const REGULARLY: Span = Span::from_secs(60);
/// Longer than the time between two questions to the neighbours.
const CONFLICT_LASTS: Span = Span::from_secs(90);

#[cfg(test)]
mod tests {
    use super::*;

    fn at(ms: u64) -> Moment {
        // No clock stands at zero.
        Moment::default().plus(Span::from_secs(1_000)).plus(Span::from_millis(ms))
    }

    #[test]
    fn neighbours_are_told_at_once_again_after_five_seconds_and_then_every_minute() {
        let mut rounds = Rounds::new(at(0));
        let told: Vec<u64> = (0..200_000).filter(|ms| rounds.take(at(*ms))).collect();
        let wanted: [u64; 10] = [0, 20, 40, 60, 80, 5_000, 5_020, 5_040, 5_060, 5_080];
        assert_eq!(told, [&wanted[..], &[60_000, 120_000, 180_000]].concat());
        // After a pause, what was missed is not made up for.
        assert!(rounds.take(at(10_000_000)) && !rounds.take(at(10_000_000)));
    }

    #[test]
    fn an_address_that_is_removed_again_and_again_is_restored_once_a_second() {
        let mut pace = Pace::default();
        let mut restored_until = |from: u64, to: u64| {
            let mut restored = Vec::new();
            for ms in from..to {
                if pace.allows(at(ms)) {
                    pace.restored(at(ms));
                    restored.push(ms);
                }
            }
            (restored, pace.is_slow(at(to)))
        };
        let (first, _) = restored_until(0, 1_000);
        assert_eq!(first, (0..20).collect::<Vec<_>>());
        assert_eq!(restored_until(1_000, 4_000), (vec![1_000, 2_000, 3_000], true));
        // Nothing has removed it for a while.
        let (later, is_slow) = restored_until(9_000, 9_500);
        assert_eq!((later.len(), is_slow), (20, false));
    }
}
