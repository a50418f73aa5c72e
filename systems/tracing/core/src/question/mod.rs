//! What one collector answers from its own segments. A reader combines the answers of all.

mod joining;
mod scan;

use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use files::{Error, Files};
use serde::{Deserialize, Serialize};

use crate::amendments::Amendments;
use crate::filter::Filter;
use crate::id::{SpanId, TraceId};
use crate::index::Index;
use crate::limits::MAX_OUTLINE_NAME_BYTES;
use crate::otlp::{Marks, Span};
pub(crate) use scan::is_surely_whole;

/// A question to a collector. All are answered from the newest spans to the oldest.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Question {
    /// Asks for the spans of a trace, as an export in [`Answer::bytes`].
    Spans(TraceId),
    /// Asks for at most this many traces with a matching span before a position, in the order of
    /// arrival. Tests compare the ranked search with it.
    Matches(Filter, Position, usize),
    /// Asks for the outlines of these traces.
    Outlines(Vec<TraceId>),
    /// Keeps the numbers of the later questions. No collector asks it.
    Retired,
    /// Asks for the names of the services.
    Services,
    /// Asks for whole blocks before a position, in [`Answer::bytes`].
    Blocks(Position),
    /// Asks for the highest ranks that matching traces may have below a rank, at most this many.
    /// [`Answer::next`] holds the rank down to which [`Answer::matches`] is complete.
    Candidates(Filter, Rank, usize),
    /// Asks for the outlines of the spans that may give these traces their ranks.
    /// [`Answer::matches`] holds a part for each of these traces that has any.
    Anchors(Filter, Vec<TraceId>),
    /// Asks for the spans of these traces, as one export in [`Answer::bytes`].
    Traces(Vec<TraceId>),
    /// Asks for the [operations](Answer::operations) among the newest spans of a service.
    /// [`Answer::matches`] holds a part for each trace in which joining may change them.
    Operations(String),
    /// Asks for the outlines of the newest spans that start in this range. A span that names its
    /// callee also gets a child of that service with the ID 0, which stands for the span that the
    /// callee may not send.
    /// [`Answer::next`] is set if the collector may have parts outside the range.
    Calls((u64, u64)),
    /// Asks as [`Question::Operations`] does, but skips these traces.
    OperationsOutside(String, Vec<TraceId>),
    /// Asks as [`Question::Candidates`] does, and for the filter's amendments in [`Answer::bytes`].
    CandidatesAndAmendments(Filter, Rank, usize),
    /// Asks as [`Question::Candidates`] does, but for the ranks that the amendments of all
    /// collectors may give, in place of the times of later parts.
    AmendedCandidates(Filter, Rank, usize, Amendments),
    /// Asks for the outlines of the parts of these traces that lie outside a range.
    PartsOutside((u64, u64), BTreeSet<TraceId>),
    /// Asks for the reports with these IDs or those of their other halves, as one export in
    /// [`Answer::bytes`]. A limit leaves out those that are farthest from the range.
    Reports((u64, u64), BTreeSet<(TraceId, SpanId)>),
}

/// The name and the kind of some spans.
pub type Operation = (String, u64);

/// The place of a trace in the results of a search, which list the highest first. Its *anchor*
/// decides: the root if that matches, and otherwise the earliest matching span.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Rank {
    /// The start of the anchor.
    pub start: u64,
    /// The trace, which breaks a tie.
    pub trace: TraceId,
}

/// The place of a span: its segment, the offset of its block, and its index in the block.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Position(pub u64, pub u64, pub u64);

/// The answer to a question. Each question fills only its own fields.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Answer {
    /// An export, blocks, or the marks of the outlines.
    pub bytes: Vec<u8>,
    /// Matching spans, the newest first.
    pub matches: Vec<Match>,
    /// The outlines of spans, with repeats.
    pub outlines: Vec<Outline>,
    /// The names of services.
    pub services: BTreeSet<String>,
    /// The position before which the question can continue, if it has not reached the oldest span.
    pub next: Option<Position>,
    /// Whether a limit has left something out that no further question can get.
    pub is_cut: bool,
    /// The damaged bytes that recovery or this question has met.
    pub damaged: u64,
}

/// A span that matches a filter.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Match {
    /// Its trace.
    pub trace: TraceId,
    /// Its start.
    pub start: u64,
    /// Its place.
    pub position: Position,
}

/// A span without its attributes. Repeats of a span are equal.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Outline {
    /// Its trace.
    pub trace: TraceId,
    /// Its own ID.
    pub id: SpanId,
    /// The ID of its parent.
    pub parent: SpanId,
    /// Its start.
    pub start: u64,
    /// Its nanoseconds.
    pub duration: u64,
    /// Its service.
    pub service: Arc<str>,
    /// The beginning of its name.
    pub name: Arc<str>,
    /// Whether its status is an error.
    pub is_error: bool,
    /// Its marks. They travel in [`Answer::bytes`].
    #[serde(skip)]
    pub marks: Marks,
}

/// Makes outlines that share their texts.
#[derive(Default)]
pub(crate) struct Outliner {
    texts: BTreeSet<Arc<str>>,
}

impl Outliner {
    pub fn outline(&mut self, service: &[u8], span: &Span) -> Outline {
        Outline {
            trace: span.trace,
            id: span.id,
            parent: SpanId::of(span.parent),
            start: span.start,
            duration: span.duration(),
            service: self.intern(service),
            name: self.intern(&span.name[..span.name.len().min(MAX_OUTLINE_NAME_BYTES)]),
            is_error: span.is_error(),
            marks: span.marks,
        }
    }

    /// Returns the child that stands for the callee of a span, if it names one.
    pub fn outline_callee(&mut self, span: &Span) -> Option<Outline> {
        let name = span.callee()?;
        let call = self.outline(&name[..name.len().min(MAX_OUTLINE_NAME_BYTES)], span);
        Some(Outline { id: SpanId(0), parent: span.id, ..call })
    }

    fn intern(&mut self, bytes: &[u8]) -> Arc<str> {
        let text = String::from_utf8_lossy(bytes);
        if let Some(known) = self.texts.get(&*text) {
            return known.clone();
        }
        let text = Arc::<str>::from(text);
        self.texts.insert(text.clone());
        text
    }
}

impl Answer {
    /// Returns the answer to [`Question::Operations`]. It is encoded in `bytes`, because earlier
    /// releases must find the fields that they know.
    pub fn operations(&self) -> BTreeSet<Operation> {
        postcard::from_bytes(&self.bytes).unwrap_or_default()
    }

    /// Encodes the marks of the outlines that have any, with their indexes.
    fn pack_marks(&mut self) {
        let all = self.outlines.iter().map(|outline| outline.marks).enumerate();
        let marked = Vec::from_iter(all.filter(|(_, marks)| *marks != Marks::default()));
        if !marked.is_empty() {
            self.bytes = postcard::to_vec(&marked).expect("A vector has an encoding.");
        }
    }

    /// Restores the marks of the outlines after the answer has crossed the network.
    pub(crate) fn unpack_marks(&mut self) {
        if self.outlines.is_empty() {
            return;
        }
        let marked: Vec<(usize, Marks)> = postcard::from_bytes(&self.bytes).unwrap_or_default();
        for (at, marks) in marked {
            if let Some(outline) = self.outlines.get_mut(at) {
                outline.marks = marks;
            }
        }
    }
}

impl Position {
    /// The position after all spans.
    pub const NEWEST: Position = Position(u64::MAX, 0, 0);
}

impl Rank {
    /// The rank below which a search begins.
    pub const TOP: Rank = Rank::new(u64::MAX, TraceId(u128::MAX));

    /// Returns the rank of a trace whose anchor starts at this time.
    pub const fn new(start: u64, trace: TraceId) -> Rank {
        Rank { start, trace }
    }

    /// Returns the rank in [`Answer::next`].
    pub(crate) fn unpack(Position(start, high, low): Position) -> Rank {
        Rank::new(start, TraceId(u128::from(high) << 64 | u128::from(low)))
    }

    fn pack(self) -> Position {
        Position(self.start, (self.trace.0 >> 64) as u64, self.trace.0 as u64)
    }
}

/// Returns a key that is least for the anchor among the matching spans of a trace.
pub(crate) fn anchor_key(parent: SpanId, start: u64) -> (bool, u64) {
    (parent != SpanId(0), start)
}

impl Question {
    /// Answers from the files that an index describes. A segment may have been deleted since.
    ///
    /// # Errors
    /// Fails if the disk does.
    pub fn answer(&self, index: &Index, files: &impl Files) -> Result<Answer, Error> {
        scan::answer(self, index, files)
    }
}
