//! The messages about renewing certificates. The elector decides when, and carries requests and
//! answers between the members. The executor has the keys and the files.

use serde::{Deserialize, Serialize};

use crate::tls::renewal::{NewCertificate, RenewalAnswer, RenewalRequest};
use crate::tls::replacing::{Offer, Stage};

/// What the elector needs from the executor.
#[derive(Debug, Serialize, Deserialize)]
pub enum RenewalOrder {
    /// Create a new key, and request a certificate for it.
    Request,
    /// Sign the request of a member, which may be this node.
    Sign { node: String, request: RenewalRequest },
    /// Install the new certificate with its key, and reload.
    Install(NewCertificate),
    /// Every member has done what this stage asks for.
    Completed(Stage),
}

/// What the executor answers.
#[derive(Debug, Serialize, Deserialize)]
pub enum RenewalNews {
    /// The answer to [`RenewalOrder::Request`].
    Requested(Result<RenewalRequest, String>),
    /// The answer to [`RenewalOrder::Sign`].
    Signed { node: String, answer: RenewalAnswer },
    /// The answer to [`RenewalOrder::Install`].
    Installed(Result<(), String>),
    /// What the authority of this server offers, sent after the start and after each change.
    Offer(Option<Offer>),
}
