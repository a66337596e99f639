//! The certificates of the members, as status shows them. This node's own comes from its files. The
//! others are reported by the members (`elector/keepers/certificates.rs`).

use std::collections::BTreeMap;

use control::model::{Certificate, MemberCertificate};
use election::Span;

use crate::clock;
use crate::tls::{CertFacts, days};

/// A member that is away for this long does not count as one that renews its certificate. A restart
/// takes less.
const LONG_AWAY: Span = Span::from_secs(60 * 60);

/// When each member's certificate ends.
#[derive(Clone)]
pub(super) struct Certificates {
    /// This node's certificate, or `None` if it cannot be read.
    pub(super) own: Option<CertFacts>,
    /// Why the files on the disk cannot be used, or `None` if they can.
    pub(super) trouble: Option<String>,
    /// Whether this node can renew its certificate without an operator.
    pub(super) renews: bool,
    /// The ends of the other certificates, in seconds since 1970, and whether they renew themselves.
    /// They are kept when a member is lost, because an expired certificate may be the reason.
    others: BTreeMap<String, (i64, bool)>,
}

impl Certificates {
    pub(super) fn new(own: Option<CertFacts>) -> Self {
        Self { own, trouble: None, renews: false, others: BTreeMap::new() }
    }

    /// Sets when the certificate of `member` ends, in seconds since 1970, and whether it renews
    /// itself.
    pub(super) fn set_other(&mut self, member: &str, not_after: i64, renews: bool) {
        self.others.insert(member.to_owned(), (not_after, renews));
    }

    /// Forgets nodes that are no members any more.
    pub(super) fn retain(&mut self, is_member: impl Fn(&str) -> bool) {
        self.others.retain(|name, _| is_member(name));
    }

    /// Returns the details of this node's certificate.
    pub(super) fn own(&self) -> Option<Certificate> {
        let facts = self.own.as_ref()?;
        let now = now_s();
        Some(Certificate {
            not_after_s: facts.not_after,
            days_left: days(facts.not_after, now),
            authority_not_after_s: facts.authority_not_after,
            authority_days_left: days(facts.authority_not_after, now),
            fingerprint: facts.fingerprint.clone(),
            trouble: self.trouble.clone(),
        })
    }

    /// Returns the end of any member's certificate, including that of `me`. `absent` is how long the
    /// member has been away.
    pub(super) fn of(
        &self,
        member: &str,
        me: &str,
        absent: Option<Span>,
    ) -> Option<MemberCertificate> {
        let (not_after_s, renews) = if member == me {
            let own = self.own.as_ref()?;
            (own.usable_until(), self.renews && !own.outlasts_authority())
        } else {
            *self.others.get(member)?
        };
        let renews = renews && absent.is_none_or(|absent| absent < LONG_AWAY);
        Some(MemberCertificate { not_after_s, days_left: days(not_after_s, now_s()), renews })
    }
}

fn now_s() -> i64 {
    i64::try_from(clock::wall_s()).unwrap_or(i64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_reported_certificate_end_counts_however_distant_it_is() {
        let mut certificates = Certificates::new(None);
        assert_eq!(certificates.of("beta", "alpha", None), None);
        certificates.set_other("beta", now_s() + 5 * 86_400 + 600, false);
        certificates.set_other("beta", now_s() + 90 * 86_400 + 600, true);
        let beta = certificates.of("beta", "alpha", None).expect("told");
        assert_eq!((beta.days_left, beta.renews), (90, true));
        let renews = |absent| certificates.of("beta", "alpha", Some(absent)).expect("told").renews;
        assert!(renews(Span::from_secs(60)) && !renews(LONG_AWAY), "it may only restart");
        for end in [i64::MIN, i64::MAX] {
            certificates.set_other("gamma", end, false);
            let told = certificates.of("gamma", "alpha", None).expect("told");
            assert_eq!((told.not_after_s, told.days_left > 0), (end, end > 0));
        }
        certificates.retain(|name| name == "beta");
        let is_known = |name| certificates.of(name, "alpha", None).is_some();
        assert!(is_known("beta") && !is_known("gamma"), "gamma was removed");
    }
}
