//! Writes that one log has put into one order. Nothing is concurrent with them, so a field has one
//! version, and no difference is noted for other replicas.

use alloc::string::ToString;
use alloc::sync::Arc;

use bytes::Bytes;

use super::{Author, Edit};
use crate::causality::Dot;
use crate::commands::{MAX_COLLECTION_BYTES, MAX_KEY_BYTES};
use crate::entry::{Content, Entry, Field, Kind, Stamp, Version};
use crate::object::{Object, number};

/// What a serial write has done.
#[derive(Default)]
pub(super) struct Serial {
    has_changed: bool,
}

impl<'a> Edit<'a> {
    /// Begins a command on an object that only such commands write. `number` counts the writes,
    /// `seed` decides random choices, and `now` has milliseconds since 1970.
    pub fn serial(object: &'a mut Arc<Object>, number: u64, seed: u64, now: u64) -> Edit<'a> {
        let author = Author { dot: Dot::default(), stamp: Stamp { time: number, tag: seed }, now };
        Edit { serial: Some(Serial::default()), ..Edit::new(object, author) }
    }

    /// Returns whether it has changed the key so far.
    pub fn has_changed(&self) -> bool {
        match &self.serial {
            Some(serial) => serial.has_changed,
            None => !self.added.is_empty() || !self.removed.is_empty(),
        }
    }

    /// Returns whether it has begun with [`Edit::serial`].
    pub(crate) fn is_serial(&self) -> bool {
        self.serial.is_some()
    }

    /// Returns the most that one command may add or move, as [`Object::bytes`] counts.
    pub(crate) fn max_bytes(&self) -> usize {
        if self.is_serial() { MAX_COLLECTION_BYTES } else { MAX_KEY_BYTES }
    }

    pub(super) fn set_serially(&mut self, field: Field, value: Bytes) {
        // As in Redis, adding a member again is no change that WATCH would notice.
        let is_member = matches!(field.kind, Kind::Set | Kind::SortedSet);
        if is_member && self.object.value(&field).is_some_and(|old| old == value) {
            return;
        }
        let stamp = Stamp { time: self.author.stamp.time, tag: 0 };
        let version = Version { dot: Dot::default(), stamp, content: Content::Value(value) };
        Arc::make_mut(self.object).replace(Dot::default(), &Entry { field, version });
        self.note_change();
    }

    pub(super) fn add_serially(&mut self, field: Field, amount: i64) {
        let old = self.object.value(&field).and_then(|value| number(&value)).unwrap_or(0);
        let sum = old.wrapping_add(amount).to_string();
        self.set_serially(field, Bytes::copy_from_slice(sum.as_bytes()));
    }

    pub(super) fn remove_serially(&mut self, field: &Field) -> bool {
        let has_existed = self.object.has(field);
        if has_existed {
            Arc::make_mut(self.object).remove(field, Dot::default());
            self.note_change();
        }
        has_existed
    }

    pub(super) fn clear_serially(&mut self) {
        if !self.object.is_empty() {
            *self.object = Arc::default();
            self.note_change();
        }
    }

    fn note_change(&mut self) {
        self.serial = Some(Serial { has_changed: true });
    }
}
