//! What the process of a node keeps.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use dynamo_types::clocks::Clocks;
use dynamo_types::eviction::Policy;
use model::NodeId;
use model::order::Order;
use replica::{Membership, Replicated, ReplicatedCommand};

use super::audience::{Audience, Silences};
use super::cache::{Evictions, Reads};
use super::gathering::{Gathering, SharedEntry};
use super::waits::Waits;
use crate::keyspace::Place;
use crate::machine::{Command, Engine, Store};

/// A command in the order below a server.
pub type Ordered = replica::Command<ReplicatedCommand<Command>>;

/// The replica below a server.
pub type Member<O> = Membership<O, Replicated<Store>>;

/// The settings of a node. They count while it leads.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Settings {
    /// The size of the data from which commands that add some are refused.
    pub max_bytes: u64,
    /// The keys that are evicted at that size instead. It also decides whether reads are logged.
    pub eviction: Policy,
    /// The engine of scripts.
    pub engine: Engine,
}

/// A node of the consistent mode, over the order `O`.
///
/// Invariant between steps: it has taken all events of its store.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Server<O: Order<Command = Ordered>> {
    pub(super) member: Member<O>,
    pub(super) settings: Settings,
    /// The calls to the replica that have no reply, by their numbers.
    pub(super) pending: BTreeMap<u64, Purpose>,
    pub(super) last_call: u64,
    /// The calls of clients whose batches are in the queue, by their tickets.
    pub(super) queued: BTreeMap<u64, u64>,
    /// The writes that have arrived since its last entry.
    pub(super) gathering: Option<Gathering>,
    /// The entries without an outcome that several calls share, by the last of those.
    pub(super) shared: BTreeMap<u64, SharedEntry>,
    /// The keys of the reads that have arrived since its last flush.
    pub(super) wanted_keys: Vec<Place>,
    /// The clients' calls with lower numbers are forgotten.
    pub(super) first_wanted: u64,
    pub(super) waits: Waits,
    pub(super) audience: Audience,
    pub(super) silences: Silences,
    pub(super) rehearsal: RehearsalPhase,
    pub(super) is_sweeping: bool,
    pub(super) reads: Reads,
    pub(super) evictions: Evictions,
    /// The most memory that the keys have taken at a flush.
    pub(super) peak_data_bytes: u64,
    pub(super) clocks: Clocks,
    /// The nodes to which it can send.
    pub(super) connected: Vec<NodeId>,
    /// The milliseconds since 1970 at the last flush.
    pub(super) now: u64,
}

/// What a call to the replica is for.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(super) enum Purpose {
    /// The batch of the client's call with this number.
    Batch(u64),
    /// The call about members with this number.
    Members(u64),
    /// A change of the subscriptions. An event shows its result.
    Channels,
    Sweep,
    /// The round of evictions with this number.
    Eviction(u64),
    Uses,
    Rehearsal,
}

/// What a leader has done about the queue.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(super) enum RehearsalPhase {
    Idle,
    /// The timer is set, or a thread will take the work.
    Due,
    /// Another thread has it.
    Running,
    /// The replica has its result.
    Proposed,
}

impl Settings {
    /// Returns the settings with this limit and this engine.
    pub fn new(max_bytes: u64, engine: Engine) -> Settings {
        Settings { max_bytes, eviction: Policy::NoEviction, engine }
    }
}

impl Purpose {
    /// Returns the number of the client's call.
    pub fn call(self) -> Option<u64> {
        match self {
            Purpose::Batch(call) | Purpose::Members(call) => Some(call),
            Purpose::Channels
            | Purpose::Sweep
            | Purpose::Eviction(_)
            | Purpose::Uses
            | Purpose::Rehearsal => None,
        }
    }
}

impl<O: Order<Command = Ordered>> Server<O> {
    /// Creates a server before it has read its log.
    pub fn new(member: Member<O>, settings: Settings) -> Server<O> {
        Server {
            member,
            settings,
            pending: BTreeMap::new(),
            last_call: 0,
            queued: BTreeMap::new(),
            gathering: None,
            shared: BTreeMap::new(),
            wanted_keys: Vec::new(),
            first_wanted: 0,
            waits: Waits::default(),
            audience: Audience::default(),
            silences: Silences::default(),
            rehearsal: RehearsalPhase::Idle,
            is_sweeping: false,
            reads: Reads::default(),
            evictions: Evictions::default(),
            peak_data_bytes: 0,
            clocks: Clocks::default(),
            connected: Vec::new(),
            now: 0,
        }
    }

    /// Returns its replica.
    pub fn member(&self) -> &Member<O> {
        &self.member
    }

    /// Returns its replica, to take the cluster over before it starts.
    pub fn member_mut(&mut self) -> &mut Member<O> {
        &mut self.member
    }

    /// Returns the state that it has applied.
    pub fn store(&self) -> &Store {
        self.member.machine().inner()
    }

    pub(super) fn leads(&self) -> bool {
        let replica = self.member.replica();
        replica.leader().1 == Some(replica.id())
    }
}
