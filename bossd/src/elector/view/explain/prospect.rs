//! Predicts what would happen if the boss died now: which node would take over, and how soon.

use control::model::{Member, Status};
use election::{Claim, ClusterState, Snapshot, Span, Timing, WhenAllFail};

use super::{ExplainedNode, store_grounds};
use crate::elector::view::posture::detached;
use crate::elector::view::store_status;
use crate::state::directory::HAS_TO_WRITE;

pub(super) fn if_lost(about: &ExplainedNode<'_>) -> String {
    let status = about.status;
    let boss = status.boss.as_ref().map(|boss| boss.node.as_str());
    let boss = boss.or(status.reported_boss.as_ref().map(|boss| boss.node.as_str()));
    let if_it_died = match boss {
        Some(boss) => format!("if {boss} died now"),
        None => "as things are".to_owned(),
    };
    // An attached observer does not know the checks of the members.
    if detached(status).is_some() || status.is_attached() {
        return format!("{} cannot tell what happens next: ask a member", status.node);
    }
    if about.snapshot.state.paused.is_some() {
        return format!("{if_it_died}, no node would become boss: the cluster is paused");
    }
    if let Some((tie, _)) = store_status::of(status).filter(|_| !status.reads_store()) {
        return format!(
            "{if_it_died}, the next boss depends on {}, which {} does not read: ask a server with a \
             vote",
            tie.name, status.node
        );
    }
    if let Some(text) = boss.and_then(|boss| store_grounds::prospect(about, boss)) {
        return format!("{if_it_died}, {text}");
    }
    let waits = store_grounds::promised_away(about).or_else(|| store_grounds::given_way(about));
    if let Some(text) = waits.filter(|_| boss.is_none()) {
        return format!("{if_it_died}, {text}");
    }
    // The successor needs the store, and this node's own view of it does not count.
    let votes = |member: &Member| member.votes_now() || (boss.is_some() && member.store.is_some());
    let left =
        status.members.iter().filter(|member| votes(member) && Some(member.name.as_str()) != boss);
    let (left, needed) = (left.count(), status.quorum.needed as usize);
    if left < needed {
        return format!(
            "{if_it_died}, no node could become boss: {left} of {} voters would be connected, \
             and {needed} are needed",
            status.quorum.voters
        );
    }
    let next = about.order().into_iter().find(|name| {
        let connected = status.member(name.as_str()).is_some_and(|member| member.connected);
        connected && Some(name.as_str()) != boss
    });
    let Some(next) = next else {
        return format!(
            "{if_it_died}, no node could become boss: no other voter is connected and eligible"
        );
    };
    // The healthy nodes come first in the order.
    if status.member(next.as_str()).is_some_and(|next| next.blocking_check().is_some()) {
        return match about.snapshot.state.policy.when_all_fail {
            WhenAllFail::Keep => {
                format!("{if_it_died}, {next} would become boss, although a check fails there")
            }
            WhenAllFail::Release => {
                format!("{if_it_died}, no node would become boss: no other one is healthy")
            }
        };
    }
    let worst = timing_of_boss(&about.snapshot.state).bounds(status.quorum.voters).host_loss_worst;
    match boss {
        Some(boss) => {
            let delays = [
                earlier_lease(about.snapshot),
                store_grounds::delay(about, boss),
                store_grounds::slowness(about),
            ];
            let (more, why): (Vec<_>, Vec<_>) = delays.into_iter().flatten().unzip();
            let worst = more.into_iter().fold(worst, Span::plus);
            let why = if why.is_empty() {
                String::new()
            } else {
                format!(", because {}", why.join(", and "))
            };
            let provided = store_grounds::condition(about, next.as_str()).unwrap_or_default();
            let disks = disks(status, boss, next.as_str(), left - needed).unwrap_or_default();
            format!(
                "{if_it_died}, {next} would take over: its promote hooks would begin within \
                 {worst}{why}{provided}{disks}"
            )
        }
        None => format!("{if_it_died}, {next} is the next to become boss"),
    }
}

/// A1: a promise is never shortened. Returns how much longer a failover takes after a change to a shorter
/// lease, and why.
fn earlier_lease(snapshot: &Snapshot) -> Option<(Span, String)> {
    let timing = &snapshot.state.timing;
    let of_lease = snapshot.lease_left.unwrap_or_default().minus(timing.lease);
    let more = snapshot.promise_left.minus(timing.promise()).max(of_lease);
    (more > Span::ZERO)
        .then(|| (more, "a longer promise of an earlier timing still runs".to_owned()))
}

/// Returns the clause for a takeover that needs a disk which is likely to refuse a write. `spare` is the
/// number of votes that it does not need.
fn disks(status: &Status, boss: &str, next: &str, spare: usize) -> Option<String> {
    let is_short = |name: &&str| {
        let of_it = format!("{name}: ");
        status.alarms.iter().any(|it| it.text.starts_with(&of_it) && it.text.contains(HAS_TO_WRITE))
    };
    let voters = status.members.iter().filter(|it| it.votes_now() && it.name != boss);
    let short: Vec<_> = voters.map(|it| it.name.as_str()).filter(is_short).collect();
    (short.contains(&next) || short.len() > spare).then(|| {
        format!(
            "; but that may fail, because the disk of {} is full or read-only",
            short.join(", ")
        )
    })
}

/// W2: a successor waits for the fence window that the boss got at its promotion.
fn timing_of_boss(state: &ClusterState) -> Timing {
    match &state.claim {
        Claim::Held(held) => Timing { fence: held.fence, ..state.timing },
        Claim::Unknown | Claim::None => state.timing,
    }
}
