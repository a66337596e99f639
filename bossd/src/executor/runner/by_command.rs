//! Starts units with systemd-run(1) and systemctl(1), for when the bus does not answer. As root
//! they reach the service manager without the bus. A command cannot pass file descriptors to a
//! unit, so the pipes are named ones in the run directory. The exit status is queried after the
//! process has ended.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use election::Span;
use nix::sys::stat::Mode;
use nix::unistd::mkfifo;
use tokio::net::unix::pipe;
use tokio::process::Command;

use super::gate;
use super::tree::{Spared, Watched};
use crate::clock;
use crate::systemd::unit::{Transient, UnitExit};

/// A unit whose process waits at its gate.
pub(super) struct StartedUnit {
    pub(super) process: Watched,
    pub(super) stdin: pipe::Sender,
    pub(super) stdout: pipe::Receiver,
    pub(super) stderr: pipe::Receiver,
}

/// The paths of the three named pipes, which are removed on drop. A unit that starts too late does
/// not find them.
struct PipePaths([PathBuf; 3]);

/// This process's ends of the pipes. Dropping them closes the gate.
type Ends = (pipe::Sender, pipe::Receiver, pipe::Receiver);

impl PipePaths {
    /// Creates the pipes on a thread, because the run directory can block like any other disk.
    async fn make(directory: &Path, unit: &str) -> io::Result<(Self, Ends)> {
        let process = std::process::id();
        let path = |which: &str| directory.join(format!("gate-{process}-{unit}.{which}"));
        let names = Self(["in", "out", "err"].map(path));
        let made = tokio::task::spawn_blocking(move || {
            for name in &names.0 {
                mkfifo(name, Mode::S_IRUSR | Mode::S_IWUSR)?;
            }
            // Each for reading and writing, so that opening does not wait for the other end.
            let mut both = pipe::OpenOptions::new();
            both.read_write(true);
            let [stdin, stdout, stderr] = &names.0;
            let ends = (
                both.open_sender(stdin)?,
                both.open_receiver(stdout)?,
                both.open_receiver(stderr)?,
            );
            Ok((names, ends))
        });
        made.await.map_err(io::Error::other)?
    }
}

impl Drop for PipePaths {
    #[allow(clippy::disallowed_methods, reason = "they are removed on a thread")]
    fn drop(&mut self) {
        let names = std::mem::take(&mut self.0);
        let remove = move || names.iter().for_each(|name| drop(fs::remove_file(name)));
        match tokio::runtime::Handle::try_current() {
            Ok(runtime) => drop(runtime.spawn_blocking(remove)),
            Err(_) => remove(),
        }
    }
}

/// Starts a unit. Returns an error if it is not at its gate in time.
pub(super) async fn start(
    unit: &Transient,
    directory: &Path,
    spared: &Spared,
    patience: Span,
) -> Result<StartedUnit, String> {
    let text = |error: std::io::Error| format!("named pipes in {}: {error}", directory.display());
    let (names, (stdin, mut stdout, stderr)) =
        PipePaths::make(directory, &unit.name).await.map_err(text)?;
    let arguments = arguments(unit, &names.0);
    let greeted = async {
        run("systemd-run", &arguments, spared).await?;
        gate::greeting(&mut stdout).await.map_err(|error| error.to_string())
    };
    let pid = tokio::select! {
        biased;
        pid = greeted => pid?,
        _ = clock::pause(patience) => {
            return Err(format!("systemd-run started no unit within {patience}"));
        }
    };
    let process = Watched::find(pid).await.ok_or("its process has ended")?;
    Ok(StartedUnit { process, stdin, stdout, stderr })
}

fn arguments(unit: &Transient, pipes: &[PathBuf; 3]) -> Vec<String> {
    let mut list = vec!["--quiet".to_owned(), "--no-ask-password".to_owned()];
    list.push("--no-block".to_owned());
    list.push(format!("--unit={}", unit.name));
    list.push(format!("--description={}", unit.description));
    list.extend(unit.environment.iter().map(|variable| format!("--setenv={variable}")));
    let streams = ["StandardInput", "StandardOutput", "StandardError"];
    for (stream, pipe) in streams.iter().zip(pipes) {
        list.push(format!("--property={stream}=file:{}", pipe.display()));
    }
    list.push("--property=IgnoreSIGPIPE=no".to_owned());
    // Otherwise a unit that has succeeded could not be told from a failed one that was reset. What such
    // a hook leaves is then killed by the runner or the clean-up, not by systemd.
    list.push("--property=RemainAfterExit=yes".to_owned());
    list.extend(ends_whole(Span::from_nanos(unit.most_us.saturating_mul(1_000))));
    let (program, own) = &unit.command;
    list.extend(["--".to_owned(), program.clone()]);
    // systemd-run has no option for `argv[0]`.
    list.extend(own.iter().skip(1).cloned());
    list
}

/// Returns the options of systemd-run(1) for a unit that ends with all its processes, after `most`
/// at the latest, even if bossd has died.
pub(crate) fn ends_whole(most: Span) -> Vec<String> {
    let properties = [
        // With other types, an end by SIGTERM, SIGHUP, SIGINT or SIGPIPE counts as a success.
        "Type=oneshot".to_owned(),
        // It must also start while the host shuts down.
        "DefaultDependencies=no".to_owned(),
        "KillMode=control-group".to_owned(),
        "KillSignal=SIGKILL".to_owned(),
        "TimeoutStopSec=1s".to_owned(),
        // A unit of this type counts as starting while it runs.
        format!("TimeoutStartSec={}us", most.as_nanos() / 1_000),
    ];
    properties.map(|property| format!("--property={property}")).to_vec()
}

/// Returns how the unit ended after its process has gone. The unit stays listed until systemd
/// is told to [`forget`](super::forget) it.
pub(super) async fn end(unit: &str, spared: &Spared, patience: Span) -> UnitExit {
    let asked = async {
        let show = ["show", "--property=LoadState,ActiveState,ExecMainCode,ExecMainStatus", unit];
        loop {
            let output =
                run("systemctl", &show.map(str::to_owned), spared).await.unwrap_or_default();
            if let Some(end) = parse_end(&output) {
                return end;
            }
            let _ = clock::pause(BETWEEN_QUESTIONS).await;
        }
    };
    tokio::select! {
        biased;
        end = asked => end,
        _ = clock::pause(patience) => UnitExit::Unknown,
    }
}

/// Parses the output of `systemctl show`. Returns `None` while systemd has no result yet.
fn parse_end(output: &str) -> Option<UnitExit> {
    let value = |name: &str| {
        output.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix('=').map(str::trim))
    };
    if value("LoadState") == Some("not-found") {
        return Some(UnitExit::Unknown);
    }
    let (code, status) = (value("ExecMainCode")?, value("ExecMainStatus")?.parse().ok()?);
    match (value("ActiveState")?, code) {
        ("active" | "inactive" | "failed", "1") => Some(UnitExit::Exited(status)),
        ("inactive" | "failed", "2" | "3") => Some(UnitExit::Signalled(status)),
        ("failed", _) => Some(UnitExit::Unknown),
        _ => None,
    }
}

/// Runs a command to its end. Returns its output, or an error with its standard error.
pub(super) async fn run(
    program: &str,
    arguments: &[String],
    spared: &Spared,
) -> Result<String, String> {
    let failed = |error: std::io::Error| format!("{program}: {error}");
    let mut command = Command::new(program);
    command
        .args(arguments)
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        // Otherwise it could report its end to the service manager in bossd's name.
        .env_remove("NOTIFY_SOCKET")
        .kill_on_drop(true);
    // Otherwise the code that reaps orphans of hooks would take its exit status.
    let (child, _spared) = spared.start(command).await.map_err(failed)?;
    let output = child.wait_with_output().await.map_err(failed)?;
    if output.status.success() {
        Ok(String::from_utf8_lossy(&output.stdout).into_owned())
    } else {
        let why = String::from_utf8_lossy(&output.stderr).trim().replace('\n', " ");
        Err(format!("{program}: {why}"))
    }
}

/// systemd learns of a process's end when bossd does, and then needs a moment to finish the unit.
const BETWEEN_QUESTIONS: Span = Span::from_millis(5);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_unit_that_is_gone_has_not_succeeded_and_a_running_one_has_no_result() {
        let said = |load: &str, active: &str, code: i32, status: i32| {
            parse_end(&format!(
                "LoadState={load}\nActiveState={active}\nExecMainCode={code}\n\
                 ExecMainStatus={status}\n"
            ))
        };
        assert_eq!(said("not-found", "inactive", 0, 0), Some(UnitExit::Unknown));
        assert_eq!(said("loaded", "active", 1, 0), Some(UnitExit::Exited(0)));
        assert_eq!(said("loaded", "failed", 1, 3), Some(UnitExit::Exited(3)));
        assert_eq!(said("loaded", "failed", 2, 9), Some(UnitExit::Signalled(9)));
        assert_eq!(said("loaded", "failed", 0, 0), Some(UnitExit::Unknown));
        assert_eq!(said("loaded", "activating", 0, 0), None);
        assert_eq!(said("loaded", "deactivating", 1, 0), None);
        assert_eq!(parse_end(""), None, "the answer is empty");
    }
}
