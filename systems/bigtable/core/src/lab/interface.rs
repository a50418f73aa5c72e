//! What simulated clients ask for, and the requests of Bigtable that stand for it.

use std::fmt::{self, Display};

use bigtable_rows::{
    Aggregator, ByteRange, Error, Filter, GcRule, Mutation, Name, Read, Request as TableRequest,
    Response as TableResponse, Row, RowMutation, RowSet, Rule, Schema, TimeRange,
};
use bytes::Bytes;
use model::NodeId;
use serde::{Deserialize, Deserializer, Serialize};

/// The table that is never deleted.
pub const TABLE: &str = "t";

/// The names of the tables that all clients create and delete. Each has one row, whose number
/// follows those of [`TABLE`].
pub const NAMES: [&str; 2] = ["u", "v"];

/// The number of rows. Every three have a common prefix.
pub const ROWS: u8 = 12;

/// The number of versions of the column of [`Operation::Put`].
pub const VERSIONS: u8 = 3;

/// The microseconds between two timestamps of a table.
pub const MILLISECOND: i64 = 1_000;

/// The time of day at which a run begins, in microseconds.
pub const START: i64 = 1_700_000_000_000_000;

/// A request of a simulated client.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Request {
    /// The number that its response carries.
    pub id: u64,
    /// What it asks for.
    pub action: Action,
}

/// What a client or an operator does. A number is that of a row.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Action {
    /// Operates on one row.
    Row(#[serde(deserialize_with = "known_row")] u8, Operation),
    /// Puts a value into three rows with one request: this one, and the fourth and eighth after it.
    Batch(#[serde(deserialize_with = "known_row")] u8, u8),
    /// Reads all rows, in descending order if this is true.
    Scan(bool),
    /// Drops the three rows with the prefix of this one.
    Drop(#[serde(deserialize_with = "known_row")] u8),
    /// Splits a tablet at this row.
    Split(#[serde(deserialize_with = "known_row")] u8),
    /// Moves the tablet of this row.
    Move(#[serde(deserialize_with = "known_row")] u8, NodeId),
    /// Compacts the table.
    Compact,
    /// Creates another table, sends it requests of every kind, and deletes it.
    Churn,
    /// Drops the family of `Put`, and creates it again, with one request.
    Renew,
    /// Removes a server. A new one takes its place when it has left.
    Remove(NodeId),
    /// Ends the connection to another server for some leases.
    Disconnect(NodeId),
    /// Crashes the server in its next such step. Random crashes seldom fall there.
    Crash(Step),
    /// Cuts the server off from the lock service until its lease has ended. If this is true, its
    /// jobs on GFS also wait until then.
    Isolate(bool),
    /// Lets the server's requests to GFS wait for longer than a client does. It keeps its lock.
    Stall,
    /// Isolates the server in its next swap of the root, which arrives when the isolation ends.
    IsolateInSwap,
    /// Runs the server for some leases as the founder of another cluster.
    Estrange,
    /// Happens to the lock service.
    Damage(Damage),
    /// Somebody deletes the server's lock, or only the master's if this is true. The server misses
    /// that, and new schemas, until its lease ends. It gets no reads meanwhile, since those rest on
    /// the lease.
    Depose(bool),
    /// Reads some rows.
    Select(Selection),
    /// Creates a family that no client uses. Unlike `Renew`, it changes no row of the history.
    AddFamily,
    /// Operates on the table with the first or the second reused name, or on its row.
    Table(#[serde(deserialize_with = "known_name")] u8, Operation),
    /// Lets the services answer the server slowly for some leases. After a few renewals of its
    /// lease, further ones are lost.
    Delay,
}

/// A read of several ranges.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Selection {
    /// Bit *i* says whether it includes row *i*.
    pub mask: u16,
    /// The most rows that it returns.
    pub limit: u8,
    /// Whether keys descend.
    pub is_reversed: bool,
}

/// Something that happens to the lock service. The operator then follows the servers' advice.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Damage {
    /// The operator makes a backup.
    Backup,
    /// The operator stops all servers, and restores the backup. Other users then write this often.
    Restore(u8),
    /// It loses all data while the servers run.
    Wipe,
    /// Somebody deletes the key of the root while the servers run.
    LoseRoot,
    /// The operator restores the backup while the servers run. Other users then write this often.
    Rewind(u8),
    /// The operator makes a backup just before the next lock ends, and soon rewinds to it.
    ReviveLock,
}

/// A step of a tablet server.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Step {
    /// It waits for GFS to write an SSTable.
    Compaction,
    /// It has asked the master to split a tablet, or to take one back.
    Change,
    /// It waits for GFS to store a part of a log.
    Append,
}

/// An operation on one row.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Operation {
    /// Reads all cells.
    Read,
    /// Writes a value, as one of three versions of a column.
    Put(u8),
    /// Deletes the version that this value would be.
    Delete(u8),
    /// Deletes the row.
    Clear,
    /// Deletes the row's cells in the family of `Put`.
    Empty,
    /// Increments a counter that keeps one version.
    Increment,
    /// Adds 1 to a cell of an aggregate family.
    Add,
    /// Deletes the family of `Put` if it has a cell, and otherwise puts this value.
    Toggle(u8),
    /// Writes a value as version 0 of the column of `Put`.
    Set(u8),
    /// Creates the row's table.
    CreateTable,
    /// Deletes the row's table.
    DeleteTable,
    /// Asks whether the row's table exists.
    GetTable,
}

/// The outcome of each operation of a request.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Response {
    /// The number of the request.
    pub id: u64,
    /// The outcomes, in the order of [`Action::operations`].
    pub outcomes: Vec<Outcome>,
}

/// The outcome of an operation.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Outcome {
    /// It has returned this.
    Returned(String),
    /// It has had no effect.
    Failed,
    /// It may or may not take effect.
    Unknown,
}

/// Refuses a row that scans and checks do not cover, so that no story can name one.
fn known_row<'de, D: Deserializer<'de>>(input: D) -> Result<u8, D::Error> {
    let row = u8::deserialize(input)?;
    if row < ROWS { Ok(row) } else { Err(serde::de::Error::custom("the rows are a0 to d2")) }
}

fn known_name<'de, D: Deserializer<'de>>(input: D) -> Result<u8, D::Error> {
    let name = u8::deserialize(input)?;
    let is_known = usize::from(name) < NAMES.len();
    if is_known { Ok(name) } else { Err(serde::de::Error::custom("the tables are u and v")) }
}

/// Returns the table of a row.
pub fn table_of(row: u8) -> &'static str {
    row.checked_sub(ROWS).map_or(TABLE, |name| NAMES[usize::from(name)])
}

/// Returns the key of a row.
pub fn key(row: u8) -> Bytes {
    vec![b'a' + row / 3, b'0' + row % 3].into()
}

/// Returns the request that creates a table.
pub fn creation(table: &str) -> TableRequest {
    let mut schema = Schema::default();
    let families = [
        ("v", GcRule::Never, None),
        ("n", GcRule::MaxVersions(1), None),
        ("s", GcRule::Never, Some(Aggregator::Sum)),
    ];
    for (name, gc, aggregator) in families {
        schema.add_family(name.into(), gc, aggregator).expect("The family is valid.");
    }
    TableRequest::CreateTable { table: table.into(), schema, splits: Vec::new() }
}

impl Action {
    /// Returns the operations on single rows that it consists of.
    pub fn operations(&self) -> Vec<(u8, Operation)> {
        match *self {
            Action::Row(row, operation) => vec![(row, operation)],
            Action::Table(name, operation) => vec![(ROWS + name, operation)],
            Action::Batch(row, value) => {
                (0..3).map(|step| ((row + 4 * step) % ROWS, Operation::Put(value))).collect()
            }
            Action::Scan(_) => (0..ROWS).map(|row| (row, Operation::Read)).collect(),
            Action::Select(it) => it.rows().map(|row| (row, Operation::Read)).collect(),
            Action::Renew => (0..ROWS).map(|row| (row, Operation::Empty)).collect(),
            Action::Drop(row) => {
                (0..3).map(|step| (row / 3 * 3 + step, Operation::Clear)).collect()
            }
            _ => Vec::new(),
        }
    }
}

impl Selection {
    /// Returns the rows that it includes.
    pub fn rows(self) -> impl Iterator<Item = u8> {
        (0..ROWS).filter(move |row| self.mask & (1 << row) != 0)
    }

    /// Returns its read. Half of its ranges end where a tablet can, and so join the next.
    pub fn read(self, table: &str) -> Read {
        let range = |row: u8| {
            // Two neighbours reach their next rows, and two do not. The limit shifts that pattern.
            let reaches_next_row = row.wrapping_add(self.limit) % 4 < 2;
            if reaches_next_row {
                ByteRange::new(key(row), key(row + 1))
            } else {
                ByteRange::single(&key(row))
            }
        };
        let read = Read::new(table, RowSet::from_iter(self.rows().map(range)));
        Read { limit: self.limit.into(), is_reversed: self.is_reversed, ..read }
    }
}

impl Operation {
    pub(super) fn is_read_only(self) -> bool {
        matches!(self, Operation::Read | Operation::GetTable)
    }

    /// Returns whether the master executes it, and not a tablet server.
    pub(super) fn is_for_master(self) -> bool {
        matches!(self, Operation::CreateTable | Operation::DeleteTable | Operation::GetTable)
    }

    /// Returns the request for this operation on a row.
    pub fn request(self, table: &str, row: u8) -> TableRequest {
        let table = Name::from(table);
        let key = key(row);
        match self {
            Operation::CreateTable => creation(&table),
            Operation::DeleteTable => TableRequest::DeleteTable { table },
            Operation::GetTable => TableRequest::GetTable { table },
            Operation::Read => TableRequest::ReadRows(Read::row(table, &key, Filter::PassAll)),
            Operation::Increment => {
                let rule =
                    Rule::Increment { family: "n".into(), qualifier: Bytes::new(), amount: 1 };
                TableRequest::ReadModifyWriteRow { table, key, rules: vec![rule] }
            }
            Operation::Toggle(_) => TableRequest::CheckAndMutateRow {
                table,
                key,
                predicate: Filter::family("v"),
                if_matched: Operation::Empty.entry(row).mutations,
                otherwise: self.entry(row).mutations,
            },
            _ => TableRequest::MutateRows { table, entries: vec![self.entry(row)] },
        }
    }

    /// Returns the entry of a blind write.
    pub fn entry(self, row: u8) -> RowMutation {
        let time = |value: u8| i64::from(value % VERSIONS) * MILLISECOND;
        let bytes = |value: u8| u64::from(value).to_be_bytes().to_vec();
        let mutation = match self {
            Operation::Put(value) | Operation::Toggle(value) => {
                Mutation::set("v", "", time(value), bytes(value))
            }
            Operation::Set(value) => Mutation::set("v", "", 0, bytes(value)),
            Operation::Delete(value) => {
                Mutation::delete("v", "", TimeRange::new(time(value), time(value) + MILLISECOND))
            }
            Operation::Add => Mutation::AddToCell {
                family: "s".into(),
                qualifier: Bytes::new(),
                timestamp: 0,
                input: 1,
            },
            Operation::Empty => Mutation::DeleteFromFamily { family: "v".into() },
            _ => Mutation::DeleteFromRow,
        };
        RowMutation { key: key(row), mutations: vec![mutation] }
    }
}

impl Outcome {
    /// Returns the outcome of a response for one row.
    pub fn of(result: Result<TableResponse, Error>) -> Outcome {
        match result {
            Ok(TableResponse::Mutated(mut results)) => {
                Outcome::of(results.remove(0).map(|()| TableResponse::Done))
            }
            Ok(TableResponse::Page(page)) => Outcome::of_row(page.rows.first()),
            Ok(TableResponse::Row(row)) => Outcome::of_row(Some(&row)),
            Ok(TableResponse::Table(_)) => Outcome::of(Ok(TableResponse::Done)),
            Ok(response) => Outcome::Returned(response.to_string()),
            Err(error) if error.code == bigtable_rows::Code::Unavailable => Outcome::Failed,
            Err(error) if error.code == bigtable_rows::Code::DeadlineExceeded => Outcome::Unknown,
            Err(error) => Outcome::Returned(error.message),
        }
    }

    /// Returns the values of a row, with their versions above 0. The counter's depend on clocks,
    /// so they are not shown.
    pub fn of_row(row: Option<&Row>) -> Outcome {
        let cells = row.iter().flat_map(|row| &row.cells).map(|cell| {
            let number = cell.value.iter().fold(0, |number, byte| number << 8 | u64::from(*byte));
            match (&*cell.family, cell.timestamp / MILLISECOND) {
                ("v", version @ 1..) => format!("v@{version}={number}"),
                (family, _) => format!("{family}={number}"),
            }
        });
        Outcome::Returned(format!("[{}]", Vec::from_iter(cells).join(" ")))
    }
}

impl Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Operation::Set(value) => write!(f, "put {value}"),
            Operation::Put(value) => write!(f, "put {value} as version {}", value % VERSIONS),
            Operation::Toggle(value) => write!(f, "toggle {value} as version {}", value % VERSIONS),
            Operation::Delete(value) => write!(f, "delete version {}", value % VERSIONS),
            Operation::CreateTable => f.write_str("create the table"),
            Operation::DeleteTable => f.write_str("delete the table"),
            Operation::GetTable => f.write_str("get the table"),
            _ => f.write_str(&format!("{self:?}").to_lowercase()),
        }
    }
}

impl Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = |row: &u8| key(*row).escape_ascii().to_string();
        write!(f, "#{} ", self.id)?;
        match &self.action {
            Action::Row(row, operation) => write!(f, "{}: {operation}", name(row)),
            Action::Batch(row, value) => {
                write!(f, "batch from {}: {}", name(row), Operation::Put(*value))
            }
            Action::Scan(is_reversed) => {
                f.write_str(if *is_reversed { "scan back" } else { "scan" })
            }
            Action::Drop(row) => write!(f, "drop {}*", &name(row)[..1]),
            Action::Split(row) => write!(f, "split at {}", name(row)),
            Action::Move(row, to) => write!(f, "move {} to {to}", name(row)),
            Action::Table(name, operation) => write!(f, "{}: {operation}", table_of(ROWS + name)),
            Action::Delay => f.write_str("get slow answers"),
            Action::Compact => f.write_str("compact"),
            Action::AddFamily => f.write_str("add a family"),
            Action::Churn => f.write_str("churn"),
            Action::Renew => f.write_str("drop and create the family v"),
            Action::Remove(node) => write!(f, "remove {node}"),
            Action::Disconnect(node) => write!(f, "lose the connection to {node}"),
            Action::Crash(Step::Compaction) => f.write_str("crash in the next compaction"),
            Action::Crash(Step::Change) => f.write_str("crash in the next split or move"),
            Action::Crash(Step::Append) => f.write_str("crash in the next append"),
            Action::Stall => f.write_str("lose GFS"),
            Action::IsolateInSwap => f.write_str("lose both services in the next swap"),
            Action::Estrange => f.write_str("found another cluster"),
            Action::Damage(Damage::Backup) => f.write_str("back up the lock service"),
            Action::Damage(Damage::Restore(writes)) => {
                write!(f, "restore the lock service, and write {writes} times")
            }
            Action::Damage(Damage::Wipe) => f.write_str("wipe the lock service"),
            Action::Damage(Damage::LoseRoot) => f.write_str("delete the root"),
            Action::Damage(Damage::Rewind(writes)) => {
                write!(f, "restore the lock service under the servers, and write {writes} times")
            }
            Action::Damage(Damage::ReviveLock) => f.write_str("revive the next lock that ends"),
            Action::Depose(false) => f.write_str("miss the deletion of its lock"),
            Action::Depose(true) => f.write_str("miss the deletion of the master's lock"),
            Action::Select(it) => {
                let rows = Vec::from_iter(it.rows().map(|row| name(&row))).join(" ");
                let end = if it.is_reversed { "last" } else { "first" };
                write!(f, "select the {end} {} of [{rows}]", it.limit)
            }
            Action::Isolate(false) => f.write_str("lose the lock service"),
            Action::Isolate(true) => f.write_str("lose the lock service and GFS"),
        }
    }
}

impl Display for Response {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "#{}", self.id)?;
        self.outcomes.iter().try_for_each(|outcome| match outcome {
            Outcome::Returned(text) => write!(f, " {text}"),
            Outcome::Failed => f.write_str(" failed"),
            Outcome::Unknown => f.write_str(" unknown"),
        })
    }
}
