//! Three real nodes of GFS on a network that fails in the middle of an operation.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use exhibit::{Exhibit, Lab};
use gfs::Mutant;
use gfs::lab::{Action, Answer, Request, Server};
use model::{Choices, Effect, Moment, NodeId, Out, Process, Random};

pub const NODES: usize = 3;

/// The time for which a fault lasts. A write gives up after 0.4 s, or with an odd seed after 1 s.
const OUTAGE: Duration = Duration::from_millis(600);

/// The time in which the nodes elect a master and hear from each other again.
const RECOVERY: Duration = Duration::from_millis(1500);

/// The loss of the messages on some links.
#[derive(Clone, Copy, Debug)]
pub struct Fault {
    /// The number of messages that still arrive.
    pub after: u64,
    /// One bit for each sender and receiver.
    pub links: u64,
}

pub struct Cluster {
    nodes: Vec<Server>,
    out: Out<Server>,
    now: Moment,
    timers: BTreeMap<(NodeId, <Server as Process>::Timer), Moment>,
    packets: VecDeque<(NodeId, NodeId, <Server as Process>::Message)>,
    fault: Option<(Fault, Moment)>,
    answers: BTreeMap<u64, Answer>,
    last_id: u64,
}

impl Cluster {
    pub fn new(seed: u64, mutant: Option<Mutant>) -> Cluster {
        let mut lab = Lab::<Server> { mutant, ..Lab::new(NODES) };
        lab.own.patience = if seed.is_multiple_of(2) { 8 } else { 20 };
        let mut cluster = Cluster {
            nodes: NodeId::first(NODES).map(|node| Server::process(&lab, node)).collect(),
            out: Out::new(Choices::Seeded(Random::new(seed))),
            now: Moment::ZERO,
            timers: BTreeMap::new(),
            packets: VecDeque::new(),
            fault: None,
            answers: BTreeMap::new(),
            last_id: 0,
        };
        NodeId::first(NODES).for_each(|node| cluster.step(node, Server::start));
        cluster.run_for(RECOVERY);
        cluster
    }

    /// Returns the answer to an action. After a failure, it waits until nothing is in flight.
    pub fn call(&mut self, node: NodeId, action: Action, fault: Option<Fault>) -> Answer {
        self.fault = fault.map(|fault| (fault, self.now + OUTAGE));
        self.last_id += 1;
        let request = Request { id: self.last_id, action };
        self.step(node, |server, out| server.request(request, out));
        let limit = self.now + Duration::from_secs(60);
        while !self.answers.contains_key(&request.id) {
            assert!(self.now < limit, "{request} gets no answer");
            self.next();
        }
        let answer = self.answers.remove(&request.id).unwrap();
        if self.fault.take().is_some() && !matches!(answer, Answer::Written(_)) {
            self.run_for(RECOVERY);
        }
        answer
    }

    fn run_for(&mut self, time: Duration) {
        let end = self.now + time;
        while self.now < end {
            self.next();
        }
    }

    fn next(&mut self) {
        if let Some((from, to, message)) = self.packets.pop_front() {
            if from == to || !self.drops(from, to) {
                self.step(to, |server, out| server.message(from, message, out));
            }
            return;
        }
        let (&(node, timer), &due) = self.timers.iter().min_by_key(|(_, due)| **due).unwrap();
        self.timers.remove(&(node, timer));
        self.now = due;
        self.step(node, |server, out| server.timer(timer, out));
    }

    fn drops(&mut self, from: NodeId, to: NodeId) -> bool {
        let Some((fault, end)) = &mut self.fault else { return false };
        if fault.after > 0 {
            fault.after -= 1;
            return false;
        }
        self.now < *end && fault.links >> (from.index() * NODES + to.index()) & 1 == 1
    }

    fn step(&mut self, node: NodeId, run: impl FnOnce(&mut Server, &mut Out<Server>)) {
        self.out.set_now(self.now);
        run(&mut self.nodes[node.index()], &mut self.out);
        self.nodes[node.index()].flush(&mut self.out);
        while !self.out.is_empty() {
            for effect in Vec::from_iter(self.out.drain()) {
                self.carry_out(node, effect);
            }
            self.nodes[node.index()].flush(&mut self.out);
        }
    }

    fn carry_out(&mut self, node: NodeId, effect: Effect<Server>) {
        match effect {
            Effect::Send(to, message) | Effect::SendDurable(to, message) => {
                self.packets.push_back((node, to, message))
            }
            // Each node has another timeout, so that elections end.
            Effect::Set(timer, range) => {
                let share = (range.end - range.start) * u32::from(node.0) / NODES as u32;
                self.timers.insert((node, timer), self.now + range.start + share);
            }
            Effect::Cancel(timer) => _ = self.timers.remove(&(node, timer)),
            Effect::Indicate(response) => _ = self.answers.insert(response.id, response.answer),
            Effect::Save(_) => {}
        }
    }
}

/// Returns the links from and to a node.
pub fn links_of(node: usize) -> u64 {
    let both = |other: usize| 1 << (node * NODES + other) | 1 << (other * NODES + node);
    (0..NODES).map(both).fold(0, |all, links| all | links)
}
