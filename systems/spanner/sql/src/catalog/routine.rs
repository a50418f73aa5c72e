//! The definitions of functions, procedures and triggers.

use serde::{Deserialize, Serialize};
use spanner_syntax::ast::Operation;
use spanner_values::{Type, Volatility};

use super::relation::Timing;

/// The OID of the type `trigger`.
pub const TRIGGER_TYPE: u32 = 2279;

/// The entry in the `widths` of a routine that is not lenient. No table has the OID 0. A node of
/// release 5 ignores the entry, and would refuse the catalog for a new field.
pub const STRICTNESS_MARK: (u32, usize) = (0, 0);

/// A function or a procedure. Each of its types is the OID of a type, or that of a relation whose
/// row it means.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Routine {
    pub is_procedure: bool,
    pub language: Language,
    pub parameters: Vec<Parameter>,
    pub result: u32,
    pub returns_set: bool,
    /// The text as its author has written it. Its names are looked up when it runs.
    pub body: String,
    /// Whether the body is RETURN or BEGIN ATOMIC. Its names then have their schemas.
    pub is_standard: bool,
    /// For such a body, the number of columns that each of its tables had at CREATE. Any
    /// routine may also have [`STRICTNESS_MARK`] here.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub widths: Vec<(u32, usize)>,
    /// The code of `provolatile`.
    pub volatility: char,
    pub is_strict: bool,
    pub is_definer: bool,
    /// The settings that it has while it runs.
    pub settings: Vec<(String, String)>,
    /// The facts for PostgreSQL's planner. They have no effect.
    pub is_leakproof: bool,
    pub parallel: char,
    pub cost: Option<String>,
    pub rows: Option<String>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Language {
    Sql,
    Plpgsql,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Parameter {
    /// It is empty if the parameter has none.
    pub name: String,
    pub direction: Direction,
    pub type_oid: u32,
    /// A stored text.
    pub default: Option<String>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Direction {
    In,
    Out,
    InOut,
    Variadic,
    /// A column of RETURNS TABLE.
    Table,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Trigger {
    pub oid: u32,
    pub name: String,
    pub function: u32,
    pub arguments: Vec<String>,
    pub is_before: bool,
    pub is_for_rows: bool,
    /// The bits of its operations in `tgtype`.
    pub operations: u8,
    /// The columns of UPDATE OF.
    pub columns: Vec<usize>,
    /// A stored text, which reads the tables `old` and `new`.
    pub condition: Option<String>,
    pub old_table: Option<String>,
    pub new_table: Option<String>,
    /// Only a constraint trigger has one.
    pub timing: Option<Timing>,
    /// The code of `tgenabled`.
    pub state: char,
    pub comment: Option<String>,
    /// In a partition, the trigger of the parent table that it repeats.
    pub inherited_from: Option<u32>,
}

impl Routine {
    pub fn noun(&self) -> &'static str {
        if self.is_procedure { "procedure" } else { "function" }
    }

    /// Returns whether release 5 or an earlier one has stored it. Its body may then have the forms
    /// that `bind/strictness.rs` describes.
    pub fn is_lenient(&self) -> bool {
        !self.widths.contains(&STRICTNESS_MARK)
    }

    /// Returns the parameters that take values, with their places. Their types identify it.
    pub fn inputs(&self) -> impl Iterator<Item = (usize, &Parameter)> {
        self.parameters.iter().enumerate().filter(|it| it.1.is_input())
    }

    pub fn outputs(&self) -> impl Iterator<Item = (usize, &Parameter)> {
        self.parameters.iter().enumerate().filter(|it| it.1.is_output())
    }

    pub fn input_types(&self) -> Vec<u32> {
        self.inputs().map(|it| it.1.type_oid).collect()
    }

    /// Returns the types of its parameters and of its result.
    pub fn types(&self) -> impl Iterator<Item = u32> {
        self.parameters.iter().map(|it| it.type_oid).chain([self.result])
    }

    /// Returns whether its result is a record of its output parameters.
    pub fn returns_outputs_as_row(&self) -> bool {
        self.outputs().count() > usize::from(!self.is_procedure)
    }

    pub fn declared_volatility(&self) -> Volatility {
        match self.volatility {
            'i' => Volatility::Immutable,
            's' => Volatility::Stable,
            _ => Volatility::Volatile,
        }
    }
}

impl Language {
    pub fn name(self) -> &'static str {
        match self {
            Language::Sql => "sql",
            Language::Plpgsql => "plpgsql",
        }
    }
}

impl Parameter {
    pub fn is_input(&self) -> bool {
        matches!(self.direction, Direction::In | Direction::InOut | Direction::Variadic)
    }

    pub fn is_output(&self) -> bool {
        matches!(self.direction, Direction::Out | Direction::InOut | Direction::Table)
    }
}

/// A built-in function of triggers. Each fills a `tsvector`.
pub struct TriggerFunction {
    pub oid: u32,
    pub name: &'static str,
}

impl Trigger {
    /// The function whose argument is a configuration, and not a column with one.
    pub const VECTOR_UPDATE: TriggerFunction =
        TriggerFunction { oid: 3752, name: "tsvector_update_trigger" };

    pub const BUILT_IN: [TriggerFunction; 2] = [
        Self::VECTOR_UPDATE,
        TriggerFunction { oid: 3753, name: "tsvector_update_trigger_column" },
    ];

    /// Returns the name of its function, if that is built in.
    pub fn built_in_name(&self) -> Option<&'static str> {
        Self::BUILT_IN.iter().find(|it| it.oid == self.function).map(|it| it.name)
    }

    /// The operations in the order of their bits, with their keywords.
    pub const OPERATIONS: [(Operation, &str); 4] = [
        (Operation::Insert, "INSERT"),
        (Operation::Delete, "DELETE"),
        (Operation::Update, "UPDATE"),
        (Operation::Truncate, "TRUNCATE"),
    ];

    /// Returns the bit of an operation in `tgtype`.
    pub fn bit(operation: Operation) -> u8 {
        match operation {
            Operation::Insert => 1 << 2,
            Operation::Delete => 1 << 3,
            Operation::Update => 1 << 4,
            Operation::Truncate => 1 << 5,
        }
    }

    pub fn has_operation(&self, operation: Operation) -> bool {
        self.operations & Trigger::bit(operation) != 0
    }

    /// Returns whether it fires in a session that has the role of a replica, or in another.
    pub fn is_enabled(&self, is_replica: bool) -> bool {
        self.state == 'A' || self.state == if is_replica { 'R' } else { 'O' }
    }

    /// Returns the keywords for its time and for its level.
    pub fn keywords(&self) -> (&'static str, &'static str) {
        let time = if self.is_before { "BEFORE" } else { "AFTER" };
        (time, if self.is_for_rows { "ROW" } else { "STATEMENT" })
    }
}

/// Returns whether a type is `anyelement` or `anyarray`.
pub fn is_polymorphic(oid: u32) -> bool {
    [Type::Any.oid(), Type::Array(&Type::Any).oid()].contains(&oid)
}
