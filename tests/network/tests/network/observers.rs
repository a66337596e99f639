//! Observers while the voters are divided, while their disk is full, and while they are off.

use std::fmt::Write as _;
use std::fs;

use control::model::{Presence, Status};
use harness::observers::{attach, without};
use network::{Firewall, Options, Site, plan};

use crate::{allowed, others, renewals};

const OBSERVER: usize = 5;

/// Starts this number of voters, and an attached observer as the last host.
fn with_observer(voters: usize, options: Options) -> Site {
    let mut site = prepare_with_observer(voters, options);
    site.start_all().expect("started");
    site
}

pub(crate) fn prepare_with_observer(voters: usize, options: Options) -> Site {
    let site = Site::prepare(&plan(voters + 1), options);
    for host in 0..site.size() {
        let text = fs::read_to_string(site.node(host).config()).expect("a file");
        let text = without(&text, &[&site.node(voters).name]);
        fs::write(site.node(host).config(), text).expect("ours");
    }
    attach(&site);
    site
}

/// Lists so many observers as members. Their hosts do not exist.
pub(crate) fn add_absent_members(site: &Site, count: u8) {
    for host in 0..site.size() {
        let mut text = fs::read_to_string(site.node(host).config()).expect("a file");
        for number in 20..20 + count {
            let address = format!("10.77.0.{number}:26770");
            let _ = write!(
                text,
                "\n[[member]]\nname = \"web-{number}\"\nkind = \"observer\"\naddress = \"{address}\"\n"
            );
        }
        fs::write(site.node(host).config(), text).expect("ours");
    }
}

#[test]
fn an_observer_whose_voters_are_in_the_minority_finds_the_boss_of_the_others() {
    if !allowed() {
        return;
    }
    let mut site = with_observer(OBSERVER, Options::default());
    let names: Vec<_> = (0..site.size()).map(|host| site.node(host).name.clone()).collect();
    site.boss();
    let its_voters = |status: &Status| -> Vec<usize> {
        let note = status.notes.iter().find_map(|note| note.split_once("it is attached to "));
        let voters: Vec<_> = note.into_iter().flat_map(|(_, to)| to.split(" and ")).collect();
        (0..OBSERVER).filter(|host| voters.contains(&names[*host].as_str())).collect()
    };
    let minority = site.until("an observer with two voters", |seen| {
        Some(its_voters(seen[OBSERVER].status()?)).filter(|voters| voters.len() == 2)
    });
    let majority = others(&site, &minority);
    let minority = [minority[0], minority[1], OBSERVER];
    site.set_firewall(Firewall::groups(OBSERVER + 1, &[&minority, &majority]));
    site.until("an observer that sees what the majority sees", |seen| {
        let status = seen[OBSERVER].status()?;
        let voter = its_voters(status).into_iter().find(|voter| majority.contains(voter))?;
        let boss = &seen[voter].status()?.boss.as_ref()?.node;
        let is_there = |host: &usize| {
            status.member(&names[*host]).is_some_and(|it| it.presence == Some(Presence::Connected))
        };
        (status.boss.as_ref()?.node == *boss && majority.iter().all(is_there)).then_some(())
    });
    site.heal();
    let boss = site.boss();
    site.judge(Some(&boss));
}

#[test]
fn an_observer_gets_the_state_that_its_full_disk_has_refused() {
    if !allowed() {
        return;
    }
    let mut site = with_observer(3, Options { small_disks: true, ..Options::default() });
    let first = site.boss();
    site.set_full(3, true);
    crate::resign(&site, &first);
    let boss = site.until("a boss that nothing changes any more", |seen| {
        let boss = harness::acting(&seen[..3]).filter(|boss| boss.epoch > first.epoch)?;
        let is_held_off = seen[boss.index].status()?.member(&first.name)?.held_off.is_some();
        (!is_held_off && !seen[3].status()?.this.disk_ok).then_some(boss)
    });
    renewals(&mut site, &boss, 20);
    site.set_full(3, false);
    site.until("the same state", |seen| {
        let version = |host: usize| Some(seen[host].status()?.this.state_version);
        (version(3)? == version(boss.index)?).then_some(())
    });
}

/// The kernel keeps each packet to them for seconds, in the one buffer that heartbeats need too.
#[test]
fn many_members_that_are_off_do_not_delay_the_heartbeats() {
    if !allowed() {
        return;
    }
    let mut site = Site::prepare(&plan(3), Options::default());
    add_absent_members(&site, 80);
    site.start_all().expect("started");
    let boss = site.boss();
    renewals(&mut site, &boss, 100);
    site.judge(Some(&boss));
}
