//! The cursors of DECLARE.
//!
//! A cursor is a portal that computes its rows as FETCH asks for them. It stores its remaining rows
//! for any movement that is not forward, and before a commit that it outlives.

use std::sync::Arc;

use spanner_syntax::ast::{self, Direction, Statement};
use spanner_values::{Error, Result, Value, error, fail};

use super::control::Block;
use super::output::Output;
use super::portal::{Arguments, Portal};
use super::{Session, undefined_portal};
use crate::database::shorten_query;
use crate::prepared::Prepared;
use crate::run::Spool;
use crate::store::Budget;
use crate::system::SessionRows;
use crate::{CHANGED_RESULT, Client};

/// What DECLARE has said about a portal.
pub struct Declaration {
    origin: Origin,
    scrolls: Option<bool>,
    is_held: bool,
    /// Whether the transaction that has declared it has committed.
    is_committed: bool,
}

/// The text of a prepared statement or a cursor, and when it was made.
pub struct Origin {
    pub text: Arc<str>,
    pub time: i64,
    pub is_from_sql: bool,
}

/// The rows of a portal that no longer runs its query.
pub struct StoredRows {
    /// The number of rows that the client had got before.
    pub skipped: i64,
    pub rows: Spool,
    /// The number of the current row from 1. It can be one before the first, or one after the last.
    pub position: i64,
    pub _memory: Budget,
}

impl Portal {
    /// Returns whether it stays open when its transaction ends.
    pub fn outlives(&self, has_committed: bool) -> bool {
        self.declaration.as_ref().is_some_and(|it| it.is_held && (has_committed || it.is_committed))
    }

    /// Returns a movement as one that needs no stored rows, if it is one.
    fn forward_step(&self, direction: Direction) -> Option<ForwardStep> {
        let running = self.running.as_ref()?;
        let position = running.passed as i64 + i64::from(running.is_done);
        let (skipped, counted) = match direction {
            _ if self.declaration.as_ref().is_some_and(|it| it.scrolls == Some(true)) => {
                return None;
            }
            Direction::Forward(count @ 1..) => (0, count),
            Direction::Relative(distance @ 1..) => (distance - 1, 1),
            Direction::Absolute(number) if number > position => (number - position - 1, 1),
            Direction::Forward(0) | Direction::Relative(0) | Direction::Absolute(0)
                if position == 0 =>
            {
                (0, 0)
            }
            _ => return None,
        };
        Some(ForwardStep { skipped: skipped as usize, counted: counted as usize })
    }
}

impl Session {
    pub(super) async fn declare(
        &mut self,
        cursor: &ast::Cursor,
        outer: &Portal,
        client: &mut dyn Client,
    ) -> Result<()> {
        if self.block != Block::Explicit && !cursor.is_held {
            fail!(NO_TRANSACTION, "DECLARE CURSOR can only be used in transaction blocks");
        }
        let mut portal = self.start_query(&cursor.query, outer, client).await?;
        if cursor.scrolls == Some(true)
            && portal.described().is_some_and(|it| it.footprint.calls_volatile_routine)
        {
            return Err(Error::unsupported("SCROLL with a volatile function of a user"));
        }
        portal.memory = Some(self.database.reserve(cursor.text.len())?);
        let time = self.context.statement_start;
        portal.declaration = Some(Declaration {
            origin: Origin { text: cursor.text.as_str().into(), time, is_from_sql: true },
            scrolls: cursor.scrolls,
            is_held: cursor.is_held,
            is_committed: false,
        });
        self.add_portal(&cursor.name, portal)
    }

    /// Runs FETCH or MOVE, and returns its tag.
    pub(super) async fn step(
        &mut self,
        name: &str,
        direction: Direction,
        returns_rows: bool,
        formats: &[bool],
        output: &mut Output<'_>,
    ) -> Result<String> {
        let mut portal = self.portals.remove(name).ok_or_else(|| undefined_portal(name))?;
        if returns_rows && let Some(compiled) = portal.described() {
            output.describe(compiled)?;
        }
        // A later Execute of the portal needs the formats of its Bind.
        let own_formats = std::mem::replace(&mut portal.formats, formats.to_vec());
        if portal.stored.is_none() && portal.running.is_none() {
            // This starts a portal of the protocol that has not run yet.
            self.advance(&mut portal, &mut Output::new(output.client, false, 0), false).await?;
        }
        portal.renew_locks(&mut self.context).await?;
        let verb = if returns_rows { "FETCH" } else { "MOVE" };
        let tag = match portal.forward_step(direction) {
            Some(ForwardStep { skipped, counted }) => {
                portal.skip_rows(&mut self.context, skipped).await?;
                if returns_rows {
                    output.limit = counted;
                    output.verb = Some(verb);
                    Ok(self.advance(&mut portal, output, false).await?.unwrap_or_default())
                } else {
                    Ok(format!("{verb} {}", portal.skip_rows(&mut self.context, counted).await?))
                }
            }
            None => {
                portal.store_rows(&mut self.context).await?;
                let moved =
                    self.move_in_rows(&mut portal, direction, returns_rows.then_some(output));
                moved.await.map(|count| format!("{verb} {count}"))
            }
        };
        portal.formats = own_formats;
        self.add_portal(name, portal)?;
        tag
    }

    /// Moves in the stored rows of a portal. Returns the number of rows that FETCH has to send.
    pub(super) async fn move_in_rows(
        &mut self,
        portal: &mut Portal,
        direction: Direction,
        output: Option<&mut Output<'_>>,
    ) -> Result<usize> {
        let types = portal.described().map(|it| it.types()).unwrap_or_default();
        let elements = portal.described().map(|it| it.elements()).unwrap_or_default();
        let Some(stored) = &mut portal.stored else { return Ok(0) };
        let Movement { first, last, target } = stored.movement(direction);
        let is_backward = target < stored.position
            || output.is_some() && target == stored.position && first <= last;
        match portal.declaration.as_ref().and_then(|it| it.scrolls) {
            Some(false) if is_backward => {
                return Err(error!(PREREQUISITE, "cursor can only scan forward")
                    .with_hint("Declare it with SCROLL."));
            }
            None if is_backward => return Err(Error::unsupported("moving back without SCROLL")),
            _ => stored.position = target,
        }
        let count = (last - first + 1).max(0);
        let Some(output) = output else { return Ok(count as usize) };
        output.elements = elements;
        for step in 0..count {
            let number = if is_backward { last - step } else { first + step };
            let row =
                stored.rows.get((number - stored.skipped - 1) as usize, &self.context).await?;
            output.add_row(row, &types, &portal.formats, &self.context.environment)?;
            if output.bytes.len() >= self.database.sizes.packet_bytes {
                output.release();
                self.context.transaction.race(output.client.flush()).await??;
            }
        }
        Ok(count as usize)
    }

    /// Stores the rows of the held cursors, before their transaction commits.
    pub(super) async fn store_held_cursors(&mut self) -> Result<()> {
        for portal in self.portals.values_mut().filter(|it| it.outlives(true)) {
            portal.store_rows(&mut self.context).await?;
        }
        Ok(())
    }

    /// Closes the portals that end with their transaction.
    pub(super) fn close_portals(&mut self, has_committed: bool) {
        self.portals.retain(|_, portal| portal.outlives(has_committed));
        for portal in self.portals.values_mut() {
            portal.stored_locks = Default::default();
            if let Some(declaration) = &mut portal.declaration {
                declaration.is_committed = true;
            }
        }
    }

    /// Returns the rows of `pg_cursors` and `pg_prepared_statements`.
    pub(super) fn session_rows(&self) -> SessionRows {
        let mut rows = SessionRows::default();
        for (name, portal) in &self.portals {
            let Some(it) = &portal.declaration else { continue };
            let flags = [it.is_held, false, it.scrolls == Some(true)].map(Value::from);
            let start = [name.into(), Value::Text(it.origin.text.clone())];
            rows.cursors.push([&start[..], &flags, &[it.origin.time.into()]].concat());
        }
        for (name, statement) in self.statements.iter().filter(|it| !it.0.is_empty()) {
            let Some(origin) = &statement.origin else { continue };
            let types = statement.compiled.parameter_oids().map(Value::from);
            rows.statements.push(vec![
                name.into(),
                Value::Text(origin.text.clone()),
                origin.time.into(),
                Vec::from_iter(types).into(),
                origin.is_from_sql.into(),
            ]);
        }
        rows.statements.sort();
        rows
    }

    /// Notes the text of a statement that has just been prepared.
    pub(super) fn note_origin(&mut self, name: &str, text: &str, is_from_sql: bool) {
        if let Some(statement) = self.statements.get_mut(name) {
            let text = if name.is_empty() { shorten_query(text) } else { text };
            let time = self.context.statement_start;
            statement.origin = Some(Origin { text: text.into(), time, is_from_sql }.into());
        }
    }

    /// Starts a cursor's query. The client has seen no columns yet, so they may still change.
    async fn start_query(
        &mut self,
        query: &ast::Query,
        outer: &Portal,
        client: &mut dyn Client,
    ) -> Result<Portal> {
        loop {
            let (types, values) = outer.parameters();
            let statement = Statement::Query(query.clone().into());
            let prepared = Prepared::new(Some((statement, None)), types);
            let described = self.describe(prepared, true).await?;
            if described.compiled.parameters.len() > values.len() {
                fail!(UNDEFINED_PARAMETER, "there is no parameter ${}", values.len() + 1);
            }
            let mut portal =
                Portal::new(described.prepared, Arguments::Values(values, described.compiled));
            match self.advance(&mut portal, &mut Output::new(client, false, 0), false).await {
                Err(error) if error.message == CHANGED_RESULT => {}
                started => return started.map(|_| portal),
            }
        }
    }
}

/// The rows that a step passes, and the most that it then returns or counts.
struct ForwardStep {
    skipped: usize,
    counted: usize,
}

/// The numbers of the lowest and the highest row that a step returns, and its new position.
struct Movement {
    first: i64,
    last: i64,
    target: i64,
}

impl StoredRows {
    fn movement(&self, direction: Direction) -> Movement {
        let count = self.skipped + self.rows.len() as i64;
        let target = match direction {
            Direction::Forward(rows) | Direction::Relative(rows) => {
                self.position.saturating_add(rows)
            }
            Direction::Absolute(number @ 0..) => number,
            Direction::Absolute(from_end) => count + 1 + from_end,
        };
        let target = target.clamp(0, count + 1);
        let (first, last) = match direction {
            Direction::Forward(1..) => (self.position + 1, target),
            Direction::Forward(..=-1) => (target, self.position - 1),
            _ => (target, target),
        };
        Movement { first: first.max(1), last: last.min(count), target }
    }
}
