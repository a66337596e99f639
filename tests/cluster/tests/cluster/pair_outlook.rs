//! What a server of a pair says about the next boss while it knows less than the other one.

use harness::{Bed, until};

use crate::hooks_under_fire::ctl;
use crate::pair::{ready, start};

fn prospect(bed: &Bed, index: usize) -> String {
    let explained = bed.client(index).explanation(None).expect("explained");
    explained["if_lost"].as_str().expect("a text").to_owned()
}

/// N7: the boss has needed the record for the change, and has a promise there.
#[test]
fn a_server_that_gets_its_vote_back_knows_of_the_promise_to_the_boss() {
    let (_store, mut bed, boss) = start();
    let other = 1 - boss.index;
    let name = bed.node(other).name.clone();
    for (kind, votes) in [("observer", false), ("voter", true)] {
        until("a change of members", || {
            let (code, _) = ctl(&bed, boss.index, &["member", "set-kind", &name, kind]);
            (code == Some(0)).then_some(())
        });
        bed.until("the new kind", |seen| {
            (seen[other].status()?.member(&name)?.voter == votes).then_some(())
        });
    }
    let delay = format!("may still have a promise to {}", boss.name);
    until("the promise in the prediction", || prospect(&bed, other).contains(&delay).then_some(()));
    assert_eq!(ready(&mut bed), boss);
}

/// N11: the boss is drained while the link is cut, so it leaves the record to the other server.
#[test]
fn a_server_that_gives_way_predicts_nothing_that_it_cannot_know() {
    let (_store, mut bed, boss) = start();
    bed.set_cut(0, 1, true);
    bed.set_cut(1, 0, true);
    bed.until("a boss that has lost the other server", |seen| {
        (seen[boss.index].status()?.quorum.connected == 2).then_some(())
    });
    until("a drain", || (ctl(&bed, boss.index, &["drain", "--force"]).0 == Some(0)).then_some(()));
    let waits = format!("so that {} can take over if it runs", bed.node(1 - boss.index).name);
    until("a server that waits", || prospect(&bed, boss.index).ends_with(&waits).then_some(()));
    let (code, said) = ctl(&bed, boss.index, &["resign", "--dry-run"]);
    assert!(code == Some(75) && said.contains("waits some seconds"), "{said}");
    assert!(!said.contains("could not be boss"), "{said}");
}
