//! A crash after a reload. The clean-up must demote as the daemon would have done.

use std::fs;
use std::path::PathBuf;

use control::reload::Effect;
use harness::{Acting, Bed, Line, until};
use nix::sys::signal::{Signal, kill};

use super::{edit, effects, node_toml, reload};
use crate::hooks_under_fire::wrote;
use crate::keepalived::write_script;
use crate::three;

/// Gives a node a script of keepalived that records its states. Returns the line that names it.
fn add_script(bed: &Bed, index: usize) -> String {
    let script = bed.node(index).dir.join("notify.sh");
    write_script(&script, "#!/bin/sh\necho \"$3\" >>\"$0.log\"\n");
    let (file, line) = (node_toml(bed, index), format!("notify = \"{}\"\n", script.display()));
    let text = fs::read_to_string(&file).expect("read") + "[keepalived]\n" + &line;
    fs::write(&file, text).expect("written");
    line
}

fn is_told(bed: &Bed, index: usize, state: &str) {
    until(state, || wrote(bed, index, "notify.sh.log").pop().filter(|last| last == state));
}

fn crashes(bed: &mut Bed, boss: &Acting) {
    kill(bed.node(boss.index).executor().expect("it runs"), Signal::SIGKILL).expect("killed");
    let after = bed.boss_after(boss);
    bed.judge(Some(&after));
}

/// Keeps a node from saving its configuration, until this directory is removed.
fn obstacle(bed: &Bed, index: usize) -> PathBuf {
    let obstacle = bed.node(index).dir.join("run/configuration.new");
    fs::create_dir_all(&obstacle).expect("ours");
    obstacle
}

#[test]
fn a_boss_that_is_killed_after_a_reload_is_cleaned_up_by_the_scripts_that_it_was_promoted_with() {
    let mut bed = Bed::prepare(&three());
    let lines = [0, 1, 2].map(|index| add_script(&bed, index));
    bed.start_all().expect("started");
    let boss = bed.boss();
    is_told(&bed, boss.index, "MASTER");
    edit(&node_toml(&bed, boss.index), &lines[boss.index], "");
    assert_eq!(effects(&reload(&bed, boss.index)), [("keepalived.notify", Effect::Taken)]);
    crashes(&mut bed, &boss);
    is_told(&bed, boss.index, "BACKUP");
}

/// Returns a boss that has reloaded a runner with which bossd cannot start.
fn with_an_unusable_runner() -> (Bed, Acting) {
    let mut bed = Bed::start(&three());
    let index = (bed.boss().index + 1) % 3;
    // It is not possible without systemd.
    edit(&node_toml(&bed, index), "runner = \"direct\"", "runner = \"systemd\"");
    assert_eq!(effects(&reload(&bed, index)), [("hooks.runner", Effect::Restart)]);
    let boss = bed.make_boss(index);
    (bed, boss)
}

#[test]
fn a_value_that_waits_for_a_restart_does_not_reach_the_clean_up() {
    let (mut bed, boss) = with_an_unusable_runner();
    crashes(&mut bed, &boss);
}

#[test]
fn a_start_that_fails_for_such_a_value_demotes_with_the_earlier_one() {
    let (mut bed, boss) = with_an_unusable_runner();
    bed.node_mut(boss.index).kill_host();
    // It ends again.
    drop(bed.start_node(boss.index));
    let is_its_demote = |line: &Line| {
        line.node == boss.name && line.event == "demote" && line.epoch == Some(boss.epoch)
    };
    until("its demote", || bed.lines().iter().any(is_its_demote).then_some(()));
}

#[test]
fn a_configuration_that_could_not_be_saved_is_saved_before_the_promote() {
    let mut bed = Bed::start(&three());
    let index = (bed.boss().index + 1) % 3;
    let obstacle = obstacle(&bed, index);
    add_script(&bed, index);
    assert!(reload(&bed, index).taken);
    bed.logged(index, "run/configuration: ");
    fs::remove_dir(obstacle).expect("ours");
    let boss = bed.make_boss(index);
    is_told(&bed, index, "MASTER");
    crashes(&mut bed, &boss);
    is_told(&bed, index, "BACKUP");
}

#[test]
fn nothing_is_promoted_while_the_configuration_cannot_be_saved() {
    let mut bed = Bed::prepare(&harness::plan(&["alpha"]));
    obstacle(&bed, 0);
    bed.start_all().expect("started");
    let line = bed.logged(0, ": not promoting");
    assert!(line.contains("run/configuration cannot be written"), "{line}");
    assert!(bed.lines().iter().all(|line| line.event != "promote"));
}
