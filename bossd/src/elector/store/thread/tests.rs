//! Tests the answers to the requests of the proxy, with a store that is a variable or a socket.

use std::cell::{Cell, RefCell};
use std::path::PathBuf;
use std::time::Duration;

use ::store::Authorities;
use ::store::check::Figures;
use election::{ClusterId, Incarnation, Record, Term};
use tokio::net::TcpListener;

use super::*;
use crate::elector::look_ups::LookUps;
use crate::elector::store::Programs;
use crate::elector::view::explain::tests::snapshot;
use crate::names::Found;
use crate::tls::authority::Authority;
use crate::tls::authority_id;

#[derive(Default)]
struct Memory {
    object: RefCell<Option<Object>>,
    writes: Cell<u32>,
}

impl Store for Memory {
    async fn read(&self) -> Result<Option<Object>, Failure> {
        Ok(self.object.borrow().clone())
    }

    async fn swap(&self, expected: Option<&str>, bytes: &[u8]) -> Result<Swap, Failure> {
        let tag = self.object.borrow().as_ref().map(|object| object.tag.clone());
        if tag.as_deref() != expected {
            return Ok(Swap::Changed);
        }
        self.writes.set(self.writes.get() + 1);
        let tag = self.writes.get().to_string();
        self.object.replace(Some(Object { tag: tag.clone(), bytes: bytes.to_vec() }));
        Ok(Swap::Done(tag))
    }
}

fn text(authority: &Authority, node: &str, cluster: u128) -> RecordText {
    RecordText {
        place: "s3:https://127.0.0.1:9/bucket/web".to_owned(),
        cluster: "web".to_owned(),
        ids: vec![ClusterId(cluster)],
        tls: authority.issue("web", node),
    }
}

#[tokio::test]
async fn a_record_that_one_server_has_written_is_found_by_the_other() {
    let (authority, store) = (Authority::new(), Memory::default());
    let (alpha, beta) = (text(&authority, "alpha", 7), text(&authority, "beta", 7));
    let state = snapshot().state;
    let record = Box::new(Record {
        cluster: ClusterId(7),
        incarnation: Incarnation(1),
        count: 1,
        nonce: 2,
        term: Term(state.version.term.0),
        voted_for: None,
        promise: None,
        state: state.clone(),
    });
    let swap = |expected: Option<&str>| StoreOrder::Swap {
        expected: expected.map(|tag| Tag(tag.into())),
        record: record.clone(),
    };
    assert_eq!(ask(&store, &beta, StoreOrder::Read, &state).await.0, StoreAnswer::Missing);
    let tag = Tag("1".into());
    let origin = Origin::Issued(authority_id(&authority.certificate()).expect("an authority"));
    let written = ask(&store, &alpha, swap(None), &state).await;
    assert_eq!(written, (StoreAnswer::Swapped { tag: tag.clone() }, origin));
    let longest_of_check = ::store::check::padded(b"boss check 0123456789abcdef 12\n").len();
    let length = store.object.borrow().as_ref().map(|object| object.bytes.len());
    assert!(length > Some(longest_of_check), "the check asks too much of a store: {length:?}");
    assert_eq!(ask(&store, &beta, swap(None), &state).await.0, StoreAnswer::Changed);
    let found = ask(&store, &beta, StoreOrder::Read, &state).await.0;
    assert_eq!(found, StoreAnswer::Found { tag: tag.clone(), record: record.clone() });

    // Only what belongs to another cluster has no tag, and cannot be replaced.
    let other = text(&authority, "beta", 8);
    let foreign = ask(&store, &other, StoreOrder::Read, &state).await.0;
    assert!(matches!(foreign, StoreAnswer::Strange { tag: None, .. }), "{foreign:?}");
    store.object.replace(Some(Object { tag: "1".to_owned(), bytes: b"boss rec".to_vec() }));
    let damaged = ask(&store, &beta, StoreOrder::Read, &state).await.0;
    assert!(matches!(&damaged, StoreAnswer::Strange { tag: Some(it), .. } if *it == tag));
}

#[tokio::test]
async fn an_answer_tells_how_long_its_request_has_waited_for_a_name_server() {
    const HOST: &str = "store.example:9";
    let store = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let (asks, mut asked) = mpsc::unbounded_channel();
    let look_ups = LookUps::new(move |ask, _| asks.send(ask).is_ok());
    let helpers =
        Helpers { look_ups, programs: Programs::new(|_, _| false), directory: PathBuf::new() };
    let authority = Authority::new();
    let (text, authorities) =
        (text(&authority, "alpha", 7), Authorities::from_pem(&authority.pem()));
    let access = StoreAccess {
        seat: 1,
        text: RecordText { place: format!("etcd:https://{HOST}/web"), ..text },
        files: Ok(StoreFiles { credentials: None, authorities }),
        beside: None,
        check: ".check-alpha".to_owned(),
    };
    // Returns how long the request has waited for the name server.
    let read = async |record: &OpenRecord| {
        let request = StoreRequest { id: 1, order: StoreOrder::Read };
        let work = StoreWork::Ask { request, state: snapshot().state };
        let is_reached = Cell::new(false);
        let closes_connections = async {
            loop {
                is_reached.set(store.accept().await.is_ok());
            }
        };
        let result = tokio::select! {
            result = record.carry_out(work, &helpers) => result,
            () = closes_connections => unreachable!(),
        };
        let StoreResult::Answer(Answered { answer, look_up, .. }) = result else { panic!() };
        assert!(is_reached.get(), "{answer:?}");
        look_up
    };
    let requests = async {
        let mut former = None;
        for when in ["the start", "a reload"] {
            helpers.look_ups.forget(HOST);
            let record = OpenRecord::new(access.clone(), former.as_ref(), &helpers);
            let name_server = async {
                let (ask, asked_at) = (asked.recv().await.expect("a question"), clock::now());
                let found = Found::Addresses(vec![store.local_addr().expect("bound")]);
                let took = asked_at.elapsed(clock::now());
                helpers.look_ups.answered(ask, &Ok(found));
                took
            };
            let (waited, took) = tokio::join!(read(&record), name_server);
            assert!(waited > took, "the first request after {when}");
            assert_eq!(read(&record).await, Span::ZERO, "the second request after {when}");
            former = Some(record);
        }
    };
    LocalSet::new().run_until(requests).await;
}

#[tokio::test]
async fn a_late_verdict_on_the_former_store_does_not_replace_that_on_the_present_one() {
    let directory = tempfile::tempdir().expect("a directory");
    let (look_ups, programs) = (LookUps::new(|_, _| false), Programs::new(|_, _| false));
    let helpers = Helpers { look_ups, programs, directory: directory.path().to_owned() };
    let open = |seat, former| {
        let place = format!("run:/bin/store-{seat} web");
        let text = RecordText { place, ..text(&Authority::new(), "alpha", 7) };
        let (files, check) = (Err(String::new()), ".check-alpha".to_owned());
        OpenRecord::new(StoreAccess { seat, text, files, beside: None, check }, former, &helpers)
    };
    let former = open(1, None);
    let present = open(2, Some(&former));
    for record in [&present, &former] {
        let time = Duration::from_millis(50);
        let figures =
            Figures { typical: time, longest: time, first: time, racers: 32, delay: time };
        record.keep(FitnessResult::new(&record.access.text.place, Ok(figures)), &helpers).await;
    }
    assert!(present.recall(&helpers).await.is_some());
}
