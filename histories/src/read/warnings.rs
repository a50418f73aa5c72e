//! Doubts about a history that do not prevent a verdict.

use std::cell::RefCell;

use super::value::Value;

/// The warnings about one text, each once, however often the text is read.
#[derive(Debug, Default)]
pub(crate) struct Warnings(RefCell<Vec<String>>);

impl Warnings {
    /// More warnings would hide the verdict.
    const MAX: usize = 10;

    pub(crate) fn add(&self, warning: String) {
        let mut warnings = self.0.borrow_mut();
        if warnings.len() < Self::MAX && !warnings.contains(&warning) {
            warnings.push(warning);
        }
    }

    pub(crate) fn to_vec(&self) -> Vec<String> {
        self.0.borrow().clone()
    }
}

/// Finds the first event whose time is before that of the previous event. The verdict rests on the
/// order of events, so it means little if the logs of clients were joined one after the other.
#[derive(Default)]
pub(super) struct TimeOrder {
    /// The position and the time of the last event that had one.
    previous: Option<(u64, Value)>,
    has_warned: bool,
}

impl TimeOrder {
    /// Notes the time of an event. `unit` says what its position counts.
    pub(super) fn check(&mut self, unit: &str, position: u64, time: Value, warnings: &Warnings) {
        if let Some((before, later)) = &self.previous
            && !self.has_warned
            && is_before(&time, later) == Some(true)
        {
            self.has_warned = true;
            warnings.add(format!(
                "{unit} {position}: the time goes back, from {later} in {unit} {before} to {time}. \
                 The verdict rests on the order of events alone: if the logs of several clients \
                 were joined, sort the events by time"
            ));
        }
        if time != Value::Nil {
            self.previous = Some((position, time));
        }
    }
}

/// Compares two numbers, or two dates of ISO 8601 in the same time zone.
fn is_before(time: &Value, other: &Value) -> Option<bool> {
    if let (Value::Int(time), Value::Int(other)) = (time, other) {
        return Some(time < other);
    }
    if let (Some(time), Some(other)) = (number(time), number(other)) {
        return Some(time < other);
    }
    let (time, zone) = date(time)?;
    let (other, other_zone) = date(other)?;
    (zone == other_zone).then_some(time < other)
}

fn number(time: &Value) -> Option<f64> {
    match time {
        Value::Int(number) => Some(*number as f64),
        Value::Number(digits) | Value::Text(digits) => digits.parse().ok(),
        _ => None,
    }
}

/// Splits a date or a time of day into the local time, without zeros at the end of a fraction, and
/// the zone.
fn date(time: &Value) -> Option<(&str, &str)> {
    const DAY: usize = "2024-05-01".len();
    let text = time.untagged().name()?;
    let day = match text.as_bytes() {
        [_, _, _, _, b'-', ..] => DAY,
        [_, _, b':', ..] => 0,
        _ => return None,
    };
    let zone = text.get(day..)?.find(['Z', '+', '-']).map_or(text.len(), |at| day + at);
    let (local, zone) = text.split_at(zone);
    let has_fraction = local.contains('.');
    Some((
        if has_fraction { local.trim_end_matches('0').trim_end_matches('.') } else { local },
        zone,
    ))
}
