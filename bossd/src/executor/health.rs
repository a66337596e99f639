//! The health of this server. The worker looks at programs, processes, units and files
//! ([`super::worker`]), and the network thread at interfaces ([`interfaces`]). This file combines
//! their results into one report for the elector, and notices when it changes. Nothing is decided
//! here: the election decides what a failure means.
#![deny(clippy::disallowed_methods)]

mod interfaces;

use std::collections::BTreeMap;

use control::model::{Check, CheckState, VirtualAddress};
use election::{Condition, Health, Moment, Span};
use tracing::{info, warn};

use crate::config::{CheckConfig, Config};
use crate::ipc::HealthReport;
use crate::{clock, journal};
use interfaces::Interfaces;

/// What is wrong with this server, from the least to the worst.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Illness {
    /// No check fails.
    #[default]
    None,
    /// Only checks with a weight fail: others are preferred.
    Weaker,
    /// It cannot become boss.
    Fault,
}

/// The latest result of each check.
#[derive(Debug, Default)]
pub(super) struct ServerHealth {
    /// The checks of the configuration.
    given: Vec<CheckConfig>,
    /// In the order of the configuration, and then those of the interfaces of `[[address]]`.
    checks: Vec<Check>,
    /// When each check without a result fails, by its name.
    due: BTreeMap<String, Moment>,
    interfaces: Interfaces,
    /// The number for the order of preference.
    score: Option<i64>,
    /// The last report that the elector was told.
    told: HealthReport,
}

impl ServerHealth {
    /// Begins without a result. This server cannot be boss until each check has one.
    pub(super) fn new(config: &Config) -> Self {
        let mut health = Self::default();
        health.set_config(config);
        health
    }

    /// Handles a reload: a check that looks at the same thing keeps its result.
    pub(super) fn set_config(&mut self, config: &Config) {
        self.given.clone_from(&config.checks);
        // The worker may start a check anew, with another timeout.
        self.due.clear();
        self.interfaces.set_config(config);
        if config.score_program.is_none() {
            self.score = None;
        }
        self.arrange(clock::now());
    }

    fn arrange(&mut self, now: Moment) {
        let mut known: BTreeMap<_, _> =
            self.checks.drain(..).map(|check| (check.name.clone(), check)).collect();
        let implied = self.interfaces.implied(&self.given);
        let all = || self.given.iter().chain(&implied);
        let checks = all().map(|given| match known.remove(&given.name) {
            Some(check) if check.kind == given.kind.key() => {
                Check { weight: given.weight, ..check }
            }
            _ => without_result(given),
        });
        self.checks = checks.collect();
        for (given, check) in all().zip(&self.checks) {
            if check.state == CheckState::Waiting {
                let due = now.plus(given.timeout).plus(GRACE);
                self.due.entry(check.name.clone()).or_insert(due);
            }
        }
        for result in self.interfaces.set_checks(all(), now) {
            self.set(result);
        }
    }

    /// Sets the result of a check. One that the configuration does not have is ignored: it was
    /// removed by a reload meanwhile.
    pub(super) fn set(&mut self, result: Check) {
        self.due.remove(&result.name);
        let Some(check) = self.checks.iter_mut().find(|check| check.name == result.name) else {
            return;
        };
        let before = check.state;
        // A new worker does not know what the last one has seen.
        let since_s =
            if before == result.state { check.since_s.min(result.since_s) } else { result.since_s };
        *check = Check { weight: check.weight, since_s, ..result };
        if before != check.state {
            log(check, before);
        }
    }

    /// Sets the state of a network interface. The error says what is wrong with it.
    pub(super) fn set_interface(
        &mut self,
        now: Moment,
        interface: &str,
        state: Result<(), String>,
    ) {
        let Some(results) = self.interfaces.see(now, interface, state) else {
            return self.arrange(now);
        };
        for result in results {
            self.set(result);
        }
    }

    /// Sets the virtual addresses, whose interfaces are checked.
    pub(super) fn set_addresses(&mut self, now: Moment, addresses: &[VirtualAddress]) {
        if self.interfaces.set_addresses(addresses) {
            self.arrange(now);
        }
    }

    /// Looks at interfaces again if it is time. A check fails if its first result is overdue: it must not
    /// keep this server from being boss for ever.
    pub(super) fn look_again(&mut self, now: Moment) {
        for result in self.interfaces.look_again(now) {
            self.set(result);
        }
        let is_overdue =
            |check: &&Check| self.due.get(&check.name).is_some_and(|due| due.over_when_either(now));
        let overdue: Vec<_> = self.checks.iter().filter(is_overdue).cloned().collect();
        self.fail(overdue, NO_RESULT);
        // Some of these checks do not exist any more.
        self.due.retain(|_, due| !due.over_when_either(now));
    }

    /// Returns when to look again.
    pub(super) fn wake(&self) -> Option<Moment> {
        self.due.values().copied().chain(self.interfaces.wake()).reduce(Moment::earliest)
    }

    /// No worker has answered for a while. Its results are out of date, so its checks fail.
    pub(super) fn worker_is_silent(&mut self) {
        self.score = None;
        let of_worker = |check: &&Check| check.kind != INTERFACE;
        let results: Vec<_> = self.checks.iter().filter(of_worker).cloned().collect();
        self.fail(results, SILENT);
    }

    fn fail(&mut self, checks: Vec<Check>, why: &str) {
        for check in checks {
            let (state, said) = (CheckState::Failing, Some(why.to_owned()));
            self.set(Check { state, since_s: clock::wall_s(), said, ..check });
        }
    }

    pub(super) fn illness(&self) -> Illness {
        let Health { condition, lost, .. } = judge(&self.checks);
        match condition {
            Condition::Fault => Illness::Fault,
            Condition::Healthy | Condition::Unknown if lost > 0 => Illness::Weaker,
            Condition::Healthy | Condition::Unknown => Illness::None,
        }
    }

    /// Returns what fails, for people.
    pub(super) fn reason(&self) -> String {
        let failing = self.checks.iter().filter(|check| check.state == CheckState::Failing);
        let failing: Vec<_> = failing.map(text).collect();
        if failing.is_empty() { "no check fails".to_owned() } else { failing.join("; ") }
    }

    /// Sets the number that the program of `prefer` has printed, or `None` if it has failed.
    pub(super) fn set_score(&mut self, score: Option<i64>) {
        self.score = score;
    }

    pub(super) fn report(&self) -> HealthReport {
        let health = Health { score: self.score, ..judge(&self.checks) };
        HealthReport { health: health.into(), checks: self.checks.clone() }
    }

    /// Returns the report if it has changed since the last call.
    pub(super) fn news(&mut self) -> Option<HealthReport> {
        let report = self.report();
        if report == self.told {
            return None;
        }
        self.told = report.clone();
        Some(report)
    }
}

fn without_result(given: &CheckConfig) -> Check {
    Check {
        name: given.name.clone(),
        kind: given.kind.key().to_owned(),
        state: CheckState::Waiting,
        weight: given.weight,
        since_s: clock::wall_s(),
        said: None,
    }
}

fn text(check: &Check) -> String {
    let why = check.said.as_deref().unwrap_or("it has given no reason");
    format!("the check {} fails: {why}", check.name)
}

fn log(check: &Check, before: CheckState) {
    match check.state {
        CheckState::Failing => {
            warn!(message_id = journal::CHECK_FAILS, boss_check = check.name, "{}", text(check));
        }
        CheckState::Ok if before == CheckState::Failing => info!(
            message_id = journal::CHECK_SUCCEEDS,
            boss_check = check.name,
            "the check {} succeeds again",
            check.name
        ),
        CheckState::Ok | CheckState::Waiting => {}
    }
}

/// The kind of the checks that the worker does not do.
const INTERFACE: &str = "interface";
const SILENT: &str = "the process that runs the checks has ended";
const NO_RESULT: &str = "it has given no first result";
/// A check that hangs reports that itself. This is how much longer than its timeout it may need: the
/// check of a unit waits twice 10 s for systemd.
const GRACE: Span = Span::from_secs(30);

/// Returns what the election has to know about these results.
fn judge(checks: &[Check]) -> Health {
    let mut health = Health::default();
    for check in checks {
        match (check.weight, check.state) {
            (None, CheckState::Ok) => {}
            (_, CheckState::Waiting) => {
                health.condition = health.condition.max(Condition::Unknown);
            }
            (None, CheckState::Failing) => health.condition = Condition::Fault,
            (Some(weight), CheckState::Ok) => {
                health.weight = health.weight.saturating_add(weight.max(0));
            }
            (Some(weight), CheckState::Failing) => {
                health.weight = health.weight.saturating_add(weight.min(0));
                health.lost = health.lost.saturating_add(weight.unsigned_abs());
            }
        }
    }
    health
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::executor::bench::Bench;

    fn check(name: &str, weight: Option<i16>, state: CheckState) -> Check {
        let (name, kind) = (name.to_owned(), "process".to_owned());
        Check { name, kind, state, weight, since_s: 0, said: None }
    }

    #[test]
    fn a_check_without_a_weight_decides_and_the_others_add_up() {
        use CheckState::{Failing, Ok, Waiting};
        let judged = |checks: &[(Option<i16>, CheckState)]| {
            let checks: Vec<_> =
                checks.iter().map(|(weight, state)| check("a", *weight, *state)).collect();
            let Health { condition, weight, lost, score: _ } = judge(&checks);
            (condition, weight, lost)
        };
        assert_eq!(judged(&[]), (Condition::Healthy, 0, 0));
        assert_eq!(judged(&[(None, Ok), (None, Waiting)]), (Condition::Unknown, 0, 0));
        assert_eq!(judged(&[(None, Failing), (None, Waiting)]), (Condition::Fault, 0, 0));
        let weights = |state| [(Some(-50), state), (Some(20), state)];
        assert_eq!(judged(&weights(Ok)), (Condition::Healthy, 20, 0));
        assert_eq!(judged(&weights(Waiting)), (Condition::Unknown, 0, 0));
        assert_eq!(judged(&[(None, Failing), (Some(-50), Waiting)]), (Condition::Fault, 0, 0));
        assert_eq!(judged(&weights(Failing)), (Condition::Healthy, -50, 70));
    }

    #[test]
    fn a_report_is_news_once() {
        let mut health = ServerHealth::default();
        assert_eq!(health.news(), None, "a server without checks is healthy");
        health.checks = vec![check("a", None, CheckState::Waiting)];
        assert!(health.news().is_some() && health.news().is_none());
        health.set(check("a", Some(7), CheckState::Failing));
        assert_eq!(health.checks[0].weight, None, "that of the configuration");
        let report = health.news().expect("it fails");
        assert_eq!(Health::from(report.health).condition, Condition::Fault);
        health.set(check("b", None, CheckState::Ok));
        assert_eq!(health.news(), None, "there is no such check any more");
    }

    fn of_config(lines: &str) -> ServerHealth {
        let mut bench = Bench::new();
        bench.configure(lines);
        ServerHealth::new(&bench.environment().config)
    }

    /// The name, the state and the beginning of each check.
    fn states(health: &ServerHealth) -> Vec<(&str, CheckState, u64)> {
        health.checks.iter().map(|it| (it.name.as_str(), it.state, it.since_s)).collect()
    }

    #[test]
    fn a_reload_and_a_new_worker_keep_results_and_the_time_since_when() {
        let mut health = of_config("[[check]]\nname = \"a\"\nprocess = \"x\"\n");
        let result = |since_s| Check { since_s, ..check("a", None, CheckState::Ok) };
        health.set(result(7));
        let mut bench = Bench::new();
        bench.configure("[[check]]\nname = \"b\"\nprocess = \"y\"\n");
        bench.configure("[[check]]\nname = \"a\"\nprocess = \"x\"\ninterval = \"5s\"\n");
        health.set_config(&bench.environment().config);
        assert_eq!(states(&health)[1], ("a", CheckState::Ok, 7));
        assert_eq!(health.checks[0].state, CheckState::Waiting);
        health.set(result(9));
        assert_eq!(states(&health)[1], ("a", CheckState::Ok, 7), "nothing has changed");
    }

    #[test]
    fn the_interfaces_of_addresses_are_checked_without_being_named() {
        let mut health = of_config(
            "[[address]]\naddress = \"192.0.2.10\"\ninterface = \"eth0\"\n\
             [[address]]\naddress = \"192.0.2.11\"\n\
             [[check]]\nname = \"inside\"\ninterface = \"eth1\"\nweight = -50\nfall = 2\n",
        );
        let (now, down) = (clock::now(), || Err("it is down".to_owned()));
        let later = now.plus(Span::from_secs(1));
        let condition = |health: &ServerHealth| judge(&health.checks).condition;
        assert_eq!(condition(&health), Condition::Unknown);
        health.set_interface(now, "eth0", Ok(()));
        assert_eq!(condition(&health), Condition::Unknown, "the one with a weight has no result");
        health.set_interface(now, "eth1", Ok(()));
        assert_eq!((condition(&health), health.illness()), (Condition::Healthy, Illness::None));
        health.set_interface(now, "eth1", down());
        assert_eq!((health.illness(), health.wake()), (Illness::None, Some(later)));
        health.look_again(later);
        assert_eq!((health.illness(), health.wake()), (Illness::Weaker, None));
        // The network thread has found the interface for the second address.
        health.set_interface(later, "eth2", down());
        assert_eq!(health.illness(), Illness::Fault);
        let names: Vec<_> = health.checks.iter().map(|check| check.name.as_str()).collect();
        assert_eq!(names, ["inside", "interface eth0", "interface eth2"]);
        assert!(health.reason().contains("the check interface eth2 fails: it is down"));
    }

    const OF_ETH1: &str = "[[check]]\nname = \"link\"\ninterface = \"eth1\"\nrise = 3\nfall = 3\n";

    fn reload(health: &mut ServerHealth, lines: &str) {
        let mut bench = Bench::new();
        bench.configure(lines);
        health.set_config(&bench.environment().config);
    }

    #[test]
    fn a_reload_does_not_cut_short_the_tests_of_an_interface() {
        let mut health = of_config(OF_ETH1);
        health.set_interface(clock::now(), "eth1", Ok(()));
        health.set_interface(clock::now(), "eth1", Err("it is down".to_owned()));
        reload(&mut health, OF_ETH1);
        reload(&mut health, &format!("{OF_ETH1}weight = -50\n"));
        assert_eq!(health.illness(), Illness::None);
    }

    #[test]
    fn a_check_that_returns_does_not_use_an_old_state_of_its_interface() {
        let mut health = of_config(OF_ETH1);
        health.set_interface(clock::now(), "eth1", Err("it is down".to_owned()));
        reload(&mut health, "");
        reload(&mut health, OF_ETH1);
        assert_eq!(health.checks[0].state, CheckState::Waiting);
        health.set_interface(clock::now(), "eth1", Ok(()));
        assert_eq!(health.checks[0].state, CheckState::Ok);
    }

    #[test]
    fn a_check_about_which_nothing_is_heard_fails_in_the_end() {
        let mut health = of_config(
            "[[check]]\nname = \"a\"\nprocess = \"x\"\n\
             [[check]]\nname = \"b\"\nprocess = \"y\"\nweight = -50\n",
        );
        health.set(check("a", None, CheckState::Ok));
        let due = health.wake().expect("b has no result");
        health.look_again(due.minus(Span::from_secs(1)));
        assert_eq!(judge(&health.checks).condition, Condition::Unknown);
        health.look_again(due);
        let Health { condition, lost, .. } = judge(&health.checks);
        assert_eq!((condition, lost, health.wake()), (Condition::Healthy, 50, None));
        assert_eq!(health.reason(), format!("the check b fails: {NO_RESULT}"));
    }

    #[test]
    fn without_an_interface_for_an_address_a_server_cannot_be_boss() {
        let mut health = of_config("[[address]]\naddress = \"192.0.2.10\"\n");
        let now = clock::now();
        health.set_interface(now, "", Err("there is no default route".to_owned()));
        assert_eq!(health.illness(), Illness::Fault);
        let reason = "the check interface of [[address]] fails: there is no default route";
        assert_eq!(health.reason(), reason);
    }

    #[test]
    fn without_a_worker_its_checks_fail_and_those_of_interfaces_do_not() {
        let mut health = of_config(
            "[[check]]\nname = \"a\"\nprocess = \"x\"\n\
             [[check]]\nname = \"b\"\ninterface = \"eth1\"\n",
        );
        health.set_interface(clock::now(), "eth1", Ok(()));
        health.set(check("a", None, CheckState::Ok));
        health.worker_is_silent();
        let failing = health.checks.iter().filter(|check| check.state == CheckState::Failing);
        assert_eq!(failing.map(|check| check.name.as_str()).collect::<Vec<_>>(), ["a"]);
        assert_eq!(health.reason(), format!("the check a fails: {SILENT}"));
        health.set(check("a", None, CheckState::Ok));
        assert_eq!(health.illness(), Illness::None);
    }
}
