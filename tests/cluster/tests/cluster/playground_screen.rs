//! The full screen of the playground in a real terminal (tmux): its content, its keys, and that it
//! restores the terminal and leaves nothing behind, however it ends.

use std::fs;
use std::path::PathBuf;

use bossctl::playground::{NAMES, processes};
use harness::{bossctl, bossd};
use nix::sys::signal::{Signal, kill};

use crate::playground::{directory, executor};
use crate::watch::screen::Screen;

#[test]
fn the_screen_shows_what_keys_do_and_fills_a_window_that_grows() {
    let name = "the_screen_shows_what_keys_do_and_fills_a_window_that_grows";
    let Some(screen) = start(name, "") else { return };
    screen.shows(&["boss playground SAFE", ">1 alpha", ", epoch"]);
    let first = screen.text();
    assert!(first.lines().all(|line| line.chars().count() <= 80), "{first}");
    assert!(first.contains("export BOSS_SOCKET="), "for another terminal: {first}");
    screen.type_keys(&["Down"]);
    screen.shows(&[">2 beta"]);
    screen.type_keys(&["d"]);
    screen.shows(&["drained", "bossctl drain beta", "answer: "]);
    screen.type_keys(&["3", "f"]);
    screen.shows(&[">3 gamma   frozen", "DEGRADED"]);
    screen.type_keys(&["f"]);
    screen.shows(&[">3 gamma   idle"]);
    screen.type_keys(&["2", "d"]);
    screen.shows(&["SAFE"]);
    screen.resize(120, 40);
    screen.becomes("with panels side by side", |text| {
        text.lines().any(|it| it.contains("-- bosses") && it.contains("-- hooks"))
    });
    // The boss loses its power: another node acts, and the screen shows the time without a boss.
    let (key, boss) = choose_the_boss(&screen);
    screen.type_keys(&["k"]);
    let (ended, died) = (format!(">{key} {boss:<7} ended"), format!("{boss} host-died"));
    screen.shows(&[&ended, "signal 9", &died, "promote epoch", "gap "]);
    screen.type_keys(&["h"]);
    screen.shows(&["its executor demotes and starts a new elector"]);
    screen.type_keys(&["q"]);
    ended_well(&screen);
}

#[test]
fn a_node_with_a_killed_process_can_be_restarted() {
    let name = "a_node_with_a_killed_process_can_be_restarted";
    let Some(screen) = start(name, "") else { return };
    choose_the_boss(&screen);
    // The executor starts another elector.
    screen.type_keys(&["l"]);
    screen.shows(&["the bossd that is the elector", "gap "]);
    screen.shows(&["boss playground SAFE"]);
    // The elector cleans up and ends.
    screen.type_keys(&["3", "x"]);
    screen.shows(&[">3 gamma   ended", "signal 9"]);
    screen.type_keys(&["r"]);
    screen.shows(&[">3 gamma   idle", "boss playground SAFE"]);
    screen.type_keys(&["C-c"]);
    ended_well(&screen);
}

#[test]
fn a_boss_that_its_timer_has_killed_starts_again_but_a_host_that_a_key_has_killed_does_not() {
    let name =
        "a_boss_that_its_timer_has_killed_starts_again_but_a_host_that_a_key_has_killed_does_not";
    let Some(screen) = start(name, "") else { return };
    let (_, boss) = choose_the_boss(&screen);
    // As on a machine that is too busy, or whose disk holds up the main process.
    kill(executor(&directory(&temporary(&screen)), boss), Signal::SIGSTOP).expect("it runs");
    screen.shows(&[&format!("{boss} was killed, perhaps by its timer"), "boss playground SAFE"]);
    let (key, boss) = choose_the_boss(&screen);
    screen.type_keys(&["k"]);
    // A failover takes longer than a start.
    let ended = format!(">{key} {boss:<7} ended");
    screen.becomes("with another boss", |text| {
        text.contains(&ended) && shown_boss(text).is_some_and(|(_, other)| other != boss)
    });
    screen.type_keys(&["q"]);
    ended_well(&screen);
}

#[test]
fn a_boss_that_a_key_has_frozen_follows_its_successor_when_it_is_resumed() {
    let name = "a_boss_that_a_key_has_frozen_follows_its_successor_when_it_is_resumed";
    let Some(screen) = start(name, "") else { return };
    let (key, boss) = choose_the_boss(&screen);
    screen.type_keys(&["f"]);
    // Its timer kills the main process before another node acts. It must not start yet.
    screen.shows(&[&format!(">{key} {boss:<7} frozen"), "signal 9", "gap "]);
    // A key that finds nothing to kill changes nothing.
    screen.type_keys(&["x"]);
    screen.shows(&[&format!("the executor of {boss} was not found")]);
    screen.type_keys(&["f"]);
    screen.shows(&[&format!(">{key} {boss:<7} idle"), "boss playground SAFE"]);
    screen.type_keys(&["q"]);
    ended_well(&screen);
}

#[test]
fn a_playground_that_is_told_to_end_gives_the_terminal_back() {
    let name = "a_playground_that_is_told_to_end_gives_the_terminal_back";
    for signal in [Signal::SIGTERM, Signal::SIGQUIT, Signal::SIGHUP] {
        let Some(screen) = start(name, "") else { return };
        screen.shows(&["boss playground "]);
        screen.kill(signal);
        ended_well(&screen);
    }
}

#[test]
fn a_terminal_without_cursor_control_gets_the_steps_as_lines() {
    let name = "a_terminal_without_cursor_control_gets_the_steps_as_lines";
    let Some(screen) = start(name, "TERM=dumb") else { return };
    screen.shows(&["keys: 1 alpha", " is boss, epoch"]);
    screen.type_keys(&["2"]);
    screen.shows(&["chosen: beta"]);
    screen.type_keys(&["q"]);
    ended_well(&screen);
}

/// Starts a playground in a terminal. Returns `None` and prints a message if there is no tmux.
fn start(test: &str, environment: &str) -> Option<Screen> {
    let screen = Screen::new(test)?;
    let temporary = temporary(&screen);
    fs::create_dir(&temporary).expect("made");
    screen.run(&format!(
        "TMPDIR={} BOSSD={} {environment} {} playground",
        temporary.display(),
        bossd().display(),
        bossctl().display()
    ));
    Some(screen)
}

/// Waits until the cluster is SAFE, and chooses its boss. Returns its key and its name. It need not
/// be alpha: if the disk is slow during the first promote, another node takes over and stays.
fn choose_the_boss(screen: &Screen) -> (usize, &'static str) {
    let (key, boss) = screen.finds("with a boss that is SAFE", |text| {
        shown_boss(text).filter(|_| text.contains("boss playground SAFE"))
    });
    screen.type_keys(&[&key.to_string()]);
    screen.shows(&[&format!(">{key} {boss}")]);
    (key, boss)
}

fn shown_boss(text: &str) -> Option<(usize, &'static str)> {
    let is_boss =
        |name: &str| text.lines().any(|it| it.starts_with(&format!("boss {name}, epoch")));
    (1..).zip(NAMES).find(|(_, name)| is_boss(name))
}

fn temporary(screen: &Screen) -> PathBuf {
    screen.home.path().join("p")
}

/// Waits until the playground has ended. It must leave nothing behind.
fn ended_well(screen: &Screen) {
    screen.ended_well("All processes have ended");
    let left: Vec<_> = fs::read_dir(temporary(screen)).expect("ours").flatten().collect();
    assert!(left.is_empty(), "{left:?}");
    assert!(processes::of(&temporary(screen)).is_empty());
}
