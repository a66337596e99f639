//! What the keepalived scripts were told last. They are called when the state changes, not at each
//! event. The scripts that were told MASTER must still be told its end, even after a reload or if
//! their files have changed. Scripts and pipes that a reload has added hear the state at the next event.

use crate::config::{Config, KeepalivedConfig};
use crate::hooks::directory::{Hook, HookKind};
use crate::hooks::keepalived;
use crate::hooks::plan::HookState;

#[derive(Debug, Default)]
pub(super) struct KeepalivedState {
    /// `None` if not known.
    state: Option<HookState>,
    /// The calls that have told it, with the priority 0.
    told: Vec<Hook>,
    /// The scripts that were told MASTER.
    of_master: Option<KeepalivedConfig>,
    /// The scripts for the end of MASTER, with their copies.
    kept: Vec<Hook>,
    /// What `told` is after the demote that has begun. It may be repeated many times, and the pipes
    /// get their line only once.
    of_demote: Option<Vec<Hook>>,
    /// The last attempt of that demote had no time for a pipe.
    has_missed_pipe: bool,
}

impl KeepalivedState {
    /// Stores the scripts that were kept for the demote.
    pub(super) fn keep(&mut self, kept: Vec<Hook>) {
        self.kept = kept;
    }

    /// Stores what an earlier process has promoted, hooks included. It is read again for each
    /// attempt to demote, and goes on counting its failures, so that a repaired file gets its turn.
    pub(super) fn keep_recorded(&mut self, recorded: &mut [Hook]) {
        for hook in recorded.iter_mut() {
            if let Some(known) = self.kept.iter().find(|known| **known == *hook) {
                hook.kept.clone_from(&known.kept);
            }
        }
        self.kept = recorded.to_vec();
    }

    /// Returns the scripts to call for a change to `state`, without those that know it. A shadow
    /// node calls none.
    pub(super) fn calls(&self, config: &Config, state: HookState, priority: u8) -> Vec<Hook> {
        if config.node.shadow {
            return Vec::new();
        }
        let with_copy = |hook: Hook| {
            let kept = self.kept.iter().find(|kept| kept.script() == hook.script());
            Hook { kept: kept.and_then(|kept| kept.kept.clone()), ..hook }
        };
        let all = self.all(config, state, priority).into_iter().zip(self.all(config, state, 0));
        let is_known = |call: &Hook| self.state == Some(state) && self.told.contains(call);
        all.filter(|(_, call)| !is_known(call)).map(|(hook, _)| with_copy(hook)).collect()
    }

    /// Returns all calls for a state. After a reload under the boss, a reader may have moved to another
    /// pipe, so that one is told the end of MASTER too.
    fn all(&self, config: &Config, state: HookState, priority: u8) -> Vec<Hook> {
        let calls = keepalived::calls(self.scripts(config), state, priority);
        let mut pipes = keepalived::calls(&config.keepalived, state, priority);
        pipes.retain(|pipe| {
            // The reload may have changed no more than the owner.
            let is_same = |call: &Hook| call.path == pipe.path && line(call) == line(pipe);
            line(pipe).is_some() && !calls.iter().any(is_same)
        });
        [pipes, calls].concat()
    }

    /// Returns the scripts to call for a demote, which is recorded when it has succeeded.
    pub(super) fn calls_to_demote(&mut self, config: &Config, priority: u8) -> Vec<Hook> {
        let mut calls = self.calls(config, HookState::Backup, priority);
        if self.of_demote.is_none() {
            self.of_demote = Some(self.all(config, HookState::Backup, 0));
        } else if !std::mem::take(&mut self.has_missed_pipe) {
            calls.retain(Hook::is_program);
        }
        calls
    }

    /// Has the next attempt of the demote write to the pipes again.
    pub(super) fn missed_pipe(&mut self) {
        self.has_missed_pipe = true;
    }

    /// Returns whether a promote of this process has got as far as its calls.
    pub(super) fn was_master(&self) -> bool {
        self.of_master.is_some()
    }

    /// Records that the calls of the last change were cut short.
    pub(super) fn cancelled(&mut self) {
        self.told.clear();
    }

    /// Returns the scripts to call because this node is still boss.
    pub(super) fn calls_to_reassert(&self, config: &Config, priority: u8) -> Vec<Hook> {
        if config.node.shadow {
            return Vec::new();
        }
        keepalived::calls_to_reassert(self.scripts(config), priority)
    }

    fn scripts<'a>(&'a self, config: &'a Config) -> &'a KeepalivedConfig {
        self.of_master.as_ref().unwrap_or(&config.keepalived)
    }

    /// The same as [`Self::calls`], and records that they are being called.
    pub(super) fn change(&mut self, config: &Config, state: HookState, priority: u8) -> Vec<Hook> {
        let calls = self.calls(config, state, priority);
        if !config.node.shadow {
            (self.state, self.told) = (Some(state), self.all(config, state, 0));
            if state == HookState::Master {
                (self.of_master, self.of_demote) = (Some(config.keepalived.clone()), None);
            }
        }
        calls
    }

    /// Records that this node has demoted. Not called after a failed demote, which changes no
    /// state.
    pub(super) fn set_demoted(&mut self) {
        if let Some(told) = self.of_demote.take() {
            *self = Self { state: Some(HookState::Backup), told, ..Self::default() };
        }
    }

    /// Records that nothing of this node is active any more. If an escalation or an operator has ended
    /// the job, the scripts have not heard of it. So the next state is told to them in any case, even if
    /// it is MASTER again.
    pub(super) fn set_at_rest(&mut self) {
        if self.state.is_none_or(|state| state == HookState::Master) {
            *self = Self::default();
        }
    }
}

/// Returns what a call writes to a pipe.
fn line(call: &Hook) -> Option<&str> {
    match &call.kind {
        HookKind::Pipe { line, .. } => Some(line),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::{self, Source, Sources};

    fn with(section: &str) -> Config {
        let text = format!(
            "[cluster]\nname = \"web\"\n[[member]]\nname = \"alpha\"\naddress = \"10.0.0.1:26770\"\n\
             [keepalived]\n{section}"
        );
        let cluster = Source { path: "cluster.toml".into(), text };
        let directory = "/etc/boss".into();
        let sources = Sources { cluster, node: None, directory, own_address: None };
        config::parse(&sources, "alpha").expect("valid")
    }

    #[test]
    fn after_a_reload_under_the_boss_each_pipe_is_told_backup_once() {
        let told_after = |reloaded: &str| {
            let mut state = KeepalivedState::default();
            state.change(&with("notify-fifo = \"/run/a\""), HookState::Master, 100);
            let calls = state.calls_to_demote(&with(reloaded), 100);
            calls.iter().map(|call| call.path.display().to_string()).collect::<Vec<_>>()
        };
        assert_eq!(told_after("notify-fifo = \"/run/b\""), ["/run/b", "/run/a"]);
        assert_eq!(told_after("notify-fifo = \"/run/a\"\nuser = \"nobody\""), ["/run/a"]);
    }
}
