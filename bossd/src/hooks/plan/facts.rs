//! The facts for a hook, as environment variables and as a JSON document.

use std::collections::BTreeMap;

use serde::Serialize;

use super::HookEvent;

/// The facts for a hook, passed as environment and as JSON.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct HookContext {
    pub cluster: String,
    pub node: String,
    /// The state of this node after the transition.
    pub state: HookState,
    /// The fencing token, if this node is or was boss, or knows of one.
    pub epoch: Option<u64>,
    pub term: u64,
    /// The boss's name.
    pub current: Option<String>,
    /// The boss's address.
    pub current_address: Option<String>,
    /// The previous boss.
    pub previous: Option<String>,
    /// The reason, as a text for people.
    pub reason: String,
    /// The id of the transition, which is also in the log and the history.
    pub transition: String,
    /// The demote is urgent.
    pub urgent: bool,
    /// How long the hook may take.
    pub deadline_ms: u64,
    /// This node's priority.
    pub priority: u8,
    /// This node's role, if it has one.
    pub role: Option<String>,
    /// The fencing token of this node in its role.
    pub role_epoch: Option<u64>,
    /// The names of all members.
    pub members: Vec<String>,
    /// For [`HookEvent::Members`]: `boss`, `connected`, `left` or `lost`, by the member's name.
    pub presence: Option<BTreeMap<String, &'static str>>,
    /// For [`HookEvent::Message`]: what an operator has said, and the node where that was.
    pub message: Option<String>,
    pub sender: Option<String>,
    /// The hook should only report what it would do.
    pub dry_run: bool,
    /// Where this instance keeps files until the next boot. It is unique to the instance.
    pub run_directory: String,
}

/// The state of the node after the transition, in keepalived's words.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize)]
#[serde(rename_all = "UPPERCASE")]
pub enum HookState {
    /// It is boss.
    Master,
    /// Another node is boss, or none is.
    Backup,
    /// It cannot become boss because it is unhealthy.
    Fault,
    /// The daemon stops.
    Stop,
}

impl HookState {
    /// Returns the word for the hook.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Master => "MASTER",
            Self::Backup => "BACKUP",
            Self::Fault => "FAULT",
            Self::Stop => "STOP",
        }
    }
}

/// Returns the variables. Every variable is set on every call, and empty if it has no value, so
/// that scripts with `set -u` work. A flag is `1` or empty.
pub(super) fn environment(event: HookEvent, facts: &HookContext) -> Vec<(&'static str, String)> {
    // Exhaustive, so that a new fact does not compile until it has a variable.
    let HookContext {
        cluster,
        node,
        state,
        epoch,
        term,
        current,
        current_address,
        previous,
        reason,
        transition,
        urgent,
        deadline_ms,
        priority,
        role,
        role_epoch,
        members,
        presence,
        message,
        sender,
        dry_run,
        run_directory,
    } = facts;
    let states = presence.iter().flatten().map(|(name, state)| format!("{name}={state}"));
    let presence: Vec<_> = states.collect();
    let text = |value: &Option<String>| value.as_deref().map_or_default(one_line);
    let flag = |value: bool| if value { "1".to_owned() } else { String::new() };
    vec![
        ("PATH", PATH.to_owned()),
        (EVENT, event.as_str().to_owned()),
        ("BOSS_CLUSTER", one_line(cluster)),
        ("BOSS_NODE", one_line(node)),
        ("BOSS_STATE", state.as_str().to_owned()),
        ("BOSS_EPOCH", epoch.map_or_default(|epoch| epoch.to_string())),
        ("BOSS_TERM", term.to_string()),
        ("BOSS_CURRENT", text(current)),
        ("BOSS_CURRENT_ADDRESS", text(current_address)),
        ("BOSS_PREVIOUS", text(previous)),
        ("BOSS_REASON", one_line(reason)),
        ("BOSS_TRANSITION", one_line(transition)),
        ("BOSS_URGENT", flag(*urgent)),
        ("BOSS_DEADLINE_MS", deadline_ms.to_string()),
        ("BOSS_PRIORITY", priority.to_string()),
        ("BOSS_ROLE", text(role)),
        ("BOSS_ROLE_EPOCH", role_epoch.map_or_default(|epoch| epoch.to_string())),
        ("BOSS_MEMBERS", one_line(&members.join(" "))),
        ("BOSS_PRESENCE", one_line(&presence.join(" "))),
        ("BOSS_MESSAGE", text(message)),
        ("BOSS_SENDER", text(sender)),
        ("BOSS_DRY_RUN", flag(*dry_run)),
        (RUN_DIRECTORY, one_line(run_directory)),
    ]
}

/// Returns the JSON document, as one line.
pub(super) fn document(event: HookEvent, facts: &HookContext) -> String {
    #[derive(Serialize)]
    struct Document<'a> {
        event: &'static str,
        #[serde(flatten)]
        facts: &'a HookContext,
    }
    let document = Document { event: event.as_str(), facts };
    let mut text = serde_json::to_string(&document).expect("facts are strings and numbers");
    text.push('\n');
    text
}

/// Makes a value that the kernel accepts in an environment. A zero byte in a reason, or a reason of
/// a megabyte, must not prevent a demote. The JSON has the whole text.
fn one_line(value: &str) -> String {
    let mut line: String =
        value.chars().map(|char| if char.is_control() { ' ' } else { char }).collect();
    let mut end = line.len().min(MAX_VALUE);
    while !line.is_char_boundary(end) {
        end -= 1;
    }
    line.truncate(end);
    line
}

/// This variable has the event of a call.
pub const EVENT: &str = "BOSS_EVENT";
/// This variable identifies the processes that hooks of an instance have started.
pub const RUN_DIRECTORY: &str = "BOSS_RUN_DIRECTORY";

/// The usual path of a root shell.
pub const PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

/// The kernel accepts 128 KiB for one string. This is enough for the names of some hundred members,
/// and all variables of this size still fit into an environment.
const MAX_VALUE: usize = 32 * 1024;

#[cfg(test)]
mod tests {
    use super::super::tests::{facts, hooks};
    use super::super::{Call, plan};
    use super::*;

    fn value<'a>(call: &'a Call, name: &str) -> &'a str {
        &call.env.iter().find(|(key, _)| *key == name).unwrap().1
    }

    #[test]
    fn environment_and_document_say_the_same() {
        let call = &plan(HookEvent::Promote, &hooks(&["10-a"]), &facts(), None, &[])[0];
        assert_eq!(call.args, ["promote"]);
        assert_eq!(value(call, "BOSS_STATE"), "MASTER");
        assert_eq!(value(call, "BOSS_EPOCH"), "7");
        assert_eq!(value(call, "BOSS_CURRENT_ADDRESS"), "");
        assert_eq!(value(call, "BOSS_MEMBERS"), "alpha beta");
        assert_eq!(value(call, "BOSS_URGENT"), "");
        assert!(value(call, "PATH").starts_with("/usr/local/sbin:"));
        let document: serde_json::Value = serde_json::from_str(&call.stdin).unwrap();
        assert_eq!(document["event"], "promote");
        assert_eq!(document["state"], "MASTER");
        assert_eq!(document["epoch"], 7);
        assert_eq!(document["current_address"], serde_json::Value::Null);
        assert_eq!(document["members"][1], "beta");
    }

    #[test]
    fn the_presence_of_each_member_is_in_environment_and_document() {
        let presence = [("alpha", "boss"), ("beta", "left")];
        let presence = presence.map(|(name, state)| (name.to_owned(), state));
        let facts = HookContext { presence: Some(presence.into()), ..facts() };
        let call = &plan(HookEvent::Members, &hooks(&["10-a"]), &facts, None, &[])[0];
        assert_eq!(call.args, ["members"]);
        assert_eq!(value(call, "BOSS_PRESENCE"), "alpha=boss beta=left");
        let document: serde_json::Value = serde_json::from_str(&call.stdin).unwrap();
        assert_eq!(document["presence"], serde_json::json!({ "alpha": "boss", "beta": "left" }));
    }

    #[test]
    fn a_call_learns_at_its_start_that_it_has_become_urgent() {
        let planned = &plan(HookEvent::Demote, &hooks(&["10-a"]), &facts(), None, &[])[0];
        let call = planned.limited(true, 350);
        assert_eq!(value(&call, "BOSS_URGENT"), "1");
        assert_eq!(value(&call, "BOSS_DEADLINE_MS"), "350");
        assert!(call.stdin.contains("\"urgent\":true"));
    }

    #[test]
    fn no_text_of_an_operator_can_prevent_a_hook_from_starting() {
        let facts = HookContext { reason: format!("a\0b\n{}", "ü".repeat(200_000)), ..facts() };
        let call = &plan(HookEvent::Demote, &hooks(&["10-a"]), &facts, None, &[])[0];
        let reason = value(call, "BOSS_REASON");
        assert!(reason.starts_with("a b ü") && reason.len() <= MAX_VALUE);
    }
}
