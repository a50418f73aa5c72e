//! The conflict copies that a client makes itself.
//!
//! One program may miss another client's version, and a second one may then append to it or edit
//! it. The result is this client's own version. The servers see no conflict between two writes of
//! one client, and the log keeps only the later one. So the client copies that version before the
//! first program saves over it.

use files::Files;

use super::drafts::Draft;
use super::{Error, Invalidations, Venus};
use crate::conflict::{Conflict, ConflictKind, beside};
use crate::object::{Contents, Link, Object, Piece, Time};
use crate::version::{ClientId, VersionVector};
use crate::volume::MAX_OBJECTS;

impl<F: Files> Venus<F> {
    /// Returns what the kernel must forget, if calls of programs have made conflict copies.
    pub fn take_invalidations(&mut self) -> Option<Invalidations> {
        self.copied.take()
    }

    /// Copies the version under a name, as the side of a conflict that `earlier` has written. The
    /// new blob shares its blocks with the old one, so it needs no room.
    pub(super) fn add_copy(
        &mut self,
        link: &Link,
        earlier: ClientId,
        now: Time,
    ) -> Result<(), Error> {
        let original = self.lookup(link)?.and_then(|id| self.names().get(id));
        let original = original.ok_or(Error::NotFound)?;
        let Some(blob) = original.contents.blob() else { return Ok(()) };
        self.verify(blob)?;
        let entry = &self.cache.entries[&blob.id];
        if let Some((index, _)) = entry.stored.blocks.from(0).find(|(_, it)| it.is_absent())
            && self.check_held(entry).is_err()
        {
            return Err(Error::NotFetched(Piece { blob, index }));
        }
        self.check_base(entry, blob.piece_count())?;
        if self.names().totals().objects >= MAX_OBJECTS {
            return Err(Error::NoSpace);
        }
        let mut edit = self.begin_edit();
        let id = self.next_id(&mut edit)?;
        let write = self.next_id(&mut edit)?;
        let version = VersionVector::default().followed_by(write);
        let mut names = (1..).map(|number| beside(link, number));
        let name = names.find(|it| self.names().lookup(it).is_none());
        let kind = ConflictKind::Displaced(link.clone());
        let copy = Object {
            contents: Contents { version, ..original.contents },
            modified: original.modified,
            xattrs: original.xattrs,
            conflicts: [Conflict { kind, earlier, later: id.client() }].into(),
            ..Object::new(id, original.kind, name.clone(), original.access, now)
        };
        let unchanged = Draft { size: blob.size, kept: blob.piece_count(), ..Draft::default() };
        let written = Some(self.describe(id, Some(blob.id), &unchanged, write));
        edit.objects.insert(id, Some(copy));
        self.change_folder(&mut edit, link.parent, now)?;
        self.end_write(edit, written)?;
        let changed = self.copied.get_or_insert_default();
        changed.objects.extend([link.parent, id]);
        changed.links.extend(name);
        Ok(())
    }
}
