//! The bodies of routines, in PL/pgSQL and in SQL.
//!
//! This file has the blocks and the names. Each name of a target is resolved here, while those in
//! a fragment of SQL are left to the binder, which also knows the columns.

mod fragments;
mod messages;
mod steps;

use spanner_values::{Result, Type, error, fail};

pub use self::messages::condition_state;
use crate::ast::DataType;
use crate::ast::program::*;
use crate::lexer::Token;
use crate::parser::{Parser, whole};

/// The properties of a routine that the parser of its body needs.
#[derive(Debug, Default)]
pub struct Heading {
    /// The name of the routine, which qualifies those of its variables.
    pub name: String,
    /// The names of the first slots. An empty one cannot be used.
    pub variables: Vec<String>,
    /// The number of those slots that `$1` and so on stand for.
    pub parameters: usize,
    /// Whether the routine returns a set.
    pub returns_set: bool,
    /// What its RETURN takes.
    pub result: Returned,
    /// Whether its body in SQL is RETURN or BEGIN ATOMIC.
    pub is_standard: bool,
    /// Whether its body may have forms that PostgreSQL rejects, and release 5 has accepted.
    pub is_lenient: bool,
    /// The built-in types whose names mean types of users.
    pub hidden_types: Vec<spanner_values::Type>,
}

/// What RETURN and RETURN NEXT take.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Returned {
    /// Nothing, since the result is `void`.
    #[default]
    Void,
    /// Nothing, since parameters hold the result.
    Outputs,
    /// An expression.
    Value,
}

/// Parses a body in PL/pgSQL.
pub fn parse_procedural(text: &str, heading: &Heading) -> Result<Program> {
    whole(text, |parser| {
        let mut body = Body::new(parser, heading)?;
        body.options()?;
        let line = body.line();
        let label = body.opening_label()?;
        let action = Action::Block(body.block(label)?);
        body.sql.eat(";");
        body.program.steps.push(Step { line, action });
        body.program.bare_types = std::mem::take(&mut body.sql.bare_types);
        Ok(body.program)
    })
}

/// Parses a body in SQL.
pub fn parse_sql_body(text: &str, heading: &Heading) -> Result<Program> {
    whole(text, |parser| {
        let mut body = Body::new(parser, heading)?;
        body.program.preference = Preference::Column;
        let is_atomic = heading.is_standard && body.sql.eat("begin atomic");
        while *body.sql.peek() != Token::End && !(is_atomic && body.sql.eat("end")) {
            if heading.is_standard && body.sql.eat("return") {
                body.expression(&[])?;
            } else if !body.sql.eat(";") {
                let tokens = body.tokens_until(&[]);
                body.fragment(tokens)?;
            }
        }
        Ok(body.program)
    })
}

/// A body that is being parsed.
struct Body<'p, 'a> {
    sql: &'p mut Parser<'a>,
    heading: &'p Heading,
    program: Program,
    /// The last binding that is visible.
    scope: Option<usize>,
    /// The labels of the enclosing blocks and loops, each with whether it is that of a loop.
    labels: Vec<(String, bool)>,
    cursors: Vec<Cursor>,
    /// A byte of the text, and its line.
    counted: (usize, u32),
}

/// A variable that stands for a cursor.
#[derive(Clone)]
struct Cursor {
    slot: usize,
    /// The slots of its parameters and its query, if its declaration has one.
    bound: Option<(Vec<usize>, FragmentId)>,
}

impl<'p, 'a> Body<'p, 'a> {
    fn new(sql: &'p mut Parser<'a>, heading: &'p Heading) -> Result<Self> {
        sql.hidden_types.clone_from(&heading.hidden_types);
        if !heading.is_lenient {
            sql.become_strict()?;
        }
        let mut body = Body {
            sql,
            heading,
            program: Program::default(),
            scope: None,
            labels: vec![(heading.name.clone(), false)],
            cursors: Vec::new(),
            counted: (0, 1),
        };
        for name in &heading.variables {
            body.declare(&heading.name, Variable { name: name.clone(), ..Variable::default() });
        }
        Ok(body)
    }

    /// Returns the line of the next token.
    fn line(&mut self) -> u32 {
        let (counted, line) = self.counted;
        let start = self.sql.tokens[self.sql.next].1.start.max(counted);
        self.counted = (start, line + self.sql.text[counted..start].matches('\n').count() as u32);
        self.counted.1
    }

    fn options(&mut self) -> Result<()> {
        while self.sql.eat("#") {
            let preferences = [
                ("variable_conflict error", Preference::Error),
                ("variable_conflict use_variable", Preference::Variable),
                ("variable_conflict use_column", Preference::Column),
            ];
            let chosen = self.sql.choose(&preferences);
            self.program.preference = chosen.ok_or_else(|| self.sql.refuse("this option"))?;
        }
        Ok(())
    }

    /// Parses `<<label>>`. The result is empty if none comes next.
    fn opening_label(&mut self) -> Result<String> {
        if !self.sql.eat("<<") {
            return Ok(String::new());
        }
        let label = self.sql.label()?;
        self.sql.expect(">>").map(|()| label)
    }

    fn closing_label(&mut self, label: &str) -> Result<()> {
        if matches!(self.sql.peek(), Token::Word(_) | Token::Quoted(_)) {
            let written = self.sql.label()?;
            if written != label {
                fail!(SYNTAX, "end label \"{written}\" differs from block's label \"{label}\"");
            }
        }
        Ok(())
    }

    fn block(&mut self, label: String) -> Result<Block> {
        let outer = self.scope;
        let mut block = Block { label, ..Block::default() };
        let first_binding = self.program.bindings.len();
        if self.sql.eat("declare") {
            while !self.sql.is("begin") {
                if !self.sql.eat("declare") {
                    self.declaration(&mut block, first_binding)?;
                }
            }
        }
        self.expect("begin")?;
        self.labels.push((block.label.clone(), false));
        block.body = self.steps()?;
        if self.sql.eat("exception") {
            block.state_slot = self.declare_text(&block.label, "sqlstate");
            self.declare_text(&block.label, "sqlerrm");
            while block.catches.is_empty() || self.sql.is("when") {
                self.expect("when")?;
                block.catches.push(self.catch()?);
            }
        }
        self.labels.pop();
        self.scope = outer;
        self.expect("end")?;
        self.closing_label(&block.label).map(|()| block)
    }

    /// Parses a declaration of a block, whose own bindings begin at an index.
    fn declaration(&mut self, block: &mut Block, first_binding: usize) -> Result<()> {
        let name = self.sql.label()?;
        let is_own = |it: &&Binding| it.previous.is_some_and(|before| before + 1 >= first_binding);
        let is_taken =
            self.program.visible(self.scope).take_while(is_own).any(|it| it.name == name);
        if is_taken {
            fail!(SYNTAX, "duplicate declaration at or near \"{name}\"");
        } else if self.sql.eat("alias for") {
            let slot = self.variable()?.ok_or_else(|| self.unknown_variable())?;
            self.bind(&block.label, name, slot);
            return self.expect(";");
        } else if ["cursor", "refcursor", "no scroll", "scroll"].iter().any(|it| self.sql.is(it)) {
            let slot = self.declare_cursor(&block.label, name)?;
            block.declarations.push((slot, None));
            return self.expect(";");
        }
        let is_constant = self.sql.eat("constant");
        let ty = Some(self.variable_type()?);
        let mut collation = None;
        if self.sql.is("collate") {
            collation = Some(self.sql.basic_collation()?);
        }
        let is_not_null = self.sql.eat("not null");
        let has_value = self.eat_assignment() || self.sql.eat("default");
        let value = if has_value { Some(self.expression(&[";"])?) } else { None };
        if is_not_null && !has_value {
            fail!(NULL_NOT_ALLOWED, "variable \"{name}\" is NOT NULL, so it needs a default value");
        }
        let variable =
            Variable { name, ty, is_constant, is_not_null, collation, ..Variable::default() };
        let slot = self.declare(&block.label, variable);
        block.declarations.push((slot, value));
        self.expect(";")
    }

    /// Parses the rest of the declaration of a cursor. Only its own statements can use its name.
    fn declare_cursor(&mut self, label: &str, name: String) -> Result<usize> {
        let mut bound = None;
        if !self.sql.eat("refcursor") {
            self.sql.choose(&[("no scroll", ()), ("scroll", ())]);
            self.expect("cursor")?;
            let outer = self.scope;
            let mut parameters = Vec::new();
            while self.sql.eat(if parameters.is_empty() { "(" } else { "," }) {
                let own = self.sql.label()?;
                let ty = Some(self.variable_type()?);
                parameters
                    .push(self.declare(&name, Variable { name: own, ty, ..Variable::default() }));
            }
            if !parameters.is_empty() {
                self.expect(")")?;
            }
            if !self.sql.eat("is") {
                self.expect("for")?;
            }
            let tokens = self.tokens_until(&[";"]);
            bound = Some((parameters, self.fragment(tokens)?));
            self.scope = outer;
        } else if !self.sql.is(";") {
            return Err(self.sql.refuse("the name of a cursor as a value"));
        }
        let slot = self.declare(label, Variable { name, is_constant: true, ..Variable::default() });
        self.cursors.push(Cursor { slot, bound });
        Ok(slot)
    }

    fn variable_type(&mut self) -> Result<DataType> {
        let start = self.sql.next;
        if let Some(slot) = self.variable()?
            && self.sql.eat("% type")
        {
            return Ok(DataType::OfVariable(slot));
        }
        self.sql.next = start;
        self.sql.data_type()
    }

    /// Takes `:=` or `=`, if one comes next.
    fn eat_assignment(&mut self) -> bool {
        self.sql.eat(": =") || self.sql.eat("=")
    }

    fn declare(&mut self, label: &str, variable: Variable) -> usize {
        let slot = self.program.variables.len();
        self.bind(label, variable.name.clone(), slot);
        self.program.variables.push(variable);
        slot
    }

    fn declare_text(&mut self, label: &str, name: &str) -> usize {
        let ty = Some(DataType::BuiltIn((Type::Text, -1)));
        self.declare(
            label,
            Variable { name: name.into(), ty, is_constant: true, ..Variable::default() },
        )
    }

    fn bind(&mut self, label: &str, name: String, slot: usize) {
        let previous = self.scope.replace(self.program.bindings.len());
        self.program.bindings.push(Binding { label: label.into(), name, slot, previous });
    }

    /// Takes the name of a variable if one comes next, and returns its slot.
    fn variable(&mut self) -> Result<Option<usize>> {
        let start = self.sql.next;
        match self.sql.peek() {
            &Token::Parameter(slot) if slot < self.heading.parameters => {
                self.sql.next += 1;
                return Ok(Some(slot));
            }
            Token::Word(_) | Token::Quoted(_) => {}
            _ => return Ok(None),
        }
        let first = self.sql.label()?;
        let after_first = self.sql.next;
        let second = self.sql.after(".", Parser::label).unwrap_or_default();
        for binding in self.program.visible(self.scope) {
            if binding.label == first && Some(&binding.name) == second.as_ref() {
                return Ok(Some(binding.slot));
            } else if binding.name == first {
                self.sql.next = after_first;
                return Ok(Some(binding.slot));
            }
        }
        self.sql.next = start;
        Ok(None)
    }

    /// Parses a variable that gets a value, with its field and its subscript.
    fn target(&mut self) -> Result<Target> {
        let slot = self.variable()?.ok_or_else(|| self.unknown_variable())?;
        let Variable { name, is_constant, .. } = &self.program.variables[slot];
        if self.cursors.iter().any(|it| it.slot == slot) {
            return Err(self.sql.refuse("the name of a cursor as a value"));
        } else if *is_constant {
            fail!(ASSIGNMENT, "variable \"{name}\" is declared CONSTANT");
        }
        let field = self.sql.after(".", Parser::label)?;
        let mut subscript = None;
        if self.sql.eat("[") {
            subscript = Some(self.expression(&["]", ":"])?);
            self.sql.eat("]");
        }
        if self.sql.is(".") || self.sql.is("[") || self.sql.is(":") && !self.sql.is(": =") {
            return Err(self.sql.refuse("an assignment to this part of a variable"));
        }
        Ok(Target { slot, field, subscript })
    }

    fn targets(&mut self) -> Result<Vec<Target>> {
        let mut targets = vec![self.target()?];
        while self.sql.eat(",") {
            targets.push(self.target()?);
        }
        Ok(targets)
    }

    fn unknown_variable(&self) -> spanner_values::Error {
        let (_, bytes, position) = &self.sql.tokens[self.sql.next];
        error!(SYNTAX, "\"{}\" is not a known variable", &self.sql.text[bytes.clone()])
            .at(*position)
    }

    /// Takes keywords of PL/pgSQL. Any other word there is an error of syntax.
    fn expect(&mut self, words: &str) -> Result<()> {
        if self.sql.eat(words) { Ok(()) } else { Err(self.sql.syntax_error()) }
    }
}
