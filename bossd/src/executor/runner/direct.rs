//! Runs a hook as a child of this process, in its own process group, and in its own control group
//! if possible. It gets its facts on standard input, and its output goes to the log. The call ends
//! with the process, not with the end of its output. If the hook fails or is cut off, its whole
//! process tree is killed.
#![deny(clippy::disallowed_methods)]

use std::cell::OnceCell;
use std::io;
use std::os::unix::process::ExitStatusExt;
use std::pin::Pin;
use std::process::ExitStatus;

use election::Span;

use super::gate;
use super::groups::HookGroups;
use super::hook_program::HookProgram;
use super::output::{LastLines, Output, Pipes};
use super::own_gate::{OwnGate, OwnGates};
use super::processes::HookProcesses;
use super::running_hook::HookRecorder;
use super::tree::{Bystanders, Spared};
use crate::executor::transition::outcome::{Cut, HookOutcome};
use crate::hooks::plan::{Call, HookEvent};

/// Starts hooks as children of this process, which must be a subreaper to find whole process trees.
#[derive(Debug)]
pub struct Direct {
    gates: OwnGates,
    processes: HookProcesses,
    /// Whether to end what successful hooks leave in the background.
    ends_background: bool,
    recorder: OnceCell<HookRecorder>,
}

impl Direct {
    /// Creates a runner whose kills leave `spared` alone.
    #[cfg(not(test))]
    pub fn new(spared: Spared) -> io::Result<Self> {
        // The running program itself, which is in memory.
        Self::by(crate::own_program::OWN_PROGRAM, spared)
    }

    /// The same for unit tests, whose program is not bossd.
    #[cfg(test)]
    pub(crate) fn new(spared: Spared) -> io::Result<Self> {
        Self::of(super::own_gate::tests::gates(spared.clone()), spared)
    }

    /// Creates a runner that uses the bossd at this path, for a program that is not bossd.
    pub fn by(bossd: &str, spared: Spared) -> io::Result<Self> {
        let arguments = vec![gate::OPTION.to_owned()];
        Self::of(OwnGates::by(bossd, arguments, spared.clone()), spared)
    }

    fn of(gates: OwnGates, spared: Spared) -> io::Result<Self> {
        let processes = HookProcesses::start(spared)?;
        Ok(Self { gates, processes, ends_background: false, recorder: OnceCell::new() })
    }

    /// Gives each hook its own control group.
    #[must_use]
    pub fn in_groups(self, groups: HookGroups) -> Self {
        Self { gates: self.gates.in_groups(groups), ..self }
    }

    /// Ends what successful hooks leave in the background.
    #[must_use]
    pub fn ending_background(self) -> Self {
        Self { ends_background: true, ..self }
    }

    /// As `Runner::record_hooks`.
    pub(super) fn record_with(&self, recorder: HookRecorder) {
        self.recorder.get_or_init(|| recorder);
    }

    pub(super) fn processes(&self) -> &HookProcesses {
        &self.processes
    }

    /// As `Runner::demote_begins`.
    pub(super) async fn demote_begins(&self, has: Span) -> Vec<i32> {
        self.processes.demote_begins(self.ends_background, has).await
    }

    /// Sets the call that probably follows the next one. Its process is started while that one
    /// runs.
    pub(super) fn expect(&self, next: Option<&Call>) {
        self.gates.expect(next);
    }

    /// As `Runner::run`. Returns the outcome, and the processes that survived SIGKILL.
    pub(super) async fn run_to_end(
        &self,
        call: &Call,
        program: &HookProgram,
        may_begin: &mut dyn FnMut() -> bool,
        cut: Pin<&mut impl Future<Output = Cut>>,
        last_lines: &LastLines,
    ) -> (HookOutcome, Vec<i32>) {
        if self.ends_background {
            self.processes.hook_begins();
        }
        let (outcome, mut left) = self.run_main(call, program, may_begin, cut, last_lines).await;
        if self.ends_background {
            left.extend(self.processes.hook_ended(call, outcome.is_done()).await);
        }
        self.recorder.get().inspect(|recorder| recorder.ended());
        (outcome, left)
    }

    /// Runs the main process of the hook to its end.
    async fn run_main(
        &self,
        call: &Call,
        program: &HookProgram,
        may_begin: &mut dyn FnMut() -> bool,
        mut cut: Pin<&mut impl Future<Output = Cut>>,
        last_lines: &LastLines,
    ) -> (HookOutcome, Vec<i32>) {
        let not_started = |error: io::Error| {
            (HookOutcome::NotStarted(format!("no process could be started: {error}")), Vec::new())
        };
        // Dropping a gate closes it, because that closes the other end of its standard input.
        let mut gate = tokio::select! {
            biased;
            cut = cut.as_mut() => return (HookOutcome::Killed(cut), Vec::new()),
            gate = self.gates.at_gate(call, program) => match gate {
                Ok(gate) => gate,
                Err(error) => return not_started(error),
            },
        };
        if let Some((recorder, hook)) = self.recorder.get().zip(gate.as_hook) {
            recorder.begins(hook);
        }
        let bystanders = tokio::select! {
            biased;
            cut = cut.as_mut() => return (HookOutcome::Killed(cut), Vec::new()),
            found = self.processes.before(gate.pid, call) => match found {
                Some(bystanders) => bystanders,
                // If this hook fails, everything that hooks have left running is killed with it.
                None if call.event == HookEvent::Demote => Bystanders::default(),
                None => return not_started(io::Error::other(NO_ANSWER)),
            },
        };
        // X1: the clocks are read right before the effect.
        if !may_begin() {
            return (HookOutcome::Killed(Cut::Cancelled), Vec::new());
        }
        if let Err(error) = gate.open().await {
            return not_started(error);
        }
        self.gates.start_ahead();
        self.attend(gate, bystanders, call, cut, last_lines).await
    }

    async fn attend(
        &self,
        mut gate: OwnGate,
        bystanders: Bystanders,
        call: &Call,
        cut: Pin<&mut impl Future<Output = Cut>>,
        last_lines: &LastLines,
    ) -> (HookOutcome, Vec<i32>) {
        let mut output = Output::of(Pipes::of_child(&mut gate.child), call, None, last_lines);
        let outcome = tokio::select! {
            status = gate.child.wait() => ended(status),
            cut = cut => match gate.child.try_wait() {
                // This process stood still while the hook ended.
                Ok(Some(status)) => ended(Ok(status)),
                _ => HookOutcome::Killed(cut),
            },
            never = output.pump_for_ever() => match never {},
        };
        // What a successful hook leaves running is left to `background`.
        let left = if outcome.is_done() {
            Vec::new()
        } else {
            let group = gate.group().await;
            self.processes.kill(gate.pid, group, bystanders, call.event).await
        };
        // A process that survives SIGKILL is not waited for. It is in `left`.
        if gate.child.id().is_some() && !left.contains(&gate.pid.cast_signed()) {
            let _ = gate.child.wait().await;
        }
        let outcome = outcome.or_refused(output.drain().await);
        self.processes.reap();
        (outcome, left)
    }
}

fn ended(status: io::Result<ExitStatus>) -> HookOutcome {
    match status {
        Ok(status) => match (status.code(), status.signal()) {
            (Some(0), _) => HookOutcome::Done,
            (Some(code), _) => HookOutcome::Exited(code),
            (None, Some(signal)) => HookOutcome::Signalled(signal),
            (None, None) => HookOutcome::Unseen(status.to_string()),
        },
        Err(error) => HookOutcome::Unseen(error.to_string()),
    }
}

/// Why a hook does not start while a process of another hook blocks the search for them.
const NO_ANSWER: &str = "the kernel does not tell which processes of hooks exist (see ps -l)";
