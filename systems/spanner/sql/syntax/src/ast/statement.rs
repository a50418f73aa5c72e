//! Whole statements, and those that control a session.

use spanner_values::Type;

use super::change::Change;
use super::definition::Definition;
use super::name::Name;
use super::query::{Expr, LockWait, Query, TableLock};

#[derive(Clone, Debug)]
pub enum Statement {
    Query(Box<Query>),
    Change(Box<Change>),
    /// A query with a change in its WITH.
    ChangingQuery(Box<Query>),
    Explain(Box<Statement>),
    /// The statement within an EXPLAIN that has options.
    Explained(super::query::ExplainOptions, Box<Statement>),
    CopyIn(Name, Vec<String>, Vec<(String, String)>),
    CopyOut(Box<Query>, Vec<(String, String)>),
    /// A change of the catalog, with its command tag.
    Define(String, Box<Definition>),
    Split(Name, Box<Query>),
    /// VACUUM or ANALYZE.
    Maintain(&'static str, Vec<Name>),
    Control(Control),
    /// LOCK TABLE.
    Lock(Vec<Name>, TableLock, LockWait),
}

/// A statement that concerns only the session. A list of pairs holds settings.
#[derive(Clone, Debug)]
pub enum Control {
    Begin(&'static str, Vec<(String, String)>),
    Commit,
    Rollback,
    Savepoint(String),
    Release(String),
    RollbackTo(String),
    /// The flag is LOCAL. `None` is the default value.
    Set(Vec<(String, Option<String>)>, bool),
    Reset(Option<String>),
    Show(String),
    Prepare(String, Vec<Type>, Box<Statement>),
    Execute(String, Vec<Expr>),
    Deallocate(Option<String>),
    Declare(String, Box<Query>),
    Fetch(String, usize),
    Close(Option<String>),
    DiscardAll,
    DiscardSequences,
    /// A reset of something that no session has here, with its command tag.
    Nothing(&'static str),
    Listen(String),
    /// `None` is `*`.
    Unlisten(Option<String>),
    /// The channel and the payload.
    Notify(String, String),
    /// `None` is ALL. The flag is DEFERRED.
    SetConstraints(Option<Vec<Name>>, bool),
}
