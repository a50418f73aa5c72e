//! The encoded commands that a node keeps for backups.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use bytes::{Buf, BufMut, Bytes};
use serde::Serialize;

use super::labels::{Point, slot_of};
use crate::replica::interface::Command;
use crate::replica::state::State;

/// The size at which a chunk is full. A capture copies one chunk, and counts references to the
/// other 2,048.
const CHUNK_BYTES: usize = 64 << 10;

/// The least number of chunks in a full journal.
const MIN_CHUNKS: usize = 8;

/// The latest delivered slots.
///
/// Invariants: the chunks and `open` have consecutive slots up to `end`; the chunks have at most
/// the limit, unless there is only one; there are none while `end` is not recorded.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Journal {
    pub(super) end: Point,
    chunks: VecDeque<Chunk>,
    chunk_bytes: usize,
    /// The entries after the last chunk, and the position before them.
    open: Vec<u8>,
    open_after: u64,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Chunk {
    /// The position before its first entry.
    after: u64,
    entries: Bytes,
}

/// A slot in a chunk. The length of its command follows the first two fields.
pub struct Entry<'a> {
    pub position: u64,
    /// When it was proposed, in microseconds since 1970. It is 0 without a command.
    pub time: u64,
    pub command: &'a [u8],
}

/// The reason why a journal has nothing after a position.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Miss {
    Discarded,
    /// The log has never been there.
    Unknown,
}

impl Journal {
    /// Adds the next slot, and discards what exceeds a limit in bytes.
    pub fn record<C: Serialize>(&mut self, command: Option<&Command<C>>, limit: usize) {
        let before = self.end;
        self.end.advance(command);
        if self.end.name() != before.name() || before.is_recorded() != self.end.is_recorded() {
            *self = Journal { end: self.end, ..Journal::default() };
        } else if self.end.is_recorded() {
            self.append(before, command);
            if self.open.len() >= CHUNK_BYTES.min(limit / MIN_CHUNKS) {
                self.close_chunk(limit);
            }
        }
    }

    /// Returns an empty journal that continues after a state.
    pub(in crate::replica) fn after<M>(state: &State<M>) -> Journal {
        Journal { end: Point::of(state), ..Journal::default() }
    }

    /// Returns the entries after a position, in pieces that are not empty.
    pub fn entries_after(&self, position: u64) -> Result<VecDeque<Bytes>, Miss> {
        let slot = slot_of(position);
        if slot >= self.end.slot {
            let is_end = position == self.end.position();
            return if is_end { Ok(VecDeque::new()) } else { Err(Miss::Unknown) };
        }
        let mut chunks = self.chunks.clone();
        if !self.open.is_empty() {
            chunks.push_back(Chunk { after: self.open_after, entries: self.open.clone().into() });
        }
        let begun = chunks.partition_point(|chunk| slot_of(chunk.after) <= slot);
        chunks.drain(..begun.checked_sub(1).ok_or(Miss::Discarded)?);
        let Chunk { after, entries } = &mut chunks[0];
        let mut rest = &entries[..];
        while slot_of(*after) < slot {
            *after = Entry::take(&mut rest).expect("The slots are consecutive.").position;
        }
        if *after != position {
            return Err(Miss::Unknown);
        }
        *entries = entries.slice_ref(rest);
        Ok(chunks.into_iter().map(|chunk| chunk.entries).collect())
    }

    fn append<C: Serialize>(&mut self, before: Point, command: Option<&Command<C>>) {
        if self.open.is_empty() {
            self.open_after = before.position();
        }
        self.open.put_u64(self.end.position());
        self.open.put_u64(command.map_or(0, |command| self.end.time_of_day(command.time)));
        self.open.put_u32(0);
        let start = self.open.len();
        let open = core::mem::take(&mut self.open);
        self.open = postcard::serialize_with_flavor(&command, open).expect("A vector has room.");
        let length = u32::try_from(self.open.len() - start).expect("It has fitted a message.");
        self.open[start - size_of::<u32>()..start].copy_from_slice(&length.to_be_bytes());
    }

    fn close_chunk(&mut self, limit: usize) {
        // The copy has no spare capacity.
        let entries = Bytes::copy_from_slice(&self.open);
        self.open.clear();
        self.open.shrink_to(2 * CHUNK_BYTES);
        self.chunk_bytes += entries.len();
        self.chunks.push_back(Chunk { after: self.open_after, entries });
        while self.chunk_bytes > limit && self.chunks.len() > 1 {
            self.chunk_bytes -= self.chunks.pop_front().map_or(0, |chunk| chunk.entries.len());
        }
    }
}

impl<'a> Entry<'a> {
    /// Removes the first entry from some bytes, unless they end before it does.
    pub fn take(bytes: &mut &'a [u8]) -> Option<Entry<'a>> {
        let position = bytes.try_get_u64().ok()?;
        let time = bytes.try_get_u64().ok()?;
        let length = bytes.try_get_u32().ok()? as usize;
        Some(Entry { position, time, command: bytes.split_off(..length)? })
    }
}
