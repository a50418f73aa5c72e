//! Reads a table through an index.

use std::collections::VecDeque;

use bytes::Bytes;
use spanner_keys::Span;
use spanner_syntax::ast::{LockStrength, LockWait};
use spanner_values::stored::{ABSENT, decode_row, encode_key};
use spanner_values::{Comparison, Expr, Result, Row, Value, error, like_prefix};

use super::{Context, Operator};
use crate::catalog::index_prefix;
use crate::plan::{Bound, Scan};
use crate::store::{Access, Cursor, Entry, Mode, PAGE_ROWS, after_prefix, encode_filter, key_lock};

#[derive(Default)]
pub struct ScanState {
    cursors: VecDeque<Cursor>,
    /// The rows read so far. Each page is at least as large, so a long scan needs few calls.
    count: usize,
}

impl Operator {
    pub(super) async fn scan(
        &mut self,
        scan: &Scan,
        context: &mut Context,
        want: usize,
    ) -> Result<()> {
        if !self.has_started {
            self.scan.cursors = context.cursors(scan, &[]).await?.into();
        }
        let (limit, cursors) =
            (want.max(self.scan.count).min(PAGE_ROWS), self.scan.cursors.make_contiguous());
        let count = if scan.path.is_point() { limit } else { 1 }.min(cursors.len());
        for rows in context.read(scan, &mut cursors[..count], limit).await? {
            self.output.extend(rows);
        }
        self.scan.count += limit;
        while self.scan.cursors.pop_front_if(|it| it.is_done()).is_some() {}
        self.is_done = self.scan.cursors.is_empty();
        Ok(())
    }
}

impl Context {
    /// Returns the reads of a scan in its order. Its bounds may depend on a row of other tables.
    pub(super) async fn cursors(&mut self, scan: &Scan, row: &[Value]) -> Result<Vec<Cursor>> {
        let path = &scan.path;
        let mut prefixes =
            vec![index_prefix(scan.table.oid, path.index.as_ref().map_or(0, |it| it.number))];
        for (expr, is_array) in &path.equal {
            let mut values = self.evaluate(std::slice::from_ref(expr), row).await?;
            if *is_array {
                values = values[0].elements().to_vec();
                values.sort();
                values.dedup();
            }
            values.retain(|value| !value.is_null());
            let longer = |prefix: &Vec<u8>| {
                values.iter().map(|value| extended(prefix, value)).collect::<Vec<_>>()
            };
            prefixes = prefixes.iter().flat_map(longer).collect();
        }
        if path.is_reversed {
            prefixes.reverse();
        }
        if path.is_point() {
            return Ok(prefixes.into_iter().map(|key| Cursor::Key(key.into())).collect());
        }
        let mut bounds = Vec::new();
        for (bound, expr) in &path.bounds {
            bounds.push((*bound, self.evaluate(std::slice::from_ref(expr), row).await?.remove(0)));
        }
        let value_of =
            |it: &Expr| it.columns().is_empty().then(|| self.attempt(it, &[], &[]).ok()).flatten();
        let filter = if path.is_secondary() {
            None
        } else {
            encode_filter(&scan.terms, scan.columns.start, &value_of)
        };
        Ok(prefixes
            .iter()
            .map(|it| Cursor::scan(span(it, &bounds), path.is_reversed, filter.clone()))
            .collect())
    }

    /// Advances each cursor by a page, and returns its wide rows that pass the scan's terms.
    pub(super) async fn read(
        &mut self,
        scan: &Scan,
        cursors: &mut [Cursor],
        limit: usize,
    ) -> Result<Vec<Vec<Row>>> {
        let access = self.scan_access(scan);
        let locks_keys = scan
            .lock
            .is_some_and(|it| it.strength == LockStrength::Update && self.locks_in_scan(it));
        let mut pages = if locks_keys && scan.path.is_point() && !scan.path.is_secondary() {
            self.fetch_with_key_locks(cursors, access).await?
        } else {
            self.transaction.fetch(cursors, limit, access).await?
        };
        if scan.path.is_secondary() {
            self.follow(&mut pages, access, locks_keys).await?;
        }
        let (last, mut results) = (scan.columns.end - 1, Vec::with_capacity(pages.len()));
        for page in pages {
            let mut rows = Vec::with_capacity(page.len());
            for (key, value) in page {
                let mut row = vec![Value::Null; scan.used.len()];
                decode_row(
                    &value,
                    |it| scan.used[scan.columns.start + it],
                    &mut row[scan.columns.start..last],
                )?;
                if self.passes(&scan.terms, &row).await? {
                    row[last] = scan.used[last].then(|| Value::Bytes(key[..].into())).into();
                    rows.push(row);
                }
            }
            results.push(rows);
        }
        Ok(results)
    }

    fn scan_access(&self, scan: &Scan) -> Access {
        let Some(lock) = scan.lock else { return Access::Query };
        match self.locks_in_scan(lock) {
            true if lock.wait == LockWait::NoWait => Access::Tried(lock.mode()),
            true => Access::Locked(lock.mode()),
            false if lock.is_current || self.transaction.mode == Mode::Locking => Access::Statement,
            false => Access::Query,
        }
    }

    /// Reads single rows, and takes their key locks in the same call.
    async fn fetch_with_key_locks(
        &mut self,
        cursors: &mut [Cursor],
        access: Access,
    ) -> Result<Vec<Vec<Entry>>> {
        let mut all = cursors.to_vec();
        for cursor in &*cursors {
            if let Cursor::Key(key) = cursor {
                all.push(Cursor::Key(key_lock(key)));
            }
        }
        let mut pages = self.transaction.fetch(&mut all, 1, access).await?;
        pages.truncate(cursors.len());
        cursors.swap_with_slice(&mut all[..pages.len()]);
        Ok(pages)
    }

    /// Replaces the entries of a secondary index by their rows.
    pub(super) async fn follow(
        &mut self,
        pages: &mut [Vec<Entry>],
        access: Access,
        locks_keys: bool,
    ) -> Result<()> {
        let mut keys: Vec<Bytes> = pages.iter().flatten().map(|entry| entry.1.clone()).collect();
        if locks_keys {
            keys.extend(Vec::from_iter(keys.iter().map(|key| key_lock(key))));
        }
        let values = self.transaction.get_all(&keys, access).await?;
        for (entry, (key, value)) in pages.iter_mut().flatten().zip(keys.into_iter().zip(values)) {
            *entry =
                (key, value.ok_or_else(|| error!(DATA_CORRUPTED, "an index entry has no row"))?);
        }
        Ok(())
    }
}

fn extended(prefix: &[u8], value: &Value) -> Vec<u8> {
    let mut key = Vec::with_capacity(prefix.len() + 16);
    key.extend_from_slice(prefix);
    encode_key(value, &mut key);
    key
}

fn span(prefix: &[u8], bounds: &[(Bound, Value)]) -> Span {
    let after = |key: &[u8]| after_prefix(key).unwrap_or_default();
    let mut start = Bytes::copy_from_slice(prefix);
    let mut end =
        if bounds.is_empty() { after(prefix) } else { [prefix, &[ABSENT]].concat().into() };
    for (bound, value) in bounds {
        let key = Bytes::from(extended(prefix, value));
        match bound {
            _ if value.is_null() => end = Bytes::new(),
            Bound::Compare(Comparison::Greater) => start = start.max(after(&key)),
            Bound::Compare(Comparison::GreaterOrEqual) => start = start.max(key),
            Bound::Compare(Comparison::Less) => end = end.min(key),
            Bound::Compare(_) => end = end.min(after(&key)),
            Bound::Pattern => {
                let key = key.slice(..prefix.len() + 1 + like_prefix(value.text()).len());
                (end, start) = (end.min(after(&key)), start.max(key));
            }
        }
    }
    Span { start, end: Some(end) }
}
