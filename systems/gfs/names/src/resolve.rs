//! The way from a path to its inodes, and the checks of permissions along it.

use alloc::string::String;
use alloc::vec::Vec;

use crate::acl::{EXECUTE, WRITE};
use crate::command::Caller;
use crate::contents::FileId;
use crate::inode::{Inode, ROOT};
use crate::limits::MAX_DEPTH;
use crate::path::{self, SNAPSHOTS, STAGING};
use crate::refusal::{Result, refusal, refuse};
use crate::store::{Namespace, Table};

/// The reason for which a path is resolved.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    Read,
    Write,
    Create,
}

/// A path through whose existing ancestors the caller may pass.
pub struct Resolved<'a> {
    pub caller: &'a Caller,
    pub names: Vec<&'a str>,
    /// The root, and the inode of each name as far as they exist. A directory appears a second time
    /// for its `.snapshot`.
    pub inodes: Vec<Inode>,
}

impl Namespace {
    pub(crate) fn resolve<'a>(
        &self,
        caller: &'a Caller,
        path: &'a str,
        purpose: Purpose,
    ) -> Result<Resolved<'a>> {
        let names = path::split(path)?;
        let mut inodes = Vec::with_capacity(names.len() + 1);
        inodes.push(self.inode(ROOT));

        for (index, name) in names.iter().enumerate() {
            let (parent, above) = (&inodes[index], &names[..index]);
            if !parent.is_directory() {
                let path = path::join(above);
                return Err(match purpose {
                    Purpose::Create => refusal!(ParentNotDirectory, "{path} (is not a directory)"),
                    _ => refusal!(AccessControl, "{path} (is not a directory)"),
                });
            }
            if !caller.may(EXECUTE, parent) {
                return Err(caller.denial(EXECUTE, parent, &path::join(above)));
            }
            let next = if above.last() == Some(&SNAPSHOTS) {
                self.snapshot(parent.id, name).map(|(top, _)| self.inode(top))
            } else if *name == SNAPSHOTS {
                self.snapshot_count(parent.id).map(|_| parent.clone())
            } else {
                self.child(parent.id, name)
            };
            let Some(next) = next else { break };
            inodes.push(next);
        }
        if purpose != Purpose::Read && names[..inodes.len() - 1].contains(&SNAPSHOTS) {
            refuse!(SnapshotAccessControl, "Modification on a read-only snapshot is disallowed");
        }
        Ok(Resolved { caller, names, inodes })
    }

    /// Returns the top and the id of a snapshot.
    pub(crate) fn snapshot(&self, directory: FileId, name: &str) -> Option<(FileId, u64)> {
        self.get(&Table::Snapshots.key(directory, name))
    }
}

impl Resolved<'_> {
    pub fn path(&self) -> String {
        path::join(&self.names)
    }

    /// Returns the last name, which is empty for the root.
    pub fn name(&self) -> &str {
        self.names.last().unwrap_or(&"")
    }

    /// Returns the inode of the whole path.
    pub fn last(&self) -> Option<&Inode> {
        self.inodes.get(self.names.len())
    }

    pub fn parent(&self) -> Option<&Inode> {
        self.inodes.get(self.names.len().checked_sub(1)?)
    }

    /// Returns the depth of the deepest ancestor that exists.
    pub fn ancestor(&self) -> usize {
        self.inodes.len().min(self.names.len()).saturating_sub(1)
    }

    /// Returns whether a tree with so many levels below its top may get this path.
    pub fn has_room_for(&self, height: u16) -> bool {
        let is_staged = || self.names.iter().any(|name| name.starts_with(STAGING));
        let limit = if self.caller.is_superuser && is_staged() { 2 * MAX_DEPTH } else { MAX_DEPTH };
        self.names.len() + usize::from(height) <= limit
    }

    pub fn file(&self) -> Result<&Inode> {
        match self.last() {
            None => refuse!(FileNotFound, "File does not exist: {}", self.path()),
            Some(it) if it.is_directory() => {
                refuse!(FileNotFound, "Path is not a file: {}", self.path())
            }
            Some(it) if it.special().is_some() => refuse!(
                FileNotFound,
                "Path is not a file: {} is a symbolic link or a special file of NFS",
                self.path()
            ),
            Some(file) => Ok(file),
        }
    }

    pub fn directory(&self) -> Result<&Inode> {
        match self.last() {
            None => refuse!(FileNotFound, "Directory does not exist: {}", self.path()),
            Some(it) if it.is_directory() => Ok(it),
            Some(_) => refuse!(PathIsNotDirectory, "`{}': Is not a directory", self.path()),
        }
    }

    pub fn existing(&self) -> Result<&Inode> {
        self.last().ok_or_else(|| refusal!(FileNotFound, "cannot find {}", self.path()))
    }

    /// Returns the inode, if the caller owns it.
    pub fn owned(&self) -> Result<&Inode> {
        let Some(inode) = self.last() else {
            refuse!(FileNotFound, "Directory/File does not exist {}", self.path());
        };
        if !self.caller.owns(inode) {
            let (user, path) = (&self.caller.user, self.path());
            refuse!(
                AccessControl,
                "Permission denied. user={user} is not the owner of inode={path}"
            );
        }
        Ok(inode)
    }

    /// Checks permissions on the path, if it exists.
    pub fn check(&self, wanted: u8) -> Result<()> {
        self.check_at(self.names.len(), wanted)
    }

    /// Checks that the caller may add to the deepest ancestor that exists.
    pub fn check_addition(&self) -> Result<()> {
        if self.names.is_empty() { Ok(()) } else { self.check_at(self.ancestor(), WRITE) }
    }

    /// Checks that the caller may remove the path from its parent.
    pub fn check_removal(&self) -> Result<()> {
        if let (Some(parent), Some(last)) = (self.parent(), self.last()) {
            self.caller.check_sticky(parent, last, &self.path())?;
        }
        self.names.len().checked_sub(1).map_or(Ok(()), |depth| self.check_at(depth, WRITE))
    }

    fn check_at(&self, depth: usize, wanted: u8) -> Result<()> {
        match self.inodes.get(depth) {
            Some(inode) if !self.caller.may(wanted, inode) => {
                Err(self.caller.denial(wanted, inode, &path::join(&self.names[..depth])))
            }
            _ => Ok(()),
        }
    }
}
