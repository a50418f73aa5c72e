//! The keys that have passed to other rows since a session's last read.
//!
//! The premises of a write describe the rows that have its keys now, and the client may mean their
//! predecessors. The history has the write that has last taken or given each key. A session that
//! has not seen that write cannot know the present row.

use bayou::{Session, VersionVector, WriteId};
use rusqlite::Connection;

use super::history;
use super::intent::{Intent, Premise};
use super::journal::Keys;
use super::key_changes::Name;
use super::named_rows::NamedRows;
use super::operation::Operation;
use super::table::Table;
use super::value::Value;
use crate::error::{Result, invalid};

struct Check<'a> {
    connection: &'a Connection,
    session: &'a Session,
    /// The stamp above which an unseen write counts. A session without a read knows only the rows
    /// of its own writes, so the earlier reuses of their keys do not concern it.
    horizon: u64,
}

/// Returns whether a session has seen some of these writes, and not all.
pub fn is_behind(session: &Session, known: &VersionVector) -> bool {
    let mut replicas = session.replicas();
    if replicas.iter().all(|it| session.last_seen(it) == 0) {
        return false;
    }
    replicas.extend(known.stamps().map(|(replica, _)| replica.clone()));
    replicas.into_iter().any(|replica| {
        let next = WriteId { stamp: session.last_seen(&replica).saturating_add(1), replica };
        known.contains(&next) && !session.has_seen(&next)
    })
}

/// Refuses a write that names a key which has changed hands without the session's knowledge.
pub fn check_write(
    connection: &Connection,
    operation: &Operation,
    named: &Keys,
    session: &Session,
) -> Result<()> {
    if !history::has_key_origins(connection)? {
        return Ok(());
    }
    let last_write = session.replicas().iter().map(|it| session.last_seen(it)).max();
    let horizon = if session.has_reads() { 0 } else { last_write.unwrap_or(0) };
    let check = Check { connection, session, horizon };
    for (name, rows) in named {
        let Some(table) = Table::find(connection, name)? else { continue };
        for row in rows {
            if let Some(key) = table.primary_key_of(connection, row)? {
                check.primary_key(name, &key)?;
            }
        }
    }
    for premise in Intent::of(operation)?.unwrap_or_default().premises {
        if let Premise::SameNamedRows(rows) = &premise {
            check.lookups(rows)?;
        }
    }
    Ok(())
}

impl Check<'_> {
    /// Checks keys as the rows have them and as the write spells them. A collation parts the two.
    fn lookups(&self, named: &NamedRows) -> Result<()> {
        let Some(columns) = &named.columns else {
            return named
                .rows
                .iter()
                .try_for_each(|row| self.primary_key(&named.table, &row.values));
        };
        let table = Table::describe(self.connection, &named.table)?;
        for row in &named.rows {
            let stored = table.look_up(self.connection, columns, table.key_columns(), &row.key)?;
            for values in stored.iter().chain([&row.values]) {
                let digest = Name::Value(columns, values).digest();
                let (origins, _) = history::value_origins(self.connection, &table.name, digest)?;
                for write in origins.iter().flatten() {
                    self.origin(write, &table.name, &row.values)?;
                }
            }
        }
        Ok(())
    }

    fn primary_key(&self, table: &str, key: &[Value]) -> Result<()> {
        match history::key_origin(self.connection, table, Name::Key(key))? {
            Some(origin) => self.origin(&origin.write, table, key),
            None => Ok(()),
        }
    }

    fn origin(&self, write: &str, table: &str, key: &[Value]) -> Result<()> {
        let is_unseen = |id: WriteId| id.stamp > self.horizon && !self.session.has_seen(&id);
        if !write.parse().is_ok_and(is_unseen) {
            return Ok(());
        }
        let key = Vec::from_iter(key.iter().map(Value::to_string)).join(", ");
        Err(invalid(format!(
            "the write {write}, which the session has not seen, may have given the key {key:.60} \
             of {table:.60} to another row: read the key again in the tentative state, and retry"
        )))
    }
}
