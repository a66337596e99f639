//! Signatures of requests: AWS Signature Version 4, and the same with the names of Google.

use data_encoding::HEXLOWER;
use jiff::Timestamp;
use ring::{digest, hmac};

use crate::credentials::Keys;
use crate::message::Request;

#[cfg(test)]
mod tests;

/// What differs between Amazon and Google.
pub(crate) struct Names {
    algorithm: &'static str,
    /// What the secret key begins with when the first key is derived from it.
    first: &'static str,
    last: &'static str,
    service: &'static str,
    date: &'static str,
    hash: &'static str,
}

pub(crate) const AMAZON: Names = Names {
    algorithm: "AWS4-HMAC-SHA256",
    first: "AWS4",
    last: "aws4_request",
    service: "s3",
    date: "x-amz-date",
    hash: "x-amz-content-sha256",
};

pub(crate) const GOOGLE: Names = Names {
    algorithm: "GOOG4-HMAC-SHA256",
    first: "GOOG4",
    last: "goog4_request",
    service: "storage",
    date: "x-goog-date",
    hash: "x-goog-content-sha256",
};

pub(crate) struct Signer {
    pub(crate) names: Names,
    pub(crate) keys: Keys,
    pub(crate) region: String,
}

impl Signer {
    /// Adds the headers that identify the client. All headers that are there are signed. The target must
    /// have no query and need no encoding.
    pub(crate) fn sign(&self, request: &mut Request, now: Timestamp) {
        let time = now.strftime("%Y%m%dT%H%M%SZ").to_string();
        let hash = sha256(&request.body);
        request.headers.push((self.names.date, time.clone()));
        request.headers.push((self.names.hash, hash.clone()));
        if let Some(token) = &self.keys.token {
            request.headers.push(("x-amz-security-token", token.clone()));
        }
        request.headers.sort_unstable();

        let names: Vec<&str> = request.headers.iter().map(|(name, _)| *name).collect();
        let names = names.join(";");
        let mut canonical = format!("{}\n{}\n\n", request.method, request.target);
        for (name, value) in &request.headers {
            canonical.extend([*name, ":", value.trim(), "\n"]);
        }
        canonical.extend(["\n", names.as_str(), "\n", hash.as_str()]);

        let Names { algorithm, last, service, .. } = self.names;
        let day = &time[..8];
        let scope = format!("{day}/{}/{service}/{last}", self.region);
        let text = format!("{algorithm}\n{time}\n{scope}\n{}", sha256(canonical.as_bytes()));
        let signature = HEXLOWER.encode(hmac(&self.key(day), &text).as_ref());
        let id = &self.keys.id;
        request.headers.push((
            "authorization",
            format!(
                "{algorithm} Credential={id}/{scope},SignedHeaders={names},Signature={signature}"
            ),
        ));
    }

    fn key(&self, day: &str) -> Vec<u8> {
        let first = format!("{}{}", self.names.first, self.keys.secret).into_bytes();
        [day, self.region.as_str(), self.names.service, self.names.last]
            .iter()
            .fold(first, |key, text| hmac(&key, text).as_ref().to_vec())
    }
}

fn hmac(key: &[u8], text: &str) -> hmac::Tag {
    hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key), text.as_bytes())
}

fn sha256(bytes: &[u8]) -> String {
    HEXLOWER.encode(digest::digest(&digest::SHA256, bytes).as_ref())
}
