//! The interface between tasks and the driver that carries out their calls.

use alloc::vec;
use alloc::vec::Vec;
use core::fmt::{self, Display};

use bigtable_rows::{Filter, Mutation, Name, Page, Read, Request, Response, Row, RowMutation};
use bytes::Bytes;
use model::named;
use serde::{Deserialize, Serialize};

use crate::oracle::Grant;
use crate::{Error, Mutant, Timestamp};

/// Something that a client does, as a state machine.
pub trait Task {
    /// The result.
    type Output;

    /// Takes the replies to the calls of the previous step, in the order of the calls, and returns
    /// the next step. The first step has no replies. None follows a result or an error.
    fn step(&mut self, replies: Replies, context: Context) -> Result<Step<Self::Output>, Error>;
}

/// What a task does next.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Step<T> {
    /// The driver carries out at least one call, in any order, and waits for all replies.
    Calls(Vec<Call>),
    /// The task has ended.
    Done(T),
}

/// The time and the settings of a client. No time affects safety.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Context {
    /// The time of day, in milliseconds.
    pub now: u64,
    /// The milliseconds after which others may roll back a lock of this client.
    pub lock_ttl: u64,
    /// The milliseconds for which other workers leave a notification to this one.
    pub lease: u64,
    /// A further cap on the rows or columns of a request, in the lab; at least 1.
    pub max_batch: usize,
    /// The deliberate bug, in the lab.
    pub mutant: Option<Mutant>,
}

/// A request of a task to its driver.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Call {
    /// Sends a request, as often as the driver likes. Any one response is the reply.
    Bigtable(Operation),
    /// Asks the client's [`Oracle::new`](crate::oracle::Oracle::new) for a timestamp.
    Timestamp,
    /// Asks its [`Oracle::for_commits`](crate::oracle::Oracle::for_commits) for one.
    CommitTime,
    /// Waits for this many milliseconds.
    Pause(u64),
}

/// A request to Bigtable, with what a trace says about it.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Operation {
    /// The step of the protocol.
    pub purpose: Purpose,
    /// The start of the transaction that it concerns, or the time of the read.
    pub timestamp: Option<Timestamp>,
    /// The request. It names its table without the project and the instance.
    pub request: Request,
}

named! {
    /// The reason for a request.
    pub enum Purpose {
        /// Takes a batch of timestamps.
        Timestamps,
        /// Reads the oracle's counter, for a batch of commits.
        CommitTime,
        /// Reads cells of a snapshot.
        Read,
        /// Locks the primary, and writes its value.
        PrewritePrimary,
        /// Locks other cells, and writes their values.
        PrewriteSecondary,
        /// Finds out what has stopped a prewrite, or whether a cell is ahead of the oracle.
        Inspect,
        /// Renews the primary lock.
        Renew,
        /// Writes a notification.
        Notify,
        /// Commits the primary, and thereby the transaction.
        CommitPrimary,
        /// Commits other cells.
        CommitSecondary,
        /// Removes the client's own locks.
        Abort,
        /// Reads the state of a primary.
        CheckPrimary,
        /// Rolls back a primary that is still locked.
        RollBackPrimary,
        /// Removes a lock of a transaction that has not committed.
        RollBack,
        /// Commits a cell of a transaction that has committed.
        RollForward,
        /// Reads locks.
        ListLocks,
        /// Reads the versions that a collection can delete.
        ListVersions,
        /// Deletes old versions.
        Collect,
        /// Reads or changes the list of observers.
        Register,
        /// Reads notifications.
        Search,
        /// Takes the lease of a notification.
        Claim,
        /// Deletes a lease, and the notifications that were handled.
        Clear,
        /// Lists, describes, creates or deletes tables, or advances the oracle past a restored one.
        Administer,
    }
}

/// The reply to a call. An error says nothing about the effect of a request.
pub type Reply = Result<Answer, Error>;

/// The reply to a call that has succeeded.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Answer {
    /// Bigtable's response.
    Response(Response),
    /// The oracle's timestamp.
    Grant(Grant),
    /// The end of a pause.
    Resumed,
}

/// The replies to the calls of one step. Each method removes the first of them.
#[derive(Debug, Default)]
pub struct Replies(vec::IntoIter<Reply>);

/// Takes a step of an inner task. Returns its calls from the enclosing function, and otherwise
/// yields its result.
macro_rules! finish {
    ($task:expr, $replies:expr, $context:expr) => {
        match $task.step($replies, $context) {
            Ok($crate::Step::Calls(calls)) => return Ok($crate::Step::Calls(calls)),
            Ok($crate::Step::Done(output)) => Ok(output),
            Err(error) => Err(error),
        }
    };
}
pub(crate) use finish;

impl<T> Step<T> {
    pub(crate) fn call(call: impl Into<Call>) -> Step<T> {
        Step::Calls(vec![call.into()])
    }

    pub(crate) fn calls(operations: impl IntoIterator<Item = Operation>) -> Step<T> {
        Step::Calls(operations.into_iter().map(Call::Bigtable).collect())
    }
}

impl Context {
    /// Returns the number of items in a request that usually has this many.
    pub(crate) fn batch(self, usual: usize) -> usize {
        usual.min(self.max_batch)
    }

    pub(crate) fn has(self, mutant: Mutant) -> bool {
        self.mutant == Some(mutant)
    }
}

impl From<Operation> for Call {
    fn from(operation: Operation) -> Call {
        Call::Bigtable(operation)
    }
}

impl Purpose {
    pub(crate) fn send(self, request: Request) -> Operation {
        Operation { purpose: self, timestamp: None, request }
    }

    pub(crate) fn read(self, read: Read) -> Operation {
        self.send(Request::ReadRows(read))
    }

    pub(crate) fn mutate(self, table: &str, key: &Bytes, mutations: Vec<Mutation>) -> Operation {
        let entries = vec![RowMutation { key: key.clone(), mutations }];
        self.send(Request::MutateRows { table: table.into(), entries })
    }

    /// Returns the request that mutates a row only if the predicate yields a cell.
    pub(crate) fn mutate_if(
        self,
        (table, key): (&Name, &Bytes),
        predicate: Filter,
        if_matched: Vec<Mutation>,
    ) -> Operation {
        let (table, key, otherwise) = (table.clone(), key.clone(), Vec::new());
        self.send(Request::CheckAndMutateRow { table, key, predicate, if_matched, otherwise })
    }

    /// Returns the request that mutates a row only if the predicate yields no cell.
    pub(crate) fn mutate_unless(
        self,
        (table, key): (&Name, &Bytes),
        predicate: Filter,
        otherwise: Vec<Mutation>,
    ) -> Operation {
        let (table, key, if_matched) = (table.clone(), key.clone(), Vec::new());
        self.send(Request::CheckAndMutateRow { table, key, predicate, if_matched, otherwise })
    }
}

impl Operation {
    pub(crate) fn at(self, timestamp: Timestamp) -> Operation {
        Operation { timestamp: Some(timestamp), ..self }
    }
}

impl Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.purpose, self.request.table())?;
        let key = match &self.request {
            Request::ReadRows(read) => read.rows.ranges().first().map(|range| &range.start),
            Request::MutateRows { entries, .. } => entries.first().map(|entry| &entry.key),
            Request::CheckAndMutateRow { key, .. } => Some(key),
            _ => None,
        };
        if let Some(key) = key.filter(|key| !key.is_empty()) {
            write!(f, "/{}", key.escape_ascii())?;
        }
        self.timestamp.map_or(Ok(()), |timestamp| write!(f, " @{timestamp}"))
    }
}

impl From<Vec<Reply>> for Replies {
    fn from(replies: Vec<Reply>) -> Replies {
        Replies(replies.into_iter())
    }
}

impl Replies {
    pub(crate) fn response(&mut self) -> Result<Response, Error> {
        match self.0.next().ok_or_else(unexpected)?? {
            Answer::Response(response) => Ok(response),
            _ => Err(unexpected()),
        }
    }

    pub(crate) fn grant(&mut self) -> Result<Grant, Error> {
        match self.0.next().ok_or_else(unexpected)?? {
            Answer::Grant(grant) => Ok(grant),
            _ => Err(unexpected()),
        }
    }

    pub(crate) fn has_matched(&mut self) -> Result<bool, Error> {
        let Response::Matched(has_matched) = self.response()? else { return Err(unexpected()) };
        Ok(has_matched)
    }

    /// Returns the page of a read of at most `limit` rows. It resumes unless the read is complete.
    pub(crate) fn page(&mut self, limit: u64) -> Result<Page, Error> {
        let Response::Page(mut page) = self.response()? else { return Err(unexpected()) };
        if let Some(last) = page.rows.last().filter(|_| page.rows.len() as u64 >= limit) {
            page.resume = Some(bigtable_rows::successor(&last.key));
        }
        Ok(page)
    }

    /// Returns the result of a read of one row.
    pub(crate) fn row(&mut self) -> Result<Row, Error> {
        Ok(self.page(1)?.rows.pop().unwrap_or_default())
    }

    /// Returns the result of an increment.
    pub(crate) fn modified_row(&mut self) -> Result<Row, Error> {
        let Response::Row(row) = self.response()? else { return Err(unexpected()) };
        Ok(row)
    }

    pub(crate) fn has_failed(&self) -> bool {
        self.0.as_slice().iter().any(Result::is_err)
    }

    /// Returns the first error of all remaining calls, or of an entry of theirs.
    pub(crate) fn check(self) -> Result<(), Error> {
        for reply in self.0 {
            if let Answer::Response(Response::Mutated(results)) = reply? {
                results.into_iter().collect::<Result<(), _>>()?;
            }
        }
        Ok(())
    }
}

pub(crate) fn unexpected() -> Error {
    Error::Corrupt("Bigtable's response does not fit the request.".into())
}
