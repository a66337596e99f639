//! Tests of the queue: which transition replaces which, and what must not be lost.

mod addresses;
mod attempts;
mod fault;
mod keepalived;
mod left_over;
mod members_hooks;
mod messages;
mod missed;
mod present;
mod reassert;
mod role;
mod slow_check;

use election::{Marker, Permit, Span};

use super::super::bench::{Bench, LONG, eventually, run};
use super::*;
use crate::clock;
use crate::config::OnFenceFailure;
use crate::executor::record::remembered::SavedConfig;

const NOTE: &str = "echo \"$1 ${0##*/}\" >>@/log";
/// Logs its call, and hangs if it is told to.
const HANGS: &str = "echo \"$1 ${0##*/}\" >>@/log; [ \"$1\" != WHICH ] || exec sleep 60";

struct Queue {
    bench: Bench,
    machine: Rc<RefCell<Executor>>,
    transitions: Transitions,
    outcomes: mpsc::UnboundedReceiver<Outcome>,
    /// What a reload would save.
    reloaded: SavedConfig,
}

impl Queue {
    fn new(bench: Bench) -> Self {
        let fence = Span::from_millis(800);
        let now = clock::now();
        let machine = Executor::start(now, Marker::Missing, None, fence, Span::ZERO, LONG);
        let machine = Rc::new(RefCell::new(machine));
        let (sender, outcomes) = mpsc::unbounded_channel();
        let (environment, records) = (bench.environment(), Records::start().expect("a thread"));
        let transitions = Transitions::new(&environment, machine.clone(), records, sender);
        let reloaded = SavedConfig::of(environment.sources, "alpha");
        Self { bench, machine, transitions, outcomes, reloaded }
    }

    fn permit(&mut self, epoch: u64) {
        let fence = Span::from_millis(800);
        let until = clock::now().plus(LONG);
        let permit = Permit { epoch: Epoch(epoch), until, fence };
        self.machine.borrow_mut().handle_permit(clock::now(), permit);
        self.transitions.promote(Epoch(epoch));
    }

    fn demote(&mut self, epoch: u64, within: Span, urgent: bool) {
        self.transitions.demote(Epoch(epoch), clock::now().plus(within), urgent);
    }

    fn follow(&mut self, boss: &str) {
        let current = Some(boss.to_owned());
        let facts = HookFacts { current, ..self.transitions.facts.clone() };
        self.transitions.follow(facts);
    }

    /// Returns the next outcome that matters; `None` when nothing is running.
    async fn next(&mut self) -> Option<Outcome> {
        while !matches!(self.transitions.running, Running::Nothing) {
            let outcome = self.outcomes.recv().await.expect("we hold a sender");
            if let Some(outcome) = self.transitions.finished(outcome) {
                return Some(outcome);
            }
        }
        None
    }

    async fn logged(&self, line: &str) {
        eventually(|| self.bench.lines("log").iter().any(|found| found == line)).await;
    }
}

#[test]
fn a_promote_ends_a_running_follow_and_all_that_it_started() {
    run(async {
        let bench = Bench::new();
        let body = "[ $1 != follow ] || { sh -c 'echo $$ >@/pid; exec sleep 60' & wait; }";
        bench.hook("10-a", &format!("{NOTE}; {body}"));
        let mut queue = Queue::new(bench);
        queue.follow("beta");
        eventually(|| queue.bench.lines("pid").len() == 1).await;
        queue.permit(3);
        assert!(matches!(queue.next().await, Some(Outcome::Promoted { success: true, .. })));
        assert_eq!(queue.bench.lines("log"), ["follow 10-a", "promote 10-a"]);
        let pid = queue.bench.lines("pid").concat();
        let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).unwrap_or_default();
        assert!(stat.is_empty() || stat.contains(") Z "), "it goes on beside the promote: {stat}");
    });
}

/// A clean-up would use the configuration from before the reload.
#[test]
fn a_promote_fails_if_a_reload_during_its_wait_cannot_be_saved() {
    run(async {
        let bench = Bench::new();
        bench.hook("10-a", &HANGS.replace("WHICH", "follow"));
        let mut queue = Queue::new(bench);
        queue.follow("beta");
        queue.logged("follow 10-a").await;
        queue.permit(3);
        std::fs::create_dir(queue.bench.path("run/configuration.new")).expect("ours");
        let (saver, reloaded) = (queue.transitions.saver.clone(), queue.reloaded.clone());
        queue.transitions.records.write(move || saver.save(reloaded));
        let Some(Outcome::Promoted { success, why_not }) = queue.next().await else {
            panic!("the promote has no outcome");
        };
        assert!(!success && why_not.is_some_and(|why| why.contains("cannot be written")));
        assert_eq!(queue.bench.lines("log"), ["follow 10-a"]);
    });
}

#[test]
fn a_demote_overtakes_a_promote_that_waits_for_a_follow_to_end_and_no_hook_is_called() {
    run(async {
        let bench = Bench::new();
        bench.hook("10-a", &HANGS.replace("WHICH", "follow"));
        let mut queue = Queue::new(bench);
        queue.follow("beta");
        queue.logged("follow 10-a").await;
        queue.permit(3);
        queue.demote(3, LONG, true);
        assert!(matches!(queue.next().await, Some(Outcome::Demoted { success: true })));
        assert_eq!(queue.bench.lines("log"), ["follow 10-a"], "nothing had started");
    });
}

#[test]
fn a_demote_that_overtakes_a_promote_demotes_what_had_started_and_only_that() {
    run(async {
        let bench = Bench::new();
        bench.hook("10-a", NOTE);
        bench.hook("20-b", &HANGS.replace("WHICH", "promote"));
        bench.hook("30-c", NOTE);
        let mut queue = Queue::new(bench);
        queue.permit(3);
        queue.logged("promote 20-b").await;
        queue.demote(3, LONG, false);
        queue.demote(3, LONG, true);
        assert!(matches!(queue.next().await, Some(Outcome::Demoted { success: true })));
        let all = ["promote 10-a", "promote 20-b", "demote 20-b", "demote 10-a"];
        assert_eq!(queue.bench.lines("log"), all);
        assert!(queue.next().await.is_none(), "there is one outcome");
    });
}

#[test]
fn a_second_demote_drops_a_promote_that_waits_for_the_first_one() {
    run(async {
        let bench = Bench::new();
        let waits = "while [ $1 = demote ] && [ ! -e @/go ]; do sleep 0.01; done";
        bench.hook("10-a", &format!("{NOTE}; {waits}"));
        let mut queue = Queue::new(bench);
        queue.permit(3);
        assert!(matches!(queue.next().await, Some(Outcome::Promoted { success: true, .. })));
        queue.demote(3, LONG, false);
        queue.logged("demote 10-a").await;
        queue.transitions.promote(Epoch(4));
        queue.demote(4, LONG, false);
        queue.bench.touch("go");
        assert!(matches!(queue.next().await, Some(Outcome::Demoted { success: true })));
        assert!(queue.next().await.is_none(), "nothing waits any more");
        assert_eq!(queue.bench.lines("log"), ["promote 10-a", "demote 10-a"]);
    });
}

#[test]
fn a_demote_that_becomes_urgent_after_a_hook_failed_asks_each_hook_once_more() {
    run(async {
        let bench = Bench::new();
        // A demote calls 20-b first, which fails, and then 10-a, which is slow.
        bench.hook("20-b", &format!("{NOTE}; [ $1 = promote ] || [ -n \"$BOSS_URGENT\" ]"));
        let waits = "while [ $1 = demote ] && [ ! -e @/go ]; do sleep 0.01; done";
        bench.hook("10-a", &format!("{NOTE}; {waits}"));
        let mut queue = Queue::new(bench);
        queue.permit(3);
        assert!(matches!(queue.next().await, Some(Outcome::Promoted { success: true, .. })));
        queue.demote(3, LONG, false);
        queue.logged("demote 10-a").await;
        queue.demote(3, LONG.times(2), true);
        // The limit changes again while the hooks run, to a shorter one.
        queue.demote(3, LONG, true);
        queue.bench.touch("go");
        assert!(matches!(queue.next().await, Some(Outcome::Demoted { success: true })));
        let demotes = queue.bench.lines("log").iter().filter(|l| l.starts_with("demote")).count();
        assert_eq!(demotes, 4);
    });
}

#[test]
fn an_urgent_limit_that_comes_after_the_last_hook_ended_is_not_lost() {
    run(async {
        let bench = Bench::new();
        bench.hook("10-a", &format!("{NOTE}; [ $1 = promote ] || [ -n \"$BOSS_URGENT\" ]"));
        let mut queue = Queue::new(bench);
        queue.permit(3);
        assert!(matches!(queue.next().await, Some(Outcome::Promoted { success: true, .. })));
        queue.demote(3, LONG, false);
        // The limit arrives while the outcome waits to be read.
        let outcome = queue.outcomes.recv().await.expect("the demote ends");
        queue.demote(3, LONG, true);
        assert!(queue.transitions.finished(outcome).is_none());
        assert!(matches!(queue.next().await, Some(Outcome::Demoted { success: true })));
    });
}

#[test]
fn a_follow_during_a_demote_runs_once_the_node_is_idle() {
    run(async {
        let bench = Bench::new();
        bench.hook("10-a", NOTE);
        let mut queue = Queue::new(bench);
        queue.permit(3);
        assert!(matches!(queue.next().await, Some(Outcome::Promoted { .. })));
        queue.machine.borrow_mut().handle_promoted(clock::now(), true);
        queue.machine.borrow_mut().handle_demote(clock::now(), Epoch(3));
        queue.demote(3, LONG, false);
        queue.follow("beta");
        assert!(matches!(queue.next().await, Some(Outcome::Demoted { success: true })));
        assert!(queue.next().await.is_none(), "not before the machine says that it is idle");
        queue.machine.borrow_mut().handle_demoted(clock::now(), true);
        queue.transitions.start_follow();
        assert!(matches!(queue.next().await, Some(Outcome::Notified)));
        assert_eq!(queue.bench.lines("log"), ["promote 10-a", "demote 10-a", "follow 10-a"]);
    });
}

#[test]
fn of_several_follows_the_newest_runs_and_none_outlives_a_promote() {
    run(async {
        let bench = Bench::new();
        let hangs = "[ \"$1 $BOSS_CURRENT\" != 'follow beta' ] || exec sleep 60";
        bench.hook("10-a", &format!("echo \"$1 $BOSS_CURRENT\" >>@/log; {hangs}"));
        let mut queue = Queue::new(bench);
        queue.follow("beta");
        queue.logged("follow beta").await;
        queue.follow("gamma");
        queue.permit(3);
        assert!(matches!(queue.next().await, Some(Outcome::Promoted { success: true, .. })));
        queue.transitions.start_follow();
        assert!(queue.next().await.is_none());
        assert_eq!(queue.bench.lines("log").len(), 2, "gamma was boss before this node");
    });
}

/// The order to promote has waited for its record while the lease ended.
#[test]
fn a_promote_does_not_drop_the_follow_of_a_later_boss() {
    run(async {
        let mut queue = Queue::new(Bench::new());
        let permit = Permit { epoch: Epoch(3), until: clock::now().plus(LONG), fence: LONG };
        queue.machine.borrow_mut().handle_permit(clock::now(), permit);
        queue.transitions.facts.epoch = Some(4);
        queue.follow("gamma");
        queue.transitions.promote(Epoch(3));
        assert!(queue.transitions.follow.is_some());
    });
}

#[test]
fn a_stop_ends_a_running_follow() {
    run(async {
        let bench = Bench::new();
        bench.hook("10-a", &HANGS.replace("WHICH", "follow"));
        let mut queue = Queue::new(bench);
        queue.follow("beta");
        queue.logged("follow 10-a").await;
        queue.transitions.stop();
        assert!(matches!(queue.next().await, Some(Outcome::Stopped)));
        assert_eq!(queue.bench.lines("log"), ["follow 10-a", "stop 10-a"]);
    });
}

#[test]
fn a_promote_with_an_untrusted_hook_fails_and_leaves_nothing_to_demote() {
    run(async {
        let bench = Bench::new();
        bench.hook("10-a", &format!("{NOTE}; chmod 777 @/hooks.d/10-a"));
        let mut queue = Queue::new(bench);
        queue.permit(3);
        assert!(matches!(queue.next().await, Some(Outcome::Promoted { success: true, .. })));
        queue.demote(3, LONG, false);
        queue.next().await;
        queue.permit(4);
        let outcome = queue.outcomes.recv().await.expect("it says so");
        let outcome = queue.transitions.finished(outcome);
        assert!(matches!(outcome, Some(Outcome::Promoted { success: false, .. })));
        queue.demote(4, LONG, false);
        assert!(matches!(queue.next().await, Some(Outcome::Demoted { success: true })));
        assert_eq!(queue.bench.lines("log"), ["promote 10-a", "demote 10-a"]);
    });
}

#[test]
fn a_hook_that_is_too_large_for_a_copy_is_demoted_even_if_it_was_removed() {
    run(async {
        let bench = Bench::new();
        // A shell does not read what follows the exit.
        bench.hook("10-a", &format!("echo $1 >>@/log; exit\n{}", "#".repeat(9 << 20)));
        let mut queue = Queue::new(bench);
        queue.permit(3);
        assert!(matches!(queue.next().await, Some(Outcome::Promoted { success: true, .. })));
        std::fs::remove_file(queue.bench.path("hooks.d/10-a")).expect("ours");
        queue.demote(3, LONG, true);
        assert!(matches!(queue.next().await, Some(Outcome::Demoted { success: true })));
        assert_eq!(queue.bench.lines("log"), ["promote", "demote"]);
    });
}

#[test]
fn units_that_began_to_follow_during_a_reign_are_demoted_first() {
    run(async {
        let bench = Bench::new();
        bench.hook("10-a", NOTE);
        bench.hook(".bossd", "echo \"$*\" >>@/log");
        let mut queue = Queue::new(bench);
        let target =
            Rc::new(Target::by(queue.bench.path("hooks.d/.bossd"), &queue.bench.path("run")));
        queue.transitions.target = Some(target.clone());
        target.has_members(&[], false);
        queue.permit(3);
        assert!(matches!(queue.next().await, Some(Outcome::Promoted { success: true, .. })));
        target.has_members(&["late.service"], true);
        let promoted = ["promote 10-a"];
        let let_go = ["--boss-target boss@of-a-test.target demote", "demote 10-a"];
        // A planned demote, and an urgent one when the unit no longer declares that it follows the
        // target.
        for urgent in [false, true] {
            queue.demote(3, LONG, urgent);
            assert!(matches!(queue.next().await, Some(Outcome::Demoted { success: true })));
            target.has_members(&[], true);
        }
        assert_eq!(queue.bench.lines("log"), [&promoted[..], &let_go, &let_go].concat());
        // Without a record no unit follows. A unit may follow even if no hook was started.
        target.forget();
        queue.demote(3, LONG, true);
        assert!(matches!(queue.next().await, Some(Outcome::Demoted { success: true })));
        target.has_members(&["late.service"], true);
        queue.transitions.nothing_started();
        queue.demote(3, LONG, true);
        assert!(matches!(queue.next().await, Some(Outcome::Demoted { success: true })));
        let all = [&promoted[..], &let_go, &let_go, &["demote 10-a"], &let_go[..1]].concat();
        assert_eq!(queue.bench.lines("log"), all);
    });
}

#[test]
fn a_unit_that_no_check_has_seen_is_stopped_unless_its_disk_does_not_answer() {
    /// Dropping it lets the threads end, which the runtime waits for.
    struct Hanging;
    impl Drop for Hanging {
        fn drop(&mut self) {
            ANSWERS.call_once(|| ());
        }
    }
    static ANSWERS: std::sync::Once = std::sync::Once::new();
    fn hangs(_: &str) -> bool {
        ANSWERS.wait();
        true
    }
    run(async {
        let _hanging = Hanging;
        let bench = Bench::new();
        bench.hook("10-a", NOTE);
        bench.hook(".bossd", "echo \"$3 target\" >>@/log");
        let links = |queue: &mut Queue, has_links| {
            let target = Target::by(queue.bench.path("hooks.d/.bossd"), &queue.bench.path("run"));
            target.has_members(&[], true);
            queue.transitions.target = Some(Rc::new(target.with_links(has_links)));
        };
        let mut queue = Queue::new(bench);
        links(&mut queue, hangs as fn(&str) -> bool);
        queue.permit(3);
        assert!(matches!(queue.next().await, Some(Outcome::Promoted { success: true, .. })));
        let name = std::fs::read_to_string(queue.bench.path("run/target"));
        assert_eq!(name.expect("for a clean-up by hand"), "boss@of-a-test.target");
        let mut wanted = vec!["promote 10-a"];
        // The process that has promoted, and a clean-up.
        for _ in 0..2 {
            for has_links in [hangs, |_: &str| true] {
                links(&mut queue, has_links);
                queue.demote(3, LONG, true);
                assert!(matches!(queue.next().await, Some(Outcome::Demoted { success: true })));
            }
            wanted.extend(["demote 10-a", "demote target", "demote 10-a"]);
            queue = Queue::new(queue.bench);
            queue.transitions.started = None;
        }
        assert_eq!(queue.bench.lines("log"), wanted);
    });
}

#[test]
fn an_urgent_demote_escalates_as_the_configuration_said_when_it_began() {
    run(async {
        let mut queue = Queue::new(Bench::new());
        queue.permit(3);
        queue.demote(3, LONG, true);
        // The demote has left no time for this one.
        let mut config = Config::clone(&queue.transitions.config);
        let argv = vec!["/bin/true".to_owned()];
        config.hooks.on_fence_failure = OnFenceFailure::Command { argv, timeout: LONG };
        queue.transitions.set_config(Rc::new(config));
        queue.demote(3, LONG, true);
        for (epoch, has_command) in [(3, false), (4, true)] {
            queue.transitions.escalate(Epoch(epoch), clock::now().plus(LONG), true);
            let success = loop {
                if let Some(Outcome::Escalated { success }) = queue.outcomes.recv().await {
                    break success;
                }
            };
            assert_eq!(success, has_command, "epoch {epoch}");
        }
    });
}
