//! The files by number, with the rules of Unix. Gateways of NFS use this interface.
//!
//! A number stays the same through renames, and no other file ever gets it. Each change is one
//! command of the log. Its result is recorded under the id of its request, so a request that
//! arrives again, through any gateway and any node, gets the first result and changes nothing.

mod acls;
mod entries;
mod failed_writes;
mod holes;
mod interface;
mod reads;
mod reply;
mod restarts;
mod results;
mod settings;
pub mod sharing;
mod subtrees;
mod turns;
mod xattrs;

use crate::command::Caller;
use crate::contents::{Contents, FileId, Lengths};
use crate::deleted::Clock;
use crate::inode::Inode;
use crate::machine::FEW;
use crate::resolve::Purpose;
use crate::store::Namespace;

pub use interface::{
    Change, Command, Creation, Operation, Query, Read, Request, RequestId, Scope, Settings, Time,
};
pub use reply::{Attributes, Entry, Error, Outcome, Reply, Space, Type, Versions};
pub use turns::{Access, Turns};

/// The bit that turns the number of a directory into that of its `.snapshot`.
const SNAPSHOTS_BIT: FileId = 1 << 62;

type Result<T> = core::result::Result<T, Error>;

/// A caller, and the directory below which that caller's files are.
#[derive(Clone, Copy)]
struct View<'a> {
    caller: &'a Caller,
    top: FileId,
}

impl Namespace {
    /// Executes a command at a time of the log in milliseconds, unless it has a recorded result.
    pub fn change_inode(
        &mut self,
        command: &Command,
        time: u64,
        contents: &mut impl Contents,
    ) -> Reply {
        let Command { scope, file, id, now, layout, change } = command;
        if let Change::Share(request) = change {
            return self.share(command, request, time, contents);
        }
        let view = match self.view(scope, contents) {
            Ok(view) => view,
            Err(error) => return error.into(),
        };
        let other = match *change {
            Change::Rename { directory, .. } | Change::Link { directory, .. } => Some(directory),
            _ => None,
        };
        let (mut own, mut second) = (Versions::default(), Versions::default());
        let result = self.recorded(id).unwrap_or_else(|| {
            own.before = self.observe(view, *file, contents);
            second.before = other.and_then(|other| self.observe(view, other, contents));
            let clock = Clock { now: *now, log: time };
            let result = self.execute_change(view, *file, change, (*layout, clock), contents);
            // A preparation is only the first step of its request.
            if !matches!(change, Change::Prepare(_)) && result != Err(Error::Busy) {
                self.record(*id, &result, time);
            }
            result
        });
        let other = match result {
            Ok(Outcome::Created(file) | Outcome::Found(file)) => Some(file),
            _ => other,
        };
        own.after = self.observe(view, *file, contents);
        second.after = other.and_then(|other| self.observe(view, other, contents));
        Reply { result, own, other: second }
    }

    /// Executes a query.
    pub fn read_inode(&self, query: &Query, contents: &impl Lengths) -> Reply {
        let Query { scope, file, read } = query;
        if let Read::Mount(path) = read {
            return self.mount(scope, path, contents).unwrap_or_else(Reply::from);
        }
        let view = match self.view(scope, contents) {
            Ok(view) => view,
            Err(error) => return error.into(),
        };
        if let Read::AttributesOf(files) = read {
            return Reply::plain(Ok(self.attributes_of(view, files, contents)));
        }
        if let Read::MayReach(files) = read {
            if !files.iter().all(|file| self.may_reach(view, *file)) {
                return Error::Denied.into();
            }
            let are_present = files.iter().all(|file| self.open_in(view, *file).is_ok());
            return Reply::plain(Ok(if are_present {
                Outcome::Found(*file)
            } else {
                Outcome::Done
            }));
        }
        let inode = match self.open_in(view, *file) {
            Ok(inode) => inode,
            Err(error) => return error.into(),
        };
        let result = self.execute_read(view, &inode, read, contents);
        let found = if let Ok(Outcome::Found(file)) = result { Some(file) } else { None };
        let other = found.and_then(|file| self.observe(view, file, contents));
        let own = Some(self.attributes(view, inode, contents));
        Reply { result, own: Versions::after(own), other: Versions::after(other) }
    }

    /// Returns whether the result of a request is recorded, or its client is revoked.
    pub fn has_result(&self, id: &RequestId) -> bool {
        self.recorded(id).is_some()
    }

    fn view<'a>(&self, scope: &'a Scope, contents: &impl Lengths) -> Result<View<'a>> {
        if !self.is_upgraded || scope.volume != contents.volume() {
            return Err(Error::Stale);
        }
        Ok(View { caller: &scope.caller, top: self.top(scope).ok_or(Error::Stale)? })
    }

    fn top(&self, scope: &Scope) -> Option<FileId> {
        let superuser = Caller::superuser();
        let at = self.resolve(&superuser, &scope.top, Purpose::Read).ok()?;
        at.last().filter(|top| top.is_directory()).map(|top| top.id)
    }

    /// Returns an inode that is in the view. A `.snapshot` is a read-only copy of its directory.
    fn open_in(&self, view: View<'_>, file: FileId) -> Result<Inode> {
        let inode = self.load(file & !SNAPSHOTS_BIT).filter(|it| self.is_within(it, view.top));
        let mut inode = inode.ok_or(Error::Stale)?;
        if file & SNAPSHOTS_BIT != 0 {
            inode.unix.subdirectories = self.snapshot_count(inode.id).ok_or(Error::Stale)?;
            (inode.origin, inode.parent, inode.id) = (Some(inode.id), inode.id, file);
        }
        Ok(inode)
    }

    fn observe(&self, view: View<'_>, file: FileId, contents: &impl Lengths) -> Option<Attributes> {
        self.open_in(view, file).ok().map(|inode| self.attributes(view, inode, contents))
    }
}

impl Query {
    /// Returns whether it may take more than about a millisecond.
    pub fn is_long(&self) -> bool {
        match &self.read {
            Read::List { count, .. } => *count > FEW,
            Read::AttributesOf(files) => files.len() > FEW as usize,
            Read::Unstored(_) => true,
            _ => false,
        }
    }
}
