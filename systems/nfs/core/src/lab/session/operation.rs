//! The calls of a session, and their results, in the forms that the reference uses.

use bytes::Bytes;
use gfs_model::FileId;
use xdr::Xdr;

use crate::lab::identity::handle;
use crate::results::encode;
use crate::wire::{self, *};

/// A name in a directory.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Entry {
    pub directory: FileId,
    pub name: Bytes,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Operation {
    /// Mounts the directory of the session, which has this number and this path.
    Mount(FileId, Bytes),
    Getattr(FileId),
    /// Sets attributes, with a guard or without.
    Setattr(FileId, NewAttributes, Option<Time>),
    Lookup(Entry),
    /// Asks which of some rights the caller has.
    Access(FileId, u32),
    Readlink(FileId),
    Read {
        file: FileId,
        offset: u64,
        count: u32,
    },
    Write {
        file: FileId,
        offset: u64,
        data: Bytes,
        stability: Stability,
    },
    Commit(FileId),
    Create(Entry, Creation, NewAttributes),
    Remove(Entry),
    Rmdir(Entry),
    Rename(Entry, Entry),
    Link(FileId, Entry),
    List(Page),
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Creation {
    Unchecked,
    Guarded,
    Exclusive(Verifier),
    Directory,
    Symlink(Bytes),
    /// A device, a socket or a pipe.
    Special(FileType, DeviceNumbers),
}

/// The arguments of READDIR or READDIRPLUS.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Page {
    pub directory: FileId,
    pub cookie: u64,
    pub max_bytes: u32,
    /// The further limit of READDIRPLUS.
    pub max_name_bytes: Option<u32>,
    /// The names of the earlier pages.
    pub seen: Vec<Bytes>,
}

/// The result of a call that has succeeded.
#[derive(Default)]
pub struct Success {
    /// The states of the operation's file or first directory.
    pub own: States,
    /// Those of its second directory, or of the file that it has found or created.
    pub other: States,
    pub detail: Detail,
}

#[derive(Default)]
pub struct States {
    pub before: Option<Before>,
    pub after: Option<Attributes>,
}

#[derive(Default)]
pub enum Detail {
    #[default]
    Nothing,
    Handle(FileHandle),
    Granted(u32),
    Target(Bytes),
    Content(Content),
    Written(Written),
    Committed(Verifier),
    /// Entries, and whether they are the last.
    Entries(Vec<FullEntry>, bool),
}

/// Returns the successful arm of a result.
macro_rules! success {
    ($union:ident, $bytes:expr) => {
        match xdr::decode($bytes).ok()? {
            $union::Ok(it) => it,
            $union::Default(..) => return None,
        }
    };
}

impl Operation {
    /// Returns the file or the first directory.
    pub fn file(&self) -> FileId {
        use Operation::*;
        match self {
            Mount(file, _) | Getattr(file) | Setattr(file, ..) | Access(file, _) => *file,
            Readlink(file) | Commit(file) | Link(file, _) => *file,
            Read { file, .. } | Write { file, .. } => *file,
            Lookup(at) | Create(at, ..) | Remove(at) | Rmdir(at) | Rename(at, _) => at.directory,
            List(page) => page.directory,
        }
    }

    pub fn second_directory(&self) -> Option<FileId> {
        match self {
            Operation::Rename(_, to) | Operation::Link(_, to) => Some(to.directory),
            _ => None,
        }
    }

    pub fn is_change(&self) -> bool {
        use Operation::*;
        matches!(
            self,
            Setattr(..) | Write { .. } | Create(..) | Remove(_) | Rmdir(_) | Rename(..) | Link(..)
        )
    }

    /// Returns the procedure and its arguments.
    pub fn encode(&self) -> (u32, Bytes) {
        let file = handle(self.file());
        let span = |offset, count| Span { file: file.clone(), offset, count };
        match self.clone() {
            Operation::Mount(_, path) => (MOUNTPROC3_MNT, opaque(&path)),
            Operation::Getattr(_) => (NFSPROC3_GETATTR, opaque(&file)),
            Operation::Setattr(_, attributes, guard) => {
                let guard = guard.map(Box::new);
                (NFSPROC3_SETATTR, bytes(&SetattrArguments { file, attributes, guard }))
            }
            Operation::Lookup(at) => (NFSPROC3_LOOKUP, bytes(&at.place())),
            Operation::Access(_, wanted) => {
                (NFSPROC3_ACCESS, bytes(&AccessArguments { file, wanted }))
            }
            Operation::Readlink(_) => (NFSPROC3_READLINK, opaque(&file)),
            Operation::Read { offset, count, .. } => (NFSPROC3_READ, bytes(&span(offset, count))),
            Operation::Write { offset, data, stability, .. } => {
                let span = span(offset, data.len() as u32);
                (NFSPROC3_WRITE, bytes(&WriteArguments { span, stability, data }))
            }
            Operation::Commit(_) => (NFSPROC3_COMMIT, bytes(&span(0, 0))),
            Operation::Create(at, creation, attributes) => creation.encode(at.place(), attributes),
            Operation::Remove(at) => (NFSPROC3_REMOVE, bytes(&at.place())),
            Operation::Rmdir(at) => (NFSPROC3_RMDIR, bytes(&at.place())),
            Operation::Rename(from, to) => {
                (NFSPROC3_RENAME, bytes(&RenameArguments { from: from.place(), to: to.place() }))
            }
            Operation::Link(_, at) => {
                (NFSPROC3_LINK, bytes(&LinkArguments { file, place: at.place() }))
            }
            Operation::List(Page { cookie, max_bytes, max_name_bytes, .. }) => {
                let position = Position { directory: file, cookie, verifier: [0; 8] };
                let Some(max_name_bytes) = max_name_bytes else {
                    return (NFSPROC3_READDIR, bytes(&ReaddirArguments { position, max_bytes }));
                };
                let arguments = ReaddirplusArguments { position, max_name_bytes, max_bytes };
                (NFSPROC3_READDIRPLUS, bytes(&arguments))
            }
        }
    }

    /// Decodes a result whose status is `Ok`.
    pub fn decode(&self, bytes: Bytes) -> Option<Success> {
        let one = |own: States, detail| Success { own, other: States::default(), detail };
        let two = |own: States, other: States, detail| Success { own, other, detail };
        Some(match self {
            Operation::Mount(..) => {
                one(States::default(), Detail::Handle(success!(MountResult, bytes).directory))
            }
            Operation::Getattr(_) => {
                one(Some(Box::new(success!(GetattrResult, bytes))).into(), Detail::Nothing)
            }
            Operation::Setattr(..) | Operation::Remove(_) | Operation::Rmdir(_) => {
                one(xdr::decode::<ChangeResult>(bytes).ok()?.transition.into(), Detail::Nothing)
            }
            Operation::Lookup(_) => {
                let it = success!(LookupResult, bytes);
                two(it.directory.into(), it.attributes.into(), Detail::Handle(it.file))
            }
            Operation::Access(..) => {
                let it = success!(AccessResult, bytes);
                one(it.attributes.into(), Detail::Granted(it.granted))
            }
            Operation::Readlink(_) => {
                let it = success!(ReadlinkResult, bytes);
                one(it.attributes.into(), Detail::Target(it.target.to_vec().into()))
            }
            Operation::Read { .. } => {
                let it = success!(ReadResult, bytes);
                one(it.attributes.clone().into(), Detail::Content(it))
            }
            Operation::Write { .. } => {
                let it = success!(WriteResult, bytes);
                one(it.transition.clone().into(), Detail::Written(it))
            }
            Operation::Commit(_) => {
                let it = success!(CommitResult, bytes);
                one(it.transition.into(), Detail::Committed(it.verifier))
            }
            Operation::Create(..) => {
                let it = success!(CreateResult, bytes);
                two(it.directory.into(), it.attributes.into(), Detail::Handle(*it.file?))
            }
            Operation::Rename(..) => {
                let it: RenameResult = xdr::decode(bytes).ok()?;
                two(it.from.into(), it.to.into(), Detail::Nothing)
            }
            Operation::Link(..) => {
                let it: LinkResult = xdr::decode(bytes).ok()?;
                two(it.file.into(), it.directory.into(), Detail::Nothing)
            }
            Operation::List(Page { max_name_bytes: Some(_), .. }) => {
                let it = success!(ReaddirplusResult, bytes);
                one(it.directory.into(), Detail::Entries(it.entries, it.is_end))
            }
            Operation::List(_) => {
                let it = success!(ReaddirResult, bytes);
                let entries = it.entries.into_iter().map(without_details).collect();
                one(it.directory.into(), Detail::Entries(entries, it.is_end))
            }
        })
    }
}

impl Entry {
    fn place(self) -> Place {
        Place { directory: handle(self.directory), name: self.name.into() }
    }
}

impl Creation {
    fn encode(self, place: Place, attributes: NewAttributes) -> (u32, Bytes) {
        let how = match self {
            Creation::Unchecked => How::Unchecked(attributes),
            Creation::Guarded => How::Guarded(attributes),
            Creation::Exclusive(verifier) => How::Exclusive(verifier),
            Creation::Directory => {
                return (NFSPROC3_MKDIR, bytes(&MkdirArguments { place, attributes }));
            }
            Creation::Symlink(target) => {
                let target = target.into();
                return (NFSPROC3_SYMLINK, bytes(&SymlinkArguments { place, attributes, target }));
            }
            Creation::Special(kind, numbers) => {
                let node = match kind {
                    FileType::Block => Node::Block(Device { attributes, numbers }),
                    FileType::Character => Node::Character(Device { attributes, numbers }),
                    FileType::Socket => Node::Socket(attributes),
                    _ => Node::Fifo(attributes),
                };
                return (NFSPROC3_MKNOD, bytes(&MknodArguments { place, node }));
            }
        };
        (NFSPROC3_CREATE, bytes(&CreateArguments { place, how }))
    }
}

impl From<Transition> for States {
    fn from(Transition { before, after }: Transition) -> States {
        States { before: before.map(|it| *it), after: after.map(|it| *it) }
    }
}

impl From<Option<Box<Attributes>>> for States {
    fn from(after: Option<Box<Attributes>>) -> States {
        Transition { before: None, after }.into()
    }
}

pub fn bytes(arguments: &impl Xdr) -> Bytes {
    encode(arguments).to_vec().into()
}

pub fn opaque(bytes: &Bytes) -> Bytes {
    let mut output = xdr::Encoder::default();
    output.opaque(bytes, u32::MAX);
    output.finish().unwrap_or_default().to_vec().into()
}

fn without_details(wire::Entry { file, name, cookie }: wire::Entry) -> FullEntry {
    FullEntry { file, name, cookie, attributes: None, handle: None }
}
