//! The keys of the feed that a node writes.
//!
//! A commit borrows a *slot*, which is a prefix that no other commit in flight has. A node has as
//! many slots as it has had such commits at once, so readers scan few keys.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};

use spanner_keys::{Request, Timestamp, Write, feed};

use super::pending::Notification;
use super::{Store, prefix_span};
use crate::catalog::encode;
use crate::sync::lock;

/// The most notifications in one value. With the longest payloads, it has half a megabyte.
const CHUNK: usize = 64;

#[derive(Default)]
pub struct Slots(Mutex<Numbers>);

#[derive(Default)]
struct Numbers {
    count: u32,
    /// The free slots that may have values.
    written: BTreeSet<u32>,
    /// The other free ones.
    empty: BTreeSet<u32>,
}

/// A borrowed slot. Dropping it frees it.
pub struct Slot {
    database: Store,
    number: u32,
    is_empty: bool,
}

impl Slot {
    pub fn take(database: &Store) -> Slot {
        let mut numbers = lock(&database.slots.0);
        let free = match numbers.written.pop_first() {
            None => numbers.empty.pop_first(),
            written => written,
        };
        let number = free.unwrap_or(numbers.count);
        numbers.count = numbers.count.max(number + 1);
        Slot { database: database.clone(), number, is_empty: false }
    }

    /// Appends the writes that send notifications. The order of their keys is their own.
    pub fn append_to(&self, notifications: &[Arc<Notification>], writes: &mut Vec<Write>) {
        for (place, chunk) in (0u32..).zip(notifications.chunks(CHUNK)) {
            let key = [self.prefix(), place.to_be_bytes().into()].concat();
            let chunk = Vec::from_iter(chunk.iter().map(Arc::as_ref));
            writes.push(Write::Put(key.into(), encode(&chunk)));
        }
    }

    fn prefix(&self) -> Vec<u8> {
        [feed::PREFIX, &self.database.map.node().to_be_bytes(), &self.number.to_be_bytes()].concat()
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        let numbers = &mut *lock(&self.database.slots.0);
        let free = if self.is_empty { &mut numbers.empty } else { &mut numbers.written };
        free.insert(self.number);
    }
}

impl Store {
    /// Removes the values of the free slots. Readers still find the old versions.
    pub(crate) async fn clear_free_slots(&self) {
        let numbers = std::mem::take(&mut lock(&self.slots.0).written);
        if numbers.is_empty() {
            return;
        }
        let borrow = |number| Slot { database: self.clone(), number, is_empty: false };
        let mut slots = Vec::from_iter(numbers.into_iter().map(borrow));
        let writes = slots.iter().map(|slot| Write::Clear(prefix_span(&slot.prefix()))).collect();
        let commit =
            Request::Commit { transaction: self.begin(), known: Timestamp(u64::MAX), writes };
        let is_cleared = self.map.call(commit).await.is_ok();
        for slot in &mut slots {
            slot.is_empty = is_cleared;
        }
    }
}
