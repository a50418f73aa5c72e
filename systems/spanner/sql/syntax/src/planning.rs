//! EXPLAIN, ANALYZE and VACUUM.

use spanner_values::Result;

use crate::ast::Statement;
use crate::parser::Parser;

impl Parser<'_> {
    pub fn maintenance(&mut self, tag: &'static str) -> Result<Statement> {
        while self.choose(&[("full", ()), ("freeze", ()), ("analyze", ())]).is_some() {}
        let names = if self.is_identifier() { self.list(Self::name)? } else { Vec::new() };
        if self.is("(") {
            return Err(self.refuse("an option or a list of columns here"));
        }
        Ok(Statement::Maintain(tag, names))
    }

    pub fn explain(&mut self) -> Result<Statement> {
        if !self.eat("( costs off )") && ["(", "analyze", "verbose"].iter().any(|it| self.is(it)) {
            return Err(self.refuse("an option of EXPLAIN"));
        }
        Ok(Statement::Explain(self.plannable()?.into()))
    }
}
