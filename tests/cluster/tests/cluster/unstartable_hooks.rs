//! Hooks that cannot start, and files in the hooks' directory that are not hooks.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;

use control::hooks::Hooks;
use harness::{Bed, Seen, until};

use crate::state_directory::Mounted;
use crate::steps::escalate_with;
use crate::{three, with_script};

/// Prepares three nodes with this hook, with an escalation that would run after a failed demote.
fn prepare(hook: &str) -> Bed {
    let bed = Bed::prepare(&with_script(three(), "50-job", hook));
    let isolate = bed.dir().join("isolate");
    fs::write(&isolate, "#!/bin/sh\necho \"$BOSS_NODE\" >>\"${0%/*}/isolated\"\n").expect("ours");
    fs::set_permissions(&isolate, Permissions::from_mode(0o755)).expect("ours");
    for index in 0..bed.size() {
        escalate_with(&bed, index, &[&isolate], "100ms");
    }
    bed
}

#[test]
fn a_program_that_does_not_start_fails_the_promote_without_an_escalation() {
    // Like a program for another processor: only a start shows the error.
    let mut bed = prepare("\u{7f}ELF, but for another processor");
    bed.start_all().expect("started");
    for index in 0..bed.size() {
        bed.logged(index, "promote failed: 50-job could not be started: Exec format error");
        bed.logged(index, ": all hooks succeeded");
    }
    assert!(!bed.dir().join("isolated").exists(), "what never ran holds nothing");
    bed.judge(None);
}

#[test]
fn a_hook_that_cannot_start_makes_its_node_ineligible_without_an_escalation() {
    let mut bed = prepare("#!/bin/sh\r\nexit 0\r\n");
    bed.start_all().expect("started");
    let refuses = |seen: &Seen| {
        let why = seen.status()?.this.why_not.clone()?;
        (why.contains("50-job") && why.contains("carriage return")).then_some(())
    };
    bed.until("all three refuse the hook", |seen| {
        seen.iter().all(|it| refuses(it).is_some()).then_some(())
    });
    // The list arrives a moment after the reason.
    let job = until("the hook is listed", || {
        let hooks = bed.client(0).hooks().expect("it answers");
        let hooks: Hooks = serde_json::from_value(hooks).expect("its document");
        hooks.files.into_iter().find(|file| file.hook == "50-job")
    });
    assert!(!job.runs && job.why_not.as_ref().is_some_and(|why| why.contains("sed -i")), "{job:?}");

    // Repaired as the message says.
    let mended = bed.node(1).dir.join("hooks.d/50-job");
    fs::write(&mended, "#!/bin/sh\nexit 0\n").expect("ours");
    let boss = bed.boss();
    assert_eq!(boss.index, 1);
    assert!(!bed.dir().join("isolated").exists(), "no escalation was needed");
    bed.judge(Some(&boss));
}

#[test]
fn hooks_on_a_file_system_without_the_right_to_execute_make_their_node_ineligible() {
    let mut bed = Bed::prepare(&three());
    let hooks = bed.node(0).dir.join("hooks.d");
    let options = ["-t", "tmpfs", "-o", "noexec,mode=755", "boss-test"];
    let Some(_disk) = Mounted::over(&hooks, &options) else {
        println!("SKIPPED hooks_on_a_file_system_without_the_right_to_execute: no right to mount");
        return;
    };
    fs::write(hooks.join("50-job"), "#!/bin/sh\nexit 0\n").expect("ours");
    fs::set_permissions(hooks.join("50-job"), Permissions::from_mode(0o755)).expect("ours");
    bed.start_all().expect("started");
    bed.until("the node refuses its hook", |seen| {
        let why = seen[0].status()?.this.why_not.clone()?;
        (why.contains("50-job") && why.contains("noexec")).then_some(())
    });
    let boss = bed.boss();
    assert_ne!(boss.index, 0);
    bed.judge(Some(&boss));
}

#[test]
fn copies_that_editors_packages_and_people_leave_do_not_run_and_are_named() {
    const JOB: &str = "#!/bin/sh\necho \"${0##*/} $1\" >>\"$BOSS_RUN_DIRECTORY/../job\"\n";
    let copies = ["50-job.bak", "50-job.orig", "50-job.ucf-old", "50-job.pacsave", "#50-job#"];
    let plan = copies
        .iter()
        .fold(with_script(three(), "50-job", JOB), |plan, name| with_script(plan, name, JOB));
    let mut bed = Bed::start(&plan);
    let boss = bed.boss();
    let job = fs::read_to_string(bed.node(boss.index).dir.join("job")).expect("it ran");
    assert!(job.lines().all(|line| line.starts_with("50-job ")), "{job}");
    assert_eq!(job.lines().filter(|line| line.ends_with(" promote")).count(), 1, "{job}");
    for copy in copies {
        bed.logged(boss.index, &format!("{copy} is skipped"));
    }
    bed.judge(Some(&boss));
}
