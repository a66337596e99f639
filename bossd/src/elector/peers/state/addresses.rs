//! The addresses of one peer, whether it answers there, and the address of this host that it is
//! dialled from.

use std::net::{IpAddr, SocketAddr};

use super::PeerState;

impl PeerState {
    pub(in crate::elector::peers) fn set_resolved(&self, addresses: Vec<SocketAddr>) {
        self.lock().resolved = addresses;
    }

    /// Returns the address of this host that was first `found` for the peer. It is searched again
    /// only after this host has lost that address, because hooks may add others later.
    pub(in crate::elector::peers) fn first_source(
        &self,
        is_here: impl Fn(&IpAddr) -> bool,
        found: impl FnOnce() -> Option<IpAddr>,
    ) -> Option<IpAddr> {
        let mut state = self.lock();
        state.first_source = state.first_source.filter(is_here).or_else(found);
        state.first_source
    }

    /// Sets the address that replaces the first one if the next attempt is answered.
    pub(in crate::elector::peers) fn try_source(&self, next: Option<IpAddr>) {
        self.lock().next_source = next;
    }

    /// Records whether an attempt to dial was answered.
    pub(in crate::elector::peers) fn note_answer(&self, is_there: bool) {
        let mut state = self.lock();
        state.first_source = state.next_source.take().filter(|_| is_there).or(state.first_source);
        state.unanswered = if is_there { 0 } else { state.unanswered.saturating_add(1) };
    }

    /// Returns the number of attempts in a row that got no answer.
    pub(in crate::elector::peers) fn unanswered(&self) -> u32 {
        self.lock().unanswered
    }

    pub(in crate::elector::peers) fn is_connected(&self) -> bool {
        self.lock().in_use.is_some()
    }

    /// Returns whether the connection in use leads to this address.
    pub(in crate::elector::peers) fn is_connected_at(&self, address: SocketAddr) -> bool {
        self.lock().in_use.as_ref().is_some_and(|in_use| {
            let remote = in_use.connection.remote_address();
            remote.port() == address.port()
                && remote.ip().to_canonical() == address.ip().to_canonical()
        })
    }

    pub(in crate::elector::peers) fn has_ip(&self, ip: IpAddr) -> bool {
        self.lock().resolved.iter().any(|known| known.ip().to_canonical() == ip.to_canonical())
    }

    pub(in crate::elector::peers) fn has_address(&self, address: SocketAddr) -> bool {
        let same = |known: &SocketAddr| {
            known.port() == address.port()
                && known.ip().to_canonical() == address.ip().to_canonical()
        };
        self.lock().resolved.iter().any(same)
    }
}
