//! Reads at the leader, and the lease that permits them.
//!
//! A lease is an entry of the log, and only a range that is read renews it. It bounds timestamps
//! and not time: every later leader writes after its end. So a read within it is correct even at a
//! leader that was deposed long ago, and the leader needs no clock.

use alloc::vec::Vec;

use spanner_keys::{Lock, Span, Timestamp};

use super::{Context, Leader, Parked, Progress, refuse};
use crate::message::{Answer, Claim, Reads};
use crate::mutant::Mutant;
use crate::range::{Budget, RangeCommand, Seen, Target};
use crate::spans::{Keys, widen};

impl Leader {
    /// Serves as many of the reads as fit into one answer.
    pub(super) fn read(
        &mut self,
        reads: &Reads,
        parked: &mut Parked,
        cx: &mut Context<'_>,
    ) -> Progress {
        if !self.has_lease(reads.at, reads.now, cx) {
            return Progress::Wait;
        }
        let at = if reads.locker.is_some() { Timestamp(u64::MAX) } else { reads.at };
        // Even if a lock is lost, its keys then change only after this time.
        self.floor = self.floor.max(reads.at);
        let mut pages = Vec::new();
        // A key without versions may have been removed at any time up to the horizon.
        let mut latest = if reads.locker.is_some() { cx.range.head.horizon } else { Timestamp(0) };
        let mut budget = Budget::new(&cx.local.settings);
        for read in &reads.reads {
            let seen = cx.range.read(read, at, cx.local.scanner, &mut budget);
            let Some(Seen { page, passed, newest }) = seen else { return Progress::Drop };
            let lock = reads.locker.map(|(owner, mode)| {
                (
                    owner,
                    mode,
                    self.locks.escalate(owner.id, passed.clone(), mode, &cx.local.settings),
                )
            });
            let may_read = match &lock {
                Some((owner, mode, target)) => self.make_way((*owner, *mode), target, parked, cx),
                None => self.is_final(&passed, at, parked, cx),
            };
            if !may_read {
                return Progress::Wait;
            }
            if let Some(refusal) = cx.range.refusal(&passed, reads.known, at) {
                return refuse(refusal);
            }
            if let Some((owner, mode, target)) = lock {
                let entry = self.locks.enter(owner, cx.local.now + cx.local.settings.retry);
                widen(&mut entry.read_span, &passed.to_span());
                self.locks.grant(owner.id, target, mode);
            }
            pages.push(page);
            latest = latest.max(newest);
            if budget.is_spent() {
                break;
            }
        }
        Progress::Answer(Answer::Read(pages, latest, self.claim(reads, &cx.range.head.span)))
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
    pub(super) fn has_lease(&mut self, at: Timestamp, now: Timestamp, cx: &Context<'_>) -> bool {
        self.needed_at = self.needed_at.max(now).max(at);
        let head = &cx.range.head;
        let has_lease = at <= head.lease.max(head.closed) && head.inherited.is_empty();
        if !has_lease {
            self.renew_lease(cx);
        }
        has_lease
    }

    /// Extends the lease if a gateway has needed it within its second half.
    pub(super) fn renew_lease(&mut self, cx: &Context<'_>) {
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

    /// Returns whether no transaction can still write these keys at this time or before. Unlike the
    /// paper's safe time, this ignores prepared transactions on other keys (§4.2.4).
    fn is_final(
        &self,
        target: &Target,
        at: Timestamp,
        parked: &mut Parked,
        cx: &Context<'_>,
    ) -> bool {
        let may_write =
            |id: &_| self.locks.owners[id].promise.as_ref().is_some_and(|it| it.at <= at);
        let writer = self.locks.conflicts(target, Lock::Shared).find(may_write);
        let writer = writer.filter(|_| !cx.is_mutant(Mutant::IgnoresPrepared));
        parked.blocker = writer.map(|id| (id, target.start().clone()));
        writer.is_none()
    }
}
