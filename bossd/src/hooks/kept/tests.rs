//! Tests that copies stay as they were, and that changes of the files are reported.

use std::os::unix::fs::PermissionsExt;

use super::now::{Now, PIECE};
use super::*;

struct Bench {
    home: tempfile::TempDir,
}

impl Bench {
    fn new() -> Self {
        let home = tempfile::tempdir().expect("a directory");
        for directory in ["hooks.d", "run"] {
            fs::create_dir(home.path().join(directory)).expect("a directory");
            chmod(&home.path().join(directory), 0o755);
        }
        Self { home }
    }

    fn run(&self) -> PathBuf {
        self.home.path().join("run")
    }

    fn path(&self, name: &str) -> PathBuf {
        self.home.path().join("hooks.d").join(name)
    }

    fn hook(&self, name: &str, text: &str) -> Hook {
        fs::write(self.path(name), text).expect("ours");
        chmod(&self.path(name), 0o755);
        Hook::new(name, self.path(name))
    }

    fn keep(&self, hooks: &[Hook]) -> Vec<Hook> {
        keep(&self.run(), hooks).expect("kept")
    }
}

fn chmod(path: &Path, mode: u32) {
    fs::set_permissions(path, fs::Permissions::from_mode(mode)).expect("ours");
}

fn now(hook: &Hook) -> Now {
    hook.kept.as_ref().expect("kept").look(&hook.path).expect("no other look")
}

#[test]
fn a_copy_outlives_its_hook_and_only_we_can_read_it() {
    let bench = Bench::new();
    let hooks = [bench.hook("10-a", "#!/bin/sh\necho a\n"), bench.hook("20-b", "#!/bin/sh\n")];
    let kept = bench.keep(&hooks);
    assert_eq!(kept.iter().map(|hook| &hook.name).collect::<Vec<_>>(), ["10-a", "20-b"]);
    fs::remove_file(bench.path("10-a")).expect("ours");
    let copy = kept[0].kept.as_ref().and_then(|kept| kept.copy.clone()).expect("a copy");
    assert_eq!(fs::read_to_string(&copy).expect("there"), "#!/bin/sh\necho a\n");
    assert!(copy.ends_with("10-a"), "a script may ask for its name");
    assert_eq!(copy.metadata().expect("there").mode() & 0o7777, 0o700);
    // Another process knows only the paths.
    let paths = hooks.map(|hook| hook.path.display().to_string());
    assert_eq!(of_record(&bench.run(), &paths), kept);
    forget(&bench.run()).expect("ours");
    forget(&bench.run()).expect("there is nothing");
    assert!(!copy.exists() && !bench.run().join(HOME).exists());
    assert_eq!(of_record(&bench.run(), &paths)[0], Hook::new("10-a", &paths[0]));
    assert_eq!(changed(&bench.run()), None);
}

#[test]
fn a_change_is_found_in_each_piece_of_a_large_hook_and_so_is_a_damaged_copy() {
    let bench = Bench::new();
    for size in [2 * PIECE, 2 * PIECE + 1] {
        let text = "a".repeat(size);
        let hook = bench.keep(&[bench.hook("10-a", &text)]).remove(0);
        for at in [0, PIECE - 1, PIECE, size - 1] {
            bench.hook("10-a", &[&text[..at], "b", &text[at + 1..]].concat());
            assert_eq!(now(&hook), Now::Different, "{at} of {size}");
        }
        bench.hook("10-a", &text);
        assert_eq!(now(&hook), Now::Same);
        let copy = hook.kept.as_ref().and_then(|kept| kept.copy.clone()).expect("a copy");
        for other in [size - 1, size + 1] {
            fs::write(&copy, "a".repeat(other)).expect("ours");
            assert_eq!(now(&hook), Now::Different, "{other} for {size}");
        }
        fs::remove_file(copy).expect("ours");
        assert_eq!(now(&hook), Now::Different);
    }
}

#[test]
fn the_next_promote_keeps_its_own_hooks_and_no_others() {
    let bench = Bench::new();
    let (first, second) = (bench.hook("10-a", "1"), bench.hook("20-b", "2"));
    bench.keep(&[first]);
    // Leftovers of a process that died while it copied do no harm.
    fs::create_dir(bench.run().join(NEW)).expect("a directory");
    bench.keep(&[second]);
    let names: Vec<_> = entries(&bench.run()).into_iter().map(|entry| entry.name).collect();
    assert_eq!(names, ["20-b"]);
}

#[test]
fn a_changed_or_removed_hook_is_reported_with_the_remedy() {
    let bench = Bench::new();
    let hook = bench.hook("10-job", "#!/bin/sh\n");
    let hook = bench.keep(&[hook]).remove(0);
    let path = bench.path("10-job");
    let told = || changed(&bench.run()).unwrap_or_default();
    assert_eq!((now(&hook), told()), (Now::Same, String::new()));

    fs::rename(&path, bench.path("20-job")).expect("ours");
    assert_eq!(now(&hook), Now::Renamed(bench.path("20-job")));
    assert!(told().contains("10-job was renamed to 20-job") && told().contains("Rename it back"));

    fs::remove_file(bench.path("20-job")).expect("ours");
    assert_eq!(now(&hook), Now::Gone);
    assert!(told().contains("is not there any more") && told().contains("bossctl resign"));

    bench.hook("10-job", "#!/bin/sh\nexit 0\n");
    assert_eq!(now(&hook), Now::Different);
    assert!(told().contains("was changed"), "{}", told());

    // The same content in a new file.
    bench.hook("10-job", "#!/bin/sh\n");
    assert_eq!((now(&hook), told()), (Now::Same, String::new()));

    chmod(&path, 0o644);
    assert_eq!(now(&hook), Now::NotExecutable);
    assert!(told().contains("chmod +x"), "{}", told());

    // This fails like a broken disk.
    fs::remove_file(&path).expect("ours");
    std::os::unix::fs::symlink(&path, &path).expect("ours");
    assert!(matches!(now(&hook), Now::Unreadable(_)));
    assert!(told().contains("has become unreadable (Too many levels"), "{}", told());
}

#[test]
fn a_hook_that_is_too_large_for_a_copy_is_recognised_after_a_rename() {
    let bench = Bench::new();
    let hook = bench.hook("10-big", "");
    let file = File::options().write(true).open(&hook.path).expect("ours");
    file.set_len(MOST + 1).expect("a hole");
    let hook = bench.keep(&[hook]).remove(0);
    assert_eq!(hook.kept.as_ref().expect("kept").copy, None);
    assert_eq!(now(&hook), Now::Same);
    fs::rename(&hook.path, bench.path("20-big")).expect("ours");
    assert_eq!(now(&hook), Now::Renamed(bench.path("20-big")));
    fs::remove_file(bench.path("20-big")).expect("ours");
    assert!(changed(&bench.run()).expect("gone").contains("its demote will fail if bossd ends"));
    let open = hook.kept.as_ref().and_then(Kept::open_file).expect("this process has kept it");
    assert_eq!(open.metadata().expect("open").size(), MOST + 1);
}

#[test]
fn missing_and_untrusted_hooks_are_not_copied() {
    let bench = Bench::new();
    let hook = bench.hook("10-a", "#!/bin/sh\n");
    chmod(&hook.path, 0o757);
    let refused = keep(&bench.run(), std::slice::from_ref(&hook)).expect_err("untrusted");
    assert!(refused.contains("chmod go-w"), "{refused}");
    fs::remove_file(&hook.path).expect("ours");
    assert!(keep(&bench.run(), &[hook]).expect_err("gone").contains("10-a"));
}

#[test]
fn after_a_failed_demote_the_repaired_hook_and_its_copy_take_turns() {
    let bench = Bench::new();
    let hook = bench.hook("10-a", "#!/bin/sh\n");
    let hook = bench.keep(&[hook]).remove(0);
    let clone = hook.clone();
    let kept = hook.kept.as_ref().expect("kept");
    let mut turns = Vec::new();
    for success in [false, false, true] {
        turns.push(clone.kept.as_ref().expect("kept").turn_of_mended());
        kept.demoted(success);
    }
    turns.push(kept.turn_of_mended());
    assert_eq!(turns, [false, true, false, false]);
    kept.demoted(false);
    kept.demoted(true);
    assert!(kept.turn_of_mended(), "the version that has succeeded is called again");
}

#[test]
fn the_copy_of_a_hook_finds_the_files_around_the_original() {
    let bench = Bench::new();
    bench.hook("lib.sh", "");
    fs::write(bench.home.path().join("settings"), "").expect("ours");
    let hooks = bench.keep(&[bench.hook("10-a", "#!/bin/sh\n"), bench.hook("20-b", "#!/bin/sh\n")]);
    let copy = hooks[0].kept.as_ref().and_then(|kept| kept.copy.clone()).expect("a copy");
    let beside = copy.parent().expect("a directory");
    assert!(beside.ends_with("hooks.d") && beside.join("lib.sh").exists());
    assert!(beside.join("../settings").exists());
    assert!(!beside.join("20-b").is_symlink(), "a copy as well");
    // A file that was added later is linked at the demote.
    let (kept, path) = (hooks[0].kept.as_ref().expect("kept"), &hooks[0].path);
    let differs = || kept.had_other_neighbours(path, kept.links()).expect("readable");
    let links = kept.links();
    assert!(!differs());
    bench.hook("later.sh", "");
    assert!(differs());
    kept.show_neighbours(path);
    assert!(beside.join("later.sh").exists() && !differs());
    assert!(kept.had_other_neighbours(path, links).expect("readable"), "a link does not hide it");
    let unreadable = bench.home.path().join("settings/10-a");
    assert!(kept.had_other_neighbours(&unreadable, kept.links()).is_err());
    fs::write(beside.join("../written"), "").expect("ours");
    assert!(differs(), "the hook would have written it elsewhere");
    forget(&bench.run()).expect("ours");
    assert!(bench.path("lib.sh").exists(), "only the links go");
}

#[test]
fn a_missing_link_is_found_while_another_thread_hangs_in_making_one() {
    let bench = Bench::new();
    let hook = bench.keep(&[bench.hook("10-a", "#!/bin/sh\n")]).remove(0);
    let kept = hook.kept.expect("a copy");
    fs::write(bench.path("job.pid"), "").expect("ours");
    let (tell, told) = std::sync::mpsc::channel();
    let _hangs = neighbours::alone();
    thread::spawn(move || tell.send(kept.had_other_neighbours(&hook.path, kept.links()).ok()));
    assert_eq!(told.recv_timeout(std::time::Duration::from_secs(30)), Ok(Some(true)));
}

#[test]
fn a_file_that_is_newer_than_the_promote_has_a_link_for_as_long_as_it_exists() {
    let bench = Bench::new();
    fs::write(bench.path("old"), "").expect("ours");
    let hooks = bench.keep(&[bench.hook("10-a", "#!/bin/sh\n"), bench.hook("20-b", "#!/bin/sh\n")]);
    let kept = hooks[1].kept.as_ref().expect("kept");
    let beside = |name| kept.copy.as_ref().expect("a copy").with_file_name(name);
    let (files, before) = (new_files::NewFiles::around(&hooks).expect("copies"), kept.links());
    fs::create_dir(bench.path("held")).expect("ours");
    for name in ["lock", "written"] {
        fs::write(bench.path(name), name).expect("ours");
        files.link();
    }
    assert_eq!(fs::read_to_string(beside("lock")).expect("it is linked"), "lock");
    assert_eq!(kept.links(), before + 2, "a copy that runs meanwhile may have missed them");
    assert!(!beside("held").is_symlink(), "a directory may be a lock that is free soon");

    fs::remove_file(beside("written"))
        .and_then(|()| fs::write(beside("written"), ""))
        .expect("ours");
    for name in ["old", "lock", "written"] {
        fs::remove_file(bench.path(name)).expect("ours");
    }
    files.link();
    fs::create_dir(beside("lock")).expect("the name is free again");
    assert!(beside("written").is_file(), "the comparison must find it");
    assert!(beside("old").is_symlink(), "a service that restarts writes its pid file anew");
}

#[test]
fn only_stale_links_of_new_files_are_removed_and_a_running_copy_learns_of_it() {
    let bench = Bench::new();
    fs::write(bench.path("old"), "").expect("ours");
    let hook = bench.keep(&[bench.hook("10-a", "#!/bin/sh\n")]).remove(0);
    let kept = hook.kept.as_ref().expect("kept");
    let beside = |name| kept.copy.as_ref().expect("a copy").with_file_name(name);
    let differs = |links| kept.had_other_neighbours(&hook.path, links).expect("readable");
    fs::rename(bench.path("old"), bench.path("lock")).expect("ours");
    new_files::NewFiles::around(std::slice::from_ref(&hook)).expect("a copy").link();
    let before = kept.links();
    assert!(!kept.remove_stale_links(&hook.path) && !differs(before));
    fs::remove_file(bench.path("lock")).expect("ours");
    assert!(kept.remove_stale_links(&hook.path));
    assert!(differs(before) && !differs(kept.links()));
    assert!(!beside("lock").is_symlink() && beside("old").is_symlink());
}

#[test]
fn a_program_that_may_only_be_executed_stays_open() {
    let bench = Bench::new();
    let path = bench.path("10-a");
    fs::copy("/bin/true", &path).expect("ours");
    chmod(&path, 0o111);
    chmod(bench.home.path(), 0o755);
    let as_another_user = move || {
        // Root could read it. This changes only one thread.
        let _ = nix::unistd::setfsuid(65_534.into());
        assert!(File::open(&path).is_err());
        let as_argument = read(&path, MOST, true).map(drop);
        assert!(as_argument.is_err(), "an interpreter could not read it for the demote");
        read(&path, MOST, false)
    };
    let (file, identity, text) =
        thread::spawn(as_another_user).join().expect("it ends").expect("open");
    assert_eq!(text, None);
    assert_eq!(identity, Identity::of(&file.metadata().expect("a file")));
}
