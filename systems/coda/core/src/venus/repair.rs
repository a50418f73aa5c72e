//! The repair of conflicts. It is an ordinary change, so it also works offline.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use files::Files;

use super::state::Edit;
use super::{Error, Invalidations, Venus};
use crate::conflict::{Conflict, ConflictKind, Side, beside};
use crate::object::{Link, Time};
use crate::version::Id;

/// The choice of a user.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Keep {
    /// The change of this side stays, and that of the other one is undone.
    Only(Side),
    /// Everything stays as it is, without the flag.
    Both,
    /// Two folders that were given one name become one, with the entries of both.
    Merged,
}

impl<F: Files> Venus<F> {
    /// Repairs one conflict of an object, in one step. Returns what that has changed.
    ///
    /// # Errors
    /// Fails if the object lacks that conflict, or if the chosen name can no longer be given.
    pub fn repair(
        &mut self,
        id: Id,
        conflict: &Conflict,
        keep: Keep,
        now: Time,
    ) -> Result<Invalidations, Error> {
        let mut edit = self.begin_edit();
        let object = self.change(&mut edit, id, now)?;
        if !object.conflicts.remove(conflict) {
            return Err(Error::NotFound);
        }
        let link = conflict.name_in(object).cloned().ok_or(Error::Ambiguous);
        match (&conflict.kind, keep, link) {
            (ConflictKind::Access(access), Keep::Only(Side::Earlier), _) => object.access = *access,
            (ConflictKind::Xattr { name, value }, Keep::Only(Side::Earlier), _) => {
                object.xattrs.remove(name);
                object.xattrs.extend(value.clone().map(|value| (name.clone(), value)));
            }
            (ConflictKind::Displaced(to), Keep::Merged, link) => {
                let into = self.lookup(to)?.ok_or(Error::NotFound)?;
                self.merge_folders(&mut edit, (id, link?), into, conflict, now)?;
            }
            (_, Keep::Merged, _) => return Err(Error::NotFolder),
            (ConflictKind::Displaced(_), Keep::Only(Side::Later), link)
            | (ConflictKind::Expired, Keep::Only(Side::Earlier), link) => {
                self.remove_tree(&mut edit, id, &link?, now)?;
            }
            (ConflictKind::Removed(remover), Keep::Only(side), link) if side == *remover => {
                self.remove_tree(&mut edit, id, &link?, now)?;
            }
            (ConflictKind::Displaced(to), Keep::Only(Side::Earlier), link) => {
                if let Some(other) = self.lookup(to)?.filter(|other| *other != id) {
                    self.remove_tree(&mut edit, other, to, now)?;
                }
                self.relink(&mut edit, id, &link?, to, now)?;
            }
            (ConflictKind::Moved(to), Keep::Only(Side::Earlier), link)
            | (ConflictKind::Cycle(to), Keep::Only(Side::Later), link) => {
                self.lookup(to)?
                    .filter(|other| *other != id)
                    .map_or(Ok(()), |_| Err(Error::Exists))?;
                self.relink(&mut edit, id, &link?, to, now)?;
            }
            _ => {}
        }
        let mut changed = Invalidations::default();
        edit.objects.iter().for_each(|(id, new)| changed.add(*id, &self.names().get(*id), new));
        self.end_edit(edit).map(|()| changed)
    }

    /// Moves the entries of a displaced folder into another one, and removes it. Folders of the
    /// same name merge in turn. Any other name that both have becomes a conflict of its own.
    fn merge_folders(
        &self,
        edit: &mut Edit,
        top: (Id, Link),
        into: Id,
        conflict: &Conflict,
        now: Time,
    ) -> Result<(), Error> {
        let names = self.names();
        let are_folders =
            |ids: [Id; 2]| ids.iter().all(|id| names.get(*id).is_some_and(|it| it.is_folder()));
        if !are_folders([top.0, into]) {
            return Err(Error::NotFolder);
        }
        let (mut pending, mut emptied, mut numbers) = (Vec::from([(top, into)]), Vec::new(), 1..);
        while let Some(((folder, link), into)) = pending.pop() {
            self.change_folder(edit, into, now)?;
            for (name, id) in names.entries(folder) {
                let (from, to) = (Link::new(folder, name), Link::new(into, name));
                let other = names.lookup(&to).filter(|other| *other != id);
                if let Some(other) = other.filter(|other| are_folders([id, *other])) {
                    pending.push(((id, from), other));
                    continue;
                }
                let object = self.change(edit, id, now)?;
                object.links.remove(&from);
                // The flag of a conflict copy follows it.
                let flags = core::mem::take(&mut object.conflicts).into_iter();
                object.conflicts.extend(flags.map(|mut flag| {
                    match &mut flag.kind {
                        ConflictKind::Displaced(it) if it.parent == folder => it.parent = into,
                        _ => {}
                    }
                    flag
                }));
                if other.is_none() {
                    object.links.insert(to);
                    continue;
                }
                let is_free = |it: &Link| {
                    names.lookup(it).or(names.lookup(&Link::new(folder, &it.name))).is_none()
                };
                object.links.extend(numbers.by_ref().map(|it| beside(&to, it)).find(is_free));
                object
                    .conflicts
                    .insert(Conflict { kind: ConflictKind::Displaced(to), ..*conflict });
            }
            emptied.push((folder, link));
        }
        emptied.iter().rev().try_for_each(|(id, link)| self.unlink(edit, *id, link, now))
    }

    /// Removes a name and everything below it. Files keep the names that they have elsewhere.
    fn remove_tree(&self, edit: &mut Edit, top: Id, link: &Link, now: Time) -> Result<(), Error> {
        let all = BTreeSet::from_iter(self.names().tree(top).map(|object| object.id));
        for &id in all.iter().filter(|id| **id != top) {
            let object = self.change(edit, id, now)?;
            object.links.retain(|link| !all.contains(&link.parent));
            if object.links.is_empty() {
                edit.objects.insert(id, None);
            }
        }
        self.unlink(edit, top, link, now)
    }

    /// Returns the conflicts that concern a path: those of its object, or else those of the objects
    /// that were displaced from it.
    pub fn conflicts_at(&self, path: &[u8]) -> Vec<(Id, Conflict)> {
        let names = self.names();
        let own =
            names.resolve(path).and_then(|id| names.get(id)).filter(|it| !it.conflicts.is_empty());
        if let Some(object) = own {
            return object.conflicts.into_iter().map(|conflict| (object.id, conflict)).collect();
        }
        let all = names
            .in_conflict()
            .flat_map(|it| it.conflicts.into_iter().map(move |conflict| (it.id, conflict)));
        all.filter(
            |(_, it)| matches!(&it.kind, ConflictKind::Displaced(link) if names.path(link) == path),
        )
        .collect()
    }
}
