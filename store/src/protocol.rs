//! The protocols of the stores under one name. They only make requests and read responses.

use jiff::Timestamp;

use crate::azure::Azure;
use crate::credentials::Secret;
use crate::etcd::Etcd;
use crate::gcs::Google;
use crate::message::{Request, Response};
use crate::place::{Kind, Place};
use crate::s3::{self, S3};
use crate::{Failure, Object, Swap};

pub(crate) enum Protocol {
    S3(S3),
    Azure(Azure),
    Google(Google),
    Etcd(Etcd),
}

impl Protocol {
    pub(crate) fn new(place: Place, secret: Option<Secret>) -> Result<Self, String> {
        let protocol = match (place.kind(), secret) {
            (Kind::S3, None) => Some(Self::S3(S3::new(place, None))),
            (Kind::S3, Some(Secret::Keys(keys))) => Some(Self::S3(S3::new(place, Some(keys)))),
            (Kind::Google, Some(Secret::Keys(keys))) => {
                Some(Self::Google(Google::new(place, keys)))
            }
            (Kind::Azure, Some(secret)) => Azure::new(place, secret).map(Self::Azure),
            (Kind::Etcd, secret) => Etcd::new(place, secret).map(Self::Etcd),
            (Kind::Program, _) => return Err("run: names a program, not a server".to_owned()),
            _ => None,
        };
        protocol.ok_or_else(|| {
            "this store needs its own credentials: name their file in [store] credentials"
                .to_owned()
        })
    }

    /// Returns the failure if the store wants credentials, and the request had none.
    fn lacks_credentials(&self, response: &Response) -> Result<(), Failure> {
        match self {
            Self::S3(s3) if !s3.has_keys() && matches!(response.status, 401 | 403) => {
                Err(Failure::Refused(format!(
                    "the store wants credentials ({}), and this server has none: install store.key \
                     beside cluster.toml, or set [store] credentials",
                    response.status
                )))
            }
            _ => Ok(()),
        }
    }

    /// The request for a token that the others need, if this store has such a thing.
    pub(crate) fn login(&self) -> Option<Request> {
        let Self::Etcd(etcd) = self else { return None };
        etcd.login()
    }

    pub(crate) fn unused_tag(&self) -> &'static str {
        match self {
            Self::S3(_) => s3::UNUSED_TAG,
            // The time of a write, here one before the year 1900.
            Self::Azure(_) => "\"0x850000000000000\"",
            // A time in microseconds, or the number of all writes.
            Self::Google(_) | Self::Etcd(_) => "9000000000000000",
        }
    }

    pub(crate) fn read(&self, token: Option<&str>, now: Timestamp) -> Request {
        match self {
            Self::S3(s3) => s3.read(now),
            Self::Azure(azure) => azure.read(now),
            Self::Google(google) => google.read(now),
            Self::Etcd(etcd) => etcd.read(token),
        }
    }

    pub(crate) fn swap(
        &self,
        expected: Option<&str>,
        bytes: &[u8],
        token: Option<&str>,
        now: Timestamp,
    ) -> Request {
        match self {
            Self::S3(s3) => s3.swap(expected, bytes, now),
            Self::Azure(azure) => azure.swap(expected, bytes, now),
            Self::Google(google) => google.swap(expected, bytes, now),
            Self::Etcd(etcd) => etcd.swap(expected, bytes, token),
        }
    }

    pub(crate) fn object(&self, response: &Response) -> Result<Option<Object>, Failure> {
        self.lacks_credentials(response)?;
        match self {
            Self::S3(_) => S3::object(response),
            Self::Azure(_) => Azure::object(response),
            Self::Google(_) => Google::object(response),
            Self::Etcd(_) => Etcd::object(response),
        }
    }

    /// `creates` tells that the condition was that there is no object.
    pub(crate) fn swapped(&self, response: &Response, creates: bool) -> Result<Swap, Failure> {
        self.lacks_credentials(response)?;
        match self {
            Self::S3(_) => S3::swapped(response),
            Self::Azure(_) => Azure::swapped(response, creates),
            Self::Google(_) => Google::swapped(response),
            Self::Etcd(_) => Etcd::swapped(response),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refusal_names_credentials_that_are_missing_or_expired() {
        let place = Place::parse("s3:http://127.0.0.1:9/bucket/web").expect("valid");
        let protocol = Protocol::new(place, None).expect("a bucket can be open");
        for (status, code, wanted) in [
            (403, "AccessDenied", "has none"),
            (400, "ExpiredToken", "session token"),
            (400, "InvalidBucketName", "lower-case"),
        ] {
            let body = format!("<Error><Code>{code}</Code></Error>").into_bytes();
            let response = Response { status, headers: Vec::new(), body };
            let read = protocol.object(&response).expect_err("refused");
            assert!(read.to_string().contains(wanted), "{read}");
            assert_eq!(protocol.swapped(&response, false), Err(read));
        }
    }
}
