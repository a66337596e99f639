//! The checks of network interfaces. The network thread tells when the state of an interface changes
//! ([`crate::executor::network`]). The interfaces of `[[address]]` are checked without being named:
//! without its interface, a server cannot have the address.

use std::collections::{BTreeMap, BTreeSet};

use control::model::{Check, VirtualAddress};
use election::Moment;

use crate::clock;
use crate::config::{CheckConfig, CheckKind, Config};
use crate::executor::worker::checks::verdict::CheckVerdict;

#[derive(Debug, Default)]
pub(super) struct Interfaces {
    /// What the network thread has told last, by the name of the interface.
    seen: BTreeMap<String, Result<(), String>>,
    /// The interfaces that `[[address]]` names.
    named: BTreeSet<String>,
    /// The interfaces that the addresses are on.
    used: BTreeSet<String>,
    checks: Vec<InterfaceCheck>,
}

#[derive(Debug)]
struct InterfaceCheck {
    config: CheckConfig,
    interface: String,
    verdict: CheckVerdict,
}

impl Interfaces {
    pub(super) fn set_config(&mut self, config: &Config) {
        self.named = config.addresses.iter().filter_map(|it| it.interface.clone()).collect();
        if config.addresses.iter().all(|it| it.interface.is_some()) {
            self.used.clear();
        }
    }

    /// Sets the interfaces that the addresses are on. Returns whether they have changed.
    pub(super) fn set_addresses(&mut self, addresses: &[VirtualAddress]) -> bool {
        let interfaces = addresses.iter().map(|address| address.interface.clone());
        let used = interfaces.filter(|interface| !interface.is_empty()).collect();
        let is_new = used != self.used;
        self.used = used;
        is_new
    }

    /// Returns the checks of the interfaces of `[[address]]`, except those that are in `given` without
    /// a weight.
    pub(super) fn implied(&self, given: &[CheckConfig]) -> Vec<CheckConfig> {
        CheckConfig::of_interfaces(self.named.union(&self.used), given)
    }

    /// Takes over all checks, with what is known about their interfaces. Returns the new results. An unchanged
    /// check goes on counting its tests.
    pub(super) fn set_checks<'c>(
        &mut self,
        checks: impl Iterator<Item = &'c CheckConfig>,
        now: Moment,
    ) -> Vec<Check> {
        let mut before = std::mem::take(&mut self.checks);
        for config in checks {
            let CheckKind::Interface(interface) = &config.kind else { continue };
            self.checks.push(
                match before.iter().position(|check| check.config.tests_like(config)) {
                    Some(at) => before.swap_remove(at),
                    None => InterfaceCheck {
                        config: config.clone(),
                        interface: interface.clone(),
                        verdict: CheckVerdict::new(config, clock::wall_s()),
                    },
                },
            );
        }
        // The thread tells nothing more about the others.
        self.seen.retain(|name, _| self.checks.iter().any(|check| check.interface == *name));
        self.look(now, |_| true)
    }

    /// Takes the state of an interface. Returns the new results, or `None` if no check is about it.
    pub(super) fn see(
        &mut self,
        now: Moment,
        interface: &str,
        state: Result<(), String>,
    ) -> Option<Vec<Check>> {
        self.seen.insert(interface.to_owned(), state);
        let is_known = self.checks.iter().any(|check| check.interface == interface);
        if !is_known {
            // The thread tells only about the interfaces of checks and addresses.
            self.used.insert(interface.to_owned());
            return None;
        }
        Some(self.look(now, |check| check.interface == interface))
    }

    /// Looks at interfaces again whose state is in doubt. Returns the new results.
    pub(super) fn look_again(&mut self, now: Moment) -> Vec<Check> {
        let is_due = |at: Moment| at.over_when_either(now);
        self.look(now, |check| check.verdict.look_again_at().is_some_and(is_due))
    }

    /// Returns when to look again.
    pub(super) fn wake(&self) -> Option<Moment> {
        let times = self.checks.iter().filter_map(|check| check.verdict.look_again_at());
        times.reduce(Moment::earliest)
    }

    fn look(&mut self, now: Moment, which: impl Fn(&InterfaceCheck) -> bool) -> Vec<Check> {
        let checks = self.checks.iter_mut().filter(|check| which(check));
        let looks = checks.filter_map(|check| {
            let state = self.seen.get(&check.interface)?.clone();
            check.verdict.take_event(state.map(|()| None), now, clock::wall_s())
        });
        looks.collect()
    }
}
