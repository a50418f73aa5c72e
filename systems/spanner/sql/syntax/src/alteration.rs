//! ALTER.

use spanner_values::{Result, fail};

use crate::ast::*;
use crate::lexer::Token;
use crate::objects::DOMAIN_VALUE;
use crate::parser::Parser;

impl Parser<'_> {
    /// Parses the rest of ALTER.
    pub fn alter(&mut self) -> Result<Statement> {
        let kind = self.object_kind()?;
        let is_optional = self.eat("if exists");
        let is_only = self.eat("only");
        if kind == ObjectKind::Role && !self.is_identifier() {
            return Err(self.refuse("ALTER ROLE without the name of a role"));
        }
        let name = Name { is_only, ..self.object_name(kind)? };
        if self.eat("split at") {
            return Ok(Statement::Split(name, self.query()?.into()));
        }
        let alterations = match self.partition_alteration(kind)? {
            Some(alteration) => vec![alteration],
            None => self.list(|it| it.alteration(kind))?,
        };
        let tag = format!("alter {}", kind.noun()).to_uppercase();
        Ok(Statement::Define(
            tag,
            Definition::Alter { kind, name, is_optional, alterations }.into(),
        ))
    }

    fn alteration(&mut self, kind: ObjectKind) -> Result<Alteration> {
        if self.eat("rename to") {
            return Ok(Alteration::Rename(self.identifier()?));
        } else if self.eat("owner to") {
            return Ok(Alteration::SetOwner(self.role_name()?));
        } else if !matches!(kind, ObjectKind::Database | ObjectKind::Role) && self.eat("set schema")
        {
            return Ok(Alteration::SetSchema(self.identifier()?));
        }
        match kind {
            ObjectKind::Sequence => self.sequence_alteration(),
            ObjectKind::Database => self.configuration(None),
            ObjectKind::Role => self.role_alteration(),
            ObjectKind::Type if self.is_at(1, "attribute") => self.attribute_alteration(),
            ObjectKind::Type => self.enum_alteration(),
            ObjectKind::Domain
                if self.is("set") || self.is("drop default") || self.is("drop not") =>
            {
                self.column_alteration(DOMAIN_VALUE.into())
            }
            _ => self.table_alteration(),
        }
    }

    /// Parses SET or RESET of a database or a role.
    pub fn configuration(&mut self, database: Option<String>) -> Result<Alteration> {
        let (name, value) = if self.eat("reset all") {
            (None, None)
        } else if self.eat("reset") {
            (Some(self.setting()?), None)
        } else if !self.is("set tablespace") && !self.is_at(2, "from") && self.eat("set") {
            self.setting_with_value().map(|(name, value)| (Some(name), value))?
        } else {
            return Err(self.refuse("this form of ALTER"));
        };
        Ok(Alteration::Configure { database, name, value })
    }

    fn sequence_alteration(&mut self) -> Result<Alteration> {
        let start = self.next;
        if self.eat("restart") {
            let value = self.after("with", Self::integer)?;
            if self.is(";") || *self.peek() == Token::End {
                return Ok(Alteration::Restart(value));
            }
            self.next = start;
        }
        let options = self.sequence_options()?;
        if self.next == start {
            return Err(self.refuse("this form of ALTER SEQUENCE"));
        }
        Ok(Alteration::SetSequence(options))
    }

    fn attribute_alteration(&mut self) -> Result<Alteration> {
        let alteration = if self.eat("add attribute") {
            Alteration::AddColumn { column: self.attribute()?.into(), is_optional: false }
        } else if self.eat("drop attribute") {
            let is_optional = self.eat("if exists");
            Alteration::DropColumn { is_optional, name: self.identifier()?, cascades: false }
        } else if self.eat("rename attribute") {
            Alteration::RenameColumn(self.identifier()?, self.new_identifier()?)
        } else {
            self.expect("alter attribute")?;
            let name = self.identifier()?;
            self.column_alteration(name)?
        };
        // It concerns only typed tables, which do not exist here.
        self.cascades();
        Ok(alteration)
    }

    fn enum_alteration(&mut self) -> Result<Alteration> {
        if self.eat("rename value") {
            let old = self.string()?;
            return Ok(Alteration::RenameLabel(
                old,
                self.expect("to").and_then(|()| self.string())?,
            ));
        } else if !self.eat("add value") {
            return Err(self.refuse("this form of ALTER TYPE"));
        }
        let is_optional = self.eat("if not exists");
        let label = self.string()?;
        let neighbour = match self.choose(&[("after", true), ("before", false)]) {
            Some(is_after) => Some((self.string()?, is_after)),
            None => None,
        };
        Ok(Alteration::AddLabel { label, is_optional, neighbour })
    }

    fn table_alteration(&mut self) -> Result<Alteration> {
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
        } else if self.eat("rename constraint") {
            Alteration::RenameConstraint(self.identifier()?, self.new_identifier()?)
        } else if self.eat("rename column") || self.eat("rename") {
            Alteration::RenameColumn(self.identifier()?, self.new_identifier()?)
        } else if self.eat("validate constraint") {
            Alteration::ValidateConstraint(self.identifier()?)
        } else if self.eat("alter constraint") {
            Alteration::SetTiming(self.identifier()?, self.timing()?)
        } else if self.eat("alter column") || self.eat("alter") {
            if !self.is_identifier() {
                return Err(self.refuse("this form of ALTER COLUMN"));
            }
            let name = self.identifier()?;
            self.column_alteration(name)?
        } else if let Some(is_unlogged) =
            self.choose(&[("set unlogged", true), ("set logged", false)])
        {
            Alteration::SetUnlogged(is_unlogged)
        } else if let Some(is_enabled) = self
            .choose(&[("enable row level security", true), ("disable row level security", false)])
        {
            Alteration::SetRowSecurity(is_enabled)
        } else if let Some(is_forced) = self
            .choose(&[("force row level security", true), ("no force row level security", false)])
        {
            Alteration::ForceRowSecurity(is_forced)
        } else if self.is("set (") && self.eat("set") {
            Alteration::SetParameters(self.storage_parameters()?)
        } else if self.eat("reset") {
            let names = self.storage_parameters()?.into_iter();
            Alteration::SetParameters(names.map(|(name, _)| (name, None)).collect())
        } else if let Some(alteration) = self.trigger_alteration()? {
            alteration
        } else if self.is("restart") {
            self.sequence_alteration()?
        } else {
            return Err(self.refuse("this form of ALTER"));
        })
    }

    fn column_alteration(&mut self, column: String) -> Result<Alteration> {
        let nulls = [("set not null", true), ("drop not null", false)];
        Ok(if let Some(is_not_null) = self.choose(&nulls) {
            Alteration::SetNotNull(column, is_not_null)
        } else if self.eat("drop default") {
            Alteration::SetDefault(column, None)
        } else if self.eat("set default") {
            Alteration::SetDefault(column, Some(self.expr()?))
        } else if self.eat("set data type") || self.eat("type") {
            match self.user_type()? {
                Some(ty) => self.new_user_type(column, ty)?,
                None => self.new_type(column)?,
            }
        } else if self.eat("add") {
            let (code, options) = self.identity()?.ok_or_else(|| self.unexpected())?;
            Alteration::AddIdentity(column, code, options)
        } else if self.eat("drop identity") {
            Alteration::DropIdentity { column, is_optional: self.eat("if exists") }
        } else if self.eat("drop expression") {
            Alteration::DropExpression { column, is_optional: self.eat("if exists") }
        } else if self.eat("set statistics") {
            self.integer()?;
            Alteration::SetStatistics(column)
        } else if self.is("set (") && self.eat("set") || self.eat("reset") {
            for (name, _) in self.storage_parameters()? {
                if !["n_distinct", "n_distinct_inherited"].contains(&name.as_str()) {
                    fail!(INVALID_PARAMETER, "unrecognized parameter \"{name}\"");
                }
            }
            Alteration::SetStatistics(column)
        } else {
            self.identity_alteration(column)?
        })
    }

    fn identity_alteration(&mut self, column: String) -> Result<Alteration> {
        let start = self.next;
        let mut code = None;
        let mut options = SequenceOptions::default();
        while self.is("restart") || self.eat("set") {
            let codes = [("generated always", 'a'), ("generated by default", 'd')];
            if let Some(new) = self.choose(&codes) {
                code = Some(new);
            } else if !self.sequence_option(&mut options)? {
                return Err(self.refuse("this form of ALTER COLUMN"));
            }
        }
        if self.next == start {
            return Err(self.refuse("this form of ALTER COLUMN"));
        }
        Ok(Alteration::SetIdentity(column, code, options))
    }

    fn new_type(&mut self, column: String) -> Result<Alteration> {
        let ty = self.type_name()?;
        let collation = if self.is("collate") { Some(self.collation()?) } else { None };
        let using = self.after("using", Self::expr)?;
        Ok(match collation {
            Some(name) => Alteration::SetCollatedType(column, ty, name.into(), using),
            None => Alteration::SetType(column, ty, using),
        })
    }

    fn new_user_type(&mut self, column: String, ty: UserType) -> Result<Alteration> {
        let collation = if self.is("collate") { Some(self.basic_collation()?) } else { None };
        let using = self.after("using", Self::expr)?;
        Ok(match collation {
            Some(name) => Alteration::SetCollatedUserType(column, ty, name.into(), using),
            None => Alteration::SetUserType(column, ty, using),
        })
    }

    fn new_identifier(&mut self) -> Result<String> {
        self.expect("to").and_then(|()| self.identifier())
    }
}
