//! Keeps a branch deleted that another client has moved into `packed-refs` meanwhile.
//!
//! Git removes the file of a *loose* reference both to delete it and after packing it. Two removals
//! do not conflict, so the packed copy would stay. A client that has removed such a file therefore
//! pulls before it sends its log. If the servers lack the file too, the reference is *disputed*. A
//! side whose `packed-refs` lacks it has deleted it, because git packs before it removes.
//!
//! | this side's `packed-refs` | the servers' | the reference |
//! |---|---|---|
//! | lacks it | any | is deleted |
//! | has it | is the base, which lacks it | is deleted |
//! | has it | has changed too | is left to the merge of the two, in `git.rs` |
//!
//! A reference that has moved outweighs its deletion. The checksum of the removed file tells that.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::iter::successors;

use bytes::Bytes;
use files::Files;

use super::git::{PACKED_REFS, is_locked, is_repository, parse};
use super::state::{DisputedRef, Objects, Record};
use super::{Error, Invalidations, Venus};
use crate::namespace::Namespace;
use crate::object::{Link, Object, Time};
use crate::version::Id;

/// The sizes of a loose reference: SHA-1 or SHA-256 in hexadecimal, and the end of the line.
const SIZES: [u64; 2] = [41, 65];

/// The checksums of the files of loose references, by their names.
type Checksums = BTreeMap<Bytes, u32>;

impl<F: Files> Venus<F> {
    /// Returns the repositories whose `packed-refs` may have deleted references, each with that
    /// file, unless git is at work there or a conflict must be merged first.
    pub fn repositories_with_deleted_refs(&self) -> BTreeMap<Id, Id> {
        let is_due = |it: &DisputedRef| it.deleted_in.is_some_and(|it| it <= self.state.version);
        let mut found = BTreeMap::new();
        for (&repository, refs) in &self.state.disputed_refs {
            if let Some(file) = self.names().lookup(&Link::new(repository, PACKED_REFS))
                && refs.values().any(is_due)
                && !is_locked(self.names(), repository)
                && self.state.unmerged_copies(repository) == 0
            {
                found.insert(repository, file);
            }
        }
        found
    }

    /// Removes the deleted references from the `packed-refs` of such a repository. Returns nothing
    /// if it has none of them.
    ///
    /// # Errors
    /// Fails if that file is not cached, or if the repository has changed.
    pub fn drop_deleted_refs(
        &mut self,
        repository: Id,
        now: Time,
    ) -> Result<Option<Invalidations>, Error> {
        let file = *self.repositories_with_deleted_refs().get(&repository).ok_or(Error::Stale)?;
        let text = self.read_packed_refs(repository, now)?;
        let mut changed = None;
        if let Some(mut packed) = parse(&text) {
            let disputed = &self.state.disputed_refs[&repository];
            let count = packed.all.len();
            packed.all.retain(|name, [object, _]| {
                !disputed.get(&name[..]).is_some_and(|it| it.deleted_in.is_some() && it.is(object))
            });
            if packed.all.len() < count {
                changed =
                    Some(self.replace_packed_refs(repository, file, &packed.encode(), now)?);
            }
        }
        self.forget_disputed_refs(repository)?;
        Ok(changed)
    }

    /// Returns whether a file is a loose reference.
    pub(super) fn is_loose_ref(&self, file: Id) -> bool {
        self.names().get(file).is_some_and(|file| self.locate_ref(&file).is_some())
    }

    /// Notes the disputed references of a pull. `base` has the servers' state of each change.
    pub(super) fn note_disputed_refs(
        &mut self,
        base: &Objects,
        volume: &Namespace,
        version: u64,
    ) -> Result<(), Error> {
        let mut disputed = self.state.disputed_refs.clone();
        for (repository, removed) in self.refs_removed_by_both(base, volume) {
            let Ok(own) = self.read_packed_refs(repository, 0) else { continue };
            let Some(own) = parse(&own) else { continue };
            let theirs = self.known_packed_refs(repository, volume).and_then(parse);
            for (name, checksum) in removed {
                let theirs_has_it = theirs.as_ref().map(|it| it.all.contains_key(&name[..]));
                let deleted_in = match (own.all.contains_key(&name[..]), theirs_has_it) {
                    (false, Some(false)) | (true, Some(true)) => continue,
                    (false, _) | (true, Some(false)) => Some(version),
                    (true, None) => None,
                };
                let refs = disputed.entry(repository).or_default();
                refs.insert(name, DisputedRef { checksum, deleted_in });
            }
        }
        if disputed == self.state.disputed_refs {
            return Ok(());
        }
        self.record(Record::DisputedRefs(disputed))
    }

    /// Returns the loose references that neither the log nor the servers have left, by repository.
    fn refs_removed_by_both(&self, base: &Objects, volume: &Namespace) -> BTreeMap<Id, Checksums> {
        let mut removed = BTreeMap::<Id, Checksums>::new();
        for file in self.state.log.values().flatten() {
            if base.get(&file.id) == Some(&None)
                && let Some((repository, name)) = self.locate_ref(file)
                && [self.names(), volume].iter().all(|names| !has_path(names, repository, &name))
            {
                removed.entry(repository).or_default().insert(name.into(), file.contents.checksum);
            }
        }
        removed
    }

    /// Returns the servers' `packed-refs` if they have none, or still have the base.
    fn known_packed_refs(&self, repository: Id, volume: &Namespace) -> Option<&[u8]> {
        let Some(file) = volume.lookup(&Link::new(repository, PACKED_REFS)) else {
            return Some(b"");
        };
        let contents = volume.get(file)?.contents;
        let base = self.state.refs_bases.texts.get(&repository)?;
        let is_base =
            contents.size == base.len() as u64 && contents.checksum == crc32c::crc32c(base);
        is_base.then_some(base)
    }

    /// Returns the repository and the name of a loose reference. Git may have removed the
    /// directories above it too.
    fn locate_ref(&self, file: &Object) -> Option<(Id, Vec<u8>)> {
        if !SIZES.contains(&file.contents.size) {
            return None;
        }
        let above = |link: &Link| {
            let removed = || self.state.log.get(&link.parent)?.clone();
            self.names().get(link.parent).or_else(removed)?.links.pop_first()
        };
        let mut names = Vec::new();
        // Former and present parents together may form a cycle.
        let mut visited = BTreeSet::new();
        for link in successors(file.links.first().cloned(), above) {
            if !visited.insert(link.parent) {
                break;
            }
            let is_top = link.name == b"refs"[..] && is_repository(self.names(), link.parent);
            names.insert(0, link.name);
            if is_top {
                return Some((link.parent, names.join(&b'/')));
            }
        }
        None
    }
}

fn has_path(names: &Namespace, folder: Id, path: &[u8]) -> bool {
    let mut steps = path.split(|byte| *byte == b'/');
    steps.try_fold(folder, |parent, name| names.lookup(&Link::new(parent, name))).is_some()
}
