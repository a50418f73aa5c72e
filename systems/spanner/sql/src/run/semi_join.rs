//! Probes, and the semi-joins that run them for a batch of rows.

use std::sync::Arc;

use spanner_values::{Result, Row, Value};

use super::hash_table::HashTable;
use super::operator::limit_and_offset;
use super::scan::Lookups;
use super::{Context, Operator, null_row};
use crate::plan::{HashSide, Plan, Scan, SemiJoin};

/// A hash table costs about as much as this many scans that find nothing. After one of those, it is
/// built at once if more searches wait.
const SCANS_PER_TABLE: usize = 4;

/// Each scan doubles the allowance of its hash table. This many searches would pay for 2¹⁶ pages,
/// so they begin with the table.
const SEARCHES_PER_TABLE: usize = 16;

/// The rows of one key that are not yet returned.
pub struct Chain {
    table: Arc<HashTable>,
    next: Option<usize>,
}

impl Operator {
    pub(super) async fn probe(
        &mut self,
        side: &HashSide,
        context: &mut Context,
        want: usize,
    ) -> Result<()> {
        if !self.has_started {
            self.chain = context.find_chain(side).await?;
        }
        let Some(chain) = &mut self.chain else {
            let work = context.frame.kept.work;
            let tested = self.inputs[0].count;
            self.inputs[0].scan.is_probe = true;
            self.output = self.pull(context, want).await?.into();
            if !matches!(*side.plan, Plan::Scan(_)) {
                // The input is a filter, which counts the rows that it tests.
                context.earn(side, self.inputs[0].count - tested);
            } else if side.is_indexed || !self.has_started {
                context.earn(side, context.frame.kept.work - work);
            }
            return Ok(());
        };
        while self.output.len() < want
            && let Some(row) = chain.next_row(side, context).await?
        {
            self.output.push_back(row);
        }
        self.is_done = chain.next.is_none();
        Ok(())
    }

    pub(super) async fn semi_join(
        &mut self,
        join: &SemiJoin,
        context: &mut Context,
        want: usize,
    ) -> Result<()> {
        // Few rows may pass, so each batch is larger than the last.
        let rows = self.pull(context, want.max(self.count)).await?;
        self.count += rows.len();
        if rows.is_empty() {
            return Ok(());
        }
        let (limit, offset) = limit_and_offset(&join.counts, context).await?;
        let mut searches = Vec::with_capacity(rows.len());
        let mut needs_term = Vec::with_capacity(rows.len());
        for row in &rows {
            let arguments = context.evaluate(&join.arguments, row).await?;
            let has_null = arguments.iter().rev().take(join.nullable).any(Value::is_null);
            let is_special = has_null || limit == 0 || offset > 0;
            needs_term.push(is_special);
            if !is_special {
                searches.push(arguments);
            }
        }
        let mut found = context.search(join, &searches).await?.into_iter();
        for (row, needs_term) in rows.into_iter().zip(needs_term) {
            let passes = if needs_term {
                context.passes(std::slice::from_ref(&join.term), &row).await?
            } else {
                found.next() == Some(!join.is_anti)
            };
            if passes {
                self.output.push_back(row);
            }
        }
        Ok(())
    }
}

impl Chain {
    /// Returns the next row that passes the remaining terms.
    async fn next_row(&mut self, side: &HashSide, context: &mut Context) -> Result<Option<Row>> {
        while let Some(index) = self.next {
            self.next = self.table.after(index);
            let mut row = null_row(side.width);
            self.table.copy(side, index, &mut row);
            context.tick(1).await?;
            if context.passes(&side.terms, &row).await? {
                return Ok(Some(row));
            }
        }
        Ok(None)
    }
}

impl Context {
    pub(super) fn set_slots(&mut self, slots: &[usize], values: &[Value]) {
        for (slot, value) in slots.iter().zip(values) {
            self.frame.slots[*slot] = value.clone();
        }
    }

    /// Returns the rows of a probe for the current slots, if its hash table is complete.
    async fn find_chain(&mut self, side: &HashSide) -> Result<Option<Chain>> {
        let Some(table) = self.optional_table(side).await? else { return Ok(None) };
        let Some(key) = self.try_key(&side.values, &[]) else { return Ok(None) };
        Ok(Some(Chain { next: table.first(&key)?, table }))
    }

    /// Returns for each list of arguments whether the plan of a semi-join has a row.
    async fn search(&mut self, join: &SemiJoin, searches: &[Row]) -> Result<Vec<bool>> {
        let probe =
            if let Plan::Probe(direct, side) = &*join.plan { Some((direct, side)) } else { None };
        if let Some((direct, side)) = probe
            && let Plan::Scan(scan) = &**direct
            && side.is_indexed
            && self.optional_table(side).await?.is_none()
        {
            let began = self.begin_measuring();
            let work = self.frame.kept.work;
            let found = self.search_index(scan, &join.slots, searches).await?;
            self.earn(side, self.frame.kept.work - work);
            for plan in [&join.plan, direct] {
                self.measure(plan, began, found.len(), found.iter().filter(|it| **it).count());
            }
            return Ok(found);
        }
        if let Some((_, side)) = probe
            && side.is_whole_scan()
            && searches.len() > SEARCHES_PER_TABLE
        {
            self.earn(side, usize::MAX);
        }
        let mut found = Vec::with_capacity(searches.len());
        for (place, arguments) in searches.iter().enumerate() {
            if let Some((_, side)) = probe {
                self.need_only_existence(side);
            }
            self.set_slots(&join.slots, arguments);
            let began = self.begin_measuring();
            if let Some((_, side)) = probe
                && let Some(mut chain) = self.find_chain(side).await?
            {
                let has_row = chain.next_row(side, self).await?.is_some();
                self.measure(&join.plan, began, 1, has_row.into());
                found.push(has_row);
            } else {
                let mark = self.memory_mark();
                let has_row = !Operator::new(&join.plan).next(self, 1).await?.is_empty();
                self.release_since(mark);
                found.push(has_row);
                if let Some((_, side)) = probe
                    && side.is_whole_scan()
                    && !has_row
                    && searches.len() - place > SCANS_PER_TABLE
                {
                    self.earn(side, usize::MAX);
                }
            }
        }
        Ok(found)
    }

    /// Searches an index for all lists of arguments at once. Each search ends with its first row.
    async fn search_index(
        &mut self,
        scan: &Scan,
        slots: &[usize],
        searches: &[Row],
    ) -> Result<Vec<bool>> {
        let mut lookups = Lookups::default();
        for (index, arguments) in searches.iter().enumerate() {
            self.set_slots(slots, arguments);
            lookups.add(scan, index, &[], self).await?;
        }
        let mut found = vec![false; searches.len()];
        let mut limit = 1;
        let mut spare = Vec::new();
        while let Some(pages) = lookups.next_pages(scan, limit, self).await? {
            for (owner, page) in pages {
                self.set_slots(slots, &searches[owner]);
                if !found[owner] {
                    let mut rows = self.passing_rows(scan, page, &mut spare).await?;
                    found[owner] = !rows.is_empty();
                    spare.append(&mut rows);
                }
            }
            lookups.end_where(&found);
            limit = limit.saturating_mul(4);
        }
        Ok(found)
    }
}
