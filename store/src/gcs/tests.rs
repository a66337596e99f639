use super::Google;
use crate::credentials::Keys;
use crate::message::Response;
use crate::place::Place;
use crate::{Object, Swap};

fn google() -> Google {
    let keys = Keys { id: "GOOG1".to_owned(), secret: "s".to_owned(), token: None, region: None };
    Google::new(Place::parse("gcs:https://storage.googleapis.com/ha/web").unwrap(), keys)
}

fn response(status: u16, body: &str) -> Response {
    let headers = [("ETag", "\"hash\""), ("x-goog-generation", "1712")];
    let headers = headers.map(|(name, value)| (name.to_owned(), value.to_owned())).to_vec();
    Response { status, headers, body: body.as_bytes().to_vec() }
}

#[test]
fn a_write_depends_on_the_generation_and_not_on_if_match() {
    for (expected, generation) in [(None, "0"), (Some("1712"), "1712")] {
        let request =
            String::from_utf8(google().swap(expected, b"new", jiff::Timestamp::now()).encode())
                .unwrap();
        assert!(request.starts_with("PUT /ha/web HTTP/1.1\r\n"), "{request}");
        assert!(request.contains(&format!("\r\nx-goog-if-generation-match: {generation}\r\n")));
        assert!(request.contains(
            "SignedHeaders=cache-control;host;x-goog-content-sha256;x-goog-date;x-goog-if-generation-match,"
        ));
        assert!(!request.contains("\r\nif-"), "{request}");
        assert!(request.contains("\r\ncache-control: no-store\r\n"), "{request}");
    }
}

#[test]
fn the_generation_is_the_tag() {
    let object = Object { tag: "1712".to_owned(), bytes: b"text".to_vec() };
    assert_eq!(Google::object(&response(200, "text")), Ok(Some(object)));
    assert_eq!(Google::swapped(&response(200, "")), Ok(Swap::Done("1712".to_owned())));
    assert_eq!(Google::swapped(&response(412, "")), Ok(Swap::Changed));
}
