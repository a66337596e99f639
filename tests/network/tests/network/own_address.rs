//! Links must keep the member's own address, whatever addresses the hooks add to its host. And the
//! log must explain links that cannot be established.

use std::fs;

use bossctl::playground::cluster::Plan;
use control::interface::Switchover;
use control::member_change::ChangeMember;
use harness::{Bed, Edge, until};
use network::{Options, SHARED, Site, address, hooks, names, plan};

use crate::discovery::other_address;
use crate::{allowed, renewals};

/// Replaces a text in a file of each node. The text must be there.
fn edit(site: &Site, file: &str, from: impl Fn(usize) -> String, to: &str) {
    for host in 0..site.size() {
        let at = site.node(host).dir.join(file);
        let text = fs::read_to_string(&at).expect("ours");
        let from = from(host);
        assert!(text.contains(&from), "{from} is not in {text}");
        fs::write(&at, text.replace(&from, to)).expect("ours");
    }
}

/// Checks that the boss stays, and hands over on request. It would lose its links if they moved to
/// its new address.
fn stays_and_hands_over(site: &mut Site) {
    let boss = site.boss();
    renewals(site, &boss, 20);
    site.agree_on(&boss);
    let next = (boss.index + 1) % site.size();
    let to = Switchover { to: site.node(next).name.clone() };
    site.client(boss.index).switchover(&to).expect("it can");
    let after = site.boss_after(&boss);
    assert_eq!(after.index, next);
    renewals(site, &after, 20);
    site.agree_on(&after);
    let effects = site.judge(Some(&after));
    assert_eq!(effects.last().map(|effect| effect.epoch), Some(after.epoch));
    let promotes = site.lines().into_iter().filter(|it| it.event == "promote");
    assert_eq!(promotes.filter(|it| it.edge == Edge::Start).count(), 2, "no boss but these two");
}

#[test]
fn a_virtual_address_is_not_the_source_of_a_boss_that_listens_on_all_addresses() {
    listens_on_all_addresses(&plan(3));
}

#[test]
fn a_virtual_address_of_bossd_is_not_the_source_either() {
    let mut plan = harness::plan(&names()[..3]);
    let section = format!("[[address]]\naddress = [\"{SHARED}/24\"]\n");
    plan.election = format!("hold-off = \"1s\"\n\n{section}");
    listens_on_all_addresses(&plan);
}

fn listens_on_all_addresses(plan: &Plan) {
    if !allowed() {
        return;
    }
    let mut site = Site::prepare(plan, Options::default());
    for host in 0..3 {
        // The shared address is in a smaller network within, which the system would prefer.
        let own = address(host);
        let lines = format!("address del {own}/24 dev eth0\naddress add {own}/16 dev eth0\n");
        site.lan().host(host).ip(&lines).expect("our own host");
    }
    edit(&site, "node.toml", |host| format!("{}:26770", address(host)), "0.0.0.0:26770");
    site.start_all().expect("started");
    stays_and_hands_over(&mut site);
}

#[test]
fn a_virtual_ipv6_address_is_not_the_source_of_a_boss_that_listens_on_all_addresses() {
    if !allowed() {
        return;
    }
    let mut plan = plan(3);
    let virtual_address = "#!/bin/sh\ncase $1 in\n\
        promote) ip address add fd77::100/64 dev eth0 nodad;;\n\
        demote) ip address del fd77::100/64 dev eth0 2>/dev/null;;\nesac\nexit 0\n";
    for member in &mut plan.members {
        member.hooks.push(hooks::script("30-address6", virtual_address));
    }
    let mut site = Site::prepare(&plan, Options::default());
    for host in 0..3 {
        let line = format!("address add fd77::{}/64 dev eth0 nodad\n", host + 1);
        site.lan().host(host).ip(&line).expect("our own host");
    }
    edit(&site, "node.toml", |host| format!("{}:26770", address(host)), "[::]:26770");
    for host in 0..3 {
        let (from, to) =
            (format!("{}:26770", address(host)), format!("[fd77::{}]:26770", host + 1));
        edit(&site, "cluster.toml", |_| from.clone(), &to);
    }
    site.start_all().expect("started");
    stays_and_hands_over(&mut site);
}

/// Hosts with a load balancer often allow sockets on addresses that they do not have.
#[test]
fn a_member_that_is_about_to_move_listens_on_the_address_that_it_has() {
    if !allowed() {
        return;
    }
    let mut site = Site::start(&plan(3), Options::default());
    let boss = site.boss();
    let follower = (boss.index + 1) % 3;
    let allow = || fs::write("/proc/sys/net/ipv4/ip_nonlocal_bind", "1");
    site.lan().host(follower).within(allow).expect("our own host").expect("allowed");
    let (name, new) =
        (site.node(follower).name.clone(), format!("{}:26770", other_address(follower)));
    let change = ChangeMember::set_address(&name, &new);
    until("the change", || site.client(boss.index).change_member(&change).ok());
    let state = site.node(follower).dir.join("state/state");
    until("the new address on its disk", || {
        fs::read_to_string(&state).ok().filter(|text| text.contains(&new))
    });
    site.power_off(follower);
    site.power_on(follower);
    site.agree_on(&boss);

    // With a single address there is no choice.
    site.power_off(follower);
    let file = site.node(follower).dir.join("node.toml");
    let text = fs::read_to_string(&file).expect("ours");
    fs::write(&file, text.replace(&format!("{}:", address(follower)), "192.0.2.7:")).expect("ours");
    site.power_on(follower);
    site.logged(follower, "192.0.2.7 is not an address of this host");
    // The site looks for the shared address with a socket, which that host always allows.
    Bed::judge(&site, Some(&boss));
}

#[test]
fn a_link_that_does_not_come_about_is_told_by_what_is_wrong_on_this_server() {
    if !allowed() {
        return;
    }
    let mut site = Site::start(&plan(3), Options::default());
    let boss = site.boss();
    let follower = (boss.index + 1) % 3;
    site.lan().set_plug(follower, false).expect("our own network");
    site.logged(follower, "the network link of this server is down (eth0)");
    // The other nodes see no problem on their side.
    site.logged(boss.index, "is bossd running there, and is UDP allowed in both directions?");
    // Heartbeats would fit through, so an established link would continue.
    let host = site.lan().host(follower);
    host.ip("link set eth0 mtu 1000\n").expect("our own host");
    site.lan().set_plug(follower, true).expect("our own network");
    site.logged(follower, "give it an MTU of 1,280 or more");
    let host = site.lan().host(follower);
    host.ip("link set eth0 mtu 1500\n").expect("our own host");
    site.agree_on(&boss);
    let own = address(follower);
    let host = site.lan().host(follower);
    host.ip(&format!("address del {own}/24 dev eth0\naddress add {own}/32 dev eth0\n"))
        .expect("our own host");
    site.logged(follower, "this server has no route to");
    let host = site.lan().host(follower);
    host.ip(&format!("address del {own}/32 dev eth0\naddress add {own}/24 dev eth0\n"))
        .expect("our own host");
    site.agree_on(&boss);
    let log = fs::read_to_string(site.node(follower).log()).expect("ours");
    assert!(!log.contains("sendmsg"), "{log}");
    site.judge(Some(&boss));
}
