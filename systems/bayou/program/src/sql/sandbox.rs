//! Confines the statements of a write to the application's tables, and bounds their work.
//!
//! Work is counted in steps of SQLite's virtual machine. The same SQLite takes the same steps for
//! the same schema and rows, so a write that exceeds the limit does so on every replica. One step
//! can store a large value, so the text and blobs of new rows count as further steps.
//!
//! FTS5 runs statements of its own, which only the progress handler counts. Their steps depend on
//! caches and on what the connection has run before. So an interruption fails a write only if the
//! write's own steps exceed the limit. Otherwise it runs again with a larger *allowance*.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU8, Ordering::Relaxed};
use std::sync::{Arc, Mutex};

use rusqlite::config::DbConfig;
use rusqlite::functions::{Context, FunctionFlags};
use rusqlite::hooks::{AuthAction, AuthContext, Authorization};
use rusqlite::limits::Limit;
use rusqlite::types::ValueRef;
use rusqlite::{CachedStatement, Connection, ErrorCode, Row, Rows, StatementStatus, ffi};

use super::environment::{Environment, Position, Running};
use super::features::{self, Features};
use super::functions::{self, MAX_VALUE_BYTES, SharedEnvironment, lock};
use super::operation::{Check, changes_schema, has_prefix};
use super::value::{Parameters, Value};
use super::watchdog::Watchdog;
use super::{index_use, math};
use crate::error::Error;

/// The bytes of a row that count as one step. The default of 100 million steps thus allows 1 GB.
/// The bytes of indexes and of FTS5's tables are not counted.
const BYTES_PER_STEP: i64 = 10;

/// The function that counts the bytes of its arguments. Triggers call it for each new row.
pub const COUNT_BYTES: &str = "bayou_bytes";

/// The steps between two calls of the progress handler.
const TICK: i64 = 1_000;

/// The steps beyond the limit after which a statement is interrupted. The progress handler also
/// counts work that depends on caches, so only the statement's own counter decides the outcome.
const SLACK: i64 = 1_000_000;

/// The factor by which a schema with FTS5 delays that interruption.
const FULL_TEXT_FACTOR: i64 = 10;

/// The factor between two allowances of a write. Its interrupted runs then take at most 8 / 7 of
/// the steps of its last one.
const ALLOWANCE_GROWTH: i64 = 8;

/// The largest allowance if FTS5 reads a view, which may never end. The trial has had 1, so only a
/// write whose work has grown more than 8 times since then gets here. It runs without caches.
pub const MAX_VIEW_ALLOWANCE: i64 = 64;

/// Whose statement runs.
const REPLICA: u8 = 0;
const ROWS: u8 = 1;
const SCHEMA: u8 = 2;

/// The reason for which a write ends early.
pub enum Stop {
    /// The write fails, as it does on every replica.
    Fails(String),
    /// This replica fails.
    Fault(Error),
}

pub struct Sandbox {
    shared: Arc<Shared>,
    max_steps: i64,
    steps_left: i64,
    /// The factor by which the running write delays its interruption.
    pub allowance: i64,
    /// The allowance with which the last write must run again, because it has no outcome.
    pub next_allowance: Option<i64>,
    /// Whether statements must keep the rules of [`index_use`].
    pub has_format_9: bool,
    environment: SharedEnvironment,
    /// The place of the SQL that runs next.
    pub position: Position,
    /// The value of `PRAGMA recursive_triggers`.
    has_recursion: bool,
}

/// What the callbacks of SQLite see.
#[derive(Default)]
struct Shared {
    mode: AtomicU8,
    /// Whether the connection has the functions of a format before 7.
    is_outdated: AtomicBool,
    features: Arc<Mutex<Features>>,
    /// The `MATCH` operators in the compiled statement that have yet to name a table.
    open_matches: AtomicI64,
    /// The names that the authorizer has seen, while they are wanted.
    names: Mutex<Option<BTreeSet<String>>>,
    /// Whether the compiled statement is known to use `contentless_delete`, and no index of a view.
    is_unlimited: AtomicBool,
    ticks_left: AtomicI64,
    /// Whether the ticks of the running statement have run out.
    has_interrupted: AtomicBool,
    bytes_left: AtomicI64,
    /// Only a trial has one.
    watchdog: Mutex<Option<Watchdog>>,
    denial: Mutex<Option<String>>,
}

impl Sandbox {
    pub fn new(
        connection: &mut Connection,
        max_steps: u32,
        features: Arc<Mutex<Features>>,
    ) -> rusqlite::Result<Sandbox> {
        let environment = SharedEnvironment::default();
        functions::restrict(connection, &environment)?;
        math::add(connection)?;
        // SQLite looks up the functions of a schema when it loads that.
        super::connection::reload_schema(connection)?;
        // Only FTS5 may change the tables in which it stores an index.
        connection.set_db_config(DbConfig::SQLITE_DBCONFIG_DEFENSIVE, true)?;
        // REPLACE fires the triggers that note deleted rows only if triggers are recursive.
        connection.execute_batch("PRAGMA recursive_triggers = ON; PRAGMA foreign_keys = ON")?;
        // Plans must not depend on the parameters with which a cached statement first ran.
        connection.set_db_config(DbConfig::SQLITE_DBCONFIG_ENABLE_QPSG, true)?;
        // Otherwise "name" becomes a string once an earlier write has renamed that column.
        connection.set_db_config(DbConfig::SQLITE_DBCONFIG_DQS_DML, false)?;
        connection.set_db_config(DbConfig::SQLITE_DBCONFIG_DQS_DDL, false)?;
        connection.set_limit(Limit::SQLITE_LIMIT_LENGTH, MAX_VALUE_BYTES)?;
        connection.set_limit(Limit::SQLITE_LIMIT_TRIGGER_DEPTH, 100)?;
        let shared = Arc::new(Shared { features, ..Shared::default() });
        let (authorizer, progress, counter) = (shared.clone(), shared.clone(), shared.clone());
        connection.authorizer(Some(move |it: AuthContext<'_>| authorizer.authorize(&it)))?;
        connection.progress_handler(TICK as i32, Some(move || progress.is_over()))?;
        let count = move |call: &mut Context<'_>| counter.count_bytes(call).map(|()| 0);
        connection.create_scalar_function(COUNT_BYTES, -1, FunctionFlags::SQLITE_UTF8, count)?;
        Ok(Sandbox {
            shared,
            max_steps: max_steps.into(),
            steps_left: 0,
            allowance: 1,
            next_allowance: None,
            has_format_9: true,
            environment,
            position: Position::default(),
            has_recursion: true,
        })
    }

    /// Gives the connection the functions of format 7, or those of the earlier formats. Returns
    /// whether it has had the others.
    pub fn set_format(&self, connection: &Connection, is_outdated: bool) -> rusqlite::Result<bool> {
        if self.shared.is_outdated.swap(is_outdated, Relaxed) == is_outdated {
            return Ok(false);
        }
        if is_outdated {
            math::remove(connection)?
        } else {
            math::add(connection)?
        }
        Ok(true)
    }

    /// Lets SQL read an environment, until [`leave`](Sandbox::leave).
    pub fn enter(&self, environment: Environment, is_author: bool) {
        *lock(&self.environment) = Some(Running::new(environment, is_author));
    }

    /// Returns the environment, with what the author has recorded in it.
    pub fn leave(&self) -> Option<Environment> {
        lock(&self.environment).take().map(|running| running.environment)
    }

    /// Returns whether the running write has format 7.
    pub fn has_environment(&self) -> bool {
        lock(&self.environment).is_some()
    }

    /// Turns recursive triggers on or off for a statement. One that may replace rows needs them.
    pub fn set_recursion(
        &mut self,
        connection: &Connection,
        may_replace: impl FnOnce() -> bool,
    ) -> rusqlite::Result<()> {
        let is_wanted =
            lock(&self.environment).as_ref().is_none_or(|it| it.environment.has_recursion);
        let has_recursion = is_wanted || may_replace();
        if self.has_recursion != has_recursion {
            connection.execute_batch(&format!("PRAGMA recursive_triggers = {has_recursion}"))?;
            connection.flush_prepared_statement_cache();
            self.has_recursion = has_recursion;
        }
        Ok(())
    }

    /// Begins to count the steps of a write.
    pub fn begin_write(&mut self, is_trial: bool) {
        self.steps_left = self.max_steps;
        self.next_allowance = None;
        // A trial gets a microsecond for each step, and room for four copies of its rows.
        let seconds = (self.max_steps / 1_000_000).max(10) as u64;
        let mebibytes = ((4 * BYTES_PER_STEP * self.max_steps) >> 20).max(64) as u64;
        *lock(&self.shared.watchdog) = is_trial.then(|| Watchdog::start(seconds, mebibytes));
    }

    /// Compiles a statement of a write, with its parameters.
    pub fn prepare<'a>(
        &self,
        connection: &'a Connection,
        sql: &str,
        parameters: &Parameters,
    ) -> Result<CachedStatement<'a>, Stop> {
        if !sql.starts_with(|first: char| first.is_ascii_alphabetic()) {
            return Err(Stop::Fails("a statement must begin with a keyword".into()));
        }
        let mut statement = self.compile(connection, sql)?;
        for index in 1..=statement.parameter_count() {
            let name = statement.parameter_name(index).unwrap_or("?");
            let value = name.strip_prefix(':').and_then(|name| parameters.get(name));
            let value = value.ok_or_else(|| Stop::Fails(format!("{name} has no value")))?;
            statement.raw_bind_parameter(index, value).map_err(classify)?;
        }
        Ok(statement)
    }

    /// Runs a prepared statement, whose rows `consume` takes.
    pub fn run<T>(
        &mut self,
        statement: &mut CachedStatement<'_>,
        sql: &str,
        consume: impl FnOnce(Rows<'_>) -> rusqlite::Result<T>,
    ) -> Result<T, Stop> {
        let position = std::mem::take(&mut self.position);
        if let Some(running) = lock(&self.environment).as_mut() {
            running.begin(position);
        }
        statement.reset_status(StatementStatus::VmStep);
        let bytes = self.steps_left * BYTES_PER_STEP;
        self.shared.bytes_left.store(bytes, Relaxed);
        let result = self.confine(sql, || consume(statement.raw_query()));
        self.steps_left = self.shared.bytes_left.load(Relaxed).div_euclid(BYTES_PER_STEP);
        self.steps_left -= i64::from(statement.get_status(StatementStatus::VmStep) as u32);
        match result {
            Err(Stop::Fault(error)) => Err(Stop::Fault(error)),
            _ if self.steps_left < 0 => Err(Stop::Fails(format!(
                "the write takes more than {} steps, where {BYTES_PER_STEP} bytes of a row are \
                 one: split it, or add an index",
                self.max_steps
            ))),
            Err(stop) if self.shared.has_interrupted.load(Relaxed) => Err(self.interrupted(stop)),
            result => result,
        }
    }

    /// Returns the ticks that the last statement has left.
    #[cfg(test)]
    pub fn ticks_left(&self) -> i64 {
        self.shared.ticks_left.load(Relaxed)
    }

    /// Notes an interruption that the write's own steps have not caused, and returns its error.
    fn interrupted(&mut self, stop: Stop) -> Stop {
        if lock(&self.shared.watchdog).is_some() {
            return Stop::Fails(format!(
                "the write makes FTS5 take more than {FULL_TEXT_FACTOR} times the steps of \
                 --max-steps: split it"
            ));
        }
        if self.allowance < MAX_VIEW_ALLOWANCE || !self.has_view_limit() {
            self.next_allowance = Some(self.allowance.saturating_mul(ALLOWANCE_GROWTH));
        }
        stop
    }

    /// Returns the rows of a query that a premise needs, unless it does not compile. `values` are
    /// those of `@0`, `@1` and so on. It has the write's remaining steps, and uses none up.
    pub fn query(
        &mut self,
        connection: &Connection,
        sql: &str,
        values: &[Value],
        parameters: &Parameters,
    ) -> Result<Option<Vec<Vec<Value>>>, Stop> {
        let mut statement = match self.compile(connection, sql) {
            Err(Stop::Fails(_)) => return Ok(None),
            result => result?,
        };
        for index in 1..=statement.parameter_count() {
            let value = match statement.parameter_name(index).and_then(|it| it.split_at_checked(1))
            {
                Some(("@", place)) => place.parse().ok().and_then(|at: usize| values.get(at)),
                Some((_, name)) => parameters.get(name),
                None => None,
            };
            let Some(value) = value else { return Ok(None) };
            statement.raw_bind_parameter(index, value).map_err(classify)?;
        }
        let steps_left = self.steps_left;
        let width = statement.column_count();
        let rows = self.run(&mut statement, sql, |rows| {
            let read =
                |row: &Row<'_>| (0..width).map(|at| row.get_ref(at).map(Value::from)).collect();
            rows.mapped(read).collect()
        });
        self.steps_left = steps_left;
        rows.map(Some)
    }

    /// Returns whether the query of a dependency check has the expected rows.
    pub fn passes(
        &mut self,
        connection: &Connection,
        check: &Check,
        values: &Parameters,
    ) -> Result<bool, Stop> {
        let mut statement = self.prepare(connection, &check.query, values)?;
        let columns = statement.column_count();
        if !statement.readonly() || columns == 0 {
            return Err(Stop::Fails("the query of a check cannot change anything".into()));
        }
        if check.expected.iter().any(|row| row.len() != columns) {
            return Err(Stop::Fails(format!("each expected row needs {columns} values")));
        }
        self.run(&mut statement, &check.query, |mut rows| {
            for expected in &check.expected {
                let Some(row) = rows.next()? else { return Ok(false) };
                if !expected.iter().enumerate().all(|(at, it)| it.matches(row.get_ref_unwrap(at))) {
                    return Ok(false);
                }
            }
            Ok(rows.next()?.is_none())
        })
    }

    fn compile<'a>(
        &self,
        connection: &'a Connection,
        sql: &str,
    ) -> Result<CachedStatement<'a>, Stop> {
        let Shared { features, names, is_unlimited, .. } = &*self.shared;
        is_unlimited.store(false, Relaxed);
        let has_unfixed_layout = lock(features).full_text.values().any(|it| !it.has_fixed_layout);
        if self.has_format_9 && has_unfixed_layout && !changes_schema(sql) {
            // The authorizer would not see a statement from the cache.
            *lock(names) = Some(BTreeSet::new());
            let compiled = self.confine(sql, || connection.prepare(sql).map(drop));
            let seen = lock(names).take().unwrap_or_default();
            compiled?;
            let is_used = index_use::check(&lock(features), sql, seen).map_err(Stop::Fails)?;
            is_unlimited.store(is_used, Relaxed);
        }
        self.confine(sql, || connection.prepare_cached(sql))
    }

    /// Returns whether the allowance of the compiled statement ends at [`MAX_VIEW_ALLOWANCE`].
    fn has_view_limit(&self) -> bool {
        !self.shared.is_unlimited.load(Relaxed) && lock(&self.shared.features).may_index_view()
    }

    fn confine<T>(&self, sql: &str, work: impl FnOnce() -> rusqlite::Result<T>) -> Result<T, Stop> {
        let has_full_text = !lock(&self.shared.features).full_text.is_empty();
        let factor = if has_full_text { FULL_TEXT_FACTOR } else { 1 };
        let ticks = factor * (self.steps_left + SLACK) / TICK;
        // Another statement of the write may have raised the allowance, on this replica alone.
        let is_cut =
            self.has_format_9 && self.allowance > MAX_VIEW_ALLOWANCE && self.has_view_limit();
        let allowance = if is_cut { MAX_VIEW_ALLOWANCE } else { self.allowance };
        self.shared.ticks_left.store(ticks.saturating_mul(allowance), Relaxed);
        self.shared.has_interrupted.store(false, Relaxed);
        self.shared.open_matches.store(0, Relaxed);
        self.shared.mode.store(if changes_schema(sql) { SCHEMA } else { ROWS }, Relaxed);
        let result = work();
        self.shared.mode.store(REPLICA, Relaxed);
        let denial = lock(&self.shared.denial).take();
        result.map_err(|error| denial.map_or_else(|| classify(error), Stop::Fails))
    }
}

impl Shared {
    fn authorize(&self, context: &AuthContext<'_>) -> Authorization {
        let mode = self.mode.load(Relaxed);
        if mode == REPLICA {
            return Authorization::Allow;
        }
        if let Some(names) = lock(&self.names).as_mut() {
            names.extend(table_of(context).map(str::to_ascii_lowercase));
            names.extend(context.accessor.map(str::to_ascii_lowercase));
        }
        let is_shadow = |table| lock(&self.features).owner(table).is_some();
        let is_full_text =
            |table: &str| lock(&self.features).full_text.contains_key(&table.to_ascii_lowercase());
        let why = match context.action {
            AuthAction::Function { function_name } if self.is_outdated.load(Relaxed) => {
                functions::refusal_before_format_7(function_name)
            }
            // SQLite then deletes the rows one by one, and reports each for the undo.
            AuthAction::Delete { table_name } if mode == ROWS && is_shadow(table_name) => {
                return Authorization::Ignore;
            }
            AuthAction::Read { table_name, column_name: "rank" } if is_full_text(table_name) => {
                Some("a write cannot use rank, whose last digits differ between replicas".into())
            }
            // SQLite asks about an operator before it asks about the operands.
            AuthAction::Function { function_name: name } if name.eq_ignore_ascii_case("match") => {
                self.open_matches.fetch_add(1, Relaxed);
                None
            }
            // The column with the table's name holds a number that counts the connection's cursors.
            AuthAction::Read { table_name, column_name }
                if column_name.eq_ignore_ascii_case(table_name) && is_full_text(table_name) =>
            {
                let is_matched = self.open_matches.fetch_sub(1, Relaxed) > 0;
                let why = "a write can use the column with the name of its table only before MATCH";
                (!is_matched).then(|| why.to_string())
            }
            _ => refusal(context, mode == SCHEMA),
        };
        let Some(why) = why else { return Authorization::Allow };
        lock(&self.denial).get_or_insert(why);
        Authorization::Deny
    }

    /// Returns whether the running statement must be interrupted.
    fn is_over(&self) -> bool {
        if self.mode.load(Relaxed) == REPLICA {
            return false;
        }
        if let Some(limit) = lock(&self.watchdog).as_mut().and_then(Watchdog::exceeded) {
            *lock(&self.denial) = Some(format!("the write takes more than {limit}: split it"));
            return true;
        }
        let is_over = self.ticks_left.fetch_sub(1, Relaxed) <= 0;
        self.has_interrupted.store(is_over, Relaxed);
        is_over
    }

    fn count_bytes(&self, call: &Context<'_>) -> rusqlite::Result<()> {
        let size = |index| match call.get_raw(index) {
            ValueRef::Text(bytes) | ValueRef::Blob(bytes) => bytes.len() as i64,
            _ => 0,
        };
        let bytes = (0..call.len()).map(size).sum();
        match self.bytes_left.fetch_sub(bytes, Relaxed) >= bytes {
            true => Ok(()),
            false => Err(functions::failure("the rows are too large".into())),
        }
    }
}

/// Returns the table or view whose rows an action uses.
fn table_of<'a>(context: &AuthContext<'a>) -> Option<&'a str> {
    use AuthAction::*;
    match context.action {
        Read { table_name, .. } | Insert { table_name } => Some(table_name),
        Update { table_name, .. } | Delete { table_name } => Some(table_name),
        _ => None,
    }
}

/// Returns why a write must not take an action, if it must not.
fn refusal(context: &AuthContext<'_>, is_schema: bool) -> Option<String> {
    use AuthAction::*;
    // SQLite reads and writes its own tables for a change of the schema.
    let check_table = |table: &str| {
        let is_hidden = ["bayou_", "pragma_"].iter().any(|prefix| has_prefix(table, prefix))
            || table.eq_ignore_ascii_case("dbstat")
            || (!is_schema && has_prefix(table, "sqlite_"));
        is_hidden.then(|| format!("a write cannot use {table}, which differs between replicas"))
    };
    let in_main = |why: &str| (context.database_name == Some("temp")).then(|| why.to_string());
    let temporary = "a write cannot create temporary objects, which only one replica would have";
    match context.action {
        Select | Recursive | Reindex { .. } | AlterTable { .. } => None,
        Function { function_name } => functions::refusal(function_name),
        Read { table_name: "pragma_quick_check", .. } if is_schema => None,
        Read { table_name, .. } | Insert { table_name } => check_table(table_name),
        Update { table_name, .. } | Delete { table_name } => check_table(table_name),
        CreateTable { .. } | CreateIndex { .. } | CreateView { .. } | CreateTrigger { .. } => {
            in_main(temporary)
        }
        DropTable { .. } | DropIndex { .. } | DropView { .. } | DropTrigger { .. } => None,
        CreateVtable { module_name, .. } if features::is_supported(module_name) => {
            in_main(temporary)
        }
        DropVtable { .. } => None,
        // FTS5 checks its cache in this way. No statement of a write can read the result.
        Pragma { pragma_name: "data_version", .. } => None,
        // A table takes the replica's triggers with it. No write can name one.
        DropTempTrigger { .. } => None,
        CreateTempTable { .. } | CreateTempIndex { .. } => Some(temporary.into()),
        CreateTempView { .. } | CreateTempTrigger { .. } => Some(temporary.into()),
        // ALTER TABLE checks the existing rows in this way.
        Pragma { pragma_name: "quick_check", .. } if is_schema => None,
        _ => Some("a write can only read and change the tables of its database".into()),
    }
}

/// Tells the errors that every replica has from those of this machine.
pub fn classify(error: rusqlite::Error) -> Stop {
    use ErrorCode::*;
    match (&error, error.sqlite_error_code()) {
        (rusqlite::Error::SqlInputError { msg, .. }, _) => Stop::Fails(msg.clone()),
        // FTS5 reports this after a write has deleted other words than its index has.
        (rusqlite::Error::SqliteFailure(code, _), _)
            if code.extended_code.get() == ffi::SQLITE_CORRUPT_VTAB =>
        {
            Stop::Fails("a full-text index differs from its content: rebuild it".into())
        }
        (_, None | Some(Unknown | ConstraintViolation | TypeMismatch | TooBig))
        | (_, Some(OperationInterrupted | AuthorizationForStatementDenied)) => {
            Stop::Fails(error.to_string())
        }
        _ => Stop::Fault(error.into()),
    }
}

impl<E: Into<Error>> From<E> for Stop {
    fn from(error: E) -> Stop {
        Stop::Fault(error.into())
    }
}
