//! Runs the demote hooks and removes the virtual addresses, and carries out the escalation if that
//! has failed. A demote calls the hooks that the promote has started. Neither a disk that does not
//! answer nor a failed hook keeps it from calling the others.

use std::cell::RefCell;
use std::rc::Rc;

use election::{Epoch, Moment, Span};
use tokio::sync::watch;

use super::addresses::removed;
use super::attempts::{Survived, failure};
use super::disks::{Disks, does_not_answer};
use super::keepalived_state::KeepalivedState;
use super::outcome::{HookOutcome, Step};
use super::sequence::{DemoteLimit, run_demote, run_demote_again};
use super::{Next, Outcome, PATIENCE, Running, Transitions, lines};
use crate::clock;
use crate::config::Config;
use crate::executor::blocking::run_within;
use crate::executor::escalate::{self, Emergency};
use crate::executor::worker::messages::Role;
use crate::hooks::directory::{Hook, HookKind};
use crate::hooks::plan::{Call, HookContext, HookEvent, HookState, plan};
use crate::local_task::spawn_local;

/// How long a demote whose hooks are known waits for disks: it only has to ask for the units that
/// follow the boss.
const DEMOTE_PATIENCE: Span = Span::from_millis(100);
/// A demote waits for disks for one part in this many of its time.
const SHARE_OF_DISKS: u64 = 4;
/// X7: the pause before a failed demote is tried again, while the fence window lasts. It doubles.
const FIRST_PAUSE: Span = Span::from_millis(10);
const MOST_DOUBLINGS: u32 = 4;

impl Transitions {
    /// Starts the demote hooks, or gives a running demote its new limit.
    pub(crate) fn demote(&mut self, epoch: Epoch, deadline: Moment, urgent: bool) {
        if urgent {
            // Before everything else, because whatever follows may hang. The demote asks again for
            // the result.
            drop(self.network.remove(epoch));
            self.urgent = Some((epoch, self.escalates_by(epoch).clone()));
        }
        if self.promoted.is_some() {
            // The tasks of the boss end, whatever hooks still run.
            self.set_role(Role::Neither);
        }
        (self.promoted, self.reassert) = (None, None);
        self.fault.demotes();
        let limit = DemoteLimit { deadline, urgent };
        if let Running::Demote { limit: current, .. } = &self.running {
            // This holds even if the task has just ended: see `finished`.
            current.send_replace(limit);
            // A promote that waited for its turn is dropped: it has started nothing.
            self.next = None;
        } else {
            self.start(Next::Demote(epoch, limit));
        }
    }

    pub(super) fn start_demote(&mut self, epoch: Epoch, limit: DemoteLimit) {
        let mut facts = self.facts_for(HookEvent::Demote, epoch, HookState::Backup);
        facts.urgent = limit.urgent;
        let transition = facts.transition.clone();
        let (sender, limits) = watch::channel(limit);
        self.running = Running::Demote { epoch, began_urgent: limit.urgent, limit: sender };
        let started = self.started.as_ref().map(|log| log.borrow().started().to_vec());
        let (runner, outcomes) = (self.runner.clone(), self.outcomes.clone());
        let (times, survivors) = (self.demote_times.clone(), self.survivors.clone());
        let (disks, keepalived, config) =
            (self.disks(), self.keepalived.clone(), self.config.clone());
        let (network, mut limit_of_addresses) = (self.network.clone(), limits.clone());
        let (pause, attempts) = (self.pause_before_demote(limit), self.attempts.clone());
        let mounts = self.mounts.clone();
        let mut tasks = self.tasks_of_boss().end(epoch, &limits);
        spawn_local(async move {
            if pause > Span::ZERO {
                let _ = clock::pause(pause).await;
            }
            tasks.before_hooks().await;
            // The scripts of a promote that has not begun have no copies, and may be why it has failed.
            let has_scripts = started.is_none() || keepalived.borrow().was_master();
            let hooks = match to_demote(&disks, started, limit, &config, &keepalived).await {
                Ok(hooks) => hooks,
                Err(problem) => {
                    if attempts.borrow_mut().fail(epoch, problem.clone()) {
                        lines::cannot_demote(&transition, &problem);
                    }
                    let _ = outcomes.send(Outcome::Demoted { success: false });
                    return;
                }
            };
            // The state is recorded only when all hooks have succeeded.
            let scripts = || keepalived.borrow_mut().calls_to_demote(&config, facts.priority);
            let scripts = if has_scripts { scripts() } else { Vec::new() };
            let calls = plan(HookEvent::Demote, &hooks, &facts, None, &scripts);
            let failed = attempts.borrow().failed(epoch);
            survivors.demote_begins().await;
            let outcome = if failed == 0 {
                lines::demoting(&transition, epoch, limit.urgent, calls.len());
                run_demote(&runner, &calls, limits).await
            } else {
                run_demote_again(&runner, &calls, limits, config.hooks.timeout).await
            };
            times.borrow_mut().record(&outcome.steps);
            if misses_a_pipe(&calls, &outcome.steps) {
                keepalived.borrow_mut().missed_pipe();
            }
            survivors.add_of(&outcome.steps);
            survivors.add_of_promote(&outcome.left);
            tasks.after_hooks().await;
            let survived = Survived::among(&survivors, &mounts).await;
            // In a planned demote, clients can use their connections until here.
            let address = removed(&network, epoch, &mut limit_of_addresses).await.err();
            let success = outcome.all_ok() && survived.is_none() && address.is_none();
            let (survived, address) = (survived.as_ref(), address.as_deref());
            if success {
                lines::demoted(&transition, epoch, &outcome, failed);
            } else if attempts.borrow_mut().fail(epoch, failure(&outcome, survived, address)) {
                if failed > 0 {
                    lines::failed_hooks(&calls, &outcome);
                }
                lines::not_demoted(&transition, epoch, &outcome, survived, address);
            }
            let _ = outcomes.send(Outcome::Demoted { success });
        });
    }

    /// X7: a failed demote is not repeated at once. If it is not urgent, the permit machine makes
    /// the pause.
    fn pause_before_demote(&self, limit: DemoteLimit) -> Span {
        let Some(doublings) = self.failed_demotes.checked_sub(1) else { return Span::ZERO };
        if !limit.urgent {
            return Span::ZERO;
        }
        let pause = FIRST_PAUSE.times(1 << doublings.min(MOST_DOUBLINGS));
        pause.min(limit.deadline.left_until_either(clock::now()).part(2))
    }

    /// X2: returns the configuration for the escalation of `epoch`. An urgent demote leaves time for the one
    /// with which it began, whatever a reload has set since.
    pub(crate) fn escalates_by(&self, epoch: Epoch) -> &Rc<Config> {
        let began_with = self.urgent.as_ref().filter(|(urgent, _)| *urgent == epoch);
        began_with.map_or(&self.config, |(_, config)| config)
    }

    /// Carries out `on-fence-failure` beside the queue, after the demote hooks have failed.
    pub(crate) fn escalate(&self, epoch: Epoch, limit: Moment, acted_since_boot: bool) {
        let facts = self.facts_for(HookEvent::Demote, epoch, HookState::Backup);
        let emergency = Emergency {
            facts: HookContext { urgent: true, ..facts },
            config: self.escalates_by(epoch).clone(),
            limit,
            runner: self.runner.clone(),
            network: self.network.clone(),
            acted_since_boot,
            tasks: self.tasks_of_boss(),
            mounts: self.mounts.clone(),
        };
        let (spared, outcomes) = (self.spared.clone(), self.outcomes.clone());
        spawn_local(escalate::run(emergency, spared, outcomes));
    }
}

/// Returns whether the time was over before the turn of a pipe. Each call has a step.
fn misses_a_pipe(calls: &[Call], steps: &[Step]) -> bool {
    calls.iter().zip(steps).any(|(call, step)| {
        matches!((&call.hook.kind, &step.outcome), (HookKind::Pipe { .. }, HookOutcome::NotRun))
    })
}

/// Returns the hooks that a demote calls, or why none can be called. A disk that does not answer
/// delays no demote.
async fn to_demote(
    disks: &Disks,
    started: Option<Vec<Hook>>,
    limit: DemoteLimit,
    config: &Config,
    keepalived: &RefCell<KeepalivedState>,
) -> Result<Vec<Hook>, String> {
    let began = clock::now();
    let share = limit.deadline.left_until_either(began).part(SHARE_OF_DISKS);
    let mut hooks = by_records(disks, started, share, config, keepalived).await?;
    if let Some(target) = disks.skipped_target(&hooks) {
        // Without an answer the last check counts. That hook would wait for the same disk.
        let patience = began.plus(share.min(DEMOTE_PATIENCE)).left_until_either(clock::now());
        let asked = disks.clone();
        if run_within(patience, move || asked.is_linked()).await == Some(true) {
            hooks.push(target);
        }
    }
    Ok(hooks)
}

/// The same by what the promote and the checks have recorded. It waits for disks for `share` at most.
async fn by_records(
    disks: &Disks,
    started: Option<Vec<Hook>>,
    share: Span,
    config: &Config,
    keepalived: &RefCell<KeepalivedState>,
) -> Result<Vec<Hook>, String> {
    match started {
        Some(started) if !disks.has_target() => Ok(started),
        Some(started) => {
            let (asked, known) = (disks.clone(), started.clone());
            let patience = share.min(DEMOTE_PATIENCE);
            let answer = run_within(patience, move || asked.to_demote(Some(known))).await;
            answer.unwrap_or_else(|| Ok(disks.without_an_answer(started)))
        }
        None => {
            let asked = disks.clone();
            let ask = move || asked.to_demote(None).map(|hooks| (hooks, asked.kept_scripts()));
            let answer = run_within(share.min(PATIENCE), ask).await;
            let (hooks, scripts) =
                answer.unwrap_or_else(|| Err(does_not_answer(&config.hooks.directory)))?;
            let (count, mut recorded) = (hooks.len(), [hooks, scripts].concat());
            keepalived.borrow_mut().keep_recorded(&mut recorded);
            recorded.truncate(count);
            Ok(recorded)
        }
    }
}
