//! CREATE, ALTER, DROP and TRUNCATE.

use spanner_values::{Result, Type, fail};

use crate::ast::*;
use crate::parser::Parser;

const KINDS: &[(&str, ObjectKind)] = &[
    ("table", ObjectKind::Table),
    ("index", ObjectKind::Index),
    ("sequence", ObjectKind::Sequence),
    ("view", ObjectKind::View),
];

const SERIALS: &[(&str, Type)] = &[
    ("smallserial", Type::Int2),
    ("serial2", Type::Int2),
    ("serial", Type::Int4),
    ("serial4", Type::Int4),
    ("bigserial", Type::Int8),
    ("serial8", Type::Int8),
];

impl Parser<'_> {
    pub fn is_definition(&self) -> bool {
        ["create", "alter", "drop", "truncate"].iter().any(|word| self.is(word))
    }

    pub fn definition(&mut self) -> Result<Statement> {
        let verb = self.label()?;
        if verb == "truncate" {
            self.eat("table");
            let names = self.list(|it| {
                it.eat("only");
                it.name()
            })?;
            let restarts = self.choose(&[("restart identity", true), ("continue identity", false)]);
            let truncate = Definition::Truncate {
                names,
                restarts: restarts == Some(true),
                cascades: self.cascades(),
            };
            return Ok(Statement::Define("TRUNCATE TABLE".into(), truncate.into()));
        }
        let replaces = verb == "create" && self.eat("or replace");
        let is_unique = verb == "create" && self.is("unique index") && self.eat("unique");
        let kind =
            self.choose(&KINDS[if replaces { 3 } else { 0 }..]).ok_or_else(|| self.unexpected())?;
        let is_optional = match (verb.as_str(), kind) {
            ("create", ObjectKind::View) => false,
            ("create", _) => self.eat("if not exists"),
            _ => self.eat("if exists"),
        };
        let definition = match (verb.as_str(), kind) {
            ("drop", _) => Definition::Drop {
                kind,
                names: self.list(Self::name)?,
                is_optional,
                cascades: self.cascades(),
            },
            ("alter", _) => {
                self.eat("only");
                let name = self.name()?;
                if self.eat("split at") {
                    return Ok(Statement::Split(name, self.query()?.into()));
                }
                Definition::Alter {
                    kind,
                    name,
                    is_optional,
                    alterations: self.list(Self::alteration)?,
                }
            }
            (_, ObjectKind::Table) => self.create_table(is_optional)?,
            (_, ObjectKind::Index) => self.create_index(is_unique, is_optional)?,
            (_, ObjectKind::Sequence) => Definition::CreateSequence {
                name: self.name()?,
                is_optional,
                options: self.sequence_options()?,
            },
            (_, ObjectKind::View) => {
                let (name, columns) = (self.name()?, self.columns()?);
                self.expect("as")?;
                let start = self.tokens[self.next].1.start;
                self.query()?;
                let text = self.text[start..self.tokens[self.next - 1].1.end].into();
                Definition::CreateView { name, replaces, columns, text }
            }
        };
        let suffix = if let Definition::CreateTableAs { .. } = definition { " as" } else { "" };
        Ok(Statement::Define(format!("{verb} {kind:?}{suffix}").to_uppercase(), definition.into()))
    }

    fn cascades(&mut self) -> bool {
        self.choose(&[("cascade", true), ("restrict", false)]) == Some(true)
    }

    fn create_table(&mut self, is_optional: bool) -> Result<Definition> {
        let name = self.name()?;
        if self.eat("as") {
            return Ok(Definition::CreateTableAs { name, is_optional, query: self.query()? });
        } else if self.is("(") && (self.is_at(2, ",") || self.is_at(2, ")") && self.is_at(3, "as"))
        {
            return Err(self.refuse("a list of names in CREATE TABLE AS"));
        }
        let parts =
            if self.eat("( )") { Vec::new() } else { self.enclosed(|it| it.list(Self::addition))? };
        // pgbench gives this hint for PostgreSQL's pages. It has no effect that a query could see.
        if self.eat("with ( fillfactor =") {
            self.integer().and_then(|_| self.expect(")"))?;
        }
        Ok(Definition::CreateTable { name, is_optional, parts })
    }

    fn create_index(&mut self, is_unique: bool, is_optional: bool) -> Result<Definition> {
        let name = (!self.is("on")).then(|| self.identifier()).transpose()?;
        let table = self.expect("on").and_then(|()| self.name())?;
        self.eat("using btree");
        let keys = self.index_keys()?;
        let index = Index { name, keys, is_unique, predicate: self.after("where", Self::expr)? };
        Ok(Definition::CreateIndex { table, is_optional, index })
    }

    pub fn index_keys(&mut self) -> Result<Vec<Order>> {
        let key = |it: &mut Self| {
            let key = it.order()?;
            if it.is_identifier() { Err(it.refuse("an operator class")) } else { Ok(key) }
        };
        self.enclosed(|it| it.list(key))
    }

    fn sequence_options(&mut self) -> Result<SequenceOptions> {
        let mut options = SequenceOptions::default();
        loop {
            let place = if self.eat("start with") || self.eat("start") {
                &mut options.start
            } else if self.eat("increment by") || self.eat("increment") {
                &mut options.increment
            } else if self.eat("minvalue") {
                &mut options.min
            } else if self.eat("maxvalue") {
                &mut options.max
            } else if self.eat("cache") {
                &mut options.cache
            } else {
                if self.eat("as") {
                    options.ty = Some(self.type_name()?.0);
                } else if self.eat("cycle") {
                    options.cycles = true;
                } else if !["no cycle", "no minvalue", "no maxvalue"].iter().any(|it| self.eat(it))
                {
                    return Ok(options);
                }
                continue;
            };
            *place = Some(self.integer()?);
        }
    }

    fn addition(&mut self) -> Result<Alteration> {
        let name = self.after("constraint", Self::identifier)?;
        match self.constraint(None)? {
            Some(constraint) => Ok(Alteration::AddConstraint(name, constraint)),
            None if name.is_some() || self.is("exclude using") || self.is("exclude (") => {
                Err(self.unexpected())
            }
            None => {
                self.eat("column");
                let is_optional = self.eat("if not exists");
                Ok(Alteration::AddColumn { column: self.column()?.into(), is_optional })
            }
        }
    }

    fn column(&mut self) -> Result<Column> {
        let (name, serial) = (self.identifier()?, self.choose(SERIALS));
        let ty = serial.map_or_else(|| self.type_name(), |ty| Ok((ty, -1)))?;
        let sequence = serial.map(|_| (None, SequenceOptions::default()));
        let mut column = Column {
            name,
            ty,
            is_not_null: false,
            default: None,
            sequence,
            constraints: Vec::new(),
        };
        loop {
            let name = self.after("constraint", Self::identifier)?;
            let identities =
                [("generated always as identity", 'a'), ("generated by default as identity", 'd')];
            if (self.is("default") || self.is("generated"))
                && (column.default.is_some() || column.sequence.is_some())
            {
                fail!(SYNTAX, "multiple default values specified for column \"{}\"", column.name);
            } else if let Some(constraint) = self.constraint(Some(&column.name))? {
                column.constraints.push((name, constraint));
            } else if let Some(identity) = self.choose(&identities) {
                let options =
                    self.is("(").then(|| self.enclosed(Self::sequence_options)).transpose()?;
                column.sequence = Some((Some(identity), options.unwrap_or_default()));
            } else if self.eat("default") {
                column.default = Some(self.restricted_expr()?);
            } else if self.eat("not null") {
                column.is_not_null = true;
            } else if self.is("collate") {
                self.collation()?;
            } else if !self.eat("null") {
                return Ok(column);
            }
        }
    }

    /// Parses a constraint of a table, or of the given column.
    fn constraint(&mut self, column: Option<&str>) -> Result<Option<Constraint>> {
        let columns = |it: &mut Self| match column {
            Some(name) => Ok(vec![name.to_string()]),
            None => it.enclosed(|it| it.list(Self::identifier)),
        };
        let constraint = if let Some(is_primary) =
            self.choose(&[("primary key", true), ("unique", false)])
        {
            Constraint::Unique(columns(self)?, is_primary)
        } else if self.eat("check") {
            Constraint::Check(self.enclosed(Self::expr)?)
        } else if if column.is_some() { self.is("references") } else { self.eat("foreign key") } {
            let columns = columns(self)?;
            let (parent, keys) =
                (self.expect("references").and_then(|()| self.name())?, self.columns()?);
            self.eat("match simple");
            let mut actions = ['a'; 2];
            while let Some(event) = self.choose(&[("on delete", 0), ("on update", 1)]) {
                let all = [
                    ("no action", 'a'),
                    ("restrict", 'r'),
                    ("cascade", 'c'),
                    ("set null", 'n'),
                    ("set default", 'd'),
                ];
                actions[event] = self.choose(&all).ok_or_else(|| self.unexpected())?;
                if self.is("(") {
                    return Err(self.refuse("an action on some columns"));
                }
            }
            Constraint::Foreign {
                columns,
                parent,
                keys,
                on_delete: actions[0],
                on_update: actions[1],
            }
        } else {
            return Ok(None);
        };
        let constraint = self.timing(constraint)?;
        if self.is("not valid") { Err(self.refuse("NOT VALID")) } else { Ok(Some(constraint)) }
    }

    /// Parses the clauses that say when a constraint is checked.
    fn timing(&mut self, constraint: Constraint) -> Result<Constraint> {
        let kinds = [("deferrable", true), ("not deferrable", false)];
        let mut is_deferrable = self.choose(&kinds);
        let is_deferred =
            self.choose(&[("initially deferred", true), ("initially immediate", false)]);
        if is_deferrable.is_none() {
            is_deferrable = self.choose(&kinds);
        }
        let is_deferred = is_deferred == Some(true);
        if is_deferred && is_deferrable == Some(false) {
            fail!(SYNTAX, "constraint declared INITIALLY DEFERRED must be DEFERRABLE");
        }
        if !is_deferred && is_deferrable != Some(true) {
            return Ok(constraint);
        }
        match constraint {
            Constraint::Foreign { .. } => {
                Ok(Constraint::Deferrable(constraint.into(), is_deferred))
            }
            _ => Err(self.refuse("a deferrable constraint other than a foreign key")),
        }
    }

    fn alteration(&mut self) -> Result<Alteration> {
        Ok(if self.eat("add") {
            self.addition()?
        } else if self.eat("drop constraint") {
            Alteration::DropConstraint {
                is_optional: self.eat("if exists"),
                name: self.identifier()?,
                cascades: self.cascades(),
            }
        } else if self.eat("drop column") || self.eat("drop") {
            Alteration::DropColumn {
                is_optional: self.eat("if exists"),
                name: self.identifier()?,
                cascades: self.cascades(),
            }
        } else if self.eat("rename to") {
            Alteration::Rename(self.identifier()?)
        } else if !self.is("rename constraint") && (self.eat("rename column") || self.eat("rename"))
        {
            Alteration::RenameColumn(
                self.identifier()?,
                self.expect("to").and_then(|()| self.identifier())?,
            )
        } else if self.eat("restart") {
            Alteration::Restart(self.after("with", Self::integer)?)
        } else if !self.is("alter constraint") && (self.eat("alter column") || self.eat("alter")) {
            if !self.is_identifier() {
                return Err(self.refuse("this form of ALTER COLUMN"));
            }
            let name = self.identifier()?;
            if let Some(is_not_null) =
                self.choose(&[("set not null", true), ("drop not null", false)])
            {
                Alteration::SetNotNull(name, is_not_null)
            } else if self.eat("drop default") || self.is("set default") {
                Alteration::SetDefault(name, self.after("set default", Self::expr)?)
            } else if self.eat("set data type") || self.eat("type") {
                Alteration::SetType(name, self.type_name()?, self.after("using", Self::expr)?)
            } else {
                return Err(self.refuse("this form of ALTER COLUMN"));
            }
        } else {
            return Err(self.refuse("this form of ALTER"));
        })
    }
}
