//! What a proxy knows of the record and of its own requests.

use crate::id::{Incarnation, Term};
use crate::moment::{Moment, Span};

use super::{Record, Tag};

/// The requests that have failed since the last answer.
#[derive(Clone, Copy, Default)]
pub(super) struct Failures {
    pub count: u32,
    pub last: Moment,
    /// One of them was a write. A read that succeeds does not end them then.
    pub of_write: bool,
    /// N1: the store has refused a write although the record had not changed.
    pub refuses_condition: bool,
}

/// The last record that was seen.
#[derive(Clone, Copy)]
pub(super) struct Seen {
    pub life: Incarnation,
    pub count: u64,
    pub nonce: u64,
    pub term: Term,
}

/// What the last answer showed.
pub(super) enum Found {
    Unknown,
    Missing,
    /// Something that is no record of this cluster. Without a tag it must not be replaced.
    Strange(Option<Tag>),
    Record(Known),
}

pub(super) struct Known {
    pub tag: Tag,
    pub record: Record,
    /// N2: the record has not changed since then.
    pub since: Moment,
}

pub(super) struct Outstanding {
    pub id: u64,
    pub sent: Moment,
    /// It is given up after this time.
    pub patience: Span,
    pub write: Option<(Purpose, Record)>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Purpose {
    /// N3: the vote in this term.
    Vote(Term),
    /// N4: the promise to the leader of this term.
    Promise(Term),
    /// N8, and the hourly write: the leader needs no promise.
    Release,
    /// N9: a new life of the record.
    Begin,
}

pub(super) struct SentWrite {
    pub nonce: u64,
    pub sent: Moment,
    pub purpose: Purpose,
}

#[derive(Clone, Copy)]
pub(super) struct Cover {
    /// The life of the record that has made the promise.
    pub life: Incarnation,
    pub term: Term,
    /// Over when either clock has reached it.
    pub until: Moment,
    /// When the write left that made the promise.
    pub sent: Moment,
}
