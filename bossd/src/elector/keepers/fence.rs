//! `[fence]`: decides when to run the command that makes sure that a lost member's host is off, and
//! whether its result counts. The command runs only if it shortens a wait: for a member whose
//! promise or claim the others wait for, and that a quorum has lost. Only one node runs it, the
//! leader or the node that is to lead. A success is treated like the operator's `confirm-dead` (V7), and
//! is ignored if this node still receives messages from that host.

use std::collections::BTreeMap;

use election::{
    Claim, Command, Incarnation, Ineligible, Kind, Moment, NodeId, Snapshot, Span, Standing,
    ranking,
};
use tracing::{error, info, warn};

use crate::clock;
use crate::elector::driver::Driver;
use crate::ipc::{FenceOrder, ToExecutor};
use crate::journal;

/// A daemon that died while its host is fine is back within this time. Its host need not be
/// switched off.
const GRACE: Span = Span::from_secs(1);
/// After a failure of the network, all members that run have connected within this time after the first,
/// and have reported that.
const SETTLED: Span = Span::from_secs(3);
/// The pause before a failed command is run again. It doubles each time, up to the longest.
const FIRST_PAUSE: Span = Span::from_secs(1);
const LONGEST_PAUSE: Span = Span::from_secs(60);

/// The silent members, and the state of their fence commands.
#[derive(Default)]
pub(crate) struct Fences {
    peers: BTreeMap<NodeId, Silence>,
    voters: Voters,
    /// The number of the last run.
    last: u64,
}

/// Since when each other voter is connected.
#[derive(Default)]
struct Voters(BTreeMap<NodeId, Moment>);

impl Voters {
    fn look(&mut self, now: Moment, snapshot: &Snapshot) {
        let members = &snapshot.state.members;
        let here = snapshot.peers.iter().filter(|it| it.connected && members.has_vote(&it.node));
        let here: Vec<_> = here.map(|peer| &peer.node).collect();
        self.0.retain(|node, _| here.contains(&node));
        for voter in here {
            if !self.0.contains_key(voter) {
                self.0.insert(voter.clone(), now);
            }
        }
    }

    /// Returns whether a quorum has lost the target. Otherwise the fault may be in the network of this
    /// node. A store reports nothing, so it counts only for a leader, which has got its vote.
    fn have_lost(
        &self,
        now: Moment,
        snapshot: &Snapshot,
        target: &NodeId,
        reaches: Reaches<'_>,
    ) -> bool {
        let members = &snapshot.state.members;
        let is_store = |node: &NodeId| members.store().is_some_and(|(store, _)| store == node);
        let agrees = |(voter, since): &(&NodeId, &Moment)| {
            since.plus(SETTLED).over_when_both(now)
                && (snapshot.standing == Standing::Leader || !is_store(voter))
                && !reaches(voter, target)
        };
        let own = usize::from(members.has_vote(&snapshot.me));
        own + self.0.iter().filter(agrees).count() >= members.quorum()
    }
}

struct Silence {
    /// When the member was last heard, or first checked.
    heard: Moment,
    stage: FenceStage,
}

/// The progress of the fence command for a lost member.
enum FenceStage {
    /// No command was run.
    Begun,
    Runs(FenceRun),
    /// The command did not confirm that the host is off.
    Failed {
        again: Moment,
        failures: u32,
        why: String,
    },
    /// The command confirmed that the host is off, and the result was accepted.
    Confirmed,
}

/// A run of the command, with the loss that it is for.
struct FenceRun {
    number: u64,
    failures: u32,
    loss: Loss,
}

/// The incarnation and the claim that a command is run for. If they have changed, its result does
/// not count.
#[derive(Clone, PartialEq, Eq)]
struct Loss {
    life: Option<Incarnation>,
    epoch: Option<u64>,
}

/// Returns whether the first voter has last reported that it is connected to the second one.
type Reaches<'r> = &'r dyn Fn(&NodeId, &NodeId) -> bool;

impl Fences {
    /// Returns the commands to run now.
    fn look(&mut self, now: Moment, snapshot: &Snapshot, reaches: Reaches<'_>) -> Vec<FenceOrder> {
        let mut orders = Vec::new();
        let members = &snapshot.state.members;
        let store = members.store().map(|(store, _)| store);
        self.voters.look(now, snapshot);
        for peer in &snapshot.peers {
            let node = &peer.node;
            if store == Some(node) {
                // It has no host.
                continue;
            }
            // This runs at each event, and there may be hundreds of observers.
            let runs =
                self.peers.get(node).is_some_and(|it| matches!(it.stage, FenceStage::Runs(_)));
            if !runs && !members.has_vote(node) && !snapshot.is_waited_for(node) {
                self.peers.remove(node);
                continue;
            }
            let begin = || Silence { heard: now, stage: FenceStage::Begun };
            let silence = self.peers.entry(node.clone()).or_insert_with(begin);
            // A connected peer is alive. The second check composes a text, and this runs often.
            if peer.connected || snapshot.sign_of_life(node).is_some() {
                if let FenceStage::Runs(_) = silence.stage {
                    warn!("{node} is heard again: the result of its fence command will be ignored");
                }
                // For a node that leads or answers this leader, heartbeats stop before the
                // connection is lost.
                if !snapshot.is_silent(node) {
                    silence.heard = now;
                }
                silence.stage = FenceStage::Begun;
                continue;
            }
            if !snapshot.is_waited_for(node) {
                // A command that is still running is judged when it ends.
                if !matches!(silence.stage, FenceStage::Runs(_)) {
                    silence.stage = FenceStage::Begun;
                }
                continue;
            }
            let failures = match &silence.stage {
                FenceStage::Begun => 0,
                FenceStage::Failed { again, failures, .. } if again.over_when_either(now) => {
                    *failures
                }
                FenceStage::Failed { .. } | FenceStage::Runs(_) | FenceStage::Confirmed => continue,
            };
            if !silence.heard.plus(GRACE).over_when_either(now)
                || !is_responsible(snapshot, node)
                || !self.voters.have_lost(now, snapshot, node, reaches)
            {
                continue;
            }
            self.last += 1;
            let loss = loss(snapshot, node);
            let member = members.find(node);
            orders.push(FenceOrder {
                run: self.last,
                target: node.to_string(),
                address: member.map_or_default(|member| member.address.to_string()),
                epoch: loss.epoch,
                given: now.into(),
            });
            silence.stage = FenceStage::Runs(FenceRun { number: self.last, failures, loss });
        }
        orders
    }

    /// Returns how long the loop can wait for the next [`Self::look`], or `None` if no time matters.
    pub(crate) fn wake(&self, now: Moment) -> Option<Span> {
        let due = self.peers.values().filter_map(|silence| match &silence.stage {
            FenceStage::Begun => Some(silence.heard.plus(GRACE)),
            FenceStage::Failed { again, .. } => Some(*again),
            FenceStage::Runs(_) | FenceStage::Confirmed => None,
        });
        // What was due before and did not run waits for an event.
        let due = due.filter(|at| !at.over_when_either(now));
        due.map(|at| at.left_until_either(now)).min()
    }

    /// Handles the end of a run. Returns the node and its number of earlier failures if the result
    /// still counts.
    fn ended(&mut self, run: u64, snapshot: &Snapshot) -> Option<(NodeId, u32)> {
        let (node, silence) = self.peers.iter_mut().find(|(_, silence)| {
            matches!(&silence.stage, FenceStage::Runs(current) if current.number == run)
        })?;
        let FenceStage::Runs(FenceRun { failures, loss: then, .. }) =
            std::mem::replace(&mut silence.stage, FenceStage::Begun)
        else {
            return None;
        };
        let same = then == loss(snapshot, node) && snapshot.is_waited_for(node);
        same.then(|| (node.clone(), failures))
    }

    fn failed(&mut self, now: Moment, node: &NodeId, failures: u32, why: String) {
        if let Some(silence) = self.peers.get_mut(node) {
            let pause = FIRST_PAUSE.times(1 << failures.min(10)).min(LONGEST_PAUSE);
            let (again, failures) = (now.plus(pause), failures.saturating_add(1));
            silence.stage = FenceStage::Failed { again, failures, why };
        }
    }

    fn confirmed(&mut self, node: &NodeId) {
        if let Some(silence) = self.peers.get_mut(node) {
            silence.stage = FenceStage::Confirmed;
        }
    }

    /// Returns the text for the status if a fence command has failed.
    fn trouble(&self) -> Option<String> {
        self.peers.iter().find_map(|(node, silence)| match &silence.stage {
            FenceStage::Failed { why, failures, .. } => Some(format!(
                "{node} is lost, and the fence command could not confirm that it is off ({why}; \
                 failures: {failures}): waiting for the end of the fence window"
            )),
            _ => None,
        })
    }
}

fn loss(snapshot: &Snapshot, node: &NodeId) -> Loss {
    let life = snapshot.state.members.find(node).and_then(|member| member.incarnation);
    let epoch = match &snapshot.state.claim {
        Claim::Held(held) if held.node == *node => Some(held.epoch.0),
        _ => None,
    };
    Loss { life, epoch }
}

/// Returns whether this node is the one that runs the command: it leads, or is the preferred candidate
/// while no node leads.
fn is_responsible(snapshot: &Snapshot, target: &NodeId) -> bool {
    let me = &snapshot.me;
    let state = &snapshot.state;
    let connected = |node: &NodeId| {
        node == me || snapshot.peers.iter().any(|peer| peer.node == *node && peer.connected)
    };
    if state.paused.is_some() {
        return false;
    }
    if snapshot.standing == Standing::Leader {
        return true;
    }
    if snapshot.leader.as_ref().is_some_and(|leader| leader != target && connected(leader)) {
        return false;
    }
    let could = |node: &NodeId| {
        let held_off = snapshot.hold_offs.iter().any(|(held, _)| held == node);
        connected(node) && node != target && !held_off
    };
    let candidates = ranking(&state.members, &state.policy.prefer, |node, member| {
        member.kind == Kind::Voter && member.drained.is_none() && could(node)
    });
    // The others do not know its health, so they leave the command to it.
    let is_able =
        matches!(snapshot.ineligible, None | Some(Ineligible::Ill | Ineligible::NoResult));
    candidates.first() == Some(&me) && is_able
}

impl Driver {
    /// Asks the executor to run the fence command if this node is responsible.
    pub(crate) fn run_fence_commands(&mut self, now: Moment) {
        if self.background.config().fence.is_none() {
            // A reload may have removed the command after it had failed.
            self.fences.peers.clear();
            self.fences.voters.0.clear();
            self.background.fence_trouble = None;
            return;
        }
        if self.background.executor_gone {
            return;
        }
        // At each event, because this also records when each member was heard.
        let reaches = |voter: &NodeId, other: &NodeId| self.background.reaches(voter, other);
        for order in self.fences.look(now, &self.node.snapshot(now), &reaches) {
            warn!(
                message_id = journal::FENCE_RUNS,
                boss_peer = order.target,
                "{} is lost, and the cluster waits for it: running the fence command",
                order.target
            );
            let run = order.run;
            if !self.executor.send(ToExecutor::Fence(order)) {
                self.handle_fenced(run, Err("the executor does not read its messages".to_owned()));
            }
        }
        self.background.fence_trouble = self.fences.trouble();
    }

    /// Handles the end of a fence command.
    pub(crate) fn handle_fenced(&mut self, run: u64, outcome: Result<(), String>) {
        let now = clock::now();
        let snapshot = self.node.snapshot(now);
        let Some((node, failures)) = self.fences.ended(run, &snapshot) else {
            return info!(
                "a fence command has ended ({outcome:?}), but its result is no longer needed"
            );
        };
        let confirmed = outcome.and_then(|()| {
            let command = Command::Confirm { node: node.clone() };
            let answer = self.node.handle_command(now, 0, command);
            answer.map_err(|error| format!("it reported that {node} is off, but {error}"))
        });
        match confirmed {
            Ok(_) => {
                self.fences.confirmed(&node);
                warn!(
                    message_id = journal::FENCED,
                    boss_peer = node.as_str(),
                    "the fence command confirmed that {node} is off: no node waits for it"
                );
            }
            Err(why) => {
                error!(
                    message_id = journal::FENCE_FAILED,
                    boss_peer = node.as_str(),
                    "could not confirm that {node} is off: {why}"
                );
                self.fences.failed(now, &node, failures, why);
            }
        }
    }
}

#[cfg(test)]
mod tests;
