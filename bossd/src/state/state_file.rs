//! The format of the state file: a header line (format, generation, crc32) and a JSON body
//! (PROTOCOL.md 8). Incomplete, corrupt, foreign or newer files are refused with a reason.

use std::sync::Arc;

use election::{ClusterId, ClusterState, HardState, Incarnation, NodeId, Span, Term};
use serde::{Deserialize, Serialize};

use super::document::{Id, StateDoc, node};
use super::extensions::StateExtensions;

/// The first word of the header.
const MAGIC: &str = "boss-state";
/// The format that this version writes, and the newest that it reads.
pub const FORMAT: u32 = 1;
/// The size limit of a state file. The cluster state has at most 64 KiB.
pub const MAX_FILE: u64 = 1024 * 1024;

/// The contents of a state file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Stored {
    /// The number of writes.
    pub generation: u64,
    pub cluster: ClusterId,
    pub node: NodeId,
    /// The current life of the node.
    pub incarnation: Incarnation,
    /// The state that must survive a crash.
    pub hard: HardState,
}

/// Why the text is not a valid state.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum StateFileError {
    /// There is no valid header.
    #[error("it has no valid {MAGIC} header: it is not a state file, or it is damaged")]
    NoHeader,
    /// A later version wrote it.
    #[error(
        "it has format {0}, but this version reads formats up to {FORMAT}: it was written by a \
         later version of bossd. Install that version again"
    )]
    Newer(u32),
    #[error("its checksum is {found:08x} instead of {wanted:08x}: it is incomplete or corrupt")]
    Checksum {
        /// The checksum of the body.
        found: u32,
        /// The checksum in the header.
        wanted: u32,
    },
    /// The checksum matches, but the content is invalid.
    #[error("its content is invalid: {0}")]
    Content(String),
    /// The cluster state has a higher term than the node. The node writes every cluster state with
    /// a term at least as high (A2), so bossd did not write this file.
    #[error(
        "its cluster state has term {version}, but its own term is {own}: bossd never writes such \
         a file, so it was edited"
    )]
    Ahead {
        /// The term of the cluster state's version.
        version: u64,
        /// The term of the node.
        own: u64,
    },
}

#[derive(Serialize, Deserialize)]
struct FileDoc {
    cluster_id: Id,
    node: String,
    incarnation: Id,
    term: u64,
    voted_for: Option<String>,
    promise_hiwater_ns: u64,
    state: StateDoc,
    #[serde(default, skip_serializing_if = "StateExtensions::is_empty")]
    extensions: StateExtensions,
}

/// Formats a state file.
pub fn render(stored: &Stored) -> String {
    let Stored { generation, cluster, node, incarnation, hard } = stored;
    let HardState { term, voted_for, state, promise_hiwater } = hard;
    let doc = FileDoc {
        cluster_id: Id(cluster.0),
        node: node.to_string(),
        incarnation: Id(incarnation.0),
        term: term.0,
        voted_for: voted_for.as_ref().map(ToString::to_string),
        promise_hiwater_ns: promise_hiwater.as_nanos(),
        state: state.as_ref().into(),
        extensions: StateExtensions::of(state),
    };
    let body = serde_json::to_string(&doc).expect("plain data is always encodable into memory");
    let header = format!("{MAGIC} {FORMAT} {generation}");
    let crc = checksum(&header, &body);
    format!("{header} {crc:08x}\n{body}\n")
}

/// The checksum covers the header too, because a replaced file is detected by its generation.
pub fn checksum(header: &str, body: &str) -> u32 {
    let mut hasher = crc32fast::Hasher::new();
    for part in [header, "\n", body] {
        hasher.update(part.as_bytes());
    }
    hasher.finalize()
}

/// Checks the header, the format number and the checksum, then decodes the content.
pub fn parse(text: &str) -> Result<Stored, StateFileError> {
    let (header, rest) = text.split_once('\n').ok_or(StateFileError::NoHeader)?;
    let mut words = header.split(' ');
    if words.next() != Some(MAGIC) {
        return Err(StateFileError::NoHeader);
    }
    let format: u32 = number(words.next())?;
    if format > FORMAT {
        return Err(StateFileError::Newer(format));
    }
    if format == 0 {
        // There is no format 0.
        return Err(StateFileError::NoHeader);
    }
    let generation = number(words.next())?;
    let (covered, crc) = header.rsplit_once(' ').ok_or(StateFileError::NoHeader)?;
    let wanted = u32::from_str_radix(crc, 16).map_err(|_| StateFileError::NoHeader)?;
    // Accept only the exact spelling, so that all damage is detected.
    if format!("{wanted:08x}") != crc || words.count() != 1 {
        return Err(StateFileError::NoHeader);
    }
    let body = rest.strip_suffix('\n').unwrap_or(rest);
    let found = checksum(covered, body);
    if found != wanted || !rest.ends_with('\n') {
        return Err(StateFileError::Checksum { found, wanted });
    }
    let doc: FileDoc =
        serde_json::from_str(body).map_err(|e| StateFileError::Content(e.to_string()))?;
    let stored = stored(generation, doc).map_err(|e| StateFileError::Content(e.to_string()))?;
    let (version, own) = (stored.hard.state.version.term.0, stored.hard.term.0);
    if version > own {
        return Err(StateFileError::Ahead { version, own });
    }
    Ok(stored)
}

fn number<T: std::str::FromStr>(word: Option<&str>) -> Result<T, StateFileError> {
    word.and_then(|word| word.parse().ok()).ok_or(StateFileError::NoHeader)
}

fn stored(generation: u64, doc: FileDoc) -> Result<Stored, super::SchemaError> {
    let FileDoc {
        cluster_id,
        node: name,
        incarnation,
        term,
        voted_for,
        promise_hiwater_ns,
        state,
        extensions,
    } = doc;
    let mut state: ClusterState = state.try_into()?;
    extensions.put_into(&mut state)?;
    Ok(Stored {
        generation,
        cluster: ClusterId(cluster_id.0),
        node: node(&name)?,
        incarnation: Incarnation(incarnation.0),
        hard: HardState {
            term: Term(term),
            voted_for: voted_for.as_deref().map(node).transpose()?,
            state: Arc::new(state),
            promise_hiwater: Span::from_nanos(promise_hiwater_ns),
        },
    })
}
