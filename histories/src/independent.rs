//! Histories of several objects that are independent of each other, as `jepsen.independent` records
//! them: every value is a pair `[key value]`. Each key has a verdict of its own.

use std::collections::HashMap;
use std::fmt;
use std::sync::Arc;

use serde::ser::SerializeStruct;
use serde::{Serialize, Serializer};

use crate::clients::Client;
use crate::error::{ReadError, ReadErrorKind};
use crate::read::{KeyNames, Kind, RawEvent, Recording, Value};
use crate::wording::count;

/// A report on one history.
pub trait Judgement: fmt::Display + Serialize {
    /// Returns the exit code of the program: 0 if the expectation holds, 1 if it is violated, 2 if
    /// the answer is unknown.
    fn exit_code(&self) -> u8;

    /// Returns the verdict in a few words: `linearizable`, `not serializable`.
    fn verdict(&self) -> String;
}

/// The reports on a history.
#[derive(Clone, Debug)]
pub enum Judged<R> {
    /// The history is of one object.
    Whole(R),
    /// The history is of several objects. Each report has the key of its object. There is at least
    /// one.
    ByKey(Vec<(String, R)>),
}

impl<R: Judgement> Judged<R> {
    /// Returns the most important report: of a key that violates the expectation, or else of one
    /// with an unknown answer. Of equals, it is the first.
    pub fn worst(&self) -> &R {
        match self {
            Judged::Whole(report) => report,
            Judged::ByKey(reports) => {
                let worst = reports.iter().min_by_key(|(_, report)| severity(report));
                &worst.expect("there is at least one key").1
            }
        }
    }

    /// Returns the keys with the same exit code as the worst.
    fn worst_keys(reports: &[(String, R)], worst: &R) -> Vec<String> {
        let is_worst = |(_, report): &&(String, R)| report.exit_code() == worst.exit_code();
        reports.iter().filter(is_worst).map(|(key, _)| key.clone()).collect()
    }
}

/// Returns a number that is smaller for more important reports.
fn severity(report: &impl Judgement) -> u8 {
    match report.exit_code() {
        1 => 0,
        2 => 1,
        _ => 2,
    }
}

impl<R: Judgement> Judgement for Judged<R> {
    fn exit_code(&self) -> u8 {
        self.worst().exit_code()
    }

    fn verdict(&self) -> String {
        self.worst().verdict()
    }
}

impl<R: Judgement> fmt::Display for Judged<R> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        /// More keys would make the first line hard to read.
        const SHOWN_KEYS: usize = 10;
        let Judged::ByKey(reports) = self else {
            return write!(f, "{}", self.worst());
        };
        let (worst, all) = (self.worst(), count(reports.len() as u64, "independent key"));
        if worst.exit_code() == 0 {
            return write!(f, "{}: {all}, each judged by itself", worst.verdict());
        }
        let keys = Self::worst_keys(reports, worst);
        let more = if keys.len() > SHOWN_KEYS { ", ..." } else { "" };
        let shown = keys[..keys.len().min(SHOWN_KEYS)].join(", ");
        let verdict = worst.verdict();
        write!(f, "{verdict}: {} of {all}, each judged by itself: {shown}{more}", keys.len())?;
        write!(f, "\nKey {}: {worst}", keys[0])
    }
}

/// A single report is written as itself. Those of several keys are an object with the `verdict`,
/// the number of `keys`, the keys in `failures`, and the `report` on the first of these.
impl<R: Judgement> Serialize for Judged<R> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Judged::ByKey(reports) = self else {
            return self.worst().serialize(serializer);
        };
        let worst = self.worst();
        let failures = match worst.exit_code() {
            0 => Vec::new(),
            _ => Self::worst_keys(reports, worst),
        };
        let mut object = serializer.serialize_struct("Judged", 4)?;
        object.serialize_field("verdict", &worst.verdict())?;
        object.serialize_field("keys", &reports.len())?;
        object.serialize_field("failures", &failures)?;
        object.serialize_field("report", worst)?;
        object.end()
    }
}

/// Judges a recording: as a whole, or each of its independent keys. A model with keys of its own
/// judges them together, since it says that they are independent.
pub(crate) fn judge<R>(
    recording: &Recording<'_>,
    model_has_keys: bool,
    judge: impl Fn(&Recording<'_>) -> Result<R, ReadError>,
) -> Result<Judged<R>, ReadError> {
    if first_call(recording).is_none_or(|call| pair(&call).is_none()) {
        return judge(recording).map(Judged::Whole);
    }
    let (mut events, summary) = recording.events()?;
    if events.iter().any(|(_, event)| event.kind == Kind::Invoke && pair(event).is_none()) {
        drop(events);
        return judge(recording).map(Judged::Whole);
    }
    let mut keys = Keys::default();
    let mut by_key: Vec<Vec<(u64, RawEvent)>> = Vec::new();
    for (line, event) in &mut events {
        let Some(key) = keys.take_key(*line, event)? else {
            continue; // An event without a key that ends nothing concerns no object.
        };
        if model_has_keys {
            event.key = Some(Value::Text(keys.names[key].clone()));
        } else {
            by_key.resize_with(keys.names.len(), Vec::new);
            by_key[key].push((*line, event.clone()));
        }
    }
    if model_has_keys {
        return judge(&Recording::Events(events, summary, recording.warnings())).map(Judged::Whole);
    }
    drop(events);
    let reports = keys.names.iter().zip(by_key).map(|(key, events)| {
        Ok((key.to_string(), judge(&Recording::Events(events, summary, recording.warnings()))?))
    });
    reports.collect::<Result<_, _>>().map(Judged::ByKey)
}

/// The independent keys of a history, numbered in the order in which they appear.
#[derive(Default)]
struct Keys {
    naming: KeyNames,
    names: Vec<Arc<str>>,
    numbers: HashMap<Arc<str>, usize>,
    /// The key of the last event of each client, and whether that was a call.
    last: HashMap<Client, (usize, bool)>,
}

impl Keys {
    /// Removes the key from the value of an event, and returns its number. Errors if a response has
    /// another key than its call: each key alone would seem to lack just one event.
    fn take_key(&mut self, line: u64, event: &mut RawEvent) -> Result<Option<usize>, ReadError> {
        let last = self.last.get(&event.process).copied();
        let open = last.filter(|(_, is_open)| *is_open && event.kind != Kind::Invoke);
        let named = pair(event).map(|(key, value)| (self.naming.name(key), value.clone()));
        let key = match (named, open) {
            (None, _) => last.map(|(key, _)| key),
            (Some((name, _)), Some((key, _))) if name != self.names[key] => {
                if event.kind == Kind::Ok {
                    let called = &self.names[key];
                    let what = format!("the response has the key {name}, but its call {called}");
                    return Err(ReadError { line, kind: ReadErrorKind::Mismatch(what) });
                }
                Some(key) // The pair is the reason for a failure.
            }
            (Some((name, value)), _) => {
                event.value = Some(value);
                Some(*self.numbers.entry(name).or_insert_with_key(|name| {
                    self.names.push(name.clone());
                    self.names.len() - 1
                }))
            }
        };
        if let Some(key) = key {
            self.last.insert(event.process.clone(), (key, event.kind == Kind::Invoke));
        }
        Ok(key)
    }
}

/// Returns the first call of a client.
fn first_call(recording: &Recording<'_>) -> Option<RawEvent> {
    let mut first = None;
    // An error ends the reading early. If it is a real one, the judge finds it too.
    let _ = recording.each_event(&mut |line, event| match event.kind {
        Kind::Invoke => {
            first = Some(event);
            Err(ReadError { line, kind: ReadErrorKind::UnknownFormat })
        }
        _ => Ok(()),
    });
    first
}

/// Returns the key and the value of an event, if its value is such a pair. The arguments of a
/// compare-and-set are a pair of their own, so its value must be a list.
fn pair(event: &RawEvent) -> Option<(&Value, &Value)> {
    let Value::List(parts) = event.value.as_ref()?.untagged() else {
        return None;
    };
    let [key, value] = &parts[..] else {
        return None;
    };
    let is_key = !matches!(key, Value::Nil | Value::List(_) | Value::Set(_) | Value::Map(_));
    let is_complete = event.f.as_deref() != Some("cas") || value.list().is_some();
    (event.key.is_none() && is_key && is_complete).then_some((key, value))
}
