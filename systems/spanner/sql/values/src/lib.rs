//! PostgreSQL's types, values, functions and expressions.
//!
//! A [`Value`] does not know its exact [`Type`]: the planner does, and chooses casts and functions
//! by it. Text is UTF-8, and is ordered by code points, as in the locale `C.UTF-8`.
mod aggregate;
mod binary;
mod bits;
mod calendar;
mod cast;
mod collation;
mod deparse;
mod enumeration;
mod error;
mod expr;
mod functions;
mod interval;
mod interval_modifier;
mod json;
mod json_path;
mod logarithms;
mod network;
mod numeric;
mod ordered_set;
mod range;
mod record;
mod regex;
mod regression;
pub mod stored;
mod styled;
mod styles;
mod text;
mod transient;
mod types;
mod value;
mod varint;
mod zoned_time;

pub use aggregate::{Accumulator, AggregateKind};
pub use calendar::{UNIX_EPOCH, Zone};
pub use cast::{Coercion, cast, fit};
pub use collation::Collation;
pub use deparse::{Deparser, is_reserved, quote_literal, quote_name};
pub use enumeration::{Enumeration, LabelPlace};
pub use error::{Error, Report, Result, code};
pub use expr::{
    Comparison, Effect, Environment, Evaluator, Expr, Names, RoutineArgument, RoutineCall, Stop,
};
pub use functions::{Body, Function, Series, Volatility, is_in_postgres, like_prefix, overloads};
pub use interval::Interval;
pub use interval_modifier::IntervalModifier;
pub use json::{Jsonb, MAX_JSON_DEPTH, Member};
pub use numeric::Numeric;
pub use record::{Columns, Identity, Origin, Record, Shape};
pub use regression::Regression;
pub use styles::{DateOrder, DateStyle, IntervalStyle, Styles};
pub use text::parse_bool;
pub use transient::TransientFormat;
pub use types::{Category, Type};
pub use value::{Row, Value};

/// The size of the largest value, in bytes. A row must fit a message between nodes.
pub const MAX_VALUE_BYTES: usize = 64 << 20;
