//! Sends changes and previews to the election thread, and waits for the answer up to a time limit.
//! Each change is logged with its caller.

use std::io;
use std::os::fd::AsFd;

use control::interface::{Apply, Done, ForceNewCluster, Refusal, RefusalKind, ReloadReply};
use control::preview::Preview;
use control::varlink::Fault;
use election::{CommandError, NodeId};
use serde_json::Value;
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;
use tokio::sync::{mpsc, oneshot};

use super::{Connection, ConnectionEnd, within};
use crate::elector::control::{
    ControlRequest, PreviewRequest, ReloadRequest, Request, SayRequest, apply,
};
use crate::elector::orders::ClusterCommand;

impl Connection {
    /// Sends a change to the election thread and returns the reply. The log calls it `name`.
    pub(super) async fn change(
        &self,
        command: ClusterCommand,
        name: &str,
    ) -> Result<Result<Value, Fault>, ConnectionEnd> {
        let (reply, answer) = oneshot::channel();
        let is_shadow = self.shared.pictures.borrow().background.config().node.shadow;
        let is_lost_later = is_shadow && command.lasts();
        let request = Request::Change(ControlRequest { command, by: self.caller, reply });
        let late = "no answer in time; the change may still happen: check the status first";
        let mut outcome = self.ask(request, answer, late).await?;
        if let Some(done) = outcome.as_mut().ok().filter(|_| is_lost_later) {
            done.text
                .push_str(". This holds only in shadow mode: a normal bossd has its own state");
        }
        if let Err(refusal) = &mut outcome {
            self.explain_observer(&mut refusal.text);
        }
        Ok(self.logged(name, outcome))
    }

    /// Sends a message to all members.
    pub(super) async fn say(&self, text: String) -> Result<Result<Value, Fault>, ConnectionEnd> {
        let (reply, answer) = oneshot::channel();
        let request = Request::Say(SayRequest { text, reply });
        let late = "no answer in time; the message may have been sent: look into the log first";
        let mut outcome = self.ask(request, answer, late).await?;
        // Counting them is no work for the election thread.
        let picture = self.shared.pictures.borrow().clone();
        if let (Ok(done), count @ 1..) = (&mut outcome, picture.status().observers.attached) {
            let plural = if count == 1 { "" } else { "s" };
            done.text = format!(
                "{}; the voters pass it on to {count} attached observer{plural}",
                done.text
            );
        }
        Ok(self.logged("a message", outcome))
    }

    /// Logs what has become of the request with this name, and returns the reply.
    fn logged(&self, name: &str, outcome: Result<Done, Refusal>) -> Result<Value, Fault> {
        match outcome {
            Ok(done) => {
                tracing::info!("{name} asked for by {}: {}", self.caller, done.text);
                Ok(serde_json::to_value(done).expect("plain text is JSON"))
            }
            Err(refusal) => {
                tracing::info!("{name} asked for by {}: refused: {refusal}", self.caller);
                Err(refusal.into())
            }
        }
    }

    /// Checks the settings of a file against the latest picture, then makes the change.
    pub(super) async fn apply(&self, asked: &Apply) -> Result<Result<Value, Fault>, ConnectionEnd> {
        let picture = self.shared.pictures.borrow().clone();
        let commands = match apply::commands(&picture, asked) {
            Ok(commands) => commands,
            Err(refusal) => return Ok(Err(refusal.into())),
        };
        let mut done = Ok(Value::Null);
        for command in commands {
            done = self.change(command, &format!("apply of {}", asked.file)).await?;
            if done.is_err() {
                break;
            }
        }
        Ok(done)
    }

    /// Founds the cluster anew, if the operator has typed its name. The search for a record in a store takes
    /// seconds, in which the operator can interrupt it. A `oneway` call is not waited for.
    pub(super) async fn found_anew(
        &self,
        asked: &ForceNewCluster,
        oneway: bool,
    ) -> Result<Result<Value, Fault>, ConnectionEnd> {
        let picture = self.shared.pictures.borrow().clone();
        let cluster = picture.background.cluster();
        if asked.cluster != cluster {
            let text =
                format!("this is cluster {cluster}, not {}: nothing was done", asked.cluster);
            return Ok(Err(Refusal::new(RefusalKind::Refused, text).into()));
        }
        let name = ClusterCommand::FoundAnew.to_string();
        tokio::select! {
            biased;
            // The election thread skips a command whose answer nobody waits for.
            Ok(()) = self.hung_up(), if !oneway => {
                tracing::info!("{name} asked for by {}: given up, unless it has begun", self.caller);
                Err(ConnectionEnd::Closed)
            }
            reply = self.change(ClusterCommand::FoundAnew, &name) => reply,
        }
    }

    /// Waits until the client has closed both directions. One that has only stopped writing waits for its
    /// reply.
    #[expect(deprecated, reason = "its successor is unsafe, and an OwnedFd keeps its descriptor")]
    async fn hung_up(&self) -> io::Result<()> {
        // The kernel reports a hang-up for each interest, and no client sends priority data.
        let socket = self.stream.as_fd().try_clone_to_owned()?;
        let socket = AsyncFd::with_interest(socket, Interest::PRIORITY)?;
        socket.ready(Interest::PRIORITY).await.map(drop)
    }

    /// Asks the election thread for a preview.
    pub(super) async fn preview(
        &self,
        command: ClusterCommand,
    ) -> Result<Result<Preview, Refusal>, ConnectionEnd> {
        let (reply, answer) = oneshot::channel();
        let request = Request::Preview(PreviewRequest { command, by: self.caller, reply });
        let mut outcome = self.ask(request, answer, "no answer in time").await?;
        if let Ok(preview) = &mut outcome {
            self.explain_observer(&mut preview.text);
        }
        Ok(outcome)
    }

    /// Returns the answer of the election thread, or of the leader that it asked.
    async fn ask<T>(
        &self,
        request: Request,
        answer: oneshot::Receiver<Result<T, Refusal>>,
        late: &str,
    ) -> Result<Result<T, Refusal>, ConnectionEnd> {
        let try_again = |why: &str| Ok(Err(Refusal::new(RefusalKind::TryAgain, why)));
        match self.shared.channels.commands.try_send(request) {
            Ok(()) => {}
            Err(mpsc::error::TrySendError::Full(_)) => return try_again("too many commands wait"),
            Err(mpsc::error::TrySendError::Closed(_)) => return Err(ConnectionEnd::Ending),
        }
        match within(&self.alarm, self.shared.limits.command, answer).await {
            Ok(Ok(outcome)) => Ok(outcome),
            Ok(Err(_)) => try_again("the command was abandoned"),
            Err(ConnectionEnd::Stalled) => try_again(late),
            Err(end) => Err(end),
        }
    }

    /// Adds the reason to the refusal of a command for an attached observer, which the election does not know.
    fn explain_observer(&self, refusal: &mut String) {
        let Some((name, _)) = refusal.split_once(' ') else { return };
        let picture = self.shared.pictures.borrow().clone();
        if *refusal == CommandError::UnknownNode(NodeId::new(name)).to_string()
            && picture.status().observers.names.iter().any(|observer| observer == name)
        {
            refusal.push_str(
                ": it is an attached observer, which has no vote and never becomes boss. To end it, \
                 stop bossd there. To make it a member, see MANY OBSERVERS in bossd(8)",
            );
        }
    }

    /// Requests a reload, and waits for the result if the client wants it.
    pub(super) async fn reload(&self, wait: bool) -> Result<Result<Value, Fault>, ConnectionEnd> {
        let refuse = |why: &str| Ok(Err(Refusal::new(RefusalKind::TryAgain, why).into()));
        let (reply, answer) = oneshot::channel();
        let request = ReloadRequest { by: self.caller, reply: wait.then_some(reply) };
        match self.shared.channels.reloads.try_send(request) {
            Ok(()) => {}
            Err(mpsc::error::TrySendError::Full(_)) => return refuse("too many reloads wait"),
            Err(mpsc::error::TrySendError::Closed(_)) => return Err(ConnectionEnd::Ending),
        }
        let reload = if wait {
            match within(&self.alarm, self.shared.limits.command, answer).await {
                Ok(Ok(outcome)) => Some(outcome),
                Ok(Err(_)) => return refuse("the reload was abandoned"),
                Err(ConnectionEnd::Stalled) => {
                    return refuse("no answer in time; see the log for the result");
                }
                Err(end) => return Err(end),
            }
        } else {
            None
        };
        Ok(Ok(serde_json::to_value(ReloadReply { reload }).expect("a reload is JSON")))
    }
}
