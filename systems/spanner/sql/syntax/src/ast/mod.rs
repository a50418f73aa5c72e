//! The syntax tree. Its parts have the names of the clauses in PostgreSQL's manual.
#![expect(missing_docs, reason = "PostgreSQL's manual explains the clauses")]

mod change;
mod definition;
mod name;
mod partition;
mod policy;
pub mod program;
mod query;
mod routine;
mod statement;

pub use change::*;
pub use definition::*;
pub use name::*;
pub use partition::*;
pub use policy::*;
pub use query::*;
pub use routine::*;
pub use statement::*;
