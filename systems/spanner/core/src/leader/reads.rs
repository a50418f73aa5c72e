//! Reads at the leader, and the lease that permits them.
//!
//! A lease is an entry of the log, and only a range that is read renews it. It bounds timestamps
//! and not time: every later leader writes after its end. So a read within it is correct even at a
//! leader that was deposed long ago, and the leader needs no clock.

use alloc::vec::Vec;

use lsm::tree::{Fetch, Missing, Pins, Reader};
use spanner_keys::{Lock, Page, Read, Span, Timestamp};

use super::waits::{Availability, Blockage};
use super::{Context, Leader, Parked, Phase, Progress, refuse};
use crate::interface::Parent;
use crate::message::{Answer, Attempt, Claim, Confirmation, Reads};
use crate::mutant::Mutant;
use crate::names::TransactionId;
use crate::range::{Budget, Change, Changes, Range, RangeCommand, Seen, Target, Writes};
use crate::spans::{Keys, widen};
use crate::work;

impl Leader {
    /// Serves as many of the reads as fit into one answer.
    pub(super) fn read(
        &mut self,
        reads: &Reads,
        attempt: Option<Attempt>,
        parked: &mut Parked,
        cx: &mut Context<'_, impl Parent>,
    ) -> Progress {
        if !self.may_serve(reads, cx) {
            return Progress::Wait;
        }
        let range = self.with_released(cx.range, |it| any_uses(&reads.reads, it));
        let at = if reads.locker.is_some() { Timestamp(u64::MAX) } else { reads.at };
        // Even if a lock is lost, its keys then change only after this time.
        self.floor = self.floor.max(reads.at);
        let mut pages = Vec::new();
        let mut latest = self.revealed_by_locks(reads, cx);
        let mut budget = Budget::new(&cx.local.settings);
        for (place, read) in reads.reads.iter().enumerate() {
            let pins = &parked.needs.pins;
            let seen = match read_first(&range, &reads.reads[place..], at, &mut budget, pins, cx) {
                Ok(seen) => seen,
                Err(_) if place > 0 && pins.len() >= cx.local.settings.batches.pins => break,
                Err(fetches) => return self.await_read(fetches, parked, cx),
            };
            let Some(Seen { mut page, passed, newest }) = seen else { return Progress::Drop };
            let mut lock = None;
            let is_absent = attempt == Some(Attempt::Present) && page.rows.is_empty();
            if let Some(locker @ (owner, mode)) = reads.locker
                && !is_absent
            {
                let is_gentle = owner.id.is_patient() || attempt.is_some();
                let target = self.lock_target(owner.id, &passed, mode, is_gentle, cx);
                let twin = if is_gentle { twin_of(&reads.reads, place) } else { None };
                let wanted = core::iter::once(&target).chain(&twin);
                match self.await_locks(locker, wanted, attempt, parked, cx) {
                    Availability::Free => {}
                    Availability::Soon => return Progress::Wait,
                    Availability::Taken => {
                        pages.push(Page::skipped(read));
                        continue;
                    }
                }
                let since = lasting_since(reads, attempt).filter(|since| newest > *since);
                if let Err(fetches) = drop_replaced(&range, (read, &mut page), since, parked, cx) {
                    return self.await_read(fetches, parked, cx);
                }
                lock = takes_lock(attempt, &page).then_some((owner, mode, target));
            } else if !self.may_pass(reads, &passed, parked, cx) {
                return Progress::Wait;
            }
            let refusal = cx.range.refusal(&passed, reads.known, at);
            if let Some(refusal) = refusal.or(cx.range.feed_refusal(read)) {
                return refuse(refusal);
            }
            if let Some((owner, mode, target)) = lock {
                let entry = self.locks.enter(owner, cx.local.now + cx.local.settings.retry);
                widen(&mut entry.read_span, &passed.to_span());
                self.locks.grant_compactly(owner.id, (target, mode), parked.call(), cx.local);
            }
            if page.rows.is_empty() && shares_twin(reads, read) {
                latest = latest.max(self.latest_commit(cx));
            }
            pages.push(page);
            latest = latest.max(newest);
            if budget.is_spent() {
                break;
            }
        }
        Progress::Answer(Answer::Read(pages, latest, self.claim(reads, &cx.range.head.span)))
    }

    /// Serves a read of nothing, unless that would have to wait or its locker has no token here.
    pub fn confirm(
        &mut self,
        reads: &Reads,
        cx: &Context<'_, impl Parent>,
    ) -> Option<Confirmation> {
        if self.phase != Phase::Serving || !self.may_serve(reads, cx) {
            return None;
        }
        if !cx.is_mutant(Mutant::ConfirmsTooFar) {
            self.floor = self.floor.max(reads.at);
        }
        let claim = self.claim(reads, &cx.range.head.span)?;
        Some(Confirmation { range: self.id, claim, until: reads.at })
    }

    /// Returns whether the lease covers some reads, and otherwise asks for one.
    fn may_serve(&mut self, reads: &Reads, cx: &Context<'_, impl Parent>) -> bool {
        // A deposed leader may lack a piece of a released commit that is after its lease.
        let released = if reads.locker.is_some() { self.last_released() } else { Timestamp(0) };
        self.has_lease(reads.at.max(released), reads.now, cx)
    }

    fn await_read(
        &self,
        fetches: Vec<Fetch>,
        parked: &mut Parked,
        cx: &mut Context<'_, impl Parent>,
    ) -> Progress {
        self.await_blocks(fetches, &mut parked.needs, cx).map_or(Progress::Wait, refuse)
    }

    /// Returns the time that must pass before a client learns that it has these locks.
    fn revealed_by_locks(&self, reads: &Reads, cx: &Context<'_, impl Parent>) -> Timestamp {
        match reads.locker {
            None => Timestamp(0),
            Some((owner, _)) if owner.id.is_patient() => self.latest_commit(cx),
            // A key without versions may have been removed at any time up to the horizon.
            Some(_) => cx.range.head.horizon,
        }
    }

    /// Returns the time from which a read without locks sees the commits of all earlier holders.
    /// They release their locks before their commit wait, and need not have written those keys.
    fn latest_commit(&self, cx: &Context<'_, impl Parent>) -> Timestamp {
        cx.range.head.closed.max(self.first_floor).max(self.last_released())
    }

    /// Returns the lock for the keys that a read has passed. A gentle one grows over no other lock.
    fn lock_target(
        &self,
        id: TransactionId,
        passed: &Target,
        mode: Lock,
        is_gentle: bool,
        cx: &Context<'_, impl Parent>,
    ) -> Target {
        if matches!(passed, Target::Key(_)) && self.locks.hashes_keys(id, cx.local) {
            return passed.clone();
        }
        let wide = self.locks.escalate(id, passed.clone(), mode, &cx.local.settings);
        if is_gentle && wide != *passed && self.locks.is_contested(id, &wide, mode) {
            // The further locks grow from this span.
            return Target::Span(passed.to_span());
        }
        wide
    }

    /// Returns the token of a transaction, for all that it has read in this range. A confirmation
    /// gets it for the whole range, because an earlier leader may have served the reads.
    fn claim(&self, reads: &Reads, range: &Span) -> Option<Claim> {
        let (contender, _) = reads.locker?;
        let owner = self.locks.owners.get(&contender.id)?;
        let span = if reads.reads.is_empty() { range } else { owner.read_span.as_ref()? };
        Some(Claim { span: span.intersect(range)?, token: owner.token })
    }

    /// Returns whether no other leader writes up to this time, or inherits the same tokens. Those
    /// would vouch there for the locks that only this leader has. Otherwise it asks for a lease,
    /// whose entry also ends the inheritance.
    pub(super) fn has_lease(
        &mut self,
        at: Timestamp,
        now: Timestamp,
        cx: &Context<'_, impl Parent>,
    ) -> bool {
        self.needed_at = self.needed_at.max(now).max(at);
        let head = &cx.range.head;
        let has_lease = at <= head.lease.max(head.closed) && head.inherited.is_empty();
        if !has_lease {
            self.renew_lease(cx);
        }
        has_lease
    }

    /// Extends the lease if a gateway has needed it within its second half.
    pub(super) fn renew_lease(&mut self, cx: &Context<'_, impl Parent>) {
        let length = cx.local.settings.lease.as_micros() as u64;
        let is_ending = self.needed_at.0.saturating_add(length / 2) > cx.range.head.lease.0;
        let is_due = is_ending || !cx.range.head.inherited.is_empty();
        if is_due && self.needed_at > Timestamp(0) && !self.is_renewing {
            (self.is_renewing, self.floor) = (true, self.floor.max(self.needed_at));
            let until = Timestamp(self.needed_at.0.saturating_add(length));
            self.propose(RangeCommand::Lease { until, closed: self.floor });
            self.needed_at = Timestamp(0);
        }
    }

    /// Returns whether a read that takes no lock need not wait.
    fn may_pass(
        &self,
        reads: &Reads,
        passed: &Target,
        parked: &mut Parked,
        cx: &Context<'_, impl Parent>,
    ) -> bool {
        match reads.locker {
            Some(locker) if parked.awaits_older() => self.await_older(locker, passed, parked),
            _ => self.is_final(passed, reads.at, parked, cx),
        }
    }

    /// Returns whether no transaction can still write these keys at this time or before. Unlike the
    /// paper's safe time, this ignores prepared transactions on other keys (§4.2.4).
    fn is_final(
        &self,
        target: &Target,
        at: Timestamp,
        parked: &mut Parked,
        cx: &Context<'_, impl Parent>,
    ) -> bool {
        let may_write =
            |id: &_| self.locks.owners[id].promise.as_ref().is_some_and(|it| it.at <= at);
        let writer = self.locks.conflicts(target, Lock::Shared).find(may_write);
        let writer = writer.filter(|_| !cx.is_mutant(Mutant::IgnoresPrepared));
        parked.blockage = writer.map(|id| Blockage::new(id, target, Lock::Shared));
        writer.is_none()
    }
}

/// Runs the first of some reads. If it lacks blocks, this returns them, with those that the next
/// single keys lack. A scan that has ended its page early lets the next blocks be fetched.
fn read_first(
    range: &Range,
    reads: &[Read],
    at: Timestamp,
    budget: &mut Budget,
    pins: &Pins,
    cx: &mut Context<'_, impl Parent>,
) -> Result<Option<Seen>, Vec<Fetch>> {
    let mut reader = Reader::new(cx.engine.cache(), pins);
    match range.read(&reads[0], (at, cx.local.scanner), budget, &mut reader) {
        Ok(seen) => {
            let ahead = reader.into_fetches();
            work::fetch(cx.engine, ahead, None);
            Ok(seen)
        }
        Err(Missing { .. }) => {
            for read in reads.iter().take(cx.local.settings.batches.misses).skip(1) {
                if let Read::Get(key) = read {
                    _ = range.written_at(key, &mut reader);
                }
            }
            Err(reader.into_fetches())
        }
    }
}

/// Returns the time after which a replaced row counts as missing, if these locking reads have one.
fn lasting_since(reads: &Reads, attempt: Option<Attempt>) -> Option<Timestamp> {
    match attempt? {
        Attempt::Present => Some(reads.now),
        Attempt::Lasting(since) => Some(since),
        Attempt::Take | Attempt::Peek => None,
    }
}

/// Empties the page of a single key if its row has been replaced after a time.
fn drop_replaced(
    range: &Range,
    (read, page): (&Read, &mut Page),
    since: Option<Timestamp>,
    parked: &Parked,
    cx: &mut Context<'_, impl Parent>,
) -> Result<(), Vec<Fetch>> {
    let (Read::Get(key), Some(since)) = (read, since) else { return Ok(()) };
    let mut reader = Reader::new(cx.engine.cache(), &parked.needs.pins);
    match range.is_replaced(key, since, &mut reader) {
        Ok(true) => page.rows.clear(),
        Ok(false) => {}
        Err(Missing { .. }) => return Err(reader.into_fetches()),
    }
    Ok(())
}

/// Returns whether a read with this result takes its lock, which is free.
fn takes_lock(attempt: Option<Attempt>, page: &Page) -> bool {
    match attempt {
        None | Some(Attempt::Take | Attempt::Lasting(_)) => true,
        Some(Attempt::Peek) => false,
        Some(Attempt::Present) => !page.rows.is_empty(),
    }
}

/// Returns whether a read shares the lock of a key that ends with a zero. Its transaction may then
/// read the key without that zero, and take no lock for it.
fn shares_twin(reads: &Reads, read: &Read) -> bool {
    matches!((reads.locker, read), (Some((_, Lock::Shared)), Read::Get(key)) if key.ends_with(&[0]))
}

/// Returns whether a read may pass a key that some writes set or remove.
fn any_uses(reads: &[Read], writes: &Writes) -> bool {
    // A block is unpacked at most once, and only for a read among its keys.
    if let Changes::Packed(block) = &writes.changes
        && let Some(hull) = writes.changes.hull()
        && reads.iter().any(|read| match read {
            Read::Get(key) => hull.contains(key),
            Read::Scan(scan) => hull.overlaps(&scan.span),
        })
    {
        let changes = Changes::Listed(Change::unpack(block));
        return any_uses(reads, &Writes { changes, ..writes.clone() });
    }
    reads.iter().any(|read| match read {
        Read::Get(key) => writes.has_key(key),
        Read::Scan(scan) => writes.touches(&scan.span),
    })
}

/// Returns the key next to a read's own, if one is the other followed by a zero. The two are
/// locked together, or a transaction that waits for one would keep the other from its holder.
fn twin_of(reads: &[Read], place: usize) -> Option<Target> {
    let key = |place: usize| match reads.get(place)? {
        Read::Get(key) => Some(key),
        Read::Scan(_) => None,
    };
    let own = key(place)?;
    let follows = |later: &[u8], earlier: &[u8]| later.strip_suffix(&[0]) == Some(earlier);
    let next = key(place + 1).filter(|next| follows(next, own));
    let previous = place.checked_sub(1).and_then(key).filter(|previous| follows(own, previous));
    next.or(previous).cloned().map(Target::Key)
}
