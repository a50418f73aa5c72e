//! Refuses a new write whose client may know one of its keys as that of another row.

use bayou::{Action, State, WriteId};

use super::intent::{Intent, Premise};
use super::journal::Keys;
use super::moved_keys::MovedKeys;
use super::operation::Operation;
use super::sight::Sight;
use super::{arrivals, reused_keys, roaming};
use crate::error::Result;

/// Checks each key of a write against the reads from which its client may hold it. The write has
/// `named` these rows by their primary keys. `logged` returns the content of a write in the log.
pub fn check_write(
    moved: &MovedKeys<'_>,
    state: &State,
    operation: &Operation,
    named: &Keys,
    sights: &[Sight<'_>],
    logged: impl Fn(&WriteId) -> Result<Option<Action<Operation>>>,
) -> Result<()> {
    let connection = moved.tentative;
    let intent = Intent::of(operation)?.unwrap_or_default();
    for sight in sights {
        let mut named = named.clone();
        named.retain(|table, _| sight.holds(table, None));
        let premises = Vec::from_iter(intent.premises.iter().filter(|it| has_held_key(it, sight)));
        if named.is_empty() && premises.is_empty() {
            continue;
        }
        let displaced = sight.displaced_writes(connection, state)?;
        roaming::check_write(connection, &displaced, &named, sight.session)?;
        roaming::check_values(connection, &displaced, &premises, &logged)?;
        if sight.is_behind(&state.known.vector) {
            reused_keys::check_write(connection, &premises, &named, sight)?;
        }
        arrivals::check_write(moved, state, &premises, &named, sight.session, &logged)?;
        moved.check_write(&premises, named, sight.session)?;
    }
    Ok(())
}

/// Returns whether a premise is about a key that the client may hold from a read.
fn has_held_key(premise: &Premise, sight: &Sight<'_>) -> bool {
    match premise {
        Premise::SameNamedRows(rows) => sight.holds(&rows.table, rows.columns.as_deref()),
        Premise::SameRow { table, .. } => sight.holds(table, None),
        _ => false,
    }
}
