//! Types command lines in real shells that use the completion scripts, with a Tab at the end of
//! each line. The daemon is a thread that sends prepared replies.

#[allow(dead_code, reason = "other tests use the rest")]
mod daemon;

use std::fs;
use std::io::{Read, Write};
use std::os::unix::net::UnixListener;
use std::path::Path;
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};
use std::time::{Duration, Instant};

use clap::CommandFactory;
use control::varlink::Reply;
use daemon::{Daemon, bossctl, status_with};
use serde_json::{Value, json};

const PROMPT: &str = "ready: ";

/// Start files that load the scripts from where an administrator or a package installs them. The
/// function `bossctl` prints its arguments, and the scripts call the real program.
const START_FILES: [(&str, &str); 3] = [
    (".bashrc", "PS1='ready: '\nsource ~/bash\nbossctl() { echo \"<$*>\"; }\n"),
    (
        ".zshrc",
        "PS1='ready: '\nfpath=(~/site-functions $fpath)\nautoload -U compinit\ncompinit -u -D\n\
         bossctl() { echo \"<$*>\"; }\n",
    ),
    (
        ".config/fish/config.fish",
        "function fish_prompt; echo -n 'ready: '; end\nfunction bossctl; echo \"<$argv>\"; end\n",
    ),
];
const SCRIPTS: [(&str, &str); 3] = [
    ("bash", "bash"),
    ("zsh", "site-functions/_bossctl"),
    ("fish", ".config/fish/completions/bossctl.fish"),
];

/// An interactive shell in a terminal.
struct Shell {
    process: Child,
    keyboard: Option<ChildStdin>,
    screen: ChildStdout,
}

impl Shell {
    fn start(command: &str, home: &Path, socket: &Path) -> Self {
        let programs = Path::new(env!("CARGO_BIN_EXE_bossctl")).parent().expect("a directory");
        let others = std::env::var("PATH").expect("set");
        let mut process = Command::new("timeout")
            .args(["120", "script", "-qfc", command, "/dev/null"])
            .env_clear()
            .env("PATH", format!("{}:{others}", programs.display()))
            .envs([("TERM", "dumb"), ("SHELL", "/bin/sh")])
            .env("HOME", home)
            .env("BOSS_SOCKET", socket)
            .current_dir(home.join("work"))
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .expect("it runs");
        let keyboard = process.stdin.take();
        let screen = process.stdout.take().expect("piped");
        let mut shell = Self { process, keyboard, screen };
        shell.read_until(|text| text.contains(PROMPT).then_some(()));
        shell
    }

    /// Completes the last word of a command line, runs it, and returns its arguments.
    fn complete(&mut self, line: &str) -> String {
        let keyboard = self.keyboard.as_mut().expect("open");
        write!(keyboard, "bossctl {line}\t\r").expect("it reads");
        self.read_until(|text| {
            // The last one, because bash marks a long line with the same character.
            let (arguments, after) = text.rsplit_once('<')?.1.split_once('>')?;
            after.contains(PROMPT).then(|| arguments.to_owned())
        })
    }

    /// Checks a completion that asks the daemon. It is tried again, because bossctl gives up if the
    /// machine stalls.
    #[track_caller]
    fn expect(&mut self, line: &str, wanted: &str) {
        let mut tries = (0..3).map(|_| self.complete(line)).peekable();
        let first = tries.peek().cloned();
        assert!(tries.any(|completed| completed == wanted), "{first:?} instead of {wanted}");
    }

    fn read_until<T>(&mut self, found: impl Fn(&str) -> Option<T>) -> T {
        let (mut text, mut chunk) = (Vec::new(), [0_u8; 1024]);
        loop {
            let count = self.screen.read(&mut chunk).expect("a terminal");
            text.extend(&chunk[..count]);
            let text = String::from_utf8_lossy(&text);
            match found(&text) {
                Some(found) => return found,
                None => assert_ne!(count, 0, "the shell ended: {text}"),
            }
        }
    }
}

impl Drop for Shell {
    fn drop(&mut self) {
        // The shell ends at the end of its input.
        drop(self.keyboard.take());
        drop(self.process.wait());
    }
}

fn missing(program: &str) -> bool {
    Command::new(program).arg("--version").output().is_err()
}

/// Collects a command line for each argument with this placeholder.
fn lines_with(placeholder: &str, command: &clap::Command, above: &str, lines: &mut Vec<String>) {
    for argument in command.get_arguments() {
        let names = argument.get_value_names().unwrap_or_default();
        if names.iter().any(|name| name == placeholder) {
            let option = argument.get_long().map_or_default(|long| format!("--{long} "));
            lines.push(format!("{above}{option}"));
        }
    }
    for verb in command.get_subcommands() {
        lines_with(placeholder, verb, &format!("{above}{} ", verb.get_name()), lines);
    }
}

fn tasks() -> Reply {
    let golden = include_str!("../../control/tests/tasks.json");
    Reply::last(serde_json::from_str::<Value>(golden).expect("golden"))
}

/// Checks the completion in one shell, with and without a daemon.
fn completes(name: &str, command: &str) {
    let shell = command.split(' ').next().expect("a name");
    if let Some(program) = ["script", shell].into_iter().find(|program| missing(program)) {
        return println!("SKIPPED {name}: {program} is not there");
    }
    let home = tempfile::tempdir().expect("a directory");
    let home = home.path();
    // A directory whose name begins like that of the node beta.
    fs::create_dir_all(home.join("work/beach")).expect("writable");
    let nowhere = home.join("sock");
    let scripts = SCRIPTS.map(|(shell, path)| {
        let output = bossctl(&nowhere, &["completions", shell]);
        (path, String::from_utf8(output.stdout).expect("text"))
    });
    let start_files = START_FILES.map(|(path, text)| (path, text.to_owned()));
    for (path, text) in scripts.into_iter().chain(start_files) {
        let path = home.join(path);
        fs::create_dir_all(path.parent().expect("a directory")).expect("writable");
        fs::write(path, text).expect("writable");
    }

    let daemon = Daemon::always(status_with(|_| {}));
    let socket = daemon.socket();
    let mut with_daemon = Shell::start(command, home, &socket);
    let mut without = Shell::start(command, home, &nowhere);
    let mut lines = Vec::new();
    lines_with("NODE", &bossctl::args::Args::command(), "", &mut lines);
    assert!(lines.len() >= 10, "{lines:?}");
    lines.push("switchover --to=".to_owned());
    for line in lines {
        with_daemon.expect(&format!("{line}be"), &format!("{line}beta"));
    }
    let daemon = Daemon::always(tasks());
    let mut with_tasks = Shell::start(command, home, &daemon.socket());
    let mut lines = Vec::new();
    lines_with("TASK", &bossctl::args::Args::command(), "", &mut lines);
    assert_eq!(lines.len(), 4, "{lines:?}");
    for line in lines {
        with_tasks.expect(&format!("{line}sy"), &format!("{line}sync"));
    }
    let socket = socket.display();
    let line = format!("--socket '{socket}' drain --reason 'new disk' be");
    without.expect(&line, &format!("--socket {socket} drain --reason new disk beta"));
    for (line, completed) in [
        ("sw", "switchover"),
        ("switchover --ti", "switchover --timeout"),
        ("drain --dr", "drain --dry-run"),
        ("apply be", "apply beach"),
        ("install-bundle --to be", "install-bundle --to beach"),
    ] {
        for shell in [&mut with_daemon, &mut without] {
            assert_eq!(shell.complete(line).trim_end_matches('/'), completed);
        }
    }
}

#[test]
fn bash_completes_the_names_of_members() {
    completes("bash_completes_the_names_of_members", "bash -i");
}

#[test]
fn zsh_completes_the_names_of_members() {
    // -d: without the start files of this system.
    completes("zsh_completes_the_names_of_members", "zsh -d -i");
}

#[test]
fn fish_completes_the_names_of_members() {
    completes("fish_completes_the_names_of_members", "fish -i");
}

#[test]
fn only_valid_names_are_printed_because_shells_expand_them() {
    // bossctl prints nothing if the answer is late.
    let names = |reply: Reply, line: &str| {
        let daemon = Daemon::always(reply);
        let mut tries = (0..20).map(|_| bossctl(&daemon.socket(), &["__nodes", line]).stdout);
        String::from_utf8(tries.find(|it| !it.is_empty()).expect("an answer")).expect("text")
    };
    let strange = status_with(|status| status["members"][0]["name"] = "$(reboot)".into());
    assert_eq!(names(strange, "bossctl drain "), "beta\ngamma\n");
    let task = |name: &str| {
        json!({ "name": name, "when": "boss", "command": "", "state": "off", "changed": false,
                "saved": false, "failures": 0, "output": [] })
    };
    let strange = Reply::last(json!({ "tasks": [task("$(reboot)"), task("sync")] }));
    assert_eq!(names(strange, "bossctl task run "), "sync\n");
}

#[test]
fn without_an_answer_nothing_is_printed_and_the_user_does_not_wait() {
    let directory = tempfile::tempdir().expect("a directory");
    let socket = directory.path().join("sock");
    let ask = || bossctl(&socket, &["__nodes", "bossctl drain "]);
    let missing = ask();
    let _silent = UnixListener::bind(&socket).expect("a socket");
    let from = Instant::now();
    let silent = ask();
    // Other commands wait for 15 s.
    assert!(from.elapsed() < Duration::from_secs(5), "{:?}", from.elapsed());
    for output in [missing, silent] {
        assert_eq!((output.status.code(), output.stdout, output.stderr), (Some(1), vec![], vec![]));
    }
}
