//! The response to one request: its status code, its headers and its body.

use std::sync::Arc;

use tokio::sync::OwnedSemaphorePermit;

use super::request::{HttpRequest, Method, Refusal};
use crate::clock;

pub const PLAIN: &str = "text/plain; charset=utf-8";
pub const JSON: &str = "application/json";
pub const EVENTS: &str = "text/event-stream";

pub struct Response {
    pub status: u16,
    /// Whole lines.
    headers: String,
    pub body: Arc<[u8]>,
    /// The place of a client that gets events after the head.
    pub events: Option<OwnedSemaphorePermit>,
}

impl Response {
    /// What is true now. No client and no proxy may keep it.
    pub fn new(status: u16, kind: &str, body: impl Into<Arc<[u8]>>) -> Self {
        let response = Self { status, headers: String::new(), body: body.into(), events: None };
        response.header("Content-Type", kind).header("Cache-Control", "no-store")
    }

    /// One line for people and scripts.
    pub fn line(status: u16, text: &str) -> Self {
        Self::new(status, PLAIN, format!("{text}\n").into_bytes())
    }

    /// A file of this program. A client may keep it, and asks each time whether it has changed.
    pub fn file(request: &HttpRequest, kind: &str, text: &'static str) -> Self {
        let tag = format!("\"{:08x}\"", crc32fast::hash(text.as_bytes()));
        let status = if request.has.contains(&tag) { 304 } else { 200 };
        let body = text.as_bytes().into();
        let response = Self { status, headers: String::new(), body, events: None };
        response
            .header("Content-Type", kind)
            .header("Cache-Control", "no-cache")
            .header("ETag", &tag)
    }

    /// Events, if there is a place for the client.
    pub fn events(place: Option<OwnedSemaphorePermit>) -> Self {
        Self { events: place, ..Self::new(200, EVENTS, b"".as_slice()) }
    }

    #[must_use]
    pub fn without_body(self) -> Self {
        Self { body: Arc::default(), ..self }
    }

    #[must_use]
    pub fn header(mut self, name: &str, value: &str) -> Self {
        self.headers.extend([name, ": ", value, "\r\n"]);
        self
    }

    /// Returns the head. `stays` says whether the connection stays open after the response.
    pub fn head(&self, stays: bool) -> String {
        let Self { status, headers, body, events } = self;
        let reason = reason(*status);
        let length = match events {
            // The end of the connection is the end of the events.
            Some(_) => String::new(),
            None => format!("Content-Length: {}\r\n", body.len()),
        };
        let connection = if stays { "" } else { "Connection: close\r\n" };
        let now = i64::try_from(clock::wall_s()).ok();
        let now = now.and_then(|now| jiff::Timestamp::from_second(now).ok()).unwrap_or_default();
        let date = now.strftime("%a, %d %b %Y %T GMT");
        format!(
            "HTTP/1.1 {status} {reason}\r\nDate: {date}\r\n{headers}{length}{ALWAYS}{connection}\r\n"
        )
    }

    /// Returns what follows the head. The head has the length of the whole document in any case.
    pub fn body_for(&self, method: Method) -> &[u8] {
        if method == Method::Get && self.status != 304 { &self.body } else { &[] }
    }
}

impl From<Refusal> for Response {
    fn from(refusal: Refusal) -> Self {
        let response = Self::line(refusal.status(), &refusal.to_string());
        if refusal == Refusal::Method { response.header("Allow", METHODS) } else { response }
    }
}

pub const METHODS: &str = "GET, HEAD, OPTIONS";
/// Pages of other sites cannot read the answers, and learn nothing from them. Browsers do not guess
/// what a document is.
const ALWAYS: &str = "Cross-Origin-Resource-Policy: same-origin\r\n\
    X-Content-Type-Options: nosniff\r\nReferrer-Policy: no-referrer\r\n";

const fn reason(status: u16) -> &'static str {
    match status {
        200 => "OK",
        304 => "Not Modified",
        400 => "Bad Request",
        404 => "Not Found",
        405 => "Method Not Allowed",
        408 => "Request Timeout",
        413 => "Content Too Large",
        417 => "Expectation Failed",
        421 => "Misdirected Request",
        431 => "Request Header Fields Too Large",
        503 => "Service Unavailable",
        _ => "",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_head_has_the_length_of_its_document_and_tells_browsers_to_be_careful() {
        let response = Response::line(503, "not the boss: it is beta");
        let head = response.head(true);
        assert!(head.starts_with("HTTP/1.1 503 Service Unavailable\r\nDate: "), "{head}");
        let date = head.lines().nth(1).expect("a date");
        assert_eq!(date.len(), "Date: Sun, 06 Nov 1994 08:49:37 GMT".len(), "{date}");
        for line in [
            "Content-Type: text/plain; charset=utf-8",
            "Content-Length: 25",
            "Cache-Control: no-store",
            "Cross-Origin-Resource-Policy: same-origin",
            "X-Content-Type-Options: nosniff",
            "Referrer-Policy: no-referrer",
        ] {
            assert!(head.lines().any(|found| found == line), "{line} in {head}");
        }
        assert!(head.ends_with("\r\n\r\n") && !head.contains("Connection"), "{head}");
        assert!(response.head(false).contains("\r\nConnection: close\r\n"));
        assert_eq!(response.body_for(Method::Get), b"not the boss: it is beta\n");
        assert_eq!(response.body_for(Method::Head), b"");
    }

    #[test]
    fn a_file_is_sent_again_only_if_it_has_changed() {
        let request = |has: &str| HttpRequest {
            method: Method::Get,
            path: b"/style.css".to_vec(),
            host: None,
            accept: String::new(),
            has: has.to_owned(),
            stays: true,
        };
        let first = Response::file(&request(""), "text/css", "p { }");
        let head = first.head(true);
        let tag = head.lines().find_map(|line| line.strip_prefix("ETag: ")).expect("a tag");
        assert_eq!((first.status, first.body_for(Method::Get)), (200, &b"p { }"[..]));
        let again = Response::file(&request(&format!("W/{tag}, \"x\"")), "text/css", "p { }");
        assert_eq!((again.status, again.body_for(Method::Get)), (304, &b""[..]));
        assert_eq!(Response::file(&request(tag), "text/css", "p { x }").status, 200);
    }
}
