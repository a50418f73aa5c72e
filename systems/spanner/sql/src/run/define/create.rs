//! Creates tables and their columns.

use spanner_syntax::ast::{self, Alteration, Constraint, Included, UserType};
use spanner_values::{Error, Expr, Result, Type, Volatility, code, fail};

use super::places::Place;
use crate::bind::{Binder, check_column_name};
use crate::catalog::{Column, Derivation, Properties, Relation, Table, TypeOid, is_collatable};
use crate::logical::Field;
use crate::run::{Context, SessionState, Spool};

/// PostgreSQL's limit, which also counts dropped columns.
pub(super) const MAX_COLUMNS: usize = 1600;

impl Context {
    pub(super) async fn create_table(&mut self, place: &Place, parts: &[Alteration]) -> Result<()> {
        // The new table must not hide the one that LIKE names.
        let before = self.namespace();
        let oid = self.new_table(place, Vec::new())?;
        let mut constraints = Vec::new();
        let mut generated = Vec::new();
        let mut models = Vec::new();
        for part in parts {
            match part {
                Alteration::AddColumn { column, .. } => {
                    let position = self.add_column(oid, column, false)?;
                    if column.is_generated {
                        generated.extend(position.zip(column.default.as_ref()));
                    }
                    constraints.extend(column.constraints.iter().map(|it| (&it.0, &it.1)));
                }
                // A new table has no rows that could violate it.
                Alteration::AddConstraint(name, Constraint::NotValid(constraint)) => {
                    constraints.push((name, constraint))
                }
                Alteration::AddConstraint(name, constraint) => constraints.push((name, constraint)),
                Alteration::Like(source, has_defaults) => {
                    let included = if *has_defaults { &[Included::Defaults][..] } else { &[] };
                    self.copy_columns(oid, (&before, source), included)?
                }
                Alteration::LikeIncluding(source, included) => {
                    self.copy_columns(oid, (&before, source), included)?;
                    models.extend(before.find_table(source).ok().map(|it| (it.clone(), included)));
                }
                Alteration::PartitionOf(parent, _) => self.inherit_columns(oid, parent)?,
                Alteration::ColumnOptions(column) => {
                    self.set_column_options(oid, column)?;
                    constraints.extend(column.constraints.iter().map(|it| (&it.0, &it.1)));
                }
                Alteration::PartitionBy(..) => {}
                _ => self.set_table_option(oid, part)?,
            }
        }
        // An expression may read a column that is declared after its own.
        for (position, expr) in generated {
            self.set_generation(oid, position, expr)?;
        }
        self.partition_new_table(oid, parts).await?;
        for (source, included) in models {
            self.copy_constraints(oid, &source, included).await?;
        }
        // A foreign key may refer to a key of this table that is declared after it.
        constraints.sort_by_key(|it| match without_timing(it.1) {
            Constraint::Unique(_, true) | Constraint::Indexed(_, true) => 0,
            Constraint::Foreign { .. } => 2,
            _ => 1,
        });
        for (name, constraint) in constraints {
            self.add_constraint(oid, name.as_deref(), constraint, false).await?;
        }
        Ok(())
    }

    /// Returns the number of rows, if the query has run.
    pub(super) async fn create_table_from(
        &mut self,
        new: &ast::TableFromQuery,
    ) -> Result<Option<usize>> {
        let Some(place) = self.free_place(&new.name, new.is_optional)? else { return Ok(None) };
        let mut columns = Vec::new();
        let mut domains = Vec::new();
        let types = self.frame.parameter_types.clone();
        let mut plan = |binder: &mut Binder| {
            binder.give_parameters(&types);
            let bound = binder.settled_query(&new.query)?;
            columns = columns_of(&bound.fields, &new.columns)?;
            columns.iter().try_for_each(|it| check_storable(it.ty()))?;
            set_collations(&mut columns, bound.fields.iter().map(|it| it.collation))?;
            binder.check_result_collations(&bound.fields)?;
            let domain = |it: &Field| {
                let declared = it.value.declared?;
                binder.catalog.domain_oid(Some(TypeOid::new(declared).scalar())).and(Some(declared))
            };
            domains = Vec::from_iter(bound.fields.iter().map(domain));
            Ok(bound.select.into())
        };
        let mut rows = Spool::default();
        if new.has_data {
            rows = self.rows_of(plan).await?;
        } else {
            self.bind(&mut plan)?;
        }
        columns.iter().try_for_each(|it| self.check_column_name(&it.name))?;
        let oid = self.new_table(&place, columns)?;
        new.parts.iter().try_for_each(|part| self.set_table_option(oid, part))?;
        let rules = self.state.rules(&self.state.table(oid)?)?;
        let count = self.insert_spool(&rules, rows).await?;
        // The domains come after the rows, since an outer join can give any of them a NULL.
        if domains.iter().any(Option::is_some) {
            let catalog = self.transaction.snapshot.catalog.clone();
            self.edit_table(oid, |table| {
                for (column, domain) in table.columns.iter_mut().zip(domains) {
                    column.domain = domain;
                    if let Some(element) =
                        column.element_domain().and_then(|it| catalog.object(it)?.domain())
                    {
                        column.modifier = element.base.modifier;
                    }
                }
            })?;
        }
        Ok(new.has_data.then_some(count))
    }
}

impl SessionState {
    /// Adds a column without its constraints and its generation, and returns its position.
    pub(super) fn add_column(
        &mut self,
        oid: u32,
        new: &ast::Column,
        is_optional: bool,
    ) -> Result<Option<usize>> {
        let typed = self.typed_column(&new.name, new.ty, new.user_type.as_ref())?;
        self.check_column_name(&new.name)?;
        let mut column = self.collated(typed, new.collation.as_deref())?;
        // Every dump turns this setting off. Its application expects to sort such a column.
        if column.has_language() && self.settings.get("check_function_bodies")? == "off" {
            let feature = format!("restoring column \"{}\" with its collation", new.name);
            let hint = "Text sorts by code points here. If the application can accept that order, \
                remove the COLLATE clause from the dump.";
            return Err(Error::unsupported(feature).with_hint(hint));
        }
        column.is_not_null = new.is_not_null || new.sequence.is_some();
        column.is_generated = new.is_generated;
        if let (Some(expr), false) = (&new.default, new.is_generated) {
            column.default = Some(self.default_text(&column, expr)?);
        }
        let Some(position) = self.append_column(oid, column, is_optional)? else { return Ok(None) };
        if let Some((identity, options)) = &new.sequence {
            self.add_column_sequence(oid, position, *identity, options)?;
        }
        Ok(Some(position))
    }

    pub(super) fn check_column_name(&self, name: &str) -> Result<()> {
        if self.is_lenient { Ok(()) } else { check_column_name(name) }
    }

    /// Gives a new column the collation that it declares.
    pub(super) fn collated(&self, column: Column, collation: Option<&str>) -> Result<Column> {
        if collation.is_some() && !is_collatable(column.ty()) && !self.is_lenient {
            fail!(TYPE_MISMATCH, "collations are not supported by type {}", column.ty());
        }
        column.with_collation(collation)
    }

    /// Returns a column that has only a name and a type.
    pub(super) fn typed_column(
        &self,
        name: &str,
        (ty, modifier): ast::TypeName,
        user_type: Option<&UserType>,
    ) -> Result<Column> {
        let Some(UserType { name: type_name, is_array }) = user_type else {
            return check_storable(ty).map(|()| Column::new(name, ty, modifier));
        };
        let names = self.namespace();
        if let Some((_, ty)) = user_type.and_then(|it| names.find_citext(it)) {
            return Ok(Column::new(name, ty, -1));
        }
        let object = names.find_type(type_name)?;
        if names.catalog.is_temporary(&object.properties) {
            return Err(Error::unsupported("a temporary type"));
        } else if object.composite().is_some() {
            return Err(Error::unsupported(
                "a column, a domain or an attribute of a composite type",
            ));
        }
        Ok(match object.domain() {
            Some(domain) => {
                let ty = if *is_array { domain.base.ty().array() } else { Some(domain.base.ty()) };
                let ty = ty.ok_or_else(|| Error::unsupported("an array of this domain"))?;
                let base = Column::new(name, ty, domain.base.modifier);
                Column {
                    domain: Some(TypeOid::new(object.oid).array_if(*is_array)),
                    collation: domain.base.collation.clone(),
                    ..base
                }
            }
            None if *is_array => {
                Column::new(name, Type::Enum(object.oid).array().expect("An enum has arrays."), -1)
            }
            None => Column::new(name, Type::Enum(object.oid), -1),
        })
    }

    pub(super) fn default_text(&self, column: &Column, expr: &ast::Expr) -> Result<String> {
        let table = Table::default();
        self.deparse(&table, &self.column_value(&table, column, expr)?)
    }

    /// Gives a generated column its expression.
    pub(super) fn set_generation(
        &mut self,
        oid: u32,
        position: usize,
        expr: &ast::Expr,
    ) -> Result<()> {
        let table = self.table(oid)?;
        let expr = self.column_value(&table, &table.columns[position], expr)?;
        let text = self.deparse(&table, &expr)?;
        let table = self.edit_table(oid, |it| it.columns[position].default = Some(text))?;
        if let Some(other) = expr.columns().into_iter().find(|it| table.columns[*it].is_generated) {
            let name = &table.columns[other].name;
            fail!(
                OBJECT_DEFINITION,
                "cannot use generated column \"{name}\" in a generation expression"
            );
        }
        self.check_generations(oid)
    }

    /// Fails unless the generated columns of a table, with their conversions, are immutable.
    pub(super) fn check_generations(&mut self, oid: u32) -> Result<()> {
        let rules = self.rules(&self.table(oid)?)?;
        for (_, expr) in &rules.generated {
            super::routine_uses::refuse_immutable_routine(expr, "a generated column")?;
        }
        if rules.generated.iter().any(|it| it.1.volatility() != Volatility::Immutable) {
            fail!(OBJECT_DEFINITION, "generation expression is not immutable");
        }
        Ok(())
    }

    /// Binds a value for a column. Only a literal gets the column's type at once.
    fn column_value(&self, table: &Table, column: &Column, expr: &ast::Expr) -> Result<Expr> {
        self.bind(|binder| {
            let typed = binder.over_table(table, expr)?;
            let converted = binder.assign(typed.clone(), column)?;
            Ok(if typed.ty == Type::Unknown { converted } else { typed.expr })
        })
    }

    pub(super) fn append_column(
        &mut self,
        oid: u32,
        column: Column,
        is_optional: bool,
    ) -> Result<Option<usize>> {
        let table = self.table(oid)?;
        if table.column(&column.name).is_ok() {
            let message =
                format!("column \"{}\" of relation \"{}\" already exists", column.name, table.name);
            return self.skip(is_optional, code::DUPLICATE_COLUMN, message).map(|()| None);
        } else if table.columns.len() == MAX_COLUMNS {
            fail!(TOO_MANY_COLUMNS, "tables can have at most {MAX_COLUMNS} columns");
        }
        self.check_tids(&table.properties, std::slice::from_ref(&column))?;
        // It may be a copy from another table.
        let column = Column { missing: None, ..column };
        self.edit_table(oid, |it| it.columns.push(column)).map(|_| Some(table.columns.len()))
    }

    /// Fails if a permanent table would hold a `tid`, whose text no dump could restore.
    pub(super) fn check_tids(&self, table: &Properties, columns: &[Column]) -> Result<()> {
        if columns.iter().any(|it| it.ty().scalar() == Type::Tid)
            && !self.catalog().is_temporary(table)
        {
            return Err(Error::unsupported("a column of the type tid in a permanent table")
                .with_hint("Use a temporary table, or store the primary key."));
        }
        Ok(())
    }

    pub(super) fn new_table(&mut self, place: &Place, columns: Vec<Column>) -> Result<u32> {
        self.claim(place)?;
        let oid = self.new_oid();
        // An interrupted restore may have left keys here. Reads of the new table also need no call.
        self.transaction.buffer.clear(&oid.to_be_bytes());
        let properties = self.new_properties(place.schema);
        self.check_tids(&properties, &columns)?;
        let table =
            Table { oid, name: place.name.clone(), columns, properties, ..Table::default() };
        self.put(Relation::Table(table.into()));
        Ok(oid)
    }
}

fn without_timing(constraint: &Constraint) -> &Constraint {
    if let Constraint::Deferrable(inner, _) = constraint { inner } else { constraint }
}

pub(super) fn check_storable(ty: Type) -> Result<()> {
    let base = if let Type::Array(element) = ty { *element } else { ty };
    // The OID of a configuration never changes.
    let is_name = base.is_oid_alias() && base != Type::Regconfig;
    if !base.is_ordered() || base.element().is_some() || is_name {
        return Err(Error::unsupported(format!("a column of the type {ty}")));
    }
    Ok(())
}

pub(super) fn columns_of(fields: &[Field], names: &[String]) -> Result<Vec<Column>> {
    if names.len() > fields.len() {
        fail!(SYNTAX, "more column names than columns are specified");
    }
    let mut columns: Vec<Column> = Vec::new();
    for (index, field) in fields.iter().enumerate() {
        let name = names.get(index).unwrap_or(&field.name);
        if columns.iter().any(|it| it.name == *name) {
            fail!(DUPLICATE_COLUMN, "column \"{name}\" specified more than once");
        }
        columns.push(Column::new(name, field.value.ty, field.value.modifier));
    }
    Ok(columns)
}

/// Gives the columns of a new table the collations of the query that fills it.
pub(super) fn set_collations(
    columns: &mut [Column],
    collations: impl IntoIterator<Item = Derivation>,
) -> Result<()> {
    for (column, collation) in columns.iter_mut().zip(collations) {
        if collation == Derivation::Unknown {
            return Err(Error::unsupported("a column with the collation of a record's field"));
        }
        *column = std::mem::take(column).with_collation(collation.ascii_name())?;
    }
    Ok(())
}
