//! Runs a storm: random faults on a cluster in network namespaces. Prints the results, and exits
//! with 1 if two hosts acted at once or the storm missed its targets.

use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::{Context, bail};
use clap::Parser;
use network::obstacle;
use network::storm::{Forecast, Profile, Storm, keep};

/// Inflicts random faults on a cluster for some minutes.
#[derive(Parser)]
struct Arguments {
    /// Duration in minutes. A storm of ten minutes or more must reach 20 promotions and inflict
    /// each fault twice; a shorter one, a part of that. Less than five minutes are too short for
    /// pauses between the faults, and for some of them.
    #[arg(long, default_value_t = 10)]
    minutes: u64,
    /// The seed of the faults; random by default.
    #[arg(long)]
    seed: Option<u64>,
    /// Number of hosts: 3 or 5, or 2 with a record in a store as their third vote.
    #[arg(long, default_value_t = 5)]
    hosts: usize,
    /// The same as --hosts 2.
    #[arg(long, conflicts_with = "hosts")]
    pair: bool,
    /// The timing profile. With `pair`, faults last twice as long, and so all durations above double.
    #[arg(long, value_enum, default_value_t)]
    profile: Profile,
    /// Directory for all logs if the storm fails.
    #[arg(long, default_value = "storm-logs")]
    logs: PathBuf,
    /// Only print whether a storm can run here, and if not, why.
    #[arg(long)]
    possible: bool,
    /// Print nothing until the end.
    #[arg(long)]
    quiet: bool,
}

fn main() -> anyhow::Result<ExitCode> {
    let arguments = Arguments::parse();
    let hosts = if arguments.pair { 2 } else { arguments.hosts };
    if ![2, 3, 5].contains(&hosts) {
        bail!("a storm has 2, 3 or 5 hosts");
    }
    let profile = arguments.profile;
    if profile == Profile::Pair && hosts != 2 {
        bail!("the profile `pair` needs --pair");
    }
    match obstacle() {
        Some(why) if arguments.possible => {
            println!("{why}");
            return Ok(ExitCode::FAILURE);
        }
        Some(why) => bail!("there can be no storm here: {why}"),
        None if arguments.possible => return Ok(ExitCode::SUCCESS),
        None => {}
    }
    let seed = arguments.seed.unwrap_or_else(|| harness::boot_ns() % 1_000_000);
    let forecast = Forecast { minutes: arguments.minutes, seed, hosts, profile };
    let (report, storm) = Storm::run(forecast, !arguments.quiet);
    println!("\n{report}");
    if report.holds() {
        return Ok(ExitCode::SUCCESS);
    }
    keep(&storm, &arguments.logs)
        .with_context(|| format!("cannot write to {}", arguments.logs.display()))?;
    println!(
        "All logs are in {}, all.log has them in one line of time. Again:\n    \
         cargo run --release -p network --bin storm -- --minutes {} --seed {seed} --hosts {hosts} \
         --profile {}",
        arguments.logs.display(),
        arguments.minutes,
        profile.name()
    );
    Ok(ExitCode::FAILURE)
}
