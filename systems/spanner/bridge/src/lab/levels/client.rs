//! One connection: it sends statements, judges their errors, and follows its transaction.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::future::poll_fn;
use std::pin::pin;
use std::rc::Rc;
use std::task::Poll;

use spanner_sql::{Database, Error, Session, Status, code};

use super::ledger::{Claim, Counter, Ledger};
use super::notices::Notice;
use crate::lab::exchange::Exchange;
use crate::lab::link::Link;
use crate::lab::mix::pick;
use crate::lab::statement::Rows;

const DUPLICATE_SCHEMA: &str = "42P06";

/// The words of the conflicts that only the stronger levels may have.
const CONFLICTS: [&str; 3] =
    ["An older transaction", "concurrent update", "what this one has read"];

#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Level {
    Committed,
    Repeatable,
    Serializable,
}

/// A statement has failed, or a transaction cannot go on.
pub struct Failed;

pub type Outcome<T = ()> = Result<T, Failed>;

pub struct Client {
    pub link: Link,
    pub ledger: Rc<RefCell<Ledger>>,
    pub level: Level,
    pub open: Open,
    /// Whether its session has ended, or may have a lock that it no longer wants.
    pub must_end: bool,
    /// Its place among the hearings, once it listens.
    pub hearing: Option<usize>,
    /// The committed rows of its temporary table, once it has that.
    pub scratch: Option<Vec<i64>>,
    number: usize,
    process_id: i64,
    session: Session,
    has_timeouts: bool,
    /// The time at which it has begun its transaction, or taken a lock of its session.
    began: u64,
    /// The statements since then, with their responses.
    story: Vec<String>,
}

/// What a client knows of its transaction.
#[derive(Clone, Default)]
pub struct Open {
    /// The acknowledged values of the counters at its start.
    pub floors: BTreeMap<Counter, i64>,
    /// The accounts as it has read them since its last change of them.
    pub accounts: Option<Rows>,
    /// Whether it has tried to write.
    pub has_written: bool,
    pub notices: Vec<Notice>,
    /// The rows of the temporary table, if it has tried to change that.
    pub scratch: Option<Vec<i64>>,
    claims: Vec<Claim>,
    /// The counters that it may have incremented.
    increments: Vec<Counter>,
    /// An anomaly that a lost lock could explain. It is a violation if the transaction commits.
    anomaly: Option<String>,
}

impl Client {
    pub fn connect(
        number: usize,
        level: Level,
        link: &Link,
        database: &Database,
        ledger: &Rc<RefCell<Ledger>>,
    ) -> Client {
        let name = ["read committed", "repeatable read", "serializable"][level as usize];
        let timeout = || pick(&mut link.world.lock().random, &["0", "0", "0", "0", "40", "300"]);
        let timeouts = [timeout(), timeout()];
        ledger.borrow_mut().last_process += 1;
        let process_id = ledger.borrow().last_process;
        let parameters = [
            ("synod.process_id", &*process_id.to_string()),
            ("user", "postgres"),
            ("database", "postgres"),
            ("default_transaction_isolation", name),
            ("lock_timeout", timeouts[0]),
            ("statement_timeout", timeouts[1]),
        ]
        .map(|(name, value)| (name.into(), value.into()));
        Client {
            link: link.clone(),
            ledger: ledger.clone(),
            level,
            open: Open::default(),
            must_end: false,
            hearing: None,
            scratch: None,
            number,
            process_id,
            session: database.connect(&parameters).expect("The parameters are valid."),
            has_timeouts: timeouts != ["0", "0"],
            began: 0,
            story: Vec::new(),
        }
    }

    /// Begins a new story. Its transactions follow without a pause.
    pub fn begin(&mut self) {
        self.story.clear();
        self.began = self.link.world.lock().clock.now;
        self.open = Open { floors: self.ledger.borrow().floors.clone(), ..Open::default() };
    }

    /// Returns whether no fault can have reached the story.
    pub fn is_calm(&self) -> bool {
        let world = self.link.world.lock();
        !world.is_impaired && world.healed_at.is_some_and(|at| self.began >= at + super::RECOVERY)
    }

    pub fn is_in_block(&self) -> bool {
        self.session.status() != Status::Idle
    }

    /// Runs a text. If that ends a transaction, it records the outcome.
    pub async fn ask(&mut self, text: &str) -> Outcome<Rows> {
        let rows = self.send(text).await?;
        self.settle();
        Ok(rows)
    }

    /// Runs a change that increments these counters. Its rows have each with its new value.
    pub async fn increment(&mut self, counters: &[Counter], text: &str) -> Outcome {
        for counter in counters {
            self.ledger.borrow_mut().shift_ceiling(*counter, 1);
        }
        self.open.increments.extend(counters);
        self.open.has_written = true;
        self.open.accounts = None;
        let rows = self.send(text).await?;
        self.expect(rows.len() == counters.len(), "A change misses a row, or finds one twice");
        self.open.claims.extend(rows.iter().map(|row| Claim::Count(row[0], row[1])));
        self.settle();
        Ok(())
    }

    /// Runs a change that returns the jobs that it takes.
    pub async fn take(&mut self, text: &str) -> Outcome {
        self.open.has_written = true;
        let rows = self.send(text).await?;
        self.open.claims.extend(rows.iter().map(|row| Claim::Job(row[0])));
        self.settle();
        Ok(())
    }

    pub async fn roll_back(&mut self) -> Outcome {
        self.undo(Open::default());
        if self.is_in_block() {
            self.send("rollback").await?;
        }
        Ok(())
    }

    /// Returns to an earlier state of the transaction, whose later writes never commit.
    pub fn undo(&mut self, earlier: Open) {
        for counter in &self.open.increments[earlier.increments.len()..] {
            self.ledger.borrow_mut().shift_ceiling(*counter, -1);
        }
        self.open = earlier;
    }

    /// Stays silent for up to some nanoseconds, while the session looks after its locks.
    pub async fn pause(&mut self, longest: u64) -> Outcome {
        let mut exchange = Exchange::new(&self.link);
        let reason = {
            let mut timer = pin!(self.link.wait(self.link.draw(longest)));
            let mut idle = pin!(self.session.idle_with(&mut exchange));
            poll_fn(|context| match timer.as_mut().poll(context) {
                Poll::Ready(()) => Poll::Ready(None),
                Poll::Pending => idle.as_mut().poll(context).map(Some),
            })
            .await
        };
        self.hear(&exchange);
        reason.map_or(Ok(()), |reason| Err(self.judge("", &reason)))
    }

    /// Notes a violation unless something holds. A writer that has lost a lock may see its own
    /// writes on top of a rival's, so it only must not commit.
    pub fn expect(&mut self, holds: bool, otherwise: &str) {
        if holds {
            return;
        }
        if self.open.has_written && self.level != Level::Serializable && !self.is_calm() {
            self.open.anomaly.get_or_insert(otherwise.into());
        } else {
            self.report(otherwise);
        }
    }

    async fn send(&mut self, text: &str) -> Outcome<Rows> {
        // Each statement counts as a transaction of the history, which checks only its calls.
        let statement = self.link.world.lock().history.begin(self.number, self.link.node);
        let notices = self.open.notices.iter().map(|notice| (*notice, statement));
        self.ledger.borrow_mut().notices.statements.extend(notices);
        self.trace(text);
        let mut exchange = Exchange::new(&self.link);
        if let Err(error) = self.session.query(text, &mut exchange).await {
            return Err(self.judge(text, &error));
        }
        self.trace(&format!("→ {:?}", exchange.rows));
        self.story.push(format!("`{text}` → {:?}", exchange.rows));
        if self.session.send_news(&mut exchange).await.is_err() {
            self.report("A session cannot send its notifications");
        }
        self.hear(&exchange);
        Ok(exchange.rows)
    }

    fn hear(&self, exchange: &Exchange) {
        if exchange.notices.is_empty() {
            return;
        }
        self.trace(&format!("hears {:?}", exchange.notices));
        let Some(place) = self.hearing else { return self.report("A client hears without LISTEN") };
        if self.is_in_block() {
            self.report("A client hears within a transaction");
        }
        self.ledger.borrow_mut().notices.hearings[place].heard.extend(&exchange.notices);
    }

    /// Records the effects of a transaction if the last statement has committed it.
    fn settle(&mut self) {
        if self.is_in_block() {
            return;
        }
        let Open { claims, anomaly, notices, scratch, .. } = std::mem::take(&mut self.open);
        if scratch.is_some() {
            self.scratch = scratch;
        }
        let tick = self.link.world.lock().history.tick();
        let notices = notices.into_iter().map(|notice| (notice, tick));
        self.ledger.borrow_mut().notices.acknowledged.extend(notices);
        if let Some(anomaly) = anomaly {
            self.report(&anomaly);
        }
        for claim in claims {
            if !self.ledger.borrow_mut().acknowledge(claim) {
                self.report(&format!("Two transactions commit {claim:?}"));
            }
        }
        self.open.floors = self.ledger.borrow().floors.clone();
    }

    /// Checks that a statement may fail with this error.
    fn judge(&mut self, text: &str, error: &Error) -> Failed {
        self.trace(&format!("→ error {}: {}", error.code, error.message));
        self.story.push(format!("`{text}` → error {}: {}", error.code, error.message));
        let says = |words: &str| error.message.contains(words);
        let is_interrupted = self.ledger.borrow().interrupted.contains(&self.process_id);
        let is_allowed = match error.code {
            code::CANCELED | code::TERMINATED if is_interrupted => true,
            code::SERIALIZATION if self.level != Level::Committed || says("definition of") => true,
            code::SERIALIZATION => !self.is_calm() && !CONFLICTS.into_iter().any(says),
            code::DEADLOCK => true,
            // Another client, or an earlier attempt, has created the tables.
            DUPLICATE_SCHEMA if text.contains("create schema") => {
                self.ledger.borrow_mut().has_tables = true;
                true
            }
            code::LOCK_NOT_AVAILABLE => self.has_timeouts || text.ends_with("nowait"),
            code::CANCELED => self.has_timeouts,
            code::UNIQUE | code::FOREIGN_KEY => {
                ["\"parent", "\"child", "\"late", "\"seat"].into_iter().any(says)
            }
            code::COMPLETION_UNKNOWN
            | code::CANNOT_CONNECT
            | code::SNAPSHOT_TOO_OLD
            | code::TERMINATED => !self.is_calm(),
            _ => false,
        };
        if !is_allowed {
            self.report(&format!("A statement must not fail with {}", error.code));
        }
        if error.code == code::COMPLETION_UNKNOWN && !self.is_in_block() {
            self.open.increments.clear();
            // The session ends, unless its rows are in the cluster. There they may be either.
            self.must_end |= self.open.scratch.is_some();
        }
        self.must_end |= error.code == code::TERMINATED;
        Failed
    }

    fn trace(&self, line: &str) {
        self.link.world.lock().trace(self.link.node, || format!("C{} {line}", self.number));
    }

    fn report(&self, what: &str) {
        let Client { number, level, began, .. } = self;
        let story = self.story.join(", ");
        let violation = format!("{what}. From {began} ns on, C{number} ({level:?}) runs {story}.");
        self.ledger.borrow_mut().violation.get_or_insert(violation);
    }
}
