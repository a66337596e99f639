//! Tests of a demote after an earlier process ran the promote: it covers all hooks that were
//! recorded, however their files have changed since (X5).

use std::fs::{Permissions, rename, set_permissions};
use std::os::unix::fs::PermissionsExt;

use super::*;
use crate::executor::record::Record;

impl Queue {
    /// Promotes two hooks, then simulates the death of the daemon.
    async fn left_by_another_life() -> Self {
        let bench = Bench::new();
        bench.hook("10-a", NOTE);
        bench.hook("20-b", NOTE);
        let mut queue = Self::new(bench);
        queue.permit(3);
        assert!(matches!(queue.next().await, Some(Outcome::Promoted { success: true, .. })));
        Self::new(queue.bench)
    }

    fn set_mode(&self, path: &str, mode: u32) {
        set_permissions(self.bench.path(path), Permissions::from_mode(mode)).expect("ours");
    }

    /// Demotes. Returns whether that succeeded, and which hooks were called.
    async fn let_go(&mut self) -> (bool, Vec<String>) {
        let before = self.bench.lines("log").len();
        self.demote(3, LONG, true);
        let Some(Outcome::Demoted { success }) = self.next().await else { panic!("demoted") };
        (success, self.bench.lines("log").split_off(before))
    }
}

fn both() -> (bool, Vec<String>) {
    (true, vec!["demote 20-b".to_owned(), "demote 10-a".to_owned()])
}

#[test]
fn a_hook_that_became_untrusted_or_disabled_is_still_demoted() {
    run(async {
        let mut queue = Queue::left_by_another_life().await;
        queue.set_mode("hooks.d/20-b", 0o777);
        assert_eq!(queue.let_go().await, both());
        queue.set_mode("hooks.d/20-b", 0o644);
        assert_eq!(queue.let_go().await, both());
        queue.set_mode("hooks.d/20-b", 0o755);
        let (hook, off) = (queue.bench.path("hooks.d/10-a"), "hooks.d/10-a.disabled");
        rename(&hook, queue.bench.path(off)).expect("ours");
        assert_eq!(queue.let_go().await, both());
        // Without a record, the hook that was disabled no longer counts.
        queue.transitions.forgetting().carry_out();
        assert_eq!(queue.let_go().await, (true, vec!["demote 20-b".to_owned()]));
    });
}

#[test]
fn a_hook_that_was_repaired_after_a_restart_gets_its_turn() {
    run(async {
        let bench = Bench::new();
        bench.hook("10-a", "[ $1 = promote ]");
        let mut queue = Queue::new(bench);
        queue.permit(3);
        assert!(matches!(queue.next().await, Some(Outcome::Promoted { success: true, .. })));
        let mut queue = Queue::new(queue.bench);
        queue.bench.hook("10-a", NOTE);
        assert!(!queue.let_go().await.0, "what was promoted comes first");
        assert_eq!(queue.let_go().await, (true, vec!["demote 10-a".to_owned()]));
    });
}

#[test]
fn hooks_are_demoted_even_if_their_directory_moved_or_became_untrusted() {
    run(async {
        let mut queue = Queue::left_by_another_life().await;
        queue.set_mode("hooks.d", 0o777);
        assert_eq!(queue.let_go().await, both());
        queue.set_mode("hooks.d", 0o755);
        let hooks = queue.bench.path("hooks.d");
        rename(&hooks, queue.bench.path("old.d")).expect("ours");
        assert_eq!(queue.let_go().await, both(), "there is no directory");
        let mut config = Config::clone(&queue.transitions.config);
        config.hooks.directory = queue.bench.path("new.d");
        std::fs::create_dir(&config.hooks.directory).expect("ours");
        queue.transitions.set_config(Rc::new(config));
        assert_eq!(queue.let_go().await, both(), "a reload has moved away from it");
    });
}

#[test]
fn a_hook_that_is_refused_counts_only_where_it_may_have_been_promoted() {
    run(async {
        let mut queue = Queue::left_by_another_life().await;
        queue.bench.hook("30-c", NOTE);
        queue.set_mode("hooks.d/30-c", 0o777);
        assert!(queue.let_go().await.0, "it was not there at the promote");
        // There is no record, for example after an older version.
        queue.transitions.forgetting().carry_out();
        assert!(!queue.let_go().await.0);
    });
}

#[test]
fn the_target_is_demoted_unless_it_is_known_that_no_unit_followed() {
    run(async {
        let mut queue = Queue::left_by_another_life().await;
        queue.bench.hook(".bossd", "echo target >>@/log");
        let target = Target::by(queue.bench.path("hooks.d/.bossd"), &queue.bench.path("run"));
        let target = Rc::new(target);
        queue.transitions.target = Some(target.clone());
        let with_target = (true, [vec!["target".to_owned()], both().1].concat());
        assert_eq!(queue.let_go().await, with_target, "no look has ended since the promote");
        target.has_members(&[], true);
        assert_eq!(queue.let_go().await, both());
        target.links(true);
        assert_eq!(queue.let_go().await, with_target, "a unit was enabled");
        target.links(false);
        assert_eq!(queue.let_go().await, both());
        target.has_members(&["late.service"], true);
        assert_eq!(queue.let_go().await, with_target);
        // The record of an earlier reign does not apply to the next one.
        target.forget();
        target.has_members(&[], true);
        queue.permit(4);
        assert!(matches!(queue.next().await, Some(Outcome::Promoted { success: true, .. })));
        assert_eq!(Record::of_followers(&queue.bench.path("run")).known(), None);
    });
}

#[test]
fn the_units_of_the_target_are_recorded_before_the_first_hook_of_a_promote() {
    run(async {
        let bench = Bench::new();
        bench.hook("10-a", "cp @/run/followers @/seen");
        bench.hook(".bossd", ":");
        let target = Target::by(bench.path("hooks.d/.bossd"), &bench.path("run"));
        target.has_members(&["a.service", "a.service.lasts"], false);
        let mut queue = Queue::new(bench);
        queue.transitions.target = Some(Rc::new(target));
        queue.permit(3);
        assert!(matches!(queue.next().await, Some(Outcome::Promoted { success: true, .. })));
        assert_eq!(queue.bench.lines("seen"), ["a.service"]);
    });
}

/// The directory may vanish after the last check of the readiness.
#[test]
fn a_server_that_has_joined_does_not_promote_without_its_hook_directory() {
    run(async {
        let mut queue = Queue::new(Bench::new().joined());
        std::fs::remove_dir_all(queue.bench.path("hooks.d")).expect("ours");
        queue.permit(3);
        assert!(matches!(queue.next().await, Some(Outcome::Promoted { success: false, .. })));
    });
}
