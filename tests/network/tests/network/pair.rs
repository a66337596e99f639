//! Two servers and a record in a store. A pulled cable takes both the other server and the store away.

use control::model::Level;
use harness::store::{is_free, with_record};
use harness::{Acting, Seen, agreed};
use network::{Options, RemoteStore, Site, plan};

use crate::{allowed, successor};

/// Returns two servers that are not started yet, and their store.
pub(crate) fn prepare() -> (Site, RemoteStore) {
    let mut plan = with_record(plan(2), &RemoteStore::address_of("web"));
    plan.timing = String::from("profile = \"pair\"");
    let site = Site::prepare(&plan, Options::default());
    let store = RemoteStore::start(site.lan()).expect("a store");
    (site, store)
}

/// Waits until the boss does not need the record.
pub(crate) fn at_rest(site: &mut Site) -> Acting {
    site.until("a record with a vote and without a promise", |seen| {
        let boss = agreed(seen)?;
        is_free(seen[boss.index].status()?).then_some(boss)
    })
}

#[test]
fn a_boss_whose_cable_was_pulled_is_safe_soon_and_can_take_over_again() {
    if !allowed() {
        return;
    }
    let (mut site, _store) = prepare();
    site.start_all().expect("started");
    let first = at_rest(&mut site);
    site.lan().set_plug(first.index, false).expect("our own port");
    let second = successor(&mut site, &first);
    site.until("a former boss that has lost the store", |seen| {
        (seen[first.index].status()?.quorum.connected == 1).then_some(())
    });
    site.lan().set_plug(first.index, true).expect("our own port");
    // This wait is shorter than the minute for which a failed write can count.
    site.until("two servers that are safe", |seen| {
        let is_safe = |it: &Seen| it.status().is_some_and(|it| it.posture.level == Level::Safe);
        seen.iter().all(is_safe).then_some(())
    });
    assert_eq!(at_rest(&mut site), second);

    site.lan().set_plug(second.index, false).expect("our own port");
    let third = successor(&mut site, &second);
    site.lan().set_plug(second.index, true).expect("our own port");
    assert_eq!(at_rest(&mut site), third);
    site.judge(Some(&third));
}
