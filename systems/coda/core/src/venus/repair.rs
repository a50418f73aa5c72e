//! The repair of conflicts. It is an ordinary change, so it also works offline.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use files::Files;

use super::state::Edit;
use super::{Error, Invalidations, Venus};
use crate::conflict::{Conflict, ConflictKind, Side};
use crate::object::{Link, Time};
use crate::version::Id;

/// The choice of a user.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Keep {
    /// The change of this side stays, and that of the other one is undone.
    Only(Side),
    /// Everything stays as it is, without the flag.
    Both,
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
        let link = object.links.first().cloned();
        match (&conflict.kind, keep, link) {
            (ConflictKind::Access(access), Keep::Only(Side::Earlier), _) => object.access = *access,
            (ConflictKind::Displaced(_), Keep::Only(Side::Later), Some(link))
            | (ConflictKind::Expired, Keep::Only(Side::Earlier), Some(link)) => {
                self.remove_tree(&mut edit, id, &link, now)?;
            }
            (ConflictKind::Removed(remover), Keep::Only(side), Some(link)) if side == *remover => {
                self.remove_tree(&mut edit, id, &link, now)?;
            }
            (ConflictKind::Displaced(to), Keep::Only(Side::Earlier), Some(link)) => {
                if let Some(other) = self.lookup(to)?.filter(|other| *other != id) {
                    self.remove_tree(&mut edit, other, to, now)?;
                }
                self.relink(&mut edit, id, &link, to, now)?;
            }
            (ConflictKind::Moved(to), Keep::Only(Side::Earlier), Some(link))
            | (ConflictKind::Cycle(to), Keep::Only(Side::Later), Some(link)) => {
                self.lookup(to)?
                    .filter(|other| *other != id)
                    .map_or(Ok(()), |_| Err(Error::Exists))?;
                self.relink(&mut edit, id, &link, to, now)?;
            }
            _ => {}
        }
        let mut changed = Invalidations::default();
        edit.objects.iter().for_each(|(id, new)| changed.add(*id, &self.names().get(*id), new));
        self.end_edit(edit).map(|()| changed)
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
