//! Asks the daemon on two threads, so that the screen never waits for it. One follows the status.
//! The other one asks for the rest every two seconds, and at once after a change that matters. Only
//! the latest answers are kept. The threads end with the process.

use std::convert::Infallible;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::Duration;

use control::client::{Client, ClientError};
use control::history::History;
use control::model::Status;
use control::task::Task;
use serde_json::Value;

use super::now_s;
use super::situation::Situation;

/// What the daemon said last.
#[derive(Clone, Debug)]
pub(super) struct Heard {
    pub(super) status: Arc<Status>,
    /// `None` until the first answer.
    pub(super) history: Option<Arc<History>>,
    /// What would happen if the boss failed, in one sentence.
    pub(super) if_lost: Option<String>,
    /// The tasks of the server that answers.
    pub(super) tasks: Arc<Vec<Task>>,
    /// Since when the daemon does not answer, in seconds since 1970. `None` if it does.
    pub(super) silent_since_s: Option<u64>,
    /// Its reason, if it has refused the last request for the status.
    pub(super) refusal: Option<String>,
}

pub(super) struct Feeds(Arc<Mutex<Heard>>);

impl Feeds {
    /// `status` is what the daemon has said before.
    pub(super) fn start(socket: &Path, status: Status) -> Self {
        let heard = Heard {
            status: Arc::new(status),
            history: None,
            if_lost: None,
            tasks: Arc::default(),
            silent_since_s: None,
            refusal: None,
        };
        let heard = Arc::new(Mutex::new(heard));
        let (nudge, changes) = channel();
        let feed = Feed { socket: socket.to_owned(), heard: Arc::clone(&heard) };
        let other = feed.clone();
        thread::spawn(move || feed.follow(&nudge));
        thread::spawn(move || other.ask(&changes));
        Self(heard)
    }

    pub(super) fn heard(&self) -> Heard {
        lock(&self.0).clone()
    }
}

#[derive(Clone)]
struct Feed {
    socket: PathBuf,
    heard: Arc<Mutex<Heard>>,
}

impl Feed {
    /// Follows the status, and connects again when that ends.
    fn follow(&self, nudge: &Sender<()>) {
        let mut situation = None;
        loop {
            // This ends only with an error.
            let Err(error) = Client::connect(&self.socket, PATIENCE).and_then(|client| {
                client.watch(|status| {
                    self.note(status);
                    let now = Some(Situation::of(status));
                    if situation != now {
                        situation = now;
                        // The other thread ends only after this one.
                        let _ = nudge.send(());
                    }
                    ControlFlow::<Infallible>::Continue(())
                })
            });
            self.note_end(&error);
            thread::sleep(BETWEEN_TRIES);
        }
    }

    fn note(&self, status: &Status) {
        let status = Arc::new(status.clone());
        let mut heard = lock(&self.heard);
        (heard.status, heard.silent_since_s) = (status, None);
    }

    fn note_end(&self, error: &ClientError) {
        let mut heard = lock(&self.heard);
        heard.silent_since_s.get_or_insert_with(now_s);
        heard.refusal = matches!(error, ClientError::Refused(_)).then(|| error.to_string());
    }

    /// Asks for the rest again and again, over one connection. The other thread reports errors.
    fn ask(&self, changes: &Receiver<()>) {
        let mut client = None;
        loop {
            if client.is_none() {
                client = Client::connect(&self.socket, PATIENCE).ok();
            }
            if client.as_mut().is_some_and(|client| self.ask_once(client).is_err()) {
                client = None;
            }
            if changes.recv_timeout(BETWEEN_QUESTIONS) == Err(RecvTimeoutError::Disconnected) {
                return;
            }
            // One answer is enough for several changes.
            while changes.try_recv().is_ok() {}
        }
    }

    fn ask_once(&self, client: &mut Client) -> Result<(), ClientError> {
        let history = serde_json::from_value(client.history()?).ok();
        let if_lost = if_lost(client)?;
        let tasks = known(client.tasks())?.and_then(|tasks| serde_json::from_value(tasks).ok());
        let mut heard = lock(&self.heard);
        heard.history = history.map(Arc::new);
        heard.if_lost = if_lost;
        heard.tasks = Arc::new(tasks.unwrap_or_default());
        Ok(())
    }
}

/// Returns what would happen if the boss failed now, or `None` if the daemon does not know.
pub(crate) fn if_lost(client: &mut Client) -> Result<Option<String>, ClientError> {
    let explanation = known(client.explanation(None))?;
    Ok(explanation.and_then(|it| it["if_lost"].as_str().map(str::to_owned)))
}

/// Returns `None` if the daemon is there but has no such answer, for example because it is older.
fn known(answer: Result<Value, ClientError>) -> Result<Option<Value>, ClientError> {
    match answer {
        Ok(document) => Ok(Some(document)),
        Err(ClientError::Refused(_) | ClientError::TooOld | ClientError::NotUnderstood { .. }) => {
            Ok(None)
        }
        Err(error) => Err(error),
    }
}

fn lock(heard: &Mutex<Heard>) -> MutexGuard<'_, Heard> {
    // Every change is complete, so the data is valid even after a panic.
    heard.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The daemon sends a status at least once a second, whatever the election does.
const PATIENCE: Duration = Duration::from_secs(5);
const BETWEEN_TRIES: Duration = Duration::from_secs(1);
const BETWEEN_QUESTIONS: Duration = Duration::from_secs(2);
