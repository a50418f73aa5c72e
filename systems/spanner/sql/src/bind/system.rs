//! The system's tables in FROM, and the columns `tableoid`, `ctid` and `xmax`.
//!
//! `xmax` exists only in RETURNING of an INSERT, where it is 0 for a new row and 1 for one that
//! ON CONFLICT has updated.

use spanner_syntax::ast::Alias;
use spanner_values::{Error, Expr, Result, Type, fail, overloads};

use super::from::stored_fields;
use super::{Binder, Level};
use crate::catalog::{SystemTable, Table};
use crate::logical::{Field, FromItem, Query, Source, Typed, row_address};

/// The number of `ctid` in `attnum`.
const CTID_NUMBER: i16 = -1;

impl Level {
    /// Returns the column `ctid` or `xmax` of one of its tables, if a name means it.
    pub(super) fn system_column(&self, table: Option<&str>, name: &str) -> Result<Option<Field>> {
        let mut found = self.system_columns.iter().filter(|(alias, field)| {
            field.name == name && table.is_none_or(|it| it == alias) && self.table(alias).is_some()
        });
        match (found.next(), found.next()) {
            (None, _) => Ok(None),
            (_, Some(_)) => fail!(AMBIGUOUS_COLUMN, "column reference \"{name}\" is ambiguous"),
            _ if name == "ctid" && self.clause == Some("RETURNING") => {
                Err(Error::unsupported("ctid in RETURNING"))
            }
            (Some((_, field)), None) => Ok(Some(field.clone())),
        }
    }
}

impl Binder<'_> {
    /// Adds a table of the system. The column after its own is `tableoid`, which `*` leaves out.
    pub(super) fn system_table(
        &mut self,
        table: &'static SystemTable,
        alias: &Alias,
    ) -> Result<FromItem> {
        if self.variables.is_some()
            && ["pg_cursors", "pg_prepared_statements"].contains(&table.name)
        {
            return Err(Error::unsupported(format!("{} inside a routine", table.name)));
        } else if table.is_secret() && !self.names.is_superuser(self.role) {
            fail!(PRIVILEGE, "permission denied for table {}", table.name);
        }
        self.footprint.reads_catalog = true;
        self.footprint.has_system_table = true;
        self.declare_rows(alias, table.oid);
        if let Some(item) = self.system_view(table, alias)? {
            return Ok(item);
        }
        let mut fields = stored_fields(table.oid, &table.columns);
        for (place, function) in &table.computed {
            let call = Expr::Call(&overloads(function)[0], vec![Expr::Column(*place)]);
            fields[*place].value.expr = call;
        }
        let columns = self.add_fields(alias, fields, table.columns.len() + 1)?;
        self.level().table_oids.push((alias.name.clone(), Expr::Column(columns.end - 1)));
        Ok(FromItem::new(Source::Query(Query::System(table)), columns))
    }

    /// Lets a stored table have `ctid` and `tableoid`, which come from the key in this column.
    pub(super) fn add_table_oid(&mut self, table: &Table, alias: &Alias, key: usize) {
        let mut field = Field::new("ctid", Typed::new(row_address(table, key), Type::Tid));
        field.origin = (table.oid, CTID_NUMBER);
        self.level().system_columns.push((alias.name.clone(), field));
        // Earlier releases let a column take the name.
        if table.columns.iter().all(|it| it.name != "tableoid") {
            let oid = Expr::Call(&overloads("key/table")[0], vec![Expr::Column(key)]);
            self.level().table_oids.push((alias.name.clone(), oid));
        }
    }

    /// Returns whether a variable, or a column of any enclosing query, has a name. Earlier releases
    /// had no `ctid` or `xmax`, so those yield to it. A computed `tid` does not count, as in
    /// `min(ctid) AS ctid`. Neither does a `bytea`, which that was in a view of release 5.
    pub(super) fn is_name_of_user(&mut self, name: &str) -> bool {
        let is_stored = |field: &Field| {
            let (relation, number) = field.origin;
            number > 0 && self.names.catalog.table(relation).is_ok()
        };
        let is_address = |field: &Field| matches!(field.value.ty, Type::Tid | Type::Bytea);
        let mut fields = self.levels.iter().flat_map(|it| &it.fields);
        fields.any(|it| it.name == name && (!is_address(it) || is_stored(it)))
            || self.variables.as_mut().is_some_and(|it| it.find(None, name).is_some())
    }

    /// Lets the table of an INSERT have `xmax`. An upsert puts it after the key.
    pub(super) fn add_xmax(&mut self, alias: &Alias) {
        let level = self.level();
        let choices = vec![Expr::Column(level.used.len()), Expr::Constant(0.into(), Type::Xid)];
        level.used.push(false);
        let field = Field::new("xmax", Typed::new(Expr::Coalesce(choices), Type::Xid));
        level.system_columns.push((alias.name.clone(), field));
    }

    /// Returns the column `tableoid` of a table in the innermost query, if a name means it.
    pub(super) fn table_oid(&mut self, table: Option<&str>, name: &str) -> Option<Field> {
        let level = self.levels.last()?;
        let is_meant = |alias: &str| table.map_or(level.tables.len() == 1, |it| it == alias);
        let mut all = level.table_oids.iter().filter(|(alias, _)| level.table(alias).is_some());
        let (_, expr) = all.find(|(alias, _)| name == "tableoid" && is_meant(alias))?;
        let field = Field::new(name, Typed::new(expr.clone(), Type::Oid));
        Some(self.reach(self.levels.len() - 1, field))
    }
}
