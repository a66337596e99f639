//! Reads what the kernel counts for processes and for the network of a host.

use std::fs;
use std::ops::Sub;
use std::path::{Path, PathBuf};
use std::time::Duration;

use network::Space;
use network::command::run;
use nix::time::{clock_getcpuclockid, clock_gettime};
use nix::unistd::Pid;

/// Returns the memory of these processes in kilobytes. Shared pages count in proportion (PSS).
pub fn pss_kb(pids: &[Pid]) -> u64 {
    let of = |pid: &Pid| {
        let text = fs::read_to_string(format!("/proc/{pid}/smaps_rollup")).unwrap_or_default();
        let line = text.lines().find_map(|line| line.strip_prefix("Pss:"));
        line.and_then(|rest| rest.split_whitespace().next()?.parse::<u64>().ok()).unwrap_or(0)
    };
    pids.iter().map(of).sum()
}

/// Returns what the memory of these processes consists of, in kilobytes: pages of the program, most
/// of them changed when it was loaded; libraries; the heap of the main thread; and stacks with the
/// heaps of other threads.
pub fn pss_by_kind(pids: &[Pid]) -> [(&'static str, u64); 4] {
    let mut kinds = [("program", 0), ("libraries", 0), ("main heap", 0), ("threads", 0)];
    for pid in pids {
        let program = fs::read_link(format!("/proc/{pid}/exe")).unwrap_or_default();
        let text = fs::read_to_string(format!("/proc/{pid}/smaps")).unwrap_or_default();
        let mut kind = 0;
        for line in text.lines() {
            let words: Vec<_> = line.split_whitespace().collect();
            match words[..] {
                ["Pss:", size, _] => kinds[kind].1 += size.parse::<u64>().unwrap_or(0),
                // The first line of a mapping: addresses, permissions, offset, device, inode, path.
                [addresses, _, _, _, _, ref path @ ..] if addresses.contains('-') => {
                    kind = match path.first() {
                        Some(path) if Path::new(path) == program => 0,
                        Some(path) if path.starts_with('/') => 1,
                        Some(&"[heap]") => 2,
                        _ => 3,
                    };
                }
                _ => {}
            }
        }
    }
    kinds
}

/// Returns the processor time of these processes, in nanoseconds. Threads that have ended count as
/// well: bossd ends those that have had nothing to do for a while.
pub fn cpu_ns(pids: &[Pid]) -> u64 {
    let of = |pid: &Pid| {
        let time = clock_getcpuclockid(*pid).and_then(clock_gettime).ok()?;
        u64::try_from(Duration::from(time).as_nanos()).ok()
    };
    pids.iter().filter_map(of).sum()
}

/// Returns how often the threads of these processes have waited for something, and so have been woken.
pub fn wake_ups(pids: &[Pid]) -> u64 {
    let of = |thread: PathBuf| {
        let text = fs::read_to_string(thread.join("status")).unwrap_or_default();
        let line = text.lines().find_map(|line| line.strip_prefix("voluntary_ctxt_switches:"));
        line.and_then(|rest| rest.trim().parse::<u64>().ok()).unwrap_or(0)
    };
    pids.iter().flat_map(|pid| threads(*pid)).map(of).sum()
}

/// Returns the processor time of the threads with this name, in nanoseconds.
pub fn thread_ns(pid: Pid, name: &str) -> u64 {
    let has_name = |thread: &PathBuf| {
        fs::read_to_string(thread.join("comm")).is_ok_and(|comm| comm.trim_end() == name)
    };
    threads(pid).filter(has_name).map(|thread| run_ns(&thread)).sum()
}

fn threads(pid: Pid) -> impl Iterator<Item = PathBuf> {
    let threads = fs::read_dir(format!("/proc/{pid}/task")).into_iter().flatten().flatten();
    threads.map(|thread| thread.path())
}

fn run_ns(thread: &Path) -> u64 {
    let text = fs::read_to_string(thread.join("schedstat")).unwrap_or_default();
    text.split_whitespace().next().and_then(|first| first.parse().ok()).unwrap_or(0)
}

/// Returns how many bytes the kernel wrote to disk for these processes.
pub fn disk_bytes(pids: &[Pid]) -> u64 {
    let of = |pid: &Pid| {
        let text = fs::read_to_string(format!("/proc/{pid}/io")).unwrap_or_default();
        let line = text.lines().find_map(|line| line.strip_prefix("write_bytes:"));
        line.and_then(|rest| rest.trim().parse::<u64>().ok()).unwrap_or(0)
    };
    pids.iter().map(of).sum()
}

/// Returns those of these processes that run a program of this file name.
pub fn running(pids: impl IntoIterator<Item = Pid>, program: &str) -> Vec<Pid> {
    let runs = |pid: &Pid| {
        let exe = fs::read_link(format!("/proc/{pid}/exe")).unwrap_or_default();
        exe.file_name().is_some_and(|name| name == program)
    };
    pids.into_iter().filter(runs).collect()
}

pub fn parent(pid: Pid) -> Option<Pid> {
    relative(pid, "PPid:")
}

pub fn process_of(thread: Pid) -> Option<Pid> {
    relative(thread, "Tgid:")
}

/// Returns the process that a field of /proc/PID/status names.
fn relative(pid: Pid, field: &str) -> Option<Pid> {
    let text = fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
    let line = text.lines().find_map(|line| line.strip_prefix(field))?;
    line.trim().parse().ok().map(Pid::from_raw)
}

/// Traffic of a host in both directions, with Ethernet headers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Traffic {
    pub packets: u64,
    pub bytes: u64,
}

/// Returns the traffic of a host so far.
pub fn traffic(space: &Space) -> Result<Traffic, String> {
    let text = run("ip", &["-n", space.name(), "-s", "-j", "link", "show", "dev", "eth0"])?;
    let links: serde_json::Value =
        serde_json::from_str(&text).map_err(|error| format!("ip -s -j: {error}"))?;
    let count = |direction: &str, what: &str| {
        links[0]["stats64"][direction][what].as_u64().ok_or_else(|| format!("no {what} in {text}"))
    };
    Ok(Traffic {
        packets: count("rx", "packets")? + count("tx", "packets")?,
        bytes: count("rx", "bytes")? + count("tx", "bytes")?,
    })
}

impl Sub for Traffic {
    type Output = Self;

    fn sub(self, before: Self) -> Self {
        Self { packets: self.packets - before.packets, bytes: self.bytes - before.bytes }
    }
}

#[cfg(test)]
mod tests {
    use nix::time::ClockId;

    use super::*;

    #[test]
    fn the_processor_time_of_a_thread_that_has_ended_still_counts() {
        let own = [Pid::this()];
        let before_ns = cpu_ns(&own);
        let work = || {
            let used = || clock_gettime(ClockId::CLOCK_THREAD_CPUTIME_ID).expect("it exists");
            while Duration::from(used()) < Duration::from_millis(50) {
                std::hint::spin_loop();
            }
        };
        std::thread::spawn(work).join().expect("no panic");
        assert!(cpu_ns(&own) >= before_ns + 50_000_000);
    }
}
