//! Writes that one log has put into one order. Nothing is concurrent with them, so a field has one
//! version, and no difference is noted for other replicas.

use alloc::string::ToString;
use alloc::sync::Arc;

use bytes::Bytes;

use super::target::Target;
use super::{Author, Edit};
use crate::causality::Dot;
use crate::commands::{MAX_COLLECTION_BYTES, MAX_KEY_BYTES};
use crate::compact::Compact;
use crate::entry::{Content, Entry, Field, Kind, Stamp, Version};
use crate::object::{Object, number};

/// What a serial write has done.
#[derive(Default)]
pub(super) struct Serial {
    has_changed: bool,
    is_upgraded: bool,
    keeps_expired_fields: bool,
}

impl<'a> Edit<'a> {
    /// Begins a command on an object that only such commands write. `number` counts the writes,
    /// `seed` decides random choices, and `now` has milliseconds since 1970.
    pub fn serial(object: &'a mut Arc<Object>, number: u64, seed: u64, now: u64) -> Edit<'a> {
        Edit::serial_of(Target::Object(object), number, seed, now)
    }

    /// Begins a [serial](Edit::serial) command on a compact value. The commands of Redis have the
    /// same effects as on an object, and except for `MEMORY USAGE` the same replies. What exists
    /// only for merges, such as a fence, panics.
    pub fn compact(value: &'a mut Compact, number: u64, seed: u64, now: u64) -> Edit<'a> {
        Edit::serial_of(Target::Compact(value), number, seed, now)
    }

    fn serial_of(target: Target<'a>, number: u64, seed: u64, now: u64) -> Edit<'a> {
        let author = Author { dot: Dot::default(), stamp: Stamp { time: number, tag: seed }, now };
        Edit { serial: Some(Serial::default()), ..Edit::of(target, author) }
    }

    /// Says whether the log has reached format 2. Only then can the fields of a hash expire, and a
    /// write that changes nothing counts as in Redis.
    ///
    /// # Panics
    /// It has not begun with [`Edit::compact`].
    pub fn set_upgraded(&mut self, is_upgraded: bool) {
        let (Some(serial), Target::Compact(_)) = (&mut self.serial, &self.object) else {
            panic!("Only a compact edit is upgraded.");
        };
        serial.is_upgraded = is_upgraded;
    }

    /// Lets `RESTORE` keep the fields that have expired, as the replica of a Redis must.
    pub fn keep_expired_fields(&mut self) {
        self.serial.as_mut().expect("Only a serial edit follows a Redis.").keeps_expired_fields =
            true;
    }

    pub(crate) fn keeps_expired_fields(&self) -> bool {
        self.serial.as_ref().is_some_and(|serial| serial.keeps_expired_fields)
    }

    pub(crate) fn is_upgraded(&self) -> bool {
        self.serial.as_ref().is_some_and(|serial| serial.is_upgraded)
    }

    /// Decides whether a command that has left the value as it was counts as a change, if the edit
    /// is upgraded. `WATCH` aborts after a change.
    pub(crate) fn set_changed(&mut self, has_changed: bool) {
        if let Some(serial) = &mut self.serial
            && serial.is_upgraded
        {
            serial.has_changed = has_changed;
        }
    }

    /// Returns whether it has changed the key so far.
    pub fn has_changed(&self) -> bool {
        match &self.serial {
            Some(serial) => serial.has_changed,
            None => !self.added.is_empty() || !self.removed.is_empty(),
        }
    }

    /// Returns whether it has begun with [`Edit::serial`] or [`Edit::compact`].
    pub(crate) fn is_serial(&self) -> bool {
        self.serial.is_some()
    }

    /// Returns the most that one command may add or move, as [`Object::bytes`] counts.
    pub(crate) fn max_bytes(&self) -> usize {
        if self.is_serial() { MAX_COLLECTION_BYTES } else { MAX_KEY_BYTES }
    }

    pub(super) fn set_serially(&mut self, field: Field, value: Bytes) {
        let time = self.author.stamp.time;
        // As in Redis, adding a member again is no change that WATCH would notice.
        let is_member = matches!(field.kind, Kind::Set | Kind::SortedSet);
        let old = match &mut self.object {
            Target::Compact(compact) => compact.set(&field, value.clone(), time),
            Target::Object(object) => {
                let old = object.value(&field);
                if is_member && old.as_ref() == Some(&value) {
                    return;
                }
                let content = Content::Value(value.clone());
                let version =
                    Version { dot: Dot::default(), stamp: Stamp { time, tag: 0 }, content };
                Arc::make_mut(object).replace(Dot::default(), &Entry { field, version });
                old
            }
        };
        if !is_member || old != Some(value) {
            self.note_change();
        }
    }

    pub(super) fn add_serially(&mut self, field: Field, amount: i64) {
        let old = self.view().value(&field).and_then(|value| number(&value)).unwrap_or(0);
        let sum = old.wrapping_add(amount).to_string();
        self.set_serially(field, Bytes::copy_from_slice(sum.as_bytes()));
    }

    pub(super) fn remove_serially(&mut self, field: &Field) -> bool {
        let has_existed = match &mut self.object {
            Target::Compact(compact) => compact.remove(field).is_some(),
            Target::Object(object) => {
                object.has(field) && Arc::make_mut(object).remove(field, Dot::default())
            }
        };
        if has_existed {
            self.note_change();
        }
        has_existed
    }

    pub(super) fn clear_serially(&mut self) {
        if self.view().bytes() == 0 {
            return;
        }
        match &mut self.object {
            Target::Compact(compact) => **compact = Compact::default(),
            Target::Object(object) => **object = Arc::default(),
        }
        self.note_change();
    }

    fn note_change(&mut self) {
        self.serial.get_or_insert_default().has_changed = true;
    }
}
