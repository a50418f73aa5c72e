//! The statements of the clients, and their texts.
//!
//! Every table has the columns `k`, `u` and `v`, and at times `w`. `k` is the primary key, except
//! in the log. Indexes and constraints are on `u`. `v` is unique to a write, or is from a sequence.

use std::fmt::{self, Display};

/// The names of the tables. A table is known by its place here.
pub const TABLES: [&str; 3] = ["parent", "child", "log"];
/// The table that foreign keys refer to.
pub const PARENT: usize = 0;
/// The table without a primary key.
pub const LOG: usize = 2;

/// The values of `k` and `u` are below this.
pub const KEYS: i64 = 6;
/// The number that stands for NULL.
pub const NULL: i64 = -1;
/// A sequence starts at a multiple of this that no other start has. Other values are below it.
pub const SERIES: i64 = 1_000_000;

/// The rows of an answer, in ascending order.
pub type Rows = Vec<Vec<i64>>;

#[derive(Clone, PartialEq, Debug)]
pub enum Statement {
    Query(usize, Query),
    Change(usize, Change),
    Define(usize, Definition),
    /// Counts the columns and the indexes of a table in the system tables.
    List(usize),
    NextValue(usize),
    Declare(usize),
    Fetch,
    Savepoint,
    RollbackTo,
    Release,
}

#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Query {
    Rows(Filter),
    ForUpdate(Filter),
    /// The keys at one end of the table.
    Ends {
        is_descending: bool,
        limit: usize,
    },
    /// Its rows and those of another table.
    Union(usize),
    View,
}

#[derive(Clone, Copy, PartialEq, Hash, Debug)]
pub enum Filter {
    All,
    Key(i64),
    KeysFrom(i64),
    Indexed(i64),
    IndexedFrom(i64),
}

#[derive(Clone, PartialEq, Debug)]
pub enum Change {
    Insert(Vec<NewRow>),
    Copy(NewRow),
    Upsert(NewRow),
    InsertIfAbsent(NewRow),
    Update(Filter, Assignment),
    Delete(Filter),
}

#[derive(Clone, Copy, PartialEq, Debug)]
pub struct NewRow {
    pub k: i64,
    pub u: i64,
    /// `None` takes the next value of the table's sequence.
    pub v: Option<i64>,
}

#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Assignment {
    NextKey,
    NextIndexed,
    Value(i64),
}

#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Definition {
    Create {
        start: i64,
        cache: u64,
    },
    Drop,
    Truncate,
    CreateIndex {
        is_unique: bool,
    },
    DropIndex,
    /// Adds `w` with this default.
    AddColumn(i64),
    SetDefault(i64),
    DropColumn,
    /// Forbids this value of `u`.
    AddCheck(i64),
    DropCheck,
    AddForeignKey(Action),
    DropForeignKey,
    Restart(i64),
    /// Defines a view of the rows from this key on.
    CreateView(i64),
    DropView,
}

/// What becomes of a row whose parent is deleted or gets another key.
#[derive(Clone, Copy, PartialEq, Hash, Debug)]
pub enum Action {
    Refuse,
    Cascade,
    SetNull,
}

impl Display for Statement {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&match self {
            Statement::Query(table, query) => query.text(TABLES[*table]),
            Statement::Change(table, change) => change.text(TABLES[*table]),
            Statement::Define(table, definition) => definition.text(TABLES[*table]),
            Statement::List(table) => format!(
                "select count(*), (select count(*) from pg_indexes where tablename = '{0}') \
                 from information_schema.columns where table_name = '{0}'",
                TABLES[*table]
            ),
            Statement::NextValue(table) => format!("select nextval('{}_v_seq')", TABLES[*table]),
            Statement::Declare(table) => format!("declare c cursor for table {}", TABLES[*table]),
            Statement::Fetch => "fetch all from c".into(),
            Statement::Savepoint => "savepoint s".into(),
            Statement::RollbackTo => "rollback to s".into(),
            Statement::Release => "release s".into(),
        })
    }
}

impl Query {
    fn text(self, table: &str) -> String {
        match self {
            Query::Rows(filter) => format!("select * from {table}{filter}"),
            Query::ForUpdate(filter) => format!("select * from {table}{filter} for update"),
            Query::Ends { is_descending, limit } => {
                let order = if is_descending { "desc" } else { "asc" };
                format!("select k from {table} order by k {order} limit {limit}")
            }
            Query::Union(other) => {
                format!(
                    "select k, u, v from {table} union all select k, u, v from {}",
                    TABLES[other]
                )
            }
            Query::View => format!("select * from {table}_view"),
        }
    }
}

impl Change {
    fn text(&self, table: &str) -> String {
        let insert = format!("insert into {table} (k, u, v) values");
        let change = match self {
            Change::Copy(_) => return format!("copy {table} (k, u, v) from stdin"),
            Change::Insert(rows) => {
                let rows = Vec::from_iter(rows.iter().map(NewRow::to_string));
                format!("{insert} {}", rows.join(", "))
            }
            Change::Upsert(row) => {
                format!("{insert} {row} on conflict (k) do update set u = excluded.u")
            }
            Change::InsertIfAbsent(row) => format!("{insert} {row} on conflict do nothing"),
            Change::Update(filter, assignment) => {
                format!("update {table} set {assignment}{filter}")
            }
            Change::Delete(filter) => format!("delete from {table}{filter}"),
        };
        change + " returning *"
    }
}

impl Definition {
    fn text(self, table: &str) -> String {
        let alter = format!("alter table {table}");
        match self {
            Definition::Create { start, cache } => format!(
                "create table if not exists {table} (k int{}, u int, v bigint generated by default \
                 as identity (start {start} cache {cache}))",
                if table == TABLES[LOG] { "" } else { " primary key" }
            ),
            Definition::Drop => format!("drop table {table} cascade"),
            Definition::Truncate => format!("truncate {table} cascade"),
            Definition::CreateIndex { is_unique } => {
                let kind = if is_unique { "unique index" } else { "index" };
                format!("create {kind} if not exists {table}_u on {table} (u)")
            }
            Definition::DropIndex => format!("drop index if exists {table}_u"),
            Definition::AddColumn(it) => format!("{alter} add if not exists w int default {it}"),
            Definition::SetDefault(it) => format!("{alter} alter w set default {it}"),
            Definition::DropColumn => format!("{alter} drop if exists w"),
            Definition::AddCheck(it) => format!("{alter} add constraint allowed check (u <> {it})"),
            Definition::DropCheck => format!("{alter} drop constraint if exists allowed"),
            Definition::AddForeignKey(action) => {
                let action = match action {
                    Action::Refuse => "no action",
                    Action::Cascade => "cascade",
                    Action::SetNull => "set null",
                };
                format!(
                    "{alter} add constraint link foreign key (u) references parent \
                     on delete {action} on update {action}"
                )
            }
            Definition::DropForeignKey => format!("{alter} drop constraint if exists link"),
            Definition::Restart(it) => format!("alter sequence {table}_v_seq restart with {it}"),
            Definition::CreateView(it) => format!(
                "create or replace view {table}_view as select k, u, v from {table} where k >= {it}"
            ),
            Definition::DropView => format!("drop view if exists {table}_view"),
        }
    }
}

impl Display for Filter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Filter::All => Ok(()),
            Filter::Key(it) => write!(f, " where k = {it}"),
            Filter::KeysFrom(it) => write!(f, " where k >= {it}"),
            Filter::Indexed(it) => write!(f, " where u = {it}"),
            Filter::IndexedFrom(it) => write!(f, " where u >= {it}"),
        }
    }
}

impl Display for Assignment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Assignment::NextKey => write!(f, "k = (k + 1) % {KEYS}"),
            Assignment::NextIndexed => write!(f, "u = (u + 1) % {KEYS}"),
            Assignment::Value(it) => write!(f, "v = {it}"),
        }
    }
}

impl Display for NewRow {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let u = if self.u == NULL { "null".into() } else { self.u.to_string() };
        let v = self.v.map_or("default".into(), |it| it.to_string());
        write!(f, "({}, {u}, {v})", self.k)
    }
}
