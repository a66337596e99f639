//! The facts about the samples.

use crate::facts::{Cluster, ExpectedImport, FACTS, PAIR, check};
use crate::run::Desk;

/// A pair without the advice to add a third vote would be a trap.
const VOTE: &str = "third vote";

const SAMPLES: &[ExpectedImport] = &[
    ExpectedImport {
        files: &["01-haproxy-pair.conf"],
        clusters: &[HAPROXY],
        told: &[VOTE, "witness", "multicast"],
        ..FACTS
    },
    ExpectedImport {
        files: &["01-haproxy-pair.conf", "01-haproxy-pair.peer.conf"],
        clusters: &[HAPROXY],
        told: &[VOTE, "102"],
        ..FACTS
    },
    ExpectedImport {
        files: &["02-kube-api.conf"],
        clusters: &[Cluster {
            priorities: &[100, 100, 101],
            known: &["192.0.2.31:26770", "192.0.2.32:26770", "192.0.2.33:26770"],
            addresses: &["192.0.2.30/24 ens18"],
            checks: &["run /etc/keepalived/check_apiserver.sh; 3000 10000, 2 up, 10 down, -2"],
            ..PAIR
        }],
        told: &["30 s|30s|30 seconds"],
        untold: &[VOTE, "TODO"],
        ..FACTS
    },
    ExpectedImport {
        files: &["03-mysql-stays.conf"],
        clusters: &[Cluster {
            failback: "never",
            addresses: &["192.0.2.72/27 eth1"],
            checks: &["run /usr/local/sbin/check-mysql --quick; 5000 5000, 1 up, 1 down, fault"],
            texts: &["/usr/local/sbin/db-becomes-master\"", "mysql:mysql", "db-state fault eth1"],
            ..PAIR
        }],
        new: &[("weight", &[8]), ("nopreempt", &[14])],
        told: &[VOTE, "promote"],
        ..FACTS
    },
    ExpectedImport {
        files: &["04-contradictions.conf"],
        status: Some(1),
        clusters: &[CONTRADICTIONS],
        lost: &[("mail", &[20])],
        new: &[("nopreempt", &[17]), ("chk_proxy", &[37])],
        told: &[VOTE, "04-chk_proxy.sh", "exit 1", "timeout = \"5s\""],
        ..FACTS
    },
    ExpectedImport {
        files: &["04-contradictions.conf", "04-contradictions.peer.conf"],
        status: Some(1),
        clusters: &[CONTRADICTIONS],
        lost: &[("mail", &[20])],
        told: &[VOTE, "102"],
        ..FACTS
    },
    ExpectedImport {
        files: &["05-crosswise.conf"],
        clusters: &[
            Cluster {
                priorities: &[100, 150],
                addresses: &["192.0.2.21/24 eth1 eth1:a"],
                checks: &[SQUID],
                texts: &["/usr/local/bin/announce proxy-a", "broadcast = true"],
                ..PAIR
            },
            Cluster {
                addresses: &["192.0.2.22/24 eth1 eth1:b"],
                checks: &[SQUID],
                texts: &["/usr/local/bin/announce proxy-b", "broadcast = true"],
                ..PAIR
            },
        ],
        new: &[("another server is probably preferred", &[32])],
        told: &[VOTE, "proxy-a", "proxy-b", "150"],
        ..FACTS
    },
    ExpectedImport {
        files: &["06-router-pair.conf"],
        status: Some(1),
        clusters: &[Cluster {
            priorities: &[100, 150],
            failback: "auto 5000ms",
            addresses: &[
                "192.0.2.1/28 enp1s0",
                "192.0.2.5/32 enp1s0",
                "192.0.2.6/32 enp1s0",
                "192.0.2.7/32 enp1s0",
                "2001:db8:61::1/64 enp1s0",
                "198.51.100.1/25 enp2s0.57",
            ],
            checks: &["interface enp3s0; *, -20"],
            texts: &[
                "/etc/conntrackd/primary-backup.sh primary",
                "group = \"EDGE\"",
                "ip route prepend",
                "198.51.100.128/25 via 192.0.2.13",
                "ip route del",
            ],
            ..PAIR
        }],
        lost: &[("MAC", &[17])],
        new: &[("weight", &[41])],
        told: &[VOTE],
        ..FACTS
    },
    ExpectedImport {
        files: &["07-dns-dual-stack.conf"],
        clusters: &[Cluster {
            priorities: &[100, 110],
            failback: "auto 60000ms",
            addresses: &[
                "192.0.2.53/24 eth0",
                "fe80::53/64 eth0",
                "2001:db8::53/128 eth0",
                "2001:db8::54/128 eth0",
            ],
            checks: &[
                "run /usr/bin/dig +time=1 +tries=1 @127.0.0.1 example.org SOA; 2000 2000, 1 up, 2 \
                 down, fault",
            ],
            texts: &["preferred = true"],
            ..PAIR
        }],
        told: &[VOTE, "profile", "boss does not. Remove it", "`init_fail`"],
        ..FACTS
    },
    ExpectedImport {
        files: &["08-lvs-web.conf"],
        status: Some(1),
        clusters: &[Cluster {
            addresses: &["192.0.2.100/32 eth0"],
            texts: &["virtual_server 192.0.2.100 80", "ipvsadm --start-daemon"],
            ..PAIR
        }],
        lost: &[("keepalived --check", &[28]), ("sorry_server", &[28]), ("inteface", &[15])],
        told: &[VOTE, "`lvs_id` and `nat_mask`"],
        ..FACTS
    },
    ExpectedImport {
        files: &["09-cloud-address.conf"],
        status: None,
        clusters: &[Cluster {
            known: &["192.0.2.166:26770", "192.0.2.167:26770"],
            failback: "never",
            checks: &[
                "run /usr/bin/pgrep asterisk; 2000 1000, 1 up, 1 down, fault",
                "interface eth0; 1000 1000, 1 up, 1 down, fault",
            ],
            texts: &["/etc/keepalived/attach.sh", "/etc/keepalived/detach.sh", "reassert"],
            ..PAIR
        }],
        told: &[VOTE, "fence-window|fence window"],
        ..FACTS
    },
    ExpectedImport {
        files: &["10-one-for-all.conf"],
        clusters: &[Cluster {
            priorities: &[90, 120, 150],
            known: &["192.0.2.201:26770", "192.0.2.202:26770", "192.0.2.203:26770"],
            addresses: &["192.0.2.200/24 eth0"],
            checks: &[
                "run /usr/local/bin/web-ok alpha; 2000 2000, 1 up, 3 down, fault",
                "run /usr/local/bin/web-ok beta; 2000 2000, 1 up, 3 down, fault",
                "run /usr/local/bin/web-ok gamma; 2000 2000, 1 up, 3 down, fault",
            ],
            ..PAIR
        }],
        told: &["alpha.bundle", "beta.bundle", "gamma.bundle", "different checks"],
        untold: &[VOTE, "TODO"],
        ..FACTS
    },
    // The third server has no name, so the check has the invented one.
    ExpectedImport {
        files: &["alpha=10-one-for-all.conf", "beta=10-one-for-all.conf"],
        clusters: &[Cluster {
            priorities: &[100, 120, 150],
            known: &["192.0.2.201:26770", "192.0.2.202:26770", "192.0.2.203:26770"],
            addresses: &["192.0.2.200/24 eth0"],
            checks: &[
                "run /usr/local/bin/web-ok alpha; 2000 2000, 1 up, 3 down, fault",
                "run /usr/local/bin/web-ok beta; 2000 2000, 1 up, 3 down, fault",
                "run /usr/local/bin/web-ok server-3; 2000 2000, 1 up, 3 down, fault",
            ],
            ..PAIR
        }],
        told: &["invented name"],
        untold: &[VOTE, "TODO"],
        ..FACTS
    },
    ExpectedImport {
        files: &["11-grown-by-hand.conf"],
        clusters: &[Cluster {
            priorities: &[100, 100, 100],
            known: &["192.0.2.61:26770", "192.0.2.62:26770", "192.0.2.63:26770"],
            addresses: &["192.0.2.60/24 eth0"],
            checks: &["run /etc/keepalived/chk smtp.sh; 2000 2000, 1 up, 3 down, fault"],
            ..PAIR
        }],
        repaired: &[
            ("vrrp_garp_interval", &[4]),
            ("vrrp_script", &[7]),
            ("fall", &[10]),
            ("", &[16]),
            ("", &[19]),
            ("", &[21]),
            ("", &[26]),
            ("", &[29]),
            ("}", &[13]),
        ],
        told: &["cannot be the one that is running"],
        untold: &[VOTE],
        ..FACTS
    },
    ExpectedImport {
        files: &["12-trackers.conf"],
        status: None,
        clusters: &[Cluster {
            priorities: &[100, 100, 100],
            known: &["192.0.2.121:26770", "192.0.2.122:26770", "192.0.2.123:26770"],
            failback: "auto 30000ms",
            addresses: &["192.0.2.120/24 eth1"],
            checks: &[
                "*haproxy*, 40",
                "file /run/edge/drain; *, -10",
                "run /usr/local/bin/backends-up --min 2; 4000 3000, 2 up, 3 down, -60",
                "interface eth2; *, 15",
                "*wg0*",
            ],
            texts: &["/run/keepalived/notify.fifo", "monitor"],
        }],
        new: &[("`init_fail`", &[57])],
        told: &["bossctl drain", "`reverse`", "counts them with pgrep"],
        untold: &[VOTE],
        ..FACTS
    },
];

const HAPROXY: Cluster = Cluster {
    priorities: &[100, 101],
    addresses: &["192.0.2.10/32 eth0"],
    checks: &["process haproxy; 2000 2000, 1 up, 1 down, 2"],
    ..PAIR
};
const CONTRADICTIONS: Cluster = Cluster {
    priorities: &[100, 180],
    failback: "never",
    addresses: &["192.0.2.80/32 eth0", "192.0.2.81/32 eth0"],
    checks: &["run /etc/keepalived/chk_proxy.sh; 2000 *, 1 up, 1 down, fault"],
    texts: &["# keepalived has never run this check."],
    ..PAIR
};
const SQUID: &str = "process squid; 2000 2000, 2 up, 2 down, fault";

#[test]
fn each_sample_results_in_what_its_users_need() {
    check("keepalived-conf/samples", SAMPLES);
}

#[test]
fn load_balancing_is_named_first_and_its_part_goes_on_with_keepalived() {
    let outcome = Desk::copy_of("keepalived-conf/samples").import(&["08-lvs-web.conf"]);
    let (_, lost) = outcome.said.split_once("\nLOST").expect("something is lost");
    let first = lost.split("\n- ").nth(1).expect("a finding");
    assert!(first.contains("virtual_server"), "{first}");
    let balancing = &outcome.files["keepalived.conf"];
    assert!(balancing.contains("real_server 192.0.2.102 80"), "{balancing}");
    assert!(!balancing.contains("vrrp_instance"), "{balancing}");
}

#[test]
fn the_report_is_wrapped_in_its_file_and_not_in_a_pipe() {
    let outcome = Desk::copy_of("keepalived-conf/samples").import(&["08-lvs-web.conf"]);
    let longest = |text: &str| {
        let findings = text.lines().filter(|line| line.starts_with("- "));
        findings.map(|line| line.chars().count()).max()
    };
    assert!(longest(&outcome.said) > Some(80), "{}", outcome.said);
    assert!(longest(&outcome.files["report.txt"]) <= Some(80), "{}", outcome.said);
}

#[test]
fn the_name_of_a_server_in_a_command_is_told_if_it_is_the_only_one() {
    let outcome = Desk::copy_of("keepalived-conf/samples").import(&["alpha=10-one-for-all.conf"]);
    assert!(outcome.said.contains("keepalived puts the name of each server here"));
    assert!(outcome.said.contains("10-conf.d/web.conf:2"), "{}", outcome.said);
}

#[test]
fn a_missing_include_is_named_and_the_rest_is_imported() {
    let desk = Desk::copy_of("keepalived-conf/samples");
    desk.remove("10-conf.d/web.conf");
    let outcome = desk.import(&["10-one-for-all.conf"]);
    assert_eq!(outcome.status, 1, "{}", outcome.said);
    assert!(outcome.said.contains("10-conf.d/*.conf"), "{}", outcome.said);
    assert!(outcome.said.contains("`web` is tracked, but not defined"), "{}", outcome.said);
    assert_eq!(outcome.configs("").len(), 3);
}
