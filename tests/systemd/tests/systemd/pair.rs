//! Two servers whose third vote is a record in a store that is 50 ms away: how long no boss acts if the
//! boss loses its power, and that the boss stays if a link is lost.

use std::env;
use std::fs;
use std::time::Duration;

use harness::judge::parse;
use harness::store::{Mood, TIE, is_free};
use harness::{Acting, Edge, agreed, boot_ns, until};
use network::{Bounds, Firewall, RemoteStore};
use systemd::{Packages, Site, Tree};

use crate::possible;

/// The time to the store and back.
const AWAY: Duration = Duration::from_millis(50);

/// Boots two servers with their store.
fn prepare(tree: &Tree, packages: &Packages) -> (RemoteStore, Site) {
    let mut site = Site::configured_some(tree, packages, 2);
    let store = RemoteStore::start(site.lan()).expect("a store");
    store.set(Mood::Slow(AWAY));
    let address = store.address("web");
    site.at_once(|machine| {
        machine.done(&format!(
            "cat >>/etc/boss/cluster.toml <<'END'
[timing]
profile = \"pair\"
[[member]]
name = \"{TIE}\"
kind = \"witness\"
address = \"{address}\"
END
             umask 077
             printf 'aws_access_key_id = boss\\naws_secret_access_key = secret\\n' >/etc/boss/store.key
             bossd --check && bossctl store check"
        ));
    });
    (store, site)
}

/// Waits until the other server could take over at once.
fn ready(site: &Site) -> Acting {
    site.until("a record with a vote and without a promise", |seen| {
        let boss = agreed(seen)?;
        let all_run = seen.iter().all(|seen| seen.status().is_some());
        (all_run && is_free(seen[boss.index].status()?)).then_some(boss)
    })
}

/// Waits until the lease of the boss was renewed this often. It must stay boss.
fn renewals(site: &Site, boss: &Acting, often: u32) {
    harness::renewals(boss, often, || site.seen()[boss.index].status().cloned());
}

/// Returns when the first hook of this boss began.
fn promoted_ns(site: &Site, boss: &Acting) -> u64 {
    let text = fs::read_to_string(site.witnessed()).expect("the log of the hooks");
    let lines = parse(&text).expect("a valid log");
    let mut promotes = lines.iter().filter(|it| it.event == "promote" && it.edge == Edge::Start);
    promotes.find(|line| line.epoch == Some(boss.epoch)).expect("it has promoted").at_ns
}

#[test]
fn the_other_of_two_servers_acts_soon_after_the_boss_has_lost_its_power() {
    let Some((tree, packages)) = possible() else { return };
    let (_store, mut site) = prepare(&tree, &packages);
    // Other machines would make the times longer.
    site.alone();
    site.start_all();
    let mut boss = ready(&site);
    let report = site.machine(boss.index).done("bossd --check");
    let bounds = Bounds::parse(&report).unwrap_or_else(|| panic!("no bounds in {report}"));
    let often =
        env::var("BOSS_PAIR_LOSSES").map_or(3, |often| often.parse::<u32>().expect("a number"));
    let mut all_ms = Vec::new();
    for _ in 0..often {
        let lost = boss.index;
        let since_ns = boot_ns();
        site.lan().set_plug(lost, false).expect("a port of our own bridge");
        site.power_off(lost);
        let next = site.boss_after(&boss);
        all_ms.push((promoted_ns(&site, &next) - since_ns) / 1_000_000);
        site.lan().set_plug(lost, true).expect("a port of our own bridge");
        site.power_on(lost);
        boss = ready(&site);
        assert_eq!(boss, next, "the return of the other server changes nothing");
    }
    site.judge(Some(&boss));
    all_ms.sort_unstable();
    let (median, worst) = (all_ms[all_ms.len() / 2], all_ms[all_ms.len() - 1]);
    // For RESULTS.md.
    println!("the other server acts after {median} ms (median), {worst} ms (worst): {all_ms:?}");
    assert!(bounds.worst_ms <= 2_500 && worst <= bounds.worst_ms, "{all_ms:?}, and {bounds:?}");
}

#[test]
fn the_boss_of_two_servers_stays_if_a_link_or_the_store_is_lost() {
    let Some((tree, packages)) = possible() else { return };
    let (store, mut site) = prepare(&tree, &packages);
    // Here the keys are credentials of the unit.
    site.at_once(|machine| {
        machine.done(
            "mkdir -p /etc/systemd/system/bossd.service.d
             mv /etc/boss/store.key /root/store.key
             printf '[Service]\\nLoadCredential=store.key:/root/store.key\\n' \
                 >/etc/systemd/system/bossd.service.d/key.conf
             systemctl daemon-reload",
        );
    });
    site.start_all();
    let boss = ready(&site);
    site.machine(boss.index).done("bossd --check");
    store.set_link(false).expect("our own link");
    renewals(&site, &boss, 50);
    store.set_link(true).expect("our own link");
    // Until a request that has failed is repeated, the store is still lost for the boss.
    assert_eq!(ready(&site), boss);

    let before = store.count("PUT web");
    site.lan().set_firewall(&Firewall::open(2).isolate(boss.index)).expect("a firewall");
    // A promise lasts for ten seconds, and is renewed after a third of that.
    until("renewed promises", || (store.count("PUT web") >= before + 5).then_some(()));
    renewals(&site, &boss, 5);
    site.lan().set_firewall(&Firewall::open(2)).expect("a firewall");
    site.agree_on(&boss);
    assert_eq!(ready(&site), boss);
    site.judge(Some(&boss));
}
