//! `prefer = ["script:..."]`: a program prints a number on each server, and the lowest one wins.

use std::fs;

use harness::{Acting, Bed, until};
use nix::sys::signal::{Signal, kill};

use crate::apply::changed;
use crate::health_checks::worker;
use crate::hooks_under_fire::ctl;
use crate::keepalived::write_script;
use crate::reloading::reload;
use crate::steps::{quick, renewals, whole};

/// All nodes share this path. Their workers know in whose directory they run.
const LAG: &str = "#!/bin/sh\n\
    node=$(tr '\\0' '\\n' </proc/$PPID/environ | sed -n 's/^BOSS_PLAYGROUND=//p')\n\
    cat \"$node/lag\"\n";
/// Replaced by the path of the program.
const PROGRAM: &str = "/program";

/// Returns the numbers that a node knows, in thousandths.
fn scores(bed: &Bed, index: usize) -> Vec<Option<i64>> {
    let status = bed.client(index).status().expect("it answers");
    let members = status["members"].as_array().expect("a list").iter();
    members.map(|member| member["score"].as_i64()).collect()
}

fn next_after_the_loss_of(bed: &mut Bed, boss: &Acting) -> Acting {
    bed.host_dies(boss.index);
    bed.boss_after(boss)
}

#[test]
fn a_program_that_is_added_in_a_running_cluster_counts_also_after_the_next_reload() {
    let mut bed = Bed::start(&quick(&["alpha", "beta", "gamma"]));
    bed.boss();
    let program = bed.dir().join("lag");
    write_script(&program, LAG);
    let prefer = format!("[election]\nprefer = [\"script:{}\"]", program.display());
    let file = changed(&bed, &[("[election]", &prefer)]);
    for index in 0..3 {
        fs::write(bed.node(index).dir.join("lag"), index.to_string()).expect("our own directory");
        fs::copy(&file, bed.node(index).config()).expect("ours");
        assert!(reload(&bed, index).taken);
    }
    let (status, said) = ctl(&bed, 0, &["apply", "--yes", &file.display().to_string()]);
    assert_eq!(status, Some(0), "{said}");
    let known = [Some(0), Some(1_000), Some(2_000)];
    until("the numbers of all servers", || (scores(&bed, 0) == known).then_some(()));
    // A worker does not send the same number again.
    assert!(reload(&bed, 0).taken);
    let boss = bed.boss();
    renewals(&mut bed, &boss, 3);
    assert_eq!(scores(&bed, 0), known);
}

#[test]
fn the_lowest_number_wins_and_a_missing_one_is_reported() {
    let mut plan = quick(&["alpha", "beta", "gamma"]);
    plan.election = format!("prefer = [\"script:{PROGRAM}\", \"name\"]");
    let mut bed = Bed::prepare(&plan);
    let program = bed.dir().join("lag");
    write_script(&program, LAG);
    for (index, lag) in ["30", "twenty", "1.5"].into_iter().enumerate() {
        let config = bed.node(index).config();
        let text = fs::read_to_string(&config).expect("our own file");
        fs::write(&config, text.replace(PROGRAM, &program.display().to_string())).expect("ours");
        fs::write(bed.node(index).dir.join("lag"), lag).expect("our own directory");
    }
    bed.start_all().expect("started");
    bed.until("beta reports that its program prints no number", |seen| {
        let posture = &seen[1].status()?.posture;
        posture.reasons.iter().any(|reason| reason.contains("no number")).then_some(())
    });

    fs::write(bed.node(1).dir.join("lag"), "20").expect("our own directory");
    // Another worker asks at once.
    kill(worker(&bed, 1), Signal::SIGKILL).expect("it runs");
    let known = [Some(30_000), Some(20_000), Some(1_500)];
    for index in 0..3 {
        until("the numbers of all servers", || (scores(&bed, index) == known).then_some(()));
    }
    let first = whole(&mut bed);
    let second = next_after_the_loss_of(&mut bed, &first);
    // By name, it would be the first one that is left.
    let expected = if first.index == 2 { 1 } else { 2 };
    assert_eq!(second.index, expected, "after {}", first.name);
    bed.judge(Some(&second));
}
