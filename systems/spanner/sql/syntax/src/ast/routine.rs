//! The definitions of functions, procedures and triggers.

use spanner_values::Volatility;

use super::definition::{Alteration, RoleName};
use super::name::{Name, TypeName, UserType};
use super::query::Expr;

/// The word by which a statement names a function or a procedure. `Routine` stands for both.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RoutineKind {
    Function,
    Procedure,
    Routine,
}

/// The type of a parameter, a result or a variable.
#[derive(Clone, Debug)]
pub enum DataType {
    BuiltIn(TypeName),
    /// An enum, a domain, or the row of a table.
    User(UserType),
    Trigger,
    /// `%TYPE` of a table's column.
    OfColumn(Name, String),
    /// `%TYPE` of the variable in a slot.
    OfVariable(usize),
    /// `%ROWTYPE`.
    OfRow(Name),
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ParameterMode {
    In,
    Out,
    InOut,
    Variadic,
    /// A column of RETURNS TABLE.
    Table,
}

#[derive(Clone, Debug)]
pub struct Parameter {
    /// It is empty if the parameter has none.
    pub name: String,
    pub mode: ParameterMode,
    /// Whether its mode is written, and not the default.
    pub has_mode: bool,
    pub ty: DataType,
    pub default: Option<Expr>,
}

/// The name of an existing routine, with its parameters if the statement lists them.
#[derive(Clone, Debug)]
pub struct Signature {
    pub name: Name,
    pub parameters: Option<Vec<Parameter>>,
}

#[derive(Clone, Debug)]
pub enum RoutineOption {
    Volatility(Volatility),
    Strict(bool),
    SecurityDefiner(bool),
    Leakproof(bool),
    /// The code of `proparallel`.
    Parallel(char),
    Cost(String),
    Rows(String),
    Set(String, String),
    SetFromCurrent(String),
    /// No name stands for ALL.
    Reset(Option<String>),
}

#[derive(Clone, Debug)]
pub struct NewRoutine {
    pub kind: RoutineKind,
    pub name: Name,
    pub replaces: bool,
    pub parameters: Vec<Parameter>,
    pub result: Option<DataType>,
    pub returns_set: bool,
    pub language: Option<String>,
    pub body: Option<String>,
    /// Whether the body is RETURN or BEGIN ATOMIC, and not a string.
    pub is_standard: bool,
    pub options: Vec<RoutineOption>,
}

#[derive(Clone, Debug)]
pub enum RoutineDefinition {
    Create(NewRoutine),
    SetOptions(RoutineKind, Signature, Vec<RoutineOption>),
    /// RENAME, OWNER TO or SET SCHEMA.
    Alter(RoutineKind, Signature, Alteration),
    Drop {
        kind: RoutineKind,
        signatures: Vec<Signature>,
        is_optional: bool,
        cascades: bool,
    },
    Comment(RoutineKind, Signature, Option<String>),
    Grant(RoutineGrant),
}

#[derive(Clone, Debug)]
pub struct RoutineGrant {
    pub is_granted: bool,
    /// They are empty for ALL.
    pub privileges: Vec<String>,
    pub kind: RoutineKind,
    pub signatures: Vec<Signature>,
    /// The schemas of ALL FUNCTIONS IN SCHEMA.
    pub schemas: Vec<String>,
    pub grantees: Vec<RoleName>,
    pub option: super::definition::GrantOption,
}

/// A kind of statement that fires triggers.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Operation {
    Insert,
    Delete,
    Update,
    Truncate,
}

#[derive(Clone, Debug, Default)]
pub struct NewTrigger {
    pub name: String,
    pub replaces: bool,
    pub table: Name,
    pub is_before: bool,
    pub is_for_rows: bool,
    pub operations: Vec<Operation>,
    /// The columns of UPDATE OF.
    pub columns: Vec<String>,
    pub is_constraint: bool,
    /// If it is DEFERRABLE, the flag is INITIALLY DEFERRED.
    pub deferral: Option<bool>,
    pub old_table: Option<String>,
    pub new_table: Option<String>,
    pub condition: Option<Expr>,
    pub function: Name,
    pub arguments: Vec<String>,
}

#[derive(Clone, Debug)]
pub enum TriggerDefinition {
    Create(Box<NewTrigger>),
    Rename { table: Name, name: String, new_name: String },
    Drop { table: Name, name: String, is_optional: bool },
    Comment { table: Name, name: String, text: Option<String> },
}

/// The triggers that ENABLE TRIGGER or DISABLE TRIGGER means.
#[derive(Clone, Debug)]
pub enum TriggerChoice {
    Named(String),
    User,
    All,
}

/// A column in the list after a function in FROM.
#[derive(Clone, Debug)]
pub struct ColumnDefinition {
    pub name: String,
    pub ty: DataType,
}
