//! An attached observer that reaches all voters while these are divided.

use control::model::{Presence, Status};
use harness::observers::{attach, without};
use network::{Firewall, Options, Site, plan};

use crate::{allowed, others};

const OBSERVER: usize = 5;

#[test]
fn an_observer_whose_voters_are_in_the_minority_finds_the_boss_of_the_others() {
    if !allowed() {
        return;
    }
    let mut site = Site::prepare(&plan(OBSERVER + 1), Options::default());
    let names: Vec<_> = (0..site.size()).map(|host| site.node(host).name.clone()).collect();
    for host in 0..site.size() {
        let text = std::fs::read_to_string(site.node(host).config()).expect("a file");
        let text = without(&text, &[&names[OBSERVER]]);
        std::fs::write(site.node(host).config(), text).expect("ours");
    }
    attach(&site);
    site.start_all().expect("started");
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
