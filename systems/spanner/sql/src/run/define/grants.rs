//! GRANT and REVOKE of privileges, and the privileges that LOCK TABLE needs.

use spanner_syntax::ast::{self, Name, ObjectKind, RoleName, TableLock};
use spanner_values::{Error, Result, fail};

use super::roles::INVALID_GRANT;
use crate::catalog::{ALL_DATABASES, Class, EVERYONE, Relation, Securable, privilege};
use crate::run::SessionState;

const NOT_REVOKED: &str = "01006";
const NOT_GRANTED: &str = "01007";

/// An object of a grant.
pub struct Target {
    pub oid: u32,
    pub kind: Securable,
    pub noun: &'static str,
    pub name: String,
}

impl SessionState {
    pub(super) fn grant(&mut self, grant: &ast::Grant) -> Result<()> {
        let mut targets = Vec::new();
        for name in &grant.names {
            targets.extend(self.grant_targets(grant, name)?);
        }
        self.change_grants(targets, &grant.privileges, &grant.grantees, grant.is_granted)
    }

    pub(super) fn change_grants(
        &mut self,
        targets: Vec<Target>,
        privileges: &[String],
        grantees: &[RoleName],
        is_granted: bool,
    ) -> Result<()> {
        let grantee = |name: &RoleName| match name {
            RoleName::Named(name) if name == "public" => Ok(EVERYONE),
            _ => self.find_role(name),
        };
        let grantees = grantees.iter().map(grantee).collect::<Result<Vec<_>>>()?;
        for target in targets {
            let letters = letters_of(privileges, &target)?;
            if self.may_grant(&target, is_granted)? {
                self.edit_header(target.oid, |_, properties| {
                    for grantee in &grantees {
                        properties.change(target.kind, *grantee, &letters, is_granted);
                    }
                });
            }
        }
        Ok(())
    }

    pub(super) fn check_lock_rights(&self, tables: &[Name], mode: TableLock) -> Result<()> {
        use privilege::{DELETE, INSERT, SELECT, TRUNCATE, UPDATE};
        let any_of: &[char] = match mode {
            TableLock::AccessShare => &[SELECT],
            TableLock::RowExclusive => &[INSERT, UPDATE, DELETE, TRUNCATE],
            _ => &[UPDATE, DELETE, TRUNCATE],
        };
        let names = self.namespace();
        for name in tables {
            let relation = names.find(name)?.0;
            names.check_relation(names.scope.role, relation, any_of)?;
            if let Relation::View(view) = relation {
                let mut used = view.uses.iter().filter_map(|it| names.catalog.relations.get(&it.0));
                used.try_for_each(|it| names.check_relation(view.properties.owner, it, any_of))?;
            }
        }
        Ok(())
    }

    fn grant_targets(&self, grant: &ast::Grant, name: &Name) -> Result<Vec<Target>> {
        let names = self.namespace();
        let wants_sequence = grant.kind == ObjectKind::Sequence;
        let is_sequence = |it: &Relation| it.securable() == Securable::Sequence;
        let of_relation = |it: &Relation| Target {
            oid: it.oid(),
            kind: it.securable(),
            noun: it.noun(),
            name: it.identity().0.into(),
        };
        if grant.is_of_schemas {
            let schema = names.find_schema(&name.name)?;
            names.check_object(schema, privilege::USAGE)?;
            let inside = names.relations().filter(|it| it.properties().schema == schema.oid);
            return Ok(inside
                .filter(|it| is_sequence(it) == wants_sequence)
                .map(of_relation)
                .collect());
        } else if matches!(grant.kind, ObjectKind::Schema | ObjectKind::Database) {
            let object = self.find_object(grant.kind, name)?;
            if object.class() == Class::Schema(ALL_DATABASES) {
                return Err(Error::unsupported("a grant on a schema of the system"));
            }
            let (kind, noun) = (object.securable(), object.noun());
            return Ok(vec![Target { oid: object.oid, kind, noun, name: object.name }]);
        } else if names.system_table(name).is_some() {
            return Err(Error::unsupported("a grant on a table of the system"));
        }
        let (relation, own) = names.find(name)?;
        if own != relation.oid() || wants_sequence && !is_sequence(relation) {
            fail!(WRONG_OBJECT, "\"{}\" is not of this kind", name.name);
        }
        Ok(vec![of_relation(relation)])
    }

    /// Returns whether the current role owns an object. One that has a privilege gets a warning.
    fn may_grant(&mut self, target: &Target, is_granted: bool) -> Result<bool> {
        let names = self.namespace();
        let role = names.scope.role;
        let properties = names.catalog.properties(target.oid).expect("The statement has found it.");
        if names.has_rights_of(role, properties.owner) {
            return Ok(true);
        } else if !target
            .kind
            .privileges()
            .chars()
            .any(|it| names.allows(role, properties, target.kind, it))
        {
            fail!(PRIVILEGE, "permission denied for {} {}", target.noun, target.name);
        }
        let (code, verb) =
            if is_granted { (NOT_GRANTED, "granted") } else { (NOT_REVOKED, "revoked") };
        self.warn(code, format!("no privileges were {verb} for \"{}\"", target.name));
        Ok(false)
    }
}

/// Returns the letters of some privileges. No names stand for all.
fn letters_of(names: &[String], target: &Target) -> Result<String> {
    if names.is_empty() {
        return Ok(target.kind.privileges().into());
    }
    let letter = |name: &String| {
        let name = if name == "temp" { "temporary" } else { name };
        match privilege::ALL.iter().find(|it| it.1 == name) {
            Some((letter, _)) if target.kind.privileges().contains(*letter) => Ok(*letter),
            None => fail!(SYNTAX, "unrecognized privilege type \"{name}\""),
            _ => Err(Error::new(
                INVALID_GRANT,
                format!("invalid privilege type {name} for {}", target.noun),
            )),
        }
    };
    names.iter().map(letter).collect()
}
