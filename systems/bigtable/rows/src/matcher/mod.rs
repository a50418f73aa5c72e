//! Validates and applies filters. The rules are those of Google's `data.proto`.

mod selection;

use alloc::boxed::Box;
use alloc::vec::Vec;

use bytes::Bytes;

use crate::pattern::Pattern;
use crate::{ByteRange, Cell, Code, Error, Filter, Name, Row, TimeRange, limits};
pub use selection::{Position, Selection};

/// The steps of copying a cell and dropping the copy, which changes four reference counts twice.
const COPY_STEPS: usize = 8;

/// A valid filter that is ready to apply.
#[derive(Clone, Debug)]
pub struct Matcher {
    root: Node,
    steps: Steps,
}

/// Counts the work for one row, which is the product of the row's size and the filter's.
#[derive(Clone, Debug, Default)]
struct Steps(core::cell::Cell<usize>);

#[derive(Clone, Debug)]
enum Node {
    Chain(Vec<Node>),
    Interleave(Vec<Node>),
    /// The predicate, the filter for rows that it matches, and the filter for other rows.
    Condition(Box<[Node; 3]>),
    Sink,
    RowKey(Pattern),
    /// `salt` makes the samples of one filter independent.
    Sample {
        threshold: u32,
        salt: u64,
    },
    Family(Pattern),
    Qualifier(Pattern),
    Columns(Name, ByteRange),
    Times(TimeRange),
    Value(Pattern),
    Values(ByteRange),
    Bitmask(Bytes),
    Offset(usize),
    RowLimit(usize),
    ColumnLimit(usize),
    Strip,
    Label(Name),
}

impl Matcher {
    pub(crate) fn new(filter: &Filter) -> Result<Matcher, Error> {
        let mut compiler = Compiler { bytes: 0, memory: limits::PATTERN_MEMORY_BYTES };
        Ok(Matcher { root: compiler.compile(filter, 0, false)?, steps: Steps::default() })
    }

    /// Returns the output of the filter for a row. `seed` and the key decide samples.
    pub fn apply(&self, row: Row, seed: u64) -> Result<Row, Error> {
        self.apply_and_count(row, seed).map(|(row, _)| row)
    }

    /// Returns the output for a row, and the steps since the last row.
    pub(crate) fn apply_and_count(&self, mut row: Row, seed: u64) -> Result<(Row, usize), Error> {
        let spare_cells = limits::COPIED_CELLS.saturating_add(row.cells.len());
        let mut run =
            Run { key: &row.key, seed, sunk: Vec::new(), spare_cells, steps: &self.steps };
        let (result, steps) = (run.apply(&self.root, &mut row.cells), self.steps.0.take());
        result?;
        if steps > limits::FILTER_STEPS {
            let message = "The filter takes too long for a row of this size. Use fewer branches \
                           or simpler regular expressions, or select a range of columns first.";
            return Err(Error::new(Code::FailedPrecondition, message));
        }
        if !run.sunk.is_empty() {
            row.cells.append(&mut run.sunk);
            sort(&mut row.cells);
        }
        Ok((row, steps))
    }

    /// Returns whether a column can affect the output. A store need not read the other columns.
    pub fn needs(&self, family: &str, qualifier: &[u8]) -> bool {
        self.root.effect(family, qualifier, &self.steps) != Effect::Dropped
    }

    /// Returns a range with the keys of all rows that can have an output, if the filter's patterns
    /// for keys give one. A store need not read the other rows.
    pub fn key_range(&self) -> Option<ByteRange> {
        self.root.key_range()
    }
}

impl Steps {
    /// Counts steps, and returns whether they may be taken. If not, the row's result is an error.
    fn take(&self, count: usize) -> bool {
        self.0.set(self.0.get().saturating_add(count));
        self.0.get() <= limits::FILTER_STEPS
    }

    fn matches(&self, pattern: &Pattern, text: &[u8]) -> bool {
        self.take(pattern.steps(text)) && pattern.matches(text)
    }
}

/// What a filter may do with the cells of a column.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Effect {
    Dropped,
    /// They may be in the output, and affect no other column.
    Passed,
    /// They may affect the result, even if a later filter drops them.
    Observed,
}

impl Node {
    fn effect(&self, family: &str, qualifier: &[u8], steps: &Steps) -> Effect {
        if !steps.take(1) {
            return Effect::Observed;
        }
        let effect = |node: &Node| node.effect(family, qualifier, steps);
        let passed_if = |is_passed| if is_passed { Effect::Passed } else { Effect::Dropped };
        match self {
            Node::Chain(nodes) => {
                nodes.iter().map(effect).find(|it| *it != Effect::Passed).unwrap_or(Effect::Passed)
            }
            Node::Interleave(nodes) => nodes.iter().map(effect).max().unwrap_or(Effect::Dropped),
            Node::Condition(nodes) if effect(&nodes[0]) == Effect::Dropped => {
                effect(&nodes[1]).max(effect(&nodes[2]))
            }
            Node::Condition(_) | Node::Sink | Node::Offset(_) | Node::RowLimit(_) => {
                Effect::Observed
            }
            Node::Family(pattern) => passed_if(steps.matches(pattern, family.as_bytes())),
            Node::Qualifier(pattern) => passed_if(steps.matches(pattern, qualifier)),
            Node::Columns(name, range) => passed_if(**name == *family && range.contains(qualifier)),
            _ => Effect::Passed,
        }
    }

    fn key_range(&self) -> Option<ByteRange> {
        match self {
            Node::RowKey(pattern) => Some(pattern.range()),
            Node::Chain(nodes) => {
                // The cells that reach a sink are output, whatever follows it.
                let count = nodes.iter().position(Node::has_sink).map_or(nodes.len(), |at| at + 1);
                nodes[..count].iter().filter_map(Node::key_range).reduce(|a, b| a.intersection(&b))
            }
            Node::Interleave(nodes) => {
                let ranges = nodes.iter().map(Node::key_range).collect::<Option<Vec<_>>>()?;
                ranges.into_iter().reduce(|a, b| ByteRange {
                    start: a.start.min(b.start),
                    end: a.end.zip(b.end).map(|(a, b)| a.max(b)),
                })
            }
            _ => None,
        }
    }

    fn has_sink(&self) -> bool {
        match self {
            Node::Chain(nodes) | Node::Interleave(nodes) => nodes.iter().any(Node::has_sink),
            node => matches!(node, Node::Sink),
        }
    }

    fn has_label(&self) -> bool {
        match self {
            Node::Chain(nodes) | Node::Interleave(nodes) => nodes.iter().any(Node::has_label),
            Node::Condition(nodes) => nodes[1..].iter().any(Node::has_label),
            node => matches!(node, Node::Label(_)),
        }
    }
}

struct Compiler {
    /// A lower bound of the bytes that the filter so far takes in a message.
    bytes: usize,
    /// The memory that is left for regular expressions.
    memory: usize,
}

impl Compiler {
    fn compile(
        &mut self,
        filter: &Filter,
        depth: usize,
        in_condition: bool,
    ) -> Result<Node, Error> {
        limits::check(depth, limits::DEPTH, "levels of nested filters")?;
        self.count(1)?;
        let mut nested = |filters: &[Filter]| {
            let nodes = filters.iter().map(|it| self.compile(it, depth + 1, in_condition));
            nodes.collect::<Result<Vec<Node>, Error>>()
        };
        Ok(match filter {
            Filter::PassAll => Node::Chain(Vec::new()),
            Filter::BlockAll => Node::Interleave(Vec::new()),
            Filter::Chain(filters) => chain(nested(filters)?)?,
            Filter::Interleave(filters) => Node::Interleave(nested(filters)?),
            Filter::Condition { predicate, if_matched, otherwise } => {
                let mut part = |filter| self.compile(filter, depth + 1, true);
                Node::Condition(Box::new([part(predicate)?, part(if_matched)?, part(otherwise)?]))
            }
            Filter::Sink if in_condition => {
                return Err(Error::invalid("A sink cannot be used within a condition."));
            }
            Filter::Sink => Node::Sink,
            Filter::RowKeyRegex(text) if text.is_empty() => {
                return Err(Error::invalid("row_key_regex_filter must not be empty."));
            }
            Filter::RowKeyRegex(text) => Node::RowKey(self.pattern(text)?),
            Filter::RowSample(threshold) => {
                Node::Sample { threshold: *threshold, salt: self.bytes as u64 }
            }
            Filter::FamilyRegex(text) if text.contains(&b':') => {
                return Err(Error::invalid("family_name_regex_filter must not contain a colon."));
            }
            Filter::FamilyRegex(text) => Node::Family(self.pattern(text)?),
            Filter::QualifierRegex(text) => Node::Qualifier(self.pattern(text)?),
            Filter::ColumnRange(family, range) => {
                self.count(family.len() + range.start.len())?;
                Node::Columns(family.clone(), range.clone())
            }
            Filter::TimeRange(range) => Node::Times(*range),
            Filter::ValueRegex(text) => Node::Value(self.pattern(text)?),
            Filter::ValueRange(range) => {
                self.count(range.start.len()).map(|()| Node::Values(range.clone()))?
            }
            Filter::ValueBitmask(mask) => {
                self.count(mask.len()).map(|()| Node::Bitmask(mask.clone()))?
            }
            Filter::CellsPerRowOffset(count) => Node::Offset(*count as usize),
            Filter::CellsPerRowLimit(0) | Filter::CellsPerColumnLimit(0) => {
                return Err(Error::invalid("A limit of cells must be at least 1."));
            }
            Filter::CellsPerRowLimit(count) => Node::RowLimit(*count as usize),
            Filter::CellsPerColumnLimit(count) => Node::ColumnLimit(*count as usize),
            Filter::StripValue => Node::Strip,
            Filter::Label(name) => label(name)?,
        })
    }

    fn pattern(&mut self, text: &[u8]) -> Result<Pattern, Error> {
        self.count(text.len())?;
        Pattern::new(text, &mut self.memory)
    }

    fn count(&mut self, bytes: usize) -> Result<(), Error> {
        self.bytes += bytes;
        limits::check(self.bytes, limits::FILTER_BYTES, "or more bytes in a filter")
    }
}

fn chain(nodes: Vec<Node>) -> Result<Node, Error> {
    if nodes.iter().filter(|node| node.has_label()).count() > 1 {
        return Err(Error::invalid("At most one filter of a chain may apply labels."));
    }
    Ok(Node::Chain(nodes))
}

fn label(name: &Name) -> Result<Node, Error> {
    let is_allowed = |byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-');
    if !(1..=limits::LABEL_BYTES).contains(&name.len()) || !name.bytes().all(is_allowed) {
        return Err(Error::invalid("A label must have 1 to 15 characters of [a-z0-9-]."));
    }
    Ok(Node::Label(name.clone()))
}

/// The application of a filter to one row.
struct Run<'a> {
    key: &'a [u8],
    seed: u64,
    sunk: Vec<Cell>,
    /// How many more cells interleaves and sinks may put out.
    spare_cells: usize,
    steps: &'a Steps,
}

impl Run<'_> {
    fn apply(&mut self, node: &Node, cells: &mut Vec<Cell>) -> Result<(), Error> {
        let steps = self.steps;
        // No filter makes cells out of none.
        if cells.is_empty() || !steps.take(cells.len()) {
            return Ok(());
        }
        match node {
            Node::Chain(nodes) => nodes.iter().try_for_each(|node| self.apply(node, cells))?,
            Node::Interleave(nodes) => *cells = self.interleave(nodes, cells)?,
            Node::Condition(nodes) => {
                steps.take(COPY_STEPS * cells.len());
                let mut yielded = cells.clone();
                self.apply(&nodes[0], &mut yielded)?;
                let branch = if yielded.is_empty() { &nodes[2] } else { &nodes[1] };
                drop(yielded);
                self.apply(branch, cells)?;
            }
            Node::Sink => {
                self.spend(cells.len())?;
                self.sunk.append(cells);
            }
            Node::RowKey(pattern) if !steps.matches(pattern, self.key) => cells.clear(),
            Node::Sample { threshold, salt } if self.draw(*salt) >= *threshold => cells.clear(),
            Node::RowKey(_) | Node::Sample { .. } => {}
            Node::Family(pattern) => {
                cells.retain(|cell| steps.matches(pattern, cell.family.as_bytes()))
            }
            Node::Qualifier(pattern) => {
                cells.retain(|cell| steps.matches(pattern, &cell.qualifier))
            }
            Node::Columns(family, range) => {
                cells.retain(|cell| cell.family == *family && range.contains(&cell.qualifier));
            }
            Node::Times(range) => cells.retain(|cell| range.contains(cell.timestamp)),
            Node::Value(pattern) => cells.retain(|cell| steps.matches(pattern, &cell.value)),
            Node::Values(range) => cells.retain(|cell| range.contains(&cell.value)),
            Node::Bitmask(mask) => cells.retain(|Cell { value, .. }| {
                value.len() == mask.len() && value.iter().zip(mask).all(|(v, m)| v & m == *m)
            }),
            Node::Offset(count) => drop(cells.drain(..cells.len().min(*count))),
            Node::RowLimit(count) => cells.truncate(*count),
            Node::ColumnLimit(count) => {
                let mut kept = 1;
                cells.dedup_by(|cell, last| {
                    kept = if cell.has_column_of(last) { kept + 1 } else { 1 };
                    kept > *count
                });
            }
            Node::Strip => cells.iter_mut().for_each(|cell| cell.value = Bytes::new()),
            Node::Label(name) => cells.iter_mut().for_each(|cell| cell.label = Some(name.clone())),
        }
        Ok(())
    }

    fn interleave(&mut self, nodes: &[Node], cells: &[Cell]) -> Result<Vec<Cell>, Error> {
        let (mut merged, mut copy) = (Vec::new(), Vec::new());
        for node in nodes {
            if !self.steps.take(COPY_STEPS * cells.len()) {
                break;
            }
            copy.extend_from_slice(cells);
            self.apply(node, &mut copy)?;
            // Cells that only replace the input are no copies.
            let beyond_input = |count: usize| count.saturating_sub(cells.len());
            self.spend(beyond_input(merged.len() + copy.len()) - beyond_input(merged.len()))?;
            merged.append(&mut copy);
        }
        sort(&mut merged);
        Ok(merged)
    }

    fn spend(&mut self, cells: usize) -> Result<(), Error> {
        let message = "The filter duplicates too many cells of a row. Use fewer interleaves.";
        let left = self.spare_cells.checked_sub(cells);
        self.spare_cells = left.ok_or_else(|| Error::new(Code::FailedPrecondition, message))?;
        Ok(())
    }

    /// Returns a uniform number that the seed, the salt and the key decide.
    fn draw(&self, salt: u64) -> u32 {
        let mix = |state: u64, word: u64| {
            let state = (state ^ word).wrapping_add(1).wrapping_mul(0x9e37_79b9_7f4a_7c15);
            state ^ (state >> 29)
        };
        let words = self.key.iter().map(|byte| u64::from(*byte)).chain([salt, 0]);
        (words.fold(mix(0, self.seed), mix) >> 32) as u32
    }
}

/// Sorts cells. Duplicates keep their order.
fn sort(cells: &mut [Cell]) {
    cells.sort_by(|a, b| a.position().cmp(&b.position()));
}
