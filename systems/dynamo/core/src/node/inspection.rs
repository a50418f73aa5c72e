//! The lab's view of the requests in a node.

use super::Node;
use super::operation::Phase;
use crate::request::Request;

impl Node {
    /// Iterates over the writes that wait for acknowledgements, after the one with this number.
    pub(crate) fn writes_after(&self, last: u64) -> impl Iterator<Item = (u64, &Request)> {
        let later = self.operations.range(last + 1..);
        let writing = later.filter(|(_, it)| matches!(it.phase, Phase::Writing { .. }));
        writing.map(|(id, operation)| (*id, &*operation.request))
    }

    pub(crate) fn is_coordinating(&self) -> bool {
        !self.operations.is_empty()
    }

    pub(crate) fn has_pending_fence(&self) -> bool {
        !self.fences.are_stored()
    }

    pub(crate) fn is_resetting_in_outage(&self) -> bool {
        let last = self.operations.values().next_back();
        last.is_some_and(|operation| operation.reset_at.is_some()) && !self.is_drained()
    }

    /// Checks that only the homes of the current view count for strict quorums.
    pub(crate) fn assert_that_only_homes_vote(&self) {
        for operation in self.operations.values() {
            let partition = self.partition(operation.request.place());
            for (node, _) in operation.asked.iter().filter(|(_, vote)| *vote == Some(true)) {
                let is_home = self.ring.is_home(*node, partition);
                assert!(is_home || self.mutant.is_some(), "{node} counts, but is no home.");
            }
        }
    }
}
