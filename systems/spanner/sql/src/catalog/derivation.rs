//! The collation of a value, and where it comes from (section 24.2.1 of PostgreSQL's manual).
//!
//! Only the default and [`Collation::ASCII`] are derived. `bind/collations.rs` refuses whatever
//! needs the collation of a language.

use spanner_values::{Collation, Type};

use super::relation::{Column, Index};

/// The variants go from the weakest to the strongest.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub enum Derivation {
    /// It is that of the value's type.
    #[default]
    None,
    Default,
    /// It is "C", because an input has the type `name`.
    OfName,
    /// It is one of [`Collation::ASCII`], from a column or a variable.
    Implicit(&'static str),
    /// The value is a field of a record, which may have any collation.
    Unknown,
    /// It is from COLLATE.
    Explicit(&'static str),
}

impl Derivation {
    /// Returns that of a column or a variable with a type and the name after its COLLATE.
    pub fn declared(ty: Type, name: Option<&str>) -> Derivation {
        match Collation::ASCII.iter().find(|it| Some(it.name) == name) {
            _ if !is_collatable(ty) => Derivation::None,
            Some(found) => Derivation::Implicit(found.name),
            None if ty.scalar() == Type::Name => Derivation::OfName,
            None => Derivation::Default,
        }
    }

    /// Returns the name of the collation, if that has only the letters of ASCII.
    pub fn ascii_name(self) -> Option<&'static str> {
        match self {
            Derivation::OfName => Some("C"),
            Derivation::Implicit(name) => Some(name),
            Derivation::Explicit(name) if name != Collation::DEFAULT => Some(name),
            _ => None,
        }
    }

    /// Returns whether the collation is known to be the default.
    pub fn is_default(self) -> bool {
        self.ascii_name().is_none() && self != Derivation::Unknown
    }

    /// Returns that of a column which a query computes with this one.
    pub fn implicit(self) -> Derivation {
        match self {
            Derivation::Explicit(Collation::DEFAULT) => Derivation::Default,
            Derivation::Explicit(name) => Derivation::Implicit(name),
            _ => self,
        }
    }
}

impl Column {
    pub fn derivation(&self) -> Derivation {
        Derivation::declared(self.ty(), self.collation.as_deref())
    }

    pub fn has_language(&self) -> bool {
        self.collation.as_deref().and_then(Collation::find).is_some()
    }

    /// Returns the name of its collation, if its type has one.
    pub fn collation_name(&self) -> Option<&str> {
        let of_type = self.derivation().ascii_name().unwrap_or(Collation::DEFAULT);
        is_collatable(self.ty()).then(|| self.collation.as_deref().unwrap_or(of_type))
    }
}

impl Index {
    /// Returns the name after the COLLATE of a key.
    pub fn collation(&self, place: usize) -> Option<&str> {
        self.collations.get(place)?.as_deref()
    }
}

pub fn is_collatable(ty: Type) -> bool {
    ty.scalar().category().0 == 'S'
}
