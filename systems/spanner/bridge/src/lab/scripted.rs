//! Clients that run one random script after another, and agree with the reference model.

use std::collections::BTreeSet;

use model::Random;
use simulator::HistoryVerdict;
use simulator::timed::MILLIS;
use spanner_sql::{Database, Limits, code};

use super::author::Author;
use super::connection::Connection;
use super::executor::Task;
use super::history::{Answer, History, Step, Told};
use super::link::{Link, Shared};
use super::mix::{Mix, Subject, pick};
use super::reference::State;
use super::replay;
use super::script::{Block, Script};
use super::sessions::{Application, Sessions};
use super::statement::Statement;

/// The most transactions of a history. Their unique values stay below those of sequences, and a
/// fast network does not use up the time that other mixes need.
const MAX_TRANSACTIONS: usize = 400;

const RETRY_PAUSE: u64 = 50 * MILLIS;

pub struct Scripted {
    mix: Mix,
    limits: Limits,
    /// The isolation level of all clients.
    level: &'static str,
}

impl Scripted {
    pub fn start(
        mut random: Random,
        mix: Mix,
        nodes: usize,
        count: usize,
        level: &'static str,
    ) -> Sessions {
        let mut limits = Limits::default();
        match random.below(16) {
            0 => limits.statement_bytes = pick(&mut random, &[400, 1_000]),
            1 => limits.transaction_bytes = pick(&mut random, &[1_000, 3_000]),
            2 => limits.node_bytes = 4_000,
            _ => {}
        }
        let shared = Shared::new(random);
        let mut world = shared.lock();
        world.has_small_limits = limits != Limits::default();
        world.history.has_primary_keys = mix.has_primary_keys();
        world.history.draws.may_repeat = mix.subjects.contains(&Subject::Reset);
        world.history.draws.is_cached = mix.counter > Some(1);
        drop(world);
        Sessions::start(shared, Scripted { mix, limits, level }, nodes, count)
    }
}

impl Application for Scripted {
    fn limits(&self) -> Limits {
        self.limits
    }

    fn connect(&self, link: &Link, database: &Database, clients: &[usize]) -> Vec<Task> {
        let mut random = Random::new(link.world.lock().random.bits());
        let is_narrow = link.node.index() > 0 && random.chance(2, 5);
        let mix = if is_narrow { self.mix.narrow(&mut random) } else { self.mix.clone() };
        let start = |&client: &usize| {
            let connection = Connection::open(link.clone(), database.clone(), client, self.level);
            Task::new(run_client(client, connection, link.clone(), mix.clone()))
        };
        clients.iter().map(start).collect()
    }

    fn check(&self, history: &History) -> HistoryVerdict {
        replay::check(history, None)
    }
}

/// Runs random transactions until the faults heal, and then reads its tables.
async fn run_client(client: usize, mut connection: Connection, link: Link, mix: Mix) {
    let mut random = Random::new(link.world.lock().random.bits());
    if let Some(cache) = mix.counter {
        let script = Script::plain(Block::Single, vec![Statement::CreateCounter(cache)]);
        insist(&mut connection, &link, &script).await;
    }
    let mut seen = State::default();
    while !link.world.lock().has_healed {
        let number = link.world.lock().history.transactions.len();
        if number < MAX_TRANSACTIONS {
            let state = link.world.lock().history.recent.clone();
            let script = Author::new(&mix, &mut random, number, state.clone()).script(&seen);
            seen = state;
            connection.run(&script).await;
        }
        // A client that goes on at once finds the caches as its last transaction has left them.
        let pause = pick(&mut random, &[0, mix.pause, mix.pause]);
        link.wait(random.below(pause)).await;
    }
    let own_table = mix.tables[client % mix.tables.len()];
    let tables = if client == 0 { mix.tables } else { vec![own_table] };
    for table in BTreeSet::from_iter(tables) {
        insist(&mut connection, &link, &Script::audit(table, &mix.shapes)).await;
    }
}

/// Repeats a transaction until no fault or conflict ends it.
async fn insist(connection: &mut Connection, link: &Link, script: &Script) {
    loop {
        let number = connection.run(script).await;
        let is_done = {
            let transaction = &link.world.lock().history.transactions[number];
            let is_final = |it: &Step| match it.answer {
                Answer::Failure(code) => {
                    code == code::OUT_OF_MEMORY && script.block != Block::Single
                }
                _ => matches!(it.answer, Answer::Error(_)),
            };
            transaction.told == Told::Committed || transaction.steps.iter().any(is_final)
        };
        if is_done {
            return;
        }
        link.wait(RETRY_PAUSE).await;
    }
}
