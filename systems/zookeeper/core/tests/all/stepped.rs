//! A cluster that a test runs one message at a time.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use model::{Choices, Effect, Moment, NodeId, NodeSet, Out, Process, Random};
use protocols_order::zab::{self, Zab};
use replica::{Member, Membership, Replica, Setup};
use served::{Connection, Input, Output};
use zookeeper::server::{Call, Ordered, Reply, Settings};

type Server = zookeeper::Server<Zab<Ordered>>;

const MAX_STEPS: usize = 10_000;

#[derive(Clone)]
pub struct Cluster {
    pub servers: Vec<Server>,
    pub outputs: Vec<(NodeId, Output<Reply>)>,
    /// The node whose messages are dropped, in both directions.
    pub isolated: Option<NodeId>,
    /// The node whose messages and timers wait.
    pub paused: Option<NodeId>,
    /// The time that a message takes to another node.
    pub latency: Duration,
    /// The number of records that all nodes have saved.
    pub saved: usize,
    messages: VecDeque<(Moment, NodeId, NodeId, <Server as Process>::Message)>,
    timers: BTreeMap<(NodeId, <Server as Process>::Timer), Moment>,
    now: Moment,
    /// The moment after which no timer fires.
    horizon: Option<Moment>,
    last_call: u64,
}

fn member(node: NodeId) -> Member {
    Member {
        name: node.to_string(),
        peers: vec![format!("http://{node}:2888")],
        clients: vec![format!("{node}:2181")],
        is_learner: false,
    }
}

fn server(setup: Setup, founders: NodeSet, limit: Duration) -> Server {
    let timeout = Duration::from_millis(150)..Duration::from_millis(300);
    // Each command fills a message, so that a fault can separate any two.
    let order = Zab::new(zab::Setup::served(setup.me, founders, |_| 1 << 20, timeout));
    let replica = Replica::new(setup.me, founders, order);
    let settings = Settings::default();
    Server::new(Membership::new(setup, replica).with_silence_limits(limit, limit), settings)
}

impl Cluster {
    pub fn new(size: usize) -> Cluster {
        Cluster::with_limit(size, Duration::ZERO)
    }

    /// Returns a cluster whose nodes wait this long for silent peers.
    pub fn with_limit(size: usize, limit: Duration) -> Cluster {
        let all = NodeSet::first(size);
        let server =
            |node| server(Setup::founder(node, all.iter().map(member).collect()), all, limit);
        let mut cluster = Cluster {
            servers: all.iter().map(server).collect(),
            outputs: Vec::new(),
            isolated: None,
            paused: None,
            latency: Duration::ZERO,
            saved: 0,
            messages: VecDeque::new(),
            timers: BTreeMap::new(),
            now: Moment::ZERO,
            horizon: None,
            last_call: 0,
        };
        for node in all.iter() {
            cluster.handle(node, Server::start);
        }
        if !limit.is_zero() {
            cluster.connect(all);
        }
        cluster.settle();
        cluster
    }

    /// Tells these nodes that they are connected to each other, and to no further one.
    pub fn connect(&mut self, nodes: NodeSet) {
        for node in nodes.iter() {
            let others = nodes.iter().filter(|other| *other != node).collect();
            self.input(node, Input::Connection(Connection::Connected(others)));
        }
    }

    /// Starts the server of the next member, which the others have added.
    pub fn start_next(&mut self) -> NodeId {
        let node = NodeId(self.servers.len() as u16);
        self.servers.push(server(
            Setup::joiner(node, member(node), Vec::new()),
            NodeSet::EMPTY,
            Duration::ZERO,
        ));
        self.handle(node, Server::start);
        node
    }

    /// Returns the leader of the latest term.
    pub fn leader(&self) -> NodeId {
        self.servers.iter().map(|it| it.member().replica().leader()).max().unwrap().1.unwrap()
    }

    pub fn input(&mut self, node: NodeId, input: Input<Call>) {
        self.handle(node, |server, out| server.request(input, out));
    }

    /// Runs until a call has its reply. It takes no step if the node replies at once.
    pub fn call(&mut self, node: NodeId, call: Call) -> Reply {
        self.last_call += 1;
        self.input(node, Input::Call { id: self.last_call, call });
        self.run_until(|cluster| {
            cluster.outputs.iter().find_map(|(_, output)| match output {
                Output::Reply { id, reply } if *id == cluster.last_call => Some(reply.clone()),
                _ => None,
            })
        })
    }

    /// Runs for long enough to elect a leader and to retry lost requests.
    pub fn settle(&mut self) {
        self.run_for(Duration::from_secs(2));
    }

    pub fn run_for(&mut self, time: Duration) {
        let end = self.now + time;
        // While the leader is paused, the next timer may be far beyond the end.
        self.horizon = self.paused.is_some().then_some(end);
        self.run_until(|cluster| (cluster.now >= end).then_some(()));
        self.horizon = None;
    }

    pub fn run_until<T>(&mut self, mut look: impl FnMut(&mut Cluster) -> Option<T>) -> T {
        for _ in 0..MAX_STEPS {
            if let Some(found) = look(self) {
                return found;
            }
            self.step();
        }
        panic!("The cluster makes no progress.");
    }

    pub fn step(&mut self) {
        let is_awake = |node: NodeId| self.paused != Some(node);
        let timers = self.timers.iter().filter(|((node, _), _)| is_awake(*node));
        let timer = timers.map(|(key, due)| (*key, *due)).min_by_key(|(_, due)| *due);
        let messages = self.messages.iter().enumerate().filter(|(_, it)| is_awake(it.2));
        if let Some((index, arrival)) =
            messages.map(|(index, it)| (index, it.0)).min_by_key(|it| it.1)
            && timer.is_none_or(|(_, due)| arrival <= due.max(self.now))
        {
            let (_, from, to, message) = self.messages.remove(index).unwrap();
            self.now = self.now.max(arrival);
            let is_cut = from != to && self.isolated.is_some_and(|it| it == from || it == to);
            if !is_cut && to.index() < self.servers.len() {
                self.handle(to, |server, out| server.message(from, message, out));
            }
            return;
        }
        let ((node, timer), due) = timer.unwrap();
        if let Some(horizon) = self.horizon.filter(|horizon| *horizon < due) {
            self.now = horizon;
            return;
        }
        self.timers.remove(&(node, timer));
        self.now = self.now.max(due);
        self.handle(node, |server, out| server.timer(timer, out));
    }

    fn handle(&mut self, node: NodeId, run: impl FnOnce(&mut Server, &mut Out<Server>)) {
        let mut out = Out::new(Choices::Seeded(Random::new(node.0.into())));
        out.set_now(self.now);
        let server = &mut self.servers[usize::from(node.0)];
        run(server, &mut out);
        server.flush(&mut out);
        for effect in out.drain() {
            match effect {
                Effect::Send(to, message) | Effect::SendDurable(to, message) => {
                    let latency = if to == node { Duration::ZERO } else { self.latency };
                    self.messages.push_back((self.now + latency, node, to, message));
                }
                Effect::Set(timer, range) => {
                    let stagger = (range.end - range.start) / (1 + u32::from(node.0));
                    self.timers.insert((node, timer), self.now + range.start + stagger);
                }
                Effect::Cancel(timer) => _ = self.timers.remove(&(node, timer)),
                Effect::Indicate(output) => self.outputs.push((node, output)),
                Effect::Save(_) => self.saved += 1,
            }
        }
    }
}
