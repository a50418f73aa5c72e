//! Adds and changes constraints, and checks the rows that exist.

use std::sync::Arc;

use spanner_syntax::ast::{self, Constraint};
use spanner_values::{Error, Expr, Result, Type, Value, error, fail};

use super::index::Purpose;
use crate::catalog::{Check, ForeignKey, Index, OnCommit, Relation, Table, Timing, privilege};
use crate::run::{Context, RowChange, TablePages};

impl Context {
    pub(super) async fn add_constraint(
        &mut self,
        oid: u32,
        name: Option<&str>,
        mut constraint: &Constraint,
        is_only: bool,
    ) -> Result<()> {
        let table = self.table(oid)?;
        if let (Some(name), Constraint::Check(expr)) = (name, constraint)
            && self.catalog().inherits_check(&table, name)
            && let text = self.deparse(&table, &self.check_condition(&table, expr)?)?
            && table.checks.iter().any(|it| it.name == name && it.text == text)
        {
            return Err(Error::unsupported("repeating an inherited check"));
        }
        name.iter().try_for_each(|name| check_free(&table, name))?;
        let mut is_not_valid = false;
        let mut timing = Timing::NotDeferrable;
        if let Constraint::NotValid(inner) = constraint {
            is_not_valid = true;
            constraint = inner;
        }
        if let Constraint::Deferrable(inner, is_deferred) = constraint {
            timing = timing_of(Some(*is_deferred));
            constraint = inner;
        }
        let added = match constraint {
            Constraint::Check(expr) => self.add_check(&table, name, expr)?,
            Constraint::Foreign { .. } if is_not_valid && table.is_partitioned() => {
                fail!(WRONG_OBJECT, "cannot add NOT VALID foreign key on partitioned table")
            }
            Constraint::Foreign { .. } => self.add_foreign_key(&table, name, constraint, timing)?,
            _ if is_not_valid => {
                fail!(UNSUPPORTED, "a unique constraint cannot be marked NOT VALID")
            }
            _ => return self.add_unique(&table, name, constraint, timing, is_only).await,
        };
        self.pass_constraint_down(oid, &added).await?;
        if is_not_valid {
            Ok(())
        } else {
            self.validate_constraint(&self.table(oid)?, &added).await
        }
    }

    /// Checks the existing rows against a constraint that is not valid yet. The writers obey a
    /// committed one, so that needs no lock.
    pub(super) async fn validate_constraint(
        &mut self,
        table: &Arc<Table>,
        name: &str,
    ) -> Result<()> {
        if table.checks.iter().any(|it| it.name == name) {
            for member in self.catalog().family(table.oid) {
                self.validate_check(&member, name).await?;
            }
            return Ok(());
        }
        let place = foreign_key_place(table, name)?;
        let is_obeyed = (self.transaction.committed_catalog().table(table.oid))
            .is_ok_and(|it| it.foreign_keys.contains(&table.foreign_keys[place]));
        let mut pages =
            if is_obeyed { self.snapshot_pages(table.oid)? } else { TablePages::new(table.oid) };
        while let Some(page) = self.lock_page(&mut pages).await? {
            let columns = &table.foreign_keys[place].columns;
            let mut rows = Vec::new();
            for entry in &page {
                let row = self.partial_row_from(pages.origin(), table, entry, columns).await?;
                rows.push(RowChange { old: None, new: Some(row) });
            }
            let key = &table.foreign_keys[place];
            if is_obeyed {
                Box::pin(self.check_parents_in_snapshot(table, key, &rows)).await?;
            } else {
                self.check_parents(table, key, &rows).await?;
            }
        }
        self.edit_table(table.oid, |it| it.foreign_keys[place].is_not_valid = false).map(drop)
    }

    async fn validate_check(&mut self, table: &Table, name: &str) -> Result<()> {
        let place = table.checks.iter().position(|it| it.name == name).expect("The table has it.");
        let condition = self.bind(|it| it.stored(table, &table.checks[place].text))?.expr;
        let error = error!(
            CHECK,
            "check constraint \"{name}\" of relation \"{}\" is violated by some row", table.name
        );
        let error = error.with_constraint(&table.name, name).in_schema(table.properties.schema);
        let is_obeyed = (self.transaction.committed_catalog().table(table.oid))
            .is_ok_and(|it| it.checks.contains(&table.checks[place]));
        let pages = if is_obeyed {
            self.snapshot_pages(table.oid)?
        } else {
            self.current_pages(table.oid)?
        };
        self.validate_pages(pages, table, &condition, error).await?;
        self.edit_table(table.oid, |it| it.checks[place].is_not_valid = false).map(drop)
    }

    /// Runs ALTER CONSTRAINT.
    pub(super) async fn set_timing(
        &mut self,
        table: &Table,
        name: &str,
        timing: Option<bool>,
    ) -> Result<()> {
        let place = foreign_key_place(table, name)?;
        self.fence_family(table.foreign_keys[place].parent)?;
        let changed = self.catalog().with_inheritors(table, table.foreign_keys[place].oid);
        for member in self.catalog().family(table.oid) {
            self.edit_table(member.oid, |it| {
                for key in it.foreign_keys.iter_mut().filter(|key| changed.contains(&key.oid)) {
                    key.timing = timing_of(timing);
                }
            })?;
        }
        self.check_deferred(false).await
    }

    pub(super) fn rename_constraint(&mut self, table: &Table, old: &str, new: &str) -> Result<()> {
        if !table.has_constraint(old) {
            return Err(undefined_constraint(table, old));
        } else if let Some(index) =
            table.indexes.iter().find(|it| it.is_constraint && it.name == old)
        {
            return self.rename_index(table, index.oid, new);
        }
        check_free(table, new)?;
        self.edit_table(table.oid, |table| {
            let checks = table.checks.iter_mut().map(|it| &mut it.name);
            let names = checks.chain(table.foreign_keys.iter_mut().map(|it| &mut it.name));
            names.filter(|it| *it == old).for_each(|it| *it = new.into());
        })?;
        Ok(())
    }

    /// Renames an index, and with it its constraint.
    pub(super) fn rename_index(&mut self, table: &Table, oid: u32, name: &str) -> Result<()> {
        let place = table.indexes.iter().position(|it| it.oid == oid).expect("The table has it.");
        self.is_free(table.properties.schema, name, false)?;
        if table.indexes[place].is_constraint {
            check_free(table, name)?;
        }
        let before = self.namespace().stored();
        self.edit_table(table.oid, |it| it.indexes[place].name = name.into())?;
        self.respell_references(&before, Some(&table.indexes[place].name))
    }

    async fn add_unique(
        &mut self,
        table: &Table,
        name: Option<&str>,
        unique: &Constraint,
        timing: Timing,
        is_only: bool,
    ) -> Result<()> {
        let (mut index, is_primary) = match unique {
            Constraint::UsingIndex(..) if table.is_partitioned() => {
                return Err(Error::unsupported("USING INDEX on a partitioned table"));
            }
            Constraint::UsingIndex(index, is_primary) => {
                return self
                    .adopt_index(table, index, name, Purpose::of_constraint(*is_primary, timing))
                    .await;
            }
            Constraint::Unique(columns, is_primary) => (ast::Index::unique(columns), is_primary),
            Constraint::Indexed(index, is_primary) => (ast::Index::clone(index), is_primary),
            _ => return Err(Error::unsupported("this form of a constraint")),
        };
        let column = |key: &ast::Order| match &key.expr {
            ast::Expr::Column(_, name, _) => Some(name.clone()),
            _ => None,
        };
        if !index.is_exclusion {
            table.column_list(&Vec::from_iter(index.keys.iter().filter_map(column)))?;
        }
        if let Some(name) = name {
            self.is_free(table.properties.schema, name, false)?;
            index.name = Some(name.into());
        }
        self.add_index(table.oid, &index, Purpose::of_constraint(*is_primary, timing), is_only)
            .await
    }

    /// Adds a foreign key that is not valid yet, and returns its name.
    fn add_foreign_key(
        &mut self,
        table: &Table,
        name: Option<&str>,
        constraint: &Constraint,
        timing: Timing,
    ) -> Result<String> {
        let Constraint::Foreign { columns, parent, keys, on_delete, on_update } = constraint else {
            fail!(INTERNAL, "the constraint is not a foreign key");
        };
        let parent = self.referable_table(table, parent)?;
        let stem: Vec<&str> = columns.iter().map(String::as_str).collect();
        let name =
            name.map_or_else(|| self.choose_name(table, &stem, "fkey"), |it| Ok(it.into()))?;
        let (parent_columns, parent_index) = referenced(&parent, keys)?;
        let mut key = ForeignKey {
            oid: self.new_oid(),
            name: name.clone(),
            columns: table.column_list(columns)?,
            parent: parent.oid,
            parent_columns,
            parent_index,
            on_delete: *on_delete,
            on_update: *on_update,
            timing,
            is_not_valid: true,
            ..ForeignKey::default()
        };
        if !self.catalog().is_complete(
            &parent,
            parent.indexes.iter().find(|it| it.oid == parent_index).expect("It has it."),
        ) {
            fail!(INVALID_FOREIGN_KEY, "the unique index of \"{}\" is not valid", parent.name);
        }
        key.mixes_padding = check_types(table, &parent, &key)?;
        let assigns = "cnd".contains(key.on_update) || "nd".contains(key.on_delete);
        if assigns && key.columns.iter().any(|it| table.columns[*it].is_generated) {
            fail!(SYNTAX, "invalid action for a foreign key that contains a generated column");
        }
        self.fence_family(parent.oid)?;
        self.edit_table(table.oid, |it| it.foreign_keys.push(key)).map(|_| name)
    }

    fn referable_table(&self, child: &Table, name: &ast::Name) -> Result<Arc<Table>> {
        let names = self.namespace();
        let parent = names.find_table(name)?.clone();
        parent.check_writable()?;
        let relation = Relation::Table(parent.clone());
        names.check_relation(names.scope.role, &relation, &[privilege::REFERENCES])?;
        if names.catalog.is_temporary(&child.properties)
            != names.catalog.is_temporary(&parent.properties)
        {
            fail!(TABLE_DEFINITION, "a foreign key cannot link a temporary and a permanent table");
        } else if parent.is_unlogged && !child.is_unlogged && !self.is_lenient {
            fail!(TABLE_DEFINITION, "a logged table may reference only logged tables");
        }
        if parent.on_commit == OnCommit::DeleteRows && child.on_commit == OnCommit::PreserveRows {
            return Err(Error::unsupported(
                "a foreign key to a table whose rows each commit deletes",
            ));
        }
        Ok(parent)
    }

    /// Adds a check that is not valid yet, and returns its name.
    fn add_check(&mut self, table: &Table, name: Option<&str>, expr: &ast::Expr) -> Result<String> {
        let expr = self.check_condition(table, expr)?;
        let mut columns: Vec<&str> =
            expr.columns().into_iter().map(|it| &*table.columns[it].name).collect();
        columns.dedup();
        let name = match name {
            Some(name) => name.into(),
            None => {
                self.choose_name(table, if columns.len() == 1 { &columns } else { &[] }, "check")?
            }
        };
        let text = self.deparse(table, &expr)?;
        let check = Check {
            oid: self.new_oid(),
            name: name.clone(),
            text,
            is_not_valid: true,
            comment: None,
        };
        self.edit_table(table.oid, |it| it.checks.push(check)).map(|_| name)
    }

    /// Fails with an error if a condition is false for any row.
    pub(super) async fn validate(
        &mut self,
        table: &Table,
        condition: &Expr,
        error: Error,
    ) -> Result<()> {
        let pages = self.current_pages(table.oid)?;
        self.validate_pages(pages, table, condition, error).await
    }

    async fn validate_pages(
        &mut self,
        mut pages: TablePages,
        table: &Table,
        condition: &Expr,
        error: Error,
    ) -> Result<()> {
        let columns = condition.columns();
        while let Some(page) = self.lock_page(&mut pages).await? {
            for entry in page {
                let row = self.partial_row_from(pages.origin(), table, &entry, &columns).await?;
                if self.evaluate(std::slice::from_ref(condition), &row).await?
                    == [Value::Bool(false)]
                {
                    return Err(error);
                }
            }
        }
        Ok(())
    }
}

/// Returns the columns that a foreign key refers to, and the OID of their unique index.
fn referenced(parent: &Table, names: &[String]) -> Result<(Vec<usize>, u32)> {
    let columns = match parent.declared_primary_key().and_then(Index::columns) {
        _ if !names.is_empty() => parent.column_list(names)?,
        Some(columns) => columns,
        None => fail!(
            UNDEFINED_OBJECT,
            "there is no primary key for referenced table \"{}\"",
            parent.name
        ),
    };
    let covers =
        |own: Vec<usize>| own.len() == columns.len() && columns.iter().all(|it| own.contains(it));
    let fits = |it: &&Index| {
        it.is_declared_unique() && it.predicate.is_none() && it.columns().is_some_and(covers)
    };
    let found = parent.indexes.iter().filter(fits).min_by_key(|it| it.is_deferrable());
    let used = if names.is_empty() { parent.declared_primary_key() } else { found };
    if used.is_some_and(Index::is_deferrable) {
        fail!(
            PREREQUISITE,
            "cannot use a deferrable unique constraint for referenced table \"{}\"",
            parent.name
        );
    }
    let missing = || {
        error!(
            INVALID_FOREIGN_KEY,
            "there is no unique constraint matching given keys for referenced table \"{}\"",
            parent.name
        )
    };
    let index = found.ok_or_else(missing)?.oid;
    Ok((columns, index))
}

/// Both sides of a foreign key must have the same stored form, since they are compared as keys.
/// Fails unless a foreign key can compare its columns. Returns whether it mixes padding.
pub(super) fn check_types(table: &Table, parent: &Table, key: &ForeignKey) -> Result<bool> {
    if key.columns.len() != key.parent_columns.len() {
        fail!(
            INVALID_FOREIGN_KEY,
            "number of referencing and referenced columns for foreign key disagree"
        );
    }
    let mut mixes_padding = false;
    for (own, other) in key.columns.iter().zip(&key.parent_columns) {
        let (own, other) = (table.columns[*own].ty(), parent.columns[*other].ty());
        if own.category() != other.category() {
            fail!(TYPE_MISMATCH, "foreign key constraint \"{}\" cannot be implemented", key.name);
        } else if let (Type::Bpchar, Type::Text | Type::Varchar)
        | (Type::Text | Type::Varchar, Type::Bpchar) = (own, other)
        {
            mixes_padding = true;
        } else if !own.is_stored_as(other) && !other.is_stored_as(own) {
            return Err(Error::unsupported(format!("a foreign key from {own} to {other}")));
        }
    }
    Ok(mixes_padding)
}

pub(super) fn undefined_constraint(table: &Table, name: &str) -> Error {
    error!(UNDEFINED_OBJECT, "constraint \"{name}\" of relation \"{}\" does not exist", table.name)
}

pub(super) fn check_free(table: &Table, name: &str) -> Result<()> {
    if table.has_constraint(name) {
        fail!(
            DUPLICATE_OBJECT,
            "constraint \"{name}\" for relation \"{}\" already exists",
            table.name
        );
    }
    Ok(())
}

fn foreign_key_place(table: &Table, name: &str) -> Result<usize> {
    match table.foreign_keys.iter().position(|it| it.name == name) {
        Some(place) => Ok(place),
        None if table.has_constraint(name) => {
            fail!(
                WRONG_OBJECT,
                "constraint \"{name}\" of relation \"{}\" is not a foreign key",
                table.name
            )
        }
        None => Err(undefined_constraint(table, name)),
    }
}

fn timing_of(is_deferred: Option<bool>) -> Timing {
    match is_deferred {
        None => Timing::NotDeferrable,
        Some(false) => Timing::InitiallyImmediate,
        Some(true) => Timing::InitiallyDeferred,
    }
}
