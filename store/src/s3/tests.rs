use super::{S3, region_in};
use crate::credentials::Keys;
use crate::message::{Request, Response};
use crate::place::Place;
use crate::{Failure, Object, Swap};

fn s3(keys: Option<Keys>) -> S3 {
    S3::new(Place::parse("s3:https://s3.eu-central-1.amazonaws.com/ha/web").unwrap(), keys)
}

fn header<'a>(request: &'a Request, wanted: &str) -> Option<&'a str> {
    let found = request.headers.iter().find(|(name, _)| *name == wanted);
    found.map(|(_, value)| value.as_str())
}

fn response(status: u16, tag: &str, body: &str) -> Response {
    let headers = vec![("ETag".to_owned(), tag.to_owned())];
    Response { status, headers, body: body.as_bytes().to_vec() }
}

#[test]
fn each_write_has_a_condition() {
    let create = s3(None).swap(None, b"new", jiff::Timestamp::now());
    assert_eq!(
        (create.method, create.target.as_str(), &*create.body),
        ("PUT", "/ha/web", &b"new"[..])
    );
    assert_eq!(header(&create, "if-none-match"), Some("*"));
    assert_eq!(header(&create, "if-match"), None);
    let replace = s3(None).swap(Some("\"a\""), b"new", jiff::Timestamp::now());
    assert_eq!(header(&replace, "if-match"), Some("\"a\""));
    assert_eq!(header(&replace, "if-none-match"), None);
}

#[test]
fn a_request_is_signed_for_the_region_of_the_host() {
    let keys = Keys {
        id: "AKID".to_owned(),
        secret: "hunter2".to_owned(),
        token: Some("session".to_owned()),
        region: Some("elsewhere".to_owned()),
    };
    let request = s3(Some(keys)).swap(Some("\"a\""), b"new", jiff::Timestamp::now());
    let value = header(&request, "authorization").unwrap();
    assert!(value.contains("/eu-central-1/s3/aws4_request"), "{value}");
    assert!(value.contains(
        "SignedHeaders=host;if-match;x-amz-content-sha256;x-amz-date;x-amz-security-token"
    ));
    assert!(!String::from_utf8(request.encode()).unwrap().contains("hunter2"));
}

#[test]
fn the_region_is_in_the_names_of_amazon() {
    assert_eq!(region_in("s3.eu-west-1.amazonaws.com"), Some("eu-west-1"));
    assert_eq!(region_in("s3.dualstack.eu-west-1.amazonaws.com"), Some("eu-west-1"));
    assert_eq!(region_in("s3.cn-north-1.amazonaws.com.cn"), Some("cn-north-1"));
    assert_eq!(region_in("s3-fips.us-east-2.amazonaws.com"), Some("us-east-2"));
    assert_eq!(region_in("bucket.vpce-1a.s3.eu-west-1.vpce.amazonaws.com"), Some("eu-west-1"));
    assert_eq!(region_in("s3.eusc-de-east-1.amazonaws.eu"), Some("eusc-de-east-1"));
    assert_eq!(region_in("s3.amazonaws.com"), None);
    assert_eq!(region_in("minio-1.eu-west-1.elb.amazonaws.com"), None);
    assert_eq!(region_in("store.example"), None);
}

#[test]
fn answers_with_a_clear_meaning_are_results() {
    let object = Object { tag: "\"a\"".to_owned(), bytes: b"text".to_vec() };
    assert_eq!(S3::object(&response(200, "\"a\"", "text")), Ok(Some(object)));
    assert_eq!(S3::object(&response(404, "", "<Error><Code>NoSuchKey</Code></Error>")), Ok(None));
    assert_eq!(S3::swapped(&response(200, "\"b\"", "")), Ok(Swap::Done("\"b\"".to_owned())));
    assert_eq!(S3::swapped(&response(412, "", "")), Ok(Swap::Changed));
}

#[test]
fn an_unclear_answer_is_never_taken_for_a_refusal() {
    for (status, code) in [
        (404, "NoSuchKey"),
        (409, "ConditionalRequestConflict"),
        (429, ""),
        (500, "InternalError"),
        (503, "SlowDown"),
    ] {
        let answer = response(status, "", &format!("<Error><Code>{code}</Code></Error>"));
        let result = S3::swapped(&answer);
        assert!(matches!(result, Err(Failure::Unknown(_))), "{status}: {result:?}");
    }
    // A write without its new tag.
    assert!(matches!(S3::swapped(&response(200, "", "")), Err(Failure::Unknown(_))));
}

#[test]
fn a_proxy_without_a_route_does_not_say_that_the_object_is_gone() {
    for body in ["", "404 page not found"] {
        let result = S3::object(&response(404, "", body));
        assert!(
            matches!(&result, Err(Failure::Refused(why)) if why.contains("proxy")),
            "{result:?}"
        );
    }
}

#[test]
fn a_refusal_says_what_to_do() {
    for (status, code, remedy) in [
        (301, "PermanentRedirect", "use the address of the bucket's own region"),
        (400, "AuthorizationHeaderMalformed", "`region = ...`"),
        (403, "AccessDenied", "may they read and write the object"),
        (403, "RequestTimeTooSkewed", "the clock of this server is wrong"),
        (404, "NoSuchBucket", "the bucket or container does not exist"),
        (501, "NotImplemented", "no conditional writes"),
    ] {
        // Amazon repeats what it was sent. That does not get into the error.
        let body =
            format!("<Error><Code>{code}</Code><AWSAccessKeyId>AKID</AWSAccessKeyId></Error>");
        let Err(Failure::Refused(why)) = S3::object(&response(status, "", &body)) else {
            panic!("{code} is a refusal")
        };
        assert!(why.contains(remedy) && why.contains(code) && !why.contains("AKID"), "{why}");
    }
}

#[test]
fn only_ceph_gets_its_tag_back_without_quotes() {
    // As Ceph 16.2.15 has sent them.
    let ceph = "tx00000d803ea90722d2d55-006b3831fc-100d-default";
    let quoted = "\"9dd4e461268c8034f5c8564e155c67a6\"";
    for (request, sent, wanted) in [
        (ceph, quoted, quoted.trim_matches('"')),
        (ceph, "\"*\"", "\"*\""),
        (ceph, "\"\"", "\"\""),
        ("tx00000d803ea90722d2d55-006b3831fc", quoted, quoted),
        ("0A49CE4060975EAC", quoted, quoted),
    ] {
        let mut response = response(200, sent, "text");
        response.headers.push(("x-amz-request-id".to_owned(), request.to_owned()));
        assert_eq!(S3::object(&response).unwrap().unwrap().tag, wanted);
        assert_eq!(S3::swapped(&response), Ok(Swap::Done(wanted.to_owned())));
    }
}
