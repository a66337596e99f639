//! The client of the control socket. It is blocking, with timeouts and without a runtime, so that a
//! command takes only about two milliseconds and scripts can call it often. It sends requests and
//! parses replies. The caller interprets them.

use std::io::{self, Read, Write};
use std::ops::ControlFlow;
use std::os::unix::fs::MetadataExt;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::time::Duration;

use nix::unistd::{Gid, Group};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::interface::{self, Done, Refusal};
use crate::joining::{CreateToken, CreatedToken, RevokeToken};
use crate::preview::PreviewOrder;
use crate::varlink::{self, Call, Decoder, FrameError, MAX_MESSAGE, MAX_REPLY, Reply};

/// The timeout for a reply. The daemon's own limit for a command is ten seconds, and it reports
/// that.
pub const PATIENCE: Duration = Duration::from_secs(15);

/// Why a request failed.
#[derive(Debug, thiserror::Error)]
pub enum ClientError {
    /// There is no listener.
    #[error(
        "cannot connect to bossd at {socket}: {source}. Start it with `systemctl start bossd`, or \
         name its socket with --socket"
    )]
    NotThere {
        socket: PathBuf,
        /// The system's error.
        source: io::Error,
    },
    /// The permissions of the socket do not allow access.
    #[error("not permitted: {socket} is for {}", required_user(group.as_deref()))]
    Denied {
        socket: PathBuf,
        /// The group that can connect; `None` if only root can.
        group: Option<String>,
    },
    /// The daemon accepts the connection but does not answer.
    #[error(
        "bossd at {socket} does not answer within {} s: look at `journalctl -u bossd`",
        limit.as_secs()
    )]
    Silent { socket: PathBuf, limit: Duration },
    /// The daemon ended or closed the connection.
    #[error("bossd at {socket} closed the connection ({why}): try again")]
    Closed {
        socket: PathBuf,
        /// The error, or the end of file.
        why: String,
    },
    /// The daemon refuses the request.
    #[error("{0}")]
    Refused(Refusal),
    /// The daemon does not know the method.
    #[error(
        "the bossd that runs is too old for this command. An upgrade of the package does not restart \
         it: see UPGRADE in bossd(8)"
    )]
    TooOld,
    /// The daemon uses another version of the interface, or the listener is another program.
    #[error(
        "bossctl does not understand the reply of bossd ({why}): check that `bossctl version` and \
         `bossd --version` match"
    )]
    NotUnderstood { why: String },
}

fn required_user(group: Option<&str>) -> String {
    match group {
        Some(group) => format!(
            "root and the group {group}: use sudo, or have root add you to it (`usermod -aG {group} \
             USER`) and log in again"
        ),
        None => "root only: use sudo".to_owned(),
    }
}

fn group_of(socket: &Path) -> Option<String> {
    let group = std::fs::metadata(socket).ok()?.gid();
    let known = Group::from_gid(Gid::from_raw(group)).ok().flatten();
    (group != 0).then(|| known.map_or_else(|| group.to_string(), |known| known.name))
}

#[derive(Debug)]
pub struct Client {
    stream: UnixStream,
    socket: PathBuf,
    patience: Duration,
    decoder: Decoder,
}

impl Client {
    /// Connects to the daemon at `socket`. `patience` is the timeout for each reply.
    pub fn connect(socket: &Path, patience: Duration) -> Result<Self, ClientError> {
        let failed = |source: io::Error| match source.kind() {
            io::ErrorKind::PermissionDenied => {
                ClientError::Denied { socket: socket.to_owned(), group: group_of(socket) }
            }
            _ => ClientError::NotThere { socket: socket.to_owned(), source },
        };
        let stream = UnixStream::connect(socket).map_err(failed)?;
        stream.set_read_timeout(Some(patience)).map_err(failed)?;
        stream.set_write_timeout(Some(patience)).map_err(failed)?;
        let decoder = Decoder::new(MAX_REPLY);
        Ok(Self { stream, socket: socket.to_owned(), patience, decoder })
    }

    /// The status document as the daemon sent it, for [`crate::model::Status`] or for output.
    pub fn status(&mut self) -> Result<Value, ClientError> {
        self.document(interface::GET_STATUS, &Value::Null, "status")
    }

    /// The explanation for `node`, by default the node that answers, as the daemon sent it.
    pub fn explanation(&mut self, node: Option<&str>) -> Result<Value, ClientError> {
        let parameters = interface::Explain { node: node.map(str::to_owned) };
        self.document(interface::EXPLAIN, &parameters, "explanation")
    }

    /// The history document as the daemon sent it.
    pub fn history(&mut self) -> Result<Value, ClientError> {
        self.document(interface::GET_HISTORY, &Value::Null, "history")
    }

    /// The hooks document as the daemon sent it.
    pub fn hooks(&mut self) -> Result<Value, ClientError> {
        self.document(interface::GET_HOOKS, &Value::Null, "hooks")
    }

    /// The plan document for an event, as the daemon sent it.
    pub fn plan(&mut self, event: &str) -> Result<Value, ClientError> {
        let parameters = interface::PlanHooks { event: event.to_owned() };
        self.document(interface::PLAN_HOOKS, &parameters, "plan")
    }

    /// The differences between a cluster.toml and the cluster, as the daemon sent them.
    pub fn compare(&mut self, parameters: &interface::Apply) -> Result<Value, ClientError> {
        self.document(interface::COMPARE, parameters, "comparison")
    }

    /// Publishes the cluster-wide part of a cluster.toml.
    pub fn apply(&mut self, parameters: &interface::Apply) -> Result<Done, ClientError> {
        self.call(interface::APPLY, parameters)
    }

    /// The preview document for a command, as predicted by the leader.
    pub fn preview(&mut self, parameters: &PreviewOrder) -> Result<Value, ClientError> {
        self.document(interface::PREVIEW_ORDER, parameters, "preview")
    }

    /// Calls `look` with each new status, at least once a second, until it returns `Break`.
    pub fn watch<B>(
        mut self,
        mut look: impl FnMut(&crate::model::Status) -> ControlFlow<B>,
    ) -> Result<B, ClientError> {
        let mut call = Call::new(interface::GET_STATUS, Value::Null);
        call.more = true;
        self.send(&call)?;
        loop {
            let reply = self.receive()?;
            let continues = reply.continues;
            let reply: interface::StatusReply = parse_reply(reply)?;
            if let ControlFlow::Break(found) = look(&reply.status) {
                return Ok(found);
            }
            if !continues {
                return Err(self.closed("the last status was sent"));
            }
        }
    }

    /// Takes a node out of service.
    pub fn drain(&mut self, parameters: &interface::Drain) -> Result<Done, ClientError> {
        self.call(interface::DRAIN, parameters)
    }

    /// Puts a node back into service.
    pub fn undrain(&mut self, parameters: &interface::Undrain) -> Result<Done, ClientError> {
        self.call(interface::UNDRAIN, parameters)
    }

    /// Pauses the cluster: no other node becomes boss.
    pub fn pause(&mut self, parameters: &interface::Pause) -> Result<Done, ClientError> {
        self.call(interface::PAUSE, parameters)
    }

    pub fn resume(&mut self) -> Result<Done, ClientError> {
        self.call(interface::RESUME, &interface::Resume::default())
    }

    pub fn clear(&mut self, parameters: &interface::Clear) -> Result<Done, ClientError> {
        self.call(interface::CLEAR, parameters)
    }

    /// Makes the boss resign.
    pub fn resign(&mut self, parameters: &interface::Resign) -> Result<Done, ClientError> {
        self.call(interface::RESIGN, parameters)
    }

    /// Makes the boss hand over to a given node.
    pub fn switchover(&mut self, parameters: &interface::Switchover) -> Result<Done, ClientError> {
        self.call(interface::SWITCHOVER, parameters)
    }

    /// Confirms that a node is off.
    pub fn confirm_dead(
        &mut self,
        parameters: &interface::ConfirmDead,
    ) -> Result<Done, ClientError> {
        self.call(interface::CONFIRM_DEAD, parameters)
    }

    /// Adds, removes or changes one member.
    pub fn change_member(
        &mut self,
        parameters: &interface::ChangeMember,
    ) -> Result<Done, ClientError> {
        self.call(interface::CHANGE_MEMBER, parameters)
    }

    /// Makes the node that answers the only member of the cluster.
    pub fn force_new_cluster(
        &mut self,
        parameters: &interface::ForceNewCluster,
    ) -> Result<Done, ClientError> {
        self.call(interface::FORCE_NEW_CLUSTER, parameters)
    }

    /// Makes the node reload its files. Returns the result as the daemon sent it, or null without
    /// `wait`.
    pub fn reload(&mut self, wait: bool) -> Result<Value, ClientError> {
        let parameters = interface::Reload { wait: Some(wait) };
        self.document(interface::RELOAD, &parameters, "reload")
    }

    /// Makes a member accept a token for a new server.
    pub fn create_token(&mut self, parameters: &CreateToken) -> Result<CreatedToken, ClientError> {
        self.call(interface::CREATE_TOKEN, parameters)
    }

    /// The list of tasks, as the daemon sent it.
    pub fn tasks(&mut self) -> Result<Value, ClientError> {
        self.document(interface::LIST_TASKS, &Value::Null, "tasks")
    }

    /// Changes one task, or runs it.
    pub fn change_task(
        &mut self,
        parameters: &crate::task::ChangeTask,
    ) -> Result<Done, ClientError> {
        self.call(interface::CHANGE_TASK, parameters)
    }

    /// Sends a message to all members.
    pub fn say(&mut self, parameters: &crate::message::Say) -> Result<Done, ClientError> {
        self.call(interface::SAY, parameters)
    }

    /// The list of tokens, as the daemon sent it.
    pub fn tokens(&mut self) -> Result<Value, ClientError> {
        self.document(interface::LIST_TOKENS, &Value::Null, "tokens")
    }

    /// Ends a token.
    pub fn revoke_token(&mut self, parameters: &RevokeToken) -> Result<Done, ClientError> {
        self.call(interface::REVOKE_TOKEN, parameters)
    }

    /// Calls `method` and reads its single reply.
    pub fn call<P, R>(&mut self, method: &str, parameters: &P) -> Result<R, ClientError>
    where
        P: Serialize,
        R: DeserializeOwned,
    {
        let parameters = serde_json::to_value(parameters).map_err(FrameError::from)?;
        self.send(&Call::new(method, parameters))?;
        parse_reply(self.receive()?)
    }

    /// Returns one field of the reply to `method`, unparsed, to keep fields that a later daemon
    /// adds.
    fn document<P: Serialize>(
        &mut self,
        method: &str,
        parameters: &P,
        field: &str,
    ) -> Result<Value, ClientError> {
        let mut reply: Value = self.call(method, parameters)?;
        match reply.get_mut(field) {
            Some(document) => Ok(document.take()),
            None => Err(ClientError::NotUnderstood { why: format!("a reply without {field}") }),
        }
    }

    fn send(&mut self, call: &Call) -> Result<(), ClientError> {
        let bytes = varlink::encode(call, MAX_MESSAGE)?;
        match self.stream.write_all(&bytes) {
            // A daemon with too many clients answers and closes before it reads. The answer can
            // still be read.
            Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
            other => other.map_err(|error| self.failed(&error)),
        }
    }

    fn receive(&mut self) -> Result<Reply, ClientError> {
        let mut chunk = [0_u8; 8192];
        loop {
            if let Some(message) = self.decoder.next_message()? {
                return Ok(varlink::decode(&message)?);
            }
            match self.stream.read(&mut chunk) {
                Ok(0) => return Err(self.closed("end of file")),
                Ok(count) => self.decoder.push(&chunk[..count]),
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(self.failed(&error)),
            }
        }
    }

    fn failed(&self, error: &io::Error) -> ClientError {
        match error.kind() {
            io::ErrorKind::WouldBlock | io::ErrorKind::TimedOut => {
                ClientError::Silent { socket: self.socket.clone(), limit: self.patience }
            }
            _ => self.closed(&error.to_string()),
        }
    }

    fn closed(&self, why: &str) -> ClientError {
        ClientError::Closed { socket: self.socket.clone(), why: why.to_owned() }
    }
}

/// Returns the parameters of the reply, or its error.
fn parse_reply<R: DeserializeOwned>(reply: Reply) -> Result<R, ClientError> {
    match reply.error {
        Some(name) => Err(match Refusal::from_fault(&name, &reply.parameters) {
            Some(refusal) => ClientError::Refused(refusal),
            None if name == "org.varlink.service.MethodNotFound" => ClientError::TooOld,
            None => ClientError::NotUnderstood { why: format!("{name} {}", reply.parameters) },
        }),
        None => Ok(serde_json::from_value(reply.parameters).map_err(FrameError::from)?),
    }
}

impl From<FrameError> for ClientError {
    fn from(error: FrameError) -> Self {
        Self::NotUnderstood { why: error.to_string() }
    }
}
