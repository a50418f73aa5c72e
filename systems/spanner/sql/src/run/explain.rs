//! Runs a statement for EXPLAIN ANALYZE, and measures the nodes of its plan.

use spanner_syntax::ast::ExplainOptions;
use spanner_values::Result;

use super::{Context, Operator};
use crate::plan::{Explanation, Plan, Profile, Work};

impl Operator {
    pub(super) async fn analyze(
        &mut self,
        subject: &Work,
        options: ExplainOptions,
        context: &mut Context,
    ) -> Result<()> {
        let written = context.written_bytes();
        let profile = context.frame.kept.profile.insert(Profile::default());
        profile.has_timing = options.has_timing;
        profile.claimed_bytes = written;
        let began = context.clock();
        match subject {
            Work::Query(plan) => {
                let mut source = Operator::new(plan);
                while !source.next(context, usize::MAX).await?.is_empty() {}
            }
            Work::Change(change) => drop(Box::pin(context.change(change, false)).await?),
            Work::CopyOut(..) | Work::Direct => unreachable!("The binder refuses to explain it."),
        }
        let mut profile = context.frame.kept.profile.take().unwrap_or_default();
        profile.micros = context.micros_since(began);
        profile.unclaimed_bytes = context.written_bytes() - profile.claimed_bytes;
        let explanation = Explanation::new(&context.environment, options, Some(&profile));
        let lines = explanation.lines(subject, context.frame.subqueries.iter().collect());
        self.output = lines.into_iter().map(|line| vec![line.into()]).collect();
        self.is_done = true;
        Ok(())
    }
}

impl Context {
    /// Returns the time, if the statement measures times.
    pub(super) fn begin_measuring(&self) -> Option<i64> {
        let profile = self.frame.kept.profile.as_ref()?;
        profile.has_timing.then(|| self.clock())
    }

    /// Notes rows that a node has returned, and the number of its runs that have begun with them.
    pub(super) fn measure(&mut self, plan: &Plan, began: Option<i64>, loops: usize, rows: usize) {
        let micros = began.map_or(0, |began| self.micros_since(began));
        let Some(profile) = &mut self.frame.kept.profile else { return };
        let actual = profile.of(plan);
        actual.loops += loops;
        actual.rows += rows;
        actual.micros += micros;
        if loops > 0 {
            actual.first_micros += micros;
        }
    }

    /// Notes that a node gets rows back, which it will return and count again.
    pub(super) fn discount_rows(&mut self, plan: &Plan, rows: usize) {
        if let Some(profile) = &mut self.frame.kept.profile {
            let actual = profile.of(plan);
            actual.rows = actual.rows.saturating_sub(rows);
        }
    }

    /// Returns the bytes of temporary files that no node has claimed, if the statement is measured.
    #[inline]
    pub(super) fn unclaimed_bytes(&self) -> Option<u64> {
        let profile = self.frame.kept.profile.as_ref()?;
        Some(self.written_bytes() - profile.claimed_bytes)
    }

    /// Notes the bytes that a node has written since an earlier [`Self::unclaimed_bytes`].
    pub(super) fn claim_bytes(&mut self, plan: &Plan, earlier: u64) {
        let written = self.written_bytes();
        let Some(profile) = &mut self.frame.kept.profile else { return };
        let own = written - profile.claimed_bytes - earlier;
        profile.claimed_bytes += own;
        profile.of(plan).disk_bytes += own;
    }

    fn written_bytes(&self) -> u64 {
        self.transaction.signal.disk.written_bytes()
    }

    fn micros_since(&self, began: i64) -> u64 {
        u64::try_from(self.clock() - began).unwrap_or(0)
    }
}
