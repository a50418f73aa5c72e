//! Flags a file that one side has removed, and the other has saved by a rename.
//!
//! Such a save removes the old file too, so the two changes of that object agree. The conflict is
//! with the new file that has its name.
//!
//! A file replaces another only in the same directory. If one side removes a directory and makes it
//! again, its files count as new, and get no flag if the other side has only removed the old ones.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use super::{Merge, Rules, Tombstone};
use crate::conflict::{ConflictKind, Side};
use crate::object::{Kind, Link};
use crate::rows::{Table, key};
use crate::transaction::Change;
use crate::version::{ClientId, Id};

/// An object that has the name of a file which both sides have removed.
pub struct Successor {
    id: Id,
    link: Link,
    /// The side that has left the name empty.
    remover: Side,
    earlier: ClientId,
}

impl Merge<'_> {
    /// Returns the successors that only one side has. No change must be merged yet.
    pub(super) fn find_successors(&self, changes: &BTreeMap<Id, Change>) -> Vec<Successor> {
        let removed = changes.values().filter(|it| it.after.is_none()).flat_map(|it| &it.before);
        let removed_twice = Vec::from_iter(
            removed.filter(|it| it.kind == Kind::File && self.names.get(it.id).is_none()),
        );
        let mut successors = Vec::new();
        if matches!(self.rules, Rules::Format1 | Rules::Format2) || removed_twice.is_empty() {
            return successors;
        }
        let mut own = BTreeMap::new();
        for object in changes.values().flat_map(|it| &it.after) {
            own.extend(object.links.iter().map(|link| (link, object.id)));
        }
        for old in removed_twice {
            let tombstone: Option<Tombstone> =
                self.names.rows.get(&key(Table::Tombstones, old.id.0));
            let earlier = tombstone.unwrap_or_default().remover;
            for link in &old.links {
                let (id, remover) = match (self.names.lookup(link), own.get(link)) {
                    (Some(id), None) => (id, Side::Later),
                    (None, Some(id)) => (*id, Side::Earlier),
                    // Two successors compete for the name, which is a conflict of its own.
                    _ => continue,
                };
                successors.push(Successor { id, link: link.clone(), remover, earlier });
            }
        }
        successors
    }

    /// Flags a successor, if it is a file that still has the name.
    pub(super) fn flag_successor(&mut self, Successor { id, link, remover, earlier }: Successor) {
        let Some(object) = self.get(id) else { return };
        if object.kind == Kind::File && object.links.contains(&link) {
            self.take(id);
            self.merged.insert(id, object);
            self.flag(id, self.conflict(ConflictKind::Removed(remover), earlier));
        }
    }
}
