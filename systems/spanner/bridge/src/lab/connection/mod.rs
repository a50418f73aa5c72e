//! A client's connection: it runs scripts in a served session, and records the answers.

mod send;
mod step;

use std::collections::BTreeSet;

use spanner_keys::Timestamp;
use spanner_sql::{Database, Map, Session, Status, code};

use super::exchange::Exchange;
use super::expectation::Expectation;
use super::history::{Answer, Fate, Told};
use super::host::Situation;
use super::link::Link;
use super::mix::pick;
use super::script::{Block, Ending, Interruption, Script};
use super::statement::{Control, Rows, Statement};

pub struct Connection {
    link: Link,
    database: Database,
    session: Session,
    expected: Expectation,
    /// The texts of the prepared statements, which are also their names.
    prepared: BTreeSet<String>,
    client: usize,
    /// The isolation level of its transactions.
    level: &'static str,
    /// The number of its transaction in the history.
    number: usize,
    /// Whether the last error of its transaction is a conflict.
    has_lost_conflict: bool,
}

impl Connection {
    pub fn open(link: Link, database: Database, client: usize, level: &'static str) -> Connection {
        let parameters = [
            ("user", "postgres"),
            ("database", "postgres"),
            ("app.n", "0"),
            ("default_transaction_isolation", level),
        ];
        let parameters = parameters.map(|(name, value)| (name.into(), value.into()));
        let session = database.connect(&parameters).expect("The parameters are valid.");
        let expected = Expectation::default();
        Connection {
            link,
            database,
            session,
            expected,
            prepared: BTreeSet::new(),
            client,
            level,
            number: 0,
            has_lost_conflict: false,
        }
    }

    /// Runs a transaction, and returns its number in the history.
    pub async fn run(&mut self, script: &Script) -> usize {
        let number = self.link.world.lock().history.begin(self.client, self.link.node);
        // A command before or after the statements would be the next transaction.
        let is_bare = script.interruption.is_none() && !script.reads_past && !script.prepares;
        if std::mem::take(&mut self.has_lost_conflict) && is_bare {
            self.link.world.lock().history.inherit_age(self.number, number);
        }
        self.number = number;
        if let Some(Interruption::Timeout(millis)) = script.interruption {
            self.command(&format!("set statement_timeout = {millis}")).await;
        }
        let told = match script.block {
            Block::Single => self.run_single(script).await,
            Block::Batch => self.run_batch(script).await,
            _ => self.run_block(script).await,
        };
        self.has_lost_conflict &= is_bare;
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

    /// Sends all statements as one text. They end at the first error.
    async fn run_batch(&mut self, script: &Script) -> Told {
        for statement in &script.statements {
            self.link.world.lock().history.ask(self.number, statement, Answer::Unknown);
        }
        let text = Vec::from_iter(script.statements.iter().map(Statement::to_string)).join("; ");
        let mut exchange = Exchange::new(&self.link);
        exchange.completed = Some(Vec::new());
        let result = self.ask(&text, &mut exchange, script).await;
        let end = self.classify(result, script);
        let told = outcome(&end);
        let answers = exchange.completed.into_iter().flatten().map(Answer::Rows).chain([end]);
        let history = &mut self.link.world.lock().history;
        history.transactions[self.number].steps.clear();
        for (statement, answer) in script.statements.iter().zip(answers) {
            history.ask(self.number, statement, Answer::Unknown);
            history.answer(self.number, answer);
        }
        told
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
                let new = Connection::open(
                    self.link.clone(),
                    self.database.clone(),
                    self.client,
                    self.level,
                );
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
        let now = self.link.now();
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
                if matches!((statement, &answer), (Statement::Scratch(_), Answer::Failure(_))) {
                    // Nobody knows how many values it has taken.
                    return;
                }
                if answer == Answer::Failure(code::SERIALIZATION) {
                    self.link.world.lock().reach(self.link.node, Situation::RollbackAfterConflict);
                }
                self.step(&Statement::Control(Control::RollbackTo(name)), script).await;
                let is_repeatable =
                    matches!(statement, Statement::Query(..) | Statement::Change(..));
                if is_repeatable && matches!(answer, Answer::Failure(_)) && self.link.draw(2) == 0 {
                    self.step(statement, script).await;
                }
            }
            self.link.wait(self.link.draw(script.pause)).await;
        }
    }

    fn trace(&self, text: impl FnOnce() -> String) {
        self.link.world.lock().trace(self.link.node, || format!("T{} {}", self.number, text()));
    }

    fn report(&self, what: &str) {
        self.link.world.lock().history.report(self.number, what);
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
