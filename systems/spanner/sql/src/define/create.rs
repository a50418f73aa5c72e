//! Creates tables, columns, sequences and views.

use spanner_syntax::ast::{self, Alteration, Constraint, Name, SequenceOptions, Statement};
use spanner_values::{Error, Result, Type, code, fail, quote_literal, quote_name};

use crate::bind::{Field, Literals};
use crate::catalog::{Column, Relation, Sequence, Table, View};
use crate::run::{Context, RowChange};

/// PostgreSQL's limit, which also counts dropped columns.
const MAX_COLUMNS: usize = 1600;

impl Context {
    pub(super) async fn create_table(&mut self, name: &Name, parts: &[Alteration]) -> Result<()> {
        let (oid, mut constraints) = (self.new_table(name, Vec::new()), Vec::new());
        for part in parts {
            match part {
                Alteration::AddColumn { column, .. } => {
                    self.add_column(oid, column, false)?;
                    constraints.extend(column.constraints.iter().map(|it| (&it.0, &it.1)));
                }
                Alteration::AddConstraint(name, constraint) => constraints.push((name, constraint)),
                _ => {}
            }
        }
        // A foreign key may refer to a key of this table that is declared after it.
        constraints.sort_by_key(|it| {
            (
                matches!(it.1, Constraint::Foreign { .. } | Constraint::Deferrable(..)),
                !matches!(it.1, Constraint::Unique(_, true)),
            )
        });
        for (name, constraint) in constraints {
            self.add_constraint(oid, name.as_deref(), constraint).await?;
        }
        Ok(())
    }

    pub(super) async fn create_table_as(
        &mut self,
        name: &Name,
        query: &ast::Query,
    ) -> Result<usize> {
        let mut columns = Vec::new();
        let plan = |binder: &mut crate::bind::Binder| {
            let bound = binder.settled_query(query)?;
            columns = columns_of(&bound.fields, &[])?;
            columns.iter().try_for_each(|it| check_storable(it.ty()))?;
            binder.plan(bound.query)
        };
        let changes: Vec<_> = self
            .rows_of(plan)
            .await?
            .into_iter()
            .map(|row| RowChange { old: None, new: Some(row) })
            .collect();
        let oid = self.new_table(name, columns);
        let rules = self.rules(&self.table(oid)?)?;
        self.apply(&rules, &changes, false).await.map(|()| changes.len())
    }

    /// Adds a column without its constraints, and returns its position.
    pub(super) fn add_column(
        &mut self,
        oid: u32,
        new: &ast::Column,
        is_optional: bool,
    ) -> Result<Option<usize>> {
        let (table, mut column) = (self.table(oid)?, Column::new(&new.name, new.ty.0, new.ty.1));
        if table.column(&new.name).is_ok() {
            let message =
                format!("column \"{}\" of relation \"{}\" already exists", new.name, table.name);
            return self.skip(is_optional, code::DUPLICATE_COLUMN, message).map(|()| None);
        } else if table.columns.len() == MAX_COLUMNS {
            fail!(TOO_MANY_COLUMNS, "tables can have at most {MAX_COLUMNS} columns");
        }
        check_storable(new.ty.0)?;
        column.is_not_null = new.is_not_null || new.sequence.is_some();
        column.default =
            new.default.as_ref().map(|it| self.default_text(&column, it)).transpose()?;
        if let Some((identity, options)) = &new.sequence {
            let name = self.choose_name(&table, &[&new.name], "seq")?;
            self.create_sequence(
                &name,
                &SequenceOptions { ty: Some(new.ty.0), ..options.clone() },
                Some((oid, table.columns.len())),
            )?;
            (column.identity, column.default) = (
                *identity,
                Some(format!("nextval({}::regclass)", quote_literal(&quote_name(&name)))),
            );
        }
        self.edit_table(oid, |it| it.columns.push(column)).map(|_| Some(table.columns.len()))
    }

    pub(super) fn default_text(&self, column: &Column, expr: &ast::Expr) -> Result<String> {
        let expr = self.bind(|binder| {
            let typed = binder.over_table(&Table::default(), expr)?;
            let converted = binder.assign(typed.clone(), column)?;
            Ok(if typed.ty == Type::Unknown { converted } else { typed.expr })
        })?;
        self.deparse(&Table::default(), &expr)
    }

    pub(super) fn create_sequence(
        &mut self,
        name: &str,
        options: &SequenceOptions,
        owner: Option<(u32, usize)>,
    ) -> Result<()> {
        let (ty, increment, cache) = (
            options.ty.unwrap_or(Type::Int8),
            options.increment.unwrap_or(1),
            options.cache.unwrap_or(1),
        );
        if !ty.is_integer() {
            fail!(INVALID_PARAMETER, "sequence type must be smallint, integer, or bigint");
        }
        let largest = largest(ty);
        let (min, max) = if increment > 0 { (1, largest) } else { (!largest, -1) };
        let (min, max) = (options.min.unwrap_or(min), options.max.unwrap_or(max));
        let start = options.start.unwrap_or(if increment > 0 { min } else { max });
        if increment == 0
            || cache < 1
            || min >= max
            || min < !largest
            || max > largest
            || !(min..=max).contains(&start)
        {
            fail!(
                INVALID_PARAMETER,
                "invalid INCREMENT, CACHE, MINVALUE, MAXVALUE or START of a sequence"
            );
        }
        let (oid, name, cycles) = (self.new_oid(), name.into(), options.cycles);
        let sequence = Sequence {
            oid,
            name,
            type_oid: ty.oid(),
            start,
            increment,
            min,
            max,
            cache,
            cycles,
            owner,
            ..Default::default()
        };
        self.start_sequence(oid, start)?;
        self.put(Relation::Sequence(sequence.into()));
        Ok(())
    }

    pub(super) async fn restart(&mut self, sequence: &Sequence, value: i64) -> Result<()> {
        if !(sequence.min..=sequence.max).contains(&value) {
            fail!(
                INVALID_PARAMETER,
                "RESTART value ({value}) is out of the bounds of the sequence"
            );
        }
        self.lock_sequence(sequence.oid).await?;
        if let Some((table, _)) = sequence.owner {
            // The fence refuses the rows with values from before the restart.
            self.edit_table(table, |_| {})?;
        }
        self.start_sequence(sequence.oid, value)
    }

    pub(super) fn create_view(
        &mut self,
        name: &Name,
        replaces: bool,
        names: &[String],
        text: &str,
    ) -> Result<()> {
        let Some(Statement::Query(query)) = spanner_syntax::parse(text)?.pop() else {
            fail!(SYNTAX, "a view needs a query")
        };
        let (columns, relations, text) = self.bind(|binder| {
            binder.literals = Some(Literals::default());
            let columns = columns_of(&binder.settled_query(&query)?.fields, names)?;
            let literals = binder.literals.take().unwrap_or_default();
            Ok((columns, binder.relations.clone(), literals.freeze(text, binder.environment)?))
        })?;
        let (catalog, mut uses) = (
            self.catalog(),
            Vec::from_iter(relations.iter().map(|it| (it.oid(), it.columns().len()))),
        );
        let oid = match self.namespace().find(name) {
            Ok((Relation::View(old), oid)) if replaces => {
                if !columns.starts_with(&old.columns) || uses.iter().any(|it| it.0 == oid) {
                    fail!(TABLE_DEFINITION, "a view must keep its columns, and cannot use itself");
                }
                // A view lists the relations that it uses at any depth, and may select `*`.
                let is_alike = columns == old.columns
                    && uses.len() == old.uses.len()
                    && uses.iter().all(|new| old.uses.iter().any(|it| it.0 == new.0));
                if !is_alike && catalog.views().any(|view| view.uses.iter().any(|it| it.0 == oid)) {
                    let change = "changing the columns or tables of a view that another view uses";
                    return Err(Error::unsupported(change));
                }
                self.fence_under(old)?;
                oid
            }
            _ => self.is_free(name, false).map(|_| self.new_oid())?,
        };
        uses.sort_unstable();
        self.put(Relation::View(
            View { oid, name: name.name.clone(), columns, text, uses, ..Default::default() }.into(),
        ));
        Ok(())
    }

    /// Fences the tables of a view, so that other nodes notice its change.
    pub(super) fn fence_under(&mut self, view: &View) -> Result<()> {
        let catalog = self.catalog();
        view.uses
            .iter()
            .filter(|it| catalog.table(it.0).is_ok())
            .try_for_each(|it| self.edit_table(it.0, |_| {}).map(drop))
    }

    fn new_table(&mut self, name: &Name, columns: Vec<Column>) -> u32 {
        let oid = self.new_oid();
        // An interrupted restore may have left keys here. Reads of the new table also need no call.
        self.transaction.buffer.clear(&oid.to_be_bytes());
        self.put(Relation::Table(
            Table { oid, name: name.name.clone(), columns, ..Table::default() }.into(),
        ));
        oid
    }
}

/// Returns the largest value of an integer type.
pub(super) fn largest(ty: Type) -> i64 {
    i64::MAX >> (64 - 8 * ty.size())
}

pub(super) fn check_storable(ty: Type) -> Result<()> {
    let base = if let Type::Array(element) = ty { *element } else { ty };
    if !base.is_ordered() || base.element().is_some() || base.is_oid() && base != Type::Oid {
        return Err(Error::unsupported(format!("a column of the type {ty}")));
    }
    Ok(())
}

fn columns_of(fields: &[Field], names: &[String]) -> Result<Vec<Column>> {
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
