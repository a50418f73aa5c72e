//! Bigtable in the lab: the reference model, with a note of what has become of each transaction.

use std::collections::{BTreeMap, BTreeSet};

use bigtable_rows::{ByteRange, Mutation, Read, Request, Response, Row, RowMutation, Tables};
use bigtable_rows::{TRANSIENT_PREFIX, WriteTime};
use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::layout::{self, WRITE, Write};
use crate::oracle::{self, Oracle};
use crate::{
    Answer, Call, Context, Error, Operation, Purpose, Replies, Reply, Step, Task, Timestamp,
};

pub(super) const LISTS: &str = "lists";
pub(super) const COPIES: &str = "copies";
/// The observed table of a run with an operator. A replacement undoes its transactions.
pub(super) const SOURCES: &str = "sources";

/// The observed column, which also has the lists.
pub(super) const COLUMN: &str = "list";

/// Tables in memory.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Bigtable {
    /// The cells.
    pub tables: Tables,
    /// The transactions of which some cell was committed.
    committed: BTreeSet<Timestamp>,
    /// The transactions of which some cell was rolled back.
    rolled_back: BTreeSet<Timestamp>,
    /// The commit of each transaction whose primary has committed.
    #[serde(default)]
    commits: BTreeMap<Timestamp, Timestamp>,
    /// The latest time of a collection that has looked for versions to delete.
    #[serde(default)]
    pub(super) horizon: Option<Timestamp>,
    /// The starts and commits of the cells from a backup.
    #[serde(default)]
    restored: BTreeSet<(Timestamp, Timestamp)>,
    /// The rows after which a read ends its page, as it does after some megabytes.
    #[serde(default)]
    pub(super) page_rows: Option<usize>,
}

impl Bigtable {
    /// Executes a request.
    pub fn execute(&mut self, operation: &Operation) -> Result<Response, bigtable_rows::Error> {
        use Purpose::*;
        let mut response = self.tables.execute(&operation.request, 0)?;
        if let (Response::Page(page), Some(limit)) = (&mut response, self.page_rows)
            && page.rows.len() > limit
        {
            page.resume = Some(page.rows[limit].key.clone());
            page.rows.truncate(limit);
        }
        if response == Response::Matched(true) {
            self.commits.extend(decision_of(operation));
        }
        match operation.purpose {
            _ if response == Response::Matched(false) => {}
            ListVersions => self.horizon = self.horizon.max(operation.timestamp),
            _ if &**operation.request.table() == SOURCES => {}
            CommitPrimary | CommitSecondary | RollForward => {
                self.committed.extend(operation.timestamp);
            }
            Abort | RollBackPrimary | RollBack => self.rolled_back.extend(operation.timestamp),
            _ => {}
        }
        Ok(response)
    }

    /// Returns a transaction that was both committed and rolled back, in any of its cells.
    pub fn torn_transaction(&self) -> Option<Timestamp> {
        self.committed.intersection(&self.rolled_back).next().copied()
    }

    pub(super) fn commits(&self) -> &BTreeMap<Timestamp, Timestamp> {
        &self.commits
    }

    /// Returns whether a primary has committed at a time, here or before a backup.
    pub(super) fn has_commit(&self, start: Timestamp, commit: Timestamp) -> bool {
        self.commits.get(&start) == Some(&commit) || self.restored.contains(&(start, commit))
    }

    /// Returns whether the oracle has handed out a timestamp.
    pub(super) fn has_granted(&self) -> bool {
        self.rows(oracle::TABLE).iter().filter_map(oracle::last_timestamp).any(|last| last.0 > 0)
    }

    pub(super) fn is_restored(&self) -> bool {
        !self.restored.is_empty()
    }

    /// Returns all cells of a table.
    pub(super) fn rows(&self, table: &str) -> Vec<Row> {
        let all = Request::ReadRows(Read::new(table, ByteRange::default()));
        match self.tables.clone().execute(&all, 0) {
            Ok(Response::Page(page)) => page.rows,
            _ => Vec::new(),
        }
    }

    /// Replaces an empty table by that of another database, as Bigtable's `restore` does.
    pub(super) fn restore(&mut self, table: &str, source: &Bigtable) {
        let mut rows = source.rows(table);
        for row in &mut rows {
            for record in layout::family(row, WRITE) {
                let write = Write::decode(&record.value).expect("Percolator wrote the source.");
                self.restored.insert((write.start, Timestamp::of(record)));
            }
            row.cells.retain(|cell| !cell.qualifier.starts_with(TRANSIENT_PREFIX));
        }
        self.replace(table, rows);
    }

    /// Gives a table exactly these rows.
    pub(super) fn replace(&mut self, table: &str, rows: Vec<Row>) {
        let all = Request::DropRowRange { table: table.into(), prefix: Bytes::new() };
        self.tables.execute(&all, 0).expect("The table exists.");
        for row in rows {
            let cells = row.cells.into_iter();
            let sets =
                cells.map(|it| Mutation::set(&it.family, it.qualifier, it.timestamp, it.value));
            let entries = vec![RowMutation { key: row.key, mutations: sets.collect() }];
            let request = Request::MutateRows { table: table.into(), entries };
            self.tables.execute(&request, 0).expect("The table exists.");
        }
    }

    /// Carries out a call at once.
    pub fn call(&mut self, call: &Call) -> Reply {
        match call {
            Call::Bigtable(operation) => Ok(Answer::Response(self.execute(operation)?)),
            Call::Pause(_) => Ok(Answer::Resumed),
            Call::Timestamp | Call::CommitTime => {
                let mut oracle = match call {
                    Call::Timestamp => Oracle::new(None),
                    _ => Oracle::for_commits(None),
                };
                oracle.push(());
                let mut progress = oracle.advance(None);
                while let Some(operation) = progress.operation {
                    progress = oracle.advance(Some(self.call(&operation.into())));
                }
                progress.granted.remove(0).1.map(Answer::Grant)
            }
        }
    }

    /// Returns a new timestamp.
    pub fn timestamp(&mut self) -> Timestamp {
        let Ok(Answer::Grant(grant)) = self.call(&Call::Timestamp) else { panic!("no oracle") };
        grant.timestamp
    }

    /// Runs a task while nothing else happens.
    pub fn run<T: Task>(&mut self, mut task: T) -> Result<T::Output, Error> {
        let context =
            Context { now: 0, lock_ttl: 0, lease: 0, max_batch: usize::MAX, mutant: None };
        let mut replies = Replies::default();
        loop {
            match task.step(replies, context)? {
                Step::Calls(calls) => {
                    replies = Vec::from_iter(calls.iter().map(|call| self.call(call))).into();
                }
                Step::Done(output) => return Ok(output),
            }
        }
    }
}

/// Returns the start and the commit of the transaction whose primary a request commits.
pub(super) fn decision_of(operation: &Operation) -> Option<(Timestamp, Timestamp)> {
    let Request::CheckAndMutateRow { if_matched, .. } = &operation.request else { return None };
    match (operation.purpose, if_matched.first()?) {
        (Purpose::CommitPrimary, Mutation::SetCell { timestamp: WriteTime::At(micros), .. }) => {
            Some((operation.timestamp?, Timestamp::from_micros(*micros)))
        }
        _ => None,
    }
}
