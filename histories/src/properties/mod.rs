//! Properties of whole histories that the workloads of Jepsen check, without an order of all
//! operations.
//!
//! | property | functions | what holds |
//! |---|---|---|
//! | `bank` | `transfer`, `read` | transfers never change the total of all balances |
//! | `long-fork` | `txn` | of two reads, one saw all writes that the other saw |
//! | `set-full` | `add`, `read` | no element is lost, and with `linearizable`, none is stale |
//! | `comments` | `write`, `read` | a read that returns a write returns all that ended before it |
//! | `sequential` | `write`, `read` | who sees a later write of a client sees its earlier ones |
//!
//! All of them look only at reads that returned. These show whether a write with an
//! unknown outcome took effect.

mod bank;
mod comments;
mod long_fork;
mod report;
mod sequential;
mod set_full;
mod vocabulary;

use std::sync::Arc;
use std::time::Instant;

pub use report::Report;

use crate::error::{ReadError, ReadErrorKind};
use crate::history::{History, Operation, Outcome, Recorder};
use crate::independent::{Judged, judge};
use crate::read::{Kind, RawEvent, Recording, Value, Warnings};

/// A property of whole histories.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Property {
    /// `bank`: transfers between accounts never change the total.
    Bank,
    /// `long-fork`: no two reads see two writes in opposite orders.
    LongFork,
    /// `set-full`: elements that were added stay.
    SetFull,
    /// `comments`: a write is not visible without those that ended before it began.
    Comments,
    /// `sequential`: the writes of a client become visible in their order.
    Sequential,
}

/// How strict the check of some properties is.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct PropertyOptions {
    /// The total of all balances. By default, that of the first read.
    pub total: Option<i64>,
    /// Whether balances may be negative.
    pub allows_negative_balances: bool,
    /// Whether a read must return every element whose add had ended before.
    pub forbids_stale_reads: bool,
}

impl Property {
    /// Every property.
    pub const ALL: [Property; 5] = [
        Property::Bank,
        Property::LongFork,
        Property::SetFull,
        Property::Comments,
        Property::Sequential,
    ];

    /// Returns the name on the command line, which is that of Jepsen's workload.
    pub fn name(self) -> &'static str {
        match self {
            Property::Bank => "bank",
            Property::LongFork => "long-fork",
            Property::SetFull => "set-full",
            Property::Comments => "comments",
            Property::Sequential => "sequential",
        }
    }
}

/// Reads a recorded history in any known format and decides whether it has a property. If every
/// value is a pair of a key and a value, each key is judged by itself.
pub fn verify(
    text: &str,
    property: Property,
    options: PropertyOptions,
) -> Result<Judged<Report>, ReadError> {
    judge_each(&Recording::Text(text, &Warnings::default()), property, options)
}

pub(crate) fn judge_each(
    recording: &Recording<'_>,
    property: Property,
    options: PropertyOptions,
) -> Result<Judged<Report>, ReadError> {
    judge(recording, false, |recording| {
        let start = Instant::now();
        let history = read(recording, property)?;
        let finding = match property {
            Property::Bank => bank::check(&history, options),
            Property::LongFork => long_fork::check(&history),
            Property::SetFull => set_full::check(&history, options),
            Property::Comments => comments::check(&history),
            Property::Sequential => sequential::check(&history),
        };
        Ok(Report::new(property, history.len(), start.elapsed().as_secs_f64(), finding))
    })
}

/// A request as it was recorded.
#[derive(Clone, PartialEq, Debug)]
struct Request {
    f: Arc<str>,
    value: Value,
}

type RecordedHistory = History<Request, Value>;
type RecordedOperation = Operation<Request, Value>;

fn read(recording: &Recording<'_>, property: Property) -> Result<RecordedHistory, ReadError> {
    let warnings = recording.warnings();
    recording.read(|recording| {
        let mut recorder = Recorder::new();
        recording.each_event(&mut |position, event| match event.kind {
            Kind::Invoke => record_call(&mut recorder, property, warnings, position, event),
            _ => record_end(&mut recorder, property, position, event),
        })?;
        Ok(recorder.finish().with_lines(recording.lines()))
    })
}

fn record_call(
    recorder: &mut Recorder<Request, Value>,
    property: Property,
    warnings: &Warnings,
    line: u64,
    event: RawEvent,
) -> Result<(), ReadError> {
    let syntax = |what| ReadError { line, kind: ReadErrorKind::Syntax(what) };
    let f = event.f.clone().ok_or_else(|| syntax("the call has no function f".to_owned()))?;
    if !vocabulary::check_call(property, &f, &event).map_err(syntax)? {
        warnings.add(format!("{} ignores the operations of the function {f:?}", property.name()));
    }
    let process = recorder.client_number(&event.process);
    recorder.invoke(line, process, Request { f, value: event.value.unwrap_or(Value::Nil) })
}

fn record_end(
    recorder: &mut Recorder<Request, Value>,
    property: Property,
    line: u64,
    event: RawEvent,
) -> Result<(), ReadError> {
    let mismatch = |what| ReadError { line, kind: ReadErrorKind::Mismatch(what) };
    let process = recorder.client_number(&event.process);
    if let Some(Operation { input: Request { f, value }, .. }) = recorder.pending(process) {
        if let Some(other) = event.f.as_ref().filter(|other| *other != f) {
            let process = &event.process;
            return Err(mismatch(format!("process {process} ends a {other}, but called a {f}")));
        }
        if event.kind == Kind::Ok {
            vocabulary::check_response(property, (f, value), &event).map_err(mismatch)?;
        }
    }
    match event.kind {
        Kind::Ok => recorder.ok(line, process, event.value.unwrap_or(Value::Nil)),
        Kind::Fail => recorder.fail(line, process),
        Kind::Invoke | Kind::Info => recorder.info(line, process),
    }
}

/// Returns the operations that returned, each with its response. `is_wanted` selects them by the
/// names of their functions.
fn completed<'h>(
    history: &'h RecordedHistory,
    is_wanted: impl Fn(&str) -> bool + 'h,
) -> impl Iterator<Item = (&'h RecordedOperation, &'h Value)> {
    let operations = history.operations().iter();
    operations
        .filter(move |operation| is_wanted(&operation.input.f))
        .filter_map(|operation| operation.output().map(|output| (operation, output)))
}

/// Returns the operations that may have taken effect. `is_wanted` selects them by the names of
/// their functions.
fn possible<'h>(
    history: &'h RecordedHistory,
    is_wanted: impl Fn(&str) -> bool + 'h,
) -> impl Iterator<Item = &'h RecordedOperation> {
    let operations = history.operations().iter().filter(move |it| is_wanted(&it.input.f));
    operations.filter(|operation| !matches!(operation.outcome, Outcome::Failed))
}

/// Names an operation: `read by client 3 (lines 4 to 7)`.
fn name(history: &RecordedHistory, operation: &RecordedOperation) -> String {
    let client = history.clients().label(operation.process);
    let (f, called) = (&operation.input.f, history.line(operation.called));
    match operation.returned().map(|at| history.line(at)) {
        Some(at) => format!("{f} by client {client} (lines {called} to {at})"),
        None => format!("{f} by client {client} (line {called}, no response)"),
    }
}

/// Lists names, at most ten of them.
fn list(names: impl IntoIterator<Item = String>) -> String {
    const SHOWN: usize = 10;
    let names: Vec<String> = names.into_iter().collect();
    let shown = names[..names.len().min(SHOWN)].join(", ");
    match names.len().saturating_sub(SHOWN) {
        0 => shown,
        more => format!("{shown} and {more} more"),
    }
}
