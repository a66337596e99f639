//! The end of credentials that state it themselves: a client certificate and a shared access signature.
//! A store keeps its connections and sessions, so it may refuse them first in a failover. The caller
//! supplies the time.

use jiff::Timestamp;
use jiff::civil::Date;
use jiff::tz::TimeZone;

/// The warning begins this long before the end at most.
const LONGEST_NOTICE_S: i64 = 30 * 24 * 60 * 60;
/// It lasts at most this part of the whole validity, so that credentials which a program renews every day
/// cause none.
const PART_OF_VALIDITY: i64 = 10;

/// When credentials stop being valid.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Expiry {
    what: &'static str,
    from: Option<Timestamp>,
    until: Timestamp,
}

impl Expiry {
    /// The times are in seconds since 1970.
    pub(crate) fn of_certificate(from_s: i64, until_s: i64) -> Option<Self> {
        let (from, until) = (Timestamp::from_second(from_s).ok(), Timestamp::from_second(until_s));
        Some(Self { what: "the client certificate", from, until: until.ok()? })
    }

    /// A signature that names a policy of the container may have no end of its own. One that a user has
    /// delegated also ends with the key of that user.
    pub(crate) fn of_signature(query: &str) -> Option<Self> {
        let time = |name: &str| {
            query.split('&').find_map(|pair| time(pair.strip_prefix(name)?.strip_prefix('=')?))
        };
        let until = [time("se"), time("ske")].into_iter().flatten().min()?;
        Some(Self { what: "the shared access signature", from: time("st"), until })
    }

    /// Returns the end in seconds since 1970.
    pub fn until_s(&self) -> i64 {
        self.until.as_second()
    }

    pub fn is_over(&self, now_s: u64) -> bool {
        self.left_s(now_s) < 0
    }

    /// Returns a sentence if the end is near or past. It changes only at the end.
    pub fn warning(&self, now_s: u64) -> Option<String> {
        let validity = self.from.map(|from| self.until_s() - from.as_second());
        let notice = validity.map_or(i64::MAX, |all| all / PART_OF_VALIDITY);
        let verb = if self.is_over(now_s) { "expired" } else { "expires" };
        (self.left_s(now_s) < notice.clamp(0, LONGEST_NOTICE_S))
            .then(|| format!("{} {verb} at {}", self.what, self.until.strftime("%F %T UTC")))
    }

    fn left_s(&self, now_s: u64) -> i64 {
        self.until_s().saturating_sub_unsigned(now_s)
    }
}

/// Parses a time of a query, or a day.
fn time(text: &str) -> Option<Timestamp> {
    let text = text.to_ascii_uppercase().replace("%3A", ":").replace("%2B", "+");
    let of_day =
        || Some(text.parse::<Date>().ok()?.to_zoned_datetime(TimeZone::UTC).ok()?.timestamp());
    text.parse().ok().or_else(of_day)
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY: i64 = 86_400;
    /// 2027-01-15 08:00:00 UTC.
    const END: i64 = 1_800_000_000;

    #[test]
    fn the_warning_lasts_a_tenth_of_the_validity_and_thirty_days_at_most() {
        for (validity, notice) in [(730 * DAY, 30 * DAY), (90 * DAY, 9 * DAY), (DAY, 8_640)] {
            let expiry = Expiry::of_certificate(END - validity, END).unwrap();
            let at = |left: i64| expiry.warning((END - left).unsigned_abs());
            assert_eq!(at(notice), None);
            let soon = "the client certificate expires at 2027-01-15 08:00:00 UTC";
            assert_eq!([at(notice - 1), at(0)], [Some(soon.to_owned()), Some(soon.to_owned())]);
            assert_eq!(at(-1), Some(soon.replace("expires", "expired")));
        }
        let never_valid = Expiry::of_certificate(END + 100 * DAY, END).unwrap();
        assert!(never_valid.warning(END.unsigned_abs() + 1).is_some());
    }

    #[test]
    fn a_signature_has_its_end_in_several_spellings() {
        for (query, end) in [
            ("sv=1&se=2027-01-15T08%3A00%3A00Z&sig=x", Some(END)),
            ("se=2027-01-15T08%3a00Z", Some(END)),
            ("se=2027-01-15T08:00:00.0000000Z", Some(END)),
            ("se=2027-01-15T09%3A00%3A00%2B01%3A00", Some(END)),
            ("se=2027-01-15", Some(END - 8 * 3_600)),
            ("ses=scope&se=2030-01-01&ske=2027-01-15T08:00:00Z", Some(END)),
            ("si=policy&sig=x", None),
            ("se=soon", None),
        ] {
            assert_eq!(Expiry::of_signature(query).map(|it| it.until_s()), end, "{query}");
        }
        let a_day_before = (END - DAY).unsigned_abs();
        let warns = |query| Expiry::of_signature(query).unwrap().warning(a_day_before).is_some();
        assert!(warns("se=2027-01-15") && !warns("st=2027-01-13&se=2027-01-15"));
    }
}
