//! The store of two servers in trouble: wrong credentials, a record that is deleted or restored, and a
//! store that breaks its word (election/PROTOCOL.md 6).

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::process::Command;

use control::model::Status;
use harness::certificate::issue_between;
use harness::store::{CHECK_WRITER, Mood, NO_PROBER, RECORD_READER, StoreServer, TIE};
use harness::{Bed, until};

use crate::hooks_under_fire::ctl;
use crate::pair::{
    prepare, promises, ready, start, start_with, tie, two, with_credentials, with_reader_keys,
    with_s3_keys,
};
use crate::reloading::reload;
use crate::state_directory::wipe;
use crate::steps::{all_say, nobody_acts, renewals, restart, stop_all};

#[test]
fn credentials_that_would_prevent_a_failover_are_noticed_at_once() {
    let (_store, mut bed, boss) = start();
    let follower = 1 - boss.index;
    with_credentials(&bed, "aws_acess_key_id = boss\n");
    let (code, said) = ctl(&bed, follower, &["reload", "--wait"]);
    assert!(code == Some(1) && said.contains("store.key: line 1"), "{said}");

    with_reader_keys(&bed);
    assert!(reload(&bed, follower).taken);
    let alarm = format!("{} cannot use {TIE}: since 2", bed.node(follower).name);
    let is_alarm = |text: &String| text.contains(&alarm) && text.contains(" UTC, a write fails");
    let has_alarm = |status: &Status| status.posture.reasons.iter().any(is_alarm);
    all_say(&mut bed, "that the follower cannot write", has_alarm);
    for (index, warning) in [(boss.index, "Do not stop"), (follower, "Before you stop")] {
        let (_, said) = ctl(&bed, index, &["drain", "--dry-run"]);
        assert!(said.contains(warning), "{said}");
    }
    restart(&mut bed, follower);
    all_say(&mut bed, "the same after a restart", has_alarm);
    with_s3_keys(&bed);
    assert!(reload(&bed, follower).taken);
    all_say(&mut bed, "that it can write again", |status| !has_alarm(status));
    let keys = format!("aws_access_key_id = {RECORD_READER}\naws_secret_access_key = x\n");
    with_credentials(&bed, &keys);
    assert!(reload(&bed, follower).taken);
    all_say(&mut bed, "that it cannot even try a write", has_alarm);
}

fn with_check_writer_keys(bed: &Bed) {
    with_credentials(
        bed,
        &format!("aws_access_key_id = {CHECK_WRITER}\naws_secret_access_key = x\n"),
    );
}

fn gives_reason(status: &Status, text: &str) -> bool {
    status.posture.reasons.iter().any(|reason| reason.contains(text))
}

/// Runs `bossd --check-store` for a server.
fn check_store(bed: &Bed, index: usize) -> std::process::Output {
    let mut command = Command::new(harness::bossd());
    command.arg("--check-store").arg(bed.node(index).config()).output().expect("it runs")
}

#[test]
fn a_follower_notices_that_it_may_write_everything_but_the_record() {
    let (_store, mut bed, boss) = start();
    let (follower, why) = (1 - boss.index, "but not the record itself");
    with_check_writer_keys(&bed);
    assert!(reload(&bed, follower).taken);
    all_say(&mut bed, "the reason", |status| gives_reason(status, why));
    let output = check_store(&bed, follower);
    assert!(
        !output.status.success() && String::from_utf8_lossy(&output.stderr).contains(why),
        "{output:?}"
    );
    restart(&mut bed, follower);
    all_say(&mut bed, "the same after a restart", |status| gives_reason(status, why));
    with_s3_keys(&bed);
    assert!(reload(&bed, follower).taken);
    all_say(&mut bed, "that it may write again", |status| !gives_reason(status, why));
}

#[test]
fn new_credentials_can_be_checked_before_they_are_installed() {
    let (_store, bed, boss) = start();
    let node = bed.node(boss.index);
    let new = node.dir.join("new.key");
    for (user, status, wanted) in [
        (CHECK_WRITER, 1, "but not the record itself"),
        (NO_PROBER, 0, "has not shown whether this server may write"),
        ("next", 0, "new.key"),
    ] {
        fs::write(&new, format!("aws_access_key_id = {user}\naws_secret_access_key = x\n"))
            .expect("written");
        fs::set_permissions(&new, fs::Permissions::from_mode(0o600)).expect("our own file");
        let mut command = Command::new(harness::bossctl());
        command.args(["store", "check", "--credentials", "new.key"]).arg(node.config());
        let output = command
            .current_dir(&node.dir)
            .env("BOSSD", harness::bossd())
            .output()
            .expect("it runs");
        let said = String::from_utf8([output.stdout, output.stderr].concat()).expect("text");
        assert!(output.status.code() == Some(status) && said.contains(wanted), "{said}");
        assert!(!said.contains("bossctl reload"), "{said}");
        assert_eq!(said.contains("has not shown"), user == NO_PROBER, "{said}");
    }
}

#[test]
fn a_store_that_breaks_after_its_check_is_noticed_before_the_next_one() {
    let (store, mut bed, boss) = start();
    let follower = 1 - boss.index;
    let file = bed.node(follower).dir.join("state/store.json");
    until("the result of the first check", || fs::read(&file).ok());
    until("the first probe", || (store.count("PROBE web") > 0).then_some(()));
    let boss_file = bed.node(boss.index).dir.join("state/store.json");
    until("the same check of the boss", || fs::read(&boss_file).ok());
    store.set(Mood::ForgetsChecks);
    assert!(reload(&bed, follower).taken);
    bed.logged(follower, "a read still shows the former content");
    let probes = store.count("PROBE web");
    store.set(Mood::IgnoresConditions);
    assert!(reload(&bed, follower).taken);
    bed.logged(follower, "tie cannot be a witness: this store ignores If-Match");
    all_say(&mut bed, "the reason", |status| gives_reason(status, "ignores If-Match"));
    assert_eq!(store.count("PROBE web"), probes, "such a store would destroy the record");
    until("a verdict for the next start", || {
        fs::read_to_string(&file).ok().filter(|it| it.contains("If-Match"))
    });
}

#[test]
fn a_boss_that_acts_alone_refuses_a_reload_with_credentials_that_would_stop_it() {
    let (store, mut bed, first) = start();
    bed.host_dies(first.index);
    let boss = bed.boss_after(&first);
    let is_refused = |bed: &Bed, why: &str| {
        let (code, said) = ctl(bed, boss.index, &["reload", "--wait"]);
        let said = said.split_whitespace().collect::<Vec<_>>().join(" ");
        assert!(
            code == Some(1) && said.contains("needs the store") && said.contains(why),
            "{said}"
        );
        assert!(!said.contains("A changed file needs"), "{said}");
    };
    let warns = |bed: &Bed| {
        let alarms = bed.status_of(boss.index).alarms;
        alarms.iter().any(|alarm| alarm.text.contains("a restart would use them"))
    };
    with_credentials(&bed, "user = boss\npassword = of-etcd\n");
    is_refused(&bed, "another kind of store");
    with_reader_keys(&bed);
    is_refused(&bed, "a write fails: the store refuses the credentials");
    with_check_writer_keys(&bed);
    is_refused(&bed, "but not the record itself");
    until("the warning", || warns(&bed).then_some(()));
    // Its promise is renewed with the former keys.
    let before = store.count("PUT web");
    until("another write", || (store.count("PUT web") > before).then_some(()));
    // It needs the store as much while the other server is being replaced.
    let remove = ["member", "remove", &first.name];
    until("the removal", || (ctl(&bed, boss.index, &remove).0 == Some(0)).then_some(()));
    is_refused(&bed, "but not the record itself");

    with_credentials(&bed, "aws_access_key_id = next\naws_secret_access_key = x\n");
    assert!(reload(&bed, boss.index).taken);
    until("the end of the warning", || (!warns(&bed)).then_some(()));
    renewals(&mut bed, &boss, 5);
    bed.judge(Some(&boss));
}

#[test]
fn a_server_whose_vote_does_not_count_is_no_reason_to_take_credentials_without_a_trial() {
    let mut plan = two();
    plan.election += "\nreadmit = false";
    let (_store, mut bed, boss) = start_with(plan);
    let wiped = 1 - boss.index;
    let name = bed.node(wiped).name.clone();
    wipe(&mut bed, wiped);
    bed.until("a server that is connected, but has lost its vote", |seen| {
        let member = seen[boss.index].status()?.member(&name)?;
        (member.connected && member.vote_lost.is_some()).then_some(())
    });
    with_reader_keys(&bed);
    let (code, said) = ctl(&bed, boss.index, &["reload", "--wait"]);
    assert!(code == Some(1) && said.contains("needs the store"), "{said}");
    renewals(&mut bed, &boss, 5);
    bed.judge(Some(&boss));
}

#[test]
fn a_client_certificate_is_named_before_it_expires_and_refused_afterwards() {
    const DAY: i64 = 86_400;
    let (_store, mut bed, boss) = start();
    let follower = 1 - boss.index;
    let install = |bed: &Bed, until| {
        issue_between(&bed.dir().join("ca"), "client", -365 * DAY, until, bed.dir());
        let read = |name| fs::read_to_string(bed.dir().join(name)).expect("issued");
        with_credentials(bed, &["node.crt", "node.key"].map(read).concat());
    };
    install(&bed, -DAY);
    let (code, said) = ctl(&bed, follower, &["reload", "--wait"]);
    assert!(
        code == Some(1) && said.contains("store.key: the client certificate expired"),
        "{said}"
    );
    assert!(bed.check(follower).is_err_and(|why| why.to_string().contains("certificate expired")));

    let warning = "the client certificate expires at 2";
    install(&bed, 3 * DAY);
    assert!(bed.check(follower).expect("it is still valid").contains(warning));
    assert!(reload(&bed, follower).taken);
    let alarm =
        format!("{} needs new credentials for {TIE}, because {warning}", bed.node(follower).name);
    let has_alarm = |status: &Status| status.posture.reasons.iter().any(|it| it.contains(&alarm));
    all_say(&mut bed, "that the certificate expires", has_alarm);
    let log = bed.node(follower).log();
    until("a line in the log", || fs::read_to_string(&log).ok()?.contains(warning).then_some(()));

    install(&bed, 300 * DAY);
    assert!(reload(&bed, follower).taken);
    all_say(&mut bed, "that it was replaced", |status| !has_alarm(status));
}

#[test]
fn a_store_that_ignores_conditions_gets_no_vote() {
    gets_no_vote(Mood::IgnoresConditions, "this store ignores If-Match (Garage does)");
}

#[test]
fn a_store_that_would_bring_back_a_deleted_record_fails_each_check() {
    let why = "this store ignores If-Match if the object is missing";
    let (store, bed) = gets_no_vote(Mood::Revives, why);
    // The second check finds the object of the first, and the third finds what the second has brought back.
    for (mood, fails) in [(Mood::Good, false), (Mood::Revives, true), (Mood::Revives, true)] {
        store.set(mood);
        let output = check_store(&bed, 0);
        let says_why = String::from_utf8_lossy(&output.stderr).contains(why);
        assert_eq!((says_why, output.status.success()), (fails, !fails), "{output:?}");
        let warns = String::from_utf8_lossy(&output.stderr).contains("The cluster uses this store");
        assert_eq!(warns, fails, "{output:?}");
    }
}

fn gets_no_vote(mood: Mood, why: &str) -> (StoreServer, Bed) {
    let store = StoreServer::start();
    store.set(mood);
    let mut bed = prepare(&store.address("web"));
    bed.start_all().expect("started");
    let boss = bed.boss();
    all_say(&mut bed, "the reason", |status| {
        let trouble = tie(status).and_then(|tie| tie.store.as_ref()?.trouble.as_deref());
        trouble.is_some_and(|trouble| trouble.contains(why))
    });
    let logged = bed.logged(boss.index, "tie cannot be a witness");
    assert!(logged.contains(why), "{logged}");
    assert_eq!(store.count("PUT web"), 0, "only the check writes, beside the record");
    bed.judge(Some(&boss));
    (store, bed)
}

#[test]
fn a_deleted_record_gets_a_new_life_by_itself() {
    let (store, mut bed, boss) = start();
    let life = |bed: &Bed, index: usize| {
        let status = bed.status_of(index);
        tie(&status).and_then(|tie| tie.incarnation.clone())
    };
    let before = life(&bed, boss.index);
    stop_all(&mut bed);
    store.delete("web");
    bed.start_node(boss.index).expect("started");
    bed.until("the cause", |seen| {
        let reasons = seen[boss.index].status()?.posture.reasons.join("\n");
        reasons.contains("its record is missing: was it deleted?").then_some(())
    });
    bed.logged(boss.index, "its record is missing");
    bed.until("a store that answers", |seen| {
        tie(seen[boss.index].status()?)?.connected.then_some(())
    });
    bed.start_node(1 - boss.index).expect("started");
    bed.until("another life of the record", |seen| {
        let now = tie(seen[0].status()?)?.incarnation.clone();
        (now.is_some() && now != before).then_some(())
    });
    let boss = ready(&mut bed);
    assert_ne!(life(&bed, boss.index), before);
    bed.judge(Some(&boss));
}

#[test]
fn the_boss_replaces_a_record_that_only_the_other_server_has_missed() {
    let (store, mut bed, boss) = start();
    let life = |status: &Status| tie(status)?.incarnation.clone();
    let before = life(&bed.status_of(boss.index));
    store.delete("web");
    reload(&bed, 1 - boss.index);
    bed.until("another life of the record", |seen| {
        life(seen[boss.index].status()?).filter(|now| Some(now) != before.as_ref())
    });
    assert_eq!(ready(&mut bed), boss);
    bed.judge(Some(&boss));
}

#[test]
fn the_boss_replaces_a_restored_record_that_only_the_other_server_has_read() {
    let (store, mut bed, boss) = start();
    let life = |status: &Status| tie(status)?.incarnation.clone();
    let before = life(&bed.status_of(boss.index));
    let reload_until = |bed: &Bed, index, request| {
        let count = store.count(request);
        reload(bed, index);
        until(request, || (store.count(request) > count).then_some(()));
    };
    reload_until(&bed, boss.index, "PUT web");
    // From now on, the boss leaves the record alone.
    ready(&mut bed);
    reload_until(&bed, 1 - boss.index, "GET web");
    store.restore(1);
    reload(&bed, 1 - boss.index);
    bed.until("another life of the record", |seen| {
        life(seen[boss.index].status()?).filter(|now| Some(now) != before.as_ref())
    });
    assert_eq!(ready(&mut bed), boss);
    bed.judge(Some(&boss));
}

#[test]
fn the_check_of_a_new_cluster_refuses_the_record_of_another_one_with_the_same_name() {
    let (store, _in_use, _) = start();
    let new = prepare(&store.address("web"));
    with_s3_keys(&new);
    let output = check_store(&new, 0);
    let said = String::from_utf8_lossy(&output.stderr);
    assert!(!output.status.success() && said.contains("record of another cluster"), "{output:?}");
}

#[test]
fn the_check_finds_a_store_that_only_the_cluster_lists() {
    let (store, bed, boss) = start();
    let node = bed.node(boss.index);
    let text = fs::read_to_string(node.config()).expect("its file");
    until("the copy of the settings", || {
        let copy = fs::read_to_string(node.dir.join("tls/node.cluster")).ok()?;
        copy.contains("\"tie\"").then_some(())
    });
    let check = |flag: &str| {
        let mut command = Command::new(harness::bossd());
        let output = command.arg(flag).arg(node.config()).output().expect("it runs");
        let said = [output.stdout, output.stderr].concat();
        (output.status.code(), String::from_utf8_lossy(&said).into_owned())
    };
    let address = store.address("web");
    fs::write(node.config(), text.replace(&address, &store.address("other"))).expect("written");
    let (_, said) = check("--check");
    assert!(said.contains(&format!("witness, {address}")), "{said}");

    fs::write(node.config(), harness::observers::without(&text, &["tie"])).expect("written");
    for flag in ["--check", "--check-store"] {
        let (code, said) = check(flag);
        assert!(code == Some(0) && said.contains("add the section [store]"), "{said}");
    }
    let own = node.dir.join("node.toml");
    let text = fs::read_to_string(&own).expect("its file");
    fs::write(own, format!("{text}\n[store]\n")).expect("written");
    let (code, said) = check("--check-store");
    assert!(code == Some(0) && !said.contains("add the section"), "{said}");
    // These would do for another kind of store.
    with_credentials(&bed, "user = boss\npassword = secret\n");
    let (code, said) = check("--check");
    assert!(code == Some(78) && said.contains("store.key"), "{code:?}: {said}");
}

#[test]
fn a_boss_that_needs_a_restored_record_demotes() {
    demotes_after(|store| store.restore(1));
}

#[test]
fn a_boss_that_needs_a_forgetful_store_demotes() {
    demotes_after(|store| store.set(Mood::Forgets));
}

/// Lets the store break its word while the boss acts alone.
fn demotes_after(fault: impl FnOnce(&StoreServer)) {
    let (store, mut bed, boss) = start();
    let other = 1 - boss.index;
    bed.host_dies(other);
    promises(&store, 2);
    fault(&store);
    nobody_acts(&mut bed);
    bed.judge(None);
    all_say(&mut bed, "the reason", |status| {
        tie(status).and_then(|tie| tie.store.as_ref()).is_some_and(|store| store.broke_its_word)
    });
    store.set(Mood::Good);
    bed.start_node(other).expect("started");
    let after = bed.boss_after(&boss);
    bed.judge(Some(&after));
}

#[test]
fn a_reload_says_that_the_first_store_needs_a_restart() {
    let mut bed = Bed::prepare(&harness::plan(&["alpha"]));
    bed.start_all().expect("started");
    bed.boss();
    let says_it = |bed: &Bed| reload(bed, 0).notes.iter().any(|it| it.contains("without a store"));
    assert!(!says_it(&bed));
    let text = fs::read_to_string(bed.node(0).config()).expect("a file");
    fs::write(bed.node(0).config(), text + "\n[store]\n").expect("written");
    assert!(says_it(&bed));
    restart(&mut bed, 0);
    bed.boss();
    assert!(!says_it(&bed));
}
