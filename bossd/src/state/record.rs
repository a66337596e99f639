//! The text of a record in a store (PROTOCOL.md 6): a line with the format, a line with the signature
//! and the certificates of the server that wrote it, and the record as JSON. Anybody who can write to the
//! store can damage a record, but not put members or terms into it.

use std::sync::Arc;
use std::time::Duration;

use data_encoding::BASE64;
use election::{
    ClusterId, ClusterState, Incarnation, LONGEST_PROMISE, NodeId, Record, RecordPromise, Span,
    Term,
};
use rustls_pki_types::{CertificateDer, UnixTime};
use serde::{Deserialize, Serialize};

use super::SchemaError;
use super::document::{Id, StateDoc, node};
use super::extensions::StateExtensions;
use crate::tls::material::{dates, issued};
use crate::tls::renewal::is_signed_by;
use crate::tls::{AuthorityId, TlsMaterial, authority_id, identity, provider};

/// The beginning of the first line, before the number of the format.
const MAGIC: &str = "boss record ";
/// The format that this version writes, and the newest that it reads.
const FORMAT: u32 = 1;
/// A leaf and its intermediates.
const MOST_CERTIFICATES: usize = 8;
/// No cluster gets this far ahead by counting terms (PROTOCOL.md T0).
const CORRUPT_TERM_DISTANCE: u64 = 1 << 32;

/// A record as this server writes and reads it.
#[derive(Clone, Debug)]
pub struct RecordText {
    /// The address of the member. A copy of the record with another address is invalid.
    pub place: String,
    /// The name of the cluster.
    pub cluster: String,
    /// The ids by which the cluster is known, beginning with the one that this node uses.
    pub ids: Vec<ClusterId>,
    pub tls: TlsMaterial,
}

/// Why an object is not the record of this member.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NoRecord {
    /// It belongs to another program, another cluster or a later version, so a leader must not replace
    /// it.
    pub is_foreign: bool,
    /// Another server of this cluster may be able to use it (M7).
    pub is_rival: bool,
    pub why: String,
}

/// Returns the problem and its remedy if an object has data that is not even the beginning of a record.
pub fn other_data(bytes: &[u8]) -> Option<&'static str> {
    let is_ours = bytes.iter().zip(MAGIC.as_bytes()).all(|(found, wanted)| found == wanted);
    // A crash can leave a file full of zeros.
    let is_blank = bytes.iter().all(|byte| *byte == 0 || byte.is_ascii_whitespace());
    (!is_ours && !is_blank).then(|| {
        if has_header(bytes) {
            "the record comes after other text: the program of a store must print only the version \
             and then the content"
        } else {
            "the object has data that bossd has not written: use another key. If nothing needs that \
             data, delete the object, and run `bossctl reload` on the boss"
        }
    })
}

/// Returns whether any line is the beginning of a record.
fn has_header(bytes: &[u8]) -> bool {
    bytes.split(|byte| *byte == b'\n').any(|line| line.starts_with(MAGIC.as_bytes()))
}

/// Returns the name of the cluster that a record names, without checking its signature.
pub fn named_cluster(bytes: &[u8]) -> Option<String> {
    owner(bytes).map(|owner| shown(&owner.cluster))
}

/// Returns whether this is the record of a cluster that has none of these ids.
pub fn is_of_other_ids(bytes: &[u8], ids: &[ClusterId]) -> bool {
    owner(bytes).is_some_and(|owner| !owner.has_one_of(ids))
}

fn owner(bytes: &[u8]) -> Option<OwnerDoc> {
    let body = bytes.strip_prefix(MAGIC.as_bytes())?.split(|byte| *byte == b'\n').nth(2)?;
    serde_json::from_slice(body).ok()
}

/// Returns the problem and its remedy if the object is the record of another cluster.
pub fn other_cluster(name: &str) -> String {
    format!(
        "the object is the record of another cluster, named {name}: use another key for each cluster. \
         If that one no longer exists, delete the object"
    )
}

#[derive(Serialize, Deserialize)]
struct RecordDoc {
    cluster: String,
    cluster_id: Id,
    /// The ids that later authorities have given the cluster. A new server knows only the last one.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    other_ids: Vec<Id>,
    place: String,
    incarnation: Id,
    count: u64,
    nonce: u64,
    term: u64,
    voted_for: Option<String>,
    promise: Option<PromiseDoc>,
    state: StateDoc,
    #[serde(default, skip_serializing_if = "StateExtensions::is_empty")]
    extensions: StateExtensions,
}

/// The part of it that names its cluster.
#[derive(Deserialize)]
struct OwnerDoc {
    cluster: String,
    cluster_id: Id,
    #[serde(default)]
    other_ids: Vec<Id>,
}

impl OwnerDoc {
    fn has_one_of(&self, ids: &[ClusterId]) -> bool {
        let is_known = |id: &Id| ids.contains(&ClusterId(id.0));
        is_known(&self.cluster_id) || self.other_ids.iter().any(is_known)
    }
}

#[derive(Serialize, Deserialize)]
struct PromiseDoc {
    to: String,
    incarnation: Id,
    span_ns: u64,
}

impl RecordText {
    /// Formats and signs a record. An error says why this server cannot.
    pub fn render(&self, record: &Record) -> Result<Vec<u8>, String> {
        let body = serde_json::to_string(&self.document(record))
            .expect("plain data is always encodable into memory");
        let parsed = self.tls.parse().map_err(|error| error.to_string())?;
        let in_use = self.tls.check_key(&parsed).map_err(|error| error.to_string())?;
        let schemes = provider().signature_verification_algorithms.supported_schemes();
        let signer = in_use.key.choose_scheme(&schemes);
        let signature = signer.and_then(|signer| signer.sign(&signed(&body)).ok());
        let signature = signature.ok_or("the key of this server cannot sign the record")?;
        let chain = in_use.cert.iter().map(|certificate| BASE64.encode(certificate));
        let proof: Vec<String> = [BASE64.encode(&signature)].into_iter().chain(chain).collect();
        let text = format!("{MAGIC}{FORMAT}\n{}\n{body}\n", proof.join(" ")).into_bytes();
        if text.len() > ::store::MOST_BYTES {
            return Err(format!(
                "the state of the cluster is too large for a store: {}",
                text.len()
            ));
        }
        Ok(text)
    }

    /// Returns the authority on which the signatures of this server depend.
    pub fn issuer(&self) -> Option<AuthorityId> {
        self.tls.facts(UnixTime::now()).ok().map(|facts| facts.issuer)
    }

    fn document(&self, record: &Record) -> RecordDoc {
        let Record { cluster, incarnation, count, nonce, term, voted_for, promise, state } = record;
        let promise = promise.as_ref().map(|RecordPromise { to, incarnation, span }| PromiseDoc {
            to: to.to_string(),
            incarnation: Id(incarnation.0),
            span_ns: span.as_nanos(),
        });
        RecordDoc {
            cluster: self.cluster.clone(),
            cluster_id: Id(cluster.0),
            other_ids: self.ids.iter().skip(1).map(|id| Id(id.0)).collect(),
            place: self.place.clone(),
            incarnation: Id(incarnation.0),
            count: *count,
            nonce: *nonce,
            term: term.0,
            voted_for: voted_for.as_ref().map(ToString::to_string),
            promise,
            state: state.as_ref().into(),
            extensions: StateExtensions::of(state),
        }
    }

    #[cfg(test)]
    pub fn parse(&self, bytes: &[u8], state: &ClusterState) -> Result<Record, NoRecord> {
        self.parse_with_issuer(bytes, state).map(|(record, _)| record)
    }

    /// Parses a record. `state` is that of this server: only its voters can have written the record.
    /// Also returns the authority on which its signature depends.
    pub fn parse_with_issuer(
        &self,
        bytes: &[u8],
        state: &ClusterState,
    ) -> Result<(Record, AuthorityId), NoRecord> {
        let damaged =
            |why: &str| strange(format!("the object is no record of boss: {}", shown(why)));
        if let Some(why) = other_data(bytes) {
            return Err(NoRecord {
                is_foreign: true,
                is_rival: has_header(bytes),
                why: why.to_owned(),
            });
        }
        let text = std::str::from_utf8(bytes).map_err(|_| damaged("it is no text"))?;
        let (header, rest) = text.split_once('\n').unwrap_or((text, ""));
        if header.ends_with('\r') {
            return Err(damaged("the store or its program has changed the line ends"));
        }
        let format = header.strip_prefix(MAGIC).and_then(|number| number.parse::<u32>().ok());
        let format = format.ok_or_else(|| damaged("it names no format"))?;
        if format > FORMAT {
            return Err(NoRecord {
                is_foreign: true,
                is_rival: true,
                why: format!(
                    "a later version of bossd wrote the record (format {format}): install that version \
                     on this server too"
                ),
            });
        }
        let (proof, body) = rest.split_once('\n').ok_or_else(|| damaged("it is incomplete"))?;
        let body = body.strip_suffix('\n').ok_or_else(|| damaged("it is incomplete"))?;
        let owner: OwnerDoc =
            serde_json::from_str(body).map_err(|error| damaged(&error.to_string()))?;
        if !owner.has_one_of(&self.ids) {
            // A later authority gives this cluster an id that this server does not know.
            let (is_rival, why) =
                (owner.cluster == self.cluster, other_cluster(&shown(&owner.cluster)));
            return Err(NoRecord { is_foreign: true, is_rival, why });
        }
        let issuer = self.check_signer(proof, body, state).map_err(strange)?;
        let doc: RecordDoc =
            serde_json::from_str(body).map_err(|error| damaged(&error.to_string()))?;
        if doc.place != self.place {
            let place = shown(&doc.place);
            return Err(strange(format!("the object is a copy of the record at {place}")));
        }
        let found = self.record(doc).map_err(|error| damaged(&error.to_string()))?;
        if found.term.0 > state.version.term.0.saturating_add(CORRUPT_TERM_DISTANCE) {
            return Err(damaged(&format!("its term {} is impossible", found.term)));
        }
        Ok((found, issuer))
    }

    /// Checks that a server of this cluster that has a vote has signed the body. Returns its authority.
    fn check_signer(
        &self,
        proof: &str,
        body: &str,
        state: &ClusterState,
    ) -> Result<AuthorityId, String> {
        let unsigned = || "the signature of the record is invalid".to_owned();
        let mut words = proof.split(' ').map(|word| BASE64.decode(word.as_bytes()));
        let signature = words.next().and_then(Result::ok).ok_or_else(unsigned)?;
        let chain = words.take(MOST_CERTIFICATES).collect::<Result<Vec<_>, _>>();
        let chain: Vec<_> =
            chain.map_err(|_| unsigned())?.into_iter().map(CertificateDer::from).collect();
        let leaf = chain.first().ok_or_else(unsigned)?;
        dates(leaf).map_err(|_| unsigned())?;
        let trusted = self.tls.authorities().map_err(|error| error.to_string())?;
        let issuer = trusted.iter().find(|authority| was_ever_valid(&chain, authority));
        let issuer = issuer.ok_or(
            "no authority in ca.crt has issued the certificate of the server that wrote the record: \
             if the authority was replaced, put both into ca.crt, and reload",
        )?;
        if !is_signed_by(leaf, &signed(body), &signature) {
            return Err(unsigned());
        }
        let signer = identity::of_certificate(leaf).map_err(|error| error.to_string())?;
        let votes = state.is_unborn() || state.members.has_vote(&NodeId::new(signer.node()));
        if signer.cluster() == self.cluster && votes {
            authority_id(issuer).map_err(|error| error.to_string())
        } else {
            Err(format!(
                "{signer} wrote the record, and has no vote in this cluster. This server may have been \
                 replaced: see `bossctl status` on {}",
                signer.node()
            ))
        }
    }

    fn record(&self, doc: RecordDoc) -> Result<Record, SchemaError> {
        let RecordDoc {
            cluster: _,
            cluster_id,
            other_ids: _,
            place: _,
            incarnation,
            count,
            nonce,
            term,
            voted_for,
            promise,
            state,
            extensions,
        } = doc;
        let mut state: ClusterState = state.try_into()?;
        extensions.put_into(&mut state)?;
        if state.version.term.0 > term {
            return Err(SchemaError::value("the term of a record", term));
        }
        Ok(Record {
            // While the authority is replaced, the other server may use another id.
            cluster: self.ids.first().copied().unwrap_or(ClusterId(cluster_id.0)),
            incarnation: Incarnation(incarnation.0),
            count,
            nonce,
            term: Term(term),
            voted_for: voted_for.as_deref().map(node).transpose()?,
            promise: promise.map(promise_of).transpose()?,
            state: Arc::new(state),
        })
    }
}

fn promise_of(doc: PromiseDoc) -> Result<RecordPromise, SchemaError> {
    let PromiseDoc { to, incarnation, span_ns } = doc;
    let span = Span::from_nanos(span_ns);
    // Others wait this long for it.
    if span > LONGEST_PROMISE {
        return Err(SchemaError::value("the promise of a record", span));
    }
    Ok(RecordPromise { to: node(&to)?, incarnation: Incarnation(incarnation.0), span })
}

/// A record can outlast the certificates of its writer. If they were valid together at any time, they were
/// so when one of them began.
fn was_ever_valid(chain: &[CertificateDer<'_>], authority: &CertificateDer<'_>) -> bool {
    let begins = chain.iter().filter_map(|it| u64::try_from(dates(it).ok()?.not_before).ok());
    let mut times = begins.map(|begin| UnixTime::since_unix_epoch(Duration::from_secs(begin)));
    times.any(|at| issued(chain, authority, at).is_ok())
}

/// Returns the signed bytes. The context separates them from everything else that the key signs.
fn signed(body: &str) -> Vec<u8> {
    [b"boss record 1\0".as_slice(), body.as_bytes()].concat()
}

fn strange(why: String) -> NoRecord {
    NoRecord { is_foreign: false, is_rival: true, why }
}

/// Prepares an untrusted text for a log.
fn shown(text: &str) -> String {
    text.chars().take(200).flat_map(char::escape_debug).collect()
}

#[cfg(test)]
mod tests;
