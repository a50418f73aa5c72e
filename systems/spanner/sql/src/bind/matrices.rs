//! Finds the calls of `array_agg` that may aggregate arrays.
//!
//! Their results have two dimensions, and the type of an array with one. Only the output functions
//! can read such a value, so it must go to the client untouched.

use spanner_syntax::ast::{Body, Call, Expr, Item, Query, Statement};

/// The addresses of those calls in the tree of a statement.
#[derive(Default)]
pub struct MatrixCalls(Vec<usize>);

impl MatrixCalls {
    /// Returns the calls in a statement of a client. That must outlive its binder.
    pub fn of(statement: &Statement) -> MatrixCalls {
        let mut calls = MatrixCalls::default();
        if let Statement::Query(query) = statement {
            calls.add_outputs(query);
        }
        calls
    }

    pub(super) fn contains(&self, call: &Call) -> bool {
        self.0.contains(&std::ptr::from_ref(call).addr())
    }

    fn add_outputs(&mut self, query: &Query) {
        let Body::Select(select) = &query.body else { return };
        if select.distinct.is_some() {
            return;
        }
        for item @ (expr, _) in &select.items {
            let may_mean_it = |key: &Expr| match key {
                Expr::Number(_) => true,
                Expr::Column(None, name, _) => output_name(item) == Some(name),
                _ => false,
            };
            match expr {
                _ if query.order.iter().any(|it| may_mean_it(&it.expr)) => {}
                Expr::Subquery(inner) => self.add_outputs(inner),
                Expr::Call(call) if call.name.name == "array_agg" && call.window.is_none() => {
                    self.0.push(std::ptr::from_ref(&**call).addr());
                }
                _ => {}
            }
        }
    }
}

/// Returns the name of an output, if it can be such a call.
fn output_name(item: &Item) -> Option<&String> {
    match item {
        (_, Some(alias)) => Some(alias),
        (Expr::Call(call), None) => Some(&call.name.name),
        (Expr::Subquery(query), None) if let Body::Select(select) = &query.body => {
            output_name(select.items.first()?)
        }
        _ => None,
    }
}
