//! The facts about more configurations of our own. They have the same shapes as public ones.

use crate::facts::{Cluster, ExpectedImport, FACTS, PAIR, check};

const VOTE: &str = "third vote";

const OWN: &[ExpectedImport] = &[
    // Braces on their own lines, a weight beside the tracker, a password of three words.
    ExpectedImport {
        files: &["nginx-unicast-a.conf", "nginx-unicast-b.conf"],
        clusters: &[Cluster {
            priorities: &[100, 110],
            known: &["198.51.100.11:26770", "198.51.100.12:26770"],
            addresses: &["198.51.100.10/24 ens3 ens3:vip"],
            checks: &["process nginx; 3000 3000, 1 up, 3 down, -20"],
            texts: &["/etc/keepalived/notify.sh 'to all' web", "keepalived_script"],
            ..PAIR
        }],
        told: &[VOTE],
        ..FACTS
    },
    // A priority that only `state MASTER` gives, and a program without a path.
    ExpectedImport {
        files: &["five-control-planes.conf"],
        clusters: &[Cluster {
            priorities: &[100, 100, 100, 100, 254],
            known: &[
                "10.20.0.1:26770",
                "10.20.0.2:26770",
                "10.20.0.3:26770",
                "10.20.0.4:26770",
                "10.20.0.5:26770",
            ],
            addresses: &["10.20.0.100/24 bond0.20"],
            checks: &["run *curl --silent --fail*; 5000 2000, 1 up, 2 down, fault"],
            ..PAIR
        }],
        untold: &[VOTE],
        ..FACTS
    },
    // A pipe, which keepalived passed as an argument, and a password on the command line.
    ExpectedImport {
        files: &["database-stays.conf"],
        clusters: &[Cluster {
            priorities: &[100, 120],
            failback: "never",
            addresses: &["10.1.0.33/32 eno1"],
            checks: &["run *; 10000 4000, 1 up, 2 down, fault"],
            texts: &["/opt/db/promote.sh", "postgres", "/opt/db/fault.sh"],
            ..PAIR
        }],
        new: &[("", &[2])],
        told: &[VOTE],
        ..FACTS
    },
    // Scripts without a user, an undefined tracker, a placeholder, and a check that ends keepalived.
    ExpectedImport {
        files: &["half-asleep.conf"],
        status: None,
        clusters: &[Cluster {
            priorities: &[100, 150],
            addresses: &["198.51.100.85/28 eth0"],
            checks: &["run /opt/check-web.sh; 2000 *, 1 up, 1 down, -5"],
            ..PAIR
        }],
        told: &[VOTE, "check_webserver", "VIP_ADDRESS", "check-web.sh", "exit 1"],
        ..FACTS
    },
    // Two jobs with the same priority, and one that can be on another server.
    ExpectedImport {
        files: &["three-jobs.conf"],
        clusters: &[
            Cluster { priorities: &[50, 100], addresses: &["192.0.2.45/32 eth0"], ..PAIR },
            Cluster {
                priorities: &[100, 150],
                addresses: &["192.0.2.25/32 eth0", "192.0.2.26/32 eth0"],
                ..PAIR
            },
        ],
        told: &[VOTE, "150"],
        ..FACTS
    },
    // Rules and a routing table, priority 255, and the general script of a group.
    ExpectedImport {
        files: &["gateway.conf"],
        status: None,
        clusters: &[Cluster {
            priorities: &[100, 254],
            addresses: &["10.10.0.1/16 vlan10", "fd00:10::1/64 vlan10", "198.51.100.2/29 vlan99"],
            texts: &[
                "group = \"GW\"",
                "/usr/local/sbin/gw-state",
                "ip route prepend",
                "table 100",
                "from 10.10.0.0/16",
            ],
            ..PAIR
        }],
        told: &[VOTE],
        ..FACTS
    },
    // Two families of one name that no group keeps together.
    ExpectedImport {
        files: &["two-families.conf"],
        clusters: &[Cluster {
            priorities: &[80, 100],
            addresses: &["192.0.2.123/24 eth0", "fe80::123/128 eth0", "2001:db8::123/64 eth0"],
            checks: &["process chronyd; *, fault"],
            ..PAIR
        }],
        told: &[VOTE],
        ..FACTS
    },
    ExpectedImport {
        files: &["lvs-marks.conf"],
        status: Some(1),
        clusters: &[Cluster {
            priorities: &[90, 100],
            failback: "auto 120000ms",
            addresses: &["192.0.2.60/24 eth0"],
            texts: &["virtual_server group WEB", "virtual_server_group WEB", "fwmark 1"],
            ..PAIR
        }],
        lost: &[("keepalived --check", &[20]), ("mail", &[])],
        told: &[VOTE],
        ..FACTS
    },
    // No address: the scripts are the job.
    ExpectedImport {
        files: &["elastic-ip.conf"],
        status: None,
        clusters: &[Cluster {
            known: &["172.31.0.10:26770", "172.31.16.10:26770"],
            checks: &["interface ens5; 1000 1000, 1 up, 1 down, fault"],
            texts: &["/opt/eip/associate.sh", "eipalloc 1", "promote)"],
            ..PAIR
        }],
        told: &[VOTE, "fence-window|fence window"],
        ..FACTS
    },
    // A file for one server by name, and for the other one by `@^`.
    ExpectedImport {
        files: &["one-name.conf"],
        clusters: &[Cluster {
            priorities: &[50, 200],
            addresses: &["192.0.2.11/24 eth0", "192.0.2.12/24 eth0", "192.0.2.13/24 eth0"],
            ..PAIR
        }],
        told: &[VOTE, "lb1.bundle"],
        ..FACTS
    },
    ExpectedImport {
        files: &["one-line.conf"],
        clusters: &[Cluster {
            priorities: &[100, 101],
            addresses: &["192.0.2.55/32 eth0"],
            checks: &["*haproxy*; 2000 2000, 1 up, 1 down, fault"],
            ..PAIR
        }],
        repaired: &[("virtual_ipaddress", &[4]), ("track_script", &[5])],
        told: &[VOTE],
        ..FACTS
    },
    // boss itself watches the interfaces of the addresses.
    ExpectedImport {
        files: &["watchers.conf"],
        status: None,
        clusters: &[Cluster {
            priorities: &[100, 130],
            addresses: &["192.0.2.15/24 eth0", "192.0.2.16/24 eth1"],
            checks: &[
                "file /etc/keepalived/maintenance; *",
                "process rabbitmq-server; *, -30",
                "interface eth2; *, -10",
            ],
            ..PAIR
        }],
        told: &[VOTE],
        ..FACTS
    },
    // Escaped quotes with braces between them, and addresses of servers with a needless prefix.
    ExpectedImport {
        files: &["patroni.conf"],
        clusters: &[Cluster {
            priorities: &[100, 100, 100],
            known: &["10.30.0.11:26770", "10.30.0.12:26770", "10.30.0.13:26770"],
            addresses: &["10.30.0.10/24 ens192"],
            checks: &["run *curl *'%{http_code}' *| grep -q 200; 3000 3000, 1 up, 2 down, fault"],
            ..PAIR
        }],
        new: &[("takes the braces after it for a block", &[8]), ("when-all-fail", &[26])],
        repaired: &[("`10.30.0.11/24`", &[17])],
        untold: &[VOTE],
        ..FACTS
    },
    // A keyword without the blank after it, and a command line with a password.
    ExpectedImport {
        files: &["proxysql.conf"],
        clusters: &[Cluster {
            priorities: &[100, 150],
            addresses: &["192.0.2.36/24 eth0"],
            checks: &["run /bin/sh -c *; 2000 2000, 2 up, 2 down, -20"],
            texts: &["mysql -uradmin *** -h127.0.0.1"],
            ..PAIR
        }],
        new: &[("never run the check `chk_proxysql`", &[2])],
        repaired: &[("`vrrp_scriptchk_proxysql`", &[2])],
        told: &[VOTE],
        ..FACTS
    },
    // Scripts that get the address of the other server.
    ExpectedImport {
        files: &["redis.conf"],
        clusters: &[Cluster {
            priorities: &[100, 150],
            failback: "never",
            addresses: &["192.0.2.197/32 eth0"],
            checks: &[
                "run /etc/keepalived/redis_check.sh 127.0.0.1 6379; 3000 2000, 1 up, 3 down, fault",
            ],
            texts: &["/etc/keepalived/redis_master.sh 127.0.0.1 192.0.2.33 6379"],
            ..PAIR
        }],
        new: &[("`192.0.2.33` is in the arguments", &[28, 29])],
        told: &[VOTE, "no connections to mirror"],
        ..FACTS
    },
    // Lists without braces, and a route that moves along.
    ExpectedImport {
        files: &["firewall.conf"],
        status: Some(1),
        clusters: &[Cluster {
            known: &["10.10.10.10:26770", "10.10.10.11:26770"],
            failback: "never",
            addresses: &["10.0.0.1/24 eth2", "198.51.100.140/28 eth0"],
            texts: &[
                "group = \"FW\"",
                "/etc/conntrackd/primary-backup.sh primary",
                "ip route prepend proto 18 default via 198.51.100.129 dev eth0",
            ],
            ..PAIR
        }],
        lost: &[("fw@example.org", &[10])],
        repaired: &[("`unicast_peer 10.10.10.11`", &[19, 30])],
        told: &[VOTE],
        ..FACTS
    },
    // A service that only the boss runs, so that its check fails on the other server.
    ExpectedImport {
        files: &["nfs.conf"],
        clusters: &[Cluster {
            priorities: &[100, 110],
            failback: "never",
            addresses: &["192.0.2.49/24 bond0"],
            checks: &["unit nfs-server.service; 5000 5000, 1 up, 1 down, fault"],
            texts: &["/usr/bin/systemctl start nfs-server"],
            ..PAIR
        }],
        new: &[("Beside `nopreempt`", &[2, 5])],
        told: &[VOTE],
        ..FACTS
    },
    // A check that no instance tracks, and programs without a path.
    ExpectedImport {
        files: &["vpn.conf"],
        clusters: &[Cluster {
            priorities: &[100, 200],
            addresses: &["198.51.100.60/27 ens3 ens3:vpn"],
            checks: &["interface wg0; 1000 1000, 1 up, 1 down, fault"],
            texts: &["/usr/bin/env ipsec restart"],
            ..PAIR
        }],
        repaired: &[("several names on one line", &[7])],
        told: &[VOTE, "`unused` is defined, but tracked nowhere"],
        ..FACTS
    },
    ExpectedImport {
        files: &["mail.conf"],
        clusters: &[Cluster {
            priorities: &[100, 120],
            addresses: &["192.0.2.25/24 eth0"],
            checks: &[
                "run /bin/bash -c </dev/tcp/127.0.0.1/25; 10000 10000, 1 up, 1 down, fault",
                "process dovecot; 10000 10000, 1 up, 1 down, fault",
            ],
            ..PAIR
        }],
        new: &[("never run the check `smtp`", &[11])],
        told: &[VOTE],
        ..FACTS
    },
];

#[test]
fn configurations_like_the_samples_result_in_what_their_users_need() {
    check("bossctl/tests/import/own", OWN);
}
