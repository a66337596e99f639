//! A role ends before another member gets it, although a process of bossd stands still or dies.

use super::*;
use crate::disguised::{DAEMON, kill_executor_and_worker};

#[test]
fn a_role_ends_by_itself_if_the_elector_stands_still_before_another_member_gets_it() {
    let mut bed = Bed::prepare(&plan());
    let task = Task::of(&bed);
    bed.start_all().expect("started");
    let first = green(&mut bed, None);
    // The elector of a boss would be replaced before another member gets the role.
    bed.make_boss((first + 1) % 3);
    let count = task.runs_on(&bed, first, 0);
    let elector = bed.elector_of(first);
    kill(elector, Signal::SIGSTOP).expect("ours");
    bed.logged(first, "giving up the role green");
    told(&bed, first, "none");
    let second = green(&mut bed, Some(first));
    task.runs_on(&bed, second, count);
    // The executor may have replaced it.
    let _ = kill(elector, Signal::SIGCONT);
    told(&bed, first, "red");
    task.judge();
    let boss = bed.boss();
    bed.judge(Some(&boss));
}

#[test]
fn a_boss_whose_elector_stands_still_gets_its_role_back_from_the_next_boss() {
    let mut plan = plan();
    // Another member gets the role after 4.5 s, and the elector is replaced after two.
    plan.timing = "profile = \"vm\"".to_owned();
    let mut bed = Bed::prepare(&plan);
    let task = Task::of(&bed);
    bed.start_all().expect("started");
    let first = green(&mut bed, None);
    let boss = bed.make_boss(first);
    let role = |bed: &Bed| {
        let status = bed.status_of(first);
        status.member(&boss.name).and_then(|member| member.role.clone()).expect("it has one")
    };
    let (before, count) = (role(&bed), task.runs_on(&bed, first, 0));
    kill(bed.elector_of(first), Signal::SIGSTOP).expect("ours");
    bed.logged(first, "giving up the role green");
    let next = bed.boss_after(&boss);
    task.runs_on(&bed, first, count);
    assert_eq!(role(&bed), before, "no other member had it");
    task.judge();
    bed.judge(Some(&next));
}

#[test]
fn a_role_of_a_server_whose_executor_stands_still_ends_before_another_member_gets_it() {
    let mut bed = Bed::prepare(&plan());
    let task = Task::of(&bed);
    bed.start_all().expect("started");
    let first = green(&mut bed, None);
    let (other, name) = ((first + 1) % 3, bed.node(first).name.clone());
    // The permit of a boss has a limit of its own.
    let boss = bed.make_boss(other);
    let count = task.runs_on(&bed, first, 0);
    kill(bed.node(first).executor().expect("it runs"), Signal::SIGSTOP).expect("ours");
    drain(&bed, other, &name).expect("two others are there");
    let second = green(&mut bed, Some(first));
    task.runs_on(&bed, second, count);
    bed.gone(first);
    task.judge();
    bed.start_node(first).expect("started");
    undrain(&bed, other, &name).expect("it was drained");
    told(&bed, first, "red");
    bed.agree_on(&boss);
    task.judge();
    bed.judge(Some(&boss));
}

#[test]
fn a_role_ends_too_if_the_executor_stands_still_while_it_gives_the_role_up() {
    let mut bed = Bed::prepare(&plan());
    let freezes = "trap 'ours=$(cat @.freeze) && rm @.freeze && kill -STOP $ours' TERM";
    let task = Task::with_script(&bed, &TASK.replace("trap '' TERM", freezes));
    bed.start_all().expect("started");
    let first = green(&mut bed, None);
    let (other, name) = ((first + 1) % 3, bed.node(first).name.clone());
    bed.make_boss(other);
    let count = task.runs_on(&bed, first, 0);
    // The worker would end the task by itself after some seconds.
    let ours = format!("{} {}", bed.node(first).executor().expect("it runs"), worker(&bed, first));
    let list = task.files.with_extension("freeze");
    fs::write(&list, ours).expect("ours");
    drain(&bed, other, &name).expect("two others are there");
    let second = green(&mut bed, Some(first));
    task.runs_on(&bed, second, count);
    // It is still there if SIGKILL came before the task had run its trap.
    drop(fs::remove_file(list));
    task.judge();
}

#[test]
fn a_role_ends_too_if_the_executor_stands_still_after_a_failed_demote() {
    let fails = "#!/bin/sh\n[ \"$1\" != demote ] || [ ! -e \"$BOSS_RUN_DIRECTORY/../fails\" ]\n";
    let mut bed = Bed::prepare(&with_script(plan(), "60-fails", fails));
    let task = Task::of(&bed);
    bed.start_all().expect("started");
    let first = green(&mut bed, None);
    let (boss, name) = (bed.make_boss(first), bed.node(first).name.clone());
    fs::write(bed.node(first).dir.join("fails"), "").expect("ours");
    until("a resignation", || bed.client(first).resign(&Resign { force: None }).ok());
    let next = bed.boss_after(&boss);
    bed.logged(first, "the job may still be active on this node");
    let count = task.runs_on(&bed, first, 0);
    kill(bed.node(first).executor().expect("it runs"), Signal::SIGSTOP).expect("ours");
    drain(&bed, next.index, &name).expect("two others are there");
    let second = green(&mut bed, Some(first));
    task.runs_on(&bed, second, count);
    task.judge();
}

#[test]
fn a_task_of_a_role_ends_with_each_process_of_bossd_that_is_killed() {
    let mut bed = Bed::prepare(&plan());
    let task = Task::of(&bed);
    bed.start_all().expect("started");
    bed.boss();
    let first = green(&mut bed, None);
    let count = task.runs_on(&bed, first, 0);
    kill(worker(&bed, first), Signal::SIGKILL).expect("ours");
    let count = task.runs_on(&bed, first, count);

    // Without the worker, the stand-in has to end the task.
    let executor = bed.node(first).executor().expect("it runs");
    for pid in [worker(&bed, first), executor] {
        kill(pid, Signal::SIGKILL).expect("ours");
    }
    told(&bed, first, "none");
    let second = green(&mut bed, Some(first));
    let count = task.runs_on(&bed, second, count);
    bed.gone(first);
    bed.start_node(first).expect("started");
    told(&bed, first, "red");

    bed.host_dies(second);
    let third = green(&mut bed, Some(second));
    task.runs_on(&bed, third, count);
    task.judge();
    let boss = bed.boss();
    bed.judge(Some(&boss));
}

#[test]
fn the_stand_in_ends_a_daemon_of_a_role_that_has_another_environment() {
    let mut plan = plan();
    // The demote of a boss would end it too.
    plan.members[2].priority = 200;
    let mut bed = Bed::prepare(&plan);
    let task = Task::with_script(&bed, DAEMON);
    bed.start_all().expect("started");
    bed.make_boss(2);
    let first = green(&mut bed, None);
    let count = task.runs_on(&bed, first, 0);
    kill_executor_and_worker(&bed, first);
    let second = green(&mut bed, Some(first));
    task.runs_on(&bed, second, count);
    task.judge();
}

#[test]
fn the_stand_in_ends_the_task_of_a_role_that_is_not_recorded() {
    let mut plan = plan();
    // The demote of a boss would end it too.
    plan.members[2].priority = 200;
    let mut bed = Bed::prepare(&plan);
    let task = Task::of(&bed);
    bed.start_all().expect("started");
    bed.make_boss(2);
    let first = green(&mut bed, None);
    let count = task.runs_on(&bed, first, 0);
    // As if the run directory had been full.
    until("the record", || fs::remove_file(bed.node(first).dir.join("run/role")).ok());
    told(&bed, first, "green");
    kill_executor_and_worker(&bed, first);
    told(&bed, first, "none");
    let second = green(&mut bed, Some(first));
    task.runs_on(&bed, second, count);
    task.judge();
}

#[test]
fn a_role_that_could_not_be_recorded_is_recorded_later() {
    let mut bed = Bed::prepare(&plan());
    let in_the_way = [0, 1, 2].map(|index| bed.node(index).dir.join("run/role.new"));
    for directory in &in_the_way {
        fs::create_dir_all(directory).expect("ours");
    }
    bed.start_all().expect("started");
    let first = green(&mut bed, None);
    bed.logged(first, "the role of this server is not recorded");
    fs::remove_dir(&in_the_way[first]).expect("ours");
    let record = in_the_way[first].with_extension("");
    let text = until("the record", || fs::read_to_string(&record).ok());
    assert!(text.contains(" green\n"), "{text}");
}

#[test]
fn the_stand_in_ends_the_task_of_a_role_although_the_file_names_another_run_directory() {
    for reloads in [false, true] {
        let mut plan = plan();
        // The boss has no task.
        plan.members[2].priority = 200;
        let mut bed = Bed::prepare(&plan);
        let task = Task::of(&bed);
        bed.start_all().expect("started");
        bed.make_boss(2);
        let first = green(&mut bed, None);
        assert_ne!(first, 2, "the oldest member gets the role");
        let count = task.runs_on(&bed, first, 0);
        let file = bed.node(first).dir.join("node.toml");
        let text = fs::read_to_string(&file).expect("there");
        assert!(text.contains("/run\"\n"), "{text}");
        fs::write(&file, text.replace("/run\"\n", "/other\"\n")).expect("writable");
        if reloads {
            assert!(reload(&bed, first).taken);
            // The next run gets its variables from the new file.
            kill(worker(&bed, first), Signal::SIGKILL).expect("ours");
            task.runs_on(&bed, first, count);
        }
        let (count, executor) = (task.log().lines().count(), bed.node(first).executor());
        let both = [worker(&bed, first), executor.expect("it runs")];
        // Neither sees the end of the other.
        for signal in [Signal::SIGSTOP, Signal::SIGKILL] {
            for pid in both {
                kill(pid, signal).expect("ours");
            }
        }
        let second = green(&mut bed, Some(first));
        task.runs_on(&bed, second, count);
        task.judge();
    }
}

#[test]
fn the_stand_in_kills_a_role_hook_that_still_runs_before_it_tells_the_end_of_the_role() {
    // The call without a role says whether the earlier one still holds its lock.
    let hook = "#!/bin/sh\n[ \"$1\" = role ] || exit 0\nd=$BOSS_RUN_DIRECTORY/..\nexec 9>\"$d/lock\"\n\
        if flock -n 9; then echo \"${BOSS_ROLE:-none}\"; else echo beside; fi >>\"$d/roles\"\n\
        [ \"$BOSS_ROLE\" != green ] || { (sleep 60 &); sleep 60; }\n";
    // This call has ended, and left a daemon which only the next call may stop.
    let daemon = "#!/bin/sh\n[ \"$1\" = role ] || exit 0\nd=$BOSS_RUN_DIRECTORY/..\n\
        case $BOSS_ROLE in green) setsid sleep 60 >/dev/null 2>&1 & echo $! >\"$d/daemon\";;\n\
        *) grep -qs ') S' /proc/$(cat \"$d/daemon\")/stat && kill $(cat \"$d/daemon\") &&\n\
        echo runs >\"$d/found\"; :;; esac\n";
    let plan = with_script(with_script(three(), "40-daemon", daemon), "50-role", hook);
    let mut plan = with_long_window(plan);
    plan.election = format!("{}\n{GREEN}", plan.election);
    // The boss does not have the role.
    plan.members[2].priority = 200;
    let mut bed = Bed::start(&plan);
    bed.make_boss(2);
    let first = green(&mut bed, None);
    assert_ne!(first, 2, "the oldest member gets the role");
    told(&bed, first, "green");
    kill(bed.node(first).executor().expect("it runs"), Signal::SIGKILL).expect("ours");
    let next =
        until("the next call", || wrote(&bed, first, "roles").pop().filter(|it| it != "green"));
    assert_eq!(next, "none", "{BROKEN}");
    until("the call that stops the daemon", || wrote(&bed, first, "found").pop());
}

#[test]
fn a_server_whose_executor_stands_still_leaves_its_place_to_the_next_one() {
    let mut plan = with_script(three(), "50-role", TELLS);
    plan.election = format!("{}\n{GREEN}", plan.election);
    let mut bed = Bed::start(&plan);
    let first = green(&mut bed, None);
    // It is the next one in the order of joining.
    let frozen = usize::from(first == 0);
    let (last, name) = (3 - first - frozen, bed.node(first).name.clone());
    let boss = bed.make_boss(last);
    let executor = bed.node(frozen).executor().expect("it runs");
    kill(executor, Signal::SIGSTOP).expect("ours");
    drain(&bed, last, &name).expect("two others are there");
    told(&bed, last, "green");

    kill(executor, Signal::SIGCONT).expect("ours");
    until("a drain of the boss", || drain(&bed, last, &boss.name).ok());
    told(&bed, frozen, "green");
    let begun = wrote(&bed, frozen, "roles").iter().filter(|role| *role == "green").count();
    assert_eq!(begun, 1, "it has also begun the role that was over");
    let next = bed.boss_after(&boss);
    bed.judge(Some(&next));
}

#[test]
fn after_a_crash_of_the_boss_the_hooks_of_its_last_reload_learn_that_its_role_is_over() {
    let mut bed = Bed::start(&plan());
    let first = green(&mut bed, None);
    bed.make_boss(first);
    told(&bed, first, "green");
    let dir = bed.node(first).dir.clone();
    fs::create_dir(dir.join("other.d")).expect("ours");
    fs::rename(dir.join("hooks.d/50-role"), dir.join("other.d/50-role")).expect("ours");
    crate::remedies::edit(&dir.join("node.toml"), "hooks.d", "other.d");
    assert!(reload(&bed, first).taken);
    let is_saved = |text: &String| text.contains("other.d");
    until("a record", || fs::read_to_string(dir.join("run/configuration")).ok().filter(is_saved));
    kill(bed.node(first).executor().expect("it runs"), Signal::SIGKILL).expect("ours");
    told(&bed, first, "none");
    let boss = bed.boss();
    bed.judge(Some(&boss));
}
