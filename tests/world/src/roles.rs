//! The role that a host's executor carries out. It ends when the elector says so or has ended, and by
//! itself when its time is over. In bossd, `executor/transition/role.rs` does that.

use election::{Act, Epoch, Moment, RoleName, Span};

use crate::prelude::*;
use crate::{Cluster, Event, HostId, Instant};

/// A role that is active on a host.
pub struct HeldRole {
    pub name: RoleName,
    pub epoch: Epoch,
    /// Tells it from a later role with the same epoch.
    id: u64,
    until: Moment,
    fence: Span,
    /// When the timer for its end goes off.
    armed: Instant,
    /// It is being ended.
    ends: bool,
}

pub trait Roles: Environment {
    /// The executor reads an order of its elector.
    fn role_order(&mut self, host: HostId, act: &Act) {
        let now = self.cluster().clock(host);
        let here = &mut self.cluster_mut().hosts[host];
        match act {
            // Its time was over before it was read, so nothing of it becomes active.
            Act::TakeRole { epoch, until, .. } if until.over_when_either(now) => {
                self.tell_role_ended(host, *epoch);
            }
            Act::TakeRole { role, epoch, until, fence } => {
                assert!(
                    here.role.is_none(),
                    "G5: {} takes a role before the last has ended",
                    here.name
                );
                let (name, epoch, until, fence) = (role.clone(), *epoch, *until, *fence);
                let id = here.next_life();
                here.role = Some(HeldRole { name, epoch, id, until, fence, armed: 0, ends: false });
                self.cluster_mut().arm_role(host);
                self.role_begins(host, role, epoch);
            }
            Act::KeepRole { epoch, until, fence } => {
                if let Some(role) = &mut here.role
                    && role.epoch == *epoch
                    && !role.until.over_when_either(now)
                {
                    (role.until, role.fence) = (*until, *fence);
                }
            }
            Act::DropRole { .. } => self.end_role(host),
            Act::Promote { .. }
            | Act::Extend { .. }
            | Act::Demote { .. }
            | Act::Revoke { .. }
            | Act::Follow { .. } => {}
        }
    }

    fn role_timer(&mut self, host: HostId) {
        let cluster = self.cluster_mut();
        let now = cluster.clock(host);
        let here = &cluster.hosts[host];
        let Some(role) = here.role.as_ref().filter(|role| role.armed == cluster.now) else {
            return;
        };
        // Once it runs again, `arm_role` follows.
        if here.executor.as_ref().is_none_or(|executor| executor.frozen.is_some()) {
            return;
        }
        if role.until.over_when_either(now) {
            self.end_role(host);
        } else {
            cluster.arm_role(host);
        }
    }

    /// Begins to end the role. That takes a part of the fence window.
    fn end_role(&mut self, host: HostId) {
        let role = &mut self.cluster_mut().hosts[host].role;
        if let Some(role) = role.as_mut().filter(|role| !role.ends) {
            role.ends = true;
            let (id, takes) = (role.id, role.fence.part(8).as_nanos());
            self.cluster_mut().after(takes, Event::RoleEnds { host, id });
        }
    }

    /// The executor has ended the role, and says so.
    fn role_is_over(&mut self, host: HostId, id: u64) {
        let role = self.cluster_mut().hosts[host].role.take_if(|role| role.id == id);
        if let Some(role) = role {
            self.role_ends(host);
            self.tell_role_ended(host, role.epoch);
        }
    }

    /// The role ends with its host, or a clean-up ends what a dead executor has left.
    fn clean_up_role(&mut self, host: HostId) {
        if self.cluster_mut().hosts[host].role.take().is_some() {
            self.role_ends(host);
        }
    }
}

impl<W: Environment> Roles for W {}

impl<H, E> Cluster<H, E> {
    /// Sets the timer for the end of the role, also after the executor was stopped.
    pub(crate) fn arm_role(&mut self, host: HostId) {
        let here = &mut self.hosts[host];
        let Some(role) = &mut here.role else { return };
        let left = role.until.left_until_either(here.clock.read(self.now));
        let delay = here.clock.real(left);
        role.armed = self.now + delay;
        self.after(delay, Event::RoleTimer { host });
    }
}
