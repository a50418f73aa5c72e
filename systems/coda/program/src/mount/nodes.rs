//! The numbers by which the kernel names objects in its requests.
//!
//! The kernel has one size and one set of pages for each *node*. So a file gets a new node when
//! readers keep an old version, and a directory keeps its node when it joins another. All other
//! nodes are the ids of their objects. `stat` always shows the id.

use std::collections::BTreeMap;
use std::sync::Mutex;

use coda::Venus;
use coda::version::Id;
use fuser::INodeNo;
use node::request_queue::lock;

use super::disk::Disk;

/// An id that no object has. Calls with it fail with `ESTALE`, and the kernel looks again.
const STALE: Id = Id(0);

/// The nodes that differ from their ids. They change only under the lock of the cache manager.
#[derive(Default)]
pub struct Nodes(Mutex<Table>);

/// Two maps, of which each is the inverse of the other.
#[derive(Default)]
struct Table {
    ids: BTreeMap<u64, Id>,
    nodes: BTreeMap<Id, u64>,
    spares: u64,
}

impl Nodes {
    /// Returns the id with which the cache manager serves a node.
    pub fn id(&self, node: INodeNo) -> Id {
        let table = lock(&self.0);
        match table.ids.get(&node.0) {
            Some(id) => *id,
            None if table.nodes.contains_key(&Id(node.0)) => STALE,
            None => Id(node.0),
        }
    }

    pub fn node(&self, id: Id) -> INodeNo {
        INodeNo(lock(&self.0).node(id))
    }

    /// Leaves the node of an outdated file to its readers, if the cache manager detaches them.
    pub fn detach_readers(&self, venus: &mut Venus<Disk>, id: Id) {
        let mut table = lock(&self.0);
        let spare = table.next_spare();
        if venus.detach_readers(id, spare) {
            table.hand_over(id, spare);
        }
    }

    /// Gives the node of a directory to the one that it has joined.
    pub fn join(&self, from: Id, to: Id) {
        lock(&self.0).hand_over(from, to);
    }

    /// Forgets the node of detached readers, after the last one has closed.
    pub fn remove(&self, spare: Id) {
        lock(&self.0).remove(spare);
    }
}

impl Table {
    fn node(&self, id: Id) -> u64 {
        self.nodes.get(&id).copied().unwrap_or(id.0)
    }

    fn next_spare(&mut self) -> Id {
        self.spares += 1;
        Id::spare(self.spares)
    }

    /// Gives the node of one id to another, and a new node to the first.
    fn hand_over(&mut self, from: Id, to: Id) {
        self.remove(to);
        for (id, node) in [(to, self.node(from)), (from, self.next_spare().0)] {
            self.ids.insert(node, id);
            self.nodes.insert(id, node);
        }
    }

    fn remove(&mut self, id: Id) {
        if let Some(node) = self.nodes.remove(&id) {
            self.ids.remove(&node);
        }
    }
}
