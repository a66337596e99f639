//! Keeps the tokens of new servers in the run directory, and issues their certificates. All of this
//! waits for disks, so it runs on a thread, and the answer goes straight to the elector.
#![deny(clippy::disallowed_methods)]

use std::fs::{self, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread;

use authority::Authority;
use control::identity::Identity;
use serde::{Deserialize, Serialize};
use tracing::warn;

use crate::clock::wall_s;
use crate::ipc::tokens::{KnownToken, TokenAnswer, TokenKey, TokenOrder, TokenResult, TokenUse};
use crate::ipc::{Sender, ToElector};

/// The file in the run directory, which only root can read.
const FILE: &str = "tokens.json";
/// The most tokens at once. The oldest one that is used or expired makes way for a new one.
const MOST: usize = 64;
/// How long a used or expired token is remembered, so that a server that tries it again learns why
/// it is refused.
const REMEMBERED_S: u64 = 24 * 60 * 60;

/// The tokens of this executor.
pub(super) struct TokenKeeper {
    store: Arc<Mutex<Store>>,
}

impl TokenKeeper {
    pub(super) fn new(run_directory: &Path) -> Self {
        let store = Store { path: run_directory.join(FILE), tokens: None };
        Self { store: Arc::new(Mutex::new(store)) }
    }

    /// Sends all tokens to a new elector.
    pub(super) fn introduce(&self, elector: Sender<ToElector>) {
        let store = Arc::clone(&self.store);
        // If the thread cannot be started, no server can join until the next change.
        drop(thread::Builder::new().name("tokens".to_owned()).spawn(move || {
            let mut store = lock(&store);
            elector.send(ToElector::Tokens(store.known()));
        }));
    }

    /// Carries out an order. `authorities` is the content of ca.crt in use.
    pub(super) fn order(
        &self,
        ask: u64,
        order: TokenOrder,
        authorities: Vec<u8>,
        elector: &Sender<ToElector>,
    ) {
        let (store, to) = (Arc::clone(&self.store), elector.clone());
        let work = move || {
            let answer = carry_out(&store, order, &authorities);
            // The list comes first, so that the elector knows it when it gets the answer. While the
            // store is locked, no later list can overtake this one.
            let mut store = lock(&store);
            to.send(ToElector::Tokens(store.known()));
            to.send(ToElector::TokenAnswered { ask, answer });
        };
        if let Err(error) = thread::Builder::new().name("tokens".to_owned()).spawn(work) {
            let answer = Err(format!("the system cannot start a thread: {error}"));
            elector.send(ToElector::TokenAnswered { ask, answer });
        }
    }
}

/// The tokens, and the file that holds them.
struct Store {
    path: PathBuf,
    /// `None` until the file was read.
    tokens: Option<Vec<StoredToken>>,
}

#[derive(Clone, Serialize, Deserialize)]
struct StoredToken {
    #[serde(flatten)]
    known: KnownToken,
    /// The directory of the authority that signs.
    authority: PathBuf,
}

impl Store {
    fn known(&mut self) -> Vec<KnownToken> {
        self.tokens().iter().map(|token| token.known.clone()).collect()
    }

    /// Adds a token. An earlier one for the same name ends.
    fn add(&mut self, known: KnownToken, authority: PathBuf) -> Result<(), String> {
        let mut tokens = self.tokens().to_vec();
        tokens.retain(|token| token.known.node != known.node);
        if tokens.len() >= MOST {
            let now = wall_s();
            let is_spent = |it: &StoredToken| it.known.used.is_some() || it.known.is_over(now);
            let oldest = tokens.iter().position(is_spent).ok_or_else(|| {
                format!(
                    "this member has {MOST} valid tokens, which is the limit: let a server join with \
                     one, or end one with `bossctl token revoke`"
                )
            })?;
            tokens.remove(oldest);
        }
        tokens.push(StoredToken { known, authority });
        self.replace(tokens)
    }

    fn revoke(&mut self, node: &str) -> Result<(), String> {
        let mut tokens = self.tokens().to_vec();
        let before = tokens.len();
        tokens.retain(|token| token.known.node != node);
        if tokens.len() == before {
            return Err(format!(
                "there is no token for {node}: `bossctl token list` shows all tokens"
            ));
        }
        self.replace(tokens)
    }

    /// Records that this server has joined with the token.
    fn use_up(&mut self, key: &TokenKey, server_key: &[u8]) -> Result<(), String> {
        let at_s = wall_s();
        let node = self.usable(key, server_key)?.known.node.clone();
        let mut tokens = self.tokens().to_vec();
        for token in tokens.iter_mut().filter(|token| token.known.node == node) {
            let used = TokenUse { at_s, server_key: server_key.to_vec() };
            token.known.used.get_or_insert(used);
        }
        self.replace(tokens)
    }

    /// Returns the token if this server can use it. The elector has checked this before, but it has
    /// no privileges, and a certificate is issued only for the name that an operator has given.
    fn usable(&mut self, key: &TokenKey, server_key: &[u8]) -> Result<&StoredToken, String> {
        let found = self.tokens().iter().find(|token| token.known.key == *key);
        let token = found.ok_or("the token was revoked")?;
        if token.known.is_over(wall_s()) {
            return Err("the token has just expired".to_owned());
        }
        match &token.known.used {
            Some(used) if used.server_key != server_key => {
                Err("another server has just used the token".to_owned())
            }
            _ => Ok(token),
        }
    }

    /// Returns the tokens that are still remembered. An unreadable file counts as an empty one.
    #[allow(clippy::disallowed_methods, reason = "the caller is a thread")]
    fn tokens(&mut self) -> &[StoredToken] {
        let path = &self.path;
        let tokens = self.tokens.get_or_insert_with(|| match fs::read(path) {
            Ok(bytes) => serde_json::from_slice(&bytes).unwrap_or_default(),
            Err(_) => Vec::new(),
        });
        let now = wall_s();
        tokens.retain(|token| now < token.known.until_s.saturating_add(REMEMBERED_S));
        tokens
    }

    /// Replaces the tokens, in the file first.
    fn replace(&mut self, tokens: Vec<StoredToken>) -> Result<(), String> {
        write(&self.path, &tokens).map_err(|error| {
            let path = self.path.display();
            warn!(message_id = crate::journal::NOT_RECORDED, "{path}: {error}");
            format!("{path} cannot be written: {error}")
        })?;
        self.tokens = Some(tokens);
        Ok(())
    }
}

/// Carries out an order. The store is not locked while this reads the directory of an authority,
/// whose disk may not answer: the other tokens can be used meanwhile.
fn carry_out(store: &Mutex<Store>, order: TokenOrder, authorities: &[u8]) -> TokenAnswer {
    match order {
        TokenOrder::Create { key, node, kind, until_s, authority } => {
            let authority_id = open(&authority, authorities)?.id.to_string();
            let known = KnownToken { key, node, kind, until_s, used: None };
            lock(store).add(known, authority)?;
            Ok(TokenResult::Created { authority_id })
        }
        TokenOrder::Revoke { node } => lock(store).revoke(&node).map(|()| TokenResult::Done),
        TokenOrder::Sign { key, server_key } => {
            let token = lock(store).usable(&key, &server_key)?.clone();
            let opened = open(&token.authority, authorities)?;
            let identity = Identity::new(&opened.cluster, &token.known.node)
                .map_err(|error| error.to_string())?;
            let certificate = opened
                .certify_key(&identity, &[], &server_key)
                .map_err(|error| error.to_string())?;
            let authorities = String::from_utf8_lossy(authorities).into_owned();
            Ok(TokenResult::Signed { certificate, authorities })
        }
        TokenOrder::Use { key, server_key } => {
            lock(store).use_up(&key, &server_key).map(|()| TokenResult::Done)
        }
    }
}

fn lock(store: &Mutex<Store>) -> MutexGuard<'_, Store> {
    // A panic aborts the process, so the data behind this lock is always consistent.
    store.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Opens the authority, which must be one of those that the members trust.
fn open(directory: &Path, authorities: &[u8]) -> Result<Authority, String> {
    let opened = Authority::open(directory).map_err(|error| {
        format!(
            "{error}. A token needs the directory that `bossctl ca init` created, with ca.crt and \
             ca.key, on this server: run the command on the member that has it, or name it with \
             --authority"
        )
    })?;
    let trusted = authority::certificates_in(&String::from_utf8_lossy(authorities));
    if authority::certificates_in(&opened.pem).iter().any(|own| trusted.contains(own)) {
        return Ok(opened);
    }
    Err(format!(
        "{} holds another authority than the ca.crt of this server: the members would refuse a \
         certificate from it. Name the right directory with --authority",
        directory.display()
    ))
}

#[allow(clippy::disallowed_methods, reason = "the caller is a thread")]
fn write(path: &Path, tokens: &[StoredToken]) -> io::Result<()> {
    let temporary = path.with_extension("new");
    let mut options = OpenOptions::new();
    let mut file = options.create(true).truncate(true).write(true).mode(0o600).open(&temporary)?;
    file.write_all(&serde_json::to_vec(tokens)?)?;
    fs::rename(&temporary, path)
}

#[cfg(test)]
#[allow(clippy::disallowed_methods, reason = "a test may wait")]
mod tests;
