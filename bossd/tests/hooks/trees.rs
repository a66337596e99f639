//! Tests of process trees, with a subreaper. Orphans affect the whole process, so each test here
//! starts itself again in a separate process.

use std::os::unix::process::CommandExt;
use std::process::Command;

use bossd::executor::runner::tree::orphans::TasksOf;
use bossd::executor::runner::tree::{become_subreaper, kill_leftovers, reap_adopted};
use bossd::executor::transition::sequence::PromoteResult;
use bossd::hooks::plan::HookEvent;
use election::Span;

use crate::scripts::{Bench, LONG, all_gone, end, eventually, lives, run};

/// Two processes in separate sessions whose parents have exited.
pub(crate) const SPREAD: &str = "\
setsid sh -c '
    setsid sh -c \"echo \\$\\$ >>@/pids; sleep 60; exit 0\" &
    setsid sh -c \"sleep 60 & echo \\$! >>@/pids; exit 0\" &
    exit 0' </dev/null >/dev/null 2>&1 &
until [ \"$(wc -l <@/pids 2>/dev/null || echo 0)\" -ge 2 ]; do :; done";

fn alone(test: &str, body: impl Future<Output = ()>) {
    alone_in("trees", test, body);
}

pub(crate) fn alone_in(module: &str, test: &str, body: impl Future<Output = ()>) {
    in_own_process(module, test, || run(body));
}

pub(crate) fn in_own_process(module: &str, test: &str, body: impl FnOnce()) {
    const ALONE: &str = "BOSS_TEST_ALONE";
    if std::env::var_os(ALONE).is_some() {
        become_subreaper().unwrap();
        return body();
    }
    let again = Command::new(std::env::current_exe().unwrap())
        .args(["--exact", &format!("{module}::{test}"), "--nocapture"])
        .env(ALONE, "1")
        .output()
        .unwrap();
    let said = String::from_utf8_lossy(&again.stdout);
    if let Some((_, why)) = said.split_once("SKIPPED") {
        println!("SKIPPED{}", why.lines().next().unwrap_or_default());
    }
    // Without its own report, which `tests/run` would count as that of another test.
    assert!(
        again.status.success() && said.contains("1 passed"),
        "{}: {}",
        again.status,
        String::from_utf8_lossy(&again.stderr).trim()
    );
}

/// The children of this process that live or have not been waited for.
fn children() -> Vec<i32> {
    let me = std::process::id();
    let tasks = std::fs::read_dir(format!("/proc/{me}/task")).unwrap();
    let lists = tasks.map(|task| std::fs::read_to_string(task.unwrap().path().join("children")));
    lists
        .flat_map(|list| {
            let list = list.unwrap_or_default();
            list.split_whitespace().map(|pid| pid.parse().unwrap()).collect::<Vec<i32>>()
        })
        .collect()
}

#[test]
fn a_hook_that_is_cut_off_takes_orphans_in_other_sessions_with_it() {
    alone("a_hook_that_is_cut_off_takes_orphans_in_other_sessions_with_it", async {
        let bench = Bench::new();
        bench.hook("10-a", &format!("{SPREAD}\necho $$ >>@/pids\nsleep 60"));
        let promoted = bench.promote_cancelled(|| bench.pids().len() == 3).await;
        assert!(
            matches!(&promoted.result, PromoteResult::Cancelled(Some(step)) if step.left.is_empty())
        );
        // No wait is needed: they have ended when the call returns.
        assert!(bench.pids().iter().all(|pid| !lives(*pid)));
        let left = children();
        assert_eq!(left.len(), 1, "not even zombies stay beside the process for the demote");
        assert!(lives(left[0]));
    });
}

#[test]
fn a_hook_that_fails_takes_what_it_left_running_with_it() {
    alone("a_hook_that_fails_takes_what_it_left_running_with_it", async {
        let bench = Bench::new();
        bench.hook("10-a", &format!("{SPREAD}\nexit 1"));
        let promoted = bench.promote(LONG).await;
        assert!(matches!(promoted.result, PromoteResult::Failed(_)));
        assert_eq!(bench.pids().len(), 2);
        assert!(bench.pids().iter().all(|pid| !lives(*pid)));
    });
}

#[test]
fn a_service_of_a_hook_that_succeeded_lives_until_the_leftovers_are_killed() {
    alone("a_service_of_a_hook_that_succeeded_lives_until_the_leftovers_are_killed", async {
        let bench = Bench::new();
        bench.hook("10-a", &format!("[ \"$1\" = promote ] || exit 1\n{SPREAD}"));
        assert_eq!(bench.promote(LONG).await.result, PromoteResult::Ok);
        let services = bench.pids();
        assert!(services.iter().all(|pid| lives(*pid)));

        // A later hook that fails kills its own process tree, not earlier processes.
        let steps = bench.notify(&bench.calls(HookEvent::Follow, None)).await;
        assert!(!steps[0].outcome.is_done());
        assert!(services.iter().all(|pid| lives(*pid)));

        let starting = bench.spared.starting();
        let mut elector = Command::new("sleep").arg("60").spawn().unwrap();
        let spared = bench.spared.spare(elector.id());
        drop(starting);
        assert!(kill_leftovers(&bench.spared).await.is_empty());
        assert!(services.iter().all(|pid| !lives(*pid)));
        assert_eq!(children(), [elector.id().cast_signed()]);
        elector.kill().unwrap();
        elector.wait().unwrap();
        drop(spared);
    });
}

#[test]
fn a_job_that_detaches_itself_survives_a_failed_hook_that_informs() {
    alone("a_job_that_detaches_itself_survives_a_failed_hook_that_informs", async {
        let job = "until [ -e @/go ]; do sleep 0.01; done\n\
                   (setsid sleep 60 & echo $! >@/job); : >@/detached";
        let fails = ": >@/go; until [ -e @/detached ]; do sleep 0.01; done\n\
                     (setsid sleep 60 & echo $! >@/pids); exit 1";
        let hook = format!(
            "case $1 in\npromote) ({job}) </dev/null >/dev/null 2>&1 & ;;\n\
             members) {fails} ;;\nesac"
        );
        let bench = Bench::new();
        bench.hook("10-a", &hook);
        assert_eq!(bench.promote(LONG).await.result, PromoteResult::Ok);
        let steps = bench.notify(&bench.calls(HookEvent::Members, None)).await;
        assert!(!steps[0].outcome.is_done() && !lives(bench.pids()[0]));
        let job = bench.lines("job")[0].parse().unwrap();
        assert!(lives(job));
        bench.demote(LONG, false).await;
        assert!(!lives(job));
    });
}

#[test]
fn processes_that_a_promote_left_running_end_with_the_demote() {
    alone("processes_that_a_promote_left_running_end_with_the_demote", async {
        let bench = Bench::new();
        bench.hook("10-a", &format!("[ \"$1\" = demote ] || {{ {SPREAD}\n}}"));
        // The processes of a `follow` hook may be a replica, which is no work of the boss.
        bench.notify(&bench.calls(HookEvent::Follow, None)).await;
        let replicas = bench.pids();
        std::fs::remove_file(bench.path("pids")).unwrap();
        assert_eq!(bench.promote(LONG).await.result, PromoteResult::Ok);
        let workers = bench.pids();
        assert_eq!((replicas.len(), workers.len()), (2, 2));
        assert!(workers.iter().all(|pid| lives(*pid)), "they run until the demote");

        let demoted = bench.demote(LONG, true).await;
        assert!(demoted.all_ok());
        assert!(workers.iter().all(|pid| !lives(*pid)));
        assert!(replicas.iter().all(|pid| lives(*pid)));
        assert!(kill_leftovers(&bench.spared).await.is_empty());
    });
}

/// A promote hook that leaves a process which starts `job` in a new session when the demote has begun. The
/// demote hook waits for that, and `then` does more.
fn starts_late(job: &str, then: &str) -> String {
    let job = format!("{job} /bin/sh -c 'trap \"\" TERM; echo $$ >>@/pids; exec sleep 60'");
    format!(
        "if [ \"$1\" = promote ]; then\n\
         {{ until [ -e @/go ]; do sleep 0.01; done; setsid {job} & wait; }} >/dev/null 2>&1 &\n\
         echo $! >@/starter\n\
         else : >@/go; until [ -s @/pids ]; do sleep 0.01; done; {then}\nfi"
    )
}

const ENDS_PARENT: &str =
    "p=$(cat @/starter); kill $p; while grep -qs ') [^Z]' /proc/$p/stat; do :; done";

async fn nothing_outlives_the_demote(hook: &str) {
    let bench = Bench::new();
    bench.hook("10-a", hook);
    assert_eq!(bench.promote(LONG).await.result, PromoteResult::Ok);
    assert!(bench.demote(LONG, false).await.all_ok());
    let outlives: Vec<_> = bench.pids().into_iter().map(lives).collect();
    assert!(kill_leftovers(&bench.spared).await.is_empty());
    assert_eq!(outlives, [false]);
}

#[test]
fn a_process_that_starts_during_the_demote_is_killed_although_its_parent_ends_first() {
    let name = "a_process_that_starts_during_the_demote_is_killed_although_its_parent_ends_first";
    alone(name, nothing_outlives_the_demote(&starts_late("env -u BOSS_EVENT", ":")));
}

#[test]
fn a_process_of_the_promote_is_killed_although_the_demote_hook_has_ended_its_parent() {
    let name = "a_process_of_the_promote_is_killed_although_the_demote_hook_has_ended_its_parent";
    let job = starts_late("prlimit --locks=unlimited", ENDS_PARENT);
    alone(name, nothing_outlives_the_demote(&job));
}

#[test]
fn such_a_process_is_also_killed_if_it_has_another_environment() {
    let name = "such_a_process_is_also_killed_if_it_has_another_environment";
    alone(name, nothing_outlives_the_demote(&starts_late("env -i", ENDS_PARENT)));
}

#[test]
fn a_replica_with_another_environment_that_a_demote_hook_starts_lives_on() {
    alone("a_replica_with_another_environment_that_a_demote_hook_starts_lives_on", async {
        let bench = Bench::new();
        let replica = "env -i setsid sleep 60 >/dev/null 2>&1 &\necho $! >@/pids";
        bench.hook("10-a", &format!("[ $1 = demote ] || exit 0\n{replica}"));
        assert_eq!(bench.promote(LONG).await.result, PromoteResult::Ok);
        assert!(bench.demote(LONG, false).await.all_ok());
        assert!(lives(bench.pids()[0]));
        assert!(kill_leftovers(&bench.spared).await.is_empty());
    });
}

#[test]
fn background_processes_of_a_hook_may_finish_a_short_task_and_are_then_killed() {
    alone("background_processes_of_a_hook_may_finish_a_short_task_and_are_then_killed", async {
        let bench = Bench::ending_background();
        let announce = "until [ -e @/go ]; do sleep 0.01; done; echo announced >@/log";
        bench.hook("10-a", &format!("{{ {announce}; }} >/dev/null 2>&1 &"));
        let stubborn = "trap '' TERM; while :; do sleep 60; done";
        bench.hook(
            "20-b",
            &format!("{SPREAD}\n{{ {stubborn}; }} >/dev/null 2>&1 &\necho $! >>@/pids"),
        );
        assert_eq!(bench.promote(LONG).await.result, PromoteResult::Ok);
        // The promote has not waited for them.
        assert_eq!(bench.pids().len(), 3);
        assert!(bench.pids().iter().all(|pid| lives(*pid)));
        std::fs::write(bench.path("go"), "").unwrap();
        eventually(|| bench.lines("log") == ["announced"]).await;
        all_gone(&bench.pids()).await;
        eventually(|| {
            reap_adopted(&bench.spared);
            children().len() == 1
        })
        .await;
    });
}

#[test]
fn a_demote_hook_runs_beside_nothing_and_leaves_nothing_in_the_background() {
    alone("a_demote_hook_runs_beside_nothing_and_leaves_nothing_in_the_background", async {
        let bench = Bench::ending_background();
        let alone =
            "for pid in $(cat @/pids 2>/dev/null); do ! kill -0 $pid 2>/dev/null || exit 1; done";
        bench.hook("10-a", &format!("{alone}\nrm -f @/pids\n{SPREAD}"));
        assert_eq!(bench.promote(LONG).await.result, PromoteResult::Ok);
        assert!(bench.pids().iter().all(|pid| lives(*pid)));
        let demoted = bench.demote(LONG, false).await;
        assert!(demoted.all_ok() && demoted.left.is_empty(), "{:?}", demoted.steps);
        assert_eq!(bench.pids().len(), 2);
        assert!(bench.pids().iter().all(|pid| !lives(*pid)));
    });
}

/// A file system below `disk`, which is thawed and unmounted on drop.
struct Disk(tempfile::TempDir);

impl Disk {
    fn mount() -> Option<Self> {
        let disk = Self(tempfile::tempdir().unwrap());
        let makes = "mkdir disk && truncate -s 16M image && mkfs.ext4 -q image";
        disk.run(&format!("{makes} && mount -o loop image disk")).then_some(disk)
    }

    fn run(&self, script: &str) -> bool {
        let output = Command::new("sh").args(["-c", script]).current_dir(&self.0).output();
        output.is_ok_and(|output| output.status.success())
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        self.run("mountpoint disk && { fsfreeze --unfreeze disk; umount --lazy disk; }");
    }
}

/// A process of a promote would keep the operator from declaring the demote done.
#[test]
fn a_demote_hook_that_survives_its_kill_does_not_pass_for_a_process_of_the_promote() {
    let name = "a_demote_hook_that_survives_its_kill_does_not_pass_for_a_process_of_the_promote";
    alone(name, async {
        let Some(disk) = Disk::mount().filter(|disk| disk.run("fsfreeze --freeze disk")) else {
            return println!("SKIPPED {name}: this user cannot mount and freeze a file system");
        };
        let bench = Bench::ending_background();
        let file = disk.0.path().join("disk/file");
        let hangs = format!("[ -e @/pids ] && exit\necho $$ >@/pids\n: >{}", file.display());
        bench.hook("10-a", &hangs);
        let first = bench.demote(Span::from_secs(3), true).await;
        assert_eq!(first.steps[0].left, bench.pids());
        assert_eq!(bench.demote(LONG, true).await.left, [0; 0]);
    });
}

#[test]
fn a_service_that_ends_by_itself_is_reaped_and_a_spared_child_is_not() {
    alone("a_service_that_ends_by_itself_is_reaped_and_a_spared_child_is_not", async {
        let bench = Bench::new();
        bench.hook("10-a", SPREAD);
        assert_eq!(bench.promote(LONG).await.result, PromoteResult::Ok);
        let starting = bench.spared.starting();
        let mut elector = Command::new("false").spawn().unwrap();
        let _spared = bench.spared.spare(elector.id());
        drop(starting);
        let services = bench.pids();
        for pid in &services {
            end(*pid);
        }
        all_gone(&services).await;
        eventually(|| {
            reap_adopted(&bench.spared);
            services.iter().all(|pid| !children().contains(pid))
        })
        .await;
        // The descendants of the services have lost their parents and are now children of this
        // process.
        assert!(kill_leftovers(&bench.spared).await.is_empty());
        assert_eq!(elector.wait().unwrap().code(), Some(1));
    });
}

#[test]
fn the_tasks_of_a_worker_end_with_it_and_those_of_a_dead_one_are_found() {
    alone("the_tasks_of_a_worker_end_with_it_and_those_of_a_dead_one_are_found", async {
        let bench = Bench::new();
        // Both have left the process group, and one also its environment.
        let programs = "\
            BOSS_WHEN=boss setsid sh -c 'echo $$ >>@/tasks; exec sleep 60' &\n\
            env -i setsid sh -c 'echo $$ >>@/pids; exec sleep 60' &\n\
            wait";
        let program = bench.hook("worker", programs);
        let start = || {
            let starting = bench.spared.starting();
            let worker = Command::new(&program).process_group(0).spawn().unwrap();
            let spared = bench.spared.spare(worker.id());
            drop(starting);
            (worker, spared)
        };
        let tasks = || -> Vec<i32> {
            bench.lines("tasks").iter().map(|pid| pid.parse().unwrap()).collect()
        };
        let all = || [tasks(), bench.pids()].concat();
        let end_worker =
            |pid| bench.runner.end_worker(TasksOf::Boss, Some(pid), bench.runner.survivors());

        let (mut worker, _spared) = start();
        eventually(|| all().len() == 2).await;
        assert!(end_worker(worker.id()).await.is_empty());
        assert!(all().iter().all(|pid| !lives(*pid)));
        assert!(worker.wait().unwrap().code().is_none(), "killed");

        let (mut worker, _spared) = start();
        eventually(|| all().len() == 4).await;
        worker.kill().unwrap();
        worker.wait().unwrap();
        assert!(tasks().iter().any(|pid| lives(*pid)));
        assert!(end_worker(worker.id()).await.is_empty());
        assert!(tasks().iter().all(|pid| !lives(*pid)));
        assert!(kill_leftovers(&bench.spared).await.is_empty());
    });
}
