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
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Question {
    /// Asks for the spans of a trace, as an export in [`Answer::bytes`].
    Spans(TraceId),
    /// Asks for at most this many traces with a matching span before a position, in the order of
    /// arrival. Only collectors of the first release ask this.
    Matches(Filter, Position, usize),
    /// Asks for the outlines of these traces.
    Outlines(Vec<TraceId>),
    /// Asks for the outlines of the newest spans that start in this range.
    Recent((u64, u64)),
    /// Asks for the names of the services.
    Services,
    /// Asks for whole blocks before a position, in [`Answer::bytes`].
    Blocks(Position),
    /// Asks for the highest ranks that matching traces may have below a rank, at most this many.
    /// [`Answer::next`] holds the rank down to which [`Answer::matches`] is complete.
    Candidates(Filter, Rank, usize),
    /// Asks for the outlines of the spans that may give these traces their ranks.
    Anchors(Filter, Vec<TraceId>),
}

/// The place of a trace in the results of a search, which list the highest first. Its *anchor*
/// decides: the root if that matches, and otherwise the earliest matching span.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[non_exhaustive]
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
    /// An export, or blocks.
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
            Question::Candidates(filter, below, limit) => {
                scan.candidates(filter, *below, (*limit).clamp(1, MAX_RESULTS))?
            }
            Question::Anchors(filter, traces) => {
                scan.anchors(filter, &traces[..traces.len().min(MAX_RESULTS)])?
            }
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
            let matches = filter.select(&export).into_iter().map(|(at, _, span)| Match {
                trace: span.trace,
                start: span.start,
                position: place(at),
            });
            for own in matches.rev().filter(|it| it.position < before && found.insert(it.trace)) {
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

    /// Reads extents in the order of their last starts, until none can have a higher rank.
    fn candidates(&mut self, filter: &Filter, below: Rank, limit: usize) -> Result<(), Error> {
        let mut best = BTreeMap::<Rank, Match>::new();
        let floor = |best: &BTreeMap<Rank, Match>| {
            if best.len() < limit { None } else { best.keys().next().copied() }
        };
        // The bytes read to find enough candidates, and then to rule out better ones.
        let mut searched = 0;
        let mut verified = 0;
        for (segment, extent) in by_last_start(self.index, filter, below) {
            let ceiling = Rank::new(extent.starts.1.saturating_add(1), TraceId(0));
            let lowest = floor(&best);
            if lowest.is_some_and(|lowest| extent.starts.1 < lowest.start) {
                break;
            }
            if verified >= MAX_SCAN_BYTES {
                self.answer.is_cut = true;
                break;
            }
            if searched >= MAX_SCAN_BYTES {
                best = best.split_off(&ceiling);
                self.answer.next = Some(ceiling.pack());
                break;
            }
            let mut bytes = 0;
            self.visit_extent(segment, extent, |scan, block| {
                let (first, last) = block.summary.starts;
                let is_too_old = floor(&best).is_some_and(|lowest| last < lowest.start);
                let mut export = Vec::new();
                if first <= below.start && !is_too_old {
                    export = scan.open_if_matching(block, filter, &[]);
                }
                bytes += export.len().max(block.bytes.len());
                for (at, _, Span { trace, start, .. }) in anchors_in(&export, filter) {
                    let rank = Rank::new(start, trace);
                    if rank < below {
                        let position = Position(segment, block.place.offset, at);
                        best.insert(rank, Match { trace, start, position });
                    }
                    if best.len() > limit {
                        best.pop_first();
                    }
                }
                true
            })?;
            if lowest.is_some() {
                verified += bytes;
            } else if ceiling < below {
                // An extent that reaches above `below` is free, so that each page makes progress.
                searched += bytes;
            }
        }
        self.answer.next = self.answer.next.or(floor(&best).map(Rank::pack));
        self.answer.matches = best.into_values().rev().collect();
        Ok(())
    }

    fn anchors(&mut self, filter: &Filter, traces: &[TraceId]) -> Result<(), Error> {
        let keys = Vec::from_iter(traces.iter().map(|trace| Key::trace(*trace)));
        let mut least = BTreeMap::from_iter(traces.iter().map(|trace| (*trace, None)));
        let mut anchors = BTreeMap::new();
        let is_wanted = |extent: &Extent| {
            filter.may_match(extent) && keys.iter().any(|key| extent.may_have(*key))
        };
        self.visit(Position::NEWEST, is_wanted, |scan, block| {
            let export = scan.open_if_matching(block, filter, &keys);
            for (_, origin, span) in anchors_in(&export, filter) {
                let Some(least) = least.get_mut(&span.trace) else { continue };
                let key = anchor_key(SpanId::of(span.parent), span.start);
                if least.is_none_or(|least| key < least) {
                    *least = Some(key);
                    anchors.insert(span.trace, scan.outline(&origin, &span));
                }
            }
            true
        })?;
        self.answer.outlines = anchors.into_values().collect();
        Ok(())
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
                let take_earlier = |scan: &mut Self, block: &Stored| {
                    !is_before(block.place.offset) || take(scan, block)
                };
                if !self.visit_extent(segment.number, extent, take_earlier)? {
                    return Ok(());
                }
            }
        }
        Ok(())
    }

    /// Does the same for one extent. Returns whether `take` wants more.
    fn visit_extent(
        &mut self,
        segment: u64,
        extent: &Extent,
        mut take: impl FnMut(&mut Self, &Stored) -> bool,
    ) -> Result<bool, Error> {
        let name = file_name(segment);
        let bytes = match self.files.read(&name, extent.offset, extent.length as usize) {
            Err(Error::Missing) => return Ok(true),
            bytes => bytes?,
        };
        let blocks = block::scan(&bytes, segment, extent.offset).unwrap_or_default();
        let intact: usize = blocks.iter().map(|block| block.bytes.len()).sum();
        self.answer.damaged += extent.length - intact as u64;
        Ok(blocks.iter().rev().all(|block| take(self, block)))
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

    /// Does the same, unless the summary of the block rules a match out.
    fn open_if_matching(&mut self, block: &Stored, filter: &Filter, keys: &[Key]) -> Vec<u8> {
        let has = |key: Key| block.summary.keys.binary_search(&key.0).is_ok();
        if filter.may_be_among(block.summary.starts, has) {
            self.open(block, keys)
        } else {
            Vec::new()
        }
    }

    fn add_outline(&mut self, origin: &Origin, span: &Span) {
        let outline = self.outline(origin, span);
        self.answer.outlines.push(outline);
    }

    fn outline(&mut self, origin: &Origin, span: &Span) -> Outline {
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
        Outline { trace, id, parent, start, duration, service, name, is_error }
    }
}

/// Returns the extents that may have a match below a rank, with their segments, the latest first.
fn by_last_start<'a>(index: &'a Index, filter: &Filter, below: Rank) -> Vec<(u64, &'a Extent)> {
    let mut extents = Vec::new();
    for segment in index.segments().rev() {
        for extent in segment.extents.iter().rev() {
            if extent.starts.0 <= below.start && filter.may_match(extent) {
                extents.push((segment.number, &**extent));
            }
        }
    }
    extents.sort_by_key(|(_, extent)| core::cmp::Reverse(extent.starts.1));
    extents
}

/// Returns the span of each trace that would be its anchor if there were only this export.
fn anchors_in<'a>(export: &'a [u8], filter: &Filter) -> Vec<(u64, Origin<'a>, Span<'a>)> {
    let mut spans = filter.select(export);
    spans.sort_by_cached_key(|(_, _, it)| (it.trace, anchor_key(SpanId::of(it.parent), it.start)));
    spans.dedup_by_key(|(_, _, span)| span.trace);
    spans
}
