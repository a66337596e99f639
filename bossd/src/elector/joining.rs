//! How a new server becomes a member: its request is checked, the executor signs its certificate,
//! the leader adds it, and its token ends. `peers::join` talks to the new server, and [`tokens`] to
//! the executor. If a step fails, the token stays valid, and the server can ask again.

pub(super) mod admission;
pub mod tokens;

use std::sync::Arc;

use control::interface::{Refusal, RefusalKind};
use control::joining::{JoinRequest, Joined};
use election::{DEFAULT_PRIORITY, NodeId, Span};
use tokio::sync::{Mutex, mpsc, oneshot, watch};

use super::control::{Caller, ControlRequest, Request};
use super::orders::members::model_kind;
use super::orders::{ClusterCommand, MemberOrder};
use super::view::picture::Picture;
use crate::clock;
use crate::config;
use crate::ipc::tokens::{TokenKey, TokenOrder, TokenResult};
use admission::check;
use tokens::Tokens;

/// What a request needs from the other parts of the elector.
#[derive(Clone)]
pub struct Joining {
    pub tokens: Tokens,
    commands: mpsc::Sender<Request>,
    pictures: watch::Receiver<Arc<Picture>>,
    /// Held while a server joins, so that two servers cannot use the same token.
    turn: Arc<Mutex<()>>,
}

impl Joining {
    pub fn new(
        tokens: Tokens,
        commands: mpsc::Sender<Request>,
        pictures: watch::Receiver<Arc<Picture>>,
    ) -> Self {
        Self { tokens, commands, pictures, turn: Arc::default() }
    }

    /// Makes the server that has proved to have this token a member.
    pub async fn admit(&self, key: &TokenKey, request: &JoinRequest) -> Result<Joined, Refusal> {
        let _turn = self.turn.lock().await;
        let token = self.tokens.find(key).ok_or_else(|| refused("the token was revoked".into()))?;
        let picture = self.pictures.borrow().clone();
        let server_key = check(&picture, &token, request, clock::wall_s())?;
        let sign = TokenOrder::Sign { key: *key, server_key: server_key.clone() };
        let signed = self.tokens.order(sign).await.map_err(|why| refused(why.text))?;
        let TokenResult::Signed { certificate, authorities } = signed else {
            return Err(refused("the executor has not signed".into()));
        };
        let (state, node) = (&picture.snapshot.state, NodeId::new(&request.node));
        let (address, kind) = if let Some(member) = state.members.find(&node) {
            let kind = model_kind(member.returns_as.unwrap_or(member.kind));
            if token.used.is_none() && member.incarnation.is_some() {
                // It takes the place of a lost server, which keeps its kind and its priority.
                let (node, address) = (request.node.clone(), request.address.clone());
                self.change(MemberOrder::SetAddress { node, address }).await?;
                (request.address.clone(), kind)
            } else {
                // An operator has added it, or it has joined with this token before.
                (member.address.to_string(), kind)
            }
        } else {
            let kind = request.kind.unwrap_or(token.kind);
            self.change(MemberOrder::Add {
                node: request.node.clone(),
                address: request.address.clone(),
                priority: DEFAULT_PRIORITY,
                kind,
            })
            .await?;
            (request.address.clone(), kind)
        };
        let used = self.tokens.order(TokenOrder::Use { key: *key, server_key }).await;
        used.map_err(|why| refused(format!("{why}. {} is a member now; {AGAIN}", request.node)))?;
        let cluster = picture.background.cluster();
        let config = config::cluster_toml_for(cluster, state, &node, &address);
        Ok(Joined { certificate, authorities, config, address, kind })
    }

    /// Has the leader change the members, and waits until that is committed.
    async fn change(&self, order: MemberOrder) -> Result<(), Refusal> {
        let (reply, answer) = oneshot::channel();
        // The token is a permission of its own: an operator has created it.
        let by = Caller { uid: 0, pid: None };
        let command = ClusterCommand::Member(order);
        let try_again = |why: &str| Refusal::new(RefusalKind::TryAgain, format!("{why}; {AGAIN}"));
        self.commands
            .try_send(Request::Change(ControlRequest { command, by, reply }))
            .map_err(|_| try_again("too many commands wait"))?;
        tokio::select! {
            answer = answer => match answer {
                Ok(outcome) => outcome.map(drop),
                Err(_) => Err(try_again("the command was abandoned")),
            },
            _ = clock::pause(PATIENCE) => Err(try_again("the leader has not answered in time")),
        }
    }
}

fn refused(text: String) -> Refusal {
    Refusal::new(RefusalKind::Refused, text)
}

/// The remedy if the token is still valid.
const AGAIN: &str = "run the same command again";
/// As long as for an operator's command.
const PATIENCE: Span = Span::from_secs(10);
