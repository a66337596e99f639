//! Tests of tasks with real programs: when they run, and how they end.

use std::fs;

use control::task::{Task, TaskChange, TaskState};
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};

use super::*;
use crate::clock;
use crate::config::{self, Source, Sources};
use crate::executor::bench::{eventually, run};
use crate::executor::worker::blocked::put_aside;

/// The tasks of one worker.
struct Bed {
    home: tempfile::TempDir,
    tasks: Box<dyn Work>,
    told: UnboundedReceiver<FromWorker>,
}

fn facts() -> HookFacts {
    HookFacts {
        epoch: Some(7),
        term: 7,
        current: Some("alpha".to_owned()),
        current_address: None,
        previous: None,
        reason: String::new(),
        priority: 100,
        members: vec!["alpha".to_owned()],
    }
}

impl Bed {
    /// Starts with these sections. `@` stands for the test directory, which a program may write to.
    fn new(sections: &str) -> Self {
        let home = tempfile::tempdir().expect("a directory");
        fs::create_dir(home.path().join("state")).expect("a directory");
        Self::start(home, sections)
    }

    fn start(home: tempfile::TempDir, sections: &str) -> Self {
        let (news, told) = unbounded_channel();
        let tasks = work(&news, &Spared::default()).expect("there are tasks");
        let mut bed = Self { home, tasks, told };
        bed.configure(sections);
        bed
    }

    /// Starts another worker with the same files.
    fn restart(self, sections: &str) -> Self {
        let Self { home, tasks, told } = self;
        drop((tasks, told));
        Self::start(home, sections)
    }

    fn configure(&mut self, sections: &str) {
        let home = self.home.path();
        let source = |name: &str, text: String| Source { path: home.join(name), text };
        let member = "[[member]]\nname = \"alpha\"\naddress = \"127.0.0.1:26771\"\n";
        let sections = sections.replace('@', home.to_str().expect("plain"));
        let cluster = format!("[cluster]\nname = \"web\"\n{member}{sections}");
        let node = "[node]\nrun-directory = \"run\"\nstate-directory = \"state\"\n".to_owned();
        let sources = Sources {
            cluster: source("cluster.toml", cluster),
            node: Some(source("node.toml", node)),
            directory: home.to_owned(),
            own_address: None,
        };
        let config = config::parse(&sources, "alpha").expect("a good configuration");
        self.tasks.set_config(&Rc::new(config));
    }

    fn set_role(&mut self, role: Role) {
        self.tasks.handle(&ToWorker::Role { role, facts: Box::new(facts()) });
    }

    fn set_own_role(&mut self, name: &str, epoch: u64) {
        let role = OwnRole { name: name.to_owned(), epoch };
        self.tasks.handle(&ToWorker::SharedRole(Some(role)));
    }

    fn end_tasks_of_boss(&mut self, urgent: bool) {
        self.tasks.handle(&ToWorker::EndTasksOfBoss { epoch: 7, urgent });
    }

    fn end_tasks_of_role(&mut self, urgent: bool) {
        self.tasks.handle(&ToWorker::EndTasksOfRole { epoch: 7, urgent });
    }

    /// Returns the processes that are left when the tasks of the boss or of a role have ended.
    async fn left(&mut self) -> Vec<i32> {
        loop {
            if let FromWorker::TasksOfBossEnded { epoch: 7, left }
            | FromWorker::TasksOfRoleEnded { epoch: 7, left } = self.next().await
            {
                return left;
            }
        }
    }

    async fn change(&mut self, change: TaskChange, save: bool) -> Result<String, String> {
        let (task, every_ms) = ("sync".to_owned(), None);
        let change = ChangeTask { task, change, every_ms, save: Some(save) };
        self.tasks.handle(&ToWorker::ChangeTask { ask: 3, change });
        loop {
            if let FromWorker::TaskAnswered { ask: 3, answer } = self.next().await {
                return answer.map(|done| done.text);
            }
        }
    }

    /// Returns the first task once it is like this.
    async fn until(&mut self, is_so: impl Fn(&Task) -> bool) -> Task {
        loop {
            if let FromWorker::Tasks(mut tasks) = self.next().await
                && is_so(&tasks[0])
            {
                return tasks.remove(0);
            }
        }
    }

    async fn next(&mut self) -> FromWorker {
        self.told.recv().await.expect("the tasks hold a sender")
    }

    fn lines(&self) -> Vec<String> {
        let text = fs::read_to_string(self.home.path().join("log")).unwrap_or_default();
        text.lines().map(str::to_owned).collect()
    }

    async fn logged(&self, line: &str) {
        eventually(|| self.lines().iter().any(|found| found == line)).await;
    }
}

fn task(name: &str, more: &str, script: &str) -> String {
    format!("[[task]]\nname = \"{name}\"\n{more}\nrun = [\"/bin/sh\", \"-c\", '''{script}''']\n")
}

#[test]
fn each_task_runs_in_its_role_and_only_those_of_the_boss_are_ended_like_hooks() {
    run(async {
        let script = "echo $BOSS_TASK $BOSS_EVENT ${BOSS_RUN_DIRECTORY:+ends} >>@/log";
        let sections: String = ["boss", "follower", "always"]
            .map(|when| task(when, &format!("when = \"{when}\"\nonce = true"), script))
            .concat();
        let mut bed = Bed::new(&sections);
        bed.set_role(Role::Neither);
        bed.logged("always task").await;
        bed.set_role(Role::Follower);
        bed.logged("follower task").await;
        bed.set_role(Role::Neither);
        bed.set_role(Role::Boss);
        bed.logged("boss task ends").await;
        bed.until(|task| task.state == TaskState::Done).await;
        bed.end_tasks_of_boss(false);
        assert!(bed.left().await.is_empty());
        bed.set_role(Role::Boss);
        eventually(|| bed.lines().len() == 4).await;
        assert_eq!(bed.lines()[3], "boss task ends", "once in each reign");
    });
}

#[test]
fn the_next_run_of_a_task_gets_the_present_members() {
    run(async {
        let tells = "echo $BOSS_MEMBERS $BOSS_CURRENT_ADDRESS >>@/log";
        let mut bed = Bed::new(&task("sync", "every = \"100ms\"", tells));
        bed.set_role(Role::Boss);
        bed.logged("alpha").await;
        let members = vec!["alpha".to_owned(), "beta".to_owned()];
        let newer = HookFacts { members, current_address: Some("new:1".to_owned()), ..facts() };
        bed.tasks.handle(&ToWorker::Members(Box::new(newer)));
        bed.logged("alpha beta new:1").await;
    });
}

#[test]
fn a_task_never_runs_twice_at_once_also_with_another_program_after_a_reload() {
    run(async {
        let sections = |number: u32| {
            let script = format!(
                "mkdir @/runs || echo twice >>@/log
                 trap 'rmdir @/runs' EXIT
                 trap exit TERM
                 echo {number} >>@/log
                 sleep 60 & wait"
            );
            task("sync", "every = \"100ms\"", &script)
        };
        let mut bed = Bed::new(&sections(0));
        bed.set_role(Role::Boss);
        bed.logged("0").await;
        let refused = bed.change(TaskChange::Run, false).await.expect_err("it runs");
        assert!(refused.starts_with("sync is running since "), "{refused}");
        for number in 1..4 {
            bed.configure(&sections(number));
            bed.logged(&number.to_string()).await;
        }
        // Removed, and there again before the program has ended.
        bed.configure("");
        bed.configure(&sections(4));
        bed.logged("4").await;
        assert_eq!(bed.lines(), ["0", "1", "2", "3", "4"]);
    });
}

#[test]
fn a_demote_waits_for_no_task_that_does_not_run_and_for_none_that_ignores_sigterm() {
    run(async {
        let script = "trap '' TERM; echo $$ >>@/log; while :; do sleep 0.01; done";
        let mut bed = Bed::new(&task("sync", "every = \"1h\"", script));
        bed.end_tasks_of_boss(false);
        assert!(bed.left().await.is_empty(), "nothing has started");
        bed.set_role(Role::Boss);
        eventually(|| bed.lines().len() == 1).await;
        let begun = clock::now();
        bed.end_tasks_of_boss(false);
        // The planned demote becomes urgent.
        bed.end_tasks_of_boss(true);
        assert!(bed.left().await.is_empty() && bed.left().await.is_empty());
        assert!(begun.elapsed(clock::now()) < Span::from_secs(2), "the time after SIGTERM");
        let stat = fs::read_to_string(format!("/proc/{}/stat", bed.lines()[0]));
        assert!(stat.is_err(), "{stat:?}");
    });
}

#[test]
fn a_demote_ends_a_task_that_a_reload_has_given_to_the_boss() {
    run(async {
        let script = "trap '' TERM; echo $$ >>@/log; while :; do sleep 0.01; done";
        let section = |when: &str| task("sync", &format!("when = \"{when}\"\nonce = true"), script);
        let mut bed = Bed::new(&section("always"));
        bed.set_role(Role::Boss);
        eventually(|| bed.lines().len() == 1).await;
        bed.configure(&section("boss"));
        bed.end_tasks_of_boss(true);
        assert!(bed.left().await.is_empty());
        let stat = fs::read_to_string(format!("/proc/{}/stat", bed.lines()[0]));
        assert!(stat.is_err(), "{stat:?}");
    });
}

#[test]
fn a_demote_ends_an_orphan_that_could_not_be_read_before_unless_it_belongs_to_another_task() {
    run(async {
        let mut bed = Bed::new(&task("other", "when = \"follower\"\nonce = true", "true"));
        let orphan = |task: &str| {
            let mut sleep = std::process::Command::new("sleep");
            let child = sleep.arg("60").env(environment::MARK, task).spawn().expect("sleep");
            put_aside(child.id().cast_signed(), &Spared::default());
            child
        };
        let (mut of_boss, mut other) = (orphan("sync"), orphan("other"));
        let name = format!("/proc/{}/environ", other.id());
        eventually(|| fs::read_to_string(&name).is_ok_and(|all| all.contains("=other\0"))).await;
        bed.end_tasks_of_boss(true);
        let left = bed.left().await;
        let has_ended = of_boss.try_wait().expect("our child").is_some();
        assert!(has_ended || left == [of_boss.id().cast_signed()], "it acts beside the next boss");
        assert_eq!(of_boss.wait().expect("our child").code(), None, "it was killed");
        assert!(other.try_wait().expect("our child").is_none());
        other.kill().and_then(|()| other.wait()).expect("our child");
    });
}

/// The sections of a role with this task.
fn task_of_green(script: &str) -> String {
    let role = "[[role]]\nname = \"green\"\ncount = 1\n";
    role.to_owned() + &task("greet", "when = \"role:green\"\nonce = true", script)
}

#[test]
fn a_task_of_a_role_runs_while_the_node_has_it_whichever_node_is_boss() {
    run(async {
        let facts = "$BOSS_ROLE $BOSS_ROLE_EPOCH ${BOSS_RUN_DIRECTORY:+ends with the boss}";
        let script = format!("trap exit TERM; echo {facts} >>@/log; sleep 60 & wait");
        let mut bed = Bed::new(&task_of_green(&script));
        bed.set_own_role("red", 6);
        bed.set_role(Role::Follower);
        bed.set_own_role("green", 7);
        bed.logged("green 7").await;
        bed.set_role(Role::Boss);
        bed.end_tasks_of_boss(true);
        assert!(bed.left().await.is_empty());
        bed.end_tasks_of_role(false);
        assert!(bed.left().await.is_empty());
        bed.set_own_role("green", 8);
        bed.logged("green 8").await;
        assert_eq!(bed.lines(), ["green 7", "green 8"], "the demote has not ended it");
    });
}

#[test]
fn the_end_of_a_role_ends_a_task_that_ignores_sigterm_and_one_that_a_reload_has_taken_away() {
    run(async {
        let script = "trap '' TERM; echo $$ >>@/log; while :; do sleep 0.01; done";
        let mut bed = Bed::new(&task_of_green(script));
        bed.set_role(Role::Follower);
        bed.set_own_role("green", 7);
        eventually(|| bed.lines().len() == 1).await;
        bed.configure(&task("greet", "when = \"boss\"\nonce = true", script));
        let begun = clock::now();
        bed.end_tasks_of_role(false);
        bed.end_tasks_of_role(true);
        assert!(bed.left().await.is_empty() && bed.left().await.is_empty());
        assert!(begun.elapsed(clock::now()) < Span::from_secs(2), "the time after SIGTERM");
        let stat = fs::read_to_string(format!("/proc/{}/stat", bed.lines()[0]));
        assert!(stat.is_err(), "{stat:?}");
    });
}

#[test]
fn a_failure_is_listed_with_its_output_until_the_task_succeeds() {
    run(async {
        let script = "[ -e @/good ] || { echo no such user; exit 3; }";
        let mut bed = Bed::new(&task("sync", "every = \"100ms\"", script));
        bed.set_role(Role::Boss);
        let failed = bed.until(|task| task.failures > 1).await;
        assert!(failed.failed.is_some_and(|why| why.contains("exit status: 3")));
        assert_eq!(failed.output, ["no such user"]);
        fs::write(bed.home.path().join("good"), "").expect("writable");
        bed.until(|task| task.failures == 0 && task.failed.is_none()).await;
    });
}

#[test]
fn a_saved_pause_outlasts_a_restart_and_another_one_does_not() {
    run(async {
        let sections = task("sync", "every = \"100ms\"", "echo run >>@/log");
        let mut bed = Bed::new(&sections);
        let text = bed.change(TaskChange::Pause, false).await;
        assert_eq!(text.as_deref(), Ok("sync is paused, until bossd restarts"));
        let mut bed = bed.restart(&sections);
        bed.set_role(Role::Boss);
        bed.logged("run").await;
        let text = bed.change(TaskChange::Pause, true).await.expect("possible");
        assert!(text.starts_with("sync is paused"), "{text}");
        let mut bed = bed.restart(&sections);
        bed.set_role(Role::Boss);
        let paused = bed.until(|_| true).await;
        assert_eq!((paused.state, paused.changed, paused.saved), (TaskState::Paused, true, true));
        // An operator can still run it.
        let runs = bed.lines().len();
        bed.change(TaskChange::Run, false).await.expect("it does not run");
        eventually(|| bed.lines().len() == runs + 1).await;
        bed.until(|task| task.state == TaskState::Paused && task.took_ms.is_some()).await;
    });
}

#[test]
fn the_reader_of_a_pipe_runs_all_the_time_and_ends_in_order() {
    run(async {
        let reader = "trap \"echo ended >>@/log; exit\" TERM; echo \"reads $0\" >>@/log; \
                      while :; do sleep 0.01; done";
        let mut bed = Bed::new(&format!(
            "[keepalived]\nnotify-fifo = \"@/pipe\"\n\
             notify-fifo-script = \"\"\"/bin/sh -c '{reader}'\"\"\"\n"
        ));
        bed.set_role(Role::Neither);
        bed.logged(&format!("reads {}", bed.home.path().join("pipe").display())).await;
        bed.tasks.handle(&ToWorker::EndReaders);
        while !matches!(bed.next().await, FromWorker::ReadersEnded) {}
        assert_eq!(bed.lines().len(), 2);
        assert_eq!(bed.lines()[1], "ended");
    });
}
