//! A resolver for the one conflict that takes branches from a git repository.
//!
//! Git keeps objects and references in files of their own, so the work of two clients merges. But
//! `git gc` moves all references into the file `packed-refs`. If two clients write that, the later
//! one's version lacks the branches of the earlier one, and the next `git gc` prunes their commits.
//!
//! A reference that only one side has is either new there, or deleted by the other side. The
//! *base* decides: the version that both have started from. The client keeps it in its journal.
//! Without it, every reference stays, and so does the conflict's flag.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use bytes::Bytes;
use files::Files;

use super::state::{DisputedRef, Record, RefsBases, State};
use super::{Error, Invalidations, OpenMode, Replacement, Venus};
use crate::conflict::ConflictKind;
use crate::namespace::Namespace;
use crate::object::{Kind, Link, Object, Time};
use crate::version::Id;

pub(super) const PACKED_REFS: &[u8] = b"packed-refs";

/// The name under which the union is written.
const TEMPORARY: &[u8] = b"packed-refs.merged";

/// The extended attribute of a conflict copy that is merged. Its value is the name of that copy.
const MERGED: &[u8] = b"user.coda.merged";

/// A conflict of the file `packed-refs`.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct RefsConflict {
    /// The later version, which has the name, and the conflict copy.
    pub files: [Id; 2],
    copy: Link,
}

/// A parsed `packed-refs`.
pub(super) struct Refs<'a> {
    header: &'a [u8],
    /// The object of each reference, and the line with the peeled object of a tag.
    pub all: BTreeMap<Vec<u8>, [&'a [u8]; 2]>,
}

impl Refs<'_> {
    pub fn encode(&self) -> Vec<u8> {
        let mut text = self.header.to_vec();
        for (name, &[object, peeled]) in &self.all {
            text.extend([object, b" ", name, b"\n", peeled].concat());
        }
        text
    }
}

impl<F: Files> Venus<F> {
    /// Returns such conflicts in which this client is the later side, unless git is at work there.
    pub fn refs_conflicts(&self) -> Vec<RefsConflict> {
        let (names, own) = (self.names(), self.identity().map(|it| it.client));
        let find = |object: Object| {
            let flag = object.conflicts.first().filter(|it| Some(it.later) == own)?;
            let ConflictKind::Displaced(link) = &flag.kind else { return None };
            if link.name != PACKED_REFS
                || !is_repository(names, link.parent)
                || is_locked(names, link.parent)
            {
                return None;
            }
            let copy = flag.name_in(&object)?.clone();
            if is_merged(&object, &copy) {
                return None;
            }
            Some(RefsConflict { files: [names.lookup(link)?, object.id], copy })
        };
        names.in_conflict().filter_map(find).collect()
    }

    /// Gives `packed-refs` the references of both sides, without those that one has deleted. Where
    /// they differ, the earlier side's gets the suffix of the conflict copy, and the flag stays.
    /// Otherwise the copy goes.
    ///
    /// # Errors
    /// Fails if a version is not cached or has another format, or if the conflict has changed.
    pub fn merge_refs(
        &mut self,
        conflict: &RefsConflict,
        now: Time,
    ) -> Result<Invalidations, Error> {
        if !self.refs_conflicts().contains(conflict) {
            return Err(Error::Stale);
        }
        let [later, earlier] = conflict.files.map(|id| self.read_whole(id, now));
        let (later, earlier) = (later?, earlier?);
        let suffix = conflict.copy.name.strip_prefix(PACKED_REFS).ok_or(Error::Invalid)?;
        // With a third side, the earlier one may have started from an older version.
        let repository = conflict.copy.parent;
        let is_alone = self.state.unmerged_copies(repository) == 1;
        let base = if is_alone { self.state.refs_bases.texts.get(&repository) } else { None };
        let base = base.and_then(|text| parse(text));
        let disputed = if is_alone { self.state.disputed_refs.get(&repository) } else { None };
        let merged = unite(&later, &earlier, base, disputed, suffix);
        let (union, differs) = merged.ok_or(Error::Invalid)?;
        let mut changed = Invalidations::default();
        if union != later {
            changed = self.replace_packed_refs(repository, conflict.files[0], &union, now)?;
        }
        if differs {
            // A second merge would bring back the references that the user deletes meanwhile.
            self.set_xattr(conflict.files[1], MERGED, Some(&conflict.copy.name), now)?;
        } else {
            self.remove(&conflict.copy, false, now)?;
        }
        changed.objects.extend([conflict.files[1], repository]);
        changed.links.push(conflict.copy.clone());
        Ok(changed)
    }

    /// Gives a repository a new `packed-refs` in place of `old`, by a rename.
    pub(super) fn replace_packed_refs(
        &mut self,
        repository: Id,
        old: Id,
        text: &[u8],
        now: Time,
    ) -> Result<Invalidations, Error> {
        let [link, temporary] = [PACKED_REFS, TEMPORARY].map(|it| Link::new(repository, it));
        let access = self.names().get(old).ok_or(Error::Stale)?.access;
        if self.names().lookup(&temporary).is_some() {
            self.remove(&temporary, false, now)?;
        }
        let id = self.create(temporary.clone(), Kind::File, access, now)?;
        self.open(id, OpenMode::Write, now)?;
        let written = self.write(id, None, text, now);
        self.close(id, OpenMode::Write).and(written)?;
        self.rename(&temporary, &link, Replacement::Replace, now)?;
        let objects = Vec::from([old, repository]);
        Ok(Invalidations { objects, links: [link, temporary].into(), ..Invalidations::default() })
    }

    /// Prepares a rename to this name. If it replaces a `packed-refs` that all clients share, that
    /// becomes the base.
    pub(super) fn note_refs_base(&mut self, link: &Link, now: Time) -> Result<(), Error> {
        if link.name != PACKED_REFS {
            return Ok(());
        }
        // The new version may have a deleted reference because the user has created it again.
        self.forget_disputed_refs(link.parent)?;
        if !self.state.refs_bases.texts.contains_key(&link.parent)
            && self.state.are_refs_settled(link.parent, self.state.refs_bases.settled)
            && let Ok(text) = self.read_packed_refs(link.parent, now)
        {
            let mut bases = self.state.refs_bases.clone();
            bases.texts.insert(link.parent, text.into());
            // A full disk only costs the base.
            _ = self.record(Record::RefsBases(bases));
        }
        Ok(())
    }

    pub(super) fn forget_disputed_refs(&mut self, repository: Id) -> Result<(), Error> {
        if !self.state.disputed_refs.contains_key(&repository) {
            return Ok(());
        }
        let mut disputed = self.state.disputed_refs.clone();
        disputed.remove(&repository);
        self.record(Record::DisputedRefs(disputed))
    }

    /// Returns the `packed-refs` of a repository. A missing one is empty.
    pub(super) fn read_packed_refs(&mut self, repository: Id, now: Time) -> Result<Vec<u8>, Error> {
        let Some(id) = self.names().lookup(&Link::new(repository, PACKED_REFS)) else {
            return Ok(Vec::new());
        };
        // No program sees the file by this read.
        let seen = self.last_seen.remove_entry(&id);
        let text = self.read_whole(id, now);
        self.last_seen.extend(seen);
        text
    }

    /// Forgets the bases that no conflict can need, after a pull without news.
    pub(super) fn settle_refs_bases(&mut self) {
        let bases = self.state.refs_bases_after_pull();
        if bases != self.state.refs_bases {
            // If this fails, the next pull does it.
            _ = self.record(Record::RefsBases(bases));
        }
    }

    fn read_whole(&mut self, id: Id, now: Time) -> Result<Vec<u8>, Error> {
        if self.is_outdated(id) {
            return Err(Error::Stale);
        }
        // The kernel does not hear of this open, so the next one must drop its pages.
        let drops_pages = self.open(id, OpenMode::Read, now)?;
        let bytes = self.read(id, 0, usize::MAX);
        self.close(id, OpenMode::Read)?;
        if drops_pages {
            self.forget_pages(id);
        }
        bytes
    }
}

impl State {
    /// Returns the bases that a conflict can still need.
    pub(super) fn refs_bases_after_pull(&self) -> RefsBases {
        let settled = self.committed_counter;
        let mut texts = self.refs_bases.texts.clone();
        texts.retain(|repository, _| !self.are_refs_settled(*repository, settled));
        RefsBases { texts, settled }
    }

    /// Returns whether a repository's `packed-refs` has come from the servers without a conflict.
    fn are_refs_settled(&self, repository: Id, settled: u64) -> bool {
        let file = self.names.lookup(&Link::new(repository, PACKED_REFS));
        let write = file.and_then(|id| self.names.get(id)?.contents.version.latest());
        let own = self.identity.map(|it| it.client);
        let is_pending = |id: Id| Some(id.client()) == own && id.counter() > settled;
        !file.is_some_and(|id| self.log.contains_key(&id))
            && !write.is_some_and(is_pending)
            && self.unmerged_copies(repository) == 0
    }

    pub(super) fn unmerged_copies(&self, repository: Id) -> usize {
        let kind = ConflictKind::Displaced(Link::new(repository, PACKED_REFS));
        let copies = self.names.in_conflict().filter(|object| {
            object.conflicts.iter().any(|it| it.kind == kind)
                && !object.links.iter().any(|link| is_merged(object, link))
        });
        copies.count()
    }
}

/// Returns whether a directory is a bare repository, or the `.git` of another one.
pub(super) fn is_repository(names: &Namespace, folder: Id) -> bool {
    [&b"HEAD"[..], b"objects"].iter().all(|name| names.lookup(&Link::new(folder, name)).is_some())
}

/// Returns whether git is changing the `packed-refs` of a repository.
pub(super) fn is_locked(names: &Namespace, repository: Id) -> bool {
    names.lookup(&Link::new(repository, b"packed-refs.lock")).is_some()
}

fn is_merged(copy: &Object, link: &Link) -> bool {
    copy.xattrs.get(MERGED) == Some(&link.name)
}

/// Returns the references of both versions, and whether the user must decide on one of them.
fn unite(
    later: &[u8],
    earlier: &[u8],
    base: Option<Refs<'_>>,
    disputed: Option<&BTreeMap<Bytes, DisputedRef>>,
    suffix: &[u8],
) -> Option<(Vec<u8>, bool)> {
    let (mut union, mut earlier) = (parse(later)?, parse(earlier)?);
    for (name, removed) in disputed.into_iter().flatten() {
        if let (Some([kept, _]), None) | (None, Some([kept, _])) =
            (union.all.get(&name[..]), earlier.all.get(&name[..]))
            && removed.is(kept)
        {
            union.all.remove(&name[..]);
            earlier.all.remove(&name[..]);
        }
    }
    let mut differs = base.is_none() && !union.all.keys().eq(earlier.all.keys());
    for (name, [old, _]) in base.into_iter().flat_map(|it| it.all) {
        if let (Some([kept, _]), None) | (None, Some([kept, _])) =
            (union.all.get(&name), earlier.all.get(&name))
            && *kept == old
        {
            union.all.remove(&name);
            earlier.all.remove(&name);
        }
    }
    for (mut name, value) in earlier.all {
        if union.all.get(&name).is_some_and(|other| other[0] != value[0]) {
            differs = true;
            name.extend_from_slice(suffix);
        }
        union.all.entry(name).or_insert(value);
    }
    // The header promises which tags are peeled. Without it, git looks for itself.
    if union.header != earlier.header {
        union.header = b"";
    }
    Some((union.encode(), differs))
}

pub(super) fn parse(text: &[u8]) -> Option<Refs<'_>> {
    let mut lines = text.split_inclusive(|byte| *byte == b'\n').peekable();
    let header = lines.next_if(|line| line.starts_with(b"# pack-refs with:")).unwrap_or_default();
    let mut all = BTreeMap::new();
    while let Some(line) = lines.next() {
        let (object, rest) = line.split_at(line.iter().position(|byte| *byte == b' ')?);
        if object.is_empty() || !object.iter().all(u8::is_ascii_hexdigit) {
            return None;
        }
        let peeled = lines.next_if(|it| it.starts_with(b"^") && it.ends_with(b"\n"));
        all.insert(rest[1..].strip_suffix(b"\n")?.to_vec(), [object, peeled.unwrap_or_default()]);
    }
    Some(Refs { header, all })
}
