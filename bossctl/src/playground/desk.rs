//! Holds the selected node and performs the actions of the keys. Both interactive views use it, and
//! present the results themselves.

use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread;

use control::client::{Client, ClientError, PATIENCE};
use control::interface::{Done, Drain, Resign, Switchover, Undrain};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use super::PlaygroundError;
use super::cluster::Cluster;
use super::keys::{self, Action, Now};

pub(super) struct NodeControls<'a> {
    pub(super) cluster: &'a mut Cluster,
    chosen: usize,
    /// The nodes that are to be started again once all their old processes have ended.
    restarts: Vec<bool>,
    answers: Receiver<String>,
    ask: Sender<String>,
}

impl<'a> NodeControls<'a> {
    pub(super) fn new(cluster: &'a mut Cluster) -> Self {
        let (ask, answers) = channel();
        let restarts = vec![false; cluster.size()];
        Self { cluster, chosen: 0, restarts, answers, ask }
    }

    /// Returns the index of the selected node.
    pub(super) fn chosen(&self) -> usize {
        self.chosen
    }

    pub(super) fn chosen_name(&self) -> String {
        self.cluster.node(self.chosen).name.clone()
    }

    /// Selects the node with this index, if it exists.
    pub(super) fn choose(&mut self, index: usize) {
        if index < self.cluster.size() {
            self.chosen = index;
        }
    }

    /// Selects the next node. After the last node comes the first.
    pub(super) fn choose_next(&mut self) {
        self.chosen = (self.chosen + 1) % self.cluster.size();
    }

    /// Selects the previous node. Before the first node comes the last.
    pub(super) fn choose_previous(&mut self) {
        self.chosen = (self.chosen + self.cluster.size() - 1) % self.cluster.size();
    }

    /// Returns the answers since the last call.
    pub(super) fn answers(&self) -> Vec<String> {
        self.answers.try_iter().collect()
    }

    /// Performs an action, and returns the equivalent action for a real cluster.
    pub(super) fn act(&mut self, action: Action) -> String {
        let index = self.chosen;
        let name = self.chosen_name();
        let now = self.now(action, &name);
        match action {
            Action::Kill => self.cluster.kill_host(index),
            Action::KillElector => {
                let elector = self.cluster.node(index).elector();
                self.kill_one(elector.filter(|_| now.running && !now.frozen), "elector");
            }
            Action::KillExecutor => {
                let executor = self.cluster.node(index).executor();
                self.kill_one(executor.filter(|_| now.running), "executor");
            }
            Action::Freeze if now.frozen => {
                self.cluster.node_mut(index).set_frozen(false);
                // The main process of a frozen boss is killed, and systemd would start it again.
                self.restarts[index] |= !now.running;
            }
            Action::Freeze if now.running => self.cluster.node_mut(index).set_frozen(true),
            Action::Freeze => self.answer(format!("{name} is not running")),
            Action::Stop => self.stop(index, now),
            Action::Partition => self.cluster.set_isolated(index, !now.isolated),
            Action::Restart => {
                self.stop(index, now);
                self.restarts[index] = true;
            }
            Action::Resign => self.ask(|client| client.resign(&Resign { force: None })),
            Action::Drain if now.drained => {
                self.ask(|client| client.undrain(&Undrain { node: Some(name) }));
            }
            Action::Drain => {
                let reason = Some("drained in the playground".to_owned());
                self.ask(|client| {
                    client.drain(&Drain { node: Some(name), reason, ..Drain::default() })
                });
            }
            Action::Switchover => self.ask(|client| client.switchover(&Switchover { to: name })),
        }
        keys::real(action, &self.chosen_name(), now)
    }

    /// Starts the stopped nodes that are to be restarted.
    pub(super) fn start_what_was_stopped_for_it(&mut self) -> Result<(), PlaygroundError> {
        for index in 0..self.cluster.size() {
            let node = self.cluster.node_mut(index);
            // After the executor has ended, the elector may still clean up and use the state
            // directory.
            if self.restarts[index] && !node.is_running() && node.processes().is_empty() {
                self.restarts[index] = false;
                self.cluster.start_node(index)?;
            }
        }
        Ok(())
    }

    fn now(&mut self, action: Action, name: &str) -> Now {
        let is_drained = |cluster: &mut Cluster| {
            let statuses = cluster.statuses();
            let mut member = statuses.iter().flatten().filter_map(|status| status.member(name));
            member.any(|member| member.drained.is_some())
        };
        let index = self.chosen;
        Now {
            running: self.cluster.node_mut(index).is_running(),
            frozen: self.cluster.node(index).is_frozen(),
            isolated: self.cluster.is_isolated(index),
            // Only one action needs this, and it costs a request to all nodes.
            drained: action == Action::Drain && is_drained(self.cluster),
        }
    }

    fn stop(&mut self, index: usize, now: Now) {
        self.cluster.node(index).stop();
        if now.frozen {
            // A stopped process does not handle the signal until it resumes.
            self.cluster.node_mut(index).set_frozen(false);
        }
    }

    fn kill_one(&self, pid: Option<Pid>, which: &str) {
        let killed = pid.is_some_and(|pid| kill(pid, Signal::SIGKILL).is_ok());
        if !killed {
            self.answer(format!("the {which} of {} was not found", self.chosen_name()));
        }
    }

    fn answer(&self, text: String) {
        // The receiver belongs to `self`, so sending cannot fail.
        drop(self.ask.send(text));
    }

    /// Sends a request to a node, preferably one that is not isolated. A separate thread waits for
    /// the reply, which can take seconds.
    fn ask<F>(&mut self, what: F)
    where
        F: FnOnce(&mut Client) -> Result<Done, ClientError> + Send + 'static,
    {
        let mut order: Vec<_> = (0..self.cluster.size()).collect();
        order.sort_by_key(|index| self.cluster.is_isolated(*index));
        let found = order.into_iter().find_map(|index| {
            let node = self.cluster.node_mut(index);
            let can = node.is_running() && !node.is_frozen();
            can.then(|| node.client(PATIENCE).ok()).flatten()
        });
        let Some(mut client) = found else {
            self.answer("no running node replies".to_owned());
            return;
        };
        let answers = self.ask.clone();
        thread::spawn(move || {
            let answer = match what(&mut client) {
                Ok(done) => format!("answer: {}", done.text),
                Err(error) => format!("answer: failed: {error}"),
            };
            // The receiver is gone if the playground has ended.
            drop(answers.send(answer));
        });
    }
}
