//! Azure Blob Storage, with the key of an account or a shared access signature.

use data_encoding::BASE64;
use jiff::Timestamp;
use ring::hmac;

use crate::credentials::Secret;
use crate::message::{Request, Response};
use crate::place::Place;
use crate::{Failure, Object, Swap};

#[cfg(test)]
mod tests;

const TAG: &str = "etag";
/// The version of the interface.
const VERSION: &str = "2021-12-02";

pub(crate) struct Azure {
    place: Place,
    proof: Proof,
}

enum Proof {
    AccountKey(hmac::Key),
    AccessSignature(String),
}

impl Azure {
    pub(crate) fn new(place: Place, secret: Secret) -> Option<Self> {
        let proof = match secret {
            Secret::AccountKey(key) => Proof::AccountKey(hmac::Key::new(hmac::HMAC_SHA256, &key)),
            Secret::AccessSignature(query) => Proof::AccessSignature(query),
            _ => return None,
        };
        Some(Self { place, proof })
    }

    pub(crate) fn read(&self, now: Timestamp) -> Request {
        self.request("GET", Vec::new(), Vec::new(), now)
    }

    pub(crate) fn swap(&self, expected: Option<&str>, bytes: &[u8], now: Timestamp) -> Request {
        let condition = match expected {
            Some(tag) => ("if-match", tag.to_owned()),
            None => ("if-none-match", "*".to_owned()),
        };
        let headers = vec![condition, ("x-ms-blob-type", "BlockBlob".to_owned())];
        self.request("PUT", headers, bytes.to_vec(), now)
    }

    pub(crate) fn object(response: &Response) -> Result<Option<Object>, Failure> {
        response.object(TAG)
    }

    /// `creates` tells that the condition was that there is no blob.
    pub(crate) fn swapped(response: &Response, creates: bool) -> Result<Swap, Failure> {
        match (response.status, response.code().as_str()) {
            (409, "BlobAlreadyExists") if creates => Ok(Swap::Changed),
            (412, code) if code.starts_with("Lease") => Err(Failure::Refused(
                "another program holds a lease on the blob: break it, or choose another key"
                    .to_owned(),
            )),
            _ => response.swap(TAG),
        }
    }

    fn request(
        &self,
        method: &'static str,
        mut headers: Vec<(&'static str, String)>,
        body: Vec<u8>,
        now: Timestamp,
    ) -> Request {
        headers.push(("x-ms-date", now.strftime("%a, %d %b %Y %H:%M:%S GMT").to_string()));
        headers.push(("x-ms-version", VERSION.to_owned()));
        headers.sort_unstable();
        let mut request = Request { method, target: self.place.path().to_owned(), headers, body };
        match &self.proof {
            Proof::AccessSignature(query) => {
                request.target.extend(["?", query.as_str()]);
            }
            Proof::AccountKey(key) => {
                let account = self.place.account();
                let signature = hmac::sign(key, text_to_sign(&request, account).as_bytes());
                let value = format!("SharedKey {account}:{}", BASE64.encode(signature.as_ref()));
                request.headers.push(("authorization", value));
            }
        }
        request.headers.push(("host", self.place.authority().to_owned()));
        request
    }
}

/// What a shared key signs. The headers must be sorted, and the target must have no query.
fn text_to_sign(request: &Request, account: &str) -> String {
    let value = |wanted: &str| {
        let found = request.headers.iter().find(|(name, _)| *name == wanted);
        found.map_or("", |(_, value)| value.as_str())
    };
    let length = match request.body.len() {
        0 => String::new(),
        length => length.to_string(),
    };
    // Encoding, language, length, MD5, type, date, If-Modified-Since, If-Match, If-None-Match,
    // If-Unmodified-Since, range: those that are not sent are empty.
    let mut text = format!(
        "{}\n\n\n{length}\n\n\n\n\n{}\n{}\n\n\n",
        request.method,
        value("if-match"),
        value("if-none-match")
    );
    for (name, value) in request.headers.iter().filter(|(name, _)| name.starts_with("x-ms-")) {
        text.extend([*name, ":", value.as_str(), "\n"]);
    }
    text.extend(["/", account, request.target.as_str()]);
    text
}
