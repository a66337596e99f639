//! Decides which hooks a transition calls, in which order, and with which arguments. [`facts`] makes
//! what else they get. Pure: this reads no file and starts nothing.

mod facts;

use super::directory::{Hook, HookKind};
pub use facts::{EVENT, HookContext, HookState, PATH, RUN_DIRECTORY};
use facts::{document, environment};

/// The event that hooks are called for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum HookEvent {
    /// This node becomes boss. The exit status decides whether it does.
    Promote,
    /// This node must stop being boss.
    Demote,
    /// Another node is boss.
    Follow,
    /// This node is still boss, and its hooks announce or restore what they have set up.
    Reassert,
    /// A member joined, left, was lost or came back, or its entry in the list has changed.
    Members,
    /// A check of this server fails.
    Fault,
    /// No check of this server fails any more.
    Recover,
    /// This node has another role, or none any more.
    Role,
    /// An operator has sent a message to all members.
    Message,
    /// The daemon stops.
    Stop,
}

/// One call of one hook, ready for a runner.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Call {
    pub hook: Hook,
    pub event: HookEvent,
    pub args: Vec<String>,
    /// The whole environment: nothing is inherited.
    pub env: Vec<(&'static str, String)>,
    /// The standard input: the same facts as JSON.
    pub stdin: String,
    /// The facts from which environment and JSON were made.
    pub facts: HookContext,
}

/// Returns the calls of a transition in order. `notified` are the keepalived scripts for the change
/// of state, or for a reassert. They come after the hooks, except in a demote, where they come
/// first.
///
/// Promote and the events that only inform call all hooks in ascending order. Reassert calls only those
/// that were `started`. Demote calls `started` in reverse order. These are the hooks as they were at the
/// promote, so that a hook that has vanished since causes an error instead of being left out.
/// `None` means that they are unknown, for example after a crash: then all of `hooks` are called.
pub fn plan(
    event: HookEvent,
    hooks: &[Hook],
    facts: &HookContext,
    started: Option<&[Hook]>,
    notified: &[Hook],
) -> Vec<Call> {
    let call = |hook: &Hook| Call::new(hook.clone(), event, facts.clone());
    // A keepalived script that a promote has called gets the new state, not the event.
    let is_script =
        |hook: &&Hook| matches!(hook.kind, HookKind::Script { .. } | HookKind::Pipe { .. });
    let started = || started.unwrap_or(hooks).iter().filter(move |hook| !is_script(hook));
    let is_told = |hook: &&Hook| !matches!(hook.kind, HookKind::Target(_));
    match event {
        HookEvent::Promote => hooks.iter().chain(notified).map(call).collect(),
        HookEvent::Follow
        | HookEvent::Members
        | HookEvent::Fault
        | HookEvent::Recover
        | HookEvent::Role
        | HookEvent::Message
        | HookEvent::Stop => hooks.iter().filter(is_told).chain(notified).map(call).collect(),
        // Hooks that were added since the promote are left out, because they would not be demoted.
        HookEvent::Reassert => started().chain(notified).map(call).collect(),
        HookEvent::Demote => notified.iter().chain(started().rev()).map(call).collect(),
    }
}

impl Call {
    fn new(hook: Hook, event: HookEvent, facts: HookContext) -> Self {
        let word = event.as_str().to_owned();
        let args = match &hook.kind {
            HookKind::File => vec![word],
            HookKind::Script { arguments, behind: _ } => arguments.clone(),
            HookKind::Target(words) => words.iter().cloned().chain([word]).collect(),
            HookKind::Pipe { line, owner: _ } => vec![line.clone()],
        };
        Self {
            args,
            hook,
            event,
            env: environment(event, &facts),
            stdin: document(event, &facts),
            facts,
        }
    }

    /// Returns the same call with what is known only at its start: its time limit, and whether the
    /// transition has become urgent since it was planned.
    #[must_use]
    pub fn limited(&self, urgent: bool, deadline_ms: u64) -> Self {
        let facts = HookContext { urgent, deadline_ms, ..self.facts.clone() };
        Self::new(self.hook.clone(), self.event, facts)
    }
}

impl HookEvent {
    pub const ALL: [Self; 10] = [
        Self::Promote,
        Self::Demote,
        Self::Follow,
        Self::Reassert,
        Self::Members,
        Self::Fault,
        Self::Recover,
        Self::Role,
        Self::Message,
        Self::Stop,
    ];

    /// Returns the argument for the hook.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Promote => "promote",
            Self::Demote => "demote",
            Self::Follow => "follow",
            Self::Reassert => "reassert",
            Self::Members => "members",
            Self::Fault => "fault",
            Self::Recover => "recover",
            Self::Role => "role",
            Self::Message => "message",
            Self::Stop => "stop",
        }
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use std::path::PathBuf;

    /// Returns the promote of this hook, in epoch 7.
    pub(crate) fn call_of(hook: &str) -> Call {
        plan(HookEvent::Promote, &hooks(&[hook]), &facts(), None, &[]).remove(0)
    }

    pub(super) fn hooks(names: &[&str]) -> Vec<Hook> {
        let hook = |name: &&str| Hook::new(*name, PathBuf::from("/etc/boss/hooks.d").join(name));
        names.iter().map(hook).collect()
    }

    pub(super) fn facts() -> HookContext {
        HookContext {
            cluster: "web".to_owned(),
            node: "alpha".to_owned(),
            state: HookState::Master,
            epoch: Some(7),
            term: 9,
            current: Some("alpha".to_owned()),
            current_address: None,
            previous: Some("beta".to_owned()),
            reason: "beta was lost".to_owned(),
            transition: "t-1".to_owned(),
            urgent: false,
            deadline_ms: 30_000,
            priority: 100,
            role: None,
            role_epoch: None,
            message: None,
            sender: None,
            members: vec!["alpha".to_owned(), "beta".to_owned()],
            presence: None,
            dry_run: false,
            run_directory: "/run/boss".to_owned(),
        }
    }

    fn names(calls: &[Call]) -> Vec<&str> {
        calls.iter().map(|call| call.hook.name.as_str()).collect()
    }

    #[test]
    fn demote_is_the_exact_reverse_of_what_started() {
        let all = hooks(&["10-a", "20-b", "30-c"]);
        assert_eq!(
            names(&plan(HookEvent::Promote, &all, &facts(), None, &[])),
            ["10-a", "20-b", "30-c"]
        );
        let started = Some(&all[..2]);
        assert_eq!(names(&plan(HookEvent::Demote, &all, &facts(), started, &[])), ["20-b", "10-a"]);
    }

    #[test]
    fn a_demote_after_a_crash_calls_every_hook_in_reverse() {
        let all = hooks(&["10-a", "20-b", "30-c"]);
        assert_eq!(
            names(&plan(HookEvent::Demote, &all, &facts(), None, &[])),
            ["30-c", "20-b", "10-a"]
        );
    }

    #[test]
    fn a_hook_that_started_and_has_vanished_is_still_called() {
        let started = hooks(&["10-a", "20-b"]);
        let now = hooks(&["10-a"]);
        assert_eq!(
            names(&plan(HookEvent::Demote, &now, &facts(), Some(&started), &[])),
            ["20-b", "10-a"]
        );
    }

    #[test]
    fn a_reassert_is_for_what_was_promoted_in_the_same_order() {
        let all = hooks(&["10-a", "20-b", "30-new"]);
        let calls = plan(HookEvent::Reassert, &all, &facts(), Some(&all[..2]), &[]);
        assert_eq!(names(&calls), ["10-a", "20-b"]);
    }

    #[test]
    fn scripts_for_keepalived_come_last_in_a_promote_and_first_in_a_demote() {
        let all = hooks(&["10-a", "20-b"]);
        let script = |name: &str, word: &str| Hook {
            kind: HookKind::Script { arguments: vec![word.to_owned()], behind: None },
            ..Hook::new(name, "/etc/keepalived/notify.sh")
        };
        let up = [script("notify-master", "up"), script("notify", "MASTER")];
        let calls = plan(HookEvent::Promote, &all, &facts(), None, &up);
        assert_eq!(names(&calls), ["10-a", "20-b", "notify-master", "notify"]);
        assert_eq!((&calls[0].args, &calls[2].args), (&vec!["promote".into()], &vec!["up".into()]));
        assert_eq!(calls[2].limited(true, 7).args, ["up"]);
        // The scripts that the promote has called are not called for the event.
        let started: Vec<Hook> = calls.iter().map(|call| call.hook.clone()).collect();
        let down = [script("notify-backup", "down")];
        let calls = plan(HookEvent::Demote, &all, &facts(), Some(&started), &down);
        assert_eq!(names(&calls), ["notify-backup", "20-b", "10-a"]);
        let calls = plan(HookEvent::Reassert, &all, &facts(), Some(&started), &[]);
        assert_eq!(names(&calls), ["10-a", "20-b"]);
    }

    #[test]
    fn what_follows_the_boss_is_last_in_a_promote_first_in_a_demote_and_put_back_last() {
        let mut all = hooks(&["10-a", "boss.target"]);
        all[1].kind = HookKind::Target(vec!["--boss-target".into(), "boss.target".into()]);
        let calls = plan(HookEvent::Promote, &all, &facts(), None, &[]);
        assert_eq!(names(&calls), ["10-a", "boss.target"]);
        assert_eq!(calls[1].args, ["--boss-target", "boss.target", "promote"]);
        assert_eq!(calls[1].limited(true, 7).args, calls[1].args);
        let calls = plan(HookEvent::Demote, &all, &facts(), Some(&all), &[]);
        assert_eq!(names(&calls), ["boss.target", "10-a"]);
        let calls = plan(HookEvent::Reassert, &all, &facts(), Some(&all), &[]);
        assert_eq!(names(&calls), ["10-a", "boss.target"]);
        for event in [HookEvent::Follow, HookEvent::Members, HookEvent::Fault, HookEvent::Stop] {
            assert_eq!(names(&plan(event, &all, &facts(), Some(&all), &[])), ["10-a"]);
        }
    }

    #[test]
    fn nothing_is_demoted_when_nothing_started() {
        assert!(plan(HookEvent::Demote, &hooks(&["10-a"]), &facts(), Some(&[]), &[]).is_empty());
    }
}
