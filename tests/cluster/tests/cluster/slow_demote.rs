//! Demotes that are too slow for the fence window get their time afterwards, also if no bossd will start
//! again (X7).

use harness::{Bed, bossd, plan, until};
use nix::sys::signal::{Signal, kill};

use crate::demote_again::{fails_to_let_go, stuck};
use crate::hooks_under_fire::{JOB, does, jobs, wrote};
use crate::steps::with_long_window;
use crate::with_script;

/// Starts three servers whose demote hook is always too slow for an urgent demote.
fn with_slow_demote() -> Bed {
    let mut bed = Bed::prepare(&jobs());
    for index in 0..3 {
        does(&bed, index, "demote", "sleep 3\n");
    }
    bed.start_all().expect("started");
    bed
}

#[test]
fn a_demote_that_always_takes_longer_than_the_fence_window_gets_its_time_afterwards() {
    let mut bed = with_slow_demote();
    let boss = bed.boss();
    let after = fails_to_let_go(&mut bed, &boss);
    let executor = bed.node(boss.index).executor();
    stuck(&mut bed, boss.index, false);
    assert_eq!(bed.node(boss.index).executor(), executor, "no restart was needed");
    bed.agree_on(&after);
}

/// No service manager starts a bossd that would repeat the demote, and the elector keeps the lease.
#[test]
fn a_slow_demote_gets_its_time_after_the_death_of_its_bossd() {
    let mut bed = with_slow_demote();
    let boss = bed.boss();
    kill(bed.node(boss.index).executor().expect("it runs"), Signal::SIGKILL).expect("killed");
    let after = bed.boss_after(&boss);
    bed.gone(boss.index);
    bed.judge(Some(&after));
}

#[test]
fn a_slow_demote_gets_its_time_in_the_clean_up_of_an_operator() {
    let mut bed = with_slow_demote();
    let boss = bed.boss();
    let node = bed.node(boss.index);
    let (mut clean_up, config) = (node.command(&bossd()), node.config());
    clean_up.arg("--clean-up").arg("--config").arg(config);
    bed.host_dies(boss.index);
    does(&bed, boss.index, "demote", "exit 1\n");
    assert_eq!(clean_up.output().expect("it runs").status.code(), Some(70), "it ends");
    does(&bed, boss.index, "demote", "sleep 3\n");
    let ended = clean_up.output().expect("it runs");
    assert!(ended.status.success(), "{}", String::from_utf8_lossy(&ended.stderr));
}

/// No start follows a stop, and the clean-up of a unit has only the time of an urgent demote.
#[test]
fn a_slow_demote_gets_its_time_in_a_stop() {
    let mut bed = with_slow_demote();
    let boss = bed.boss();
    does(&bed, boss.index, "demote", "echo x >>\"$d/tries\"; exit 1\n");
    fails_to_let_go(&mut bed, &boss);
    // Retries that have failed before the stop do not count.
    let before = wrote(&bed, boss.index, "tries").len();
    until("two retries", || (wrote(&bed, boss.index, "tries").len() > before + 1).then_some(()));
    does(&bed, boss.index, "demote", "echo x >\"$d/slow\"; sleep 3\n");
    until("a slow retry", || wrote(&bed, boss.index, "slow").pop());
    bed.node(boss.index).stop();
    let ended = bed.gone(boss.index);
    assert_eq!(ended.and_then(|it| it.code()), Some(0));
}

/// A bossd that gives up leaves the retry to its next start, but none follows a stop.
#[test]
fn a_slow_demote_gets_its_time_in_a_stop_of_a_bossd_that_gives_up() {
    let mut bed = Bed::start(&with_long_window(with_script(plan(&["alpha"]), "50-job", JOB)));
    let mut boss = bed.boss();
    for _ in 0..4 {
        kill(bed.elector_of(0), Signal::SIGKILL).expect("killed");
        boss = bed.boss_after(&boss);
    }
    let (executor, log) = (bed.node(0).executor().expect("it runs"), bed.node(0).log());
    let stops_it = format!(
        "[ -n \"$BOSS_URGENT\" ] || {{ echo $PPID >\"$d/ended\"; exit 0; }}\n\
         until grep -q 'bossd gives up' '{}'; do sleep 0.02; done\n\
         ! mkdir \"$d/once\" || kill {executor}; sleep 600\n",
        log.display()
    );
    does(&bed, 0, "demote", &stops_it);
    kill(bed.elector_of(0), Signal::SIGKILL).expect("killed");
    bed.gone(0);
    // The stand-in of a unit would not retry.
    assert_eq!(wrote(&bed, 0, "ended"), [executor.to_string()]);
}

/// Starts three servers with three hooks. With [`SLOW`], each of them needs most of the timeout.
fn with_three_jobs() -> Bed {
    let mut plan = with_script(with_script(jobs(), "51-job", JOB), "52-job", JOB);
    for member in &mut plan.members {
        "5s".clone_into(&mut member.hook_timeout);
    }
    Bed::start(&plan)
}

const SLOW: &str = "sleep 3.5; echo \"${0##*/}\" >>\"$d/ended\"\n";

fn stops_after_all_jobs(bed: &mut Bed, index: usize) {
    bed.node(index).stop();
    assert_eq!(bed.gone(index).and_then(|it| it.code()), Some(0));
    let ended = wrote(bed, index, "ended");
    assert!(["50-job", "51-job", "52-job"].iter().all(|job| ended.contains(&(*job).to_owned())));
}

/// Each hook has the whole timeout in a retry, so all of them can need longer than a stop in order.
#[test]
fn a_stop_waits_for_all_hooks_of_its_retry() {
    let mut bed = with_three_jobs();
    let boss = bed.boss();
    does(&bed, boss.index, "demote", "exit 1\n");
    fails_to_let_go(&mut bed, &boss);
    // An attempt that has begun to fail would be the only one of the stop. 52-job is called first.
    let from_next = "case $0 in *52-job) echo x >\"$d/slow\";; esac; [ -e \"$d/slow\" ] || exit 1";
    does(&bed, boss.index, "demote", &format!("{from_next}; {SLOW}"));
    until("a slow retry", || wrote(&bed, boss.index, "slow").pop());
    stops_after_all_jobs(&mut bed, boss.index);
}

#[test]
fn a_stop_whose_own_demote_takes_too_long_repeats_it() {
    let mut bed = with_three_jobs();
    let boss = bed.boss();
    does(&bed, boss.index, "demote", SLOW);
    stops_after_all_jobs(&mut bed, boss.index);
}
