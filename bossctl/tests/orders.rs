//! Tests the subcommands that can take the role of boss away from a node: their preview, `--wait`,
//! and the confirmation of dangerous ones. The daemon is a thread that sends prepared replies.

mod daemon;

use std::fs::File;
use std::io::Write;
use std::path::Path;
use std::process::{Command, Output, Stdio};

use control::interface::RefusalKind;
use control::varlink::Reply;
use daemon::{Daemon, bossctl, done, expect, foreseen, status_with};
use nix::pty::openpty;
use serde_json::{Value, json};

const NOW: u64 = 1_790_000_007;

/// Returns a status of a stream, with this boss and epoch.
fn seen(boss: &str, epoch: u64) -> Reply {
    let status = status_with(|status| {
        status["boss"]["node"] = boss.into();
        status["boss"]["epoch"] = epoch.into();
    });
    Reply { continues: true, ..status }
}

fn nobody_acts() -> Reply {
    Reply { continues: true, ..status_with(|status| status["boss"] = Value::Null) }
}

fn stderr(output: &Output) -> String {
    String::from_utf8(output.stderr.clone()).expect("text")
}

#[test]
fn a_switchover_that_waits_ends_when_the_new_boss_acts_or_another() {
    let wait = ["switchover", "--to", "beta", "--wait"];
    let elsewhere = vec![seen("alpha", NOW), seen("gamma", NOW + 1)];
    let connections = |stream| vec![vec![foreseen(|_| {})], vec![done("alpha hands over")], stream];
    let daemon = Daemon::new(connections(elsewhere));
    let output = bossctl(&daemon.socket(), &wait);
    expect(&output, 1, "gamma did, epoch 1790000008");
    assert!(stderr(&output).contains("beta is held off"), "why not: {}", stderr(&output));

    let there = vec![seen("alpha", NOW), seen("alpha", NOW), nobody_acts(), seen("beta", NOW + 1)];
    let daemon = Daemon::new(connections(there));
    let output = bossctl(&daemon.socket(), &wait);
    expect(&output, 0, "beta became boss, epoch 1790000008");
    let told = stderr(&output);
    let step =
        |line: &'_ str| line.trim_start().split_once("  ").expect("a time and a step").1.to_owned();
    let steps: Vec<String> = told.lines().map(step).collect();
    let wanted = [
        "alpha is boss, epoch 1790000007",
        "alpha is leader, and there is no boss",
        "beta is boss, epoch 1790000008",
    ];
    assert_eq!(steps, wanted, "each once");
    let calls = daemon.calls();
    assert_eq!(calls[0].method, "io.boss.Cluster.PreviewOrder");
    let order = json!({ "order": "switchover", "node": "beta", "force": null });
    assert_eq!(calls[0].parameters, order);
    assert_eq!(calls[1].parameters, json!({ "to": "beta" }));
    assert!(calls[2].more);
}

#[test]
fn a_resignation_that_waits_ends_with_another_boss_and_says_if_it_is_the_same() {
    let wait = ["resign", "--wait"];
    let connections = |stream| vec![vec![foreseen(|_| {})], vec![done("the boss resigns")], stream];
    let daemon = Daemon::new(connections(vec![seen("alpha", NOW), seen("alpha", NOW + 1)]));
    let output = bossctl(&daemon.socket(), &wait);
    expect(&output, 1, "no other node took over: alpha is boss again");
    // The witness gamma could not have taken over.
    let why = "beta is held off: promote failed (10-database exited with status 1 after 140 ms; ";
    assert!(stderr(&output).contains(why), "{}", stderr(&output));
    assert!(stderr(&output).ends_with("--since=-10min` on beta\n"), "{}", stderr(&output));
    let daemon = Daemon::new(connections(vec![nobody_acts(), seen("beta", NOW + 1)]));
    expect(&bossctl(&daemon.socket(), &wait), 0, "beta became boss");
}

#[test]
fn a_drained_boss_is_waited_for_until_a_successor_acts_if_there_can_be_one() {
    let drained = |boss: Option<&str>| {
        let status = status_with(|status| {
            status["members"][0]["drained"] = json!({ "reason": null, "until_s": null });
            status["members"][0]["role"] = json!(null);
            match boss {
                Some(boss) => {
                    status["boss"]["node"] = boss.into();
                    status["boss"]["epoch"] = (NOW + 1).into();
                }
                None => status["boss"] = Value::Null,
            }
        });
        Reply { continues: true, ..status }
    };
    let order = [foreseen(|_| {}), done("alpha is drained")].map(|reply| vec![reply]);
    let stream = vec![seen("alpha", NOW), drained(None), drained(Some("beta"))];
    let daemon = Daemon::new([&order[..], &[stream]].concat());
    let output = bossctl(&daemon.socket(), &["drain", "alpha", "--wait"]);
    expect(&output, 0, "alpha is out of service; the boss is beta");

    // The command is repeated while alpha demotes, so the answer has no epoch.
    let again = [foreseen(|_| {}), Reply::last(json!({ "text": "alpha is drained" }))];
    let again = again.map(|reply| vec![reply]);
    let daemon = Daemon::new([&again[..], &[vec![drained(None), drained(Some("beta"))]]].concat());
    let output = bossctl(&daemon.socket(), &["drain", "alpha", "--wait"]);
    expect(&output, 0, "alpha is out of service; the boss is beta");

    // With `--force` and without a possible successor, the command does not wait for one.
    let alone = foreseen(|preview| preview["successor"] = Value::Null);
    let order = [alone, done("alpha is drained")].map(|reply| vec![reply]);
    let daemon = Daemon::new([&order[..], &[vec![drained(None)]]].concat());
    let output = bossctl(&daemon.socket(), &["drain", "alpha", "--force", "--wait"]);
    expect(&output, 0, "alpha is out of service; there is no boss");
}

#[test]
fn a_wait_goes_on_after_a_restart_of_the_daemon() {
    let order = [foreseen(|_| {}), done("the boss resigns")].map(|reply| vec![reply]);
    let streams = [vec![seen("alpha", NOW)], Vec::new(), vec![seen("beta", NOW + 1)]];
    let daemon = Daemon::new([&order[..], &streams].concat());
    expect(&bossctl(&daemon.socket(), &["resign", "--wait"]), 0, "beta became boss");

    // If the daemon stays away, the command must not be repeated: the next boss would resign too.
    let daemon = Daemon::new(order.to_vec());
    let output = bossctl(&daemon.socket(), &["resign", "--wait", "--timeout", "200ms"]);
    expect(&output, 75, "the change was accepted");
    assert!(!stderr(&output).contains("try again"), "{}", stderr(&output));
}

#[test]
fn a_daemon_that_has_just_started_does_not_show_that_there_is_no_boss() {
    let drained = |has_leader: bool| {
        let status = status_with(|status| {
            status["members"][0]["drained"] = json!({ "reason": null, "until_s": null });
            status["members"][0]["role"] = json!(null);
            status["members"][0]["leader"] = has_leader.into();
            status["boss"] = Value::Null;
        });
        Reply { continues: true, ..status }
    };
    let alone = foreseen(|preview| preview["successor"] = Value::Null);
    let order = [alone, done("alpha is drained")].map(|reply| vec![reply]);
    let streams = [Vec::new(), vec![drained(false), seen("alpha", NOW), drained(true)]];
    let daemon = Daemon::new([&order[..], &streams].concat());
    let output = bossctl(&daemon.socket(), &["drain", "alpha", "--force", "--wait"]);
    expect(&output, 0, "alpha is leader, and there is no boss");
}

#[test]
fn a_reason_or_a_name_that_the_daemon_would_refuse_is_wrong_usage() {
    let (nowhere, long) = (Path::new("/nowhere/sock"), "a".repeat(201));
    expect(&bossctl(nowhere, &["drain", "--reason", &long]), 64, "at most 200 bytes");
    expect(&bossctl(nowhere, &["pause", "--reason", "a\tb"]), 64, "control character");
    // As from a file with the line ends of Windows.
    for verb in [&["drain"][..], &["switchover", "--to"], &["member", "remove"], &["explain"]] {
        expect(&bossctl(nowhere, &[verb, &["beta\r"]].concat()), 64, "control character");
    }
}

#[test]
fn a_wait_that_is_over_says_what_is_missing_and_ends_with_75() {
    let unsafe_now = Reply {
        continues: true,
        ..status_with(|status| {
            status["boss"] = Value::Null;
            status["posture"] = json!({ "level": "unsafe", "reasons": ["there is no quorum"] });
        })
    };
    let order = [foreseen(|_| {}), done("the boss resigns"), unsafe_now].map(|reply| vec![reply]);
    let daemon = Daemon::new(order.to_vec());
    let output = bossctl(&daemon.socket(), &["resign", "--wait", "--timeout", "0s"]);
    expect(&output, 75, "no successor has become boss (there is no quorum)");
    expect(&output, 75, "the boss resigns\nundo: bossctl undrain beta\n");
}

/// Returns the golden preview: a switchover to gamma, which is a witness.
fn refused() -> Reply {
    let golden = include_str!("../../control/tests/preview.json");
    Reply::last(json!({ "preview": serde_json::from_str::<Value>(golden).expect("golden") }))
}

#[test]
fn an_order_that_would_be_refused_is_not_sent_and_the_candidates_are_listed() {
    let daemon = Daemon::new(vec![vec![refused()]]);
    let output = bossctl(&daemon.socket(), &["switchover", "--to", "gamma", "--wait"]);
    expect(&output, 1, "bossctl: gamma cannot take over: it is a witness");
    expect(&output, 1, "  beta could be boss\n  gamma could not be boss: it is a witness\n");
    assert!(output.stdout.is_empty());
    let calls = daemon.calls();
    assert_eq!(calls.len(), 1, "there was no further connection");
    assert_eq!(calls[0].method, "io.boss.Cluster.PreviewOrder");
}

#[test]
fn a_refusal_that_is_foreseen_has_the_exit_code_of_the_refusal() {
    for (kind, code) in [
        (RefusalKind::UnknownNode, 1),
        (RefusalKind::NotBoss, 1),
        (RefusalKind::NobodyEligible, 1),
        (RefusalKind::NoQuorum, 75),
        (RefusalKind::TryAgain, 75),
        (RefusalKind::Refused, 1),
    ] {
        for dry in [&["--dry-run"][..], &[]] {
            let no = foreseen(|preview| {
                preview["accepted"] = false.into();
                preview["refusal"] = kind.name().into();
                preview["text"] = "because of this".into();
            });
            let daemon = Daemon::new(vec![vec![no]]);
            let verb = [&["drain", "beta"], dry].concat();
            expect(&bossctl(&daemon.socket(), &verb), code, "because of this");
        }
    }
}

#[test]
fn a_dry_run_shows_the_expected_result_and_changes_nothing() {
    let yes = "alpha would demote, and beta would take over";
    for verb in [&["resign"][..], &["force-resign"], &["drain"], &["switchover", "--to", "beta"]] {
        let daemon = Daemon::new(vec![vec![foreseen(|_| {})], vec![foreseen(|_| {})]]);
        let output = bossctl(&daemon.socket(), &[verb, &["--dry-run"]].concat());
        expect(&output, 0, yes);
        expect(&output, 0, "beta would take over");
        let output = bossctl(&daemon.socket(), &[verb, &["--dry-run", "--json"]].concat());
        let document: Value = serde_json::from_slice(&output.stdout).expect("JSON");
        assert_eq!((&document["text"], output.status.code()), (&yes.into(), Some(0)));
        assert!(daemon.calls().iter().all(|call| call.method.ends_with(".PreviewOrder")));
    }
    let daemon = Daemon::new(vec![vec![refused()]]);
    let verb = ["switchover", "--to", "gamma", "--dry-run"];
    let output = bossctl(&daemon.socket(), &verb);
    assert_eq!(output.status.code(), Some(1));
    assert_eq!(String::from_utf8_lossy(&output.stdout), include_str!("preview.txt"));
}

#[test]
fn confirm_dead_requires_the_name_of_the_node_twice() {
    let nowhere = Path::new("/nonexistent/sock");
    expect(&bossctl(nowhere, &["confirm-dead", "beta"]), 64, "--yes beta");
    let other = ["confirm-dead", "beta", "--yes", "gamma"];
    expect(&bossctl(nowhere, &other), 64, "nothing was done");
    let daemon = Daemon::new(vec![vec![done("beta is confirmed to be off")]]);
    let meant = ["confirm-dead", "beta", "--yes", "beta"];
    expect(&bossctl(&daemon.socket(), &meant), 0, "beta is confirmed to be off");
    let call = daemon.calls().remove(0);
    assert_eq!(call.method, "io.boss.Cluster.ConfirmDead");
    assert_eq!(call.parameters, json!({ "node": "beta", "again": "beta" }));
}

/// Runs a subcommand on a terminal and types this line.
fn typed(socket: &Path, arguments: &[&str], line: &str) -> Output {
    let terminal = openpty(None, None).expect("a terminal");
    let child = Command::new(env!("CARGO_BIN_EXE_bossctl"))
        .args(arguments)
        .env_clear()
        .env("BOSS_SOCKET", socket)
        .stdin(Stdio::from(terminal.slave))
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("it runs");
    let mut keys = File::from(terminal.master);
    keys.write_all(line.as_bytes()).expect("typed");
    child.wait_with_output().expect("ours")
}

#[test]
fn on_a_terminal_the_name_is_typed_after_the_risk_was_told() {
    let daemon = Daemon::new(vec![vec![done("beta is confirmed to be off")]]);
    let output = typed(&daemon.socket(), &["confirm-dead", "beta"], "beta\n");
    expect(&output, 0, "two nodes may act as boss at once");
    expect(&output, 0, "beta is confirmed to be off");
    assert_eq!(daemon.calls().len(), 1);
    for wrong in ["gamma\n", "yes\n", "\n", "\u{4}"] {
        let output = typed(Path::new("/nonexistent/sock"), &["confirm-dead", "beta"], wrong);
        expect(&output, 1, "the name does not match beta: nothing was done");
    }
}

#[test]
fn force_new_cluster_needs_the_name_of_the_cluster() {
    let verb = "force-new-cluster";
    expect(&bossctl(Path::new("/nonexistent/sock"), &[verb]), 64, "--confirm CLUSTER");
    let done = || vec![done("beta is the only member of the cluster now")];
    let daemon = Daemon::new(vec![done()]);
    expect(&bossctl(&daemon.socket(), &[verb, "--confirm", "web"]), 0, "only member");
    let call = daemon.calls().remove(0);
    assert_eq!(call.method, "io.boss.Cluster.ForceNewCluster");
    assert_eq!(call.parameters, json!({ "cluster": "web" }));

    let status = || vec![status_with(|_| {})];
    let daemon = Daemon::new(vec![status(), done()]);
    let output = typed(&daemon.socket(), &[verb], "web\n");
    expect(&output, 0, "beta becomes the only member of cluster web");
    expect(&output, 0, "It forgets the others (alpha, gamma)");
    expect(&output, 0, "two nodes may act as boss at once");
    assert_eq!(daemon.calls().len(), 2);
    let daemon = Daemon::new(vec![status()]);
    let output = typed(&daemon.socket(), &[verb], "yes\n");
    expect(&output, 1, "the name does not match web: nothing was done");
}
