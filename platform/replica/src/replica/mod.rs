//! State machine replication over any total order (Schneider, "Implementing Fault-Tolerant Services
//! Using the State Machine Approach", 1990). A replica is itself a `Process`, so the simulator runs
//! the same store that the server serves.
//!
//! Every node accepts requests. A node forwards an update to the leader, which proposes it; every
//! node applies it, and the node that received the request replies to its client when it applies
//! the command itself. For a read, the node asks the order which slot the state must have reached,
//! waits until it has applied that slot, and replies from its own state.
//!
//! **Exactly once.** A forwarded command can be lost, so its node sends it again, and it can then
//! appear in the order twice. Each command therefore carries its origin: the node, the node's
//! incarnation (its number of starts) and a sequence number. A replica applies the commands of a
//! node only in ascending order of incarnation and number, so it skips the second copy. It also
//! skips a command if one with a higher number from the same node came first. The node of origin
//! then knows that the skipped command had no effect, and sends it again with a new number. The
//! incarnation number is durable before the first command of that incarnation leaves the node.
//!
//! The order discards commands that all but the slowest nodes have applied; see `laggards.rs`.
//! A node that needs one of them receives the state itself; see `transfer.rs`.
//!
//! The system model is that of the order; `byzantine.rs` has what changes if nodes may lie. A
//! request that a client repeats at another node is a new command for the replica. The machine can
//! recognise it, as etcd's does with its command `Once`.

mod byzantine;
mod checkpoint;
mod copies;
mod distrust;
mod execution;
mod identity;
mod incarnation;
mod interface;
mod introduction;
pub mod journal;
mod laggards;
mod leadership;
mod limits;
mod mutant;
mod ordering;
mod patience;
mod process;
mod protocol;
mod reads;
mod repair;
mod rollback;
mod rules;
mod state;
mod transfer;
mod trials;
mod updates;
mod work;

use alloc::boxed::Box;

use model::order::Order;
use model::{NodeId, NodeSet};

pub use checkpoint::Checkpoint;
pub use distrust::Tolerance;
pub use identity::Introductions;
pub use interface::{
    Command, Indication, Message, Operation, Origin, Record, Request, StatePart, Timer,
};
pub use limits::{
    COMMANDS_AT_ONCE, FORWARD_WEIGHT, ITEMS_AT_ONCE, KEPT_WEIGHT, Limits, MAX_OPEN_BATCHES,
    RETRY_INTERVAL,
};
pub use mutant::ReplicaMutant;
pub use work::Work;

use crate::Machine;
use copies::{KeptCommands, Transfers};
use distrust::Distrust;
use identity::Introducing;
use incarnation::Incarnation;
use journal::Journal;
use laggards::Backlog;
use leadership::Leadership;
use patience::PatientOrder;
use reads::Reads;
use state::State;
use updates::Updates;
use work::Execution;

/// A state machine and the order that feeds it, at one node.
///
/// Invariants: no command leaves the node before its incarnation is durable; the retry timer is set
/// while a request is pending.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Replica<O: Order, M: Machine> {
    me: NodeId,
    limits: Limits,
    order: O,
    /// `None` unless the order tolerates silent peers; see `patience.rs`.
    patient: Option<PatientOrder<O>>,
    state: State<M>,
    /// Whether the machine reflects the log that this node had when it started. Before that, a
    /// local read would see an old state or none at all.
    has_state: bool,
    execution: Execution<M>,
    kept: KeptCommands,
    backlog: Backlog,
    /// The weight up to which the backlog may grow in any case. With 0, there is no backlog.
    lag_weight: usize,
    /// The seats to which this node is connected. They are all, unless the driver reports them.
    connected: NodeSet,
    journal: Journal,
    /// The size of the commands that the journal keeps.
    journal_bytes: usize,
    transfers: Transfers<O::Base, M>,
    /// `None` unless other nodes may lie; see `byzantine.rs`.
    distrust: Option<Box<Distrust<O, M>>>,
    introductions: Introductions,
    introducing: Introducing,
    incarnation: Incarnation,
    /// Whether this node has started from an older copy of its disk; see `rollback.rs`.
    is_rolled_back: bool,
    leadership: Leadership,
    updates: Updates<M::Command>,
    reads: Reads<M::Query>,
    /// The lowest id that a client may still wait for. Only an invariant reads it.
    first_awaited: u64,
    is_retry_set: bool,
    mutant: ReplicaMutant,
}

impl<M: Machine, O: Order<Command = Command<M::Command>>> Replica<O, M> {
    /// Creates a replica with the usual limits. Neither it nor `order` may have recovered or
    /// started. `founders` are the first nodes of the cluster, or none if this node joined later.
    pub fn new(me: NodeId, founders: NodeSet, order: O) -> Self {
        Replica::with_limits(me, founders, order, M::default(), Limits::default())
    }

    /// Returns this replica with [`Limits::records_time`].
    pub fn recording_time(mut self) -> Self {
        self.limits.records_time = true;
        self
    }

    /// Creates a replica with these limits and this empty machine.
    pub fn with_limits(
        me: NodeId,
        founders: NodeSet,
        order: O,
        machine: M,
        limits: Limits,
    ) -> Self {
        Replica {
            me,
            lag_weight: limits.lag_weight(),
            limits,
            order,
            patient: None,
            state: State::new(machine),
            has_state: false,
            execution: Execution::new(),
            kept: KeptCommands::default(),
            backlog: Backlog::default(),
            connected: NodeSet::first(NodeSet::CAPACITY),
            journal: Journal::default(),
            journal_bytes: limits::JOURNAL_BYTES,
            transfers: Transfers { offered: None, incoming: None },
            distrust: None,
            introductions: Introductions::default(),
            introducing: Introducing::new(founders),
            incarnation: Incarnation::default(),
            is_rolled_back: false,
            leadership: Leadership::new(),
            updates: Updates::new(),
            reads: Reads::new(),
            first_awaited: 0,
            is_retry_set: false,
            mutant: ReplicaMutant::None,
        }
    }

    /// Returns the same replica with a deliberate bug.
    #[must_use]
    pub fn with_mutant(self, mutant: ReplicaMutant) -> Self {
        Replica { mutant, ..self }
    }

    /// Returns the node of this replica.
    pub fn id(&self) -> NodeId {
        self.me
    }

    /// Returns the order.
    pub fn order(&self) -> &O {
        &self.order
    }

    /// Returns the state machine.
    pub fn machine(&self) -> &M {
        &self.state.machine
    }

    /// Returns the state machine, so that the caller can take what it has noted for this node
    /// alone. Nothing that is replicated may change.
    pub fn machine_mut(&mut self) -> &mut M {
        &mut self.state.machine
    }

    /// Returns the last slot that the machine has applied.
    pub fn applied(&self) -> u64 {
        self.state.slot
    }

    /// Returns the last slot that the order has delivered.
    pub fn delivered(&self) -> u64 {
        self.state.slot + self.execution.commands.len() as u64
    }

    /// Returns the term, and its leader if this node knows it.
    pub fn leader(&self) -> (u64, Option<NodeId>) {
        (self.leadership.term, self.leadership.leader)
    }

    /// Returns the number of requests of this node's clients that wait for the order.
    pub fn requests_in_flight(&self) -> usize {
        self.updates.pending.len() + self.reads.in_flight()
    }

    /// Returns the time of the last command that the machine has applied.
    pub(crate) fn time(&self) -> u64 {
        self.state.time
    }

    fn has_pending_requests(&self) -> bool {
        !(self.updates.pending.is_empty()
            && self.reads.batches.is_empty()
            && self.reads.unsent.is_empty())
    }

    /// Makes the incarnations of this node follow those of so many earlier holders of its seat; see
    /// `membership/seats.rs`. The replica must not have started.
    pub(crate) fn follow_holders(&mut self, earlier: u64) {
        self.incarnation.follow_holders(earlier);
    }
}
