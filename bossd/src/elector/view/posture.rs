//! Judges the cluster as SAFE, DEGRADED or UNSAFE, with reasons, from the status document alone.
//! The verdict is computed whenever a status is shown ([`present`]), so that an outdated one says
//! so.

mod alarms;
mod certificate;
mod checks;
mod cluster;
mod roles;
mod store_findings;
mod this_node;

use std::collections::BTreeSet;

use control::model::{Alarm, Level, Posture, Status};
use election::{Moment, Span};

use crate::elector::observers::follow::DETACHED;

pub use alarms::{add_to_members, not_ready, of_lost, still_active};
pub use certificate::{CertificateEnd, EXPIRES_SOON_DAYS, ends};
pub(super) use store_findings::{broke_its_word, cannot_use, denies_store, has_store_vote, in_use};
pub use this_node::{of_this_node, slow_demote, too_many_processes};

/// The election thread publishes the facts for the status at least once a second. If a status is
/// older than this, the thread is blocked or gets no processor time.
pub const STALE_AFTER: Span = Span::from_secs(5);

/// Returns the status for display at this time: adjusts its times by its age, and judges it.
#[must_use]
pub fn present(status: &Status, now: Moment) -> Status {
    // The clock that advanced more counts, so that an old status does not look new.
    let boot = now.boot.saturating_sub(status.taken.boot_ns);
    let raw = now.raw.saturating_sub(status.taken.raw_ns);
    let age_ms = Span::from_nanos(boot.max(raw)).as_millis();
    let mut shown = status.clone();
    shown.age_ms = age_ms;
    for left in [&mut shown.this.lease_left_ms, &mut shown.this.promise_left_ms] {
        *left = left.map(|left| left.saturating_sub(age_ms));
    }
    if let Some(boss) = &mut shown.boss {
        boss.since_ms = boss.since_ms.map(|since| since.saturating_add(age_ms));
    }
    for candidate in &mut shown.candidates {
        candidate.last_seen_ms = candidate.last_seen_ms.saturating_add(age_ms);
    }
    for member in &mut shown.members {
        member.last_seen_ms = member.last_seen_ms.map(|seen| seen.saturating_add(age_ms));
        if let Some(held_off) = &mut member.held_off {
            held_off.left_ms = held_off.left_ms.saturating_sub(age_ms);
        }
        if let Some(store) = &mut member.store {
            store.answered_ms = store.answered_ms.map(|ago| ago.saturating_add(age_ms));
            if let Some(promise) = &mut store.promise {
                promise.renewed_ms = promise.renewed_ms.saturating_add(age_ms);
                promise.left_ms = promise.left_ms.saturating_sub(age_ms);
            }
        }
    }
    shown.posture = judge(&shown);
    shown
}

/// Returns the alarm of an observer that is attached to no member, and so knows nothing of the cluster.
pub(super) fn detached(status: &Status) -> Option<&Alarm> {
    let own = format!("{} is {DETACHED}", status.node);
    status.alarms.iter().find(|alarm| alarm.text.starts_with(&own))
}

/// Decides whether the cluster is SAFE, DEGRADED or UNSAFE, and collects the reasons.
#[must_use]
pub fn judge(status: &Status) -> Posture {
    let (mut found, mut of_observers) = (Vec::new(), Vec::new());
    // A shadow is never SAFE, because an operator or a script may wait for SAFE before a job starts.
    if status.shadow {
        let text = "SHADOW: this cluster elects a boss and runs no hooks, so no node does the job; \
                    to run the hooks, start bossd without --shadow";
        found.push((Level::Degraded, text.to_owned()));
    }
    if status.age_ms > STALE_AFTER.as_millis() {
        let age = Span::from_millis(status.age_ms);
        let text = format!("the election thread has not responded for {age}: this may be outdated");
        found.push((Level::Unsafe, text));
    }
    let alarms = status.alarms.iter().map(|alarm| (alarm.level, alarm.text.clone()));
    if let Some(text) = this_node::removed(status) {
        // This node no longer sees the cluster.
        found.push((Level::Degraded, text));
        found.extend(alarms);
    } else if let Some(alarm) = detached(status) {
        // Neither does this observer. It keeps the last boss for a few seconds.
        let level = if status.boss.is_some() { Level::Degraded } else { Level::Unsafe };
        found.push((level, alarm.text.clone()));
        found.extend(alarms);
    } else {
        cluster::quorum(status, &mut found);
        cluster::boss(status, &mut found);
        let others: Vec<_>;
        (of_observers, others) = alarms.partition(|(_, text)| alarms::is_of_observer(status, text));
        found.extend(others);
        found.extend(store_findings::slow(status));
        found.extend(store_findings::in_use(status));
        found.extend(store_findings::of_first_release(status));
        cluster::successors(status, &mut found);
        checks::failing(status, &mut found);
        checks::waiting(status, &mut found);
        for member in &status.members {
            cluster::out_of_service(status, member, &mut found);
        }
        cluster::without_hooks(status, &mut found);
        cluster::without_followers(status, &mut found);
        roles::too_many(status, &mut found);
    }
    found.extend(roles::without_leader(status));
    found.extend(of_this_node(status));
    found.extend(ends(status).into_iter().map(|end| (Level::Degraded, end.text)));
    found.extend(this_node::other_members(status).map(|text| (Level::Safe, text)));
    found.extend(too_many_processes(status).filter(|(level, _)| *level == Level::Safe));
    // There can be hundreds, and the views show only the first reasons.
    found.extend(of_observers);

    // Two members may report the same problem.
    let mut said = BTreeSet::new();
    found.retain(|(_, reason)| said.insert(reason.clone()));

    // The sort is stable, so the order above decides within a level.
    found.sort_by_key(|(level, _)| std::cmp::Reverse(*level));
    let level = found.first().map_or(Level::Safe, |(level, _)| *level);
    Posture { level, reasons: found.into_iter().map(|(_, reason)| reason).collect() }
}

#[cfg(test)]
mod tests;
