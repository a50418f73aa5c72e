//! COMMENT.

use spanner_syntax::ast::{CommentTarget, Name, ObjectKind};
use spanner_values::{Error, Result, error, fail};

use super::constraint::undefined_constraint;
use super::is_relation;
use super::places::Found;
use crate::catalog::{Domain, Relation, Table, View};
use crate::run::SessionState;

impl SessionState {
    pub(super) fn comment(&mut self, target: &CommentTarget, text: Option<String>) -> Result<()> {
        match target {
            CommentTarget::Object(kind, name) if is_relation(*kind) => {
                let Found { relation, own } = self.commented(*kind, name, false)?;
                if own == relation.oid() {
                    self.edit_header(own, |_, it| it.comment = text);
                    return Ok(());
                }
                self.edit_table(relation.oid(), |table| {
                    let index = table.indexes.iter_mut().find(|it| it.oid == own);
                    index.expect("The table has it.").comment = text;
                })?;
            }
            CommentTarget::Object(kind, name) => {
                let object = self.own_object(*kind, name, false)?.expect("It is not optional.");
                if *kind == ObjectKind::Role {
                    self.check_role_administration(&object)?;
                }
                self.edit_header(object.oid, |_, it| it.comment = text);
            }
            CommentTarget::Column(name, column) => self.comment_column(name, column, text)?,
            CommentTarget::Constraint(ObjectKind::Domain, name, constraint) => {
                let object =
                    self.own_object(ObjectKind::Domain, name, false)?.expect("It is not optional.");
                let mut table = object.domain().expect("It is a domain.").as_table();
                table.name.clone_from(&object.name);
                *constraint_comment(&mut table, constraint)? = text;
                self.set_domain(object.oid, Domain::from_table(table))?;
            }
            CommentTarget::Constraint(_, name, constraint) => {
                let mut table = Table::clone(&*self.own_table(name)?);
                *constraint_comment(&mut table, constraint)? = text;
                self.edit_table(table.oid, |it| *it = table)?;
            }
        }
        Ok(())
    }

    fn commented(&mut self, kind: ObjectKind, name: &Name, takes_any: bool) -> Result<Found> {
        Ok(self.own_relation(kind, name, false, takes_any)?.expect("It is not optional."))
    }

    fn comment_column(&mut self, name: &Name, column: &str, text: Option<String>) -> Result<()> {
        match self.commented(ObjectKind::Table, name, true)? {
            Found { relation: Relation::Table(table), own } if own == table.oid => {
                let position = table.column(column)?;
                self.edit_table(own, |it| it.columns[position].comment = text).map(drop)
            }
            Found { relation: Relation::View(view), .. } => {
                let mut view = View::clone(&view);
                let found = view.columns.iter_mut().find(|it| it.name == column);
                let missing = || error!(UNDEFINED_COLUMN, "column \"{column}\" does not exist");
                found.ok_or_else(missing)?.comment = text;
                self.put(Relation::View(view.into()));
                Ok(())
            }
            _ => fail!(WRONG_OBJECT, "\"{}\" is not a table or a view", name.name),
        }
    }
}

fn constraint_comment<'a>(
    table: &'a mut Table,
    name: &str,
) -> Result<&'a mut Option<String>, Error> {
    if table.has_constraint_trigger(name) && !table.has_constraint(name) {
        let error = Error::unsupported("a comment on the constraint of a trigger");
        return Err(error.with_hint("Use COMMENT ON TRIGGER."));
    }
    let missing = undefined_constraint(table, name);
    let indexes = table.indexes.iter_mut().filter(|it| it.is_constraint);
    let mut all = indexes
        .map(|it| (&it.name, &mut it.constraint_comment))
        .chain(table.checks.iter_mut().map(|it| (&it.name, &mut it.comment)))
        .chain(table.foreign_keys.iter_mut().map(|it| (&it.name, &mut it.comment)));
    all.find(|it| it.0 == name).map(|it| it.1).ok_or(missing)
}
