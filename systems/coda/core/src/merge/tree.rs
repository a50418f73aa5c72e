//! Makes one tree of merged objects: each has a folder, no folder contains itself, and no two
//! objects have one name.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use super::{Merge, is_removal};
use crate::conflict::{Conflict, ConflictKind, Side, beside};
use crate::mutant::Mutant;
use crate::object::Link;
use crate::version::{ClientId, Id};

/// What the walks towards the root have found.
struct Walks {
    /// The folders from which a chain leads to the root.
    rooted: BTreeSet<Id>,
    /// The removed folders that have returned, each with its conflict.
    restored: BTreeMap<Id, Conflict>,
}

impl Merge<'_> {
    /// Gives every merged object a chain of folders to the root.
    pub(super) fn connect_all(&mut self) {
        let mut walks = Walks { rooted: [Id::ROOT].into(), restored: BTreeMap::new() };
        let has_entries = |id: &Id| self.names.entries(*id).next().is_some();
        for id in Vec::from_iter(self.removed.keys().copied().filter(has_entries)) {
            self.restore(id, &mut walks);
            self.flag(id, walks.restored[&id].clone());
        }
        for id in Vec::from_iter(self.merged.keys().copied()) {
            if self.merged[&id].is_folder() {
                self.connect(id, &mut walks);
                continue;
            }
            for link in self.merged[&id].links.clone() {
                let parent = self.provide_parent(id, &link, &mut walks);
                self.connect(parent, &mut walks);
            }
        }
    }

    /// Gives a free name to each merged object whose name is taken.
    pub(super) fn assign_names(&mut self) {
        let mut taken = BTreeMap::new();
        for (id, link) in core::mem::take(&mut self.claims) {
            if self.merged.get(&id).is_some_and(|object| object.links.contains(&link)) {
                if let Some(other) = self.names.lookup(&link).and_then(|other| self.take(other)) {
                    self.merged.insert(other.id, other);
                }
                taken.entry(link).or_insert(id);
            }
        }
        let mut displaced = Vec::new();
        for (id, link) in
            self.merged.values().flat_map(|it| it.links.iter().map(|link| (it.id, link)))
        {
            let holder =
                self.names.lookup(link).unwrap_or_else(|| *taken.entry(link.clone()).or_insert(id));
            displaced.extend((holder != id).then(|| (id, link.clone(), holder)));
        }
        for (id, link, holder) in displaced {
            if self.drop_duplicate(id, holder) {
                continue;
            }
            let free = loop {
                self.counters.names += 1;
                let free = beside(&link, self.counters.names);
                if !taken.contains_key(&free) && self.names.lookup(&free).is_none() {
                    break free;
                }
            };
            self.relink(id, &link, free);
            // An editor replaces a file by a rename. That is one conflict, and not also a removal.
            for side in [id, holder] {
                self.unflag_removal(side);
            }
            let former = self.former.get(&id).and_then(Option::as_ref);
            let earlier = former.unwrap_or(&self.merged[&id]).writer;
            self.flag(id, self.conflict(ConflictKind::Displaced(link), earlier));
        }
    }

    /// Walks from a folder to the root, and repairs what is in the way.
    fn connect(&mut self, folder: Id, walks: &mut Walks) {
        let (mut path, mut places, mut at) = (Vec::new(), BTreeMap::new(), folder);
        while !walks.rooted.contains(&at) {
            if let Some(&start) = places.get(&at) {
                if self.mutant == Some(Mutant::AllowsCycles) {
                    return;
                }
                self.break_cycle(&path[start..]);
                (path, places, at) = (Vec::new(), BTreeMap::new(), folder);
                continue;
            }
            places.insert(at, path.len());
            path.push(at);
            let link = self.get(at).and_then(|mut it| it.links.pop_first());
            at = link.map_or(Id::ROOT, |link| self.provide_parent(at, &link, walks));
        }
        walks.rooted.extend(path);
    }

    /// Returns the folder of a link. A removed folder returns, and the root stands in for one that
    /// nobody remembers.
    fn provide_parent(&mut self, child: Id, link: &Link, walks: &mut Walks) -> Id {
        self.restore(link.parent, walks);
        // One flag is enough for a file and all the folders that return with it.
        let is_explained = walks.restored.contains_key(&child)
            || self.found.get(&child).is_some_and(|found| found.iter().any(is_removal));
        if let Some(conflict) = walks.restored.get(&link.parent).filter(|_| !is_explained) {
            self.flag(link.parent, conflict.clone());
        }
        if walks.rooted.contains(&link.parent)
            || self.get(link.parent).is_some_and(|it| it.is_folder())
        {
            return link.parent;
        }
        self.move_to_root(child, link);
        Id::ROOT
    }

    fn restore(&mut self, id: Id, walks: &mut Walks) {
        let Some((folder, conflict)) = self.removed.remove(&id) else { return };
        self.take(id);
        match conflict.kind {
            ConflictKind::Removed(Side::Earlier) => self.keep_as_new(folder),
            _ => _ = self.merged.insert(id, folder),
        }
        walks.restored.insert(id, conflict);
    }

    /// Undoes one of the client's renames in a cycle. The namespace had no cycle, so undoing all of
    /// them leaves none.
    fn break_cycle(&mut self, cycle: &[Id]) {
        let moved = cycle.iter().find_map(|id| {
            let (former, now) =
                (self.former.get(id)?.as_ref()?, self.merged.get(id)?.links.first()?);
            let was = former.links.first().filter(|was| was.parent != now.parent)?;
            Some((*id, now.clone(), was.clone()))
        });
        if let Some((id, now, was)) = moved {
            let former = |it: &Id| self.former.get(it).cloned().unwrap_or_else(|| self.get(*it));
            let other = cycle.iter().filter_map(former).find(|it| it.writer != self.client);
            self.relink(id, &now, was);
            self.found
                .entry(id)
                .or_default()
                .retain(|it| !matches!(it.kind, ConflictKind::Moved(_)));
            let earlier = other.map(|it| it.writer).unwrap_or_default();
            return self.flag(id, self.conflict(ConflictKind::Cycle(now), earlier));
        }
        // The cycle is among the client's own new folders, which no correct client causes.
        let new = cycle.iter().filter(|id| matches!(self.former.get(id), Some(None)));
        let new = new.filter_map(|id| Some((*id, self.merged.get(id)?.links.first()?.clone())));
        let (id, link) = { new }.next().expect("A cycle has a moved or a new folder.");
        self.move_to_root(id, &link);
    }

    fn move_to_root(&mut self, id: Id, link: &Link) {
        self.relink(id, link, Link { parent: Id::ROOT, name: link.name.clone() });
        self.flag(id, self.conflict(ConflictKind::Removed(Side::Earlier), ClientId::default()));
    }

    fn relink(&mut self, id: Id, from: &Link, to: Link) {
        if let Some(object) = self.merged.get_mut(&id) {
            object.links.remove(from);
            object.links.insert(to);
        }
    }
}
