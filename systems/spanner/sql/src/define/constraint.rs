//! Adds indexes and constraints, and checks the rows that exist.

use spanner_syntax::ast::{self, Constraint};
use spanner_values::{Error, Expr, Result, Type, Value, Volatility, error, fail};

use super::{decoded, plain};
use crate::catalog::{Check, ForeignKey, Index, Key, Table, Timing};
use crate::run::{Context, RowChange};

/// PostgreSQL's limit.
const MAX_INDEX_KEYS: usize = 32;

impl Context {
    pub(super) async fn add_constraint(
        &mut self,
        oid: u32,
        name: Option<&str>,
        constraint: &Constraint,
    ) -> Result<()> {
        let table = self.table(oid)?;
        if let Some(name) = name.filter(|it| table.has_constraint(it)) {
            fail!(
                DUPLICATE_OBJECT,
                "constraint \"{name}\" for relation \"{}\" already exists",
                table.name
            );
        }
        match constraint {
            Constraint::Unique(columns, is_primary) => {
                table.column_list(columns)?;
                name.map(|it| self.is_free(&plain(it), false)).transpose()?;
                let key = |it: &String| ast::Order {
                    expr: ast::Expr::Column(None, it.clone(), 1),
                    is_descending: false,
                    has_nulls_first: false,
                };
                let index = ast::Index {
                    name: name.map(String::from),
                    keys: columns.iter().map(key).collect(),
                    is_unique: true,
                    predicate: None,
                };
                self.add_index(oid, &index, Some(*is_primary)).await
            }
            Constraint::Check(expr) => self.add_check(&table, name, expr).await,
            Constraint::Foreign { .. } => {
                self.add_foreign_key(&table, name, constraint, Timing::NotDeferrable).await
            }
            Constraint::Deferrable(key, is_deferred) => {
                let timing = if *is_deferred {
                    Timing::InitiallyDeferred
                } else {
                    Timing::InitiallyImmediate
                };
                self.add_foreign_key(&table, name, key, timing).await
            }
        }
    }

    async fn add_foreign_key(
        &mut self,
        table: &Table,
        name: Option<&str>,
        constraint: &Constraint,
        timing: Timing,
    ) -> Result<()> {
        let Constraint::Foreign { columns, parent, keys, on_delete, on_update } = constraint else {
            return Err(Error::unsupported("a deferrable constraint other than a foreign key"));
        };
        let oid = table.oid;
        let parent = self.namespace().find_table(parent)?.clone();
        let stem: Vec<&str> = columns.iter().map(String::as_str).collect();
        let name =
            name.map_or_else(|| self.choose_name(table, &stem, "fkey"), |it| Ok(it.into()))?;
        let ((parent_columns, parent_index), columns) =
            (referenced(&parent, keys)?, table.column_list(columns)?);
        let (on_delete, on_update) = (*on_delete, *on_update);
        let key = ForeignKey {
            oid: self.new_oid(),
            name,
            columns,
            parent: parent.oid,
            parent_columns,
            parent_index,
            on_delete,
            on_update,
            timing,
            ..Default::default()
        };
        check_types(table, &parent, &key)?;
        self.edit_table(parent.oid, |_| {})?;
        let table = self.edit_table(oid, |it| it.foreign_keys.push(key.clone()))?;
        for page in self.entries_of(oid).await?.chunks(self.transaction.page_rows()) {
            let rows = page
                .iter()
                .map(|it| Ok(RowChange { old: None, new: Some(decoded(&table, &it.1)?) }));
            self.check_parents(&table, &key, &rows.collect::<Result<Vec<_>>>()?).await?;
        }
        Ok(())
    }

    async fn add_check(
        &mut self,
        table: &Table,
        name: Option<&str>,
        expr: &ast::Expr,
    ) -> Result<()> {
        let expr = self.bind(|it| {
            it.over_table(table, expr).and_then(|typed| it.require(typed, Type::Bool, "CHECK"))
        })?;
        let mut columns: Vec<&str> =
            expr.columns().into_iter().map(|it| &*table.columns[it].name).collect();
        columns.dedup();
        let name = name.map_or_else(
            || self.choose_name(table, if columns.len() == 1 { &columns } else { &[] }, "check"),
            |it| Ok(it.into()),
        )?;
        let error = error!(
            CHECK,
            "check constraint \"{name}\" of relation \"{}\" is violated by some row", table.name
        );
        self.validate(table, &expr, error.with_constraint(&table.name, &name)).await?;
        let check = Check {
            oid: self.new_oid(),
            name,
            text: self.deparse(table, &expr)?,
            ..Default::default()
        };
        self.edit_table(table.oid, |it| it.checks.push(check)).map(drop)
    }

    /// Adds an index. That of a constraint has a flag, which is true for the primary key.
    pub(super) async fn add_index(
        &mut self,
        oid: u32,
        new: &ast::Index,
        constraint: Option<bool>,
    ) -> Result<()> {
        let (table, is_primary) = (self.table(oid)?, constraint == Some(true));
        let (mut keys, mut stem) = (Vec::new(), Vec::new());
        for key in &new.keys {
            let expr = self.immutable(&table, &key.expr, None)?;
            let (part, stored) = match expr {
                Expr::Column(column) => (&*table.columns[column].name, Key::Column(column)),
                Expr::Call(it, _) if it.name.starts_with(char::is_alphabetic) => {
                    (it.name, Key::Expression(self.deparse(&table, &expr)?))
                }
                _ => ("expr", Key::Expression(self.deparse(&table, &expr)?)),
            };
            keys.push((stored, u8::from(key.is_descending) | u8::from(key.has_nulls_first) << 1));
            stem.extend((!is_primary).then_some(part));
        }
        let predicate = new
            .predicate
            .as_ref()
            .map(|it| self.deparse(&table, &self.immutable(&table, it, Some(Type::Bool))?))
            .transpose()?;
        let number = (u8::from(!is_primary)..=u8::MAX)
            .find(|number| table.indexes.iter().all(|it| it.number != *number));
        let Some(number) = number.filter(|_| keys.len() <= MAX_INDEX_KEYS) else {
            fail!(
                LIMIT_EXCEEDED,
                "a table may have 255 secondary indexes of {MAX_INDEX_KEYS} keys each"
            );
        };
        if is_primary && number != 0 {
            fail!(
                TABLE_DEFINITION,
                "multiple primary keys for table \"{}\" are not allowed",
                table.name
            );
        }
        let suffix = constraint.map_or("idx", |it| if it { "pkey" } else { "key" });
        let name = match &new.name {
            Some(name) => name.clone(),
            None => self.choose_name(&table, &stem, suffix)?,
        };
        let index = Index {
            oid: self.new_oid(),
            name,
            number,
            keys,
            is_unique: new.is_unique,
            is_constraint: constraint.is_some(),
            predicate,
            ..Default::default()
        };
        self.edit_table(oid, |table| {
            index
                .columns()
                .into_iter()
                .flatten()
                .for_each(|it| table.columns[it].is_not_null |= is_primary);
            table.indexes.push(index);
        })?;
        if is_primary { self.rewrite(oid, &[]).await } else { self.fill_index(oid).await }
    }

    /// Writes the entries of a table's last index.
    async fn fill_index(&mut self, oid: u32) -> Result<()> {
        let table = self.table(oid)?;
        let (rules, last) = (self.rules(&table)?, table.indexes.len() - 1);
        self.transaction
            .buffer
            .clear(&crate::catalog::index_prefix(oid, table.indexes[last].number));
        for (key, value) in self.entries_of(oid).await? {
            self.index_row(&rules, last, key, &decoded(&table, &value)?)?;
            self.tick(1).await?;
        }
        Ok(())
    }

    /// Fails with an error if a condition is false for any row.
    pub(super) async fn validate(
        &mut self,
        table: &Table,
        condition: &Expr,
        error: Error,
    ) -> Result<()> {
        for (_, value) in self.entries_of(table.oid).await? {
            if self.evaluate(std::slice::from_ref(condition), &decoded(table, &value)?).await?
                == [Value::Bool(false)]
            {
                return Err(error);
            }
            self.tick(1).await?;
        }
        Ok(())
    }

    fn immutable(&self, table: &Table, expr: &ast::Expr, ty: Option<Type>) -> Result<Expr> {
        let expr = self.bind(|binder| {
            let typed = binder.over_table(table, expr)?;
            let ty = ty.unwrap_or(typed.ty);
            binder.require(typed, ty, "WHERE")
        })?;
        if expr.volatility() != Volatility::Immutable {
            fail!(OBJECT_DEFINITION, "functions in index expression must be marked IMMUTABLE");
        }
        Ok(expr)
    }
}

/// Returns the columns that a foreign key refers to, and the OID of their unique index.
fn referenced(parent: &Table, names: &[String]) -> Result<(Vec<usize>, u32)> {
    let columns = match parent.primary_key().and_then(Index::columns) {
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
    let found = parent
        .indexes
        .iter()
        .find(|it| it.is_unique && it.predicate.is_none() && it.columns().is_some_and(covers));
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
fn check_types(table: &Table, parent: &Table, key: &ForeignKey) -> Result<()> {
    if key.columns.len() != key.parent_columns.len() {
        fail!(
            INVALID_FOREIGN_KEY,
            "number of referencing and referenced columns for foreign key disagree"
        );
    }
    for (own, other) in key.columns.iter().zip(&key.parent_columns) {
        let (own, other) = (table.columns[*own].ty(), parent.columns[*other].ty());
        if own.category() != other.category() {
            fail!(TYPE_MISMATCH, "foreign key constraint \"{}\" cannot be implemented", key.name);
        } else if !own.is_stored_as(other) && !other.is_stored_as(own) {
            return Err(Error::unsupported(format!("a foreign key from {own} to {other}")));
        }
    }
    Ok(())
}
