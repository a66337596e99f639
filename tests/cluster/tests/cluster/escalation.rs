//! `on-fence-failure = "stop-units"` without systemd: the executor's calls of systemctl, their
//! order, and its reaction to the answers. `tests/systemd` tests it with systemd.

use std::ffi::OsString;
use std::fs::{self, OpenOptions, Permissions};
use std::io::Write;
use std::net::UdpSocket;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use bossctl::playground::cluster::{Place, Plan};
use bossctl::playground::ports::reserve;
use harness::{Acting, Bed, acting};
use nix::sys::signal::{Signal, kill};
use tempfile::TempDir;

use crate::hooks_under_fire::{does, jobs};

/// A replacement for systemctl that records each call. `target` contains the state of the target.
/// polite.service ends when it is stopped, stubborn.service only when it is killed. While `busy`
/// exists, there is no answer.
const SYSTEMCTL: &str = r#"#!/bin/sh
d=${0%/*}
[ ! -e "$d/busy" ] || exec sleep 9
while [ "${1#--no-}" != "$1" ]; do shift; done
echo "$*" >>"$d/asked"
case "$1" in
show)
    shift 3
    for unit; do
        state=active
        if [ -e "$d/ended-$unit" ]; then state=inactive; fi
        printf 'Id=%s\nActiveState=%s\n' "$unit" "$state"
        if [ "$unit" = boss.target ]; then cat "$d/target"; fi
        echo
    done ;;
stop) : >"$d/ended-polite.service" ;;
kill) : >"$d/ended-stubborn.service" ;;
esac
"#;

/// `seconds` is the time for the escalation. A test that needs its last quarter, which is for the kills,
/// must give more: a busy machine may need a second for a few calls of systemctl.
fn start(target: &str, seconds: u32) -> (Bed, Acting, TempDir) {
    let at = tempfile::tempdir().expect("a directory");
    let program = at.path().join("systemctl");
    fs::write(&program, SYSTEMCTL).expect("ours");
    fs::set_permissions(&program, Permissions::from_mode(0o755)).expect("ours");
    fs::write(at.path().join("target"), target).expect("ours");
    let held: Vec<_> = (0..3).map(|_| reserve(UdpSocket::bind).expect("a port")).collect();
    // A real systemd of this host must get no order.
    let path =
        format!("SYSTEMCTL_FORCE_BUS=1 PATH={}:$PATH exec \"$0\" \"$@\"", at.path().display());
    let launcher: Vec<_> = ["/bin/sh", "-c", &path].map(OsString::from).to_vec();
    let place = |socket: &UdpSocket| Place {
        address: socket.local_addr().expect("bound"),
        launcher: launcher.clone(),
    };
    let places: Vec<_> = held.iter().map(place).collect();
    drop(held);
    let timing = format!("profile = \"lan\"\nfence-window = \"{}ms\"", seconds * 1_400);
    let mut bed = Bed::prepare_at(&Plan { timing, ..jobs() }, &places);
    for index in 0..bed.size() {
        // [hooks] is the last section of the file.
        let file = OpenOptions::new().append(true).open(bed.node(index).dir.join("node.toml"));
        let line =
            format!("on-fence-failure = \"stop-units\"\nescalation-timeout = \"{seconds}s\"\n");
        file.and_then(|mut file| file.write_all(line.as_bytes())).expect("appended");
    }
    bed.start_all().expect("started");
    let boss = bed.boss();
    (bed, boss, at)
}

fn asked(at: &Path) -> Vec<String> {
    let text = fs::read_to_string(at.join("asked")).unwrap_or_default();
    text.lines().map(str::to_owned).collect()
}

/// Kills the elector of the boss, whose demote hook then fails.
fn cannot_let_go(bed: &Bed, boss: &Acting) {
    does(bed, boss.index, "demote", "exit 1\n");
    kill(bed.elector_of(boss.index), Signal::SIGKILL).expect("killed");
}

#[test]
fn an_escalation_stops_and_kills_the_units_so_that_the_next_boss_need_not_wait() {
    let (mut bed, first, at) =
        start("ConsistsOf=polite.service\nWants=network.target stubborn.service\n", 10);
    cannot_let_go(&bed, &first);
    bed.logged(first.index, "the units of boss.target are inactive: polite.service, stubborn");
    let second = bed.boss_after(&first);
    let line = bed.logged(second.index, &format!("became boss, epoch {} ", second.epoch));
    assert!(!line.contains("waited out"), "{line}");
    let asked = asked(at.path());
    let place = |what: &str| {
        asked.iter().position(|line| line == what).unwrap_or_else(|| panic!("{what}: {asked:?}"))
    };
    let stopped = place("stop --no-block boss.target polite.service stubborn.service");
    // Only the unit that had not ended by itself.
    assert!(stopped < place("kill --signal=KILL -- stubborn.service"), "{asked:?}");
    bed.judge(Some(&second));
}

#[test]
fn an_escalation_does_not_need_the_answer_of_a_busy_service_manager() {
    let (mut bed, first, at) = start("ConsistsOf=polite.service\n", 3);
    let followers = bed.node(first.index).dir.join("run/followers");
    fs::write(followers, "polite.service\n").expect("ours");
    fs::write(at.path().join("busy"), "").expect("ours");
    cannot_let_go(&bed, &first);
    bed.logged(first.index, "the units of boss.target are inactive: polite.service");
    let second = bed.boss_after(&first);
    let line = bed.logged(second.index, &format!("became boss, epoch {} ", second.epoch));
    assert!(!line.contains("waited out"), "{line}");
    bed.judge(Some(&second));
}

#[test]
fn an_escalation_without_a_unit_to_stop_does_not_release_the_claim() {
    let (mut bed, first, at) = start("ConsistsOf=\nWants=network.target\n", 3);
    cannot_let_go(&bed, &first);
    bed.logged(first.index, "no unit follows boss.target: nothing could be stopped");
    bed.logged(first.index, "the job may still be active on this node");
    let second =
        bed.until("another boss", |seen| acting(seen).filter(|acting| acting.epoch > first.epoch));
    let line = bed.logged(second.index, &format!("became boss, epoch {} ", second.epoch));
    assert!(line.contains("waited out"), "{line}");
    let is_harmless = |line: &String| line.starts_with("show ") || line.ends_with(" boss.target");
    assert!(asked(at.path()).iter().all(is_harmless));
    bed.judge(Some(&second));
}
