//! Writes the entries of inverted indexes.
//!
//! A row has an entry for each term of each key. The entry's key is the index's prefix, the place
//! of the key in a byte, the term, and the row's key without its prefix. Its value is the row's
//! key. So two rows never share an entry, and their writers do not conflict.

use bytes::Bytes;
use spanner_keys::Lock;
use spanner_values::{Result, Value, fail};

use super::rows::{Pass, pure};
use super::scan::is_data_error;
use super::{Context, RowChange, SessionState};
use crate::INDEX_PREFIX_BYTES;
use crate::catalog::index_prefix;
use crate::logical::{IndexRule, Rules};
use crate::store::Mode;

/// The most bytes of the keys that a row has in one index. Each repeats the row's key, so they can
/// be a thousand times as large as the row.
const MAX_POSTING_BYTES: usize = 128 << 20;

/// A version of a row with its key, if there is one.
type Version<'a> = Option<(&'a Bytes, &'a [Value])>;

/// Returns the start of the keys of a term.
pub(super) fn term_prefix(table: u32, index: &IndexRule, place: usize, term: &[u8]) -> Vec<u8> {
    let mut key = index_prefix(table, index.number);
    key.push(place as u8);
    key.extend_from_slice(term);
    key
}

impl SessionState {
    /// Returns the keys of a row's entries in their order, or none if the index is not inverted.
    pub(super) fn postings(
        &self,
        rules: &Rules,
        index: &IndexRule,
        row_key: &[u8],
        row: &[Value],
    ) -> Result<Vec<Bytes>> {
        self.postings_of_version(rules, index, (row_key, row), Pass::Additions)
    }

    /// Works like [`Self::postings`] for a version that a pass adds or removes.
    fn postings_of_version(
        &self,
        rules: &Rules,
        index: &IndexRule,
        (row_key, row): (&[u8], &[Value]),
        pass: Pass,
    ) -> Result<Vec<Bytes>> {
        // Earlier releases have stored rows for which an expression fails, without its entries.
        let value_of = |expr| match pure(std::slice::from_ref(expr), row, &self.environment) {
            Err(error) if pass == Pass::Removals && is_data_error(&error) => Ok(Value::Null),
            values => values.map(|mut it| it.remove(0)),
        };
        let mut keys = Vec::new();
        if !index.is_inverted()
            || !index.predicate.as_ref().map_or(Ok(true.into()), value_of)?.is_true()
        {
            return Ok(keys);
        }
        let mut bytes = 0;
        for (place, (expr, class)) in index.keys.iter().zip(&index.classes).enumerate() {
            let Some(class) = class else { continue };
            for term in class.terms(&value_of(expr)?) {
                let mut key = term_prefix(rules.table.oid, index, place, &term);
                key.extend_from_slice(&row_key[INDEX_PREFIX_BYTES..]);
                bytes += key.len();
                if bytes > MAX_POSTING_BYTES {
                    fail!(
                        LIMIT_EXCEEDED,
                        "a row may have at most {MAX_POSTING_BYTES} bytes in index \"{}\"",
                        index.name
                    );
                }
                keys.push(key.into());
            }
        }
        Ok(keys)
    }

    /// Returns the keys that one version of a row has in an index, and another lacks.
    fn own_postings(
        &self,
        rules: &Rules,
        index: &IndexRule,
        (key, row): (&Bytes, &[Value]),
        other: Version,
        pass: Pass,
    ) -> Result<Vec<Bytes>> {
        let Some((_, other)) = other.filter(|(other_key, _)| *other_key == key) else {
            return self.postings_of_version(rules, index, (key, row), pass);
        };
        if index.columns().into_iter().all(|column| row[column].is_identical(&other[column])) {
            return Ok(Vec::new());
        }
        let shared = self.postings_of_version(rules, index, (key, other), Pass::Removals)?;
        let mut own = self.postings_of_version(rules, index, (key, row), pass)?;
        own.retain(|it| shared.binary_search(it).is_err());
        Ok(own)
    }
}

impl Context {
    /// Applies changes to the inverted indexes of their table, given the key of each new row.
    ///
    /// A row can have thousands of entries, so they are written page by page. All removals come
    /// first, since a row may take the key that another gives up.
    pub(super) async fn apply_postings(
        &mut self,
        rules: &Rules,
        (changes, new_keys): (&[RowChange], Vec<&Bytes>),
        pass: Pass,
        may_defer: bool,
    ) -> Result<()> {
        let mut writes = Vec::new();
        for part in [Pass::Removals, Pass::Additions] {
            if pass != part && pass != Pass::Both {
                continue;
            }
            let mut new_keys = new_keys.iter().copied();
            for RowChange { old, new } in changes {
                let old: Version = old.as_ref().map(|(key, row)| (key, &row[..]));
                let new: Version = new.as_ref().and_then(|row| Some((new_keys.next()?, &row[..])));
                let (own, other) = if part == Pass::Removals { (old, new) } else { (new, old) };
                let Some(own) = own else { continue };
                let value = (part == Pass::Additions).then(|| own.0.clone());
                for index in rules.indexes.iter().filter(|it| it.is_inverted()) {
                    let keys = self.own_postings(rules, index, own, other, part)?;
                    writes.extend(keys.into_iter().map(|key| (key, value.clone())));
                }
                if writes.len() >= self.transaction.page_rows() {
                    self.write_postings(std::mem::take(&mut writes), may_defer).await?;
                }
                self.tick(1).await?;
            }
        }
        self.write_postings(writes, may_defer).await
    }

    async fn write_postings(
        &mut self,
        writes: Vec<(Bytes, Option<Bytes>)>,
        may_defer: bool,
    ) -> Result<()> {
        if self.transaction.mode != Mode::Locking && !may_defer {
            // It waits in the statement, as for the entries of other indexes.
            let keys = Vec::from_iter(writes.iter().map(|(key, _)| key.clone()));
            self.transaction.get_all(&keys, Lock::Exclusive).await?;
        }
        for (key, value) in writes {
            self.transaction.buffer.write(key, value, false)?;
            self.relieve_buffer().await?;
            self.tick(1).await?;
        }
        Ok(())
    }
}
