//! NFS versions 4.1 (RFC 8881) and 4.2 (RFC 7862). A COMPOUND runs its operations in order, and
//! each one that needs GFS makes the requests that version 3 would.
//!
//! A COMPOUND that is repeated at the same gateway gets its cached reply. Another gateway runs it
//! again, but changes nothing twice: the session, the slot and the sequence number of an operation
//! are the id under which GFS records its result.

mod acl;
mod attributes;
mod callbacks;
mod deferrals;
mod files;
mod listing;
mod lookups;
mod opens;
mod reservations;
mod retries;
mod sessions;
mod slots;
mod sparse;
mod states;
mod xattrs;

use alloc::string::String;
use alloc::vec::Vec;
use core::net::SocketAddr;
use core::time::Duration;

use bytes::Bytes;
use gfs_names::inodes::sharing::ClientId;
use gfs_names::inodes::{Error, RequestId};
use xdr::{Decoder, Encoded, Encoder, Xdr};

use crate::gateway::{Call, Effect};
use crate::handle::Handle;
use crate::names;
use crate::requests::{Admission, Origin, Plan};
use crate::results::{Results, encode};
use crate::settings::{Settings, User};
use crate::wire;
use crate::wire::v4::*;
use attributes::{Description, Extras};
pub use callbacks::{Callbacks, WaiterId};
pub use deferrals::Deferrals;
use opens::{Attempt, Resizing};
use reservations::Probe;
use retries::Failure;
pub use slots::Sessions;
use slots::{MAX_CACHED, Slot};

/// The bytes of a reply of RPC before its result, and of a `ResultHead` without its tag.
const HEAD_BYTES: usize = 24 + 12;

/// The parts of a gateway that a COMPOUND uses.
pub struct Context<'a> {
    pub settings: &'a Settings,
    pub sessions: &'a mut Sessions,
    pub deferrals: &'a mut Deferrals,
    pub callbacks: &'a mut Callbacks,
    pub effects: &'a mut Vec<Effect>,
    pub now: Duration,
    /// The number by which GFS tells this start of a gateway from all others.
    pub gateway: u64,
}

/// The next step of a COMPOUND.
#[allow(clippy::large_enum_variant)] // It lives only until the end of its step.
pub enum Next {
    /// It needs the reply to a request with this id.
    Ask(RequestId, Plan),
    /// It needs the answer to the report of this client.
    Wait(ClientId),
    Answer(Encoded),
}

/// A COMPOUND in progress.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Compound {
    client: SocketAddr,
    user: Option<User>,
    /// The id of the call, which counts outside a session.
    id: RequestId,
    arrived: Duration,
    head: CompoundHead,
    /// The operations that have not begun.
    rest: Bytes,
    slot: Option<Slot>,
    current: Option<Cursor>,
    saved: Option<Cursor>,
    running: Running,
    results: Vec<Encoded>,
    status: Status,
}

/// The operation in progress.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Running {
    opcode: Opcode,
    operation: Option<Operation>,
    /// The number of replies that it has had from GFS, without those to a probe.
    replies: usize,
    probe: Option<Probe>,
    has_probed: bool,
    failure: Option<Failure>,
    attempt: Attempt,
    resizing: Option<Resizing>,
    extras: Extras,
    /// Its result, while a second request completes it.
    result: Encoded,
    /// The bytes over which a DEALLOCATE has yet to write zeros.
    unzeroed: Vec<core::ops::Range<u64>>,
    /// The piece of them that it is reading.
    piece: Option<core::ops::Range<u64>>,
}

/// A current or saved file handle.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Cursor {
    object: Object,
    /// The attributes from the last reply, which spare a GETATTR its request.
    description: Option<Description>,
    /// The current stateid (§16.2.3.1.2).
    state: Option<StateId>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
enum Object {
    /// A directory with this path, which only leads to exports (§7.3).
    Pseudo(String),
    File(Handle),
}

/// The state of an operation that has not failed with a plain status.
#[allow(clippy::large_enum_variant)] // It lives only until the end of its step.
enum Step {
    Ask(Plan),
    /// It begins again when the report of its client has its answer.
    Wait,
    Done(Encoded),
    Conflict(Conflict),
    /// The whole COMPOUND has had this reply.
    Replay(Encoded),
}

type Stepped = Result<Step, Status>;

impl Compound {
    /// Reads the head of a call, unless that is malformed.
    pub fn new(call: &Call, id: RequestId, now: Duration) -> Option<Compound> {
        let mut input = Decoder::new(call.arguments.clone());
        let head: CompoundHead = input.value().ok()?;
        let is_known = (MINOR_VERSION..=LAST_MINOR_VERSION).contains(&head.minor_version);
        Some(Compound {
            client: call.client,
            user: call.user.clone(),
            id,
            arrived: now,
            head,
            rest: input.rest(),
            slot: None,
            current: None,
            saved: None,
            running: Running::new(Opcode::Illegal),
            results: Vec::new(),
            status: if is_known { Status::Ok } else { Status::MinorVersionMismatch },
        })
    }

    /// Runs operations until one needs GFS, or until the COMPOUND ends.
    pub fn run(&mut self, cx: &mut Context<'_>) -> Next {
        while self.status == Status::Ok && self.results.len() < self.head.count as usize {
            let step = self.decode().and_then(|operation| self.begin(&operation, cx));
            if let Some(next) = self.take(step) {
                return next;
            }
        }
        let (status, tag) = (self.status, self.head.tag.clone());
        let mut output = Encoder::default();
        ResultHead { status, tag, count: self.results.len() as u32 }.encode(&mut output);
        self.results.iter().for_each(|result| output.append(result));
        let reply = output.finish().expect("The tag has the same limit in a call.");
        Next::Answer(match &self.slot {
            Some(slot) => cx.sessions.cache(slot, reply),
            None => reply,
        })
    }

    /// Continues with the reply of GFS.
    pub fn resume(&mut self, results: &Results<'_>, cx: &mut Context<'_>) -> Next {
        let operation = self.running.operation.clone().expect("Only an operation asks GFS.");
        if let (Some(Error::Revoked), Some(slot)) = (results.error, &self.slot) {
            cx.sessions.forget(slot.key);
        }
        if let Some(failure) = self.running.failure.take() {
            return self.conclude_withdrawal(failure, results).unwrap_or_else(|| self.run(cx));
        }
        let step = if let Some(probe) = self.running.probe {
            self.conclude_probe(probe, &operation, results, cx)
        } else if let (Attempt::Asked(serial), Operation::Open(it)) =
            (self.running.attempt, &operation)
        {
            self.conclude_attempt(it, serial, results, cx)
        } else {
            self.running.replies += 1;
            self.conclude(&operation, results, cx)
        };
        self.take(step).unwrap_or_else(|| self.run(cx))
    }

    /// Begins the running operation again, after it has waited.
    pub fn retry(&mut self, cx: &mut Context<'_>) -> Next {
        let operation = self.running.operation.clone().expect("Only an operation waits.");
        let step = self.begin(&operation, cx);
        self.take(step).unwrap_or_else(|| self.run(cx))
    }

    /// Reads the next operation, and checks its place (§2.10.6, §18.34.3, §18.46.3).
    fn decode(&mut self) -> Result<Operation, Status> {
        self.running = Running::new(Opcode::Illegal);
        let mut input = Decoder::new(self.rest.clone());
        input.clone().value::<u32>().map_err(|_| Status::BadXdr)?;
        let mut opcode = input.clone().value().unwrap_or(Opcode::Illegal);
        if !self.is_version_4_2() && opcode as i32 >= Opcode::Allocate as i32 {
            opcode = Opcode::Illegal;
        }
        self.running.opcode = opcode;
        let stands_alone = matches!(
            opcode,
            Opcode::ExchangeId
                | Opcode::CreateSession
                | Opcode::BindConnToSession
                | Opcode::DestroySession
                | Opcode::DestroyClientid
        );
        match (opcode, &self.slot) {
            (Opcode::Illegal, _) => return Err(Status::IllegalOperation),
            (_, Some(slot)) if slot.is_uncached_retry => return Err(Status::UncachedRetry),
            (Opcode::Sequence, Some(_)) => return Err(Status::SequencePosition),
            (Opcode::BindConnToSession, Some(_)) => return Err(Status::NotOnlyOperation),
            (Opcode::Sequence, None) | (_, Some(_)) => {}
            (_, None) if !stands_alone => return Err(Status::NotInSession),
            (_, None) if self.head.count > 1 => return Err(Status::NotOnlyOperation),
            (_, None) => {}
        }
        let operation: Operation = input.value().map_err(|_| Status::BadXdr)?;
        self.rest = input.rest();
        self.running.operation = Some(operation.clone());
        Ok(operation)
    }

    fn begin(&mut self, operation: &Operation, cx: &mut Context<'_>) -> Stepped {
        use Operation::*;
        match operation {
            ExchangeId(it) => self.exchange_id(it, cx),
            CreateSession(it) => self.create_session(it, cx),
            BindConnToSession(it) => self.bind(it, cx),
            Sequence(it) => self.sequence(it, cx),
            DestroySession(it) => self.destroy_session(*it, cx),
            DestroyClientid(it) => self.destroy_client(*it, cx),
            ReclaimComplete(it) => self.complete_reclaim(*it, cx),
            Putfh(it) => self.put_handle(&it.bytes, cx),
            Putpubfh | Putrootfh => self.put_root(cx),
            Getfh => done(&FileHandle { bytes: self.cursor()?.object.to_bytes() }),
            Savefh => self.save(),
            Restorefh => self.restore(),
            Lookup(name) | Secinfo(name) => self.look_up(name, cx),
            Lookupp | SecinfoNoName(true) => self.look_up_parent(cx),
            SecinfoNoName(false) => self.found(),
            Access(_) | Getattr(_) | Verify(_) | Nverify(_) => self.inspect(operation, cx),
            Setattr(it) => self.set_attributes(it, cx),
            Read(it) => self.read(it, cx),
            Write(it) => self.write(it, cx),
            Commit(it) => self.commit(it, cx),
            Readlink => self.read_link(cx),
            Readdir(it) => self.list(it, cx),
            Create(it) => self.create(it, cx),
            Link(name) => self.link(name, cx),
            Remove(name) => self.remove(name, false, cx),
            Rename(it) => self.rename(it, cx),
            Open(it) => self.open(it, cx),
            OpenDowngrade(it) => self.downgrade(it, cx),
            Close(it) => self.close(it, cx),
            Lock(it) => self.lock(it, cx),
            Lockt(it) => self.test_lock(it, cx),
            Locku(it) => self.unlock(it, cx),
            FreeStateid(it) => self.free_state(*it, cx),
            TestStateid(it) => self.test_states(it, cx),
            Deallocate(it) => self.deallocate(it, cx),
            Seek(it) => self.seek(it, cx),
            Getxattr(name) => self.get_xattr(name, cx),
            Setxattr(it) => self.set_xattr(it, cx),
            Listxattrs(_) => self.list_xattrs(cx),
            Removexattr(name) => self.remove_xattr(name, cx),
            Allocate(_) | Default(_) => Err(Status::NotSupported),
        }
    }

    fn conclude(
        &mut self,
        operation: &Operation,
        results: &Results<'_>,
        cx: &mut Context<'_>,
    ) -> Stepped {
        use Operation::*;
        match operation {
            ExchangeId(_) | CreateSession(_) | BindConnToSession(_) | Sequence(_)
            | DestroySession(_) => self.conclude_session(operation, results, cx),
            Putpubfh | Putrootfh => self.enter(results),
            Lookup(name) | Secinfo(name) => self.conclude_lookup(name, results, cx),
            Lookupp | SecinfoNoName(_) => self.conclude_parent(results, cx),
            Access(_) | Getattr(_) | Verify(_) | Nverify(_) => {
                self.note_inspection(results)?;
                self.inspect(operation, cx)
            }
            Setattr(it) => self.conclude_setting(it, results, cx),
            Readdir(it) => self.conclude_listing(it, results, cx),
            Remove(name) if results.error == Some(Error::IsDirectory) => {
                self.remove(name, true, cx)
            }
            Read(_) | Write(_) | Commit(_) | Readlink | Create(_) | Link(_) | Remove(_)
            | Rename(_) => self.conclude_file(operation, results, cx),
            Open(it) => self.conclude_open(it, results, cx),
            Deallocate(_) | Seek(_) => self.conclude_sparse(operation, results, cx),
            Getxattr(_) | Setxattr(_) | Listxattrs(_) | Removexattr(_) => {
                self.conclude_xattr(operation, results)
            }
            _ => self.conclude_state(operation, results, cx),
        }
    }

    /// Ends the running operation, or returns its next request.
    fn take(&mut self, step: Stepped) -> Option<Next> {
        match step {
            Err(status) => self.fail(status),
            Ok(_) => self.note(step),
        }
    }

    /// Acts as `take`, but a failure is final.
    fn note(&mut self, step: Stepped) -> Option<Next> {
        let (status, body) = match step {
            Ok(Step::Ask(plan)) => return Some(Next::Ask(self.request_id(), plan)),
            Ok(Step::Wait) => return Some(Next::Wait(self.client_id())),
            Ok(Step::Replay(reply)) => return Some(Next::Answer(reply)),
            Ok(Step::Done(body)) if body.len() > self.room() => {
                let is_cached = self.slot.as_ref().is_some_and(Slot::is_limited_by_cache);
                let status = if is_cached { Status::TooBigToCache } else { Status::ResponseTooBig };
                (status, self.failure_body())
            }
            Ok(Step::Done(body)) => (Status::Ok, body),
            Ok(Step::Conflict(conflict)) => (Status::LockDenied, encode(&conflict)),
            Err(status) => (status, self.failure_body()),
        };
        self.results.push(result(self.running.opcode, status, &body));
        self.status = status;
        None
    }

    fn failure_body(&self) -> Encoded {
        match self.running.opcode {
            Opcode::Setattr => encode(&Bitmap { words: Vec::new() }),
            _ => Encoded::default(),
        }
    }

    /// Returns the bytes that the session allows for the result of the running operation.
    fn room(&self) -> usize {
        let Some(slot) = &self.slot else { return usize::MAX };
        let earlier: usize = self.results.iter().map(Encoded::len).sum();
        let used = HEAD_BYTES + self.head.tag.len().next_multiple_of(4) + earlier + 8;
        let limit =
            if slot.is_limited_by_cache() { MAX_CACHED } else { slot.limits.response_bytes };
        (limit as usize).saturating_sub(used)
    }

    /// Returns the id of the running operation's next request.
    fn request_id(&self) -> RequestId {
        match &self.slot {
            Some(slot) => {
                slot.request_id(self.results.len(), self.running.replies, self.running.probe)
            }
            None => self.id,
        }
    }

    fn is_version_4_2(&self) -> bool {
        self.head.minor_version == LAST_MINOR_VERSION
    }

    fn cursor(&self) -> Result<&Cursor, Status> {
        self.current.as_ref().ok_or(Status::NoHandle)
    }

    /// Checks the current file against the exports. A pseudo directory gives `of_pseudo`.
    fn admit(&self, of_pseudo: Status, cx: &Context<'_>) -> Result<Admission, Status> {
        let Object::File(handle) = self.cursor()?.object else { return Err(of_pseudo) };
        let user = self.user.as_ref();
        let origin = Origin { client: self.client, user, id: self.request_id() };
        Admission::new(cx.settings, &origin, handle).map_err(convert)
    }
}

impl Running {
    fn new(opcode: Opcode) -> Running {
        let (extras, result) = Default::default();
        Running {
            opcode,
            operation: None,
            replies: 0,
            probe: None,
            has_probed: false,
            failure: None,
            attempt: Attempt::None,
            resizing: None,
            extras,
            result,
            unzeroed: Vec::new(),
            piece: None,
        }
    }
}

impl Cursor {
    fn new(object: Object) -> Cursor {
        Cursor { object, description: None, state: None }
    }
}

/// Returns the result of an operation as it stands in a reply.
fn result(opcode: Opcode, status: Status, body: &Encoded) -> Encoded {
    let mut output = Encoder::default();
    opcode.encode(&mut output);
    status.encode(&mut output);
    output.append(body);
    output.finish().expect("Numbers and encoded values have no limits.")
}

fn done(result: &impl Xdr) -> Stepped {
    Ok(Step::Done(encode(result)))
}

fn ask(plan: Result<Plan, wire::Status>) -> Stepped {
    plan.map(Step::Ask).map_err(convert)
}

/// Returns the name in GFS for a component of a path (§14.5).
fn component(name: &[u8]) -> Result<String, Status> {
    match name {
        [] => Err(Status::Invalid),
        b"." | b".." => Err(Status::BadName),
        _ if name.len() > gfs_names::limits::MAX_NAME => Err(Status::NameTooLong),
        _ if name.contains(&b'/') || name.contains(&0) => Err(Status::BadName),
        _ => Ok(names::encode(name)),
    }
}

/// Returns the outcome of a request, or the status of its failure.
fn outcome<'a>(results: &'a Results<'_>) -> Result<&'a gfs_names::inodes::Outcome, Status> {
    results.outcome().map_err(|status| results.error.map_or(convert(status), self::status))
}

/// Returns the status with the same number.
fn convert(status: wire::Status) -> Status {
    let bytes = Bytes::copy_from_slice(&(status as i32).to_be_bytes());
    xdr::decode(bytes).unwrap_or(Status::ServerFault)
}

fn status(error: Error) -> Status {
    match error {
        Error::Unsupported | Error::Withdrawn => Status::Delay,
        Error::Revoked => Status::Expired,
        Error::UnknownClient => Status::StaleClient,
        Error::UnknownSession => Status::BadSession,
        Error::Misordered => Status::Misordered,
        Error::NotSame => Status::NotSame,
        Error::ClientInUse => Status::ClientInUse,
        Error::ClientBusy => Status::ClientBusy,
        Error::AlreadyComplete => Status::CompleteAlready,
        Error::BadState => Status::BadState,
        Error::OldState => Status::OldState,
        Error::ShareDenied => Status::ShareDenied,
        Error::LocksHeld => Status::LocksHeld,
        Error::OpenMode => Status::OpenMode,
        // Linux looks the name up after this status, and then opens the special file itself.
        Error::IsSpecial => Status::IsSymlink,
        _ => convert(crate::results::status(error)),
    }
}
