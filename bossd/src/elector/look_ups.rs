//! The elector's look-ups of host names and groups. The elector may not open the system's files, so
//! another process does the work ([`crate::names`]). The last known addresses of a host name are
//! kept, in case no name service answers.

use std::collections::BTreeMap;
use std::fmt;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use election::{Moment, Span};
use tokio::sync::oneshot;
use tracing::info;

use crate::clock::{now, pause};
use crate::names::{Found, LookUpResult, Question};

/// A handle for look-ups, which can be cloned.
#[derive(Clone)]
pub struct LookUps {
    /// Forwards a question. Returns false if nothing accepts it.
    ask: Arc<dyn Fn(u64, Question) -> bool + Send + Sync>,
    state: Arc<Mutex<LookUpState>>,
}

#[derive(Default)]
struct LookUpState {
    /// The number of the last question.
    asked: u64,
    waiting: BTreeMap<u64, OpenQuestion>,
    /// Keyed by the names in the configuration, so there are not many.
    hosts: BTreeMap<String, KnownHost>,
}

/// A question without an answer.
struct OpenQuestion {
    question: Question,
    since: Moment,
    /// The receivers of the answer.
    receivers: Vec<oneshot::Sender<LookUpResult>>,
}

/// The last known addresses of a host name.
struct KnownHost {
    addresses: Vec<SocketAddr>,
    at: Moment,
    /// The log was told that these addresses may be outdated.
    is_stale: bool,
}

impl LookUps {
    /// `ask` forwards a question, and its answer is passed to [`answered`](Self::answered).
    pub fn new(ask: impl Fn(u64, Question) -> bool + Send + Sync + 'static) -> Self {
        Self { ask: Arc::new(ask), state: Arc::default() }
    }

    /// Handles the answer to a forwarded question.
    pub fn answered(&self, ask: u64, answer: &LookUpResult) {
        let mut state = self.lock();
        let Some(OpenQuestion { question, receivers, .. }) = state.waiting.remove(&ask) else {
            return;
        };
        if let (Question::Host(name), Ok(Found::Addresses(addresses))) = (question, answer) {
            // A name server that is slow stays so, and would cause a line for each look-up.
            let is_late = receivers.iter().all(oneshot::Sender::is_closed);
            let is_stale = is_late && state.hosts.get(&name).is_some_and(|host| host.is_stale);
            state
                .hosts
                .insert(name, KnownHost { addresses: addresses.clone(), at: now(), is_stale });
        }
        drop(state);
        for receiver in receivers {
            // This fails if the receiver has given up.
            let _ = receiver.send(answer.clone());
        }
    }

    /// Asks a question and waits up to `patience` for the answer.
    pub async fn ask(&self, question: Question, patience: Span) -> LookUpResult {
        let answer = self.forward(question);
        tokio::select! {
            answer = answer => answer.unwrap_or_else(|_| Err("the answer was lost".to_owned())),
            _ = pause(patience) => Err(format!("no answer within {patience}")),
        }
    }

    /// Returns the addresses of `HOST:PORT`, or the last known ones if the look-up fails.
    pub async fn addresses(&self, name: &str) -> Result<Vec<SocketAddr>, String> {
        self.addresses_within(name, PATIENCE).await
    }

    /// Like [`addresses`](Self::addresses), with another time limit.
    pub async fn addresses_within(
        &self,
        name: &str,
        patience: Span,
    ) -> Result<Vec<SocketAddr>, String> {
        if let Ok(literal) = name.parse() {
            return Ok(vec![literal]);
        }
        // The last known addresses, and whether they are recent.
        let known = self
            .lock()
            .hosts
            .get(name)
            .map(|host| (host.addresses.clone(), host.at.elapsed(now()) < FRESH));
        if let Some((addresses, true)) = known {
            return Ok(addresses);
        }
        let patience = if known.is_some() { BRIEFLY } else { patience };
        match (self.ask(Question::Host(name.to_owned()), patience).await, known) {
            (Ok(Found::Addresses(addresses)), _) => Ok(addresses),
            (Ok(_), _) => Err("the answer was for another question".to_owned()),
            (Err(why), Some((addresses, _))) => {
                // Logged once, until an answer comes in time again.
                if let Some(host) = self.lock().hosts.get_mut(name)
                    && !std::mem::replace(&mut host.is_stale, true)
                {
                    info!("cannot look up {name} ({why}): using its last known addresses");
                }
                Ok(addresses)
            }
            (Err(why), None) => Err(why),
        }
    }

    /// Returns the last known addresses of `HOST:PORT`, without a look-up.
    pub(super) fn known(&self, name: &str) -> Vec<SocketAddr> {
        let of_host = |_| self.lock().hosts.get(name).map_or_default(|host| host.addresses.clone());
        name.parse().map_or_else(of_host, |literal| vec![literal])
    }

    /// Lets the next look-up of this name ask the system.
    pub(super) fn forget(&self, name: &str) {
        self.lock().hosts.remove(name);
    }

    fn forward(&self, question: Question) -> oneshot::Receiver<LookUpResult> {
        let (receiver, answer) = oneshot::channel();
        let mut state = self.lock();
        let now = now();
        state.waiting.retain(|_, waiting| waiting.since.elapsed(now) < LOST);
        if let Some(same) = state.waiting.values_mut().find(|other| other.question == question) {
            same.receivers.retain(|receiver| !receiver.is_closed());
            same.receivers.push(receiver);
            return answer;
        }
        state.asked += 1;
        let ask = state.asked;
        let waiting =
            OpenQuestion { question: question.clone(), since: now, receivers: vec![receiver] };
        state.waiting.insert(ask, waiting);
        drop(state);
        if !(self.ask)(ask, question) {
            self.answered(ask, &Err("the executor does not accept look-ups".to_owned()));
        }
        answer
    }

    fn lock(&self) -> MutexGuard<'_, LookUpState> {
        // A panic aborts the process, so the data behind this lock is always consistent.
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl fmt::Debug for LookUps {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("LookUps").field(&self.lock().asked).finish()
    }
}

/// Longer than the time after which the process that does the look-up gives up.
const PATIENCE: Span = Span::from_secs(12);
/// The time limit for a name whose last addresses are known. A name server in another city still
/// answers within it.
const BRIEFLY: Span = Span::from_millis(500);
/// A lost member is dialled at least once a second, and each look-up starts a process.
const FRESH: Span = Span::from_secs(5);
/// An answer that takes longer was lost with its executor.
const LOST: Span = Span::from_secs(20);

#[cfg(test)]
pub(crate) mod tests {
    use std::sync::atomic::{AtomicBool, Ordering};

    use super::*;

    /// Does the look-ups in this process.
    pub(crate) fn here() -> LookUps {
        let told: Arc<Mutex<Option<LookUps>>> = Arc::default();
        let ears = Arc::clone(&told);
        let look_ups = LookUps::new(move |ask, question| {
            let ears = ears.lock().expect("whole").clone().expect("it is there");
            std::thread::spawn(move || ears.answered(ask, &question.answer()));
            true
        });
        *told.lock().expect("whole") = Some(look_ups.clone());
        look_ups
    }

    /// A name service that knows one host and can be switched off.
    fn service() -> (LookUps, Arc<AtomicBool>) {
        let told: Arc<Mutex<Option<LookUps>>> = Arc::default();
        let (ears, works) = (Arc::clone(&told), Arc::new(AtomicBool::new(true)));
        let is_there = Arc::clone(&works);
        let look_ups = LookUps::new(move |ask, _| {
            let ears = ears.lock().expect("whole").clone().expect("it is there");
            let found = || Found::Addresses(vec!["192.0.2.7:7".parse().expect("an address")]);
            let there = is_there.load(Ordering::Relaxed);
            ears.answered(ask, &there.then(found).ok_or_else(|| "no name server".to_owned()));
            true
        });
        *told.lock().expect("whole") = Some(look_ups.clone());
        (look_ups, works)
    }

    #[tokio::test]
    async fn an_address_that_was_known_is_taken_while_no_name_service_answers() {
        let (look_ups, works) = service();
        works.store(false, Ordering::Relaxed);
        let unknown = look_ups.addresses("beta:7").await;
        assert_eq!(unknown, Err("no name server".to_owned()));
        works.store(true, Ordering::Relaxed);
        let known = look_ups.addresses("beta:7").await.expect("it is there");
        works.store(false, Ordering::Relaxed);
        // As if the last look-up had been a while ago.
        look_ups.lock().hosts.get_mut("beta:7").expect("known").at = Moment::default();
        assert_eq!(look_ups.addresses("beta:7").await, Ok(known));
        assert!(look_ups.lock().hosts["beta:7"].is_stale, "the log was told");
        assert!(look_ups.addresses("gamma:7").await.is_err());
    }

    #[tokio::test]
    async fn a_question_that_waits_is_not_asked_twice_and_a_late_answer_is_kept() {
        let asked = Arc::new(Mutex::new(Vec::new()));
        let noted = Arc::clone(&asked);
        let look_ups = LookUps::new(move |ask, question| {
            noted.lock().expect("whole").push((ask, question));
            true
        });
        let question = Question::Host("beta:7".to_owned());
        for _ in 0..3 {
            let late = look_ups.ask(question.clone(), Span::from_millis(1)).await;
            assert!(late.expect_err("no answer arrives").contains("no answer within"));
        }
        assert_eq!(*asked.lock().expect("whole"), [(1, question)]);
        let found = vec!["192.0.2.7:7".parse().expect("an address")];
        look_ups.answered(1, &Ok(Found::Addresses(found.clone())));
        assert_eq!(look_ups.addresses("beta:7").await, Ok(found.clone()));

        look_ups.lock().hosts.get_mut("beta:7").expect("known").at = Moment::default();
        assert_eq!(look_ups.addresses("beta:7").await, Ok(found.clone()));
        look_ups.answered(2, &Ok(Found::Addresses(found)));
        assert!(look_ups.lock().hosts["beta:7"].is_stale, "the log is not told again");
    }

    #[tokio::test]
    async fn a_look_up_fails_at_once_if_the_executor_is_gone() {
        let look_ups = LookUps::new(|_, _| false);
        assert!(look_ups.ask(Question::GroupsOf(0), PATIENCE).await.is_err());
    }
}
