//! Whether this server takes part in the cluster, and whether it can work as a follower. The reasons
//! are for people who wonder why a load balancer leaves this server out.

use control::model::{Kind, Phase};
use election::{Snapshot, Span, Standing};

use super::site::Shown;
use crate::elector::view::posture::{STALE_AFTER, not_ready};

/// Returns why this server does not take part, or `None` if it does.
pub fn not_taking_part(shown: &Shown) -> Option<String> {
    let (status, node) = (&shown.status, &shown.status.node);
    let age = Span::from_millis(status.age_ms);
    if age > STALE_AFTER {
        return Some(format!("the election thread has not responded for {age}"));
    }
    let Some(member) = status.member(node) else {
        return Some(format!("{node} is not a member of cluster {}", status.cluster));
    };
    if member.hooks_ok == Some(false) {
        let why = not_ready(status, node).unwrap_or("`bossctl hooks list` shows why");
        return Some(format!("the hooks of {node} cannot run: {why}"));
    }
    let is_alone = !has_quorum(&shown.picture.snapshot);
    is_alone.then(|| format!("{node} knows no leader with a quorum"))
}

/// Returns why this server cannot work as a follower, or `None` if it can.
pub fn not_following(shown: &Shown) -> Option<String> {
    if let Some(why) = not_taking_part(shown) {
        return Some(why);
    }
    let (status, node) = (&shown.status, &shown.status.node);
    if status.shadow {
        return Some("a shadow does not know which server does the job".to_owned());
    }
    let member = status.member(node)?;
    if member.kind == Kind::Witness {
        return Some(format!("{node} is a witness, which only votes"));
    }
    if member.drained.is_some() {
        return Some(format!("{node} is out of service: `bossctl undrain {node}` ends that"));
    }
    if let Some(check) = member.blocking_check() {
        return Some(format!("the check {} of {node} does not succeed", check.name));
    }
    match &status.boss {
        Some(boss) if boss.node != *node => {
            let is_idle = matches!(status.this.phase, Phase::Idle | Phase::Waiting);
            (!is_idle).then(|| format!("the job may still be active on {node}"))
        }
        Some(_) => Some(format!("{node} is the boss itself")),
        None => Some("there is no boss".to_owned()),
    }
}

/// Returns whether this node leads with a lease, or has promised a leader not to vote against it.
/// The spans are those at the time of the picture. It is young, and a lease of a fast cluster is not
/// much longer than the time between two pictures.
fn has_quorum(snapshot: &Snapshot) -> bool {
    let runs = |left: Span| left > Span::ZERO;
    if snapshot.standing == Standing::Leader {
        return snapshot.lease_left.is_some_and(runs);
    }
    snapshot.leader.is_some() && runs(snapshot.promise_left)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use control::model::{CheckState, Drained};
    use election::Moment;

    use super::*;
    use crate::elector::view::explain::tests::beta_follows_alpha;
    use crate::elector::view::picture::Picture;

    /// Why beta does not take part and cannot follow after this change.
    fn both(change: impl FnOnce(&mut Picture)) -> (Option<String>, Option<String>) {
        let mut picture = beta_follows_alpha();
        change(&mut picture);
        let shown = Shown::new(Arc::new(picture), Moment::default());
        (not_taking_part(&shown), not_following(&shown))
    }

    type Change = fn(&mut Picture);

    #[test]
    fn a_follower_of_a_leader_takes_part() {
        assert_eq!(both(|_| {}), (None, None));
    }

    #[test]
    fn a_server_whose_election_stands_still_does_not_take_part() {
        let later = Moment::default().plus(Span::from_secs(6));
        let shown = Shown::new(Arc::new(beta_follows_alpha()), later);
        let why = not_taking_part(&shown).expect("six seconds without a picture");
        assert!(why.starts_with("the election thread has not responded for 6"), "{why}");
    }

    #[test]
    fn a_server_that_does_not_take_part_says_why() {
        let changes: [(Change, &str); 4] = [
            (|picture| picture.status_mut().members.clear(), "beta is not a member of cluster web"),
            (|picture| picture.status_mut().members[1].hooks_ok = Some(false), "hooks of beta"),
            (|picture| picture.snapshot.leader = None, "no leader with a quorum"),
            (|picture| picture.snapshot.promise_left = Span::ZERO, "no leader with a quorum"),
        ];
        for (change, text) in changes {
            let (taking_part, following) = both(change);
            assert_eq!(taking_part, following);
            assert!(taking_part.unwrap_or_default().contains(text), "{text}");
        }
    }

    #[test]
    fn a_leader_takes_part_while_it_has_a_lease() {
        let leads = |left| {
            both(move |picture| {
                let snapshot = &mut picture.snapshot;
                (snapshot.standing, snapshot.lease_left) = (Standing::Leader, left);
            })
        };
        assert_eq!(leads(Some(Span::from_millis(1))).0, None);
        assert!(leads(Some(Span::ZERO)).0.is_some() && leads(None).0.is_some());
    }

    #[test]
    fn a_server_that_does_no_work_is_no_follower() {
        let changes: [(Change, &str); 7] = [
            (|picture| picture.status_mut().shadow = true, "a shadow"),
            (|picture| picture.status_mut().this.phase = Phase::Fencing, "may still be active"),
            (|picture| picture.status_mut().members[1].kind = Kind::Witness, "a witness"),
            (
                |picture| {
                    let drained = Drained { reason: None, until_s: None };
                    picture.status_mut().members[1].drained = Some(drained);
                },
                "out of service",
            ),
            (
                |picture| {
                    picture.status_mut().members[1].checks[0].state = CheckState::Failing;
                },
                "the check haproxy of beta",
            ),
            (|picture| picture.status_mut().boss = None, "there is no boss"),
            (
                |picture| {
                    let boss = picture.status_mut().boss.as_mut().expect("alpha");
                    "beta".clone_into(&mut boss.node);
                },
                "the boss itself",
            ),
        ];
        for (change, text) in changes {
            let (taking_part, following) = both(change);
            assert_eq!(taking_part, None, "{text}");
            assert!(following.expect(text).contains(text), "{text}");
        }
    }
}
