//! A witness votes and never becomes boss, but it may have to lead.

use std::fs;

use control::interface::{ChangeMember, MemberChange};
use control::model::Kind;
use harness::{Bed, Line, bossd, until};

use crate::steps::{drain, leads_and_nobody_acts, quick, renewals, undrain, whole};
use crate::three;

#[test]
fn a_witness_votes_and_never_becomes_boss() {
    let mut plan = three();
    plan.members[0].kind = Kind::Witness;
    plan.members[0].priority = 254;
    let mut bed = Bed::start(&plan);
    let first = bed.boss();
    assert_ne!(first.name, "alpha");
    // The other voter has a quorum only with the witness.
    bed.host_dies(first.index);
    let second = bed.boss_after(&first);
    assert!(!["alpha", first.name.as_str()].contains(&second.name.as_str()));
    bed.judge(Some(&second));
}

#[test]
fn a_witness_leads_as_a_last_resort_and_hands_over_to_an_undrained_node() {
    const WITNESS: usize = 2;
    let mut plan = quick(&["alpha", "beta", "gamma"]);
    plan.members[WITNESS].kind = Kind::Witness;
    plan.members[WITNESS].priority = 254;
    let mut bed = Bed::start(&plan);
    let first = bed.boss();
    let other = 1 - first.index;
    let name = bed.node(other).name.clone();
    bed.host_dies(other);
    // From now on every renewal needs the reply of the witness, and the drain needs its vote.
    renewals(&mut bed, &first, 10);
    drain(&bed, first.index, &name).expect("the boss could");
    bed.host_dies(first.index);
    bed.start_node(other).expect("started");
    // The node that returns has an older state and gets no votes (V3), so the witness leads.
    assert_eq!(leads_and_nobody_acts(&mut bed), WITNESS);
    bed.judge(None);
    undrain(&bed, other, &name).expect("the witness leads");
    let second = bed.boss_after(&first);
    assert_eq!(second.index, other);
    let effects = bed.judge(Some(&second));
    assert!(effects.iter().all(|effect| effect.node != "gamma"), "{effects:?}");
}

#[test]
fn a_witness_needs_neither_the_scripts_nor_the_interface_that_its_file_names() {
    let mut bed = with_a_job_that_gamma_cannot_do(Kind::Witness);
    assert!(gamma_passes_the_check(&bed));
    bed.start_all().expect("started");
    let boss = whole(&mut bed);
    bed.logged(2, "10-witness succeeded");
    for index in 0..3 {
        let status = bed.client(index).status().expect("it runs").to_string();
        assert!(!status.contains("notify.sh") && !status.contains("its hooks"), "{status}");
    }
    // Only as a voter it needs them.
    for kind in [Kind::Voter, Kind::Witness] {
        set_kind_of_gamma(&bed, boss.index, kind);
        bed.until("an alarm for a voter only", |seen| {
            let reasons = &seen[boss.index].status()?.posture.reasons;
            (reasons.iter().any(|it| it.contains("notify.sh")) == (kind == Kind::Voter))
                .then_some(())
        });
        until("the same from --check", || {
            (gamma_passes_the_check(&bed) == (kind == Kind::Witness)).then_some(())
        });
    }
}

/// The file of a server that has joined calls it an observer.
#[test]
fn an_observer_that_becomes_a_witness_needs_them_no_longer() {
    let mut bed = with_a_job_that_gamma_cannot_do(Kind::Observer);
    assert!(!gamma_passes_the_check(&bed));
    bed.start_all().expect("started");
    let boss = bed.boss();
    bed.logged(2, "notify.sh");
    set_kind_of_gamma(&bed, boss.index, Kind::Witness);
    until("a check that passes", || gamma_passes_the_check(&bed).then_some(()));
    bed.logged(2, "the hooks are in order again");
    until("the drain", || drain(&bed, boss.index, &boss.name).ok());
    let next = bed.boss_after(&boss);
    until("a call of its hook for the new boss", || {
        let is_told = |line: &Line| line.node == "gamma" && line.epoch == Some(next.epoch);
        bed.lines().iter().any(is_told).then_some(())
    });
}

fn with_a_job_that_gamma_cannot_do(kind: Kind) -> Bed {
    let mut plan = three();
    plan.members[2].kind = kind;
    let bed = Bed::prepare(&plan);
    let file = bed.node(2).dir.join("node.toml");
    let job = "[keepalived]\nnotify = \"/nowhere/notify.sh\"\n\
               [[address]]\naddress = [\"192.0.2.10\"]\ninterface = \"nowhere0\"\n";
    fs::write(&file, fs::read_to_string(&file).expect("ours") + job).expect("ours");
    bed
}

fn gamma_passes_the_check(bed: &Bed) -> bool {
    let mut check = bed.node(2).command(&bossd());
    check.arg("--check").arg(bed.node(2).config()).output().expect("it runs").status.success()
}

fn set_kind_of_gamma(bed: &Bed, asked: usize, kind: Kind) {
    let (change, node) = (MemberChange::SetKind, "gamma".to_owned());
    let change = ChangeMember { change, node, address: None, kind: Some(kind), priority: None };
    until("the change", || bed.client(asked).change_member(&change).ok());
}
