//! The clients of one history, as tasks on their nodes.

use std::collections::BTreeMap;
use std::sync::Arc;

use model::{NodeId, Random};
use simulator::{HistoryVerdict, catch_panic};
use spanner_sql::{Database, Limits, MemoryFiles, Sizes};

use super::executor::Task;
use super::history::History;
use super::host::Request;
use super::link::{Link, Shared};
use super::mix::pick;

/// What the clients of a history do, and how that is checked.
pub trait Application {
    fn limits(&self) -> Limits {
        Limits::default()
    }

    /// Returns a task for each of the clients of a node that has just started.
    fn connect(&self, link: &Link, database: &Database, clients: &[usize]) -> Vec<Task>;

    fn check(&self, history: &History) -> HistoryVerdict;
}

/// Served sessions on some nodes.
pub struct Sessions {
    pub world: Shared,
    application: Box<dyn Application>,
    nodes: usize,
    /// The number of clients. They take the nodes in turn.
    count: usize,
    /// The task of each client that is connected and has not ended.
    tasks: BTreeMap<usize, Task>,
    databases: Vec<Database>,
    /// The temporary files of all nodes.
    files: MemoryFiles,
}

impl Sessions {
    pub fn start(
        world: Shared,
        application: impl Application + 'static,
        nodes: usize,
        count: usize,
    ) -> Sessions {
        let application = Box::new(application);
        world.lock().databases.resize(nodes, None);
        let (tasks, databases) = Default::default();
        let files = MemoryFiles::new(u64::MAX);
        let mut sessions = Sessions { world, application, nodes, count, tasks, databases, files };
        NodeId::first(nodes).for_each(|node| sessions.connect(node));
        sessions
    }

    /// Starts SQL on a node, with empty caches, and connects its clients.
    pub fn connect(&mut self, node: NodeId) {
        let link = Link { world: self.world.clone(), node, files: self.files.clone() };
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
        sizes.window_bytes = pick(&mut random, &[1, 30, sizes.window_bytes]);
        sizes.work_bytes = pick(&mut random, &[Some(0), Some(300), None, None]);
        sizes.buffer_bytes = pick(&mut random, &[Some(0), Some(500), None, None]);
        sizes.part_keys = pick(&mut random, &[1, 3]);
        sizes.staged_bytes = pick(&mut random, &[None, None, Some(0)]);
        sizes.row_bytes = pick(&mut random, &[0, 8, sizes.row_bytes, sizes.row_bytes]);
        sizes.chunk_bytes = pick(&mut random, &[1, sizes.chunk_bytes]);
        sizes.session_bytes = pick(&mut random, &[Some(0), Some(2000), None, None]);
        let limits = self.application.limits();
        let database = Database::with_sizes(Arc::new(link.clone()), limits, sizes);
        let clients = Vec::from_iter((node.index()..self.count).step_by(self.nodes));
        let tasks = self.application.connect(&link, &database, &clients);
        self.tasks.extend(clients.into_iter().zip(tasks));
        self.world.lock().databases[node.index()] = Some(database.clone());
        self.databases.push(database);
    }

    pub fn check_history(&self) -> HistoryVerdict {
        self.application.check(&self.world.lock().history)
    }

    /// Drops the sessions of a node, and the calls that it has not got.
    pub fn crash(&mut self, node: NodeId) {
        self.tasks.retain(|client, _| client % self.nodes != node.index());
        let mut world = self.world.lock();
        world.databases[node.index()] = None;
        world.outbox.retain(|(to, _)| *to != node);
        world.lockers.retain(|(at, _), _| *at != node);
        world.batches.retain(|(at, _)| *at != node);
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

    /// Checks that all clients have ended, and that their sessions have left no memory or file.
    pub fn check_end(&self) -> Result<(), String> {
        if let Some(client) = self.tasks.keys().next() {
            let history = &self.world.lock().history;
            let transaction = &history.transactions[history.current(*client)];
            return Err(format!("A client never ends. {transaction}"));
        }
        match self.databases.iter().map(Database::held_bytes).max() {
            Some(bytes @ 1..) => Err(format!("A node without sessions counts {bytes} bytes.")),
            _ if self.files.used_bytes() > 0 => Err("A temporary file has no session.".into()),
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

impl Drop for Sessions {
    fn drop(&mut self) {
        self.world.lock().databases.clear();
    }
}
