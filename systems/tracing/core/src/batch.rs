//! Checks an export, and packs its spans into blocks. This needs no store, so any thread does it.

use alloc::string::String;
use alloc::vec::Vec;

use crate::block::{Block, Summary};
use crate::index::{EXTENT_KEYS, Key};
use crate::limits::{
    BLOCK_BYTES, MAX_ORIGIN_BYTES, MAX_SERVICE_BYTES, MAX_SPAN_BYTES, MAX_SPAN_WITH_ORIGIN_BYTES,
};
use crate::otlp::{self, Encoder, Marks, Origin, Span, UNKNOWN_SERVICE};
use crate::schema::Message;
use crate::wire::{fields, repeated};

/// The warning for metrics, logs, and the names of fields from before OTLP 1.0.
const NO_SPANS: &str = "The export has no spans, but unknown fields. Spans belong in \
    resourceSpans[].scopeSpans[].spans[].";

/// The spans of an export.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Batch {
    /// The blocks with the valid spans.
    pub blocks: Vec<Block>,
    /// The number of valid spans.
    pub accepted: u64,
    /// The number of the others.
    pub rejected: u64,
    /// Why the first of those is invalid, or else a warning.
    pub reason: Option<&'static str>,
}

/// The block that is being filled.
#[derive(Default)]
struct OpenBlock {
    encoder: Encoder,
    summary: Summary,
    /// The position of the last resource whose service the summary has.
    resource: Option<usize>,
    has_marks: bool,
}

impl Batch {
    /// Packs a message `ExportTraceServiceRequest`.
    ///
    /// # Errors
    /// Returns a sentence if the message is malformed. An invalid span is only counted.
    pub fn of(export: &[u8]) -> Result<Batch, String> {
        Message::ExportTraceServiceRequest.validate(export)?;
        let (mut batch, mut open) = (Batch::default(), OpenBlock::default());
        for (origin, bytes) in otlp::spans(export) {
            let span = Span::of(bytes);
            if let Some(reason) = find_fault(&origin, &span) {
                batch.rejected += 1;
                batch.reason.get_or_insert(reason);
                continue;
            }
            batch.accepted += 1;
            open.push(&origin, &span);
            if open.is_full() {
                batch.blocks.push(core::mem::take(&mut open).finish());
            }
        }
        batch.blocks.extend((open.summary.spans > 0).then(|| open.finish()));
        if batch.accepted == 0 && has_unknown_fields(export) {
            batch.reason.get_or_insert(NO_SPANS);
        }
        Ok(batch)
    }
}

/// Returns whether a message that could hold spans has a field that OTLP does not define.
fn has_unknown_fields(export: &[u8]) -> bool {
    let has = |kind: Message, bytes| fields(bytes).any(|it| it.0 as usize > kind.fields().len());
    let mut scopes = repeated(export, 1).flat_map(|resource| repeated(resource, 2));
    has(Message::ExportTraceServiceRequest, export)
        || repeated(export, 1).any(|resource| has(Message::ResourceSpans, resource))
        || scopes.any(|scope| has(Message::ScopeSpans, scope))
}

fn find_fault(origin: &Origin, span: &Span) -> Option<&'static str> {
    let [first_url, second_url] = origin.schema_urls;
    let parts = [origin.resource, origin.scope, first_url, second_url];
    let origin_bytes: usize = parts.iter().map(|part| part.len()).sum();
    Some(match () {
        () if span.trace.0 == 0 => "A trace ID must have 16 bytes that are not all zero.",
        () if span.id.0 == 0 => "A span ID must have 8 bytes that are not all zero.",
        () if !matches!(span.parent.len(), 0 | 8) => {
            "The ID of a parent must have 8 bytes or none."
        }
        () if span.bytes.len() > MAX_SPAN_BYTES => "A span may have at most 1 MiB.",
        () if origin_bytes > MAX_ORIGIN_BYTES => {
            "A resource and a scope may have at most 192 KiB together."
        }
        () if origin_bytes + span.bytes.len() > MAX_SPAN_WITH_ORIGIN_BYTES => {
            "A span, its resource and its scope may have at most 1,088 KiB together."
        }
        () if origin.service.len() > MAX_SERVICE_BYTES => {
            "The name of a service may have at most 1,024 bytes."
        }
        () => return None,
    })
}

impl OpenBlock {
    fn push(&mut self, origin: &Origin, span: &Span) {
        // A part without a service belongs to that of its span.
        let has_service = !span.marks.is_part || origin.service != UNKNOWN_SERVICE;
        if has_service && self.resource.replace(origin.position.0) != Some(origin.position.0) {
            let service = String::from_utf8_lossy(origin.service);
            self.add(Key::service(service.as_bytes()));
            if let Err(at) = self.summary.services.binary_search_by(|it| (**it).cmp(&service)) {
                self.summary.services.insert(at, service.into());
            }
        }
        self.add(Key::trace(span.trace));
        self.add(Key::name(span.name));
        if span.is_error() {
            self.add(Key::ERROR);
        }
        if span.marks.is_part {
            self.add(Key::PART);
        }
        if !has_service {
            self.add(Key::service(UNKNOWN_SERVICE));
        }
        self.has_marks |= span.marks != Marks::default();
        let Summary { spans, starts, .. } = &mut self.summary;
        let (first, last) = if *spans == 0 { (span.start, span.start) } else { *starts };
        (*spans, *starts) = (*spans + 1, (first.min(span.start), last.max(span.start)));
        self.encoder.push(origin, span.bytes);
    }

    fn add(&mut self, Key(key): Key) {
        if let Err(at) = self.summary.keys.binary_search(&key) {
            self.summary.keys.insert(at, key);
        }
    }

    /// Returns whether it must end. A span adds at most five keys.
    fn is_full(&self) -> bool {
        self.encoder.bytes().len() >= BLOCK_BYTES || self.summary.keys.len() + 5 > EXTENT_KEYS
    }

    fn finish(self) -> Block {
        if self.has_marks {
            Block::new(self.summary, self.encoder.bytes())
        } else {
            Block::unmarked(self.summary, self.encoder.bytes())
        }
    }
}
