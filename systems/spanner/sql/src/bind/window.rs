//! Calls with OVER.

use spanner_syntax::ast;
use spanner_values::{Body, Error, Expr, Result, fail};

use super::{Binder, Typed};
use crate::plan::{SortKey, Window};

/// Until a query is complete, its calls with OVER have column numbers from here.
pub const FIRST_WINDOW: usize = usize::MAX / 4;

impl Binder<'_> {
    pub(super) fn window(&mut self, call: &ast::Call, over: &ast::Window) -> Result<Typed> {
        let Some(sets) = self.level().sets.take() else {
            fail!(WINDOWING, "window functions are not allowed here");
        };
        let (function, mut inputs, result) = self.overload(call)?;
        if !matches!(function.body, Body::Window | Body::Aggregate(_)) {
            fail!(
                WRONG_OBJECT,
                "OVER specified, but {} is not a window function nor an aggregate function",
                function.name
            );
        } else if call.is_distinct
            || !call.order.is_empty()
            || call.filter.is_some() && matches!(function.body, Body::Window)
        {
            return Err(Error::unsupported("DISTINCT, ORDER BY or FILTER in this call with OVER"));
        }
        let count = inputs.len();
        inputs.push(match &call.filter {
            Some(filter) => self.condition(filter, "FILTER")?,
            None => Expr::Constant(true.into(), spanner_values::Type::Bool),
        });
        let mut keys = Vec::new();
        for expr in &over.partition {
            keys.push(SortKey {
                column: inputs.len(),
                is_descending: false,
                has_nulls_first: false,
            });
            inputs.push(self.expr(expr)?.expr);
        }
        for key in &over.order {
            keys.push(SortKey::new(inputs.len(), key));
            inputs.push(self.expr(&key.expr)?.expr);
        }
        let window = Window {
            function,
            result,
            inputs,
            count,
            keys,
            partition_keys: over.partition.len(),
            end: over.end,
        };
        let level = self.level();
        let may_share = level.may_share(window.inputs[..=count].iter());
        let shared = level.windows.iter().position(|it| may_share && *it == window);
        let index = shared.unwrap_or(level.windows.len());
        level.windows.extend((index == level.windows.len()).then_some(window));
        (level.sets, level.operators) = (Some(sets), level.operators + 1);
        Ok(Typed::new(Expr::Column(FIRST_WINDOW + index), result))
    }
}
