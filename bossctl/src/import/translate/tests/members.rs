//! The servers of a cluster, which one is preferred, and whether the job returns.

use super::*;

/// Returns the members as `NAME ADDRESS PRIORITY`, with `?` for what is unknown.
fn members(import: &Import) -> Vec<String> {
    let members = import.clusters[0].members.iter().map(|member| {
        let address = member.address.as_deref().unwrap_or("?");
        let priority = member.priority.map_or("?".to_owned(), |priority| priority.to_string());
        format!("{} {address} {priority}", member.name)
    });
    members.collect()
}

/// Returns a server with its own address and those of its peers.
fn unicast(own: &str, peers: &[&str], line: usize) -> Server {
    let mut one = instance("VI_1", 51, 100, &["192.0.2.100"]);
    one.at = at(line);
    one.own_address = own.parse().ok().map(given);
    one.peers = peers.iter().map(|peer| given(ip(peer))).collect();
    server(vec![one])
}

#[test]
fn with_multicast_there_is_one_more_server_whose_address_is_missing() {
    let alone = import([server(vec![instance("VI_1", 51, 101, &["192.0.2.100"])])]);
    assert_eq!(members(&alone), ["server-1 ? 101", "server-2 ? ?"]);
    assert!(alone.tells(Kind::Note, "server-1 has 101 and is preferred"));
    let second = import([server(vec![instance("VI_1", 51, 100, &["192.0.2.100"])])]);
    for (import, is_told) in [(&alone, false), (&second, true)] {
        assert_eq!(import.tells(Kind::New, "another server is probably preferred"), is_told);
    }
    let placeholder = "address = \"TODO: the address of this server, with port 26770: keepalived \
                       found the others by multicast, so no file has it\"";
    assert_eq!(alone.config().matches(placeholder).count(), 2, "{}", alone.config());
    let both = pair(instance("VI_1", 51, 101, &["192.0.2.100"]));
    assert_eq!(members(&both), ["server-1 ? 101", "server-2 ? 100"]);
}

#[test]
fn with_unicast_all_peers_are_members() {
    let alone = import([unicast("192.0.2.1", &["192.0.2.2", "192.0.2.3"], 2)]);
    let three = [
        "server-1 192.0.2.1:26770 100",
        "server-2 192.0.2.2:26770 ?",
        "server-3 192.0.2.3:26770 ?",
    ];
    assert_eq!(members(&alone), three);
    // Each file has the address that is missing in the other one.
    let both = import([unicast("", &["192.0.2.2"], 2), unicast("", &["192.0.2.1"], 30)]);
    assert_eq!(members(&both), ["server-1 192.0.2.1:26770 100", "server-2 192.0.2.2:26770 100"]);
    // Many lists of peers have the server itself.
    let one = import([unicast("", &["192.0.2.1", "192.0.2.2", "192.0.2.3"], 2)]);
    assert!(one.tells(Kind::New, "this server is there twice"));
    let all = ["192.0.2.1", "192.0.2.2"];
    let both = import([unicast("", &all, 2), unicast("", &all, 30)]);
    assert_eq!(members(&both), ["server-1 ? 100", "server-2 ? 100"]);
    assert!(both.config().contains("it is one of those in unicast_peer"), "{}", both.config());
}

#[test]
fn a_peer_that_is_a_placeholder_is_a_member_without_an_address() {
    let with = |own: &str, unknown: usize, line| {
        let mut server = unicast(own, &[], line);
        server.instances[0].unknown_peers = vec![given("<IP>".to_owned()); unknown];
        server
    };
    let alone = import([with("192.0.2.1", 2, 2)]);
    assert_eq!(members(&alone), ["server-1 192.0.2.1:26770 100", "server-2 ? ?", "server-3 ? ?"]);
    assert_eq!(alone.config().matches("the file has only a placeholder for it").count(), 2);
    let both = import([with("192.0.2.1", 1, 2), with("", 1, 30)]);
    assert_eq!(members(&both), ["server-1 192.0.2.1:26770 100", "server-2 ? 100"]);
}

#[test]
fn each_member_counts_once_if_there_are_two_families() {
    let mut server = unicast("192.0.2.1", &["192.0.2.2"], 2);
    let mut ipv6 = instance("VI_2", 52, 100, &["2001:db8::100"]);
    ipv6.own_address = Some(given(ip("2001:db8::1")));
    ipv6.peers = vec![given(ip("2001:db8::2"))];
    server.instances.push(ipv6);
    let found = import([server]);
    assert_eq!(members(&found), ["server-1 192.0.2.1:26770 100", "server-2 192.0.2.2:26770 ?"]);
}

#[test]
fn names_come_from_the_command_line_the_host_or_a_router_id_that_can_be_one() {
    let named = |name: Option<&str>, router_id: &str, is_here| {
        let server = Server {
            name: Some(given(router_id.to_owned())),
            ..unicast("192.0.2.1", &["192.0.2.2"], 2)
        };
        let source = Source { name: name.map(str::to_owned), is_here, server };
        translate(&[source], &Table::default()).clusters[0].members[0].name.clone()
    };
    assert_eq!(named(Some("lb1"), "cp1", true), "lb1");
    assert_eq!(named(None, "cp1", true), "here");
    assert_eq!(named(None, "cp1", false), "cp1");
    assert_eq!(named(None, "LB1.example.org", false), "lb1");
    assert_eq!(named(None, "192.0.2.1", false), "server-1");
    assert_eq!(named(None, "LVS_DEVEL", false), "server-1");
    let invented = pair(instance("VI_1", 51, 101, &["192.0.2.100"]));
    assert!(invented.tells(Kind::Note, "No file has a name for server-1 and server-2"));
}

#[test]
fn a_name_or_a_user_that_was_read_on_this_machine_is_told() {
    let told = |name: Option<&str>, is_here, users| {
        let mut server = unicast("192.0.2.1", &["192.0.2.2"], 2);
        server.instances[0].trackers = vec![script("/x.sh", Weight::Fault)];
        let source = Source { name: name.map(str::to_owned), is_here, server };
        let import = translate(&[source], &Table { users, ..Table::default() });
        ["has the host name, here", "machine has the user", "machine has no user"]
            .map(|text| import.tells(Kind::Note, text))
    };
    assert_eq!(told(None, true, vec!["keepalived_script"]), [true, true, false]);
    assert_eq!(told(Some("lb1"), true, Vec::new()), [false, false, true]);
    assert_eq!(told(None, false, vec!["keepalived_script"]), [false; 3]);
}

#[test]
fn the_address_of_this_machine_is_used_only_if_it_is_the_server() {
    let host = Table {
        addresses: ["fe80::1", "192.0.2.100", "192.0.2.7"].map(ip).to_vec(),
        ..Table::default()
    };
    let address = |is_here| {
        let server = server(vec![instance("VI_1", 51, 100, &["192.0.2.100"])]);
        let import = translate(&[Source { name: None, is_here, server }], &host);
        let is_told = import.tells(Kind::Note, "192.0.2.7 is that of eth0 on this machine");
        assert_eq!(is_told, is_here);
        import.clusters[0].members[0].address.clone()
    };
    assert_eq!(address(true).as_deref(), Some("192.0.2.7:26770"));
    assert_eq!(address(false), None);
}

#[test]
fn a_file_that_is_given_twice_is_one_server_unless_the_names_differ() {
    let server = || server(vec![instance("VI_1", 51, 100, &["192.0.2.100"])]);
    let twice = import([server(), server()]);
    assert_eq!(members(&twice), ["server-1 ? 100", "server-2 ? ?"]);
    assert!(twice.tells(Kind::Note, "given twice"));
    let named = ["a", "b"].map(|name| Source { name: Some(name.to_owned()), ..source(server()) });
    assert_eq!(members(&translate(&named, &Table::default())), ["a ? 100", "b ? 100"]);
}

#[test]
fn a_pair_gets_a_third_vote_as_a_comment() {
    let pair = pair(instance("VI_1", 51, 255, &["192.0.2.100"]));
    assert!(pair.config().contains("#[[member]]\n#name = \"witness\"\n"), "{}", pair.config());
    // The other way is an address and a profile.
    assert!(pair.config().contains("\n# Without a third machine"), "{}", pair.config());
    assert!(pair.config().contains("priority = 254\n"), "{}", pair.config());
    let three = import([unicast("192.0.2.1", &["192.0.2.2", "192.0.2.3"], 2)]);
    assert!(!three.config().contains("witness"), "{}", three.config());
}

#[test]
fn the_preferred_server_is_told_if_the_files_suggest_another_one() {
    let same = pair(instance("VI_1", 51, 100, &["192.0.2.100"]));
    assert!(same.tells(Kind::Note, "server-1 is preferred as the first in the file"));
    let master = pair(Instance { master: Some(at(4)), ..instance("VI_1", 51, 90, &[]) });
    assert!(master.tells(Kind::Note, "so server-2 with 100 is preferred"));
}

#[test]
fn the_job_returns_unless_a_file_says_nopreempt() {
    let election = |change: fn(&mut Preempt)| {
        let mut one = instance("VI_1", 51, 150, &["192.0.2.100"]);
        change(&mut one.preempt);
        let import = import([server(vec![one])]);
        let config = import.config();
        let begin = config.find("[election]\n").expect("a section") + "[election]\n".len();
        let section = config[begin..].split("\n\n").next().unwrap_or_default().to_owned();
        (section, import)
    };
    assert_eq!(election(|_| {}).0, "failback = \"auto\"");
    let delayed = election(|it| it.delay = Some(given(Duration::from_secs(5))));
    assert_eq!(delayed.0, "failback = \"auto\"\nfailback-delay = \"5s\"");
    let (never, import) = election(|it| it.never = Some(at(12)));
    assert_eq!(never, "failback = \"never\"");
    assert!(!import.tells(Kind::New, "keepalived ignored"));
    let ignored = |it: &mut Preempt| {
        it.never = Some(at(12));
        it.delay = Some(given(Duration::from_secs(60)));
        it.is_ignored = true;
    };
    let (never, import) = election(ignored);
    assert_eq!(never, "failback = \"never\"");
    assert!(import.tells(Kind::New, "keepalived ignored `nopreempt` beside `state MASTER`"));
    assert!(import.tells(Kind::Note, "`preempt_delay` has no effect"));
}

#[test]
fn a_takeover_that_was_faster_is_told_with_the_profile_that_keeps_up() {
    let advert = |millis| {
        let advert = Duration::from_millis(millis);
        import([server(vec![Instance { advert, ..instance("VI_1", 51, 110, &["192.0.2.100"]) }])])
    };
    let fast = advert(200);
    assert!(fast.config().contains("#[timing]\n#profile = \"fast\"\n"), "{}", fast.config());
    assert!(fast.tells(Kind::New, "keepalived took over within 0.7 s"));
    assert!(!advert(1000).config().contains("[timing]\n"));
    assert!(advert(2000).tells(Kind::Note, "keepalived needed up to 7.1 s"));
}

#[test]
fn two_servers_behind_nat_stay_two() {
    let found = import([
        unicast("10.0.0.1", &["203.0.113.2"], 2),
        unicast("10.0.1.2", &["203.0.113.1"], 2),
    ]);
    assert_eq!(found.clusters[0].members.len(), 2);
    assert!(found.tells(Kind::New, "203.0.113.1 is not the own address in any file"));
}

#[test]
fn a_peer_that_may_be_a_second_address_and_a_copied_own_address_are_told() {
    let with = |third: [&str; 2]| {
        import([
            unicast("10.0.0.1", &["10.0.0.2", third[0]], 2),
            unicast("10.0.0.2", &["10.0.0.1", third[1]], 2),
        ])
    };
    assert!(
        with(["10.1.0.2", "10.1.0.1"]).tells(Kind::New, "Only some files have the peer 10.1.0.2")
    );
    assert!(!with(["10.0.0.3", "10.0.0.3"]).tells(Kind::New, "Only some files"));
    let mut copied = unicast("10.0.0.1", &["10.0.0.2"], 2);
    copied.instances[0].priority = 90;
    let found = import([unicast("10.0.0.1", &["10.0.0.2"], 2), copied]);
    assert!(found.tells(Kind::New, "Several files have 10.0.0.1 as their own address"));
}
