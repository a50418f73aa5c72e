//! Stores changed rows of one table with their index entries, and checks their constraints.
//!
//! Uniqueness is checked for a batch of changes as a whole, as the SQL standard has it.

use std::collections::HashSet;
use std::sync::Arc;

use bytes::Bytes;
use spanner_keys::Lock;
use spanner_values::stored::{encode_key, encode_row, has_pointers};
use spanner_values::{
    Deparser, Environment, Error, Evaluator, Expr, Result, Row, Stop, Styles, Type, Value, error,
    fail,
};

use super::index_build::Blocks;
use super::large_values::{Replaced, encode_loaded, is_stand_in};
use super::{Context, SessionState};
use crate::catalog::index_prefix;
use crate::logical::{IndexRule, RowCheck, Rules};
use crate::store::{Access, Cursor, Found, Mode, key_lock, prefix_span, removal_lock};

/// PostgreSQL's limit on an index entry.
const MAX_KEY_BYTES: usize = 2704;

/// The bytes that an error shows of each value of a failing row, as in PostgreSQL.
const SHOWN_BYTES: usize = 64;

/// The change of one row. An old row comes with its key.
pub struct RowChange {
    pub old: Option<(Bytes, Row)>,
    pub new: Option<Row>,
}

/// The part of some changes that is applied.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Pass {
    Both,
    /// It also checks the new rows, and takes the locks of the keys that need not be new.
    Removals,
    Additions,
}

/// A key, its value, and if it must be new, the position of its index and its row.
type Addition<'a> = (Bytes, Bytes, Option<(usize, &'a Row)>);

impl RowChange {
    /// Returns the values of some columns in the new row, unless the old row has had them.
    pub(super) fn new_values(&self, columns: &[usize]) -> Option<Row> {
        let new = self.new.as_ref()?;
        let keeps = |(_, old): &(Bytes, Row)| columns.iter().all(|it| old[*it] == new[*it]);
        if self.old.as_ref().is_some_and(keeps) {
            return None;
        }
        Some(columns.iter().map(|column| new[*column].clone()).collect())
    }
}

impl Context {
    /// Makes rows of a table from the values of some columns.
    pub async fn complete_rows(
        &mut self,
        rules: &Rules,
        exprs: &[Expr],
        mut rows: Vec<Row>,
    ) -> Result<Vec<Row>> {
        let count = rows.len();
        for (index, row) in rows.iter_mut().enumerate() {
            self.sequences.expected = count - index;
            *row = self.evaluate(exprs, row).await?;
            generate(rules, row, &self.environment)?;
            self.tick(1).await?;
        }
        self.sequences.expected = 1;
        Ok(rows)
    }

    /// Checks and buffers changes. Foreign keys are checked afterwards.
    pub async fn apply(
        &mut self,
        rules: &Rules,
        changes: &[RowChange],
        may_defer: bool,
    ) -> Result<()> {
        self.apply_pass(rules, changes, Pass::Both, may_defer).await
    }

    pub(super) async fn apply_pass(
        &mut self,
        rules: &Rules,
        changes: &[RowChange],
        pass: Pass,
        may_defer: bool,
    ) -> Result<()> {
        assert!(self.is_single || !may_defer, "No later statement sees an unchecked key.");
        let mut additions = Vec::new();
        let mut removals = Vec::new();
        let mut locks = Vec::new();
        let stored = self.rows_with_pointers(changes).await?;
        for (place, change @ RowChange { old, new }) in changes.iter().enumerate() {
            let before = old
                .as_ref()
                .map(|(key, row)| self.entries(rules, row, Some(key)))
                .transpose()?
                .unwrap_or_default();
            let mut after = Vec::new();
            if let Some(row) = new {
                if pass != Pass::Additions {
                    self.check(rules, row).await?;
                }
                after = self.entries(rules, row, old.as_ref().map(|it| &it.0))?;
            }
            let stored = stored.get(place).and_then(Option::as_deref);
            let encoded = self.store_row(rules, change, (stored, after.first()), pass).await?;
            if let Some(row) = new {
                add_entries((row, encoded), &before, &after, &mut additions);
            }
            for entry in before.into_iter().filter(|old| !after.iter().any(|it| it.key == old.key))
            {
                // A deletion has its key lock from its scan.
                if entry.unique.is_some() && new.is_some() {
                    locks.push(key_lock(&entry.row_key));
                }
                // No client can know that a single statement has got this far.
                if entry.unique.is_some() && !self.is_single {
                    locks.push(removal_lock(&entry.key));
                }
                if entry.key == entry.row_key && new.is_some() {
                    // This tells a statement that waits for the row that it has another key now.
                    removals.push(key_lock(&entry.row_key));
                }
                removals.push(entry.key);
            }
            self.tick(1).await?;
        }
        if rules.indexes.iter().any(IndexRule::is_inverted) {
            let keys = additions.iter().map(|it| &it.0).filter(|key| is_row_key(key)).collect();
            Box::pin(self.apply_postings(rules, (changes, keys), pass, may_defer)).await?;
        }
        if pass == Pass::Additions {
            return self.add_keys(rules, &additions, may_defer).await;
        } else if self.transaction.mode != Mode::Locking && !may_defer {
            // It waits in the statement, as in PostgreSQL, and not in its commit.
            let old_keys: HashSet<_> =
                changes.iter().flat_map(|it| &it.old).map(|it| &it.0).collect();
            let added = additions.iter().filter(|it| it.2.is_none()).map(|it| &it.0);
            locks.extend(removals.iter().chain(added).filter(|it| !old_keys.contains(it)).cloned());
        }
        self.transaction.get_all(&locks, Lock::Exclusive).await?;
        for key in removals {
            self.transaction.has_removed_rows |= is_row_key(&key);
            self.transaction.buffer.write(key, None, false)?;
            self.relieve_buffer().await?;
        }
        if pass == Pass::Both { self.add_keys(rules, &additions, may_defer).await } else { Ok(()) }
    }

    /// Returns the stored form of each old row that has pointers, or nothing if none can have any.
    #[inline]
    async fn rows_with_pointers(&mut self, changes: &[RowChange]) -> Result<Vec<Option<Bytes>>> {
        if !self.transaction.has_met_pointers {
            return Ok(Vec::new());
        }
        let keys = Vec::from_iter(changes.iter().flat_map(|it| &it.old).map(|it| it.0.clone()));
        let read = Box::pin(self.transaction.get_all(&keys, Lock::Exclusive));
        let mut values = read.await?.into_iter().map(|it| it.filter(|row| has_pointers(row)));
        let of_change = |change: &RowChange| match change.old {
            Some(_) => values.next().flatten(),
            None => None,
        };
        Ok(changes.iter().map(of_change).collect())
    }

    /// Returns the stored form of the new row if the pass adds that, and frees the large values of
    /// the old one. `stored` is what the old key has now, if that has pointers.
    #[inline]
    async fn store_row(
        &mut self,
        rules: &Rules,
        RowChange { old, new }: &RowChange,
        (stored, entry): (Option<&[u8]>, Option<&IndexEntry>),
        pass: Pass,
    ) -> Result<Bytes> {
        let mut replaced = None;
        if let Some((stored, (key, values))) = stored.zip(old.as_ref()) {
            // The removals leave only the rows that keep their keys to the additions.
            let keeps_key = entry.is_some_and(|it| it.key == key);
            if pass == Pass::Both || keeps_key == (pass == Pass::Additions) {
                replaced = Some(Replaced { stored, values });
            }
        }
        let (Some(row), Pass::Both | Pass::Additions) = (new, pass) else {
            replaced.map(|it| self.remove_values(rules.table.oid, it.stored)).transpose()?;
            return Ok(Bytes::new());
        };
        let is_plain = replaced.is_none() && !row.iter().any(is_stand_in);
        let whole = if is_plain { encode_row(row) } else { encode_loaded(row) };
        if is_plain && whole.len() <= self.transaction.database.sizes.row_bytes {
            return Ok(whole.into());
        }
        Box::pin(self.store_large_row(&rules.table, (row, whole), replaced)).await
    }

    async fn add_keys(
        &mut self,
        rules: &Rules,
        additions: &[Addition<'_>],
        may_defer: bool,
    ) -> Result<()> {
        for additions in additions.chunks(self.transaction.page_rows()) {
            let unknown: Vec<_> = additions
                .iter()
                .filter(|it| it.2.is_some() && !may_defer)
                .map(|it| it.0.clone())
                .collect();
            let stored = self.lock_new_keys(&unknown).await?;
            if stored.iter().all(Option::is_none) && self.pack_rows(rules, additions, may_defer)? {
                self.tick(additions.len()).await?;
                continue;
            }
            let mut stored = stored.into_iter();
            // A key that is not deferred was read just now, also from the runs. That has not told
            // whether the transaction has removed it.
            let mut found = Found::default();
            let needs_runs = may_defer || self.transaction.has_removed_rows;
            if needs_runs && self.transaction.buffer.has_runs() {
                let keys =
                    Vec::from_iter(additions.iter().filter(|it| it.2.is_some()).map(|it| &it.0));
                found = self.transaction.find_spilled(keys).await?;
            }
            for (key, value, unique) in additions {
                let buffer = &mut self.transaction.buffer;
                if let Some((index, row)) = unique {
                    let own_write = buffer.get(key, &found).map(|it| it.value.is_some());
                    if stored.next().flatten().is_some() || own_write == Some(true) {
                        let index = &rules.indexes[*index];
                        return Err(duplicate_error(rules, index, row, &self.environment));
                    } else if own_write.is_some() && is_row_key(key) {
                        // This tells a statement that waits for the removed row that it is gone.
                        buffer.write(removal_lock(key), None, false)?;
                    }
                }
                buffer.write(key.clone(), Some(value.clone()), may_defer && unique.is_some())?;
            }
            self.relieve_buffer().await?;
            self.tick(additions.len()).await?;
        }
        Ok(())
    }

    /// Buffers a whole page of ascending rows as blocks, if it may. Returns whether it has.
    fn pack_rows(&mut self, rules: &Rules, rows: &[Addition<'_>], may_defer: bool) -> Result<bool> {
        if rows.len() < self.transaction.page_rows()
            || self.transaction.buffer.has_runs()
            || !rows.iter().all(|it| is_row_key(&it.0))
            || !rows.is_sorted_by(|one, next| one.0 < next.0)
        {
            return Ok(false);
        }
        let must_be_new = may_defer && !self.transaction.buffer.is_cleared(&rows[0].0);
        let mut blocks = Blocks::default();
        for (key, value, unique) in rows {
            blocks.push(key, value, must_be_new && unique.is_some());
        }
        let blocks = blocks.finish();
        if !self.may_pack(rules, &blocks) {
            return Ok(false);
        }
        self.transaction.buffer.write_packed(blocks).map(|()| true)
    }

    /// Locks keys that must be new, and returns their values. A snapshot must lack them too.
    async fn lock_new_keys(&mut self, keys: &[Bytes]) -> Result<Vec<Option<Bytes>>> {
        let stored = self.transaction.get_all(keys, Lock::Exclusive).await?;
        if stored.iter().all(Option::is_none) {
            self.transaction.check_unchanged(keys).await?;
        }
        Ok(stored)
    }

    /// Adds an existing row to an index that this transaction is building.
    pub async fn index_row(
        &mut self,
        rules: &Rules,
        position: usize,
        row_key: Bytes,
        row: &[Value],
    ) -> Result<()> {
        let index = &rules.indexes[position];
        let Some((mut key, is_unique)) = self.index_key(rules, index, row)? else { return Ok(()) };
        let mut is_taken = false;
        if index.is_deferrable && index.counts(&pure(&index.keys, row, &self.environment)?) {
            // The index is cleared, so this reads only the transaction's own writes.
            let mut cursor = [Cursor::scan(prefix_span(&key), false, None)];
            while !is_taken && !cursor[0].is_done() {
                is_taken =
                    !self.transaction.fetch(&mut cursor, 1, Access::Latest).await?[0].is_empty();
            }
        } else if is_unique {
            is_taken = self.transaction.written(&key.clone().into()).await?.is_some();
        }
        if is_taken {
            return Err(duplicate_error(rules, index, row, &self.environment));
        }
        key.extend_from_slice(if is_unique { &[] } else { &row_key[5..] });
        self.transaction.buffer.write(key.into(), Some(row_key), false)?;
        self.relieve_buffer().await
    }

    /// Returns whether a row belongs to its table, as any does unless that is a partition.
    pub fn is_within_bounds(&self, rules: &Rules, row: &[Value]) -> Result<bool> {
        for bound in &rules.bounds {
            if !bound.allows(&pure(&bound.keys, row, &self.environment)?) {
                return Ok(false);
            }
        }
        Ok(true)
    }

    pub(super) async fn check(&mut self, rules: &Rules, row: &Row) -> Result<()> {
        self.check_conditions(&rules.domain_checks, row).await?;
        for (column, checks) in &rules.element_checks {
            for element in row[*column].elements() {
                self.check_conditions(checks, std::slice::from_ref(element)).await?;
            }
        }
        let table = &rules.table;
        let missing =
            table.live_columns().find(|(index, it)| it.is_not_null && row[*index].is_null());
        let mut error = if let Some((_, column)) = missing {
            let mut error = error!(
                NOT_NULL,
                "null value in column \"{}\" of relation \"{}\" violates not-null constraint",
                column.name,
                table.name
            );
            error.column = Some(column.name.clone());
            error
        } else if let Some(index) =
            self.evaluate(&rules.checks, row).await?.iter().position(|it| *it == Value::Bool(false))
        {
            let name = &table.checks[index].name;
            error!(
                CHECK,
                "new row for relation \"{}\" violates check constraint \"{name}\"", table.name
            )
            .with_constraint(&table.name, name)
        } else if !self.is_within_bounds(rules, row)? {
            error!(CHECK, "new row for relation \"{}\" violates partition constraint", table.name)
        } else {
            return Ok(());
        };
        error.table = Some(table.name.clone());
        error.schema_oid = Some(table.properties.schema);
        let values: Vec<_> = table
            .live_columns()
            .map(|(index, it)| abbreviated(&row[index], it.ty(), &self.environment))
            .collect();
        Err(error.with_detail(format!("Failing row contains ({}).", values.join(", "))))
    }

    /// Fails unless a row passes the conditions of policies or views.
    pub(super) async fn check_row(&mut self, checks: &[RowCheck], row: &[Value]) -> Result<()> {
        for check in checks {
            if !Box::pin(self.passes(&check.predicates, row)).await? {
                return Err(check.error.clone());
            }
        }
        Ok(())
    }

    async fn check_conditions(&mut self, checks: &[(Expr, Error)], row: &[Value]) -> Result<()> {
        for (condition, error) in checks {
            if self.evaluate(std::slice::from_ref(condition), row).await? == [Value::Bool(false)] {
                return Err(error.clone());
            }
        }
        Ok(())
    }

    /// Returns the key of a row, and then its entries in the secondary indexes.
    fn entries(
        &self,
        rules: &Rules,
        row: &[Value],
        old_key: Option<&Bytes>,
    ) -> Result<Vec<IndexEntry>> {
        let primary = rules.indexes.iter().position(|it| it.number == 0);
        let row_key: Bytes = match (primary, old_key) {
            (Some(index), _) => {
                self.index_key(rules, &rules.indexes[index], row)?.unwrap_or_default().0.into()
            }
            (None, Some(key)) => key.clone(),
            (None, None) => {
                let mut key = index_prefix(rules.table.oid, 0);
                self.transaction.database.append_row_identifier(&mut key);
                key.into()
            }
        };
        let mut entries =
            vec![IndexEntry { key: row_key.clone(), row_key: row_key.clone(), unique: primary }];
        for (position, index) in rules.indexes.iter().enumerate().filter(|it| it.1.number != 0) {
            if let Some((mut key, is_unique)) = self.index_key(rules, index, row)? {
                key.extend_from_slice(if is_unique { &[] } else { &row_key[5..] });
                entries.push(IndexEntry {
                    key: key.into(),
                    row_key: row_key.clone(),
                    unique: is_unique.then_some(position),
                });
            }
        }
        Ok(entries)
    }
}

impl SessionState {
    /// Returns the indexed values of a row as a key, and whether no other row may have them.
    pub(super) fn index_key(
        &self,
        rules: &Rules,
        index: &IndexRule,
        row: &[Value],
    ) -> Result<Option<(Vec<u8>, bool)>> {
        if !index.has_entries
            || !pure(index.predicate.as_slice(), row, &self.environment)?.iter().all(Value::is_true)
        {
            return Ok(None);
        }
        let (mut key, values) = (
            index_prefix(rules.table.oid, index.number),
            pure(&index.keys, row, &self.environment)?,
        );
        values.iter().for_each(|value| encode_key(value, &mut key));
        if key.len() > MAX_KEY_BYTES {
            fail!(
                LIMIT_EXCEEDED,
                "an entry of index \"{}\" may have at most {} bytes",
                index.name,
                MAX_KEY_BYTES
            );
        }
        Ok(Some((key, index.is_unique && index.counts(&values))))
    }

    /// Makes the rules of a table that a statement reaches through a foreign key or a definition.
    pub fn rules(&mut self, table: &Arc<crate::catalog::Table>) -> Result<Rules> {
        self.transaction.check_listed(table.oid)?;
        self.transaction.note_use(&crate::catalog::Relation::Table(table.clone()));
        crate::bind::Binder::new(&self.namespace(), &self.environment).rules(table)
    }
}

#[derive(PartialEq)]
struct IndexEntry {
    key: Bytes,
    row_key: Bytes,
    /// The position of its index in the rules, if the key must be unique.
    unique: Option<usize>,
}

/// Adds a stored row, and those of its index entries that its old version lacks.
fn add_entries<'a>(
    (row, mut stored): (&'a Row, Bytes),
    before: &[IndexEntry],
    after: &[IndexEntry],
    additions: &mut Vec<Addition<'a>>,
) {
    let changed = after.iter().enumerate().filter(|(at, it)| *at == 0 || !before.contains(it));
    for (position, entry) in changed {
        let is_new = entry.unique.is_some() && !before.iter().any(|it| it.key == entry.key);
        let value = if position == 0 { std::mem::take(&mut stored) } else { entry.row_key.clone() };
        let unique = if is_new { entry.unique } else { None };
        additions.push((entry.key.clone(), value, unique.map(|it| (it, row))));
    }
}

/// Returns the start of the text of a value.
fn abbreviated(value: &Value, ty: Type, environment: &Environment) -> String {
    if is_stand_in(value) {
        return "...".into();
    }
    let text = ty.output(value, environment);
    if text.len() <= SHOWN_BYTES {
        return text;
    }
    format!("{}...", &text[..text.floor_char_boundary(SHOWN_BYTES)])
}

pub(super) fn is_row_key(key: &[u8]) -> bool {
    key[size_of::<u32>()] == 0
}

/// Computes the generated columns of a row.
pub(super) fn generate(rules: &Rules, row: &mut Row, environment: &Environment) -> Result<()> {
    for (column, expr) in &rules.generated {
        row[*column] = pure(std::slice::from_ref(expr), row, environment)?.remove(0);
    }
    Ok(())
}

/// Evaluates expressions that have no effects, and whose results must be alike in all sessions.
pub(super) fn pure(exprs: &[Expr], row: &[Value], environment: &Environment) -> Result<Row> {
    if environment.styles != Styles::default() {
        return pure(exprs, row, &environment.with_default_styles());
    }
    Evaluator::new(environment, row).all(exprs).map_err(|stop| match stop {
        Stop::Failed(error) => error,
        Stop::Needs(_) => error!(INTERNAL, "a stored expression is not immutable"),
    })
}

pub fn duplicate_error(
    rules: &Rules,
    index: &IndexRule,
    row: &[Value],
    environment: &Environment,
) -> Error {
    let values = pure(&index.keys, row, environment).unwrap_or_default();
    duplicate_key_error(rules, index, &values, environment)
}

/// Works like [`duplicate_error`], given the values of the index's keys.
pub(super) fn duplicate_key_error(
    rules: &Rules,
    index: &IndexRule,
    values: &[Value],
    environment: &Environment,
) -> Error {
    let deparser = Deparser { environment, columns: &rules.table.quoted_columns() };
    let names: Vec<_> = index.keys.iter().map(|key| deparser.text(key)).collect();
    let values: Vec<_> =
        values.iter().zip(&index.types).map(|(value, ty)| ty.output(value, environment)).collect();
    let key = format!("({})=({})", names.join(", "), values.join(", "));
    let error = if index.is_exclusion {
        error!(EXCLUSION, "conflicting key value violates exclusion constraint \"{}\"", index.name)
            .with_detail(format!("Key {key} conflicts with existing key {key}."))
    } else {
        error!(UNIQUE, "duplicate key value violates unique constraint \"{}\"", index.name)
            .with_detail(format!("Key {key} already exists."))
    };
    error.with_constraint(&rules.table.name, &index.name).in_schema(rules.table.properties.schema)
}
