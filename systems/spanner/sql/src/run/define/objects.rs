//! Schemas and extensions, and the forms of ALTER and DROP that all objects share.

use std::collections::BTreeSet;

use spanner_syntax::ast::{Alteration, Name, ObjectKind, RoleName};
use spanner_values::{Error, Result, code, fail};

use super::composites::changes_attribute;
use super::places::Place;
use crate::catalog::{
    CITEXT, Class, EXTENSIONS, Kind, Object, Properties, Relation, TypeOid, lease_key, privilege,
};
use crate::run::{Context, SessionState};

const DUPLICATE_DATABASE: &str = "42P04";
const DUPLICATE_SCHEMA: &str = "42P06";
const RESERVED_NAME: &str = "42939";

impl Context {
    pub(super) fn create_schema(
        &mut self,
        name: Option<&str>,
        is_optional: bool,
        owner: Option<&RoleName>,
    ) -> Result<()> {
        self.check_database_right(privilege::CREATE)?;
        let owner = self.role_to_become(owner.unwrap_or(&RoleName::CurrentUser))?;
        let catalog = self.catalog();
        let name = name.unwrap_or(catalog.object_name(owner));
        let database = self.transaction.database.login.database;
        if self.is_free_object(Class::Schema(database), name, is_optional)? {
            let kind = Kind::Schema { database, is_temporary: false };
            self.add_object(name, Properties::new(0, owner), kind);
        }
        Ok(())
    }

    pub(super) fn create_extension(
        &mut self,
        name: &str,
        is_optional: bool,
        schema: Option<&str>,
        version: Option<&str>,
    ) -> Result<()> {
        let database = self.transaction.database.login.database;
        if !self.is_free_object(Class::Extension(database), name, is_optional)? {
            return Ok(());
        }
        let is_meant =
            |it: &&(&str, &str, _)| it.0 == name && version.is_none_or(|own| own == it.1);
        let Some((_, version, description)) = EXTENSIONS.iter().find(is_meant) else {
            return Err(Error::unsupported(format!("the extension \"{name}\"")));
        };
        self.check_database_right(privilege::CREATE)?;
        let schema = match schema {
            Some(schema @ "pg_catalog") => self.namespace().find_schema(schema)?.oid,
            _ => self.creation_schema(schema)?,
        };
        let comment = Some(description.to_string());
        let properties = Properties { comment, ..self.new_properties(schema) };
        self.add_object(
            name,
            properties,
            Kind::Extension { database, version: version.to_string() },
        );
        Ok(())
    }

    pub(super) async fn alter_object(
        &mut self,
        kind: ObjectKind,
        name: &Name,
        is_optional: bool,
        alterations: &[Alteration],
    ) -> Result<()> {
        let Some(object) = self.own_object(kind, name, is_optional)? else { return Ok(()) };
        if kind == ObjectKind::Type && alterations.iter().all(changes_attribute) {
            return self.alter_composite(&object, alterations);
        }
        let [alteration] = alterations else { fail!(SYNTAX, "this ALTER takes only one action") };
        match (&object.kind, alteration) {
            (Kind::Role(_), _) => self.alter_role(&object, alteration),
            (Kind::Database { .. }, _) => self.alter_database(&object, alteration),
            (Kind::Extension { .. }, _) | (Kind::Schema { is_temporary: true, .. }, _) => {
                Err(Error::unsupported("this form of ALTER"))
            }
            (_, Alteration::SetOwner(owner)) => self.set_object_owner(&object, owner),
            (Kind::Schema { .. }, Alteration::Rename(name)) => self.rename_schema(&object, name),
            (Kind::Schema { .. }, _) => Err(Error::unsupported("this form of ALTER SCHEMA")),
            _ => self.alter_type(&object, alteration).await,
        }
    }

    pub(super) async fn drop_objects(&mut self, objects: &[Object], cascades: bool) -> Result<()> {
        for object in objects {
            match object.kind {
                _ if self.catalog().object(object.oid).is_none() => continue,
                Kind::Database { .. } => self.empty_database(object)?,
                Kind::Role(_) => self.release_role(object)?,
                Kind::Schema { .. } => self.empty_schema(object, cascades).await?,
                Kind::Enum(_) | Kind::Domain(_) | Kind::Composite(_) => {
                    self.drop_uses_of_type(object, cascades).await?
                }
                Kind::Extension { .. } if object.name == CITEXT => {
                    let ty = Object { oid: spanner_values::Type::Citext.oid(), ..object.clone() };
                    self.drop_uses_of_type(&ty, cascades).await?;
                }
                Kind::Extension { .. } => self.drop_indexes_of(object, cascades).await?,
                Kind::FormerRole | Kind::Routine(_) => {}
            }
            self.edit().remove(object.oid);
        }
        Ok(())
    }

    fn rename_schema(&mut self, schema: &Object, name: &str) -> Result<()> {
        self.check_database_right(privilege::CREATE)?;
        self.is_free_object(schema.class(), name, false)?;
        let before = self.namespace().stored();
        self.edit_header(schema.oid, |old, _| *old = name.into());
        for table in before.tables().filter(|it| it.properties.schema == schema.oid) {
            self.edit_table(table.oid, |_| {})?;
        }
        for relation in before.relations().filter(|it| it.properties().schema == schema.oid) {
            self.claim(&Place { schema: schema.oid, name: relation.identity().0.into() })?;
        }
        self.respell_references(&before, None)
    }

    async fn empty_schema(&mut self, schema: &Object, cascades: bool) -> Result<()> {
        let before = self.namespace().stored();
        let title = format!("schema {}", schema.name);
        let mut relations = BTreeSet::new();
        for relation in before.relations().filter(|it| it.properties().schema == schema.oid) {
            if !matches!(relation, Relation::Sequence(it) if it.owner.is_some()) {
                self.cascade(
                    cascades,
                    &title,
                    format!("{} {}", relation.noun(), relation.identity().0),
                )?;
                relations.insert(relation.oid());
            }
        }
        self.drop_relations(relations, "schema", cascades).await?;
        let mut objects = Vec::new();
        for object in before.objects().filter(|it| it.properties.schema == schema.oid) {
            self.cascade(cascades, &title, format!("{} {}", object.noun(), object.name))?;
            objects.push(Object::clone(object));
        }
        // The remaining tables must be valid again before they lose the columns of these types.
        self.drop_references(&before, cascades).await?;
        // Schemas hold no schemas, so this recursion ends there.
        Box::pin(self.drop_objects(&objects, cascades)).await?;
        if schema.is_temporary_schema() {
            self.transaction.buffer.write(lease_key(schema.oid), None, false)?;
        }
        Ok(())
    }
}

impl SessionState {
    /// Returns whether an object can take a name. If not, that is an error or a notice.
    pub(super) fn is_free_object(
        &mut self,
        class: Class,
        name: &str,
        is_optional: bool,
    ) -> Result<bool> {
        let is_reserved = match class {
            Class::Schema(_) => name.starts_with("pg_"),
            Class::Role => name.starts_with("pg_") || ["public", "none"].contains(&name),
            _ => false,
        };
        if is_reserved {
            return Err(Error::new(
                RESERVED_NAME,
                format!("{} name \"{name}\" is reserved", class.noun()),
            ));
        }
        let catalog = self.catalog();
        let (is_implied, code) = match class {
            Class::Database => (["template0", "template1"].contains(&name), DUPLICATE_DATABASE),
            Class::Schema(_) => (name == "information_schema", DUPLICATE_SCHEMA),
            Class::Extension(_) => (name == "plpgsql", code::DUPLICATE_OBJECT),
            Class::Role | Class::FormerRole | Class::Routine(_) => (false, code::DUPLICATE_OBJECT),
            Class::Type(schema) => {
                self.transaction.check_listed_name(name)?;
                let relation = catalog.lookup(schema, name);
                (relation.is_some_and(|(it, own)| it.oid() == own), code::DUPLICATE_OBJECT)
            }
        };
        if !is_implied && catalog.object_named(class, name).is_none() {
            return Ok(true);
        }
        self.skip(is_optional, code, format!("{} \"{name}\" already exists", class.noun()))
            .map(|()| false)
    }

    /// Adds an object, and returns its OID.
    pub(super) fn add_object(&mut self, name: &str, properties: Properties, kind: Kind) -> u32 {
        let mut oid = self.new_oid();
        if matches!(kind, Kind::Enum(_) | Kind::Domain(_) | Kind::Composite(_)) {
            if TypeOid::new(oid).is_array() {
                oid = self.new_oid();
            }
            // That of its arrays.
            self.new_oid();
        }
        self.edit().put_object(Object { oid, name: name.into(), properties, kind }.into());
        oid
    }

    pub(super) fn set_object_owner(&mut self, object: &Object, owner: &RoleName) -> Result<()> {
        if let Some(owner) = self.new_owner(&object.properties, owner)? {
            self.edit_header(object.oid, |_, it| it.set_owner(object.securable(), owner));
        }
        Ok(())
    }

    pub(super) fn check_database_right(&self, privilege: char) -> Result<()> {
        let names = self.namespace();
        let database = names.catalog.object(names.scope.database);
        names.check_object(database.expect("The session was checked."), privilege)
    }
}
