//! Merges two replicas of a large key in parts, each of which takes a bounded time and size.
//!
//! The receiver cuts its versions into [sections](Section). The sender answers each with a
//! [`Part`]. Together the parts change what [`Object::difference`] would.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::{Object, VERSION_BYTES, measure};
use crate::causality::{Dot, VersionVector};
use crate::entry::{Change, Entry, Field, Version};

/// The most fields that [`Object::change_to`] compares, and the most versions that it returns.
/// Applying those takes about a tenth of a second.
const MAX_COMPARED: usize = 2_000_000;
const MAX_CHANGED: usize = 100_000;

/// The place of a version in its key.
pub type Position = (Field, Dot);

/// Consecutive versions of the receiver.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Section {
    /// The end of the section before it, if there is one.
    after: Option<Position>,
    /// Its own end, unless it reaches to the end of the key.
    last: Option<Position>,
    digest: u64,
}

/// What the sender has in a section, or in its beginning.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Part {
    /// Its end, if that precedes the end of the section.
    cut: Option<Position>,
    /// The versions that the receiver has not seen.
    added: Vec<Entry>,
    /// The digests of the other versions, unless these are just the receiver's.
    kept: Option<Vec<u64>>,
}

impl Section {
    /// Returns the position after which the next section begins, unless this part ends the key.
    pub fn next(&self, part: &Part) -> Option<Position> {
        part.cut.as_ref().or(self.last.as_ref()).cloned()
    }
}

impl Object {
    /// Iterates over the versions after a position, or over all.
    pub fn iter_after<'a>(
        &'a self,
        after: Option<&'a Position>,
    ) -> impl Iterator<Item = (&'a Field, &'a Version)> {
        let skipped = after.map_or(0, |(field, _)| self.place(field));
        self.iter_from(skipped).skip_while(move |it| after.is_some_and(|end| is_within(*it, end)))
    }

    /// Returns the section that follows a position, and is full at a size.
    pub fn section(&self, after: Option<Position>, full_bytes: usize) -> Section {
        let mut digest = 0u64;
        let mut bytes = 0;
        let mut last = None;
        for (field, version) in self.iter_after(after.as_ref()) {
            let measured = measure(field, version);
            digest = digest.wrapping_add(measured.digest);
            bytes += measured.bytes;
            if bytes >= full_bytes {
                last = Some((field.clone(), version.dot));
                break;
            }
        }
        Section { after, last, digest }
    }

    /// Returns the part for a section of a receiver that has seen some writes. It is full at a
    /// size, which should exceed that of the section.
    pub fn part(&self, section: &Section, seen: &VersionVector, full_bytes: usize) -> Part {
        let mut versions = self.between(section.after.as_ref(), section.last.as_ref()).peekable();
        let mut added = Vec::new();
        let mut kept = Vec::new();
        let mut bytes = 0;
        while let Some((field, version)) = versions.next() {
            let measured = measure(field, version);
            if seen.contains(version.dot) {
                kept.push(measured.digest);
            } else {
                added.push(Entry { field: field.clone(), version: version.clone() });
            }
            bytes += measured.bytes;
            if bytes >= full_bytes && versions.peek().is_some() {
                return Part { cut: Some((field.clone(), version.dot)), added, kept: Some(kept) };
            }
        }
        let digest = kept.iter().fold(0u64, |sum, digest| sum.wrapping_add(*digest));
        Part { cut: None, added, kept: (digest != section.digest).then_some(kept) }
    }

    /// Returns what the part for one of its sections changes. The sender has seen some writes.
    pub fn difference_in(&self, section: &Section, part: Part, seen: &VersionVector) -> Change {
        let Part { cut, added, kept } = part;
        let Some(kept) = kept.map(BTreeSet::from_iter) else {
            return Change { removed: Vec::new(), added };
        };
        let own = self.between(section.after.as_ref(), cut.as_ref().or(section.last.as_ref()));
        let removed = own.filter(|(field, version)| {
            seen.contains(version.dot) && !kept.contains(&measure(field, version).digest)
        });
        Change { removed: removed.map(|(field, it)| (field.clone(), it.dot)).collect(), added }
    }

    /// Returns the change that has made a later object of a clone of this one, unless it is long
    /// or exceeds a size. Its time depends on the change, and not on the size of the key.
    pub fn change_to(&self, later: &Object, max_bytes: usize) -> Option<Change> {
        let mut change = Change::default();
        let mut bytes = 0;
        for (count, (field, old, new)) in self.fields.unshared(&later.fields).enumerate() {
            let old: &[Version] = old.map_or(&[], |versions| versions);
            let new: &[Version] = new.map_or(&[], |versions| versions);
            for version in old.iter().filter(|it| new.iter().all(|other| other.dot != it.dot)) {
                bytes += VERSION_BYTES + field.name.len();
                change.removed.push((field.clone(), version.dot));
            }
            for version in new.iter().filter(|it| old.iter().all(|other| other.dot != it.dot)) {
                bytes += VERSION_BYTES + field.name.len() + version.bytes().len();
                change.added.push(Entry { field: field.clone(), version: version.clone() });
            }
            let changed = change.removed.len() + change.added.len();
            if count > MAX_COMPARED || changed > MAX_CHANGED || bytes > max_bytes {
                return None;
            }
        }
        Some(change)
    }

    /// Returns the change that leaves just these versions, without naming all others. They are in
    /// order, and their replica has seen all writes that this one has.
    pub fn replacement(&self, entries: &[Entry], seen: &VersionVector) -> Change {
        let mut change = self.cleared().difference(&VersionVector::default(), entries, seen);
        change.removed.insert(0, Change::clearing());
        change
    }

    fn between<'a>(
        &'a self,
        after: Option<&'a Position>,
        last: Option<&'a Position>,
    ) -> impl Iterator<Item = (&'a Field, &'a Version)> {
        self.iter_after(after).take_while(move |it| last.is_none_or(|end| is_within(*it, end)))
    }
}

fn is_within((field, version): (&Field, &Version), (last_field, last_dot): &Position) -> bool {
    (field, version.dot) <= (last_field, *last_dot)
}
