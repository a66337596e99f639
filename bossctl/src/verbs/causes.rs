//! Explains why a node did not take over: the hook that failed, as every member shows it, and where
//! to read more.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use control::model::{HeldOff, Member, Status};

/// What a wait has learned about failed promotes.
pub(super) struct Causes {
    /// The control socket that was used.
    socket: PathBuf,
    /// Why the last promote of a node failed. The hold-off for it may end before the wait.
    failed: BTreeMap<String, String>,
}

impl Causes {
    pub(super) fn new(socket: &Path) -> Self {
        Self { socket: socket.to_owned(), failed: BTreeMap::new() }
    }

    pub(super) fn learn(&mut self, status: &Status) {
        for member in &status.members {
            if let Some(why) = member.held_off.as_ref().and_then(|held_off| held_off.why.as_ref()) {
                self.failed.insert(member.name.clone(), why.clone());
            }
        }
    }

    /// Returns whether the reason for each hold-off is known. A node reports it to the others a
    /// moment after they see the hold-off.
    pub(super) fn are_complete(&self, status: &Status, nodes: &[String]) -> bool {
        let held_off = |node: &&String| status.member(node).and_then(held_off).is_some();
        nodes.iter().filter(held_off).all(|node| self.failed.contains_key(node))
    }

    /// Explains why none of these nodes took over.
    pub(super) fn explain(&self, status: &Status, nodes: &[String]) -> String {
        let told: Vec<String> =
            nodes.iter().filter_map(|node| self.against(status, node)).collect();
        let logs = logs(&self.socket, nodes);
        if told.is_empty() {
            format!("For the reason, {logs}")
        } else {
            format!("{}. For details, {logs}", told.join("; "))
        }
    }

    fn against(&self, status: &Status, node: &str) -> Option<String> {
        let member = status.member(node)?;
        let why = self.failed.get(node);
        if let Some(held_off) = held_off(member) {
            let why = why.map_or_default(|why| format!(" ({why})"));
            return Some(format!("{node} is held off: {}{why}", held_off.cause));
        }
        if let Some(why) = why {
            return Some(format!("the promote of {node} failed: {why}"));
        }
        if !member.connected {
            return Some(format!("{node} is not connected"));
        }
        if let Some(check) = member.blocking_check() {
            return Some(format!("the check {} of {node} does not succeed", check.name));
        }
        member.drained.as_ref().map(|_| format!("{node} is drained"))
    }
}

/// Returns the hold-off that keeps a member from being boss.
fn held_off(member: &Member) -> Option<&HeldOff> {
    member.held_off.as_ref().filter(|held_off| !held_off.only_if_lost)
}

/// Returns how to read the logs of these nodes.
fn logs(socket: &Path, nodes: &[String]) -> String {
    let files: Option<Vec<String>> =
        nodes.iter().map(|node| playground_log(socket, node)).collect();
    match files {
        Some(files) if !files.is_empty() => format!("read {}", files.join(" and ")),
        _ => {
            let unit = unit(socket);
            format!("run `journalctl -u {unit} --since=-10min` on {}", nodes.join(" and "))
        }
    }
}

/// Returns the log of a node, if the socket belongs to a playground. Its nodes log to files.
fn playground_log(socket: &Path, node: &str) -> Option<String> {
    let log = socket.parent()?.parent()?.parent()?.join(node).join("log");
    log.is_file().then(|| log.display().to_string())
}

/// Returns the unit with this control socket. An instance has its own run directory:
/// /run/boss@NAME.
fn unit(socket: &Path) -> String {
    let directory = socket.parent().and_then(Path::file_name).and_then(|name| name.to_str());
    let instance = directory.and_then(|name| name.strip_prefix("boss@"));
    instance.map_or_else(|| "bossd".to_owned(), |instance| format!("bossd@{instance}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    const SOCKET: &str = "/run/boss/control.sock";

    fn golden() -> Status {
        serde_json::from_str(include_str!("../../../control/tests/status.json")).expect("golden")
    }

    fn names(names: &[&str]) -> Vec<String> {
        names.iter().map(|name| (*name).to_owned()).collect()
    }

    #[test]
    fn the_hook_that_failed_is_told_even_if_its_hold_off_has_ended() {
        let mut status = golden();
        let beta = names(&["beta"]);
        let mut causes = Causes::new(Path::new(SOCKET));
        let held_off = status.members[1].held_off.as_mut().expect("it is held off");
        (held_off.cause, held_off.why) = ("promote failed".to_owned(), None);
        causes.learn(&status);
        assert!(!causes.are_complete(&status, &beta), "beta has not reported yet");
        let why = "50-db exited with status 3 after 4.0 ms; it wrote: busy";
        status.members[1].held_off.as_mut().expect("still").why = Some(why.to_owned());
        causes.learn(&status);
        assert!(causes.are_complete(&status, &beta));
        let more = ". For details, run `journalctl -u bossd --since=-10min` on beta";
        let told = causes.explain(&status, &beta);
        assert_eq!(told, format!("beta is held off: promote failed ({why}){more}"));
        status.members[1].held_off = None;
        let told = causes.explain(&status, &beta);
        assert_eq!(told, format!("the promote of beta failed: {why}{more}"));
    }

    #[test]
    fn without_a_known_reason_the_log_is_named_with_its_server() {
        let mut status = golden();
        (status.members[1].held_off, status.members[2].drained) = (None, None);
        status.members[2].connected = false;
        let causes = Causes::new(Path::new("/run/boss@web/control.sock"));
        let told = causes.explain(&status, &names(&["beta"]));
        assert_eq!(told, "For the reason, run `journalctl -u bossd@web --since=-10min` on beta");
        let told = causes.explain(&status, &names(&["beta", "gamma"]));
        assert!(told.starts_with("gamma is not connected. For details, run "), "{told}");
        assert!(told.ends_with(" on beta and gamma"), "{told}");
    }

    #[test]
    fn in_a_playground_the_file_is_named() {
        let playground = tempfile::tempdir().expect("a directory");
        let log = playground.path().join("beta/log");
        std::fs::create_dir(playground.path().join("beta")).expect("ours");
        std::fs::write(&log, "").expect("ours");
        let socket = playground.path().join("alpha/run/control.sock");
        assert_eq!(logs(&socket, &names(&["beta"])), format!("read {}", log.display()));
    }
}
