//! Why an elector cannot start, and its exit status.

use std::io;

use election::Epoch;

use super::peers::PeerError;
use crate::config::ConfigError;
use crate::state::directory::StateDirError;
use crate::sysexits;

#[derive(Debug, thiserror::Error)]
pub(super) enum ElectorStartError {
    #[error("{0}")]
    Config(#[from] ConfigError),
    #[error("{0}")]
    StateDir(#[from] StateDirError),
    #[error(
        "the state directory now has a claim of epoch {0}, which this bossd has not demoted: its disk \
         was mounted late. bossd ends, and demotes at its next start"
    )]
    UnseenClaim(Epoch),
    #[error("{0}")]
    Peers(#[from] PeerError),
    #[error("{0}")]
    Identity(#[from] crate::tls::identity::IdentityError),
    #[error(
        "[node] listen = \"{listen}\": {error}. It must be an address of this host: if the server \
         has a new address, set listen to it in node.toml"
    )]
    Listen { listen: String, error: io::Error },
    #[error(
        "{what}: {error}. The system refuses it: look at the limits of bossd (open files, \
         processes, memory) and at the kernel's log (dmesg)"
    )]
    System { what: &'static str, error: io::Error },
    #[error(
        "the executor ended before it sent the data for the start. Its last log lines say why. \
         To start bossd by hand, omit --elector"
    )]
    NoStart,
}

impl ElectorStartError {
    pub(super) fn status(&self) -> u8 {
        match self {
            Self::Config(_) | Self::Identity(_) => sysexits::CONFIG,
            Self::Listen { .. } => sysexits::UNAVAILABLE,
            Self::StateDir(StateDirError::InUse { .. }) => sysexits::BUSY,
            Self::StateDir(StateDirError::Io { .. }) | Self::UnseenClaim(_) => sysexits::IO,
            Self::StateDir(_) => sysexits::DATA,
            // Another program has the port.
            Self::Peers(PeerError::Listen { source, .. })
                if source.kind() == io::ErrorKind::AddrInUse =>
            {
                sysexits::CONFIG
            }
            Self::Peers(_) | Self::System { .. } | Self::NoStart => sysexits::SYSTEM,
        }
    }
}

/// Returns the function that adds to an error what the system has refused.
pub(super) fn system(what: &'static str) -> impl FnOnce(io::Error) -> ElectorStartError {
    move |error| ElectorStartError::System { what, error }
}
