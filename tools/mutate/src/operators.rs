//! The kinds of small changes, and how each one rewrites an expression.

use std::fmt::{self, Display};
use std::ops::Range;

use serde::{Deserialize, Serialize};
use syn::spanned::Spanned;
use syn::{BinOp, Expr, LitInt};

/// What the value of an expression is used for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Use {
    /// It has no value: the expression may be removed.
    Nothing,
    /// It is a boolean.
    Bool,
    /// Anything else.
    Value,
    /// The expression must not return, as in the `else` of a `let`.
    Never,
}

/// A kind of change.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Operator {
    /// A condition or one of its operands is always true, or always false.
    Condition,
    /// `<` instead of `<=`, and so on.
    Comparison,
    /// `+` instead of `-`, and so on.
    Arithmetic,
    /// A number is one higher or one lower.
    Number,
    /// `true` instead of `false`, or `None` instead of a value.
    Constant,
    /// A range begins or ends one element later or earlier.
    Range,
    /// Another method of the same type, or one of the operands of `min` and `max`.
    Call,
    /// A message does not wait for the disk.
    EarlySend,
    /// A statement is missing.
    RemovedStatement,
    /// A `return`, `break` or `continue` is missing.
    RemovedReturn,
    /// A change from a list of bugs.
    Planted,
}

impl Display for Operator {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Operator::Condition => "condition always true or false",
            Operator::Comparison => "comparison shifted",
            Operator::Planted => "planted",
            Operator::Arithmetic => "arithmetic",
            Operator::Number => "number off by one",
            Operator::Constant => "other constant",
            Operator::Range => "range off by one",
            Operator::Call => "other method or operand",
            Operator::EarlySend => "message sent before the disk syncs",
            Operator::RemovedStatement => "statement removed",
            Operator::RemovedReturn => "return, break or continue removed",
        })
    }
}

/// One change of an expression or a statement.
#[derive(Clone, Debug)]
pub struct Change {
    /// Its kind.
    pub operator: Operator,
    /// The text that replaces the site, or `None` if the site is removed.
    pub with: Option<String>,
    /// The bytes that describe the change to a reader, with the text that replaces them there.
    pub shown: (Range<usize>, String),
}

/// The longest surrounding expression that describes the change of a small part.
const MAX_AROUND: usize = 70;

impl Change {
    /// Returns a change that replaces the bytes of its site.
    pub fn new(operator: Operator, site: Range<usize>, with: impl Into<String>) -> Change {
        let with = with.into();
        Change { operator, with: Some(with.clone()), shown: (site, with) }
    }

    /// Returns a change that removes a statement.
    pub fn removal(operator: Operator, site: Range<usize>) -> Change {
        Change { operator, with: None, shown: (site, String::from("removed")) }
    }

    /// Describes the change by the code around it, if that is short.
    pub fn described_by(self, text: &str, around: Range<usize>) -> Change {
        let (part, with) = &self.shown;
        let contains = around.start <= part.start && part.end <= around.end;
        if !contains || around.len() > MAX_AROUND {
            return self;
        }
        let (before, after) = (&text[around.start..part.start], &text[part.end..around.end]);
        let shown = (around, format!("{before}{with}{after}"));
        Change { shown, ..self }
    }
}

/// Returns whether a variable with this name is a boolean.
pub fn is_question(name: &str) -> bool {
    ["is_", "has_", "was_", "had_", "can_", "are_"].iter().any(|start| name.starts_with(start))
}

/// Returns what the closures in the arguments of a method return.
pub fn closure_result(method: &str) -> Use {
    match method {
        "for_each" => Use::Nothing,
        "filter" | "retain" | "any" | "all" | "find" | "position" | "rposition" | "partition"
        | "take_while" | "skip_while" | "partition_point" | "is_some_and" | "is_none_or"
        | "is_ok_and" | "pop_front_if" | "pop_if" => Use::Bool,
        _ => Use::Value,
    }
}

/// Returns whether an operator changes its left operand.
pub fn is_assignment(op: &BinOp) -> bool {
    use BinOp::{AddAssign, BitAndAssign, BitOrAssign, DivAssign, MulAssign, RemAssign, SubAssign};
    matches!(
        op,
        AddAssign(_)
            | SubAssign(_)
            | MulAssign(_)
            | DivAssign(_)
            | RemAssign(_)
            | BitOrAssign(_)
            | BitAndAssign(_)
    )
}

/// Returns the comparison that differs only for equal operands, or for operands in one order.
pub fn shifted_comparison(text: &str, binary: &syn::ExprBinary) -> Option<Change> {
    let op = match binary.op {
        BinOp::Lt(_) => "<=",
        BinOp::Le(_) => "<",
        BinOp::Gt(_) => ">=",
        BinOp::Ge(_) => ">",
        BinOp::Eq(_) => ">=",
        BinOp::Ne(_) => ">",
        _ => return None,
    };
    Some(with_operator(text, binary, Operator::Comparison, op))
}

/// Returns the change of `a + b` to `a - b`, and so on. A literal operand has changes of its own.
pub fn arithmetic(text: &str, binary: &syn::ExprBinary) -> Option<Change> {
    let has_literal =
        [&binary.left, &binary.right].iter().any(|side| matches!(***side, Expr::Lit(_)));
    let op = match binary.op {
        _ if has_literal => return None,
        BinOp::Add(_) => "-",
        BinOp::Sub(_) | BinOp::Mul(_) => "+",
        BinOp::Div(_) => "*",
        BinOp::Rem(_) => "/",
        BinOp::BitAnd(_) => "|",
        BinOp::BitOr(_) => "&",
        _ => return None,
    };
    Some(with_operator(text, binary, Operator::Arithmetic, op))
}

fn with_operator(text: &str, binary: &syn::ExprBinary, operator: Operator, op: &str) -> Change {
    let whole = binary.span().byte_range();
    let old = binary.op.span().byte_range();
    let (left, right) = (&text[whole.start..old.start], &text[old.end..whole.end]);
    // After a type, `<` would open a list of generic arguments.
    if op == "<" && left.split_whitespace().nth_back(1) == Some("as") {
        return Change::new(operator, whole, format!("({}) <{right}", left.trim_end()));
    }
    Change::new(operator, whole.clone(), format!("{left}{op}{right}"))
}

/// The largest number that is changed. Larger ones are limits, and one more or less makes hardly a
/// difference.
const MAX_NUMBER: u64 = 16;

/// Returns a number's neighbours, without negative ones.
pub fn neighbours(number: &LitInt) -> Vec<String> {
    let value = number.base10_parse::<u64>().unwrap_or(u64::MAX);
    if value > MAX_NUMBER {
        return Vec::new();
    }
    let neighbours = value.checked_add(1).into_iter().chain(value.checked_sub(1));
    neighbours.map(|value| format!("{value}{}", number.suffix())).collect()
}

/// Pairs of methods that are easily confused and return the same type.
const CONFUSED: &[(&str, &str)] = &[
    ("first", "last"),
    ("first_key_value", "last_key_value"),
    ("pop_first", "pop_last"),
    ("front", "back"),
    ("pop_front", "pop_back"),
    ("push_front", "push_back"),
    ("any", "all"),
    ("next", "next_back"),
    ("is_some", "is_none"),
    ("min_by_key", "max_by_key"),
    ("take", "clone"),
];

/// Returns the changes of a method call: other methods, and operands instead of their minimum or
/// maximum.
pub fn method_call(text: &str, call: &syn::ExprMethodCall) -> Vec<Change> {
    let whole = call.span().byte_range();
    let name = call.method.to_string();
    let renamed = |operator, other: &str| {
        let method = call.method.span().byte_range();
        let (before, after) = (&text[whole.start..method.start], &text[method.end..whole.end]);
        Change::new(operator, whole.clone(), format!("{before}{other}{after}"))
    };
    if let ("min" | "max", [argument]) = (&name[..], &call.args.iter().collect::<Vec<_>>()[..]) {
        let operands = [call.receiver.span().byte_range(), argument.span().byte_range()];
        let operand =
            |range: &Range<usize>| Change::new(Operator::Call, whole.clone(), &text[range.clone()]);
        return operands.iter().map(operand).collect();
    }
    if name == "send_durable" {
        return vec![renamed(Operator::EarlySend, "send")];
    }
    let other = CONFUSED.iter().find_map(|(one, other)| match &name[..] {
        name if name == *one => Some(*other),
        name if name == *other && name != "clone" => Some(*one),
        _ => None,
    });
    other.map(|other| renamed(Operator::Call, other)).into_iter().collect()
}

/// Returns the changes of a function call: no value instead of one, and a value that is copied
/// instead of taken.
pub fn call(text: &str, call: &syn::ExprCall) -> Vec<Change> {
    let whole = call.span().byte_range();
    let function = &text[call.func.span().byte_range()];
    match (function, call.args.first()) {
        ("Some", Some(_)) => vec![Change::new(Operator::Constant, whole, "None")],
        ("mem::take" | "core::mem::take", Some(Expr::Reference(taken))) => {
            let place = &text[taken.expr.span().byte_range()];
            vec![Change::new(Operator::Call, whole, format!("{place}.clone()"))]
        }
        _ => Vec::new(),
    }
}
