//! `bossctl confirm-dead`: nodes that are not heard, and nodes that others still hear.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;

use bossctl::playground::cluster::Plan;
use control::model::Kind;
use harness::until;

use crate::orders::{name, run, says, start, start_plan};
use crate::steps::{drain, leads_and_nobody_acts, quick, renewals};

#[test]
fn a_node_can_be_confirmed_dead_only_if_it_is_not_heard() {
    // Long enough for the confirmation to arrive before the fence window has passed, and to be the
    // reason why the next boss starts.
    let timing = "profile = \"lan\"\nlease = \"600ms\"\nfence-window = \"6s\"".to_owned();
    let plan = Plan { timing, ..quick(&["alpha", "beta", "gamma"]) };
    let (mut bed, boss) = start_plan(&plan);
    let asked = (boss.index + 1) % 3;
    let dead = boss.name.clone();
    let vouch = ["confirm-dead", &dead, "--yes", &dead];
    let (_, told) = says(&bed, asked, &vouch, 1);
    assert!(told.contains("Two nodes could act as boss at once"), "{told}");
    says(&bed, boss.index, &vouch, 1);
    says(&bed, asked, &["confirm-dead", "delta", "--yes", "delta"], 1);
    says(&bed, asked, &["confirm-dead", &dead], 64);
    bed.host_dies(boss.index);
    let pid = until("its silence", || {
        let (output, pid) = run(&bed, asked, &vouch);
        output.status.success().then_some(pid)
    });
    let line = bed.logged(asked, &format!("pid {pid}: {dead} is confirmed to be off"));
    assert!(line.contains(&format!("confirm-dead of {dead} asked for by uid ")), "{line}");
    let after = bed.boss_after(&boss);
    // It is in the history of the cluster, on every node.
    let history = bed.client(asked).history().expect("it answers");
    let latest = &history["entries"][0];
    assert_eq!(
        (latest["epoch"].as_u64(), &latest["cause"]),
        (Some(after.epoch), &"confirmed-dead".into())
    );
    bed.judge(Some(&after));
}

#[test]
fn a_confirmation_that_a_node_is_off_is_ignored_by_nodes_that_hear_it() {
    let (mut bed, boss) = start();
    // This node does not hear the boss any more, but the third node hears both.
    let (wrong, third) = ((boss.index + 1) % 3, (boss.index + 2) % 3);
    bed.set_cut(wrong, boss.index, true);
    bed.set_cut(boss.index, wrong, true);
    let dead = boss.name.clone();
    let vouch = ["confirm-dead", &dead, "--yes", &dead];
    until("a node that hears the boss no more", || {
        run(&bed, wrong, &vouch).0.status.success().then_some(())
    });
    bed.logged(third, &format!("says that {dead} is off, which is ignored"));
    // The boss has the promise of the third node, and stays.
    let renewed = bed.status_of(boss.index);
    assert_eq!(renewed.boss.map(|it| (it.node, it.epoch)), Some((dead, boss.epoch)));
    bed.set_cut(wrong, boss.index, false);
    bed.set_cut(boss.index, wrong, false);
    bed.logged(boss.index, &format!("{} is back", name(&bed, wrong)));
    // The node that was told that the boss is dead promises it nothing more in this term (V7). So
    // the boss moves to a higher term (R1): it stays boss, its hooks do not run again, and all
    // nodes follow it.
    bed.logged(boss.index, "promises nothing in term");
    bed.logged(wrong, "was confirmed to be off: the confirmation is revoked");
    bed.agree_on(&boss);
    bed.judge(Some(&boss));
}

/// The fence command would power it off otherwise, when an operator stops it for a repair.
#[test]
fn no_node_waits_for_a_former_boss_that_has_released_a_claim_which_nobody_could_replace() {
    let mut plan = quick(&["alpha", "beta", "gamma"]);
    plan.members[2].kind = Kind::Witness;
    let (mut bed, boss) = start_plan(&plan);
    renewals(&mut bed, &boss, 10);
    drain(&bed, boss.index, &name(&bed, 1 - boss.index)).expect("the boss could");
    renewals(&mut bed, &boss, 10);
    bed.host_dies(boss.index);
    // It can demote with the copies of its hooks, but cannot be boss again.
    let hooks = bed.node(boss.index).dir.join("hooks.d");
    fs::set_permissions(hooks, Permissions::from_mode(0o777)).expect("ours");
    bed.start_node(boss.index).expect("started");
    bed.logged(boss.index, &format!("demoted epoch {}", boss.epoch));
    bed.until("its return", |seen| (seen[2].status()?.quorum.connected == 3).then_some(()));
    let leader = leads_and_nobody_acts(&mut bed);
    bed.host_dies(boss.index);
    let vouch = ["confirm-dead", &boss.name, "--yes", &boss.name];
    let said = until("its silence", || {
        let (output, _) = run(&bed, leader, &vouch);
        output.status.success().then(|| String::from_utf8_lossy(&output.stdout).into_owned())
    });
    assert!(said.contains("no node was waiting for it"), "{said}");
}
