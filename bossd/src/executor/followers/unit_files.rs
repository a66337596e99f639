//! Finds the units that follow a target in the files of systemd, for an urgent demote while systemd
//! is busy. The files are turned into the properties that `systemctl show` would report, so that
//! [`Followers`] applies the same rules to both.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use super::links::{PLACES, entries, with_drop_ins};
use super::systemctl::Properties;
use super::units::Followers;

/// Returns the units that follow the target, as entries of the record, or why a file is unreadable.
pub(super) fn followers_of(target: &str) -> Result<Vec<String>, String> {
    UnitFiles::read(Path::new("/")).map(|files| files.followers_of(target))
}

/// The settings of all units.
struct UnitFiles {
    root: PathBuf,
    /// By the name of the unit, template or prefix, and then by that of the drop-in. The unit's own file
    /// has an empty name there.
    settings: BTreeMap<String, BTreeMap<String, UnitFile>>,
    /// The real name for each alias. Only that one has a control group.
    aliases: BTreeMap<String, String>,
}

struct UnitFile {
    /// Its position among the [`PLACES`].
    place: usize,
    settings: Vec<Setting>,
}

/// One of the [`KEYS`] with its value.
type Setting = (&'static str, String);

impl UnitFiles {
    fn read(root: &Path) -> Result<Self, String> {
        let (mut seen, mut aliases) = (BTreeSet::new(), BTreeMap::new());
        let mut settings: BTreeMap<_, BTreeMap<_, _>> = BTreeMap::new();
        let places = PLACES.iter().filter_map(|place| fs::canonicalize(root.join(place)).ok());
        let places: Vec<_> = places.collect();
        for (position, place) in PLACES.iter().map(|place| root.join(place)).enumerate() {
            for file in with_drop_ins(&place) {
                let name = file.strip_prefix(&place).unwrap_or(&file).to_string_lossy();
                // A file hides those of the same name in later places.
                if !seen.insert(name.to_string()) {
                    continue;
                }
                let (unit, drop_in) = name.split_once(".d/").unwrap_or((&name, ""));
                if drop_in.is_empty() {
                    let real = real_name(&file, unit, &places);
                    aliases.extend(real.map(|real| (unit.to_owned(), real)));
                }
                if drop_in.is_empty() || file.extension().is_some_and(|kind| kind == "conf") {
                    let of_unit = settings.entry(unit.to_owned()).or_default();
                    let read = UnitFile { place: position, settings: settings_in(&file)? };
                    of_unit.insert(drop_in.to_owned(), read);
                }
            }
        }
        Ok(Self { root: root.to_owned(), settings, aliases })
    }

    fn followers_of(&self, target: &str) -> Vec<String> {
        let instance = split(target).1;
        let mut followers = Followers::of(target, &[]);
        while let Some(unit) = followers.unasked().into_iter().next() {
            followers.learn(&unit, &self.properties(&unit, instance));
        }
        let instances = self.started_instances(&followers.units());
        let mut lasting = [followers.units(), instances].concat();
        lasting.retain(|unit| self.lasts(unit) && self.is_started(unit));
        // Other instances are found by their processes.
        followers.add(lasting.iter());
        followers.add_lasting(lasting);
        let mut found = followers.to_remember();
        found.retain(|unit| split(unit).2 != "swap" || self.is_started(unit));
        found
    }

    /// `instance` is that of the target.
    fn properties(&self, unit: &str, instance: &str) -> Properties {
        let is_on = |key| if self.is_on(unit, key) { "yes" } else { "no" }.to_owned();
        let needed = [self.words(unit, "Wants"), self.words(unit, "Requires"), self.linked(unit)];
        let mut parts = self.parts(unit, instance);
        parts.extend(self.aliases.get(unit).cloned());
        let properties = [
            ("ConsistsOf", parts.join(" ")),
            ("PropagatesStopTo", self.words(unit, "PropagatesStopTo").join(" ")),
            ("Wants", needed.concat().join(" ")),
            ("Triggers", self.triggered(unit).unwrap_or_default()),
            ("OnSuccess", self.words(unit, "OnSuccess").join(" ")),
            ("OnFailure", self.words(unit, "OnFailure").join(" ")),
            ("Accept", is_on("Accept")),
            ("Delegate", is_on("Delegate")),
            ("KillMode", self.words(unit, "KillMode").pop().unwrap_or_default()),
        ];
        properties.into_iter().map(|(name, value)| (name.to_owned(), value)).collect()
    }

    /// Returns the units that declare that they stop with `whole`. A template stands for all its
    /// instances. If it names `whole` by `%i`, only the `instance` of the target counts, because the
    /// others follow other clusters.
    fn parts(&self, whole: &str, instance: &str) -> Vec<String> {
        let is_part = |unit: &String| {
            let mut wholes = ["PartOf", "StopPropagatedFrom"].into_iter();
            wholes.any(|key| self.words(unit, key).iter().any(|name| name == whole))
        };
        let part = |unit: &String| {
            [unit.clone(), unit.replace("@.", &format!("@{instance}."))].into_iter().find(is_part)
        };
        self.settings.keys().filter(|unit| is_unit(unit)).filter_map(part).collect()
    }

    /// Returns the units that were enabled for a target.
    fn linked(&self, target: &str) -> Vec<String> {
        let (name, instance, "target") = split(target) else { return Vec::new() };
        let mut links = Vec::new();
        for place in PLACES.map(|place| self.root.join(place)) {
            for kind in ["wants", "requires"] {
                links.extend(entries(&place.join(format!("{target}.{kind}"))));
                if !instance.is_empty() {
                    links.extend(entries(&place.join(format!("{name}@.target.{kind}"))));
                }
            }
        }
        let units = links.iter().filter_map(|link| link.file_name()?.to_str());
        units.map(|unit| unit.replace("@.", &format!("@{instance}."))).collect()
    }

    /// Returns the unit that a timer, path or socket starts.
    fn triggered(&self, unit: &str) -> Option<String> {
        let (name, kind) = unit.rsplit_once('.')?;
        let key = match kind {
            "timer" | "path" => "Unit",
            "socket" if !self.is_on(unit, "Accept") => "Service",
            _ => return None,
        };
        self.words(unit, key).pop().or_else(|| Some(format!("{name}.service")))
    }

    /// Returns whether a service is active without a process, and has a command that ends it.
    fn lasts(&self, unit: &str) -> bool {
        let has = |key| !self.words(unit, key).is_empty();
        self.is_on(unit, "RemainAfterExit") && (has("ExecStop") || has("ExecStopPost"))
    }

    /// Returns whether a unit has run a command, and has not ended since.
    fn is_started(&self, unit: &str) -> bool {
        self.root.join(format!("run/systemd/units/invocation:{unit}")).is_symlink()
    }

    /// Returns the started instances of the templates among these units.
    fn started_instances(&self, units: &[String]) -> Vec<String> {
        let is_instance = |unit: &&str| {
            let (name, _, kind) = split(unit);
            unit.contains('@') && units.contains(&format!("{name}@.{kind}"))
        };
        let links = entries(&self.root.join("run/systemd/units"));
        let names = links.iter().filter_map(|link| link.file_name()?.to_str());
        let started = names.filter_map(|name| name.strip_prefix("invocation:"));
        started.filter(is_instance).map(str::to_owned).collect()
    }

    fn is_on(&self, unit: &str, key: &str) -> bool {
        let value = self.words(unit, key).pop().unwrap_or_default().to_lowercase();
        !["", "0", "no", "n", "false", "f", "off"].contains(&value.as_str())
    }

    /// Returns the words that a unit, its template and the drop-ins for its prefixes assign to a key.
    fn words(&self, unit: &str, key: &str) -> Vec<String> {
        let mut files: BTreeMap<_, &UnitFile> = BTreeMap::new();
        for (name, file) in owners(unit).iter().filter_map(|it| self.settings.get(it)).flatten() {
            // A file hides a less specific one of the same name, except a drop-in in an earlier place.
            if name.is_empty() || files.get(name).is_none_or(|other| file.place <= other.place) {
                files.insert(name, file);
            }
        }
        let settings = files.into_values().flat_map(|file| &file.settings);
        let values = settings.filter(|(name, _)| *name == key).map(|(_, value)| value);
        let words = values.flat_map(|value| value.split_whitespace());
        words.map(|word| with_specifiers(word, unit)).collect()
    }
}

/// Returns the names whose files apply to a unit. Of two drop-ins with one name, systemd takes the later one.
fn owners(unit: &str) -> Vec<String> {
    let (name, instance, kind) = split(unit);
    let prefixes: Vec<_> = name.match_indices('-').map(|(at, _)| &name[..=at]).collect();
    let forms = |name: &str| [format!("{name}@.{kind}"), format!("{name}@{instance}.{kind}")];
    let plain = prefixes.iter().map(|prefix| format!("{prefix}.{kind}"));
    if unit.contains('@') {
        prefixes.iter().copied().flat_map(forms).chain(plain).chain(forms(name)).collect()
    } else {
        plain.chain([unit.to_owned()]).collect()
    }
}

/// Replaces the specifiers that stand for parts of the name of `unit`.
fn with_specifiers(word: &str, unit: &str) -> String {
    let (name, instance, _) = split(unit);
    let last = name.rsplit('-').next().unwrap_or(name);
    let stem = unit.rsplit_once('.').map_or(unit, |(stem, _)| stem);
    let meanings = [("%i", instance), ("%j", last), ("%n", unit), ("%N", stem), ("%p", name)];
    meanings.iter().fold(word.to_owned(), |word, (mark, meaning)| word.replace(mark, meaning))
}

/// Returns the unit that the `file` of `unit` is a link to, if that is another one in one of the `places`.
fn real_name(file: &Path, unit: &str, places: &[PathBuf]) -> Option<String> {
    let target = file.parent()?.join(fs::read_link(file).ok()?);
    let place = fs::canonicalize(target.parent()?).ok()?;
    let real = target.file_name()?.to_str()?.replace("@.", &format!("@{}.", split(unit).1));
    (is_unit(&real) && real != unit && places.iter().any(|it| place.starts_with(it)))
        .then_some(real)
}

/// Returns the name, the instance and the type of a unit.
fn split(unit: &str) -> (&str, &str, &str) {
    let (name, kind) = unit.rsplit_once('.').unwrap_or((unit, ""));
    let (name, instance) = name.split_once('@').unwrap_or((name, ""));
    (name, instance, kind)
}

/// Returns false for other files in the same directories, such as copies that an editor has left, and
/// for the prefix of a drop-in.
fn is_unit(name: &str) -> bool {
    let (name, _, kind) = split(name);
    ["service", "socket", "target", "mount", "automount", "swap", "timer", "path", "slice", "scope"]
        .contains(&kind)
        && !name.ends_with('-')
}

fn settings_in(file: &Path) -> Result<Vec<Setting>, String> {
    match fs::read(file) {
        Ok(text) => Ok(settings(&String::from_utf8_lossy(&text))),
        Err(why) if matches!(why.kind(), ErrorKind::NotFound | ErrorKind::IsADirectory) => {
            Ok(Vec::new())
        }
        Err(why) => Err(format!("{}: {why}", file.display())),
    }
}

fn settings(text: &str) -> Vec<Setting> {
    let lines = text.trim_start_matches('\u{feff}').lines();
    let lines: Vec<_> = lines.filter(|line| !line.trim_start().starts_with(['#', ';'])).collect();
    let text = lines.join("\n").replace("\\\n", " ");
    let (mut section, mut settings) = ("", Vec::new());
    for line in text.lines().map(str::trim) {
        if line.starts_with('[') {
            section = line;
        } else if let Some((key, value)) = line.split_once('=')
            && let Some((_, key)) = KEYS.iter().find(|known| **known == (section, key.trim_end()))
        {
            settings.push((*key, value.to_owned()));
        }
    }
    settings
}

/// The keys that matter here, each with its section.
const KEYS: [(&str, &str); 16] = [
    ("[Unit]", "PartOf"),
    ("[Unit]", "StopPropagatedFrom"),
    ("[Unit]", "PropagatesStopTo"),
    ("[Unit]", "Wants"),
    ("[Unit]", "Requires"),
    ("[Unit]", "OnSuccess"),
    ("[Unit]", "OnFailure"),
    ("[Timer]", "Unit"),
    ("[Path]", "Unit"),
    ("[Socket]", "Service"),
    ("[Socket]", "Accept"),
    ("[Service]", "Delegate"),
    ("[Service]", "KillMode"),
    ("[Service]", "RemainAfterExit"),
    ("[Service]", "ExecStop"),
    ("[Service]", "ExecStopPost"),
];

#[cfg(test)]
mod tests;
