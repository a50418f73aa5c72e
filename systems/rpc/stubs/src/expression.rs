//! Evaluates the integer expressions of C, for `#if` and `%#define`.

use crate::error::{Error, Place};
use crate::tokens::Token;

/// The depth to which operators and parentheses may be nested.
const MAX_NESTING: usize = 64;

/// A binary operator: its spelling, its precedence, and its value if it has one.
type Operator = (&'static str, u8, fn(i128, i128) -> Option<i128>);

/// The binary operators. Each stands before any that its spelling begins with.
const OPERATORS: &[Operator] = &[
    ("||", 1, |a, b| Some((a != 0 || b != 0).into())),
    ("&&", 2, |a, b| Some((a != 0 && b != 0).into())),
    ("|", 3, |a, b| Some(a | b)),
    ("^", 4, |a, b| Some(a ^ b)),
    ("&", 5, |a, b| Some(a & b)),
    ("==", 6, |a, b| Some((a == b).into())),
    ("!=", 6, |a, b| Some((a != b).into())),
    ("<<", 8, |a, b| (0..64).contains(&b).then(|| a << b)),
    (">>", 8, |a, b| (0..64).contains(&b).then(|| a >> b)),
    ("<=", 7, |a, b| Some((a <= b).into())),
    (">=", 7, |a, b| Some((a >= b).into())),
    ("<", 7, |a, b| Some((a < b).into())),
    (">", 7, |a, b| Some((a > b).into())),
    ("+", 9, i128::checked_add),
    ("-", 9, i128::checked_sub),
    ("*", 10, i128::checked_mul),
    ("/", 10, i128::checked_div),
    ("%", 10, i128::checked_rem),
];

/// Returns the value of an expression. `resolve` returns that of a name.
pub fn evaluate(
    tokens: &[Token],
    place: &Place,
    resolve: &mut dyn FnMut(&str) -> Result<i128, Error>,
) -> Result<i128, Error> {
    let mut evaluator = Evaluator { rest: tokens, place, resolve };
    let value = evaluator.binary(0, 0)?;
    let Some(extra) = evaluator.rest.first() else { return Ok(value) };
    place.fail(format!("expected an operator, but found {extra}"))
}

struct Evaluator<'a> {
    rest: &'a [Token],
    place: &'a Place,
    resolve: &'a mut dyn FnMut(&str) -> Result<i128, Error>,
}

impl Evaluator<'_> {
    /// Evaluates operands that are joined by operators with a precedence above `floor`.
    fn binary(&mut self, floor: u8, depth: usize) -> Result<i128, Error> {
        let mut left = self.operand(depth)?;
        while let Some(&(spelling, precedence, apply)) =
            OPERATORS.iter().find(|it| self.is_next(it.0))
            && precedence > floor
        {
            self.rest = &self.rest[spelling.len()..];
            let value = apply(left, self.binary(precedence, depth + 1)?);
            let Some(value) = value.filter(|it| it.unsigned_abs() <= u64::MAX.into()) else {
                return self.place.fail(format!("this `{spelling}` has no value of 64 bits"));
            };
            left = value;
        }
        Ok(left)
    }

    fn operand(&mut self, depth: usize) -> Result<i128, Error> {
        if depth > MAX_NESTING {
            return self.place.fail(format!("an expression is nested deeper than {MAX_NESTING}"));
        }
        match self.rest.split_off_first() {
            Some(Token::Number(number)) => Ok((*number).into()),
            Some(Token::Word(name)) => (self.resolve)(name),
            Some(Token::Sign('+')) => self.operand(depth + 1),
            Some(Token::Sign('-')) => Ok(-self.operand(depth + 1)?),
            Some(Token::Sign('~')) => Ok(!self.operand(depth + 1)?),
            Some(Token::Sign('!')) => Ok((self.operand(depth + 1)? == 0).into()),
            Some(Token::Sign('(')) => {
                let value = self.binary(0, depth + 1)?;
                match self.rest.split_off_first() {
                    Some(Token::Sign(')')) => Ok(value),
                    _ => self.place.fail("expected an operator or `)`"),
                }
            }
            Some(other) => self.place.fail(format!("expected a number, but found {other}")),
            None => self.place.fail("an expression ends where a number must follow"),
        }
    }

    fn is_next(&self, spelling: &str) -> bool {
        spelling.chars().enumerate().all(|(at, sign)| self.rest.get(at) == Some(&Token::Sign(sign)))
    }
}
