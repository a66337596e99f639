//! Roles in a script: `cluster ... roles=green:1/3,blue:2,red:rest` and `apply roles=none`. What it can
//! wait for and expect: `acts X green` (or `none`), and `shared green=1 red=2`. Since the last `mark`:
//! `moves 1` (members that got another role), and `begun X 0` (how often X has begun to act in one).
//! Each time that a role begins, PROTOCOL.md 9.22 is checked.

use std::collections::BTreeMap;

use election::{ClusterState, Epoch, RoleName, RoleRule, Share, sizes};
use world::HostId;

use super::simulation::{Host, World};

#[derive(Default)]
pub(crate) struct Roles {
    /// The only host that ever acts with an epoch.
    holders: BTreeMap<Epoch, HostId>,
    /// The hosts that have begun to act since the last `mark`, and whether they got another role.
    begun: Vec<(HostId, bool)>,
}

impl Roles {
    pub(crate) fn mark(&mut self) {
        self.begun.clear();
    }
}

/// `green:1/3,blue:2,red:rest`, or `none`.
pub(super) fn rules(text: &str) -> Result<Vec<RoleRule>, String> {
    let rule = |word: &str| {
        let (name, share) = word.split_once(':').ok_or_else(|| format!("no share: {word}"))?;
        let number = |text: &str| text.parse::<u8>().map_err(|_| format!("no number: {text}"));
        let share = match share.split_once('/') {
            Some((of, whole)) => Share::Part { of: number(of)?, whole: number(whole)? },
            None if share == "rest" => Share::Rest,
            None => Share::Count(number(share)?),
        };
        Ok(RoleRule { name: RoleName::new(name), share })
    };
    text.split(',').filter(|word| *word != "none").map(rule).collect()
}

impl World {
    /// The role in which a host acts, or `none`.
    pub(super) fn role_of(&self, name: &str) -> Result<&str, String> {
        let host = self.find(name).ok_or_else(|| format!("no host: {name}"))?;
        let role = self.cluster.hosts[host].role.as_ref();
        Ok(role.map_or("none", |role| role.name.as_str()))
    }

    /// Checks that each of these roles has as many members as the word says.
    pub(super) fn check_shared(&self, words: &[&str]) -> Result<(), String> {
        for word in words {
            let (role, want) = word.split_once('=').ok_or_else(|| format!("no number: {word}"))?;
            let have = self.count_acting(&RoleName::new(role));
            if have.to_string() != want {
                return Err(format!("{have} members have {role}"));
            }
        }
        Ok(())
    }

    pub(super) fn moves(&self) -> usize {
        self.roles.begun.iter().filter(|(_, is_new)| *is_new).count()
    }

    pub(super) fn begun(&self, name: &str) -> Result<usize, String> {
        let host = self.find(name).ok_or_else(|| format!("no host: {name}"))?;
        Ok(self.roles.begun.iter().filter(|(begun, _)| *begun == host).count())
    }

    pub(super) fn watch_role(&mut self, host: HostId, role: &RoleName, epoch: Epoch) {
        let is_new = !self.roles.holders.contains_key(&epoch);
        self.roles.begun.push((host, is_new));
        let holder = *self.roles.holders.entry(epoch).or_insert(host);
        let here = &self.cluster.hosts[host];
        let name = here.name.clone();
        if holder != host {
            self.oracle
                .violate(format!("9.22: {name} acts in {role} with another's epoch {epoch}"));
        }
        let state = here.disk.state.clone();
        let voters = self.cluster.hosts.iter().filter(|there| state.members.has_vote(&there.name));
        let record = state.members.store().filter(|(_, member)| member.kind.votes());
        let copies =
            voters.map(|there| &there.disk.state).chain(record.and(self.oracle.record.as_ref()));
        let has_entry =
            |copy: &ClusterState| copy.roles.given.get(&name).is_some_and(|it| it.epoch == epoch);
        let committed = copies.filter(|copy| has_entry(copy)).count();
        if committed < state.members.quorum() {
            self.oracle.violate(format!("9.22: {name} acts in {role}, its entry not committed"));
        }
        let (acting, most) = (self.count_acting(role), most(&state, role));
        if acting > most {
            self.oracle.violate(format!("9.22: {acting} members act in {role}, {most} may"));
        }
    }

    fn count_acting(&self, role: &RoleName) -> usize {
        let acts = |host: &&Host| host.role.as_ref().is_some_and(|held| held.name == *role);
        self.cluster.hosts.iter().filter(acts).count()
    }
}

/// The most places that a role can have, however many members are there.
fn most(state: &ClusterState, role: &RoleName) -> usize {
    let rules = &state.policy.roles;
    let Some(at) = rules.iter().position(|rule| rule.name == *role) else { return 0 };
    let members = state.members.iter().count();
    (0..=members).map(|there| sizes(rules, there)[at]).max().unwrap_or_default()
}
