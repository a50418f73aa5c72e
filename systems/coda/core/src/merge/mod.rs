//! Merges the changes of one client into a namespace that others may have changed.
//!
//! A merge never fails, so a conflict never blocks the changes after it. A change takes effect as
//! its author saw it, which keeps the author's open files and later changes valid. Anything that it
//! would destroy unseen stays, and is flagged. This file merges each object with its own past;
//! `tree.rs` then makes one tree of the results, and `equal.rs` unites what both sides made.
//! `replaced.rs` flags a save by rename that meets a removal, and `repairs.rs` a second repair.

mod equal;
mod repairs;
mod replaced;
mod tree;
mod xattrs;

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::conflict::{Conflict, ConflictKind, Side};
use crate::interface::BlobPair;
use crate::mutant::Mutant;
use crate::namespace::Namespace;
use crate::object::{Contents, Kind, Link, Object};
use crate::rows::{Table, key};
use crate::transaction::Change;
use crate::version::{ClientId, Id};

pub use equal::{comparison_key, follow_join, follow_joins};
use repairs::{Kept, find_kept};

/// The number of conflicts that one object keeps. Beyond it, the object is flagged already.
pub const MAX_CONFLICTS: usize = 16;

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

impl Counters {
    /// Leaves so many ids of conflict copies unused.
    pub fn skip(&mut self, count: u64) {
        self.copies += count;
    }
}

/// The rules of a merge. An entry of the servers' log always replays by those of its format.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Rules {
    /// Equal changes conflict, and times merge apart from contents.
    Format1,
    /// A save by rename does not conflict with a removal.
    Format2,
    /// A repaired flag stays if it mentions a directory that has joined another.
    Format3,
    /// A file whose hard links both sides have removed does not claim the name that it gets back.
    Format4,
    /// A second repair of a conflict removes what the first one has kept.
    Format5,
    Current,
}

/// The result of a merge.
pub struct Outcome {
    /// The former state of every object that the merge has touched.
    pub former: BTreeMap<Id, Option<Object>>,
    /// Whether it has met a conflict, or united two objects. Only the servers may do either.
    pub is_contested: bool,
    /// The blobs that it has taken for different, because nobody has compared them.
    pub uncompared: BTreeSet<BlobPair>,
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
    rules: Rules,
    /// The objects that an earlier repair has kept. The client must not remove them.
    kept: BTreeMap<Id, Kept>,
    /// The objects that the client has removed.
    removals: BTreeSet<Id>,
    /// The directories that the client has made, or that return because it needs them. All their
    /// entries are in `merged`.
    new_directories: BTreeSet<Id>,
    has_united: bool,
    uncompared: BTreeSet<BlobPair>,
}

/// Merges valid changes. Of several changes of one object, the last one counts.
pub fn merge(
    names: &mut Namespace,
    client: ClientId,
    changes: impl Iterator<Item = Change>,
    counters: &mut Counters,
    rules: Rules,
    mutant: Option<Mutant>,
) -> Outcome {
    let changes = changes.map(|change| match rules {
        Rules::Format1 => change,
        _ => follow_joins(names, change),
    });
    let changes = BTreeMap::from_iter(changes.filter_map(|change| Some((change.id()?, change))));
    let kept = if rules > Rules::Format5 { find_kept(names, &changes) } else { BTreeMap::new() };
    let mut merge = Merge {
        names,
        client,
        counters,
        mutant,
        former: BTreeMap::new(),
        merged: BTreeMap::new(),
        removed: BTreeMap::new(),
        claims: BTreeSet::new(),
        found: BTreeMap::new(),
        rules,
        kept,
        removals: changes.iter().filter(|(_, it)| it.after.is_none()).map(|(id, _)| *id).collect(),
        new_directories: BTreeSet::new(),
        has_united: false,
        uncompared: BTreeSet::new(),
    };
    let successors = merge.find_successors(&changes);
    let copies =
        Vec::from_iter(changes.into_iter().filter_map(|(id, change)| merge.add(id, change)));
    copies.into_iter().for_each(|copy| merge.add_copy(copy));
    successors.into_iter().for_each(|it| merge.flag_successor(it));
    merge.connect_all();
    if rules != Rules::Format1 {
        merge.join_directories();
    }
    merge.assign_names();
    let Merge { names, former, merged, mut found, has_united, uncompared, .. } = merge;
    let is_contested = has_united || found.values().any(|conflicts| !conflicts.is_empty());
    for (id, mut object) in merged {
        let new = found.remove(&id).filter(|_| mutant != Some(Mutant::SilentConflict));
        let room = MAX_CONFLICTS.saturating_sub(object.conflicts.len());
        object.conflicts.extend(new.into_iter().flatten().take(room));
        assert!(
            object.links.iter().all(|link| names.lookup(link).is_none()),
            "No two objects have one name."
        );
        names.insert(&object);
    }
    Outcome { former, is_contested, uncompared }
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
            (None, Some(after), None) => self.keep_as_new(after),
            (Some(before), Some(after), None) => self.revive(&before, after),
            (_, None, None) | (None, None, _) => {}
            (Some(before), None, Some(current)) => {
                let after = Object { links: BTreeSet::new(), ..before.clone() };
                return self.combine(&before, &after, current);
            }
            (before, Some(after), Some(current)) => {
                // Without a past, both sides have brought back the same removed file.
                let (links, contents, conflicts, xattrs) = Default::default();
                let unknown = || Object { links, contents, conflicts, xattrs, ..current.clone() };
                let before = before.unwrap_or_else(unknown);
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
            merged.links = self.contest_removal(before, after, &current)?;
        }
        if after.access != before.access {
            merged.access = after.access;
            if current.access != before.access && current.access != after.access {
                self.flag(id, self.conflict(ConflictKind::Access(current.access), earlier));
            }
        }
        merged.xattrs = self.combine_xattrs(id, &before.xattrs, &after.xattrs, &current);
        let choose = |before, after, current| if after == before { current } else { after };
        merged.accessed = choose(before.accessed, after.accessed, current.accessed);
        merged.modified = choose(before.modified, after.modified, current.modified);
        merged.changed = choose(before.changed, after.changed, current.changed);
        merged.conflicts = combine_sets(&before.conflicts, &after.conflicts, &current.conflicts);
        if self.rules >= Rules::Format4 {
            // The change was restated, but a flag may mention a directory that has joined another.
            let repaired = &before.conflicts - &after.conflicts;
            let restate = |it: &Conflict| it.clone().with_parent(|id| follow_join(self.names, id));
            merged.conflicts.retain(|it| !repaired.contains(&restate(it)));
        }
        let is_concurrent = self.combine_contents(before, after, &current, &mut merged);
        let link = if is_concurrent { merged.links.first().cloned() } else { None };
        self.merged.insert(id, merged);
        self.claims.extend(link.clone().map(|link| (id, link)));
        link.map(|link| Object { links: [link].into(), ..current })
    }

    /// Returns the names with which an object stays although it has lost all, if one side needs it.
    fn contest_removal(
        &mut self,
        before: &Object,
        after: &Object,
        current: &Object,
    ) -> Option<BTreeSet<Link>> {
        let (id, earlier) = (current.id, current.writer);
        if has_work(before, after) {
            // The earlier side may have given these names to other files.
            if self.rules >= Rules::Format5 {
                self.claims.extend(after.links.iter().map(|link| (id, link.clone())));
            }
            self.flag(id, self.conflict(ConflictKind::Removed(Side::Earlier), earlier));
            return Some(after.links.clone());
        }
        let conflict = self.conflict(ConflictKind::Removed(Side::Later), earlier);
        let has_changed = has_work(before, current) && self.mutant != Some(Mutant::RemovalWins);
        let kept = self.kept.get(&id).copied();
        if !has_changed && kept.is_none() {
            if current.is_folder() {
                self.removed.insert(id, (current.clone(), conflict));
            }
            return None;
        }
        // The flag of a directory that stays explains its entries.
        let is_explained = kept == Some(Kept::Below)
            && current.links.iter().all(|link| self.removals.contains(&link.parent));
        if has_changed || !is_explained {
            self.flag(id, conflict);
        }
        Some(current.links.clone())
    }

    /// Applies the client's write, if any. Returns whether the current version needs a copy.
    fn combine_contents(
        &mut self,
        before: &Object,
        after: &Object,
        current: &Object,
        merged: &mut Object,
    ) -> bool {
        if after.contents == before.contents {
            // Programs such as rsync take the time for the name of a version.
            if self.rules != Rules::Format1 && current.contents != before.contents {
                merged.modified = current.modified;
            }
            return false;
        }
        merged.contents = after.contents.clone();
        if self.rules != Rules::Format1 {
            merged.modified = after.modified;
            // Only an expired removal takes the version from a file. The write contradicts it.
            if current.contents == Contents::default() && before.contents != current.contents {
                merged.conflicts.retain(|it| it.kind != ConflictKind::Expired);
                let kind = ConflictKind::Removed(Side::Earlier);
                self.flag(merged.id, self.conflict(kind, ClientId::default()));
            }
        }
        !after.contents.version.descends_from(&current.contents.version)
            && self.mutant != Some(Mutant::LastWriterWins)
            && !self.are_equal(&current.contents, &after.contents)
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

    fn keep_as_new(&mut self, object: Object) {
        if object.is_folder() {
            self.new_directories.insert(object.id);
        }
        self.keep_with_names(object);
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

    /// Withdraws the flags of removals that this merge has given to an object.
    fn unflag_removal(&mut self, id: Id) {
        self.found.entry(id).or_default().retain(|it| !is_removal(it));
    }

    fn get(&self, id: Id) -> Option<Object> {
        self.merged.get(&id).cloned().or_else(|| self.names.get(id))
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

fn is_removal(conflict: &Conflict) -> bool {
    matches!(conflict.kind, ConflictKind::Removed(_))
}
