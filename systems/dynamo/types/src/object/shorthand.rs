//! Applies the changes that stand for larger ones: a [clearing](Change::clearing) and a [`Splice`].

use alloc::vec::Vec;
use core::hash::{Hash, Hasher};

use bytes::Bytes;

use super::Object;
use crate::entry::{Change, Content, Entry, Field, Kind, Stamp, Version};
use crate::flags::Flag;
use crate::splice::Splice;

/// A time that no stamp of a write without an expiry exceeds, among the values and expiries of an
/// object. A removal does not lower it, so it is no part of the object's identity.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct LatestTime(u64);

impl LatestTime {
    pub fn include(&mut self, kind: Kind, stamp: Stamp) {
        if kind != Kind::Void && stamp.has(Flag::Unexpired) {
            self.0 = self.0.max(stamp.time);
        }
    }
}

impl Object {
    /// Returns a bound for the stamps that have [`Flag::Unexpired`], except those of `Void` fields.
    pub(crate) fn latest_unexpired_time(&self) -> u64 {
        self.latest_time.0
    }

    /// Returns an object with only its fields of the kind `Void`.
    pub(crate) fn cleared(&self) -> Object {
        let mut object = Object::default();
        for (field, version) in self.with_prefix(Field::first(Kind::Void)) {
            object.insert(Entry { field: field.clone(), version: version.clone() });
        }
        object
    }

    /// Applies a change that [has shorthand](Change::has_shorthand).
    pub(super) fn apply_shorthand(&mut self, change: &Change) {
        let base = |Entry { field, version }: &Entry| match &version.content {
            Content::Splice(splice) => self.base_of(field, splice),
            _ => Bytes::new(),
        };
        let bases = Vec::from_iter(change.added.iter().map(base));
        if change.clears() {
            *self = self.cleared();
        }
        // The removal of a base leaves its memory to the splice.
        change.removed.iter().for_each(|(field, dot)| _ = self.remove(field, *dot));
        for (entry, base) in change.added.iter().zip(bases) {
            let mut entry = entry.clone();
            if let Content::Splice(splice) = &entry.version.content {
                entry.version.content = Content::Value(splice.apply(base));
            }
            self.insert(entry);
        }
    }

    fn base_of(&self, field: &Field, splice: &Splice) -> Bytes {
        match self.versions(field).iter().find(|it| it.dot == splice.base) {
            Some(Version { content: Content::Value(value), .. }) => value.clone(),
            _ => Bytes::new(),
        }
    }
}

impl PartialEq for LatestTime {
    fn eq(&self, _: &LatestTime) -> bool {
        true
    }
}

impl Eq for LatestTime {}

impl Hash for LatestTime {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}
