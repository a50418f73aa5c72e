//! Merges extended attributes, each on its own.

use alloc::collections::BTreeSet;

use super::Merge;
use crate::conflict::ConflictKind;
use crate::object::{Object, Xattrs};
use crate::version::Id;

impl Merge<'_> {
    /// Returns the earlier side's attributes with the client's changes. Flags the object `id` for
    /// each attribute that both have changed in different ways.
    pub(super) fn combine_xattrs(
        &mut self,
        id: Id,
        before: &Xattrs,
        after: &Xattrs,
        earlier: &Object,
    ) -> Xattrs {
        let mut merged = earlier.xattrs.clone();
        for name in BTreeSet::from_iter(before.keys().chain(after.keys())) {
            let [old, new, theirs] = [before, after, &earlier.xattrs].map(|it| it.get(name));
            if new == old {
                continue;
            }
            if theirs != old && theirs != new {
                let kind = ConflictKind::Xattr { name: name.clone(), value: theirs.cloned() };
                self.flag(id, self.conflict(kind, earlier.writer));
            }
            match new {
                Some(value) => merged.insert(name.clone(), value.clone()),
                None => merged.remove(name),
            };
        }
        merged
    }
}
