//! Creates and changes composite types.

use spanner_syntax::ast::{self, Alteration, Name};
use spanner_values::{Error, Result, Type, code, fail};

use super::create::MAX_COLUMNS;
use crate::bind::{Analysis, StoredText, analyze_body};
use crate::catalog::{Column, Composite, Kind, Object, TypeOid};
use crate::run::SessionState;

impl SessionState {
    pub(super) fn create_composite(
        &mut self,
        name: &Name,
        attributes: &[ast::Column],
    ) -> Result<()> {
        let schema = self.type_schema(name)?;
        let mut composite = Composite { class: self.new_oid(), attributes: Vec::new() };
        attributes.iter().try_for_each(|it| self.add_attribute(&mut composite, it))?;
        self.add_object(&name.name, self.new_properties(schema), Kind::Composite(composite));
        Ok(())
    }

    pub(super) fn alter_composite(&mut self, object: &Object, all: &[Alteration]) -> Result<()> {
        let Some(mut composite) = object.composite().cloned() else {
            fail!(UNDEFINED_TABLE, "\"{}\" is not a composite type", object.name);
        };
        for alteration in all {
            let (name, new) = match alteration {
                Alteration::AddColumn { column, .. } => {
                    self.add_attribute(&mut composite, column)?;
                    continue;
                }
                Alteration::DropColumn { name, is_optional, .. } => {
                    if let Err(error) = place_of(&composite, name) {
                        self.skip(*is_optional, error.code, error.message.clone())?;
                        continue;
                    }
                    (name, dropped_attribute())
                }
                Alteration::RenameColumn(old, name) => {
                    check_free(&composite, name)?;
                    let column = composite.attributes[place_of(&composite, old)?].clone();
                    (old, Column { name: name.clone(), ..column })
                }
                Alteration::SetType(name, ty, None) => (name, self.typed_column(name, *ty, None)?),
                Alteration::SetUserType(name, ty, None) => {
                    (name, self.typed_column(name, (Type::Unknown, -1), Some(ty))?)
                }
                _ => return Err(Error::unsupported("this change of an attribute")),
            };
            let place = place_of(&composite, name)?;
            composite.attributes[place] = plain(new)?;
        }
        self.set_composite(object, composite)
    }

    /// Drops the attributes that have a type.
    pub(super) fn drop_attributes_of_type(&mut self, ty: &Object, cascades: bool) -> Result<()> {
        for object in self.namespace().objects() {
            let Some(old) = object.composite() else { continue };
            let mut composite = old.clone();
            for attribute in composite.attributes.iter_mut().filter(|it| it.has_type(ty.oid)) {
                let dependent = format!("column {} of type {}", attribute.name, object.name);
                self.cascade(cascades, &format!("type {}", ty.name), dependent)?;
                *attribute = dropped_attribute();
            }
            if composite != *old {
                self.set_composite(object, composite)?;
            }
        }
        Ok(())
    }

    fn add_attribute(&self, composite: &mut Composite, new: &ast::Column) -> Result<()> {
        check_free(composite, &new.name)?;
        if composite.attributes.len() == MAX_COLUMNS {
            fail!(TOO_MANY_COLUMNS, "a type can have at most {MAX_COLUMNS} attributes");
        }
        let typed = self.typed_column(&new.name, new.ty, new.user_type.as_ref())?;
        composite.attributes.push(plain(typed.with_collation(new.collation.as_deref())?)?);
        Ok(())
    }

    /// Replaces the attributes of a type, unless a stored query may count on the old ones.
    fn set_composite(&mut self, object: &Object, composite: Composite) -> Result<()> {
        let stored = self.namespace().stored();
        let mut givers = vec![object.oid];
        for (own, routine) in stored.routines() {
            let mut results = routine.outputs().map(|it| it.1.type_oid).chain([routine.result]);
            if results.any(|it| TypeOid::new(it).scalar() == object.oid) {
                givers.push(own.oid);
            }
        }
        let uses_type = |it: Analysis| givers.iter().any(|oid| it.literals.refers_to(*oid));
        let mut bodies = stored.routines().filter(|it| it.1.is_standard);
        if stored.queries().any(|it| uses_type(StoredText::View(&it).analyze(&stored)))
            || bodies.any(|it| analyze_body(&stored, it.0).is_ok_and(uses_type))
        {
            return Err(Error::unsupported(
                "a change of the attributes of a type that a view uses",
            )
            .with_hint("Drop those views, and such functions with RETURN or BEGIN ATOMIC."));
        }
        self.edit_object(object.oid, |it| it.kind = Kind::Composite(composite));
        Ok(())
    }
}

/// Returns whether a part of ALTER TYPE concerns an attribute.
pub(super) fn changes_attribute(alteration: &Alteration) -> bool {
    use Alteration::{AddLabel, Rename, RenameLabel, SetOwner, SetSchema};
    !matches!(
        alteration,
        AddLabel { .. } | RenameLabel(..) | Rename(_) | SetOwner(_) | SetSchema(_)
    )
}

/// Refuses an attribute whose values need more than their type and its modifier.
fn plain(attribute: Column) -> Result<Column> {
    if attribute.domain.is_some() || attribute.collation.is_some() {
        return Err(Error::unsupported("an attribute with a domain or a collation"));
    }
    Ok(attribute)
}

fn dropped_attribute() -> Column {
    Column { is_dropped: true, ..Column::new("", Type::Text, -1) }
}

fn place_of(composite: &Composite, name: &str) -> Result<usize> {
    let found = composite.attributes.iter().position(|it| it.name == name);
    let missing = format!("column \"{name}\" does not exist");
    found.ok_or_else(|| Error::new(code::UNDEFINED_COLUMN, missing))
}

fn check_free(composite: &Composite, name: &str) -> Result<()> {
    if place_of(composite, name).is_ok() {
        fail!(DUPLICATE_COLUMN, "column \"{name}\" already exists");
    }
    Ok(())
}
