//! Keeps the facts for hooks and tasks up to date between two transitions. The elector sends all facts
//! with a promote, demote or follow, but other events can come days later.

use election::Epoch;

use super::Transitions;
use crate::ipc::HookFacts;

impl Transitions {
    /// Stores whether the elector follows a boss now.
    pub(in crate::executor) fn set_follows(&mut self, follows: bool) {
        self.follows_nobody = !follows;
    }

    /// Replaces the names of the members, also for the calls that wait.
    pub(super) fn set_names(&mut self, names: &[String]) {
        let waiting = self.follow.iter_mut().chain(self.missed.facts());
        for facts in waiting.chain([&mut self.facts]) {
            facts.members = names.to_vec();
        }
        self.share_names(names);
    }

    /// Returns the facts for an event that is no transition. They name no boss that is gone.
    pub(super) fn present_facts(&self, acting: Option<Epoch>, reason: String) -> HookFacts {
        let facts = HookFacts { reason, previous: None, ..self.facts.clone() };
        let names_me = facts.current.as_deref() == Some(self.config.node.name.as_str());
        let is_gone = if names_me { acting.is_none() } else { self.follows_nobody };
        if is_gone { HookFacts { current: None, current_address: None, ..facts } } else { facts }
    }
}
