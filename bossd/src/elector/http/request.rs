//! Parses the heads of requests. Whatever a client sends, the result is a request, or a refusal with
//! its status code. Requests have no bodies here.

use std::net::IpAddr;

use httparse::Status::{Complete, Partial};

/// The longest head, in bytes. Those of browsers have about one kilobyte.
pub const MAX_HEAD: usize = 8 * 1024;
/// Browsers send about twenty headers.
pub const MAX_HEADERS: usize = 32;

/// What a client asks for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HttpRequest {
    pub method: Method,
    /// Decoded, and without the query.
    pub path: Vec<u8>,
    /// The name by which the client calls this server.
    pub host: Option<String>,
    /// The media types that the client prefers, in lower case.
    pub accept: String,
    /// The versions of the file that the client has.
    pub has: String,
    /// The client may send another request on this connection.
    pub stays: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Method {
    Get,
    Head,
    Options,
}

/// Why a request is not answered. The connection ends after it, because it is unknown where the next
/// request begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    #[error("this is not a request of HTTP/1.0 or HTTP/1.1")]
    Invalid,
    #[error("a request needs one Host header")]
    Host,
    #[error("the methods are GET, HEAD and OPTIONS")]
    Method,
    #[error("the request did not arrive in time")]
    Late,
    #[error("a request has no body here")]
    Body,
    #[error("a request has no body here, so there is nothing to expect")]
    Expect,
    #[error(
        "this address answers only under its IP address or localhost, so that no page of another \
         site can read it"
    )]
    OtherSite,
    #[error("the head of a request has at most {MAX_HEAD} bytes and {MAX_HEADERS} headers")]
    TooLarge,
}

impl Refusal {
    pub const fn status(self) -> u16 {
        match self {
            Self::Invalid | Self::Host => 400,
            Self::Method => 405,
            Self::Late => 408,
            Self::Body => 413,
            Self::Expect => 417,
            Self::OtherSite => 421,
            Self::TooLarge => 431,
        }
    }
}

/// The bytes of a connection that belong to no request yet.
#[derive(Clone, Debug, Default)]
pub struct Heads {
    bytes: Vec<u8>,
}

impl Heads {
    pub fn push(&mut self, bytes: &[u8]) {
        self.bytes.extend_from_slice(bytes);
    }

    /// Returns whether no request has begun.
    pub fn is_empty(&self) -> bool {
        self.bytes.is_empty()
    }

    /// Takes out the next request. Returns `None` while its head is incomplete.
    pub fn next_request(&mut self) -> Result<Option<HttpRequest>, Refusal> {
        let head = self.bytes.get(..MAX_HEAD).unwrap_or(&self.bytes);
        let mut headers = [httparse::EMPTY_HEADER; MAX_HEADERS];
        let mut parsed = httparse::Request::new(&mut headers);
        let (length, request) = match parsed.parse(head) {
            Ok(Complete(length)) => (length, understand(&parsed)?),
            Ok(Partial) if head.len() < MAX_HEAD => return Ok(None),
            Ok(Partial) | Err(httparse::Error::TooManyHeaders) => return Err(Refusal::TooLarge),
            Err(_) => return Err(Refusal::Invalid),
        };
        self.bytes.drain(..length);
        Ok(Some(request))
    }
}

fn understand(parsed: &httparse::Request<'_, '_>) -> Result<HttpRequest, Refusal> {
    let method = match parsed.method {
        Some("GET") => Method::Get,
        Some("HEAD") => Method::Head,
        Some("OPTIONS") => Method::Options,
        _ => return Err(Refusal::Method),
    };
    let is_old = parsed.version == Some(0);
    let mut request = HttpRequest {
        method,
        path: decoded(parsed.path.unwrap_or_default())?,
        host: None,
        accept: String::new(),
        has: String::new(),
        stays: !is_old,
    };
    for header in &*parsed.headers {
        let value = String::from_utf8_lossy(header.value);
        match header.name.to_ascii_lowercase().as_str() {
            "host" if request.host.is_some() => return Err(Refusal::Host),
            "host" => request.host = Some(value.into_owned()),
            "connection" => {
                request.stays &=
                    !value.split(',').any(|word| word.trim().eq_ignore_ascii_case("close"));
            }
            "transfer-encoding" => return Err(Refusal::Body),
            "content-length" if value != "0" => return Err(Refusal::Body),
            "expect" => return Err(Refusal::Expect),
            "accept" => request.accept = value.to_ascii_lowercase(),
            "if-none-match" => request.has = value.into_owned(),
            _ => {}
        }
    }
    if request.host.is_none() && !is_old {
        return Err(Refusal::Host);
    }
    Ok(request)
}

/// Returns the path of a target, without its query.
fn decoded(target: &str) -> Result<Vec<u8>, Refusal> {
    if target == "*" {
        // "OPTIONS *" asks whether the server is there.
        return Ok(b"/health".to_vec());
    }
    let path = target.split('?').next().unwrap_or_default();
    if !path.starts_with('/') {
        return Err(Refusal::Invalid);
    }
    let mut bytes = path.bytes();
    let mut decoded = Vec::with_capacity(path.len());
    while let Some(byte) = bytes.next() {
        if byte != b'%' {
            decoded.push(byte);
            continue;
        }
        let mut digit = || char::from(bytes.next()?).to_digit(16);
        let value = digit().zip(digit()).and_then(|(high, low)| u8::try_from(high * 16 + low).ok());
        decoded.push(value.ok_or(Refusal::Invalid)?);
    }
    Ok(decoded)
}

impl HttpRequest {
    /// Returns whether the client calls this server by a name. A site can have its own name lead to
    /// a loopback address, and its pages could then read the answers in the browser of a user here.
    pub fn uses_a_name(&self) -> bool {
        let Some(host) = self.host.as_deref().filter(|host| !host.is_empty()) else { return false };
        let is_port = |port: &str| port.bytes().all(|byte| byte.is_ascii_digit());
        let name = match host.rsplit_once(':') {
            Some((name, port)) if is_port(port) => name,
            _ => host,
        };
        let inner = name.strip_prefix('[').and_then(|name| name.strip_suffix(']'));
        let is_address = inner.unwrap_or(name).parse::<IpAddr>().is_ok();
        !is_address && !name.eq_ignore_ascii_case("localhost")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The first request, if the connection gets these bytes at once.
    fn read(head: &str) -> Result<Option<HttpRequest>, Refusal> {
        let mut heads = Heads::default();
        heads.push(head.as_bytes());
        heads.next_request()
    }

    fn request(head: &str) -> HttpRequest {
        read(head).expect(head).expect(head)
    }

    #[test]
    fn a_path_is_decoded_without_its_query_and_not_changed_otherwise() {
        for (target, path) in [
            ("/", "/"),
            ("/boss", "/boss"),
            ("/boss?from=haproxy&x=/y", "/boss"),
            ("/role/gr%65en", "/role/green"),
            ("/a//b/../c%2F%3f", "/a//b/../c/?"),
            ("/ü", "/ü"),
            ("*", "/health"),
        ] {
            let request = request(&format!("GET {target} HTTP/1.1\r\nHost: a\r\n\r\n"));
            assert_eq!(String::from_utf8_lossy(&request.path), path);
        }
        for target in ["/%", "/%4", "/%zz", "/%+1", "boss", "http://a/boss", "?x"] {
            let read = read(&format!("GET {target} HTTP/1.1\r\nHost: a\r\n\r\n"));
            assert_eq!(read, Err(Refusal::Invalid), "{target}");
        }
    }

    #[test]
    fn the_default_checks_of_load_balancers_are_understood() {
        // HAProxy, and HAProxy with `http-check send ver HTTP/1.1 hdr Host ""`.
        let old = request("OPTIONS / HTTP/1.0\r\n\r\n");
        assert_eq!((old.method, old.stays, old.host), (Method::Options, false, None));
        let empty = request("GET /boss HTTP/1.1\r\nhost:\r\nconnection: close\r\n\r\n");
        assert_eq!((empty.method, empty.stays), (Method::Get, false));
        assert!(!empty.uses_a_name());
        let plain = request("HEAD /boss HTTP/1.1\nHost: a\nContent-Length: 0\n\n");
        assert_eq!((plain.method, plain.stays), (Method::Head, true));
    }

    #[test]
    fn what_is_no_request_is_refused_with_its_status() {
        let of = |head: &str| read(head).expect_err(head).status();
        for (head, status) in [
            ("\u{16}\u{3}\u{1}", 400),
            ("GET  /boss HTTP/1.1\r\n", 400),
            ("GET /boss HTTP/2.0\r\n", 400),
            ("GET /boss HTTP/1.1\r\nHost : a\r\n", 400),
            ("GET /boss HTTP/1.1\r\n\r\n", 400),
            ("GET /boss HTTP/1.1\r\nHost: a\r\nHOST: a\r\n\r\n", 400),
            ("GET /boss HTTP/1.1\r\nHost: a\r\n folded\r\n", 400),
            ("POST /boss HTTP/1.1\r\nHost: a\r\nContent-Length: 3\r\n\r\nabc", 405),
            ("get /boss HTTP/1.1\r\nHost: a\r\n\r\n", 405),
            ("GET /boss HTTP/1.1\r\nHost: a\r\nContent-Length: 3\r\n\r\nabc", 413),
            ("GET /boss HTTP/1.1\r\nHost: a\r\nContent-Length: 0, 0\r\n\r\n", 413),
            ("GET /boss HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n", 413),
            ("GET /boss HTTP/1.1\r\nHost: a\r\nExpect: 100-continue\r\n\r\n", 417),
        ] {
            assert_eq!(of(head), status, "{head}");
        }
    }

    #[test]
    fn a_head_has_a_largest_size_and_number_of_headers() {
        let with = |more: &str| format!("GET / HTTP/1.1\r\nHost: a\r\n{more}\r\n");
        let padding = |length: usize| with(&format!("X: {}\r\n", "x".repeat(length)));
        let room = MAX_HEAD - padding(0).len();
        assert!(matches!(read(&padding(room)), Ok(Some(_))));
        assert_eq!(read(&padding(room + 1)), Err(Refusal::TooLarge));
        // It never ends.
        assert_eq!(read(&format!("GET /{}", "x".repeat(MAX_HEAD))), Err(Refusal::TooLarge));
        assert!(matches!(read(&with(&"X: y\r\n".repeat(MAX_HEADERS - 1))), Ok(Some(_))));
        assert_eq!(read(&with(&"X: y\r\n".repeat(MAX_HEADERS))), Err(Refusal::TooLarge));
    }

    #[test]
    fn requests_are_taken_one_after_the_other_however_the_bytes_arrive() {
        let bytes = b"GET /boss HTTP/1.1\r\nHost: a\r\n\r\nHEAD / HTTP/1.1\r\nHost: b\r\n\r\nGET";
        for size in [1, 7, bytes.len()] {
            let (mut heads, mut paths) = (Heads::default(), Vec::new());
            for piece in bytes.chunks(size) {
                heads.push(piece);
                while let Some(request) = heads.next_request().expect("valid") {
                    paths.push(request.path);
                }
            }
            assert_eq!(paths, [b"/boss".to_vec(), b"/".to_vec()], "{size}");
            assert!(!heads.is_empty(), "another request has begun");
        }
    }

    #[test]
    fn only_addresses_and_localhost_are_no_names() {
        let uses_a_name =
            |host: &str| request(&format!("GET / HTTP/1.1\r\nHost: {host}\r\n\r\n")).uses_a_name();
        for host in
            ["127.0.0.1", "127.0.0.1:26772", "[::1]", "[::1]:26772", "localhost", "LocalHost:80"]
        {
            assert!(!uses_a_name(host), "{host}");
        }
        for host in ["evil.example", "evil.example:26772", "localhost.evil.example", "127.0.0.1.x"]
        {
            assert!(uses_a_name(host), "{host}");
        }
    }
}
