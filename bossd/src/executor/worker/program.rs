//! Runs one program to its end: as a user, until it is cut off, and with limited output. Whatever it
//! leaves running is killed, also what has left its process group. Several programs run at a time.

mod output;

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::fmt;
use std::io;
use std::path::{Path, PathBuf};
use std::pin::{Pin, pin};
use std::process::{ExitStatus, Stdio};
use std::rc::Rc;
use std::sync::{Arc, Weak};
use std::task::Poll;

use election::Span;
use nix::sys::signal::{Signal, kill, killpg};
use nix::unistd::{Pid, getpgid};
use tokio::process::{Child, Command};
use tokio::sync::Notify;

pub(super) use self::output::one_line;
use self::output::{OutputSoFar, Stream, read};
use super::blocked::{forget_ended, hold, put_aside};
use super::exchange::Exchange;
use super::orphans::{KILL_WITHIN, kill_found};
use super::{MARK, pause};
use crate::account::{Account, Ids};
use crate::clock;
use crate::executor::environs::Environs;
use crate::executor::runner::tree::orphans::{ProgramTree, orphans};
use crate::executor::runner::tree::{Spared, SparedGuard, reap_adopted};
use crate::hooks::plan::PATH;
use crate::hooks::trust;

#[derive(Debug, Clone)]
pub(super) struct WorkerProgram {
    /// The full path and the arguments.
    pub(super) argv: Vec<String>,
    /// `None` for the user of bossd. Then no other user may be able to change the file.
    pub(super) user: Option<Account>,
    /// The whole environment, except `PATH` and the mark.
    pub(super) environment: Vec<(String, String)>,
    /// A variable that only the processes of this program have, with its value.
    pub(super) mark: (&'static str, String),
    /// A program that writes more than this number of bytes is cut off from its output.
    pub(super) most_output: usize,
}

/// Why a program must end before it does so itself.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Interruption {
    /// Its time limit is over.
    Timeout(Span),
    /// It is not wanted any more.
    Stop,
}

/// How a program ended.
#[derive(Debug)]
pub(super) struct Run {
    /// An error says why it does not count as a success.
    pub(super) outcome: Result<(), String>,
    pub(super) took: Span,
    /// The last lines of its output.
    pub(super) said: Vec<String>,
    /// The last line on its standard output.
    pub(super) printed: Option<String>,
    /// Its processes that have survived SIGKILL.
    pub(super) left: Vec<i32>,
    /// It has left a process running, which was killed.
    pub(super) had_orphans: bool,
}

/// Follows a program while it runs.
pub(super) trait ProgramWatcher: fmt::Debug {
    /// Its main process runs.
    fn started(&self, pid: u32);

    /// It has written this line.
    fn wrote(&self, line: &str);
}

/// Runs the program until it ends or `cut` returns. Await it to its end.
pub(super) async fn run(
    program: &WorkerProgram,
    spared: &Spared,
    cut: impl Future<Output = Interruption>,
) -> Run {
    run_followed(program, spared, cut, None).await
}

/// The same with a follower.
pub(super) async fn run_followed(
    program: &WorkerProgram,
    spared: &Spared,
    cut: impl Future<Output = Interruption>,
    follower: Option<Rc<dyn ProgramWatcher>>,
) -> Run {
    run_with(program, spared, cut, follower, None, &Notify::new()).await
}

/// The same for a caller that does not want to wait for the end of a program that is cut off. It hears
/// through `is_cut_off` that the program was still running, and has got SIGTERM.
pub(super) async fn run_telling(
    program: &WorkerProgram,
    spared: &Spared,
    cut: impl Future<Output = Interruption>,
    is_cut_off: &Notify,
) -> Run {
    run_with(program, spared, cut, None, None, is_cut_off).await
}

/// The same for a program that gets a text and answers with one. Only what it writes to its standard
/// error is in [`Run::said`].
pub(super) async fn run_exchange(
    program: &WorkerProgram,
    spared: &Spared,
    cut: impl Future<Output = Interruption>,
    exchange: &Exchange,
) -> Run {
    run_with(program, spared, cut, None, Some(exchange), &Notify::new()).await
}

async fn run_with(
    program: &WorkerProgram,
    spared: &Spared,
    cut: impl Future<Output = Interruption>,
    follower: Option<Rc<dyn ProgramWatcher>>,
    exchange: Option<&Exchange>,
    is_cut_off: &Notify,
) -> Run {
    let begun = clock::now();
    let said = RefCell::new(OutputSoFar::for_watcher(follower.clone()));
    let mut cut = pin!(cut);
    let started = tokio::select! {
        biased;
        started = start(program, spared, exchange.is_some()) => started,
        cut = cut.as_mut() => Err(match cut {
            Interruption::Timeout(limit) => format!("could not be started within {limit}"),
            Interruption::Stop => text(cut),
        }),
    };
    let group = started.as_ref().ok().and_then(|(child, _)| child.id());
    // A child of `su -` has neither the group nor the mark. Only its parent shows whose it is, and
    // only before that parent has ended.
    let below = Cell::new(None);
    let cut = pin!(async {
        let cut = cut.await;
        below.set(group.map(ProgramTree::of));
        cut
    });
    let (outcome, survivor) = match started {
        Ok((mut child, guard)) => {
            if let (Some(follower), Some(pid)) = (follower, child.id()) {
                follower.started(pid);
            }
            let outcome =
                attend(&mut child, cut, &said, program.most_output, exchange, is_cut_off).await;
            // A child that was waited for has no id.
            (outcome, child.id().map(|pid| (pid, guard)))
        }
        Err(why) => (Err(why), None),
    };
    let (mut left, had_orphans) = end_left(program, spared, group, survivor).await;
    if let Some(below) = below.take() {
        for pid in below.kill(spared).await {
            if !left.contains(&pid) {
                left.extend(hold(pid, spared.spare(pid.cast_unsigned())));
            }
        }
    }
    let OutputSoFar { lines, printed, .. } = said.into_inner();
    let took = begun.elapsed(clock::now());
    Run { outcome, took, said: lines.into(), printed, left, had_orphans }
}

/// Starts the program on a thread, because its disk and the name service may not answer.
async fn start(
    program: &WorkerProgram,
    spared: &Spared,
    has_input: bool,
) -> Result<(Child, SparedGuard), String> {
    let Some((path, arguments)) = program.argv.split_first() else {
        return Err("there is no program".to_owned());
    };
    let (mark, value) = &program.mark;
    let in_progress = Arc::new(());
    let still_waits = STARTS.with_borrow_mut(|starts| {
        let key = (*mark, value.clone());
        let still_waits = starts.get(&key).is_some_and(|earlier| earlier.strong_count() > 0);
        if !still_waits {
            starts.insert(key, Arc::downgrade(&in_progress));
        }
        still_waits
    });
    if still_waits {
        return Err("cannot start: its disk does not answer".to_owned());
    }
    let mut command = Command::new(path);
    command
        .args(arguments)
        .env_clear()
        .env("PATH", PATH)
        .envs(program.environment.clone())
        .env(mark, value)
        .env(MARK, std::process::id().to_string())
        .current_dir("/")
        .process_group(0)
        .kill_on_drop(true)
        .stdin(if has_input { Stdio::piped() } else { Stdio::null() })
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    let (path, user, spared) = (PathBuf::from(path), program.user.clone(), spared.clone());
    let started = tokio::task::spawn_blocking(move || {
        let started = start_here(command, &path, user.as_ref(), &spared);
        drop(in_progress);
        started.map(|started| Unclaimed(Some(started)))
    });
    let started = started.await.unwrap_or_else(|error| Err(error.to_string()));
    started.map(Unclaimed::claim).map_err(|why| format!("cannot start: {why}"))
}

/// Waits until no thread starts a program any more. If the runtime ends before, the start fails, but
/// its process runs on.
pub(super) async fn until_none_starts() {
    while STARTS.with_borrow(|starts| starts.values().any(|start| start.strong_count() > 0)) {
        pause(BETWEEN_LOOKS).await;
    }
}

/// A program that a thread has started. If its run was cut off meanwhile, nothing claims it, although it
/// may have children already. Then it is killed with them.
struct Unclaimed(Option<(Child, SparedGuard)>);

impl Unclaimed {
    fn claim(mut self) -> (Child, SparedGuard) {
        self.0.take().expect("only this takes it")
    }
}

impl Drop for Unclaimed {
    fn drop(&mut self) {
        let Some(main) = self.0.as_ref().and_then(|(child, _)| child.id()) else { return };
        let group = Pid::from_raw(main.cast_signed());
        // From here on it starts nothing, and its children keep their parents for the walk.
        let _ = killpg(group, Signal::SIGSTOP);
        ProgramTree::of(main).kill_once();
        let _ = killpg(group, Signal::SIGKILL);
    }
}

fn start_here(
    mut command: Command,
    path: &Path,
    user: Option<&Account>,
    spared: &Spared,
) -> Result<(Child, SparedGuard), String> {
    let ids = user.map(Account::to_change).transpose().map_err(|why| why.to_string())?.flatten();
    if let Some(ids) = ids {
        // This also takes all other groups away.
        command.uid(ids.uid.as_raw()).gid(ids.gid.as_raw());
    }
    if ids.is_none_or(Ids::has_own_rights) {
        // It has the rights of bossd, so no other user may be able to change it.
        trust::check(path).map_err(|why| why.to_string())?;
    }
    spared.start_here(&mut command).map_err(|error| format!("{}: {error}", path.display()))
}

async fn attend(
    child: &mut Child,
    cut: Pin<&mut impl Future<Output = Interruption>>,
    said: &RefCell<OutputSoFar>,
    most_output: usize,
    exchange: Option<&Exchange>,
    is_cut_off: &Notify,
) -> Result<(), String> {
    let group = child.id().map(|pid| Pid::from_raw(pid.cast_signed()));
    let (stdin, stdout, stderr) = (child.stdin.take(), child.stdout.take(), child.stderr.take());
    let answer = async {
        match exchange {
            Some(exchange) => {
                let bytes = exchange.carry_out(stdin, stdout, most_output).await;
                said.borrow_mut().bytes += bytes;
            }
            None => read(stdout, Stream::Output, said, most_output).await,
        }
    };
    let is_read = Cell::new(false);
    let mut reading = pin!(async {
        tokio::join!(answer, read(stderr, Stream::Error, said, most_output));
        is_read.set(true);
        std::future::pending::<Infallible>().await
    });
    let ended = tokio::select! {
        status = child.wait() => Ok(status),
        // It may have ended while this process stood still.
        cut = cut => child.try_wait().transpose().ok_or(cut),
        never = reading.as_mut() => match never {},
    };
    let cut = match ended {
        Ok(status) => {
            // What it has written is in the pipes. Other processes may keep them open.
            said.borrow_mut().program_has_ended();
            let all_read = std::future::poll_fn(|cx| match reading.as_mut().poll(cx) {
                Poll::Pending if !is_read.get() => Poll::Pending,
                _ => Poll::Ready(()),
            });
            tokio::select! {
                biased;
                () = all_read => {}
                () = pause(if exchange.is_some() { END_OF_ANSWER } else { DRAIN }) => {}
            }
            if let (Some(exchange), Ok(status)) = (exchange, &status) {
                exchange.status.set(status.code());
                exchange.is_left_open.set(!is_read.get());
            }
            return judge(status, said, most_output);
        }
        Err(cut) => cut,
    };
    let signal = |signal: Signal| group.map(|group| killpg(group, signal));
    let _ = signal(Signal::SIGTERM);
    is_cut_off.notify_one();
    tokio::select! {
        _ = child.wait() => return Err(text(cut)),
        never = reading.as_mut() => match never {},
        () = pause(UNTIL_KILL) => {}
    }
    let _ = signal(Signal::SIGKILL);
    tokio::select! {
        _ = child.wait() => {}
        () = pause(KILL_WITHIN) => {}
    }
    Err(text(cut))
}

fn judge(
    status: io::Result<ExitStatus>,
    said: &RefCell<OutputSoFar>,
    most_output: usize,
) -> Result<(), String> {
    if said.borrow().bytes > most_output {
        return Err(format!("wrote more than {} KiB", most_output / 1024));
    }
    match status {
        Ok(status) if status.success() => Ok(()),
        Ok(status) => Err(format!("ended with {status}")),
        Err(error) => Err(error.to_string()),
    }
}

pub(super) fn text(cut: Interruption) -> String {
    match cut {
        Interruption::Timeout(limit) => format!("did not end within {limit}"),
        Interruption::Stop => "was ended, because it is not wanted any more".to_owned(),
    }
}

/// Kills what a program has left running, and returns what has survived that, and whether there was
/// anything. `group` is its process group. `survivor` is its main process, if that is still there.
async fn end_left(
    program: &WorkerProgram,
    spared: &Spared,
    group: Option<u32>,
    survivor: Option<(u32, SparedGuard)>,
) -> (Vec<i32>, bool) {
    forget_ended();
    let (mark, value) = &program.mark;
    let mut environs = Environs::of(mark, value).among_orphans();
    let (mut had_orphans, mut seen) = (false, Vec::new());
    let search = async || {
        // Zombies would make each search slower.
        if !seen.is_empty() {
            reap_adopted(spared);
        }
        let mut orphans = orphans(spared);
        let mut found = environs.search(orphans.clone()).await;
        // A process title overwrites the environment.
        let known = [&*found.having, &environs.unread()].concat();
        orphans.retain(|pid| !known.contains(pid) && (seen.contains(pid) || is_in(*pid, group)));
        found.having.extend(orphans);
        // The kill makes orphans of their children, which the next search finds.
        if !found.having.is_empty() {
            seen.extend(ProgramTree::of_orphans(&found.having).pids());
        }
        had_orphans |= !found.having.is_empty();
        found
    };
    let marked = kill_found(search).await;
    let spare = |pid: i32| hold(pid, spared.spare(pid.cast_unsigned()));
    let mut left: Vec<i32> = marked.into_iter().filter_map(spare).collect();
    left.extend(survivor.and_then(|(pid, guard)| hold(pid.cast_signed(), guard)));
    for pid in environs.unread() {
        // A demote must not fail because a check hangs on a disk.
        if is_of_no_task(pid, program, group) {
            let _ = kill(Pid::from_raw(pid), Signal::SIGKILL);
            spare(pid);
        } else if environs.held().contains(&pid) {
            put_aside(pid, spared);
        }
    }
    (left, had_orphans)
}

/// Returns whether the program is no task, and this process is in its process `group`.
fn is_of_no_task(pid: i32, program: &WorkerProgram, group: Option<u32>) -> bool {
    program.mark.0 != OF_TASKS && is_in(pid, group)
}

/// Returns whether a process is in this process `group`.
fn is_in(pid: i32, group: Option<u32>) -> bool {
    let found = getpgid(Some(Pid::from_raw(pid))).map(|group| group.as_raw().cast_unsigned());
    group.is_some_and(|group| found == Ok(group))
}

thread_local! {
    /// The last start of each program, by its mark. While one waits for a disk, there is no other one:
    /// each would keep a thread.
    static STARTS: RefCell<BTreeMap<(&'static str, String), Weak<()>>> =
        const { RefCell::new(BTreeMap::new()) };
}

/// All processes of a check have this variable, with its name.
pub(super) const OF_CHECKS: &str = "BOSS_CHECK";
/// The same for a task.
pub(super) const OF_TASKS: &str = "BOSS_TASK";
/// The time from SIGTERM to SIGKILL, as in keepalived.
const UNTIL_KILL: Span = Span::from_secs(2);
const BETWEEN_LOOKS: Span = Span::from_millis(5);
/// The output is already in the pipe when a program ends.
const DRAIN: Span = Span::from_millis(5);
/// An answer is complete only when its pipes are closed. A filter of the program may end after it, and a
/// program that another thread is starting has copies of them for a moment.
const END_OF_ANSWER: Span = Span::from_millis(500);

#[cfg(test)]
mod tests;
