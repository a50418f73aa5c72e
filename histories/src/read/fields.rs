//! The fields of an event, from an EDN map or a JSON object.
//!
//! Recorders add fields of their own, so unknown ones are skipped. A field that is probably one of
//! ours under another name is an error: without it, a wrong history could seem right.

use super::event::Kind;
use super::raw_event::{RawEvent, RawLine};
use super::value::Value;
use crate::clients::Client;
use crate::wording::is_misspelling;

/// The names of our fields.
const NAMES: [&str; 7] = ["process", "type", "f", "key", "value", "error", "time"];

/// Other names under which recorders write a time or a position. They only serve the warning about
/// times that go back.
const TIMES: [&str; 6] = ["time", "timestamp", "ts", "time_ns", "time_ms", "index"];

/// The fields that have been read so far.
#[derive(Default)]
pub(super) struct Fields {
    /// The value of each of [`NAMES`].
    values: [Option<Value>; NAMES.len()],
    /// The unknown names that resemble one of ours, each with the index of that one.
    doubtful: Vec<(String, usize)>,
    /// The first field of [`TIMES`].
    other_time: Option<Value>,
}

impl Fields {
    /// Adds a field. Errors if the event already has it.
    pub(super) fn add(&mut self, name: &str, value: Value) -> Result<(), String> {
        let Some(index) = NAMES.iter().position(|known| *known == name) else {
            let resembled = NAMES.iter().position(|known| resembles(name, known));
            self.doubtful.extend(resembled.map(|index| (name.to_owned(), index)));
            if TIMES.iter().any(|time| name.eq_ignore_ascii_case(time)) {
                self.other_time.get_or_insert(value);
            }
            return Ok(());
        };
        match self.values[index].replace(value) {
            Some(_) => Err(format!("the event has the field {name:?} twice")),
            None => Ok(()),
        }
    }

    /// Returns the event. Errors say which field is missing or invalid.
    pub(super) fn finish(self) -> Result<RawLine, String> {
        let mistaken = self.doubtful.iter().find(|(name, index)| {
            self.values[*index].is_none() || name.eq_ignore_ascii_case(NAMES[*index])
        });
        let [process, kind, f, key, value, error, time] = self.values;
        let process = process.map_or_else(|| Ok(Client::unnamed()), client)?;
        if process.is_nemesis() {
            return Ok(RawLine::Nemesis);
        }
        if let Some((name, index)) = mistaken {
            return Err(format!(
                "the event has a field {name:?}; rename it to {:?}",
                NAMES[*index]
            ));
        }
        let kind = kind.ok_or("the event has no type")?;
        let Some(kind) = kind.name().and_then(|name| Kind::from_name(name)) else {
            return Err(format!(
                "there is no event type {kind}; the types are invoke, ok, fail and info"
            ));
        };
        let f = match f {
            None | Some(Value::Nil) => None,
            Some(Value::Text(name) | Value::Keyword(name) | Value::Symbol(name)) => Some(name),
            Some(other) => return Err(format!("the function f is {}, not a name", other.kind())),
        };
        let error = error.unwrap_or(Value::Nil);
        Ok(RawLine::Event(
            RawEvent { process, kind, f, key, value, error },
            time.or(self.other_time),
        ))
    }
}

/// Returns whether an unknown name probably means a field on which the verdict depends.
fn resembles(name: &str, known: &str) -> bool {
    let name = name.trim_matches([' ', ':']);
    let is_among = |names: &[&str]| names.iter().any(|other| name.eq_ignore_ascii_case(other));
    match known {
        "process" => {
            is_misspelling(name, known)
                || is_among(&["proc", "pid", "process_id", "process-id", "processid", "thread"])
                || is_among(&["client", "client_id", "client-id", "clientid"])
                || is_among(&["worker", "tid"])
        }
        "value" => is_misspelling(name, known) || is_among(&["val"]),
        "time" => false,
        _ => name.eq_ignore_ascii_case(known),
    }
}

fn client(process: Value) -> Result<Client, String> {
    match &process {
        Value::Int(number) => u64::try_from(*number)
            .map(Client::Number)
            .map_err(|_| format!("the process {number} is not a whole number from 0")),
        Value::Number(digits) if digits.bytes().all(|byte| byte.is_ascii_digit()) => {
            Ok(Client::named(digits))
        }
        Value::Text(name) | Value::Keyword(name) | Value::Symbol(name) => Ok(Client::named(name)),
        _ => Err("the process is neither a whole number nor a name".to_owned()),
    }
}
