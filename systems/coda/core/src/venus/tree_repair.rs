//! The repair of all conflicts in a tree.
//!
//! One choice for many conflicts is made without a look at each. So it removes only objects that
//! have a conflict of their own, and no directory with entries: other files may depend on those, as
//! a branch of git does on its objects.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::cmp::Reverse;

use files::Files;

use super::{Error, Invalidations, Keep, Venus};
use crate::conflict::{Conflict, ConflictKind, Side};
use crate::object::{Link, Object, Time};
use crate::version::Id;

/// The result of such a repair.
#[derive(Debug, Default)]
pub struct TreeRepair {
    /// The number of conflicts that it has repaired.
    pub repaired: usize,
    /// The number of conflicts that the tree still has.
    pub left: usize,
    /// The names and attributes that it has changed.
    pub changed: Invalidations,
    /// The failure of the disk that has ended it early.
    pub error: Option<Error>,
}

impl<F: Files> Venus<F> {
    /// Repairs each conflict at or below a directory for which `choose` has a choice that fits.
    pub fn repair_tree(
        &mut self,
        top: Id,
        choose: impl Fn(&Conflict) -> Option<Keep>,
        now: Time,
    ) -> TreeRepair {
        let mut objects = self.flagged_within(top);
        // Files go first and deep directories next, so a directory may be empty at its turn.
        objects.sort_by_cached_key(|it| {
            (it.is_folder(), Reverse(self.names().ancestors(it.id).count()))
        });
        let mut returning = BTreeMap::<&Link, usize>::new();
        for conflict in objects.iter().flat_map(|it| &it.conflicts) {
            if let (ConflictKind::Displaced(link), Some(Keep::Only(Side::Earlier))) =
                (&conflict.kind, choose(conflict))
            {
                *returning.entry(link).or_default() += 1;
            }
        }
        let mut result = TreeRepair::default();
        for (id, conflict) in
            objects.iter().flat_map(|it| it.conflicts.iter().map(|flag| (it.id, flag)))
        {
            let Some(keep) = choose(conflict).and_then(|it| self.moderate(id, conflict, it)) else {
                continue;
            };
            // Several copies cannot all get the name back.
            if conflict.link().is_some_and(|link| returning.get(link) > Some(&1)) {
                continue;
            }
            match self.repair(id, conflict, keep, now) {
                Ok(changed) => {
                    result.repaired += 1;
                    result.changed.objects.extend(changed.objects);
                    result.changed.links.extend(changed.links);
                }
                Err(error @ (Error::Disk(_) | Error::NoSpace)) => {
                    result.error = Some(error);
                    break;
                }
                Err(_) => {}
            }
        }
        result.left = self.flagged_within(top).iter().map(|it| it.conflicts.len()).sum();
        result
    }

    fn flagged_within(&self, top: Id) -> Vec<Object> {
        let tops = BTreeSet::from([top]);
        self.names().in_conflict().filter(|it| self.names().is_within(it.id, &tops)).collect()
    }

    /// Returns a choice that removes no directory with entries, if the conflict has one.
    fn moderate(&self, id: Id, conflict: &Conflict, keep: Keep) -> Option<Keep> {
        let has_entries = |id: Id| self.names().entries(id).next().is_some();
        match (&conflict.kind, keep) {
            (ConflictKind::Removed(_), Keep::Only(_)) if has_entries(id) => Some(Keep::Both),
            (ConflictKind::Displaced(_), Keep::Only(Side::Later)) if has_entries(id) => None,
            (ConflictKind::Displaced(link), Keep::Only(Side::Earlier))
                if self.names().lookup(link).is_some_and(has_entries) =>
            {
                None
            }
            _ => Some(keep),
        }
    }
}
