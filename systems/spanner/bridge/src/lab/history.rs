//! What the clients were told, and what the nodes have replied to their commits.

use std::collections::BTreeSet;
use std::fmt::{self, Display};

use model::NodeId;
use spanner_keys::Timestamp;

use super::draws::{Draws, Tick};
use super::reference::{Model, State};
use super::statement::{Change, Query, Rows, Statement};
use super::terms::{Filter, SERIES};

#[derive(Default)]
pub struct History {
    pub transactions: Vec<Transaction>,
    /// The commits with writes, except the steps of sequences and the batches of builds.
    pub commits: Vec<Commit>,
    /// Whether a build has sent a batch. If it fails, it leaves keys that no table needs.
    pub has_batches: bool,
    /// The first violation that a client has noticed itself.
    pub violation: Option<String>,
    pub draws: Draws,
    /// The state after the commits, in the order in which their clients learned of them. It guides
    /// the authors of scripts, and no check uses it.
    pub recent: State,
    /// Whether every table has a primary key, so that every INSERT in a block reads its table.
    pub has_primary_keys: bool,
    /// Whether a client may use locks of several transactions, which have their own ages.
    pub ignores_ages: bool,
    pub step_count: usize,
    last_tick: Tick,
}

pub struct Transaction {
    pub number: usize,
    client: usize,
    node: NodeId,
    pub began: Tick,
    /// It is the greatest tick until the client is told an outcome.
    pub ended: Tick,
    pub steps: Vec<Step>,
    pub told: Told,
    /// The number of aborts that its session has sent.
    pub aborts: usize,
    /// The age in its first call with locks.
    age: Option<Timestamp>,
    /// The past time that it reads.
    pub read_time: Option<Timestamp>,
}

pub struct Step {
    pub statement: Statement,
    pub answer: Answer,
    /// It is the greatest tick until the answer comes.
    pub answered: Tick,
}

#[derive(Clone, PartialEq, Debug)]
pub enum Answer {
    Rows(Rows),
    /// An error that follows from the state of the database, with its code.
    Error(&'static str),
    /// An error that says nothing about that state, such as a conflict.
    Failure(&'static str),
    /// The node has crashed, or does not know whether the statement has committed.
    Unknown,
}

/// The outcome of a transaction, as its client knows it.
#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Told {
    Committed,
    RolledBack,
    Nothing,
}

#[derive(Clone, Copy)]
pub struct Commit {
    pub transaction: usize,
    pub sent: Tick,
    pub has_locks: bool,
    /// Whether it writes notifications.
    pub notifies: bool,
    pub fate: Fate,
}

/// The outcome of a commit, as its node knows it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Fate {
    Committed(Timestamp),
    Refused,
    Unknown,
}

impl History {
    pub fn tick(&mut self) -> Tick {
        self.last_tick += 1;
        self.last_tick
    }

    /// Adds a transaction, and returns its number.
    pub fn begin(&mut self, client: usize, node: NodeId) -> usize {
        let number = self.transactions.len();
        let began = self.tick();
        self.transactions.push(Transaction {
            number,
            client,
            node,
            began,
            ended: Tick::MAX,
            steps: Vec::new(),
            told: Told::Nothing,
            aborts: 0,
            age: None,
            read_time: None,
        });
        number
    }

    /// Returns the number of a client's last transaction.
    pub fn current(&self, client: usize) -> usize {
        self.transactions.iter().rposition(|it| it.client == client).expect("It has begun one.")
    }

    /// Adds a step with the answer that counts if none comes. Returns its tick.
    pub fn ask(&mut self, number: usize, statement: &Statement, answer: Answer) -> Tick {
        let step = Step { statement: statement.clone(), answer, answered: Tick::MAX };
        self.transactions[number].steps.push(step);
        self.step_count += 1;
        self.tick()
    }

    /// Records the answer to a transaction's last step, with each value of a sequence as its start.
    pub fn answer(&mut self, number: usize, mut answer: Answer) {
        let tick = self.tick();
        let step = self.transactions[number].steps.last_mut().expect("It has asked.");
        step.answered = tick;
        let mut verdict = Ok(());
        if let Answer::Rows(rows) = &mut answer {
            for value in rows.iter_mut().flatten().filter(|it| **it >= SERIES) {
                if step.statement.draws_values() {
                    verdict = verdict.and(self.draws.add(*value));
                }
                *value -= *value % SERIES;
            }
            if !step.statement.orders_rows() {
                rows.sort();
            }
            if rows.is_empty() {
                step.statement = without_rows(&step.statement);
            }
        }
        step.answer = answer;
        if let Err(violation) = verdict {
            self.report(number, &violation);
        }
    }

    /// Records the age in a call of a client. Only a transaction that keeps it is sure to win.
    pub fn note_age(&mut self, client: usize, age: Timestamp) {
        let number = self.current(client);
        if age > *self.transactions[number].age.get_or_insert(age) && !self.ignores_ages {
            self.report(number, "A transaction makes a call with a later age, so it can starve");
        }
    }

    /// Expects that a client's retry is as old as the transaction that has lost a conflict.
    pub fn inherit_age(&mut self, loser: usize, retry: usize) {
        self.transactions[retry].age = self.transactions[loser].age;
    }

    pub fn end(&mut self, number: usize, told: Told) {
        self.transactions[number].ended = self.tick();
        self.transactions[number].told = told;
        if self.commits.iter().any(|it| it.transaction == number && it.fate != Fate::Refused) {
            let mut model = Model::begin(self.recent.clone());
            for step in &self.transactions[number].steps {
                if matches!(step.answer, Answer::Rows(_) | Answer::Unknown) {
                    _ = model.run(&step.statement);
                }
            }
            self.recent = model.state;
        }
    }

    /// Records a violation in a transaction, unless there was one before.
    pub fn report(&mut self, number: usize, what: &str) {
        self.violation.get_or_insert_with(|| format!("{what}. {}", self.transactions[number]));
    }

    /// Checks everything that needs no order of the transactions.
    pub fn check_outcomes(&self) -> Result<(), String> {
        if let Some(violation) = &self.violation {
            return Err(violation.clone());
        }
        let mut committers = BTreeSet::new();
        for commit in self.commits.iter().filter(|it| it.fate != Fate::Refused) {
            let transaction = &self.transactions[commit.transaction];
            if !committers.insert(commit.transaction) {
                return Err(format!("A transaction may have committed twice. {transaction}"));
            }
            // Two-phase locking: only a single statement can read again after a failed commit.
            let mut attempts =
                self.commits.iter().filter(|it| it.transaction == commit.transaction);
            if transaction.steps.len() > 1
                && attempts.any(|it| it.has_locks && it.sent < commit.sent)
            {
                return Err(format!("A transaction commits without its locks. {transaction}"));
            }
            if let (Told::RolledBack, fate) | (Told::Committed, fate @ Fate::Unknown) =
                (transaction.told, commit.fate)
            {
                return Err(format!(
                    "A commit has the outcome {fate:?} at its node. {transaction}"
                ));
            }
        }
        Ok(())
    }
}

/// Returns what a statement amounts to if it finds no rows. It has then not touched its second
/// table, so no lock keeps that from being dropped.
fn without_rows(statement: &Statement) -> Statement {
    match statement {
        Statement::Query(table, Query::LeftJoin(..)) => {
            Statement::Query(*table, Query::Rows(Filter::default()))
        }
        Statement::Change(_, Change::InsertFrom(table, filter)) => {
            Statement::Query(*table, Query::Rows(filter.clone()))
        }
        _ => statement.clone(),
    }
}

impl Display for Transaction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "T{} at {} runs ", self.number, self.node)?;
        for Step { statement, answer, .. } in &self.steps {
            write!(f, "`{statement}` → {answer}, ")?;
        }
        f.write_str(match self.told {
            Told::Committed => "and is told that it has committed.",
            Told::RolledBack => "and is told that it has rolled back.",
            Told::Nothing => "and is told no outcome.",
        })
    }
}

impl Display for Answer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Answer::Rows(rows) => write!(f, "{rows:?}"),
            Answer::Error(code) | Answer::Failure(code) => write!(f, "error {code}"),
            Answer::Unknown => f.write_str("unknown"),
        }
    }
}
