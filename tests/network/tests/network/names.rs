//! Members that are configured by host name, and name services that fail.

use std::fs;

use network::{Firewall, HostsFiles, Options, Site, address, names, plan};

use crate::discovery::set_discovery;
use crate::{allowed, renewals};

/// Creates a site whose members use host names, also for listening. `line` returns how each host
/// knows each name.
fn by_names(line: impl Fn(usize, usize) -> String) -> Option<(Site, HostsFiles)> {
    if !allowed() {
        return None;
    }
    let site = Site::prepare(&plan(3), Options::default());
    for host in 0..3 {
        let dir = &site.node(host).dir;
        let (cluster, node) = (dir.join("cluster.toml"), dir.join("node.toml"));
        let mut text = fs::read_to_string(&cluster).expect("ours");
        for (member, name) in names().iter().enumerate().take(3) {
            text = text.replace(&format!("\"{}:", address(member)), &format!("\"{name}:"));
        }
        assert!(text.contains("address = \"gamma:26770\""), "{text}");
        fs::write(&cluster, text).expect("ours");
        let text = fs::read_to_string(&node).expect("ours");
        let without = text.replace(&format!("listen = \"{}:26770\"\n", address(host)), "");
        assert_ne!(text, without);
        fs::write(&node, without).expect("ours");
    }
    let lines = |host| (0..3).map(|member| line(host, member)).collect::<Vec<_>>().join("\n");
    let files = HostsFiles::write(site.lan(), lines).expect("our own hosts");
    Some((site, files))
}

fn true_line(member: usize) -> String {
    format!("{} {}", address(member), names()[member])
}

/// As the Debian installer writes it.
fn debian_line(host: usize, member: usize) -> String {
    if host == member { format!("127.0.1.1 {}", names()[member]) } else { true_line(member) }
}

#[test]
fn members_that_start_before_their_network_connect_when_it_is_there() {
    let Some((mut site, _files)) = by_names(debian_line) else { return };
    for host in 0..3 {
        // Until then, the default route leads elsewhere.
        let lines = format!(
            "address del {}/24 dev eth0\nlink add out0 type veth peer name out1\n\
             link set out0 up\nlink set out1 up\naddress add 198.51.100.{}/24 dev out0\n\
             route add default via 198.51.100.254\n",
            address(host),
            host + 1
        );
        site.lan().host(host).ip(&lines).expect("our own host");
    }
    site.start_all().expect("started");
    for host in 0..3 {
        site.logged(host, "not connected");
    }
    for host in 0..3 {
        let line = format!("address add {}/24 dev eth0\n", address(host));
        site.lan().host(host).ip(&line).expect("our own host");
    }
    let boss = site.boss();
    site.judge(Some(&boss));
}

#[test]
fn a_cluster_forms_where_each_hosts_own_name_is_a_loopback_address() {
    let Some((mut site, _files)) = by_names(debian_line) else { return };
    site.start_all().expect("started");
    let boss = site.boss();
    for host in 0..3 {
        let line = site.logged(host, "listening on all addresses");
        assert!(line.contains(names()[host]) && line.contains("127.0.1.1"), "{line}");
    }
    renewals(&mut site, &boss, 20);
    site.agree_on(&boss);
    site.judge(Some(&boss));
}

#[test]
fn members_that_listen_on_all_addresses_announce_themselves_where_the_names_of_the_others_lead() {
    let Some((mut site, _files)) = by_names(debian_line) else { return };
    for host in 0..3 {
        let lines = format!(
            "link add out0 type veth peer name out1\nlink set out0 up\nlink set out1 up\n\
             address add 198.51.100.{}/24 dev out0\nroute add default via 198.51.100.254\n",
            host + 1
        );
        site.lan().host(host).ip(&lines).expect("our own host");
        set_discovery(&site, host, "broadcast = true");
    }
    site.start_all().expect("started");
    site.until("the announcements of both others", |seen| {
        (seen[0].status()?.discovery.first()?.found == 2).then_some(())
    });
}

#[test]
fn a_member_that_lost_its_links_while_no_name_is_known_dials_the_addresses_it_knew() {
    let Some((mut site, files)) = by_names(|_, member| true_line(member)) else { return };
    site.start_all().expect("started");
    let boss = site.boss();
    let follower = (boss.index + 1) % 3;
    for host in 0..3 {
        files.set(host, "").expect("our own hosts");
    }
    site.set_firewall(Firewall::open(3).isolate(follower));
    site.logged(follower, "cannot look up ");
    site.heal();
    site.agree_on(&boss);
    site.logged(follower, "using its last known addresses");
    site.judge(Some(&boss));
}

fn line_of_ipv6(member: usize) -> String {
    format!("fd77::{} {}", member + 1, names()[member])
}

/// Gives a host the address of that line. It is ready at once.
fn add_ipv6(site: &Site, host: usize) {
    let line = format!("address add fd77::{}/64 dev eth0 nodad\n", host + 1);
    site.lan().host(host).ip(&line).expect("our own host");
}

#[test]
fn a_member_with_both_versions_of_ip_waits_for_the_one_that_the_others_use() {
    let both = |_, member| [line_of_ipv6(member), true_line(member)].join("\n");
    let Some((mut site, _files)) = by_names(both) else { return };
    for host in [0, 1] {
        add_ipv6(&site, host);
        site.start_node(host).expect("started");
    }
    // On an interface that is down, the check for duplicates does not end.
    let lines = "link add late0 type veth peer name late1\naddress add fd77::3/128 dev late0\n";
    site.lan().host(2).ip(lines).expect("our own host");
    site.start_node(2).expect("started");
    site.logged(2, "which is not ready");
    add_ipv6(&site, 2);
    let boss = site.boss();
    site.agree_on(&boss);
    site.judge(Some(&boss));
}

#[test]
fn members_with_only_ipv6_connect_if_they_start_before_their_name_server() {
    start_before_the_names(line_of_ipv6);
}

#[test]
fn members_with_only_ipv4_connect_if_they_start_before_their_name_server() {
    start_before_the_names(true_line);
}

fn start_before_the_names(line: fn(usize) -> String) {
    let own = |host, member| if host == member { debian_line(host, member) } else { String::new() };
    let Some((mut site, files)) = by_names(own) else { return };
    for host in 0..3 {
        add_ipv6(&site, host);
        site.start_node(host).expect("started");
    }
    for host in 0..3 {
        site.logged(host, "listening on all addresses");
    }
    for host in 0..3 {
        let others = (0..3).filter(|member| *member != host).map(line);
        let lines: Vec<_> = others.chain([debian_line(host, host)]).collect();
        files.set(host, &lines.join("\n")).expect("our own hosts");
    }
    let boss = site.boss();
    site.judge(Some(&boss));
}

#[test]
fn members_without_a_common_version_of_ip_log_the_remedy() {
    let line = |_, member| if member == 0 { line_of_ipv6(member) } else { true_line(member) };
    let Some((mut site, _files)) = by_names(line) else { return };
    add_ipv6(&site, 0);
    site.start_all().expect("started");
    for (host, version) in ["IPv6", "IPv4"].into_iter().enumerate() {
        let line = site.logged(host, &format!("listens only on {version}"));
        assert!(line.contains("listen = \"[::]:26770\""), "{line}");
    }
}

#[test]
fn a_store_does_not_choose_the_version_of_ip_for_a_member_whose_name_is_a_loopback_address() {
    let line = |host, member| {
        if host == member { debian_line(host, member) } else { line_of_ipv6(member) }
    };
    let Some((mut site, _files)) = by_names(line) else { return };
    for host in [1, 2] {
        // It comes first in the list, and need not answer.
        let store = format!("\"etcd:http://{}:2379/web\"\nkind = \"witness\"", address(0));
        let file = site.node(host).dir.join("cluster.toml");
        let text = fs::read_to_string(&file).expect("ours");
        let text = text.replace("kind = \"voter\"\n", "").replace("\"alpha:26770\"", &store);
        fs::write(&file, text).expect("ours");
        add_ipv6(&site, host);
        site.start_node(host).expect("started");
    }
    site.until("their connection", |seen| {
        seen[1].status()?.member("gamma")?.connected.then_some(())
    });
}
