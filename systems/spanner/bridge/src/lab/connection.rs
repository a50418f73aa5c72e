//! A client's connection: it runs scripts in a served session, and records the answers.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::task::Wake;

use simulator::timed::{MILLIS, SECONDS};
use spanner_keys::Timestamp;
use spanner_sql::{CHANGED_RESULT, Canceller, Database, Error, Result, Session, Status, code};

use super::draws::{Set, Tick};
use super::exchange::Exchange;
use super::expectation::{Cursor, Expectation};
use super::history::{Answer, Fate, Step, Told};
use super::host::Situation;
use super::link::Link;
use super::mix::pick;
use super::script::{Block, Ending, Interruption, Protocol, Script};
use super::statement::{Call, Change, Control, Rows, Statement, TABLES};

/// The time within which an interrupted statement ends.
const GRACE: u64 = 10 * MILLIS;

/// The further time for which it may wait for the outcome of a commit.
const COMMIT_GRACE: u64 = 3 * SECONDS;

pub struct Connection {
    link: Link,
    database: Database,
    session: Session,
    expected: Expectation,
    /// The texts of the prepared statements, which are also their names.
    prepared: BTreeSet<String>,
    client: usize,
    /// The number of its transaction in the history.
    number: usize,
}

/// Cancels a statement when a timer fires.
struct CancelRequest(Canceller);

impl Connection {
    pub fn open(link: Link, database: Database, client: usize) -> Connection {
        let parameters = [("user", "postgres"), ("database", "postgres"), ("app.n", "0")];
        let parameters = parameters.map(|(name, value)| (name.into(), value.into()));
        let session = database.connect(&parameters).expect("The parameters are valid.");
        let expected = Expectation::default();
        Connection { link, database, session, expected, prepared: BTreeSet::new(), client, number: 0 }
    }

    /// Runs a transaction, and returns its number in the history.
    pub async fn run(&mut self, script: &Script) -> usize {
        let number = self.link.world.lock().history.begin(self.client, self.link.node);
        self.number = number;
        if let Some(Interruption::Timeout(millis)) = script.interruption {
            self.command(&format!("set statement_timeout = {millis}")).await;
        }
        let told = match script.block {
            Block::Single => self.run_single(script).await,
            _ => self.run_block(script).await,
        };
        self.expected.end(told == Told::Committed);
        if let Some(Interruption::Timeout(_)) = script.interruption {
            self.command("reset statement_timeout").await;
        }
        let mut world = self.link.world.lock();
        world.history.end(number, told);
        if told == Told::Nothing {
            world.reach(self.link.node, Situation::UnknownOutcome);
        }
        let has_locks = world.lockers.values().any(|it| *it == self.client);
        if self.session.status() != Status::Idle || has_locks {
            world.history.report(number, "A transaction keeps its locks after its end");
        }
        number
    }

    async fn run_single(&mut self, script: &Script) -> Told {
        let time = self.choose_past(script);
        if let Some(time) = &time {
            self.command(&format!("set spanner.read_timestamp = '{time}'")).await;
        }
        let answer = self.step(&script.statements[0], script).await;
        if time.is_some() {
            self.command("reset spanner.read_timestamp").await;
        }
        outcome(&answer)
    }

    async fn run_block(&mut self, script: &Script) -> Told {
        if script.block != Block::Pipeline {
            self.expected.current.is_read_only = script.block == Block::ReadOnly;
            let mode = if script.block == Block::ReadOnly { " read only" } else { "" };
            self.command(&format!("begin{mode}")).await;
        }
        if let Some(time) = self.choose_past(script) {
            self.command(&format!("set transaction snapshot '{time}'")).await;
        }
        self.run_statements(script).await;
        match script.ending {
            _ if script.block == Block::Pipeline => {
                let result = self.session.sync().await.map(|()| Rows::new());
                if !self.expected.is_failed {
                    return outcome(&self.classify(result, script));
                }
            }
            Ending::Commit if !self.expected.is_failed => {
                let result = self.ask("commit", &mut Exchange::new(&self.link), script).await;
                let answer = self.classify(result, script);
                if let Answer::Error(code) = answer {
                    self.report(&format!("COMMIT fails with {code}"));
                }
                return outcome(&answer);
            }
            Ending::Commit => {
                if self.command("commit").await != "ROLLBACK" {
                    self.report("The COMMIT of a failed block does not say that it rolls back");
                }
            }
            Ending::Rollback => _ = self.command("rollback").await,
            Ending::Disconnect => {
                let new = Connection::open(self.link.clone(), self.database.clone(), self.client);
                *self = Connection { number: self.number, ..new };
            }
        }
        Told::RolledBack
    }

    /// Makes the transaction read at or just before some commit, if its script asks for that.
    /// Returns that time as text.
    fn choose_past(&mut self, script: &Script) -> Option<String> {
        if !script.reads_past {
            return None;
        }
        let now = spanner_sql::Map::now(&self.link);
        let world = &mut *self.link.world.lock();
        let times = world.history.commits.iter().filter_map(|commit| match commit.fate {
            Fate::Committed(time) if time <= now => Some(time.0),
            _ => None,
        });
        let times = Vec::from_iter(times.rev().take(10));
        if times.is_empty() {
            return None;
        }
        let micros = pick(&mut world.random, &times) - world.random.below(2);
        world.history.transactions[self.number].read_time = Some(Timestamp(micros));
        self.expected.current.is_read_only = true;
        let (seconds, fraction) = (micros / 1_000_000, micros % 1_000_000);
        let (hours, minutes) = (seconds / 3600, seconds / 60 % 60);
        Some(format!("1970-01-01 {hours:02}:{minutes:02}:{:02}.{fraction:06}+00", seconds % 60))
    }

    /// Runs the statements of a block. After an error, the client returns to its last savepoint and
    /// may try again, or it goes on carelessly, or it gives up.
    async fn run_statements(&mut self, script: &Script) {
        for statement in &script.statements {
            let answer = self.step(statement, script).await;
            let is_ignored =
                script.is_careless && script.block != Block::Pipeline && self.link.draw(2) == 0;
            if self.expected.is_failed && !is_ignored {
                let Some(name) = self.expected.last_savepoint() else { return };
                if answer == Answer::Failure(code::SERIALIZATION) {
                    self.link.world.lock().reach(self.link.node, Situation::RollbackAfterConflict);
                }
                self.step(&Statement::Control(Control::RollbackTo(name)), script).await;
                let is_repeatable = matches!(statement, Statement::Query(..) | Statement::Change(..));
                if is_repeatable && matches!(answer, Answer::Failure(_)) && self.link.draw(2) == 0 {
                    self.step(statement, script).await;
                }
            }
            self.link.wait(self.link.draw(script.pause)).await;
        }
    }

    /// Runs a statement, checks what needs no other session, and records the answer.
    async fn step(&mut self, statement: &Statement, script: &Script) -> Answer {
        let refusal = self.expected.refusal(statement);
        let asked = {
            let history = &mut self.link.world.lock().history;
            let answer = refusal.map_or(Answer::Unknown, Answer::Failure);
            history.transactions[self.number].steps.push(Step { statement: statement.clone(), answer });
            history.tick()
        };
        let mut exchange = Exchange::new(&self.link);
        let result = self.send(statement, &mut exchange, script).await;
        let answer = match (self.classify(result, script), refusal) {
            (Answer::Rows(rows), None) => Answer::Rows(self.accept(statement, rows, asked, script)),
            (answer, None) => self.excuse(statement, answer),
            // A write may have another fault, which the session finds first.
            (Answer::Error(code) | Answer::Failure(code), Some(due))
                if code == due || due == code::READ_ONLY =>
            {
                Answer::Failure(code)
            }
            (answer, Some(due)) => {
                self.report(&format!("A statement that must fail with {due} gets {answer}"));
                Answer::Failure(due)
            }
        };
        self.link.world.lock().history.answer(self.number, answer.clone());
        if !matches!(answer, Answer::Rows(_)) {
            self.expected.fail();
        }
        self.check_step(statement, &answer, &exchange, script);
        answer
    }

    fn check_step(&self, statement: &Statement, answer: &Answer, sent: &Exchange, script: &Script) {
        let status = match script.block {
            Block::Single | Block::Pipeline => Status::Idle,
            _ if self.expected.is_failed => Status::Failed,
            _ => Status::InTransaction,
        };
        if self.session.status() != status {
            self.report(&format!("The session has the status {:?}", self.session.status()));
        }
        let is_single = script.block == Block::Single;
        let has_effect = matches!(statement, Statement::Call(_, Call::SetCounter(_)));
        let count = match (statement, answer) {
            (_, Answer::Failure(code::SERIALIZATION))
                if is_single && !sent.has_flushed && !has_effect =>
            {
                return self.report("The session does not retry a single statement");
            }
            (_, Answer::Unknown) if !is_single => {
                return self.report("A statement that commits nothing has an unknown outcome");
            }
            (Statement::Change(_, Change::Copy(rows)), Answer::Rows(_)) => rows.len(),
            (Statement::Query(..) | Statement::Change(..), Answer::Rows(rows)) => rows.len(),
            _ => return,
        };
        if sent.count() != Some(count) {
            self.report(&format!("A statement with {count} rows has the tag {}", sent.tag));
        }
    }

    /// Follows a statement that has succeeded. Returns the rows that the reference model knows.
    fn accept(&mut self, statement: &Statement, mut rows: Rows, asked: Tick, script: &Script) -> Rows {
        match *statement {
            Statement::Control(control) => {
                self.expected.follow(control);
                let setting = self.expected.current.setting;
                if control == Control::Show && rows != [[setting]] {
                    self.report(&format!("The session shows {rows:?} for the setting {setting}"));
                }
                rows.clear();
            }
            Statement::Declare(_, count) => {
                let is_waiting = count == 0 && script.protocol != Protocol::Simple;
                let rows = std::mem::take(&mut rows);
                self.expected.cursor = Some(Cursor { rows, is_waiting, may_be_closed: false });
            }
            Statement::Fetch => rows.extend(self.expected.cursor.take().unwrap_or_default().rows),
            Statement::Call(_, call) => {
                for row in &mut rows {
                    let results = Vec::from_iter(row.drain(..row.len() - 1));
                    if let Err(violation) = self.accept_call(call, &results, asked) {
                        self.report(&violation);
                    }
                }
            }
            _ => {}
        }
        rows
    }

    fn accept_call(&mut self, call: Call, results: &[i64], asked: Tick) -> Result<(), String> {
        let history = &mut self.link.world.lock().history;
        let Expectation { current, last_value, .. } = &mut self.expected;
        match (call, results) {
            (Call::Next, &[next, current, last]) if next == current && next == last => {
                history.draws.add_count(*last_value.insert(next), self.client, asked)
            }
            (Call::CurrentAndNext, &[current, next]) if last_value.is_none_or(|it| it == current) => {
                history.draws.add_count(*last_value.insert(next), self.client, asked)
            }
            (Call::SetCounter(series), &[result]) if result == series => {
                *last_value = Some(series);
                let set = Set { series, client: self.client, began: asked, ended: history.tick() };
                history.draws.add_set(set)
            }
            (Call::IncrementSetting, &[result]) if result == current.setting + 1 => {
                current.setting = result;
                current.lasting = result;
                Ok(())
            }
            _ => Err(format!("`{call}` returns {results:?}")),
        }
    }

    /// Turns an error into a failure if the state of the session explains it.
    fn excuse(&mut self, statement: &Statement, answer: Answer) -> Answer {
        let cursor = self.expected.cursor.as_ref();
        let mut has_no_value = false;
        if let Statement::Call(_, call) = statement {
            has_no_value = self.expected.last_value.take().is_none() && *call == Call::CurrentAndNext;
        }
        match (statement, &answer) {
            (Statement::Call(_, Call::SetCounter(_)), Answer::Unknown) => {
                Answer::Failure(code::COMPLETION_UNKNOWN)
            }
            (_, Answer::Error(code @ code::PREREQUISITE)) if has_no_value => Answer::Failure(code),
            (Statement::Fetch, Answer::Error(code @ code::UNDEFINED_CURSOR))
                if cursor.is_some_and(|it| it.may_be_closed) =>
            {
                Answer::Failure(code)
            }
            // Any statement may have to start the portal, whose table may be gone.
            (_, Answer::Error(code @ code::UNDEFINED_TABLE))
                if cursor.is_some_and(|it| it.is_waiting) =>
            {
                Answer::Failure(code)
            }
            _ => answer,
        }
    }

    /// Sends a statement. With the extended protocol, a cursor is a suspended portal.
    async fn send(
        &mut self,
        statement: &Statement,
        exchange: &mut Exchange,
        script: &Script,
    ) -> Result<Rows> {
        let text = statement.to_string();
        match (statement, script.protocol) {
            (Statement::Declare(_, count @ 1..), Protocol::Simple) => {
                self.ask(&text, exchange, script).await?;
                return self.ask(&format!("fetch {count} from c"), exchange, script).await;
            }
            (Statement::Declare(table, count), Protocol::Unnamed | Protocol::Prepared) => {
                self.trace(|| format!("{text}, as a portal for {count} rows"));
                self.session.parse("", &format!("table {}", TABLES[*table]), &[]).await?;
                self.session.bind("c", "", &[], &[], &[]).await?;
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
            (Statement::Change(_, change), _) => {
                exchange.copy_data = change.copy_data().unwrap_or_default().into();
            }
            _ => {}
        }
        self.ask(&text, exchange, script).await
    }

    /// Sends a text as the script says, and checks that an interruption ends it in time.
    async fn ask(&mut self, text: &str, exchange: &mut Exchange, script: &Script) -> Result<Rows> {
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
            // Each message has its own timeout, and after the faults the simulator pauses clients.
            if world.clock.now > limit && script.protocol == Protocol::Simple && !world.has_healed {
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
        self.session.bind("", name, &[], &[], &[]).await?;
        let syncs = script.block != Block::Pipeline;
        self.session.execute("", 0, syncs, exchange).await?;
        self.prepared.insert(name.into());
        if syncs { self.session.sync().await } else { Ok(()) }
    }

    /// Runs a statement that cannot fail, and returns its command tag.
    async fn command(&mut self, text: &str) -> String {
        self.trace(|| text.into());
        let mut exchange = Exchange::new(&self.link);
        if let Err(error) = self.session.query(text, &mut exchange).await {
            self.report(&format!("`{text}` fails: {}", error.message));
        }
        exchange.tag
    }

    fn classify(&self, result: Result<Rows>, script: &Script) -> Answer {
        let error: Error = match result {
            Ok(rows) => {
                self.trace(|| format!("→ {rows:?}"));
                return Answer::Rows(rows);
            }
            Err(error) => error,
        };
        self.trace(|| format!("→ error {}: {}", error.code, error.message));
        let is_failure = match error.code {
            code::COMPLETION_UNKNOWN => return Answer::Unknown,
            code::SERIALIZATION | code::CANNOT_CONNECT | code::SNAPSHOT_TOO_OLD => true,
            code::CANCELED => script.interruption.is_some(),
            code::OUT_OF_MEMORY => self.link.world.lock().has_small_limits,
            _ => error.message == CHANGED_RESULT && script.protocol != Protocol::Simple,
        };
        if is_failure { Answer::Failure(error.code) } else { Answer::Error(error.code) }
    }

    fn trace(&self, text: impl FnOnce() -> String) {
        self.link.world.lock().trace(self.link.node, || format!("T{} {}", self.number, text()));
    }

    fn report(&self, what: &str) {
        self.link.world.lock().history.report(self.number, what);
    }
}

impl Wake for CancelRequest {
    fn wake(self: Arc<Self>) {
        self.0.cancel();
    }
}

/// Returns what the answer to a statement that commits says about its transaction.
fn outcome(answer: &Answer) -> Told {
    match answer {
        Answer::Rows(_) => Told::Committed,
        Answer::Error(_) | Answer::Failure(_) => Told::RolledBack,
        Answer::Unknown => Told::Nothing,
    }
}
