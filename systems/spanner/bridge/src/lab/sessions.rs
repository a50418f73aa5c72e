//! The clients of one history. Each runs one transaction after another, as its seed decides.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use model::{NodeId, Random};
use simulator::catch_panic;
use simulator::timed::MILLIS;
use spanner_sql::{Database, Limits, Sizes, code};

use super::author::Author;
use super::connection::Connection;
use super::executor::Task;
use super::history::{Answer, Step, Told};
use super::host::Request;
use super::link::{Link, Shared};
use super::mix::{Mix, Subject, pick};
use super::reference::State;
use super::script::{Block, Script};
use super::statement::Statement;

/// The most transactions of a history. Their unique values stay below those of sequences, and a
/// fast network does not use up the time that other mixes need.
const MAX_TRANSACTIONS: usize = 400;

const RETRY_PAUSE: u64 = 50 * MILLIS;

/// Served sessions on some nodes.
pub struct Sessions {
    pub world: Shared,
    mix: Mix,
    limits: Limits,
    nodes: usize,
    /// The number of clients. They take the nodes in turn.
    count: usize,
    /// The isolation level of all clients.
    level: &'static str,
    /// The task of each client that is connected and has not ended.
    tasks: BTreeMap<usize, Task>,
    databases: Vec<Database>,
}

impl Sessions {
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
        let (tasks, databases) = Default::default();
        let mut sessions =
            Sessions { world: shared, mix, limits, nodes, count, level, tasks, databases };
        NodeId::first(nodes).for_each(|node| sessions.connect(node));
        sessions
    }

    /// Starts SQL on a node, with empty caches, and connects its clients.
    pub fn connect(&mut self, node: NodeId) {
        let link = Link { world: self.world.clone(), node };
        let mut random = Random::new(self.world.lock().random.bits());
        let mut sizes = Sizes::default();
        sizes.page_rows = pick(&mut random, &[1, 2, 3, sizes.page_rows, sizes.page_rows]);
        sizes.packet_bytes = pick(&mut random, &[1, 50, sizes.packet_bytes, sizes.packet_bytes]);
        sizes.templates = pick(&mut random, &[4, sizes.templates, sizes.templates]);
        sizes.catalog_queries =
            pick(&mut random, &[1, sizes.catalog_queries, sizes.catalog_queries]);
        sizes.reserved_values =
            pick(&mut random, &[2, sizes.reserved_values, sizes.reserved_values]);
        sizes.logged_bytes = pick(&mut random, &[0, 200, sizes.logged_bytes, sizes.logged_bytes]);
        let database = Database::with_sizes(Arc::new(link.clone()), self.limits, sizes);
        let is_narrow = node.index() > 0 && random.chance(2, 5);
        let mix = if is_narrow { self.mix.narrow(&mut random) } else { self.mix.clone() };
        for client in (node.index()..self.count).step_by(self.nodes) {
            let connection = Connection::open(link.clone(), database.clone(), client, self.level);
            let task = run_client(client, connection, link.clone(), mix.clone());
            self.tasks.insert(client, Task::new(task));
        }
        self.databases.push(database);
    }

    /// Drops the sessions of a node, and the calls that it has not got.
    pub fn crash(&mut self, node: NodeId) {
        self.tasks.retain(|client, _| client % self.nodes != node.index());
        let mut world = self.world.lock();
        world.outbox.retain(|(to, _)| *to != node);
        world.lockers.retain(|(at, _), _| *at != node);
    }

    pub fn has_work(&self) -> bool {
        !self.world.lock().outbox.is_empty() || self.tasks.values().any(Task::is_woken)
    }

    /// Runs the clients until one has a request for its node, or all wait.
    pub fn next_request(&mut self) -> Option<(NodeId, Request)> {
        loop {
            if let Some(request) = self.world.lock().outbox.pop_front() {
                return Some(request);
            }
            let woken = || self.tasks.iter().filter(|(_, task)| task.is_woken());
            let place = match woken().count() {
                0 => return None,
                1 => 0,
                count => self.world.lock().random.below(count as u64) as usize,
            };
            let client = *woken().nth(place)?.0;
            self.poll(client);
        }
    }

    pub fn have_ended(&self) -> bool {
        self.tasks.is_empty()
    }

    /// Checks that all clients have ended, and that their sessions have left no memory counted.
    pub fn check_end(&self) -> Result<(), String> {
        if let Some(client) = self.tasks.keys().next() {
            let history = &self.world.lock().history;
            let transaction = &history.transactions[history.current(*client)];
            return Err(format!("A client never ends. {transaction}"));
        }
        match self.databases.iter().map(Database::held_bytes).max() {
            Some(bytes @ 1..) => Err(format!("A node without sessions counts {bytes} bytes.")),
            _ => Ok(()),
        }
    }

    fn poll(&mut self, client: usize) {
        self.world.lock().client = client;
        let task = self.tasks.get_mut(&client).expect("It was woken.");
        match catch_panic(|| task.poll()) {
            Ok(false) => return,
            Ok(true) => {}
            Err(panic) => {
                let history = &mut self.world.lock().history;
                history.report(history.current(client), &format!("A session panics: {panic}"));
            }
        }
        self.tasks.remove(&client);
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
