//! The execution of a range's log.

use alloc::collections::VecDeque;
use alloc::sync::Arc;
use alloc::vec::Vec;

use bytes::Bytes;
use groups::Machine;
use spanner_keys::{Span, Timestamp};

use super::{Mark, Preparation, Prepared, Range, RangeCommand, RangePart, Writes};
use crate::mutant::Mutant;
use crate::names::{CommitId, RangeId, TransactionId};
use crate::spans::Keys;

impl Machine for Range {
    type Command = RangeCommand;
    type Part = RangePart;
    /// The transaction whose last piece a `Resolve` has ended.
    type Output = Option<TransactionId>;
    type Context = Option<Mutant>;

    fn apply(
        &mut self,
        command: &RangeCommand,
        mutant: &Option<Mutant>,
    ) -> (Self::Output, Option<(RangeId, Range)>) {
        self.head.inherited.clear();
        match command {
            RangeCommand::Lease { until, closed } => {
                self.head.lease = self.head.lease.max(*until);
                self.close(*closed);
            }
            RangeCommand::Abdicate(at, locks) => {
                self.close(*at);
                (self.head.lease, self.head.inherited) = (*at, locks.clone());
            }
            RangeCommand::Prepare(piece) => _ = self.prepare(piece, piece.writes.clone(), *mutant),
            RangeCommand::Stage(piece) => {
                let Writes { changes, clears, fences } = &*piece.writes;
                let marks =
                    Writes { clears: clears.clone(), fences: fences.clone(), ..Writes::default() };
                if self.prepare(piece, Arc::new(marks), *mutant) {
                    self.stage(piece.commit, changes);
                }
            }
            RangeCommand::Vote(piece, vote) => self.vote(piece, vote, *mutant),
            RangeCommand::BeginPoll(commit) => self.begin_poll(*commit),
            RangeCommand::Unstage { commit, at, writes, rest } => {
                self.unstage((*commit, *at), writes, rest.as_ref());
            }
            RangeCommand::Commit { commit, settled, at, participants, writes, .. } => {
                self.head.outcomes.settle(commit.gateway, settled);
                self.close(*at);
                if self.outcome(*commit, *mutant).is_none() && !self.is_polling(*commit) {
                    self.votes.remove(commit);
                    self.commit(*commit, *at, participants, writes);
                }
            }
            RangeCommand::Abort(commit) if self.is_polling(*commit) => {}
            RangeCommand::Abort(commit) => {
                self.votes.remove(commit);
                self.head.outcomes.record(*commit, None);
            }
            RangeCommand::Resolve { commit, at, .. } => return (self.resolve(*commit, *at), None),
            RangeCommand::Forget(commits) => {
                commits.iter().for_each(|commit| _ = self.head.outcomes.decisions.remove(commit));
            }
            RangeCommand::Collect(horizon, _) => self.raise_horizon(*horizon),
            RangeCommand::Split { key, range, is_pinned, closed, locks } => {
                let mut right = self.split_off(key, *range, *closed);
                (right.head.is_pinned, right.head.inherited) = (*is_pinned, locks.clone());
                return (None, Some((*range, right)));
            }
            RangeCommand::Pin => self.head.is_pinned = true,
            RangeCommand::Freeze(closed) => {
                self.close(*closed);
                self.head.is_frozen = true;
            }
            RangeCommand::Absorb(parts) => self.absorb(parts),
        }
        (None, None)
    }

    fn part(&self, from: &Bytes, limit: usize) -> (RangePart, Option<Bytes>) {
        self.own_part(from, limit)
    }

    fn part_for_peer(&self, from: &Bytes, limit: usize) -> Option<(RangePart, Option<Bytes>)> {
        self.portable_part(from, limit)
    }

    fn add_part(&mut self, part: &RangePart) {
        self.take_part(part);
    }

    fn weight(command: &RangeCommand) -> usize {
        command.weight()
    }

    fn is_loaded_by(&self, command: &RangeCommand) -> bool {
        matches!(command, RangeCommand::Unstage { commit, .. } if self.has_staged_files(*commit))
    }

    fn size(&self) -> u64 {
        self.bytes()
    }

    /// Compares all but the versions and the staged writes, which may be in files.
    fn agrees_with(&self, other: &Range) -> bool {
        let [own, others] =
            [self, other].map(|it| it.staged.iter().map(|(id, it)| (id, &it.start)));
        self.prepared == other.prepared
            && self.votes == other.votes
            && own.eq(others)
            && self.common_head() == other.common_head()
    }
}

impl Range {
    /// Returns the outcome that a piece of a commit gets instead of being executed.
    pub(crate) fn outcome(
        &self,
        commit: CommitId,
        mutant: Option<Mutant>,
    ) -> Option<Option<Timestamp>> {
        match mutant {
            Some(Mutant::LateCommit) => self.head.outcomes.recorded(commit),
            _ => self.head.outcomes.get(commit),
        }
    }

    /// Returns whether no piece of a commit at this time is left, and none can follow. A replica
    /// that has not seen the pieces yet has a safe time before them.
    pub(crate) fn has_applied(&self, commit: CommitId, at: Timestamp) -> bool {
        !self.prepared.contains_key(&commit) && at <= self.head.closed
    }

    /// Adds a prepared transaction, or further pieces of one. A piece may arrive twice.
    pub(super) fn add_prepared(&mut self, commit: CommitId, mut more: Prepared) {
        let pieces = core::mem::take(&mut more.pieces);
        let locks = core::mem::take(&mut more.locks);
        let prepared = self.prepared.entry(commit).or_insert(more);
        if !locks.is_empty() {
            prepared.locks = locks;
        }
        for piece in pieces {
            if !piece.is_empty() && !prepared.pieces.contains(&piece) {
                self.prepared_bytes += piece.weight() as u64;
                prepared.pieces.push_back(piece);
            }
        }
    }

    pub(super) fn close(&mut self, at: Timestamp) {
        self.head.closed = self.head.closed.max(at);
    }

    /// Adds a piece with the writes that stay in memory. Returns false if its commit has ended.
    pub(super) fn prepare(
        &mut self,
        piece: &Preparation,
        writes: Arc<Writes>,
        mutant: Option<Mutant>,
    ) -> bool {
        let Preparation { commit, owner, at, .. } = *piece;
        self.head.outcomes.settle(commit.gateway, &piece.settled);
        self.close(at);
        if self.outcome(commit, mutant).is_some() {
            return false;
        }
        let anchor = piece.anchor.clone();
        let locks = piece.locks.clone();
        let pieces = VecDeque::from([writes]);
        self.add_prepared(commit, Prepared { owner, anchor, at, locks, pieces });
        true
    }

    fn commit(&mut self, commit: CommitId, at: Timestamp, participants: &[Span], writes: &Writes) {
        self.head.outcomes.record(commit, Some(at));
        if !participants.is_empty() {
            self.head.outcomes.decisions.insert(commit, (at, participants.to_vec()));
        }
        self.write(writes, at);
    }

    /// Applies one piece, so that no step takes long. Reads wait until the last one is applied.
    fn resolve(&mut self, commit: CommitId, at: Option<Timestamp>) -> Option<TransactionId> {
        self.close(at.unwrap_or_default());
        let mut prepared = self.prepared.remove(&commit)?;
        self.head.outcomes.record(commit, at);
        self.end_vote(commit, at);
        let count = if at.is_some() { prepared.pieces.len().min(1) } else { prepared.pieces.len() };
        for piece in prepared.pieces.drain(..count) {
            self.prepared_bytes -= piece.weight() as u64;
            at.inspect(|at| self.write(&piece, *at));
        }
        if at.is_none() {
            self.drop_staged(commit);
        }
        if prepared.pieces.is_empty() && !self.staged.contains_key(&commit) {
            return Some(prepared.owner.id);
        }
        self.prepared.insert(commit, prepared);
        None
    }

    pub(crate) fn write(&mut self, writes: &Writes, at: Timestamp) {
        assert!(writes.changes.lies_within(&self.head.span), "A range writes only its keys.");
        assert!(!self.head.is_frozen, "A write after the freeze would miss the merge.");
        writes.changes.write(self.versions.memtable_mut(), at);
        let head = &mut self.head;
        writes.clears.iter().for_each(|span| mark(&mut head.clears, span, at));
        writes.fences.iter().for_each(|span| mark(&mut head.fences, span, at));
        head.changed = head.changed.max(at);
        if at <= head.horizon {
            // The transaction was in doubt for long, and the collection has passed its keys.
            self.restart_collection();
        }
    }

    /// Makes sure that a whole collection follows.
    pub(super) fn restart_collection(&mut self) {
        self.head.changed = self.head.changed.max(Timestamp(self.head.horizon.0.saturating_add(1)));
        self.head.sweep = None;
    }

    fn raise_horizon(&mut self, horizon: Timestamp) {
        self.close(horizon);
        self.begin_sweep();
        let head = &mut self.head;
        head.horizon = head.horizon.max(horizon);
        let old = Vec::from_iter(head.fences.iter().filter(|it| it.at <= head.horizon).cloned());
        head.fences.retain(|it| !old.iter().any(|by| by.at > it.at && by.span.covers(&it.span)));
    }
}

/// Adds a mark. It joins those of the same commit that it touches: a large commit has a part of
/// its span in each piece, and every read passes all marks.
fn mark(marks: &mut Vec<Mark>, span: &Span, at: Timestamp) {
    let reaches = |one: &Span, other: &Span| one.end.as_ref().is_none_or(|end| other.start <= end);
    let touches = |it: &mut Mark| it.at == at && reaches(&it.span, span) && reaches(span, &it.span);
    let mut joined = span.clone();
    marks.extract_if(.., touches).for_each(|it| joined.widen(&it.span));
    marks.push(Mark { span: joined, at });
}
