//! Amazon S3 and the stores that speak like it.

use jiff::Timestamp;

use crate::credentials::Keys;
use crate::message::{Request, Response};
use crate::place::Place;
use crate::sigv4::{AMAZON, Signer};
use crate::{Failure, Object, Swap};

#[cfg(test)]
mod tests;

/// An S3 object is named by the hash of its content here, or by any other text in quotes.
const TAG: &str = "etag";

pub(crate) struct S3 {
    place: Place,
    /// `None` sends requests without a signature, for stores that identify a client by its network.
    signer: Option<Signer>,
}

impl S3 {
    pub(crate) fn new(place: Place, keys: Option<Keys>) -> Self {
        let signer = keys.map(|keys| {
            let region = region_in(place.name()).or(keys.region.as_deref()).unwrap_or("us-east-1");
            Signer { names: AMAZON, region: region.to_owned(), keys }
        });
        Self { place, signer }
    }

    pub(crate) fn has_keys(&self) -> bool {
        self.signer.is_some()
    }

    pub(crate) fn read(&self) -> Request {
        self.request("GET", None, Vec::new())
    }

    pub(crate) fn swap(&self, expected: Option<&str>, bytes: &[u8]) -> Request {
        let condition = match expected {
            Some(tag) => ("if-match", tag.to_owned()),
            None => ("if-none-match", "*".to_owned()),
        };
        self.request("PUT", Some(condition), bytes.to_vec())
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
    ) -> Request {
        let mut headers = vec![("host", self.place.authority().to_owned())];
        headers.extend(condition);
        let mut request = Request { method, target: self.place.path().to_owned(), headers, body };
        if let Some(signer) = &self.signer {
            signer.sign(&mut request, Timestamp::now());
        }
        request
    }
}

/// The region in a name like `s3.eu-central-1.amazonaws.com`.
fn region_in(name: &str) -> Option<&str> {
    let (region, _) = name.strip_prefix("s3.")?.split_once(".amazonaws.com")?;
    Some(region.strip_prefix("dualstack.").unwrap_or(region))
}
