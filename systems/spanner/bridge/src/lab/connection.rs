//! A client's connection: it runs scripts in a served session, and records the answers.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::task::Wake;

use bytes::Bytes;
use simulator::timed::{MILLIS, SECONDS};
use spanner_sql::{
    CHANGED_RESULT, Canceller, Client, Database, Message, Result, Session, Status, Task, code,
};

use super::history::{Answer, Step, Told};
use super::host::{Request, Situation};
use super::link::Link;
use super::script::{Block, Ending, Interruption, Protocol, Script};
use super::statement::{Change, NULL, NewRow, Rows, Statement};

/// The time within which an interrupted statement ends.
const GRACE: u64 = 10 * MILLIS;

/// The further time for which it may wait for the outcome of a commit.
const COMMIT_GRACE: u64 = 3 * SECONDS;

pub struct Connection {
    link: Link,
    database: Database,
    session: Session,
    /// The texts of the prepared statements, which are also their names.
    prepared: BTreeSet<String>,
    /// The number of its transaction in the history.
    number: usize,
}

/// The messages of one statement.
#[derive(Default)]
struct Exchange {
    rows: Rows,
    copy_data: Option<Bytes>,
}

/// Cancels a statement when a timer fires.
struct CancelRequest(Canceller);

impl Connection {
    pub fn open(link: Link, database: Database) -> Connection {
        let parameters = ["user", "database"].map(|name| (name.into(), "postgres".into()));
        let session = database.connect(&parameters).expect("The parameters are valid.");
        Connection { link, database, session, prepared: BTreeSet::new(), number: 0 }
    }

    /// Runs a transaction of a client, and returns its number in the history.
    pub async fn run(&mut self, client: usize, script: &Script) -> usize {
        let number = self.link.world.lock().history.begin(client, self.link.node);
        self.number = number;
        if let Some(Interruption::Timeout(millis)) = script.interruption {
            self.command(&format!("set statement_timeout = {millis}")).await;
        }
        let told = match script.block {
            Block::Single => outcome(&self.step(&script.statements[0], script).await),
            _ => self.run_block(script).await,
        };
        if let Some(Interruption::Timeout(_)) = script.interruption {
            self.command("reset statement_timeout").await;
        }
        let mut world = self.link.world.lock();
        world.history.end(number, told);
        if told == Told::Nothing {
            world.reach(self.link.node, Situation::UnknownOutcome);
        }
        if self.session.status() != Status::Idle || world.lockers.values().any(|it| *it == client) {
            world.history.report(number, "A transaction keeps its locks after its end");
        }
        number
    }

    async fn run_block(&mut self, script: &Script) -> Told {
        match script.block {
            Block::Explicit => self.command("begin").await,
            Block::ReadOnly => self.command("begin read only").await,
            Block::Single | Block::Pipeline => {}
        }
        let has_succeeded = self.run_statements(script).await;
        match script.ending {
            _ if script.block == Block::Pipeline => {
                let result = self.session.sync().await.map(|()| Rows::new());
                if has_succeeded {
                    return outcome(&self.classify(result, script));
                }
            }
            Ending::Commit if has_succeeded => {
                let answer = self.ask("commit", Exchange::default(), script).await;
                if let Answer::Error(code) = answer {
                    self.report(&format!("COMMIT fails with {code}"));
                }
                return outcome(&answer);
            }
            // The COMMIT of a failed block rolls it back.
            Ending::Commit => self.command("commit").await,
            Ending::Rollback => self.command("rollback").await,
            Ending::Disconnect => {
                let new = Connection::open(self.link.clone(), self.database.clone());
                *self = Connection { number: self.number, ..new };
            }
        }
        Told::RolledBack
    }

    /// Runs the statements of a block. Returns false at an error that no savepoint covers.
    async fn run_statements(&mut self, script: &Script) -> bool {
        let mut savepoints = 0;
        for statement in &script.statements {
            match (self.step(statement, script).await, statement) {
                (Answer::Rows(_), Statement::Savepoint) => savepoints += 1,
                (Answer::Rows(_), Statement::Release) => savepoints -= 1,
                (Answer::Rows(_), _) => {}
                _ if savepoints == 0 => return false,
                (answer, _) => {
                    if answer == Answer::Failure(code::SERIALIZATION) {
                        let mut world = self.link.world.lock();
                        world.reach(self.link.node, Situation::RollbackAfterConflict);
                    }
                    self.step(&Statement::RollbackTo, script).await;
                }
            }
            let pause = self.link.world.lock().random.below(script.pause);
            self.link.wait(pause).await;
        }
        true
    }

    async fn step(&mut self, statement: &Statement, script: &Script) -> Answer {
        let step = Step { statement: statement.clone(), answer: Answer::Unknown };
        self.link.world.lock().history.transactions[self.number].steps.push(step);
        let mut exchange = Exchange::default();
        if let Statement::Change(_, Change::Copy(NewRow { k, u, v: Some(v) })) = statement {
            exchange.copy_data = Some(format!("{k}\t{u}\t{v}\n").into());
        }
        let is_repeatable = script.block == Block::Single && exchange.copy_data.is_none();
        let answer = self.ask(&statement.to_string(), exchange, script).await;
        self.link.world.lock().history.answer(self.number, answer.clone());
        if is_repeatable && answer == Answer::Failure(code::SERIALIZATION) {
            self.report("The session does not retry a single statement");
        }
        if script.block != Block::Single && answer == Answer::Unknown {
            self.report("A statement that commits nothing has an unknown outcome");
        }
        answer
    }

    /// Sends a statement as the script says, and checks that an interruption ends it.
    async fn ask(&mut self, text: &str, mut exchange: Exchange, script: &Script) -> Answer {
        self.trace(text);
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
            Protocol::Simple => self.session.query(text, &mut exchange).await,
            _ => self.ask_extended(text, &mut exchange, script).await,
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
        }
        self.classify(result.map(|()| exchange.rows), script)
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

    /// Runs a statement that cannot fail.
    async fn command(&mut self, text: &str) {
        self.trace(text);
        if let Err(error) = self.session.query(text, &mut Exchange::default()).await {
            self.report(&format!("`{text}` fails: {}", error.message));
        }
    }

    fn classify(&self, result: Result<Rows>, script: &Script) -> Answer {
        let error = match result {
            Ok(rows) => {
                self.trace(&format!("→ {rows:?}"));
                return Answer::Rows(rows);
            }
            Err(error) => error,
        };
        self.trace(&format!("→ error {}: {}", error.code, error.message));
        match error.code {
            code::COMPLETION_UNKNOWN => Answer::Unknown,
            code::SERIALIZATION | code::CANNOT_CONNECT | code::SNAPSHOT_TOO_OLD => {
                Answer::Failure(error.code)
            }
            code::CANCELED if script.interruption.is_some() => Answer::Failure(error.code),
            _ if error.message == CHANGED_RESULT && script.protocol != Protocol::Simple => {
                Answer::Failure(error.code)
            }
            _ => Answer::Error(error.code),
        }
    }

    fn trace(&self, text: &str) {
        let line = Request::Line(format!("T{} {text}", self.number));
        self.link.world.lock().outbox.push_back((self.link.node, line));
    }

    fn report(&self, what: &str) {
        self.link.world.lock().history.report(self.number, what);
    }
}

impl Client for Exchange {
    fn send(&mut self, message: Message<'_>) {
        let Message::Row([_, _, fields @ ..]) = message else { return };
        let row = self.rows.push_mut(Vec::new());
        let mut fields = fields;
        while let Some((length, rest)) = fields.split_first_chunk() {
            let (digits, rest) = rest.split_at(i32::from_be_bytes(*length).max(0) as usize);
            row.push(String::from_utf8_lossy(digits).parse().unwrap_or(NULL));
            fields = rest;
        }
    }

    fn flush(&mut self) -> Task<'_, Result<()>> {
        Box::pin(async { Ok(()) })
    }

    fn receive(&mut self) -> Task<'_, Result<Option<Bytes>>> {
        Box::pin(async { Ok(self.copy_data.take()) })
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
