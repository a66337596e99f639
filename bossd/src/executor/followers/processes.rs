//! The processes of units, found by their control groups. An inactive unit may still have running
//! processes: with `KillMode=process`, as Debian's cron has it, or when systemd has given up.
//! systemd does not count them any more, and `systemctl kill` may not reach them.

use std::collections::BTreeSet;
use std::fmt;
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::{Pid, getsid};

use super::units::Followers;
use crate::executor::runner::cgroup::ManagerGroups;
use crate::executor::runner::tree::Watched;
use crate::proc_stat::ProcStat;

/// Finds the processes of units.
#[derive(Debug, Clone)]
pub(crate) struct Processes {
    groups: ManagerGroups,
}

/// One process of a unit.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct UnitProcess {
    pub(crate) unit: String,
    pid: i32,
}

impl Processes {
    /// Searches this host's processes.
    pub(crate) fn here() -> Self {
        Self { groups: ManagerGroups::here() }
    }

    #[cfg(test)]
    pub(super) fn at(proc: &std::path::Path) -> Self {
        Self { groups: ManagerGroups::at(proc, proc) }
    }

    /// Returns the running processes of units that follow the boss, whatever systemd reports about
    /// these units.
    pub(crate) fn of(&self, followers: &Followers) -> Vec<UnitProcess> {
        let members = self.groups.members(|name| followers.covers(name)).into_iter();
        // A zombie counts as ended.
        let living = members.filter(|(pid, _)| Watched::of(*pid).is_some());
        let mut running: Vec<_> = living.map(|(pid, unit)| UnitProcess { unit, pid }).collect();
        running.sort();
        running
    }

    /// The same, but searches twice before it returns nothing: one search may miss a process that
    /// starts meanwhile.
    pub(crate) fn of_with_retry(&self, followers: &Followers) -> Vec<UnitProcess> {
        let running = self.of(followers);
        if running.is_empty() { self.of(followers) } else { running }
    }

    /// Returns the services whose processes must not be killed, because they have none except their
    /// stop commands. A kill of `docker compose down` would leave the containers running, and
    /// systemd would report the service as ended and never run that command again.
    pub(crate) fn only_stop(&self, followers: &Followers) -> BTreeSet<String> {
        let mut services: BTreeSet<_> = followers.lasting().cloned().collect();
        // A daemon that just replaces its program looks like a stop command for a moment.
        for pause in BEFORE_SEARCHES {
            if services.is_empty() {
                break;
            }
            std::thread::sleep(pause);
            for process in self.of(followers) {
                if services.contains(&process.unit) && process.does_the_job() {
                    services.remove(&process.unit);
                }
            }
        }
        services
    }
}

impl UnitProcess {
    /// Returns whether the process runs and belongs to no stop command. systemd gives each command a
    /// session, and sets `SERVICE_RESULT` only for `ExecStop=` and `ExecStopPost=`. A child of such a
    /// command may have dropped both.
    pub(super) fn does_the_job(&self) -> bool {
        let arguments = || std::fs::read(format!("/proc/{}/cmdline", self.pid)).unwrap_or_default();
        let Ok(session) = getsid(Some(Pid::from_raw(self.pid))) else { return false };
        // A process that starts or ends has no arguments, or the name that systemd gives it meanwhile.
        let has_program = || arguments().first().is_some_and(|first| *first != b'(');
        // Before it gets that name, it is a copy of systemd.
        let program = std::fs::read_link(format!("/proc/{}/exe", self.pid)).unwrap_or_default();
        let name = program.file_name().unwrap_or_default().to_string_lossy();
        if ["systemd", "systemd-executor"].contains(&name.trim_end_matches(" (deleted)")) {
            return false;
        }
        has_program()
            && !may_be_marked(self.pid)
            && !may_be_marked(session.as_raw())
            && !ancestors(self.pid).any(may_be_marked)
            && has_program()
    }

    /// Asks the process to end in order, as systemd does.
    pub(super) fn terminate(&self) {
        self.signal(Signal::SIGTERM);
    }

    pub(crate) fn kill(&self) {
        self.signal(Signal::SIGKILL);
    }

    fn signal(&self, signal: Signal) {
        // An error means that the process has just ended. The next search sees that.
        let _ = kill(Pid::from_raw(self.pid), signal);
    }
}

impl fmt::Display for UnitProcess {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = std::fs::read_to_string(format!("/proc/{}/comm", self.pid)).unwrap_or_default();
        write!(out, "process {} ({}) of {}", self.pid, name.trim(), self.unit)
    }
}

/// Returns whether the environment of a process has the mark of a stop command, or was not read whole.
fn may_be_marked(pid: i32) -> bool {
    let Ok(environment) = std::fs::read(format!("/proc/{pid}/environ")) else { return false };
    let stat = ProcStat::of(pid);
    let is_mark = |variable: &[u8]| variable.starts_with(b"SERVICE_RESULT=");
    environment.split(|byte| *byte == 0).any(is_mark)
        || !(stat.has_ended() || stat.confirms(&environment))
}

/// Returns the parent of a process, its parent and so on, without the first process of the host.
fn ancestors(pid: i32) -> impl Iterator<Item = i32> {
    let parent = |pid: &i32| ProcStat::of(*pid).parent().filter(|parent| *parent > 1);
    std::iter::successors(parent(&pid), parent).take(MOST_ANCESTORS)
}

/// Describes the first few processes.
pub(crate) fn describe(running: &[UnitProcess]) -> String {
    let mut lines: Vec<_> = running.iter().take(MOST_TOLD).map(UnitProcess::to_string).collect();
    if running.len() > MOST_TOLD {
        lines.push(format!("{} more", running.len() - MOST_TOLD));
    }
    lines.join(", ")
}

/// A reused process id could make a circle of parents.
const MOST_ANCESTORS: usize = 32;
/// How many processes a message lists.
const MOST_TOLD: usize = 5;
/// The kernel loads a program in less than a millisecond.
const BEFORE_SEARCHES: [Duration; 3] =
    [Duration::ZERO, Duration::from_millis(1), Duration::from_millis(2)];

/// Processes in control groups that a test chooses.
#[cfg(test)]
pub(super) mod tests {
    use std::fs;
    use std::io::{BufRead, BufReader, Read};
    use std::path::Path;
    use std::process::{Child, Command, Stdio};

    use super::*;

    /// Starts a process in this unit.
    pub(in super::super) fn process_of(proc: &Path, unit: &str) -> Child {
        started(proc, unit, Command::new("sleep").arg("60"))
    }

    /// Starts a process in this unit, as systemd starts `ExecStop=`. Returns when it runs.
    pub(in super::super) fn stop_command_of(proc: &Path, unit: &str) -> Child {
        let mut command = Command::new("sh");
        command.args(["-c", "echo; read -r _"]).env("SERVICE_RESULT", "success");
        let mut child = started(proc, unit, command.stdin(Stdio::piped()).stdout(Stdio::piped()));
        child.stdout.take().expect("piped").read_exact(&mut [0]).expect("it runs");
        child
    }

    /// Starts this command in this unit.
    pub(in super::super) fn started(proc: &Path, unit: &str, command: &mut Command) -> Child {
        let child = command.spawn().expect("a program");
        // The kernel shows the arguments a moment after the start.
        while fs::read(format!("/proc/{}/cmdline", child.id())).is_ok_and(|it| it.is_empty()) {
            std::thread::yield_now();
        }
        let at = proc.join(child.id().to_string());
        fs::create_dir_all(&at).expect("writable");
        fs::write(at.join("cgroup"), format!("0::/system.slice/{unit}\n")).expect("writable");
        child
    }

    #[test]
    fn processes_of_the_units_are_killed_and_no_others() {
        let home = tempfile::tempdir().expect("a directory");
        let mut ours = process_of(home.path(), "a.service");
        let mut other = process_of(home.path(), "b.service");
        let processes = Processes::at(home.path());
        let units = ["a.service".to_owned(), "c.service".to_owned()];
        let units = Followers::of("boss.target", &units);
        let found = processes.of(&units);
        assert_eq!(describe(&found), format!("process {} (sleep) of a.service", ours.id()));
        found.iter().for_each(UnitProcess::kill);
        ours.wait().expect("our child");
        assert_eq!(processes.of_with_retry(&units), []);
        assert!(other.try_wait().expect("our child").is_none(), "it runs");
        other.kill().and_then(|()| other.wait()).expect("our child");
    }

    #[test]
    fn a_service_only_stops_if_it_has_no_process_except_its_stop_commands() {
        let home = tempfile::tempdir().expect("a directory");
        let lasting = ["daemon.service", "idle.service", "stops.service"].map(str::to_owned);
        let mut followers = Followers::of("boss.target", &["other.service".to_owned()]);
        followers.add(lasting.iter());
        followers.add_lasting(lasting.to_vec());
        let children = [
            process_of(home.path(), "daemon.service"),
            stop_command_of(home.path(), "daemon.service"),
            stop_command_of(home.path(), "stops.service"),
        ];
        let found = Processes::at(home.path()).only_stop(&followers);
        assert_eq!(Vec::from_iter(found), ["idle.service", "stops.service"]);
        for mut child in children {
            child.kill().and_then(|()| child.wait()).expect("our child");
        }
    }

    #[test]
    fn a_stop_command_that_replaces_its_program_never_does_the_job() {
        let again = "exec sh -c \"$0\" \"$0\"";
        let mut command = Command::new("sh");
        command.args(["-c", &format!("echo; {again}"), again]).env("SERVICE_RESULT", "success");
        let mut child = command.stdout(Stdio::piped()).spawn().expect("a shell");
        child.stdout.take().expect("piped").read_exact(&mut [0]).expect("it runs");
        let process = UnitProcess { unit: "a.service".to_owned(), pid: child.id().cast_signed() };
        let wrong = (0..20_000).filter(|_| process.does_the_job()).count();
        child.kill().and_then(|()| child.wait()).expect("our child");
        assert_eq!(wrong, 0);
    }

    /// `su --login` starts its command like this.
    #[test]
    fn a_child_of_a_stop_command_never_does_the_job_even_with_a_new_session_and_environment() {
        let mut command = Command::new("sh");
        command.args(["-c", "env -i setsid /bin/sh -c 'echo $$; read -r _'; :"]);
        command.env("SERVICE_RESULT", "success").stdin(Stdio::piped()).stdout(Stdio::piped());
        let (mut child, mut pid) = (command.spawn().expect("a shell"), String::new());
        BufReader::new(child.stdout.take().expect("piped")).read_line(&mut pid).expect("it runs");
        let pid = pid.trim().parse().expect("a number");
        let does_the_job = UnitProcess { unit: "a.service".to_owned(), pid }.does_the_job();
        // This closes its input.
        child.wait().expect("our child");
        assert!(!does_the_job);
    }

    #[test]
    fn a_daemon_that_one_search_misses_still_counts() {
        let home = tempfile::tempdir().expect("a directory");
        let followers = ["a.service", "a.service.lasts"].map(str::to_owned);
        let mut daemon = process_of(home.path(), "a.service");
        let process = UnitProcess { unit: "a.service".to_owned(), pid: daemon.id().cast_signed() };
        while !process.does_the_job() {
            std::thread::yield_now();
        }
        // The first reading of its control group gives nothing.
        let (file, later) =
            (home.path().join(format!("{}/cgroup", daemon.id())), home.path().join("later"));
        fs::rename(&file, &later).expect("ours");
        nix::unistd::mkfifo(&file, nix::sys::stat::Mode::S_IRWXU).expect("writable");
        std::thread::spawn(move || {
            fs::File::create(&file).and_then(|_open| fs::rename(later, file))
        });
        let found = Processes::at(home.path()).only_stop(&Followers::of("boss.target", &followers));
        daemon.kill().and_then(|()| daemon.wait()).expect("our child");
        assert_eq!(found, BTreeSet::new());
    }

    #[test]
    fn a_daemon_without_an_environment_does_the_job() {
        let home = tempfile::tempdir().expect("a directory");
        let mut sleep = Command::new("/bin/sleep");
        let mut child = started(home.path(), "a.service", sleep.arg("60").env_clear());
        let process = UnitProcess { unit: "a.service".to_owned(), pid: child.id().cast_signed() };
        // The kernel shows the arguments a moment before the rest.
        let does_the_job = (0..20_000).any(|_| process.does_the_job());
        child.kill().and_then(|()| child.wait()).expect("our child");
        assert!(does_the_job);
    }

    #[test]
    fn processes_beyond_the_first_five_are_only_counted() {
        let running = |pid| UnitProcess { unit: "a.service".to_owned(), pid };
        let all: Vec<_> = (0..7).map(|pid| running(i32::MAX - pid)).collect();
        assert!(describe(&all).ends_with("of a.service, 2 more"), "{}", describe(&all));
    }
}
