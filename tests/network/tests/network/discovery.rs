//! Members that do not have the addresses in the list of members, and are found by announcements or
//! a name server. And servers that are not members yet.

use std::fmt::Write as _;
use std::fs::{self, OpenOptions};
use std::io::Write as _;
use std::net::Ipv4Addr;

use control::model::{Kind, Status};
use harness::acting;
use network::command::run;
use network::{HostsFiles, NameServer, Options, Site, address, address6, names, plan};

use crate::{allowed, renewals};

/// An address that no host has at the start.
pub(crate) fn other_address(host: usize) -> Ipv4Addr {
    let [a, b, c, last] = address(host).octets();
    Ipv4Addr::new(a, b, c, last + 50)
}

/// Adds lines to a host's section `[discovery]`, which is the last one in its file.
pub(crate) fn set_discovery(site: &Site, host: usize, lines: &str) {
    let file = site.node(host).dir.join("node.toml");
    let mut file = OpenOptions::new().append(true).open(file).expect("ours");
    writeln!(file, "\n[discovery]\n{lines}").expect("ours");
}

fn replace(site: &Site, host: usize, file: &str, from: &str, to: &str) {
    let at = site.node(host).dir.join(file);
    let text = fs::read_to_string(&at).expect("ours");
    assert!(text.contains(from), "{from} is not in {text}");
    fs::write(&at, text.replace(from, to)).expect("ours");
}

/// Creates a site in which no host has its address in the list of members.
fn all_moved(discovery: &str) -> Site {
    let site = Site::prepare(&plan(3), Options::default());
    for host in 0..3 {
        for member in 0..3 {
            let (from, to) =
                (format!("{}:", address(member)), format!("{}:", other_address(member)));
            replace(&site, host, "cluster.toml", &from, &to);
        }
        set_discovery(&site, host, discovery);
    }
    site
}

/// Returns whether there is a name server to test with. If not, the calling test counts as skipped.
fn has_dnsmasq() -> bool {
    let why = run("dnsmasq", &["--version"]).err();
    if let Some(why) = &why {
        let name = std::thread::current().name().unwrap_or("test").to_owned();
        println!("SKIPPED {name}: {why} (package dnsmasq-base)");
    }
    why.is_none()
}

#[test]
fn members_that_have_all_moved_find_each_other_by_their_announcements() {
    if !allowed() {
        return;
    }
    for way in ["broadcast = true", "multicast = \"239.255.77.1\""] {
        let mut site = all_moved(way);
        site.start_all().expect("started");
        let boss = site.boss();
        renewals(&mut site, &boss, 20);
        site.logged(boss.index, "but the list of members has");
        let found = site.until("the servers that announced themselves", |seen| {
            let status = seen[boss.index].status()?;
            status.discovery.first().filter(|way| way.found == 2).cloned()
        });
        assert_eq!(found.trouble, None);
        site.judge(Some(&boss));
    }
}

#[test]
fn members_that_have_all_moved_find_each_other_by_srv_records() {
    if !allowed() || !has_dnsmasq() {
        return;
    }
    let mut site = all_moved("dns = \"_boss._udp.test\"");
    let (mut hosts, mut records) = (String::new(), Vec::new());
    for (host, name) in names().iter().enumerate().take(3) {
        let _ = writeln!(hosts, "{} {name}.test", address(host));
        records.push(format!("_boss._udp.test,{name}.test,26770"));
    }
    let files = HostsFiles::write(site.lan(), |_| String::new()).expect("our own hosts");
    let server = NameServer::start(site.lan(), site.dir(), &hosts, &records);
    let _server = server.expect("it is installed");
    files.set_name_server(NameServer::ADDRESS).expect("our own hosts");
    site.start_all().expect("started");
    let boss = site.boss();
    renewals(&mut site, &boss, 20);
    site.judge(Some(&boss));
}

#[test]
fn members_that_have_all_moved_find_each_other_by_a_name_with_a_and_aaaa_records() {
    if !allowed() || !has_dnsmasq() {
        return;
    }
    let mut site = all_moved("dns = \"members.test\"");
    site.lan().add_ipv6().expect("our own hosts");
    for host in 0..3 {
        let listen = format!("listen = \"{}:", address(host));
        replace(&site, host, "node.toml", &listen, "listen = \"[::]:");
    }
    // Beta and gamma can find each other by AAAA records only.
    let hosts = format!(
        "{} members.test\n{} members.test\n{} members.test\n",
        address(0),
        address6(1),
        address6(2)
    );
    let files = HostsFiles::write(site.lan(), |_| String::new()).expect("our own hosts");
    let server = NameServer::start(site.lan(), site.dir(), &hosts, &[]);
    let _server = server.expect("it is installed");
    files.set_name_server(NameServer::ADDRESS).expect("our own hosts");
    site.start_all().expect("started");
    site.until("all three addresses, and connections between all members", |seen| {
        let has_all = |status: &Status| {
            status.quorum.connected == 3 && status.discovery.iter().any(|way| way.found == 3)
        };
        seen.iter().all(|seen| seen.status().is_some_and(has_all)).then_some(())
    });
    let boss = site.boss();
    renewals(&mut site, &boss, 20);
    site.judge(Some(&boss));
}

#[test]
fn members_that_move_while_the_cluster_runs_are_found_under_their_common_name() {
    if !allowed() || !has_dnsmasq() {
        return;
    }
    let mut site = Site::prepare(&plan(3), Options::default());
    let lines = |place: &dyn Fn(usize) -> Ipv4Addr| {
        (0..3).map(|host| format!("{} members.test\n", place(host))).collect::<Vec<_>>().concat()
    };
    let files = HostsFiles::write(site.lan(), |_| String::new()).expect("our own hosts");
    let server = NameServer::start(site.lan(), site.dir(), &lines(&address), &[]);
    let server = server.expect("it is installed");
    files.set_name_server(NameServer::ADDRESS).expect("our own hosts");
    for host in 0..3 {
        set_discovery(&site, host, "dns = \"members.test\"");
    }
    site.start_all().expect("started");
    let boss = site.boss();
    let moving: Vec<_> = (0..3).filter(|host| *host != boss.index).collect();
    for host in &moving {
        let (from, to) = (address(*host), other_address(*host));
        site.node(*host).stop();
        site.gone(*host);
        let lines = format!("address del {from}/24 dev eth0\naddress add {to}/24 dev eth0\n");
        site.lan().host(*host).ip(&lines).expect("our own host");
        let (from, to) = (format!("listen = \"{from}:"), format!("listen = \"{to}:"));
        replace(&site, *host, "node.toml", &from, &to);
        // The other one stays until this one is back, so that there is a quorum.
        site.start_node(*host).expect("started");
        site.boss();
    }
    // Neither of the two knows the new address of the other one, except by its name.
    let place = |host| if host == boss.index { address(host) } else { other_address(host) };
    server.set(&lines(&place)).expect("it runs");
    let [one, other] = moving[..] else { panic!("{moving:?}") };
    site.until("a connection between the two that moved", |seen| {
        let status = seen[one].status()?;
        status.member(names()[other]).filter(|member| member.connected).map(drop)
    });
    drop(server);
    // The look-ups of a name server that is away change nothing.
    let boss = site.boss();
    replace(&site, one, "node.toml", "members.test", "others.test");
    site.client(one).reload(true).expect("answered");
    site.logged(one, "cannot look up others.test");
    renewals(&mut site, &boss, 20);
    site.agree_on(&boss);
    site.judge(Some(&boss));
}

/// Creates a site of three members with announcements, and delta, which only knows them.
fn with_a_new_server(discovery: &str) -> Site {
    let mut plan = plan(4);
    plan.members[3].kind = Kind::Observer;
    let site = Site::prepare(&plan, Options::default());
    for host in 0..4 {
        set_discovery(&site, host, &format!("broadcast = true\n{discovery}"));
    }
    for host in 0..3 {
        let at = site.node(host).dir.join("cluster.toml");
        let text = fs::read_to_string(&at).expect("ours");
        let (before, delta) = text.split_once("[[member]]\nname = \"delta\"").expect("it is there");
        let (_, after) = delta.split_once("\n\n").expect("another section follows");
        fs::write(&at, format!("{before}{after}")).expect("ours");
    }
    site
}

#[test]
fn a_server_with_a_certificate_is_shown_until_it_is_added() {
    if !allowed() {
        return;
    }
    let mut site = with_a_new_server("");
    site.start_all().expect("started");
    let (boss, status) = site.until("a boss, and a candidate in the status of alpha", |seen| {
        let status = seen[0].status().filter(|status| !status.candidates.is_empty())?;
        Some((acting(seen)?, status.clone()))
    });
    let candidate = &status.candidates[0];
    assert_eq!((candidate.name.as_str(), candidate.address.as_str()), ("delta", "10.77.0.4:26770"));
    assert!(status.member("delta").is_none(), "no command has added it");
    site.logged(
        0,
        "delta at 10.77.0.4:26770 has a certificate of this cluster and is not a member",
    );
    site.judge(Some(&boss));
}

#[test]
fn a_new_server_is_added_as_an_observer_if_the_leader_may_do_that() {
    if !allowed() {
        return;
    }
    let mut site = with_a_new_server("auto-join = \"observer\"");
    site.start_all().expect("started");
    site.until("delta as a connected observer, and no candidate", |seen| {
        let status = seen[0].status().filter(|status| status.candidates.is_empty())?;
        let delta = status.member("delta").filter(|delta| delta.connected)?;
        (delta.kind == Kind::Observer).then_some(())
    });
    let boss = site.boss();
    site.judge(Some(&boss));
}
