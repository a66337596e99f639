//! The executor: the main process, which acts on the machine while it holds a permit. It reads the
//! files that need privileges, starts the elector and runs the hooks. It has no IP socket.

mod address_watch;
mod authority;
#[cfg(test)]
mod bench;
mod blocking;
pub mod by_hand;
pub mod clean_up;
mod control_socket;
pub mod daemon;
mod environment;
mod environs;
mod error;
mod escalate;
mod fence;
pub mod followers;
mod health;
mod last_result;
mod leftovers;
mod listings;
mod lock;
mod look_ups;
pub(crate) mod network;
mod next_start;
mod no_core_dump;
mod periodic_check;
mod process_count;
mod read_anew;
mod readiness;
mod record;
mod recovery;
mod renewal;
mod results;
pub mod runner;
mod serving;
mod settings_copy;
mod sleep;
pub mod stamp;
pub mod stand_in;
mod starter;
mod state_json;
pub mod store_files;
pub mod supervise;
pub mod tls_files;
mod tls_install;
mod tokens;
pub mod transition;
pub mod worker;

use std::io;
use std::path::Path;

use election::Span;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::mpsc;
use tracing::warn;

use self::clean_up::AfterFailure;
use self::daemon::Signal;
use self::environment::Environment;
use self::error::{ExecutorError, system};
use self::record::remembered;
use crate::local_task::spawn_local;
use crate::{clock, journal, logging, memory, sysexits, systemd};

/// How long a start waits for the right time: as long as for an address that does not exist yet.
const CLOCK: Span = Span::from_secs(10);

/// Whether the result of the election has an effect on this host.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Effects {
    /// Hooks run.
    Real,
    /// `bossd --shadow`: no hook runs.
    None,
}

/// Runs the daemon until it is told to stop, and returns the exit status.
#[inline(never)]
pub fn run(config: &Path, effects: Effects) -> u8 {
    no_core_dump::begin();
    survive_signals();
    if effects == Effects::Real && remembered::has_left_other(config) {
        // X7: the normal start retries a failed demote, and the node votes meanwhile.
        let is_retried = remembered::can_demote_what_is_left(config);
        let status = clean_up(config, effects, AfterFailure::retry_unless(is_retried));
        if status != sysexits::OK && !(status == sysexits::SOFTWARE && is_retried) {
            return status;
        }
    }
    let ended = Environment::prepare(config, false, effects).and_then(|environment| {
        block_on(async {
            let signals = signals().map_err(system("catching signals"))?;
            if environment.config.node.realtime {
                memory::stay_in_memory("executor");
            }
            spawn_local(memory::keep_giving_back());
            let daemon = recovery::daemon(environment).await?;
            Ok(daemon.run(signals).await)
        })
    });
    if let Err(error) = &ended {
        // X5: a bossd that cannot start, for example with an expired certificate, still demotes
        // what an earlier run left active.
        if !matches!(error, ExecutorError::Config(_) | ExecutorError::Running(_)) {
            let status = clean_up(config, effects, AfterFailure::RetryOnce);
            if status != sysexits::OK {
                let why = format!(
                    "the demote for an earlier run of bossd failed with exit status {status}. If you \
                     end its job by hand, say so with `bossd --clean-up --by-hand`"
                );
                logging::last_words(journal::NOT_CLEANED_UP, &why);
            }
        }
        if error.is_of_the_clock() {
            wait_for_the_clock(error);
        }
    }
    // The elector's start may have failed too. Such a status comes only after a successful demote.
    let has_failed = ended.as_ref().map_or(true, |status| sysexits::is_final(*status));
    let status = finish(ended, journal::START_FAILED);
    if has_failed {
        logging::end_after_failed_start();
    }
    status
}

/// A host that boots may have the wrong time until it has synchronized its clock. The service
/// manager restarts bossd after this process has ended. So this waits until the clock is set, or
/// for [`CLOCK`], so that the restarts do not exceed the service manager's limit.
fn wait_for_the_clock(error: &ExecutorError) {
    warn!(
        message_id = journal::WAITS_FOR_CLOCK,
        "{error}. Waiting up to {CLOCK} for the clock to be set"
    );
    systemd::status("waiting for the clock to be set: the certificate is not yet valid");
    let (begun, set) = (clock::now(), clock::wall_s());
    loop {
        let passed = begun.elapsed(clock::now());
        let by_wall = Span::from_secs(clock::wall_s().abs_diff(set));
        if passed >= CLOCK || by_wall > passed.plus(Span::from_secs(2)) {
            return;
        }
        std::thread::sleep(std::time::Duration::from_millis(200));
    }
}

/// Demotes what an earlier executor may have left active, and returns the exit status.
fn clean_up(config: &Path, effects: Effects, after_failure: AfterFailure) -> u8 {
    survive_signals();
    match Environment::prepare(config, true, effects) {
        // The failed start has already logged the error.
        Err(ExecutorError::Config(_)) if remembered::none_has_run() => sysexits::OK,
        prepared => {
            let ended = prepared.and_then(|environment| {
                block_on(async {
                    Ok(Box::pin(recovery::daemon(environment).await?.clean_up(after_failure)).await)
                })
            });
            finish(ended, journal::NOT_CLEANED_UP)
        }
    }
}

/// Returns the exit status, and logs an error under the journal identifier `failed`.
fn finish(result: Result<u8, ExecutorError>, failed: &'static str) -> u8 {
    result.unwrap_or_else(|error| {
        // The bossd that is running is responsible for active effects.
        let runs = matches!(error, ExecutorError::Running(_));
        let kind = if runs { journal::START_FAILED } else { failed };
        logging::last_words(kind, &error.to_string());
        error.status()
    })
}

fn block_on(future: impl Future<Output = Result<u8, ExecutorError>>) -> Result<u8, ExecutorError> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.map_err(system("starting the runtime"))?;
    // Tasks that remain are dropped with the `LocalSet`. Those that listen on the bus need the
    // runtime for that.
    let entered = runtime.enter();
    let result = tokio::task::LocalSet::new().block_on(&runtime, future);
    drop(entered);
    // A thread that hangs on a disk is not waited for.
    runtime.shutdown_background();
    result
}

/// Keeps SIGHUP, SIGUSR1 and SIGUSR2 from ending this process before its loop runs, because it may
/// demote until then. Tokio never removes a handler, and a new program does not inherit one.
fn survive_signals() {
    let Ok(runtime) = tokio::runtime::Builder::new_current_thread().enable_io().build() else {
        // The start fails for the same reason, and reports it.
        return;
    };
    let _entered = runtime.enter();
    drop(
        [SignalKind::hangup(), SignalKind::user_defined1(), SignalKind::user_defined2()]
            .map(signal),
    );
}

fn signals() -> io::Result<mpsc::UnboundedReceiver<Signal>> {
    let (sender, receiver) = mpsc::unbounded_channel();
    let kinds = [
        (SignalKind::terminate(), Signal::Terminate),
        (SignalKind::interrupt(), Signal::Terminate),
        (SignalKind::child(), Signal::Child),
        (SignalKind::hangup(), Signal::Hangup),
        (SignalKind::user_defined1(), Signal::User),
        (SignalKind::user_defined2(), Signal::User),
    ];
    for (kind, meaning) in kinds {
        let mut stream = signal(kind)?;
        let sender = sender.clone();
        spawn_local(async move {
            while stream.recv().await.is_some() && sender.send(meaning).is_ok() {}
        });
    }
    Ok(receiver)
}
