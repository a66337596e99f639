//! Writes the tables: all figures to RESULTS.md, and a short table to README.md, each between two
//! marks. Every figure is the median of its runs, with the minimum and the maximum.

use std::fmt::Write as _;
use std::fs;
use std::path::Path;

use anyhow::{Context, bail};

use crate::contender::{Fault, ONE};
use crate::failover::BOUND;
use crate::results::{Part, Results};
use crate::wanted::{self, Verdict};
use crate::{client, duties, failover, http, idle, instances, observers, unwanted};

pub fn write_all(results: &Results) -> anyhow::Result<()> {
    let own = Path::new(env!("CARGO_MANIFEST_DIR"));
    put(&own.join("RESULTS.md"), "<!-- bench -->", "<!-- end of bench -->", &render(results))?;
    let Some(short) = short(results) else { return Ok(()) };
    put(&own.join("../../README.md"), "<!-- figures -->", "<!-- end of figures -->", &short)
}

/// Renders one part.
type Section = fn(&Part) -> String;

/// Replaces the text between two marks of a file.
fn put(path: &Path, from: &str, to: &str, text: &str) -> anyhow::Result<()> {
    let whole = fs::read_to_string(path).with_context(|| path.display().to_string())?;
    let marked = whole.split_once(from).and_then(|(head, rest)| {
        let (_, tail) = rest.split_once(to)?;
        Some(format!("{head}{from}\n{text}{to}{tail}"))
    });
    let Some(marked) = marked else { bail!("{} has no {from} and {to}", path.display()) };
    fs::write(path, marked).with_context(|| path.display().to_string())
}

/// Renders the section in RESULTS.md.
pub fn render(results: &Results) -> String {
    let mut text = String::new();
    let verdicts = wanted::judge(results);
    if !verdicts.is_empty() {
        text.push_str("## Targets\n\n");
        line(&mut text, ["target", "limit", "measured", "met"].map(str::to_owned).as_slice());
        rule(&mut text, 4);
        for Verdict { what, wanted, measured, holds } in verdicts {
            let word = if holds { "yes" } else { "**no**" };
            line(&mut text, &[what, wanted, measured, word.to_owned()]);
        }
        text.push('\n');
    }
    let sections: [(&str, Section); 11] = [
        (failover::PART, of_failover),
        (client::PART, of_client),
        (idle::MEMORY, of_memory),
        (idle::CPU, of_cpu),
        (idle::TRAFFIC, of_traffic),
        (idle::DISK, of_disk),
        (duties::PART, of_duties),
        (http::PART, of_http),
        (instances::PART, of_instances),
        (observers::PART, of_observers),
        (unwanted::PART, of_unwanted),
    ];
    for (name, section) in sections {
        if let Some(part) = results.part(name) {
            text.push_str(&section(part));
            let Part { recorded, commit, machine, command, .. } = part;
            let _ = writeln!(text, "\n{recorded}, commit {commit}, {machine}: `{command}`\n");
        }
    }
    let mut known: Vec<&(String, String)> = Vec::new();
    for entry in sections.iter().filter_map(|(name, _)| results.part(name)).flat_map(contenders) {
        if !known.iter().any(|(name, _)| *name == entry.0) {
            known.push(entry);
        }
    }
    if !known.is_empty() {
        text.push_str("## Contenders\n\n");
        for (name, configured) in known {
            let _ = writeln!(text, "- **{name}**: {configured}.");
        }
    }
    text
}

fn contenders(part: &Part) -> impl Iterator<Item = &(String, String)> {
    part.contenders.iter()
}

fn of_failover(part: &Part) -> String {
    let mut text = "## Failover time\n\nMilliseconds from a fault to the start of the next master's action: \
                    median (minimum to maximum). The action is a program that records the time. It \
                    runs as a hook, as `notify_master`, or as the command of `etcdctl lock`. `two at \
                    once` is how often two actions overlapped, where this is known.\n\n"
        .to_owned();
    let mut columns: Vec<_> = Fault::MEASURED.map(Fault::name).to_vec();
    columns.insert(1, BOUND);
    columns.insert(2, "host lost, a leader only");
    columns.push(DOUBLES);
    table(&mut text, part, &columns, |part, name, what| match what {
        DOUBLES => spread(part, name, what, count),
        _ => spread(part, name, what, milliseconds),
    });
    if let Some(disk) = part.median("disk", "durable write") {
        let _ = writeln!(
            text,
            "\nA durable write (write, fsync, rename, fsync of the directory) took {disk:.2} ms on the disk \
             that holds the state of all contenders. `bound, worst` is the maximum that `bossd --check` \
             computes."
        );
    }
    text
}

fn of_client(part: &Part) -> String {
    let mut text = "## Wait of a client\n\nA client requests a page at the virtual address every 10 ms, and \
                    sends a ping as often. It keeps its connection, and opens another one if an answer \
                    is late. The figure is the longest time from a request or a ping to the first \
                    answer to it or a later one, in milliseconds: median (minimum to maximum). The \
                    web site runs on all hosts. \
                    `bossctl switchover` is the planned move; keepalived has no such command.\n\n"
        .to_owned();
    table(&mut text, part, &client::columns(), |part, name, what| {
        spread(part, name, what, milliseconds)
    });
    text
}

fn of_duties(part: &Part) -> String {
    let mut text =
        "## Cost of addresses and checks\n\nMegabytes (PSS), percent of one processor, and wake-ups of \
         threads per second, with four virtual addresses and four checks and without them, over one \
         minute. `main process` and `worker` are those of the boss; only bossd with checks or tasks has \
         a worker.\n\n"
            .to_owned();
    let all = ["boss", "follower", "main process", "worker"].into_iter();
    let columns = all.flat_map(|it| [duties::memory(it), duties::cpu(it), duties::wake_ups(it)]);
    let columns: Vec<_> = columns.collect();
    let columns: Vec<_> = columns.iter().map(String::as_str).collect();
    table(&mut text, part, &columns, |part, name, what| spread(part, name, what, two_places));
    text
}

fn of_http(part: &Part) -> String {
    let mut text =
        "## Cost of the HTTP server\n\nMegabytes (PSS) of the process that talks to the network, and \
         percent of one processor for the HTTP thread, over one minute each: first no requests arrive; then a \
         load balancer asks four times a second and Prometheus every five seconds, and a page is open.\n\n"
            .to_owned();
    let columns = [false, true].map(|asked| [http::memory(asked), http::cpu(asked)]).concat();
    table(&mut text, part, &columns, |part, name, what| spread(part, name, what, three_places));
    text
}

fn of_instances(part: &Part) -> String {
    let mut text =
        "## Cost of several clusters on the same servers\n\nMegabytes (PSS) of a host with one and \
         with four clusters, and what they consist of: pages of the program that are changed when it \
         is loaded, libraries, the heap of the main thread, and stacks with the heaps of the other \
         threads. Percent of one processor, the sum of all clusters, over one minute: the hosts that \
         act, and as many that follow. The longest time between two turns of an election loop is in \
         milliseconds.\n\n"
            .to_owned();
    let memory = instances::MEMORY.map(duties::memory);
    let cpu = ["boss", "follower"].map(duties::cpu);
    let columns = memory.iter().chain(&cpu).map(String::as_str).chain([instances::GAP]);
    let columns: Vec<_> = columns.collect();
    table(&mut text, part, &columns, |part, name, what| spread(part, name, what, two_places));
    text
}

fn of_observers(part: &Part) -> String {
    let mut text =
        "## A thousand observers\n\nServers that follow the cluster without being members, each attached \
         to two of three voters. Memory (PSS) for each connection at a voter; percent of one processor \
         for the thread of a voter that serves them, while nothing happens. Milliseconds until all are \
         attached at the start, until all have moved when a voter dies that is not the boss, and from \
         the end of the next boss's action until all know it when the boss dies. The longest time \
         between two turns of an election loop covers all of this, and the start of each voter.\n\n"
            .to_owned();
    table(&mut text, part, &observers::COLUMNS, |part, name, what| match what {
        observers::FAILOVERS => spread(part, name, what, count),
        _ => spread(part, name, what, two_places),
    });
    text
}

fn of_memory(part: &Part) -> String {
    let minutes = part.median("run", "minutes").unwrap_or(f64::NAN);
    let mut text = format!(
        "## Memory\n\nMegabytes of all processes of the daemon on one host. Shared pages count in proportion \
         (PSS), and each host runs its own copy of the binary. Median of the three hosts (minimum to \
         maximum): at the start, after {minutes} minutes, and after the given number of failovers. At the \
         start and at the end, each bossd has just been asked for its status. Every second failover of \
         boss is caused by a network failure. For etcd, only the server counts. System \
         libraries are shared by all hosts of the machine, which favours keepalived: it uses the most of \
         them.\n\n"
    );
    let columns = ["start", "idle", "changes", "changes done"];
    table(&mut text, part, &columns, |part, name, what| match what {
        "changes" => spread(part, name, what, count),
        _ => spread(part, name, what, two_places),
    });
    text.push_str(
        "\nTime between two turns of the election loop, before the failovers, in milliseconds:\n\n",
    );
    text.push_str(&loop_gaps(part));
    text
}

fn of_cpu(part: &Part) -> String {
    let mut text =
        "## CPU\n\nPercent of one processor, all threads, and how often a thread woke up per \
         second, over one minute in which all contenders run side by side.\n\n"
            .to_owned();
    let [boss, follower] = ["boss", "follower"].map(duties::wake_ups);
    let columns = ["boss", "follower", &boss, &follower, CHANGES];
    table(&mut text, part, &columns, |part, name, what| {
        spread(part, name, what, if columns[..2].contains(&what) { two_places } else { count })
    });
    text
}

fn of_traffic(part: &Part) -> String {
    let mut text =
        "## Traffic\n\nPer second, both directions together, with Ethernet headers.\n\n".to_owned();
    let columns = ["boss, packets", "boss, bytes", "follower, packets", "follower, bytes", CHANGES];
    table(&mut text, part, &columns, |part, name, what| spread(part, name, what, count));
    text
}

fn of_disk(part: &Part) -> String {
    let seconds = part.median("run", "seconds").unwrap_or(f64::NAN);
    let mut text = format!(
        "## Disk writes\n\n`idle`: bytes per second that the kernel wrote for the daemon during the CPU \
         measurement, and fsync calls in {seconds} s, counted by strace. `planned` and `vote`: fsync \
         calls of each host during a planned move, and during an election after the master's network \
         failed. The hosts are the previous master, the next master and the third host.\n\n"
    );
    let idle = ["idle, boss, bytes", "idle, boss, fsyncs", "idle, follower, bytes"];
    let rest = ["idle, follower, fsyncs", "planned, the one before", "planned, the next"];
    let vote = ["planned, the third", "vote, the one before", "vote, the next", "vote, the third"];
    let columns: Vec<_> = idle.into_iter().chain(rest).chain(vote).collect();
    table(&mut text, part, &columns, |part, name, what| spread(part, name, what, count));
    text
}

fn of_unwanted(part: &Part) -> String {
    let figure = |what: &str| part.median("run", what).unwrap_or(f64::NAN);
    let mut text = format!(
        "## Unwanted failovers\n\nFailovers in {} minutes, with {} processors kept busy by as many threads \
         and {} % packet loss between all hosts.\n\n",
        figure("minutes"),
        figure("busy processors"),
        figure("loss"),
    );
    table(&mut text, part, &["failovers"], |part, name, what| spread(part, name, what, count));
    text.push_str("\nTime between two turns of the election loop meanwhile, in milliseconds:\n\n");
    text.push_str(&loop_gaps(part));
    text
}

fn loop_gaps(part: &Part) -> String {
    let mut text = String::new();
    let columns = [
        "loop gap p99.9, boss",
        "loop gap, longest, boss",
        "loop gap p99.9, follower",
        "loop gap, longest, follower",
        FAILED,
    ];
    table(&mut text, part, &columns, |part, name, what| match what {
        FAILED => spread(part, name, what, count),
        _ => spread(part, name, what, two_places),
    });
    text
}

/// Writes a row for each contender and a column for each figure, leaving out empty ones.
fn table(
    text: &mut String,
    part: &Part,
    columns: &[&str],
    cell: impl Fn(&Part, &str, &str) -> Option<String>,
) {
    let names: Vec<&str> = contenders(part).map(|(name, _)| name.as_str()).collect();
    let cell = |name: &str, what: &str| cell(part, name, what);
    let shown: Vec<&str> = columns
        .iter()
        .copied()
        .filter(|what| names.iter().any(|name| cell(name, what).is_some()))
        .collect();
    let mut head = vec![String::new()];
    head.extend(shown.iter().map(|what| (*what).to_owned()));
    line(text, &head);
    rule(text, head.len());
    for name in names {
        let cells: Vec<_> = shown.iter().map(|what| cell(name, what)).collect();
        if cells.iter().any(Option::is_some) {
            let mut words = vec![format!("**{name}**")];
            words.extend(cells.into_iter().map(Option::unwrap_or_default));
            line(text, &words);
        }
    }
}

fn line(text: &mut String, words: &[String]) {
    let _ = writeln!(text, "| {} |", words.join(" | "));
}

fn rule(text: &mut String, columns: usize) {
    let _ = writeln!(text, "|{}", "---|".repeat(columns));
}

/// Formats median, minimum and maximum, or only the median if all are the same.
fn spread(part: &Part, name: &str, what: &str, print: fn(f64) -> String) -> Option<String> {
    let figures = part.figures(name, what)?;
    let [median, least, most] = [figures.median(), figures.least(), figures.most()].map(print);
    let same = median == least && median == most;
    Some(if same { median } else { format!("{median} ({least} to {most})") })
}

fn milliseconds(ms: f64) -> String {
    if ms < 100.0 { format!("{ms:.1}") } else { format!("{ms:.0}") }
}

fn two_places(figure: f64) -> String {
    format!("{figure:.2}")
}

fn three_places(figure: f64) -> String {
    format!("{figure:.3}")
}

fn count(figure: f64) -> String {
    format!("{figure:.0}")
}

/// Demotes that took longer than the fence window.
const FAILED: &str = "demotes that failed";
const DOUBLES: &str = "two at once";
/// Shown only if there were any.
const CHANGES: &str = "changes meanwhile";

/// Renders the table in README.md: medians, one row for each contender. Returns `None` if failover
/// was never measured.
fn short(results: &Results) -> Option<String> {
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
