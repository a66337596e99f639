//! The tokens with which new servers join. The executor keeps them and signs certificates. The
//! elector talks to the new servers, and knows only the public key of each token.

use std::path::PathBuf;

use control::joining::{TokenEntry, TokenState};
use control::model::Kind;
use control::token::PUBLIC_KEY;
use serde::{Deserialize, Serialize};

/// The public key of a token.
pub type TokenKey = [u8; PUBLIC_KEY];

/// A token without its secret.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct KnownToken {
    pub key: TokenKey,
    /// The name of the new server.
    pub node: String,
    /// What the server becomes unless it asks for something else.
    pub kind: Kind,
    /// The end, on the wall clock in seconds since 1970.
    pub until_s: u64,
    pub used: Option<TokenUse>,
}

/// Which server has joined with a token.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TokenUse {
    pub at_s: u64,
    /// The public key of the server's certificate, as `SubjectPublicKeyInfo`. The same server can
    /// ask again, in case it did not get the answer.
    pub server_key: Vec<u8>,
}

impl KnownToken {
    pub fn is_over(&self, wall_s: u64) -> bool {
        wall_s >= self.until_s
    }

    /// Returns the entry for the operator's list.
    pub fn entry(&self, wall_s: u64) -> TokenEntry {
        let state = match &self.used {
            Some(_) => TokenState::Used,
            None if self.is_over(wall_s) => TokenState::Expired,
            None => TokenState::Valid,
        };
        let used_s = self.used.as_ref().map(|used| used.at_s);
        let (node, kind, until_s) = (self.node.clone(), self.kind, self.until_s);
        TokenEntry { node, kind, state, until_s, used_s }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum TokenOrder {
    /// Accept a token. An earlier one for the same node ends.
    Create {
        key: TokenKey,
        node: String,
        kind: Kind,
        until_s: u64,
        /// The directory of the authority.
        authority: PathBuf,
    },
    /// End the token for this node.
    Revoke { node: String },
    /// Issue the certificate of the server that joins with this token.
    Sign { key: TokenKey, server_key: Vec<u8> },
    /// The server is a member: its token cannot be used again.
    Use { key: TokenKey, server_key: Vec<u8> },
}

/// The result, or why it is missing, with the remedy.
pub type TokenAnswer = Result<TokenResult, String>;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum TokenResult {
    /// The answer to [`TokenOrder::Create`]: the authority, as in the text of a token.
    Created { authority_id: String },
    /// The answer to [`TokenOrder::Revoke`] and [`TokenOrder::Use`].
    Done,
    /// The answer to [`TokenOrder::Sign`], in PEM form.
    Signed { certificate: String, authorities: String },
}
