//! Other addresses of a peer, which discovery has found. If the peer does not answer at its address
//! in the member list, they are tried in turn with it. The checks of a connection do not depend on
//! its address.

use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tracing::debug;

use super::Peers;
use super::setback::Setback;
use super::shared::PeerLayer;
use super::state::PeerState;
use crate::config::ip_version;

#[derive(Debug, Default)]
pub(super) struct Elsewhere(Mutex<OtherAddresses>);

#[derive(Debug, Default)]
struct OtherAddresses {
    found: Vec<SocketAddr>,
    /// The number of attempts since the last connection or the last change of the listed address.
    attempts: usize,
    /// Why the last attempt at the address in the member list failed.
    setback: Option<Setback>,
}

impl Peers {
    /// Sets where else a peer may be. If that is new, the peer is dialled at once.
    pub fn set_found(&self, peer: &str, addresses: Vec<SocketAddr>) {
        let Some(peer) = self.shared.peer(peer) else { return };
        let mut other = peer.state.elsewhere.lock();
        // Name servers return the same addresses in another order each time.
        let is_same = other.found.len() == addresses.len()
            && addresses.iter().all(|address| other.found.contains(address));
        if !is_same {
            other.found = addresses;
            drop(other);
            peer.state.nudged.notify_waiters();
        }
    }
}

impl Elsewhere {
    /// Returns the address for the next attempt, or `None` for the one in the member list. Every
    /// other attempt uses one of the `usable` addresses, if there are any.
    pub(super) fn next(&self, usable: impl Fn(&SocketAddr) -> bool) -> Option<SocketAddr> {
        let mut other = self.lock();
        other.attempts += 1;
        if other.attempts % 2 == 1 {
            return None;
        }
        let usable: Vec<_> = other.found.iter().copied().filter(usable).collect();
        let turn = other.attempts / 2 - 1;
        usable.get(turn % usable.len().max(1)).copied()
    }

    /// Returns whether one of the addresses that were found has this IP address.
    pub(super) fn has_ip(&self, ip: IpAddr) -> bool {
        let same = |known: &SocketAddr| known.ip().to_canonical() == ip.to_canonical();
        self.lock().found.iter().any(same)
    }

    /// Makes the next attempt use the address in the member list.
    pub(super) fn begin_again(&self) {
        self.lock().attempts = 0;
    }

    /// Returns the setback to report for a failed attempt. For a found address, that is the one of
    /// the address in the member list, because another server may have the found one.
    pub(super) fn explain(&self, found: Option<SocketAddr>, setback: Setback) -> Setback {
        let mut other = self.lock();
        let Some(found) = found else {
            other.setback = Some(setback.clone());
            return setback;
        };
        debug!("at {found}, which discovery has found: {setback:?}");
        other.setback.clone().unwrap_or(setback)
    }

    fn lock(&self) -> MutexGuard<'_, OtherAddresses> {
        // A panic aborts the process, so the data behind this lock is always consistent.
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl PeerLayer {
    /// Returns the address for the next attempt to dial a peer, or `None` for the one in the member
    /// list. An address of this node or of a connected peer is not that of another one.
    pub(super) async fn elsewhere(&self, peer: &PeerState) -> Option<SocketAddr> {
        let has_found = !peer.elsewhere.lock().found.is_empty();
        let here = if has_found { self.own_addresses.get().await } else { Arc::default() };
        let roster = self.roster();
        let is_connected = |address: SocketAddr| {
            roster.peers.values().any(|peer| peer.state.is_connected_at(address))
        };
        let port = self.endpoint.local_addr().map_or(0, |own| own.port());
        let is_own = |address: SocketAddr| {
            port == address.port() && here.iter().any(|own| own.ip == address.ip())
        };
        peer.elsewhere.next(|address| {
            let is_reachable = ip_version::can_send(self.settings.listen, *address);
            is_reachable && !is_connected(*address) && !is_own(*address)
        })
    }

    /// Returns whether discovery has found other addresses of peers.
    pub(super) fn has_found_any(&self) -> bool {
        let roster = self.roster();
        roster.peers.values().any(|peer| !peer.state.elsewhere.lock().found.is_empty())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn address(last: u8) -> SocketAddr {
        SocketAddr::from(([192, 0, 2, last], 26_770))
    }

    fn elsewhere(found: &[u8]) -> Elsewhere {
        let found = found.iter().map(|last| address(*last)).collect();
        Elsewhere(Mutex::new(OtherAddresses { found, ..OtherAddresses::default() }))
    }

    #[test]
    fn the_listed_address_takes_turns_with_each_that_was_found() {
        let elsewhere = elsewhere(&[1, 2, 3]);
        let (one, three) = (Some(address(1)), Some(address(3)));
        let next = |_| elsewhere.next(|it| *it != address(2));
        let attempts: Vec<_> = (0..6).map(next).collect();
        assert_eq!(attempts, [None, one, None, three, None, one]);
        elsewhere.begin_again();
        assert_eq!(elsewhere.next(|_| true), None, "it begins again");
        assert!(elsewhere.has_ip(address(3).ip()) && !elsewhere.has_ip(address(4).ip()));
    }

    #[test]
    fn without_a_usable_address_each_attempt_uses_the_listed_one() {
        let none = elsewhere(&[]);
        assert!((0..4).all(|_| none.next(|_| true).is_none()));
        let unusable = elsewhere(&[1]);
        assert!((0..4).all(|_| unusable.next(|_| false).is_none()));
    }

    #[test]
    fn a_found_address_that_does_not_answer_changes_no_message() {
        let elsewhere = elsewhere(&[1]);
        let listed = Setback::Failed("no answer from beta".to_owned());
        assert_eq!(elsewhere.explain(None, listed.clone()), listed);
        let other = Setback::Refused("its certificate is for another name".to_owned());
        assert_eq!(elsewhere.explain(Some(address(1)), other), listed);
    }
}
