//! Finds out whether any unit is linked to a target or may follow it in another way, from the
//! directories of systemd. This needs no process and no request to systemd.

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

/// Returns the files of a directory for units, and those of their drop-ins.
pub(super) fn with_drop_ins(directory: &Path) -> Vec<PathBuf> {
    let is_drop_in = |path: &PathBuf| path.extension().is_some_and(|kind| kind == "d");
    let (drop_ins, mut files): (Vec<_>, Vec<_>) =
        entries(directory).into_iter().partition(is_drop_in);
    files.extend(drop_ins.iter().flat_map(|directory| entries(directory)));
    files
}

pub(super) fn entries(directory: &Path) -> Vec<PathBuf> {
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

/// All directories for links and drop-ins that systemd.unit(5) lists, in its order.
pub(super) const PLACES: [&str; 13] = [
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
