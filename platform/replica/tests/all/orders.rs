//! Clusters on several orders, for stories that hold on each of them.

use model::NodeId;
use model::order::Order;
use protocols_order::multi_paxos::{self, MultiPaxos};
use protocols_order::zab::{self, Zab};
use replica::ReplicatedCommand;

use crate::cluster::{Cluster, Ordered};

pub trait Tested: Order<Command = Ordered, Record: Send, Base: Send> {}

impl<O: Order<Command = Ordered, Record: Send, Base: Send>> Tested for O {}

pub fn raft() -> Cluster {
    Cluster::new(None)
}

pub fn zab() -> Cluster<Zab<Ordered>> {
    Cluster::over(|_, me, founders| {
        let mut setup = zab::Setup::new(me, founders);
        setup.saves_commit = true;
        Zab::new(setup)
    })
}

pub fn multi_paxos() -> Cluster<MultiPaxos<Ordered>> {
    Cluster::over(|_, me, founders| MultiPaxos::new(multi_paxos::Setup::new(me, founders.len())))
}

/// Founds a cluster of three, and returns it with one of its followers.
pub fn with_follower<O: Tested>(cluster: Cluster<O>) -> (Cluster<O>, NodeId) {
    let mut cluster = cluster.found(3);
    cluster.update(ReplicatedCommand::Machine(1));
    let follower = NodeId((cluster.leader().0 + 1) % 3);
    (cluster, follower)
}
