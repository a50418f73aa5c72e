//! An optimistic transaction: it reads from a snapshot, and collects its writes with the conditions
//! on which they are right.
//!
//! A row that the snapshot does not cover reads as absent, and is noted as missing. The caller then
//! discards the draft, and decides again with a larger snapshot.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::vec::Vec;

use super::rows::{Call, Condition, Key, Row, Select, Span, Value, Write};

/// The revision of a row that the draft itself has written.
pub(super) const PENDING: u64 = u64::MAX;

/// The maximum number of conditions of a commit. The store allows 128 less the size of the parts
/// into which the writes are split, so this leaves room for 112 parts of 16 writes.
const MAX_CONDITIONS: usize = 112;

/// Some rows of the store at one revision.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Snapshot {
    pub revision: u64,
    pub selects: BTreeSet<Select>,
    pub rows: BTreeMap<String, Row>,
}

/// Invariant: a key in `puts` was put after every deletion that covers it.
pub(super) struct Draft<'a> {
    snapshot: &'a Snapshot,
    pub missing: BTreeSet<Select>,
    conditions: BTreeSet<Condition>,
    puts: BTreeMap<String, (Value, Option<u64>)>,
    deletes: BTreeSet<Span>,
}

impl<'a> Draft<'a> {
    pub fn new(snapshot: &'a Snapshot) -> Draft<'a> {
        Draft {
            snapshot,
            missing: BTreeSet::new(),
            conditions: BTreeSet::new(),
            puts: BTreeMap::new(),
            deletes: BTreeSet::new(),
        }
    }

    /// Returns a row. The commit fails if it has changed.
    pub fn get(&mut self, key: Key) -> Option<Row> {
        let text = key.text();
        let revision = self.snapshot.rows.get(&text).map_or(0, |row| row.revision);
        self.conditions.insert(Condition::Revision(text, revision));
        self.peek(Select::all(key.alone())).pop()
    }

    /// Returns rows. The commit fails if one is added or changed, but not if one is deleted.
    pub fn scan(&mut self, select: Select) -> Vec<Row> {
        self.forbid_puts(select.span.clone());
        self.peek(select)
    }

    /// Returns rows in the order of their keys, and adds no condition.
    pub fn peek(&mut self, select: Select) -> Vec<Row> {
        let span = &select.span;
        let first = String::from_utf8_lossy(&span.start).into_owned();
        let mut found = BTreeMap::new();
        if self.snapshot.selects.contains(&select) {
            let stored = self.snapshot.rows.range(first.clone()..);
            for (key, row) in stored.take_while(|(key, _)| span.contains(key)) {
                if !self.deletes.iter().any(|deleted| deleted.contains(key)) {
                    found.insert(key, row.clone());
                }
            }
        } else {
            self.missing.insert(select.clone());
        }
        for (key, (value, _)) in self.puts.range(first..).take_while(|(key, _)| span.contains(key))
        {
            found.insert(key, Row { key: key.clone(), revision: PENDING, value: value.clone() });
        }
        found.into_values().collect()
    }

    /// Makes the commit fail if a row of the span has been written since the snapshot.
    pub fn forbid_puts(&mut self, span: Span) {
        self.conditions.insert(Condition::NoneAfter(span, self.snapshot.revision));
    }

    /// Replaces the conditions on entries by fewer and stricter ones, if there are too many.
    ///
    /// An entry is unchanged if no row of a span around it has been written since the snapshot, and
    /// no entry at all has been deleted. The keys that are most alike share a span.
    pub fn limit_conditions(&mut self) {
        if self.conditions.len() <= MAX_CONDITIONS {
            return;
        }
        let entries = Key::Entry("").tree();
        let mut spans = BTreeSet::new();
        let mut needs_deletion = false;
        for condition in core::mem::take(&mut self.conditions) {
            match condition {
                Condition::Revision(key, revision) if entries.contains(&key) => {
                    needs_deletion |= revision > 0;
                    spans.insert(Span::single(&key));
                }
                Condition::NoneAfter(span, _) if span.start.starts_with(&entries.start) => {
                    spans.insert(span);
                }
                other => _ = self.conditions.insert(other),
            }
        }
        if needs_deletion {
            self.get(Key::Deletion);
        }
        let mut spans = unite(&spans);
        while spans.len() + self.conditions.len() > MAX_CONDITIONS {
            let closest = (1..spans.len()).max_by_key(|at| likeness(&spans[at - 1], &spans[*at]));
            let at = closest.expect("The limit of sessions leaves room for spans.");
            let next = spans.remove(at);
            spans[at - 1].end = next.end;
        }
        for span in spans {
            self.forbid_puts(span);
        }
    }

    pub fn put(&mut self, key: Key, value: Value) {
        self.put_leased(key, value, None);
    }

    pub fn put_leased(&mut self, key: Key, value: Value, lease: Option<u64>) {
        self.puts.insert(key.text(), (value, lease));
    }

    pub fn delete(&mut self, span: Span) {
        self.puts.retain(|key, _| !span.contains(key));
        self.deletes.insert(span);
    }

    /// Forgets all writes.
    pub fn roll_back(&mut self) {
        self.puts.clear();
        self.deletes.clear();
    }

    /// Returns the commit, unless nothing is written. Deletions leave out the keys that are put.
    pub fn finish(self) -> Option<Call> {
        assert!(self.missing.is_empty(), "A commit rests on rows that were read.");
        let mut writes = Vec::new();
        for span in unite(&self.deletes) {
            let mut start = span.start.clone();
            for key in self.puts.keys().filter(|key| span.contains(key)) {
                writes.push(Write::Delete(Span { start, end: key.as_bytes().into() }));
                start = [key.as_bytes(), &[0]].concat();
            }
            writes.push(Write::Delete(Span { start, end: span.end }));
        }
        writes.retain(|write| matches!(write, Write::Delete(span) if span.start < span.end));
        let puts = self.puts.into_iter();
        writes.extend(puts.map(|(key, (value, lease))| Write::Put(key, value, lease)));
        if writes.is_empty() {
            return None;
        }
        Some(Call::Commit(self.conditions.into_iter().collect(), writes))
    }
}

/// Returns spans with the same keys that do not overlap, in order.
fn unite(spans: &BTreeSet<Span>) -> Vec<Span> {
    let mut united: Vec<Span> = Vec::new();
    for span in spans {
        match united.last_mut() {
            Some(last) if span.end <= last.end => {}
            Some(last) if span.start < last.end => last.end.clone_from(&span.end),
            _ => united.push(span.clone()),
        }
    }
    united
}

/// Returns the length of the prefix that all keys between two spans have.
fn likeness(first: &Span, second: &Span) -> usize {
    first.end.iter().zip(&second.start).take_while(|(one, other)| one == other).count()
}
