//! The model of the fence in the lab.

use std::collections::BTreeMap;

use checker::{Bounds, Flushing};
use exhibit::theory::Measure;
use exhibit::{Card, Exhibit, Lab, Pinned, Standalone, parameters, shortest, state_space};
use model::{Event, Mark, NodeId, Protocol, Random};
use monitors::Monitor;
use simulator::{Faults, SystemModel};

use super::costs;
use super::wire::{Message, Mutant, Request, Response, Values};
use super::{FenceNode, GFS, MASTER};

/// Checks that a read has every write that any client had seen when the read began.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct NoLostWrites {
    seen: Values,
    /// What was seen at the start of each read in progress.
    reads: BTreeMap<u64, Values>,
}

impl Monitor<Request, Response> for NoLostWrites {
    fn requested(&mut self, _: NodeId, request: &Request) {
        if let Request::Read(id) = request {
            self.reads.insert(*id, self.seen.clone());
        }
    }

    fn indicated(&mut self, _: NodeId, response: &Response) -> Result<(), String> {
        match response {
            Response::Written(id) => _ = self.seen.0.insert(*id),
            Response::Unknown(id) => _ = self.reads.remove(id),
            Response::Read(id, values) => {
                let before = self.reads.remove(id).unwrap_or_default();
                if let Some(lost) = before.0.difference(&values.0).next() {
                    return Err(format!(
                        "#{id} has read {values}, but #{lost} was written before."
                    ));
                }
                self.seen.0.extend(&values.0);
            }
        }
        Ok(())
    }
}

impl Protocol for FenceNode {
    type Mutant = Mutant;

    const MARKS: &'static [Mark<Self>] = &[
        Mark {
            name: "a write is replayed",
            seen: |event, _| match event {
                Event::Message(_, Message::Records(_, records)) => !records.0.is_empty(),
                _ => false,
            },
        },
        Mark {
            name: "a server learns that it has lost its lock",
            seen: |event, _| matches!(event, Event::Message(_, Message::Lost(_))),
        },
    ];
}

parameters! {
    /// The requests of an exploration. The servers take turns with them.
    pub struct Usage {
        /// The number of writes.
        writes: u8 = 1,
        /// The number of reads.
        reads: u8 = 3,
    }
}

impl Exhibit for FenceNode {
    type Family = Standalone<NoLostWrites>;
    type Parameters = Usage;

    const CARD: Card = Card {
        name: "bigtable-fence",
        what: "the lock, the commit log and the recovery of one tablet",
        file: "systems/bigtable/core/src/lab/fence/mod.rs",
        source: "Chang et al. 2006",
        nodes: 4,
        sizes: (3, 6),
        ..Card::USUAL
    };
    const GROWING: &'static [&'static str] = &["writes", "reads"];
    const PINNED: Pinned = Pinned {
        states: &[
            state_space!(nodes = 4, settings = "reads=2", states = 8_019, depth = 32),
            state_space!(nodes = 4, states = 39_670, depth = 34),
        ],
        steps: &[
            shortest!(mutant = "no-fence", nodes = 4, steps = 22),
            shortest!(mutant = "checks-first", nodes = 4, steps = 24),
            shortest!(mutant = "late-commit", nodes = 4, settings = "writes=2", steps = 31),
        ],
        // Only explorations catch the mutants that need a message to be late at one exact step.
        runs: &[("no-fence", 20), ("checks-first", 0), ("late-commit", 0)],
        sound: 20,
        sizes: &[3, 4, 5],
        ..Pinned::USUAL
    };

    fn process(lab: &Lab<Self>, _: NodeId) -> Self {
        FenceNode { mutant: lab.mutant, ..FenceNode::default() }
    }

    /// M and G stand for replicated services. A server that gives up stands for one that crashes.
    fn model(lab: &Lab<Self>) -> SystemModel {
        SystemModel {
            faults: Faults::None,
            most: 0,
            core: lab.nodes,
            ..SystemModel::consensus(lab.nodes)
        }
    }

    fn requests(lab: &Lab<Self>, node: NodeId) -> Vec<Request> {
        let (writes, reads) = (u64::from(lab.own.writes), u64::from(lab.own.reads));
        let own = (1..=writes + reads)
            .filter(|id| 2 + (id - 1) % (lab.nodes as u64 - 2) == u64::from(node.0));
        own.map(|id| if id <= writes { Request::Write(id) } else { Request::Read(id) }).collect()
    }

    fn request(_: &Lab<Self>, node: NodeId, id: u64, random: &mut Random) -> Option<Request> {
        (node > GFS)
            .then(|| if random.chance(1, 2) { Request::Write(id) } else { Request::Read(id) })
    }

    fn bounds(_: &Lab<Self>) -> Bounds {
        Bounds { timeouts: Some(2), flushing: Flushing::Eager, ..Bounds::default() }
    }

    fn node_name(_: &Lab<Self>, node: NodeId) -> Option<String> {
        Some(match node {
            MASTER => "M".into(),
            GFS => "G".into(),
            server => format!("S{}", server.0 - 1),
        })
    }

    const THEORY_SIZES: &'static [usize] = &[4];

    fn theory(nodes: usize) -> Vec<Measure> {
        costs::measures(&Lab::<Self>::new(nodes).into())
    }
}
