//! A record in a store as a member with a vote (PROTOCOL.md 6, N1 to N12). The record has no elector.
//! Each server has a [`Proxy`], which answers its own node's messages to that member by the rules of a
//! voter, with the record as its memory. The record is changed only by compare-and-swap.
//!
//! This part is as pure as the rest: requests to the store go out, answers and the time come in.

mod answers;
mod give_way;
mod knowledge;
mod lead;
mod node;
mod proxy;
#[cfg(test)]
mod tests;
mod votes;

use std::sync::Arc;

use crate::cluster_state::ClusterState;
use crate::id::{ClusterId, Incarnation, NodeId, Term};
use crate::moment::Span;

pub(crate) use node::{RecordNews, has_too_many_servers};
pub use proxy::Proxy;

/// What the store keeps. The shell adds a format and a signature.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Record {
    pub cluster: ClusterId,
    /// One life of the record. Only the one that is bound in the cluster state has a vote (N9).
    pub incarnation: Incarnation,
    /// Grows by one with each write.
    pub count: u64,
    /// Drawn for each write, so that two records never have the same content (N1).
    pub nonce: u64,
    pub term: Term,
    pub voted_for: Option<NodeId>,
    pub promise: Option<RecordPromise>,
    pub state: Arc<ClusterState>,
}

/// N2: the record votes for no other node until a reader has seen it unchanged for `span`.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct RecordPromise {
    pub to: NodeId,
    pub incarnation: Incarnation,
    /// Q, which is longer than P.
    pub span: Span,
}

/// What a store calls one content of the record: an ETag, a generation or a revision.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Tag(pub Arc<str>);

/// A request to the store. At most one is under way; a later one replaces one that was given up, and
/// the shell may still carry out both.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct StoreRequest {
    /// Repeated in the answer.
    pub id: u64,
    pub order: StoreOrder,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum StoreOrder {
    Read,
    /// N1: replaces the record only if it is still the one with this tag, or creates it if there is
    /// none. There is no other way to write. Without a tag the request must be sent only once: a second
    /// copy could bring back a record that was deleted.
    Swap {
        expected: Option<Tag>,
        record: Box<Record>,
    },
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum StoreAnswer {
    /// There is no record.
    Missing,
    Found {
        tag: Tag,
        record: Box<Record>,
    },
    /// There is something else. `tag` is `None` if it must not be replaced, because it belongs to
    /// another cluster.
    Strange {
        tag: Option<Tag>,
        why: String,
    },
    /// The record was replaced, and has this tag now.
    Swapped {
        tag: Tag,
    },
    /// The condition was not met, or the same write has landed before.
    Changed,
    /// The result is unknown: the request may have been carried out, or may be later.
    Failed {
        why: String,
    },
}

/// What the status shows of the record.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct StoreView {
    /// The time since the last answer that was not a failure.
    pub answered: Option<Span>,
    /// Why the last request failed, or why the record has no vote.
    pub trouble: Option<String>,
    /// N10: the store has lost a promise or a write.
    pub broke_its_word: bool,
    /// The last known promise: to which node, and the time since its write.
    pub promise: Option<(NodeId, Span)>,
    /// How long it lasts from that write on. The timing may have changed since.
    pub promise_lasts: Span,
    /// This leader acts by the promise in the record.
    pub leads_by_it: bool,
}
