//! The package itself: its files, the messages of a first start, and what a purge leaves.

use std::collections::BTreeSet;

use systemd::{Machine, Site};

use crate::possible;

#[test]
fn an_unconfigured_bossd_says_what_to_do_and_a_purge_leaves_nothing() {
    let Some((tree, packages)) = possible() else { return };
    let mut site = Site::booted(&tree, &packages, 1);
    let before = files(site.machine(0));
    let said = site.machine(0).done("dpkg --install /mnt/shared/boss.deb");
    assert!(said.contains("systemctl enable --now bossd"), "{said}");

    let machine = site.machine(0);
    is_in_order(machine);
    // The installation does not start it, now or at the next boot.
    assert_eq!(machine.run("systemctl is-enabled bossd").text.trim(), "disabled");
    assert_eq!(machine.run("systemctl is-active bossd").text.trim(), "inactive");

    let said = site.fail_to_start(0);
    assert!(said.contains("journalctl"), "{said}");
    let machine = site.machine(0);
    let journal = machine.journal();
    for part in ["/etc/boss/cluster.toml: there is no such file", "bossctl install-bundle", EXAMPLE]
    {
        assert!(journal.contains(part), "no {part} in:\n{journal}");
    }
    has_given_up(machine);

    // With the example configuration, in which this host is alpha, the certificates are the next
    // error.
    machine.done(&format!("cp {EXAMPLE} /etc/boss/cluster.toml"));
    site.fail_to_start(0);
    let machine = site.machine(0);
    let journal = machine.journal();
    for part in ["/etc/boss/tls/ca.crt", "bossctl ca init", "bossctl ca issue"] {
        assert!(journal.contains(part), "no {part} in:\n{journal}");
    }
    has_given_up(machine);

    // On a host with another name, the configuration is the first error.
    machine.done("hostname server7");
    site.fail_to_start(0);
    let machine = site.machine(0);
    let journal = machine.journal();
    assert!(journal.contains("this server is `server7`"), "{journal}");
    assert!(journal.contains("the members are alpha, beta, gamma"), "{journal}");
    has_given_up(machine);

    // Files that an operator adds to these directories are removed too.
    machine.done(
        "install -m 0600 /dev/null /etc/boss/tls/node.key
         install -m 0755 /bin/true /etc/boss/hooks.d/50-job
         mkdir /etc/systemd/system/bossd.service.d
         echo '[Service]' >/etc/systemd/system/bossd.service.d/own.conf
         systemctl enable bossd",
    );
    let said = machine.done("dpkg --remove boss && dpkg --install /mnt/shared/boss.deb");
    assert!(said.contains("bossd.service is enabled, and starts at the next boot"), "{said}");
    // Only files in the operator's own directories stay, and the output names them.
    let said = machine.done("dpkg --purge boss 2>&1");
    assert!(said.contains("boss: /etc/systemd/system/bossd.service.d stays"), "{said}");
    machine.done("rm -r /etc/systemd/system/bossd.service.d");
    let after = files(machine);
    let left: Vec<_> = after.difference(&before).collect();
    assert!(left.is_empty(), "left: {left:?}");
    let lost: Vec<_> = before.difference(&after).collect();
    assert!(lost.is_empty(), "lost: {lost:?}");
    assert!(!machine.run("getent passwd boss || getent group boss").success);
    assert_eq!(machine.property("bossd.service", "LoadState"), "not-found");
}

#[test]
fn the_package_stays_while_the_job_may_be_active() {
    let Some((tree, packages)) = possible() else { return };
    let mut site = Site::configured_some(&tree, &packages, 1);
    site.machine(0).done(
        "printf '#!/bin/sh\\n[ $1 != demote ]\\n' >/etc/boss/hooks.d/60-fails
         chmod 0755 /etc/boss/hooks.d/60-fails",
    );
    site.start(0);
    site.boss();
    let machine = site.machine(0);
    let refused = machine.run("dpkg --purge boss 2>&1");
    assert!(!refused.success, "{}", refused.text);
    assert!(refused.text.contains("'bossd --clean-up --by-hand'"), "{}", refused.text);
    assert!(refused.text.contains("'systemctl start bossd.service'"), "{}", refused.text);
    let without_systemd =
        "unshare --mount sh -c 'mount -t tmpfs none /run/systemd; dpkg -P boss' 2>&1";
    let refused = machine.run(without_systemd);
    assert!(refused.text.contains("the package stays"), "{}", refused.text);
    // The same for an instance with another run directory.
    machine.done(
        "mkdir /etc/boss@web /run/web && cp /run/boss/acting /run/web/
         printf '[node]\\r\\nrun-directory = \"/run/web\" # ours\\r\\n' >/etc/boss@web/node.toml
         bossd --clean-up --by-hand",
    );
    let refused = machine.run("dpkg --purge boss 2>&1");
    assert!(refused.text.contains("'bossd --clean-up --instance web'"), "{}", refused.text);
    // A state directory that is a mount point can only be emptied.
    machine.done(
        "rm -r /etc/boss@web && mount --bind /var/lib/boss /var/lib/boss && dpkg --purge boss &&
         test -z \"$(ls -A /var/lib/boss)\" && ! getent passwd boss",
    );
}

/// Checks the installation with systemd and dpkg.
fn is_in_order(machine: &Machine) {
    // The package has no checksums: dpkg creates them, and only then can it verify the files.
    machine.done("test -s /var/lib/dpkg/info/boss.md5sums");
    let verified = machine.done(
        "dpkg --verify boss; systemd-analyze verify --man=no bossd.service bossd@other.service \
             bossd-witness@other.service boss.target boss@other.target",
    );
    assert_eq!(verified.trim(), "");
    let owners = machine.done(
        "stat --format='%n %U:%G %a' /var/lib/boss /run/boss /etc/boss /etc/boss/tls \
         /etc/boss/hooks.d /usr/sbin/bossd",
    );
    let wanted = "/var/lib/boss boss:boss 700\n/run/boss root:root 755\n/etc/boss root:root 755\n\
                  /etc/boss/tls root:root 700\n/etc/boss/hooks.d root:root 755\n\
                  /usr/sbin/bossd root:root 755\n";
    assert_eq!(owners, wanted);
    for (unit, directory) in [("bossd", "/var/lib/boss"), ("bossd@web", "/var/lib/boss@web")] {
        let needs = machine.property(&format!("{unit}.service"), "RequiresMountsFor");
        assert!(needs.split(' ').any(|path| path == directory), "{unit}: {needs}");
    }
    let catalog = machine.done("journalctl --list-catalog | grep -c ' boss: '");
    assert!(catalog.trim().parse::<u32>().is_ok_and(|count| count > 20), "{catalog}");
    machine.done("test -s /usr/share/bash-completion/completions/bossctl");
    machine.done("test -s /usr/share/man/man7/boss.7.gz");
    machine.done("test -s /usr/share/boss/monitoring/alerts.yml");
    // The PATH of an ordinary user lacks the directory of bossd. Without it, this error would be
    // another one.
    let said = machine.run("env -i PATH=/usr/bin:/bin bossctl playground --script -n 2 2>&1").text;
    assert!(said.contains("at least 3 nodes"), "{said}");
    // The operator writes the configuration, so an upgrade does not ask about it.
    assert_eq!(machine.done("cat /var/lib/dpkg/info/boss.conffiles"), CONFFILES);
    machine
        .done(&format!("bossd --check {EXAMPLE} --elsewhere && test ! -e /etc/boss/cluster.toml"));
}

const EXAMPLE: &str = "/usr/share/doc/boss/examples/cluster.toml";
const CONFFILES: &str = "/etc/boss/hooks.d/README\n/etc/needrestart/conf.d/boss.conf\n";

/// Checks that there was one attempt to start, and no other.
fn has_given_up(machine: &Machine) {
    assert_eq!(machine.property("bossd.service", "ExecMainStatus"), "78");
    assert_eq!(machine.property("bossd.service", "ActiveState"), "failed");
    assert_eq!(machine.property("bossd.service", "NRestarts"), "0");
}

/// Returns all files on the host's disk, except those that dpkg, systemd and the shell maintain.
fn files(machine: &Machine) -> BTreeSet<String> {
    let found = machine.done(
        "find / -xdev -path /var/lib/dpkg -prune -o -path /var/log -prune -o -path /tmp -prune \
         -o -path /var/tmp -prune -o -path /var/cache -prune \
         -o -path /var/lib/systemd/deb-systemd-helper-enabled -prune \
         -o -path /etc/.pwd.lock -prune -o -path '/etc/*-' -prune \
         -o -path /var/lib/systemd/catalog -prune -o -print",
    );
    found.lines().map(str::to_owned).collect()
}
