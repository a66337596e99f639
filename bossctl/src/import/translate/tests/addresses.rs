//! Virtual addresses: on their interfaces, and accepted by bossd.

use keepalived_conf::model::Preferred;

use super::*;

/// Returns the sections `[[address]]` of cluster.toml, without their headers.
fn sections(import: &Import) -> Vec<&str> {
    let sections = import.config().split("\n\n").filter_map(|it| it.split_once("[[address]]\n"));
    sections.map(|(_, keys)| keys.trim_end()).collect()
}

fn of(addresses: Vec<Address>) -> Import {
    import([server(vec![Instance { addresses, ..instance("VI_1", 51, 100, &[]) }])])
}

#[test]
fn addresses_with_the_same_keys_share_a_section() {
    let found = of(vec![
        address("192.0.2.10"),
        address("192.0.2.11/24"),
        Address { label: Some("eth0:a".to_owned()), ..address("192.0.2.12") },
        Address { interface: Some("eth1".to_owned()), ..address("2001:db8::10/64") },
        // A second `virtual_ipaddress_excluded` with the same address.
        address("192.0.2.10"),
    ]);
    let wanted = [
        "address = [\"192.0.2.10\", \"192.0.2.11/24\"]\ninterface = \"eth0\"",
        "address = [\"192.0.2.12\"]\ninterface = \"eth0\"\nlabel = \"eth0:a\"",
        "address = [\"2001:db8::10/64\"]\ninterface = \"eth1\"",
    ];
    assert_eq!(sections(&found), wanted);
    for config in read(&found.clusters[0]) {
        let all: Vec<_> = config.virtual_ips().collect();
        assert_eq!(all, ["192.0.2.10", "192.0.2.11", "192.0.2.12", "2001:db8::10"].map(ip));
    }
}

#[test]
fn the_broadcast_address_of_the_network_is_kept_and_another_one_is_told() {
    for (text, written, is_kept) in [
        ("192.0.2.10/24", "192.0.2.255", true),
        ("192.0.2.10/28", "192.0.2.15", true),
        ("192.0.2.10/24", "+", true),
        ("192.0.2.10/24", "192.0.2.0", false),
        ("192.0.2.10", "192.0.2.255", false),
    ] {
        let found = of(vec![Address { broadcast: Some(written.to_owned()), ..address(text) }]);
        assert_eq!(sections(&found)[0].ends_with("broadcast = true"), is_kept, "{text} {written}");
        assert_eq!(found.tells(Kind::Lost, "is not the last address"), !is_kept);
        read(&found.clusters[0]);
    }
}

#[test]
fn an_ipv6_address_is_used_for_new_connections_as_before() {
    let (forever, never) = (Preferred::Forever, Preferred::Seconds(0));
    for (text, preferred, key) in [
        ("2001:db8::1", None, None),
        ("2001:db8::1", Some(forever), Some("preferred = true")),
        ("2001:db8::1", Some(never), None),
        ("2001:db8::1/64", Some(forever), None),
        ("2001:db8::1/64", Some(never), Some("preferred = false")),
        ("2001:db8::1", Some(Preferred::Seconds(60)), Some("preferred = true")),
    ] {
        let found = of(vec![Address { preferred, ..address(text) }]);
        let last = sections(&found)[0].lines().last();
        assert_eq!(last.filter(|line| line.starts_with("preferred")), key, "{text} {preferred:?}");
        let is_timed = preferred == Some(Preferred::Seconds(60));
        assert_eq!(found.tells(Kind::New, "`preferred_lft 60`"), is_timed);
    }
}

#[test]
fn a_link_local_address_can_go_if_there_are_others() {
    let hint = |addresses: &[&str]| {
        let found = of(addresses.iter().map(|text| address(text)).collect());
        found.tells(Kind::Note, "VRRP needs a link-local address such as fe80::53")
    };
    assert!(hint(&["fe80::53/64", "2001:db8::53"]));
    assert!(!hint(&["fe80::53/64"]));
}

#[test]
fn interfaces_that_differ_between_the_servers_are_in_their_own_files() {
    let first = instance("VI_1", 51, 150, &["192.0.2.10/24"]);
    let mut second = Instance { priority: 100, ..first.clone() };
    second.addresses[0].interface = Some("ens3".to_owned());
    second.interface = Some(given("ens3".to_owned()));
    let found = import([server(vec![first]), server(vec![second])]);
    assert_eq!(sections(&found), ["address = [\"192.0.2.10/24\"]"]);
    let configs = read(&found.clusters[0]);
    let interfaces = configs.iter().map(|config| config.addresses[0].interface.as_deref());
    assert_eq!(interfaces.collect::<Vec<_>>(), [Some("eth0"), Some("ens3")]);
    assert!(configs.iter().all(|config| config.checks.is_empty()), "boss watches them by itself");
}

#[test]
fn what_bossd_would_refuse_is_told_and_left_out() {
    let mut own = instance("VI_1", 51, 255, &["192.0.2.1", "192.0.2.10"]);
    own.own_address = Some(given(ip("192.0.2.1")));
    let found = import([server(vec![own])]);
    assert_eq!(sections(&found), ["address = [\"192.0.2.10\"]\ninterface = \"eth0\""]);
    assert!(found.tells(Kind::Lost, "192.0.2.1 is not taken over: it is the own address of"));

    let many: Vec<_> = (1..=70).map(|last| address(&format!("192.0.2.{last}"))).collect();
    let odd = ["127.0.0.1", "224.0.0.18", "192.0.2.0/24", "::ffff:192.0.2.9"].map(address);
    let found = of(odd.into_iter().chain(many).collect());
    assert_eq!(read(&found.clusters[0])[0].virtual_ips().count(), 64);
    let refused = found.findings.iter().filter(|it| it.text.contains("is not taken over"));
    assert_eq!(refused.count(), 4 + 6);
}

#[test]
fn an_address_that_no_file_has_is_still_to_be_filled_in() {
    let mut one = instance("VI_1", 51, 100, &[]);
    one.placeholders = vec![given("VIP_ADDRESS".to_owned())];
    one.interface = Some(given("<IFACE>".to_owned()));
    one.scripts.master = Some(command("/m.sh"));
    let found = import([server(vec![one])]);
    let wanted = "address = [\"TODO: the virtual address: the file has only VIP_ADDRESS\"]\n\
                  interface = \"TODO: the name of the interface: the file has only <IFACE>\"";
    assert_eq!(sections(&found), [wanted]);
    assert!(found.clusters[0].files.hooks.is_empty(), "the scripts are not the whole job");
    let config = &read(&found.clusters[0])[0];
    assert!(config.checks.is_empty(), "boss watches the interface by itself");
    assert_eq!(config.virtual_ips().count(), 1);
}

#[test]
fn words_without_a_key_are_told() {
    let others = vec!["scope global".to_owned(), "scope link".to_owned()];
    let found = of(vec![Address { others, is_untracked: true, ..address("192.0.2.10") }]);
    assert!(found.tells(Kind::Lost, "`scope link` of 192.0.2.10 has no counterpart"));
    assert!(!found.tells(Kind::Lost, "scope global"));
    assert!(found.tells(Kind::New, "also with `no_track`"));
    let alias = Address { interface: Some("eth0:1".to_owned()), ..address("192.0.2.10") };
    let found = of(vec![alias]);
    let wanted = "address = [\"192.0.2.10\"]\ninterface = \"eth0\"\nlabel = \"eth0:1\"";
    assert_eq!(sections(&found), [wanted]);
}

#[test]
fn an_address_that_one_file_lacks_goes_to_the_interface_of_that_server() {
    let mut first = instance("VI_1", 51, 150, &["192.0.2.10", "192.0.2.11"]);
    first.addresses[1].label = Some("eth0:1".to_owned());
    let mut second = instance("VI_1", 51, 100, &["192.0.2.10"]);
    second.interface = Some(given("ens3".to_owned()));
    second.addresses[0].interface = Some("ens3".to_owned());
    let found = import([server(vec![first]), server(vec![second])]);
    let own = &found.clusters[0].files.nodes["server-2"];
    assert!(own.contains("192.0.2.11") && own.contains("label = \"ens3:1\""), "{own}");
    assert!(!own.contains("eth0") && !found.config().contains("eth0"), "{own}");
}
