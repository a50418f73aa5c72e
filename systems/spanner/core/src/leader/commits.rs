//! The pieces of a commit: their checks, their locks and their timestamps (§4.2.1).

use alloc::borrow::Cow;
use alloc::vec::Vec;

use bytes::Bytes;
use lsm::tree::{Fetch, Pins, Reader};
use spanner_keys::{Lock, Refusal, Span, Summary, Timestamp};

use super::locks::{NO_CALL, Promise};
use super::{Context, Leader, Parked, Phase, Progress, refuse};
use crate::interface::Parent;
use crate::message::{Answer, Piece, RangeRequest, Step};
use crate::mutant::Mutant;
use crate::names::{CommitId, TransactionId};
use crate::range::{Change, Changes, Preparation, Range, RangeCommand, Target, Writes};
use crate::spans::{ITEM_BYTES, Keys, between};

pub const LOST_LOCK: &str = "The transaction has lost a lock to an older one, or with a leader.";

impl Leader {
    pub(super) fn take_piece(
        &mut self,
        piece: &Piece,
        parked: &mut Parked,
        cx: &mut Context<'_, impl Parent>,
    ) -> Progress {
        if let Some(progress) = self.recall_piece(piece, parked, cx) {
            return progress;
        }
        if self.phase != Phase::Serving || self.released.contains_key(&piece.commit) {
            return Progress::Wait;
        }
        if !cx.range.head.span.covers(&piece.span) {
            return Progress::Drop;
        }
        let owner = self.locks.owners.get(&piece.owner.id);
        if owner.and_then(|owner| owner.promise.as_ref()).is_some_and(|it| it.anchor.is_none()) {
            return Progress::Wait; // The same commit is in flight.
        }
        let token = owner.map(|owner| owner.token);
        if piece.claims.iter().any(|claim| Some(claim.token) != token)
            && !cx.is_mutant(Mutant::IgnoresLostLocks)
        {
            return self.fail(piece, (Refusal::Aborted(LOST_LOCK.into()), Timestamp(0)), parked);
        }
        if piece.step == Step::Validate {
            return self.validate(piece, cx);
        }
        if cx.engine.is_congested() && !piece.writes.changes.is_empty() {
            return Progress::Wait;
        }
        let targets = self.targets(piece, cx);
        let locker = (piece.owner, Lock::Exclusive);
        if !targets.iter().all(|target| self.make_way(locker, target, parked, cx)) {
            return Progress::Wait;
        }
        let range = self.with_released(cx.range, |released| inserts_any(piece, released));
        let refusal = match refusal(piece, &range, parked, cx) {
            Ok(refusal) => refusal,
            Err(fetches) => match self.await_blocks(fetches, &mut parked.needs, cx) {
                None => return Progress::Wait,
                refusal => refusal,
            },
        };
        match refusal {
            // A refusal is a read, and a deposed leader must not serve one.
            Some(_) if !self.has_lease(piece.now, piece.now, cx) => Progress::Wait,
            Some(refusal) => self.fail(piece, refusal, parked),
            None => self.accept(piece, targets, parked, cx),
        }
    }

    /// Returns what becomes of a piece that must not be executed, because the log knows it or its
    /// commit.
    fn recall_piece(
        &self,
        piece: &Piece,
        parked: &mut Parked,
        cx: &Context<'_, impl Parent>,
    ) -> Option<Progress> {
        let commit = piece.commit;
        if matches!(piece.step, Step::Commit(..)) && cx.range.is_polling(commit) {
            // A poll has no time limit. The gateway asks again until its patience ends.
            return Some(Progress::Drop);
        }
        match (cx.range.outcome(commit, cx.local.mutant), parked.memo.take()) {
            (Some(Some(at)), _) => return Some(Progress::Answer(Answer::Outcome(Some(at)))),
            (_, Some(answer)) => return Some(Progress::Answer(answer)),
            (Some(None), None) => return Some(Progress::Answer(Answer::Outcome(None))),
            (None, None) => {}
        }
        let Step::Vote(_, vote) = &piece.step else { return None };
        // Every copy of the request must get the timestamp that a poll would find.
        if let Some(at) = cx.range.voted_at(commit, &vote.key) {
            return Some(Progress::Answer(Answer::Prepared(at)));
        }
        if cx.range.prepared.contains_key(&commit) {
            // A route has changed, so the gateway goes on in two phases.
            return Some(Progress::Drop);
        }
        let owner = self.locks.owners.get(&piece.owner.id)?;
        (self.applied < owner.last_command).then_some(Progress::Wait)
    }

    /// Releases the locks of a transaction whose command is applied, unless the log keeps them.
    pub(super) fn end_unless_prepared(
        &mut self,
        commit: CommitId,
        owner: TransactionId,
        cx: &Context<'_, impl Parent>,
    ) {
        match (cx.range.prepared.get(&commit), self.locks.owners.get_mut(&owner)) {
            (Some(prepared), Some(owner)) => {
                let anchor = Some(prepared.anchor.clone());
                owner.promise = Some(Promise { commit, at: prepared.at, anchor });
            }
            _ => self.locks.release(owner),
        }
    }

    /// Lets the waiting pieces check their inserts again if a command may give one a value. They
    /// have no locks yet. The locks of that command keep them waiting until it takes effect.
    pub(super) fn review_checked_inserts(&mut self, command: &RangeCommand) {
        for parked in self.parked.iter_mut().filter(|it| it.checked > 0) {
            let RangeRequest::Piece(piece) = &parked.request else { continue };
            let has_checked_key = |writes: &Writes| {
                let checked = &list_changes(piece, parked.unpacked.as_deref())[..parked.checked];
                piece.writes.changes.hull().is_some_and(|hull| writes.changes.touches(&hull))
                    && shares_key(writes.changes.list().iter(), checked)
            };
            let is_outdated = match command {
                RangeCommand::Prepare(Preparation { writes, .. })
                | RangeCommand::Stage(Preparation { writes, .. })
                | RangeCommand::Vote(Preparation { writes, .. }, _)
                | RangeCommand::Commit { writes, .. } => has_checked_key(writes),
                RangeCommand::Absorb(_) => true,
                _ => false,
            };
            if is_outdated {
                parked.checked = 0;
            }
        }
    }

    /// Returns the keys that waiting pieces insert, and will not check again.
    #[cfg(feature = "lab")]
    pub(crate) fn checked_inserts(&self) -> impl Iterator<Item = Bytes> {
        let checked = self.parked.iter().flat_map(|parked| match &parked.request {
            RangeRequest::Piece(piece) if parked.memo.is_none() => {
                piece.writes.changes.list()[..parked.checked].to_vec()
            }
            _ => Vec::new(),
        });
        checked.filter(|change| change.is_insert).map(|change| change.key)
    }

    /// Ends a transaction without writes. It takes effect at the start of its commit call: it had
    /// all its locks then, and later writes come after that time.
    fn validate(&mut self, piece: &Piece, cx: &mut Context<'_, impl Parent>) -> Progress {
        if !self.has_lease(piece.now, piece.now, cx) {
            return Progress::Wait;
        }
        self.floor = self.floor.max(piece.now);
        self.locks.release(piece.owner.id);
        self.is_stirred = true;
        Progress::Answer(Answer::Prepared(piece.now))
    }

    /// Returns the locks for the writes of a piece.
    fn targets(&self, piece: &Piece, cx: &Context<'_, impl Parent>) -> Vec<Target> {
        let writes = &piece.writes;
        let settings = &cx.local.settings;
        let spans = writes.clears.iter().chain(&writes.fences).cloned().map(Target::Span);
        let weight = ITEM_BYTES * writes.changes.len() + writes.changes.key_bytes();
        let held = self.locks.owners.get(&piece.owner.id).map_or(0, |owner| owner.weight);
        // The locks of a large commit must stay small in each of its many ranges.
        let is_heavy = held + weight > settings.lock_bytes || matches!(piece.step, Step::Stage(_));
        let mut targets = Vec::from_iter(spans);
        let owner = piece.owner.id;
        let lock_between = |first: &Bytes, last: &Bytes| {
            if !is_heavy || first == last || !settings.may_share_lock(first, last) {
                return None;
            }
            let span = Target::Span(between(first, last));
            let wide = self.locks.escalate(owner, span, Lock::Exclusive, settings);
            // A patient transaction must not wait for keys that it does not write.
            let must_be_exact =
                owner.is_patient() && self.locks.is_contested(owner, &wide, Lock::Exclusive);
            if must_be_exact { None } else { Some(wide) }
        };
        if let Some([first, last]) = writes.changes.ends()
            && let Some(wide) = lock_between(first, last)
        {
            targets.push(wide);
            return targets;
        }
        for run in writes.changes.keys().chunk_by(|a, b| settings.may_share_lock(a, b)) {
            match lock_between(&run[0], &run[run.len() - 1]) {
                Some(wide) => targets.push(wide),
                None => targets.extend(run.iter().cloned().map(Target::Key)),
            }
        }
        targets
    }

    /// Refuses a piece. The coordinator first logs the abort: another copy of the request may have
    /// committed under a later leader, or may still arrive.
    fn fail(
        &mut self,
        piece: &Piece,
        (refusal, newest): (Refusal, Timestamp),
        parked: &mut Parked,
    ) -> Progress {
        if !matches!(piece.step, Step::Commit(..)) {
            return refuse((refusal, newest));
        }
        parked.after = self.propose(RangeCommand::Abort(piece.commit));
        parked.memo = Some(Answer::Refused(refusal, newest));
        Progress::Wait
    }

    /// Takes the locks of a piece, gives it a timestamp, and proposes it.
    fn accept(
        &mut self,
        piece: &Piece,
        targets: Vec<Target>,
        parked: &mut Parked,
        cx: &Context<'_, impl Parent>,
    ) -> Progress {
        let probe_at = cx.local.now + cx.local.settings.retry;
        self.locks.enter(piece.owner, probe_at);
        for target in targets {
            let lock = (target, Lock::Exclusive);
            self.locks.grant_compactly(piece.owner.id, lock, NO_CALL, cx.local);
        }
        let least = if let Step::Commit(least, _) = piece.step { least } else { piece.now };
        self.floor = least.max(Timestamp(self.floor.0.saturating_add(1)));
        assert!(self.floor > cx.range.head.closed, "No piece gets a time that is closed.");
        let (at, commit, settled) = (self.floor, piece.commit, piece.settled.clone());
        let (owner, writes) = (self.locks.enter(piece.owner, probe_at), piece.writes.clone());
        let promise = owner.promise.get_or_insert(Promise { commit, at, anchor: None });
        let command = match &piece.step {
            Step::Prepare(anchor) | Step::Stage(anchor) | Step::Vote(anchor, _) => {
                promise.anchor = Some(anchor.clone());
                if !matches!(piece.step, Step::Vote(..)) {
                    // If the command finds an outcome instead, the coordinator has the same one.
                    parked.memo = Some(Answer::Prepared(at));
                }
                let anchor = anchor.clone();
                let owner = piece.owner;
                let locks = self.locks.of(owner.id);
                let preparation = Preparation { commit, settled, owner, anchor, at, locks, writes };
                match &piece.step {
                    Step::Stage(_) => RangeCommand::Stage(preparation),
                    Step::Vote(_, vote) => RangeCommand::Vote(preparation, vote.clone()),
                    _ => RangeCommand::Prepare(preparation),
                }
            }
            Step::Commit(_, participants) => {
                // The command finds an outcome, records one, or is settled.
                parked.memo = Some(Answer::Outcome(None));
                let (owner, participants) = (piece.owner.id, participants.clone());
                RangeCommand::Commit { commit, settled, owner, at, participants, writes }
            }
            Step::Validate => return Progress::Drop,
        };
        parked.after = self.propose(command);
        self.locks.enter(piece.owner, probe_at).last_command = parked.after;
        Progress::Wait
    }
}

/// Returns why the writes of a piece must not commit, and the time of the commit that is to blame.
/// It fails with the blocks that it lacks for that, and the next attempt goes on there.
fn refusal(
    piece: &Piece,
    range: &Range,
    parked: &mut Parked,
    cx: &Context<'_, impl Parent>,
) -> Result<Option<(Refusal, Timestamp)>, Vec<Fetch>> {
    let is_touched = |span: &Span| piece.writes.touches(span);
    if let Some(at) = range.fence(piece.known, Timestamp(u64::MAX), is_touched) {
        return Ok(Some((Refusal::Fenced(at), at)));
    }
    if !may_find_values(piece, range, cx) {
        return Ok(None);
    }
    let mut reader = Reader::new(cx.engine.cache(), &parked.needs.pins);
    let mut first_miss = None;
    let changes = list_changes(piece, parked.unpacked.as_deref());
    let unchecked = changes.iter().enumerate().skip(parked.checked);
    for (place, insert) in unchecked.filter(|(_, change)| change.is_insert) {
        match range.written_at(&insert.key, &mut reader) {
            Ok(Some(at)) if first_miss.is_none() => {
                return Ok(Some((Refusal::Exists(insert.key.clone()), at)));
            }
            Ok(Some(_)) => break,
            Ok(None) => {}
            Err(_) => _ = first_miss.get_or_insert(place),
        }
        if reader.misses() >= cx.local.settings.batches.misses {
            break;
        }
    }
    let Some(first_miss) = first_miss else { return Ok(None) };
    let fetches = reader.into_fetches();
    if first_miss > parked.checked && parked.needs.pins.len() >= cx.local.settings.batches.pins {
        parked.needs.pins.clear();
    }
    parked.checked = first_miss;
    if let Cow::Owned(list) = changes {
        parked.unpacked = Some(list);
    }
    Err(fetches)
}

/// Returns the changes of a piece. It unpacks them only if no earlier attempt has kept them.
fn list_changes<'a>(piece: &'a Piece, unpacked: Option<&'a [Change]>) -> Cow<'a, [Change]> {
    unpacked.map_or_else(|| piece.writes.changes.list(), Cow::Borrowed)
}

/// Returns false if no insert of a piece can find a value. A block needs only one search for that,
/// if the range has nothing among its keys.
fn may_find_values(piece: &Piece, range: &Range, cx: &Context<'_, impl Parent>) -> bool {
    let Changes::Packed(block) = &piece.writes.changes else { return true };
    let Summary { first, last, has_inserts, .. } = block.summary();
    let last = if cx.is_mutant(Mutant::ChecksFirstInsert) { first } else { last };
    let no_pins = Pins::new();
    let mut reader = Reader::new(cx.engine.cache(), &no_pins);
    *has_inserts && range.has_versions([first, last], &mut reader) != Ok(false)
}

/// Returns whether a piece inserts a key that some writes set or remove.
fn inserts_any(piece: &Piece, writes: &Writes) -> bool {
    let own = &piece.writes.changes;
    if !own.has_inserts() || !writes.changes.hull().is_some_and(|hull| own.touches(&hull)) {
        return false;
    }
    shares_key(own.list().iter().filter(|it| it.is_insert), &writes.changes.list())
}

fn shares_key<'a>(some: impl IntoIterator<Item = &'a Change>, others: &[Change]) -> bool {
    some.into_iter().any(|change| others.binary_search_by(|it| it.key.cmp(&change.key)).is_ok())
}
