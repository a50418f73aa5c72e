//! The dependencies of routines and triggers: types, tables, columns, and names in stored texts.
//!
//! A body that is a string depends on nothing, as in PostgreSQL.

use std::sync::Arc;

use spanner_syntax::ast::{Definition, RoutineDefinition};
use spanner_values::{Error, Expr, Result, Type, Volatility, fail, overloads};

use crate::bind::{
    Binder, StoredText, analyze_body, condition_columns, condition_reads, neutral_environment,
};
use crate::catalog::{
    Catalog, Column, FIRST_OID, Kind, Namespace, Object, Table, Trigger, TypeOid, View,
};
use crate::run::SessionState;

impl SessionState {
    /// Drops the routines and the triggers that need something which is gone since `before`.
    pub(super) fn drop_routine_uses(
        &mut self,
        before: &Arc<Namespace>,
        cascades: bool,
    ) -> Result<()> {
        if !before.catalog.has_routines() {
            return Ok(());
        }
        let current = self.namespace();
        let is_gone = |oid: u32| exists(&before.catalog, oid) && !exists(&current.catalog, oid);
        for (object, routine) in current.routines() {
            let mut needed = Vec::from_iter(routine.types());
            for text in routine.parameters.iter().flat_map(|it| &it.default) {
                let default = bind(before, |it| Ok(it.stored(&Table::default(), text)?.expr));
                needed.extend(default.iter().flat_map(named_objects));
            }
            let mut gone = needed.into_iter().find(|it| is_gone(*it)).map(|it| title(before, it));
            if gone.is_none() && has_lost_meaning(before, &current.stored(), object) {
                gone = Some("this object".into());
            }
            if let Some(gone) = gone {
                let dependent = format!("{} {}", object.noun(), before.signature_of(object));
                self.cascade(cascades, &gone, dependent)?;
                self.edit().remove(object.oid);
                // Others may need this one.
                return self.drop_routine_uses(before, cascades);
            }
        }
        for table in current.tables() {
            let Ok(old) = before.catalog.table(table.oid) else { continue };
            for trigger in table.triggers.iter().filter(|it| it.inherited_from.is_none()) {
                let (columns, needed) = needs(before, old, trigger);
                let dropped = columns.iter().find(|it| table.columns[**it].is_dropped);
                let column = dropped.map(|it| format!("column {}", old.columns[*it].name));
                let other = needed.into_iter().find(|it| is_gone(*it)).map(|it| title(before, it));
                if let Some(gone) = column.or(other) {
                    self.cascade(
                        cascades,
                        &gone,
                        format!("trigger {} on table {}", trigger.name, table.name),
                    )?;
                    self.edit_triggers(table.oid, |all| all.retain(|it| it.oid != trigger.oid))?;
                }
            }
        }
        Ok(())
    }

    /// Returns the present namespace, if a definition may change a name that a routine uses.
    pub(super) fn before_alteration(&self, definition: &Definition) -> Option<Arc<Namespace>> {
        let alters = match definition {
            Definition::Routine(it) => matches!(**it, RoutineDefinition::Alter(..)),
            _ => matches!(
                definition,
                Definition::Alter { .. }
                    | Definition::CreateView { replaces: true, .. }
                    | Definition::CreateViewWith(..)
            ),
        };
        (alters && self.transaction.snapshot.catalog.has_routines())
            .then(|| self.namespace().stored())
    }

    /// Gives the defaults of routines and the conditions of triggers the present names, after an
    /// ALTER. Fails if that has changed the type of a column in a trigger's definition.
    pub(super) fn respell_routine_uses(&mut self, before: &Arc<Namespace>) -> Result<()> {
        self.refuse_broken_bodies(before)?;
        let current = self.namespace();
        for (object, routine) in current.routines() {
            let mut changed = routine.clone();
            for text in changed.parameters.iter_mut().flat_map(|it| &mut it.default) {
                let default = bind(before, |it| Ok(it.stored(&Table::default(), text)?.expr))?;
                *text = self.deparse_over(&[], &default)?;
            }
            if changed != *routine {
                self.edit_object(object.oid, |it| it.kind = Kind::Routine(changed.into()));
            }
        }
        for table in current.tables() {
            let Ok(old) = before.catalog.table(table.oid) else { continue };
            let mut triggers = table.triggers.clone();
            for trigger in
                triggers.iter_mut().filter(|own| old.triggers.iter().any(|it| it.oid == own.oid))
            {
                let ty =
                    |table: &Table, it: usize| (table.columns[it].ty(), table.columns[it].modifier);
                if needs(before, old, trigger).0.into_iter().any(|it| ty(old, it) != ty(table, it))
                {
                    fail!(
                        UNSUPPORTED,
                        "cannot alter type of a column used in a trigger definition"
                    );
                } else if let Some(text) = &mut Arc::make_mut(trigger).condition {
                    // The wide row has the old number of columns.
                    let columns = table.columns[..old.columns.len()].to_vec();
                    let names = condition_columns(&Table { columns, ..Table::default() });
                    *text = self.deparse_over(
                        &names,
                        &bind(before, |it| it.stored_condition(old, text))?,
                    )?;
                }
            }
            if triggers != table.triggers {
                self.edit_triggers(table.oid, |all| *all = triggers)?;
            }
        }
        Ok(())
    }

    /// Fails if a change since `before` concerns a name in a body of the standard's form.
    fn refuse_broken_bodies(&self, before: &Arc<Namespace>) -> Result<()> {
        let after = self.namespace().stored();
        match after.routines().find(|it| has_lost_meaning(before, &after, it.0)) {
            Some((object, _)) => {
                Err(Error::unsupported("this change of a name that a routine uses")
                    .with_hint(format!("Drop the {} \"{}\" first.", object.noun(), object.name)))
            }
            None => Ok(()),
        }
    }

    /// Makes all nodes plan their statements again, if a routine with a new name may take over
    /// calls of a built-in function. A plan without routines learns of that only from a fence.
    pub(super) fn fence_built_in_calls(&mut self, name: &str) -> Result<()> {
        if !overloads(name).is_empty() {
            let names = self.namespace();
            for table in names.tables().filter(|it| !names.catalog.is_temporary(&it.properties)) {
                self.edit_table(table.oid, |_| {})?;
            }
        }
        Ok(())
    }

    /// Fails if a routine with a new name or definition takes over a call in a view, or breaks it.
    pub(super) fn refuse_captured_calls(
        &self,
        before: &Arc<Namespace>,
        name: &str,
        oid: u32,
    ) -> Result<()> {
        self.refuse_broken_bodies(before)?;
        let after = self.namespace().stored();
        let name = name.to_ascii_lowercase();
        for view in after.queries().filter(|it| it.text.to_ascii_lowercase().contains(&name)) {
            let Some(old) = before.queries().find(|it| it.oid == view.oid) else { continue };
            let old = StoredText::View(&old).analyze(before);
            let new = StoredText::View(&view).analyze(&after);
            if old.is_valid
                && (!new.is_valid || new.literals.refers_to(oid) != old.literals.refers_to(oid))
            {
                return Err(Error::unsupported("a function that changes the meaning of a view")
                    .with_hint(format!("Drop the view \"{}\" first.", view.name)));
            }
        }
        let is_captured = |query: &View| {
            let [old, new] = [before, &after].map(|it| StoredText::View(query).analyze(it));
            old.is_valid
                && (!new.is_valid || new.literals.refers_to(oid) != old.literals.refers_to(oid))
        };
        self.refuse_policies(
            |query| query.text.to_ascii_lowercase().contains(&name) && is_captured(query),
            "a function that changes the meaning of a policy",
        )
    }
}

/// Refuses an immutable function of a user where values are computed without a session.
pub fn refuse_immutable_routine(expr: &Expr, place: &str) -> Result<()> {
    let is_immutable = |it: &Expr| match it {
        Expr::Routine(call, _) => {
            call.volatility == Volatility::Immutable && call.inlined.0.is_none()
        }
        _ => false,
    };
    if expr.contains(&mut |part| is_immutable(part)) {
        return Err(Error::unsupported(format!("this function of a user in {place}"))
            .with_hint("Its body must be one expression of built-in functions."));
    }
    Ok(())
}

/// Returns whether a body of the standard's form names other objects or columns than before,
/// or is invalid.
fn has_lost_meaning(before: &Arc<Namespace>, after: &Arc<Namespace>, object: &Object) -> bool {
    let Some(old) = before.catalog.object(object.oid) else { return false };
    let body = |it: &Object| it.routine().filter(|it| it.is_standard).map(|it| it.body.clone());
    if body(old).is_none() || body(old) != body(object) {
        return false;
    }
    match (analyze_body(before, old), analyze_body(after, object)) {
        (Ok(old), Ok(new)) => {
            let differs = |oid| old.literals.refers_to(oid) != new.literals.refers_to(oid);
            let is_changed = |origin: &(u32, i16)| {
                let ty = |names| column_at(names, *origin).map(|it| (it.type_oid, it.modifier));
                !new.columns.contains(origin) || ty(before) != ty(after)
            };
            before.routines().any(|it| differs(it.0.oid))
                || old.columns.iter().any(is_changed)
                || !new.columns.is_subset(&old.columns)
        }
        (old, _) => old.is_ok(),
    }
}

fn column_at(names: &Namespace, (oid, number): (u32, i16)) -> Option<&Column> {
    names.catalog.relations.get(&oid)?.columns().get(usize::try_from(number - 1).ok()?)
}

fn bind(stored: &Arc<Namespace>, bind: impl FnOnce(&mut Binder) -> Result<Expr>) -> Result<Expr> {
    let environment = neutral_environment(stored.clone());
    let mut binder = Binder::new(stored, &environment);
    binder.is_verbatim = true;
    binder.keeps_collate = true;
    bind(&mut binder)
}

/// Returns the columns and the objects that the definition of a trigger names.
fn needs(stored: &Arc<Namespace>, table: &Table, trigger: &Trigger) -> (Vec<usize>, Vec<u32>) {
    let mut columns = trigger.columns.clone();
    let mut objects = vec![trigger.function];
    if let Some(text) = &trigger.condition
        && let Ok(condition) = bind(stored, |it| {
            let expr = spanner_syntax::parse_expression(text)?;
            it.trigger_condition(table, &expr)
        })
    {
        columns.extend(condition_reads(table, &condition).into_iter().filter_map(|it| it.1));
        objects.extend(named_objects(&condition));
    }
    (columns, objects)
}

/// Returns the OIDs of the routines, the types and the relations that an expression names.
fn named_objects(expr: &Expr) -> Vec<u32> {
    let mut oids = Vec::new();
    expr.contains(&mut |part| {
        match part {
            Expr::Routine(call, _) => oids.push(call.oid),
            Expr::Constant(value, Type::Regclass) => oids.push(value.int() as u32),
            Expr::Constant(_, ty) | Expr::Cast(_, ty, _) => oids.push(ty.oid()),
            _ => {}
        }
        false
    });
    oids
}

/// Returns whether an OID is that of a user's relation or object, or of the array of a type.
fn exists(catalog: &Catalog, oid: u32) -> bool {
    let is_array = || catalog.object(TypeOid::new(oid).scalar()).is_some_and(|it| it.has_arrays());
    oid >= FIRST_OID && (catalog.properties(oid).is_some() || is_array())
}

fn title(names: &Namespace, oid: u32) -> String {
    match (names.catalog.relations.get(&oid), names.catalog.object(oid)) {
        (Some(relation), _) => format!("{} {}", relation.noun(), relation.identity().0),
        (_, Some(object)) if object.routine().is_some() => {
            format!("{} {}", object.noun(), names.signature_of(object))
        }
        _ => format!("type {}", names.data_type_name(oid)),
    }
}
