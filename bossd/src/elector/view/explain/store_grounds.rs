//! What a record in a store has to do with a node being boss or not. Each node knows only its own
//! view of the record.

use control::explanation::{About, Ground};
use control::model::{StorePromise, StoreStatus};
use election::Span;

use super::{ExplainedNode, ground};
use crate::elector::view::posture::has_store_vote;
use crate::elector::view::store_status;

/// Returns the reasons: why the node has no vote of the record, or that it leads by it.
pub(super) fn grounds(about: &ExplainedNode<'_>) -> Vec<Ground> {
    let Some((member, store)) = store_status::of(about.status).filter(|_| about.is_me()) else {
        return Vec::new();
    };
    let tie = &member.name;
    let mut found = Vec::new();
    if let Some(trouble) = &store.trouble {
        let quorum = about.status.quorum;
        let holds = if quorum.connected < quorum.needed { Some(false) } else { None };
        found.push(ground(About::Quorum, "N9", holds, format!("{tie} has no vote: {trouble}")));
    }
    found.extend(promise(about, tie, store));
    let left = about.snapshot.gives_way_for;
    if left > Span::ZERO {
        let text = format!("it cannot be boss, and leaves {tie} to the other server, {left} left");
        found.push(ground(About::Leader, "N11", Some(false), text));
    }
    found
}

fn promise(about: &ExplainedNode<'_>, tie: &str, store: &StoreStatus) -> Option<Ground> {
    let StorePromise { to, renewed_ms, left_ms } = store.promise.as_ref()?;
    let (renewed, left) = (Span::from_millis(*renewed_ms), Span::from_millis(*left_ms));
    if *to == about.name() {
        let text = format!(
            "the other server gives no vote, but {tie} has a promise to this one, renewed \
             {renewed} ago"
        );
        return store.in_use.then(|| ground(About::Lease, "N5", Some(true), text));
    }
    // Otherwise the node follows a leader, which releases the record.
    let waits = about.snapshot.leader.is_none() && *left_ms > 0 && is_hidden(about, to);
    let text = format!(
        "{tie} has a promise to {to}, which may be the boss: it can vote for this node in {left} if \
         {to} does not renew the promise; the wait ends earlier when {to} is connected again"
    );
    waits.then(|| ground(About::Promise, "N2", Some(false), text))
}

/// Returns whether a server could be the boss without this node knowing it.
fn is_hidden(about: &ExplainedNode<'_>, server: &str) -> bool {
    about.status.member(server).is_none_or(|it| !it.connected)
}

/// Returns what the other server could do without the boss, if the store delays or prevents a failover.
pub(super) fn prospect(about: &ExplainedNode<'_>, boss: &str) -> Option<String> {
    let status = about.status;
    let (tie, store) = store_status::of(status)?;
    let mut servers = status.members.iter().filter(|it| it.voter && it.store.is_none());
    let other = servers.find(|it| it.name != boss)?;
    let (name, tie) = (&other.name, &tie.name);
    if store.in_use && !other.connected {
        if let Some(why) = (ExplainedNode { member: other, ..*about }).obstacle() {
            return Some(format!("no node could become boss, not even {name}: {why}"));
        }
        let promise = about.snapshot.state.timing.record_promise();
        return Some(format!(
            "{name} could take over only if it runs and reaches {tie}, when the promise of \
             {promise} there is over"
        ));
    }
    let is_unusable = other.connected && !has_store_vote(status, name);
    is_unusable.then(|| format!("no node could become boss: {name} cannot use {tie}"))
}

/// Returns the clause that a takeover by `next` needs if the other server cannot use the store. `next` may
/// notice the same only at its next read, minutes later (N7).
pub(super) fn condition(about: &ExplainedNode<'_>, next: &str) -> Option<String> {
    let status = about.status;
    let (tie, _) = store_status::of(status)?;
    let mut servers = status.members.iter().filter(|it| it.voter && it.store.is_none());
    let other = servers.find(|it| it.name != next && !has_store_vote(status, &it.name))?;
    Some(format!(", but only if it can still use {}, which {} cannot", tie.name, other.name))
}

/// Returns what a server that knows no boss waits for, if the record has a promise to the other one.
pub(super) fn promised_away(about: &ExplainedNode<'_>) -> Option<String> {
    let (tie, store) = store_status::of(about.status)?;
    let me = &about.status.node;
    let promise = store.promise.as_ref().filter(|it| it.to != *me && it.left_ms > 0);
    let promise = promise.filter(|it| is_hidden(about, &it.to))?;
    let own = ExplainedNode { member: about.status.member(me)?, ..*about };
    if let Some(why) = own.obstacle() {
        return Some(format!(
            "{} may be the boss, and {me} could not take over: {why}",
            promise.to
        ));
    }
    Some(format!(
        "{me} could become boss only if {} stops renewing its promise in {}",
        promise.to, tie.name
    ))
}

/// N11: returns what happens while this server leaves the election to the other one.
pub(super) fn given_way(about: &ExplainedNode<'_>) -> Option<String> {
    let (status, left) = (about.status, about.snapshot.gives_way_for);
    let mut servers = status.members.iter().filter(|it| it.voter && it.store.is_none());
    let other = servers.find(|it| it.name != status.node && !it.connected)?;
    (left > Span::ZERO).then(|| {
        format!(
            "{} waits {left} more, so that {} can take over if it runs",
            status.node, other.name
        )
    })
}

/// Returns how much longer a failover takes until the boss has released the record (N8), and why.
pub(super) fn delay(about: &ExplainedNode<'_>, boss: &str) -> Option<(Span, String)> {
    let (tie, store) = store_status::of(about.status)?;
    // N2: the successor counts the whole promise from the time when it first reads it.
    let promise = store.promise.as_ref().filter(|promise| promise.to == boss)?;
    let is_known = about.status.node == boss || promise.left_ms > 0;
    let why = format!("{} may still have a promise to {boss}", tie.name);
    // One that still runs may be from a longer timing.
    let runs_ms = if promise.left_ms > 0 { promise.renewed_ms + promise.left_ms } else { 0 };
    let lasts = about.snapshot.state.timing.record_promise().max(Span::from_millis(runs_ms));
    is_known.then_some((lasts, why))
}

/// Returns how much longer a failover takes if the store stays slower than the profile assumes, and why.
pub(super) fn slowness(about: &ExplainedNode<'_>) -> Option<(Span, String)> {
    let (tie, store) = store_status::of(about.status)?;
    let (took, timing) = (Span::from_millis(store.took_ms?), &about.snapshot.state.timing);
    let worst = |rtt| timing.bounds_with(about.status.quorum.voters, rtt).host_loss_worst;
    let more = worst(took).minus(worst(timing.profile.round_trip()));
    (more > Span::ZERO).then(|| (more, format!("the last answer of {} took {took}", tie.name)))
}

#[cfg(test)]
mod tests {
    use control::explanation::Explanation;
    use control::model::{Alarm, Level, Status};
    use election::{Claim, Moment};

    use super::*;
    use crate::elector::view::explain::explain;
    use crate::elector::view::explain::tests::beta_follows_alpha;
    use crate::elector::view::picture::Picture;

    /// Explains beta, which has lost alpha. Gamma is a store.
    fn beta(store: StoreStatus) -> Explanation {
        beta_with(store, false)
    }

    fn beta_with(store: StoreStatus, is_connected: bool) -> Explanation {
        let mut picture = beta_follows_alpha();
        let status: &mut Status = picture.status_mut();
        (status.boss, status.members[0].connected) = (None, is_connected);
        status.members[2].store = Some(store);
        (picture.snapshot.leader, picture.snapshot.ineligible) = (None, None);
        explain(&picture, Moment::default(), "beta").expect("a member")
    }

    fn told(explanation: &Explanation, rule: &str) -> Option<(Option<bool>, String)> {
        let mut grounds = explanation.grounds.iter();
        let found = grounds.find(|ground| ground.rule.as_deref() == Some(rule))?;
        Some((found.holds, found.text.clone()))
    }

    #[test]
    fn a_node_that_waits_for_a_promise_in_the_store_says_how_long_and_what_ends_it() {
        let promise = |to: &str, left_ms| {
            let promise = Some(StorePromise { to: to.to_owned(), renewed_ms: 3_000, left_ms });
            StoreStatus { promise, ..StoreStatus::default() }
        };
        let (holds, text) = told(&beta(promise("alpha", 7_000)), "N2").expect("told");
        assert_eq!(holds, Some(false));
        assert!(text.contains("in 7000 ms if alpha does not renew"), "{text}");
        let next = beta(promise("alpha", 7_000)).if_lost;
        assert!(next.contains("only if alpha stops renewing its promise in gamma"), "{next}");
        assert_eq!(told(&beta(promise("alpha", 0)), "N2"), None, "it is over");
        let back = beta_with(promise("alpha", 7_000), true);
        assert!(told(&back, "N2").is_none() && !back.if_lost.contains("promise"), "{back:?}");
        let own = StoreStatus { in_use: true, ..promise("beta", 7_000) };
        assert_eq!(told(&beta(own), "N5").expect("told").0, Some(true));
    }

    #[test]
    fn a_server_with_a_promise_is_not_said_to_be_no_boss() {
        let mut picture = beta_follows_alpha();
        let status = picture.status_mut();
        (status.boss, status.members[0].connected) = (None, false);
        status.members[0].leader = false;
        let promise = Some(StorePromise { to: "alpha".to_owned(), renewed_ms: 1, left_ms: 7 });
        status.members[2].store = Some(StoreStatus { promise, ..StoreStatus::default() });
        picture.snapshot.leader = None;
        let found = explain(&picture, Moment::default(), "alpha").expect("a member");
        assert!(found.verdict.starts_with("alpha may be the boss"), "{found:?}");
    }

    #[test]
    fn a_node_that_gives_way_says_for_how_long() {
        let mut picture = beta_follows_alpha();
        picture.status_mut().members[2].store = Some(StoreStatus::default());
        picture.snapshot.gives_way_for = Span::from_secs(12);
        let found = explain(&picture, Moment::default(), "beta").expect("a member");
        let (_, text) = told(&found, "N11").expect("told");
        assert!(text.contains("leaves gamma to the other server, 12.0 s left"), "{text}");
        let status = picture.status_mut();
        (status.boss, status.members[0].connected) = (None, false);
        let found = explain(&picture, Moment::default(), "beta").expect("a member");
        let waits = "as things are, beta waits 12.0 s more, so that alpha can take over if it runs";
        assert_eq!(found.if_lost, waits);
    }

    /// Returns beta's prediction. Beta is the boss, alpha could follow it, and gamma is a store.
    fn if_beta_died(change: impl FnOnce(&mut Status)) -> String {
        if_beta_died_in(beta_follows_alpha(), change)
    }

    fn if_beta_died_in(mut picture: Picture, change: impl FnOnce(&mut Status)) -> String {
        let status: &mut Status = picture.status_mut();
        status.boss.as_mut().expect("alpha").node = "beta".to_owned();
        status.alarms.clear();
        for member in &mut status.members {
            (member.connected, member.drained, member.held_off) = (true, None, None);
        }
        status.members[2].store = Some(StoreStatus::default());
        change(status);
        explain(&picture, Moment::default(), "beta").expect("a member").if_lost
    }

    #[test]
    fn the_prediction_depends_on_whether_the_successor_can_use_the_store() {
        let own_trouble = if_beta_died(|status| status.members[2].connected = false);
        assert!(own_trouble.contains("alpha would take over"), "{own_trouble}");
        let condition = "but only if it can still use gamma, which beta cannot";
        assert!(own_trouble.ends_with(condition), "{own_trouble}");
        let text = "alpha cannot use gamma: 403".to_owned();
        let told = if_beta_died(|it| it.alarms.push(Alarm { level: Level::Degraded, text }));
        assert_eq!(told, "if beta died now, no node could become boss: alpha cannot use gamma");
        let text =
            format!("alpha: the disk of /x is full, {}", crate::state::directory::HAS_TO_WRITE);
        let full = if_beta_died(|it| it.alarms.push(Alarm { level: Level::Degraded, text }));
        assert!(full.ends_with("because the disk of alpha is full or read-only"), "{full}");
        let cut = if_beta_died(|status| {
            status.members[0].connected = false;
            status.members[2].store = Some(StoreStatus { in_use: true, ..StoreStatus::default() });
        });
        assert!(cut.contains("alpha could take over only if it runs and reaches gamma"), "{cut}");
    }

    #[test]
    fn the_prediction_includes_a_promise_that_the_boss_has_not_released() {
        let promised = if_beta_died(|status| {
            let promise = StorePromise { to: "beta".to_owned(), renewed_ms: 3_000, left_ms: 7_000 };
            status.members[2].store.as_mut().expect("a store").promise = Some(promise);
        });
        assert!(
            promised.ends_with(", because gamma may still have a promise to beta"),
            "{promised}"
        );
        assert!(if_beta_died(|_| ()).ends_with(" within 1302 ms"));
        assert!(promised.contains(" within 11."), "{promised}");
    }

    #[test]
    fn the_prediction_includes_a_store_that_is_slower_than_the_profile_assumes() {
        let with = |took_ms| {
            if_beta_died(|status| {
                status.members[2].store.as_mut().expect("a store").took_ms = Some(took_ms);
            })
        };
        assert!(with(5).ends_with(" within 1302 ms"), "{}", with(5));
        let slow = " within 1887 ms, because the last answer of gamma took 200 ms";
        assert!(with(200).ends_with(slow), "{}", with(200));
    }

    #[test]
    fn the_prediction_includes_what_is_left_of_a_longer_timing() {
        let in_record = if_beta_died(|status| {
            let promise =
                StorePromise { to: "beta".to_owned(), renewed_ms: 3_000, left_ms: 57_000 };
            status.members[2].store.as_mut().expect("a store").promise = Some(promise);
        });
        assert!(in_record.contains(" within 61."), "{in_record}");
        let mut picture = beta_follows_alpha();
        picture.snapshot.promise_left =
            picture.snapshot.state.timing.promise().plus(Span::from_secs(12));
        let told = if_beta_died_in(picture, |_| ());
        assert!(told.contains(" within 13.3 s, because a longer promise"), "{told}");
    }

    #[test]
    fn a_drained_server_behind_a_cut_link_is_no_successor() {
        let mut picture = beta_follows_alpha();
        let state = std::sync::Arc::make_mut(&mut picture.snapshot.state);
        let drained = state.members.iter().find_map(|(_, member)| member.drained.clone());
        let members = state.members.iter().map(|(name, member)| {
            let drained = drained.clone().filter(|_| name.as_str() == "alpha");
            (name.clone(), election::Member { drained, ..member.clone() })
        });
        state.members = election::Members::new(members.collect::<Vec<_>>()).expect("valid");
        let of_boss = if_beta_died_in(picture, |status| {
            status.members[0].connected = false;
            status.members[2].store = Some(StoreStatus { in_use: true, ..StoreStatus::default() });
        });
        assert!(of_boss.ends_with("not even alpha: it is drained"), "{of_boss}");

        let mut picture = beta_follows_alpha();
        picture.snapshot.ineligible = Some(election::Ineligible::Drained);
        let status = picture.status_mut();
        (status.boss, status.members[0].connected) = (None, false);
        status.this.why_not = Some("it is drained".to_owned());
        let promise = Some(StorePromise { to: "alpha".to_owned(), renewed_ms: 1, left_ms: 9_999 });
        status.members[2].store = Some(StoreStatus { promise, ..StoreStatus::default() });
        let own = explain(&picture, Moment::default(), "beta").expect("a member").if_lost;
        assert!(own.ends_with("beta could not take over: it is drained"), "{own}");
    }

    #[test]
    fn the_prediction_has_the_fence_window_that_the_boss_got_at_its_promotion() {
        let mut picture = beta_follows_alpha();
        let state = std::sync::Arc::make_mut(&mut picture.snapshot.state);
        let Claim::Held(held) = &mut state.claim else { panic!("there is a boss") };
        held.fence = Span::from_secs(6);
        let told = if_beta_died_in(picture, |_| ());
        assert!(told.contains(" within 6"), "{told}");
    }

    #[test]
    fn a_store_without_a_vote_is_explained() {
        let trouble = Some("403".to_owned());
        let told = told(&beta(StoreStatus { trouble, ..StoreStatus::default() }), "N9");
        assert_eq!(told, Some((None, "gamma has no vote: 403".to_owned())));
    }
}
