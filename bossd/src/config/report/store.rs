//! The part of the report about a record in a store: which server can take over by it, how fast,
//! and what it costs.

use election::{Kind, Profile};

use super::ReportText;
use crate::config::Config;

impl ReportText {
    /// Adds the section if a member is a store. Nothing is asked of the store.
    pub(super) fn store(&mut self, config: &Config) {
        let state = &config.cluster.state;
        let Some((name, member)) = state.members.store() else { return };
        let (timing, most) = (&state.timing, state.timing.record_promise());
        self.heading("a record in a store");
        self.line("address", &member.address);
        let voters = state.members.iter().filter(|(_, member)| member.kind == Kind::Voter);
        let voters: Vec<_> = voters.map(|(name, _)| name.as_str()).collect();
        if voters.len() > 1 {
            let who =
                format!("{}: the vote in {name} replaces that of the other", voters.join(" or "));
            self.line("can take over", &who);
            let worst = timing.bounds(VOTES).host_loss_worst;
            let when = format!("{worst} after the loss of the other server at worst");
            self.line("how fast", &when);
            self.note(&format!(
                "{most} more if the two could not reach each other before: the boss then had a \
                 promise in {name}, which has to end first."
            ));
            self.note(&format!(
                "Both assume that the store answers within {}. `bossctl explain` uses its last answer.",
                timing.profile.round_trip()
            ));
        }
        self.line("requests", &"a read by each server every 5 minutes, and a few writes an hour");
        self.note("The weekly check by each server adds about 650 writes.");
        self.note(&format!(
            "While one server is lost or cut off, a write every {} s.",
            most.part(3).as_millis().div_ceil(1_000)
        ));
        if timing.profile != Profile::Pair {
            self.note(&format!(
                "The profile {} needs a store that is as fast as the network of the servers. For \
                 any other, use profile = \"pair\": else the loss of one server can interrupt the \
                 boss on the other.",
                timing.profile.name()
            ));
        }
        self.note(
            "The store was not asked. `bossctl store check` tests whether it can be a witness.",
        );
    }
}

/// Two servers and the record.
const VOTES: u32 = 3;
