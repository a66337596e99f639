//! Starts a hook's unit on the bus or with systemd-run(1), and waits until its process is at its
//! gate.

use std::io;
use std::os::fd::OwnedFd;

use election::Span;
use tokio::net::unix::pipe;

use super::Systemd;
use crate::executor::runner::hook_program::HookProgram;
use crate::executor::runner::tree::Watched;
use crate::executor::runner::{by_command, gate};
use crate::hooks::plan::Call;
use crate::systemd::bus::{BUS, BusError, within};
use crate::systemd::unit::{Transient, UnitExit, UnitWatch};

/// How the end of a unit is learned.
pub(super) enum EndSource {
    Bus(Box<UnitWatch>),
    Command,
}

/// A unit whose process waits at its gate.
pub(super) struct AtGate {
    pub(super) end_source: EndSource,
    pub(super) process: Watched,
    pub(super) stdin: pipe::Sender,
    pub(super) stdout: pipe::Receiver,
    pub(super) stderr: pipe::Receiver,
}

impl Systemd {
    pub(super) async fn start_by_command(
        &self,
        transient: Transient,
        patience: Span,
    ) -> Result<AtGate, String> {
        let started = by_command::start(&transient, &self.run_directory, &self.spared, patience);
        let by_command::StartedUnit { process, stdin, stdout, stderr } = started.await?;
        Ok(AtGate { end_source: EndSource::Command, process, stdin, stdout, stderr })
    }

    pub(super) async fn start_by_bus(
        &self,
        transient: Transient,
        patience: Span,
    ) -> Result<AtGate, String> {
        let text = |error: BusError| error.to_string();
        let connection = self.bus.connection(patience).await.map_err(text)?;
        let (stdin, stdout, stderr, theirs) = pipes().map_err(|error| format!("pipes: {error}"))?;
        let start = async {
            let mut stdout = stdout;
            let mut watch = UnitWatch::begin(&connection, &transient.name).await?;
            transient.start(&connection, theirs).await?;
            let pid = tokio::select! {
                biased;
                pid = gate::greeting(&mut stdout) => pid?,
                over = watch.over() => return Err(not_at_gate(over.then(|| watch.end()))),
            };
            Ok((watch, stdout, pid))
        };
        match within(BUS, "starting a unit", patience, start).await {
            Ok((watch, stdout, pid)) => {
                let process = Watched::find(pid).await.ok_or("its process has ended")?;
                Ok(AtGate {
                    end_source: EndSource::Bus(Box::new(watch)),
                    process,
                    stdin,
                    stdout,
                    stderr,
                })
            }
            Err(error) => {
                if !error.is_an_answer() {
                    self.bus.failed();
                }
                Err(error.to_string())
            }
        }
    }

    /// Describes the unit of a call.
    pub(super) fn transient(&self, call: &Call, program: &HookProgram, unit: &str) -> Transient {
        // Escapes `$`, because systemd would expand variables.
        let arguments = gate::arguments(call, program).into_iter();
        let arguments = arguments.map(|argument| argument.replace('$', "$$"));
        let arguments = std::iter::once("bossd".to_owned()).chain(arguments).collect();
        let environment = call.env.iter().map(|(name, value)| format!("{name}={value}"));
        let most = Span::from_millis(call.facts.deadline_ms).plus(AFTER_DEADLINE);
        Transient {
            name: unit.to_owned(),
            description: format!("boss hook {} {}", call.hook.name, call.event.as_str()),
            command: (self.program.clone(), arguments),
            environment: environment.collect(),
            most_us: most.as_nanos() / 1_000,
        }
    }
}

/// Creates the pipes of a unit. Returns this process's ends, and the unit's standard input, output
/// and error.
fn pipes() -> io::Result<(pipe::Sender, pipe::Receiver, pipe::Receiver, [OwnedFd; 3])> {
    let (input, stdin) = io::pipe()?;
    let (output, to_output) = io::pipe()?;
    let (error, to_error) = io::pipe()?;
    let stdin = pipe::Sender::from_owned_fd(stdin.into())?;
    let output = pipe::Receiver::from_owned_fd(output.into())?;
    let error = pipe::Receiver::from_owned_fd(error.into())?;
    Ok((stdin, output, error, [input.into(), to_output.into(), to_error.into()]))
}

impl EndSource {
    /// Waits until systemd reports the end. That may be never.
    pub(super) async fn over(&mut self) {
        if let Self::Bus(watch) = self
            && watch.over().await
        {
            return;
        }
        std::future::pending::<()>().await;
    }

    /// Returns whether systemd can report the end by itself.
    pub(super) fn can_report(&self) -> bool {
        matches!(self, Self::Bus(watch) if watch.is_connected())
    }
}

fn not_at_gate(end: Option<UnitExit>) -> zbus::Error {
    zbus::Error::Failure(match end {
        Some(UnitExit::Exited(status)) => {
            format!("its unit ended before the hook started, status {status} (systemd.exec(5))")
        }
        Some(UnitExit::Signalled(signal)) => {
            format!("its unit died of signal {signal} before the hook started")
        }
        Some(UnitExit::Unknown) => "its unit ended before the hook started".to_owned(),
        None => "the connection was lost".to_owned(),
    })
}

/// The unit's own time limit applies only if bossd has died and cannot end it in time.
const AFTER_DEADLINE: Span = Span::from_secs(1);

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use crate::executor::runner::groups::HookGroups;
    use crate::executor::runner::tree::Spared;
    use crate::hooks::plan::tests::call_of;

    #[test]
    fn a_unit_becomes_the_hook_with_its_facts_behind_a_gate_and_a_limit_of_its_own() {
        let (run_directory, groups) = (Path::new("/run/boss"), HookGroups::default());
        let runner = Systemd::new(run_directory, Spared::default(), groups).expect("a program");
        let call = call_of("10-a$b");
        let program = HookProgram { path: call.hook.path.clone(), copy_of: None, script: None };
        let unit = runner.transient(&call, &program, "u.service");
        assert_eq!(unit.command.1, ["bossd", "--gate", "/etc/boss/hooks.d/10-a$$b", "promote"]);
        assert!(unit.environment.iter().any(|variable| variable == "BOSS_EPOCH=7"));
        assert_eq!(unit.most_us, (call.facts.deadline_ms + 1_000) * 1_000);
    }
}
