//! Each rule of a record in a store, with one node and a store that is a variable.

use std::sync::Arc;

use crate::cluster_state::{ClusterState, Policy};
use crate::hard_state::{HardState, Written};
use crate::id::{ClusterId, Epoch, Incarnation, NodeId, Term, Version};
use crate::members::{Address, Kind, Member, Members};
use crate::moment::{Moment, Span};
use crate::node::{InitialState, Node};
use crate::ready::Ready;
use crate::status::Standing;
use crate::timing::{Profile, Timing};

use super::knowledge::Purpose;
use super::{Proxy, Record, RecordPromise, StoreAnswer, StoreOrder, StoreRequest, Tag};

const CLUSTER: ClusterId = ClusterId(1);
const LIFE: Incarnation = Incarnation(9);
/// How often in a row a server may want to be woken at once.
const MOST_AT_ONCE: u32 = 10;

/// The cluster of alpha and beta, with the record tie. All are bound.
fn state() -> Arc<ClusterState> {
    let server = |host: u8| Address::Ip(([10, 0, 0, host], 26_770).into());
    let tie = Address::Store("s3:https://store.example/boss/web".to_owned());
    let list = [
        ("alpha", server(1), Kind::Voter, Incarnation(1)),
        ("beta", server(2), Kind::Voter, Incarnation(2)),
        ("tie", tie, Kind::Witness, LIFE),
    ];
    let members = list.map(|(name, address, kind, incarnation)| {
        let incarnation = Some(incarnation);
        (NodeId::new(name), Member { incarnation, ..Member::new(address, kind, 0) })
    });
    let members = Members::new(members).expect("a valid list");
    let unborn = ClusterState::unborn(members, Timing::of(Profile::Pair), Policy::default());
    Arc::new(ClusterState { version: Version { term: Term(1), index: 1 }, ..unborn })
}

#[derive(Clone)]
struct Store {
    tag: Tag,
    record: Record,
    writes: u64,
}

impl Store {
    fn new(promise: Option<RecordPromise>) -> Self {
        let record = Record {
            cluster: CLUSTER,
            incarnation: LIFE,
            count: 1,
            nonce: 1,
            term: Term(1),
            voted_for: None,
            promise,
            state: state(),
        };
        Self { tag: Tag(Arc::from("0")), record, writes: 0 }
    }

    fn answer(&mut self, order: StoreOrder) -> StoreAnswer {
        match order {
            StoreOrder::Read => {
                let record = Box::new(self.record.clone());
                StoreAnswer::Found { tag: self.tag.clone(), record }
            }
            StoreOrder::Swap { expected, record } if expected.as_ref() == Some(&self.tag) => {
                self.writes += 1;
                self.tag = Tag(Arc::from(self.writes.to_string()));
                self.record = *record;
                StoreAnswer::Swapped { tag: self.tag.clone() }
            }
            StoreOrder::Swap { .. } => StoreAnswer::Changed,
        }
    }
}

enum Way {
    Open,
    /// Requests are carried out, but their answers are lost.
    LosesAnswers,
    Fails,
    RefusesWrites,
    /// Each write is told that its condition is not met.
    SaysChanged,
}

/// A server that hears nothing from the other one.
struct Server {
    now: Moment,
    node: Node,
    proxy: Proxy,
    store: Store,
    way: Way,
    requests: u32,
    at_once: u32,
}

impl Server {
    fn start(name: &str, incarnation: u128, store: Store) -> Self {
        let now = Moment::default().plus(Span::from_secs(1_000));
        let hard = HardState {
            term: Term(1),
            voted_for: None,
            state: state(),
            promise_hiwater: Span::ZERO,
        };
        let start = InitialState {
            me: NodeId::new(name),
            incarnation: Incarnation(incarnation),
            cluster: CLUSTER,
            hard,
            first_term: Term(1),
            last_epoch: Epoch(0),
            stuck: false,
            ready: true,
            seed: 1,
        };
        let node = Node::start(now, start);
        let proxy = Proxy::new(&node, &NodeId::new("tie"), 1);
        Self { now, node, proxy, store, way: Way::Open, requests: 0, at_once: 0 }
    }

    /// Starts alpha and waits until it leads by the record.
    fn leading() -> Self {
        let mut alpha = Self::start("alpha", 1, Store::new(None));
        alpha.pass_until(|it| it.node.standing() == Standing::Leader);
        let elected = alpha.now;
        alpha.pass_until(|it| elected.elapsed(it.now) >= Span::from_secs(2));
        assert!(alpha.proxy.cover.is_some(), "it leads by the record");
        alpha
    }

    /// Lets time pass until the next event that the server waits for.
    fn pass(&mut self) {
        let wake = self.node.wake(self.now).min(self.proxy.wake(self.now));
        self.at_once = if wake == Span::ZERO { self.at_once + 1 } else { 0 };
        assert!(self.at_once <= MOST_AT_ONCE, "it wants to be woken again and again");
        self.now = self.now.plus(wake);
        self.node.handle_timeout(self.now);
        while let Some(request) = self.follow_up() {
            self.requests += 1;
            let answer = match self.way {
                Way::SaysChanged if !matches!(request.order, StoreOrder::Read) => {
                    assert!(self.requests < 1_000, "it asks without a pause");
                    StoreAnswer::Changed
                }
                Way::RefusesWrites if !matches!(request.order, StoreOrder::Read) => {
                    StoreAnswer::Failed { why: "forbidden".to_owned() }
                }
                Way::Open | Way::SaysChanged | Way::RefusesWrites => {
                    self.store.answer(request.order)
                }
                Way::LosesAnswers => {
                    self.store.answer(request.order);
                    return;
                }
                Way::Fails => StoreAnswer::Failed { why: "out of reach".to_owned() },
            };
            self.proxy.handle_answer(self.now, &self.node, request.id, answer);
        }
    }

    /// Carries out what the node wants. Its disk is fast, and its messages to the other server are lost.
    fn follow_up(&mut self) -> Option<StoreRequest> {
        loop {
            let Ready { mut effects, write } = self.node.ready();
            self.proxy.take(self.now, &mut effects);
            if let Some(write) = write {
                let written = Written { generation: write.generation, durable: true };
                self.node.handle_written(self.now, written);
            } else if !self.proxy.advance(self.now, &mut self.node) {
                return self.proxy.request();
            }
        }
    }

    fn pass_until(&mut self, is_reached: impl Fn(&Self) -> bool) {
        let begun = self.now;
        while !is_reached(self) {
            assert!(begun.elapsed(self.now) < Span::from_secs(60), "this did not happen in time");
            self.pass();
        }
    }

    /// Lets time pass in which the store behaves like this.
    fn pass_with(&mut self, way: Way, seconds: u64) {
        let begun = self.now;
        self.way = way;
        self.pass_until(|it| begun.elapsed(it.now) >= Span::from_secs(seconds));
    }

    /// Connects beta, and returns whether the store counts as good at once. It answers only one request.
    fn is_good_after_return(&mut self) -> bool {
        self.node.handle_connected(self.now, &NodeId::new("beta"), Incarnation(2));
        if let Some(request) = self.follow_up() {
            assert_eq!(request.order, StoreOrder::Read);
            let answer = self.store.answer(request.order);
            self.proxy.handle_answer(self.now, &self.node, request.id, answer);
            self.follow_up();
        }
        let is_good = self.proxy.view(self.now).trouble.is_none();
        assert_eq!(self.node.is_connected(&NodeId::new("tie")), is_good);
        is_good
    }

    /// Waits until the next write lands.
    fn pass_until_written(&mut self) {
        let writes = self.store.writes;
        self.pass_until(|it| it.store.writes > writes);
    }
}

#[test]
fn a_write_whose_answer_was_lost_is_found_by_its_nonce() {
    let mut alpha = Server::leading();
    alpha.way = Way::LosesAnswers;
    alpha.pass_until_written();
    let sent = alpha.now;
    assert!(alpha.proxy.cover.is_none_or(|cover| cover.sent != sent));
    alpha.way = Way::Open;
    let writes = alpha.store.writes;
    alpha.pass_until(|it| it.proxy.cover.is_some_and(|cover| cover.sent == sent));
    assert_eq!(alpha.store.writes, writes, "it was not written again");
}

#[test]
fn only_a_write_that_left_after_a_new_certificate_renews_the_signature() {
    let mut alpha = Server::leading();
    alpha.way = Way::LosesAnswers;
    alpha.pass_until_written();
    let sent = alpha.now;
    alpha.proxy.handle_reload(sent.plus(Span::from_nanos(1)));
    alpha.way = Way::Open;
    alpha.pass_until(|it| it.proxy.cover.is_some_and(|cover| cover.sent == sent));
    assert!(alpha.proxy.outdated_at.is_some());
    alpha.pass_until_written();
    assert!(alpha.proxy.outdated_at.is_none());
}

#[test]
fn no_earlier_write_counts_after_the_release_has_left() {
    let mut alpha = Server::leading();
    alpha.way = Way::LosesAnswers;
    alpha.pass_until_written();
    let Server { now, node, proxy, store, .. } = &mut alpha;
    let next = Record { promise: None, ..store.record.clone() };
    proxy.write(*now, node, Purpose::Release, next);
    // The release is late, and a read still shows the promise.
    proxy.read(*now, node);
    let read = proxy.request().expect("the read");
    let answer = store.answer(read.order);
    proxy.handle_answer(*now, node, read.id, answer);
    assert!(proxy.cover.is_none(), "the release may land at any time");
}

#[test]
fn a_heartbeat_is_answered_until_the_last_moment_that_the_promise_covers() {
    let Server { node, mut proxy, .. } = Server::leading();
    let cover = proxy.cover.expect("it leads by the record");
    let promise = node.hard.state.timing.promise();
    let last = cover.until.minus(promise);
    for (at, is_answered) in [(last.plus(Span::from_nanos(1)), false), (last, true)] {
        proxy.heartbeat = Some((cover.term, 1, promise));
        proxy.answer_heartbeat(at, &node);
        assert_eq!(proxy.heartbeat.is_none(), is_answered);
    }
}

#[test]
fn the_other_server_waits_for_the_whole_promise_from_its_first_read() {
    let span = Timing::of(Profile::Pair).record_promise();
    let promise = RecordPromise { to: NodeId::new("alpha"), incarnation: Incarnation(1), span };
    let mut beta = Server::start("beta", 2, Store::new(Some(promise)));
    beta.pass_until(|it| it.requests == 1);
    let read = beta.now;
    beta.pass_until(|it| it.node.standing() == Standing::Leader);
    let waited = read.elapsed(beta.now);
    assert!(waited >= span, "{waited}");
    assert!(waited < span.plus(Span::from_secs(2)), "{waited}");
}

#[test]
fn a_store_that_was_restored_is_noticed_at_the_next_renewal() {
    let mut alpha = Server::leading();
    let backup = alpha.store.clone();
    alpha.pass_until_written();
    alpha.pass_until_written();
    (alpha.store.tag, alpha.store.record) = (backup.tag, backup.record);
    let restored = alpha.now;
    alpha.pass_until(|it| it.proxy.view(it.now).broke_its_word);
    assert!(restored.elapsed(alpha.now) < Span::from_secs(4));
    assert!(alpha.proxy.cover.is_none());
    alpha.pass_until(|it| it.node.standing() != Standing::Leader);
    assert!(restored.elapsed(alpha.now) < Span::from_millis(5_500));
}

/// The clocks of a paused virtual machine stand still, so its promise is gone before its time.
#[test]
fn a_server_that_was_paused_still_counts_on_the_record() {
    let mut alpha = Server::leading();
    let span = Timing::of(Profile::Pair).record_promise();
    let record = &mut alpha.store.record;
    (record.term, record.count, record.nonce) = (record.term.next(), record.count + 1, 2);
    record.voted_for = Some(NodeId::new("beta"));
    record.promise =
        Some(RecordPromise { to: NodeId::new("beta"), incarnation: Incarnation(2), span });
    alpha.store.tag = Tag(Arc::from("of beta"));
    let woken = alpha.now;
    alpha.pass_until(|it| it.node.standing() != Standing::Leader);
    assert!(woken.elapsed(alpha.now) < Span::from_millis(5_500));
    assert!(alpha.proxy.cover.is_none());
    assert!(alpha.proxy.voter(&alpha.node).is_some(), "it could not lead without the other one");
}

#[test]
fn a_store_that_fails_is_asked_with_pauses() {
    let mut alpha = Server::start("alpha", 1, Store::new(None));
    alpha.pass_with(Way::Fails, 20);
    assert!((5..50).contains(&alpha.requests), "{} requests", alpha.requests);
    assert!(!alpha.node.is_connected(&NodeId::new("tie")));
    alpha.way = Way::Open;
    alpha.pass_until(|it| it.node.standing() == Standing::Leader);
}

#[test]
fn a_follower_counts_on_the_store_as_soon_as_the_other_server_is_back() {
    for way in [Way::Fails, Way::RefusesWrites] {
        let mut alpha = Server::leading();
        alpha.pass_with(way, 20);
        assert!(alpha.proxy.failures.of_write && alpha.node.standing() != Standing::Leader);
        assert!(alpha.is_good_after_return());
    }
}

#[test]
fn the_return_of_the_other_server_replaces_a_read_that_has_left_during_the_outage() {
    let mut alpha = Server::leading();
    alpha.pass_with(Way::Fails, 20);
    alpha.way = Way::LosesAnswers;
    alpha.pass_until(|it| it.proxy.outstanding.is_some());
    assert!(alpha.is_good_after_return());
}

#[test]
fn a_follower_reads_the_record_once_for_each_return_of_the_other_server() {
    let mut alpha = Server::start("alpha", 1, Store::new(None));
    alpha.pass_until(|it| it.requests == 1);
    let beta = NodeId::new("beta");
    for _ in 0..2 {
        assert_eq!(alpha.follow_up(), None);
        alpha.node.handle_connected(alpha.now, &beta, Incarnation(2));
        let read = alpha.follow_up().expect("a read");
        let answer = alpha.store.answer(read.order);
        alpha.proxy.handle_answer(alpha.now, &alpha.node, read.id, answer);
        assert_eq!(alpha.follow_up(), None);
        alpha.node.handle_lost(alpha.now, &beta);
    }
}

#[test]
fn the_return_of_the_other_server_does_not_excuse_a_refused_condition() {
    let mut alpha = Server::leading();
    alpha.pass_with(Way::SaysChanged, 20);
    assert!(!alpha.is_good_after_return());
}

#[test]
fn a_leader_whose_write_has_failed_has_to_write_again_although_the_other_server_is_back() {
    let mut alpha = Server::leading();
    alpha.way = Way::Fails;
    alpha.pass_until(|it| !it.node.is_connected(&NodeId::new("tie")));
    assert_eq!(alpha.node.standing(), Standing::Leader);
    assert!(!alpha.is_good_after_return());
}

#[test]
fn a_store_that_refuses_each_condition_is_asked_with_pauses_and_has_no_vote() {
    let mut alpha = Server::start("alpha", 1, Store::new(None));
    alpha.pass_with(Way::SaysChanged, 20);
    assert!(alpha.requests < 100, "{} requests", alpha.requests);
    assert!(!alpha.node.is_connected(&NodeId::new("tie")));
    assert!(alpha.proxy.view(alpha.now).trouble.is_some_and(|why| why.contains("condition")));
    alpha.way = Way::Open;
    alpha.pass_until(|it| it.node.standing() == Standing::Leader);
}

#[test]
fn two_proxies_of_one_seed_share_no_ids() {
    let mut alpha = Server::start("alpha", 1, Store::new(None));
    let mut id = || {
        // The members have changed since.
        alpha.node.outbox.changed();
        let mut proxy = Proxy::new(&alpha.node, &NodeId::new("tie"), 1);
        proxy.read(alpha.now, &alpha.node);
        proxy.request().expect("the read").id
    };
    assert_ne!(id(), id());
}
