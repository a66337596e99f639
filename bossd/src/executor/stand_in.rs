//! The stand-in: a process of this program that waits for the end of the executor, whatever its
//! cause, and then demotes at once (PROTOCOL.md 4, "The executor dies"). It is started in advance,
//! and needs no service manager, no bus and no elector. The service manager runs a clean-up after
//! it, which does the same if the stand-in has died as well.

mod executor_start;
mod told;

use std::io;
use std::os::fd::AsFd;
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::thread;
use std::time::Duration;

use election::{Epoch, Moment};
use nix::sys::signal::Signal;
use nix::unistd::getppid;
use tokio::net::unix::pipe::Receiver;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::oneshot;
use tracing::warn;

pub(super) use self::executor_start::ExecutorStart;
pub(super) use self::told::Activity;
use self::told::{FenceEnd, Told, never_wait};
use super::Effects;
use super::clean_up::AfterFailure;
use super::record::remembered;
use super::runner::tree::{Spared, SparedGuard};
use super::starter::Starter;
use crate::config::Config;
use crate::own_program::{OWN_PROGRAM, own_name};
use crate::proc_stat::ProcStat;
use crate::{journal, memory, parent, sysexits, systemd};

/// The executor's handle. The stand-in waits as long as the executor lives.
#[derive(Debug, Clone)]
pub(super) struct StandIn {
    /// `None` while no stand-in runs.
    running: Arc<Mutex<Option<RunningStandIn>>>,
    /// A later stand-in is told the same.
    told: Arc<Mutex<Told>>,
    /// A stand-in was started. From then on, each one that ends is replaced.
    is_wanted: Arc<AtomicBool>,
    launcher: Arc<Launcher>,
}

#[derive(Debug)]
struct RunningStandIn {
    /// The child's standard input is a pipe that closes when this process ends. The child also gets
    /// a signal when the thread of the starter ends.
    child: Child,
    // The code that kills leftovers of hooks searches all children: this one does not belong to a
    // hook.
    _spared: SparedGuard,
}

#[derive(Debug)]
struct Launcher {
    records: PathBuf,
    run_directory: PathBuf,
    config: PathBuf,
    is_shadow: bool,
    spared: Spared,
    starter: Starter,
}

impl StandIn {
    /// Prepares a stand-in for an executor with this configuration, which was read from `file`.
    pub(super) fn new(config: &Config, file: &Path, spared: &Spared, starter: &Starter) -> Self {
        let launcher = Launcher {
            records: config.node.record_directory(),
            run_directory: config.node.run_directory.clone(),
            config: file.to_owned(),
            is_shadow: config.node.shadow,
            spared: spared.clone(),
            starter: starter.clone(),
        };
        Self {
            running: Arc::default(),
            told: Arc::default(),
            is_wanted: Arc::default(),
            launcher: Arc::new(launcher),
        }
    }

    /// Starts the stand-in, unless it was started before. The receiver tells when it runs.
    pub(super) fn start_once(&self) -> Option<oneshot::Receiver<()>> {
        (!self.is_wanted.swap(true, Ordering::Relaxed)).then(|| self.begin())
    }

    /// Returns whether the stand-in could be started and has not ended since.
    pub(super) fn runs(&self) -> bool {
        self.running.lock().unwrap_or_else(PoisonError::into_inner).is_some()
    }

    /// Tells the stand-in when the urgent demote of `epoch` must be over.
    pub(super) fn tell_fence_end(&self, epoch: Epoch, end: Moment) {
        self.told().fence_end = Some(FenceEnd { epoch, end });
        self.send();
    }

    /// Tells the stand-in what is active. Once nothing was, no process older than this one
    /// matters.
    pub(super) fn tell_activity(&self, activity: Activity) {
        let is_at_rest = activity == Activity::default();
        let mut told = self.told();
        let present = Told { activity, has_rested: told.has_rested || is_at_rest, ..*told };
        let before = std::mem::replace(&mut *told, present);
        drop(told);
        if before != present {
            self.send();
        }
    }

    fn told(&self) -> MutexGuard<'_, Told> {
        self.told.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn send(&self) {
        let running = self.running.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(pipe) = running.as_ref().and_then(|running| running.child.stdin.as_ref())
            && never_wait(pipe).is_ok()
        {
            self.told().send(pipe);
        }
    }

    /// Called when a child has ended. If it was the stand-in, another one is started beside the
    /// loop.
    pub(super) fn look_after(&self) {
        let mut running = self.running.lock().unwrap_or_else(PoisonError::into_inner);
        let ended = running.as_mut().and_then(|running| running.child.try_wait().ok().flatten());
        let Some(status) = ended else { return };
        *running = None;
        warn!(
            message_id = journal::SYSTEM_REFUSES,
            "the stand-in has ended ({status}): starting another one"
        );
        let stand_in = self.clone();
        let again = thread::Builder::new().name("stand-in".to_owned()).spawn(move || {
            thread::sleep(BEFORE_ANOTHER);
            stand_in.begin()
        });
        if let Err(error) = again {
            cannot_start(&error);
        }
    }

    fn begin(&self) -> oneshot::Receiver<()> {
        let handle = self.clone();
        self.launcher.starter.run(move || {
            let begun = handle.launcher.begin().inspect_err(cannot_start).ok();
            *handle.running.lock().unwrap_or_else(PoisonError::into_inner) = begun;
            handle.send();
        })
    }
}

fn cannot_start(error: &io::Error) {
    warn!(
        message_id = journal::SYSTEM_REFUSES,
        "there is no stand-in for this process ({error}): if it dies, only the service manager cleans up"
    );
}

impl Launcher {
    fn begin(&self) -> io::Result<RunningStandIn> {
        let _starting = self.spared.starting();
        let shadow = self.is_shadow.then_some("--shadow");
        let child = Command::new(OWN_PROGRAM)
            .arg0(own_name())
            .arg(OPTION)
            .arg(&self.records)
            .arg("--config")
            .arg(&self.config)
            .args(shadow)
            // The stand-in finds the saved configuration here, even if the files change.
            .env(remembered::RUN_DIRECTORY, &self.run_directory)
            .stdin(Stdio::piped())
            // In a shell, Ctrl-C must not reach the stand-in.
            .process_group(0)
            .spawn()?;
        let spared = self.spared.spare(child.id());
        Ok(RunningStandIn { child, _spared: spared })
    }
}

/// The stand-in process: waits for the end of the executor, then cleans up if the executor or the
/// `records` say that this node was boss or had a role. Returns the exit status.
#[inline(never)]
pub fn run(records: &Path, config: &Path, effects: Effects) -> u8 {
    // If this process is stopped when the executor ends, the kernel may send it SIGHUP.
    super::survive_signals();
    // If the executor has already ended, this reads the process that adopted this one, which is
    // older.
    let began = ProcStat::of(getppid().as_raw()).began();
    let start = began.map(ExecutorStart::at);
    let Told { fence_end, has_rested, activity } = wait_for_the_end(&io::stdin());
    // This is the only place that sets it.
    let _ = KNOWN.set(Known {
        fence_end,
        had_role: activity.in_role,
        start: start.filter(|_| has_rested),
    });
    let (mut pause, after_failure) =
        (BEFORE_ANOTHER, AfterFailure::retry_unless(systemd::is_unit()));
    if activity == Activity::default() && !remembered::may_be_active(records) {
        // Other problems can wait for the next start.
        return sysexits::OK;
    }
    loop {
        let status = super::clean_up(config, effects, after_failure);
        if [sysexits::OK, sysexits::BUSY].contains(&status) || !is_awaited(config) {
            return status;
        }
        thread::sleep(pause);
        pause = (pause * 2).min(LONGEST_PAUSE);
    }
}

/// After a failed demote, returns whether the elector still holds the lease for it, while no service
/// manager will try again.
fn is_awaited(file: &Path) -> bool {
    let serves = |config: Config| UnixStream::connect(config.control.socket).is_ok();
    !systemd::is_unit() && remembered::configuration(file).is_ok_and(serves)
}

/// In a stand-in, returns when its executor started, if nothing older can be active.
pub(super) fn executor_start() -> Option<&'static ExecutorStart> {
    KNOWN.get()?.start.as_ref()
}

/// Returns whether this is a stand-in whose executor had a role.
pub(super) fn had_role() -> bool {
    KNOWN.get().is_some_and(|known| known.had_role)
}

/// In a stand-in, returns when the fence window of `epoch` ends, if the executor had begun its urgent demote.
pub(super) fn fence_end(epoch: Epoch) -> Option<Moment> {
    KNOWN.get()?.fence_end.filter(|told| told.epoch == epoch).map(|told| told.end)
}

/// Waits for the end of the executor, and returns the last thing that it has told.
fn wait_for_the_end(pipe: &impl AsFd) -> Told {
    let mut told = Told::default();
    // A thread that a disk holds keeps the pipe open after the end of its process.
    if never_wait(pipe).is_ok() {
        wait_for_a_sign(pipe, &mut told);
        told.receive(pipe);
    }
    told
}

/// Waits for the signal or the end of the pipe, whichever comes first. If neither is available, the
/// executor has already ended.
fn wait_for_a_sign(pipe: &impl AsFd, told: &mut Told) {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build();
    let Ok(runtime) = runtime else { return };
    runtime.block_on(async {
        // An operator may send one of these to every bossd process, and it ends the executor.
        let _caught = [SignalKind::quit(), SignalKind::from_raw(parent::ENDED as i32)].map(signal);
        // This signal also reaches a stand-in that is stopped.
        let (executor, wakes) = (getppid(), Signal::SIGCONT);
        let Ok(mut woken) = signal(SignalKind::from_raw(wakes as i32)) else { return };
        let ended = async { while woken.recv().await.is_some() && !parent::has_ended(executor) {} };
        if parent::tell_its_end_by(wakes) {
            tokio::select! {
                () = ended => {}
                () = end_of(pipe, told) => {}
                never = memory::keep_giving_back() => match never {},
            }
        }
    });
}

async fn end_of(pipe: &impl AsFd, told: &mut Told) {
    let Ok(pipe) = pipe.as_fd().try_clone_to_owned().and_then(Receiver::from_owned_fd) else {
        return;
    };
    let mut until_closed = || {
        let is_open = told.receive(&pipe);
        if is_open { Err(io::ErrorKind::WouldBlock.into()) } else { Ok(()) }
    };
    while pipe.readable().await.is_ok() && pipe.try_io(&mut until_closed).is_err() {}
}

/// What a stand-in knows about its executor, when that has ended.
struct Known {
    fence_end: Option<FenceEnd>,
    had_role: bool,
    start: Option<ExecutorStart>,
}

static KNOWN: OnceLock<Known> = OnceLock::new();
/// The hidden option of bossd.
pub(super) const OPTION: &str = "--stand-in";
/// The pause before the next stand-in, and before the next demote, so that one that fails at once is
/// not repeated in a tight loop.
const BEFORE_ANOTHER: Duration = Duration::from_secs(1);
/// Each failed demote doubles the pause before the next one, up to this.
const LONGEST_PAUSE: Duration = Duration::from_secs(60);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_stand_in_waits_until_the_pipe_is_closed_and_keeps_the_last_message() {
        let (ours, theirs) = io::pipe().expect("a pipe");
        let waiting = thread::spawn(move || wait_for_the_end(&ours));
        let copy = theirs.try_clone().expect("a second handle");
        drop(theirs);
        assert!(!waiting.is_finished());
        let fence_end = Some(FenceEnd { epoch: Epoch(8), end: Moment { boot: 1, raw: u64::MAX } });
        let last = Told {
            fence_end,
            has_rested: true,
            activity: Activity { as_boss: false, in_role: true },
        };
        Told::default().send(&copy);
        last.send(&copy);
        drop(copy);
        assert_eq!(waiting.join().expect("it returned"), last);
    }
}
