//! Runs `bossd --check-store` on a store that is a program with a file, and on one that lets every writer
//! win.

use std::fs::{self, Permissions};
use std::os::fd::AsRawFd;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, kill};
use nix::sys::stat::Mode;
use nix::unistd::{Pid, geteuid, mkfifo};

/// The record is a file. Its first line is the version. A lock makes each swap a single step.
const STORE: &str = r#"#!/bin/sh
exec 9>>"$1.lock"
flock 9
case $2 in
read)
    [ -e "$1" ] || exit 1
    cat "$1"
    ;;
swap)
    version=0
    [ ! -e "$1" ] || read -r version <"$1"
    CONDITION
    version=$((version + 1))
    { echo "$version"; cat; } >"$1.new" && mv "$1.new" "$1" && echo "$version"
    ;;
esac
"#;
const KEEPS_ITS_WORD: &str = r#"[ "$version" = "${3:-0}" ] || exit 1"#;
const IGNORES_THE_CONDITION: &str = ":";

/// Returns the exit status and the output.
fn check(directory: &Path, condition: &str) -> (Option<i32>, String) {
    check_script(directory, &STORE.replace("CONDITION", condition), 0o755)
}

fn check_script(directory: &Path, script: &str, mode: u32) -> (Option<i32>, String) {
    let output = command(directory, script, mode).output().expect("it runs");
    let text = [output.stdout, output.stderr].concat();
    (output.status.code(), String::from_utf8_lossy(&text).into_owned())
}

/// Returns the command that checks this script.
fn command(directory: &Path, script: &str, mode: u32) -> Command {
    let program = directory.join("store");
    fs::write(&program, script).expect("ours");
    fs::set_permissions(&program, Permissions::from_mode(mode)).expect("ours");
    let address = format!("run:{} {}", program.display(), directory.join("web").display());
    let missing = directory.join("cluster.toml");
    let mut command = Command::new(env!("CARGO_BIN_EXE_bossd"));
    command.arg("--check-store").arg(missing).args(["--address", &address]);
    command
}

#[test]
fn a_store_can_have_a_vote_only_if_one_of_many_writers_wins() {
    let directory = tempfile::tempdir().expect("a directory");
    let (status, said) = check(directory.path(), KEEPS_ITS_WORD);
    assert_eq!(status, Some(0), "{said}");
    for part in ["a program", "typically", "profile pair"] {
        assert!(said.contains(part), "{part}: {said}");
    }
    assert!(!directory.path().join("web").exists(), "the record is not touched");

    let directory = tempfile::tempdir().expect("a directory");
    let (status, said) = check(directory.path(), IGNORES_THE_CONDITION);
    // A store that could not be checked has the same status.
    assert!(status == Some(1) && said.contains("ignores If-Match"), "{said}");
}

#[test]
fn a_program_that_creates_a_missing_record_for_any_version_is_refused_until_that_is_deleted() {
    let directory = tempfile::tempdir().expect("a directory");
    let upsert = format!("[ ! -e \"$1\" ] || {KEEPS_ITS_WORD}");
    for condition in [&upsert, KEEPS_ITS_WORD] {
        let (status, said) = check(directory.path(), condition);
        assert!(status == Some(1) && said.contains("if the object is missing"), "{said}");
    }

    // An error is no reason for a refusal, because the record stays missing.
    let directory = tempfile::tempdir().expect("a directory");
    let fails = format!("[ -e \"$1\" ] || [ -z \"$3\" ] || exit 2\n{KEEPS_ITS_WORD}");
    let (status, said) = check(directory.path(), &fails);
    assert_eq!(status, Some(0), "{said}");
}

#[test]
fn a_key_with_the_data_of_another_program_is_refused_before_any_write() {
    let directory = tempfile::tempdir().expect("a directory");
    fs::write(directory.path().join("web"), "1\npostgres://db").expect("ours");
    let (status, said) = check(directory.path(), KEEPS_ITS_WORD);
    assert!(status == Some(1) && said.contains("use another key"), "{said}");
    let names = fs::read_dir(directory.path()).expect("ours").flatten().map(|it| it.file_name());
    assert_eq!(names.filter(|name| name.to_string_lossy().contains(".check-")).count(), 0);
}

#[test]
fn a_key_with_a_record_is_reported_and_refused_for_a_cluster_with_another_name() {
    let directory = tempfile::tempdir().expect("a directory");
    let body = format!(r#"{{"cluster":"mail","cluster_id":"{:032x}"}}"#, 7);
    fs::write(directory.path().join("web"), format!("1\nboss record 1\nproof\n{body}\n"))
        .expect("ours");
    let (status, said) = check(directory.path(), KEEPS_ITS_WORD);
    assert!(status == Some(0) && said.contains("by a cluster named mail"), "{said}");
    for (cluster, wanted, text) in [
        ("mail", 0, "has no state of that cluster"),
        ("web", 1, "another cluster, named mail"),
        ("mail", 0, "in use"),
    ] {
        let has_state = text == "in use";
        if has_state {
            fs::write(directory.path().join("state"), "").expect("ours");
        }
        let file = format!(
            "[cluster]\nname = \"{cluster}\"\n[[member]]\nname = \"alpha\"\naddress = \
             \"10.0.0.1:26770\"\n[node]\nname = \"alpha\"\nstate-directory = \".\"\n"
        );
        fs::write(directory.path().join("cluster.toml"), file).expect("ours");
        let (status, said) = check(directory.path(), KEEPS_ITS_WORD);
        assert!(status == Some(wanted) && said.contains(text), "{said}");
        // The races are slow on a busy machine.
        let warns = |line: &str| line.contains("warning") && !line.contains("During a check");
        assert!(!has_state || !said.lines().any(warns), "{said}");
    }
}

#[test]
fn a_program_that_cannot_be_started_is_refused_with_the_remedy() {
    let directory = tempfile::tempdir().expect("a directory");
    for (script, mode, remedy) in [
        (STORE.to_owned(), 0o644, "chmod +x"),
        (STORE.replace('\n', "\r\n"), 0o755, "carriage return"),
        (format!("\u{feff}{STORE}"), 0o755, "byte-order mark"),
    ] {
        let (status, said) = check_script(directory.path(), &script, mode);
        assert!(status == Some(78) && said.contains(remedy), "{said}");
    }
}

#[test]
fn a_program_that_leaves_a_process_with_its_output_fails_as_it_does_in_the_daemon() {
    let directory = tempfile::tempdir().expect("a directory");
    // The child ends within the time limit of a request.
    let child = "sleep 3 &";
    for script in [format!("{child} echo 1"), format!("{child} exit 1")] {
        let (status, said) = check_script(directory.path(), &format!("#!/bin/sh\n{script}"), 0o755);
        assert!(status == Some(1) && said.contains("redirect that to /dev/null"), "{said}");
    }
}

/// Starts a child, which writes its process id to the named pipe `pid` beside it.
const LEAVES_A_CHILD: &str = r#"#!/bin/sh
HIDDEN sh -c 'echo $$ >"$0"; exec sleep 60' "${0%/*}/pid" >/dev/null 2>&1 &
wait
"#;

#[test]
fn no_process_of_the_program_outlives_a_check_that_fails_or_is_interrupted() {
    for (hidden, signal) in
        [("setsid", None), ("setsid", Some(Signal::SIGINT)), ("env -i", Some(Signal::SIGTERM))]
    {
        let directory = tempfile::tempdir().expect("a directory");
        let pipe = directory.path().join("pid");
        mkfifo(&pipe, Mode::S_IRWXU).expect("ours");
        let mut command =
            command(directory.path(), &LEAVES_A_CHILD.replace("HIDDEN", hidden), 0o755);
        let mut check = command.stderr(Stdio::null()).spawn().expect("it runs");
        let child: i32 = fs::read_to_string(&pipe).expect("ours").trim().parse().expect("a number");
        kill(Pid::from_raw(check.id().cast_signed()), signal).expect("it runs");
        assert!(!check.wait().expect("it ends").success());
        // A signal that was sent to it takes effect a moment later.
        let give_up = Instant::now() + Duration::from_secs(20);
        let lives = || {
            fs::read_to_string(format!("/proc/{child}/status"))
                .is_ok_and(|status| !status.contains("(zombie)"))
        };
        while lives() {
            assert!(Instant::now() < give_up, "{hidden}, {signal:?}");
            std::thread::yield_now();
        }
    }
}

#[test]
fn a_configuration_without_a_store_is_78_and_names_the_remedy() {
    let directory = tempfile::tempdir().expect("a directory");
    let file = directory.path().join("cluster.toml");
    let text = "[cluster]\nname = \"web\"\n[[member]]\nname = \"alpha\"\naddress = \"10.0.0.1:26770\"\n\
                [node]\nname = \"alpha\"\n";
    fs::write(&file, text).expect("ours");
    let mut command = Command::new(env!("CARGO_BIN_EXE_bossd"));
    let output = command.arg("--check-store").arg(&file).output().expect("it runs");
    let said = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(78), "{said}");
    assert!(said.contains("--address") && said.contains("boss-witness(7)"), "{said}");
}

#[test]
fn credentials_behind_a_broken_link_are_an_error_of_the_configuration() {
    let directory = tempfile::tempdir().expect("a directory");
    let text = "[cluster]\nname = \"web\"\n[[member]]\nname = \"alpha\"\naddress = \"10.0.0.1:26770\"\n\
                [node]\nname = \"alpha\"\n";
    symlink("moved-away", directory.path().join("store.key")).expect("ours");
    // An operator checks the store before the section is added.
    for section in ["[store]\n", ""] {
        fs::write(directory.path().join("cluster.toml"), [text, section].concat()).expect("ours");
        let (status, said) = check(directory.path(), KEEPS_ITS_WORD);
        assert!(status == Some(78) && said.contains("store.key: No such file"), "{said}");
    }
}

#[test]
fn a_user_who_cannot_read_the_files_of_root_is_told_to_run_the_check_as_root() {
    if !geteuid().is_root() {
        return println!("SKIPPED a_user_who_cannot_read_the_files_of_root: it needs root");
    }
    let directory = tempfile::tempdir().expect("a directory");
    let file = directory.path().join("cluster.toml");
    fs::write(&file, "").expect("ours");
    for (path, mode) in [(directory.path(), 0o755), (&file, 0o600)] {
        fs::set_permissions(path, Permissions::from_mode(mode)).expect("ours");
    }
    // The other user may have no way through the directories above the program.
    let program = fs::File::open(env!("CARGO_BIN_EXE_bossd")).expect("it was built");
    for (user, is_told) in [(0, false), (65_534, true)] {
        let mut command = Command::new(format!("/proc/self/fd/{}", program.as_raw_fd()));
        let output = command.arg("--check-store").arg(&file).uid(user).output().expect("it runs");
        let has_advice = String::from_utf8_lossy(&output.stderr).contains("Run this check as root");
        assert_eq!((output.status.code(), has_advice), (Some(78), is_told), "{output:?}");
    }
}

#[test]
fn files_that_a_program_would_not_get_are_refused() {
    let directory = tempfile::tempdir().expect("a directory");
    for option in ["--credentials", "--ca"] {
        let output = command(directory.path(), STORE, 0o755)
            .args([option, "new"])
            .output()
            .expect("it runs");
        let said = String::from_utf8_lossy(&output.stderr);
        assert!(
            output.status.code() == Some(78) && said.contains(&format!("leave out {option}")),
            "{said}"
        );
    }
}
