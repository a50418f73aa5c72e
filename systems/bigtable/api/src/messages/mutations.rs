//! `Mutation` and `ReadModifyWriteRule`.

use bigtable_rows::{Error, Mutation, Name, Rule, TimeRange, WriteTime, limits};
use bytes::Bytes;

use super::filters::{read_times, write_times};
use crate::wire::{Field, Reader, Writer};

// The fields of `Mutation`. It has one of the first six, which is its kind.
const SET_CELL: u32 = 1;
const DELETE_FROM_COLUMN: u32 = 2;
const DELETE_FROM_FAMILY: u32 = 3;
const DELETE_FROM_ROW: u32 = 4;
const ADD_TO_CELL: u32 = 5;
const MERGE_TO_CELL: u32 = 6;
const TIMESTAMP_ORIGIN: u32 = 7;

/// Reads the mutations of one request.
#[derive(Default)]
pub struct MutationReader {
    /// The last family. A batch names the same one many times, and shares the name.
    family: Name,
    count: usize,
}

impl MutationReader {
    /// Reads a `Mutation`, and appends it to `list`.
    pub fn read(&mut self, field: Field, list: &mut Vec<Mutation>) -> Result<(), Error> {
        self.count += 1;
        // Each branch of a conditional write may have the most. `Request::validate` is exact.
        if self.count > 2 * limits::MUTATIONS {
            return limits::check(
                self.count,
                limits::MUTATIONS,
                "or more mutations in the request",
            );
        }
        let (mut message, mut mutation, mut origin) = (field.message()?, None, 0);
        while let Some(field) = message.next()? {
            match field.number {
                SET_CELL..=MERGE_TO_CELL => mutation = Some(self.read_kind(field)?),
                TIMESTAMP_ORIGIN => origin = field.int()?,
                _ => return Err(field.unsupported("Mutation")),
            }
        }
        let mut mutation = mutation.ok_or_else(|| Error::invalid("A mutation has no kind."))?;
        match (origin, &mut mutation) {
            (2, Mutation::SetCell { timestamp, .. }) => {
                if let WriteTime::At(time) = *timestamp {
                    *timestamp = WriteTime::Truncated(time);
                }
            }
            (0..=2, _) => {}
            _ => return Err(Error::invalid("A mutation has an unknown timestamp_origin.")),
        }
        // Most rows get one mutation, and the first `push` would reserve four.
        list.reserve_exact(usize::from(list.is_empty()));
        list.push(mutation);
        Ok(())
    }

    /// Reads a `ReadModifyWriteRule`.
    pub fn read_rule(&mut self, field: Field) -> Result<Rule, Error> {
        let [family, qualifier, suffix, amount] = fields(field, 4, "ReadModifyWriteRule")?;
        let (family, qualifier) = (self.family(family)?, bytes(qualifier)?);
        match (suffix, amount) {
            (Some(it), None) => Ok(Rule::Append { family, qualifier, suffix: it.bytes()? }),
            (None, Some(it)) => Ok(Rule::Increment { family, qualifier, amount: it.int()? }),
            _ => Err(Error::invalid("A rule needs either append_value or increment_amount.")),
        }
    }

    fn read_kind(&mut self, kind: Field) -> Result<Mutation, Error> {
        // Each kind has the first few of the same four fields.
        let count = match kind.number {
            DELETE_FROM_ROW => 0,
            DELETE_FROM_FAMILY => 1,
            DELETE_FROM_COLUMN => 3,
            _ => 4,
        };
        let [family, qualifier, time, value] = fields(kind, count, "a mutation")?;
        let family = self.family(family)?;
        Ok(match kind.number {
            SET_CELL => {
                let timestamp = match time.map_or(Ok(0), Field::int)? {
                    -1 => WriteTime::Server,
                    time => WriteTime::At(time),
                };
                let (qualifier, value) = (bytes(qualifier)?, bytes(value)?);
                Mutation::SetCell { family, qualifier, timestamp, value }
            }
            DELETE_FROM_COLUMN => {
                let time = time.map_or(Ok(TimeRange::default()), |it| read_times(it.message()?))?;
                Mutation::DeleteFromColumn { family, qualifier: bytes(qualifier)?, time }
            }
            DELETE_FROM_FAMILY => Mutation::DeleteFromFamily { family },
            DELETE_FROM_ROW => Mutation::DeleteFromRow,
            _ => read_aggregation(family, [qualifier, time, value], kind.number == MERGE_TO_CELL)?,
        })
    }

    fn family(&mut self, field: Option<Field>) -> Result<Name, Error> {
        if let Some(field) = field.filter(|it| it.slice().ok() != Some(self.family.as_bytes())) {
            self.family = field.text()?.into();
        }
        Ok(if field.is_some() { self.family.clone() } else { Name::default() })
    }
}

/// Reads `AddToCell` or `MergeToCell` from their three fields of the type `Value`.
fn read_aggregation(
    family: Name,
    values: [Option<Field>; 3],
    is_merge: bool,
) -> Result<Mutation, Error> {
    let [qualifier, timestamp, input] = values.map(|it| it.map_or(Ok(None), read_value));
    let (Some(qualifier @ Field { number: 8, .. }), Some(timestamp @ Field { number: 9, .. })) =
        (qualifier?, timestamp?)
    else {
        let message = "An aggregate's column needs a raw_value, and its time raw_timestamp_micros.";
        return Err(Error::invalid(message));
    };
    let (qualifier, timestamp) = (qualifier.bytes()?, timestamp.int()?);
    let wrong =
        || Error::invalid("An aggregate takes an int_value, or 8 bytes in big-endian order.");
    let state = match input? {
        None => None,
        Some(field @ Field { number: 6, .. }) => Some(field.int()?),
        // No sketch is as short as a number.
        Some(field @ Field { number: 2 | 8, .. }) if is_merge && field.slice()?.len() > 8 => {
            return Ok(Mutation::MergeSketch {
                family,
                qualifier,
                timestamp,
                state: field.bytes()?,
            });
        }
        Some(field @ Field { number: 2 | 8, .. }) => {
            Some(i64::from_be_bytes(field.slice()?.try_into().map_err(|_| wrong())?))
        }
        Some(_) => return Err(wrong()),
    };
    Ok(match is_merge {
        true => Mutation::MergeToCell { family, qualifier, timestamp, state },
        false => {
            Mutation::AddToCell { family, qualifier, timestamp, input: state.ok_or_else(wrong)? }
        }
    })
}

/// Returns the kind of a `Value`, or none for NULL. Its type may only say bytes or `Int64`.
fn read_value(field: Field) -> Result<Option<Field>, Error> {
    let (mut message, mut kind) = (field.message()?, None);
    while let Some(field) = message.next()? {
        if field.number != 7 {
            kind = Some(field);
        } else if field.message()?.next()?.is_some_and(|it| ![1, 5].contains(&it.number)) {
            return Err(Error::invalid("The type of an aggregate's input must be Int64."));
        }
    }
    Ok(kind)
}

/// Returns the fields of a message whose numbers go from 1 to `count`, which is at most 4.
fn fields<'a>(of: Field<'a>, count: u32, name: &str) -> Result<[Option<Field<'a>>; 4], Error> {
    let (mut message, mut fields): (Reader, _) = (of.message()?, [None; 4]);
    while let Some(field) = message.next()? {
        if !(1..=count).contains(&field.number) {
            return Err(field.unsupported(name));
        }
        fields[field.number as usize - 1] = Some(field);
    }
    Ok(fields)
}

fn bytes(field: Option<Field>) -> Result<Bytes, Error> {
    field.map_or(Ok(Bytes::new()), Field::bytes)
}

/// Writes mutations as a repeated field.
pub fn write_mutations(out: &mut Writer, number: u32, mutations: &[Mutation]) {
    mutations.iter().for_each(|it| out.message(number, |out| write_mutation(out, it)));
}

fn write_mutation(out: &mut Writer, mutation: &Mutation) {
    let aggregate = |out: &mut Writer, family: &str, qualifier: &[u8], timestamp: i64| {
        out.text(1, family);
        out.message(2, |out| out.bytes(8, qualifier));
        out.message(3, |out| out.int(9, timestamp));
    };
    let kind = match mutation {
        Mutation::SetCell { .. } => SET_CELL,
        Mutation::DeleteFromColumn { .. } => DELETE_FROM_COLUMN,
        Mutation::DeleteFromFamily { .. } => DELETE_FROM_FAMILY,
        Mutation::DeleteFromRow => DELETE_FROM_ROW,
        Mutation::AddToCell { .. } => ADD_TO_CELL,
        Mutation::MergeToCell { .. } | Mutation::MergeSketch { .. } => MERGE_TO_CELL,
    };
    out.message(kind, |out| match mutation {
        Mutation::SetCell { family, qualifier, timestamp, value } => {
            let time = match *timestamp {
                WriteTime::Server => -1,
                // It must be refused like every negative timestamp.
                WriteTime::At(-1) | WriteTime::Truncated(-1) => -2,
                WriteTime::At(time) | WriteTime::Truncated(time) => time,
            };
            write_column(out, family, qualifier);
            out.int(3, time);
            out.bytes(4, value);
        }
        Mutation::DeleteFromColumn { family, qualifier, time } => {
            write_column(out, family, qualifier);
            out.message(3, |out| write_times(out, time));
        }
        Mutation::DeleteFromFamily { family } => out.text(1, family),
        Mutation::DeleteFromRow => {}
        Mutation::AddToCell { family, qualifier, timestamp, input } => {
            aggregate(out, family, qualifier, *timestamp);
            out.message(4, |out| out.int(6, *input));
        }
        Mutation::MergeToCell { family, qualifier, timestamp, state } => {
            aggregate(out, family, qualifier, *timestamp);
            out.message(4, |out| state.iter().for_each(|it| out.bytes(2, &it.to_be_bytes())));
        }
        Mutation::MergeSketch { family, qualifier, timestamp, state } => {
            aggregate(out, family, qualifier, *timestamp);
            out.message(4, |out| out.bytes(2, state));
        }
    });
    if let Mutation::SetCell { timestamp: WriteTime::Truncated(_), .. } = mutation {
        out.int(TIMESTAMP_ORIGIN, 2);
    }
}

pub fn write_rule(out: &mut Writer, rule: &Rule) {
    let (Rule::Append { family, qualifier, .. } | Rule::Increment { family, qualifier, .. }) = rule;
    write_column(out, family, qualifier);
    match rule {
        Rule::Append { suffix, .. } => out.bytes(3, suffix),
        Rule::Increment { amount, .. } => out.int(4, *amount),
    }
}

fn write_column(out: &mut Writer, family: &str, qualifier: &[u8]) {
    out.text(1, family);
    out.bytes(2, qualifier);
}
