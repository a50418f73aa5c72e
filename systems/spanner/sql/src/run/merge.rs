//! MERGE.
//!
//! Its join reads the table without row locks, and it locks only the rows that a clause changes. If
//! such a row has changed meanwhile, the clause is chosen again for the latest version. A row that
//! is gone, or that no longer matches, leaves its source row without a match.

use std::sync::Arc;

use bytes::Bytes;
use spanner_keys::Lock;
use spanner_values::{Result, Row, Value, error};

use super::large_values::RowReader;
use super::spill::KeySet;
use super::writer::Writer;
use super::{Context, Operator};
use crate::logical::{Action, Merge};
use crate::plan::Plan;
use crate::store::{Access, concurrent_update, key_lock};

impl Context {
    pub(super) async fn merge_all(
        &mut self,
        writer: &mut Writer,
        source: &Arc<Plan>,
        merge: &Merge,
    ) -> Result<()> {
        let width = writer.rules.table.columns.len();
        let mut source = Operator::new(source);
        let mut seen = KeySet::default();
        while let Some((batch, mark)) = self.next_part(&mut source, writer).await? {
            let mut chosen = Vec::new();
            for row in batch {
                if let Some(action) = self.choose_action(merge, &row, width).await? {
                    chosen.push((action, row));
                }
                self.tick(1).await?;
            }
            self.lock_deletions(&chosen, width).await?;
            let keys = Vec::from_iter(chosen.iter().filter_map(|(_, row)| key_of(row, width)));
            self.transaction.check_unchanged(&keys).await?;
            let access = Access::Lasting(Lock::Exclusive);
            let mut latest = self.transaction.get_all(&keys, access).await?.into_iter();
            for (action, mut row) in chosen {
                let mut action = Some(action);
                if let Some(key) = key_of(&row, width)
                    && let value = latest.next().expect("Each key has a value.")
                    && !self.transaction.buffer.is_cleared(&key)
                    && self.transaction.written(&key).await?.is_none()
                    && self.renew_match(writer, merge, (&key, value), &mut row).await?
                {
                    action = self.choose_action(merge, &row, width).await?;
                    self.lock_deletions(&Vec::from_iter(action.map(|it| (it, row.clone()))), width)
                        .await?;
                }
                match (action, key_of(&row, width)) {
                    (Some(Action::Insert(exprs, _)), _) => {
                        let new = self.new_row(exprs, &row, 1).await?;
                        if self.insert_row(writer, new).await? {
                            self.check_row(&merge.checks.insertion, &writer.last_row().1).await?;
                        }
                    }
                    (Some(action), Some(key)) if seen.insert(&key).await? => {
                        self.merge_row(writer, merge, action, key, &row).await?;
                    }
                    (Some(_), _) => {
                        let error =
                            error!(CARDINALITY, "MERGE command cannot affect row a second time");
                        return Err(
                            error.with_hint("At most one row of the source may match a row.")
                        );
                    }
                    (None, _) => {}
                }
            }
            self.end_part(writer, &mut Vec::new(), mark).await?;
            if writer.spilled.is_some() {
                seen.relieve(self).await?;
            }
        }
        Ok(())
    }

    /// Updates or deletes a matched row, if the policies allow that.
    async fn merge_row(
        &mut self,
        writer: &mut Writer,
        Merge { checks, .. }: &Merge,
        action: &Action,
        key: Bytes,
        row: &[Value],
    ) -> Result<()> {
        let is_update = matches!(action, Action::Update(_));
        self.check_row(if is_update { &checks.before_update } else { &checks.deletion }, row)
            .await?;
        if self.change_row(writer, action, key, row).await? && is_update {
            self.check_row(&checks.after_update, &writer.last_row().1).await?;
        }
        Ok(())
    }

    /// Returns the action of the first clause that applies to a row of the join.
    async fn choose_action<'a>(
        &mut self,
        merge: &'a Merge,
        row: &[Value],
        width: usize,
    ) -> Result<Option<&'a Action>> {
        let is_matched = !row[width].is_null();
        for clause in merge.clauses.iter().filter(|it| it.is_matched == is_matched) {
            if self.passes(&clause.predicates, row).await? {
                return Ok(clause.action.as_ref());
            }
        }
        Ok(None)
    }

    /// Locks the rows that are to be deleted, and their keys.
    async fn lock_deletions(&mut self, chosen: &[(&Action, Row)], width: usize) -> Result<()> {
        let deleted = chosen.iter().filter(|(action, _)| matches!(action, Action::Delete));
        let keys = deleted.filter_map(|(_, row)| key_of(row, width));
        let locks = Vec::from_iter(keys.flat_map(|key| [key.clone(), key_lock(&key)]));
        self.transaction.get_all(&locks, Lock::Exclusive).await.map(drop)
    }

    /// Puts the latest version of a matched row into a row of the join. Returns whether it differs.
    async fn renew_match(
        &mut self,
        writer: &Writer,
        merge: &Merge,
        (key, value): (&Bytes, Option<Bytes>),
        row: &mut Row,
    ) -> Result<bool> {
        let width = writer.rules.table.columns.len();
        let mut latest = vec![Value::Null; width];
        if let Some(value) = &value {
            let family = writer.family.as_deref();
            let reader = RowReader { family, ..RowReader::of(&writer.rules.table) };
            let entry = &(key.clone(), value.clone());
            self.decode_with(reader, entry, &|_| true, &mut latest).await?;
        }
        if value.is_some() && latest.iter().zip(&*row).all(|(new, old)| new.is_identical(old)) {
            return Ok(false);
        } else if self.transaction.has_moved(std::slice::from_ref(key)).await? {
            self.must_restart = self.may_restart && !self.sequences.has_set;
            return Err(concurrent_update());
        }
        row[..width].swap_with_slice(&mut latest);
        if value.is_none() || !self.passes(&merge.predicates, row).await? {
            row[..=width].fill(Value::Null);
        }
        Ok(true)
    }
}

/// Returns the key of the table's row in a row of the join, if it has one.
fn key_of(row: &[Value], width: usize) -> Option<Bytes> {
    (!row[width].is_null()).then(|| Bytes::copy_from_slice(row[width].bytes()))
}
