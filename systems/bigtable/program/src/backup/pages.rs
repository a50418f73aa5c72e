//! Reads the pages of a backup, also where a row is too large for one response, or for its time.

use std::hash::{BuildHasher, RandomState};

use bigtable_api::Client;
use bigtable_rows::{
    ByteRange, Cell, Code, Error, Filter, Page, Read, Request, Response, Row, Schema, TimeRange,
    successor,
};
use bytes::Bytes;

/// The size of a part of a row from which the next one asks for no more cells.
const PART_BYTES: usize = 8 << 20;

/// The factor by which the cells of a part rise, and by which they fall after a failure.
const GROWTH: u32 = 4;

/// How often a row is read in parts until two results in a row are equal.
const ATTEMPTS: usize = 6;

/// The longest qualifier that a filter names. It does so three times, and beside 100 families of
/// 70 bytes that stays within the 20,480 bytes of a filter.
const MAX_NAMED_BYTES: usize = 4_000;

/// Returns the next page of a read of whole rows.
pub async fn next(client: &Client, schema: &Schema, read: &Read) -> Result<Page, Error> {
    match fetch(client, read.clone()).await {
        Err(error) if may_be_too_large(&error) => {}
        page => return page,
    }
    // The error does not say which row is large, so the rows of this page are read one by one.
    let filter = Filter::Chain(vec![Filter::CellsPerRowLimit(1), Filter::StripValue]);
    let mut rest = read.clone();
    let mut rows = Vec::new();
    let mut bytes = 0;
    loop {
        let first = client.read_rows(Read { filter: filter.clone(), limit: 1, ..rest.clone() });
        let Some(Row { key, .. }) = first.await?.pop() else {
            return Ok(Page { rows, ..Page::default() });
        };
        let row = read_row(client, schema, read, &key).await?;
        bytes += row.size();
        if !row.cells.is_empty() {
            rows.push(row);
        }
        let progress = Page { resume: Some(read.boundary_beyond(&key)), ..Page::default() };
        if bytes >= PART_BYTES || !rest.advance(&progress) {
            return Ok(Page { rows, ..progress });
        }
    }
}

/// Returns a row as of one moment. Parts are not atomic, so two passes must agree.
async fn read_row(
    client: &Client,
    schema: &Schema,
    read: &Read,
    key: &Bytes,
) -> Result<Row, Error> {
    let whole = Read::row(read.table.clone(), key, Filter::PassAll);
    match client.read_rows(whole.clone()).await {
        Err(error) if may_be_too_large(&error) => {}
        rows => return Ok(rows?.pop().unwrap_or_default()),
    }
    let hasher = RandomState::new();
    let mut last = None;
    for _ in 0..ATTEMPTS {
        let row = read_in_parts(client, schema, &whole).await?;
        let hash = hasher.hash_one(&row);
        if last == Some(hash) {
            return Ok(row);
        }
        last = Some(hash);
    }
    Err(Error::invalid(format!(
        "the row {} of {} is too large for one read, and keeps changing. Pause its writers",
        key.escape_ascii(),
        read.table
    )))
}

async fn read_in_parts(client: &Client, schema: &Schema, whole: &Read) -> Result<Row, Error> {
    let mut row = Row::default();
    let mut count = 1;
    loop {
        let filter =
            Filter::Chain(vec![after(schema, &row.cells), Filter::CellsPerRowLimit(count)]);
        match client.read_rows(Read { filter, ..whole.clone() }).await.map(|mut rows| rows.pop()) {
            Ok(None) => return Ok(row),
            Ok(Some(part)) => {
                if part.size() < PART_BYTES && part.cells.len() == count as usize {
                    count *= GROWTH;
                }
                row.key = part.key;
                row.cells.extend(part.cells);
            }
            Err(error) if count > 1 && may_be_too_large(&error) => count /= GROWTH,
            Err(error) => return Err(error),
        }
    }
}

/// Returns the filter for the cells of a row after its first ones. It names their place if it can,
/// because a server seeks to a place, but reads all cells before an offset.
fn after(schema: &Schema, cells: &[Cell]) -> Filter {
    let Some(Cell { family, qualifier, timestamp, .. }) = cells.last() else {
        return Filter::PassAll;
    };
    if qualifier.len() > MAX_NAMED_BYTES {
        return Filter::CellsPerRowOffset(cells.len() as u32);
    }
    let later_columns = ByteRange { start: successor(qualifier), end: None };
    let mut rest = vec![Filter::ColumnRange(family.clone(), later_columns)];
    // In Google's API, a range of timestamps that ends at 0 has no end.
    if *timestamp > 0 {
        let older = Filter::TimeRange(TimeRange::new(0, *timestamp));
        rest.push(Filter::Chain(vec![Filter::column(family, qualifier), older]));
    }
    let later_families = schema.families().keys().filter(|name| *name > family);
    rest.extend(later_families.map(|name| Filter::family(name)));
    Filter::Interleave(rest)
}

async fn fetch(client: &Client, read: Read) -> Result<Page, Error> {
    match client.execute(Request::ReadRows(read)).await? {
        Response::Page(page) => Ok(page),
        other => Err(Error::invalid(format!("the response to a read is {other}"))),
    }
}

fn may_be_too_large(error: &Error) -> bool {
    matches!(error.code, Code::FailedPrecondition | Code::Unavailable | Code::DeadlineExceeded)
}
