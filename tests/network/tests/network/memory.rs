//! Which code is in memory, by the word of the kernel. This needs no network of its own, but the release
//! build, which `tests/run` gives to this suite.

use std::fs;
use std::process::Command;

use harness::{Bed, bossd, until};
use nix::unistd::Pid;

/// The code of bossd in a process, in kilobytes.
#[derive(Debug, Default)]
struct Code {
    all: u64,
    in_memory: u64,
    /// In ranges that have a lock, whether they were used or not.
    locked: u64,
}

#[test]
fn the_boss_locks_all_its_code_and_a_follower_gives_back_what_it_does_not_run() {
    if !has_layout() {
        return println!("SKIPPED the_boss_locks_all_its_code: BOSSD is no release build");
    }
    if !crate::allowed() {
        return;
    }
    let mut bed = Bed::prepare(&harness::plan(&["alpha", "beta", "gamma"]));
    (0..3).for_each(|node| bed.allow_realtime(node));
    bed.start_all().expect("started");
    let first = bed.boss();
    // A request for the status runs code that a node at rest does not, so each is asked only once.
    let processes =
        [0, 1, 2].map(|node| [bed.node(node).executor().expect("it runs"), bed.elector_of(node)]);
    let code_of = |node: usize| processes[node].map(code_in);
    let is_whole = |code: &Code| code.in_memory == code.all && code.locked == code.all;
    let [code, _] = code_of(first.index);
    assert!(is_whole(&code), "{code:?}");
    // A promote waits only for the lock of the executor.
    until("an elector with all its code", || is_whole(&code_of(first.index)[1]).then_some(()));

    let resign = control::interface::Resign { force: None };
    until("a resignation that is accepted", || bed.client(first.index).resign(&resign).ok());
    let second = bed.boss_after(&first);
    let is_light =
        |code: &Code| code.locked > code.all / 10 && code.locked.max(code.in_memory) < code.all / 2;
    until("a former boss with less than half of its code", || {
        code_of(first.index).iter().all(is_light).then_some(())
    });
    // The new boss has tried to give back its code at the same time.
    let code = code_of(second.index);
    assert!(code.iter().all(|code| code.locked == code.all), "{code:?}");
    // The kernel may unmap locked pages, until the lock is renewed.
    until("a boss with all its code", || code_of(second.index).iter().all(is_whole).then_some(()));
    bed.judge(Some(&second));
}

#[test]
fn a_follower_keeps_the_code_that_encrypts_its_packets_on_any_processor() {
    if !has_layout() {
        return println!("SKIPPED a_follower_keeps_the_code: BOSSD is no release build");
    }
    let symbols = Command::new("nm").arg("--numeric-sort").arg(bossd()).output().expect("binutils");
    let symbols = String::from_utf8(symbols.stdout).expect("ASCII");
    let (kept, given_back) = symbols.split_once(" boss_seldom_code\n").expect("a layout has it");
    let encrypts = |symbol: &&str| symbol.contains(" t ") && symbol.contains("4ring4aead7aes_gcm");
    assert!(kept.lines().any(|symbol| encrypts(&symbol)), "ring has renamed its module");
    assert_eq!(given_back.lines().find(encrypts), None);
}

fn has_layout() -> bool {
    let program = fs::read(bossd()).expect("it was built");
    program.windows(SECTION.len()).any(|bytes| bytes == SECTION)
}

/// Reads the ranges of a process, see proc_pid_smaps(5).
fn code_in(process: Pid) -> Code {
    let ranges = fs::read_to_string(format!("/proc/{process}/smaps")).expect("it runs");
    let (mut code, mut is_code, mut size) = (Code::default(), false, 0);
    for line in ranges.lines() {
        let words: Vec<_> = line.split_whitespace().collect();
        let number = |text: &str| text.parse::<u64>().expect("a number of kB");
        match words[..] {
            [range, rights, ..] if range.contains('-') => {
                is_code = rights == "r-xp" && line.ends_with("/bossd");
            }
            ["Size:", kb, _] if is_code => {
                size = number(kb);
                code.all += size;
            }
            ["Rss:", kb, _] if is_code => code.in_memory += number(kb),
            ["VmFlags:", ref flags @ ..] if is_code && flags.contains(&"lo") => code.locked += size,
            _ => {}
        }
    }
    code
}

/// Only a program with the layout of `bossd/build.rs` has a section of this name.
const SECTION: &[u8] = b"\0.at_rest\0";
