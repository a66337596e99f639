//! The main loop of the worker: passes the executor's messages to each kind of work, and the news of
//! the work to the executor. When the executor ends, all programs are killed.

use std::io;
use std::os::fd::AsFd;
use std::os::unix::net::UnixStream;
use std::pin::pin;
use std::rc::Rc;
use std::time::Duration;

use election::Span;
use nix::sys::signal::Signal;
use nix::unistd::{getppid, setsid};
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::mpsc;
use tokio::task::LocalSet;
use tracing::{Level, error, info};

use super::messages::{FromWorker, ToWorker};
use super::{Rest, checks, score, store_program, tasks};
use crate::config::{self, Config};
use crate::executor::runner::gate::give_up_oom_score;
use crate::executor::runner::tree::{Spared, become_subreaper, kill_leftovers, reap_adopted};
use crate::executor::stamp::{self, Origin};
use crate::local_task::spawn_local;
use crate::{ipc, journal, logging, memory, parent, sys, sysexits};

/// Takes the news for the executor.
pub(super) type News = mpsc::UnboundedSender<FromWorker>;

/// One kind of work: checks, tasks, or the program of a criterion. It starts local tasks, which send
/// their news to the executor. Both methods return at once.
pub(super) trait Work {
    /// Takes over a configuration: starts what is new, and ends what is gone. Work whose
    /// configuration is the same goes on.
    fn set_config(&mut self, config: &Rc<Config>);

    /// Handles a message, if it is for this kind of work.
    fn handle(&mut self, message: &ToWorker);
}

/// Creates every kind of work. All of it starts its programs with the same `spared`.
fn works(news: &News, spared: &Spared) -> Vec<Box<dyn Work>> {
    let works = [
        checks::work(news, spared),
        tasks::work(news, spared),
        score::work(news, spared),
        store_program::work(news, spared),
    ];
    works.into_iter().flatten().collect()
}

/// Runs the worker, and returns the exit status.
#[inline(never)]
pub fn run() -> u8 {
    sys::share_heap();
    // Its programs are found by this session after its death, also if they have changed their
    // environment. And in a shell, Ctrl-C must not reach it. This fails only if it was started by hand.
    let _ = setsid();
    // Until the configuration says otherwise.
    logging::init(Level::INFO);
    // Its programs inherit the score.
    give_up_oom_score();
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    let runtime = runtime.enable_all().thread_keep_alive(IDLE_THREAD).build();
    let ended = runtime.and_then(|runtime| {
        become_subreaper()?;
        // The checks are dropped with the `LocalSet`. Those of units need the runtime for that.
        let entered = runtime.enter();
        let ended = LocalSet::new().block_on(&runtime, serve());
        drop(entered);
        // A thread that waits for a disk is left behind.
        runtime.shutdown_background();
        ended
    });
    match ended {
        Ok(()) => sysexits::OK,
        Err(error) => {
            error!(message_id = journal::SYSTEM_REFUSES, "the worker cannot start: {error}");
            sysexits::SYSTEM
        }
    }
}

/// Serves until the executor has ended.
async fn serve() -> io::Result<()> {
    // This signal also reaches a worker that is stopped. Nothing else would wake it, in its own session.
    let (executor, wakes) = (getppid(), Signal::SIGCONT);
    let mut life = signal(SignalKind::from_raw(wakes as i32))?;
    // These are for the executor. An operator may send one to every bossd process.
    let others = [SignalKind::hangup(), SignalKind::user_defined1(), SignalKind::user_defined2()];
    let _caught = others.map(signal);
    if !parent::tell_its_end_by(wakes) {
        return Ok(());
    }
    let channel = UnixStream::from(io::stdin().as_fd().try_clone_to_owned()?);
    let (to, from) = ipc::channel::<FromWorker, ToWorker>(channel)?;
    let mut from = from.into_queue();
    let (news, mut told) = mpsc::unbounded_channel();
    let spared = Spared::default();
    let mut works = works(&news, &spared);
    spawn_local(memory::keep_giving_back());
    let rest = Rest::new();
    let mut beat = pin!(rest.take(Span::ZERO));
    loop {
        tokio::select! {
            biased;
            _ = life.recv() => if parent::has_ended(executor) {
                break;
            },
            message = from.recv() => match message {
                Some(message) => handle(&mut works, &message),
                None => break,
            },
            Some(report) = told.recv() => {
                if !to.send(report) {
                    info!("the executor does not read the messages of its worker");
                }
            }
            () = &mut beat => {
                beat.set(rest.take(BEAT));
                to.send_if_idle(FromWorker::Alive);
                reap_adopted(&spared);
            }
        }
    }
    // Nothing starts any more, and nothing is spared.
    drop(works);
    kill_leftovers(&Spared::default()).await;
    Ok(())
}

fn handle(works: &mut [Box<dyn Work>], message: &ToWorker) {
    if let ToWorker::Configuration { sources, host_name, in_use } = message {
        stamp::put(Origin::Worker, &in_use.run_directory);
        // The executor has checked it.
        match config::parse_kept(sources, host_name) {
            Ok(config) => {
                logging::set_level(config.log.level);
                let config = Rc::new(in_use.apply(config));
                for work in works.iter_mut() {
                    work.set_config(&config);
                }
            }
            Err(error) => error!(message_id = journal::SYSTEM_REFUSES, "{error}"),
        }
    }
    for work in works {
        work.handle(message);
    }
}

/// A thread ends after this time without work. Tokio uses its threads in turn, so with the default of
/// ten seconds, one check in each second would keep all threads that the start has needed.
const IDLE_THREAD: Duration = Duration::from_millis(1_500);
/// How often the worker tells that it is alive, and reaps orphans that have ended.
const BEAT: Span = Span::from_secs(1);
