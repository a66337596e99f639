//! What the status says of a member that is a record in a store. It has no server and no
//! connection: its answers to this node take their place.

use control::model::{Member, Presence, Status, StorePromise, StoreStatus};
use election::{ClusterState, NodeId, Snapshot, Span, StoreView, Timing, Version};

/// N7: a record that no leader needs is read every five minutes. The rest is for a slow answer.
const ANSWERS_WITHIN: Span = Span::from_secs(310);

/// N9. The leader recognises the alarm of the other server by this, so it must stay the same.
pub const MISSING: &str = "its record is missing: was it deleted? The boss makes a new one when both \
                           servers have been connected for some seconds";

/// The remedy for credentials that expire.
pub const REPLACE: &str = "put a new one into the file of [store] credentials, and run `bossctl \
                           reload` (or restart bossd, if that is a credential of the unit)";

/// What the driver knows of the record, when a picture is painted.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct StoreFacts {
    pub view: StoreView,
    /// How long the last answer took, and the slowest one of this elector's life.
    pub took: Span,
    pub longest: Span,
    /// Why the store was refused.
    pub unfit: Option<String>,
    /// This server can only read it. The trouble in the view says why.
    pub cannot_write: bool,
    /// The store has no record, although the cluster knows one.
    pub is_missing: bool,
    /// The version in the record, if that has no vote in this node's state.
    pub unbound: Option<Version>,
    /// When the trouble in the view began, in seconds since 1970.
    pub failing_since_s: Option<u64>,
    /// How long ago that was.
    pub failing_for: Option<Span>,
    /// When it was last tested, in seconds since 1970.
    pub checked_s: Option<u64>,
    /// How long a write usually took then.
    pub typical: Option<Span>,
    /// Why the weekly check has no result, if the last result is eight days old.
    pub check_overdue: Option<String>,
    /// When the credentials in use expire, in seconds since 1970, if they state it.
    pub credentials_end_s: Option<i64>,
    /// Says so if that is soon or past.
    pub credentials_warning: Option<String>,
}

/// Returns the member that is a store.
pub(in crate::elector) fn of(status: &Status) -> Option<(&Member, &StoreStatus)> {
    status.members.iter().find_map(|member| Some((member, member.store.as_ref()?)))
}

/// Returns the lease, in seconds, that leaves enough time for the longest answer of a store: when the
/// other server is lost, the boss notices it after two heartbeats, and then writes the record.
pub(crate) fn lease_for(heartbeat: Span, longest: Span) -> u64 {
    let enough = longest.plus(longest.max(heartbeat.times(2)));
    enough.as_millis().div_ceil(1_000)
}

/// Returns the remedy if the answers of a store usually come after their requests were given up (N1).
pub(in crate::elector) fn too_slow(timing: &Timing, typical: Span) -> Option<String> {
    (typical > timing.store_patience()).then(|| {
        let lease = lease_for(timing.heartbeat, typical);
        format!("it took {typical} to answer, and needs at least lease = \"{lease}s\" in [timing]")
    })
}

/// N7: returns whether a node reads the record. Only one that has a vote or waits for it does.
pub(in crate::elector) fn is_read_by(node: &NodeId, state: &ClusterState) -> bool {
    let me = state.members.find(node);
    me.is_some_and(|me| me.kind.votes() || me.returns_as.is_some())
}

/// Completes the entry of the store. Without `facts`, this node does not ask the store, and the
/// entry has what the leader tells of it.
pub(super) fn complete(member: &mut Member, facts: Option<&StoreFacts>, snapshot: &Snapshot) {
    // It has none. The leader gets an answer about hooks from every voter.
    member.hooks_ok = None;
    let Some(StoreFacts {
        view,
        took,
        longest,
        unfit,
        cannot_write,
        is_missing,
        unbound,
        failing_since_s,
        failing_for,
        checked_s,
        typical,
        check_overdue,
        credentials_end_s,
        credentials_warning,
    }) = facts
    else {
        member.store = Some(StoreStatus::default());
        return;
    };
    let answers = view.answered.is_some_and(|ago| ago < ANSWERS_WITHIN);
    // The proxy connects the record to the node while it has a vote.
    let is_linked = |name: &str| {
        let peer = snapshot.peers.iter().find(|peer| peer.node.as_str() == name);
        peer.is_some_and(|peer| peer.connected)
    };
    let votes = answers
        && unfit.is_none()
        && !cannot_write
        && !view.broke_its_word
        && is_linked(&member.name);
    let with_remedy = |trouble: &String| {
        let remedy = typical.and_then(|typical| too_slow(&snapshot.state.timing, typical));
        remedy.map_or_else(|| trouble.clone(), |remedy| format!("{trouble}; {remedy}"))
    };
    let trouble = unfit.clone().or_else(|| view.trouble.as_ref().map(with_remedy));
    member.connected = votes || (answers && trouble.is_none());
    member.presence = Some(if member.connected { Presence::Connected } else { Presence::Lost });
    // N7: the last answer can be minutes older than the loss.
    let lost = failing_for.filter(|_| !member.connected);
    member.last_seen_ms = view.answered.map(|ago| lost.unwrap_or(ago).as_millis());
    let took = view.answered.map(|_| *took);
    member.rtt_us = took.map(|took| took.as_nanos() / 1_000);
    // A single failure is repeated, and changes nothing.
    let trouble = (!votes).then(|| {
        // N9: no leader replaces such a record.
        let is_later =
            snapshot.leader.is_some() && unbound.is_some_and(|it| it.term > snapshot.term);
        trouble.unwrap_or_else(|| without_vote(view, *is_missing, is_later).to_owned())
    });
    member.vote_lost = trouble.clone().filter(|_| member.connected);
    member.store = Some(StoreStatus {
        answered_ms: view.answered.map(Span::as_millis),
        took_ms: took.map(Span::as_millis),
        longest_ms: view.answered.map(|_| longest.as_millis()),
        checked_s: *checked_s,
        check_overdue: check_overdue.clone(),
        failing_since_s: failing_since_s.filter(|_| !votes && unfit.is_none()),
        trouble,
        broke_its_word: view.broke_its_word,
        promise: view.promise.as_ref().map(|(to, renewed)| StorePromise {
            to: to.to_string(),
            renewed_ms: renewed.as_millis(),
            // The sum stays the same.
            left_ms: view.promise_lasts.as_millis().saturating_sub(renewed.as_millis()),
        }),
        in_use: view.leads_by_it,
        credentials_end_s: *credentials_end_s,
        credentials_warning: credentials_warning.clone(),
    });
}

/// Returns why a record has no vote although nothing has failed (N9).
fn without_vote(view: &StoreView, is_missing: bool, is_later: bool) -> &'static str {
    match view.answered {
        None => "the store has not answered yet",
        Some(_) if is_missing => MISSING,
        Some(_) if is_later => {
            "the record is from a later cluster with the same name and authority, such as a trial: use \
             another key. If that cluster no longer exists, delete the object, and run `bossctl reload` on \
             the boss"
        }
        Some(_) => {
            "the record gets its vote when both servers have been connected for some seconds. If \
             they are and this stays, run `bossctl reload` on the boss"
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use control::model::Level;
    use election::{Address, Kind, Members, Moment, PeerView, Term};

    use super::*;
    use crate::elector::peers::health::Health;
    use crate::elector::view::explain::tests::{background, snapshot};
    use crate::elector::view::picture::Picture;

    /// Beta's view: alpha leads, and gamma is a store.
    fn with_store(facts: Option<StoreFacts>, is_linked: bool) -> Status {
        painted(facts, is_linked, None).status().clone()
    }

    /// The same, with a report of alpha.
    fn painted(facts: Option<StoreFacts>, is_linked: bool, alpha_says: Option<Health>) -> Picture {
        let mut snapshot = snapshot();
        let members = snapshot.state.members.iter().map(|(name, member)| {
            let mut member = member.clone();
            if member.kind == Kind::Witness {
                member.address = Address::Store("s3:https://s3.example.com/ha/web".to_owned());
                member.drained = None;
            }
            (name.clone(), member)
        });
        let members = Members::new(members.collect::<Vec<_>>()).expect("valid");
        Arc::make_mut(&mut snapshot.state).members = members;
        let gamma = NodeId::new("gamma");
        snapshot.peers.retain(|peer| peer.node != gamma);
        let alpha = snapshot.peers[0].clone();
        snapshot.peers.push(PeerView { node: gamma, connected: is_linked, ..alpha });
        let mut background = background(Ok(()));
        background.store = facts;
        if let Some(health) = alpha_says {
            background.set_health(NodeId::new("alpha"), health);
        }
        background.paint(Moment::default(), snapshot, Vec::new())
    }

    fn facts() -> StoreFacts {
        let view = StoreView { answered: Some(Span::from_secs(180)), ..StoreView::default() };
        let (took, longest) = (Span::from_millis(41), Span::from_millis(60));
        StoreFacts { view, took, longest, checked_s: Some(1_790_000_000), ..StoreFacts::default() }
    }

    fn store(status: &Status) -> &Member {
        status.member("gamma").expect("a member")
    }

    fn reasons(status: &Status) -> String {
        status.posture.reasons.join("\n")
    }

    #[test]
    fn a_store_that_answers_counts_as_a_connected_vote_until_its_next_reading_is_overdue() {
        let status = with_store(Some(facts()), true);
        let gamma = store(&status);
        assert!(gamma.votes_now() && gamma.rtt_us == Some(41_000), "{gamma:?}");
        assert_eq!(status.quorum.connected, 2, "beta and gamma");
        let mut late = facts();
        late.view.answered = Some(Span::from_secs(311));
        assert!(!store(&with_store(Some(late), true)).votes_now());
        // One failure is repeated at once.
        let mut once = facts();
        (once.view.trouble, once.failing_since_s) = (Some("503".to_owned()), Some(1_790_000_000));
        let status = with_store(Some(once.clone()), true);
        let shown = store(&status).store.clone().expect("a store");
        assert_eq!((shown.trouble, shown.failing_since_s), (None, None));
        let status = with_store(Some(once), false);
        assert!(!store(&status).connected);
        let wanted = "beta cannot use gamma: since 2026-09-21 14:13:20 UTC, 503";
        assert!(reasons(&status).contains(wanted), "{}", reasons(&status));
    }

    #[test]
    fn a_voter_cannot_use_the_store_while_its_last_report_is_from_before_it_asked_it() {
        for (facts_of_sender, is_told) in [(None, true), (Some(facts()), false)] {
            let ignores_store = painted(facts_of_sender, true, None).health().ignores_store;
            let health = Health { ignores_store, ..Health::default() };
            let told = reasons(painted(Some(facts()), true, Some(health)).status());
            assert_eq!(
                told.contains("alpha cannot use gamma: it has not asked"),
                is_told,
                "{told}"
            );
        }
    }

    #[test]
    fn a_record_that_no_leader_replaces_has_to_be_deleted() {
        for (later, remedy) in [(0, "the record gets its vote when"), (1, "delete the object")] {
            let unbound = Some(Version { term: Term(snapshot().term.0 + later), index: 1 });
            let told = reasons(&with_store(Some(StoreFacts { unbound, ..facts() }), false));
            assert!(told.contains(remedy), "{told}");
        }
    }

    #[test]
    fn a_store_is_lost_since_its_first_failure_and_not_since_its_last_answer() {
        let mut facts = StoreFacts { failing_for: Some(Span::from_secs(2)), ..facts() };
        facts.view.answered = Some(Span::from_secs(290));
        facts.view.trouble = Some("503".to_owned());
        for (votes, wanted) in [(true, 290_000), (false, 2_000)] {
            let status = with_store(Some(facts.clone()), votes);
            let (member, store) = of(&status).expect("a store");
            assert_eq!((member.last_seen_ms, store.answered_ms), (Some(wanted), Some(290_000)));
        }
    }

    #[test]
    fn a_store_that_is_too_slow_for_the_lease_has_the_remedy() {
        let mut slow = StoreFacts { typical: Some(Span::from_millis(1_131)), ..facts() };
        slow.view.trouble = Some("no answer within 1000 ms".to_owned());
        let told = reasons(&with_store(Some(slow), false));
        assert!(told.contains("to answer, and needs at least lease = \"3s\""), "{told}");
    }

    #[test]
    fn a_store_that_was_refused_or_broke_its_word_has_no_vote() {
        let unfit = Some("it ignores If-Match".to_owned());
        let status = with_store(Some(StoreFacts { unfit, ..facts() }), true);
        assert!(!store(&status).votes_now());
        assert!(reasons(&status).contains("it ignores If-Match"), "{}", reasons(&status));
        let mut broken = facts();
        broken.view.broke_its_word = true;
        let status = with_store(Some(broken), true);
        assert!(!store(&status).votes_now());
        assert_eq!(status.posture.level, Level::Unsafe);
        assert!(reasons(&status).contains("gamma broke its word"), "{}", reasons(&status));
    }

    #[test]
    fn a_promise_in_the_record_is_shown_with_its_end() {
        let mut held = facts();
        held.view.promise = Some((NodeId::new("alpha"), Span::from_secs(4)));
        held.view.promise_lasts = Span::from_secs(60);
        let status = with_store(Some(held), true);
        let promise = store(&status).store.as_ref().and_then(|it| it.promise.clone());
        let wanted = StorePromise { to: "alpha".to_owned(), renewed_ms: 4_000, left_ms: 56_000 };
        assert_eq!(promise, Some(wanted));
    }

    #[test]
    fn a_node_that_does_not_ask_the_store_still_knows_that_it_is_one() {
        let status = with_store(None, false);
        assert_eq!(store(&status).store, Some(StoreStatus::default()));
    }
}
