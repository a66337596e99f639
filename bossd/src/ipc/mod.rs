//! The messages between elector and executor, in order, over one [`channel`] for each elector
//! process (X2). The end of the channel means that the other process has ended.

mod channel;
mod health_report;
pub mod marker;
pub mod members;
mod permit;
mod renewal_messages;
mod role_order;
pub mod store;
pub mod tokens;

pub use channel::{Receiver, Sender, channel, read, to_frame};
pub use health_report::{HealthDoc, HealthReport};
use members::KindDoc;
pub use members::ListedMember;
pub use permit::{MomentDoc, PermitDoc, ReportDoc};
pub use renewal_messages::{RenewalNews, RenewalOrder};
pub use role_order::RoleOrder;

use control::hooks::{HookFile, RunnerInUse};
use control::interface::Done;
use control::message::Message;
use control::model::{DemoteTime, VirtualAddress};
use control::reload::{Change, ReloadOutcome};
use control::task::{ChangeTask, Task};
use election::{Reason, Span};
use serde::{Deserialize, Serialize};

use self::store::{ProgramCall, ProgramOutput, StoreFiles};
use crate::config::Sources;
use crate::names::{LookUpResult, Question};
use crate::tls::TlsMaterial;
use tokens::{KnownToken, TokenAnswer, TokenOrder};

/// Messages from the executor to the elector.
#[derive(Debug, Serialize, Deserialize)]
pub enum ToElector {
    /// The first message: everything that an unprivileged process cannot read itself.
    Start(Box<StartUp>),
    /// What has become of the order for an epoch.
    Report(ReportDoc),
    /// The hooks, sent after the start and after each change. They are one message, so that no client sees
    /// the files of one check with the result of another.
    Hooks {
        /// Whether the hooks are valid, or why not; `None` while the first check runs.
        ready: Option<Result<(), String>>,
        files: Vec<HookFile>,
        /// The number of systemd units that a promote starts, or `None` if it is unknown.
        followers: Option<u32>,
    },
    /// An alarm for the operator, shown in status. `None` clears it.
    Alarm(Option<String>),
    /// Why the last promote failed; `None` after a successful one.
    PromoteFailed(Option<String>),
    /// The daemon stops: demote and hand over.
    Leave,
    /// How long the demote hooks took, sent after each demote.
    Demotes(Vec<DemoteTime>),
    /// The files of a reload, checked as far as the executor can. The elector applies all of them
    /// or none.
    Reload(Box<Anew>),
    /// The result of a reload, for the clients that requested it.
    Reloaded {
        /// The numbers of their [`ToExecutor::Reload`].
        asks: Vec<u64>,
        outcome: ReloadOutcome,
    },
    /// Why the certificates on the disk cannot be used; `None` if they can.
    TlsTrouble(Option<String>),
    /// This host is about to sleep: hand over, and reply when done.
    Sleep,
    /// The sleep is over, or was cancelled.
    Woke,
    /// The result of a [`ToExecutor::Fence`].
    Fenced {
        run: u64,
        /// The peer is confirmed to be off, or why not.
        outcome: Result<(), String>,
    },
    /// A problem on this server. Status shows DEGRADED until it is solved.
    Trouble {
        /// The part that has the problem.
        with: Part,
        /// The problem and the remedy; `None` if it is solved.
        why: Option<String>,
    },
    /// The answer to a [`ToExecutor::LookUp`].
    LookedUp {
        ask: u64,
        /// The result, or why it is missing.
        answer: LookUpResult,
    },
    /// All tokens of new servers, sent after the start and after each change.
    Tokens(Vec<KnownToken>),
    /// The answer to a [`ToExecutor::Token`].
    TokenAnswered { ask: u64, answer: TokenAnswer },
    /// About a certificate that is renewed, here or on another member.
    Renewal(RenewalNews),
    /// The health of this server, sent after each change.
    Health(Box<HealthReport>),
    /// The virtual addresses, sent after the start and after each change.
    Addresses(Vec<VirtualAddress>),
    /// Nothing of the role with this epoch, or of an earlier one, is active.
    RoleEnded { epoch: u64 },
    /// All tasks, sent after the start and after each change.
    Tasks(Vec<Task>),
    /// The answer to a [`ToExecutor::Task`]. The error contains the remedy.
    TaskAnswered { ask: u64, answer: Result<Done, String> },
    /// The hooks begin to demote this epoch, maybe because the executor has noticed the end of the
    /// permit before it read a longer one.
    Demoting { epoch: u64 },
    /// The answer to a [`ToExecutor::Store`].
    StoreAnswered { ask: u64, answer: Result<ProgramOutput, String> },
    /// The loop of the executor turns.
    Alive,
    /// The executor has read the permit of this epoch. No effect begins before the elector can read
    /// this message.
    Promoting { epoch: u64 },
    /// No effect of this epoch is active any more. The report follows when that is recorded.
    EffectsEnded { epoch: u64 },
    /// That record fails or hangs, so the report may not come for a long time.
    NotRecorded { epoch: u64 },
    /// The number of processes on this host, sent after the start and after each larger change.
    Processes(u64),
}

/// The time between two [`ToElector::Alive`]. They wait for the next turn, which comes within a second.
pub const BETWEEN_ALIVE: Span = Span::from_secs(3);

/// The parts of this server that are monitored. Each has at most one problem at a time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Part {
    /// The units that follow the boss.
    Units,
    /// The hooks that were promoted.
    Hooks,
    RunDirectory,
    /// The addresses that the hooks have set.
    Addresses,
    /// The configuration files on the disk.
    Configuration,
    /// The authority that this server signs with.
    Authority,
    /// The replacement of that authority.
    Replacement,
    /// The HTTP server.
    Http,
    /// The tasks of a role that is over.
    Role,
    /// The state directory, which is lost.
    State,
    /// The copy of the cluster's settings beside the certificate.
    SettingsCopy,
    /// The port for observers that are not members.
    Observers,
    /// The files for a record in a store.
    Store,
    /// The disk of the state directory, which is likely to refuse the next write.
    Disk,
    /// Files for a store that have failed their trial in a reload.
    RefusedStoreFiles,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Anew {
    pub sources: Sources,
    pub tls: TlsMaterial,
    /// `None` if only the certificates were read. The files for a store that are in use stay then.
    pub store: Option<StoreFiles>,
}

/// What an elector adds to the answer about a reload that it has applied.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AppliedReload {
    /// The differences between the file and the cluster.
    pub changes: Vec<Change>,
    /// Further remarks.
    pub notes: Vec<String>,
}

/// The start-up data of an elector.
#[derive(Debug, Serialize, Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "each is a fact of its own")]
pub struct StartUp {
    /// The files as the executor read and checked them at its start.
    pub sources: Sources,
    /// The files of the last applied reload.
    pub reloaded: Option<Sources>,
    /// Take part in elections, but run no hooks (`bossd --shadow`).
    pub shadow: bool,
    /// The default name of this member.
    pub host_name: String,
    /// The authority, the certificate and the key.
    pub tls: TlsMaterial,
    /// X5: the last epoch that is known to be idle.
    pub last_epoch: u64,
    /// X7: effects of that epoch may remain.
    pub stuck: bool,
    /// X5: they have ended, and `stuck` is set only because that is not recorded.
    pub lacks_record: bool,
    /// Whether the hooks are valid, or why not.
    pub ready: Result<(), String>,
    /// Whether an elector of this daemon has served before. If so, an empty state directory is not
    /// a new beginning.
    pub served: bool,
    /// The state directory of the last elector. The executor knows of each promote for a claim there.
    pub last_directory: Option<DirectoryId>,
    /// How long the demote hooks took.
    pub demotes: Vec<DemoteTime>,
    /// How the executor starts hooks.
    pub runner: RunnerInUse,
    /// The executor's process id, for status.
    pub executor_pid: u32,
    /// Whether the elector has the privileges to clean up after a dead executor, and no other
    /// process will.
    pub cleans_up: bool,
    pub health: HealthReport,
    /// The epoch of a role that may still be active.
    pub role: Option<u64>,
    /// The text of the copy of the cluster's settings, as it was at the start of the executor.
    pub settings_copy: Option<String>,
    /// The files for a record in a store, or why they cannot be read.
    pub store: Result<StoreFiles, String>,
}

/// Messages from the elector to the executor.
#[derive(Debug, Serialize, Deserialize)]
pub enum ToExecutor {
    /// Peers can connect, and the control socket answers.
    Serving,
    /// Promote under this permit.
    Promote {
        permit: PermitDoc,
        /// Passed to the hooks.
        facts: HookFacts,
    },
    /// The lease was renewed.
    Extend {
        /// The epoch of the permit.
        epoch: u64,
        /// The new end of the permit.
        until: MomentDoc,
    },
    /// Demote gracefully.
    Demote {
        /// The epoch to demote.
        epoch: u64,
        /// Passed to the hooks.
        facts: HookFacts,
    },
    /// Demote urgently.
    Revoke {
        /// The epoch to demote.
        epoch: u64,
        /// Passed to the hooks.
        facts: HookFacts,
    },
    /// Another node is boss.
    Follow {
        /// Passed to the hooks.
        facts: HookFacts,
    },
    /// The status line for the service manager.
    Status(String),
    /// The elector has left the cluster and ends.
    Left,
    /// Still boss after a member came back: the hooks must announce their resources again.
    Reassert {
        /// The epoch of the boss.
        epoch: u64,
        /// Passed to the hooks.
        facts: HookFacts,
    },
    /// The boss that the elector knows, for queries to the executor. Sent periodically.
    Known {
        /// Its name, address and epoch.
        boss: Option<(String, String, u64)>,
        /// How long this is valid.
        until: MomentDoc,
    },
    /// A client requests a reload.
    Reload {
        /// Repeated in the answer.
        ask: u64,
    },
    /// The elector has applied the files of a reload, or lists everything that is wrong with them
    /// and has applied nothing.
    Taken(Result<AppliedReload, Vec<String>>),
    /// A member is lost: run the fence command to confirm that its host is off.
    Fence(FenceOrder),
    /// The answer to [`ToElector::Sleep`].
    MaySleep,
    /// Work with the tokens of new servers, or with the authority's key.
    Token {
        /// Repeated in the answer.
        ask: u64,
        order: TokenOrder,
    },
    /// Why the elector cannot start; sent before it ends. The executor logs it, because the journal
    /// cannot find the unit of an unprivileged process that has ended.
    CannotStart(String),
    /// Look up a name: the elector may not read the system's files.
    LookUp {
        /// Repeated in the answer.
        ask: u64,
        question: Question,
    },
    /// The kind of this node in the cluster, if its file does not call it a voter.
    OwnKind(#[serde(with = "KindDoc")] election::Kind),
    /// The members, after each change: for the `members` hooks.
    Members {
        /// Passed to the hooks. The executor sets the reason.
        facts: HookFacts,
        members: Vec<ListedMember>,
    },
    /// An operator has sent a message: for the `message` hooks.
    Message(Message),
    /// What the role of this node is.
    Role(RoleOrder),
    /// Work with certificates and their keys.
    Renewal(RenewalOrder),
    /// An operator changes a task, or runs it.
    Task {
        /// Repeated in the answer.
        ask: u64,
        change: ChangeTask,
    },
    /// The cluster has other settings or members: write this copy of them beside the certificate.
    CopySettings(String),
    /// Call the program behind the address of a store.
    Store {
        /// Repeated in the answer.
        ask: u64,
        call: ProgramCall,
    },
    /// The elector uses this state directory. Sent before it can write a claim there.
    StateOpened(DirectoryId),
}

/// The device and the inode number of a directory.
pub type DirectoryId = (u64, u64);

/// The target of a fence command.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FenceOrder {
    /// Repeated in the answer.
    pub run: u64,
    /// The name of the lost member.
    pub target: String,
    /// Its address in the member list.
    pub address: String,
    /// The epoch of its claim, if it has one.
    pub epoch: Option<u64>,
    /// When the elector has decided it.
    pub given: MomentDoc,
}

/// Facts about the cluster that hooks get.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HookFacts {
    /// The fencing token, if there is a boss.
    pub epoch: Option<u64>,
    pub term: u64,
    /// The name of the boss.
    pub current: Option<String>,
    /// The address of the boss.
    pub current_address: Option<String>,
    /// The name of the previous boss.
    pub previous: Option<String>,
    /// The reason for the event.
    pub reason: String,
    pub priority: u8,
    /// The names of all members.
    pub members: Vec<String>,
}

impl HookFacts {
    /// Takes from `newer` facts what changes without a transition: the names of the members, and the
    /// address of the same boss. Returns whether anything has changed.
    pub fn update_members(&mut self, newer: &Self) -> bool {
        let has_moved =
            self.current == newer.current && self.current_address != newer.current_address;
        if has_moved {
            self.current_address.clone_from(&newer.current_address);
        }
        has_moved | (std::mem::replace(&mut self.members, newer.members.clone()) != newer.members)
    }
}

/// The id of a transition in log, hooks, history and both processes: node, epoch and event. Only
/// `promote`, `demote`, `follow` and `stop` happen at most once for each epoch and node.
pub fn transition_id(node: &str, epoch: u64, event: &str) -> String {
    format!("{node}-{epoch}-{event}")
}

/// The reason for a demote, as hooks get it.
pub fn reason_text(reason: Reason) -> String {
    reason.to_string()
}
