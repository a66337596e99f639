//! `BOSS_REASON` in a demote that the executor begins by itself, without an order of the elector.

use bossctl::playground::cluster::Plan;
use harness::{Bed, plan, until};
use nix::sys::signal::{Signal, kill};

use crate::hooks_under_fire::{JOB, does, wrote};
use crate::with_script;

#[test]
fn a_demote_has_its_own_reason_and_not_that_of_the_promote() {
    // A busy machine must not cause a demote of its own.
    let timing = "profile = \"lan\"\nlease = \"3s\"\nfence-window = \"3s\"".to_owned();
    let mut bed = Bed::start(&Plan { timing, ..with_script(plan(&["alpha"]), "50-job", JOB) });
    let first = bed.boss();
    does(&bed, 0, "demote", "echo \"$BOSS_REASON\" >>\"$d/reasons\"\n");
    kill(bed.elector_of(0), Signal::SIGKILL).expect("ours");
    bed.boss_after(&first);
    // The executor demotes when the permit is over, and then replaces the elector.
    does(&bed, 0, "promote", "exit 1\n");
    kill(bed.elector_of(0), Signal::SIGSTOP).expect("ours");
    let reasons =
        until("three demotes", || Some(wrote(&bed, 0, "reasons")).filter(|it| it.len() > 2));
    assert_eq!(reasons[..3], ["the elector has ended", "lease over", "promote failed"]);
}
