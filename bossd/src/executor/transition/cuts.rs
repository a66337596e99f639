//! When a running hook is cut off: at its deadline, when a promote is cancelled, or when a demote becomes
//! urgent.

use std::io;

use election::Moment;
use tokio::sync::watch;

use super::outcome::Cut;
use super::sequence::DemoteLimit;
use crate::clock::{AlarmTimer, now};

/// Ends at the deadline, or when cancelled.
pub(super) async fn cut_by(deadline: Moment, cancel: &mut watch::Receiver<bool>) -> Cut {
    tokio::select! {
        reached = reached(deadline) => cut_when(reached, Cut::Timeout),
        // An error means that the sender is gone.
        _ = cancel.wait_for(|cancelled| *cancelled) => Cut::Cancelled,
    }
}

/// Ends when the running hook, the first of `hooks_left`, has used up its time, or when the demote
/// becomes urgent and the hook does not wait for its share of the time that is left.
pub(super) async fn demote_cut(
    limit: &mut watch::Receiver<DemoteLimit>,
    hooks_left: u64,
    waits: impl Fn() -> bool,
) -> Cut {
    let mut current = *limit.borrow_and_update();
    let mut deadline = share(current, hooks_left);
    loop {
        let why = if current.urgent { Cut::Urgent } else { Cut::Timeout };
        tokio::select! {
            // The deadline wins if a new limit comes at the same moment.
            biased;
            reached = reached(deadline) => return cut_when(reached, why),
            limit = next_limit(limit) => {
                // The timer may be reported later than a limit that the same deadline has caused.
                if deadline.over_when_either(now()) {
                    return why;
                }
                if limit.urgent && !waits() {
                    return Cut::Urgent;
                }
                // The share is calculated again only if the limit has changed.
                if limit != current {
                    current = limit;
                    deadline = share(current, hooks_left);
                }
            }
        }
    }
}

/// Returns the next limit. Stays pending once the sender is gone, so that the last limit remains.
async fn next_limit(limit: &mut watch::Receiver<DemoteLimit>) -> DemoteLimit {
    if limit.changed().await.is_err() {
        std::future::pending::<()>().await;
    }
    *limit.borrow_and_update()
}

/// Returns until when the first of `hooks_left` may run.
pub(super) fn share(limit: DemoteLimit, hooks_left: u64) -> Moment {
    if !limit.urgent {
        return limit.deadline;
    }
    let now = now();
    now.plus(limit.deadline.left_until_either(now).part(hooks_left))
}

/// Waits until either clock has reached `deadline`.
pub(crate) async fn reached(deadline: Moment) -> io::Result<()> {
    let alarm = AlarmTimer::new()?;
    while !deadline.over_when_either(now()) {
        alarm.set(now().plus(deadline.left_until_either(now())))?;
        alarm.fired().await?;
    }
    Ok(())
}

/// A hook is also cut off if its timeout cannot be monitored.
fn cut_when(reached: io::Result<()>, why: Cut) -> Cut {
    match reached {
        Ok(()) => why,
        Err(error) => Cut::Clock(error.to_string()),
    }
}
