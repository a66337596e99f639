//! The short table in README.md.

use std::fmt::Write as _;

use super::markdown::{contenders, count, line, milliseconds, rule};
use crate::contender::{Fault, ONE};
use crate::failover::BOUND;
use crate::results::{Part, Results};
use crate::{client, failover, idle, unwanted};

/// Renders the table in README.md: medians, one row for each contender. Returns `None` if failover
/// was never measured.
pub(super) fn short(results: &Results) -> Option<String> {
    let failover = results.part(failover::PART)?;
    let ms = |name: &str, what: &str| {
        failover.median(name, what).map(|ms| format!("{} ms", milliseconds(ms)))
    };
    let memory = |name: &str| {
        let figures = results.part(idle::MEMORY)?.figures(name, "changes done")?;
        Some(format!("{:.1} MB", figures.most()))
    };
    let cpu = |name: &str| {
        let part = results.part(idle::CPU)?;
        let (boss, follower) = (part.median(name, "boss")?, part.median(name, "follower")?);
        Some(format!("{boss:.2} %, {follower:.2} %"))
    };
    let wait = |name: &str, fault: Fault| {
        let part = results.part(client::PART)?;
        part.median(&format!("{name}{ONE}"), fault.name())
            .map(|ms| format!("{} ms", milliseconds(ms)))
    };
    let unwanted = |name: &str| results.part(unwanted::PART)?.median(name, "failovers").map(count);
    let mut text = String::new();
    let head = [
        "",
        "server lost",
        "maximum by `--check`",
        "network process killed",
        "main process killed",
        "planned stop",
        "client waits: planned stop",
        "client waits: check fails",
        "client waits: server lost",
        "memory",
        "CPU: master, follower",
        "unwanted failovers",
    ];
    line(&mut text, &head.map(str::to_owned));
    rule(&mut text, head.len());
    for (name, _) in contenders(failover) {
        let cells = [
            ms(name, Fault::HostLost.name()),
            ms(name, BOUND),
            ms(name, Fault::NetworkKilled.name()),
            ms(name, Fault::MainKilled.name()),
            ms(name, Fault::Stopped.name()),
            wait(name, Fault::Stopped),
            wait(name, Fault::Ill),
            wait(name, Fault::HostLost),
            memory(name),
            cpu(name),
            unwanted(name),
        ];
        let mut words = vec![name.clone()];
        words.extend(cells.into_iter().map(|cell| cell.unwrap_or_else(|| "-".to_owned())));
        line(&mut text, &words);
    }
    let runs = |part: &Part| {
        let row = part.rows.iter().find(|row| row.what == Fault::HostLost.name());
        row.map_or(0, |row| row.values.len())
    };
    let _ = writeln!(
        text,
        "\nTimes run from the fault to the start of the next master's action: medians of {} runs, each host in its\n\
         own network namespace ({}). A client of the virtual address waits\n\
         from its first lost request or ping to the next answer: medians of {} runs.\n\
         Memory: the largest of the three hosts after many failovers.\n\
         CPU: when idle ({}).\n\
         Unwanted failovers: in {} minutes with all processors busy and {} % packet loss.\n\
         [tests/bench/RESULTS.md](tests/bench/RESULTS.md) has the method, the configurations and the spread; `cargo\n\
         run --release -p bench` measures your machine.",
        runs(failover),
        failover.machine,
        results.part(client::PART).map_or(0, runs),
        results.part(idle::CPU).map_or("not measured", |part| &part.machine),
        figure(results.part(unwanted::PART), "minutes"),
        figure(results.part(unwanted::PART), "loss"),
    );
    Some(text)
}

/// Formats a setting of the run.
fn figure(part: Option<&Part>, what: &str) -> String {
    part.and_then(|part| part.median("run", what)).map_or_else(|| "no".to_owned(), count)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_readme_has_the_waits_of_a_client_in_the_row_of_each_contender() {
        let (mut failovers, mut waits) = (Part::default(), Part::default());
        for name in ["boss lan", "keepalived 1 s"] {
            failovers.enter(name.to_owned(), String::new());
            for (fault, ms) in [(Fault::Stopped, 1.0), (Fault::Ill, 2.0), (Fault::HostLost, 3.0)] {
                waits.add(&format!("{name}{ONE}"), fault.name(), ms);
            }
        }
        let mut results = Results::default();
        results.set(failover::PART, failovers);
        results.set(client::PART, waits);
        let text = short(&results).expect("there is a part for failovers");
        for name in ["boss lan", "keepalived 1 s"] {
            let row = format!("| {name} | - | - | - | - | - | 1.0 ms | 2.0 ms | 3.0 ms | - |");
            assert!(text.contains(&row), "{text}");
        }
    }
}
