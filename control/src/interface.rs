//! The interface `io.boss.Cluster`: its description, the names of its methods, and their parameters
//! and replies. The elector handles the calls.

use serde::{Deserialize, Serialize};

use crate::comparison::Comparison;
use crate::explanation::Explanation;
use crate::history::History;
use crate::hooks::{Hooks, Plan};
use crate::model::Status;
use crate::reload::ReloadOutcome;

pub use crate::member_change::{ChangeMember, MemberChange};
pub use crate::refusal::{Refusal, RefusalKind};

/// The interface of the cluster.
pub const INTERFACE: &str = "io.boss.Cluster";
/// The interface that every Varlink service has.
pub const SERVICE: &str = "org.varlink.service";

/// Returns [`StatusReply`]; with `more`, again at every change and at least once a second.
pub const GET_STATUS: &str = "io.boss.Cluster.GetStatus";
/// Takes [`Explain`], returns [`ExplainReply`].
pub const EXPLAIN: &str = "io.boss.Cluster.Explain";
/// Returns [`HistoryReply`].
pub const GET_HISTORY: &str = "io.boss.Cluster.GetHistory";
/// Returns [`HooksReply`].
pub const GET_HOOKS: &str = "io.boss.Cluster.GetHooks";
/// Takes [`PlanHooks`], returns [`PlanReply`].
pub const PLAN_HOOKS: &str = "io.boss.Cluster.PlanHooks";
/// Takes [`Apply`], returns [`CompareReply`].
pub const COMPARE: &str = "io.boss.Cluster.Compare";
/// Takes [`Apply`], returns [`Done`].
pub const APPLY: &str = "io.boss.Cluster.Apply";
/// Takes [`crate::preview::PreviewOrder`], returns [`crate::preview::PreviewReply`].
pub const PREVIEW_ORDER: &str = "io.boss.Cluster.PreviewOrder";
/// Takes [`Drain`], returns [`Done`].
pub const DRAIN: &str = "io.boss.Cluster.Drain";
/// Takes [`Undrain`], returns [`Done`].
pub const UNDRAIN: &str = "io.boss.Cluster.Undrain";
/// Takes [`Pause`], returns [`Done`].
pub const PAUSE: &str = "io.boss.Cluster.Pause";
/// Takes [`Resume`], returns [`Done`].
pub const RESUME: &str = "io.boss.Cluster.Resume";
/// Takes [`Clear`], returns [`Done`].
pub const CLEAR: &str = "io.boss.Cluster.Clear";
/// Takes [`Resign`], returns [`Done`].
pub const RESIGN: &str = "io.boss.Cluster.Resign";
/// Takes [`Switchover`], returns [`Done`].
pub const SWITCHOVER: &str = "io.boss.Cluster.Switchover";
/// Takes [`ConfirmDead`], returns [`Done`].
pub const CONFIRM_DEAD: &str = "io.boss.Cluster.ConfirmDead";
/// Takes [`ChangeMember`], returns [`Done`].
pub const CHANGE_MEMBER: &str = "io.boss.Cluster.ChangeMember";
/// Takes [`ForceNewCluster`], returns [`Done`].
pub const FORCE_NEW_CLUSTER: &str = "io.boss.Cluster.ForceNewCluster";
/// Takes [`Reload`], returns [`ReloadReply`].
pub const RELOAD: &str = "io.boss.Cluster.Reload";
/// Takes [`CreateToken`](crate::joining::CreateToken), returns
/// [`CreatedToken`](crate::joining::CreatedToken).
pub const CREATE_TOKEN: &str = "io.boss.Cluster.CreateToken";
/// Returns [`TokensReply`](crate::joining::TokensReply).
pub const LIST_TOKENS: &str = "io.boss.Cluster.ListTokens";
/// Takes [`RevokeToken`](crate::joining::RevokeToken), returns [`Done`].
pub const REVOKE_TOKEN: &str = "io.boss.Cluster.RevokeToken";
/// Returns [`TasksReply`](crate::task::TasksReply).
pub const LIST_TASKS: &str = "io.boss.Cluster.ListTasks";
/// Takes [`ChangeTask`](crate::task::ChangeTask), returns [`Done`].
pub const CHANGE_TASK: &str = "io.boss.Cluster.ChangeTask";
/// Takes [`Say`](crate::message::Say), returns [`Done`].
pub const SAY: &str = "io.boss.Cluster.Say";
/// Returns [`Info`].
pub const GET_INFO: &str = "org.varlink.service.GetInfo";
/// Takes [`WhichInterface`], returns [`Description`].
pub const GET_INTERFACE_DESCRIPTION: &str = "org.varlink.service.GetInterfaceDescription";

/// The longest reason of a drain or a pause, in bytes. It is part of the cluster state and is shown
/// in tables.
pub const MAX_REASON: usize = 200;
/// The longest cluster.toml for `Compare` and `Apply`, in bytes. It must fit into one call.
pub const MAX_TEXT: usize = 48 * 1024;
/// The longest duration of a drain or a pause, in seconds: a year. For more, set no end.
pub const MAX_FOR_S: u64 = 366 * 24 * 60 * 60;

/// The parameters of `io.boss.Cluster.Drain`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Drain {
    /// The node; by default the one that answers.
    pub node: Option<String>,
    /// The reason, shown in the status.
    pub reason: Option<String>,
    /// Drain even if no other node can become boss.
    pub force: Option<bool>,
    /// The duration in seconds, 1 to [`MAX_FOR_S`]; unlimited by default.
    pub for_s: Option<u64>,
}

/// The parameters of `io.boss.Cluster.Undrain`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Undrain {
    /// The node; by default the one that answers.
    pub node: Option<String>,
}

/// The parameters of `io.boss.Cluster.Pause`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Pause {
    /// The reason, shown in the status.
    pub reason: Option<String>,
    /// The duration in seconds, 1 to [`MAX_FOR_S`]; unlimited by default.
    pub for_s: Option<u64>,
}

/// The parameters of `io.boss.Cluster.Resume`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Resume {}

/// The parameters of `io.boss.Cluster.Clear`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Clear {
    /// The node; by default the one that answers.
    pub node: Option<String>,
}

/// The parameters of `io.boss.Cluster.Resign`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Resign {
    /// Resign even if no eligible node can take over.
    pub force: Option<bool>,
}

/// The parameters of `io.boss.Cluster.Switchover`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Switchover {
    /// The node that becomes boss.
    pub to: String,
}

/// The parameters of `io.boss.Cluster.Compare` and `io.boss.Cluster.Apply`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Apply {
    /// The name of the file, for messages.
    pub file: String,
    /// The whole text, at most [`MAX_TEXT`] bytes.
    pub text: String,
    /// For `Apply`: publish the settings even if the file has other members. Earlier versions do
    /// not know this field.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub settings_only: Option<bool>,
}

/// The reply to `Compare`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CompareReply {
    /// The differences between the file and the cluster.
    pub comparison: Comparison,
}

/// The parameters of `io.boss.Cluster.ConfirmDead`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ConfirmDead {
    /// The node whose host is off.
    pub node: String,
    /// The name again, typed by the operator, because a mistake can lead to two bosses.
    pub again: String,
}

/// The parameters of `io.boss.Cluster.ForceNewCluster`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ForceNewCluster {
    /// The name of the cluster, typed by the operator, because a mistake can lead to two bosses.
    pub cluster: String,
}

/// The parameters of `io.boss.Cluster.Reload`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Reload {
    /// Reply after the reload, with its result. By default the reply comes at once.
    pub wait: Option<bool>,
}

/// The reply to `Reload`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReloadReply {
    /// The result; `None` without `wait`.
    pub reload: Option<ReloadOutcome>,
}

/// The parameters of `io.boss.Cluster.Explain`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Explain {
    /// The node; by default the one that answers.
    pub node: Option<String>,
}

/// The reply to `Explain`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExplainReply {
    pub explanation: Explanation,
}

/// The reply to `GetHistory`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HistoryReply {
    pub history: History,
}

/// The reply to `GetHooks`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HooksReply {
    pub hooks: Hooks,
}

/// The parameters of `io.boss.Cluster.PlanHooks`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PlanHooks {
    /// `promote`, `demote`, `follow`, `reassert`, `members`, `fault`, `recover`, `role`, `message`
    /// or `stop`.
    pub event: String,
}

/// The reply to `PlanHooks`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlanReply {
    pub plan: Plan,
}

/// The reply to `GetStatus`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct StatusReply {
    pub status: Status,
}

/// The reply to every accepted change. The cluster state contains the change, but hooks may still
/// run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Done {
    /// What was done, in one sentence.
    pub text: String,
    /// The command that reverts it, if there is one.
    pub undo: Option<String>,
    /// The epoch of the boss when the change was accepted. A successor has a higher one.
    pub epoch: Option<u64>,
}

/// The reply to `GetInfo`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Info {
    pub vendor: String,
    pub product: String,
    pub version: String,
    /// Where to find the documentation.
    pub url: String,
    pub interfaces: Vec<String>,
}

/// The parameters of `GetInterfaceDescription`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct WhichInterface {
    /// The full name.
    pub interface: String,
}

/// The reply to `GetInterfaceDescription`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Description {
    /// The text in the Varlink definition language.
    pub description: String,
}

impl Info {
    /// The information about bossd.
    pub fn of_bossd() -> Self {
        Self {
            vendor: "boss".to_owned(),
            product: "bossd".to_owned(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            url: "man:boss-protocol(7)".to_owned(),
            interfaces: vec![SERVICE.to_owned(), INTERFACE.to_owned()],
        }
    }
}

/// The definition of an interface; `None` if bossd does not have it.
pub fn description(interface: &str) -> Option<&'static str> {
    match interface {
        INTERFACE => Some(include_str!("io.boss.Cluster.varlink")),
        SERVICE => Some(include_str!("org.varlink.service.varlink")),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn the_description_names_every_method_error_and_field() {
        let text = description(INTERFACE).expect("described");
        for method in [
            EXPLAIN,
            GET_HISTORY,
            GET_HOOKS,
            PLAN_HOOKS,
            PREVIEW_ORDER,
            COMPARE,
            CONFIRM_DEAD,
            FORCE_NEW_CLUSTER,
            APPLY,
            CHANGE_MEMBER,
            RELOAD,
            CREATE_TOKEN,
            LIST_TOKENS,
            REVOKE_TOKEN,
            LIST_TASKS,
            CHANGE_TASK,
            SAY,
        ] {
            let name = method.rsplit('.').next().expect("a name");
            assert!(text.contains(&format!("method {name}(")), "{method}");
        }
        for method in [GET_STATUS, DRAIN, UNDRAIN, PAUSE, RESUME, CLEAR, RESIGN, SWITCHOVER] {
            let name = method.rsplit('.').next().expect("a name");
            assert!(text.contains(&format!("method {name}(")), "{method}");
        }
        for kind in RefusalKind::ALL {
            let (_, error) = text.split_once(&format!("error {} (", kind.name())).expect("named");
            let fields = error.split(')').next().expect("its fields");
            assert!(fields.contains(&format!("{}: string", kind.field())), "{kind:?}");
        }
        let status = include_str!("../tests/status.json");
        let mut keys = Vec::new();
        collect_keys(&serde_json::from_str(status).expect("JSON"), &mut keys);
        for document in [
            include_str!("../tests/explanation.json"),
            include_str!("../tests/history.json"),
            include_str!("../tests/hooks.json"),
            include_str!("../tests/plan.json"),
            include_str!("../tests/comparison.json"),
            include_str!("../tests/preview.json"),
            include_str!("../tests/reload.json"),
            include_str!("../tests/tokens.json"),
            include_str!("../tests/tasks.json"),
        ] {
            collect_keys(&serde_json::from_str(document).expect("JSON"), &mut keys);
        }
        collect_keys(&serde_json::to_value(Done::default()).expect("JSON"), &mut keys);
        for key in keys {
            assert!(text.contains(&format!("  {key}: ")), "no field {key}");
        }
    }

    fn collect_keys(value: &Value, keys: &mut Vec<String>) {
        match value {
            Value::Object(fields) => {
                for (key, field) in fields {
                    keys.push(key.clone());
                    collect_keys(field, keys);
                }
            }
            Value::Array(items) => items.iter().for_each(|item| collect_keys(item, keys)),
            _ => {}
        }
    }

    #[test]
    fn an_unknown_parameter_is_an_error() {
        assert!(serde_json::from_value::<Drain>(json!({ "nod": "alpha" })).is_err());
        assert!(serde_json::from_value::<Resume>(json!({ "node": "alpha" })).is_err());
        assert!(serde_json::from_value::<Switchover>(json!({})).is_err());
        assert_eq!(serde_json::from_value::<Resign>(json!({})).expect("fine"), Resign::default());
    }
}
