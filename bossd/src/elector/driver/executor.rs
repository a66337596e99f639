//! Handles the executor's messages, and sends it permits, their ends and the facts for its hooks.
//! The node has already decided.

use election::{Act, Command, Epoch, NodeId, Phase};
use tracing::{error, info};

use super::Driver;
use crate::clock;
use crate::ipc::{self, HookFacts, RoleOrder, ToElector, ToExecutor, transition_id};
use crate::{journal, sysexits};

impl Driver {
    #[inline(never)]
    pub(super) fn handle_executor(&mut self, message: ToElector) {
        match message {
            ToElector::Alive => return self.executor_watch.heard(clock::now()),
            ToElector::Promoting { epoch } => return self.executor_watch.has_read(Epoch(epoch)),
            ToElector::EffectsEnded { epoch } => {
                return self.executor_watch.has_ended(Epoch(epoch));
            }
            ToElector::NotRecorded { epoch } => {
                self.background.lacks_record = true;
                self.node.handle_not_recorded(clock::now(), Epoch(epoch));
            }
            ToElector::Report(report) => {
                self.background.lacks_record = false;
                self.node.handle_hook_outcome(clock::now(), report.into());
                // The executor now waits for a sign of life.
                self.show_life();
            }
            ToElector::Demotes(times) => self.background.demotes = times,
            ToElector::Processes(count) => self.background.processes = Some(count),
            ToElector::Hooks { ready, files, followers } => {
                (self.background.hooks.files, self.background.hooks.followers) = (files, followers);
                if let Some(ready) = ready.filter(|it| *it != self.background.hooks.ready) {
                    let command = Command::SetReady(self.background.set_hooks(ready).is_ok());
                    let _ = self.node.handle_command(clock::now(), 0, command);
                }
            }
            ToElector::Alarm(text) => self.background.alarm = text,
            ToElector::PromoteFailed(why) => self.background.promote_failed = why,
            ToElector::Reload(anew) => self.handle_new_files(*anew),
            ToElector::Reloaded { asks, outcome } => self.handle_reloaded(&asks, &outcome),
            ToElector::Sleep => self.handle_sleep(),
            ToElector::Woke => self.handle_woke(),
            ToElector::Fenced { run, outcome } => self.handle_fenced(run, outcome),
            ToElector::TlsTrouble(why) => self.background.set_tls_trouble(why),
            ToElector::Trouble { with, why } => self.background.set_trouble(with, why),
            ToElector::Renewal(news) => self.handle_renewal_news(news),
            ToElector::Health(report) => {
                self.background.checks = report.checks.into();
                let command = Command::SetHealth(report.health.into());
                let _ = self.node.handle_command(clock::now(), 0, command);
            }
            ToElector::Addresses(all) => self.background.set_addresses(all),
            ToElector::RoleEnded { epoch } => {
                self.node.handle_role_ended(clock::now(), Epoch(epoch));
            }
            ToElector::Demoting { epoch } => {
                self.background.demoted = self.background.demoted.max(Epoch(epoch));
            }
            // Handled before this loop ([`crate::elector::look_ups`], [`crate::elector::joining`]).
            ToElector::LookedUp { .. }
            | ToElector::Tokens(_)
            | ToElector::TokenAnswered { .. }
            | ToElector::Tasks(_)
            | ToElector::TaskAnswered { .. }
            | ToElector::StoreAnswered { .. } => {}
            ToElector::Leave => {
                info!("leaving");
                let _ = self.node.handle_command(clock::now(), 0, Command::Leave);
            }
            ToElector::Start(_) => {}
        }
        self.pictured = None;
    }

    pub(super) fn act(&mut self, act: Act) {
        let node = self.background.me().clone();
        let transition = |epoch: u64, event| transition_id(node.as_str(), epoch, event);
        let message = match act {
            Act::Promote { permit, cause, previous } => {
                let epoch = permit.epoch.0;
                info!(boss_transition = transition(epoch, "promote"), "epoch {epoch}: {cause}");
                let mut facts = self.hook_facts(Some(epoch), Some(&node), cause.to_string());
                facts.previous = previous.map(|name| name.to_string());
                self.permitted = permit.until;
                self.executor_watch.sent(permit);
                ToExecutor::Promote { permit: permit.into(), facts }
            }
            Act::Extend { epoch, until } => {
                let message = ToExecutor::Extend { epoch: epoch.0, until: until.into() };
                if self.executor.send_if_idle(message) {
                    self.permitted = until;
                }
                return;
            }
            Act::Demote { epoch, reason } => {
                info!(boss_transition = transition(epoch.0, "demote"), "epoch {epoch}: {reason}");
                let facts = self.hook_facts(Some(epoch.0), None, ipc::reason_text(reason));
                ToExecutor::Demote { epoch: epoch.0, facts }
            }
            Act::Revoke { epoch, reason } => {
                info!(boss_transition = transition(epoch.0, "demote"), "epoch {epoch}: {reason}");
                let facts = self.hook_facts(Some(epoch.0), None, ipc::reason_text(reason));
                ToExecutor::Revoke { epoch: epoch.0, facts }
            }
            Act::Follow { boss, epoch } => {
                info!(
                    boss_transition = transition(epoch.0, "follow"),
                    message_id = journal::NEW_BOSS,
                    boss_epoch = epoch.0,
                    "{boss} is boss, epoch {epoch}"
                );
                // The status shows the boss from now on.
                self.pictured = None;
                let reason = format!("{boss} is boss");
                let facts = self.hook_facts(Some(epoch.0), Some(&boss), reason);
                ToExecutor::Follow { facts }
            }
            Act::TakeRole { role, epoch, until, fence } => {
                let (role, fence_ns) = (role.to_string(), fence.as_nanos());
                let order = RoleOrder::Take { role, epoch: epoch.0, until: until.into(), fence_ns };
                if self.executor.send(ToExecutor::Role(order)) {
                    self.role = Some((epoch, until));
                } else {
                    // The executor does not read, so nothing of the role begins.
                    self.node.handle_role_ended(clock::now(), epoch);
                }
                return;
            }
            Act::KeepRole { epoch, until, fence } => {
                let fence_ns = fence.as_nanos();
                let order = RoleOrder::Keep { epoch: epoch.0, until: until.into(), fence_ns };
                if self.executor.send_if_idle(ToExecutor::Role(order)) {
                    self.role = Some((epoch, until));
                }
                return;
            }
            Act::DropRole { epoch } => ToExecutor::Role(RoleOrder::Drop { epoch: epoch.0 }),
        };
        self.send_to_executor(message);
    }

    /// Tells other threads whether this node is boss, and whether it has a role. That ends with the
    /// permit or the right, even if this thread stands still.
    pub(super) fn show_acting(&self) {
        let permit = (self.node.last_permit(), self.permitted);
        let is_boss = self.node.phase() == Phase::Boss
            && self.background.demoted < permit.0
            && !self.background.executor_gone
            && !self.background.config().node.shadow;
        self.acting.boss.set(is_boss.then_some(permit));
        let acts = |(epoch, _): &(Epoch, _)| self.node.role_epoch() == Some(*epoch);
        self.acting.role.set(self.role.filter(acts).filter(|_| !self.background.executor_gone));
    }

    pub(super) fn send_to_executor(&mut self, message: ToExecutor) {
        let is_promote = matches!(message, ToExecutor::Promote { .. });
        if self.executor.send(message) || self.background.executor_gone {
            return;
        }
        error!(
            message_id = journal::EXECUTOR_HANGS,
            "the executor does not read the elector's messages"
        );
        if is_promote {
            // The executor would never answer for this epoch, and this node would lead without a
            // boss for ever. Ending is safe, because no permit is issued before the last one has
            // ended (X4).
            self.end = Some(sysexits::SOFTWARE);
        }
    }

    pub(in crate::elector) fn hook_facts(
        &self,
        epoch: Option<u64>,
        current: Option<&NodeId>,
        reason: String,
    ) -> HookFacts {
        let snapshot = self.node.snapshot(clock::now());
        let members = &snapshot.state.members;
        let address = current.and_then(|name| members.find(name)).map(|m| m.address.to_string());
        let me = members.find(self.background.me());
        HookFacts {
            epoch,
            term: snapshot.term.0,
            current: current.map(ToString::to_string),
            current_address: address,
            previous: None,
            reason,
            priority: me.map_or(election::DEFAULT_PRIORITY, |member| member.priority),
            members: members.iter().map(|(name, _)| name.to_string()).collect(),
        }
    }

    /// Runs the reassert hooks when a member reconnects that this boss had lost. The network
    /// between them may have forgotten what the hooks announced, such as an address. The first
    /// connection of a member does not count.
    pub(super) fn reassert_after(&mut self, peer: &NodeId) {
        if !self.lost_members.remove(peer) {
            return;
        }
        let snapshot = self.node.snapshot(clock::now());
        let mine = snapshot.boss.filter(|(boss, _)| *boss == snapshot.me);
        let (Phase::Boss, Some((me, epoch))) = (snapshot.phase, mine) else { return };
        let reason = format!("{peer} is back");
        let boss_transition = transition_id(me.as_str(), epoch.0, "reassert");
        info!(boss_transition, message_id = journal::REASSERT, "{reason}");
        let facts = self.hook_facts(Some(epoch.0), Some(&me), reason);
        self.send_to_executor(ToExecutor::Reassert { epoch: epoch.0, facts });
    }
}
