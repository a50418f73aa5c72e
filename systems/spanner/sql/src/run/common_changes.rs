//! INSERT, UPDATE and DELETE inside WITH.
//!
//! All parts of the statement read the state from before it. So each computes its changes, and all
//! are applied at the end. As in PostgreSQL, the parts that are read come first, then the statement
//! itself, and then the others from the last to the first. Only ON CONFLICT must see the earlier
//! changes of its table. Those are applied before it, and a later scan of that table is refused.
//!
//! A row that one part updates or deletes is skipped by the later ones. `DO UPDATE` fails with
//! `21000` for a row that an earlier part has written. A query with such changes cannot read system
//! tables.

use std::collections::HashSet;

use bytes::Bytes;
use spanner_values::{Error, Result, Row};

use super::writer::{Batch, Writer};
use super::{Context, Operator, Spool};
use crate::catalog::Table;
use crate::logical::Action;
use crate::plan::{Change, CommonChange};

/// The changes that the parts of a statement have computed so far.
#[derive(Default)]
pub struct Computed {
    parts: Vec<Writer>,
    /// The keys of the rows that they update or delete. No later part changes those again.
    keys: HashSet<Bytes>,
    /// The OIDs of the tables whose changes were applied early, and of the tables above them.
    written: HashSet<u32>,
    /// The tables whose fences the statement has met in its snapshot.
    pub fenced: HashSet<u32>,
}

impl Computed {
    pub fn has_changed(&self, key: &Bytes) -> bool {
        self.keys.contains(key)
    }

    fn note_keys(&mut self, writer: &Writer) {
        let rows = writer.batches.values().flat_map(|it| &it.rows);
        self.keys.extend(rows.flat_map(|it| &it.old).map(|(key, _)| key.clone()));
    }

    /// Returns the rows that the parts have inserted into a table or updated in it.
    pub fn new_rows(&self, table: &Table) -> impl Iterator<Item = &Row> {
        let batches = self.parts.iter().flat_map(|it| it.batches.values());
        let own = batches.filter(|it| it.rules.table.oid == table.oid);
        own.flat_map(|batch| &batch.rows).flat_map(|change| &change.new)
    }

    /// Fails if a scan of a table would see the statement's own writes.
    pub fn check_unwritten(&self, table: &Table) -> Result<()> {
        if self.written.contains(&table.oid) {
            let feature =
                format!("a read of \"{}\" after a change in WITH and ON CONFLICT", table.name);
            return Err(Error::unsupported(feature));
        }
        Ok(())
    }
}

impl Operator {
    /// Computes all rows of a query, between computing and applying the changes in its WITH.
    pub(super) async fn query_with_changes(
        &mut self,
        with: &[CommonChange],
        context: &mut Context,
    ) -> Result<()> {
        context.compute_parts(with, true).await?;
        let rows = self.inputs[0].spool(context).await?;
        self.return_spool(rows);
        context.compute_parts(with, false).await?;
        let parts = std::mem::take(&mut context.frame.kept.computed).parts;
        context.finish_parts(parts).await
    }
}

impl Context {
    /// Runs a change that has others in its WITH. Returns the number of its rows, and RETURNING.
    pub(super) async fn change_with_others(
        &mut self,
        change: &Change,
    ) -> Result<(usize, Vec<Row>)> {
        self.compute_parts(&change.with, true).await?;
        let (writer, returned) = self.compute(change, false).await?;
        let is_own_upsert = |it: &CommonChange| {
            matches!(it.change.action, Action::Insert(_, Some(_)))
                && it.change.rules.table.oid == change.rules.table.oid
        };
        if change.with.iter().any(|it| !it.is_read && is_own_upsert(it)) {
            return Err(Error::unsupported(
                "an unread ON CONFLICT in WITH on the statement's table",
            ));
        }
        let earlier = self.frame.kept.computed.parts.len();
        self.frame.kept.computed.note_keys(&writer);
        self.compute_parts(&change.with, false).await?;
        let mut parts = std::mem::take(&mut self.frame.kept.computed).parts;
        let count = writer.count;
        parts.insert(earlier, writer);
        self.finish_parts(parts).await.map(|()| (count, returned))
    }

    /// Applies the earlier parts that have changed a table.
    pub(super) async fn apply_parts_of(&mut self, table: &Table) -> Result<()> {
        let mut parts = std::mem::take(&mut self.frame.kept.computed.parts);
        for part in &mut parts {
            if part.batches.values().any(|it| it.rules.table.oid == table.oid) {
                self.flush(part, false).await?;
                for Batch { rules, .. } in part.batches.values() {
                    let above = rules.bounds.iter().map(|it| it.parent.oid);
                    self.frame.kept.computed.written.extend(above.chain([rules.table.oid]));
                }
            }
        }
        self.frame.kept.computed.parts = parts;
        Ok(())
    }

    /// Computes the parts that are read, or the others.
    async fn compute_parts(&mut self, with: &[CommonChange], are_read: bool) -> Result<()> {
        let mut chosen = Vec::from_iter(with.iter().filter(|it| it.is_read == are_read));
        if !are_read {
            chosen.reverse();
        }
        for CommonChange { slot, change, .. } in chosen {
            let (writer, returned) = self.compute(change, false).await?;
            self.frame.tables.insert(*slot, (Spool::of_rows(returned, 0), None));
            let computed = &mut self.frame.kept.computed;
            computed.note_keys(&writer);
            computed.parts.push(writer);
        }
        Ok(())
    }

    /// Applies all parts, and then checks their constraints.
    async fn finish_parts(&mut self, mut parts: Vec<Writer>) -> Result<()> {
        for part in &mut parts {
            self.flush(part, false).await?;
        }
        self.end_change(parts).await
    }
}
