//! Clients that call the nodes while faults occur, and record what they see.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use model::{NodeId, NodeSet, Random};
use tokio::time::{sleep, timeout};

use super::any_client::{AnyClient, ClientKind};
use super::history::History;
use crate::system::client::CallError;

/// The pause of a client after a failure. Each write that fails makes the check harder.
const RETRY_DELAY: Duration = Duration::from_millis(50);

/// The share of calls after which a client moves to another node: one in this many.
const CALLS_PER_NODE: u64 = 20;

/// What clients do. Each sends one call at a time.
pub struct Workload<'a> {
    /// The client addresses of all nodes.
    pub nodes: Vec<SocketAddr>,
    pub kind: &'a ClientKind,
    pub history: &'a History,
    pub clients: u64,
    /// The time between a response and the client's next call.
    pub think_time: Duration,
    /// The time for which a client waits for a response.
    pub timeout: Duration,
    pub seed: u64,
}

/// One client with its connection.
struct Session {
    number: u64,
    node: NodeId,
    connection: Option<Box<dyn AnyClient>>,
    random: Random,
}

impl Workload<'_> {
    /// Lets all clients write and read at random nodes until `stop` is set.
    pub async fn run(&self, stop: &AtomicBool) {
        let client = async |number| {
            let first = NodeId((number % self.nodes.len() as u64) as u16);
            let mut session = self.session(number, first);
            while !stop.load(Ordering::Relaxed) {
                let operations =
                    if session.random.chance(1, 2) { self.kind.writes } else { self.kind.reads };
                let has_succeeded = self.call(&mut session, operations).await;
                if !has_succeeded || session.random.chance(1, CALLS_PER_NODE) {
                    session.node = NodeId(session.random.below(self.nodes.len() as u64) as u16);
                    session.connection = None;
                }
                sleep(self.think_time).await;
            }
        };
        join_all((0..self.clients).map(client)).await;
    }

    /// Writes and then reads through each of these nodes, until that has worked everywhere. Returns
    /// how long it took, or the nodes that did not answer in time.
    pub async fn use_every_node(
        &self,
        nodes: NodeSet,
        within: Duration,
    ) -> Result<Duration, NodeSet> {
        let began = Instant::now();
        let probe = async |node: NodeId| {
            let mut session = self.session(self.clients + u64::from(node.0), node);
            for operations in [self.kind.writes, self.kind.reads] {
                while !self.call(&mut session, operations).await {
                    if began.elapsed() > within {
                        return Some(node);
                    }
                }
            }
            None
        };
        let missing: NodeSet =
            join_all(nodes.iter().map(probe)).await.into_iter().flatten().collect();
        if missing.is_empty() { Ok(began.elapsed()) } else { Err(missing) }
    }

    fn session(&self, number: u64, node: NodeId) -> Session {
        let random = Random::child(self.seed, &format!("client {number}"));
        Session { number, node, connection: None, random }
    }

    /// Makes and records a call of one of these operations. Returns whether it has a result.
    async fn call(&self, session: &mut Session, operations: &[&'static str]) -> bool {
        let Session { number, node, connection, random } = session;
        if connection.is_none() {
            let connected =
                timeout(self.timeout, (self.kind.connect)(self.nodes[node.index()])).await;
            *connection = connected.ok().and_then(Result::ok);
        }
        if let Some(client) = connection {
            let operation = operations[random.below(operations.len() as u64) as usize];
            let call = self
                .history
                .record_call(*number, *node, |it| (self.kind.draw)(operation, it, random));
            let (why, is_invalid) = match timeout(self.timeout, client.call(&call)).await {
                Ok(Ok(value)) => {
                    self.history.record_response(
                        *number,
                        &value,
                        self.kind.writes.contains(&operation),
                    );
                    return true;
                }
                Ok(Err(CallError::Refused(why))) => (why, false),
                Ok(Err(CallError::Broken(error))) => (error.to_string(), false),
                Ok(Err(CallError::Invalid(what))) => (what, true),
                Err(_) => ("no response in time".into(), false),
            };
            self.history.record_failure(*number, &why, is_invalid);
        }
        // A late response must not be taken for that of the next call.
        *connection = None;
        sleep(RETRY_DELAY).await;
        false
    }
}
