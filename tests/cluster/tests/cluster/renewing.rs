//! Certificates renew themselves through the member that has the authority, and the authority is
//! replaced by one command. The boss must stay.

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use bossctl::ca;
use control::model::{Level, Status};
use harness::certificate::issue_between;
use harness::{Bed, Seen};

use crate::reloading::reload;
use crate::steps::patient;
use crate::three;

const HOUR: i64 = 3_600;
const DAY: i64 = 24 * HOUR;

fn tls(bed: &Bed, index: usize) -> PathBuf {
    bed.node(index).dir.join("tls")
}

/// Replaces a node's certificate with one that is valid from and to the given times, in seconds
/// from now.
fn give(bed: &Bed, index: usize, from: i64, to: i64) {
    issue_between(&bed.dir().join("ca"), &bed.node(index).name, from, to, &tls(bed, index));
}

/// Lets a node sign with the authority in this directory.
pub(crate) fn let_sign(bed: &Bed, index: usize, authority: &Path) {
    let file = bed.node(index).dir.join("node.toml");
    let text = fs::read_to_string(&file).expect("ours");
    assert!(text.contains("[tls]\n"), "{text}");
    let setting = format!("[tls]\nauthority = {:?}\n", authority.to_string_lossy());
    fs::write(&file, text.replace("[tls]\n", &setting)).expect("ours");
}

fn names(directory: &Path) -> BTreeSet<String> {
    let entries = fs::read_dir(directory).expect("ours");
    entries.map(|entry| entry.expect("ours").file_name().into_string().expect("ASCII")).collect()
}

/// Waits until the answer of each node matches a condition.
fn each(bed: &mut Bed, what: &str, matches: impl Fn(&Status) -> bool) {
    bed.until(what, |seen| {
        seen.iter().all(|seen| Seen::status(seen).is_some_and(&matches)).then_some(())
    });
}

/// Returns whether the certificate of every member is valid for two years.
fn all_new(status: &Status) -> bool {
    let days = |member: &control::model::Member| member.certificate.map(|it| it.days_left);
    status.quorum.connected == 3 && status.members.iter().all(|it| days(it) >= Some(729))
}

#[test]
fn certificates_at_the_end_of_a_short_life_renew_themselves_and_the_boss_stays() {
    let mut bed = Bed::prepare(&three());
    for index in 0..3 {
        give(&bed, index, -3 * HOUR, HOUR);
    }
    let keys: Vec<_> =
        (0..3).map(|index| fs::read(tls(&bed, index).join("node.key")).expect("ours")).collect();
    let_sign(&bed, 0, &bed.dir().join("ca"));
    bed.start_all().expect("started");
    let boss = bed.boss();
    each(&mut bed, "new certificates everywhere", all_new);
    for (index, old) in keys.iter().enumerate() {
        let directory = tls(&bed, index);
        let key = directory.join("node.key");
        assert_ne!(fs::read(&key).expect("ours"), *old, "a new key");
        assert_eq!(fs::metadata(&key).expect("ours").permissions().mode() & 0o077, 0);
        // The old files are removed after the reload.
        harness::until("the old files are gone", || {
            let wanted = ["ca.crt", "node.cluster", "node.crt", "node.key"].map(str::to_owned);
            (names(&directory) == BTreeSet::from(wanted)).then_some(())
        });
    }
    bed.agree_on(&boss);
    // The installed files are valid at the next start.
    let other = (boss.index + 1) % 3;
    bed.node(other).stop();
    assert!(bed.gone(other).expect("ended").success());
    bed.start_node(other).expect("started");
    each(&mut bed, "all are connected", all_new);
    bed.agree_on(&boss);
    let effects = bed.judge(Some(&boss));
    assert_eq!(effects.len(), 1, "nothing was demoted: {effects:?}");
}

#[test]
fn status_warns_of_an_expiry_only_where_the_certificate_cannot_renew_itself() {
    let mut bed = Bed::prepare(&three());
    // More than a third of its life is left, so it is not renewed yet.
    give(&bed, 1, -DAY, 5 * DAY + HOUR);
    bed.start_all().expect("started");
    let boss = bed.boss();
    let warns = |status: &Status, words: &str| {
        let reasons = &status.posture.reasons;
        status.posture.level == Level::Degraded && reasons.iter().any(|it| it.contains(words))
    };
    let name = bed.node(1).name.clone();
    let expiry = format!("the certificate of {name} expires in 5 days");
    each(&mut bed, "a warning without an authority", |status| warns(status, &expiry));

    // The authority can be used after a reload, without a restart.
    let authority = bed.dir().join("ca");
    let_sign(&bed, 0, &authority);
    assert!(reload(&bed, 0).taken);
    let safe = |status: &Status| status.posture.level == Level::Safe;
    each(&mut bed, "no warning with an authority", safe);

    let key = authority.join("ca.key");
    fs::set_permissions(&key, fs::Permissions::from_mode(0o644)).expect("ours");
    each(&mut bed, "the reason and the expiry", |status| {
        warns(status, "ca.key: only root may") && warns(status, &expiry)
    });
    fs::set_permissions(&key, fs::Permissions::from_mode(0o600)).expect("ours");
    each(&mut bed, "no warning any more", safe);
    bed.agree_on(&boss);
    bed.judge(Some(&boss));
}

#[test]
fn the_authority_is_replaced_by_one_command_without_a_failover() {
    let mut bed = Bed::prepare(&patient());
    let authority = bed.dir().join("ca");
    let_sign(&bed, 0, &authority);
    bed.start_all().expect("started");
    let boss = bed.boss();
    each(&mut bed, "all are connected", |status| status.quorum.connected == 3);

    let old = fs::read(authority.join("ca.crt")).expect("ours");
    ca::replace(&authority, &mut io::sink()).expect("made");
    // It may be in use already.
    let new = fs::read(authority.join("ca.next.crt"));
    let new = new.or_else(|_| fs::read(authority.join("ca.crt"))).expect("made");
    let trust = |bed: &Bed, index| fs::read(tls(bed, index).join("ca.crt")).expect("ours");
    for index in 0..3 {
        harness::until("a ca.crt with the new authority", || {
            let found = trust(&bed, index);
            found.windows(new.len()).any(|part| part == new).then_some(())
        });
    }
    harness::until("the new authority signs", || {
        (fs::read(authority.join("ca.crt")).ok()? == new).then_some(())
    });
    for index in 0..3 {
        harness::until("a ca.crt with the new authority alone", || {
            (trust(&bed, index) == new).then_some(())
        });
    }
    harness::until("the old authority is gone", || {
        let left = names(&authority).into_iter().filter(|name| name.starts_with("ca."));
        (left.collect::<Vec<_>>() == ["ca.crt", "ca.key"]).then_some(())
    });
    assert_ne!(old, new);
    bed.logged(0, "the authority is replaced");
    each(&mut bed, "all are connected", |status| status.quorum.connected == 3);
    bed.agree_on(&boss);
    // A node that starts now needs only the new authority.
    let other = (boss.index + 1) % 3;
    bed.node(other).stop();
    assert!(bed.gone(other).expect("ended").success());
    bed.start_node(other).expect("started");
    each(&mut bed, "it is back", |status| status.quorum.connected == 3);
    bed.agree_on(&boss);
    let effects = bed.judge(Some(&boss));
    assert_eq!(effects.len(), 1, "nothing was demoted: {effects:?}");
}
