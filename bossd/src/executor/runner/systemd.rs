//! Runs a hook as a transient unit, with its own control group and time limit. systemd is asked on
//! the bus, and if that takes long also by its commands, which need no bus. The unit that is first
//! at its gate becomes the hook, and the other gate is closed. A slow systemd is not a broken one,
//! so both have as long as the hook has. Every wait has a limit. [`start_unit`] starts the units.
//!
//! An urgent demote never waits for systemd: bossd runs its hooks itself.
//!
//! If a start is given up, its hook never runs, because it waits at its [`gate`]. A running hook is
//! ended by killing its processes, not by a request to systemd. Only systemd reports how a hook
//! ended. If that report is missing, the hook counts as failed, and a demote hook is called again.

mod patience;
mod start_unit;

use std::cell::Cell;
use std::io;
use std::path::{Path, PathBuf};
use std::pin::{Pin, pin};

use election::Span;
use tracing::warn;

use super::by_command;
use super::direct::Direct;
use super::forget;
use super::gate;
use super::groups::HookGroups;
use super::hook_program::HookProgram;
use super::output::{LastLines, Output, Pipes};
use super::processes::HookProcesses;
use super::tree::{Spared, Watched};
use super::unit_name::UnitNames;
use crate::clock;
use crate::executor::transition::outcome::{Cut, HookOutcome};
use crate::hooks::plan::{Call, HookEvent};
use crate::journal;
use crate::own_program::own_path;
use crate::systemd::bus::Bus;
use crate::systemd::unit::UnitExit;
use start_unit::{AtGate, EndSource};

/// Starts hooks with systemd.
#[derive(Debug)]
pub struct Systemd {
    bus: Bus,
    names: UnitNames,
    run_directory: PathBuf,
    /// Commands whose end this process waits for itself.
    spared: Spared,
    /// The path of the running program.
    program: String,
    /// Runs the hooks of urgent demotes, and other demote hooks if systemd does not answer.
    direct: Direct,
}

/// The result of trying a unit.
enum UnitAttempt {
    /// The call has ended.
    Over(HookOutcome, Vec<i32>),
    /// The hook did not start.
    NotBegun(String),
    /// The hook ran, but its exit status is unknown. Only these processes of it are left. It was not
    /// cut off, so there is time for another call.
    Lost(String, Vec<i32>),
}

/// The units of one call, one for each way to start it.
struct Units {
    by_bus: String,
    by_command: String,
    /// systemd-run was called, so systemd may know that unit.
    asked_by_command: Cell<bool>,
}

impl Systemd {
    /// Creates the runner for the instance with this run directory. The groups are for hooks that
    /// run without a unit.
    pub fn new(run_directory: &Path, spared: Spared, groups: HookGroups) -> io::Result<Self> {
        // After an upgrade the path is still valid, and the new program has a compatible gate.
        let program = own_path().to_string_lossy().into_owned();
        let (names, direct) = (UnitNames::new(run_directory), Direct::new(spared.clone())?);
        let direct = direct.in_groups(groups).ending_background();
        let (bus, run_directory) = (Bus::of_units(), run_directory.to_owned());
        Ok(Self { bus, names, run_directory, spared, program, direct })
    }

    /// Has systemd forget the units of earlier processes, in a separate task.
    pub fn forget_earlier(&self) {
        forget::earlier(self.names.clone(), self.spared.clone());
    }

    /// Connects to the bus, so that the first hook need not. Returns an error if the bus does not
    /// answer.
    pub async fn connect(&self, patience: Span) -> Result<(), String> {
        self.bus.connection(patience).await.map(drop).map_err(|error| error.to_string())
    }

    /// Returns the runner for hooks that get no unit.
    pub(super) fn direct(&self) -> &Direct {
        &self.direct
    }

    fn processes(&self) -> &HookProcesses {
        self.direct.processes()
    }

    /// As `Runner::expect`. A unit cannot be started in advance.
    pub(super) fn expect(&self, next: Option<&Call>) {
        self.direct.expect(next.filter(|next| needs_no_unit(next)));
    }

    /// As `Runner::run`.
    pub(super) async fn run_to_end(
        &self,
        call: &Call,
        program: &HookProgram,
        may_begin: &mut dyn FnMut() -> bool,
        mut cut: Pin<&mut impl Future<Output = Cut>>,
        last_lines: &LastLines,
    ) -> (HookOutcome, Vec<i32>) {
        let begun = clock::now();
        let is_demote = call.event == HookEvent::Demote;
        if needs_no_unit(call) {
            return self.direct.run_to_end(call, program, may_begin, cut, last_lines).await;
        }
        let units = Units {
            by_bus: self.names.next(call),
            by_command: self.names.next(call),
            asked_by_command: Cell::new(false),
        };
        let first = tokio::select! {
            biased;
            cut = cut.as_mut() => Err(UnitAttempt::Over(without_unit(cut), Vec::new())),
            first = self.first_at_gate(&units, call, program) => {
                first.map_err(UnitAttempt::NotBegun)
            }
        };
        let result = match first {
            Ok((unit, at_gate)) => {
                self.attend(unit, at_gate, call, may_begin, cut.as_mut(), last_lines).await
            }
            Err(result) => result,
        };
        // A unit that was given up may still start, and then waits at a gate that is never opened.
        if units.asked_by_command.get() {
            forget::later(units.by_command, self.spared.clone());
        }
        let (why, left_before) = match result {
            UnitAttempt::Over(outcome, left) => return (outcome, left),
            UnitAttempt::NotBegun(why) if !is_demote => {
                return (HookOutcome::NotStarted(why), Vec::new());
            }
            // A promote whose result is unknown has failed. A demote may be called twice.
            UnitAttempt::Lost(why, left) if !is_demote => return (HookOutcome::Unseen(why), left),
            UnitAttempt::NotBegun(why) => (why, Vec::new()),
            UnitAttempt::Lost(why, left) => (why, left),
        };
        warn!(
            boss_transition = call.facts.transition,
            message_id = journal::NO_HOOK_UNIT,
            boss_hook = call.hook.name,
            "{} {}: {why}: bossd runs the hook without a unit",
            call.hook.name,
            call.event.as_str()
        );
        // The hook is told how much of its time is left.
        let has = Span::from_millis(call.facts.deadline_ms).minus(begun.elapsed(clock::now()));
        let call = call.limited(call.facts.urgent, has.as_millis());
        let (outcome, mut left) =
            self.direct.run_to_end(&call, program, may_begin, cut, last_lines).await;
        left.extend(left_before);
        (outcome, left)
    }

    /// Returns the unit that is first at its gate. Any other is dropped, which closes its gate,
    /// because the other end of its standard input is closed.
    async fn first_at_gate<'u>(
        &self,
        units: &'u Units,
        call: &Call,
        program: &HookProgram,
    ) -> Result<(&'u str, AtGate), String> {
        let most = patience::for_unit(call);
        let first = async {
            let transient = self.transient(call, program, &units.by_bus);
            let mut by_bus = pin!(self.start_by_bus(transient, most));
            let refused = tokio::select! {
                biased;
                started = by_bus.as_mut() => match started {
                    Ok(at_gate) => return Ok((units.by_bus.as_str(), at_gate)),
                    Err(refused) => Some(refused),
                },
                _ = clock::pause(patience::for_bus(call)) => None,
            };
            units.asked_by_command.set(true);
            let transient = self.transient(call, program, &units.by_command);
            let mut by_command = pin!(self.start_by_command(transient, most));
            if let Some(refused) = refused {
                return named(&units.by_command, by_command.await, &refused);
            }
            tokio::select! {
                biased;
                started = by_bus.as_mut() => match started {
                    Ok(at_gate) => Ok((units.by_bus.as_str(), at_gate)),
                    Err(refused) => named(&units.by_command, by_command.await, &refused),
                },
                started = by_command.as_mut() => match started {
                    Ok(at_gate) => Ok((units.by_command.as_str(), at_gate)),
                    Err(refused) => named(&units.by_bus, by_bus.await, &refused),
                },
            }
        };
        tokio::select! {
            biased;
            first = first => first,
            _ = clock::pause(most) => Err(NO_UNIT.to_owned()),
        }
    }

    async fn attend(
        &self,
        unit: &str,
        at_gate: AtGate,
        call: &Call,
        may_begin: &mut dyn FnMut() -> bool,
        mut cut: Pin<&mut impl Future<Output = Cut>>,
        last_lines: &LastLines,
    ) -> UnitAttempt {
        let not_begun = |cut| UnitAttempt::Over(without_unit(cut), Vec::new());
        // X1: the clocks are read right before the effect.
        tokio::select! {
            biased;
            cut = cut.as_mut() => return not_begun(cut),
            () = std::future::ready(()) => {}
        }
        if !may_begin() {
            return not_begun(Cut::Cancelled);
        }
        let AtGate { mut end_source, process, stdin, stdout, stderr } = at_gate;
        if let Err(error) = stdin.try_write(gate::GO) {
            return UnitAttempt::NotBegun(format!("its unit has ended: {error}"));
        }
        let pipes = Pipes::of_unit(stdin, stdout, stderr);
        let mut output = Output::of(pipes, call, Some(unit), last_lines);
        let grace = patience::for_report(call);
        let report = async {
            ended(&mut end_source, &process, grace).await;
            match &end_source {
                EndSource::Bus(_) => UnitExit::Unknown,
                EndSource::Command => by_command::end(unit, &self.spared, grace).await,
            }
        };
        let (cut, by_command) = tokio::select! {
            end = report => (None, end),
            cut = cut => (Some(cut), UnitExit::Unknown),
            never = output.pump_for_ever() => match never {},
        };
        let end = match &end_source {
            EndSource::Bus(watch) => watch.end(),
            EndSource::Command => by_command,
        };
        // If the hook ended in time, only the report of systemd is missing.
        let has_no_time = cut.is_some();
        let cut = match cut {
            Some(Cut::Timeout) if !process.may_live().await => None,
            cut => cut,
        };
        let nothing_is_left = matches!(&end_source, EndSource::Bus(watch) if watch.is_empty());
        let left = if nothing_is_left {
            Vec::new()
        } else {
            self.processes().kill_unit(unit, process, call.event).await
        };
        let refusal = output.drain().await;
        match (cut, end) {
            (Some(cut), _) => UnitAttempt::Over(HookOutcome::Killed(cut), left),
            (None, UnitExit::Exited(0)) => UnitAttempt::Over(HookOutcome::Done, left),
            (None, UnitExit::Exited(status)) => {
                UnitAttempt::Over(HookOutcome::Exited(status).or_refused(refusal), left)
            }
            (None, UnitExit::Signalled(signal)) => {
                UnitAttempt::Over(HookOutcome::Signalled(signal), left)
            }
            (None, UnitExit::Unknown) => {
                if let EndSource::Bus(_) = end_source {
                    self.bus.failed();
                }
                let why = "systemd has not reported how it ended".to_owned();
                if has_no_time {
                    UnitAttempt::Over(HookOutcome::Unseen(why), left)
                } else {
                    UnitAttempt::Lost(why, left)
                }
            }
        }
    }
}

/// Returns whether bossd runs the hook itself: systemd may be busy for longer than there is time.
fn needs_no_unit(call: &Call) -> bool {
    call.event == HookEvent::Demote && call.facts.urgent
}

/// Returns the outcome of a hook that is cut off before its unit has started.
fn without_unit(cut: Cut) -> HookOutcome {
    match cut {
        Cut::Timeout | Cut::Urgent => HookOutcome::NotStarted(NO_UNIT.to_owned()),
        cut => HookOutcome::Killed(cut),
    }
}

/// Adds the unit's name to the result of the second way. The first one has failed with `refused`.
fn named<'u>(
    unit: &'u str,
    started: Result<AtGate, String>,
    refused: &str,
) -> Result<(&'u str, AtGate), String> {
    started.map(|at_gate| (unit, at_gate)).map_err(|why| format!("{refused}; {why}"))
}

/// Waits until systemd reports the end of the unit, or until the process has been gone for `grace`
/// without a report. If no report can come, it waits only for the process.
async fn ended(end_source: &mut EndSource, process: &Watched, grace: Span) {
    let mut gone = None;
    loop {
        tokio::select! {
            biased;
            () = end_source.over() => return,
            _ = clock::pause(BETWEEN_LOOKS) => {}
        }
        let may_live = tokio::select! {
            biased;
            () = end_source.over() => return,
            may_live = process.may_live() => may_live,
        };
        if may_live {
            continue;
        }
        let now = clock::now();
        let since = *gone.get_or_insert(now);
        if !end_source.can_report() || since.elapsed(now) >= grace {
            return;
        }
    }
}

/// Why a hook did not run if its time was over before its unit had started.
pub(super) const NO_UNIT: &str = "systemd has started no unit in time";
/// How often to check the process, in case systemd does not report its end.
const BETWEEN_LOOKS: Span = Span::from_millis(10);

#[cfg(test)]
mod tests {
    use super::*;
    use crate::hooks::plan::tests::call_of;

    #[test]
    fn only_an_urgent_demote_needs_no_unit() {
        let call = |event, urgent| Call { event, ..call_of("10-a").limited(urgent, 700) };
        assert!(needs_no_unit(&call(HookEvent::Demote, true)));
        assert!(!needs_no_unit(&call(HookEvent::Demote, false)));
        assert!(!needs_no_unit(&call(HookEvent::Promote, true)));
        let unit_is_late = HookOutcome::NotStarted(NO_UNIT.to_owned());
        assert_eq!(without_unit(Cut::Timeout), unit_is_late);
        assert_eq!(without_unit(Cut::Cancelled), HookOutcome::Killed(Cut::Cancelled));
    }
}
