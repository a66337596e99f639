//! Logs changes that no single event reports: whether this node sees a quorum, whether its hooks are too
//! slow for an urgent demote, and whether its host has too many processes, at each change; certificates
//! that end soon, once a day and when that is over.

use std::collections::BTreeMap;

use control::model::{Level, Quorum, Status};
use election::{Moment, Span};
use tracing::{info, warn};

use super::posture::{CertificateEnd, detached, ends, slow_demote, too_many_processes};
use crate::journal;

/// A starting cluster has a quorum well before this. If it has none by then, an operator should
/// know.
const AT_THE_START: Span = Span::from_secs(10);
/// Often enough, because the end of a certificate is known a month ahead.
const BETWEEN_CERTIFICATES: Span = Span::from_secs(24 * 60 * 60);

/// What was last logged.
pub(crate) struct Outlook {
    begun: Moment,
    /// `None` until the first line.
    quorum: Option<bool>,
    /// When the end of each certificate was last logged, by member. `None` is the authority.
    ends: BTreeMap<Option<String>, Moment>,
    /// Whether the hooks were too slow. A failed demote is repeated, each time with other figures.
    is_slow: bool,
    /// The level of the warning about too many processes.
    crowded: Option<Level>,
}

impl Outlook {
    pub(crate) fn new(now: Moment) -> Self {
        Self { begun: now, quorum: None, ends: BTreeMap::new(), is_slow: false, crowded: None }
    }

    /// Logs what has changed. This is called with each new status.
    pub(crate) fn look(&mut self, now: Moment, status: &Status) {
        match self.quorum(now, status) {
            Some(true) => {
                // Without names: a voter may have connected since this status was composed, and the
                // last line about it must not say "not connected".
                let Quorum { connected, voters, needed } = status.quorum;
                info!(
                    message_id = journal::QUORUM,
                    "a quorum: {connected} of {voters} voters connected, {needed} needed"
                );
            }
            Some(false) => {
                warn!(message_id = journal::NO_QUORUM, "{}", no_quorum(status));
            }
            None => {}
        }
        for member in self.renewed(status) {
            let name = member.as_deref().unwrap_or("the authority");
            info!(
                message_id = journal::CERTIFICATE_LASTS,
                boss_peer = member,
                "the certificate of {name} was replaced, or renews itself"
            );
        }
        for CertificateEnd { member, text } in self.ends(now, status) {
            warn!(message_id = journal::CERTIFICATE_ENDS, boss_peer = member, "{text}");
        }
        match self.demote_speed(status) {
            Some(Err(slow)) => warn!(message_id = journal::SLOW_DEMOTE, "{slow}"),
            Some(Ok(())) => info!(
                message_id = journal::FAST_DEMOTE,
                "the hooks of {} are fast enough for an urgent demote again", status.node
            ),
            None => {}
        }
        match self.processes(status) {
            Some(Err(why)) => warn!(message_id = journal::TOO_MANY_PROCESSES, "{why}"),
            Some(Ok(())) => {
                info!(
                    "the fence window is no longer too short for the processes on {}",
                    status.node
                );
            }
            None => {}
        }
    }

    /// Returns whether the fence window is long enough for the processes, if that has changed.
    fn processes(&mut self, status: &Status) -> Option<Result<(), String>> {
        let (level, why) = too_many_processes(status).unzip();
        (std::mem::replace(&mut self.crowded, level) != level).then(|| why.map_or(Ok(()), Err))
    }

    /// Returns whether the hooks are fast enough for an urgent demote, if that has changed.
    fn demote_speed(&mut self, status: &Status) -> Option<Result<(), String>> {
        let slow = slow_demote(&status.node, &status.this.demotes, status.this.urgent_demote_ms);
        if slow.is_none() && status.this.demotes.iter().any(|time| !time.ok) {
            // A demote that has failed says nothing about the speed.
            return None;
        }
        let was_slow = std::mem::replace(&mut self.is_slow, slow.is_some());
        (was_slow != self.is_slow).then(|| slow.map_or(Ok(()), Err))
    }

    /// Returns whether there is a quorum, if that should be logged now.
    fn quorum(&mut self, now: Moment, status: &Status) -> Option<bool> {
        if detached(status).is_some() {
            // It has logged that, and cannot count the voters.
            return None;
        }
        let is_there = status.quorum.connected >= status.quorum.needed;
        let is_news = match self.quorum {
            Some(logged) => logged != is_there,
            None => is_there || self.begun.plus(AT_THE_START).over_when_either(now),
        };
        is_news.then(|| {
            self.quorum = Some(is_there);
            is_there
        })
    }

    /// Forgets the certificates that no longer end soon, so that their next end is logged at once.
    /// Returns those that were renewed: a member that was removed has none.
    fn renewed(&mut self, status: &Status) -> Vec<Option<String>> {
        let all = ends(status);
        let ends_soon = |whose: &&Option<String>| all.iter().any(|end| end.member == **whose);
        let mut over: Vec<_> = self.ends.keys().filter(|it| !ends_soon(it)).cloned().collect();
        self.ends.retain(|whose, _| !over.contains(whose));
        let has_one = |name: &String| {
            *name == status.node || status.member(name).is_some_and(|it| it.certificate.is_some())
        };
        over.retain(|whose| whose.as_ref().is_none_or(has_one));
        over
    }

    /// Returns the certificates whose end should be logged now.
    fn ends(&mut self, now: Moment, status: &Status) -> Vec<CertificateEnd> {
        let all = ends(status);
        let is_due = |logged: &Moment| logged.plus(BETWEEN_CERTIFICATES).over_when_either(now);
        let due = |end: &CertificateEnd| self.ends.get(&end.member).is_none_or(is_due);
        let due: Vec<CertificateEnd> = all.into_iter().filter(due).collect();
        self.ends.extend(due.iter().map(|end| (end.member.clone(), now)));
        due
    }
}

/// Names the missing voters.
fn no_quorum(status: &Status) -> String {
    let Quorum { connected, voters, needed } = status.quorum;
    let mut text = format!("no quorum: {connected} of {voters} voters connected, {needed} needed");
    let (silent, lost): (Vec<_>, Vec<_>) = status
        .members
        .iter()
        .filter(|member| member.voter && !member.votes_now())
        .partition(|member| member.connected);
    for (how, members) in [("not connected", lost), ("connected without a vote", silent)] {
        let names: Vec<&str> = members.iter().map(|member| member.name.as_str()).collect();
        if !names.is_empty() {
            text = format!("{text}; {how}: {}", names.join(", "));
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use control::model::{Certificate, MemberCertificate};

    use super::*;

    fn status(connected: u32) -> Status {
        let golden = include_str!("../../../../control/tests/status.json");
        let mut status: Status = serde_json::from_str(golden).expect("the golden document");
        (status.quorum.voters, status.quorum.needed) = (3, 2);
        status.quorum.connected = connected;
        status.certificate = Some(lasting(300));
        for member in &mut status.members {
            member.certificate = None;
        }
        status
    }

    fn lasting(days_left: i64) -> Certificate {
        let (authority_days_left, authority_not_after_s) = (3_000, 3_000 * 86_400);
        Certificate {
            days_left,
            authority_days_left,
            authority_not_after_s,
            ..Certificate::default()
        }
    }

    fn after(seconds: u64) -> Moment {
        Moment::default().plus(Span::from_secs(seconds))
    }

    #[test]
    fn a_quorum_is_told_when_it_comes_and_goes_and_is_given_time_at_the_start() {
        let mut outlook = Outlook::new(after(0));
        let mut look = |seconds, connected| outlook.quorum(after(seconds), &status(connected));
        assert_eq!(look(1, 1), None, "it has just begun");
        assert_eq!(look(9, 1), None);
        assert_eq!(look(10, 1), Some(false));
        assert_eq!(look(11, 1), None, "once");
        assert_eq!(look(12, 2), Some(true));
        assert_eq!(look(13, 3), None, "it is the same quorum");
        assert_eq!(look(14, 1), Some(false), "at once");
        let mut outlook = Outlook::new(after(0));
        assert_eq!(outlook.quorum(after(1), &status(3)), Some(true));
    }

    #[test]
    fn missing_voters_are_named() {
        let mut status = status(1);
        for member in &mut status.members {
            (member.voter, member.connected) = (true, member.name == "alpha");
        }
        let told = no_quorum(&status);
        assert!(told.starts_with("no quorum: 1 of 3 voters connected, 2 needed; not connected: "));
        assert!(!told.contains("alpha") && told.contains("beta"), "{told}");
        let beta = status.members.iter_mut().find(|member| member.name == "beta").expect("a voter");
        (beta.connected, beta.vote_lost) = (true, Some("its disk is full".to_owned()));
        let told = no_quorum(&status);
        assert!(told.ends_with("; not connected: gamma; connected without a vote: beta"), "{told}");
    }

    #[test]
    fn slow_hooks_are_logged_once_and_again_when_they_are_fast() {
        let (mut outlook, mut status) = (Outlook::new(after(0)), status(3));
        assert_eq!(outlook.demote_speed(&status), None);
        for (limit, is_fast) in
            [(1, Some(false)), (2, None), (60_000, Some(true)), (1, Some(false))]
        {
            status.this.urgent_demote_ms = limit;
            assert_eq!(outlook.demote_speed(&status).map(|it| it.is_ok()), is_fast, "{limit} ms");
        }
        status.this.urgent_demote_ms = 60_000;
        (status.this.demotes[0].urgent, status.this.demotes[0].ok) = (false, false);
        assert_eq!(outlook.demote_speed(&status), None, "a failure is not fast");
    }

    #[test]
    fn too_many_processes_are_logged_at_each_new_level() {
        let (mut outlook, mut status) = (Outlook::new(after(0)), status(3));
        status.timing.fence_ms = 50;
        let told = [100, 200, 300, 2_000, 100].map(|count| {
            status.this.processes = Some(count);
            outlook.processes(&status).map(|it| it.is_ok())
        });
        assert_eq!(told, [None, Some(false), None, Some(false), Some(true)]);
    }

    #[test]
    fn each_certificate_expiry_is_reported_once_a_day_and_again_after_a_renewal() {
        const DAY: u64 = 24 * 60 * 60;
        let mut outlook = Outlook::new(after(0));
        let mut told = |seconds, status: &Status| {
            let renewed = outlook.renewed(status).into_iter().flatten();
            let ends = outlook.ends(after(seconds), status).into_iter();
            let ends = ends.map(|end| end.member.expect("a member's"));
            renewed.map(|member| format!("{member} renewed")).chain(ends).collect::<Vec<_>>()
        };
        let mut status = status(3);
        let me = status.node.clone();
        assert_eq!(told(0, &status), Vec::<String>::new(), "there is time");
        status.certificate = Some(lasting(29));
        assert_eq!(told(1, &status), [me.as_str()]);
        assert_eq!(told(2, &status), Vec::<String>::new());
        let other = status.members.iter_mut().find(|member| member.name != me).expect("another");
        other.certificate = Some(MemberCertificate { not_after_s: 0, days_left: 3, renews: false });
        let other = other.name.clone();
        assert_eq!(told(3, &status), [other.as_str()]);
        assert_eq!(told(DAY, &status), Vec::<String>::new());
        assert_eq!(told(DAY + 1, &status), [me.as_str()]);
        assert_eq!(told(DAY + 3, &status), [other.as_str()]);
        status.certificate = Some(lasting(300));
        assert_eq!(told(DAY + 4, &status), [format!("{me} renewed")]);
        status.certificate = Some(lasting(20));
        assert_eq!(told(DAY + 5, &status), [me.as_str()]);
    }
}
