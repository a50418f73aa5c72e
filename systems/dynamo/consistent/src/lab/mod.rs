//! The consistent mode in the lab: the served process over Raft, with simulated clients.
//!
//! - Clients check that their history is linearizable (`history.rs`), what subscribers get
//!   (`subscribers.rs`), and that a continuous backup restores (`backup.rs`).
//! - A leader compares its store with a specification, entry by entry (`audit`). It skips the
//!   entries that its replica has already discarded.
//! - Every node checks its responses (`calls.rs`), its clock (`readings.rs`), its checkpoints
//!   (`checkpoints.rs`), and the rules of its replica (`inspection.rs`).

mod alone;
mod audit;
mod backup;
mod calls;
mod checkpoints;
mod clients;
mod commands;
mod costs;
mod engine;
mod history;
mod inspection;
mod mixed;
mod node;
mod properties;
mod readings;
mod reference;
mod subscribers;
mod tasks;
mod wall_clock;

use std::time::Duration;

use dynamo_types::eviction::{Criterion, Policy};
use exhibit::linearizability::NoMonitor;
use exhibit::theory::Measure;
use exhibit::{Card, Entry, Exhibit, Family, Lab, Pinned, exhibit, parameters};
use model::{Moment, NodeId, NodeSet, Random, named};
use protocols_order::raft::{self, Leases, Raft};
use replica::{KEPT_WEIGHT, Limits, Machine, Member, Membership, Replica, Replicated, Setup};
use served::Input;
use simulator::timed::SECONDS;
use simulator::{AnySubject, Scale, SystemModel};

use crate::limits::Limits as StoreLimits;
use crate::{Batch, Call, Ordered, Settings, Store};
pub use alone::run_alone;
pub use clients::RedisClients;
pub use node::{Mutant, Node};
use wall_clock::WallClock;

/// The time of day at n0 when a run begins.
const START: u64 = 1_000_000 * SECONDS;

/// A difference between two clocks that exceeds the longest lease of a client.
const DAY: Duration = Duration::from_secs(24 * 3_600);

/// The limit of a cache. The keys without a time to live stay far below it, so no write is refused.
const CACHE_BYTES: u64 = 256 << 10;

/// The limit of the data in the scenarios that reach it with a few keys.
const SMALL_BYTES: u64 = 4 << 10;

/// What a transaction may add and reply in those scenarios.
const ATOMIC_BYTES: usize = 600;

/// The size of a journal that an agent often outruns.
const SMALL_JOURNAL_BYTES: usize = 16 << 10;

const SERVED: StoreLimits = StoreLimits::SERVED;

/// Returns the exhibits of the consistent mode.
#[inline(never)] // Otherwise every caller compiles them again.
pub fn entries() -> &'static [Entry] {
    const { &[exhibit::<Node>()] }
}

/// The family of stores whose transactions and scripts are linearizable.
pub struct Linearizable;

impl Family<Node> for Linearizable {
    const NAME: &'static str = "consistent store";

    type Parameters = ();
    type Monitor = NoMonitor;
    type Workload = RedisClients;

    fn monitor(_: &Lab<Node>) -> NoMonitor {
        NoMonitor
    }

    /// Returns what a client does with a lock, a counter and a script.
    fn requests(_: &Lab<Node>, node: NodeId) -> Vec<Input<Call>> {
        let lock = format!("set lock {node} nx");
        let unlock = format!("unlock lock {node}");
        let lines = [&lock, "get lock", &unlock, "incr count", "del lock"];
        let calls = lines.map(|line| Call::Execute(Batch::new(0, vec![commands::action(line)])));
        let first = u64::from(node.0) * 100 + 1;
        (first..).zip(calls).map(|(id, call)| Input::Call { id, call }).collect()
    }

    /// Returns those requests in turn, for drivers without clients.
    fn request(lab: &Lab<Node>, node: NodeId, count: u64, _: &mut Random) -> Option<Input<Call>> {
        let mut requests = Self::requests(lab, node);
        match requests.swap_remove(count as usize % requests.len()) {
            Input::Call { call, .. } => Some(Input::Call { id: count + 1, call }),
            other => Some(other),
        }
    }
}

named! {
    /// What the cluster is used for. Only the usual one leaves the clients a history to check.
    #[derive(Default)]
    pub enum Scenario {
        /// Clients read and write, with room for all their keys.
        #[default]
        Usual,
        /// The data reaches its limit, so writes are refused.
        Full,
        /// The data reaches its limit, and any key may be evicted.
        Cache,
        /// The cluster follows a Redis, and takes over from time to time.
        Following,
    }
}

exhibit::words!(Scenario);

parameters! {
    /// The settings of the nodes.
    #[derive(Copy)]
    pub struct Tuning {
        /// The difference between two neighbouring clocks when a run begins.
        skew: Duration = Duration::from_millis(50) => [Duration::from_secs(4), DAY, DAY],
        /// The longest time that another thread takes for scripts or long commands. With 0, the
        /// node has no threads.
        work_time: Duration = Duration::ZERO
            => [Duration::from_millis(20), Duration::from_millis(300)],
        /// Whether the nodes are a small cache, which evicts keys that have a time to live.
        eviction: bool = false => [true],
        /// The weight of the applied commands that a node keeps for others. It is low, so that a
        /// node that lags often needs a whole state.
        kept_weight: usize = 2_000 => [1, KEPT_WEIGHT],
        /// The number of commands that a node applies before it handles other events.
        commands_at_once: usize = Limits::default().commands_at_once => [1, 2],
        /// Whether the nodes read each other's clocks, and use the median if their own is far off.
        reads_clocks: bool = false => [true],
        /// Whether each time of day is set forward and back by 15 s. If the nodes read each other's
        /// clocks, that of n0 is by a day.
        clock_steps: bool = false => [true],
        /// The resolution of each time of day. With a coarse one, the time of a command is often
        /// the very expiry of its key.
        clock_grain: Duration = Duration::ZERO => [Duration::from_millis(20)],
        /// The most read batches, items, swept keys, rehearsed entries or logged reads at a time.
        batch: usize = usize::MAX => [1, 2],
        /// The size of a part of a state, of a message of forwarded commands, and of the
        /// performances that end a rehearsal, in bytes.
        part_bytes: usize = usize::MAX => [1, 200],
        /// The deletions that the nodes remember for `WATCH`.
        tombstones: usize = SERVED.kept_tombstones => [1, 3],
        /// The size of its replies or its writes at which a pipeline ends, in bytes.
        pipeline_bytes: usize = SERVED.pipeline_reply_bytes => [90, 140],
        /// The most that the scripts of one batch write and reply, in bytes.
        effect_bytes: usize = SERVED.effect_bytes => [500],
        /// Whether the last of several nodes is a learner, until a client promotes it.
        learner: bool = false => [true],
        /// The cost of the commands above which another thread runs them.
        long_cost: usize = SERVED.long_cost => [0, 20],
        /// What the cluster is used for.
        scenario: Scenario = Scenario::Usual
            => [Scenario::Usual, Scenario::Full, Scenario::Cache, Scenario::Following],
        /// Whether the cluster begins at format 1. Its first batch in the log raises that.
        old_format: bool = false => [true],
        /// The ticks that a server counts at once after the first subscription, so that a short run
        /// has long silences. It counts about ten times as many as usual at most.
        ticks_at_once: u32 = 1 => [4, 10, 100, 100],
    }
}

impl Tuning {
    fn learner_among(&self, nodes: usize) -> Option<NodeId> {
        (self.learner && nodes > 1).then(|| NodeId(nodes as u16 - 1))
    }

    fn settings(&self, node: NodeId) -> Settings {
        let mut settings = Settings::new(u64::MAX, engine::of(node));
        if self.eviction {
            settings.max_bytes = CACHE_BYTES;
            settings.eviction = Policy::Volatile(Criterion::Recency);
        }
        match self.scenario {
            Scenario::Usual => {}
            Scenario::Following if !self.eviction => {}
            Scenario::Full | Scenario::Following => settings.max_bytes = SMALL_BYTES,
            Scenario::Cache => {
                settings.max_bytes = SMALL_BYTES;
                settings.eviction = Policy::AllKeys(Criterion::Frequency);
            }
        }
        settings
    }

    fn replica_limits(&self) -> Limits {
        let usual = Limits::default();
        Limits {
            kept_weight: self.kept_weight,
            commands_at_once: self.commands_at_once,
            max_open_batches: usual.max_open_batches.min(self.batch),
            items_at_once: usual.items_at_once.min(self.batch),
            forward_weight: usual.forward_weight.min(self.part_bytes),
            ..usual
        }
    }

    fn store_limits(&self) -> StoreLimits {
        // The model of the history has no such errors.
        let atomic_bytes = if self.scenario == Scenario::Usual { usize::MAX } else { ATOMIC_BYTES };
        StoreLimits {
            atomic_growth_bytes: SERVED.atomic_growth_bytes.min(atomic_bytes as u64),
            transaction_reply_bytes: SERVED.transaction_reply_bytes.min(atomic_bytes),
            kept_tombstones: self.tombstones,
            swept_keys: SERVED.swept_keys.min(self.batch),
            part_bytes: SERVED.part_bytes.min(self.part_bytes),
            pipeline_reply_bytes: self.pipeline_bytes.min(atomic_bytes),
            pipeline_growth_bytes: self.pipeline_bytes as u64,
            rehearsed_entries: SERVED.rehearsed_entries.min(self.batch),
            rehearsed_bytes: SERVED.rehearsed_bytes.min(self.part_bytes),
            effect_bytes: self.effect_bytes,
            long_cost: self.long_cost,
            uses_per_entry: SERVED.uses_per_entry.min(self.batch),
        }
    }
}

impl Exhibit for Node {
    type Family = Linearizable;
    type Parameters = Tuning;

    const CARD: Card = Card {
        name: "dynamo-consistent",
        what: "Dynamo's consistent mode: transactions, scripts and expiry over Raft",
        file: "systems/dynamo/consistent/src/server/mod.rs",
        source: "Schneider 1990; Ongaro, Ousterhout 2014",
        ..Card::USUAL
    };
    /// A server has too many states. `synod check raft` explores its order.
    const EXPLORED: bool = false;
    const AIMS_FAULTS: bool = true;
    const STEP_SAMPLING: u32 = 16;
    const PINNED: Pinned = Pinned {
        runs: &[
            ("local-reads", 100),
            ("local-expiry", 200),
            ("follower-stamps", 100),
            ("stale-rehearsal", 100),
            ("no-tombstones", 200),
            ("lost-wakeup", 200),
            ("hides-gap", 300),
        ],
        sizes: &[1, 3, 5],
        sound: 24,
        ..Pinned::USUAL
    };

    fn process(lab: &Lab<Self>, node: NodeId) -> Self {
        let Tuning { work_time, old_format, reads_clocks, clock_steps, .. } = lab.own;
        let founders = NodeSet::first(lab.nodes);
        let mut machine = Replicated::default();
        *machine.inner_mut() = Store::with_limits(lab.own.store_limits(), !old_format);
        let order = order(node, lab.nodes);
        let mut replica =
            Replica::with_limits(node, founders, order, machine, lab.own.replica_limits());
        if lab.own.part_bytes < SERVED.part_bytes {
            replica = replica.with_journal_bytes(SMALL_JOURNAL_BYTES);
        }
        let learner = lab.own.learner_among(lab.nodes);
        let entries = founders.iter().map(|node| founder(node, Some(node) == learner));
        let setup = Setup::founder(node, entries.collect());
        let settings = lab.own.settings(node);
        let mut simulated =
            Node::new(Membership::new(setup, replica), settings, work_time, lab.mutant);
        if reads_clocks {
            simulated.peers = founders.iter().filter(|peer| *peer != node).collect();
        }
        if clock_steps {
            simulated.clock = WallClock::stepping(node, lab.nodes, reads_clocks);
        }
        simulated.clock.grain = lab.own.clock_grain.as_nanos() as u64;
        simulated.clock.has_near_peers = lab.own.skew < DAY / 1_000;
        simulated.ticks_at_once = lab.own.ticks_at_once;
        simulated
    }

    fn with_clients(lab: Lab<Self>) -> AnySubject {
        let clients = RedisClients { tuning: lab.own };
        AnySubject::new(lab, clients)
    }

    fn check_parameters(lab: &Lab<Self>) -> Result<(), String> {
        if lab.own.skew > DAY {
            return Err("skew takes at most a day".into());
        }
        let limits = [
            ("kept_weight", lab.own.kept_weight),
            ("commands_at_once", lab.own.commands_at_once),
            ("batch", lab.own.batch),
            ("part_bytes", lab.own.part_bytes),
            ("tombstones", lab.own.tombstones),
            ("ticks_at_once", lab.own.ticks_at_once as usize),
        ];
        match limits.into_iter().find(|(_, value)| *value == 0) {
            Some((name, _)) => Err(format!("{name} takes a number above 0")),
            None => Ok(()),
        }
    }

    /// Returns the model of consensus. With a learner, all nodes recover in the end, because a
    /// majority of them is none of the voters.
    fn model(lab: &Lab<Self>) -> SystemModel {
        let model = SystemModel::consensus(lab.nodes);
        if lab.own.learner { SystemModel { core: lab.nodes, ..model } } else { model }
    }

    fn time_of_day(lab: &Lab<Self>, node: NodeId) -> Option<Moment> {
        Some(Moment(START) + lab.own.skew * u32::from(node.0))
    }

    /// Keeps runs short. Half of the time to settle outlasts two retries of a request.
    fn scale() -> Scale {
        Scale { faults: 6 * SECONDS, operations: 100, ..Scale::default() }
    }

    const THEORY_SIZES: &'static [usize] = &[3, 5, 7];

    fn theory(nodes: usize) -> Vec<Measure> {
        costs::measures(nodes)
    }
}

/// Returns Raft as a node serves it, with the timers of the textbook.
fn order(node: NodeId, nodes: usize) -> Raft<Ordered> {
    Raft::new(raft::Setup {
        weight_of: |command: &Ordered| Replicated::<Store>::weight(&command.body),
        has_pre_vote: true,
        leases: Leases::Respected,
        saves_commit: true,
        ..raft::Setup::new(node, nodes)
    })
}

fn founder(node: NodeId, is_learner: bool) -> Member {
    Member {
        name: node.to_string(),
        peers: vec![format!("http://{node}:6380")],
        clients: vec![format!("{node}:6379")],
        is_learner,
    }
}
