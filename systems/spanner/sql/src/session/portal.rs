//! A portal: a statement with its arguments, and the state of its execution.

use std::sync::Arc;

use spanner_keys::Timestamp;
use spanner_values::{Environment, Result, Type, Value, fail};

use super::cursors::{Declaration, Origin, StoredRows};
use crate::CHANGED_RESULT;
use crate::copy::Format;
use crate::prepared::{Compiled, Prepared};
use crate::run::{Context, Frame, LockedAhead, Operator};
use crate::store::Budget;

pub struct Portal {
    pub prepared: Arc<Prepared>,
    pub arguments: Arguments,
    /// Whether each column is binary.
    pub formats: Vec<bool>,
    pub running: Option<Box<Running>>,
    /// Whether it has run a statement that returns no rows.
    pub is_spent: bool,
    /// The memory of its parameters, if it has a name.
    pub memory: Option<Budget>,
    pub declaration: Option<Declaration>,
    pub stored: Option<StoredRows>,
    /// The locks of the stored rows.
    pub stored_locks: LockedAhead,
    /// The text of its statement, if Parse or PREPARE has made that.
    pub origin: Option<Arc<Origin>>,
    pub usage: Usage,
}

/// The work of a portal that `pg_stat_statements` has not counted yet.
#[derive(Default)]
pub struct Usage {
    pub time: std::time::Duration,
    pub rows: u64,
    pub is_complete: bool,
}

pub enum Arguments {
    /// The values of parameters, and the plan that the client was told of.
    Values(Vec<Value>, Arc<Compiled>),
    /// The texts of a template's literals.
    Literals(Vec<String>),
}

pub struct Running {
    pub rows: Operator,
    /// The state of the statement while its portal is suspended.
    pub frame: Option<Frame>,
    /// The time that the statement reads, if it has one of its own.
    pub time: Option<Timestamp>,
    pub types: Vec<Type>,
    pub copy: Option<Format>,
    /// The command tag, and whether the number of rows follows it.
    pub tag: (String, bool),
    /// The number of its rows so far, and whether it has found their end.
    pub passed: usize,
    pub is_done: bool,
}

impl Portal {
    pub fn new(prepared: Arc<Prepared>, arguments: Arguments) -> Portal {
        Portal {
            prepared,
            arguments,
            formats: Vec::new(),
            running: None,
            is_spent: false,
            memory: None,
            declaration: None,
            stored: None,
            stored_locks: LockedAhead::default(),
            origin: None,
            usage: Usage::default(),
        }
    }

    /// Computes the remaining rows of a portal that has started, and ends its query.
    pub async fn store_rows(&mut self, context: &mut Context) -> Result<()> {
        let Some(mut running) = self.running.take() else { return Ok(()) };
        let mut frame = running.frame.unwrap_or_else(|| Frame::idle(&context.database));
        std::mem::swap(&mut frame, &mut context.frame);
        let time = std::mem::replace(&mut context.transaction.statement_time, running.time);
        let rows = running.rows.spool(context).await;
        context.transaction.statement_time = time;
        self.stored_locks = std::mem::replace(&mut context.frame, frame).locked_ahead;
        let rows = rows?;
        let memory = context.database.reserve(rows.bytes())?;
        let skipped = running.passed as i64;
        let position = skipped + i64::from(running.is_done);
        self.stored = Some(StoredRows { skipped, rows, position, _memory: memory });
        Ok(())
    }

    /// Drops at most this many rows of a portal that has started, and returns their number.
    pub async fn skip_rows(&mut self, context: &mut Context, most: usize) -> Result<usize> {
        let Some(running) = &mut self.running else { return Ok(0) };
        let Some(mut frame) = running.frame.take() else { return Ok(0) };
        std::mem::swap(&mut frame, &mut context.frame);
        context.transaction.statement_time = running.time;
        let mut count = 0;
        while count < most && !running.is_done {
            let rows = running.rows.next(context, most - count).await?;
            running.is_done = rows.is_empty();
            count += rows.len();
        }
        std::mem::swap(&mut frame, &mut context.frame);
        running.passed += count;
        running.frame = if running.is_done { None } else { Some(frame) };
        Ok(count)
    }

    /// Returns the number of rows that its query has computed, at least.
    pub fn progress(&self) -> usize {
        match (&self.stored, &self.running) {
            (None, None) => 0,
            (None, Some(running)) if !running.rows.is_complete() => running.passed,
            _ => usize::MAX,
        }
    }

    /// Locks the rows again that it has locked ahead, if a rollback has released them.
    pub async fn renew_locks(&mut self, context: &mut Context) -> Result<()> {
        if let Some(Running { rows, frame: Some(frame), .. }) = self.running.as_deref_mut() {
            frame.forget_returned_rows(rows);
            return frame.locked_ahead.renew(context).await;
        }
        self.stored_locks.renew(context).await
    }

    /// Returns the types and the values of the parameters that the client has bound.
    pub fn parameters(&self) -> (Vec<Type>, Vec<Value>) {
        match &self.arguments {
            Arguments::Values(values, compiled) => (compiled.parameters.clone(), values.clone()),
            Arguments::Literals(_) => Default::default(),
        }
    }

    pub fn described(&self) -> Option<&Arc<Compiled>> {
        if let Arguments::Values(_, compiled) = &self.arguments { Some(compiled) } else { None }
    }
}

impl Arguments {
    pub fn values(&self, compiled: &Compiled, environment: &Environment) -> Result<Vec<Value>> {
        match self {
            Arguments::Values(values, told)
                if std::ptr::eq(&**told, compiled)
                    || (&told.parameters, told.types())
                        == (&compiled.parameters, compiled.types()) =>
            {
                Ok(values.clone())
            }
            Arguments::Values(..) => fail!(UNSUPPORTED, "{CHANGED_RESULT}"),
            Arguments::Literals(texts) if texts.len() < compiled.parameters.len() => {
                fail!(UNDEFINED_PARAMETER, "there is no parameter ${}", compiled.parameters.len())
            }
            Arguments::Literals(texts) => compiled
                .parameters
                .iter()
                .zip(texts)
                .map(|(ty, text)| ty.parse(text, environment))
                .collect(),
        }
    }
}
