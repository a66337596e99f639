//! `unit`: a systemd unit is active. systemd signals each change.

use std::rc::Rc;

use election::Span;
use tokio::sync::Mutex;

use super::super::pause;
use super::{CheckSource, Look};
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
        Self { name: name.to_owned(), systemd, active: None }
    }
}

impl CheckSource for Unit {
    async fn look(&mut self) -> Look {
        let active = match self.active.take() {
            Some(active) => active,
            None => self.systemd.watch(&self.name).await.map_err(|error| error.to_string())?,
        };
        let verdict = active.verdict().map_err(|state| format!("{} is {state}", self.name));
        self.active = Some(active);
        verdict.map(|()| None)
    }

    async fn change(&mut self) {
        let Some(active) = &mut self.active else { return pause(AGAIN).await };
        if !active.changed().await {
            // The bus has ended. The next look connects again.
            self.active = None;
        }
    }
}

/// A busy systemd may take some seconds.
const PATIENCE: Span = Span::from_secs(10);
/// Longer than [`Bus`] avoids a bus that has failed.
const AGAIN: Span = Span::from_secs(4);
