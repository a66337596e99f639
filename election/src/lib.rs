//! The election of one boss among the members of a cluster. The protocol, with all of its rules and
//! their reasons, is described in `election/PROTOCOL.md`. Comments here cite its rules by name, for
//! example W2.
//!
//! This crate is pure: it does no IO, reads no clock, starts no threads and has no dependencies.
//! Events and the time go in, and ordered effects come out.
//!
//! ```text
//!  messages, time, the executor's            +--> effects that may go now
//!  reports, commands, writes done --> Node --+--> one Write; what depends on it waits inside
//!                                   (elector)+--> acts: promote, extend, demote, revoke
//!                                                        |
//!            hooks' results, time  --> Executor <--------+   (the other process)
//!                                        +--> orders: mark, promote, demote, escalate, say
//! ```
//!
//! Start with [`Node`], then read the modules in this order:
//!
//! * `follower`, `voter`, `candidate`: promises, votes and elections;
//! * `leader`, `heartbeat`, `refresh`: the lease, and how a leader changes its term;
//! * `boss`, `fence_window`, `handover`, `released`: how a leader becomes boss, and how the next one
//!   takes over;
//! * `cluster_state`, `publish`, `ready`, `full_disk`: the replicated document, and what waits for the disk;
//! * `membership`, `founding`, `last_voters`: members that change while the cluster runs, or after most
//!   are lost;
//! * `health`, `eligibility`, `preference`, `illness`: which node should be boss;
//! * `role`, `sharing`, `own_role`: the other jobs, which are shared out over all members;
//! * `record`: a record in a store as a member with a vote, without a server;
//! * `permit`: the [`Executor`], which enforces the lease in the other process.
#![forbid(unsafe_code)]

mod apply;
mod boss;
mod candidate;
mod cluster_state;
mod command;
mod confirm;
mod cut_off;
mod eligibility;
mod executor_messages;
mod executor_reports;
mod fence_window;
mod follower;
mod former_life;
mod founding;
mod full_disk;
mod handle_command;
mod handover;
mod hard_state;
mod health;
mod hearing;
mod heartbeat;
mod hung_disk;
mod id;
mod illness;
mod input;
mod invariants;
mod jitter;
mod last_voters;
mod leader;
mod lease;
mod members;
mod membership;
mod message;
#[cfg(feature = "model")]
mod model;
mod moment;
mod mutant;
mod node;
mod note;
mod outgoing;
mod own_role;
mod permit;
mod preference;
mod preview;
mod publish;
mod quorum;
mod ready;
mod record;
mod refresh;
mod released;
mod role;
mod sharing;
mod status;
mod stopped;
mod timing;
mod voter;

pub use apply::Settings;
pub use boss::{Phase, Wait};
pub use cluster_state::{
    Cause, Claim, ClusterState, Extensions, Failback, Founding, HISTORY, Held, HistoryEntry,
    HoldOff, HoldOffCause, LONGEST_HOLD_OFF, MOST_REMOVED, MemberChanges, Paused, Policy,
    WhenAllFail,
};
pub use command::{Answer, Command, CommandError, MemberChange};
pub use eligibility::Ineligible;
pub use executor_messages::{
    ExecutorAlarm, ExecutorReport, FENCE_RESERVE, Marker, Order, Permit, fence_reserve,
};
pub use former_life::{FormerLife, WayBack};
pub use hard_state::{HardState, Write, Written};
pub use health::{Condition, Health};
pub use id::{ClusterId, Epoch, Incarnation, NodeId, Term, Version};
pub use last_voters::LastVoters;
pub use members::{
    Address, DEFAULT_PRIORITY, Drained, Kind, MOST_MEMBERS, MOST_VOTERS, Member, Members,
    MembersError,
};
pub use message::{Envelope, Facts, Message, Refusal, VoteKind};
#[cfg(feature = "model")]
pub use model::Renumbering;
#[cfg(feature = "model")]
pub use moment::Passed;
pub use moment::{Moment, Span};
#[cfg(feature = "mutants")]
pub use mutant::Mutant;
pub use node::{InitialState, Node};
pub use note::{Level, Note};
pub use permit::{Executor, Lateness};
pub use preference::{Criterion, ranking, ranking_by_health};
pub use preview::Preview;
pub use ready::{Act, Effect, Ready, Reason};
pub use record::{
    Proxy, Record, RecordPromise, StoreAnswer, StoreOrder, StoreRequest, StoreView, Tag,
};
pub use role::{
    GivenRole, MOST_ROLES, RoleFacts, RoleName, RolePermit, RoleRule, Roles, Share, sizes,
};
pub use status::{PeerView, Snapshot, Standing};
pub use timing::{
    Bounds, LARGEST_RHO_PPM, LONGEST_PROMISE, Profile, SHORTEST_HEARTBEAT, Timing, TimingError,
};
