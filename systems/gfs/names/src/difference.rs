//! The differences between two snapshots of a directory.
//!
//! As in HDFS, every path but the new one of a rename is that in the earlier snapshot, in whichever
//! order the two are named. `distcp -rdiff` relies on that.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::vec::Vec;

use crate::command::Caller;
use crate::contents::{FileId, Lengths};
use crate::inode::Inode;
use crate::limits::MAX_DIFFERENCES;
use crate::path;
use crate::refusal::{Result, refuse};
use crate::reply::{Difference, Reply};
use crate::resolve::Resolved;
use crate::store::Namespace;

/// The inodes of a snapshot, by the numbers of their originals.
type Places = BTreeMap<FileId, Place>;

struct Place {
    inode: FileId,
    /// The original of the parent, unless this is the top.
    parent: Option<FileId>,
    name: String,
}

impl Namespace {
    pub(crate) fn compare(
        &self,
        at: &Resolved,
        names: [&str; 2],
        contents: &impl Lengths,
    ) -> Result<Reply> {
        let directory = match at.inodes.iter().position(|it| self.snapshot_count(it.id).is_some()) {
            Some(depth) if depth == at.names.len() => &at.inodes[depth],
            Some(depth) => {
                let top = self.path_of(at.inodes[depth].id);
                refuse!(Snapshot, "Snapshots are compared as a whole. Compare those of {top}.")
            }
            None => refuse!(
                Snapshot,
                "The path {} is neither snapshottable nor under a snapshot root!",
                at.path()
            ),
        };
        let [from, to] = names.map(|name| self.places(at, directory, name));
        let (from, to) = (from?, to?);
        // The present has no name, and is later than every snapshot.
        let age = |name| self.snapshot(directory.id, name).map_or(u64::MAX, |(_, number)| number);
        let differences = if age(names[0]) <= age(names[1]) {
            self.differences(&from, &to, contents)?
        } else {
            self.differences(&to, &from, contents)?.into_iter().map(reverse).collect()
        };
        Ok(Reply::Differences(differences.into_iter().collect()))
    }

    /// Returns the changes that lead from an earlier state to a later one.
    fn differences(
        &self,
        old: &Places,
        new: &Places,
        contents: &impl Lengths,
    ) -> Result<BTreeSet<Difference>> {
        let mut differences = BTreeSet::new();
        let mut modified = BTreeSet::new();
        for id in old.keys().chain(new.keys().filter(|id| !old.contains_key(id))) {
            let (before, after) = (old.get(id), new.get(id));
            let is_in_both = |id: &FileId| old.contains_key(id) && new.contains_key(id);
            let parents = before.into_iter().chain(after).filter_map(|place| place.parent);
            let parents = Vec::from_iter(parents.filter(is_in_both));
            let difference = match (before, after) {
                (Some(before), Some(after)) => {
                    if self.differ(before, after, contents) {
                        modified.insert(*id);
                    }
                    if (before.parent, &before.name) == (after.parent, &after.name) {
                        continue;
                    }
                    Difference::Renamed(path(old, *id), path(new, *id))
                }
                _ if parents.is_empty() => continue,
                (Some(_), None) => Difference::Deleted(path(old, *id)),
                // As in HDFS, the path is the one that the parent had before.
                (None, _) => {
                    let (parent, name) = (path(old, parents[0]), &new[id].name);
                    Difference::Created(if parent.is_empty() {
                        name.clone()
                    } else {
                        path::child(&parent, name)
                    })
                }
            };
            differences.insert(difference);
            modified.extend(parents);
            if differences.len() > MAX_DIFFERENCES {
                break;
            }
        }
        if differences.len() + modified.len() > MAX_DIFFERENCES {
            refuse!(Snapshot, "The snapshots differ in more than {MAX_DIFFERENCES} places.");
        }
        differences.extend(modified.iter().map(|id| Difference::Modified(path(old, *id))));
        Ok(differences)
    }

    fn places(&self, at: &Resolved, directory: &Inode, name: &str) -> Result<Places> {
        let top = match self.snapshot(directory.id, name) {
            Some((top, _)) => self.inode(top),
            None if name.is_empty() => directory.clone(),
            None => {
                let path = at.path();
                refuse!(Snapshot, "Cannot find the snapshot of directory {path} with name {name}")
            }
        };
        self.check_tree(at.caller, 0, &top, &at.path(), |_| Ok(()))?;
        let (mut places, mut above) = (Places::new(), Vec::new());
        self.walk(&top, "", &mut |visit| {
            above.truncate(visit.depth);
            let (inode, parent) = (visit.inode, above.last().copied());
            places.insert(
                inode.entry_identity(),
                Place { inode: inode.id, parent, name: visit.name.into() },
            );
            above.push(inode.identity());
            Ok(())
        })?;
        Ok(places)
    }

    /// Returns whether two copies of an inode differ. The time of a directory does not count,
    /// because that of a snapshot's top says when it was taken.
    fn differ(&self, before: &Place, after: &Place, contents: &impl Lengths) -> bool {
        let [before, after] = [before, after].map(|place| self.inode(place.inode));
        let xattrs = |inode| self.xattrs(&Caller::superuser(), inode);
        let has_same_attributes = before.owner == after.owner
            && before.group == after.group
            && before.acl == after.acl
            && before.unix.set_id == after.unix.set_id
            && xattrs(&before) == xattrs(&after);
        // The time does not show every write: a client can set it back.
        let has_same_contents = before.is_directory()
            || (before.layout() == after.layout()
                && before.modified == after.modified
                && contents.has_same_bytes(before.id, after.id));
        !(has_same_attributes && has_same_contents)
    }
}

/// Returns the change that undoes another.
fn reverse(difference: Difference) -> Difference {
    match difference {
        Difference::Created(path) => Difference::Deleted(path),
        Difference::Deleted(path) => Difference::Created(path),
        Difference::Renamed(old, new) => Difference::Renamed(new, old),
        Difference::Modified(_) => difference,
    }
}

/// Returns the path of an inode, relative to the top.
fn path(places: &Places, id: FileId) -> String {
    let up = core::iter::successors(places.get(&id), |place| places.get(&place.parent?));
    let mut names = Vec::from_iter(up.map(|place| place.name.as_str()));
    names.pop();
    names.reverse();
    names.join("/")
}
