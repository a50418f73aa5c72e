//! Collects events for their watchers, and splits them into responses.

use alloc::vec::Vec;
use core::mem;

use super::watch::{Event, Watch, WatcherId};
use crate::etcd::{Etcd, KeyValue};

/// Events with the watchers of their keys.
#[derive(Default)]
pub struct Batch {
    pub events: Vec<KeyValue>,
    /// Each pair is a watcher and the index of one of its events.
    pub receivers: Vec<(WatcherId, u32)>,
}

/// The content of a response.
pub struct Part<E> {
    pub events: E,
    /// The revision of the last event, if more responses follow.
    pub revision: Option<i64>,
}

impl Batch {
    /// Adds an event for these watchers. Returns the bytes by which the batch has grown.
    pub fn add(&mut self, kv: KeyValue, watchers: impl Iterator<Item = WatcherId>) -> usize {
        let index = self.events.len() as u32;
        let before = self.receivers.len();
        self.receivers.extend(watchers.map(|id| (id, index)));
        if self.receivers.len() == before {
            return 0;
        }
        let bytes = size(&kv);
        self.events.push(kv);
        bytes
    }

    /// Returns the revision of an event.
    pub fn revision(&self, index: u32) -> i64 {
        self.events[index as usize].mod_revision
    }

    /// Returns those of the events that pass the filters of a watcher.
    pub fn filter(&self, indices: &[u32], watch: &Watch) -> Vec<u32> {
        let is_wanted = |index: &u32| {
            let kv = &self.events[*index as usize];
            let is_of_kind = if kv.version == 0 { watch.deletes } else { watch.puts };
            is_of_kind && kv.mod_revision >= watch.start
        };
        indices.iter().copied().filter(is_wanted).collect()
    }

    /// Splits events into responses of about `limit` bytes. Only fragments divide a revision.
    pub fn split<E>(
        &self,
        indices: &[u32],
        watch: &Watch,
        state: &Etcd,
        limit: usize,
        encode: fn(Vec<Event>) -> E,
    ) -> Vec<Part<E>> {
        let mut parts = Vec::new();
        let mut events = Vec::new();
        let mut bytes = 0;
        let mut last = 0;
        for kv in indices.iter().map(|index| &self.events[*index as usize]) {
            assert!(kv.mod_revision >= last, "Events are in the order of their revisions.");
            if bytes >= limit && (watch.fragment || kv.mod_revision > last) {
                parts.push(Part { events: encode(mem::take(&mut events)), revision: Some(last) });
                bytes = 0;
            }
            // As in etcd, a creation has none, even if its transaction has deleted the key first.
            let has_previous = watch.prev_kv && kv.create_revision != kv.mod_revision;
            let previous =
                if has_previous { state.previous(&kv.key, kv.mod_revision) } else { None };
            bytes += size(kv) + previous.as_ref().map_or(0, size);
            events.push(Event { kv: kv.clone(), previous });
            last = kv.mod_revision;
        }
        parts.push(Part { events: encode(events), revision: None });
        parts
    }
}

fn size(kv: &KeyValue) -> usize {
    kv.key.len() + kv.value.len()
}

#[cfg(test)]
mod tests {
    use alloc::vec;

    use super::*;
    use crate::etcd::{Command, DeleteRange, Keys, Operation, Put, Txn};
    use replica::Machine;

    #[test]
    fn a_key_that_is_deleted_and_created_in_one_revision_has_one_previous_pair() {
        let put = |value: &'static str| Put::new("k".into(), value.into());
        let delete = DeleteRange { keys: Keys::From("a".into()), prev_kv: false };
        let success = vec![Operation::DeleteRange(delete), Operation::Put(put("new"))];
        let mut state = Etcd::default();
        state.apply(Command::Put(put("old")), 0);
        state.apply(Command::Txn(Txn { success, ..Txn::default() }), 0);
        let batch = Batch { events: state.changes(2, 3).unwrap().collect(), ..Batch::default() };
        let watch = Watch { prev_kv: true, ..Watch::new(Keys::all(), 3) };
        let parts = batch.split(&[0, 1], &watch, &state, usize::MAX, |events| events);
        let previous = parts[0].events.iter().map(|it| Some(it.previous.clone()?.value));
        assert_eq!(Vec::from_iter(previous), [Some("old".into()), None]);
    }
}
