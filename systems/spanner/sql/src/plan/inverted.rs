//! Finds the predicates that inverted indexes can serve.

use std::sync::Arc;

use spanner_values::{Comparison, Expr, TermClass, TermTest, Type};

use super::access::{Path, is_key};
use crate::logical::IndexRule;

/// A read of the rows that the inverted indexes of a table leave as candidates.
pub struct InvertedScan {
    /// Every result passes all of them.
    pub conditions: Vec<TermCondition>,
    /// The read that replaces it if the operands turn out to be of no use, such as `LIKE '%'`.
    pub fallback: Path,
    /// The cost of that in rows of a plain scan, if statistics tell it.
    pub fallback_cost: Option<f64>,
}

/// A predicate that applies an operator to a key of an inverted index.
pub struct TermCondition {
    pub predicate: Expr,
    pub index: Arc<IndexRule>,
    /// The place of the key in the index.
    pub place: usize,
    pub class: TermClass,
    pub test: TermTest,
    pub operand: Expr,
}

impl TermCondition {
    /// Returns the condition for a predicate, given the index's keys over the wide row.
    pub fn find(
        predicate: &Expr,
        (index, keys): (&Arc<IndexRule>, &[Expr]),
        is_value: &dyn Fn(&Expr) -> bool,
    ) -> Option<TermCondition> {
        let [left, right] = predicate.arguments() else { return None };
        for (place, (key, class)) in keys.iter().zip(&index.classes).enumerate() {
            let Some(class) = *class else { continue };
            for (own, operand, is_left) in [(left, right, true), (right, left, false)] {
                let test = match predicate {
                    Expr::Call(operator, _) => class.test(operator, is_left),
                    Expr::Compare(Comparison::Equal, _) => class.equality(false),
                    Expr::Any(Comparison::Equal, ..) if is_left => class.equality(true),
                    _ => None,
                };
                // Trigrams ignore case anyway.
                let is_text_of_key = class == TermClass::Trigrams
                    && matches!(own, Expr::Cast(Type::Citext, Type::Text, it) if **it == *key);
                if let Some(test) = test
                    && (is_key(own, key) || is_text_of_key)
                    && is_value(operand)
                {
                    return Some(TermCondition {
                        predicate: predicate.clone(),
                        index: index.clone(),
                        place,
                        class,
                        test,
                        operand: operand.clone(),
                    });
                }
            }
        }
        None
    }
}
