//! Virtual addresses and other programs and hosts: something removes them, another host answers for
//! them, their interface goes down, and an operator changes the list.

use std::fs;
use std::net::{IpAddr, UdpSocket};

use bossctl::playground::processes;
use control::model::{Status, VirtualAddress};
use harness::{Acting, boot_ns, until};
use network::command::run;
use network::{Options, SHARED, SHARED6, Service, Site, service_plan};

use crate::{allowed, others, resign};

#[test]
fn a_virtual_address_that_something_removes_is_back_within_100_ms() {
    if !allowed() {
        return;
    }
    let mut service = Service::start(&service_plan(3, ""));
    let boss = service.ready();
    service.cost_ms(boss.index, 0);
    for times in 1..=2 {
        let since_ns = boot_ns();
        // Once: `flush` would repeat it for as long as they come back.
        let lines =
            format!("address del {SHARED}/32 dev eth0\naddress del {SHARED6}/128 dev eth0\n");
        service.lan().host(boss.index).ip(&lines).expect("they were there");
        let cost_ms = service.cost_ms(boss.index, since_ns);
        assert!(cost_ms < 100.0, "a client waits {cost_ms} ms");
        let trouble = service.until(&format!("both were restored {times} times"), |seen| {
            let [one, other] = seen[boss.index].status()?.addresses.as_slice() else { return None };
            let is_so = |it: &VirtualAddress| it.is_set && it.restored == times;
            (is_so(one) && is_so(other)).then(|| one.trouble.clone())
        });
        // The first time may be the only one.
        let remedy = trouble.filter(|text| text.contains("KeepConfiguration="));
        assert_eq!(remedy.is_some(), times > 1);
    }

    // An address that the configuration does not have any more is not missing.
    let config = service.node(boss.index).config();
    let before = fs::read_to_string(&config).expect("our own file");
    let (both, one) = (format!("[\"{SHARED}\", \"{SHARED6}\"]"), format!("[\"{SHARED}\"]"));
    assert!(before.contains(&both), "{before}");
    for (text, has_both) in [(before.replace(&both, &one), false), (before, true)] {
        fs::write(&config, text).expect("our own file");
        service.client(boss.index).reload(true).expect("it is valid");
        until(&format!("{SHARED6} is set: {has_both}"), || {
            let found = service.lan().host(boss.index).addresses().expect("our own host");
            assert!(found.contains(&SHARED.into()), "it must not go: {found:?}");
            (found.contains(&SHARED6.into()) == has_both).then_some(())
        });
    }
    service.agree_on(&boss);
    assert_eq!(service.judge(Some(&boss)).len(), 1, "the boss has stayed");
}

/// `member set-address` leaves the old address in cluster.toml. These hosts have no default route.
#[test]
fn the_default_interface_is_that_of_the_address_that_the_cluster_has_for_the_member() {
    if !allowed() {
        return;
    }
    let mut service = Service::start(&service_plan(1, ""));
    let first = service.boss();
    let (config, copy) = (service.node(0).config(), service.node(0).dir.join("tls/node.cluster"));
    until("the copy of the settings", || copy.exists().then_some(()));
    let present = service.status_of(0).members[0].address.clone();
    service.node(0).stop();
    assert!(service.gone(0).expect("ended").success());
    let text = fs::read_to_string(&config).expect("our own file");
    assert!(text.contains(&present), "{text}");
    fs::write(&config, text.replace(&present, "198.51.100.9:26770")).expect("our own file");
    service.start_node(0).expect("started");
    let second = service.boss_after(&first);
    assert!(service.lan().host(0).addresses().expect("our own host").contains(&SHARED.into()));
    service.judge(Some(&second));
}

#[test]
fn an_address_of_a_reload_is_set_when_its_interface_appears() {
    if !allowed() {
        return;
    }
    let mut service = Service::start(&service_plan(1, ""));
    let boss = service.boss();
    let config = service.node(0).config();
    let more = "\n[[address]]\naddress = [\"198.51.100.7\"]\ninterface = \"vlan7\"\n";
    fs::write(&config, fs::read_to_string(&config).expect("our own file") + more).expect("ours");
    service.client(0).reload(true).expect("it is valid");
    service.logged(0, "after the reload: cannot set 198.51.100.7");
    let lines = "link add vlan7 type veth peer name end7\nlink set vlan7 up\nlink set end7 up\n";
    service.lan().host(0).ip(lines).expect("our own host");
    let wanted = IpAddr::from([198, 51, 100, 7]);
    let addresses = || service.lan().host(0).addresses().expect("our own host");
    until("it is set", || addresses().contains(&wanted).then_some(()));
    service.agree_on(&boss);
}

/// After a restart of the network, a restored address can be there before the host's own one. The kernel
/// removes all later addresses of a subnet with the first one.
#[test]
fn the_demote_leaves_an_address_of_the_host_that_was_set_after_the_virtual_one() {
    if !allowed() {
        return;
    }
    let mut service = Service::start(&service_plan(1, ""));
    service.boss();
    let (shared, own) = (IpAddr::from([198, 51, 100, 7]), IpAddr::from([198, 51, 100, 1]));
    let config = service.node(0).config();
    let more = format!("\n[[address]]\naddress = [\"{shared}/24\"]\n");
    fs::write(&config, fs::read_to_string(&config).expect("ours") + &more).expect("ours");
    service.client(0).reload(true).expect("it is valid");
    let host = service.lan().host(0);
    let addresses = || host.addresses().expect("our own host");
    until("it is set", || addresses().contains(&shared).then_some(()));
    let sysctl = |which: &str| format!("/proc/sys/net/ipv4/conf/{which}/promote_secondaries");
    for which in ["all", "eth0"] {
        host.within(|| fs::write(sysctl(which), "0")).expect("ours").expect("writable");
    }
    host.ip(&format!("address add {own}/24 dev eth0\n")).expect("our own host");
    service.node(0).stop();
    service.gone(0);
    let host = service.lan().host(0);
    let found = host.addresses().expect("our own host");
    assert!(found.contains(&own) && !found.contains(&shared), "{found:?}");
    let setting = host.within(|| fs::read_to_string(sysctl("eth0"))).expect("ours");
    assert_eq!(setting.expect("readable"), "1\n", "another instance may rely on it");
    service.logged(0, "promote_secondaries of eth0 is on now");
}

#[test]
fn a_declaration_by_hand_removes_the_addresses_of_a_dead_bossd() {
    if !allowed() {
        return;
    }
    let mut service = Service::start(&service_plan(1, ""));
    service.boss();
    // Stopped first, so that none of them cleans up after another.
    let all: Vec<_> = service.node(0).processes().into_iter().collect();
    processes::kill(&service.node(0).dir);
    service.ended(0, &all);
    let has_it = || service.lan().host(0).addresses().expect("ours").contains(&SHARED.into());
    assert!(has_it());
    let config = service.node(0).config().display().to_string();
    let bossd = harness::plan(&[]).bossd.display().to_string();
    let declare = || run(&bossd, &["--clean-up", "--by-hand", "--config", &config]);
    service.lan().host(0).within(declare).expect("our own host").expect("it is accepted");
    assert!(!has_it());
}

#[test]
fn another_host_that_has_a_virtual_address_is_named() {
    if !allowed() {
        return;
    }
    let mut service = Service::start(&service_plan(3, ""));
    let first = service.ready();
    service.cost_ms(first.index, 0);
    let addresses = [format!("{SHARED}/24"), format!("{SHARED6}/64")];
    let intruder = service.lan().add_host("intruder", &addresses).expect("a host");
    let mac = intruder.mac().expect("it has one");
    // To send to an unknown neighbour, a host asks all others for its hardware address.
    let sent = intruder.within(|| UdpSocket::bind((SHARED, 0))?.send_to(b"?", (NOBODY, 9)));
    sent.expect("it can").expect("it has the address");
    conflicts(&mut service, &first, SHARED.into(), &mac);
    service.logged(first.index, &mac);
    // It has said nothing about the other address. So the next boss must ask before it sets it.
    resign(&service, &first);
    let second = service.boss_after(&first);
    conflicts(&mut service, &second, SHARED6.into(), &mac);
    service.logged(second.index, &mac);
    // The boss is certain that it may act, and still has the addresses.
    let found = service.lan().host(second.index).addresses().expect("our own host");
    assert!(found.contains(&SHARED.into()) && found.contains(&SHARED6.into()), "{found:?}");
    until("neighbours that see two as well", || {
        (!service.neighbours().doubles().is_empty()).then_some(())
    });
    // The other watch asks the members only.
    Site::judge(&service, Some(&second));
}

/// Waits until this boss reports that the host with this hardware address has one of the addresses.
fn conflicts(service: &mut Service, boss: &Acting, ip: IpAddr, mac: &str) {
    service.until(&format!("{} reports {mac} for {ip}", boss.name), |seen| {
        let status = seen[boss.index].status()?;
        let of = status.addresses.iter().find(|it| it.address.starts_with(&format!("{ip}/")))?;
        (of.conflict.as_deref() == Some(mac)).then_some(())
    });
}

#[test]
fn a_host_whose_interface_for_a_virtual_address_is_down_is_not_boss() {
    if !allowed() {
        return;
    }
    let more = "[[address]]\naddress = [\"198.51.100.7/24\"]\ninterface = \"web0\"\n\
                label = \"web0:vip\"\n";
    let mut site = Site::prepare(&service_plan(3, more), Options::default());
    let ip = |site: &Site, host: usize, lines: &str| {
        site.lan().host(host).ip(lines).expect("our own host");
    };
    for host in 0..3 {
        let lines = "link add web0 type veth peer name web1\nlink set web0 up\nlink set web1 up\n";
        ip(&site, host, lines);
    }
    site.start_all().expect("started");
    let first = site.boss();
    let words = ["-n", site.lan().host(first.index).name(), "-o", "address", "show", "dev", "web0"];
    let found = run("ip", &words).expect("our own host");
    assert!(found.contains("198.51.100.7/24") && found.contains("web0:vip"), "{found}");
    let words = ["-n", site.lan().host(first.index).name(), "-o", "address", "show", "dev", "eth0"];
    let found = run("ip", &words).expect("our own host");
    let line = found.lines().find(|line| line.contains(&format!("{SHARED6}/128")));
    let is_so = |line: &str| line.contains("nodad") && line.contains("preferred_lft 0sec");
    assert!(line.is_some_and(is_so), "it is used at once, and never as a source: {found}");

    // The other end of its cable is switched off.
    let [unplugged, other] = others(&site, &[first.index])[..] else { panic!("there are three") };
    ip(&site, unplugged, "link set web1 down\n");
    is_eligible(&mut site, unplugged, false);
    ip(&site, first.index, "link set web0 down\n");
    let second = site.boss_after(&first);
    assert_eq!(second.index, other);
    is_eligible(&mut site, first.index, false);
    ip(&site, unplugged, "link set web1 up\n");
    is_eligible(&mut site, unplugged, true);
    ip(&site, second.index, "link del web0\n");
    let third = site.boss_after(&second);
    assert_eq!(third.index, unplugged);
    is_eligible(&mut site, second.index, false);
    site.judge(Some(&third));
}

/// Waits until a host says that it can be boss, or that it cannot because of web0.
fn is_eligible(site: &mut Site, host: usize, eligible: bool) {
    let is_so = |status: &Status| {
        let why = status.this.why_not.as_deref().unwrap_or_default();
        status.this.eligible == eligible && why.contains("web0") != eligible
    };
    site.until(&format!("host {host} is eligible: {eligible}"), |seen| {
        seen[host].status().filter(|status| is_so(status)).map(|_| ())
    });
}

/// An address that no host has.
const NOBODY: &str = "10.77.0.99";
