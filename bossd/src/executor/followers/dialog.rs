//! Talks to systemd without waiting for it: threads give the orders, ask the questions and wait for
//! the answers. For an urgent demote, which may have less time than a busy systemd needs.

use std::collections::BTreeSet;
use std::sync::mpsc::{self, Receiver, TryRecvError};
use std::thread;
use std::time::{Duration, Instant};

use super::systemctl::Systemctl;
use super::units::{Followers, UnitProperties, job_of};

/// The orders to systemd and the questions about the units that follow the boss.
#[derive(Debug)]
pub(super) struct Dialog {
    systemd: Systemctl,
    /// A systemd that needs longer for an answer is busy.
    patience: Duration,
    /// The orders that were not answered yet.
    orders: Vec<StopOrder>,
    /// The orders that have failed. systemd may not have got them.
    failed_orders: Vec<(Vec<String>, How)>,
    /// The units of the last order that comes before all starts.
    first: Vec<String>,
    /// An order has succeeded.
    has_taken: bool,
    /// The units of all orders.
    named: BTreeSet<String>,
    /// The units for which no start is queued: an order to stop them has succeeded, which cancels that.
    /// An order with new units empties this, because a timer or socket among them may have fired since.
    stopped: BTreeSet<String>,
    /// An order was given again after it had failed.
    has_repeated: bool,
    /// When the last order was given.
    ordered: Instant,
    /// The question that was not answered yet, and when it was asked.
    question: Option<(Instant, Receiver<Result<Answer, String>>)>,
    /// When the last question was answered or has failed.
    heard: Option<Instant>,
    /// systemd has answered a question.
    is_there: bool,
    /// How many questions have failed since the last answer.
    failures: u32,
    /// The first error.
    error: Option<String>,
}

/// The call that gives an order.
type How = fn(&Systemctl, &[&str]) -> Result<(), String>;

#[derive(Debug)]
struct StopOrder {
    units: Vec<String>,
    how: How,
    /// The size of `named` when it was given.
    named: usize,
    result: Receiver<Result<(), String>>,
}

/// What systemd says about the units.
#[derive(Debug)]
pub(super) struct Answer {
    /// The units, including those that systemd has added.
    pub(super) followers: Followers,
    pub(super) properties: UnitProperties,
    /// [`Dialog::stopped`] before the question.
    stopped: BTreeSet<String>,
    /// The numbers of the jobs that stop a unit, if a chained unit has a job.
    stop_jobs: Vec<String>,
}

impl Dialog {
    pub(super) fn new(systemd: Systemctl, patience: Duration) -> Self {
        Self {
            systemd,
            patience,
            orders: Vec::new(),
            failed_orders: Vec::new(),
            first: Vec::new(),
            has_taken: false,
            named: BTreeSet::new(),
            stopped: BTreeSet::new(),
            has_repeated: false,
            ordered: Instant::now(),
            question: None,
            heard: None,
            is_there: false,
            failures: 0,
            error: None,
        }
    }

    /// Orders systemd to stop units, on a thread.
    pub(super) fn stop(&mut self, units: Vec<String>) {
        self.order(units, |systemd, units| systemd.stop(&[&["--no-block"], units].concat()));
    }

    /// Orders a busy systemd to stop units before it starts anything, unless it has that order.
    pub(super) fn stop_first(&mut self, units: Vec<String>) {
        if self.systemd.has_socket() && self.first != units {
            self.first.clone_from(&units);
            self.order(units, Systemctl::stop_first);
        }
    }

    fn order(&mut self, units: Vec<String>, how: How) {
        let (systemd, given) = (self.systemd.clone(), units.clone());
        let result =
            on_thread(move || how(&systemd, &given.iter().map(String::as_str).collect::<Vec<_>>()));
        if units.iter().any(|unit| !self.named.contains(unit)) {
            self.named.extend(units.iter().cloned());
            self.stopped.clear();
        }
        self.orders.push(StopOrder { units, how, named: self.named.len(), result });
        self.ordered = Instant::now();
    }

    /// Has systemd kill units, on a thread. The next answer shows the result.
    pub(super) fn kill(&self, units: &[String]) {
        if units.is_empty() {
            return;
        }
        let (systemd, units) = (self.systemd.clone(), units.to_vec());
        drop(on_thread(move || {
            let units: Vec<_> = units.iter().map(String::as_str).collect();
            systemd.order(&[&["kill", "--signal=KILL", "--"], &units[..]].concat())
        }));
    }

    /// Asks about these units, unless a question is open or the last one ended less than `pause`
    /// ago.
    pub(super) fn ask(&mut self, followers: &Followers, pause: Duration) {
        if self.question.is_some() || self.heard.is_some_and(|heard| heard.elapsed() < pause) {
            return;
        }
        let (systemd, mut followers) = (self.systemd.clone(), followers.clone());
        let is_first = !self.is_there;
        let stopped = self.stopped.clone();
        let answer = on_thread(move || {
            let properties = if is_first {
                systemd.ask_first(&mut followers)
            } else {
                systemd.ask(&mut followers, &[])
            };
            let properties = properties?;
            let has_job = |unit: &String| properties.get(unit).and_then(job_of).is_some();
            let stop_jobs =
                if followers.chained().any(has_job) { systemd.stop_jobs() } else { Vec::new() };
            Ok(Answer { followers, properties, stopped, stop_jobs })
        });
        self.question = Some((Instant::now(), answer));
    }

    /// Returns the answer to the open question, if it has come.
    pub(super) fn hear(&mut self) -> Option<Answer> {
        self.see_to_orders();
        let (_, question) = self.question.as_ref()?;
        let answer = result_of(question)?;
        (self.question, self.heard) = (None, Some(Instant::now()));
        match answer {
            Ok(answer) => {
                (self.is_there, self.failures) = (true, 0);
                Some(answer)
            }
            Err(why) => {
                self.failures += 1;
                self.failed(why);
                None
            }
        }
    }

    /// Takes the results of the orders. If systemd is busy, no answer shows what a failed one has
    /// done, so it is given again.
    fn see_to_orders(&mut self) {
        for order in std::mem::take(&mut self.orders) {
            match result_of(&order.result) {
                None => self.orders.push(order),
                Some(Ok(())) => {
                    self.has_taken = true;
                    if order.named == self.named.len() {
                        self.stopped.extend(order.units);
                    }
                }
                Some(Err(why)) => {
                    self.failed(why);
                    self.failed_orders.push((order.units, order.how));
                }
            }
        }
        if self.is_silent() && self.ordered.elapsed() >= BETWEEN_TRIES {
            for (units, how) in std::mem::take(&mut self.failed_orders) {
                self.has_repeated = true;
                self.order(units, how);
            }
        }
    }

    fn failed(&mut self, why: String) {
        self.error = self.error.take().or(Some(why));
    }

    /// Returns whether the job that this answer shows for a unit may be a start.
    pub(super) fn may_start(&self, answer: &Answer, unit: &str) -> bool {
        let is_stopped = answer.stopped.contains(unit)
            && self.stopped.contains(unit)
            && !answer.followers.is_chained(unit);
        let job = answer.properties.get(unit).and_then(job_of);
        !is_stopped && job.is_some_and(|job| !answer.stop_jobs.contains(job))
    }

    /// Returns whether only another order can cancel a start of this unit.
    pub(super) fn needs_order(&self, answer: &Answer, unit: &str) -> bool {
        self.orders.is_empty()
            && (!self.stopped.contains(unit) || answer.followers.is_chained(unit))
    }

    /// Returns whether systemd is busy: it has not answered the open question in time.
    pub(super) fn is_silent(&self) -> bool {
        self.question.as_ref().is_some_and(|(asked, _)| asked.elapsed() >= self.patience)
    }

    /// Returns whether systemd can be expected to carry out its orders.
    pub(super) fn works(&self) -> bool {
        !self.is_silent() && self.failures == 0
    }

    /// Returns whether systemd cannot be asked at all.
    pub(super) fn is_missing(&self) -> bool {
        self.failures >= MOST_FAILURES
    }

    /// Returns whether systemd has its orders, or finds them when it has time.
    pub(super) fn has_orders(&self) -> bool {
        let may_fail_again = self.has_repeated && !self.is_settled();
        self.are_given()
            && self.failed_orders.is_empty()
            && !may_fail_again
            && (self.has_taken || !self.orders.is_empty())
    }

    /// Returns whether the last order was answered, or has waited long enough for that.
    pub(super) fn is_settled(&self) -> bool {
        let has_waited = self.ordered.elapsed() >= self.patience;
        self.are_given() && (has_waited || self.orders.is_empty())
    }

    /// Returns whether each order was answered, or has a process that waits for systemd even after
    /// this one has ended.
    fn are_given(&self) -> bool {
        self.orders.len() <= self.systemd.stops_left()
    }

    /// Returns what systemd has refused or not done.
    pub(super) fn problem(&self) -> Option<String> {
        let late = |what: &str| format!("systemctl {what}: not done in time");
        let order = || (!self.orders.is_empty()).then(|| late("stop"));
        let answer = || self.is_silent().then(|| late("show"));
        self.error.clone().or_else(order).or_else(answer)
    }
}

/// Starts work on a thread, which is left behind if this process ends before it.
pub(super) fn on_thread<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> Receiver<T> {
    let (done, result) = mpsc::channel();
    // Without a thread, the channel is closed, and that is the result.
    let _ = thread::Builder::new().name("systemctl".to_owned()).spawn(move || {
        let _ = done.send(work());
    });
    result
}

/// Returns the result of the work, if it has ended.
pub(super) fn result_of<T>(work: &Receiver<Result<T, String>>) -> Option<Result<T, String>> {
    match work.try_recv() {
        Ok(result) => Some(result),
        Err(TryRecvError::Empty) => None,
        Err(TryRecvError::Disconnected) => Some(Err("systemctl: no thread can be started".into())),
    }
}

/// systemctl itself may have failed for a moment, for example because no process could be started.
const MOST_FAILURES: u32 = 3;
const BETWEEN_TRIES: Duration = Duration::from_millis(20);

#[cfg(test)]
mod tests {
    use super::*;
    use crate::executor::runner::tree::Spared;

    #[test]
    fn an_order_is_given_once_a_process_carries_it() {
        let mut dialog = Dialog::new(Systemctl::new(Spared::default()), Duration::ZERO);
        // Its thread has not started systemctl yet. If this process ended now, the order would be
        // lost.
        let (_thread, result) = mpsc::channel();
        dialog.orders.push(StopOrder { units: Vec::new(), how: Systemctl::stop, named: 0, result });
        assert!(!dialog.is_settled() && !dialog.has_orders());
        dialog.orders.clear();
        assert!(dialog.is_settled());
    }
}
