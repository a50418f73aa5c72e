//! From a call of NFS to the request that GFS gets.

use alloc::string::String;
use core::net::SocketAddr;

use bytes::Bytes;
use gfs_names::inodes::{
    self, Change, Creation, Operation, Read, Request, RequestId, Scope, sharing,
};
use gfs_names::{Caller, FileId, Special};

use crate::exports::{Options, SubtreeCheck};
use crate::handle::Handle;
use crate::listing;
use crate::names::{encode, encode_target};
use crate::settings::{MAX_TRANSFER, Settings, User};
use crate::wire::{
    Device, FileHandle, How, NewAttributes, NewTime, NfsV3Call, Node, Place, Stability, Status,
    Time, WriteArguments,
};

/// The greatest length of a file in GFS.
pub const MAX_FILE_SIZE: u64 = 1 << 62;

/// The length above which a name or a target is too long, however it is escaped.
const MAX_TEXT: usize = 4096;

pub const NANOS_PER_SECOND: u64 = 1_000_000_000;

/// A call that is allowed in its export.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Plan {
    /// The handle of the call. The handles in its result differ only in the file.
    pub handle: Handle,
    pub is_writable: bool,
    pub subtree_check: SubtreeCheck,
    pub request: Request,
    pub role: Role,
}

/// The part that a request has in unstable writes.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Role {
    None,
    /// A listing whose result has no attribute that a write changes.
    NamesOnly,
    Write {
        data: Bytes,
        is_stable: bool,
    },
    Commit,
}

/// The origin of a call.
pub struct Origin<'a> {
    pub client: SocketAddr,
    pub user: Option<&'a User>,
    pub id: RequestId,
}

/// The rights of a call on the file of a handle.
pub struct Admission {
    pub handle: Handle,
    pub options: Options,
    pub scope: Scope,
    id: RequestId,
}

struct Translator<'a> {
    settings: &'a Settings,
    admission: &'a Admission,
}

impl Plan {
    /// Returns the plan of a request that changes no file.
    pub fn new(handle: Handle, request: Request) -> Plan {
        Plan {
            handle,
            is_writable: false,
            subtree_check: SubtreeCheck::Never,
            request,
            role: Role::None,
        }
    }

    /// Returns the plan of a request about a client.
    pub fn without_file(id: RequestId, request: sharing::Request) -> Plan {
        let scope = Scope { caller: Caller::superuser(), top: "/".into(), volume: 0 };
        let operation = Operation::Change(id, Change::Share(request));
        Plan::new(Handle::default(), Request { scope, file: 0, operation })
    }
}

impl Admission {
    /// Checks a handle against the exports.
    pub fn new(settings: &Settings, origin: &Origin<'_>, handle: Handle) -> Result<Self, Status> {
        let export = settings.exports.all().iter().find(|export| export.key == handle.export);
        let export = export.ok_or(Status::Stale)?;
        let options = settings.exports.admit(export, origin.client).map_err(|_| Status::Denied)?;
        let caller = settings.caller(origin.user, &options);
        let scope = Scope { caller, top: export.path.clone(), volume: handle.volume };
        Ok(Admission { handle, options, scope, id: origin.id })
    }

    /// Returns the rights on the second file of a call, which must be in the same export.
    pub fn beside(self, other: Handle) -> Result<Admission, Status> {
        self.check_neighbour(other)?;
        Ok(Admission { handle: other, ..self })
    }

    pub fn plan(self, operation: Operation) -> Result<Plan, Status> {
        let is_writable = self.options.is_writable;
        if matches!(operation, Operation::Change(..) | Operation::Write(..)) && !is_writable {
            return Err(Status::ReadOnly);
        }
        Ok(self.allow(operation))
    }

    pub fn change(self, change: Change) -> Result<Plan, Status> {
        let id = self.id;
        self.plan(Operation::Change(id, change))
    }

    /// Plans a write. One that is too large becomes a short write, which the client continues.
    pub fn write(self, offset: u64, data: &Bytes, is_stable: bool) -> Result<Plan, Status> {
        let (id, count) = (self.id, data.len() as u32);
        if offset.saturating_add(count.into()) > MAX_FILE_SIZE {
            return Err(Status::TooLarge);
        }
        let data = data.slice(..count.min(MAX_TRANSFER) as usize);
        // An empty write must not extend the file to its offset.
        let write = Operation::Write(id, if count == 0 { 0 } else { offset }, data.len() as u32);
        Ok(Plan { role: Role::Write { data, is_stable }, ..self.plan(write)? })
    }

    pub fn commit(self) -> Result<Plan, Status> {
        Ok(Plan { role: Role::Commit, ..self.plan(Operation::Query(Read::Attributes))? })
    }

    /// Plans a request about opens or locks, which a read-only export has too.
    pub fn share(self, request: sharing::Request) -> Plan {
        let id = self.id;
        self.allow(Operation::Change(id, Change::Share(request)))
    }

    fn allow(self, operation: Operation) -> Plan {
        let request = Request { scope: self.scope, file: self.handle.file, operation };
        let subtree_check = self.options.needed_subtree_check();
        Plan {
            is_writable: self.options.is_writable,
            subtree_check,
            ..Plan::new(self.handle, request)
        }
    }

    fn check_neighbour(&self, other: Handle) -> Result<(), Status> {
        match (other.volume == self.handle.volume, other.export == self.handle.export) {
            (false, _) => Err(Status::Stale),
            (true, false) => Err(Status::CrossDevice),
            (true, true) => Ok(()),
        }
    }
}

/// Checks a call of version 3 against the exports, and translates it.
pub fn plan(settings: &Settings, origin: &Origin<'_>, call: &NfsV3Call) -> Result<Plan, Status> {
    let handle = Handle::parse(handle_of(call).ok_or(Status::BadHandle)?)?;
    let admission = Admission::new(settings, origin, handle)?;
    match call {
        NfsV3Call::Write(it) if it.data.len() < it.span.count as usize => Err(Status::Invalid),
        NfsV3Call::Write(it) => {
            let data = it.data.slice(..it.span.count as usize);
            admission.write(it.span.offset, &data, it.stability != Stability::Unstable)
        }
        NfsV3Call::Commit(_) => admission.commit(),
        _ => {
            let operation = Translator { settings, admission: &admission }.operation(call)?;
            let is_names_only = matches!(call, NfsV3Call::Readdir(_));
            let role = if is_names_only { Role::NamesOnly } else { Role::None };
            Ok(Plan { role, ..admission.plan(operation)? })
        }
    }
}

fn handle_of(call: &NfsV3Call) -> Option<&FileHandle> {
    use NfsV3Call::*;
    Some(match call {
        Null => return None,
        Getattr(file) | Readlink(file) | Fsstat(file) | Fsinfo(file) | Pathconf(file) => file,
        Lookup(place) | Remove(place) | Rmdir(place) => &place.directory,
        Read(span) | Commit(span) | Write(WriteArguments { span, .. }) => &span.file,
        Setattr(it) => &it.file,
        Access(it) => &it.file,
        Link(it) => &it.file,
        Create(it) => &it.place.directory,
        Mkdir(it) => &it.place.directory,
        Symlink(it) => &it.place.directory,
        Mknod(it) => &it.place.directory,
        Rename(it) => &it.from.directory,
        Readdir(it) => &it.position.directory,
        Readdirplus(it) => &it.position.directory,
    })
}

impl Translator<'_> {
    fn operation(&self, call: &NfsV3Call) -> Result<Operation, Status> {
        use NfsV3Call as Call;
        let list = |after, count| Ok(Operation::Query(Read::List { after, count }));
        let keeps = self.admission.options.keeps_removed;
        let change = match call {
            Call::Null
            | Call::Getattr(_)
            | Call::Access(_)
            | Call::Readlink(_)
            | Call::Fsinfo(_)
            | Call::Pathconf(_) => return Ok(Operation::Query(Read::Attributes)),
            Call::Write(_) | Call::Commit(_) => unreachable!("`plan` translates these itself."),
            Call::Fsstat(_) => return Ok(Operation::Query(Read::Space)),
            Call::Lookup(place) => return Ok(Operation::Query(Read::Lookup(name(place)?))),
            Call::Readdir(it) => {
                return list(it.position.cookie, listing::count(it.max_bytes, false));
            }
            Call::Readdirplus(it) => {
                return list(it.position.cookie, listing::count(it.max_bytes, true));
            }
            Call::Read(it) => return Ok(Operation::Read(it.offset, it.count.min(MAX_TRANSFER))),
            Call::Setattr(it) => {
                let guard = it.guard.as_deref().map(|time| nanos(*time).unwrap_or(u64::MAX));
                Change::Set(self.attributes(&it.attributes)?, guard)
            }
            Call::Create(it) => match &it.how {
                How::Unchecked(new) => self.create(&it.place, Creation::AnyFile, new)?,
                How::Guarded(new) => self.create(&it.place, Creation::NewFile, new)?,
                How::Exclusive(number) => {
                    let creation = Creation::ExclusiveFile(u64::from_be_bytes(*number));
                    Change::Create(name(&it.place)?, creation, inodes::Settings::default())
                }
            },
            Call::Mkdir(it) => self.create(&it.place, Creation::Directory, &it.attributes)?,
            Call::Symlink(it) if it.target.len() > MAX_TEXT => return Err(Status::NameTooLong),
            Call::Symlink(it) => {
                let link = Creation::Special(Special::Symlink(encode_target(&it.target)));
                self.create(&it.place, link, &it.attributes)?
            }
            Call::Mknod(it) => {
                let (special, attributes) = special(&it.node)?;
                self.create(&it.place, Creation::Special(special), attributes)?
            }
            Call::Remove(it) => Change::Remove { name: name(it)?, is_directory: false, keeps },
            Call::Rmdir(it) => Change::Remove { name: name(it)?, is_directory: true, keeps },
            Call::Rename(it) => {
                let directory = self.directory(&it.to)?;
                Change::Rename { from: name(&it.from)?, directory, to: name(&it.to)?, keeps }
            }
            Call::Link(it) => {
                Change::Link { directory: self.directory(&it.place)?, name: name(&it.place)? }
            }
        };
        Ok(Operation::Change(self.admission.id, change))
    }

    fn create(
        &self,
        at: &Place,
        creation: Creation,
        new: &NewAttributes,
    ) -> Result<Change, Status> {
        Ok(Change::Create(name(at)?, creation, self.attributes(new)?))
    }

    /// Returns the second directory of a call, which must be in the same export.
    fn directory(&self, place: &Place) -> Result<FileId, Status> {
        let other = Handle::parse(&place.directory)?;
        self.admission.check_neighbour(other).map(|()| other.file)
    }

    fn attributes(&self, new: &NewAttributes) -> Result<inodes::Settings, Status> {
        let time = |time: NewTime| match time {
            NewTime::Unchanged => Ok(None),
            NewTime::Server => Ok(Some(inodes::Time::Now)),
            NewTime::Client(time) => nanos(time).map(|nanos| Some(inodes::Time::At(nanos))),
        };
        let length = new.size.as_deref().copied();
        if length > Some(MAX_FILE_SIZE) {
            return Err(Status::TooLarge);
        }
        // As in `chown`, the number -1 changes nothing.
        let id = |id: Option<&u32>| id.copied().filter(|id| *id != u32::MAX);
        Ok(inodes::Settings {
            mode: new.mode.as_deref().map(|mode| (mode & 0o7777) as u16),
            owner: id(new.uid.as_deref()).map(|uid| self.settings.users.name(uid)),
            group: id(new.gid.as_deref()).map(|gid| self.settings.groups.name(gid)),
            length,
            accessed: time(new.accessed)?,
            modified: time(new.modified)?,
        })
    }
}

fn name(place: &Place) -> Result<String, Status> {
    if place.name.len() > MAX_TEXT { Err(Status::NameTooLong) } else { Ok(encode(&place.name)) }
}

fn special(node: &Node) -> Result<(Special, &NewAttributes), Status> {
    match node {
        Node::Block(Device { attributes, numbers }) => {
            Ok((Special::Block(numbers.major, numbers.minor), attributes))
        }
        Node::Character(Device { attributes, numbers }) => {
            Ok((Special::Character(numbers.major, numbers.minor), attributes))
        }
        Node::Socket(attributes) => Ok((Special::Socket, attributes)),
        Node::Fifo(attributes) => Ok((Special::Fifo, attributes)),
        Node::Default(_) => Err(Status::BadType),
    }
}

fn nanos(Time { seconds, nanoseconds }: Time) -> Result<u64, Status> {
    let nanos = u64::from(seconds) * NANOS_PER_SECOND + u64::from(nanoseconds);
    if u64::from(nanoseconds) < NANOS_PER_SECOND { Ok(nanos) } else { Err(Status::Invalid) }
}

/// Returns a time in the form of NFS, which ends in the year 2106.
pub fn time(nanos: u64) -> Time {
    let seconds = (nanos / NANOS_PER_SECOND).try_into().unwrap_or(u32::MAX);
    Time { seconds, nanoseconds: (nanos % NANOS_PER_SECOND) as u32 }
}
