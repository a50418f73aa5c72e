//! CREATE, ALTER, DROP, COMMENT, ENABLE and DISABLE of triggers.

use std::sync::Arc;

use spanner_syntax::ast::{
    Name, NewTrigger, Operation, Signature, TriggerChoice, TriggerDefinition,
};
use spanner_values::{Error, Expr, Result, code, error, fail, is_in_postgres};

use crate::bind::{condition_columns, condition_reads};
use crate::catalog::{Relation, TRIGGER_TYPE, Table, Timing, Trigger, privilege};
use crate::run::SessionState;

impl SessionState {
    pub(super) fn define_trigger(&mut self, definition: &TriggerDefinition) -> Result<()> {
        match definition {
            TriggerDefinition::Create(new) => self.create_trigger(new),
            TriggerDefinition::Rename { table, name, new_name } => {
                let (table, place) = self.own_trigger(table, name)?;
                if table.triggers[place].inherited_from.is_some() {
                    fail!(WRONG_OBJECT, "cannot rename trigger \"{name}\" of a partition");
                } else if table.triggers.iter().any(|it| it.name == *new_name) {
                    return Err(duplicate(&table, new_name));
                }
                self.edit_triggers(table.oid, |all| {
                    Arc::make_mut(&mut all[place]).name.clone_from(new_name)
                })
            }
            TriggerDefinition::Drop { table, name, is_optional } => match self
                .own_trigger(table, name)
            {
                Ok((table, place)) if table.triggers[place].inherited_from.is_some() => {
                    fail!(DEPENDENT_OBJECTS, "cannot drop trigger {name}: the parent table has it")
                }
                Ok((table, place)) => self.edit_triggers(table.oid, |all| _ = all.remove(place)),
                Err(error) if error.message.ends_with("does not exist") => {
                    self.skip(*is_optional, error.code, error.message.clone())
                }
                Err(error) => Err(error),
            },
            TriggerDefinition::Comment { table, name, text } => {
                let (table, place) = self.own_trigger(table, name)?;
                self.edit_triggers(table.oid, |all| {
                    Arc::make_mut(&mut all[place]).comment.clone_from(text)
                })
            }
        }
    }

    /// Runs ENABLE TRIGGER or DISABLE TRIGGER.
    pub(super) fn set_triggers(
        &mut self,
        table: &Table,
        choice: &TriggerChoice,
        state: char,
        is_only: bool,
    ) -> Result<()> {
        let catalog = self.catalog();
        let members =
            catalog.family(table.oid).into_iter().take(if is_only { 1 } else { usize::MAX });
        let mut chosen = Vec::from_iter(table.triggers.iter().map(|it| it.oid));
        if let TriggerChoice::Named(name) = choice {
            chosen = vec![chosen[place_of(table, name)?]];
        }
        for member in members {
            if let TriggerChoice::All = choice {
                self.set_key_triggers(&member, state == 'D')?;
            }
            self.edit_triggers(member.oid, |all| {
                for trigger in all {
                    if trigger.inherited_from.is_some_and(|it| chosen.contains(&it)) {
                        chosen.push(trigger.oid);
                    }
                    if chosen.contains(&trigger.oid) {
                        Arc::make_mut(trigger).state = state;
                    }
                }
            })?;
        }
        Ok(())
    }

    /// Stops or resumes the work of foreign keys after the changes of one table, which PostgreSQL
    /// does in triggers. No existing row is checked.
    fn set_key_triggers(&mut self, table: &Table, is_disabled: bool) -> Result<()> {
        let catalog = self.catalog();
        let above = catalog.ancestors(table);
        for (child, old) in catalog.foreign_keys() {
            let is_child = child.oid == table.oid;
            let is_parent = old.inherited_from.is_none()
                && (old.parent == table.oid || above.iter().any(|it| it.oid == old.parent));
            if !is_child && !is_parent {
                continue;
            } else if !self.names.is_superuser(self.names.scope.role) {
                return Err(error!(
                    PRIVILEGE,
                    "only a superuser can enable or disable \"{}\"", old.name
                )
                .with_hint("Use TRIGGER USER in place of TRIGGER ALL."));
            }
            let mut new = old.clone();
            if is_child {
                new.is_disabled = is_disabled;
            }
            if is_parent {
                new.disabled_parents.retain(|it| *it != table.oid);
                if is_disabled {
                    new.disabled_parents.push(table.oid);
                }
            }
            self.edit_table(child.oid, |it| {
                if let Some(key) = it.foreign_keys.iter_mut().find(|key| key.oid == new.oid) {
                    *key = new;
                }
            })?;
        }
        Ok(())
    }

    /// Gives each partition the row triggers that its parent has now, and takes away all others
    /// that it has inherited.
    pub(super) fn inherit_triggers(&mut self) -> Result<()> {
        let catalog = self.catalog();
        if !catalog.has_routines() && !self.transaction.committed_catalog().has_routines() {
            return Ok(());
        }
        let mut tables = Vec::from_iter(catalog.tables());
        tables.sort_by_cached_key(|it| catalog.ancestors(it).len());
        for table in tables {
            let mut triggers = table.triggers.clone();
            let old = Vec::from_iter(triggers.extract_if(.., |it| it.inherited_from.is_some()));
            if let Some(parent) = table.parent() {
                let parent = self.table(parent)?;
                for model in parent.triggers.iter().filter(|it| it.is_for_rows) {
                    if triggers.iter().any(|it| it.name == model.name) {
                        return Err(duplicate(table, &model.name));
                    }
                    let old = old.iter().find(|it| it.inherited_from == Some(model.oid));
                    triggers.push(Arc::new(Trigger {
                        oid: old.map_or_else(|| self.new_oid(), |it| it.oid),
                        columns: parent.columns_in(table, &model.columns),
                        state: old.unwrap_or(model).state,
                        comment: old.and_then(|it| it.comment.clone()),
                        inherited_from: Some(model.oid),
                        ..Trigger::clone(model)
                    }));
                }
            }
            triggers.sort_by(|a, b| a.name.cmp(&b.name));
            if triggers != table.triggers {
                self.edit_triggers(table.oid, |all| *all = triggers)?;
            }
        }
        Ok(())
    }

    /// Changes the triggers of a table, which stay in the order of their names.
    pub(super) fn edit_triggers(
        &mut self,
        oid: u32,
        change: impl FnOnce(&mut Vec<Arc<Trigger>>),
    ) -> Result<()> {
        self.edit_table(oid, |table| {
            change(&mut table.triggers);
            table.triggers.sort_by(|a, b| a.name.cmp(&b.name));
        })?;
        Ok(())
    }

    /// Returns the OID of a new trigger's function.
    fn trigger_function(&self, new: &NewTrigger) -> Result<u32> {
        let names = self.namespace();
        let built_in = Trigger::BUILT_IN.iter().find(|it| it.name == new.function.name);
        let signature = Signature { name: new.function.clone(), parameters: Some(Vec::new()) };
        let function = match names.find_routine(&signature, "function") {
            Err(_)
                if let Some(function) = built_in
                    && new.is_before
                    && new.is_for_rows =>
            {
                return Ok(function.oid);
            }
            Err(_) if is_in_postgres(&new.function.name) => {
                return Err(Error::unsupported("this trigger with a built-in function"));
            }
            found => found?,
        };
        names.check_object(function, privilege::EXECUTE)?;
        if function.routine().is_none_or(|it| it.result != TRIGGER_TYPE) {
            fail!(OBJECT_DEFINITION, "function {} must return type trigger", function.name);
        }
        Ok(function.oid)
    }

    fn create_trigger(&mut self, new: &NewTrigger) -> Result<()> {
        let names = self.namespace();
        let table = names.find_table(&new.table)?.clone();
        names.check_relation(
            names.scope.role,
            &Relation::Table(table.clone()),
            &[privilege::TRIGGER],
        )?;
        table.check_writable()?;
        check_clauses(new)?;
        let has_tables = new.old_table.is_some() || new.new_table.is_some();
        if has_tables && (table.is_partitioned() || table.parent().is_some() && new.is_for_rows) {
            return Err(Error::unsupported("a transition table in this trigger of partitions"));
        }
        let mut condition = None;
        if let Some(expr) = &new.condition {
            let expr = self.bind(|it| it.trigger_condition(&table, expr))?;
            check_condition(new, &table, &expr)?;
            condition = Some(self.deparse_over(&condition_columns(&table), &expr)?);
        }
        let function = self.trigger_function(new)?;
        let old = table.triggers.iter().find(|it| it.name == new.name);
        if old.is_some_and(|it| !new.replaces || it.timing.is_some() || it.inherited_from.is_some())
        {
            return Err(duplicate(&table, &new.name));
        }
        let trigger = Trigger {
            oid: old.map_or_else(|| self.new_oid(), |it| it.oid),
            name: new.name.clone(),
            function,
            arguments: new.arguments.clone(),
            is_before: new.is_before,
            is_for_rows: new.is_for_rows,
            operations: new.operations.iter().copied().map(Trigger::bit).sum(),
            columns: if new.columns.is_empty() {
                Vec::new()
            } else {
                table.column_list(&new.columns)?
            },
            condition,
            old_table: new.old_table.clone(),
            new_table: new.new_table.clone(),
            timing: timing_of(new),
            state: 'O',
            inherited_from: None,
            comment: old.and_then(|it| it.comment.clone()),
        };
        if new.replaces && new.is_for_rows {
            let is_kept = |it: &Arc<Trigger>| it.name != new.name || it.inherited_from.is_some();
            for partition in names.catalog.family(table.oid).iter().skip(1) {
                self.edit_triggers(partition.oid, |all| all.retain(is_kept))?;
            }
        }
        self.edit_triggers(table.oid, |all| {
            all.retain(|it| it.name != new.name);
            all.push(trigger.into());
        })
    }

    /// Returns a table that the current role owns, and the place of one of its triggers.
    fn own_trigger(&self, table: &Name, name: &str) -> Result<(Arc<Table>, usize)> {
        let table = self.own_table(table)?;
        place_of(&table, name).map(|place| (table, place))
    }
}

fn place_of(table: &Table, name: &str) -> Result<usize> {
    let missing = || {
        error!(UNDEFINED_OBJECT, "trigger \"{name}\" for table \"{}\" does not exist", table.name)
    };
    table.triggers.iter().position(|it| it.name == name).ok_or_else(missing)
}

fn duplicate(table: &Table, name: &str) -> Error {
    error!(DUPLICATE_OBJECT, "trigger \"{name}\" for relation \"{}\" already exists", table.name)
}

fn timing_of(new: &NewTrigger) -> Option<Timing> {
    new.is_constraint.then_some(match new.deferral {
        None => Timing::NotDeferrable,
        Some(false) => Timing::InitiallyImmediate,
        Some(true) => Timing::InitiallyDeferred,
    })
}

fn check_clauses(new: &NewTrigger) -> Result<()> {
    let has = |operation| new.operations.contains(&operation);
    let has_tables = new.old_table.is_some() || new.new_table.is_some();
    let (code, message) = match () {
        () if has(Operation::Truncate) && (new.is_for_rows || has_tables) => {
            (code::UNSUPPORTED, "a trigger of TRUNCATE has no rows")
        }
        () if !has_tables => return Ok(()),
        () if new.is_before => {
            (code::OBJECT_DEFINITION, "only an AFTER trigger has transition tables")
        }
        () if new.operations.len() > 1 || !new.columns.is_empty() => {
            (code::UNSUPPORTED, "a trigger with transition tables has one event, and no columns")
        }
        () if new.old_table.is_some() && has(Operation::Insert)
            || new.new_table.is_some() && has(Operation::Delete)
            || new.old_table == new.new_table =>
        {
            (code::OBJECT_DEFINITION, "the transition tables do not fit the event of the trigger")
        }
        () => return Ok(()),
    };
    Err(Error::new(code, message))
}

/// Fails if a WHEN reads values that its trigger does not have.
fn check_condition(new: &NewTrigger, table: &Table, condition: &Expr) -> Result<()> {
    for (is_new, column) in condition_reads(table, condition) {
        let lacking = if is_new { Operation::Delete } else { Operation::Insert };
        let mut read = table.live_columns().filter(|it| column.is_none_or(|own| own == it.0));
        if !new.is_for_rows || new.operations.contains(&lacking) {
            let side = if is_new { "NEW" } else { "OLD" };
            fail!(
                OBJECT_DEFINITION,
                "this trigger's WHEN condition cannot reference {side} values"
            );
        } else if new.is_before && is_new && read.any(|it| it.1.is_generated) {
            fail!(
                OBJECT_DEFINITION,
                "BEFORE trigger's WHEN cannot reference NEW generated columns"
            );
        }
    }
    Ok(())
}
