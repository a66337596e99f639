//! Keeps all code in memory while this node leads or has something to give up. The executor does the
//! same, but its lock ends if it is killed.

use election::{Moment, Phase, Standing};

use crate::elector::driver::Driver;

impl Driver {
    pub(super) fn keep_program_in_memory(&mut self, now: Moment) {
        // A leader begins to read the program while it waits for the fence window.
        let is_busy = self.node.standing() == Standing::Leader || self.node.phase() != Phase::Idle;
        let has_role = self.role.is_some_and(|(_, until)| !until.over_when_either(now));
        self.whole_program.set_needed(now, is_busy || has_role);
    }
}
