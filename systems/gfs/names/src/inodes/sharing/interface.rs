//! The requests about clients, opens and locks, and their answers. Logs store them.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt::{self, Display};
use core::ops::Range;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::contents::FileId;
use crate::inodes::{Creation, Error, RequestId, Settings};

/// The number of a client. No other client ever gets it.
pub type ClientId = u64;

/// The bit of a [`Share`] for reading.
pub const MAY_READ: u8 = 1;
/// The bit of a [`Share`] for writing.
pub const MAY_WRITE: u8 = 2;

/// The first 32 bits of the address of a session. It is a multicast address, so no host has it.
const SESSION_PREFIX: u128 = 0xffff_ffff << 96;

/// The requests of gateways and operators.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum Request {
    /// Finds or adds the client for one start of a host. `lease` is in milliseconds.
    Identify { host: Host, boot: u64, lease: u32, is_update: bool },
    /// Adds the next session of a client. The first one revokes the earlier start of its host.
    CreateSession(SessionId, Limits),
    /// Renews the lease of a session's client.
    Renew(SessionId),
    /// Removes a session. Its client keeps its state.
    DestroySession(SessionId),
    /// Removes a client that has no session, and no open within its lease. Before format 11, only
    /// an open with a lock counts.
    DestroyClient(ClientId),
    /// Notes that a client reclaims nothing more.
    CompleteReclaim(ClientId),
    /// Opens a file, and may create it.
    Open(Box<Open>),
    /// Gives up a part of an open.
    Downgrade(StateId, Share),
    /// Ends an open, and releases its locks.
    Close(StateId),
    /// Takes a lock. With `waits`, a conflict is not the last result of the request.
    Lock { owner: Owner, lock: Lock, waits: bool },
    /// Returns the conflict that a lock would meet.
    Test(Owner, Lock),
    /// Releases some bytes.
    Unlock(Owner, Span),
    /// Ends the waiting request that has the same id, unless that has a result.
    Withdraw,
    /// Removes the state of an owner that holds no lock.
    Free(StateId),
    /// Checks some ids of states.
    Check(Vec<StateId>),
    /// Releases the locks that a monitored host has taken before this start.
    Restarted(Host, u64),
    /// Removes a client with all its state.
    Revoke(ClientId),
    /// Lists a batch of the clients after this one.
    List(ClientId),
    /// Notes that the MOUNT with the same id has come from this port.
    Mounted(u16),
    /// Acts as `Identify`, unless the host's client belongs to another user.
    IdentifyAs { host: Host, boot: u64, lease: u32, is_update: bool, uid: u32 },
    /// Acts as `CreateSession` for the principal of the client, and gives the session a secret.
    CreateSessionAs { id: SessionId, limits: Limits, uid: u32, secret: u64, gateway: u64 },
    /// Acts as `Renew` for a session that is served by the gateway with this number.
    Resume(SessionKey, u64),
    /// Acts as `DestroySession`.
    EndSession(SessionKey),
    /// Ends a permit to defer opens, or asks for one, or both.
    Report(Report),
    /// Acts as `Open` for a client that reclaims its state. The file may have no name any more.
    Reclaim(Box<Open>),
}

/// The result of a request that has succeeded.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum Answer {
    /// There is no more to say.
    Done,
    /// The next session of a client, and the number of the file system.
    Client { next: SessionId, is_confirmed: bool, volume: u64 },
    /// The limits of a session, and the lease of its client in milliseconds.
    Session(Limits, u32),
    /// The file that is open.
    Opened { file: FileId, is_new: bool, state: StateId },
    /// The new id of a state that has changed.
    State(StateId),
    /// Another owner has a lock in the way.
    Conflict(Conflict),
    /// The error of each id, if it has one.
    Checked(Vec<Option<Error>>),
    /// Some clients, in the order of their numbers. The last batch is empty.
    Clients(Vec<Summary>),
    /// A monitored host has had this start.
    Started(u64),
    /// A session that is created or renewed.
    Resumed(Resumed),
    /// A gateway may defer the opens of a client.
    Permit(Permit),
}

/// The right of a gateway to keep the opens of one client out of the log, if they only read.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Permit {
    /// Its number. A later permit has a greater one.
    pub serial: u64,
    /// The numbers that the gateway may give to those opens.
    pub states: Range<u32>,
}

/// What a gateway tells GFS about the deferred opens of a client.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Report {
    /// The client.
    pub client: ClientId,
    /// The number of the gateway.
    pub gateway: u64,
    /// The serial number of the permit that ends.
    pub ends: Option<u64>,
    /// The opens under that permit which the client has not closed.
    pub opens: Vec<DeferredOpen>,
    /// Whether the gateway wants a new permit.
    pub wants_permit: bool,
}

/// An open that only reads, and denies nothing.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[allow(missing_docs)]
pub struct DeferredOpen {
    pub state: StateId,
    pub file: FileId,
    pub owner: Bytes,
}

/// The id by which a client names its session.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct SessionKey {
    /// The client.
    pub client: ClientId,
    /// A random number, or [`SessionId::plain_key`] for a session from before format 11.
    pub secret: u64,
}

/// The state that a gateway needs to serve a session.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Resumed {
    /// The session.
    pub session: SessionId,
    /// The secret in its key.
    pub secret: u64,
    /// Its limits.
    pub limits: Limits,
    /// The lease of its client in milliseconds.
    pub lease: u32,
    /// Whether no other gateway has ever served it.
    pub is_exclusive: bool,
    /// Whether a gateway has lost deferred opens of its client, which must reclaim them.
    pub must_reclaim: bool,
}

/// A machine. Two with one name, such as `localhost`, differ in their addresses.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Host {
    /// Its address, as one of IPv6.
    pub address: u128,
    /// The name that it gives itself.
    pub name: Bytes,
}

/// A session of a client.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct SessionId {
    /// The client.
    pub client: ClientId,
    /// The number of the session among those of its client, from 1.
    pub number: u32,
}

/// The limits that a client and a gateway have agreed on for a session.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[allow(missing_docs)]
pub struct Limits {
    pub slots: u32,
    pub operations: u32,
    pub request_bytes: u32,
    pub response_bytes: u32,
}

/// The id of an open, or of the locks that one owner has on a file.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct StateId {
    /// The client.
    pub client: ClientId,
    /// The number of the state among those of its client.
    pub number: u32,
    /// The number of its changes. In a request, 0 stands for the current one.
    pub version: u32,
}

/// A share reservation. Each field is a sum of [`MAY_READ`] and [`MAY_WRITE`].
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Share {
    /// The access of this open.
    pub access: u8,
    /// The access that it denies to other opens.
    pub deny: u8,
}

/// The arguments of an open.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Open {
    /// The client.
    pub client: ClientId,
    /// The owner within the client. Its opens of a file share one state.
    pub owner: Bytes,
    /// The reservation.
    pub share: Share,
    /// The name of the file in the directory of the request. Without one, that is the file itself.
    pub name: Option<String>,
    /// The way to create a missing file.
    pub creation: Option<(Creation, Settings)>,
}

/// The owner of a lock.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Owner {
    /// An owner with this name, which uses this open.
    OfOpen(StateId, Bytes),
    /// The owner that has this state.
    Known(StateId),
    /// An owner with this name, which only tests.
    Named(ClientId, Bytes),
    /// An owner with this name, in this start of a monitored host. Only a lock needs the start.
    Monitored(Host, u64, Bytes),
}

/// The bytes from the first to the last.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[allow(missing_docs)]
pub struct Span {
    pub first: u64,
    pub last: u64,
}

/// A byte-range lock.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[allow(missing_docs)]
pub struct Lock {
    pub span: Span,
    pub is_exclusive: bool,
}

/// A lock of another owner.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[allow(missing_docs)]
pub struct Conflict {
    pub client: ClientId,
    pub owner: Bytes,
    pub lock: Lock,
}

/// A client as an operator sees it.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Summary {
    /// Its number.
    pub client: ClientId,
    /// Its machine.
    pub host: Host,
    /// The number of its opens and of its owners of locks.
    pub states: u32,
    /// The milliseconds since its lease was renewed, unless it is monitored.
    pub silence: Option<u64>,
}

/// Returns the time for which a gateway may rely on one renewal of a lease, in the lease's unit.
pub fn renewal_interval(lease: u32) -> u32 {
    lease / 10
}

impl Request {
    /// Returns whether it takes a lock, and comes again after a conflict.
    pub fn waits(&self) -> bool {
        matches!(self, Request::Lock { waits: true, .. })
    }

    /// Returns whether a late copy does no harm, so that the result needs no record.
    pub(super) fn is_repeatable(&self) -> bool {
        use Request::{Check, List, Mounted, Renew, Restarted, Resume, Test};
        matches!(
            self,
            Renew(_) | Resume(..) | Test(..) | Check(_) | Restarted(..) | List(_) | Mounted(_)
        )
    }
}

impl SessionId {
    /// Returns the address in the ids of its requests.
    pub fn address(self) -> u128 {
        SESSION_PREFIX | u128::from(self.number) << 64 | u128::from(self.client)
    }

    /// Returns its key, if it has no secret.
    pub fn plain_key(self) -> SessionKey {
        SessionKey { client: self.client, secret: u64::from(self.number) << u32::BITS }
    }

    /// Returns the session in which a request was made.
    pub fn of(id: &RequestId) -> Option<SessionId> {
        let session = SessionId { client: id.client as u64, number: (id.client >> 64) as u32 };
        (session.address() == id.client).then_some(session)
    }
}

impl Open {
    /// Returns whether it fails unless it creates its file, or repeats the open that has.
    pub fn is_exclusive(&self) -> bool {
        let creation = self.creation.as_ref().map(|(it, _)| it.unmasked().0);
        matches!(creation, Some(Creation::NewFile | Creation::ExclusiveFile(_)))
    }
}

impl Share {
    /// The reservation of an open that can be deferred.
    pub const READING: Share = Share { access: MAY_READ, deny: 0 };
}

impl SessionKey {
    /// Returns the session, if it has no secret.
    pub fn plain_id(self) -> SessionId {
        SessionId { client: self.client, number: (self.secret >> u32::BITS) as u32 }
    }
}

impl Span {
    /// Returns whether it shares a byte with another one.
    pub fn overlaps(self, other: Span) -> bool {
        self.first <= other.last && other.first <= self.last
    }
}

impl Lock {
    /// Returns whether two different owners cannot hold both.
    pub fn excludes(self, other: Lock) -> bool {
        self.span.overlaps(other.span) && (self.is_exclusive || other.is_exclusive)
    }
}

/// Writes the words before the number of the file.
impl Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Request::Identify { .. } | Request::IdentifyAs { .. } => {
                f.write_str("identify a client of")
            }
            Request::Resume(it, _) => write!(f, "renew a session of client {} of", it.client),
            Request::EndSession(it) => write!(f, "end a session of client {} of", it.client),
            Request::CreateSession(it, _) | Request::CreateSessionAs { id: it, .. } => {
                write!(f, "create session {it} of")
            }
            Request::Renew(it) => write!(f, "renew session {it} of"),
            Request::DestroySession(it) => write!(f, "destroy session {it} of"),
            Request::DestroyClient(it) => write!(f, "destroy client {it} of"),
            Request::CompleteReclaim(_) => f.write_str("complete the reclaim of"),
            Request::Report(it) => write!(f, "report {} opens of", it.opens.len()),
            Request::Reclaim(_) => f.write_str("reclaim"),
            Request::Open(_) => f.write_str("open"),
            Request::Downgrade(..) => f.write_str("downgrade"),
            Request::Close(_) => f.write_str("close"),
            Request::Lock { lock, .. } => write!(f, "lock {lock} of"),
            Request::Test(_, lock) => write!(f, "test {lock} of"),
            Request::Unlock(_, span) => write!(f, "unlock {span} of"),
            Request::Withdraw => f.write_str("withdraw from"),
            Request::Free(_) => f.write_str("free a state of"),
            Request::Check(_) => f.write_str("check states of"),
            Request::Restarted(_, boot) => write!(f, "note start {boot} of a client of"),
            Request::Revoke(it) => write!(f, "revoke client {it} of"),
            Request::List(_) => f.write_str("list the clients of"),
            Request::Mounted(port) => write!(f, "note a mount from port {port} of"),
        }
    }
}

impl Display for Answer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Answer::Client { next, .. } => write!(f, "client {}", next.client),
            Answer::Opened { file, .. } => write!(f, "opened f{file}"),
            Answer::Conflict(it) => write!(f, "client {} holds {}", it.client, it.lock),
            _ => f.write_str("done"),
        }
    }
}

impl Display for SessionId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.client, self.number)
    }
}

impl Display for Span {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.last {
            u64::MAX => write!(f, "{}..", self.first),
            last => write!(f, "{}..={last}", self.first),
        }
    }
}

impl Display for Lock {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", if self.is_exclusive { "exclusive" } else { "shared" }, self.span)
    }
}
