//! The messages that wait for their keys, or for memory.
//!
//! They keep their order, because a replica that took writes out of turn would see gaps. Their keys
//! are loaded side by side. To its sender, a message that waits is slow, and a dropped one is lost.

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::mem;

use model::{NodeId, Out};

use super::message::FileMessage;
use super::scans::Purpose;
use crate::key::{Key, Partition};
use crate::node::previous_release::FILE_GREETING;
use crate::node::{Message, Node, Outline, Page, Transfer};
use crate::store::{Slot, State};

/// The memory of a message besides its versions.
const MESSAGE_BYTES: usize = 512;

/// No operation has this number, so its `Continue` only begins a new step.
const NO_OPERATION: u64 = 0;

/// The waiting messages of a node.
///
/// Invariant: `bytes` is the sum of those of `queue`.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Inbox {
    queue: VecDeque<Waiting>,
    bytes: usize,
    /// The state of the first message, if that is a page.
    ranges: Ranges,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Waiting {
    from: NodeId,
    message: Message,
    bytes: usize,
    /// The tick of its arrival.
    since: u64,
}

/// A page removes the keys in its ranges that it lacks, so those must be in memory too.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
enum Ranges {
    #[default]
    Unread,
    Reading,
    /// No key of this partition is evicted until the page is merged.
    Loaded(Partition),
}

impl Inbox {
    /// Iterates over the keys that its messages need.
    pub fn keys(&self) -> impl Iterator<Item = &Key> {
        self.queue.iter().flat_map(|waiting| keys_of(&waiting.message))
    }

    /// Returns the bytes of its messages and the tick of the oldest one, unless it is empty.
    pub fn load(&self) -> Option<(usize, u64)> {
        self.queue.front().map(|oldest| (self.bytes, oldest.since))
    }

    /// Returns the partition whose keys must all stay in memory.
    pub fn pinned_partition(&self) -> Option<Partition> {
        if let Ranges::Loaded(partition) = self.ranges { Some(partition) } else { None }
    }

    fn remove(&mut self, index: usize) -> Option<(NodeId, Message)> {
        let Waiting { from, message, bytes, .. } = self.queue.remove(index)?;
        self.bytes -= bytes;
        if index == 0 {
            self.ranges = Ranges::Unread;
        }
        Some((from, message))
    }
}

impl Node {
    /// Returns a message that the node can handle now. Any other waits, or is dropped.
    pub(crate) fn admit(&mut self, from: NodeId, message: Message) -> Option<Message> {
        let is_empty = self.files.inbox.queue.is_empty();
        let is_all_in_memory = self.store.sizes().trees == 0 && !self.engine.is_congested();
        if (is_empty && is_all_in_memory) || !keeps_order(&message) {
            keys_of(&message).for_each(|key| _ = self.store.use_key(key));
            return Some(message);
        }
        let bytes = MESSAGE_BYTES + bytes_of(&message);
        if !is_empty && self.files.inbox.bytes + bytes > self.settings.inbox_bytes() {
            return None;
        }
        // The keys of a page are read together, in its turn.
        let is_loaded = page_of(&message).is_none() && self.load_keys(&message);
        if is_empty && is_loaded && !self.lacks_memory_for(&message) {
            return Some(message);
        }
        self.files.inbox.bytes += bytes;
        self.files.inbox.queue.push_back(Waiting { from, message, bytes, since: self.ticks });
        None
    }

    #[cfg(feature = "lab")]
    pub(crate) fn has_waiting_messages(&self) -> bool {
        !self.files.inbox.queue.is_empty()
    }

    /// Returns the next message that no longer waits. `saved_bytes` counts the records of the
    /// driver's step, which must fit into one frame.
    pub(crate) fn next_message(
        &mut self,
        saved_bytes: &mut usize,
        out: &mut Out<Self>,
    ) -> Option<(NodeId, Message)> {
        self.end_amendment(out);
        *saved_bytes += mem::take(&mut self.saved_bytes);
        while self.engine.is_stuck()
            && self.lacks_memory_for(&self.files.inbox.queue.front()?.message)
        {
            if self.files.inbox.ranges == Ranges::Reading {
                return None;
            }
            // Otherwise the messages behind it would wait for the disk's recovery too.
            self.files.inbox.remove(0);
        }
        let first = self.files.inbox.queue.pop_front()?;
        let is_ready = !self.lacks_memory_for(&first.message)
            && page_of(&first.message).is_none_or(|page| self.load_ranges(page))
            && self.load_keys(&first.message);
        self.files.inbox.queue.push_front(first);
        if !is_ready {
            return None;
        }
        if *saved_bytes >= self.settings.page_bytes {
            out.send(self.me, Message::Continue(NO_OPERATION));
            return None;
        }
        self.files.inbox.remove(0)
    }

    /// Keeps the rows in the ranges of the first message. If there were too many, the page ends
    /// before the place of the next one.
    pub(super) fn take_ranges(&mut self, partition: Partition, rows: Vec<Slot>, next: Option<u64>) {
        self.store.change_replica(partition, |replica| {
            rows.into_iter().for_each(|slot| replica.keep_clean(slot));
        });
        let inbox = &mut self.files.inbox;
        inbox.ranges = Ranges::Loaded(partition);
        match (inbox.queue.front_mut().map(|waiting| &mut waiting.message), next) {
            (Some(Message::Page { page: Some(page), .. }), Some(next)) => shorten(page, next),
            (Some(Message::Transfer(transfer)), Some(next)) => {
                if let Transfer::Page { page, outlines, .. } = &mut **transfer {
                    shorten(page, next);
                    outlines.retain(|outline| outline.key.place() < next);
                }
            }
            _ => {}
        }
    }

    /// Has the ranges of the first message read again, because the rows have changed.
    pub(super) fn forget_ranges(&mut self) {
        self.files.inbox.ranges = Ranges::Unread;
    }

    /// Drops the first message, whose ranges cannot be read.
    pub(super) fn drop_page(&mut self) {
        self.files.inbox.remove(0);
    }

    /// Drops the messages that need a key which cannot be read.
    pub(super) fn drop_messages_about(&mut self, key: &Key) {
        let inbox = &mut self.files.inbox;
        // A page whose ranges are being read stays for the result.
        let first = usize::from(inbox.ranges == Ranges::Reading);
        for index in (first..inbox.queue.len()).rev() {
            if keys_of(&inbox.queue[index].message).any(|needed| needed == key) {
                inbox.remove(index);
            }
        }
    }

    fn lacks_memory_for(&self, message: &Message) -> bool {
        self.engine.is_congested() && has_versions(message)
    }

    /// Returns whether all keys of a message are in memory, and loads the others.
    fn load_keys(&mut self, message: &Message) -> bool {
        keys_of(message).filter(|key| !self.load(key)).count() == 0
    }

    /// Returns whether the rows in the ranges of the first message are in memory.
    fn load_ranges(&mut self, page: &Page) -> bool {
        if self.files.inbox.ranges != Ranges::Unread {
            return self.files.inbox.ranges != Ranges::Reading;
        }
        let Some(partition) = page.ranges.first().map(|(first, _)| self.partition(*first)) else {
            return true;
        };
        let replica = self.store.replicas().get(&partition).filter(|it| it.has_files());
        let Some(replica) = replica else { return true };
        let is_inside = |(first, last): &(u64, u64)| {
            [*first, *last].map(|place| self.partition(place)) == [partition; 2]
        };
        let ranges = page.ranges.iter().copied().filter(is_inside).collect();
        let purpose = Purpose::Ranges { ranges, last_seal: replica.layers.last_seal };
        self.begin_scan(partition, replica.snapshot().into(), purpose);
        self.files.inbox.ranges = Ranges::Reading;
        false
    }
}

/// Returns whether a message needs a key, or relies on the changes and repairs before it.
fn keeps_order(message: &Message) -> bool {
    keys_of(message).next().is_some()
        || page_of(message).is_some()
        || match message.without_warning() {
            Message::Checked { news: Some(_), .. } | Message::Transfer(_) => true,
            Message::Probe { partition, .. } => *partition != FILE_GREETING,
            Message::Files(message) => matches!(**message, FileMessage::Question(_)),
            _ => false,
        }
}

/// Iterates over the keys that a message needs, unless an operation or a transfer has them.
fn keys_of(message: &Message) -> impl Iterator<Item = &Key> {
    let mut outlines: &[Outline] = &[];
    let key = match message.without_warning() {
        Message::Check { key, .. } | Message::Differs { key, .. } => Some(key),
        Message::Checked { is_stale, .. } => is_stale.as_ref(),
        Message::Update { update, .. } => Some(&update.key),
        Message::Repair(state) => Some(&state.key),
        Message::Transfer(transfer) => {
            if let Transfer::Page { outlines: all, .. } = &**transfer {
                outlines = all;
            }
            transfer.key()
        }
        _ => None,
    };
    let states = page_of(message).into_iter().flat_map(|page| &page.states);
    let bundle = if let Message::Bundle(it) = message { Some(it.keys()) } else { None };
    let keys = key.into_iter().chain(bundle.into_iter().flatten());
    keys.chain(states.map(|it| &it.key)).chain(outlines.iter().map(|it| &it.key))
}

fn page_of(message: &Message) -> Option<&Page> {
    match message {
        Message::Page { page, .. } => page.as_deref(),
        Message::Transfer(transfer) => match &**transfer {
            Transfer::Page { page, .. } => Some(page),
            _ => None,
        },
        _ => None,
    }
}

/// Returns whether a message may add versions to this node.
fn has_versions(message: &Message) -> bool {
    match message {
        Message::Update { .. } | Message::Repair(_) | Message::Page { page: Some(_), .. } => true,
        Message::Transfer(it) => matches!(**it, Transfer::Page { .. } | Transfer::Part(_)),
        Message::Bundle(it) => it.bytes() > 0,
        _ => false,
    }
}

/// Returns the bytes of those versions. A transfer has only one part in flight, which is left out.
fn bytes_of(message: &Message) -> usize {
    match message {
        Message::Update { update, .. } => update.bytes(),
        Message::Repair(state) => state.bytes(),
        Message::Bundle(it) => it.bytes(),
        _ => page_of(message).map_or(0, |page| page.states.iter().map(State::bytes).sum()),
    }
}

/// Makes a page the one that its sender would have made if it had stopped before a place.
fn shorten(page: &mut Page, next: u64) {
    page.ranges.retain(|(first, _)| *first < next);
    for (_, last) in &mut page.ranges {
        *last = (next - 1).min(*last);
    }
    page.states.retain(|state| state.key.place() < next);
    page.next = Some(next);
}
