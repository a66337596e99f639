use serde_json::{Value, json};

use super::Etcd;
use crate::credentials::Secret;
use crate::message::Response;
use crate::place::Place;
use crate::{Failure, Object, Swap};

fn etcd(secret: Option<Secret>) -> Etcd {
    Etcd::new(Place::parse("etcd:https://etcd.example/boss/web").unwrap(), secret).unwrap()
}

fn response(status: u16, body: &str) -> Response {
    Response { status, headers: Vec::new(), body: body.as_bytes().to_vec() }
}

#[test]
fn a_write_is_a_transaction_on_the_revision() {
    for (expected, revision) in [(None, "0"), (Some("7"), "7")] {
        let request = etcd(None).swap(expected, b"new", Some("token"));
        assert_eq!(request.target, "/v3/kv/txn");
        assert!(request.headers.contains(&("authorization", "token".to_owned())));
        let order: Value = serde_json::from_slice(&request.body).unwrap();
        // The key is "boss/web".
        assert_eq!(
            order,
            json!({
                "compare": [{"key": "Ym9zcy93ZWI=", "target": "MOD", "result": "EQUAL", "modRevision": revision}],
                "success": [{"requestPut": {"key": "Ym9zcy93ZWI=", "value": "bmV3"}}],
            })
        );
    }
}

#[test]
fn the_revision_is_the_tag() {
    let found = r#"{"header":{"revision":"9"},"kvs":[{"key":"a","mod_revision":"7","value":"bmV3"}],"count":"1"}"#;
    let object = Object { tag: "7".to_owned(), bytes: b"new".to_vec() };
    assert_eq!(Etcd::object(&response(200, found)), Ok(Some(object)));
    assert_eq!(Etcd::object(&response(200, r#"{"header":{"revision":"9"}}"#)), Ok(None));
    let done = r#"{"header":{"revision":"10"},"succeeded":true,"responses":[]}"#;
    assert_eq!(Etcd::swapped(&response(200, done)), Ok(Swap::Done("10".to_owned())));
    // `false` is left out.
    assert_eq!(Etcd::swapped(&response(200, r#"{"header":{"revision":"10"}}"#)), Ok(Swap::Changed));
}

#[test]
fn what_is_no_answer_of_etcd_says_nothing() {
    for (status, body) in [
        (200, "{}"),
        (200, "<html>"),
        (503, "{}"),
        (401, r#"{"message":"etcdserver: invalid auth token"}"#),
    ] {
        assert!(
            matches!(Etcd::object(&response(status, body)), Err(Failure::Unknown(_))),
            "{body}"
        );
        assert!(
            matches!(Etcd::swapped(&response(status, body)), Err(Failure::Unknown(_))),
            "{body}"
        );
    }
}

#[test]
fn missing_credentials_are_told_apart_from_wrong_ones() {
    for (message, wanted) in
        [("user name is empty", "asks for credentials"), ("authentication failed", "is wrong")]
    {
        let refused = response(400, &format!(r#"{{"message":"etcdserver: {message}"}}"#));
        let Err(Failure::Refused(why)) = Etcd::object(&refused) else { panic!("it is refused") };
        assert!(why.contains(wanted), "{why}");
    }
}

#[test]
fn a_missing_permission_is_not_blamed_on_the_password() {
    let denied = response(403, r#"{"message":"etcdserver: permission denied"}"#);
    let Err(Failure::Refused(why)) = Etcd::object(&denied) else { panic!("it is refused") };
    assert!(why.contains("--prefix") && !why.contains("password"), "{why}");
}

#[test]
fn a_user_gets_a_token_first() {
    assert!(etcd(None).login().is_none());
    let user = Secret::User { name: "boss".to_owned(), password: "a\"b".to_owned() };
    let login = etcd(Some(user)).login().unwrap();
    assert_eq!(login.target, "/v3/auth/authenticate");
    assert_eq!(login.body, br#"{"name":"boss","password":"a\"b"}"#);
    assert_eq!(
        Etcd::token(&response(200, r#"{"header":{},"token":"t.1"}"#)),
        Ok(Some("t.1".to_owned()))
    );
    let refused = r#"{"error":"x","code":3,"message":"etcdserver: authentication failed, invalid user ID or password"}"#;
    assert!(matches!(Etcd::token(&response(400, refused)), Err(Failure::Refused(_))));
}

#[test]
fn another_error_has_the_words_of_etcd_or_names_its_gateway() {
    let lost = response(503, r#"{"message":"etcdserver: no leader\n"}"#);
    let why = "etcd answered 503: etcdserver: no leader".to_owned();
    assert_eq!(Etcd::object(&lost), Err(Failure::Unknown(why)));
    let why = Etcd::object(&response(404, "404 page not found")).unwrap_err().to_string();
    assert!(why.contains("--enable-grpc-gateway"), "{why}");
}
