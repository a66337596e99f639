//! Determines which units follow a target, from the properties of the target and of these units.
//! Pure, so that the hook, the checks and the escalation use the same rules. The callers ask
//! systemd and pass on the answers.

use std::collections::{BTreeMap, BTreeSet};

use super::mounts::MountPoint;
use super::systemctl::Properties;

/// The properties to query for the target and for each unit.
pub(super) const ASKED: [&str; 13] = [
    "Id",
    "ActiveState",
    "Job",
    "ConsistsOf",
    "PropagatesStopTo",
    "Wants",
    "Requires",
    "Triggers",
    "OnSuccess",
    "OnFailure",
    "Accept",
    "Delegate",
    "KillMode",
];

/// The properties of units, by the names that were queried.
pub(crate) type UnitProperties = BTreeMap<String, Properties>;

/// The units that follow a target, as far as they are known.
#[derive(Debug, Clone)]
pub(crate) struct Followers {
    target: String,
    /// The value tells whether starting the target starts the unit.
    units: BTreeMap<String, bool>,
    /// `NAME@.service` for each socket that starts an instance of it for each connection. systemd
    /// forgets to which socket these instances belong when its configuration is reloaded.
    templates: BTreeSet<String>,
    /// `NAME` of each NAME.service that moves its processes to control groups with other names and
    /// leaves them there when it ends, as docker.service does with containers.
    managers: BTreeSet<String>,
    /// Services that are active without a process and that only their `ExecStop=` ends, as
    /// nfs-server.service does with the server in the kernel.
    lasting: BTreeSet<String>,
    /// Units that the end of a follower starts, and so the demote itself. Only systemd knows whether
    /// that start is still to come. They need not follow.
    chained: BTreeSet<String>,
    asked: BTreeSet<String>,
}

impl Followers {
    /// Starts with the `remembered` units, which follow the target whatever systemd reports now.
    pub(crate) fn of(target: &str, remembered: &[String]) -> Self {
        let (lasting, rest): (Vec<_>, Vec<_>) =
            remembered.iter().cloned().partition(|unit| unit.ends_with(LASTING_SERVICE));
        let (chained, rest): (Vec<_>, Vec<_>) =
            rest.into_iter().partition(|unit| unit.ends_with(CHAINED));
        let (managed, rest): (Vec<_>, Vec<_>) =
            rest.into_iter().partition(|unit| unit.ends_with(MANAGED));
        let (templates, units): (Vec<_>, Vec<_>) =
            rest.into_iter().partition(|unit| unit.contains("@."));
        Self {
            target: target.to_owned(),
            units: units.into_iter().map(|unit| (unit, false)).collect(),
            templates: templates.into_iter().collect(),
            managers: managed.iter().map(|unit| unit.replace(MANAGED, "")).collect(),
            lasting: lasting.iter().map(|unit| unit.replace(LASTING_SERVICE, "")).collect(),
            chained: chained.iter().map(|unit| unit.replace(CHAINED, "")).collect(),
            asked: BTreeSet::new(),
        }
    }

    /// Returns the entries to record.
    pub(crate) fn to_remember(&self) -> Vec<String> {
        let managed = self.managers.iter().map(|name| format!("{name}{MANAGED}"));
        let lasting = self.lasting.iter().map(|unit| format!("{unit}{LASTING_SERVICE}"));
        let chained = self.chained().map(|unit| format!("{unit}{CHAINED}"));
        let marked = managed.chain(lasting).chain(chained);
        self.units.keys().chain(&self.templates).cloned().chain(marked).collect()
    }

    /// Returns whether this unit follows the target, or this group belongs to a service that does.
    pub(crate) fn covers(&self, unit: &str) -> bool {
        let template = || {
            let (name, rest) = unit.split_once('@')?;
            Some(format!("{name}@.{}", rest.rsplit_once('.')?.1))
        };
        self.units.contains_key(unit)
            || !self.templates.is_empty()
                && template().is_some_and(|template| self.templates.contains(&template))
            || self.manage(unit)
    }

    /// Returns whether this group belongs to a service that follows the target, and is not itself a
    /// unit that is known to follow.
    pub(crate) fn manage(&self, group: &str) -> bool {
        // For Docker, these are `docker-ID.scope` if systemd creates them, otherwise all below a
        // top-level group `docker`.
        let is_scope = |rest: &str| rest.starts_with('-') && rest.strip_suffix(".scope").is_some();
        let is_manager = |name: &String| {
            let rest = group.strip_prefix(name.as_str());
            rest.is_some_and(|rest| rest.is_empty() || is_scope(rest))
        };
        !self.units.contains_key(group) && self.managers.iter().any(is_manager)
    }

    /// Returns whether all units can be ended without systemd: processes by a kill, and mounts by an
    /// unmount. Only systemd knows the device of a swap unit, runs the `ExecStop=` of a service, and
    /// cancels the start of a chained unit.
    pub(crate) fn can_end_without_systemd(&self) -> bool {
        !self.units.keys().any(|unit| self.needs_systemd(unit))
    }

    fn needs_systemd(&self, unit: &str) -> bool {
        let is_in_kernel = LASTING.iter().any(|kind| unit.ends_with(kind));
        self.lasting.contains(unit)
            || self.is_chained(unit)
            || is_in_kernel && MountPoint::of(unit).is_none()
    }

    /// Returns the followers that the end of another one starts.
    pub(super) fn chained(&self) -> impl Iterator<Item = &String> {
        self.units.keys().filter(|unit| self.is_chained(unit))
    }

    /// Returns how many answers in a row must report all units ended. systemctl asks about one unit after
    /// the other, so one may end, and start a unit that was just reported.
    pub(super) fn answers_needed(&self) -> u32 {
        if self.chained().next().is_some() { 2 } else { 1 }
    }

    /// Returns whether the end of a follower starts this unit.
    pub(super) fn is_chained(&self, unit: &str) -> bool {
        self.chained.contains(unit)
    }

    /// Adds services that only their `ExecStop=` ends.
    pub(super) fn add_lasting(&mut self, services: Vec<String>) {
        self.lasting.extend(services);
    }

    /// Returns the services that only their `ExecStop=` ends.
    pub(super) fn lasting(&self) -> impl Iterator<Item = &String> {
        self.lasting.iter()
    }

    /// Returns where the mount and automount units mount something.
    pub(super) fn mount_points(&self) -> Vec<MountPoint> {
        self.units.keys().filter_map(|unit| MountPoint::of(unit)).collect()
    }

    /// Adds units that were found by their processes.
    pub(crate) fn add<'u>(&mut self, found: impl Iterator<Item = &'u String>) {
        // systemd does not know groups that are not units.
        for unit in found.filter(|unit| unit.contains('.')) {
            self.units.entry(unit.clone()).or_insert(false);
        }
    }

    /// Adds all that another source knows.
    pub(super) fn merge(&mut self, other: Self) {
        self.add(other.units.keys());
        self.templates.extend(other.templates);
        self.managers.extend(other.managers);
        self.lasting.extend(other.lasting);
        self.chained.extend(other.chained);
    }

    /// Returns the units that have to be queried next. Units that start others come first: if one
    /// is reported inactive, no unit that was still active can have started it since.
    pub(crate) fn unasked(&self) -> Vec<String> {
        let all = [self.target.clone()].into_iter().chain(self.units());
        all.filter(|unit| !self.asked.contains(unit)).collect()
    }

    /// All units have to be queried again.
    pub(crate) fn ask_again(&mut self) {
        self.asked.clear();
    }

    /// Takes the properties of a unit that was queried.
    pub(crate) fn learn(&mut self, unit: &str, properties: &Properties) {
        self.asked.insert(unit.to_owned());
        // Units that stop with it, and units that it triggers.
        for name in names(properties, &["ConsistsOf", "PropagatesStopTo", "Triggers"]) {
            self.units.entry(name).or_insert(false);
        }
        self.chained.extend(names(properties, &["OnSuccess", "OnFailure"]));
        let has = |name: &str, values: &[&str]| {
            properties.get(name).is_some_and(|value| values.contains(&value.as_str()))
        };
        if has("Accept", &["yes"])
            && let Some(name) = unit.strip_suffix(".socket")
        {
            self.templates.insert(format!("{name}@.service"));
        }
        // The processes of such a service may be in groups with other names, and outlive it.
        if has("Delegate", &["yes"])
            && has("KillMode", &["process", "none"])
            && unit != self.target
            && let Some(name) = unit.strip_suffix(".service")
        {
            self.managers.insert(name.to_owned());
        }
        let is_started =
            unit == self.target || self.units.get(unit).is_some_and(|is_started| *is_started);
        if !is_target(unit) {
            return;
        }
        for name in names(properties, &["Wants", "Requires"]).filter(|name| can_stop(name)) {
            // Targets that it only depends on, such as the network's, also belong to others.
            if !is_target(&name) || self.units.contains_key(&name) {
                *self.units.entry(name).or_insert(false) |= is_started;
            }
        }
        self.units.remove(&self.target);
    }

    /// Returns all units. Those that start others come first, so that they are stopped before they
    /// can start anything.
    pub(crate) fn units(&self) -> Vec<String> {
        let starts_others = |unit: &String| STARTING.iter().any(|kind| unit.ends_with(kind));
        let (first, then): (Vec<_>, Vec<_>) = self.units.keys().cloned().partition(starts_others);
        [first, then].concat()
    }

    /// Returns the units that start with the target.
    pub(crate) fn started(&self) -> impl Iterator<Item = &String> {
        self.units.iter().filter_map(|(unit, is_started)| is_started.then_some(unit))
    }

    /// Returns what a demote cannot promise; `None` if there is no such thing. Some services leave
    /// containers or virtual machines running that cannot be recognized as theirs. Some units can only
    /// be ended by systemd.
    pub(super) fn outlived(&self) -> Option<String> {
        let outlived = self.units.keys().filter_map(|unit| {
            let (_, groups) = OUTLIVED.iter().find(|(service, _)| unit == service)?;
            Some(format!(
                "{unit} follows the boss by {}, but what it runs in {groups} does not end with it: \
                 stop that in a demote hook (boss-hooks(7))",
                self.target
            ))
        });
        let need_systemd = self.units.keys().filter(|unit| self.needs_systemd(unit)).map(|unit| {
            let why = if self.is_chained(unit) {
                "OnSuccess= or OnFailure= of another follower starts it"
            } else {
                "only systemd can end it"
            };
            format!(
                "{unit} follows the boss by {}, but {why}, so an urgent demote \
                 fails while systemd is busy: see on-fence-failure in cluster.toml(5)",
                self.target
            )
        });
        let outlived: Vec<_> = outlived.chain(need_systemd).collect();
        (!outlived.is_empty()).then(|| outlived.join("; "))
    }

    /// Returns whether no unit follows the target.
    pub(crate) fn is_empty(&self) -> bool {
        self.units.is_empty()
    }

    /// Returns the units that are not reported inactive. A unit without an answer counts as active,
    /// because a demote must be proven.
    pub(crate) fn still_active(&self, properties: &UnitProperties) -> Vec<String> {
        let is_gone = |unit: &String| {
            let state = properties.get(unit).and_then(|about| about.get("ActiveState"));
            state.is_some_and(|state| has_ended(state))
        };
        self.units().into_iter().filter(|unit| !is_gone(unit)).collect()
    }
}

/// Returns whether this state means that a unit has ended, as far as systemd knows.
pub(crate) fn has_ended(state: &str) -> bool {
    matches!(state, "inactive" | "failed")
}

/// Returns the number of the start or stop that systemd has queued for this unit. It does not say which.
pub(super) fn job_of(properties: &Properties) -> Option<&String> {
    properties.get("Job").filter(|job| !matches!(job.as_str(), "" | "0"))
}

/// Returns the units that these properties name.
pub(super) fn names(properties: &Properties, keys: &[&str]) -> impl Iterator<Item = String> {
    let values = keys.iter().filter_map(|property| properties.get(*property));
    values.flat_map(|names| names.split_whitespace()).map(unquoted)
}

/// In a list, systemctl quotes a name as for a shell if it has a backslash, as `srv-my\x2dshop.mount` does.
fn unquoted(name: &str) -> String {
    let quoted = name.strip_prefix('"').and_then(|name| name.strip_suffix('"'));
    quoted.map_or_else(|| name.to_owned(), |name| name.replace(r"\\", r"\"))
}

/// A target requires the root file system if it has `RequiresMountsFor=`.
fn can_stop(unit: &str) -> bool {
    !["-.mount", "-.slice", "system.slice"].contains(&unit) && !unit.ends_with(".device")
}

fn is_target(unit: &str) -> bool {
    unit.ends_with(".target")
}

/// The suffix that marks a service as a manager in the record. No unit has such a name.
const MANAGED: &str = "-*.scope";
/// The suffix that marks a service that only its `ExecStop=` ends. No unit has such a name.
pub(super) const LASTING_SERVICE: &str = ".lasts";
/// The suffix that marks a unit that the end of a follower starts. No unit has such a name.
pub(super) const CHAINED: &str = ".chained";
/// Services that leave processes running in groups that are not named after them.
const OUTLIVED: [(&str, &str); 8] = [
    ("containerd.service", "cri-containerd-*.scope"),
    ("k3s.service", "cri-containerd-*.scope"),
    ("rke2-server.service", "cri-containerd-*.scope"),
    ("podman.service", "libpod-*.scope"),
    ("libvirtd.service", "machine-*.scope"),
    ("virtlxcd.service", "machine-*.scope"),
    ("virtqemud.service", "machine-*.scope"),
    ("virtxend.service", "machine-*.scope"),
];
/// Types of units that start other units.
const STARTING: [&str; 5] = [".timer", ".socket", ".path", ".automount", ".target"];
/// Types of units whose effects are in the kernel, without a process.
const LASTING: [&str; 3] = [".mount", ".automount", ".swap"];

#[cfg(test)]
mod tests;
