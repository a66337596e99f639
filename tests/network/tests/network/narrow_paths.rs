//! Paths that drop large packets without telling the sender, as many tunnels do.

use control::model::Level;
use network::{Options, Site, plan};

use crate::observers::{add_absent_members, prepare_with_observer};
use crate::{allowed, others, pair, successor};

/// The least that bossd(8) asks of a path with IPv4.
const ENOUGH: u16 = 1_228;
/// With these, the cluster state needs more than one packet.
const MORE_MEMBERS: u8 = 60;

fn narrow(site: &Site) {
    for host in 0..site.size() {
        site.lan().host(host).drop_larger_than(ENOUGH).expect("a rule");
    }
}

#[test]
fn a_pair_fails_over_through_a_narrow_path_to_its_store() {
    if !allowed() {
        return;
    }
    let (mut site, store) = pair::prepare();
    store.space().drop_larger_than(ENOUGH).expect("a rule");
    narrow(&site);
    site.start_all().expect("started");
    let first = pair::at_rest(&mut site);
    site.power_off(first.index);
    successor(&mut site, &first);
}

#[test]
fn an_observer_follows_through_a_narrow_path() {
    if !allowed() {
        return;
    }
    let mut site = prepare_with_observer(3, Options::default());
    add_absent_members(&site, MORE_MEMBERS);
    narrow(&site);
    site.start_all().expect("started");
    site.until("an observer that knows the boss and the state", |seen| {
        let boss = harness::acting(&seen[..3])?;
        let (observer, leader) = (seen[3].status()?, seen[boss.index].status()?);
        let has_state = observer.this.state_version == leader.this.state_version;
        (has_state && observer.boss.as_ref()?.epoch == boss.epoch).then_some(())
    });
}

#[test]
fn a_voter_that_is_connected_but_gets_no_state_is_reported() {
    if !allowed() {
        return;
    }
    let mut site = Site::prepare(&plan(3), Options::default());
    add_absent_members(&site, MORE_MEMBERS);
    site.start_all().expect("started");
    let boss = site.until("voters that are all connected", |seen| {
        let mut all = seen.iter().map(harness::Seen::status);
        harness::agreed(seen)
            .filter(|_| all.all(|it| it.is_some_and(|it| it.quorum.connected == 3)))
    });
    let [behind, third] = others(&site, &[boss.index])[..] else { panic!("three voters") };
    // Handshakes begin with the bit 1. They pass, in case a busy machine loses the connection.
    site.lan().host(behind).drop_arriving("udp length > 1100 @th,64,1 0").expect("a rule");
    site.client(boss.index).pause(&control::interface::Pause::default()).expect("paused");
    let text = format!("{} is connected to {}, but", site.node(behind).name, boss.name);
    let until_reported = |site: &mut Site, wanted: bool| {
        site.until(&format!("{text}: {wanted}"), |seen| {
            let mut alarms = seen[third].status()?.alarms.iter();
            let is_there = alarms.any(|it| it.level == Level::Degraded && it.text.contains(&text));
            (is_there == wanted).then_some(())
        });
    };
    until_reported(&mut site, true);
    site.logged(boss.index, &text);
    site.lan().host(behind).drop_larger_than(ENOUGH).expect("a rule");
    until_reported(&mut site, false);
}
