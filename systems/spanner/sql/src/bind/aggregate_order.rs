//! ORDER BY within an aggregate, and WITHIN GROUP.

use spanner_syntax::ast;
use spanner_values::{AggregateKind, Error, Expr, Result, Type, fail};

use super::Binder;
use crate::logical::SortKey;
use crate::logical::predicates::is_volatile;

impl Binder<'_> {
    /// Returns the order of an aggregate's rows, and appends its keys to the aggregate's inputs.
    /// `written` has its arguments before their conversion.
    pub(super) fn aggregate_order(
        &mut self,
        call: &ast::Call,
        kind: AggregateKind,
        written: &[Expr],
        inputs: &mut Vec<Expr>,
    ) -> Result<Vec<SortKey>> {
        let name = &call.name.name;
        if kind.is_ordered_set() && !call.is_within_group {
            fail!(WRONG_OBJECT, "WITHIN GROUP is required for ordered-set aggregate {name}");
        } else if call.is_within_group && !kind.is_ordered_set() {
            fail!(WRONG_OBJECT, "{name} is not an ordered-set aggregate");
        } else if call.is_within_group {
            let varies = |it: &Expr| !it.columns().is_empty() || is_volatile(it);
            if inputs[1..].iter().any(varies) {
                return Err(Error::unsupported("a fraction that is not the same for all rows"));
            }
            return Ok(vec![SortKey::new(0, &call.order[0])]);
        }
        let mut order = Vec::new();
        for key in &call.order {
            order.push(SortKey::new(inputs.len(), key));
            let (value, _) = self.apart(|it| it.expr(&key.expr))?;
            self.check_order(value.ty)?;
            self.check_collation(&value)?;
            if call.is_distinct {
                self.check_distinct_order(&value.expr, written)?;
            }
            // PostgreSQL sorts by the text of a `citext` that an argument converts implicitly.
            let as_text = Expr::Cast(Type::Citext, Type::Text, value.expr.clone().into());
            let mut arguments = call.arguments.iter().zip(&*inputs);
            let is_converted = arguments
                .any(|(written, it)| *it == as_text && !matches!(written, ast::Expr::Cast(..)));
            inputs.push(if is_converted { as_text } else { value.expr });
        }
        Ok(order)
    }
}
