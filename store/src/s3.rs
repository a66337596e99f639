//! Amazon S3 and the stores that speak like it.

use jiff::Timestamp;

use crate::check::{MISSING, REVIVED};
use crate::credentials::Keys;
use crate::message::{Request, Response};
use crate::place::Place;
use crate::sigv4::{AMAZON, Signer};
use crate::{Failure, Object, Swap};

#[cfg(test)]
mod tests;

/// An S3 object is named by the hash of its content here, or by any other text in quotes.
const TAG: &str = "etag";
/// No content has this tag.
pub(crate) const UNUSED_TAG: &str = "\"00000000000000000000000000000000\"";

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

    pub(crate) fn read(&self, now: Timestamp) -> Request {
        self.request("GET", "", None, Vec::new(), now)
    }

    pub(crate) fn swap(&self, expected: Option<&str>, bytes: &[u8], now: Timestamp) -> Request {
        let condition = match expected {
            Some(tag) => ("if-match", tag.to_owned()),
            None => ("if-none-match", "*".to_owned()),
        };
        self.request("PUT", "", Some(condition), bytes.to_vec(), now)
    }

    pub(crate) fn object(response: &Response) -> Result<Option<Object>, Failure> {
        let object = response.object(TAG)?;
        Ok(object.map(|object| Object { tag: as_condition(&object.tag, response), ..object }))
    }

    pub(crate) fn swapped(response: &Response) -> Result<Swap, Failure> {
        Ok(match response.swap(TAG)? {
            Swap::Done(tag) => Swap::Done(as_condition(&tag, response)),
            Swap::Changed => Swap::Changed,
        })
    }

    /// Reads the key that a good store never has.
    pub(crate) fn read_missing(&self, now: Timestamp) -> Request {
        self.request("GET", MISSING, None, Vec::new(), now)
    }

    /// If that read has found nothing, returns a tag in the form that this store wants.
    pub(crate) fn tag_if_missing(response: &Response) -> Result<Option<String>, Failure> {
        Ok(response.object(TAG)?.is_none().then(|| as_condition(UNUSED_TAG, response)))
    }

    /// Writes to that key as if it had an object with this tag.
    pub(crate) fn revive(&self, tag: String, now: Timestamp) -> Request {
        self.request("PUT", MISSING, Some(("if-match", tag)), REVIVED.into(), now)
    }

    /// Returns whether the store has taken that write. Good stores refuse it with 404 or 412.
    pub(crate) fn revived(response: &Response) -> Result<bool, Failure> {
        Ok(!response.is_missing() && response.swap(TAG)? != Swap::Changed)
    }

    /// `suffix` is added to the key.
    fn request(
        &self,
        method: &'static str,
        suffix: &str,
        condition: Option<(&'static str, String)>,
        body: Vec<u8>,
        now: Timestamp,
    ) -> Request {
        let mut headers = vec![("host", self.place.authority().to_owned())];
        headers.extend(condition);
        let target = [self.place.path(), suffix].concat();
        let mut request = Request { method, target, headers, body };
        if let Some(signer) = &self.signer {
            signer.sign(&mut request, now);
        }
        request
    }
}

/// Returns the tag as the store wants it in `If-Match`. Many versions of Ceph refuse the quotes that they
/// have sent. Other stores keep them, because one might ignore a condition that is not valid HTTP.
fn as_condition(tag: &str, response: &Response) -> String {
    let is_ceph = response.header("x-amz-request-id").is_some_and(is_of_ceph);
    let bare = tag.strip_prefix('"').and_then(|tag| tag.strip_suffix('"'));
    // Without quotes, `*` would match any content, and an empty tag would be no condition.
    bare.filter(|bare| is_ceph && is_hex(bare, 32)).unwrap_or(tag).to_owned()
}

/// Ceph names a request by `tx`, a number, the time and the gateway. Swift has only the first three.
fn is_of_ceph(request: &str) -> bool {
    let parts: Vec<_> = request.strip_prefix("tx").unwrap_or_default().splitn(3, '-').collect();
    matches!(parts[..], [number, time, _] if is_hex(number, 21) && is_hex(time, 10))
}

fn is_hex(text: &str, digits: usize) -> bool {
    text.len() == digits && text.bytes().all(|byte| byte.is_ascii_hexdigit())
}

/// The region in a name like `s3.eu-central-1.amazonaws.com`, also for FIPS or a private endpoint.
fn region_in(name: &str) -> Option<&str> {
    let (labels, _) = name.rsplit_once(".amazonaws.")?;
    let mut labels = labels.rsplit('.').filter(|label| !matches!(*label, "vpce" | "dualstack"));
    let region = labels.next().filter(|region| !region.starts_with("s3"))?;
    matches!(labels.next()?, "s3" | "s3-fips").then_some(region)
}
