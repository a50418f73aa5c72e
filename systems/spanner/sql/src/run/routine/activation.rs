//! The state of one running routine.

use std::collections::BTreeMap;
use std::sync::Arc;

use spanner_syntax::ast::program::Fragment;
use spanner_values::{Error, Result, Row, Shape, Type, Value};

use super::instance::Instance;
use super::nested::Outcome;
use crate::bind::Variables;
use crate::catalog::{Declared, Derivation, RowType, is_collatable};
use crate::store::{Budget, Store};

pub struct Activation {
    pub instance: Arc<Instance>,
    /// The value of each slot.
    pub values: Row,
    /// The present type of each slot. That of a `record` changes with its value.
    pub types: Vec<Declared>,
    /// The type to which its results are converted.
    pub result_type: Declared,
    /// Its result, or the rows of its set so far.
    pub results: Vec<Value>,
    pub tables: Vec<TransitionTable>,
    /// The rows that the open cursors have left, in reverse, by their slots.
    pub cursors: BTreeMap<usize, Outcome>,
    /// The errors that the enclosing WHEN clauses have caught.
    pub caught: Vec<Error>,
    /// Whether the context of the error in flight has its line.
    pub has_located_error: bool,
    /// The number of rows of its last statement.
    pub row_count: usize,
    /// Whether it is a DO or a procedure that is a whole transaction. PostgreSQL's loops then fetch
    /// one row at a time.
    pub is_single: bool,
    /// Whether one of its expressions has had a record with another collation than the default.
    pub has_collated_record: bool,
    /// The memory of its variables and its results.
    pub memory: Budget,
}

/// The old or the new rows of a statement, under the name that a trigger has given them.
#[derive(Clone)]
pub struct TransitionTable {
    pub name: String,
    pub row_type: Arc<RowType>,
    pub rows: Arc<Vec<Row>>,
}

impl Activation {
    pub fn new(instance: Arc<Instance>, database: &Store) -> Result<Activation> {
        let values = vec![Value::Null; instance.types.len()];
        let mut memory = database.budget(database.limits.statement_bytes);
        memory.take_row(&values)?;
        Ok(Activation {
            values,
            types: instance.types.clone(),
            result_type: instance.result.clone(),
            results: Vec::new(),
            tables: Vec::new(),
            cursors: BTreeMap::new(),
            caught: Vec::new(),
            has_located_error: false,
            row_count: 0,
            has_collated_record: false,
            is_single: false,
            memory,
            instance,
        })
    }

    /// Gives a slot a value that has its type.
    pub fn store(&mut self, slot: usize, value: Value) -> Result<()> {
        let bytes = value.size();
        let old = std::mem::replace(&mut self.values[slot], value);
        self.memory.shrink(self.memory.used - old.size());
        self.memory.take(bytes)
    }

    pub fn add_result(&mut self, value: Value) -> Result<()> {
        let bytes = value.size();
        self.results.push(value);
        self.memory.take(bytes)
    }

    /// Returns the type of a variable that takes the fields of a value. A value has no collations.
    pub fn type_of_record(&self, shape: &Shape) -> Declared {
        if !self.has_collated_record && !self.types.iter().any(Declared::has_collated_field) {
            return Declared::record(RowType::of_shape(shape));
        }
        let field = |(name, ty): &(String, Type)| {
            let collation = if is_collatable(*ty) { Derivation::Unknown } else { Derivation::None };
            (name.clone(), Declared { collation, ..Declared::of(*ty) })
        };
        Declared::record(RowType::new(shape.columns.iter().map(field)))
    }

    /// Sets FOUND.
    pub fn set_found(&mut self, is_found: bool) {
        self.values[self.instance.parameters] = is_found.into();
    }

    /// Returns the names that a fragment sees. The text of EXECUTE sees only tables.
    pub fn variables(&self, fragment: Option<&Fragment>) -> Variables {
        let program = &self.instance.program;
        Variables {
            bindings: program.visible(fragment.and_then(|it| it.scope)).cloned().collect(),
            types: self.types.clone(),
            parameters: self.instance.parameters,
            preference: program.preference,
            is_lenient: self.instance.is_lenient,
            widths: self.instance.widths.clone(),
            tables: self.tables.iter().map(|it| (it.name.clone(), it.row_type.clone())).collect(),
            ..Variables::default()
        }
    }
}
