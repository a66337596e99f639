//! N11: a leader that cannot be boss leaves the record to the other server. It cannot hand over to a
//! server that it does not hear, and that one cannot win while the promise in the record is renewed.

use crate::boss::Phase;
use crate::eligibility::Ineligible;
use crate::id::NodeId;
use crate::leader::Leader;
use crate::moment::{Moment, Span};
use crate::mutant::Mutant;
use crate::node::{Mode, Node};
use crate::ready::Reason;

impl Node {
    /// Stops leading if the other server may be the better boss, and only the record keeps it out.
    pub(crate) fn give_way_if_due(&mut self, now: Moment) {
        let Mode::Leader(leader) = &self.standing else { return };
        let gives_way = self.is_at_rest(leader)
            && self.hard.state.paused.is_none()
            && self.is_out_of_service(now)
            && self.silent_server(leader, now).is_some_and(|other| {
                // A node that has won alone, and has never acted, was the only one to try.
                let was_heard = leader.progress.get(other).is_some_and(|it| it.heard.is_some());
                leader.released || was_heard || self.sabotage.is(Mutant::N11GivesWayAgain)
            })
            && !self.sabotage.is(Mutant::N11KeepsTheRecord);
        if gives_way {
            // N2, N7: the other server sees the last renewal within Q/5, and then waits for Q.
            let enough = self.hard.state.timing.record_promise().times(3).part(2);
            self.campaign.gives_way_until = now.plus(enough);
            self.release_leadership(Reason::GivesWay);
        }
    }

    /// Returns for how much longer this node leaves the election to the other server.
    pub(crate) fn gives_way_for(&self, now: Moment) -> Span {
        let left = self.campaign.gives_way_until.left_until_both(now);
        if left > Span::ZERO && self.is_out_of_service(now) { left } else { Span::ZERO }
    }

    /// Returns whether no effect is active, and the record has all that the next leader needs.
    fn is_at_rest(&self, leader: &Leader) -> bool {
        matches!(self.phase, Phase::Idle | Phase::Waiting)
            && self.executor.is_idle()
            && leader.handover.is_none()
            && leader.hold_off_me.is_none()
            && leader.commands.is_empty()
            && self.is_committed()
    }

    fn is_out_of_service(&self, now: Moment) -> bool {
        self.ineligible(&self.me, now).is_some()
            || self.unhealthy(&self.me, now) == Some(Ineligible::Ill)
    }

    /// Returns the other server of a pair if it could be boss, and has not answered for L.
    fn silent_server(&self, leader: &Leader, now: Moment) -> Option<&NodeId> {
        let state = &self.hard.state;
        state.members.store().filter(|(_, record)| record.kind.votes())?;
        let could_be_boss = |name: &&NodeId| {
            **name != self.me
                && self.ineligible(name, now).is_none()
                && !self.stopped.contains(*name)
        };
        let other = state.members.voting().find(could_be_boss)?;
        let heard = leader.progress.get(other).and_then(|it| it.heard);
        (heard.unwrap_or(leader.elected_at).elapsed(now) >= state.timing.lease).then_some(other)
    }
}
