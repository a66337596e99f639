//! `bossctl token`: creates, lists and revokes the tokens of new servers. The token is created here,
//! and the daemon gets only its public key.

use std::path::{Path, PathBuf};

use control::client::ClientError;
use control::joining::{CreateToken, RevokeToken, TokenEntry};
use control::token::{AuthorityId, Secret};

use super::connect;
use super::status::understood;
use crate::args;
use crate::ca::authority_in;
use crate::exit::{Exit, Failure, answer};
use crate::instances::Server;
use crate::render::{self, plain};

pub fn token(socket: &Path, args: &args::Token) -> Result<Exit, Failure> {
    match args {
        args::Token::Create(create) => self::create(socket, create),
        args::Token::List(list) => self::list(socket, list),
        args::Token::Revoke(revoke) => {
            let parameters = RevokeToken { node: revoke.name.clone() };
            let done = connect(socket)?.revoke_token(&parameters)?;
            answer(&format!("{}\n", plain(&done.text)))?;
            Ok(Exit::Done)
        }
    }
}

/// Creates a token and prints the command for the new server.
fn create(socket: &Path, args: &args::TokenCreate) -> Result<Exit, Failure> {
    let authority = args.authority.clone().unwrap_or_else(|| usual_authority(socket));
    let authority = std::path::absolute(authority)
        .map_err(|error| Failure::Usage(format!("--authority: {error}")))?;
    let secret = Secret::new();
    let created = connect(socket)?.create_token(&CreateToken {
        node: args.node.clone(),
        kind: args.becomes.kind(),
        for_s: args.for_time,
        public_key: secret.public_key_text(),
        authority: authority.to_string_lossy().into_owned(),
    })?;
    let id = AuthorityId::parse(&created.authority_id).ok_or_else(|| {
        ClientError::NotUnderstood { why: "a reply without the authority".to_owned() }
    })?;
    let token = secret.for_authority(id).text();
    let lacking = control::host::lacking(&created.address);
    answer(&render::created_token(&args.node, &token, &created, lacking))?;
    Ok(Exit::Done)
}

/// Returns the directory that `ca init` creates, or else that of a member which signs certificates.
fn usual_authority(socket: &Path) -> PathBuf {
    let server = Server::this();
    let daemon = server.with_socket(socket);
    // Several clusters can have theirs in one directory.
    let created = authority_in(Path::new("boss-ca"), daemon.name());
    let created = created.unwrap_or_else(|_| PathBuf::from("boss-ca"));
    let signs = server.files(&daemon).join("ca");
    if !created.exists() && signs.exists() { signs } else { created }
}

/// Prints the tokens as text, or as the daemon sent them.
fn list(socket: &Path, args: &args::TokenList) -> Result<Exit, Failure> {
    let document = connect(socket)?.tokens()?;
    let json = args.json.then(|| format!("{document:#}\n"));
    let tokens: Vec<TokenEntry> = understood(document)?;
    answer(&json.unwrap_or_else(|| render::tokens(&tokens)))?;
    Ok(Exit::Done)
}
