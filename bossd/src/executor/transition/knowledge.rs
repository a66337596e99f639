//! What hooks that only inform know about one subject: the health of this server, its role, or the
//! members. A call can be interrupted or missed. Another one then follows, even if the change was taken
//! back meanwhile.

use super::missed::CallEnd;

#[derive(Debug, Default)]
pub(super) struct Knowledge<T> {
    /// What the last complete call has told.
    known: T,
    /// What some hooks may believe instead. It is the same if they only have to hear it again.
    unsure: Option<T>,
    /// What the last call was to tell, if it was missed. It counts as known until it is repeated.
    missed: Option<T>,
}

impl<T: Clone + PartialEq> Knowledge<T> {
    pub(super) fn of(known: T) -> Self {
        Self { known, unsure: None, missed: None }
    }

    /// Returns whether no call is due to tell this.
    pub(super) fn is(&self, present: &T) -> bool {
        match &self.missed {
            Some(missed) => missed == present,
            None => self.known == *present && self.unsure.is_none(),
        }
    }

    /// Returns what a call has to tell, by the differences between an earlier value and the present one.
    pub(super) fn news<N>(&self, since: impl Fn(&T) -> Vec<N>) -> Vec<N> {
        if self.missed.as_ref().is_some_and(|missed| since(missed).is_empty()) {
            return Vec::new();
        }
        let earlier = [&self.known].into_iter().chain(&self.unsure).chain(&self.missed);
        earlier.map(since).find(|news| !news.is_empty()).unwrap_or_default()
    }

    /// Makes a call due, even if nothing changes.
    pub(super) fn doubt(&mut self) {
        self.missed = None;
        self.unsure.get_or_insert_with(|| self.known.clone());
    }

    /// Handles the end of the call that was to tell this.
    pub(super) fn ended(&mut self, told: T, end: CallEnd) {
        if end == CallEnd::Made {
            *self = Self::of(told);
            return;
        }
        self.missed = (end == CallEnd::Missed).then(|| told.clone());
        if told != self.known {
            self.unsure = Some(told);
        }
    }

    pub(super) fn has_missed(&self) -> bool {
        self.missed.is_some()
    }

    /// Makes a call that was missed due again. Returns whether there is one.
    pub(super) fn repeat_missed(&mut self) -> bool {
        self.missed.take().is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Tries each sequence of calls. An interrupted one reaches only the first of two hooks.
    fn explore(known: &Knowledge<u8>, hooks: [u8; 2], calls: u8) {
        for present in 0..3 {
            let differs = |earlier: &u8| Vec::from_iter((*earlier != present).then_some(()));
            let is_right = hooks == [present; 2] || known.has_missed();
            assert!(is_right || !known.is(&present), "{known:?} {hooks:?} {present}");
            assert_eq!(known.news(differs).is_empty(), known.is(&present), "{known:?} {present}");
            if calls == 0 || known.is(&present) {
                continue;
            }
            for (end, hooks) in [
                (CallEnd::Made, [present; 2]),
                (CallEnd::Cancelled, [present, hooks[1]]),
                (CallEnd::Missed, hooks),
            ] {
                let mut next = Knowledge { ..*known };
                next.ended(present, end);
                assert_eq!(next.is(&present), end != CallEnd::Cancelled, "{next:?} {end:?}");
                explore(&next, hooks, calls - 1);
                if next.repeat_missed() {
                    explore(&next, hooks, calls - 1);
                }
            }
        }
    }

    #[test]
    fn a_call_is_due_until_all_hooks_know_what_holds() {
        explore(&Knowledge::of(0), [0, 0], 4);
    }
}
