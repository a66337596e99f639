//! The executor's handles to the worker process.

use std::cell::RefCell;
use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::process::{ExitStatus, Stdio};
use std::rc::Rc;

use election::Span;
use nix::unistd::Pid;
use tokio::process::{Child, Command};
use tokio::sync::mpsc;

use super::messages::{FromWorker, OwnRole, Role, TaskChanges, ToWorker};
use super::{OPTION, pause};
use crate::executor::runner::survivors::Survivors;
use crate::executor::runner::tree::{Spared, SparedGuard};
use crate::ipc::{self, HookFacts};
use crate::own_program::{OWN_PROGRAM, own_name};

/// Sends messages to the present worker, and to another one after that was replaced. All clones reach
/// the same one.
#[derive(Debug, Clone, Default)]
pub(in crate::executor) struct WorkerOrders {
    present: Rc<RefCell<RunningWorker>>,
    survivors_of_roles: Survivors,
}

#[derive(Debug, Default)]
struct RunningWorker {
    /// `None` while no worker gets orders.
    to: Option<ipc::Sender<ToWorker>>,
    /// The last worker, until it was waited for.
    pid: Option<Pid>,
    /// What this node is. The next worker must know it too.
    role: Option<(Role, Box<HookFacts>)>,
    shared_role: Option<OwnRole>,
    task_changes: TaskChanges,
}

impl WorkerOrders {
    #[cfg(test)]
    pub(in crate::executor) fn over(channel: ipc::Sender<ToWorker>) -> Self {
        let orders = Self::default();
        orders.present.borrow_mut().to = Some(channel);
        orders
    }

    /// Sets the present worker, which has its configuration.
    pub(super) fn set(&self, worker: &WorkerProcess) {
        let mut present = self.present.borrow_mut();
        (present.to, present.pid) = (Some(worker.to.clone()), Some(worker.pid));
        if !present.task_changes.is_empty() {
            worker.to.send(ToWorker::TaskChanges(present.task_changes.clone()));
        }
        if let Some((role, facts)) = &present.role {
            worker.to.send(ToWorker::Role { role: *role, facts: facts.clone() });
        }
        worker.to.send(ToWorker::SharedRole(present.shared_role.clone()));
    }

    /// Keeps what operators have changed about the tasks, for the next worker.
    pub(in crate::executor) fn keep_changes(&self, changes: TaskChanges) {
        self.present.borrow_mut().task_changes = changes;
    }

    /// The present worker ends. While the kernel holds one of its threads, its tasks still run.
    pub(super) fn close(&self) {
        self.present.borrow_mut().to = None;
    }

    /// The worker was waited for, so another process may have its id.
    pub(super) fn waited_for(&self) {
        self.present.borrow_mut().pid = None;
    }

    /// Returns `false` if there is no worker, or it does not read.
    pub(in crate::executor) fn send(&self, message: ToWorker) -> bool {
        let mut present = self.present.borrow_mut();
        match &message {
            ToWorker::Role { role, facts } => present.role = Some((*role, facts.clone())),
            ToWorker::Members(newer) => {
                let facts = present.role.as_mut().map(|(_, facts)| facts);
                // An unstable link must not fill the queue.
                if !facts.is_some_and(|facts| facts.update_members(newer)) {
                    return present.to.is_some();
                }
            }
            ToWorker::SharedRole(role) => present.shared_role.clone_from(role),
            _ => {}
        }
        present.to.as_ref().is_some_and(|to| to.send(message))
    }

    /// Returns the process id of the last worker, unless it was waited for.
    pub(in crate::executor) fn pid(&self) -> Option<u32> {
        self.present.borrow().pid.map(|pid| pid.as_raw().cast_unsigned())
    }

    /// Returns the processes of tasks of a role that have survived SIGKILL, also those that a worker has
    /// left when it ended.
    pub(in crate::executor) fn survivors_of_roles(&self) -> &Survivors {
        &self.survivors_of_roles
    }
}

/// A running worker. It ends by itself if this is dropped.
#[derive(Debug)]
pub(super) struct WorkerProcess {
    pub(super) to: ipc::Sender<ToWorker>,
    /// Ends when the worker has ended.
    pub(super) from: mpsc::Receiver<FromWorker>,
    pub(super) pid: Pid,
    child: Child,
    // No process of it belongs to a hook.
    spared: SparedGuard,
}

impl WorkerProcess {
    /// Starts this program as the worker. This waits until the program is loaded, so call it on the
    /// [`Starter`](crate::executor::starter::Starter), in the runtime of the executor.
    pub(super) fn spawn(spared: &Spared) -> io::Result<Self> {
        let mut command = Command::new(OWN_PROGRAM);
        command.arg0(own_name()).arg(OPTION);
        Self::start(command, spared)
    }

    /// Starts a worker with this command.
    pub(super) fn start(mut command: Command, spared: &Spared) -> io::Result<Self> {
        let (ours, theirs) = UnixStream::pair()?;
        command.stdin(Stdio::from(OwnedFd::from(theirs))).stdout(Stdio::null());
        let (child, spared) = spared.start_here(&mut command)?;
        let pid = child.id().ok_or_else(|| io::Error::other("it was waited for already"))?;
        let (to, from) = ipc::channel(ours)?;
        let pid = Pid::from_raw(pid.cast_signed());
        Ok(Self { to, from: from.into_queue(), pid, child, spared })
    }

    /// Closes the channel, which ends the worker, and reaps it. One that does not end by itself is
    /// killed. What it leaves running are then children of this process.
    pub(super) async fn end(self, at_once: bool) -> io::Result<ExitStatus> {
        let Self { to, from, pid: _, mut child, spared: _spared } = self;
        drop((to, from));
        if !at_once {
            tokio::select! {
                status = child.wait() => return status,
                () = pause(EXIT) => {}
            }
        }
        // An error means that it has ended.
        let _ = child.start_kill();
        child.wait().await
    }
}

/// A worker that ends by itself first kills its programs.
const EXIT: Span = Span::from_secs(1);
