//! Which histories a correct store can produce.

use chaos::store::{Class, Event, History, check};
use histories::models::{KeyRequest, RevisionsInput, RevisionsOutput};
use model::NodeId;

/// Returns a history in which each request gets its response at once: client, key, request,
/// response, and the store's revision.
fn history(calls: &[(u64, &str, KeyRequest, RevisionsOutput, i64)]) -> Vec<(u64, Event)> {
    let history = History::default();
    for (client, key, request, output, revision) in calls.iter().cloned() {
        let input = RevisionsInput { key: key.into(), request, seen: None };
        history.record(Event::Request { client, node: NodeId(0), input });
        history.record(Event::Response { client, output, revision });
    }
    history.events()
}

const CORRECT: [(u64, &str, KeyRequest, RevisionsOutput, i64); 4] = [
    (0, "a", KeyRequest::Put { value: 10 }, RevisionsOutput::Written(2), 2),
    (1, "b", KeyRequest::Put { value: 20 }, RevisionsOutput::Written(3), 3),
    (0, "a", KeyRequest::Swap { at: 3, value: 11 }, RevisionsOutput::Found(Some((10, 2))), 3),
    (1, "a", KeyRequest::Swap { at: 2, value: 21 }, RevisionsOutput::Written(4), 4),
];

/// Returns the class and the text of the violation.
fn violation(events: &[(u64, Event)]) -> Option<(Class, String)> {
    let violation = check(events).violation;
    violation.map(|violation| (violation.class, violation.text.join(" ")))
}

#[test]
fn a_correct_history_passes_and_a_stale_read_does_not() {
    let mut events = history(&CORRECT);
    // A write without a response may take effect, and be read.
    let input =
        RevisionsInput { key: "b".into(), request: KeyRequest::Put { value: 30 }, seen: None };
    let failure = Event::Failure { client: 2, why: "connection reset".to_string() };
    events.push((1 << 40, Event::Request { client: 2, node: NodeId(1), input }));
    events.push((1 << 41, failure));
    events.push((1 << 42, Event::Fault("crash n1".to_string())));
    let input = RevisionsInput { key: "b".into(), request: KeyRequest::Get, seen: None };
    events.push((1 << 43, Event::Request { client: 0, node: NodeId(2), input }));
    let output = RevisionsOutput::Found(Some((30, 5)));
    events.push((1 << 44, Event::Response { client: 0, output, revision: 5 }));
    let verdict = check(&events);
    assert_eq!(verdict.violation, None);
    assert!(verdict.summary.starts_with("linearizable: 6 operations"), "{}", verdict.summary);
    // Revision 5 can only be the write of 30, so it must be visible.
    if let Some((_, Event::Response { output, .. })) = events.last_mut() {
        *output = RevisionsOutput::Found(Some((20, 2)));
    }
    assert!(violation(&events).is_some_and(|(class, _)| class == Class::Safety));
    assert_eq!(violation(&[]), None, "an empty history violates nothing");
}

/// Each key alone is linearizable, but the store wrote two keys at one revision, or responded from
/// a state older than one that it had returned: only all keys together show it.
#[test]
fn a_decreasing_revision_is_caught_though_every_key_is_linearizable() {
    for (output, revision) in [
        (RevisionsOutput::Written(4), 4),
        (RevisionsOutput::Written(3), 3),
        (RevisionsOutput::Found(None), 3),
    ] {
        let request = match output {
            RevisionsOutput::Written(_) => KeyRequest::Put { value: 99 },
            RevisionsOutput::Found(_) => KeyRequest::Get,
        };
        let mut calls = CORRECT.to_vec();
        calls.push((3, "c", request, output, revision));
        let (class, text) = violation(&history(&calls)).expect("The revision decreased.");
        assert_eq!(class, Class::Safety);
        assert!(text.contains("revision 4 had been returned"), "{text}");
        let last = calls.last_mut().expect("A call was appended.");
        if let RevisionsOutput::Written(at) = &mut last.3 {
            *at = 5;
        }
        last.4 = 5;
        assert_eq!(violation(&history(&calls)), None);
    }
}

#[test]
fn a_nonsensical_response_is_a_violation() {
    let mut events = history(&CORRECT);
    let last = events.last_mut().expect("The history has events.");
    last.1 = Event::InvalidResponse { client: 1, what: "two puts".to_string() };
    let (class, text) = violation(&events).expect("No correct store responds like this.");
    assert_eq!(class, Class::Safety);
    assert!(text.contains("two puts"), "{text}");
}
