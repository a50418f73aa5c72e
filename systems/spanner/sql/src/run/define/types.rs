//! Enums and domains.
//!
//! A change of a type fences the tables that have it. So no node reads a label that it does not
//! know, or writes a row under the old checks.
//!
//! An array of a domain can be a column, but not the target of a cast or a parameter.

use std::sync::Arc;

use spanner_syntax::ast::{self, Alteration, Constraint, Name};
use spanner_values::{Enumeration, Error, LabelPlace, Result, code, fail, quote_name};

use super::constraint::{check_free, undefined_constraint};
use crate::catalog::{Check, Class, Domain, Kind, Object, Table};
use crate::run::{Context, SessionState};

impl SessionState {
    pub(super) fn create_enum(&mut self, name: &Name, labels: &[String]) -> Result<()> {
        let schema = self.type_schema(name)?;
        let mut enumeration = Enumeration::new(quote_name(&name.name));
        labels.iter().try_for_each(|label| enumeration.add(label, LabelPlace::Last))?;
        self.add_object(&name.name, self.new_properties(schema), Kind::Enum(enumeration));
        Ok(())
    }

    pub(super) fn create_domain(&mut self, name: &Name, column: &ast::Column) -> Result<()> {
        let schema = self.type_schema(name)?;
        let typed = self.typed_column(&column.name, column.ty, column.user_type.as_ref())?;
        let mut base = self.collated(typed, column.collation.as_deref())?;
        if base.domain.is_some() {
            return Err(Error::unsupported("a domain over a domain"));
        } else if base.has_language() {
            return Err(Error::unsupported("a domain with the collation of a language"));
        } else if column.sequence.is_some() || column.is_generated {
            fail!(SYNTAX, "a domain cannot be generated");
        }
        base.is_not_null = column.is_not_null;
        base.default =
            column.default.as_ref().map(|it| self.default_text(&base, it)).transpose()?;
        let mut table = Table { name: name.name.clone(), columns: vec![base], ..Table::default() };
        for (name, constraint) in &column.constraints {
            self.add_domain_check(&mut table, name.as_deref(), constraint)?;
        }
        self.add_object(
            &name.name,
            self.new_properties(schema),
            Kind::Domain(Domain::from_table(table)),
        );
        Ok(())
    }

    /// Replaces the definition of a domain, if that differs.
    pub(super) fn set_domain(&mut self, oid: u32, domain: Domain) -> Result<()> {
        if self.catalog().object(oid).and_then(Object::domain).is_some_and(|old| *old != domain) {
            self.edit_object(oid, |it| it.kind = Kind::Domain(domain));
            self.fence_type(oid)?;
        }
        Ok(())
    }

    pub(super) fn type_schema(&mut self, name: &Name) -> Result<u32> {
        let schema = self.creation_schema(name.schema.as_deref())?;
        if self.catalog().object(schema).is_some_and(Object::is_temporary_schema) {
            return Err(Error::unsupported("a temporary type"));
        }
        self.is_free_object(Class::Type(schema), &name.name, false).map(|_| schema)
    }

    fn move_type(&mut self, object: &Object, schema: u32, name: &str) -> Result<()> {
        self.is_free_object(Class::Type(schema), name, false)?;
        let before = self.namespace().stored();
        self.edit_object(object.oid, |it| {
            it.name = name.into();
            it.properties.schema = schema;
            if let Kind::Enum(labels) = &mut it.kind {
                labels.name = quote_name(name);
            }
        });
        self.respell_references(&before, Some(&object.name))
    }

    fn alter_enum(
        &mut self,
        oid: u32,
        mut labels: Enumeration,
        alteration: &Alteration,
    ) -> Result<()> {
        match alteration {
            Alteration::AddLabel { label, is_optional, .. } if labels.parse(label).is_ok() => {
                let message = format!("enum label \"{label}\" already exists");
                return self.skip(*is_optional, code::DUPLICATE_OBJECT, message);
            }
            Alteration::AddLabel { label, neighbour, .. } => {
                let place = match neighbour {
                    Some((other, true)) => LabelPlace::After(other),
                    Some((other, false)) => LabelPlace::Before(other),
                    None => LabelPlace::Last,
                };
                labels.add(label, place)?;
            }
            Alteration::RenameLabel(old, new) => labels.rename(old, new)?,
            _ => fail!(WRONG_OBJECT, "{} is not a domain", labels.name),
        }
        let before = self.namespace().stored();
        self.edit_object(oid, |it| it.kind = Kind::Enum(labels));
        if let Alteration::RenameLabel(..) = alteration {
            self.respell_references(&before, None)?;
        }
        self.fence_type(oid)
    }

    /// Adds a check to the table that stands for a domain.
    fn add_domain_check(
        &mut self,
        table: &mut Table,
        name: Option<&str>,
        check: &Constraint,
    ) -> Result<()> {
        let expr = match check {
            Constraint::Check(expr) => expr,
            Constraint::NotValid(_) => return Err(Error::unsupported("NOT VALID for a domain")),
            _ => fail!(SYNTAX, "a domain can have only checks and NOT NULL"),
        };
        let name =
            name.map_or_else(|| self.choose_name(table, &[], "check"), |it| Ok(it.into()))?;
        check_free(table, &name)?;
        let expr = self.check_condition(table, expr)?;
        let text = self.deparse_over(&["VALUE".into()], &expr)?;
        table.checks.push(Check { oid: self.new_oid(), name, text, ..Check::default() });
        Ok(())
    }

    fn tables_with_type(&self, oid: u32) -> Vec<Arc<Table>> {
        let names = self.namespace();
        names
            .tables()
            .filter(|table| table.columns.iter().any(|it| it.has_type(oid)))
            .cloned()
            .collect()
    }

    fn fence_type(&mut self, oid: u32) -> Result<()> {
        for table in self.tables_with_type(oid) {
            self.edit_table(table.oid, |_| {})?;
        }
        Ok(())
    }
}

impl Context {
    pub(super) async fn alter_type(
        &mut self,
        object: &Object,
        alteration: &Alteration,
    ) -> Result<()> {
        match (&object.kind, alteration) {
            (_, Alteration::Rename(name)) => {
                self.check_creation(object.properties.schema)?;
                self.move_type(object, object.properties.schema, name)
            }
            (_, Alteration::SetSchema(schema)) => {
                match self.new_schema(&object.properties, schema)? {
                    same if same == object.properties.schema => Ok(()),
                    schema => self.move_type(object, schema, &object.name),
                }
            }
            (Kind::Enum(labels), _) => self.alter_enum(object.oid, labels.clone(), alteration),
            (Kind::Domain(domain), _) => self.alter_domain(object, domain, alteration).await,
            _ => fail!(WRONG_OBJECT, "{} is neither an enum nor a domain", object.name),
        }
    }

    /// Drops the domains and the columns that have a type.
    pub(super) async fn drop_uses_of_type(
        &mut self,
        object: &Object,
        cascades: bool,
    ) -> Result<()> {
        let title = format!("type {}", object.name);
        for other in self.namespace().objects() {
            if other.domain().is_some_and(|it| it.base.has_type(object.oid)) {
                self.cascade(cascades, &title, format!("type {}", other.name))?;
                // The base of a domain is no domain, so this recursion ends there.
                Box::pin(self.drop_objects(&[Object::clone(other)], cascades)).await?;
            }
        }
        self.drop_attributes_of_type(object, cascades)?;
        let queries = self.tables_with_type(object.oid).into_iter().filter_map(|it| it.query());
        self.drop_views(&Vec::from_iter(queries), &title, cascades).await?;
        for table in self.tables_with_type(object.oid) {
            for position in 0..table.columns.len() {
                let column = self.table(table.oid)?.columns[position].clone();
                if column.has_type(object.oid) {
                    self.cascade(
                        cascades,
                        &title,
                        format!("column {} of table {}", column.name, table.name),
                    )?;
                    let before = self.namespace().stored();
                    self.drop_column(table.oid, position, cascades).await?;
                    self.drop_references(&before, cascades).await?;
                }
            }
        }
        Ok(())
    }

    async fn alter_domain(
        &mut self,
        object: &Object,
        domain: &Domain,
        alteration: &Alteration,
    ) -> Result<()> {
        let mut table = Table { name: object.name.clone(), ..domain.as_table() };
        match alteration {
            Alteration::SetDefault(_, expr) => {
                let text = expr.as_ref().map(|it| self.default_text(&domain.base, it));
                table.columns[0].default = text.transpose()?;
            }
            Alteration::SetNotNull(_, is_not_null) => table.columns[0].is_not_null = *is_not_null,
            Alteration::AddConstraint(name, check) => {
                self.add_domain_check(&mut table, name.as_deref(), check)?
            }
            Alteration::DropConstraint { name, is_optional, .. } if !table.has_constraint(name) => {
                let error = undefined_constraint(&table, name);
                return self.skip(*is_optional, error.code, error.message.clone());
            }
            Alteration::DropConstraint { name, .. } => table.checks.retain(|it| it.name != *name),
            Alteration::RenameConstraint(old, new) => {
                check_free(&table, new)?;
                let place = table.checks.iter().position(|it| it.name == *old);
                let place = place.ok_or_else(|| undefined_constraint(&table, old))?;
                table.checks[place].name.clone_from(new);
            }
            _ => return Err(Error::unsupported("this form of ALTER DOMAIN")),
        }
        self.set_domain(object.oid, Domain::from_table(table))?;
        if matches!(alteration, Alteration::AddConstraint(..) | Alteration::SetNotNull(_, true)) {
            for table in self.tables_with_type(object.oid) {
                if table.live_columns().any(|it| it.1.element_domain() == Some(object.oid)) {
                    let (name, user) = (&object.name, &table.name);
                    fail!(
                        UNSUPPORTED,
                        "cannot alter type \"{name}\" because \"{user}\" has arrays of it"
                    );
                }
                for (condition, error) in self.rules(&table)?.domain_checks {
                    self.validate(&table, &condition, error).await?;
                }
            }
        }
        Ok(())
    }
}
