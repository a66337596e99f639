//! Measures boss, keepalived and etcd side by side, on hosts in network namespaces. Writes all
//! figures to results.json and the tables to RESULTS.md and README.md.

use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use anyhow::bail;
use bench::contender::Contender;
use bench::field::Settings;
use bench::results::{Part, Results};
use bench::{
    client, crowd, duties, failover, http, idle, installed, instances, needs, observers, table,
    unwanted,
};
use clap::Parser;

/// Compares the cost of boss with that of keepalived and etcd. Needs root, a release build, and a
/// machine with nothing else to do.
#[derive(Parser)]
#[command(name = "bench")]
struct Arguments {
    /// Which parts to measure: failover, crowd, client, memory, cpu, traffic, disk, duties,
    /// http, instances, observers, rush, unwanted. The others keep their figures.
    #[arg(long, value_delimiter = ',', value_parser = PARTS, default_values = PARTS)]
    only: Vec<String>,
    /// Which contenders take part: boss, boss-fast, keepalived, etcd, and boss-installed, which needs
    /// the packages that tests/run builds.
    #[arg(long, value_delimiter = ',', value_parser = FAMILIES, default_values = USUAL_FAMILIES)]
    contenders: Vec<String>,
    /// How often each fault is inflicted.
    #[arg(long, default_value_t = 10)]
    runs: u32,
    /// How many minutes the clusters are idle before memory is measured again.
    #[arg(long, default_value_t = 10)]
    idle_minutes: u64,
    /// How many minutes the test with load and packet loss takes.
    #[arg(long, default_value_t = 10)]
    unwanted_minutes: u64,
    /// Packet loss during that test, in percent.
    #[arg(long, default_value_t = 5)]
    loss: u8,
    /// How many processors are kept busy during that test; by default all.
    #[arg(long)]
    busy: Option<usize>,
    /// Only check in a minute or two that everything works. The figures mean nothing, and are
    /// printed but not saved.
    #[arg(long)]
    quick: bool,
    /// Measure nothing; write the tables again from results.json.
    #[arg(long, conflicts_with = "quick")]
    tables: bool,
    /// Measure nothing; find the functions that bossd runs at rest, and write bossd/at-rest.txt.
    #[cfg(target_arch = "x86_64")]
    #[arg(long, conflicts_with_all = ["quick", "tables"])]
    at_rest: bool,
}

fn main() -> anyhow::Result<ExitCode> {
    let arguments = Arguments::parse();
    if arguments.tables {
        table::write_all(&Results::read(&results_file())?)?;
        return Ok(ExitCode::SUCCESS);
    }
    #[cfg(target_arch = "x86_64")]
    if arguments.at_rest {
        take_down_at_the_end();
        bench::at_rest::write_list()?;
        return Ok(ExitCode::SUCCESS);
    }
    let settings = settings(&arguments);
    let mut missing = needs::missing(&settings);
    if arguments.only.iter().any(|part| part == duties::PART) {
        missing.extend(needs::missing_to_boot(&settings));
    }
    if !missing.is_empty() {
        bail!("missing: {}", missing.join("; "));
    }
    if !bench::build_others() {
        bail!("cargo cannot build the programs of the bench: cargo build --release -p bench");
    }
    take_down_at_the_end();
    let results =
        if arguments.quick { Results::default() } else { Results::read(&results_file())? };
    measure(&arguments, &settings, results)?;
    Ok(ExitCode::SUCCESS)
}

fn settings(arguments: &Arguments) -> Settings {
    let minutes = |minutes: u64| Duration::from_secs(60 * minutes);
    let whole = Settings {
        families: arguments.contenders.clone(),
        runs: arguments.runs,
        idle: minutes(arguments.idle_minutes),
        window: minutes(1),
        failovers: 100,
        failovers_limit: minutes(4),
        unwanted: minutes(arguments.unwanted_minutes),
        loss: arguments.loss,
        busy: arguments.busy.unwrap_or_else(bench::processors),
        writes: (Duration::from_secs(20), 5),
    };
    if !arguments.quick {
        return whole;
    }
    let second = Duration::from_secs(1);
    Settings {
        runs: 1,
        idle: second,
        window: second,
        failovers: 2,
        failovers_limit: 10 * second,
        unwanted: second,
        writes: (second, 1),
        ..whole
    }
}

/// Runs the requested parts. Each is saved as soon as it is complete, and then judged.
fn measure(arguments: &Arguments, settings: &Settings, results: Results) -> anyhow::Result<()> {
    let asked = |part: &str| arguments.only.iter().any(|it| it == part);
    let begin = |part: &str| asked(part).then(|| Part::begin(&command()));
    let mut kept = Kept { results, in_files: !arguments.quick };
    if [idle::MEMORY, idle::CPU, idle::TRAFFIC, idle::DISK].into_iter().any(asked) {
        let mut parts = idle::Parts {
            memory: begin(idle::MEMORY),
            cpu: begin(idle::CPU),
            traffic: begin(idle::TRAFFIC),
            disk: begin(idle::DISK),
        };
        judge(idle::run(settings, &mut parts, |name, part| kept.keep(name, part.clone()))?);
    }
    if let Some(mut part) = begin(failover::PART) {
        judge(failover::run(settings, &mut part, |part| kept.keep(failover::PART, part.clone()))?);
    }
    if let Some(mut part) = begin(crowd::PART) {
        let all = crowd::run(settings, &mut part);
        kept.keep(crowd::PART, part)?;
        judge(all);
    }
    if let Some(mut part) = begin(client::PART) {
        judge(client::run(settings, &mut part, |part| kept.keep(client::PART, part.clone()))?);
    }
    if let Some(mut part) = begin(duties::PART) {
        judge(duties::run(settings, &mut part, |part| kept.keep(duties::PART, part.clone()))?);
    }
    if let Some(mut part) = begin(http::PART) {
        let all = http::run(settings, &mut part);
        kept.keep(http::PART, part)?;
        judge(all);
    }
    if let Some(mut part) = begin(instances::PART) {
        let all = instances::run(settings, &mut part);
        kept.keep(instances::PART, part)?;
        judge(all);
    }
    if let Some(mut part) = begin(observers::PART) {
        observers::run(settings, &mut part)?;
        kept.keep(observers::PART, part)?;
    }
    if let Some(mut part) = begin(observers::rush::PART) {
        observers::rush::run(settings, &mut part)?;
        kept.keep(observers::rush::PART, part)?;
    }
    if let Some(mut part) = begin(unwanted::PART) {
        let all = unwanted::run(settings, &mut part);
        kept.keep(unwanted::PART, part)?;
        judge(all);
    }
    println!("{}", table::render(&kept.results));
    Ok(())
}

/// No measurement may show two hosts acting at once.
fn judge(all: Vec<Box<dyn Contender>>) {
    for mut contender in all {
        contender.judge();
    }
}

/// The results so far.
struct Kept {
    results: Results,
    in_files: bool,
}

impl Kept {
    fn keep(&mut self, name: &str, part: Part) -> anyhow::Result<()> {
        self.results.set(name, part);
        if !self.in_files {
            return Ok(());
        }
        self.results.write(&results_file())?;
        table::write_all(&self.results)
    }
}

/// Removes the network namespaces after a panic or a signal, as processes would keep running in
/// them. The next run removes what is left: directories, and the mounts and control groups of booted hosts.
fn take_down_at_the_end() {
    let tell = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |info| {
        tell(info);
        network::remove_own();
    }));
    std::thread::spawn(|| {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        let interrupted = runtime.and_then(|it| it.block_on(tokio::signal::ctrl_c()));
        if interrupted.is_ok() {
            network::remove_own();
            std::process::exit(130);
        }
    });
}

/// Returns the command line, for the results.
fn command() -> String {
    let words: Vec<String> = std::env::args().skip(1).collect();
    let words = if words.is_empty() { String::new() } else { format!(" -- {}", words.join(" ")) };
    // Another program than that of this build, such as that of the package.
    let given = std::env::var("BOSSD").ok().filter(|given| !given.is_empty());
    let given = given.map_or_else(String::new, |given| format!("BOSSD={given} "));
    format!("{given}cargo run --release -p bench{words}")
}

fn results_file() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("results.json")
}

const PARTS: [&str; 13] = [
    "failover",
    "crowd",
    "client",
    "memory",
    "cpu",
    "traffic",
    "disk",
    "duties",
    "http",
    "instances",
    "observers",
    "rush",
    "unwanted",
];
const USUAL_FAMILIES: [&str; 4] = ["boss", "boss-fast", "keepalived", "etcd"];
const FAMILIES: [&str; 5] = ["boss", "boss-fast", installed::FAMILY, "keepalived", "etcd"];
