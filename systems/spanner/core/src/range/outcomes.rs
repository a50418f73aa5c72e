//! The outcomes of commits, and their clean-up.
//!
//! A range remembers an outcome so that a repeated request has the same one. Each request of a
//! gateway also says which of its commits are *settled*: it will never ask about them again. The
//! range then drops their outcomes, and refuses their late requests. No clock takes part.
//!
//! A coordinator also keeps its decision to commit until every participant has applied it. So a
//! participant that asks about a settled commit without a decision may abort (presumed abort).
//! That does not hold while the coordinator has an open vote; see `votes.rs`.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use model::NodeId;
use serde::{Deserialize, Serialize};
use spanner_keys::{Span, Timestamp};

use crate::names::CommitId;

/// The settled commits of a gateway: all before `below`, except a few that take long.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Settled {
    /// The number of a start, and a sequence number in it.
    pub below: (u32, u64),
    /// Sequence numbers in that start, in ascending order.
    pub except: Vec<u64>,
}

/// What a range knows about commits. Every outcome is that of the whole transaction, so ranges may
/// copy and combine them.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Outcomes {
    settled: BTreeMap<NodeId, Settled>,
    /// The outcomes of commits that are not settled.
    pub recent: BTreeMap<CommitId, Option<Timestamp>>,
    /// The decisions that the ranges of these spans may not have applied.
    pub decisions: BTreeMap<CommitId, (Timestamp, Vec<Span>)>,
}

impl Settled {
    fn contains(&self, boot: u32, sequence: u64) -> bool {
        let is_open = boot == self.below.0 && self.except.binary_search(&sequence).is_ok();
        (boot, sequence) < self.below && !is_open
    }

    /// Adds the commits of another set.
    fn add(&mut self, other: &Settled) {
        let mut other = other.clone();
        if self.below < other.below {
            core::mem::swap(self, &mut other);
        }
        self.except.retain(|sequence| !other.contains(self.below.0, *sequence));
    }
}

impl Outcomes {
    /// Returns the recorded outcome of a commit.
    pub fn recorded(&self, commit: CommitId) -> Option<Option<Timestamp>> {
        let decided = || self.decisions.get(&commit).map(|(at, _)| Some(*at));
        self.recent.get(&commit).copied().or_else(decided)
    }

    /// Returns the recorded outcome, or an abort if the commit is settled.
    pub fn get(&self, commit: CommitId) -> Option<Option<Timestamp>> {
        self.recorded(commit).or_else(|| self.is_settled(commit).then_some(None))
    }

    /// Returns whether a commit is settled, and has no recorded outcome. It may have committed.
    pub(super) fn has_forgotten(&self, commit: CommitId) -> bool {
        self.recorded(commit).is_none() && self.is_settled(commit)
    }

    /// Records an outcome, unless there is one.
    pub fn record(&mut self, commit: CommitId, at: Option<Timestamp>) {
        if self.get(commit).is_none() {
            self.recent.insert(commit, at);
        }
    }

    /// Drops the outcomes of a gateway's settled commits.
    pub fn settle(&mut self, gateway: NodeId, settled: &Settled) {
        let known = self.settled.entry(gateway).or_default();
        known.add(settled);
        let (boot, sequence) = known.below;
        let earlier =
            CommitId { gateway, boot: 0, sequence: 0 }..CommitId { gateway, boot, sequence };
        self.recent
            .extract_if(earlier, |it, _| known.contains(it.boot, it.sequence))
            .for_each(drop);
    }

    /// Adds what another range knows.
    pub fn add(&mut self, mut other: Outcomes) {
        self.recent.append(&mut other.recent);
        self.decisions.append(&mut other.decisions);
        other.settled.iter().for_each(|(gateway, settled)| self.settle(*gateway, settled));
    }

    fn is_settled(&self, commit: CommitId) -> bool {
        self.settled
            .get(&commit.gateway)
            .is_some_and(|it| it.contains(commit.boot, commit.sequence))
    }
}
