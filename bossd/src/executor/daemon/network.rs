//! The permit's loop and the network thread: the thread learns how long the permit is valid, and
//! its news go to the health of this server and to the elector.

use election::Moment;

use super::Daemon;
use crate::executor::network::NetworkNews;
use crate::ipc::ToElector;

impl Daemon {
    /// X1: tells the thread when the permit ends. Beyond that, it keeps no address.
    pub(super) fn extend_addresses(&self) {
        if let Some(permit) = self.machine.borrow().permit() {
            self.environment.network.extend(permit.until);
        }
    }

    #[inline(never)]
    pub(super) fn handle_network(&mut self, now: Moment, news: NetworkNews) {
        match news {
            NetworkNews::Addresses(addresses) => {
                self.health.set_addresses(now, &addresses);
                self.virtual_addresses.clone_from(&addresses);
                self.tell(ToElector::Addresses(addresses));
            }
            NetworkNews::Interface { name, state } => {
                self.health.set_interface(now, &name, state);
            }
        }
    }
}
