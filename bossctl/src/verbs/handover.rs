//! A change that the leader refuses because it would be removed, or be no voter any more
//! (PROTOCOL.md, M4). bossctl makes the boss hand over, waits for the successor, and asks that one.

use std::io::{self, Write};
use std::path::Path;
use std::thread;
use std::time::Duration;

use control::client::ClientError;
use control::interface::{
    ChangeMember, Done, MemberChange, Refusal, RefusalKind, Resign, Switchover,
};
use control::model::{Kind, Member, Status};
use control::preview::{OrderKind, Preview, PreviewOrder};

use super::connect;
use super::foresee::refusal;
use super::goal::Goal;
use super::status::understood;
use super::wait::{PATIENCE, wait_for};
use crate::exit::{Failure, answer};
use crate::render::{self, plain};

/// The words of the leader's refusal. The kinds of refusals are fixed, and it has none of its own.
const LEADS: &str = "leads the cluster, and the leader keeps its vote";
/// How often the new leader is asked, and the pause in between. It refuses the change until the
/// other voters have answered it.
const TRIES: u32 = 10;
const AGAIN: Duration = Duration::from_millis(500);

/// Returns whether a change was refused because its member leads.
pub(super) fn is_needed(error: &ClientError) -> bool {
    matches!(error, ClientError::Refused(refusal) if refusal.text.contains(LEADS))
}

/// Returns whether the member of a change cannot be boss afterwards.
fn ends_voter(change: &ChangeMember) -> bool {
    change.change == MemberChange::Remove || change.kind.is_some_and(|kind| kind != Kind::Voter)
}

/// Makes the leader hand over, then makes its change. `all` are the changes of `bossctl apply`.
pub(super) fn change_leader(
    socket: &Path,
    change: &ChangeMember,
    all: &[ChangeMember],
) -> Result<Done, Failure> {
    let order = PreviewOrder { order: OrderKind::Resign, node: None, force: Some(false) };
    let preview: Preview = understood(connect(socket)?.preview(&order)?)?;
    // Another member may lead by now.
    if preview.leader == change.node {
        check(&preview, &status(socket)?, change).map_err(ClientError::Refused)?;
        hand_over(socket, &preview, all).inspect_err(|_| {
            let text = format!("{} stays a voter: the handover is not complete", change.node);
            // If stderr is closed, the exit status still reports the failure.
            drop(writeln!(io::stderr(), "{}", plain(&text)));
        })?;
    }
    ask_successor(socket, change)
}

/// Refuses the change if no handover is possible, or if the boss would move in vain.
fn check(preview: &Preview, status: &Status, change: &ChangeMember) -> Result<(), Refusal> {
    let node = &change.node;
    if let Some(Refusal { kind, text }) = refusal(preview) {
        let why = match kind {
            // The text of the leader recommends --force, which this command does not have.
            RefusalKind::NobodyEligible => {
                format!("no other node could be boss\n{}", render::candidates(preview))
            }
            RefusalKind::NotBoss => {
                format!("{text}. Wait for one, or stop bossd on {node}, then try again")
            }
            _ => text,
        };
        let text = format!("{node} leads the cluster and cannot hand over: {}", why.trim_end());
        return Err(Refusal::new(kind, text));
    }
    let keeps_vote = change.kind == Some(Kind::Witness);
    let stays = |member: &&Member| member.voter && (keeps_vote || member.name != *node);
    let voters: Vec<_> = status.members.iter().filter(stays).collect();
    // Only the leader knows whether a store answers it.
    let there = voters.iter().filter(|member| member.votes_now() || member.store.is_some());
    if there.count() * 2 <= voters.len() {
        let text = format!(
            "without the vote of {node}, too few voters are connected, so the cluster would stop. \
             Bring the others back, or remove them first"
        );
        return Err(Refusal::new(RefusalKind::Refused, text));
    }
    Ok(())
}

/// Gives the order, and waits until another member acts as boss.
fn hand_over(socket: &Path, preview: &Preview, all: &[ChangeMember]) -> Result<(), Failure> {
    let leader = &preview.leader;
    answer(&format!("{} leads the cluster, so it hands over first\n", plain(leader)))?;
    // A switchover also suspends failback, so it is only for a successor that would have to hand
    // over again.
    let leaves = |node: &str| all.iter().any(|change| change.node == node && ends_voter(change));
    let staying = preview.candidates.iter().find(|it| it.fit && !leaves(&it.node));
    let done = match staying {
        Some(next) if preview.successor.as_deref().is_some_and(leaves) => {
            connect(socket)?.switchover(&Switchover { to: next.node.clone() })?
        }
        _ => connect(socket)?.resign(&Resign { force: Some(false) })?,
    };
    let goal = Goal::Successor { of: Some(leader.clone()), after: done.epoch.unwrap_or_default() };
    let reached = wait_for(socket, &goal, PATIENCE)?;
    answer(&format!("{}\n", plain(&reached)))
}

/// Asks the new leader for the change.
fn ask_successor(socket: &Path, change: &ChangeMember) -> Result<Done, Failure> {
    let mut tries = 1;
    loop {
        match connect(socket)?.change_member(change) {
            Err(ClientError::Refused(_)) if tries < TRIES => tries += 1,
            answered => return Ok(answered?),
        }
        thread::sleep(AGAIN);
        // A member that asks for its own removal may be disconnected before it has the answer.
        let node = &change.node;
        if change.change == MemberChange::Remove && is_removed(&status(socket)?, node) {
            let text = format!("{node} is no longer a member. Next, stop bossd there");
            return Ok(Done { text, ..Done::default() });
        }
    }
}

/// A leader that is cut off has a removal that the next one may not have.
fn is_removed(status: &Status, node: &str) -> bool {
    let this = &status.this;
    let promise = this.promise_to.as_ref().and(this.promise_left_ms);
    let has_leader = this.lease_left_ms.or(promise).is_some_and(|left| left > 0);
    status.member(node).is_none() && (status.node == node || has_leader)
}

fn status(socket: &Path) -> Result<Status, Failure> {
    understood(connect(socket)?.status()?)
}
