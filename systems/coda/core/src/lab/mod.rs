//! Coda in the lab: the served volume, server and cache managers on the model of GFS, with
//! programs that use a few names.
//!
//! The simulation does not cover:
//!
//! - the mount's threads, which pace the log and retry downloads, or the heartbeat of a watch;
//! - git's `packed-refs` and pruned objects, the repair of a tree, and
//!   leases that end while a lock is held;
//! - a disk that fills up during a reintegration, and a server's full disk;
//! - a request to GFS that outlasts the ten minutes for which garbage stays.

mod checks;
mod client;
mod costs;
mod counters;
mod interface;
mod large_files;
mod merge_effects;
mod merges;
mod node;
mod past;
mod refusals;
mod requests;
mod server;
mod site;
mod sparse_files;
#[doc(hidden)] // The tests of the server use it too.
pub mod storage;

use bytes::Bytes;
use checker::{Bounds, Flushing};
use exhibit::theory::Measure;
use exhibit::{Card, Entry, Exhibit, Lab, Pinned, Standalone, exhibit, parameters, state_space};
use model::{NodeId, Random, named};
use monitors::Monitor;
use simulator::{Probes, Scale, SystemModel};

use crate::conflict::Side;
use crate::object::Blob;
use crate::transaction::{PART_BYTES, TransactionId};
use crate::venus::Settings;
use crate::volume::Policy;
use crate::{Namespace, Volume};
use client::Client;
use interface::{COMMON, Request};
use merge_effects::Merged;
use node::{Node, SERVER};
use requests::Focus;
use server::{Server, TICK};

/// The number of the volume.
const VOLUME: u64 = 1;

/// One turn of the servers in this many tries a large file, which costs as much as several runs.
const LARGE_FILES: u64 = 4_000;

/// One turn in this many runs clients with a sparse file, and another one clients with locks.
const SIDE_RUNS: u64 = 200;

/// Returns the exhibits of Coda.
#[inline(never)] // Otherwise every caller compiles them again.
pub fn entries() -> &'static [Entry] {
    const { &[exhibit::<Node>()] }
}

/// Checks one merge as a simulation does. `read` returns the bytes of a blob.
///
/// # Errors
/// Returns the first difference from the table of conflicts.
#[doc(hidden)] // Only the tests of these checks use it.
pub fn check_merge(
    before: &Volume,
    id: TransactionId,
    merged: &Namespace,
    read: &dyn Fn(Blob) -> Option<Bytes>,
) -> Result<(), String> {
    merges::check(before, id, merged)?;
    Merged::new(before, id.identity.client, merged, read).check()
}

/// Runs the clients with a sparse file and those with locks, as a simulation sometimes does.
///
/// # Errors
/// Returns the first violation.
#[doc(hidden)] // Only tests use it.
pub fn check_side_runs(seed: u64) -> Result<(), String> {
    let max_batch = [usize::MAX, 1, 2, 3][seed as usize % 4];
    sparse_files::check(seed, max_batch, None)
        .and_then(|()| counters::check(seed, None))
        .map_err(|it| it.to_string())
}

named! {
    /// The changes that clients make in explorations and stories.
    pub enum Scenario {
        /// Each writes the file f.
        Writes,
        /// Each creates a file of its own in the folder d.
        Creations,
        /// One removes f, and the others write it.
        Removal,
        /// One moves d into e, and the others move e into d.
        Renames,
    }
}

exhibit::words!(Scenario);

parameters! {
    /// The settings of the volume and of the caches.
    pub struct Tuning {
        /// The changes in explorations and stories.
        scenario: Scenario = Scenario::Writes,
        /// Whether these also list and repair.
        repairs: bool = false,
        /// The bytes of contents in a cache.
        cache: u64 = 1000 => [12, 30, 10 << 30],
        /// The bytes of a part of a transaction, and of a page of changes.
        part: usize = 1000 => [1, 100, PART_BYTES],
        /// The milliseconds for which the volume remembers a removal.
        retention: u64 = 2000 => [0, 0, Policy::default().retention],
        /// The milliseconds for which garbage stays.
        grace: u64 = TICK => [4 * TICK],
        /// The bytes by which a journal may exceed twice its snapshot.
        slack: u64 = 0 => [Settings::new(0).journal_slack],
        /// The nanoseconds by which each request moves the clock of its client.
        tick: u32 = 0 => [1],
        /// The size up to which a file is sent whole, and not as its changes.
        small: u32 = 1000 => [0, 0, 4],
        /// The kind of requests that random runs make most.
        focus: Focus = Focus::Everything =>
            [Focus::Directories, Focus::Handles, Focus::Hoard, Focus::Twins, Focus::Trees],
        /// A cap on the items of every command, reply and part, and on the spans of a piece.
        max_batch: usize = usize::MAX => [1, 2, 3],
        /// The size up to which the volume keeps a file itself. It has room for four such files.
        attached: u32 = 0 => [4, 10, 1000],
        /// The bytes of a pack, which small files share in a cache.
        pack: u64 = 15 => [6, 12, 24, Settings::new(10 << 30).pack_bytes],
        /// The share of a cache that packs may take: one in this many bytes.
        pack_share: u64 = 16 => [1, 1, 2],
    }
}

/// Accepts all that programs see. The invariants check the files.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Programs;

impl Monitor<Request, String> for Programs {
    fn indicated(&mut self, _: NodeId, _: &String) -> Result<(), String> {
        Ok(())
    }
}

impl Exhibit for Node {
    type Family = Standalone<Programs>;
    type Parameters = Tuning;

    const CARD: Card = Card {
        name: "coda",
        what: "clients that change cached files offline, and reintegrate without losing one",
        file: "systems/coda/core/src/merge/mod.rs",
        source: "Kistler, Satyanarayanan 1992",
        nodes: 4,
        sizes: (2, 9),
        ..Card::USUAL
    };
    const PINNED: Pinned = Pinned {
        states: &[state_space!(nodes = 3, settings = "quick", states = 3_543)],
        runs: &[("*", 400)],
        sizes: &[4],
        sound: 70,
        marks_from: 4,
        ..Pinned::USUAL
    };

    /// Returns a node of a volume with the folders d and e, and the file f in every cache.
    fn process(lab: &Lab<Self>, node: NodeId) -> Self {
        let Tuning { cache, part, retention, grace, slack, tick, small, max_batch, .. } =
            lab.own.clone();
        let mutant = lab.mutant;
        let attachment_bytes = u64::from(lab.own.attached);
        let mut server = Server::new(Policy {
            grace,
            retention,
            page_bytes: part,
            small_layer: small,
            attached_bytes: 4 * attachment_bytes,
            max_batch,
            mutant,
        });
        let settings = Settings {
            part_bytes: part,
            journal_slack: slack,
            small_bytes: small.into(),
            attachment_bytes,
            pack_bytes: lab.own.pack,
            pack_share: lab.own.pack_share,
            max_batch,
            mutant,
            ..Settings::new(cache)
        };
        for index in 1..lab.nodes {
            let mut client = Client::new(settings, tick.into());
            client.start();
            let (d, e, f) = ("d".into(), "e".into(), String::from("f"));
            let first = [Request::Mkdir(d), Request::Mkdir(e), Request::Write(f.clone(), COMMON)];
            let requests = first.into_iter().filter(|_| index == 1).chain([Request::Read(f)]);
            for request in [Request::Fsync].into_iter().chain(requests).chain([Request::Fsync]) {
                let mut next = client.serve(&request).1.pop().or_else(|| client.next_message());
                while let Some(message) = next {
                    server.track(|server| server.handle(NodeId(index as u16), message));
                    next = server.outbox.pop().and_then(|(_, response)| client.handle(response));
                }
            }
            if index == node.index() {
                let record = client.record();
                client.recover(record);
                return Node::Client(client.into());
            }
        }
        Node::Server(server.into())
    }

    fn check_parameters(lab: &Lab<Self>) -> Result<(), String> {
        if lab.own.max_batch == 0 {
            return Err("max_batch takes a number above 0".into());
        }
        if lab.own.pack_share == 0 {
            return Err("pack_share takes a number above 0".into());
        }
        Ok(())
    }

    /// Every node must return in the end, because only its disk has its log.
    fn model(lab: &Lab<Self>) -> SystemModel {
        SystemModel { core: lab.nodes, ..SystemModel::consensus(lab.nodes) }
    }

    fn requests(lab: &Lab<Self>, node: NodeId) -> Vec<Request> {
        let change = match (lab.own.scenario, node.0) {
            (_, 0) => return Vec::new(),
            (Scenario::Removal, 1) => Request::Remove("f".into()),
            (Scenario::Writes | Scenario::Removal, own) => Request::Write("f".into(), own.into()),
            (Scenario::Creations, own) => Request::Write(format!("d/n{own}"), own.into()),
            (Scenario::Renames, 1) => Request::Move("d".into(), "e/d".into()),
            (Scenario::Renames, _) => Request::Move("e".into(), "d/e".into()),
        };
        let further = [Request::List, Request::Repair(Some(Side::Earlier))];
        [change].into_iter().chain(further.into_iter().filter(|_| lab.own.repairs)).collect()
    }

    fn request(lab: &Lab<Self>, node: NodeId, count: u64, random: &mut Random) -> Option<Request> {
        if node != SERVER {
            return Some(requests::draw(lab.own.focus, count + 1, random));
        }
        if random.chance(1, LARGE_FILES) {
            return Some(Request::LargeFile(random.below(1 << 20)));
        }
        let seed = random.below(1 << 20);
        match random.below(SIDE_RUNS) {
            0 => Some(Request::SparseFile(seed)),
            1 => Some(Request::Counter(seed)),
            _ if count >= Probes::FIRST => None,
            _ if random.chance(1, 4) => Some(Request::Disturb(seed)),
            _ => random.chance(1, 16).then_some(Request::Undelete(seed)),
        }
    }

    fn bounds(_: &Lab<Self>) -> Bounds {
        Bounds { flushing: Flushing::Eager, timeouts: Some(2), ..Bounds::default() }
    }

    fn quick() -> (Lab<Self>, Bounds) {
        let lab = Lab::new(3);
        let bounds = Self::bounds(&lab);
        (lab, bounds)
    }

    fn node_name(_: &Lab<Self>, node: NodeId) -> Option<String> {
        Some(if node == SERVER { "servers and GFS" } else { "client" }.into())
    }

    fn scale() -> Scale {
        Scale { faults: 5_000_000_000, operations: 400, ..Scale::default() }
    }

    const THEORY_SIZES: &'static [usize] = &[3, 4, 5];

    fn theory(nodes: usize) -> Vec<Measure> {
        costs::measures(nodes)
    }
}
