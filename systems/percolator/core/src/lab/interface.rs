//! The requests, indications, messages, records and timers of the simulated nodes.

use std::fmt::{self, Display};

use bigtable_rows::{Response, Row};
use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::bigtable::Bigtable;
use super::operator::{Command, Operator, Orders, Status};
use super::script::{Place, Statement};
use crate::{Context, Error, Operation, Purpose, Timestamp, oracle};

/// An operation on the list with a name.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Access {
    Read(char),
    /// Reads the list, and writes it with the transaction's number at its end.
    Append(char),
}

/// A request with its number.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Request {
    /// A transaction that accesses each list at most once.
    Run(u64, Vec<Access>),
    Collect(u64),
    /// A transaction on single cells.
    Script(u64, Vec<Statement>),
    /// Writes its number into a row of the replaceable table, or deletes it if this is true.
    Edit(u64, char, bool),
    /// A command for the operator.
    Operate(u64, Command),
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Indication {
    /// A transaction has committed, after reading these lists.
    Committed(u64, Vec<(char, Vec<i64>)>),
    Aborted(u64, String),
    Unknown(u64),
    /// A collection has ended, perhaps with an error.
    Collected(u64),
    /// The observer has committed for a row and the version with this commit, after so many
    /// removals.
    Observed(Bytes, Option<Timestamp>, u32),
    /// A script has its snapshot.
    Began(u64, Timestamp),
    /// A statement of a script has read these cells, with the numbers of their writers.
    Scanned(u64, usize, Vec<(Place, u64)>),
    /// A script has committed at this time.
    Finished(u64, Timestamp),
    /// Bigtable has committed the primary of a script: its start, and its commit.
    Decided(Timestamp, Timestamp),
    /// Bigtable has restarted with these starts and commits.
    Recovered(Vec<(Timestamp, Timestamp)>),
    /// The cells were inconsistent when a collection began to delete versions.
    Damaged(String),
    /// Bigtable has these cells from a backup of another database.
    Restored(Vec<Place>),
    /// An edit has ended, perhaps with an error.
    Edited(u64),
}

/// Something that a client does concurrently with others. It also names that job's timer.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum JobId {
    Oracle,
    CommitOracle,
    Worker,
    Request(u64),
}

/// Matches a response to its request, as a stream of gRPC does.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Tag {
    pub incarnation: u32,
    pub job: JobId,
    pub step: u32,
    pub index: usize,
    /// The operator's epoch, as the client knows it.
    #[serde(default)]
    pub epoch: u32,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Message {
    Request(Tag, Operation),
    Response(Tag, Purpose, Result<Response, bigtable_rows::Error>),
    /// The status of a worker that has stopped, in this epoch.
    Status(u32, Status),
    Orders(Orders),
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Record {
    Executed(Operation),
    Checkpoint(Bigtable),
    /// A client has started this often.
    Incarnation(u32),
    Operator(Box<Operator>),
}

impl Access {
    pub fn key(self) -> char {
        let (Access::Read(key) | Access::Append(key)) = self;
        key
    }
}

impl Request {
    pub fn number(&self) -> u64 {
        let (Request::Run(number, _)
        | Request::Collect(number)
        | Request::Script(number, _)
        | Request::Edit(number, ..)
        | Request::Operate(number, _)) = self;
        *number
    }
}

impl Indication {
    /// Returns the outcome of a transaction that has failed.
    pub fn of_error(number: u64, error: &Error, context: Context) -> Indication {
        let why = match error {
            Error::Corrupt(why) | Error::Invalid(why) if context.mutant.is_none() => {
                panic!("{why}")
            }
            Error::Unknown(_) => return Indication::Unknown(number),
            Error::Conflict(_) => "conflict",
            Error::RolledBack => "rolled back",
            Error::TooOld => "too old",
            _ => "no response",
        };
        Indication::Aborted(number, why.into())
    }

    /// Returns whether it ends its request.
    pub fn is_final(&self) -> bool {
        !matches!(self, Indication::Began(..) | Indication::Scanned(..))
    }
}

impl Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "#{}", self.number())?;
        let accesses = match self {
            Request::Run(_, accesses) => accesses,
            Request::Collect(_) => return f.write_str(" collect"),
            Request::Edit(_, key, false) => return write!(f, " edit {key}"),
            Request::Edit(_, key, true) => return write!(f, " delete {key}"),
            Request::Operate(_, command) => return write!(f, " {command}"),
            Request::Script(_, statements) => {
                return statements.iter().try_for_each(|statement| write!(f, " {statement}"));
            }
        };
        accesses.iter().try_for_each(|access| match access {
            Access::Read(key) => write!(f, " read {key}"),
            Access::Append(key) => write!(f, " append {key}"),
        })
    }
}

impl Display for Indication {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Indication::Committed(number, lists) => {
                write!(f, "#{number} committed, saw")?;
                lists.iter().try_for_each(|(key, list)| write!(f, " {key}={list:?}"))
            }
            Indication::Aborted(number, why) => write!(f, "#{number} aborted: {why}"),
            Indication::Unknown(number) => write!(f, "#{number} unknown"),
            Indication::Collected(number) => write!(f, "#{number} collected"),
            Indication::Began(number, start) => write!(f, "#{number} began @{start}"),
            Indication::Scanned(number, _, cells) => {
                write!(f, "#{number} saw")?;
                cells.iter().try_for_each(|(place, writer)| write!(f, " {place}=#{writer}"))
            }
            Indication::Finished(number, commit) => write!(f, "#{number} committed @{commit}"),
            Indication::Decided(start, commit) => write!(f, "@{start} commits @{commit}"),
            Indication::Recovered(commits) => write!(f, "recovered {} commits", commits.len()),
            Indication::Damaged(why) => f.write_str(why),
            Indication::Restored(places) => write!(f, "restored {} cells", places.len()),
            Indication::Edited(number) => write!(f, "#{number} ended"),
            Indication::Observed(row, commit, _) => {
                write!(f, "observed {}", row.escape_ascii())?;
                commit.map_or(Ok(()), |commit| write!(f, " @{commit}"))
            }
        }
    }
}

impl Display for JobId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            JobId::Oracle => f.write_str("oracle"),
            JobId::CommitOracle => f.write_str("commit-oracle"),
            JobId::Worker => f.write_str("worker"),
            JobId::Request(number) => write!(f, "#{number}"),
        }
    }
}

impl Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        use Purpose::{PrewritePrimary, PrewriteSecondary};
        let (purpose, response) = match self {
            Message::Request(_, operation) => return operation.fmt(f),
            Message::Status(_, Status::Waiting) => return f.write_str("waiting"),
            Message::Status(_, Status::Refused) => return f.write_str("refused the table"),
            Message::Status(_, Status::Removed(time)) => return write!(f, "removed @{time}"),
            Message::Orders(orders) => return orders.fmt(f),
            Message::Response(_, _, Err(error)) => return write!(f, "{:?}", error.code),
            Message::Response(_, purpose, Ok(response)) => (purpose, response),
        };
        match (purpose, response) {
            (PrewritePrimary | PrewriteSecondary, Response::Matched(is_refused)) => {
                f.write_str(if *is_refused { "refused" } else { "locked" })
            }
            (_, Response::Matched(has_effect)) => {
                f.write_str(if *has_effect { "done" } else { "no effect" })
            }
            (_, Response::Row(row)) => write_counter(f, row),
            (Purpose::CommitTime, Response::Page(page)) => {
                page.rows.iter().try_for_each(|row| write_counter(f, row))
            }
            (_, Response::Page(page)) if page.rows.is_empty() => f.write_str("found nothing"),
            (_, Response::Page(page)) => {
                f.write_str("found")?;
                page.rows.iter().try_for_each(|row| write_cells(f, row))
            }
            _ => response.fmt(f),
        }
    }
}

impl Display for Record {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Record::Executed(operation) => operation.fmt(f),
            Record::Checkpoint(_) => f.write_str("tables"),
            Record::Incarnation(count) => write!(f, "start {count}"),
            Record::Operator(operator) => operator.orders.fmt(f),
        }
    }
}

fn write_counter(f: &mut fmt::Formatter<'_>, row: &Row) -> fmt::Result {
    write!(f, "up to {}", oracle::last_timestamp(row).unwrap_or(Timestamp(0)))
}

fn write_cells(f: &mut fmt::Formatter<'_>, row: &Row) -> fmt::Result {
    write!(f, " {}:", row.key.escape_ascii())?;
    row.cells.iter().try_for_each(|cell| write!(f, " {}@{}", cell.family, Timestamp::of(cell)))
}
