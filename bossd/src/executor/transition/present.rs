//! Keeps the facts for hooks and tasks up to date between two transitions. The elector sends all facts
//! with a promote, demote or follow, but other events can come days later.

use election::{Epoch, Kind};

use super::Transitions;
use crate::ipc::HookFacts;

impl Transitions {
    /// Stores which boss the elector follows now.
    pub(in crate::executor) fn set_followed(&mut self, boss: Option<String>) {
        self.followed = boss;
    }

    /// Stores the kind of this node in the cluster.
    pub(in crate::executor) fn set_kind(&mut self, kind: Kind) {
        self.kind = Some(kind);
    }

    /// Returns whether another node has become boss since these facts.
    pub(super) fn is_outdated(&self, facts: &HookFacts) -> bool {
        let (then, now) = (&facts.current, &self.facts.current);
        then.is_some() && now.is_some() && then != now && facts.epoch < self.facts.epoch
    }

    /// Replaces the names of the members and the address of the boss, also for the calls that wait.
    pub(super) fn update_members(&mut self, newer: &HookFacts) {
        let waiting = self.follow.iter_mut().chain(self.missed.facts());
        for facts in waiting.chain([&mut self.facts]) {
            facts.update_members(newer);
        }
        self.share_members(newer);
    }

    /// Returns the facts without a boss if they name this node.
    pub(super) fn not_as_boss(&self, facts: HookFacts) -> HookFacts {
        if self.names_me(&facts) { without_boss(facts) } else { facts }
    }

    /// Returns the facts for an event that is no transition. They name no boss that is gone.
    pub(super) fn present_facts(&self, acting: Option<Epoch>, reason: String) -> HookFacts {
        let facts = HookFacts { reason, previous: None, ..self.facts.clone() };
        let is_gone =
            if self.names_me(&facts) { acting.is_none() } else { facts.current != self.followed };
        if is_gone { without_boss(facts) } else { facts }
    }

    fn names_me(&self, facts: &HookFacts) -> bool {
        facts.current.as_deref() == Some(self.config.node.name.as_str())
    }
}

fn without_boss(facts: HookFacts) -> HookFacts {
    HookFacts { current: None, current_address: None, ..facts }
}
