//! The cycle with which a textbook refutes a level: operations of which each must precede the next.
//!
//! A view begins with the precedence that the level requires. Two rules then add to it, for a read
//! of the view and another write to its register. If that write follows the one that the read
//! returned, it follows the read. If it precedes the read, it precedes the one that was returned.
//!
//! Sequential consistency is NP-complete, so some of its violations have no such cycle.

use std::collections::VecDeque;
use std::fmt::{self, Display};

use super::accesses::{Accesses, RecordedAccesses};
use super::precedence::Precedence;
use crate::history::History;
use crate::level::Level;
use crate::model::Model;

/// The most operations. Nobody reads a larger picture, and each pass takes cubic time.
const MAX_OPERATIONS: usize = 64;

/// One operation must precede another. Both are named by their index in the order of calls.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Constraint {
    /// The earlier operation.
    pub first: usize,
    /// The later operation.
    pub second: usize,
    /// The reason.
    pub reason: Reason,
}

/// The reason for a [`Constraint`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Reason {
    /// One process has called both.
    ProgramOrder,
    /// The first has returned before the second was called.
    RealTime,
    /// The second has read the value of the first.
    ReadsFrom,
    /// The first has read a value that the second overwrites.
    ReadsOlderValue,
    /// Both write, and a read that follows the first has returned the value of the second.
    IsOverwritten,
}

/// For each pair of nodes, the reason why the first must precede the second, if there is one.
struct Graph<'a> {
    accesses: &'a Accesses,
    edges: Vec<Vec<Option<Reason>>>,
}

/// Returns a cycle that refutes linearizability, or sequential, causal or PRAM consistency. The
/// result is empty for other levels, and if no cycle is found.
pub(crate) fn refuting_cycle<M: Model>(
    model: &M,
    history: &History<M::Input, M::Output>,
    level: Level,
) -> Vec<Constraint> {
    let has_one_view = matches!(level, Level::Linearizable | Level::Sequential);
    let is_supported = has_one_view || matches!(level, Level::Causal | Level::Pram);
    if !is_supported || history.len() > MAX_OPERATIONS {
        return Vec::new();
    }
    let Ok(recorded) = RecordedAccesses::new(model, history, level) else { return Vec::new() };
    let Ok(accesses) = recorded.certain_until(u64::MAX, None) else { return Vec::new() };
    for (viewer, session) in accesses.sessions.iter().enumerate() {
        let mut graph = Graph::new(&accesses, &Precedence::new(&accesses, level, viewer));
        if level == Level::Linearizable {
            graph.add_real_time(history);
        }
        let mut reads = Vec::from_iter(0..accesses.nodes.len());
        reads.retain(|&node| !accesses.nodes[node].is_write);
        reads.retain(|&node| has_one_view || session.contains(&(node as u32)));
        loop {
            if let Some(cycle) = graph.shortest_cycle() {
                return cycle;
            }
            if !graph.apply(Reason::ReadsOlderValue, &reads)
                && !graph.apply(Reason::IsOverwritten, &reads)
            {
                break;
            }
        }
        if has_one_view {
            break;
        }
    }
    Vec::new()
}

impl<'a> Graph<'a> {
    fn new(accesses: &'a Accesses, required: &Precedence) -> Graph<'a> {
        let nodes = &accesses.nodes;
        let mut edges = vec![vec![None; nodes.len()]; nodes.len()];
        for (second, predecessors) in required.predecessors.iter().enumerate() {
            for &first in predecessors {
                let is_source = nodes[second].source == Some(first);
                let reason = if is_source { Reason::ReadsFrom } else { Reason::ProgramOrder };
                edges[first as usize][second] = Some(reason);
            }
        }
        Graph { accesses, edges }
    }

    fn add_real_time<I, O>(&mut self, history: &History<I, O>) {
        let nodes = &self.accesses.nodes;
        let operations = Vec::from_iter(nodes.iter().map(|it| &history.operations()[it.operation]));
        for (first, edges) in operations.iter().zip(&mut self.edges) {
            for (second, edge) in operations.iter().zip(edges) {
                if first.returned().is_some_and(|at| at < second.called) {
                    edge.get_or_insert(Reason::RealTime);
                }
            }
        }
    }

    /// Adds the edges that one of the two rules gives, and returns whether there were any.
    fn apply(&mut self, rule: Reason, reads: &[usize]) -> bool {
        let nodes = &self.accesses.nodes;
        let trees = Vec::from_iter((0..nodes.len()).map(|node| self.search(node)));
        let precedes = |first: usize, second: usize| trees[first][second].is_some();
        let mut has_grown = false;
        for &read in reads {
            let source = nodes[read].source.map(|source| source as usize);
            for (write, node) in nodes.iter().enumerate() {
                if !node.is_write || node.key != nodes[read].key || source == Some(write) {
                    continue;
                }
                let is_later = source.is_none_or(|source| precedes(source, write));
                let (first, second) = match (rule, source) {
                    (Reason::ReadsOlderValue, _) if is_later => (read, write),
                    (Reason::IsOverwritten, Some(source)) if precedes(write, read) => {
                        (write, source)
                    }
                    _ => continue,
                };
                if !precedes(first, second) {
                    self.edges[first][second] = Some(rule);
                    has_grown = true;
                }
            }
        }
        has_grown
    }

    /// Returns for each node that a path from `start` reaches its predecessor on a shortest one.
    fn search(&self, start: usize) -> Vec<Option<usize>> {
        let mut previous = vec![None; self.edges.len()];
        let mut queue = VecDeque::from([start]);
        while let Some(first) = queue.pop_front() {
            for (second, edge) in self.edges[first].iter().enumerate() {
                if edge.is_some() && previous[second].is_none() {
                    previous[second] = Some(first);
                    queue.push_back(second);
                }
            }
        }
        previous
    }

    fn shortest_cycle(&self) -> Option<Vec<Constraint>> {
        (0..self.edges.len()).filter_map(|start| self.cycle_through(start)).min_by_key(Vec::len)
    }

    fn cycle_through(&self, start: usize) -> Option<Vec<Constraint>> {
        let previous = self.search(start);
        let operation = |node: usize| self.accesses.nodes[node].operation;
        let mut cycle = Vec::new();
        let mut second = start;
        loop {
            let first = previous[second]?;
            let reason = self.edges[first][second].expect("The search follows edges.");
            cycle.insert(
                0,
                Constraint { first: operation(first), second: operation(second), reason },
            );
            if first == start {
                return Some(cycle);
            }
            second = first;
        }
    }
}

impl Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Reason::ProgramOrder => "program order",
            Reason::RealTime => "real time",
            Reason::ReadsFrom => "the read returned this write",
            Reason::ReadsOlderValue => "the read returned an older value",
            Reason::IsOverwritten => "a read after the first write returned the second",
        })
    }
}
