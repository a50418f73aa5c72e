//! The write log, and what a replica stores beside it. Every change is one synced transaction.

use std::path::Path;

use bayou::{Action, Change, ReplicaId, State, Summary, Write, WriteId};
use rusqlite::{Connection, OptionalExtension, Params, params};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::digests;
use crate::encoding::{seal, unseal};
use crate::error::{Error, Result};
use crate::sql::connection::{self, FormatField, key, own, write_ids};
use crate::sql::forgetting;
use crate::sql::operation::Operation;

/// The version of the log. Since format 5, it keeps the digests of truncated commits. Each later
/// format can hold writes of the format before its number. The state of format 8 has a term.
pub const FORMAT: u32 = 11;

/// The version of a log until it meets a write or a snapshot that [forgets](forgetting). So older
/// programs can use a replica until then, and no longer afterwards.
const FORMAT_BEFORE_FORGETTING: u32 = 10;

const SCHEMA: &str = "\
CREATE TABLE replica (id INTEGER PRIMARY KEY, content BLOB);
CREATE TABLE log (stamp INTEGER, replica TEXT, number INTEGER, write BLOB);
CREATE UNIQUE INDEX log_order ON log (number, stamp, replica)";

/// What all replicas of a database have in common.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Identity {
    /// A random number that names the database.
    pub database: u64,
    /// The limit for the steps of a write.
    pub max_steps: u32,
    /// The version of SQLite that executes the writes in the log.
    pub sqlite: String,
}

pub struct Log {
    pub connection: Connection,
    /// The digests of the staged image. They enter the log together with its commits.
    pub staged_digests: Vec<digests::Entry>,
}

/// The fields of a [`State`] before format 8.
type StateOfFormat7 = (ReplicaId, u64, Summary, Summary, u64);

impl Log {
    pub fn open(file: &Path) -> Result<Log> {
        let connection = connection::open(file, SCHEMA, FORMAT_BEFORE_FORGETTING..=FORMAT, "FULL")?;
        Ok(Log { connection, staged_digests: Vec::new() })
    }

    /// Returns the state in a log, which it neither changes nor upgrades.
    pub fn inspect(file: &Path) -> Result<State> {
        let log = Log { connection: connection::inspect(file)?, staged_digests: Vec::new() };
        log.load().map(|(_, state)| state)
    }

    pub fn load(&self) -> Result<(Identity, State)> {
        let query = "SELECT content FROM replica";
        match self.read(query, [], "the state") {
            Err(Error::Damaged(_)) => {}
            result => return result,
        }
        let (identity, state): (Identity, StateOfFormat7) = self.read(query, [], "the state")?;
        let (id, clock, known, committed, omitted) = state;
        Ok((identity, State { id, clock, known, committed, omitted, snapshot_term: 0 }))
    }

    pub fn save(
        &mut self,
        identity: &Identity,
        state: &State,
        changes: Vec<Change<Operation>>,
    ) -> Result<()> {
        let log = self.connection.transaction()?;
        own(&log, "REPLACE INTO replica VALUES (1, ?)")?.execute([seal(&(identity, state))])?;
        for change in changes {
            match change {
                Change::Add(write, number) => {
                    if let Action::Update(operation) = &write.action
                        && operation.statements().eq([forgetting::STATEMENT])
                    {
                        note_forgetting(&log)?;
                    }
                    let ((stamp, replica), number) = (key(&write.id), number.map(|it| it as i64));
                    own(&log, "INSERT INTO log VALUES (?, ?, ?, ?)")?.execute(params![
                        stamp,
                        replica,
                        number,
                        seal(&write)
                    ])?
                }
                Change::Commit(id, number) => {
                    let ((stamp, replica), number) = (key(&id), number as i64);
                    let update = "UPDATE log SET number = ?
                        WHERE number IS NULL AND stamp = ? AND replica = ?";
                    own(&log, update)?.execute((number, stamp, replica))?
                }
                Change::Remove(id) => {
                    own(&log, "DELETE FROM log WHERE number IS NULL AND stamp = ? AND replica = ?")?
                        .execute(key(&id))?
                }
                Change::Truncate(omitted) => {
                    digests::add(&log, &logged_digests(&log, 1, omitted)?)?;
                    own(&log, "DELETE FROM log WHERE number <= ?")?.execute([omitted as i64])?
                }
                Change::Revoke => {
                    digests::remove_all(&log)?;
                    own(&log, "DELETE FROM log WHERE number IS NOT NULL")?.execute([])?
                }
            };
        }
        if !self.staged_digests.is_empty() {
            digests::add(&log, &std::mem::take(&mut self.staged_digests))?;
        }
        Ok(log.commit()?)
    }

    /// Returns whether the replica may have forgotten keys.
    pub fn may_have_forgotten(&self) -> Result<bool> {
        Ok(format_of(&self.connection)? > FORMAT_BEFORE_FORGETTING)
    }

    pub fn tentative_write(&self, id: &WriteId) -> Result<Write<Operation>> {
        let query = "SELECT write FROM log WHERE number IS NULL AND stamp = ? AND replica = ?";
        self.read(query, key(id), "a tentative write")
    }

    pub fn committed_write(&self, number: u64) -> Result<Write<Operation>> {
        self.read("SELECT write FROM log WHERE number = ?", [number as i64], "a committed write")
    }

    /// Returns whether a write is committed before a commit in the log. Without its number, any
    /// commit counts. The answer does not depend on how far the log is truncated.
    pub fn is_committed_before(&self, id: &WriteId, number: Option<u64>) -> Result<bool> {
        if !self.load()?.1.committed.vector.contains(id) {
            return Ok(false);
        }
        let Some(number) = number else { return Ok(true) };
        let (stamp, replica) = key(id);
        let later = "SELECT 1 FROM log WHERE number >= ? AND stamp = ? AND replica = ?";
        Ok(!own(&self.connection, later)?.exists((number as i64, stamp, replica))?)
    }

    pub fn digest(&self, number: u64) -> Result<Option<u64>> {
        match logged_digests(&self.connection, number, number)?.pop() {
            Some((_, digest)) => Ok(Some(digest)),
            None => digests::get(&self.connection, number),
        }
    }

    /// Returns all known digests of the commits up to this one.
    pub fn digests(&self, last: u64) -> Result<Vec<digests::Entry>> {
        let mut entries = digests::after(&self.connection, 0)?;
        // After a crash, an older program may have left those of a snapshot that was never saved.
        entries.retain(|(number, _)| *number <= last);
        entries.extend(logged_digests(&self.connection, 1, last)?);
        Ok(entries)
    }

    pub fn tentative_writes(&self) -> Result<Vec<WriteId>> {
        write_ids(&self.connection, "SELECT stamp, replica FROM log WHERE number IS NULL")
    }

    fn read<T: DeserializeOwned>(&self, query: &str, key: impl Params, what: &str) -> Result<T> {
        let bytes: Option<Vec<u8>> =
            own(&self.connection, query)?.query_row(key, |row| row.get(0)).optional()?;
        let value = bytes.and_then(|bytes| unseal(&bytes));
        value.ok_or_else(|| Error::Damaged(format!("{what} in its log is missing or changed")))
    }
}

/// Gives a log the format that keeps out the programs which cannot forget.
pub fn note_forgetting(log: &Connection) -> Result<()> {
    Ok(log.execute_batch(&FormatField::UserVersion.mark(FORMAT))?)
}

fn format_of(log: &Connection) -> Result<u32> {
    Ok(own(log, "PRAGMA user_version")?.query_row([], |row| row.get(0))?)
}

/// Returns the digests of some commits in the log. A damaged write must not prevent its truncation.
fn logged_digests(log: &Connection, first: u64, last: u64) -> Result<Vec<digests::Entry>> {
    let mut query = own(log, "SELECT number, write FROM log WHERE number BETWEEN ? AND ?")?;
    let mut entries = Vec::new();
    for row in query.query_map([first as i64, last as i64], |row| row.try_into())? {
        let (number, bytes): (i64, Vec<u8>) = row?;
        if let Some(write) = unseal::<Write<Operation>>(&bytes) {
            entries.push((number as u64, write.digest));
        }
    }
    Ok(entries)
}
