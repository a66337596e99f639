//! One small object in a store that changes it only by compare-and-swap: the record that is the
//! third vote of two servers (election/PROTOCOL.md 6, N1 to N12). This crate knows neither the record
//! nor the election. The client speaks to Amazon S3 and stores like it, Azure, Google and etcd.
//! `check` finds out whether a store keeps its word.
//!
//! A request is sent once, and a second time if the answer is late or its connection lost. It is sent
//! a third time if a kept connection stays silent and the second one fails. A write that creates the
//! object is never sent again. No request is repeated later, and no redirect is followed: the caller
//! needs to know when the first request left. The credentials are those that it gives.
//!
//! `client` is the place to start reading.
#![forbid(unsafe_code)]

mod addresses;
mod authorities;
mod azure;
pub mod check;
mod client;
mod clock;
mod connection;
mod credentials;
mod etcd;
mod expiry;
mod gcs;
mod message;
mod place;
mod pool;
pub mod probe;
mod protocol;
mod s3;
mod sigv4;
pub mod tcp;
mod tls;

use std::future::Future;

pub use authorities::Authorities;
pub use client::Client;
pub use credentials::Credentials;
pub use expiry::Expiry;
pub use place::{Kind, Place};
pub use tls::RELOAD;

/// The longest object that is read or written: a cluster state of 64 KiB, its signature, and the text
/// around them.
pub const MOST_BYTES: usize = 256 * 1024;

/// The object in the store.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Object {
    /// What the store calls this content: an ETag, a generation or a revision.
    pub tag: String,
    pub bytes: Vec<u8>,
}

/// The result of a write with a condition.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Swap {
    /// The object has this content now, with this tag.
    Done(String),
    /// The condition was not met.
    Changed,
}

/// Why there is no result.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum Failure {
    /// The store has refused the request: nothing was written.
    #[error("{0}")]
    Refused(String),
    /// The request may have been carried out, or may still be.
    #[error("{0}")]
    Unknown(String),
}

/// An object with its store. The futures run on one thread.
pub trait Store {
    /// Returns `None` if there is no object.
    fn read(&self) -> impl Future<Output = Result<Option<Object>, Failure>>;

    /// Replaces the object if it still has the tag `expected`, or creates it if that is `None` and
    /// it is missing. An answer that does not say which of both happened is [`Failure::Unknown`].
    fn swap(
        &self,
        expected: Option<&str>,
        bytes: &[u8],
    ) -> impl Future<Output = Result<Swap, Failure>>;

    /// Finds out whether the store takes a write that expects a tag although the object is missing. It
    /// tries that on another key, which a good store never has. Only S3 and programs are tried, because
    /// they have many makers.
    fn revives(&self) -> impl Future<Output = Result<bool, Failure>> {
        async { Ok(false) }
    }

    /// Tells whether requests now wait for each other in the store. A late answer is then no reason to send a
    /// request again, which would only make the queue longer.
    fn expect_queue(&self, _is_expected: bool) {}

    /// Returns a well-formed tag that no object ever has. The tags of a program have no known form.
    fn unused_tag(&self) -> Option<&'static str> {
        None
    }

    /// Returns whether the store has said that it does not test the credentials of this client.
    fn ignores_credentials(&self) -> bool {
        false
    }
}
