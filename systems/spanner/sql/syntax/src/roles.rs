//! Roles, GRANT and REVOKE.

use spanner_values::Result;

use crate::ast::*;
use crate::parser::Parser;

const FLAGS: [(&str, RoleFlag); 7] = [
    ("superuser", RoleFlag::Superuser),
    ("inherit", RoleFlag::Inherit),
    ("createrole", RoleFlag::CreateRole),
    ("createdb", RoleFlag::CreateDb),
    ("login", RoleFlag::Login),
    ("replication", RoleFlag::Replication),
    ("bypassrls", RoleFlag::BypassRls),
];

/// The objects of ALTER DEFAULT PRIVILEGES, with their codes in `defaclobjtype`.
const DEFAULT_GRANT_KINDS: [(&str, char); 5] =
    [("tables", 'r'), ("sequences", 'S'), ("functions", 'f'), ("routines", 'f'), ("schemas", 'n')];

impl Parser<'_> {
    pub fn role_name(&mut self) -> Result<RoleName> {
        Ok(if self.eat("current_user") || self.eat("current_role") {
            RoleName::CurrentUser
        } else if self.eat("session_user") {
            RoleName::SessionUser
        } else {
            self.eat("group");
            RoleName::Named(self.identifier()?)
        })
    }

    /// Parses the rest of CREATE ROLE, or of CREATE USER.
    pub fn create_role(&mut self, is_user: bool) -> Result<Definition> {
        let name = self.identifier()?;
        let mut options = vec![RoleOption::Flag(RoleFlag::Login, is_user)];
        options.extend(self.role_options()?);
        Ok(Definition::CreateRole { name, options })
    }

    pub fn role_alteration(&mut self) -> Result<Alteration> {
        let database = self.after("in database", Self::identifier)?;
        if database.is_some() || self.is("set") || self.is("reset") {
            return self.configuration(database);
        }
        Ok(Alteration::SetRole(self.role_options()?))
    }

    /// Parses the rest of GRANT or REVOKE.
    pub fn grant(&mut self, is_granted: bool) -> Result<Definition> {
        if !is_granted && self.eat("admin option for") {
            let roles = self.list(Self::identifier)?;
            self.expect("from")?;
            let grant = RoleGrant { is_admin: Some(false), ..self.role_grant(roles, false)? };
            return Ok(Definition::GrantRoles(grant.into()));
        }
        let names_option = !is_granted && self.eat("grant option for");
        let privileges = self.privileges()?;
        let preposition = if is_granted { "to" } else { "from" };
        if !privileges.is_empty() && !names_option && self.eat(preposition) {
            return Ok(Definition::GrantRoles(self.role_grant(privileges, is_granted)?.into()));
        }
        self.expect("on")?;
        let (kind, is_of_schemas) = self.grant_target()?;
        let named = if is_of_schemas { ObjectKind::Schema } else { kind };
        let names = self.list(|it| it.object_name(named))?;
        let (grantees, option) = self.grantees(is_granted, names_option)?;
        let grant = Grant { is_granted, privileges, kind, is_of_schemas, names, grantees, option };
        Ok(Definition::Grant(grant.into()))
    }

    /// Parses the rest of ALTER DEFAULT PRIVILEGES.
    pub fn default_grant(&mut self) -> Result<Definition> {
        let mut roles = Vec::new();
        let mut schemas = Vec::new();
        loop {
            if roles.is_empty() && (self.eat("for role") || self.eat("for user")) {
                roles = self.list(Self::role_name)?;
            } else if schemas.is_empty() && self.eat("in schema") {
                schemas = self.list(Self::identifier)?;
            } else {
                break;
            }
        }
        let is_granted = self.eat("grant");
        if !is_granted {
            self.expect("revoke")?;
        }
        let names_option = !is_granted && self.eat("grant option for");
        let privileges = self.privileges()?;
        self.expect("on")?;
        let kind = self.choose(&DEFAULT_GRANT_KINDS);
        let kind = kind.ok_or_else(|| self.refuse("a grant on this kind of object"))?;
        let (grantees, option) = self.grantees(is_granted, names_option)?;
        let grant = DefaultGrant { roles, schemas, kind, is_granted, privileges, grantees, option };
        Ok(Definition::DefaultGrant(grant.into()))
    }

    /// Parses a grant from TO or FROM on. `names_option` says that it began with GRANT OPTION FOR.
    pub fn grantees(
        &mut self,
        is_granted: bool,
        names_option: bool,
    ) -> Result<(Vec<RoleName>, GrantOption)> {
        self.expect(if is_granted { "to" } else { "from" })?;
        let grantees = self.list(Self::role_name)?;
        let is_named = names_option || is_granted && self.eat("with grant option");
        let grantor = self.after("granted by", Self::role_name)?;
        Ok((grantees, GrantOption { is_named, grantor, cascades: self.cascades() }))
    }

    /// Parses a grant of roles from its members on.
    fn role_grant(&mut self, roles: Vec<String>, is_granted: bool) -> Result<RoleGrant> {
        let mut grant = RoleGrant {
            roles,
            members: self.list(Self::role_name)?,
            is_granted,
            is_admin: None,
            inherits: None,
            may_set: true,
            grantor: None,
            cascades: false,
        };
        let mut has_option = is_granted && self.eat("with");
        while has_option {
            if self.eat("admin") {
                grant.is_admin = Some(self.membership_option()?);
            } else if self.eat("inherit") {
                grant.inherits = Some(self.membership_option()?);
            } else {
                self.expect("set")?;
                grant.may_set = self.membership_option()?;
            }
            has_option = self.eat(",");
        }
        grant.grantor = self.after("granted by", Self::role_name)?;
        grant.cascades = self.cascades();
        Ok(grant)
    }

    fn membership_option(&mut self) -> Result<bool> {
        let value = self.choose(&[("option", true), ("true", true), ("false", false)]);
        value.ok_or_else(|| self.unexpected())
    }

    /// Parses a list of privileges or roles. It is empty for ALL.
    fn privileges(&mut self) -> Result<Vec<String>> {
        let is_all = self.eat("all privileges") || self.eat("all");
        let privileges = if is_all { Vec::new() } else { self.list(Self::label)? };
        if self.is("(") {
            return Err(self.refuse("a privilege on columns"));
        }
        Ok(privileges)
    }

    /// Returns the kind of the objects of a grant, and whether they are all those of some schemas.
    fn grant_target(&mut self) -> Result<(ObjectKind, bool)> {
        let is_name = ["to", "from", ",", "."].iter().any(|it| self.is_at(1, it));
        if is_name {
            return Ok((ObjectKind::Table, false));
        }
        let found = self.choose(&[
            ("all tables in schema", (ObjectKind::Table, true)),
            ("all sequences in schema", (ObjectKind::Sequence, true)),
            ("table", (ObjectKind::Table, false)),
            ("sequence", (ObjectKind::Sequence, false)),
            ("schema", (ObjectKind::Schema, false)),
            ("database", (ObjectKind::Database, false)),
        ]);
        found.ok_or_else(|| self.refuse("a grant on this kind of object"))
    }

    fn role_options(&mut self) -> Result<Vec<RoleOption>> {
        self.eat("with");
        let mut options = Vec::new();
        loop {
            options.push(if let Some(flag) = self.choose(&FLAGS) {
                RoleOption::Flag(flag, true)
            } else if let Some((_, flag)) = FLAGS.iter().find(|it| self.eat(&format!("no{}", it.0)))
            {
                RoleOption::Flag(*flag, false)
            } else if self.eat("password null") {
                RoleOption::Password(None)
            } else if self.eat("password") || self.eat("encrypted password") {
                RoleOption::Password(Some(self.string()?))
            } else if self.eat("valid until") {
                RoleOption::ValidUntil(self.string()?)
            } else if self.eat("in role") || self.eat("in group") {
                RoleOption::InRoles(self.list(Self::identifier)?)
            } else if self.eat("role") || self.eat("user") {
                RoleOption::Members(self.list(Self::role_name)?)
            } else if self.eat("connection limit - 1") {
                continue;
            } else if self.is("connection") || self.is("admin") {
                return Err(self.refuse("this option of a role"));
            } else {
                return Ok(options);
            });
        }
    }
}
