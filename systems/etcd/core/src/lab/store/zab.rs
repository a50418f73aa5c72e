//! The store over Zab instead of Raft: the same replica, machine and clients.

use ::model::{Invariant, NodeId, NodeSet, Random};
use exhibit::theory::Measure;
use exhibit::{Card, Lab, Pinned};
use protocols_order::lab::ZabLimits;
use protocols_order::zab::{Mutant, Setup, Zab};
use replica::lab::ExhibitedMachine;
use simulator::{Faults, SystemModel};

use super::{
    Compared, MemberChanges, Ordered, StoreClients, StoreLimits, StoreOver, StoreRequest, costs,
    draw_request, machines_agree, requests, weight,
};

impl ExhibitedMachine<Zab<Ordered>> for Compared {
    type Clients = StoreClients;
    type Parameters = ((ZabLimits, StoreLimits), MemberChanges);

    const CARD: Card = Card {
        name: "store-zab",
        what: "the served store, replicated by Zab instead of Raft",
        file: "platform/replica/src/replica/mod.rs",
        source: "Schneider 1990; Junqueira, Reed, Serafini 2011",
        ..Card::USUAL
    };
    const PINNED: Pinned = Pinned {
        // The simulation or the stories of `zab` catch those with 0, without the work of a store.
        runs: &[
            ("epoch-before-history", 0),
            ("early-ack-leader", 0),
            ("early-ack", 32),
            ("promise-twice", 0),
            ("compare-zxids-only", 0),
            ("skip-truncation", 0),
            ("early-broadcast", 0),
            ("accept-gap", 10),
            ("unconfirmed-read", 0),
            ("cut-damaged-log", 60),
        ],
        sizes: &[1, 3, 5],
        sound: 30,
        ..Pinned::USUAL
    };

    fn replica(
        ((order, own), _): &Self::Parameters,
        mutant: Option<Mutant>,
        node: NodeId,
        nodes: usize,
    ) -> StoreOver<Zab<Ordered>> {
        let mut setup = Setup::new(node, NodeSet::first(nodes));
        (setup.weight_of, setup.mutant) = (weight, mutant);
        own.replica(node, nodes, &Default::default(), order.node(setup))
    }

    fn theory(nodes: usize) -> Vec<Measure> {
        costs::with_majorities(&Lab::<StoreOver<Zab<Ordered>>>::new(nodes).into())
    }

    fn model((_, members): &Self::Parameters, nodes: usize) -> SystemModel {
        let model = SystemModel::consensus(nodes);
        // Any node may be the only voter when faults heal.
        let core = if members.changes { nodes } else { model.core };
        SystemModel { faults: Faults::LostDisks, core, ..model }
    }

    fn invariants() -> Vec<Invariant<StoreOver<Zab<Ordered>>>> {
        machines_agree()
    }

    fn requests(node: NodeId) -> Vec<StoreRequest> {
        requests(node)
    }

    fn request(
        (_, members): &Self::Parameters,
        nodes: usize,
        count: u64,
        random: &mut Random,
    ) -> StoreRequest {
        members.draw(nodes, count, random).unwrap_or_else(|| draw_request(count, random))
    }
}
