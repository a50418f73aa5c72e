//! Sorts, and FETCH FIRST WITH TIES.

use spanner_values::{Comparison, Expr, Result, Row, Type};

use super::operator::limit_and_offset;
use super::spill::{Sorter, compare};
use super::{Context, Operator};
use crate::logical::SortKey;
use crate::logical::predicates::is_volatile;
use crate::plan::Plan;
use crate::store::PAGE_ROWS;

impl Operator {
    /// Sorts its input. With counts, it holds at most twice the rows they allow, and a batch.
    pub(super) async fn sort(
        &mut self,
        keys: &[SortKey],
        counts: &[Expr],
        context: &mut Context,
    ) -> Result<()> {
        let (limit, offset) = limit_and_offset(counts, context).await?;
        let kept = limit.saturating_add(offset);
        let mut sorter = Sorter::new(keys.to_vec());
        // Enough rows are at least as good as this one.
        let mut worst: Option<Row> = None;
        while !self.is_done {
            let mut batch = self.pull(context, PAGE_ROWS).await?;
            if let Some(worst) = &worst {
                batch.retain(|row| compare(keys, row, worst).is_lt());
            }
            if (sorter.rows_in_memory() + batch.len()) / 2 <= kept {
                sorter.extend(batch, context).await?;
                continue;
            }
            worst = sorter.keep_best(batch, kept, context)?.cloned();
            if let Some(worst) = &worst {
                self.skip_worse_rows(keys, worst, context);
            }
        }
        if sorter.has_spilled() {
            self.return_stream(Box::pin(sorter.finish(context)).await?);
        } else {
            let rows = sorter.into_spool(context).await?;
            self.output_bytes = rows.bytes();
            self.return_spool(rows);
            self.output.truncate(kept);
        }
        Ok(())
    }

    /// Returns the rows within LIMIT and OFFSET, and then the peers of the last one.
    pub(super) async fn limit_with_ties(
        &mut self,
        keys: &[SortKey],
        counts: &[Expr],
        context: &mut Context,
        want: usize,
    ) -> Result<()> {
        if !self.has_started {
            (self.count, self.skipped) = limit_and_offset(counts, context).await?;
            if self.count == 0 {
                self.is_done = true;
                return Ok(());
            }
        }
        let needed = self.count.max(self.held.len()).saturating_add(self.skipped);
        for row in self.pull(context, want.min(needed)).await? {
            if self.skipped > 0 {
                self.skipped -= 1;
                continue;
            } else if self.count > 0 {
                self.count -= 1;
                if self.count == 0 {
                    self.held.push(row.clone());
                }
            } else if compare(keys, &row, &self.held[0]).is_ne() {
                self.is_done = true;
                break;
            }
            self.output.push_back(row);
        }
        Ok(())
    }

    /// Lets the replicas drop the rows after the worst one, if a sort reads a table directly.
    fn skip_worse_rows(&mut self, keys: &[SortKey], worst: &Row, context: &Context) {
        let projection = &mut self.inputs[0];
        let Plan::Project(input, outputs) = &*projection.plan else { return };
        let Plan::Scan(scan) = &**input else { return };
        let (key, bound) = (keys[0], &worst[keys[0].column]);
        if bound.is_null() || outputs.iter().any(is_volatile) {
            return;
        }
        let how = match (key.is_descending, keys.len()) {
            (false, 1) => Comparison::Less,
            (false, _) => Comparison::LessOrEqual,
            (true, 1) => Comparison::Greater,
            (true, _) => Comparison::GreaterOrEqual,
        };
        let value = &outputs[key.column];
        let bound = Expr::Constant(bound.clone(), Type::Unknown);
        let mut predicate = Expr::Compare(how, [value.clone(), bound].into());
        if key.has_nulls_first {
            predicate = Expr::Or(vec![predicate, Expr::IsNull(value.clone().into())]);
        }
        projection.inputs[0].scan.narrow(scan, &predicate, context);
    }
}
