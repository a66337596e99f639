//! A log that nothing reads: standard error is a full pipe. bossd must do its work without delay,
//! and log it later.

use std::fs::{self, File, OpenOptions};
use std::io::{Read, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::PathBuf;

use harness::{Bed, acting, boot_ns, until};
use nix::libc::O_NONBLOCK;
use nix::sys::signal::{Signal, kill};
use nix::sys::stat::Mode;
use nix::unistd::mkfifo;

use crate::steps::patient;
use crate::three;

/// The pipe that a node uses as its log.
struct Pipe {
    path: PathBuf,
    end: File,
}

impl Pipe {
    fn make(path: PathBuf) -> Self {
        mkfifo(&path, Mode::from_bits_truncate(0o600)).expect("our own directory");
        // Open both ends: the node finds a reader, and the test can fill the pipe.
        let mut open = OpenOptions::new();
        let end = open.read(true).write(true).custom_flags(O_NONBLOCK).open(&path);
        Self { path, end: end.expect("just made") }
    }

    /// Fills the pipe to the last byte.
    fn fill(&mut self) {
        // Fill the last page with single bytes.
        for part in [&[FILL; 4096][..], &[FILL]] {
            while self.end.write(part).is_ok() {}
        }
    }

    /// Discards what is in the pipe.
    fn empty(&mut self) {
        let mut part = [0; 4096];
        while self.end.read(&mut part).is_ok() {}
    }

    /// Reads until this text arrives.
    fn read_until(&mut self, text: &str) {
        let mut all = Vec::new();
        until(&format!("{text:?} in {}", self.path.display()), || {
            let mut part = [0; 4096];
            while let Ok(count) = self.end.read(&mut part) {
                all.extend_from_slice(&part[..count]);
            }
            String::from_utf8_lossy(&all).contains(text).then_some(())
        });
    }
}

impl Drop for Pipe {
    /// If the test fails, the bed prints the log from a file. So write the rest of the pipe to that
    /// file, including the lines that were waiting for space.
    fn drop(&mut self) {
        let (mut all, mut part) = (Vec::new(), [0; 4096]);
        let deadline = boot_ns() + if std::thread::panicking() { TO_TELL_NS } else { 0 };
        while boot_ns() < deadline {
            let count = self.end.read(&mut part).unwrap_or(0);
            all.extend(part[..count].iter().filter(|byte| **byte != FILL));
        }
        drop(fs::remove_file(&self.path));
        drop(fs::write(&self.path, &all));
    }
}

/// A byte that no log line contains.
const FILL: u8 = 0;
const TO_TELL_NS: u64 = 500_000_000;

fn pipes(bed: &Bed) -> Vec<Pipe> {
    (0..bed.size()).map(|index| Pipe::make(bed.node(index).log())).collect()
}

#[test]
fn a_boss_that_loses_its_lease_while_its_log_is_stuck_demotes_in_time_and_logs_it_later() {
    let mut bed = Bed::prepare(&patient());
    let mut pipes = pipes(&bed);
    bed.start_all().expect("started");
    let first = bed.boss();
    pipes[first.index].fill();
    bed.set_isolated(first.index, true);
    let second = bed.until("another boss", |seen| {
        acting(seen).filter(|acting| acting.index != first.index && acting.epoch > first.epoch)
    });
    bed.judge(Some(&second));
    bed.set_isolated(first.index, false);
    bed.agree_on(&second);
    bed.judge(Some(&second));
    pipes[first.index].read_until(&format!("demoted epoch {}", first.epoch));
}

#[test]
fn a_stuck_log_delays_neither_start_nor_clean_up_nor_stop() {
    let mut bed = Bed::prepare(&patient());
    let mut pipes = pipes(&bed);
    pipes.iter_mut().for_each(Pipe::fill);
    bed.start_all().expect("started");
    let first = bed.boss();
    kill(bed.node(first.index).executor().expect("it runs"), Signal::SIGKILL).expect("killed");
    bed.gone(first.index);
    let second = bed.boss_after(&first);
    bed.judge(Some(&second));
    bed.start_node(first.index).expect("started");
    bed.agree_on(&second);
    bed.node(second.index).stop();
    let ended = bed.gone(second.index);
    assert!(ended.is_some_and(|status| status.success()), "{ended:?}");
    let third = bed.boss_after(&second);
    bed.judge(Some(&third));
}

#[test]
fn a_failed_start_exits_with_its_status_even_if_the_log_is_stuck() {
    let mut bed = Bed::prepare(&three());
    let mut pipes = pipes(&bed);
    pipes[0].fill();
    fs::remove_file(bed.node(0).dir.join("tls/node.key")).expect("it was made");
    bed.start_node(0).expect("started");
    let ended = bed.gone(0).and_then(|status| status.code());
    assert_eq!(ended, Some(78));
    // The messages were worth waiting for: they arrive now.
    pipes[0].empty();
    bed.start_node(0).expect("started");
    pipes[0].read_until(".key");
    bed.gone(0);
}
