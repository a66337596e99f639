//! The log lines about drains and pauses, which every node writes. The leader also ends those whose
//! time is over.

use election::{ClusterState, Command, NodeId, Span, Standing};
use tracing::info;

use crate::clock::{self, utc};
use crate::elector::driver::Driver;

impl Driver {
    /// Ends what is over by the leader's wall clock. This waits while another command is in
    /// progress, because that command may extend a drain. The next check follows soon.
    pub(crate) fn end_expired(&mut self, state: &ClusterState) {
        // N11: the end of its own drain ends the wait of a server that gives way.
        let gives_way = |driver: &Self| driver.node.gives_way_for(clock::now()) > Span::ZERO;
        let leads = self.node.standing() == Standing::Leader;
        if !(leads || gives_way(self)) || self.forwards.is_waiting_for_core() {
            return;
        }
        let Some(command) = over(state, self.background.me(), clock::wall_s()) else { return };
        if self.node.spares_disk_for_expiry(clock::now(), clock::wall_s()) {
            return;
        }
        let line = match &command {
            Command::Undrain { node } => format!("the time of the drain of {node} is over"),
            _ => "the time of the pause is over".to_owned(),
        };
        if self.forwards.command(command, &mut self.node) {
            info!("{line}");
        } else if !leads && !gives_way(self) {
            info!("{line}, so this server waits for the other one no longer");
        }
    }
}

/// Returns the command that ends one drain or pause whose time is over. The drain of `me` comes before
/// other drains, because it can end its wait (N11).
fn over(state: &ClusterState, me: &NodeId, wall_s: u64) -> Option<Command> {
    let is_over = |until: Option<u64>| until.is_some_and(|until| until <= wall_s);
    if state.paused.as_ref().is_some_and(|paused| is_over(paused.until)) {
        return Some(Command::Resume);
    }
    let drains = state.members.iter().filter_map(|(node, member)| {
        member.drained.as_ref().filter(|drained| is_over(drained.until)).map(|_| node)
    });
    drains.min_by_key(|node| *node != me).map(|node| Command::Undrain { node: node.clone() })
}

/// Returns a log line for each drain and pause that begins, ends or changes between two states.
/// `before` is `None` for the first state.
pub(super) fn changes(before: Option<&ClusterState>, after: &ClusterState) -> Vec<String> {
    let mut lines = Vec::new();
    let was_paused = before.and_then(|state| state.paused.as_ref());
    match &after.paused {
        Some(paused) if was_paused != Some(paused) => {
            let how = how(paused.until, &paused.reason);
            lines.push(format!("paused{how}: no new boss is promoted"));
        }
        None if was_paused.is_some() => lines.push("no longer paused".to_owned()),
        _ => {}
    }
    for (node, member) in after.members.iter() {
        let earlier = before.and_then(|state| state.members.find(node));
        let was_drained = earlier.and_then(|member| member.drained.as_ref());
        match &member.drained {
            Some(drained) if was_drained != Some(drained) => {
                let how = how(drained.until, &drained.reason);
                lines.push(format!("{node} is drained{how}"));
            }
            None if was_drained.is_some() => lines.push(format!("{node} is no longer drained")),
            _ => {}
        }
    }
    lines
}

fn how(until: Option<u64>, reason: &str) -> String {
    let until = until.map_or_default(|until| format!(" until {}", utc(until)));
    if reason.is_empty() { until } else { format!("{until} ({reason})") }
}

#[cfg(test)]
mod tests {
    use election::{Address, Drained, Kind, Member, Members, Paused, Policy, Profile, Timing};

    use super::*;

    fn cluster_state() -> ClusterState {
        let member =
            |name: &str| Member::new(Address::Host(name.to_owned(), 26_770), Kind::Voter, 0);
        let members = ["alpha", "beta"].map(|name| (NodeId::new(name), member(name)));
        let members = Members::new(members).expect("valid");
        ClusterState::unborn(members, Timing::of(Profile::Lan), Policy::default())
    }

    fn drained(state: &mut ClusterState, node: &str, until: Option<u64>, reason: &str) {
        let drained = Drained { until, reason: reason.to_owned() };
        let members = state.members.iter().map(|(name, member)| {
            let mut member = member.clone();
            if name.as_str() == node {
                member.drained = Some(drained.clone());
            }
            (name.clone(), member)
        });
        state.members = Members::new(members.collect::<Vec<_>>()).expect("valid");
    }

    #[test]
    fn drains_and_pauses_end_by_the_wall_clock() {
        let over = |state: &ClusterState, wall_s| over(state, &NodeId::new("beta"), wall_s);
        let mut state = cluster_state();
        drained(&mut state, "alpha", None, "");
        drained(&mut state, "beta", Some(1_000), "");
        assert_eq!(over(&state, 999), None);
        let undrain = Command::Undrain { node: NodeId::new("beta") };
        assert_eq!(over(&state, 1_000), Some(undrain.clone()));
        drained(&mut state, "alpha", Some(1_000), "");
        assert_eq!(over(&state, 1_000), Some(undrain.clone()), "its own drain comes first");
        state.paused = Some(Paused { until: None, reason: String::new() });
        assert_eq!(over(&state, 2_000), Some(undrain));
        state.paused = Some(Paused { until: Some(1_500), reason: String::new() });
        assert_eq!(over(&state, 2_000), Some(Command::Resume));
    }

    #[test]
    fn the_log_tells_what_begins_changes_and_ends_once() {
        let before = cluster_state();
        assert!(changes(None, &before).is_empty());
        let mut after = before.clone();
        drained(&mut after, "beta", Some(1_790_000_000), "new disk");
        after.paused = Some(Paused { until: None, reason: String::new() });
        let lines = [
            "paused: no new boss is promoted",
            "beta is drained until 2026-09-21 14:13:20 UTC (new disk)",
        ];
        assert_eq!(changes(None, &after), lines);
        assert_eq!(changes(Some(&before), &after), lines);
        assert!(changes(Some(&after), &after).is_empty());
        let mut longer = after.clone();
        drained(&mut longer, "beta", None, "new disk");
        assert_eq!(changes(Some(&after), &longer), ["beta is drained (new disk)"]);
        assert_eq!(
            changes(Some(&after), &before),
            ["no longer paused", "beta is no longer drained"]
        );
    }
}
