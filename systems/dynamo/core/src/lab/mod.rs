//! Dynamo in the lab: the served node on a machine that can lose its disk, with simulated clients.
//!
//! Nodes fail, join, leave and lose disks, and their memory holds a few keys. Their files get
//! passing and lasting damage, and their disks fill. Clients send every command that writes, except
//! scripts, `PF…` and `GEO…`, and compare the replies with a model of Redis.
//!
//! Only tests cover what stays outside the simulator:
//!
//! - In the consistent mode, changes of members and the refusals for lack of memory. Without a
//!   leader, publishing.
//! - RESP, Lua, the threads of clients, users, keyspace notifications, and the state of a
//!   connection: `SELECT`, the queue of `MULTI`, `WAIT`, and the text of contexts and tokens.
//! - `RANDOMKEY`, the filters of listings, and the loop of `FLUSHALL` over the databases.
//! - The rest of a pipeline whose client has given up, the timeouts of blocked clients, and the
//!   wait of a pushing connection for them.
//! - Keys above 8 MiB beside files, and the return of keys to memory under a policy of eviction.
//! - The refusals for a full disk, a paused process, and the size limits other than
//!   `--max-data-bytes`.
//! - Backups, directories that are older copies, mixed versions, weights, and an N other than 3.

mod applications;
mod audit;
mod clients;
mod costs;
mod drive;
mod held;
mod history;
mod invariants;
mod leases;
mod linearizable;
mod losses;
mod machine;
mod memo;
mod operation;
mod operator;
mod order;
mod reference;
mod story;
mod witness;

use std::time::Duration;

use bytes::Bytes;
use exhibit::linearizability::NoMonitor;
use exhibit::theory::Measure;
use exhibit::{Card, Entry, Exhibit, Family, Lab, Pinned, exhibit, parameters};
use model::{Invariant, Moment, NodeId, Random};
use simulator::timed::SECONDS;
use simulator::{Scale, SystemModel};

use crate::Node;
use crate::key::{Key, Layout};
use crate::node::{Call, Mutant, Settings};
use crate::request::{Action, Consistency, Quorum, Request};
use crate::roster::{Description, Member, Roster, Stage};
use crate::store::Frame;
pub use clients::MixedClients;
pub use machine::Machine;
pub use order::Order;
use story::invitation;

/// The runs within which each mutant is caught. Those with 0 have scripts in the tests.
const MUTANT_RUNS: &[(&str, u64)] = &[
    ("no-tombstones", 400),
    ("keeps-deleted", 400),
    ("ignores-digest", 100),
    ("drops-hints", 300),
    ("counts-empty", 1_500),
    ("counts-stand-ins", 600),
    ("same-actor", 600),
    ("sends-early", 20),
    ("acknowledges-early", 20),
    ("executes-twice", 100),
    ("never-void", 600),
    ("stays-blind", 0),
    ("no-write-back", 0),
    ("no-read-your-writes", 300),
    ("no-monotonic-reads", 300),
    ("no-monotonic-writes", 2_500),
    ("no-writes-follow-reads", 0),
    ("expires-alone", 50),
    ("keeps-expired", 20),
    ("reads-expired", 100),
    ("lists-early", 100),
    ("invents-absence", 500),
    ("renews-at-stand-ins", 0),
    ("no-fences", 500),
    ("no-subtotals", 500),
    ("commits-early", 50),
    ("ignores-own-changes", 500),
    ("logs-only-changes", 50),
    ("skips-sync", 50),
    ("removes-early", 20),
    ("drops-removals", 200),
    ("takes-damage-for-absence", 500),
    ("discards-early", 500),
    ("overlaps-writes", 500),
    ("votes-in-doubt", 0),
    ("inspects-at-once", 0),
    ("ignores-checks", 0),
];

/// Returns the exhibits of Dynamo.
#[inline(never)] // Otherwise every caller compiles them again.
pub fn entries() -> &'static [Entry] {
    const { &[exhibit::<Machine>()] }
}

/// Iterates over the names of the commands whose replies are compared with a model of Redis.
pub fn modelled_commands() -> impl Iterator<Item = &'static str> {
    let forms = reference::TYPES.into_iter().flatten().chain(reference::GENERIC);
    forms.flat_map(|(lines, _)| lines.split('|')).filter_map(|line| line.split(' ').next())
}

/// The family of stores without a leader.
pub struct Leaderless;

impl Family<Machine> for Leaderless {
    const NAME: &'static str = "leaderless store";

    type Parameters = ();
    type Monitor = NoMonitor;
    type Workload = MixedClients;

    fn monitor(_: &Lab<Machine>) -> NoMonitor {
        NoMonitor
    }

    /// Returns what a customer does with a shopping cart, as a set or as a string, and what an
    /// operator does.
    fn requests(lab: &Lab<Machine>, node: NodeId) -> Vec<Order> {
        let changes =
            ["sadd", "srem"].map(|verb| ["milk", "eggs"].map(|item| vec![verb, "cart", item]));
        let commands = changes.into_iter().flatten().chain([vec!["smembers", "cart"]]);
        let call = |action, (read, write), quorum| {
            let (key, consistency) =
                (Key::new(0, "cart".into()), Consistency { read, write, quorum });
            Call::Execute(Request { key, action, consistency, past: None }.into())
        };
        let of_set = commands.flat_map(|words| {
            [(1, 1), (1, 2), (2, 2)].map(|sizes| call(command(&words), sizes, Quorum::Sloppy))
        });
        let set = command(&["set", "cart", &node.to_string()]);
        let calls = of_set.chain([
            call(set.clone(), (2, 2), Quorum::Linearizable),
            call(command(&["get", "cart"]), (2, 2), Quorum::Linearizable),
            call(set, (2, 2), Quorum::Sloppy),
            call(Action::Siblings, (2, 2), Quorum::Sloppy),
        ]);
        let members = NodeId::first(lab.nodes).flat_map(|it| [invitation(it), Call::Remove(it)]);
        let orders = (u64::from(node.0) * 100 + 1..).zip(calls.chain(members));
        orders.map(|(id, call)| Order::Call(id, call)).chain([Order::Wipe]).collect()
    }

    /// Returns the customer's requests in turn, for drivers without clients.
    fn request(lab: &Lab<Machine>, node: NodeId, count: u64, _: &mut Random) -> Option<Order> {
        match Self::requests(lab, node).swap_remove(count as usize % 15) {
            Order::Call(_, call) => Some(Order::Call(count + 1, call)),
            _ => None,
        }
    }
}

fn command(words: &[&str]) -> Action {
    Action::Commands(vec![words.iter().map(|it| Bytes::copy_from_slice(it.as_bytes())).collect()])
}

fn has_expiry(lab: &Lab<Machine>) -> bool {
    use Mutant::{
        ExpiresAlone, InventsAbsence, KeepsExpired, ListsEarly, ReadsExpired, RenewsAtStandIns,
    };
    lab.own.expiry
        || matches!(
            lab.mutant,
            Some(
                ExpiresAlone
                    | KeepsExpired
                    | ReadsExpired
                    | ListsEarly
                    | InventsAbsence
                    | RenewsAtStandIns
            )
        )
}

parameters! {
    /// The settings of the nodes.
    pub struct Tuning {
        /// The number of nodes that found the cluster; the others can join. With 0, it is three, or
        /// two thirds of more nodes.
        founders: usize = 0 => [1, 64],
        /// The number of racks, into which the nodes go in turns. With 0, there are none.
        racks: usize = 0 => [2, 3],
        /// The size at which a page of anti-entropy is full. It is low, so that pulls take several.
        page_bytes: usize = 300 => [1, 100_000],
        /// The size above which a key travels in parts. A few versions exceed it.
        part_bytes: usize = 250 => [10, 100_000],
        /// Whether clients also set keys that expire, and list keys. The clocks then begin close to
        /// each other, and the nodes report them. The mutants that need such keys imply it.
        expiry: bool = false => [true],
        /// The most fences of one request, writes of one bundle, and keys that a tick cleans up.
        batch: usize = 1_024 => [1, 2],
        /// The size of its data from which a node refuses additions. Hints may take a quarter.
        max_bytes: u64 = 1 << 33 => [20_000],
        /// The memory of the first of three nodes. It holds a few keys. The second has twice as
        /// much, and the third has room for all keys of most runs.
        memory_bytes: u64 = 8_000 => [16, 1 << 30],
        /// Whether calls for one key share a request. They wait for the next event of their node.
        shares_requests: bool = false => [true],
        /// The size of a frame of the log. Checkpoints cut the keys above a 64th of it into parts,
        /// and a write that takes three quarters of it names its removed versions by bits.
        frame_bytes: usize = Frame::SERVED.0 => [64, 640],
        /// The size of a replica's dirty keys from which it is flushed, even if memory is left.
        sealed_bytes: usize = Settings::default().sealed_bytes => [500],
        /// The size above which a change amends the row of a collection. Two versions exceed it.
        amendable_bytes: usize = 120 => [0, 100_000],
        /// The most faults of a run's plan. With few, the members are healthy enough for bundles.
        max_faults: u64 = Scale::default().max_faults,
        /// The size of the writes that an origin may have in progress. Further ones wait.
        window_bytes: usize = Settings::default().window_bytes => [1, 40],
    }
}

impl Exhibit for Machine {
    type Family = Leaderless;
    type Parameters = Tuning;

    const CARD: Card = Card {
        name: "dynamo",
        what: "the served Dynamo, while members join, leave and lose their disks",
        file: "systems/dynamo/core/src/node/mod.rs",
        source: "DeCandia and others 2007",
        nodes: 5,
        sizes: (1, 20),
        ..Card::USUAL
    };
    /// A node has too many states. `synod check quorums` explores its central protocol.
    const EXPLORED: bool = false;
    /// Only nine members can have more rumors than a message of SWIM holds.
    const LARGE_SIZES: &'static [usize] = &[9];
    const AIMS_FAULTS: bool = true;
    const STEP_SAMPLING: u32 = 64;
    const PINNED: Pinned =
        Pinned { runs: MUTANT_RUNS, sizes: &[1, 3, 5], sound: 12, marks_from: 5, ..Pinned::USUAL };

    fn process(lab: &Lab<Self>, me: NodeId) -> Self {
        let Tuning { founders, racks, page_bytes, batch, max_bytes, shares_requests, .. } = lab.own;
        let founders = if founders == 0 { (lab.nodes * 2).div_ceil(3).max(3) } else { founders };
        let describe = |node: NodeId| Description {
            peers: format!("http://{node}"),
            rack: node.index().checked_rem(racks).map(|it| it.to_string()).unwrap_or_default(),
            ..Settings::default().description
        };
        let has_joined = me.index() >= founders;
        let stage = if has_joined { Stage::Invited } else { Stage::Active };
        let known = NodeId::first(founders.min(lab.nodes)).chain([me]);
        let roster = known.map(|it| (it, Member { stage, version: 0, description: describe(it) }));
        let (description, jitter) = (describe(me), Duration::from_millis(30));
        let settings = Settings {
            description,
            has_joined,
            layout: Layout::SMALL,
            jitter,
            page_bytes,
            part_bytes: lab.own.part_bytes,
            window_bytes: lab.own.window_bytes,
            batch,
            max_bytes,
            memory_bytes: lab.own.memory_bytes.saturating_mul([1, 2, 16][me.index() % 3]),
            sealed_bytes: lab.own.sealed_bytes,
            amendable_bytes: lab.own.amendable_bytes,
            // The first of three nodes packs nothing, so that it must often read its files.
            packed_bytes: lab.own.part_bytes * [0, 2, 64][me.index() % 3],
            block_bytes: 100,
            scrub_period: Duration::from_secs(2),
            // Only lasting damage is given up.
            give_up_ticks: 20,
            shares_requests,
            ..Settings::default()
        };
        let mut node = Node::new(me, Roster(roster.collect()), settings, lab.mutant);
        node.store.frame = Frame(lab.own.frame_bytes);
        Machine::new(node.with_files().accepting_loss(), lab.nodes, has_expiry(lab))
    }

    const THEORY_SIZES: &'static [usize] = &[3, 5, 9];

    fn theory(nodes: usize) -> Vec<Measure> {
        costs::measures(nodes)
    }

    fn invariants() -> Vec<Invariant<Self>> {
        invariants::ALL.into()
    }

    fn check_parameters(lab: &Lab<Self>) -> Result<(), String> {
        let limits = [
            ("batch", lab.own.batch),
            ("part_bytes", lab.own.part_bytes),
            ("page_bytes", lab.own.page_bytes),
            ("frame_bytes", lab.own.frame_bytes),
            ("window_bytes", lab.own.window_bytes),
        ];
        match limits.into_iter().find(|(_, value)| *value == 0) {
            Some((name, _)) => Err(format!("{name} takes a number above 0")),
            None => Ok(()),
        }
    }

    /// In the end all nodes are up, because a new primary waits for all members.
    fn model(lab: &Lab<Self>) -> SystemModel {
        SystemModel { core: lab.nodes, ..SystemModel::consensus(lab.nodes) }
    }

    /// The clocks differ by minutes, or by less than the life of a key that expires.
    fn time_of_day(lab: &Lab<Self>, node: NodeId) -> Option<Moment> {
        let step = if has_expiry(lab) { SECONDS / 20 } else { 60 * SECONDS };
        Some(Moment(1_000_000 * SECONDS + u64::from(node.0) * 7 % 5 * step))
    }

    /// A node surveys the others in turns, so more nodes take longer to agree.
    fn scale_of(lab: &Lab<Self>) -> Scale {
        Scale {
            settle: (4 + lab.nodes as u64) * SECONDS,
            operations: 100,
            max_faults: lab.own.max_faults,
            ..Scale::default()
        }
    }
}
