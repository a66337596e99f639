//! Sends writes whose condition cannot be met, so that a good store changes nothing (election/PROTOCOL.md
//! N1). A store looks at the permissions before the condition. So this shows whether a server may write the
//! record, which a follower would otherwise learn in a failover.

use crate::check::until_clear;
use crate::{Failure, Store, Swap};

/// If a store takes this after all, the record has no vote, and a leader replaces it (N9).
const BLANK: &[u8] = b"\n";

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ProbeResult {
    /// The store has refused only the condition.
    Passed,
    /// Why this server may not write the record.
    Forbidden(String),
    IgnoresCondition,
    /// Why the write to the record has no clear answer.
    Unclear(String),
    /// The same for the object beside it, which may have been deleted. The record was not tried.
    NotBeside,
    /// The store is a program, or does not understand the tag.
    Impossible,
}

/// What follows a write without a clear answer.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Tries {
    /// Nothing: a failover may have begun, which needs the store more.
    One,
    Several,
}

/// Probes the object `beside` the record. Only if the store keeps the condition there, this goes on with the
/// `record`. Both must exist.
pub async fn probe<S: Store>(beside: &S, record: Option<&S>, tries: Tries) -> ProbeResult {
    let Some(tag) = beside.unused_tag() else { return ProbeResult::Impossible };
    let of_record =
        |why| format!("the objects KEY.check-* can be written, but not the record itself: {why}");
    for (object, is_record) in [(beside, false)].into_iter().chain(record.map(|it| (it, true))) {
        let write = async || object.swap(Some(tag), BLANK).await;
        let result = if tries == Tries::One { write().await } else { until_clear(write).await };
        return match result {
            Ok(Swap::Changed) => continue,
            Ok(Swap::Done(_)) => ProbeResult::IgnoresCondition,
            Err(Failure::Refused(why)) if is_record => ProbeResult::Forbidden(of_record(why)),
            Err(Failure::Unknown(why)) if is_record => ProbeResult::Unclear(of_record(why)),
            Err(Failure::Refused(_)) => ProbeResult::Impossible,
            Err(Failure::Unknown(_)) => ProbeResult::NotBeside,
        };
    }
    ProbeResult::Passed
}
