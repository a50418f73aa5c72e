//! Writes: what a client asks for, and the changes that a store logs for it.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::vec::Vec;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::{
    Aggregator, Cell, Code, Error, FamilyId, Filter, Name, Row, Schema, Sketch, StoredCell,
    TimeRange, limits,
};

/// The timestamp of a new cell, in microseconds.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum WriteTime {
    /// The server's time.
    Server,
    /// A timestamp that must match the table's granularity.
    At(i64),
    /// The time of a client's library, which the server rounds to the table's granularity.
    Truncated(i64),
}

/// A change to a row, as a client asks for it.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[allow(missing_docs, reason = "`Cell` describes the fields")]
pub enum Mutation {
    /// Writes a cell, and replaces one with the same timestamp.
    SetCell { family: Name, qualifier: Bytes, timestamp: WriteTime, value: Bytes },
    /// Combines an input with a cell of an aggregate family.
    AddToCell { family: Name, qualifier: Bytes, timestamp: i64, input: i64 },
    /// Combines a state with a cell of an aggregate family. No state changes nothing.
    MergeToCell { family: Name, qualifier: Bytes, timestamp: i64, state: Option<i64> },
    /// Deletes the versions of a column that exist now and are in a range.
    DeleteFromColumn { family: Name, qualifier: Bytes, time: TimeRange },
    /// Deletes the row's cells in a family.
    DeleteFromFamily { family: Name },
    /// Deletes all cells of the row.
    DeleteFromRow,
    /// `MergeToCell` for a family that counts distinct inputs. The state is an encoded [`Sketch`].
    MergeSketch { family: Name, qualifier: Bytes, timestamp: i64, state: Bytes },
}

impl Mutation {
    /// Returns the mutation that writes a cell with a given timestamp.
    pub fn set(
        family: &str,
        qualifier: impl Into<Bytes>,
        timestamp: i64,
        value: impl Into<Bytes>,
    ) -> Mutation {
        let (qualifier, timestamp) = (qualifier.into(), WriteTime::At(timestamp));
        Mutation::SetCell { family: family.into(), qualifier, timestamp, value: value.into() }
    }

    /// Returns the mutation that deletes versions of a column.
    pub fn delete(family: &str, qualifier: impl Into<Bytes>, time: TimeRange) -> Mutation {
        Mutation::DeleteFromColumn { family: family.into(), qualifier: qualifier.into(), time }
    }

    /// Returns about as many bytes as the mutation takes in a message.
    pub fn size(&self) -> usize {
        16 + match self {
            Mutation::SetCell { family, qualifier, value, .. }
            | Mutation::MergeSketch { family, qualifier, state: value, .. } => {
                family.len() + qualifier.len() + value.len()
            }
            Mutation::AddToCell { family, qualifier, .. }
            | Mutation::MergeToCell { family, qualifier, .. }
            | Mutation::DeleteFromColumn { family, qualifier, .. } => {
                family.len() + qualifier.len()
            }
            Mutation::DeleteFromFamily { family } => family.len(),
            Mutation::DeleteFromRow => 0,
        }
    }
}

/// The mutations of one row. They apply in order, and all or none of them do.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct RowMutation {
    /// The row key.
    pub key: Bytes,
    /// At least one mutation.
    pub mutations: Vec<Mutation>,
}

/// A rule that computes a column's new value from its newest one.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[allow(missing_docs, reason = "`Cell` describes the fields")]
pub enum Rule {
    /// Appends bytes. A missing cell is empty.
    Append { family: Name, qualifier: Bytes, suffix: Bytes },
    /// Adds to an `i64` in big-endian order, and wraps around on overflow. A missing cell is 0.
    Increment { family: Name, qualifier: Bytes, amount: i64 },
}

/// A valid mutation with its timestamp. A store can log it without reading the row.
///
/// The order of changes decides, not their timestamps: a deletion removes the cells that were
/// written before it, and leaves those that are written after it.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[allow(missing_docs, reason = "`StoredCell` describes the fields")]
pub enum Change {
    /// Writes a cell, and replaces one with the same timestamp.
    Put(StoredCell),
    /// Replaces a cell's value by [`Aggregator::accumulate`].
    Accumulate { family: FamilyId, qualifier: Bytes, timestamp: i64, with: Aggregator, input: i64 },
    /// Deletes versions of a column.
    DeleteColumn { family: FamilyId, qualifier: Bytes, time: TimeRange },
    /// Deletes the row's cells in a family.
    DeleteFamily(FamilyId),
    /// Deletes all cells of the row.
    DeleteRow,
    /// Replaces a cell's value by its union with this one, which is a valid [`Sketch`].
    Unite(StoredCell),
}

/// The input of a mutation to a cell of an aggregate family.
enum Operand<'a> {
    Input(i64),
    State(Option<i64>),
    Sketch(&'a [u8]),
}

impl Schema {
    /// Validates an entry of `MutateRows`, and returns its changes. `now` is in microseconds.
    pub fn resolve(&self, entry: &RowMutation, now: i64) -> Result<Vec<Change>, Error> {
        validate_key(&entry.key)?;
        if entry.mutations.is_empty() {
            return Err(no_mutations());
        }
        self.resolve_all(&entry.mutations, now)
    }

    /// Returns whether a predicate yields a cell of `row`, and the changes of the branch that this
    /// selects. Both branches must be valid.
    pub fn check_and_mutate(
        &self,
        row: Row,
        predicate: &Filter,
        if_matched: &[Mutation],
        otherwise: &[Mutation],
        now: i64,
    ) -> Result<(bool, Vec<Change>), Error> {
        let (yes, no) = (self.resolve_all(if_matched, now)?, self.resolve_all(otherwise, now)?);
        let is_matched = !predicate.compile()?.apply(row, now as u64)?.cells.is_empty();
        Ok((is_matched, if is_matched { yes } else { no }))
    }

    /// Applies rules to `row`. Returns the new cells for the client, and the changes.
    pub fn read_modify_write(
        &self,
        row: &Row,
        rules: &[Rule],
        now: i64,
    ) -> Result<(Row, Vec<Change>), Error> {
        let now = self.granularity.truncate(now);
        let (mut columns, mut size) = (BTreeMap::new(), 0);
        for rule in rules {
            let (Rule::Append { family, qualifier, .. }
            | Rule::Increment { family, qualifier, .. }) = rule;
            self.plain_column(family, qualifier)?;
            // The new cell must be the newest, even if a client has written into the future.
            let (_, value) = columns.entry((family, qualifier)).or_insert_with(|| {
                let newest = row.column(family, qualifier).first();
                newest.map_or((now, None), |it| (it.timestamp.max(now), Some(it.value.to_vec())))
            });
            rule.apply(value)?;
        }
        let (mut cells, mut changes) = (Vec::new(), Vec::new());
        for ((name, qualifier), (timestamp, value)) in columns {
            let (qualifier, value) = (qualifier.clone(), Bytes::from(value.unwrap_or_default()));
            size += value.len();
            let cell = Cell { family: name.clone(), qualifier, timestamp, value, label: None };
            let Cell { qualifier, value, .. } = cell.clone();
            let family = self.family(name)?.id;
            changes.push(Change::Put(StoredCell { family, qualifier, timestamp, value }));
            cells.push(cell);
        }
        limits::check(size, limits::ROW_BYTES, "bytes in the new cells")?;
        Ok((Row { key: row.key.clone(), cells }, changes))
    }

    fn resolve_all(&self, mutations: &[Mutation], now: i64) -> Result<Vec<Change>, Error> {
        let mut changes = Vec::with_capacity(mutations.len());
        for mutation in mutations {
            changes.extend(self.resolve_one(mutation, now)?);
        }
        Ok(changes)
    }

    fn resolve_one(&self, mutation: &Mutation, now: i64) -> Result<Option<Change>, Error> {
        Ok(Some(match mutation {
            Mutation::SetCell { family, qualifier, timestamp, value } => {
                let family = self.plain_column(family, qualifier)?;
                limits::check(value.len(), limits::VALUE_BYTES, "bytes in a value")?;
                let timestamp = match *timestamp {
                    WriteTime::Server => self.granularity.truncate(now),
                    WriteTime::Truncated(time @ 0..) => self.granularity.truncate(time),
                    WriteTime::At(time) | WriteTime::Truncated(time) => self.timestamp(time)?,
                };
                let is_whole = timestamp % self.granularity.step() == 0;
                assert!(is_whole, "Every timestamp has the granularity of its table.");
                let (qualifier, value) = (qualifier.clone(), value.clone());
                Change::Put(StoredCell { family, qualifier, timestamp, value })
            }
            Mutation::AddToCell { family, qualifier, timestamp, input } => {
                return self.accumulation(family, qualifier, *timestamp, Operand::Input(*input));
            }
            Mutation::MergeToCell { family, qualifier, timestamp, state } => {
                return self.accumulation(family, qualifier, *timestamp, Operand::State(*state));
            }
            Mutation::MergeSketch { family, qualifier, timestamp, state } => {
                return self.accumulation(family, qualifier, *timestamp, Operand::Sketch(state));
            }
            Mutation::DeleteFromColumn { family, qualifier, time } => {
                let family = self.family(family)?.id;
                validate_qualifier(qualifier)?;
                self.timestamp(time.start)?;
                if let Some(end) = time.end
                    && self.timestamp(end)? <= time.start
                {
                    return Err(Error::invalid("A range of timestamps must end after its start."));
                }
                Change::DeleteColumn { family, qualifier: qualifier.clone(), time: *time }
            }
            Mutation::DeleteFromFamily { family } => Change::DeleteFamily(self.family(family)?.id),
            Mutation::DeleteFromRow => Change::DeleteRow,
        }))
    }

    fn accumulation(
        &self,
        name: &str,
        qualifier: &Bytes,
        timestamp: i64,
        operand: Operand<'_>,
    ) -> Result<Option<Change>, Error> {
        let found = self.family(name)?;
        let Some(with) = found.aggregator else {
            let message = format!("The family {name} is not an aggregate family. Use SetCell.");
            return Err(Error::invalid(message));
        };
        validate_qualifier(qualifier)?;
        let (family, qualifier) = (found.id, qualifier.clone());
        let timestamp = self.timestamp(timestamp)?;
        let mut sketch = Sketch::default();
        match (with == Aggregator::UniqueCount, operand) {
            (_, Operand::State(None)) => return Ok(None),
            (true, Operand::Input(input)) => sketch.add(input),
            (true, Operand::State(Some(number))) => sketch.merge(&number.to_be_bytes())?,
            (true, Operand::Sketch(state)) => sketch.merge(state)?,
            (false, Operand::Input(input) | Operand::State(Some(input))) => {
                return Ok(Some(Change::Accumulate { family, qualifier, timestamp, with, input }));
            }
            (false, Operand::Sketch(_)) => {
                let message =
                    format!("A state of the family {name} has 8 bytes in big-endian order.");
                return Err(Error::invalid(message));
            }
        }
        Ok(Some(Change::Unite(StoredCell { family, qualifier, timestamp, value: sketch.encode() })))
    }

    /// Returns the family of a column that takes any bytes.
    fn plain_column(&self, name: &str, qualifier: &[u8]) -> Result<FamilyId, Error> {
        let family = self.family(name)?;
        if family.aggregator.is_some() {
            let message = format!("The family {name} is an aggregate family. Use AddToCell.");
            return Err(Error::invalid(message));
        }
        validate_qualifier(qualifier).map(|()| family.id)
    }

    fn timestamp(&self, time: i64) -> Result<i64, Error> {
        let step = self.granularity.step();
        match time {
            ..0 => Err(Error::invalid(format!("The timestamp {time} must not be negative."))),
            _ if time % step == 0 => Ok(time),
            _ => Err(Error::invalid(format!(
                "Timestamp granularity mismatch. Expected a multiple of {step} (millisecond \
                 granularity), but got {time}."
            ))),
        }
    }
}

impl Rule {
    fn apply(&self, value: &mut Option<Vec<u8>>) -> Result<(), Error> {
        match self {
            Rule::Append { suffix, .. } => {
                let value = value.get_or_insert_default();
                limits::check(value.len() + suffix.len(), limits::VALUE_BYTES, "bytes in a value")?;
                value.extend_from_slice(suffix);
            }
            Rule::Increment { amount, .. } => {
                let Ok(old) = value.as_deref().unwrap_or(&[0; 8]).try_into() else {
                    let message = "Only a value of 8 bytes can be incremented.";
                    return Err(Error::new(Code::FailedPrecondition, message));
                };
                *value = Some(i64::from_be_bytes(old).wrapping_add(*amount).to_be_bytes().into());
            }
        }
        Ok(())
    }
}

pub(crate) fn validate_key(key: &[u8]) -> Result<(), Error> {
    if key.is_empty() {
        return Err(Error::invalid("Row keys must be non-empty."));
    }
    limits::check(key.len(), limits::KEY_BYTES, "bytes in a row key")
}

pub(crate) fn no_mutations() -> Error {
    Error::invalid("No mutations provided. A write needs at least one.")
}

fn validate_qualifier(qualifier: &[u8]) -> Result<(), Error> {
    limits::check(qualifier.len(), limits::QUALIFIER_BYTES, "bytes in a column qualifier")
}
