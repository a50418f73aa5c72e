//! Roles and their memberships.
//!
//! As from PostgreSQL 16 on, a role grants another only if it has ADMIN OPTION on that, and changes
//! it only if it also has CREATEROLE. It gets the option on each role that it creates.

use spanner_syntax::ast::{
    Alteration, Name, ObjectKind, RoleFlag, RoleGrant, RoleName, RoleOption,
};
use spanner_values::{Error, Result, Type, code, error, fail};

use super::default_grants::is_in_default_grants;
use crate::catalog::{
    ALL_DATABASES, Class, DATABASE_OWNER, FIRST_OID, Kind, Object, Properties, Role, SUPERUSER,
    Securable, privilege,
};
use crate::login::{MIGRATION_MARK, has_own_roles};
use crate::run::SessionState;

pub const INVALID_GRANT: &str = "0LP01";

impl SessionState {
    pub(super) fn create_role(&mut self, name: &str, options: &[RoleOption]) -> Result<()> {
        let new = Object::new(0, name, Kind::Role(Role { inherits: true, ..Role::default() }));
        self.check_creates_roles(name)?;
        self.take_role_name(name)?;
        self.mark_first_role();
        let oid = self.add_object(name, new.properties, new.kind);
        let names = self.namespace();
        if !names.is_superuser(names.scope.role) {
            self.set_administrator(oid, names.scope.role, true);
        }
        self.set_role_options(oid, options)
    }

    pub(super) fn alter_role(&mut self, role: &Object, alteration: &Alteration) -> Result<()> {
        let is_own = role.oid == self.namespace().scope.role;
        let is_personal = match alteration {
            Alteration::SetRole(options) => {
                options.iter().all(|it| matches!(it, RoleOption::Password(_)))
            }
            other => matches!(other, Alteration::Configure { .. }),
        };
        if !(is_own && is_personal) {
            self.check_role_administration(role)?;
        }
        if role.oid < FIRST_OID && role.oid != SUPERUSER {
            return Err(Error::unsupported("a change of a role of the system"));
        }
        match alteration {
            Alteration::SetRole(options) => {
                for option in options {
                    if let RoleOption::Flag(flag, _) = option {
                        self.check_flag_change(*flag)?;
                    }
                }
                if is_personal
                    && options.iter().any(|it| matches!(it, RoleOption::Password(Some(_))))
                {
                    self.check_password_change(role)?;
                }
                self.set_role_options(role.oid, options)
            }
            Alteration::Rename(name) => {
                self.check_other_role(role)?;
                self.take_role_name(name)?;
                self.retire_role_name(&role.name);
                self.edit_header(role.oid, |old, _| old.clone_from(name));
                Ok(())
            }
            Alteration::Configure { database, name, value } => {
                let find = |name: &String| {
                    let name = Name { name: name.clone(), ..Name::default() };
                    self.find_object(ObjectKind::Database, &name).map(|it| it.oid)
                };
                let database = database.as_ref().map_or(Ok(ALL_DATABASES), find)?;
                self.configure(role.oid, database, name.as_deref(), value.as_deref())
            }
            _ => fail!(SYNTAX, "a role has no owner"),
        }
    }

    /// Prepares for the drop of a role: it must own nothing, and its members leave it.
    pub(super) fn release_role(&mut self, role: &Object) -> Result<()> {
        self.check_creates_roles(&role.name)?;
        self.check_other_role(role)?;
        self.check_admin_option(role.oid)?;
        let catalog = self.catalog();
        let relations =
            catalog.relations.values().map(|it| (it.noun(), it.identity().0, it.properties()));
        let objects = catalog.objects.values().filter(|it| it.role().is_none());
        let objects = objects.map(|it| (it.noun(), &*it.name, &it.properties));
        let mut policies = catalog.tables().flat_map(|it| &it.policies);
        let mut detail = None;
        if let Some((noun, name, _)) = relations.chain(objects).find(|it| it.2.mentions(role.oid)) {
            detail = Some(format!("It owns {noun} {name}, or has privileges on it."));
        } else if let Some(policy) = policies.find(|it| it.roles.contains(&role.oid)) {
            detail = Some(format!("Policy {} applies to it.", policy.name));
        } else if is_in_default_grants(&catalog, role.oid) {
            detail = Some("Default privileges name it.".into());
        }
        if let Some(detail) = detail {
            let error = error!(
                DEPENDENT_OBJECTS,
                "role \"{}\" cannot be dropped because some objects depend on it", role.name
            );
            return Err(error.with_detail(detail));
        }
        for member in catalog.objects.values().filter(|it| it.role().is_some()) {
            self.set_administrator(member.oid, role.oid, false);
            if member.role().is_some_and(|it| it.member_of.contains(&role.oid)) {
                self.edit_role(member.oid, |it| it.member_of.retain(|other| *other != role.oid));
            }
        }
        self.retire_role_name(&role.name);
        Ok(())
    }

    pub(super) fn grant_roles(&mut self, grant: &RoleGrant) -> Result<()> {
        if let Some(grantor) = &grant.grantor {
            // No grantor is stored: a membership lasts whatever becomes of that role.
            self.role_to_become(grantor)?;
        }
        for name in &grant.roles {
            let role = self.find_role(&RoleName::Named(name.clone()))?;
            for member in &grant.members {
                let member = self.find_role(member)?;
                self.check_membership_options(member, grant)?;
                self.check_admin_option(role)?;
                if !grant.is_granted {
                    self.revoke_role(role, member, grant)?;
                    continue;
                }
                let is_member = self.has_membership(role, member);
                if !grant.may_set && is_member {
                    let error = Error::unsupported("SET FALSE for a member of the role");
                    return Err(error.with_hint("Use REVOKE."));
                }
                // With neither SET nor INHERIT, the member gets none of the role's rights.
                if grant.may_set && !(is_member && grant.is_admin.is_some()) {
                    self.set_membership(role, member, true)?;
                }
                if let Some(is_admin) = grant.is_admin {
                    self.set_administrator(role, member, is_admin);
                }
            }
        }
        Ok(())
    }

    fn revoke_role(&mut self, role: u32, member: u32, grant: &RoleGrant) -> Result<()> {
        let is_admin = self.is_administrator(role, member);
        if is_admin && grant.cascades {
            return Err(Error::unsupported("CASCADE for a role with ADMIN OPTION")
                .with_hint("Omit it, and revoke the role from each member that must lose it."));
        }
        let takes_only_option = grant.is_admin.is_some();
        if !takes_only_option && (self.has_membership(role, member) || !is_admin) {
            self.set_membership(role, member, false)?;
        }
        // The creator of a role may join and leave it.
        if takes_only_option || member != self.namespace().scope.role {
            self.set_administrator(role, member, false);
        }
        Ok(())
    }

    fn has_membership(&self, role: u32, member: u32) -> bool {
        self.namespace().role_has(member, |it| it.member_of.contains(&role))
    }

    /// Returns whether a role has got ADMIN OPTION itself, and not through a membership.
    fn is_administrator(&self, role: u32, admin: u32) -> bool {
        let catalog = self.catalog();
        catalog.object(role).is_some_and(|it| it.properties.administrators().any(|it| it == admin))
    }

    fn set_administrator(&mut self, role: u32, admin: u32, is_granted: bool) {
        if self.is_administrator(role, admin) != is_granted {
            self.edit_object(role, |it| it.properties.set_administrator(admin, is_granted));
        }
    }

    /// Fails unless the attributes of a member already say what INHERIT and SET in its grant do.
    /// A membership lacks those options here, but the dumps of PostgreSQL 16 name them.
    fn check_membership_options(&self, member: u32, grant: &RoleGrant) -> Result<()> {
        let names = self.namespace();
        let inherits = names.role_has(member, |it| it.inherits);
        let name = names.catalog.object_name(member);
        let wanted = grant.inherits.unwrap_or(inherits);
        let is_obeyed = if grant.may_set { wanted == inherits } else { !wanted };
        if !is_obeyed {
            let hint = "Remove the option. A member can always use SET ROLE, and inherits the \
                rights of all its roles unless it has NOINHERIT.";
            let feature = format!("this choice of INHERIT and SET for role \"{name}\"");
            return Err(Error::unsupported(feature).with_hint(hint));
        }
        Ok(())
    }

    /// Returns the OID of a role.
    pub(super) fn find_role(&self, name: &RoleName) -> Result<u32> {
        let catalog = self.catalog();
        let (name, stored) = match name {
            RoleName::Named(name) => (name.as_str(), catalog.object_named(Class::Role, name)),
            RoleName::CurrentUser => (self.settings.user(), None),
            RoleName::SessionUser => (self.settings.session_user(), None),
        };
        let found = stored.or_else(|| catalog.object(self.session_role(&catalog, name)?));
        found
            .map(|it| it.oid)
            .ok_or_else(|| error!(UNDEFINED_OBJECT, "role \"{name}\" does not exist"))
    }

    /// Returns a role of which the current one is a member.
    pub(super) fn role_to_become(&self, name: &RoleName) -> Result<u32> {
        let role = self.find_role(name)?;
        let names = self.namespace();
        if !names.is_member(names.scope.role, role) {
            fail!(PRIVILEGE, "must be member of role \"{}\"", names.catalog.object_name(role));
        }
        Ok(role)
    }

    /// Returns the role of OWNER TO, unless it owns the object already.
    pub(super) fn new_owner(&self, object: &Properties, name: &RoleName) -> Result<Option<u32>> {
        if self.find_role(name)? == object.owner {
            return Ok(None);
        }
        let owner = self.role_to_become(name)?;
        let names = self.namespace();
        if let Some(schema) = names.catalog.object(object.schema)
            && !names.is_superuser(names.scope.role)
            && !names.allows(owner, &schema.properties, Securable::Schema, privilege::CREATE)
        {
            fail!(PRIVILEGE, "permission denied for schema {}", schema.name);
        }
        Ok(Some(owner))
    }

    /// Fails unless the current role may change another.
    pub(super) fn check_role_administration(&self, other: &Object) -> Result<()> {
        self.check_creates_roles(&other.name)?;
        self.check_admin_option(other.oid)
    }

    fn check_creates_roles(&self, name: &str) -> Result<()> {
        let names = self.namespace();
        let own = names.scope.role;
        if !names.is_superuser(own) && !names.role_has(own, |it| it.creates_roles) {
            fail!(PRIVILEGE, "permission denied to create or change role \"{name}\"");
        }
        Ok(())
    }

    /// Fails unless the current role may grant another.
    fn check_admin_option(&self, other: u32) -> Result<()> {
        let names = self.namespace();
        let own = names.scope.role;
        let name = names.catalog.object_name(other);
        if names.is_superuser(other) && !names.is_superuser(own) {
            fail!(PRIVILEGE, "must be superuser to change or grant role \"{name}\"");
        } else if !names.administers(own, other) {
            let error = error!(PRIVILEGE, "permission denied to change or grant role \"{name}\"");
            return Err(error.with_hint("That needs a grant of this role WITH ADMIN OPTION."));
        }
        Ok(())
    }

    /// Fails if only a role that has an attribute may change it, and the current one lacks it.
    fn check_flag_change(&self, flag: RoleFlag) -> Result<()> {
        let names = self.namespace();
        let may_change = |own: &Role| match flag {
            RoleFlag::Superuser => false,
            RoleFlag::CreateDb => own.creates_databases,
            RoleFlag::Replication => own.replicates,
            RoleFlag::BypassRls => own.bypasses_policies,
            RoleFlag::Inherit | RoleFlag::CreateRole | RoleFlag::Login => true,
        };
        if !names.is_superuser(names.scope.role) && !names.role_has(names.scope.role, may_change) {
            fail!(PRIVILEGE, "only a role that has this attribute may give or change it");
        }
        Ok(())
    }

    /// Stores [`MIGRATION_MARK`], if the cluster is about to get its first role or password.
    fn mark_first_role(&mut self) {
        let catalog = self.catalog();
        if !has_own_roles(&catalog)
            && catalog.object_named(Class::FormerRole, MIGRATION_MARK).is_none()
        {
            self.retire_role_name(MIGRATION_MARK);
        }
    }

    /// Prepares for a role that takes a name, which must be free.
    fn take_role_name(&mut self, name: &str) -> Result<()> {
        self.is_free_object(Class::Role, name, false)?;
        if let Some(former) = self.catalog().object_named(Class::FormerRole, name) {
            self.edit().remove(former.oid);
        }
        Ok(())
    }

    /// Remembers a name that its role gives up.
    fn retire_role_name(&mut self, name: &str) {
        self.add_object(name, Properties::new(0, SUPERUSER), Kind::FormerRole);
    }

    fn check_other_role(&self, role: &Object) -> Result<()> {
        if [self.namespace().scope.role, self.transaction.database.login.role].contains(&role.oid) {
            fail!(OBJECT_IN_USE, "current user cannot be dropped or renamed");
        } else if role.oid < FIRST_OID {
            fail!(DEPENDENT_OBJECTS, "role {} is required by the database system", role.name);
        }
        Ok(())
    }

    fn set_role_options(&mut self, oid: u32, options: &[RoleOption]) -> Result<()> {
        for option in options {
            match option {
                RoleOption::Flag(flag, is_set) => self.set_flag(oid, *flag, *is_set)?,
                RoleOption::Password(password) => {
                    let password = password.as_deref().filter(|it| !it.is_empty());
                    let verifier = password.map(|it| self.verifier_of(it)).transpose()?;
                    if verifier.is_some() {
                        self.mark_first_role();
                    }
                    self.edit_role(oid, |it| it.verifier = verifier);
                    self.warn_if_listed(oid, "PASSWORD");
                }
                RoleOption::ValidUntil(text) => {
                    let end = Type::TimestampTz.parse(text, &self.environment)?.int();
                    self.edit_role(oid, |it| it.valid_until = Some(end));
                    if oid == SUPERUSER {
                        self.warn_if_listed(oid, "VALID UNTIL");
                    }
                }
                RoleOption::InRoles(roles) => {
                    for role in roles {
                        self.set_membership(
                            self.find_role(&RoleName::Named(role.clone()))?,
                            oid,
                            true,
                        )?;
                    }
                }
                RoleOption::Members(members) => {
                    for member in members {
                        self.set_membership(oid, self.find_role(member)?, true)?;
                    }
                }
            }
        }
        Ok(())
    }

    /// Keeps a user of the users file from giving itself a password that outlasts its entry.
    fn check_password_change(&self, role: &Object) -> Result<()> {
        let is_own = role.name == self.settings.authenticated_user();
        if is_own && role.oid != SUPERUSER && self.transaction.database.login.is_listed {
            return Err(Error::unsupported("changing a password of the users file through SQL")
                .with_hint("Change it on every node with the command `synod-spanner user`."));
        }
        Ok(())
    }

    /// Warns that the users file overrides an option. An error would stop the import of a dump.
    fn warn_if_listed(&mut self, oid: u32, option: &str) {
        let catalog = self.catalog();
        let name = catalog.object_name(oid);
        if self.transaction.database.map.lists_user(name) {
            let message = format!(
                "\"{name}\" still logs in with its password in the users file. {option} takes \
                 effect once the user is removed from that file"
            );
            self.warn(code::WARNING, message);
        }
    }

    fn set_flag(&mut self, oid: u32, flag: RoleFlag, is_set: bool) -> Result<()> {
        if is_set {
            self.check_flag_change(flag)?;
        } else if oid == SUPERUSER && matches!(flag, RoleFlag::Superuser | RoleFlag::Login) {
            return Err(Error::unsupported("taking this attribute from the role postgres"));
        }
        self.edit_role(oid, |role| {
            *match flag {
                RoleFlag::Superuser => &mut role.is_superuser,
                RoleFlag::Inherit => &mut role.inherits,
                RoleFlag::CreateRole => &mut role.creates_roles,
                RoleFlag::CreateDb => &mut role.creates_databases,
                RoleFlag::Login => &mut role.logs_in,
                RoleFlag::Replication => &mut role.replicates,
                RoleFlag::BypassRls => &mut role.bypasses_policies,
            } = is_set
        });
        Ok(())
    }

    fn set_membership(&mut self, role: u32, member: u32, is_granted: bool) -> Result<()> {
        let names = self.namespace();
        let object = names.catalog.object(role).expect("The statement has found it.");
        self.check_admin_option(role)?;
        let title = format!("role \"{}\"", names.catalog.object_name(member));
        let is_member = self.has_membership(role, member);
        if [role, member].contains(&DATABASE_OWNER) {
            return Err(Error::unsupported("a membership of pg_database_owner"));
        } else if is_granted && names.memberships(role, false).contains(&member) {
            return Err(Error::new(
                INVALID_GRANT,
                format!("role \"{}\" is a member of {title}", object.name),
            ));
        } else if is_granted && is_member {
            let message = format!("{title} is already a member of role \"{}\"", object.name);
            self.inform(message);
        } else if is_granted {
            self.edit_role(member, |it| it.member_of.push(role));
        } else if is_member {
            self.edit_role(member, |it| it.member_of.retain(|other| *other != role));
        } else {
            let message = format!("{title} is not a member of role \"{}\"", object.name);
            self.warn(code::WARNING, message);
        }
        Ok(())
    }

    fn verifier_of(&self, password: &str) -> Result<String> {
        self.transaction.database.map.password_verifier(password).ok_or_else(|| {
            Error::unsupported("a password in MD5, or one that is not in ASCII")
                .with_hint("Let the client compute the verifier, as psql's \\password does.")
        })
    }

    pub(super) fn edit_role(&mut self, oid: u32, change: impl FnOnce(&mut Role)) {
        self.edit_object(oid, |object| {
            if let Kind::Role(role) = &mut object.kind {
                change(role);
            }
        });
    }
}
