//! The clients of a random run.
//!
//! They run one transaction after another, as the plan's seed decides. The plan's operations split,
//! merge and move the ranges below them.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use model::{NodeId, NodeSet, Random};
use served::Output;
use simulator::timed::MILLIS;
use simulator::{
    Clients, DrawRequest, HistoryVerdict, InterfaceEvent, Operation, Plan, Workload, catch_panic,
};
use spanner::{Advice, Call, Reply};
use spanner_sql::{Database, Limits, code};

use super::connection::Connection;
use super::executor::Task;
use super::history::{Answer, Step};
use super::host::Request;
use super::link::{Link, Shared};
use super::replay;
use super::script::{Author, Mix, Script, pick};
use super::statement::Statement;

/// The most transactions of a run. Their unique values stay below those of sequences, and a fast
/// network does not use up the time that other mixes need.
const MAX_TRANSACTIONS: usize = 400;

const AUDIT_PAUSE: u64 = 50 * MILLIS;

/// Clients with served sessions on all nodes.
#[derive(Default)]
pub struct SqlClients;

struct RunClients {
    world: Shared,
    mix: Mix,
    seed: u64,
    nodes: usize,
    /// The number of clients. They take the nodes in turn.
    count: usize,
    /// The task of each client that is connected and has not ended.
    tasks: BTreeMap<usize, Task>,
    operations: VecDeque<Operation>,
}

impl Workload<Request, Output<Reply>> for SqlClients {
    fn clients<'a>(
        &self,
        plan: &Plan,
        _: DrawRequest<'a, Request>,
    ) -> Box<dyn Clients<Request, Output<Reply>> + 'a> {
        let mut random = Random::child(plan.seed, "sessions");
        let mut clients = RunClients {
            mix: Mix::draw(&mut random),
            count: plan.nodes.max(pick(&mut random, &[3, 4, 6])),
            world: Shared::new(random),
            seed: plan.seed,
            nodes: plan.nodes,
            tasks: BTreeMap::new(),
            operations: plan.operations.iter().copied().collect(),
        };
        NodeId::first(plan.nodes).for_each(|node| clients.connect(node));
        Box::new(clients)
    }
}

impl Clients<Request, Output<Reply>> for RunClients {
    fn next(&self) -> Option<u64> {
        let world = self.world.lock();
        if !world.outbox.is_empty() || self.tasks.values().any(Task::is_woken) {
            // A time at which the clients have already acted would cost them a millisecond.
            return Some(world.clock.now + 1);
        }
        world.clock.next().into_iter().chain(self.operations.front().map(|it| it.at)).min()
    }

    fn act(&mut self, now: u64, _: NodeSet) -> Option<(NodeId, Request)> {
        self.world.lock().clock.advance(now);
        while let Some(operation) = self.operations.pop_front_if(|it| it.at <= now) {
            self.change_range(operation);
        }
        loop {
            if let Some(request) = self.world.lock().outbox.pop_front() {
                return Some(request);
            }
            let woken = self.tasks.iter().filter(|(_, task)| task.is_woken());
            let woken = Vec::from_iter(woken.map(|(client, _)| *client));
            if woken.is_empty() {
                return None;
            }
            let client = pick(&mut self.world.lock().random, &woken);
            self.poll(client);
        }
    }

    fn listens(&self) -> bool {
        true
    }

    fn observe(&mut self, now: u64, event: InterfaceEvent<Request, Output<Reply>>) {
        self.world.lock().clock.advance(now);
        match event {
            InterfaceEvent::Indication(node, Output::Reply { id, reply }) => {
                self.world.lock().take_reply(node, id, reply);
            }
            InterfaceEvent::Crash(node) => {
                self.tasks.retain(|client, _| client % self.nodes != node.index());
                let mut world = self.world.lock();
                world.outbox.retain(|(to, _)| *to != node);
                world.lockers.retain(|(at, _), _| *at != node);
            }
            InterfaceEvent::Restart(node) => self.connect(node),
            _ => {}
        }
    }

    fn healed(&mut self, _: u64, _: NodeSet) {
        self.world.lock().has_healed = true;
    }

    fn check_history(&self) -> HistoryVerdict {
        replay::check(&self.world.lock().history)
    }

    fn settled(&self) -> Result<(), String> {
        let Some(client) = self.tasks.keys().next() else { return Ok(()) };
        let history = &self.world.lock().history;
        Err(format!("A client never ends. {}", history.transactions[history.current(*client)]))
    }
}

impl RunClients {
    /// Starts SQL on a node, with empty caches, and connects its clients.
    fn connect(&mut self, node: NodeId) {
        let link = Link { world: self.world.clone(), node };
        let database = Database::new(Arc::new(link.clone()), Limits::default());
        let mut random = Random::new(self.world.lock().random.bits());
        let is_narrow = node.index() > 0 && random.chance(1, 2);
        let mix = if is_narrow { self.mix.narrow(&mut random) } else { self.mix.clone() };
        for client in (node.index()..self.count).step_by(self.nodes) {
            let connection = Connection::open(link.clone(), database.clone());
            let task = run_client(client, connection, link.clone(), mix.clone());
            self.tasks.insert(client, Task::new(task));
        }
    }

    fn poll(&mut self, client: usize) {
        self.world.lock().client = client;
        let mut task = self.tasks.remove(&client).expect("It was woken.");
        match catch_panic(|| task.poll()) {
            Ok(true) => {}
            Ok(false) => _ = self.tasks.insert(client, task),
            Err(panic) => {
                let history = &mut self.world.lock().history;
                history.report(history.current(client), &format!("A session panics: {panic}"));
            }
        }
    }

    fn change_range(&mut self, operation: Operation) {
        let mut random = Random::child(self.seed, &format!("range {}", operation.count));
        let node = NodeId(random.below(self.nodes as u64) as u16);
        let mut world = self.world.lock();
        let key = world.last_key.clone();
        let call = match random.below(6) {
            0 => Call::Advise(key, Advice::Merge),
            1 => Call::Advise(key, Advice::MoveTo(node)),
            2 | 3 => Call::Advise(key, Advice::LeadAt(node)),
            _ => spanner_keys::Request::Split(key).into(),
        };
        world.send(node, call);
    }
}

/// Runs random transactions until the faults heal, and then reads its tables.
async fn run_client(client: usize, mut connection: Connection, link: Link, mix: Mix) {
    let mut random = Random::new(link.world.lock().random.bits());
    let mut missing = Some(mix.tables[client % mix.tables.len()]);
    while !link.world.lock().has_healed {
        let number = link.world.lock().history.transactions.len();
        if number < MAX_TRANSACTIONS {
            let mut author = Author::new(&mix, &mut random, number);
            let script = match missing {
                Some(table) => author.creation(table),
                None => author.script(),
            };
            connection.run(client, &script).await;
            missing = link.world.lock().history.transactions[number].steps.iter().find_map(absence);
        }
        // A client that goes on at once finds the caches as its last transaction has left them.
        let pause = pick(&mut random, &[0, mix.pause, mix.pause]);
        link.wait(random.below(pause)).await;
    }
    for table in BTreeSet::from_iter(mix.tables) {
        loop {
            let number = connection.run(client, &Script::audit(table)).await;
            let has_failed = |it: &Step| matches!(it.answer, Answer::Failure(_));
            if !link.world.lock().history.transactions[number].steps.iter().any(has_failed) {
                break;
            }
            link.wait(AUDIT_PAUSE).await;
        }
    }
}

/// Returns the table that a change has not found.
fn absence(step: &Step) -> Option<usize> {
    match (&step.statement, &step.answer) {
        (Statement::Change(table, _), Answer::Error(code::UNDEFINED_TABLE)) => Some(*table),
        _ => None,
    }
}
