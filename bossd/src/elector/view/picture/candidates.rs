//! The nodes that wait to be added to the cluster, for status.

use std::collections::BTreeMap;

use control::model::JoinCandidate;
use election::{Moment, Span};

/// By name.
#[derive(Clone, Default)]
pub(super) struct Candidates(BTreeMap<String, Knock>);

/// The last attempt to connect, or the last announcement.
#[derive(Clone)]
struct Knock {
    address: String,
    version: Option<String>,
    is_witness: bool,
    at: Moment,
}

impl Candidates {
    /// Handles a sign of life of a node. If there are too many, the oldest is forgotten. An announcement
    /// does not tell whether it `is_witness`.
    pub(super) fn note(
        &mut self,
        now: Moment,
        name: &str,
        address: &str,
        version: Option<String>,
        is_witness: Option<bool>,
    ) {
        let is_witness =
            is_witness.or_else(|| Some(self.0.get(name)?.is_witness)).unwrap_or_default();
        let knock = Knock { address: address.to_owned(), version, is_witness, at: now };
        self.0.insert(name.to_owned(), knock);
        if self.0.len() > MOST {
            let oldest = self.0.iter().max_by_key(|(_, knock)| knock.at.elapsed(now));
            if let Some(name) = oldest.map(|(name, _)| name.clone()) {
                self.0.remove(&name);
            }
        }
    }

    /// Forgets the nodes that are members now.
    pub(super) fn retain(&mut self, waits: impl Fn(&str) -> bool) {
        self.0.retain(|name, _| waits(name));
    }

    /// Returns those that were heard recently.
    pub(super) fn shown(&self, now: Moment) -> Vec<JoinCandidate> {
        let recent = self.0.iter().filter(|(_, knock)| knock.at.elapsed(now) < MEMORY);
        recent
            .map(|(name, knock)| JoinCandidate {
                name: name.clone(),
                address: knock.address.clone(),
                version: knock.version.clone(),
                witness: knock.is_witness,
                last_seen_ms: knock.at.elapsed(now).as_millis(),
            })
            .collect()
    }
}

/// More than anyone adds at once.
const MOST: usize = 16;
/// Each candidate is reported at least once a minute.
const MEMORY: Span = Span::from_secs(150);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_candidate_is_shown_while_it_knocks_and_until_it_is_a_member() {
        let at = |seconds| Moment::default().plus(Span::from_secs(seconds));
        let mut candidates = Candidates::default();
        for is_witness in [Some(true), None] {
            candidates.note(at(0), "delta", "10.0.0.4:26770", Some("0.2.0".to_owned()), is_witness);
        }
        let shown = candidates.shown(at(3));
        let delta = JoinCandidate {
            name: "delta".to_owned(),
            address: "10.0.0.4:26770".to_owned(),
            version: Some("0.2.0".to_owned()),
            witness: true,
            last_seen_ms: 3_000,
        };
        assert_eq!(shown, [delta]);
        assert!(candidates.shown(at(150)).is_empty(), "it has given up");
        candidates.retain(|name| name != "delta");
        assert!(candidates.shown(at(3)).is_empty());
        for n in 0..100 {
            candidates.note(at(n), &format!("n{n}"), "10.0.0.5:26770", None, None);
        }
        let names: Vec<_> = candidates.shown(at(100)).into_iter().map(|it| it.name).collect();
        assert!(names.len() == MOST && names.contains(&"n99".to_owned()), "{names:?}");
    }
}
