//! A cluster of installed hosts grows from one server to five and shrinks to three. Each of these
//! gets a new disk, and at the end the authority is replaced. A client of the web site at the
//! address of the boss may notice the planned moves only.
//!
//! The commands are those of the manual: FIRST STEPS in boss(7), NEW SERVERS and AUTHORITY in
//! bossctl(8), MEMBERS AND ADDRESSES in bossd(8).

use std::fs;

use harness::{Acting, Seen, boot_ns, until};
use network::{Client, SHARED, SharedAddress, WebSite, address};
use systemd::{Machine, Site, Tree};

use crate::failovers::is_served;
use crate::possible;

#[test]
fn a_cluster_grows_shrinks_and_is_renewed_and_a_web_client_notices_only_the_planned_moves() {
    let Some((tree, packages)) = possible() else { return };
    let mut site = Site::switched_off(&tree, &packages, SERVERS);
    site.at_once(install);
    // Other machines would take processor time from the client.
    site.alone();
    let first = found(&mut site);
    let _web_site = WebSite::start(site.lan()).expect("a web site");
    let holders = SharedAddress::watch(site.lan()).expect("a watch over the address");
    let client = Client::start(site.lan(), &[]).expect("a client");
    // A new link may lose the first ARP request, which is repeated after a second.
    is_served(&client, ALPHA);
    let begin = boot_ns();

    for (host, voters) in (BETA..SERVERS).zip(2..) {
        join(&mut site, ALPHA, host);
        all_vote(&site, voters);
        site.agree_on(&first);
    }
    // The newest server can do the job as well. Its removal moves the boss back.
    let second = hand_over(&site, &first, EPSILON);
    for host in [DELTA, EPSILON] {
        let name = site.machine(host).name();
        obey(site.machine(ALPHA), &format!("bossctl member remove {name}"));
        site.machine(host).done("systemctl disable --quiet --now bossd");
        site.count_out(host);
    }
    let third = site.boss_after(&second);
    assert_eq!(third.index, ALPHA);
    site.nobody_waited(&third);
    all_vote(&site, 3);

    replace(&mut site, &tree, ALPHA, GAMMA);
    restore(&mut site, &tree, BETA);
    site.agree_on(&third);
    // Alpha has the authority and is the boss. Both move to beta first.
    site.machine(ALPHA).done("cp -a /etc/boss/ca /mnt/shared/");
    site.machine(BETA).done(&format!("cp -a /mnt/shared/ca /etc/boss/ && {SIGN}"));
    site.machine(BETA).done("bossctl reload --wait");
    let fourth = hand_over(&site, &third, BETA);
    replace(&mut site, &tree, BETA, ALPHA);

    replace_authority(&site, BETA);
    all_vote(&site, 3);
    for host in STAY {
        site.machine(host).done("bossctl wait --for safe --timeout 20s || bossctl status");
    }
    site.agree_on(&fourth);

    is_served(&client, BETA);
    let effects = site.judge(Some(&fourth));
    assert_eq!(effects.len(), 1 + PLANNED_MOVES, "{effects:?}");
    assert_eq!(holders.doubles(), Ok(Vec::new()));
    let waits = client.waits_ms(begin);
    let longest = &waits[..2 * PLANNED_MOVES];
    println!("a web client without an answer, the longest times: {longest:.0?} ms");
    assert!(longest[0] < LONGEST_MS, "{longest:.0?} ms");
    assert!(longest[PLANNED_MOVES] < UNNOTICED_MS, "more than the planned moves: {longest:.0?} ms");
}

/// Boots a new machine, and installs boss with the hook and the address that all servers have.
fn install(machine: &mut Machine) {
    machine.boot();
    machine.done(&format!(
        "dpkg --install /mnt/shared/boss.deb &&
         ln -s /mnt/shared/witness.log /etc/boss/witness.log &&
         install -m 0755 /mnt/shared/10-witness /etc/boss/hooks.d/ &&
         printf '[[address]]\\naddress = [\"{SHARED}\"]\\n' >/etc/boss/node.toml"
    ));
}

/// Founds a cluster of one server, which signs certificates, and returns the boss.
fn found(site: &mut Site) -> Acting {
    let machine = site.machine(ALPHA);
    // The profile for virtual machines: with two voters, the boss needs both to answer in time.
    let config = format!(
        "[cluster]\nname = \"web\"\n[timing]\nprofile = \"vm\"\n\
         [[member]]\nname = \"alpha\"\naddress = \"{}:26770\"\n",
        address(ALPHA)
    );
    fs::write(machine.path("/root/cluster.toml"), config).expect("the machine's own disk");
    machine.done(&format!(
        "cd /root && bossctl ca init --dir /etc/boss/ca web &&
         bossctl ca issue --dir /etc/boss/ca --bundle alpha.bundle --config cluster.toml alpha &&
         bossctl install-bundle alpha.bundle && rm alpha.bundle && {SIGN} &&
         bossd --check && systemctl enable --quiet --now bossd"
    ));
    site.count_in(ALPHA);
    site.boss()
}

/// Lets a server join. `signer` is the member with the authority.
fn join(site: &mut Site, signer: usize, host: usize) {
    let create = format!("bossctl token create --for {} --voter", site.machine(host).name());
    // The cluster needs a moment to notice that a server is lost, and only then replaces it.
    let told = until(&create, || {
        let output = site.machine(signer).run(&create);
        output.success.then_some(output.text)
    });
    let next = told.lines().map(str::trim).find(|line| line.starts_with("bossctl join "));
    obey(site.machine(host), next.unwrap_or_else(|| panic!("no command in {told}")));
    start(site, host);
}

fn start(site: &mut Site, host: usize) {
    site.machine(host).done("bossd --check && systemctl enable --quiet --now bossd");
    site.count_in(host);
}

/// Replaces a server that is lost with its disk. The new one gets the vote of the old one.
fn replace(site: &mut Site, tree: &Tree, signer: usize, host: usize) {
    install(site.replace(host, tree));
    join(site, signer, host);
    all_vote(site, 3);
}

/// Gives a server a new disk, with /etc/boss from a backup. It gets its vote back by itself.
/// The members have changed since its cluster.toml was written.
fn restore(site: &mut Site, tree: &Tree, host: usize) {
    site.machine(host).done("tar -C /etc -cf /mnt/shared/backup.tar boss");
    install(site.replace(host, tree));
    site.machine(host).done("tar -C /etc -xf /mnt/shared/backup.tar");
    start(site, host);
    all_vote(site, 3);
}

/// Makes another server the boss, and returns it.
pub(crate) fn hand_over(site: &Site, boss: &Acting, host: usize) -> Acting {
    let (machine, to) = (site.machine(boss.index), site.machine(host).name());
    until(&format!("{to} may take over"), || {
        let ask = format!("bossctl switchover --to {to} --dry-run");
        machine.run(&ask).success.then_some(())
    });
    machine.done(&format!("bossctl switchover --to {to} --wait"));
    let next = site.boss_after(boss);
    assert_eq!(next.index, host);
    site.nobody_waited(&next);
    next
}

/// Replaces the authority, and waits until no server trusts the old one.
fn replace_authority(site: &Site, signer: usize) {
    let machine = site.machine(signer);
    machine.done("bossctl ca replace");
    let new = machine.done("cat /etc/boss/ca/ca.next.crt");
    let has_new = |host: usize, file: &str| {
        let found = fs::read_to_string(site.machine(host).path(file));
        found.is_ok_and(|found| found == new).then_some(())
    };
    until("the new authority signs", || has_new(signer, "/etc/boss/ca/ca.crt"));
    for host in STAY {
        until("only the new authority is trusted", || has_new(host, "/etc/boss/tls/ca.crt"));
    }
    until("the old authority is gone", || {
        (machine.done("ls /etc/boss/ca") == "ca.crt\nca.key\n").then_some(())
    });
}

/// Waits until all servers of the cluster say that this number of voters is connected.
fn all_vote(site: &Site, voters: u32) {
    until(&format!("{voters} voters are connected"), || {
        let is_so = |seen: &Seen| match seen {
            Seen::Down => true,
            Seen::Silent => false,
            Seen::Up(status) => status.quorum.voters == voters && status.quorum.connected == voters,
        };
        site.seen().iter().all(is_so).then_some(())
    });
}

/// Runs a command, and repeats it while its exit status says to try again later. Returns its
/// output.
pub(crate) fn obey(machine: &Machine, line: &str) -> String {
    until(line, || {
        let said = machine.done(&format!("{line} || {{ [ $? = 75 ] && echo {LATER}; }}"));
        (!said.contains(LATER)).then_some(said)
    })
}

const SERVERS: usize = 5;
const ALPHA: usize = 0;
const BETA: usize = 1;
const GAMMA: usize = 2;
const DELTA: usize = 3;
const EPSILON: usize = 4;
/// The servers that stay in the cluster.
const STAY: [usize; 3] = [ALPHA, BETA, GAMMA];
/// To epsilon, back to alpha, and to beta.
const PLANNED_MOVES: usize = 3;
/// A planned move takes less without other load (`failovers`).
const UNNOTICED_MS: f64 = 150.0;
/// With this profile, the loss of the boss would take longer.
const LONGEST_MS: f64 = 500.0;
/// Lets a server sign certificates with the authority in /etc/boss/ca.
const SIGN: &str = "printf '[tls]\\nauthority = \"/etc/boss/ca\"\\n' >>/etc/boss/node.toml";
/// Printed instead of a result if a command is to be repeated.
const LATER: &str = "exit status 75";
