//! The oracle outside the nodes. It sees real time, every effect and every disk, and records each
//! violation of PROTOCOL.md 9. A script with a violation fails.

use std::collections::BTreeMap;
use std::sync::Arc;

use election::{ClusterState, Epoch, Term, Version};
use world::{HostId, Instant};

use super::simulation::Host;

struct Live {
    epoch: Epoch,
    /// Its host sleeps, so the effect does nothing.
    asleep: bool,
    /// After a suspend, the effect may exist beside another one until then (PROTOCOL.md 7).
    excused_until: Option<Instant>,
    /// The demote has failed, and the protocol promises nothing more for this effect.
    given_up: bool,
}

#[derive(Default)]
pub(crate) struct Oracle {
    live: BTreeMap<HostId, Live>,
    last_epoch: Epoch,
    leaders: BTreeMap<Term, HostId>,
    committed: Version,
    /// The cluster state in the record of the store, which is a voter's disk too.
    pub(crate) record: Option<Arc<ClusterState>>,
    pub(crate) violations: Vec<String>,
}

impl Oracle {
    /// The first promote hook starts.
    pub(crate) fn effect_begins(&mut self, host: HostId, epoch: Epoch, hosts: &[Host]) {
        let name = &hosts[host].name;
        if self.live.contains_key(&host) {
            self.violate(format!("9.18: {name} promotes twice without a demote"));
        }
        if epoch <= self.last_epoch {
            self.violate(format!("9.13: {name} promotes epoch {epoch} again or late"));
        }
        let holds = |state: &&Arc<ClusterState>| {
            let claim = state.claim.held_by(name, hosts[host].incarnation);
            claim.is_some_and(|held| held.epoch == epoch)
        };
        let members = &hosts[host].disk.state.members;
        let disks = hosts.iter().filter(|h| members.has_vote(&h.name)).map(|h| &h.disk.state);
        let record = members.store().filter(|(_, member)| member.kind.votes());
        let record = record.and(self.record.as_ref());
        let have = disks.chain(record).filter(holds).count();
        if have < members.quorum() {
            self.violate(format!("9.6: {name} promotes epoch {epoch}, its claim not committed"));
        }
        self.last_epoch = self.last_epoch.max(epoch);
        let live = Live { epoch, asleep: false, excused_until: None, given_up: false };
        self.live.insert(host, live);
    }

    /// The last demote hook succeeded, or the host lost its power.
    pub(crate) fn effect_ends(&mut self, host: HostId) {
        self.live.remove(&host);
    }

    pub(crate) fn give_up_on(&mut self, host: HostId) {
        if let Some(live) = self.live.get_mut(&host) {
            live.given_up = true;
        }
    }

    pub(crate) fn suspended(&mut self, host: HostId) {
        if let Some(live) = self.live.get_mut(&host) {
            live.asleep = true;
        }
    }

    pub(crate) fn resumed(&mut self, host: HostId, excused_until: Instant) {
        if let Some(live) = self.live.get_mut(&host) {
            live.asleep = false;
            live.excused_until = Some(excused_until);
        }
    }

    /// Checks 9.1 after every event.
    pub(crate) fn watch(&mut self, now: Instant, hosts: &[Host]) {
        let counts = |live: &Live| {
            !live.asleep && !live.given_up && live.excused_until.is_none_or(|until| now >= until)
        };
        let live: Vec<_> = self.live.iter().filter(|(_, live)| counts(live)).collect();
        if live.len() > 1 {
            let names = live.iter().map(|(h, l)| format!("{} epoch {}", hosts[**h].name, l.epoch));
            let names: Vec<_> = names.collect();
            let at = now / 1_000_000;
            self.violate(format!("9.1: two bosses at {at} ms: {}", names.join(", ")));
        }
    }

    /// Checks that a term has only one leader (PROTOCOL.md 9.2).
    pub(crate) fn leads(&mut self, host: HostId, term: Term) {
        if *self.leaders.entry(term).or_insert(host) != host {
            self.violate(format!("9.2: a second leader in term {term}"));
        }
    }

    /// Checks 9.5: each commit builds on the one before.
    pub(crate) fn committed(&mut self, version: Version) {
        let grows = version > self.committed && version.index > self.committed.index;
        if grows {
            self.committed = version;
        } else {
            let last = self.committed;
            self.violate(format!("9.5: version {version} is committed after {last}"));
        }
    }

    /// A store has lost a vote, so an epoch or a version may be lower than the last. No term may come twice
    /// (N12).
    pub(crate) fn forget_order(&mut self) {
        (self.last_epoch, self.committed) = Default::default();
    }

    /// The hosts with live effects.
    pub(crate) fn effects(&self) -> Vec<(HostId, Epoch)> {
        self.live.iter().map(|(host, live)| (*host, live.epoch)).collect()
    }

    pub(crate) fn violate(&mut self, text: String) {
        if self.violations.last() != Some(&text) && self.violations.len() < 8 {
            self.violations.push(text);
        }
    }
}
