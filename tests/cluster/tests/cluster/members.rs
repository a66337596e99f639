//! Members that change while the cluster runs: one is added by a command and becomes boss, and
//! another is removed. Nothing changes until every voter runs a version for that.

use std::fs;
use std::io::{BufRead, BufReader};
use std::net::UdpSocket;
use std::process::{Command, Output, Stdio};

use bossctl::playground::cluster::Place;
use bossctl::playground::ports::reserve;
use control::model::{Kind, Level, Status};
use harness::{Bed, bossctl, bossd, first_bossd, until};

use crate::hooks_under_fire::{ctl, wrote};
use crate::presence::TELLS;
use crate::remedies::{edit, free_address};
use crate::steps::{all_say, quick};
use crate::with_script;

/// Runs `bossctl member` against a node.
fn member(bed: &Bed, asked: usize, words: &[&str]) -> Output {
    let mut command = Command::new(bossctl());
    command.arg("--socket").arg(bed.node(asked).socket()).arg("member").args(words);
    command.output().expect("it runs")
}

/// Repeats the change until it is accepted, and returns the answer.
pub(crate) fn changed(bed: &Bed, asked: usize, words: &[&str]) -> String {
    until(&format!("{words:?} is accepted"), || {
        let output = member(bed, asked, words);
        output.status.success().then(|| String::from_utf8(output.stdout).expect("text"))
    })
}

/// Removes delta from the files of the others, and makes it an observer in its own. Returns its
/// address.
fn without_delta(bed: &Bed) -> String {
    let mut address = String::new();
    for index in 0..bed.size() {
        let file = bed.node(index).config();
        let text = fs::read_to_string(&file).expect("a file");
        let begin = text.find("\n[[member]]\nname = \"delta\"").expect("a member");
        let (before, delta) = text.split_at(begin);
        let (delta, after) = delta.split_at(delta.find("\n[timing]").expect("the next section"));
        let (_, its) = delta.split_once("address = \"").expect("an address");
        its.split('"').next().expect("its end").clone_into(&mut address);
        let is_delta = bed.node(index).name == "delta";
        let observer = delta.replace("\"voter\"", "\"observer\"");
        let text = format!("{before}{}{after}", if is_delta { observer.as_str() } else { "" });
        fs::write(&file, text).expect("written");
    }
    address
}

fn votes(status: &Status, name: &str) -> bool {
    status.member(name).is_some_and(|member| member.kind == Kind::Voter && member.votes_now())
}

#[test]
fn a_server_is_added_by_one_command_and_becomes_boss_and_another_is_removed() {
    let plan = quick(&["alpha", "beta", "gamma", "delta"]);
    let mut bed = Bed::prepare(&with_script(plan, "50-tells", TELLS));
    let address = without_delta(&bed);
    for index in 0..3 {
        bed.start_node(index).expect("started");
    }
    let first = bed.boss();
    let asked = (first.index + 1) % 3;
    let told = changed(&bed, asked, &["add", "delta", &address]);
    assert!(told.contains("control.sock member remove delta"), "{told}");
    bed.start_node(3).expect("started");
    all_say(&mut bed, "delta has a vote", |status| votes(status, "delta"));
    assert_eq!(bed.boss(), first, "no failover");

    let mut command = Command::new(bossctl());
    command.arg("--socket").arg(bed.node(asked).socket());
    let output = command.args(["switchover", "--to", "delta", "--wait"]).output();
    assert!(output.expect("it runs").status.success());
    let second = bed.boss_after(&first);
    assert_eq!(second.name, "delta");

    let told = changed(&bed, asked, &["remove", &first.name]);
    let undo = format!("control.sock member add --kind voter --priority 100 {} ", first.name);
    assert!(told.contains(&undo), "{told}");
    bed.node(first.index).stop();
    assert!(bed.gone(first.index).expect("ended").success());
    all_say(&mut bed, "three members without a problem, and the keys of the file", |status| {
        let is_named = status.posture.reasons.iter().any(|reason| reason.contains("member."));
        status.members.len() == 3
            && status.member(&first.name).is_none()
            && status.members.iter().all(|member| member.since_s.is_some())
            && status.posture.level == Level::Safe
            && is_named
    });
    let list = member(&bed, asked, &["list"]);
    let list = String::from_utf8(list.stdout).expect("text");
    assert_eq!(list.lines().count(), 4, "{list}");
    assert!(
        list.lines().any(|line| line.starts_with("delta ") && line.contains("until ")),
        "{list}"
    );
    // The hooks of all servers are called for a change of the list too.
    let removed = format!("{} was removed", first.name);
    for index in (0..4).filter(|index| *index != first.index) {
        until(&format!("{removed:?} for the hooks of {}", bed.node(index).name), || {
            wrote(&bed, index, "members").iter().any(|line| line.contains(&removed)).then_some(())
        });
    }
    bed.agree_on(&second);
    bed.judge(Some(&second));
}

/// The only voter that beta knows is gone, and the history has none of the bosses that it knows.
#[test]
fn a_member_returns_after_all_voters_were_replaced_and_many_bosses_have_passed() {
    let mut plan = quick(&["alpha", "beta", "delta"]);
    plan.members[1].kind = Kind::Observer;
    let mut bed = Bed::prepare(&plan);
    let address = without_delta(&bed);
    for index in 0..2 {
        bed.start_node(index).expect("started");
    }
    let first = bed.boss();
    bed.agree_on(&first);
    bed.host_dies(1);
    changed(&bed, 0, &["add", "delta", &address]);
    bed.start_node(2).expect("started");
    all_say(&mut bed, "delta has a vote", |status| votes(status, "delta"));
    for to in ["delta", "alpha"].into_iter().cycle().take(65) {
        let switchover = || ctl(&bed, 0, &["switchover", "--to", to, "--wait"]).0;
        until("a switchover", || (switchover() == Some(0)).then_some(()));
    }
    all_say(&mut bed, "a history without the first boss", |status| {
        status.history.iter().all(|entry| entry.epoch != first.epoch)
    });
    changed(&bed, 2, &["remove", "alpha"]);
    bed.host_dies(0);
    let last = bed.boss();
    bed.start_node(1).expect("started");
    bed.agree_on(&last);
    bed.judge(Some(&last));
}

#[test]
fn one_command_makes_the_boss_hand_over_and_removes_it_or_changes_its_kind() {
    let mut bed = Bed::start(&quick(&["alpha", "beta", "gamma", "delta"]));
    let first = bed.boss();
    let asked = (first.index + 1) % 4;
    until("a pause", || (ctl(&bed, asked, &["pause"]).0 == Some(0)).then_some(()));
    until("a refusal that names the pause", || {
        let (code, why) = ctl(&bed, asked, &["member", "remove", &first.name]);
        assert_ne!(code, Some(0), "{why}");
        why.contains("cannot hand over: the cluster is paused").then_some(())
    });
    until("its end", || (ctl(&bed, asked, &["resume"]).0 == Some(0)).then_some(()));
    bed.agree_on(&first);

    let told = changed(&bed, asked, &["set-kind", &first.name, "witness"]);
    let second = bed.boss_after(&first);
    assert!(told.contains(&format!("hands over first\n{} became boss", second.name)), "{told}");

    // The boss itself is asked.
    let told = changed(&bed, second.index, &["remove", &second.name]);
    assert!(told.contains(&format!("{} is no longer a member", second.name)), "{told}");
    bed.node(second.index).stop();
    assert!(bed.gone(second.index).expect("ended").success());
    let third = bed.boss_after(&second);
    assert!(told.contains(&format!("hands over first\n{} became boss", third.name)), "{told}");
    all_say(&mut bed, "a witness, and three members", |status| {
        let is_witness = status.member(&first.name).is_some_and(|it| it.kind == Kind::Witness);
        is_witness && status.member(&second.name).is_none()
    });
    assert_eq!(bed.judge(Some(&third)).len(), 3, "two planned moves");
}

#[test]
fn a_new_server_that_connects_without_an_announcement_is_added_by_auto_join() {
    let places = [(); 4].map(|()| Place { address: free_address(), launcher: Vec::new() });
    let mut bed = Bed::prepare_at(&quick(&["alpha", "beta", "gamma", "delta"]), &places);
    let address = without_delta(&bed);
    for index in 0..3 {
        let file = bed.node(index).dir.join("node.toml");
        edit(&file, "[control]", "[discovery]\nauto-join = \"observer\"\n\n[control]");
        bed.start_node(index).expect("started");
    }
    let boss = bed.boss();
    bed.logged(boss.index, "members can change");
    bed.start_node(3).expect("started");
    all_say(&mut bed, "delta is an observer at its address, and there is a boss", |status| {
        let delta = status.member("delta").filter(|delta| delta.address == address);
        status.boss.is_some() && delta.is_some_and(|delta| delta.kind == Kind::Observer)
    });
    bed.logged(boss.index, "adding delta at ");
    bed.agree_on(&boss);
    assert_eq!(bed.judge(Some(&boss)).len(), 1, "no failover");
}

#[test]
fn a_server_moves_after_one_command_and_without_a_failover() {
    let places = [(); 3].map(|()| Place { address: free_address(), launcher: Vec::new() });
    let mut bed = Bed::prepare_at(&quick(&["alpha", "beta", "gamma"]), &places);
    bed.start_all().expect("started");
    let boss = bed.boss();
    let (asked, moved) = ((boss.index + 1) % 3, (boss.index + 2) % 3);
    let name = bed.node(moved).name.clone();
    let (old, new) = (places[moved].address.to_string(), free_address().to_string());
    let told = changed(&bed, asked, &["set-address", &name, &new]);
    assert!(told.contains(&format!("control.sock member set-address {name} {old}")), "{told}");
    // The connections stay until the server has moved.
    let is_there = |status: &Status| {
        let member = status.member(&name);
        status.quorum.connected == 3 && member.is_some_and(|member| member.address == new)
    };
    all_say(&mut bed, "the new address, and that all are connected", is_there);

    bed.node(moved).stop();
    assert!(bed.gone(moved).expect("ended").success());
    let listen = |address: &str| format!("listen = \"{address}\"");
    edit(&bed.node(moved).dir.join("node.toml"), &listen(&old), &listen(&new));
    bed.start_node(moved).expect("started");
    all_say(&mut bed, "all are connected again", is_there);
    bed.agree_on(&boss);
    assert_eq!(bed.judge(Some(&boss)).len(), 1, "no failover");
}

#[test]
fn a_file_replaces_a_voter_only_when_the_new_one_has_its_vote() {
    let mut bed = Bed::prepare(&quick(&["alpha", "beta", "gamma", "delta"]));
    let address = without_delta(&bed);
    for index in 0..3 {
        bed.start_node(index).expect("started");
    }
    let boss = bed.boss();
    let (asked, old) = ((boss.index + 1) % 3, (boss.index + 2) % 3);
    let name = bed.node(old).name.clone();
    let text = fs::read_to_string(bed.node(asked).config()).expect("a file");
    let begin = format!("name = \"{name}\"\naddress = \"");
    let (before, its) = text.split_once(&begin).expect("a member");
    let (_, after) = its.split_once('"').expect("the end of its address");
    let file = bed.dir().join("other.toml");
    let text = format!("{before}name = \"delta\"\naddress = \"{address}\"{after}");
    fs::write(&file, text).expect("written");

    let mut command = Command::new(bossctl());
    command.arg("--socket").arg(bed.node(asked).socket());
    command.args(["apply", "--yes", "--remove"]).arg(&file);
    let mut applying =
        command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().expect("it runs");
    let mut told = String::new();
    let progress = applying.stderr.take().expect("a pipe");
    BufReader::new(progress).read_line(&mut told).expect("text");
    assert!(told.contains(&format!("{name} keeps its vote until delta can vote")), "{told}");
    assert!(votes(&bed.status_of(asked), &name));
    bed.start_node(3).expect("started");
    let output = applying.wait_with_output().expect("ours");
    let said = String::from_utf8_lossy(&output.stdout).into_owned();
    assert!(output.status.success() && said.contains(&format!("{name} is no longer")), "{said}");

    bed.node(old).stop();
    assert!(bed.gone(old).expect("ended").success());
    all_say(&mut bed, "delta has a vote instead", |status| {
        votes(status, "delta") && status.member(&name).is_none()
    });
    bed.agree_on(&boss);
    bed.judge(Some(&boss));
}

#[test]
fn members_change_only_after_the_upgrade_of_the_last_voter_which_is_named() {
    let mut bed = Bed::prepare(&quick(&["alpha", "beta", "gamma"]));
    for (index, program) in [bossd(), bossd(), first_bossd()].iter().enumerate() {
        bed.node_mut(index).start(program).expect("started");
    }
    bed.boss();
    let reserved = reserve(UdpSocket::bind).expect("a port");
    let address = reserved.local_addr().expect("bound").to_string();
    let add = ["add", "--kind", "observer", "delta", &address];
    until("a refusal that names gamma", || {
        let output = member(&bed, 0, &add);
        assert!(!output.status.success(), "gamma does not know how members change");
        let why = String::from_utf8_lossy(&output.stderr).into_owned();
        why.contains("upgrade and restart bossd on gamma").then_some(())
    });
    bed.node(2).stop();
    assert!(bed.gone(2).expect("ended").success());
    bed.start_node(2).expect("started");
    changed(&bed, 0, &add);
    all_say(&mut bed, "delta", |status| status.member("delta").is_some());
    let boss = bed.boss();
    bed.judge(Some(&boss));
}

#[test]
fn a_voter_that_is_lost_before_its_upgrade_is_replaced_as_the_refusal_of_a_token_says() {
    let mut bed = Bed::prepare(&quick(&["alpha", "beta", "gamma"]));
    for (index, program) in [bossd(), bossd(), first_bossd()].iter().enumerate() {
        bed.node_mut(index).start(program).expect("started");
    }
    bed.boss();
    let life = |status: &Status| status.member("gamma")?.incarnation.clone();
    let old = bed.until("the state directory of gamma", |seen| life(seen[0].status()?));
    bed.node(2).stop();
    assert!(bed.gone(2).expect("ended").success());
    let authority = bed.dir().join("ca").display().to_string();
    let (code, why) =
        ctl(&bed, 0, &["token", "create", "--for", "gamma", "--authority", &authority]);
    assert_eq!(code, Some(1), "{why}");
    assert!(why.contains("replace it without a token") && !why.contains("member remove"), "{why}");

    // The new server has the address, a certificate and the file, and no state.
    fs::remove_dir_all(bed.node(2).dir.join("state")).expect("ours");
    bed.start_node(2).expect("started");
    all_say(&mut bed, "the new gamma votes", |status| {
        votes(status, "gamma") && life(status).is_some_and(|new| new != old)
    });
    let boss = bed.boss();
    bed.judge(Some(&boss));
}
