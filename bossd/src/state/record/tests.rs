//! Tests which texts are accepted as the record of a member.

use election::{Address, Kind, Member, Members, Policy, Profile, Timing, Version};

use super::*;
use crate::tls::authority::{Authority, HOUR};

const PLACE: &str = "s3:https://127.0.0.1:9/bucket/web";

fn text(tls: TlsMaterial) -> RecordText {
    let (place, cluster) = (PLACE.to_owned(), "web".to_owned());
    RecordText { place, cluster, ids: vec![ClusterId(7)], tls }
}

/// Alpha and beta have a vote.
fn state() -> Arc<ClusterState> {
    let members = ["alpha", "beta"].map(|name| {
        let address = Address::Host(name.to_owned(), 26_770);
        (NodeId::new(name), Member::new(address, Kind::Voter, 0))
    });
    let members = Members::new(members).expect("valid");
    let mut state = ClusterState::unborn(members, Timing::of(Profile::Pair), Policy::default());
    state.version = Version { term: Term(7), index: 12 };
    Arc::new(state)
}

fn record() -> Record {
    let state = state();
    let promise = RecordPromise {
        to: NodeId::new("alpha"),
        incarnation: Incarnation(1),
        span: Span::from_secs(10),
    };
    Record {
        cluster: ClusterId(7),
        incarnation: Incarnation(u128::MAX),
        count: 3,
        nonce: u64::MAX,
        term: Term(state.version.term.0 + 1),
        voted_for: Some(NodeId::new("alpha")),
        promise: Some(promise),
        state,
    }
}

/// Returns why beta refuses what `writer` writes.
fn refused(writer: &RecordText, reader: &RecordText, record: &Record) -> NoRecord {
    let bytes = writer.render(record).expect("it can sign");
    reader.parse(&bytes, &state()).expect_err("it is refused")
}

#[test]
fn a_record_comes_back_also_when_the_certificate_of_its_writer_has_ended() {
    let (authority, record) = (Authority::new(), record());
    let alpha = text(authority.issue_between("web", "alpha", -2 * HOUR, -HOUR));
    let bytes = alpha.render(&record).expect("it can sign");
    let beta = text(authority.issue("web", "beta"));
    assert_eq!(beta.parse(&bytes, &record.state), Ok(record.clone()));
    // While the authority is replaced, beta knows the cluster by two ids.
    let beta = RecordText { ids: vec![ClusterId(8), ClusterId(7)], ..beta };
    let found = beta.parse(&bytes, &record.state).expect("one id is the same");
    assert_eq!(found, Record { cluster: ClusterId(8), ..record });
}

#[test]
fn a_record_comes_back_when_the_intermediate_authority_of_its_writer_was_renewed() {
    let (alpha, record) =
        (text(Authority::issue_by_renewed_intermediate("web", "alpha")), record());
    assert!(alpha.issuer().is_some(), "bossd accepts these files");
    let bytes = alpha.render(&record).expect("it can sign");
    assert_eq!(alpha.parse(&bytes, &record.state), Ok(record));
}

#[test]
fn a_new_server_knows_the_record_by_the_id_of_the_last_authority() {
    let (authority, record) = (Authority::new(), record());
    let with_ids = |node: &str, ids| RecordText { ids, ..text(authority.issue("web", node)) };
    let alpha = with_ids("alpha", vec![ClusterId(7), ClusterId(8)]);
    let stranger = with_ids("beta", vec![ClusterId(9)]);
    let why = refused(&alpha, &stranger, &record);
    assert!(why.is_foreign && why.is_rival, "{why:?}");
    let bytes = alpha.render(&record).expect("it can sign");
    let found = with_ids("beta", vec![ClusterId(8)]).parse(&bytes, &record.state);
    assert_eq!(found, Ok(Record { cluster: ClusterId(8), ..record }));
}

#[test]
fn only_the_record_of_another_cluster_or_a_later_version_must_not_be_replaced() {
    let authority = Authority::new();
    let beta = text(authority.issue("web", "beta"));
    let other = text(Authority::new().issue("db", "alpha"));
    let other = RecordText { cluster: "db\n".to_owned(), ..other };
    let why = refused(&other, &beta, &Record { cluster: ClusterId(9), ..record() });
    assert!(why.is_foreign && !why.is_rival && why.why.contains("named db\\n: use"), "{why:?}");
    let later = beta.parse(b"boss record 2\nfurther lines", &record().state);
    assert!(later.expect_err("a later format").is_foreign);
    for data in [b"postgres://db".as_slice(), b"<html>", &[255]] {
        let why = beta.parse(data, &record().state).expect_err("no record");
        assert!(why.is_foreign && !why.is_rival && why.why.contains("use another key"), "{why:?}");
    }
    for damaged in [
        b"".as_slice(),
        b"\0\0\n",
        b"boss",
        b"boss record 1\n",
        b"boss record 1\nA\n{}\n",
        b"boss record \xff",
    ] {
        let why = beta.parse(damaged, &record().state).expect_err("no record");
        assert!(!why.is_foreign && why.why.contains("no record of boss"), "{why:?}");
    }
}

#[test]
fn a_record_that_was_changed_on_its_way_names_the_change() {
    let beta = text(Authority::new().issue("web", "beta"));
    let written = String::from_utf8(beta.render(&record()).expect("it can sign")).expect("a text");
    for (changed, words) in [
        (format!("7\n{written}"), "comes after other text"),
        (written.replace('\n', "\r\n"), "has changed the line ends"),
    ] {
        let NoRecord { why, is_rival, .. } =
            beta.parse(changed.as_bytes(), &record().state).expect_err("it was changed");
        assert!(is_rival, "the other server may read it unchanged");
        assert!(why.contains(words) && !why.contains("delete"), "{why}");
    }
}

#[test]
fn a_record_counts_only_in_its_place_and_from_a_server_with_a_vote() {
    let authority = Authority::new();
    let issue = |cluster: &str, node: &str| text(authority.issue(cluster, node));
    let (alpha, beta) = (issue("web", "alpha"), issue("web", "beta"));
    let copied = RecordText { place: format!("{PLACE}-copy"), ..alpha.clone() };
    for (writer, words) in [
        (copied, "a copy of the record at s3:https://127.0.0.1:9/bucket/web-copy"),
        (issue("web", "delta"), "has no vote"),
        (issue("db", "alpha"), "has no vote"),
        (text(Authority::new().issue("web", "alpha")), "no authority in ca.crt"),
    ] {
        let why = refused(&writer, &beta, &record());
        assert!(!why.is_foreign && why.why.contains(words), "{why:?}");
    }
    let bytes = alpha.render(&record()).expect("it can sign");
    let forged = String::from_utf8(bytes).expect("a text").replace("\"count\":3", "\"count\":4");
    let why = beta.parse(forged.as_bytes(), &record().state).expect_err("it was changed");
    assert!(why.why.contains("signature"), "{why:?}");
}

#[test]
fn impossible_promises_and_terms_are_refused() {
    let authority = Authority::new();
    let (alpha, beta) =
        (text(authority.issue("web", "alpha")), text(authority.issue("web", "beta")));
    let mut long = record();
    long.promise.as_mut().expect("it has one").span = Span::from_secs(61);
    let far = Record { term: Term(u64::MAX), ..record() };
    let old = Record { term: Term(1), ..record() };
    for (wrong, words) in [(long, "promise"), (far, "impossible"), (old, "term of a record")] {
        let why = refused(&alpha, &beta, &wrong);
        assert!(!why.is_foreign && why.why.contains(words), "{why:?}");
    }
}
