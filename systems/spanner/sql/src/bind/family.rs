//! Binds a table with its indexes and its partitions.

use std::sync::Arc;

use spanner_values::{Expr, Result};

use super::Binder;
use super::rules::with_columns;
use crate::catalog::Table;
use crate::logical::{Family, Member, RowLock, Source, TableSource};

impl Binder<'_> {
    /// Returns the source that reads a table. Unless `is_only`, it includes the partitions.
    pub fn table_source(
        &mut self,
        table: &Arc<Table>,
        is_only: bool,
        lock: Option<RowLock>,
    ) -> Result<Source> {
        self.footprint.is_shared_write |=
            lock.is_some() && !self.catalog.is_temporary(&table.properties);
        let family = if is_only { None } else { self.family(table)? };
        let mut indexes = self.index_rules(table)?;
        let mut definitions = table.indexes.iter();
        indexes.retain(|rule| {
            let index = definitions.next().expect("Each index has a rule.");
            rule.is_usable() && self.catalog.is_complete(table, index)
        });
        let of_members = family.iter().flat_map(|it| &it.members).flat_map(|it| &it.indexes);
        self.needs_literals |= indexes.iter().chain(of_members).any(|it| {
            let has_expression = it.keys.iter().any(|key| !matches!(key, Expr::Column(_)));
            it.is_usable() && (it.predicate.is_some() || has_expression)
        });
        Ok(Source::Table(TableSource {
            table: table.clone(),
            indexes,
            lock,
            family,
            carried: Vec::new(),
        }))
    }

    /// Returns the family of a table, if that is partitioned.
    pub fn family(&mut self, root: &Table) -> Result<Option<Arc<Family>>> {
        if !root.is_partitioned() {
            return Ok(None);
        }
        let mut family = Family::default();
        for table in self.catalog.family(root.oid) {
            let in_root = table.positions_in(root);
            let mut member = Member::new(root, table);
            (member.keys, member.types) = self.partition_keys(&member.table)?;
            if !member.table.is_partitioned() {
                member.indexes = self.index_rules(&member.table)?;
                member.indexes.retain(|it| it.is_usable());
            }
            let indexes = member.indexes.iter_mut();
            let of_indexes = indexes.flat_map(|it| it.keys.iter_mut().chain(&mut it.predicate));
            for expr in member.keys.iter_mut().chain(of_indexes) {
                with_columns(expr, &in_root);
            }
            family.push(member);
        }
        Ok(Some(family.into()))
    }
}
