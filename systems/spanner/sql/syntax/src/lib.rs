//! The grammar of PostgreSQL's dialect of SQL.
//!
//! The tree holds only what Spanner obeys. The parser refuses other clauses of PostgreSQL with
//! 0A000, and bounds the depth of the tree, so that every later step can recurse over it.
mod alteration;
pub mod ast;
mod change;
mod cursors;
mod databases;
mod definition;
mod expression;
mod grouping;
mod lexer;
mod locks;
mod materialized;
mod merge;
mod objects;
mod ordered_set;
mod outputs;
mod parser;
mod partitions;
mod planning;
mod policies;
mod procedural;
mod query;
mod roles;
mod routines;
mod settings;
mod statement;
mod table_parts;
mod triggers;
mod types;
mod window;
mod words;

pub use databases::without_database;
pub use lexer::{Template, mask_constants, normalize_statements, template};
pub use outputs::{Output, select_lists};
pub use parser::{
    MAX_DEPTH, parse, parse_among, parse_bare_types, parse_expression, parse_name, parse_signature,
    parse_strictly, parse_type, parse_type_among, parse_with_types, qualify_types, token_length,
};
pub use procedural::{Heading, Returned, condition_state, parse_procedural, parse_sql_body};
pub use types::is_built_in_type;
pub use words::possible_names;
