//! The store over Multi-Paxos instead of Raft: the same replica, machine and clients.

use ::model::{Invariant, NodeId, Random};
use exhibit::theory::Measure;
use exhibit::{Card, Lab, Pinned};
use protocols_order::lab::MultiPaxosLimits;
use protocols_order::multi_paxos::{MultiPaxos, Mutant, Setup};
use replica::lab::ExhibitedMachine;
use simulator::{Faults, SystemModel};

use super::{
    Compared, Ordered, StoreClients, StoreLimits, StoreOver, StoreRequest, costs, draw_request,
    machines_agree, requests, weight,
};

impl ExhibitedMachine<MultiPaxos<Ordered>> for Compared {
    type Clients = StoreClients;
    type Parameters = (MultiPaxosLimits, StoreLimits);

    const CARD: Card = Card {
        name: "store-multi-paxos",
        what: "the served store, replicated by Multi-Paxos instead of Raft",
        file: "platform/replica/src/replica/mod.rs",
        source: "Schneider 1990; van Renesse, Altinbuken 2015",
        ..Card::USUAL
    };
    const PINNED: Pinned = Pinned {
        // The simulation of `multi-paxos` catches the others, without the work of a store.
        runs: &[
            ("early-p1a", 80),
            ("early-p1b", 0),
            ("early-p2b", 80),
            ("fewer-promises", 20),
            ("fewer-acceptors", 10),
            ("accept-lower-ballot", 0),
            ("lowest-ballot", 0),
            ("leave-gaps", 0),
            ("deliver-other-ballot", 0),
            ("unconfirmed-read", 0),
            ("read-before-adopted", 0),
            ("decide-once", 20),
        ],
        sizes: &[1, 3, 5],
        sound: 30,
        ..Pinned::USUAL
    };

    fn replica(
        (order, own): &Self::Parameters,
        mutant: Option<Mutant>,
        node: NodeId,
        nodes: usize,
    ) -> StoreOver<MultiPaxos<Ordered>> {
        let order = order.node(Setup { weight_of: weight, mutant, ..Setup::new(node, nodes) });
        own.replica(node, nodes, &Default::default(), order)
    }

    fn theory(nodes: usize) -> Vec<Measure> {
        costs::with_majorities(&Lab::<StoreOver<MultiPaxos<Ordered>>>::new(nodes).into())
    }

    fn model(_: &Self::Parameters, nodes: usize) -> SystemModel {
        SystemModel { faults: Faults::LostDisks, ..SystemModel::consensus(nodes) }
    }

    fn invariants() -> Vec<Invariant<StoreOver<MultiPaxos<Ordered>>>> {
        machines_agree()
    }

    fn requests(node: NodeId) -> Vec<StoreRequest> {
        requests(node)
    }

    fn request(_: &Self::Parameters, _: usize, count: u64, random: &mut Random) -> StoreRequest {
        draw_request(count, random)
    }
}
