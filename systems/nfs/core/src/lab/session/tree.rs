//! The reference: a directory tree on a local disk of Unix. It shares no code with the namespace.

use std::collections::BTreeMap;

use bytes::Bytes;
use gfs_model::FileId;

use super::operation::{Creation, Entry, Operation};
use crate::lab::identity::Identity;
use crate::wire::{DeviceNumbers, FileType, NewAttributes, NewTime, Status, Time, Verifier};

pub const READ: u32 = 4;
pub const WRITE: u32 = 2;
pub const EXECUTE: u32 = 1;

/// The files of a session, by their numbers.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Tree(pub BTreeMap<FileId, Inode>);

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Inode {
    pub kind: FileType,
    pub mode: u32,
    pub uid: u32,
    pub gid: u32,
    pub device: DeviceNumbers,
    /// The contents of a file, or the target of a symbolic link.
    pub bytes: Vec<u8>,
    pub entries: BTreeMap<Bytes, FileId>,
    /// The times, if a client has chosen them.
    pub accessed: Option<Time>,
    pub modified: Option<Time>,
    /// The number of an exclusive creation, until its client sets attributes.
    verifier: Option<Verifier>,
}

/// The user and the groups of a call.
#[derive(Clone, Copy)]
pub struct Caller(pub u32, pub &'static [u32]);

/// The errors that apply to a call. A server may return any of them.
#[derive(Default)]
struct Errors(Vec<Status>);

impl Tree {
    /// Returns the statuses of which a call must return one. Without any, it must succeed.
    pub fn errors(&self, operation: &Operation, identity: Identity) -> Vec<Status> {
        let Some((uid, groups)) = identity.effective() else { return vec![Status::Denied] };
        if identity == Identity::Reader && operation.is_change() {
            return vec![Status::ReadOnly];
        }
        let mut files = [operation.file()].into_iter().chain(operation.second_directory());
        if files.any(|file| !self.0.contains_key(&file)) {
            return vec![Status::Stale];
        }
        let (caller, inode) = (Caller(uid, groups), &self.0[&operation.file()]);
        let mut errors = Errors::default();
        match operation {
            Operation::Mount(..) | Operation::Getattr(_) | Operation::Access(..) => {}
            Operation::Setattr(_, new, _) => errors.check_attributes(caller, inode, new),
            Operation::Lookup(at) => {
                errors.check_directory(caller, inode, EXECUTE);
                errors.add(self.find(at).is_none(), Status::NotFound);
            }
            Operation::Readlink(_) => errors.add(inode.kind != FileType::Symlink, Status::Invalid),
            Operation::Read { .. } if caller.may(EXECUTE, inode) => errors.check_regular(inode),
            Operation::Read { .. } => errors.check_bytes(caller, inode, READ),
            Operation::Write { .. } => errors.check_bytes(caller, inode, WRITE),
            Operation::Commit(_) => errors.check_regular(inode),
            Operation::Create(at, creation, new) => {
                self.check_creation(caller, (at, creation, new), &mut errors)
            }
            Operation::Remove(at) => self.check_removal(caller, at, false, &mut errors),
            Operation::Rmdir(at) => self.check_removal(caller, at, true, &mut errors),
            Operation::Rename(from, to) => self.check_rename(caller, from, to, &mut errors),
            Operation::Link(_, at) => {
                errors.check_directory(caller, &self.0[&at.directory], WRITE | EXECUTE);
                errors.add(self.find(at).is_some(), Status::Exists);
                errors.add(inode.is_directory(), Status::IsDirectory);
            }
            Operation::List(_) => errors.check_directory(caller, inode, READ),
        }
        errors.0
    }

    /// Executes a call without errors. A new file gets the number `new`.
    pub fn apply(&mut self, operation: &Operation, caller: Caller, new: FileId) {
        match operation {
            Operation::Setattr(file, attributes, _) => self.inode(*file).set(attributes),
            Operation::Write { file, offset, data, .. } if !data.is_empty() => {
                let (inode, end) = (self.inode(*file), *offset as usize + data.len());
                inode.bytes.resize(end.max(inode.bytes.len()), 0);
                inode.bytes[*offset as usize..end].copy_from_slice(data);
                inode.modified = None;
            }
            Operation::Create(at, creation, attributes) => match self.find(at) {
                Some(old) => {
                    let size = attributes.size.clone();
                    self.inode(old).set(&NewAttributes { size, ..NewAttributes::default() });
                }
                None => {
                    self.0.insert(new, Inode::new(caller, creation, attributes));
                    self.set_entry(at, Some(new));
                }
            },
            Operation::Remove(at) | Operation::Rmdir(at) => self.set_entry(at, None),
            Operation::Rename(from, to) if self.find(from) != self.find(to) => {
                self.set_entry(to, self.find(from));
                self.set_entry(from, None);
            }
            Operation::Link(file, at) => self.set_entry(at, Some(*file)),
            _ => {}
        }
    }

    pub fn find(&self, at: &Entry) -> Option<FileId> {
        self.0.get(&at.directory)?.entries.get(&at.name).copied()
    }

    /// Returns all names, each with its file.
    pub fn entries(&self) -> impl Iterator<Item = (Entry, FileId)> {
        self.0.iter().flat_map(|(directory, inode)| {
            let entry = |name: &Bytes| Entry { directory: *directory, name: name.clone() };
            inode.entries.iter().map(move |(name, file)| (entry(name), *file))
        })
    }

    pub fn parent(&self, file: FileId) -> Option<FileId> {
        self.entries().find(|(_, it)| *it == file).map(|(at, _)| at.directory)
    }

    pub fn links(&self, file: FileId) -> usize {
        let inode = &self.0[&file];
        if inode.is_directory() {
            2 + inode.entries.values().filter(|it| self.0[it].is_directory()).count()
        } else {
            self.entries().filter(|(_, it)| *it == file).count()
        }
    }

    fn check_creation(
        &self,
        caller: Caller,
        (at, creation, new): (&Entry, &Creation, &NewAttributes),
        errors: &mut Errors,
    ) {
        let directory = &self.0[&at.directory];
        errors.check_directory(caller, directory, EXECUTE);
        match (self.find(at).map(|file| &self.0[&file]), creation) {
            (Some(old), Creation::Unchecked) if old.kind == FileType::Regular => {
                if new.size.is_some() {
                    errors.check_bytes(caller, old, WRITE);
                }
            }
            (Some(old), Creation::Exclusive(it)) if old.verifier == Some(*it) => {}
            (Some(_), _) => errors.add(true, Status::Exists),
            (None, _) => {
                errors.check_directory(caller, directory, WRITE);
                let is_device =
                    matches!(creation, Creation::Special(FileType::Block | FileType::Character, _));
                errors.add(is_device && !caller.is_root(), Status::NotOwner);
            }
        }
    }

    fn check_removal(&self, caller: Caller, at: &Entry, is_directory: bool, errors: &mut Errors) {
        errors.check_directory(caller, &self.0[&at.directory], WRITE | EXECUTE);
        let Some(old) = self.find(at).map(|file| &self.0[&file]) else {
            return errors.add(true, Status::NotFound);
        };
        errors.add(is_directory && !old.is_directory(), Status::NotDirectory);
        errors.add(!is_directory && old.is_directory(), Status::IsDirectory);
        errors.add(!old.entries.is_empty(), Status::NotEmpty);
    }

    fn check_rename(&self, caller: Caller, from: &Entry, to: &Entry, errors: &mut Errors) {
        let directories = [from, to].map(|at| &self.0[&at.directory]);
        directories.iter().for_each(|it| errors.check_directory(caller, it, EXECUTE));
        let Some(file) = self.find(from) else { return errors.add(true, Status::NotFound) };
        if self.find(to) == Some(file) {
            return;
        }
        directories.iter().for_each(|it| errors.check_directory(caller, it, WRITE));
        let inode = &self.0[&file];
        if self.find(to).is_some() {
            self.check_removal(caller, to, inode.is_directory(), errors);
        }
        if inode.is_directory() && from.directory != to.directory {
            let mut ancestors = std::iter::successors(Some(to.directory), |it| self.parent(*it));
            errors.add(ancestors.any(|it| it == file), Status::Invalid);
            errors.add(!caller.may(WRITE, inode), Status::Denied);
        }
    }

    /// Changes a name. A file goes with its last one.
    fn set_entry(&mut self, at: &Entry, file: Option<FileId>) {
        let directory = self.inode(at.directory);
        directory.modified = None;
        let old = match file {
            Some(file) => directory.entries.insert(at.name.clone(), file),
            None => directory.entries.remove(&at.name),
        };
        if let Some(old) = old
            && self.parent(old).is_none()
        {
            self.0.remove(&old);
        }
    }

    fn inode(&mut self, file: FileId) -> &mut Inode {
        self.0.get_mut(&file).expect("A call without errors has its files.")
    }
}

impl Inode {
    pub fn new(caller: Caller, creation: &Creation, attributes: &NewAttributes) -> Inode {
        let mut inode = Inode {
            kind: FileType::Regular,
            mode: 0o600,
            uid: caller.0,
            gid: caller.1[0],
            device: DeviceNumbers { major: 0, minor: 0 },
            bytes: Vec::new(),
            entries: BTreeMap::new(),
            accessed: None,
            modified: None,
            verifier: None,
        };
        let mut allowed = attributes.clone();
        if !caller.is_root() {
            allowed.uid = None;
            allowed.gid.take_if(|gid| !caller.1.contains(gid));
        }
        // The length is a second step, which sets the time of modification again.
        allowed.size.take_if(|size| **size == 0);
        inode.set(&NewAttributes { size: None, ..allowed });
        inode.set(&NewAttributes { size: allowed.size, ..NewAttributes::default() });
        match creation {
            Creation::Unchecked | Creation::Guarded => {}
            Creation::Exclusive(verifier) => inode.verifier = Some(*verifier),
            Creation::Directory => inode.kind = FileType::Directory,
            Creation::Symlink(target) => {
                inode.kind = FileType::Symlink;
                inode.mode = 0o777;
                inode.bytes = target.to_vec();
            }
            Creation::Special(kind, numbers) => {
                inode.kind = *kind;
                inode.device = *numbers;
            }
        }
        inode
    }

    pub fn is_directory(&self) -> bool {
        self.kind == FileType::Directory
    }

    fn set(&mut self, new: &NewAttributes) {
        if *new != NewAttributes::default() {
            self.verifier = None;
        }
        if let Some(size) = &new.size {
            self.bytes.resize(**size as usize, 0);
            self.modified = None;
        }
        let numbers =
            [(&mut self.mode, &new.mode), (&mut self.uid, &new.uid), (&mut self.gid, &new.gid)];
        for (number, new) in numbers {
            *number = new.as_deref().copied().unwrap_or(*number);
        }
        for (time, new) in [(&mut self.accessed, new.accessed), (&mut self.modified, new.modified)]
        {
            match new {
                NewTime::Unchanged => {}
                NewTime::Server => *time = None,
                NewTime::Client(chosen) => *time = Some(chosen),
            }
        }
    }
}

impl Caller {
    pub fn may(self, wanted: u32, inode: &Inode) -> bool {
        let granted = if self.0 == inode.uid {
            inode.mode >> 6
        } else if self.1.contains(&inode.gid) {
            inode.mode >> 3
        } else {
            inode.mode
        };
        self.is_root() || granted & wanted == wanted
    }

    fn is_root(self) -> bool {
        self.0 == 0
    }

    fn owns(self, inode: &Inode) -> bool {
        self.is_root() || self.0 == inode.uid
    }
}

impl Errors {
    fn add(&mut self, applies: bool, status: Status) {
        if applies {
            self.0.push(status);
        }
    }

    fn check_directory(&mut self, caller: Caller, inode: &Inode, wanted: u32) {
        self.add(!inode.is_directory(), Status::NotDirectory);
        self.add(!caller.may(wanted, inode), Status::Denied);
    }

    fn check_regular(&mut self, inode: &Inode) {
        let status = if inode.is_directory() { Status::IsDirectory } else { Status::Invalid };
        self.add(inode.kind != FileType::Regular, status);
    }

    /// Checks a read or a write. The owner may do both (RFC 1813 §4.4).
    fn check_bytes(&mut self, caller: Caller, inode: &Inode, wanted: u32) {
        self.check_regular(inode);
        self.add(!caller.owns(inode) && !caller.may(wanted, inode), Status::Denied);
    }

    fn check_attributes(&mut self, caller: Caller, inode: &Inode, new: &NewAttributes) {
        let times = [new.accessed, new.modified];
        let needs_owner = [&new.mode, &new.uid, &new.gid].iter().any(|it| it.is_some())
            || times.iter().any(|time| matches!(time, NewTime::Client(_)));
        let gives_away = new.uid.as_deref().is_some_and(|uid| *uid != inode.uid)
            || new.gid.as_deref().is_some_and(|gid| *gid != inode.gid && !caller.1.contains(gid));
        self.add(needs_owner && !caller.owns(inode), Status::NotOwner);
        self.add(gives_away && !caller.is_root(), Status::NotOwner);
        let may_touch = caller.owns(inode) || caller.may(WRITE, inode);
        self.add(times.contains(&NewTime::Server) && !may_touch, Status::Denied);
        if new.size.is_some() {
            self.check_bytes(caller, inode, WRITE);
        }
    }
}
