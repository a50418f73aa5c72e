//! GRANT and REVOKE of privileges, and the privileges that LOCK TABLE needs.

use spanner_syntax::ast::{self, GrantOption, Name, ObjectKind, RoleName, TableLock};
use spanner_values::{Error, Result, error, fail};

use super::roles::INVALID_GRANT;
use crate::catalog::{
    ALL_DATABASES, Class, EVERYONE, Grant, Namespace, Properties, Relation, Securable, privilege,
};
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

/// A GRANT or a REVOKE without its objects.
pub struct Request<'a> {
    /// They are empty for ALL.
    privileges: &'a [String],
    grantees: Vec<u32>,
    is_granted: bool,
    option: &'a GrantOption,
}

impl SessionState {
    pub(super) fn grant(&mut self, grant: &ast::Grant) -> Result<()> {
        let mut targets = Vec::new();
        for name in &grant.names {
            targets.extend(self.grant_targets(grant, name)?);
        }
        let ast::Grant { privileges, grantees, is_granted, option, .. } = grant;
        let request = self.grant_request(privileges, grantees, *is_granted, option)?;
        targets.iter().try_for_each(|it| self.change_grants(it, &request))
    }

    pub(super) fn grant_request<'a>(
        &mut self,
        privileges: &'a [String],
        grantees: &[RoleName],
        is_granted: bool,
        option: &'a GrantOption,
    ) -> Result<Request<'a>> {
        let grantees = self.find_grantees(grantees)?;
        if is_granted && option.is_named && grantees.contains(&EVERYONE) {
            return Err(Error::new(INVALID_GRANT, "grant options can only be granted to roles"));
        }
        if let Some(grantor) = &option.grantor
            && self.find_role(grantor)? != self.namespace().scope.role
        {
            fail!(UNSUPPORTED, "grantor must be current user");
        }
        Ok(Request { privileges, grantees, is_granted, option })
    }

    pub(super) fn find_grantees(&self, names: &[RoleName]) -> Result<Vec<u32>> {
        let grantee = |name: &RoleName| match name {
            RoleName::Named(name) if name == "public" => Ok(EVERYONE),
            _ => self.find_role(name),
        };
        names.iter().map(grantee).collect()
    }

    pub(super) fn change_grants(&mut self, target: &Target, request: &Request) -> Result<()> {
        let names = self.namespace();
        let Target { oid, kind, .. } = *target;
        let mut object =
            names.catalog.properties(oid).expect("The statement has found it.").clone();
        let wanted = request.letters(kind, target.noun)?;
        let (grantor, letters) = best_grantor(&names, &object, &wanted);
        let has_any = |it| names.allows(names.scope.role, &object, kind, it);
        if letters.is_empty() && !kind.known_privileges().chars().any(has_any) {
            fail!(PRIVILEGE, "permission denied for {} {}", target.noun, target.name);
        } else if letters.is_empty() || letters != wanted && !request.privileges.is_empty() {
            let (code, verb) = if request.is_granted {
                (NOT_GRANTED, "granted")
            } else {
                (NOT_REVOKED, "revoked")
            };
            let amount = if letters.is_empty() { "no" } else { "not all" };
            self.warn(code, format!("{amount} privileges were {verb} for \"{}\"", target.name));
        }
        if letters.is_empty() {
            return Ok(());
        }
        for change in request.changes(&letters) {
            let change = Grant { grantor, ..change };
            if request.is_granted {
                check_no_circle(&names, &object, kind, &change)?;
                object.change(kind, &change, true);
            } else {
                revoke(&names, &mut object, kind, &change, request.option.cascades)?;
            }
        }
        self.edit_header(oid, |_, properties| *properties = object);
        Ok(())
    }

    pub(super) fn check_lock_rights(&self, tables: &[Name], mode: TableLock) -> Result<()> {
        use privilege::{DELETE, INSERT, MAINTAIN, SELECT, TRUNCATE, UPDATE};
        let any_of: &[char] = match mode {
            TableLock::AccessShare => &[SELECT, MAINTAIN],
            TableLock::RowExclusive => &[INSERT, UPDATE, DELETE, TRUNCATE, MAINTAIN],
            _ => &[UPDATE, DELETE, TRUNCATE, MAINTAIN],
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
}

impl Request<'_> {
    /// Returns the letters of its privileges.
    pub fn letters(&self, kind: Securable, noun: &str) -> Result<String> {
        if self.privileges.is_empty() {
            let all = if self.is_granted { kind.privileges() } else { kind.known_privileges() };
            return Ok(all.into());
        }
        let letter = |name: &String| {
            let name = if name == "temp" { "temporary" } else { name };
            match privilege::ALL.iter().find(|it| it.name == name) {
                Some(it) if kind.known_privileges().contains(it.letter) => Ok(it.letter),
                None => fail!(SYNTAX, "unrecognized privilege type \"{name}\""),
                _ => {
                    let message = format!("invalid privilege type {name} for {noun}");
                    Err(Error::new(INVALID_GRANT, message))
                }
            }
        };
        self.privileges.iter().map(letter).collect()
    }

    /// Returns the privileges and the options that each grantee gains or loses.
    pub fn changes(&self, letters: &str) -> impl Iterator<Item = Grant> {
        let (privileges, options) = match (self.is_granted, self.option.is_named) {
            (true, false) => (letters, ""),
            (false, true) => ("", letters),
            _ => (letters, letters),
        };
        let change =
            move |it: &u32| Grant { options: options.into(), ..Grant::new(*it, privileges) };
        self.grantees.iter().map(change)
    }
}

/// Returns the role in whose name the current one can pass on most of some privileges, and those.
fn best_grantor(names: &Namespace, object: &Properties, wanted: &str) -> (Option<u32>, String) {
    let own = names.scope.role;
    if names.has_rights_of(own, object.owner) {
        return (None, wanted.into());
    }
    let mut best = (Some(own), String::new());
    for role in [own].into_iter().chain(names.memberships(own, true)) {
        let has_option = |letter: &char| {
            let mut grants = object.grants.iter().flatten();
            grants.any(|it| it.grantee == role && it.options.contains(*letter))
        };
        let letters = String::from_iter(wanted.chars().filter(has_option));
        if letters.len() > best.1.len() {
            best = (Some(role), letters);
        }
    }
    best
}

/// Removes privileges or options, and then the grants that have lost their basis.
fn revoke(
    names: &Namespace,
    object: &mut Properties,
    kind: Securable,
    change: &Grant,
    cascades: bool,
) -> Result<()> {
    let had_option = |it: &char| names.may_grant(change.grantee, object, *it);
    let mut lost = String::from_iter(change.options.chars().filter(had_option));
    object.change(kind, change, false);
    lost.retain(|it| !names.may_grant(change.grantee, object, it));
    for grant in object.effective_grants(kind) {
        if grant.grantor == Some(change.grantee)
            && grant.privileges.contains(|it| lost.contains(it))
        {
            if !cascades {
                let error = error!(DEPENDENT_OBJECTS, "dependent privileges exist");
                return Err(error.with_hint("Use CASCADE to revoke them too."));
            }
            let dependent = Grant { privileges: lost.clone(), options: lost.clone(), ..grant };
            revoke(names, object, kind, &dependent, true)?;
        }
    }
    Ok(())
}

/// Fails if a grantor has an option only through the role to which it would give that. The two
/// could otherwise keep it after a REVOKE.
fn check_no_circle(
    names: &Namespace,
    object: &Properties,
    kind: Securable,
    change: &Grant,
) -> Result<()> {
    let Some(grantor) = change.grantor else { return Ok(()) };
    let mut rest = object.clone();
    for grant in object.effective_grants(kind).iter().filter(|it| it.grantee == change.grantee) {
        revoke(names, &mut rest, kind, grant, true)?;
    }
    if !change.options.chars().all(|it| names.may_grant(grantor, &rest, it)) {
        let message = "grant options cannot be granted back to your own grantor";
        return Err(Error::new(INVALID_GRANT, message));
    }
    Ok(())
}
