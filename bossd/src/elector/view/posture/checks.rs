//! Judges the health checks of the members that can be boss.

use control::model::Level::{Degraded, Unsafe};
use control::model::{Check, CheckState, Kind, Level, Member, Phase, Status};

use super::cluster::successors_of;
use crate::elector::view::checks::of_it;

/// Reports each check that fails, with its effect and the remedy.
pub(super) fn failing(status: &Status, found: &mut Vec<(Level, String)>) {
    for member in status.members.iter().filter(|member| member.kind == Kind::Voter) {
        for check in member.checks.iter().filter(|check| check.state == CheckState::Failing) {
            let (level, effect) = judge(status, member, check);
            let remedy = remedy(&member.name, check).map(|remedy| format!("; {remedy}"));
            found.push((level, format!("{effect}{}", remedy.unwrap_or_default())));
        }
    }
}

/// Reports each server that cannot take over yet, because a check has no result. That one may still fail.
pub(super) fn waiting(status: &Status, found: &mut Vec<(Level, String)>) {
    let Some(boss) = &status.boss else { return };
    for member in successors_of(status, &boss.node) {
        if let Some(check) = member.blocking_check().filter(|it| it.state == CheckState::Waiting) {
            let text = format!("{} cannot become boss, because {}", member.name, of_it(check));
            found.push((Degraded, text));
        }
    }
}

fn judge(status: &Status, member: &Member, check: &Check) -> (Level, String) {
    let (name, fails) = (&member.name, of_it(check));
    if let Some(weight) = check.weight {
        let less = weight.unsigned_abs();
        return (Degraded, format!("the priority of {name} is {less} lower, because {fails}"));
    }
    let acts =
        status.boss.as_ref().is_some_and(|boss| boss.node == *name && boss.phase == Phase::Boss);
    if !acts {
        return (Degraded, format!("{name} cannot become boss, because {fails}"));
    }
    let is_boss = format!("{name} is boss although {fails}");
    if status.paused.is_some() {
        let why = "no other server takes over while the cluster is paused";
        (Unsafe, format!("{is_boss}; {why}"))
    } else if successors_of(status, name).any(is_well) {
        (Degraded, is_boss)
    } else {
        (Unsafe, format!("{is_boss}; no healthy server can take over"))
    }
}

/// Returns whether an ill boss hands over to this member.
fn is_well(member: &Member) -> bool {
    member.blocking_check().is_none() && member.held_off.is_none()
}

/// Returns what to do, unless the check has said it itself.
fn remedy(member: &str, check: &Check) -> Option<String> {
    Some(match check.kind.as_str() {
        "process" => format!("see why that program does not run on {member}"),
        "unit" => format!("`systemctl status` on {member} shows why that unit is not active"),
        "file" => format!("remove that file on {member} when the server may be boss again"),
        "interface" => return None,
        _ => format!("run the program of that check on {member} to see more"),
    })
}
