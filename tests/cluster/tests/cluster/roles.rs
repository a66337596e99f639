//! Roles of real nodes, with their hooks and tasks. A task of a role never runs on two nodes at once,
//! however one of them loses the role.

mod faults;

use std::collections::BTreeSet;
use std::fs::{self, OpenOptions};
use std::io::Write;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::Command;

use bossctl::playground::cluster::Plan;
use control::interface::{Clear, Resign};
use control::model::{Alarm, Kind, Member, Status};
use harness::{BROKEN, Bed, Seen, http, until};
use nix::sys::signal::{Signal, kill};

use crate::apply::changed;
use crate::hooks_under_fire::{ctl, wrote};
use crate::reloading::reload;
use crate::steps::{all_say, drain, undrain, with_long_window};
use crate::tasks::{TASK, worker};
use crate::{three, with_script};

const GREEN: &str = "[[role]]\nname = \"green\"\ncount = 1\n";
const RED: &str = "[[role]]\nname = \"red\"\nshare = \"rest\"\n";
/// Records the role of its node.
const TELLS: &str = "#!/bin/sh\n[ \"$1\" = role ] || exit 0\n\
    echo \"${BOSS_ROLE:-none}\" >>\"$BOSS_RUN_DIRECTORY/../roles\"\n";

/// Three members, of which one is green and the others are red.
fn plan() -> Plan {
    let mut plan = with_script(three(), "50-role", TELLS);
    plan.election = format!("{}\n{GREEN}{RED}", plan.election);
    plan
}

/// The task of green, which all nodes have with the same files.
struct Task {
    files: PathBuf,
}

impl Task {
    /// Gives the nodes the task, before they start.
    fn of(bed: &Bed) -> Self {
        Self::with_script(bed, TASK)
    }

    /// The same with another script, in which `@` begins the paths of its files.
    fn with_script(bed: &Bed, script: &str) -> Self {
        let files = bed.dir().join("task");
        let run = script.replace('@', files.to_str().expect("plain"));
        for index in 0..bed.size() {
            let file = OpenOptions::new().append(true).open(bed.node(index).dir.join("node.toml"));
            let section = format!(
                "[[task]]\nname = \"greet\"\nwhen = \"role:green\"\nevery = \"100ms\"\n\
                 run = [\"/bin/sh\", \"-c\", '''{run}''']\n"
            );
            file.expect("there").write_all(section.as_bytes()).expect("writable");
        }
        Self { files }
    }

    fn log(&self) -> String {
        fs::read_to_string(self.files.with_extension("log")).unwrap_or_default()
    }

    /// Returns the number of runs once there is a new one on this node.
    fn runs_on(&self, bed: &Bed, index: usize, before: usize) -> usize {
        let name = &bed.node(index).name;
        until(&format!("a run on {name} after {before} others"), || {
            let log = self.log();
            let count = log.lines().count();
            (count > before && log.lines().next_back() == Some(name)).then_some(count)
        })
    }

    /// Returns whether no node runs it.
    fn has_ended(&self) -> bool {
        let lock = self.files.with_extension("lock");
        let free = Command::new("flock").arg("-n").arg(lock).arg("true").status();
        free.expect("flock is everywhere").success()
    }

    fn judge(&self) {
        assert!(!self.log().contains("twice"), "{BROKEN}: {}", self.log());
    }
}

/// Waits until all running nodes say that the same member has green, which is not `before`.
fn green(bed: &mut Bed, before: Option<usize>) -> usize {
    let before = before.map(|index| bed.node(index).name.clone());
    let is_green = |member: &&Member| {
        member.role.as_ref().is_some_and(|role| role.name == "green" && !role.ending)
    };
    let said = |status: &Status| -> Vec<String> {
        status.members.iter().filter(is_green).map(|member| member.name.clone()).collect()
    };
    let name = bed.until(&format!("another green member than {before:?}"), |seen| {
        let all: BTreeSet<_> = seen.iter().filter_map(Seen::status).map(said).collect();
        let [name] = all.first().filter(|_| all.len() == 1)?.as_slice() else { return None };
        (before.as_ref() != Some(name)).then(|| name.clone())
    });
    bed.index_of(&name).expect("a node")
}

/// Waits until the hook of a node was called with this role as its latest call.
fn told(bed: &Bed, index: usize, role: &str) {
    until(&format!("{role} for the hook of {}", bed.node(index).name), || {
        (wrote(bed, index, "roles").last()? == role).then_some(())
    });
}

/// Waits until all servers show that `green` has the role, and it alone says so of itself.
fn shown(bed: &Bed, servers: &[SocketAddr], green: usize) {
    let name = &bed.node(green).name;
    for (index, server) in servers.iter().enumerate() {
        let has = index == green;
        let wanted = if has { 200 } else { 503 };
        until(&format!("{} shows that {name} is green", bed.node(index).name), || {
            let ask = |path: &str| http::ask(*server, "GET", path).ok();
            let answer = ask("/role/green")?.status;
            let figure = format!("boss_has_role{{role=\"green\"}} {}\n", u8::from(has));
            let counts = ask("/metrics")?.body.contains(&figure);
            let page = ask("/")?.body;
            let (_, row) = page.split_once(&format!("<tr id=\"member-{name}\">"))?;
            let row = row.split("</tr>").next()?;
            let is_shown = row.contains("data-label=\"Role\">green</td>");
            let (_, status) = ctl(bed, index, &["status"]);
            let is_told =
                status.lines().any(|line| line.contains(name) && line.ends_with("  green"));
            (answer == wanted && counts && is_shown && is_told).then_some(())
        });
    }
}

#[test]
fn load_balancers_metrics_page_and_status_show_which_server_has_the_role() {
    let mut bed = Bed::prepare(&plan());
    let servers = http::serve(&bed);
    bed.start_all().expect("started");
    bed.boss();
    let first = green(&mut bed, None);
    shown(&bed, &servers, first);
    let name = bed.node(first).name.clone();
    drain(&bed, (first + 1) % 3, &name).expect("two others are there");
    let second = green(&mut bed, Some(first));
    shown(&bed, &servers, second);
    let boss = bed.boss();
    bed.judge(Some(&boss));
}

#[test]
fn a_drained_member_gives_its_role_to_another_one_with_task_and_hooks() {
    let mut bed = Bed::prepare(&plan());
    let task = Task::of(&bed);
    bed.start_all().expect("started");
    bed.boss();
    let first = green(&mut bed, None);
    let count = task.runs_on(&bed, first, 0);
    told(&bed, first, "green");
    let others = [(first + 1) % 3, (first + 2) % 3];
    for index in others {
        told(&bed, index, "red");
    }
    let (status, said) = ctl(&bed, others[0], &["task", "run", "greet"]);
    assert!(status == Some(1) && said.contains("has the role green"), "{status:?}: {said}");

    let name = bed.node(first).name.clone();
    drain(&bed, others[0], &name).expect("two others are there");
    let second = green(&mut bed, Some(first));
    task.runs_on(&bed, second, count);
    told(&bed, first, "none");
    told(&bed, second, "green");
    let (_, said) = ctl(&bed, second, &["explain", &name]);
    assert!(said.contains(&format!("{name} has no role: it is drained")), "{said}");
    undrain(&bed, others[0], &name).expect("it was drained");
    told(&bed, first, "red");
    // The leader tells the others what is new at most once a second.
    until("the end of the role in the history", || {
        let (_, said) = ctl(&bed, second, &["history"]);
        said.contains(&format!("{name} has given up green")).then_some(())
    });
    task.judge();
    let boss = bed.boss();
    bed.judge(Some(&boss));
}

#[test]
fn a_drain_waits_for_the_end_of_the_task_of_a_role() {
    let mut bed = Bed::prepare(&plan());
    let task = Task::of(&bed);
    bed.start_all().expect("started");
    let first = green(&mut bed, None);
    let (other, name) = ((first + 1) % 3, bed.node(first).name.clone());
    bed.make_boss(other);
    task.runs_on(&bed, first, 0);
    // So no other member starts the task.
    assert_eq!(ctl(&bed, other, &["pause"]).0, Some(0));
    let (status, said) = ctl(&bed, other, &["drain", "--wait", &name]);
    assert!(status == Some(0) && task.has_ended(), "{status:?}: {said}");
}

#[test]
fn the_status_shows_that_the_roles_have_ended_while_a_boss_finds_no_successor() {
    let mut plan = plan();
    plan.election = plan.election.replace("hold-off = \"5s\"", "hold-off = \"5m\"");
    (plan.members[1].kind, plan.members[2].kind) = (Kind::Observer, Kind::Observer);
    let mut bed = Bed::start(&plan);
    let first = bed.boss();
    let holder = green(&mut bed, None);
    told(&bed, holder, "green");
    bed.client(0).resign(&Resign { force: Some(true) }).expect("it is forced");
    told(&bed, holder, "none");
    all_say(&mut bed, "that no member has a role, and why", |status| {
        let says_why = |alarm: &Alarm| alarm.text.contains("has given up the job");
        status.members.iter().all(|member| member.role.is_none())
            && status.alarms.iter().any(says_why)
    });
    bed.client(0).clear(&Clear { node: Some("alpha".to_owned()) }).expect("it is held off");
    let second = bed.boss_after(&first);
    let holder = green(&mut bed, None);
    told(&bed, holder, "green");
    bed.judge(Some(&second));
}

#[test]
fn a_removed_server_does_not_count_the_roles() {
    let mut bed = Bed::prepare(&plan());
    bed.start_all().expect("started");
    let boss = bed.boss();
    green(&mut bed, None);
    let removed = (boss.index + 1) % bed.size();
    let name = bed.node(removed).name.clone();
    crate::members::changed(&bed, boss.index, &["remove", &name]);
    let counted = bed.until("that both know of the removal", |seen| {
        let count = |index: usize| {
            let status = seen[index].status().filter(|status| status.member(&name).is_none())?;
            Some(status.roles.len())
        };
        count(boss.index).zip(count(removed))
    });
    assert_eq!(counted, (2, 0));
}

#[test]
fn a_role_that_is_removed_ends_on_its_member_while_the_boss_stays() {
    let mut bed = Bed::prepare(&plan());
    let task = Task::of(&bed);
    bed.start_all().expect("started");
    let boss = bed.boss();
    let first = green(&mut bed, None);
    task.runs_on(&bed, first, 0);
    let file = changed(&bed, &[(GREEN, "")]);
    let (status, said) = ctl(&bed, first, &["apply", file.to_str().expect("plain")]);
    assert_eq!(status, Some(0), "{said}");
    until("the end of the task", || task.has_ended().then_some(()));
    told(&bed, first, "red");
    bed.agree_on(&boss);
    task.judge();
    bed.judge(Some(&boss));
}

#[test]
fn what_the_task_of_a_role_has_detached_ends_with_the_role_on_a_boss_that_has_tasks() {
    let mut plan = harness::plan(&["alpha"]);
    plan.election = format!("{}\n{GREEN}", plan.election);
    let mut bed = Bed::prepare(&plan);
    // Neither its environment nor its process group tells whose it is.
    let task = Task::with_script(&bed, "(env -i setsid flock @.lock sleep 600 &); sleep 600");
    let file = OpenOptions::new().append(true).open(bed.node(0).dir.join("node.toml"));
    // This orphan has the process group of a task that goes on, and that shows no variable itself.
    let kept = Task { files: bed.dir().join("kept") };
    let of_boss = format!(
        "[[task]]\nname = \"other\"\nevery = \"1h\"\n\
         run = [\"/bin/sh\", \"-c\", \"(env -i flock {}.lock sleep 600 &); exec env -i sleep 600\"]\n",
        kept.files.display()
    );
    file.expect("there").write_all(of_boss.as_bytes()).expect("writable");
    bed.start_all().expect("started");
    let boss = bed.boss();
    until("the detached processes", || (!task.has_ended() && !kept.has_ended()).then_some(()));
    let file = changed(&bed, &[(GREEN, "")]);
    let (status, said) = ctl(&bed, 0, &["apply", file.to_str().expect("plain")]);
    assert_eq!(status, Some(0), "{said}");
    until("the end of the detached process", || task.has_ended().then_some(()));
    bed.agree_on(&boss);
    assert!(!kept.has_ended(), "it belongs to the boss");
}
