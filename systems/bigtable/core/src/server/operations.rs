//! Executes requests on tablets.

use alloc::vec;
use alloc::vec::Vec;
use core::ops::Range;

use bigtable_rows::{
    ByteRange, Change, Code, Error, Filter, Matcher, Page, Read, Request, Response, Row,
    RowMutation, Rule, Scan, Schema, limits,
};
use bytes::Bytes;

use super::Server;
use super::reader::{Need, Reader, Rows, Stop};
use super::requests::Pending;
use crate::context::Context;
use crate::descriptor::{FileId, Place, TableId, TabletId};
use crate::format::edits;
use crate::format::entries::Item;
use crate::interface::MAX_ROW_BYTES;

/// The limit of rows up to which a scan reads little ahead.
const SHORT_SCAN: u64 = 200;

/// The dropped ranges from which a memtable is compacted. A read tests each row for each.
const MAX_DROPPED_IN_MEMORY: usize = 256;

/// One attempt at a request. It has no effect unless it ends with a response.
pub struct Attempt<'a> {
    pub server: &'a mut Server,
    pub pending: &'a Pending,
    /// The blocks that it lacks.
    pub missing: Vec<(FileId, Vec<Range<u64>>)>,
    /// The end in the log of the newest write that it has seen.
    pub seen: u64,
}

impl Attempt<'_> {
    pub fn execute(&mut self, cx: &mut Context<'_>) -> Result<Response, Stop> {
        let (table, now) = (self.pending.table, cx.micros);
        let name = self.pending.request.table();
        if self.server.tables.get(&table).is_some_and(|it| it.name != *name) {
            return Err(Error::not_executed("the table has been renamed").into());
        }
        match &self.pending.request {
            Request::ReadRows(read) => self.read(read, cx).map(Response::Page),
            Request::MutateRows { entries, .. } => Ok(Response::Mutated(self.mutate(entries, cx))),
            Request::CheckAndMutateRow { key, predicate, if_matched, otherwise, .. } => {
                let (id, row) =
                    self.row(key, Need::Verdict(&predicate.compile()?, now as u64), cx)?;
                let schema = self.server.schema(table)?;
                let (is_matched, changes) =
                    schema.check_and_mutate(row, predicate, if_matched, otherwise, now)?;
                self.server.write(&id, key, &changes, cx)?;
                Ok(Response::Matched(is_matched))
            }
            Request::ReadModifyWriteRow { key, rules, .. } => {
                let matcher = newest_cells(rules);
                let need = matcher.as_ref().map_or(Need::All, |matcher| Need::Output(matcher, 0));
                let (id, row) = self.row(key, need, cx)?;
                let (row, changes) =
                    self.server.schema(table)?.read_modify_write(&row, rules, now)?;
                limits::check(row.size(), MAX_ROW_BYTES, "bytes in the new cells")?;
                self.server.write(&id, key, &changes, cx)?;
                Ok(Response::Row(row))
            }
            Request::DropRowRange { prefix, .. } => {
                let rows =
                    ByteRange { start: self.pending.from.clone(), ..ByteRange::prefix(prefix) };
                let resume = self.server.drop_rows(table, &rows, cx)?;
                Ok(Response::Page(Page { resume, ..Page::default() }))
            }
            _ => {
                Err(Error::new(Code::Internal, "A tablet server got a request for the master.")
                    .into())
            }
        }
    }

    fn mutate(&mut self, entries: &[RowMutation], cx: &mut Context<'_>) -> Vec<Result<(), Error>> {
        // A batch counts as one request, for one of its rows.
        let counted = self.pending.client.1 as usize % entries.len().max(1);
        let (server, table) = (&mut *self.server, self.pending.table);
        let results = entries.iter().enumerate().map(|(index, entry)| {
            let id = server.find(table, &Place::At(entry.key.clone()))?;
            let changes = server.schema(table)?.resolve(entry, cx.micros)?;
            if index == counted {
                server.count(&id, &entry.key);
            }
            server.write(&id, &entry.key, &changes, cx)
        });
        results.collect()
    }

    /// Returns a row, and its tablet.
    fn row(
        &mut self,
        key: &Bytes,
        need: Need<'_>,
        cx: &mut Context<'_>,
    ) -> Result<(TabletId, Row), Stop> {
        let id = self.server.find(self.pending.table, &Place::At(key.clone()))?;
        let range = ByteRange::single(key);
        let row = self.with_reader(&id, (false, 0), cx, |tablet, schema, reader| {
            Rows::new(tablet, &range, reader).next(reader, schema, need)
        })?;
        self.server.count(&id, key);
        Ok((id, row.unwrap_or_else(|| Row { key: key.clone(), cells: Vec::new() })))
    }

    /// Returns a page from one tablet. A page that has made progress ends at a missing block, which
    /// is read while the client takes the page.
    fn read(&mut self, read: &Read, cx: &mut Context<'_>) -> Result<Page, Stop> {
        let place = Place::of(read).unwrap_or(Place::At(Bytes::new()));
        let id = self.server.find(self.pending.table, &place)?;
        let page_bytes = cx.settings.page_bytes;
        let mut scan = Scan::new(read, page_bytes as usize)?;
        let ahead = if read.limit > SHORT_SCAN { page_bytes } else { page_bytes / 16 };
        let narrowed = scan.matcher().key_range().map(|keys| read.rows.intersection(&keys));
        let wanted = narrowed.as_ref().unwrap_or(&read.rows);
        let boundary =
            self.with_reader(&id, (read.is_reversed, ahead), cx, |tablet, schema, reader| {
                let far_end = |range: &ByteRange| match read.is_reversed {
                    true => Some(range.start.clone()).filter(|start| !start.is_empty()),
                    false => range.end.clone(),
                };
                let (bounds, mut ranges) = (&tablet.descriptor.rows, wanted.ranges().iter());
                let (mut last_row, mut last_range) = (None, None);
                while let Some(whole) =
                    if read.is_reversed { ranges.next_back() } else { ranges.next() }
                {
                    let range = whole.intersection(bounds);
                    if range.is_empty() {
                        // The read skips the tablets that lie before this range.
                        return Ok(near_end(whole, read.is_reversed));
                    }
                    let mut rows = Rows::new(tablet, &range, reader);
                    loop {
                        match rows.next(reader, schema, Need::Output(scan.matcher(), read.seed)) {
                            Ok(Some(row)) => {
                                last_row = Some(row.key.clone());
                                if !scan.push(row)? {
                                    return Ok(None);
                                }
                            }
                            Ok(None) if far_end(&range) != far_end(whole) => {
                                return Ok(far_end(bounds));
                            }
                            Ok(None) => break,
                            Err(Stop::Missing) if last_row.is_some() || last_range.is_some() => {
                                return Ok(last_row
                                    .map(|key| read.boundary_beyond(&key))
                                    .or(last_range));
                            }
                            Err(stop) => return Err(stop),
                        }
                    }
                    (last_row, last_range) = (None, far_end(&range));
                }
                Ok(None)
            })?;
        let page = scan.finish(boundary);
        if let Place::At(key) | Place::Before(Some(key)) = &place {
            self.server.count(&id, key);
        }
        cx.effects.counters.rows_read += page.rows.len() as u64;
        Ok(page)
    }

    fn with_reader<T>(
        &mut self,
        id: &TabletId,
        (is_reversed, read_ahead): (bool, u64),
        cx: &mut Context<'_>,
        read: impl FnOnce(&super::Tablet, (&Schema, i64), &mut Reader<'_>) -> Result<T, Stop>,
    ) -> Result<T, Stop> {
        let Server { tablets, tables, cache, .. } = &mut *self.server;
        let schema = &tables.get(&id.0).ok_or_else(not_here)?.schema;
        let (pinned, counters) = (&self.pending.pinned, &mut cx.effects.counters);
        let mut reader = Reader {
            cache,
            pinned,
            counters,
            is_reversed,
            read_ahead,
            block_bytes: cx.settings.block_bytes,
            max_batch: cx.settings.max_batch,
            seeks: 0,
            deleted_rows: 0,
            missing: Vec::new(),
            seen: 0,
        };
        let tablet = tablets.get_mut(id).ok_or_else(not_here)?;
        let result = read(tablet, (schema, cx.micros), &mut reader);
        let deleted_rows = reader.deleted_rows;
        self.missing = reader.missing;
        self.seen = reader.seen;
        cx.effects.seeks += reader.seeks;
        tablet.count_passed(deleted_rows, cx);
        result
    }
}

impl Server {
    /// Returns the tablet that serves a place.
    fn find(&self, table: TableId, place: &Place) -> Result<TabletId, Error> {
        let found = place.candidates(&self.tablets, table).find(|(_, it)| it.is_serving());
        let found = found.filter(|(_, tablet)| place.is_before(&tablet.descriptor.rows.end));
        found.map(|(id, _)| id.clone()).ok_or_else(not_here)
    }

    fn schema(&self, table: TableId) -> Result<&Schema, Error> {
        self.tables.get(&table).map(|table| &table.schema).ok_or_else(not_here)
    }

    fn count(&mut self, id: &TabletId, key: &[u8]) {
        self.tablets.get_mut(id).into_iter().for_each(|tablet| tablet.load.count(key));
    }

    /// Adds changes to the log and to the memtable.
    fn write(
        &mut self,
        id: &TabletId,
        key: &[u8],
        changes: &[Change],
        cx: &mut Context<'_>,
    ) -> Result<(), Error> {
        let (Some(tablet), Some(table), [_, ..]) =
            (self.tablets.get_mut(id), self.tables.get(&id.0), changes)
        else {
            return Ok(());
        };
        tablet.admit(key, changes, cx.settings.row_bytes)?;
        let (edits, memtable) = (edits::encode(changes), &mut tablet.memtable);
        cx.effects.counters.rows_written += 1;
        cx.effects.counters.written_bytes += (key.len() + edits.len()) as u64;
        memtable.first.get_or_insert(self.log.end());
        self.log.append(&[Item::Row(id.0, key, &edits)]);
        let before = memtable.bytes;
        let entry = memtable.add(key, edits, self.log.end());
        entry.tidy(changes.len(), (&table.schema, cx.micros), cx.settings.block_bytes);
        self.used_bytes += memtable.bytes - before;
        Ok(())
    }

    /// Deletes the part of a range that is in its first tablet. Returns where the rest begins.
    fn drop_rows(
        &mut self,
        table: TableId,
        rows: &ByteRange,
        cx: &Context<'_>,
    ) -> Result<Option<Bytes>, Error> {
        let id = self.find(table, &Place::At(rows.start.clone()))?;
        let tablet = self.tablets.get_mut(&id).ok_or_else(not_here)?;
        let part = rows.intersection(&tablet.descriptor.rows);
        let rest = part.end.clone().filter(|_| part.end != rows.end);
        tablet.memtable.first.get_or_insert(self.log.end());
        self.log.append(&[Item::Drop(table, &part.start, part.end.as_deref().unwrap_or_default())]);
        // The compactions that follow free the space of a tablet that is dropped as a whole.
        tablet.wants_minor |= part == tablet.descriptor.rows;
        let max_dropped = MAX_DROPPED_IN_MEMORY.min(cx.settings.max_batch);
        tablet.wants_minor |= tablet.memtable.dropped.len() >= max_dropped;
        tablet.measured_rows.clear();
        let before = tablet.memtable.bytes;
        tablet.memtable.drop_rows(part, self.log.end());
        self.used_bytes += tablet.memtable.bytes - before;
        Ok(rest)
    }
}

/// Returns the boundary at which a read enters a range.
fn near_end(range: &ByteRange, is_reversed: bool) -> Option<Bytes> {
    if is_reversed { range.end.clone() } else { Some(range.start.clone()) }
}

/// Returns the filter for the cells that rules read, unless they are too many for one.
fn newest_cells(rules: &[Rule]) -> Option<Matcher> {
    let columns = rules.iter().map(|rule| {
        let (Rule::Append { family, qualifier, .. } | Rule::Increment { family, qualifier, .. }) =
            rule;
        Filter::ColumnRange(family.clone(), ByteRange::single(qualifier))
    });
    let columns = Filter::Interleave(columns.collect());
    Filter::Chain(vec![columns, Filter::CellsPerColumnLimit(1)]).compile().ok()
}

fn not_here() -> Error {
    Error::not_executed("the tablet is moving to another server")
}
