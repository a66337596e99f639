//! A record in a store, 50 ms away, as a member: `cluster alpha beta store=tie`, or later `member add tie
//! store`. `store away [HOST]` and `store back [HOST]` cut it off for all or for one, `store slow=600ms` sets
//! the time of a request, `store restore=2` loses the last writes, `store delete` removes the record, and
//! with `store hashes` equal contents have equal tags. `expect store promise=alpha writes<=3` looks at the
//! promise in the record and at the writes since the last `mark`. `run until store written` waits for one.
//! `store reload HOST` is a reload of that host, and `store anew HOST` replaces its proxy.
//! `expect store usable=alpha unusable=beta` says which hosts
//! count on the vote of the record. After `store excused`, epochs and versions may go back.
//!
//! Until `store back`, `store mute HOST` loses the answers to that host, `store reads HOST` fails its writes,
//! and `store hold HOST` keeps them on their way. `store land` carries out those that were kept.

use std::collections::BTreeMap;

use election::{Address, Kind, Member, MemberChange, NodeId, StoreOrder, StoreRequest};
use world::{HostId, SimulatedStore};

use super::Stage;
use super::simulation::World;
use super::words::{number, span, value};

/// What happens to the requests of a host.
#[derive(Clone, Copy)]
enum Way {
    Mute,
    Reads,
    Hold,
}

/// What a script does to requests, and what it counts.
#[derive(Default)]
pub(crate) struct Requests {
    ways: BTreeMap<HostId, Way>,
    held: Vec<StoreOrder>,
    /// How often the record was written before the last `mark`.
    writes_before: u64,
}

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
            ["away" | "back" | "reload" | "anew" | "mute" | "reads" | "hold", name] => {
                Some(self.host(name)?)
            }
            _ => None,
        };
        let World { cluster, requests, oracle, .. } = self.world()?;
        if let (["reload", _], Some(host)) = (words, host) {
            let now = cluster.clock(host);
            let proxy = cluster.hosts[host].elector.as_mut().and_then(|it| it.proxy.as_mut());
            proxy.ok_or("no proxy")?.handle_reload(now);
            return Ok(());
        }
        if let (["anew", _], Some(host)) = (words, host) {
            cluster.hosts[host].elector.as_mut().ok_or("no elector")?.proxy = None;
            return Ok(());
        }
        let hosts = cluster.hosts.len();
        let store = cluster.store.as_mut().ok_or("no store")?;
        match words {
            ["away"] => store.away.extend(0..hosts),
            ["away", _] => store.away.extend(host),
            ["back", ..] => {
                let is_another = |other: &HostId| host.is_some_and(|host| host != *other);
                store.away.retain(is_another);
                requests.ways.retain(|other, _| is_another(other));
            }
            ["mute", _] => requests.ways.extend(host.zip(Some(Way::Mute))),
            ["reads", _] => requests.ways.extend(host.zip(Some(Way::Reads))),
            ["hold", _] => requests.ways.extend(host.zip(Some(Way::Hold))),
            ["land"] if requests.held.is_empty() => return Err("no write is held".to_owned()),
            ["land"] => {
                for order in requests.held.drain(..) {
                    store.answer(&order);
                }
            }
            ["excused"] => oracle.forget_order(),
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
    pub(super) fn ask_store_by_rules(&mut self, host: HostId, life: u64, request: StoreRequest) {
        let Some(store) = &self.cluster.store else { return };
        let (way, from) = (store.way, (host, life));
        let is_write = matches!(request.order, StoreOrder::Swap { .. });
        match self.requests.ways.get(&host) {
            _ if store.away.contains(&host) => {
                self.cluster.store_fails_after(2 * way, from, request.id);
            }
            Some(Way::Mute) => self.cluster.ask_store_after(way, None, from, request),
            Some(Way::Reads) if is_write => {
                self.cluster.store_fails_after(2 * way, from, request.id);
            }
            Some(Way::Hold) if is_write => self.requests.held.push(request.order),
            _ => self.cluster.ask_store_after(way, Some(way), from, request),
        }
    }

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
        self.requests.writes_before += self.writes();
    }

    /// The number of writes since the last `mark`.
    pub(crate) fn writes(&self) -> u64 {
        self.cluster.store.as_ref().map_or(0, SimulatedStore::writes) - self.requests.writes_before
    }
}
