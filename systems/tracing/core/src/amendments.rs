//! The parts that may change whether their spans match a search.
//!
//! A trace is paged by the start of a span, which only the first report of that span has. The
//! collector of that report may have no other part, and so cannot tell that the span matters. The
//! reader therefore gathers the amendments of all collectors, whatever their times, and passes them
//! on with each request for candidates.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::filter::Filter;
use crate::id::{SpanId, TraceId};
use crate::index::Key;
use crate::otlp::{Origin, Span};

/// The spans that parts may change, with respect to one filter.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Amendments {
    /// The IDs in the parts that meet a condition, so that their spans may match after all.
    completed: BTreeSet<(TraceId, SpanId)>,
    /// The traces in which a part may keep its span from matching, so that another is the anchor.
    contradicted: BTreeSet<TraceId>,
}

impl Amendments {
    /// Notes a part, if it may change whether its span matches.
    pub(crate) fn add(&mut self, filter: &Filter, origin: &Origin, part: &Span) {
        if !filter.admits_part_from(origin) {
            return;
        }
        if filter.is_supplied_by(part) {
            self.completed.insert((part.trace, part.id));
        }
        if filter.may_be_contradicted_by(origin, part) {
            self.contradicted.insert(part.trace);
        }
    }

    pub(crate) fn append(&mut self, mut other: Amendments) {
        self.completed.append(&mut other.completed);
        self.contradicted.append(&mut other.contradicted);
    }

    pub(crate) fn len(&self) -> usize {
        self.completed.len() + self.contradicted.len()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns the keys of the traces that have nominees which do not match alone.
    pub(crate) fn keys(&self) -> BTreeSet<Key> {
        self.completed.iter().map(|(trace, _)| Key::trace(*trace)).collect()
    }

    /// Returns the reports in an export that joining may make anchors, each with its index there.
    pub(crate) fn nominate<'a>(&self, filter: &Filter, export: &'a [u8]) -> Vec<(u64, Span<'a>)> {
        let mut nominees = Vec::new();
        for (at, origin, span) in filter.relaxed().select(export) {
            // The part of a server's half may have the ID of the client's.
            let ids = [span.id, span.id.server_half()];
            let is_completed = ids.iter().any(|id| self.completed.contains(&(span.trace, *id)));
            let may_grow = span.marks.is_part && filter.duration.0 > 0;
            let may_step_in =
                self.contradicted.contains(&span.trace) && filter.accepts(&origin, &span);
            if is_completed || may_grow || may_step_in {
                nominees.push((at, span));
            }
        }
        nominees
    }
}
