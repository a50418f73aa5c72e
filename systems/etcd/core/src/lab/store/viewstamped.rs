//! The store over Viewstamped Replication instead of Raft: the same replica, machine and clients.

use ::model::{Invariant, NodeId, Random};
use exhibit::theory::Measure;
use exhibit::{Card, Lab, Pinned};
use protocols_viewstamped::lab::Limits;
use protocols_viewstamped::{Mutant, Setup, Viewstamped};
use replica::lab::ExhibitedMachine;
use simulator::{Faults, SystemModel};

use super::{
    Compared, Ordered, StoreClients, StoreLimits, StoreOver, StoreRequest, costs, draw_request,
    machines_agree, requests, weight,
};

impl ExhibitedMachine<Viewstamped<Ordered>> for Compared {
    type Clients = StoreClients;
    type Parameters = (Limits, StoreLimits);

    const CARD: Card = Card {
        name: "store-viewstamped",
        what: "the served store, replicated by Viewstamped Replication instead of Raft",
        file: "platform/replica/src/replica/mod.rs",
        source: "Schneider 1990; Liskov, Cowling 2012",
        ..Card::USUAL
    };
    const PINNED: Pinned = Pinned {
        // The runs and stories of `viewstamped` catch the others. The last three do nothing here,
        // because these nodes have disks.
        runs: &[
            ("early-prepare-ok", 0),
            ("early-do-view-change", 0),
            ("fewer-copies", 0),
            ("fewer-reports", 0),
            ("longest-log", 0),
            ("repeated-start-view", 0),
            ("resume-as-primary", 0),
            ("truncating-transfer", 0),
            ("unconfirmed-read", 0),
            ("early-read", 0),
            ("forgotten-view-change", 0),
            ("no-nonce", 0),
            ("no-recovery", 0),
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
    ) -> StoreOver<Viewstamped<Ordered>> {
        let order = order.node(Setup { weight_of: weight, mutant, ..Setup::new(node, nodes) });
        own.replica(node, nodes, &Default::default(), order)
    }

    fn theory(nodes: usize) -> Vec<Measure> {
        costs::with_majorities(&Lab::<StoreOver<Viewstamped<Ordered>>>::new(nodes).into())
    }

    fn model(_: &Self::Parameters, nodes: usize) -> SystemModel {
        SystemModel { faults: Faults::LostDisks, ..SystemModel::consensus(nodes) }
    }

    fn invariants() -> Vec<Invariant<StoreOver<Viewstamped<Ordered>>>> {
        machines_agree()
    }

    fn requests(node: NodeId) -> Vec<StoreRequest> {
        requests(node)
    }

    fn request(_: &Self::Parameters, _: usize, count: u64, random: &mut Random) -> StoreRequest {
        draw_request(count, random)
    }
}
