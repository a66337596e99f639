//! Judges a record in a store, the third vote of two servers: whether this node can use it, and
//! whether it leads only because of it.

use control::model::Level::{Degraded, Safe, Unsafe};
use control::model::{Level, Member, Status};
use election::Span;

use super::cluster::successors_of;
use crate::clock::utc;
use crate::config::LONGEST_LEASE;
use crate::elector::view::store_status::{REPLACE, lease_for, of};
use crate::elector::view::versions::FIRST;
use crate::state::document::NO_SERVER;

/// Returns why the node that answers cannot use the store. The other members receive this too,
/// because a store that only one server reaches may be missing when it is needed.
pub(super) fn unusable(status: &Status) -> Option<(Level, String)> {
    let (member, store) = of(status)?;
    let (tie, node) = (&member.name, &status.node);
    if store.broke_its_word {
        let text = format!(
            "{}a promise or a change that it had confirmed to {node} is gone. Was it deleted, \
             overwritten or restored from a backup, or does it have several copies? It has no vote until \
             both servers have been connected for some seconds. If they are and this stays, run `bossctl \
             reload` on the boss, and then restart bossd on the other server",
            broke_its_word(tie)
        );
        return Some((Unsafe, text));
    }
    let trouble = store.trouble.as_ref()?;
    let effect = other_server(status)
        .map_or_default(|other| format!("; if {other} is lost, {node} cannot be boss"));
    let since = store.failing_since_s.map_or_default(|at| format!("since {}, ", utc(at)));
    Some((Degraded, format!("{}{since}{trouble}{effect}", cannot_use(node, tie))))
}

/// Returns that the credentials of the node that answers expire soon, or have expired. The other members
/// receive this too.
pub(super) fn credentials_end(status: &Status) -> Option<(Level, String)> {
    let (member, store) = of(status)?;
    let (tie, node, warning) = (&member.name, &status.node, store.credentials_warning.as_ref()?);
    Some((
        Degraded,
        format!("{node} needs new credentials for {tie}, because {warning}: {REPLACE}"),
    ))
}

/// Returns that the record votes although the store has not passed its weekly check. The other members
/// receive this too.
pub(super) fn unchecked(status: &Status) -> Option<(Level, String)> {
    let (member, store) = of(status).filter(|(_, store)| store.trouble.is_none())?;
    // No check begins while the other server is lost.
    other_server(status)?;
    let (why, checked) = (store.check_overdue.as_ref()?, utc(store.checked_s?));
    let text = format!(
        "{} still votes for {}, but has passed no check since {checked}: {why}",
        member.name, status.node
    );
    Some((Degraded, text))
}

/// Returns the beginning of an alarm. The other server recognises the alarm by it, so it must stay the
/// same in later versions.
pub(in crate::elector::view) fn cannot_use(server: &str, tie: &str) -> String {
    format!("{server} cannot use {tie}: ")
}

/// The same for a store that has lost what it had confirmed.
pub(in crate::elector::view) fn broke_its_word(tie: &str) -> String {
    format!("{tie} broke its word: ")
}

/// Returns whether a server has the vote of the store, as far as that server has told.
pub(in crate::elector::view) fn has_store_vote(status: &Status, server: &str) -> bool {
    let Some((tie, _)) = of(status) else { return false };
    if server == status.node {
        return tie.votes_now();
    }
    !status.alarms.iter().any(|it| denies_store(&it.text, server, &tie.name))
}

/// Returns whether this alarm says that a server lacks the vote of the store.
pub(in crate::elector::view) fn denies_store(alarm: &str, server: &str, tie: &str) -> bool {
    alarm.starts_with(&cannot_use(server, tie)) || alarm.starts_with(&broke_its_word(tie))
}

/// Returns that this node leads only by the store. The other members receive this too: an observer may
/// reach both servers, and no third server reports the cut. The text has no age, because each change of a
/// text is sent to the clients that listen.
pub(in crate::elector::view) fn in_use(status: &Status) -> Option<(Level, String)> {
    let (member, store) = of(status)?;
    let (tie, node) = (&member.name, &status.node);
    (store.in_use && other_server(status).is_none()).then(|| {
        let is_there =
            |it: &Member| it.name != *node && it.voter && it.store.is_none() && it.connected;
        let why = if status.members.iter().any(is_there) {
            "the other server cannot vote"
        } else {
            "it reaches no other server with a vote"
        };
        (Degraded, format!("{node} leads by its promise in {tie}, because {why}"))
    })
}

/// Returns that a server is too old to use the store, or that such a server has led and dropped the
/// address.
pub(super) fn of_first_release(status: &Status) -> Option<(Level, String)> {
    if let Some(Member { name, .. }) = status.members.iter().find(|it| it.address == NO_SERVER) {
        let text = format!(
            "{name} was a record in a store, and bossd {FIRST} has dropped its address as leader: \
             upgrade all servers, run `bossctl member remove {name}`, and then `bossctl apply`"
        );
        return Some((Degraded, text));
    }
    let tie = &of(status)?.0.name;
    let is_old = |member: &&Member| member.voter && member.version.as_deref() == Some(FIRST);
    let old = &status.members.iter().find(is_old)?.name;
    let text = format!(
        "{old} cannot be boss by the vote of {tie}, and drops its address if it leads: upgrade bossd \
         {FIRST} there"
    );
    Some((Degraded, text))
}

/// Returns that the first write after the loss of the other server could take too long: it must be
/// answered before the lease ends, and begins after two heartbeats. The other members receive this if
/// it is more than a remark, because their own answers may be faster.
pub(super) fn slow(status: &Status) -> Option<(Level, String)> {
    let (member, store) = of(status)?;
    let timing = &status.timing;
    let room = timing.lease_ms.saturating_sub(timing.heartbeat_ms.saturating_mul(2));
    let (took, longest) = (store.took_ms?, store.longest_ms?);
    let other = other_server(status).filter(|_| longest > room)?;
    let longest = Span::from_millis(longest);
    let needed_s = lease_for(Span::from_millis(timing.heartbeat_ms), longest);
    let remedy = if Span::from_secs(needed_s) <= LONGEST_LEASE {
        format!("lease = \"{needed_s}s\" in [timing] prevents it")
    } else {
        "use a faster store".to_owned()
    };
    let (tie, node) = (&member.name, &status.node);
    let text = format!(
        "{tie} took {longest} for an answer at worst: if {other} is lost while {node} is boss, \
         {node} may have to demote for a moment; {remedy}"
    );
    // One slow answer in a long time is only a remark.
    Some((if took > room { Degraded } else { Safe }, text))
}

/// Returns that a server which this node does not see may be the boss by its promise in the store.
pub(super) fn hidden_boss(status: &Status) -> Option<String> {
    let (member, store) = of(status)?;
    let (to, promise) = status.hidden_boss().zip(store.promise.as_ref())?;
    let (tie, node) = (&member.name, &status.node);
    let whole = Span::from_millis(promise.renewed_ms.saturating_add(promise.left_ms));
    let is_out = !member.votes_now() || !successors_of(status, to).any(|it| it.name == *node);
    let then = if is_out || status.paused.is_some() {
        format!("{node} cannot take over; `bossctl explain` says why")
    } else {
        format!("{node} can take over {whole} after {to} has renewed it for the last time")
    };
    Some(format!(
        "{node} cannot reach {to}, which has a promise in {tie} and may be the boss: {then}"
    ))
}

/// Returns the other server with a vote, if it is connected.
fn other_server(status: &Status) -> Option<&str> {
    let me = status.member(&status.node).filter(|me| me.voter)?;
    let mut others = status.members.iter().filter(|member| member.name != me.name);
    let other = others.find(|member| member.store.is_none() && member.votes_now())?;
    Some(&other.name)
}

#[cfg(test)]
mod tests {
    use control::model::{Kind, StorePromise, StoreStatus};

    use super::super::judge;
    use super::*;

    /// Alpha is boss, beta answers, and gamma is a store that works.
    fn status(store: StoreStatus) -> Status {
        let golden = include_str!("../../../../../control/tests/status.json");
        let mut status: Status = serde_json::from_str(golden).expect("the golden document");
        status.alarms.clear();
        status.quorum.connected = 3;
        for member in &mut status.members {
            (member.connected, member.drained, member.held_off) = (true, None, None);
        }
        status.members[2].store = Some(store);
        status
    }

    fn reasons(status: &Status) -> String {
        judge(status).reasons.join("\n")
    }

    fn promise(to: &str) -> StorePromise {
        StorePromise { to: to.to_owned(), renewed_ms: 2_000, left_ms: 8_000 }
    }

    #[test]
    fn a_server_of_the_first_release_cannot_use_a_store_and_drops_its_address() {
        let mut status = status(StoreStatus::default());
        assert_eq!(of_first_release(&status), None);
        status.members[0].version = Some(FIRST.to_owned());
        assert!(reasons(&status).contains("alpha cannot be boss by the vote of gamma"));
        (status.members[2].store, status.members[2].address) = (None, NO_SERVER.to_owned());
        assert!(reasons(&status).contains("`bossctl member remove gamma`"), "{}", reasons(&status));
    }

    #[test]
    fn a_store_that_one_server_cannot_use_is_told_to_all() {
        let trouble = Some("403".to_owned());
        let status = status(StoreStatus { trouble, ..StoreStatus::default() });
        let text = "beta cannot use gamma: 403; if alpha is lost, beta cannot be boss";
        assert!(reasons(&status).contains(text), "{}", reasons(&status));
        let told = super::super::of_this_node(&status);
        assert!(told.contains(&(Degraded, text.to_owned())), "{told:?}");
    }

    #[test]
    fn an_overdue_check_is_told_while_the_store_votes_and_can_be_checked() {
        let check_overdue = Some("504".to_owned());
        let store = StoreStatus { checked_s: Some(1), check_overdue, ..StoreStatus::default() };
        let unusable = status(StoreStatus { trouble: Some("403".to_owned()), ..store.clone() });
        assert_eq!(unchecked(&unusable), None);
        let mut status = status(store);
        assert!(reasons(&status).contains("gamma still votes for beta"), "{}", reasons(&status));
        status.members[0].connected = false;
        assert_eq!(unchecked(&status), None);
    }

    #[test]
    fn a_leader_that_needs_the_store_says_so() {
        let store =
            StoreStatus { in_use: true, promise: Some(promise("beta")), ..StoreStatus::default() };
        let mut status = status(store);
        // It also asks the store while the members change.
        assert!(!reasons(&status).contains("promise"), "{}", reasons(&status));
        status.members[0].connected = false;
        let told = reasons(&status);
        assert!(told.contains("beta leads by its promise in gamma, because"), "{told}");
    }

    #[test]
    fn a_boss_that_is_cut_off_from_this_node_is_not_taken_for_lost() {
        let mut status =
            status(StoreStatus { promise: Some(promise("alpha")), ..StoreStatus::default() });
        (status.boss, status.members[0].connected) = (None, false);
        let told = reasons(&status);
        assert!(told.contains("beta cannot reach alpha, which has a promise in gamma"), "{told}");
        assert!(
            told.contains("take over 10.0 s after alpha has") && !told.contains("no boss"),
            "{told}"
        );
        assert_eq!(judge(&status).level, Unsafe);
        let paused =
            Status { paused: serde_json::from_str("{}").expect("a pause"), ..status.clone() };
        assert!(reasons(&paused).contains("beta cannot take over"), "{}", reasons(&paused));
        let obstacles: [fn(&mut Status); 3] = [
            |status| status.members[2].connected = false,
            |status| status.members[1].hooks_ok = Some(false),
            |status| status.members[1].kind = Kind::Witness,
        ];
        for obstacle in obstacles {
            let mut status = status.clone();
            obstacle(&mut status);
            assert!(reasons(&status).contains("beta cannot take over"), "{}", reasons(&status));
        }
        status.members[1].vote_lost = Some("its state directory is new".to_owned());
        assert!(reasons(&status).contains("beta cannot take over"), "{}", reasons(&status));
        status.members[0].connected = true;
        assert!(reasons(&status).contains("no boss"), "{}", reasons(&status));
    }

    #[test]
    fn a_store_that_is_slower_than_the_lease_permits_is_told_with_a_lease_that_is_enough() {
        // lan: 400 ms, less two heartbeats of 80 ms.
        let store = |took, longest| StoreStatus {
            took_ms: Some(took),
            longest_ms: Some(longest),
            ..StoreStatus::default()
        };
        let told = |took, longest| judge(&status(store(took, longest))).reasons.join("\n");
        assert!(!told(240, 240).contains("took"));
        let is_sent = |took| {
            let sent = super::super::of_this_node(&status(store(took, 1_400)));
            sent.iter().any(|(_, text)| text.contains("beta may have to demote"))
        };
        assert!(is_sent(400) && !is_sent(40), "a remark stays on its server");
        let slow = told(40, 1_400);
        assert!(slow.contains("took 1400 ms") && slow.contains("lease = \"3s\""), "{slow}");
        assert!(told(40, 8_000).contains("use a faster store"));
        let mut rare = status(store(600, 600));
        (rare.timing.heartbeat_ms, rare.timing.lease_ms) = (1_000, 2_500);
        let told = reasons(&rare);
        assert!(told.contains("lease = \"3s\""), "not a shorter one: {told}");
    }
}
