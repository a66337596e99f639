//! The `role` hooks, which are told when the role of this node changes. They only inform. All events about
//! the boss and the health of this server come first, and end them. Then they are called again, with what
//! holds then.
//!
//! The last role is recorded in the run directory. If bossd dies, the next one tells the hooks that this
//! node does not have it any more. A record that fails is repeated, and the stand-in needs none.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use election::{Epoch, Moment, Span};
use tracing::warn;

use super::{HeldRole, RoleKeeper};
use crate::config::Config;
use crate::executor::record::Record;
use crate::executor::record::records::Records;
use crate::executor::record::remembered::ConfigSaver;
use crate::executor::stand_in;
use crate::executor::transition::knowledge::Knowledge;
use crate::executor::transition::missed::CallEnd;
use crate::executor::transition::{Running, Transitions};
use crate::executor::worker::messages::OwnRole;
use crate::hooks::plan::HookEvent;
use crate::journal;

/// The pause before a record that has failed is tried again.
const AGAIN: Span = Span::from_secs(1);

/// What the hooks know.
#[derive(Default)]
pub(super) struct RoleHooks {
    known: Knowledge<Option<OwnRole>>,
    /// What the running hooks are told.
    told: Option<ToldRole>,
    record: Option<(Records, Record)>,
    /// The last attempt to record a role has failed.
    has_failed: Arc<AtomicBool>,
    /// The earliest time for the next attempt.
    again: Moment,
}

/// A role, or `None` for no role.
struct ToldRole(Option<OwnRole>);

impl RoleHooks {
    /// Learns what the hooks of an earlier bossd know. Returns the epoch of that role, and the fence window
    /// that the cluster had, if that was recorded.
    pub(super) fn load(
        &mut self,
        config: &Config,
        records: Records,
    ) -> Option<(u64, Option<Span>)> {
        let record = Record::of_role(&config.node.record_directory());
        let lines = record.read();
        let earlier = lines.first().and_then(|line| parse(line));
        let fence = lines.get(1).and_then(|line| line.strip_suffix(" ns")?.parse().ok());
        let unknown = || OwnRole { name: String::new(), epoch: 0 };
        let earlier = earlier.or_else(|| stand_in::had_role().then(unknown));
        self.record = Some((records, record));
        let epoch = earlier.as_ref()?.epoch;
        self.known = Knowledge::of(earlier);
        self.known.doubt();
        Some((epoch, fence.map(Span::from_nanos)))
    }

    /// Records a role, and the configuration if that is still unsaved.
    fn record(&mut self, now: Moment, held: &HeldRole, saver: Option<ConfigSaver>) {
        let Some((records, record)) = &self.record else { return };
        let HeldRole { role, fence, .. } = held;
        let lines = [format!("{} {}", role.epoch, role.name), format!("{} ns", fence.as_nanos())];
        let (record, has_failed) = (record.clone(), self.has_failed.clone());
        self.again = now.plus(AGAIN);
        records.write(move || {
            let config = saver.map_or(Ok(()), |saver| saver.complete());
            let config = config.map_err(|error| error.to_string());
            let result = record.keep(&lines).map_err(|error| error.to_string()).and(config);
            let is_known = has_failed.swap(result.is_err(), Ordering::Relaxed);
            if let (Err(error), false) = (result, is_known) {
                warn_of_record(&error);
            }
        });
    }

    /// Removes the record, because the role is over and the hooks know that. It stays until a call that
    /// was missed is made.
    pub(super) fn forget(&self) {
        if let Some((records, record)) = self.record.as_ref().filter(|_| !self.known.has_missed()) {
            let record = record.clone();
            records.write(move || {
                if let Err(error) = record.forget() {
                    warn_of_record(&error.to_string());
                }
            });
        }
    }

    /// Returns whether the hooks know that this is the role.
    pub(super) fn know(&self, role: Option<&OwnRole>) -> bool {
        self.told.is_none() && self.known.is(&role.cloned())
    }
}

fn warn_of_record(error: &str) {
    warn!(message_id = journal::NOT_RECORDED, "the role of this server is not recorded: {error}");
}

/// Reads the line of a record.
fn parse(line: &str) -> Option<OwnRole> {
    let (epoch, name) = line.split_once(' ')?;
    Some(OwnRole { name: name.to_owned(), epoch: epoch.parse().ok()? })
}

impl RoleKeeper {
    /// Returns whether the hooks do not know the present role yet. They are told when the tasks of the last
    /// one have ended.
    pub(in crate::executor::transition) fn is_waiting(&self) -> bool {
        !self.hooks.know(self.present()) && !self.are_tasks_running()
    }

    /// Handles the end of hooks that only inform.
    pub(in crate::executor::transition) fn hooks_ended(&mut self, end: CallEnd) {
        let Some(ToldRole(told)) = self.hooks.told.take() else { return };
        self.hooks.known.ended(told, end);
        // The hooks may have taken longer than the end of the role.
        if self.hooks.know(None) && self.held.is_none() && self.ending.is_none() {
            self.hooks.forget();
        }
    }

    pub(in crate::executor::transition) fn repeat_missed(&mut self) {
        self.hooks.known.repeat_missed();
    }
}

impl Transitions {
    /// Records the present role.
    pub(super) fn record_role(&mut self, now: Moment) {
        let Some(held) = &self.role.held else { return };
        // A shadow saves no configuration.
        let saver = (!self.config.node.shadow).then(|| self.saver.clone());
        self.role.hooks.record(now, held, saver);
    }

    /// Returns whether this node has a role, or the hooks have not learned of its end.
    pub(in crate::executor) fn has_role_for_hooks(&self) -> bool {
        let hooks = &self.role.hooks;
        self.has_role() || !hooks.know(None) || hooks.known.has_missed()
    }

    /// Records the present role again if that has failed.
    pub(in crate::executor) fn repeat_role_record(&mut self, now: Moment) {
        let hooks = &self.role.hooks;
        if hooks.has_failed.load(Ordering::Relaxed) && hooks.again.over_when_either(now) {
            self.record_role(now);
        }
    }

    /// Calls the hooks if the role has changed, nothing else is due, and this node is boss or has nothing
    /// active. The tasks of the last role end first. A daemon that is `stopping` tells nothing about its
    /// health any more, so that is not waited for.
    pub(in crate::executor) fn start_role(&mut self, now: Moment, stopping: bool) {
        let present = self.role.present().cloned();
        if let Some(ToldRole(told)) = &self.role.hooks.told {
            if *told != present {
                self.interrupt_role();
            }
            return;
        }
        let is_free = self.follow.is_none()
            && self.reassert.is_none()
            && (stopping || !self.fault.is_waiting());
        let acting = self.acting(now);
        let is_settled = acting.is_some() || self.machine.borrow().is_idle();
        if !self.role.is_waiting() || !is_free || !is_settled {
            return;
        }
        match self.running {
            Running::Nothing => self.tell_role(present, acting),
            Running::Members { .. } => self.interrupt_members(),
            _ => {}
        }
    }

    fn tell_role(&mut self, role: Option<OwnRole>, acting: Option<Epoch>) {
        let node = &self.config.node.name;
        let reason = match &role {
            Some(OwnRole { name, .. }) => format!("{node} has the role {name}"),
            None => format!("{node} has no role any more"),
        };
        self.role.hooks.told = Some(ToldRole(role));
        self.tell_about_server(HookEvent::Role, acting, reason);
    }

    /// Ends running `role` hooks, because another event is due.
    pub(in crate::executor::transition) fn interrupt_role(&self) {
        if let Running::Notify { cancel } = &self.running
            && self.role.hooks.told.is_some()
        {
            cancel.send_replace(true);
        }
    }
}
