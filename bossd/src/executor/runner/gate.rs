//! The gate before a hook (`bossd --gate`): a process of this program that becomes the hook when it
//! is told to. The time between the request for a process and the start of the hook has no limit:
//! systemd may be busy, or the hook's disk may not answer. Meanwhile the permit may end, the demote
//! may finish, or the executor may die. So the process first reports that it is ready. It becomes
//! the hook only if the executor is alive and still permitted to start it.
//!
//! The executor opens the gate with one byte on standard input, which the facts follow. If the pipe
//! ends without it, the hook does not run. Before that byte the process is already in its control
//! group with its environment, so that a clean-up finds it (X5).
//!
//! A gate that systemd starts has the call in its arguments. One that bossd starts itself reads it.
//! After an upgrade, systemd starts the new program as a gate of the old executor, so the arguments
//! must stay compatible.
#![allow(clippy::disallowed_methods, reason = "nothing here runs on the permit's loop")]

use std::ffi::{CString, OsStr, OsString};
use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::os::fd::AsFd;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;

use nix::errno::Errno;
use nix::unistd::execve;
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncRead, AsyncReadExt};

use super::hook_program::HookProgram;
use crate::executor::stamp::{self, Origin};
use crate::hooks::kept::start;
use crate::hooks::plan::{Call, EVENT, HookEvent, RUN_DIRECTORY};
use crate::hooks::startable;
use crate::own_program::{OWN_PROGRAM, own_path};

/// The option. The hook and its arguments follow, or nothing if the gate reads them from standard
/// input.
pub const OPTION: &str = "--gate";
/// The same for a saved copy: the hook's own path comes first, then that of the copy.
pub(super) const OF_COPY: &str = "--gate-of-copy";
/// The byte that opens the gate.
pub(in crate::executor) const GO: &[u8] = b"!";
/// The exit status of a gate that was not opened.
pub const CLOSED: u8 = 125;
/// The exit status if the hook cannot be started, as in shells.
pub(crate) const NOT_STARTED: u8 = 126;
/// The prefix of the line on standard error with the reason. The gate writes nothing else there.
pub(super) const REFUSAL: &str = "boss-gate: ";
/// The prefix of the first line on standard output. The process id follows.
const GREETING: &str = "boss-gate ";
const LONGEST_GREETING: usize = 32;
/// The kernel limits a call to some hundred kilobytes.
const LONGEST_CALL: u32 = 8 << 20;
const OOM_SCORE: &str = "/proc/self/oom_score_adj";
const SHELL: &str = "/bin/sh";

/// How a gate learns which hook it becomes.
#[derive(Debug)]
pub enum HookSource {
    /// From its standard input.
    There,
    /// From its arguments: the hook and the hook's arguments.
    Hook(Vec<OsString>),
    /// The same for a copy, with the hook's own path before it.
    Copy(Vec<OsString>),
}

/// The hook that a gate becomes.
#[derive(Debug, Serialize, Deserialize)]
struct HookCommand {
    program: OsString,
    /// The path of the hook that `program` is a copy of.
    copy_of: Option<OsString>,
    arguments: Vec<OsString>,
    environment: Vec<(OsString, OsString)>,
}

/// Returns how this process was asked to be a gate, by its arguments, if it was.
pub fn asked_for() -> Option<HookSource> {
    let mut arguments = std::env::args_os().skip(1);
    let option = arguments.next()?;
    let call: Vec<_> = arguments.collect();
    match option.to_str()? {
        OPTION if call.is_empty() => Some(HookSource::There),
        OPTION => Some(HookSource::Hook(call)),
        OF_COPY => Some(HookSource::Copy(call)),
        _ => None,
    }
}

/// Waits for the byte that opens the gate and becomes the hook. Returns the exit status if that
/// does not happen.
#[inline(never)]
pub fn run(asked: HookSource) -> u8 {
    let Ok(Some(command)) = wait(asked) else { return CLOSED };
    let become_program = |program: &Path, words: &[&OsStr]| {
        let arguments = command.arguments.iter().map(OsString::as_os_str);
        let words: Vec<_> = words.iter().copied().chain(arguments).collect();
        execute(program, &words, &command.environment).unwrap_or_else(|error| error)
    };
    let program = Path::new(&command.program);
    let why = match &command.copy_of {
        Some(own) => start::become_copy(program, own.as_ref(), become_program),
        // After a downgrade, the file is an earlier version, which may not know the arguments.
        None if program == own_path() => become_program(OWN_PROGRAM.as_ref(), &[&command.program]),
        None => become_program(program, &[&command.program]),
    };
    // The first release gave a hook without a valid `#!` line to the shell. After an upgrade, its
    // executor still runs with this program as its gate, or has left such a hook for the clean-up.
    let is_refused = why.raw_os_error().map(Errno::from_raw) == Some(Errno::ENOEXEC)
        && startable::check(program)
            .is_err_and(|why| !matches!(why, startable::Unstartable::Empty { .. }));
    let why = if is_refused {
        become_program(Path::new(SHELL), &[OsStr::new(SHELL), command.program.as_os_str()])
    } else {
        why
    };
    eprintln!("{REFUSAL}{}", explain(&why).replace('\n', " "));
    NOT_STARTED
}

/// Reads without a buffer, because the bytes after the first one belong to the hook. Returns `None`
/// if the gate is not opened.
fn wait(asked: HookSource) -> io::Result<Option<HookCommand>> {
    let mut output = File::from(io::stdout().as_fd().try_clone_to_owned()?);
    let mut input = File::from(io::stdin().as_fd().try_clone_to_owned()?);
    output.write_all(format!("{GREETING}{}\n", std::process::id()).as_bytes())?;
    let command = match asked {
        HookSource::There => Some(HookCommand::read(&mut input)?),
        HookSource::Hook(call) => HookCommand::of_arguments(call, false),
        HookSource::Copy(call) => HookCommand::of_arguments(call, true),
    };
    give_up_oom_score();
    command.iter().for_each(HookCommand::stamp);
    let mut signal = [0; GO.len()];
    input.read_exact(&mut signal)?;
    Ok(command.filter(|_| signal == GO))
}

/// When memory runs out, the kernel kills bossd among the last (`OOMScoreAdjust=`). After this call
/// this does not extend to this process and what it starts.
pub fn give_up_oom_score() {
    let score = fs::read_to_string(OOM_SCORE).ok().and_then(|score| score.trim().parse().ok());
    if score.is_some_and(|score: i32| score < 0) {
        let _ = fs::write(OOM_SCORE, "0");
    }
}

/// Replaces this process by a program, or returns the error. This calls execve(2) directly, because
/// execvp(3), which the standard library uses, passes files that the kernel cannot start to a
/// shell.
pub(super) fn execute(
    program: &Path,
    words: &[&OsStr],
    environment: &[(OsString, OsString)],
) -> io::Result<io::Error> {
    let program = CString::new(program.as_os_str().as_bytes())?;
    let words: Result<Vec<_>, _> = words.iter().map(|word| CString::new(word.as_bytes())).collect();
    let variables = environment
        .iter()
        .map(|(name, value)| CString::new([name.as_bytes(), b"=", value.as_bytes()].concat()));
    let variables: Result<Vec<_>, _> = variables.collect();
    std::env::set_current_dir("/")?;
    // This exec fails on purpose. Before that, it resets the signals to what programs expect:
    // SIGPIPE ends them.
    let _ = Command::new("/dev/null/nothing").exec();
    match execve(&program, &words?, &variables?) {
        Err(errno) => Ok(errno.into()),
        Ok(never) => match never {},
    }
}

impl HookCommand {
    /// Stamps this process if the hook sets up the work of the boss.
    fn stamp(&self) {
        let value = |wanted: &str| {
            self.environment.iter().find(|(name, _)| name == wanted).map(|(_, value)| value)
        };
        let is_event = |event: &HookEvent| value(EVENT).is_some_and(|it| it == event.as_str());
        if [HookEvent::Promote, HookEvent::Reassert].iter().any(is_event)
            && let Some(run_directory) = value(RUN_DIRECTORY)
        {
            stamp::put(Origin::Promote, Path::new(run_directory));
        }
    }

    fn of_arguments(call: Vec<OsString>, is_copy: bool) -> Option<Self> {
        let mut call = call.into_iter();
        let copy_of = if is_copy { Some(call.next()?) } else { None };
        let program = call.next()?;
        // Leaves out the variables that systemd has added.
        let known = |name: &OsString| {
            name == "PATH" || name.as_encoded_bytes().starts_with("BOSS_".as_bytes())
        };
        let environment = std::env::vars_os().filter(|(name, _)| known(name)).collect();
        Some(Self { program, copy_of, arguments: call.collect(), environment })
    }

    fn read(input: &mut impl Read) -> io::Result<Self> {
        let mut length = [0; 4];
        input.read_exact(&mut length)?;
        let length = u32::from_le_bytes(length);
        let mut text = Vec::new();
        let all = input.take(u64::from(length.min(LONGEST_CALL))).read_to_end(&mut text)?;
        if u32::try_from(all).ok() != Some(length) {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        postcard::from_bytes(&text).map_err(io::Error::other)
    }
}

/// Returns what a gate that bossd starts itself reads first: its call.
pub(super) fn encode(call: &Call, program: &HookProgram) -> io::Result<Vec<u8>> {
    let environment = call.env.iter().map(|(name, value)| (name.into(), value.into()));
    let command = HookCommand {
        program: program.path.clone().into(),
        copy_of: program.copy_of.clone().map(OsString::from),
        arguments: program.arguments(call).into_iter().map(OsString::from).collect(),
        environment: environment.collect(),
    };
    let text = postcard::to_vec(&command).map_err(io::Error::other)?;
    let length = u32::try_from(text.len()).map_err(io::Error::other)?;
    Ok([&length.to_le_bytes(), text.as_slice()].concat())
}

/// For the executor: waits for the greeting and returns the process id.
pub(in crate::executor) async fn greeting(
    output: &mut (impl AsyncRead + Unpin),
) -> io::Result<i32> {
    let mut line = Vec::new();
    // The gate writes nothing more until it is opened, so this reads no output of the hook.
    while line.last() != Some(&b'\n') && line.len() < LONGEST_GREETING {
        line.push(output.read_u8().await?);
    }
    let text = str::from_utf8(&line).ok().and_then(|line| line.strip_prefix(GREETING));
    let pid = text.and_then(|pid| pid.trim_end().parse().ok());
    pid.ok_or_else(|| io::Error::new(io::ErrorKind::InvalidData, "it is not a gate of bossd"))
}

/// Explains the kernel's errors for scripts: they are about the interpreter in the first line.
pub(super) fn explain(error: &io::Error) -> String {
    match nix::errno::Errno::from_raw(error.raw_os_error().unwrap_or(0)) {
        nix::errno::Errno::ENOENT => {
            format!("{error}: does it exist, and the program in its first line?")
        }
        nix::errno::Errno::ENOEXEC => format!("{error}: is its first line like #!/bin/sh?"),
        _ => error.to_string(),
    }
}

/// Returns the arguments for the gate of a unit.
pub(super) fn arguments(call: &Call, program: &HookProgram) -> Vec<String> {
    let text = |path: &Path| path.to_string_lossy().into_owned();
    let words = match &program.copy_of {
        Some(own) => vec![OF_COPY.to_owned(), text(own), text(&program.path)],
        None => vec![OPTION.to_owned(), text(&program.path)],
    };
    words.into_iter().chain(program.arguments(call)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::hooks::plan::tests::call_of;

    #[tokio::test]
    async fn a_gate_sends_its_process_id_before_the_output_of_the_hook() {
        let mut said = "boss-gate 4711\nhello\n".as_bytes();
        assert_eq!(greeting(&mut said).await.expect("a gate"), 4711);
        assert_eq!(said, b"hello\n");
        for other in ["", "boss-gate", "boss-gate x\n", "hello\n", &"x".repeat(100)] {
            assert!(greeting(&mut other.as_bytes()).await.is_err(), "{other}");
        }
    }

    #[test]
    fn a_gate_reads_exactly_one_call_and_refuses_an_incomplete_one() {
        let call = call_of("10-a");
        let program = HookProgram {
            path: "/run/boss/kept/10-a".into(),
            copy_of: Some("/h/10-a".into()),
            script: None,
        };
        let text = encode(&call, &program).expect("a call");
        let mut input = [&text, "!facts".as_bytes()].concat();
        let mut rest = input.as_slice();
        let read = HookCommand::read(&mut rest).expect("a call");
        assert_eq!(rest, b"!facts");
        assert_eq!(read.program, program.path);
        assert_eq!(read.copy_of.as_deref(), program.copy_of.as_ref().map(|path| path.as_os_str()));
        assert_eq!(read.arguments, ["promote"]);
        assert!(read.environment.contains(&("BOSS_EPOCH".into(), "7".into())));
        input.truncate(text.len() - 1);
        assert!(HookCommand::read(&mut input.as_slice()).is_err());
        assert!(HookCommand::read(&mut u32::MAX.to_le_bytes().as_slice()).is_err());
    }
}
