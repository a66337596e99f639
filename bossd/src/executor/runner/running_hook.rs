//! Records the process group of the hook that runs, so that it can be killed after the death of the executor.
//! Nothing else tells its steps from the daemons of a hook that has ended, which the demote hooks may want to
//! stop in order.
//!
//! No hook waits for the record, because its disk may not answer. Without it, the clean-up has the environment.
#![allow(clippy::disallowed_methods, reason = "the permit's loop only hands work to the thread")]

use std::io;
use std::path::Path;
use std::sync::{Arc, LazyLock, Mutex, PoisonError};

use nix::unistd::{Pid, getpgid, getsid};

use crate::executor::record::Record;
use crate::job_thread::JobThread;
use crate::proc_stat::{ProcStat, boot_id, ids_in};

/// The main process of a hook, which leads its process group.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::executor) struct RunningHook {
    pid: i32,
    /// In ticks since the boot.
    began: u64,
    session: i32,
}

/// Writes the record on a thread of its own, because a transition waits for the thread of the other records.
#[derive(Debug)]
pub(super) struct HookRecorder {
    thread: JobThread,
    record: Record,
    /// A slow disk gets only the newest change.
    unwritten: Arc<Mutex<Option<Change>>>,
}

#[derive(Debug)]
enum Change {
    Begins(RunningHook),
    Ended,
}

impl HookRecorder {
    pub(super) fn start(run_directory: &Path) -> io::Result<Self> {
        let record = Record::of_running_hook(run_directory);
        Ok(Self { thread: JobThread::start("running hook")?, record, unwritten: Arc::default() })
    }

    pub(super) fn begins(&self, hook: RunningHook) {
        self.post(Change::Begins(hook));
    }

    pub(super) fn ended(&self) {
        self.post(Change::Ended);
    }

    fn post(&self, change: Change) {
        if self.unwritten.lock().unwrap_or_else(PoisonError::into_inner).replace(change).is_some() {
            return;
        }
        let (record, unwritten) = (self.record.clone(), self.unwritten.clone());
        self.thread.run(move || {
            let change = unwritten.lock().unwrap_or_else(PoisonError::into_inner).take();
            match change {
                Some(Change::Begins(hook)) if record.keep(&[hook.line(&HOST)]).is_ok() => {}
                // Also after an error, because the record may name an earlier hook.
                _ => drop(record.forget()),
            }
        });
    }
}

impl RunningHook {
    /// This may wait for the kernel.
    pub(super) fn of(pid: i32) -> Option<Self> {
        let session = getsid(Some(Pid::from_raw(pid))).ok()?.as_raw();
        Some(Self { pid, began: ProcStat::of(pid).began()?, session })
    }

    /// Returns the hook that an earlier executor of this host has not seen end.
    pub(in crate::executor) fn recorded(run_directory: &Path) -> Option<Self> {
        let line = Record::of_running_hook(run_directory).read().pop()?;
        let mut words = line.strip_prefix(HOST.as_str())?.strip_prefix(' ')?.split(' ');
        let (pid, began, session) = (words.next()?, words.next()?, words.next()?);
        let hook = Self {
            pid: pid.parse().ok()?,
            began: began.parse().ok()?,
            session: session.parse().ok()?,
        };
        (hook.pid > 1).then_some(hook)
    }

    /// Returns its id if its main process exists.
    pub(in crate::executor) fn process(self) -> Option<i32> {
        (ProcStat::of(self.pid).began() == Some(self.began)).then_some(self.pid)
    }

    /// Returns its id if its main process or its process group exists. A hook dies of SIGPIPE when it writes
    /// to a dead executor, but its steps go on.
    pub(in crate::executor) fn group(self) -> Option<i32> {
        if ProcStat::of(self.pid).began().is_some() {
            return self.process();
        }
        // A later group can have the same id, but hardly the session of the dead executor.
        let is_member = |pid| {
            let pid = Some(Pid::from_raw(pid));
            getpgid(pid).map(Pid::as_raw) == Ok(self.pid)
                && getsid(pid).map(Pid::as_raw) == Ok(self.session)
        };
        ids_in("/proc").any(is_member).then_some(self.pid)
    }

    fn line(self, host: &str) -> String {
        format!("{host} {} {} {}", self.pid, self.began, self.session)
    }
}

/// A name for the time in which process ids are valid. A run directory may outlast a boot, or
/// the first process of a container.
static HOST: LazyLock<String> =
    LazyLock::new(|| format!("{} {}", boot_id(), ProcStat::of(1).began().unwrap_or_default()));

#[cfg(test)]
mod tests {
    use std::os::unix::process::CommandExt;
    use std::process::Command;
    use std::sync::mpsc;

    use super::*;
    use crate::executor::bench::run;
    use crate::executor::leftovers::{self, LeftoverScope};

    /// Returns the record when the recorder has nothing left to do.
    fn written(recorder: &HookRecorder, home: &Path) -> Option<RunningHook> {
        let (done, is_done) = mpsc::channel();
        recorder.thread.run(move || done.send(()).expect("the test waits"));
        is_done.recv().expect("the thread runs");
        RunningHook::recorded(home)
    }

    #[test]
    fn a_slow_disk_gets_only_the_newest_hook_and_a_failed_write_leaves_no_earlier_one() {
        let home = tempfile::tempdir().expect("a directory");
        let recorder = HookRecorder::start(home.path()).expect("a thread");
        let hook = |pid| RunningHook { pid, began: 500, session: 3 };
        let (answer, disk) = mpsc::channel();
        recorder.thread.run(move || disk.recv().expect("the test answers"));
        for pid in 2..=100 {
            recorder.ended();
            recorder.begins(hook(pid));
        }
        assert_eq!(Arc::strong_count(&recorder.unwritten), 2, "one job waits");
        answer.send(()).expect("the thread waits");
        assert_eq!(written(&recorder, home.path()), Some(hook(100)));
        std::fs::create_dir(home.path().join("hook.new")).expect("writable");
        recorder.begins(hook(101));
        assert_eq!(written(&recorder, home.path()), None);
    }

    #[test]
    fn a_record_counts_until_its_hook_has_ended_and_only_in_its_boot() {
        let home = tempfile::tempdir().expect("a directory");
        let recorder = HookRecorder::start(home.path()).expect("a thread");
        let read = || written(&recorder, home.path());
        let hook = RunningHook { pid: 7, began: 500, session: 3 };
        recorder.begins(hook);
        assert_eq!(read(), Some(hook));
        recorder.ended();
        assert_eq!(read(), None);
        let not_a_group = |pid| RunningHook { pid, ..hook }.line(&HOST);
        for line in [hook.line("another 1"), hook.line(&format!("{}0", *HOST)), HOST.clone()]
            .into_iter()
            .chain([1, 0, -1].map(not_a_group))
        {
            Record::of_running_hook(home.path())
                .keep(std::slice::from_ref(&line))
                .expect("writable");
            assert_eq!(read(), None, "{line}");
        }
    }

    #[test]
    fn a_group_counts_without_its_leader_and_a_later_one_with_its_id_does_not() {
        let sleep =
            |group| Command::new("sleep").arg("60").process_group(group).spawn().expect("sleep");
        let mut main = sleep(0);
        let pid = main.id().cast_signed();
        let (hook, mut step) = (RunningHook::of(pid).expect("it sleeps"), sleep(pid));
        assert_eq!((hook.process(), hook.group()), (Some(pid), Some(pid)));
        let earlier = RunningHook { began: hook.began - 1, ..hook };
        assert_eq!((earlier.process(), earlier.group()), (None, None));
        main.kill().expect("our child");
        main.wait().expect("our child");
        assert_eq!((hook.process(), hook.group()), (None, Some(pid)));
        assert_eq!(RunningHook { session: pid, ..hook }.group(), None);
        let home = tempfile::tempdir().expect("a directory");
        Record::of_running_hook(home.path()).keep(&[hook.line(&HOST)]).expect("writable");
        run(async {
            leftovers::end(home.path(), LeftoverScope::Running, false).await;
            assert!(step.try_wait().expect("our child").is_none(), "it may be a replica");
            leftovers::end(home.path(), LeftoverScope::All, false).await;
        });
        assert!(step.wait().expect("our child").code().is_none(), "killed");
        assert_eq!(hook.group(), None);
    }
}
