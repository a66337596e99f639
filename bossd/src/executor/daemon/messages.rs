//! Handles the messages from the elector: permits and orders for the permit machine, facts for hooks,
//! and requests for work that needs privileges or programs.

use election::{Epoch, Kind, Moment};

use super::Daemon;
use crate::executor::runner::Runner;
use crate::executor::state_json::ReportedBoss;
use crate::ipc::ToExecutor;
use crate::{journal, logging, systemd};

impl Daemon {
    pub(super) fn handle_message(&mut self, now: Moment, message: ToExecutor) {
        self.elector_watch.heard(now);
        match message {
            ToExecutor::Promote { permit, facts } => {
                self.transitions.learn_promote(facts);
                self.machine.borrow_mut().handle_permit(now, permit.into());
            }
            ToExecutor::OwnKind(kind) => {
                self.readiness.set_kind(kind);
                self.transitions.set_kind(kind);
                let is_voter = kind == Kind::Voter;
                if let Some(stand_in) = self.environment.stand_in.as_ref().filter(|_| is_voter) {
                    drop(stand_in.start_once());
                }
            }
            ToExecutor::Extend { epoch, until } => {
                self.machine.borrow_mut().handle_extend(now, Epoch(epoch), until.into());
                self.extend_addresses();
            }
            ToExecutor::Demote { epoch, facts } => {
                self.transitions.learn(facts);
                self.machine.borrow_mut().handle_demote(now, Epoch(epoch));
            }
            ToExecutor::Revoke { epoch, facts } => {
                self.transitions.learn(facts);
                self.machine.borrow_mut().handle_revoke(now, Epoch(epoch));
            }
            ToExecutor::Follow { facts } => self.transitions.follow(facts),
            ToExecutor::Reassert { epoch, facts } => {
                self.environment.network.announce();
                self.transitions.reassert(Epoch(epoch), facts);
            }
            ToExecutor::Members { facts, members } => {
                self.transitions.set_members(facts, members);
            }
            ToExecutor::Message(message) => self.transitions.hear(message),
            ToExecutor::StateOpened(directory) => self.last_directory = Some(directory),
            ToExecutor::Serving => {
                self.serving = true;
                self.reloads.elector_serves();
                systemd::ready();
            }
            ToExecutor::Status(text) => systemd::status(&text),
            ToExecutor::Known { boss, until } => {
                self.transitions.set_followed(boss.as_ref().map(|(name, ..)| name.clone()));
                self.known = boss.map(|(name, address, epoch)| ReportedBoss {
                    name,
                    address,
                    epoch,
                    until: until.into(),
                });
            }
            ToExecutor::MaySleep => self.sleep.handed_over(),
            ToExecutor::Fence(order) => {
                let units = matches!(*self.environment.runner, Runner::Systemd(_));
                self.fences.start(&self.environment.config, order, units);
            }
            ToExecutor::LookUp { ask, question } => self.look_ups.start(ask, question),
            ToExecutor::Reload { ask } => self.reloads.ask(Some(ask)),
            ToExecutor::Token { ask, order } => {
                if let (Some(elector), Some(serving)) = (&self.elector, &self.environment.serving) {
                    let authorities = serving.tls.ca.pem.clone();
                    self.tokens.order(ask, order, authorities, &elector.to);
                }
            }
            ToExecutor::Taken(taken) => self.handle_taken(taken),
            ToExecutor::Renewal(order) => self.handle_renewal(now, order),
            ToExecutor::Task { ask, change } => self.change_task(ask, change),
            ToExecutor::Role(order) => self.handle_role(now, order),
            ToExecutor::CopySettings(text) => self.settings_copy.keep(now, text),
            ToExecutor::Store { ask, call } => self.call_store(ask, call),
            // The channel closes next, as expected.
            ToExecutor::Left => {}
            ToExecutor::CannotStart(why) => {
                logging::error_of_unit(journal::START_FAILED, &why);
            }
        }
    }
}
