//! The files of a node's replicas, which a [storage engine](lsm::engine) keeps. Each replica has an
//! LSM tree, and the node's log is the only write-ahead log. Nothing of a key in a file stays in
//! memory.
//!
//! The roles of a node see only keys that are in memory, and never wait for a file:
//!
//! | file | what it does |
//! |---|---|
//! | `loading.rs` | loads single keys, and lets operations wait for them |
//! | `inbox.rs` | lets the messages of other nodes wait, as a slow network would |
//! | `scans.rs` | reads ranges of keys on other threads: pages and listings |
//! | `sweeping.rs` | finds the keys that have expired, or that can be cleaned up or settled |
//! | `flushing.rs` | keeps the keys within the memory, and finds the files that nothing needs |
//! | `amending.rs` | logs the state of a key before its change, or amends a large collection |
//! | `packing.rs` | packs the small keys that no request needs; loading a key opens it again |
//! | `backlog.rs` | slows the writers of other nodes while messages wait |
//! | `scrub.rs`, `damage.rs` | find the blocks that cannot be read |
//! | `repair.rs`, `excerpts.rs` | replace those from the other members |
//!
//! The driver of such a node passes each message through [`Node::admit`], and runs the jobs. After
//! each event it delivers [`Node::next_message`], and calls [`Node::review_memory`].
//!
//! `--data-memory-bytes` has these shares:
//!
//! - Dirty keys get 1/4, and as much again during a checkpoint. Beyond that the partitions are
//!   flushed in turns, and at 5/16 writers wait. The keys count as if none were packed, which
//!   bounds the time of a restart.
//! - The amendments of rows get 1/16.
//! - Keys that were read or flushed recently get the rest of 1/2, with all that packing saves.
//! - The cache of blocks, indexes and Bloom filters gets 1/4.
//! - Messages that wait for their keys or for a flush get 1/16. From a quarter of that, or after
//!   0.3 s, other coordinators hold each write for up to 1 s. Beyond it, messages are dropped, and
//!   their senders retry.
//!
//! A checkpoint has the dirty keys, the amendments, and about 4 KiB for each partition. If files
//! cannot be written, the node keeps its dirty keys, warns and retries. Unless its disk is merely
//! full, it fails `/readyz` once writers wait.

mod amending;
mod backlog;
mod damage;
mod excerpts;
mod flushing;
mod inbox;
mod loading;
mod message;
mod packing;
mod repair;
mod scans;
mod scrub;
mod sweeping;

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use lsm::engine::{self, Event};
use lsm::tree::FileId;
use model::{NodeId, Out};
use served::Output;

use super::{Node, micros};
use crate::key::Partition;
use crate::store::{Layering, Record};
pub use message::{Excerpt, FileMessage, Question};
use scans::{Scan, Scanned};

pub(crate) type Job = engine::Job<Box<Scan>>;
pub(crate) type Outcome = engine::Outcome<Scanned>;
pub(crate) type Engine = engine::Engine<Partition, Vec<loading::Lookup>, Box<Scan>>;

/// The state of the work on a node's files.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct FileWork {
    /// Whether the node's driver runs jobs.
    is_enabled: bool,
    /// Whether an operator lets repairs give up the writes that no member can read.
    accepts_loss: bool,
    loads: loading::Loads,
    inbox: inbox::Inbox,
    scans: scans::Scans,
    sweeps: sweeping::Sweeps,
    flushes: flushing::Flushes,
    amending: amending::Amending,
    packing: packing::Packing,
    backlogs: backlog::Backlogs,
    damaged: BTreeMap<Partition, damage::Damage>,
    /// The damaged replica whose files are being checked.
    checked: Option<Partition>,
    repairs: repair::Repairs,
}

impl Node {
    /// Lets a node that has not recovered yet use files.
    pub(crate) fn with_files(mut self) -> Node {
        self.files.is_enabled = true;
        self
    }

    /// Removes files once the node's message to itself shows that no durable record names them.
    pub(super) fn remove_files(&mut self, from: NodeId, files: Vec<FileId>) {
        if from == self.me {
            self.engine.remove(files);
        }
    }

    /// Lets its repairs give up the writes that no member can read. Only an operator can know that
    /// their files will not come back.
    #[must_use]
    pub fn accepting_loss(mut self) -> Node {
        self.files.accepts_loss = true;
        self
    }

    /// Continues after a job.
    pub(crate) fn end_job(&mut self, job: Job, outcome: Outcome, out: &mut Out<Self>) {
        self.begin_step(out);
        self.submit_gathered(out);
        let is_outdated = matches!(&job, Job::Read(scan) if self.is_outdated(scan));
        for event in self.engine.end_job(job, outcome) {
            match event {
                Event::Unreadable(files) if !is_outdated => {
                    files.into_iter().for_each(|(file, why)| self.note_damage(file, &why, out));
                }
                Event::Warning(text) => {
                    out.indicate(Output::Warning { event: "files".into(), text })
                }
                Event::Flushed { tree, flushed, .. } => {
                    self.save_layering(tree, Layering::Flushed(flushed), out);
                    self.end_flush(out);
                }
                Event::FlushFailed { .. } => self.end_flush(out),
                Event::Fetched((file, _), lookups, blocks) => {
                    self.end_fetch(file, lookups, blocks.ok(), out);
                }
                Event::Read(scan, _) if is_outdated => self.end_scan(*scan, None, out),
                Event::Read(scan, scanned) => self.end_scan(*scan, scanned, out),
                _ => {}
            }
        }
        self.fold_amendments(false, out);
    }

    pub(super) fn tick_files(&mut self, out: &mut Out<Self>) {
        if self.files.is_enabled {
            self.engine.tick();
            self.files.packing.tick();
            self.tick_flushes(out);
            self.tick_backlogs();
            self.tick_repairs(out);
            self.tick_scrub();
            self.tick_sweeps(micros(out) / 1_000, out);
            self.fold_amendments(true, out);
        }
    }

    /// Returns the gauges of the files, each with its name and its meaning.
    pub(super) fn file_gauges(&self) -> [(&'static str, &'static str, u64); 11] {
        let sizes = self.store.sizes();
        let keys = sizes.dirty() + sizes.clean;
        let memory = keys as u64 + self.engine.cache().bytes();
        let FileWork { backlogs, repairs, sweeps, .. } = &self.files;
        let counts = self.engine.counts();
        let stalls = counts.stalls + backlogs.stalls;
        [
            ("state_bytes", "The memory that all its keys would take in use.", sizes.bytes as u64),
            ("data_memory_bytes", "The memory of its keys and cached blocks.", memory),
            ("amended_bytes", "The part of that for changes beside rows.", sizes.amended as u64),
            ("file_bytes", "The size of its data files.", self.engine.file_lengths().sum()),
            ("fetched_blocks", "The blocks that it has read for keys.", counts.fetched_blocks),
            ("swept_bytes", "The bytes that it has searched for due keys.", sweeps.total_bytes),
            ("write_stalls", "The times that writers have waited for a flush.", stalls),
            ("damaged_files", "Its data files that cannot be read.", self.damaged_files()),
            ("scrubbed_bytes", "The bytes that its scrub has checked.", counts.scrubbed_bytes),
            (
                "repaired_ranges",
                "The damaged ranges of keys that it has replaced.",
                repairs.patches,
            ),
            ("lossy_repairs", "Those that may have lost a write.", repairs.lossy_patches),
        ]
    }

    #[cfg(feature = "lab")]
    pub(crate) fn has_patched(&self) -> bool {
        self.files.repairs.patches > 0
    }

    fn save_layering(&mut self, partition: Partition, step: Layering, out: &mut Out<Self>) {
        self.end_amendment(out);
        self.save(Record::Layering(partition, Box::new(step)), out);
    }
}
