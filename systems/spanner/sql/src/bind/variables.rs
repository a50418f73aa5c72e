//! The names that a statement inside a routine has besides those of the catalog.
//!
//! A variable is a parameter of the statement, with the number of its slot.

use std::collections::BTreeSet;
use std::sync::Arc;

use spanner_syntax::ast::program::{Binding, Preference};
use spanner_syntax::ast::{self, Alias, Body, ChangeKind, SCHEMA_SEPARATOR, Statement};
use spanner_values::{Expr, Result, Type, code, error, fail, overloads};

use super::Binder;
use crate::catalog::{Declared, RowType};
use crate::logical::{Field, FromItem, Query, Typed};

#[derive(Clone, Default)]
pub struct Variables {
    /// The names, from the innermost.
    pub bindings: Vec<Binding>,
    /// The present type of each slot.
    pub types: Vec<Declared>,
    /// The number of slots that `$1` and so on stand for.
    pub parameters: usize,
    pub preference: Preference,
    /// Whether the routine is [lenient](crate::catalog::Routine::is_lenient).
    pub is_lenient: bool,
    /// The number of columns that the statement sees of each table, unless it sees all.
    pub widths: Vec<(u32, usize)>,
    /// The names and the rows' type of a trigger's transition tables.
    pub tables: Vec<(String, Arc<RowType>)>,
    /// The slots whose types the plan depends on.
    pub used: BTreeSet<usize>,
    /// The slot of the frame in which the plan expects the rows of a transition table, and the
    /// place of that in `tables`.
    pub table_slots: Vec<(usize, usize)>,
}

impl Variables {
    /// Returns a statement in which `r.*` within VALUES is replaced by the fields of the variable.
    pub fn spread_rows(&mut self, statement: &Statement) -> Option<Statement> {
        let Statement::Change(change) = statement else { return None };
        let mut change = change.clone();
        let ChangeKind::Insert(insert) = &mut change.kind else { return None };
        let Body::Values(rows) = &mut insert.source.body else { return None };
        for row in rows {
            for item in std::mem::take(row) {
                if let ast::Expr::Star(Some(name), _) = &item
                    && let Some(Ok(fields)) = self.fields(name)
                {
                    let column = |it: Field| ast::Expr::Column(Some(name.clone()), it.name, 0);
                    row.extend(fields.into_iter().map(column));
                } else {
                    row.push(item);
                }
            }
        }
        Some(Statement::Change(change))
    }

    /// Returns the fields of the record that a qualifier means, if it means one.
    pub(super) fn fields(&mut self, qualifier: &str) -> Option<Result<Vec<Field>>> {
        let binding = self.bindings.iter().find(|it| self.is_record(it, qualifier))?.clone();
        let all = |row: Arc<RowType>| {
            (0..row.fields.len()).map(|place| field(binding.slot, &row, place)).collect()
        };
        Some(self.row(&binding).map(all))
    }

    /// Returns the variable, or the field of one, that a name means.
    pub(super) fn find(&mut self, qualifier: Option<&str>, name: &str) -> Option<Result<Field>> {
        let is_whole =
            |it: &Binding| it.name == name && qualifier.is_none_or(|own| own == it.label);
        let is_holder = |it: &Binding| qualifier.is_some_and(|own| self.is_record(it, own));
        let binding = self.bindings.iter().find(|it| is_holder(it) || is_whole(it))?.clone();
        if is_holder(&binding) {
            let of_row =
                |row: Arc<RowType>| Ok(field(binding.slot, &row, row.place(&binding.name, name)?));
            return Some(self.row(&binding).and_then(of_row));
        }
        self.used.insert(binding.slot);
        let Declared { ty, modifier, collation, .. } = self.types[binding.slot];
        if ty == Type::Unknown {
            return Some(Err(spanner_values::Error::unsupported("a cursor as a value")));
        }
        let declared = self.types[binding.slot].oid();
        let value = Typed { expr: Expr::Parameter(binding.slot), ty, modifier, declared };
        Some(Ok(Field::new(name, value).derived(collation)))
    }

    /// Returns whether a qualifier names a variable, and that is a record.
    fn is_record(&self, binding: &Binding, qualifier: &str) -> bool {
        let is_named = match qualifier.split_once(SCHEMA_SEPARATOR) {
            Some((label, name)) => binding.label == label && binding.name == name,
            None => binding.name == qualifier,
        };
        is_named && self.types[binding.slot].ty.is_record()
    }

    fn row(&mut self, binding: &Binding) -> Result<Arc<RowType>> {
        self.used.insert(binding.slot);
        let unassigned = || error!(PREREQUISITE, "record \"{}\" is not assigned yet", binding.name);
        self.types[binding.slot].row.clone().ok_or_else(unassigned)
    }
}

impl Binder<'_> {
    pub fn set_variables(&mut self, variables: Variables) {
        self.parameters = variables.types[..variables.parameters].iter().map(|it| it.ty).collect();
        self.given_parameters = variables.parameters;
        self.widths.clone_from(&variables.widths);
        self.is_lenient = variables.is_lenient;
        self.variables = Some(variables);
    }

    /// Lets a definition outside a routine read the parameters of its client.
    pub fn give_parameters(&mut self, types: &[Type]) {
        if self.variables.is_none() {
            self.parameters = types.to_vec();
            self.given_parameters = types.len();
        }
    }

    /// Fails if the text has a parameter that nobody gives it.
    pub fn check_parameters(&self) -> Result<()> {
        if self.parameters.len() > self.given_parameters {
            fail!(UNDEFINED_PARAMETER, "there is no parameter ${}", self.parameters.len());
        }
        Ok(())
    }

    /// Finds a column or a variable.
    pub(super) fn column(
        &mut self,
        table: Option<&str>,
        name: &str,
        position: u32,
    ) -> Result<Field> {
        let found =
            self.variables.as_mut().and_then(|it| Some((it.find(table, name)?, it.preference)));
        let (variable, preference) = match found {
            None => return self.column_or_call(table, name, position),
            Some((Ok(variable), Preference::Variable)) => return Ok(variable),
            Some(found) => found,
        };
        match self.table_column(table, name, position) {
            Ok(_) if variable.is_ok() && preference == Preference::Error => {
                let error = error!(AMBIGUOUS_COLUMN, "column reference \"{name}\" is ambiguous");
                Err(error.with_detail("It could be a PL/pgSQL variable or a table column."))
            }
            Err(error) if error.code != code::AMBIGUOUS_COLUMN => variable,
            column => column,
        }
    }

    fn column_or_call(&mut self, table: Option<&str>, name: &str, position: u32) -> Result<Field> {
        match (self.table_column(table, name, position), table) {
            (Err(error), Some(table)) if error.code == code::UNDEFINED_COLUMN => {
                let name = ast::Name { name: name.into(), position, ..ast::Name::default() };
                self.computed_column(table, name)?.ok_or(error)
            }
            (column, _) => column,
        }
    }

    /// Binds a transition table, if a name means one.
    pub(super) fn transition_table(
        &mut self,
        name: &ast::Name,
        alias: &Alias,
    ) -> Option<Result<FromItem>> {
        let tables = &self.variables.as_ref()?.tables;
        let place = tables.iter().position(|(it, _)| name.schema.is_none() && *it == name.name)?;
        let row = tables[place].1.clone();
        let slot = self.slot();
        self.variables.as_mut()?.table_slots.push((slot, place));
        let fields = (0..row.fields.len()).map(|place| field(0, &row, place)).collect();
        Some(self.leaf(alias, fields, Query::Slot(slot), Vec::new()))
    }
}

/// Returns a field of the record that an expression computes.
pub(super) fn record_field(record: Expr, row: &RowType, place: usize) -> Field {
    let arguments = vec![record, Expr::Constant(place.into(), Type::Int4)];
    let expr = Expr::Call(&overloads("record/field")[0], arguments);
    let Declared { ty, modifier, collation, .. } = row.fields[place];
    let value = Typed { expr, ty, modifier, declared: row.fields[place].oid() };
    Field::new(&row.shape.columns[place].0, value).derived(collation)
}

fn field(slot: usize, row: &RowType, place: usize) -> Field {
    record_field(Expr::Parameter(slot), row, place)
}
