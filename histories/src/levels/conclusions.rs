//! The orders of writes that reads imply, and the proof that they contradict each other.
//!
//! A *conclusion* says that one write comes before another, because a read returned the second
//! although the first comes before that read. This premise may rest on earlier conclusions. A proof
//! states every conclusion that it uses, so that none passes for a requirement of the level.

use std::cmp::Reverse;
use std::collections::hash_map::Entry;
use std::collections::{BTreeSet, BinaryHeap, HashMap};

use super::accesses::Accesses;
use super::precedence::{Precedence, cycle_conflict};
use crate::budget::{Budget, Stop};
use crate::decision::{Conflict, Fact};
use crate::level::Level;

/// The write `other` comes before the write `source`, whose value `read` returned.
#[derive(Clone, Copy)]
pub(super) struct Conclusion {
    pub(super) other: u32,
    pub(super) source: u32,
    pub(super) read: u32,
}

/// All that a proof may use.
pub(super) struct Premises<'a> {
    accesses: &'a Accesses,
    level: Level,
    required: Precedence,
    /// Each rests only on those before it.
    conclusions: &'a [Conclusion],
    /// For each write, the indices of the conclusions that put another write before it.
    by_source: HashMap<u32, Vec<usize>>,
}

/// Operations of which each must come before the next, and the conclusions among these steps.
#[derive(Default)]
struct Path {
    operations: Vec<usize>,
    conclusions: Vec<usize>,
}

/// The first step of a path. The order of the fields is that of preference.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Step {
    conclusions_in_path: u32,
    path_length: u32,
    from: u32,
    to: u32,
    conclusion: Option<usize>,
}

impl<'a> Premises<'a> {
    /// Takes the conclusions about the view of the session `viewer`.
    pub(super) fn new(
        accesses: &'a Accesses,
        level: Level,
        viewer: usize,
        conclusions: &'a [Conclusion],
    ) -> Premises<'a> {
        let mut by_source: HashMap<u32, Vec<usize>> = HashMap::new();
        for (index, conclusion) in conclusions.iter().enumerate() {
            by_source.entry(conclusion.source).or_default().push(index);
        }
        let required = Precedence::new(accesses, level, viewer);
        Premises { accesses, level, required, conclusions, by_source }
    }

    /// Returns the contradiction in a cycle of requirements and conclusions.
    pub(super) fn refute_cycle(
        &self,
        cycle: &[u32],
        budget: &mut Budget,
    ) -> Result<Conflict, Stop> {
        let all = self.conclusions.len();
        for pair in cycle.windows(2) {
            let Some(&index) = self.path(pair[0], pair[1], all, budget)?.conclusions.first() else {
                continue;
            };
            let Conclusion { other, source, .. } = self.conclusions[index];
            let Path { mut operations, mut conclusions } = self.path(source, other, all, budget)?;
            let mut reason = "But the level requires this order";
            if !conclusions.is_empty() {
                reason = "With that, each of these must come before the next, in a cycle";
                operations.push(self.accesses.operation(source));
            }
            conclusions.push(index);
            let first = self.justify(conclusions, budget)?;
            return Ok(Conflict::new(
                self.level.guarantee(),
                first,
                Fact::Chain(reason, operations),
            ));
        }
        let cycle = self.required.sort().expect_err("The cycle needs no conclusion.");
        Ok(cycle_conflict(self.accesses, &cycle))
    }

    /// Returns the contradiction between a read of the initial value and a write before it.
    pub(super) fn refute_initial_value(
        &self,
        write: u32,
        read: u32,
        budget: &mut Budget,
    ) -> Result<Conflict, Stop> {
        let path = self.path(write, read, self.conclusions.len(), budget)?;
        let mut first = Fact::Output(self.accesses.operation(read));
        let mut reason = "It returned the initial value, but it comes after a write";
        if !path.conclusions.is_empty() {
            first = self.justify(path.conclusions, budget)?;
            reason = "With that, a read of the initial value comes after a write";
        }
        Ok(Conflict::new(self.level.guarantee(), first, Fact::Chain(reason, path.operations)))
    }

    /// States some conclusions, each after those on which it rests.
    fn justify(&self, mut open: Vec<usize>, budget: &mut Budget) -> Result<Fact, Stop> {
        let mut used = BTreeSet::new();
        while let Some(index) = open.pop() {
            if used.insert(index) {
                let Conclusion { other, read, .. } = self.conclusions[index];
                open.extend(self.path(other, read, index, budget)?.conclusions);
            }
        }
        let text = if used.len() == 1 {
            "The first operation read the value that the second wrote, although the third comes \
             before the read too, so the third comes before the second"
        } else {
            "A write that comes before a read also comes before the write that this read returned. \
             The list has such a read, the returned write and the other write, then the next three"
        };
        let stated = used.into_iter().map(|index| self.conclusions[index]);
        let nodes = stated.flat_map(|Conclusion { other, source, read }| [read, source, other]);
        Ok(Fact::Note(text.into(), nodes.map(|node| self.accesses.operation(node)).collect()))
    }

    /// Returns the shortest of the paths with the fewest conclusions, of which it may use the first
    /// `usable`. This is Dijkstra's search, backwards.
    fn path(&self, from: u32, to: u32, usable: usize, budget: &mut Budget) -> Result<Path, Stop> {
        let mut best: HashMap<u32, Step> = HashMap::new();
        let mut queue = BinaryHeap::from([Reverse(Step { from: to, ..Step::default() })]);
        while !best.contains_key(&from) {
            let Reverse(step) = queue.pop().expect("The search has found such a path.");
            budget.work(1)?;
            let Entry::Vacant(place) = best.entry(step.from) else { continue };
            place.insert(step);
            let longer =
                Step { path_length: step.path_length + 1, to: step.from, conclusion: None, ..step };
            for &before in &self.required.predecessors[step.from as usize] {
                queue.push(Reverse(Step { from: before, ..longer }));
            }
            let concluded = self.by_source.get(&step.from).into_iter().flatten();
            for &index in concluded.take_while(|&&index| index < usable) {
                queue.push(Reverse(Step {
                    conclusions_in_path: step.conclusions_in_path + 1,
                    from: self.conclusions[index].other,
                    conclusion: Some(index),
                    ..longer
                }));
            }
        }
        let mut path = Path::default();
        let mut at = from;
        while at != to {
            path.operations.push(self.accesses.operation(at));
            path.conclusions.extend(best[&at].conclusion);
            at = best[&at].to;
        }
        path.operations.push(self.accesses.operation(to));
        Ok(path)
    }
}
