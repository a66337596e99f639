//! Tests the answers to the requests of the proxy, with a store that is a variable.

use std::cell::{Cell, RefCell};

use election::{ClusterId, Incarnation, Record, Term};

use super::*;
use crate::elector::view::explain::tests::snapshot;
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
