//! A process of a hook that starts a copy of itself in a new session and ends, again and again. It is
//! always in the middle of what a daemon does once, so it finds each gap between a search and a kill.

use std::fs::File;

use bossd::executor::runner::tree::kill_leftovers;
use bossd::executor::transition::sequence::PromoteResult;
use bossd::hooks::plan::HookEvent;

use crate::scripts::{Bench, LONG, lives, run};
use crate::trees::{alone_in, in_own_process};

/// The gaps are races. One round does not always lose them.
const ROUNDS: usize = 20;

/// Returns a bench whose promote hook starts such a process, and `then` does more. The process holds a
/// lock. It ends with the bench, and in any case after some thousand copies.
fn bench(then: &str) -> Bench {
    starts_it(Bench::new(), "", then)
}

/// The same on this bench, with a command that starts the process.
fn starts_it(bench: Bench, through: &str, then: &str) -> Bench {
    let copy = "[ -e \"$0\" ] && [ $1 -lt 20000 ] || exit\n[ $1 = 5 ] && : >@/runs\n\
                setsid /bin/sh \"$0\" $(($1 + 1)) &";
    std::fs::rename(bench.hook("copy", copy), bench.path("copy")).unwrap();
    let start = format!(
        "[ $1 = promote ] || exit 0\n\
         (flock 9; {through} /bin/sh @/copy 0) 9>@/lock >/dev/null 2>&1\n\
         until [ -e @/runs ]; do sleep 0.01; done"
    );
    bench.hook("10-a", &format!("{start}\n{then}"));
    bench
}

fn runs(bench: &Bench) -> bool {
    File::open(bench.path("lock")).unwrap().try_lock().is_err()
}

/// Runs the rounds of a test. Each has its own time limit, as a slow machine needs long for all.
fn rounds(test: &str, count: usize, round: impl AsyncFn(usize)) {
    in_own_process("restless", test, || (0..count).for_each(|number| run(round(number))));
}

/// The command `through` leaves only one sign of its origin.
fn ends_with_the_demote(test: &str, through: &str) {
    rounds(test, ROUNDS, async |round| {
        let bench = starts_it(Bench::new(), through, "");
        assert_eq!(bench.promote(LONG).await.result, PromoteResult::Ok);
        assert!(runs(&bench));
        let demoted = bench.demote(LONG, round % 2 == 0).await;
        assert!(demoted.all_ok());
        ends(&bench, &demoted.left, round).await;
    });
}

#[test]
fn it_ends_with_the_demote_without_its_environment() {
    ends_with_the_demote("it_ends_with_the_demote_without_its_environment", "env -i");
}

#[test]
fn it_ends_with_the_demote_without_its_limit() {
    ends_with_the_demote("it_ends_with_the_demote_without_its_limit", "prlimit --locks=unlimited");
}

#[test]
fn it_ends_before_the_demote_hooks_where_background_processes_end() {
    let name = "it_ends_before_the_demote_hooks_where_background_processes_end";
    // This race is lost in about one round of thirty.
    rounds(name, 4 * ROUNDS, async |round| {
        let bench = starts_it(Bench::ending_background(), "", "");
        assert_eq!(bench.promote(LONG).await.result, PromoteResult::Ok);
        ends(&bench, &bench.runner.demote_begins(LONG).await, round).await;
    });
}

#[test]
fn it_ends_with_a_hook_that_fails() {
    rounds("it_ends_with_a_hook_that_fails", ROUNDS, async |round| {
        let bench = bench("exit 1");
        let PromoteResult::Failed(step) = bench.promote(LONG).await.result else {
            panic!("the hook has not failed");
        };
        ends(&bench, &step.left, round).await;
    });
}

#[test]
fn it_ends_with_all_leftovers() {
    rounds("it_ends_with_all_leftovers", ROUNDS, async |round| {
        let bench = bench("");
        assert_eq!(bench.promote(LONG).await.result, PromoteResult::Ok);
        assert!(runs(&bench));
        ends(&bench, &kill_leftovers(&bench.spared).await, round).await;
    });
}

#[test]
fn a_replica_that_leaves_orphans_without_a_pause_outlives_the_demote() {
    let name = "a_replica_that_leaves_orphans_without_a_pause_outlives_the_demote";
    alone_in("restless", name, async {
        let bench = Bench::new();
        let replica = "while [ -e \"$0\" ]; do setsid --fork true; done";
        let hook =
            format!("[ $1 = follow ] || exit 0\n{replica} >/dev/null 2>&1 &\necho $! >@/pids");
        bench.hook("10-a", &hook);
        bench.notify(&bench.calls(HookEvent::Follow, None)).await;
        for round in 0..ROUNDS {
            assert_eq!(bench.promote(LONG).await.result, PromoteResult::Ok);
            let demoted = bench.demote(LONG, round % 2 == 0).await;
            assert!(demoted.all_ok());
            wait_for(&bench, &demoted.left).await;
            assert!(lives(bench.pids()[0]));
        }
    });
}

async fn ends(bench: &Bench, left: &[i32], round: usize) {
    wait_for(bench, left).await;
    assert!(!runs(bench), "it has escaped in round {round}");
}

/// Waits for the processes and searches that keep a demote from succeeding on a busy host.
async fn wait_for(bench: &Bench, left: &[i32]) {
    let survivors = bench.runner.survivors();
    survivors.add(left);
    while !survivors.still_there().await.is_empty() {
        tokio::task::yield_now().await;
    }
}
