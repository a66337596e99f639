//! Holds the selected node and performs the actions of the keys. Both interactive views use it, and
//! present the results themselves. It also starts a daemon again that was killed without a key.

use std::os::unix::process::ExitStatusExt;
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
    wanted: Vec<Wanted>,
    answers: Receiver<String>,
    ask: Sender<String>,
}

/// What the keys have asked of a node.
#[derive(Clone, Copy, Debug)]
enum Wanted {
    /// It runs. If SIGKILL ends its main process, it is started again, as systemd would do.
    Running,
    /// A key has ended it.
    Ended,
    /// It is started again once all its old processes have ended.
    Restarted,
}

impl<'a> NodeControls<'a> {
    pub(super) fn new(cluster: &'a mut Cluster) -> Self {
        let (ask, answers) = channel();
        let wanted = vec![Wanted::Running; cluster.size()];
        Self { cluster, chosen: 0, wanted, answers, ask }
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
            Action::Kill | Action::Stop => self.wanted[index] = Wanted::Ended,
            Action::KillExecutor if now.running => self.wanted[index] = Wanted::Ended,
            Action::Restart => self.wanted[index] = Wanted::Restarted,
            _ => {}
        }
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
            Action::Freeze if now.frozen => self.cluster.node_mut(index).set_frozen(false),
            Action::Freeze if now.running => self.cluster.node_mut(index).set_frozen(true),
            Action::Freeze => self.answer(format!("{name} is not running")),
            Action::Stop | Action::Restart => self.stop(index, now),
            Action::Partition => self.cluster.set_isolated(index, !now.isolated),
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

    /// Starts the nodes that have ended and should run.
    pub(super) fn start_again(&mut self) -> Result<(), PlaygroundError> {
        for index in 0..self.cluster.size() {
            let node = self.cluster.node_mut(index);
            // The timer of a frozen boss kills it too. It stays away until a key resumes it.
            let Some(ended) = node.ended().filter(|_| !node.is_frozen()) else { continue };
            let was_killed = match self.wanted[index] {
                Wanted::Running if ended.signal() == Some(Signal::SIGKILL as i32) => true,
                Wanted::Restarted => false,
                Wanted::Running | Wanted::Ended => continue,
            };
            // After the executor has ended, the elector may still clean up and use the state
            // directory.
            if !node.processes().is_empty() {
                continue;
            }
            if was_killed {
                let name = &self.cluster.node(index).name;
                self.answer(format!(
                    "{name} was killed, perhaps by its timer after a freeze; it is started again"
                ));
            }
            self.wanted[index] = Wanted::Running;
            self.cluster.start_node(index)?;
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
