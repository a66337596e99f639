//! Tests which requests are signed, and what the certificates contain.

use std::os::unix::fs::PermissionsExt;

use tempfile::TempDir;

use super::*;
use crate::tls::authority::{Authority, HOUR};

fn authority() -> (TempDir, Authority) {
    let (home, authority) = (tempfile::tempdir().expect("a directory"), Authority::new());
    authority.save(home.path());
    (home, authority)
}

#[test]
fn a_member_gets_a_certificate_for_its_new_key_and_its_own_name() {
    let (home, authority) = authority();
    let alpha = authority.issue("web", "alpha");
    let expired = authority.issue_between("web", "beta", -2 * HOUR, -HOUR);
    // An expired certificate does not end the connection that proves the name.
    for beta in [authority.issue("web", "beta"), expired] {
        let (key, request) = beta.request_renewal().expect("a request");
        let new = sign(home.path(), &request, ("web", "beta"), &alpha).expect("signed");
        assert_eq!(new.authority, None);
        let files = beta.renewed(&key, &new, ("web", "beta")).expect("it can be used");
        assert!(files.key != beta.key && files.ca == beta.ca);
        let facts = files.facts(UnixTime::now()).expect("a certificate");
        assert!(facts.not_after - facts.not_before >= 729 * 86_400, "{facts:?}");
    }
}

#[test]
fn a_new_certificate_begins_with_the_old_one_or_now_if_that_is_earlier() {
    let (home, authority) = authority();
    let alpha = authority.issue("web", "alpha");
    let begin = |files: &TlsMaterial| files.facts(UnixTime::now()).expect("readable").not_before;
    for (from, is_kept) in [(-12_000 * HOUR, true), (HOUR, false)] {
        let beta = authority.issue_between("web", "beta", from, 2 * HOUR);
        let (key, request) = beta.request_renewal().expect("a request");
        let new = sign(home.path(), &request, ("web", "beta"), &alpha).expect("signed");
        let files = beta.renewed(&key, &new, ("web", "beta")).expect("it is valid now");
        assert_eq!(begin(&files) == begin(&beta), is_kept, "{from}");
        // It can be older than its authority.
        let (_, request) = files.request_renewal().expect("a request");
        sign(home.path(), &request, ("web", "beta"), &alpha).expect("it is renewed again");
    }
}

#[test]
fn a_request_is_signed_only_for_the_member_that_has_made_it() {
    let (home, authority) = authority();
    let alpha = authority.issue("web", "alpha");
    let request = |files: &TlsMaterial| files.request_renewal().expect("a request").1;
    let refused = |asked: &RenewalRequest, node| {
        sign(home.path(), asked, ("web", node), &alpha).expect_err("refused").to_string()
    };
    let (beta, gamma) =
        (request(&authority.issue("web", "beta")), request(&authority.issue("web", "gamma")));
    let why = refused(&beta, "gamma");
    assert!(why.contains("is for node beta of cluster web, but the request is from"), "{why}");
    let unproved = "is not signed with a certificate of node beta";
    // The certificate of beta with the request of gamma, as a malicious elector could combine them.
    let mixed = RenewalRequest { request: gamma.request.clone(), ..beta.clone() };
    assert!(refused(&mixed, "beta").contains(unproved));
    let mixed = RenewalRequest { certificate: beta.certificate.clone(), ..gamma };
    assert!(refused(&mixed, "beta").contains(unproved));
    let foreign = request(&Authority::new().issue("web", "beta"));
    assert!(refused(&foreign, "beta").contains(unproved));
    let mut torn = beta;
    torn.request.truncate(50);
    assert!(refused(&torn, "beta").contains(unproved));
    torn.certificate.truncate(50);
    assert!(refused(&torn, "beta").contains("not a readable X.509 certificate"));
}

#[test]
fn a_new_certificate_keeps_the_addresses_of_the_old_one() {
    let identity = Identity::new("web", "beta").expect("valid names");
    let further = ["10.0.0.2", "fd00::2", "beta.example.org"].map(str::to_owned);
    let (home, _) = authority();
    let signer = open(home.path()).expect("it signs");
    let (certificate, _) = signer.issue(&identity, &further).expect("issued");
    assert_eq!(further_names(certificate.der(), &identity).expect("readable"), further);
}

#[test]
fn an_authority_that_cannot_be_used_is_refused_with_its_file_and_the_reason() {
    let (home, _) = authority();
    let refused = || open(home.path()).err().expect("refused").to_string();
    let key = home.path().join(CA_KEY);
    fs::set_permissions(&key, fs::Permissions::from_mode(0o640)).expect("ours");
    let why = refused();
    assert!(why.contains("ca.key: only root") && why.contains("chmod 600"), "{why}");
    Authority::new().save(home.path());
    assert!(open(home.path()).is_ok());
    fs::write(home.path().join(CA_CERTIFICATE), Authority::new().pem()).expect("ours");
    assert!(refused().contains("it does not match the ca.crt"));
    fs::write(&key, "half").expect("ours");
    assert!(refused().contains("it contains no readable key"));
    fs::remove_file(&key).expect("ours");
    assert!(refused().contains("ca.key: No such file"));
}
