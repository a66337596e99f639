//! Why a server could not join. Each text says what to do on which server. The texts of a member
//! come from `bossd` there.

use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;

use control::identity::{Identity, NameError};
use control::interface::Refusal;
use control::token::TokenError;

use crate::bundle::BundleError;
use crate::exit::Exit;

#[derive(Debug, thiserror::Error)]
pub enum JoinError {
    /// The text is not a token.
    #[error("{0}")]
    Token(#[from] TokenError),
    /// The name of this server is invalid.
    #[error("--name: {0}")]
    Name(#[from] NameError),
    #[error("cannot look up {host}: {source}; check the address, or use an IP address")]
    LookUp { host: String, source: io::Error },
    /// The host is there, and its port is closed.
    #[error(
        "port {} of {} is closed (UDP): start bossd there (`systemctl start bossd`), or name the \
         port of that member as ADDRESS:PORT",
        to.port(),
        to.ip()
    )]
    Closed { to: SocketAddr },
    #[error(
        "no answer from {to}: check the address, whether bossd runs there, and whether a firewall \
         blocks UDP in either direction"
    )]
    Silent { to: SocketAddr },
    /// The member has no token at all, or its version does not know them.
    #[error(
        "the member at {to} has no token: use the address of the member on which the token was \
         created, and create a new one there if it was restarted (`bossctl token list` shows all)"
    )]
    NoToken { to: SocketAddr },
    /// The member does not accept the token.
    #[error("the member at {to} refuses the token, because {why}")]
    Refused { to: SocketAddr, why: String },
    /// The member belongs to a cluster with another authority.
    #[error(
        "the token belongs to another cluster than the member at {to}: use the address of the \
         member on which the token was created, and create a new one if the certificate authority \
         was replaced since"
    )]
    Foreign { to: SocketAddr },
    /// The member refuses the request, and says why.
    #[error("{0}")]
    ByMember(Refusal),
    /// The connection ended early.
    #[error("the connection to {to} ended before the answer ({why}): run the same command again")]
    Lost { to: SocketAddr, why: String },
    /// The answer cannot be used.
    #[error(
        "the answer of the member at {to} cannot be used ({why}): install the same version of boss \
         on both servers"
    )]
    Answer { to: SocketAddr, why: String },
    /// This server has a certificate for something else.
    #[error(
        "{} is for {identity}, and no certificate is overwritten: if this server is to join now, \
         move the directory away first",
        path.display()
    )]
    OtherCertificate { path: PathBuf, identity: Identity },
    /// A file that an operator has made, or of an incomplete installation.
    #[error("{} exists and is not overwritten: move it away first", path.display())]
    Exists { path: PathBuf },
    #[error("cannot read {}: {source}; run the command as root", path.display())]
    Read { path: PathBuf, source: io::Error },
    #[error(
        "cannot write {}: {source}; run the command as root and with enough disk space",
        path.display()
    )]
    Write { path: PathBuf, source: io::Error },
    #[error("cannot create a key: {0}")]
    Key(#[from] rcgen::Error),
    /// The system does not provide a socket or a timer.
    #[error("the system refuses {what}: {source}")]
    System { what: &'static str, source: io::Error },
}

impl JoinError {
    pub fn exit(&self) -> Exit {
        match self {
            Self::Token(_) | Self::Name(_) => Exit::Usage,
            Self::Closed { .. } | Self::Silent { .. } | Self::Answer { .. } => Exit::NotThere,
            Self::LookUp { .. } | Self::Lost { .. } => Exit::TryAgain,
            Self::ByMember(refusal) => refusal.kind.into(),
            Self::NoToken { .. }
            | Self::Refused { .. }
            | Self::Foreign { .. }
            | Self::OtherCertificate { .. }
            | Self::Exists { .. }
            | Self::Read { .. }
            | Self::Write { .. }
            | Self::Key(_)
            | Self::System { .. } => Exit::No,
        }
    }
}

impl From<BundleError> for JoinError {
    fn from(error: BundleError) -> Self {
        match error {
            BundleError::Read { path, source } => Self::Read { path, source },
            BundleError::Write { path, source } => Self::Write { path, source },
            BundleError::Exists { path, .. }
            | BundleError::OtherCluster { path, .. }
            | BundleError::NoBundle { path, .. } => Self::Exists { path },
        }
    }
}
