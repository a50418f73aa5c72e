//! ALTER DEFAULT PRIVILEGES, and the grants that it gives to new objects.

use spanner_syntax::ast::{self, RoleName};
use spanner_values::{Error, Result};

use super::grants::Request;
use super::roles::INVALID_GRANT;
use crate::catalog::{Catalog, DefaultGrants, FIRST_OID, Grant, Object, Properties, Securable};
use crate::run::SessionState;

impl SessionState {
    pub(super) fn alter_default_grants(&mut self, grant: &ast::DefaultGrant) -> Result<()> {
        let names = self.namespace();
        let found = Securable::WITH_DEFAULTS.into_iter().find(|it| it.code == grant.kind);
        let kind = found.expect("The parser has only these kinds.").kind;
        let request = self.grant_request(
            &grant.privileges,
            &grant.grantees,
            grant.is_granted,
            &grant.option,
        )?;
        let schemas = grant.schemas.iter().map(|it| Ok(names.find_schema(it)?.oid));
        let mut places = schemas.collect::<Result<Vec<_>>>()?;
        if places.is_empty() {
            places.push(names.scope.database);
        } else if kind == Securable::Schema {
            return Err(Error::new(INVALID_GRANT, "cannot use IN SCHEMA with a grant on schemas"));
        }
        let roles =
            if grant.roles.is_empty() { &[RoleName::CurrentUser] } else { &grant.roles[..] };
        for role in roles {
            let role = self.role_to_become(role)?;
            for place in &places {
                self.change_default_grants((role, *place, kind), &request, grant.is_granted)?;
            }
        }
        Ok(())
    }

    /// Gives their default grants to the relations and objects that an earlier catalog lacks.
    pub(super) fn grant_defaults(&mut self, before: &Catalog) {
        let catalog = self.catalog();
        let database = self.transaction.database.login.database;
        let new = FIRST_OID + before.header.assigned_oids + 1..;
        let relations = catalog.relations.range(new.clone());
        let relations = relations.map(|(oid, it)| (*oid, it.properties(), it.securable()));
        let objects = catalog.objects.range(new).filter(|it| !it.1.is_temporary_schema());
        let objects = objects.map(|(oid, it)| (*oid, &it.properties, it.securable()));
        for (oid, object, kind) in relations.chain(objects).filter(|it| it.1.grants.is_none()) {
            let find = |place| find_defaults(&catalog, (object.owner, place, kind));
            let mut granted = object.clone();
            granted.grants = find(database).map(|it| it.grants.clone());
            for grant in find(object.schema).iter().flat_map(|it| &it.grants) {
                granted.change(kind, grant, true);
            }
            let grants = sorted_grants(&granted, kind);
            if grants != sorted_grants(object, kind) {
                self.edit_header(oid, |_, it| it.grants = Some(grants));
            }
        }
    }

    fn change_default_grants(
        &mut self,
        key: Key,
        request: &Request,
        is_granted: bool,
    ) -> Result<()> {
        let (role, place, kind) = key;
        let catalog = self.catalog();
        let mut initial = Properties::new(0, role);
        if place != self.transaction.database.login.database {
            initial.grants = Some(Vec::new());
        }
        let old = find_defaults(&catalog, key);
        let mut changed = initial.clone();
        if let Some(old) = old {
            changed.grants = Some(old.grants.clone());
        }
        for change in request.changes(&request.letters(kind, "this kind of object")?) {
            changed.change(kind, &change, is_granted);
        }
        let grants = sorted_grants(&changed, kind);
        let oid = old.map_or_else(|| self.new_oid(), |it| it.oid);
        self.edit_role(role, |role| {
            role.default_grants.retain(|it| it.oid != oid && catalog.object(it.place).is_some());
            if grants != sorted_grants(&initial, kind) {
                role.default_grants.push(DefaultGrants { oid, place, kind, grants });
            }
        });
        Ok(())
    }
}

/// The role, the place and the kind of some default grants.
type Key = (u32, u32, Securable);

/// Returns whether a role has default grants, or gets privileges from those of another.
pub fn is_in_default_grants(catalog: &Catalog, role: u32) -> bool {
    catalog.objects.values().any(|creator| {
        let all = creator.role().into_iter().flat_map(|it| &it.default_grants);
        let mut live = all.filter(|it| catalog.object(it.place).is_some());
        live.any(|it| creator.oid == role || it.grants.iter().any(|it| it.grantee == role))
    })
}

fn find_defaults(catalog: &Catalog, (role, place, kind): Key) -> Option<&DefaultGrants> {
    let role = catalog.object(role).and_then(Object::role)?;
    role.default_grants.iter().find(|it| it.place == place && it.kind == kind)
}

fn sorted_grants(object: &Properties, kind: Securable) -> Vec<Grant> {
    let mut grants = object.effective_grants(kind);
    grants.sort_by_key(|it| it.grantee);
    grants
}
