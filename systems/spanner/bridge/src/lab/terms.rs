//! The tables, columns and conditions from which the clients' statements are made.
//!
//! Every table has the columns `k`, `u` and `v`, and at times `w`, which can be renamed to `x`. `v`
//! is unique to a write, or is from a sequence. The others have few values, so they often collide.

use std::fmt::{self, Display};

/// The names of the tables. A name is known by its place here.
pub const TABLES: [&str; 4] = ["a", "b", "c", "spare"];
/// The name that a table gets only by a rename.
pub const SPARE: usize = 3;

/// The values of `k`, `u` and `w` are below this.
pub const KEYS: i64 = 6;
/// Partial indexes and conditional upserts take the rows from this value of `k` on.
pub const HIGH_KEY: i64 = 2;
/// The number that stands for NULL.
pub const NULL: i64 = -1;
/// A sequence starts at a multiple of this that no other start has. Other values are below it.
pub const SERIES: i64 = 1_000_000;
/// The values of the scratch sequence are from 1 to this.
pub const SCRATCH_MAX: i64 = 7;

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Column {
    K,
    U,
    V,
    W,
    X,
}

/// Conditions on different operands, which must all hold.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Filter(pub Vec<(Operand, Test)>);

/// What a condition tests, or an index holds.
#[derive(Clone, Copy, PartialEq, Hash, Debug)]
pub enum Operand {
    Plain(Column),
    /// The sum of `k` and this column, modulo `KEYS`.
    Sum(Column),
}

#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Test {
    Equal(i64),
    Less(i64),
    AtMost(i64),
    Greater(i64),
    AtLeast(i64),
    Among([i64; 3]),
    Between(i64, i64),
    /// Below the first number, or above the second.
    Outside(i64, i64),
    DistinctFrom(i64),
    EqualOrNull(i64),
    IsNull,
}

#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Assignment {
    /// Adds one, modulo `KEYS`.
    Rotate(Column),
    Set(Column, i64),
    /// Rotates `k`, and gives `u` its old value.
    Shift,
}

/// Shows a number as SQL.
pub struct Literal(pub i64);

impl Column {
    /// Returns the column that an upsert on this one sets, or the name that a rename gives it.
    pub fn counterpart(self) -> Column {
        match self {
            Column::K => Column::U,
            Column::U => Column::K,
            Column::V => Column::V,
            Column::W => Column::X,
            Column::X => Column::W,
        }
    }
}

impl Operand {
    pub fn column(self) -> Column {
        let (Operand::Plain(column) | Operand::Sum(column)) = self;
        column
    }
}

impl Display for Filter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (place, (operand, test)) in self.0.iter().enumerate() {
            write!(f, " {} ({operand} ", if place == 0 { "where" } else { "and" })?;
            match test {
                Test::Equal(it) => write!(f, "= {it}"),
                Test::Less(it) => write!(f, "< {it}"),
                Test::AtMost(it) => write!(f, "<= {it}"),
                Test::Greater(it) => write!(f, "> {it}"),
                Test::AtLeast(it) => write!(f, ">= {it}"),
                Test::Among([a, b, c]) => write!(f, "in ({a}, {b}, {c})"),
                Test::Between(low, high) => write!(f, "between {low} and {high}"),
                Test::Outside(low, high) => write!(f, "not between {low} and {high}"),
                Test::DistinctFrom(it) => write!(f, "is distinct from {it}"),
                Test::EqualOrNull(it) => write!(f, "= {it} or {operand} is null"),
                Test::IsNull => f.write_str("is null"),
            }?;
            f.write_str(")")?;
        }
        Ok(())
    }
}

impl Display for Operand {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Operand::Plain(column) => column.fmt(f),
            Operand::Sum(column) => write!(f, "((k + {column}) % {KEYS})"),
        }
    }
}

impl Display for Assignment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Assignment::Rotate(column) => write!(f, "{column} = ({column} + 1) % {KEYS}"),
            Assignment::Set(column, value) => write!(f, "{column} = {}", Literal(*value)),
            Assignment::Shift => write!(f, "{}, u = k", Assignment::Rotate(Column::K)),
        }
    }
}

impl Display for Column {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(["k", "u", "v", "w", "x"][*self as usize])
    }
}

impl Display for Literal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.0 == NULL { f.write_str("null") } else { self.0.fmt(f) }
    }
}
