//! The requests to GFS, to the lock service and to the node's own disk. Each is one call of that
//! service, with whole paths and keys, so carrying it out needs no decision.

use alloc::string::String;
use alloc::vec::Vec;
use core::fmt::{self, Display};

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::identity::Identity;
use crate::job::LeaseId;

/// A request. One that fails may have taken effect, or may still do so.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Request {
    /// A request to GFS about this path.
    File(String, FileRequest),
    /// A request to the lock service.
    Locks(LockRequest),
    /// Replaces the node's file with the identity, atomically.
    Remember(Identity),
}

/// A request about a path in GFS. It fails with [`ErrorKind::NotFound`] if it needs a file or a
/// directory that does not exist.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum FileRequest {
    /// Creates a file with these bytes in a directory that exists. A failure can leave a prefix.
    Write(FileKind, Bytes),
    /// Returns as much of a range as the file has, as [`Response::Bytes`].
    Read {
        /// The first byte.
        offset: u64,
        /// The number of bytes.
        length: u64,
    },
    /// Appends a record at least once.
    Append(Bytes),
    /// Returns the whole records as [`Response::Records`].
    ReadRecords,
    /// Returns the names in a directory as [`Response::Names`].
    List,
    /// Succeeds if the path exists.
    Status,
    /// Creates a directory and its parents, unless they exist.
    MakeDirectories,
    /// Takes all permissions from everybody but the owner.
    Protect,
    /// Moves a tree atomically to this path, which must not exist.
    Rename(String),
    /// Deletes a file or an empty directory for good, if it exists.
    Delete,
    /// Appends a record that readers may find only after a seal. It returns [`Response::Logged`].
    AppendToLog(Bytes),
    /// Makes a file refuse records, and its readers find all that were acknowledged.
    Seal,
}

/// The use of a new file.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum FileKind {
    /// It takes records. It may use the reserve of a full GFS.
    Log,
    /// It never changes. It may use the reserve.
    Whole,
    /// It never changes, and must leave the reserve alone.
    Merged,
}

/// A request to the lock service. It fails with [`ErrorKind::NotFound`] if it needs a lease that
/// has ended.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum LockRequest {
    /// Returns a new lease of this many seconds as [`Response::Lease`].
    Grant(u64),
    /// Renews a lease.
    KeepAlive(LeaseId),
    /// Ends a lease, and with it its keys.
    Revoke(LeaseId),
    /// Returns [`Response::Transacted`].
    Transact(Transaction),
}

/// A linearizable transaction of etcd. It does nothing if a comparison fails.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Transaction {
    /// The comparisons.
    pub comparisons: Vec<Comparison>,
    /// The operations, in their order.
    pub operations: Vec<Operation>,
}

/// A condition on a key.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Comparison {
    /// Its last change has this revision. That is 0 if the key does not exist.
    Revision(String, u64),
    /// It has this value.
    Value(String, Bytes),
}

/// An operation of a transaction.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Operation {
    /// Reads a key.
    Get(String),
    /// Reads all keys with a prefix, which is not empty.
    GetPrefix(String),
    /// Writes a key, which ends with the lease if there is one.
    Put(String, Bytes, Option<LeaseId>),
    /// Runs an inner transaction.
    Nested(Transaction),
}

/// The response to a request that has succeeded.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Response {
    /// The request returns nothing.
    Nothing,
    /// Bytes of a file.
    Bytes(Bytes),
    /// The records of a file.
    Records(Vec<Bytes>),
    /// The names in a directory.
    Names(Vec<String>),
    /// A new lease.
    Lease(LeaseId),
    /// The result of a transaction.
    Transacted(Transacted),
    /// The ID of the file that has taken a record.
    Logged(u64),
}

/// The result of a transaction.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Transacted {
    /// Whether its comparisons have held.
    pub has_succeeded: bool,
    /// The revision of the whole store after it.
    pub revision: u64,
    /// The keys that its last operation has read.
    pub keys: Vec<StoredKey>,
}

/// A key as the lock service has it.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct StoredKey {
    /// Its whole name.
    pub name: String,
    /// Its value.
    pub value: Bytes,
    /// The revision of its last change.
    pub revision: u64,
    /// The number of its writes.
    pub version: u64,
    /// The lease with which it ends.
    pub lease: Option<LeaseId>,
}

/// The failure of a request.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Error {
    /// What has happened.
    pub kind: ErrorKind,
    /// The service's explanation.
    pub text: String,
}

/// The kinds of failures.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum ErrorKind {
    /// The path or the lease does not exist.
    NotFound,
    /// The path exists.
    AlreadyExists,
    /// The service has refused the request for another reason, such as a missing permission.
    Refused,
    /// The service has not answered. The outcome is unknown.
    Unavailable,
    /// The file takes no more records.
    Sealed,
}

impl Transaction {
    /// Returns whether no operation writes.
    pub fn is_read_only(&self) -> bool {
        self.operations.iter().all(|operation| match operation {
            Operation::Get(_) | Operation::GetPrefix(_) => true,
            Operation::Put(..) => false,
            Operation::Nested(inner) => inner.is_read_only(),
        })
    }

    /// Returns whether a client may also send it to a second node. A swap goes to one, so that it
    /// cannot take effect long after its response.
    pub fn is_repeatable(&self) -> bool {
        !self.operations.iter().any(|operation| matches!(operation, Operation::Nested(_)))
    }
}

impl Error {
    /// Returns an error of this kind.
    pub fn new(kind: ErrorKind, text: impl Into<String>) -> Error {
        Error { kind, text: text.into() }
    }
}

impl Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Request::File(path, request) => write!(f, "{request} {path}"),
            Request::Locks(request) => request.fmt(f),
            Request::Remember(identity) => write!(f, "remember {:016x}", identity.database),
        }
    }
}

impl Display for FileRequest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            FileRequest::Write(_, bytes) => write!(f, "write {} bytes as", bytes.len()),
            FileRequest::Read { offset, length } => write!(f, "read {offset}+{length} of"),
            FileRequest::Append(record) => write!(f, "append {} bytes to", record.len()),
            FileRequest::AppendToLog(record) => write!(f, "log {} bytes in", record.len()),
            FileRequest::Seal => f.write_str("seal"),
            FileRequest::ReadRecords => f.write_str("read"),
            FileRequest::List => f.write_str("list"),
            FileRequest::Status => f.write_str("status of"),
            FileRequest::MakeDirectories => f.write_str("mkdirs"),
            FileRequest::Protect => f.write_str("protect"),
            FileRequest::Rename(_) => f.write_str("rename"),
            FileRequest::Delete => f.write_str("delete"),
        }
    }
}

impl Display for LockRequest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            LockRequest::Grant(seconds) => write!(f, "grant a lease of {seconds} s"),
            LockRequest::KeepAlive(lease) => write!(f, "keep lease {lease} alive"),
            LockRequest::Revoke(lease) => write!(f, "revoke lease {lease}"),
            LockRequest::Transact(transaction) => transaction.fmt(f),
        }
    }
}

impl Display for Transaction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.operations.first() {
            Some(Operation::Get(key) | Operation::GetPrefix(key)) => write!(f, "get {key}"),
            Some(Operation::Put(key, ..)) => write!(f, "put {key}"),
            Some(Operation::Nested(inner)) => inner.fmt(f),
            None => f.write_str("compare"),
        }
    }
}

impl Display for Response {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Response::Nothing => f.write_str("done"),
            Response::Bytes(bytes) => write!(f, "{} bytes", bytes.len()),
            Response::Records(records) => write!(f, "{} records", records.len()),
            Response::Names(names) => write!(f, "{} names", names.len()),
            Response::Logged(file) => write!(f, "logged in f{file}"),
            Response::Lease(lease) => write!(f, "lease {lease}"),
            Response::Transacted(it) => write!(f, "{} keys at {}", it.keys.len(), it.revision),
        }
    }
}

impl Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}
