//! Builds a history of operations from its events.

use super::event::Kind;
use super::events::TextSummary;
use super::key_names::KeyNames;
use super::layout::Interpreter;
use super::notation::{Notation, Response};
use super::raw_event::RawEvent;
use super::recording::Recording;
use super::values::ValueNames;
use super::warnings::Warnings;
use crate::error::{ReadError, ReadErrorKind};
use crate::history::{History, Recorder};
use crate::model::Model;

/// Reads a history in any known format. Values that are not integers become numbers.
pub fn read<M: Notation>(model: &M, text: &str) -> Result<History<M::Input, M::Output>, ReadError> {
    let recording = Recording::Text(text, &Warnings::default());
    read_recording(model, &recording, &ValueNames::default()).map(|read| read.history)
}

/// A history, and what else its recording says.
pub(crate) struct ReadHistory<M: Model> {
    pub(crate) history: History<M::Input, M::Output>,
    pub(crate) summary: TextSummary,
    pub(crate) values: ValueNames,
}

/// Reads a history with respect to a model. Values that `known` has keep their numbers.
pub(crate) fn read_recording<M: Notation>(
    model: &M,
    recording: &Recording<'_>,
    known: &ValueNames,
) -> Result<ReadHistory<M>, ReadError> {
    recording.read(|recording| {
        let mut recorder = Recorder::new();
        let (values, keys) = (known.clone(), KeyNames::default());
        let mut interpreter = Interpreter { layout: M::LAYOUT, values, keys };
        let summary = recording.each_event(&mut |position, event| {
            record(model, &mut recorder, &mut interpreter, position, event)
        })?;
        let history = model.completed(recorder.finish()).with_lines(recording.lines());
        Ok(ReadHistory { history, summary, values: interpreter.values })
    })
}

fn record<M: Notation>(
    model: &M,
    recorder: &mut Recorder<M::Input, M::Output>,
    interpreter: &mut Interpreter,
    line: u64,
    event: RawEvent,
) -> Result<(), ReadError> {
    let process = recorder.client_number(&event.process);
    if event.kind == Kind::Invoke {
        let syntax = |what| ReadError { line, kind: ReadErrorKind::Syntax(what) };
        let f = event.f.clone();
        let event = interpreter.interpret(f.as_deref().unwrap_or(""), event).map_err(syntax)?;
        return recorder.invoke(line, process, model.input(&event).map_err(syntax)?);
    }
    let Some(call) = recorder.pending(process) else {
        return recorder.info(line, process); // Returns an error: no operation is open.
    };
    let mismatch = |what| ReadError { line, kind: ReadErrorKind::Mismatch(what) };
    if let Some(f) = event.f.as_deref().filter(|f| !model.is_function(&call.input, f)) {
        let (called, process) = (call.called, recorder.label(process));
        let function = model.function(&call.input);
        return Err(mismatch(format!(
            "process {process} ends a {f}, but called a {function} in line {called}"
        )));
    }
    if event.kind == Kind::Info {
        return recorder.info(line, process);
    }
    let event = interpreter.interpret(model.function(&call.input), event).map_err(mismatch)?;
    match model.response(&call.input, &event).map_err(mismatch)? {
        Response::Output(output) => recorder.ok(line, process, output),
        Response::Failed => recorder.fail(line, process),
        Response::Indefinite => recorder.info(line, process),
    }
}
