//! The proxies and the store (N1 to N9), and what can happen to the store.

use super::elections::has_committed;
use super::judge;
use super::mutants::Mutant;
use super::state::{
    Document, Life, Name, Purpose, Record, Request, Role, Server, Stage, State, Tie,
};
use super::step::only_if;
use super::worlds::World;

impl World {
    /// N9: returns whether the record has a vote for `me` with this life.
    fn counts(&self, me: &Server, life: Life) -> bool {
        let any = self.breaks(Mutant::N9CountsAnyLife) && matches!(me.document.tie, Tie::Voter(_));
        let own = self.breaks(Mutant::N9BeginsAlone) && me.begun == Some(life);
        me.document.tie == Tie::Voter(life) || any || own
    }

    /// Returns whether the record answers the leader `me`. An observer does (M3).
    fn answers(&self, me: &Server, life: Life) -> bool {
        me.document.knows(life) || self.counts(me, life)
    }

    /// Reads the record, also if it does not exist. N10: a promise that is gone covers nothing.
    pub(super) fn reads_record(state: &mut State, name: Name) -> Option<()> {
        only_if(state[name].is_up)?;
        let promise = state.record(name).and_then(|it| it.promise);
        let me = &mut state[name];
        me.read = 1;
        if promise != Some((name, me.is_wiped)) {
            me.cover = 0;
        }
        Some(())
    }

    /// A follower adopts a newer cluster state from the record (N6).
    pub(super) fn adopts_from_record(&self, state: &mut State, name: Name) -> Option<()> {
        let record = *state.record(name)?;
        let (me, theirs) = (&mut state[name], record.document);
        let is_same = me.document.is_unborn() || me.document.cluster == theirs.cluster;
        let fits = is_same && theirs.knows(record.life);
        only_if(me.is_up && me.role == Role::Follower && !me.follows && me.read > 0)?;
        only_if(theirs.version() > me.document.version())?;
        only_if(fits || self.breaks(Mutant::N6AdoptsForeignState))?;
        only_if(!self.breaks(Mutant::N6KeepsOldState))?;
        me.adopt_term(theirs.term());
        me.adopt(theirs);
        Some(())
    }

    /// A node asks the record for its vote (N2, N3).
    pub(super) fn asks_record_for_vote(&self, state: &mut State, name: Name) -> Option<()> {
        let record = *state.record(name)?;
        let me = &state[name];
        only_if(me.role.asks_for_votes() && me.read > 0 && self.counts(me, record.life))?;
        let wait = if self.breaks(Mutant::N2WaitsHalf) { self.wait / 2 } else { self.wait };
        let is_free = record.promise.is_none_or(|to| to == (name, me.is_wiped)) || me.read > wait;
        only_if(is_free || self.breaks(Mutant::N2VotesWithinPromise))?;
        let has_not_voted = record.voted_for.is_none_or(|to| to == name);
        only_if(me.term > record.term || (me.term == record.term && has_not_voted))?;
        let is_older = me.document.version() < record.document.version();
        only_if(!is_older || self.breaks(Mutant::N3IgnoresVersion))?;
        self.sends(state, name, Purpose::Vote, record.life)
    }

    /// A node writes a promise to the record (N4).
    pub(super) fn writes_promise(&self, state: &mut State, name: Name) -> Option<()> {
        let record = *state.record(name)?;
        let me = &state[name];
        only_if(me.role == Role::Leader && me.read > 0 && self.answers(me, record.life))?;
        only_if(me.term >= record.term || self.breaks(Mutant::N4AcceptsLowerTerm))?;
        self.sends(state, name, Purpose::Promise, record.life)
    }

    /// N8. The condition that the other server answers is left out: safety does not need it.
    pub(super) fn releases(&self, state: &mut State, name: Name) -> Option<()> {
        let record = *state.record(name)?;
        let me = &mut state[name];
        only_if(me.role == Role::Leader && me.read > 0 && self.answers(me, record.life))?;
        only_if(me.term >= record.term && record.promise.is_some())?;
        only_if(me.rests == 0 || self.breaks(Mutant::N8ReleasesEarly))?;
        me.cover = 0;
        if !self.breaks(Mutant::N8CountsOldWrites) {
            me.give_up_requests();
        }
        self.sends(state, name, Purpose::Release, record.life)
    }

    /// N9: replaces whatever is there, even a record that has a vote.
    pub(super) fn begins_life(&self, state: &mut State, name: Name) -> Option<()> {
        let record = state.record(name).copied();
        let me = state[name];
        let is_borne = me.is_committed && me.by_other > 0 && me.document.lists(name.other());
        let is_newer = record.is_some_and(|it| it.document.version() > me.document.version());
        let may = me.role == Role::Leader && is_borne && me.rests == 0 && !is_newer;
        let alone = self.breaks(Mutant::N9BeginsAlone) && me.is_up && record.is_none();
        only_if((may || alone) && me.read > 0 && state.left.lives > 0)?;
        state.left.lives -= 1;
        let life = state.next_life;
        state.next_life += 1;
        state[name].cover = 0;
        self.sends(state, name, Purpose::Begin, life)
    }

    fn sends(&self, state: &mut State, name: Name, purpose: Purpose, life: Life) -> Option<()> {
        let creates = state.stored(name).is_none();
        let me = &mut state[name];
        let is_vote = purpose == Purpose::Vote;
        let request = Request {
            stage: Stage::UnderWay,
            purpose,
            age: 0,
            term: me.term,
            // A vote leaves the state in the record as it is.
            document: if is_vote { Document::UNBORN } else { me.document },
            place: me.document.place,
            life,
            from: (name, me.is_wiped),
            creates,
        };
        let slot = me.requests[..self.slots].iter_mut().find(|slot| slot.is_none())?;
        *slot = Some(request);
        Some(())
    }

    /// N5: the proxy answers a heartbeat, if the promise in the record covers the one that it asks
    /// for.
    pub(super) fn proxy_answers(&self, state: &mut State, name: Name) -> Option<()> {
        let me = &mut state[name];
        only_if(me.role == Role::Leader && me.cover >= self.promise)?;
        let is_long = self.breaks(Mutant::N5LeasesForLong);
        me.by_record = if is_long { me.cover } else { self.lease };
        me.rests = self.promise;
        Some(())
    }

    /// The store carries out a request. Those whose condition does not hold any more are gone
    /// already.
    pub(super) fn request_lands(&self, state: &mut State, name: Name, slot: usize) -> Option<()> {
        let request = state[name].requests[slot].filter(|it| it.stage != Stage::Landed)?;
        let place = usize::from(request.place);
        let before = state.records[place];
        let fits = request.creates == before.is_none();
        only_if(fits || self.breaks(Mutant::StoreIgnoresConditions))?;
        let after = written(&request, before)?;
        state.records[place] = Some(after);
        if before != Some(after) || !self.breaks(Mutant::N1RepeatsContent) {
            self.has_changed(state, place);
        }
        let is_awaited = request.stage == Stage::UnderWay;
        let answer = is_awaited.then_some(Request { stage: Stage::Landed, ..request });
        state[name].requests[slot] = answer;
        Some(())
    }

    /// N1: no node has read the present record, and no request fits it.
    fn has_changed(&self, state: &mut State, place: usize) {
        // A request that creates a record fits again when that is deleted.
        let may_create = state.records[place].is_none() || state.left.deletions > 0;
        for name in Name::ALL {
            let me = &mut state[name];
            if usize::from(me.document.place) == place {
                me.read = 0;
            }
            if self.breaks(Mutant::StoreIgnoresConditions) {
                continue;
            }
            for slot in &mut me.requests {
                *slot = slot.filter(|it| {
                    let is_elsewhere = usize::from(it.place) != place;
                    it.stage == Stage::Landed || is_elsewhere || (it.creates && may_create)
                });
            }
        }
    }

    /// The answer arrives, or a read shows the nonce of this write.
    pub(super) fn hears_result(&self, state: &mut State, name: Name, slot: usize) -> Option<()> {
        let request = state[name].requests[slot].filter(|it| it.stage == Stage::Landed)?;
        state[name].requests[slot] = None;
        let me = &state[name];
        let (counts, answers) = (self.counts(me, request.life), self.answers(me, request.life));
        let holds = me.document == request.document;
        let left = match self.broken {
            Some(Mutant::N5CountsFromAnswer) => self.covered,
            Some(Mutant::N5AnswersBeyond) => self.covered + 2 - request.age,
            _ => self.covered - request.age,
        };
        if counts && matches!(request.purpose, Purpose::Vote | Purpose::Promise) {
            judge::counted(state, request.life);
        }
        match request.purpose {
            Purpose::Vote if counts => self.is_elected(state, name, left),
            Purpose::Promise if answers => {
                state[name].cover = state[name].cover.max(left);
                if counts && holds {
                    has_committed(state, name);
                }
            }
            Purpose::Begin => state[name].begun = Some(request.life),
            Purpose::Vote | Purpose::Promise | Purpose::Release => {}
        }
        Some(())
    }

    pub(super) fn record_is_deleted(&self, state: &mut State) -> Option<()> {
        only_if(state.left.deletions > 0 && state.records[0].is_some())?;
        state.left.deletions -= 1;
        state.records[0] = None;
        self.has_changed(state, 0);
        Some(())
    }

    /// A stranger takes the promise out of the record, and puts a later state without one of the
    /// servers into it. It has no key for a valid signature.
    pub(super) fn record_is_forged(&self, state: &mut State, without: Name) -> Option<()> {
        let record = state.records[0].filter(|_| state.left.forgeries > 0)?;
        state.left.forgeries -= 1;
        let document = record.document.without(without).next()?;
        let is_rejected = [!self.breaks(Mutant::N9TrustsAnySignature); 2];
        state.records[0] = Some(Record { promise: None, document, is_rejected, ..record });
        self.has_changed(state, 0);
        Some(())
    }

    /// The certificate that has signed the record ends, or its authority is replaced. The servers do
    /// not notice that at the same time.
    pub(super) fn rejects_signature(&self, state: &mut State, name: Name) -> Option<()> {
        only_if(state.left.distrusts > 0 && state.record(name).is_some())?;
        state.left.distrusts -= 1;
        let record = state.records[0].as_mut()?;
        if self.breaks(Mutant::N9TakesRejectedForEmpty) {
            *record = Record::new(record.life, record.document);
        } else {
            record.is_rejected[name as usize] = true;
        }
        Some(())
    }

    /// The store shows the record of a backup, and later the present one again.
    pub(super) fn backup_is_exchanged(&self, state: &mut State) -> Option<()> {
        only_if(state.left.restores > 0 && state.backup != state.records[0])?;
        state.left.restores -= 1;
        std::mem::swap(&mut state.backup, &mut state.records[0]);
        self.has_changed(state, 0);
        Some(())
    }

    /// A broken store acknowledges a write, and loses it.
    pub(super) fn write_is_lost(state: &mut State, name: Name, slot: usize) -> Option<()> {
        only_if(state.left.losses > 0)?;
        let request = state[name].requests[slot].filter(|it| it.stage == Stage::UnderWay)?;
        state.left.losses -= 1;
        state[name].requests[slot] = Some(Request { stage: Stage::Landed, ..request });
        Some(())
    }
}

/// Returns the record that `request` leaves in the place of `before`.
fn written(request: &Request, before: Option<Record>) -> Option<Record> {
    let Request { term, document, life, .. } = *request;
    if request.purpose == Purpose::Begin {
        return Some(Record::new(life, document));
    }
    let before = before?;
    let voted_for = before.voted_for.filter(|_| before.term == term);
    let is_newer = document.version() > before.document.version();
    let led = Record {
        term,
        voted_for,
        document: if is_newer { document } else { before.document },
        // Each write is signed anew.
        is_rejected: [false; 2],
        ..before
    };
    Some(match request.purpose {
        Purpose::Vote => {
            Record { voted_for: Some(request.from.0), promise: Some(request.from), ..led }
        }
        Purpose::Promise => Record { promise: Some(request.from), ..led },
        Purpose::Release | Purpose::Begin => Record { promise: None, ..led },
    })
}
