//! A toy protocol for tests: n0 sends values to all other nodes as backups, and acknowledges a
//! value as soon as one of them reports that it is stored. The tools must catch its mutants.
#![allow(dead_code, missing_docs, reason = "each test uses a part of it")]

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Display};
use std::time::Duration;

use model::{Event, NodeId, NodeSet, Out, Process, Random};
use monitors::Monitor;
use serde::{Deserialize, Serialize};
use simulator::trace::Epoch;
use simulator::{Failures, Invariant, Mark, Subject};

/// The mutants of the toy protocol.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Mutant {
    /// The sound protocol.
    None,
    /// Reports that a value is stored before it is durable.
    Hasty,
    /// Never resends a request.
    Quiet,
    /// Panics when a node stores a third value.
    Brittle,
    /// Stores values but never reports it.
    Mute,
    /// Does not save values above 100.
    Forgetful,
    /// Never returns from a request.
    Endless,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Put(pub u64);

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Message {
    Store(u64),
    Stored(u64),
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Response {
    Acked { value: u64, by: NodeId },
    Recovered(BTreeSet<u64>),
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Retry;

impl Display for Put {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Put {}", self.0)
    }
}

impl Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self:?}")
    }
}

impl Display for Response {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Response::Acked { value, by } => write!(f, "Acked {value} by {by}"),
            Response::Recovered(values) => write!(f, "Recovered {values:?}"),
        }
    }
}

impl Display for Retry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("retry")
    }
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Backup {
    me: NodeId,
    nodes: usize,
    mutant: Mutant,
    stored: BTreeSet<u64>,
    /// At n0: the values that are not yet acknowledged.
    open: BTreeSet<u64>,
}

impl Backup {
    fn send_store(&self, value: u64, out: &mut Out<Self>) {
        for node in NodeId::first(self.nodes).skip(1) {
            out.send(node, Message::Store(value));
        }
    }
}

impl Process for Backup {
    type Request = Put;
    type Indication = Response;
    type Message = Message;
    type Timer = Retry;
    type Record = Put;

    fn recover(&mut self, record: Put) {
        self.stored.insert(record.0);
    }

    fn records(&self) -> Vec<Put> {
        self.stored.iter().copied().map(Put).collect()
    }

    fn start(&mut self, out: &mut Out<Self>) {
        out.indicate(Response::Recovered(self.stored.clone()));
    }

    fn request(&mut self, request: Put, out: &mut Out<Self>) {
        if self.me != NodeId(0) {
            return;
        }
        if self.mutant == Mutant::Endless {
            loop {
                std::thread::park();
            }
        }
        self.open.insert(request.0);
        self.send_store(request.0, out);
        if self.mutant != Mutant::Quiet {
            out.set(Retry, Duration::from_millis(50)..Duration::from_millis(100));
        }
    }

    fn message(&mut self, from: NodeId, message: Message, out: &mut Out<Self>) {
        match message {
            Message::Store(value) => {
                let is_saved = self.mutant != Mutant::Forgetful || value <= 100;
                if self.stored.insert(value) && is_saved {
                    out.save(Put(value));
                }
                assert!(
                    self.mutant != Mutant::Brittle || self.stored.len() < 3,
                    "A third value was stored."
                );
                match self.mutant {
                    Mutant::Hasty => out.send(from, Message::Stored(value)),
                    Mutant::Mute => {}
                    _ => out.send_durable(from, Message::Stored(value)),
                }
            }
            Message::Stored(value) => {
                if self.open.remove(&value) {
                    out.indicate(Response::Acked { value, by: from });
                }
            }
        }
    }

    fn timer(&mut self, Retry: Retry, out: &mut Out<Self>) {
        for &value in &self.open {
            self.send_store(value, out);
        }
        if !self.open.is_empty() {
            out.set(Retry, Duration::from_millis(50)..Duration::from_millis(100));
        }
    }
}

/// Checks that every acknowledged value survives a restart, and that after healing, every value is
/// acknowledged unless n0 has crashed since its request.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Durability {
    acked: BTreeMap<NodeId, BTreeSet<u64>>,
    unacknowledged: BTreeSet<u64>,
}

impl Monitor<Put, Response> for Durability {
    fn requested(&mut self, node: NodeId, request: &Put) {
        if node == NodeId(0) {
            self.unacknowledged.insert(request.0);
        }
    }

    fn indicated(&mut self, node: NodeId, indication: &Response) -> Result<(), String> {
        match indication {
            Response::Acked { value, by } => {
                self.acked.entry(*by).or_default().insert(*value);
                self.unacknowledged.remove(value);
                Ok(())
            }
            Response::Recovered(values) => {
                let lost = self.acked.get(&node).and_then(|acked| acked.difference(values).next());
                lost.map_or(Ok(()), |lost| {
                    Err(format!("{node} lost {lost}, which is acknowledged."))
                })
            }
        }
    }

    fn crashed(&mut self, node: NodeId) {
        if node == NodeId(0) {
            self.unacknowledged.clear();
        }
    }

    fn check_liveness(&self, _: NodeSet) -> Result<(), String> {
        match self.unacknowledged.first() {
            Some(value) => Err(format!("{value} is not acknowledged.")),
            None => Ok(()),
        }
    }
}

#[derive(Clone, Debug)]
pub struct Toy {
    pub nodes: usize,
    pub mutant: Mutant,
    /// Whether the toy claims the false invariant that no node stores more than one value.
    pub claim: bool,
}

impl Toy {
    pub fn new(nodes: usize, mutant: Mutant) -> Toy {
        Toy { nodes, mutant, claim: false }
    }
}

impl Subject for Toy {
    type Process = Backup;
    type Monitor = Durability;

    fn name(&self) -> &'static str {
        "toy"
    }

    fn nodes(&self) -> usize {
        self.nodes
    }

    fn process(&self, me: NodeId) -> Backup {
        let Toy { nodes, mutant, .. } = *self;
        Backup { me, nodes, mutant, stored: BTreeSet::new(), open: BTreeSet::new() }
    }

    fn monitor(&self) -> Durability {
        Durability { acked: BTreeMap::new(), unacknowledged: BTreeSet::new() }
    }

    fn invariants(&self) -> Vec<Invariant<Backup>> {
        let holds = |nodes: &[&Backup]| match nodes.iter().find(|node| node.stored.len() > 1) {
            Some(node) => Err(format!("{} stores more than one value.", node.me)),
            None => Ok(()),
        };
        let claim = Invariant { name: "one value", holds };
        if self.claim { vec![claim] } else { Vec::new() }
    }

    /// Returns the number of stored values as the epoch; n0 counts as the leader.
    fn epoch(&self, node: &Backup) -> Option<Epoch> {
        Some(Epoch { number: node.stored.len() as u64, leads: node.me == NodeId(0) })
    }

    fn marks(&self) -> Vec<Mark<Backup>> {
        vec![
            Mark {
                name: "n0 sends again",
                seen: |event, node| matches!(event, Event::Timer(_)) && !node.open.is_empty(),
            },
            Mark { name: "an impossible event", seen: |_, _| false },
        ]
    }

    fn requests(&self, node: NodeId) -> Vec<Put> {
        if node == NodeId(0) { vec![Put(1), Put(2), Put(10)] } else { Vec::new() }
    }

    fn request(&self, _: NodeId, count: u64, _: &mut Random) -> Option<Put> {
        Some(Put(count))
    }

    fn failures(&self) -> Failures {
        Failures { core: self.nodes, ..Failures::all(self.nodes) }
    }

    fn resized(&self, nodes: usize) -> Option<Toy> {
        (nodes >= 2).then(|| Toy { nodes, ..self.clone() })
    }
}
