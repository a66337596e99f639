//! The results of a storm: the printed table, and the checks for violations and targets.

use std::fmt;

use harness::Line;
use harness::judge::{Edge, Violation, judge};

use super::{Account, Fault, Forecast, Gap, ROUND_MINUTES};
use crate::bounds::Bounds;
use crate::owners::Double;
use crate::shared_address::Stretch;

/// Everything that was observed.
pub(super) struct Found<'a> {
    pub(super) forecast: Forecast,
    pub(super) whole: Stretch,
    pub(super) account: Account,
    pub(super) injected: &'a [Fault],
    pub(super) served: Vec<Stretch>,
    pub(super) lines: Vec<Line>,
    pub(super) doubles: Result<Vec<Double>, String>,
    pub(super) effort: (u64, u64),
    pub(super) bounds: Bounds,
    pub(super) failure: Option<String>,
}

/// The results and the verdict.
#[derive(Clone, Debug)]
pub struct Report {
    forecast: Forecast,
    bounds: Bounds,
    lasted_ns: u64,
    counts: Vec<(Fault, usize)>,
    promotions: usize,
    share: f64,
    no_majority_ns: u64,
    gaps: Vec<Gap>,
    stalls: (usize, u64),
    overlaps: usize,
    doubles: usize,
    effort: (u64, u64),
    problems: Vec<String>,
}

impl Report {
    pub(super) fn new(found: &Found<'_>) -> Self {
        let Found { forecast, whole, account, bounds, .. } = found;
        let promotes = found.lines.iter().filter(|line| line.event == "promote");
        let begun = promotes.filter(|line| line.edge == Edge::Start);
        let mut starts: Vec<_> = begun.map(|line| line.at_ns).collect();
        starts.sort_unstable();
        let kinds = Fault::ALL.into_iter().filter(|fault| fault.fits(forecast.hosts));
        let count = |fault| found.injected.iter().filter(|it| **it == fault).count();
        let judged = judge(&found.lines, None);
        // An epoch that does not grow also counts as two bosses at once.
        let overlap = matches!(judged, Err(Violation::Overlap { .. } | Violation::Epoch { .. }));
        let stalled: u64 = account.stalls.iter().map(|it| it.to_ns - it.from_ns).sum();
        let lost = account.no_majority.iter().map(|it| it.to_ns - it.from_ns).sum();
        let mut report = Self {
            forecast: *forecast,
            bounds: *bounds,
            lasted_ns: whole.to_ns - whole.from_ns,
            counts: kinds.map(|fault| (fault, count(fault))).collect(),
            promotions: starts.iter().filter(|start| **start >= whole.from_ns).count(),
            share: account.share(*whole, &found.served),
            no_majority_ns: lost,
            gaps: account.gaps(&found.served, &starts),
            stalls: (account.stalls.len(), stalled),
            overlaps: usize::from(overlap),
            doubles: found.doubles.as_ref().map_or(0, Vec::len),
            effort: found.effort,
            problems: found.failure.clone().into_iter().collect(),
        };
        report.problems.extend(found.doubles.as_ref().err().cloned());
        report.judge();
        report
    }

    /// Returns whether the storm reached its targets without a violation.
    pub fn holds(&self) -> bool {
        self.problems.is_empty()
    }

    fn judge(&mut self) {
        let mut problems = Vec::new();
        if self.overlaps > 0 {
            problems.push("two at once, by the hooks".to_owned());
        }
        if self.doubles > 0 {
            problems.push(format!("{} moments with two holders of the address", self.doubles));
        }
        let (questions, looks) = self.effort;
        let least = self.lasted_ns / 1_000_000 / MOST_BETWEEN_LOOKS_MS;
        if questions < least || looks < least {
            problems.push(format!("only {questions} questions and {looks} looks at the address"));
        }
        let promotions = self.scaled(LEAST_PROMOTIONS);
        if self.promotions < promotions {
            problems.push(format!("{} promotions, not {promotions}", self.promotions));
        }
        let has_pauses = self.rounds() > 0 && self.forecast.hosts > 2;
        let share = if has_pauses { LEAST_SHARE } else { LEAST_SHARE_WITHOUT_PAUSES };
        if self.share < share {
            problems.push(format!("a boss for {:.1} % of the time only", self.share));
        }
        problems.extend(self.too_few());
        for gap in self.gaps.iter().filter(|gap| self.is_too_long(gap)) {
            problems.push(format!(
                "{} ms without a boss where {} ms are promised at worst (at {} ns)",
                (gap.counted_ns - gap.stalled_ns) / 1_000_000,
                self.worst_ms(),
                gap.stretch.from_ns
            ));
        }
        self.problems.extend(problems);
    }

    /// Returns the faults that were inflicted too rarely. A storm that is too short for all kinds
    /// needs most of them.
    fn too_few(&self) -> Vec<String> {
        let each = self.rounds();
        if each > 0 {
            let few = self.counts.iter().filter(|(_, count)| *count < each);
            return few
                .map(|(fault, count)| format!("{}: {count} times, not {each}", fault.name()))
                .collect();
        }
        let different = self.counts.iter().filter(|(_, count)| *count > 0).count();
        let most = self.counts.len() * 3 / 4;
        // Two hosts may wait for the end of a promise in the store after each fault.
        let most = if self.forecast.hosts == 2 { most / 3 } else { most };
        let wanted = most * self.owed().min(SHORT_MINUTES) / SHORT_MINUTES;
        if different < wanted {
            return vec![format!("{different} different faults, not {wanted}")];
        }
        Vec::new()
    }

    /// Returns whether a gap is too long. A short storm runs for every change, on machines that may
    /// be busy, so it allows twice the bound.
    fn is_too_long(&self, gap: &Gap) -> bool {
        let times = if self.forecast.minutes < WHOLE_MINUTES as u64 { 2 } else { 1 };
        gap.counted_ns.saturating_sub(gap.stalled_ns) > times * self.worst_ms() * 1_000_000
    }

    /// Returns how long there may be no boss. Of two hosts, the lost one may have led by the record in
    /// the store. The other then waits for the end of the promise there.
    fn worst_ms(&self) -> u64 {
        let promise_ms = if self.forecast.hosts == 2 { PROMISE_IN_STORE_MS } else { 0 };
        self.bounds.worst_ms + promise_ms
    }

    /// Scales a target of a full storm to the duration of this one.
    fn scaled(&self, least: usize) -> usize {
        (least * self.owed()).div_ceil(WHOLE_MINUTES)
    }

    /// Returns how often this storm must inflict each fault, or 0 if it is too short for all of them.
    fn rounds(&self) -> usize {
        let minutes = self.forecast.minutes_of_lan().min(WHOLE_MINUTES as u64);
        usize::try_from(minutes / ROUND_MINUTES).unwrap_or(0)
    }

    fn owed(&self) -> usize {
        usize::try_from(self.forecast.minutes_of_lan())
            .map_or(WHOLE_MINUTES, |it| it.min(WHOLE_MINUTES))
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Forecast { seed, hosts, profile, .. } = self.forecast;
        let ms = |ns: u64| ns / 1_000_000;
        writeln!(f, "| fault | of PROTOCOL.md 10 | times |\n|---|---|---|")?;
        for (fault, count) in &self.counts {
            let number = match fault.number() {
                0 => "network".to_owned(),
                number => number.to_string(),
            };
            writeln!(f, "| {} | {number} | {count} |", fault.name())?;
        }
        let longest = self.gaps.iter().max_by_key(|gap| gap.stretch.to_ns - gap.stretch.from_ns);
        let longest = longest.map_or(0, |gap| ms(gap.stretch.to_ns - gap.stretch.from_ns));
        let net = |gap: &Gap| gap.counted_ns.saturating_sub(gap.stalled_ns);
        let mut counted: Vec<_> = self.gaps.iter().map(|gap| ms(net(gap))).collect();
        counted.sort_unstable();
        let middle = counted.get(counted.len() / 2).copied().unwrap_or(0);
        let (questions, looks) = self.effort;
        let (stalls, stalled_ns) = self.stalls;
        let injected: usize = self.counts.iter().map(|(_, count)| count).sum();
        let rows = [
            ("seed, hosts, profile", format!("{seed}, {hosts}, {}", profile.name())),
            ("lasted", format!("{:.1} minutes", self.lasted_ns as f64 / 60e9)),
            ("faults", injected.to_string()),
            ("promotions", self.promotions.to_string()),
            ("two at once, by the hooks", self.overlaps.to_string()),
            ("two at once, by the address", self.doubles.to_string()),
            ("the address was asked for, looked at", format!("{questions}, {looks} times")),
            ("without a majority, injected", format!("{} ms", ms(self.no_majority_ns))),
            ("a boss, of the rest of the time", format!("{:.1} %", self.share)),
            ("changes of boss", self.gaps.len().to_string()),
            ("longest without a boss, all in all", format!("{longest} ms")),
            (
                "longest since the last fault that delayed it",
                format!("{} ms (median {middle} ms)", counted.last().copied().unwrap_or(0)),
            ),
            ("bound by bossd --check, at worst", format!("{} ms", self.bounds.worst_ms)),
            ("bound of this storm (a pair adds its store)", format!("{} ms", self.worst_ms())),
            (
                "this machine stood still, for more than 20 ms",
                format!("{stalls} times, {} ms", ms(stalled_ns)),
            ),
        ];
        writeln!(f, "\n| what | |\n|---|---|")?;
        for (what, figure) in rows {
            writeln!(f, "| {what} | {figure} |")?;
        }
        for problem in &self.problems {
            writeln!(f, "\nFAILED: {problem}")?;
        }
        Ok(())
    }
}

/// The duration for which the targets are defined.
const WHOLE_MINUTES: usize = 10;
const LEAST_PROMOTIONS: usize = 20;
/// A shorter storm need not have most of the faults, but a part of that.
const SHORT_MINUTES: usize = 2;
/// In percent, while there was a majority.
const LEAST_SHARE: f64 = 80.0;
/// The same for a storm that has no time for pauses between the faults, and for one with two hosts,
/// which wait longer.
const LEAST_SHARE_WITHOUT_PAUSES: f64 = 30.0;
/// N2: the longest promise with short leases, and the time until the other host reads it again.
const PROMISE_IN_STORE_MS: u64 = 13_000;
/// If the watch checks less often than this on average, it is not reliable.
const MOST_BETWEEN_LOOKS_MS: u64 = 50;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::storm::Profile;
    use harness::judge::parse;

    const MS: u64 = 1_000_000;

    /// Returns ten minutes without a fault in the results: one boss after the other, each for 20 s.
    fn found(injected: &[Fault]) -> Found<'_> {
        let at = |index: u64, ms: u64| (index * 20_000 + ms) * MS;
        let served = (0..30).map(|i| Stretch { from_ns: at(i, 10), to_ns: at(i, 19_000) });
        let lines = (0..30).map(|i| {
            let (promote, demote, epoch) = (at(i, 5), at(i, 19_100), i + 1);
            format!("{promote} a promote {epoch} start\n{demote} a demote {epoch} end\n")
        });
        Found {
            forecast: Forecast { minutes: 10, seed: 1, hosts: 5, profile: Profile::Lan },
            whole: Stretch { from_ns: 0, to_ns: at(30, 0) },
            account: Account::default(),
            injected,
            served: served.collect(),
            lines: parse(&lines.collect::<String>()).expect("lines of a witness"),
            doubles: Ok(Vec::new()),
            effort: (100_000, 100_000),
            bounds: Bounds { least_ms: 1142, worst_ms: 1302 },
            failure: None,
        }
    }

    /// Returns all faults of five hosts.
    fn once() -> Vec<Fault> {
        Fault::ALL.into_iter().filter(|fault| fault.fits(5)).collect()
    }

    fn twice() -> Vec<Fault> {
        once().repeat(2)
    }

    fn problems(found: &Found<'_>) -> String {
        Report::new(found).problems.join("; ")
    }

    #[test]
    fn a_storm_that_meets_every_requirement_passes() {
        let injected = twice();
        assert_eq!(problems(&found(&injected)), "");
        assert!(Report::new(&found(&injected)).holds());
    }

    #[test]
    fn a_storm_that_meets_no_requirement_fails() {
        let mut storm = found(&[]);
        storm.lines.clear();
        storm.served.clear();
        storm.effort = (0, 0);
        let problems = problems(&storm);
        for expected in ["0 promotions, not 20", "power loss: 0 times, not 2", "0.0 %", "only 0"] {
            assert!(problems.contains(expected), "{expected}: {problems}");
        }
    }

    #[test]
    fn each_violation_is_reported() {
        let injected = twice();
        let mut storm = found(&injected);
        storm.doubles = Ok(vec![Double { first: 0, second: 1, at_ns: 1, how: "held" }]);
        assert_eq!(problems(&storm), "1 moments with two holders of the address");
        let mut storm = found(&injected);
        storm.lines.retain(|line| line.event == "promote" || line.epoch != Some(4));
        assert_eq!(problems(&storm), "two at once, by the hooks");
        let mut storm = found(&injected);
        storm.served[3].to_ns -= 500 * MS;
        assert!(problems(&storm).starts_with("1505 ms without a boss where 1302 ms are promised"));
        // This machine stood still for half a second of it.
        let stall = Stretch { from_ns: 79_000 * MS, to_ns: 79_500 * MS };
        storm.account.stalls.push(stall);
        assert_eq!(problems(&storm), "");
        storm.failure = Some("no boss".to_owned());
        assert_eq!(problems(&storm), "no boss");
    }

    #[test]
    fn two_hosts_may_wait_for_a_promise_in_the_store() {
        let injected = Fault::ALL.repeat(2);
        let mut storm = found(&injected);
        storm.forecast.hosts = 2;
        storm.served[3].to_ns -= 13_000 * MS;
        assert_eq!(problems(&storm), "");
        storm.served[3].to_ns -= 500 * MS;
        assert!(problems(&storm).contains("where 14302 ms are promised"), "{}", problems(&storm));
    }

    #[test]
    fn a_short_storm_has_lower_requirements() {
        let once = once();
        let mut storm = found(&once);
        storm.forecast.minutes = 5;
        assert_eq!(problems(&storm), "");
        storm.injected = &once[1..];
        assert_eq!(problems(&storm), "power loss: 0 times, not 1");
        storm.forecast.minutes = 2;
        let most = once.len() * 3 / 4;
        storm.injected = &once[..most];
        assert_eq!(problems(&storm), "");
        storm.injected = &once[..most - 1];
        assert_eq!(problems(&storm), format!("{} different faults, not {most}", most - 1));
    }

    #[test]
    fn a_storm_with_longer_faults_has_twice_the_time_for_them() {
        let once = once();
        let mut storm = found(&once);
        storm.forecast.profile = Profile::Pair;
        assert_eq!(problems(&storm), "");
        storm.forecast.minutes = 20;
        assert!(problems(&storm).contains("power loss: 1 times, not 2"));
    }

    #[test]
    fn a_short_storm_with_two_hosts_needs_a_third_of_the_faults() {
        let once: Vec<_> = Fault::ALL.into_iter().filter(|fault| fault.fits(2)).collect();
        let wanted = once.len() * 3 / 4 / 3;
        let mut storm = found(&once[..wanted]);
        storm.forecast = Forecast { minutes: 2, hosts: 2, ..storm.forecast };
        assert_eq!(problems(&storm), "");
        storm.injected = &once[..wanted - 1];
        assert_eq!(problems(&storm), format!("{} different faults, not {wanted}", wanted - 1));
    }
}
