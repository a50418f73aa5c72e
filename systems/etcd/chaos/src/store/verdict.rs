//! Checks the history of all clients.

use std::collections::BTreeMap;
use std::sync::Arc;

use faults::served::{Class, Violation, check_history};
use histories::models::{RevisionsInput, RevisionsOutput};
use histories::{Level, ModelName};

use super::history::{Event, to_json_lines};

/// What the check of a history has found.
#[derive(Clone, Debug)]
pub struct Verdict {
    /// The history as JSON lines.
    pub history: String,
    /// Whether the history is linearizable, in a line.
    pub summary: String,
    /// What the history violates.
    pub violation: Option<Violation>,
}

/// Checks that every response is valid, that revisions never decrease, and that the history is
/// linearizable: that a single store could have given these responses. The last is checked as
/// `synod verify` does it, on the JSON lines.
pub fn check(events: &[(u64, Event)]) -> Verdict {
    let history = to_json_lines(events);
    let checked = check_history(&history, ModelName::Revisions, Level::Linearizable, "store");
    let (summary, not_linearizable) =
        checked.unwrap_or_else(|error| panic!("cannot read the recorded history: {error}"));
    let safety = |text| Violation { class: Class::Safety, text: vec![text] };
    let violation = find_invalid_response(events).or_else(|| find_decreasing_revision(events));
    Verdict { history, summary, violation: violation.map(safety).or(not_linearizable) }
}

fn find_invalid_response(events: &[(u64, Event)]) -> Option<String> {
    events.iter().find_map(|(_, event)| match event {
        Event::InvalidResponse { client, what } => {
            Some(format!("client {client} got a response that no correct store gives: {what}"))
        }
        _ => None,
    })
}

/// Returns the first response with a revision that is too small. Revisions count the writes of the
/// whole store: a request that is sent after a response must not return a smaller revision, and a
/// write must return a greater one, whatever their keys.
fn find_decreasing_revision(events: &[(u64, Event)]) -> Option<String> {
    let (mut newest, mut newest_at_request) = (0, BTreeMap::new());
    for (_, event) in events {
        match event {
            Event::Request { client, .. } => drop(newest_at_request.insert(*client, newest)),
            Event::Response { client, output, revision } => {
                let before = newest_at_request.get(client).copied().unwrap_or(0);
                let is_write = matches!(output, RevisionsOutput::Written(_));
                if *revision < before || is_write && *revision == before {
                    return Some(format!(
                        "the revision decreased: client {client} sent a request after revision \
                         {before} had been returned, and the store, which {output}, answered at \
                         revision {revision}"
                    ));
                }
                newest = newest.max(*revision);
            }
            _ => {}
        }
    }
    None
}

/// A write that the store has acknowledged.
pub(super) struct AcknowledgedWrite {
    pub(super) key: Arc<str>,
    pub(super) value: i64,
    pub(super) revision: i64,
}

/// Returns all acknowledged writes.
pub(super) fn acknowledged_writes(events: &[(u64, Event)]) -> Vec<AcknowledgedWrite> {
    let mut pending: BTreeMap<u64, &RevisionsInput> = BTreeMap::new();
    let mut writes = Vec::new();
    for (_, event) in events {
        match event {
            Event::Request { client, input, .. } => drop(pending.insert(*client, input)),
            Event::Response { client, output: RevisionsOutput::Written(revision), .. } => {
                let write = pending.get(client).and_then(|input| {
                    let (key, revision) = (input.key.clone(), *revision);
                    Some(AcknowledgedWrite { key, value: input.request.writes()?, revision })
                });
                writes.extend(write);
            }
            _ => {}
        }
    }
    writes
}
