//! Tests what the errors of the stores mean to a read and to a write.

use super::Response;
use crate::Failure;

/// Returns an error as S3 and Google send it, and as Azure does.
fn errors(status: u16, code: &str) -> [Response; 2] {
    let body = format!("<?xml version=\"1.0\"?>\n<Error><Code>{code}</Code></Error>").into_bytes();
    let headers = vec![("X-Ms-Error-Code".to_owned(), code.to_owned())];
    [Response { status, headers: Vec::new(), body }, Response { status, headers, body: Vec::new() }]
}

/// Returns the failure, which must be the same for a read and a write in both forms.
fn failure(status: u16, code: &str) -> Failure {
    let failure = errors(status, code)[0].failure();
    for response in errors(status, code) {
        assert_eq!(response.object("etag").as_ref(), Err(&failure), "{status} {code}");
        assert_eq!(response.swap("etag").as_ref(), Err(&failure), "{status} {code}");
    }
    failure
}

#[test]
fn a_refusal_has_the_code_and_its_remedy() {
    for (status, code, remedy) in [
        (400, "InvalidToken", "session token"),
        (403, "InvalidObjectState", "end the lifecycle rule"),
        (409, "BlobArchived", "end the lifecycle rule"),
        (403, "RetentionPolicyNotMet", "without a retention policy"),
        (409, "BlobImmutableDueToPolicy", "without a retention policy"),
        (409, "BlobImmutableDueToLegalHold", "or a hold"),
        (403, "AccountProblem", "billing"),
        (403, "UserProjectAccountProblem", "billing"),
        (403, "AccountIsDisabled", "billing"),
        (400, "InvalidResourceName", "lower-case"),
        (403, "AuthorizationPermissionMismatch", "lack a permission"),
        (403, "AuthorizationResourceTypeMismatch", "lack a permission"),
        (403, "AuthenticationFailed", "whole container"),
        (403, "AuthorizationFailure", "network rules"),
        (404, "ContainerNotFound", "create it"),
        (404, "ResourceNotFound", "does not find this address"),
        (401, "", "refuses the credentials"),
        (308, "", "https://"),
    ] {
        let Failure::Refused(why) = failure(status, code) else { panic!("{code} is a refusal") };
        let said = format!("{status} {code}");
        assert!(why.contains(remedy) && why.contains(said.trim_end()), "{why}");
    }
}

#[test]
fn a_bucket_with_object_lock_is_named() {
    let body = b"<Error><Code>InvalidRequest</Code><Message>... with Object Lock parameters</Message></Error>";
    let response = Response { status: 400, headers: Vec::new(), body: body.to_vec() };
    assert!(
        matches!(response.failure(), Failure::Refused(why) if why.contains("retention policy"))
    );
    assert!(matches!(failure(400, "InvalidRequest"), Failure::Unknown(_)));
}

/// N1: such a write may have landed.
#[test]
fn a_limit_or_an_error_without_a_meaning_leaves_the_result_open() {
    for (status, code, text) in [
        (429, "", "limits the requests (429)"),
        (503, "SlowDown", "limits the requests (503 SlowDown)"),
        (503, "ServerBusy", "limits the requests (503 ServerBusy)"),
        (400, "", "client certificate"),
        (500, "OperationTimedOut", "answered 500 OperationTimedOut"),
    ] {
        let Failure::Unknown(why) = failure(status, code) else { panic!("{status} is unclear") };
        assert!(why.contains(text), "{why}");
    }
}

#[test]
fn a_code_brings_no_control_characters_or_long_text_into_the_log() {
    let [short, _] = errors(500, "Bad\u{1b}[2J\nCode");
    assert_eq!(short.code(), "Bad2JCode");
    let [_, long] = errors(500, &"x".repeat(10_000));
    assert_eq!(long.code().len(), super::MOST_CODE);
}
