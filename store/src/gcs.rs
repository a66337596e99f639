//! Google Cloud Storage, by its XML interface and HMAC keys. `If-Match` is for reads only there:
//! writes have a condition on the generation.

use jiff::Timestamp;

use crate::credentials::Keys;
use crate::message::{Request, Response};
use crate::place::Place;
use crate::sigv4::{GOOGLE, Signer};
use crate::{Failure, Object, Swap};

#[cfg(test)]
mod tests;

const TAG: &str = "x-goog-generation";

pub(crate) struct Google {
    place: Place,
    signer: Signer,
}

impl Google {
    pub(crate) fn new(place: Place, keys: Keys) -> Self {
        Self { place, signer: Signer { names: GOOGLE, keys, region: "auto".to_owned() } }
    }

    pub(crate) fn read(&self, now: Timestamp) -> Request {
        self.request("GET", None, Vec::new(), now)
    }

    /// Generation 0 means that there must be no object.
    pub(crate) fn swap(&self, expected: Option<&str>, bytes: &[u8], now: Timestamp) -> Request {
        let generation = expected.unwrap_or("0").to_owned();
        self.request("PUT", Some(("x-goog-if-generation-match", generation)), bytes.to_vec(), now)
    }

    pub(crate) fn object(response: &Response) -> Result<Option<Object>, Failure> {
        response.object(TAG)
    }

    pub(crate) fn swapped(response: &Response) -> Result<Swap, Failure> {
        response.swap(TAG)
    }

    fn request(
        &self,
        method: &'static str,
        condition: Option<(&'static str, String)>,
        body: Vec<u8>,
        now: Timestamp,
    ) -> Request {
        let mut headers = vec![("host", self.place.authority().to_owned())];
        // Google's cache would keep the object of a public bucket for an hour.
        headers.extend((method == "PUT").then(|| ("cache-control", "no-store".to_owned())));
        headers.extend(condition);
        let mut request = Request { method, target: self.place.path().to_owned(), headers, body };
        self.signer.sign(&mut request, now);
        request
    }
}
