//! Freezes or kills the main process at the worst moment: the boss is disconnected, so that another
//! node is about to act, and the fence window is short. The demote must have ended by then.
//!
//! `BOSS_FREEZES` sets the number of runs, and `BOSS_FREEZE_TIMING` the lines of `[timing]`, for
//! runs by hand.

use std::env;

use harness::{Acting, until};
use systemd::Site;

use crate::{possible, started};

#[test]
fn a_boss_that_is_cut_off_and_freezes_at_the_end_of_its_lease_has_demoted_before_the_next_acts() {
    let Some((tree, packages)) = possible() else { return };
    let given = |name: &str, usual: &str| env::var(name).unwrap_or_else(|_| usual.to_owned());
    let runs: usize = given("BOSS_FREEZES", "5").parse().expect("BOSS_FREEZES is a number");
    let timing = given("BOSS_FREEZE_TIMING", TIMING).replace('\n', "\\n").replace('"', "\\\"");
    let mut site = Site::configured(&tree, &packages);
    site.at_once(|machine| {
        let add =
            format!("printf \"[timing]\\n{timing}\\n\" >>/etc/boss/cluster.toml && bossd --check");
        machine.done(&add);
    });
    let mut boss = site.start_all();
    let mut all_ms = Vec::new();
    for run in 0..runs {
        let (next, to_spare_ms) = freeze(&mut site, &boss, run);
        println!(
            "run {run}: {} had demoted {to_spare_ms} ms before {} began",
            boss.name, next.name
        );
        all_ms.push(to_spare_ms);
        boss = next;
    }
    all_ms.sort_unstable();
    println!("{runs} of {runs}, {:?} ms to spare at least", all_ms.first());
}

/// Disconnects the boss, and freezes its main process shortly before or after the end of its lease.
/// Returns the next boss, and how long nothing of the old one was left when it started.
fn freeze(site: &mut Site, boss: &Acting, run: usize) -> (Acting, u64) {
    let machine = site.machine(boss.index);
    let lease_ms = site.seen()[boss.index].status().expect("it answers").timing.lease_ms;
    let restarts = machine.property("bossd.service", "NRestarts");
    let main = machine.property("bossd.service", "MainPID");
    // When the link is cut, the last answered heartbeat is up to a quarter of the lease old.
    let percent = 75 + 26 * (run as u64 * 7 % 10) / 9;
    let after_s = lease_ms as f64 * percent as f64 / 100_000.0;
    // A busy machine may hold up the process for so long that its timer has killed it already.
    let freeze = format!("kill -STOP {main} || [ ! -e /proc/{main} ]");
    machine.done(&format!("ip link set eth0 down; sleep {after_s:.3}; {freeze}"));
    site.count_out(boss.index);
    let next = site.boss_after(boss);
    let effects = site.judge(Some(&next));
    let [.., before, after] = effects.as_slice() else { panic!("two of them: {effects:?}") };
    let to_spare_ms = (after.from_ns - before.to_ns.expect("judged")) / 1_000_000;

    let machine = site.machine(boss.index);
    until("the unit was started anew", || {
        (machine.property("bossd.service", "NRestarts") != restarts).then_some(())
    });
    machine.done("ip link set eth0 up");
    site.count_in(boss.index);
    site.agree_on(&next);
    (next, to_spare_ms)
}

#[test]
fn a_clean_up_after_a_killed_boss_does_not_need_the_old_host_name() {
    let Some((mut site, first)) = started() else { return };
    let machine = site.machine(first.index);
    // Only what the service manager runs is left.
    machine.done("hostname omega && systemctl kill --kill-who=all --signal=KILL bossd");
    site.count_out(first.index);
    let second = site.boss_after(&first);
    site.judge(Some(&second));
    let machine = site.machine(first.index);
    machine.logged("demoted epoch");
    machine.logged("this server is `omega`");
    machine.done(&format!("hostname {}; systemctl reset-failed bossd", first.name));
    site.start(first.index);
    site.agree_on(&second);
    site.judge(Some(&second));
}

/// Shorter than the default. A machine that runs other tests needs some of it for itself.
const TIMING: &str = "profile = \"lan\"\nfence-window = \"200ms\"";
