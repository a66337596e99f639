//! `bossctl member` and the changes of members by `bossctl apply`, against a daemon that sends
//! prepared replies.

#[allow(dead_code, reason = "other tests use the rest")]
mod daemon;

use std::fs::File;
use std::io::Write;
use std::process::{Command, Output, Stdio};

use control::interface::{Refusal, RefusalKind};
use control::varlink::{Call, Fault, Reply};
use daemon::{Daemon, bossctl, done, expect, foreseen, golden, status_with};
use nix::pty::openpty;
use serde_json::{Value, json};

/// Returns the golden comparison, which has another priority and a new member, after this change.
fn compared(change: impl FnOnce(&mut Value)) -> Reply {
    let golden = include_str!("../../control/tests/comparison.json");
    let mut comparison: Value = serde_json::from_str(golden).expect("golden");
    change(&mut comparison);
    Reply::last(json!({ "comparison": comparison }))
}

/// The same without gamma in the file.
fn without_gamma() -> Reply {
    compared(|comparison| {
        let remove = json!({
            "change": "remove", "node": "gamma", "address": null, "kind": null, "priority": null
        });
        comparison["members"].as_array_mut().expect("a list").push(remove);
    })
}

/// Adds delta to a status, as a voter.
fn delta_votes(status: &mut Value) {
    let members = status["members"].as_array_mut().expect("a list");
    let mut delta = members[0].clone();
    delta["name"] = "delta".into();
    members.push(delta);
}

fn methods(calls: &[Call]) -> Vec<&str> {
    calls.iter().map(|call| call.method.rsplit('.').next().expect("a name")).collect()
}

#[test]
fn each_change_of_a_member_is_one_call() {
    let cases = [
        (&["add", "delta", "d:7"][..], json!(["add", "delta", "d:7", "voter", null])),
        (
            &["add", "--kind", "observer", "--priority", "7", "delta", "d:7"],
            json!(["add", "delta", "d:7", "observer", 7]),
        ),
        (&["remove", "gamma"], json!(["remove", "gamma", null, null, null])),
        (&["set-kind", "gamma", "witness"], json!(["set_kind", "gamma", null, "witness", null])),
        (&["set-address", "gamma", "g:7"], json!(["set_address", "gamma", "g:7", null, null])),
    ];
    for (words, wanted) in cases {
        let daemon = Daemon::new(vec![vec![done("it is done")]]);
        let output = bossctl(&daemon.socket(), &[&["member"][..], words].concat());
        expect(&output, 0, "it is done\nundo: ");
        let call = daemon.calls().remove(0);
        assert_eq!(call.method, "io.boss.Cluster.ChangeMember");
        let fields = ["change", "node", "address", "kind", "priority"];
        assert_eq!(json!(fields.map(|field| &call.parameters[field])), wanted, "{words:?}");
    }
}

#[test]
fn the_members_are_listed_as_a_table_or_as_the_daemon_sent_them() {
    let daemon = Daemon::new(vec![vec![status_with(|_| {})]; 2]);
    let output = bossctl(&daemon.socket(), &["member", "list"]);
    assert_eq!(String::from_utf8_lossy(&output.stdout), include_str!("members.txt"));
    let output = bossctl(&daemon.socket(), &["member", "list", "--json"]);
    let printed: Value = serde_json::from_slice(&output.stdout).expect("JSON");
    assert_eq!((&printed, output.status.code()), (&golden()["members"], Some(0)));
}

#[test]
fn apply_changes_the_members_first_and_removes_one_only_if_that_is_asked_for() {
    let apply = ["apply", "--yes", "/dev/null"];
    let daemon = Daemon::new(vec![
        vec![without_gamma()],
        vec![done("delta is a member")],
        vec![done("the settings are published")],
    ]);
    let output = bossctl(&daemon.socket(), &apply);
    expect(&output, 0, "delta is a member\ngamma stays a member, although it is not in the file\n");
    expect(&output, 0, "the settings are published");
    let calls = daemon.calls();
    assert_eq!(methods(&calls), ["Compare", "ChangeMember", "Apply"]);
    assert_eq!(calls[2].parameters["settings_only"], true);

    let daemon = Daemon::new(vec![
        vec![without_gamma()],
        vec![done("delta is a member")],
        vec![Reply { continues: true, ..status_with(|_| {}) }, status_with(delta_votes)],
        vec![done("gamma is no longer a member")],
        vec![done("the settings are published")],
    ]);
    let output = bossctl(&daemon.socket(), &[&apply[..], &["--remove"]].concat());
    expect(&output, 0, "gamma keeps its vote until delta can vote: waiting for that, at most 2");
    expect(&output, 0, "gamma is no longer a member\n");
    let calls = daemon.calls();
    assert_eq!(methods(&calls), ["Compare", "ChangeMember", "GetStatus", "ChangeMember", "Apply"]);
    assert_eq!(calls[3].parameters["change"], "remove");
}

#[test]
fn without_a_terminal_and_a_confirmation_the_daemon_decides_about_the_whole_file() {
    let refusal = Refusal::new(RefusalKind::Refused, "it also differs in member.delta");
    let refused = Reply::from(Fault::from(refusal));
    let daemon = Daemon::new(vec![vec![compared(|_| {})], vec![refused]]);
    expect(&bossctl(&daemon.socket(), &["apply", "/dev/null"]), 1, "differs in member.delta");
    let calls = daemon.calls();
    assert_eq!(methods(&calls), ["Compare", "Apply"]);
    assert_eq!(calls[1].parameters.get("settings_only"), None);
}

#[test]
fn a_change_that_has_to_wait_is_made_later_or_was_made_meanwhile() {
    let late = || Reply::from(Fault::from(Refusal::new(RefusalKind::TryAgain, "no answer")));
    let steps = |comparison: &mut Value| {
        comparison["differences"] = json!([{
            "key": "member.delta", "cluster": null, "file": "10.0.0.4:26770", "applies": false
        }]);
    };
    let daemon = Daemon::new(vec![
        vec![compared(steps)],
        vec![late()],
        vec![compared(steps)],
        vec![late()],
        vec![compared(|comparison| comparison["members"] = json!([]))],
    ]);
    let output = bossctl(&daemon.socket(), &["apply", "--yes", "/dev/null"]);
    expect(&output, 0, "delta is changed\n");
    let wanted = ["Compare", "ChangeMember", "Compare", "ChangeMember", "Compare"];
    assert_eq!(methods(&daemon.calls()), wanted);

    // The leader has made the change, and the node that is asked learns that later.
    let refused =
        || Reply::from(Fault::from(Refusal::new(RefusalKind::Refused, "a member already")));
    let daemon = Daemon::new(vec![
        vec![compared(steps)],
        vec![late()],
        vec![compared(steps)],
        vec![refused()],
        vec![compared(|comparison| comparison["members"] = json!([]))],
    ]);
    let output = bossctl(&daemon.socket(), &["apply", "--yes", "/dev/null"]);
    expect(&output, 0, "delta is changed\n");
    let daemon = Daemon::new(vec![vec![compared(steps)], vec![refused()]]);
    let output = bossctl(&daemon.socket(), &["apply", "--yes", "/dev/null"]);
    expect(&output, 1, "a member already");

    // A leader that was cut off has the change, but the next one will not.
    let only_here = compared(|comparison| {
        (comparison["members"], comparison["outdated"]) = (json!([]), true.into());
    });
    let daemon = Daemon::new(vec![vec![compared(steps)], vec![late()], vec![only_here]]);
    let output = bossctl(&daemon.socket(), &["apply", "--yes", "/dev/null"]);
    expect(&output, 75, "no answer");
}

#[test]
fn a_node_without_a_leader_shows_differences_but_changes_nothing() {
    let outdated = |comparison: &mut Value| comparison["outdated"] = true.into();
    let daemon = Daemon::new(vec![vec![compared(outdated)]; 2]);
    let remark = "the cluster may have changed since";
    expect(&bossctl(&daemon.socket(), &["apply", "--dry-run", "/dev/null"]), 0, remark);
    let output = bossctl(&daemon.socket(), &["apply", "--yes", "/dev/null"]);
    expect(&output, 75, "nothing was changed: try again");
}

/// Runs `apply` on a terminal and types these lines.
fn typed(daemon: &Daemon, lines: &str) -> Output {
    let terminal = openpty(None, None).expect("a terminal");
    let child = Command::new(env!("CARGO_BIN_EXE_bossctl"))
        .args(["apply", "/dev/null"])
        .env_clear()
        .env("BOSS_SOCKET", daemon.socket())
        .stdin(Stdio::from(terminal.slave))
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("it runs");
    let mut keys = File::from(terminal.master);
    keys.write_all(lines.as_bytes()).expect("typed");
    child.wait_with_output().expect("ours")
}

#[test]
fn on_a_terminal_the_changes_and_each_removal_are_confirmed() {
    let daemon = Daemon::new(vec![vec![without_gamma()]]);
    expect(&typed(&daemon, "\n"), 1, "nothing was changed");
    assert_eq!(methods(&daemon.calls()), ["Compare"]);
    let daemon = Daemon::new(vec![
        vec![without_gamma()],
        vec![done("delta is a member")],
        vec![done("the settings are published")],
    ]);
    let output = typed(&daemon, "yes\nn\n");
    expect(&output, 0, "gamma is not in the file. Remove it from the cluster? [y/N]");
    expect(&output, 0, "gamma stays a member");
    assert_eq!(methods(&daemon.calls()), ["Compare", "ChangeMember", "Apply"]);
}

fn refusing(kind: RefusalKind, text: &str) -> Vec<Reply> {
    vec![Reply::from(Fault::from(Refusal::new(kind, text)))]
}

/// The answer of the leader alpha to its own removal.
fn alpha_leads() -> Vec<Reply> {
    refusing(RefusalKind::Refused, "alpha leads the cluster, and the leader keeps its vote.")
}

/// A status in which alpha and beta can vote, and perhaps gamma.
fn voters(with_gamma: bool) -> Vec<Reply> {
    vec![status_with(|status| {
        for member in status["members"].as_array_mut().expect("a list") {
            member["connected"] = (with_gamma || member["name"] != "gamma").into();
            member["vote_lost"] = Value::Null;
        }
    })]
}

/// The replies from the refusal of alpha until this node is the next boss.
fn handover_to(node: &str, preview: Reply) -> Vec<Vec<Reply>> {
    let next = status_with(|status| {
        status["boss"]["node"] = node.into();
        status["boss"]["epoch"] = 1_790_000_008.into();
    });
    let stream = vec![Reply { continues: true, ..status_with(|_| {}) }, next];
    vec![alpha_leads(), vec![preview], voters(true), vec![done("the boss resigns")], stream]
}

#[test]
fn the_leader_hands_over_before_it_is_removed_or_gets_another_kind() {
    for words in [&["member", "remove", "alpha"][..], &["member", "set-kind", "alpha", "observer"]]
    {
        let mut replies = handover_to("beta", foreseen(|_| {}));
        replies.push(vec![done("it is done")]);
        let daemon = Daemon::new(replies);
        let told = "so it hands over first\nbeta became boss, epoch 1790000008\nit is done\nundo: ";
        expect(&bossctl(&daemon.socket(), words), 0, told);
        let calls = daemon.calls();
        let wanted =
            ["ChangeMember", "PreviewOrder", "GetStatus", "Resign", "GetStatus", "ChangeMember"];
        assert_eq!(methods(&calls), wanted);
        assert_eq!(calls[5].parameters, calls[0].parameters);
    }
}

#[test]
fn the_new_leader_is_asked_again_until_the_old_one_is_removed() {
    let mut replies = handover_to("beta", foreseen(|_| {}));
    let without_alpha = status_with(|status| {
        status["members"].as_array_mut().expect("a list").remove(0);
    });
    replies.extend([refusing(RefusalKind::Refused, "too few answer"), voters(true)]);
    replies.extend([refusing(RefusalKind::TryAgain, "the leader was lost"), vec![without_alpha]]);
    let daemon = Daemon::new(replies);
    let output = bossctl(&daemon.socket(), &["member", "remove", "alpha"]);
    expect(&output, 0, "alpha is no longer a member");
    assert_eq!(daemon.calls().len(), 9);
}

#[test]
fn a_removal_that_only_a_leader_without_a_majority_has_is_not_reported() {
    let mut replies = handover_to("beta", foreseen(|_| {}));
    let cut_off = status_with(|status| {
        status["members"].as_array_mut().expect("a list").remove(0);
        status["node"] = "beta".into();
        for key in ["lease_left_ms", "promise_left_ms", "promise_to"] {
            status["this"][key] = Value::Null;
        }
    });
    replies.extend([refusing(RefusalKind::TryAgain, "the leader was lost"), vec![cut_off]]);
    replies.push(vec![done("the next leader has removed alpha")]);
    let daemon = Daemon::new(replies);
    let output = bossctl(&daemon.socket(), &["member", "remove", "alpha"]);
    expect(&output, 0, "the next leader has removed alpha");
}

#[test]
fn the_leader_stays_if_its_handover_is_impossible_or_in_vain_or_fails() {
    let nobody = foreseen(|preview| {
        preview["accepted"] = false.into();
        preview["refusal"] = "NobodyEligible".into();
        preview["candidates"][0]["why_not"] = "it is drained".into();
    });
    let cases = [
        (vec![alpha_leads(), vec![nobody], voters(true)], "beta could not be boss: it is drained"),
        (vec![alpha_leads(), vec![foreseen(|_| {})], voters(false)], "too few voters"),
        (handover_to("alpha", foreseen(|_| {})), "alpha stays a voter"),
    ];
    for (replies, why) in cases {
        let daemon = Daemon::new(replies);
        expect(&bossctl(&daemon.socket(), &["member", "remove", "alpha"]), 1, why);
    }
}

#[test]
fn apply_lets_the_leader_hand_over_to_a_member_that_stays() {
    let remove = |node: &str| json!({ "change": "remove", "node": node });
    let file = compared(|it| it["members"] = json!([remove("alpha"), remove("beta")]));
    let preview = foreseen(|preview| {
        preview["candidates"][1] = json!({ "node": "delta", "fit": true, "why_not": null });
    });
    let mut replies = vec![vec![file], voters(true)];
    replies.extend(handover_to("delta", preview));
    replies.extend([vec![done("alpha is removed")], voters(true), vec![done("beta is removed")]]);
    replies.push(vec![done("the settings are published")]);
    let daemon = Daemon::new(replies);
    let output = bossctl(&daemon.socket(), &["apply", "--yes", "--remove", "/dev/null"]);
    expect(&output, 0, "delta became boss, epoch 1790000008\nalpha is removed\nbeta is removed\n");
    let calls = daemon.calls();
    assert_eq!(methods(&calls)[5], "Switchover");
    assert_eq!(calls[5].parameters, json!({ "to": "delta" }));
}
