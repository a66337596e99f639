//! The storage thread: owns the open state directory, writes without blocking the election loop,
//! one write after the other, and reports each result.

use std::io;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

use election::{Span, Write, Written};
use tokio::sync::oneshot;

use super::shortage::Shortage;
use super::{HistoryFile, STATE, StateDir, StatePlace};
use crate::clock;

/// Reports of the storage thread.
#[derive(Debug)]
pub enum StorageEvent {
    /// A write has ended, successfully or not.
    Done {
        /// The result for the core.
        written: Written,
        took: Span,
        /// Why the disk refused it.
        refused: Option<String>,
    },
    /// It is unknown what is on the disk: the elector must end (exit 74).
    Broken(String),
    /// Another directory is mounted or was put at this path. The next elector uses it.
    Replaced(String),
    /// Why the disk is likely to refuse the next write, or `None` if that is over.
    Shortage(Option<String>),
}

/// The handle of the storage thread. A slow disk does not block the election loop and so does not
/// end a lease.
#[derive(Debug)]
pub struct Storage {
    orders: mpsc::Sender<StorageOrder>,
    place: StatePlace,
    history: HistoryFile,
}

#[derive(Debug)]
enum StorageOrder {
    State(Write),
    /// The sender is dropped when the history is written.
    History(oneshot::Sender<()>),
}

impl Storage {
    /// Starts the thread, which takes over the directory. It sends one event for each write.
    pub fn spawn(
        mut dir: StateDir,
        events: tokio::sync::mpsc::UnboundedSender<StorageEvent>,
    ) -> io::Result<Self> {
        // The core has at most one pending write, so neither channel can grow.
        let (orders, received) = mpsc::channel();
        let (place, history) = (dir.place.clone(), dir.history_file());
        std::thread::Builder::new().name("storage".into()).spawn(move || {
            let mut shortage = None;
            loop {
                // Nothing waits for this, except the next write.
                dir.write_settings();
                let event = match received.recv_timeout(CHECK_INTERVAL) {
                    Ok(StorageOrder::State(write)) => dir.carry_out(write),
                    Ok(StorageOrder::History(_until_written)) => {
                        dir.write_history();
                        continue;
                    }
                    Err(RecvTimeoutError::Timeout) => match dir.check_at_rest(&mut shortage) {
                        Some(event) => event,
                        None => continue,
                    },
                    Err(RecvTimeoutError::Disconnected) => return,
                };
                let is_durable =
                    matches!(&event, StorageEvent::Done { written, .. } if written.durable);
                if events.send(event).is_err() {
                    return;
                }
                if is_durable && shortage.take().is_some() {
                    let _ = events.send(StorageEvent::Shortage(None));
                }
            }
        })?;
        Ok(Self { orders, place, history })
    }

    pub fn place(&self) -> &StatePlace {
        &self.place
    }

    /// Queues a write.
    pub fn write(&self, write: Write) {
        // The thread ends only after `Broken`, and then the elector ends too.
        let _ = self.orders.send(StorageOrder::State(write));
    }

    /// Writes the last history of this elector. Does not wait long for a slow disk.
    pub async fn save_history(&self, text: String) {
        self.history.set(text);
        let (until_written, written) = oneshot::channel();
        let _ = self.orders.send(StorageOrder::History(until_written));
        let _ = tokio::time::timeout(LAST_WRITE, written).await;
    }
}

/// How long the end of the elector waits for the history.
const LAST_WRITE: Duration = Duration::from_millis(100);
/// How often an idle storage thread checks its directory.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);

impl StateDir {
    /// Notices a disk that is mounted late, full or read-only before a vote depends on it. `known` is the
    /// shortage that was last reported.
    fn check_at_rest(&mut self, known: &mut Option<Shortage>) -> Option<StorageEvent> {
        if let Some(why) = self.place.replaced() {
            return Some(StorageEvent::Replaced(why));
        }
        // Only at rest, so that it does not delay a failover.
        self.write_history();
        let found = Shortage::of(&self.path);
        let is_new = std::mem::replace(known, found) != found;
        is_new.then(|| StorageEvent::Shortage(found.map(|it| it.describe(&self.path))))
    }

    fn carry_out(&mut self, Write { generation, hard }: Write) -> StorageEvent {
        let begun = clock::now();
        let (durable, refused) = match self.write(hard) {
            Ok(()) => (true, None),
            Err((true, error)) => (false, Some(error.to_string())),
            Err((false, error)) => {
                let broken = format!("{}: {error}", self.path.join(STATE).display());
                let replaced = self.place.replaced().map(StorageEvent::Replaced);
                return replaced.unwrap_or(StorageEvent::Broken(broken));
            }
        };
        let took = begun.elapsed(clock::now());
        StorageEvent::Done { written: Written { generation, durable }, took, refused }
    }
}
