//! Nodes in virtual time, on a network that a test controls.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use dynamo::Node;
use dynamo::key::{Key, Layout};
use dynamo::node::{Call, Message, Mutant, Reply, Settings, Timer};
use dynamo::request::{Action, Answer, BundleOutcome, Consistency, Outcome, Quorum, Request};
use dynamo::roster::{Description, Member, Roster, Stage};
use dynamo::store::Record;
use model::{Choices, Effect, Moment, NodeId, Out, Process, Random};
use served::{Connection, Input, Output};

/// The milliseconds within which nodes notice a partition, or catch up after it.
pub const CALM: u64 = 3_000;

/// The default R and W.
pub const USUAL: (u8, u8) = (2, 2);

#[derive(Clone)]
pub struct Cluster {
    nodes: Vec<Node>,
    /// The nodes before their first start.
    fresh: Vec<Node>,
    /// The nodes that reach only each other.
    pub side: Vec<NodeId>,
    /// Whether the messages of that side still reach the others.
    pub is_side_heard: bool,
    /// The node whose records never become durable.
    pub unsynced: Option<NodeId>,
    /// The node whose messages and timers wait.
    pub paused: Option<NodeId>,
    /// The node that neither gets messages from others nor reaches them.
    pub isolated: Option<NodeId>,
    /// Two nodes that do not reach each other.
    pub broken_link: Option<[NodeId; 2]>,
    /// A sender and a receiver whose messages are lost. The opposite ones arrive.
    pub lost_direction: Option<[NodeId; 2]>,
    /// The senders and receivers whose messages wait.
    pub held_links: Vec<[NodeId; 2]>,
    /// The node whose time of day is a minute ahead.
    pub ahead: Option<NodeId>,
    /// Returns the milliseconds that a message takes, unless it is lost between two nodes.
    pub delay: fn(&Message) -> Option<u64>,
    /// Changes each message as it arrives.
    pub alter: fn(&mut Message),
    pub sent: Vec<Message>,
    pub warnings: Vec<String>,
    /// The nodes that have asked to stop. They go on running.
    pub exited: Vec<NodeId>,
    /// The most bytes that one step has saved.
    pub largest_step: usize,
    /// The records that each step has saved, if any.
    pub frames: Vec<(NodeId, Vec<Record>)>,
    now: u64,
    steps: u64,
    timers: BTreeMap<(NodeId, Timer), u64>,
    /// The messages with their senders and receivers, by their times and their places in `sent`.
    in_flight: BTreeMap<(u64, usize), (NodeId, NodeId, Message)>,
    /// The messages that wait for the paused node, or in a held link.
    held: BTreeMap<(u64, usize), (NodeId, NodeId, Message)>,
    outcomes: BTreeMap<u64, Outcome>,
    pub bundle_outcomes: BTreeMap<u64, BundleOutcome>,
}

impl Cluster {
    /// Returns nodes that are ready.
    pub fn new(count: usize, settings: Settings, mutant: Option<Mutant>) -> Cluster {
        let describe =
            |node| Description { peers: format!("http://{node}"), ..settings.description.clone() };
        let member =
            |it| (it, Member { stage: Stage::Active, version: 0, description: describe(it) });
        let roster = Roster(NodeId::first(count).map(member).collect());
        let node = |me| {
            let own = Settings { description: describe(me), layout: Layout::SMALL, ..settings };
            Node::new(me, roster.clone(), own, mutant)
        };
        let mut cluster = Cluster {
            nodes: NodeId::first(count).map(node).collect(),
            fresh: NodeId::first(count).map(node).collect(),
            side: Vec::new(),
            is_side_heard: false,
            unsynced: None,
            paused: None,
            held: BTreeMap::new(),
            isolated: None,
            broken_link: None,
            lost_direction: None,
            held_links: Vec::new(),
            ahead: None,
            delay: |_| Some(1),
            alter: |_| {},
            sent: Vec::new(),
            warnings: Vec::new(),
            exited: Vec::new(),
            largest_step: 0,
            frames: Vec::new(),
            now: 1_000_000,
            steps: 0,
            timers: BTreeMap::new(),
            in_flight: BTreeMap::new(),
            outcomes: BTreeMap::new(),
            bundle_outcomes: BTreeMap::new(),
        };
        NodeId::first(count).for_each(|node| cluster.step(node, Node::start));
        cluster.run(2_000);
        cluster
    }

    /// Returns a sole founder, and nodes that have not joined it. Their messages are ignored.
    pub fn with_sole_founder(count: usize) -> Cluster {
        let mut cluster = Cluster::new(count, Settings::default(), None);
        cluster.timers.clear();
        cluster.in_flight.clear();
        cluster.frames.clear();
        for me in NodeId::first(count) {
            let has_joined = me != NodeId(0);
            let stage = if has_joined { Stage::Invited } else { Stage::Active };
            let mut roster = cluster.fresh[me.index()].store().roster().clone();
            roster.0.retain(|node, _| [NodeId(0), me].contains(node));
            roster.0.values_mut().for_each(|member| member.stage = stage);
            let description = roster.0[&me].description.clone();
            let settings =
                Settings { description, has_joined, layout: Layout::SMALL, ..Settings::default() };
            cluster.fresh[me.index()] = Node::new(me, roster, settings, None);
            cluster.restart(me);
        }
        cluster.run(2_000);
        cluster
    }

    pub fn node(&self, node: NodeId) -> &Node {
        &self.nodes[node.index()]
    }

    /// Returns the preference list of a key.
    pub fn preference(&self, name: &str) -> Vec<NodeId> {
        self.nodes[0].ring().preference(Layout::SMALL.partition(key(name).place())).into()
    }

    /// Returns whether a node stores any version of a key.
    pub fn stores(&self, node: NodeId, name: &str) -> bool {
        self.node(node).store().get(&key(name)).0.is_some_and(|it| !it.is_empty())
    }

    /// Sends a command with R and W, and returns its number. `&` joins the commands of a
    /// transaction, and `_` stands for a space within a word.
    pub fn send(&mut self, node: NodeId, (read, write): (u8, u8), line: &str) -> u64 {
        let words = |line: &str| {
            Vec::from_iter(line.split(' ').map(|it| Bytes::from(it.replace('_', " "))))
        };
        let commands = Vec::from_iter(line.split(" & ").map(words));
        let key = Key::new(0, commands[0][1].clone());
        let action = match &commands[0][..] {
            [name, _, value] if name == "dynamo.put" => {
                Action::Put(Default::default(), value.clone())
            }
            _ => Action::Commands(commands),
        };
        let consistency = Consistency { read, write, quorum: Quorum::Sloppy };
        let call = Call::Execute(Request { key, action, consistency, past: None }.into());
        self.call(node, call)
    }

    /// Starts a node again with an empty disk.
    pub fn wipe(&mut self, node: NodeId) {
        self.frames.retain(|(owner, _)| *owner != node);
        self.restart(node);
    }

    /// Starts a node again from its durable records.
    pub fn restart(&mut self, node: NodeId) {
        let mut new = self.fresh[node.index()].clone();
        let frames = self.frames.iter().filter(|(owner, _)| *owner == node);
        frames.flat_map(|(_, records)| records).for_each(|it| new.recover(it.clone()));
        self.nodes[node.index()] = new;
        self.step(node, Node::start);
    }

    /// Asks a node to stop. It runs on after its exit, until the test disconnects it.
    pub fn ask_to_stop(&mut self, node: NodeId) {
        self.step(node, |it, out| it.request(Input::Stop, out));
    }

    /// Replaces the log of a node by a checkpoint.
    pub fn checkpoint(&mut self, node: NodeId) {
        self.frames.retain(|(owner, _)| *owner != node);
        let records = self.nodes[node.index()].store().records();
        self.frames.extend(records.map(|record| (node, vec![record])));
    }

    /// Cuts these nodes off from the others, and waits until all have noticed that.
    pub fn split(&mut self, side: &[NodeId]) {
        self.side = side.into();
        self.run(CALM);
    }

    /// Cuts a node off and ends its connections, which the others notice at once.
    pub fn disconnect(&mut self, node: NodeId) {
        self.side = vec![node];
        self.announce_connections();
    }

    /// Tells each node that it is connected to those on its side.
    pub fn announce_connections(&mut self) {
        self.announce_connections_to(&Vec::from_iter(NodeId::first(self.nodes.len())));
    }

    /// Tells only some nodes. The others find out by silence.
    pub fn announce_connections_to(&mut self, nodes: &[NodeId]) {
        for node in nodes.iter().copied() {
            let is_linked = |it: &NodeId| self.side.contains(it) == self.side.contains(&node);
            let linked = NodeId::first(self.nodes.len()).filter(|it| *it != node && is_linked(it));
            let input = Input::Connection(Connection::Connected(linked.collect()));
            self.step(node, |it, out| it.request(input, out));
        }
    }

    /// Ends all faults, and checks that the replicas converge.
    #[track_caller]
    pub fn heal(&mut self) {
        self.paused = None;
        self.broken_link = None;
        self.held_links.clear();
        self.delay = |_| Some(1);
        self.split(&[]);
        self.assert_is_at_rest();
    }

    /// Makes a call, and returns its number.
    pub fn call(&mut self, node: NodeId, call: Call) -> u64 {
        let id = self.steps;
        self.step(node, |it, out| it.request(Input::Call { id, call }, out));
        id
    }

    /// Runs until a command has its reply or its failure, and returns that.
    pub fn reply(&mut self, id: u64) -> String {
        match self.outcome(id) {
            Ok(Answer::Replies(replies, _)) => replies[0].to_string(),
            other => format!("{other:?}"),
        }
    }

    pub fn has_outcome(&self, id: u64) -> bool {
        self.outcomes.contains_key(&id)
    }

    /// Runs until a request has its outcome, and returns that.
    pub fn outcome(&mut self, id: u64) -> Outcome {
        loop {
            match self.outcomes.remove(&id) {
                Some(outcome) => return outcome,
                None => self.run(1),
            }
        }
    }

    pub fn ask(&mut self, node: NodeId, quorums: (u8, u8), line: &str) -> String {
        let id = self.send(node, quorums, line);
        self.reply(id)
    }

    /// Lets so many milliseconds pass.
    pub fn run(&mut self, millis: u64) {
        let paused = self.paused;
        if paused.is_none() {
            self.in_flight.append(&mut self.held);
        }
        for _ in 0..millis {
            self.now += 1;
            while let Some(due) = self.in_flight.first_entry().filter(|it| it.key().0 <= self.now) {
                let (time, (from, to, mut message)) = due.remove_entry();
                (self.alter)(&mut message);
                let is_linked = self.isolated.is_none_or(|it| it != from && it != to)
                    && self.broken_link.is_none_or(|it| it != [from, to] && it != [to, from])
                    && self.lost_direction != Some([from, to])
                    && (self.side.contains(&from) == self.side.contains(&to)
                        || self.is_side_heard && self.side.contains(&from));
                if paused == Some(to) || self.held_links.contains(&[from, to]) {
                    self.held.insert(time, (from, to, message));
                } else if from == to || is_linked {
                    self.step(to, |node, out| node.message(from, message, out));
                }
            }
            while let Some((&(node, timer), _)) = self
                .timers
                .iter()
                .find(|((node, _), due)| **due <= self.now && paused != Some(*node))
            {
                self.timers.remove(&(node, timer));
                self.step(node, |node, out| node.timer(timer, out));
            }
        }
    }

    /// Checks that all primaries have the same versions, and that nothing else is left.
    #[track_caller]
    pub fn assert_is_at_rest(&self) {
        assert_eq!(Node::check_at_rest(&Vec::from_iter(&self.nodes)), Ok(()));
    }

    pub fn step(&mut self, node: NodeId, run: impl FnOnce(&mut Node, &mut Out<Node>)) {
        self.steps += 1;
        let (mut out, mut saved) = (Out::new(Choices::Seeded(Random::new(self.steps))), Vec::new());
        out.set_now(Moment::ZERO + Duration::from_millis(self.now));
        if self.ahead == Some(node) {
            out.set_time_of_day(out.now() + Duration::from_secs(60));
        }
        run(&mut self.nodes[node.index()], &mut out);
        for effect in out.drain() {
            match effect {
                Effect::Save(_) | Effect::SendDurable(..) if self.unsynced == Some(node) => {}
                Effect::Send(to, message) | Effect::SendDurable(to, message) => {
                    let plain = match &message {
                        Message::BesideRival(answer) | Message::AfterRival(answer) => answer,
                        other => other,
                    };
                    if let Some(delay) = (self.delay)(plain).or((to == node).then_some(1)) {
                        let due = (self.now + delay, self.sent.len());
                        self.in_flight.insert(due, (node, to, message.clone()));
                    }
                    self.sent.push(message);
                }
                Effect::Save(record) => saved.push(record),
                Effect::Indicate(Output::Reply { id, reply: Reply::Outcome(outcome) }) => {
                    self.outcomes.insert(id, outcome);
                }
                Effect::Indicate(Output::Reply { id, reply: Reply::Bundle(outcome) }) => {
                    self.bundle_outcomes.insert(id, outcome);
                }
                Effect::Set(timer, span) => {
                    let due = self.now + (span.start.as_millis() as u64).max(1);
                    self.timers.insert((node, timer), due);
                }
                Effect::Cancel(timer) => _ = self.timers.remove(&(node, timer)),
                Effect::Indicate(Output::Warning { text, .. }) => self.warnings.push(text),
                Effect::Indicate(Output::Exit(_)) => self.exited.push(node),
                Effect::Indicate(_) => {}
            }
        }
        let bytes = |it: &Record| if let Record::Update(update) = it { update.bytes() } else { 0 };
        self.largest_step = self.largest_step.max(saved.iter().map(bytes).sum());
        self.frames.extend((!saved.is_empty()).then_some((node, saved)));
    }
}

fn key(name: &str) -> Key {
    Key::new(0, name.to_string().into())
}
