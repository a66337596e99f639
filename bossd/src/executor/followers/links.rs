//! Finds out whether any unit is linked to a target or may follow it in another way, and which
//! units are part of it, from the directories of systemd. This needs no process and no request to
//! systemd.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

/// Returns whether any unit starts with the target: by a link of an enabled unit, or by a drop-in
/// of the target.
pub(super) fn exist(target: &str) -> bool {
    exist_below(Path::new("/"), target)
}

fn exist_below(root: &Path, target: &str) -> bool {
    // Links to the template apply to each instance.
    let template = target.split_once('@').map(|(name, _)| format!("{name}@.target"));
    PLACES.iter().any(|place| {
        let names = [Some(target), template.as_deref()].into_iter().flatten();
        let mut directories = names.flat_map(|name| {
            ["wants", "requires", "d"].map(|kind| root.join(place).join(format!("{name}.{kind}")))
        });
        directories.any(|path| fs::read_dir(path).is_ok_and(|mut entries| entries.next().is_some()))
    })
}

/// Returns whether any unit may stop with the target: a unit is linked to it, a file of a unit names
/// it, or an operator has replaced its own file.
pub(super) fn may_be_followed(target: &str) -> bool {
    may_be_followed_below(Path::new("/"), target)
}

fn may_be_followed_below(root: &Path, target: &str) -> bool {
    // A unit may name an instance by a specifier, as in boss@%i.target.
    let name = target.find('@').map_or(target, |at| &target[..=at]);
    exist_below(root, target)
        || PLACES.iter().any(|place| {
            let is_packaged = place.starts_with("usr/lib/") || place.starts_with("lib/");
            let is_replaced = |path: &Path| {
                let file = path.file_name().unwrap_or_default().to_string_lossy();
                !is_packaged && file.starts_with(name)
            };
            let mut files = with_drop_ins(&root.join(place)).into_iter();
            files.any(|path| is_replaced(&path) || names(&path, name))
        })
}

/// What the files of systemd tell about the units that stop with a target.
#[derive(Debug, Default)]
pub(super) struct Parts {
    /// The units that are part of the target or of such a unit, and those that one of them triggers.
    pub(super) units: Vec<String>,
    /// All units of this host that have run a command and have not ended since.
    pub(super) started: Vec<String>,
}

pub(super) fn parts_of(target: &str) -> Parts {
    let invocations = entries(Path::new("/run/systemd/units"));
    let started = invocations.iter().filter_map(|link| {
        link.file_name()?.to_str()?.strip_prefix("invocation:").map(str::to_owned)
    });
    Parts { units: parts_below(Path::new("/"), target), started: started.collect() }
}

fn parts_below(root: &Path, target: &str) -> Vec<String> {
    let instance = target.split_once('@').and_then(|(_, rest)| rest.strip_suffix(".target"));
    let (mut seen, mut pairs) = (BTreeSet::new(), Vec::new());
    let mut triggers = BTreeMap::new();
    for place in PLACES.map(|place| root.join(place)) {
        for file in with_drop_ins(&place) {
            let name = file.strip_prefix(&place).unwrap_or(&file).to_string_lossy();
            let unit = match name.split_once(".d/") {
                None => &*name,
                Some((unit, _)) if file.extension().is_some_and(|kind| kind == "conf") => unit,
                Some(_) => continue,
            };
            // A file hides those of the same name in later places.
            if seen.insert(name.to_string()) {
                let text = fs::read_to_string(&file).unwrap_or_default();
                let wholes = values(&text, &WHOLES);
                pairs.extend(wholes.iter().filter_map(|whole| resolved(unit, whole, instance)));
                // A drop-in wins over the file of the unit.
                if let Some(triggered) = values(&text, &TRIGGERED).pop()
                    && (unit != name || !triggers.contains_key(unit))
                {
                    triggers.insert(unit.to_owned(), triggered);
                }
            }
        }
    }
    let mut found = vec![target.to_owned()];
    while let Some(at) = pairs.iter().position(|(_, whole)| found.contains(whole)) {
        let (part, _) = pairs.swap_remove(at);
        found.extend(triggered_by(&part, &triggers));
        found.push(part);
    }
    found.retain(|unit| unit != target);
    found
}

/// Returns the units that a timer, path or socket starts. `named` has those that a file names.
fn triggered_by(unit: &str, named: &BTreeMap<String, String>) -> Vec<String> {
    let Some((name, kind @ ("timer" | "path" | "socket"))) = unit.rsplit_once('.') else {
        return Vec::new();
    };
    let (template, instance) = name.split_once('@').unwrap_or_default();
    match named.get(unit).or_else(|| named.get(&format!("{template}@.{kind}"))) {
        Some(triggered) => vec![triggered.replace("%i", instance)],
        // With `Accept=yes`, each connection has an instance.
        None if kind == "socket" => vec![format!("{name}.service"), format!("{name}@.service")],
        None => vec![format!("{name}.service")],
    }
}

/// Returns the words that the file of a unit assigns to these keys, each with its section.
fn values(text: &str, keys: &[(&str, &str)]) -> Vec<String> {
    let is_setting = |line: &&str| !line.trim_start().starts_with(['#', ';']);
    let text = text.lines().filter(is_setting).collect::<Vec<_>>().join("\n").replace("\\\n", " ");
    let (mut section, mut words) = ("", Vec::new());
    for line in text.lines().map(str::trim) {
        if line.starts_with('[') {
            section = line;
        } else if let Some((key, value)) = line.split_once('=')
            && keys.contains(&(section, key.trim_end()))
        {
            words.extend(value.split_whitespace().map(str::to_owned));
        }
    }
    words
}

/// Returns a unit and what it is part of. `%i` counts only for the `instance` of the target, because
/// other instances of the unit follow other clusters.
fn resolved(unit: &str, whole: &str, instance: Option<&str>) -> Option<(String, String)> {
    if !whole.contains("%i") {
        return Some((unit.to_owned(), whole.to_owned()));
    }
    let instance = instance?;
    let own = format!("@{instance}.");
    let unit = unit.replace("@.", &own);
    unit.contains(&own).then(|| (unit, whole.replace("%i", instance)))
}

/// Returns the files of a directory for units, and those of their drop-ins.
fn with_drop_ins(directory: &Path) -> Vec<PathBuf> {
    let is_drop_in = |path: &PathBuf| path.extension().is_some_and(|kind| kind == "d");
    let (drop_ins, mut files): (Vec<_>, Vec<_>) =
        entries(directory).into_iter().partition(is_drop_in);
    files.extend(drop_ins.iter().flat_map(|directory| entries(directory)));
    files
}

fn entries(directory: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    entries.map(|entry| entry.path()).collect()
}

/// Returns whether a setting in this file has the name, or the file is a link to that name. A file
/// that cannot be read counts as one that has it.
fn names(file: &Path, name: &str) -> bool {
    if fs::read_link(file).is_ok_and(|to| to.to_string_lossy().contains(name)) {
        return true;
    }
    match fs::read(file) {
        Ok(text) => {
            let is_comment = |line: &str| line.trim_start().starts_with(['#', ';']);
            let text = String::from_utf8_lossy(&text);
            text.lines().any(|line| line.contains(name) && !is_comment(line))
        }
        Err(error) => !matches!(error.kind(), ErrorKind::NotFound | ErrorKind::IsADirectory),
    }
}

/// The keys that name the units with which a unit stops.
const WHOLES: [(&str, &str); 2] = [("[Unit]", "PartOf"), ("[Unit]", "StopPropagatedFrom")];
/// The keys that name the unit which a unit triggers.
const TRIGGERED: [(&str, &str); 3] =
    [("[Timer]", "Unit"), ("[Path]", "Unit"), ("[Socket]", "Service")];
/// All directories for links and drop-ins that systemd.unit(5) lists, in its order.
const PLACES: [&str; 13] = [
    "etc/systemd/system.control",
    "run/systemd/system.control",
    "run/systemd/transient",
    "run/systemd/generator.early",
    "etc/systemd/system",
    "etc/systemd/system.attached",
    "run/systemd/system",
    "run/systemd/system.attached",
    "run/systemd/generator",
    "usr/local/lib/systemd/system",
    "usr/lib/systemd/system",
    // The same if /usr is not merged.
    "lib/systemd/system",
    "run/systemd/generator.late",
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn links_are_found_in_every_unit_directory_of_systemd() {
        let home = tempfile::tempdir().expect("a directory");
        for place in PLACES {
            for (kind, entry) in [("wants", "a.service"), ("requires", "b.mount"), ("d", "x.conf")]
            {
                let directory = home.path().join(place).join(format!("boss.target.{kind}"));
                fs::create_dir_all(&directory).expect("writable");
                assert!(!exist_below(home.path(), "boss.target"), "an empty directory");
                fs::write(directory.join(entry), "").expect("writable");
                assert!(exist_below(home.path(), "boss.target"), "{place} {kind}");
                fs::remove_dir_all(directory).expect("ours");
            }
        }
        let of_all = home.path().join("run/systemd/generator/boss@.target.wants");
        fs::create_dir_all(&of_all).expect("writable");
        fs::write(of_all.join("a.service"), "").expect("writable");
        assert!(exist_below(home.path(), "boss@web.target"));
        assert!(!exist_below(home.path(), "boss.target"));
    }

    #[test]
    fn only_units_whose_valid_files_say_so_are_part_of_a_target() {
        let home = tempfile::tempdir().expect("a directory");
        let (packaged, etc) = ("usr/lib/systemd/system", "etc/systemd/system");
        let part = "[Unit]\nPartOf=boss.target\n";
        for (place, name, text) in [
            (packaged, "a.service", part),
            (etc, "b.service.d/boss.conf", "[Unit]\nPartOf = x.target \\\n  boss.target\n"),
            (etc, "c.service", "[Unit]\nStopPropagatedFrom=b.service\n"),
            (etc, "each@.service", "[Unit]\nPartOf=boss@%i.target\n"),
            (etc, "other@shop.service", "[Unit]\nPartOf=boss@%i.target\n"),
            (etc, "after.service", "[Unit]\nAfter=boss.target\n#PartOf=boss.target\n"),
            (etc, "misplaced.service", "[Service]\nPartOf=boss.target\n"),
            (etc, "old.service.d/boss.conf.bak", part),
            (packaged, "replaced.service", part),
            (etc, "replaced.service", "[Unit]\n"),
        ] {
            let file = home.path().join(place).join(name);
            fs::create_dir_all(file.parent().expect("below the root")).expect("writable");
            fs::write(file, text).expect("writable");
        }
        let mut parts = parts_below(home.path(), "boss.target");
        parts.sort();
        assert_eq!(parts, ["a.service", "b.service", "c.service"]);
        assert_eq!(parts_below(home.path(), "boss@web.target"), ["each@web.service"]);
    }

    #[test]
    fn what_a_part_triggers_is_a_part_too() {
        let home = tempfile::tempdir().expect("a directory");
        let part = "[Unit]\nPartOf=boss@%i.target boss.target\n";
        for (name, more) in [
            ("backup.timer", ""),
            ("calls.socket", ""),
            ("mail.path", "[Path]\nUnit=old.service\n"),
            ("mail.path.d/new.conf", "[Path]\nUnit=send.service\n"),
            ("each@.timer", "[Timer]\nUnit=job@%i.service\n"),
        ] {
            let file = home.path().join("etc/systemd/system").join(name);
            fs::create_dir_all(file.parent().expect("below the root")).expect("writable");
            fs::write(file, format!("{part}{more}")).expect("writable");
        }
        let services = |target| {
            let parts = parts_below(home.path(), target).into_iter();
            Vec::from_iter(parts.filter(|unit| unit.ends_with(".service")).collect::<BTreeSet<_>>())
        };
        let wanted =
            ["backup.service", "calls.service", "calls@.service", "job@.service", "send.service"];
        assert_eq!(services("boss.target"), wanted);
        assert_eq!(services("boss@web.target"), ["job@web.service"]);
    }

    #[test]
    fn a_target_may_be_followed_only_if_a_file_names_it_or_its_own_was_replaced() {
        let home = tempfile::tempdir().expect("a directory");
        let [packaged, etc] = ["usr/lib/systemd/system", "etc/systemd/system"].map(|place| {
            let place = home.path().join(place);
            fs::create_dir_all(&place).expect("writable");
            place
        });
        let own = "[Unit]\n# Write PartOf=boss.target\nDescription=Units\n";
        fs::write(packaged.join("boss.target"), own).expect("ours");
        fs::write(packaged.join("a.service"), "[Service]\nExecStart=a\n").expect("ours");
        fs::create_dir(etc.join("multi-user.target.wants")).expect("ours");
        let may_be = |target| may_be_followed_below(home.path(), target);
        assert!(!may_be("boss.target") && !may_be("boss@web.target"));

        let drop_in = etc.join("a.service.d");
        fs::create_dir(&drop_in).expect("ours");
        fs::write(drop_in.join("boss.conf"), "[Unit]\nPartOf=boss.target\n").expect("ours");
        assert!(may_be("boss.target") && !may_be("boss@web.target"));
        fs::write(drop_in.join("boss.conf"), "[Unit]\nPartOf=boss@%i.target\n").expect("ours");
        assert!(!may_be("boss.target") && may_be("boss@web.target"));
        fs::remove_dir_all(drop_in).expect("ours");

        let alias = etc.join("main.target");
        std::os::unix::fs::symlink(packaged.join("boss.target"), &alias).expect("ours");
        assert!(may_be("boss.target"));
        fs::remove_file(alias).expect("ours");
        assert!(!may_be("boss.target"));

        fs::write(etc.join("boss.target"), "[Unit]\nPropagatesStopTo=a.service\n").expect("ours");
        assert!(may_be("boss.target"));
    }
}
