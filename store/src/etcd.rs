//! etcd, by its JSON gateway. Numbers of 64 bits are texts in it, and what is false or zero is left
//! out.

use data_encoding::BASE64;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use crate::credentials::Secret;
use crate::message::{Request, Response};
use crate::place::Place;
use crate::tls::RELOAD;
use crate::{Failure, MOST_BYTES, Object, Swap};

#[cfg(test)]
mod tests;

/// The longest message of etcd that is shown.
const MOST_MESSAGE: usize = 200;
/// The refusal of a request without a token.
pub(crate) const NEEDS_USER: &str = "etcd asks for credentials: [store] credentials (or --credentials \
    of a check) needs a file with `user = ...` and `password = ...` of a user that etcd knows. The \
    default is store.key next to cluster.toml";

pub(crate) struct Etcd {
    place: Place,
    /// The key in base64.
    key: String,
    user: Option<(String, String)>,
}

#[derive(Deserialize)]
struct Header {
    revision: String,
}

#[derive(Deserialize)]
struct Range {
    /// Without it, this is no answer of etcd.
    #[serde(rename = "header")]
    _header: Header,
    #[serde(default)]
    kvs: Vec<Entry>,
}

#[derive(Deserialize)]
struct Entry {
    #[serde(alias = "modRevision")]
    mod_revision: String,
    #[serde(default)]
    value: String,
}

#[derive(Deserialize)]
struct Transaction {
    header: Header,
    #[serde(default)]
    succeeded: bool,
}

#[derive(Deserialize)]
struct Login {
    token: String,
}

#[derive(Deserialize)]
struct Trouble {
    message: String,
}

impl Etcd {
    /// The key is the path without its first slash.
    pub(crate) fn new(place: Place, secret: Option<Secret>) -> Option<Self> {
        let user = match secret {
            None => None,
            Some(Secret::User { name, password }) => Some((name, password)),
            Some(_) => return None,
        };
        let key = BASE64.encode(&place.path().as_bytes()[1..]);
        Some(Self { place, key, user })
    }

    /// The request for a token, if there is a user.
    pub(crate) fn login(&self) -> Option<Request> {
        let (name, password) = self.user.as_ref()?;
        Some(self.request(
            "/v3/auth/authenticate",
            &json!({"name": name, "password": password}),
            None,
        ))
    }

    /// Returns `None` if etcd has authentication switched off.
    pub(crate) fn token(response: &Response) -> Result<Option<String>, Failure> {
        if message(response).contains("authentication is not enabled") {
            return Ok(None);
        }
        parse(response).map(|Login { token }| Some(token))
    }

    pub(crate) fn read(&self, token: Option<&str>) -> Request {
        self.request("/v3/kv/range", &json!({"key": self.key}), token)
    }

    /// Revision 0 means that there must be no such key.
    pub(crate) fn swap(
        &self,
        expected: Option<&str>,
        bytes: &[u8],
        token: Option<&str>,
    ) -> Request {
        let order = json!({
            "compare": [{
                "key": self.key,
                "target": "MOD",
                "result": "EQUAL",
                "modRevision": expected.unwrap_or("0"),
            }],
            "success": [{"requestPut": {"key": self.key, "value": BASE64.encode(bytes)}}],
        });
        self.request("/v3/kv/txn", &order, token)
    }

    pub(crate) fn object(response: &Response) -> Result<Option<Object>, Failure> {
        let range: Range = parse(response)?;
        let Some(Entry { mod_revision: tag, value }) = range.kvs.into_iter().next() else {
            return Ok(None);
        };
        match BASE64.decode(value.as_bytes()) {
            Ok(bytes) if bytes.len() <= MOST_BYTES => Ok(Some(Object { tag, bytes })),
            Ok(_) => Err(Failure::Refused(
                "the value is too long for a record: choose another key".to_owned(),
            )),
            Err(_) => Err(Failure::Unknown("the answer of etcd cannot be read".to_owned())),
        }
    }

    pub(crate) fn swapped(response: &Response) -> Result<Swap, Failure> {
        let Transaction { header, succeeded } = parse(response)?;
        Ok(if succeeded { Swap::Done(header.revision) } else { Swap::Changed })
    }

    fn request(&self, target: &str, order: &Value, token: Option<&str>) -> Request {
        let mut headers = vec![
            ("host", self.place.authority().to_owned()),
            ("content-type", "application/json".to_owned()),
        ];
        headers.extend(token.map(|token| ("authorization", token.to_owned())));
        Request {
            method: "POST",
            target: target.to_owned(),
            headers,
            body: order.to_string().into(),
        }
    }
}

fn parse<T: DeserializeOwned>(response: &Response) -> Result<T, Failure> {
    if response.status == 200 {
        return serde_json::from_slice(&response.body)
            .map_err(|_| Failure::Unknown("the answer of etcd cannot be read".to_owned()));
    }
    if String::from_utf8_lossy(&response.body).starts_with("CommonName of client") {
        return Err(Failure::Refused(
            "an etcd with users refuses a client certificate that has a common name (CN) at this \
             interface: use one without it, beside `user` and `password`"
                .to_owned(),
        ));
    }
    let message = message(response);
    if message.contains("invalid auth token") {
        return Err(Failure::Unknown("etcd has forgotten the token of this user".to_owned()));
    }
    if message.contains("database space exceeded") {
        // etcd can carry out the write that exceeds its quota, and still report this.
        return Err(Failure::Unknown(
            "etcd is full: run `compact`, `defrag` and `alarm disarm` of etcdctl, and start etcd \
             with --auto-compaction-retention=1h"
                .to_owned(),
        ));
    }
    if message.contains("permission denied") {
        return Err(Failure::Refused(
            "etcd denies this user the key: allow it to read and write all keys that begin like it, \
             with `etcdctl role grant-permission --prefix ROLE readwrite KEY`"
                .to_owned(),
        ));
    }
    if message.contains("authentication failed") {
        return Err(Failure::Refused(format!(
            "etcd refuses the credentials: the user or the password in the file of [store] \
             credentials is wrong. {RELOAD}"
        )));
    }
    if message.contains("user name is empty") {
        return Err(Failure::Refused(NEEDS_USER.to_owned()));
    }
    Err(other_failure(response, &message))
}

fn message(response: &Response) -> String {
    serde_json::from_slice(&response.body)
        .map_or_else(|_| String::new(), |Trouble { message }| message)
}

fn other_failure(response: &Response, message: &str) -> Failure {
    let is_shown = |letter: &char| letter.is_ascii_graphic() || *letter == ' ';
    let shown: String = message.chars().filter(is_shown).take(MOST_MESSAGE).collect();
    match response.failure() {
        Failure::Refused(why) if response.status == 404 => Failure::Refused(format!(
            "{why}. etcd says this too before version 3.4, and without --enable-grpc-gateway"
        )),
        Failure::Unknown(_) if !shown.is_empty() => {
            Failure::Unknown(format!("etcd answered {}: {shown}", response.status))
        }
        failure => failure,
    }
}
