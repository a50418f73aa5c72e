//! Conversions to the composite types of users.

use spanner_syntax::ast::Expr as Syntax;
use spanner_values::{Coercion, Columns, Error, Expr, Origin, Result, Type, fail};

use super::Binder;
use super::expression::fields_of;
use crate::logical::Typed;

impl Binder<'_> {
    /// Binds a cast to a composite type, or to an array of one.
    pub(super) fn composite_cast(&mut self, inner: &Syntax, to: Type) -> Result<Typed> {
        let is_empty = matches!(inner, Syntax::Null)
            || matches!(inner, Syntax::Literal(text, _) if text == "{}")
            || matches!(inner, Syntax::Array(items) if items.is_empty());
        if self.is_verbatim && self.is_over_table && !is_empty {
            return Err(Error::unsupported("a composite type in the definition of a table"));
        }
        self.has_user_types = true;
        let value = match (inner, to) {
            (Syntax::Array(items), Type::Array(element)) => {
                let cast = |it| Ok(self.deeper(|binder| binder.composite_cast(it, *element))?.expr);
                let elements = items.iter().map(cast).collect::<Result<_>>()?;
                return Ok(Typed::new(Expr::Array(*element, elements), to));
            }
            (Syntax::Row(items), Type::Composite(columns)) => {
                let values = self.row_items(items)?;
                return Ok(Typed::new(self.composite(values, columns, Coercion::Explicit)?, to));
            }
            _ => self.operand(inner)?,
        };
        match (value.ty, to) {
            (Type::Record, Type::Composite(columns)) => {
                Ok(Typed::new(self.convert_record(value, columns, Coercion::Explicit)?, to))
            }
            // An array of whole rows has no more exact type here, though it may in PostgreSQL.
            (Type::Array(Type::Record), _) => Err(Error::unsupported("this cast of an array")),
            _ => self.cast(value, (to, -1)),
        }
    }

    /// Converts a record whose type names no columns.
    pub(super) fn convert_record(
        &mut self,
        record: Typed,
        to: &'static Columns,
        place: Coercion,
    ) -> Result<Expr> {
        if let Expr::Record(shape, _) = &record.expr
            && matches!(shape.origin, Origin::Constructor | Origin::Table)
        {
            let values = fields_of(&record).unwrap_or_default().into_iter().map(|it| it.value);
            return self.composite(values.collect(), to, place);
        }
        // Only its value knows its columns, and whether it is NULL.
        let text = Expr::Cast(record.ty, Type::Text, record.expr.into());
        Ok(Expr::Cast(Type::Text, Type::Composite(to), text.into()))
    }

    /// Fails if the text of a record is to be stored. It would miss the renames of the labels in
    /// it, and be read in other time zones.
    pub(super) fn check_record_literal(&mut self, text: &str) -> Result<()> {
        self.is_transient = true;
        let is_stored = self.literals.is_some() || self.is_verbatim;
        if is_stored && text != "{}" {
            return Err(Error::unsupported("the text of a record in a definition")
                .with_hint("Use ROW(...)."));
        }
        Ok(())
    }

    fn composite(&mut self, values: Vec<Typed>, to: &Columns, place: Coercion) -> Result<Expr> {
        let mut pairs = values.iter().zip(to.0);
        if values.len() != to.0.len() || !pairs.all(|(it, own)| it.ty.converts(own.1, place)) {
            fail!(CANNOT_COERCE, "cannot cast this record: its columns differ from the type's");
        }
        let mut fields = Vec::new();
        for (index, value) in values.into_iter().enumerate() {
            let ty = to.0[index].1;
            let expr = self.cast(value, (ty, -1))?.expr;
            fields.push(match to.modifier(index) {
                ..0 => expr,
                modifier => Expr::Fit(ty, modifier, place == Coercion::Explicit, expr.into()),
            });
        }
        Ok(Expr::Record(to.shape(), fields))
    }
}
