//! Limits the record of the units that have followed the boss in this reign. Units with a new name for each
//! connection or job would fill it, until systemctl could not be started with all of them, and no demote
//! could succeed.

use std::collections::BTreeSet;

use super::processes::Processes;
use super::systemctl::Systemctl;
use super::units::{CHAINED, Followers, LASTING_SERVICE, has_ended, job_of};

/// A few units stay in the record, so a demote also stops one that was started again.
const MOST_KEPT: usize = 100;
/// The most units for one call of systemctl. The next check takes the next ones.
const MOST_ASKED: usize = 1_000;

/// Returns the `recorded` entries that can be forgotten: their units are not among the present `members`,
/// have ended, and have no process. Waits for systemd.
pub(super) fn among(
    recorded: &[String],
    members: &[String],
    systemd: &Systemctl,
    processes: &Processes,
) -> Vec<String> {
    let members: BTreeSet<_> = members.iter().collect();
    let mut former = Followers::of("", recorded).units();
    former.retain(|unit| !members.contains(unit));
    if former.len() <= MOST_KEPT {
        return Vec::new();
    }
    former.truncate(MOST_ASKED);
    let about = systemd.show(&former, &["Id", "ActiveState", "Job"]).unwrap_or_default();
    let running = processes.of_with_retry(&Followers::of("", &former));
    former.retain(|unit| {
        let has_stopped = about.get(unit).is_some_and(|about| {
            job_of(about).is_none() && about.get("ActiveState").is_some_and(|it| has_ended(it))
        });
        has_stopped && running.iter().all(|process| process.unit != *unit)
    });
    let entries =
        |unit: &String| [LASTING_SERVICE, CHAINED, ""].map(|mark| format!("{unit}{mark}"));
    former.iter().flat_map(entries).collect()
}

#[cfg(test)]
mod tests {
    use super::super::processes::tests::process_of;
    use super::*;
    use crate::executor::bench::write_script;
    use crate::executor::runner::tree::Spared;

    /// Imitates `systemctl show`.
    const SHOW: &str = "shift 5\nfor unit; do case $unit in\n\
        active.*) echo ActiveState=active;;\n\
        queued.*) echo ActiveState=inactive; echo Job=7;;\n\
        *) echo ActiveState=inactive;;\nesac; echo; done";

    #[test]
    fn many_former_units_are_forgotten_unless_something_of_them_may_run() {
        let home = tempfile::tempdir().expect("a directory");
        let program = home.path().join("systemctl");
        write_script(&program, SHOW);
        let systemd = Systemctl::at(program.to_str().expect("plain"), Spared::default());
        let (proc, members) = (home.path().join("proc"), ["member.service".to_owned()]);
        let mut left = process_of(&proc, "left.service");
        let stay =
            ["active", "calls@", "left", "member", "queued"].map(|it| format!("{it}.service"));
        let remaining = |systemd: &Systemctl, jobs: usize| {
            let jobs = (0..jobs).map(|number| format!("job-{number}.service"));
            let mut recorded: Vec<_> = stay.iter().cloned().chain(jobs).collect();
            recorded.push("job-0.service.lasts".to_owned());
            let gone = among(&recorded, &members, systemd, &Processes::at(&proc));
            recorded.retain(|entry| !gone.contains(entry));
            recorded
        };
        let (few, many) = (remaining(&systemd, 10), remaining(&systemd, MOST_KEPT));
        let unanswered = remaining(&Systemctl::at("false", Spared::default()), MOST_KEPT);
        left.kill().and_then(|()| left.wait()).expect("our child");
        assert_eq!((few.len(), unanswered.len()), (16, 106));
        assert_eq!(many, stay);
    }
}
