//! Servers that follow the cluster without being members: they attach to the voters, move to another one
//! when theirs dies, and run their hooks. The cluster itself does not notice them.

use std::fs::{self, File, Permissions};
use std::net::TcpListener;
use std::os::unix::fs::PermissionsExt;

use bossctl::playground::cluster::Plan;
use control::message::Say;
use control::model::{Level, Status};
use harness::observers::without;
use harness::{Bed, Seen, http, observers, until, until_closely};
use nix::fcntl::{Flock, FlockArg};

use crate::bad_disk::SmallDisk;
use crate::hooks_under_fire::{ctl, wrote};
use crate::reloading::reload;
use crate::steps::{all_say, quick, replace_authority_by_hand};
use crate::with_script;

const VOTERS: usize = 3;
const OBSERVERS: usize = 4;
/// Records what an observer is told.
const TELLS: &str = "#!/bin/sh\ncase \"$1\" in\n\
    follow) echo \"boss $BOSS_CURRENT\" ;;\n\
    role) echo \"role ${BOSS_ROLE:-none}\" ;;\n\
    members) echo \"members $BOSS_REASON\" ;;\n\
    message) echo \"message $BOSS_SENDER: $BOSS_MESSAGE\" ;;\n\
    esac >>\"$BOSS_RUN_DIRECTORY/../told\"\n";

fn plan() -> Plan {
    let names = ["alpha", "beta", "gamma", "web-1", "web-2", "web-3", "web-4"];
    let mut plan = with_script(quick(&names), "50-tells", TELLS);
    plan.election = format!("{}\n\n[[role]]\nname = \"cache\"\nshare = \"rest\"", plan.election);
    plan
}

/// Removes the observers from the list of members, and lets them attach.
pub(crate) fn attach(bed: &Bed) {
    for index in 0..bed.size() {
        let text = fs::read_to_string(bed.node(index).config()).expect("a file");
        fs::write(bed.node(index).config(), without(&text, &["web-"])).expect("written");
    }
    observers::attach(bed);
}

/// Waits until all members that run count every observer once, and none at a member that is away.
fn all_attached(bed: &mut Bed, away: Option<&str>) {
    bed.until(&format!("all observers are attached without {away:?}"), |seen| {
        let counts = |seen: &Seen| {
            let Some(status) = seen.status() else { return matches!(seen, Seen::Down) };
            let known = &status.observers;
            let names = known.names.iter().map(String::as_str);
            known.attached == 4
                && known.in_trouble == 0
                && names.eq(["web-1", "web-2", "web-3", "web-4"])
                && known.at.iter().all(|at| Some(at.member.as_str()) != away)
        };
        seen[..VOTERS].iter().all(counts).then_some(())
    });
}

/// Waits until the hooks of all observers were told this.
fn told(bed: &Bed, wanted: &str) {
    for index in VOTERS..bed.size() {
        until(&format!("{wanted:?} for the hooks of {}", bed.node(index).name), || {
            wrote(bed, index, "told").iter().any(|line| line == wanted).then_some(())
        });
    }
}

#[test]
fn observers_that_are_not_members_follow_the_cluster_and_move_when_their_voter_dies() {
    let mut bed = Bed::prepare_at(&plan(), &observers::places(VOTERS + OBSERVERS));
    attach(&bed);
    let pages = http::serve(&bed);
    bed.start_all().expect("started");
    // The observers agree too.
    let boss = bed.boss();
    all_attached(&mut bed, None);
    told(&bed, &format!("boss {}", boss.name));
    told(&bed, "role cache");
    let members = bed.client(boss.index).status().expect("it answers");
    assert_eq!(members["members"].as_array().expect("a list").len(), VOTERS);

    // The views count them, and name them on request.
    until("a safe cluster with its observers", || {
        let (code, text) = ctl(&bed, boss.index, &["status"]);
        (code == Some(0) && text.contains("and 4 attached observers\n")).then_some(())
    });
    let (code, text) = ctl(&bed, boss.index, &["member", "list", "web-*"]);
    let names = "  attached observers: web-1, web-2, web-3, web-4\n";
    assert_eq!((code, text.as_str()), (Some(0), names));
    let page = http::ask(pages[boss.index], "GET", "/").expect("it answers").body;
    assert!(page.contains("4 attached observers"), "{page}");

    // Messages come from members only.
    let (sender, text) = ((boss.index + 1) % VOTERS, "backup at noon");
    until("the sender knows all observers", || {
        ctl(&bed, sender, &["status"]).1.contains("and 4 attached observers\n").then_some(())
    });
    let done = bed.client(sender).say(&Say { text: text.to_owned() }).expect("sent");
    assert!(done.text.ends_with("pass it on to 4 attached observers"), "{}", done.text);
    told(&bed, &format!("message {}: {text}", bed.node(sender).name));
    let (code, said) = ctl(&bed, VOTERS, &["say", "hello"]);
    assert!(code != Some(0) && said.contains("web-1 only follows the cluster"), "{said}");
    let (code, said) = ctl(&bed, VOTERS, &["pause"]);
    assert!(code != Some(0) && said.contains("run this command on a member"), "{said}");
    let file = bed.node(VOTERS).config().display().to_string();
    let (code, said) = ctl(&bed, VOTERS, &["apply", &file]);
    assert!(code != Some(0) && said.contains("run this command on a member"), "{said}");
    for verb in ["status", "explain"] {
        let (code, said) = ctl(&bed, boss.index, &[verb, "web-1"]);
        assert!(code == Some(1) && said.contains("web-1 is an attached observer"), "{said}");
    }

    for command in [&["drain", "web-1"][..], &["member", "set-kind", "web-1", "voter"]] {
        let (code, said) = ctl(&bed, boss.index, command);
        assert!(code != Some(0) && said.contains("it is an attached observer"), "{said}");
    }

    // Another voter than the boss dies: the observers move, and the boss stays.
    let lost = (boss.index + 2) % VOTERS;
    let name = bed.node(lost).name.clone();
    bed.host_dies(lost);
    told(&bed, &format!("members {name} was lost"));
    all_attached(&mut bed, Some(&name));
    bed.agree_on(&boss);
    bed.start_node(lost).expect("started");
    told(&bed, &format!("members {name} is connected"));

    // The boss dies: all observers know the next one.
    bed.host_dies(boss.index);
    let next = bed.boss_after(&boss);
    told(&bed, &format!("boss {}", next.name));
    all_attached(&mut bed, Some(&boss.name));
    assert_eq!(bed.judge(Some(&next)).len(), 2, "one failover");
    // An observer does not see how long that took.
    let latest = until("the new boss in its history", || {
        let history = bed.client(VOTERS).history().ok()?;
        Some(history["entries"][0].clone()).filter(|latest| latest["epoch"] == next.epoch)
    });
    assert!(latest["without_boss_ms"].is_null(), "{latest}");
}

/// Waits until the status of a node fulfils this condition.
pub(crate) fn says(bed: &mut Bed, index: usize, what: &str, so: impl Fn(&Status) -> bool) {
    bed.until(what, |seen| seen[index].status().is_some_and(&so).then_some(()));
}

/// The removed voters keep running. One observer runs meanwhile, and the other one is off.
#[test]
fn observers_follow_a_cluster_whose_voters_are_all_replaced() {
    let names = ["alpha", "beta", "delta", "epsilon", "web-1", "web-2"];
    let [alpha, beta, delta, epsilon, running, off] = [0, 1, 2, 3, 4, 5];
    let mut bed = Bed::prepare_at(&quick(&names), &observers::places(names.len()));
    attach(&bed);
    let all = fs::read_to_string(bed.node(off).config()).expect("a file");
    for index in [alpha, beta, running, off] {
        fs::write(bed.node(index).config(), without(&all, &["delta", "epsilon"])).expect("written");
        bed.start_node(index).expect("started");
    }
    bed.boss();
    let is_at_both = |status: &Status| status.notes.iter().any(|note| note.contains("a and "));
    says(&mut bed, running, "it is attached to both voters", is_at_both);
    bed.node(off).stop();
    bed.gone(off);

    let succeeds = |bed: &Bed, index: usize, arguments: &[&str]| {
        until(&arguments.join(" "), || (ctl(bed, index, arguments).0 == Some(0)).then_some(()));
    };
    for new in [delta, epsilon] {
        bed.start_node(new).expect("started");
        let own = until("its status", || bed.node(new).status().ok());
        let address = &own.member(names[new]).expect("it is in its file").address;
        succeeds(&bed, alpha, &["member", "add", names[new], address]);
        says(&mut bed, alpha, "it has a vote", |status| {
            status.member(names[new]).is_some_and(|member| member.voter)
        });
    }
    for old in ["alpha", "beta"] {
        // On a busy machine, the job can move meanwhile, and a command can lose its answer.
        until(&format!("the removal of {old}"), || {
            ctl(&bed, delta, &["switchover", "--to", "delta"]);
            ctl(&bed, delta, &["member", "remove", old]);
            bed.status_of(delta).member(old).is_none().then_some(())
        });
    }
    succeeds(&bed, delta, &["switchover", "--to", "epsilon"]);
    let follows = |status: &Status| {
        status.boss.as_ref().is_some_and(|boss| boss.node == "epsilon")
            && status.quorum.connected == 2
            && status.member("beta").is_none()
    };
    says(&mut bed, running, "the running observer follows the new voters", follows);

    // With its old file, the other one says what to do, and nothing about the cluster.
    bed.start_node(off).expect("started");
    says(&mut bed, off, "it knows no voter", |status| {
        let reasons = status.posture.reasons.join("\n");
        let has_remedy = reasons.contains("give web-2 a cluster.toml with the present ones");
        status.posture.level == Level::Unsafe && has_remedy && !reasons.contains("quorum")
    });
    fs::write(bed.node(off).config(), without(&all, &["alpha", "beta"])).expect("written");
    crate::steps::restart(&mut bed, off);
    says(&mut bed, off, "it follows the voters of its new file", follows);
}

/// The member has to take back each state that it cannot write. The observer has no vote to protect.
#[test]
fn with_a_full_disk_an_observer_follows_the_members_and_no_hook_hears_of_a_change_that_is_taken_back()
 {
    let mut bed = Bed::prepare_at(&plan(), &observers::places(VOTERS + OBSERVERS));
    attach(&bed);
    let (member, observer) = (2, VOTERS);
    let disks = [member, observer].map(|index| SmallDisk::of_state(&bed, index));
    let [Some(of_member), Some(of_observer)] = disks else {
        println!("SKIPPED with_a_full_disk_an_observer_follows: no right to mount a file system");
        return;
    };
    for index in 0..=observer {
        bed.start_node(index).expect("started");
    }
    let boss = bed.make_boss(0);
    let heard = |bed: &Bed, index, wanted: &str| {
        wrote(bed, index, "told").iter().filter(|line| line.contains(wanted)).count()
    };
    until("the role of the observer", || (heard(&bed, observer, "role cache") > 0).then_some(()));
    for (index, disk) in [(member, &of_member), (observer, &of_observer)] {
        disk.fill(&bed, index);
        bed.logged(index, "is full, and bossd has to write");
    }
    // The leader sends its state again and again, so there are many chances to take it back.
    for name in ["spare-1", "spare-2", "spare-3"] {
        let address = format!("127.0.0.1:{}", &name[6..]);
        let add = ["member", "add", "--kind", "observer", name, &address];
        until("a new member", || (ctl(&bed, boss.index, &add).0 == Some(0)).then_some(()));
        until(name, || (heard(&bed, observer, &format!("{name} was added")) > 0).then_some(()));
    }
    says(&mut bed, observer, "it knows the members, and has its role", |status| {
        let has_role = status.member("web-1").is_some_and(|own| own.role.is_some());
        !status.this.disk_ok && status.member("spare-3").is_some() && has_role
    });
    for (index, disk) in [(member, &of_member), (observer, &of_observer)] {
        disk.empty(&bed, index);
        bed.logged(index, "takes writes again");
        until("the last member", || (heard(&bed, index, "spare-3 was added") > 0).then_some(()));
        assert_eq!(heard(&bed, index, "was removed"), 0, "{:?}", wrote(&bed, index, "told"));
    }
    let stored = fs::read(bed.node(observer).dir.join("state/state")).expect("its state file");
    assert!(String::from_utf8_lossy(&stored).contains("spare-3"));
}

/// Each of the two can be reached only if it listens at its address from its first start as a member.
#[test]
fn observers_become_voters_that_reach_each_other() {
    let names = ["alpha", "web-1", "web-2"];
    let places = observers::places(names.len());
    let mut bed = Bed::prepare_at(&quick(&names), &places);
    let files =
        [0, 1, 2].map(|index| fs::read_to_string(bed.node(index).config()).expect("a file"));
    attach(&bed);
    bed.start_all().expect("started");
    let boss = bed.boss();
    for index in [1, 2] {
        let (name, address) = (names[index], places[index].address.to_string());
        until("it is added", || {
            (ctl(&bed, 0, &["member", "add", name, &address]).0 == Some(0)).then_some(())
        });
        fs::write(bed.node(index).config(), &files[index]).expect("written");
        crate::steps::restart(&mut bed, index);
        says(&mut bed, 0, "it has a vote", |status| status.member(name).is_some_and(|it| it.voter));
    }
    says(&mut bed, 1, "it is connected to the other one", |status| {
        status.member("web-2").is_some_and(|member| member.rtt_us.is_some())
    });
    bed.judge(Some(&boss));
}

#[test]
fn an_observer_that_starts_as_a_member_too_early_says_so_and_can_attach_again() {
    let names = ["alpha", "web-1"];
    let plan = Plan { election: plan().election, ..quick(&names) };
    let mut bed = Bed::prepare_at(&plan, &observers::places(names.len()));
    let file = bed.node(1).config();
    let as_member = fs::read_to_string(&file).expect("a file");
    attach(&bed);
    let as_observer = fs::read_to_string(&file).expect("a file");
    bed.start_all().expect("started");
    let first = bed.boss();
    let has_role = |status: &Status| {
        status.boss.is_some() && status.member("web-1").is_some_and(|it| it.role.is_some())
    };
    says(&mut bed, 1, "it has its role", has_role);
    bed.node(1).stop();
    bed.gone(1);
    // The cluster state changes meanwhile.
    crate::steps::restart(&mut bed, 0);
    bed.until("a later reign", |seen| {
        seen[0].status()?.boss.as_ref().filter(|it| it.epoch > first.epoch).map(drop)
    });

    fs::write(&file, as_member).expect("written");
    bed.start_node(1).expect("started");
    bed.logged(1, "is not a member of cluster test any more");
    says(&mut bed, 1, "it names the remedy", |status| {
        let reasons = status.posture.reasons.join("\n");
        reasons.contains("or remove its section") && !reasons.contains("force-new-cluster")
    });
    fs::write(&file, as_observer).expect("written");
    crate::steps::restart(&mut bed, 1);
    says(&mut bed, 1, "it has its role again", has_role);
}

#[test]
fn an_observer_is_told_the_boss_when_its_hooks_are_in_order_again() {
    let plan = with_script(quick(&["alpha", "web-1"]), "50-tells", TELLS);
    let mut bed = Bed::prepare_at(&plan, &observers::places(2));
    attach(&bed);
    bed.start_node(1).expect("started");
    bed.status_of(1);
    let broken = bed.node(1).dir.join("hooks.d/60-broken");
    fs::write(&broken, "#!/bin/sh\r\n").expect("ours");
    fs::set_permissions(&broken, Permissions::from_mode(0o755)).expect("ours");
    bed.start_node(0).expect("started");
    bed.logged(1, "follow hooks do not run");
    fs::remove_file(broken).expect("ours");
    until("the call that was missed", || {
        wrote(&bed, 1, "told").iter().any(|line| line == "boss alpha").then_some(())
    });
}

#[test]
fn an_authority_is_replaced_by_hand_while_observers_are_attached() {
    let mut bed = Bed::prepare_at(&quick(&["alpha", "web-1"]), &observers::places(2));
    attach(&bed);
    bed.start_all().expect("started");
    let boss = bed.boss();
    says(&mut bed, 0, "the observer is attached", |status| status.observers.attached == 1);
    let (old, new) = (bed.dir().join("ca"), bed.dir().join("new-ca"));
    let replace = ["ca", "replace", "--dir", old.to_str().expect("plain")];
    let (code, said) = ctl(&bed, 0, &replace);
    assert!(code == Some(1) && said.contains("lock out the attached observers (1 "), "{said}");
    assert!(!old.join("ca.next.crt").exists());
    // Nobody signs with this directory.
    assert_eq!(ctl(&bed, 0, &[&replace[..], &["--force"]].concat()).0, Some(0));

    replace_authority_by_hand(&bed, &new, |index| assert!(reload(&bed, index).taken));
    crate::steps::restart(&mut bed, 1);
    bed.agree_on(&boss);
}

/// This test has the lock and the port, as the elector of the last run has until it ends.
#[test]
fn a_member_that_starts_right_after_a_crash_gets_its_port_for_observers() {
    let places = observers::places(2);
    let mut bed = Bed::prepare_at(&quick(&["alpha", "web-1"]), &places);
    attach(&bed);
    bed.start_node(0).expect("started");
    bed.status_of(0);
    bed.node(0).stop();
    bed.gone(0);
    let path = bed.node(0).dir.join("state/lock").canonicalize().expect("it has run");
    let lock = Flock::lock(File::open(&path).expect("it exists"), FlockArg::LockExclusive);
    let port = until("its port", || TcpListener::bind(places[0].address).ok());
    bed.start_all().expect("started");
    until_closely("an elector that waits for the lock", || {
        // It gives up if a busy machine makes this test too slow.
        bed.start_node(0).expect("started");
        let files = |pid| fs::read_dir(format!("/proc/{pid}/fd")).into_iter().flatten().flatten();
        let mut open = bed.node(0).processes().into_iter().flat_map(files);
        open.any(|file| fs::read_link(file.path()).is_ok_and(|it| it == path)).then_some(())
    });
    drop((port, lock.expect("it was free")));
    until("the observer is attached", || {
        bed.start_node(0).expect("started");
        (bed.node(0).status().ok()?.observers.attached == 1).then_some(())
    });
}

#[test]
fn the_hooks_of_observers_hear_of_no_loss_when_members_are_added_and_removed() {
    let mut bed = Bed::prepare_at(&plan(), &observers::places(VOTERS + OBSERVERS));
    attach(&bed);
    bed.start_all().expect("started");
    let boss = bed.boss();
    all_attached(&mut bed, None);
    // The hooks hear of the changes after this.
    all_say(&mut bed, "that all are there", |it| it.members.iter().all(|member| member.connected));
    let lines = |index| wrote(&bed, index, "told");
    let all_hear = |part: &str| {
        for index in VOTERS..bed.size() {
            until(part, || lines(index).iter().any(|line| line.contains(part)).then_some(()));
        }
    };
    let order = |command: &[&str]| {
        until(command[1], || (ctl(&bed, boss.index, command).0 == Some(0)).then_some(()));
    };
    told(&bed, &format!("boss {}", boss.name));
    // No server answers there.
    let silent = std::net::UdpSocket::bind("127.0.0.1:0").expect("a free port");
    let address = silent.local_addr().expect("bound").to_string();
    order(&["member", "add", "--kind", "observer", "delta", &address]);
    all_hear("delta was added");
    let [removed, stays] = [1, 2].map(|next| &bed.node((boss.index + next) % VOTERS).name);
    order(&["member", "remove", removed]);
    all_hear(&format!("{removed} was removed"));
    for index in VOTERS..bed.size() {
        let heard = lines(index).join("\n");
        let (_, since) = heard.split_once("delta was added").expect("it has heard that");
        for name in ["delta", stays, &boss.name] {
            assert!(!since.contains(&format!("{name} was lost")), "{heard}");
        }
    }
}
