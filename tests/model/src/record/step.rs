//! The steps that two servers, their clocks and the store can take, in any order. Each function
//! returns `None` if its step is impossible.

use super::elections::steps_down;
use super::judge;
use super::members::{gives_vote, makes_observer};
use super::mutants::Mutant;
use super::state::{Name, Purpose, Request, Role, Server, Stage, State, Tie};
use super::worlds::World;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Action {
    /// Both clocks advance.
    Tick,
    /// One clock advances.
    TickOf(Name),
    Stops(Name),
    Starts(Name),
    LosesDisk(Name),

    Campaigns(Name, u8),
    GetsVoteOfOther(Name),
    StepsDown(Name),
    /// A heartbeat with the cluster state. Without an answer, the leader gains nothing.
    Heartbeat {
        from: Name,
        is_answered: bool,
    },
    HandsOver(Name),
    Refreshes(Name),

    ReadsRecord(Name),
    AdoptsFromRecord(Name),
    AsksRecordForVote(Name),
    WritesPromise(Name),
    Releases(Name),
    BeginsLife(Name),
    /// The proxy answers a heartbeat.
    ProxyAnswers(Name),
    RequestLands(Name, usize),
    HearsResult(Name, usize),

    Binds(Name),
    MakesObserver(Name),
    GivesVote(Name),
    RemovesOther(Name),
    ChangesAddress(Name),

    RecordIsDeleted,
    RecordIsForged {
        without: Name,
    },
    RejectsSignature(Name),
    BackupIsExchanged,
    WriteIsLost(Name, usize),
}

/// Returns `None` if a step is impossible.
pub(super) fn only_if(condition: bool) -> Option<()> {
    condition.then_some(())
}

impl World {
    /// Returns all steps, possible or not.
    pub(super) fn actions(&self) -> Vec<Action> {
        let mut actions = vec![Action::Tick, Action::RecordIsDeleted, Action::BackupIsExchanged];
        for name in Name::ALL {
            actions.extend((1..=self.highest_term).map(|term| Action::Campaigns(name, term)));
            actions.extend(
                [false, true].map(|is_answered| Action::Heartbeat { from: name, is_answered }),
            );
            actions.extend((0..self.slots).flat_map(|slot| {
                [
                    Action::RequestLands(name, slot),
                    Action::HearsResult(name, slot),
                    Action::WriteIsLost(name, slot),
                ]
            }));
            actions.extend([
                Action::TickOf(name),
                Action::Stops(name),
                Action::Starts(name),
                Action::LosesDisk(name),
                Action::GetsVoteOfOther(name),
                Action::StepsDown(name),
                Action::HandsOver(name),
                Action::Refreshes(name),
                Action::ReadsRecord(name),
                Action::AdoptsFromRecord(name),
                Action::AsksRecordForVote(name),
                Action::WritesPromise(name),
                Action::Releases(name),
                Action::BeginsLife(name),
                Action::ProxyAnswers(name),
                Action::Binds(name),
                Action::MakesObserver(name),
                Action::GivesVote(name),
                Action::RemovesOther(name),
                Action::ChangesAddress(name),
                Action::RecordIsForged { without: name },
                Action::RejectsSignature(name),
            ]);
        }
        actions
    }

    /// Returns the state after `action`, or `None` if it is impossible or changes nothing.
    pub(super) fn after(&self, state: &State, action: Action) -> Option<State> {
        let mut next = *state;
        self.apply(&mut next, action)?;
        for name in Name::ALL {
            renew_lease(&mut next[name], name);
            tidy(&mut next[name]);
        }
        judge::leases(&mut next);
        (next != *state).then_some(next)
    }

    fn apply(&self, state: &mut State, action: Action) -> Option<()> {
        match action {
            Action::Tick => self.tick(state),
            Action::TickOf(name) => self.tick_of(state, name),
            Action::Stops(name) => stops(state, name),
            Action::Starts(name) => self.starts(state, name),
            Action::LosesDisk(name) => loses_disk(state, name),
            Action::Campaigns(name, term) => self.campaigns(state, name, term),
            Action::GetsVoteOfOther(name) => self.gets_vote_of_other(state, name),
            Action::StepsDown(name) => steps_down(state, name),
            Action::Heartbeat { from, is_answered } => self.heartbeat(state, from, is_answered),
            Action::HandsOver(name) => self.hands_over(state, name),
            Action::Refreshes(name) => self.refreshes(state, name),
            Action::ReadsRecord(name) => Self::reads_record(state, name),
            Action::AdoptsFromRecord(name) => self.adopts_from_record(state, name),
            Action::AsksRecordForVote(name) => self.asks_record_for_vote(state, name),
            Action::WritesPromise(name) => self.writes_promise(state, name),
            Action::Releases(name) => self.releases(state, name),
            Action::BeginsLife(name) => self.begins_life(state, name),
            Action::ProxyAnswers(name) => self.proxy_answers(state, name),
            Action::RequestLands(name, slot) => self.request_lands(state, name, slot),
            Action::HearsResult(name, slot) => self.hears_result(state, name, slot),
            Action::Binds(name) => self.binds(state, name),
            Action::MakesObserver(name) => makes_observer(state, name),
            Action::GivesVote(name) => gives_vote(state, name),
            Action::RemovesOther(name) => Self::removes_other(state, name),
            Action::ChangesAddress(name) => self.changes_address(state, name),
            Action::RecordIsDeleted => self.record_is_deleted(state),
            Action::RecordIsForged { without } => self.record_is_forged(state, without),
            Action::RejectsSignature(name) => self.rejects_signature(state, name),
            Action::BackupIsExchanged => self.backup_is_exchanged(state),
            Action::WriteIsLost(name, slot) => Self::write_is_lost(state, name, slot),
        }
    }

    pub(super) fn breaks(&self, mutant: Mutant) -> bool {
        self.broken == Some(mutant)
    }

    fn tick(&self, state: &mut State) -> Option<()> {
        only_if(!self.drifts)?;
        for name in Name::ALL {
            self.pass(&mut state[name]);
        }
        Some(())
    }

    /// The clocks are never more than a tick apart, either way.
    fn tick_of(&self, state: &mut State, name: Name) -> Option<()> {
        let ahead = match name {
            Name::Alpha => state.ahead + 1,
            Name::Beta => state.ahead - 1,
        };
        only_if(self.drifts && ahead.abs() <= 1)?;
        state.ahead = ahead;
        self.pass(&mut state[name]);
        Some(())
    }

    /// A tick passes for one server.
    pub(super) fn pass(&self, me: &mut Server) {
        let times = [
            &mut me.promise,
            &mut me.by_other,
            &mut me.by_record,
            &mut me.lease,
            &mut me.cover,
            &mut me.rests,
        ];
        for time in times {
            *time = time.saturating_sub(1);
        }
        if me.read > 0 {
            me.read = (me.read + 1).min(self.wait + 1);
        }
        for request in me.requests.iter_mut().flatten() {
            request.age = (request.age + 1).min(self.covered);
        }
        // L2
        if me.had_lease && me.lease == 0 {
            me.step_down();
        }
    }

    fn starts(&self, state: &mut State, name: Name) -> Option<()> {
        let me = &mut state[name];
        only_if(!me.is_up)?;
        me.is_up = true;
        // S1
        me.promise = if self.breaks(Mutant::S1VotesAtOnce) { 0 } else { self.promise };
        Some(())
    }
}

fn stops(state: &mut State, name: Name) -> Option<()> {
    only_if(state[name].is_up && state.left.crashes > 0)?;
    state.left.crashes -= 1;
    state[name].stop();
    Some(())
}

fn loses_disk(state: &mut State, name: Name) -> Option<()> {
    let me = state[name];
    only_if(!me.is_up && !me.is_wiped && state.left.wipes > 0)?;
    state.left.wipes -= 1;
    state[name] = Server { is_up: false, is_wiped: true, requests: me.requests, ..Server::NEW };
    Some(())
}

/// L1: the lease ends at the latest moment that a quorum supports. A quorum is always this server
/// and one more vote. A lease that rests on the list before keeps its end.
fn renew_lease(me: &mut Server, name: Name) {
    if me.role.leads() {
        me.lease = me.lease.max(supported(me, name));
        me.had_lease |= me.lease > 0;
    }
}

/// Returns for how long a quorum of the present list supports the lease.
pub(super) fn supported(me: &Server, name: Name) -> u8 {
    let by_other = if me.document.lists(name.other()) { me.by_other } else { 0 };
    let by_record = if matches!(me.document.tie, Tie::Voter(_)) { me.by_record } else { 0 };
    by_other.max(by_record)
}

/// Forgets what can have no effect any more, so that equal states are equal.
fn tidy(me: &mut Server) {
    me.follows &= me.promise > 0;
    me.begun = me.begun.filter(|life| !me.document.knows(*life));
    let (role, term) = (me.role, me.term);
    let counts = |request: &Request| match request.purpose {
        Purpose::Vote => role.asks_for_votes() && request.term == term,
        Purpose::Promise => role == Role::Leader && request.term == term,
        Purpose::Release => false,
        Purpose::Begin => true,
    };
    for slot in &mut me.requests {
        *slot = match *slot {
            Some(request) if !counts(&request) => (request.stage != Stage::Landed)
                .then_some(Request { stage: Stage::GivenUp, age: 0, ..request }),
            slot => slot,
        };
    }
    // Free places come last.
    me.requests.sort_unstable();
    me.requests.reverse();
}
