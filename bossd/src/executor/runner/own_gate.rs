//! Gates that are children of bossd, in the control groups of their hooks. A gate can be started
//! before it is needed. Then a hook starts at once, even if the kernel is slow to create a process
//! or cannot create one.

use std::cell::RefCell;
use std::io;
use std::sync::Arc;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use tokio::io::AsyncWriteExt;
use tokio::process::{Child, Command};
use tokio::task::{JoinHandle, spawn_blocking};

use super::gate;
use super::groups::{Group, HookGroups};
use super::hook_program::HookProgram;
use super::running_hook::RunningHook;
use super::tree::{Spared, SparedGuard};
use crate::hooks::plan::{Call, PATH, RUN_DIRECTORY};
use crate::own_program::own_name;

/// How gates are started.
#[derive(Debug)]
pub(super) struct OwnGates {
    program: String,
    arguments: Vec<String>,
    spared: Spared,
    groups: Arc<HookGroups>,
    /// The hook that is probably called next, and the run directory.
    next: RefCell<Option<(String, String)>>,
    /// The gate that was started in advance, and its hook.
    ahead: RefCell<Option<(String, JoinHandle<io::Result<OwnGate>>)>>,
}

/// A process that waits for its call, or has become the hook.
#[derive(Debug)]
pub(super) struct OwnGate {
    pub(super) child: Child,
    pub(super) pid: u32,
    pub(super) as_hook: Option<RunningHook>,
    /// The control group, once the process is in it.
    placing: Placing,
    _spared: SparedGuard,
}

#[derive(Debug)]
enum Placing {
    Running(JoinHandle<Option<Group>>),
    Done(Option<Arc<Group>>),
}

impl OwnGates {
    /// Creates gates by running `program` with these arguments.
    pub(super) fn by(program: &str, arguments: Vec<String>, spared: Spared) -> Self {
        let (next, ahead) = (RefCell::default(), RefCell::default());
        let groups = Arc::default();
        Self { program: program.to_owned(), arguments, spared, groups, next, ahead }
    }

    /// Gives each hook its own control group.
    pub(super) fn in_groups(self, groups: HookGroups) -> Self {
        Self { groups: Arc::new(groups), ..self }
    }

    /// Sets the call that probably follows the one that starts now.
    pub(super) fn expect(&self, next: Option<&Call>) {
        let next = next.map(|call| (call.hook.name.clone(), call.facts.run_directory.clone()));
        self.next.replace(next);
    }

    /// Starts the gate for the expected call.
    pub(super) fn start_ahead(&self) {
        let next = self.next.take();
        let gate = next.map(|(hook, run_directory)| {
            let gate = self.start(&hook, &run_directory);
            (hook, gate)
        });
        self.ahead.replace(gate);
    }

    /// Returns a gate that knows its call and waits to be opened.
    pub(super) async fn at_gate(&self, call: &Call, program: &HookProgram) -> io::Result<OwnGate> {
        let encoded = gate::encode(call, program)?;
        let ahead = self.ahead.take().filter(|(of, _)| *of == call.hook.name);
        if let Some((_, gate)) = ahead
            && let Ok(Ok(gate)) = gate.await
            && let Ok(gate) = gate.ready(&encoded, call.facts.urgent).await
        {
            return Ok(gate);
        }
        // No gate was started in advance, or it has ended.
        let gate = self.start(&call.hook.name, &call.facts.run_directory);
        let gate = gate.await.map_err(io::Error::other)??;
        gate.ready(&encoded, call.facts.urgent).await
    }

    fn start(&self, hook: &str, run_directory: &str) -> JoinHandle<io::Result<OwnGate>> {
        let mut command = Command::new(&self.program);
        command
            .arg0(own_name())
            .args(&self.arguments)
            .env_clear()
            // A clean-up finds the process by this variable, even before it becomes the hook.
            .envs([("PATH", PATH), (RUN_DIRECTORY, run_directory)])
            .current_dir("/")
            .process_group(0)
            .kill_on_drop(true)
            .stdin(std::process::Stdio::piped())
            .stdout(std::process::Stdio::piped())
            .stderr(std::process::Stdio::piped());
        let (spared, groups, hook) = (self.spared.clone(), self.groups.clone(), hook.to_owned());
        spawn_blocking(move || {
            let (child, spared) = spared.start_here(&mut command)?;
            let pid = child.id().unwrap_or_default();
            let placing = if groups.is_empty() {
                Placing::Done(None)
            } else {
                Placing::Running(spawn_blocking(move || groups.place(&hook, pid)))
            };
            let as_hook = RunningHook::of(pid.cast_signed());
            Ok(OwnGate { child, pid, as_hook, placing, _spared: spared })
        })
    }
}

impl OwnGate {
    /// Sends the call to the gate. An urgent call does not wait until the process is in its group:
    /// a kill finds its processes without it.
    async fn ready(mut self, encoded: &[u8], urgent: bool) -> io::Result<Self> {
        // It may have waited for months, and got a SIGSTOP that was meant for bossd. If it has ended,
        // the write tells.
        let _ = self.child.id().map(|pid| kill(Pid::from_raw(pid.cast_signed()), Signal::SIGCONT));
        let (Some(input), Some(output)) = (&mut self.child.stdin, &mut self.child.stdout) else {
            return Err(io::ErrorKind::BrokenPipe.into());
        };
        input.write_all(encoded).await?;
        #[cfg(test)]
        tests::skip_heading(output).await?;
        gate::greeting(output).await?;
        if !urgent && let Placing::Running(placing) = &mut self.placing {
            self.placing = Placing::Done(placing.await.ok().flatten().map(Arc::new));
        }
        Ok(self)
    }

    /// Opens the gate: the process becomes the hook.
    pub(super) async fn open(&mut self) -> io::Result<()> {
        match &mut self.child.stdin {
            Some(input) => input.write_all(gate::GO).await,
            None => Err(io::ErrorKind::BrokenPipe.into()),
        }
    }

    /// Returns the control group, if the process is already in it.
    pub(super) async fn group(&mut self) -> Option<Arc<Group>> {
        if let Placing::Running(placing) = &mut self.placing
            && placing.is_finished()
        {
            self.placing = Placing::Done(placing.await.ok().flatten().map(Arc::new));
        }
        match &self.placing {
            Placing::Done(group) => group.clone(),
            Placing::Running(_) => None,
        }
    }
}

impl Drop for OwnGate {
    fn drop(&mut self) {
        // This removes the group, which waits for the kernel.
        if let Placing::Done(group @ Some(_)) = &mut self.placing {
            let group = group.take();
            if tokio::runtime::Handle::try_current().is_ok() {
                spawn_blocking(move || drop(group));
            }
        }
    }
}

#[cfg(test)]
pub(super) mod tests {
    //! The program of unit tests is a gate as well: it runs one of its tests, which prints a
    //! heading before the greeting.

    use tokio::io::{AsyncRead, AsyncReadExt};

    use super::*;

    const GATE: &str = "executor::runner::own_gate::tests::is_a_gate_where_another_test_starts_it";
    const ASKED: &str = "BOSS_TEST_GATE";

    pub(in super::super) fn gates(spared: Spared) -> OwnGates {
        let script = "exec env \"$0=1\" \"$@\"";
        let own = std::env::current_exe().expect("a program").display().to_string();
        let test = [GATE, "--exact", "--nocapture", "--test-threads=1"].map(str::to_owned);
        let shell = ["-c", script, ASKED, &own].map(str::to_owned);
        OwnGates::by("/bin/sh", shell.into_iter().chain(test).collect(), spared)
    }

    #[test]
    fn is_a_gate_where_another_test_starts_it() {
        if std::env::var_os(ASKED).is_some() {
            std::process::exit(i32::from(gate::run(gate::HookSource::There)));
        }
    }

    /// Skips "running 1 test" and the name of the test.
    pub(super) async fn skip_heading(output: &mut (impl AsyncRead + Unpin)) -> io::Result<()> {
        let mut heading = Vec::new();
        while !heading.ends_with(b" ... ") {
            heading.push(output.read_u8().await?);
        }
        Ok(())
    }
}
