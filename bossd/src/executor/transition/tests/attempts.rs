//! Tests a demote that fails again and again: which hooks it calls, and what the log says.

use std::io::Write;
use std::sync::{Arc, Mutex};

use super::*;

/// The log of one test.
#[derive(Clone, Default)]
struct Log(Arc<Mutex<Vec<u8>>>);

impl Write for Log {
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        self.0.lock().expect("one thread").write(bytes)
    }

    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}

impl Log {
    fn count(&self, part: &str) -> usize {
        let bytes = self.0.lock().expect("one thread").clone();
        let text = String::from_utf8(bytes).expect("a log is text");
        text.lines().filter(|line| line.contains(part)).count()
    }
}

#[test]
fn a_repeated_demote_is_logged_when_it_fails_in_another_way_and_when_it_succeeds() {
    run(async {
        // Without a subscriber in other threads, a line of the log could be switched off for all.
        let _ = tracing::subscriber::set_global_default(tracing_subscriber::registry());
        let log = Log::default();
        let writer = log.clone();
        let subscriber = tracing_subscriber::fmt().with_writer(move || writer.clone());
        let _guard = tracing::subscriber::set_default(subscriber.with_ansi(false).finish());
        let bench = Bench::new();
        bench.hook("10-a", "[ $1 = promote ] || { cat @/why >&2; [ ! -s @/why ]; }");
        let mut queue = Queue::new(bench);
        queue.permit(3);
        assert!(matches!(queue.next().await, Some(Outcome::Promoted { success: true, .. })));
        for (why, lines) in [("busy", 1), ("busy", 1), ("busy", 1), ("no disk", 2), ("no disk", 2)]
        {
            std::fs::write(queue.bench.path("why"), why).expect("ours");
            queue.demote(3, LONG, false);
            assert!(matches!(queue.next().await, Some(Outcome::Demoted { success: false })));
            assert_eq!(log.count("10-a exited with status 1"), lines, "{why}");
            assert_eq!(log.count("not all hooks succeeded"), lines, "{why}");
        }
        std::fs::write(queue.bench.path("why"), "").expect("ours");
        queue.demote(3, LONG, false);
        assert!(matches!(queue.next().await, Some(Outcome::Demoted { success: true })));
        assert_eq!(log.count("demoting epoch 3"), 1);
        assert_eq!(log.count("all hooks succeeded, after 5 attempts that failed"), 1);
    });
}

/// X7. The hook that removes an address may have failed in the urgent demote.
#[test]
fn a_hook_that_always_hangs_or_gives_up_takes_no_time_from_the_others_in_a_repeated_demote() {
    for fails in ["exec sleep 60", "exit 1"] {
        run(async {
            let bench = Bench::new();
            bench.hook("10-a", "[ ! -e @/again ] || echo $1 $((BOSS_DEADLINE_MS > 200)) >>@/log");
            bench.hook("20-b", &format!("[ $1 = promote ] || {fails}"));
            let mut queue = Queue::new(bench);
            queue.permit(3);
            assert!(matches!(queue.next().await, Some(Outcome::Promoted { success: true, .. })));
            for urgent in [true, false] {
                queue.demote(3, Span::from_millis(200), urgent);
                assert!(matches!(queue.next().await, Some(Outcome::Demoted { success: false })));
                queue.bench.touch("again");
            }
            assert_eq!(queue.bench.lines("log"), ["demote 1"], "{fails}");
        });
    }
}

/// X2. No hook can see such an unmount: the kernel does not list the file system any more.
#[test]
fn no_demote_succeeds_while_an_unmount_of_the_escalation_still_writes() {
    run(async {
        let mut queue = Queue::new(Bench::new());
        queue.permit(3);
        assert!(matches!(queue.next().await, Some(Outcome::Promoted { success: true, .. })));

        queue.transitions.mounts = queue.bench.begin_unmount().await;
        queue.demote(3, LONG, false);
        assert!(matches!(queue.next().await, Some(Outcome::Demoted { success: false })));

        queue.bench.end_unmount(&queue.transitions.mounts).await;
        queue.demote(3, LONG, false);
        assert!(matches!(queue.next().await, Some(Outcome::Demoted { success: true })));
    });
}

/// X2. A reload has replaced `stop-units` by a command.
#[test]
fn no_escalation_command_succeeds_while_an_unmount_still_writes() {
    run(async {
        let bench = Bench::new();
        bench.hook("10-a", ":");
        let mut queue = Queue::new(bench);
        let argv = vec![queue.bench.path("hooks.d/10-a").display().to_string()];
        let mut config = (*queue.transitions.config).clone();
        config.hooks.on_fence_failure = OnFenceFailure::Command { argv, timeout: LONG };
        queue.transitions.config = Rc::new(config);
        let succeeds = async |queue: &mut Queue| {
            queue.transitions.escalate(Epoch(3), clock::now().plus(LONG), true);
            matches!(queue.outcomes.recv().await, Some(Outcome::Escalated { success: true }))
        };
        queue.transitions.mounts = queue.bench.begin_unmount().await;
        assert!(!succeeds(&mut queue).await);
        queue.bench.end_unmount(&queue.transitions.mounts).await;
        assert!(succeeds(&mut queue).await);
    });
}
