//! The checks of constraints that wait for the commit, or for SET CONSTRAINTS.
//!
//! A check looks for orphans or duplicates with certain values in the present state. So one that is
//! left from a change that was rolled back does no harm.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use spanner_syntax::ast::Name;
use spanner_values::{Result, Row, Type, code, fail};

use super::Context;
use crate::catalog::{FIRST_OID, ForeignKey, Header, Table, Timing};

/// The table whose change has made a check necessary. It decides the words of the error.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Side {
    Child,
    Parent,
}

/// The effects of SET CONSTRAINTS: whether keys are deferred.
#[derive(Clone, Default)]
pub struct Timings {
    all: Option<bool>,
    by_oid: BTreeMap<u32, bool>,
}

/// The deferred work of a transaction.
#[derive(Default)]
pub struct Deferred {
    pub timings: Timings,
    /// The values to check, for the OID of each key.
    pending: BTreeMap<(u32, Side), BTreeSet<Row>>,
    /// The values to check, for the OID of each unique constraint and the OIDs of their types.
    /// A change of a type checks all rows, so only the values of the present types count.
    unique: BTreeMap<(u32, Vec<u32>), BTreeSet<Row>>,
}

impl Deferred {
    pub fn is_empty(&self) -> bool {
        self.pending.is_empty() && self.unique.is_empty()
    }

    pub fn defers(&self, constraint: u32, timing: Timing) -> bool {
        let chosen = self.timings.by_oid.get(&constraint).copied().or(self.timings.all);
        timing != Timing::NotDeferrable && chosen.unwrap_or(timing == Timing::InitiallyDeferred)
    }

    /// Obeys SET CONSTRAINTS for one constraint.
    pub fn choose(&mut self, constraint: u32, defers: bool) {
        self.timings.by_oid.insert(constraint, defers);
    }

    pub(super) fn add_unique(&mut self, index: u32, types: &[Type], values: BTreeSet<Row>) {
        if !values.is_empty() {
            self.unique.entry((index, oids_of(types))).or_default().extend(values);
        }
    }

    /// Forgets the constraints whose creation was rolled back, since others will get their OIDs.
    pub(super) fn roll_back(&mut self, restored: Header) {
        let last = FIRST_OID + restored.assigned_oids;
        self.pending.retain(|(oid, _), _| *oid <= last);
        self.unique.retain(|(oid, _), _| *oid <= last);
    }

    /// Gives a key that leaves its partitioned table the checks of a key that has stood for it.
    pub fn inherit(&mut self, key: &ForeignKey, from: u32) {
        let values = self.pending.get(&(from, Side::Parent)).cloned().unwrap_or_default();
        self.add(key, Side::Parent, values);
    }

    pub(super) fn add(&mut self, key: &ForeignKey, side: Side, values: BTreeSet<Row>) {
        if !values.is_empty() {
            self.pending.entry((key.oid, side)).or_default().extend(values);
        }
    }
}

impl Context {
    /// Runs SET CONSTRAINTS, for all keys if there are no names.
    pub async fn set_constraints(&mut self, names: Option<&[Name]>, defers: bool) -> Result<()> {
        self.transaction.revalidate().await?;
        let namespace = self.namespace();
        if names.is_none() {
            self.deferred.timings = Timings { all: Some(defers), by_oid: BTreeMap::new() };
        }
        for whole @ Name { schema, name, .. } in names.unwrap_or_default() {
            if self.set_trigger_timing(whole, defers)? {
                continue;
            }
            let schemas = match schema {
                Some(schema) => vec![namespace.find_schema(schema)?.oid],
                None => namespace.search_order().collect(),
            };
            let tables_in =
                |schema| namespace.tables().filter(move |it| it.properties.schema == schema);
            let has_name = |schema: &u32| tables_in(*schema).any(|it| it.has_constraint(name));
            let Some(schema) = schemas.into_iter().find(has_name) else {
                fail!(UNDEFINED_OBJECT, "constraint \"{name}\" does not exist");
            };
            let with_parts = |table: &Arc<Table>| {
                Some(namespace.catalog.with_inheritors(table, deferrable(table, name)?))
            };
            let keys = Vec::from_iter(tables_in(schema).filter_map(with_parts).flatten());
            if keys.is_empty() && defers {
                fail!(WRONG_OBJECT, "constraint \"{name}\" is not deferrable");
            }
            self.deferred.timings.by_oid.extend(keys.iter().map(|oid| (*oid, defers)));
        }
        if defers {
            return Ok(());
        }
        self.fire_deferred_triggers(false).await?;
        self.check_deferred(false).await
    }

    /// Runs the checks that are due. They stay pending, since a rollback may bring an orphan back.
    pub async fn check_deferred(&mut self, is_commit: bool) -> Result<()> {
        let catalog = self.transaction.snapshot.catalog.clone();
        for oid in BTreeSet::from_iter(self.deferred.unique.keys().map(|it| it.0)) {
            if let Some((table, index)) = catalog.indexes().find(|it| it.1.oid == oid)
                && (is_commit || !self.deferred.defers(oid, index.timing))
            {
                self.check_pending_values(table, oid).await?;
            }
        }
        for ((oid, side), values) in self.deferred.pending.clone() {
            let found = catalog.foreign_keys().find(|it| it.1.oid == oid);
            if let Some((child, key)) = found
                && (is_commit || !self.deferred.defers(key.oid, key.timing))
            {
                self.check_values(child, key, side, values).await?;
            }
        }
        Ok(())
    }

    /// Fails if a table or one below it has a duplicate or a trigger that waits for the commit.
    /// The check of a foreign key needs no such rule: it reads the rows that exist by then.
    pub async fn check_nothing_pending(&mut self, table: u32, command: &str) -> Result<()> {
        if self.deferred.unique.is_empty() && self.routines.deferred.is_empty() {
            return Ok(());
        }
        for table in self.transaction.snapshot.catalog.family(table) {
            let mut is_pending = self.routines.deferred.waits_on(table.oid);
            for index in table.indexes.iter().filter(|it| it.is_deferrable()) {
                match self.check_pending_values(&table, index.oid).await {
                    Err(error) if error.code == code::UNIQUE => is_pending = true,
                    outcome => outcome?,
                }
            }
            if is_pending {
                let name = &table.name;
                fail!(OBJECT_IN_USE, "cannot {command} \"{name}\" while it has deferred checks");
            }
        }
        Ok(())
    }

    /// Runs the deferred check of a table's unique constraint.
    async fn check_pending_values(&mut self, table: &Arc<Table>, index: u32) -> Result<()> {
        let position = table.indexes.iter().take_while(|it| it.oid != index).count();
        let rules = self.rules(table)?;
        let types = oids_of(&rules.indexes[position].types);
        let values = self.deferred.unique.get(&(index, types)).cloned().unwrap_or_default();
        self.check_unique(&rules, position, &values).await
    }
}

fn oids_of(types: &[Type]) -> Vec<u32> {
    types.iter().map(|ty| ty.oid()).collect()
}

/// Returns the OID of a table's deferrable constraint with a name.
fn deferrable(table: &Table, name: &str) -> Option<u32> {
    let keys = table.foreign_keys.iter().map(|it| (&it.name, it.timing, it.oid));
    let mut all = keys.chain(table.indexes.iter().map(|it| (&it.name, it.timing, it.oid)));
    all.find(|it| it.0 == name && it.1 != Timing::NotDeferrable).map(|it| it.2)
}
