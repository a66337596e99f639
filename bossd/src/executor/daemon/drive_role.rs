//! The role of this node in the executor's loop. It has nothing to do with the permit, and ends by itself
//! ([`crate::executor::transition`]). The elector is told what is over.

use election::Moment;

use super::Daemon;
use super::stop::Stopping;
use crate::executor::leftovers::Leftovers;
use crate::ipc::{Part, RoleOrder, ToElector};

impl Daemon {
    pub(super) fn handle_role(&mut self, now: Moment, order: RoleOrder) {
        if let Some(stand_in) = &self.environment.stand_in {
            // If this process dies, the stand-in gives up the role.
            drop(stand_in.start_once());
        }
        self.transitions.handle_role(now, order);
    }

    /// Gives up the role that an earlier bossd may have had. `left` is what remains of its tasks.
    pub(in crate::executor) fn end_last_role(&mut self, left: Leftovers) {
        self.transitions.end_last_role(self.turned, left);
    }

    /// Calls the hooks if the role has changed, and tells the elector what is over.
    pub(super) fn look_after_role(&mut self, now: Moment) {
        match self.stopping {
            Stopping::No => self.transitions.start_role(now, false),
            Stopping::Asked { .. } | Stopping::Demoting { .. } => {
                self.transitions.start_role(now, true);
            }
            Stopping::Hooks { .. } | Stopping::Done { .. } => {}
        }
        self.transitions.repeat_role_record(now);
        if let Some(epoch) = self.transitions.take_ended_role(now) {
            self.tell(ToElector::RoleEnded { epoch });
        }
        let why = self.transitions.role_trouble();
        if why != self.told_role {
            self.told_role.clone_from(&why);
            self.tell(ToElector::Trouble { with: Part::Role, why });
        }
    }
}
