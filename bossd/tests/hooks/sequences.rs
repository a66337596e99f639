//! Tests of sequences of hooks: their order, time limits, cancellation and failures.

use bossd::clock::now;
use bossd::executor::transition::outcome::{Cut, HookOutcome};
use bossd::executor::transition::sequence::{
    DemoteLimit, DemoteOutcome, PromoteResult, StepLog, run_demote, run_promote,
};
use bossd::hooks::directory::{Hook, HookKind};
use bossd::hooks::plan::{Call, HookEvent, plan};
use election::Span;
use tokio::sync::watch;

use crate::scripts::{Bench, LONG, NOTE, all_gone, eventually, facts, lives, names, run, texts};

#[test]
fn hooks_run_ascending_and_are_demoted_in_the_exact_reverse() {
    run(async {
        let bench = Bench::new();
        for name in ["30-c", "10-a", "20-b"] {
            bench.hook(name, NOTE);
        }
        let promoted = bench.promote(LONG).await;
        assert_eq!(promoted.result, PromoteResult::Ok);
        let calls = bench.calls(HookEvent::Demote, Some(&promoted.started));
        let limit = DemoteLimit { deadline: now().plus(LONG), urgent: false };
        let demoted = run_demote(&bench.runner, &calls, watch::channel(limit).1).await;
        assert!(demoted.all_ok() && !demoted.timed_out());
        let expected = [
            "promote 10-a",
            "promote 20-b",
            "promote 30-c",
            "demote 30-c",
            "demote 20-b",
            "demote 10-a",
        ];
        assert_eq!(bench.lines("log"), expected);
    });
}

#[test]
fn a_promote_stops_at_the_hook_that_fails_and_counts_it_as_started() {
    run(async {
        let bench = Bench::new();
        bench.hook("10-a", NOTE);
        bench.hook("20-db", "exit 3");
        bench.hook("30-c", NOTE);
        let promoted = bench.promote(LONG).await;
        assert_eq!(names(&promoted.started), ["10-a", "20-db"]);
        let PromoteResult::Failed(step) = promoted.result else { panic!("{promoted:?}") };
        assert_eq!(step.outcome, HookOutcome::Exited(3));
        assert!(step.to_string().starts_with("20-db exited with status 3 after "), "{step}");
        assert_eq!(bench.lines("log"), ["promote 10-a"]);
    });
}

#[test]
fn no_hook_starts_after_the_permit_is_over() {
    run(async {
        let bench = Bench::new();
        bench.hook("10-a", NOTE);
        bench.hook("20-b", NOTE);
        let calls = bench.calls(HookEvent::Promote, None);
        // The permit is checked before each hook, and again just before its start.
        for (times, ran) in [(2, 1), (1, 0)] {
            let (_keep, cancel) = watch::channel(false);
            let mut asked = 0;
            let may_act = || {
                asked += 1;
                asked <= times
            };
            let mut log = StepLog::default();
            let promote = run_promote(&bench.runner, &calls, LONG, may_act, cancel, &mut log);
            let is_over = match promote.await.result {
                PromoteResult::PermitOver => ran == 1,
                PromoteResult::Cancelled(Some(_)) => ran == 0,
                _ => false,
            };
            assert!(is_over, "{log:?}");
            assert_eq!(names(log.started()), ["10-a"]);
            assert_eq!(bench.lines("log").len(), 1, "none but that of the first time");
        }
    });
}

#[test]
fn a_hook_that_hangs_is_killed_with_its_children_even_when_it_ignores_term() {
    run(async {
        let bench = Bench::new();
        let body = "trap '' TERM INT HUP\necho $$ >>@/pids\nsleep 60 & echo $! >>@/pids\n\
                    setsid sleep 60 & echo $! >>@/pids\nwait";
        bench.hook("10-a", body);
        let promoted = bench.promote(Span::from_millis(1_000)).await;
        let PromoteResult::Failed(step) = promoted.result else { panic!("{promoted:?}") };
        assert_eq!(step.outcome, HookOutcome::Killed(Cut::Timeout));
        assert_eq!(bench.pids().len(), 3);
        all_gone(&bench.pids()).await;
    });
}

#[test]
fn a_cancelled_promote_kills_the_hook_that_runs_and_counts_it_as_started() {
    run(async {
        let bench = Bench::new();
        bench.hook("10-a", NOTE);
        bench.hook("20-b", "echo $$ >>@/pids; sleep 60 & echo $! >>@/pids; wait");
        bench.hook("30-c", NOTE);
        let promoted = bench.promote_cancelled(|| bench.pids().len() == 2).await;
        assert!(
            matches!(&promoted.result, PromoteResult::Cancelled(Some(step)) if step.hook == "20-b")
        );
        assert_eq!(names(&promoted.started), ["10-a", "20-b"]);
        assert_eq!(bench.lines("log"), ["promote 10-a"]);
        all_gone(&bench.pids()).await;
    });
}

#[test]
fn a_promote_that_is_cancelled_before_it_begins_starts_nothing() {
    run(async {
        let bench = Bench::new();
        bench.hook("10-a", NOTE);
        let calls = bench.calls(HookEvent::Promote, None);
        let mut log = StepLog::default();
        let (_keep, cancel) = watch::channel(true);
        let promoted = run_promote(&bench.runner, &calls, LONG, || true, cancel, &mut log).await;
        assert_eq!(promoted.result, PromoteResult::Cancelled(None));
        assert!(promoted.started.is_empty());
    });
}

#[test]
fn every_demote_hook_runs_even_when_one_fails() {
    run(async {
        let bench = Bench::new();
        bench.hook("10-a", NOTE);
        bench.hook("20-b", "exit 1");
        bench.hook("30-c", NOTE);
        let demoted = bench.demote(LONG, false).await;
        assert_eq!(bench.lines("log"), ["demote 30-c", "demote 10-a"]);
        assert!(!demoted.all_ok() && !demoted.timed_out(), "{:?}", texts(&demoted.steps));
    });
}

#[test]
fn in_an_urgent_demote_a_hook_that_hangs_leaves_the_others_their_share() {
    run(async {
        let bench = Bench::new();
        bench.hook("10-a", "echo $BOSS_URGENT >>@/log");
        bench.hook("20-b", "echo $$ >>@/pids; sleep 60");
        let demoted = bench.demote(Span::from_secs(2), true).await;
        let outcomes: Vec<_> = demoted.steps.iter().map(|step| step.outcome.clone()).collect();
        assert_eq!(outcomes, [HookOutcome::Killed(Cut::Urgent), HookOutcome::Done]);
        assert!(demoted.timed_out() && demoted.took < Span::from_secs(2));
        assert_eq!(bench.lines("log"), ["1"]);
        all_gone(&bench.pids()).await;
    });
}

#[test]
fn a_graceful_demote_that_becomes_urgent_hurries_the_hook_that_runs_and_tells_the_next() {
    run(async {
        let bench = Bench::new();
        bench.hook("10-a", "echo \"$BOSS_URGENT $BOSS_DEADLINE_MS\" >>@/log");
        bench.hook("20-b", "echo $$ >>@/pids; sleep 60");
        let calls = bench.calls(HookEvent::Demote, None);
        let graceful = DemoteLimit { deadline: now().plus(LONG), urgent: false };
        let (limit, limits) = watch::channel(graceful);
        let (demoted, ()) = tokio::join!(run_demote(&bench.runner, &calls, limits), async {
            eventually(|| bench.pids().len() == 1).await;
            let deadline = now().plus(Span::from_secs(4));
            limit.send(DemoteLimit { deadline, urgent: true }).unwrap();
        });
        let outcomes: Vec<_> = demoted.steps.iter().map(|step| step.outcome.clone()).collect();
        assert_eq!(outcomes, [HookOutcome::Killed(Cut::Urgent), HookOutcome::Done]);
        let told = bench.lines("log").concat();
        let (urgent, deadline_ms) = told.split_once(' ').unwrap();
        assert!(urgent == "1" && deadline_ms.parse::<u64>().unwrap() <= 2_000, "{told}");
        all_gone(&bench.pids()).await;
    });
}

/// A graceful demote that becomes urgent, as the transition queue runs it: the first pass, then a
/// second one with the urgent limit for every hook.
async fn becomes_urgent(bench: &Bench, calls: &[Call], within: Span) -> [DemoteOutcome; 2] {
    let graceful = DemoteLimit { deadline: now().plus(LONG), urgent: false };
    let (limit, limits) = watch::channel(graceful);
    let (first, urgent) = tokio::join!(run_demote(&bench.runner, calls, limits), async {
        eventually(|| !bench.pids().is_empty()).await;
        let urgent = DemoteLimit { deadline: now().plus(within), urgent: true };
        limit.send(urgent).unwrap();
        urgent
    });
    let second = run_demote(&bench.runner, calls, watch::channel(urgent).1).await;
    [first, second]
}

#[test]
fn a_hook_that_was_told_to_take_its_time_does_not_use_up_the_time_of_its_urgent_call() {
    run(async {
        let bench = Bench::new();
        // Slow in a graceful demote, fast in an urgent one.
        bench.hook("10-a", "[ -n \"$BOSS_URGENT\" ] || { echo $$ >>@/pids; sleep 60; }");
        let calls = bench.calls(HookEvent::Demote, None);
        let [first, second] = becomes_urgent(&bench, &calls, Span::from_secs(2)).await;
        assert_eq!(first.steps[0].outcome, HookOutcome::Killed(Cut::Urgent));
        assert_eq!(second.steps[0].outcome, HookOutcome::Done, "it had its turn");
        assert!(first.took.plus(second.took) < Span::from_secs(2));
    });
}

#[test]
fn a_planned_stop_of_the_target_ends_at_once_when_the_demote_becomes_urgent() {
    run(async {
        let bench = Bench::new();
        bench.hook("10-a", "[ -n \"$BOSS_URGENT\" ] || { echo $$ >>@/pids; sleep 60; }");
        let hooks = bench.calls(HookEvent::Demote, None).into_iter().map(|call| call.hook);
        let kind = HookKind::Target(vec!["--boss-target".to_owned(), "boss.target".to_owned()]);
        let hooks: Vec<_> = hooks.map(|hook| Hook { kind: kind.clone(), ..hook }).collect();
        let calls = plan(HookEvent::Demote, &hooks, &facts(), None, &[]);
        let [first, second] = becomes_urgent(&bench, &calls, LONG).await;
        assert_eq!(first.steps[0].outcome, HookOutcome::Killed(Cut::Urgent));
        assert!(first.took < LONG.part(2), "at once, however long there is: {}", first.took);
        assert_eq!(second.steps[0].outcome, HookOutcome::Done);
    });
}

#[test]
fn a_demote_hook_whose_turn_comes_after_the_deadline_is_reported_as_not_run() {
    run(async {
        let bench = Bench::new();
        bench.hook("10-a", NOTE);
        bench.hook("20-b", "sleep 60");
        let demoted = bench.demote(Span::from_secs(1), false).await;
        let outcomes: Vec<_> = demoted.steps.iter().map(|step| step.outcome.clone()).collect();
        assert_eq!(outcomes, [HookOutcome::Killed(Cut::Timeout), HookOutcome::NotRun]);
        assert!(demoted.timed_out() && bench.lines("log").is_empty());
    });
}

#[test]
fn a_failed_follow_hook_does_not_prevent_the_next_hook() {
    run(async {
        let bench = Bench::new();
        bench.hook("10-a", "kill -SEGV $$");
        bench.hook("20-b", NOTE);
        let steps = bench.notify(&bench.calls(HookEvent::Follow, None)).await;
        assert_eq!(steps[0].outcome, HookOutcome::Signalled(11));
        assert_eq!(bench.lines("log"), ["follow 20-b"]);
    });
}

#[test]
fn a_hook_that_has_ended_while_the_executor_stood_still_is_not_reported_as_killed() {
    run(async {
        let bench = Bench::new();
        bench.hook("10-a", "echo $$ >>@/pids; until [ -e @/go ]; do sleep 0.01; done");
        let cut = async {
            eventually(|| !bench.pids().is_empty()).await;
            std::fs::write(bench.path("go"), "").unwrap();
            // Nothing else runs on this thread meanwhile.
            while lives(bench.pids()[0]) {
                std::thread::yield_now();
            }
            Cut::Urgent
        };
        let calls = bench.calls(HookEvent::Demote, None);
        let step = bench.runner.run(&calls[0], &mut || true, cut).await;
        assert_eq!(step.outcome, HookOutcome::Done);
    });
}
