//! Finds the jobs: instances of keepalived that are always on the same server. Each job becomes a
//! cluster.

use std::collections::{BTreeMap, BTreeSet};

use keepalived_conf::finding::Kind;
use keepalived_conf::model::{Address, Group, Instance, Server, Tracker, Watched, Weight};

use super::findings::{Findings, quoted};
use super::names::cluster_name;

/// One of the given servers.
pub(super) struct Site<'s> {
    /// The name of the member. No other one has it.
    pub(super) name: String,
    /// It is this machine.
    pub(super) is_here: bool,
    pub(super) server: &'s Server,
}

pub(super) struct Job<'s> {
    /// The name of the cluster.
    pub(super) name: String,
    /// One for each given server that has the job; at least one.
    pub(super) shares: Vec<Share<'s>>,
}

/// What one server has of a job.
pub(super) struct Share<'s> {
    pub(super) site: &'s Site<'s>,
    /// At least one.
    pub(super) instances: Vec<&'s Instance>,
    /// The groups of these instances.
    pub(super) groups: Vec<&'s Group>,
}

/// The same instance on all servers that have it, with the index of the server.
type Row<'s> = Vec<(usize, &'s Instance)>;

/// Returns the jobs of all servers; none if the servers have nothing in common.
pub(super) fn find<'s>(sites: &'s [Site<'s>], findings: &mut Findings) -> Vec<Job<'s>> {
    let rows = rows(sites);
    if are_strangers(sites, &rows, findings) {
        return Vec::new();
    }
    tell_router_ids(&rows, findings);
    let mut parts: BTreeMap<usize, Vec<&Row<'s>>> = BTreeMap::new();
    for (row, part) in rows.iter().zip(joined(sites, &rows)) {
        parts.entry(part).or_default().push(row);
    }
    let mut jobs: Vec<Job<'s>> = Vec::new();
    let mut known: BTreeMap<Habits, usize> = BTreeMap::new();
    for part in parts.into_values() {
        let job = Job::of(sites, &part);
        let next = jobs.len();
        let index = *known.entry(Habits::of(&job)).or_insert(next);
        if index == next {
            jobs.push(job);
        } else {
            jobs[index].take_in(job, findings);
        }
    }
    for index in 0..jobs.len() {
        let taken: BTreeSet<_> = jobs[..index].iter().map(|job| job.name.as_str()).collect();
        let name = cluster_name(&jobs[index].name, &taken);
        jobs[index].name = name;
    }
    tell_apart(&jobs, findings);
    jobs
}

impl<'s> Job<'s> {
    /// Until all jobs are known, the name is that of the group or the first instance.
    fn of(sites: &'s [Site<'s>], rows: &[&Row<'s>]) -> Self {
        let mut shares: BTreeMap<usize, Share<'s>> = BTreeMap::new();
        for (index, instance) in rows.iter().flat_map(|row| row.iter().copied()) {
            let site = &sites[index];
            let share = shares.entry(index);
            let share =
                share.or_insert_with(|| Share { site, instances: Vec::new(), groups: Vec::new() });
            share.instances.push(instance);
        }
        let mut shares: Vec<_> = shares.into_values().collect();
        for share in &mut shares {
            let own: BTreeSet<_> = share.instances.iter().map(|it| it.name.as_str()).collect();
            let is_ours =
                |group: &&Group| group.instances.iter().any(|it| own.contains(&*it.value));
            share.groups = share.site.server.groups.iter().filter(is_ours).collect();
        }
        let mut groups = shares.iter().flat_map(|share| &share.groups);
        let name = groups.next().map_or(&shares[0].instances[0].name, |group| &group.name).clone();
        Self { name, shares }
    }

    pub(super) fn instances(&self) -> impl Iterator<Item = &'s Instance> {
        self.shares.iter().flat_map(|share| share.instances.iter().copied())
    }

    pub(super) fn addresses(&self) -> impl Iterator<Item = &'s Address> {
        self.instances().flat_map(|instance| &instance.addresses)
    }

    /// Returns whether virtual addresses belong to the job, also if they are still to be filled in.
    pub(super) fn has_addresses(&self) -> bool {
        self.instances().any(|it| !it.addresses.is_empty() || !it.placeholders.is_empty())
    }

    /// Adds a job that is on the same servers, because it has the same habits.
    fn take_in(&mut self, other: Self, findings: &mut Findings) {
        let (ours, theirs) = (&self.shares[0], &other.shares[0]);
        if ours.interfaces() != theirs.interfaces() {
            let names = ours.instances.iter().chain(&theirs.instances);
            let text = format!(
                "{} are not in one sync group, but have the same priorities and checks. Now they \
                 are always on the same server, also if only one of their interfaces fails.",
                quoted(names.clone().map(|it| it.name.as_str()))
            );
            findings.add(Kind::New, text, names.map(|it| it.at.clone()));
        }
        for (ours, theirs) in self.shares.iter_mut().zip(other.shares) {
            ours.instances.extend(theirs.instances);
            ours.groups.extend(theirs.groups);
        }
    }
}

impl<'s> Share<'s> {
    /// The priority as it is written: 1 to 255.
    pub(super) fn priority(&self) -> u8 {
        self.instances.iter().map(|it| it.priority).max().unwrap_or_default()
    }

    /// The interfaces of the instances.
    pub(super) fn interfaces(&self) -> BTreeSet<&'s str> {
        let interfaces = self.instances.iter().filter_map(|it| it.interface.as_ref());
        interfaces.map(|it| it.value.as_str()).collect()
    }

    /// Everything that is tracked, and whether keepalived ignores its weight.
    pub(super) fn trackers(&self) -> impl Iterator<Item = (&'s Tracker, bool)> {
        let own = self.instances.iter().flat_map(move |instance| {
            let mut groups = self.groups.iter();
            let group = groups.find(|it| it.instances.iter().any(|it| it.value == instance.name));
            let is_ignored = group.is_some_and(|group| !group.has_weights);
            instance.trackers.iter().map(move |tracker| (tracker, is_ignored))
        });
        let of_groups = self.groups.iter().flat_map(|group| {
            let is_ignored = !group.has_weights;
            group.trackers.iter().map(move |tracker| (tracker, is_ignored))
        });
        own.chain(of_groups)
    }
}

/// What decides on which server a job is.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Habits {
    /// By server.
    priorities: Vec<(String, u8)>,
    checks: BTreeSet<String>,
    /// It does not return to the preferred server.
    stays: bool,
}

impl Habits {
    fn of(job: &Job<'_>) -> Self {
        let mut checks = BTreeSet::new();
        for share in &job.shares {
            let site = &share.site.name;
            let all = share.site.server.instances.iter().filter_map(|it| it.interface.as_ref());
            let own: BTreeSet<_> = all.map(|it| it.value.as_str()).collect();
            for (tracker, _) in share.trackers() {
                let Tracker { name, weight, .. } = tracker;
                let is_interface = matches!(tracker.watched, Watched::Interface { .. });
                // Each instance watches its own interface anyway.
                if !is_interface || *weight != Weight::Fault || !own.contains(name.as_str()) {
                    checks.insert(format!("{site} {is_interface} {name} {weight:?}"));
                }
            }
        }
        let priorities = job.shares.iter().map(|it| (it.site.name.clone(), it.priority()));
        let stays = job.instances().any(|it| it.preempt.never.is_some());
        Self { priorities: priorities.collect(), checks, stays }
    }
}

/// Finds the instances that several servers have in common.
fn rows<'s>(sites: &'s [Site<'s>]) -> Vec<Row<'s>> {
    let mut rows: Vec<Row<'s>> = Vec::new();
    for (index, site) in sites.iter().enumerate() {
        let mut left: Vec<&'s Instance> = site.server.instances.iter().collect();
        let before = rows.len();
        for is_same in SAME {
            left.retain(|instance| {
                // A row has one instance of each server, and they come in order.
                let is_free = |row: &Row<'_>| row.last().is_some_and(|(last, _)| *last != index);
                let mut rows = rows[..before].iter_mut();
                match rows.find(|row| is_free(row) && is_same(row[0].1, instance)) {
                    Some(row) => {
                        row.push((index, *instance));
                        false
                    }
                    None => true,
                }
            });
        }
        rows.extend(left.into_iter().map(|instance| vec![(index, instance)]));
    }
    rows
}

/// Whether two instances of different servers are the same one. The safest sign comes first.
const SAME: [fn(&Instance, &Instance) -> bool; 5] = [
    |one, other| have_same_router(one, other) && fit(one, other) && one.name == other.name,
    |one, other| {
        let interface = |it: &Instance| it.interface.as_ref().map(|it| it.value.clone());
        have_same_router(one, other) && fit(one, other) && interface(one) == interface(other)
    },
    |one, other| have_same_router(one, other) && fit(one, other),
    share_an_address,
    |one, other| {
        let is_known = one.router.is_some() && other.router.is_some();
        !is_known && fit(one, other) && one.name == other.name
    },
];

fn have_same_router(one: &Instance, other: &Instance) -> bool {
    let id = |it: &Instance| it.router.as_ref().map(|it| it.value);
    id(one).is_some() && id(one) == id(other)
}

/// Many unrelated clusters use the router id 51, so the addresses must fit too.
fn fit(one: &Instance, other: &Instance) -> bool {
    one.addresses.is_empty() || other.addresses.is_empty() || share_an_address(one, other)
}

fn share_an_address(one: &Instance, other: &Instance) -> bool {
    let ips: BTreeSet<_> = one.addresses.iter().map(|address| address.ip).collect();
    other.addresses.iter().any(|address| ips.contains(&address.ip))
}

/// Returns whether there are several servers that have no instance in common, and says so.
fn are_strangers(sites: &[Site<'_>], rows: &[Row<'_>], findings: &mut Findings) -> bool {
    let with_instances = sites.iter().filter(|site| !site.server.instances.is_empty());
    if with_instances.clone().count() < 2 || rows.iter().any(|row| row.len() > 1) {
        return false;
    }
    for site in with_instances {
        let instances = &site.server.instances;
        let is_like_another = |one: &&Instance| {
            let others = sites.iter().filter(|other| other.name != site.name);
            let mut others = others.flat_map(|other| &other.server.instances);
            others.any(|other| have_same_router(one, other))
        };
        if let Some(one) = instances.iter().find(is_like_another) {
            let text = format!(
                "`{}` of this file has the `virtual_router_id` of another one, but no address in \
                 common with it. If they are for the same job, correct the address in one of them.",
                one.name
            );
            findings.add(Kind::Lost, text, [one.at.clone()]);
            continue;
        }
        let text = format!(
            "{} of this file {} neither an address nor a `virtual_router_id` in common with the \
             other files.",
            quoted(instances.iter().map(|it| it.name.as_str())),
            if instances.len() == 1 { "has" } else { "have" }
        );
        findings.add(Kind::Lost, text, [instances[0].at.clone()]);
    }
    true
}

/// Names instances that have different router ids on their servers.
fn tell_router_ids(rows: &[Row<'_>], findings: &mut Findings) {
    for row in rows {
        let given = || row.iter().filter_map(|(_, instance)| instance.router.as_ref());
        let ids: BTreeSet<_> = given().map(|id| id.value).collect();
        if ids.len() > 1 {
            let ids: Vec<_> = ids.iter().map(ToString::to_string).collect();
            let text = format!(
                "The servers have different values of `virtual_router_id` for `{}` ({}), so each \
                 of them took the address. Now only one has it.",
                row[0].1.name,
                ids.join(", ")
            );
            findings.add(Kind::New, text, given().map(|id| id.at.clone()));
        }
    }
}

/// Joins the instances of each sync group. Returns a number for each row, the same for those that
/// belong together.
fn joined(sites: &[Site<'_>], rows: &[Row<'_>]) -> Vec<usize> {
    let mut row_of = BTreeMap::new();
    for (row, on) in rows.iter().enumerate() {
        row_of.extend(on.iter().map(|(site, instance)| ((*site, instance.name.as_str()), row)));
    }
    let mut parts: Vec<usize> = (0..rows.len()).collect();
    for (index, site) in sites.iter().enumerate() {
        for group in &site.server.groups {
            let of_group = group.instances.iter().filter_map(|it| row_of.get(&(index, &*it.value)));
            let together: BTreeSet<_> = of_group.map(|row| parts[*row]).collect();
            let Some(first) = together.first().filter(|_| together.len() > 1) else { continue };
            for part in &mut parts {
                if together.contains(&*part) {
                    *part = *first;
                }
            }
        }
    }
    parts
}

/// Says why there are several clusters.
fn tell_apart(jobs: &[Job<'_>], findings: &mut Findings) {
    let Some((first, others)) = jobs.split_first().filter(|(_, others)| !others.is_empty()) else {
        return;
    };
    for other in others {
        let (one, two) = (first.shares[0].instances[0], other.shares[0].instances[0]);
        let text = format!(
            "`{}` can be on another server than `{}`: {}. So it is a cluster of its own, {}.",
            two.name,
            one.name,
            difference(first, other),
            other.name
        );
        findings.add(Kind::Note, text, [two.at.clone(), one.at.clone()]);
    }
    let places = || jobs.iter().map(|job| job.shares[0].instances[0].at.clone());
    if jobs.iter().any(|job| job.instances().any(|it| it.preempt.never.is_some())) {
        let text = "After a restart of a server, jobs with `nopreempt` stay together on the other \
                    one. `bossctl -i CLUSTER switchover --to NODE` parts them.";
        findings.add(Kind::Note, text, places());
    } else {
        let text = "Each cluster returns to its preferred server (`failback = \"auto\"`). Without \
                    that, the jobs would stay together after the first restart of a server.";
        findings.add(Kind::Note, text, places());
    }
}

fn difference(one: &Job<'_>, other: &Job<'_>) -> String {
    let (one, other) = (Habits::of(one), Habits::of(other));
    let of_other: BTreeMap<_, _> = other.priorities.iter().cloned().collect();
    let mut on_both = one.priorities.iter().filter_map(|(site, priority)| {
        let other = of_other.get(site)?;
        (other != priority)
            .then(|| format!("on {site} they have the priorities {other} and {priority}"))
    });
    if let Some(text) = on_both.next() {
        text
    } else if one.priorities != other.priorities {
        "they are not on the same servers".to_owned()
    } else if one.stays == other.stays {
        "they have different checks".to_owned()
    } else {
        "only one of them has `nopreempt`".to_owned()
    }
}
