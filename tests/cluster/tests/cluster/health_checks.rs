//! Health checks on real nodes: which failure moves the boss, which does not, and what operators see of
//! it.

use std::fs;
use std::path::PathBuf;

use control::interface::Switchover;
use control::model::{CheckState, Level, Member, Status};
use harness::{Bed, Edge, Line, agreed, until};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::apply::changed;
use crate::hooks_under_fire::{all_forked_end, ctl};
use crate::keepalived::write_script;
use crate::steps::{all_say, nobody_acts, quick, renewals, whole};

/// A server is ill while this file exists in the directory of its node.
const FILE: &str = "[[check]]\nname = \"web\"\nfile = \"health/ill\"\n";

/// Starts alpha, beta and gamma with these lines after `[election]`. `prepare` may add files before.
fn start(lines: &str, prepare: impl Fn(&Bed)) -> Bed {
    let mut plan = quick(&["alpha", "beta", "gamma"]);
    for (member, priority) in plan.members.iter_mut().zip([150, 120, 100]) {
        member.priority = priority;
    }
    plan.election = format!("hold-off = \"1s\"\n{lines}");
    let mut bed = Bed::prepare(&plan);
    for index in 0..3 {
        fs::create_dir(bed.node(index).dir.join("health")).expect("our own directory");
    }
    prepare(&bed);
    bed.start_all().expect("started");
    bed
}

fn ill(bed: &Bed, index: usize) -> PathBuf {
    bed.node(index).dir.join("health/ill")
}

fn set_ill(bed: &Bed, index: usize, why: &str) {
    // The check would not wait long for the content.
    let new = ill(bed, index).with_extension("new");
    fs::write(&new, format!("{why}\n")).expect("our own directory");
    fs::rename(new, ill(bed, index)).expect("our own directory");
}

fn set_well(bed: &Bed, index: usize) {
    fs::remove_file(ill(bed, index)).expect("it was ill");
}

/// Waits until all nodes say this about a check of a member.
fn all_see(bed: &mut Bed, member: &str, state: CheckState, said: &str) {
    all_say(bed, &format!("a check of {member} that is {state:?}: {said}"), |status| {
        let mut checks = status.member(member).into_iter().flat_map(|member| &member.checks);
        checks.any(|check| {
            check.state == state && check.said.as_deref().unwrap_or_default().contains(said)
        })
    });
}

/// Returns the worker of a node, which runs its checks.
pub(crate) fn worker(bed: &Bed, index: usize) -> Pid {
    let is_worker = |pid: &Pid| {
        let words = fs::read(format!("/proc/{pid}/cmdline")).unwrap_or_default();
        words.split(|byte| *byte == 0).any(|word| word == b"--worker")
    };
    until("a worker", || bed.node(index).processes().into_iter().find(is_worker))
}

#[test]
fn a_boss_whose_check_fails_hands_over_at_once_and_the_check_is_named() {
    let mut bed = start(FILE, |bed| (0..3).for_each(|index| with_keepalived(bed, index)));
    let first = whole(&mut bed);
    set_ill(&bed, first.index, "no reply from the database");
    let second = bed.boss_after(&first);
    assert_ne!(second.index, first.index);
    bed.judge(Some(&second));
    // It has waited for no promise and no fence window.
    bed.logged(second.index, &format!("became leader of term {} by handover", second.epoch));
    let became = bed.logged(second.index, &format!("became boss, epoch {}", second.epoch));
    assert!(became.contains("no node had effects"), "{became}");

    all_see(&mut bed, &first.name, CheckState::Failing, "no reply from the database");
    bed.until("the old boss says why it cannot be boss", |seen| {
        let this = &seen[first.index].status()?.this;
        let why = this.why_not.as_ref()?;
        (!this.eligible && why.contains("web") && why.contains("no reply")).then_some(())
    });
    let is_named = |text: String| {
        let is_so = text.contains("web") && text.contains("no reply from the database");
        is_so.then_some(())
    };
    until("the check in the history, as the cause of the handover", || {
        let history = bed.client(second.index).history().expect("told");
        is_named(history["entries"][0]["failed_check"].to_string())
    });
    until("the check in the explanation", || {
        let told = bed.client(second.index).explanation(Some(&first.name)).expect("explained");
        is_named(told["grounds"].to_string())
    });
    hears(&bed, &first.name, "fault");
    is_told(&bed, first.index, "FAULT");

    set_well(&bed, first.index);
    all_see(&mut bed, &first.name, CheckState::Ok, "");
    hears(&bed, &first.name, "recover");
    is_told(&bed, first.index, "BACKUP");
    renewals(&mut bed, &second, 5);
    bed.judge(Some(&second));
}

/// Waits until the hooks of a node were called for an event.
fn hears(bed: &Bed, node: &str, event: &str) {
    until(&format!("{event} at {node}"), || {
        let is_it = |line: Line| line.node == node && line.event == event && line.edge == Edge::End;
        bed.lines().into_iter().any(is_it).then_some(())
    });
}

/// Gives a node a script that was written for keepalived, which notes each state.
fn with_keepalived(bed: &Bed, index: usize) {
    let dir = &bed.node(index).dir;
    let script = dir.join("health/notify");
    write_script(&script, "#!/bin/sh\necho \"$3\" >>\"${0%/*}/states\"\n");
    let text = fs::read_to_string(dir.join("node.toml")).expect("our own file");
    let text = format!("{text}\n[keepalived]\nnotify = \"{}\"\n", script.display());
    fs::write(dir.join("node.toml"), text).expect("our own file");
}

/// Waits until that script was told this state last.
fn is_told(bed: &Bed, index: usize, state: &str) {
    until(&format!("the script is told {state}"), || {
        let states = fs::read_to_string(bed.node(index).dir.join("health/states")).ok()?;
        (states.lines().next_back() == Some(state)).then_some(())
    });
}

#[test]
fn a_weight_moves_the_boss_only_when_its_own_check_fails() {
    let mut bed = start(&format!("{FILE}weight = -50\n"), |_| ());
    bed.make_boss(0);
    let first = whole(&mut bed);
    // This would put gamma further below alpha, and beta is below it anyway.
    set_ill(&bed, 2, "slow");
    all_see(&mut bed, "gamma", CheckState::Failing, "slow");
    renewals(&mut bed, &first, 5);
    set_well(&bed, 2);

    set_ill(&bed, 0, "slow");
    let second = bed.boss_after(&first);
    assert_eq!(second.name, "beta");
    all_say(&mut bed, "what is left of the priority of alpha", |status| {
        status.member("alpha").and_then(|alpha| alpha.effective_priority) == Some(100)
    });
    // By default, a server that got better does not take over.
    set_well(&bed, 0);
    all_see(&mut bed, "alpha", CheckState::Ok, "");
    renewals(&mut bed, &second, 10);
    // But the boss hands over when its own check puts it below another one.
    set_ill(&bed, 1, "slow");
    let third = bed.boss_after(&second);
    assert_eq!(third.name, "alpha");
    bed.judge(Some(&third));
}

#[test]
fn when_all_servers_are_ill_the_cluster_keeps_or_releases_its_boss() {
    let mut bed = start(FILE, |_| ());
    let boss = whole(&mut bed);
    let others = [(boss.index + 1) % 3, (boss.index + 2) % 3];
    for index in others.into_iter().chain([boss.index]) {
        set_ill(&bed, index, "down");
        let name = bed.node(index).name.clone();
        all_see(&mut bed, &name, CheckState::Failing, "down");
    }
    bed.until("a boss that says that it is ill, and that no server is healthy", |seen| {
        let posture = &seen[boss.index].status()?.posture;
        (posture.level == Level::Unsafe && posture.reasons.join("; ").contains("web")).then_some(())
    });
    renewals(&mut bed, &boss, 5);

    // Asked of a follower, which has to pass the setting on.
    let file = changed(&bed, &[("[election]\n", "[election]\nwhen-all-fail = \"release\"\n")]);
    let (status, said) = ctl(&bed, others[0], &["apply", "--yes", &file.display().to_string()]);
    assert_eq!(status, Some(0), "{said}");
    nobody_acts(&mut bed);
    bed.judge(None);
    set_well(&bed, others[1]);
    let after = bed.boss_after(&boss);
    assert_eq!(after.index, others[1], "the only healthy one");
    bed.judge(Some(&after));
}

/// Each fails in another way. Their weights do not matter, because the priority does not count.
const FAILING: &str = r#"
prefer = ["name"]
[[check]]
name = "hangs"
run = ["/bin/sleep", "600"]
interval = "200ms"
weight = -1
[[check]]
name = "floods"
run = ["/usr/bin/yes"]
interval = "1s"
timeout = "10s"
weight = -1
[[check]]
name = "missing"
run = ["/nothing/here"]
interval = "200ms"
weight = -1
[[check]]
name = "forks"
run = ["./health/forks"]
interval = "200ms"
timeout = "10s"
"#;

/// Leaves a process in another session.
const FORKS: &str = "#!/bin/sh\nd=${0%/*}/..\n\
    setsid sh -c 'echo $$ >>\"$0/forked\"; exec sleep 600' \"$d\" >/dev/null 2>&1 &\n\
    while ! [ -s \"$d/forked\" ]; do sleep 0.02; done\necho done\n";

#[test]
fn a_check_that_hangs_floods_forks_or_cannot_start_is_named_and_costs_nothing_else() {
    let mut bed = start(FAILING, |bed| {
        for index in 0..3 {
            write_script(&bed.node(index).dir.join("health/forks"), FORKS);
        }
    });
    let boss = whole(&mut bed);
    for (name, said) in [
        ("hangs", "did not end within 200 ms"),
        ("floods", "wrote more than"),
        ("missing", "cannot start"),
    ] {
        let is_named = |member: &Member| {
            member.checks.iter().any(|check| {
                let why = check.said.as_deref().unwrap_or_default();
                check.name == name && check.state == CheckState::Failing && why.contains(said)
            })
        };
        all_say(&mut bed, &format!("{name}: {said}"), |status: &Status| {
            status.members.iter().all(is_named)
        });
    }
    all_see(&mut bed, &boss.name, CheckState::Ok, "done");
    all_forked_end(&bed, boss.index);
    bed.logged(boss.index, "check forks has left a process running");
    renewals(&mut bed, &boss, 10);
    // Nor does the end of the process that runs the checks. Another one goes on.
    let before = worker(&bed, boss.index);
    kill(before, Signal::SIGKILL).expect("it runs");
    until("another worker", || (worker(&bed, boss.index) != before).then_some(()));
    renewals(&mut bed, &boss, 5);
    assert_eq!(bed.judge(Some(&boss)).len(), 1, "the boss has stayed");
}

/// Ends when the file `go` is there.
const WAITS: &str = "#!/bin/sh\nuntil [ -e \"${0%/*}/go\" ]; do sleep 0.02; done\n";
const SLOW: &str = "[[check]]\nname = \"web\"\nrun = [\"./health/waits\"]\ntimeout = \"1m\"\n";

fn go(bed: &Bed, index: usize) {
    fs::write(bed.node(index).dir.join("health/go"), "").expect("our own directory");
}

#[test]
fn a_server_waits_for_the_first_result_of_its_checks_before_it_becomes_boss() {
    alpha_waits_for(SLOW);
}

#[test]
fn a_server_waits_for_the_first_result_of_a_check_with_a_weight_too() {
    alpha_waits_for(&format!("{SLOW}weight = -10\n"));
}

fn alpha_waits_for(lines: &str) {
    let mut bed = start(lines, |bed| {
        for index in 0..3 {
            write_script(&bed.node(index).dir.join("health/waits"), WAITS);
        }
        go(bed, 1);
        go(bed, 2);
    });
    // Alpha has the highest priority.
    let boss = whole(&mut bed);
    assert_ne!(boss.name, "alpha");
    bed.until("alpha waits for its check", |seen| {
        let this = &seen[0].status()?.this;
        let why = this.why_not.as_ref()?;
        (!this.eligible && why.contains("web")).then_some(())
    });
    go(&bed, 0);
    bed.until("alpha is eligible", |seen| seen[0].status()?.this.eligible.then_some(()));
    let to = Switchover { to: "alpha".to_owned() };
    until("alpha can take over", || bed.client(boss.index).switchover(&to).ok());
    let after = bed.boss_after(&boss);
    assert_eq!(after.name, "alpha");
    bed.judge(Some(&after));
}

#[test]
fn a_check_that_a_reload_adds_does_not_cost_the_boss_its_job() {
    let mut bed = start("failback = \"auto\"\nfailback-delay = \"0ms\"\n", |bed| {
        write_script(&bed.node(0).dir.join("health/waits"), WAITS);
    });
    bed.until("alpha is boss", |seen| agreed(seen).filter(|boss| boss.index == 0));
    let boss = whole(&mut bed);
    // Only alpha gets the check, so the others are healthy while it has no result.
    let config = bed.node(0).config();
    let text = fs::read_to_string(&config).expect("our own file");
    fs::write(&config, format!("{text}\n{SLOW}weight = -10\n")).expect("our own file");
    bed.client(0).reload(true).expect("it is valid");
    all_see(&mut bed, "alpha", CheckState::Waiting, "");
    renewals(&mut bed, &boss, 10);
    go(&bed, 0);
    all_see(&mut bed, "alpha", CheckState::Ok, "");
    renewals(&mut bed, &boss, 5);
    bed.judge(Some(&boss));
}
