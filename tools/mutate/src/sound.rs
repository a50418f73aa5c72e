//! What is constant in the sound protocol: the declared mutants are all turned off, so code
//! that only they run is never reached, and a change there would change nothing.

use std::collections::BTreeMap;

use syn::spanned::Spanned;
use syn::{BinOp, Expr, Pat, UnOp};

/// Boolean variables whose value is known.
#[derive(Default)]
pub struct Variables(BTreeMap<String, bool>);

/// Returns whether code mentions a declared mutant.
pub fn mentions(text: &str) -> bool {
    text.contains("mutant") || text.contains("Mutant")
}

/// Returns whether an expression depends on nothing but a declared mutant, such as
/// `usize::from(self.is_mutant(Mutant::FewerVotes))`.
pub fn is_mutant_call(text: &str) -> bool {
    let subject = text.trim_start_matches("usize::from(").trim_start_matches("u64::from(");
    let subject = subject.trim_start_matches('!').trim_start_matches("self.");
    ["is_mutant(", "mutant", "setup.mutant"].iter().any(|start| subject.starts_with(start))
}

impl Variables {
    /// Adds the variables that a `let` defines.
    pub fn define(&mut self, pattern: &Pat, value: &Expr) {
        match (pattern, value) {
            (Pat::Tuple(names), Expr::Tuple(values)) => {
                names.elems.iter().zip(&values.elems).for_each(|(n, v)| self.define(n, v));
            }
            (Pat::Ident(name), _) => {
                let name = name.ident.to_string();
                match self.evaluate(value) {
                    Some(value) => self.0.insert(name, value),
                    None => self.0.remove(&name),
                };
            }
            _ => {}
        }
    }

    /// Returns the value of a condition if it is the same whenever no mutant is turned on.
    pub fn evaluate(&self, expr: &Expr) -> Option<bool> {
        match expr {
            Expr::Paren(inner) => self.evaluate(&inner.expr),
            Expr::Unary(not) if matches!(not.op, UnOp::Not(_)) => {
                self.evaluate(&not.expr).map(|value| !value)
            }
            Expr::Binary(both) => match both.op {
                BinOp::And(_) => match (self.evaluate(&both.left), self.evaluate(&both.right)) {
                    (Some(false), _) | (_, Some(false)) => Some(false),
                    (Some(true), Some(true)) => Some(true),
                    _ => None,
                },
                BinOp::Or(_) => match (self.evaluate(&both.left), self.evaluate(&both.right)) {
                    (Some(true), _) | (_, Some(true)) => Some(true),
                    (Some(false), Some(false)) => Some(false),
                    _ => None,
                },
                // The field is `None` in the sound protocol, and is compared with `Some(..)`.
                BinOp::Eq(_) => is_mutant_field(&both.left).then_some(false),
                BinOp::Ne(_) => is_mutant_field(&both.left).then_some(true),
                _ => None,
            },
            Expr::MethodCall(call) => {
                let is_question = call.method == "is_mutant" || is_mutant_field(&call.receiver);
                is_question.then_some(false)
            }
            Expr::Path(path) => self.0.get(&path.path.get_ident()?.to_string()).copied(),
            _ => None,
        }
    }
}

fn is_mutant_field(expr: &Expr) -> bool {
    let text = expr.span().source_text().unwrap_or_default();
    text == "mutant" || text.ends_with(".mutant")
}
