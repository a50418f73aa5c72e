//! A node's part in large commits: it knows whether all members can stage writes, and lets its
//! leaders take turns in applying them.

use alloc::collections::BTreeSet;

use model::{NodeId, Out};
use spanner_keys::Timestamp;

use super::Node;
use crate::interface::Record;
use crate::leader::Leader;
use crate::message::Status;
use crate::names::RangeId;

/// The slices of staged writes that a node reads or logs at a time. They have 1 MiB.
const MAX_SLICES: usize = 4;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct LargeCommits {
    /// Whether all members have known staging at some time. None can return to an earlier release.
    pub was_upgraded: bool,
    /// The leaders that wait for a turn. The earliest commit comes first.
    pub waiting: BTreeSet<(Timestamp, RangeId)>,
    running: BTreeSet<RangeId>,
    /// The number of turns so far.
    turns: u64,
}

impl Node {
    /// Decides which formats the gateway may use. A member that has been silent since this node's
    /// start counts only for staging, and only if that upgrade had ended before.
    pub(super) fn review_upgrade(&mut self, out: &mut Out<Node>) {
        let was_upgraded = self.large_commits.was_upgraded;
        let knows = |node: NodeId| match self.statuses.get(&node) {
            Some(status) => status.knows(Status::KNOWS_STAGING),
            None => was_upgraded,
        };
        let directory = self.member.directory();
        self.local.may_stage =
            directory.is_some_and(|it| it.members().all(|(node, _)| knows(node)));
        let is_current = |node: NodeId| {
            self.statuses.get(&node).is_some_and(|it| it.knows(Status::KNOWS_RELEASE_5))
        };
        self.local.may_use_format_6 =
            directory.is_some_and(|it| it.members().all(|(node, _)| is_current(node)));
        if self.local.may_stage && !was_upgraded {
            self.large_commits.was_upgraded = true;
            out.save(Record::Upgraded);
        }
    }

    /// Lets the next leaders apply a slice each, unless the memtables must shrink first.
    pub(super) fn begin_slices(&mut self, out: &mut Out<Node>) {
        if self.large_commits.waiting.is_empty() || self.engine.is_congested() {
            return;
        }
        let limit = MAX_SLICES.min(self.local.settings.batches.pieces);
        let is_short_of_memory = self.engine.is_short_of_memory();
        loop {
            let LargeCommits { waiting, running, turns, .. } = &mut self.large_commits;
            running.retain(|id| self.leaders.get(id).is_some_and(Leader::is_unstaging));
            if running.len() >= limit {
                return;
            }
            let Some((_, id)) = waiting.pop_first() else { return };
            let next = self.leaders.get(&id).and_then(|it| it.next_to_unstage(self.local.now));
            let Some(((_, commit), group)) = next.zip(self.groups.get(id)) else { continue };
            if is_short_of_memory && group.machine().has_staged_files(commit) {
                // The disk is full. The leader asks again at its next tick.
                continue;
            }
            running.insert(id);
            *turns += 1;
            let number = *turns;
            self.with_leader(id, out, |leader, cx| leader.unstage(number, cx));
        }
    }
}
