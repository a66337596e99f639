//! `bossctl watch` in a real terminal: what it shows of a failover, that a change needs a
//! confirmation, and that it restores the terminal, however it ends.

pub(crate) mod screen;

use std::fs;
use std::path::Path;

use harness::{Bed, bossctl, until};
use nix::sys::signal::Signal;

use crate::hooks_under_fire::ctl;
use crate::keepalived::write_script;
use screen::{Screen, noted};

/// Returns the command that watches through this node.
fn command(bed: &Bed, index: usize) -> String {
    let socket = bed.node(index).socket();
    format!("{} --socket {} watch", bossctl().display(), socket.display())
}

/// Returns the digit and the name of a node, as the chosen line shows them.
fn chosen(bed: &Bed, index: usize) -> String {
    format!(">{} {}", index + 1, bed.node(index).name)
}

/// Confirms the question, and each one that follows because the cluster has changed.
fn confirm(screen: &Screen, command: &str) {
    screen.shows(&[&format!("y does it, n does not: {command}")]);
    until("no more questions", || {
        screen.type_keys(&["y"]);
        let text = screen.text();
        (!text.contains("n does not") && !text.contains("n goes back")).then_some(())
    });
}

#[test]
fn a_failover_is_shown_live_and_a_window_that_grows_is_filled() {
    let name = "a_failover_is_shown_live_and_a_window_that_grows_is_filled";
    let Some(screen) = Screen::new(name) else { return };
    let mut bed = Bed::start(&crate::three());
    let first = bed.boss();
    let seer = (first.index + 1) % 3;
    screen.run(&command(&bed, seer));
    screen.shows(&[
        &format!("boss {}, epoch {}", first.name, first.epoch),
        &chosen(&bed, seer),
        &format!("if {} ", first.name),
        "latest changes",
    ]);
    let text = screen.text();
    assert!(text.lines().all(|line| line.chars().count() <= 80), "{text}");

    bed.host_dies(first.index);
    let second = bed.boss_after(&first);
    let became = format!("{} became boss, epoch {}", second.name, second.epoch);
    let lost = format!("{} {:<7} lost", first.index + 1, first.name);
    screen.shows(&[&format!("boss {}, epoch {}", second.name, second.epoch), &became, &lost]);

    screen.resize(120, 40);
    let side = format!("-- {} ", bed.node(seer).name);
    screen.becomes("with both panels side by side", |text| {
        text.lines().any(|line| line.contains(&side) && line.contains("-- latest changes"))
    });
    screen.resize(40, 10);
    screen.becomes("that has become small", |text| {
        let fits = text.lines().all(|line| line.chars().count() <= 40);
        fits && text.contains(&chosen(&bed, seer)) && text.contains("q quit")
    });
    screen.type_keys(&["q"]);
    screen.ended_well("");
}

#[test]
fn a_key_moves_the_boss_only_after_a_confirmation() {
    let Some(screen) = Screen::new("a_key_moves_the_boss_only_after_a_confirmation") else {
        return;
    };
    let mut bed = Bed::start(&crate::three());
    let first = bed.boss();
    let to = (first.index + 1) % 3;
    let name = bed.node(to).name.clone();
    screen.run(&command(&bed, first.index));
    screen.shows(&["latest changes"]);
    screen.type_keys(&[&(to + 1).to_string()]);
    screen.shows(&[&chosen(&bed, to)]);
    let switchover = format!("bossctl switchover --to {name}");
    screen.type_keys(&["m"]);
    screen.shows(&[&switchover, "y does it", &format!("order    switchover to {name}")]);
    screen.type_keys(&["n"]);
    screen.becomes("without a question", |text| !text.contains("does it"));
    assert_eq!(bed.boss(), first);

    screen.type_keys(&["m"]);
    confirm(&screen, &switchover);
    let second = bed.boss_after(&first);
    assert_eq!(second.index, to);
    screen.shows(&[&format!("boss {name}, epoch {}", second.epoch)]);

    screen.type_keys(&["d"]);
    confirm(&screen, &format!("bossctl drain {name}"));
    let third = bed.boss_after(&second);
    assert_ne!(third.index, to);
    screen.shows(&["undo: "]);
    screen.becomes("on which the chosen member is drained", |text| {
        let mut lines = text.lines();
        lines.any(|line| line.starts_with(&chosen(&bed, to)) && line.contains("drained"))
    });
    screen.type_keys(&["d"]);
    confirm(&screen, &format!("bossctl undrain {name}"));
    bed.until("all members in service", |seen| {
        let status = seen[0].status()?;
        status.members.iter().all(|member| member.drained.is_none()).then_some(())
    });
    screen.type_keys(&["q"]);
    screen.ended_well("");
    bed.judge(Some(&third));
}

#[test]
fn the_terminal_is_restored_however_watch_ends() {
    let name = "the_terminal_is_restored_however_watch_ends";
    let mut bed = Bed::start(&harness::plan(&["alpha"]));
    bed.boss();
    for signal in [Signal::SIGTERM, Signal::SIGHUP, Signal::SIGINT] {
        let Some(screen) = Screen::new(name) else { return };
        screen.run(&command(&bed, 0));
        screen.shows(&["latest changes"]);
        screen.kill(signal);
        screen.ended_well("");
    }
}

#[test]
fn a_user_who_wants_no_colours_gets_none() {
    let Some(screen) = Screen::new("a_user_who_wants_no_colours_gets_none") else { return };
    let mut bed = Bed::start(&harness::plan(&["alpha"]));
    bed.boss();
    screen.run(&format!("NO_COLOR=1 {}", command(&bed, 0)));
    screen.shows(&["latest changes"]);
    let painted = screen.tmux(&["capture-pane", "-e", "-p"]).stdout;
    let painted = String::from_utf8_lossy(&painted);
    let codes = painted.split("\u{1b}[").skip(1).filter_map(|part| part.split_once('m'));
    // Bold and reversed text have codes below 10, and their ends below 30. 39 and 49 are the colours
    // that the terminal has without any.
    let codes =
        codes.flat_map(|(codes, _)| codes.split(';')).filter_map(|it| it.parse::<u8>().ok());
    let colours: Vec<_> = codes.filter(|code| *code >= 30 && ![39, 49].contains(code)).collect();
    assert!(colours.is_empty(), "{colours:?} in {painted:?}");
    screen.type_keys(&["q"]);
    screen.ended_well("");
}

#[test]
fn watch_can_be_stopped_and_continued() {
    let Some(screen) = Screen::new("watch_can_be_stopped_and_continued") else { return };
    let mut bed = Bed::start(&harness::plan(&["alpha"]));
    bed.boss();
    // A shell with job control, as a user has. It waits for a line while the job is stopped.
    screen.run_script(&format!(
        "set -m\nstty -g >before\n{}\nstty -g >stopped\nread line\nfg\necho \"ended with $?\"\n\
         stty -g >after\nexec cat\n",
        noted(&command(&bed, 0))
    ));
    screen.shows(&["latest changes"]);
    screen.type_keys(&["C-z"]);
    screen.is_restored("stopped");
    screen.type_keys(&["Enter"]);
    screen.shows(&["boss alpha, epoch", "latest changes"]);
    screen.type_keys(&["q"]);
    screen.ended_well("");
}

#[test]
fn watch_ends_if_it_is_killed_while_it_is_stopped() {
    let Some(screen) = Screen::new("watch_ends_if_it_is_killed_while_it_is_stopped") else {
        return;
    };
    let mut bed = Bed::start(&harness::plan(&["alpha"]));
    bed.boss();
    screen.run_script(&format!(
        "set -m\nstty -g >before\n{}\nkill %1\nbg\nwait %1\necho \"ended with $?\"\n\
         stty -g >after\nexec cat\n",
        noted(&command(&bed, 0))
    ));
    screen.shows(&["latest changes"]);
    screen.type_keys(&["C-z"]);
    screen.ended_well("");
}

#[test]
fn the_end_of_the_help_can_be_reached_on_a_narrow_screen() {
    let Some(screen) = Screen::new("the_end_of_the_help_can_be_reached_on_a_narrow_screen") else {
        return;
    };
    let mut bed = Bed::start(&harness::plan(&["alpha"]));
    bed.boss();
    screen.run(&command(&bed, 0));
    screen.shows(&["latest changes"]);
    screen.resize(40, 10);
    screen.type_keys(&["?"]);
    screen.type_keys(&["j"; 40]);
    screen.shows(&["only from this one."]);
    screen.type_keys(&["q", "q"]);
    screen.ended_well("");
}

#[test]
fn the_last_picture_stays_while_the_daemon_is_away() {
    let Some(screen) = Screen::new("the_last_picture_stays_while_the_daemon_is_away") else {
        return;
    };
    let mut bed = Bed::start(&harness::plan(&["alpha"]));
    let boss = bed.boss();
    screen.run(&command(&bed, 0));
    let shown = format!("boss alpha, epoch {}", boss.epoch);
    screen.shows(&[&shown]);
    bed.node(0).stop();
    assert!(bed.gone(0).expect("ended").success());
    screen.shows(&["UNKNOWN: bossd does not answer since"]);
    bed.start_node(0).expect("started");
    let boss = bed.boss_after(&boss);
    screen.shows(&[&format!("boss alpha, epoch {}", boss.epoch)]);
    assert!(!screen.text().contains("does not answer"), "{}", screen.text());
    screen.type_keys(&["q"]);
    screen.ended_well("");
}

/// Also writes the screen with its colours to `watch.txt` in the directory `BOSS_SCREENSHOTS`.
#[test]
fn roles_checks_tasks_and_messages_are_on_the_screen() {
    let Some(screen) = Screen::new("roles_checks_tasks_and_messages_are_on_the_screen") else {
        return;
    };
    let mut plan = crate::three();
    plan.cluster = "web".to_owned();
    plan.election = "hold-off = \"5s\"\n\
        [[role]]\nname = \"green\"\nshare = \"1/3\"\n[[role]]\nname = \"red\"\nshare = \"rest\"\n\
        [[check]]\nname = \"disk\"\nfile = \"disk-is-full\"\n\
        [[task]]\nname = \"backup\"\nrun = [\"./backup\"]\nevery = \"1h\"\nwhen = \"always\"\n"
        .to_owned();
    let mut bed = Bed::prepare(&plan);
    for index in 0..3 {
        write_script(&bed.node(index).dir.join("backup"), "#!/bin/sh\necho done\n");
    }
    bed.start_all().expect("started");
    let first = bed.boss();
    bed.host_dies(first.index);
    let second = bed.boss_after(&first);
    bed.start_node(first.index).expect("started");
    screen.run(&command(&bed, second.index));
    screen.resize(100, 30);
    screen.shows(&["web SAFE", "green", "red", "task backup (always)", "check disk succeeds"]);
    let (status, said) = ctl(&bed, second.index, &["say", "Backup starts in five minutes"]);
    assert_eq!(status, Some(0), "{said}");
    screen.shows(&["says: Backup starts in five minutes", "became boss"]);
    if let Some(directory) = std::env::var_os("BOSS_SCREENSHOTS") {
        let painted = screen.tmux(&["capture-pane", "-e", "-p"]).stdout;
        fs::write(Path::new(&directory).join("watch.txt"), painted).expect("writable");
    }
    screen.type_keys(&["q"]);
    screen.ended_well("");
}
