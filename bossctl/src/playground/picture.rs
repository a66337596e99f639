//! The contents of the full screen as plain values: the [`Overview`] of the cluster with the state
//! of each node's processes, and the recent events. This module sends no requests and draws
//! nothing.

use control::model::{Phase, Status};

use super::feeds::LogLine;
use super::timeline::Entry;
use super::watch::Sight;
use crate::screen::members::{self, Link, Own, Row, State};
use crate::screen::overview::Overview;

#[derive(Clone, Debug)]
pub(super) struct PlaygroundPicture {
    pub(super) overview: Overview,
    /// The times of each boss, oldest first.
    pub(super) reigns: Vec<ShownReign>,
    /// The time since the last boss, if no node is boss at present.
    pub(super) nobody_for_ms: Option<u64>,
    /// The hook calls, oldest first.
    pub(super) calls: Vec<String>,
    /// The log lines, oldest first.
    pub(super) log: Vec<LogLine>,
    /// The results of keys, oldest first.
    pub(super) said: Vec<String>,
    /// Whether the explanation of the keys replaces the panels.
    pub(super) help: bool,
}

/// An entry of the timeline, with times of day.
#[derive(Clone, Debug)]
pub(super) struct ShownReign {
    pub(super) from: String,
    /// `None` if the node is still boss.
    pub(super) until: Option<String>,
    pub(super) for_ms: u64,
    pub(super) entry: Entry,
}

/// The state of a node that the playground knows without a request.
#[derive(Clone, Debug, Default)]
pub(super) struct Hands {
    pub(super) name: String,
    /// Whether the main process exists.
    pub(super) running: bool,
    /// Whether a key has frozen the node.
    pub(super) frozen: bool,
    /// Whether a key has isolated the node.
    pub(super) isolated: bool,
    /// A short description of the exit status.
    pub(super) ended: Option<String>,
}

/// Returns the index of the node whose view of the cluster is shown: the boss, else a node that is
/// not isolated.
pub(super) fn seer(sights: &[Option<Sight>], hands: &[Hands]) -> Option<usize> {
    let status = |at: usize| sights[at].as_ref().map(|sight| &sight.status);
    let answering: Vec<_> = (0..sights.len())
        .filter(|at| status(*at).is_some() && hands[*at].running && !hands[*at].frozen)
        .collect();
    let acts = |at: &&usize| status(**at).is_some_and(|it| it.this.phase == Phase::Boss);
    let connected = |at: &&usize| !hands[**at].isolated;
    let found = answering.iter().find(acts).or_else(|| answering.iter().find(connected));
    found.or(answering.first()).copied()
}

/// Returns the state of the cluster as the seer reports it. The rows are those of [`row`].
pub(super) fn overview(seer: Option<&Sight>, reigns: &[ShownReign], rows: Vec<Row>) -> Overview {
    let title = "boss playground".to_owned();
    let Some(Sight { status, if_lost, .. }) = seer else {
        return Overview {
            title,
            now: String::new(),
            level: None,
            reasons: vec!["no node answers".to_owned()],
            facts: Vec::new(),
            has_sums: false,
            if_lost: None,
            rows,
            chosen: 0,
        };
    };
    let epoch = status.boss.as_ref().map(|boss| boss.epoch);
    let reign = reigns.iter().find(|reign| Some(reign.entry.epoch) == epoch);
    let overview = Overview::of(status, reign.map(|reign| reign.from.as_str()));
    Overview { title, if_lost: if_lost.clone(), rows, ..overview }
}

/// Creates the row of a node. `sight` is the node's own report, `seer` the status of the node whose
/// view is shown.
pub(super) fn row(hands: &Hands, sight: Option<&Sight>, seer: Option<&Status>, now_ms: u64) -> Row {
    let state = match sight {
        // A frozen boss has also ended, but the same key brings it back.
        _ if hands.frozen => State::Frozen,
        _ if !hands.running => State::Ended,
        None => State::Silent,
        Some(sight) => State::Up(sight.status.this.phase),
    };
    let answers = matches!(state, State::Up(_));
    let own = sight.filter(|_| answers).map(|sight| own(sight, now_ms));
    let mut notes = Vec::new();
    if hands.isolated {
        notes.push("cut".to_owned());
    }
    notes.extend(hands.ended.clone().filter(|_| !hands.running));
    let member = seer.and_then(|seer| Some((seer, seer.member(&hands.name)?)));
    let Some((seer, member)) = member else {
        let name = hands.name.clone();
        return Row { name, state, own, role: None, link: None, checks: None, notes };
    };
    let row = members::row(seer, member);
    notes.extend(row.notes);
    let link = row.link.map(|link| Link { heard_ms: member.last_seen_ms, ..link });
    Row { state, own, link, notes, ..row }
}

fn own(sight: &Sight, now_ms: u64) -> Own {
    let Status { this, timing, .. } = &sight.status;
    // The report is slightly old, and the lease has continued to run.
    let passed = now_ms.saturating_sub(sight.at_ms);
    let left = this.lease_left_ms.map(|left| left.saturating_sub(passed));
    Own {
        standing: this.standing,
        term: this.term,
        lease_ms: left.map(|left| (left, timing.lease_ms)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The status of beta, a follower. Alpha is the boss, gamma is lost and drained.
    fn sight() -> Sight {
        let golden = include_str!("../../../control/tests/status.json");
        let status = serde_json::from_str(golden).expect("golden");
        Sight { status, at_ms: 1_000, if_lost: None }
    }

    fn hands(name: &str) -> Hands {
        Hands { name: name.to_owned(), running: true, ..Hands::default() }
    }

    #[test]
    fn a_silent_node_is_shown_as_another_node_sees_it() {
        let beta = sight();
        let row = row(&hands("gamma"), None, Some(&beta.status), 1_000);
        assert_eq!((row.state, row.own.is_none()), (State::Silent, true));
        let link = row.link.expect("beta sees it");
        assert_eq!((link.connected, link.heard_ms), (false, Some(95_000)));
        assert_eq!(row.notes, ["drained", "witness"]);
    }

    #[test]
    fn a_lease_counts_down_between_two_reports() {
        let mut boss = sight();
        boss.status.this.phase = Phase::Boss;
        boss.status.this.lease_left_ms = Some(380);
        for (now_ms, left) in [(1_000, 380), (1_080, 300), (9_000, 0)] {
            let row = row(&hands("beta"), Some(&boss), Some(&boss.status), now_ms);
            assert_eq!(row.own.expect("it answers").lease_ms, Some((left, 400)));
            assert!(row.link.is_none(), "a node has no link to itself");
        }
    }

    #[test]
    fn frozen_and_ended_nodes_are_shown_as_such_despite_their_last_report() {
        let beta = sight();
        let frozen = Hands { frozen: true, isolated: true, ..hands("beta") };
        let shown = row(&frozen, Some(&beta), None, 1_000);
        assert_eq!((shown.state, shown.own.is_none()), (State::Frozen, true));
        assert_eq!(shown.notes, ["cut"]);
        let ended = Some("status 75".to_owned());
        let ended = Hands { running: false, ended, ..hands("beta") };
        let shown = row(&ended, Some(&beta), None, 1_000);
        assert_eq!((shown.state, shown.notes), (State::Ended, vec!["status 75".to_owned()]));
    }

    #[test]
    fn the_view_of_the_boss_comes_first_and_that_of_an_isolated_node_last() {
        let mut boss = sight();
        boss.status.this.phase = Phase::Boss;
        let follower = || Some(sight());
        let free = [hands("alpha"), hands("beta"), hands("gamma")];
        assert_eq!(seer(&[follower(), Some(boss.clone()), None], &free), Some(1));
        let mut cut = free.clone();
        cut[0].isolated = true;
        assert_eq!(seer(&[follower(), follower(), None], &cut), Some(1));
        assert_eq!(seer(&[follower(), None, None], &cut), Some(0));
        cut[1].frozen = true;
        assert_eq!(seer(&[None, Some(boss), None], &cut), None);
    }
}
