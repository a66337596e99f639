//! Fuzzes the HTTP server: bytes become requests with a path, or one refusal that ends the
//! connection.

use bossd::elector::http::answers::find;
use bossd::elector::http::request::{Heads, HttpRequest, MAX_HEAD, Method, Refusal};
use bossd::elector::http::response::Response;

use crate::draw::Draw;

/// Any bytes: the first selects the size of the pieces in which the others arrive.
pub fn run(bytes: &[u8]) {
    let mut draw = Draw::new(bytes);
    let piece = 1 + usize::from(draw.byte());
    let rest = draw.rest();
    let whole = requests(rest, rest.len().max(1));
    assert_eq!(whole, requests(rest, piece), "how the bytes were cut makes no difference");
    let (requests, refusal) = whole;
    for request in requests {
        assert!(request.path.len() < MAX_HEAD, "a path has a largest size");
        if let Some((route, name)) = find(&request.path) {
            let known = [route.path.trim_end_matches("{name}").as_bytes(), name].concat();
            assert_eq!(known, request.path, "a path is not changed");
        }
        // It must not fail for any host.
        let _ = request.uses_a_name();
    }
    if let Some(refusal) = refusal {
        let response = Response::from(refusal);
        assert!((400..=499).contains(&response.status), "it is the client's fault: {refusal}");
        let head = response.head(false);
        assert!(head.ends_with("\r\nConnection: close\r\n\r\n"), "{head}");
        assert!(!response.body_for(Method::Get).is_empty(), "it says why");
    }
}

/// The requests of a connection that gets the bytes in such pieces, and the refusal that ends it.
fn requests(bytes: &[u8], piece: usize) -> (Vec<HttpRequest>, Option<Refusal>) {
    let (mut heads, mut requests) = (Heads::default(), Vec::new());
    for piece in bytes.chunks(piece) {
        heads.push(piece);
        loop {
            match heads.next_request() {
                Ok(Some(request)) => requests.push(request),
                Ok(None) => break,
                Err(refusal) => return (requests, Some(refusal)),
            }
        }
    }
    (requests, None)
}
