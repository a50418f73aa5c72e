//! Expressions with their types, and columns with their names.

use spanner_values::{Expr, Type, Value};

use crate::catalog::Derivation;

/// An expression with its type.
#[derive(Clone, Debug)]
pub struct Typed {
    pub expr: Expr,
    pub ty: Type,
    pub modifier: i32,
    /// The OID of its domain or its row type, or of an array of those.
    pub declared: Option<u32>,
}

/// A column of a result, or one that a name can refer to.
#[derive(Clone, Debug)]
pub struct Field {
    pub name: String,
    pub value: Typed,
    /// The OID of its table and its number there, or zeros.
    pub origin: (u32, i16),
    pub collation: Derivation,
}

impl Typed {
    pub fn new(expr: Expr, ty: Type) -> Typed {
        Typed { expr, ty, modifier: -1, declared: None }
    }

    pub fn constant(value: impl Into<Value>, ty: Type) -> Typed {
        Typed::new(Expr::Constant(value.into(), ty), ty)
    }
}

impl Field {
    pub fn new(name: &str, value: Typed) -> Field {
        let collation = Derivation::declared(value.ty, None);
        Field { name: name.into(), value, origin: (0, 0), collation }
    }

    /// Gives it the collation of the expression that computes it.
    pub fn derived(self, collation: Derivation) -> Field {
        let is_collatable = self.collation != Derivation::None || self.value.ty == Type::Unknown;
        if is_collatable && collation != Derivation::None {
            Field { collation, ..self }
        } else {
            self
        }
    }
}
