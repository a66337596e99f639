//! Whether this node could be promoted, judged by its own hooks, executor and host.

use election::Timing;

use super::Background;

/// Whether the executor stands still.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ExecutorLife {
    Answers,
    Silent,
    /// It is silent, and its effects may be active.
    SilentAndActing,
}

impl Background {
    /// Sets whether the hooks can run. Returns whether the node is ready.
    pub fn set_hooks(&mut self, ready: Result<(), String>) -> Result<(), String> {
        self.hooks.ready = ready;
        self.readiness()
    }

    /// Sets the timing of the cluster. Returns whether the node is ready, if that has changed.
    pub fn set_timing(&mut self, timing: &Timing) -> Option<Result<(), String>> {
        self.timing = *timing;
        let before = self.readiness();
        self.room = self.config.hooks.check_room(timing.fence);
        Some(self.readiness()).filter(|ready| *ready != before)
    }

    /// Sets whether the host is about to sleep. Returns whether the node is ready, if that has
    /// changed.
    pub fn set_asleep(&mut self, asleep: bool) -> Option<Result<(), String>> {
        let before = self.readiness();
        let why = || Err("this host sleeps: until it wakes it cannot become boss".to_owned());
        self.awake = if asleep { why() } else { Ok(()) };
        Some(self.readiness()).filter(|ready| *ready != before)
    }

    /// Sets whether the executor stands still. Returns whether the node is ready, if that is news.
    pub fn set_executor_life(&mut self, life: ExecutorLife) -> Option<Result<(), String>> {
        let before = std::mem::replace(&mut self.executor_life, life);
        (before != life).then(|| self.readiness())
    }

    /// Returns whether the hooks can run, or why not.
    pub(super) fn runs_hooks(&self) -> Result<(), String> {
        if self.executor_life != ExecutorLife::Answers {
            let why = "the main process of bossd does not respond: see why (ps -l), or kill it \
                       and start bossd again";
            return Err(why.to_owned());
        }
        self.hooks.ready.clone()
    }

    /// Returns whether this node could be promoted, judged by its own hooks and host.
    pub(super) fn readiness(&self) -> Result<(), String> {
        self.runs_hooks().and(self.room.clone()).and(self.awake.clone())
    }
}
