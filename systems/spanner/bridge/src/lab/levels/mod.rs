//! Concurrent clients at all isolation levels, which also take explicit locks.
//!
//! No serial order explains the weaker levels, so each of their promises has a check of its own.
//!
//! | promise | check |
//! |---|---|
//! | no update is lost | no two commits give a counter the same value, and transfers keep the sum |
//! | a statement finds a row whose key changes | each account is found exactly once |
//! | a statement sees one state | it finds the sum, no orphan, and indexes equal to their tables |
//! | that state has every acknowledged commit, and no aborted one | each counter is within bounds |
//! | above READ COMMITTED, a transaction sees one state | its reads repeat |
//! | unique and foreign keys hold, also deferred ones | no query finds a duplicate or an orphan |
//! | SKIP LOCKED hands out each job once | no two commits take the same job |
//! | advisory and table locks exclude | a counter that only they protect loses no update |
//! | every deadlock ends | all clients end after the faults |
//! | READ COMMITTED has no conflicts | `40001` needs a fault, `40P01`, or a change of the schema |
//! | without faults, no lock and no snapshot is lost | no error says so once the run is calm |

mod client;
mod ledger;
mod steps;

use std::cell::RefCell;
use std::future::poll_fn;
use std::pin::pin;
use std::rc::Rc;

use simulator::timed::{MILLIS, SECONDS};
use simulator::{HistoryVerdict, Plan};
use spanner_sql::Database;

use super::executor::Task;
use super::history::History;
use super::link::{Link, Shared};
use super::mix::{pick, some};
use super::sessions::Application;
use client::{Client, Level};
use ledger::Ledger;
use steps::Step;

/// The time after the last fault within which ranges find their leaders.
const RECOVERY: u64 = 3 * SECONDS;

/// The time for which clients go on after that.
const CALM: u64 = 3 * SECONDS;

const RETRY_PAUSE: u64 = 50 * MILLIS;

/// The choices of a run. A repeated choice is more likely.
#[derive(Clone)]
pub struct Levels {
    levels: Vec<Level>,
    steps: Vec<Step>,
    /// The most steps of a transaction.
    length: u64,
    /// The longest pause between two transactions, in nanoseconds.
    pause: u64,
    /// The time from which no fault excuses an error.
    calm_from: u64,
    ledger: Rc<RefCell<Ledger>>,
}

impl Levels {
    pub fn draw(world: &Shared, plan: &Plan) -> Levels {
        use Level::{Committed, Repeatable, Serializable};
        world.lock().history.ignores_ages = true;
        let random = &mut world.lock().random;
        let mut steps = some(random, &Step::ALL);
        steps.push(pick(random, &[Step::Transfer, Step::Read]));
        let mut levels = some(random, &[Committed, Committed, Repeatable, Serializable]);
        levels.push(pick(random, &[Committed, Repeatable, Serializable]));
        Levels {
            levels,
            steps,
            length: pick(random, &[1, 2, 4]),
            pause: pick(random, &[30, 100, 300]) * MILLIS,
            calm_from: plan.heal + RECOVERY,
            ledger: Rc::default(),
        }
    }

    /// Runs random transactions until the run has been calm for a while, and then reads all tables.
    async fn run(&self, number: usize, link: &Link, database: &Database) {
        let now = || link.world.lock().clock.now;
        let connect = || {
            let level = pick(&mut link.world.lock().random, &self.levels);
            Client::connect(number, level, link, database, &self.ledger, self.calm_from)
        };
        while !self.ledger.borrow().has_tables {
            if connect().create_tables().await.is_ok() {
                self.ledger.borrow_mut().has_tables = true;
            }
            link.wait(RETRY_PAUSE).await;
        }
        let mut client = connect();
        while now() < self.calm_from + CALM {
            let count = 1 + link.draw(self.length);
            let draw = |_| pick(&mut link.world.lock().random, &self.steps);
            let steps = Vec::from_iter((0..count).map(draw));
            client.run(&steps).await;
            if steps.contains(&Step::Family) && !client.must_end {
                // A later change could repair the damage.
                client.run(&[Step::Inspect]).await;
            }
            if client.must_end || link.draw(8) == 0 {
                client = connect();
            }
            link.wait(link.draw(self.pause)).await;
        }
        drop(client);
        while connect().audit().await.is_err() {
            link.wait(RETRY_PAUSE).await;
        }
    }
}

impl Application for Levels {
    fn connect(&self, link: &Link, database: &Database, clients: &[usize]) -> Vec<Task> {
        let start = |&number: &usize| {
            let (levels, link, database) = (self.clone(), link.clone(), database.clone());
            Task::new(async move {
                // A served node has one such task, but the tasks of a run must all end.
                let mut holder = pin!(database.hold_snapshots());
                let mut client = pin!(levels.run(number, &link, &database));
                poll_fn(|context| {
                    let progress = client.as_mut().poll(context);
                    _ = holder.as_mut().poll(context);
                    progress
                })
                .await
            })
        };
        clients.iter().map(start).collect()
    }

    fn check(&self, history: &History) -> HistoryVerdict {
        match self.ledger.borrow().violation.clone().or(history.violation.clone()) {
            Some(violation) => HistoryVerdict::Violated(violation),
            None => HistoryVerdict::Holds,
        }
    }
}
