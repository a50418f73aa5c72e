//! What one collector answers from its own segments. A reader combines the answers of all.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use files::{Error, Files};
use serde::{Deserialize, Serialize};

use crate::block::{self, Stored};
use crate::filter::Filter;
use crate::id::{SpanId, TraceId};
use crate::index::{Extent, Index, Key};
use crate::limits::{
    BACKUP_PART_BYTES, MAX_OUTLINE_NAME_BYTES, MAX_OUTLINES, MAX_RESULTS, MAX_SCAN_BYTES,
    MAX_SERVICES, MAX_TRACE_BYTES, MAX_TRACE_SPANS,
};
use crate::otlp::{self, Encoder, Origin, Span};
use crate::store::file_name;

/// A question to a collector. All are answered from the newest spans to the oldest.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Question {
    /// Asks for the spans of a trace, as an export in [`Answer::bytes`].
    Spans(TraceId),
    /// Asks for at most this many traces with a matching span before a position.
    Matches(Filter, Position, usize),
    /// Asks for the outlines of these traces.
    Outlines(Vec<TraceId>),
    /// Asks for the outlines of the newest spans that start in this range.
    Recent((u64, u64)),
    /// Asks for the names of the services.
    Services,
    /// Asks for whole blocks before a position, in [`Answer::bytes`].
    Blocks(Position),
}

/// The place of a span: its segment, the offset of its block, and its index in the block.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub struct Position(pub u64, pub u64, pub u64);

/// The answer to a question. Each question fills only its own fields.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Answer {
    /// An export, or blocks.
    pub bytes: Vec<u8>,
    /// The newest matching span of each trace.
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
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Match {
    /// Its trace.
    pub trace: TraceId,
    /// Its start.
    pub start: u64,
    /// Its place.
    pub position: Position,
}

/// A span without its attributes. Repeats of a span are equal.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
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
}

impl Position {
    /// The position after all spans.
    pub const NEWEST: Position = Position(u64::MAX, 0, 0);
}

impl Question {
    /// Answers from the files that an index describes. A segment may have been deleted since.
    ///
    /// # Errors
    /// Fails if the disk does.
    pub fn answer(&self, index: &Index, files: &impl Files) -> Result<Answer, Error> {
        let answer = Answer { damaged: index.totals().damaged, ..Answer::default() };
        let mut scan = Scan { index, files, answer, texts: BTreeSet::new() };
        match self {
            Question::Spans(trace) => scan.spans(*trace)?,
            Question::Matches(filter, before, limit) => scan.matches(filter, *before, *limit)?,
            Question::Outlines(traces) => {
                scan.outlines(&traces[..traces.len().min(MAX_RESULTS)])?
            }
            Question::Recent(starts) => scan.recent(*starts)?,
            Question::Services => scan.services(),
            Question::Blocks(before) => scan.blocks(*before)?,
        }
        Ok(scan.answer)
    }
}

struct Scan<'a, F> {
    index: &'a Index,
    files: &'a F,
    answer: Answer,
    /// The texts of the outlines, each once.
    texts: BTreeSet<Arc<str>>,
}

impl<F: Files> Scan<'_, F> {
    fn spans(&mut self, trace: TraceId) -> Result<(), Error> {
        let (key, mut encoder, mut count) = (Key::trace(trace), Encoder::default(), 0);
        let is_wanted = |extent: &Extent| extent.may_have(key);
        self.visit(Position::NEWEST, is_wanted, |scan, block| {
            let export = scan.open(block, &[key]);
            encoder.change_source();
            for (origin, span) in otlp::spans(&export).filter(|it| Span::of(it.1).trace == trace) {
                if count == MAX_TRACE_SPANS || encoder.bytes().len() >= MAX_TRACE_BYTES {
                    scan.answer.is_cut = true;
                    return false;
                }
                count += 1;
                encoder.push(&origin, span);
            }
            true
        })?;
        self.answer.bytes = encoder.finish();
        Ok(())
    }

    fn matches(&mut self, filter: &Filter, before: Position, limit: usize) -> Result<(), Error> {
        let (mut found, mut scanned) = (BTreeSet::new(), 0);
        let is_wanted = |extent: &Extent| filter.may_match(extent);
        self.visit(before, is_wanted, |scan, block| {
            let export = scan.open(block, &[]);
            let place = |at| Position(block.place.segment, block.place.offset, at);
            let (mut matches, mut resource, mut left) = (Vec::new(), None, None);
            for (at, (origin, span)) in (0..).zip(otlp::spans(&export)) {
                if resource.replace(origin.position.0) != Some(origin.position.0) {
                    left = filter.left_to_spans(&origin);
                }
                let Some(left) = left.as_ref().filter(|_| place(at) < before) else { continue };
                let span = Span::of(span);
                if filter.matches(&span, left) {
                    matches.push(Match {
                        trace: span.trace,
                        start: span.start,
                        position: place(at),
                    });
                }
            }
            for own in matches.into_iter().rev().filter(|it| found.insert(it.trace)) {
                if scan.answer.matches.len() >= limit.min(MAX_RESULTS) {
                    scan.answer.next = Some(place(own.position.2 + 1));
                    return false;
                }
                scan.answer.matches.push(own);
            }
            scanned += export.len();
            scan.answer.next = (scanned >= MAX_SCAN_BYTES).then(|| place(0));
            scan.answer.next.is_none()
        })
    }

    /// Once the answer is full, each trace still gets its share, so that a giant hides no other.
    fn outlines(&mut self, traces: &[TraceId]) -> Result<(), Error> {
        let keys = Vec::from_iter(traces.iter().map(|trace| Key::trace(*trace)));
        let mut counts = BTreeMap::from_iter(traces.iter().map(|trace| (*trace, 0)));
        let share = MAX_OUTLINES / 2 / traces.len().max(1);
        let is_wanted = |extent: &Extent| keys.iter().any(|key| extent.may_have(*key));
        self.visit(Position::NEWEST, is_wanted, |scan, block| {
            for (origin, span) in otlp::spans(&scan.open(block, &keys)) {
                let span = Span::of(span);
                let Some(count) = counts.get_mut(&span.trace) else { continue };
                *count += 1;
                match *count <= share || scan.answer.outlines.len() < MAX_OUTLINES {
                    true => scan.add_outline(&origin, &span),
                    false => scan.answer.is_cut = true,
                }
            }
            true
        })
    }

    fn recent(&mut self, starts: (u64, u64)) -> Result<(), Error> {
        let (filter, mut scanned) = (Filter { starts, ..Filter::ANY }, 0);
        let is_wanted = |extent: &Extent| filter.may_match(extent);
        self.visit(Position::NEWEST, is_wanted, |scan, block| {
            if scan.answer.outlines.len() >= MAX_OUTLINES || scanned >= MAX_SCAN_BYTES {
                scan.answer.is_cut = true;
                return false;
            }
            let export = scan.open(block, &[]);
            scanned += export.len();
            let spans = otlp::spans(&export).map(|(origin, span)| (origin, Span::of(span)));
            for (origin, span) in spans.filter(|(_, span)| filter.matches(span, &[])) {
                scan.add_outline(&origin, &span);
            }
            true
        })
    }

    fn services(&mut self) {
        for name in self.index.segments().rev().flat_map(|segment| segment.services.iter()) {
            match self.answer.services.len() {
                _ if self.answer.services.contains(name) => {}
                MAX_SERVICES => self.answer.is_cut = true,
                _ => _ = self.answer.services.insert(name.clone()),
            }
        }
    }

    fn blocks(&mut self, before: Position) -> Result<(), Error> {
        let is_wanted = |_: &Extent| true;
        self.visit(before, is_wanted, |Scan { answer, .. }, block| {
            answer.bytes.extend_from_slice(block.bytes);
            let position = Position(block.place.segment, block.place.offset, 0);
            answer.next = (answer.bytes.len() >= BACKUP_PART_BYTES).then_some(position);
            answer.next.is_none()
        })
    }

    /// Passes the blocks of the wanted extents to `take`, the newest first, until it returns false.
    fn visit(
        &mut self,
        before: Position,
        is_wanted: impl Fn(&Extent) -> bool,
        mut take: impl FnMut(&mut Self, &Stored) -> bool,
    ) -> Result<(), Error> {
        let index = self.index;
        for segment in index.segments().rev() {
            let is_before = |offset| Position(segment.number, offset, 0) < before;
            let extents = segment.extents.iter().rev();
            for extent in extents.filter(|it| is_before(it.offset) && is_wanted(it)) {
                let name = file_name(segment.number);
                let bytes = match self.files.read(&name, extent.offset, extent.length as usize) {
                    Err(Error::Missing) => break,
                    bytes => bytes?,
                };
                let blocks = block::scan(&bytes, segment.number, extent.offset).unwrap_or_default();
                let intact: usize = blocks.iter().map(|block| block.bytes.len()).sum();
                self.answer.damaged += extent.length - intact as u64;
                let mut earlier = blocks.iter().rev().filter(|it| is_before(it.place.offset));
                if !earlier.all(|block| take(self, block)) {
                    return Ok(());
                }
            }
        }
        Ok(())
    }

    /// Returns the export in a block. It is empty if there are keys, and the block has none.
    fn open(&mut self, block: &Stored, keys: &[Key]) -> Vec<u8> {
        let has = |key: &Key| block.summary.keys.binary_search(&key.0).is_ok();
        if !keys.is_empty() && !keys.iter().any(has) {
            return Vec::new();
        }
        block.export().unwrap_or_else(|| {
            self.answer.damaged += block.bytes.len() as u64;
            Vec::new()
        })
    }

    fn add_outline(&mut self, origin: &Origin, span: &Span) {
        let name = &span.name[..span.name.len().min(MAX_OUTLINE_NAME_BYTES)];
        let [service, name] = [origin.service, name].map(|bytes| {
            let text = String::from_utf8_lossy(bytes);
            self.texts.get(&*text).cloned().unwrap_or_else(|| {
                let text = Arc::<str>::from(text);
                self.texts.insert(text.clone());
                text
            })
        });
        let Span { trace, id, start, .. } = *span;
        let (parent, duration, is_error) =
            (SpanId::of(span.parent), span.duration(), span.is_error());
        let outline = Outline { trace, id, parent, start, duration, service, name, is_error };
        self.answer.outlines.push(outline);
    }
}
