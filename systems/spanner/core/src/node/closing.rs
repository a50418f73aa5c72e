//! Lets the `closed` time of idle ranges follow the commits of the others.
//!
//! A replica that stays behind that time then lags, and is not merely idle. The survivor of a lost
//! majority needs that difference. It costs one entry for each idle range and round over the
//! replicas, and nothing while no range is written.
//!
//! A collection erases the evidence of commits, above all of removals. So its horizon never passes
//! the last commit that all ranges have had time to follow. A replica whose `closed` time is before
//! the horizon of another one then lags too.

use alloc::vec::Vec;

use model::{NodeId, Out};
use spanner_keys::Timestamp;

use super::Node;
use crate::interface::Record;
use crate::message::{Message, RangeRequest};
use crate::names::{CommitId, RangeId};
use crate::range::{self, Head, Logs, Trace};
use crate::settings::Ticks;

/// The times that the replicas of a node should reach.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Closing {
    /// The latest commit at the start of this round, and at the start of the one before it.
    target: Option<Timestamp>,
    previous: Option<Timestamp>,
    /// The latest commit at the last sample, and at the one before it, which bounds collections.
    sampled: Timestamp,
    pub collectable: Timestamp,
    next_sample: Ticks,
    /// Whether no replica is behind only because it was idle in a log of format 1.
    pub is_aligned: bool,
    /// The traces of the last checkpoint, until all replicas have passed them.
    pub traces: Vec<(RangeId, Trace)>,
}

impl Node {
    /// Sets the time that all replicas should reach in the round that begins.
    pub(super) fn begin_closing(&mut self, out: &mut Out<Node>) {
        self.sample_commits();
        let Some(now) = self.time.now(out.now()) else { return };
        if self.closing.target.is_some_and(|target| target <= self.earliest_closed()) {
            self.note_aligned(out);
            self.closing.traces = Vec::new();
        }
        // Commits would have to wait for a time that has not passed.
        let newest = self.heads().map(|head| head.changed.min(Timestamp(now.earliest))).max();
        self.closing.previous = core::mem::replace(&mut self.closing.target, newest);
    }

    pub(super) fn note_aligned(&mut self, out: &mut Out<Node>) {
        if !self.closing.is_aligned {
            self.closing.is_aligned = true;
            out.save(Record::Aligned);
        }
    }

    /// Asks the leader of a range that is behind to advance its `closed` time. A follower waits for
    /// a round, in which a leader that knows the same commits does so by itself.
    pub(super) fn close_if_behind(&self, id: RangeId, out: &mut Out<Node>) {
        let (leader, at) = match self.groups.claimant(id) {
            _ if self.leaders.contains_key(&id) => (self.local.me, self.closing.target),
            Some((leader, _)) => (leader, self.closing.previous),
            None => return,
        };
        if let Some(at) = at {
            self.ask_to_close(id, leader, at, out);
        }
    }

    /// Asks a leader to advance `closed` to a time that has passed, unless this replica is there.
    pub(super) fn ask_to_close(
        &self,
        id: RangeId,
        leader: NodeId,
        at: Timestamp,
        out: &mut Out<Node>,
    ) {
        let Some(head) = self.groups.get(id).map(|group| &group.machine().head) else { return };
        if head.closed < at && !head.is_frozen {
            // No commit has this name, so its second phase has no other effect.
            let commit = CommitId { gateway: leader, boot: 0, sequence: 0 };
            let request = RangeRequest::Resolve(commit, Some(at), None);
            // Harmless to forget: any time that has passed may be closed.
            out.send(leader, Message::Request(id, None, request));
        }
    }

    /// Returns the records that keep a survivor's evidence in a checkpoint.
    pub(super) fn closing_records(&self) -> impl Iterator<Item = Record> + use<> {
        // A piece is prepared some time before its commit.
        let margin = self.local.settings.lease.as_micros() as u64;
        let since = Timestamp(self.earliest_closed().0.saturating_sub(margin));
        let mut logs = Logs::new();
        for (id, group) in self.groups.from(RangeId(0)) {
            logs.insert(id, group.applied_commands().map(|command| &**command).collect());
        }
        let traces = range::traces(&self.closing.traces, &logs, since).into_iter();
        let aligned = self.closing.is_aligned.then_some(Record::Aligned);
        aligned.into_iter().chain(traces.map(|(id, trace)| Record::Trace(id, trace)))
    }

    /// Takes a sample twice in each retention, so the one before it delays no collection of a range
    /// that is being written.
    fn sample_commits(&mut self) {
        if self.local.now < self.closing.next_sample {
            return;
        }
        let settings = &self.local.settings;
        let period = settings.retention.as_nanos() / 2 / settings.groups.tick.as_nanos().max(1);
        self.closing.next_sample = self.local.now + period as Ticks;
        self.closing.collectable = self.closing.sampled;
        self.closing.sampled = self.heads().map(|head| head.changed).max().unwrap_or_default();
    }

    fn earliest_closed(&self) -> Timestamp {
        self.heads().map(|head| head.closed).min().unwrap_or_default()
    }

    fn heads(&self) -> impl Iterator<Item = &Head> {
        self.replicas().map(|(_, _, range)| &range.head)
    }
}
