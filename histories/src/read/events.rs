//! Splits a text into events, whatever its format.

use super::raw_event::{RawEvent, RawLine};
use super::warnings::{TimeOrder, Warnings};
use super::{array, edn, jepsen_log, json_lines};
use crate::error::{ReadError, ReadErrorKind};

/// Describes a text, apart from the events of clients that it contains.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct TextSummary {
    /// The number of events of a nemesis.
    pub(crate) nemesis_events: usize,
    /// Whether positions count the events of an array instead of lines.
    pub(crate) events_counted: bool,
}

impl TextSummary {
    /// Returns a note if the history is trivially valid because no operation succeeded. The note
    /// calls an operation `name`. `called` is the number of calls, and `succeeded` is the verb for
    /// success with the number of operations that succeeded.
    pub(crate) fn note_if_trivial(
        self,
        name: &str,
        called: usize,
        succeeded: (&str, usize),
    ) -> Option<String> {
        let why = match (called, self.nemesis_events, succeeded) {
            (0, 0, _) => "was called".to_owned(),
            (0, 1, _) => "was called (the only event is of a nemesis)".to_owned(),
            (0, 2, _) => "was called (both events are of a nemesis)".to_owned(),
            (0, more, _) => format!("was called (all {more} events are of a nemesis)"),
            (_, _, (verb, 0)) => verb.to_owned(),
            _ => return None,
        };
        Some(format!("Nothing was checked: no {name} {why}."))
    }
}

#[derive(Clone, Copy)]
enum Format {
    Json,
    Edn,
    Log,
    DatedLog,
}

impl Format {
    /// Detects the format of a text from its first event, which may span several lines.
    fn detect(line: &str, text: &str) -> Option<Format> {
        if let Some(inside) = edn::untagged(text).strip_prefix('{') {
            return match inside.trim_start().chars().next() {
                Some(':') => Some(Format::Edn),
                Some('"') => Some(Format::Json),
                _ => None,
            };
        }
        match jepsen_log::is_dated(line) {
            true => Some(Format::DatedLog),
            false => jepsen_log::is_log(line).then_some(Format::Log),
        }
    }

    fn parse(self, line: &str) -> Result<RawLine, String> {
        match self {
            Format::Json => json_lines::raw_event(line),
            Format::Edn => edn::raw_event(line),
            Format::Log => jepsen_log::raw_event(line),
            Format::DatedLog => jepsen_log::raw_dated_event(line),
        }
    }
}

/// Passes each event of a client to `visit`, with its position: the number of its line, or of the
/// event if several events of an array share a line.
pub(crate) fn each_event(
    text: &str,
    warnings: &Warnings,
    visit: &mut dyn FnMut(u64, RawEvent) -> Result<(), ReadError>,
) -> Result<TextSummary, ReadError> {
    let text = text.strip_prefix('\u{feff}').unwrap_or(text);
    let (summary, times) = (TextSummary::default(), TimeOrder::default());
    let mut reader = Reader { format: None, summary, times, warnings, visit };
    if array::is_array(text) {
        let elements = array::elements(text)?;
        let share_lines = !elements.is_sorted_by(|previous, next| previous.0 < next.0);
        reader.summary.events_counted = share_lines;
        for (number, (line, element)) in (1..).zip(elements) {
            if share_lines {
                reader.read(number, element, element).map_err(array::name_event)?;
            } else {
                reader.read(line, element, element)?;
            }
        }
        return Ok(reader.summary);
    }
    let (mut number, mut rest) = (0, text);
    while !rest.is_empty() {
        number += 1;
        let (line, after) = rest.split_once('\n').unwrap_or((rest, ""));
        let event = line.trim();
        if event.is_empty() || event.starts_with(';') {
            rest = after;
            continue;
        }
        let Err(error) = reader.read(number, event, rest.trim_start()) else {
            rest = after;
            continue;
        };
        // The event may continue in the lines below, as pretty-printers write it.
        let length = if line.len() < rest.len() { array::event_length(rest) } else { None };
        let Some(length) = length.filter(|&length| length > line.len()) else {
            return Err(error);
        };
        let event = &rest[..length];
        reader.read(number, event.trim(), event)?;
        number += event.matches('\n').count() as u64;
        rest = match rest[length..].split_once('\n') {
            Some((blank, after)) if blank.trim().is_empty() => after,
            _ => {
                number -= 1; // Another event begins in the same line.
                &rest[length..]
            }
        };
    }
    Ok(reader.summary)
}

/// Reads events, in the format of the first.
struct Reader<'v> {
    format: Option<Format>,
    summary: TextSummary,
    times: TimeOrder,
    warnings: &'v Warnings,
    visit: &'v mut dyn FnMut(u64, RawEvent) -> Result<(), ReadError>,
}

impl Reader<'_> {
    /// Reads an event. `text` is the event with everything after it.
    fn read(&mut self, position: u64, event: &str, text: &str) -> Result<(), ReadError> {
        let error = |kind| ReadError { line: position, kind };
        let format = match self.format {
            Some(format) => format,
            None => {
                let detected = Format::detect(event, text);
                *self.format.insert(detected.ok_or(error(ReadErrorKind::UnknownFormat))?)
            }
        };
        match format.parse(event).map_err(|what| error(ReadErrorKind::Syntax(what)))? {
            RawLine::Event(event, time) => {
                if let Some(time) = time {
                    let unit = if self.summary.events_counted { "event" } else { "line" };
                    self.times.check(unit, position, time, self.warnings);
                }
                (self.visit)(position, event)?;
            }
            RawLine::Nemesis => self.summary.nemesis_events += 1,
            RawLine::Other => {}
        }
        Ok(())
    }
}
