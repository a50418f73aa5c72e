//! The served store in the lab: the same replica that `synod serve` runs. Its machine compares
//! every reply with that of a naive model, and so does the check of the clients' history.

mod administration;
mod byzantine;
mod clients;
mod compared;
mod costs;
mod estimates;
mod grammar;
mod history;
mod judge;
mod members;
mod membership;
mod multi_paxos;
mod observed;
mod record;
mod reference;
mod servers;
mod users;
mod validity;
mod viewstamped;
mod zab;

use std::time::Duration;

use ::model::order::Order;
use ::model::{Invariant, NodeId, NodeSet, Protocol, Random};
use administration::InitialState;
use bytes::Bytes;
pub use clients::StoreClients;
pub use compared::Compared;
use exhibit::theory::Measure;
use exhibit::{Card, Lab, Pinned, parameters};
pub use grammar::Grammar;
use membership::MemberChanges;
use protocols_order::lab::RaftLimits;
use protocols_order::raft::{Mutant, Raft, Setup};
pub use reference::Reference;
use replica::lab::ExhibitedMachine;
use replica::{
    COMMANDS_AT_ONCE, Command, FORWARD_WEIGHT, ITEMS_AT_ONCE, KEPT_WEIGHT, Limits,
    MAX_OPEN_BATCHES, Machine, Operation, RETRY_INTERVAL, Replica, ReplicaMutant, Request,
};
pub use servers::StoreServers;
use simulator::{Faults, SystemModel};

use crate::etcd::{
    self, COMPACTED_AT_ONCE, COMPACTED_PER_CHANGE, COMPACTED_PER_WRITE, Etcd, Keys, Put,
    QUICK_VERSIONS, Query, Range, ScanSteps, Steps,
};

/// The served replica, with a machine that compares every reply with that of a naive model.
pub type Store = StoreOver<Raft<Ordered>>;

/// The replica over any order.
pub type StoreOver<O> = Replica<O, Compared>;

/// The served replica itself, for programs that need its speed.
pub type ServedStore = Replica<Raft<Ordered>, Etcd>;

/// The commands that are put into order.
pub(crate) type Ordered = Command<etcd::Command>;

/// A request to the store.
type StoreRequest = Request<etcd::Command, Query>;

/// Returns two writes and two reads of one key.
fn requests(node: NodeId) -> Vec<StoreRequest> {
    let first = u64::from(node.0) * 10 + 1;
    let key = Bytes::from_static(b"a");
    let put = |value: u64| {
        let put = Put::new(key.clone(), value.to_string().into());
        Operation::Update(etcd::Command::Put(put))
    };
    let get = || Operation::Read(Query::Range(Range::new(Keys::One(key.clone()))));
    let numbered = (first..).zip([put(first), put(first + 1), get(), get()]);
    numbered.map(|(id, operation)| Request::Execute { id, operation }).collect()
}

/// Draws a request for drivers without clients, which do not know the revision of the store.
fn draw_request(count: u64, random: &mut Random) -> StoreRequest {
    let revision = 1 + count as i64 / 2;
    let operation = Grammar::new(random, revision, count).operation();
    Request::Execute { id: count + 1, operation }
}

parameters! {
    /// The limits of the replica and of its state machine.
    pub struct StoreLimits {
        /// The interval at which a replica sends unanswered requests again.
        retry_interval: Duration = RETRY_INTERVAL => [Duration::from_millis(200)],
        /// How many read batches may wait for a response of the order.
        open_batches: usize = MAX_OPEN_BATCHES => [1, 2],
        /// The weight at which a message of forwarded commands is full.
        forward_weight: usize = FORWARD_WEIGHT => [1, 100],
        /// How many changes a compaction processes at once.
        compacted_at_once: usize = COMPACTED_AT_ONCE => [0, 1, 3],
        /// How many compacted changes every later write processes.
        compacted_per_write: usize = COMPACTED_PER_WRITE => [0],
        /// How many compacted changes a write processes for each of its own changes.
        compacted_per_change: usize = COMPACTED_PER_CHANGE => [1],
        /// How many versions of keys a request may visit before others need not wait for it.
        quick_versions: usize = QUICK_VERSIONS => [0, 3],
        /// The weight of the applied commands that a node keeps for others. It is low, so that a
        /// node that was away for some seconds needs a state.
        kept_weight: usize = 500 => [1, 3_000, KEPT_WEIGHT],
        /// How many commands a node executes before it handles messages again.
        commands_at_once: usize = COMMANDS_AT_ONCE => [1, 3],
        /// How many items a batch of reads visits before the other reads wait.
        items_at_once: usize = ITEMS_AT_ONCE => [1, 2],
        /// How many keys a delete collects before it deletes them.
        deleted_at_once: usize = ScanSteps::default().deleted_at_once => [1, 2],
        /// How many versions of a key a range skips before it searches for the next.
        skipped_versions: usize = ScanSteps::default().skipped_versions => [1, 2],
        /// Whether nodes introduce themselves, so that one that has lost its disk is noticed.
        introductions: bool = true,
        /// A deliberate bug in the replica.
        replica_mutant: ReplicaMutant = ReplicaMutant::None,
        /// A deliberate bug: a snapshot lacks the replies to commands with idempotency keys.
        lost_replies: bool = false,
    }
}

impl ExhibitedMachine<Raft<Ordered>> for Compared {
    type Clients = StoreClients;
    type Parameters = ((RaftLimits, StoreLimits), (MemberChanges, InitialState));

    const CARD: Card = Card {
        name: "store",
        what: "the served store: an etcd state machine replicated by Raft",
        file: "platform/replica/src/replica/mod.rs",
        source: "Schneider 1990; etcd v3",
        ..Card::USUAL
    };
    const NEEDS: &'static [&'static str] = &["rewrite"];
    const PINNED: Pinned = Pinned {
        runs: &[
            ("early-request-vote", 160),
            ("early-request-vote-own-vote-durable", 160),
            ("early-vote", 600),
            ("vote-not-saved", 2),
            ("early-append-reply", 16),
            ("fewer-votes", 10),
            ("mixed-quorum", 0),
            ("fewer-copies", 2),
            ("vote-again", 20),
            ("vote-for-old-log", 40),
            ("commit-old-term", 340),
            ("accept-stale-term", 40),
            ("skip-base", 1000),
            ("keep-conflict", 20),
            ("commit-beyond-match", 180),
            ("count-learners", 0),
            ("leave-early", 0),
            ("unconfirmed-read", 20),
            ("read-before-no-op", 30),
            ("endless-lease", 0),
            ("commit-once", 660),
            // All nodes become members again when faults heal.
            ("removed-member-disrupts", 0),
            ("cut-damaged-log", 60),
            ("repair-in-same-term", 10),
        ],
        sizes: &[1, 3, 5],
        sound: 30,
        ..Pinned::USUAL
    };

    fn replica(
        own: &Self::Parameters,
        mutant: Option<Mutant>,
        node: NodeId,
        nodes: usize,
    ) -> Store {
        let ((raft, own), (members, initial)) = own;
        // Without pre-votes, a node that was removed deposes leaders again and again (Raft §6).
        let raft = RaftLimits { pre_vote: raft.pre_vote || members.changes, ..raft.clone() };
        own.replica(node, nodes, initial, raft.node(Setup { mutant, ..setup(node, nodes) }))
    }

    fn theory(nodes: usize) -> Vec<Measure> {
        costs::with_majorities(&Lab::<StoreOver<Raft<Ordered>>>::new(nodes).into())
    }

    fn model(((raft, _), (members, _)): &Self::Parameters, nodes: usize) -> SystemModel {
        let model = raft.with_clocks(SystemModel::consensus(nodes));
        // Any node may be the only voter when faults heal.
        let core = if members.changes { nodes } else { model.core };
        SystemModel { faults: Faults::LostDisks, core, ..model }
    }

    fn invariants() -> Vec<Invariant<Store>> {
        machines_agree()
    }

    fn requests(node: NodeId) -> Vec<StoreRequest> {
        requests(node)
    }

    fn request(
        own: &Self::Parameters,
        nodes: usize,
        count: u64,
        random: &mut Random,
    ) -> StoreRequest {
        own.1.0.draw(nodes, count, random).unwrap_or_else(|| draw_request(count, random))
    }
}

impl StoreLimits {
    /// Creates a replica with these limits over an order.
    fn replica<O>(
        &self,
        node: NodeId,
        nodes: usize,
        initial: &InitialState,
        order: O,
    ) -> StoreOver<O>
    where
        O: Order<Command = Ordered>,
    {
        let limits = Limits {
            records_time: false,
            retry_interval: self.retry_interval,
            max_open_batches: self.open_batches,
            forward_weight: self.forward_weight,
            kept_weight: self.kept_weight,
            commands_at_once: self.commands_at_once,
            items_at_once: self.items_at_once.max(1),
        };
        let machine = Etcd::with_steps(Steps {
            at_once: self.compacted_at_once,
            per_write: self.compacted_per_write,
            per_change: self.compacted_per_change,
            quick_versions: self.quick_versions,
            scans: ScanSteps {
                deleted_at_once: self.deleted_at_once.max(1),
                skipped_versions: self.skipped_versions,
            },
        });
        let founders = if self.introductions { NodeSet::first(nodes) } else { NodeSet::EMPTY };
        let mut machine = Compared::from(machine);
        machine.loses_replies = self.lost_replies;
        initial.prepare(&mut machine);
        Replica::with_limits(node, founders, order, machine, limits)
            .with_mutant(self.replica_mutant)
    }
}

/// Creates the served replica of a node.
pub fn served_store(node: NodeId, nodes: usize) -> ServedStore {
    Replica::new(node, NodeSet::first(nodes), Raft::new(setup(node, nodes)))
}

pub(crate) fn setup(node: NodeId, nodes: usize) -> Setup<Ordered> {
    Setup { weight_of: weight, ..Setup::new(node, nodes) }
}

fn weight(command: &Ordered) -> usize {
    Etcd::weight(&command.body)
}

/// Returns the invariant that all machines go through the same states.
fn machines_agree<O>() -> Vec<Invariant<StoreOver<O>>>
where
    O: Protocol + Order<Command = Ordered>,
{
    vec![Invariant { name: "machines agree", holds: check_machines }]
}

/// Checks that the machines of all nodes go through the same states. A node that is down has none.
fn check_machines<O>(replicas: &[&StoreOver<O>]) -> Result<(), String>
where
    O: Order<Command = Ordered>,
{
    let machines: Vec<&Compared> = replicas.iter().map(|replica| replica.machine()).collect();
    Compared::check_agreement(&machines)
}
