//! Adds indexes, and fills them.

use spanner_syntax::ast::{self, Name};
use spanner_values::{Error, Expr, Result, Type, Volatility, fail};

use super::decoded;
use super::methods::{check_class, find_method, set_parameters};
use crate::bind::Typed;
use crate::catalog::{Index, Key, Method, Table, index_prefix};
use crate::run::Context;

/// PostgreSQL's limit.
const MAX_INDEX_KEYS: usize = 32;

#[derive(Clone, Copy, PartialEq)]
pub enum Purpose {
    Plain,
    Unique,
    PrimaryKey,
}

impl Purpose {
    pub fn of_constraint(is_primary: bool) -> Purpose {
        if is_primary { Purpose::PrimaryKey } else { Purpose::Unique }
    }
}

impl Context {
    /// Runs CREATE INDEX.
    pub(super) async fn create_index(
        &mut self,
        table: &Name,
        is_optional: bool,
        new: &ast::Index,
    ) -> Result<()> {
        let table = self.own_table(table)?;
        let schema = table.properties.schema;
        self.check_creation(schema)?;
        if let Some(name) = &new.name
            && !self.is_free(schema, name, is_optional)?
        {
            return Ok(());
        }
        self.add_index(table.oid, new, Purpose::Plain).await
    }

    pub(super) async fn add_index(
        &mut self,
        oid: u32,
        new: &ast::Index,
        purpose: Purpose,
    ) -> Result<()> {
        let table = self.table(oid)?;
        let is_primary = purpose == Purpose::PrimaryKey;
        let (mut index, stem) = self.bind_index(&table, new)?;
        let is_unused = |number: &u8| table.indexes.iter().all(|it| it.number != *number);
        let number = (u8::from(!is_primary)..=u8::MAX).find(is_unused);
        if number.is_none() || index.keys.len() + index.included.len() > MAX_INDEX_KEYS {
            fail!(
                LIMIT_EXCEEDED,
                "a table may have 255 secondary indexes of {MAX_INDEX_KEYS} keys each"
            );
        } else if is_primary && number != Some(0) {
            fail!(
                TABLE_DEFINITION,
                "multiple primary keys for table \"{}\" are not allowed",
                table.name
            );
        }
        let stem = Vec::from_iter(stem.iter().map(String::as_str));
        index.name = match (&new.name, purpose) {
            (Some(name), _) => name.clone(),
            (None, Purpose::Plain) => self.choose_name(&table, &stem, "idx")?,
            (None, Purpose::Unique) => self.choose_name(&table, &stem, "key")?,
            (None, Purpose::PrimaryKey) => self.choose_name(&table, &[], "pkey")?,
        };
        index.oid = self.new_oid();
        index.number = number.unwrap_or_default();
        index.is_constraint = purpose != Purpose::Plain;
        self.edit_table(oid, |table| {
            for column in index.columns().unwrap_or_default() {
                table.columns[column].is_not_null |= is_primary;
            }
            table.indexes.push(index);
        })?;
        if is_primary { self.rewrite(oid, &[]).await } else { self.fill_index(oid).await }
    }

    /// Makes a unique index that of a constraint, which gives it its name.
    pub(super) async fn adopt_index(
        &mut self,
        table: &Table,
        index: &str,
        name: Option<&str>,
        purpose: Purpose,
    ) -> Result<()> {
        let Some(place) = table.indexes.iter().position(|it| it.name == index) else {
            fail!(UNDEFINED_OBJECT, "index \"{index}\" does not exist on table \"{}\"", table.name);
        };
        let old = &table.indexes[place];
        let is_plain = old.classes.is_empty() && old.keys.iter().all(|it| it.1 == 0);
        let columns = old.columns().unwrap_or_default();
        if old.is_constraint {
            fail!(PREREQUISITE, "index \"{index}\" is already associated with a constraint");
        } else if !old.is_unique || old.predicate.is_some() || columns.is_empty() || !is_plain {
            fail!(WRONG_OBJECT, "\"{index}\" is not a plain unique index of columns");
        } else if purpose == Purpose::PrimaryKey && table.primary_key().is_some() {
            fail!(
                TABLE_DEFINITION,
                "multiple primary keys for table \"{}\" are not allowed",
                table.name
            );
        }
        let name = name.unwrap_or(index);
        if name != index {
            self.rename_index(table, old.oid, name)?;
        }
        self.edit_table(table.oid, |it| {
            it.indexes[place].is_constraint = true;
            if purpose == Purpose::PrimaryKey {
                it.indexes[place].number = 0;
                columns.iter().for_each(|column| it.columns[*column].is_not_null = true);
            }
        })?;
        if purpose == Purpose::PrimaryKey { self.rewrite(table.oid, &[]).await } else { Ok(()) }
    }

    /// Fails unless the indexes of a table still fit the types of its columns.
    pub(super) fn check_indexes(&mut self, oid: u32) -> Result<()> {
        let table = self.table(oid)?;
        for (index, rule) in table.indexes.iter().zip(self.rules(&table)?.indexes) {
            rule.keys.iter().chain(&rule.predicate).try_for_each(check_immutable)?;
            for (place, ty) in rule.types.iter().enumerate() {
                check_class(
                    index.method,
                    *ty,
                    index.classes.get(place).and_then(Option::as_deref),
                )?;
            }
        }
        Ok(())
    }

    /// Returns an index without its identity, and the words for a name.
    fn bind_index(&self, table: &Table, new: &ast::Index) -> Result<(Index, Vec<String>)> {
        let method = find_method(new.method.as_deref())?;
        check_abilities(method, new)?;
        let mut index = Index { method, is_unique: new.is_unique, ..Index::default() };
        let mut stem = Vec::new();
        for (place, key) in new.keys.iter().enumerate() {
            let Typed { expr, ty, .. } = self.bind(|it| it.over_table(table, &key.expr))?;
            check_immutable(&expr)?;
            let class = new.classes.get(place).and_then(Option::as_deref);
            index.classes.push(check_class(method, ty, class)?);
            stem.push(match expr {
                Expr::Column(column) => table.columns[column].name.clone(),
                Expr::Call(it, _) if it.name.starts_with(char::is_alphabetic) => it.name.into(),
                _ => "expr".into(),
            });
            let stored = match expr {
                Expr::Column(column) => Key::Column(column),
                _ => Key::Expression(self.deparse(table, &expr)?),
            };
            index
                .keys
                .push((stored, u8::from(key.is_descending) | u8::from(key.has_nulls_first) << 1));
        }
        if index.classes.iter().all(Option::is_none) {
            index.classes.clear();
        }
        index.included = new.included.iter().map(|it| table.column(it)).collect::<Result<_>>()?;
        stem.extend(new.included.iter().cloned());
        set_parameters(&mut index.options, Some(method), &new.parameters)?;
        if let Some(predicate) = &new.predicate {
            let expr = self.bind(|binder| {
                let typed = binder.over_table(table, predicate)?;
                binder.require(typed, Type::Bool, "WHERE")
            })?;
            check_immutable(&expr)?;
            index.predicate = Some(self.deparse(table, &expr)?);
        }
        Ok((index, stem))
    }

    /// Writes the entries of a table's last index.
    async fn fill_index(&mut self, oid: u32) -> Result<()> {
        let table = self.table(oid)?;
        let (rules, last) = (self.rules(&table)?, table.indexes.len() - 1);
        self.transaction.buffer.clear(&index_prefix(oid, table.indexes[last].number));
        if !rules.indexes[last].has_entries {
            return Ok(());
        }
        for (key, value) in self.entries_of(oid).await? {
            self.index_row(&rules, last, key, &decoded(&table, &value)?)?;
            self.tick(1).await?;
        }
        Ok(())
    }
}

fn check_immutable(expr: &Expr) -> Result<()> {
    if expr.volatility() != Volatility::Immutable {
        fail!(OBJECT_DEFINITION, "functions in index expression must be marked IMMUTABLE");
    }
    Ok(())
}

fn check_abilities(method: Method, index: &ast::Index) -> Result<()> {
    let feature = match method {
        Method::Btree => return Ok(()),
        _ if index.is_unique => "a unique index",
        _ if index.keys.iter().any(|it| it.is_descending || it.has_nulls_first) => "an order",
        _ if method != Method::Gist && !index.included.is_empty() => "INCLUDE",
        Method::Hash if index.keys.len() > 1 => "an index of several columns",
        _ => return Ok(()),
    };
    Err(Error::unsupported(format!("{feature} with the access method {}", method.name())))
}
