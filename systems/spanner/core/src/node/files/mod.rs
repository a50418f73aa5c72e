//! The files of a node's replicas, which a [storage engine](lsm::engine) keeps.
//!
//! The node's log is the only write-ahead log. It has each seal of a memtable, and the result of
//! each flush. A checkpoint has the memtables and the names of the files, so its cost and that of a
//! restart follow the memory, not the data.
//!
//! - `flushing.rs` counts the memtables, and logs their flushes.
//! - `garbage.rs` drops old versions, scrubs, and finds the files that no replica has.
//! - `repair.rs` replaces a replica whose file is damaged.
//!
//! A node without a [`Directory`] keeps everything in memory.
//!
//! SSTables have blocks of 8 KiB. One thread flushes, and up to four read blocks.
//! `--data-memory-bytes` has these shares:
//!
//! - Memtables get 3/16, and as much again during a checkpoint. Beyond that the large ones are
//!   flushed, and at 1/4 writers and transfers wait.
//! - The cache of blocks, indexes and Bloom filters gets 3/8. It evicts the oldest block that was
//!   used only once.
//! - The applied entries of the ranges' logs get about 1/4. Beyond that they are discarded early,
//!   and a replica that lags gets the whole range.
//!
//! Indexes and Bloom filters take about 2 bytes for each short row. Reads slow down once they
//! outgrow the cache.

mod flushing;
mod garbage;
mod repair;

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::sync::Arc;
use alloc::vec::Vec;

use lsm::engine::Event;
use lsm::tree::FileId;
use model::Out;
use served::Output;

use super::Node;
use crate::message::{Message, RangeRequest};
use crate::names::RangeId;
use crate::work::{Directory, FileRead, Job, ReadResult, Work};
use repair::FailedFetches;

/// All that a node knows of its files beside its engine.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) struct Store {
    pub directory: Option<Directory>,
    /// The files since the start that may have garbage. The scrub finds that of earlier ones.
    uncollected: BTreeSet<FileId>,
    /// Whether the program refuses new rows because a disk is full.
    pub lacks_room: bool,
    /// The size of all memtables at the last count, and that of the versions in files.
    pub memory: u64,
    stored: u64,
    /// The intake of the groups at the last count.
    counted_at: u64,
    /// The number of seals since the start.
    seals: u32,
    /// The replicas whose memtables are being swept.
    sweeping: BTreeSet<RangeId>,
    /// The replicas whose layers should all be merged.
    merging: BTreeSet<RangeId>,
    failed_fetches: BTreeMap<FileId, FailedFetches>,
}

impl Node {
    /// Lets a node that has not recovered yet keep the data in files that exceeds
    /// [`Settings::memory_bytes`](crate::Settings::memory_bytes). Its owner must then run its work.
    pub(crate) fn with_directory(mut self, directory: Directory) -> Node {
        self.store.directory = Some(directory);
        self
    }

    /// Takes the files of the recovered replicas. The log is durable, and is this node's own.
    pub(super) fn start_files(&mut self) {
        self.engine.start(self.groups.from(RangeId(0)).flat_map(|(_, it)| it.machine().files()));
        // The crash may have ended a flush or a merge.
        let layered = self.replicas().filter(|(_, _, range)| !range.versions.is_only_memtable());
        for id in Vec::from_iter(layered.map(|(id, ..)| id)) {
            self.groups.edit(id, |range| range.begin_sweep());
        }
        self.count_memory();
    }

    /// Returns the next job. One that only reads needs an idle thread.
    pub(crate) fn next_work(&mut self, has_idle_thread: bool) -> Option<Work> {
        let directory = self.store.directory.as_ref()?;
        let mut job = self.engine.next_job(false);
        if job.is_none() && has_idle_thread {
            let limit = self.local.settings.groups.part_bytes;
            job = match self.groups.take_part_request() {
                Some(request) => Some(Job::Read(FileRead::Export(Box::new(request), limit))),
                None => self.engine.next_job(true),
            };
        }
        Some(Work::new(job?, directory))
    }

    /// Continues after a job.
    pub(crate) fn end_work(&mut self, work: Work, out: &mut Out<Node>) {
        let outcome = work.outcome.expect("Work comes back after it has run.");
        for event in self.engine.end_job(work.job, outcome) {
            match event {
                Event::Unreadable(files) => self.note_damage(&files, out),
                Event::Warning(text) => {
                    out.indicate(Output::Warning { event: "files".into(), text })
                }
                Event::Flushed { flushed, retention, .. } => {
                    self.end_flush(flushed, retention, out)
                }
                Event::FlushFailed { postponed_merge: Some(seal) } => {
                    self.store.merging.extend(self.replicas_with_seal(seal))
                }
                Event::Fetched(first, ranges, Ok(blocks)) => {
                    let (_, block) = &blocks[0];
                    for range in ranges {
                        self.with_leader(range, out, |leader, _| leader.take_block(first, block));
                    }
                    self.take_stale_block(first, block, out);
                }
                Event::Fetched(first, ranges, Err(why)) => {
                    self.fail_fetch(first, ranges, &why, out)
                }
                Event::Read(read, result) => self.end_read(read, result, out),
                _ => {}
            }
        }
    }

    fn end_read(&mut self, read: FileRead, result: Option<ReadResult>, out: &mut Out<Node>) {
        match (read, result) {
            (FileRead::Export(request, _), Some(ReadResult::Exported(part, next))) => {
                self.groups.answer_part_request(&request, (part, next), out);
            }
            (FileRead::Offer(offer), Some(ReadResult::Offered(parts))) => {
                let (leader, range) = offer.to;
                let request = RangeRequest::Absorb(offer.id, Arc::new(parts));
                // Harmless to forget: it states only what a log has committed.
                out.send(leader, Message::Request(range, None, request));
            }
            (FileRead::Scrub(_), Some(ReadResult::Verified(step))) => self.end_scrub_step(step),
            (FileRead::Scrub(_), _) => self.engine.skip_scrub_step(),
            (FileRead::CheckForMerge(id, _), Some(_)) => {
                self.with_leader(id, out, |leader, cx| leader.note_sound_files(cx));
            }
            (FileRead::Staged(read), Some(ReadResult::Sliced(slice))) => {
                self.with_leader(read.range, out, |it, cx| it.take_slice(&read, Some(slice), cx));
            }
            (FileRead::Staged(read), _) => {
                self.with_leader(read.range, out, |it, cx| it.take_slice(&read, None, cx));
            }
            (FileRead::Export(..) | FileRead::Offer(_) | FileRead::CheckForMerge(..), _) => {}
        }
    }
}
