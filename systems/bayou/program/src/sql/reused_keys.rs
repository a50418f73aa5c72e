//! The keys that have passed to other rows since a read of a session.
//!
//! The premises of a write describe the rows that have its keys now, and the client may mean their
//! predecessors. The history has the write that has last taken or given each key. A session that
//! has not seen that write cannot know the present row.

use bayou::WriteId;
use rusqlite::Connection;

use super::history;
use super::intent::Premise;
use super::journal::{Keys, rowid_of};
use super::key_changes::Name;
use super::named_rows::NamedRows;
use super::sight::Sight;
use super::table::Table;
use super::value::Value;
use crate::error::{Result, invalid};

struct Check<'a> {
    connection: &'a Connection,
    sight: &'a Sight<'a>,
}

/// Refuses a write that names a key which has changed hands without the session's knowledge.
pub fn check_write(
    connection: &Connection,
    premises: &[&Premise],
    named: &Keys,
    sight: &Sight<'_>,
) -> Result<()> {
    if !history::has_key_origins(connection)? {
        return Ok(());
    }
    let check = Check { connection, sight };
    for (name, rows) in named {
        let Some(table) = Table::find(connection, name)? else { continue };
        for row in rows {
            if let Some(key) = table.primary_key_of(connection, row)? {
                check.primary_key(name, &key)?;
                // A rebuild renumbers such rows, and leaves no entry for a rowid that stays in use.
                if table.primary_key.is_empty()
                    && let Some(rowid) = rowid_of(&key)
                    && let Some(origin) = history::origin(connection, name, rowid)?
                {
                    check.origin(&origin.write, name, &key)?;
                }
            }
        }
    }
    for premise in premises {
        if let Premise::SameNamedRows(rows) = premise {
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
            self.table_name(&table.name, &row.values)?;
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

    /// Checks that the name has not passed to another table, which brings the history of its keys.
    fn table_name(&self, table: &str, key: &[Value]) -> Result<()> {
        match history::key_origin(self.connection, table, Name::Holder)? {
            Some(origin) => self.origin(&origin.write, table, key),
            None => Ok(()),
        }
    }

    fn primary_key(&self, table: &str, key: &[Value]) -> Result<()> {
        self.table_name(table, key)?;
        match history::key_origin(self.connection, table, Name::Key(key))? {
            Some(origin) => self.origin(&origin.write, table, key),
            None => Ok(()),
        }
    }

    fn origin(&self, write: &str, table: &str, key: &[Value]) -> Result<()> {
        let is_unseen = |id: WriteId| !self.sight.knows(&id);
        if !write.parse().is_ok_and(is_unseen) {
            return Ok(());
        }
        let key = Vec::from_iter(key.iter().map(Value::to_string)).join(", ");
        Err(invalid(format!(
            "the write {write} may have given the key {key:.60} of {table:.60} to another row, and \
             the session has not read that key since: read the key again in the tentative state, \
             and retry"
        )))
    }
}
