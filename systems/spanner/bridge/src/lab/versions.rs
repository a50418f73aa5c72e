//! The keys of the model of the map, with all their versions and fences.

use std::collections::BTreeMap;
use std::ops::Bound;

use bytes::Bytes;
use spanner_keys::{Filters, Page, Read, Refusal, Span, Timestamp, Write, marks_replacement};
use spanner_sql::{CATALOG_END, RowFilters, count_chunks};

type Values = Vec<(Timestamp, Option<Bytes>)>;

#[derive(Default)]
pub struct Versions {
    keys: BTreeMap<Bytes, Values>,
    /// In the order of their times.
    fences: Vec<(Span, Timestamp)>,
}

impl Versions {
    /// Returns a page that has passed at most `most` keys, and the span that it has passed.
    pub fn read(&self, read: &Read, at: Timestamp, most: usize) -> (Page, Span) {
        let mut page = Page::default();
        let scan = match read {
            Read::Scan(scan) if scan.limit == 0 => return (page, scan.span.clone()),
            Read::Scan(scan) => scan,
            Read::Get(key) => {
                let value = self.keys.get(key).and_then(|it| value_at(it, at));
                page.rows.extend(value.map(|it| (key.clone(), it)));
                return (page, single(key));
            }
        };
        let mut passes = RowFilters::compile(scan.filter.as_deref().unwrap_or_default());
        let mut passed = scan.span.clone();
        let mut keys = self.keys.range::<Bytes, _>(bounds(&scan.span));
        let mut count = 0;
        while let Some((key, values)) =
            if scan.is_reversed { keys.next_back() } else { keys.next() }
        {
            let value = value_at(values, at).filter(|value| passes(key, value));
            page.rows.extend(value.map(|it| (key.clone(), it)));
            count += 1;
            if count == most || page.rows.len() == scan.limit as usize {
                let mut rest = scan.span.clone();
                if scan.is_reversed {
                    passed.start = key.clone();
                    rest.end = Some(key.clone());
                } else {
                    rest.start = successor(key);
                    passed.end = Some(rest.start.clone());
                }
                page.rest = Some(rest).filter(|it| !is_before(it, it));
                break;
            }
        }
        (page, passed)
    }

    /// Returns whether a row has been [replaced](spanner_keys::View::Lasting) after a time.
    pub fn is_replaced(&self, row: &Bytes, since: Timestamp) -> bool {
        let keys = self.keys.range::<Bytes, _>(row..).take_while(|it| marks_replacement(it.0, row));
        keys.flat_map(|it| it.1).any(|(time, value)| *time > since && value.is_none())
    }

    /// Fails if a span has a fence after `known`, and not after `at`.
    pub fn check_fences(
        &self,
        span: &Span,
        known: Timestamp,
        at: Timestamp,
    ) -> Result<(), Refusal> {
        let mut unknown = self.fences.iter().rev().take_while(|(_, time)| *time > known);
        match unknown.find(|(fence, time)| *time <= at && overlap(fence, span)) {
            Some((_, time)) => Err(Refusal::Fenced(*time)),
            None => Ok(()),
        }
    }

    pub fn commit(&mut self, writes: &[Write], time: Timestamp) -> Result<(), Refusal> {
        for write in writes {
            if let Write::Insert(key, _) = write
                && self.keys.get(key).and_then(|it| value_at(it, time)).is_some()
            {
                return Err(Refusal::Exists(key.clone()));
            }
        }
        for write in writes {
            match write {
                Write::Put(key, value) | Write::Insert(key, value) => {
                    self.keys.entry(key.clone()).or_default().push((time, Some(value.clone())));
                }
                Write::Delete(key) => self.keys.entry(key.clone()).or_default().push((time, None)),
                Write::Clear(span) => {
                    let keys = self.keys.range_mut::<Bytes, _>(bounds(span));
                    keys.for_each(|(_, values)| values.push((time, None)));
                }
                Write::Fence(span) => self.fences.push((span.clone(), time)),
                Write::Packed(_) => unreachable!("The map unpacks it."),
            }
        }
        Ok(())
    }

    /// Counts the keys after the catalog that have a value, less the chunks that rows point to.
    pub fn count_keys(&self) -> usize {
        let mut keys: usize = 0;
        let mut chunks = 0;
        for (key, values) in self.keys.range(Bytes::from_static(CATALOG_END)..) {
            if let Some(value) = value_at(values, Timestamp(u64::MAX)) {
                keys += 1;
                chunks += count_chunks(key, &value);
            }
        }
        keys.wrapping_sub(chunks)
    }
}

/// Returns the keys that a write locks.
pub fn span_of(write: &Write) -> Span {
    match write {
        Write::Put(key, _) | Write::Insert(key, _) | Write::Delete(key) => single(key),
        Write::Clear(span) | Write::Fence(span) => span.clone(),
        Write::Packed(_) => unreachable!("The map unpacks it."),
    }
}

pub fn overlap(one: &Span, other: &Span) -> bool {
    !is_before(one, other) && !is_before(other, one)
}

fn is_before(one: &Span, other: &Span) -> bool {
    one.end.as_ref().is_some_and(|end| *end <= other.start)
}

fn bounds(span: &Span) -> (Bound<&Bytes>, Bound<&Bytes>) {
    (Bound::Included(&span.start), span.end.as_ref().map_or(Bound::Unbounded, Bound::Excluded))
}

fn value_at(values: &Values, at: Timestamp) -> Option<Bytes> {
    values.iter().rfind(|(time, _)| *time <= at)?.1.clone()
}

fn single(key: &Bytes) -> Span {
    Span { start: key.clone(), end: Some(successor(key)) }
}

fn successor(key: &[u8]) -> Bytes {
    [key, &[0]].concat().into()
}
