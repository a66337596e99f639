//! Commands of an operator that hold while the boss is lost: a pause, the drain of every node, and
//! another timing.

use std::fs;

use harness::{Acting, Edge, Line, boot_ns};

use super::Storm;

impl Storm {
    /// Gives such a command, takes the power from the boss, and takes the command back.
    pub(super) fn settings(&mut self, boss: &Acting) {
        let from_ns = boot_ns();
        match self.random.below(3) {
            0 => self.paused(boss),
            1 => self.all_drained(boss),
            _ => self.other_timing(boss),
        }
        // For some of this time, a command kept the cluster without a boss.
        self.without_majority(from_ns);
    }

    fn paused(&mut self, boss: &Acting) {
        let is_paused = self.change(&["pause"], &[]);
        let since_ns = boot_ns();
        self.without_power(boss.index);
        if is_paused {
            self.nobody_promoted(since_ns, "paused");
        }
        // A refused command may have been carried out.
        self.insist(&["resume"]);
    }

    fn all_drained(&mut self, boss: &Acting) {
        // The boss last, so that it has no successor.
        let hosts: Vec<_> = self.others(boss.index).into_iter().chain([boss.index]).collect();
        let names: Vec<_> = hosts.iter().map(|host| self.site.node(*host).name.clone()).collect();
        let mut are_drained = true;
        for name in &names {
            are_drained &= self.change(&["drain", "--force", name], &[]);
        }
        let since_ns = boot_ns();
        self.without_power(boss.index);
        if are_drained {
            self.nobody_promoted(since_ns, "drained");
        }
        for name in &names {
            self.insist(&["undrain", name]);
        }
    }

    /// Shortens the lease. A longer one would delay all later restarts, because a voter waits for the
    /// longest promise that it ever made (S1).
    fn other_timing(&mut self, boss: &Acting) {
        let usual = self.site.node(boss.index).config();
        let text = fs::read_to_string(&usual).expect("our own file");
        let (line, lease) = (self.profile.line(), self.profile.shorter_lease());
        let other = text.replace(&line, &format!("{line}\nlease = \"{lease}\""));
        assert_ne!(text, other, "the plan has another profile");
        let file = self.site.dir().join("other.toml");
        fs::write(&file, other).expect("our own directory");
        self.change(&["apply", "--yes", &file.display().to_string()], &[]);
        self.without_power(boss.index);
        self.insist(&["apply", "--yes", &usual.display().to_string()]);
    }

    /// Takes the power from a host for longer than the others need for another boss.
    pub(super) fn without_power(&mut self, host: usize) {
        self.power_off(host);
        let off = self.random.between(1_000, 2_500);
        self.pass(off);
        self.power_on(host);
    }

    fn nobody_promoted(&mut self, since_ns: u64, cluster: &str) {
        let is_promote = |line: &Line| {
            line.event == "promote" && line.edge == Edge::Start && line.at_ns > since_ns
        };
        if self.site.lines().iter().any(is_promote) {
            self.fail(format!("a node was promoted although the cluster was {cluster}"));
        }
    }
}
