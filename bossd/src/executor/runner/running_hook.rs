//! Records the process group of the hook that runs, so that it can be killed after the death of the executor.
//! Nothing else tells its steps from the daemons of a hook that has ended, which the demote hooks may want to
//! stop in order.
//!
//! No hook waits for the record, because its disk may not answer. Without it, the clean-up has the environment.
#![allow(clippy::disallowed_methods, reason = "the permit's loop only hands work to the thread")]

use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use nix::unistd::{Pid, getpgid, getsid};

use crate::executor::record::Record;
use crate::executor::record::records::Records;
use crate::proc_stat::{ProcStat, boot_id, ids_in};

/// The main process of a hook, which leads its process group.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::executor) struct RunningHook {
    pid: i32,
    /// In ticks since the boot.
    began: u64,
    session: i32,
}

/// Writes the record, beside the permit's loop.
#[derive(Debug)]
pub(super) struct HookRecorder {
    pub(super) records: Records,
    pub(super) run_directory: PathBuf,
}

impl HookRecorder {
    pub(super) fn begins(&self, hook: RunningHook) {
        let record = Record::of_running_hook(&self.run_directory);
        self.records.write(move || drop(record.keep(&[hook.line(&HOST)])));
    }

    pub(super) fn ended(&self) {
        let record = Record::of_running_hook(&self.run_directory);
        self.records.write(move || drop(record.forget()));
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
        // At the start in any case, because the thread of the records must not wait for the kernel.
        let host = HOST.as_str();
        let line = Record::of_running_hook(run_directory).read().pop()?;
        let mut words = line.strip_prefix(host)?.strip_prefix(' ')?.split(' ');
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

    use super::*;
    use crate::executor::bench::run;
    use crate::executor::leftovers::{self, LeftoverScope};

    #[test]
    fn a_record_counts_until_its_hook_has_ended_and_only_in_its_boot() {
        let home = tempfile::tempdir().expect("a directory");
        let records = Records::start().expect("a thread");
        let recorder = HookRecorder { records, run_directory: home.path().to_owned() };
        let read = || {
            recorder.records.ask(|| ()).blocking_recv().expect("the thread runs");
            RunningHook::recorded(home.path())
        };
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
