//! The commands of bossctl that take the job away from a node. They check first whether the change
//! is possible, and can wait for it.

use std::process::{Output, Stdio};

use bossctl::playground::cluster::Plan;
use control::preview::{OrderKind, Preview, PreviewOrder};
use harness::{Acting, Bed, bossctl, until};

use crate::steps::{drain, quick, undrain, whole};
use crate::with_script;

/// Runs bossctl against this node to its end. Also returns its process id, which is in the log.
pub(crate) fn run(bed: &Bed, asked: usize, words: &[&str]) -> (Output, u32) {
    let node = bed.node(asked);
    let mut command = node.command(&bossctl());
    let child = command
        .arg("--socket")
        .arg(node.socket())
        .args(words)
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("it runs");
    let pid = child.id();
    (child.wait_with_output().expect("ours"), pid)
}

/// Runs bossctl, checks its exit status, and returns both of its outputs.
#[track_caller]
pub(crate) fn says(bed: &Bed, asked: usize, words: &[&str], code: i32) -> (String, String) {
    let (output, _) = run(bed, asked, words);
    let text = |bytes: Vec<u8>| String::from_utf8(bytes).expect("text");
    let said = (text(output.stdout), text(output.stderr));
    assert_eq!(output.status.code(), Some(code), "{words:?}: {said:?}");
    said
}

pub(crate) fn name(bed: &Bed, index: usize) -> String {
    bed.node(index).name.clone()
}

pub(crate) fn start() -> (Bed, Acting) {
    start_plan(&quick(&["alpha", "beta", "gamma"]))
}

pub(crate) fn start_plan(plan: &Plan) -> (Bed, Acting) {
    let mut bed = Bed::start(plan);
    let boss = whole(&mut bed);
    (bed, boss)
}

#[test]
fn a_switchover_is_followed_step_by_step_until_the_new_boss_acts() {
    let (mut bed, boss) = start();
    let (to, asked) = ((boss.index + 1) % 3, (boss.index + 2) % 3);
    let to = name(&bed, to);
    let (said, steps) = says(&bed, asked, &["switchover", "--to", &to, "--wait"], 0);
    let after = bed.boss_after(&boss);
    assert_eq!(after.name, to);
    assert!(said.contains(&format!("{to} became boss, epoch {}", after.epoch)), "{said}");
    let first = format!("{} is boss, epoch {}", boss.name, boss.epoch);
    let last = format!("{to} is boss, epoch {}", after.epoch);
    let begins = steps.lines().next().is_some_and(|line| line.ends_with(&first));
    // A bossctl that connects late sees only the last steps.
    assert!(begins || !steps.contains(&first), "{steps}");
    assert!(steps.lines().last().is_some_and(|line| line.ends_with(&last)), "{steps}");
    bed.judge(Some(&after));
}

#[test]
fn a_resignation_and_a_drain_of_the_boss_are_waited_for_until_another_acts() {
    let (mut bed, first) = start();
    let (said, _) = says(&bed, first.index, &["resign", "--wait", "--timeout", "25s"], 0);
    let second = bed.boss_after(&first);
    assert!(said.contains(&format!("{} became boss", second.name)), "{said}");
    let second = whole(&mut bed);
    let (said, _) = says(&bed, second.index, &["drain", "--force", "--wait"], 0);
    let third = bed.boss_after(&second);
    let wanted = format!("{} is out of service; the boss is {}", second.name, third.name);
    assert!(said.contains(&wanted), "{said}");
    bed.judge(Some(&third));
}

#[test]
fn an_order_without_a_possible_successor_is_not_sent_and_the_reasons_are_listed() {
    let (mut bed, boss) = start();
    let (one, other) = ((boss.index + 1) % 3, (boss.index + 2) % 3);
    let (drained, fit) = (name(&bed, one), name(&bed, other));
    drain(&bed, boss.index, &drained).expect("two others could");
    // Ask a follower; the leader answers.
    let words = ["switchover", "--to", &drained];
    let (_, told) = says(&bed, other, &words, 1);
    assert!(told.contains(&format!("{drained} could not be boss: it is drained")), "{told}");
    assert!(told.contains(&format!("{fit} could be boss")), "{told}");
    assert!(told.contains(&format!("bossctl: {drained} cannot take over")), "{told}");
    let (shown, _) = says(&bed, other, &[&words[..], &["--dry-run"]].concat(), 1);
    assert!(shown.contains(&format!("as predicted by {}", boss.name)), "{shown}");
    drain(&bed, boss.index, &fit).expect("the boss could");
    let (_, told) = says(&bed, one, &["resign", "--wait"], 1);
    assert!(told.contains("no other node could be boss"), "{told}");
    says(&bed, one, &["drain", &boss.name], 1);
    // None of these commands had an effect.
    bed.agree_on(&boss);
    undrain(&bed, boss.index, &fit).expect("it is drained");
    let order = PreviewOrder { order: OrderKind::Resign, node: None, force: None };
    let preview = until("a preview that says yes", || {
        let document = bed.client(one).preview(&order).expect("foreseen");
        let preview: Preview = serde_json::from_value(document).expect("a preview");
        preview.accepted.then_some(preview)
    });
    assert_eq!((preview.leader, preview.successor), (boss.name.clone(), Some(fit.clone())));
    let (shown, _) = says(&bed, one, &["resign", "--dry-run"], 0);
    assert!(shown.contains(&format!("{fit} would take over")), "{shown}");
    bed.agree_on(&boss);
    bed.judge(Some(&boss));
}

#[test]
fn a_switchover_to_a_node_whose_hooks_fail_ends_with_why() {
    let flags = tempfile::tempdir().expect("a directory");
    let flag = |node: &str| flags.path().join(node);
    let script = format!(
        "#!/bin/sh\n[ \"$1\" != promote ] || [ ! -e {}/$BOSS_NODE ] || {{ echo no room; exit 3; }}\n",
        flags.path().display()
    );
    let plan = with_script(quick(&["alpha", "beta", "gamma"]), "50-job", &script);
    let (mut bed, boss) = start_plan(&plan);
    let to = name(&bed, (boss.index + 1) % 3);
    std::fs::write(flag(&to), "").expect("writable");
    // From the third member, which has neither run the hook nor given up its role.
    let asked = (boss.index + 2) % 3;
    let (said, why) = says(&bed, asked, &["switchover", "--to", &to, "--wait"], 1);
    assert!(said.contains(&format!("hands over to {to}")), "{said}");
    assert!(why.contains(&format!("{to} did not become boss")), "{why}");
    assert!(why.contains("50-job exited with status 3") && why.contains("no room"), "{why}");
    // The advice names the right log, which has the cause.
    let log = bed.node((boss.index + 1) % 3).log();
    assert!(why.contains(&format!("For details, read {}", log.display())), "{why}");
    bed.logged((boss.index + 1) % 3, "no room");
    let after = bed.boss_after(&boss);
    assert_ne!(after.name, to);
    bed.judge(Some(&after));
}

#[test]
fn without_a_leader_a_preview_reports_the_missing_quorum() {
    let (mut bed, boss) = start();
    let (one, other) = ((boss.index + 1) % 3, (boss.index + 2) % 3);
    bed.host_dies(boss.index);
    bed.host_dies(other);
    bed.until("a node that knows that it is alone", |seen| {
        let status = seen[one].status()?;
        let led = status.members.iter().any(|member| member.leader);
        (!led && status.quorum.connected == 1).then_some(())
    });
    for words in [&["resign", "--dry-run"][..], &["drain", "--wait"]] {
        let (_, told) = says(&bed, one, words, 75);
        assert!(told.contains("without a quorum"), "{told}");
    }
    bed.judge(None);
}
