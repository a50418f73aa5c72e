//! The types of parameters that a client has not declared.
//!
//! Such a parameter gets its type from its first use, so the binder keeps PostgreSQL's order:
//!
//! - A query: WITH, FROM, the outputs, WHERE, HAVING, ORDER BY, GROUP BY, DISTINCT ON, OFFSET,
//!   LIMIT, and the definitions of windows.
//! - UPDATE: FROM, WHERE, RETURNING, SET.
//! - The subquery of IN comes before its left side, and FILTER before an aggregate's ORDER BY.
//!
//! A few parts are needed before their turn. They only *guess* types. If a use with an earlier turn
//! disagrees, the session binds the statement again with the type of that use.
//!
//! PostgreSQL rejects some statements that use a parameter with two types, and the releases run
//! them. They still run: the parameter gets one type, which the other uses convert. That type may
//! drop a part of a value, as a date drops the time, so a [`SecondUse`] checks each value.

use spanner_syntax::ast::{Definition, Statement};
use spanner_values::{Coercion, Environment, Expr, Result, Type, cast, error};

use super::Binder;
use super::types::common_type;
use crate::catalog::is_collatable;
use crate::logical::Typed;

/// The type that a parameter has unless a use with an earlier turn gives it another.
pub(super) struct Guess {
    index: usize,
    ty: Type,
}

/// A use of a parameter that needs more of its text than the parameter's type may keep.
#[derive(PartialEq)]
pub struct SecondUse {
    pub index: usize,
    own: Type,
    wanted: Type,
}

impl SecondUse {
    /// Fails if this use would get another value than the text means for it.
    pub fn check(&self, text: &str, environment: &Environment) -> Result<()> {
        let SecondUse { index, own, wanted } = *self;
        if loses_part(text, own, wanted, environment) {
            let number = index + 1;
            let error =
                error!(AMBIGUOUS_PARAMETER, "inconsistent types deduced for parameter ${number}");
            let hint = format!("As {own}, it loses a part of its value. Use two parameters.");
            return Err(error.with_hint(hint));
        }
        Ok(())
    }
}

impl Binder<'_> {
    /// Gives the parameters with wrong guesses their true types. Returns whether there were any.
    pub fn correct_guesses(&self, types: &mut Vec<Type>) -> bool {
        let mut has_corrected = false;
        for guess in &self.guesses {
            let ty = self.parameters[guess.index];
            if ty != guess.ty && ty != Type::Unknown {
                types.resize(self.parameters.len(), Type::Unknown);
                types[guess.index] = ty;
                has_corrected = true;
            }
        }
        has_corrected
    }

    /// Types the parameters of CREATE TABLE AS, whose query is planned only when it runs.
    pub fn infer_for_new_table(&mut self, statement: &Statement) -> Result<()> {
        let Statement::Define(_, definition) = statement else { return Ok(()) };
        let (query, is_optional) = match &**definition {
            Definition::CreateTableAs { query, is_optional, .. } => (query, *is_optional),
            Definition::CreateTableFrom(table) => (&table.query, table.is_optional),
            _ => return Ok(()),
        };
        let mut inner = Binder::new(&self.names, self.environment);
        inner.parameters = std::mem::take(&mut self.parameters);
        let outcome = inner.settled_query(query).map(drop);
        self.parameters = inner.parameters;
        self.guesses = inner.guesses;
        self.type_calls = inner.type_calls;
        // If the table exists, its query need not be valid.
        if is_optional { Ok(()) } else { outcome }
    }

    pub(super) fn parameter(&mut self, index: usize) -> Typed {
        self.parameters.resize(self.parameters.len().max(index + 1), Type::Unknown);
        let mut typed = Typed::new(Expr::Parameter(index), self.parameters[index]);
        typed.declared = self.declared_parameters.get(&index).copied();
        if let Some(declared) = self.variables.as_ref().and_then(|it| it.types.get(index)) {
            self.derivation = declared.collation;
            typed.declared = declared.oid();
        }
        typed
    }

    /// Binds something before its turn.
    pub(super) fn guessing<T>(&mut self, bind: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        let before = self.parameters.clone();
        let bound = bind(self)?;
        for (index, ty) in self.parameters.iter_mut().enumerate() {
            if *ty != before.get(index).copied().unwrap_or(Type::Unknown) {
                self.guesses.push(Guess { index, ty: std::mem::replace(ty, Type::Unknown) });
            }
        }
        Ok(bound)
    }

    /// Applies the guesses from the `first` on, whose turn has come.
    pub(super) fn apply_guesses(&mut self, first: usize) {
        for guess in &self.guesses[first..] {
            if self.parameters[guess.index] == Type::Unknown {
                self.parameters[guess.index] = guess.ty;
            }
        }
    }

    /// Types the parameters of an IN of which only some items read columns. The other items, if
    /// there are several, get one type.
    pub(super) fn infer_in_list(&mut self, left: &mut Typed, items: &mut [Typed]) -> Result<()> {
        let count = items.len();
        let mut alike = Vec::from_iter(items.iter_mut().filter(|it| it.expr.columns().is_empty()));
        if !(2..count).contains(&alike.len()) {
            return Ok(());
        }
        alike.insert(0, left);
        let Ok(ty) = common_type(alike.iter().map(|it| it.ty), "IN") else { return Ok(()) };
        for value in alike.into_iter().filter(|it| it.untyped_parameter().is_some()) {
            *value = Typed::new(self.convert(value.clone(), ty)?, ty);
        }
        Ok(())
    }

    /// Gives a bare parameter the type that a later use has found, instead of the wanted one.
    pub(super) fn with_later_type(&mut self, mut value: Typed, wanted: Type) -> Typed {
        if let Some(index) = value.untyped_parameter() {
            value.ty = self.parameters[index];
            self.note_second_use(index, value.ty, wanted);
        }
        value
    }

    /// Notes a conversion of a parameter that PostgreSQL would not make.
    pub(super) fn note_second_use(&mut self, index: usize, own: Type, wanted: Type) {
        let second = SecondUse { index, own, wanted };
        if own != Type::Unknown && wanted != own && !self.second_uses.contains(&second) {
            self.second_uses.push(second);
        }
    }
}

impl Typed {
    /// Returns its index if it is a parameter that had no type when it was bound.
    pub(super) fn untyped_parameter(&self) -> Option<usize> {
        match (&self.expr, self.ty) {
            (Expr::Parameter(index), Type::Unknown) => Some(*index),
            _ => None,
        }
    }
}

/// Returns whether a text loses a part of its meaning as `wanted` if it is first read as `own`.
fn loses_part(text: &str, own: Type, wanted: Type, environment: &Environment) -> bool {
    let wanted = compared_type(own, wanted);
    if own == wanted {
        return false;
    }
    // The statement itself reports these two errors.
    let Ok(value) = own.parse(text, environment) else { return false };
    let Ok(converted) = cast(&value, own, wanted, environment) else { return false };
    let differs_as = |ty: Type| {
        wanted.converts(ty, Coercion::Explicit)
            && cast(&converted, wanted, ty, environment).ok() != ty.parse(text, environment).ok()
    };
    match wanted.parse(text, environment) {
        Ok(meant) if own.scalar() == Type::Jsonb => {
            sorted_characters(&wanted.output(&converted, environment))
                != sorted_characters(&wanted.output(&meant, environment))
        }
        Ok(meant) => converted != meant,
        // An integer does not read "2.0", but keeps all of it.
        Err(_) if matches!(own, Type::Float4 | Type::Float8) => differs_as(Type::Numeric),
        Err(_) => differs_as(own),
    }
}

/// Returns the type in which a second use must get the whole value. A string needs the exact text
/// of a number, which may be a code such as 007. It may spell the types below in another way.
fn compared_type(own: Type, wanted: Type) -> Type {
    if !is_collatable(wanted) {
        return wanted;
    }
    let scalar = match own.scalar() {
        Type::Date | Type::Timestamp | Type::TimestampTz => &Type::TimestampTz,
        Type::Time | Type::TimeTz => &Type::TimeTz,
        Type::Bool | Type::Interval | Type::Uuid | Type::Range(_) => return own,
        Type::Inet | Type::Cidr | Type::Macaddr => return own,
        _ if own == own.scalar() => return wanted,
        _ => &Type::Text,
    };
    if own == own.scalar() { *scalar } else { Type::Array(scalar) }
}

/// Returns what remains of a JSON text without its spacing and the order of its keys.
fn sorted_characters(text: &str) -> Vec<char> {
    let mut characters = Vec::from_iter(text.chars().filter(|it| !it.is_ascii_whitespace()));
    characters.sort_unstable();
    characters
}
