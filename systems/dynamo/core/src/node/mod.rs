//! The process of one node. All nodes are equal, and each plays every role.
//!
//! | role | file | what it does |
//! |---|---|---|
//! | origin | `origin.rs`, `fences.rs` | sends a client's request to the first node of the key's
//! preference list that it can reach |
//! | coordinator | `coordinator.rs`, `knowledge.rs`, `execution.rs` | merges the key from R nodes,
//! executes the request, and has the change stored on W |
//! | coordinator of a listing | `listings.rs` | lists a replica that has all that R nodes have |
//! | origin of a pipeline | `bundles/` | executes consecutive `SET`s at one moment |
//! | replica | `replicas.rs` | answers the coordinator, and takes its repairs |
//! | primary | `anti_entropy.rs`, `pages.rs` | fetches what other nodes have of its partitions |
//! | holder of a large key | `transfers/` | sends and merges it in parts |
//! | owner of files | `files/` | keeps in files the keys that exceed its memory |
//! | member | `members.rs`, `removal.rs`, `slowness.rs`, `stopping.rs` | gossips the roster,
//! detects failures, steps back if its disk is slow, and stops in order |
//!
//! While all nodes agree on who can be reached, a key has one coordinator, so it behaves as in
//! Redis. Otherwise it has several, and their writes merge.
//!
//! A fallback node keeps a replica of a partition like any other. That replica is the paper's
//! *hint*: the primaries fetch it by anti-entropy, and the fallback node drops it once all of them
//! have. The same steps move data when members join and leave.
//!
//! Why R + W > N holds while the ring changes: a strict quorum counts only complete primaries that
//! have the coordinator's view. A new primary becomes complete once it has fetched from every
//! member, each after that member knew the new view. No quorum of an older view can then form.
//!
//! Every message with a dot waits for the disk, so that a crash never makes a node use a dot again.

mod anti_entropy;
mod bundles;
mod checks;
mod clock;
mod coordinator;
mod deafness;
mod eviction;
mod execution;
mod fences;
pub(crate) mod files;
mod freshness;
mod gathering;
mod grace;
#[cfg(feature = "lab")]
mod inspection;
mod interface;
mod knowledge;
mod listings;
mod losses;
mod members;
mod message;
mod operation;
mod origin;
mod outage;
mod pacing;
mod pages;
mod previous_release;
mod process;
mod publishing;
mod queue;
mod remains;
mod removal;
mod replicas;
mod rivals;
mod scripts;
mod serving;
mod slowness;
mod stopping;
mod transfers;
mod unfinished;
mod usage;

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::time::Duration;

use dynamo_types::eviction::Policy;
use dynamo_types::{Actor, Remains, VersionVector};
use model::{Moment, NodeId, Out};
use protocols_detector::accrual::AccrualDetector;
use protocols_detector::swim::membership::Membership;

pub use self::files::{Excerpt, FileMessage, Question};
use crate::channels::Relay;
use crate::key::{Key, Layout, Partition};
use crate::request::Consistency;
use crate::ring::Ring;
use crate::roster::{Description, Roster};
use crate::store::{Header, Record, Store};
pub use bundles::{BundleMessage, Verdict};
pub use checks::Mutant;
pub use interface::{Call, Census, Holding, Overview, Repairs, Reply};
pub use message::{Forward, Message, Offer, Page, Timer};
pub use protocols_detector::Status;
pub use scripts::{Ending, Engine, Host};
pub use slowness::Stance;
pub use transfers::{Outline, Transfer};

/// The settings of a node.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Settings {
    /// What it tells the others about itself.
    pub description: Description,
    /// Whether it has joined a running cluster. It then waits for that cluster's roster.
    pub has_joined: bool,
    /// Whether it takes its cluster for new only once all founders have answered.
    pub waits_for_founders: bool,
    /// The number of its cluster, if it has founded that alone.
    pub sole_founder_of: Option<u64>,
    /// The partitions. All nodes have the same.
    pub layout: Layout,
    /// The quorums with which its clients begin.
    pub consistency: Consistency,
    /// The time between two heartbeats. All its timeouts count in these.
    pub tick: Duration,
    /// The usual deviation of that time at a receiver. A node is suspected after about six of them.
    pub jitter: Duration,
    /// The size of its data from which it refuses to coordinate writes that add some.
    pub max_bytes: u64,
    /// The memory for the data of a [`StoredNode`](crate::StoredNode) that evicts no keys.
    pub memory_bytes: u64,
    /// The size of a replica's dirty keys from which it is flushed, even if memory is left.
    pub sealed_bytes: usize,
    /// The size up to which it packs a key that is not in use. Each version counts 64 bytes more.
    pub packed_bytes: usize,
    /// The size above which a change of a collection in a file does not write all of it again.
    pub amendable_bytes: usize,
    /// The size of a block of its files before compression.
    pub block_bytes: usize,
    /// The least time between the beginnings of two scrubs of its files.
    pub scrub_period: Duration,
    /// The ticks for which a block must be unreadable before a repair may lose its writes.
    pub give_up_ticks: u64,
    /// The keys that it evicts at `max_bytes` instead.
    pub eviction: Policy,
    /// The size at which a page of anti-entropy is full. A step that has saved as much leaves
    /// further writes to the next one, because its records must fit into one frame of the log.
    pub page_bytes: usize,
    /// The size above which a key is large. It then travels in parts of up to twice this size.
    pub part_bytes: usize,
    /// The size of the large writes of its clients that may be in progress. Further ones wait.
    pub window_bytes: usize,
    /// The most fences of one request, writes of one bundle, and keys that a tick cleans up. A
    /// fence has about 8 KiB at most, so 1,024 fit into a message.
    pub batch: usize,
    /// It runs scripts. Without one, they are unknown commands.
    pub engine: Option<Engine>,
    /// Whether calls for one key that arrive together share a request. Its driver must flush it.
    pub shares_requests: bool,
}

impl Default for Settings {
    fn default() -> Settings {
        Settings {
            description: Description { weight: 1, replicas: 3, ..Description::default() },
            has_joined: false,
            waits_for_founders: false,
            sole_founder_of: None,
            layout: Layout::SERVED,
            consistency: Consistency::default(),
            tick: Duration::from_millis(100),
            jitter: Duration::from_millis(150),
            max_bytes: 8 << 30,
            memory_bytes: 2 << 30,
            // A seal then takes some 50 ms.
            sealed_bytes: 32 << 20,
            // About 200 short elements. A request for a packed key decodes all of them.
            packed_bytes: 16 << 10,
            // An amendment takes about 250 bytes of memory besides its changes.
            amendable_bytes: 4 << 10,
            // A read of one key decompresses a whole block.
            block_bytes: 8 << 10,
            scrub_period: Duration::from_secs(3_600),
            give_up_ticks: 300,
            eviction: Policy::NoEviction,
            page_bytes: 256 << 10,
            part_bytes: 1 << 20,
            // A connection queues 8 MiB, and also carries the writes that other origins forward.
            window_bytes: 4 << 20,
            batch: 1_024,
            engine: None,
            shares_requests: false,
        }
    }
}

/// A node of Dynamo.
///
/// Invariants after the start: `ring` is that of the store's roster, and `peers` has its other
/// members. The node has a replica of each partition whose primary it is, and no other is complete.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Node {
    me: NodeId,
    settings: Settings,
    mutant: Option<Mutant>,
    pub(crate) store: Store,
    pub(crate) engine: files::Engine,
    files: files::FileWork,
    ring: Ring,
    /// The random number of this start, and the last number that the node has used since.
    boot: u64,
    last_number: u64,
    ticks: u64,
    last_step: Option<Moment>,
    /// Whether it has saved a record, or has lost or found a member, since the last tick.
    has_been_active: bool,
    /// The hybrid clock at the last fault that it has noticed.
    fault_time: u64,
    /// The hybrid clock at the last tick at which it had caught up with all members.
    drained_time: u64,
    /// The number of members that were overdue at the last tick.
    overdue_members: usize,
    rivals: rivals::Rivals,
    /// The time that scripts have taken since the last tick.
    script_time: Duration,
    evictions: eviction::Evictions,
    /// The keys whose writes lacked acknowledgements at the last tick, although these were due.
    late_keys: BTreeSet<Key>,
    is_ready: bool,
    /// Whether it has fetched what it missed before its start, or while it was cut off.
    has_caught_up: bool,
    /// Whether it has begun without a log and without other members.
    is_new_and_alone: bool,
    peers: BTreeMap<NodeId, members::Peer>,
    /// The partitions whose replicas were complete since its start, until the ring changed.
    former_copies: BTreeSet<Partition>,
    losses: losses::Losses,
    /// The roster with which it was created. If all founders have moved, only that has their URLs.
    given: Roster,
    /// The nodes to which it has a connection, if its driver has connections.
    connected: Option<Vec<NodeId>>,
    accrual: AccrualDetector,
    swim: Membership,
    /// The requests of its clients, by the tags of their attempts.
    attempts: BTreeMap<u64, origin::Attempt>,
    gathering: gathering::Gathering,
    bundles: bundles::Bundles,
    stops: stopping::Stops,
    pacing: pacing::Pacing,
    /// Whether its driver finds its disk slow.
    is_disk_slow: bool,
    pace: slowness::Pace,
    fences: fences::PendingFences,
    grace: grace::GracePeriods,
    unfinished: unfinished::UnfinishedWrites,
    /// The writes that it has accepted from each start of each origin.
    accepted: BTreeMap<(NodeId, u64), origin::Window>,
    /// The requests that it coordinates.
    operations: BTreeMap<u64, Box<operation::Operation>>,
    /// The writes that read their keys, by key and arrival, with the numbers of their operations.
    /// An entry counts only while that operation exists.
    queue: BTreeMap<(Key, u64), u64>,
    /// The same for the `SET`s that wait for acknowledgements, and may write again.
    repeatable: BTreeMap<(Key, u64), u64>,
    /// The operations that wait until their key exists.
    waiting: BTreeSet<(Key, u64)>,
    /// The keys that have got no versions from others since their *sweep*, which applies their
    /// markers.
    swept: BTreeSet<Key>,
    transfers: transfers::Transfers,
    remains: Remains,
    /// The repairs that may be in flight.
    sent_repairs: BTreeMap<(NodeId, Key), replicas::SentRepair>,
    /// The bytes of its hints at the last tick, and those saved in this step.
    hint_bytes: usize,
    saved_bytes: usize,
    exchanges: BTreeMap<NodeId, anti_entropy::Exchange>,
    repairs: Repairs,
    relay: Relay,
    /// The expired keys whose deletion it has begun since its start.
    expired_keys: u64,
}

impl Node {
    /// Creates a node that has not started. Its log replaces the roster.
    pub fn new(me: NodeId, roster: Roster, settings: Settings, mutant: Option<Mutant>) -> Node {
        let (accrual, swim) = members::detectors(me, &roster, &settings);
        Node {
            me,
            mutant,
            store: Store::new(settings.layout, roster.clone()),
            engine: files::Engine::new(settings.storage_limits()),
            files: files::FileWork::default(),
            given: roster,
            script_time: Duration::ZERO,
            fences: fences::PendingFences::new(settings.batch),
            gathering: gathering::Gathering::default(),
            bundles: bundles::Bundles::default(),
            stops: stopping::Stops::default(),
            pacing: pacing::Pacing::default(),
            is_disk_slow: false,
            pace: slowness::Pace::Usual,
            grace: grace::GracePeriods::default(),
            unfinished: unfinished::UnfinishedWrites::default(),
            settings,
            ring: Ring::default(),
            boot: 0,
            last_number: 0,
            ticks: 0,
            last_step: None,
            has_been_active: false,
            fault_time: 0,
            drained_time: 0,
            overdue_members: 0,
            rivals: rivals::Rivals::default(),
            evictions: eviction::Evictions::default(),
            late_keys: BTreeSet::new(),
            is_ready: false,
            has_caught_up: false,
            is_new_and_alone: false,
            peers: BTreeMap::new(),
            former_copies: BTreeSet::new(),
            losses: losses::Losses::default(),
            connected: None,
            accrual,
            swim,
            attempts: BTreeMap::new(),
            accepted: BTreeMap::new(),
            operations: BTreeMap::new(),
            queue: BTreeMap::new(),
            repeatable: BTreeMap::new(),
            waiting: BTreeSet::new(),
            swept: BTreeSet::new(),
            transfers: transfers::Transfers::default(),
            remains: Remains::default(),
            sent_repairs: BTreeMap::new(),
            hint_bytes: 0,
            saved_bytes: 0,
            exchanges: BTreeMap::new(),
            repairs: Repairs::default(),
            relay: Relay::new(me, 0),
            expired_keys: 0,
        }
    }

    /// Returns what it stores.
    pub fn store(&self) -> &Store {
        &self.store
    }

    /// Returns where it thinks that the keys are.
    pub fn ring(&self) -> &Ring {
        &self.ring
    }

    /// Returns what it has repaired since its start.
    pub fn repairs(&self) -> Repairs {
        self.repairs
    }

    fn is(&self, mutant: Mutant) -> bool {
        self.mutant == Some(mutant)
    }

    fn next_number(&mut self) -> u64 {
        self.last_number += 1;
        self.last_number
    }

    fn partition(&self, place: u64) -> Partition {
        self.settings.layout.partition(place)
    }

    /// Returns the view of this node, if its replica at a place counts for a strict quorum.
    fn standing(&self, place: u64) -> Option<u64> {
        let is_complete = self.store.replica(place).is_some_and(|it| it.header().is_complete);
        (is_complete || self.is(Mutant::CountsEmpty)).then(|| self.ring.view())
    }

    fn is_step_full(&self) -> bool {
        self.saved_bytes >= self.settings.page_bytes
    }

    fn save(&mut self, record: Record, out: &mut Out<Self>) {
        self.has_been_active = true;
        if let Record::Update(update) = &record {
            self.make_dirty(&update.key, out);
        } else if let Some(key) = record.changed_key() {
            // Recovery needs the versions of the key.
            self.keep_dirty(key, out);
        }
        self.keep_remains(&record);
        self.store.apply(&record);
        out.save(record);
    }

    /// Creates the replica of a partition, unless the node has one.
    fn open_replica(&mut self, partition: Partition, out: &mut Out<Self>) {
        if !self.store.replicas().contains_key(&partition) {
            let (actor, seen) = (self.new_actor(out), VersionVector::default());
            let header = Header { actor, seen, runs: Vec::new(), is_complete: false };
            self.save(Record::Replica(partition, header), out);
        }
    }

    fn new_actor(&self, out: &mut Out<Self>) -> Actor {
        Actor::new(self.me.0, if self.is(Mutant::SameActor) { 0 } else { random(out) })
    }

    /// Gives new actors to some replicas. `is_chosen` gets whether this node is the primary.
    fn replace_actors(&mut self, is_chosen: impl Fn(bool) -> bool, out: &mut Out<Self>) {
        let all = self.store.replicas().keys().copied();
        for partition in
            Vec::from_iter(all.filter(|it| is_chosen(self.ring.is_primary(self.me, *it))))
        {
            let actor = self.new_actor(out);
            self.change_header(partition, out, |header| header.actor = actor);
        }
    }

    /// Changes the header of a replica, if the node has it.
    fn change_header(
        &mut self,
        partition: Partition,
        out: &mut Out<Self>,
        change: impl FnOnce(&mut Header),
    ) {
        let Some(old) = self.store.replicas().get(&partition).map(|it| it.header()) else { return };
        let mut header = old.clone();
        change(&mut header);
        if header != *old {
            self.save(Record::Replica(partition, header), out);
        }
    }
}

/// Returns 62 random bits, so that counting on from them never overflows.
fn random(out: &mut Out<Node>) -> u64 {
    u64::from(out.choose(1 << 31)) << 31 | u64::from(out.choose(1 << 31))
}

/// Returns whether a message that has had no answer for so many ticks is repeated now.
fn is_retry(age: u64) -> bool {
    age >= 2 && (age.is_power_of_two() || age.is_multiple_of(8))
}

/// Returns the time of day in microseconds.
fn micros(out: &Out<Node>) -> u64 {
    out.time_of_day().0 / 1_000
}
