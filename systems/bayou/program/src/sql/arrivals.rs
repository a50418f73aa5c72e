//! The rowids that a redo has given to rows of writes which a session had already seen.
//!
//! The former row with such a rowid may be a committed one, of which no replica keeps a record. The
//! write is not new to the session either, so only the redo shows that the key has changed hands.

use bayou::{Action, Session, State, WriteId};

use super::history;
use super::intent::Premise;
use super::journal::{Keys, rowid_of};
use super::moved_keys::{MovedKeys, refuse};
use super::operation::Operation;
use super::roaming;
use super::table::Table;
use super::value::Value;
use crate::error::Result;

/// The words with which a statement can insert other rows in each execution.
const CONDITIONS: [&str; 3] = ["IGNORE", "CONFLICT", "SELECT"];

/// Refuses a write that names such a rowid. `logged` returns the content of a write in the log.
pub fn check_write(
    moved: &MovedKeys<'_>,
    state: &State,
    premises: &[&Premise],
    named: &Keys,
    session: &Session,
    logged: impl Fn(&WriteId) -> Result<Option<Action<Operation>>>,
) -> Result<()> {
    let connection = moved.tentative;
    let overtaken = roaming::overtaken(connection, state, session)?;
    if overtaken.is_empty() || !history::exists(connection)? {
        return Ok(());
    }
    let mut rowids = Vec::new();
    for (name, rows) in named {
        if Table::find(connection, name)?.is_some_and(|table| table.is_keyed_by_rowid()) {
            rowids.extend(rows.iter().filter_map(|row| Some((name, rowid_of(row)?))));
        }
    }
    for premise in premises {
        if let Premise::SameRow { table, rowid, .. } = premise {
            rowids.push((table, *rowid));
        }
    }
    for (table, rowid) in rowids {
        let Some(origin) = history::origin(connection, table, rowid)? else { continue };
        let Some(write) = overtaken.iter().find(|it| it.to_string() == origin.write) else {
            continue;
        };
        if moved.has_had_other_rowids(table, &origin)? || may_insert_other_rows(logged(write)?) {
            return refuse(table, &[Value::Integer(rowid)]);
        }
    }
    Ok(())
}

/// Returns whether a redo of a write can insert rows that an earlier execution has not.
fn may_insert_other_rows(action: Option<Action<Operation>>) -> bool {
    let Some(Action::Update(operation)) = action else { return true };
    operation.alternatives.iter().any(|it| it.check.is_some())
        || CONDITIONS.iter().any(|word| operation.has_word(word))
}
