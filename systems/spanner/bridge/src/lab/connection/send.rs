//! Sends statements with the protocol of their script, and interrupts them.

use std::sync::Arc;
use std::task::Wake;

use simulator::timed::{MILLIS, SECONDS};
use spanner_sql::{CHANGED_RESULT, Canceller, Error, Result, code};

use super::Connection;
use crate::lab::exchange::Exchange;
use crate::lab::history::Answer;
use crate::lab::parameters;
use crate::lab::script::{Block, Interruption, Protocol, Script};
use crate::lab::statement::{Change, Rows, Statement, cursor_query};
use crate::lab::terms::TABLES;

/// The time within which an interrupted statement ends.
const GRACE: u64 = 10 * MILLIS;

/// The further time for which it may wait for the outcome of a commit.
const COMMIT_GRACE: u64 = 3 * SECONDS;

/// Cancels a statement when a timer fires.
struct CancelRequest(Canceller);

impl Connection {
    /// Sends a statement. With the extended protocol, a cursor is a suspended portal.
    pub(super) async fn send(
        &mut self,
        statement: &Statement,
        exchange: &mut Exchange,
        script: &Script,
    ) -> Result<Rows> {
        let mut text = statement.to_string();
        match (statement, script.protocol) {
            (Statement::Describe(table), _) => {
                self.trace(|| text);
                self.session.parse("", &format!("table {}", TABLES[*table]), &[]).await?;
                let columns = self.session.describe_statement("")?.1.unwrap_or_default();
                if script.block != Block::Pipeline {
                    self.session.sync().await?;
                }
                return Ok(vec![vec![columns.len() as i64]]);
            }
            (Statement::Declare(_, count @ 1..), Protocol::Simple) => {
                self.ask(&text, exchange, script).await?;
                return self.ask(&format!("fetch {count} from c"), exchange, script).await;
            }
            (Statement::Declare(table, count), Protocol::Unnamed | Protocol::Prepared) => {
                self.trace(|| format!("{text}, as a portal for {count} rows"));
                let query = cursor_query(*table).replace("k + 1", "k + $1");
                self.session.parse("", &query, &[]).await?;
                self.bind("c", "", &[1]).await?;
                if *count > 0 {
                    self.session.execute("c", *count, false, exchange).await?;
                }
                return Ok(std::mem::take(&mut exchange.rows));
            }
            (Statement::Fetch, Protocol::Unnamed | Protocol::Prepared) => {
                self.trace(|| "execute the portal c".into());
                self.session.execute("c", 0, false, exchange).await?;
                return Ok(std::mem::take(&mut exchange.rows));
            }
            (Statement::Change(_, change @ Change::Copy(_)), _) => {
                exchange.copy_data = change.copy_data().unwrap_or_default().into();
            }
            (_, Protocol::Simple) if script.prepares && statement.can_be_prepared() => {
                self.session.close_statement("p");
                self.ask(&format!("prepare p as {text}"), exchange, script).await?;
                return self.ask("execute p", exchange, script).await;
            }
            (_, Protocol::Unnamed | Protocol::Prepared)
                if script.binds && statement.can_be_prepared() =>
            {
                self.trace(|| format!("{text}, with parameters"));
                (text, exchange.parameters) = parameters::extract(&text);
            }
            _ => {}
        }
        self.ask(&text, exchange, script).await
    }

    /// Sends a text as the script says, and checks that an interruption ends it in time.
    pub(super) async fn ask(
        &mut self,
        text: &str,
        exchange: &mut Exchange,
        script: &Script,
    ) -> Result<Rows> {
        self.trace(|| text.into());
        if script.is_careless {
            // A cancel request that comes between two statements has no effect.
            self.session.canceller().cancel();
        }
        let mut timer = None;
        if let Some(way @ (Interruption::Timeout(millis) | Interruption::Cancel(millis))) =
            script.interruption
        {
            let clock = &mut self.link.world.lock().clock;
            let key = *timer.insert(clock.key_after(millis * MILLIS));
            if let Interruption::Cancel(_) = way {
                clock.set(key, Arc::new(CancelRequest(self.session.canceller())).into());
            }
        }
        let result = match script.protocol {
            Protocol::Simple => self.session.query(text, exchange).await,
            _ => self.ask_extended(text, exchange, script).await,
        };
        if let Some(key @ (deadline, _)) = timer {
            let mut world = self.link.world.lock();
            world.clock.cancel(key);
            let waited = world.committing.get(&world.client).copied().unwrap_or(0);
            let limit = waited.clamp(deadline, deadline + COMMIT_GRACE) + GRACE;
            // Each statement has its own timeout. After the faults, the simulator pauses clients.
            let is_one = script.protocol == Protocol::Simple && script.block != Block::Batch;
            if world.clock.now > limit && is_one && !world.has_healed {
                world.history.report(self.number, &format!("`{text}` outlasts its interruption"));
            }
            let is_cancelled = result.as_ref().is_err_and(|it| it.code == code::CANCELED);
            if is_cancelled && world.clock.now + MILLIS / 2 < deadline {
                world.history.report(self.number, &format!("`{text}` is cancelled too early"));
            }
        }
        result.map(|()| std::mem::take(&mut exchange.rows))
    }

    async fn ask_extended(
        &mut self,
        text: &str,
        exchange: &mut Exchange,
        script: &Script,
    ) -> Result<()> {
        let name = if script.protocol == Protocol::Prepared { text } else { "" };
        // As drivers do, it prepares a statement again after an error.
        if !self.prepared.remove(name) || name.is_empty() {
            self.session.close_statement(name);
            self.session.parse(name, text, &[]).await?;
        }
        self.bind("", name, &exchange.parameters).await?;
        let syncs = script.block != Block::Pipeline;
        exchange.columns = self.session.describe_portal("")?.unwrap_or_default().len();
        self.session.execute("", 0, syncs, exchange).await?;
        if exchange.rows.iter().any(|row| row.len() != exchange.columns) {
            self.report(&format!("`{text}` returns other columns than it has described"));
        }
        self.prepared.insert(name.into());
        if syncs { self.session.sync().await } else { Ok(()) }
    }

    /// Makes a portal. Each value travels as text or in binary.
    async fn bind(&mut self, portal: &str, statement: &str, values: &[i64]) -> Result<()> {
        let types = self.session.describe_statement(statement)?.0;
        let encode =
            |(value, oid): (&i64, u32)| parameters::encode(*value, oid, self.link.draw(2) == 0);
        let (formats, values): (Vec<_>, Vec<_>) = values.iter().zip(types).map(encode).unzip();
        self.session.bind(portal, statement, &formats, &values, &[]).await
    }

    /// Runs a statement that cannot fail, and returns its command tag.
    pub(super) async fn command(&mut self, text: &str) -> String {
        self.trace(|| text.into());
        let mut exchange = Exchange::new(&self.link);
        if let Err(error) = self.session.query(text, &mut exchange).await {
            self.report(&format!("`{text}` fails: {}", error.message));
        }
        exchange.tag
    }

    pub(super) fn classify(&mut self, result: Result<Rows>, script: &Script) -> Answer {
        let error: Error = match result {
            Ok(rows) => {
                self.trace(|| format!("→ {rows:?}"));
                return Answer::Rows(rows);
            }
            Err(error) => error,
        };
        self.trace(|| format!("→ error {}: {}", error.code, error.message));
        self.has_lost_conflict = error.code == code::SERIALIZATION;
        let is_failure = match error.code {
            code::COMPLETION_UNKNOWN => return Answer::Unknown,
            code::SERIALIZATION | code::CANNOT_CONNECT | code::SNAPSHOT_TOO_OLD => true,
            code::CANCELED => script.interruption.is_some(),
            code::OUT_OF_MEMORY => self.link.world.lock().has_small_limits,
            _ if error.message == CHANGED_RESULT => {
                script.protocol != Protocol::Simple || script.prepares
            }
            _ => false,
        };
        if is_failure { Answer::Failure(error.code) } else { Answer::Error(error.code) }
    }
}

impl Wake for CancelRequest {
    fn wake(self: Arc<Self>) {
        self.0.cancel();
    }
}
