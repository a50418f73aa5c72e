//! Adds the events that some recorders leave out.
//!
//! - **An end without a call**, as in histories that list only what succeeded. The operation counts
//!   as called right after the event before it of the same client, or before the whole history. It
//!   was not called earlier, so no order is assumed that the history does not prove.
//! - **Ends without a client** belong to a client each.
//! - **`drain`** takes all elements of a queue and stands for a `dequeue` of each, and one more
//!   that finds the queue empty. If other clients were active meanwhile, these may have happened in
//!   any order.

use std::collections::HashMap;

use super::enqueues::Enqueues;
use super::event::Kind;
use super::raw_event::RawEvent;
use super::value::Value;
use super::warnings::Warnings;
use crate::clients::Client;

/// Returns the events with those that were left out, or `None` if none was. A recorder that writes
/// calls writes all of them, so a response without one raises a warning if others have theirs.
pub(super) fn complete(
    events: Vec<(u64, RawEvent)>,
    warnings: &Warnings,
) -> Option<Vec<(u64, RawEvent)>> {
    let mut completion = Completion {
        previous: HashMap::new(),
        open: HashMap::new(),
        enqueued: 0,
        changed: false,
        events: Vec::new(),
        enqueues: Enqueues::default(),
    };
    let mut expects_calls = events.iter().any(|(_, event)| event.kind == Kind::Invoke);
    if !expects_calls {
        warnings.add(
            "the history has no calls, so any operation may have begun at any earlier time, and a \
             stale read cannot be found. Record a call before each request"
                .into(),
        );
    }
    for (index, (line, event)) in events.into_iter().enumerate() {
        if expects_calls && event.kind == Kind::Ok && !completion.open.contains_key(&event.process)
        {
            expects_calls = false;
            warnings.add(format!(
                "line {line}: process {} has a response without a call, so the operation may have \
                 begun at any earlier time. Check that a call and its response name one process",
                event.process
            ));
        }
        completion.add(index, line, event);
    }
    let drains: Vec<Client> = completion.open.keys().cloned().collect();
    for client in drains {
        if let Some(Open::Drain { place, line }) = completion.open.remove(&client) {
            completion.take_unknown(&client, place, line);
        }
    }
    completion.events.sort_by_key(|(place, ..)| *place);
    let events = completion.events.into_iter().map(|(_, line, event)| (line, event)).collect();
    completion.changed.then_some(events)
}

/// Where an event belongs: [`BEFORE_ALL`], or a number made by [`at`] or [`after`].
type Place = usize;

const BEFORE_ALL: Place = 0;

/// Returns the place of the event with this index in the text.
fn at(index: usize) -> Place {
    2 * index + 1
}

/// Returns the place after the event with this index, before the next one.
fn after(index: usize) -> Place {
    2 * index + 2
}

/// An operation that a client has called.
enum Open {
    Operation,
    Drain { place: Place, line: u64 },
}

struct Completion {
    /// For each client, the index and the type of its last event.
    previous: HashMap<Client, (usize, Kind)>,
    open: HashMap<Client, Open>,
    /// How many elements clients tried to add.
    enqueued: usize,
    enqueues: Enqueues,
    changed: bool,
    events: Vec<(Place, u64, RawEvent)>,
}

impl Completion {
    fn add(&mut self, index: usize, line: u64, event: RawEvent) {
        let (client, place) = (event.process.clone(), at(index));
        let is_drain = event.f.as_deref() == Some("drain");
        self.enqueued += usize::from(event.f.as_deref() == Some("enqueue"));
        self.enqueues.note(index, &event);
        if event.kind == Kind::Invoke {
            let open = if is_drain { Open::Drain { place, line } } else { Open::Operation };
            self.open.insert(client.clone(), open);
            self.previous.insert(client, (index, event.kind));
            if is_drain {
                self.changed = true;
            } else {
                self.events.push((place, line, event));
            }
            return;
        }
        let previous = self.previous.insert(client.clone(), (index, event.kind));
        match self.open.remove(&client) {
            Some(Open::Operation) => self.events.push((place, line, event)),
            Some(Open::Drain { place: called, line: since }) => match event.kind {
                Kind::Ok => self.take(called, since, place, line, &event),
                Kind::Info => self.take_unknown(&client, called, since),
                Kind::Invoke | Kind::Fail => {}
            },
            None => self.add_call(previous, place, line, event),
        }
    }

    /// Adds an event that ends an operation without a call, and the call. An operation that had no
    /// effect is left out.
    fn add_call(
        &mut self,
        previous: Option<(usize, Kind)>,
        place: Place,
        line: u64,
        event: RawEvent,
    ) {
        if matches!(previous, Some((_, Kind::Info))) {
            // This may be a late response to the operation that the client gave up, so it stays an
            // error.
            self.events.push((place, line, event));
            return;
        }
        self.changed = true;
        let has_no_value = matches!(event.value, None | Some(Value::Nil));
        if event.kind == Kind::Fail || event.kind == Kind::Info && has_no_value {
            return;
        }
        let is_unnamed = event.process == Client::unnamed();
        let process = match is_unnamed {
            true => Client::Named(format!("of line {line}").into()),
            false => event.process.clone(),
        };
        let called = match previous {
            Some((index, _)) if !is_unnamed => after(index),
            _ => BEFORE_ALL,
        };
        let call = RawEvent { process: process.clone(), kind: Kind::Invoke, ..event.clone() };
        self.events.push((called, line, call));
        self.events.push((place, line, RawEvent { process, ..event }));
    }

    /// Adds a dequeue of each element that a drain returned, and one that finds the queue empty.
    /// Without the last one, a queue could lose its newest elements unnoticed.
    fn take(&mut self, called: Place, since: u64, ended: Place, line: u64, event: &RawEvent) {
        let Some(elements) = event.value.as_ref().and_then(Value::list) else {
            // The model rejects a call of `drain`.
            let f = Some("drain".into());
            return self.events.push((
                ended,
                line,
                RawEvent { kind: Kind::Invoke, f, ..event.clone() },
            ));
        };
        // The dequeues follow each other at the end if no event of another client came in between.
        // Otherwise they overlap, unless their order is wrong wherever they are placed.
        let is_serial = called + 2 == ended || self.enqueues.contradict(event, elements);
        for (number, element) in (1..).zip(elements.iter().chain([&Value::Nil])) {
            let process = match is_serial {
                true => event.process.clone(),
                false => Client::Named(format!("{}, element {number}", event.process).into()),
            };
            let dequeue = |kind, value| RawEvent {
                process: process.clone(),
                kind,
                f: Some("dequeue".into()),
                key: event.key.clone(),
                value: Some(value),
                error: Value::Nil,
            };
            let place = if is_serial { ended } else { called };
            self.events.push((place, since, dequeue(Kind::Invoke, Value::Nil)));
            self.events.push((ended, line, dequeue(Kind::Ok, element.clone())));
        }
    }

    /// Adds dequeues without a response for a drain whose result is unknown: it may have taken
    /// every element.
    fn take_unknown(&mut self, client: &Client, called: Place, line: u64) {
        for number in 1..=self.enqueued {
            let process = Client::Named(format!("{client}, element {number}").into());
            let f = Some("dequeue".into());
            let (value, error) = (None, Value::Nil);
            let call = RawEvent { process, kind: Kind::Invoke, f, key: None, value, error };
            self.events.push((called, line, call));
        }
    }
}
