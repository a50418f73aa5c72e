//! Proves that the predicates of a statement imply that of an index.

use spanner_values::{Comparison, Expr, Type, Value};

use super::predicates::conjuncts;

/// Returns whether each row that passes all predicates passes a condition. It may miss a proof.
pub fn is_implied(needed: &Expr, predicates: &[&Expr]) -> bool {
    let holds = match needed {
        _ if predicates.contains(&needed) => true,
        Expr::And(all) => return all.iter().all(|it| is_implied(it, predicates)),
        Expr::Or(arms) => arms.iter().any(|it| is_implied(it, predicates)),
        _ => false,
    };
    holds || predicates.iter().any(|it| implies(it, needed))
}

fn implies(predicate: &Expr, needed: &Expr) -> bool {
    if let Expr::Or(arms) = predicate {
        return arms.iter().all(|arm| is_implied(needed, &conjuncts(arm)));
    } else if let Expr::Not(inner) = needed
        && let Expr::IsNull(tested) = &**inner
    {
        return is_strict_in(predicate, tested);
    }
    let (Some((subject, given)), Some((other, wanted))) = (cases(predicate), cases(needed)) else {
        return false;
    };
    subject == other && given.iter().all(|own| wanted.iter().any(|it| is_within(*own, *it)))
}

/// Returns whether a predicate is never true if one of its operands is NULL.
fn is_strict_in(predicate: &Expr, operand: &Expr) -> bool {
    let operands = match predicate {
        Expr::Compare(_, pair) => &pair[..],
        Expr::Any(_, _, pair) => &pair[..1],
        Expr::Call(like, pair) if like.name == "~~" && like.arguments[0] == Type::Text => pair,
        _ => &[],
    };
    operands.iter().any(|it| without_plain_cast(it) == operand)
}

/// A comparison with a constant.
type Case<'a> = (Comparison, &'a Value);

/// Returns an expression and some cases, if a predicate says that one of them holds for it.
fn cases(predicate: &Expr) -> Option<(&Expr, Vec<Case<'_>>)> {
    let (subject, cases) = match (predicate, predicate.arguments()) {
        (Expr::Compare(how, _), [subject, Expr::Constant(value, _)]) => {
            (subject, vec![(*how, value)])
        }
        (Expr::Compare(how, _), [Expr::Constant(value, _), subject]) => {
            (subject, vec![(how.mirror(), value)])
        }
        (Expr::Any(how, ..), [subject, Expr::Constant(Value::Array(values), _)]) => {
            (subject, values.iter().map(|value| (*how, value)).collect())
        }
        _ => return None,
    };
    let is_plain = |(_, value): &Case| !matches!(value, Value::Null | Value::Record(_));
    cases.iter().all(is_plain).then_some((without_plain_cast(subject), cases))
}

/// Returns whether each value that passes the first case passes the second.
fn is_within((how, value): Case, (wanted, limit): Case) -> bool {
    use Comparison::{Equal, Greater, GreaterOrEqual, Less, LessOrEqual, NotEqual};
    match (how, wanted) {
        _ if std::mem::discriminant(value) != std::mem::discriminant(limit) => false,
        (Equal, _) => wanted.apply(value, limit).is_true(),
        (NotEqual, NotEqual) => value == limit,
        (Less, Less | LessOrEqual | NotEqual) | (LessOrEqual, LessOrEqual) => value <= limit,
        (LessOrEqual, Less | NotEqual) => value < limit,
        (Greater, Greater | GreaterOrEqual | NotEqual) | (GreaterOrEqual, GreaterOrEqual) => {
            value >= limit
        }
        (GreaterOrEqual, Greater | NotEqual) => value > limit,
        _ => false,
    }
}

fn without_plain_cast(expr: &Expr) -> &Expr {
    match expr {
        Expr::Cast(from, to, inner) if from.is_stored_as(*to) => inner,
        _ => expr,
    }
}
