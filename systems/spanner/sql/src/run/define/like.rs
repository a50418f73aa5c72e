//! LIKE in CREATE TABLE.

use spanner_syntax::ast::{Included, Name, SequenceOptions};
use spanner_values::{Result, fail};

use super::constraint::check_free;
use super::create::check_storable;
use crate::catalog::{Check, Column, Index, Namespace, Relation, Table, privilege};
use crate::run::Context;

impl Context {
    /// Copies the columns of a table or a view, whose name holds in a namespace.
    pub(super) fn copy_columns(
        &mut self,
        oid: u32,
        (names, source): (&Namespace, &Name),
        included: &[Included],
    ) -> Result<()> {
        let (source, own) = names.find(source)?;
        if own != source.oid() || matches!(source, Relation::Sequence(_)) {
            fail!(WRONG_OBJECT, "LIKE needs a table, or a view");
        }
        names.check_relation(names.scope.role, source, &[privilege::SELECT])?;
        self.transaction.check_listed(own)?;
        self.transaction.note_use(source);
        for (place, old) in source.columns().iter().enumerate().filter(|it| !it.1.is_dropped) {
            check_storable(old.ty())?;
            let mut column = Column { identity: None, ..old.clone() };
            column.is_generated &= included.contains(&Included::Generated);
            let keeps_default = included.contains(&Included::Defaults)
                && old.identity.is_none()
                && !old.is_generated;
            if !keeps_default && !column.is_generated {
                column.default = None;
            }
            if !included.contains(&Included::Comments) {
                column.comment = None;
            }
            let position = self.append_column(oid, column, false)?.expect("It is not optional.");
            if let (Relation::Table(table), true) = (source, included.contains(&Included::Identity))
                && let Some(sequence) = self.identity_sequence(table, place)
            {
                let options = SequenceOptions {
                    start: Some(sequence.start),
                    increment: Some(sequence.increment),
                    min: Some(sequence.min),
                    max: Some(sequence.max),
                    cache: Some(sequence.cache),
                    cycles: sequence.cycles,
                    ..SequenceOptions::default()
                };
                self.add_column_sequence(oid, position, old.identity, &options)?;
            }
        }
        Ok(())
    }

    /// Copies the checks and the indexes of a table, once the new one has all its columns.
    pub(super) async fn copy_constraints(
        &mut self,
        oid: u32,
        source: &Table,
        included: &[Included],
    ) -> Result<()> {
        let comment = |it: &Option<String>| {
            if included.contains(&Included::Comments) { it.clone() } else { None }
        };
        if included.contains(&Included::Constraints) {
            for check in &source.checks {
                check_free(&*self.table(oid)?, &check.name)?;
                let copy = Check {
                    oid: self.new_oid(),
                    comment: comment(&check.comment),
                    ..check.clone()
                };
                self.edit_table(oid, |it| it.checks.push(copy))?;
            }
        }
        if included.contains(&Included::Indexes) {
            for index in &source.indexes {
                let model = Index {
                    comment: comment(&index.comment),
                    constraint_comment: comment(&index.constraint_comment),
                    inherited_from: None,
                    ..index.clone()
                };
                self.copy_index(source, &model, oid).await?;
            }
        }
        Ok(())
    }
}
