//! The schema of a table: its column families, and the granularity of its timestamps.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::vec::Vec;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::row::Short;
use crate::{Cell, Code, Error, GcRule, Name, Row, StoredCell, limits};

/// The number of a family in its table, from 1. It is never used again, so a family that is dropped
/// and created again is empty, although files still hold its old cells.
pub type FamilyId = u32;

/// The function with which an aggregate family combines the inputs of a cell.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Aggregator {
    /// Adds, and wraps around on overflow.
    Sum,
    /// Keeps the smallest input.
    Min,
    /// Keeps the largest input.
    Max,
    /// Keeps a [`Sketch`](crate::Sketch) of the distinct inputs.
    UniqueCount,
}

impl Aggregator {
    /// Combines two inputs or states. It is associative and commutative, so a compaction may
    /// combine any inputs of a cell without the others.
    ///
    /// # Panics
    /// The states of `UniqueCount` are no numbers. Its inputs become sketches.
    pub fn combine(self, a: i64, b: i64) -> i64 {
        match self {
            Aggregator::Sum => a.wrapping_add(b),
            Aggregator::Min => a.min(b),
            Aggregator::Max => a.max(b),
            Aggregator::UniqueCount => unreachable!("No change accumulates with a sketch."),
        }
    }

    /// Returns the value of a cell after an input. `value` is none if the cell does not exist.
    pub fn accumulate(self, value: Option<&[u8]>, input: i64) -> Bytes {
        let state = value.and_then(|value| value.try_into().ok()).map(i64::from_be_bytes);
        let state = state.map_or(input, |state| self.combine(state, input));
        Bytes::copy_from_slice(&state.to_be_bytes())
    }
}

/// The timestamps that a table accepts.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub enum Granularity {
    /// Multiples of 1,000 microseconds.
    #[default]
    Millis,
    /// Any number of microseconds.
    Micros,
}

impl Granularity {
    /// Returns the microseconds between two timestamps.
    pub fn step(self) -> i64 {
        if self == Granularity::Millis { 1_000 } else { 1 }
    }

    /// Rounds a timestamp towards zero.
    pub fn truncate(self, timestamp: i64) -> i64 {
        timestamp - timestamp % self.step()
    }
}

/// The settings of a column family.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Family {
    /// The number under which a store keeps the family's cells.
    pub id: FamilyId,
    /// The versions that are garbage.
    pub gc: GcRule,
    /// The function of an aggregate family. It never changes.
    pub aggregator: Option<Aggregator>,
}

/// A change to one family of a table.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[allow(missing_docs, reason = "`Family` describes the fields")]
pub enum FamilyChange {
    /// Adds a family that does not exist.
    Create { name: Name, gc: GcRule, aggregator: Option<Aggregator> },
    /// Replaces a family's rule of garbage collection.
    Update { name: Name, gc: GcRule },
    /// Deletes a family with its cells.
    Drop { name: Name },
}

/// The settings of a table. The default has no families.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Schema {
    /// The timestamps that the table accepts. They never change.
    pub granularity: Granularity,
    /// Whether the table and its families are protected against deletion.
    pub is_protected: bool,
    families: BTreeMap<Name, Family>,
    last_id: FamilyId,
}

impl Schema {
    /// Returns a schema with plain families that keep every version.
    pub fn with_families(names: &[&str]) -> Result<Schema, Error> {
        let mut schema = Schema::default();
        for name in names {
            schema.add_family((*name).into(), GcRule::Never, None)?;
        }
        Ok(schema)
    }

    /// Returns the families by name.
    pub fn families(&self) -> &BTreeMap<Name, Family> {
        &self.families
    }

    /// Returns a family, or the error for a request that names an unknown one.
    pub fn family(&self, name: &str) -> Result<&Family, Error> {
        self.families.get(name).ok_or_else(|| no_family(name))
    }

    /// Returns the family with a number, unless it has been dropped.
    pub fn family_by_id(&self, id: FamilyId) -> Option<(&Name, &Family)> {
        self.families.iter().find(|(_, family)| family.id == id)
    }

    /// Adds a family. A refusal changes nothing.
    pub fn add_family(
        &mut self,
        name: Name,
        gc: GcRule,
        aggregator: Option<Aggregator>,
    ) -> Result<(), Error> {
        validate_id(&name, limits::FAMILY_NAME_BYTES, "family")?;
        gc.validate()?;
        if self.families.contains_key(&name) {
            let message = format!("The column family {name} already exists.");
            return Err(Error::new(Code::AlreadyExists, message));
        }
        limits::check(self.families.len() + 1, limits::FAMILIES, "families in the table")?;
        let exhausted = || Error::invalid("The table has had too many families. Create a new one.");
        self.last_id = self.last_id.checked_add(1).ok_or_else(exhausted)?;
        self.families.insert(name, Family { id: self.last_id, gc, aggregator });
        Ok(())
    }

    /// Returns the schema after all changes, in order, or the refusal of one.
    pub fn modified(&self, changes: &[FamilyChange]) -> Result<Schema, Error> {
        let mut schema = self.clone();
        for change in changes {
            match change {
                FamilyChange::Create { name, gc, aggregator } => {
                    schema.add_family(name.clone(), gc.clone(), *aggregator)?;
                }
                FamilyChange::Update { name, gc } => {
                    gc.validate()?;
                    schema.families.get_mut(name).ok_or_else(|| no_family(name))?.gc = gc.clone();
                }
                FamilyChange::Drop { name } => {
                    schema.check_unprotected()?;
                    schema.families.remove(name).ok_or_else(|| no_family(name))?;
                }
            }
        }
        Ok(schema)
    }

    /// Removes the limits of age from all rules of garbage collection. Those of versions stay.
    pub fn keep_expired_cells(&mut self) {
        for family in self.families.values_mut() {
            family.gc = family.gc.without_age();
        }
    }

    /// Refuses the deletion of a protected table, or of a part of it.
    pub fn check_unprotected(&self) -> Result<(), Error> {
        let message = "The table is protected against deletion. Turn deletion_protection off.";
        if self.is_protected { Err(Error::new(Code::FailedPrecondition, message)) } else { Ok(()) }
    }

    /// Returns the row that a client sees at `now`: without dropped families and without garbage.
    ///
    /// `stored` has the cells of each family together, sorted by qualifier and then newest first.
    /// Deletions and the inputs of aggregates have been applied.
    pub fn assemble(
        &self,
        key: Bytes,
        stored: impl IntoIterator<Item = StoredCell>,
        now: i64,
    ) -> Row {
        let stored = stored.into_iter();
        let mut cells: Vec<Cell> = Vec::with_capacity(stored.size_hint().0);
        let (mut id, mut found, mut newer) = (None, None, 0);
        for StoredCell { family, qualifier, timestamp, value } in stored {
            if id != Some(family) {
                (id, found) = (Some(family), self.family_by_id(family));
            }
            let Some((name, family)) = found else { continue };
            let cell = Cell { family: name.clone(), qualifier, timestamp, value, label: None };
            // A rule that collects a version collects all older ones, so only kept versions count.
            let is_older = cells.last().is_some_and(|last| last.has_column_of(&cell));
            let rank = if is_older { newer } else { 0 };
            if !family.gc.collects(rank, timestamp, now) {
                cells.push(cell);
                newer = rank + 1;
            }
        }
        if !cells.is_sorted_by(|a, b| a.family <= b.family) {
            cells.sort_by(|a, b| a.family.cmp(&b.family));
        }
        Row { key, cells }
    }
}

/// Refuses the name of a family or the ID of a table unless Google would take it.
pub(crate) fn validate_id(id: &str, limit: usize, what: &str) -> Result<(), Error> {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
    if (1..=limit).contains(&id.len()) && id.bytes().all(is_allowed) && !id.starts_with(['-', '.'])
    {
        return Ok(());
    }
    Err(Error::invalid(format!(
        "\"{}\" cannot name a {what}. Use [_a-zA-Z0-9][-_.a-zA-Z0-9]*, with at most {limit} \
         characters.",
        Short(id.as_bytes())
    )))
}

fn no_family(name: &str) -> Error {
    let name = Short(name.as_bytes());
    Error::new(Code::NotFound, format!("The column family \"{name}\" does not exist."))
}
