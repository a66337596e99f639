//! The part of the status about a member that is a record in a store, as the node that answers
//! knows it.

use serde::{Deserialize, Serialize};

/// A record in a store, which has a vote but no server.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoreStatus {
    /// The time since the last answer of the store; `None` before the first.
    #[serde(default)]
    pub answered_ms: Option<u64>,
    /// How long the latest answer took, without a wait for a name server. If it came just before the other
    /// server connected, the fastest answer so far stands for it.
    #[serde(default)]
    pub took_ms: Option<u64>,
    /// The same for the slowest answer since the elector has started. Answers around the time
    /// when the other server connects do not count.
    #[serde(default)]
    pub longest_ms: Option<u64>,
    /// When the store was last tested, in seconds since 1970.
    #[serde(default)]
    pub checked_s: Option<u64>,
    /// Why the weekly check has no result, if the last result is eight days old.
    #[serde(default)]
    pub check_overdue: Option<String>,
    /// Why the record has no vote for the node that answers; `None` if it has one.
    #[serde(default)]
    pub trouble: Option<String>,
    /// Since when the requests of the node that answers fail, in seconds since 1970.
    #[serde(default)]
    pub failing_since_s: Option<u64>,
    /// The store has lost a write that it had confirmed.
    #[serde(default)]
    pub broke_its_word: bool,
    /// The promise in the record.
    #[serde(default)]
    pub promise: Option<StorePromise>,
    /// The node that answers leads, and the promise counts as a vote for it.
    #[serde(default)]
    pub in_use: bool,
    /// When the credentials of the node that answers expire, in seconds since 1970, if they state it.
    #[serde(default)]
    pub credentials_end_s: Option<i64>,
    /// Says so if that is soon or past.
    #[serde(default)]
    pub credentials_warning: Option<String>,
}

impl StoreStatus {
    /// Returns whether a server may lead by the record: the one that answers, or the other one.
    pub fn is_needed(&self) -> bool {
        self.in_use || self.promise.as_ref().is_some_and(|promise| promise.left_ms > 0)
    }
}

/// The record votes for no other node until the promise is over.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StorePromise {
    /// The node that has the promise.
    pub to: String,
    /// The time since it was renewed, as far as the node that answers knows.
    pub renewed_ms: u64,
    /// When it ends unless it is renewed.
    pub left_ms: u64,
}
