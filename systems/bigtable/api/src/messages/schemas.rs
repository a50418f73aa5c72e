//! `Table`, `ColumnFamily`, `GcRule` and `Type`.

use bigtable_rows::{Aggregator, Error, Family, GcRule, Granularity, Name, Schema, limits};

use super::operations::read_micros;
use crate::wire::{Field, Reader, Writer};

/// Google's limit for the bytes of a `GcRule`.
const GC_RULE_BYTES: usize = 500;

/// The parts of a `Table` that a response shows besides the name.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct View {
    pub has_schema: bool,
    pub has_clusters: bool,
}

impl View {
    pub const NAME: View = View { has_schema: false, has_clusters: false };
    pub const SCHEMA: View = View { has_schema: true, has_clusters: false };

    /// Reads a `Table.View`.
    pub fn read(field: Field, unspecified: View) -> Result<View, Error> {
        match field.int()? {
            0 => Ok(unspecified),
            1 => Ok(View::NAME),
            2 => Ok(View::SCHEMA),
            3 | 5 => Ok(View { has_schema: false, has_clusters: true }),
            4 => Ok(View { has_schema: true, has_clusters: true }),
            view => Err(Error::unimplemented(format!("The view {view} is not supported."))),
        }
    }
}

/// Reads a `Table`. In a request, a setting that Synod does not have is refused.
pub fn read_table(mut message: Reader, is_request: bool) -> Result<Schema, Error> {
    let mut schema = Schema::default();
    while let Some(field) = message.next()? {
        match field.number {
            3 => {
                let entry = field.message()?;
                let name = entry.find(1)?.map_or(Ok(""), Field::text)?;
                let (gc, aggregator) = entry.find(2)?.map(read_family).transpose()?.unzip();
                schema.add_family(name.into(), gc.unwrap_or_default(), aggregator.flatten())?;
            }
            4 => {
                schema.granularity = match field.int()? {
                    0 | 1 => Granularity::Millis,
                    2 => Granularity::Micros,
                    _ => return Err(Error::invalid("The granularity must be MILLIS or MICROS.")),
                };
            }
            9 => schema.is_protected = field.flag()?,
            // The name, and the fields that are only for output.
            1 | 2 | 6 | 19 => {}
            _ if !is_request => {}
            8 => return Err(no_setting("change_stream_config")),
            13 if field.message()?.find(5)?.map_or(Ok(false), Field::flag)? => {}
            13 => return Err(no_setting("automated_backup_policy")),
            14 => return Err(no_setting("tiered_storage_config")),
            15 => return Err(no_setting("row_key_schema")),
            _ => return Err(field.unsupported("Table")),
        }
    }
    Ok(schema)
}

/// Returns the refusal of a table's setting.
pub fn no_setting(name: &str) -> Error {
    Error::unimplemented(format!("Synod's tables have no {name}. Leave it unset."))
}

/// Reads a `ColumnFamily`.
pub fn read_family(field: Field) -> Result<(GcRule, Option<Aggregator>), Error> {
    let (mut message, mut gc, mut aggregator) = (field.message()?, GcRule::Never, None);
    while let Some(field) = message.next()? {
        match field.number {
            1 => {
                limits::check(field.message()?.size(), GC_RULE_BYTES, "bytes in a GC rule")?;
                gc = read_gc(field.message()?, 1)?;
            }
            3 => aggregator = read_value_type(field.message()?)?,
            _ => return Err(field.unsupported("ColumnFamily")),
        }
    }
    Ok((gc, aggregator))
}

fn read_gc(mut message: Reader, depth: usize) -> Result<GcRule, Error> {
    limits::check(depth, limits::DEPTH, "levels in a GC rule")?;
    let mut rule = GcRule::Never;
    while let Some(field) = message.next()? {
        rule = match field.number {
            1 => GcRule::MaxVersions(field.count("max_num_versions")?),
            2 => GcRule::MaxAge(read_micros(field.message()?)?),
            3 | 4 => {
                let (mut list, mut rules) = (field.message()?, Vec::new());
                while let Some(nested) = list.next_of("a list of GC rules")? {
                    rules.push(read_gc(nested.message()?, depth + 1)?);
                }
                if field.number == 3 { GcRule::Intersection(rules) } else { GcRule::Union(rules) }
            }
            _ => return Err(field.unsupported("GcRule")),
        };
    }
    Ok(rule)
}

fn read_value_type(mut message: Reader) -> Result<Option<Aggregator>, Error> {
    let Some(kind) = message.next()? else { return Ok(None) };
    if kind.number != 6 {
        return Err(Error::invalid("The value_type of a family must be an aggregate."));
    }
    let (mut message, mut has_integers, mut aggregator) = (kind.message()?, false, None);
    while let Some(field) = message.next()? {
        match field.number {
            1 => has_integers = is_big_endian_int64(field.message()?)?,
            // The type of the state is only for output.
            2 => {}
            4 => aggregator = Some(Aggregator::Sum),
            5 => aggregator = Some(Aggregator::UniqueCount),
            6 => aggregator = Some(Aggregator::Max),
            7 => aggregator = Some(Aggregator::Min),
            _ => return Err(field.unsupported("Type.Aggregate")),
        }
    }
    let message = "An aggregate needs a function, and Int64 in big-endian bytes as its input.";
    aggregator.filter(|_| has_integers).map(Some).ok_or_else(|| Error::invalid(message))
}

fn is_big_endian_int64(kind: Reader) -> Result<bool, Error> {
    let Some(int64) = kind.find(5)? else { return Ok(false) };
    let Some(encoding) = int64.message()?.find(1)? else { return Ok(true) };
    Ok(encoding.message()?.next()?.is_none_or(|it| it.number == 1))
}

/// Writes the fields of a `Table`, but not its name. It has a state in each of `clusters`.
pub fn write_table(out: &mut Writer, schema: &Schema, view: View, clusters: &[Name]) {
    for cluster in clusters {
        out.message(2, |out| {
            out.text(1, cluster);
            // The state READY.
            out.message(2, |out| out.int(1, 4));
        });
    }
    if !view.has_schema {
        return;
    }
    for (name, Family { gc, aggregator, .. }) in schema.families() {
        out.message(3, |out| {
            out.text(1, name);
            out.message(2, |out| write_family(out, gc, *aggregator));
        });
    }
    out.int(4, if schema.granularity == Granularity::Millis { 1 } else { 2 });
    out.int(9, schema.is_protected.into());
}

pub fn write_family(out: &mut Writer, gc: &GcRule, aggregator: Option<Aggregator>) {
    out.message(1, |out| write_gc(out, gc));
    let number = match aggregator {
        None => return,
        Some(Aggregator::Sum) => 4,
        Some(Aggregator::UniqueCount) => 5,
        Some(Aggregator::Max) => 6,
        Some(Aggregator::Min) => 7,
    };
    // The first encoding of `Int64` is big-endian, and that of `Bytes` is raw.
    let (int64, bytes) = (5, 1);
    let write_type = |out: &mut Writer, kind: u32| {
        out.message(kind, |out| out.message(1, |out| out.bytes(1, &[])));
    };
    let state = if aggregator == Some(Aggregator::UniqueCount) { bytes } else { int64 };
    out.message(3, |out| {
        out.message(6, |out| {
            out.message(1, |out| write_type(out, int64));
            out.message(2, |out| write_type(out, state));
            out.bytes(number, &[]);
        });
    });
}

fn write_gc(out: &mut Writer, rule: &GcRule) {
    let list = |out: &mut Writer, rules: &[GcRule]| {
        rules.iter().for_each(|rule| out.message(1, |out| write_gc(out, rule)));
    };
    match rule {
        GcRule::Never => {}
        GcRule::MaxVersions(count) => out.int(1, (*count).into()),
        GcRule::MaxAge(micros) => out.message(2, |out| write_duration(out, *micros)),
        GcRule::Intersection(rules) => out.message(3, |out| list(out, rules)),
        GcRule::Union(rules) => out.message(4, |out| list(out, rules)),
    }
}

/// Writes a `google.protobuf.Duration`.
pub fn write_duration(out: &mut Writer, micros: i64) {
    for (number, value) in [(1, micros / 1_000_000), (2, micros % 1_000_000 * 1_000)] {
        if value != 0 {
            out.int(number, value);
        }
    }
}
