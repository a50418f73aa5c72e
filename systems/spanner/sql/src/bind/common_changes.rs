//! INSERT, UPDATE and DELETE inside WITH.

use std::sync::Arc;

use spanner_syntax::ast;
use spanner_values::{Result, fail};

use super::from::rename;
use super::{Binder, Change, CommonTable};
use crate::plan::Plan;

/// A change in WITH. Its readers find the rows of RETURNING in a slot.
pub struct CommonChange {
    pub slot: usize,
    pub change: Arc<Change>,
}

#[derive(Default)]
pub struct CommonChanges {
    /// Whether the next WITH belongs to the statement itself, which can run changes.
    pub are_allowed: bool,
    pub all: Vec<CommonChange>,
}

impl Binder<'_> {
    pub(super) fn common_change(
        &mut self,
        alias: &ast::Alias,
        change: &ast::Change,
    ) -> Result<CommonTable> {
        let ((change, mut fields), _, _) =
            self.capturing(|it| it.within(|it| it.change(change)))?;
        rename(&mut fields, alias)?;
        let slot = self.slot();
        self.changes.all.push(CommonChange { slot, change: change.into() });
        let plan = Plan::Shared(slot, Plan::Values(Vec::new()).into()).into();
        let name = alias.name.clone();
        Ok(CommonTable { name, fields, plan, is_correlated: false, references: 0, height: 0 })
    }

    /// Fails if the current query reads a change in its WITH that has no RETURNING.
    pub(super) fn check_returning(&mut self, with: &[ast::CommonTable]) -> Result<()> {
        for (written, bound) in with.iter().zip(&self.level().common) {
            if written.change.is_some() && bound.fields.is_empty() && bound.references > 0 {
                fail!(
                    UNSUPPORTED,
                    "WITH query \"{}\" does not have a RETURNING clause",
                    bound.name
                );
            }
        }
        Ok(())
    }
}
