//! Certificates, keys and the authority change while the cluster runs. The boss must stay, and
//! invalid files must change nothing and be reported.

use std::fs;
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use bossctl::ca;
use control::model::{Certificate, Level, Member, Status};
use control::reload::Effect;
use harness::certificate::{authority_until, issue_between};
use harness::{Bed, bossd, until};

use crate::reloading::{effects, reload};
use crate::steps::{all_say, patient, whole};
use crate::three;

const DAY: i64 = 86_400;

fn tls(bed: &Bed, index: usize, file: &str) -> PathBuf {
    bed.node(index).dir.join("tls").join(file)
}

fn renew(bed: &Bed, index: usize, authority: &Path, key: ca::RenewKey) {
    let node = bed.node(index);
    let to = node.dir.join("tls");
    let request = ca::Issue { node: &node.name, dir: authority, to: Some(&to), addresses: &[] };
    ca::renew(&request, key, &mut io::sink()).unwrap_or_else(|error| panic!("{error}"));
}

fn certificate(bed: &Bed, index: usize) -> Certificate {
    until("a status with a certificate", || bed.node(index).status().ok()?.certificate)
}

/// Waits until all three nodes are connected with each other.
fn connected(bed: &mut Bed) {
    bed.until("all are connected", |seen| {
        let all = |status: &Status| status.quorum.connected == 3;
        seen.iter().all(|seen| seen.status().is_some_and(all)).then_some(())
    });
}

/// Returns whether a node has closed a connection because of its certificate.
fn has_ended_one(bed: &Bed, index: usize) -> bool {
    let log = fs::read(bed.node(index).log()).unwrap_or_default();
    String::from_utf8_lossy(&log).contains(ENDED_ONE)
}

const ENDED_ONE: &str = "reconnecting, because its certificate is from an authority";

#[test]
fn certificates_keys_and_the_authority_change_node_by_node_without_a_failover() {
    let mut bed = Bed::start(&patient());
    let boss = bed.boss();
    connected(&mut bed);
    let (old, new) = (bed.dir().join("ca"), bed.dir().join("new-ca"));

    for index in 0..3 {
        let before = certificate(&bed, index);
        renew(&bed, index, &old, ca::RenewKey::Another);
        let outcome = reload(&bed, index);
        let wanted = [("tls.certificate", Effect::Taken), ("tls.key", Effect::Taken)];
        assert_eq!(effects(&outcome), wanted, "{outcome:?}");
        let told = until("the new certificate", || {
            Some(certificate(&bed, index)).filter(|now| now.fingerprint != before.fingerprint)
        });
        assert!(told.days_left >= 729, "{told:?}");
        bed.agree_on(&boss);
    }

    ca::init(&new, "test", &mut io::sink()).expect("made");
    let pem = |dir: &Path| fs::read_to_string(dir.join("ca.crt")).expect("made");
    let both = pem(&old) + &pem(&new);
    for index in 0..3 {
        fs::write(tls(&bed, index, "ca.crt"), &both).expect("ours");
        let outcome = reload(&bed, index);
        assert_eq!(effects(&outcome), [("tls.ca", Effect::Taken)], "{outcome:?}");
    }
    for index in 0..3 {
        renew(&bed, index, &new, ca::RenewKey::Keep);
        assert!(reload(&bed, index).taken);
        bed.agree_on(&boss);
    }
    // So far the connections from the start were kept.
    assert!((0..3).all(|index| !has_ended_one(&bed, index)));
    for index in 0..3 {
        fs::write(tls(&bed, index, "ca.crt"), pem(&new)).expect("ours");
        let outcome = reload(&bed, index);
        assert!(outcome.taken, "{outcome:?}");
        // Connections with certificates of the old authority are closed and replaced. The last node
        // has none of them left.
        if index < 2 {
            bed.logged(index, ENDED_ONE);
        }
        connected(&mut bed);
        bed.agree_on(&boss);
    }
    // A node that starts now knows the cluster by the new authority alone.
    let other = (boss.index + 1) % 3;
    bed.node(other).stop();
    assert!(bed.gone(other).expect("ended").success());
    bed.start_node(other).expect("started");
    connected(&mut bed);
    bed.agree_on(&boss);
    // A node that has not seen both authorities together does not know the cluster. A node with a
    // new identity starts with the new authority alone.
    bed.node(other).stop();
    assert!(bed.gone(other).expect("ended").success());
    fs::remove_file(bed.node(other).dir.join("state/authorities")).expect("it was written");
    bed.start_node(other).expect("started");
    assert_eq!(bed.gone(other).expect("ended").code(), Some(65), "the state is another cluster's");
    let state = bed.node(other).dir.join("state");
    fs::remove_dir_all(&state).expect("ours");
    bed.start_node(other).expect("started");
    bed.until("it has its vote back", |seen| {
        let status = seen[other].status()?;
        let follows = status.boss.as_ref().is_some_and(|it| it.node == boss.name);
        let votes = status.member(&status.node).is_some_and(Member::votes_now);
        (status.quorum.connected == 3 && votes && follows).then_some(())
    });
    let effects = bed.judge(Some(&boss));
    assert_eq!(effects.len(), 1, "nothing was demoted: {effects:?}");
}

/// Replaces a node's certificate with one that is valid from and to the given times, in seconds
/// from now.
fn give(bed: &Bed, index: usize, from: i64, to: i64) {
    let node = bed.node(index);
    issue_between(&bed.dir().join("ca"), &node.name, from, to, &node.dir.join("tls"));
}

/// The expected text of the answer, and the change that causes it.
type Fault<'a> = (&'a str, &'a dyn Fn(&Bed));

#[test]
fn files_that_are_wrong_are_not_taken_and_the_answer_says_why() {
    let mut bed = Bed::start(&three());
    let boss = bed.boss();
    let index = boss.index;
    let files = ["ca.crt", "node.crt", "node.key"];
    let sound: Vec<_> =
        files.iter().map(|file| fs::read(tls(&bed, index, file)).expect("there")).collect();
    let before = certificate(&bed, index);
    let foreign = bed.dir().join("another-ca");
    ca::init(&foreign, "test", &mut io::sink()).expect("made");
    let issued = bed.dir().join("issued");
    let name = bed.node(index).name.clone();
    let request = ca::Issue { node: &name, dir: &foreign, to: Some(&issued), addresses: &[] };
    ca::issue(&request, &mut io::sink()).expect("issued");

    let take = |bed: &Bed, names: &[&str]| {
        for name in names {
            fs::copy(issued.join(name), tls(bed, index, name)).expect("copied");
        }
    };
    let faults: [Fault<'_>; 7] = [
        ("node.key: is not the key of", &|bed| take(bed, &["node.key"])),
        ("another authority issued it", &|bed| take(bed, &["node.crt", "node.key"])),
        ("contains no authority of this cluster", &|bed| take(bed, &files)),
        ("node.crt: expired on", &|bed| give(bed, index, -2 * DAY, -DAY)),
        ("node.crt: is not valid before", &|bed| give(bed, index, DAY, 2 * DAY)),
        ("node.key: cannot be read", &|bed| {
            fs::remove_file(tls(bed, index, "node.key")).expect("there");
        }),
        ("ca.crt: contains no readable certificate", &|bed| {
            fs::write(tls(bed, index, "ca.crt"), "nothing").expect("ours");
        }),
    ];
    for (why, fault) in faults {
        fault(&bed);
        let outcome = reload(&bed, index);
        assert!(!outcome.taken && outcome.changes.is_empty(), "{outcome:?}");
        assert!(outcome.problems.iter().any(|it| it.contains(why)), "{why}: {outcome:?}");
        assert_eq!(certificate(&bed, index).fingerprint, before.fingerprint, "{why}");
        for (file, bytes) in files.iter().zip(&sound) {
            let at = tls(&bed, index, file);
            fs::write(&at, bytes).expect("ours");
            fs::set_permissions(&at, fs::Permissions::from_mode(0o600)).expect("ours");
        }
        bed.agree_on(&boss);
    }
    let outcome = reload(&bed, index);
    assert!(outcome.taken && outcome.changes.is_empty(), "{outcome:?}");
    // No other node was affected.
    connected(&mut bed);
    let effects = bed.judge(Some(&boss));
    assert_eq!(effects.len(), 1, "nothing was demoted: {effects:?}");
}

#[test]
fn a_certificate_that_is_not_yet_valid_is_waited_for_and_may_be_at_the_next_start() {
    let mut bed = Bed::prepare(&three());
    // As with a clock that is behind after a boot. The delay is longer than a start takes, and
    // shorter than bossd waits.
    give(&bed, 0, 4, DAY);
    let node = bed.node(0);
    let mut command = node.command(&bossd());
    let output = command.arg("--config").arg(node.config()).output().expect("it runs");
    let said = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(69), "{said}");
    assert!(said.contains("is not valid before") && said.contains("Waiting up to"), "{said}");
    bed.start_all().expect("started");
    connected(&mut bed);
}

#[test]
fn a_certificate_that_ends_soon_or_cannot_be_read_is_told_before_it_matters() {
    let mut bed = Bed::start(&three());
    let boss = bed.boss();
    all_say(&mut bed, "the certificates of all members", |status| {
        status.members.iter().all(|member| member.certificate.is_some())
    });
    let index = boss.index;
    let told = |bed: &mut Bed, asked: usize, words: &str| {
        bed.until(&format!("a posture with {words:?}"), |seen| {
            let status = seen[asked].status()?;
            let reasons = &status.posture.reasons;
            let degraded = status.posture.level == Level::Degraded;
            (degraded && reasons.iter().any(|it| it.contains(words))).then_some(())
        });
    };
    let name = bed.node(index).name.clone();
    give(&bed, index, -DAY, 5 * DAY + 60);
    assert!(reload(&bed, index).taken);
    // Each node reports it, whichever is asked, about connections that use the previous
    // certificate.
    for asked in 0..3 {
        told(&mut bed, asked, &format!("the certificate of {name} expires in 5 days"));
        let status = bed.status_of(asked);
        let days = |it: &Member| it.certificate.map(|it| it.days_left);
        assert!(status.members.iter().all(|it| days(it).is_some()), "{status:?}");
        assert_eq!(status.member(&name).and_then(days), Some(5));
    }
    assert_eq!(certificate(&bed, index).days_left, 5);

    renew(&bed, index, &bed.dir().join("ca"), ca::RenewKey::Keep);
    assert!(reload(&bed, index).taken);
    bed.until("postures that are SAFE again", |seen| {
        let safe = |status: &Status| status.posture.level == Level::Safe;
        seen.iter().all(|seen| seen.status().is_some_and(safe)).then_some(())
    });
    // Noticed without a request: the next start would fail.
    let key = tls(&bed, index, "node.key");
    let away = key.with_extension("away");
    fs::rename(&key, &away).expect("ours");
    told(&mut bed, index, "node.key: cannot be read");
    assert!(certificate(&bed, index).trouble.is_some_and(|why| why.contains("node.key")));
    fs::rename(&away, &key).expect("ours");
    bed.until("no trouble any more", |seen| {
        seen[index].status()?.certificate.as_ref()?.trouble.is_none().then_some(())
    });
    bed.agree_on(&boss);
    bed.judge(Some(&boss));
}

#[test]
fn all_members_warn_of_one_whose_authority_ends_soon() {
    let mut bed = Bed::start(&three());
    whole(&mut bed);
    let ending = authority_until(&bed.dir().join("ca"), 4 * DAY + 3_600);
    fs::write(tls(&bed, 2, "ca.crt"), ending).expect("ours");
    assert!(reload(&bed, 2).taken);
    let of_gamma = "the certificate of gamma expires in 4 days";
    for (asked, text) in
        [of_gamma, of_gamma, "the authority of test expires in 4"].iter().enumerate()
    {
        bed.until(text, |seen| {
            let posture = &seen[asked].status()?.posture;
            let is_told = posture.reasons.iter().any(|it| it.starts_with(text));
            (is_told && posture.level == Level::Degraded).then_some(())
        });
    }
    let report = bed.check(2).expect("valid");
    assert!(report.contains("valid for 4 more days, until its authority expires"), "{report}");
}

#[test]
fn a_cluster_whose_authority_has_expired_keeps_its_state_with_a_new_one() {
    let mut bed = Bed::start(&three());
    let boss = whole(&mut bed);
    let cluster_id = bed.status_of(0).cluster_id;
    let (expired, new) = (authority_until(&bed.dir().join("ca"), -DAY), bed.dir().join("new-ca"));
    ca::init(&new, "test", &mut io::sink()).expect("made");
    let both = expired + &fs::read_to_string(new.join("ca.crt")).expect("made");
    for index in 0..3 {
        bed.host_dies(index);
    }
    for index in 0..3 {
        fs::write(tls(&bed, index, "ca.crt"), &both).expect("ours");
        let refusal = bed.check(index).expect_err("that is step 2").to_string();
        assert!(refusal.contains("replace it by hand, without step 2"), "{refusal}");
        renew(&bed, index, &new, ca::RenewKey::Keep);
    }
    bed.start_all().expect("started");
    let next = bed.boss_after(&boss);
    assert_eq!(bed.status_of(next.index).cluster_id, cluster_id);
    bed.judge(Some(&next));
}
