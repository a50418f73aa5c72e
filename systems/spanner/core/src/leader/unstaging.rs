//! Applies the staged writes of large commits.
//!
//! The leader reads one slice at a time, and logs it. Its node decides when, so that only a few
//! slices of all its ranges are in memory. A later leader goes on where the log ends.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::sync::Arc;

use spanner_keys::Timestamp;

use super::{Context, Leader, Phase};
use crate::interface::Parent;
use crate::local::Local;
use crate::names::CommitId;
use crate::range::{Changes, RangeCommand, Slice, Writes};
use crate::settings::Ticks;
use crate::work::{FileRead, StagedRead};

/// The commits whose staged writes a leader must apply.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Unstaging {
    pub due: BTreeMap<CommitId, Timestamp>,
    step: Step,
    /// The tick before which a failed read is not repeated.
    pause_until: Ticks,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
enum Step {
    #[default]
    Idle,
    /// The read with this number runs. That of an earlier term may lack pieces.
    Reading(u64),
    Proposed,
}

impl Leader {
    /// Returns the commit whose next slice it could read now, with its timestamp.
    pub fn next_to_unstage(&self, now: Ticks) -> Option<(Timestamp, CommitId)> {
        let Unstaging { due, step, pause_until } = &self.unstaging;
        if *step != Step::Idle || self.phase != Phase::Serving || now < *pause_until {
            return None;
        }
        due.iter().map(|(commit, at)| (*at, *commit)).min()
    }

    /// Returns whether a slice is being read or logged.
    pub fn is_unstaging(&self) -> bool {
        self.unstaging.step != Step::Idle
    }

    /// Begins the next slice. No other read of this node has had the number.
    pub fn unstage(&mut self, number: u64, cx: &mut Context<'_, impl Parent>) {
        let Some((at, commit)) = self.next_to_unstage(cx.local.now) else { return };
        let Some(staged) = cx.range.staged.get(&commit) else {
            // A split has taken the transaction away.
            return self.end_unstaging(commit, at, cx);
        };
        let limit = cx.local.settings.groups.part_bytes;
        if let Some(slice) = staged.read_from_memory(limit) {
            return self.propose_slice((commit, at), slice, cx.local);
        }
        self.unstaging.step = Step::Reading(number);
        cx.engine.read(FileRead::Staged(Box::new(StagedRead {
            number,
            range: self.id,
            generation: cx.range.head.generation,
            commit,
            staged: staged.clone(),
            limit,
        })));
    }

    /// Takes the result of a read, which is `None` after a failure.
    pub fn take_slice(
        &mut self,
        read: &StagedRead,
        slice: Option<Slice>,
        cx: &Context<'_, impl Parent>,
    ) {
        if self.unstaging.step != Step::Reading(read.number) {
            return;
        }
        self.unstaging.step = Step::Idle;
        let Some(slice) = slice else {
            self.unstaging.pause_until = cx.local.now + cx.local.settings.retry;
            return;
        };
        // After a split, the slice may have keys of the other half.
        if self.phase == Phase::Serving && cx.range.head.generation == read.generation {
            self.propose_slice((read.commit, self.unstaging.due[&read.commit]), slice, cx.local);
        }
    }

    /// Continues after a slice was applied.
    pub(super) fn note_unstaged(
        &mut self,
        commit: CommitId,
        at: Timestamp,
        cx: &Context<'_, impl Parent>,
    ) {
        self.unstaging.step = Step::Idle;
        if !cx.range.staged.contains_key(&commit) {
            self.end_unstaging(commit, at, cx);
        }
    }

    fn propose_slice(&mut self, (commit, at): (CommitId, Timestamp), slice: Slice, local: &Local) {
        self.unstaging.step = Step::Proposed;
        let Slice { changes, rest } = slice;
        let changes = Changes::new(changes, local.settings.batches.packed_changes);
        let writes = Arc::new(Writes { changes, ..Writes::default() });
        self.propose(RangeCommand::Unstage { commit, at, writes, rest });
    }

    /// Goes on with the pieces in memory, whose last one releases the locks.
    fn end_unstaging(&mut self, commit: CommitId, at: Timestamp, cx: &Context<'_, impl Parent>) {
        self.unstaging.due.remove(&commit);
        self.resolving.remove(&commit);
        self.is_stirred = true;
        if cx.range.prepared.contains_key(&commit) {
            self.propose_resolution(commit, Some(at), cx);
        }
    }
}
