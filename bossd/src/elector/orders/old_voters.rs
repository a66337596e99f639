//! Refuses commands that a voter of the first release would undo. If such a voter leads, it publishes a
//! cluster state without the parts that it does not know.

use control::interface::{Refusal, RefusalKind};
use election::{ClusterState, Command, MemberChange, NodeId, Policy, WhenAllFail};

use crate::elector::peers::hello;

/// Returns why this command has to wait for an upgrade, or `None` if it need not. `features` returns what
/// a member announced last.
pub(super) fn needs_upgrade(
    command: &Command,
    state: &ClusterState,
    features: impl Fn(&str) -> Option<u64>,
) -> Option<Refusal> {
    let is_old =
        |node: &&NodeId| features(node.as_str()).is_some_and(|it| it & hello::MEMBERS == 0);
    let text = match command {
        Command::Apply(settings) => {
            let what = new_in(&settings.policy, &state.policy)?;
            let old = state.members.voting().find(is_old)?;
            format!(
                "nothing was published: {old} would forget {what} when it leads. Upgrade and restart \
                 bossd on {old} first"
            )
        }
        Command::Member(MemberChange::SetKind { node, kind }) if kind.votes() && is_old(&node) => {
            format!(
                "with a vote for {node}, no member could change any more. Upgrade and restart bossd on \
                 {node} first"
            )
        }
        _ => return None,
    };
    Some(Refusal::new(RefusalKind::Refused, text))
}

/// Returns a setting that the first release does not know, and that the cluster does not have yet.
fn new_in(wanted: &Policy, present: &Policy) -> Option<&'static str> {
    let releases = |policy: &Policy| policy.when_all_fail == WhenAllFail::Release;
    let settings = [
        ("[[role]]", !wanted.roles.is_empty() && wanted.roles != present.roles),
        ("the program in prefer", wanted.script.is_some() && wanted.script != present.script),
        ("when-all-fail", releases(wanted) && !releases(present)),
    ];
    settings.into_iter().find_map(|(name, is_new)| is_new.then_some(name))
}

#[cfg(test)]
mod tests {
    use election::{Kind, RoleName, RoleRule, Settings, Share};

    use super::*;
    use crate::elector::view::explain::tests::snapshot;

    /// Returns the refusal if `old` runs the first release.
    fn refusal(command: &Command, state: &ClusterState, old: &str) -> Option<String> {
        let features = |node: &str| Some(if node == old { 0 } else { hello::MEMBERS });
        needs_upgrade(command, state, features).map(|refusal| refusal.text)
    }

    #[test]
    fn a_setting_that_an_old_voter_would_forget_waits_for_its_upgrade() {
        let state = (*snapshot().state).clone();
        let plain = || state.policy.clone();
        let green = RoleRule { name: RoleName::new("green"), share: Share::Count(1) };
        for (policy, name) in [
            (Policy { roles: vec![green], ..plain() }, "[[role]]"),
            (Policy { script: Some("/bin/lag".to_owned()), ..plain() }, "the program in prefer"),
            (Policy { when_all_fail: WhenAllFail::Release, ..plain() }, "when-all-fail"),
        ] {
            let has_it = ClusterState { policy: policy.clone(), ..state.clone() };
            let settings = Settings { timing: state.timing, policy, priorities: [].into() };
            let apply = Command::Apply(Box::new(settings));
            let why = refusal(&apply, &state, "alpha").expect(name);
            assert!(why.contains(&format!("alpha would forget {name}")), "{why}");
            assert_eq!(refusal(&apply, &state, "no member"), None);
            assert_eq!(refusal(&apply, &has_it, "alpha"), None, "other settings may change");
        }
    }

    #[test]
    fn an_old_member_gets_no_vote() {
        let state = snapshot().state;
        let set =
            |kind| Command::Member(MemberChange::SetKind { node: NodeId::new("gamma"), kind });
        assert!(refusal(&set(Kind::Voter), &state, "gamma").is_some());
        assert_eq!(refusal(&set(Kind::Observer), &state, "gamma"), None);
        assert_eq!(refusal(&set(Kind::Voter), &state, "no member"), None);
    }
}
