//! How the fence window is divided between the urgent hooks, the escalation and the reserve, and
//! whether it is long enough for a node that must replace a frozen main process.

use election::{Epoch, Executor, Marker, Moment, Order, Span, fence_reserve};

use super::file::Table;
use super::problems::{Location, Problems};
use super::values::Mistake;
use super::{HooksConfig, OnFenceFailure};

/// A fence window that is too short for the processes of a host.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("{}", self.on("this server"))]
pub struct TooManyProcesses {
    fence: Span,
    processes: u64,
    enough: Span,
    /// `--check` fails, and the status is degraded. Otherwise both only warn.
    pub is_error: bool,
}

impl TooManyProcesses {
    /// Returns the problem and the remedy for the host of this name.
    pub fn on(&self, server: &str) -> String {
        let Self { fence, processes, enough, .. } = self;
        format!(
            "the fence window of {fence} is too short for the {processes} processes on {server}: if the \
             main process of bossd freezes, its stand-in may need {} to start, and the job may still be \
             active when the next boss starts. Set [timing] fence-window to at least {enough}",
            HooksConfig::stand_in(*processes)
        )
    }
}

impl HooksConfig {
    /// The time from the end of a main process to the first demote hook that its stand-in starts,
    /// on a host with this many processes: it first looks for processes of earlier hooks.
    pub fn stand_in(processes: u64) -> Span {
        STAND_IN.plus(STAND_IN_PER_PROCESS.times(processes))
    }

    /// The part of D, at its end, that the escalation needs (PROTOCOL.md 4, Fencing).
    pub fn escalation_budget(&self) -> Span {
        match &self.on_fence_failure {
            OnFenceFailure::Alarm => Span::ZERO,
            OnFenceFailure::StopUnits { timeout }
            | OnFenceFailure::Reboot { timeout }
            | OnFenceFailure::Command { timeout, .. } => *timeout,
        }
    }

    /// The time for urgent demote hooks in the fence window `fence` of the committed claim. The
    /// check of the file ensures at least a quarter of its D. It can be zero only if the cluster
    /// has a shorter D than the file.
    pub fn urgent_budget(&self, fence: Span) -> Span {
        fence.minus(self.escalation_budget()).minus(fence_reserve(fence))
    }

    /// How long after the end of its lease a frozen main process is killed, in a fence window of
    /// `fence`. The slack lets a healthy process on a busy machine demote by itself. The rest of
    /// the window must suffice for the demote after a kill.
    pub fn freeze_slack(fence: Span) -> Span {
        fence.part(4).max(LEAST_SLACK).min(MOST_SLACK)
    }

    /// The time that urgent demote hooks have in a fence window of `fence` if the main process
    /// froze at the end of its lease, was killed, and its stand-in runs them. `processes` is the
    /// number of processes on the host.
    pub fn budget_after_freeze(fence: Span, processes: u64) -> Span {
        fence.minus(Self::freeze_slack(fence)).minus(Self::stand_in(processes))
    }

    /// Returns how the time after a freeze is divided: what the clean-up gives the hooks, and what
    /// is then left for the escalation before the next boss may act.
    pub fn shares_after_freeze(&self, fence: Span, processes: u64) -> (Span, Span) {
        // The clean-up cannot know when the lease has ended, so its rules give the answer.
        let (now, marker) =
            (Moment::default().plus(fence), Marker::Acting { epoch: Epoch(1), fence });
        let mut clean_up =
            Executor::start(now, marker, None, fence, self.escalation_budget(), self.timeout);
        let given = std::iter::from_fn(|| clean_up.next_order()).find_map(|order| match order {
            Order::Demote { limit, .. } => Some(limit.left_until_either(now)),
            _ => None,
        });
        let left = Self::budget_after_freeze(fence, processes);
        let hooks = given.unwrap_or(left).min(left);
        (hooks, left.minus(hooks))
    }

    /// Checks that the fence window `fence` leaves the hooks some time after a freeze on a host with
    /// this many processes. The number changes at any time, so a running node only reports the result.
    pub fn check_processes(fence: Span, processes: u64) -> Result<(), TooManyProcesses> {
        let is_enough = |fence, count| Self::budget_after_freeze(fence, count) >= LEAST_FOR_HOOKS;
        if is_enough(fence, processes) {
            return Ok(());
        }
        let mut enough = fence;
        while !is_enough(enough, processes) {
            enough = enough.plus(STEP);
        }
        let is_error = !is_enough(fence, processes / TOLERATED);
        Err(TooManyProcesses { fence, processes, enough, is_error })
    }

    /// Checks that the fence window `fence`, on which the cluster has agreed, leaves the urgent
    /// demote hooks of this node a quarter of it, as the check of the file requires.
    pub fn check_room(&self, fence: Span) -> Result<(), String> {
        if fence < SHORTEST_FENCE_WINDOW {
            return Err(format!(
                "the cluster's fence-window of {fence} is too short for the case that the main \
                 process freezes, so this node cannot be boss. Apply a fence-window of at least 50 \
                 ms"
            ));
        }
        if self.urgent_budget(fence) >= fence.part(4) {
            return Ok(());
        }
        Err(format!(
            "the cluster's fence-window of {fence} is too short for this node: on-fence-failure \
             takes {} of it, so this node cannot be boss. Shorten escalation-timeout in [hooks], \
             or apply a longer fence-window",
            self.escalation_budget()
        ))
    }
}

/// Checks that the fence window, which is set at `at`, leaves time for a demote after the main process
/// froze.
pub(super) fn check_shortest(at: Option<&Location>, fence: Span, problems: &mut Problems<'_>) {
    if fence >= SHORTEST_FENCE_WINDOW || problems.has_run {
        return;
    }
    let message = format!(
        "a fence window of {fence} is too short: a frozen main process is killed {} after its lease \
         ends, and its stand-in needs {} to start",
        HooksConfig::freeze_slack(fence),
        STAND_IN
    );
    let help = "set [timing] fence-window to at least 50 ms, as in the profile fast";
    problems.add_near(at, Mistake::new(message, help));
}

/// Checks that the fence window has room for all its parts and leaves the hooks a quarter
/// (PROTOCOL.md 4, Fencing).
pub(super) fn check_fence_window(
    table: &Table<'_>,
    hooks: &HooksConfig,
    fence: Span,
    problems: &mut Problems<'_>,
) {
    if hooks.urgent_budget(fence) >= fence.part(4) {
        return;
    }
    let most = fence.minus(fence_reserve(fence)).minus(fence.part(4));
    let message = format!(
        "the escalation takes {} of the fence window of {fence}, which leaves too little time for \
         the hooks",
        hooks.escalation_budget()
    );
    let help = format!(
        "set escalation-timeout to at most {most}, which leaves the urgent demote hooks {} and a \
         reserve of {}; or make [timing] fence-window longer",
        fence.part(4),
        fence_reserve(fence)
    );
    let at = ["escalation-timeout", "on-fence-failure"].iter().find_map(|key| table.place_of(key));
    problems.add_near(at.as_ref(), Mistake::new(message, help));
}

/// Leaves the hooks a quarter after the main process froze (PROTOCOL.md 4, Fencing).
const SHORTEST_FENCE_WINDOW: Span = Span::from_millis(50);
/// What the start of the stand-in takes in any case.
const STAND_IN: Span = Span::from_millis(10);
/// About twice the median on an idle host, which just covers the slowest runs of `tests/run freezes`. See
/// "Many processes on the host" in tests/bench/RESULTS.md.
const STAND_IN_PER_PROCESS: Span = Span::from_micros(70);
/// `--check` fails only with this many times too many processes. Scripts rely on it to accept the files
/// that it has always accepted.
const TOLERATED: u64 = 7;
/// A script that runs one command needs this long.
const LEAST_FOR_HOOKS: Span = Span::from_millis(5);
/// Messages recommend a round number.
const STEP: Span = Span::from_millis(10);
/// On a machine with some load, a process can wait this long for the CPU.
const LEAST_SLACK: Span = Span::from_millis(25);
/// A longer slack would only delay the next boss.
const MOST_SLACK: Span = Span::from_millis(250);

#[cfg(test)]
mod tests {
    use super::super::{Config, Source, Sources, parse};
    use super::*;

    fn with_window(fence: &str) -> Result<Config, String> {
        let text = format!(
            "[cluster]\nname = \"web\"\n[[member]]\nname = \"alpha\"\naddress = \"10.0.0.1:26770\"\n\
             [timing]\nfence-window = \"{fence}\"\n"
        );
        let cluster = Source { path: "cluster.toml".into(), text };
        let sources =
            Sources { cluster, node: None, directory: "/etc/boss".into(), own_address: None };
        parse(&sources, "alpha").map_err(|error| error.to_string())
    }

    #[test]
    fn a_fence_window_must_cover_the_end_of_a_frozen_main_process_and_the_demote_of_the_stand_in() {
        let said = with_window("40ms").expect_err("too short");
        assert!(said.contains("cluster.toml:7:16: a fence window of 40 ms"), "{said}");
        assert!(said.contains("killed 25 ms after its lease ends"), "{said}");
        assert!(said.contains("set [timing] fence-window to at least 50 ms"), "{said}");
        let shortest = with_window("50ms").expect("the profile fast has it");
        assert!(shortest.may_be_boss());
        // Every length that can be accepted.
        for ms in 50..=60_000 {
            let fence = Span::from_millis(ms);
            let left = HooksConfig::budget_after_freeze(fence, 0);
            assert!(left >= fence.part(4), "{fence}: {left}");
            assert_eq!(shortest.hooks.check_room(fence), Ok(()));
        }
        let said = shortest.hooks.check_room(Span::from_millis(40)).expect_err("too short");
        assert!(said.contains("cannot be boss"), "{said}");
    }

    #[test]
    fn an_escalation_shortens_the_time_of_the_hooks_after_a_freeze() {
        let said = |timeout: &str| {
            let more = "[hooks]\non-fence-failure = \"stop-units\"\nescalation-timeout";
            let config = with_window(&format!("800ms\"\n{more} = \"{timeout}")).expect("valid");
            let report = super::super::report::report(&config, Some(142));
            let line = report.lines().find(|line| line.contains("main process frozen"));
            line.and_then(|line| line.split_once("they get ")).expect("a line").1.to_owned()
        };
        assert_eq!(said("300ms"), "133 ms");
        let short = "120 ms; if they fail, the next boss may act 459 ms after the start of the \
                     escalation, which may take 550 ms: shorten escalation-timeout in [hooks], or \
                     make [timing] fence-window longer";
        assert_eq!(said("550ms"), short);
    }

    #[test]
    fn many_processes_need_a_longer_fence_window() {
        let check = |ms, processes| {
            HooksConfig::check_processes(Span::from_millis(ms), processes).map_err(|too_many| {
                let said = too_many.to_string();
                let remedy = said.rsplit_once("at least ").expect("the remedy").1;
                format!("{}: {remedy}", if too_many.is_error { "error" } else { "warning" })
            })
        };
        assert_eq!(check(50, 142), Ok(()));
        assert_eq!(check(50, 143), Err("warning: 60 ms".to_owned()));
        assert_eq!(check(50, 1_000), Err("warning: 120 ms".to_owned()));
        assert_eq!(check(50, 1_001), Err("error: 120 ms".to_owned()));
        assert_eq!(check(120, 1_000), Ok(()));
        assert_eq!(check(800, 8_000), Ok(()));
        // More than the kernel permits.
        assert!(check(50, 1 << 22).is_err());
    }
}
