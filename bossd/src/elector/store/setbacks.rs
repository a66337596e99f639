//! Remembers how the latest requests to the store went, and how long they took. A trouble that is too short
//! for the log can still end a lease, and then the log has to name it.

use std::collections::VecDeque;

use election::{Moment, Span, StoreAnswer};

/// The proxy gives up one request a second at most, and each ends within a few.
const MOST_OPEN: usize = 16;
/// After an outage of the network, the other server connects this long after the store has answered, at most.
const UNTIL_CONNECTED: Span = Span::from_secs(5);

#[derive(Default)]
pub(super) struct Setbacks {
    /// The requests without an answer, with the time when they left. The oldest is first.
    open: VecDeque<(u64, Moment)>,
    failure: Option<(Moment, String)>,
    /// When the last good answer came, and how long the election has waited for it.
    success: Option<(Moment, Span)>,
    /// When the latest request with a good answer left, and how long the store took for it.
    latest: (Moment, Span),
    /// The fastest answer. It takes the place of a latest one that is excused.
    shortest: Option<Span>,
    /// The slowest answer that is too old to be excused by [`Setbacks::other_is_back`].
    longest: Span,
    /// The slower answers since, with the time when they came. Each is slower than the one before.
    slower: VecDeque<(Moment, Span)>,
    /// When the other server connected last.
    connected: Moment,
}

impl Setbacks {
    pub(super) fn sent(&mut self, now: Moment, id: u64) {
        if self.open.len() == MOST_OPEN {
            self.open.pop_front();
        }
        self.open.push_back((id, now));
    }

    /// Returns for how long a request has been open.
    pub(super) fn waited(&self, now: Moment, id: u64) -> Option<Span> {
        self.open.iter().find(|(open, _)| *open == id).map(|(_, sent)| sent.elapsed(now))
    }

    /// `look_up` is the part of its time in which the request has waited for a name server.
    pub(super) fn answered(&mut self, now: Moment, id: u64, answer: &StoreAnswer, look_up: Span) {
        let place = self.open.iter().position(|(open, _)| *open == id);
        let Some((_, sent)) = place.and_then(|place| self.open.remove(place)) else { return };
        if let StoreAnswer::Failed { why } = answer {
            self.failure = Some((now, why.clone()));
        } else {
            self.success = Some((now, sent.elapsed(now)));
            let took = sent.elapsed(now).minus(look_up).min(self.connected.elapsed(now));
            self.shortest = Some(self.shortest.map_or(took, |before| before.min(took)));
            self.settle(now);
            if took > self.longest() {
                self.slower.push_back((now, took));
            }
            if self.latest.0.over_when_either(sent) {
                self.latest = (sent, took);
            }
        }
    }

    /// The other server has connected. The network of this one may have been away until a moment ago, so
    /// the store is not to blame for the time of recent answers and open requests.
    pub(super) fn other_is_back(&mut self, now: Moment) {
        self.settle(now);
        self.slower.clear();
        if self.success.is_some_and(|(at, _)| at.elapsed(now) <= UNTIL_CONNECTED) {
            self.latest.1 = self.shortest.unwrap_or_default();
        }
        self.connected = now;
    }

    fn settle(&mut self, now: Moment) {
        while let Some((_, took)) =
            self.slower.front().filter(|(at, _)| at.elapsed(now) > UNTIL_CONNECTED)
        {
            self.longest = *took;
            self.slower.pop_front();
        }
    }

    /// Returns how long the store took for the latest request that it has answered.
    pub(super) fn latest(&self) -> Span {
        self.latest.1
    }

    /// The same for the slowest one. Answers that the proxy has given up count too.
    pub(super) fn longest(&self) -> Span {
        self.slower.back().map_or(self.longest, |(_, took)| *took)
    }

    /// Returns what went wrong during a `lease` that ends now.
    pub(super) fn during(&self, lease: Span, now: Moment) -> Option<String> {
        let is_recent = |at: &Moment| at.elapsed(now) < lease;
        let is_long = |time: &Span| *time > lease.part(4);
        if let Some((_, why)) = self.failure.as_ref().filter(|(at, _)| is_recent(at)) {
            return Some(why.clone());
        }
        if let Some(waited) = self.open.front().map(|(_, sent)| sent.elapsed(now)).filter(is_long) {
            return Some(format!("no answer for {} ms", waited.as_millis()));
        }
        let (_, took) = self.success.filter(|(at, took)| is_recent(at) && is_long(took))?;
        Some(format!("its last answer took {} ms", took.as_millis()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(millis: u64) -> Moment {
        Moment::default().plus(Span::from_millis(millis))
    }

    #[test]
    fn only_a_recent_failure_or_a_long_wait_explains_the_end_of_a_lease() {
        let (mut setbacks, lease) = (Setbacks::default(), Span::from_secs(1));
        setbacks.sent(at(0), 1);
        assert_eq!(setbacks.during(lease, at(100)), None);
        setbacks.sent(at(500), 2);
        assert_eq!(setbacks.during(lease, at(600)).as_deref(), Some("no answer for 600 ms"));
        setbacks.answered(at(700), 1, &StoreAnswer::Failed { why: "503".to_owned() }, Span::ZERO);
        setbacks.answered(at(800), 2, &StoreAnswer::Missing, Span::ZERO);
        assert_eq!(setbacks.during(lease, at(900)).as_deref(), Some("503"));
        assert_eq!(
            setbacks.during(lease, at(1_750)).as_deref(),
            Some("its last answer took 300 ms")
        );
        assert_eq!(setbacks.during(lease, at(1_800)), None);
    }

    #[test]
    fn the_store_is_not_blamed_for_an_outage_that_ends_with_the_return_of_the_other_server() {
        let mut setbacks = Setbacks::default();
        let request = |setbacks: &mut Setbacks, sent, answered| {
            setbacks.sent(at(sent), sent);
            setbacks.answered(at(answered), sent, &StoreAnswer::Missing, Span::ZERO);
            (setbacks.latest().as_millis(), setbacks.longest().as_millis())
        };
        assert_eq!(request(&mut setbacks, 0, 40), (40, 40));
        assert_eq!(request(&mut setbacks, 100, 1_400), (1_300, 1_300));
        assert_eq!(request(&mut setbacks, 3_000, 6_000), (3_000, 3_000));
        setbacks.other_is_back(at(7_000));
        assert_eq!((setbacks.latest().as_millis(), setbacks.longest().as_millis()), (40, 1_300));
        assert_eq!(request(&mut setbacks, 5_000, 7_500), (500, 1_300));
        assert_eq!(request(&mut setbacks, 7_000, 9_000), (2_000, 2_000));
    }

    #[test]
    fn an_answer_that_was_given_up_counts_without_its_wait_for_a_name_server() {
        let mut setbacks = Setbacks::default();
        for (begun, id, look_up, longest) in [(0, 1, 1_020, 280), (2_000, 3, 0, 1_300)] {
            setbacks.sent(at(begun), id);
            setbacks.sent(at(begun + 1_000), id + 1);
            setbacks.answered(at(begun + 1_050), id + 1, &StoreAnswer::Missing, Span::ZERO);
            let look_up = Span::from_millis(look_up);
            setbacks.answered(at(begun + 1_300), id, &StoreAnswer::Missing, look_up);
            assert_eq!(setbacks.longest(), Span::from_millis(longest));
            assert_eq!(setbacks.latest(), Span::from_millis(50), "the store is fast again");
        }
    }
}
