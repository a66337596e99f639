//! Checks every few seconds the units that follow the target: whether anything else starts them,
//! whether one runs while this node is not boss, and whether all run while it is. This happens on a
//! thread, because systemd may be slow. If nothing follows the target, it starts a process only
//! during a reign.

use std::rc::Rc;
use std::time::{Duration, Instant};

use election::{Moment, Span};
use tracing::{info, warn};

use super::processes::{self, Processes, UnitProcess};
use super::reign::{Reign, Service};
use super::start::now_us;
use super::systemctl::{Properties, Systemctl};
use super::units::{Followers, UnitProperties, names};
use super::{Target, gone, links, verdict};
use crate::clock;
use crate::executor::periodic_check::PeriodicCheck;
use crate::executor::record::records::Records;
use crate::executor::runner::tree::Spared;
use crate::journal;

/// What is wrong with the units; `None` once all is in order.
pub(crate) struct UnitProblems(pub(crate) Option<String>);

pub(crate) struct TargetWatch {
    target: Option<Rc<Target>>,
    spared: Spared,
    /// Where the units that follow the boss are recorded during a reign.
    records: Records,
    check: PeriodicCheck<Look>,
    /// Whether anything is linked to the target.
    links: PeriodicCheck<bool>,
    /// The last epoch, if nothing of this node was active when the check began.
    idle: Option<u64>,
    reign: Reign,
    /// The reign in which the check began.
    began: u64,
    /// When the next check during a reign is due, if any unit follows the target.
    next: Moment,
    is_followed: bool,
    known: Option<String>,
    /// The last `Look::outlived`, which was logged.
    outlived: Option<String>,
}

/// The result of one check.
#[derive(Debug, Default, PartialEq, Eq)]
struct Look {
    members: Vec<String>,
    /// The entries that the record of this reign no longer needs.
    gone: Vec<String>,
    /// The number of units that start with the target.
    started: u32,
    /// Units that something else starts as well, with the remedy.
    elsewhere: Option<String>,
    /// The units that were active.
    active: Vec<String>,
    /// Processes of units that were not active.
    left: Vec<UnitProcess>,
    /// What a demote cannot end, with the remedy. It is no lasting problem, because a hook may end
    /// it.
    outlived: Option<String>,
    service: Service,
}

impl TargetWatch {
    pub(crate) fn new(target: Option<Rc<Target>>, spared: Spared, records: Records) -> Self {
        Self {
            target,
            spared,
            records,
            check: PeriodicCheck::new("units", EVERY),
            links: PeriodicCheck::new("links", EVERY_LINK),
            idle: None,
            reign: Reign::default(),
            began: 0,
            next: Moment::default(),
            is_followed: false,
            known: None,
            outlived: None,
        }
    }

    /// Returns what has changed since the last report, if anything has. `idle` is the last epoch if
    /// nothing of this node is active. `acts` tells whether it is boss and its promote is done.
    pub(crate) fn look(
        &mut self,
        now: Moment,
        idle: Option<u64>,
        acts: bool,
    ) -> Option<UnitProblems> {
        let target = self.target.clone()?;
        if self.look_at_links(now, &target) && acts {
            self.records.write(target.remembering());
        }
        let before = self.began;
        let reign = self.reign.at(acts);
        // Hooks may have started units without a link. On the boss, the units are checked more
        // often.
        let is_missed = self.is_followed && self.next.over_when_either(now);
        if acts && (reign != before || is_missed) {
            self.check.hurry(now);
        }
        if self.check.is_due(now) {
            let every = if self.reign.is_new() { EVERY_AT_FIRST } else { EVERY_SERVICE };
            (self.idle, self.began, self.next) = (idle, reign, now.plus(every));
            let (name, spared, asks) = (target.name.clone(), self.spared.clone(), idle.is_none());
            let record = acts.then(|| target.record.clone());
            self.check.start(now, move || {
                let systemd = Systemctl::new(spared);
                let look = look(&systemd, &name, asks).ok()?;
                let recorded = record.map_or_default(|record| record.read());
                let gone = gone::among(&recorded, &look.members, &systemd, &Processes::here());
                Some(Look { gone, ..look })
            });
        }
        let look = self.check.seen()?;
        if look.outlived != self.outlived {
            if let Some(what) = &look.outlived {
                warn!(message_id = journal::UNITS_ASTRAY, "{what}");
            }
            self.outlived.clone_from(&look.outlived);
        }
        let was_idle = self.idle.is_some() && self.idle == idle;
        let found = self.reign.judge(self.began, &look.service, &target.name);
        let found = [found, trouble(&look, &target.name, was_idle)];
        let found = found.into_iter().flatten().collect::<Vec<_>>().join("; ");
        self.is_followed = !look.members.is_empty();
        target.started.set(Some(look.started));
        // If hooks have run since the check began, they may have started units that it has not
        // seen.
        let says_nobody = tells_of_now((self.began, self.idle), (reign, idle), acts);
        if says_nobody && !look.gone.is_empty() {
            let (record, gone) = (target.record.clone(), look.gone);
            // The next check tries again.
            self.records.write(move || drop(record.remove(&gone)));
        }
        if says_nobody || self.is_followed {
            target.found(look.members);
            if acts {
                self.records.write(target.remembering());
            }
        }
        self.tell((!found.is_empty()).then_some(found))
    }

    /// Returns whether something else has stopped the target while this node is boss. Its hook must
    /// then be called with `reassert`, which starts it again. True once for each check that has
    /// seen it.
    pub(crate) fn take_stopped(&mut self) -> bool {
        self.reign.take_stopped()
    }

    /// Checks the links on a thread, so that a question about them never waits for a disk. Returns
    /// whether the answer has changed.
    fn look_at_links(&mut self, now: Moment, target: &Target) -> bool {
        if self.links.is_due(now) {
            let name = target.name.clone();
            self.links.start(now, move || Some(links::exist(&name)));
        }
        let Some(found) = self.links.seen() else { return false };
        target.is_linked.replace(Some(found)) != Some(found)
    }

    /// Returns the last report, for a new elector.
    pub(crate) fn known(&self) -> Option<String> {
        self.known.clone()
    }

    fn tell(&mut self, found: Option<String>) -> Option<UnitProblems> {
        if found == self.known {
            return None;
        }
        if let Some(why) = &found {
            warn!(message_id = journal::UNITS_ASTRAY, "{why}");
        } else {
            info!(
                message_id = journal::UNITS_IN_ORDER,
                "the units that follow the boss are in order again"
            );
        }
        self.known.clone_from(&found);
        Some(UnitProblems(found))
    }
}

/// For `bossd --check`: returns what a demote of this target cannot end. Waits for systemd.
pub(super) fn outlived(target: &str) -> Option<String> {
    let systemd = Systemctl::new(Spared::default()).until(Instant::now() + FOR_A_REPORT);
    look(&systemd, target, false).ok()?.outlived
}

/// Returns whether a check that began at this reign and idle epoch still describes the present: no
/// hook has run since.
fn tells_of_now(began: (u64, Option<u64>), now: (u64, Option<u64>), acts: bool) -> bool {
    began == now && (acts || now.1.is_some())
}

/// With `asks`, systemd is asked even if nothing is linked to the target, because a unit may
/// declare itself part of it.
fn look(systemd: &Systemctl, target: &str, asks: bool) -> Result<Look, String> {
    if !asks && !links::exist(target) {
        return Ok(Look::default());
    }
    let mut followers = Followers::of(target, &[]);
    let properties = systemd.ask(&mut followers, &[&*started_by(), &verdict::ASKED].concat())?;
    systemd.find_lasting(&mut followers, &properties);
    if followers.is_empty() {
        return Ok(Look::default());
    }
    let running = Processes::here().of(&followers);
    let look = judge(&followers, &properties, &running, target);
    let since_s = clock::wall_s().saturating_sub(LATELY_S);
    let last_line = |unit: &str| systemd.last_line(unit, since_s);
    let service = Service::of(target, &followers, &properties, now_us(), last_line);
    let started = u32::try_from(followers.started().count()).unwrap_or(u32::MAX);
    Ok(Look { members: followers.to_remember(), started, service, ..look })
}

fn judge(
    followers: &Followers,
    properties: &UnitProperties,
    running: &[UnitProcess],
    target: &str,
) -> Look {
    let (nothing, units) = (Properties::new(), followers.units());
    let about = |unit: &str| properties.get(unit).unwrap_or(&nothing);
    let others = |unit: &str, by: &[&str]| {
        let names = names(about(unit), by).filter(|name| name != target && !units.contains(name));
        let mut names: Vec<_> = names.collect();
        names.dedup();
        (!names.is_empty()).then(|| names.join(", "))
    };
    let mut problems = Vec::new();
    if let Some(other) = others(target, &started_by()) {
        problems.push(format!(
            "{other} starts {target}, and with it all units that follow the boss, even if this \
             node is not the boss: remove the target from {other}"
        ));
    }
    for unit in followers.started() {
        if let Some(why) = verdict::unloadable(unit, about(unit)) {
            problems.push(format!(
                "{unit} follows the boss by {target}, and every promote on this node fails because \
                 {why}"
            ));
        }
    }
    let mut active = Vec::new();
    for unit in &units {
        if let Some(other) = others(unit, &LINKED_BY) {
            problems.push(format!(
                "{unit} follows the boss by {target}, but {other} also starts it, even if this \
                 node is not the boss: systemctl disable {unit}; systemctl add-wants {target} {unit}"
            ));
        }
        if let Some(other) = others(unit, &SET_GOING_BY) {
            problems.push(format!(
                "{unit} follows the boss by {target}, but {other} also starts it, even if this \
                 node is not the boss: make {other} follow the boss too, or systemctl disable \
                 --now {other}"
            ));
        }
        let state = about(unit).get("ActiveState").map_or("", String::as_str);
        if state == "active" {
            active.push(unit.clone());
        }
    }
    let has_failed =
        |unit: &&String| about(unit).get("ActiveState").is_some_and(|it| it == "failed");
    if units.iter().filter(has_failed).count() > MOST_FAILED {
        problems.push(format!(
            "more than {MOST_FAILED} failed units follow the boss by {target}, and each makes a demote \
             slower: see `systemctl --failed`, run `systemctl reset-failed`, and give them \
             CollectMode=inactive-or-failed"
        ));
    }
    let is_left = |process: &&UnitProcess| !active.contains(&process.unit);
    let left: Vec<_> = running.iter().filter(is_left).cloned().collect();
    let elsewhere = (!problems.is_empty()).then(|| problems.join("; "));
    let outlived = followers.outlived();
    Look { members: units, elsewhere, active, left, outlived, ..Look::default() }
}

fn started_by() -> Vec<&'static str> {
    [&LINKED_BY[..], &SET_GOING_BY].concat()
}

fn trouble(look: &Look, target: &str, was_idle: bool) -> Option<String> {
    let mut problems = Vec::new();
    if was_idle && !look.active.is_empty() {
        let names = look.active.join(" ");
        problems.push(format!(
            "{names} follows the boss by {target}, but is active although this node is not the \
             boss: systemctl stop {names}"
        ));
    }
    if was_idle && !look.left.is_empty() {
        let left = processes::describe(&look.left);
        problems.push(format!("{left} runs although this node is not the boss: end it"));
    }
    problems.extend(look.elsewhere.clone());
    (!problems.is_empty()).then(|| problems.join("; "))
}

/// systemd keeps a failed unit, also one for a single connection or job. With some ten thousand, no demote
/// could succeed.
const MOST_FAILED: usize = 100;
const FOR_A_REPORT: Duration = Duration::from_secs(2);
/// Units are seldom enabled or disabled.
const EVERY: Span = Span::from_secs(10);
/// On the boss, because a stopped unit interrupts the service.
const EVERY_SERVICE: Span = Span::from_secs(4);
/// At the beginning of a reign.
const EVERY_AT_FIRST: Span = Span::from_secs(1);
/// How old the log line may be that tells why a unit has ended.
const LATELY_S: u64 = 60;
/// This reads only some directories, most of which do not exist.
const EVERY_LINK: Span = Span::from_secs(1);
/// Properties that name units which start another one: by a link or a setting.
const LINKED_BY: [&str; 2] = ["WantedBy", "RequiredBy"];
/// Properties that name units which start another one when something happens.
const SET_GOING_BY: [&str; 5] =
    ["BoundBy", "UpheldBy", "TriggeredBy", "OnSuccessOf", "OnFailureOf"];

#[cfg(test)]
mod tests;
