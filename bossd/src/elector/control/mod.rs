//! The control socket, which answers operators and their tools. Queries are answered from the
//! latest picture of the cluster and never reach the election thread. Changes are checked here and
//! sent to it as one [`Request`] over a bounded channel. The crate `control` defines the messages,
//! and [`permissions`] decides which callers may send them.

pub mod apply;
mod member_steps;
pub mod methods;
pub mod permissions;
mod server;
mod task_changes;
#[cfg(test)]
mod tests;

use control::interface::{Done, Refusal};
use control::preview::Preview;
use control::reload::ReloadOutcome;
use tokio::sync::{mpsc, oneshot};

use super::joining::tokens::Tokens;
use super::look_ups::LookUps;
use super::orders::ClusterCommand;
use super::tasks::Tasks;

pub use super::view::posture::present;
pub use permissions::{Access, begin};
pub use server::{ControlLimits, serve, spawn};

/// The number of commands that can wait for the election thread. An operator gives one at a time,
/// so more than this means that the thread is blocked. The client is then told to try again.
pub const COMMANDS_WAITING: usize = 16;

/// A request to the election thread.
#[derive(Debug)]
pub enum Request {
    Change(ControlRequest),
    Preview(PreviewRequest),
    Say(SayRequest),
}

/// A preview of a command. If `reply` is dropped, the client is told to try again.
#[derive(Debug)]
pub struct PreviewRequest {
    /// A drain, a resignation or a switchover.
    pub command: ClusterCommand,
    /// The caller, which is permitted to give the command.
    pub by: Caller,
    /// Receives the answer. The client waits for it up to [`ControlLimits::command`].
    pub reply: oneshot::Sender<Result<Preview, Refusal>>,
}

/// A message to all members. If `reply` is dropped, the client is told to try again.
#[derive(Debug)]
pub struct SayRequest {
    /// A text that `control::message::check_text` accepts.
    pub text: String,
    /// Receives which members have got it. The client waits for that up to [`ControlLimits::command`].
    pub reply: oneshot::Sender<Result<Done, Refusal>>,
}

/// A command for the election thread. If `reply` is dropped, the client is told to try again.
#[derive(Debug)]
pub struct ControlRequest {
    pub command: ClusterCommand,
    /// The caller, which is permitted to give the command.
    pub by: Caller,
    /// Receives the answer. The client waits for it up to [`ControlLimits::command`].
    pub reply: oneshot::Sender<Result<Done, Refusal>>,
}

/// A request for a reload. The election thread forwards it to the executor.
#[derive(Debug)]
pub struct ReloadRequest {
    /// The caller, which is permitted to request it.
    pub by: Caller,
    /// Receives the result, if the client waits for it.
    pub reply: Option<oneshot::Sender<ReloadOutcome>>,
}

/// The channels from the control socket to the election thread, and the look-ups.
#[derive(Clone)]
pub struct Channels {
    pub commands: mpsc::Sender<Request>,
    pub reloads: mpsc::Sender<ReloadRequest>,
    /// Looks up the groups of callers.
    pub look_ups: LookUps,
    pub tokens: Tokens,
    pub tasks: Tasks,
}

/// The process at the other end of a connection, as reported by the kernel.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Caller {
    /// The user id at the time of the connection.
    pub uid: u32,
    /// The process id at that time, for the log only. It may have been reused since.
    pub pid: Option<i32>,
}

impl std::fmt::Display for Caller {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.pid {
            Some(pid) => write!(f, "uid {}, pid {pid}", self.uid),
            None => write!(f, "uid {}", self.uid),
        }
    }
}
