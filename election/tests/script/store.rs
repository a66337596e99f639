//! A record in a store, 50 ms away, as a member: `cluster alpha beta store=tie`, or later `member add tie
//! store`. `store away [HOST]` and `store back [HOST]` cut it off for all or for one, `store slow=600ms` sets
//! the time of a request, `store restore=2` loses the last writes, `store delete` removes the record, and
//! with `store hashes` equal contents have equal tags. `expect store promise=alpha writes<=3` looks at the
//! promise in the record and at the writes since the last `mark`. `run until store written` waits for one.
//! `store reload HOST` is a reload of that host. `expect store usable=alpha unusable=beta` says which hosts
//! count on the vote of the record.

use election::{Address, Kind, Member, MemberChange, NodeId};
use world::SimulatedStore;

use super::Stage;
use super::simulation::World;
use super::words::{number, span, value};

fn address() -> Address {
    Address::Store("s3:https://store.example/boss/web".to_owned())
}

/// The member that is a record in a store.
pub(super) fn member(name: &str, joined: u32) -> (NodeId, Member) {
    (NodeId::new(name), Member::new(address(), Kind::Witness, joined))
}

/// A new member, which gets its vote as soon as it can (M3).
pub(super) fn added(node: NodeId) -> MemberChange {
    let priority = election::DEFAULT_PRIORITY;
    let (address, kind) = (address(), Kind::Witness);
    MemberChange::Add { node, address, priority, kind, at_s: None }
}

/// Another address for the member that is a record. The record of the world stays the same.
pub(super) fn moved(node: NodeId) -> MemberChange {
    let address = Address::Store("s3:https://store.example/boss/other".to_owned());
    MemberChange::SetAddress { node, address }
}

impl Stage {
    pub(super) fn change_store(&mut self, words: &[&str]) -> Result<(), String> {
        let host = match words {
            ["away" | "back" | "reload", name] => Some(self.host(name)?),
            _ => None,
        };
        let cluster = &mut self.world()?.cluster;
        if let (["reload", _], Some(host)) = (words, host) {
            let now = cluster.clock(host);
            let proxy = cluster.hosts[host].elector.as_mut().and_then(|it| it.proxy.as_mut());
            proxy.ok_or("no proxy")?.handle_reload(now);
            return Ok(());
        }
        let hosts = cluster.hosts.len();
        let store = cluster.store.as_mut().ok_or("no store")?;
        match words {
            ["away"] => store.away.extend(0..hosts),
            ["away", _] => store.away.extend(host),
            ["back", ..] => store.away.retain(|away| host.is_some_and(|host| host != *away)),
            ["hashes"] => store.breaks.tags_are_hashes = true,
            ["delete"] => store.delete(),
            [_] if value(words, "slow").is_some() => {
                let time = span(value(words, "slow").unwrap_or_default())?;
                store.way = time.part(2).as_nanos();
            }
            [_] if number(words, "restore").is_some() => {
                let back = number(words, "restore").unwrap_or_default();
                store.restore(usize::try_from(back).map_err(|_| "too many writes")?);
            }
            _ => return Err("unknown arguments".to_owned()),
        }
        Ok(())
    }
}

impl World {
    pub(crate) fn check_store(&self, words: &[&str]) -> Result<(), String> {
        let store = self.cluster.store.as_ref().ok_or("no store")?;
        for word in words {
            if let Some(want) = word.strip_prefix("promise=") {
                let promise = store.record().and_then(|record| record.promise.as_ref());
                let have = promise.map_or("none", |promise| promise.to.as_str());
                if have != want {
                    return Err(format!("the promise is to {have}"));
                }
            } else if let Some(most) = word.strip_prefix("writes<=") {
                let most: u64 = most.parse().map_err(|_| format!("no number: {most}"))?;
                let have = self.writes();
                if have > most {
                    return Err(format!("it was written {have} times"));
                }
            } else if let Some((want @ ("usable" | "unusable"), name)) = word.split_once('=') {
                if self.uses_store(name)? != (want == "usable") {
                    return Err(format!("it is not {want} for {name}"));
                }
            } else {
                return Err(format!("unknown property: {word}"));
            }
        }
        Ok(())
    }

    fn uses_store(&self, name: &str) -> Result<bool, String> {
        let host = self.find(name).ok_or("no host")?;
        let elector = self.cluster.hosts[host].elector.as_ref().ok_or("no elector")?;
        let proxy = elector.proxy.as_ref().ok_or("no proxy")?;
        let view = proxy.view(self.cluster.clock(host));
        Ok(elector.node.is_connected(proxy.store()) && !view.broke_its_word)
    }

    /// Counts the writes from now on.
    pub(crate) fn mark_store(&mut self) {
        self.writes_before += self.writes();
    }

    /// The number of writes since the last `mark`.
    pub(crate) fn writes(&self) -> u64 {
        self.cluster.store.as_ref().map_or(0, SimulatedStore::writes) - self.writes_before
    }
}
