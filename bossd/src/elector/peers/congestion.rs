//! Keeps the congestion window open for heartbeats. With so little traffic the window never grows
//! again, so a few lost packets would leave it at its minimum. One full packet would then hold back the
//! heartbeats until it is acknowledged.

use std::any::Any;
use std::sync::Arc;
use std::time::Instant;

use quinn::congestion::{Controller, ControllerFactory, CubicConfig};
use quinn_proto::RttEstimator;

/// Makes a [`CubicWithFloor`] for each connection.
pub(super) struct WindowFloor;

impl ControllerFactory for WindowFloor {
    fn build(self: Arc<Self>, now: Instant, mtu: u16) -> Box<dyn Controller> {
        Box::new(CubicWithFloor(Arc::new(CubicConfig::default()).build(now, mtu)))
    }
}

/// QUIC's usual control, whose window does not fall below that of a new connection.
struct CubicWithFloor(Box<dyn Controller>);

impl Controller for CubicWithFloor {
    fn window(&self) -> u64 {
        self.0.window().max(self.0.initial_window())
    }

    fn on_ack(&mut self, now: Instant, sent: Instant, bytes: u64, idle: bool, rtt: &RttEstimator) {
        self.0.on_ack(now, sent, bytes, idle, rtt);
    }

    fn on_congestion_event(&mut self, now: Instant, sent: Instant, lasts: bool, lost: u64) {
        self.0.on_congestion_event(now, sent, lasts, lost);
    }

    fn on_mtu_update(&mut self, mtu: u16) {
        self.0.on_mtu_update(mtu);
    }

    fn initial_window(&self) -> u64 {
        self.0.initial_window()
    }

    fn clone_box(&self) -> Box<dyn Controller> {
        Box::new(Self(self.0.clone_box()))
    }

    fn into_any(self: Box<Self>) -> Box<dyn Any> {
        self
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn ten_full_packets_fit_into_the_window_after_an_outage() {
        let begun = Instant::now();
        let mut control = Arc::new(WindowFloor).build(begun, 1_200);
        let later = begun + Duration::from_secs(1);
        control.on_congestion_event(later, later, true, 1_200);
        assert_eq!(control.window(), 12_000);
    }
}
