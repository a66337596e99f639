//! Reads one process for a search, and tells whether it is a wanted one.

use std::fs::{self, File};
use std::io::{self, Read};
use std::path::PathBuf;

use nix::errno::Errno;
use nix::sys::signal::kill;
use nix::unistd::Pid;

use super::loading::InExec;
use crate::executor::runner::cgroup::is_where_we_are;
use crate::executor::runner::tree::orphans::TasksOf;
use crate::executor::stamp::Stamp;
use crate::executor::{lock, worker};
use crate::proc_stat::ProcStat;

#[derive(Debug, Clone)]
pub(super) struct EnvironQuestion {
    pub(super) proc: PathBuf,
    /// NAME=VALUE
    pub(super) wanted: Vec<u8>,
    /// The value may be longer.
    pub(super) is_start: bool,
    /// See [`super::Environs::or_disguised`].
    pub(super) of_worker: Option<(Stamp, Option<TasksOf>)>,
    /// See [`super::Environs::of_instance`].
    pub(super) run_directory: Option<PathBuf>,
}

#[derive(Debug)]
pub(super) enum EnvironAnswer {
    Has(i32),
    Loading(InExec),
    /// It ends or has ended, so its environment is lost.
    Ends(i32),
}

/// Only the environment of a process that runs is complete.
enum Stage {
    Loading(InExec),
    Runs,
    WithoutMainThread,
    Ends,
}

impl EnvironQuestion {
    /// Returns `None` for a process that is known to be none of the wanted ones. This may wait for the kernel.
    pub(super) fn ask_about(&self, pid: i32) -> Option<EnvironAnswer> {
        let environment = self.environment(pid);
        let is_read = environment.is_ok();
        let environment = environment.unwrap_or_default();
        if self.is_in(&environment) {
            let is_foreign =
                self.run_directory.as_ref().is_some_and(|it| lock::sees_another(pid, it));
            return (!is_foreign).then_some(EnvironAnswer::Has(pid));
        }
        let is_new = environment.is_empty()
            && fs::read(self.path(pid, "cmdline")).unwrap_or_default().is_empty();
        let disguised = || self.is_disguised(pid, &environment).then_some(EnvironAnswer::Has(pid));
        if !is_read && !is_new {
            return disguised();
        }
        match self.stage(pid, &environment, is_new) {
            Stage::Loading(process) => Some(EnvironAnswer::Loading(process)),
            Stage::Ends => Some(EnvironAnswer::Ends(pid)),
            Stage::WithoutMainThread => disguised().or(Some(EnvironAnswer::Ends(pid))),
            Stage::Runs => disguised().or_else(|| {
                // It may have been reaped before its stamp was read.
                let has_vanished =
                    self.of_worker.is_some() && kill(Pid::from_raw(pid), None) == Err(Errno::ESRCH);
                has_vanished.then_some(EnvironAnswer::Ends(pid))
            }),
        }
    }

    /// Reads a usual environment in one piece.
    fn environment(&self, pid: i32) -> io::Result<Vec<u8>> {
        let (mut file, mut piece) = (File::open(self.path(pid, "environ"))?, [0; PIECE]);
        let size = file.read(&mut piece)?;
        let mut environment = piece[..size].to_vec();
        if size == PIECE {
            file.read_to_end(&mut environment)?;
        }
        Ok(environment)
    }

    fn is_in(&self, environment: &[u8]) -> bool {
        environment.split(|byte| *byte == 0).any(|variable| {
            if self.is_start { variable.starts_with(&self.wanted) } else { variable == self.wanted }
        })
    }

    /// `is_new`: the process has shown neither an environment nor a command.
    fn stage(&self, pid: i32, environment: &[u8], is_new: bool) -> Stage {
        // During one read, the kernel keeps the memory of a process that ends or replaces its program.
        if environment.len() < PIECE && environment.ends_with(&[0]) {
            return Stage::Runs;
        }
        let stat = ProcStat::read(self.path(pid, "stat"));
        let is_partial = is_new || !stat.has_ended() && !stat.confirms(environment);
        // Processes that have ended and kernel threads have no program either.
        if is_partial && fs::read_link(self.path(pid, "exe")).is_ok() {
            Stage::Loading(InExec {
                pid,
                is_ours: is_where_we_are(pid),
                is_slow: stat.is_runnable(),
            })
        } else if stat.has_ended() && stat.threads().is_some_and(|threads| threads > 1) {
            Stage::WithoutMainThread
        } else if is_partial || stat.has_ended() || stat.is_exiting() {
            // Without a program it has begun to exit, perhaps only after its state was read.
            Stage::Ends
        } else {
            Stage::Runs
        }
    }

    fn is_disguised(&self, pid: i32, environment: &[u8]) -> bool {
        let Some((stamp, whose)) = self.of_worker else { return false };
        let names_other = |variable| whose.is_some_and(|whose| whose.exclude(variable));
        // A worker whose executor has ended kills its programs, and misses none of them.
        let is_worker = || {
            // Until its `exec`, a child looks like the worker. In this order, an `exec` in between does no harm.
            if ProcStat::read(self.path(pid, "stat")).is_only_forked() {
                return false;
            }
            let words = fs::read(self.path(pid, "cmdline")).unwrap_or_default();
            words.split(|byte| *byte == 0).skip(1).eq([worker::OPTION.as_bytes(), b""])
        };
        stamp.is_on(pid) && !environment.split(|byte| *byte == 0).any(names_other) && !is_worker()
    }

    fn path(&self, pid: i32, what: &str) -> PathBuf {
        self.proc.join(pid.to_string()).join(what)
    }
}

/// The size of the first read of an environment.
pub(super) const PIECE: usize = 16 * 1024;
