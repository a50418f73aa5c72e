//! The statements that define and call functions and procedures.

use spanner_values::{Result, Type, Volatility, error, fail};

use crate::ast::*;
use crate::lexer::Token;
use crate::parser::Parser;

const KINDS: [(&str, RoutineKind); 3] = [
    ("function", RoutineKind::Function),
    ("procedure", RoutineKind::Procedure),
    ("routine", RoutineKind::Routine),
];

const MODES: [(&str, ParameterMode); 5] = [
    ("in out", ParameterMode::InOut),
    ("inout", ParameterMode::InOut),
    ("in", ParameterMode::In),
    ("out", ParameterMode::Out),
    ("variadic", ParameterMode::Variadic),
];

const PLAIN_OPTIONS: [(&str, RoutineOption); 15] = [
    ("immutable", RoutineOption::Volatility(Volatility::Immutable)),
    ("stable", RoutineOption::Volatility(Volatility::Stable)),
    ("volatile", RoutineOption::Volatility(Volatility::Volatile)),
    ("strict", RoutineOption::Strict(true)),
    ("returns null on null input", RoutineOption::Strict(true)),
    ("called on null input", RoutineOption::Strict(false)),
    ("security definer", RoutineOption::SecurityDefiner(true)),
    ("security invoker", RoutineOption::SecurityDefiner(false)),
    ("external security definer", RoutineOption::SecurityDefiner(true)),
    ("external security invoker", RoutineOption::SecurityDefiner(false)),
    ("leakproof", RoutineOption::Leakproof(true)),
    ("not leakproof", RoutineOption::Leakproof(false)),
    ("parallel safe", RoutineOption::Parallel('s')),
    ("parallel restricted", RoutineOption::Parallel('r')),
    ("parallel unsafe", RoutineOption::Parallel('u')),
];

/// The types that only routines can have.
const PSEUDO_TYPES: [(&str, Type); 3] =
    [("record", Type::Record), ("anyelement", Type::Any), ("anyarray", Type::Array(&Type::Any))];

const MISSING_TYPES: [&str; 4] = ["event_trigger", "internal", "language_handler", "fdw_handler"];

impl Parser<'_> {
    /// Parses the rest of a statement about routines, if one comes after its verb. Returns the
    /// words of its command tag after that verb.
    pub fn routine_definition(&mut self, verb: &str) -> Result<Option<(String, Definition)>> {
        let start = self.next;
        let is_grant = matches!(verb, "grant" | "revoke");
        let replaces = verb == "create" && self.eat("or replace");
        let found = match verb {
            _ if is_grant => self.routine_grant(verb == "grant")?.map(|it| (String::new(), it)),
            "comment" if !self.eat("on") => None,
            _ => match self.choose(&KINDS) {
                Some(kind) => self.routine_statement(verb, kind, replaces)?,
                None => None,
            },
        };
        if found.is_none() {
            self.next = start;
        }
        Ok(found.map(|(noun, it)| (noun, Definition::Routine(it.into()))))
    }

    /// Parses the rest of DO.
    pub fn inline_block(&mut self) -> Result<Statement> {
        let mut language = self.after("language", Self::option_value)?;
        let body = self.string()?;
        if language.is_none() {
            language = self.after("language", Self::option_value)?;
        }
        match language.as_deref() {
            None | Some("plpgsql") => Ok(Statement::Do(body)),
            Some(other) => Err(self.refuse(&format!("DO in the language {other}"))),
        }
    }

    /// Parses the rest of CALL.
    pub fn procedure_call(&mut self) -> Result<Statement> {
        let name = self.name()?;
        Ok(Statement::Call(self.call(name)?.into()))
    }

    /// Parses the name of a routine, with its parameters if they follow.
    pub fn signature(&mut self) -> Result<Signature> {
        let name = self.name()?;
        let parameters = if self.is("(") { Some(self.parameters()?) } else { None };
        Ok(Signature { name, parameters })
    }

    /// Parses the type of a parameter, a result or a variable.
    pub fn data_type(&mut self) -> Result<DataType> {
        let dotted = (0..3).take_while(|it| self.is_at(2 * it + 1, ".")).count();
        if self.is_at(2 * dotted + 1, "%") {
            if self.is_at(2 * dotted + 2, "rowtype") {
                let name = self.name()?;
                return self.expect("% rowtype").map(|()| DataType::OfRow(name));
            }
            let (table, column) = self.column_name()?;
            return self.expect("% type").map(|()| DataType::OfColumn(table, column));
        }
        let start = self.next;
        self.eat("pg_catalog .");
        if !self.is_at(1, ".") && !self.is_at(1, "[") {
            if self.eat("trigger") {
                return Ok(DataType::Trigger);
            } else if let Some(ty) = self.choose(&PSEUDO_TYPES) {
                return Ok(DataType::BuiltIn((ty, -1)));
            } else if MISSING_TYPES.iter().any(|it| self.is(it)) {
                return Err(self.refuse("this type"));
            }
        }
        self.next = start;
        match self.user_type()? {
            Some(ty) => Ok(DataType::User(ty)),
            None => self.type_name().map(DataType::BuiltIn),
        }
    }

    /// Parses the alias of a function in FROM. A list of columns with types goes to the call.
    pub fn function_alias(&mut self, call: &mut Call) -> Result<Option<Alias>> {
        let open = usize::from(self.is("as")) + usize::from(!self.is("as ("));
        let is_name = |distance| matches!(self.ahead(distance), Token::Word(_) | Token::Quoted(_));
        let has_alias = self.is("as") || self.is_identifier();
        if !(has_alias && self.is_at(open, "(") && is_name(open + 1) && is_name(open + 2)) {
            return self.alias();
        }
        self.eat("as");
        let name = if self.is("(") { call.name.name.clone() } else { self.identifier()? };
        let column =
            |it: &mut Self| Ok(ColumnDefinition { name: it.identifier()?, ty: it.data_type()? });
        call.columns = self.enclosed(|it| it.list(column))?;
        Ok(Some(Alias { name, columns: Vec::new() }))
    }

    /// Parses the rest of COMMENT after the name of its object.
    pub fn comment_text(&mut self) -> Result<Option<String>> {
        self.expect("is")?;
        let text = if self.eat("null") { String::new() } else { self.string()? };
        Ok(if text.is_empty() { None } else { Some(text) })
    }

    fn routine_statement(
        &mut self,
        verb: &str,
        kind: RoutineKind,
        replaces: bool,
    ) -> Result<Option<(String, RoutineDefinition)>> {
        let definition = match verb {
            "create" if kind != RoutineKind::Routine => self.create_routine(kind, replaces)?,
            "alter" => self.alter_routine(kind)?,
            "drop" => RoutineDefinition::Drop {
                kind,
                is_optional: self.eat("if exists"),
                signatures: self.list(Self::signature)?,
                cascades: self.cascades(),
            },
            "comment" => {
                let comment =
                    RoutineDefinition::Comment(kind, self.signature()?, self.comment_text()?);
                return Ok(Some((String::new(), comment)));
            }
            _ => return Ok(None),
        };
        Ok(Some((format!("{kind:?}"), definition)))
    }

    fn create_routine(&mut self, kind: RoutineKind, replaces: bool) -> Result<RoutineDefinition> {
        let mut new = NewRoutine {
            kind,
            replaces,
            name: self.name()?,
            parameters: self.parameters()?,
            result: None,
            returns_set: false,
            language: None,
            body: None,
            is_standard: false,
            options: Vec::new(),
        };
        if kind == RoutineKind::Function && !self.is("returns null") && self.eat("returns") {
            self.result(&mut new)?;
        }
        loop {
            let earlier = if self.eat("language") {
                new.language.replace(self.option_value()?)
            } else if self.eat("as") {
                new.body.replace(self.string()?)
            } else if self.is("return") || self.is("begin atomic") {
                if new.body.replace(self.standard_body()?).is_some() {
                    fail!(FUNCTION_DEFINITION, "duplicate function body specified");
                }
                new.is_standard = true;
                return Ok(RoutineDefinition::Create(new));
            } else if self.is(",") || self.is("support") {
                return Err(self.refuse("a function in the language C"));
            } else if self.routine_option(&mut new.options)? {
                None
            } else {
                return Ok(RoutineDefinition::Create(new));
            };
            if earlier.is_some() {
                fail!(SYNTAX, "conflicting or redundant options");
            }
        }
    }

    /// Parses RETURN or BEGIN ATOMIC, and returns its text.
    fn standard_body(&mut self) -> Result<String> {
        let start = self.tokens[self.next].1.start;
        if self.eat("return") {
            self.expr()?;
        } else {
            self.expect("begin atomic")?;
            while !self.eat("end") {
                if self.eat("return") {
                    self.expr()?;
                } else if !self.is(";") {
                    self.nested(Self::statement)?;
                }
                self.expect(";")?;
            }
        }
        Ok(self.text[start..self.last_bytes().end].into())
    }

    /// Parses the rest of RETURNS.
    fn result(&mut self, new: &mut NewRoutine) -> Result<()> {
        if !self.eat("table") {
            new.returns_set = self.eat("setof");
            new.result = Some(self.data_type()?);
            return Ok(());
        }
        let is_output =
            |it: &Parameter| matches!(it.mode, ParameterMode::Out | ParameterMode::InOut);
        if new.parameters.iter().any(is_output) {
            fail!(SYNTAX, "OUT and INOUT arguments aren't allowed in TABLE functions");
        }
        let column = |it: &mut Self| {
            let name = it.identifier()?;
            let ty = it.data_type()?;
            Ok(Parameter { name, mode: ParameterMode::Table, has_mode: true, ty, default: None })
        };
        new.returns_set = true;
        new.parameters.extend(self.enclosed(|it| it.list(column))?);
        Ok(())
    }

    fn parameters(&mut self) -> Result<Vec<Parameter>> {
        if self.eat("( )") { Ok(Vec::new()) } else { self.enclosed(|it| it.list(Self::parameter)) }
    }

    fn parameter(&mut self) -> Result<Parameter> {
        let mut mode = self.choose(&MODES);
        let mut name = String::new();
        if self.has_parameter_name() {
            name = self.label()?;
            if mode.is_none() {
                mode = self.choose(&MODES);
            }
        }
        let ty = self.data_type()?;
        let has_default = self.eat("default") || self.eat("=");
        let default = if has_default { Some(self.expr()?) } else { None };
        let has_mode = mode.is_some();
        Ok(Parameter { name, mode: mode.unwrap_or(ParameterMode::In), has_mode, ty, default })
    }

    /// Returns whether two words come next, which do not begin the name of a type together.
    fn has_parameter_name(&self) -> bool {
        let pairs = ["double precision", "character varying", "char varying", "bit varying"];
        matches!(self.ahead(1), Token::Word(_) | Token::Quoted(_))
            && !["default", "array", "with", "without"].iter().any(|it| self.is_at(1, it))
            && !pairs.iter().any(|it| self.is(it))
    }

    /// Adds the next option to a list. Returns whether there is one.
    fn routine_option(&mut self, options: &mut Vec<RoutineOption>) -> Result<bool> {
        let option = if let Some((_, plain)) = PLAIN_OPTIONS.iter().find(|it| self.eat(it.0)) {
            plain.clone()
        } else if self.eat("cost") {
            RoutineOption::Cost(self.option_value()?)
        } else if self.eat("rows") {
            RoutineOption::Rows(self.option_value()?)
        } else if self.is("set") || self.is("reset") {
            options.push(self.routine_setting()?);
            return Ok(true);
        } else {
            return Ok(false);
        };
        if options.iter().any(|it| std::mem::discriminant(it) == std::mem::discriminant(&option)) {
            return Err(error!(SYNTAX, "conflicting or redundant options").at(self.position()));
        }
        options.push(option);
        Ok(true)
    }

    fn routine_setting(&mut self) -> Result<RoutineOption> {
        if self.eat("reset all") {
            return Ok(RoutineOption::Reset(None));
        } else if self.eat("reset") {
            return Ok(RoutineOption::Reset(Some(self.setting()?)));
        }
        self.expect("set")?;
        let start = self.next;
        let name = self.setting()?;
        if self.eat("from current") {
            return Ok(RoutineOption::SetFromCurrent(name));
        }
        self.next = start;
        Ok(match self.setting_with_value()? {
            (name, Some(value)) => RoutineOption::Set(name, value),
            (name, None) => RoutineOption::Reset(Some(name)),
        })
    }

    fn alter_routine(&mut self, kind: RoutineKind) -> Result<RoutineDefinition> {
        let signature = self.signature()?;
        let alteration = if self.eat("rename to") {
            Alteration::Rename(self.identifier()?)
        } else if self.eat("owner to") {
            Alteration::SetOwner(self.role_name()?)
        } else if self.eat("set schema") {
            Alteration::SetSchema(self.identifier()?)
        } else {
            let mut options = Vec::new();
            while self.routine_option(&mut options)? {}
            if options.is_empty() {
                return Err(self.refuse("this form of ALTER"));
            }
            self.eat("restrict");
            return Ok(RoutineDefinition::SetOptions(kind, signature, options));
        };
        Ok(RoutineDefinition::Alter(kind, signature, alteration))
    }

    /// Parses the rest of GRANT or REVOKE, if that is about routines.
    fn routine_grant(&mut self, is_granted: bool) -> Result<Option<RoutineDefinition>> {
        let names_option = !is_granted && self.eat("grant option for");
        let is_all = self.eat("all privileges") || self.eat("all");
        let Ok(privileges) = (if is_all { Ok(Vec::new()) } else { self.list(Self::label) }) else {
            return Ok(None);
        };
        // A table may have the name `function`.
        if !self.eat("on") || ["to", "from", ",", "."].iter().any(|it| self.is_at(1, it)) {
            return Ok(None);
        }
        let mut signatures = Vec::new();
        let mut schemas = Vec::new();
        let of_schemas = KINDS.iter().find(|it| self.eat(&format!("all {}s in schema", it.0)));
        let kind = if let Some((_, kind)) = of_schemas {
            schemas = self.list(Self::identifier)?;
            *kind
        } else if let Some(kind) = self.choose(&KINDS) {
            signatures = self.list(Self::signature)?;
            kind
        } else {
            return Ok(None);
        };
        let (grantees, option) = self.grantees(is_granted, names_option)?;
        let grant =
            RoutineGrant { is_granted, privileges, kind, signatures, schemas, grantees, option };
        Ok(Some(RoutineDefinition::Grant(grant)))
    }
}
