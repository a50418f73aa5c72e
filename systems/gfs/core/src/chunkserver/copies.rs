//! New replicas of old chunks (§4.3). The receiver fetches one piece at a time, which leaves room
//! for clients. Each piece may come from another source, so replicas that are damaged in different
//! pieces still give a sound one.

use alloc::vec::Vec;

use bytes::Bytes;
use model::NodeId;

use super::{Chunkserver, Work};
use crate::chunk::{ChunkId, Version, Watermark};
use crate::disk::{Done, Fault, Job, Name};
use crate::effects::Context;
use crate::message::{Attempt, CopyProgress, Fetch, Refusal, Replica, ToChunkserver, ToMaster};
use crate::settings::Ticks;

/// A copy that runs.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Transfer {
    version: Version,
    /// The sources. The first is asked.
    sources: Vec<NodeId>,
    offset: u64,
    /// The number of its fetch. No other one has it.
    step: u64,
    /// The tick of the fetch that has no answer yet.
    asked: Option<Ticks>,
    /// The number of fetches of this piece that have failed.
    failures: usize,
    is_whole: bool,
}

impl Chunkserver {
    pub(super) fn begin_copy(
        &mut self,
        (chunk, version): Name,
        offered: Version,
        sources: Vec<NodeId>,
        cx: &mut Context<'_>,
    ) {
        let running = self.copies.get(&chunk).map(|copy| copy.version);
        if running >= Some(version) || self.changing.contains_key(&chunk) {
            return;
        }
        let own = self.reported(chunk).filter(|replica| replica.version >= version);
        if own.is_some_and(|replica| !replica.is_damaged) {
            return cx.tell_master(ToMaster::Copying(chunk, version, CopyProgress::Done));
        }
        // The order is late: the replica has a version that the log may have taken since.
        if own.is_some_and(|replica| replica.version > offered) {
            return;
        }
        self.copies.insert(chunk, Transfer { version, sources, ..Transfer::default() });
        self.ask_source(chunk, cx);
    }

    /// Stores a piece, or asks the next source for it.
    pub fn receive(
        &mut self,
        attempt: Attempt,
        chunk: ChunkId,
        result: Result<Bytes, Refusal>,
        cx: &mut Context<'_>,
    ) {
        let copy = self.copies.get_mut(&chunk);
        let Some(copy) = copy.filter(|it| it.asked.is_some() && cx.attempt(it.step) == attempt)
        else {
            return;
        };
        let Ok(data) = result else { return self.try_next_source(chunk, cx) };
        let (offset, work) = (copy.offset, Work::Receive(chunk, copy.step));
        (copy.asked, copy.failures, copy.is_whole) = (None, 0, data.len() < cx.settings.piece);
        copy.offset += data.len() as u64;
        self.run(Job::Receive { chunk, offset, data }, work, cx);
    }

    pub(super) fn finish_receive(
        &mut self,
        chunk: ChunkId,
        step: u64,
        result: &Result<Done, Fault>,
        cx: &mut Context<'_>,
    ) {
        let Some(copy) = self.copies.get(&chunk).filter(|copy| copy.step == step) else { return };
        if result.is_err() {
            return self.end_copy(chunk, cx);
        }
        if !copy.is_whole {
            return self.ask_source(chunk, cx);
        }

        assert_eq!(self.changing.get(&chunk), None, "A new version ends the copy of its chunk.");
        let (version, replaces) = (copy.version, self.replicas.get(&chunk).map(|it| it.version));
        self.copies.remove(&chunk);
        self.end_lease(chunk, Refusal::Stale, cx);
        self.changing.insert(chunk, version);
        self.run(Job::Install { chunk, version, replaces }, Work::Install((chunk, version)), cx);
    }

    pub(super) fn finish_install(
        &mut self,
        (chunk, version): Name,
        result: &Result<Done, Fault>,
        cx: &mut Context<'_>,
    ) {
        let expected = self.changing.remove(&chunk);
        assert_eq!(expected, Some(version), "A replica takes one version at a time.");
        if result.is_ok() {
            self.replicas.insert(chunk, Replica { version, is_damaged: false });
            self.end_checks(chunk);
            // A worker may have no entry of the log for this chunk yet.
            if cx.is_worker() {
                self.synced.insert(chunk, Watermark::new(version, u64::MAX));
            }
        }
        let progress = if result.is_ok() { CopyProgress::Done } else { CopyProgress::Failed };
        cx.tell_master(ToMaster::Copying(chunk, version, progress));
    }

    /// Gives a copy up, if one runs.
    pub(super) fn end_copy(&mut self, chunk: ChunkId, cx: &mut Context<'_>) {
        if let Some(copy) = self.copies.remove(&chunk) {
            self.run(Job::Remove { chunk, version: None }, Work::Remove, cx);
            cx.tell_master(ToMaster::Copying(chunk, copy.version, CopyProgress::Failed));
        }
    }

    pub(super) fn watch_copies(&mut self, cx: &mut Context<'_>) {
        let is_late =
            |it: &Transfer| it.asked.is_some_and(|at| cx.now > at + cx.settings.suspicion);
        let late = self.copies.iter().filter(|(_, copy)| is_late(copy));
        for chunk in Vec::from_iter(late.map(|(chunk, _)| *chunk)) {
            self.try_next_source(chunk, cx);
        }
    }

    /// Gives each source two chances, and then fails.
    fn try_next_source(&mut self, chunk: ChunkId, cx: &mut Context<'_>) {
        let Some(copy) = self.copies.get_mut(&chunk) else { return };
        copy.failures += 1;
        if copy.failures >= 2 * copy.sources.len() {
            return self.end_copy(chunk, cx);
        }
        copy.sources.rotate_left(1);
        self.ask_source(chunk, cx);
    }

    fn ask_source(&mut self, chunk: ChunkId, cx: &mut Context<'_>) {
        let Some(copy) = self.copies.get_mut(&chunk) else { return };
        self.last_job += 1;
        (copy.step, copy.asked) = (self.last_job, Some(cx.now));
        let (version, offset, length) = (copy.version, copy.offset, cx.settings.piece as u32);
        let fetch = Fetch { chunk, version, offset, length, is_copy: true };
        if let Some(source) = copy.sources.first() {
            cx.tell(*source, ToChunkserver::Fetch(cx.attempt(copy.step), fetch));
        }
        cx.tell_master(ToMaster::Copying(chunk, version, CopyProgress::Running));
    }
}
