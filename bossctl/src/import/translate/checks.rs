//! `[[check]]`: everything that keepalived tracks, and the interfaces of its instances and routes.

use std::collections::BTreeSet;
use std::time::Duration;

use keepalived_conf::finding::Kind;
use keepalived_conf::model::{Never, Tracker, Watched, Weight};

use super::commands::{Look, without_secrets};
use super::findings::Findings;
use super::jobs::{Job, Share};
use super::names::interface_name;
use super::secrets::shown;
use super::toml::{Section, Spread, time};
use super::weights::{WeightedTracker, mend};
use super::{processes, programs, routes};
use crate::import::host::Host;

/// Returns the checks of all servers. `covered` has the interfaces of each server that have virtual
/// addresses: boss watches them without a check. `is_complete` tells that the priorities of all
/// servers are known.
pub(super) fn of(
    job: &Job<'_>,
    covered: &[BTreeSet<String>],
    is_complete: bool,
    host: &dyn Host,
    findings: &mut Findings,
) -> Spread {
    let mut watches: Vec<_> =
        job.shares.iter().map(|share| WeightedTracker::all(share, findings)).collect();
    mend(job, &mut watches, is_complete, findings);
    let servers = job.shares.iter().zip(&watches).zip(covered);
    let all = servers.map(|((share, watches), covered)| {
        let mut checks = CheckSections::new(covered);
        for watch in watches {
            checks.add(watch, share, host, findings);
        }
        checks.add_interfaces(share, findings);
        checks.sections
    });
    let checks = Spread::of(all.collect());
    if checks.own.iter().any(|own| !own.is_empty()) {
        let text = "The servers have different checks. Those that are not the same everywhere are \
                    in the file of each server, nodes/NAME.toml.";
        findings.add(Kind::Note, text, job.instances().map(|it| it.at.clone()));
    }
    checks
}

/// The checks of one server.
struct CheckSections<'w> {
    /// The interfaces that boss watches by itself.
    covered: &'w BTreeSet<String>,
    /// Those that must be up, and have a check.
    interfaces: BTreeSet<String>,
    names: BTreeSet<String>,
    sections: Vec<Section>,
}

impl<'w> CheckSections<'w> {
    fn new(covered: &'w BTreeSet<String>) -> Self {
        let (interfaces, names) = (BTreeSet::new(), BTreeSet::new());
        Self { covered, interfaces, names, sections: Vec::new() }
    }

    fn add(
        &mut self,
        watch: &WeightedTracker<'_>,
        share: &Share<'_>,
        host: &dyn Host,
        findings: &mut Findings,
    ) {
        let tracker = watch.tracker;
        let Some(Draft { look, pace, user }) = self.draft(watch, share, host, findings) else {
            return;
        };
        let Some(name) = self.name(&tracker.name) else {
            let text =
                format!("There are more than {MOST_CHECKS} checks. Combine some in a script.");
            findings.add(Kind::Lost, text, [tracker.at.clone()]);
            return;
        };
        let (look, weight) = weighted(look, watch.weight);
        let section = Section::new("[[check]]").with("name", name);
        // Without a user for scripts, the files alone do not say whether it ran.
        let is_new = tracker.never.is_some_and(|never| never != Never::NoUser);
        let section = if is_new { section.comment(UNTRIED) } else { section };
        let is_program = matches!(look, Look::Run(_));
        let section = match look {
            Look::Run(argv) => section.with("run", without_secrets(&argv)),
            Look::Process(name) => section.with("process", name),
            Look::Unit(unit) => section.with("unit", unit),
            Look::File(path) => section.with("file", path),
            Look::Interface(interface) => section.with("interface", interface),
        };
        let section = pace.add_to(section, is_program, tracker, findings);
        self.sections.push(section.with_some("weight", weight).with_some("user", user));
    }

    /// Returns `None` if boss watches the same without a check.
    fn draft(
        &mut self,
        watch: &WeightedTracker<'_>,
        share: &Share<'_>,
        host: &dyn Host,
        findings: &mut Findings,
    ) -> Option<Draft> {
        let tracker = watch.tracker;
        tell_conditions(tracker, watch.weight, findings);
        let (look, pace) = match &tracker.watched {
            Watched::Script { command, interval, timeout, rise, fall, .. } => {
                let argv = programs::read(command, Some(*timeout), share.site, host, findings);
                tell_never(tracker, &argv, share, host, findings);
                let look = Look::of(&argv);
                let is_program = matches!(look, Look::Run(_));
                let user = is_program.then(|| programs::user(command, share.site, host, findings));
                let (interval, timeout) = (*interval, *timeout);
                let pace = Pace { interval, timeout, rise: *rise, fall: *fall };
                return Some(Draft { look, pace, user: user.flatten() });
            }
            Watched::File { path, .. } => {
                tell_file(tracker, watch.weight, findings);
                (Look::File(path.clone()), Pace::of_delays(Duration::ZERO, Duration::ZERO))
            }
            Watched::Interface { down_for, up_for } => {
                let name = interface_name(&tracker.name);
                if self.covered.contains(&name) && !matches!(watch.weight, Weight::Reversed(_)) {
                    tell_watched(tracker, watch.weight, findings);
                    return None;
                }
                if watch.weight == Weight::Fault {
                    self.interfaces.insert(name.clone());
                }
                (Look::Interface(name), Pace::of_delays(*down_for, *up_for))
            }
            process @ Watched::Process { gone_for, back_for, .. } => {
                (processes::look(process)?, Pace::of_delays(*gone_for, *back_for))
            }
        };
        tell_never(tracker, &[], share, host, findings);
        Some(Draft { look, pace, user: None })
    }

    /// Adds the interfaces of the instances and routes that have no virtual address.
    fn add_interfaces(&mut self, share: &Share<'_>, findings: &mut Findings) {
        for instance in &share.instances {
            let Some(given) = &instance.interface else { continue };
            let is_covered = self.covered.contains(&interface_name(&given.value));
            if is_covered && !instance.watches_interface {
                let text = "boss watches the interface of each address, also with \
                            `dont_track_primary`: while it is down, the server cannot be the boss.";
                findings.add(Kind::New, text, [given.at.clone()]);
            }
            if instance.watches_interface {
                self.require(&given.value);
            }
        }
        routes::interfaces(share).for_each(|given| self.require(given));
    }

    /// Adds a check for an interface that must be up, unless it is watched already.
    fn require(&mut self, given: &str) {
        let interface = interface_name(given);
        if self.covered.contains(&interface) || !self.interfaces.insert(interface.clone()) {
            return;
        }
        if let Some(name) = self.name(given) {
            let section = Section::new("[[check]]").with("name", name);
            self.sections.push(section.with("interface", interface));
        }
    }

    /// Returns a valid name that no other check of this server has; `None` if there are too many.
    fn name(&mut self, text: &str) -> Option<String> {
        let is_known = |char: char| char.is_ascii_alphanumeric() || "._-".contains(char);
        let tidy = |char: char| if is_known(char) { char } else { '-' };
        let name: String = text.chars().map(tidy).take(LONGEST_NAME).collect();
        let name = name.trim_start_matches(['.', '_', '-']);
        let name = if name.is_empty() { "check" } else { name };
        let more = (2..=MOST_CHECKS).map(|number| {
            let begin: String = name.chars().take(LONGEST_NAME - 3).collect();
            format!("{begin}-{number}")
        });
        let mut names = std::iter::once(name.to_owned()).chain(more);
        let name = names.find(|name| !self.names.contains(name))?;
        (self.names.len() < MOST_CHECKS).then(|| {
            self.names.insert(name.clone());
            name
        })
    }
}

/// A check without its name and weight.
struct Draft {
    look: Look,
    pace: Pace,
    user: Option<String>,
}

/// How often a check looks, and how many looks count.
struct Pace {
    interval: Duration,
    timeout: Duration,
    rise: u32,
    fall: u32,
}

impl Pace {
    /// Something may be away for a time, and must be back for a time.
    fn of_delays(away: Duration, back: Duration) -> Self {
        let longest = away.max(back).as_secs().saturating_add(2);
        let interval = Duration::from_secs(longest.div_ceil(MOST_LOOKS.into()));
        let looks = |delay: Duration| {
            // The first look is at the moment of the change.
            let looks = delay.as_millis().div_ceil(interval.as_millis()) + 1;
            u32::try_from(looks).unwrap_or(u32::MAX)
        };
        Self { interval, timeout: interval, rise: looks(back), fall: looks(away) }
    }

    fn add_to(
        &self,
        section: Section,
        is_program: bool,
        tracker: &Tracker,
        findings: &mut Findings,
    ) -> Section {
        let interval = self.interval.clamp(SHORTEST, LONGEST);
        let timeout = self.timeout.clamp(SHORTEST, LONGEST);
        let looks = |looks: u32| u8::try_from(looks.clamp(1, MOST_LOOKS)).unwrap_or(u8::MAX);
        let (rise, fall) = (looks(self.rise), looks(self.fall));
        if (interval, timeout) != (self.interval, self.timeout)
            || u32::from(rise) != self.rise
            || u32::from(fall) != self.fall
        {
            let text = format!(
                "`{}` has values that boss does not accept. Now it has the nearest ones: times \
                 from 0.1 s to one hour, `rise` and `fall` from 1 to {MOST_LOOKS}.",
                tracker.name
            );
            findings.add(Kind::New, text, [tracker.defined_at.clone()]);
        }
        let whole = interval.saturating_mul(fall.into());
        if fall > 1 && whole >= LONG {
            let text = format!(
                "It takes {fall} failures, {} seconds at least, until `{}` counts as failed.",
                whole.as_secs(),
                tracker.name
            );
            findings.add(Kind::Note, text, [tracker.defined_at.clone()]);
        }
        section
            .with_some("interval", (interval != USUAL).then(|| time(interval)))
            .with_some("timeout", (is_program && timeout != interval).then(|| time(timeout)))
            .with_some("rise", (rise != 1).then_some(rise))
            .with_some("fall", (fall != 1).then_some(fall))
    }
}

/// Returns what the check looks at, and how many points it is worth; `None` for a fault.
fn weighted(look: Look, weight: Weight) -> (Look, Option<i16>) {
    let is_file = matches!(look, Look::File(_));
    let (is_opposite, points) = match weight {
        Weight::Fault => (false, 0),
        // keepalived adds the number in a file, and boss adds points while it is 0. With the weight
        // 1, the number has the points itself, and mostly takes some away.
        Weight::Points(points) => (is_file && points > 1, points),
        Weight::Reversed(points) => (!is_file || points <= 0, points.saturating_neg()),
    };
    let look = if is_opposite { look.opposite() } else { look };
    (look, (points != 0).then_some(points.clamp(-MOST_POINTS, MOST_POINTS)))
}

/// Says that keepalived has never run a check.
fn tell_never(
    tracker: &Tracker,
    argv: &[String],
    share: &Share<'_>,
    host: &dyn Host,
    findings: &mut Findings,
) {
    let Some(never) = tracker.never else { return };
    let why = match never {
        Never::NoUser if share.site.is_here && programs::has_usual_user(host) => return,
        Never::NoUser => {
            "`enable_script_security` without `script_user` removes all scripts, unless the server \
             has the user keepalived_script"
        }
        Never::DefinedLater => "it is defined after the instance that tracks it",
        Never::Misspelt => "its block begins with a misspelt word",
        Never::Other => "the line that tracks it, or its definition, cannot be used",
    };
    let command = if argv.is_empty() { String::new() } else { format!(": {}", shown(argv)) };
    let text = format!(
        "keepalived has never run the check `{}`: {why}. From now on it counts, so try it \
         first{command}.",
        tracker.name
    );
    findings.add(Kind::New, text, [tracker.at.clone(), tracker.defined_at.clone()]);
}

/// Says how the check does what boss has no key for.
fn tell_conditions(tracker: &Tracker, weight: Weight, findings: &mut Findings) {
    let name = &tracker.name;
    let places = || [tracker.at.clone(), tracker.defined_at.clone()];
    // The number in a file has an effect of its own.
    let is_file = matches!(tracker.watched, Watched::File { .. });
    if matches!(weight, Weight::Reversed(_)) && !is_file {
        let text = format!(
            "boss has no `reverse`. The check `{name}` looks for the opposite, which has the same \
             effect."
        );
        findings.add(Kind::Note, text, places());
    }
    match &tracker.watched {
        Watched::Script { rise, fails_first: true, .. } if *rise > 1 => {
            let text = format!(
                "With `init_fail`, `{name}` first had to succeed {rise} times. With boss, its \
                 first result counts, and until then the server cannot be the boss."
            );
            findings.add(Kind::New, text, places());
        }
        Watched::Script { fails_first: true, .. } => {
            let text = "`init_fail` needs no key: no server becomes the boss before its checks \
                        have had a result.";
            findings.add(Kind::Note, text, places());
        }
        Watched::Process { least, most, .. } if *least != 1 || most.is_some() => {
            let text = format!(
                "boss has no key for the number of processes in `{name}`, so its check counts them \
                 with pgrep."
            );
            findings.add(Kind::Note, text, places());
        }
        _ => {}
    }
}

/// Says what differs for a file.
fn tell_file(tracker: &Tracker, weight: Weight, findings: &mut Findings) {
    let Watched::File { path, begins_with, .. } = &tracker.watched else { return };
    let places = || [tracker.at.clone(), tracker.defined_at.clone()];
    let text = match weight {
        Weight::Fault => None,
        Weight::Points(1) => Some(format!(
            "keepalived adds the number in {path} to the priority. boss only looks whether it is \
             0: any other one takes one point away. If that should move the job, remove the \
             `weight`."
        )),
        Weight::Points(points) | Weight::Reversed(points) => Some(format!(
            "keepalived adds the number in {path} times {points} to the priority. boss only looks \
             whether the number is 0, and any other one counts like 1. So a negative number has \
             the opposite effect now."
        )),
    };
    if let Some(text) = text {
        findings.add(Kind::New, text, places());
    }
    let text = if matches!(weighted(Look::File(path.clone()), weight).0, Look::File(_)) {
        format!(
            "keepalived ignores {path} if it is empty or has no number. Now anything but a single \
             0 in it counts as a failure."
        )
    } else {
        format!(
            "While {path} has the number 0, its check counts as failed, and the status is DEGRADED."
        )
    };
    findings.add(Kind::New, text, places());
    if let Some(number) = begins_with.filter(|number| *number != 0) {
        let text = format!(
            "keepalived wrote {number} into {path} at its start. If that is needed, let \
             systemd-tmpfiles do it (man tmpfiles.d)."
        );
        findings.add(Kind::New, text, places());
    }
    let text = format!(
        "If {path} takes a server out of service, `bossctl drain` does that without a file. \
         Without the file, nothing fails."
    );
    findings.add(Kind::Note, text, places());
}

/// Says what differs for an interface that boss watches anyway.
fn tell_watched(tracker: &Tracker, weight: Weight, findings: &mut Findings) {
    let Watched::Interface { down_for, up_for } = &tracker.watched else { return };
    let name = &tracker.name;
    if let Weight::Points(points) = weight {
        let text = format!(
            "boss watches {name} by itself, because it has addresses: while it is down, the server \
             cannot be the boss. Its weight {points} is left out."
        );
        findings.add(Kind::New, text, [tracker.at.clone()]);
    }
    let longest = down_for.max(up_for);
    if !longest.is_zero() {
        let text = format!(
            "keepalived waited {} s until a change of {name} counted. boss reacts at once, because \
             the interface has addresses.",
            longest.as_secs_f64()
        );
        findings.add(Kind::New, text, [tracker.at.clone(), tracker.defined_at.clone()]);
    }
}

const UNTRIED: &str = "keepalived has never run this check. Try it before you rely on it.";
const USUAL: Duration = Duration::from_secs(1);
/// The limits of cluster.toml.
const SHORTEST: Duration = Duration::from_millis(100);
const LONGEST: Duration = Duration::from_secs(3600);
const MOST_LOOKS: u32 = 100;
const MOST_POINTS: i16 = 253;
const MOST_CHECKS: usize = 32;
const LONGEST_NAME: usize = 32;
/// After such a time, most people expect that a failure has counted.
const LONG: Duration = Duration::from_secs(10);
