//! Tests of `bossd --clean-up` as a process: it demotes what a dead executor left, and reports the
//! result correctly.

use std::fs;
use std::io::Write;
use std::os::unix::fs::PermissionsExt;
use std::os::unix::process::ExitStatusExt;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::sync::LazyLock;

use bossd::clock::now;
use bossd::ipc::marker::MarkerFile;
use bossd::sysexits;
use election::{Epoch, Marker, Permit, Span};
use nix::fcntl::{Flock, FlockArg};
use nix::sys::stat::Mode;
use nix::unistd::mkfifo;

const BOSSD: &str = env!("CARGO_BIN_EXE_bossd");
/// Long enough for a machine that stalls.
const FENCE: Span = Span::from_secs(4);

/// Returns a command that runs a program in a PID namespace of its own. The first process there has
/// special rules for signals, so that is a shell.
fn alone(program: &str) -> Command {
    let mut command = Command::new("unshare");
    command.args(["--pid", "--mount-proc", "--kill-child"]);
    command.args(["sh", "-c", "\"$0\" \"$@\"; exit $?", program]);
    command
}

struct Bench {
    home: tempfile::TempDir,
}

impl Bench {
    /// Creates a bench with a `demote` hook that exits with `status`, and `more` in [hooks].
    fn new(status: u8, more: &str) -> Self {
        let bench = Self { home: tempfile::tempdir().unwrap() };
        for name in ["hooks.d", "run"] {
            fs::create_dir(bench.path(name)).unwrap();
        }
        let member = "[cluster]\nname = \"web\"\n[[member]]\nname = \"alpha\"\n";
        let cluster =
            format!("{member}address = \"127.0.0.1:26771\"\n[timing]\nfence-window = \"4s\"\n");
        fs::write(bench.path("cluster.toml"), cluster).unwrap();
        let node = format!(
            "[node]\nname = \"alpha\"\nrun-directory = \"run\"\nstate-directory = \"state\"\n\
             [hooks]\ndirectory = \"hooks.d\"\n{more}"
        );
        fs::write(bench.path("node.toml"), node).unwrap();
        let log = bench.path("log");
        let hook = format!("#!/bin/sh\necho $1 >>{}\nexit {status}\n", log.display());
        fs::write(bench.path("hooks.d/10-a"), hook).unwrap();
        let executable = fs::Permissions::from_mode(0o755);
        fs::set_permissions(bench.path("hooks.d/10-a"), executable).unwrap();
        bench
    }

    fn path(&self, name: &str) -> PathBuf {
        self.home.path().join(name)
    }

    fn marker(&self) -> MarkerFile {
        MarkerFile::new(&self.path("run"))
    }

    fn acted(self) -> Self {
        let permit = Permit { epoch: Epoch(7), until: now(), fence: FENCE };
        self.marker().write_acting(permit).unwrap();
        self
    }

    /// Changes the hooks' directory after a daemon has run. The new one has no hook that could
    /// demote.
    fn edited(self) -> Self {
        let sources = bossd::config::read(&self.path("cluster.toml")).unwrap();
        fs::write(self.path("run/configuration"), serde_json::to_vec(&sources).unwrap()).unwrap();
        fs::create_dir(self.path("other.d")).unwrap();
        let node = fs::read_to_string(self.path("node.toml")).unwrap();
        fs::write(self.path("node.toml"), node.replace("hooks.d", "other.d")).unwrap();
        self
    }

    /// Removes this server from cluster.toml, so that only the state lists it, and makes the state
    /// unreadable.
    fn unlisted(self) -> Self {
        let file = self.path("cluster.toml");
        let text = fs::read_to_string(&file).unwrap();
        fs::write(file, text.replace("alpha", "beta")).unwrap();
        fs::create_dir(self.path("state")).unwrap();
        // Opening a named pipe blocks until it has a writer.
        mkfifo(&self.path("state/state"), Mode::S_IRWXU).unwrap();
        self
    }

    fn clean_up(&self) -> u8 {
        self.bossd(&["--clean-up"])
    }

    fn bossd(&self, arguments: &[&str]) -> u8 {
        Self::status(&mut self.command(arguments))
    }

    /// A process of another test that stays inside `exec` could be a hook, so bossd would repeat the
    /// demote. So bossd sees no other process, if this user may arrange that.
    fn command(&self, arguments: &[&str]) -> Command {
        static IS_ALLOWED: LazyLock<bool> =
            LazyLock::new(|| alone("true").output().is_ok_and(|it| it.status.success()));
        self.with(if *IS_ALLOWED { alone(BOSSD) } else { Command::new(BOSSD) }, arguments)
    }

    fn with(&self, mut command: Command, arguments: &[&str]) -> Command {
        command.args(arguments).arg("--config").arg(self.path("cluster.toml"));
        command
    }

    fn status(command: &mut Command) -> u8 {
        let status = command.stdin(Stdio::null()).status().unwrap();
        u8::try_from(status.code().expect("not killed")).unwrap()
    }

    fn log(&self) -> String {
        fs::read_to_string(self.path("log")).unwrap_or_default()
    }
}

#[test]
fn a_clean_up_demotes_in_the_run_directory_of_the_daemon_although_the_files_name_another() {
    let bench = Bench::new(0, "").acted().edited();
    let node = fs::read_to_string(bench.path("node.toml")).unwrap();
    fs::write(bench.path("node.toml"), node.replace("\"run\"", "\"other\"")).unwrap();
    let mut command = bench.command(&["--clean-up"]);
    assert_eq!(Bench::status(command.env("RUNTIME_DIRECTORY", bench.path("run"))), sysexits::OK);
    assert_eq!(bench.log(), "demote\n");
    assert_eq!(bench.marker().read(), Marker::Idle { epoch: Epoch(7) });
}

#[test]
fn a_daemon_that_cannot_start_demotes_what_the_previous_run_left() {
    // The certificate is missing, as unusable as an expired one.
    let bench = Bench::new(0, "").acted();
    assert_eq!(bench.bossd(&[]), sysexits::CONFIG);
    assert_eq!(bench.log(), "demote\n");
    assert_eq!(bench.marker().read(), Marker::Idle { epoch: Epoch(7) });
    // If nothing was left, it does nothing.
    assert_eq!(bench.bossd(&[]), sysexits::CONFIG);
    assert_eq!(bench.log(), "demote\n");
}

#[test]
fn a_start_with_a_new_configuration_first_demotes_with_the_previous_one() {
    for (status, ends, left) in [
        // The status is that of the missing certificate.
        (0, sysexits::CONFIG, Marker::Idle { epoch: Epoch(7) }),
        (1, sysexits::SOFTWARE, Marker::Acting { epoch: Epoch(7), fence: FENCE }),
    ] {
        let bench = Bench::new(status, "").acted().edited();
        assert_eq!(bench.bossd(&[]), ends);
        assert!(bench.log().starts_with("demote\n"), "{}", bench.log());
        assert_eq!(bench.marker().read(), left);
    }
}

#[test]
fn a_start_with_a_new_configuration_continues_after_a_failed_demote_of_recorded_hooks() {
    let bench = Bench::new(1, "").acted().edited();
    let record = format!("{}\n", bench.path("hooks.d/10-a").display());
    fs::write(bench.path("run/promoted"), record).unwrap();
    // The status is that of the missing certificate, which only the normal start reads.
    assert_eq!(bench.bossd(&[]), sysexits::CONFIG);
    assert_eq!(bench.marker().read(), Marker::Acting { epoch: Epoch(7), fence: FENCE });
    // The record does not have the scripts for keepalived.
    let mut node = fs::read_to_string(bench.path("node.toml")).unwrap();
    node.push_str("[keepalived]\nnotify = \"/bin/true\"\n");
    fs::write(bench.path("node.toml"), node).unwrap();
    assert_eq!(bench.bossd(&[]), sysexits::SOFTWARE);
}

#[test]
fn a_clean_up_demotes_even_if_the_configuration_has_become_invalid() {
    let bench = Bench::new(0, "").acted();
    let file = bench.path("cluster.toml");
    // A copy, as a daemon keeps it in its run directory.
    let sources = bossd::config::read(&file).unwrap();
    fs::write(bench.path("run/configuration"), serde_json::to_vec(&sources).unwrap()).unwrap();
    fs::write(&file, "[clutser]\n").unwrap();
    let mut command = bench.command(&["--clean-up"]);
    // systemd sets this variable.
    command.env("RUNTIME_DIRECTORY", bench.path("run"));
    assert_eq!(Bench::status(&mut command), sysexits::OK);
    assert_eq!(bench.log(), "demote\n");
    assert_eq!(bench.marker().read(), Marker::Idle { epoch: Epoch(7) });
    // Without a copy, it reports the error and demotes nothing.
    let bench = Bench::new(0, "").acted();
    fs::write(bench.path("cluster.toml"), "[clutser]\n").unwrap();
    let mut command = bench.command(&["--clean-up"]);
    command.env("RUNTIME_DIRECTORY", bench.path("run"));
    assert_eq!(Bench::status(&mut command), sysexits::CONFIG);
    // If no daemon has run, there is nothing to report.
    fs::remove_file(bench.path("run/acting")).unwrap();
    let mut command = bench.command(&["--clean-up"]);
    command.env("RUNTIME_DIRECTORY", bench.path("run"));
    assert_eq!(Bench::status(&mut command), sysexits::OK);
}

#[test]
fn a_clean_up_does_not_wait_for_the_disk_with_the_configuration() {
    let bench = Bench::new(0, "").acted();
    let file = bench.path("cluster.toml");
    let sources = bossd::config::read(&file).unwrap();
    fs::write(bench.path("run/configuration"), serde_json::to_vec(&sources).unwrap()).unwrap();
    // Opening a named pipe blocks until it has a writer.
    fs::remove_file(&file).unwrap();
    mkfifo(&file, Mode::S_IRWXU).unwrap();
    let mut command = bench.command(&["--clean-up"]);
    command.env("RUNTIME_DIRECTORY", bench.path("run"));
    assert_eq!(Bench::status(&mut command), sysexits::OK);
    assert_eq!(bench.log(), "demote\n");
    assert_eq!(bench.marker().read(), Marker::Idle { epoch: Epoch(7) });
}

#[test]
fn a_clean_up_of_a_member_that_only_its_state_lists_does_not_wait_for_the_state_disk() {
    for is_saved in [true, false] {
        let bench = Bench::new(0, "").acted().unlisted();
        if is_saved {
            let mut sources = bossd::config::read(&bench.path("cluster.toml")).unwrap();
            sources.own_address = Some("127.0.0.1:26771".to_owned());
            let saved = serde_json::to_vec(&sources).unwrap();
            fs::write(bench.path("run/configuration"), saved).unwrap();
        }
        assert_eq!(bench.clean_up(), sysexits::OK);
        assert_eq!(bench.log(), "demote\n");
        assert_eq!(bench.marker().read(), Marker::Idle { epoch: Epoch(7) });
    }
}

/// Source of a library that refuses absolute times for timers, like libfaketime after it has added
/// days. If the clean-up failed then, there could be two bosses.
const NO_MOMENTS: &str = r"
#define _GNU_SOURCE
#include <errno.h>
#include <sys/syscall.h>
#include <sys/timerfd.h>
#include <unistd.h>
int timerfd_settime(int timer, int flags, const struct itimerspec *at, struct itimerspec *old) {
    if (flags & TFD_TIMER_ABSTIME) {
        errno = EINVAL;
        return -1;
    }
    return (int)syscall(SYS_timerfd_settime, timer, flags, at, old);
}
";

#[test]
fn a_timer_that_refuses_absolute_times_gets_the_remaining_time() {
    let bench = Bench::new(0, "").acted();
    let (source, library) = (bench.path("moments.c"), bench.path("moments.so"));
    fs::write(&source, NO_MOMENTS).unwrap();
    let mut compiler = Command::new(std::env::var_os("CC").unwrap_or_else(|| "cc".into()));
    compiler.args(["-shared", "-fPIC", "-o"]).arg(&library).arg(&source);
    assert!(compiler.status().unwrap().success(), "a C compiler");
    let mut command = bench.command(&["--clean-up"]);
    assert_eq!(Bench::status(command.env("LD_PRELOAD", library)), sysexits::OK);
    assert_eq!(bench.log(), "demote\n");
    assert_eq!(bench.marker().read(), Marker::Idle { epoch: Epoch(7) });
}

#[test]
fn a_clean_up_demotes_what_was_left_and_records_it() {
    let bench = Bench::new(0, "").acted();
    assert_eq!(bench.clean_up(), sysexits::OK);
    assert_eq!(bench.log(), "demote\n");
    assert_eq!(bench.marker().read(), Marker::Idle { epoch: Epoch(7) });
    assert_eq!(bench.clean_up(), sysexits::OK);
    assert_eq!(bench.log(), "demote\n", "there is nothing left to do");
}

#[test]
fn a_clean_up_demotes_with_settings_that_only_the_first_release_accepted() {
    let more = "[keepalived]\nnotify = \"/bin/true up > /dev/null\"\n";
    let bench = Bench::new(0, more).acted();
    assert_eq!(bench.clean_up(), sysexits::OK);
    assert_eq!(bench.log(), "demote\n");
    let sources = bossd::config::read(&bench.path("cluster.toml")).unwrap();
    assert!(bossd::config::parse(&sources, "alpha").is_err(), "a start refuses them");
}

#[test]
fn a_clean_up_that_cannot_demote_reports_it_and_keeps_the_record() {
    let bench = Bench::new(1, "").acted();
    assert_eq!(bench.clean_up(), sysexits::SOFTWARE);
    assert_eq!(bench.marker().read(), Marker::Acting { epoch: Epoch(7), fence: FENCE });
}

#[test]
fn a_successful_escalation_command_counts_as_a_demote() {
    let command = "on-fence-failure = \"command\"\nescalation-command = [\"/bin/true\"]\n\
                   escalation-timeout = \"2s\"\n";
    let bench = Bench::new(1, command).acted();
    assert_eq!(bench.clean_up(), sysexits::OK);
    assert_eq!(bench.marker().read(), Marker::Idle { epoch: Epoch(7) });
}

#[test]
fn a_hook_that_a_dead_executor_left_running_is_ended_before_the_demote() {
    let bench = Bench::new(0, "").acted();
    let mut sleep = Command::new("sleep");
    sleep.arg("60").env("BOSS_RUN_DIRECTORY", bench.path("run"));
    let mut promote = sleep.spawn().unwrap();
    let mut beside_it = bench.with(Command::new(BOSSD), &["--clean-up"]);
    assert_eq!(Bench::status(&mut beside_it), sysexits::OK);
    // It has ended, or has already released its memory. By itself it would still sleep.
    let status = promote.wait().unwrap();
    assert_eq!(status.signal(), Some(9), "it would have acted after the demote");
}

/// For example, the operator has logged in through an sshd that a promote hook has started.
#[test]
fn a_clean_up_below_a_daemon_of_a_promote_ends_that_daemon_and_not_itself() {
    let bench = Bench::new(0, "").acted();
    let daemon = "\"$0\" \"$@\"; echo it lives";
    let mut gate = Command::new(BOSSD);
    gate.args(["--gate", "/usr/bin/env", "-i", "/bin/sh", "-c", daemon, BOSSD, "--clean-up"]);
    gate.env("BOSS_EVENT", "promote").env("BOSS_RUN_DIRECTORY", bench.path("run"));
    let mut gate = bench.with(gate, &[]);
    let mut daemon = gate.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    daemon.stdin.take().unwrap().write_all(b"!").unwrap();
    // The output ends with the clean-up.
    assert_eq!(daemon.wait_with_output().unwrap().status.signal(), Some(9));
    assert_eq!(bench.marker().read(), Marker::Idle { epoch: Epoch(7) });
}

#[test]
fn an_invalid_state_file_counts_as_a_claim() {
    let bench = Bench::new(0, "");
    assert_eq!(bench.clean_up(), sysexits::OK);
    assert_eq!(bench.log(), "", "nothing was ever promoted");
    fs::create_dir_all(bench.path("state")).unwrap();
    fs::write(bench.path("state/state"), "torn").unwrap();
    fs::remove_file(bench.marker().path()).ok();
    assert_eq!(bench.clean_up(), sysexits::OK);
    assert_eq!(bench.log(), "demote\n");
}

#[test]
fn a_clean_up_beside_a_living_executor_does_nothing() {
    let bench = Bench::new(0, "").acted();
    let lock = fs::File::create(bench.path("run/lock")).unwrap();
    let lock = Flock::lock(lock, FlockArg::LockExclusive).unwrap();
    assert_eq!(bench.clean_up(), sysexits::BUSY);
    assert_eq!(bench.log(), "");
    drop(lock);
}
