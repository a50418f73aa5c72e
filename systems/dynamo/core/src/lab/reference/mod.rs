//! Redis on one machine, as the reference for replies. It shares no code with the served types.
//!
//! A reply is its strings and numbers in one line, and all errors are alike. An expiry is either in
//! the past or beyond the run.

mod collections;
mod keys;
mod lists;
mod state;
mod strings;

pub use state::{Arguments, Database, Form};

/// The commands of each type. The first one reads a whole key, and the second one creates a key.
pub const TYPES: [&[Form]; 5] = [
    strings::FORMS,
    collections::HASHES,
    collections::SETS,
    collections::SORTED_SETS,
    lists::FORMS,
];

/// The commands for any type.
pub const GENERIC: &[Form] = keys::FORMS;
