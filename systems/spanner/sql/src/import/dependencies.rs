//! Checks that the types and functions on which the rows of a table depend are the same in the
//! target database. Otherwise a value could change its meaning, or an index could be wrong.

use std::collections::BTreeSet;

use spanner_values::{Error, Result, Type, error, fail};

use super::Renumbering;
use crate::catalog::{
    CITEXT, Class, Column, Kind, Namespace, Object, Routine, TRIGRAMS, Table, TypeOid,
    is_trigram_class,
};

/// A walk over the dependencies of one table.
pub struct Comparison<'a, 'b> {
    source: &'a Namespace,
    target: &'a Namespace,
    oids: &'a mut Renumbering<'b>,
    /// The OIDs in the backup that it has met.
    visited: BTreeSet<u32>,
}

impl<'a, 'b> Comparison<'a, 'b> {
    pub fn new(
        source: &'a Namespace,
        target: &'a Namespace,
        oids: &'a mut Renumbering<'b>,
    ) -> Comparison<'a, 'b> {
        Comparison { source, target, oids, visited: BTreeSet::new() }
    }

    /// Compares all that a table needs, and equates its types with those of the target.
    pub fn check_table(&mut self, table: &Table) -> Result<()> {
        let mut stored = table.clone();
        // No stored row depends on a default.
        stored.columns.iter_mut().filter(|it| !it.is_generated).for_each(|it| it.default = None);
        stored.texts().into_iter().try_for_each(|text| self.check_text(text))?;
        table.live_columns().try_for_each(|(_, column)| self.check_column(column))?;
        let mut classes = table.indexes.iter().flat_map(|it| &it.classes).flatten();
        if classes.any(|it| is_trigram_class(it)) {
            self.check_extension(TRIGRAMS)?;
        }
        Ok(())
    }

    fn check_column(&mut self, column: &Column) -> Result<()> {
        if column.ty().scalar() == Type::Citext {
            self.check_extension(CITEXT)?;
        }
        column.domain.into_iter().chain([column.type_oid]).try_for_each(|oid| self.check_type(oid))
    }

    fn check_extension(&self, name: &str) -> Result<()> {
        if self.target.extension(name).is_none() {
            fail!(UNDEFINED_OBJECT, "the table needs the extension {name}. Create it first");
        }
        Ok(())
    }

    /// Compares a type, if a user has created it. An enum may have got further labels.
    fn check_type(&mut self, oid: u32) -> Result<()> {
        let Some(old) = self.source.catalog.object(TypeOid::new(oid).scalar()) else {
            return Ok(());
        };
        let Class::Type(schema) = old.class() else { return Ok(()) };
        if !self.visited.insert(old.oid) {
            return Ok(());
        }
        let schema = self.target.schema(self.source.catalog.object_name(schema));
        let new =
            schema.and_then(|it| self.target.catalog.object_named(Class::Type(it.oid), &old.name));
        let new = new.ok_or_else(|| differs(old))?;
        let is_same = match (&old.kind, &new.kind) {
            (Kind::Enum(old), Kind::Enum(new)) => {
                old.values().all(|it| old.label(&it) == new.label(&it))
            }
            _ => outline(old, self.source) == outline(new, self.target),
        };
        if !is_same {
            return Err(differs(old));
        }
        self.oids.equate(old, new.oid);
        match &old.kind {
            Kind::Domain(domain) => self.check_table(&domain.as_table()),
            Kind::Composite(it) => it.attributes.iter().try_for_each(|it| self.check_column(it)),
            _ => Ok(()),
        }
    }

    /// Compares each type and function that a word of a text may mean.
    fn check_text(&mut self, text: &str) -> Result<()> {
        for word in spanner_syntax::possible_names(text) {
            let schema = word.schema.as_deref().unwrap_or("public");
            let Some(own) = self.source.schema(schema) else { continue };
            if let Some(ty) = self.source.catalog.object_named(Class::Type(own.oid), &word.name) {
                self.check_type(ty.oid)?;
            }
            let candidates = routines(self.target, schema, &word.name);
            for (old, routine) in routines(self.source, schema, &word.name) {
                let wanted = outline(old, self.source);
                if !candidates.iter().any(|(new, _)| outline(new, self.target) == wanted) {
                    return Err(differs(old));
                } else if self.visited.insert(old.oid) {
                    routine.types().try_for_each(|oid| self.check_type(oid))?;
                    self.check_text(&routine.body)?;
                }
            }
        }
        Ok(())
    }
}

/// A definition in which names stand for the OIDs.
#[derive(PartialEq)]
struct Outline {
    kind: Kind,
    types: Vec<String>,
}

fn outline(object: &Object, names: &Namespace) -> Outline {
    let mut kind = object.kind.clone();
    let mut oids = Vec::new();
    let mut columns: &mut [Column] = &mut [];
    match &mut kind {
        Kind::Domain(domain) => {
            for check in &mut domain.checks {
                check.oid = 0;
                check.comment = None;
            }
            domain.base.default = None;
            columns = std::slice::from_mut(&mut domain.base);
        }
        Kind::Composite(composite) => {
            composite.class = 0;
            columns = &mut composite.attributes;
        }
        Kind::Routine(routine) => {
            routine.widths.clear();
            oids.extend(routine.parameters.iter_mut().map(|it| &mut it.type_oid));
            oids.push(&mut routine.result);
        }
        _ => {}
    }
    for column in columns {
        oids.extend([&mut column.type_oid].into_iter().chain(&mut column.domain));
    }
    let types = oids.into_iter().map(|oid| type_name(std::mem::take(oid), names)).collect();
    Outline { kind, types }
}

/// Returns the name of a user's type or relation, or else the OID.
fn type_name(oid: u32, names: &Namespace) -> String {
    let ty = TypeOid::new(oid);
    let of_array = || names.catalog.qualified_name(ty.element()?).map(|it| ty.name(it));
    names.catalog.qualified_name(oid).or_else(of_array).unwrap_or_else(|| oid.to_string())
}

fn routines<'a>(names: &'a Namespace, schema: &str, name: &str) -> Vec<(&'a Object, &'a Routine)> {
    let schema = names.schema(schema).map(|it| it.oid);
    let all = names.catalog.routines_named(name).map(|(object, routine)| (&**object, routine));
    all.filter(|(object, _)| Some(object.properties.schema) == schema).collect()
}

fn differs(object: &Object) -> Error {
    let (noun, name) = (object.noun(), &object.name);
    error!(
        PREREQUISITE,
        "the table needs the {noun} {name}, which is missing or different in the target database. \
         Restore the whole database instead"
    )
}
