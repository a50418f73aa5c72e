//! The served SQL sessions on simulated nodes.
//!
//! Clients on all nodes change the rows and the definitions of three small tables. They use
//! savepoints, cursors and sequences, cancel statements, and let them time out. A session is a
//! future, which cannot be cloned, so it belongs to the workload. A crash of its node drops it,
//! with that node's caches. Each run also has many short histories on a model of the map.
//! All of that is serializable. In some runs the clients mix isolation levels instead (`levels/`).
//!
//! | what is checked | where |
//! |---|---|
//! | in the order of the commits, the reference model gives the same answers | `replay.rs` |
//! | a transaction that does not commit has read one current state | `replay.rs` |
//! | a statement that needs no row sees every acknowledged change of the schema | `replay.rs` |
//! | a short history without batches leaves only the keys that it needs | `replay.rs` |
//! | a transaction commits at most once, and as its client is told | `history.rs` |
//! | no value of a sequence is returned twice, or after a later `setval` | `draws.rs` |
//! | no sequence without a cache returns a value during an open restart | `restarts.rs` |
//! | a block's status, savepoints, cursor and settings follow its statements | `expectation.rs` |
//! | a cancelled statement ends, and no transaction keeps its locks | `connection/` |
//! | after the faults, clients read the tables and indexes, and leave no memory | `scripted.rs` |
//!
//! These are not simulated: the wire protocol and binary results; databases, roles and statistics;
//! types other than integers; most functions and aggregates; `UPDATE … FROM`, `DISCARD` and `SPLIT
//! AT`; restarts of a sequence that no table owns; a full disk, and restores.

mod author;
mod clients;
mod connection;
mod costs;
mod definition;
mod draws;
mod exchange;
mod executor;
mod expectation;
mod history;
mod host;
mod levels;
mod link;
mod map;
mod mix;
mod parameters;
mod probe;
mod reference;
mod replay;
mod report;
mod restarts;
mod script;
mod scripted;
mod sessions;
mod short;
mod statement;
mod terms;
mod versions;

use std::time::Duration;

use exhibit::theory::Measure;
use exhibit::{Card, Entry, Exhibit, Family, Lab, Pinned, exhibit, parameters};
use model::{Moment, NodeId, NodeSet, Random};
use monitors::Monitor;
use served::Output;
use simulator::timed::SECONDS;
use simulator::{AnySubject, Clocks, MAX_DRIFT_PPM, Scale, SystemModel};
use spanner::{Batches, Reply, Settings};

use clients::SqlClients;
use host::{Host, Request};
use link::BEGINNING;

/// The name of the exhibit.
pub const NAME: &str = Host::CARD.name;

/// Returns the exhibit.
#[inline(never)] // Otherwise every caller compiles it again.
pub fn entry() -> Entry {
    exhibit::<Host>()
}

/// The family of databases that speak SQL.
pub struct SqlDatabases;

/// Leaves all checks to the clients, which alone know what the calls mean.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Unmonitored;

impl Monitor<Request, Output<Reply>> for Unmonitored {
    fn indicated(&mut self, _: NodeId, _: &Output<Reply>) -> Result<(), String> {
        Ok(())
    }

    /// Returns false, so that no run waits for the nodes to rest. `spanner` checks that.
    fn has_all_requests(&self, _: NodeSet) -> bool {
        false
    }
}

impl Family<Host> for SqlDatabases {
    const NAME: &'static str = "transactions";

    type Parameters = ();
    type Monitor = Unmonitored;
    type Workload = SqlClients;

    fn monitor(_: &Lab<Host>) -> Unmonitored {
        Unmonitored
    }

    fn requests(_: &Lab<Host>, _: NodeId) -> Vec<Request> {
        Vec::new()
    }

    fn request(_: &Lab<Host>, _: NodeId, _: u64, _: &mut Random) -> Option<Request> {
        None
    }
}

parameters! {
    /// The clients, and the settings of the nodes.
    pub struct Tuning {
        /// The percentage of runs whose clients mix isolation levels and take explicit locks.
        levels: u64 = 50,
        /// The size above which a range splits, in bytes.
        split_bytes: u64 = 4_000 => [1_000, 100_000],
        /// The size of a page, of a piece of a commit, and of a part of a snapshot, in bytes.
        part_bytes: usize = 4_000 => [128],
        /// The number of versions after which a page of a scan ends.
        scan_versions: usize = 24 => [3, 8_192],
        /// The most pieces, requests, entries or routes in any batch or window.
        batch: usize = 256 => [1, 2],
    }
}

impl Exhibit for Host {
    type Family = SqlDatabases;
    type Parameters = Tuning;

    const CARD: Card = Card {
        name: "spanner-sql",
        what: "the served SQL sessions on Spanner's nodes, while the schema changes",
        file: "systems/spanner/sql/src/lib.rs",
        source: "Corbett et al. 2012",
        nodes: 3,
        sizes: (2, 4),
        ..Card::USUAL
    };
    const EXPLORED: bool = false;
    const AIMS_FAULTS: bool = true;
    const STEP_SAMPLING: u32 = 1024;
    const PINNED: Pinned = Pinned { sizes: &[3], sound: 1, marks_from: 4, ..Pinned::USUAL };

    fn process(lab: &Lab<Self>, node: NodeId) -> Host {
        let mut settings = Settings::tiny();
        settings.clock.drift = truetime::Drift(MAX_DRIFT_PPM);
        settings.clock.lease = Duration::from_millis(500);
        settings.groups.part_bytes = lab.own.part_bytes;
        settings.groups.kept_bytes = 4_000;
        settings.split_bytes = lab.own.split_bytes;
        settings.scan_versions = lab.own.scan_versions;
        settings.batches = Batches::at_most(lab.own.batch);
        settings.split_load = 200;
        settings.long_poll = 10;
        settings.lock_prefix = spanner_sql::INDEX_PREFIX_BYTES;
        Host::new(node, lab.nodes, settings)
    }

    fn with_clients(lab: Lab<Self>) -> AnySubject {
        let clients = SqlClients { levels: lab.own.levels };
        AnySubject::new(lab, clients)
    }

    fn check_parameters(lab: &Lab<Self>) -> Result<(), String> {
        match lab.own {
            Tuning { levels: 101.., .. } => Err("levels takes at most 100".into()),
            Tuning { split_bytes: 0, .. } => Err("split_bytes takes a number above 0".into()),
            Tuning { part_bytes: 0, .. } => Err("part_bytes takes a number above 0".into()),
            Tuning { scan_versions: 0, .. } => Err("scan_versions takes a number above 0".into()),
            Tuning { batch: 0, .. } => Err("batch takes a number above 0".into()),
            _ => Ok(()),
        }
    }

    fn model(lab: &Lab<Self>) -> SystemModel {
        SystemModel { core: lab.nodes, clocks: Clocks::Steady, ..SystemModel::consensus(lab.nodes) }
    }

    fn time_of_day(_: &Lab<Self>, _: NodeId) -> Option<Moment> {
        Some(Moment(BEGINNING))
    }

    fn scale() -> Scale {
        Scale { faults: 10 * SECONDS, settle: 4 * SECONDS, operations: 40, max_faults: 8 }
    }

    const THEORY_SIZES: &'static [usize] = &[3];

    fn theory(nodes: usize) -> Vec<Measure> {
        costs::measures(nodes)
    }
}
