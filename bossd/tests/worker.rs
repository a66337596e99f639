//! Tests of `bossd --worker` as a process: it runs checks, whatever their programs do, and leaves
//! nothing behind.

use std::collections::BTreeMap;
use std::fs;
use std::os::fd::OwnedFd;
use std::os::unix::fs::symlink;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use bossd::config;
use bossd::executor::worker::messages::{FromWorker, InUse, ToWorker};
use bossd::ipc;
use control::model::{Check, CheckState};
use nix::unistd::{Uid, User};
use tokio::io::AsyncReadExt;
use tokio::process::{Child, Command};
use tokio::sync::mpsc;
use tokio::time::{sleep, timeout};

/// Longer than any step of these tests takes.
const LONG: Duration = Duration::from_secs(30);

struct Worker {
    home: tempfile::TempDir,
    to: ipc::Sender<ToWorker>,
    from: mpsc::Receiver<FromWorker>,
    child: Child,
}

impl Worker {
    /// Starts a worker with these checks; `@` stands for the test directory.
    fn start(checks: &str) -> Self {
        let (ours, theirs) = UnixStream::pair().expect("a pair");
        let child = Command::new(env!("CARGO_BIN_EXE_bossd"))
            .arg("--worker")
            .stdin(OwnedFd::from(theirs))
            .stdout(Stdio::null())
            .kill_on_drop(true)
            .spawn()
            .expect("it starts");
        let (to, from) = ipc::channel(ours).expect("a channel");
        let home = tempfile::tempdir().expect("a directory");
        let worker = Self { home, to, from: from.into_queue(), child };
        worker.configure(checks);
        worker
    }

    fn configure(&self, checks: &str) {
        let file = self.path("cluster.toml");
        let member = "[cluster]\nname = \"web\"\n[[member]]\nname = \"alpha\"\n";
        let checks = checks.replace('@', self.home.path().to_str().expect("plain"));
        let text = format!("{member}address = \"127.0.0.1:26771\"\n{checks}");
        fs::write(&file, text).expect("written");
        let sources = Box::new(config::read(&file).expect("read"));
        let host_name = "alpha".to_owned();
        let parsed = config::parse(&sources, &host_name).unwrap_or_else(|error| panic!("{error}"));
        let message = ToWorker::Configuration { sources, host_name, in_use: InUse::of(&parsed) };
        assert!(self.to.send(message));
    }

    fn path(&self, name: &str) -> PathBuf {
        self.home.path().join(name)
    }

    /// Returns the next result of a check.
    async fn next(&mut self) -> Check {
        loop {
            let message = timeout(LONG, self.from.recv()).await.expect("in time");
            if let FromWorker::Check(check) = message.expect("it lives") {
                return check;
            }
        }
    }

    /// Waits until a program has written its process id into this file.
    async fn pid(&self, name: &str) -> String {
        let file = self.path(name);
        let written = async {
            loop {
                let text = fs::read_to_string(&file).unwrap_or_default();
                if let Some(pid) = text.strip_suffix('\n') {
                    return pid.to_owned();
                }
                sleep(Duration::from_millis(2)).await;
            }
        };
        timeout(LONG, written).await.expect("in time")
    }
}

fn is_alive(pid: &str) -> bool {
    let stat = fs::read_to_string(Path::new("/proc").join(pid).join("stat"));
    stat.is_ok_and(|stat| !stat.contains(") Z "))
}

fn shell(name: &str, script: &str, more: &str) -> String {
    format!("[[check]]\nname = \"{name}\"\nrun = [\"/bin/sh\", \"-c\", '''{script}''']\n{more}\n")
}

#[tokio::test]
async fn a_check_that_prints_a_long_page_succeeds() {
    let mut worker = Worker::start(&shell("page", "seq 100000", "interval = \"1h\""));
    assert_eq!(worker.next().await.state, CheckState::Ok);
}

#[tokio::test]
async fn a_check_that_ignores_sigterm_fails_before_it_is_killed() {
    let script = "trap '' TERM; echo $$ >@/deaf; exec sleep 600";
    let mut worker = Worker::start(&shell("deaf", script, "interval = \"1h\"\ntimeout = \"3s\""));
    let pid = worker.pid("deaf").await;
    let check = worker.next().await;
    assert_eq!(check.said.as_deref(), Some("did not end within 3000 ms"));
    assert!(is_alive(&pid), "the verdict has waited for SIGKILL");
}

/// A process title overwrites the environment.
#[tokio::test]
async fn a_child_without_the_environment_ends_with_the_run_by_its_group_or_its_parent() {
    // timeout has a process group of its own.
    let script = "job='echo $$ >@/$0; exec sleep 600'; exec >/dev/null 2>&1
                  env -i /bin/sh -c \"$job\" child &
                  timeout 600 env -i setsid /bin/sh -c \"$job\" below &
                  until [ -s @/child ] && [ -s @/below ]; do sleep 0.01; done";
    let mut worker =
        Worker::start(&shell("leaves", script, "interval = \"1h\"\ntimeout = \"30s\""));
    assert_eq!(worker.next().await.state, CheckState::Ok);
    assert!(!is_alive(&worker.pid("child").await));
    assert!(!is_alive(&worker.pid("below").await));
}

#[tokio::test]
async fn a_check_that_goes_wrong_is_named_and_costs_the_others_nothing() {
    let missing = "[[check]]\nname = \"missing\"\nrun = [\"/nothing/here\"]\n";
    let seldom = "interval = \"1h\"";
    let checks = [
        shell("hangs", "exec sleep 600", "interval = \"200ms\""),
        shell("floods", "yes", seldom),
        shell("forks", "setsid sleep 600 & echo $! >@/forked; exit 3", seldom),
        shell("stranger", "exit 0", "user = \"nobody-has-this-name\""),
        missing.to_owned(),
        shell("good", "echo \"$BOSS_CHECK on $BOSS_NODE\"", seldom),
    ];
    let mut worker = Worker::start(&checks.concat());
    let mut results = BTreeMap::new();
    while results.len() < checks.len() {
        let check = worker.next().await;
        if check.name == "forks" {
            assert!(!is_alive(&worker.pid("forked").await), "it ends with the run");
        }
        results.insert(check.name, (check.state, check.said.unwrap_or_default()));
    }
    for (name, state, said) in [
        ("hangs", CheckState::Failing, "within 200 ms"),
        ("floods", CheckState::Failing, "wrote more than 4096 KiB"),
        ("forks", CheckState::Failing, "exit status: 3"),
        ("stranger", CheckState::Failing, "there is no user nobody-has-this-name"),
        ("missing", CheckState::Failing, "/nothing/here"),
        ("good", CheckState::Ok, "good on alpha"),
    ] {
        let found = &results[name];
        assert!(found.0 == state && found.1.contains(said), "{name}: {found:?}");
    }
}

#[tokio::test]
async fn the_program_of_a_check_runs_as_its_user_without_other_groups() {
    let nobody = User::from_name("nobody").ok().flatten();
    let (Some(nobody), true) = (nobody, Uid::effective().is_root()) else {
        let test = "the_program_of_a_check_runs_as_its_user_without_other_groups";
        return println!("SKIPPED {test}: it needs root and the user nobody");
    };
    let more = "user = \"nobody\"\ntimeout = \"20s\"";
    let mut worker = Worker::start(&shell("who", "echo $(id -u) $(id -G)", more));
    let check = worker.next().await;
    let ids = format!("{} {}", nobody.uid, nobody.gid);
    assert_eq!((check.state, check.said), (CheckState::Ok, Some(ids)));
}

#[tokio::test]
async fn the_check_of_a_process_fails_when_that_ends_without_waiting_for_the_interval() {
    let name = format!("web-{}", std::process::id());
    let directory = tempfile::tempdir().expect("a directory");
    let program = directory.path().join(&name);
    symlink("/bin/sh", &program).expect("a link in our own directory");
    let mut command = Command::new(program);
    command.args(["-c", "echo; read line"]).stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut service = command.kill_on_drop(true).spawn().expect("a shell");
    service.stdout.as_mut().expect("piped").read_u8().await.expect("it runs, and has its name");
    let check = format!("[[check]]\nname = \"web\"\nprocess = \"{name}\"\ninterval = \"1h\"\n");
    let mut worker = Worker::start(&check);
    assert_eq!(worker.next().await.state, CheckState::Ok);
    service.kill().await.expect("ours");
    let check = worker.next().await;
    let why = format!("there is no process {name}");
    assert_eq!((check.state, check.said), (CheckState::Failing, Some(why)));
}

#[tokio::test]
async fn as_many_checks_as_possible_run_as_often_as_possible() {
    const MOST: usize = 32;
    let check = |number: usize| {
        let name = format!("check-{number}");
        let often = "interval = \"100ms\"\ntimeout = \"20s\"";
        shell(&name, &format!("echo >>@/{name}"), often)
    };
    let mut worker = Worker::start(&(0..MOST).map(check).collect::<String>());
    for _ in 0..MOST {
        assert_eq!(worker.next().await.state, CheckState::Ok);
    }
    let often = async {
        for number in 0..MOST {
            let file = worker.path(&format!("check-{number}"));
            while fs::read(&file).map_or(0, |text| text.len()) < 5 {
                sleep(Duration::from_millis(5)).await;
            }
        }
    };
    timeout(LONG, often).await.expect("in time");
    while let Ok(news) = worker.from.try_recv() {
        assert!(matches!(news, FromWorker::Alive), "nothing has changed: {news:?}");
    }
}

#[tokio::test]
async fn a_reload_goes_on_with_what_has_not_changed() {
    let good = |more: &str| shell("good", "echo fine", &format!("timeout = \"20s\"\n{more}"));
    let mut worker = Worker::start(&good(""));
    assert_eq!(worker.next().await.name, "good");
    let file = "[[check]]\nname = \"down\"\nfile = \"@/down\"\n";
    worker.configure(&format!("{}{file}", good("weight = -50")));
    let down = worker.next().await;
    assert_eq!((down.name.as_str(), down.state), ("down", CheckState::Ok), "the other is known");
    fs::write(worker.path("down.new"), "new kernel\n").expect("written");
    fs::rename(worker.path("down.new"), worker.path("down")).expect("ours");
    let down = worker.next().await;
    assert_eq!((down.state, down.said.as_deref()), (CheckState::Failing, Some("new kernel")));
    worker.configure(&format!("{}{file}", good("fall = 3")));
    assert_eq!(worker.next().await.name, "good", "it is judged anew");
}

#[tokio::test]
async fn the_worker_ends_with_the_executor_and_kills_its_programs() {
    let hangs = shell("hangs", "echo $$ >@/pid; exec sleep 600", "timeout = \"1h\"");
    let worker = Worker::start(&hangs);
    let pid = worker.pid("pid").await;
    assert!(is_alive(&pid));
    let Worker { home: _home, to, from, mut child } = worker;
    drop((to, from));
    assert!(timeout(LONG, child.wait()).await.expect("in time").expect("ours").success());
    assert!(!is_alive(&pid));
}
