//! The rules W1 to W4 and the lease: which of them a leader has met, and which it still waits for.
//! W5 is covered by the eligibility and the pause, which apply to every node.

use control::explanation::{About, Ground};
use control::model::Phase;
use election::{Claim, Span, Wait};

use super::{ExplainedNode, ground};

/// Returns the reasons. Only the node itself knows most of them.
pub(super) fn grounds(about: &ExplainedNode<'_>) -> Vec<Ground> {
    let mut found = Vec::new();
    if !about.is_me() {
        if about.leads() && !about.acts() {
            let name = about.name();
            let text = format!("only {name} itself knows its lease and W1 to W4: ask on that node");
            found.push(ground(About::Phase, "W1", None, text));
        }
        return found;
    }
    if !about.leads() {
        found.push(ground(About::Claim, "W2", None, claim(about)));
        return found;
    }
    found.push(match about.status.this.lease_left_ms {
        Some(0) | None => {
            let text = "it has no lease: no quorum has acknowledged its latest heartbeats";
            ground(About::Lease, "L1", Some(false), text)
        }
        Some(left) => {
            let left = Span::from_millis(left);
            let text = format!("a quorum has acknowledged it: its lease lasts {left} more");
            ground(About::Lease, "L1", Some(true), text)
        }
    });
    let epoch = about.status.boss.as_ref().map_or(0, |boss| boss.epoch);
    let (holds, text) = match about.status.this.phase {
        Phase::Idle | Phase::Waiting => {
            found.extend(waiting(about));
            return found;
        }
        Phase::Boss if about.status.shadow => {
            (true, format!("W1 to W5 are met, but a shadow runs no hooks: epoch {epoch}"))
        }
        Phase::Boss => {
            (true, format!("W1 to W5 are met, and its hooks have promoted it: epoch {epoch}"))
        }
        Phase::Promoting => {
            (false, format!("W1 to W5 are met; its promote hooks still run, epoch {epoch}"))
        }
        Phase::Demoting => (false, "it demotes in order".to_owned()),
        Phase::Fencing => (false, "it lost its lease and demotes at once".to_owned()),
    };
    found.push(ground(About::Phase, "W1 to W5", Some(holds), text));
    found
}

/// Explains what a leader waits for. A leader checks the rules in this order and stops at the first
/// that is not met.
fn waiting(about: &ExplainedNode<'_>) -> Vec<Ground> {
    let waits = about.snapshot.waits_for;
    let at = match waits {
        Some(Wait::Paused | Wait::Ineligible | Wait::Spent) => 0,
        Some(Wait::Commit) => 1,
        Some(Wait::Executor | Wait::FenceWindow(_)) => 2,
        Some(Wait::Claim) => 3,
        Some(Wait::Margin) => 4,
        None => 5,
    };
    let mut found = Vec::new();
    if waits == Some(Wait::Spent) {
        let text = "its epoch cannot be used again: it hands over, or wins a new one with R2";
        found.push(ground(About::Phase, "R2", Some(false), text));
    }
    let timing = &about.snapshot.state.timing;
    let steps = [
        (
            About::Commit,
            "W1",
            "the commit of a version of its own term",
            "a version of its own term is committed".to_owned(),
            "no version of its own term is committed yet: a majority has not stored it".to_owned(),
        ),
        (
            About::Window,
            "W2",
            "the release of the predecessor",
            "no earlier effect is active".to_owned(),
            window(about),
        ),
        (
            About::Claim,
            "W3",
            "the commit of its claim",
            "its claim is committed".to_owned(),
            "its claim is not committed yet: a majority has not stored it".to_owned(),
        ),
        (
            About::Margin,
            "W4",
            "the rest of its lease",
            "enough of its lease is left to begin".to_owned(),
            format!("less than {} of its lease is left", timing.promote_margin()),
        ),
    ];
    for (step, (subject, rule, name, held, open)) in (1..).zip(steps) {
        found.push(match step.cmp(&at) {
            std::cmp::Ordering::Less => ground(subject, rule, Some(true), held),
            std::cmp::Ordering::Equal => ground(subject, rule, Some(false), open),
            std::cmp::Ordering::Greater => {
                ground(subject, rule, None, format!("{name}: checked after the steps before it"))
            }
        });
    }
    found
}

fn window(about: &ExplainedNode<'_>) -> String {
    match about.snapshot.waits_for {
        Some(Wait::Executor) => {
            "its own executor may still have active effects of an earlier epoch".to_owned()
        }
        Some(Wait::FenceWindow(left)) => {
            let left = left.minus(Span::from_millis(about.status.age_ms));
            format!("{}; {left} left", claim(about))
        }
        _ => claim(about),
    }
}

/// Describes which node's effects may be active, and how long a successor waits because of it.
fn claim(about: &ExplainedNode<'_>) -> String {
    let state = &about.snapshot.state;
    match &state.claim {
        Claim::None => "no node has a claim: a successor would not wait".to_owned(),
        Claim::Unknown => format!(
            "the cluster is new, so it is unknown whether a node has a claim: the first boss \
             waits {}",
            state.timing.fence_wait()
        ),
        Claim::Held(held) => {
            format!(
                "{} has the claim, epoch {}: a successor waits until it has released the claim, \
                 or {}",
                held.node,
                held.epoch,
                held.fence_wait(&state.timing)
            )
        }
    }
}
