//! The checks of foreign keys that wait for the commit, or for SET CONSTRAINTS.
//!
//! A check looks for orphans with certain values in the present state. So one that is left from a
//! change that was rolled back does no harm.

use std::collections::{BTreeMap, BTreeSet};

use spanner_syntax::ast::Name;
use spanner_values::{Result, Row, fail};

use super::Context;
use crate::catalog::{ForeignKey, Timing};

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
}

impl Deferred {
    pub fn is_empty(&self) -> bool {
        self.pending.is_empty()
    }

    pub(super) fn defers(&self, key: &ForeignKey) -> bool {
        let chosen = self.timings.by_oid.get(&key.oid).copied().or(self.timings.all);
        key.timing != Timing::NotDeferrable
            && chosen.unwrap_or(key.timing == Timing::InitiallyDeferred)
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
        for Name { schema, name, .. } in names.unwrap_or_default() {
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
            let is_meant =
                |key: &&ForeignKey| key.name == *name && key.timing != Timing::NotDeferrable;
            let keys =
                Vec::from_iter(tables_in(schema).flat_map(|it| &it.foreign_keys).filter(is_meant));
            if keys.is_empty() && defers {
                fail!(WRONG_OBJECT, "constraint \"{name}\" is not deferrable");
            }
            self.deferred.timings.by_oid.extend(keys.iter().map(|key| (key.oid, defers)));
        }
        if defers { Ok(()) } else { self.check_deferred(false).await }
    }

    /// Runs the checks that are due. They stay pending, since a rollback may bring an orphan back.
    pub async fn check_deferred(&mut self, is_commit: bool) -> Result<()> {
        let catalog = self.transaction.snapshot.catalog.clone();
        for ((oid, side), values) in self.deferred.pending.clone() {
            let found = catalog.foreign_keys().find(|it| it.1.oid == oid);
            if let Some((child, key)) = found
                && (is_commit || !self.deferred.defers(key))
            {
                self.check_values(child, key, side, values).await?;
            }
        }
        Ok(())
    }
}
