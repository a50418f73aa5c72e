//! Unites what both sides have made: equal files, and new directories of one name.
//!
//! Of two files the later one stays, so that its author's next write finds it. Of two directories
//! the earlier one stays, because any client may be working in it.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use super::{Merge, Rules, is_removal};
use crate::conflict::ConflictKind;
use crate::interface::BlobPair;
use crate::namespace::Namespace;
use crate::object::{Access, Contents, Link, Object, Xattrs};
use crate::rows::{Table, encode, key};
use crate::transaction::Change;
use crate::version::{ClientId, Id};

/// The permission bits with which the group and other users read and enter a directory.
const GROUP_READS: u16 = 0o050;
const OTHERS_READ: u16 = 0o005;

/// Returns the key of the row that says whether two blobs are equal.
pub fn comparison_key(client: ClientId, pair: BlobPair) -> Vec<u8> {
    [&key(Table::Comparisons, client.0.into())[..], &encode(&pair)].concat()
}

/// Restates a change whose author has not heard yet that its directories have joined others.
pub fn follow_joins(names: &Namespace, mut change: Change) -> Change {
    let follow = |id| follow_join(names, id);
    for object in change.before.iter_mut().chain(&mut change.after) {
        object.id = follow(object.id);
        replace_parents(object, follow);
    }
    change
}

/// Returns the directory that stands for this one now.
pub fn follow_join(names: &Namespace, mut id: Id) -> Id {
    // A directory joins only one that exists, and that has no such row. So there is no cycle.
    while let Some(next) = names.rows.get(&key(Table::Joined, id.0)) {
        id = next;
    }
    id
}

impl Merge<'_> {
    /// Joins each new directory with one that was made under the same name. A directory that was
    /// renamed is another tree, which a join would mix beyond repair.
    pub(super) fn join_directories(&mut self) {
        let mut entries = BTreeMap::<Id, BTreeSet<Id>>::new();
        let mut others = BTreeMap::new();
        for object in self.merged.values() {
            let is_other = object.is_folder() && !self.new_directories.contains(&object.id);
            for link in &object.links {
                entries.entry(link.parent).or_default().insert(object.id);
                if is_other && self.claims.contains(&(object.id, link.clone())) {
                    self.names.rows.put(&key(Table::Renamed, object.id.0), &());
                } else if is_other {
                    others.insert(link.clone(), object.id);
                }
            }
        }
        let mut pending = self.new_directories.clone();
        while let Some(id) = pending.pop_first() {
            let Some(earlier) = self.find_namesake(id, &others) else { continue };
            for entry in entries.remove(&id).unwrap_or_default() {
                self.move_entry(entry, id, earlier.id);
                if self.new_directories.contains(&entry) {
                    pending.insert(entry);
                }
            }
            self.join(id, earlier);
        }
    }

    /// Removes an object whose only name an equal one has taken. Returns whether it has.
    pub(super) fn drop_duplicate(&mut self, id: Id, holder: Id) -> bool {
        let earlier = self.merged[&id].clone();
        let Some(later) = self.merged.get(&holder).cloned() else { return false };
        let is_duplicate = earlier.kind == later.kind
            && !earlier.is_folder()
            && earlier.links.len() == 1
            && self.are_equal(&earlier.contents, &later.contents);
        if !is_duplicate {
            return false;
        }
        self.merged.remove(&id);
        self.unflag_removal(holder);
        self.inherit_flags(holder, &earlier);
        let xattrs = self.combine_xattrs(holder, &Xattrs::new(), &later.xattrs, &earlier);
        self.merged.entry(holder).and_modify(|it| it.xattrs = xattrs);
        if earlier.access != later.access {
            self.flag(holder, self.conflict(ConflictKind::Access(earlier.access), earlier.writer));
        }
        true
    }

    /// Returns whether two versions are known to have the same bytes.
    pub(super) fn are_equal(&mut self, earlier: &Contents, later: &Contents) -> bool {
        if self.rules == Rules::Format1
            || earlier.size != later.size
            || earlier.checksum != later.checksum
        {
            return false;
        }
        let (Some(earlier), Some(later)) = (earlier.blob(), later.blob()) else {
            self.has_united = true;
            return true;
        };
        let is_equal = self.names.rows.get(&comparison_key(self.client, [earlier, later]));
        if is_equal.is_none() {
            self.uncompared.insert([earlier, later]);
        }
        self.has_united |= is_equal == Some(true);
        is_equal == Some(true)
    }

    /// Returns the directory that a new one joins. `others` has the names of the merged ones.
    fn find_namesake(&self, id: Id, others: &BTreeMap<Link, Id>) -> Option<Object> {
        let later = self.merged.get(&id)?;
        let link = later.links.first()?;
        let earlier = self.get(self.names.lookup(link).or(others.get(link).copied())?)?;
        let is_renamed = self.names.rows.get::<()>(&key(Table::Renamed, earlier.id.0)).is_some();
        let fits =
            earlier.is_folder() && !is_renamed && have_same_readers(earlier.access, later.access);
        fits.then_some(earlier)
    }

    fn move_entry(&mut self, id: Id, from: Id, to: Id) {
        let Some(object) = self.merged.get_mut(&id) else { return };
        for link in object.links.iter().filter(|link| link.parent == from) {
            if self.claims.remove(&(id, link.clone())) {
                self.claims.insert((id, Link { parent: to, ..link.clone() }));
            }
        }
        replace_parents(object, |parent| if parent == from { to } else { parent });
        // Two renames may turn out to have chosen the same name.
        self.found.entry(id).or_default().retain(
            |it| !matches!(&it.kind, ConflictKind::Moved(link) if object.links.contains(link)),
        );
    }

    /// Replaces a new directory, whose entries have moved, by the earlier one.
    fn join(&mut self, id: Id, mut earlier: Object) {
        let later = self.merged.remove(&id).expect("A new directory is merged.");
        self.take(earlier.id);
        self.unflag_removal(earlier.id);
        self.inherit_flags(earlier.id, &later);
        if earlier.access != later.access {
            self.flag(
                earlier.id,
                self.conflict(ConflictKind::Access(earlier.access), earlier.writer),
            );
        }
        earlier.access = later.access;
        earlier.xattrs = self.combine_xattrs(earlier.id, &Xattrs::new(), &later.xattrs, &earlier);
        earlier.modified = earlier.modified.max(later.modified);
        earlier.changed = earlier.changed.max(later.changed);
        self.names.rows.put(&key(Table::Joined, id.0), &earlier.id);
        self.merged.insert(earlier.id, earlier);
        self.has_united = true;
    }

    fn inherit_flags(&mut self, heir: Id, gone: &Object) {
        let mut flags = self.found.remove(&gone.id).unwrap_or_default();
        flags.extend(gone.conflicts.iter().cloned());
        // The repair of a removal would take the work of the other side with it.
        flags.retain(|it| !is_removal(it));
        self.found.entry(heir).or_default().extend(flags);
    }
}

fn replace_parents(object: &mut Object, parent: impl Fn(Id) -> Id) {
    let links = core::mem::take(&mut object.links).into_iter();
    object.links = links.map(|link| Link { parent: parent(link.parent), ..link }).collect();
    let conflicts = core::mem::take(&mut object.conflicts).into_iter();
    object.conflicts = conflicts.map(|it| it.with_parent(&parent)).collect();
}

/// Returns whether a join of two directories shows their entries to no further users.
fn have_same_readers(one: Access, other: Access) -> bool {
    if (one.mode ^ other.mode) & (GROUP_READS | OTHERS_READ) != 0 {
        false
    } else if one.mode & OTHERS_READ != 0 {
        true
    } else if one.mode & GROUP_READS != 0 {
        one.group == other.group
    } else {
        one.owner == other.owner
    }
}
