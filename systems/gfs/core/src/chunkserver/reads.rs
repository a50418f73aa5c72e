//! Reads for clients and for copies, and the scrub that finds rot which no client reads (§5.2).

use bytes::Bytes;

use super::integrity::{Quarantine, check_length};
use super::{Chunkserver, Work};
use crate::chunk::{ChunkId, Version};
use crate::disk::{Done, Fault, Name};
use crate::effects::{Context, Effect};
use crate::message::{Attempt, Bulk, Fetch, Purpose, Refusal, ToMaster};
use crate::mutant::Mutant;
use crate::settings::Ticks;

/// The number of reads that wait for the end of a start.
const MAX_DEFERRED: usize = 64;

/// How far the scrub has come.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Scrub {
    chunk: ChunkId,
    offset: u64,
    /// The tick of its next read.
    resumes: Ticks,
}

impl Chunkserver {
    /// Keeps a read until it serves. A client without another holder would ask again only after a
    /// timeout, and would take a refusal for a lost replica.
    pub(super) fn defer(&mut self, attempt: Attempt, fetch: Fetch) {
        if self.deferred.len() == MAX_DEFERRED {
            self.deferred.pop_front();
        }
        self.deferred.push_back((attempt, fetch));
    }

    pub(super) fn fetch_deferred(&mut self, cx: &mut Context<'_>) {
        for (attempt, fetch) in core::mem::take(&mut self.deferred) {
            self.fetch(attempt, fetch, cx);
        }
    }

    pub(super) fn fetch(&mut self, attempt: Attempt, fetch: Fetch, cx: &mut Context<'_>) {
        let Fetch { chunk, version, offset, length, is_copy } = fetch;
        let Some(replica) = self.current((chunk, version), cx) else {
            return send_piece(attempt, fetch, Err(Refusal::Stale), cx);
        };
        if self.quarantined.get(&chunk).is_some_and(|it| is_copy || *it == Quarantine::Overwrites) {
            cx.tell_master(ToMaster::Damaged(chunk));
            return send_piece(attempt, fetch, Err(Refusal::Stale), cx);
        }
        // The read waits for the writes before it, and no later one is acknowledged.
        if is_copy && self.session((chunk, version)).is_some() && !cx.is(Mutant::CopyUnderLease) {
            self.end_lease(chunk, Refusal::Stale, cx);
        }
        self.run(
            self.read_job(replica, offset, length, cx),
            Work::Fetch(attempt, fetch, replica.1),
            cx,
        );
    }

    pub(super) fn finish_fetch(
        &mut self,
        attempt: Attempt,
        fetch: Fetch,
        version: Version,
        result: Result<Done, Fault>,
        cx: &mut Context<'_>,
    ) {
        let result = match result {
            Ok(Done::Read(data)) if data.len() == fetch.length as usize => Ok(data),
            Ok(Done::Read(data)) if fetch.is_copy => {
                let end = fetch.offset + data.len() as u64;
                check_length((fetch.chunk, version), end, cx).map(|()| data)
            }
            Ok(_) => Err(Fault::short()),
            Err(fault) => Err(fault),
        };
        let result =
            result.map_err(|fault| self.note_fault((fetch.chunk, version), Some(fault), cx));
        send_piece(attempt, fetch, result.map(|data| (version, data)), cx);
    }

    /// Reads the next piece, unless the last one is still being read.
    pub(super) fn scrub(&mut self, cx: &mut Context<'_>) {
        if cx.now < self.scrub.resumes {
            return;
        }
        let next = self.replicas.range(self.scrub.chunk..).next();
        let Some(replica) = next.and_then(|(chunk, _)| self.current((*chunk, Version::NONE), cx))
        else {
            self.scrub = Scrub { resumes: cx.now + cx.settings.scrub_pause, ..Scrub::default() };
            return;
        };
        let offset = if replica.0 == self.scrub.chunk { self.scrub.offset } else { 0 };
        self.scrub = Scrub { chunk: replica.0, offset, resumes: Ticks::MAX };
        let length = cx.settings.piece as u32;
        self.run(self.read_job(replica, offset, length, cx), Work::Scrub(replica), cx);
    }

    pub(super) fn finish_scrub(
        &mut self,
        name: Name,
        result: Result<Done, Fault>,
        cx: &mut Context<'_>,
    ) {
        let Scrub { chunk, offset, .. } = self.scrub;
        self.scrub = Scrub { chunk: chunk + 1, offset: 0, resumes: cx.now };
        match result {
            Ok(Done::Read(data)) if data.len() == cx.settings.piece => {
                self.scrub = Scrub { chunk, offset: offset + data.len() as u64, resumes: cx.now };
            }
            Ok(Done::Read(data)) => {
                if let Err(fault) = check_length(name, offset + data.len() as u64, cx) {
                    self.note_fault(name, Some(fault), cx);
                }
            }
            Ok(_) => {}
            Err(fault) => _ = self.note_fault(name, Some(fault), cx),
        }
    }
}

fn send_piece(
    attempt: Attempt,
    fetch: Fetch,
    result: Result<(Version, Bytes), Refusal>,
    cx: &mut Context<'_>,
) {
    let (result, data) = result.map_or_else(|why| (Err(why), Bytes::new()), |it| (Ok(it.0), it.1));
    let purpose = match fetch.is_copy {
        true => Purpose::Copy(fetch.chunk, result.map(drop)),
        false => Purpose::Read(result),
    };
    cx.emit(Effect::SendBulk(attempt.node, Bulk { attempt, purpose, data }));
}
