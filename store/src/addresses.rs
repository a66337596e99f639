//! The IP addresses of a store, in the order in which they are tried. One host behind a name can fail
//! while the others work, so an address that still owes an answer comes last.

use std::net::SocketAddr;

#[derive(Default)]
pub(crate) struct Addresses {
    all: Vec<SocketAddr>,
    /// Those without a good answer since they were tried last, with the latest at the end.
    in_doubt: Vec<SocketAddr>,
}

impl Addresses {
    /// Without new addresses the former ones stay: the name server may be what was lost.
    pub(crate) fn set(&mut self, all: Vec<SocketAddr>) {
        if !all.is_empty() {
            self.in_doubt.retain(|address| all.contains(address));
            self.all = alternating(all);
        }
    }

    pub(crate) fn has_other_than(&self, address: SocketAddr) -> bool {
        self.all.iter().any(|it| *it != address)
    }

    pub(crate) fn in_order(&self) -> Vec<SocketAddr> {
        let mut all = self.all.clone();
        all.sort_by_key(|address| self.in_doubt.iter().position(|it| it == address));
        all
    }

    /// Puts an address last. Call this before it is used: a request that is given up reports nothing.
    pub(crate) fn doubt(&mut self, address: SocketAddr) {
        self.trust(address);
        self.in_doubt.push(address);
    }

    pub(crate) fn trust(&mut self, address: SocketAddr) {
        self.in_doubt.retain(|it| *it != address);
    }
}

/// Lets IPv4 and IPv6 take turns, because the way to all addresses of one kind can be broken.
fn alternating(addresses: Vec<SocketAddr>) -> Vec<SocketAddr> {
    let mut counts = [0, 0];
    let place = |address: SocketAddr| {
        let count = &mut counts[usize::from(address.is_ipv6())];
        *count += 1;
        (*count, address)
    };
    let mut places: Vec<_> = addresses.into_iter().map(place).collect();
    places.sort_by_key(|(place, _)| *place);
    places.into_iter().map(|(_, address)| address).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn list(text: &str) -> Vec<SocketAddr> {
        text.split(' ').map(|it| it.parse().unwrap()).collect()
    }

    #[test]
    fn the_two_kinds_of_addresses_take_turns_and_keep_their_order() {
        assert_eq!(
            alternating(list("[::1]:3 [::1]:2 [::1]:1 127.0.0.1:5 127.0.0.1:4")),
            list("[::1]:3 127.0.0.1:5 [::1]:2 127.0.0.1:4 [::1]:1")
        );
    }

    #[test]
    fn an_address_in_doubt_stays_last_until_it_answers_or_the_others_fail() {
        let (mut addresses, all) = (Addresses::default(), list("[::1]:1 [::1]:2 [::1]:3"));
        addresses.set(all.clone());
        addresses.doubt(all[0]);
        addresses.set(all.clone());
        addresses.set(Vec::new());
        assert_eq!(addresses.in_order(), list("[::1]:2 [::1]:3 [::1]:1"));
        addresses.doubt(all[2]);
        addresses.doubt(all[1]);
        assert_eq!(addresses.in_order(), list("[::1]:1 [::1]:3 [::1]:2"));
        addresses.trust(all[1]);
        assert_eq!(addresses.in_order(), list("[::1]:2 [::1]:1 [::1]:3"));
    }
}
