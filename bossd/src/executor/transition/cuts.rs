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

#[cfg(test)]
mod tests {
    use std::task::{Context, Poll, Waker};

    use election::Span;

    use super::*;
    use crate::executor::bench::{LONG, run};

    #[test]
    fn a_deadline_that_is_over_wins_over_an_urgent_limit_before_its_timer_is_reported() {
        run(async {
            let deadline = now().plus(Span::from_millis(50));
            let (sender, mut limit) = watch::channel(DemoteLimit { deadline, urgent: false });
            let mut cut = std::pin::pin!(demote_cut(&mut limit, 1, || false));
            let mut poll = || cut.as_mut().poll(&mut Context::from_waker(Waker::noop()));
            let mut found = poll();
            if found.is_pending() {
                // The runtime does not run meanwhile, so it cannot see the timer.
                while !deadline.over_when_either(now()) {
                    std::thread::yield_now();
                }
                sender.send_replace(DemoteLimit { deadline: now().plus(LONG), urgent: true });
                found = poll();
            }
            assert_eq!(found, Poll::Ready(Cut::Timeout));
        });
    }
}
