//! The tree of objects, as the servers and every client keep it.

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::object::{Link, Object};
use crate::rows::{Rows, Table, decode, key};
use crate::version::Id;

/// Objects by id and by name. A clone takes constant time.
///
/// Between two calls of [`Namespace::update`], no two objects have the same link, and a chain of
/// folders leads from each link to the root.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Namespace {
    pub(crate) rows: Rows,
}

/// Sums over all objects.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Totals {
    /// The number of objects.
    pub objects: u64,
    /// The bytes of their contents.
    pub bytes: u64,
    /// The number of their conflicts.
    pub conflicts: u64,
}

impl Namespace {
    /// Returns the object with an id.
    pub fn get(&self, id: Id) -> Option<Object> {
        self.rows.get(&key(Table::Objects, id.0))
    }

    /// Returns the id of the object with a name.
    pub fn lookup(&self, link: &Link) -> Option<Id> {
        self.rows.get(&entry_key(link))
    }

    /// Returns the id at a path from the root. It follows no symbolic link.
    pub fn resolve(&self, path: &[u8]) -> Option<Id> {
        let mut names = path.split(|byte| *byte == b'/').filter(|name| !name.is_empty());
        names.try_fold(Id::ROOT, |parent, name| self.lookup(&Link::new(parent, name)))
    }

    /// Returns the names in a folder in order, with their ids.
    pub fn entries(&self, folder: Id) -> impl Iterator<Item = (&[u8], Id)> {
        self.entries_from(folder, &[])
    }

    /// Returns the names in a folder from a name on, with their ids.
    pub(crate) fn entries_from<'a>(
        &'a self,
        folder: Id,
        first: &[u8],
    ) -> impl Iterator<Item = (&'a [u8], Id)> + use<'a> {
        let prefix = key(Table::Entries, folder.0);
        let rows = self.rows.from(&[&prefix, first].concat());
        rows.map_while(move |(key, id)| Some((key.strip_prefix(&prefix)?, decode(id))))
    }

    /// Returns the number of folders in a folder.
    pub fn subfolders(&self, folder: Id) -> u32 {
        self.rows.get(&key(Table::Subfolders, folder.0)).unwrap_or(0)
    }

    /// Returns all objects in the order of their ids.
    pub fn objects(&self) -> impl Iterator<Item = Object> {
        self.rows.scan(Table::Objects, 0).map(|(_, object)| object)
    }

    /// Returns an object and everything below it. A file comes once for each of its names there.
    pub fn tree(&self, top: Id) -> impl Iterator<Item = Object> {
        let mut stack = Vec::from([top]);
        core::iter::from_fn(move || {
            let id = stack.pop()?;
            stack.extend(self.entries(id).map(|(_, id)| id));
            self.get(id)
        })
    }

    /// Returns the objects that have conflicts.
    pub fn in_conflict(&self) -> impl Iterator<Item = Object> {
        self.rows.scan(Table::Conflicts, 0).filter_map(|(id, ())| self.get(Id(id)))
    }

    /// Returns a folder and the folders above it, up to the root.
    pub fn ancestors(&self, folder: Id) -> impl Iterator<Item = Object> {
        core::iter::successors(self.get(folder), |it| self.get(it.links.first()?.parent))
    }

    /// Returns the path of a link from the root, without a slash at its beginning.
    pub fn path(&self, link: &Link) -> Vec<u8> {
        let above = self.ancestors(link.parent).filter_map(|mut it| it.links.pop_first());
        let mut names = Vec::from_iter([link.clone()].into_iter().chain(above).map(|it| it.name));
        names.reverse();
        names.join(&b'/')
    }

    /// Returns the sums over all objects.
    pub fn totals(&self) -> Totals {
        self.rows.get(&key(Table::Totals, 0)).unwrap_or_default()
    }

    /// Replaces, adds and removes objects in one step, so that they can exchange names.
    pub fn update<'a>(&mut self, objects: impl Iterator<Item = (Id, Option<&'a Object>)>) {
        let mut added = Vec::new();
        for (id, new) in objects {
            match (self.get(id), new) {
                // Most changes touch no index.
                (Some(old), Some(new)) if old.links == new.links && old.kind == new.kind => {
                    self.count(&old, -1);
                    self.write(new);
                }
                _ => {
                    self.remove(id);
                    added.extend(new);
                }
            }
        }
        added.into_iter().for_each(|object| self.insert(object));
    }

    /// Checks the invariant.
    ///
    /// # Errors
    /// Returns a sentence about an object that violates it.
    pub fn check(&self) -> Result<(), String> {
        let reached = BTreeSet::from_iter(self.tree(Id::ROOT).map(|object| object.id));
        for object in self.objects() {
            let has = |link: &Link| {
                self.lookup(link) == Some(object.id)
                    && self.get(link.parent).is_some_and(|parent| parent.is_folder())
            };
            if !object.is_valid() || !object.links.iter().all(has) {
                return Err(format!("The names of {} are not its own.", object.id));
            }
            if !reached.contains(&object.id) {
                return Err(format!("No path leads from the root to {}.", object.id));
            }
        }
        Ok(())
    }

    /// Adds an object whose id and names are free.
    pub(crate) fn insert(&mut self, object: &Object) {
        object.links.iter().for_each(|link| self.rows.put(&entry_key(link), &object.id));
        self.count_subfolder(object, 1);
        self.write(object);
    }

    /// Removes an object and its names. The entries of a folder stay.
    pub(crate) fn remove(&mut self, id: Id) -> Option<Object> {
        let object: Object = self.rows.take(&key(Table::Objects, id.0))?;
        object.links.iter().for_each(|link| self.rows.remove(&entry_key(link)));
        self.count_subfolder(&object, -1);
        self.count(&object, -1);
        Some(object)
    }

    fn write(&mut self, object: &Object) {
        self.rows.put(&key(Table::Objects, object.id.0), object);
        self.count(object, 1);
    }

    fn count(&mut self, object: &Object, sign: i64) {
        let add = |sum: u64, part: u64| sum.wrapping_add_signed(sign * part as i64);
        let Totals { objects, bytes, conflicts } = self.totals();
        let totals = Totals {
            objects: add(objects, 1),
            bytes: add(bytes, object.contents.size),
            conflicts: add(conflicts, object.conflicts.len() as u64),
        };
        self.rows.put(&key(Table::Totals, 0), &totals);
        match (object.conflicts.is_empty(), sign > 0) {
            (true, _) => {}
            (false, true) => self.rows.put(&key(Table::Conflicts, object.id.0), &()),
            (false, false) => self.rows.remove(&key(Table::Conflicts, object.id.0)),
        }
    }

    fn count_subfolder(&mut self, object: &Object, sign: i32) {
        let Some(link) = object.links.first().filter(|_| object.is_folder()) else { return };
        match self.subfolders(link.parent).saturating_add_signed(sign) {
            0 => self.rows.remove(&key(Table::Subfolders, link.parent.0)),
            count => self.rows.put(&key(Table::Subfolders, link.parent.0), &count),
        }
    }
}

fn entry_key(link: &Link) -> Vec<u8> {
    [&key(Table::Entries, link.parent.0)[..], &link.name].concat()
}
