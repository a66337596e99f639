//! The messages with which a new server joins: the tokens on the control socket of a member, and the
//! request that the new server sends to that member over the network. [`crate::token`] defines the
//! tokens themselves.

use serde::{Deserialize, Serialize};

use crate::interface::{Refusal, RefusalKind};
use crate::model::Kind;

/// The parameters of `io.boss.Cluster.CreateToken`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CreateToken {
    /// The name of the new server.
    pub node: String,
    /// What the server becomes unless it asks for something else; an observer by default.
    pub kind: Option<Kind>,
    /// How long the token is valid, in seconds: 1 to [`MAX_TOKEN_S`]; an hour by default.
    pub for_s: Option<u64>,
    /// The public key of the token: 64 hexadecimal digits. The token itself is not sent.
    pub public_key: String,
    /// The directory of the authority on this server: an absolute path.
    pub authority: String,
}

/// The reply to `CreateToken`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreatedToken {
    /// Identifies the authority within the token: 32 hexadecimal digits.
    pub authority_id: String,
    /// The end of the token, in seconds since 1970.
    pub until_s: u64,
    /// Where the members reach the node that answers.
    pub address: String,
}

/// The parameters of `io.boss.Cluster.RevokeToken`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RevokeToken {
    /// The name that the token was created for.
    pub node: String,
}

/// The reply to `ListTokens`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TokensReply {
    pub tokens: Vec<TokenEntry>,
}

/// A token that this node knows.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TokenEntry {
    /// The name of the new server.
    pub node: String,
    /// What the server becomes unless it asks for something else.
    pub kind: Kind,
    pub state: TokenState,
    /// The end of the token, in seconds since 1970.
    pub until_s: u64,
    /// When the server joined, in seconds since 1970.
    pub used_s: Option<u64>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum TokenState {
    /// A server can join with it.
    Valid,
    Used,
    Expired,
}

/// What a new server asks for. The body of the only frame that it sends, of the kind
/// [`JOIN`]. Fields are added as extensions, as in the messages between members.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct JoinRequest {
    pub node: String,
    /// A certificate request (PKCS#10, DER) for the key of the server, which never leaves it.
    pub request: Vec<u8>,
    /// Where the members can reach the server, with a port.
    pub address: String,
    /// What the server becomes when it has caught up. `None` leaves that to the token.
    pub kind: Option<Kind>,
    /// A cluster.toml that exists on the server and is to stay.
    pub config: Option<String>,
    /// The clock of the server, in seconds since 1970.
    pub wall_s: u64,
}

/// The body of the answer, of the kind [`JOINED`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct JoinReply(Result<Joined, JoinRefusal>);

/// What a server needs to be a member.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Joined {
    /// The certificate of the server, in PEM form.
    pub certificate: String,
    /// The cluster's authorities, in PEM form.
    pub authorities: String,
    /// The cluster-wide part of cluster.toml.
    pub config: String,
    /// Where the members reach the server. An operator may have set it before.
    pub address: String,
    /// What the server becomes when it has caught up.
    pub kind: Kind,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct JoinRefusal {
    /// The place in [`RefusalKind::ALL`].
    kind: u8,
    text: String,
}

impl JoinReply {
    pub fn new(result: Result<Joined, Refusal>) -> Self {
        Self(result.map_err(|Refusal { kind, text }| {
            let place = RefusalKind::ALL.iter().position(|known| *known == kind);
            JoinRefusal {
                kind: place.and_then(|at| u8::try_from(at).ok()).unwrap_or(u8::MAX),
                text,
            }
        }))
    }

    pub fn outcome(self) -> Result<Joined, Refusal> {
        self.0.map_err(|JoinRefusal { kind, text }| {
            let known = RefusalKind::ALL.get(usize::from(kind)).copied();
            Refusal::new(known.unwrap_or(RefusalKind::Refused), text)
        })
    }
}

/// The protocol name in the TLS handshake of a new server. Members use another one.
pub const JOIN_PROTOCOL: &[u8] = b"boss-join";
/// What precedes the reason, if a member refuses a token in the handshake.
pub const TOKEN_REFUSED: &str = "token refused: ";
/// The kinds of the two frames.
pub const JOIN: u16 = 64;
pub const JOINED: u16 = 65;
/// The longest frame in either direction: a configuration, and certificates.
pub const MAX_JOIN_FRAME: usize = 256 * 1024;
/// The longest validity of a token, in seconds: a week.
pub const MAX_TOKEN_S: u64 = 7 * 24 * 60 * 60;
/// The validity of a token by default, in seconds.
pub const TOKEN_S: u64 = 60 * 60;
/// The UDP port of bossd, if no other is given.
pub const DEFAULT_PORT: u16 = 26770;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_json_of_the_tokens_is_this() {
        let golden: serde_json::Value =
            serde_json::from_str(include_str!("../tests/tokens.json")).expect("JSON");
        let reply: TokensReply = serde_json::from_value(golden.clone()).expect("readable");
        assert_eq!(serde_json::to_value(reply).expect("JSON"), golden);
    }

    #[test]
    fn a_refusal_keeps_its_kind_on_the_way_to_the_new_server() {
        for kind in RefusalKind::ALL {
            let refusal = Refusal::new(kind, "no");
            assert_eq!(JoinReply::new(Err(refusal.clone())).outcome(), Err(refusal));
        }
        let later = JoinReply(Err(JoinRefusal { kind: 200, text: "no".to_owned() }));
        assert_eq!(later.outcome(), Err(Refusal::new(RefusalKind::Refused, "no")));
    }
}
