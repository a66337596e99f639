//! Hello and Welcome, the messages that two electors exchange before they count as connected, and
//! the function that checks them in both directions. `dial` and `accept` send and receive them.

use control::identity::Identity;
use quinn::{Connection, RecvStream, SendStream};
use rustls_pki_types::CertificateDer;
use serde::{Deserialize, Serialize};

use super::frame::{self, Frame, FrameError, MAX_FRAME};
use super::setback::Setback;
use crate::tls::identity;

/// A node's introduction. Welcome, the answer, has the same form.
///
/// The fields are fixed for protocol 1. Later additions go into `extensions`, and a node skips
/// those that it does not know.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hello {
    /// Derived from the authority's key and the cluster's name.
    pub cluster_id: u128,
    pub node: String,
    /// The incarnation of its state directory.
    pub incarnation: u128,
    /// A random id of its process.
    pub session: u64,
    /// The id of the connection, chosen by the side that started it. Welcome repeats it.
    pub connection: u64,
    /// The id of the last connection to the receiver that the sender lost, or 0.
    pub lost: u64,
    /// Properties of the sender, one bit each, from [`SHADOW`] to [`FOUNDS`]. A node ignores
    /// those that it does not know.
    pub features: u64,
    /// Whether the sender has no committed cluster state yet.
    pub unborn: bool,
    /// The cluster-wide part of the sender's file in its canonical form.
    pub canonical: String,
    /// Additions by number: [`OTHER_IDS`], [`COPY`], [`RELEASE`].
    pub extensions: Vec<(u16, Vec<u8>)>,
}

impl Hello {
    /// Returns the ids by which the sender knows its cluster.
    fn cluster_ids(&self) -> impl Iterator<Item = u128> {
        let others = self.extensions.iter().filter(|(number, _)| *number == OTHER_IDS);
        let others = others.flat_map(|(_, bytes)| bytes.as_chunks().0.iter().take(MOST_IDS));
        let others = others.copied().map(u128::from_be_bytes);
        std::iter::once(self.cluster_id).chain(others)
    }

    /// Returns the version of the sender's bossd. The first release does not send it.
    pub(super) fn release(&self) -> Option<String> {
        self.extension(RELEASE).map(|bytes| shown(&String::from_utf8_lossy(bytes)))
    }

    pub(super) fn extension(&self, wanted: u16) -> Option<&[u8]> {
        let found = self.extensions.iter().find(|(number, _)| *number == wanted);
        found.map(|(_, bytes)| bytes.as_slice())
    }
}

/// Returns the extension with the other ids of a cluster whose authority has changed.
pub(super) fn other_ids(ids: &[u128]) -> Option<(u16, Vec<u8>)> {
    let bytes: Vec<u8> = ids.iter().take(MOST_IDS).flat_map(|id| id.to_be_bytes()).collect();
    (!bytes.is_empty()).then_some((OTHER_IDS, bytes))
}

/// The data of this node that a Hello is checked against.
#[derive(Debug, Clone, Copy)]
pub struct Local<'a> {
    pub cluster: &'a str,
    /// The ids by which this node knows the cluster. There are several after its authority has
    /// changed. Never empty.
    pub cluster_ids: &'a [u128],
    pub me: &'a str,
    /// Whether this node is a shadow, which runs no hooks.
    pub shadow: bool,
    /// Whether this node has no committed cluster state yet.
    pub unborn: bool,
    /// The cluster-wide part of this node's file in its canonical form.
    pub canonical: &'a str,
    /// The same part of the copy of the settings, if this node has lost its state directory.
    pub copy: Option<&'a str>,
}

/// Checks whether the node with this `certificate` and `hello` belongs to this cluster. Both sides
/// show the text of a refusal, so it names both nodes. Whether the node is a member, and whether its
/// file fits, is checked afterwards.
pub fn check(hello: &Hello, certificate: &Identity, local: &Local<'_>) -> Result<(), String> {
    let me = local.me;
    let (name, said) = (certificate.node(), &hello.node);
    check_cluster(certificate, local)?;
    if name != said {
        return Err(format!(
            "the certificate is for node {name}, but the node calls itself \"{}\"; \
             install the certificate of that node, or correct [node] name",
            shown(said)
        ));
    }
    // This must come first. A shadow also has another cluster id, but this text explains why.
    check_shadow(hello.features & SHADOW != 0, name, local)?;
    if !hello.cluster_ids().any(|id| local.cluster_ids.contains(&id)) {
        return Err(format!(
            "{name} has cluster id {:032x} and {me} has {:032x}; \
             their state directories come from different authorities or cluster names",
            hello.cluster_id, local.cluster_ids[0]
        ));
    }
    check_certificate(certificate, local)
}

/// Checks whether the node that `certificate` names can be a peer at all. This needs no Hello.
pub fn check_certificate(certificate: &Identity, local: &Local<'_>) -> Result<(), String> {
    check_cluster(certificate, local)?;
    if certificate.node() == local.me {
        return Err(format!("two nodes call themselves {}; give each its own name", local.me));
    }
    Ok(())
}

fn check_cluster(certificate: &Identity, local: &Local<'_>) -> Result<(), String> {
    let Local { cluster, me, .. } = *local;
    if certificate.cluster() == cluster {
        return Ok(());
    }
    let (name, theirs) = (certificate.node(), certificate.cluster());
    Err(format!(
        "{name} has a certificate for cluster {theirs}, and {me} belongs to cluster {cluster}; \
         check [cluster] name and the certificates on both"
    ))
}

/// Keeps shadows and real nodes in separate clusters. Otherwise, a boss that runs no hooks could
/// prevent a real node from doing the job.
fn check_shadow(theirs: bool, name: &str, local: &Local<'_>) -> Result<(), String> {
    let (shadow, real) = match (theirs, local.shadow) {
        (true, false) => (name, local.me),
        (false, true) => (local.me, name),
        _ => return Ok(()),
    };
    Err(format!(
        "{shadow} is a shadow (bossd --shadow), which runs no hooks, and {real} is not; shadows \
         elect only among themselves: start all members with --shadow, or none"
    ))
}

/// Returns the beginning of a text that may come from a peer, without control characters.
pub(super) fn shown(text: &str) -> String {
    let plain = |c: char| if c.is_control() { '?' } else { c };
    text.chars().take(MAX_VALUE_SHOWN).map(plain).collect()
}

/// Returns the identity in the certificate that the other side proved in the handshake.
pub(super) fn certified(connection: &Connection) -> Result<Identity, Setback> {
    let refused = |why: String| Setback::Refused(format!("its certificate cannot be used: {why}"));
    let chain = connection
        .peer_identity()
        .and_then(|identity| identity.downcast::<Vec<CertificateDer<'static>>>().ok())
        .ok_or_else(|| refused("none was shown".to_owned()))?;
    let leaf = chain.first().ok_or_else(|| refused("none was shown".to_owned()))?;
    identity::of_certificate(leaf).map_err(|error| refused(error.to_string()))
}

/// Sends `hello` as the only frame of the stream.
pub(super) async fn send(stream: &mut SendStream, kind: u16, hello: &Hello) -> Result<(), Setback> {
    let body = postcard::to_vec(hello).expect("a Hello is plain data");
    let bytes =
        Frame::new(kind, body).to_stream().map_err(|error| Setback::Failed(error.to_string()))?;
    stream.write_all(&bytes).await.map_err(|error| Setback::Failed(error.to_string()))?;
    // This fails only if the stream was finished or reset before.
    let _ = stream.finish();
    Ok(())
}

/// Reads a Hello or Welcome. The version is checked before the body.
pub(super) async fn read(stream: &mut RecvStream, kind: u16) -> Result<Hello, Setback> {
    parse(&read_frame(stream, MAX_HELLO).await?, kind)
}

/// The answer to a Hello.
pub(super) enum HelloAnswer {
    Welcome(Hello),
    /// The other node leads the cluster, and this node was removed. The body is that of a frame of
    /// [`kind::PUBLISH`](super::wire::kind::PUBLISH).
    NotMember(Vec<u8>),
}

/// Reads the answer to a Hello.
pub(super) async fn read_answer(stream: &mut RecvStream) -> Result<HelloAnswer, Setback> {
    let frame = read_frame(stream, MAX_FRAME).await?;
    if frame.kind == NOT_MEMBER {
        return Ok(HelloAnswer::NotMember(frame.body));
    }
    parse(&frame, WELCOME).map(HelloAnswer::Welcome)
}

async fn read_frame(stream: &mut RecvStream, limit: usize) -> Result<Frame, Setback> {
    match frame::read(stream, limit).await {
        Ok(Some(frame)) => Ok(frame),
        Ok(None) | Err(FrameError::Ended | FrameError::Truncated { .. }) => {
            Err(Setback::Failed("the connection ended before the Hello".to_owned()))
        }
        Err(error) => Err(Setback::Refused(error.to_string())),
    }
}

fn parse(frame: &Frame, kind: u16) -> Result<Hello, Setback> {
    let garbled = || Setback::Refused("the Hello is invalid".to_owned());
    if frame.kind != kind {
        return Err(garbled());
    }
    postcard::from_bytes(&frame.body).map_err(|_| garbled())
}

/// The kinds of the frames that the peer layer sends itself, on a separate stream.
pub(super) const HELLO: u16 = 1;
pub(super) const WELCOME: u16 = 2;
/// Sent instead of a Welcome; see [`HelloAnswer::NotMember`].
pub(super) const NOT_MEMBER: u16 = 3;
/// The longest cluster-wide part of a file (PROTOCOL.md 6).
pub const MAX_CANONICAL: usize = 64 * 1024;
/// The longest Hello: a canonical text and the other fields.
const MAX_HELLO: usize = MAX_CANONICAL + 4 * 1024;
/// A bit of [`Hello::features`]: the sender is a shadow, which runs no hooks.
pub const SHADOW: u64 = 1;
/// A bit of [`Hello::features`]: the sender understands the kinds HEALTH and SIGHTS.
pub const REPORTS: u64 = 2;
/// A bit of [`Hello::features`]: the sender knows the rules for members that change (PROTOCOL.md 6),
/// and the kinds that came with them.
pub const MEMBERS: u64 = 4;
/// A bit of [`Hello::features`]: the sender can sign certificates for members.
pub const AUTHORITY: u64 = 8;
/// A bit of [`Hello::features`]: the sender understands the kinds RENEW and RENEWED. Early versions
/// that announce [`MEMBERS`] do not.
pub const RENEWAL: u64 = 32;
/// A bit of [`Hello::features`]: the sender understands the kind SAY.
pub const MESSAGES: u64 = 64;
/// A bit of [`Hello::features`]: the sender has no cluster state, and would found a cluster with all
/// voters that it knows (PROTOCOL.md M8). Earlier versions send the bit 16, also with a cluster state.
pub const FOUNDS: u64 = 128;
/// A bit of [`Hello::features`]: the sender acknowledges packets late, and understands the kind PROBE.
pub const LATE_ACKS: u64 = 256;
/// An extension in [`Hello::extensions`]: the other ids of the sender's cluster, 16 bytes each.
pub const OTHER_IDS: u16 = 1;
/// An extension in [`Hello::extensions`]: the digest of the settings in the sender's copy, if it has
/// lost its state directory (PROTOCOL.md M8). Earlier versions send another digest as number 2.
pub const COPY: u16 = 4;
/// An extension in [`Hello::extensions`]: the version of the sender's bossd.
pub const RELEASE: u16 = 3;
/// One for each change of the authority, which happens only every few years.
pub const MOST_IDS: usize = 16;
/// The reason for closing a connection must fit into one packet.
const MAX_VALUE_SHOWN: usize = 40;

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    pub(in super::super) fn hello() -> Hello {
        Hello {
            cluster_id: 7,
            node: "beta".to_owned(),
            incarnation: 1,
            session: 2,
            connection: 3,
            lost: 0,
            features: 0,
            unborn: false,
            canonical: "a = 1\n".to_owned(),
            extensions: Vec::new(),
        }
    }

    pub(in super::super) fn local() -> Local<'static> {
        Local {
            cluster: "web",
            cluster_ids: &[7],
            me: "alpha",
            shadow: false,
            unborn: false,
            canonical: "a = 1\n",
            copy: None,
        }
    }

    fn beta() -> Identity {
        Identity::new("web", "beta").expect("valid names")
    }

    #[test]
    fn a_member_with_its_own_certificate_is_welcome() {
        assert_eq!(check(&hello(), &beta(), &local()), Ok(()));
    }

    #[test]
    fn each_mismatch_in_a_hello_is_refused_with_the_reason() {
        let refusal = |hello: &Hello, certificate: &Identity, local: &Local<'_>| {
            check(hello, certificate, local).expect_err("a refusal")
        };
        let foreign = Identity::new("shop", "beta").expect("valid names");
        assert!(refusal(&hello(), &foreign, &local()).contains("certificate for cluster shop"));
        let gamma = Identity::new("web", "gamma").expect("valid names");
        assert!(refusal(&hello(), &gamma, &local()).contains("calls itself \"beta\""));
        let other_id = Local { cluster_ids: &[8], ..local() };
        assert!(refusal(&hello(), &beta(), &other_id).contains("cluster id"));
        let twin = Local { me: "beta", ..local() };
        assert!(refusal(&hello(), &beta(), &twin).contains("two nodes"));
    }

    #[test]
    fn a_cluster_whose_authority_has_changed_is_known_by_each_of_its_ids() {
        let after = Local { cluster_ids: &[5, 7], ..local() };
        assert_eq!(check(&hello(), &beta(), &after), Ok(()));
        let joined_later = Local { cluster_ids: &[9], ..local() };
        let extensions = other_ids(&[8, 9]).into_iter().collect();
        let known = Hello { extensions, ..hello() };
        assert_eq!(check(&known, &beta(), &joined_later), Ok(()));
        assert!(check(&known, &beta(), &Local { cluster_ids: &[6], ..local() }).is_err());
        let torn = Hello { extensions: vec![(OTHER_IDS, vec![0; 15])], ..hello() };
        assert!(check(&torn, &beta(), &Local { cluster_ids: &[0], ..local() }).is_err());
        assert_eq!(other_ids(&[]), None);
    }

    #[test]
    fn a_shadow_and_a_node_that_acts_refuse_each_other_by_name() {
        let shadow = Hello { features: SHADOW, ..hello() };
        let refusal = check(&shadow, &beta(), &local()).expect_err("alpha acts");
        assert!(refusal.starts_with("beta is a shadow"), "{refusal}");
        let refusal = check(&hello(), &beta(), &Local { shadow: true, ..local() });
        assert!(refusal.expect_err("beta acts").starts_with("alpha is a shadow"));
        assert_eq!(check(&shadow, &beta(), &Local { shadow: true, ..local() }), Ok(()));
    }

    #[test]
    fn numbers_that_earlier_versions_send_have_no_other_meaning() {
        // This bit meant that the sender has no vote in its own file. A member that joined has it.
        const NO_VOTE: u64 = 16;
        // This was the digest of the cluster's present settings.
        const SETTINGS: u16 = 2;
        let known =
            SHADOW | REPORTS | MEMBERS | AUTHORITY | RENEWAL | MESSAGES | FOUNDS | LATE_ACKS;
        assert_eq!(known & NO_VOTE, 0);
        assert!(![OTHER_IDS, COPY, RELEASE].contains(&SETTINGS));
    }

    #[test]
    fn the_bytes_of_a_hello_are_these() {
        let bytes = postcard::to_vec(&hello()).expect("plain data");
        assert_eq!(bytes, b"\x07\x04beta\x01\x02\x03\x00\x00\x00\x06a = 1\n\x00");
    }
}
