//! Judges the cluster as a whole: its quorum, its boss, the nodes that could take over, and members
//! that are out of service.

use control::model::Level::{Degraded, Unsafe};
use control::model::{
    Drained, HeldOff, Kind, Level, Member, Paused, Phase, Presence, ReportedBoss, Status,
};
use election::Span;

use super::alarms::{not_ready, still_active};
use super::store_findings;
use crate::elector::view::votes::advice;

type Reasons = Vec<(Level, String)>;

pub(super) fn quorum(status: &Status, found: &mut Reasons) {
    let quorum = status.quorum;
    // Names each voter whose vote does not count, with the reason if it is connected.
    let name = |member: &Member| match member.vote_lost.as_ref().filter(|_| member.connected) {
        Some(why) => format!("{} ({why})", member.name),
        None => member.name.clone(),
    };
    let missing = status.members.iter().filter(|member| member.voter && !member.votes_now());
    let has_left = |member: &&Member| member.presence == Some(Presence::Left);
    let (left, lost): (Vec<_>, Vec<_>) = missing.partition(has_left);
    let named = [("lost", lost), ("left", left)].into_iter().filter(|(_, all)| !all.is_empty());
    let named = named.map(|(how, all)| {
        format!("{how}: {}", all.into_iter().map(name).collect::<Vec<_>>().join(", "))
    });
    let missing = named.collect::<Vec<_>>().join("; ");
    let figures = format!(
        "{} of {} voters connected, {} needed",
        quorum.connected, quorum.voters, quorum.needed
    );
    if quorum.connected < quorum.needed {
        if status.reported_boss.is_some() {
            // That boss has a quorum.
            found.push((Degraded, format!("{figures}; {missing}")));
            return;
        }
        found.push((Unsafe, format!("no quorum: {figures}; {missing}")));
        // The other server may be the boss, and then nothing has to be brought back.
        let advice = advice(status).filter(|_| store_findings::hidden_boss(status).is_none());
        found.extend(advice.map(|advice| (Unsafe, advice)));
        return;
    }
    match quorum.voters {
        0 | 1 => found.push((
            Degraded,
            "one voter: no failover; three servers, or two and a witness, survive a loss"
                .to_owned(),
        )),
        2 => found.extend(advice(status).map(|advice| (Degraded, advice))),
        _ if quorum.connected == quorum.needed => {
            found.push((Degraded, format!("{figures}: no further voter may be lost; {missing}")));
        }
        _ if quorum.connected < quorum.voters => {
            found.push((Degraded, format!("{figures}; {missing}")));
        }
        _ => {}
    }
}

pub(super) fn boss(status: &Status, found: &mut Reasons) {
    let Some(boss) = &status.boss else {
        if let Some(ReportedBoss { node, by, .. }) = &status.reported_boss {
            let text = format!(
                "{} has no connection to the boss {node}, but {by} has: check the network and the \
                 firewalls between them",
                status.node
            );
            found.push((Degraded, text));
            return;
        }
        if status.moving && !are_all_out_of_service(status) {
            let text = "the boss moves: the previous one has demoted, and the next one starts";
            found.push((Degraded, text.to_owned()));
            return;
        }
        if let Some(text) = store_findings::hidden_boss(status) {
            found.push((Unsafe, text));
            return;
        }
        let why = status.paused.as_ref().map(|paused| {
            let reason = in_brackets(paused.reason.as_ref());
            format!(", and while paused{reason} no node becomes boss: `bossctl resume` ends it")
        });
        let why = why.or_else(|| {
            let are_ill = successors_of(status, "").map(is_ill).min() == Some(true);
            are_ill.then(|| {
                ": a check does not succeed on any connected server that could be it".to_owned()
            })
        });
        found.push((Unsafe, format!("no boss{}", why.unwrap_or_default())));
        return;
    };
    let changing = |how: &str| format!("{} {how}, epoch {}", boss.node, boss.epoch);
    match boss.phase {
        Phase::Boss => {}
        Phase::Promoting => found.push((Degraded, changing("is being promoted"))),
        Phase::Demoting => found.push((Degraded, changing("demotes in order"))),
        Phase::Fencing if boss.node == status.node && status.this.lease_left_ms > Some(0) => {
            found.push((Unsafe, changing("demotes at once")));
        }
        Phase::Fencing => found.push((Unsafe, changing("lost its lease and demotes"))),
        Phase::Idle | Phase::Waiting => {
            found.push((Unsafe, changing("is elected and does not act yet")));
        }
    }
    if let Some(Paused { reason, until_s: _ }) = &status.paused {
        let reason = in_brackets(reason.as_ref());
        found.push((
            Degraded,
            format!(
                "paused{reason}: if the boss is lost, no node takes over; `bossctl resume` ends it"
            ),
        ));
    }
}

/// Returns whether each connected server that could be boss is drained or held off.
fn are_all_out_of_service(status: &Status) -> bool {
    let servers = status.members.iter().filter(|it| it.kind == Kind::Voter && it.connected);
    servers.map(is_out_of_service).min() == Some(true)
}

fn is_out_of_service(member: &Member) -> bool {
    member.drained.is_some() || member.held_off.as_ref().is_some_and(|it| !it.only_if_lost)
}

/// Checks whether another node could take over from the boss. With one voter, this was reported
/// already.
pub(super) fn successors(status: &Status, found: &mut Reasons) {
    let Some(boss) = status.boss.as_ref().filter(|_| status.quorum.voters > 1) else { return };
    let which = match successors_of(status, &boss.node).map(is_ill).min() {
        None => "no node",
        Some(true) => "no healthy node",
        Some(false) => return,
    };
    found.push((Degraded, format!("{which} could take over from {}", boss.node)));
}

/// Returns whether a check keeps this member from being boss.
fn is_ill(member: &Member) -> bool {
    member.blocking_check().is_some()
}

/// Returns the members that could take over if this boss were lost, including those whose checks fail.
pub(super) fn successors_of<'s>(
    status: &'s Status,
    boss: &'s str,
) -> impl Iterator<Item = &'s Member> {
    status.members.iter().filter(move |member| {
        member.kind == Kind::Voter
            && member.votes_now()
            && !is_out_of_service(member)
            && member.hooks_ok != Some(false)
            && still_active(status, &member.name).is_none()
            && member.name != boss
    })
}

/// Reports nodes without hooks, because such a boss does nothing. It may be intended if no voter
/// has any.
pub(super) fn without_hooks(status: &Status, found: &mut Reasons) {
    for (member, other, count) in without(status, |member| member.hooks) {
        let name = &member.name;
        let does = match member.followers {
            None | Some(0) => "do nothing",
            Some(_) => "only start its systemd units",
        };
        found.push((
            Degraded,
            format!(
                "{name} has no hooks, and {other} has {count}: as boss {name} would {does}; check \
                 `bossctl hooks list` there"
            ),
        ));
    }
}

/// Reports nodes without systemd units that follow the boss, while another node has some.
pub(super) fn without_followers(status: &Status, found: &mut Reasons) {
    for (member, other, count) in without(status, |member| member.followers) {
        let name = &member.name;
        found.push((
            Degraded,
            format!(
                "{name} has no systemd unit that follows the boss, and {other} has {count}: as \
                 boss {name} would not start them; compare `systemctl list-dependencies \
                 boss.target` on both"
            ),
        ));
    }
}

/// Returns each voter that reports 0 while another one reports more, with the name and the number of
/// the voter that reports the most.
fn without(status: &Status, number: fn(&Member) -> Option<u32>) -> Vec<(&Member, &String, u32)> {
    let voters = status.members.iter().filter(|member| member.kind == Kind::Voter);
    let counted: Vec<_> = voters.filter_map(|member| Some((member, number(member)?))).collect();
    let most = counted.iter().copied().max_by_key(|(_, count)| *count);
    let Some((other, most)) = most.filter(|(_, count)| *count > 0) else { return Vec::new() };
    let without = counted.into_iter().filter(|(_, count)| *count == 0);
    without.map(|(member, _)| (member, &other.name, most)).collect()
}

pub(super) fn out_of_service(status: &Status, member: &Member, found: &mut Reasons) {
    let name = &member.name;
    if let Some(Drained { reason, until_s: _ }) = &member.drained {
        let reason = in_brackets(reason.as_ref());
        found.push((
            Degraded,
            format!("{name} is drained{reason}: `bossctl undrain {name}` takes it back"),
        ));
    }
    if let Some(HeldOff { left_ms, failures: _, cause, why, only_if_lost }) = &member.held_off {
        let left = Span::from_millis(*left_ms);
        let what = if *only_if_lost {
            format!("for {left} more, {name} becomes boss only if the boss is lost")
        } else {
            format!("{name} is held off for {left} more")
        };
        let why = in_brackets(why.as_ref());
        found.push((Degraded, format!("{what}: {cause}{why}; `bossctl clear {name}` ends it")));
    }
    if member.cannot_run_hooks() && not_ready(status, name).is_none() {
        found.push((
            Degraded,
            format!("{name} cannot run its hooks: `bossctl hooks list` on {name} shows why"),
        ));
    }
}

fn in_brackets(reason: Option<&String>) -> String {
    reason.map_or_default(|reason| format!(" ({reason})"))
}
