//! The reads of a tree. Each either sees all layers, or fails with [`Missing`].

use core::ops::ControlFlow;

use storage::tree::Position;

use super::bounds::Bounds;
use super::layers::Tree;
use super::merged::{Cursor, Merged, Single};
use super::reader::{Missing, Reader};
use super::version::{Version, after, before};

impl Tree {
    /// Returns the latest version of a key up to a revision.
    ///
    /// # Errors
    /// Fails if it lacks a block.
    #[inline]
    pub fn get<'a>(
        &'a self,
        position: Position<'_>,
        reader: &mut Reader<'a>,
    ) -> Result<Option<Version<'a>>, Missing> {
        let mut latest = None;
        for memtable in self.memtables() {
            if is_before(latest, position.revision) {
                latest = later(latest, memtable.get(position));
            }
        }
        for file in self.files().iter().rev() {
            if is_before(latest, position.revision.min(file.newest())) {
                latest = later(latest, file.get(position, reader)?);
            }
        }
        Ok(latest)
    }

    /// Visits each key from `start` on and before `end`, with its latest version up to a revision.
    ///
    /// # Errors
    /// Fails if it lacks a block. What it has visited until then is right, and has no gap.
    #[inline]
    pub fn visit_keys<'a>(
        &'a self,
        (start, end): (&[u8], Option<&'a [u8]>),
        revision: i64,
        reader: &mut Reader<'a>,
        visit: impl FnMut(&'a [u8], Option<&Version<'a>>) -> ControlFlow<()>,
    ) -> Result<(), Missing> {
        if self.is_only_memtable() {
            let cursor = Single::open(self.memtable(), before(start), end);
            return visit_keys(cursor, revision, visit);
        }
        visit_keys(self.merged(before(start), end, reader)?, revision, visit)
    }

    /// Visits all versions from a position on and before a key.
    ///
    /// # Errors
    /// Fails as [`visit_keys`](Tree::visit_keys) does.
    pub fn visit_versions<'a>(
        &'a self,
        from: Position<'_>,
        end: Option<&'a [u8]>,
        reader: &mut Reader<'a>,
        mut visit: impl FnMut(Version<'a>) -> ControlFlow<()>,
    ) -> Result<(), Missing> {
        let mut cursor = self.merged(from, end, reader)?;
        while cursor.head().is_some_and(|version| visit(*version).is_continue()) {
            cursor.advance()?;
        }
        Ok(())
    }

    /// Visits all versions after a revision, from a position on and before a key. It opens no file
    /// without such a version. It also visits at most one earlier version of each key in the other
    /// layers, so that the caller can limit the work.
    ///
    /// # Errors
    /// Fails as [`visit_keys`](Tree::visit_keys) does.
    pub fn visit_after<'a>(
        &'a self,
        revision: i64,
        from: Position<'_>,
        end: Option<&'a [u8]>,
        reader: &mut Reader<'a>,
        mut visit: impl FnMut(Version<'a>) -> ControlFlow<()>,
    ) -> Result<(), Missing> {
        let files = self.files().iter().rev().filter(|file| file.newest() > revision);
        let mut cursor = Merged::open(self.memtables(), files, from, end, reader)?;
        while let Some(&version) = cursor.head()
            && visit(version).is_continue()
        {
            cursor.advance()?;
            let key = version.key();
            if version.revision() <= revision && cursor.head().is_some_and(|it| it.key() == key) {
                cursor.seek(after(key))?;
            }
        }
        Ok(())
    }

    /// Returns a key from which an interval has at least one key, and about `count` versions at
    /// most in each layer. Returns `None` if it has no key. A backward scan goes in such steps.
    ///
    /// # Errors
    /// Fails if it lacks a block.
    pub fn tail_of<'a>(
        &'a self,
        keys: &Bounds,
        count: usize,
        reader: &mut Reader<'a>,
    ) -> Result<Option<&'a [u8]>, Missing> {
        let mut tail = self.memtables().filter_map(|it| it.tail_of(keys, count)).max();
        for file in self.files() {
            tail = tail.max(file.tail_of(keys, count, reader)?);
        }
        Ok(tail)
    }

    fn merged<'a, 'r>(
        &'a self,
        from: Position<'_>,
        end: Option<&'a [u8]>,
        reader: &'r mut Reader<'a>,
    ) -> Result<Merged<'a, 'r>, Missing> {
        Merged::open(self.memtables(), self.files().iter().rev(), from, end, reader)
    }
}

/// Returns whether a version with this revision would replace the one that was found, if any.
#[inline]
fn is_before(found: Option<Version<'_>>, revision: i64) -> bool {
    found.is_none_or(|version| version.revision() < revision)
}

/// Returns the later of two versions, or that of the newer layer if their revisions are equal.
#[inline]
fn later<'a>(newer: Option<Version<'a>>, older: Option<Version<'a>>) -> Option<Version<'a>> {
    match older {
        Some(version) if is_before(newer, version.revision()) => older,
        _ => newer,
    }
}

#[inline]
fn visit_keys<'a>(
    mut cursor: impl Cursor<'a>,
    revision: i64,
    mut visit: impl FnMut(&'a [u8], Option<&Version<'a>>) -> ControlFlow<()>,
) -> Result<(), Missing> {
    // Neighbours mostly differ in their last byte, which spares the call of `memcmp`.
    let has_key = |it: &Version<'_>, key: &[u8]| it.key().last() == key.last() && it.key() == key;
    while let Some(latest) = cursor.head() {
        let key = latest.key();
        let mut is_found = true;
        if latest.revision() > revision {
            cursor.seek(Position { name: key, revision })?;
            is_found = cursor.head().is_some_and(|version| has_key(version, key));
        }
        if visit(key, if is_found { cursor.head() } else { None }).is_break() {
            break;
        }
        if is_found {
            cursor.advance()?;
            if cursor.head().is_some_and(|version| has_key(version, key)) {
                cursor.seek(after(key))?;
            }
        }
    }
    Ok(())
}
