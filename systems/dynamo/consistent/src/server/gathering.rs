//! Short writes of different clients that arrive together share one entry of the log.
//!
//! They are concurrent, so any order of them is linearizable. A server gathers them until its
//! flush, so none waits for that. A shared batch has the number of its first call.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use dynamo_types::commands;

use crate::batch::{Action, Batch, Outcome};

/// The size of the largest command that shares a batch. A larger one would gain little.
const MAX_COMMAND_BYTES: usize = 1 << 10;

/// The most calls of a batch. It then has at most 128 KiB, like a pipeline.
const MAX_CALLS: usize = 128;

/// The calls that share a batch, or may still do so.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Gathering {
    open: Option<Group>,
    /// The groups in flight that have several calls, by their first ones.
    proposed: BTreeMap<u64, Group>,
}

/// Invariant: the batch has one action for each call, and the calls ascend.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Group {
    calls: Vec<u64>,
    batch: Batch,
}

/// What becomes of a call when its batch has run.
pub(super) enum Share {
    Outcome(Outcome),
    /// The batch has ended before its command, which must be proposed again.
    NotRun(Batch),
}

/// Returns whether a batch may be joined with others. A blocking command may not: it waits for the
/// writes after its outcome, and would miss those of its own batch.
pub(super) fn may_share(batch: &Batch) -> bool {
    let [action @ Action::Command(words)] = &batch.actions[..] else { return false };
    let command = words.first().and_then(|name| commands::find(name));
    !batch.is_transaction
        && batch.watches.is_empty()
        && action.bytes() <= MAX_COMMAND_BYTES
        && command.is_some_and(|it| it.timeout.is_none())
}

impl Gathering {
    #[cfg(feature = "lab")]
    pub fn open_calls(&self) -> usize {
        self.open.as_ref().map_or(0, |group| group.calls.len())
    }

    /// Returns whether a batch must wait until the open group is closed.
    pub fn is_closed_to(&self, batch: &Batch) -> bool {
        self.open.as_ref().is_some_and(|group| {
            group.calls.len() == MAX_CALLS
                || group.batch.database != batch.database
                || group.batch.lacks_room != batch.lacks_room
        })
    }

    /// Adds a batch for which [`may_share`] is true, and to which it is not closed.
    pub fn add(&mut self, call: u64, mut batch: Batch) {
        assert!(!self.is_closed_to(&batch), "A group has one database.");
        match &mut self.open {
            Some(group) => {
                group.calls.push(call);
                group.batch.actions.append(&mut batch.actions);
            }
            None => self.open = Some(Group { calls: Vec::from([call]), batch }),
        }
    }

    /// Closes the open group. Returns its first call and its batch.
    pub fn close(&mut self) -> Option<(u64, Batch)> {
        let group = self.open.take()?;
        let first = group.calls[0];
        if group.calls.len() == 1 {
            return Some((first, group.batch));
        }
        let batch = group.batch.clone();
        self.proposed.insert(first, group);
        Some((first, batch))
    }

    /// Ends the batch of a call. Returns the share of each call in its outcome.
    pub fn spread(&mut self, first: u64, outcome: Outcome) -> Vec<(u64, Share)> {
        let Some(Group { calls, mut batch }) = self.proposed.remove(&first) else {
            return Vec::from([(first, Share::Outcome(outcome))]);
        };
        let Outcome::Done { replies, writes } = outcome else {
            return calls.into_iter().map(|call| (call, Share::Outcome(outcome.clone()))).collect();
        };
        let actions = core::mem::take(&mut batch.actions);
        let mut replies = replies.into_iter();
        let share = |action| match replies.next() {
            Some(reply) => Share::Outcome(Outcome::Done { replies: Vec::from([reply]), writes }),
            None => Share::NotRun(Batch { actions: Vec::from([action]), ..batch.clone() }),
        };
        calls.into_iter().zip(actions.into_iter().map(share)).collect()
    }

    /// Ends the batch of a call without an outcome. Returns all its calls.
    pub fn abandon(&mut self, first: u64) -> Vec<u64> {
        self.proposed.remove(&first).map_or_else(|| Vec::from([first]), |group| group.calls)
    }

    /// Abandons the batches of the calls below a number. Returns the later calls among theirs.
    pub fn forget(&mut self, before: u64) -> Vec<u64> {
        let abandoned = self.proposed.extract_if(..before, |_, _| true);
        abandoned.flat_map(|(_, group)| group.calls).filter(|call| *call >= before).collect()
    }
}
