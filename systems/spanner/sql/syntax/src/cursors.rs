//! DECLARE, FETCH and MOVE.

use spanner_values::Result;

use crate::ast::{Control, Cursor, Direction};
use crate::lexer::Token;
use crate::parser::Parser;

impl Parser<'_> {
    /// Parses the rest of DECLARE.
    pub fn declare(&mut self) -> Result<Control> {
        let start = self.last_bytes().start;
        let name = self.identifier()?;
        self.choose(&[("insensitive", ()), ("asensitive", ())]);
        let scrolls = self.choose(&[("scroll", true), ("no scroll", false)]);
        self.expect("cursor")?;
        let is_held = self.choose(&[("with hold", true), ("without hold", false)]) == Some(true);
        self.expect("for")?;
        let query = self.query()?;
        if query.locking.is_some() && (is_held || scrolls == Some(true)) {
            return Err(self.refuse("a locking clause in a cursor with HOLD or SCROLL"));
        }
        let end = if self.is(";") { self.tokens[self.next].1.end } else { self.last_bytes().end };
        let text = self.text[start..end].into();
        Ok(Control::Open(Cursor { name, query, scrolls, is_held, text }.into()))
    }

    /// Parses the rest of FETCH, or of MOVE.
    pub fn fetch(&mut self, returns_rows: bool) -> Result<Control> {
        let is_bare = self.is_at(1, ";") || *self.ahead(1) == Token::End;
        let direction = if is_bare { Direction::Forward(1) } else { self.direction()? };
        self.choose(&[("from", ()), ("in", ())]);
        Ok(Control::Step { cursor: self.identifier()?, direction, returns_rows })
    }

    fn direction(&mut self) -> Result<Direction> {
        let words = [
            ("next", Direction::Forward(1)),
            ("prior", Direction::Forward(-1)),
            ("first", Direction::Absolute(1)),
            ("last", Direction::Absolute(-1)),
        ];
        if let Some(direction) = self.choose(&words) {
            return Ok(direction);
        } else if self.eat("absolute") {
            return self.integer().map(Direction::Absolute);
        } else if self.eat("relative") {
            return self.integer().map(Direction::Relative);
        }
        let sign = self.choose(&[("forward", 1), ("backward", -1)]).unwrap_or(1);
        let count = match self.peek() {
            Token::Number(_) | Token::Operator("-") => self.integer()?,
            _ => self.choose(&[("all", i64::MAX)]).unwrap_or(1),
        };
        Ok(Direction::Forward(count.saturating_mul(sign)))
    }
}
