//! The calls of POSIX that change names and attributes. The kernel has checked the permissions.

use alloc::vec::Vec;

use files::Files;

use super::blocks::Addition;
use super::state::{Edit, Record};
use super::{Error, Venus};
use crate::object::{Access, Kind, Link, MAX_NAME_BYTES, MAX_TARGET_BYTES, Object, Time};
use crate::version::Id;
use crate::volume::MAX_OBJECTS;

/// The number of names that a client gives to one file. They are all in one row of the volume.
pub const MAX_LINKS: usize = 1000;

/// The bit with which a folder passes its group on.
const SET_GROUP_ID: u16 = 0o2000;

/// The way in which a rename treats an object that has the new name.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Replacement {
    /// It loses that name.
    Replace,
    /// The rename fails.
    Refuse,
    /// It must exist, and gets the old name.
    Exchange,
}

/// The attributes that a call sets.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct AttributeChange {
    /// The permission bits.
    pub mode: Option<u16>,
    /// The number of the user.
    pub owner: Option<u32>,
    /// The number of the group.
    pub group: Option<u32>,
    /// The time of access.
    pub accessed: Option<Time>,
    /// The time of modification.
    pub modified: Option<Time>,
}

impl<F: Files> Venus<F> {
    /// Returns the id that a name leads to.
    ///
    /// # Errors
    /// Fails if the folder does not exist, or cannot have this name.
    pub fn lookup(&self, link: &Link) -> Result<Option<Id>, Error> {
        if let Some(id) = self.names().lookup(link) {
            return Ok(Some(id));
        }
        match self.names().get(link.parent) {
            None => Err(Error::Stale),
            Some(parent) if !parent.is_folder() => Err(Error::NotFolder),
            _ if link.name.len() > MAX_NAME_BYTES => Err(Error::NameTooLong),
            _ if !link.is_valid() => Err(Error::Invalid),
            _ => Ok(None),
        }
    }

    /// Creates an empty object.
    ///
    /// # Errors
    /// Fails as `mknod` does.
    pub fn create(
        &mut self,
        link: Link,
        kind: Kind,
        access: Access,
        now: Time,
    ) -> Result<Id, Error> {
        self.lookup(&link)?.map_or(Ok(()), |_| Err(Error::Exists))?;
        if matches!(&kind, Kind::Symlink(target) if target.len() > MAX_TARGET_BYTES) {
            return Err(Error::NameTooLong);
        }
        if self.names().totals().objects >= MAX_OBJECTS {
            return Err(Error::NoSpace);
        }
        let (mut edit, parent) = (self.begin_edit(), link.parent);
        let mut access = Access { mode: access.mode & 0o7777, ..access };
        let inherited = self.change_folder(&mut edit, parent, now)?;
        if inherited.mode & SET_GROUP_ID != 0 {
            access.group = inherited.group;
            access.mode |= if kind == Kind::Folder { SET_GROUP_ID } else { 0 };
        }
        let id = self.next_id(&mut edit)?;
        edit.objects.insert(id, Some(Object::new(id, kind, Some(link), access, now)));
        self.end_edit(edit).map(|()| id)
    }

    /// Gives an object a further name.
    ///
    /// # Errors
    /// Fails as `link` does.
    pub fn link(&mut self, id: Id, link: Link, now: Time) -> Result<(), Error> {
        self.lookup(&link)?.map_or(Ok(()), |_| Err(Error::Exists))?;
        if self.names().get(id).is_some() {
            self.store_before_naming(id)?;
        }
        let mut edit = self.begin_edit();
        self.change_folder(&mut edit, link.parent, now)?;
        match self.change(&mut edit, id, now)? {
            object if object.is_folder() => return Err(Error::IsFolder),
            object if object.links.len() >= MAX_LINKS => return Err(Error::TooManyLinks),
            object => object.links.insert(link),
        };
        self.end_edit(edit)
    }

    /// Removes the name of an empty folder, or of anything else.
    ///
    /// # Errors
    /// Fails as `rmdir` or `unlink` does.
    pub fn remove(&mut self, link: &Link, is_folder: bool, now: Time) -> Result<(), Error> {
        let (mut edit, id) = (self.begin_edit(), self.lookup(link)?.ok_or(Error::NotFound)?);
        self.check_removable(id, is_folder)?;
        if self.is_loose_ref(id) {
            self.progress.demand_pull();
        }
        self.unlink(&mut edit, id, link, now)?;
        self.base_removal(&mut edit, id);
        self.end_edit(edit)
    }

    /// Renames an object.
    ///
    /// # Errors
    /// Fails as `renameat2` does.
    pub fn rename(
        &mut self,
        from: &Link,
        to: &Link,
        how: Replacement,
        now: Time,
    ) -> Result<(), Error> {
        let (mut edit, id) = (self.begin_edit(), self.lookup(from)?.ok_or(Error::NotFound)?);
        self.note_refs_base(to, now)?;
        match (self.lookup(to)?, how) {
            (Some(_), Replacement::Refuse) => return Err(Error::Exists),
            (Some(other), _) if other == id => return Ok(()),
            (Some(other), Replacement::Exchange) => self.relink(&mut edit, other, to, from, now)?,
            (Some(other), Replacement::Replace) => {
                self.check_removable(other, self.names().get(id).is_some_and(|it| it.is_folder()))?;
                self.unlink(&mut edit, other, to, now)?;
                if edit.objects.get(&other) == Some(&None) {
                    edit.seen = self.base_of_replacement(to).map(|base| (other, base));
                }
                self.base_removal(&mut edit, other);
            }
            (None, Replacement::Exchange) => return Err(Error::NotFound),
            (None, _) => {}
        }
        self.relink(&mut edit, id, from, to, now)?;
        self.end_edit(edit)?;
        self.note_placed(to);
        Ok(())
    }

    /// Sets attributes, also those of a file that is open and has no name.
    ///
    /// # Errors
    /// Fails if the object is gone.
    pub fn set_attributes(
        &mut self,
        id: Id,
        change: AttributeChange,
        now: Time,
    ) -> Result<(), Error> {
        let set = |object: &mut Object| {
            let access = &mut object.access;
            access.mode = change.mode.unwrap_or(access.mode) & 0o7777;
            access.owner = change.owner.unwrap_or(access.owner);
            access.group = change.group.unwrap_or(access.group);
            object.accessed = change.accessed.unwrap_or(object.accessed);
            object.modified = change.modified.unwrap_or(object.modified);
            object.changed = now;
        };
        let file = self.open.get(&id).map_or(id, |open| open.object.id);
        let mut edit = self.begin_edit();
        match self.change(&mut edit, file, now) {
            Ok(object) => {
                let modified = object.modified;
                set(object);
                // The time is meant for the version that the program sees.
                if self.is_outdated(id) {
                    object.modified = modified;
                }
                self.end_edit(edit)?;
            }
            Err(_) if self.open.contains_key(&id) => {}
            Err(error) => return Err(error),
        }
        if let Some(open) = self.open.get_mut(&id) {
            set(&mut open.object);
        }
        if let Some(draft) = self.open.get_mut(&id).and_then(|it| it.draft.as_mut()) {
            (draft.modified, draft.changed) = (change.modified.unwrap_or(draft.modified), now);
        }
        Ok(())
    }

    pub(super) fn begin_edit(&self) -> Edit {
        Edit { counter: self.state.counter, ..Edit::default() }
    }

    /// Makes all changes of an edit, or none.
    pub(super) fn end_edit(&mut self, edit: Edit) -> Result<(), Error> {
        self.end_write(edit, None)
    }

    /// Ends an edit that may put a new blob into the cache.
    pub(super) fn end_write(&mut self, edit: Edit, written: Option<Addition>) -> Result<(), Error> {
        let former = |(id, new): (&Id, &Option<Object>)| {
            let is_file = new.as_ref().is_none_or(|it| it.kind == Kind::File);
            is_file.then(|| Some((self.names().get(*id)?, new.is_none())))?
        };
        let former = Vec::from_iter(edit.objects.iter().filter_map(former));
        let base = written.as_ref().and_then(|it| Some((it.base?.0, it.stored.blob.id)));
        self.record(match written {
            Some(addition) => Record::Wrote(edit, addition),
            None => Record::Edited(edit),
        })?;
        if let Some((base, blob)) = base
            && self.cache.streamed.contains(&base)
        {
            self.cache.streamed.insert(blob);
        }
        for (object, is_removed) in former {
            object.contents.blob().into_iter().for_each(|blob| self.release(blob.id));
            if is_removed {
                self.note_removal(object, true);
            }
        }
        Ok(())
    }

    pub(super) fn next_id(&self, edit: &mut Edit) -> Result<Id, Error> {
        edit.counter += 1;
        Ok(Id::new(self.identity().ok_or(Error::Stale)?.client, edit.counter))
    }

    /// Returns an object as part of an edit.
    pub(super) fn change<'e>(
        &self,
        edit: &'e mut Edit,
        id: Id,
        now: Time,
    ) -> Result<&'e mut Object, Error> {
        let object = edit.objects.entry(id).or_insert_with(|| self.names().get(id));
        let object = object.as_mut().ok_or(Error::Stale)?;
        object.changed = now;
        object.writer = self.identity().ok_or(Error::Stale)?.client;
        Ok(object)
    }

    /// Notes that the entries of a folder change, and returns its owner and permissions.
    pub(super) fn change_folder(
        &self,
        edit: &mut Edit,
        id: Id,
        now: Time,
    ) -> Result<Access, Error> {
        let folder = self.change(edit, id, now)?;
        folder.modified = now;
        Ok(folder.access)
    }

    pub(super) fn unlink(
        &self,
        edit: &mut Edit,
        id: Id,
        link: &Link,
        now: Time,
    ) -> Result<(), Error> {
        self.change_folder(edit, link.parent, now)?;
        let object = self.change(edit, id, now)?;
        object.links.remove(link);
        object.conflicts.retain(|it| !it.has_copy_at(link));
        if object.links.is_empty() {
            edit.objects.insert(id, None);
        }
        Ok(())
    }

    pub(super) fn relink(
        &self,
        edit: &mut Edit,
        id: Id,
        from: &Link,
        to: &Link,
        now: Time,
    ) -> Result<(), Error> {
        self.change_folder(edit, from.parent, now)?;
        self.change_folder(edit, to.parent, now)?;
        let object = self.change(edit, id, now)?;
        if object.is_folder() && self.names().ancestors(to.parent).any(|it| it.id == id) {
            return Err(Error::Invalid);
        }
        object.links.remove(from);
        object.links.insert(to.clone());
        // A user who gives a displaced object a name has repaired that conflict.
        object.conflicts.retain(|it| !it.has_copy_at(from));
        Ok(())
    }

    fn check_removable(&self, id: Id, as_folder: bool) -> Result<(), Error> {
        match (self.names().get(id).is_some_and(|it| it.is_folder()), as_folder) {
            (true, false) => Err(Error::IsFolder),
            (false, true) => Err(Error::NotFolder),
            _ => self.names().entries(id).next().map_or(Ok(()), |_| Err(Error::NotEmpty)),
        }
    }
}
