//! Three nodes in virtual time, whose messages take no time.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use bytes::Bytes;
use dynamo_consistent::lab::Node;
use dynamo_consistent::{Action, Batch, Call, Outcome, Response, Store};
use exhibit::{Exhibit, Lab};
use model::{Choices, Effect, Moment, NodeId, Out, Process, Protocol, Random};
use served::{Input, Output};

pub const NODES: usize = 3;
pub const HOUR: Duration = Duration::from_secs(3_600);

#[derive(Default)]
pub struct Cluster {
    nodes: Vec<Node>,
    now: Duration,
    /// The time of day of each node at the start.
    pub clocks: [Duration; NODES],
    timers: BTreeMap<(NodeId, <Node as Process>::Timer), Duration>,
    messages: VecDeque<(NodeId, NodeId, <Node as Process>::Message)>,
    /// Two nodes that cannot read each other's clocks.
    apart: Vec<NodeId>,
    outcomes: BTreeMap<u64, Outcome>,
    snapshot: Option<Box<Store>>,
    /// The commands that followers have forwarded.
    pub forwarded: usize,
    /// The calls without an outcome. An id may occur several times.
    open: Vec<u64>,
    last_call: u64,
    steps: u64,
}

impl Cluster {
    pub fn new(clocks: [Duration; NODES], apart: &[NodeId]) -> Cluster {
        let mut lab = Lab::<Node>::new(NODES);
        lab.own.old_format = true;
        lab.own.reads_clocks = true;
        let nodes = NodeId::first(NODES).map(|node| Node::process(&lab, node)).collect();
        let mut cluster = Cluster { nodes, clocks, apart: apart.into(), ..Cluster::default() };
        for node in NodeId::first(NODES) {
            cluster.step(node, Node::start);
        }
        cluster.run();
        cluster
    }

    pub fn ask(&mut self, node: NodeId, line: &'static str) -> String {
        self.ask_in(0, node, line)
    }

    pub fn ask_in(&mut self, database: u8, node: NodeId, line: &'static str) -> String {
        match self.call_together(node, vec![pipeline(database, line)]).remove(0) {
            Outcome::Done { replies, .. } => replies[0].to_string(),
            Outcome::Aborted(reply) => reply.to_string(),
        }
    }

    /// Lets batches arrive before one flush, and returns their outcomes.
    pub fn call_together(&mut self, node: NodeId, batches: Vec<Batch>) -> Vec<Outcome> {
        let first = self.last_call + 1;
        self.last_call += batches.len() as u64;
        self.open.extend(first..=self.last_call);
        self.step(node, |node, out| {
            for (id, batch) in (first..).zip(batches) {
                node.request(Input::Call { id, call: Call::Execute(batch) }, out);
            }
        });
        self.run();
        (first..=self.last_call).map(|id| self.outcomes.remove(&id).unwrap()).collect()
    }

    /// Gives a node a call, and delivers no message yet.
    pub fn offer(&mut self, node: NodeId, id: u64, batch: Batch) {
        self.open.push(id);
        let input = Input::Call { id, call: Call::Execute(batch) };
        self.step(node, |node, out| node.request(input, out));
    }

    pub fn check_invariants(&self) -> Result<(), String> {
        let nodes = Vec::from_iter(&self.nodes);
        Node::INVARIANTS.iter().try_for_each(|invariant| (invariant.holds)(&nodes))
    }

    /// Returns the memory of the keys of a node.
    pub fn data_bytes(&mut self, node: NodeId) -> usize {
        self.last_call += 1;
        let input = Input::Call { id: self.last_call, call: Call::Snapshot };
        self.step(node, |node, out| node.request(input, out));
        let store = self.snapshot.take().unwrap();
        store.values().map(|(_, name, value)| value.memory(name.len())).sum()
    }

    /// Lets two seconds pass.
    pub fn run(&mut self) {
        let end = self.now + Duration::from_secs(2);
        while self.now < end {
            while let Some((from, to, message)) = self.messages.pop_front() {
                let is_apart = self.apart == [from, to] || self.apart == [to, from];
                if !(is_apart && matches!(message, replica::Message::Forward(_))) {
                    self.step(to, |node, out| node.message(from, message, out));
                }
            }
            let next = self.timers.iter().min_by_key(|(_, due)| **due).unwrap().0.clone();
            self.now = self.timers.remove(&next).unwrap();
            let (node, timer) = next;
            self.step(node, |node, out| node.timer(timer, out));
        }
    }

    fn step(&mut self, node: NodeId, run: impl FnOnce(&mut Node, &mut Out<Node>)) {
        self.steps += 1;
        let mut out = Out::new(Choices::Seeded(Random::new(self.steps)));
        out.set_now(Moment::ZERO + self.now);
        out.set_time_of_day(out.now() + self.clocks[node.index()]);
        run(&mut self.nodes[node.index()], &mut out);
        self.nodes[node.index()].flush(&mut out);
        for effect in out.drain() {
            match effect {
                Effect::Send(to, message) | Effect::SendDurable(to, message) => {
                    if let replica::Message::Forward(commands) = &message {
                        // Readings of clocks travel in the same message.
                        self.forwarded +=
                            commands.iter().filter(|it| it.to_string().contains(';')).count();
                    }
                    self.messages.push_back((node, to, message));
                }
                Effect::Set(timer, span) => {
                    self.timers.insert((node, timer), self.now + span.start);
                }
                Effect::Cancel(timer) => _ = self.timers.remove(&(node, timer)),
                Effect::Indicate(Output::Reply { id, reply: Response::Outcome(outcome) }) => {
                    let place = self.open.iter().position(|it| *it == id);
                    self.open.remove(place.expect("Each call has one outcome."));
                    self.outcomes.insert(id, outcome);
                }
                Effect::Indicate(Output::Reply { reply: Response::Snapshot(store), .. }) => {
                    self.snapshot = Some(store);
                }
                _ => {}
            }
        }
    }
}

/// Returns the batch with the commands between semicolons.
pub fn pipeline(database: u8, lines: &str) -> Batch {
    let words = |line: &str| line.split(' ').map(|word| Bytes::from(word.to_string())).collect();
    Batch::new(database, lines.split("; ").map(|line| Action::Command(words(line))).collect())
}
