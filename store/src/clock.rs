//! The time in a signature. Clouds refuse one that is 15 minutes from their own, so a wrong clock would cost a
//! server the vote of the store. After such a refusal, the next requests have the time of the store. No rule of
//! the record depends on this time.

use std::sync::{Arc, Mutex};

use jiff::fmt::rfc2822::DateTimeParser;
use jiff::{SignedDuration, Timestamp};

use crate::message::Response;
use crate::pool::lock;

/// A smaller difference is no reason for a refusal.
const TOLERATED: SignedDuration = SignedDuration::from_mins(4);

/// How far the store is ahead of this server, if that has mattered. Clones share it.
#[derive(Clone, Default)]
pub(crate) struct StoreClock(Arc<Mutex<Option<SignedDuration>>>);

/// The time of one request.
#[derive(Clone, Copy)]
pub(crate) struct SigningTime {
    pub(crate) at: Timestamp,
    is_own: bool,
}

impl StoreClock {
    /// Returns a clock with the same time, which shares nothing with this one.
    pub(crate) fn copy(&self) -> Self {
        Self(Arc::new(Mutex::new(*lock(&self.0))))
    }

    pub(crate) fn now(&self) -> SigningTime {
        let own = Timestamp::now();
        let of_store = lock(&self.0).and_then(|ahead| own.checked_add(ahead).ok());
        SigningTime { at: of_store.unwrap_or(own), is_own: of_store.is_none() }
    }

    /// Handles the answer to a request. While the store refuses them, the two clocks take turns: this
    /// server's may have been set, or the date may be that of a proxy with a wrong clock.
    pub(crate) fn learn(&self, signed: SigningTime, response: &Response) {
        if matches!(response.status, 400 | 403) {
            let date = response.header("date").filter(|_| signed.is_own);
            let date = date.and_then(|date| DateTimeParser::new().parse_timestamp(date).ok());
            let ahead = date.map(|date| date.duration_since(signed.at));
            *lock(&self.0) = ahead.filter(|ahead| ahead.abs() > TOLERATED);
        }
    }
}
