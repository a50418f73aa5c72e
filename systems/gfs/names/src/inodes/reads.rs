//! Attributes, lookups, listings and mounts.

use alloc::string::String;
use alloc::vec::Vec;

use super::failed_writes::FAILED;
use super::{
    Attributes, Entry, Error, Outcome, Read, Reply, Result, SNAPSHOTS_BIT, Scope, Space, Type,
    Versions, View,
};
use crate::acl::{EXECUTE, READ, WRITE};
use crate::command::Caller;
use crate::contents::{FileId, Layout, Lengths};
use crate::cookies;
use crate::inode::{Inode, Kind, NANOS, NO_PARENT};
use crate::limits::{BATCH, MAX_NAME, MAX_SIZE};
use crate::links::NameCounts;
use crate::path::SNAPSHOTS;
use crate::special::Special;
use crate::store::{Namespace, Table};

/// The number of symbolic links that a mount follows, as in Linux.
const MAX_FOLLOWED: usize = 40;

/// The approximate size of a file in the namespace, in bytes.
const FILE_SIZE: u64 = 160;

/// The number of chunks that a write may skip without a preparation. The master allows twice that.
const MAX_SKIPPED: u64 = 512;

/// The bytes that a write may always skip.
const MIN_SKIPPED: u64 = 32 << 20;

impl Namespace {
    pub(super) fn execute_read(
        &self,
        view: View<'_>,
        inode: &Inode,
        read: &Read,
        contents: &impl Lengths,
    ) -> Result<Outcome> {
        let caller = view.caller;
        match read {
            Read::Mount(_) | Read::AttributesOf(_) | Read::MayReach(_) => {
                unreachable!("It has no file of its own.")
            }
            Read::Attributes => Ok(Outcome::Done),
            Read::Lookup(name) => self.look_up_in(view, inode, name).map(Outcome::Found),
            Read::List { after, count } => {
                check_directory(caller, READ, inode)?;
                // A listing after an unknown cookie would repeat or skip entries.
                if (3..cookies::FIRST).contains(after) {
                    return Err(Error::Invalid);
                }
                Ok(self.list_in(view, inode, (*after, *count), contents))
            }
            Read::Acl => Ok(Outcome::Acl(inode.acl.all())),
            Read::Xattr(name) => self.user_xattr(caller, inode, name),
            Read::XattrNames => self.user_xattr_names(caller, inode),
            Read::Seek { offset, wants_hole } => {
                self.seek(caller, inode, (*offset, *wants_hole), contents)
            }
            Read::Unstored(range) => Self::unstored(caller, inode, range, contents),
            Read::MayDefer(id, open, serial) => self.may_defer(view, inode, (id, open, *serial)),
            Read::MayAccess(state, access) if self.allows(inode.id, *state, *access) => {
                Ok(Outcome::Done)
            }
            Read::MayAccess(..) => Ok(Outcome::NeedsPreparation),
            Read::MayLock(owner, lock) => self.may_lock(inode.id, owner, *lock),
            Read::Space => {
                let free_files = MAX_SIZE.saturating_sub(self.size()) / FILE_SIZE;
                let files = self.totals.files + self.totals.directories + free_files;
                Ok(Outcome::Space(Space { files, free_files, ..Space::default() }))
            }
            // RFC 1813 §4.4: a client must read a program to run it.
            Read::MayRead if caller.may(EXECUTE, inode) => layout(inode).map(|_| Outcome::Done),
            Read::MayRead => check_bytes(caller, READ, inode).map(|_| Outcome::Done),
            // The record has no reason, so a repeated write gets that of the present mode.
            Read::MayWrite(id, _) if self.recorded(id) == Some(Err(FAILED)) => {
                check_mutable(caller, inode, contents).and(Err(FAILED))
            }
            Read::MayWrite(id, offset) => self.recorded(id).unwrap_or_else(|| {
                let Layout { chunk_size, .. } = check_mutable(caller, inode, contents)?;
                let reach = MAX_SKIPPED.saturating_mul(chunk_size).max(MIN_SKIPPED);
                let is_far = offset.saturating_sub(contents.length(inode.id)) > reach;
                // Only a command has the time at which a stream counts as idle.
                let is_ready = !is_far && !contents.has_writer(inode.id);
                Ok(if is_ready { Outcome::Accepted } else { Outcome::NeedsPreparation })
            }),
        }
    }

    /// Finds a directory below the top, and follows symbolic links that stay below it.
    pub(super) fn mount(
        &self,
        scope: &Scope,
        path: &str,
        contents: &impl Lengths,
    ) -> Result<Reply> {
        let (own, mut other) = (Versions::default(), Versions::default());
        if !self.is_upgraded {
            return Ok(Reply { result: Ok(Outcome::NeedsUpgrade), own, other });
        }
        let view =
            View { caller: &Caller::superuser(), top: self.top(scope).ok_or(Error::NotFound)? };
        let (mut directory, mut followed) = (self.inode(view.top), 0);
        let mut rest = Vec::from_iter(path.rsplit('/').map(String::from));
        while let Some(name) = rest.pop() {
            if name.is_empty() {
                continue;
            }
            let found = self.open_in(view, self.look_up_in(view, &directory, &name)?)?;
            match found.special().and_then(Special::target) {
                Some(_) if followed == MAX_FOLLOWED => return Err(Error::NotDirectory),
                Some(mut target) => {
                    followed += 1;
                    if target.starts_with('/') {
                        let inside = target.strip_prefix(scope.top.trim_end_matches('/'));
                        let inside = inside.filter(|it| it.is_empty() || it.starts_with('/'));
                        target = inside.ok_or(Error::Denied)?;
                        directory = self.inode(view.top);
                    }
                    rest.extend(target.rsplit('/').map(String::from));
                }
                None => directory = found,
            }
        }
        check_directory(view.caller, EXECUTE, &directory)?;
        other.after = Some(self.attributes(view, directory, contents));
        Ok(Reply { result: Ok(Outcome::Mounted(contents.volume())), own, other })
    }

    pub(super) fn attributes(
        &self,
        view: View<'_>,
        inode: Inode,
        contents: &impl Lengths,
    ) -> Attributes {
        self.attributes_on_page(view, inode, &mut NameCounts::default(), contents)
    }

    /// Returns the attributes of the files of one page of a listing, without the stale ones.
    pub(super) fn attributes_of(
        &self,
        view: View<'_>,
        files: &[FileId],
        contents: &impl Lengths,
    ) -> Outcome {
        let counts = &mut NameCounts::default();
        let inodes = files.iter().take(BATCH).filter_map(|file| self.open_in(view, *file).ok());
        let all = inodes.map(|inode| self.attributes_on_page(view, inode, counts, contents));
        Outcome::Attributes(all.collect())
    }

    fn attributes_on_page(
        &self,
        View { caller, .. }: View<'_>,
        inode: Inode,
        counts: &mut NameCounts,
        contents: &impl Lengths,
    ) -> Attributes {
        let contents = &self.with_frozen(contents);
        let is_granted = |wanted: &u8| match *wanted {
            WRITE if inode.origin.is_some() => false,
            EXECUTE if caller.is_superuser => inode.is_directory() || inode.acl.mode & 0o111 != 0,
            wanted => caller.may(wanted, &inode),
        };
        let nanos =
            |millis: u64, rest: u32| millis.saturating_mul(NANOS).saturating_add(rest.into());
        let (kind, links, length) = match &inode.kind {
            Kind::File(_) if inode.parent == NO_PARENT && !inode.unix.is_shared => {
                // Only an orphan is reached without a parent.
                (Type::File, 0, contents.length(inode.id))
            }
            Kind::File(_) => (Type::File, counts.get(self, &inode), contents.length(inode.id)),
            Kind::Directory(_) => (Type::Directory, 2 + inode.unix.subdirectories, 0),
            Kind::Special(special) => (Type::Special(special.clone()), counts.get(self, &inode), 0),
        };
        Attributes {
            file: inode.id,
            kind,
            mode: inode.acl.mode | inode.unix.set_id,
            links,
            length,
            stored: inode.layout().map(|_| contents.stored(inode.id)),
            accessed: nanos(inode.accessed, inode.unix.accessed),
            modified: nanos(inode.modified, inode.unix.modified),
            changed: inode.unix.changed,
            permissions: [READ, WRITE, EXECUTE].into_iter().filter(is_granted).sum(),
            owner: inode.owner,
            group: inode.group,
        }
    }

    pub(super) fn look_up_in(
        &self,
        view: View<'_>,
        directory: &Inode,
        name: &str,
    ) -> Result<FileId> {
        check_directory(view.caller, EXECUTE, directory)?;
        let id = directory.id;
        let found = match name {
            "." => Some(id),
            ".." => Some(parent_in(view, directory)),
            _ if name.len() > MAX_NAME => return Err(Error::NameTooLong),
            _ if id & SNAPSHOTS_BIT != 0 => self.snapshot(directory.parent, name).map(|it| it.0),
            SNAPSHOTS => self.snapshot_count(id).map(|_| id | SNAPSHOTS_BIT),
            _ => self.child(id, name).map(|inode| inode.id),
        };
        found.ok_or(Error::NotFound)
    }

    /// Lists entries in the order of their cookies. Those of `.` and `..` are 1 and 2.
    fn list_in(
        &self,
        view: View<'_>,
        directory: &Inode,
        (after, count): (u64, u32),
        contents: &impl Lengths,
    ) -> Outcome {
        let (id, count) = (directory.id, BATCH.min(count as usize));
        let dots = [(1, ".", id), (2, "..", parent_in(view, directory))].into_iter();
        let dots = dots.filter(|(cookie, ..)| *cookie > after).filter_map(|(cookie, name, id)| {
            Some((cookie, String::from(name), self.open_in(view, id).ok()?))
        });
        let mut snapshots = Vec::new();
        if id & SNAPSHOTS_BIT != 0 {
            let all = self.named::<FileId>(Table::Snapshots, directory.parent, "");
            snapshots.extend(all.map(|(name, top)| (cookies::hash(name), (name.into(), top))));
            snapshots.sort();
        }
        let tops = cookies::ranked_after(snapshots.into_iter(), after);
        let tops = tops.map(|(cookie, (name, top))| (cookie, (name, self.inode(top))));
        let entries = self.children_by_cookie(id, after).chain(tops);
        let named = entries.map(|(cookie, (name, inode))| (cookie, name, inode));
        let mut all = dots.chain(named);
        let mut page = Vec::new();
        let mut counts = NameCounts::default();
        while page.len() < count
            && counts.has_room()
            && let Some((cookie, name, inode)) = all.next()
        {
            let attributes = self.attributes_on_page(view, inode, &mut counts, contents);
            page.push(Entry { cookie, name, attributes });
        }
        Outcome::Listing(page, all.next().is_none())
    }
}

/// Checks that an inode is a directory on which the caller has a permission.
pub(super) fn check_directory(caller: &Caller, wanted: u8, inode: &Inode) -> Result<()> {
    if !inode.is_directory() {
        return Err(Error::NotDirectory);
    }
    if caller.may(wanted, inode) { Ok(()) } else { Err(Error::Denied) }
}

/// Checks that the caller may read or write the bytes of a file. The owner always may, because a
/// server cannot know which mode the file had when the client opened it (RFC 1813 §4.4).
pub(super) fn check_bytes(caller: &Caller, wanted: u8, inode: &Inode) -> Result<Layout> {
    let layout = layout(inode)?;
    if wanted == WRITE && inode.origin.is_some() {
        return Err(Error::ReadOnly);
    }
    if caller.owns(inode) || caller.may(wanted, inode) { Ok(layout) } else { Err(Error::Denied) }
}

/// Returns the layout of a file whose bytes and length the caller may change.
pub(super) fn check_mutable(
    caller: &Caller,
    inode: &Inode,
    contents: &impl Lengths,
) -> Result<Layout> {
    let layout = check_bytes(caller, WRITE, inode)?;
    if contents.is_sealed(inode.id) || contents.is_log(inode.id) {
        return Err(Error::ReadOnly);
    }
    Ok(layout)
}

fn layout(inode: &Inode) -> Result<Layout> {
    inode.layout().ok_or(if inode.is_directory() { Error::IsDirectory } else { Error::Invalid })
}

/// Returns the `..` of a directory. That of the top is the top.
fn parent_in(view: View<'_>, directory: &Inode) -> FileId {
    match directory.parent {
        _ if directory.id == view.top => view.top,
        NO_PARENT => directory.identity() | SNAPSHOTS_BIT,
        parent => parent,
    }
}
