//! Foreign keys, which are checked after a statement's writes.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use spanner_keys::Lock;
use spanner_syntax::ast::LockStrength;
use spanner_values::stored::encode_key;
use spanner_values::{Comparison, Error, Expr, Result, Row, Type, Value, error};

use super::actions::{Link, Parents};
use super::deferred::Side;
use super::rows::is_row_key;
use super::spill::Stream;
use super::writer::{Batch, Rows, Writer};
use super::{Context, Operator, RowChange, Spool};
use crate::bind::Binder;
use crate::catalog::{ForeignKey, Relation, Table, index_prefix};
use crate::logical::{Family, FromClause, FromItem, RowLock};
use crate::plan::{Plan, plan_rows};
use crate::store::{Access, Found, Mode, Transaction, concurrent_update, key_lock};

/// The step of a foreign key after a change of its parent.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Phase {
    /// It runs its action, or obeys RESTRICT.
    Action,
    /// It checks that no orphan is left.
    Check,
}

/// The old values of a parent's key that are gone, each with the values that replace it.
pub(super) type Departures = BTreeMap<Row, Option<Row>>;

/// A foreign key whose parent has lost some values.
pub(super) struct Reference {
    pub child: Arc<Table>,
    pub key: ForeignKey,
    pub departures: Departures,
}

impl Context {
    /// Checks the foreign keys of changed rows, or notes that for later.
    pub(super) async fn check_references(
        &mut self,
        table: &Arc<Table>,
        changes: &[RowChange],
    ) -> Result<()> {
        if self.settings.is_replica() {
            return Ok(());
        }
        for key in table.foreign_keys.iter().filter(|it| !it.is_disabled) {
            if self.deferred.defers(key.oid, key.timing) {
                self.deferred.add(key, Side::Child, new_references(key, changes));
            } else {
                self.check_parents(table, key, changes).await?;
            }
        }
        Ok(())
    }

    /// Checks that the rows which new rows refer to exist, and locks them.
    pub async fn check_parents(
        &mut self,
        table: &Arc<Table>,
        key: &ForeignKey,
        changes: &[RowChange],
    ) -> Result<()> {
        self.check_values(table, key, Side::Child, new_references(key, changes)).await
    }

    /// Checks rows against a key that all writers obey. They leave no orphan, so a parent that a
    /// snapshot shows needs no lock. The others are checked as those of new rows are.
    pub async fn check_parents_in_snapshot(
        &mut self,
        table: &Arc<Table>,
        key: &ForeignKey,
        rows: &[RowChange],
    ) -> Result<()> {
        let parents = self.transaction.snapshot.catalog.family(key.parent);
        let readers: Option<Vec<_>> =
            parents.iter().map(|it| self.snapshot_reader(it.oid)).collect();
        let mut values = new_references(key, rows);
        if let Some(mut reader) = readers.and_then(|mut all| all.pop()).map(Box::new) {
            let sought = values.iter().map(|it| self.parent_values(key, it.clone()));
            let sought: Vec<Row> = sought.collect::<Result<_>>()?;
            let all = sought.iter().cloned().collect();
            let missing = self.missing(key, all, Some(&mut *reader)).await?;
            let pairs = values.into_iter().zip(sought);
            values = pairs.filter(|(_, parent)| missing.contains(parent)).map(|it| it.0).collect();
        }
        self.check_values(table, key, Side::Child, values).await
    }

    /// Fails if a row has one of these values in a foreign key, and no parent.
    pub(super) async fn check_values(
        &mut self,
        table: &Arc<Table>,
        key: &ForeignKey,
        side: Side,
        mut values: BTreeSet<Row>,
    ) -> Result<()> {
        if values.is_empty() {
            return Ok(());
        } else if key.mixes_padding {
            let converted = values.into_iter().map(|it| self.parent_values(key, it));
            values = converted.collect::<Result<_>>()?;
        }
        let missing = self.missing(key, values, None).await?;
        // A cascade within the table may have changed the row again.
        let Some(row) = self.first_child(table, key, &missing).await? else { return Ok(()) };
        let parent = self.transaction.snapshot.catalog.table(key.parent)?;
        if side == Side::Parent {
            return Err(self.orphan_error(parent, table, key, &pick(&row, &key.columns)));
        }
        let parent = &parent.name;
        let detail = format!(
            "{} is not present in table \"{parent}\".",
            self.describe(table, &key.columns, &pick(&row, &key.columns))
        );
        let error = error!(
            FOREIGN_KEY,
            "insert or update on table \"{}\" violates foreign key constraint \"{}\"",
            table.name,
            key.name
        );
        Err(error
            .with_detail(detail)
            .with_constraint(&table.name, &key.name)
            .in_schema(table.properties.schema))
    }

    /// Takes one step for each key that refers to changed rows. Returns the changes of the actions.
    pub(super) async fn act(
        &mut self,
        writer: &Writer,
        rows: Rows,
        phase: Phase,
    ) -> Result<Vec<Writer>> {
        let mut references = self.departures(writer, rows, phase)?;
        if rows != Rows::All {
            // The names of PostgreSQL's triggers for the keys end with their OIDs.
            references.sort_by_key(|it| it.key.oid);
        }
        self.act_on(references, phase).await
    }

    /// Runs the actions for some rows as one step of each key.
    pub(super) async fn act_together(
        &mut self,
        writer: &Writer,
        rows: &[Rows],
    ) -> Result<Vec<Writer>> {
        let mut by_key = BTreeMap::<u32, Reference>::new();
        for row in rows {
            for reference in self.departures(writer, *row, Phase::Action)? {
                match by_key.get_mut(&reference.key.oid) {
                    Some(known) => known.departures.extend(reference.departures),
                    None => _ = by_key.insert(reference.key.oid, reference),
                }
            }
        }
        self.act_on(by_key.into_values().collect(), Phase::Action).await
    }

    async fn act_on(&mut self, references: Vec<Reference>, phase: Phase) -> Result<Vec<Writer>> {
        let catalog = self.transaction.snapshot.catalog.clone();
        // A read can move the transaction to a newer catalog, which must have the same children.
        for Reference { child, .. } in &references {
            self.transaction.note_use(&Relation::Table(child.clone()));
        }
        let mut caused = Vec::new();
        for Reference { child, key, departures } in references {
            if phase == Phase::Check {
                self.check_departures(&child, &key, departures.into_keys().collect()).await?;
            } else if !departures.is_empty() {
                let link = Link { parent: catalog.table(key.parent)?, child: &child, key: &key };
                caused.push(self.run_action(link, Parents::Memory(&departures)).await?);
            }
        }
        Ok(caused)
    }

    /// Returns each key that refers to changed rows, with the departures of a phase.
    pub(super) fn departures(
        &self,
        writer: &Writer,
        rows: Rows,
        phase: Phase,
    ) -> Result<Vec<Reference>> {
        let batches = writer.departing_batches(rows);
        let mut references = Vec::new();
        if batches.is_empty() || self.settings.is_replica() {
            return Ok(references);
        }
        let catalog = &self.transaction.snapshot.catalog;
        // The key of a partitioned table stands for its copies in the partitions.
        for (child, key) in catalog.foreign_keys().filter(|it| it.1.inherited_from.is_none()) {
            if batches.iter().any(|it| it.0.is_part_of(key.parent)) {
                let departures =
                    writer.departures(rows, (catalog.table(key.parent)?, key), phase)?;
                references.push(Reference { child: child.clone(), key: key.clone(), departures });
            }
        }
        Ok(references)
    }

    pub(super) fn has_actions(&self, writer: &Writer, rows: Rows) -> Result<bool> {
        if let Some(spilled) = &writer.spilled {
            return Ok(!spilled.acting_keys.is_empty());
        }
        Ok(self.departures(writer, rows, Phase::Action)?.iter().any(|it| !it.departures.is_empty()))
    }

    async fn check_departures(
        &mut self,
        child: &Arc<Table>,
        key: &ForeignKey,
        gone: BTreeSet<Row>,
    ) -> Result<()> {
        if self.deferred.defers(key.oid, key.timing) {
            self.deferred.add(key, Side::Parent, gone);
            return Ok(());
        }
        self.check_values(child, key, Side::Parent, gone).await
    }

    pub fn family(&self, table: &Table) -> Result<Option<Arc<Family>>> {
        if !table.is_partitioned() {
            return Ok(None);
        }
        Binder::new(&self.namespace(), &self.environment).family(table)
    }

    /// Returns those values of a foreign key that no row of its parent has.
    /// With a `reader`, it looks them up in the snapshot of that, and locks none.
    async fn missing(
        &mut self,
        key: &ForeignKey,
        values: BTreeSet<Row>,
        mut reader: Option<&mut Transaction>,
    ) -> Result<BTreeSet<Row>> {
        let parent = self.transaction.snapshot.catalog.table(key.parent)?.clone();
        self.transaction.note_use(&Relation::Table(parent.clone()));
        let family = self.family(&parent)?;
        if family.is_some() {
            self.meet_fence(&parent, true).await?;
        }
        let mut missing = BTreeSet::new();
        // These are the sought values and their keys, by whether those are the keys of rows.
        let mut sought = BTreeMap::<bool, (Vec<Row>, Vec<Bytes>)>::new();
        for values in values {
            match self.parent_entry(&parent, family.as_deref(), key, &values)? {
                Some(entry) => {
                    let (all, keys) = sought.entry(is_row_key(&entry)).or_default();
                    all.push(values);
                    keys.push(entry);
                }
                None => _ = missing.insert(values),
            }
        }
        for (is_primary, (values, keys)) in sought {
            let found = match &mut reader {
                Some(reader) => Box::pin(reader.get_all(&keys, Access::Query)).await?,
                None => self.lock_parents(&keys, is_primary).await?,
            };
            missing
                .extend(values.into_iter().zip(found).filter(|it| it.1.is_none()).map(|it| it.0));
        }
        Ok(missing)
    }

    /// Returns the key of the entry that a parent with these values has, if one could exist.
    fn parent_entry(
        &mut self,
        parent: &Table,
        family: Option<&Family>,
        key: &ForeignKey,
        values: &[Value],
    ) -> Result<Option<Bytes>> {
        let corrupt = || error!(DATA_CORRUPTED, "the index of \"{}\" is missing", key.name);
        let index =
            parent.indexes.iter().find(|it| it.oid == key.parent_index).ok_or_else(corrupt)?;
        let mut row = vec![Value::Null; parent.columns.len()];
        for (column, value) in key.parent_columns.iter().zip(values) {
            row[*column] = value.clone();
        }
        let mut entry = index_prefix(parent.oid, index.number);
        if let Some(family) = family {
            // A unique index has all columns of the partition keys.
            let (place, None) = self.descend(family, &row)? else { return Ok(None) };
            let member = &family.members[place];
            self.use_partition(&member.table)?;
            let position = member.index_part(index.oid).ok_or_else(corrupt)?;
            entry = index_prefix(member.table.oid, member.table.indexes[position].number);
        }
        for column in index.columns().unwrap_or_default() {
            encode_key(&row[column], &mut entry);
        }
        Ok(Some(entry.into()))
    }

    /// Reads the entries of a unique index, and keeps those that exist from being removed.
    async fn lock_parents(
        &mut self,
        keys: &[Bytes],
        is_primary: bool,
    ) -> Result<Vec<Option<Bytes>>> {
        if self.transaction.mode != Mode::Locking {
            return self.share_parents(keys, is_primary).await;
        }
        // Key locks cost a further call. They gain nothing over the lock of a secondary entry or of
        // a row that it has written, and little in a single statement.
        let is_written =
            |key: &Bytes| self.transaction.buffer.get(key, &Found::default()).is_some();
        let is_worthwhile = is_primary && !self.is_single && !keys.iter().all(is_written);
        if is_worthwhile && self.transaction.may_rely_on_key_locks() {
            let found = self.share_parents(keys, is_primary).await?;
            if found.iter().all(Option::is_some) {
                // A read without locks does not notice that an earlier read is outdated.
                Box::pin(self.transaction.confirm_kept_locks()).await?;
                return Ok(found);
            }
        }
        // Only the lock of the entry itself keeps a missing parent from appearing.
        self.transaction.get_all(keys, Lock::Shared).await
    }

    /// Reads the entries of a unique index, and shares the key locks of their rows.
    async fn share_parents(
        &mut self,
        keys: &[Bytes],
        is_primary: bool,
    ) -> Result<Vec<Option<Bytes>>> {
        let transaction = &mut self.transaction;
        let mut rows = if is_primary { keys.to_vec() } else { Vec::new() };
        let mut latest = loop {
            let locks = Vec::from_iter(rows.iter().map(|row| key_lock(row)));
            transaction.get_all(&locks, Lock::Shared).await?;
            let latest = transaction.get_all(keys, Access::Latest).await?;
            let named = Vec::from_iter(latest.iter().flatten().cloned());
            if is_primary || named == rows {
                break latest;
            }
            rows = named;
        };
        if transaction.is_repeatable() {
            let seen = transaction.get_all(keys, Access::Query).await?;
            if seen.iter().zip(&latest).any(|(seen, latest)| seen.is_some() && latest.is_none()) {
                return Err(concurrent_update());
            }
            latest = seen;
        }
        Ok(latest)
    }

    /// Converts the values of a foreign key to the types of its parent, in which it compares them.
    pub(super) fn parent_values(&self, key: &ForeignKey, mut values: Row) -> Result<Row> {
        if key.mixes_padding {
            let parent = self.transaction.snapshot.catalog.table(key.parent)?;
            for (value, column) in values.iter_mut().zip(&key.parent_columns) {
                *value = with_padding_of(value, parent.columns[*column].ty());
            }
        }
        Ok(values)
    }

    /// Returns a row whose foreign key has one of these values.
    async fn first_child(
        &mut self,
        table: &Arc<Table>,
        key: &ForeignKey,
        values: &BTreeSet<Row>,
    ) -> Result<Option<Row>> {
        let others = (0..table.columns.len()).filter(|it| !key.columns.contains(it)).collect();
        let mut rows = self.candidates((table, others), key, values.iter()).await?;
        while let Some(row) = rows.next(self).await? {
            if values.contains(&self.parent_values(key, pick(&row, &key.columns))?) {
                return Ok(Some(row));
            }
        }
        Ok(None)
    }

    /// Returns the rows in which each column of a foreign key has that of one of these values.
    /// It loads no large value of the `carried` columns.
    /// Each row ends with its key.
    pub(super) async fn candidates<'a>(
        &mut self,
        (table, carried): (&Arc<Table>, Vec<usize>),
        key: &ForeignKey,
        values: impl Iterator<Item = &'a Row>,
    ) -> Result<Stream> {
        let values = Vec::from_iter(values);
        if values.is_empty() {
            return Ok(Stream::default());
        }
        let predicate = |(at, column): (usize, &usize)| {
            let mut ty = table.columns[*column].ty();
            let mut own = Expr::Column(*column);
            // A string with any number of trailing spaces refers to a `char(n)`.
            if ty != Type::Bpchar && values.iter().any(|it| matches!(it[at], Value::Padded(_))) {
                own = Expr::Cast(ty, Type::Bpchar, own.into());
                ty = Type::Bpchar;
            }
            let among = BTreeSet::from_iter(values.iter().map(|it| with_padding_of(&it[at], ty)));
            let among = Expr::Constant(Vec::from_iter(among).into(), Type::Any);
            Expr::Any(Comparison::Equal, true, [own, among].into())
        };
        let (predicates, width) =
            (key.columns.iter().enumerate().map(predicate).collect(), table.columns.len() + 1);
        self.transaction.check_listed(table.oid)?;
        self.transaction.note_use(&Relation::Table(table.clone()));
        let lock = RowLock { is_current: true, ..RowLock::waiting(LockStrength::Update) };
        let source = Binder::new(&self.namespace(), &self.environment).table_source(
            table,
            false,
            Some(lock),
        )?;
        let mut item = FromItem::new(source, 0..width);
        item.carry(carried);
        let from = FromClause::new(vec![item], predicates, vec![true; width]);
        let plan = plan_rows(from, &self.environment)?;
        Ok(self.latest_rows(&plan).await?.into_stream())
    }

    /// Runs a plan in the present, and again if a row may have got another key meanwhile.
    async fn latest_rows(&mut self, plan: &Arc<Plan>) -> Result<Spool> {
        let statement_time = self.transaction.statement_time;
        loop {
            self.transaction.statement_time = None;
            let rows = Operator::new(plan).spool(self).await;
            self.transaction.statement_time = statement_time;
            if !std::mem::take(&mut self.frame.has_missed_row) || rows.is_err() {
                return rows;
            }
            self.frame.budget.release(rows?.bytes());
        }
    }

    pub(super) fn orphan_error(
        &self,
        parent: &Table,
        child: &Table,
        key: &ForeignKey,
        values: &[Value],
    ) -> Error {
        let detail = format!(
            "{} is still referenced from table \"{}\".",
            self.describe(parent, &key.parent_columns, values),
            child.name
        );
        let error = error!(
            FOREIGN_KEY,
            "update or delete on table \"{}\" violates foreign key constraint \"{}\" \
             on table \"{}\"",
            parent.name,
            key.name,
            child.name
        );
        error
            .with_detail(detail)
            .with_constraint(&child.name, &key.name)
            .in_schema(child.properties.schema)
    }

    fn describe(&self, table: &Table, columns: &[usize], values: &[Value]) -> String {
        let pair = |(column, value): (&usize, &Value)| {
            (
                table.columns[*column].name.clone(),
                table.columns[*column].ty().output(value, &self.environment),
            )
        };
        let (names, values): (Vec<_>, Vec<_>) = columns.iter().zip(values).map(pair).unzip();
        format!("Key ({})=({})", names.join(", "), values.join(", "))
    }
}

impl Writer {
    /// Returns the departures among some changes that concern a key in a phase.
    pub(super) fn departures(
        &self,
        rows: Rows,
        (parent, key): (&Table, &ForeignKey),
        phase: Phase,
    ) -> Result<Departures> {
        // One action serves all partitions. A second would take a child's new key for its old.
        let mut departures = Departures::new();
        for part in self.departing_batches(rows).iter().filter(|it| it.0.is_part_of(key.parent)) {
            departures.extend(departures_in(self, part, (parent, key), phase)?);
        }
        Ok(departures)
    }

    /// Returns the batches in which some changes may remove a key that others refer to.
    fn departing_batches(&self, rows: Rows) -> Vec<(&Batch, Range<usize>)> {
        let has_departures = |(batch, places): &(&Batch, Range<usize>)| {
            batch.rules.is_referenced
                && batch.rows[places.clone()].iter().any(|row| row.old.is_some())
        };
        self.select(rows).filter(has_departures).collect()
    }
}

/// Returns the departures in a batch that concern a key in a phase. The key refers to the batch's
/// table, or to one above it.
fn departures_in(
    writer: &Writer,
    (batch, places): &(&Batch, Range<usize>),
    (parent, key): (&Table, &ForeignKey),
    phase: Phase,
) -> Result<Departures> {
    if key.disabled_parents.contains(&batch.rules.table.oid) {
        return Ok(Departures::new());
    }
    let columns = parent.columns_in(&batch.rules.table, &key.parent_columns);
    // A row that moves between partitions stays in the statement's table, and in those above.
    let is_below = writer.family.as_ref().is_some_and(|it| it.contains(parent.oid))
        && parent.oid != writer.rules.table.oid;
    if is_below && parent.is_partitioned() && !batch.moved.is_empty() {
        let name = &parent.name;
        return Err(Error::unsupported(format!(
            "moving a row of \"{name}\", to which a foreign key refers,"
        )));
    }
    let mut departures = Departures::new();
    for (place, change) in places.clone().zip(&batch.rows[places.clone()]) {
        let Some((_, old)) = &change.old else { continue };
        let old = pick(old, &columns);
        let moved = if is_below { None } else { batch.moved.get(&place) };
        let new = change.new.as_ref().or(moved).map(|it| pick(it, &columns));
        let is_due = match (phase, key.action(new.is_some())) {
            (Phase::Action, action) => action != 'a',
            (Phase::Check, action) => matches!(action, 'a' | 'd'),
        };
        if is_due && !old.contains(&Value::Null) && is_changed(&old, new.as_ref()) {
            departures.insert(old, new);
        }
    }
    Ok(departures)
}

/// Returns the values to which changed rows newly refer.
fn new_references(key: &ForeignKey, changes: &[RowChange]) -> BTreeSet<Row> {
    let values = changes.iter().filter_map(|change| change.new_values(&key.columns));
    values.filter(|it| !it.contains(&Value::Null)).collect()
}

/// Returns whether a key is gone or replaced, if only by another spelling, as 1.0 by 1.00.
fn is_changed(old: &Row, new: Option<&Row>) -> bool {
    new.is_none_or(|new| old.iter().zip(new).any(|(a, b)| !a.is_identical(b)))
}

/// Converts between a `char(n)` and another string, if a value is not of this type.
fn with_padding_of(value: &Value, ty: Type) -> Value {
    match value {
        Value::Text(text) if ty == Type::Bpchar => Value::Padded(text.clone()),
        Value::Padded(text) if ty != Type::Bpchar => text.trim_end_matches(' ').into(),
        _ => value.clone(),
    }
}

/// Returns the values of some columns.
pub fn pick(row: &[Value], columns: &[usize]) -> Row {
    columns.iter().map(|column| row[*column].clone()).collect()
}
