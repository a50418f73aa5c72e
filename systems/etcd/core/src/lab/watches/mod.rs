//! The served store with leases and watchers. The clients here do less than those of
//! the plain store, but they watch, resume at other nodes, and keep leases alive.

mod clients;
mod costs;
mod guarantees;

use bytes::Bytes;
pub use clients::WatchClients;
use exhibit::theory::Measure;
use exhibit::{Card, Exhibit, Family, Lab, Pinned, parameters};
pub use guarantees::WatchGuarantees;
use model::{NodeId, NodeSet, Process, Random};
use protocols_order::lab::RaftLimits;
use protocols_order::raft::Raft;
use replica::{KEPT_WEIGHT, Limits, Machine, Operation, Replica};
use simulator::{Clocks, SystemModel};

use crate::etcd::{AuthChange, Command, Etcd, Keys, Permission, Put, ROOT};
use crate::lab::store::{Ordered, setup};
use crate::watched::{EVENTS_AT_ONCE, Indication, Request, WatchedStore};

/// The served store with watchers.
pub type Watched = WatchedStore<Raft<Ordered>>;

/// A user who may read only some keys.
const READER: &str = "reader";

/// The family of stores with watchers.
pub struct Watches;

impl<P> Family<P> for Watches
where
    P: Exhibit<Family = Watches> + Process<Request = Request, Indication = Indication>,
{
    const NAME: &'static str = "watch";

    type Parameters = ();
    type Monitor = WatchGuarantees;
    type Workload = WatchClients;

    fn monitor(_: &Lab<P>) -> WatchGuarantees {
        WatchGuarantees::new(readable())
    }

    /// Returns a write and a watcher for every node.
    fn requests(_: &Lab<P>, node: NodeId) -> Vec<Request> {
        let id = u64::from(node.0) * 10 + 1;
        let (user, keys, start) = (ROOT.into(), Keys::all(), 2);
        vec![put(id, "a"), Request::Watch { id, user, keys, start }, Request::Cancel { id }]
    }

    /// Returns a write, for drivers without clients.
    fn request(_: &Lab<P>, _: NodeId, count: u64, _: &mut Random) -> Option<Request> {
        Some(put(count + 1, "a"))
    }
}

fn put(id: u64, key: &'static str) -> Request {
    let put = Put::new(key.into(), id.to_string().into());
    Request::Store(replica::Request::Execute {
        id,
        operation: Operation::Update(Command::Put(put)),
    })
}

parameters! {
    /// The limits of the replica and its watchers.
    pub struct WatchLimits {
        /// How many events a watcher receives at once.
        events_at_once: usize = EVENTS_AT_ONCE => [1, 2],
        /// The weight of the applied commands that a node keeps for others.
        kept_weight: usize = KEPT_WEIGHT => [1, 300],
    }
}

impl Exhibit for Watched {
    type Family = Watches;
    type Parameters = (RaftLimits, WatchLimits);

    const CARD: Card = Card {
        name: "store-watches",
        what: "the served store with leases and watchers",
        file: "systems/etcd/core/src/watched.rs",
        source: "etcd v3, API guarantees",
        ..Card::USUAL
    };
    /// A lease would expire early if the clock of a leader jumped forward.
    const NEEDS: &'static [&'static str] = &["clocks"];
    /// The store has too many states.
    const EXPLORED: bool = false;
    const AIMS_FAULTS: bool = true;
    const STEP_SAMPLING: u32 = 16;
    const PINNED: Pinned = Pinned {
        runs: &[
            ("lost-at-leader-change", 100),
            ("repeated-after-resume", 100),
            ("progress-before-events", 100),
            ("split-revision", 100),
            ("hidden-compaction", 100),
            ("revoked-by-old-leader", 170),
            ("first-key-only", 100),
            ("back-in-time", 100),
            ("compacted-deletion", 100),
            ("late-start", 2),
        ],
        sizes: &[1, 3, 5],
        sound: 20,
        ..Pinned::USUAL
    };

    fn process(lab: &Lab<Self>, node: NodeId) -> Self {
        let (raft, own) = &lab.own;
        let limits = Limits { kept_weight: own.kept_weight, ..Limits::default() };
        let order = raft.node(setup(node, lab.nodes));
        let founders = NodeSet::first(lab.nodes);
        let replica = Replica::with_limits(node, founders, order, machine(), limits);
        WatchedStore::new(replica, own.events_at_once, lab.mutant)
    }

    fn model(lab: &Lab<Self>) -> SystemModel {
        SystemModel { clocks: Clocks::Steady, ..SystemModel::consensus(lab.nodes) }
    }

    const THEORY_SIZES: &'static [usize] = &[3, 5, 7];

    fn theory(nodes: usize) -> Vec<Measure> {
        costs::measures(&Lab::<Self>::new(nodes).into())
    }
}

/// Returns the keys that [`READER`] may read.
fn readable() -> Keys {
    Keys::new(Bytes::from_static(b"a"), Bytes::from_static(b"c"))
}

/// Returns the state with which every node begins: it has two users.
fn machine() -> Etcd {
    let name = || READER.to_string();
    let user = |name: &str| AuthChange::AddUser { name: name.into(), password: String::new() };
    let permission = Permission { keys: readable(), read: true, write: false };
    let changes = [
        user(ROOT),
        AuthChange::AddRole { name: ROOT.into() },
        AuthChange::GrantRole { user: ROOT.into(), role: ROOT.into() },
        user(READER),
        AuthChange::AddRole { name: name() },
        AuthChange::GrantPermission { role: name(), permission },
        AuthChange::GrantRole { user: name(), role: name() },
        AuthChange::Enable { secret: [0; 4] },
    ];
    let mut machine = Etcd::default();
    for change in changes {
        machine.apply(Command::Auth(change), 0);
    }
    assert!(machine.auth().is_enabled, "The changes are valid.");
    machine
}
