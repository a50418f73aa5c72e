//! The table of conflicts in the manual, as checks of what a merge does to each object.
//!
//! The later side takes effect as its author saw it. The earlier side stays wherever the later one
//! is silent. Every other result needs a flag, and every flag needs a cause.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;

use super::merges::{has_seen, has_twin};
use crate::conflict::{Conflict, ConflictKind, Side};
use crate::merge::{MAX_CONFLICTS, follow_join, follow_joins};
use crate::object::{Access, Blob, Link, Object};
use crate::rows::{Table, key};
use crate::transaction::Change;
use crate::version::{ClientId, Id};
use crate::{Namespace, Volume};

/// A merge that has happened.
pub struct Merged<'a> {
    pub old: &'a Namespace,
    pub new: &'a Namespace,
    client: ClientId,
    /// The changes, with the directories that their names have in the end.
    pub changes: BTreeMap<Id, Change>,
    /// The objects as the client has found them, without the joins of this merge.
    found: BTreeMap<Id, Object>,
    /// The new directories that have joined others, each with that one.
    pub joins: Vec<(Object, Id)>,
    /// Every state of every object.
    states: Vec<Object>,
    read: &'a dyn Fn(Blob) -> Option<Bytes>,
}

impl<'a> Merged<'a> {
    pub fn new(
        volume: &'a Volume,
        client: ClientId,
        new: &'a Namespace,
        read: &'a dyn Fn(Blob) -> Option<Bytes>,
    ) -> Merged<'a> {
        let old = volume.names();
        let (mut changes, mut joins) = (BTreeMap::new(), Vec::new());
        let mut found = BTreeMap::new();
        for sent in volume.staged(client).map(|it| follow_joins(old, it)) {
            found.extend(sent.before.clone().map(|it| (it.id, it)));
            let restated = follow_joins(new, sent.clone());
            let Some(id) = restated.id() else { continue };
            if sent.id() == Some(id) {
                changes.insert(id, restated);
            } else {
                joins.extend(restated.after.map(|directory| (directory, id)));
            }
        }
        let own = changes.values().filter_map(|it| it.after.clone());
        let states = old.objects().chain(new.objects()).chain(own).collect();
        Merged { old, new, client, changes, found, joins, states, read }
    }

    pub fn check(&self) -> Result<(), String> {
        let ids = BTreeSet::from_iter(self.states.iter().map(|it| it.id));
        for id in ids {
            self.check_object(id).map_err(|why| format!("A merge {why}, at {id}."))?;
        }
        self.joins.iter().try_for_each(|(later, host)| self.check_join(later, *host))
    }

    fn check_object(&self, id: Id) -> Result<(), &'static str> {
        let (current, result) = (self.old.get(id), self.new.get(id));
        let sent = self.changes.get(&id);
        if let Some(current) = &current {
            self.check_foreign_version(current)?;
        }
        let (before, after) = match sent {
            Some(Change { before, after }) if before != after || current.is_none() => {
                (before.as_ref(), after.as_ref())
            }
            _ => (current.as_ref(), current.as_ref()),
        };
        let Some(result) = result else {
            let has_work = |it: &Object| {
                before.is_none_or(|before| {
                    (&it.contents, it.access) != (&before.contents, before.access)
                        || !it.links.is_subset(&before.links)
                })
            };
            let is_needed = after.into_iter().chain(&current).any(has_work)
                || after.zip(current.as_ref()).is_some_and(|(a, b)| !a.links.is_disjoint(&b.links));
            if self.is_kept_by_repair(id) && !has_twin(id, &self.states) {
                return Err("lets a second repair destroy what the first has kept");
            }
            let is_lost = is_needed && !has_twin(id, &self.states);
            return if is_lost { Err("drops an object that one side needs") } else { Ok(()) };
        };
        self.check_names(before, after, current.as_ref(), &result)?;
        if !self.is_host(id) {
            check_attributes(before, after, current.as_ref(), &result)?;
        }
        if let (Some(before), Some(current)) = (before, &current) {
            self.check_old_flags(before, after, current, &result)?;
            if !self.is_host(id) && !has_twin(id, &self.states) {
                check_xattrs(before, after.unwrap_or(before), current, &result)?;
            }
        }
        let is_known =
            |flag| after.into_iter().chain(&current).any(|it| self.has_same_flag(it, flag));
        let is_heir = self.is_host(id) || has_twin(id, &self.states);
        for flag in result.conflicts.iter().filter(|it| !is_known(it)) {
            if !is_heir && !self.has_cause(flag, before, after, &result) {
                return Err("flags a conflict that has not happened");
            }
            if self.displaces_later_side(flag, &result) {
                return Err("gives a contested name to the earlier side");
            }
            if self.could_unite(flag, &result) {
                return Err("keeps apart what both sides have made alike");
            }
        }
        Ok(())
    }

    /// Checks that the bytes of another client's write stay if this client has not seen them, and
    /// get no conflict copy if it has.
    fn check_foreign_version(&self, current: &Object) -> Result<(), &'static str> {
        if current.contents.blob().is_none_or(|it| it.id.client() == self.client) {
            return Ok(());
        }
        let change = self.changes.get(&current.id);
        if change.is_some_and(|it| has_seen(self.client, it, current)) {
            let is_copy = |it: Object| it.id != current.id && it.contents == current.contents;
            if self.new.objects().any(is_copy) {
                return Err("copies a version that its client has seen");
            }
            return Ok(());
        }
        let stays =
            |it: Object| it.contents == current.contents || self.have_same_bytes(&it, current);
        if !self.new.objects().any(stays) {
            return Err("loses a version that its client has not seen");
        }
        Ok(())
    }

    fn check_names(
        &self,
        before: Option<&Object>,
        after: Option<&Object>,
        current: Option<&Object>,
        result: &Object,
    ) -> Result<(), &'static str> {
        let [before, after, theirs] =
            [before, after, current].map(|it| it.map(|it| it.links.clone()).unwrap_or_default());
        let (added, removed) = (&after - &before, &before - &after);
        let has_made_way = result.conflicts.len() >= MAX_CONFLICTS
            || (result.conflicts.iter())
                .any(|it| matches!(it.kind, ConflictKind::Cycle(_) | ConflictKind::Displaced(_)));
        if !added.is_subset(&result.links) && !has_made_way {
            return Err("drops a name that its client has given");
        }
        // A conflict copy is new, and its flag has a check of its own.
        let is_new = current.is_none() && before.is_empty();
        let is_plain = current.is_some() && result.links == &(&theirs | &added) - &removed;
        if is_new || is_plain || self.is_kept_by_repair(result.id) {
            return Ok(());
        }
        // One flag explains a directory that returns for its entries.
        let has_reason = self.new.tree(result.id).any(|it| self.is_flagged(&it));
        if !has_reason {
            return Err("leaves other names than the two sides have chosen, without a flag");
        }
        let is_unchanged = current.is_some_and(|it| {
            self.found.get(&it.id).is_some_and(|before| {
                (&it.contents, it.access, &it.links)
                    == (&before.contents, before.access, &before.links)
            })
        });
        if after.is_empty() && is_unchanged && self.new.entries(result.id).next().is_none() {
            return Err("keeps an object whose removal nothing contradicts");
        }
        Ok(())
    }

    /// Checks that a repair takes effect, that other flags stay, and that two owners conflict.
    fn check_old_flags(
        &self,
        before: &Object,
        after: Option<&Object>,
        current: &Object,
        result: &Object,
    ) -> Result<(), &'static str> {
        let after = after.unwrap_or(before);
        for flag in &current.conflicts {
            let known = self.restate(flag);
            let is_repaired =
                before.conflicts.contains(&known) && !after.conflicts.contains(&known);
            // A concurrent repair may have moved the flag into the directory that this one joins.
            let may_have_moved = flag.link().is_some_and(|link| self.is_host(link.parent));
            let may_return = flag.later == self.client
                || may_have_moved
                || self.is_host(result.id)
                || has_twin(result.id, &self.states);
            let stays = result.conflicts.contains(flag) || result.conflicts.contains(&known);
            match (is_repaired, stays) {
                (true, true) if !may_return => return Err("undoes a repair"),
                (false, false) if flag.kind != ConflictKind::Expired => return Err("drops a flag"),
                _ => {}
            }
        }
        let is_contested = BTreeSet::from([before.access, after.access, current.access]).len() == 3;
        if is_contested && !has_flag(result, &ConflictKind::Access(current.access)) {
            return Err("replaces the earlier side's permissions without a flag");
        }
        Ok(())
    }

    /// Returns whether a new flag says what has happened. A repair trusts it.
    fn has_cause(
        &self,
        flag: &Conflict,
        before: Option<&Object>,
        after: Option<&Object>,
        result: &Object,
    ) -> bool {
        let current = self.old.get(result.id);
        let flag = &self.restate(flag);
        let has =
            |object: Option<&Object>, link: &Link| object.is_some_and(|it| it.links.contains(link));
        let lacks_name = |side| before.is_some_and(|it| it.links.iter().any(|it| !has(side, it)));
        let removed = || self.changes.values().filter(|it| it.after.is_none());
        let is_successor = removed().flat_map(|it| &it.before).any(|it| {
            let mut names = after.into_iter().chain(&current).flat_map(|it| &it.links);
            it.id != result.id && names.any(|link| it.links.contains(link))
        });
        let is_right = match &flag.kind {
            ConflictKind::Displaced(link) => {
                self.new.lookup(link).is_some_and(|holder| holder != result.id)
                    && flag.name_in(result).is_some()
            }
            ConflictKind::Access(access) => {
                current.as_ref().is_some_and(|it| it.access == *access)
                    && *access != result.access
                    && before.is_some_and(|it| it.access != *access)
            }
            ConflictKind::Xattr { name, value } => {
                current.as_ref().is_some_and(|it| it.xattrs.get(name) == value.as_ref())
                    && result.xattrs.get(name) != value.as_ref()
                    && before.and_then(|it| it.xattrs.get(name)) != value.as_ref()
            }
            ConflictKind::Moved(link) => {
                let is_new_name = !has(self.found.get(&result.id), link);
                has(current.as_ref(), link) && is_new_name && !result.links.contains(link)
            }
            ConflictKind::Cycle(link) => has(after, link) && !result.links.contains(link),
            ConflictKind::Expired => current.is_none() && result.contents.size == 0,
            ConflictKind::Removed(Side::Later) => {
                current.is_some() && (lacks_name(after) || is_successor)
            }
            ConflictKind::Removed(Side::Earlier) => {
                let is_emptied = current.as_ref().is_some_and(|it| it.contents.size == 0)
                    && before.is_some_and(|it| it.contents.version.latest().is_some());
                self.changes.get(&result.id).is_some_and(|it| it.after.is_some())
                    && (lacks_name(current.as_ref()) || is_successor || is_emptied)
            }
        };
        is_right && flag.later == self.client
    }

    /// Returns whether an object of the client has made way for one that the client has not sent.
    /// A repair takes the holder of the name for the later side.
    fn displaces_later_side(&self, flag: &Conflict, result: &Object) -> bool {
        let ConflictKind::Displaced(link) = &flag.kind else { return false };
        let is_sent = |id| self.changes.get(&id).is_some_and(|it| it.after.is_some());
        // An heir has the flags of its twin, and the earlier sides have some of their own.
        let is_old = |object: Object| self.has_same_flag(&object, flag);
        flag.later == self.client
            && is_sent(result.id)
            && self.new.lookup(link).is_some_and(|holder| !is_sent(holder))
            && flag.name_in(result).is_some()
            && !self.old.in_conflict().any(is_old)
    }

    /// Returns whether an object was displaced by an equal file, or by a directory of its kind.
    fn could_unite(&self, flag: &Conflict, result: &Object) -> bool {
        let ConflictKind::Displaced(link) = &flag.kind else { return false };
        let Some(holder) = self.new.lookup(link).and_then(|id| self.new.get(id)) else {
            return false;
        };
        let Some(change) = self.changes.get(&holder.id) else { return false };
        if flag.later != self.client || holder.kind != result.kind || holder.id == result.id {
            return false;
        }
        if !holder.is_folder() {
            let had_name =
                self.old.lookup(link) == Some(result.id) || self.old.get(result.id).is_none();
            return had_name && result.links.len() == 1 && self.have_same_bytes(&holder, result);
        }
        change.before.is_none()
            && holder.access == result.access
            && self.old.lookup(link) == Some(result.id)
            && self.new.rows.get::<()>(&key(Table::Renamed, result.id.0)).is_none()
    }

    fn check_join(&self, later: &Object, host: Id) -> Result<(), String> {
        let (Some(earlier), Some(result)) = (self.old.get(host), self.new.get(host)) else {
            return Ok(());
        };
        let why = if self.changes.contains_key(&host) {
            return Ok(());
        } else if !earlier.is_folder() || !earlier.links.is_subset(&later.links) {
            "it is another object"
        } else if !have_same_readers(earlier.access, later.access) {
            "other users may read it"
        } else if earlier.access != later.access
            && (result.access != later.access
                || !has_flag(&result, &ConflictKind::Access(earlier.access)))
        {
            "the permissions of one side are lost"
        } else {
            return Ok(());
        };
        Err(format!("A new directory joins {host}, but {why}."))
    }

    /// Returns whether a user can learn from a flag what has become of an object, or need not.
    fn is_flagged(&self, object: &Object) -> bool {
        let displaces = |other: Object| {
            other.conflicts.iter().any(|flag| {
                matches!(&flag.kind, ConflictKind::Displaced(link) if object.links.contains(link))
            })
        };
        object.conflicts.len() >= MAX_CONFLICTS
            || object.conflicts.iter().any(|it| it.later == self.client)
            || self.new.in_conflict().any(displaces)
            || self.is_host(object.id)
            || has_twin(object.id, &self.states)
    }

    /// Returns whether an object belongs to a side of a conflict that both this client and an
    /// earlier one have resolved, in different ways.
    fn is_kept_by_repair(&self, id: Id) -> bool {
        let Some(object) = self.old.get(id) else { return false };
        let above = object.links.iter().flat_map(|link| self.old.ancestors(link.parent));
        let path = Vec::from_iter(above.chain([object.clone()]));
        self.found.values().any(|before| {
            let current = self.old.get(before.id);
            let after = self.changes.get(&before.id).and_then(|it| it.after.as_ref());
            let [theirs, mine] = [current.as_ref(), after];
            let is_resolved = |flag: &Conflict| {
                !theirs.into_iter().chain(mine).any(|it| self.has_same_flag(it, flag))
            };
            let is_side = |flag: &Conflict, it: &Object| match &flag.kind {
                ConflictKind::Displaced(link) => it.id == before.id || it.links.contains(link),
                _ => it.id == before.id,
            };
            theirs.map(|it| &it.links) != mine.map(|it| &it.links)
                && (before.conflicts.iter())
                    .any(|flag| is_resolved(flag) && path.iter().any(|it| is_side(flag, it)))
        })
    }

    /// Returns a flag with the directory that stands for the one which it mentions.
    fn restate(&self, flag: &Conflict) -> Conflict {
        flag.clone().with_parent(|id| follow_join(self.new, id))
    }

    /// Returns whether an object has a flag. A join restates some flags, and leaves others alone.
    fn has_same_flag(&self, object: &Object, flag: &Conflict) -> bool {
        object.conflicts.iter().any(|it| self.restate(it) == self.restate(flag))
    }

    fn is_host(&self, id: Id) -> bool {
        self.joins.iter().any(|(_, host)| *host == id)
    }

    fn have_same_bytes(&self, one: &Object, other: &Object) -> bool {
        let bytes = |it: &Object| it.contents.blob().map(self.read);
        one.contents.checksum == other.contents.checksum && bytes(one) == bytes(other)
    }
}

/// Checks that each field has the client's value if it has set one, and else the earlier side's.
fn check_attributes(
    before: Option<&Object>,
    after: Option<&Object>,
    current: Option<&Object>,
    result: &Object,
) -> Result<(), &'static str> {
    let is_written =
        after.is_some_and(|after| before.is_none_or(|it| it.contents != after.contents));
    let writer = if is_written { after } else { current };
    if writer.is_some_and(|it| it.contents != result.contents) {
        return Err("keeps another version than the last one");
    }
    let Some(before) = before else { return Ok(()) };
    let after = after.unwrap_or(before);
    let current = current.unwrap_or(before);
    if result.access != if after.access == before.access { current.access } else { after.access } {
        return Err("keeps other permissions than the last ones");
    }
    let last =
        |time: fn(&Object) -> i64| time(if time(after) == time(before) { current } else { after });
    let modified = match writer {
        Some(writer) if writer.contents != before.contents => writer.modified,
        _ => last(|it| it.modified),
    };
    if (result.accessed, result.modified, result.changed)
        != (last(|it| it.accessed), modified, last(|it| it.changed))
    {
        return Err("keeps other times than the last ones");
    }
    Ok(())
}

/// Checks that each extended attribute has its last value, and that no earlier one goes unnoticed.
fn check_xattrs(
    before: &Object,
    after: &Object,
    current: &Object,
    result: &Object,
) -> Result<(), &'static str> {
    let all = [before, after, current, result];
    for name in all.iter().flat_map(|it| it.xattrs.keys()) {
        let [old, new, theirs, merged] = all.map(|it| it.xattrs.get(name));
        if merged != if new == old { theirs } else { new } {
            return Err("keeps another extended attribute than the last one");
        }
        let kind = ConflictKind::Xattr { name: name.clone(), value: theirs.cloned() };
        if BTreeSet::from([old, new, theirs]).len() == 3 && !has_flag(result, &kind) {
            return Err("replaces the earlier side's extended attribute without a flag");
        }
    }
    Ok(())
}

fn has_flag(object: &Object, kind: &ConflictKind) -> bool {
    object.conflicts.len() >= MAX_CONFLICTS || object.conflicts.iter().any(|it| it.kind == *kind)
}

/// Returns whether members of the same groups may read two directories, or else one owner.
fn have_same_readers(one: Access, other: Access) -> bool {
    let readers = |access: Access| {
        [0, 1, 2].map(|group| access.mode & if group == access.group { 0o040 } else { 0o004 } != 0)
    };
    readers(one) == readers(other) && (readers(one).contains(&true) || one.owner == other.owner)
}
