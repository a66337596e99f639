//! Requests and responses, and what the stores' statuses mean.

use crate::tls::RELOAD;
use crate::{Failure, MOST_BYTES, Object, Swap};

#[cfg(test)]
mod tests;

/// The longest error code that is shown.
const MOST_CODE: usize = 64;

pub(crate) struct Request {
    pub(crate) method: &'static str,
    /// The path, and a query if there is one.
    pub(crate) target: String,
    /// Names in lower case. The length is added when the request is sent.
    pub(crate) headers: Vec<(&'static str, String)>,
    pub(crate) body: Vec<u8>,
}

pub(crate) struct Response {
    pub(crate) status: u16,
    pub(crate) headers: Vec<(String, String)>,
    pub(crate) body: Vec<u8>,
}

impl Request {
    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut head = format!("{} {} HTTP/1.1\r\n", self.method, self.target);
        for (name, value) in &self.headers {
            head.extend([*name, ": ", value.as_str(), "\r\n"]);
        }
        if self.method == "GET" {
            // No signature has to cover this.
            head.push_str("cache-control: no-cache\r\n");
        } else {
            head.extend(["content-length: ", self.body.len().to_string().as_str(), "\r\n"]);
        }
        head.push_str("\r\n");
        [head.as_bytes(), &self.body].concat()
    }
}

impl Response {
    pub(crate) fn header(&self, name: &str) -> Option<&str> {
        let found = self.headers.iter().find(|(known, _)| known.eq_ignore_ascii_case(name));
        found.map(|(_, value)| value.as_str())
    }

    /// The error code of the store, like `NoSuchKey`, or an empty text.
    pub(crate) fn code(&self) -> String {
        let text = String::from_utf8_lossy(&self.body);
        let in_body = || Some(text.split_once("<Code>")?.1.split_once("</Code>")?.0);
        let code = self.header("x-ms-error-code").or_else(in_body).unwrap_or_default();
        code.chars().filter(char::is_ascii_alphanumeric).take(MOST_CODE).collect()
    }

    /// Returns whether the store says that there is no such object. A proxy without a route says 404 too,
    /// but without a code. If that counted as a lost record, a server that is alone could not use the record
    /// again (N10).
    pub(crate) fn is_missing(&self) -> bool {
        self.status == 404 && matches!(self.code().as_str(), "NoSuchKey" | "BlobNotFound")
    }

    /// The answer to a read. `tag` is the header that has the tag.
    pub(crate) fn object(&self, tag: &str) -> Result<Option<Object>, Failure> {
        match self.status {
            200 if self.body.len() > MOST_BYTES => Err(Failure::Refused(
                "the object is too long for a record: choose another key".to_owned(),
            )),
            200 => Ok(Some(Object { tag: self.tag(tag)?, bytes: self.body.clone() })),
            _ if self.is_missing() => Ok(None),
            _ => Err(self.failure()),
        }
    }

    /// The answer to a write. `tag` is the header that has the new tag.
    pub(crate) fn swap(&self, tag: &str) -> Result<Swap, Failure> {
        match self.status {
            200 | 201 | 204 => self.tag(tag).map(Swap::Done),
            412 => Ok(Swap::Changed),
            _ if self.is_missing() => Err(Failure::Unknown("the object is gone".to_owned())),
            _ => Err(self.failure()),
        }
    }

    fn tag(&self, name: &str) -> Result<String, Failure> {
        let tag = self.header(name).filter(|tag| !tag.is_empty()).map(str::to_owned);
        tag.ok_or_else(|| Failure::Unknown(format!("the store answered without the header {name}")))
    }

    /// Why there is no result, and what to do.
    pub(crate) fn failure(&self) -> Failure {
        let code = self.code();
        let said = format!("{} {code}", self.status);
        let said = said.trim_end();
        Failure::Refused(match (self.status, code.as_str()) {
            (_, "RequestTimeTooSkewed") => format!(
                "the store refuses the request ({said}), because the clock of this server is \
                 wrong: set it"
            ),
            (_, "AuthorizationHeaderMalformed") => format!(
                "the store refuses the request ({said}): set `region = ...` in the credentials to \
                 the region of the bucket"
            ),
            (_, "ExpiredToken" | "InvalidToken") => format!(
                "the store refuses the session token of the credentials ({said}): replace them, \
                 best with a key that does not expire. {RELOAD}"
            ),
            (_, "InvalidObjectState" | "BlobArchived") => format!(
                "an object was moved to an archive ({said}): end the lifecycle rule. Then, while both \
                 servers are connected, delete the record and the objects KEY.check-*, and run `bossctl reload`"
            ),
            (
                _,
                "RetentionPolicyNotMet"
                | "BlobImmutableDueToPolicy"
                | "BlobImmutableDueToLegalHold",
            ) => format!(
                "the store does not let an object be replaced ({said}): use a bucket or container \
                 without a retention policy or a hold"
            ),
            (400, "InvalidRequest")
                if String::from_utf8_lossy(&self.body).contains("Object Lock") =>
            {
                format!(
                    "the bucket locks each version of an object ({said}): use one without a retention \
                     policy of Object Lock"
                )
            }
            (_, "AccountProblem" | "UserProjectAccountProblem" | "AccountIsDisabled") => format!(
                "the store has blocked the account ({said}): look at its billing, or ask its provider"
            ),
            (_, "InvalidResourceName" | "InvalidBucketName") => format!(
                "no bucket or container can have this name ({said}): use lower-case letters, digits \
                 and hyphens"
            ),
            (_, "AuthorizationPermissionMismatch" | "AuthorizationResourceTypeMismatch") => {
                format!(
                    "the credentials lack a permission ({said}): a shared access signature must allow \
                     reading and writing in the whole container. {RELOAD}"
                )
            }
            (_, "AuthorizationFailure" | "AuthorizationSourceIPMismatch") => format!(
                "the store refuses this server ({said}): do the network rules of the account and the \
                 credentials allow its address, and are they for the whole container? {RELOAD}"
            ),
            (_, "AuthenticationFailed") => format!(
                "the store refuses the credentials ({said}): have they expired, are they for the whole \
                 container, and is the clock right? {RELOAD}"
            ),
            (429, _) | (_, "SlowDown" | "ServerBusy") => {
                return Failure::Unknown(format!(
                    "the store limits the requests ({said}): if that lasts, see what else uses it"
                ));
            }
            (300..=399, "") => format!(
                "the answer is a redirect ({said}), which is not followed: use the address that it \
                 leads to, which may begin with https://"
            ),
            (300..=399, _) => format!(
                "the store answers with a redirect ({said}), which is not followed: use the \
                 address of the bucket's own region"
            ),
            (401 | 403, _) => format!(
                "the store refuses the credentials ({said}): have they expired, may they read and \
                 write the object, and is the clock right? S3 and Google also say this if the object \
                 does not exist and the key may not list the bucket. {RELOAD}"
            ),
            (404, "") => "the answer is 404 without an error code, as from a proxy that does not \
                          find the store: check the address, and what is between"
                .to_owned(),
            (404, "NoSuchBucket" | "ContainerNotFound") => {
                format!(
                    "the bucket or container does not exist ({said}): create it, or correct the address"
                )
            }
            (404, _) => format!("the store does not find this address ({said}): correct it"),
            (501, _) => format!(
                "the store has no conditional writes ({said}): use etcd, S3, Azure or a witness on \
                 any machine"
            ),
            (400, "") => {
                return Failure::Unknown(
                    "the store answered 400: a proxy says this if it expects https://, or a valid \
                     client certificate"
                        .to_owned(),
                );
            }
            _ => return Failure::Unknown(format!("the store answered {said}")),
        })
    }
}
