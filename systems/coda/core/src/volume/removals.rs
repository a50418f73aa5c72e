//! The removed objects that a user can restore. Each one goes with its tombstone.

use alloc::vec::Vec;

use super::Volume;
use crate::interface::{Refusal, Reply};
use crate::merge::follow_join;
use crate::object::{Link, Object, Time};
use crate::rows::{Table, key};
use crate::transaction::{Identity, PART_BYTES};
use crate::trash::{Removed, Restoration, is_within};
use crate::version::Id;

/// The number of removed objects at which one query looks.
const SEARCHED_AT_ONCE: usize = 10_000;

/// The number of directories above a removed object: all that a path of Linux can have.
const MAX_DEPTH: usize = 2048;

impl Volume {
    /// Returns the next removed objects at, below and above a path.
    pub(super) fn removed(&self, top: &[u8], from: Id) -> Reply {
        let (mut found, mut size) = (Vec::new(), 0);
        let all = self.names.rows.scan::<(u64, Object)>(Table::Trash, from.0);
        for (count, (id, (version, object))) in all.enumerate() {
            if count >= self.policy.batch(SEARCHED_AT_ONCE) || size >= PART_BYTES {
                return Reply::Removed(found, Some(Id(id)));
            }
            let Some(path) = self.former_path(&object) else { continue };
            if is_within(&path, top) || is_within(top, &path) {
                size += path.len();
                found.push(Removed {
                    place: Restoration { id: object.id, version, path: path.into() },
                    is_folder: object.is_folder(),
                    size: object.contents.size,
                    modified: object.modified,
                });
            }
        }
        Reply::Removed(found, None)
    }

    /// Brings objects back, as far as their names are free. Returns how many are in their places.
    pub(super) fn undelete(
        &mut self,
        identity: Identity,
        places: &[Restoration],
        now: Time,
    ) -> Result<Reply, Refusal> {
        self.client(identity)?;
        let mut count = 0;
        for place in places {
            self.restore(identity, place, now);
            count += u64::from(self.names.resolve(&place.path) == Some(place.id));
        }
        Ok(Reply::Undeleted(count))
    }

    fn restore(&mut self, identity: Identity, place: &Restoration, now: Time) -> Option<()> {
        let row = key(Table::Trash, place.id.0);
        let (version, mut object): (u64, Object) = self.names.rows.get(&row)?;
        let name = place.path.rsplit(|byte| *byte == b'/').next()?;
        let above = self.names.resolve(&place.path[..place.path.len() - name.len()])?;
        let mut parent = self.names.get(above).filter(Object::is_folder)?;
        let link = Link::new(parent.id, name);
        if version != place.version
            || !link.is_valid()
            || self.names.lookup(&link).is_some()
            // A removed directory may have returned, and have joined another.
            || follow_join(&self.names, object.id) != object.id
        {
            return None;
        }
        self.rows().remove(&row);
        let tombstone = self.take_tombstone(object.id).expect("Trash goes with its tombstone.");
        assert!(tombstone.contents == object.contents, "The tombstone has kept the blob.");
        object.links = [link].into();
        object.conflicts.clear();
        parent.modified = now;
        for changed in [&mut object, &mut parent] {
            changed.changed = now;
            changed.writer = identity.client;
            self.stamp(changed.id);
        }
        self.names.update([(object.id, Some(&object)), (parent.id, Some(&parent))].into_iter());
        Some(())
    }

    /// Returns the path of a removed object. The directories above it may be removed, too.
    fn former_path(&self, object: &Object) -> Option<Vec<u8>> {
        let mut link = object.links.first()?.clone();
        let mut names = Vec::new();
        for _ in 0..MAX_DEPTH {
            link.parent = follow_join(&self.names, link.parent);
            let removed = self.names.rows.get::<(u64, Object)>(&key(Table::Trash, link.parent.0));
            let Some((_, mut parent)) = removed else {
                self.names.get(link.parent)?;
                names.push(self.names.path(&link));
                names.reverse();
                return Some(names.join(&b'/'));
            };
            names.push(link.name.to_vec());
            link = parent.links.pop_first()?;
        }
        None
    }
}
