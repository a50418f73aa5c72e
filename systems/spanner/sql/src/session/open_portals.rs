//! Prepares the other portals of a session for a statement that may write.

use spanner_syntax::ast::Statement;
use spanner_values::{Result, code};

use super::Session;
use super::output::Output;
use super::portal::Portal;
use crate::{Client, Task};

impl Session {
    /// Prepares for the further rows of a suspended portal, whose functions may write.
    pub(super) async fn before_fetch(
        &mut self,
        portal: &Portal,
        output: &mut Output<'_>,
    ) -> Result<()> {
        if portal.described().is_some_and(|it| it.footprint.calls_volatile_routine) {
            self.start_portals(output.client).await?;
        }
        Ok(())
    }

    /// Starts the queries that are bound and have not run. Each sees the state as of its Bind.
    pub(super) fn start_portals<'a>(
        &'a mut self,
        client: &'a mut dyn Client,
    ) -> Task<'a, Result<()>> {
        Box::pin(async move {
            let is_waiting = |it: &Portal| {
                it.running.is_none()
                    && it.stored.is_none()
                    && matches!(it.prepared.statement, Some(Statement::Query(_)))
            };
            for (name, mut portal) in
                Vec::from_iter(self.portals.extract_if(.., |_, it| is_waiting(it)))
            {
                self.advance(&mut portal, &mut Output::new(client, false, 0), false).await?;
                self.portals.insert(name, portal);
            }
            Ok(())
        })
    }

    /// Returns the number of portals that have yet to read some of their rows.
    pub(super) fn count_suspended_portals(&self) -> usize {
        let frames = self.portals.values().filter_map(|it| it.running.as_ref()?.frame.as_ref());
        frames.filter(|frame| frame.suspension.is_some()).count()
    }

    /// Runs a definition. If a portal stands in its way, it completes the portals and runs again.
    pub(super) async fn define(&mut self, statement: &Statement) -> Result<String> {
        let context = &mut self.context;
        if !self.portals.values().any(|it| it.running.is_some()) {
            return context.utility(statement).await;
        }
        context.transaction.buffer.keep_undo();
        let checkpoint = context.checkpoint();
        let notices = context.notices.len();
        match context.utility(statement).await {
            Err(error) if error.code == code::OBJECT_IN_USE => {}
            outcome => return outcome,
        }
        context.roll_back_to(&checkpoint).await;
        context.notices.truncate(notices);
        self.complete_portals().await?;
        self.context.transaction.statement_time = None;
        self.context.utility(statement).await
    }

    /// Computes the remaining rows of the portals without a volatile routine, so that a definition
    /// may change their tables. A portal that fails has lost rows, so it is closed: ROLLBACK TO
    /// would let the client read on.
    async fn complete_portals(&mut self) -> Result<()> {
        for (name, portal) in &mut self.portals {
            let may_write =
                portal.described().is_some_and(|it| it.footprint.calls_volatile_routine);
            let Some(running) = &mut portal.running else { continue };
            let Some(frame) = &mut running.frame else { continue };
            if may_write || frame.suspension.is_none() {
                continue;
            }
            std::mem::swap(frame, &mut self.context.frame);
            self.context.transaction.statement_time = running.time;
            let result = running.rows.complete(&mut self.context).await;
            std::mem::swap(frame, &mut self.context.frame);
            frame.suspension = None;
            if result.is_err() {
                let name = name.clone();
                self.portals.remove(&name);
                return result;
            }
        }
        Ok(())
    }
}
