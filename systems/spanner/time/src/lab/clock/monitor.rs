//! The one property of TrueTime that Spanner needs.

use std::collections::BTreeSet;

use model::{Moment, NodeId, NodeSet};
use monitors::Monitor;

use super::Request;
use crate::Interval;

/// Checks that no `latest` is before an earlier `earliest`. Then a true time exists that never goes
/// back and is in every interval: the greatest `earliest` so far.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct OrderedIntervals {
    /// The greatest `earliest` so far, and its node.
    passed: Option<(u64, NodeId)>,
    /// The nodes with a request that waits.
    waiting: BTreeSet<NodeId>,
}

impl Monitor<Request, Interval> for OrderedIntervals {
    fn requested(&mut self, node: NodeId, request: &Request) {
        if *request == Request::Now {
            self.waiting.insert(node);
        }
    }

    fn indicated(&mut self, node: NodeId, interval: &Interval) -> Result<(), String> {
        self.waiting.remove(&node);
        self.passed = self.passed.max(Some((interval.earliest, node)));
        match self.passed {
            Some((time, first)) if interval.is_before(time) => {
                let time = Moment(time.saturating_mul(1_000));
                Err(format!("{node} returns {interval}, but {time} had passed at {first}."))
            }
            _ => Ok(()),
        }
    }

    fn crashed(&mut self, node: NodeId) {
        self.waiting.remove(&node);
    }

    /// Returns `false`, because a node never comes to rest: it saves ceilings as long as it runs.
    fn has_all_requests(&self, _: NodeSet) -> bool {
        false
    }

    fn check_liveness(&self, correct: NodeSet) -> Result<(), String> {
        let waiting = self.waiting.iter().find(|node| correct.contains(**node));
        waiting.map_or(Ok(()), |node| Err(format!("{node} does not have the time.")))
    }
}
