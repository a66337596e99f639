//! Compares the recorded figures with the targets for boss. Pure. Figures that were not measured
//! are left out.

use crate::contender::{FOUR, Fault, ONE};
use crate::installed::Installed;
use crate::results::{Part, Results};
use crate::{client, duties, failover, http, idle, observers, unwanted};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Verdict {
    pub what: String,
    pub wanted: String,
    pub measured: String,
    pub holds: bool,
}

/// Judges all figures that have a target.
pub fn judge(results: &Results) -> Vec<Verdict> {
    let mut verdicts = Vec::new();
    if let Some(part) = results.part(failover::PART) {
        verdicts.extend(RATIOS.iter().filter_map(|ratio| ratio.judge(part)));
    }
    let mut limit = |part: &str,
                     contender: &str,
                     what: &str,
                     below: f64,
                     title: &str,
                     unit: &str| {
        let figures = results.part(part).and_then(|part| part.figures(contender, what));
        verdicts.extend(figures.map(|figures| {
            let most = figures.most();
            let holds = if below > 0.0 { most < below } else { most <= 0.0 };
            let wanted = if below > 0.0 { format!("under {below}{unit}") } else { "0".to_owned() };
            Verdict { what: title.to_owned(), wanted, measured: format!("{most:.2}{unit}"), holds }
        }));
    };
    for cause in PLANNED {
        let title = format!("boss lan: longest wait of a client, {cause}");
        limit(client::PART, &format!("{LAN}{ONE}"), cause, 50.0, &title, " ms");
    }
    for boss in [LAN, SHORTER, FAST] {
        let title = format!("{boss}: largest memory after many failovers");
        limit(idle::MEMORY, boss, "changes done", 8.0, &title, " MB");
    }
    limit(idle::CPU, LAN, "boss", 1.2, "boss lan: CPU of the boss", " %");
    limit(idle::CPU, LAN, "follower", 0.6, "boss lan: CPU of a follower", " %");
    for role in ["boss", "follower"] {
        for (unit, what) in [("fsyncs", "fsyncs"), (" bytes per second", "bytes")] {
            let title = format!("boss lan: disk writes when idle, {role}, {}", unit.trim());
            limit(idle::DISK, LAN, &format!("idle, {role}, {what}"), 0.0, &title, "");
        }
    }
    for boss in [LAN, SHORTER, FAST] {
        let title = format!("{boss}: unwanted failovers");
        limit(unwanted::PART, boss, "failovers", 0.0, &title, "");
    }
    for (what, below) in observers::LIMITS {
        limit(
            observers::PART,
            observers::NAME,
            what,
            below,
            &format!("1000 observers: {what}"),
            "",
        );
    }
    let four = format!("{LAN}{FOUR}");
    let worker = "boss lan, 4 addresses, 4 checks: memory of the worker";
    limit(duties::PART, &four, &duties::memory("worker"), 3.0, worker, " MB");
    let [realtime, pair] = [LAN, "boss pair"].map(|name| format!("{name}, realtime{FOUR}"));
    for name in [four, realtime, pair, Installed::name()] {
        for role in ["boss", "follower"] {
            let title = format!("{name}: memory of a {role}");
            limit(duties::PART, &name, &duties::memory(role), 6.0, &title, " MB");
            let title = format!("{title} after failovers");
            limit(duties::PART, &name, &duties::memory_later(role), 6.0, &title, " MB");
        }
        let title = format!("{name}: CPU of a follower");
        limit(duties::PART, &name, &duties::cpu("follower"), 0.4, &title, " %");
    }
    verdicts.extend(results.part(duties::PART).into_iter().flat_map(heartbeats));
    verdicts.extend(results.part(client::PART).into_iter().flat_map(medians));
    verdicts.extend(lost_host(results));
    verdicts.extend(results.part(duties::PART).into_iter().flat_map(growths));
    verdicts.extend(results.part(http::PART).into_iter().flat_map(http_costs));
    verdicts
}

/// Judges the system calls for a heartbeat at each end.
fn heartbeats(part: &Part) -> Vec<Verdict> {
    const MOST: f64 = 2.0;
    let judge = |name: &str, role: &str| {
        let calls = part.median(name, &duties::calls(role))?;
        Some(Verdict {
            what: format!("{name}: system calls of a {role} for a heartbeat"),
            wanted: format!("at most {MOST}"),
            measured: format!("{calls:.2}"),
            holds: calls <= MOST,
        })
    };
    let names = part.contenders.iter().map(|(name, _)| name);
    names.flat_map(|name| ["boss", "follower"].map(|role| judge(name, role))).flatten().collect()
}

/// Judges the median wait of a client when the boss hands over.
fn medians(part: &Part) -> Vec<Verdict> {
    let judge = |cause: &&str| {
        let median = part.median(&format!("{LAN}{ONE}"), cause)?;
        let what = format!("boss lan: median wait of a client, {cause}");
        Some(below(what, median, 30.0, " ms"))
    };
    PLANNED.iter().filter_map(judge).collect()
}

/// Judges the longest wait of a client when the boss's host is lost, by the bound of `bossd --check`.
fn lost_host(results: &Results) -> Option<Verdict> {
    let cause = Fault::HostLost.name();
    let bound = results.part(failover::PART)?.median(LAN, failover::BOUND)?;
    let waits = results.part(client::PART)?.figures(&format!("{LAN}{ONE}"), cause)?;
    Some(below(format!("boss lan: longest wait of a client, {cause}"), waits.most(), bound, " ms"))
}

/// Judges what four addresses and four checks add.
fn growths(part: &Part) -> Vec<Verdict> {
    let figures = [
        ("memory of the main process", duties::memory("main process"), 0.5, " MB"),
        ("processor time of the boss", duties::cpu("boss"), 0.1, " %"),
        ("processor time of a follower", duties::cpu("follower"), 0.1, " %"),
    ];
    let judge = |(title, what, limit, unit): (&str, String, f64, &str)| {
        let with = part.median(&format!("{LAN}{FOUR}"), &what)?;
        let added = with - part.median(LAN, &what)?;
        Some(below(format!("4 addresses and 4 checks: added {title}"), added, limit, unit))
    };
    figures.into_iter().filter_map(judge).collect()
}

/// Judges what the HTTP server adds, and what its thread does while no client asks.
fn http_costs(part: &Part) -> Vec<Verdict> {
    let with = format!("{LAN}, HTTP");
    let memory = |name: &str| part.median(name, http::memory(true));
    let added = memory(&with).zip(memory(LAN)).map(|(with, without)| with - without);
    let idle = part.median(&with, http::cpu(false));
    let memory = added.map(|mb| below("HTTP server: added memory".to_owned(), mb, 1.0, " MB"));
    let what = "HTTP server: processor time without requests".to_owned();
    memory.into_iter().chain(idle.map(|percent| below(what, percent, 0.01, " %"))).collect()
}

fn below(what: String, measured: f64, limit: f64, unit: &str) -> Verdict {
    let (wanted, text) = (format!("under {limit}{unit}"), format!("{measured:.2}{unit}"));
    Verdict { what, wanted, measured: text, holds: measured < limit }
}

/// The median of boss, relative to that of another contender.
struct Ratio {
    fault: Fault,
    ours: &'static str,
    theirs: &'static str,
    below: f64,
}

impl Ratio {
    fn judge(&self, part: &Part) -> Option<Verdict> {
        let fault = self.fault.name();
        let (ours, theirs) = (part.median(self.ours, fault)?, part.median(self.theirs, fault)?);
        let ratio = ours / theirs;
        Some(Verdict {
            what: format!("{fault}: {} relative to {}", self.ours, self.theirs),
            wanted: format!("under {}", self.below),
            measured: format!("{ratio:.3} ({ours:.1} of {theirs:.1} ms)"),
            holds: ratio < self.below,
        })
    }
}

const LAN: &str = "boss lan";
const SHORTER: &str = "boss lan, D = 200 ms";
const FAST: &str = "boss fast";
const SLOW_PEER: &str = "keepalived 1 s";
const QUICK_PEER: &str = "keepalived 0.1 s";

/// Why a boss hands over that can still act.
const PLANNED: [&str; 3] = [client::PLANNED, "check fails", "stopped in order"];

const RATIOS: [Ratio; 5] = [
    Ratio { fault: Fault::HostLost, ours: LAN, theirs: SLOW_PEER, below: 0.5 },
    Ratio { fault: Fault::HostLost, ours: FAST, theirs: QUICK_PEER, below: 1.0 },
    Ratio { fault: Fault::Stopped, ours: LAN, theirs: SLOW_PEER, below: 0.1 },
    // `AllKilled` is not among these: no process is left to demote, so boss waits as for a lost
    // host.
    Ratio { fault: Fault::NetworkKilled, ours: LAN, theirs: SLOW_PEER, below: 0.1 },
    Ratio { fault: Fault::MainKilled, ours: LAN, theirs: SLOW_PEER, below: 0.1 },
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_ratio_holds_only_below_its_limit() {
        let mut part = Part::default();
        part.add(LAN, Fault::HostLost.name(), 1_000.0);
        part.add(SLOW_PEER, Fault::HostLost.name(), 2_000.0);
        let at_the_limit = RATIOS[0].judge(&part).expect("both were measured");
        assert!(!at_the_limit.holds && at_the_limit.measured.starts_with("0.500"));
        part.add(SLOW_PEER, Fault::HostLost.name(), 2_001.0);
        part.add(SLOW_PEER, Fault::HostLost.name(), 2_001.0);
        assert!(RATIOS[0].judge(&part).expect("both were measured").holds);
        assert_eq!(RATIOS[1].judge(&part), None, "it was not measured");
    }

    #[test]
    fn the_loss_of_a_host_must_cost_a_client_less_than_the_bound_each_time() {
        let (mut failovers, mut waits) = (Part::default(), Part::default());
        failovers.add(LAN, failover::BOUND, 1_302.0);
        let mut results = Results::default();
        results.set(failover::PART, failovers);
        assert_eq!(lost_host(&results), None, "it was not measured");
        for (ms, holds) in [(1_200.0, true), (1_400.0, false), (1_200.0, false)] {
            waits.add(&format!("{LAN}{ONE}"), Fault::HostLost.name(), ms);
            results.set(client::PART, waits.clone());
            assert_eq!(lost_host(&results).map(|verdict| verdict.holds), Some(holds));
        }
    }

    #[test]
    fn what_addresses_and_checks_add_is_the_difference_in_the_same_run() {
        let mut part = Part::default();
        let what = duties::memory("main process");
        part.add(LAN, &what, 3.0);
        assert!(growths(&part).is_empty(), "it was not measured");
        part.add(&format!("{LAN}{FOUR}"), &what, 3.25);
        let growths = growths(&part);
        assert_eq!((growths.len(), growths[0].measured.as_str()), (1, "0.25 MB"));
        assert!(growths[0].holds);
    }

    #[test]
    fn a_heartbeat_may_take_two_calls_at_each_end() {
        let mut part = Part::default();
        part.enter(LAN.to_owned(), String::new());
        assert!(heartbeats(&part).is_empty(), "it was not measured");
        part.add(LAN, &duties::calls("boss"), 2.1);
        part.add(LAN, &duties::calls("follower"), 2.0);
        let holds: Vec<_> = heartbeats(&part).into_iter().map(|verdict| verdict.holds).collect();
        assert_eq!(holds, [false, true]);
    }

    #[test]
    fn the_http_server_may_add_a_megabyte_and_no_work_without_requests() {
        let mut part = Part::default();
        assert!(http_costs(&part).is_empty(), "it was not measured");
        part.add(LAN, http::memory(true), 4.0);
        part.add("boss lan, HTTP", http::memory(true), 5.5);
        part.add("boss lan, HTTP", http::cpu(false), 0.0);
        let holds: Vec<_> = http_costs(&part).into_iter().map(|verdict| verdict.holds).collect();
        assert_eq!(holds, [false, true]);
    }

    #[test]
    fn a_limit_of_zero_is_exceeded_by_every_other_value() {
        let mut results = Results::default();
        let mut part = Part::default();
        part.add(LAN, "failovers", 0.0);
        part.add(FAST, "failovers", 1.0);
        results.set(unwanted::PART, part);
        let holds: Vec<_> = judge(&results).into_iter().map(|verdict| verdict.holds).collect();
        assert_eq!(holds, [true, false]);
    }
}
