//! Finds the cells of a row that can affect the output of a filter, so that a store can seek.
//!
//! Each part of a filter gives a lower bound of the next cell that matters to it or to the parts
//! after it. A cell before that bound is dropped on every path, and changes no count that still
//! matters. So the filter has the same output for the selected cells as for the whole row.
//!
//! Families, ranges of columns or timestamps, and a qualifier's literal prefix allow a seek. So
//! does a cell limit that no condition precedes. Filters on values, offsets and other expressions
//! need every cell that they test.

use alloc::boxed::Box;
use alloc::vec;
use alloc::vec::Vec;
use core::cmp::{Ordering, Reverse};

use bytes::Bytes;

use super::{COPY_STEPS, Matcher, Node, Run, Steps};
use crate::pattern::Pattern;
use crate::{ByteRange, Cell, Row, TimeRange, limits, successor};

/// The steps after which a selection takes all further cells. The filter's own steps follow them.
const SELECTION_STEPS: usize = limits::FILTER_STEPS / 2;

/// The copies of one cell above which a selection stops counting. Each interleave multiplies them.
const MAX_COPIES: usize = 1 << 10;

/// A place among the cells of one family. Places have the order of cells.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct Position {
    /// The column.
    pub qualifier: Bytes,
    /// The version.
    pub timestamp: Reverse<i64>,
}

/// Collects the cells of one row that a filter needs. A store asks [`Selection::seek`] where to
/// go on, and passes the cells at those places to [`Selection::push`], in the order of the row.
pub struct Selection<'a> {
    matcher: &'a Matcher,
    root: Stage<'a>,
    row: Row,
    steps: Steps,
    /// Whether the filter has limits or offsets, and these have counted every cell so far.
    is_counting: bool,
}

/// A part of a filter, with what it has counted.
enum Stage<'a> {
    Chain(Vec<Stage<'a>>),
    Interleave(Vec<Stage<'a>>),
    /// The predicate and the two branches, and whether the predicate has yielded a cell.
    Condition(Box<[Stage<'a>; 3]>, bool),
    /// The cells that it has yet to skip.
    Offset(usize),
    /// The cells that it may still pass.
    RowLimit(usize),
    /// Its limit, a cell of the last column, and the cells of that column that it may still pass.
    ColumnLimit(usize, Option<Cell>, usize),
    Stateless(&'a Node),
}

/// A lower bound of the next cell that matters, from some position on.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Next {
    Here,
    /// A later position in the same family.
    At(Position),
    LaterFamily,
    Never,
}

/// The question where to go on from a position.
struct Search<'a> {
    family: &'a str,
    from: &'a Position,
    steps: &'a Steps,
}

impl Position {
    /// Returns the place of a version.
    pub fn new(qualifier: Bytes, timestamp: i64) -> Position {
        Position { qualifier, timestamp: Reverse(timestamp) }
    }

    /// Returns the first place in a column.
    pub fn column(qualifier: Bytes) -> Position {
        Position::new(qualifier, i64::MAX)
    }

    /// Returns the first place after its column.
    pub fn next_column(&self) -> Position {
        Position::column(successor(&self.qualifier))
    }
}

impl Matcher {
    /// Starts to select the cells of a row. `seed` is that of [`Matcher::apply`].
    pub fn select(&self, key: Bytes, seed: u64) -> Selection<'_> {
        let steps = Steps((limits::FILTER_STEPS - SELECTION_STEPS).into());
        let run = Run { key: &key, seed, sunk: Vec::new(), spare_cells: 0, steps: &self.steps };
        let root = Stage::new(&self.root, &run);
        let is_counting = root.has(&Stage::counts);
        Selection { matcher: self, root, row: Row { key, cells: Vec::new() }, steps, is_counting }
    }
}

impl Selection<'_> {
    /// Selects only the cells that decide whether the filter yields any.
    pub fn for_predicate(self) -> Self {
        let root = Stage::Chain(vec![self.root, Stage::RowLimit(1)]);
        Selection { root, is_counting: true, ..self }
    }

    /// Returns false if it would take every cell.
    pub fn is_selective(&self) -> bool {
        self.root.has(&|stage| match stage {
            Stage::Interleave(branches) => branches.is_empty(),
            Stage::Stateless(node) => matches!(
                node,
                Node::Family(_) | Node::Qualifier(_) | Node::Columns(..) | Node::Times(_)
            ),
            stage => stage.counts(),
        })
    }

    /// Returns the first position from `from` on at which the filter may need a cell of a family.
    pub fn seek(&self, family: &str, from: &Position) -> Option<Position> {
        match (Search { family, from, steps: &self.steps }).next(&self.root, Next::Here) {
            Next::Here => Some(from.clone()),
            Next::At(position) => Some(position),
            Next::LaterFamily | Next::Never => None,
        }
    }

    /// Takes the next cell. One that the filter does not need is harmless.
    pub fn push(&mut self, cell: Cell) {
        if self.is_counting {
            let (key, steps) = (&self.row.key, &self.steps);
            let mut run = Run { key, seed: 0, sunk: Vec::new(), spare_cells: MAX_COPIES, steps };
            self.is_counting = self.root.count(&mut vec![cell.clone()], &mut run).is_some();
        }
        self.row.cells.push(cell);
    }

    /// Returns the selected cells, to which the filter has yet to be applied.
    pub fn finish(self) -> Row {
        // The steps count for the page, which then ends in time.
        let steps = self.steps.0.get() - (limits::FILTER_STEPS - SELECTION_STEPS);
        self.matcher.steps.take(steps.min(limits::PAGE_STEPS));
        self.row
    }
}

impl<'a> Stage<'a> {
    fn new(node: &'a Node, run: &Run<'_>) -> Stage<'a> {
        let all = |nodes: &'a [Node]| nodes.iter().map(|node| Stage::new(node, run)).collect();
        let passing_if = |is_passed: bool| {
            if is_passed { Stage::Chain(Vec::new()) } else { Stage::Interleave(Vec::new()) }
        };
        match node {
            Node::Chain(nodes) => Stage::Chain(all(nodes)),
            Node::Interleave(nodes) => Stage::Interleave(all(nodes)),
            Node::Condition(nodes) => {
                Stage::Condition(Box::new(nodes.each_ref().map(|it| Stage::new(it, run))), false)
            }
            Node::RowKey(pattern) => passing_if(run.steps.matches(pattern, run.key)),
            Node::Sample { threshold, salt } => passing_if(run.draw(*salt) < *threshold),
            Node::Offset(count) => Stage::Offset(*count),
            Node::RowLimit(count) => Stage::RowLimit(*count),
            Node::ColumnLimit(count) => Stage::ColumnLimit(*count, None, 0),
            node => Stage::Stateless(node),
        }
    }

    /// Returns whether it or one of its parts passes a test.
    fn has(&self, test: &impl Fn(&Stage<'a>) -> bool) -> bool {
        let parts = match self {
            Stage::Chain(parts) | Stage::Interleave(parts) => &parts[..],
            Stage::Condition(parts, _) => &parts[..],
            _ => &[],
        };
        test(self) || parts.iter().any(|part| part.has(test))
    }

    fn counts(&self) -> bool {
        !matches!(self, Stage::Chain(_) | Stage::Interleave(_) | Stage::Stateless(_))
    }

    /// Filters the copies of one cell, and counts them. Returns whether they are then its output,
    /// which for a condition depends on later cells. Returns none if the work is too much.
    fn count(&mut self, copies: &mut Vec<Cell>, run: &mut Run<'_>) -> Option<bool> {
        let mut is_known = true;
        match self {
            Stage::Chain(stages) => {
                for stage in stages {
                    is_known = is_known && stage.count(copies, run)?;
                }
            }
            Stage::Interleave(stages) => {
                let input = core::mem::take(copies);
                for stage in stages {
                    run.steps.take(COPY_STEPS * input.len());
                    let mut output = input.clone();
                    is_known &= stage.count(&mut output, run)?;
                    copies.append(&mut output);
                }
            }
            Stage::Condition(stages, is_matched) => {
                for (index, stage) in stages.iter_mut().enumerate() {
                    run.steps.take(COPY_STEPS * copies.len());
                    let mut output = copies.clone();
                    let is_output = stage.count(&mut output, run)?;
                    *is_matched |= index == 0 && is_output && !output.is_empty();
                }
                is_known = false;
            }
            Stage::Offset(left) => *left -= copies.drain(..copies.len().min(*left)).count(),
            Stage::RowLimit(left) => {
                copies.truncate(*left);
                *left -= copies.len();
            }
            Stage::ColumnLimit(limit, last, left) => {
                if let Some(cell) = copies.first()
                    && last.as_ref().is_none_or(|last| !last.has_column_of(cell))
                {
                    *last = Some(cell.clone());
                    *left = *limit;
                }
                copies.truncate(*left);
                *left -= copies.len();
            }
            Stage::Stateless(node) => run.apply(node, copies).ok()?,
        }
        (run.steps.take(1) && copies.len() <= MAX_COPIES).then_some(is_known)
    }
}

impl Search<'_> {
    /// Returns the next cell that matters as an input of a stage, given the `later` one that
    /// matters as its output.
    fn next(&self, stage: &Stage<'_>, later: Next) -> Next {
        if !self.steps.take(1) {
            return Next::Here;
        }
        match stage {
            Stage::Chain(stages) => {
                stages.iter().rev().fold(later, |later, stage| self.next(stage, later))
            }
            Stage::Interleave(stages) => {
                stages.iter().map(|it| self.next(it, later.clone())).min().unwrap_or(Next::Never)
            }
            Stage::Stateless(Node::Sink) => Next::Here,
            _ if later == Next::Never => Next::Never,
            Stage::Condition(stages, true) => self.next(&stages[1], later),
            Stage::Condition(stages, false) => {
                let branches =
                    self.next(&stages[1], later.clone()).min(self.next(&stages[2], later));
                branches.min(self.next(&stages[0], Next::Here))
            }
            Stage::Offset(0) => later,
            Stage::RowLimit(0) => Next::Never,
            Stage::Offset(_) | Stage::RowLimit(_) => Next::Here,
            Stage::ColumnLimit(_, last, left) => {
                // The newer versions of a column decide which of the older ones pass.
                let column = match later {
                    Next::At(position) => self.at(Position::column(position.qualifier)),
                    later => later,
                };
                let is_here =
                    |it: &Cell| *it.family == *self.family && it.qualifier == self.from.qualifier;
                if *left == 0 && last.as_ref().is_some_and(is_here) {
                    return column.max(Next::At(self.from.next_column()));
                }
                column
            }
            Stage::Stateless(node) => later.max(self.next_passed(node)),
        }
    }

    /// Returns the next cell that a filter without state may pass.
    fn next_passed(&self, node: &Node) -> Next {
        match node {
            Node::Family(pattern) if !self.may_match(pattern, self.family.as_bytes()) => {
                Next::LaterFamily
            }
            Node::Qualifier(pattern) if !self.may_match(pattern, &self.from.qualifier) => {
                let candidate = self.next_in(&pattern.range(), Next::LaterFamily);
                candidate.max(Next::At(self.from.next_column()))
            }
            Node::Columns(family, range) => match self.family.cmp(family) {
                Ordering::Less => Next::LaterFamily,
                Ordering::Equal => self.next_in(range, Next::Never),
                Ordering::Greater => Next::Never,
            },
            Node::Times(TimeRange { start, .. }) if self.from.timestamp.0 < *start => {
                Next::At(self.from.next_column())
            }
            Node::Times(TimeRange { end: Some(end), .. }) if self.from.timestamp.0 >= *end => {
                self.at(Position::new(self.from.qualifier.clone(), end.saturating_sub(1)))
            }
            _ => Next::Here,
        }
    }

    /// Returns the next cell in a range of qualifiers, or `beyond` if that has ended.
    fn next_in(&self, range: &ByteRange, beyond: Next) -> Next {
        if self.from.qualifier < range.start {
            Next::At(Position::column(range.start.clone()))
        } else if range.contains(&self.from.qualifier) {
            Next::Here
        } else {
            beyond
        }
    }

    fn at(&self, position: Position) -> Next {
        if position > *self.from { Next::At(position) } else { Next::Here }
    }

    fn may_match(&self, pattern: &Pattern, text: &[u8]) -> bool {
        !self.steps.take(pattern.steps(text)) || pattern.matches(text)
    }
}
