//! What the thread reports: the state of each virtual address and of each interface that this
//! server needs, with what is wrong and the remedy.

use std::collections::{BTreeMap, BTreeSet};

use control::model::VirtualAddress;
use election::Moment;

use super::{Holder, spot_of};
use crate::executor::network::boss_address::BossAddress;
use crate::executor::network::message::{FoundAddress, Interface};
use crate::executor::network::{NetworkNews, Placed};

/// What is wrong with an interface, if anything is.
pub(super) type InterfaceState = Result<(), String>;

impl Holder {
    /// Returns what has changed since the last call.
    pub(in super::super) fn news(&mut self, now: Moment) -> Vec<NetworkNews> {
        if self.interfaces.is_empty() && self.unlisted.is_none() {
            return Vec::new();
        }
        if self.lacks_interface() {
            self.find_places();
        }
        for one in &mut self.addresses {
            one.forget_conflict(now);
        }
        let mut news = Vec::new();
        let addresses: Vec<_> = self.addresses.iter().map(|one| self.status_of(one, now)).collect();
        let is_new = addresses != self.told_addresses;
        if is_new {
            self.told_addresses.clone_from(&addresses);
            news.push(NetworkNews::Addresses(addresses));
        }
        let states = self.needed().into_iter().map(|name| {
            let state = self.state_of(&name);
            (name, state)
        });
        let states: BTreeMap<String, InterfaceState> = states.collect();
        for (name, state) in &states {
            // The list of addresses does not say why there is no interface for one of them.
            let is_told = self.told_interfaces.get(name) == Some(state);
            if !is_told || is_new && name.is_empty() {
                news.push(NetworkNews::Interface { name: name.clone(), state: state.clone() });
            }
        }
        self.told_interfaces = states;
        news
    }

    /// Returns the names of the interfaces without which this server cannot be boss.
    fn needed(&self) -> BTreeSet<String> {
        let places = self.addresses.iter().map(|one| one.place.clone().unwrap_or_default());
        self.checked.iter().cloned().chain(places).collect()
    }

    /// Returns what is wrong with an interface. An empty name stands for one that was not found.
    pub(in super::super) fn state_of(&self, name: &str) -> InterfaceState {
        if let Some(errno) = self.unlisted {
            return Err(format!("the kernel does not list the interfaces: {}", errno.desc()));
        }
        match self.interface(name) {
            None if name.is_empty() => Err(self.no_usual_interface()),
            None => Err(format!("there is no interface {name}; see `ip link`")),
            Some(Interface { is_up: false, .. }) => {
                Err(format!("{name} is switched off; see `ip link set {name} up`"))
            }
            Some(Interface { has_link: false, .. }) => {
                Err(format!("{name} has no link; check its cable and the switch"))
            }
            Some(_) => Ok(()),
        }
    }

    /// Returns what keeps this server from having its virtual addresses. A running bossd has set
    /// the `recorded` ones.
    pub(in super::super) fn problems(&self, now: Moment, recorded: &[Placed]) -> Vec<String> {
        let places = self.addresses.iter().map(|one| one.place.clone().unwrap_or_default());
        let missing = places.filter(|name| self.interface(name).is_none());
        let missing: BTreeSet<_> = missing.filter_map(|name| self.state_of(&name).err()).collect();
        let missing = missing.into_iter().map(|why| format!("[[address]]: {why}"));
        let is_known =
            |one: &BossAddress| recorded.iter().any(|place| place.address == one.address);
        let others = self.addresses.iter().filter(|one| !is_known(one));
        let others = others.filter_map(|one| {
            let why = self.set_by_others(one, now)?;
            Some(format!("[[address]] {}: {why}", one.address.ip))
        });
        missing.chain(others).collect()
    }

    fn no_usual_interface(&self) -> String {
        let own = self.own.last().map(|own| format!("no interface has {own}, and "));
        format!(
            "{}there is no default route: set `interface` in [[address]]",
            own.unwrap_or_default()
        )
    }

    /// Returns why an address cannot be set.
    pub(super) fn no_place(&self, one: &BossAddress) -> String {
        let name = one.place.as_deref().unwrap_or_default();
        let why = self.state_of(name).err();
        let why = why.unwrap_or_else(|| "its interface is another one now".to_owned());
        format!("cannot set {}: {why}", one.address)
    }

    fn status_of(&self, one: &BossAddress, now: Moment) -> VirtualAddress {
        let is_it = |found: &FoundAddress| {
            let is_ours = found.address == one.address && self.ours.contains_key(&spot_of(found));
            is_ours || self.is_at(found, one.address.ip, one.place.as_deref())
        };
        VirtualAddress {
            address: one.address.to_string(),
            interface: one.place.clone().unwrap_or_default(),
            is_set: self.found.iter().any(is_it),
            restored: one.restored,
            conflict: one.conflict.as_ref().map(|conflict| conflict.mac.to_string()),
            trouble: self.trouble_of(one, now),
        }
    }

    /// Returns the worst that is wrong with an address, with the remedy.
    fn trouble_of(&self, one: &BossAddress, now: Moment) -> Option<String> {
        let name = one.place.as_deref().unwrap_or_default();
        let stays = self.ours.iter().find_map(|(spot, failed)| {
            let is_meant = spot.address == one.address && !self.is_wanted(spot, now);
            failed.as_ref().filter(|_| is_meant).map(|failed| failed.why.clone())
        });
        let refused = || one.refusal.as_ref().map(|refusal| refusal.why.clone());
        let fights = || {
            let text = "another program removes it again and again, so it is restored only once \
                        a second: find that program, and let it keep the address";
            one.pace.is_slow(now).then(|| text.to_owned())
        };
        // "static" keeps no deprecated IPv6 address.
        let removed = || {
            one.is_removed_again(now).then(|| {
                format!(
                    "another program has removed it: if that is systemd-networkd, set \
                     KeepConfiguration=yes in the .network file of {name}"
                )
            })
        };
        let deaf = || self.deaf.clone().filter(|_| one.rounds.is_some());
        stays
            .or_else(refused)
            .or_else(fights)
            .or_else(removed)
            .or_else(|| self.set_by_others(one, now))
            .or_else(deaf)
    }

    /// Returns a text about an address that is set although this node is not boss, and that bossd
    /// has not set.
    fn set_by_others(&self, one: &BossAddress, now: Moment) -> Option<String> {
        let is_other = |found: &&FoundAddress| {
            let is_known = found.is_ours || self.ours.contains_key(&spot_of(found));
            self.is_at(found, one.address.ip, one.place.as_deref()) && !is_known
        };
        let found = self.found.iter().find(is_other).filter(|_| !self.acts(now))?;
        let (address, name) = (found.address, self.name_of(found.interface));
        Some(format!(
            "another program has set it on {name}, although this server is not boss: if it is the own \
             address of this server, use another one in [[address]]; else remove it (`ip address del \
             {address} dev {name}`), and change the configuration of that program"
        ))
    }
}
