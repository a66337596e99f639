//! Tells the other members about this node's certificate: when it ends, its authority, and
//! whether this node can sign others. This happens at each connection, and after each change. The
//! handshake shows the certificate too, but connections outlive a renewal, and the other members
//! would continue to warn about the old certificate.

use crate::elector::driver::Driver;
use crate::elector::peers::Frame;
use crate::elector::peers::wire::{Certificate, kind};

impl Driver {
    /// Sends the report to one peer, or to all.
    pub(crate) fn send_certificate(&self, to: Option<&str>) {
        let Some(facts) = self.background.certificate() else { return };
        let renews = self.background.renews() && !facts.outlasts_authority();
        let details = self.authorities.report(facts, renews);
        let report = Certificate { not_after_s: facts.usable_until(), details: Some(details) };
        let frame = Frame::new(kind::CERTIFICATE, report.to_body());
        if let Some(peer) = to {
            drop(self.peers.send(peer, &frame));
            return;
        }
        for (name, _) in self.node.state().members.iter() {
            // If the peer is not connected, it gets this when it connects.
            drop(self.peers.send(name.as_str(), &frame));
        }
    }
}
