//! The frames that members send to each other: their kinds, and one [`Received`] for all of them. A
//! body is postcard with a trailing list of extensions. CONTRIBUTING says how a field is added.

mod certificate;
mod election;
mod member_list;
mod said;

use ::election::{Envelope, Version};

use super::health::{Health, LostMember};
use super::hello::{MEMBERS, MESSAGES, RENEWAL, REPORTS};
use super::presence::PresenceReport;
use super::{Frame, PeerAddress};
use crate::elector::orders::{CommandReport, Foreseen, ForwardedOrder};
use crate::elector::view::chronicle::Sight;
use crate::state::SchemaError;
use crate::state::extensions;
use crate::tls::renewal::{RenewalAnswer, RenewalRequest};

pub use self::certificate::{Certificate, CertificateDetails};
pub use self::election::{FrameSender, decode_election, encode};
pub use self::member_list::MemberList;
pub use self::said::Said;

/// Kinds of frames. A number is never used again for something else. 64 and 65 are those of new
/// servers ([`control::joining`]), 80 to 89 those of observers that are not members
/// ([`crate::elector::observers`]).
pub mod kind {
    pub const PRE_VOTE: u16 = 1;
    pub const PRE_VOTE_REPLY: u16 = 2;
    pub const VOTE: u16 = 3;
    pub const VOTE_REPLY: u16 = 4;
    pub const HEARTBEAT: u16 = 5;
    pub const HEARTBEAT_REPLY: u16 = 6;
    pub const PUBLISH: u16 = 7;
    pub const PUBLISH_REPLY: u16 = 8;
    pub const TAKE_OVER: u16 = 9;
    pub const RELEASED: u16 = 10;
    pub const CONFIRMED: u16 = 11;
    /// An operator's command on its way to the leader.
    pub const COMMAND: u16 = 32;
    /// The leader's answer.
    pub const ANSWER: u16 = 33;
    /// A request for a preview. Its body is that of a command.
    pub const PREVIEW: u16 = 34;
    /// The leader's answer to a preview.
    pub const PREVIEWED: u16 = 35;
    /// Until when the sender's certificate is valid, and which authority has signed it.
    pub const CERTIFICATE: u16 = 36;
    /// The health of the sender.
    pub const HEALTH: u16 = 37;
    /// When the sender saw bosses act.
    pub const SIGHTS: u16 = 38;
    /// Which members are connected to the leader, which sends this.
    pub const PRESENCE: u16 = 39;
    /// The sender stops in order. Without a body.
    pub const LEAVING: u16 = 40;
    /// A request for a new certificate.
    pub const RENEW: u16 = 41;
    /// The answer to it.
    pub const RENEWED: u16 = 42;
    /// A request for the sender's list of members, without a body.
    pub const ASK_MEMBERS: u16 = 43;
    /// The answer to it.
    pub const MEMBER_LIST: u16 = 44;
    /// A message of an operator to all members.
    pub const SAY: u16 = 45;
    /// A datagram without a body, which only makes QUIC send an acknowledgement.
    pub const PROBE: u16 = 46;
}

/// Returns the features that a peer must announce in its Hello to get frames of this kind. The
/// first release announces none, and logs each message that it does not know.
pub(super) fn needed_features(kind: u16) -> u64 {
    match kind {
        kind::HEALTH | kind::SIGHTS => REPORTS,
        kind::PRESENCE | kind::LEAVING | kind::ASK_MEMBERS | kind::MEMBER_LIST => MEMBERS,
        kind::RENEW | kind::RENEWED => RENEWAL,
        kind::SAY => MESSAGES,
        _ => 0,
    }
}

/// Returns whether frames of this kind are sent only at a connection and after a change.
pub(super) fn is_report(kind: u16) -> bool {
    matches!(kind, kind::CERTIFICATE | kind::HEALTH | kind::SIGHTS | kind::PRESENCE)
}

/// A decoded frame.
#[derive(Debug)]
pub enum Received {
    /// A message for the election.
    Election(Envelope),
    /// A command that the sender forwards to this node as the leader.
    Command(ForwardedOrder),
    /// The leader's answer to a command.
    Answer(CommandReport),
    /// A request for a preview.
    Preview(ForwardedOrder),
    /// The leader's answer to a preview.
    Previewed(Foreseen),
    /// About the sender's certificate.
    Certificate(Certificate),
    /// The health of the sender, and what lost members last reported to it.
    Health(Health, Vec<LostMember>),
    /// When the sender saw bosses act.
    Sights(Vec<Sight>),
    /// A request for the members that this node knows.
    AskMembers,
    /// The members in this version of the cluster state, and whether the sender leads and has
    /// committed it.
    MemberList { version: Version, members: Vec<PeerAddress>, is_committed: bool },
    /// Which members are connected to the leader.
    Presence(PresenceReport),
    /// The sender stops in order.
    Leaving,
    /// The sender asks for a new certificate.
    Renew(RenewalRequest),
    /// The answer to it.
    Renewed(RenewalAnswer),
    /// A message of an operator to all members.
    Said(Said),
}

/// Decodes a frame from `sender`.
pub fn decode(frame: &Frame, sender: FrameSender) -> Result<Received, SchemaError> {
    let body = &frame.body;
    Ok(match frame.kind {
        kind::COMMAND => Received::Command(ForwardedOrder::of_body(body)?),
        kind::ANSWER => Received::Answer(read(body)?),
        kind::PREVIEW => Received::Preview(read(body)?),
        kind::PREVIEWED => Received::Previewed(read(body)?),
        kind::CERTIFICATE => Received::Certificate(Certificate::of_body(body)?),
        kind::HEALTH => {
            let (health, lost) = Health::of_body(body)?;
            Received::Health(health, lost)
        }
        kind::SIGHTS => Received::Sights(read(body)?),
        kind::ASK_MEMBERS => Received::AskMembers,
        kind::MEMBER_LIST => {
            let list = MemberList::of_body(body)?;
            let is_committed = list.is_committed;
            let (version, members) = list.read()?;
            Received::MemberList { version, members, is_committed }
        }
        kind::PRESENCE => Received::Presence(PresenceReport::of_body(body)?),
        kind::LEAVING => Received::Leaving,
        kind::RENEW => Received::Renew(read(body)?),
        kind::RENEWED => Received::Renewed(read(body)?),
        kind::SAY => Received::Said(read(body)?),
        _ => Received::Election(decode_election(frame, sender)?),
    })
}

/// Decodes a body whose extensions this version does not know.
#[inline(never)]
fn read<T: serde::de::DeserializeOwned>(body: &[u8]) -> Result<T, SchemaError> {
    extensions::decode(body).map(|(body, _)| body)
}
