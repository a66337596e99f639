//! The `role` hooks, which are told when the role of this node changes. They only inform. All events about
//! the boss and the health of this server come first, and end them. Then they are called again, with what
//! holds then.
//!
//! The last role is recorded in the run directory. If bossd dies, the next one tells the hooks that this
//! node does not have it any more.

use std::io;

use election::{Epoch, Moment};
use tracing::warn;

use super::RoleKeeper;
use crate::config::Config;
use crate::executor::record::Record;
use crate::executor::record::records::Records;
use crate::executor::transition::knowledge::Knowledge;
use crate::executor::transition::missed::CallEnd;
use crate::executor::transition::{Running, Transitions};
use crate::executor::worker::messages::OwnRole;
use crate::hooks::plan::HookEvent;
use crate::journal;

/// What the hooks know.
#[derive(Default)]
pub(super) struct RoleHooks {
    known: Knowledge<Option<OwnRole>>,
    /// What the running hooks are told.
    told: Option<ToldRole>,
    record: Option<(Records, Record)>,
}

/// A role, or `None` for no role.
struct ToldRole(Option<OwnRole>);

impl RoleHooks {
    /// Learns what the hooks of an earlier bossd know. Returns the epoch of that role.
    pub(super) fn load(&mut self, config: &Config, records: Records) -> Option<u64> {
        let record = Record::of_role(&config.node.record_directory());
        let earlier = record.read().first().and_then(|line| parse(line));
        self.record = Some((records, record));
        let epoch = earlier.as_ref()?.epoch;
        self.known = Knowledge::of(earlier);
        self.known.doubt();
        Some(epoch)
    }

    /// Records a role before it begins.
    pub(super) fn record(&self, role: &OwnRole) {
        let line = format!("{} {}", role.epoch, role.name);
        self.write(move |record| record.keep(&[line]));
    }

    /// Removes the record, because the role is over and the hooks know that. It stays until a call that
    /// was missed is made.
    pub(super) fn forget(&self) {
        if !self.known.has_missed() {
            self.write(Record::forget);
        }
    }

    fn write(&self, write: impl FnOnce(&Record) -> io::Result<()> + Send + 'static) {
        let Some((records, record)) = &self.record else { return };
        let record = record.clone();
        records.write(move || {
            if let Err(error) = write(&record) {
                warn!(
                    message_id = journal::NOT_RECORDED,
                    "the role of this server is not recorded: {error}"
                );
            }
        });
    }

    /// Returns whether the hooks know that this is the role.
    pub(super) fn know(&self, role: Option<&OwnRole>) -> bool {
        self.told.is_none() && self.known.is(&role.cloned())
    }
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
