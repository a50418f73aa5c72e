//! The statements of the clients, and their texts.

use std::fmt::{self, Display};

use super::definition::Definition;
use super::probe::Probe;
use super::report::Report;
use super::terms::{
    Assignment, Column, Filter, HIGH_KEY, KEYS, Literal, SCRATCH_MAX, SERIES, TABLES,
};

/// The rows of an answer, in ascending order unless the statement orders them.
pub type Rows = Vec<Vec<i64>>;

#[derive(Clone, PartialEq, Debug)]
pub enum Statement {
    Query(usize, Query),
    Change(usize, Change),
    Define(usize, Definition),
    /// Counts the columns and the indexes of a table in the system tables, and may count the rows
    /// of another.
    List(usize, Option<usize>),
    /// Prepares a query of a table, and counts its columns. It does not run it.
    Describe(usize),
    Probe(usize, Probe),
    /// Advances the sequence that was named after a table.
    NextValue(usize),
    /// Creates the sequence `counter` with this cache. It is never dropped or restarted.
    CreateCounter(u64),
    /// Calls a function with an effect, and then counts the rows of a table, which may conflict.
    Call(usize, Call),
    Scratch(Scratch),
    /// Opens a cursor, and reads this many rows. They count as a part of the answer to `Fetch`.
    Declare(usize, u32),
    Fetch,
    Control(Control),
}

/// A statement that concerns only its session.
#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Control {
    Savepoint(char),
    RollbackTo(char),
    Release(char),
    ReadOnly,
    ReadWrite,
    Set { value: i64, is_local: bool },
    Show,
}

#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Call {
    /// `nextval` of the counter, and then `currval` and `lastval`.
    Next,
    /// `currval` of the counter, and then `nextval`.
    CurrentAndNext,
    SetCounter(i64),
    /// Adds one to the session's setting.
    IncrementSetting,
}

/// The use of a sequence that only one transaction sees, so that its values are exactly known.
#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Scratch {
    Create { increment: i64, cache: u64, cycles: bool },
    Next(usize),
    Set { value: i64, is_called: bool },
    Restart(i64),
    Drop,
}

#[derive(Clone, PartialEq, Debug)]
pub enum Query {
    Rows(Filter),
    ForUpdate(Filter),
    /// The values at one end of a column, in their order.
    Ends {
        column: Column,
        is_descending: bool,
        limit: usize,
        offset: usize,
    },
    /// Its rows and those of another table.
    Union(usize),
    /// Each row, with the rows of another table that have its `k` in this column.
    LeftJoin(usize, Column),
    View,
    /// The view of its view.
    OuterView,
    Report(Report),
    /// The small values of `k`, by a condition that fails where `k` is 0.
    Divisors,
}

#[derive(Clone, PartialEq, Debug)]
pub enum Change {
    Insert(Vec<NewRow>, Option<Conflict>),
    Copy(Vec<NewRow>),
    /// Inserts the distinct values of `k` and `u` in some rows of a table.
    InsertFrom(usize, Filter),
    Update(Filter, Assignment),
    Delete(Filter),
    /// Deletes the rows whose `k` is the `u` of some rows, with a join that finds each as often.
    DeleteJoined,
}

#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Conflict {
    Skip,
    /// The row with the same `k` gets the new `u`, or the one with the same `u` the new `k`.
    Update {
        target: Column,
        only_high_keys: bool,
        /// Whether the row also leaves the value on which it has collided.
        moves: bool,
    },
}

#[derive(Clone, Copy, PartialEq, Debug)]
pub struct NewRow {
    pub k: i64,
    pub u: i64,
    pub v: Value,
    /// It is `None` in all rows of a statement, or in none.
    pub w: Option<i64>,
}

#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Value {
    Given(i64),
    Default,
    /// The next value of the sequence that was named after this table.
    Next(usize),
}

impl Statement {
    /// Returns whether a read-only transaction must refuse it.
    pub fn is_write(&self) -> bool {
        match self {
            Statement::Query(_, query) => matches!(query, Query::ForUpdate(_)),
            Statement::Probe(_, probe) => Probe::CHANGES.contains(probe),
            Statement::Call(_, call) => *call != Call::IncrementSetting,
            Statement::List(..) | Statement::Declare(..) | Statement::Fetch => false,
            Statement::Describe(_) | Statement::Control(_) => false,
            _ => true,
        }
    }

    /// Returns whether each value of a sequence in its answer is a new one.
    pub fn draws_values(&self) -> bool {
        matches!(
            self,
            Statement::NextValue(_)
                | Statement::Change(_, Change::InsertFrom(..))
                | Statement::Change(_, Change::Insert(_, None | Some(Conflict::Skip)))
        )
    }

    pub fn restarts_sequences(&self) -> bool {
        use Definition::{Restart, Truncate};
        matches!(self, Statement::Define(_, Restart(_) | Truncate { restarts: true, .. }))
    }

    /// Returns whether a client can prepare it, and send its numbers as parameters.
    pub fn can_be_prepared(&self) -> bool {
        matches!(self, Statement::Query(..) | Statement::Change(..) | Statement::Probe(..))
    }

    pub fn orders_rows(&self) -> bool {
        matches!(self, Statement::Query(_, Query::Ends { .. }) | Statement::Scratch(_))
    }
}

impl Display for Statement {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Statement::Query(table, query) => f.write_str(&query.text(TABLES[*table])),
            Statement::Change(table, change) => f.write_str(&change.text(TABLES[*table])),
            Statement::Define(table, definition) => f.write_str(&definition.text(TABLES[*table])),
            Statement::List(table, counted) => {
                let count = |it: usize| format!(", (select count(*) from {})", TABLES[it]);
                write!(
                    f,
                    "select count(*), (select count(*) from pg_indexes where tablename = '{0}'){1} \
                     from information_schema.columns where table_name = '{0}'",
                    TABLES[*table],
                    counted.map(count).unwrap_or_default(),
                )
            }
            Statement::Describe(table) => write!(f, "describe table {}", TABLES[*table]),
            Statement::Probe(table, probe) => f.write_str(&probe.text(TABLES[*table])),
            Statement::NextValue(table) => write!(f, "select {}", Value::Next(*table)),
            Statement::CreateCounter(cache) => {
                write!(f, "create sequence if not exists counter start {SERIES} cache {cache}")
            }
            Statement::Call(table, call) => {
                write!(f, "select {call}, (select count(*) from {})", TABLES[*table])
            }
            Statement::Scratch(scratch) => scratch.fmt(f),
            Statement::Declare(table, _) => {
                write!(f, "declare c cursor for {}", cursor_query(*table))
            }
            Statement::Fetch => f.write_str("fetch all from c"),
            Statement::Control(control) => control.fmt(f),
        }
    }
}

/// Returns a query of all rows. Each row needs the state of the statement, which a cursor keeps.
pub fn cursor_query(table: usize) -> String {
    format!("select * from {} where k + 1 > (select 0 + 0)", TABLES[table])
}

impl Query {
    fn text(&self, table: &str) -> String {
        match self {
            Query::Rows(filter) => format!("select * from {table}{filter}"),
            Query::ForUpdate(filter) => format!("select * from {table}{filter} for update"),
            Query::Ends { column, is_descending, limit, offset } => {
                let order = if *is_descending { "desc" } else { "asc" };
                let skip = if *offset > 0 { format!(" offset {offset}") } else { String::new() };
                format!(
                    "select {column} from {table} order by {column} {order} limit {limit}{skip}"
                )
            }
            Query::Union(other) => {
                let other = TABLES[*other];
                format!("select k, u, v from {table} union all select k, u, v from {other}")
            }
            Query::LeftJoin(other, column) => format!(
                "select l.k, l.v, r.v from {table} l left join {} r on r.{column} = l.k",
                TABLES[*other]
            ),
            Query::View => format!("select * from {table}_view"),
            Query::OuterView => format!("select * from {table}_outer"),
            Query::Divisors => format!("select k from {table} where {KEYS} / k > 1"),
            Query::Report(report) => report.text(table),
        }
    }
}

impl Change {
    /// Returns the data that follows the statement.
    pub fn copy_data(&self) -> Option<String> {
        let Change::Copy(rows) = self else { return None };
        Some(rows.iter().map(|row| row.fields() + "\n").collect())
    }

    fn text(&self, table: &str) -> String {
        let columns = |rows: &[NewRow]| if rows[0].w.is_some() { "k, u, v, w" } else { "k, u, v" };
        let change = match self {
            Change::Copy(rows) => {
                let columns = columns(rows);
                return format!("copy {table} ({columns}) from stdin (format csv, null 'null')");
            }
            Change::Insert(rows, conflict) => {
                let values = Vec::from_iter(rows.iter().map(NewRow::fields)).join("), (");
                let conflict = conflict.map_or(String::new(), |it| it.text(table));
                format!("insert into {table} ({}) values ({values}){conflict}", columns(rows))
            }
            Change::InsertFrom(source, filter) => {
                let source = TABLES[*source];
                format!("insert into {table} (k, u) select distinct k, u from {source}{filter}")
            }
            Change::Update(filter, assignment) => {
                format!("update {table} set {assignment}{filter}")
            }
            Change::DeleteJoined => {
                return format!(
                    "delete from {table} l using {table} r where r.u = l.k returning l.*"
                );
            }
            Change::Delete(filter) => format!("delete from {table}{filter}"),
        };
        change + " returning *"
    }
}

impl Conflict {
    fn text(self, table: &str) -> String {
        let Conflict::Update { target, only_high_keys, moves } = self else {
            return " on conflict do nothing".into();
        };
        let other = target.counterpart();
        let mut text = format!(" on conflict ({target}) do update set {other} = excluded.{other}");
        if moves {
            text += &format!(", {target} = ({table}.{target} + 1) % {KEYS}");
        }
        if only_high_keys { format!("{text} where {table}.k >= {HIGH_KEY}") } else { text }
    }
}

impl NewRow {
    fn fields(&self) -> String {
        let fields = format!("{},{},{}", self.k, Literal(self.u), self.v);
        match self.w {
            Some(w) => format!("{fields},{}", Literal(w)),
            None => fields,
        }
    }
}

impl Display for Control {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Control::Savepoint(name) => write!(f, "savepoint {name}"),
            Control::RollbackTo(name) => write!(f, "rollback to {name}"),
            Control::Release(name) => write!(f, "release {name}"),
            Control::ReadOnly => f.write_str("set transaction read only"),
            Control::ReadWrite => f.write_str("set transaction read write"),
            Control::Set { value, is_local: true } => write!(f, "set local app.n = {value}"),
            Control::Set { value, is_local: false } => write!(f, "set app.n = {value}"),
            Control::Show => f.write_str("show app.n"),
        }
    }
}

impl Display for Call {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Call::Next => f.write_str("nextval('counter'), currval('counter'), lastval()"),
            Call::CurrentAndNext => f.write_str("currval('counter'), nextval('counter')"),
            Call::SetCounter(value) => write!(f, "setval('counter', {value})"),
            Call::IncrementSetting => {
                f.write_str("set_config('app.n', (current_setting('app.n')::int + 1)::text, false)")
            }
        }
    }
}

impl Display for Scratch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Scratch::Create { increment, cache, cycles } => write!(
                f,
                "create sequence scratch increment {increment} minvalue 1 maxvalue {SCRATCH_MAX} \
                 cache {cache} {}",
                if *cycles { "cycle" } else { "no cycle" }
            ),
            Scratch::Next(count) => {
                write!(f, "select nextval('scratch') from generate_series(1, {count})")
            }
            Scratch::Set { value, is_called } => {
                write!(f, "select setval('scratch', {value}, {is_called})")
            }
            Scratch::Restart(value) => write!(f, "alter sequence scratch restart with {value}"),
            Scratch::Drop => f.write_str("drop sequence scratch"),
        }
    }
}

impl Display for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Value::Given(value) => value.fmt(f),
            Value::Default => f.write_str("default"),
            Value::Next(table) => write!(f, "nextval('{}_v_seq')", TABLES[*table]),
        }
    }
}
