//! Forwards orders to the executor and waits for its answers. It also keeps what the executor tells
//! about the things that the orders change.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use control::interface::{Refusal, RefusalKind};
use election::Span;
use tokio::sync::{oneshot, watch};

use crate::clock::pause;

/// A handle for orders of the type `O` with answers of the type `A`, about things of the type `K`.
pub struct ExecutorOrders<O, A, K>(Arc<OrdersInner<O, A, K>>);

struct OrdersInner<O, A, K> {
    /// Forwards an order. Returns false if nothing accepts it.
    forward: Box<dyn Fn(u64, O) -> bool + Send + Sync>,
    state: Mutex<State<A>>,
    known: watch::Sender<Arc<[K]>>,
}

struct State<A> {
    /// The number of the last order. It begins at random, because the worker can still answer the orders
    /// of an earlier elector. Such an answer could show a vote that the store has never taken (N3).
    asked: u64,
    waiting: BTreeMap<u64, oneshot::Sender<Result<A, String>>>,
}

impl<O, A, K> Clone for ExecutorOrders<O, A, K> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

impl<O, A, K> ExecutorOrders<O, A, K> {
    /// `forward` sends an order to the executor, whose answer is passed to
    /// [`answered`](Self::answered).
    pub fn new(forward: impl Fn(u64, O) -> bool + Send + Sync + 'static) -> Self {
        let state = Mutex::new(State { asked: super::seed() / 2, waiting: BTreeMap::new() });
        let known = watch::Sender::new(Arc::from([]));
        Self(Arc::new(OrdersInner { forward: Box::new(forward), state, known }))
    }

    /// Sets all things that the executor has.
    pub fn told(&self, known: Vec<K>) {
        self.0.known.send_replace(known.into());
    }

    /// Returns what the executor has told last.
    pub fn known(&self) -> Arc<[K]> {
        Arc::clone(&self.0.known.borrow())
    }

    /// Returns the same for another thread.
    pub fn watch(&self) -> watch::Receiver<Arc<[K]>> {
        self.0.known.subscribe()
    }

    pub fn answered(&self, ask: u64, answer: Result<A, String>) {
        let waiting = self.lock().waiting.remove(&ask);
        if let Some(waiting) = waiting {
            // This fails if the caller has given up.
            let _ = waiting.send(answer);
        }
    }

    /// Has the executor carry out an order. `late` says what to do if it does not answer in time. The order
    /// may still take effect then.
    pub(super) async fn give(
        &self,
        order: O,
        late: impl FnOnce(Span) -> String,
    ) -> Result<A, Refusal> {
        let again = |text: String| Refusal::new(RefusalKind::TryAgain, text);
        let (waiting, answer) = oneshot::channel();
        let ask = {
            let mut state = self.lock();
            state.waiting.retain(|_, waiting| !waiting.is_closed());
            state.asked += 1;
            let ask = state.asked;
            state.waiting.insert(ask, waiting);
            ask
        };
        if !(self.0.forward)(ask, order) {
            return Err(again(
                "the main process of bossd does not accept orders: try again".to_owned(),
            ));
        }
        tokio::select! {
            answer = answer => match answer {
                Ok(answer) => answer.map_err(|why| Refusal::new(RefusalKind::Refused, why)),
                Err(_) => Err(again("the answer was lost".to_owned())),
            },
            _ = pause(PATIENCE) => Err(again(late(PATIENCE))),
        }
    }

    fn lock(&self) -> MutexGuard<'_, State<A>> {
        // A panic aborts the process, so the data behind this lock is always consistent.
        self.0.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Less than the time that the clients of the control socket wait.
const PATIENCE: Span = Span::from_secs(8);

#[cfg(test)]
mod tests {
    use tokio::sync::mpsc;

    use super::*;

    #[tokio::test]
    async fn an_answer_to_an_earlier_elector_is_not_taken_for_ones_own() {
        let (forward, mut forwarded) = mpsc::unbounded_channel();
        let elector = || {
            let forward = forward.clone();
            ExecutorOrders::<(), &str, ()>::new(move |ask, ()| forward.send(ask).is_ok())
        };
        let (earlier, present) = (elector(), elector());
        let late = |_| "late".to_owned();
        let read = tokio::select! {
            answer = earlier.give((), late) => panic!("nobody has answered: {answer:?}"),
            ask = forwarded.recv() => ask.expect("it is open"),
        };
        let worker = async {
            let swap = forwarded.recv().await.expect("it is open");
            present.answered(read, Ok("the result of the read"));
            present.answered(swap, Ok("the result of the swap"));
        };
        let (answer, ()) = tokio::join!(present.give((), late), worker);
        assert_eq!(answer, Ok("the result of the swap"));
    }
}
