//! When each element of a queue was enqueued, to check the order in which a drain returns them.

use std::collections::HashMap;

use super::{Kind, RawEvent, Value};
use crate::Client;

/// The enqueues of a history so far.
#[derive(Default)]
pub(super) struct Enqueues {
    spans: HashMap<String, Span>,
    /// The element of each client's open enqueue.
    open: HashMap<Client, String>,
}

/// The events between which all enqueues of an element took effect.
struct Span {
    first_call: usize,
    last_end: usize,
    /// The number of enqueues without a result. They can take effect at any later time.
    unfinished: usize,
}

impl Enqueues {
    /// Notes the event with this index.
    pub fn note(&mut self, index: usize, event: &RawEvent) {
        let open = self.open.remove(&event.process);
        match event.kind {
            Kind::Invoke if event.f.as_deref() == Some("enqueue") => {
                let element = name(event, event.value.as_ref().unwrap_or(&Value::Nil));
                let new = Span { first_call: index, last_end: index, unfinished: 0 };
                self.spans.entry(element.clone()).or_insert(new).unfinished += 1;
                self.open.insert(event.process.clone(), element);
            }
            Kind::Ok | Kind::Fail => {
                if let Some(span) = open.and_then(|element| self.spans.get_mut(&element)) {
                    (span.last_end, span.unfinished) = (index, span.unfinished - 1);
                }
            }
            Kind::Invoke | Kind::Info => {}
        }
    }

    /// Returns whether a drain has an element after one whose enqueue began only after its own had
    /// ended.
    pub fn contradict(&self, drain: &RawEvent, elements: &[Value]) -> bool {
        let mut latest_call = 0;
        elements.iter().filter_map(|element| self.spans.get(&name(drain, element))).any(|span| {
            latest_call = latest_call.max(span.first_call);
            span.unfinished == 0 && span.last_end < latest_call
        })
    }
}

fn name(event: &RawEvent, element: &Value) -> String {
    format!("{} {element}", event.key.as_ref().unwrap_or(&Value::Nil))
}
