//! Renews this node's certificate while a member with the authority is connected (bossd(8),
//! CERTIFICATES). The executor creates the key and installs the files. A failed attempt is repeated
//! after a growing pause.

use authority::{NODE_YEARS, YEAR};
use election::{Moment, Span};
use tracing::{info, warn};

use crate::clock::{self, utc};
use crate::elector::driver::Driver;
use crate::elector::peers::Frame;
use crate::elector::peers::wire::kind;
use crate::elector::view::posture::EXPIRES_SOON_DAYS;
use crate::ipc::{RenewalNews, RenewalOrder, ToExecutor};
use crate::journal;
use crate::state::extensions::to_bytes;
use crate::tls::renewal::RenewalAnswer;
use crate::tls::{CertFacts, days};

/// How often the certificate is checked. One that lives for hours is checked more often.
const EVERY: Span = Span::from_secs(60 * 60);
/// The checks in the life of a certificate. A third of its life is left for the renewal.
const CHECKS: u64 = 24;
/// The time until a check at the start, and after a member with the authority has connected.
const SOON: Span = Span::from_secs(2);
/// How long a step may take.
const PATIENCE: Span = Span::from_secs(30);
/// The pause after the first failure. It doubles with each further one.
const FIRST_PAUSE: Span = Span::from_secs(10);
/// A single failure may have a cause that is over soon, such as a restart.
const FAILURES_TOLD: u32 = 2;

pub(crate) struct RenewalKeeper {
    step: RenewalStage,
    /// When the next check is due, or when the present step has taken too long.
    due: Moment,
    /// The number of attempts in a row that have failed, and why the last one did.
    failures: u32,
    why: Option<String>,
    /// Another check was asked for during the present step.
    is_hurried: bool,
    /// Differs between the members, so that not all of them ask at once.
    seed: u64,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum RenewalStage {
    Waiting,
    /// The executor creates a key.
    Requesting,
    /// This member has the request.
    Asked(String),
    /// The executor installs the certificate.
    Installing,
}

impl RenewalKeeper {
    pub(crate) fn new(now: Moment, seed: u64) -> Self {
        let (step, failures, why) = (RenewalStage::Waiting, 0, None);
        let mut new = Self { step, due: now, failures, why, is_hurried: false, seed };
        new.due = now.plus(new.spread(SOON));
        new
    }

    /// Returns between a half and the whole of a time, always the same part.
    fn spread(&self, span: Span) -> Span {
        const PARTS: u64 = 1024;
        span.part(2).plus(span.part(2 * PARTS).times(self.seed % PARTS))
    }

    /// Checks the certificate soon, unless an attempt has failed. During a step, the check follows
    /// after its success.
    pub(super) fn hurry(&mut self, now: Moment) {
        self.is_hurried = self.step != RenewalStage::Waiting;
        if self.failures == 0 {
            self.check_soon(now);
        }
    }

    /// Checks the certificate soon, also after a failure. A reload may mean that an operator has
    /// removed the cause.
    pub(in crate::elector) fn check_soon(&mut self, now: Moment) {
        if self.step == RenewalStage::Waiting {
            self.due = self.due.earliest(now.plus(self.spread(SOON)));
        }
    }

    fn check_later(&mut self, now: Moment, between: Span) {
        (self.step, self.due) = (RenewalStage::Waiting, now.plus(self.spread(between)));
    }

    fn begin(&mut self, now: Moment, step: RenewalStage) {
        (self.step, self.due) = (step, now.plus(PATIENCE));
    }

    /// Returns the pause until the next attempt, and whether the reason is new.
    fn fail(&mut self, now: Moment, why: &str, between: Span) -> (Span, bool) {
        let pause = FIRST_PAUSE.times(1 << self.failures.min(16)).min(between.max(FIRST_PAUSE));
        self.failures = self.failures.saturating_add(1);
        self.check_later(now, pause);
        let is_new = self.why.as_deref() != Some(why);
        self.why = Some(why.to_owned());
        (pause, is_new)
    }

    /// The answer of a lost member does not come. Members reconnect while the authority is replaced,
    /// so this is no failure.
    pub(super) fn lost(&mut self, now: Moment, member: &str) {
        if self.step == RenewalStage::Asked(member.to_owned()) {
            self.check_later(now, SOON);
        }
    }

    fn succeed(&mut self, now: Moment, between: Span) {
        (self.failures, self.why) = (0, None);
        let is_hurried = std::mem::take(&mut self.is_hurried);
        self.check_later(now, if is_hurried { SOON } else { between });
    }
}

/// Returns whether less than a third of the certificate's life is left. A renewed one keeps its beginning, so
/// no more than the usual life counts.
fn is_old(facts: &CertFacts, now_s: i64) -> bool {
    let life = facts.not_after.saturating_sub(facts.not_before);
    facts.not_after.saturating_sub(now_s) < life.min((NODE_YEARS * YEAR).cast_signed()) / 3
}

/// Returns the time between two checks.
fn between_checks(facts: &CertFacts) -> Span {
    let life = facts.not_after.saturating_sub(facts.not_before);
    Span::from_secs(u64::try_from(life).unwrap_or(0) / CHECKS).min(EVERY).max(SOON)
}

fn wall_s() -> i64 {
    i64::try_from(clock::wall_s()).unwrap_or(i64::MAX)
}

impl Driver {
    /// Begins a renewal that is due, and ends a step that takes too long.
    pub(crate) fn renew_certificate(&mut self, now: Moment) {
        if !self.renewal.due.over_when_either(now) || self.background.config().node.shadow {
            return;
        }
        let why = match &self.renewal.step {
            RenewalStage::Waiting => return self.check_certificate(now),
            RenewalStage::Requesting | RenewalStage::Installing => {
                format!("the disk with the certificate files has not answered for {PATIENCE}")
            }
            RenewalStage::Asked(member) => format!("{member} has not answered for {PATIENCE}"),
        };
        self.renewal_failed(now, &why);
    }

    fn check_certificate(&mut self, now: Moment) {
        let Some(facts) = self.background.certificate() else {
            return self.renewal.check_later(now, EVERY);
        };
        let me = self.background.me().as_str();
        let is_needed = is_old(facts, wall_s()) || self.authorities.asks(me, facts);
        let has_signer = self.authorities.signer(me, self.renewal.failures).is_some();
        let between = between_checks(facts);
        if !is_needed {
            // After failures, an operator may have renewed it, or the last step took too long.
            self.renewal.succeed(now, between);
            self.report_renewal();
        } else if has_signer {
            self.renewal.begin(now, RenewalStage::Requesting);
            self.executor.send(ToExecutor::Renewal(RenewalOrder::Request));
        } else {
            self.renewal.check_later(now, between);
        }
    }

    pub(crate) fn handle_renewal_news(&mut self, news: RenewalNews) {
        let now = clock::now();
        match news {
            RenewalNews::Requested(_) if self.renewal.step != RenewalStage::Requesting => {}
            RenewalNews::Requested(Err(why)) => self.renewal_failed(now, &why),
            RenewalNews::Requested(Ok(request)) => {
                let me = self.background.me().to_string();
                let signer = self.authorities.signer(&me, self.renewal.failures);
                let Some(signer) = signer.map(str::to_owned) else {
                    // It was lost meanwhile.
                    return self.renewal.check_later(now, SOON);
                };
                self.renewal.begin(now, RenewalStage::Asked(signer.clone()));
                if signer == me {
                    self.handle_renewal_asked(&me, request);
                } else {
                    let frame = Frame::new(kind::RENEW, to_bytes(&request));
                    // If it is lost, the answer does not come.
                    drop(self.peers.send(&signer, &frame));
                }
            }
            RenewalNews::Signed { node, answer } => self.answer_renewal(&node, answer),
            RenewalNews::Installed(_) if self.renewal.step != RenewalStage::Installing => {}
            RenewalNews::Installed(Err(why)) => self.renewal_failed(now, &why),
            RenewalNews::Installed(Ok(())) => self.renewal_succeeded(now),
            RenewalNews::Offer(offer) => {
                self.authorities.own = offer;
                self.peers.set_signs(offer.is_some());
                self.renewal.hurry(now);
                self.report_renewal();
                // Also what the authority offers, if nothing else has changed.
                self.send_certificate(None);
            }
        }
    }

    /// Handles the answer of the member that was asked, which may be this node.
    pub(crate) fn handle_renewed(&mut self, member: &str, answer: RenewalAnswer) {
        let now = clock::now();
        if self.renewal.step != RenewalStage::Asked(member.to_owned()) {
            return;
        }
        match answer {
            Ok(new) => {
                self.renewal.begin(now, RenewalStage::Installing);
                self.executor.send(ToExecutor::Renewal(RenewalOrder::Install(new)));
            }
            Err(why) => {
                let why: String = why.chars().take(LONGEST_REASON).collect();
                self.renewal_failed(now, &format!("{member} refuses: {why}"));
            }
        }
    }

    fn renewal_succeeded(&mut self, now: Moment) {
        let facts = self.background.certificate();
        let end = facts.and_then(|facts| u64::try_from(facts.not_after).ok()).unwrap_or(0);
        info!(
            message_id = journal::CERTIFICATE_RENEWED,
            "the certificate of {} was renewed: it is valid until {}",
            self.background.me(),
            utc(end)
        );
        // The next stage of a replacement may have begun meanwhile.
        let me = self.background.me().as_str();
        let is_asked = facts.is_some_and(|facts| self.authorities.asks(me, facts));
        let between = if is_asked { FIRST_PAUSE } else { facts.map_or(EVERY, between_checks) };
        self.renewal.succeed(now, between);
        self.report_renewal();
    }

    fn renewal_failed(&mut self, now: Moment, why: &str) {
        let between = self.background.certificate().map_or(EVERY, between_checks);
        let (pause, is_new) = self.renewal.fail(now, why, between);
        if is_new {
            warn!(
                message_id = journal::CERTIFICATE_NOT_RENEWED,
                "the certificate of {} was not renewed: {why}. The present one stays in use, and \
                 bossd tries again within {pause}",
                self.background.me()
            );
        }
        self.report_renewal();
    }

    /// Updates whether the certificate renews itself, for status and for the other members.
    pub(crate) fn report_renewal(&mut self) {
        let me = self.background.me().as_str();
        let has_signer =
            self.authorities.signer(me, 0).is_some() && !self.background.config().node.shadow;
        let has_failed = self.renewal.failures >= FAILURES_TOLD;
        // Before that, there is time for further attempts.
        let matters = self.background.certificate().is_some_and(|facts| {
            days(facts.not_after, wall_s()) < EXPIRES_SOON_DAYS || self.authorities.asks(me, facts)
        });
        let why = self.renewal.why.clone().filter(|_| has_failed && matters);
        if self.background.set_renewal(has_signer && !has_failed, why) {
            self.pictured = None;
            self.send_certificate(None);
        }
    }
}

/// The longest reason of another member that is shown.
const LONGEST_REASON: usize = 500;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tls::authority::{Authority, HOUR};

    fn at(seconds: u64) -> Moment {
        Moment::default().plus(Span::from_secs(seconds))
    }

    fn facts(from: i64, to: i64) -> CertFacts {
        let material = Authority::new().issue_between("web", "alpha", from, to);
        material.facts(rustls_pki_types::UnixTime::now()).expect("a certificate")
    }

    #[test]
    fn a_certificate_is_old_in_the_last_third_of_its_life() {
        let now = wall_s();
        assert!(!is_old(&facts(-HOUR, HOUR), now));
        assert!(!is_old(&facts(-HOUR, HOUR), now + HOUR / 4));
        assert!(is_old(&facts(-HOUR, HOUR), now + HOUR / 2));
        assert!(is_old(&facts(-2 * HOUR, -HOUR), now), "it has expired");
        let year = YEAR.cast_signed();
        let renewed = facts(-8 * year, 2 * year);
        assert!(!is_old(&renewed, now + year) && is_old(&renewed, now + year * 3 / 2));
    }

    #[test]
    fn a_short_life_is_checked_often_and_a_long_one_once_an_hour() {
        assert_eq!(between_checks(&facts(-HOUR, 23 * HOUR)), EVERY);
        assert_eq!(between_checks(&facts(-HOUR, HOUR)), Span::from_secs(300));
        assert_eq!(between_checks(&facts(-1, 1)), SOON);
    }

    #[test]
    fn pauses_grow_after_failures_and_each_reason_is_told_once() {
        let mut renewal = RenewalKeeper::new(at(0), 0);
        let mut fail = |why: &str| renewal.fail(at(100), why, EVERY);
        assert_eq!(fail("no"), (FIRST_PAUSE, true));
        assert_eq!(fail("no"), (FIRST_PAUSE.times(2), false));
        assert_eq!(fail("never"), (FIRST_PAUSE.times(4), true));
        for _ in 0..100 {
            assert!(!fail("never").1);
        }
        assert_eq!(fail("never").0, EVERY);
        renewal.hurry(at(100));
        assert_eq!(renewal.due, at(100).plus(EVERY.part(2)), "a failure is not hurried");
        renewal.check_soon(at(100));
        assert_eq!(renewal.due, at(100).plus(SOON.part(2)), "except by a reload");
        renewal.succeed(at(200), EVERY);
        renewal.hurry(at(200));
        assert_eq!(renewal.due, at(200).plus(SOON.part(2)));
        assert_eq!(renewal.fail(at(300), "no", EVERY), (FIRST_PAUSE, true));
    }

    #[test]
    fn a_stage_that_begins_during_a_renewal_is_noticed_right_after_it() {
        let mut renewal = RenewalKeeper::new(at(0), 0);
        renewal.begin(at(10), RenewalStage::Installing);
        renewal.hurry(at(11));
        assert_eq!(renewal.due, at(10).plus(PATIENCE), "one step at a time");
        renewal.succeed(at(12), EVERY);
        assert_eq!(renewal.due, at(12).plus(SOON.part(2)));
        renewal.succeed(at(20), EVERY);
        assert_eq!(renewal.due, at(20).plus(EVERY.part(2)));
    }

    #[test]
    fn a_request_to_a_member_that_is_lost_is_made_again_soon() {
        let mut renewal = RenewalKeeper::new(at(0), 0);
        renewal.begin(at(10), RenewalStage::Asked("alpha".to_owned()));
        renewal.lost(at(11), "gamma");
        assert_eq!(renewal.due, at(10).plus(PATIENCE));
        renewal.lost(at(11), "alpha");
        assert_eq!((renewal.due, renewal.failures), (at(11).plus(SOON.part(2)), 0));
    }

    #[test]
    fn members_with_different_seeds_ask_at_different_times() {
        let due = |seed| RenewalKeeper::new(at(0), seed).due.left_until_both(at(0));
        assert_eq!(due(0), SOON.part(2));
        assert!(due(0) < due(1) && due(1) < due(1_000) && due(1_023) < SOON);
    }
}
