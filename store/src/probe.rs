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
    /// There was no clear answer, or the store is a program.
    Unclear,
}

/// Probes the object `beside` the record. Only if the store keeps the condition there, this goes on with the
/// `record`. Both must exist.
pub async fn probe<S: Store>(beside: &S, record: Option<&S>) -> ProbeResult {
    let Some(tag) = beside.unused_tag() else { return ProbeResult::Unclear };
    for (object, is_record) in [(beside, false)].into_iter().chain(record.map(|it| (it, true))) {
        match until_clear(async || object.swap(Some(tag), BLANK).await).await {
            Ok(Swap::Changed) => {}
            Ok(Swap::Done(_)) => return ProbeResult::IgnoresCondition,
            Err(Failure::Refused(why)) if is_record => {
                return ProbeResult::Forbidden(format!(
                    "the objects KEY.check-* can be written, but not the record itself: {why}"
                ));
            }
            Err(_) => return ProbeResult::Unclear,
        }
    }
    ProbeResult::Passed
}
