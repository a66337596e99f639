//! Counts system calls with strace: the durable writes of processes, or all calls of one thread.

use std::fs;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};

use harness::until;
use nix::unistd::Pid;

#[derive(Debug)]
pub struct Trace {
    child: Child,
    file: PathBuf,
    /// The calls that count; `None` for all.
    only: Option<&'static [&'static str]>,
}

impl Trace {
    /// Counts the calls of the fsync family in these processes and their future children.
    pub fn of_writes(pids: &[Pid]) -> Self {
        Self::attach(pids, &["-f", "-e", &format!("trace={}", WRITES.join(","))], Some(&WRITES))
    }

    /// Counts all calls of one thread.
    pub fn of_thread(thread: Pid) -> Self {
        Self::attach(&[thread], &[], None)
    }

    fn attach(pids: &[Pid], options: &[&str], only: Option<&'static [&'static str]>) -> Self {
        let file = std::env::temp_dir().join(format!("bench-strace-{}", pids[0]));
        let mut command = Command::new("strace");
        // Without decoding, a call is stopped for a shorter time.
        command.args(["-qq", "-e", "raw=all"]).args(options).arg("-o").arg(&file);
        for pid in pids {
            command.arg("-p").arg(pid.to_string());
        }
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
        let child = command.spawn().unwrap_or_else(|error| panic!("strace: {error}"));
        let trace = Self { child, file, only };
        until("strace", || pids.iter().all(|pid| is_traced(*pid)).then_some(()));
        trace
    }

    /// Detaches and returns the number of calls.
    pub fn calls(mut self) -> usize {
        // SIGKILL, because on SIGTERM strace waits for each process to stop, and a process that
        // waits for a child which it has just forked never does. The kernel then releases all of
        // them. Each line is already written.
        self.child.kill().expect("our own child");
        self.child.wait().expect("our own child");
        let text = fs::read_to_string(&self.file).unwrap_or_default();
        drop(fs::remove_file(&self.file));
        count(&text, self.only)
    }
}

/// Counts the calls. A call that another thread interrupts has two lines; the second is its end. With
/// several threads, each line begins with the number of one. strace also prints the calls that it
/// does not know, even if they were not asked for.
fn count(text: &str, only: Option<&[&str]>) -> usize {
    let is_call = |line: &&str| {
        let line = line.trim_start_matches(|it: char| it.is_ascii_digit() || it == ' ');
        let is_of_a_name = |it: char| it.is_ascii_alphanumeric() || it == '_';
        line.split_once('(').is_some_and(|(name, _)| {
            only.map_or_else(|| name.chars().all(is_of_a_name), |names| names.contains(&name))
        })
    };
    text.lines().filter(is_call).count()
}

fn is_traced(pid: Pid) -> bool {
    let text = fs::read_to_string(format!("/proc/{pid}/status")).unwrap_or_default();
    let tracer = text.lines().find_map(|line| line.strip_prefix("TracerPid:"));
    tracer.is_some_and(|tracer| tracer.trim() != "0")
}

const WRITES: [&str; 6] = ["fsync", "fdatasync", "sync", "syncfs", "sync_file_range", "msync"];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_call_counts_once() {
        let text = "12 fsync(8) = 0\n12 fdatasync(8 <unfinished ...>\n13 fsync(4)   = 0\n\
                    12 <... fdatasync resumed>) = 0\n12 +++ exited with 0 +++\n\
                    13 --- SIGCHLD {si_signo=SIGCHLD} ---\n13 syscall_0x3e7(0) = -1\n";
        assert_eq!(count(text, Some(&WRITES)), 3);
        let of_one_thread = "epoll_wait(0x3, 0x55, 0x400, 0xffffffff) = 0x1\n\
                             --- SIGCONT {si_signo=SIGCONT} (Continued) ---\nrecvmmsg(0xf, 0x7f";
        assert_eq!(count(of_one_thread, None), 2);
    }
}
