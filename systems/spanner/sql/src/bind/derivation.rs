//! Derives the collation of each expression, and chooses the variants of functions that obey it.
//!
//! While the binder is at a node, `Binder::derivation` is the strongest derivation among the inputs
//! that it has bound. A result that is a string passes that on to the node above.
//!
//! `COLLATE` takes `"default"`, `"C"`, `"POSIX"` and `ucs_basic` in expressions, columns, domains
//! and variables. All four order by code points. The last three, and the type `name`, have only the
//! letters of ASCII in `lower`, `upper`, `initcap`, `ILIKE` and regular expressions. If some record
//! of a statement has such a collation, these operations refuse a field of a computed record or of
//! an assigned `record` variable with `0A000`. Add `COLLATE` to the field. A field of `ROW(...)` or
//! of a whole row needs none.

use spanner_syntax::ast;
use spanner_values::{Collation, Error, Expr, Function, Result, Type, overloads};

use super::Binder;
use crate::catalog::{Derivation, Key, Table, is_collatable};
use crate::logical::Typed;

/// The call that stands for COLLATE in an expression that is to be printed.
const COLLATE: &str = "text/collate";

/// The functions with a variant for [`Collation::ASCII`].
const CASE_FUNCTIONS: [&str; 7] =
    ["lower", "upper", "initcap", "~~*", "!~~*", "ilike/any", "not_ilike/any"];

/// The functions whose second argument is a regular expression, besides `regexp_*`.
const REGEX_FUNCTIONS: [&str; 9] =
    ["substring", "~", "!~", "~*", "!~*", "~/any", "!~/any", "~*/any", "!~*/any"];

impl Binder<'_> {
    /// Binds something whose collation does not count for the current node, and returns that too.
    pub(super) fn apart<T>(
        &mut self,
        bind: impl FnOnce(&mut Self) -> Result<T>,
    ) -> Result<(T, Derivation)> {
        let outer = std::mem::take(&mut self.derivation);
        let bound = bind(self);
        let own = std::mem::replace(&mut self.derivation, outer);
        Ok((bound?, own))
    }

    /// Counts a value among the inputs of the current node.
    pub(super) fn derive(&mut self, ty: Type, mut own: Derivation) {
        if !is_collatable(ty) && ty != Type::Unknown {
            return;
        } else if own == Derivation::None && ty != Type::Unknown && ty.scalar() == Type::Name {
            own = Derivation::OfName;
        }
        // Only a stored text has two explicit collations. The default wins there.
        let default = Derivation::Explicit(Collation::DEFAULT);
        let has_default = self.derivation == default || own == default;
        self.derivation = if has_default { default } else { self.derivation.max(own) };
    }

    /// Binds a key of an index. It also returns the name of an explicit collation.
    pub fn collated_key(
        &mut self,
        table: &Table,
        key: &ast::Expr,
    ) -> Result<(Typed, Option<&'static str>)> {
        Ok(match self.derived_over_table(table, key)? {
            (typed, Derivation::Explicit(name)) => (typed, Some(name)),
            (typed, _) => (typed, None),
        })
    }

    /// Returns the name of the collation that a stored key has by itself, if it has one.
    pub fn key_collation(&mut self, table: &Table, key: &Key) -> Option<String> {
        let text = match key {
            Key::Column(place) => return table.columns[*place].collation_name().map(String::from),
            Key::Expression(text) => text,
        };
        let expr = spanner_syntax::parse_expression(text).ok()?;
        let bound = self.in_stored_text(|it| it.derived_over_table(table, &expr));
        let (typed, derivation) = bound.ok()?;
        let name = derivation.ascii_name().unwrap_or(Collation::DEFAULT);
        is_collatable(typed.ty).then(|| name.into())
    }

    /// Binds COLLATE.
    pub(super) fn collate(&mut self, inner: &ast::Expr, name: &'static str) -> Result<Typed> {
        let (mut value, _) = self.apart(|it| it.expr(inner))?;
        if !is_collatable(value.ty) && value.ty != Type::Unknown {
            return self.check_uncollatable(value.ty).map(|()| value);
        }
        self.derivation = Derivation::Explicit(name);
        if self.keeps_collate {
            value = self.settle(value)?;
            value.expr = with_collate(value.expr, name);
        }
        Ok(value)
    }

    /// Returns the collation of the current node's inputs, if it has only the letters of ASCII.
    pub(super) fn ascii_collation(
        &mut self,
        inputs: &mut [Expr],
        is_string: impl Fn(usize) -> bool,
    ) -> Result<Option<&'static str>> {
        match self.derivation {
            Derivation::Unknown => {
                return Err(Error::unsupported("this use of the collation of a record's field")
                    .with_hint("Add COLLATE to the field."));
            }
            // The indexes of earlier releases have entries for all of Unicode, so a table's
            // expression spells this collation out.
            Derivation::OfName if self.is_in_table_text => return Ok(None),
            Derivation::OfName if self.keeps_collate => {
                if let Some(first) = (0..inputs.len()).find(|it| is_string(*it)) {
                    inputs[first] = with_collate(inputs[first].clone(), "C");
                }
            }
            _ => {}
        }
        Ok(self.derivation.ascii_name())
    }

    /// Returns a call that obeys the collation of its arguments.
    pub(super) fn collated_call(
        &mut self,
        function: &'static Function,
        mut arguments: Vec<Expr>,
    ) -> Result<Expr> {
        let Function { name, arguments: types, .. } = function;
        if self.derivation.is_default() {
            return Ok(Expr::Call(function, arguments));
        }
        let takes_text = |place: usize| types.get(place).is_some_and(|it| is_collatable(*it));
        let is_regex = name.starts_with("regexp_") || REGEX_FUNCTIONS.contains(name);
        let is_sensitive =
            takes_text(0) && (CASE_FUNCTIONS.contains(name) || is_regex && takes_text(1));
        if !is_sensitive || self.ascii_collation(&mut arguments, takes_text)?.is_none() {
            return Ok(Expr::Call(function, arguments));
        }
        if is_regex {
            let pattern = arguments.remove(1);
            arguments.insert(1, Expr::Call(ascii_variant("regex", &types[1..2]), vec![pattern]));
            return Ok(Expr::Call(function, arguments));
        }
        Ok(Expr::Call(ascii_variant(name, types), arguments))
    }
}

/// Returns the key of an index or a partition without its COLLATE, which changes no order.
pub fn without_collate(mut key: Expr) -> Expr {
    while let Expr::Call(function, arguments) = &mut key
        && function.name == COLLATE
    {
        key = arguments.swap_remove(0);
    }
    key
}

fn with_collate(value: Expr, name: &str) -> Expr {
    Expr::Call(&overloads(COLLATE)[0], vec![value, Expr::Constant(name.into(), Type::Text)])
}

fn ascii_variant(name: &str, types: &[Type]) -> &'static Function {
    let all = overloads(&[name, Collation::ASCII_SUFFIX].concat());
    all.iter().find(|it| it.arguments == types).expect("Each overload has a variant.")
}
