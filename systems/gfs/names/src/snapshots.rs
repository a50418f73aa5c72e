//! Read-only snapshots as in HDFS, and writable ones as in the paper (GFS §3.4).
//!
//! A read-only one is a moment in the [history](crate::history). A writable one copies the inodes
//! of a tree at once, and shares its chunks. Before the history has begun, both do that.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;

use crate::acl::{EXECUTE, READ};
use crate::capacity;
use crate::command::Caller;
use crate::contents::{Contents, FileId, Lengths};
use crate::inode::{Inode, Kind, Link, NO_PARENT, ROOT};
use crate::limits::{MAX_COPIED, MAX_COPIED_SIZE, MAX_SIZE, MAX_SNAPSHOTS, MAX_SNAPSHOTTABLE};
use crate::path::{self, SNAPSHOTS};
use crate::refusal::{Result, refuse};
use crate::reply::{Reply, Snapshot, Snapshottable};
use crate::resolve::{Purpose, Resolved};
use crate::special::Special;
use crate::store::{Namespace, Table, Visit};

/// The approximate size of an inode and of its entry in a directory without their texts, in bytes.
const INODE_SIZE: usize = 80;

/// The approximate size that format 2 adds to them.
const LISTING_SIZE: usize = 32;

impl Namespace {
    pub(crate) fn allow_snapshots(&mut self, at: &Resolved) -> Result<Reply> {
        let directory = at.directory()?;
        if self.snapshot_count(directory.id).is_some() {
            return Ok(Reply::Done);
        }
        let above = at.inodes.iter().find(|inode| self.snapshot_count(inode.id).is_some());
        let below = self.snapshottable_in(directory).first().map(|it| ("subdirectory", it.0));
        if let Some((relation, other)) = above.map(|inode| ("ancestor", inode.id)).or(below) {
            refuse!(
                Snapshot,
                "Nested snapshottable directories not allowed: path={}, the {relation} {} is \
                 already a snapshottable directory.",
                at.path(),
                self.path_of(other)
            );
        }
        if self.rows::<u32>(Table::Snapshottable).count() >= MAX_SNAPSHOTTABLE {
            refuse!(Snapshot, "At most {MAX_SNAPSHOTTABLE} directories can allow snapshots.");
        }
        self.put(&Table::Snapshottable.key(directory.id, ""), &0u32);
        Ok(Reply::Done)
    }

    pub(crate) fn disallow_snapshots(&mut self, at: &Resolved) -> Result<Reply> {
        let directory = at.directory()?.id;
        if self.snapshot_count(directory).is_some_and(|count| count > 0) {
            refuse!(
                Snapshot,
                "The directory {} has snapshot(s). Please redo the operation after removing all \
                 the snapshots.",
                at.path()
            );
        }
        self.remove(&Table::Snapshottable.key(directory, ""));
        Ok(Reply::Done)
    }

    pub(crate) fn create_snapshot(
        &mut self,
        at: &Resolved,
        name: &str,
        now: u64,
        contents: &mut impl Contents,
    ) -> Result<Reply> {
        at.owned()?;
        path::check_new_name(&at.names, name)?;
        let (directory, count) = self.snapshottable(at)?;
        if count >= MAX_SNAPSHOTS {
            refuse!(Snapshot, "A directory has at most {MAX_SNAPSHOTS} snapshots. Delete one.");
        }
        if self.snapshot(directory.id, name).is_some() {
            refuse!(
                Snapshot,
                "Failed to add snapshot: there is already a snapshot with the same name \"{name}\"."
            );
        }
        let touched = Inode { modified: now, ..directory.clone() };
        let top = if self.can_add_moment() {
            self.mark_snapshot(&touched, contents)?
        } else {
            self.copy_snapshot(&touched, &at.path(), contents)?
        };
        self.put(&Table::Snapshots.key(directory.id, name), &(top, self.totals.snapshots));
        self.put(&Table::Snapshottable.key(directory.id, ""), &(count + 1));
        self.totals.snapshots += 1;
        Ok(Reply::Done)
    }

    /// Saves a directory, and adds a snapshot of it to the history. Returns the top.
    fn mark_snapshot(&mut self, directory: &Inode, contents: &mut impl Contents) -> Result<FileId> {
        if self.size() >= MAX_SIZE {
            return Err(capacity::full());
        }
        self.save(directory);
        let top = self.add_moment(directory.id);
        for file in contents.exposed_files() {
            self.preserve_bytes(file, contents);
        }
        Ok(top)
    }

    /// Saves a directory, and copies its tree as a snapshot. Returns the top.
    fn copy_snapshot(
        &mut self,
        directory: &Inode,
        path: &str,
        contents: &mut impl Contents,
    ) -> Result<FileId> {
        let superuser = Caller::superuser();
        self.check_copy(&superuser, directory, path)?;
        let freeze = |copy: &mut Inode, original: &Inode| copy.origin = Some(original.id);
        let top = self.copy(&superuser, &self.inode(directory.id), freeze, contents);
        self.save(&Inode { modified: directory.modified, ..top.clone() });
        self.save(directory);
        Ok(top.id)
    }

    pub(crate) fn rename_snapshot(&mut self, at: &Resolved, old: &str, new: &str) -> Result<Reply> {
        at.owned()?;
        path::check_new_name(&at.names, new)?;
        let (directory, path) = (self.snapshottable(at)?.0.id, at.path());
        let Some(snapshot) = self.snapshot(directory, old) else {
            refuse!(Snapshot, "The snapshot {old} does not exist for directory {path}");
        };
        if old != new && self.snapshot(directory, new).is_some() {
            refuse!(Snapshot, "The snapshot {new} already exists for directory {path}");
        }
        self.remove(&Table::Snapshots.key(directory, old));
        self.put(&Table::Snapshots.key(directory, new), &snapshot);
        Ok(Reply::Done)
    }

    pub(crate) fn delete_snapshot(
        &mut self,
        at: &Resolved,
        name: &str,
        contents: &mut impl Contents,
    ) -> Result<Reply> {
        at.owned()?;
        let (directory, count) = self.snapshottable(at)?;
        let Some((top, _)) = self.snapshot(directory.id, name) else {
            refuse!(
                Snapshot,
                "Cannot delete snapshot {name} from path {}: the snapshot does not exist.",
                at.path()
            );
        };
        self.remove(&Table::Snapshots.key(directory.id, name));
        self.put(&Table::Snapshottable.key(directory.id, ""), &(count - 1));
        if let Some((moment, _)) = self.moment_of(top) {
            self.remove_moment(moment);
            self.release_records(contents);
        } else {
            self.discard(top, contents);
        }
        Ok(Reply::Done)
    }

    /// Copies a tree that the caller may read. The superuser's copy keeps the owners.
    pub(crate) fn clone_tree(
        &mut self,
        from: &Resolved,
        to: &str,
        now: u64,
        contents: &mut impl Contents,
    ) -> Result<Reply> {
        let caller = from.caller;
        let Some(source) = from.last().filter(|_| from.name() != SNAPSHOTS) else {
            refuse!(FileNotFound, "File does not exist: {}", from.path());
        };
        let to = self.resolve(caller, to, Purpose::Create)?;
        to.check_addition()?;
        if to.last().is_some() {
            refuse!(FileAlreadyExists, "{} already exists. Give another destination.", to.path());
        }
        self.check_room(&to, self.check_copy(caller, source, &from.path())?)?;
        let adopt = |copy: &mut Inode, _: &Inode| {
            copy.origin = None;
            if !caller.is_superuser {
                copy.unix.set_id = 0;
                copy.owner.clone_from(&caller.user);
                copy.group.clone_from(&to.inodes[to.ancestor()].group);
            }
        };
        let top = self.copy(caller, source, adopt, contents);
        let (id, parent) = (top.id, self.make_ancestors(&to, None, now));
        self.attach(parent.id, to.name(), top, now);
        Ok(Reply::Created(id))
    }

    pub(crate) fn list_snapshots(&self, at: &Resolved, contents: &impl Lengths) -> Result<Reply> {
        at.check(READ)?;
        let all = self.named(Table::Snapshots, self.snapshottable(at)?.0.id, "");
        let snapshots = all.map(|(name, (top, id))| Snapshot {
            id,
            status: self.status(name, self.inode(top), contents),
        });
        Ok(Reply::Snapshots(snapshots.collect()))
    }

    pub(crate) fn list_snapshottable(&self, caller: &Caller, contents: &impl Lengths) -> Reply {
        let all = self.rows(Table::Snapshottable).map(|(id, count)| (self.inode(id), count));
        let mut owned =
            Vec::from_iter(all.filter(|it| caller.owns(&it.0)).map(|(it, snapshots)| {
                let parent = if it.id == ROOT { String::new() } else { self.path_of(it.parent) };
                let name = it.directory().map(|it| it.name.clone()).unwrap_or_default();
                Snapshottable { parent, status: self.status(&name, it, contents), snapshots }
            }));
        owned.sort_by_cached_key(|it| (it.parent.clone(), it.status.name.clone()));
        Reply::Snapshottable(owned)
    }

    /// Returns a directory that allows snapshots, and their count.
    fn snapshottable<'a>(&self, at: &'a Resolved) -> Result<(&'a Inode, u32)> {
        let directory = at.directory()?;
        match self.snapshot_count(directory.id) {
            Some(count) => Ok((directory, count)),
            None => refuse!(Snapshot, "Directory is not a snapshottable directory: {}", at.path()),
        }
    }

    /// Returns the directories of a tree that allow snapshots, with their counts.
    pub(crate) fn snapshottable_in(&self, top: &Inode) -> Vec<(FileId, u32)> {
        if top.children() == 0 {
            return Vec::from_iter(self.snapshot_count(top.id).map(|count| (top.id, count)));
        }
        let all = self.rows(Table::Snapshottable);
        all.filter(|(id, _)| self.ancestry(*id).any(|above| above.id == top.id)).collect()
    }

    pub(crate) fn check_no_snapshots(&self, top: &Inode) -> Result<()> {
        if let Some((id, _)) = self.snapshottable_in(top).iter().find(|(_, count)| *count > 0) {
            let path = self.path_of(*id);
            refuse!(
                Snapshot,
                "The directory {path} cannot be deleted since {path} is snapshottable and already \
                 has snapshots"
            );
        }
        Ok(())
    }

    /// Checks that the caller may copy a tree, and that the copy fits. Returns its height.
    fn check_copy(&self, caller: &Caller, top: &Inode, path: &str) -> Result<u16> {
        let (mut size, mut height) = (0, 0);
        self.check_tree(caller, READ, top, path, |visit| {
            size += self.size_of_copy(caller, visit);
            height = height.max(visit.depth as u16);
            if size > MAX_COPIED_SIZE {
                refuse!(
                    Snapshot,
                    "{path} has more than {} MiB of names, ACLs and extended attributes. Take \
                     snapshots of its parts.",
                    MAX_COPIED_SIZE >> 20
                );
            }
            Ok(())
        })?;
        if self.size() + size > MAX_SIZE { Err(capacity::full()) } else { Ok(height) }
    }

    /// Returns the approximate size of the caller's copy of an inode, in bytes.
    fn size_of_copy(&self, caller: &Caller, &Visit { name, inode, .. }: &Visit<'_>) -> u64 {
        let names = name.len() * (1 + usize::from(inode.is_directory()));
        let owners = inode.owner.len().max(caller.user.len()) + inode.group.len();
        let acl: usize = inode.acl.entries.iter().map(|entry| 4 + entry.name.len()).sum();
        let xattrs = (inode.xattrs > 0)
            .then(|| self.scan(Table::Xattrs.key(self.xattrs_of(inode.id), ""), &[]));
        let xattrs: usize = xattrs.into_iter().flatten().map(|entry| entry.size()).sum();
        let target = inode.special().and_then(Special::target).map_or(0, str::len);
        let listing = if self.is_upgraded { LISTING_SIZE + name.len() } else { 0 };
        (INODE_SIZE + names + owners + acl + xattrs + target + listing) as u64
    }

    /// Visits a tree, if it has few enough inodes. The caller must be able to list all
    /// directories, and have these permissions on all files.
    pub(crate) fn check_tree(
        &self,
        caller: &Caller,
        on_files: u8,
        top: &Inode,
        path: &str,
        mut check: impl FnMut(&Visit<'_>) -> Result<()>,
    ) -> Result<()> {
        let mut count = 0;
        self.walk(top, path, &mut |visit| {
            count += 1;
            if count > MAX_COPIED {
                refuse!(
                    Snapshot,
                    "{path} has more than {MAX_COPIED} files and directories. Take snapshots of \
                     its parts."
                );
            }
            let wanted = if visit.inode.is_directory() { READ | EXECUTE } else { on_files };
            caller.check(wanted, visit.inode, visit.path)?;
            check(&visit)
        })
    }

    /// Copies a tree, and returns the new top, which has no parent. All its heights are exact.
    /// Names in the tree that share a file share its copy.
    fn copy(
        &mut self,
        caller: &Caller,
        top: &Inode,
        adjust: impl Fn(&mut Inode, &Inode),
        contents: &mut impl Contents,
    ) -> Inode {
        let before = self.clone();
        let (mut above, mut shared) = (Vec::<Inode>::new(), BTreeMap::new());
        let walked = before.walk(top, "", &mut |visit| {
            self.save_copies(&mut above, visit.depth);
            let original = visit.inode;
            let (known, parent) = (shared.get(&original.id).copied(), above.last().map(|it| it.id));
            let id = known.unwrap_or_else(|| self.allocate(original.is_directory()));
            let xattrs = before.xattrs(caller, original);
            let mut copy = Inode { id, parent: parent.unwrap_or(NO_PARENT), ..original.clone() };
            copy.xattrs = xattrs.len() as u8;
            adjust(&mut copy, original);
            if original.unix.is_shared {
                shared.insert(original.id, id);
                let id = if known.is_some() { self.next_number() } else { id };
                copy.link = Some(Link { id, origin: copy.origin.map(|_| original.entry()) });
            }
            if let Kind::Directory(directory) = &mut copy.kind {
                directory.height = 0;
            }
            for (name, value) in &xattrs {
                self.put(&Table::Xattrs.key(id, name), value);
            }
            if let Some(parent) = parent {
                self.put_entry(parent, visit.name, copy.entry());
            }
            if original.layout().is_some() && known.is_none() {
                contents.share(before.bytes_of(original.id), id);
            }
            above.push(copy);
            Ok(())
        });
        debug_assert!(walked.is_ok());
        let top = above[0].id;
        self.save_copies(&mut above, 0);
        self.inode(top)
    }

    /// Saves the copies on a path from a depth down. The walk has left them, so their heights are
    /// known.
    fn save_copies(&mut self, path: &mut Vec<Inode>, depth: usize) {
        while path.len() > depth
            && let Some(copy) = path.pop()
        {
            self.save(&copy);
            if let Some(Inode { kind: Kind::Directory(parent), .. }) = path.last_mut() {
                parent.height = parent.height.max(copy.height() + 1);
            }
        }
    }
}
