//! Short writes of different clients that arrive together share one entry of the log.
//!
//! They are concurrent, so any order of them is linearizable. A server gathers them until its
//! flush, so none waits for that. The joint batch has the number of its first call.

use alloc::collections::BTreeMap;
use alloc::string::ToString;
use alloc::vec::Vec;

use dynamo_types::commands::{self, is};

use crate::batch::{Action, Batch, Outcome, Words};
use crate::keyspace::DATABASE_COUNT;

/// The size of the largest batch that is joined with others. A larger one would gain little.
const MAX_BATCH_BYTES: usize = 1 << 10;

/// The most calls of an entry. It then has about 128 KiB at most, like a pipeline.
const MAX_CALLS: usize = 128;

/// Calls with their batches, in the order of their numbers.
type Group = Vec<(u64, Batch)>;

/// The calls that share an entry, or may still do so.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Gathering {
    open: Group,
    /// The groups in flight that have several calls, by their first ones.
    proposed: BTreeMap<u64, Group>,
}

/// What becomes of a call when its entry has run.
pub(super) enum Share {
    Outcome(Outcome),
    /// The entry has ended before its batch, which must be proposed again.
    NotRun(Batch),
}

/// Returns whether a batch may be joined with others. A blocking command may not: it waits for the
/// writes after its outcome, and would miss those of its own batch.
pub(super) fn may_share(batch: &Batch) -> bool {
    let never_blocks = |action: &Action| {
        let Action::Command(words) = action else { return false };
        words.first().and_then(|name| commands::find(name)).is_none_or(|it| it.timeout.is_none())
    };
    !batch.is_transaction
        && batch.watches.is_empty()
        && usize::from(batch.database) < DATABASE_COUNT
        && batch.bytes() <= MAX_BATCH_BYTES
        && batch.actions.iter().all(never_blocks)
}

impl Gathering {
    #[cfg(feature = "lab")]
    pub fn open_calls(&self) -> usize {
        self.open.len()
    }

    /// Returns whether a batch must wait until the open group is closed.
    pub fn is_closed_to(&self, batch: &Batch) -> bool {
        self.open.len() == MAX_CALLS
            || self.open.first().is_some_and(|(_, first)| first.lacks_room != batch.lacks_room)
    }

    /// Adds a batch for which [`may_share`] is true.
    pub fn add(&mut self, call: u64, batch: Batch) {
        assert!(!self.is_closed_to(&batch), "The open group has room.");
        self.open.push((call, batch));
    }

    /// Closes the open group. Returns its first call and its joint batch.
    pub fn close(&mut self) -> Option<(u64, Batch)> {
        if self.open.len() <= 1 {
            return self.open.pop();
        }
        let group = core::mem::take(&mut self.open);
        let (first, mut joint) = group[0].clone();
        for ((_, earlier), (_, batch)) in group.iter().zip(&group[1..]) {
            if needs_select(earlier, batch) {
                let words = ["select".into(), batch.database.to_string().into()];
                joint.actions.push(Action::Command(words.into()));
            }
            joint.actions.extend_from_slice(&batch.actions);
        }
        self.proposed.insert(first, group);
        Some((first, joint))
    }

    /// Ends the batch of a call. Returns the share of each call in its outcome.
    pub fn spread(&mut self, first: u64, outcome: Outcome) -> Vec<(u64, Share)> {
        let Some(group) = self.proposed.remove(&first) else {
            return Vec::from([(first, Share::Outcome(outcome))]);
        };
        let Outcome::Done { replies, writes } = outcome else {
            let share = |(call, _)| (call, Share::Outcome(outcome.clone()));
            return group.into_iter().map(share).collect();
        };
        let mut replies = replies.into_iter();
        let mut shares = Vec::with_capacity(group.len());
        let mut calls = group.into_iter().peekable();
        while let Some((call, batch)) = calls.next() {
            let own = Vec::from_iter(replies.by_ref().take(batch.actions.len()));
            if calls.peek().is_some_and(|(_, next)| needs_select(&batch, next)) {
                replies.next();
            }
            if own.is_empty() {
                shares.push((call, Share::NotRun(batch)));
            } else {
                shares.push((call, Share::Outcome(Outcome::Done { replies: own, writes })));
            }
        }
        shares
    }

    /// Ends the batch of a call without an outcome. Returns all its calls.
    pub fn abandon(&mut self, first: u64) -> Vec<u64> {
        let Some(group) = self.proposed.remove(&first) else { return Vec::from([first]) };
        group.into_iter().map(|(call, _)| call).collect()
    }

    /// Abandons the batches of the calls below a number. Returns the later calls among theirs.
    pub fn forget(&mut self, before: u64) -> Vec<u64> {
        let abandoned = self.proposed.extract_if(..before, |_, _| true);
        let calls = abandoned.flat_map(|(_, group)| group).map(|(call, _)| call);
        calls.filter(|call| *call >= before).collect()
    }
}

/// Returns whether a batch that follows another must select its database first.
fn needs_select(earlier: &Batch, batch: &Batch) -> bool {
    let selects = |words: &Words| words.first().is_some_and(|name| is(name, "select"));
    earlier.database != batch.database || earlier.commands().any(selects)
}
