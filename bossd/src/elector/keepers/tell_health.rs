//! Tells the other members about this node's health, so that each member shows the same status: at
//! each connection and after each change. At each connection, it also sends what lost members last
//! reported, and the times at which this node saw bosses act. Certificates have their own message,
//! which the first release knows.

use election::{Moment, Span};

use crate::elector::driver::Driver;
use crate::elector::peers::Frame;
use crate::elector::peers::health::Health;
use crate::elector::peers::wire::kind;
use crate::state::extensions::to_bytes;

/// The shortest time between two messages, in case a text changes all the time.
const BETWEEN_TWO: Span = Span::from_millis(500);

impl Driver {
    /// Sends the health to all peers if it has changed. The control thread has composed it
    /// ([`crate::elector::view::reports`]).
    pub(crate) fn send_new_health(&mut self, now: Moment) {
        let health = &mut self.reports.health;
        let is_new = health.has_changed().unwrap_or(false);
        if !is_new || !self.health_sent.plus(BETWEEN_TWO).over_when_either(now) {
            return;
        }
        let Some(health) = health.borrow_and_update().clone() else { return };
        self.send_health_to_all(now, &health);
    }

    /// Withdraws the UNSAFE alarms at once, when nothing of this node is active and it is about to end.
    /// The others would keep them until it returns.
    pub(crate) fn withdraw_alarms(&mut self, now: Moment) {
        self.background.alarm = None;
        let Some(mut health) = self.reports.health.borrow_and_update().clone() else { return };
        health.alarms.retain(|alarm| !alarm.is_unsafe);
        self.send_health_to_all(now, &health);
    }

    fn send_health_to_all(&mut self, now: Moment, health: &Health) {
        self.health_sent = now;
        let frame = Frame::new(kind::HEALTH, health.to_body(Vec::new()));
        for (name, _) in self.node.state().members.iter() {
            // If the peer is not connected, it gets this when it connects.
            drop(self.peers.send(name.as_str(), &frame));
        }
    }

    /// Passes on the alarms of a member that was just lost. A peer that has restarted since the member's
    /// last report has connected too early to learn them.
    pub(crate) fn send_last_alarms(&self, member: &str) {
        let Some(health) = &*self.reports.health.borrow() else { return };
        let mut lost = self.background.lost_members(self.background.me().as_str());
        lost.retain(|lost| lost.member == member && !lost.alarms.is_empty());
        if lost.is_empty() {
            return;
        }
        let frame = Frame::new(kind::HEALTH, health.to_body(lost));
        let members = self.node.state().members.iter().map(|(name, _)| name.as_str());
        for peer in members.filter(|peer| *peer != member) {
            drop(self.peers.send(peer, &frame));
        }
    }

    /// Sends the health to a peer that has just connected.
    pub(crate) fn send_health(&self, peer: &str) {
        // Without a report yet, the peer gets the first one as a change.
        if let Some(health) = &*self.reports.health.borrow() {
            let body = health.to_body(self.background.lost_members(peer));
            drop(self.peers.send(peer, &Frame::new(kind::HEALTH, body)));
        }
        let sights = to_bytes(&self.background.sights());
        drop(self.peers.send(peer, &Frame::new(kind::SIGHTS, sights)));
    }
}
