//! Runs one statement inside a routine, with a frame of its own.

use std::sync::Arc;

use spanner_keys::Timestamp;
use spanner_syntax::ast::{Control, Definition, Statement};
use spanner_values::{Error, Result, Row, code, fail};

use super::CALL_LEVELS;
use super::activation::TransitionTable;
use super::plans::NestedPlan;
use crate::catalog::{Catalog, Relation, RowType};
use crate::plan::{Plan, Work};
use crate::run::{Context, Frame, Operator, check_room};
use crate::store::Budget;

/// The rows of a statement that its routine needs.
#[derive(Clone, Copy, PartialEq)]
pub enum Wanted {
    /// None. The statement runs to its end.
    Nothing,
    /// At most this many. A query ends there.
    Rows(usize),
    /// All. A query whose rows have effects leaves them to [`Context::fetch_rest`].
    Fetched,
}

pub struct Outcome {
    pub rows: Vec<Row>,
    /// The type of the rows, if the statement is one that returns any.
    pub row_type: Option<Arc<RowType>>,
    /// The number of rows that it has changed or computed.
    pub count: usize,
    /// The query that computes further rows.
    rest: Option<Box<Rest>>,
    _memory: Budget,
}

struct Rest {
    rows: Operator,
    frame: Frame,
    time: Option<Timestamp>,
    depth: usize,
    /// Whether it has lost rows in an error, which EXCEPTION may have caught.
    has_failed: bool,
}

/// A statement with the values that it reads.
pub struct Nested<'a> {
    pub statement: &'a Statement,
    pub parameters: Row,
    pub tables: &'a [TransitionTable],
    pub wanted: Wanted,
}

/// Returns a current plan of a statement.
pub type Planner<'a> = &'a (dyn Fn(&mut Context) -> Result<Arc<NestedPlan>> + Sync);

impl Outcome {
    /// Returns the outcome of no statement.
    pub fn empty(context: &Context) -> Outcome {
        let _memory = context.transaction.database.budget(0);
        Outcome { rows: Vec::new(), row_type: None, count: 0, rest: None, _memory }
    }
}

impl Context {
    pub(super) async fn run_nested(
        &mut self,
        nested: Nested<'_>,
        planner: Planner<'_>,
    ) -> Result<Outcome> {
        self.begin_nested(nested.statement).await?;
        let plan = self.current_nested_plan(planner).await?;
        if let Some(oid) = self.routines.rewritten
            && (matches!(nested.statement, Statement::Define(..))
                || plan.footprint.relations.iter().any(|it| self.is_in_family(oid, it)))
        {
            return Err(Error::unsupported("this statement while ALTER TABLE rewrites a table"));
        }
        if plan.footprint.takes_locks {
            self.begin_nested_write().await?;
            self.check_may_write("this statement", plan.footprint.is_shared_write)?;
        }
        let mut frame =
            Frame::of(&self.database, &plan.physical, &plan.footprint, nested.parameters);
        frame.is_row_by_row = plan.is_row_by_row;
        for (slot, number) in &plan.table_slots {
            frame.give_rows(*slot, nested.tables[*number].rows.to_vec())?;
        }
        if plan.footprint.has_system_table && plan.footprint.reads_catalog {
            frame.listed = Some(self.list_for_routine().await?);
        }
        for relation in &plan.footprint.relations {
            self.transaction.check_listed(relation.oid())?;
            self.transaction.note_use(relation);
        }
        self.transaction.share_used_relations().await?;
        self.prepare_reads(&plan.footprint).await?;
        let begins_command = plan.footprint.calls_routines && !self.routines.is_stable;
        frame.view = self.frame.view;
        if begins_command {
            frame.view = Some(self.transaction.buffer.begin_command()?);
        }
        self.routines.descend(CALL_LEVELS + plan.depth)?;
        let in_use = self.routines.in_use.len();
        self.routines.in_use.extend_from_slice(&plan.footprint.relations);
        let view = frame.view;
        let outer = std::mem::replace(&mut self.frame, frame);

        let mut later = later_rows(nested.statement, &plan, nested.wanted).map(Operator::new);
        let result = match &mut later {
            Some(rows) => Box::pin(self.leave_rows(rows, &plan)).await.map(|()| (0, Vec::new())),
            None => self.nested_rows(nested.statement, &plan, nested.wanted).await,
        };

        let frame = std::mem::replace(&mut self.frame, outer);
        self.routines.in_use.truncate(in_use);
        self.routines.ascend(CALL_LEVELS + plan.depth);
        if let (true, Some(command)) = (begins_command, view) {
            self.transaction.buffer.end_command(command);
        }
        let (count, rows) = result?;
        self.transaction.lock_reads().await?;
        let row_type = plan.row_type.clone();
        let Some(later) = later else {
            return Ok(Outcome { rows, row_type, count, rest: None, _memory: frame.budget });
        };
        let time = self.transaction.statement_time;
        let rest = Rest { rows: later, frame, time, depth: plan.depth, has_failed: false };
        Ok(Outcome { row_type, rest: Some(rest.into()), ..Outcome::empty(self) })
    }

    /// Lets a query compute its rows later. One that only advances sequences reads its tables now,
    /// so that the routine may still change their definitions.
    async fn leave_rows(&mut self, rows: &mut Operator, plan: &NestedPlan) -> Result<()> {
        if plan.footprint.takes_locks || plan.is_row_by_row {
            return self.suspend(&plan.footprint.relations).await;
        }
        rows.complete_input(self).await?;
        self.suspend(&[]).await
    }

    /// Returns at most this many further rows of a query, and none only at its end.
    pub(super) async fn fetch_rest(
        &mut self,
        outcome: &mut Outcome,
        most: usize,
    ) -> Result<Vec<Row>> {
        let Some(rest) = &mut outcome.rest else { return Ok(Vec::new()) };
        if rest.has_failed {
            fail!(PREREQUISITE, "the cursor has failed, and cannot be run again");
        }
        rest.frame.forget_returned_rows(&rest.rows);
        rest.frame.locked_ahead.renew(self).await?;
        self.routines.descend(CALL_LEVELS + rest.depth)?;
        std::mem::swap(&mut self.frame, &mut rest.frame);
        std::mem::swap(&mut self.transaction.statement_time, &mut rest.time);
        let mut rows = Vec::new();
        let mut result = Ok(());
        while rows.len() < most && result.is_ok() {
            match rest.rows.next(self, most - rows.len()).await {
                Ok(batch) if batch.is_empty() => break,
                batch => result = batch.map(|it| rows.extend(it)),
            }
        }
        std::mem::swap(&mut self.transaction.statement_time, &mut rest.time);
        std::mem::swap(&mut self.frame, &mut rest.frame);
        self.routines.ascend(CALL_LEVELS + rest.depth);
        rest.has_failed = result.is_err();
        result.map(|()| rows)
    }

    /// Returns whether a relation is a table, or one of which that is a partition.
    fn is_in_family(&self, table: u32, relation: &Relation) -> bool {
        let family = self.transaction.snapshot.catalog.family(relation.oid());
        family.iter().any(|it| it.oid == table)
    }

    /// Gives a statement of a volatile routine a new snapshot, at a level that has those.
    pub(super) fn renew_snapshot(&mut self) {
        if !self.routines.is_stable {
            self.transaction.statement_time = None;
        }
    }

    /// Prepares the transaction for a kind of statement. That can change its catalog.
    async fn begin_nested(&mut self, statement: &Statement) -> Result<()> {
        self.renew_snapshot();
        match statement {
            Statement::Query(_) | Statement::Explain(_) => return Ok(()),
            _ if self.routines.is_stable => return Err(not_volatile()),
            Statement::Define(tag, it) if matches!(**it, Definition::Alone(_)) => {
                fail!(ACTIVE_TRANSACTION, "{tag} cannot be executed from a function")
            }
            Statement::Maintain("VACUUM" | "VACUUM FULL", _) => {
                fail!(ACTIVE_TRANSACTION, "VACUUM cannot be executed from a function")
            }
            Statement::Define(..) if !self.is_read_only => {
                // The statement could not begin again without leaving its transaction.
                self.may_restart = false;
                Box::pin(self.transaction.begin_defining()).await?;
            }
            Statement::Change(_) | Statement::ChangingQuery(_) => self.begin_nested_write().await?,
            _ => {}
        }
        check_room(&*self.transaction.database.map, statement)
    }

    async fn begin_nested_write(&mut self) -> Result<()> {
        if self.routines.is_stable {
            return Err(not_volatile());
        } else if self.is_read_only {
            // Only its plan shows whether it may run.
            return Ok(());
        } else if !self.transaction.is_writer {
            Box::pin(self.transaction.begin_snapshot(true)).await?;
        }
        self.transaction.begin_writing()
    }

    /// Returns a plan. The catalog was current when the outermost statement began, so only a
    /// missing name or a question about the catalog itself needs another look at it.
    async fn current_nested_plan(&mut self, planner: Planner<'_>) -> Result<Arc<NestedPlan>> {
        let plan = planner(self);
        let catalog = self.transaction.snapshot.catalog.clone();
        let transaction = &mut self.transaction;
        match &plan {
            Ok(plan) if plan.footprint.has_system_table => {
                transaction.lock_catalog_for_listing().await?;
                Box::pin(transaction.refresh(Timestamp::default())).await?
            }
            Ok(plan) if plan.footprint.reads_catalog => Box::pin(transaction.revalidate()).await?,
            Err(error) if error.code.starts_with("42") => {
                transaction.leave_outdated_snapshot_boxed().await?;
                Box::pin(transaction.revalidate()).await?
            }
            _ => {}
        }
        if Arc::ptr_eq(&catalog, &self.transaction.snapshot.catalog) { plan } else { planner(self) }
    }

    /// Returns the catalog that the system tables show. The transaction then stays with it.
    async fn list_for_routine(&mut self) -> Result<Arc<Catalog>> {
        if self.transaction.listing.is_none() {
            Box::pin(self.transaction.list_catalog()).await?;
        }
        if let Some(listing) = &mut self.transaction.listing {
            listing.is_fixed = true;
        }
        Ok(self.transaction.listed_catalog())
    }

    /// Runs a statement in its frame. Returns its count and its rows.
    async fn nested_rows(
        &mut self,
        statement: &Statement,
        plan: &NestedPlan,
        wanted: Wanted,
    ) -> Result<(usize, Vec<Row>)> {
        match (&plan.physical.work, wanted) {
            (Work::Query(query), Wanted::Rows(_) | Wanted::Fetched) => {
                let most = if let Wanted::Rows(most) = wanted { most } else { usize::MAX };
                let rows = Operator::new(query).collect(self, most).await?;
                Ok((rows.len(), rows))
            }
            (Work::Query(query), Wanted::Nothing) => {
                let mut rows = Operator::new(query);
                let mut count = 0;
                while let batch @ [_, ..] = &rows.next(self, usize::MAX).await?[..] {
                    count += batch.len();
                }
                Ok((count, Vec::new()))
            }
            (Work::Change(change), _) => {
                let (count, mut returned) = Box::pin(self.change(change, false)).await?;
                Ok(match returned.in_memory() {
                    Some(rows) => (count, std::mem::take(rows)),
                    None => (count, Operator::of_spool(returned).collect(self, usize::MAX).await?),
                })
            }
            (Work::CopyOut(..), _) => fail!(UNSUPPORTED, "cannot COPY to the client in a function"),
            (Work::Direct, _) => Ok((Box::pin(self.direct(statement, plan)).await?, Vec::new())),
        }
    }

    /// Runs a statement that has no plan, and returns the number of its rows.
    async fn direct(&mut self, statement: &Statement, plan: &NestedPlan) -> Result<usize> {
        match statement {
            Statement::Control(control) => return self.nested_control(control).await.map(|()| 0),
            Statement::CopyIn(..) => {
                fail!(UNSUPPORTED, "cannot COPY from the client in a function")
            }
            _ => {}
        }
        let parameters = self.frame.parameters.clone();
        self.variables = plan.variables.clone().map(|it| (it, parameters));
        let was_lenient = std::mem::replace(&mut self.is_lenient, plan.is_lenient);
        let tag = self.utility(statement).await;
        self.is_lenient = was_lenient;
        self.variables = None;
        let tag = tag?;
        Ok(tag.strip_prefix("SELECT ").and_then(|count| count.parse().ok()).unwrap_or(0))
    }

    async fn nested_control(&mut self, control: &Control) -> Result<()> {
        match control {
            Control::Set(pairs, is_local) => pairs.iter().try_for_each(|(name, value)| {
                self.set_in_statement(name, value.as_deref(), *is_local)
            }),
            Control::Reset(Some(name)) => self.set_in_statement(name, None, false),
            Control::SetConstraints(names, defers) => {
                self.set_constraints(names.as_deref(), *defers).await
            }
            Control::Channel(command) => self.run_channel_command(command).map(drop),
            Control::Commit | Control::Rollback | Control::Chain(_) => {
                Err(Error::unsupported("the end of a transaction inside a routine"))
            }
            _ => Err(Error::unsupported("this statement inside a routine")),
        }
    }
}

/// Returns the query of a statement, if it matters when its rows are computed.
fn later_rows<'a>(
    statement: &Statement,
    plan: &'a NestedPlan,
    wanted: Wanted,
) -> Option<&'a Arc<Plan>> {
    let (Statement::Query(_), Work::Query(query), Wanted::Fetched) =
        (statement, &plan.physical.work, wanted)
    else {
        return None;
    };
    let ends_without_tables =
        matches!(**query, Plan::Project(..)) && plan.physical.subqueries.is_empty();
    let has_effects = plan.footprint.takes_locks
        || plan.is_row_by_row
        || plan.advances_sequence && ends_without_tables;
    has_effects.then_some(query)
}

/// Returns PostgreSQL's own error, which EXCEPTION may therefore catch.
fn not_volatile() -> Error {
    let message = "a statement that writes or locks is not allowed in a non-volatile function";
    let mut error = Error::new(code::UNSUPPORTED, message);
    error.is_raised = true;
    error
}
