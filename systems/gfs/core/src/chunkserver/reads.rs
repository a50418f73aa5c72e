//! Reads for clients and for copies.

use bytes::Bytes;

use super::integrity::{Quarantine, check_length};
use super::{Chunkserver, Work};
use crate::chunk::Version;
use crate::disk::{Done, Fault};
use crate::effects::{Context, Effect};
use crate::message::{Attempt, Bulk, Fetch, Purpose, Refusal, ToMaster};
use crate::mutant::Mutant;

/// The number of reads that wait for the end of a start.
const MAX_DEFERRED: usize = 64;

impl Chunkserver {
    /// Keeps a read until it serves. A client without another holder would ask again only after a
    /// timeout, and would take a refusal for a lost replica.
    pub(super) fn defer(&mut self, attempt: Attempt, fetch: Fetch, cx: &Context<'_>) {
        if self.deferred.len() == cx.settings.capacity(MAX_DEFERRED) {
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
