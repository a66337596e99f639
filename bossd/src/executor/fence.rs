//! `[fence]`: runs the command that makes sure that a lost peer is off, when the elector asks for
//! it. The elector decides when to ask, and evaluates the result. The loop never waits for the
//! command.
//!
//! If hooks run as units, the command does too, outside of bossd's sandbox, because switching off a
//! power socket may need rights that bossd does not have. It is started with systemd-run(1), not
//! with the hooks' runner, which handles one call at a time and cannot wait for minutes. Like a hook it
//! waits at a [`gate`], because a busy systemd may start it when the peer is back.
#![deny(clippy::disallowed_methods)]

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::io;
use std::path::Path;
use std::process::Stdio;
use std::rc::Rc;

use election::{Moment, Span};
use nix::sys::signal::{Signal, kill, killpg};
use nix::unistd::Pid;
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::process::{Child, ChildStdout, Command};
use tracing::{info, warn};

use super::results::Results;
use super::runner::tree::{Spared, SparedGuard, Watched};
use super::runner::{by_command, gate, printable};
use crate::clock;
use crate::config::{Config, FenceConfig};
use crate::hooks::plan::PATH;
use crate::hooks::trust;
use crate::ipc::FenceOrder;
use crate::local_task::spawn_local;
use crate::own_program::own_path;

/// The result of a run. `Ok` means that the peer is certainly off.
#[derive(Debug)]
pub(super) struct Fenced {
    /// The number that the elector gave the request.
    pub(super) run: u64,
    /// An error means that the peer may still be on.
    pub(super) outcome: Result<(), String>,
}

/// The running commands. They continue if the elector that asked ends.
pub(super) struct FenceCommands {
    spared: Spared,
    /// The peers with a running command: at most one runs for each.
    targets: Rc<RefCell<BTreeSet<String>>>,
    pub(super) results: Results<Fenced>,
}

impl FenceCommands {
    pub(super) fn new(spared: Spared) -> Self {
        Self { spared, targets: Rc::default(), results: Results::new() }
    }

    /// Starts the command beside the loop.
    pub(super) fn start(&self, config: &Config, order: FenceOrder, units: bool) {
        let (run, reply) = (order.run, self.results.sender());
        let Some(fence) = config.fence.clone().filter(|_| !config.node.shadow) else {
            let outcome = Err("[fence] run is not set any more".to_owned());
            return reply(Fenced { run, outcome });
        };
        let target = order.target.clone();
        if !self.targets.borrow_mut().insert(target.clone()) {
            let outcome = Err("the command for an earlier loss is still running".to_owned());
            return reply(Fenced { run, outcome });
        }
        let (cluster, node) = (config.cluster.name.clone(), config.node.name.to_string());
        let (targets, spared) = (self.targets.clone(), self.spared.clone());
        spawn_local(async move {
            let outcome = carry_out(units, &fence, &order, &cluster, &node, &spared).await;
            targets.borrow_mut().remove(&target);
            reply(Fenced { run, outcome });
        });
    }
}

async fn carry_out(
    unit: bool,
    fence: &FenceConfig,
    order: &FenceOrder,
    cluster: &str,
    node: &str,
    spared: &Spared,
) -> Result<(), String> {
    let FenceConfig { argv, timeout } = fence;
    let Some((program, arguments)) = argv.split_first() else {
        return Err("no command".to_owned());
    };
    let limit = clock::now().plus(*timeout);
    tokio::select! {
        checked = trust::check_on_thread(Path::new(program)) => {
            checked.map_err(|distrust| distrust.to_string())?;
        }
        _ = clock::pause(*timeout) => return Err(format!("{program} could not be checked in time")),
    }
    check_age(order)?;
    info!("running {program} to make sure that {} is off", order.target);
    let command = command(unit.then_some(*timeout), program, arguments, order, cluster, node);
    let mut group = tokio::select! {
        started = RunningGroup::start(command, spared.clone()) => {
            started.map_err(|error| format!("{program}: {error}"))?
        }
        _ = clock::pause(limit.earliest(latest_start(order)).left_until_either(clock::now())) => {
            return Err(format!("{program} could not be started: its disk does not answer"));
        }
    };
    let child = &mut group.leader;
    let left = limit.left_until_either(clock::now());
    let mut in_unit = None;
    // These are not waited for: a process that the command has left may keep a pipe open.
    tokio::spawn(log_output(program.clone(), child.stderr.take()));
    let ended = async {
        // After an error, systemd-run says why, and fails.
        let output = if unit {
            open_gate(child, order, &mut in_unit).await.ok()
        } else {
            child.stdout.take()
        };
        tokio::spawn(log_output(program.clone(), output));
        child.wait().await
    };
    tokio::select! {
        status = ended => {
            match status {
                Ok(status) if status.success() => Ok(()),
                Ok(status) => Err(format!("{program} ended with {status}")),
                Err(error) => Err(format!("{program}: {error}")),
            }
        }
        _ = clock::pause(left) => {
            warn!("{program} for {} is killed after {timeout}", order.target);
            group.kill();
            if let Some(process) = in_unit
                && process.may_live().await
            {
                // The rest of its unit ends with it. The time limit of the unit has begun later.
                let _ = kill(Pid::from_raw(process.pid()), Signal::SIGKILL);
            }
            let _ = group.leader.start_kill();
            let _ = group.leader.wait().await;
            Err(format!("{program} did not end within {timeout}"))
        }
    }
}

/// Fails if the peer may be back since the order, and even be the boss. The elector judges the loss anew.
fn check_age(order: &FenceOrder) -> Result<(), String> {
    let is_old = latest_start(order).over_when_either(clock::now());
    if is_old { Err(format!("it could not be started within {START_WITHIN}")) } else { Ok(()) }
}

fn latest_start(order: &FenceOrder) -> Moment {
    Moment::from(order.given).plus(START_WITHIN)
}

const START_WITHIN: Span = Span::from_secs(5);

/// The process group of a command that has not ended. It is killed when this is dropped, also if bossd stops.
/// A unit is not in the group, and has its own time limit.
/// Processes that have left the group continue: a search through all descendants would also kill those
/// that a running hook has started.
struct RunningGroup {
    leader: Child,
    /// Without this, the code that reaps orphans of hooks would take the exit status.
    _spared: SparedGuard,
}

impl RunningGroup {
    /// Starts the command on a thread, because its disk may not answer. That thread makes the guard, so
    /// the group also ends if nobody waits for the start any more.
    async fn start(mut command: Command, spared: Spared) -> io::Result<Self> {
        let started = tokio::task::spawn_blocking(move || {
            let (leader, guard) = spared.start_here(&mut command)?;
            Ok(Self { leader, _spared: guard })
        });
        started.await.map_err(io::Error::other)?
    }

    /// Does nothing once the leader was waited for, because its id may be in use again.
    fn kill(&self) {
        if let Some(group) = self.leader.id() {
            let _ = killpg(Pid::from_raw(group.cast_signed()), Signal::SIGKILL);
        }
    }
}

impl Drop for RunningGroup {
    fn drop(&mut self) {
        self.kill();
    }
}

/// Opens the gate when the unit is there, notes its `process`, and returns its output. If this fails or is
/// dropped before, the gate stays closed.
async fn open_gate(
    child: &mut Child,
    order: &FenceOrder,
    process: &mut Option<Watched>,
) -> io::Result<ChildStdout> {
    let pipes = child.stdin.take().zip(child.stdout.take());
    let (mut stdin, mut stdout) = pipes.ok_or(io::ErrorKind::BrokenPipe)?;
    *process = Watched::find(gate::greeting(&mut stdout).await?).await;
    check_age(order)
        .inspect_err(|why| info!("the fence command: {why}"))
        .map_err(io::Error::other)?;
    stdin.write_all(gate::GO).await?;
    Ok(stdout)
}

async fn log_output(program: String, pipe: Option<impl AsyncRead + Unpin>) -> io::Result<()> {
    let Some(mut pipe) = pipe else { return Ok(()) };
    let mut lines = BufReader::new((&mut pipe).take(MOST_LOGGED)).split(b'\n');
    for _ in 0..MOST_LINES {
        let Some(line) = lines.next_segment().await? else { break };
        info!("{program}: {}", printable(&line));
    }
    if lines.next_segment().await?.is_some() || pipe.read(&mut [0]).await? > 0 {
        info!("{program}: further output is dropped");
    }
    tokio::io::copy(&mut pipe, &mut tokio::io::sink()).await.map(drop)
}

/// How many bytes and lines of each stream are logged.
const MOST_LOGGED: u64 = 16 * 1024;
const MOST_LINES: usize = 500;

/// `unit` is the time limit if the command runs in a unit; `None` without one.
fn command(
    unit: Option<Span>,
    program: &str,
    arguments: &[String],
    order: &FenceOrder,
    cluster: &str,
    node: &str,
) -> Command {
    let epoch = order.epoch.map_or_default(|epoch| epoch.to_string());
    let environment = [
        ("PATH", PATH.to_owned()),
        ("BOSS_TARGET", order.target.clone()),
        ("BOSS_TARGET_ADDRESS", order.address.clone()),
        ("BOSS_EPOCH", epoch),
        ("BOSS_CLUSTER", cluster.to_owned()),
        ("BOSS_NODE", node.to_owned()),
    ];
    let mut command = match unit {
        None => {
            let mut command = Command::new(program);
            command.args(arguments).stdin(Stdio::null());
            command
        }
        Some(most) => {
            let mut command = Command::new("systemd-run");
            command.args(["--quiet", "--no-ask-password", "--wait", "--pipe", "--collect"]);
            command.args(by_command::ends_whole(most));
            let variables = environment.iter();
            command.args(variables.map(|(name, value)| format!("--setenv={name}={value}")));
            command.stdin(Stdio::piped());
            command.arg("--").arg(own_path()).arg(gate::OPTION);
            // Escapes `$`, because systemd would expand variables.
            let words = std::iter::once(program).chain(arguments.iter().map(String::as_str));
            command.args(words.map(|word| word.replace('$', "$$")));
            command
        }
    };
    command.stdout(Stdio::piped()).stderr(Stdio::piped());
    command.env_clear().envs(environment).current_dir("/").process_group(0).kill_on_drop(true);
    command
}

#[cfg(test)]
#[allow(clippy::disallowed_methods, reason = "a test may wait")]
mod tests {
    use std::fs::{self, Permissions};
    use std::os::unix::fs::PermissionsExt;
    use std::task::{Context, Waker};

    use super::*;
    use crate::executor::bench::{eventually, write_script};
    use crate::testing::{alone, logged};

    async fn run(script: &str, mode: u32, timeout: Span) -> (Result<(), String>, String) {
        run_for(order(clock::now()), script, mode, timeout).await
    }

    fn order(given: Moment) -> FenceOrder {
        let (target, address) = ("beta".to_owned(), "10.0.0.2:26770".to_owned());
        FenceOrder { run: 1, target, address, epoch: Some(7), given: given.into() }
    }

    async fn run_for(
        order: FenceOrder,
        script: &str,
        mode: u32,
        timeout: Span,
    ) -> (Result<(), String>, String) {
        let home = tempfile::tempdir().expect("a directory");
        fs::set_permissions(home.path(), Permissions::from_mode(0o755)).expect("ours");
        let program = home.path().join("fence");
        write_script(&program, &format!("d=${{0%/*}}\n{script}"));
        fs::set_permissions(&program, Permissions::from_mode(mode)).expect("ours");
        let argv = vec![program.display().to_string(), "off".to_owned()];
        let fence = FenceConfig { argv, timeout };
        let outcome = carry_out(false, &fence, &order, "web", "alpha", &Spared::default()).await;
        (outcome, fs::read_to_string(home.path().join("said")).unwrap_or_default())
    }

    const SOON: Span = Span::from_secs(30);

    #[tokio::test]
    async fn a_fence_command_gets_its_target_and_confirms_only_with_exit_status_0() {
        let says = "echo \"$1 $BOSS_TARGET $BOSS_TARGET_ADDRESS $BOSS_EPOCH $BOSS_CLUSTER \
                    $BOSS_NODE $HOME\" >\"$d/said\"";
        let (outcome, said) = run(says, 0o755, SOON).await;
        assert_eq!(outcome, Ok(()));
        assert_eq!(said, "off beta 10.0.0.2:26770 7 web alpha \n");
        let (outcome, _) = run("exit 1", 0o755, SOON).await;
        assert!(outcome.expect_err("it failed").contains("exit status: 1"));
    }

    #[tokio::test]
    async fn a_hanging_untrusted_or_unusable_fence_command_confirms_nothing() {
        let (outcome, _) = run("sleep 600 & wait", 0o755, Span::from_secs(1)).await;
        assert!(outcome.expect_err("it hangs").contains("did not end within 1000 ms"));
        let (outcome, said) = run("echo run >\"$d/said\"", 0o777, SOON).await;
        assert!(outcome.expect_err("untrusted").contains("chmod go-w"));
        assert_eq!(said, "");
        let (outcome, _) = run("", 0o644, SOON).await;
        assert!(outcome.is_err(), "it cannot be run");
    }

    /// The executor was frozen meanwhile.
    #[tokio::test]
    async fn an_old_order_runs_no_fence_command() {
        let old = order(clock::now().minus(START_WITHIN));
        let (outcome, said) = run_for(old, "echo run >\"$d/said\"", 0o755, SOON).await;
        assert!(outcome.expect_err("it is old").contains("could not be started within"));
        assert_eq!(said, "");
    }

    #[tokio::test]
    async fn a_fence_command_that_is_given_up_ends_with_its_group() {
        let home = tempfile::tempdir().expect("a directory");
        let file = home.path().join("child");
        let child = || fs::read_to_string(&file).ok()?.trim().parse().ok();
        let script = format!("sleep 60 & echo $! >{}; wait", file.display());
        tokio::select! {
            ended = run(&script, 0o755, SOON) => panic!("{ended:?}"),
            () = eventually(|| child().is_some()) => {}
        }
        eventually(|| child().and_then(Watched::of).is_none()).await;
    }

    #[test]
    fn a_fence_command_that_is_given_up_during_its_start_ends_with_its_group() {
        let mut runtime = tokio::runtime::Builder::new_current_thread();
        runtime.enable_all().max_blocking_threads(1).build().expect("a runtime").block_on(async {
            let home = tempfile::tempdir().expect("a directory");
            let file = home.path().join("child");
            let child = || fs::read_to_string(&file).ok()?.trim().parse().ok();
            let script = format!("sleep 60 & echo $! >{}; wait", file.display());
            let arguments = ["-c".to_owned(), script];
            let command =
                command(None, "/bin/sh", &arguments, &order(clock::now()), "web", "alpha");
            // The only thread is busy, so the start cannot end within the one poll that it gets.
            let (go, wait) = std::sync::mpsc::channel::<()>();
            tokio::task::spawn_blocking(move || wait.recv());
            let mut start = Box::pin(RunningGroup::start(command, Spared::default()));
            assert!(start.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_pending());
            drop(go);
            eventually(|| child().is_some()).await;
            drop(start);
            eventually(|| child().and_then(Watched::of).is_none()).await;
        });
    }

    #[test]
    fn the_output_of_a_fence_command_is_logged_with_its_name_up_to_a_limit() {
        alone(|| {
            let log = logged(|| {
                let mut runtime = tokio::runtime::Builder::new_current_thread();
                runtime.enable_all().build().expect("a runtime").block_on(async {
                    // The command ends only after most of its output was read.
                    let floods = "echo 'wrong password' >&2; seq 600 >&2; yes | head -c 10000000";
                    assert_eq!(run(floods, 0o755, SOON).await.0, Ok(()));
                });
            });
            assert_eq!(log.matches("/fence: y\n").count(), MOST_LINES);
            assert!(log.contains("/fence: wrong password"), "{log}");
            assert_eq!(log.matches("is dropped").count(), 2, "{log}");
        });
    }

    #[test]
    fn arguments_arrive_as_they_are_written_also_through_systemd() {
        let arguments = ["pa$word", "${HOME}", "$$"].map(str::to_owned);
        let order = order(clock::now());
        let words = |unit| {
            let command = command(unit, "/sbin/fence", &arguments, &order, "web", "alpha");
            let words = command.as_std().get_args().map(|word| word.to_string_lossy().into_owned());
            words.skip_while(|word| unit.is_some() && word != "--gate").collect::<Vec<_>>()
        };
        assert_eq!(words(None), arguments);
        let escaped = ["--gate", "/sbin/fence", "pa$$word", "$${HOME}", "$$$$"];
        assert_eq!(words(Some(SOON)), escaped);
    }
}
