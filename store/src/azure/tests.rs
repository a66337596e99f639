use jiff::Timestamp;

use super::{Azure, text_to_sign};
use crate::credentials::Secret;
use crate::message::Response;
use crate::place::Place;
use crate::{Failure, Swap};

fn azure(secret: Secret) -> Azure {
    Azure::new(Place::parse("azure:https://boss.blob.core.windows.net/ha/web").unwrap(), secret)
        .unwrap()
}

fn response(status: u16, code: &str) -> Response {
    let headers = vec![("x-ms-error-code".to_owned(), code.to_owned())];
    Response { status, headers, body: Vec::new() }
}

/// The text has the order of Microsoft's manual (Authorize with Shared Key). The signature was
/// calculated by another program.
#[test]
fn a_write_is_signed_with_the_key_of_the_account() {
    let now: Timestamp = "2013-05-24T00:00:00Z".parse().unwrap();
    let headers =
        vec![("if-none-match", "*".to_owned()), ("x-ms-blob-type", "BlockBlob".to_owned())];
    let azure = azure(Secret::AccountKey(b"key".to_vec()));
    let request = azure.request("PUT", headers, b"hi".to_vec(), now);
    assert_eq!(
        text_to_sign(&request, "boss"),
        "PUT\n\n\n2\n\n\n\n\n\n*\n\n\nx-ms-blob-type:BlockBlob\nx-ms-date:Fri, 24 May 2013 00:00:00 GMT\n\
         x-ms-version:2021-12-02\n/boss/ha/web"
    );
    let signature =
        ("authorization", "SharedKey boss:mIH6AOhR1Z5k6Ti6voYxhHdAqszZdOAV/xRDbwKI80E=".to_owned());
    assert!(request.headers.contains(&signature));
}

#[test]
fn an_access_signature_is_a_part_of_the_target() {
    let request = azure(Secret::AccessSignature("sv=1&sig=x".to_owned())).read(Timestamp::now());
    assert_eq!(request.target, "/ha/web?sv=1&sig=x");
    assert!(request.headers.iter().all(|(name, _)| *name != "authorization"));
}

#[test]
fn only_a_blob_that_was_to_be_created_can_exist_already() {
    assert_eq!(Azure::swapped(&response(409, "BlobAlreadyExists"), true), Ok(Swap::Changed));
    assert_eq!(Azure::swapped(&response(412, "ConditionNotMet"), false), Ok(Swap::Changed));
    for (code, creates) in [("BlobAlreadyExists", false), ("SnapshotOperationRateExceeded", true)] {
        assert!(matches!(Azure::swapped(&response(409, code), creates), Err(Failure::Unknown(_))));
    }
}

#[test]
fn a_lease_is_no_change() {
    let Err(Failure::Refused(why)) = Azure::swapped(&response(412, "LeaseIdMissing"), false) else {
        panic!("no other writer has changed the blob")
    };
    assert!(why.contains("holds a lease"), "{why}");
}
