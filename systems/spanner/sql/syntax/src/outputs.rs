//! Finds the outputs of the queries in a text, for programs that rewrite it.

use spanner_values::Result;

use crate::ast::Item;
use crate::parser::{Parser, whole};

/// An item of a select list, with its place in the text.
#[derive(Clone, Debug)]
pub struct Output {
    /// Its expression and its alias.
    pub item: Item,
    /// The bytes between the end of the expression and the end of the item.
    pub alias: std::ops::Range<usize>,
}

/// Returns the select lists of a valid query in their order, each with its depth in parentheses.
pub fn select_lists(text: &str) -> Result<Vec<(usize, Vec<Output>)>> {
    whole(text, |parser| {
        let mut lists = Vec::new();
        let mut depth = 0_usize;
        let end = parser.tokens.len() - 1;
        for place in 0..end {
            parser.next = place;
            if parser.is("(") {
                depth += 1;
            } else if parser.is(")") {
                depth = depth.saturating_sub(1);
            } else if parser.eat("select") {
                // The list may be empty, and the word may be a label.
                lists.push((depth, parser.outputs().unwrap_or_default()));
            }
        }
        parser.next = end;
        Ok(lists)
    })
}

impl Parser<'_> {
    fn outputs(&mut self) -> Result<Vec<Output>> {
        if self.eat("distinct on") {
            self.enclosed(|it| it.list(Self::expr))?;
        } else if !self.eat("distinct") {
            self.eat("all");
        }
        self.list(|parser| {
            let expr = parser.expr()?;
            let start = parser.last_bytes().end;
            let has_alias = parser.eat("as") || parser.is_identifier();
            let alias = if has_alias { Some(parser.label()?) } else { None };
            Ok(Output { item: (expr, alias), alias: start..parser.last_bytes().end })
        })
    }
}
