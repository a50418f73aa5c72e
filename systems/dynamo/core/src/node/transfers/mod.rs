//! Repairs the keys that are too large for one message or one step.
//!
//! A repair or a page has only the [`Outline`] of such a key. A replica that lacks some of its
//! writes then *transfers* it: it fetches one [part](dynamo_types::Part) after another from a clone
//! that the sender keeps. A part has only the versions that the receiver has not seen, and shows
//! which others are removed. The receiver [stages](crate::store::Staging) the parts, and commits
//! them at once. The result is the merge that one message would have caused at that moment.
//!
//! A busy key has changed by then, so the next change of its coordinator would not fit either. The
//! sender thus ends with a *sequel*, which has all changes since its clone.
//!
//! # Limits
//!
//! A key above 1 MiB is large, and a part has 1 MiB.
//!
//! - An element counts with up to 80 extra bytes, and `DUMP` takes at most two million elements.
//! - A fallback node takes no key that exceeds its room for hints.
//! - `DEL`, `SET` and an expiry log a few bytes, and free the memory over the next seconds. For a
//!   hash whose counters several nodes have incremented, they log up to 16 MiB.
//! - An outage lets the coordinator read the whole key once more after each merge, if it has had
//!   `LREM`, `DEL` or an abandoned write. After `LTRIM` or `ZREMRANGEBY…`, it also sorts the key.

mod message;
mod receiver;
mod sender;

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use dynamo_types::Object;
use model::{NodeId, Out};

use super::Node;
use crate::key::Key;
pub use message::{Outline, Transfer};

/// The ticks of silence after which either side gives up.
const SILENT_TICKS: u64 = 50;

/// The transfers of a node.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Transfers {
    incoming: BTreeMap<Key, receiver::Incoming>,
    outgoing: BTreeMap<(NodeId, Key), sender::Outgoing>,
}

impl Transfers {
    /// Iterates over the keys that this node fetches.
    pub fn incoming_keys(&self) -> impl Iterator<Item = &Key> {
        self.incoming.keys()
    }
}

impl Node {
    /// Returns whether a key travels in parts.
    pub(super) fn is_large(&self, object: &Object) -> bool {
        object.bytes() > self.settings.part_bytes
    }

    pub(super) fn take_transfer(&mut self, from: NodeId, message: Transfer, out: &mut Out<Self>) {
        match message {
            Transfer::Outline(outline) => _ = self.take_outline(from, outline, None, out),
            Transfer::Page { pull, page, outlines } => {
                self.take_page(from, pull, Some(page), outlines, out);
            }
            Transfer::Fetch(fetch) => self.send_part(from, fetch, out),
            Transfer::Part(delivery) => self.take_part(from, delivery, out),
            Transfer::End { number, key, digest } => {
                self.send_sequel(from, number, key, digest, out);
            }
            Transfer::Sequel { before, update } => self.take_sequel(before, update, out),
        }
    }

    pub(super) fn tick_transfers(&mut self, out: &mut Out<Self>) {
        self.transfers.outgoing.retain(|_, it| self.ticks - it.used_at < SILENT_TICKS);
        self.tick_incoming(out);
    }

    /// Asks a node again about a key, for all operations that wait for its answer.
    fn repeat_questions(&mut self, node: NodeId, key: &Key, out: &mut Out<Self>) {
        let waiting = self
            .operations
            .iter()
            .filter(|(_, it)| it.request.key == *key && it.has_asked(node) && !it.has_answer(node));
        for id in Vec::from_iter(waiting.map(|(id, _)| *id)) {
            if let Some(operation) = self.operations.remove(&id) {
                self.ask(id, &operation, node, out);
                self.operations.insert(id, operation);
            }
        }
    }
}
