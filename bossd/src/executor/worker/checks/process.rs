//! `process`: a process with this name exists. Its end is an event, and so is the start of another one.
//! Where the kernel does not report that, all processes are searched at each interval.

mod events;

use std::fs;
use std::io;
use std::os::fd::OwnedFd;
use std::path::Path;
use std::task::Poll;

use election::Span;
use rustix::io::Errno;
use rustix::process::{Pid, PidfdFlags, pidfd_open};
use tracing::debug;

use super::super::pause;
use super::waits::{OnThread, Readable};
use super::{CheckSource, Look};
use crate::clock;
use crate::executor::runner::tree::Watched;
use events::{Listener, ProcessEvents};

pub(super) struct ProcessCheck {
    name: String,
    interval: Span,
    /// Tell the ends of the processes that were found last, the oldest first.
    alive: Vec<Readable>,
    /// While no such process runs, tell which processes are new.
    events: Option<ProcessEvents>,
    /// `false` once the kernel has refused these events.
    has_events: bool,
    search: OnThread<(Option<Listener>, NamedProcesses)>,
    /// The least pause after the last search.
    rest: Span,
}

/// The processes with the name.
#[derive(Debug, Default)]
struct NamedProcesses {
    /// There is at least one.
    is_there: bool,
    descriptors: Vec<OwnedFd>,
}

impl ProcessCheck {
    pub(super) fn new(name: &str, interval: Span) -> Self {
        Self {
            name: name.to_owned(),
            interval,
            alive: Vec::new(),
            events: None,
            has_events: true,
            search: OnThread::new(),
            rest: Span::ZERO,
        }
    }
}

impl CheckSource for ProcessCheck {
    async fn look(&mut self) -> Look {
        if !self.alive.is_empty() {
            return Ok(None);
        }
        self.events = None;
        let (begun, name, has_events) = (clock::now(), self.name.clone(), self.has_events);
        let search = move || {
            // First, so that no later start is missed.
            let listener = if has_events { listen() } else { None };
            (listener, find(Path::new(PROC), &name))
        };
        let searched = self.search.run(search).await;
        // On a host with many processes, a search takes some milliseconds. If it takes seconds, it has
        // mostly waited.
        self.rest = begun.elapsed(clock::now()).times(LEAST_PAUSE).min(LONGEST_REST);
        let Some((listener, NamedProcesses { is_there, descriptors })) = searched else {
            return Err("the kernel does not list the processes in time".to_owned());
        };
        self.has_events = listener.is_some();
        self.alive = descriptors.into_iter().filter_map(|it| Readable::new(it).ok()).collect();
        if is_there {
            return Ok(None);
        }
        self.events = listener.and_then(|listener| ProcessEvents::new(listener).ok());
        Err(format!("there is no process {}", self.name))
    }

    async fn change(&mut self) {
        if self.alive.is_empty() {
            return self.start().await;
        }
        std::future::poll_fn(|context| {
            // A process that has ended stays readable.
            self.alive.retain(|process| !process.poll_is_ready(context));
            if self.alive.is_empty() { Poll::Ready(()) } else { Poll::Pending }
        })
        .await;
    }
}

impl ProcessCheck {
    /// Waits until a process may have the name, or until it is time to search for one.
    async fn start(&mut self) {
        if let Some(events) = &mut self.events {
            while let Ok(named) = events.next().await {
                let mut named = named.into_iter();
                if named.any(|pid| has_short_name(Path::new(PROC), pid, &self.name)) {
                    // It may start and end again and again.
                    return pause(self.rest.min(self.interval)).await;
                }
            }
        }
        // The kernel does not report new processes, or some reports were lost.
        pause(self.interval.max(self.rest)).await;
    }
}

/// Asks the kernel to report new processes. Returns `None` if it does not.
fn listen() -> Option<Listener> {
    let refused = |why: &io::Error| {
        debug!("the kernel does not report new processes ({why}), so they are searched");
    };
    events::listen().inspect_err(refused).ok()
}

/// Finds the processes with this name in `proc`, which is /proc or a directory of the same format.
fn find(proc: &Path, name: &str) -> NamedProcesses {
    let entries = fs::read_dir(proc).into_iter().flatten().flatten();
    let pids = entries.filter_map(|entry| entry.file_name().to_str()?.parse::<i32>().ok());
    let mut pids: Vec<_> = pids.filter(|pid| has_name(proc, *pid, name)).collect();
    // The main process of a service is older than those that it has started.
    pids.sort_unstable();
    let mut found = NamedProcesses::default();
    for pid in pids {
        if found.descriptors.len() == MOST {
            break;
        }
        // A process that has ended keeps its name until it is waited for.
        if Watched::of(pid).is_none() {
            continue;
        }
        match Pid::from_raw(pid).map(|pid| pidfd_open(pid, PidfdFlags::empty())) {
            Some(Ok(descriptor)) => found.descriptors.push(descriptor),
            None | Some(Err(Errno::SRCH)) => continue,
            // Before Linux 5.3, and without a free descriptor, it is searched again and again.
            Some(Err(_)) => {}
        }
        found.is_there = true;
    }
    found
}

/// The kernel keeps only the first bytes of a name. A longer one is compared with the command line, where
/// the name of a script comes after its interpreter.
fn has_name(proc: &Path, pid: i32, name: &str) -> bool {
    if !has_short_name(proc, pid, name) {
        return false;
    }
    let is_it = |word: &[u8]| word.rsplit(|byte| *byte == b'/').next() == Some(name.as_bytes());
    let command = || about(proc, pid, "cmdline");
    name.len() <= LONGEST || command().split(|byte| *byte == 0).take(3).any(is_it)
}

/// Compares only what the kernel keeps of the name. To read that never waits, unlike the command line.
fn has_short_name(proc: &Path, pid: i32, name: &str) -> bool {
    let short = &name.as_bytes()[..name.len().min(LONGEST)];
    about(proc, pid, "comm").trim_ascii_end() == short.trim_ascii_end()
}

fn about(proc: &Path, pid: i32, what: &str) -> Vec<u8> {
    fs::read(proc.join(pid.to_string()).join(what)).unwrap_or_default()
}

const PROC: &str = "/proc";
/// `TASK_COMM_LEN` of the kernel, without the zero at the end.
const LONGEST: usize = 15;
/// Some services have hundreds of processes. If so many have ended, the others are searched.
const MOST: usize = 16;
/// The pause after a search is at least as many times longer, so that searches take little of a processor.
const LEAST_PAUSE: u64 = 50;
const LONGEST_REST: Span = Span::from_secs(5);

#[cfg(test)]
mod tests {
    use std::io::{BufRead, BufReader};
    use std::os::unix::fs::symlink;
    use std::process::{Child, Command, Stdio};
    use std::time::Duration;

    use super::*;

    #[test]
    fn a_name_is_compared_as_far_as_the_kernel_keeps_it() {
        let proc = tempfile::tempdir().expect("a directory");
        for (pid, comm, command) in [
            ("7", "haproxy\n", "/usr/sbin/haproxy\0-f\0"),
            ("8", "prometheus-node\n", "/bin/sh\0/opt/prometheus-node-exporter\0"),
        ] {
            let own = proc.path().join(pid);
            fs::create_dir(&own).expect("a directory");
            fs::write(own.join("comm"), comm).expect("written");
            fs::write(own.join("cmdline"), command).expect("written");
        }
        for (pid, name, is_it) in [
            (7, "haproxy", true),
            (7, "hap", false),
            (7, "haproxy2", false),
            (8, "prometheus-node", true),
            (8, "prometheus-node-exporter", true),
            (8, "prometheus-node-other", false),
            (9, "haproxy", false),
        ] {
            assert_eq!(has_name(proc.path(), pid, name), is_it, "{pid} {name}");
        }
    }

    #[tokio::test]
    async fn the_end_of_the_last_process_is_an_event() {
        let name = format!("boss-{}", std::process::id());
        let mut processes = ProcessCheck::new(&name, Span::from_millis(100));
        let missing = Err(format!("there is no process {name}"));
        assert_eq!(processes.look().await, missing);
        // A process may change its own name.
        let script = format!("echo {name} >/proc/$$/comm && echo ready && read line");
        let mut child = shell(Path::new("/bin/sh"), &script);
        let mut ready = String::new();
        let stdout = child.stdout.take().expect("piped");
        BufReader::new(stdout).read_line(&mut ready).expect("it has another name");
        assert_eq!(processes.look().await, Ok(None));
        child.kill().expect("ours");
        // Not waited for: it is a zombie, and still has its name.
        processes.change().await;
        assert_eq!(processes.look().await, missing);
        child.wait().expect("ours");
    }

    #[tokio::test]
    async fn the_start_of_a_process_is_an_event() {
        if let Err(why) = events::listen() {
            return println!(
                "SKIPPED the_start_of_a_process_is_an_event: not reported here: {why}"
            );
        }
        // Only an event can end the wait in time.
        starts("new", Span::from_secs(3600), true).await;
    }

    #[tokio::test]
    async fn where_the_kernel_does_not_report_a_start_processes_are_searched() {
        starts("old", Span::from_millis(100), false).await;
    }

    /// Starts a process, which must be found.
    async fn starts(kind: &str, interval: Span, has_events: bool) {
        let name = format!("{kind}-{}", std::process::id());
        let mut processes = ProcessCheck::new(&name, interval);
        processes.has_events = has_events;
        assert_eq!(processes.look().await, Err(format!("there is no process {name}")));
        assert_eq!(processes.events.is_some(), has_events);
        // On a busy machine, the search may have taken long.
        processes.rest = Span::ZERO;
        let directory = tempfile::tempdir().expect("a directory");
        let program = directory.path().join(&name);
        symlink("/bin/sh", &program).expect("a link in our own directory");
        let mut child = shell(&program, "read line");
        let change = tokio::time::timeout(Duration::from_secs(30), processes.change());
        change.await.expect("it is time for another look");
        assert_eq!(processes.look().await, Ok(None));
        child.kill().expect("ours");
        child.wait().expect("ours");
    }

    /// Starts a shell, which runs until its input ends.
    fn shell(program: &Path, script: &str) -> Child {
        let mut shell = Command::new(program);
        shell.args(["-c", script]).stdin(Stdio::piped()).stdout(Stdio::piped());
        shell.spawn().expect("a shell")
    }
}
