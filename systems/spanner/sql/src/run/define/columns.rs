//! Changes the columns of existing tables.

use std::sync::Arc;

use spanner_syntax::ast::{self, Alteration, SequenceOptions};
use spanner_values::{Error, Expr, Result, Type, code, error, fail};

use super::constraint::check_types;
use crate::bind::{StoredText, with_renamed_column};
use crate::catalog::{Column, Datum, ForeignKey, Namespace, Table, View};
use crate::run::Context;

impl Context {
    pub(super) async fn alter_column(
        &mut self,
        table: &Arc<Table>,
        alteration: &Alteration,
    ) -> Result<()> {
        match alteration {
            Alteration::AddColumn { column, is_optional } => {
                self.add_filled_column(table.oid, column, *is_optional).await
            }
            Alteration::DropColumn { name, is_optional, cascades } => match table.column(name) {
                Ok(column) => {
                    for member in self.catalog().family(table.oid) {
                        self.check_not_in_key(&member, member.column(name)?)?;
                    }
                    self.drop_column(table.oid, column, *cascades).await
                }
                Err(error) => self.skip(*is_optional, error.code, error.message.clone()),
            },
            Alteration::SetDefault(name, expr) => {
                self.set_default(table, table.column(name)?, expr.as_ref())
            }
            Alteration::SetNotNull(name, is_not_null) => {
                self.set_not_null(table, table.column(name)?, *is_not_null).await
            }
            Alteration::SetType(name, ty, using) => {
                self.set_type(table, self.typed_column(name, *ty, None)?, using.as_ref()).await
            }
            Alteration::SetCollatedType(name, ty, collation, using) => {
                let typed = self.collated(self.typed_column(name, *ty, None)?, Some(collation))?;
                self.set_type(table, typed, using.as_ref()).await
            }
            Alteration::SetCollatedUserType(name, ty, collation, using) => {
                let typed = self.typed_column(name, (Type::Unknown, -1), Some(ty))?;
                self.set_type(table, self.collated(typed, Some(collation))?, using.as_ref()).await
            }
            Alteration::SetUserType(name, ty, using) => {
                let typed = self.typed_column(name, (Type::Unknown, -1), Some(ty))?;
                self.set_type(table, typed, using.as_ref()).await
            }
            Alteration::RenameColumn(old, new) => {
                self.rename_column(table, table.column(old)?, new)
            }
            Alteration::AddIdentity(name, code, options) => {
                self.add_identity(table, table.column(name)?, *code, options)
            }
            Alteration::SetIdentity(name, code, options) => {
                self.set_identity(table, table.column(name)?, *code, options).await
            }
            Alteration::DropIdentity { column, is_optional } => {
                self.drop_identity(table, table.column(column)?, *is_optional)
            }
            Alteration::DropExpression { column, is_optional } => {
                self.drop_generation(table, table.column(column)?, *is_optional)
            }
            Alteration::SetStatistics(name) => {
                table.column(name)?;
                self.warn(code::WARNING, "a hint for the statistics has no effect");
                Ok(())
            }
            _ => self.set_table_option(table.oid, alteration),
        }
    }

    pub(super) async fn drop_column(
        &mut self,
        oid: u32,
        position: usize,
        cascades: bool,
    ) -> Result<()> {
        let table = self.table(oid)?;
        if table.columns[position].is_dropped {
            // It has followed the column of its parent.
            return Ok(());
        }
        // PostgreSQL would drop the whole table with the type of such a column.
        self.check_not_in_key(&table, position)
            .map_err(|_| Error::unsupported("a drop that cascades to a partition key"))?;
        let title = format!("column {} of table {}", table.columns[position].name, table.name);
        self.drop_views(&self.views_of_column(&table, position), &title, cascades).await?;
        let stored = self.namespace().stored();
        let reads_column = |query: &View| reads_column(&stored, query, oid, position);
        self.drop_policies(&stored, reads_column, &title, cascades)?;
        for generated in self.generated_from(&table, position)? {
            self.cascade(cascades, &title, format!("column {}", table.columns[generated].name))?;
            // A generated column has no generated dependents, so this recursion ends there.
            Box::pin(self.drop_column(oid, generated, true)).await?;
        }
        self.lock_table(oid).await?;
        let table = self.table(oid)?;
        let rules = self.rules(&table)?;
        let reads = |expr: &Expr| expr.columns().contains(&position);
        self.drop_foreign_keys(
            &|child, key| child.oid == oid && key.columns.contains(&position),
            true,
            "",
        )?;
        for (index, rule) in table.indexes.iter().zip(&rules.indexes) {
            if rule.keys.iter().chain(&rule.predicate).any(reads)
                || index.included.contains(&position)
            {
                self.drop_index(oid, index, cascades).await?;
            }
        }
        for partition in self.catalog().partitions(&table) {
            // The drop of a type may have reached the partition first.
            if let Ok(own) = partition.column(&table.columns[position].name) {
                Box::pin(self.drop_column(partition.oid, own, cascades)).await?;
            }
        }
        self.edit_table(oid, |it| {
            let mut checks = rules.checks.iter();
            it.checks.retain(|_| !checks.next().is_some_and(reads));
            let name = format!("........pg.dropped.{}........", position + 1);
            it.columns[position] =
                Column { is_dropped: true, ..Column::new(&name, it.columns[position].ty(), -1) };
        })?;
        for sequence in self.catalog().sequences().filter(|it| it.owner == Some((oid, position))) {
            self.drop_views(&self.views_of(sequence.oid), &title, cascades).await?;
            self.drop_sequence(sequence);
        }
        Ok(())
    }

    async fn add_filled_column(
        &mut self,
        oid: u32,
        new: &ast::Column,
        is_optional: bool,
    ) -> Result<()> {
        let Some(position) = self.add_column(oid, new, is_optional)? else { return Ok(()) };
        if let (Some(expr), true) = (&new.default, new.is_generated) {
            self.set_generation(oid, position, expr)?;
        }
        self.fill_column(oid, position).await?;
        self.pass_column_down(&*self.table(oid)?, position).await?;
        for (name, constraint) in &new.constraints {
            self.add_constraint(oid, name.as_deref(), constraint, false).await?;
        }
        Ok(())
    }

    /// Gives the existing rows their value of a new column, and checks it.
    pub(super) async fn fill_column(&mut self, oid: u32, position: usize) -> Result<()> {
        let table = self.table(oid)?;
        let column = &table.columns[position];
        let mut default = None;
        if column.default.is_some() || column.is_not_null || column.domain.is_some() {
            default = Some(self.rules(&table)?.defaults.remove(position));
        }
        if let Some(expr) = &default
            && let Some(value) = Box::pin(self.missing_value(&table, column, expr)).await?
        {
            let missing = if value.is_null() { None } else { Some(Datum(value)) };
            return self.edit_table(oid, |it| it.columns[position].missing = missing).map(drop);
        }
        let is_filled = Box::pin(self.stage_column(&table, position, default.as_ref())).await?;
        if let Some(default) = default
            && !is_filled
        {
            self.rewrite(oid, &[(position, default)]).await?;
        }
        Ok(())
    }

    fn set_default(
        &mut self,
        table: &Table,
        position: usize,
        expr: Option<&ast::Expr>,
    ) -> Result<()> {
        let column = &table.columns[position];
        if column.identity.is_some() || column.is_generated {
            let (name, table) = (&column.name, &table.name);
            fail!(
                SYNTAX,
                "column \"{name}\" of relation \"{table}\" is an identity or is generated"
            );
        }
        let text = expr.map(|it| self.default_text(column, it)).transpose()?;
        self.edit_table(table.oid, |it| it.columns[position].default = text).map(drop)
    }

    fn drop_generation(&mut self, table: &Table, position: usize, is_optional: bool) -> Result<()> {
        let column = &table.columns[position];
        if !column.is_generated {
            let message = format!("column \"{}\" is not a stored generated column", column.name);
            return self.skip(is_optional, code::PREREQUISITE, message);
        }
        self.edit_table(table.oid, |it| {
            it.columns[position].is_generated = false;
            it.columns[position].default = None;
        })?;
        Ok(())
    }

    async fn set_not_null(
        &mut self,
        table: &Table,
        position: usize,
        is_not_null: bool,
    ) -> Result<()> {
        let column = &table.columns[position];
        if is_not_null {
            let error = error!(
                NOT_NULL,
                "column \"{}\" of relation \"{}\" contains null values", column.name, table.name
            );
            self.validate(
                table,
                &Expr::Not(Expr::IsNull(Expr::Column(position).into()).into()),
                error,
            )
            .await?;
        } else if column.identity.is_some()
            || table
                .declared_primary_key()
                .and_then(|it| it.columns())
                .is_some_and(|it| it.contains(&position))
        {
            fail!(
                TABLE_DEFINITION,
                "column \"{}\" is in a primary key or is an identity column",
                column.name
            );
        }
        self.edit_table(table.oid, |it| it.columns[position].is_not_null = is_not_null).map(drop)
    }

    /// Gives a column the type of another with the same name.
    async fn set_type(
        &mut self,
        table: &Arc<Table>,
        typed: Column,
        using: Option<&ast::Expr>,
    ) -> Result<()> {
        self.check_tids(&table.properties, std::slice::from_ref(&typed))?;
        let position = table.column(&typed.name)?;
        let old = &table.columns[position];
        let Column { type_oid, modifier, domain, collation, .. } = typed;
        let new = Column { type_oid, modifier, domain, collation, ..old.clone() };
        // Migrations write `USING id::bigint`, which keeps the values wherever no USING would.
        let is_plain_cast = matches!(using, Some(ast::Expr::Cast(inner, to))
            if *to == (new.ty(), modifier)
                && matches!(&**inner, ast::Expr::Column(None, name, _) if *name == old.name));
        self.check_new_type(table, position, using.is_some() && !is_plain_cast)?;
        if let Some(sequence) = self.identity_sequence(table, position) {
            let options = SequenceOptions { ty: Some(new.ty()), ..Default::default() };
            self.alter_sequence(&sequence, &options).await?;
        }
        let own = ast::Expr::Column(None, old.name.clone(), 1);
        let expr = self.bind(|it| {
            it.over_table(table, using.unwrap_or(&own)).and_then(|typed| it.assign(typed, &new))
        })?;
        self.edit_table(table.oid, |it| it.columns[position] = new)?;
        self.check_indexes(table.oid)?;
        self.check_generations(table.oid)?;
        self.rewrite(table.oid, &[(position, expr)]).await
    }

    fn check_new_type(
        &mut self,
        table: &Arc<Table>,
        position: usize,
        has_using: bool,
    ) -> Result<()> {
        self.check_not_in_key(table, position)?;
        self.refuse_views(table, position)?;
        let stored = self.namespace().stored();
        self.refuse_policies(
            |query| reads_column(&stored, query, table.oid, position),
            "changing the type of a column that a policy uses",
        )?;
        let old = &table.columns[position];
        if !self.generated_from(table, position)?.is_empty() {
            fail!(UNSUPPORTED, "cannot alter type of a column used by a generated column");
        } else if old.is_generated && has_using {
            return Err(Error::unsupported("USING for a generated column"));
        }
        Ok(())
    }

    /// Checks the foreign keys of the columns whose types a statement has changed. Both sides of a
    /// key may change, so this follows all its alterations.
    pub(super) async fn recheck_foreign_keys(
        &mut self,
        old: &Table,
        alterations: &[Alteration],
    ) -> Result<()> {
        let catalog = self.catalog();
        for (name, using) in alterations.iter().filter_map(conversion) {
            let (before, after) = (old.column(name)?, catalog.table(old.oid)?);
            let keeps_values =
                using.is_none() && keeps_values(&old.columns[before], &after.columns[before]);
            let family = catalog.family(old.oid);
            let is_changed = |oid: u32, columns: &[usize]| {
                let table = family.iter().find(|it| it.oid == oid);
                table.is_some_and(|it| columns.iter().any(|own| it.columns[*own].name == *name))
            };
            for (child, key) in catalog.foreign_keys() {
                if is_changed(child.oid, &key.columns)
                    || is_changed(key.parent, &key.parent_columns)
                {
                    self.recheck_foreign_key(child, key, keeps_values).await?;
                }
            }
        }
        Ok(())
    }

    async fn recheck_foreign_key(
        &mut self,
        child: &Table,
        key: &ForeignKey,
        keeps_values: bool,
    ) -> Result<()> {
        let mixes_padding = check_types(child, &*self.table(key.parent)?, key)?;
        self.fence_family(key.parent)?;
        let child = self.edit_table(child.oid, |table| {
            for own in table.foreign_keys.iter_mut().filter(|it| it.oid == key.oid) {
                own.mixes_padding = mixes_padding;
            }
        })?;
        if !keeps_values && !key.is_not_valid {
            self.validate_constraint(&child, &key.name).await?;
        }
        Ok(())
    }

    fn rename_column(&mut self, table: &Table, position: usize, name: &str) -> Result<()> {
        self.check_column_name(name)?;
        if table.column(name).is_ok() {
            fail!(
                DUPLICATE_COLUMN,
                "column \"{name}\" of relation \"{}\" already exists",
                table.name
            );
        }
        let stored = self.namespace().stored();
        let views = self.views_of(table.oid);
        for view in &views {
            let origin = (table.oid, position as i16 + 1);
            if let Some(text) = with_renamed_column(&stored, view, origin, name) {
                self.set_query_text(view.oid, text);
            }
        }
        let mut renamed = table.clone();
        renamed.columns[position].name = name.into();
        let columns = renamed.quoted_columns();
        for text in renamed.texts() {
            *text = self.deparse_over(&columns, &self.bind(|it| it.stored(table, text))?.expr)?;
        }
        self.edit_table(table.oid, |it| *it = renamed)?;
        self.rewrite_policies(&stored, |query| {
            let origin = (table.oid, position as i16 + 1);
            Ok(with_renamed_column(&stored, query, origin, name).unwrap_or_default())
        })?;
        self.refuse_broken_views(&stored, &views)
    }

    fn refuse_views(&self, table: &Table, position: usize) -> Result<()> {
        match self.views_of_column(table, position).first() {
            Some(view) => Err(Error::unsupported("changing the type of a column that a view uses")
                .with_hint(format!("Drop the view \"{}\" first.", view.name))),
            None => Ok(()),
        }
    }

    /// Returns the generated columns that read a column.
    fn generated_from(&mut self, table: &Arc<Table>, position: usize) -> Result<Vec<usize>> {
        let generated = self.rules(table)?.generated.into_iter();
        Ok(generated.filter(|it| it.1.columns().contains(&position)).map(|it| it.0).collect())
    }
}

fn reads_column(stored: &Arc<Namespace>, query: &View, table: u32, position: usize) -> bool {
    StoredText::View(query).analyze(stored).columns.contains(&(table, position as i16 + 1))
}

/// Returns the column whose type an alteration changes, and the expression of USING.
pub(super) fn conversion(alteration: &Alteration) -> Option<(&String, Option<&ast::Expr>)> {
    match alteration {
        Alteration::SetType(name, _, using)
        | Alteration::SetUserType(name, _, using)
        | Alteration::SetCollatedType(name, _, _, using)
        | Alteration::SetCollatedUserType(name, _, _, using) => Some((name, using.as_ref())),
        _ => None,
    }
}

/// Returns whether a change of a column's type changes no value. A modifier can round or cut
/// values, unless it is a greater length.
fn keeps_values(old: &Column, new: &Column) -> bool {
    let is_wider = new.modifier < 0
        || new.modifier == old.modifier
        || new.ty().is_string() && (0..new.modifier).contains(&old.modifier);
    is_wider && old.ty().is_stored_as(new.ty())
}
