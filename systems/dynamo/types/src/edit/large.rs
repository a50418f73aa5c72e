//! Keeps a write of a large key as small and as quick as what it changes.

use alloc::boxed::Box;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::ops::Range;

use super::Edit;
use crate::causality::Dot;
use crate::commands::{MAX_COLLECTION_BYTES, MAX_KEY_BYTES};
use crate::entry::{Change, Content, Field, Kind};
use crate::object::latest;
use crate::splice::{Splice, extended};

/// The limits and the measured sizes of a write.
#[derive(Clone, Default)]
pub(super) struct Sizes {
    /// The size above which a key is large, if the write allows such keys.
    threshold: Option<usize>,
    /// The size of its own versions, as [`crate::Object::bytes`] counts.
    pub added: usize,
    /// The version from which its own string stems, and the ranges in which that may differ.
    pub spliced: Option<(Dot, Vec<Range<usize>>)>,
}

impl Edit<'_> {
    /// Lets a collection exceed [`MAX_KEY_BYTES`], and lets the change have a clearing or a
    /// [`Splice`]. It clears a key that has more than `bytes` at once.
    pub fn enable_large_keys(&mut self, bytes: usize) {
        self.sizes.threshold = Some(bytes);
    }

    /// Returns about the size of the versions that it adds, as [`crate::Object::bytes`] counts.
    pub fn added_bytes(&self) -> usize {
        self.sizes.added + self.pending_tally_bytes()
    }

    /// Returns the most that a collection may hold, as [`crate::Object::bytes`] counts.
    pub(crate) fn max_collection_bytes(&self) -> usize {
        if self.allows_large_keys() { MAX_COLLECTION_BYTES } else { self.max_bytes() }
    }

    /// Returns the size of the versions that it has stored so far.
    pub(crate) fn stored_bytes(&self) -> usize {
        self.sizes.added
    }

    /// Lets a function change some ranges of the string, after zeros are added up to a length. The
    /// time does not depend on the old length, unless a checkpoint or a reply shares the string.
    pub(crate) fn modify_string<T>(
        &mut self,
        length: usize,
        ranges: impl IntoIterator<Item = Range<usize>>,
        change: impl FnOnce(&mut [u8]) -> T,
    ) -> T {
        assert!(length <= MAX_KEY_BYTES, "A command checks the length of its string.");
        let field = Field::first(Kind::String);
        let old = self.view().value(&field).unwrap_or_default();
        if self.is_serial() {
            self.remove_serially(&field);
            let mut value = extended(old, length);
            let result = change(&mut value);
            self.set_serially(field, value.freeze());
            return result;
        }
        let mut spliced = self.take_splice(&field, &old);
        if let Some((_, earlier)) = &mut spliced {
            earlier.extend(ranges);
        }
        let is_if_absent = self.sets_if_absent(&field);
        self.note_removal(&field);
        self.remove_and_void(&field);
        let mut value = extended(old, length);
        let result = change(&mut value);
        self.note_new_value(&field, Some(&value));
        self.insert_flagged(field, Content::Value(value.freeze()), is_if_absent);
        self.sizes.spliced = spliced;
        result
    }

    pub(super) fn allows_large_keys(&self) -> bool {
        self.sizes.threshold.is_some()
    }

    /// Returns whether the key is large, and has fields that a deletion removes.
    pub(super) fn is_large(&self) -> bool {
        self.sizes.threshold.is_some_and(|bytes| self.object.bytes() > bytes)
            && self.object.field_count() > self.object.ranks(Kind::Void)
    }

    /// Removes all fields except those of the kind `Void`, without naming them.
    pub(super) fn remove_all_at_once(&mut self) {
        self.note_all_resets();
        let own = self.added.iter().filter(|(field, _)| field.kind != Kind::Void);
        for field in Vec::from_iter(own.map(|(field, _)| field.clone())) {
            self.drop_version(&field, self.author.dot);
        }
        *self.object = Arc::new(self.object.cleared());
        self.removed.retain(|(field, _)| field.kind == Kind::Void);
        self.removed.insert(0, Change::clearing());
    }

    /// Replaces its own string by a splice, if it has one.
    pub(super) fn finish_splice(&mut self) {
        if let Some((base, ranges)) = self.sizes.spliced.take()
            && let Some(version) = self.added.get_mut(&Field::first(Kind::String))
            && let Some(splice) = Splice::new(base, version.bytes(), &ranges)
        {
            version.content = Content::Splice(Box::new(splice));
        }
    }

    /// Returns the version of an earlier write from which the shown string stems, with the ranges
    /// in which it may differ. A counter stems from none.
    fn take_splice(&mut self, field: &Field, shown: &[u8]) -> Option<(Dot, Vec<Range<usize>>)> {
        self.sizes.threshold?;
        let base = latest(self.object.versions(field))?;
        if shown.is_empty() || !core::ptr::eq(base.bytes(), shown) {
            None
        } else if base.dot == self.author.dot {
            self.sizes.spliced.take()
        } else {
            Some((base.dot, Vec::new()))
        }
    }
}
