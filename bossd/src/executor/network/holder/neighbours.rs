//! What neighbours are told and asked, and what they answer.

use std::net::IpAddr;

use election::Moment;

use super::Holder;
use crate::executor::network::boss_address::{BossAddress, Rounds};
use crate::executor::network::frame::Mac;
use crate::executor::network::neighbours::Claim;

/// A frame that the thread has to send.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(in super::super) struct NeighbourFrame {
    /// The number and the name of the interface.
    pub(in super::super) interface: (u32, String),
    /// The hardware address of the interface.
    pub(in super::super) mac: Mac,
    pub(in super::super) ip: IpAddr,
    /// Ask which other host has the address, instead of telling that this host has it.
    pub(in super::super) asks: bool,
}

impl Holder {
    /// Tells the neighbours again which of these addresses are set.
    pub(super) fn announce(&mut self, now: Moment, is_meant: impl Fn(&BossAddress) -> bool) {
        for one in &mut self.addresses {
            if one.rounds.is_some() && is_meant(one) {
                one.rounds = Some(Rounds::new(now));
            }
        }
    }

    /// Returns the frames that are due.
    pub(in super::super) fn frames(&mut self, now: Moment) -> Vec<NeighbourFrame> {
        let acts = self.acts(now);
        let link_of = |one: &BossAddress| {
            let interface = self.interface_of(one)?;
            Some(((interface.number, interface.name.clone()), interface.mac?))
        };
        let links: Vec<_> = self.addresses.iter().map(link_of).collect();
        let mut frames = Vec::new();
        for (one, link) in self.addresses.iter_mut().zip(links) {
            let rounds = one.rounds.as_mut().filter(|_| acts);
            let (is_told, is_regular) = match rounds {
                Some(rounds) => (rounds.take(now), rounds.is_regular()),
                None => (false, false),
            };
            let is_asked = std::mem::take(&mut one.asks) || is_told && is_regular;
            // The frames are those of Ethernet.
            let Some((interface, mac)) = link else { continue };
            let ip = one.address.ip;
            let wanted = [(is_told, false), (is_asked, true)];
            for (_, asks) in wanted.into_iter().filter(|(is_due, _)| *is_due) {
                frames.push(NeighbourFrame { interface: interface.clone(), mac, ip, asks });
            }
        }
        frames
    }

    /// Returns the addresses for which other hosts must not answer.
    pub(in super::super) fn heard(&self) -> Vec<IpAddr> {
        self.addresses.iter().map(|one| one.address.ip).collect()
    }

    /// Handles a neighbour that says that it has an address.
    pub(in super::super) fn handle_claim(&mut self, now: Moment, claim: &Claim) {
        let Claim { interface, ip, mac } = *claim;
        let is_own = self.interfaces.values().any(|interface| interface.mac == Some(mac));
        // While another node is boss, it is right to answer.
        if is_own || self.reign.is_none() && !self.is_asking {
            return;
        }
        let is_meant = |one: &BossAddress| {
            let own = self.interface_of(one).map(|interface| interface.number);
            one.address.ip == ip && (interface.is_none() || interface == own)
        };
        if let Some(at) = self.addresses.iter().position(is_meant) {
            self.addresses[at].claimed(now, mac);
        }
    }

    /// Sets why neighbours can neither be told nor heard; `None` if they can.
    pub(in super::super) fn set_deaf(&mut self, why: Option<String>) {
        self.deaf = why;
    }
}
