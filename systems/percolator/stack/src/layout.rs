//! Which node runs which system, and the founders of the two replicated ones.

use std::ops::Range;

use model::{NodeId, NodeSet};
use protocols_order::raft::{self, Leases, Raft};
use replica::{Command, Machine, Member, Setup};

/// The number of nodes of GFS, and of the store.
pub const REPLICAS: u16 = 3;

pub const GFS: Range<u16> = 0..REPLICAS;
pub const LOCKS: Range<u16> = GFS.end..GFS.end + REPLICAS;
pub const CLIENTS: Range<u16> = LOCKS.end..LOCKS.end + 2;

/// The system that a node runs.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Role {
    Gfs,
    Locks,
    Client,
    Tablets,
}

impl Role {
    pub fn of(NodeId(number): NodeId) -> Role {
        if GFS.contains(&number) {
            Role::Gfs
        } else if LOCKS.contains(&number) {
            Role::Locks
        } else if CLIENTS.contains(&number) {
            Role::Client
        } else {
            Role::Tablets
        }
    }

    pub fn name(self) -> &'static str {
        match self {
            Role::Gfs => "GFS",
            Role::Locks => "lock service",
            Role::Client => "client",
            Role::Tablets => "tablet server",
        }
    }
}

/// Returns the tablet servers among this many nodes.
pub fn tablet_servers(nodes: usize) -> Range<u16> {
    CLIENTS.end..nodes as u16
}

/// Returns the node after this one among some, and after the last the first.
pub fn next(NodeId(number): NodeId, among: &Range<u16>) -> NodeId {
    NodeId(if among.contains(&(number + 1)) { number + 1 } else { among.start })
}

/// Returns the founders of a replicated system, as its members number them.
pub fn founders() -> NodeSet {
    NodeSet::first(REPLICAS.into())
}

/// Returns the place of a founder in its cluster.
pub fn setup(seat: NodeId) -> Setup {
    let member = |node: NodeId| Member {
        name: node.to_string(),
        peers: vec![format!("http://{node}:1")],
        clients: vec![format!("{node}:2")],
        is_learner: false,
    };
    Setup::founder(seat, founders().iter().map(member).collect())
}

/// Returns the Raft of a founder as a node serves it, with the timers of the textbook.
pub fn raft<M: Machine>(seat: NodeId) -> Raft<Command<M::Command>> {
    Raft::new(raft::Setup {
        weight_of: |command: &Command<M::Command>| M::weight(&command.body),
        has_pre_vote: true,
        leases: Leases::Respected,
        saves_commit: true,
        ..raft::Setup::new(seat, REPLICAS.into())
    })
}
