//! Merges the changes of one client into a namespace that others may have changed.
//!
//! A merge never fails, so a conflict never blocks the changes after it. A change takes effect as
//! its author saw it, which keeps the author's open files and later changes valid. Anything that it
//! would destroy unseen stays, and is flagged. This file merges each object with its own past;
//! `tree.rs` then makes one tree of the results.

mod tree;

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::conflict::{Conflict, ConflictKind, Side};
use crate::mutant::Mutant;
use crate::namespace::Namespace;
use crate::object::{Contents, Kind, Link, Object};
use crate::rows::{Table, key};
use crate::transaction::Change;
use crate::version::{ClientId, Id};

/// The number of conflicts that one object keeps. Beyond it, the object is flagged already.
const MAX_CONFLICTS: usize = 16;

/// The remains of a removed object. A client that has renamed it meanwhile gets the contents back.
#[derive(Default, Serialize, Deserialize)]
pub struct Tombstone {
    pub contents: Contents,
    pub remover: ClientId,
}

/// The last numbers that merges have given out.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Counters {
    /// In the id of a conflict copy.
    copies: u64,
    /// In the name of a displaced object.
    names: u64,
}

/// The result of a merge.
pub struct Outcome {
    /// The former state of every object that the merge has touched.
    pub former: BTreeMap<Id, Option<Object>>,
    /// Whether it has met a conflict.
    pub has_conflicts: bool,
}

/// A merge in progress. The objects that it touches leave the namespace until its end.
struct Merge<'a> {
    names: &'a mut Namespace,
    client: ClientId,
    counters: &'a mut Counters,
    mutant: Option<Mutant>,
    former: BTreeMap<Id, Option<Object>>,
    merged: BTreeMap<Id, Object>,
    /// Folders that one side has removed, each with the conflict that its return would mean.
    removed: BTreeMap<Id, (Object, Conflict)>,
    /// The names that the client has chosen. Another object with such a name makes way.
    claims: BTreeSet<(Id, Link)>,
    found: BTreeMap<Id, BTreeSet<Conflict>>,
}

/// Merges valid changes. Of several changes of one object, the last one counts.
pub fn merge(
    names: &mut Namespace,
    client: ClientId,
    changes: impl Iterator<Item = Change>,
    counters: &mut Counters,
    mutant: Option<Mutant>,
) -> Outcome {
    let changes = BTreeMap::from_iter(changes.filter_map(|change| Some((change.id()?, change))));
    let (former, merged, removed, claims, found) = Default::default();
    let mut merge =
        Merge { names, client, counters, mutant, former, merged, removed, claims, found };
    let copies =
        Vec::from_iter(changes.into_iter().filter_map(|(id, change)| merge.add(id, change)));
    copies.into_iter().for_each(|copy| merge.add_copy(copy));
    merge.connect_all();
    merge.assign_names();
    let Merge { names, former, merged, mut found, .. } = merge;
    let has_conflicts = found.values().any(|conflicts| !conflicts.is_empty());
    for (id, mut object) in merged {
        let new = found.remove(&id).filter(|_| mutant != Some(Mutant::SilentConflict));
        let room = MAX_CONFLICTS.saturating_sub(object.conflicts.len());
        object.conflicts.extend(new.into_iter().flatten().take(room));
        names.insert(&object);
    }
    Outcome { former, has_conflicts }
}

impl Merge<'_> {
    /// Merges one change. Returns the version that it displaces, which needs a copy.
    fn add(&mut self, id: Id, Change { before, after }: Change) -> Option<Object> {
        // The client sends the folders above its changes along, in case they are gone.
        if before == after {
            if let Some(folder) = after.filter(|_| self.names.get(id).is_none()) {
                self.revive(&folder.clone(), folder);
            }
            return None;
        }
        match (before, after, self.take(id)) {
            (None, Some(after), None) => self.keep_with_names(after),
            (Some(before), Some(after), None) => self.revive(&before, after),
            (_, None, None) | (None, None, _) => {}
            (Some(before), None, Some(current)) => {
                let after = Object { links: BTreeSet::new(), ..before.clone() };
                return self.combine(&before, &after, current);
            }
            (before, Some(after), Some(current)) => {
                // Without a past, both sides have brought back the same removed file.
                let (links, contents, conflicts) = Default::default();
                let before =
                    before.unwrap_or(Object { links, contents, conflicts, ..current.clone() });
                return self.combine(&before, &after, current);
            }
        }
        None
    }

    /// Handles a change of an object that the earlier side has removed.
    fn revive(&mut self, before: &Object, mut after: Object) {
        let tombstone: Option<Tombstone> = self.names.rows.get(&key(Table::Tombstones, after.id.0));
        let remover = tombstone.as_ref().map(|it| it.remover).unwrap_or_default();
        let mut conflict = self.conflict(ConflictKind::Removed(Side::Earlier), remover);
        if !has_work(before, &after) && after.links.is_subset(&before.links) {
            if after.is_folder() {
                self.removed.insert(after.id, (after, conflict));
            }
            return;
        }
        if after.contents == before.contents {
            let kept = tombstone.filter(|_| after.kind == Kind::File).unwrap_or_default().contents;
            if kept.version.latest().is_none() && after.contents.size > 0 {
                conflict.kind = ConflictKind::Expired;
            }
            after.contents = kept;
        }
        self.flag(after.id, conflict);
        self.keep_with_names(after);
    }

    /// Merges an object that still exists, field by field. Returns the version that it displaces.
    fn combine(&mut self, before: &Object, after: &Object, current: Object) -> Option<Object> {
        let (id, earlier) = (current.id, current.writer);
        let mut merged = Object { writer: self.client, ..current.clone() };
        // Another object has this id, which no correct client causes.
        if after.kind != current.kind {
            self.merged.insert(id, current);
            return None;
        }
        merged.links = self.combine_links(before, after, &current);
        if merged.links.is_empty() && id != Id::ROOT {
            let (remover, links) = match (has_work(before, after), has_work(before, &current)) {
                (true, _) => (Side::Earlier, &after.links),
                (_, true) if self.mutant != Some(Mutant::RemovalWins) => {
                    (Side::Later, &current.links)
                }
                _ => {
                    let conflict = self.conflict(ConflictKind::Removed(Side::Later), earlier);
                    self.removed.extend(current.is_folder().then_some((id, (current, conflict))));
                    return None;
                }
            };
            merged.links = links.clone();
            self.flag(id, self.conflict(ConflictKind::Removed(remover), earlier));
        }
        if after.access != before.access {
            merged.access = after.access;
            if current.access != before.access && current.access != after.access {
                self.flag(id, self.conflict(ConflictKind::Access(current.access), earlier));
            }
        }
        let choose = |before, after, current| if after == before { current } else { after };
        merged.accessed = choose(before.accessed, after.accessed, current.accessed);
        merged.modified = choose(before.modified, after.modified, current.modified);
        merged.changed = choose(before.changed, after.changed, current.changed);
        merged.conflicts = combine_sets(&before.conflicts, &after.conflicts, &current.conflicts);
        let is_written = after.contents != before.contents;
        if is_written {
            merged.contents = after.contents.clone();
        }
        let is_concurrent = is_written
            && !after.contents.version.descends_from(&current.contents.version)
            && self.mutant != Some(Mutant::LastWriterWins);
        let link = merged.links.first().cloned().filter(|_| is_concurrent);
        self.merged.insert(id, merged);
        self.claims.extend(link.clone().map(|link| (id, link)));
        link.map(|link| Object { links: [link].into(), ..current })
    }

    /// Applies the names that the client has added and removed.
    fn combine_links(
        &mut self,
        before: &Object,
        after: &Object,
        current: &Object,
    ) -> BTreeSet<Link> {
        let (id, earlier) = (current.id, current.writer);
        let mut links = combine_sets(&before.links, &after.links, &current.links);
        let mut added =
            after.links.difference(&before.links).filter(|it| !current.links.contains(it));
        let mut theirs =
            current.links.difference(&before.links).filter(|it| !after.links.contains(it));
        self.claims.extend(added.clone().map(|link| (id, link.clone())));
        let is_contested =
            before.links.difference(&after.links).any(|it| !current.links.contains(it));
        let kind = match (added.next(), theirs.next()) {
            (Some(_), Some(link)) if is_contested || current.is_folder() => {
                links.remove(link);
                ConflictKind::Moved(link.clone())
            }
            (Some(_), None) if is_contested => ConflictKind::Removed(Side::Earlier),
            (None, Some(_)) if is_contested => ConflictKind::Removed(Side::Later),
            _ => return links,
        };
        self.flag(id, self.conflict(kind, earlier));
        links
    }

    /// Adds a displaced version as a new file. Its name is claimed, so it gets one beside it.
    fn add_copy(&mut self, version: Object) {
        let id = loop {
            self.counters.copies += 1;
            let id = Id(Id::ROOT.0 + self.counters.copies);
            if !self.former.contains_key(&id) && self.names.get(id).is_none() {
                break id;
            }
        };
        let writer = version.contents.version.latest().map_or(version.writer, Id::client);
        self.take(id);
        self.merged.insert(id, Object { id, writer, conflicts: BTreeSet::new(), ..version });
    }

    fn keep_with_names(&mut self, object: Object) {
        self.claims.extend(object.links.iter().map(|link| (object.id, link.clone())));
        self.merged.insert(object.id, object);
    }

    fn take(&mut self, id: Id) -> Option<Object> {
        let current = self.names.remove(id);
        self.former.entry(id).or_insert_with(|| current.clone());
        current
    }

    fn conflict(&self, kind: ConflictKind, earlier: ClientId) -> Conflict {
        Conflict { kind, earlier, later: self.client }
    }

    fn flag(&mut self, id: Id, conflict: Conflict) {
        self.found.entry(id).or_default().insert(conflict);
    }
}

/// Returns whether a change has done something that a removal must not destroy unseen.
fn has_work(before: &Object, after: &Object) -> bool {
    after.contents != before.contents || after.access != before.access
}

/// Returns `current` without the members that the client has removed, and with those it has added.
fn combine_sets<T: Ord + Clone>(
    before: &BTreeSet<T>,
    after: &BTreeSet<T>,
    current: &BTreeSet<T>,
) -> BTreeSet<T> {
    let kept = current.iter().filter(|it| after.contains(it) || !before.contains(it));
    kept.chain(after.difference(before)).cloned().collect()
}
