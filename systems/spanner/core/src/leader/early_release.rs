//! A participant ends the locks of a small commit as soon as it learns that it has committed.
//!
//! That outcome is in the coordinator's log, or follows from the votes, and stays known until the
//! participant has applied it. So the participant's own entry is in no hurry. It travels with the
//! range's next command, or leaves at the next tick, and a busy range spends no round of its log on
//! it. After a commit in one round, the coordinator does the same with its own piece.
//!
//! Until the entry is applied, a request for the written keys runs on a copy of the state that has
//! applied it. Every later command follows it in the log. If the leader is lost before that, the
//! next one finds the transaction prepared, and locks its keys again.

use alloc::borrow::Cow;

use spanner_keys::Timestamp;

use super::{Context, Leader};
use crate::interface::Parent;
use crate::names::CommitId;
use crate::range::{Range, RangeCommand, Writes};

/// The weight of a small piece: some fifty short rows. Each read of them writes them to its copy.
const SMALL_BYTES: usize = 4 << 10;

impl Leader {
    /// Ends the locks of a prepared transaction that has committed, and defers its entry. It does
    /// nothing unless that one entry ends the transaction here.
    pub(super) fn release_early(
        &mut self,
        commit: CommitId,
        at: Timestamp,
        cx: &Context<'_, impl Parent>,
    ) {
        let Some(prepared) = cx.range.prepared.get(&commit) else { return };
        let Some(owner) = self.locks.owners.get(&prepared.owner.id) else { return };
        let has_spans = |it: &Writes| !it.clears.is_empty() || !it.fences.is_empty();
        let weight = prepared.pieces.iter().map(|piece| piece.weight()).sum();
        let is_small = prepared.pieces.len() <= 1
            && weight <= SMALL_BYTES
            && !prepared.pieces.iter().any(|piece| has_spans(piece))
            && !cx.range.staged.contains_key(&commit);
        // A repeated request may be about to add another piece.
        let is_growing = self.applied < owner.last_command;
        if !is_small || is_growing || !self.resolving.insert(commit) {
            return;
        }
        self.floor = self.floor.max(at);
        self.released.insert(commit, at);
        self.locks.release(prepared.owner.id);
        self.is_stirred = true;
        self.defer(RangeCommand::Resolve { commit, at: Some(at), weight });
    }

    /// Returns the versions after those released commits whose writes a request uses.
    pub(crate) fn with_released<'a>(
        &self,
        range: &'a Range,
        is_used: impl Fn(&Writes) -> bool,
    ) -> Cow<'a, Range> {
        let mut state = Cow::Borrowed(range);
        for (&commit, &at) in &self.released {
            let pieces = range.prepared.get(&commit).into_iter().flat_map(|it| &it.pieces);
            for piece in pieces.filter(|piece| is_used(piece)) {
                if let Cow::Borrowed(_) = state {
                    state = Cow::Owned(range.copy_for_reads());
                }
                state.to_mut().write(piece, at);
            }
        }
        state
    }

    /// Returns the time of the latest released commit.
    pub(super) fn last_released(&self) -> Timestamp {
        self.released.values().copied().max().unwrap_or_default()
    }
}
