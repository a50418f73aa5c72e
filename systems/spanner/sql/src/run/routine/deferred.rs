//! The constraint triggers that wait for the commit, or for SET CONSTRAINTS.

use spanner_syntax::ast::Name;
use spanner_values::{Result, fail};

use super::triggers::Firing;
use crate::catalog::{Timing, Trigger};
use crate::run::Context;
use crate::store::Budget;

#[derive(Default)]
pub struct DeferredTriggers {
    /// Each with whether it has fired. It stays, since a rollback may take its effects back.
    all: Vec<(Firing, bool)>,
    /// The places of those that have fired, in that order.
    fired: Vec<usize>,
    memory: Option<Budget>,
}

/// A state to which the deferred triggers can return.
#[derive(Clone, Copy)]
pub struct DeferredMark {
    all: usize,
    fired: usize,
    bytes: usize,
}

impl DeferredTriggers {
    pub fn is_empty(&self) -> bool {
        self.all.len() == self.fired.len()
    }

    /// Returns whether a trigger of a table has yet to fire.
    pub fn waits_on(&self, table: u32) -> bool {
        self.all.iter().any(|(firing, has_fired)| !has_fired && firing.table.oid == table)
    }

    pub fn mark(&self) -> DeferredMark {
        let bytes = self.memory.as_ref().map_or(0, |it| it.used);
        DeferredMark { all: self.all.len(), fired: self.fired.len(), bytes }
    }

    pub fn roll_back(&mut self, mark: DeferredMark) {
        for place in self.fired.drain(mark.fired.min(self.fired.len())..) {
            self.all[place].1 = false;
        }
        self.all.truncate(mark.all);
        self.memory.iter_mut().for_each(|it| it.shrink(mark.bytes));
    }
}

impl Context {
    /// Fires the triggers that are due. At a commit, also those that these cause are.
    pub async fn fire_deferred_triggers(&mut self, is_commit: bool) -> Result<()> {
        let mut place = 0;
        while let Some((firing, has_fired)) = self.routines.deferred.all.get(place) {
            if !has_fired && (is_commit || !self.is_deferred(&firing.trigger)) {
                let firing = firing.clone();
                self.routines.deferred.all[place].1 = true;
                self.routines.deferred.fired.push(place);
                let table = self.transaction.snapshot.catalog.table(firing.table.oid);
                if table.is_ok_and(|it| it.triggers.iter().any(|it| it.oid == firing.trigger.oid)) {
                    self.fire(&firing, &[]).await?;
                }
            }
            place += 1;
        }
        Ok(())
    }

    /// Obeys SET CONSTRAINTS for the constraint triggers with a name. Returns whether there is one.
    pub fn set_trigger_timing(&mut self, name: &Name, defers: bool) -> Result<bool> {
        let names = self.namespace();
        let schemas = match &name.schema {
            Some(schema) => vec![names.find_schema(schema)?.oid],
            None => names.search_order().collect(),
        };
        let mut is_found = false;
        for table in names.tables().filter(|it| schemas.contains(&it.properties.schema)) {
            for trigger in table.triggers.iter().filter(|it| it.name == name.name) {
                if trigger.timing == Some(Timing::NotDeferrable) && defers {
                    fail!(WRONG_OBJECT, "constraint \"{}\" is not deferrable", name.name);
                }
                is_found |= trigger.timing.is_some();
                self.deferred.choose(trigger.oid, defers);
            }
        }
        Ok(is_found)
    }

    pub(super) fn is_deferred(&self, trigger: &Trigger) -> bool {
        trigger.timing.is_some_and(|it| self.deferred.defers(trigger.oid, it))
    }

    pub(super) fn defer(&mut self, firing: Firing) -> Result<()> {
        let database = &self.state.transaction.database;
        let deferred = &mut self.routines.deferred;
        let new_budget = || database.budget(database.limits.transaction_bytes);
        let memory = deferred.memory.get_or_insert_with(new_budget);
        firing.old.iter().chain(&firing.new).try_for_each(|row| memory.take_row(row))?;
        deferred.all.push((firing, false));
        Ok(())
    }
}
