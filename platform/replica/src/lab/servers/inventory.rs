//! What the operator and the clients know about the servers.

use model::{NodeId, NodeSet};
use simulator::InterfaceEvent;

use super::disk::Flags;
use super::interface::{Identity, Indication, Stop};

/// The last known state of each server, by address.
pub(super) struct Inventory {
    servers: Vec<Status>,
    /// The number of the cluster: the first one that any server has run in.
    pub cluster: Option<u64>,
    /// The servers that have ever been ready.
    pub have_served: NodeSet,
}

/// The last known state of one server.
#[derive(Clone, Default)]
pub(super) struct Status {
    /// The number of the last restart that it has done, once it has started.
    pub restart: Option<u64>,
    pub flags: Option<Flags>,
    /// The member that it runs.
    pub identity: Option<Identity>,
    pub is_ready: bool,
    /// The addresses to which that member connects.
    pub peers: NodeSet,
    /// The number of questions and changes of its peers since its program started.
    pub progress: u64,
    /// The reason why its program has ended.
    pub stop: Option<Stop>,
}

impl Inventory {
    pub fn new(servers: usize) -> Inventory {
        Inventory {
            servers: vec![Status::default(); servers],
            cluster: None,
            have_served: NodeSet::EMPTY,
        }
    }

    pub fn status(&self, address: NodeId) -> &Status {
        &self.servers[address.index()]
    }

    pub fn addresses(&self) -> impl Iterator<Item = NodeId> + use<> {
        NodeId::first(self.servers.len())
    }

    /// Returns the member of the cluster that a server runs.
    pub fn member_at(&self, address: NodeId) -> Option<NodeId> {
        let identity = self.status(address).identity?;
        (Some(identity.cluster) == self.cluster).then_some(identity.member)
    }

    /// Returns whether a server serves clients as a member of the cluster.
    pub fn is_ready(&self, address: NodeId) -> bool {
        self.status(address).is_ready && self.member_at(address).is_some()
    }

    /// Returns the first server from `first` on that runs a member of the cluster and is wanted.
    pub fn find(&self, first: u64, is_wanted: impl Fn(NodeId) -> bool) -> Option<NodeId> {
        let count = self.servers.len() as u64;
        let mut all = (first..first + count).map(|index| NodeId((index % count) as u16));
        all.find(|address| self.member_at(*address).is_some() && is_wanted(*address))
    }

    pub fn observe<Request, R>(&mut self, event: &InterfaceEvent<Request, Indication<R>>) {
        let Some(status) = event.node().map(|address| &mut self.servers[address.index()]) else {
            return;
        };
        let idle = Status { restart: status.restart, flags: status.flags, ..Status::default() };
        match event {
            InterfaceEvent::Crash(_) => *status = idle,
            &InterfaceEvent::Indication(address, ref indication) => match *indication {
                Indication::Restarted { id, flags } => {
                    *status = Status { restart: Some(id), flags, ..idle };
                }
                Indication::Running(identity) => {
                    *status =
                        Status { identity: Some(identity), progress: status.progress, ..idle };
                    self.cluster.get_or_insert(identity.cluster);
                }
                Indication::Ready { .. } => {
                    status.is_ready = true;
                    self.have_served.insert(address);
                }
                Indication::Asks => status.progress += 1,
                Indication::Peers(ref peers) => {
                    status.peers = peers.iter().copied().collect();
                    status.progress += 1;
                }
                Indication::Stopped(ref stop) => {
                    *status = Status { stop: Some(stop.clone()), ..idle }
                }
                _ => {}
            },
            _ => {}
        }
    }
}
