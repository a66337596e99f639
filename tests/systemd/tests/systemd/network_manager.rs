//! A network manager removes the virtual address of the boss, and bossd restores it at once. The
//! clean-up removes it when no process of bossd is left. `ip address` shows which program has set it.

use std::fs;

use harness::{boot_ns, until};
use network::{Neighbours, SHARED, SHARED6, address};
use systemd::{Machine, Site, debian_13};

use crate::possible;

/// Each of these makes systemd-networkd remove all addresses that it has not set itself.
const COMMANDS: [&str; 3] = [
    "systemctl restart systemd-networkd",
    "networkctl reconfigure eth0",
    // From here on, the interface has the configuration that netplan generates.
    "rm /etc/systemd/network/10-eth0.network && netplan apply",
];

/// Without udev, as in a container, a new systemd-networkd configures an interface before it has read
/// its addresses, and leaves them. On a server, udev has an entry in its database for each
/// interface, and /sys is writable. Both are made here, with the interfaces of this host's network,
/// which netplan needs in /sys as well.
const LIKE_UDEV: &str = "\
set -e
mkdir -p /run/sysfs /run/udev/data /etc/systemd/system/systemd-networkd.service.d
mount -t sysfs sysfs /run/sysfs
for directory in class/net devices/virtual/net; do
    mount --bind /run/sysfs/$directory /sys/$directory
done
for index in /run/sysfs/class/net/*/ifindex; do
    : >/run/udev/data/n$(cat $index)
done
printf '[Service]\\nBindPaths=/run/sysfs:/sys\\n' \
    >/etc/systemd/system/systemd-networkd.service.d/udev.conf
systemctl daemon-reload";

#[test]
fn a_virtual_address_that_systemd_networkd_removes_is_back_within_100_ms() {
    let Some((tree, packages)) = possible() else { return };
    let mut site = Site::configured_some(&tree, &packages, 1);
    let machine = site.machine(0);
    machine.done(LIKE_UDEV);
    machine.done(&format!(
        "printf '[[address]]\\naddress = [\"{SHARED}\"]\\n' >>/etc/boss/cluster.toml &&
         mkdir -p /etc/netplan"
    ));
    let own = address(0);
    for (path, text) in [
        (
            "/etc/systemd/network/10-eth0.network",
            format!("[Match]\nName=eth0\n[Network]\nIPv6AcceptRA=no\nAddress={own}/24\n"),
        ),
        (
            "/etc/netplan/10-eth0.yaml",
            format!(
                "network:\n  version: 2\n  renderer: networkd\n  ethernets:\n    eth0:\n      \
                 accept-ra: false\n      addresses: [{own}/24]\n"
            ),
        ),
    ] {
        fs::write(machine.path(path), text).expect("the machine's own disk");
    }
    machine.done("systemctl start systemd-networkd");
    configured(machine);
    site.start(0);
    let boss = site.boss();
    let neighbours = Neighbours::watch(site.lan(), &[SHARED.into()]).expect("a watch");
    is_answered(&neighbours);

    let mut before = 0;
    for (times, command) in (1..).zip(COMMANDS) {
        let since_ns = boot_ns();
        site.machine(0).done(command);
        before =
            until(&format!("{command}: the address was restored, and that is counted"), || {
                restored(&site).filter(|(count, _)| *count > before)
            })
            .0;
        configured(site.machine(0));
        is_answered(&neighbours);
        let gone_ms = neighbours.longest_absence_ms(since_ns);
        // For RESULTS.md.
        println!("{command}: the address was gone for {gone_ms:.0} ms");
        assert!(gone_ms < 100.0, "{command}: gone for {gone_ms} ms");
        if times == 2 {
            before = with_the_remedy(&site, before);
        }
    }
    site.agree_on(&boss);
    site.judge(Some(&boss));
    all_killed(&site);
}

/// The `ip` of Debian 12 does not show it. The name comes from a file of the package.
#[test]
fn ip_of_debian_13_shows_that_boss_has_set_a_virtual_address() {
    let Some((_, packages)) = possible() else { return };
    let tree = match debian_13() {
        Ok(tree) => tree,
        Err(why) => {
            let name = std::thread::current().name().unwrap_or("test").to_owned();
            println!("SKIPPED {name}: {why}");
            return;
        }
    };
    let mut site = Site::configured_some(&tree, &packages, 1);
    site.machine(0).done(&format!(
        "printf '[[address]]\\naddress = [\"{SHARED}\", \"{SHARED6}\"]\\n' >>/etc/boss/cluster.toml"
    ));
    site.start(0);
    let boss = site.boss();
    let shown = |ip: &str| site.machine(0).done(&format!("ip -o address show to {ip}"));
    for ip in [SHARED.to_string(), SHARED6.to_string()] {
        let line = shown(&ip);
        assert!(line.contains("proto boss"), "{ip}: {line}");
    }
    let own = shown(&address(0).to_string());
    assert!(own.contains("eth0") && !own.contains("proto boss"), "{own}");
    site.judge(Some(&boss));
}

/// Follows the advice in the status, which prevents further removals. Returns the number of times that
/// the address was restored.
fn with_the_remedy(site: &Site, before: u32) -> u32 {
    let trouble = until("what to do about it", || restored(site)?.1);
    assert!(trouble.contains("KeepConfiguration=yes"), "{trouble}");
    let machine = site.machine(0);
    machine.done(
        "sed -i 's/^.Network.$/&\\nKeepConfiguration=yes/' /etc/systemd/network/10-eth0.network &&
         grep -q ^KeepConfiguration=yes /etc/systemd/network/10-eth0.network &&
         systemctl restart systemd-networkd",
    );
    configured(machine);
    assert!(has_address(machine));
    let (now, _) = restored(site).expect("it answers");
    assert_eq!(now, before, "it was removed again");
    now
}

/// Kills all processes at once. Only the clean-up of the service manager can remove the address then.
fn all_killed(site: &Site) {
    let machine = site.machine(0);
    machine.done(
        "mkdir -p /etc/systemd/system/bossd.service.d &&
         printf '[Service]\\nRestart=no\\n' >/etc/systemd/system/bossd.service.d/once.conf &&
         systemctl daemon-reload",
    );
    assert!(has_address(machine));
    machine.done("systemctl kill --kill-who=all --signal=KILL bossd");
    until("the end of bossd.service", || {
        (machine.property("bossd.service", "ActiveState") == "failed").then_some(())
    });
    assert!(!has_address(machine), "the clean-up has left it");
}

/// Returns how often the address was restored, and what the status says about it.
fn restored(site: &Site) -> Option<(u32, Option<String>)> {
    let seen = site.seen();
    let address = seen[0].status()?.addresses.first()?;
    Some((address.restored, address.trouble.clone()))
}

/// Waits until the address is there again for the neighbours.
fn is_answered(neighbours: &Neighbours) {
    let now_ns = boot_ns();
    until("an answer for the address", || neighbours.are_answered_since(now_ns).then_some(()));
}

fn configured(machine: &Machine) {
    until("an interface that is configured", || {
        let said = machine.run("networkctl --no-pager status eth0").text;
        said.contains("(configured)").then_some(())
    });
}

fn has_address(machine: &Machine) -> bool {
    !machine.done(&format!("ip -o address show to {SHARED}")).is_empty()
}
