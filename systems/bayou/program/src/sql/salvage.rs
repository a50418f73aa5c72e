//! Lists the writes of a replica that can no longer synchronise as failed ones.
//!
//! Such writes follow commits that no log has, so anti-entropy cannot deliver them, and their
//! premises mean nothing in another history. A new write, the *carrier*, adds each to the failed
//! writes under its own name. So the work takes effect once, even if several replicas salvage and
//! retry it, or if a replica with a longer log delivers it after all. The earlier attempts of a
//! retry get carriers too, so that none of them can run beside it.

use std::collections::BTreeMap;

use bayou::{VersionVector, WriteId};

use super::acceptance::Acceptance;
use super::database::{self, Database, EarlierCommits, KEPT_OUTCOMES};
pub use super::intent::Salvaged;
use super::intent::{Intent, Note, Premise};
use super::operation::{Document, Operation};
use super::outcome::Outcome;
use super::{history, retries};
use crate::encoding::{seal, unseal};
use crate::error::{Error, Result};

/// The error of a salvaged write.
const SALVAGED: &str = "it follows commits that were lost with a primary";

/// The statement of a carrier.
const NOTHING: &str = "SELECT 'salvaged'";

impl Database {
    /// Returns the attempts of a write's work that the database lacks, the earliest first. `known`
    /// has the writes of this replica, and `originals` are those of the write's own database.
    pub fn missing_attempts(
        &self,
        id: &WriteId,
        operation: &Operation,
        known: &VersionVector,
        originals: &BTreeMap<WriteId, WriteId>,
    ) -> Result<Vec<Salvaged>> {
        let Salvaged { id, content, mut original } = unpack(id, operation)?;
        let mut attempts = Vec::new();
        let mut next = Some(id);
        while let Some(id) = next
            && !known.contains(&id)
            && history::deviation(&self.connection, &id)?.is_none()
        {
            // A write that has left the log has lost its intent.
            next = original.take().or_else(|| originals.get(&id).cloned());
            attempts.push(Salvaged { id, content: content.clone(), original: next.clone() });
        }
        attempts.reverse();
        Ok(attempts)
    }

    /// Returns the carrier of a write.
    pub fn carrier(&mut self, salvaged: Salvaged, how: Acceptance<'_>) -> Result<Operation> {
        let mut carrier = Document::from_sql(NOTHING).compile()?;
        self.try_out(&mut carrier, how)?;
        let mut intent = Intent::of(&carrier)?.expect("A trial adds an intent.");
        intent.premises.insert(Premise::Note(Note::Salvages(salvaged)));
        intent.attach(&mut carrier)?;
        Ok(carrier)
    }

    /// Adds the write that an intent carries, if any, to the failed ones, unless that write is
    /// listed or executed already.
    pub(super) fn add_salvaged(&self, intent: &Intent, earlier: EarlierCommits<'_>) -> Result<()> {
        let Some(Salvaged { id, content, original }) = carried(intent) else { return Ok(()) };
        let Database { connection, tracker, .. } = self;
        let has_executed = if intent.has_note(Note::Format9) {
            // The database forgets old commits, and the log's version vector does not.
            matches!(self.outcome(id)?, Some((None, _))) || earlier(id)?
        } else {
            self.has_executed_recently(id)?
        };
        if has_executed || history::deviation(connection, id)?.is_some() {
            return Ok(());
        }
        let damaged = || Error::Damaged("the content of a salvaged write cannot be read".into());
        let operation: Operation = unseal(content).ok_or_else(damaged)?;
        history::add_deviation(connection, tracker, id, &Outcome::failed(SALVAGED), &operation)?;
        if let Some(original) = original {
            let obstacle = retries::obstacle(connection, original)?;
            retries::settle(connection, tracker, id, original, obstacle)?;
        }
        Ok(())
    }

    /// Returns whether a write is among the last [`KEPT_OUTCOMES`] executed ones, which is the
    /// rule of format 8. Whether a database still lists an earlier one depends on its batches, so
    /// that must not count.
    fn has_executed_recently(&self, id: &WriteId) -> Result<bool> {
        let Some((number, _)) = self.outcome(id)? else { return Ok(false) };
        let tentative = self.executed()?;
        let later_writes = match number {
            Some(number) => database::position(&self.connection)? - number + tentative.len() as u64,
            None => tentative.iter().filter(|other| *other > id).count() as u64,
        };
        Ok(later_writes < KEPT_OUTCOMES)
    }
}

fn carried(intent: &Intent) -> Option<&Salvaged> {
    intent.notes().find_map(|note| match note {
        Note::Salvages(salvaged) => Some(salvaged),
        _ => None,
    })
}

/// Returns the work in a write. That of a carrier is the write that it carries.
fn unpack(id: &WriteId, operation: &Operation) -> Result<Salvaged> {
    let intent = Intent::of(operation)?.unwrap_or_default();
    if let Some(salvaged) = carried(&intent) {
        return Ok(salvaged.clone());
    }
    let content = seal(&operation.without_intent());
    Ok(Salvaged { id: id.clone(), content, original: intent.original().cloned() })
}
