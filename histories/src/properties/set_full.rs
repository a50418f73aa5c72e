//! A set to which clients add distinct elements, and that they read as a whole while others add
//! (`jepsen.checker/set-full`).
//!
//! An element is known once its add or a read that returned it has ended. What becomes of it shows
//! in the last reads, in the order of their calls:
//!
//! - **stable**: the last read returned it. It was *stale* if an earlier read that began after the
//!   element was known did not.
//! - **lost**: the last read, which began after it was known, did not return it.
//! - **never-read**: no read began after it was known, or it never was.

use std::collections::{HashMap, HashSet};

use super::report::Finding;
use super::{PropertyOptions, RecordedHistory, completed, list, name, possible};
use crate::read::Value;

/// An element that a client tried to add.
#[derive(Default)]
struct Element {
    name: String,
    /// When the first operation ended that proves that the element exists.
    known: Option<u64>,
    /// The last call of a read that returned the element, and of one that did not.
    last_present: Option<u64>,
    last_absent: Option<u64>,
}

impl Element {
    fn is_stable(&self) -> bool {
        self.last_present.is_some() && self.last_present > self.last_absent
    }

    /// Returns whether a read did not return the element although it was known before.
    fn was_missed(&self) -> bool {
        self.known.is_some() && self.last_absent > self.known
    }

    fn is_lost(&self) -> bool {
        !self.is_stable() && self.was_missed()
    }
}

/// Checks that no element was lost, and if asked for, that no read was stale.
pub(super) fn check(history: &RecordedHistory, options: PropertyOptions) -> Finding {
    let mut elements: Vec<Element> = Vec::new();
    let mut numbers = HashMap::new();
    let mut called = Vec::new();
    for operation in possible(history, |f| f == "add") {
        let name = operation.input.value.to_string();
        let number = *numbers.entry(name.clone()).or_insert(elements.len());
        if number == elements.len() {
            elements.push(Element { name, ..Element::default() });
            called.push(operation.called);
        }
        let ended = operation.returned();
        let known = &mut elements[number].known;
        *known = known.iter().copied().chain(ended).min();
    }
    let mut violations = Vec::new();
    for (operation, output) in completed(history, |f| f == "read") {
        // The vocabulary admits no other result than nil, which Clojure takes for an empty set.
        let read = output.list().unwrap_or_default();
        let ended = operation.returned();
        let mut present = HashSet::new();
        for element in read.iter().map(Value::to_string) {
            match numbers.get(&element) {
                None => violations.push(format!(
                    "{} returned {element}, which no client added.",
                    name(history, operation)
                )),
                Some(&number) if !present.insert(number) => violations
                    .push(format!("{} returned {element} twice.", name(history, operation))),
                Some(&number) if Some(called[number]) > ended => violations.push(format!(
                    "{} returned {element} before any client added it.",
                    name(history, operation)
                )),
                Some(_) => {}
            }
        }
        for (number, element) in elements.iter_mut().enumerate() {
            if present.contains(&number) {
                element.known = element.known.iter().copied().chain(ended).min();
                element.last_present = element.last_present.max(Some(operation.called));
            } else if Some(called[number]) < ended {
                element.last_absent = element.last_absent.max(Some(operation.called));
            }
        }
    }
    conclude(&elements, violations, options)
}

fn conclude(
    elements: &[Element],
    mut violations: Vec<String>,
    options: PropertyOptions,
) -> Finding {
    let select = |is_wanted: &dyn Fn(&Element) -> bool| -> Vec<String> {
        let wanted = elements.iter().filter(|element| is_wanted(element));
        wanted.map(|element| element.name.clone()).collect()
    };
    let stable = select(&Element::is_stable).len();
    let stale = select(&|element| element.is_stable() && element.was_missed());
    let lost = select(&Element::is_lost);
    let never_read = select(&|element| !element.is_stable() && !element.is_lost());
    let counts = [
        ("elements", elements.len()),
        ("stable", stable),
        ("stale", stale.len()),
        ("lost", lost.len()),
        ("never read", never_read.len()),
    ];
    let is_violated = !violations.is_empty() || !lost.is_empty();
    let mut notes = Vec::new();
    for (names, what, is_violation) in [
        (lost, "Lost, since no read returned them any more", true),
        (
            stale,
            "Stale, since a read missed them and a later one did not",
            options.forbids_stale_reads,
        ),
        (never_read, "Never read after they were known to exist", false),
    ] {
        if !names.is_empty() {
            let line = format!("{what}: {}.", list(names));
            if is_violation { violations.push(line) } else { notes.push(line) }
        }
    }
    let mut finding = match (stable, is_violated) {
        (0, false) => Finding::unknown("No read shows that an element stays in the set."),
        _ => Finding::new([], violations),
    };
    finding.counts = counts.into_iter().collect();
    finding.explanation.extend(notes);
    finding
}
