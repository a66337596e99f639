//! What this server has for one member that is a store. Another address or name gets a new seat.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use ::store::Expiry;
use ::store::probe::ProbeResult;
use election::{
    Moment, Node, NodeId, Proxy, Span, Standing, StoreAnswer, StoreOrder, StoreRequest, StoreView,
    Version,
};
use tracing::{info, warn};

use super::fitness::Fitness;
use super::probing::Probing;
use super::remote::NO_ADDRESS;
use super::report::LoggedState;
use super::rival::{LastRival, Rival};
use super::setbacks::Setbacks;
use super::signature::SignatureWait;
use super::thread::{Answered, Origin, StoreResult, StoreWork};
use super::trial::{TrialResult, WriteTrial};
use crate::elector::view::store_status::StoreFacts;
use crate::tls::AuthorityId;
use crate::{clock, journal};

#[expect(clippy::struct_excessive_bools, reason = "each is a fact of its own")]
pub(super) struct Seat {
    pub(super) number: u64,
    store: NodeId,
    address: String,
    /// `None` until the store has passed its check, and after it has failed a later one.
    pub(super) proxy: Option<Proxy>,
    pub(super) fitness: Fitness,
    /// Stops the weekly check that runs. Other checks go on, because the store has no vote without them.
    weekly_check: Option<Arc<AtomicBool>>,
    pub(super) trial: WriteTrial,
    probing: Probing,
    /// The last answer showed no record that has a vote.
    pub(super) is_unborn: bool,
    /// The last answer showed no record at all, although the cluster knows one.
    is_missing: bool,
    /// The version in the record of the last answer, if the cluster does not know its incarnation.
    unbound: Option<Version>,
    /// The last answer, if the name of the store was not found. The proxy waits less than a look-up does,
    /// and would blame the store for a silent name server.
    no_address: Option<String>,
    pub(super) rival: LastRival,
    signature: SignatureWait,
    setbacks: Setbacks,
    /// Whether the other servers were connected at the last look.
    were_here: bool,
    /// The id of the latest write of the record.
    last_write: Option<u64>,
    /// A write of the record has failed or was late. The proxy may count on the store again after a mere read,
    /// so a trial has to follow that.
    doubts_writes: bool,
    /// Since when each report has had a trouble, also in seconds since 1970.
    failing_since: Option<(Moment, u64)>,
    /// The end of the credentials in use.
    expiry: Option<Expiry>,
    told: LoggedState,
}

impl Seat {
    pub(super) fn new(number: u64, store: NodeId, address: String) -> Self {
        Self {
            number,
            store,
            address,
            proxy: None,
            fitness: Fitness::new(),
            weekly_check: None,
            trial: WriteTrial::default(),
            probing: Probing::default(),
            is_unborn: false,
            is_missing: false,
            unbound: None,
            no_address: None,
            rival: LastRival::default(),
            signature: SignatureWait::default(),
            setbacks: Setbacks::default(),
            were_here: true,
            last_write: None,
            doubts_writes: false,
            failing_since: None,
            expiry: None,
            told: LoggedState::default(),
        }
    }

    /// Returns the name and the address.
    pub(super) fn member(&self) -> (&NodeId, &str) {
        (&self.store, &self.address)
    }

    /// Returns the request that the proxy wants to send, if it has one.
    pub(super) fn request(&mut self) -> Option<StoreRequest> {
        let request = self.proxy.as_mut()?.request()?;
        self.signature.sent(request.id);
        self.setbacks.sent(clock::now(), request.id);
        self.rival.sent(clock::now(), request.id);
        if matches!(request.order, StoreOrder::Swap { .. }) {
            self.last_write = Some(request.id);
        }
        Some(request)
    }

    /// Returns the check, trial or probe that begins now. `all_are_here` says whether the other servers with a
    /// vote are connected. If not, the weekly check ends, because its races could delay a failover.
    pub(super) fn due_work(
        &mut self,
        now: Moment,
        node: &Node,
        all_are_here: bool,
    ) -> Option<StoreWork> {
        if !std::mem::replace(&mut self.were_here, all_are_here) && all_are_here {
            self.setbacks.other_is_back(now);
        }
        if let Some(stop) = self.weekly_check.take_if(|_| !all_are_here) {
            stop.store(true, Ordering::Relaxed);
        }
        // A good verdict must not follow at once on the bad one of a probe. A trial writes the same object.
        let is_idle = !self.probing.is_running() && !self.trial.is_running();
        if is_idle && self.fitness.begins(now, clock::wall_s(), || all_are_here) {
            self.log_first_check();
            let stop = Arc::default();
            self.weekly_check = self.fitness.is_good().then(|| Arc::clone(&stop));
            return Some(StoreWork::Check { stop });
        }
        if !self.fitness.is_at_rest() {
            return None;
        }
        let is_back = |proxy: &Proxy| proxy.view(now).trouble.is_none();
        if self.doubts_writes && self.proxy.as_ref().is_some_and(is_back) && all_are_here {
            self.doubts_writes = false;
            self.trial.repeat_now();
        }
        if self.trial.begins(now) {
            return Some(StoreWork::TryWrite);
        }
        let is_whole = || all_are_here && node.is_connected(&self.store);
        // N7: a leader writes the record itself.
        let with_record = node.standing() != Standing::Leader;
        self.probing.begins(now, is_whole).then_some(StoreWork::Probe { with_record })
    }

    pub(super) fn handle(&mut self, node: &mut Node, result: StoreResult) {
        let now = clock::now();
        match result {
            StoreResult::Answer(Answered { id, answer, origin, look_up }) => {
                if let Origin::Issued(issuer) = origin {
                    self.signature.answered(id, issuer);
                }
                if let Some(shown) = Rival::shown_by(&answer, origin) {
                    self.rival.answered(now, id, shown);
                }
                self.no_address = match &answer {
                    StoreAnswer::Failed { why } if why.contains(NO_ADDRESS) => Some(why.clone()),
                    _ => None,
                };
                let patience = node.state().timing.store_patience();
                let is_late = self.setbacks.waited(now, id).is_some_and(|it| it > patience);
                let has_failed = is_late || matches!(answer, StoreAnswer::Failed { .. });
                if self.last_write == Some(id) && has_failed {
                    self.doubts_writes = true;
                    self.trial.repeat_soon(now);
                }
                self.setbacks.answered(now, id, &answer, look_up);
                self.look_at(node, &answer);
                if let Some(proxy) = &mut self.proxy {
                    proxy.handle_answer(now, node, id, answer);
                }
            }
            StoreResult::Opened(expiry) => self.expiry = expiry,
            StoreResult::Recalled(verdict) => {
                if verdict.is_some() {
                    self.trial.ask();
                }
                self.fitness.recalled(verdict);
            }
            StoreResult::Tried(result) => {
                if let (TrialResult::CannotRead, Some(proxy)) = (&result, &mut self.proxy) {
                    // Its last read may have left before a reload, with the old keys.
                    proxy.read_within(Span::ZERO, now);
                }
                let result = result.in_time_for(&node.state().timing);
                if matches!(result, TrialResult::MayWrite(_)) {
                    self.probing.ask(now);
                }
                self.trial.ended(now, result);
            }
            StoreResult::Probed(result, verdict) => {
                if let (ProbeResult::Unclear(_), Some(proxy)) = (&result, &mut self.proxy) {
                    // The record may have been deleted.
                    proxy.read_within(Span::ZERO, now);
                }
                if self.probing.ended(now, result) {
                    self.trial.repeat_soon(now);
                }
                if let Some(verdict) = verdict {
                    self.fitness.checked(now, Ok(verdict));
                }
            }
            StoreResult::Checked(result) => {
                self.weekly_check = None;
                match &result {
                    Ok(verdict) if verdict.unfit.is_none() => {
                        info!("{} has passed its check", self.store);
                        self.trial.repeat_later(now);
                        self.probing.ask(now);
                    }
                    Err(why) if self.fitness.is_good() => warn!(
                        message_id = journal::STORE_CHECK_WEAK,
                        "the weekly check has no result, so the store keeps its vote: {why}"
                    ),
                    // The next report logs the reason.
                    Ok(_) | Err(_) => {}
                }
                self.fitness.checked(now, result);
            }
        }
        self.follow_fitness(node);
    }

    /// Forgets what the proxy has read.
    pub(super) fn restart_proxy(&mut self, node: &mut Node) {
        self.end_proxy(node);
        self.follow_fitness(node);
    }

    fn follow_fitness(&mut self, node: &mut Node) {
        if !self.fitness.is_good() {
            self.end_proxy(node);
        } else if self.proxy.is_none() {
            self.proxy = Some(Proxy::new(node, &self.store, crate::elector::seed()));
        }
    }

    /// Returns whether a signature of this authority has yet to be seen. An unfit store has no vote.
    pub(super) fn awaits_signature(&mut self, issuer: AuthorityId) -> bool {
        !self.signature.is_over(issuer) && self.fitness.unfit().is_none()
    }

    /// Logs that a check begins, unless it is a repetition.
    fn log_first_check(&self) {
        if self.fitness.checked_s().is_none() && self.fitness.trouble().is_none() {
            info!("checking {}: it has no vote for this server until that has ended", self.store);
        }
    }

    pub(super) fn explain_lost_lease(&self, lease: Span) {
        if let Some(why) = self.setbacks.during(lease, clock::now()) {
            info!("{} has not extended the lease in time: {why}", self.store);
        }
    }

    /// The node must not count on answers that cannot come any more.
    pub(super) fn end_proxy(&mut self, node: &mut Node) {
        if self.proxy.take().is_some() {
            node.handle_lost(clock::now(), &self.store);
        }
    }

    /// M8: learns whether there is a record with a vote. Its cluster state must not be replaced.
    fn look_at(&mut self, node: &Node, answer: &StoreAnswer) {
        self.is_unborn = match answer {
            StoreAnswer::Missing | StoreAnswer::Strange { tag: Some(_), .. } => true,
            StoreAnswer::Found { record, .. } => {
                !record.state.knows(&self.store, record.incarnation)
            }
            StoreAnswer::Strange { tag: None, .. } | StoreAnswer::Swapped { .. } => false,
            StoreAnswer::Changed | StoreAnswer::Failed { .. } => return,
        };
        let has_lived = || node.state().members.find(&self.store)?.incarnation;
        self.is_missing = matches!(answer, StoreAnswer::Missing) && has_lived().is_some();
        self.unbound = match answer {
            StoreAnswer::Found { record, .. } if has_lived() != Some(record.incarnation) => {
                Some(record.state.version)
            }
            _ => None,
        };
    }

    /// A connection that is kept may still work with such credentials, but a failover can need a new one.
    fn expired(&self) -> Option<&'static str> {
        let is_over = self.expiry.is_some_and(|expiry| expiry.is_over(clock::wall_s()));
        is_over.then_some("the credentials have expired, if the clock of this server is right")
    }

    /// Returns what the status shows. `trouble` is what an operator has to correct first.
    pub(super) fn report(&mut self, now: Moment, trouble: Option<String>) -> StoreFacts {
        let mut view = self.proxy.as_ref().map_or_else(StoreView::default, |proxy| proxy.view(now));
        let unknown = || self.fitness.trouble().map(str::to_owned);
        // A leader that uses the record writes it all the time.
        let refused = self.trial.trouble().or(self.probing.trouble()).or_else(|| self.expired());
        let refused = refused.filter(|_| !view.leads_by_it).map(str::to_owned);
        let cannot_write = refused.is_some();
        let of_proxy = view.trouble.map(|why| self.no_address.clone().unwrap_or(why));
        view.trouble = trouble.or(of_proxy).or(refused).or_else(unknown);
        let unfit = self.fitness.unfit();
        let (checked_s, typical) = (self.fitness.checked_s(), self.fitness.typical());
        let since = |_| self.failing_since.unwrap_or_else(|| (now, clock::wall_s()));
        self.failing_since = view.trouble.as_ref().map(since);
        let mut facts = StoreFacts {
            view,
            took: self.setbacks.latest(),
            longest: self.setbacks.longest(),
            unfit,
            cannot_write,
            is_missing: self.is_missing,
            unbound: self.unbound,
            failing_since_s: self.failing_since.map(|(_, wall_s)| wall_s),
            failing_for: self.failing_since.map(|(at, _)| at.elapsed(now)),
            checked_s,
            check_overdue: self.fitness.overdue(clock::wall_s()).map(str::to_owned),
            typical,
            credentials_end_s: self.expiry.map(|expiry| expiry.until_s()),
            credentials_warning: self.expiry.and_then(|expiry| expiry.warning(clock::wall_s())),
        };
        self.told.tell(now, &self.store, &facts);
        if self.proxy.is_none() && facts.unfit.is_none() && facts.view.trouble.is_none() {
            facts.view.trouble = Some("it is being checked before its first use".to_owned());
        }
        facts
    }
}

#[cfg(test)]
mod tests;
