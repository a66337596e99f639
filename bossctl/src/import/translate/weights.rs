//! Whether a check can move the job. With the priorities of all servers it turns out that many
//! weights are too small for that.

use std::collections::BTreeMap;

use keepalived_conf::finding::Kind;
use keepalived_conf::model::{Tracker, Watched, Weight};
use keepalived_conf::place::Place;

use super::findings::Findings;
use super::jobs::{Job, Share};

/// Something that a server watches for a job, however many instances track it.
pub(super) struct WeightedTracker<'s> {
    pub(super) tracker: &'s Tracker,
    /// The one that moves the job, if the instances have different ones.
    pub(super) weight: Weight,
    /// keepalived ignores the weight, because the instance is in a sync group.
    is_ignored: bool,
}

impl<'s> WeightedTracker<'s> {
    /// Returns everything that a server watches.
    pub(super) fn all(share: &Share<'s>, findings: &mut Findings) -> Vec<Self> {
        let mut all: Vec<Self> = Vec::new();
        let mut known = BTreeMap::new();
        for (tracker, is_ignored) in share.trackers() {
            let count = all.len();
            let index = *known.entry(id(tracker)).or_insert(count);
            if index == count {
                all.push(Self { tracker, weight: tracker.weight, is_ignored });
                continue;
            }
            let first = &mut all[index];
            if first.weight != tracker.weight {
                let text = format!(
                    "`{}` has different weights. The one that moves the job counts.",
                    tracker.name
                );
                findings.add(Kind::New, text, [first.tracker.at.clone(), tracker.at.clone()]);
            }
            if strength(tracker.weight) > strength(first.weight) {
                first.weight = tracker.weight;
            }
            first.is_ignored &= is_ignored;
        }
        all
    }

    /// Returns how much the priority falls at a failure; `None` if the files do not say that. The
    /// number in a tracked file can be anything.
    fn loss(&self) -> Option<u16> {
        match (&self.tracker.watched, self.weight) {
            (Watched::File { .. }, _) | (_, Weight::Fault | Weight::Reversed(_)) => None,
            (_, Weight::Points(points)) => Some(points.unsigned_abs()),
        }
    }

    /// Returns what it adds to the priority while all is well.
    fn gain(&self) -> u16 {
        if matches!(self.weight, Weight::Points(1..)) { self.loss().unwrap_or_default() } else { 0 }
    }
}

/// A script and an interface can have the same name.
fn id(tracker: &Tracker) -> (&'static str, &str) {
    let kind = match tracker.watched {
        Watched::Script { .. } => "script",
        Watched::Process { .. } => "process",
        Watched::File { .. } => "file",
        Watched::Interface { .. } => "interface",
    };
    (kind, &tracker.name)
}

fn strength(weight: Weight) -> u16 {
    match weight {
        Weight::Fault | Weight::Reversed(0) => u16::MAX,
        Weight::Points(points) | Weight::Reversed(points) => points.unsigned_abs(),
    }
}

/// Turns weights that move nothing into faults, because a failure was meant to move the job.
/// `is_complete` tells that the priorities of all servers are known.
pub(super) fn mend(
    job: &Job<'_>,
    watches: &mut [Vec<WeightedTracker<'_>>],
    is_complete: bool,
    findings: &mut Findings,
) {
    let never: Vec<_> = job.instances().filter_map(|it| it.preempt.never.clone()).collect();
    let stays = !never.is_empty();
    let is_ignored = job.instances().all(|it| it.preempt.never.is_none() || it.preempt.is_ignored);
    let small = if is_complete { too_small(job, watches, stays, findings) } else { Vec::new() };
    for watch in watches.iter_mut().flatten() {
        let Weight::Points(points) = watch.weight else { continue };
        let name = &watch.tracker.name;
        let places = places(watch.tracker);
        if small.contains(&own_id(watch.tracker)) {
            watch.weight = Weight::Fault;
        } else if stays {
            let before = if is_ignored {
                format!("keepalived changed the priority by {points} for `{name}`.")
            } else {
                format!(
                    "Beside `nopreempt`, a weight moves nothing in keepalived: no server takes \
                     over from one that lives. `{name}` has {points}."
                )
            };
            let text =
                format!("{before} Now its failure is a fault, and another server takes over.");
            findings.add(Kind::New, text, places.into_iter().chain(never.iter().cloned()));
            watch.weight = Weight::Fault;
        } else if watch.is_ignored {
            let text = format!(
                "keepalived ignores weights in a sync group without `sync_group_tracking_weight`. \
                 Now that of `{name}` counts: {points}."
            );
            findings.add(Kind::New, text, places);
        }
    }
    tell_all_fail(watches, findings);
}

/// Says what differs if the same faults are on all servers.
fn tell_all_fail(watches: &[Vec<WeightedTracker<'_>>], findings: &mut Findings) {
    let trackers = watches.iter().flatten().map(|watch| watch.tracker);
    let faults = trackers.filter(|it| it.weight == Weight::Fault && it.never.is_none());
    let mut places = faults.map(|tracker| tracker.at.clone()).peekable();
    if places.peek().is_some() {
        let text = "While such a check fails on all servers, keepalived leaves the job to none of \
                    them. boss lets one of them have it, with the status UNSAFE. If only the \
                    leader of a database passes the check, write `when-all-fail = \"release\"` in \
                    the section [election].";
        findings.add(Kind::New, text, places);
    }
}

/// Returns the lines of a tracker and its weight.
fn places(tracker: &Tracker) -> Vec<Place> {
    let lines = [&tracker.at, &tracker.defined_at].into_iter().chain(&tracker.weight_at);
    lines.cloned().collect()
}

fn own_id(tracker: &Tracker) -> (&'static str, String) {
    let (kind, name) = id(tracker);
    (kind, name.to_owned())
}

/// Returns the trackers whose failure on the preferred server leaves it the preferred one.
fn too_small(
    job: &Job<'_>,
    watches: &[Vec<WeightedTracker<'_>>],
    stays: bool,
    findings: &mut Findings,
) -> Vec<(&'static str, String)> {
    let best = |(share, watches): (&Share<'_>, &Vec<WeightedTracker<'_>>)| {
        let gains: u16 = watches.iter().map(WeightedTracker::gain).fold(0, u16::saturating_add);
        let priority = u16::from(share.priority());
        if priority == OWNER { OWNER } else { priority.saturating_add(gains).min(OWNER - 1) }
    };
    let all: Vec<_> = job.shares.iter().zip(watches).map(best).collect();
    let top = all.iter().copied().max().unwrap_or_default();
    let Some(first) = all.iter().position(|priority| *priority == top) else { return Vec::new() };
    let others = all.iter().enumerate().filter(|(index, _)| *index != first);
    let Some(rival) = others.map(|(_, priority)| *priority).max() else { return Vec::new() };
    let left = |loss: u16| if top == OWNER { OWNER } else { top.saturating_sub(loss).max(1) };
    let weighted = watches[first].iter().filter_map(|watch| Some((watch, watch.loss()?)));
    let (enough, small): (Vec<_>, Vec<_>) = weighted.partition(|(_, loss)| left(*loss) < rival);
    let server = &job.shares[first].site.name;
    for (watch, loss) in enough.into_iter().filter(|_| !stays) {
        let name = &watch.tracker.name;
        let text = format!(
            "If `{name}` fails on {server}, {} is less than {rival}: the job moves.",
            left(loss)
        );
        findings.add(Kind::Note, text, [watch.tracker.at.clone()]);
    }
    let together = small.iter().fold(0, |sum: u16, (_, loss)| sum.saturating_add(*loss));
    if left(together) < rival {
        // Several failures together move the job, so the weights have a meaning.
        return Vec::new();
    }
    let told = small.into_iter().map(|(watch, loss)| {
        let name = &watch.tracker.name;
        let more = if left(loss) > rival { "still more than" } else { "not less than" };
        // The owner loses nothing, and no priority falls below 1.
        let is_exact = top != OWNER && loss < top;
        let rest = if is_exact { format!("{top} - {loss}") } else { left(loss).to_string() };
        let text = format!(
            "If `{name}` fails on {server}, {rest} is {more} {rival}: the weight cannot move the \
             address. Now a failure is a fault on each server: the boss hands over, and a backup \
             does not take over from a boss that lives."
        );
        findings.add(Kind::New, text, places(watch.tracker));
        own_id(watch.tracker)
    });
    told.collect()
}

/// The priority of the owner of an address, which never changes.
const OWNER: u16 = 255;
