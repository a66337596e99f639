//! The subcommands that change the cluster. Each makes one call to the daemon, which forwards it to
//! the leader. Those that can take the role of boss away from a node first ask for a preview. With
//! `--wait` they then watch the status until the change has taken effect.

use std::path::Path;

use control::interface::{self, Done};
use control::message::Say;
use control::preview::{OrderKind, PreviewOrder};

use super::connect;
use super::foresee::{Ahead, look_ahead};
use super::goal::Goal;
use super::wait::{PATIENCE, wait_for};
use crate::args::{self, How};
use crate::exit::{Exit, Failure, answer};
use crate::render::{for_same_daemon, plain};

pub fn drain(socket: &Path, args: &args::Drain) -> Result<Exit, Failure> {
    let (node, force) = (args.node.clone(), Some(args.force));
    let order = PreviewOrder { order: OrderKind::Drain, node: node.clone(), force };
    let ahead = match look_ahead(socket, &order, &args.how)? {
        Ahead::Order(ahead) => ahead,
        Ahead::Shown(exit) => return Ok(exit),
    };
    let reason = args.reason.clone();
    let parameters = interface::Drain { node: node.clone(), reason, force, for_s: args.for_s };
    let done = connect(socket)?.drain(&parameters)?;
    // If no node can take over, do not wait for a successor.
    let follows = ahead.lets_go && ahead.successor.is_some();
    // The answer has no epoch while the node is being promoted or demoted.
    let after = follows.then(|| done.epoch.unwrap_or_default());
    finish(socket, &done, Some((Goal::OutOfService { node, after }, &args.how)))
}

pub fn undrain(socket: &Path, args: &args::Undrain) -> Result<Exit, Failure> {
    let parameters = interface::Undrain { node: args.node.clone() };
    let done = connect(socket)?.undrain(&parameters)?;
    finish(socket, &done, None)
}

/// Prevents nodes from becoming boss.
pub fn pause(socket: &Path, args: &args::Pause) -> Result<Exit, Failure> {
    let parameters = interface::Pause { reason: args.reason.clone(), for_s: args.for_s };
    let done = connect(socket)?.pause(&parameters)?;
    finish(socket, &done, None)
}

pub fn resume(socket: &Path) -> Result<Exit, Failure> {
    let done = connect(socket)?.resume()?;
    finish(socket, &done, None)
}

pub fn clear(socket: &Path, args: &args::Clear) -> Result<Exit, Failure> {
    let parameters = interface::Clear { node: args.node.clone() };
    let done = connect(socket)?.clear(&parameters)?;
    finish(socket, &done, None)
}

/// Sends a message to all members.
pub fn say(socket: &Path, args: &args::Say) -> Result<Exit, Failure> {
    let done = connect(socket)?.say(&Say { text: args.text.clone() })?;
    finish(socket, &done, None)
}

/// Makes the boss resign.
pub fn resign(socket: &Path, force: bool, how: &How) -> Result<Exit, Failure> {
    let order = PreviewOrder { order: OrderKind::Resign, node: None, force: Some(force) };
    let ahead = match look_ahead(socket, &order, how)? {
        Ahead::Order(ahead) => ahead,
        Ahead::Shown(exit) => return Ok(exit),
    };
    let done = connect(socket)?.resign(&interface::Resign { force: Some(force) })?;
    let after = done.epoch.unwrap_or_default();
    finish(socket, &done, Some((Goal::Successor { of: ahead.boss, after }, how)))
}

/// Makes the boss hand over to another node.
pub fn switchover(socket: &Path, args: &args::Switchover) -> Result<Exit, Failure> {
    let to = args.to.clone();
    let order = PreviewOrder { order: OrderKind::Switchover, node: Some(to.clone()), force: None };
    if let Ahead::Shown(exit) = look_ahead(socket, &order, &args.how)? {
        return Ok(exit);
    }
    let done = connect(socket)?.switchover(&interface::Switchover { to: to.clone() })?;
    let after = done.epoch.unwrap_or_default();
    finish(socket, &done, Some((Goal::Boss { node: to, after }, &args.how)))
}

/// Prints what was done and how to undo it. With `--wait`, waits for the goal.
pub(super) fn finish(
    socket: &Path,
    done: &Done,
    goal: Option<(Goal, &How)>,
) -> Result<Exit, Failure> {
    answer(&format!("{}\n", plain(&done.text)))?;
    if let Some(undo) = &done.undo {
        answer(&format!("undo: {}\n", plain(&for_same_daemon(undo))))?;
    }
    if let Some((goal, how)) = goal.filter(|(_, how)| how.wait) {
        let reached = wait_for(socket, &goal, how.timeout.unwrap_or(PATIENCE))?;
        answer(&format!("{}\n", plain(&reached)))?;
    }
    Ok(Exit::Done)
}
