//! The times at which the fields of a hash expire. Only a [compact](Compact) key has any.
//!
//! Each time is two [markers](crate::markers): one under the name of its field, and one in the
//! order of the times. So checkpoints store them as any other field.
//!
//! Invariant: each marker has its partner and its field, except while a checkpoint is being
//! loaded. A hash has no other marker.

use bytes::{Buf, Bytes};

use crate::commands::hash_field;
use crate::compact::Compact;
use crate::edit::Edit;
use crate::entry::Kind;
use crate::markers::{field_time, timed_field};
use crate::view::View;

/// The latest time of a field, in milliseconds since 1970. Redis has the same limit.
pub(crate) const MAX_TIME: u64 = (1 << 46) - 1;

/// A field that expires.
struct TimedField {
    /// Its last millisecond.
    time: u64,
    name: Bytes,
}

impl Compact {
    /// Returns the last millisecond of the field that expires first.
    pub fn first_field_expiry(&self) -> Option<u64> {
        self.first_timed_field().map(|field| field.time)
    }

    /// Returns whether it still has a field whose last millisecond is before a time.
    pub fn has_expired_field(&self, now: u64) -> bool {
        self.first_field_expiry().is_some_and(|time| time < now)
    }

    /// Removes all such fields, and the key with the last one.
    pub fn remove_expired_fields(&mut self, now: u64) {
        while let Some(TimedField { time, name }) = self.first_timed_field()
            && time < now
        {
            for field in [hash_field(&name), field_time(&name), timed_field(time, &name)] {
                assert!(self.remove(&field).is_some(), "A marker has its partner and its field.");
            }
            if self.count(Kind::Hash) == 0 {
                *self = Compact::default();
            }
        }
    }

    fn may_have_field_times(&self) -> bool {
        self.count(Kind::Expiry) > 1 && self.count(Kind::Hash) > 0
    }

    fn first_timed_field(&self) -> Option<TimedField> {
        if !self.may_have_field_times() {
            return None;
        }
        let rank = self.rank(&timed_field(0, b""));
        let mut name = self.elements(Kind::Expiry, rank..rank + 1).next()?.name().slice(1..);
        Some(TimedField { time: name.get_u64(), name })
    }
}

impl View<'_> {
    /// Returns the last millisecond of a field of its hash.
    pub fn field_time(self, name: &[u8]) -> Option<u64> {
        if !matches!(self, View::Compact(value) if value.may_have_field_times()) {
            return None;
        }
        self.value(&field_time(name)).map(|mut time| time.get_u64())
    }
}

impl Edit<'_> {
    /// Sets or removes the last millisecond of a field of its hash. Only a field that exists gets
    /// one, and a field loses it before its own removal.
    pub(crate) fn set_field_time(&mut self, name: &[u8], time: Option<u64>) {
        if let Some(old) = self.view().field_time(name) {
            self.remove(&timed_field(old, name));
            self.remove(&field_time(name));
        }
        if let Some(time) = time {
            assert!(self.is_upgraded(), "Format 1 has no times of fields.");
            self.set(field_time(name), Bytes::copy_from_slice(&time.to_be_bytes()));
            self.set(timed_field(time, name), Bytes::new());
        }
    }
}
