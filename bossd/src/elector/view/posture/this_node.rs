//! Judges the node that answers: its disk, its hooks and its configuration file. The other members
//! receive these problems too.

use control::model::Level::Degraded;
use control::model::{DemoteTime, Kind, Level, Status};
use control::names::first_few;
use election::Span;

use super::certificate::files_unused;
use super::store_findings;
use crate::config::{HooksConfig, is_of_members, is_order};
use crate::elector::view::votes::{former_cluster, outvoted};

/// Returns the problems of the node that answers, except its alarms. The other members receive them
/// too.
#[must_use]
pub fn of_this_node(status: &Status) -> Vec<(Level, String)> {
    let this = &status.this;
    let node = &status.node;
    let mut found = Vec::new();
    // A voter that cannot store its vote is reported with the quorum.
    if !this.disk_ok && status.member(node).is_none_or(|member| !member.voter) {
        found.push((Degraded, format!("{node} cannot write its state file: look at its disk")));
    }
    found.extend(
        slow_demote(node, &this.demotes, this.urgent_demote_ms).map(|text| (Degraded, text)),
    );
    found.extend(too_many_processes(status).filter(|(level, _)| *level == Degraded));
    // These reasons are reported elsewhere: drain, hold-off, hooks, checks, disk and pause.
    let unexplained = status.member(node).is_some_and(|member| {
        member.kind == Kind::Voter
            && member.drained.is_none()
            && member.held_off.is_none()
            && member.hooks_ok != Some(false)
            && member.blocking_check().is_none()
            && this.disk_ok
            && status.paused.is_none()
    });
    if !this.eligible && unexplained {
        let why = this.why_not.as_deref().unwrap_or("no reason was given");
        found.push((Degraded, format!("{node} could not become boss: {why}")));
    }
    if let Some(keys) = differing(status, |key| !is_of_members(key)) {
        let place = if status.is_attached() { " on a member" } else { "" };
        found.push((
            Degraded,
            format!(
                "cluster.toml of {node} differs from the cluster in {keys}; the cluster's values \
                 apply: run `bossctl reload` there when the file is correct, or publish its values \
                 with `bossctl apply`{place}"
            ),
        ));
    }
    found.extend(former_cluster(status).or_else(|| outvoted(status)).map(|text| (Degraded, text)));
    found.extend(store_findings::unusable(status));
    found.extend(store_findings::unchecked(status));
    found.extend(store_findings::credentials_end(status));
    found.extend(store_findings::slow(status).filter(|(level, _)| *level == Degraded));
    found.extend(files_unused(status).map(|text| (Degraded, text)));
    found
}

/// Returns what to do if the node that answers was removed from the cluster.
pub(super) fn removed(status: &Status) -> Option<String> {
    let (node, cluster) = (&status.node, &status.cluster);
    status.member(node).is_none().then(|| {
        format!(
            "{node} is not a member of cluster {cluster} any more, so this shows its last view of the \
             cluster: to add it again, run `bossctl member add {node} ADDRESS` on a member, \
             with --kind unless it is to be a voter; \
             otherwise stop bossd here with `systemctl disable --now bossd`"
        )
    })
}

/// Returns a warning if the demote hooks of `node` are too slow for an urgent demote, which leaves
/// them `room_ms` together.
///
/// The latest demote of each hook counts. If a planned one was slow, but the hook was fast enough
/// in an earlier urgent one, that is fine: an urgent demote tells the hooks to hurry.
#[must_use]
pub fn slow_demote(node: &str, demotes: &[DemoteTime], room_ms: u64) -> Option<String> {
    const REMEDY: &str = "make its demote faster, at least with BOSS_URGENT=1, or give it more \
                          time: fence-window in [timing]";
    if let Some(failed) = demotes.iter().find(|time| time.urgent && !time.ok) {
        let (hook, took) = (&failed.hook, Span::from_millis(failed.last_ms));
        return Some(format!(
            "{hook} of {node} failed in its last urgent demote ({took}); the log says why. If it \
             was killed, {REMEDY}"
        ));
    }
    let takes = |time: &DemoteTime| match time.urgent_ms {
        Some(urgent) if !time.urgent => urgent.min(time.last_ms),
        _ => time.last_ms,
    };
    let all = demotes.iter().map(takes).fold(0, u64::saturating_add);
    let slowest = demotes.iter().max_by_key(|time| takes(time))?;
    if all <= room_ms {
        return None;
    }
    let (hook, took) = (&slowest.hook, Span::from_millis(takes(slowest)));
    let (all, room) = (Span::from_millis(all), Span::from_millis(room_ms));
    Some(format!(
        "the hooks of {node} took {all} to demote, of which {hook} took {took}, but an urgent \
         demote leaves them {room}: {REMEDY}"
    ))
}

/// Returns a warning if the fence window is too short for the processes on the host of the node that
/// answers. It is only a remark where `bossd --check` only warns.
#[must_use]
pub fn too_many_processes(status: &Status) -> Option<(Level, String)> {
    status.member(&status.node).filter(|me| me.kind == Kind::Voter && !status.shadow)?;
    let fence = Span::from_millis(status.timing.fence_ms);
    let too_many = HooksConfig::check_processes(fence, status.this.processes?).err()?;
    Some((if too_many.is_error { Degraded } else { Level::Safe }, too_many.on(&status.node)))
}

/// Returns a remark if the file of the node that answers has other members than the cluster. That is
/// normal after members have changed, and the file can stay as it is.
#[must_use]
pub(super) fn other_members(status: &Status) -> Option<String> {
    // The order is no key that an operator could correct.
    let keys = differing(status, |key| is_of_members(key) && !is_order(key))?;
    let node = &status.node;
    let effect = if status.shadow {
        "a normal bossd starts with the members of its file, so correct it on all servers before the \
         shadow mode ends"
    } else {
        "the cluster's members apply"
    };
    Some(format!("cluster.toml of {node} differs from the cluster in {keys}; {effect}"))
}

/// Returns the selected keys in which the file differs, or `None` if there are none.
fn differing(status: &Status, selected: impl Fn(&str) -> bool) -> Option<String> {
    let keys = status.file_differs.iter().map(String::as_str).filter(|key| selected(key));
    let keys: Vec<&str> = keys.collect();
    (!keys.is_empty()).then(|| first_few(&keys))
}
