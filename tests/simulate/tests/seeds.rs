//! Runs a few worlds, and every seed that once failed. Long runs are `cargo run -p simulate`.

use election::Mutant;
use simulate::{Broken, ShellMutant, Summary, Tell, faults_of, pair, regressions, run};

/// A debug build runs these in a few seconds.
const WORLDS: u64 = 30;
/// A broken store gives two bosses within so many pairs. A restored one does so in about one of 1,500.
const PAIRS: u64 = 10_000;

fn assert_holds(seed: u64, total: &mut Summary) {
    let outcome = run(seed, faults_of(seed), Broken::Nothing, Tell::Nothing);
    let violation = outcome.violation.as_deref().unwrap_or_default();
    assert!(outcome.violation.is_none(), "{violation}\ncargo run -p simulate -- --replay {seed}");
    total.add(&outcome.summary);
}

#[test]
fn a_few_worlds_keep_every_promise() {
    let mut total = Summary::default();
    for seed in 1..=WORLDS {
        assert_holds(seed, &mut total);
    }
    println!("{total}");
    assert!(total.promotions > WORLDS, "hardly any host was promoted: {total}");
}

#[test]
fn two_servers_and_a_store_keep_every_promise() {
    let mut total = Summary::default();
    for number in 0..WORLDS {
        assert_holds(pair(number), &mut total);
    }
    assert!(total.promotions > WORLDS, "hardly any host was promoted: {total}");
}

#[test]
fn seeds_that_failed_before_pass() {
    for seed in regressions() {
        assert_holds(seed, &mut Summary::default());
    }
}

#[test]
fn the_same_seed_gives_the_same_world() {
    let [first, second] = [(); 2].map(|()| run(7, faults_of(7), Broken::Nothing, Tell::Keep).story);
    assert!(first.lines().count() > 100, "the story is told");
    assert!(first == second, "two stories of one seed");
}

#[test]
fn the_oracle_notices_a_second_boss() {
    let noticed = |broken| {
        let fails =
            |seed: &u64| run(*seed, faults_of(*seed), broken, Tell::Nothing).violation.is_some();
        (1..=WORLDS).chain(regressions()).any(|seed| fails(&seed))
    };
    for broken in [
        Broken::Core(Mutant::X1IgnoresExpiry),
        Broken::Core(Mutant::W2SkipsFenceWait),
        Broken::Core(Mutant::V1VotesWithinPromise),
        Broken::Core(Mutant::L1CountsFromReceipt),
        Broken::Shell(ShellMutant::SaysWrittenTooEarly),
    ] {
        assert!(noticed(broken), "{} is not noticed", broken.name());
    }
}

#[test]
fn a_store_that_breaks_its_word_gives_two_bosses() {
    // The promises about bosses, leaders and leases. When the second server gets its vote, the lease of the
    // first one rests on nothing any more.
    let is_about_two =
        |text: &String| ["9.1:", "9.2:", "9.8:"].iter().any(|of| text.starts_with(of));
    let gives_two = |broken| {
        let violation = |seed| run(seed, faults_of(seed), broken, Tell::Nothing).violation;
        (0..PAIRS).any(|number| violation(pair(number)).as_ref().is_some_and(is_about_two))
    };
    for broken in [
        Broken::Shell(ShellMutant::StoreIgnoresConditions),
        Broken::Shell(ShellMutant::StoreForgets),
        Broken::Shell(ShellMutant::StoreIsRestored),
        Broken::Core(Mutant::N1RepeatsContent),
        Broken::Core(Mutant::N2VotesWithinPromise),
    ] {
        assert!(gives_two(broken), "{} gives no two bosses", broken.name());
    }
}

#[test]
fn a_leader_that_does_not_give_way_rightly_leaves_a_pair_without_a_boss() {
    for mutant in [Mutant::N11KeepsTheRecord, Mutant::N11GivesWayAtOnce, Mutant::N11GivesWayOnce] {
        let outcome = |seed| run(seed, faults_of(seed), Broken::Core(mutant), Tell::Nothing);
        let found = (0..PAIRS).find_map(|number| outcome(pair(number)).violation);
        assert!(found.is_some_and(|it| it.contains("while the link is cut")), "{}", mutant.name());
    }
}

/// The seed is that in `mutants.txt`.
#[test]
fn a_restored_backup_does_harm_only_to_nodes_that_trust_it() {
    let run = |broken| run(1280, faults_of(1280), broken, Tell::Keep);
    let careful = run(Broken::Nothing);
    assert!(careful.story.contains("is restored to version"), "this world needs another seed");
    assert_eq!(careful.violation, None);
    assert!(run(Broken::Shell(ShellMutant::TrustsBackup)).violation.is_some());
}
