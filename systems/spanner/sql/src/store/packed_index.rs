//! The entries of a new index, which stay packed from their sorting to the commit.
//!
//! They count as writes in the buffer's memory in every respect, also towards its limit. A read of
//! the index unpacks a copy. A write to it, or a spill, moves them among the other writes.

use std::collections::BTreeMap;
use std::sync::OnceLock;

use bytes::Bytes;
use spanner_keys::{Packed, Span};

use super::buffer::{Command, Key, Pending};

/// Invariant: the buffer has no other write within its span.
pub(super) struct PackedIndex {
    pub span: Span,
    pub blocks: Vec<Packed>,
    /// The number of its first write.
    pub number: u64,
    command: Command,
    unpacked: OnceLock<BTreeMap<Key, Pending>>,
}

impl PackedIndex {
    pub fn new(span: Span, blocks: Vec<Packed>, number: u64, command: Command) -> PackedIndex {
        PackedIndex { span, blocks, number, command, unpacked: OnceLock::new() }
    }

    pub fn contains(&self, key: &[u8]) -> bool {
        *self.span.start <= *key && self.span.end.as_deref().is_none_or(|end| key < end)
    }

    pub fn overlaps(&self, span: &Span) -> bool {
        let start = (&self.span.start).max(&span.start);
        self.span.end.iter().chain(&span.end).all(|end| start < end)
    }

    pub fn writes(&self) -> &BTreeMap<Key, Pending> {
        self.unpacked.get_or_init(|| self.unpack())
    }

    pub fn into_writes(mut self) -> BTreeMap<Key, Pending> {
        self.unpacked.take().unwrap_or_else(|| self.unpack())
    }

    fn unpack(&self) -> BTreeMap<Key, Pending> {
        let entries = self.blocks.iter().flat_map(|block| {
            block.unpack().into_shared(|key: Bytes, value, _| (Key::from(key), value))
        });
        let command = self.command;
        let pending = |((key, value), number)| {
            (key, Pending { value, must_be_new: false, command, number, older: None })
        };
        entries.zip(self.number..).map(pending).collect()
    }
}
