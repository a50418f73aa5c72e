//! A recorded history before a model interprets it: a text, or events that were derived from one.

use super::complete::complete;
use super::events::{TextSummary, each_event};
use super::raw_event::RawEvent;
use super::warnings::Warnings;
use crate::error::{ReadError, ReadErrorKind};

/// A recorded history.
pub(crate) enum Recording<'a> {
    /// A text in any of the formats, and the warnings that reading it raises.
    Text(&'a str, &'a Warnings),
    /// Events, each with its line. Their positions count them from 1.
    Events(Vec<(u64, RawEvent)>, TextSummary, &'a Warnings),
}

impl Recording<'_> {
    /// Passes each event to `visit`, with its position.
    pub(crate) fn each_event(
        &self,
        visit: &mut dyn FnMut(u64, RawEvent) -> Result<(), ReadError>,
    ) -> Result<TextSummary, ReadError> {
        match self {
            Recording::Text(text, warnings) => each_event(text, warnings, visit),
            Recording::Events(events, summary, _) => {
                for (position, (_, event)) in (1..).zip(events) {
                    let visited = visit(position, event.clone());
                    visited.map_err(|error| self.with_line(error))?;
                }
                Ok(*summary)
            }
        }
    }

    /// Returns the warnings about the text.
    pub(crate) fn warnings(&self) -> &Warnings {
        let (Recording::Text(_, warnings) | Recording::Events(.., warnings)) = self;
        warnings
    }

    /// Returns the line of each position, or nothing if positions are lines.
    pub(crate) fn lines(&self) -> Vec<u64> {
        match self {
            Recording::Text(..) => Vec::new(),
            Recording::Events(events, ..) => events.iter().map(|(line, _)| *line).collect(),
        }
    }

    /// Returns all events, each with its line.
    pub(crate) fn events(&self) -> Result<(Vec<(u64, RawEvent)>, TextSummary), ReadError> {
        if let Recording::Events(events, summary, _) = self {
            return Ok((events.clone(), *summary));
        }
        let mut events = Vec::new();
        let summary = self.each_event(&mut |line, event| {
            events.push((line, event));
            Ok(())
        })?;
        Ok((events, summary))
    }

    /// Reads the history. If that fails because the recorder left out events, reads it again with
    /// those events ([`complete`]). Most histories are complete, and are never held as events.
    pub(crate) fn read<T>(
        &self,
        read: impl Fn(&Recording<'_>) -> Result<T, ReadError>,
    ) -> Result<T, ReadError> {
        let error = match read(self) {
            Err(error) => error,
            result => return result,
        };
        let Ok((events, summary)) = self.events() else {
            return Err(error);
        };
        match complete(events, self.warnings()) {
            Some(events) => read(&Recording::Events(events, summary, self.warnings())),
            None => Err(error),
        }
    }

    /// Replaces the positions in an error by lines.
    pub(crate) fn with_line(&self, error: ReadError) -> ReadError {
        let Recording::Events(events, ..) = self else {
            return error;
        };
        let line = |position: u64| match usize::try_from(position).unwrap_or(0) {
            0 => 0,
            position => events.get(position - 1).map_or(0, |(line, _)| *line),
        };
        let kind = match error.kind {
            ReadErrorKind::StillOpen { process, since } => {
                ReadErrorKind::StillOpen { process, since: line(since) }
            }
            kind => kind,
        };
        ReadError { line: line(error.line), kind }
    }
}
