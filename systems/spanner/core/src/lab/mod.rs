//! Spanner in the lab: the served node with tiny ranges, and with clocks that drift by up to a
//! tenth.
//!
//! Clients run read-write transactions, read-only transactions and reads of past times on two dozen
//! keys. Some transactions are patient, and some skip or withdraw the reads that meet locks. Others
//! go back to savepoints, commit in parts, or give their calls up. Meanwhile ranges split, merge
//! and move. An operator adds members and learners, restarts and removes them, and loses their
//! disks. Besides the simulator's faults, single kinds of messages are lost, delayed and repeated
//! (`disturbance.rs`), and faults are aimed at single steps of commits (`races.rs`). Each node
//! learns of the cluster's new version at its own time, or never.
//!
//! Most data is in files, on a disk that fills up (`disk.rs`). A node learns when its syncs are
//! slow (`pace.rs`), and writes checkpoints while it runs.
//!
//! | what is checked | where |
//! |---|---|
//! | timestamps follow real time, and every transaction ends, also in a deadlock | `monitor.rs` |
//! | every read returns the versions of its timestamp | `replay.rs` |
//! | a feed returns each value that was written in its time | `feeds.rs` |
//! | a transaction that does not commit has read one state, unless it is patient | `opacity.rs` |
//! | the values alone show no anomaly | `history.rs` |
//! | a survivor of the others' loss has whole transactions | `survivors.rs` |
//! | the state of a node justifies each of its messages | `audit.rs` |
//! | each page has the rows of its state, and names the commits that it shows | `answers.rs` |
//! | a gateway confirms and claims the lock of every read | `read_sets.rs` |
//! | the time of a reply lies within its call | `replies.rs` |
//! | each entry of a leader keeps what the state before it has promised | `entries.rs` |
//! | an inquiry or a poll would find every commit that is known | `decisions.rs` |
//! | a copy of any state survives scans, late commands, a split and a merge | `rehearsals.rs` |
//! | a copy of a leader survives untimely questions, splits and merges | `leader_rehearsals.rs` |
//! | a copy of a node refuses misplaced parts, late answers and old routes | `node_rehearsals.rs` |
//! | replicas and outcomes agree, locks exclude, and promises outlast leaders | `invariants.rs` |
//! | at rest, no lock is left, and no replica is stray or misplaced | `checks.rs` |
//! | after the faults, every member commits a transaction over all keys | `clients.rs` |
//!
//! Half of the runs draw small limits, and some of those damage files or let the time of day jump.
//! Jumps of the monotonic clock are not simulated.

mod answers;
mod audit;
mod calls;
mod checks;
mod clients;
mod contents;
mod costs;
mod decisions;
mod deployment;
mod disk;
mod disturbance;
mod draws;
mod entries;
mod feeds;
mod followers;
mod history;
mod interface;
mod invariants;
mod leader_rehearsals;
mod monitor;
mod node_rehearsals;
mod opacity;
mod operator;
mod pace;
mod races;
mod read_sets;
mod regions;
mod rehearsals;
mod replay;
mod replies;
mod script;
mod server;
mod session;
mod survivors;

use std::time::Duration;

use exhibit::theory::Measure;
use exhibit::{Card, Entry, Exhibit, Family, Lab, Pinned, exhibit, parameters};
use model::{Moment, NodeId, Random};
use replica::{KEPT_WEIGHT, Limits, VoterLimit};
use simulator::timed::SECONDS;
use simulator::{Clocks, MAX_DRIFT_PPM, Scale, SystemModel};
use spanner_keys::Lock;
use truetime::{Drift, Source};

use crate::{Advice, Batches, Locality, Settings};
use clients::{BEGINNING, FOUNDING, OperatedClients};
use deployment::Deployment;
use disturbance::Disturbance;
use interface::{Action, Request};
use monitor::ExternalConsistency;
pub use regions::measures as measure_regions;
use script::{Change, KEYS, Key, Mode, Script, Step};
pub use server::Server;

/// The errors to which a time of day is set, in milliseconds: within the error of TrueTime, above
/// a lease, and above the whole run.
const CLOCK_ERRORS: [i32; 6] = [0, -10, -3_000, -60_000, 10, 3_000];

/// The shortest lease, and the shortest retention.
const SHORTEST: Duration = Duration::from_millis(400);

/// Returns the exhibits of Spanner. The first is the served node.
#[inline(never)] // Otherwise every caller compiles them again.
pub fn entries() -> &'static [Entry] {
    const { &[exhibit::<Server>(), truetime::lab::COMMIT, truetime::lab::CLOCK] }
}

/// The family of sharded maps with externally consistent transactions.
pub struct Databases;

impl Family<Server> for Databases {
    const NAME: &'static str = "transactions";

    type Parameters = ();
    type Monitor = ExternalConsistency;
    type Workload = OperatedClients;

    fn monitor(_: &Lab<Server>) -> ExternalConsistency {
        ExternalConsistency::default()
    }

    fn requests(_: &Lab<Server>, node: NodeId) -> Vec<Request> {
        let (read, writes) = (vec![Step::Get(vec![0, 1])], vec![Change::Put(0), Change::Put(1)]);
        let actions = [
            Action::Run(Script::new(Mode::Locked(Lock::Shared), read.clone(), writes)),
            Action::Run(Script::new(Mode::Strong, read, Vec::new())),
            Action::Split(1),
        ];
        let ids = u64::from(node.0) * 10 + 1..;
        ids.zip(actions).map(|(id, action)| Request { id, action }).collect()
    }

    fn request(lab: &Lab<Server>, _: NodeId, count: u64, random: &mut Random) -> Option<Request> {
        let key = random.below(KEYS.into()) as Key;
        let member = NodeId(random.below(lab.nodes as u64 + 1) as u16);
        let inspection = Action::Inspect(0..founders(lab));
        let action = match random.below(100) {
            _ if count == FOUNDING => inspection,
            0 if lab.own.operator => inspection,
            1..5 => Action::Split(key),
            5..9 => Action::Advise(key, Advice::Merge),
            9..13 => Action::Advise(key, Advice::MoveTo(member)),
            13..17 => Action::Advise(key, Advice::LeadAt(member)),
            17..21 => Action::Salvage,
            21..24 if lab.own.rot && founders(lab) > 1 => Action::Rot(random.bits() as u16),
            24..27 if lab.own.jumps => {
                Action::SetClock(CLOCK_ERRORS[random.below(CLOCK_ERRORS.len() as u64) as usize])
            }
            share if share + lab.own.disturbances >= 100 => {
                Action::Disturb(Disturbance::draw(random))
            }
            59 if random.chance(1, 2) => Action::Forget,
            59 if lab.own.operator => Action::Restart,
            60 if lab.own.disturbances > 0 => Action::Disturb(Disturbance::LATE_RELEASES),
            27..47 if lab.own.removals => Action::Run(Script::draw_removal(random)),
            47..51 => Action::Run(Script::draw_load(random)),
            51..59 => Action::Run(Script::draw_inserts(random)),
            61..64 => Action::Run(Script::draw_return(random)),
            64..67 => Action::Run(Script::draw_poll(random)),
            67..76 if lab.own.polls => Action::Run(Script::draw_poll(random)),
            76 => Action::Run(Script::draw_gate(random)),
            77..83 => Action::Run(Script::draw_reader(random)),
            83..88 => Action::Run(Script::draw_spread(random)),
            _ => Action::Run(Script::draw(random)),
        };
        Some(Request { id: count + 1, action })
    }
}

parameters! {
    /// The cluster, and the settings of its nodes.
    pub struct Tuning {
        /// How many servers found the cluster, or all if there are fewer. The others start empty.
        founders: u16 = 3 => [1, 9],
        /// The most voters of the cluster's log; with 0, all vote. A silent one is soon replaced.
        voters: usize = 0 => [3],
        /// Whether an operator adds members, removes them and loses their disks.
        operator: bool = true,
        /// Whether nodes have the settings of a served one, instead of tiny ones and those below.
        served: bool = false,
        /// The percentage of requests that disturb one kind of messages at a server.
        disturbances: u64 = 4 => [0, 12],
        /// The drift that the nodes assume, in parts per million. With less, they notice that
        /// clocks leave the bound, and stop serving.
        drift: u32 = MAX_DRIFT_PPM,
        /// Whether the time of day jumps.
        jumps: bool = false => [true],
        /// Whether nodes trust the time services of their machines, instead of each other's clocks.
        machine_time: bool = false => [false, true],
        /// The error that those services claim.
        bound: Duration = Duration::from_millis(20),
        /// The error that two in three of them have. Above `bound`, readers miss commits.
        skew: Duration = Duration::from_millis(20),
        /// The size above which a range splits, in bytes.
        split_bytes: u64 = 600 => [100_000],
        /// The size below which the only range does not split by itself, in bytes.
        first_split_bytes: u64 = 0 => [1_500],
        /// The size of a page, of a piece of a commit, and of a part of a snapshot, in bytes.
        part_bytes: usize = 128 => [24, 100_000],
        /// The size up to which a range may merge, in bytes.
        merge_bytes: u64 = 2_000 => [200, 2_000],
        /// The bytes of a transaction's locks above which they become spans.
        lock_bytes: usize = 256 => [16, 100_000],
        /// The memory of a node for its data, in bytes. The rest is in files.
        memory_bytes: u64 = 4_000 => [1_000, 1 << 30],
        /// Whether files of the first server rot. The last copy of a range recovers.
        rot: bool = false => [false, true],
        /// The bytes that may be in flight to one peer.
        window_bytes: u64 = 5 << 20 => [2_000, 5 << 20],
        /// The ticks without an answer after which a call fails.
        patience: u64 = 100 => [12, 25],
        /// The length of a leader's lease.
        lease: Duration = Duration::from_secs(1) => [Duration::from_millis(400)],
        /// The time for which an old version stays readable.
        retention: Duration = Duration::from_secs(2) => [Duration::from_secs(1)],
        /// The most pieces, requests, blocks, entries or transfers in any batch or window.
        batch: usize = 256 => [1, 2, 3],
        /// The regions to which the servers are dealt out in turn. The first is preferred.
        regions: u16 = 1 => [2, 3],
        /// Whether clients remove many keys, the retention is the shortest, and garbage causes no
        /// merge of files. Old removals then lie in newer files than the versions that they hide.
        removals: bool = false => [true],
        /// Whether many clients read all changes between two times, as a continuous backup does.
        polls: bool = false,
        /// The size of a block of a file, in bytes.
        block_bytes: usize = 64 => [1, 400],
        /// The number of versions after which a page of a scan or a step of a sweep ends.
        scan_versions: usize = 6 => [2, 100],
        /// The bytes of records after which a node leaves other ranges to its next flush.
        frame_bytes: usize = 8 << 20 => [1, 200],
        /// The size of a node's replicas above which only removals commit, in bytes.
        max_bytes: u64 = 4 << 30 => [1_500, 4_000],
        /// The size of the largest transaction, in bytes.
        transaction_bytes: u64 = 512 << 20 => [300],
        /// One in this many jobs on files is slow, and clients change a range meanwhile. With 0,
        /// none is.
        slow_jobs: u32 = 64 => [0, 8],
        /// One in this many jobs on files meets an error that passes. With 0, none does.
        failing_jobs: u32 = 0 => [4, 32],
        /// The most keys that a node locks by their hashes, in place of spans.
        hashed_locks: usize = 1_000 => [0, 0, 2],
        /// The weight of the applied commands that the cluster's own log keeps for others.
        log_weight: usize = KEPT_WEIGHT => [1],
        /// One in this many steps of transactions meets a fault that is aimed at it. With 0, none
        /// does.
        races: u32 = 16 => [0, 5],
        /// The most ranges of a commit in one round. One with more takes two phases.
        votes: usize = 32 => [32, 32, 1],
        /// One in this many ticks tells a node that the cluster has the current version. With 0,
        /// none does.
        upgrades: u32 = 8 => [0, 64],
    }
}

impl Exhibit for Server {
    type Family = Databases;
    type Parameters = Tuning;

    const CARD: Card = Card {
        name: "spanner",
        what: "the served Spanner, with ranges that split, merge and move, and members that change",
        file: "systems/spanner/core/src/lib.rs",
        source: "Corbett et al. 2012",
        nodes: 4,
        sizes: (1, 30),
        ..Card::USUAL
    };
    /// A node has too many states. `synod check spanner-commit` explores its transactions.
    const EXPLORED: bool = false;
    const AIMS_FAULTS: bool = true;
    /// No single step is checked.
    const STEP_SAMPLING: u32 = u32::MAX;
    const PINNED: Pinned = Pinned {
        runs: &[
            ("no-commit-wait", 10),
            ("no-read-wait", 60),
            ("overlapping-lease", 150),
            ("ignores-prepared", 20),
            ("ignores-safe-time", 20),
            ("late-commit", 300),
            ("forgets-decision", 60),
            ("split-forgets-locks", 40),
            ("ignores-lost-locks", 60),
            ("unknown-as-aborted", 40),
            ("no-wounds", 10),
            ("torn-reads", 100),
            ("drops-removals", 400),
            ("removes-files-early", 5),
            ("removes-sent-files", 150),
            ("checks-first-insert", 100),
            ("presumes-abort", 150),
            ("allows-late-vote", 150),
            ("confirms-too-far", 100),
        ],
        sizes: &[3, 5],
        sound: 7,
        marks_from: 6,
        ..Pinned::USUAL
    };

    fn process(lab: &Lab<Self>, address: NodeId) -> Self {
        let (servers, founders) = (lab.nodes as u16, founders(lab));
        let settings = Settings { locality: locality(&lab.own, address), ..settings(&lab.own) };
        let mutant = lab.mutant;
        let Tuning { bound, skew, slow_jobs, failing_jobs, .. } = lab.own;
        let voter_limit = voter_limit(&lab.own);
        Server::new(Deployment {
            address,
            servers,
            founders,
            voter_limit,
            limits: limits(&lab.own),
            settings,
            mutant,
            bound,
            skew,
            slow_jobs,
            failing_jobs,
            races: if lab.own.served { 0 } else { lab.own.races },
            upgrades: lab.own.upgrades,
            is_served: lab.own.served,
        })
    }

    fn check_parameters(lab: &Lab<Self>) -> Result<(), String> {
        let Tuning { founders, split_bytes, part_bytes, lease, retention, .. } = lab.own;
        let counts = [
            ("founders", founders.into()),
            ("split_bytes", split_bytes),
            ("window_bytes", lab.own.window_bytes),
            ("memory_bytes", lab.own.memory_bytes),
            ("patience", lab.own.patience),
            ("regions", lab.own.regions.into()),
            ("batch", lab.own.batch as u64),
            ("block_bytes", lab.own.block_bytes as u64),
            ("scan_versions", lab.own.scan_versions as u64),
            ("frame_bytes", lab.own.frame_bytes as u64),
            ("log_weight", lab.own.log_weight as u64),
        ];
        let mut counts = counts.into_iter().chain([("part_bytes", part_bytes as u64)]);
        if let Some((name, _)) = counts.find(|(_, count)| *count == 0) {
            return Err(format!("{name} takes a number above 0"));
        }
        if matches!(lab.own.voters, 1 | 2) {
            return Err("voters takes 0, or at least 3".into());
        }
        if lab.own.disturbances > 50 {
            return Err("disturbances takes at most 50".into());
        }
        if lab.own.bound.max(lab.own.skew) > Duration::from_secs(10) {
            return Err("bound and skew take at most 10s".into());
        }
        match [("lease", lease), ("retention", retention)].iter().find(|it| it.1 < SHORTEST) {
            Some((name, _)) => Err(format!("{name} takes at least {SHORTEST:?}")),
            None => settings(&lab.own).clock.check(),
        }
    }

    /// Returns the model of consensus. All servers recover in the end, because any two of them may
    /// be the majority of a range. Clocks are steady by default, because `chaos` draws its plans
    /// from this model, and would move the monotonic clock too.
    fn model(lab: &Lab<Self>) -> SystemModel {
        let clocks = if lab.own.jumps { Clocks::Arbitrary } else { Clocks::Steady };
        SystemModel { core: lab.nodes, clocks, ..SystemModel::consensus(lab.nodes) }
    }

    /// The time of day is 100 s at n0, and 2 ms more at each further server.
    fn time_of_day(_: &Lab<Self>, node: NodeId) -> Option<Moment> {
        Some(BEGINNING + Duration::from_millis(2) * node.0.into())
    }

    fn scale() -> Scale {
        Scale { faults: 8 * SECONDS, settle: 6 * SECONDS, operations: 300, max_faults: 40 }
    }

    /// With the smallest pages, a scan of all keys from a far region takes several seconds.
    fn scale_of(lab: &Lab<Self>) -> Scale {
        let settle = if lab.own.regions > 1 { 20 * SECONDS } else { Self::scale().settle };
        Scale { settle, ..Self::scale() }
    }

    const THEORY_SIZES: &'static [usize] = &[3, 6, 12, 30];

    fn theory(nodes: usize) -> Vec<Measure> {
        let mut measures = costs::measures(nodes);
        if nodes == regions::NODES {
            measures.extend(measure_regions());
        }
        measures
    }
}

fn founders(lab: &Lab<Server>) -> u16 {
    lab.own.founders.min(lab.nodes as u16)
}

fn voter_limit(tuning: &Tuning) -> Option<VoterLimit> {
    let mut limit = VoterLimit::new(tuning.voters);
    limit.patience = 0;
    (tuning.voters > 0).then_some(limit)
}

fn limits(tuning: &Tuning) -> Limits {
    let usual = Limits::default();
    Limits {
        kept_weight: tuning.log_weight,
        commands_at_once: usual.commands_at_once.min(tuning.batch),
        max_open_batches: usual.max_open_batches.min(tuning.batch),
        ..usual
    }
}

fn locality(tuning: &Tuning, server: NodeId) -> Option<Locality> {
    if tuning.regions == 1 {
        return None;
    }
    let region = server.0 % tuning.regions;
    Some(Locality {
        region: format!("region{region}"),
        zone: String::new(),
        host: server.to_string(),
        is_preferred: region == 0,
    })
}

fn settings(tuning: &Tuning) -> Settings {
    if tuning.served {
        return Settings::default();
    }
    let Tuning { drift, split_bytes, part_bytes, lease, retention, .. } = *tuning;
    let tiny = Settings::tiny();
    let clock = truetime::Settings {
        source: if tuning.machine_time { Source::Machine } else { Source::Peers },
        drift: Drift(drift),
        lease: Duration::from_millis(500),
        ..tiny.clock
    };
    let Tuning { merge_bytes, lock_bytes, window_bytes, patience, .. } = *tuning;
    let groups = groups::Settings { part_bytes, window_bytes, ..tiny.groups };
    let mut group_limits = tiny.group_limits;
    group_limits.batches_in_flight =
        tuning.batch.min(group_limits.batches_in_flight as usize) as u32;
    group_limits.transfers = tuning.batch.min(group_limits.transfers);
    group_limits.frame_bytes = tuning.frame_bytes;
    let mut batches = Batches::at_most(tuning.batch);
    batches.votes = batches.votes.min(tuning.votes);
    Settings {
        clock,
        groups,
        group_limits,
        split_bytes,
        first_split_bytes: tuning.first_split_bytes,
        lease,
        retention: if tuning.removals { SHORTEST } else { retention },
        merge_bytes,
        lock_bytes,
        hashed_locks: tuning.hashed_locks,
        memory_bytes: tuning.memory_bytes,
        block_bytes: tuning.block_bytes,
        merges_garbage: !tuning.removals,
        scan_versions: tuning.scan_versions,
        max_bytes: tuning.max_bytes,
        max_transaction_bytes: tuning.transaction_bytes,
        scrub_period: if tuning.rot { 20 } else { tiny.scrub_period },
        patience,
        long_poll: patience.div_ceil(2),
        batches,
        ..tiny
    }
}
