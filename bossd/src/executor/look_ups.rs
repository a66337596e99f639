//! Runs the elector's name look-ups ([`crate::names`]), each on a thread that waits for a separate
//! process. The permit's loop never waits for a name service.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;

use super::results::Results;
use super::runner::tree::Spared;
use crate::names::{LookUpResult, Question};

/// An elector asks for one name at a time for each member, and for each client of its socket.
const MOST: usize = 32;

#[derive(Debug)]
pub(super) struct LookedUp {
    /// The number that the elector gave the request.
    pub(super) ask: u64,
    pub(super) answer: LookUpResult,
}

pub(super) struct LookUpProcesses {
    /// The user and group of the look-up processes: those of the elector. `None` if it runs as the
    /// same user as this process.
    user: Option<(u32, u32)>,
    spared: Spared,
    running: Arc<AtomicUsize>,
    pub(super) results: Results<LookedUp>,
}

impl LookUpProcesses {
    pub(super) fn new(user: Option<(u32, u32)>, spared: Spared) -> Self {
        Self { user, spared, running: Arc::default(), results: Results::new() }
    }

    /// The answer arrives later, with the number `ask`. It is an error if too many look-ups run.
    pub(super) fn start(&self, ask: u64, question: Question) {
        let sender = self.results.sender();
        let reply = move |answer| sender(LookedUp { ask, answer });
        if self.running.fetch_add(1, Ordering::Relaxed) >= MOST {
            self.running.fetch_sub(1, Ordering::Relaxed);
            return reply(Err(format!("{MOST} look-ups are already waiting for the name service")));
        }
        let (user, spared, running) = (self.user, self.spared.clone(), self.running.clone());
        let look = {
            let (reply, running) = (reply.clone(), running.clone());
            move || {
                let (mut guard, starting) = (None, spared.starting());
                let answer = question.ask(user, |pid| {
                    guard = Some(spared.spare(pid));
                    drop(starting);
                });
                drop(guard);
                running.fetch_sub(1, Ordering::Relaxed);
                reply(answer);
            }
        };
        if let Err(error) = thread::Builder::new().name("look-up".to_owned()).spawn(look) {
            running.fetch_sub(1, Ordering::Relaxed);
            reply(Err(format!("no thread could be started to look it up: {error}")));
        }
    }
}
