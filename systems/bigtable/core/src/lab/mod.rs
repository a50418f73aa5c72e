//! Bigtable in the lab: served nodes with simulated files and locks, and a model of the fence.
//!
//! A memtable holds a few writes, a block a row or two, and a log record a part of an entry. So
//! crashes fall inside compactions, splits, merges and moves.
//!
//! The simulation does not cover the classification of errors from GFS and the lock service, the
//! admission of requests, the numbers of joining servers, or a full or wiped GFS. Its clients use
//! no sketches, garbage collection by age or regular expressions, and no rows of a table that is
//! being deleted. Only the comparison with the reference model covers filters of time and large
//! values in wide rows.

mod backend;
mod checks;
mod computer;
mod costs;
mod fence;
mod file_service;
mod gateway;
mod history;
mod injector;
mod interface;
mod lock_service;
mod series;
mod services;
mod wire;

use std::time::Duration;

use exhibit::linearizability::NoMonitor;
use exhibit::theory::Measure;
use exhibit::{Card, Entry, Exhibit, Family, Lab, Pinned, exhibit, parameters};
use model::{Moment, NodeId, Random};
use simulator::timed::SECONDS;
use simulator::{Clocks, Probes, Scale, SystemModel};

use crate::{Description, Node, Settings};
pub use computer::Computer;
use computer::SERVICES;
use history::{REQUESTS_PER_OPERATION, RowClients};
pub use interface::{Action, Damage, Operation, Outcome, Request, Response, Selection, Step};
use interface::{NAMES, ROWS, START, VERSIONS};
pub use services::Services;

/// The size of the largest row of a simulated client, with room to spare.
const MIN_ROW_BYTES: u64 = 1_000;

/// One in so many rounds of probes reads the table with the first reused name.
const ROUNDS_PER_TABLE_PROBE: u64 = 4;

/// Returns the exhibits of Bigtable.
#[inline(never)] // Otherwise every caller compiles them again.
pub fn entries() -> &'static [Entry] {
    const { &[exhibit::<Computer>(), exhibit::<fence::FenceNode>()] }
}

/// The family of stores whose rows are linearizable.
pub struct TableStores;

impl Family<Computer> for TableStores {
    const NAME: &'static str = "table store";

    type Parameters = ();
    type Monitor = NoMonitor;
    type Workload = RowClients;

    fn monitor(_: &Lab<Computer>) -> NoMonitor {
        NoMonitor
    }

    fn requests(_: &Lab<Computer>, node: NodeId) -> Vec<Request> {
        let on_a_row = [Operation::Set(node.0 as u8), Operation::Increment, Operation::Read];
        let actions = on_a_row.map(|operation| Action::Row(0, operation)).into_iter();
        let actions = actions.chain([Action::Scan(false), Action::Split(6), Action::Compact]);
        let requests = (u64::from(node.0) * 100..).zip(actions).filter(|_| node != SERVICES);
        requests.map(|(id, action)| Request { id, action }).collect()
    }

    fn request(lab: &Lab<Computer>, node: NodeId, id: u64, random: &mut Random) -> Option<Request> {
        if node == SERVICES {
            let damage =
                if id < Probes::FIRST { draw_damage(lab.own.damages, random) } else { None };
            return damage.map(|damage| Request { id, action: Action::Damage(damage) });
        }
        if let Some(action) = draw_on_table(lab, id, random) {
            return Some(Request { id, action });
        }
        // Half of the requests go to two rows, so that they meet.
        let row = if random.chance(1, 2) { random.below(2) * 7 } else { random.below(ROWS.into()) };
        let (row, value) = (row as u8, random.below(100) as u8);
        let server = NodeId(1 + random.below(lab.nodes as u64 - 1) as u16);
        let kinds = match id {
            Probes::FIRST.. => 40,
            _ if id.is_multiple_of(REQUESTS_PER_OPERATION) => 109,
            _ => 98,
        };
        let action = match random.below(kinds) {
            0..20 => Action::Row(row, Operation::Read),
            20..28 => Action::Scan(random.chance(1, 2)),
            28..48 if value.is_multiple_of(VERSIONS) => Action::Row(row, Operation::Set(value)),
            28..48 => Action::Row(row, Operation::Put(value)),
            48..54 => Action::Select(Selection {
                mask: random.bits() as u16,
                limit: 1 + value % ROWS,
                is_reversed: random.chance(1, 2),
            }),
            54..60 => Action::Row(row, Operation::Increment),
            60..68 => Action::Batch(row, value),
            68..74 => Action::Row(row, Operation::Delete(value)),
            74..80 => Action::Row(row, Operation::Clear),
            80..84 => Action::Row(row, Operation::Add),
            84..90 => Action::Row(row, Operation::Toggle(value)),
            90..92 => Action::Drop(row),
            92 => Action::Churn,
            93..96 => Action::Move(row, server),
            96..98 => Action::Compact,
            98 if random.chance(1, 3) => Action::Split(ROWS / 2),
            98 => Action::Isolate(random.chance(1, 2)),
            99 => Action::Churn,
            100 => Action::Remove(server),
            101 if random.chance(1, 2) => Action::Disconnect(server),
            101 => Action::Renew,
            102 => Action::Isolate(false),
            103 => Action::Crash(Step::Compaction),
            104 => Action::Crash(Step::Change),
            105 if random.chance(1, 2) => Action::Crash(Step::Append),
            105 => Action::Stall,
            106 => Action::Depose(random.chance(1, 2)),
            107 => Action::Delay,
            _ => match random.below(8) {
                0 => Action::Estrange,
                1..3 => Action::IsolateInSwap,
                _ => Action::Renew,
            },
        };
        Some(Request { id, action })
    }
}

/// Draws a request for a table with a reused name, unless the request is for another one.
fn draw_on_table(lab: &Lab<Computer>, id: u64, random: &mut Random) -> Option<Action> {
    if id >= Probes::FIRST {
        let round = (id - Probes::FIRST) / lab.nodes as u64;
        let is_due = lab.own.reuses > 0 && round.is_multiple_of(ROUNDS_PER_TABLE_PROBE);
        return is_due.then_some(Action::Table(0, Operation::Read));
    }
    // The first request of an operation may be a fault.
    if id.is_multiple_of(REQUESTS_PER_OPERATION) || random.below(100) >= lab.own.reuses {
        return None;
    }
    let operation = match random.below(20) {
        0..5 => Operation::CreateTable,
        5..8 => Operation::DeleteTable,
        8 => Operation::GetTable,
        9..14 => Operation::Put(random.below(100) as u8),
        _ => Operation::Read,
    };
    let name = if random.chance(1, 2) { 0 } else { random.below(NAMES.len() as u64) };
    Some(Action::Table(name as u8, operation))
}

/// Draws what happens to the lock service. So many in a thousand draws damage it.
fn draw_damage(damages: u64, random: &mut Random) -> Option<Damage> {
    if !random.chance(damages, 1_000) {
        return random.chance(1, 10).then_some(Damage::Backup);
    }
    Some(match random.below(8) {
        0 => Damage::Wipe,
        1 => Damage::LoseRoot,
        2 => Damage::Restore(0),
        3 => Damage::Restore(random.below(100) as u8),
        4 => Damage::Rewind(random.below(3) as u8 * 20),
        _ => Damage::ReviveLock,
    })
}

parameters! {
    /// The settings of the nodes.
    pub struct Tuning {
        /// The limit of the memtables. A write counts about 220 bytes.
        memtable_bytes: u64 = 1_500 => [500, 5_000],
        /// The size of the block cache. A block counts about 170 bytes.
        cache_bytes: u64 = 700 => [0, 100_000],
        /// The size at which a tablet splits.
        split_bytes: u64 = 2_000 => [400, 100_000],
        /// The requests a second at which a tablet splits.
        split_load: u64 = 8 => [1_000],
        /// The most bytes of the log in one append.
        group_bytes: u64 = 64 => [16, 1_000],
        /// How many in a thousand operations at n0 damage the lock service.
        damages: u64 = 10 => [0, 60],
        /// The size from which a row takes only deletions. A 32nd of it gets a file of its own.
        row_bytes: u64 = 1_000_000 => [4_500],
        /// The number of similar runs that a merging compaction waits for.
        merge_width: u8 = 2 => [3],
        /// How many in a hundred requests go to tables that all clients delete and create again.
        reuses: u64 = 10 => [0, 40],
        /// The bytes in flight to a peer. A row of 16 times as many travels in parts.
        window_bytes: usize = Settings::default().window_bytes => [4, 100],
        /// A cap on every batch and list, such as the dropped ranges of a tablet.
        max_batch: usize = usize::MAX => [1, 2],
    }
}

impl Exhibit for Computer {
    type Family = TableStores;
    type Parameters = Tuning;

    const CARD: Card = Card {
        name: "bigtable",
        what: "the served Bigtable; n0 stands for GFS and the lock service",
        file: "systems/bigtable/core/src/lib.rs",
        source: "Chang et al. 2006",
        nodes: 4,
        sizes: (2, 9),
        ..Card::USUAL
    };
    /// A node has too many states. `synod check bigtable-fence` explores its locks and its log.
    const EXPLORED: bool = false;
    const PINNED: Pinned =
        Pinned { runs: &[("*", 900)], sizes: &[2, 4], sound: 12, marks_from: 4, ..Pinned::USUAL };

    fn process(lab: &Lab<Self>, node: NodeId) -> Self {
        let Tuning { memtable_bytes, cache_bytes, split_bytes, split_load, group_bytes, .. } =
            lab.own;
        let settings = Settings {
            lease_seconds: 1,
            tick: Duration::from_millis(80),
            patience: Duration::from_secs(2),
            file_timeout: Duration::from_millis(500),
            collection_interval: Duration::from_millis(400),
            load_interval: Duration::from_millis(500),
            memtable_bytes,
            cache_bytes,
            block_bytes: 30,
            file_bytes: 100,
            // Servers may differ in every size.
            segment_bytes: (3 + u64::from(node.0 % 3)) * group_bytes.max(64),
            group_bytes,
            page_bytes: 100,
            split_bytes,
            split_load,
            row_bytes: lab.own.row_bytes,
            merge_width: lab.own.merge_width.into(),
            window_bytes: lab.own.window_bytes,
            max_batch: lab.own.max_batch,
            ..Settings::default()
        };
        let description = Description { name: node.to_string(), ..Description::default() };
        let served = (node != SERVICES).then(|| Node::new(node, description, settings, lab.mutant));
        Computer::new(served, lab.nodes, lab.mutant)
    }

    fn check_parameters(lab: &Lab<Self>) -> Result<(), String> {
        let Tuning { memtable_bytes, split_bytes, split_load, group_bytes, .. } = lab.own;
        if lab.own.row_bytes < MIN_ROW_BYTES {
            return Err(format!("row_bytes takes at least {MIN_ROW_BYTES}"));
        }
        if lab.own.max_batch == 0 {
            return Err("max_batch takes a number above 0".into());
        }
        let sizes = [
            ("memtable_bytes", memtable_bytes),
            ("split_bytes", split_bytes),
            ("split_load", split_load),
            ("group_bytes", group_bytes),
            ("window_bytes", lab.own.window_bytes as u64),
        ];
        match sizes.into_iter().find(|(_, value)| !(1..1 << 40).contains(value)) {
            Some((name, _)) => Err(format!("{name} takes a number above 0 and below 2^40")),
            None => Ok(()),
        }
    }

    /// Reads rest on leases, so clocks must not jump. n0 must return in the end, because it stands
    /// for a majority of each service.
    fn model(lab: &Lab<Self>) -> SystemModel {
        SystemModel { core: lab.nodes, clocks: Clocks::Steady, ..SystemModel::consensus(lab.nodes) }
    }

    /// The servers' clocks differ, so a tablet that moves may get earlier timestamps.
    fn time_of_day(_: &Lab<Self>, node: NodeId) -> Option<Moment> {
        let ahead = Duration::from_secs(node.0.into());
        Some(Moment::ZERO + Duration::from_micros(START as u64) + ahead)
    }

    fn node_name(_: &Lab<Self>, node: NodeId) -> Option<String> {
        Some(if node == SERVICES { "GFS and locks" } else { "tablet server" }.into())
    }

    /// Gives the master time to merge and to balance the tablets.
    fn scale() -> Scale {
        Scale { faults: 12 * SECONDS, settle: 12 * SECONDS, operations: 600, max_faults: 30 }
    }

    const THEORY_SIZES: &'static [usize] = &[4, 6];

    fn theory(nodes: usize) -> Vec<Measure> {
        costs::measures(nodes)
    }
}
