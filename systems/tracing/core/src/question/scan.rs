//! Reads the blocks that a question needs, as far as the index and the limits allow.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use files::{Error, Files};

use super::{Answer, Match, Outliner, Position, Question, Rank, anchor_key};
use crate::amendments::Amendments;
use crate::block::{self, Stored};
use crate::filter::Filter;
use crate::id::{SpanId, TraceId};
use crate::index::{Extent, Index, Key};
use crate::limits::{
    BACKUP_PART_BYTES, MAX_OUTLINES, MAX_RESULTS, MAX_SCAN_BYTES, MAX_SERVICES, MAX_TRACE_BYTES,
    MAX_TRACE_SPANS,
};
use crate::operations;
use crate::otlp::{self, Encoder, Origin, Span, UNKNOWN_SERVICE};
use crate::store::{file_name, list_segments};
use crate::synced::Slots;

pub fn answer(question: &Question, index: &Index, files: &impl Files) -> Result<Answer, Error> {
    let answer = Answer { damaged: index.totals().damaged, ..Answer::default() };
    let mut scan = Scan { index, files, answer, outliner: Outliner::default() };
    match question {
        Question::Spans(trace) => scan.spans(&[*trace])?,
        Question::Traces(traces) => scan.spans(&traces[..traces.len().min(MAX_RESULTS)])?,
        Question::Operations(service) => scan.operations(service, &[])?,
        Question::OperationsOutside(service, traces) => scan.operations(service, traces)?,
        Question::Calls(starts) => {
            scan.recent(*starts)?;
            scan.answer.next = scan.find_parts_outside(*starts);
        }
        Question::PartsOutside(starts, traces) => scan.parts_outside(*starts, traces)?,
        Question::Reports(starts, ids) => scan.reports(*starts, ids)?,
        Question::Matches(filter, before, limit) => scan.matches(filter, *before, *limit)?,
        Question::Outlines(traces) => scan.outlines(&traces[..traces.len().min(MAX_RESULTS)])?,
        Question::Retired => {}
        Question::Services => scan.services(),
        Question::Blocks(before) => scan.blocks(*before)?,
        Question::Candidates(filter, below, limit) => {
            scan.candidates(&Nomination::new(filter, None), *below, *limit)?
        }
        Question::CandidatesAndAmendments(filter, below, limit) => {
            scan.candidates(&Nomination::new(filter, None), *below, *limit)?;
            scan.amendments(filter)?;
        }
        Question::AmendedCandidates(filter, below, limit, amendments) => {
            scan.candidates(&Nomination::new(filter, Some(amendments)), *below, *limit)?
        }
        Question::Anchors(filter, traces) => {
            scan.anchors(filter, &traces[..traces.len().min(MAX_RESULTS)])?
        }
    }
    scan.answer.pack_marks();
    Ok(scan.answer)
}

/// Returns whether the export of a trace is within its share of the answers about this many traces,
/// so that no limit can have cut it.
pub fn is_surely_whole(export: &[u8], traces: usize) -> bool {
    Size { spans: otlp::spans(export).count(), bytes: export.len() }.is_below_share(2 * traces)
}

pub struct Scan<'a, F> {
    pub index: &'a Index,
    files: &'a F,
    pub answer: Answer,
    outliner: Outliner,
}

/// The rule by which a collector nominates reports as candidates.
struct Nomination<'a> {
    filter: &'a Filter,
    /// Without them, a later part stands in for its span.
    amendments: Option<&'a Amendments>,
    relaxed: Filter,
    /// The keys of the traces in which a report may count that does not match alone.
    keys: BTreeSet<Key>,
}

impl<'a> Nomination<'a> {
    fn new(filter: &'a Filter, amendments: Option<&'a Amendments>) -> Nomination<'a> {
        let keys = amendments.map(Amendments::keys).unwrap_or_default();
        Nomination { filter, amendments, relaxed: filter.relaxed(), keys }
    }

    /// Returns the filter whose keys and range each extent with a nominee has.
    fn widest(&self) -> &Filter {
        if self.amendments.is_some() { &self.relaxed } else { self.filter }
    }

    /// Returns whether an extent that passes the widest filter must be read.
    fn wants_extent(&self, extent: &Extent) -> bool {
        self.amendments.is_none()
            || self.filter.may_match(extent)
            || extent.may_have_any(&self.keys)
    }

    fn wants_block(&self, block: &Stored) -> bool {
        let passes =
            |it: &Filter| it.may_be_among(block.summary.starts, |key| block.summary.has(key));
        passes(self.widest()) && (passes(self.filter) || has_any(block, &self.keys))
    }

    /// Returns the nominees in the export of a block, each with its index there.
    fn select<'b>(&self, block: &Stored, export: &'b [u8]) -> Vec<(u64, Span<'b>)> {
        let mut nominees = match self.amendments {
            Some(amendments) => amendments.nominate(self.filter, export),
            None if has_parts(block) => self.filter.select_parts(export),
            None => Vec::new(),
        };
        nominees.extend(anchors_in(export, self.filter).into_iter().map(|(at, _, it)| (at, it)));
        nominees
    }
}

/// The amount of some spans.
#[derive(Default)]
pub struct Size {
    spans: usize,
    bytes: usize,
}

impl Size {
    pub fn add(&mut self, bytes: usize) {
        self.spans += 1;
        self.bytes += bytes;
    }

    /// Returns whether it is below one of this many equal parts of an answer's limit.
    pub fn is_below_share(&self, parts: usize) -> bool {
        self.spans < MAX_TRACE_SPANS / parts && self.bytes < MAX_TRACE_BYTES / parts
    }
}

impl<F: Files> Scan<'_, F> {
    /// Once the answer is full, each trace still gets its share, so that a giant hides no other.
    fn spans(&mut self, traces: &[TraceId]) -> Result<(), Error> {
        let keys = Vec::from_iter(traces.iter().map(|trace| Key::trace(*trace)));
        let mut sizes = BTreeMap::from_iter(traces.iter().map(|trace| (*trace, Size::default())));
        let mut total = Size::default();
        let mut encoder = Encoder::default();
        let is_wanted = |extent: &Extent| keys.iter().any(|key| extent.may_have(*key));
        self.visit(Position::NEWEST, is_wanted, |scan, block| {
            let export = scan.open(block, &keys);
            encoder.change_source();
            for (origin, span) in otlp::spans(&export) {
                let Some(own) = sizes.get_mut(&Span::of(span).trace) else { continue };
                if !total.is_below_share(1) && !own.is_below_share(2 * traces.len()) {
                    scan.answer.is_cut = true;
                    continue;
                }
                encoder.push(&origin, span);
                own.add(encoder.bytes().len() - total.bytes);
                total.add(encoder.bytes().len() - total.bytes);
            }
            !scan.answer.is_cut || traces.len() > 1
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
    fn candidates(&mut self, rule: &Nomination, below: Rank, limit: usize) -> Result<(), Error> {
        let limit = limit.clamp(1, MAX_RESULTS);
        let mut best = BTreeMap::<Rank, Match>::new();
        let floor = |best: &BTreeMap<Rank, Match>| {
            if best.len() < limit { None } else { best.keys().next().copied() }
        };
        // The bytes read to find enough candidates, and then to rule out better ones.
        let mut searched = 0;
        let mut verified = 0;
        for (segment, extent) in by_last_start(self.index, rule.widest(), below) {
            let ceiling = Rank::new(extent.starts.1.saturating_add(1), TraceId(0));
            let lowest = floor(&best);
            if lowest.is_some_and(|lowest| extent.starts.1 < lowest.start) {
                break;
            }
            if !rule.wants_extent(extent) {
                continue;
            }
            if verified >= MAX_SCAN_BYTES {
                self.answer.is_cut = true;
                break;
            }
            if searched >= self.index.steps.search_bytes {
                best = best.split_off(&ceiling);
                self.answer.next = Some(ceiling.pack());
                break;
            }
            let mut bytes = 0;
            self.visit_extent(segment, extent, |scan, block| {
                let (first, last) = block.summary.starts;
                let is_too_old = floor(&best).is_some_and(|lowest| last < lowest.start);
                let mut export = Vec::new();
                if first <= below.start && !is_too_old && rule.wants_block(block) {
                    export = scan.open(block, &[]);
                }
                bytes += export.len().max(block.bytes.len());
                for (at, Span { trace, start, .. }) in rule.select(block, &export) {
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

    /// Any part may keep a span from matching, so this also reads the parts that the filter skips.
    fn anchors(&mut self, filter: &Filter, traces: &[TraceId]) -> Result<(), Error> {
        let keys = Vec::from_iter(traces.iter().map(|trace| Key::trace(*trace)));
        let traces = BTreeSet::from_iter(traces.iter().copied());
        let mut least = BTreeMap::new();
        let mut anchors = BTreeMap::new();
        let mut parts = BTreeMap::new();
        let is_wanted = |extent: &Extent| {
            (filter.may_match(extent) || extent.may_have(Key::PART))
                && keys.iter().any(|key| extent.may_have(*key))
        };
        self.visit(Position::NEWEST, is_wanted, |scan, block| {
            let export = if has_parts(block) {
                scan.open(block, &keys)
            } else {
                scan.open_if_matching(block, filter, &keys)
            };
            for (_, origin, span) in anchors_in(&export, filter) {
                // The least part that matches is an anchor too.
                let group = (span.trace, span.marks.is_part);
                let key = anchor_key(SpanId::of(span.parent), span.start);
                if traces.contains(&span.trace) && least.get(&group).is_none_or(|it| key < *it) {
                    least.insert(group, key);
                    anchors.insert(group, scan.outliner.outline(origin.service, &span));
                }
            }
            for (part, _, _) in parts_in(block, &export) {
                if traces.contains(&part.trace) {
                    parts.insert(part.trace, part);
                }
            }
            true
        })?;
        self.answer.outlines = anchors.into_values().collect();
        self.answer.matches = parts.into_values().collect();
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
                scan.answer.outlines.extend(scan.outliner.outline_callee(&span));
            }
            true
        })
    }

    fn operations(&mut self, service: &str, skipped: &[TraceId]) -> Result<(), Error> {
        let filter = Filter { service: Some(service.into()), ..Filter::ANY };
        let skipped = BTreeSet::from_iter(skipped.iter().copied());
        let mut found = BTreeSet::new();
        let mut parts = BTreeMap::new();
        let mut scanned = 0;
        let is_wanted = |extent: &Extent| filter.may_match(extent);
        self.visit(Position::NEWEST, is_wanted, |scan, block| {
            if scanned >= MAX_SCAN_BYTES {
                scan.answer.is_cut = true;
                return false;
            }
            let export = scan.open_if_matching(block, &filter, &[]);
            scanned += export.len().max(block.bytes.len());
            let spans = filter.select(&export).into_iter().map(|(_, _, span)| span);
            let spans = spans.filter(|span| !skipped.contains(&span.trace));
            scan.answer.is_cut |= !operations::add_all(spans, &mut found);
            for (part, origin, span) in parts_in(block, &export) {
                let is_own = origin.service == service.as_bytes();
                let is_relevant = (is_own || origin.service == UNKNOWN_SERVICE)
                    && (!span.name.is_empty() || span.kind != 0);
                if !is_relevant || skipped.contains(&part.trace) {
                    continue;
                }
                if parts.len() < MAX_RESULTS {
                    parts.insert(part.trace, part);
                } else if !is_own && !parts.contains_key(&part.trace) {
                    // Only a join would show whether its name belongs to this service.
                    scan.answer.is_cut = true;
                }
            }
            true
        })?;
        self.answer.bytes = postcard::to_vec(&found).expect("A set has an encoding.");
        self.answer.matches = parts.into_values().collect();
        Ok(())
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
    pub fn visit(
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
    pub fn visit_extent(
        &mut self,
        segment: u64,
        extent: &Extent,
        mut take: impl FnMut(&mut Self, &Stored) -> bool,
    ) -> Result<bool, Error> {
        let name = file_name(segment);
        let bytes = match self.files.read(&name, extent.offset, extent.length as usize) {
            Err(Error::Missing) => {
                let oldest = list_segments(self.files)?.first().copied();
                if !Slots::read(self.files)?.expects(segment, oldest) {
                    return Ok(true); // The store has deleted it as too old.
                }
                Vec::new()
            }
            bytes => bytes?,
        };
        let blocks = block::scan(&bytes, segment, extent.offset).unwrap_or_default();
        let intact: usize = blocks.iter().map(|block| block.bytes.len()).sum();
        self.answer.damaged += extent.length - intact as u64;
        Ok(blocks.iter().rev().all(|block| take(self, block)))
    }

    /// Returns the export in a block. It is empty if there are keys, and the block has none.
    pub fn open(&mut self, block: &Stored, keys: &[Key]) -> Vec<u8> {
        if !keys.is_empty() && !keys.iter().any(|key| block.summary.has(*key)) {
            return Vec::new();
        }
        block.export().unwrap_or_else(|| {
            self.answer.damaged += block.bytes.len() as u64;
            Vec::new()
        })
    }

    /// Does the same, unless the summary of the block rules a match out.
    fn open_if_matching(&mut self, block: &Stored, filter: &Filter, keys: &[Key]) -> Vec<u8> {
        if filter.may_be_among(block.summary.starts, |key| block.summary.has(key)) {
            self.open(block, keys)
        } else {
            Vec::new()
        }
    }

    pub fn add_outline(&mut self, origin: &Origin, span: &Span) {
        let outline = self.outliner.outline(origin.service, span);
        self.answer.outlines.push(outline);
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

/// Returns the span of each trace that would be its anchor if there were only this export, and all
/// matching parts. A part may not match once it is joined, so it must hide no other span.
fn anchors_in<'a>(export: &'a [u8], filter: &Filter) -> Vec<(u64, Origin<'a>, Span<'a>)> {
    let mut spans = filter.select(export);
    spans.sort_by_cached_key(|(_, _, span)| {
        (span.trace, span.marks.is_part, anchor_key(SpanId::of(span.parent), span.start))
    });
    spans.dedup_by(|(_, _, span), (_, _, least)| span.trace == least.trace && !span.marks.is_part);
    spans
}

pub fn has_parts(block: &Stored) -> bool {
    block.summary.has(Key::PART)
}

pub fn has_any(block: &Stored, keys: &BTreeSet<Key>) -> bool {
    !keys.is_empty() && block.summary.keys.iter().any(|key| keys.contains(&Key(*key)))
}

/// Returns the parts in the export of a block, each with its place and its origin.
pub fn parts_in<'a>(block: &Stored, export: &'a [u8]) -> Vec<(Match, Origin<'a>, Span<'a>)> {
    let mut parts = Vec::new();
    if !has_parts(block) {
        return parts;
    }
    for (at, (origin, bytes)) in (0..).zip(otlp::spans(export)) {
        let span = Span::of(bytes);
        if span.marks.is_part {
            let position = Position(block.place.segment, block.place.offset, at);
            parts.push((Match { trace: span.trace, start: span.start, position }, origin, span));
        }
    }
    parts
}
