//! `unit`: a systemd unit is active. systemd signals each change, except while it or the bus restarts.

use std::rc::Rc;

use election::{Moment, Span};
use tokio::sync::Mutex;

use super::super::pause;
use super::{CheckSource, Look};
use crate::clock;
use crate::systemd::active::ActiveState;
use crate::systemd::bus::{Bus, BusError, within};

/// The connection of all units.
pub(super) struct UnitConnection {
    bus: Bus,
    /// Only one check connects at a time, and the others use the same connection.
    connects: Mutex<()>,
}

pub(super) struct Unit {
    name: String,
    systemd: Rc<UnitConnection>,
    /// `None` until systemd has answered.
    active: Option<ActiveState>,
    /// The last result, if the bus has ended since. It counts until that moment.
    last: Option<(Look, Moment)>,
}

impl Default for UnitConnection {
    fn default() -> Self {
        Self { bus: Bus::of_units(), connects: Mutex::default() }
    }
}

impl UnitConnection {
    async fn watch(&self, unit: &str) -> Result<ActiveState, BusError> {
        let connection = {
            let _turn = self.connects.lock().await;
            self.bus.connection(PATIENCE).await?
        };
        let asked = ActiveState::begin(&connection, unit);
        let answer = within("systemd", "asking about a unit", PATIENCE, asked).await;
        if answer.as_ref().is_err_and(|error| !error.is_an_answer()) {
            self.bus.failed();
        }
        answer
    }
}

impl Unit {
    pub(super) fn new(name: &str, systemd: Rc<UnitConnection>) -> Self {
        Self { name: name.to_owned(), systemd, active: None, last: None }
    }

    fn judge(&self, active: &ActiveState) -> Look {
        active.verdict().map(|()| None).map_err(|state| format!("{} is {state}", self.name))
    }
}

impl CheckSource for Unit {
    async fn look(&mut self) -> Look {
        let active = match self.active.take() {
            Some(active) => Ok(active),
            None => self.systemd.watch(&self.name).await,
        };
        match (active, &self.last) {
            (Ok(active), _) => {
                let look = self.judge(&active);
                self.active = Some(active);
                look
            }
            (Err(_), Some((last, until))) if !until.over_when_either(clock::now()) => last.clone(),
            (Err(error), _) => Err(error.to_string()),
        }
    }

    async fn change(&mut self) {
        let Some(active) = &mut self.active else { return pause(AGAIN).await };
        loop {
            tokio::select! {
                is_open = active.changed() => if is_open { return } else { break },
                () = pause(BETWEEN_QUESTIONS) => {}
            }
            // Without an answer, the next round tries again.
            let asked = within("systemd", "asking about a unit", PATIENCE, active.is_outdated());
            if asked.await.is_ok_and(|is_outdated| is_outdated) {
                break;
            }
        }
        // The next look asks anew, and connects again if the bus has ended.
        let last = self.active.take().map(|active| self.judge(&active));
        self.last = last.map(|last| (last, clock::now().plus(WITHOUT_BUS)));
    }
}

/// A signal can be lost while systemd executes itself anew.
const BETWEEN_QUESTIONS: Span = Span::from_secs(30);
/// A restart of the bus says nothing about the unit.
const WITHOUT_BUS: Span = Span::from_secs(10);
/// A busy systemd may take some seconds.
const PATIENCE: Span = Span::from_secs(10);
/// Longer than [`Bus`] avoids a bus that has failed.
const AGAIN: Span = Span::from_secs(4);
