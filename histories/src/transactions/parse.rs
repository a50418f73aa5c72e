//! Reads histories of transactions from text, in the formats of [`crate::read`].
//!
//! ```text
//! {:process 0, :type :invoke, :f :txn, :value [[:r 1 nil] [:append 1 2]]}
//! {:process 0, :type :ok, :f :txn, :value [[:r 1 [1]] [:append 1 2]]}
//! {"process": 1, "type": "info", "f": "txn", "value": [["w", "x", 3]], "error": "timeout"}
//! ```
//!
//! A transaction is a list of operations: `[r key nil]`, `[append key value]` for lists and `[w key
//! value]` for registers. Keys and values are of any kind but nil. The function `f` may have any
//! name. An `ok` event repeats the transaction with the results of its reads, where `nil` is a key
//! that was never written. A transaction with an `info` event, or without a second event, is
//! indefinite. Events of the nemesis are skipped.

use super::history::{Op, Transactions, Workload};
use super::recorder::{MicroOp, ReadResult, Recorder};
use crate::error::{ReadError, ReadErrorKind};
use crate::read::{
    KeyNames, Kind, RawEvent, Recording, TextSummary, Value, ValueNames, Warnings, micro_operation,
};
use crate::wording::count;

/// Reads a history of transactions in any of the formats.
///
/// Errors name the line that is not an event, or that contradicts the lines before it.
pub fn read(workload: Workload, text: &str) -> Result<Transactions, ReadError> {
    read_recording(workload, &Recording::Text(text, &Warnings::default())).map(|read| read.history)
}

/// A history, and what else its recording says.
pub(super) struct ReadTransactions {
    pub history: Transactions,
    pub summary: TextSummary,
    pub values: ValueNames,
}

/// Reads a history of transactions.
pub(super) fn read_recording(
    workload: Workload,
    recording: &Recording<'_>,
) -> Result<ReadTransactions, ReadError> {
    recording.read(|recording| {
        let recorder = Recorder::new(workload);
        let (names, keys) = (ValueNames::default(), KeyNames::default());
        let (ops, values) = (Vec::new(), Vec::new());
        let mut parser = Parser { workload, recorder, names, keys, ops, values };
        let summary = recording.each_event(&mut |position, event| {
            parser.event(position, &event).map_err(|error| parser.names.restore_error(error))
        })?;
        let mut history = parser.recorder.finish();
        history.lines = recording.lines();
        Ok(ReadTransactions { history, summary, values: parser.names })
    })
}

struct Parser {
    workload: Workload,
    recorder: Recorder,
    names: ValueNames,
    keys: KeyNames,
    /// The operations of the current invocation.
    ops: Vec<MicroOp>,
    /// The elements of all lists that the current transaction read.
    values: Vec<i64>,
}

impl Parser {
    fn event(&mut self, line: u64, event: &RawEvent) -> Result<(), ReadError> {
        let process = self.recorder.client_number(&event.process);
        let syntax = |what| ReadError { line, kind: ReadErrorKind::Syntax(what) };
        match event.kind {
            Kind::Invoke => {
                self.invocation(event).map_err(syntax)?;
                self.recorder.invoke(line, process, &self.ops)
            }
            Kind::Ok if self.recorder.in_progress(process).is_some() => {
                self.commit(line, process, event)
            }
            Kind::Ok => self.recorder.ok(line, process, &[]),
            Kind::Fail => self.recorder.fail(line, process),
            Kind::Info => self.recorder.info(line, process),
        }
    }

    fn invocation(&mut self, event: &RawEvent) -> Result<(), String> {
        self.ops.clear();
        for operation in operations(event)? {
            let (f, key, value) = micro_operation(operation)?;
            let key = self.recorder.key(&self.keys.name(key));
            let op = match (f, self.workload) {
                ("r", _) => MicroOp::Read(key),
                ("append", Workload::ListAppend) | ("w", Workload::RwRegister) => {
                    MicroOp::Write(key, number(value, &mut self.names)?)
                }
                (other, workload) => {
                    let name = workload.name();
                    return Err(format!("{name} has no operation {other:?}"));
                }
            };
            self.ops.push(op);
        }
        Ok(())
    }

    /// Records an `ok` event, whose operations must be those of the invocation.
    fn commit(&mut self, line: u64, process: u64, event: &RawEvent) -> Result<(), ReadError> {
        let mismatch = |what| ReadError { line, kind: ReadErrorKind::Mismatch(what) };
        let operations = operations(event).map_err(mismatch)?;
        self.values.clear();
        let mut reads: Vec<Read> = Vec::new();
        let invoked = self.recorder.in_progress(process).unwrap_or(&[]);
        let found = operations.len();
        if invoked.len() != found {
            let describe = |number: usize| count(number as u64, "operation");
            let (invoked, found) = (describe(invoked.len()), describe(found));
            return Err(mismatch(format!(
                "the transaction was invoked with {invoked}, not {found}"
            )));
        }
        for (&op, operation) in invoked.iter().zip(operations) {
            let (f, key, value) = micro_operation(operation).map_err(mismatch)?;
            if !is_name(key, self.recorder.name_of(op.key()), &mut self.keys) {
                return Err(mismatch("the keys are not those of the invocation".to_owned()));
            }
            match op {
                Op::Write { element, .. } => {
                    let written = self.recorder.value_of(element);
                    let value = number(value, &mut self.names).map_err(mismatch)?;
                    if !matches!(f, "w" | "append") || value != written {
                        return Err(mismatch(
                            "the writes are not those of the invocation".to_owned(),
                        ));
                    }
                }
                _ if f != "r" => {
                    return Err(mismatch("the reads are not those of the invocation".to_owned()));
                }
                _ => {
                    let read = read_result(self.workload, value, &mut self.names, &mut self.values);
                    reads.push(read.map_err(mismatch)?);
                }
            }
        }
        let mut start = 0;
        let results: Vec<ReadResult> = reads
            .iter()
            .map(|read| match *read {
                Read::Value(value) => ReadResult::Value(value),
                Read::List { end } => {
                    ReadResult::List(&self.values[std::mem::replace(&mut start, end)..end])
                }
            })
            .collect();
        self.recorder.ok(line, process, &results)
    }
}

/// The result of a read. Lists share one vector of elements.
enum Read {
    Value(Option<i64>),
    /// The elements from the end of the list before it to this one.
    List {
        end: usize,
    },
}

/// Returns the result of a read, and adds the elements of a list to `values`.
fn read_result(
    workload: Workload,
    value: &Value,
    names: &mut ValueNames,
    values: &mut Vec<i64>,
) -> Result<Read, String> {
    match (workload, value) {
        (Workload::RwRegister, Value::Nil) => Ok(Read::Value(None)),
        (Workload::RwRegister, value) => Ok(Read::Value(Some(names.number(value)))),
        (Workload::ListAppend, Value::Nil) => Ok(Read::List { end: values.len() }),
        (Workload::ListAppend, value) => {
            values.extend(list(value)?.iter().map(|element| names.number(element)));
            Ok(Read::List { end: values.len() })
        }
    }
}

fn is_name(key: &Value, name: &str, keys: &mut KeyNames) -> bool {
    // Most keys are integers, and parsing the name allocates nothing.
    matches!(key, Value::Int(number) if name.parse() == Ok(*number)) || *keys.name(key) == *name
}

fn operations(event: &RawEvent) -> Result<&[Value], String> {
    list(event.needed_value("transaction")?)
}

fn list(value: &Value) -> Result<&[Value], String> {
    value.list().ok_or_else(|| format!("expected a list, found {}", value.kind()))
}

/// Returns the number of a value that is written.
fn number(value: &Value, names: &mut ValueNames) -> Result<i64, String> {
    match value {
        Value::Nil => Err("nil cannot be written: a read of nil means that nothing was".to_owned()),
        value => Ok(names.number(value)),
    }
}
