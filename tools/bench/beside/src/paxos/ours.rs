//! The register as a protocol for this project's checker.

use std::fmt::{self, Display};

use checker::{Bounds, Exploration, Network, ProtocolSystem, Report};
use model::{Event, Never, NodeId, Out, Process};
use monitors::Monitor;
use serde::{Deserialize, Serialize};
use simulator::{Invariant, Mark, Subject};

use super::SERVERS;
use super::machine::{Message, Node, NodeNumber};

/// The register with this number of clients.
#[derive(Clone)]
pub struct Register {
    pub clients: u8,
}

/// Explores all runs. With a lossy network, this checker omits deliveries that change nothing, and
/// a loss is not a step. Stateright does the same with a network that loses nothing. No message is
/// sent twice, so the limit on copies excludes no state.
pub fn explore(register: &Register, threads: usize) -> Report {
    let network = Network::Lossy { copies: u8::MAX };
    let bounds = Bounds { network, ..Bounds::default() };
    Exploration::new(&ProtocolSystem::new(&register.clone().into(), bounds)).threads(threads).run()
}

/// A value that a client has read.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Read(u8);

impl Display for Read {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Read({})", self.0)
    }
}

impl Process for Node {
    type Request = Never;
    type Indication = Read;
    type Message = Message;
    type Timer = Never;
    type Record = Never;

    fn recover(&mut self, record: Never) {
        match record {}
    }

    fn records(&self) -> Vec<Never> {
        Vec::new()
    }

    fn start(&mut self, out: &mut Out<Self>) {
        Node::start(self, |to, message| out.send(node(to), message));
    }

    fn request(&mut self, request: Never, _: &mut Out<Self>) {
        match request {}
    }

    fn message(&mut self, from: NodeId, message: Message, out: &mut Out<Self>) {
        if !self.accepts_message(&message) {
            return;
        }
        if let Message::GetOk(value) = message {
            out.indicate(Read(value));
        }
        self.handle(from.0 as NodeNumber, message, |to, message| out.send(node(to), message));
    }

    fn timer(&mut self, timer: Never, _: &mut Out<Self>) {
        match timer {}
    }
}

fn node(number: NodeNumber) -> NodeId {
    NodeId(u16::from(number))
}

/// Checks that all reads return the same value.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct OneValue {
    read: Option<u8>,
}

impl Monitor<Never, Read> for OneValue {
    fn indicated(&mut self, node: NodeId, read: &Read) -> Result<(), String> {
        match self.read.replace(read.0) {
            Some(other) if other != read.0 => {
                Err(format!("{node} read {}, but {other} was read before.", read.0))
            }
            _ => Ok(()),
        }
    }
}

impl Subject for Register {
    type Process = Node;
    type Monitor = OneValue;

    fn name(&self) -> &'static str {
        "register"
    }

    fn nodes(&self) -> usize {
        usize::from(SERVERS + self.clients)
    }

    fn process(&self, node: NodeId) -> Node {
        Node::new(node.0 as NodeNumber)
    }

    fn monitor(&self) -> OneValue {
        OneValue::default()
    }

    fn invariants(&self) -> Vec<Invariant<Node>> {
        vec![Invariant { name: "one value is chosen", holds: one_is_chosen }]
    }

    fn marks(&self) -> Vec<Mark<Node>> {
        let seen =
            |event: &Event<Node>, _: &Node| matches!(event, Event::Message(_, Message::GetOk(_)));
        vec![Mark { name: "a client read", seen }]
    }
}

fn one_is_chosen(nodes: &[&Node]) -> Result<(), String> {
    let mut chosen = nodes.iter().filter_map(|node| node.chosen());
    let first = chosen.next();
    match chosen.find(|&other| first != Some(other)) {
        Some(other) => Err(format!("{first:?} is chosen, and {other:?} too.")),
        None => Ok(()),
    }
}
