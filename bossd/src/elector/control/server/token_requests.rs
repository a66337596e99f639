//! Answers requests about the tokens of new servers. The executor keeps the tokens, and the election
//! thread is not involved. Each change is logged with its caller.

use std::path::PathBuf;

use control::identity::{NameOf, check_name};
use control::interface::{Done, Refusal, RefusalKind};
use control::joining::{CreateToken, CreatedToken, MAX_TOKEN_S, TOKEN_S, TokensReply};
use control::model::Kind;
use control::varlink::Fault;
use data_encoding::HEXLOWER_PERMISSIVE;
use election::NodeId;
use serde_json::Value;

use super::{Connection, in_log};
use crate::clock::wall_s;
use crate::elector::joining::admission::{is_taken, taken};
use crate::elector::orders::members::core_kind;
use crate::elector::orders::members::store_conflicts::third_server;
use crate::ipc::tokens::{TokenOrder, TokenResult};

impl Connection {
    /// Returns the list of tokens.
    pub(super) fn tokens(&self) -> Value {
        let (known, now) = (self.shared.channels.tokens.known(), wall_s());
        let mut tokens: Vec<_> = known.iter().map(|token| token.entry(now)).collect();
        tokens.sort_by(|a, b| a.node.cmp(&b.node));
        serde_json::to_value(TokensReply { tokens }).expect("a list is JSON")
    }

    /// Accepts a token, if this server has the authority and the name is free.
    pub(super) async fn create_token(&self, asked: CreateToken) -> Result<Value, Fault> {
        let (node, kind) = (asked.node.clone(), asked.kind.unwrap_or(Kind::Observer));
        let (order, until_s) = order(asked)?;
        let picture = self.shared.pictures.borrow().clone();
        if is_taken(&picture, &node) {
            return Err(refused(taken(&picture, &node)));
        }
        let state = &picture.snapshot.state;
        if let Some(why) = third_server(&NodeId::new(&node), core_kind(kind), state) {
            return Err(refused(why));
        }
        let TokenResult::Created { authority_id } = self.carry_out(order, &node).await? else {
            return Err(refused("the executor has not created the token".to_owned()));
        };
        let snapshot = &picture.snapshot;
        let me = snapshot.state.members.find(&snapshot.me);
        let address = me.map_or_default(|me| me.address.to_string());
        let created = CreatedToken { authority_id, until_s, address };
        Ok(serde_json::to_value(created).expect("plain text is JSON"))
    }

    pub(super) async fn revoke_token(&self, node: String) -> Result<Value, Fault> {
        let text = format!("the token for {node} is revoked");
        self.carry_out(TokenOrder::Revoke { node: node.clone() }, &node).await?;
        Ok(serde_json::to_value(Done { text, ..Done::default() }).expect("plain text is JSON"))
    }

    /// Has the executor carry out an order.
    async fn carry_out(&self, order: TokenOrder, node: &str) -> Result<TokenResult, Fault> {
        let what =
            if matches!(order, TokenOrder::Revoke { .. }) { "end of the token" } else { "token" };
        let outcome = self.shared.channels.tokens.order(order).await;
        let result = outcome.as_ref().map_or_else(in_log, |_| "done");
        tracing::info!("{what} for {node} asked for by {}: {result}", self.caller);
        outcome.map_err(Fault::from)
    }
}

/// Checks the parameters. Returns the order for the executor, and the end of the token.
fn order(asked: CreateToken) -> Result<(TokenOrder, u64), Fault> {
    let CreateToken { node, kind, for_s, public_key, authority } = asked;
    check_name(NameOf::Node, &node).map_err(|error| refused(error.to_string()))?;
    let for_s = for_s.unwrap_or(TOKEN_S);
    if !(1..=MAX_TOKEN_S).contains(&for_s) {
        let text = format!("for_s: from 1 to {MAX_TOKEN_S} seconds");
        return Err(Fault::invalid_parameter(&text));
    }
    let key = HEXLOWER_PERMISSIVE.decode(public_key.as_bytes()).ok();
    let key = key
        .and_then(|key| key.try_into().ok())
        .ok_or_else(|| Fault::invalid_parameter("public_key: not 64 hexadecimal digits"))?;
    let authority = PathBuf::from(authority);
    if !authority.is_absolute() {
        return Err(Fault::invalid_parameter("authority: not an absolute path"));
    }
    let (until_s, kind) = (wall_s() + for_s, kind.unwrap_or(Kind::Observer));
    Ok((TokenOrder::Create { key, node, kind, until_s, authority }, until_s))
}

fn refused(text: String) -> Fault {
    Refusal::new(RefusalKind::Refused, text).into()
}
