//! Polls the status of each node on a separate thread, so that a frozen node does not delay the
//! view of the others. Keeps the latest reports, and records each boss in the timeline.

use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use control::client::{Client, ClientError};
use control::model::{Phase, Status};

use super::boot_ms;
use super::cluster::Cluster;
use super::timeline::Timeline;

/// The polling threads. They end on drop.
pub(super) struct Watch {
    heard: Arc<Mutex<Sightings>>,
    end: Arc<AtomicBool>,
    threads: Vec<JoinHandle<()>>,
}

#[derive(Clone, Debug)]
pub(super) struct Sightings {
    /// The latest report of each node.
    pub(super) sights: Vec<Option<Sight>>,
    pub(super) timeline: Timeline,
}

/// A report of a node about itself.
#[derive(Clone, Debug)]
pub(super) struct Sight {
    pub(super) status: Status,
    /// The time of the report on the boot clock.
    pub(super) at_ms: u64,
    /// What would happen if the boss failed, in one sentence.
    pub(super) if_lost: Option<String>,
}

impl Watch {
    /// Starts to poll all nodes, running or not.
    pub(super) fn start(cluster: &Cluster) -> Self {
        let sights = vec![None; cluster.size()];
        let heard = Arc::new(Mutex::new(Sightings { sights, timeline: Timeline::default() }));
        let end = Arc::new(AtomicBool::new(false));
        let threads = (0..cluster.size()).map(|index| {
            let node = cluster.node(index);
            let asker = Asker {
                index,
                name: node.name.clone(),
                socket: node.socket(),
                heard: Arc::clone(&heard),
                end: Arc::clone(&end),
            };
            thread::spawn(move || asker.run())
        });
        Self { threads: threads.collect(), heard, end }
    }

    /// Returns the latest reports and the timeline.
    pub(super) fn heard(&self) -> Sightings {
        lock(&self.heard).clone()
    }
}

impl Drop for Watch {
    fn drop(&mut self) {
        self.end.store(true, Ordering::Relaxed);
        for thread in self.threads.drain(..) {
            // The thread returns nothing, and a panic has already been printed.
            drop(thread.join());
        }
    }
}

struct Asker {
    index: usize,
    name: String,
    socket: PathBuf,
    heard: Arc<Mutex<Sightings>>,
    end: Arc<AtomicBool>,
}

impl Asker {
    fn run(&self) {
        while !self.end.load(Ordering::Relaxed) {
            // Use one connection for as long as it works.
            if let Err(_ended) = self.listen() {
                let mut heard = lock(&self.heard);
                heard.sights[self.index] = None;
                heard.timeline.rests(&self.name);
            }
            thread::sleep(BETWEEN_LOOKS);
        }
    }

    fn listen(&self) -> Result<(), ClientError> {
        let mut client = Client::connect(&self.socket, PATIENCE)?;
        let (mut looks, mut if_lost) = (0_u64, None);
        while !self.end.load(Ordering::Relaxed) {
            let document = client.status()?;
            let status: Status = serde_json::from_value(document)
                .map_err(|error| ClientError::NotUnderstood { why: error.to_string() })?;
            self.note(status, if_lost.clone());
            if looks.is_multiple_of(LOOKS_PER_FORECAST) {
                if_lost = crate::watch::if_lost(&mut client)?;
            }
            looks += 1;
            thread::sleep(BETWEEN_LOOKS);
        }
        Ok(())
    }

    fn note(&self, status: Status, if_lost: Option<String>) {
        let at_ms = boot_ms().saturating_sub(status.age_ms);
        let acts = status.boss.as_ref().filter(|boss| {
            boss.node == status.node
                && boss.phase == Phase::Boss
                && status.this.phase == Phase::Boss
        });
        let mut heard = lock(&self.heard);
        match acts {
            Some(boss) => heard.timeline.acts(&self.name, boss.epoch, at_ms),
            None => heard.timeline.rests(&self.name),
        }
        heard.sights[self.index] = Some(Sight { status, at_ms, if_lost });
    }
}

fn lock(heard: &Mutex<Sightings>) -> MutexGuard<'_, Sightings> {
    // Every change is complete, so the data is valid even after a panic.
    heard.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The polling interval, which is the precision of the timeline. A reply costs a daemon a few
/// tenths of a millisecond.
pub(super) const LOOK_EVERY_MS: u64 = 25;
const BETWEEN_LOOKS: Duration = Duration::from_millis(LOOK_EVERY_MS);
/// Every half second is enough for a sentence.
const LOOKS_PER_FORECAST: u64 = 20;
/// A running node on the same host replies within a few milliseconds.
const PATIENCE: Duration = Duration::from_millis(300);
