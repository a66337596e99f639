//! Tests the executor's tokens with an authority as `bossctl ca init` creates it.

use rcgen::{BasicConstraints, CertifiedIssuer, DnType, IsCa, KeyPair, PublicKeyData};

use super::*;
use control::model::Kind;

/// Creates an authority and returns its certificate.
fn found(directory: &Path) -> Vec<u8> {
    let mut params = authority::dated(1);
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.distinguished_name.push(DnType::OrganizationName, authority::CA_ORGANISATION);
    params.distinguished_name.push(DnType::CommonName, "web");
    let key = KeyPair::generate().expect("a key");
    let made = CertifiedIssuer::self_signed(params, key).expect("an authority");
    fs::create_dir(directory).expect("a directory");
    fs::write(directory.join(authority::CA_CERTIFICATE), made.pem()).expect("writable");
    fs::write(directory.join(authority::CA_KEY), made.key().serialize_pem()).expect("writable");
    made.pem().into_bytes()
}

struct Bench {
    home: tempfile::TempDir,
    ca: Vec<u8>,
    store: Mutex<Store>,
}

impl Bench {
    fn new() -> Self {
        let home = tempfile::tempdir().expect("a directory");
        let ca = found(&home.path().join("ca"));
        let store = Store { path: home.path().join(FILE), tokens: None };
        Self { home, ca, store: Mutex::new(store) }
    }

    fn ask(&self, order: TokenOrder) -> TokenAnswer {
        carry_out(&self.store, order, &self.ca)
    }

    fn create(&self, key: TokenKey, node: &str, for_s: u64) -> TokenOrder {
        TokenOrder::Create {
            key,
            node: node.to_owned(),
            kind: Kind::Observer,
            until_s: wall_s() + for_s,
            authority: self.home.path().join("ca"),
        }
    }

    fn nodes(&self) -> Vec<String> {
        lock(&self.store).known().into_iter().map(|token| token.node).collect()
    }
}

fn server_key() -> Vec<u8> {
    KeyPair::generate().expect("a key").subject_public_key_info()
}

#[test]
fn a_token_signs_for_its_name_and_after_its_use_only_for_the_same_server() {
    let bench = Bench::new();
    let (one, other) = (server_key(), server_key());
    let created = bench.ask(bench.create([1; 32], "delta", 60)).expect("created");
    let id = Authority::open(&bench.home.path().join("ca")).expect("there").id.to_string();
    assert_eq!(created, TokenResult::Created { authority_id: id });
    let sign = |server_key: &[u8]| TokenOrder::Sign { key: [1; 32], server_key: server_key.into() };
    for key in [&one, &other] {
        let signed = bench.ask(sign(key)).expect("signed");
        let TokenResult::Signed { certificate, authorities } = signed else { panic!("{signed:?}") };
        assert_eq!(authorities.as_bytes(), bench.ca);
        let der = authority::certificates_in(&certificate).remove(0);
        let identity = crate::tls::identity::of_certificate(&der.into()).expect("a node");
        assert_eq!((identity.cluster(), identity.node()), ("web", "delta"));
    }
    let used = TokenOrder::Use { key: [1; 32], server_key: one.clone() };
    assert_eq!(bench.ask(used), Ok(TokenResult::Done));
    assert!(bench.ask(sign(&one)).is_ok(), "it has not got the answer");
    assert!(bench.ask(sign(&other)).expect_err("it works once").contains("another server"));
    let unknown = TokenOrder::Sign { key: [2; 32], server_key: one };
    assert!(bench.ask(unknown).expect_err("unknown").contains("revoked"));
}

#[test]
fn tokens_survive_the_process_and_are_replaced_revoked_and_forgotten() {
    let bench = Bench::new();
    bench.ask(bench.create([1; 32], "delta", 60)).expect("created");
    bench.ask(bench.create([2; 32], "delta", 60)).expect("created");
    bench.ask(bench.create([3; 32], "omega", 60)).expect("created");
    assert_eq!(bench.nodes(), ["delta", "omega"]);
    lock(&bench.store).tokens = None;
    assert_eq!(lock(&bench.store).known()[0].key, [2; 32], "read from the file");
    let revoke = || TokenOrder::Revoke { node: "delta".to_owned() };
    assert_eq!(bench.ask(revoke()), Ok(TokenResult::Done));
    assert!(bench.ask(revoke()).expect_err("it is gone").contains("there is no token for delta"));
    for stored in lock(&bench.store).tokens.as_mut().expect("read") {
        stored.known.until_s = wall_s() - REMEMBERED_S;
    }
    assert!(bench.nodes().is_empty());
    fs::write(bench.home.path().join(FILE), "{").expect("ours");
    lock(&bench.store).tokens = None;
    assert!(bench.nodes().is_empty(), "an unreadable file");
}

#[test]
fn a_missing_or_foreign_authority_is_named() {
    let bench = Bench::new();
    let authority = bench.home.path().join("nowhere");
    let TokenOrder::Create { key, node, kind, until_s, .. } = bench.create([1; 32], "delta", 60)
    else {
        unreachable!()
    };
    let order =
        |authority| TokenOrder::Create { key, node: node.clone(), kind, until_s, authority };
    let why = bench.ask(order(authority)).expect_err("no directory");
    assert!(why.contains("nowhere/ca.crt") && why.contains("--authority"), "{why}");
    let other = bench.home.path().join("other");
    found(&other);
    let why = bench.ask(order(other)).expect_err("another one");
    assert!(why.contains("holds another authority"), "{why}");
    assert!(bench.nodes().is_empty());
}

#[test]
fn an_authority_whose_disk_does_not_answer_blocks_no_other_token() {
    let bench = Bench::new();
    bench.ask(bench.create([1; 32], "delta", 60)).expect("created");
    let hangs = bench.home.path().join("hangs");
    fs::create_dir(&hangs).expect("a directory");
    let pipe = hangs.join(authority::CA_CERTIFICATE);
    nix::unistd::mkfifo(&pipe, nix::sys::stat::Mode::S_IRWXU).expect("ours");
    let TokenOrder::Create { key, node, kind, until_s, .. } = bench.create([2; 32], "omega", 60)
    else {
        unreachable!()
    };
    let order = TokenOrder::Create { key, node, kind, until_s, authority: hangs };
    thread::scope(|scope| {
        let waits = scope.spawn(|| bench.ask(order));
        // This waits until the other thread reads.
        let writer = OpenOptions::new().write(true).open(&pipe).expect("ours");
        assert!(bench.store.try_lock().is_ok(), "the tokens are locked");
        drop(writer);
        waits.join().expect("no panic").expect_err("an empty file");
    });
    assert_eq!(bench.nodes(), ["delta"]);
}

#[test]
fn a_valid_token_never_makes_way_for_a_new_one() {
    let bench = Bench::new();
    let create = |number: u8| bench.ask(bench.create([number; 32], &format!("web-{number}"), 60));
    let most = u8::try_from(MOST).expect("a few");
    for number in 0..most {
        create(number).expect("there is room");
    }
    let why = create(most).expect_err("all are valid");
    assert!(why.contains("bossctl token revoke"), "{why}");
    create(0).expect("it replaces the one for this name");

    bench.ask(TokenOrder::Use { key: [7; 32], server_key: server_key() }).expect("it is valid");
    create(most).expect("the used one makes way");
    let nodes = bench.nodes();
    let has = |name: &str| nodes.iter().any(|node| node == name);
    assert_eq!((nodes.len(), has("web-1"), has("web-7")), (MOST, true, false));
}
