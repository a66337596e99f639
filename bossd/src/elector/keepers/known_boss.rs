//! Tells the executor which boss this node follows, at each change and as a sign of life, for the
//! programs that ask the executor. The executor knows this node's own state best.

use election::{Address, Epoch, Moment, NodeId, Span};

use crate::elector::driver::{Driver, SIGN_OF_LIFE};
use crate::ipc::ToExecutor;

/// How long the message is valid without another one, in case the daemon was killed or is blocked.
/// A lost or new boss is reported at once.
const LIVES: Span = Span::from_secs(3);

#[derive(Default)]
pub(crate) struct KnownBoss {
    /// The boss as last reported.
    boss: Option<(NodeId, Option<Address>, Epoch)>,
    /// When the boss is reported again.
    again: Moment,
}

impl Driver {
    /// Sends a message to the executor at the end of this iteration, even if nothing has changed.
    pub(crate) fn show_life(&mut self) {
        self.known_boss.again = Moment::default();
    }

    /// Reports the boss if it has changed, or if the last report is old.
    pub(crate) fn send_known_boss(&mut self, now: Moment) {
        let state = self.node.state();
        let boss = self.node.known_boss(now).filter(|(node, _)| node != self.background.me());
        let boss = boss.as_ref().map(|(node, epoch)| {
            let member = state.members.find(node);
            (node, member.map(|member| &member.address), *epoch)
        });
        let known = self.known_boss.boss.as_ref();
        let known = known.map(|(node, address, epoch)| (node, address.as_ref(), *epoch));
        if boss == known && !self.known_boss.again.over_when_either(now) {
            return;
        }
        let report = boss.map(|(node, address, epoch)| {
            (node.to_string(), address.map_or_default(ToString::to_string), epoch.0)
        });
        let until = now.plus(LIVES).into();
        self.executor.send_if_idle(ToExecutor::Known { boss: report, until });
        let boss = boss.map(|(node, address, epoch)| (node.clone(), address.cloned(), epoch));
        self.known_boss = KnownBoss { boss, again: now.plus(SIGN_OF_LIFE) };
    }
}
