//! The names that `regclass` and the other aliases of `oid` stand for.

use spanner_syntax::ast::Name;
use spanner_syntax::{parse_name, parse_signature, parse_type, parse_type_among};
use spanner_values::{
    Enumeration, Error, Names, Result, Type, code, fail, is_in_postgres, overloads, quote_name,
};

use super::layout::{self, SystemTable};
use super::object::STATEMENTS;
use super::procedures::{procedure, pseudo_type_name};
use crate::catalog::{
    Class, INFORMATION_SCHEMA, Namespace, PG_CATALOG, Procedure, TRIGGER_TYPE, TypeOid,
    row_type_oid,
};

impl Names for Namespace {
    fn partition_ancestors(&self, oid: u32) -> Vec<u32> {
        self.catalog.lineage(oid)
    }

    fn find(&self, ty: Type, text: &str) -> Result<u32> {
        match ty {
            _ if text == "-" => return Ok(0),
            Type::Regtype => return self.type_oid(text),
            Type::Regprocedure if let Some(oid) = self.built_in_with_signature(text) => {
                return Ok(oid);
            }
            Type::Regprocedure => return self.routine_oid(text, true),
            _ => {}
        }
        let name = self.parse_relation(text)?;
        let bare = name.name.as_str();
        match ty {
            Type::Regnamespace => Ok(self.find_schema(bare)?.oid),
            Type::Regrole => match self.catalog.object_named(Class::Role, bare) {
                Some(role) => Ok(role.oid),
                None => fail!(UNDEFINED_OBJECT, "role \"{bare}\" does not exist"),
            },
            Type::Regproc => self.routine_oid(text, false),
            _ => match self.system_table(&name) {
                Some(table) => Ok(table.oid),
                None => Namespace::find(self, &name).map(|it| it.1),
            },
        }
    }

    fn name(&self, ty: Type, oid: u32) -> Option<String> {
        let object = self.catalog.object(oid);
        let own_name = || object.map(|it| quote_name(&it.name));
        match (ty, object.map(|it| it.class())) {
            _ if oid == 0 => Some("-".into()),
            (Type::Regnamespace, Some(Class::Schema(_))) | (Type::Regrole, Some(Class::Role)) => {
                own_name()
            }
            (Type::Regproc, Some(Class::Routine(_))) => {
                let name = Name { name: object?.name.clone(), ..Name::default() };
                let is_unique = self.find_routines(&name).is_ok_and(|it| it.len() == 1);
                if is_unique { self.name_of(oid) } else { self.catalog.qualified_name(oid) }
            }
            (Type::Regprocedure, Some(Class::Routine(_))) => Some(self.signature_of(object?)),
            (Type::Regprocedure, _) => Some(Procedure::with_oid(oid)?.signature(self)),
            (Type::Regtype, _) if oid == TRIGGER_TYPE => Some("trigger".into()),
            (Type::Regtype, _) if let Some(name) = pseudo_type_name(oid) => Some(name.into()),
            (Type::Regtype, _) if let Some(name) = self.row_type_name(oid) => Some(name),
            (Type::Regtype, _) if let Some(table) = layout::with_row_type(oid) => {
                Some(TypeOid::new(oid).name(self.visible_name(table)))
            }
            (Type::Regtype, _)
                if let Some(scalar) = self.catalog.object(TypeOid::new(oid).scalar())
                    && matches!(scalar.class(), Class::Type(_)) =>
            {
                Some(TypeOid::new(oid).name(self.name_of(scalar.oid)?))
            }
            (Type::Regtype, _) if let Some(name) = self.citext_name(oid) => Some(name),
            (Type::Regtype, _) => Type::from_oid(oid).map(|ty| self.built_in_name(ty)),
            (Type::Regproc, _) => Some(Procedure::with_oid(oid)?.unique_name()),
            (Type::Regclass, None) => match layout::with_oid(oid) {
                Some(table) => Some(self.visible_name(table)),
                None => self.name_of(oid),
            },
            _ => None,
        }
    }

    fn has_names_of(&self, ty: Type) -> bool {
        use Type::{Regclass, Regnamespace, Regproc, Regprocedure, Regrole, Regtype};
        matches!(ty, Regclass | Regtype | Regnamespace | Regrole | Regproc | Regprocedure)
    }

    fn routine_name(&self, oid: u32) -> Option<String> {
        self.name_of_routine(self.catalog.object(oid)?)
    }

    fn enumeration(&self, oid: u32) -> Option<&Enumeration> {
        self.catalog.object(oid)?.enumeration()
    }
}

impl Namespace {
    /// Returns the system table that a name means, unless it means a relation of a user.
    pub fn system_table(&self, name: &Name) -> Option<&'static SystemTable> {
        let mut table = layout::find(name.schema.as_deref(), &name.name);
        if name.schema.is_none() && self.scope.path.contains(&INFORMATION_SCHEMA) {
            table = table.or(layout::find(Some("information_schema"), &name.name));
        }
        if name.name == STATEMENTS {
            let home = self.extension(STATEMENTS)?.properties.schema;
            let find = |schema| (schema == home).then(|| layout::find(None, STATEMENTS));
            table = self.search(name, find).ok()??;
        }
        let table = table?;
        let is_of_user = self.find(name).is_ok_and(|(it, own)| it.oid() == own);
        if is_of_user { None } else { Some(table) }
    }

    /// Returns whether a system table is found by its name alone.
    pub fn shows(&self, table: &SystemTable) -> bool {
        let name = Name { name: table.name.into(), ..Name::default() };
        table.properties.schema == PG_CATALOG || self.system_table(&name).is_some()
    }

    fn visible_name(&self, table: &SystemTable) -> String {
        let schema = if self.shows(table) { "" } else { "information_schema." };
        format!("{schema}{}", table.name)
    }

    /// Parses a name, which may begin with the current database.
    fn parse_relation(&self, text: &str) -> Result<Name> {
        parse_name(text).or_else(|error| {
            let database = self.catalog.object_name(self.scope.database);
            let prefixes = [format!("\"{database}\"."), format!("{}.", quote_name(database))];
            prefixes.iter().find_map(|it| text.strip_prefix(it)).map_or(Err(error), parse_name)
        })
    }

    /// Returns the OID of a built-in function, if a text spells its types as `regprocedure` does.
    fn built_in_with_signature(&self, text: &str) -> Option<u32> {
        let text =
            text.replace(", ", ",").replace("int4,", "integer,").replace("int4)", "integer)");
        let text = text.strip_prefix("pg_catalog.").unwrap_or(&text);
        let mut all = Procedure::named(text.split_once('(')?.0.trim_matches('"')).iter();
        all.find(|it| it.signature(self) == text).map(|it| it.oid)
    }

    /// Returns the OID of a routine, whose name has the types of its inputs or none.
    fn routine_oid(&self, text: &str, has_types: bool) -> Result<u32> {
        let signature = parse_signature(text)?;
        let bare = &signature.name.name;
        if signature.parameters.is_some() != has_types {
            fail!(INVALID_TEXT, "\"{text}\" has the wrong form for the name of a function");
        }
        match self.find_routine(&signature, if has_types { "function" } else { "routine" }) {
            Ok(found) => Ok(found.oid),
            Err(error)
                if error.code == code::UNDEFINED_FUNCTION
                    && signature.name.schema.as_ref().is_none_or(|it| it == "pg_catalog")
                    && (is_in_postgres(bare) || !overloads(bare).is_empty()) =>
            {
                if has_types || Procedure::named(bare).is_empty() {
                    return Err(Error::unsupported("the OID of this built-in function"));
                }
                match procedure(bare) {
                    Some(oid) => Ok(oid),
                    None => fail!(AMBIGUOUS_FUNCTION, "more than one function named \"{bare}\""),
                }
            }
            Err(error) => Err(error),
        }
    }

    fn type_oid(&self, text: &str) -> Result<u32> {
        if ["trigger", "pg_catalog.trigger"].contains(&text) {
            return Ok(TRIGGER_TYPE);
        }
        if let Ok(name) = parse_name(text)
            && name.schema.as_deref() == Some("pg_catalog")
            && let Some(ty) = Type::from_name(&name.name)
        {
            return Ok(ty.oid());
        }
        let element = text.strip_suffix("[]");
        if let Ok(name) = parse_name(element.unwrap_or(text))
            && let Some(table) = self.system_table(&name)
        {
            return Ok(TypeOid::new(row_type_oid(table.oid)).array_if(element.is_some()));
        }
        let Some(user_type) = parse_type_among(text, &self.hidden_types())? else {
            return Ok(parse_type(text)?.0.oid());
        };
        if let Some((_, ty)) = self.find_citext(&user_type) {
            return Ok(ty.oid());
        }
        let mut name = user_type.name;
        name.position = 0;
        match self.find_type(&name) {
            Ok(found) => Ok(TypeOid::new(found.oid).array_if(user_type.is_array)),
            Err(_) if let Ok(relation) = self.find_row_type(&name) => {
                Ok(TypeOid::new(row_type_oid(relation.oid())).array_if(user_type.is_array))
            }
            Err(error) => {
                // In `pg_type`, an array has the name of its elements after an underscore.
                let Some(element) = name.name.strip_prefix('_') else { return Err(error) };
                name.name = element.into();
                let found = self.find_type(&name).ok().map(|it| it.oid);
                let of_rows = || self.find_row_type(&name).ok().map(|it| row_type_oid(it.oid()));
                found.or_else(of_rows).map(|oid| TypeOid::new(oid).array()).ok_or(error)
            }
        }
    }
}
