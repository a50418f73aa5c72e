//! The operators of comparison.

use std::cmp::Ordering;

use crate::Value;

/// An operator of comparison.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[expect(missing_docs)]
pub enum Comparison {
    Equal,
    NotEqual,
    Less,
    LessOrEqual,
    Greater,
    GreaterOrEqual,
}

impl Comparison {
    /// The operators, in the order of their numbers.
    pub const ALL: [Self; 6] = [
        Self::Equal,
        Self::NotEqual,
        Self::Less,
        Self::LessOrEqual,
        Self::Greater,
        Self::GreaterOrEqual,
    ];

    /// Returns its symbol.
    pub fn symbol(self) -> &'static str {
        ["=", "<>", "<", "<=", ">", ">="][self as usize]
    }

    /// Returns the operator for swapped arguments.
    pub fn mirror(self) -> Self {
        Self::ALL[[0, 1, 4, 5, 2, 3][self as usize]]
    }

    /// Returns the operator with the opposite result.
    pub fn negate(self) -> Self {
        Self::ALL[[1, 0, 5, 4, 3, 2][self as usize]]
    }

    /// Compares two values. The result is NULL if either is.
    pub fn apply(self, left: &Value, right: &Value) -> Value {
        if left.is_null() || right.is_null() {
            return Value::Null;
        }
        Value::Bool(match left.cmp(right) {
            Ordering::Less => matches!(self, Self::NotEqual | Self::Less | Self::LessOrEqual),
            Ordering::Equal => {
                matches!(self, Self::Equal | Self::LessOrEqual | Self::GreaterOrEqual)
            }
            Ordering::Greater => {
                matches!(self, Self::NotEqual | Self::Greater | Self::GreaterOrEqual)
            }
        })
    }
}
