//! Strict serializability, as a graph without a cycle (Adya 1999).
//!
//! The monitor uses timestamps only for the order of the versions of one key. So a violation is one
//! that clients see in the values. It keeps no times, so runs that differ only in the order of
//! concurrent events reach the same state.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use model::{NodeId, NodeSet};
use monitors::Monitor;

use super::interface::{Id, Response, Transaction, key};

/// Checks that the transactions have one order that explains all reads and respects real time.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct StrictSerializability {
    /// Each transaction, with those that had committed when it began.
    begun: BTreeMap<Id, (Transaction, BTreeSet<Id>)>,
    committed: BTreeMap<Id, Response>,
    aborted: BTreeSet<Id>,
}

/// The reason why one transaction comes before another.
#[derive(Clone, Copy)]
enum Edge {
    Ended,
    Read(NodeId),
    Missed(NodeId),
    Overwritten(NodeId),
}

impl Monitor<Transaction, Response> for StrictSerializability {
    fn requested(&mut self, _: NodeId, transaction: &Transaction) {
        let before = self.committed.keys().copied().collect();
        self.begun.insert(transaction.id, (*transaction, before));
    }

    fn indicated(&mut self, _: NodeId, response: &Response) -> Result<(), String> {
        match response.at {
            Some(_) => _ = self.committed.insert(response.id, *response),
            None => _ = (self.aborted.insert(response.id), self.begun.remove(&response.id)),
        }
        for (id, Response { values, .. }) in &self.committed {
            if let Some(value) = values.iter().flatten().find(|it| self.aborted.contains(it)) {
                return Err(format!("#{id} has read a write of #{value}, which has aborted."));
            }
        }
        let cycle = response.at.and_then(|_| self.cycle_through(response.id));
        cycle.map_or(Ok(()), |cycle| Err(format!("No order fits: {cycle}.")))
    }

    fn check_liveness(&self, _: NodeSet) -> Result<(), String> {
        let open = self.begun.keys().find(|id| !self.committed.contains_key(id));
        open.map_or(Ok(()), |id| Err(format!("#{id} has not ended.")))
    }
}

impl StrictSerializability {
    /// Returns a shortest cycle through a transaction, in words.
    fn cycle_through(&self, start: Id) -> Option<String> {
        let mut reached = BTreeMap::<Id, (Id, Edge)>::new();
        let mut queue = VecDeque::from([start]);
        while let Some(from) = queue.pop_front().filter(|_| !reached.contains_key(&start)) {
            for &to in self.committed.keys() {
                if let Some(edge) = self.edge(from, to).filter(|_| !reached.contains_key(&to)) {
                    reached.insert(to, (from, edge));
                    queue.push_back(to);
                }
            }
        }
        let (mut to, mut reasons) = (start, VecDeque::new());
        while reasons.is_empty() || to != start {
            let (from, edge) = *reached.get(&to)?;
            reasons.push_front(match edge {
                Edge::Ended => format!("#{from} ended before #{to} began"),
                Edge::Read(range) => format!("#{from} wrote the {} that #{to} read", key(range)),
                Edge::Missed(range) => format!("#{from} read {} before #{to} wrote it", key(range)),
                Edge::Overwritten(it) => format!("#{from} wrote {} before #{to} did", key(it)),
            });
            to = from;
        }
        Some(Vec::from(reasons).join("; "))
    }

    /// Returns why one committed transaction must come before another, if it must.
    fn edge(&self, first: Id, second: Id) -> Option<Edge> {
        let (one, other) = (self.committed.get(&first)?, self.committed.get(&second)?);
        let (writes, (later, earlier)) =
            (self.begun.get(&first)?.0.writes, self.begun.get(&second)?);
        let version = |id: Id| if id == 0 { Some(0) } else { self.committed.get(&id)?.at };
        let conflict = |range: NodeId| {
            let read = one.values[range.index()].and_then(version);
            if other.values[range.index()] == Some(first) {
                Some(Edge::Read(range))
            } else if !later.writes.contains(range) || first == second {
                None
            } else if read.is_some() && read < other.at {
                Some(Edge::Missed(range))
            } else {
                (writes.contains(range) && one.at <= other.at).then_some(Edge::Overwritten(range))
            }
        };
        earlier.contains(&first).then_some(Edge::Ended).or(NodeId::first(2).find_map(conflict))
    }
}
