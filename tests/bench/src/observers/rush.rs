//! Measures how long the voters need for nearly as many observers as they accept, if all come at once. That
//! happens after an outage of the network. The voters cannot answer all of them in time, so this shows
//! whether they waste their handshakes on observers that have given up.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::ensure;
use harness::boot_ns;

use super::{Crowd, FAILOVERS, GAP, Observers, lock, voters};
use crate::field::{Settings, pass};
use crate::milliseconds;
use crate::results::Part;

pub const PART: &str = "rush";
const NAME: &str = "boss lan, 4000 observers";
const ONE: &str = "each has a voter, s";
const TWO: &str = "each has two, s";
/// The figures, in the order of the table.
pub const COLUMNS: [&str; 4] = [ONE, TWO, GAP, FAILOVERS];

const COUNT: u32 = 4_000;
const LIMIT_S: f64 = 180.0;
const BETWEEN_LOOKS: Duration = Duration::from_millis(100);

pub fn run(settings: &Settings, part: &mut Part) -> anyhow::Result<()> {
    if !settings.has("boss") {
        return Ok(());
    }
    let (mut bed, boss) = voters(NAME, part)?;
    let observers = Observers::prepare(&bed, COUNT)?;
    let from_ns = boot_ns();
    let crowd = observers.start()?;
    let seconds = || milliseconds(from_ns, boot_ns()) / 1_000.0;
    for (what, wanted) in [(ONE, 1), (TWO, 2)] {
        while let missing @ 1.. = with_fewer(&crowd, wanted) {
            ensure!(
                seconds() < LIMIT_S,
                "{missing} observers have fewer than {wanted} voters after {LIMIT_S} s"
            );
            pass(BETWEEN_LOOKS);
        }
        println!("{what}: {:.1}", seconds());
        part.add(NAME, what, seconds());
    }
    let still = bed.boss();
    part.add(NAME, FAILOVERS, if still == boss { 0.0 } else { 1.0 });
    for status in bed.statuses().into_iter().flatten() {
        part.add(NAME, GAP, status.max_loop_gap_us as f64 / 1_000.0);
    }
    bed.judge(Some(&still));
    Ok(())
}

/// Returns how many observers have fewer than this number of voters.
fn with_fewer(crowd: &Crowd, wanted: usize) -> usize {
    let links = lock(&crowd.links);
    let has = |number| links.values().filter(|at: &&BTreeSet<_>| at.contains(&number)).count();
    (0..COUNT as usize).filter(|number| has(*number) < wanted).count()
}
