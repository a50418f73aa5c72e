//! Tests of the connections between peers: several nodes in one thread with one poll, on loopback.

mod exchange;
mod invalid_connections;
mod logins;
mod pins;
mod tokens;

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use mio::{Events, Poll};
use model::NodeId;
use node::peers::{PeerEvent, Peers};

const CLUSTER: u64 = 0xc0ffee;

/// The number of poll tokens of each node.
const TOKENS: usize = Peers::REQUIRED_TOKENS;

/// The time after which a test that waits for an event fails.
const TIMEOUT: Duration = Duration::from_secs(60);

/// The most time that passes for the nodes in one iteration, so a busy machine causes no timeout.
const MAX_STEP: Duration = Duration::from_millis(50);

/// Nodes that share one thread and one poll.
struct TestCluster {
    poll: Poll,
    poll_events: Events,
    addresses: Vec<SocketAddr>,
    nodes: Vec<Option<Peers>>,
    /// The frames that each node has received.
    received: Vec<Vec<(NodeId, Vec<u8>)>>,
    events: Vec<PeerEvent>,
    /// The nodes that process no events: they are up but do not read.
    paused: Vec<usize>,
    /// The time that the nodes see.
    now: Instant,
    is_clock_stopped: bool,
}

impl TestCluster {
    /// Creates a cluster of `count` nodes, none of them started.
    fn new(count: usize) -> TestCluster {
        TestCluster {
            poll: Poll::new().unwrap(),
            poll_events: Events::with_capacity(256),
            addresses: (0..count).map(|_| ports::reserve_address()).collect(),
            nodes: (0..count).map(|_| None).collect(),
            received: vec![Vec::new(); count],
            events: Vec::new(),
            paused: Vec::new(),
            now: Instant::now(),
            is_clock_stopped: false,
        }
    }

    /// Starts a cluster of `count` nodes and waits until all are connected.
    fn connected(count: usize) -> TestCluster {
        let mut cluster = TestCluster::new(count);
        (0..count).for_each(|index| cluster.start(index));
        cluster.until("all are connected", |cluster| {
            let all = count - 1;
            cluster
                .nodes
                .iter()
                .flatten()
                .all(|node| (node.counters().connected, node.counters().accepted) == (all, all))
        });
        cluster
    }

    fn start(&mut self, index: usize) {
        let peers = (0..self.addresses.len())
            .filter(|other| *other != index)
            .map(|other| (NodeId(other as u16), self.addresses[other].into()))
            .collect();
        let registry = self.poll.registry().try_clone().unwrap();
        let tokens = index * TOKENS..(index + 1) * TOKENS;
        let (me, address) = (NodeId(index as u16), self.addresses[index]);
        self.nodes[index] =
            Some(Peers::new(me, CLUSTER, address, peers, registry, tokens).unwrap());
    }

    fn stop(&mut self, index: usize) {
        self.nodes[index] = None;
    }

    fn node(&mut self, index: usize) -> &mut Peers {
        self.nodes[index].as_mut().expect("The node is running.")
    }

    fn send(&mut self, from: usize, to: usize, payload: &[u8]) {
        self.node(from).send(NodeId(to as u16), |out| out.extend_from_slice(payload));
    }

    /// Runs one iteration of the event loop.
    fn run_iteration(&mut self) {
        let began = Instant::now();
        let now = self.now;
        let mut sleep = MAX_STEP;
        for node in self.nodes.iter_mut().flatten() {
            node.flush();
            if let Some(at) = node.tick(now) {
                sleep = sleep.min(at.saturating_duration_since(now));
            }
            self.events.extend(node.take_events());
        }
        self.poll.poll(&mut self.poll_events, Some(sleep)).unwrap();
        if !self.is_clock_stopped {
            self.now += began.elapsed().min(MAX_STEP);
        }
        for event in &self.poll_events {
            let index = event.token().0 / TOKENS;
            if self.paused.contains(&index) {
                continue;
            }
            let received = &mut self.received[index];
            if let Some(node) = &mut self.nodes[index] {
                let mut deliver = |from, payload: &[u8]| received.push((from, payload.to_vec()));
                node.process_event(event, &mut deliver);
            }
        }
    }

    /// Runs until `done` returns true. `what` completes "waited too long until ...".
    fn until(&mut self, what: &str, mut done: impl FnMut(&mut TestCluster) -> bool) {
        let start = Instant::now();
        while !done(self) {
            assert!(start.elapsed() < TIMEOUT, "waited too long until {what}: {:?}", self.events);
            self.run_iteration();
        }
    }
}
