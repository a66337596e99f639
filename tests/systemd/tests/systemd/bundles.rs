//! Several clusters on the same servers, installed from one bundle for each server. Their files are
//! as an import from keepalived writes them: the members have other names than the hosts.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use harness::until;
use network::address;
use systemd::{NAMES, Site};

use crate::possible;

/// The clusters with the port of their members and their virtual address.
const CLUSTERS: [(&str, u16, &str); 2] =
    [("db", 26_780, "10.77.0.201"), ("web", 26_770, "10.77.0.200")];

/// Writes the files of all clusters into the shared directory.
fn write_import(site: &Site) {
    for (cluster, port, shared) in CLUSTERS {
        let directory = site.witnessed().with_file_name("boss-import").join(cluster);
        let write = |file: &str, text: &str| {
            let path = directory.join(file);
            fs::create_dir_all(path.parent().expect("a directory")).expect("our own directory");
            fs::write(path, text).expect("our own file");
        };
        let members = (0..NAMES.len()).map(|host| {
            let (name, address) = (member(host), address(host));
            write(&format!("nodes/{name}.toml"), &format!("[node]\nname = \"{name}\"\n"));
            format!("[[member]]\nname = \"{name}\"\naddress = \"{address}:{port}\"\n")
        });
        let members: String = members.collect();
        let head = format!("[cluster]\nname = \"{cluster}\"\n[election]\nhold-off = \"1s\"\n");
        let tail = format!("[[address]]\naddress = [\"{shared}\"]\n");
        write("cluster.toml", &format!("{head}{members}{tail}"));
        let hook = format!(
            "#!/bin/sh\ncase $1 in\npromote) touch /run/{cluster}-job ;;\n\
             demote) rm -f /run/{cluster}-job ;;\nesac\n"
        );
        write("hooks.d/50-job", &hook);
        let executable = fs::Permissions::from_mode(0o755);
        fs::set_permissions(directory.join("hooks.d/50-job"), executable).expect("our own file");
    }
}

fn member(host: usize) -> String {
    format!("server-{}", host + 1)
}

/// Waits until one host has the address of a cluster, and returns it.
fn holder(site: &Site, (cluster, _, shared): (&str, u16, &str)) -> usize {
    until(&format!("one host acts for {cluster}"), || {
        let line = format!("ip -o address show to {shared}; ls /run/{cluster}-job 2>/dev/null");
        let acts = |host: &usize| site.machine(*host).run(&line).text.lines().count() == 2;
        let hosts: Vec<_> = (0..NAMES.len()).filter(acts).collect();
        if let [host] = hosts[..] { Some(host) } else { None }
    })
}

#[test]
fn two_clusters_are_installed_with_one_bundle_and_each_can_be_moved_alone() {
    let Some((tree, packages)) = possible() else { return };
    let mut site = Site::booted(&tree, &packages, NAMES.len());
    site.at_once(|machine| drop(machine.done("dpkg --install /mnt/shared/boss.deb")));
    write_import(&site);
    site.machine(0).done(
        "cd /mnt/shared && bossctl ca init web db &&
         for node in server-1 server-2 server-3; do
             bossctl ca issue $node --bundle $node.bundle --config boss-import || exit 1
         done",
    );
    site.at_once(|machine| {
        let host = NAMES.iter().position(|name| *name == machine.name()).expect("one of them");
        let bundle = format!("/mnt/shared/{}.bundle", member(host));
        let told = machine.done(&format!("bossctl install-bundle {bundle}"));
        // Type what it says.
        let (_, next) = told.split_once("and run\n").expect("the next steps");
        assert!(next.ends_with("  systemctl enable --now bossd@db bossd@web\n"), "{told}");
        for line in next.lines() {
            machine.done(line);
        }
    });
    let [db, web] = CLUSTERS.map(|cluster| holder(&site, cluster));

    let machine = site.machine(db);
    let told = until("both clusters are safe", || {
        let told = machine.run("bossctl status");
        told.success.then_some(told.text)
    });
    for part in ["== bossd@db ==\ncluster  db,", "\n\n== bossd@web ==\ncluster  web,"] {
        assert!(told.contains(part), "{told}");
    }
    let told = machine.run("bossctl drain");
    assert!(!told.success && told.text.contains("`bossctl -i db status`"), "{}", told.text);

    // The commands that it recommends are about the same cluster.
    let told = machine.done("bossctl -i db drain --wait");
    let undo = told.lines().find_map(|line| line.strip_prefix("undo: ")).expect("it says how");
    assert_eq!(undo, format!("bossctl -i db undrain {}", member(db)));
    machine.done(undo);
    assert_ne!(holder(&site, CLUSTERS[0]), db);
    assert_eq!(holder(&site, CLUSTERS[1]), web);

    // One that is stopped is shown, and the other one still answers.
    machine.done("systemctl stop bossd@web");
    let told = machine.run("bossctl status; echo status $?").text;
    for part in ["cluster  db,", "`systemctl start bossd@web`", "status 69\n"] {
        assert!(told.contains(part), "no {part:?} in {told}");
    }

    machine.done("dpkg --purge boss");
    let left = machine.run(
        "ls -d /etc/boss* /var/lib/boss* /run/boss* /etc/systemd/system/*.wants/boss* 2>/dev/null",
    );
    assert_eq!(left.text, "");
}
