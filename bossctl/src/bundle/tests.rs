//! `tar` can read bundles, and a bundle is installed completely or not at all.

use std::fs;
use std::os::unix::fs::{MetadataExt, PermissionsExt, symlink};
use std::path::Path;
use std::process::Command;

use super::*;

fn bundle(config: Option<&str>) -> Bundle {
    Bundle {
        ca: "authority\n".to_owned(),
        certificate: "certificate\n".to_owned(),
        key: "key\n".to_owned(),
        config: config.map(str::to_owned),
        ..Bundle::default()
    }
}

/// Returns a bundle with all files. The path of one hook is longer than the field of a name.
fn whole_bundle() -> Bundle {
    let hooks = [("50-job".to_owned(), "#!/bin/sh\n", 0o755), ("x".repeat(100), "notes\n", 0o644)];
    Bundle {
        node: Some("[node]\n".to_owned()),
        hooks: hooks.map(|(name, text, mode)| (name, HookFile::new(text.to_owned(), mode))).into(),
        ..bundle(Some("[cluster]\n"))
    }
}

fn several() -> Archive {
    let names = ["db", "web"].map(|name| Some(name.to_owned()));
    Archive { clusters: names.map(|name| (name, whole_bundle())).into() }
}

fn modes(below: &Path) -> Vec<(String, u32)> {
    let mut found = Vec::new();
    let mut todo = vec![below.to_owned()];
    while let Some(path) = todo.pop() {
        for entry in fs::read_dir(path).expect("a directory").flatten() {
            let meta = entry.metadata().expect("there");
            let name = entry.path().strip_prefix(below).expect("below").display().to_string();
            found.push((name, meta.permissions().mode() & 0o7777));
            if meta.is_dir() {
                todo.push(entry.path());
            }
        }
    }
    found.sort();
    found
}

fn all_modes() -> Vec<(String, u32)> {
    [
        ("cluster.toml", 0o644),
        ("hooks.d", 0o755),
        ("tls", 0o700),
        ("tls/ca.crt", 0o644),
        ("tls/node.crt", 0o644),
        ("tls/node.key", 0o600),
    ]
    .map(|(name, mode)| (name.to_owned(), mode))
    .to_vec()
}

#[test]
fn a_bundle_is_read_as_it_was_written_and_tar_reads_it_too() {
    let home = tempfile::tempdir().expect("a directory");
    let path = home.path().join("alpha.bundle");
    // A whole block, and one byte more.
    let configs = [None, Some("a".repeat(512)), Some("b".repeat(513))];
    let alone = configs.iter().map(|config| bundle(config.as_deref())).chain([whole_bundle()]);
    for made in alone.map(Archive::from).chain([several()]) {
        drop(fs::remove_file(&path));
        made.write(&path).expect("written");
        assert_eq!(fs::metadata(&path).expect("there").permissions().mode() & 0o777, 0o600);
        assert_eq!(Archive::read(&path).expect("a bundle"), made);
    }
    assert!(several().write(&path).is_err(), "one that is there is not overwritten");
    let to = home.path().join("to");
    fs::create_dir(&to).expect("a directory");
    let tar = Command::new("tar").arg("-C").arg(&to).arg("-xpf").arg(&path).status();
    assert!(tar.expect("tar is everywhere").success());
    assert_eq!(fs::read_to_string(to.join("boss@web/tls/node.key")).expect("there"), "key\n");
    let modes = modes(&to);
    let long = format!("boss@db/hooks.d/{}", "x".repeat(100));
    for (name, wanted) in
        [("boss@web/tls/node.key", 0o600), ("boss@db/hooks.d/50-job", 0o755), (&*long, 0o644)]
    {
        let mode = modes.iter().find(|(found, _)| found == name).map(|(_, mode)| *mode);
        assert_eq!(mode, Some(wanted), "{name}");
    }
}

/// The bundle of a server with one cluster is the same as before there were several, so that an
/// earlier version installs it, and refuses others.
#[test]
fn only_a_bundle_of_several_clusters_has_files_that_earlier_versions_do_not_know() {
    let known = ["tls/ca.crt", "tls/node.crt", "tls/node.key", "cluster.toml"];
    let names = |archive: Archive| {
        let files = tar::files(&archive.bytes()).expect("an archive");
        files.into_keys().collect::<Vec<_>>()
    };
    let mut one = names(bundle(Some("[cluster]\n")).into());
    one.sort_by_key(|name| known.iter().position(|known| known == name));
    assert_eq!(one, known);
    assert!(names(several()).iter().all(|name| !known.contains(&name.as_str())));
}

#[test]
fn an_invalid_bundle_is_refused_with_the_reason() {
    let home = tempfile::tempdir().expect("a directory");
    let path = home.path().join("alpha.bundle");
    let whole = Archive::from(bundle(Some("x"))).bytes();
    let mut damaged = whole.clone();
    damaged[3] ^= 1;
    let strange = |name: &str| tar::archive(&[(name, 0o644, b"root")]);
    let mixed = Archive {
        clusters: [(None, bundle(None))].into_iter().chain(several().clusters).collect(),
    };
    for (bytes, words) in [
        (&whole[..700], "is truncated"),
        (&whole[..512], "is truncated"),
        (&damaged, "damaged"),
        (&strange("../passwd"), "../passwd"),
        (&strange("/etc/boss/cluster.toml"), "/etc/boss/cluster.toml"),
        (&strange("boss@../x/cluster.toml"), "boss@../x"),
        (&strange("boss@web/../boss/cluster.toml"), "boss@web/.."),
        (&strange("boss@web/hooks.d/../node.toml"), "hooks.d/.."),
        (&strange("hooks.d/.hidden"), "hooks.d/.hidden"),
        (&strange("tls/ca.crt"), "no tls/node.crt"),
        (&mixed.bytes(), "with and without the name"),
        (&[], "is truncated"),
        (&tar::archive(&[]), "no tls/ca.crt"),
    ] {
        fs::write(&path, bytes).expect("writable");
        let told = Archive::read(&path).expect_err(words).to_string();
        assert!(told.contains(words) && told.contains("--bundle"), "{words}: {told}");
    }
}

#[test]
fn a_bundle_replaces_the_example_and_can_be_installed_twice() {
    let home = tempfile::tempdir().expect("a directory");
    let to = home.path().join("boss");
    fs::create_dir_all(to.join("tls")).expect("a directory");
    let example = include_str!("../../../etc/cluster.toml");
    fs::write(to.join("cluster.toml"), example).expect("writable");
    let made = bundle(Some("[cluster]\n"));
    for _ in 0..2 {
        let installed = install(&made, &to, false).expect("installed");
        assert_eq!(installed.files.len(), 4);
        assert_eq!(modes(&to), all_modes());
        assert_eq!(fs::read_to_string(to.join("cluster.toml")).expect("there"), "[cluster]\n");
    }
}

#[test]
fn without_force_an_installation_over_other_files_changes_nothing() {
    let home = tempfile::tempdir().expect("a directory");
    let to = home.path();
    install(&bundle(Some("[cluster]\n")), to, false).expect("installed");
    fs::write(to.join("tls/keep.txt"), "mine").expect("writable");
    let other = Bundle { key: "another\n".to_owned(), ..bundle(Some("[cluster]\nname = 1\n")) };
    for wanted in [other.clone(), Bundle { config: None, ..other.clone() }] {
        let told = install(&wanted, to, false).expect_err("another key").to_string();
        assert!(told.contains("node.key already exists") && told.contains("--force"), "{told}");
    }
    let config = Bundle { key: "key\n".to_owned(), ..other.clone() };
    let told = install(&config, to, false).expect_err("another file").to_string();
    assert!(told.contains("cluster.toml already exists"), "{told}");
    assert_eq!(fs::read_to_string(to.join("tls/node.key")).expect("there"), "key\n");
    assert_eq!(fs::read_to_string(to.join("cluster.toml")).expect("there"), "[cluster]\n");

    install(&other, to, true).expect("forced");
    assert_eq!(fs::read_to_string(to.join("tls/node.key")).expect("there"), "another\n");
    assert_eq!(fs::read_to_string(to.join("tls/keep.txt")).expect("kept"), "mine");
    assert!(!to.join(".bundle.new").exists());
}

#[test]
fn the_files_of_several_clusters_are_installed_together_or_not_at_all() {
    let home = tempfile::tempdir().expect("a directory");
    let [db, web] = ["boss@db", "boss@web"].map(|name| home.path().join(name));
    let made = whole_bundle();
    fs::create_dir_all(web.join("hooks.d")).expect("a directory");
    fs::write(web.join("hooks.d/50-job"), "#!/bin/true\n").expect("writable");
    let both = [(&made, db.as_path()), (&made, web.as_path())];
    let told = install_all(&both, false).expect_err("another hook").to_string();
    assert!(told.contains("boss@web/hooks.d/50-job already exists"), "{told}");
    assert!(!db.exists());
    // The second one cannot be written: something of an operator is in its way.
    fs::create_dir_all(web.join("tls/old")).expect("a directory");
    install_all(&both, true).expect_err("it is no file");
    assert!(!db.exists() && !web.join(".bundle.new").exists(), "no copy of a key is left");

    fs::remove_dir_all(&web).expect("ours");
    let installed = install_all(&both, false).expect("installed");
    assert_eq!(installed.files.len(), 14);
    assert_eq!(modes(&db), modes(&web));
    let mode_of = |name: &str| modes(&web).into_iter().find(|(it, _)| it == name).map(|it| it.1);
    assert_eq!((mode_of("hooks.d/50-job"), mode_of("node.toml")), (Some(0o755), Some(0o644)));
}

#[test]
fn directories_that_are_links_to_another_file_system_stay_so() {
    let home = tempfile::tempdir().expect("a directory");
    let other = tempfile::tempdir_in("/dev/shm").expect("a directory");
    for name in ["tls", "hooks.d"] {
        fs::create_dir(other.path().join(name)).expect("ours");
        symlink(other.path().join(name), home.path().join(name)).expect("ours");
    }
    fs::write(other.path().join("tls/.bundle.new"), "left by a crash").expect("ours");
    fs::create_dir(other.path().join("tls/lost+found")).expect("ours");
    for key in ["key\n", "another\n"] {
        let made = Bundle { key: key.to_owned(), ..whole_bundle() };
        install(&made, home.path(), true).expect("installed");
        assert_eq!(fs::read_to_string(other.path().join("tls/node.key")).expect("there"), key);
    }
    let modes = modes(other.path());
    assert!(modes.contains(&("tls/node.key".to_owned(), 0o600)), "{modes:?}");
    assert!(modes.contains(&("hooks.d/50-job".to_owned(), 0o755)), "{modes:?}");
    assert_eq!(modes.len(), 8, "{modes:?}");
}

#[test]
fn only_force_switches_a_hook_on_or_off() {
    let home = tempfile::tempdir().expect("a directory");
    let with = |mode| Bundle {
        hooks: [("50-job".to_owned(), HookFile::new("#!/bin/sh\n".to_owned(), mode))].into(),
        ..bundle(None)
    };
    install(&with(0o755), home.path(), false).expect("installed");
    let told = install(&with(0o644), home.path(), false).expect_err("it would not run").to_string();
    assert!(told.contains("50-job already exists"), "{told}");
}

#[test]
fn another_file_beside_the_certificates_stays_the_same_file() {
    let home = tempfile::tempdir().expect("a directory");
    let (made, own) = (bundle(None), home.path().join("tls/keep.txt"));
    install(&made, home.path(), false).expect("installed");
    let before = fs::File::create(&own).expect("ours");
    install(&made, home.path(), false).expect("installed");
    assert_eq!(own.metadata().expect("kept").ino(), before.metadata().expect("open").ino());
}

#[test]
fn an_interrupted_installation_is_completed_by_the_next_one() {
    let home = tempfile::tempdir().expect("a directory");
    let to = home.path();
    let made = bundle(Some("[cluster]\n"));
    // Killed while staging the files: the incomplete key has no effect.
    fs::create_dir_all(to.join(".bundle.new/tls")).expect("a directory");
    fs::write(to.join(".bundle.new/tls/node.key"), "ke").expect("writable");
    install(&made, to, false).expect("installed");
    assert_eq!(modes(to), all_modes());
    // Killed between the two renames.
    fs::remove_dir_all(to.join("tls")).expect("there");
    install(&made, to, false).expect("installed");
    assert_eq!(modes(to), all_modes());
}
