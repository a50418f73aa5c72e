//! PostgreSQL's types, values, functions and expressions.
//!
//! A [`Value`] does not know its exact [`Type`]: the planner does, and chooses casts and functions
//! by it. Text is UTF-8, and is ordered by code points, as in the locale `C.UTF-8`.
//!
//! Each layer uses only those before it: types, the calendar and `jsonb`; values; the environment;
//! formats and casts; functions; expressions.
mod aggregate;
mod binary;
mod bits;
mod calendar;
mod cast;
mod collation;
mod comparison;
mod deparse;
mod enumeration;
mod environment;
mod error;
mod expr;
mod functions;
mod hex;
mod interval;
mod interval_modifier;
mod json;
mod json_path;
mod jsonb;
mod logarithms;
mod network;
mod numeric;
mod ordered_set;
pub mod passwords;
mod quoting;
mod range;
mod record_text;
mod regex;
mod regression;
mod search;
mod search_settings;
mod size;
pub mod stored;
mod styled;
mod styles;
mod terms;
mod text;
mod tid;
mod time_input;
mod transient;
mod types;
mod value;
mod varint;
mod zoned_time;

pub use aggregate::{Accumulator, AggregateKind};
pub use calendar::{UNIX_EPOCH, Zone};
pub use cast::{Coercion, cast, fit};
pub use collation::Collation;
pub use comparison::Comparison;
pub use deparse::Deparser;
pub use enumeration::{Enumeration, LabelPlace};
pub use environment::{Environment, Names};
pub use error::{Error, Report, Result, code};
pub use expr::{Effect, Evaluator, Expr, Inlined, RoutineArgument, RoutineCall, Stop};
pub use functions::{Body, Function, Series, Volatility, is_in_postgres, like_prefix, overloads};
pub use interval::Interval;
pub use interval_modifier::IntervalModifier;
pub use jsonb::{Jsonb, MAX_JSON_DEPTH, Member};
pub use numeric::Numeric;
pub use quoting::{is_reserved, quote_literal, quote_name};
pub use regression::Regression;
pub use size::{MAX_ROW_BYTES, MAX_VALUE_BYTES};
pub use styles::{DateOrder, DateStyle, IntervalStyle, Styles};
pub use terms::{Need, TermClass, TermTest};
pub use text::parse_bool;
pub use tid::key_in_tid;
pub use transient::TransientFormat;
pub use types::{Category, Columns, Identity, Origin, Shape, Type, TypeOid};
pub use value::{Record, Row, Value};
