//! M7: knows whether the store has a record by which another server could be the boss. The election sees
//! only a record that has a vote for this server. But this one may lack the right to write, or a result of
//! its check, while the other one has both.

use election::{Moment, Span, StoreAnswer};

use super::thread::Origin;
use crate::elector::view::store_status::Rival;

/// The pause between two reads without a proxy. An operator waits five seconds after a deletion.
const BETWEEN_READS: Span = Span::from_secs(2);
/// Reads must fail for this long before the store counts as lost. It may only be restarting.
const PATIENCE: Span = Span::from_secs(4);

pub(super) struct RivalWatch {
    rival: Rival,
    /// Since when each read has failed.
    failing_since: Option<Moment>,
    /// When the next read without a proxy is due; `None` while one is under way.
    next: Option<Moment>,
}

impl RivalWatch {
    pub(super) fn new() -> Self {
        Self { rival: Rival::Unread, failing_since: None, next: Some(Moment::default()) }
    }

    pub(super) fn rival(&self) -> &Rival {
        &self.rival
    }

    /// Handles the answer to any request for the record.
    pub(super) fn answered(&mut self, now: Moment, answer: &StoreAnswer, origin: Origin) {
        self.rival = match answer {
            StoreAnswer::Found { .. } | StoreAnswer::Swapped { .. } => Rival::Readable,
            StoreAnswer::Strange { why, .. } if origin == Origin::Rival => {
                Rival::Found(why.clone())
            }
            StoreAnswer::Strange { .. } | StoreAnswer::Missing => Rival::None,
            StoreAnswer::Failed { .. } if origin == Origin::Unreadable => {
                return self.has_failed(now);
            }
            StoreAnswer::Failed { .. } | StoreAnswer::Changed => return,
        };
        self.failing_since = None;
    }

    /// A record that this server cannot use is remembered while the store is away.
    fn has_failed(&mut self, now: Moment) {
        if matches!(self.rival, Rival::Readable | Rival::Unread) {
            let is_lost = self.failing_since.get_or_insert(now).plus(PATIENCE).over_when_both(now);
            self.rival = if is_lost { Rival::None } else { Rival::Unread };
        }
    }

    /// Begins a read if one is due. Call this only if there is no proxy to do that. Only a server that
    /// `is_alone` can found a cluster, so no other one reads.
    pub(super) fn begins_read(&mut self, now: Moment, is_alone: bool) -> bool {
        if !is_alone && matches!(self.rival, Rival::None | Rival::Unread) {
            // The other server may write a record meanwhile.
            (self.rival, self.failing_since) = (Rival::Unread, None);
        }
        is_alone && self.next.take_if(|next| next.over_when_either(now)).is_some()
    }

    /// Handles the answer to such a read.
    pub(super) fn has_read(&mut self, now: Moment, answer: &StoreAnswer, origin: Origin) {
        self.answered(now, answer, origin);
        self.next = Some(now.plus(BETWEEN_READS));
    }
}

#[cfg(test)]
mod tests {
    use election::Tag;

    use super::*;

    #[test]
    fn a_record_counts_until_it_is_gone_or_reads_have_failed_for_seconds() {
        let (mut watch, mut now) = (RivalWatch::new(), Moment::default());
        let strange = || StoreAnswer::Strange { tag: None, why: "delta".to_owned() };
        let failed = || StoreAnswer::Failed { why: "no answer".to_owned() };
        let found = || Rival::Found("delta".to_owned());
        for (answer, origin, wanted) in [
            (failed(), Origin::Unreadable, Rival::Unread),
            (StoreAnswer::Swapped { tag: Tag("1".into()) }, Origin::Unknown, Rival::Readable),
            // A write has failed.
            (failed(), Origin::Unknown, Rival::Readable),
            (failed(), Origin::Unreadable, Rival::Unread),
            (failed(), Origin::Unreadable, Rival::Unread),
            (failed(), Origin::Unreadable, Rival::None),
            (strange(), Origin::Unknown, Rival::None),
            // This one is remembered while the store is away.
            (strange(), Origin::Rival, found()),
            (failed(), Origin::Unreadable, found()),
            (StoreAnswer::Missing, Origin::Unknown, Rival::None),
        ] {
            now = now.plus(BETWEEN_READS);
            // A proxy repeats a failed read at once.
            (0..5).for_each(|_| watch.answered(now, &answer, origin));
            assert_eq!(*watch.rival(), wanted, "{answer:?}, {origin:?}");
        }
    }

    #[test]
    fn without_a_proxy_the_record_is_read_only_while_a_server_is_lost() {
        let (mut watch, now) = (RivalWatch::new(), Moment::default());
        let later = now.plus(BETWEEN_READS);
        assert!(watch.begins_read(now, true));
        assert!(!watch.begins_read(later, true), "one is under way");
        watch.has_read(now, &StoreAnswer::Missing, Origin::Unknown);
        assert!(!watch.begins_read(now, true));
        assert_eq!(*watch.rival(), Rival::None);
        assert!(!watch.begins_read(later, false));
        assert_eq!(*watch.rival(), Rival::Unread);
        assert!(watch.begins_read(later, true));
    }
}
