//! The body of a routine. Its variables are numbered slots, and its pieces of SQL are numbered too.

use spanner_values::{Result, Type};

use super::routine::DataType;
use super::statement::Statement;

/// The index of a [`Fragment`] in its program.
pub type FragmentId = usize;

#[derive(Debug, Default)]
pub struct Program {
    /// The variables that the caller has named come first.
    pub variables: Vec<Variable>,
    pub bindings: Vec<Binding>,
    pub fragments: Vec<Fragment>,
    /// The statements of PL/pgSQL. A body in SQL has only fragments, which run in order.
    pub steps: Vec<Step>,
    pub preference: Preference,
    /// The built-in types that its declarations name without a schema.
    pub bare_types: Vec<Type>,
}

/// The meaning of a name that both a variable and a column have.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Preference {
    #[default]
    Error,
    Variable,
    Column,
}

#[derive(Debug, Default)]
pub struct Variable {
    pub name: String,
    /// It is `None` if the caller or the running program gives the type.
    pub ty: Option<DataType>,
    pub is_constant: bool,
    pub is_not_null: bool,
    /// The name after COLLATE.
    pub collation: Option<&'static str>,
    /// Whether GET DIAGNOSTICS assigns to it, which a record does not allow.
    pub takes_diagnostics: bool,
}

/// A name of a variable. The names that are visible at one place form a chain.
#[derive(Clone, Debug)]
pub struct Binding {
    /// The label of its block, or the name of the routine. It may be empty.
    pub label: String,
    pub name: String,
    pub slot: usize,
    pub previous: Option<usize>,
}

/// A statement of SQL, or an expression as the query that selects it.
#[derive(Debug)]
pub struct Fragment {
    /// An error other than one of syntax counts only when the fragment runs.
    pub statement: Result<Statement>,
    /// The built-in types that it names without a schema.
    pub bare_types: Vec<Type>,
    pub text: String,
    /// The last binding that it sees.
    pub scope: Option<usize>,
}

#[derive(Debug)]
pub struct Step {
    pub line: u32,
    pub action: Action,
}

#[derive(Debug)]
pub enum Action {
    Block(Block),
    Assign(Target, FragmentId),
    /// IF or CASE. Without `otherwise`, a branch must apply.
    Choose {
        /// The hidden variable that the conditions of a CASE read, and its value.
        subject: Option<(usize, FragmentId)>,
        branches: Vec<(FragmentId, Vec<Step>)>,
        otherwise: Option<Vec<Step>>,
    },
    Loop {
        label: String,
        head: LoopHead,
        body: Vec<Step>,
    },
    /// EXIT or CONTINUE.
    Jump {
        continues: bool,
        label: Option<String>,
        condition: Option<FragmentId>,
    },
    Return(Option<FragmentId>),
    ReturnNext(Option<FragmentId>),
    ReturnQuery(Source),
    Raise(Raise),
    /// RAISE without anything else.
    RaiseAgain,
    Assert(FragmentId, Option<FragmentId>),
    Run(Source, Option<Destination>),
    Perform(FragmentId),
    Diagnostics(Vec<(Target, Diagnostic)>),
    Open(usize, Source),
    /// FETCH, or without targets MOVE.
    Fetch(usize, Vec<Target>),
    Close(usize),
    Nothing,
}

#[derive(Debug, Default)]
pub struct Block {
    pub label: String,
    /// The slot and the first value of each variable that it declares.
    pub declarations: Vec<(usize, Option<FragmentId>)>,
    pub body: Vec<Step>,
    pub catches: Vec<Catch>,
    /// The slot of SQLSTATE, if it has `catches`. That of SQLERRM follows.
    pub state_slot: usize,
}

/// A WHEN of EXCEPTION.
#[derive(Debug)]
pub struct Catch {
    pub states: Vec<String>,
    pub has_others: bool,
    pub body: Vec<Step>,
}

#[derive(Debug)]
pub enum LoopHead {
    Forever,
    While(FragmentId),
    Count {
        slot: usize,
        bounds: [FragmentId; 2],
        step: Option<FragmentId>,
        is_reverse: bool,
    },
    Rows(Vec<Target>, Source),
    /// The variable for the rows of a bound cursor, and its query.
    CursorRows(Target, FragmentId),
    Elements(Vec<Target>, FragmentId),
}

#[derive(Clone, Debug)]
pub enum Source {
    Written(FragmentId),
    /// EXECUTE, with its text and the values of USING.
    Computed(FragmentId, Vec<FragmentId>),
}

/// INTO.
#[derive(Debug)]
pub struct Destination {
    pub targets: Vec<Target>,
    pub is_strict: bool,
}

/// A variable or a part of one, which gets a value.
#[derive(Clone, Debug)]
pub struct Target {
    pub slot: usize,
    pub field: Option<String>,
    pub subscript: Option<FragmentId>,
}

#[derive(Debug, Default)]
pub struct Raise {
    /// The severity of a notice. An exception has none.
    pub severity: Option<&'static str>,
    /// The condition as it is written, and its SQLSTATE.
    pub condition: Option<(String, String)>,
    /// The parts of the message, between which the arguments stand.
    pub format: Vec<String>,
    pub arguments: Vec<FragmentId>,
    pub options: Vec<(Diagnostic, FragmentId)>,
}

/// An item of GET DIAGNOSTICS, or an option of RAISE.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Diagnostic {
    RowCount,
    State,
    Message,
    Detail,
    Hint,
    Context,
    Column,
    Constraint,
    DataType,
    Table,
    Schema,
}

impl Program {
    /// Returns the names that a scope sees, from the innermost.
    pub fn visible(&self, scope: Option<usize>) -> impl Iterator<Item = &Binding> {
        let first = scope.map(|it| &self.bindings[it]);
        std::iter::successors(first, |it| Some(&self.bindings[it.previous?]))
    }
}
