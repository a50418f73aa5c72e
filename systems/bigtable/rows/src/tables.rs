//! The reference model: whole tables in memory.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::cmp::Reverse;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::{
    ByteRange, Change, Error, FamilyId, Name, Page, Read, Request, Response, Row, Sample, Scan,
    Schema, Sketch, StoredCell, limits,
};

/// Tables in memory that answer every request but `Administer`.
/// They hide garbage, and never delete it.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Tables(BTreeMap<Name, Table>);

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Table {
    schema: Schema,
    splits: Vec<Bytes>,
    rows: BTreeMap<Bytes, Cells>,
}

type Cells = BTreeMap<(FamilyId, Bytes, Reverse<i64>), Bytes>;

impl Tables {
    /// Executes a request at `now`, in microseconds. A request that is refused changes nothing.
    pub fn execute(&mut self, request: &Request, now: i64) -> Result<Response, Error> {
        request.validate()?;
        let name = request.table();
        let found = self.0.get_mut(name).ok_or_else(|| Error::no_table(name));
        Ok(match request {
            Request::ReadRows(read) => Response::Page(found?.read(read, now)?),
            Request::MutateRows { entries, .. } => {
                let table = found?;
                let results = entries.iter().map(|entry| {
                    table.schema.resolve(entry, now).map(|changes| table.apply(&entry.key, changes))
                });
                Response::Mutated(results.collect())
            }
            Request::CheckAndMutateRow { key, predicate, if_matched, otherwise, .. } => {
                let table = found?;
                let row = table.row(key, now);
                let (is_matched, changes) =
                    table.schema.check_and_mutate(row, predicate, if_matched, otherwise, now)?;
                table.apply(key, changes);
                Response::Matched(is_matched)
            }
            Request::ReadModifyWriteRow { key, rules, .. } => {
                let table = found?;
                let old = table.row(key, now);
                let (row, changes) = table.schema.read_modify_write(&old, rules, now)?;
                table.apply(key, changes);
                Response::Row(row)
            }
            Request::SampleRowKeys { .. } => Response::Samples(found?.samples(now)),
            Request::CreateTable { .. } if found.is_ok() => return Err(Error::table_exists(name)),
            Request::CreateTable { schema, splits, .. } => {
                limits::check(self.0.len() + 1, limits::TABLES, "tables")?;
                let (splits, rows) = (splits.clone(), BTreeMap::new());
                self.0.insert(name.clone(), Table { schema: schema.clone(), splits, rows });
                Response::Table(schema.clone())
            }
            Request::GetTable { .. } => Response::Table(found?.schema.clone()),
            Request::ListTables { prefix } => {
                let names = self.0.keys().filter(|name| name.starts_with(&**prefix));
                Response::Tables(names.cloned().collect())
            }
            Request::DeleteTable { .. } => {
                found?.schema.check_unprotected()?;
                self.0.remove(name);
                Response::Done
            }
            Request::ModifyFamilies { changes, .. } => {
                let table = found?;
                table.schema = table.schema.modified(changes)?;
                Response::Table(table.schema.clone())
            }
            Request::ProtectTable { is_protected, .. } => {
                let table = found?;
                table.schema.is_protected = *is_protected;
                Response::Table(table.schema.clone())
            }
            Request::DropRowRange { prefix, .. } => {
                found?.rows.retain(|key, _| !key.starts_with(prefix));
                Response::Done
            }
            Request::Administer { .. } => {
                return Err(Error::unimplemented("Tables in memory have no instances or backups."));
            }
        })
    }
}

impl Table {
    fn row(&self, key: &Bytes, now: i64) -> Row {
        let stored = self.rows.get(key).into_iter().flatten().map(|(position, value)| {
            let (family, qualifier, Reverse(timestamp)) = position.clone();
            StoredCell { family, qualifier, timestamp, value: value.clone() }
        });
        self.schema.assemble(key.clone(), stored, now)
    }

    fn keys<'a>(
        &'a self,
        range: &ByteRange,
    ) -> impl DoubleEndedIterator<Item = &'a Bytes> + use<'a> {
        self.rows.range::<[u8], _>(range.bounds()).map(|(key, _)| key)
    }

    fn read(&self, read: &Read, now: i64) -> Result<Page, Error> {
        let mut scan = Scan::new(read, limits::PAGE_BYTES)?;
        let mut keys = read.rows.ranges().iter().flat_map(|range| self.keys(range));
        while let Some(key) = if read.is_reversed { keys.next_back() } else { keys.next() } {
            if !scan.push(self.row(key, now))? {
                break;
            }
        }
        Ok(scan.finish(None))
    }

    fn samples(&self, now: i64) -> Vec<Sample> {
        let (mut start, mut offset_bytes) = (Bytes::new(), 0);
        let ends = self.splits.iter().cloned().map(Some).chain([None]);
        let samples = ends.map(|end| {
            let part = ByteRange { start: start.clone(), end };
            let sizes = self.keys(&part).map(|key| self.row(key, now).size() as u64);
            offset_bytes += sizes.sum::<u64>();
            start = part.end.unwrap_or_default();
            Sample { key: start.clone(), offset_bytes }
        });
        samples.collect()
    }

    fn apply(&mut self, key: &Bytes, changes: Vec<Change>) {
        let cells = self.rows.entry(key.clone()).or_default();
        for change in changes {
            match change {
                Change::Put(StoredCell { family, qualifier, timestamp, value }) => {
                    cells.insert((family, qualifier, Reverse(timestamp)), value);
                }
                Change::Accumulate { family, qualifier, timestamp, with, input } => {
                    let position = (family, qualifier, Reverse(timestamp));
                    let value = with.accumulate(cells.get(&position).map(|it| &**it), input);
                    cells.insert(position, value);
                }
                Change::Unite(StoredCell { family, qualifier, timestamp, value }) => {
                    let (position, mut union) =
                        ((family, qualifier, Reverse(timestamp)), Sketch::default());
                    for sketch in cells.get(&position).into_iter().chain([&value]) {
                        union.merge(sketch).expect("A change has a valid sketch.");
                    }
                    cells.insert(position, union.encode());
                }
                Change::DeleteColumn { family, qualifier, time } => cells
                    .retain(|at, _| at.0 != family || at.1 != qualifier || !time.contains(at.2.0)),
                Change::DeleteFamily(family) => cells.retain(|at, _| at.0 != family),
                Change::DeleteRow => cells.clear(),
            }
        }
        if cells.is_empty() {
            self.rows.remove(key);
        }
    }
}
