//! `RowFilter`, `RowSet` and the ranges in them.

use bigtable_rows::{ByteRange, Error, Filter, RowSet, TimeRange, limits, successor};
use bytes::Bytes;

use crate::wire::{Field, Reader, Writer, push};

/// The keys and ranges of one read. Each takes 100 bytes while the read lasts.
const ROW_SET_PARTS: usize = 100_000;
/// The number of values of [`Filter::RowSample`].
const SAMPLE_SCALE: f64 = (1_u64 << 32) as f64;

pub fn read_filter(field: Field) -> Result<Filter, Error> {
    let message = field.message()?;
    limits::check(message.size(), limits::FILTER_BYTES, "bytes in a filter")?;
    read_nested(message, 0)
}

fn read_nested(mut message: Reader, depth: usize) -> Result<Filter, Error> {
    limits::check(depth, limits::DEPTH, "levels of nested filters")?;
    let mut filter = Filter::PassAll;
    while let Some(field) = message.next()? {
        let if_true = |filter: Filter, name: &str| match field.flag()? {
            true => Ok(filter),
            false => Err(Error::invalid(format!("{name} must be true if it is set."))),
        };
        filter = match field.number {
            1 => Filter::Chain(read_list(field.message()?, depth)?),
            2 => Filter::Interleave(read_list(field.message()?, depth)?),
            3 => read_condition(field.message()?, depth)?,
            4 => Filter::RowKeyRegex(field.bytes()?),
            5 => Filter::FamilyRegex(field.bytes()?),
            6 => Filter::QualifierRegex(field.bytes()?),
            7 => {
                let family = field.message()?.find(1)?.map_or(Ok(""), Field::text)?;
                Filter::ColumnRange(family.into(), read_range(field.message()?, 2)?)
            }
            8 => Filter::TimeRange(read_times(field.message()?)?),
            9 => Filter::ValueRegex(field.bytes()?),
            10 => Filter::CellsPerRowOffset(field.count("cells_per_row_offset_filter")?),
            11 => Filter::CellsPerRowLimit(field.count("cells_per_row_limit_filter")?),
            12 => Filter::CellsPerColumnLimit(field.count("cells_per_column_limit_filter")?),
            13 => if_true(Filter::StripValue, "strip_value_transformer")?,
            14 => match field.double()? {
                1.0 => Filter::PassAll,
                share @ 0.0..1.0 => Filter::RowSample((share * SAMPLE_SCALE) as u32),
                _ => return Err(Error::invalid("row_sample_filter must be between 0 and 1.")),
            },
            15 => Filter::ValueRange(read_range(field.message()?, 1)?),
            16 => if_true(Filter::Sink, "sink")?,
            17 => if_true(Filter::PassAll, "pass_all_filter")?,
            18 => if_true(Filter::BlockAll, "block_all_filter")?,
            19 => Filter::Label(field.text()?.into()),
            20 => {
                let mask = field.message()?.next_of("ValueBitmask")?;
                Filter::ValueBitmask(mask.map_or(Ok(Bytes::new()), Field::bytes)?)
            }
            _ => return Err(field.unsupported("RowFilter")),
        };
    }
    Ok(filter)
}

fn read_list(mut message: Reader, depth: usize) -> Result<Vec<Filter>, Error> {
    let mut filters = Vec::new();
    while let Some(field) = message.next_of("a chain or an interleave")? {
        filters.push(read_nested(field.message()?, depth + 1)?);
    }
    Ok(filters)
}

fn read_condition(mut message: Reader, depth: usize) -> Result<Filter, Error> {
    let [mut predicate, mut yes, mut no] = [Filter::PassAll, Filter::BlockAll, Filter::BlockAll];
    while let Some(field) = message.next()? {
        let part = match field.number {
            1 => &mut predicate,
            2 => &mut yes,
            3 => &mut no,
            _ => return Err(field.unsupported("RowFilter.Condition")),
        };
        *part = read_nested(field.message()?, depth + 1)?;
    }
    Ok(Filter::condition(predicate, yes, no))
}

/// Reads a `ValueRange` or a `ColumnRange`. `first` is the number of the closed start.
fn read_range(mut message: Reader, first: u32) -> Result<ByteRange, Error> {
    let mut range = ByteRange::default();
    while let Some(field) = message.next()? {
        match field.number.checked_sub(first) {
            None if field.number == 1 => {}
            Some(0) => range.start = field.bytes()?,
            Some(1) => range.start = successor(field.slice()?),
            Some(2) => range.end = Some(successor(field.slice()?)),
            Some(3) => range.end = Some(field.bytes()?),
            _ => return Err(field.unsupported("a range")),
        }
    }
    Ok(range)
}

pub fn read_times(mut message: Reader) -> Result<TimeRange, Error> {
    let mut range = TimeRange::default();
    while let Some(field) = message.next()? {
        match field.number {
            1 => range.start = field.int()?,
            2 => range.end = Some(field.int()?).filter(|end| *end != 0),
            _ => return Err(field.unsupported("TimestampRange")),
        }
    }
    Ok(range)
}

pub fn read_rows(mut message: Reader) -> Result<RowSet, Error> {
    let mut ranges = Vec::new();
    while let Some(field) = message.next()? {
        let range = match field.number {
            1 => ByteRange::single(field.slice()?),
            2 => read_row_range(field.message()?)?.0,
            _ => return Err(field.unsupported("RowSet")),
        };
        push(&mut ranges, range, ROW_SET_PARTS, "or more keys and ranges in the read")?;
    }
    Ok(if ranges.is_empty() { RowSet::all() } else { ranges.into_iter().collect() })
}

/// Returns a `RowRange`, and its end as it is written. No row has the empty key, so as an end it
/// means that there is none.
pub fn read_row_range(mut message: Reader) -> Result<(ByteRange, Bytes), Error> {
    let (mut start, mut end) = ((Bytes::new(), false), (Bytes::new(), false));
    while let Some(field) = message.next()? {
        match field.number {
            1 | 2 => start = (field.bytes()?, field.number == 2),
            3 | 4 => end = (field.bytes()?, field.number == 4),
            _ => return Err(field.unsupported("RowRange")),
        }
    }
    if !end.0.is_empty() && start.0 > end.0 {
        return Err(Error::invalid("The start key of a range must not be after its end key."));
    }
    let written = end.0.clone();
    let bound = |(key, is_after): (Bytes, bool)| if is_after { successor(&key) } else { key };
    let end = (!written.is_empty()).then(|| bound(end));
    Ok((ByteRange { start: bound(start), end }, written))
}

pub fn write_filter(out: &mut Writer, filter: &Filter) {
    let list = |out: &mut Writer, filters: &[Filter]| {
        filters.iter().for_each(|filter| out.message(1, |out| write_filter(out, filter)));
    };
    let count = |count: &u32| i64::from(*count).min(i32::MAX.into());
    match filter {
        // Google's emulator refuses lists of fewer than two filters.
        Filter::Chain(all) | Filter::Interleave(all) if all.len() == 1 => {
            write_filter(out, &all[0])
        }
        Filter::Chain(all) if !all.is_empty() => out.message(1, |out| list(out, all)),
        Filter::Interleave(all) if !all.is_empty() => out.message(2, |out| list(out, all)),
        Filter::PassAll | Filter::Chain(_) => out.int(17, 1),
        Filter::BlockAll | Filter::Interleave(_) | Filter::RowSample(0) => out.int(18, 1),
        Filter::Condition { predicate, if_matched, otherwise } => out.message(3, |out| {
            for (number, part) in (1..).zip([predicate, if_matched, otherwise]) {
                out.message(number, |out| write_filter(out, part));
            }
        }),
        Filter::RowKeyRegex(text) => out.bytes(4, text),
        Filter::FamilyRegex(text) => out.bytes(5, text),
        Filter::QualifierRegex(text) => out.bytes(6, text),
        Filter::ColumnRange(family, range) => out.message(7, |out| {
            out.text(1, family);
            write_range(out, range, 2, 5);
        }),
        Filter::TimeRange(range) => out.message(8, |out| write_times(out, range)),
        Filter::ValueRegex(text) => out.bytes(9, text),
        Filter::CellsPerRowOffset(cells) => out.int(10, count(cells)),
        Filter::CellsPerRowLimit(cells) => out.int(11, count(cells)),
        Filter::CellsPerColumnLimit(cells) => out.int(12, count(cells)),
        Filter::StripValue => out.int(13, 1),
        Filter::RowSample(threshold) => out.double(14, f64::from(*threshold) / SAMPLE_SCALE),
        Filter::ValueRange(range) => out.message(15, |out| write_range(out, range, 1, 4)),
        Filter::Sink => out.int(16, 1),
        Filter::Label(name) => out.text(19, name),
        Filter::ValueBitmask(mask) => out.message(20, |out| out.bytes(1, mask)),
    }
}

fn write_range(out: &mut Writer, range: &ByteRange, closed_start: u32, open_end: u32) {
    out.bytes(closed_start, &range.start);
    if let Some(end) = &range.end {
        out.bytes(open_end, end);
    }
}

pub fn write_times(out: &mut Writer, range: &TimeRange) {
    out.int(1, range.start);
    // An end of 0 would mean that there is none. No timestamp is below -1 either.
    out.int(2, range.end.map_or(0, |end| if end == 0 { -1 } else { end }));
}

/// Writes a set that is not empty.
pub fn write_rows(out: &mut Writer, rows: &RowSet) {
    for range in rows.ranges() {
        match range.single_key() {
            Some(key) => out.bytes(1, key),
            None => out.message(2, |out| write_range(out, range, 1, 3)),
        }
    }
}
