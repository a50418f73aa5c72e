//! The served store with its Watch, Lock and Election services.

mod clients;
mod connections;
mod costs;
mod guarantees;
mod history;
mod interface;
mod locks;
mod node;
mod streams;

use std::time::Duration;

use clients::ServiceClients;
use exhibit::theory::Measure;
use exhibit::{Card, Exhibit, Family, Lab, Pinned, parameters};
use guarantees::ServiceGuarantees;
use interface::{Call, Request, StreamRequest};
use model::{NodeId, NodeSet, Random};
pub use node::ServiceNode;
use protocols_order::raft::Raft;
use replica::{KEPT_WEIGHT, Limits, Replica};
use simulator::timed::SECONDS;
use simulator::{Scale, SystemModel};

use crate::etcd::{Etcd, Keys};
use crate::lab::store::setup;
use crate::services::{BatchLimits, Watch};

/// The family of stores with watch streams and locks.
pub struct Services;

impl Family<ServiceNode> for Services {
    const NAME: &'static str = "watch";

    type Parameters = ();
    type Monitor = ServiceGuarantees;
    type Workload = ServiceClients;

    fn monitor(lab: &Lab<ServiceNode>) -> ServiceGuarantees {
        ServiceGuarantees::new(lab.own.batches().response_bytes)
    }

    /// Returns a candidate, the release of its lock, and a watcher for every node.
    fn requests(_: &Lab<ServiceNode>, node: NodeId) -> Vec<Request> {
        let id = u64::from(node.0) + 1;
        let watch = StreamRequest::Create(Watch::new(Keys::all(), 2));
        let unlock = Request::Call(100 + id, Call::Unlock(format!("l/{id:x}").into()));
        vec![campaign(id), Request::Stream(id, watch), Request::GiveUp(id), unlock]
    }

    /// Returns a candidate, for drivers without clients.
    fn request(_: &Lab<ServiceNode>, _: NodeId, count: u64, _: &mut Random) -> Option<Request> {
        Some(campaign(count + 1))
    }
}

fn campaign(id: u64) -> Request {
    Request::Call(id, Call::Campaign { name: "l".into(), lease: 0 })
}

parameters! {
    /// The limits of the replica and its watch streams.
    pub struct ServiceLimits {
        /// How many changes one turn reads for lagging watchers.
        events_at_once: usize = BatchLimits::SERVED.changes => [1, 4],
        /// The size in bytes at which a response is complete. It is low, because values are short.
        response_bytes: usize = 16 => [1, BatchLimits::SERVED.response_bytes],
        /// The longest time for which the thread of the watches does not run.
        watch_delay: Duration = Duration::from_millis(2)
            => [Duration::from_millis(30), Duration::from_millis(200)],
        /// The weight of the applied commands that a node keeps for others.
        kept_weight: usize = KEPT_WEIGHT => [1, 300],
    }
}

impl ServiceLimits {
    fn batches(&self) -> BatchLimits {
        let response_bytes = self.response_bytes.max(1);
        let fragmented_bytes = response_bytes.saturating_mul(4);
        BatchLimits { changes: self.events_at_once, response_bytes, fragmented_bytes }
    }
}

impl Exhibit for ServiceNode {
    type Family = Services;
    type Parameters = ServiceLimits;

    const CARD: Card = Card {
        name: "store-services",
        what: "the served store with watch streams, locks and elections",
        file: "systems/etcd/core/src/services/mod.rs",
        source: "etcd v3, API guarantees",
        ..Card::USUAL
    };
    /// The store has too many states.
    const EXPLORED: bool = false;
    const AIMS_FAULTS: bool = true;
    const STEP_SAMPLING: u32 = 16;
    const PINNED: Pinned = Pinned {
        runs: &[("keeps-key", 20), ("stays-blocked", 20)],
        sizes: &[3],
        sound: 10,
        ..Pinned::USUAL
    };

    fn process(lab: &Lab<Self>, node: NodeId) -> Self {
        let limits = Limits { kept_weight: lab.own.kept_weight, ..Limits::default() };
        let order = Raft::new(setup(node, lab.nodes));
        let founders = NodeSet::first(lab.nodes);
        let replica = Replica::with_limits(node, founders, order, Etcd::default(), limits);
        ServiceNode::new(replica, lab.own.batches(), lab.own.watch_delay, lab.mutant)
    }

    fn model(lab: &Lab<Self>) -> SystemModel {
        SystemModel::consensus(lab.nodes)
    }

    fn scale() -> Scale {
        Scale { faults: 6 * SECONDS, settle: 4 * SECONDS, operations: 60, max_faults: 30 }
    }

    const THEORY_SIZES: &'static [usize] = &[3, 5, 7];

    fn theory(nodes: usize) -> Vec<Measure> {
        costs::measures(&Lab::<Self>::new(nodes).into())
    }
}
