//! GFS in the lab: the served node on a simulated disk, with clients that write, append, stream,
//! truncate, concatenate, seal logs, take snapshots and read single replicas.
//!
//! A chunk has 32 bytes and a block 3. Any disk fills up, hangs or fails in the middle of a job.
//! That of the last founder, the *victim*, also rots, loses its files and returns to earlier
//! states. An operator adds a node, drains nodes and removes the victim.
//!
//! | what is checked | where |
//! |---|---|
//! | the responses | `regions` |
//! | each step of a role | `crate::witness` |
//! | each job on files | `jobs` |
//! | all nodes, during a run and at its end | `checks`, `rest` |
//! | each command on a master's state alone, and the roles without consensus | `rehearsal` |
//!
//! Half of the simulation is the rehearsal; `--mutant` and `--set rehearses=false` leave it out.
//! These are not simulated:
//!
//! - a takeover of a whole cluster, apart from its effect on the master's state;
//! - default ACLs, differences between snapshots, and the limits on sizes of requests;
//! - the file formats of earlier releases;
//! - nodes with several disks, and jobs that share a sync of the journal, which only tests of the
//!   core and of real processes cover;
//! - what clients see after data loss on several disks, and the final state with a node that never
//!   returns.

mod actions;
mod checks;
mod clients;
mod costs;
mod disk;
mod forgotten;
mod gateway;
mod glitch;
mod hardware;
mod interface;
mod jobs;
mod lease;
mod links;
mod numbers;
mod regions;
mod rehearsal;
mod rest;
mod scripts;
mod server;
mod stored;
mod troubles;
mod upload;

use std::time::Duration;

use exhibit::theory::Measure;
use exhibit::{Card, Entry, Exhibit, Family, Lab, Pinned, exhibit, parameters};
use model::{NodeId, NodeSet, Random};
use protocols_order::raft::{self, Leases, Raft};
use replica::workers::{FIRST_WORKER, Role, WorkerChange};
use replica::{
    KEPT_WEIGHT, Limits, Machine, Member, Membership, Replica, Replicated, Setup, VoterLimit,
};
use served::Peer;
use simulator::timed::SECONDS;
use simulator::{AnySubject, OpenLoop, Scale, SystemModel};

use crate::metadata::Command;
use crate::node::Ordered;
use crate::{Metadata, Node, Settings};
use disk::Disk;
pub use forgotten::ForgottenSectors;
use gateway::Gateway;
pub use glitch::{Glitch, JobKind};
pub use interface::{Action, Answer, Change, Detour, Request, Response};
use numbers::Numbers;
pub use regions::Regions;
use server::Phase;
pub use server::Server;
#[doc(hidden)]
pub use troubles::{NOTICED_BY_LOG, NOTICED_BY_REPLICAS};

type Engine = Raft<Ordered>;

/// The size of a chunk.
const CHUNK_SIZE: u64 = 32;

/// The number of files that exist from the start. Snapshots get the later numbers.
const FIRST_FILES: u64 = 2;

/// The number of the first log. Each is created when a client first names it.
const FIRST_LOG: u64 = 1 << 32;

/// The time between two ticks.
const TICK_MILLIS: u64 = 50;

/// The ticks between two scrubs, unless a run draws a pause that outlasts it.
const SCRUB_PAUSE: u16 = 4;

/// Returns the exhibits of GFS.
#[inline(never)] // Otherwise every caller compiles them again.
pub fn entries() -> &'static [Entry] {
    const { &[exhibit::<Server>(), exhibit::<lease::LeaseNode>()] }
}

/// Returns the order of a member as a node serves it, with the timers of the textbook.
fn engine(seat: NodeId, founders: NodeSet) -> Engine {
    Raft::new(raft::Setup {
        weight_of: |command: &Ordered| Replicated::<Metadata>::weight(&command.body),
        has_pre_vote: true,
        leases: Leases::Respected,
        saves_commit: true,
        members: founders,
        ..raft::Setup::new(seat, founders.len())
    })
}

fn is_created_on_demand(file: u64) -> bool {
    !(FIRST_FILES..FIRST_LOG).contains(&file)
}

fn member(node: NodeId) -> Member {
    member_among(node, 1)
}

/// Returns the entry of a node whose host has this many nodes.
fn member_among(node: NodeId, per_host: u16) -> Member {
    let place = node.0 % per_host;
    Member {
        name: node.to_string(),
        peers: vec![format!("http://{}:{}", NodeId(node.0 - place), 9871 + place)],
        clients: vec![format!("{node}:9870")],
        is_learner: false,
    }
}

/// The family of file systems with relaxed consistency.
pub struct FileSystems;

impl Family<Server> for FileSystems {
    const NAME: &'static str = "file system";

    type Parameters = ();
    type Monitor = Regions;
    type Workload = OpenLoop;

    fn monitor(_: &Lab<Server>) -> Regions {
        Regions::default()
    }

    fn requests(lab: &Lab<Server>, node: NodeId) -> Vec<Request> {
        let change =
            |change| Action::Change { file: 0, change, letter: b'a' + node.0 as u8, length: 4 };
        let read = |file, only| Action::Read { file, offset: 0, only };
        let actions = [change(Change::Write(0)), change(Change::Append), change(Change::Stream)];
        let reads = NodeId::first(lab.nodes).map(|only| read(0, Some(only)));
        let snapshot = [Action::Snapshot { from: 0, to: FIRST_FILES }, read(FIRST_FILES, None)];
        let all = actions.into_iter().chain(reads).chain(snapshot).chain([read(0, None)]);
        (u64::from(node.0) * 100..).zip(all).map(|(id, action)| Request { id, action }).collect()
    }

    fn request(lab: &Lab<Server>, node: NodeId, id: u64, random: &mut Random) -> Option<Request> {
        Some(Request { id, action: actions::draw(&lab.own, lab.nodes, node, id, random) })
    }
}

parameters! {
    /// The settings of the nodes.
    pub struct Tuning {
        /// The number of replicas of a chunk.
        replication: u8 = 3 => [2],
        /// The number of nodes on each host. They have consecutive numbers.
        per_host: u16 = 1,
        /// The number of racks. Host i is in rack i modulo this.
        racks: u16 = 2 => [1, 3],
        /// The number of replicas in one report of a chunkserver.
        page: usize = 16 => [1, 2, 4, 1024],
        /// The weight of the applied commands that a node keeps for others. It is low, so that a
        /// node that lags often needs a whole state.
        kept_weight: usize = 2_000 => [1, KEPT_WEIGHT],
        /// The bytes in a piece of a stream or a copy. Eight pieces fill a batch of writes.
        piece: usize = 20 => [2, 3, 8],
        /// The number of whole chunks that a chunkserver holds for primaries.
        buffer: usize = 1024 => [2, 8],
        /// The ticks without mutations after which a lease ends.
        lease: u16 = 30 => [3],
        /// The ticks of silence after which the replicas of a chunkserver are copied.
        repair_delay: u16 = 16 => [0],
        /// The ticks after which a read or a write fails.
        patience: u16 = 100 => [8, 20],
        /// The ticks after which a question is asked again.
        retry: u16 = 2 => [1, 3],
        /// The ticks of silence after which a chunkserver gets no leases.
        suspicion: u16 = 6 => [3, 12],
        /// The ticks that a chunkserver has for a step that needs its disk.
        step: u16 = 12 => [4, 24],
        /// The ticks between two scrubs.
        scrub_pause: u16 = SCRUB_PAUSE => [1, 1000],
        /// The last chunk of an earlier cluster. If it is not 0, every disk has a replica of it.
        base: u16 = 0 => [1000],
        /// The ticks after its start for which a master keeps the format without watermarks.
        upgrade_delay: u16 = 0 => [40],
        /// Whether the first file brings the newest format. Otherwise the formats end at 10.
        newest: bool = false => [true],
        /// How many of the last nodes are workers. The last of all is then the victim.
        workers: u16 = 0,
        /// The most nodes that vote; with 0, all do. A voter is replaced after 1 s of silence.
        voters: usize = 0,
        /// Whether the last of four or more nodes is no founder, and joins later.
        joins: bool = true => [false],
        /// Whether the operator removes the last founder. Otherwise it only drains it for a while.
        removes: bool = true => [false],
        /// Whether the disk of that founder loses data. Otherwise files may have one replica.
        rots: bool = true => [false],
        /// Whether sessions have rehearsals, which take about half of the time of a run.
        rehearses: bool = true,
        /// A cap on every queue of a master and a chunkserver, and on their work in flight.
        max_entries: usize = usize::MAX => [2, 3],
        /// Whether most sessions write and seal logs.
        logs: bool = false => [true],
    }
}

impl Tuning {
    fn settings(&self, node: NodeId) -> Settings {
        Settings {
            rack: format!("r{}", self.host(node) % self.racks),
            tick: Duration::from_millis(TICK_MILLIS),
            base: self.base.into(),
            retry: self.retry.into(),
            suspicion: self.suspicion.into(),
            repair_delay: self.repair_delay.into(),
            step: self.step.into(),
            lease: self.lease.into(),
            patience: self.patience.into(),
            scrub_pause: self.scrub_pause.into(),
            piece: self.piece,
            buffer: self.buffer.saturating_mul(CHUNK_SIZE as usize),
            page: self.page,
            max_entries: self.max_entries,
            ..Settings::default()
        }
    }

    fn host(&self, node: NodeId) -> u16 {
        node.0 / self.per_host
    }

    fn member(&self, node: NodeId) -> Member {
        member_among(node, self.per_host)
    }

    fn founders(&self, nodes: usize) -> usize {
        if self.has_joiner(nodes) { nodes - 1 } else { nodes - usize::from(self.workers) }
    }

    fn has_joiner(&self, nodes: usize) -> bool {
        self.joins && nodes >= 4 && self.workers == 0
    }

    fn victim(&self, nodes: usize) -> Option<NodeId> {
        (nodes > 1).then(|| NodeId(self.first_servers(nodes) as u16 - 1))
    }

    /// Returns the number of chunkservers that need no operator to start.
    fn first_servers(&self, nodes: usize) -> usize {
        self.founders(nodes) + usize::from(self.workers)
    }

    /// Returns the role of a node with a seat. Its first state has numbered the workers.
    fn seated(&self, node: NodeId, all: NodeSet) -> Role<Engine, Metadata> {
        let member = |node| self.member(node);
        let (founders, setup) = if all.contains(node) {
            (all, Setup::founder(node, all.iter().map(member).collect()))
        } else {
            let peers = all.iter().map(|it| Peer { member: it, urls: member(it).peers }).collect();
            (NodeSet::EMPTY, Setup::joiner(node, member(node), peers))
        };
        let mut state = Replicated::<Metadata>::default();
        for _ in 0..self.workers {
            state.inner_mut().apply(Command::Workers(WorkerChange::Allocate), 0);
        }
        let limits = Limits { kept_weight: self.kept_weight, ..Limits::default() };
        let replica = Replica::with_limits(node, founders, engine(node, founders), state, limits);
        let mut limit = VoterLimit::new(self.voters);
        limit.patience = 0;
        Role::seated(
            Membership::new(setup, replica).with_voter_limit((self.voters > 0).then_some(limit)),
        )
    }
}

impl Exhibit for Server {
    type Family = FileSystems;
    type Parameters = Tuning;

    const CARD: Card = Card {
        name: "gfs",
        what: "the served GFS, on disks that lose power, rot and fill up",
        file: "systems/gfs/core/src/lib.rs",
        source: "Ghemawat, Gobioff, Leung 2003",
        nodes: 4,
        ..Card::USUAL
    };
    /// A node has too many states. `synod check gfs-lease` explores its versions and leases.
    const EXPLORED: bool = false;
    const AIMS_FAULTS: bool = true;
    const STEP_SAMPLING: u32 = 64;
    const PINNED: Pinned = Pinned {
        // A test of disks catches the mutant that random runs of four nodes rarely do.
        runs: &[
            ("stale-replicas", 100),
            ("early-acknowledgement", 100),
            ("no-serial-numbers", 100),
            ("repeats-mutations", 100),
            ("partial-version", 100),
            ("copy-under-lease", 100),
            ("no-revocation", 100),
            ("trusts-old-places", 100),
            ("no-journal", 100),
            ("no-sync", 100),
            ("no-checksums", 100),
            ("keeps-orphans", 100),
            ("ignores-lengths", 100),
            ("trusts-restarts", 100),
            ("unverified-trim", 100),
            ("lone-version", 0),
            ("ignores-watermarks", 100),
            ("late-writes", 100),
            ("early-checkpoint", 100),
            ("blind-replay", 100),
            // It needs rot and a power cut within one write, which a test of the journal has.
            ("trusts-provisional", 0),
            ("unopened-tail", 100),
            ("forgets-tail", 100),
            // It needs two nodes that stay away, which a test of logs has.
            ("trusts-lone-tail", 0),
        ],
        sizes: &[1, 3, 4],
        sound: 6,
        // Six runs miss the rarest marks, so these have a test of their own.
        marks_from: 5,
        ..Pinned::USUAL
    };

    fn process(lab: &Lab<Self>, node: NodeId) -> Self {
        let Tuning { replication, racks, piece, workers, .. } = lab.own;
        let all = NodeSet::first(lab.own.founders(lab.nodes));
        let numbers = Numbers { seated: lab.nodes as u16 - workers };
        let me = numbers.of_node(node);
        let role = if me < FIRST_WORKER {
            lab.own.seated(node, all)
        } else {
            let seated = all.iter().map(|it| (it, lab.own.member(it))).collect();
            Role::worker(me, lab.own.member(node), seated)
        };
        let is_joiner = me < FIRST_WORKER && !all.contains(node);
        let phase = if is_joiner { Phase::Waiting } else { Phase::Running };
        let settings = lab.own.settings(node);
        let mut gateway = Gateway::new(replication, piece, settings.base);
        gateway.per_host = lab.own.per_host;
        gateway.is_newest = lab.own.newest;
        let inner = Node::with_role(role, settings, lab.mutant);
        let mut server = Server::new(inner, gateway, phase, numbers);
        server.can_rot = lab.own.rots && lab.own.victim(lab.nodes) == Some(node);
        server.host = lab.own.host(node);
        server.rack = server.host % racks;
        server.scrubbed_piece = (lab.own.scrub_pause <= SCRUB_PAUSE).then_some(piece as u64);
        server.upgrades_at = lab.own.upgrade_delay.into();
        if lab.own.base > 0 {
            server.disk = Disk::with_foreign(lab.own.base.into());
        }
        server
    }

    fn check_parameters(lab: &Lab<Self>) -> Result<(), String> {
        let Tuning { replication, racks, page, kept_weight, piece, buffer, .. } = lab.own;
        let counts = [
            ("per_host", lab.own.per_host.into()),
            ("racks", racks.into()),
            ("page", page),
            ("kept_weight", kept_weight),
            ("piece", piece),
            ("buffer", buffer),
            ("lease", lab.own.lease.into()),
            ("retry", lab.own.retry.into()),
            ("suspicion", lab.own.suspicion.into()),
            ("step", lab.own.step.into()),
            ("patience", lab.own.patience.into()),
        ];
        if usize::from(lab.own.workers) >= lab.nodes {
            return Err("workers must leave a node with a seat".into());
        }
        match counts.into_iter().find(|(_, count)| *count == 0) {
            Some((name, _)) => Err(format!("{name} takes a number above 0")),
            None if piece > crate::PIECE => Err(format!("piece takes at most {}", crate::PIECE)),
            None if lab.own.max_entries < 2 => Err("max_entries takes at least 2".into()),
            None if replication < 2 => {
                Err("replication takes at least 2, because one disk rots".into())
            }
            None => Ok(()),
        }
    }

    /// Returns the model of consensus. All nodes recover in the end, because any two of them may
    /// have the only replicas of a chunk.
    fn with_clients(lab: Lab<Self>) -> AnySubject {
        AnySubject::new(lab, clients::Sessions)
    }

    fn model(lab: &Lab<Self>) -> SystemModel {
        SystemModel { core: lab.nodes, ..SystemModel::consensus(lab.nodes) }
    }

    /// Returns short runs. Each operation is a whole session of clients.
    fn scale() -> Scale {
        Scale { faults: 5 * SECONDS, settle: 5 * SECONDS, operations: 12, max_faults: 30 }
    }

    const THEORY_SIZES: &'static [usize] = &[3, 4, 5];

    fn theory(nodes: usize) -> Vec<Measure> {
        costs::measures(nodes)
    }
}
