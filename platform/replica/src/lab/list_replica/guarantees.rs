//! The guarantees of a replicated list at its interface.

use std::collections::{BTreeMap, BTreeSet};

use model::{NodeId, NodeSet};
use monitors::Monitor;

use super::ListRequest;
use super::list::{Append, List};
use crate::{Indication, Operation, Request};

/// The guarantees of a replicated list whose clients append distinct values.
///
/// Safety:
/// - *One order*: of any two replies, one is a prefix of the other.
/// - *Exactly once*: a reply has only values that clients have appended, and each of them once. The
///   reply to an append ends with its value.
/// - *No stale read*: the reply to a read includes every reply that any node gave before the
///   request. The reply to a local read includes those of its own node since its start.
///
/// Together, they make appends and reads linearizable.
///
/// Liveness:
/// - *Termination*: every request gets a response, unless its node crashes.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct ListGuarantees {
    /// The longest reply so far.
    longest: List,
    /// The values of all appends that are not in that reply.
    unseen: BTreeSet<u64>,
    /// The length of each node's longest reply since its start.
    lengths: BTreeMap<NodeId, usize>,
    /// The requests without a response, by node and id.
    pending: BTreeMap<(NodeId, u64), Expected>,
}

/// The condition for the reply to a request.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
enum Expected {
    LastValue(u64),
    MinLength(usize),
}

impl ListGuarantees {
    /// Creates the monitor of a list to which clients have appended these values before the run.
    pub fn after_appends(values: impl Iterator<Item = u64>) -> ListGuarantees {
        ListGuarantees { unseen: values.collect(), ..ListGuarantees::default() }
    }

    /// Checks and records a reply. The error completes a sentence about the reply.
    fn add_reply(&mut self, List(reply): &List, expected: Expected) -> Result<(), String> {
        let longest = &self.longest;
        if !reply.starts_with(&longest.0) && !longest.0.starts_with(reply) {
            return Err(format!("contradicts the earlier reply {longest}"));
        }
        match expected {
            Expected::LastValue(value) if reply.last() != Some(&value) => {
                return Err(format!("does not end with the appended value {value}"));
            }
            Expected::MinLength(length) if reply.len() < length => {
                let earlier = List(longest.0[..length].to_vec());
                return Err(format!("is older than the reply {earlier} before the request"));
            }
            Expected::LastValue(_) | Expected::MinLength(_) => {}
        }
        for &value in reply.iter().skip(longest.0.len()) {
            if !self.unseen.remove(&value) {
                return Err(format!("has {value} more often than clients have appended it"));
            }
            self.longest.0.push(value);
        }
        Ok(())
    }
}

impl Monitor<ListRequest, Indication<List>> for ListGuarantees {
    fn requested(&mut self, node: NodeId, request: &ListRequest) {
        let Request::Execute { id, operation } = request else { return };
        let expected = match *operation {
            Operation::Update(Append(value)) => {
                self.unseen.insert(value);
                Expected::LastValue(value)
            }
            Operation::Read(_) => Expected::MinLength(self.longest.0.len()),
            Operation::LocalRead(_) => {
                Expected::MinLength(self.lengths.get(&node).copied().unwrap_or(0))
            }
        };
        self.pending.insert((node, *id), expected);
    }

    fn indicated(&mut self, node: NodeId, indication: &Indication<List>) -> Result<(), String> {
        let (id, reply) = match indication {
            Indication::Reply { id, reply } => (*id, Some(reply)),
            Indication::Unknown { id } => (*id, None),
            Indication::Refused { .. } | Indication::Leader { .. } => return Ok(()),
        };
        let Some(expected) = self.pending.remove(&(node, id)) else {
            return Err(format!("{node} responds to #{id}, which is not pending."));
        };
        let Some(reply) = reply else { return Ok(()) };
        let length = self.lengths.entry(node).or_default();
        *length = reply.0.len().max(*length);
        self.add_reply(reply, expected)
            .map_err(|why| format!("{node} replies {reply} to #{id}, which {why}."))
    }

    fn crashed(&mut self, node: NodeId) {
        self.lengths.remove(&node);
        self.pending.retain(|(at, _), _| *at != node);
    }

    fn check_liveness(&self, correct: NodeSet) -> Result<(), String> {
        match self.pending.keys().find(|(node, _)| correct.contains(*node)) {
            Some((node, id)) => Err(format!("{node} has not responded to #{id}.")),
            None => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::list::Read;
    use super::*;

    /// Returns the verdict on a reply of a node, after n0 has replied `[1]` and while 2 is pending.
    fn judge(node: u16, operation: Operation<Append, Read>, reply: &[u64]) -> Result<(), String> {
        let mut monitor = ListGuarantees::default();
        let response = |id, reply: &[u64]| Indication::Reply { id, reply: List(reply.to_vec()) };
        for id in [1, 2] {
            let operation = Operation::Update(Append(id));
            monitor.requested(NodeId(0), &Request::Execute { id, operation });
        }
        monitor.indicated(NodeId(0), &response(1, &[1]))?;
        monitor.requested(NodeId(node), &Request::Execute { id: 3, operation });
        monitor.indicated(NodeId(node), &response(3, reply))
    }

    #[test]
    fn each_guarantee_rejects_a_reply() {
        let (append, read, local) =
            (Operation::Update(Append(3)), Operation::Read(Read), Operation::LocalRead(Read));
        assert_eq!(judge(1, append.clone(), &[1, 2, 3]), Ok(()));
        assert_eq!(judge(1, local.clone(), &[]), Ok(()));
        for (node, operation, reply, words) in [
            (1, append.clone(), &[3][..], "contradicts"),
            (1, append, &[1, 3, 2], "does not end"),
            (1, read.clone(), &[1, 2, 2], "more often"),
            (1, read, &[], "is older"),
            (0, local, &[], "is older"),
        ] {
            let violation = judge(node, operation, reply).expect_err(words);
            assert!(violation.contains(words), "{violation}");
        }
    }
}
