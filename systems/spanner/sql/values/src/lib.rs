//! PostgreSQL's types, values, functions and expressions.
mod error;

pub use error::{Error, Report, Result, code};
